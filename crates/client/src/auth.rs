//! Authentication tokens.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};

use crate::method::Method;
use crate::token::Token;
use crate::{Client, Credentials, Error};

const AUTHENTICATE: Method<AuthenticateRequest, AuthenticateResponse> =
    Method::once("/etcdserverpb.Auth/Authenticate");

impl Client {
    /// The current token.
    pub(crate) fn token(&self) -> Token {
        self.shared().login.current.lock().clone()
    }

    /// Takes the token from the configuration, or requests one with name and password. On a cluster
    /// without authentication there is none, which is no error.
    pub(crate) async fn log_in(&self) -> Result<(), Error> {
        let config = &self.shared().config;
        let text = match &config.credentials {
            None => return Ok(()),
            Some(Credentials::Token(token)) => Some(token.clone()),
            Some(Credentials::Password { name, password }) => {
                match self.authenticate(name, password).await {
                    Ok(response) => Some(response.token),
                    Err(Error::Api(ApiError::AuthNotEnabled)) => None,
                    Err(error) => return Err(error),
                }
            }
        };
        let text = text.map(|text| text.parse().map_err(|_| Error::BadToken));
        let text = text.transpose()?;
        let mut current = self.shared().login.current.lock();
        let number = current.number + 1;
        *current = Token { number, text };
        Ok(())
    }

    /// Whether there is a password with which to request a token.
    fn can_replace_token(&self) -> bool {
        matches!(
            self.shared().config.credentials,
            Some(Credentials::Password { .. })
        )
    }

    /// Whether another attempt may succeed after a [`token_refusal`].
    pub(crate) fn recovers_from(&self, refusal: ApiError) -> bool {
        let is_old = refusal == ApiError::AuthOldRevision;
        match &self.shared().config.credentials {
            Some(Credentials::Password { .. }) => true,
            // A signed token has three parts, and contains the revision at which it was made.
            Some(Credentials::Token(token)) => is_old && token.split('.').count() < 3,
            // The server recognises the user of a certificate anew for each call.
            None => is_old,
        }
    }

    /// Replaces a token that the server has refused, unless another call has done so already.
    /// Returns `false` without a password.
    pub(crate) async fn replace_token(&self, refused: &Token) -> Result<bool, Error> {
        if !self.can_replace_token() {
            return Ok(false);
        }
        let _renewal = self.shared().login.renewal.lock().await;
        if self.token().number == refused.number {
            // Boxed because the types are recursive: a call may authenticate, and that is a call
            // too.
            Box::pin(self.log_in()).await?;
        }
        Ok(true)
    }

    async fn authenticate(
        &self,
        name: &str,
        password: &str,
    ) -> Result<AuthenticateResponse, Error> {
        let (name, password) = (name.to_owned(), password.to_owned());
        self.for_login()
            .unary(AUTHENTICATE, AuthenticateRequest { name, password })
            .await
    }
}
