//! Traces: what the processes answer and what is decided, as text in `testdata/autopilot.txt`.
//!
//! A line with ` -> ` asks for a decision. `UPDATE_EXPECT=1` rewrites the results; read every line of the
//! diff. Process N is named `mN`, and has the URL `uN` and at first the id N.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use ferrod_node::{LogIndex, MemberId, Term};
use ferrod_recovery::internal::Doubt;

use super::*;

#[test]
fn traces() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/autopilot.txt");
    let expected = std::fs::read_to_string(&path).unwrap();
    let mut rig = Rig::default();
    let actual: String = expected.lines().map(|line| rig.run(line) + "\n").collect();
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return std::fs::write(path, actual).unwrap();
    }
    for (number, (actual, expected)) in (1..).zip(actual.lines().zip(expected.lines())) {
        assert_eq!(actual, expected, "line {number}");
    }
}

#[derive(Default)]
struct Rig {
    listing: Listing,
    processes: BTreeMap<u64, Standing>,
    silent: BTreeSet<u64>,
    unmanaged: BTreeSet<String>,
    leadership: Leadership,
    autopilot: Autopilot,
    start: StartCheck,
}

impl Rig {
    fn run(&mut self, line: &str) -> String {
        let command = line.split(" -> ").next().unwrap();
        let words: Vec<_> = command.split(' ').collect();
        let numbers: Vec<u64> = words.iter().filter_map(|word| word.parse().ok()).collect();
        let names = || numbers.iter().map(|number| format!("m{number}"));
        match words[0] {
            "" | "#" => {}
            "cluster" => *self = Rig::new(numbers[0], numbers[1]),
            "list" => self.listing.members = names().zip(numbers.iter().map(url)).collect(),
            "move" => drop(
                self.listing
                    .members
                    .insert(words[1].into(), words[2].into()),
            ),
            "avoid" => self.listing.avoid_leader = names().collect(),
            "paused" => self.listing.paused = true,
            "never-replace" => self.listing.replace_after = None,
            "unverified" => self.leadership.may_admit = false,
            "next-term" => self.leadership.term.0 += 1,
            "set" => {
                for property in &words[1 + numbers.len()..] {
                    numbers
                        .iter()
                        .for_each(|number| self.set(*number, property));
                }
            }
            question => return format!("{command} -> {}", self.ask(question, &numbers)),
        }
        line.to_owned()
    }

    /// All are listed. Processes beyond them are empty.
    fn new(voters: u64, learners: u64) -> Rig {
        let mut rig = Rig::default();
        let mut data = Holdings {
            cluster: 1,
            since: Some(1),
            applied: LogIndex(9),
            ..Holdings::default()
        };
        for number in 1..=voters + learners {
            let name = format!("m{number}");
            rig.listing.members.insert(name.clone(), url(&number));
            rig.leadership.connected.insert(MemberId(number));
            let entry = RosterEntry {
                name,
                peer_urls: vec![url(&number)],
                is_learner: number > voters,
            };
            data.roster.present.insert(MemberId(number), entry);
        }
        for number in 1..=6 {
            let standing = Standing {
                name: format!("m{number}"),
                id: MemberId(number),
                data: (number <= voters + learners).then(|| data.clone()),
                ..Standing::default()
            };
            rig.processes.insert(number, standing);
        }
        rig.listing.voters = 3;
        rig.listing.replace_after = Some(Duration::from_secs(30));
        rig.leadership.may_admit = true;
        rig
    }

    fn set(&mut self, number: u64, property: &str) {
        let (key, value) = property.split_once('=').unwrap_or((property, "0"));
        let value: u64 = value.parse().unwrap();
        let standing = self.processes.get_mut(&number).unwrap();
        match (key, &mut standing.data) {
            ("silent", _) => drop(self.silent.insert(number)),
            ("disconnected", _) => drop(self.leadership.connected.remove(&MemberId(number))),
            ("unmanaged", _) => drop(self.unmanaged.insert(url(&number))),
            ("empty", data) => (*data, standing.id) = (None, MemberId(value)),
            ("name", _) => standing.name = format!("m{value}"),
            ("id", _) => standing.id = MemberId(value),
            ("digest", _) => standing.digest = value,
            ("held", _) => standing.phase = Phase::Held,
            ("acting", _) => standing.is_acting = true,
            ("backups", _) => standing.backups = Backups::Present,
            ("unreadable", _) => standing.backups = Backups::Unreadable,
            ("cluster", Some(data)) => data.cluster = value,
            ("leader", Some(data)) => data.leader = MemberId(value).known(),
            ("applied", Some(data)) => data.applied = LogIndex(value),
            ("revision", Some(data)) => data.revision = value.cast_signed(),
            ("since", Some(data)) => data.since = Some(value),
            ("term", Some(data)) => data.last_term = Term(value),
            ("index", Some(data)) => data.last_index = LogIndex(value),
            ("full", Some(data)) => data.has_disk_trouble = true,
            ("unconfirmed", Some(data)) => data.condition = data.condition.with(Doubt::Unconfirmed),
            ("recovering", Some(data)) => data.condition = data.condition.with(Doubt::Recovering),
            ("unaware-of", Some(data)) => drop(data.roster.present.remove(&MemberId(value))),
            ("removed", Some(data)) => {
                data.roster.present.remove(&MemberId(value));
                data.roster.removed.insert(MemberId(value));
            }
            _ => panic!("unknown property {property}"),
        }
    }

    /// The first number is the process that asks.
    fn ask(&mut self, question: &str, numbers: &[u64]) -> String {
        let mut survey = Survey::new(self.listing.clone(), self.processes[&numbers[0]].clone());
        let urls = survey.urls();
        for (number, standing) in &self.processes {
            if urls.contains(&url(number)) && !self.silent.contains(number) {
                survey.answers.insert(url(number), standing.clone());
            }
        }
        survey.unmanaged = self.unmanaged.clone();
        match question {
            "lead" => self.lead(&survey, numbers[1]),
            "avoided" => format!(
                "{:?}",
                self.listing.avoided(&survey.own.data.unwrap().roster)
            ),
            "join" => format!("{:?}", check_join(&survey)),
            "differences" => self
                .listing
                .differences(&survey.own.data.unwrap().roster)
                .join("; "),
            "set-back" => format!("{:?}", plan_recovery(&survey).map(|plan| plan.set_back)),
            "half" | "unusable" | "called-removed" | "copy" | "swapped" | "rebuilt" | "called" => {
                let (text, opened) = (String::new(), |was_removed, owner| Directory::Opened {
                    was_removed,
                    owner,
                });
                let directory = match question {
                    "half" => Directory::Half(text),
                    "unusable" => Directory::Unusable(text),
                    "called-removed" => opened(true, Owner::Here),
                    "copy" => opened(false, Owner::Elsewhere(text)),
                    "swapped" => opened(
                        false,
                        Owner::Silent {
                            name: text,
                            majority_at: numbers.get(1).copied().map(Duration::from_secs),
                        },
                    ),
                    "rebuilt" => Directory::Empty(Objector::Initial(text)),
                    _ => Directory::Empty(Objector::Caller(text)),
                };
                let survey = Some(&survey).filter(|it| !it.listing.members.is_empty());
                format!("{:?}", self.start.judge(directory, survey))
            }
            "start" => format!("{:?}", self.start.decide(&survey)),
            "init" | "init-anyway" => format!("{:?}", check_init(&survey, question != "init")),
            "plan" => format!(
                "{:?}",
                plan_recovery(&survey).map(|plan| (plan.survivor, plan.lost))
            ),
            "recover" => {
                let lost = numbers[1..].iter().map(|number| format!("m{number}"));
                format!("{:?}", check_recovery(&survey, &lost.collect()))
            }
            _ => panic!("unknown command {question}"),
        }
    }

    /// One round each second, until there is a step or the time is up.
    fn lead(&mut self, survey: &Survey, seconds: u64) -> String {
        let mut decision = Decision::Settled;
        for second in 0..=seconds {
            self.leadership.now += Duration::from_secs(1);
            decision = self.autopilot.decide(survey, &self.leadership);
            if let Decision::Take(step) = &decision {
                self.autopilot.note_taken(step, self.leadership.now);
                return format!("{} {} after {second} s", step.label(), step.name);
            }
        }
        format!("{decision:?}")
    }
}

fn url(number: &u64) -> String {
    format!("u{number}")
}

#[test]
fn a_later_recovery_from_older_data_repeats_no_revision() {
    let at = |seconds| std::time::UNIX_EPOCH + Duration::from_secs(seconds);
    let first = recovered_revision(500, at(1_800_000_000)).unwrap();
    assert_eq!(
        recovered_revision(400, at(1_800_000_060)),
        Some(first + 60_000_000)
    );
    assert_eq!(recovered_revision(500, at(0)), Some(500 + RECOVERY_BUMP));
    assert_eq!(recovered_revision(i64::MAX, at(0)), None);
}
