//! Runs the traces of `testdata/referee.txt`. Indented lines are what member 1 does; `UPDATE_EXPECT=1`
//! rewrites them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ferrod_node::LogIndex;
use ferrod_store::Summary;

use super::*;

const OWN: MemberId = MemberId(1);

#[derive(Default)]
struct Trace<'t> {
    referee: Option<Referee>,
    situation: Situation,
    /// The words that describe each member.
    members: BTreeMap<MemberId, Vec<&'t str>>,
    output: String,
}

impl<'t> Trace<'t> {
    fn command(&mut self, line: &'t str) {
        let id = |word: &str| MemberId(word.trim_end_matches(':').parse().unwrap());
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] | ["#", ..] => {}
            ["cluster", count, megabytes, "MiB"] => {
                *self = Trace::default();
                self.members = (1..=id(count).0)
                    .map(|id| (MemberId(id), Vec::new()))
                    .collect();
                self.situation.bytes = megabytes.parse::<u64>().unwrap() << 20;
                self.situation.leader = id(count);
            }
            ["leader", leader] => self.situation.leader = id(leader),
            ["remove", member] => drop(self.members.remove(&id(member))),
            ["start", ref words @ ..] => self.start(words),
            ["compact"] => {
                self.situation.compactions = vec![HashPoint {
                    revision: 5,
                    compacted: -1,
                }]
            }
            ["accused"] => self.handle(Input::Accused(KeyHash::Rows(self.situation.newest))),
            ["wait", seconds] => (0..2 * seconds.parse::<u32>().unwrap()).for_each(|_| {
                self.situation.now += Duration::from_millis(500);
                self.handle(Input::Tick);
            }),
            [member, ref words @ ..] => drop(self.members.insert(id(member), words.to_vec())),
        }
    }

    fn start(&mut self, words: &[&str]) {
        self.referee = Some(Referee::new(Settings {
            member: OWN,
            began: self.began(OWN),
            is_fenced: words.contains(&"fenced"),
            compactions: Some(Duration::from_secs(5)),
            wants_alarms: words.contains(&"alarms"),
            ..Settings::default()
        }));
        self.situation.summarised = Some(LogIndex(1));
        let (is_new, is_strict) = (words.contains(&"new"), words.contains(&"strict"));
        self.handle(Input::Start(Start {
            had_data: !is_new,
            is_new,
            is_unconfirmed: is_new,
            is_strict,
        }));
    }

    fn handle(&mut self, input: Input) {
        let witness = |id| Witness {
            is_learner: self.is(id, "learner"),
            runs_etcd: if self.is(id, "etcd") {
                RunsEtcd::Yes
            } else {
                RunsEtcd::No
            },
            is_connected: !self.is(id, "down"),
        };
        self.situation.members = self.members.keys().map(|id| (*id, witness(*id))).collect();
        let (mut inputs, mut done) = (VecDeque::from([input]), Vec::new());
        while let Some(input) = inputs.pop_front() {
            for action in self
                .referee
                .as_mut()
                .unwrap()
                .handle(input, &self.situation)
            {
                if let Action::Ask(check, id, question) = action {
                    inputs.push_back(Input::Answer(check, id, self.answer(id, question)));
                }
                self.situation.has_alarm |= matches!(action, Action::Alarm(_));
                done.extend(describe(&action));
            }
        }
        if !done.is_empty() {
            self.output += &format!(
                "    {:.1} s: {}\n",
                self.situation.now.as_secs_f64(),
                done.join(", ")
            );
        }
    }

    fn answer(&self, id: MemberId, question: Question) -> Evidence {
        let number = |name| {
            self.members[&id]
                .iter()
                .find_map(|word| word.strip_prefix(name)?.parse().ok())
                .unwrap_or(5_u32)
        };
        match question {
            Question::Members => {
                let extra = self.is(id, "extra-learner").then_some((9, true));
                Evidence::Members(self.situation.roles().into_iter().chain(extra).collect())
            }
            _ if self.is(id, "lacking") => Evidence::Lacking,
            Question::Summary { .. } => {
                let summary = Summary {
                    revision: number("revision=").into(),
                    ..Summary::of_empty_store()
                };
                Evidence::Summary {
                    summary,
                    began: self.began(id),
                    ahead: None,
                    digest: (id != OWN).then(|| number("hash=")),
                }
            }
            Question::Keys(_) if self.is(id, "doubtful") => Evidence::DoubtfulHash(number("hash=")),
            Question::Keys(_) => Evidence::Hash(number("hash=")),
        }
    }

    fn began(&self, id: MemberId) -> Began {
        match (self.is(id, "restored"), self.is(id, "unknown")) {
            (true, _) => Began::Restored,
            (_, true) => Began::Unknown,
            _ => Began::Empty,
        }
    }

    fn is(&self, id: MemberId, word: &str) -> bool {
        self.members[&id].contains(&word)
    }
}

fn describe(action: &Action) -> Option<String> {
    Some(match action {
        Action::Ask(_, id, Question::Keys(_)) if *id != OWN => format!("hash {id}"),
        Action::Serve => "serve".to_owned(),
        Action::Await(ahead) => format!(
            "await {:?}",
            ahead.iter().map(|id| id.0).collect::<Vec<_>>()
        ),
        Action::Fence { sources, .. } if sources.is_empty() => "fence".to_owned(),
        Action::Fence { sources, .. } => format!(
            "replace from {:?}",
            sources.iter().map(|id| id.0).collect::<Vec<_>>()
        ),
        Action::Acquit => "acquit".to_owned(),
        Action::HandOver(id) => format!("hand over to {id}"),
        Action::Accuse(id, ..) => format!("accuse {id}"),
        Action::Alarm(id) => format!("alarm {id}"),
        Action::Stop(_) => "stop".to_owned(),
        Action::Report(Report::Difference { .. }) => "report".to_owned(),
        Action::Report(Report::Waiting(_)) => "say why it waits".to_owned(),
        Action::Report(Report::Uncompared) => "say that it is not compared".to_owned(),
        Action::Report(Report::DifferingEtcds(etcds)) => format!(
            "etcds {:?} differ",
            etcds.iter().map(|id| id.0).collect::<Vec<_>>()
        ),
        Action::Ask(..) | Action::Report(_) => return None,
    })
}

/// covers: D-23, D-25, M-11, R-023
#[test]
fn traces() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/referee.txt");
    let expected = std::fs::read_to_string(path).unwrap();
    let (mut trace, mut found) = (Trace::default(), String::new());
    for line in expected.lines().filter(|line| !line.starts_with(' ')) {
        trace.command(line);
        found += &format!("{line}\n{}", std::mem::take(&mut trace.output));
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return std::fs::write(path, found).unwrap();
    }
    for (found, expected) in found.split("\n\n").zip(expected.split("\n\n")) {
        assert!(found == expected, "expected:\n{expected}\nfound:\n{found}");
    }
}
