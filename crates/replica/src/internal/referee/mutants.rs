//! Bugs on purpose, so that the simulator can prove that it finds them. No shipped program has the
//! feature `mutants`. They are no variants of [`ferrod_env::Mutant`], which programs may match.

ferrod_env::mutants! {
    /// A bug on purpose in the comparison of members.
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
}
