//! Bugs on purpose, one for each guard, so that the simulator can prove that it finds them. No shipped
//! program has the feature `mutants`.

ferrod_env::mutants! {
    /// A bug on purpose in the decisions about members.
    pub enum AutopilotMutant {
        /// An answer counts under whatever name.
        AnyNameAnswers,
        /// Steps go on while the file says `paused`.
        PauseIgnored,
        /// Steps go on beside a member without the file.
        UnmanagedIgnored,
        /// Steps go on beside a second cluster.
        SecondClusterIgnored,
        /// The leader's file counts, whatever the voters have.
        DigestsIgnored,
        /// Steps go on although most voters do not answer.
        MinorityDecides,
        /// An empty process with another file is trusted.
        EmptyDigestIgnored,
        /// An empty process is trusted without a certificate.
        UnverifiedAdmitted,
        /// A voter is removed that the quorum needs.
        MajorityNotKept,
        /// A name is replaced as often as it loses its data.
        NoBackOff,
        /// An empty process replaces a member that is connected.
        TwinReplacesMember,
        /// A connected member is silent if it does not answer.
        ConnectedTakenForSilent,
        /// A leader goes on counting from an earlier term.
        SilenceInherited,
        /// A silent voter is removed although nobody takes its place.
        RemovedWithoutSpare,
        /// A member is ready however far it is behind.
        LaggingIsReady,
        /// A member is ready whatever its condition and its disk.
        UnwellIsReady,
        /// Learners are added without waiting for each other.
        TransfersAtOnce,
        /// A learner holds up the next for as long as it is behind.
        StuckTransferBlocks,
        /// An empty process starts as soon as it finds a cluster.
        StartsUncalled,
        /// An empty process goes on waiting with an id that was removed.
        RemovedIdKept,
        /// Data are set aside on the word of a member without a confirmed leader.
        AnybodySetsAside,
        /// A member believes those that it has removed.
        ForkUnnoticed,
        /// A removed member starts unless a leader is confirmed.
        RemovedMemberStarts,
        /// A member starts beside a second cluster.
        StartsBesideRival,
        /// Any second cluster holds a majority back.
        StrangerHoldsMajority,
        /// A store that was founded outside the file starts like any other.
        StrayStarts,
        /// A majority goes on although it has been recovered from.
        RecoveryUnnoticed,
        /// A volume that is late counts as lost.
        LateTakenForLost,
        /// A process starts with the data of another.
        CopyStarts,
        /// A copy from when its member was the only voter starts beside those who know better.
        OlderCopyStarts,
        /// A member that is held starts when its witness falls silent.
        SilenceEndsHold,
        /// An interrupted recovery goes on beside a leader.
        LateSurvivorGoesOn,
        /// `init` and `recover` ignore that another process acts.
        TwoCommandsAtOnce,
        /// `init` founds although a process has data.
        InitBesideData,
        /// `init` founds although a process is silent.
        SilentTakenForEmpty,
        /// `init` founds although the files differ.
        InitWithTwoFiles,
        /// `init` founds although there are backups.
        BackupsIgnored,
        /// `recover` acts although a leader is confirmed.
        RecoverBesideLeader,
        /// `recover` acts although a majority answers.
        RecoverBesideMajority,
        /// `recover` acts whomever `--lost` names.
        LostUnchecked,
        /// A silent member need not be named if it is unlisted.
        UnlistedNotLost,
        /// The survivor is chosen without regard to its log.
        AnyLogSurvives,
        /// A damaged or unconfirmed member may survive.
        UnsoundSurvives,
        /// A removed member may survive.
        RemovedSurvives,
    }
}
