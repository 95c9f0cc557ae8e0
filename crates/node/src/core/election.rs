//! Ticks and elections: when a member campaigns, and how a leader gives up its role.

use bytes::Bytes;
use raft::StateRole;
use raft::eraftpb;

use super::liveness::Liveness;
use super::{Core, convert, jitter};
use crate::{Action, LogIndex, MemberId, NodeConfig, PeerBody, PeerMessage, Term};

/// An election that must wait until it is safe.
pub(super) enum PendingCampaign {
    Campaign,
    /// In place of a leader that seems to be dead. It begins with pre-votes whatever the
    /// configuration says, so that one member's mistake deposes no leader.
    Fast,
    /// The leader has transferred its role to this member; ticks since then. If this member does
    /// not campaign, the leader continues.
    TakeOver(eraftpb::Message, u32),
}

/// Attempts of a [`FastElection`]. After that, the election timeout decides.
const FAST_ELECTION_TRIES_MAX: u32 = 5;

/// Entries that were read from the disk are dropped from memory if they are not used for this
/// number of ticks.
const TICKS_PER_CHUNK: u64 = 20;

/// The search for a new leader after the old one's connections closed, or a transfer failed.
pub(super) struct FastElection {
    /// Number of attempts so far.
    tries: u32,
    /// The term when the next attempt was planned. If the term is higher by then, this member has
    /// just voted for another one.
    term: u64,
    /// The term in which this member was a candidate at the last attempt. If there is still no
    /// leader in that term, the votes were split.
    candidacy: Option<u64>,
}

/// Messages that tell the other members that the removal of this former leader is committed.
pub(super) struct RemovalNotice {
    /// The term it led.
    term: u64,
    /// The index of its removal in the log.
    removal: LogIndex,
    /// Messages to members that have the entry with the removal, but may not know that it is
    /// committed.
    messages: Vec<PeerMessage>,
}

impl Core {
    pub(super) fn tick(&mut self, actions: &mut Vec<Action>) {
        self.resend_removal_notice(actions);
        self.tick_snapshots(actions);
        self.tick_waiting(actions);
        if let Some(PendingCampaign::TakeOver(_, ticks)) = &mut self.pending_campaign {
            *ticks += 1;
        }
        self.ticks += 1;
        let ticks_max = self.config.proposal_wait_ticks;
        self.in_flight.expire(self.ticks, ticks_max);
        self.in_flight.tick(self.last_index());
        if self.ticks.is_multiple_of(TICKS_PER_CHUNK) {
            self.raft.mut_store().fetches.get_mut().tick();
        }
        if self.raft.raft.leader_id != raft::INVALID_ID
            && let Some(context) = self.reads.tick()
        {
            self.raft.read_index(context.to_vec());
        }
        // The other members are asked for their votes when this one has written its own. If the time
        // ran on meanwhile, slow disks would prevent every election.
        if self.raft.raft.state == StateRole::Candidate && self.ready_queue.is_writing() {
            return;
        }
        if self.would_campaign() {
            if !self.may_campaign() {
                return;
            }
            self.campaigns += 1;
        }
        self.raft.tick();
        // A voter forgets a silent leader by campaigning. The clients of a learner must be told too.
        let raft = &mut self.raft.raft;
        if !raft.promotable() && raft.state == StateRole::Follower && raft.pass_election_timeout() {
            raft.leader_id = raft::INVALID_ID;
        }
    }

    /// Shortens the election timeout by this many ticks, if no leader is known.
    pub(super) fn skip_ticks(&mut self, ticks: u32) {
        let raft = &mut self.raft.raft;
        if raft.leader_id == raft::INVALID_ID {
            raft.election_elapsed = raft.election_elapsed.saturating_add(ticks as usize);
        }
    }

    /// Whether raft-rs's next tick starts an election.
    fn would_campaign(&self) -> bool {
        let raft = &self.raft.raft;
        raft.state != StateRole::Leader
            && raft.promotable()
            && raft.election_elapsed + 1 >= raft.randomized_election_timeout()
    }

    /// Returns whether an election is safe. A candidate may win immediately and must then have its
    /// whole log on disk, and raft-rs refuses to campaign before all committed membership changes
    /// are applied. A recovering or stalled member must not lead.
    fn may_campaign(&self) -> bool {
        let log = &self.raft.raft.raft_log;
        let written = !self.ready_queue.is_writing() && log.persisted == log.last_index();
        let stalled = self.stalled && !self.is_sole_voter();
        let whole = self.installing.is_none() && !self.is_recovering() && !stalled;
        written
            && whole
            && self.raft.raft.promotable()
            && self.apply_queue.last_change().0 <= log.applied
    }

    /// These members campaign last and inherit the leadership last, from now on. They stay electable,
    /// because one of them may be alone with the newest log.
    #[doc(hidden)]
    pub fn avoid_leaders(&mut self, members: Vec<MemberId>) {
        self.avoided = members;
        self.set_timeout();
    }

    fn is_preferred(&self, member: MemberId) -> bool {
        !self.avoided.contains(&member)
    }

    /// Overwrites the timeout that raft-rs may just have drawn.
    pub(super) fn set_timeout(&mut self) {
        let NodeConfig {
            seed,
            member,
            election_ticks,
            ..
        } = self.config;
        let delay = if self.is_preferred(member) {
            0
        } else {
            election_ticks as usize
        };
        let raft = &mut self.raft.raft;
        let timeout =
            jitter::election_timeout(seed, member.0, raft.term, self.campaigns, election_ticks);
        raft.set_randomized_election_timeout(timeout + delay);
    }

    pub(super) fn try_pending_campaign(&mut self) {
        let raft = &self.raft.raft;
        let led = raft.leader_id != raft::INVALID_ID;
        match &self.pending_campaign {
            Some(_) if self.is_recovering() => self.pending_campaign = None,
            Some(PendingCampaign::Campaign | PendingCampaign::Fast) if led => {
                self.pending_campaign = None
            }
            Some(PendingCampaign::TakeOver(message, ticks))
                if message.term < raft.term || *ticks >= self.config.election_ticks =>
            {
                self.pending_campaign = None;
            }
            Some(_) if self.may_campaign() => {
                self.campaigns += 1;
                let result = match self.pending_campaign.take() {
                    Some(PendingCampaign::TakeOver(message, _)) => self.raft.step(message),
                    Some(PendingCampaign::Fast) => self.campaign_with_pre_votes(),
                    _ => self.raft.campaign(),
                };
                self.log_error(result);
                self.set_timeout();
            }
            _ => {}
        }
    }

    fn campaign_with_pre_votes(&mut self) -> raft::Result<()> {
        let configured = std::mem::replace(&mut self.raft.raft.pre_vote, true);
        let result = self.raft.campaign();
        self.raft.raft.pre_vote = configured;
        result
    }

    /// Answers a request for a vote or a pre-vote.
    ///
    /// raft-rs ignores both while it knows a leader, and may have heard from one since it granted
    /// the pre-vote. But the candidate has raised its term by now, which deposes that leader.
    /// Without the vote, no member would lead until an election timeout has passed.
    pub(super) fn answer_vote(&mut self, request: PeerMessage, actions: &mut Vec<Action>) {
        let (candidate, term) = (request.from, request.term);
        let candidacy = (candidate, term);
        let is_transfer = matches!(request.body, PeerBody::Vote { transfer: true, .. });
        let is_pre_vote = matches!(request.body, PeerBody::Vote { pre: true, .. });
        let raft = &mut self.raft.raft;
        if !is_pre_vote
            && self.granted_pre_vote == Some(candidacy)
            && raft.state == StateRole::Follower
            && raft.term < term.0
        {
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
        let earlier = raft.msgs.len();
        let request = convert::raft_message(request).expect("a vote is a message of raft-rs");
        let result = self.raft.step(request);
        self.log_error(result);
        let grants = |answer: &eraftpb::Message| {
            answer.msg_type == eraftpb::MessageType::MsgRequestPreVoteResponse && !answer.reject
        };
        if self.raft.raft.msgs[earlier..].iter().any(grants) {
            self.granted_pre_vote = Some(candidacy);
        }
        // A transfer skips the pre-vote, so it deposes the leader even if it comes so late that the
        // candidate's log is too short to win.
        let raft = &self.raft.raft;
        let has_refused = raft.term == term.0 && raft.vote == raft::INVALID_ID;
        if is_transfer && has_refused && raft.leader_id == raft::INVALID_ID {
            self.begin_fast_election(candidate, actions);
        }
    }

    /// Takes this peer for dead. If it is the leader, forgets it and plans a campaign. Members do
    /// not vote while they still know a leader, so this does not disturb members that still receive
    /// its messages.
    pub(super) fn disconnected(&mut self, peer: MemberId, actions: &mut Vec<Action>) {
        self.last_heard.forget(peer);
        let raft = &mut self.raft.raft;
        // No proposal is accepted during a transfer.
        if raft.lead_transferee == Some(peer.0) {
            raft.abort_leader_transfer();
        }
        if raft.state == StateRole::Follower && raft.leader_id == peer.0 {
            raft.become_follower(raft.term, raft::INVALID_ID);
            self.begin_fast_election(peer, actions);
        }
    }

    /// Plans a campaign, in turn with all voters but the one that has `failed`.
    fn begin_fast_election(&mut self, failed: MemberId, actions: &mut Vec<Action>) {
        let first = FastElection {
            tries: 0,
            term: self.raft.raft.term,
            candidacy: None,
        };
        let (seed, member) = (self.config.seed, self.config.member);
        let others = self.conf_state.voters.iter();
        let others = others.filter(|other| ![member, failed].contains(other));
        let others = others.map(|other| other.0);
        let is_avoided = |id| !self.is_preferred(MemberId(id));
        let permille = jitter::first_campaign_delay(seed, member.0, first.term, others, is_avoided);
        self.schedule_fast_election(first, permille, actions);
    }

    /// Campaigns if there is still no leader, because the delay after [`Action::CampaignSoon`] is
    /// over.
    pub(super) fn campaign_due(&mut self, actions: &mut Vec<Action>) {
        let raft = &self.raft.raft;
        let Some(last) = self.fast_election.take() else {
            return;
        };
        if raft.leader_id != raft::INVALID_ID || last.tries >= FAST_ELECTION_TRIES_MAX {
            return;
        }
        let candidacy = (raft.state == StateRole::Candidate).then_some(raft.term);
        let is_open = match candidacy {
            Some(_) => candidacy != last.candidacy,
            None => raft.term != last.term,
        };
        let next = FastElection {
            tries: last.tries + 1,
            term: raft.term,
            candidacy,
        };
        if !is_open {
            self.pending_campaign = Some(PendingCampaign::Fast);
        }
        let (seed, member) = (self.config.seed, self.config.member.0);
        let permille = jitter::next_campaign_delay(seed, member, next.term, next.tries);
        self.schedule_fast_election(next, permille, actions);
    }

    fn schedule_fast_election(
        &mut self,
        next: FastElection,
        permille: u32,
        actions: &mut Vec<Action>,
    ) {
        self.fast_election = Some(next);
        actions.push(Action::CampaignSoon { permille });
    }

    /// Transfers the leadership to this voter. Without one, and unless a transfer has begun
    /// already, to the voter with the longest log.
    pub(super) fn transfer_leader(&mut self, to: Option<MemberId>) {
        if !self.leads() {
            return;
        }
        let to = match to {
            Some(to) => self.conf_state.voters.contains(&to).then_some(to),
            None if self.is_transferring() => None,
            None => self.voter_with_longest_log(),
        };
        if let Some(member) = to {
            self.raft.transfer_leader(member.0);
        }
    }

    /// Considers the other voters that were active recently, and prefers those that still answer,
    /// then those that do not avoid leading.
    fn voter_with_longest_log(&self) -> Option<MemberId> {
        let is_other = |member: &MemberId| *member != self.config.member;
        let others = self.conf_state.voters.iter().copied().filter(is_other);
        let candidates = others.filter_map(|member| {
            let progress = self.raft.raft.prs().get(member.0)?;
            let liveness = self.liveness(member);
            let is_active = progress.recent_active && liveness != Liveness::Dead;
            is_active.then_some((
                liveness,
                self.is_preferred(member),
                progress.matched,
                member,
            ))
        });
        candidates.max().map(|(.., member)| member)
    }

    /// Steps down without a successor.
    pub(super) fn step_down(&mut self) {
        if self.leads() {
            let raft = &mut self.raft.raft;
            raft.become_follower(raft.term, raft::INVALID_ID);
        }
    }

    /// Steps down immediately after this leader's own removal, because raft-rs assumes that a
    /// leader is a member, and panics on the next write or response if it is not. Before that, this
    /// tells the others that the removal is committed, and asks the voter with the longest log to
    /// take over.
    pub(super) fn step_down_removed(&mut self, actions: &mut Vec<Action>) {
        let raft = &self.raft.raft;
        let (term, committed) = (raft.term, raft.raft_log.committed);
        let progress = |(id, progress): (&u64, &raft::Progress)| (*id, progress.matched);
        let mut others: Vec<_> = raft.prs().iter().map(progress).collect();
        others.sort_unstable();
        let message = |to, body| PeerMessage {
            from: self.config.member,
            to: MemberId(to),
            term: Term(term),
            body,
        };
        let heartbeat = |&(id, matched): &(u64, u64)| {
            let body = PeerBody::Heartbeat {
                commit: LogIndex(matched.min(committed)),
                context: Bytes::new(),
            };
            message(id, body)
        };
        let mut messages: Vec<_> = others.iter().map(heartbeat).collect();
        let votes = |(id, _): &&(u64, u64)| self.conf_state.voters.contains(&MemberId(*id));
        let heir = others.iter().filter(votes).max_by_key(|(id, matched)| {
            // This leader sends no more entries, so the log counts before the preference.
            let id = MemberId(*id);
            (self.liveness(id), *matched, self.is_preferred(id))
        });
        messages.extend(heir.map(|(id, _)| message(*id, PeerBody::TimeoutNow)));
        if !messages.is_empty() {
            actions.push(Action::Send(messages.clone()));
        }
        let has_removal = |message: &PeerMessage| {
            let has = |(id, matched): &(u64, u64)| {
                MemberId(*id) == message.to && *matched >= self.conf_index.0
            };
            others.iter().any(has)
        };
        messages.retain(has_removal);
        self.removal_notice = Some(RemovalNotice {
            term,
            removal: self.conf_index,
            messages,
        });
        self.step_down();
    }

    /// Sends the notice again to members that have not answered. It may get lost, and of two
    /// members the remaining one cannot find out by itself that the removal is committed. It would
    /// ask the removed member for its vote forever.
    pub(super) fn resend_removal_notice(&mut self, actions: &mut Vec<Action>) {
        let term = self.raft.raft.term;
        self.removal_notice
            .take_if(|notice| notice.term != term || notice.messages.is_empty());
        if let Some(notice) = &self.removal_notice {
            actions.push(Action::Send(notice.messages.clone()));
        }
    }

    /// Notes that a member has committed up to `commit`, so it needs no notice any more.
    pub(super) fn removal_notice_answered(&mut self, from: MemberId, commit: LogIndex) {
        if let Some(notice) = &mut self.removal_notice
            && commit >= notice.removal
        {
            notice.messages.retain(|message| message.to != from);
        }
    }

    /// Lets a removal take effect once a majority of the remaining voters knows that it is
    /// committed. If this member does not lead any more and was not removed, it need not wait for
    /// them, because it will tell them.
    pub(super) fn confirm_removal(&mut self, actions: &mut Vec<Action>) {
        let Some((index, removed)) = self.apply_queue.next_unconfirmed_removal() else {
            return;
        };
        let (own, progress) = (self.config.member, self.raft.raft.prs());
        let knows = |id: &&MemberId| {
            let other = progress.get(id.0);
            **id == own || other.is_some_and(|other| other.committed_index >= index.0)
        };
        let staying = self.conf_state.voters.iter().filter(|id| **id != removed);
        let (knowing, staying) = (staying.clone().filter(knows).count(), staying.count());
        let is_known = match self.leads() {
            _ if staying == 0 => true,
            true => 2 * knowing > staying,
            false => removed != own,
        };
        if is_known {
            self.apply_queue.removal_confirmed(actions);
        }
    }

    /// Notes that another voter has committed up to this index. A leader that has removed itself
    /// and has stepped down learns in this way that its removal is committed.
    pub(super) fn peer_committed_removal(
        &mut self,
        from: MemberId,
        commit: LogIndex,
        actions: &mut Vec<Action>,
    ) {
        if !self.conf_state.voters.contains(&from) {
            return;
        }
        self.apply_queue.others_committed(commit);
        let is_told = |(index, _): (LogIndex, MemberId)| index <= commit;
        let removal = self.apply_queue.unconfirmed_removal();
        if !self.leads() && removal.is_some_and(is_told) {
            self.apply_queue.removal_confirmed(actions);
        }
    }
}
