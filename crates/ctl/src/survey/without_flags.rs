//! Without the feature `offline` there is no parser for the server's flags, so only those are compared
//! that members report themselves.

use ferrod_dashboard::internal::Report;

pub(super) fn add_to(_: &mut Report, _: &[String]) {}
