//! Bugs on purpose, so that the simulator can prove that it finds them. No shipped program has the
//! feature `mutants`. They are no variants of [`ferrod_env::Mutant`], which programs may match.

/// A bug on purpose in the comparison of members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefereeMutant {
    /// A difference is acted on when it is first seen.
    OneSampleDecides,
    /// Members that do not answer are left out of the count.
    SilentMembersIgnored,
    /// A majority that may lack the data of a restore overrules a member that has them.
    MajorityOverrulesBackup,
    /// An etcd that leads is asked for hashes like any other member.
    LeadingEtcdAsked,
    /// A learner raises alarms.
    LearnerRaisesAlarm,
    /// A verdict ends when nobody contradicts the member.
    UnknownTakenForEqual,
}

impl RefereeMutant {
    /// All of them.
    pub const ALL: [RefereeMutant; 6] = [
        RefereeMutant::OneSampleDecides,
        RefereeMutant::SilentMembersIgnored,
        RefereeMutant::MajorityOverrulesBackup,
        RefereeMutant::LeadingEtcdAsked,
        RefereeMutant::LearnerRaisesAlarm,
        RefereeMutant::UnknownTakenForEqual,
    ];
}

#[cfg(feature = "mutants")]
thread_local! {
    static ACTIVE: std::cell::Cell<Option<RefereeMutant>> = const { std::cell::Cell::new(None) };
}

#[cfg(feature = "mutants")]
impl RefereeMutant {
    /// Switches one mutant on for this thread, and the one before it off.
    pub fn activate(mutant: Option<RefereeMutant>) {
        ACTIVE.set(mutant);
    }

    pub(super) fn is_on(self) -> bool {
        ACTIVE.get() == Some(self)
    }
}

#[cfg(not(feature = "mutants"))]
impl RefereeMutant {
    pub(super) const fn is_on(self) -> bool {
        false
    }
}
