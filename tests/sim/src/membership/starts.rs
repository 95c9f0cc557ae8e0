//! Searches all starts of three voters and a spare: each kind of directory on each machine, each order of boots,
//! and one more restart. Any [`SLICES`] seeds in a row cover all.
//!
//! The decisions are those of production. Raft is a model: a history has a leader while most of its voters run.
//! The voters are alike, so they boot in one order, and their directories are permuted instead.

mod without_file;

use anyhow::{Context as _, Result, ensure};
use ferrod_node::{LogIndex, MemberId};
use ferrod_recovery::internal::{Accusation, Doubt};
use ferrod_replica::internal::autopilot::{
    Directory, Fate, Hold, Holdings, Listing, Owner, Phase, RECOVERY_BUMP, RosterEntry, Standing,
    StartCheck, Survey, plan_recovery,
};

const SLICES: usize = 3000;
const SPARE: usize = 3;
const KINDS: [Kind; 9] = [
    Kind::Current,
    Kind::OldCopy,
    Kind::Empty,
    Kind::Late,
    Kind::Half,
    Kind::Stray,
    Kind::Restored,
    Kind::RestoredWithBump,
    Kind::Recovered,
];

/// What a directory is. One of etcd is converted before the decision, and is then one of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Current,
    OldCopy,
    Empty,
    /// Empty until all have booted, and then current.
    Late,
    /// The same for only one of two volumes.
    Half,
    /// Of a start without any flags.
    Stray,
    /// By either tool.
    Restored,
    RestoredWithBump,
    /// The survivor of `cluster recover`.
    Recovered,
}

struct Machine {
    kind: Kind,
    /// `None` while it is off.
    phase: Option<Phase>,
    check: StartCheck,
}

struct Site(Vec<Machine>);

/// Tries the cases of this seed.
pub(super) fn search(seed: u64) -> Result<()> {
    let cases = (0..KINDS.len().pow(4))
        .skip(seed as usize % SLICES)
        .step_by(SLICES);
    for number in cases {
        // A factor without a common divisor gives the first seeds unlike cases.
        let kinds =
            [0, 1, 2, 3].map(|place| KINDS[number * 1009 / KINDS.len().pow(place) % KINDS.len()]);
        without_file::play(kinds, Accusation::stops)
            .with_context(|| format!("{kinds:?} without a members file"))?;
        for (place, restarted) in (0..16).map(|it| (it / 4, it % 4)) {
            let mut order = vec![0, 1, 2];
            order.insert(place, SPARE);
            play(kinds, &order, restarted).with_context(|| {
                format!("{kinds:?} boot in the order {order:?}, and then {restarted}")
            })?;
        }
    }
    Ok(())
}

fn play(kinds: [Kind; 4], order: &[usize], restarted: usize) -> Result<()> {
    let mut site = Site(Vec::from(kinds.map(|kind| Machine {
        kind,
        phase: None,
        check: StartCheck::default(),
    })));
    order.iter().try_for_each(|at| site.boot(*at))?;
    for at in 0..4 {
        if matches!(site.0[at].kind, Kind::Late | Kind::Half) {
            site.0[at].kind = Kind::Current;
            site.boot(at)?;
        }
    }
    site.check()?;
    let before = site.leaders();
    site.boot(restarted)?;
    site.check()?;
    ensure!(
        before.iter().all(|it| *it == Kind::Stray) || !site.leaders().is_empty(),
        "a restart ends the service"
    );
    site.follow_advice()
}

impl Kind {
    fn is_original(self) -> bool {
        matches!(self, Kind::Current | Kind::OldCopy)
    }
}

impl Site {
    fn boot(&mut self, at: usize) -> Result<()> {
        (self.0[at].phase, self.0[at].check) = (Some(Phase::Checking), StartCheck::default());
        self.step(at)?;
        for _ in 0..10 {
            if !(0..4).try_fold(false, |any, at| self.step(at).map(|changed| any || changed))? {
                return Ok(());
            }
        }
        anyhow::bail!("the decisions never settle")
    }

    /// One round of one process. Returns whether it has changed anything.
    fn step(&mut self, at: usize) -> Result<bool> {
        let (kind, phase) = (self.0[at].kind, self.0[at].phase);
        let Some(own) = self.standing(at).filter(|own| own.data.is_some()) else {
            return Ok(false);
        };
        let members = (0..4)
            .map(|at| (format!("m{at}"), format!("u{at}")))
            .collect();
        let mut survey = Survey::new(
            Listing {
                voters: 3,
                members,
                ..Listing::default()
            },
            own,
        );
        survey.answers = (0..4)
            .filter_map(|at| Some((format!("u{at}"), self.standing(at)?)))
            .collect();
        let directory = match kind {
            Kind::Half => Directory::Half(String::new()),
            _ => Directory::Opened {
                was_removed: false,
                owner: Owner::Here,
            },
        };
        let is_given_up = kind.is_original()
            && self
                .0
                .iter()
                .any(|it| it.kind == Kind::Recovered && it.phase.is_some());
        let intact = self.0[..SPARE]
            .iter()
            .filter(|it| it.kind == Kind::Current && it.phase.is_some());
        let is_intact = kind == Kind::Current && !is_given_up && intact.count() >= 2;
        ensure!(
            !is_intact || plan_recovery(&survey).is_err(),
            "recover would give up an intact majority"
        );
        let (machine, runs) = (&mut self.0[at], phase == Some(Phase::Running));
        if runs {
            machine.check = StartCheck::default();
        }
        match machine.check.judge(directory, Some(&survey)) {
            Fate::Run => {
                let empty = survey.answers.values().filter(|it| it.data.is_none());
                ensure!(
                    runs || kind != Kind::Stray || empty.count() == 3,
                    "a stray store passes for the cluster"
                );
                machine.phase = Some(Phase::Running);
            }
            Fate::Hold(hold) if runs && !hold.ends_run() => {}
            Fate::Hold(hold) => {
                // Data wins: it must not go on beside the cluster that has the acknowledged writes.
                let gives_way = matches!(kind, Kind::Restored | Kind::Stray)
                    && matches!(hold, Hold::Outnumbered(_));
                ensure!(
                    !runs || is_given_up || gives_way,
                    "a stranger stops m{at}: {hold}"
                );
                machine.phase = Some(Phase::Held);
            }
            Fate::SetAside { .. } => {
                ensure!(
                    is_given_up,
                    "the data of m{at} are set aside without a recovery"
                );
                machine.kind = Kind::Empty;
            }
            Fate::Refuse(reason) => anyhow::bail!("m{at} exits: {reason}"),
        }
        Ok((machine.kind, machine.phase) != (kind, phase))
    }

    fn standing(&self, at: usize) -> Option<Standing> {
        let (Machine { kind, phase, .. }, id) = (&self.0[at], |at: usize| MemberId(at as u64 + 1));
        let entry = |of: usize| RosterEntry {
            name: format!("m{of}"),
            peer_urls: vec![if *kind == Kind::Stray {
                "localhost".to_owned()
            } else {
                format!("u{of}")
            }],
            is_learner: of == SPARE && kind.is_original(),
        };
        let index = LogIndex(if *kind == Kind::OldCopy { 10 } else { 20 });
        let mut data = Holdings {
            cluster: match kind {
                Kind::Current | Kind::OldCopy | Kind::Recovered => 1,
                _ => 2 + at as u64,
            },
            leader: self.leader_of(at).map(id),
            since: Some(u64::from(!kind.is_original())),
            applied: index,
            last_index: index,
            revision: RECOVERY_BUMP
                * i64::from(matches!(kind, Kind::RestoredWithBump | Kind::Recovered)),
            ..Holdings::default()
        };
        let refuses_it =
            |it: &Machine| it.kind == Kind::Current && it.phase == Some(Phase::Running);
        if *kind == Kind::OldCopy && *phase == Some(Phase::Running) && self.0.iter().any(refuses_it)
        {
            data.condition = data.condition.with(Doubt::Recovering);
        }
        data.roster.present = (0..4)
            .filter(|of| kind.is_original() || *of == at)
            .map(|of| (id(of), entry(of)))
            .collect();
        data.roster.removed = (0..4)
            .filter(|of| *kind == Kind::Recovered && *of != at)
            .map(id)
            .collect();
        Some(Standing {
            name: format!("m{at}"),
            id: id(at),
            phase: (*phase)?,
            data: match kind {
                Kind::Empty | Kind::Late => None,
                Kind::Half => Some(Holdings::default()),
                _ => Some(data),
            },
            ..Standing::default()
        })
    }

    fn leader_of(&self, at: usize) -> Option<usize> {
        let runs =
            |at: usize, kind| self.0[at].kind == kind && self.0[at].phase == Some(Phase::Running);
        let majority = |kind| (0..SPARE).filter(|at| runs(*at, kind)).nth(1);
        match self.0[at].kind {
            kind if !runs(at, kind) || kind == Kind::Empty => None,
            // A current member refuses an old copy until that has recovered from a leader.
            kind if kind.is_original() => majority(kind),
            _ => Some(at),
        }
    }

    fn leaders(&self) -> Vec<Kind> {
        (0..4)
            .filter(|at| self.leader_of(*at) == Some(*at))
            .map(|at| self.0[at].kind)
            .collect()
    }

    fn check(&self) -> Result<()> {
        let count = |kinds: &[Kind]| self.0.iter().filter(|it| kinds.contains(&it.kind)).count();
        let leaders = self.leaders();
        let raised = [Kind::Recovered, Kind::RestoredWithBump];
        let has_majority = self.0[..SPARE]
            .iter()
            .filter(|it| it.kind == Kind::Current)
            .count()
            >= 2;
        ensure!(
            !has_majority
                || leaders
                    .iter()
                    .any(|it| *it == Kind::Current || raised.contains(it))
                || count(&[Kind::Recovered]) > 0,
            "an intact majority does not serve"
        );
        ensure!(
            count(&[Kind::Recovered]) == 0 || !leaders.iter().any(|it| it.is_original()),
            "the old side of a recovery serves"
        );
        ensure!(
            count(&raised) + count(&[Kind::Restored]) == 0
                || !leaders.is_empty()
                || count(&[Kind::Current, Kind::OldCopy]) >= 2,
            "the remains of a cluster hold up its successor"
        );
        ensure!(leaders.len() <= 1, "two clusters serve");
        Ok(())
    }

    /// The operator keeps the data of a process that waits, and empties the other histories.
    fn follow_advice(mut self) -> Result<()> {
        let is_held = |it: &Machine| it.phase == Some(Phase::Held) && it.kind != Kind::Empty;
        let Some(kept) = self.0.iter().position(is_held) else {
            return Ok(());
        };
        let is_original = self.0[kept].kind.is_original();
        // That it was removed, a member forgets only with a restart.
        let was_removed = self.0.iter().any(|it| it.kind == Kind::Recovered);
        let emptied = Vec::from_iter(
            (0..4).filter(|at| *at != kept && !(is_original && self.0[*at].kind.is_original())),
        );
        emptied.iter().for_each(|at| self.0[*at].kind = Kind::Empty);
        emptied
            .into_iter()
            .chain(was_removed.then_some(kept))
            .try_for_each(|at| self.boot(at))?;
        ensure!(
            self.0[kept].phase == Some(Phase::Running),
            "m{kept} still waits when its cause is gone"
        );
        Ok(())
    }
}
