//! Reads the command line of a member as ferrod would.

use ferrod_config::{Config, ProcessInput, Startup};
use ferrod_dashboard::internal::Report;

/// Adds the name of a member, and the flags that must be equal on all.
pub(super) fn add_to(report: &mut Report, flags: &[String]) {
    let (Ok(Some(config)), Ok(Some(defaults))) = (read_flags(flags), read_flags(&[])) else {
        return;
    };
    report.flags = config.shared_flags();
    // A member without a flag may have the value from its environment.
    let assumed = defaults
        .shared_flags()
        .into_iter()
        .filter(|(flag, value)| report.flags.get(flag) == Some(value));
    report.assumed_flags = assumed.map(|(flag, _)| flag).collect();
    if config.name != defaults.name {
        report.name = config.name;
    }
}

/// What ferrod would make of a member's command line. `None` if that is not all of its
/// configuration; the error is the message with which ferrod would end.
pub(crate) fn read_flags(flags: &[String]) -> Result<Option<Config>, String> {
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let input = ProcessInput {
        // The file is on another machine.
        read_file: |_| Err(std::io::ErrorKind::NotFound.into()),
        ..ProcessInput::from_flags(&flags)
    };
    match Startup::read(&input) {
        Startup::Exit(message) => Err(message.stderr.lines().take(1).collect()),
        Startup::Prepared(start) => Ok(start.outcome.ok()),
    }
}
