//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use std::process::ExitCode;

use crate::{Config, Startup};

impl Startup {
    #[deprecated(note = "use `start_log`")]
    #[doc(hidden)]
    pub fn begin(self) -> Result<(Config, ferrod_logging::Log), ExitCode> {
        self.start_log()
    }
}
