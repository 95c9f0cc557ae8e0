//! A process with a members file. The decisions are pure functions in `ferrod-replica`; this module
//! gathers what they need, and carries them out.
//!
//! Such a process has several runs. One that finds no data waits (`waiting.rs`). One with data first
//! asks whether it still belongs (`fate.rs`), and takes the steps while it leads (`steps.rs`). In each
//! of these states it tells its standing (`agent.rs`), and accepts an operator's commands
//! (`commands.rs`).

mod agent;
mod commands;
mod current_file;
pub(super) mod fate;
pub(super) mod forcing;
mod replacements;
mod round;
pub(super) mod steps;
pub(super) mod waiting;
mod wire;

pub(super) use agent::{Agent, Stage};
pub(super) use commands::handler;
pub(super) use current_file::CurrentFile;
pub(super) use round::Surveyor;

/// Why a run ends, and another one begins in the same process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    /// Some member says that this one was removed. It must not serve, but keeps its data so far.
    Removed,
    /// Its directory has changed or seems outdated, so it must pass the checks of a start again.
    Again,
    /// A leader goes on without the data of this member, so they are set aside.
    SetAside,
    /// This member is the survivor of `cluster recover`.
    Force,
}
