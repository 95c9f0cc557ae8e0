//! Decides who joins, votes and leaves in a cluster that has a members file.
//!
//! Nothing here has I/O or a clock. A driver asks the other processes for their [`Standing`], and
//! passes that [`Survey`] to one of five decisions:
//!
//! | Who asks | Decision |
//! |---|---|
//! | the leader, each second | [`Autopilot::decide`] |
//! | a process without data | [`check_join`] |
//! | any process before it starts raft, also without the file | [`StartCheck::judge`] |
//! | `cluster init` | [`check_init`] |
//! | `cluster recover` | [`plan_recovery`], and the survivor [`check_recovery`] |
//!
//! `docs/internals/autopilot.md` says why the rules are safe, and what they assume.

mod back_off;
mod decision;
mod fate;
mod init;
mod join;
mod leader;
mod mutants;
mod observations;
mod recover;
mod standing;
mod start;
mod survey;
#[cfg(test)]
mod tests;
mod view;

pub use decision::{Blocked, Decision, Step, StepKind};
pub use fate::{Directory, Fate, Hold, Objector, Owner};
pub use init::{Founding, InitRefusal, check_init};
pub use join::{Joining, check_join};
pub use leader::Autopilot;
pub use mutants::AutopilotMutant;
pub use recover::{RecoverRefusal, RecoveryPlan, check_recovery, plan_recovery};
pub use standing::{
    Backups, Holdings, Phase, RECOVERY_BUMP, Roster, RosterEntry, Standing, recovered_revision,
};
pub use start::StartCheck;
pub use survey::{Listing, Survey};
pub use view::Leadership;
