//! New files get the owner of those that they replace. Mostly root migrates them, but the server
//! runs as another user, who could not open them otherwise.

pub(super) use ferrod_env::files::keep_owner as keep;
