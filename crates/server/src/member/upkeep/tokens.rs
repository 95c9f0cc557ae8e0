//! Forgets expired tokens, and takes over new keys for signed ones.

use std::sync::Arc;
use std::time::Duration;

use ferrod_auth::TokenProvider;

use ferrod_engine::Engine;

const INTERVAL: Duration = Duration::from_secs(5);

pub(super) async fn run(engine: Arc<Engine>) {
    let mut tick = ferrod_env::beat::interval(INTERVAL);
    // The same error is logged once.
    let mut last_error = String::new();
    loop {
        tick.tick().await;
        match &*engine.tokens {
            TokenProvider::Simple(tokens) => tokens.expire(engine.clock.now()),
            TokenProvider::Jwt(tokens) => match tokens.refresh(engine.unix_seconds()) {
                Ok(is_new) => {
                    last_error.clear();
                    if is_new {
                        tracing::info!("took over new keys for auth tokens");
                    }
                }
                Err(error) => {
                    let error = ferrod_logging::error_chain(&error);
                    if error != last_error {
                        tracing::warn!(%error, "failed to read new keys for auth tokens");
                        last_error = error;
                    }
                }
            },
            TokenProvider::None => return,
        }
    }
}
