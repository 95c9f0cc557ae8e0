//! The Git commit that the programs were built from. Only they depend on this crate, so that a new
//! commit compiles no other library again.

/// The value of `FERROD_GIT_SHA` during the build, or else the commit of the checkout, or `unknown`.
#[must_use]
pub fn short_hash() -> &'static str {
    option_env!("FERROD_GIT_SHA")
        .or(option_env!("FERROD_CHECKOUT"))
        .unwrap_or("unknown")
}
