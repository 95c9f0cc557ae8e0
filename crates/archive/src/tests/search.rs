//! All sequences of up to five events at one URL. The choices and the retention are those of production, over
//! folders in memory.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::internal::*;

const DAY: u64 = 86_400;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Event {
    Restore,
    /// The same bytes, but the real cluster is only down.
    Drill,
    Forced,
    EmptyStart,
    NewId,
    /// The operator retires all lines but the real one.
    Retire,
    /// The cluster that began last runs for more than its retention.
    Week,
}

#[derive(Clone)]
struct World {
    turns: BTreeMap<Generation, Turn>,
    real: Generation,
    last: Generation,
    standby: Generation,
    retired: BTreeSet<Generation>,
    days: u64,
    events: Vec<Event>,
}

impl World {
    fn descent(&self, cluster: u64) -> Descent {
        Descent::new(
            self.turns
                .values()
                .filter(|it| it.folder.cluster == cluster)
                .cloned()
                .collect(),
        )
    }

    fn next_day(&mut self) -> Moment {
        self.days += 1;
        Moment {
            index: self.days,
            revision: self.days as i64,
            time: second(self.days * DAY),
        }
    }

    fn write(&mut self) {
        let end = self.next_day();
        let turn = self.turns.get_mut(&self.last).unwrap();
        let full = File {
            generation: self.last,
            end,
            kind: FileKind::Full,
            bytes: 0,
        };
        turn.logs.push(File {
            kind: FileKind::Log {
                first: turn.log_end().index + 1,
            },
            ..full
        });
        turn.full.push(full);
        self.retired.remove(&self.last);
    }

    fn begin(&mut self, cluster: u64, how: Began) {
        let (descent, start) = (self.descent(cluster), self.next_day());
        let parent =
            (how != Began::Nothing).then(|| self.descent(self.real.cluster).log_end(self.real));
        let replaced = parent.map_or_else(Vec::new, |it| descent.replaced_with(it.folder));
        for end in &replaced {
            self.turns.get_mut(&end.folder).unwrap().retired_at = Some(end.moment.index);
        }
        let number = descent.folders().last().map_or(1, |it| it.number + 1);
        self.last = Generation {
            cluster,
            number,
            nonce: self.days as u32,
        };
        let mut turn = Turn::new(self.last, Vec::new());
        turn.origin = Some(TurnOrigin {
            writer: self.days,
            time: start.time,
            beginning: Beginning { how, start, parent },
            follows: None,
            absorbs: Vec::new(),
            rivals: descent
                .active_tips()
                .iter()
                .map(|tip| descent.log_end(*tip))
                .filter(|it| !replaced.contains(it))
                .collect(),
            interval: Duration::ZERO,
            age: Duration::ZERO,
        });
        self.turns.insert(self.last, turn);
        self.write();
    }

    fn play(&mut self, event: Event) {
        self.events.push(event);
        let cluster = self.real.cluster;
        match event {
            Event::Restore | Event::Drill => self.begin(cluster, Began::Restore),
            Event::Forced => self.begin(cluster, Began::Forced),
            Event::EmptyStart => self.begin(cluster, Began::Nothing),
            Event::NewId => self.begin(cluster + 1, Began::Restore),
            Event::Retire => {
                for turn in self.turns.values_mut().filter(|it| it.folder != self.real) {
                    turn.confirmed_at = Some(turn.log_end().index);
                    self.retired.insert(turn.folder);
                }
            }
            Event::Week => self.run_for_a_week(),
        }
        if matches!(event, Event::Restore | Event::Forced | Event::NewId) {
            self.real = self.last;
        }
    }

    fn run_for_a_week(&mut self) {
        (0..8).for_each(|_| self.write());
        let retention = Retention {
            full_backups: 7,
            age: Duration::from_secs(6 * DAY),
        };
        for Expired {
            folder,
            before,
            is_whole,
        } in self
            .descent(self.last.cluster)
            .expired(self.last, retention)
        {
            assert!(
                folder == self.last || self.retired.contains(&folder),
                "{:?} deletes {folder}",
                self.events
            );
            let turn = self.turns.get_mut(&folder).unwrap();
            turn.full.retain(|file| file.end.index >= before);
            turn.logs.retain(|file| file.end.index >= before);
            if is_whole {
                self.turns.remove(&folder);
            }
        }
        assert_eq!(self.turns[&self.last].full.len(), 7, "{:?}", self.events);
    }

    fn check(&mut self) {
        let clusters = GENERATION.cluster..=self.real.cluster;
        let all = BTreeMap::from_iter(clusters.map(|id| (id, self.descent(id))));
        let choose = |followed| {
            let descent = &all[&clusters::choose(&all, None, "").ok()?.cluster];
            let head = descent
                .choose(
                    &LineSelector {
                        followed,
                        ..LineSelector::default()
                    },
                    Target::Newest,
                )
                .ok()?;
            Some((head, descent.guesses(head, "").concat()))
        };
        let (restore, events) = (choose(None), &self.events);
        assert_eq!(choose(Some(self.standby)), restore, "{events:?}");
        if let Some((head, warnings)) = &restore {
            let flag = format!("use --generation {}.", self.real.number);
            assert!(
                *head == self.real || head.cluster == self.real.cluster && warnings.contains(&flag),
                "{events:?} guesses in silence"
            );
            self.standby = *head;
        }
        if events.last() == Some(&Event::Retire) {
            assert_eq!(restore, Some((self.real, String::new())), "{events:?}");
        }
        for old in GENERATION.cluster..self.real.cluster {
            assert!(
                clusters::choose(&all, Some(old), "")
                    .unwrap()
                    .doubt
                    .is_some(),
                "{events:?} hides a successor"
            );
        }
    }

    /// Returns the number of sequences.
    fn search(&self, depth: u32) -> u32 {
        use Event::*;
        let events = [Restore, Drill, Forced, EmptyStart, NewId, Retire, Week]
            .into_iter()
            .filter(|_| depth > 0);
        let search = |event| {
            let mut next = self.clone();
            next.play(event);
            next.check();
            1 + next.search(depth - 1)
        };
        events.map(search).sum()
    }
}

#[test]
fn no_guess_is_silent_and_none_deletes() {
    let mut world = World {
        turns: BTreeMap::new(),
        real: GENERATION,
        last: GENERATION,
        standby: GENERATION,
        retired: BTreeSet::new(),
        days: 0,
        events: Vec::new(),
    };
    world.begin(GENERATION.cluster, Began::Nothing);
    (world.real, world.standby) = (world.last, world.last);
    assert_eq!(world.search(5), 19_607);
}
