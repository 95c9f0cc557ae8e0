//! Passwords and tokens of users, as configured.

use ferrod_auth::{COSTS, DEFAULT_COST, Passwords, TokenProvider};
use ferrod_config::Config;

use crate::error::Error;

/// Reads the keys of signed tokens, if there are any.
///
/// # Errors
/// `auth: invalid auth options`, with the reason.
pub(in super::super) fn tokens(config: &Config) -> Result<TokenProvider, Error> {
    let provider = TokenProvider::from_flag(&config.auth.token, config.auth.token_ttl);
    let (provider, unknown) = provider.map_err(|error| {
        let text = ferrod_logging::error_chain(&error);
        Error::Start(text)
    })?;
    for option in unknown {
        tracing::warn!(option, "unknown option in --auth-token");
    }
    Ok(provider)
}

/// As in etcd, a member with a forbidden cost starts with the default.
///
/// # Errors
/// If the system has no random numbers.
pub(super) fn passwords(config: &Config) -> Result<Passwords, Error> {
    let given = config.auth.bcrypt_cost;
    let cost = u32::try_from(given)
        .ok()
        .filter(|cost| COSTS.contains(cost));
    if cost.is_none() {
        tracing::warn!(
            "min-cost" = COSTS.start(),
            "max-cost" = COSTS.end(),
            "default-cost" = DEFAULT_COST,
            "given-cost" = given,
            "use default bcrypt cost instead of the invalid given cost"
        );
    }
    let passwords = Passwords::new(cost.unwrap_or(DEFAULT_COST));
    passwords.map_err(|source| Error::system("draw a random number", source))
}
