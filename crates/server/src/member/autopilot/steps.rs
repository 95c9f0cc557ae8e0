//! The task of a running member: it takes the steps while it leads, and otherwise only listens.

use std::sync::Arc;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_grpc::internal::CallServices;
use ferrod_node::MemberId;
use ferrod_peer::PeerDirectory;
use ferrod_replica::internal::autopilot::{Autopilot, Blocked, Decision, Leadership, Roster, Step};

use super::agent::Agent;
use super::replacements::Replacements;
use super::round::Surveyor;
use super::wire::Question;
use super::{Restart, fate};

const PAUSE: Duration = Duration::from_secs(1);
/// The pause while a learner catches up.
const SHORT_PAUSE: Duration = Duration::from_millis(250);

/// Follows the file until this run must end.
pub(in crate::member) async fn follow(
    agent: &Agent,
    engine: Arc<Engine>,
    services: Arc<CallServices>,
    directory: Arc<PeerDirectory>,
) -> Restart {
    engine
        .metrics
        .autopilot
        .enable(&Step::LABELS, &Blocked::LABELS);
    let stepper = Stepper {
        agent,
        engine,
        services,
        directory,
        roster: Roster::default(),
        replacements: Replacements::read(agent.config.member_dir()),
        surveyor: Surveyor::new(agent),
        autopilot: Autopilot::default(),
        avoided: Vec::new(),
        misnamed: Vec::new(),
    };
    tokio::select! {
        () = agent.ordered() => Restart::Force,
        restart = stepper.run() => restart,
    }
}

struct Stepper<'a> {
    agent: &'a Agent,
    engine: Arc<Engine>,
    services: Arc<CallServices>,
    directory: Arc<PeerDirectory>,
    surveyor: Surveyor<'a>,
    autopilot: Autopilot,
    /// As of the last round in which this member was up to date.
    roster: Roster,
    replacements: Replacements,
    avoided: Vec<MemberId>,
    /// Those that the log has told.
    misnamed: Vec<String>,
}

impl Stepper<'_> {
    async fn run(mut self) -> Restart {
        loop {
            self.share_file().await;
            let leader = self.engine.node.status().soft.leader.known();
            let (pause, blocked) = match leader == Some(self.engine.member) {
                true => self.lead().await,
                false => (PAUSE, None),
            };
            self.show(blocked.as_ref());
            // The survivor of a recovery may never have heard of this member, so no connection tells.
            let is_near =
                |id| id == self.engine.member || self.engine.peers.active_since(id).is_some();
            if (!leader.is_some_and(is_near) || blocked.is_some())
                && let Some(restart) = fate::reconsider(&self.surveyor).await
            {
                return restart;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Tells the other parts of the member what concerns them in the file.
    async fn share_file(&mut self) {
        let (engine, listing, error) = (
            &self.engine,
            self.agent.file.listing(),
            self.agent.file.error(),
        );
        let roster = Roster::from(&engine.cluster.load().members);
        let (avoided, differences) = match listing.paused && error.is_some() {
            // It may have started without any valid file.
            true => Default::default(),
            false => (listing.avoided(&roster), listing.differences(&roster)),
        };
        engine
            .metrics
            .autopilot
            .show_file(listing.voters, error, differences);
        if avoided != self.avoided {
            engine.avoid_leaders(avoided.clone());
            self.avoided = avoided;
        }
        for peer in self.directory.all() {
            let listed = roster
                .present
                .get(&peer.id())
                .and_then(|entry| listing.members.get(&entry.name));
            // Whoever answers there would get all data.
            peer.set_listed_url(listed.filter(|_| self.agent.may_admit()).cloned());
        }
        let replaced = listing.replaced(&self.roster, &roster);
        // Until it has published its name, it may be replaying the distant past.
        if roster
            .present
            .get(&engine.member)
            .is_some_and(|own| !own.name.is_empty())
        {
            self.roster = roster;
        }
        *self.services.listing.lock() = Some(listing);
        self.replacements.update(engine, replaced).await;
    }

    /// Takes one step at most. Returns the pause before the next.
    async fn lead(&mut self) -> (Duration, Option<Blocked>) {
        let engine = &self.engine;
        let Ok(mandate) = engine.mandate().await else {
            return (SHORT_PAUSE, None);
        };
        let round = self.surveyor.ask(Question::PLAIN).await;
        let told = std::mem::replace(&mut self.misnamed, round.misnamed());
        for reason in self.misnamed.iter().filter(|reason| !told.contains(reason)) {
            tracing::warn!(
                reason,
                "a listed member counts as silent; check the members file and DNS"
            );
        }
        let members = Vec::from_iter(
            engine
                .cluster
                .load()
                .members
                .present
                .keys()
                .copied()
                .map(MemberId),
        );
        let is_connected = |id: &MemberId| engine.peers.active_since(*id).is_some();
        let leadership = Leadership {
            term: mandate.term(),
            now: engine.clock.now(),
            connected: members.into_iter().filter(is_connected).collect(),
            may_admit: self.agent.may_admit(),
        };
        let step = match self.autopilot.decide(&round.survey, &leadership) {
            Decision::Settled => return (PAUSE, None),
            Decision::Waiting => return (SHORT_PAUSE, None),
            Decision::Blocked(blocked) => return (PAUSE, Some(blocked)),
            Decision::Take(step) => step,
        };
        if let Err(error) = engine.take_step(&mandate, &step).await {
            tracing::warn!(step = step.label(), reason = %step, %error, "failed to take a step towards the members file");
            return (PAUSE, None);
        }
        tracing::info!(step = step.label(), reason = %step, "took a step towards the members file");
        engine.metrics.autopilot.count_step(step.label());
        self.autopilot.note_taken(&step, engine.clock.now());
        (Duration::ZERO, None)
    }

    fn show(&self, blocked: Option<&Blocked>) {
        let shown = blocked.map(|blocked| (blocked.label(), blocked.to_string()));
        if self.engine.metrics.autopilot.show_blocked(shown)
            && let Some(blocked) = blocked
        {
            tracing::warn!(reason = blocked.label(), advice = %blocked, "the membership cannot follow the members file");
        }
    }
}
