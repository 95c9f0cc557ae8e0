//! Decides whether ferrod has done worse than etcd.

use super::outcome::{Outcome, PHASES, Phases};
use super::script::{Kind, Lineup, Members, Script};

const NO_SPACE: &str = "database space exceeded";

/// The deliberate differences, by their rows in `docs/compatibility.md`, which has the reasons.
const DIFFERENCES: [(&str, Difference); 6] = [
    (
        "A member has lost its directory",
        Difference::Absent(without_directory),
    ),
    (
        "A directory is older than the others remember",
        Difference::Absent(unable_to_recover),
    ),
    (
        "etcd is started on ferrod's directory",
        Difference::Absent(with_etcd_image),
    ),
    ("A disk is full", Difference::Absent(without_room)),
    (
        "A very deep transaction",
        Difference::Refused("a transaction 1024 deep"),
    ),
    (
        "A very long user or role name",
        Difference::Refused("name of 32768 bytes"),
    ),
];

enum Difference {
    /// These ferrod members need not serve, though etcd members do.
    Absent(fn(&Case<'_>) -> Members),
    /// ferrod need not take the requests with these words.
    Refused(&'static str),
}

/// One phase of one play.
struct Case<'a> {
    script: &'a Script,
    lineup: Lineup,
    is_over: bool,
    /// Who served when all ran etcd.
    serving: Members,
}

fn without_directory(case: &Case<'_>) -> Members {
    let lost = case.script.struck_by(&[
        Kind::Wipe,
        Kind::WipeRunning,
        Kind::Emptied,
        Kind::Copy,
        Kind::RestoreOne,
        Kind::StrayStore,
    ]);
    match case.is_over {
        true => lost,
        false => lost.with(case.script.with_flag(&["data-dir", "wal-dir"])),
    }
}

/// A reverted member recovers only if all others are intact, run ferrod, and answer.
fn unable_to_recover(case: &Case<'_>) -> Members {
    let script = case.script;
    let intact = case
        .serving
        .without(script.without_data())
        .without(with_etcd_image(case));
    match case.lineup == Lineup::Ferrod && intact.count() + 1 >= script.size {
        true => Members::default(),
        false => script.struck_by(&[Kind::Revert, Kind::RevertOlder]),
    }
}

fn with_etcd_image(case: &Case<'_>) -> Members {
    match case.is_over {
        true => Members::default(),
        false => case.script.struck_by(&[Kind::EtcdImage]),
    }
}

fn with_full_disk(case: &Case<'_>) -> Members {
    match case.is_over {
        true => Members::default(),
        false => case.script.struck_by(&[Kind::FullDisk]),
    }
}

fn without_room(case: &Case<'_>) -> Members {
    let full = with_full_disk(case);
    let others = case.serving.without(full).without(without_directory(case));
    // Whether etcd exits under these differs from run to run.
    let uses_up_files = case.script.has(&[
        Kind::Churn,
        Kind::EdgeRequests,
        Kind::GreedyClient,
        Kind::StalledReader,
    ]) || case.script.with_flag(&["max-request-bytes"]).count() > 0;
    match case.script.is_majority(others) && !uses_up_files {
        true => Members::default(),
        false => full,
    }
}

/// The file overrules these flags.
fn refused_with_file(case: &Case<'_>) -> Members {
    let script = case.script;
    match script.has_members_file() && !case.is_over {
        true => script.with_flag(&["name", "force-new-cluster"]),
        false => Members::default(),
    }
}

/// The members that must serve, given what etcd has done. With a members file, whatever leaves a
/// majority with its data must heal completely.
pub(super) fn expected(script: &Script, lineup: Lineup, etcd: &Outcome) -> Phases<Members> {
    let ferrod = script.all().without(script.etcd(lineup));
    // Whether such an etcd member comes back or panics depends on who leads at that moment.
    let moved = script.without_data().with(script.struck_by(&[Kind::Swap]));
    let by_chance = moved.without(ferrod);
    [0, 1].map(|phase| {
        let case = Case {
            script,
            lineup,
            is_over: phase == 1,
            serving: etcd.serving[phase].among(script.all()),
        };
        // The file binds a directory to its name, so a swap leaves no majority with its own data.
        if script.has_members_file() && script.has(&[Kind::Swap]) {
            return Members::default();
        }
        if script.has_members_file() && case.is_over && script.keeps_data() {
            return script.all();
        }
        // The log of etcd fills its disks, so it is no measure here.
        if script.has(&[Kind::LongChurn]) && lineup == Lineup::Ferrod {
            return script.all().without(script.struck_by(&[Kind::Down]));
        }
        let mut excused = refused_with_file(&case);
        for (_, difference) in DIFFERENCES {
            if let Difference::Absent(members) = difference {
                excused = excused.with(members(&case));
            }
        }
        if !case.is_over && etcd.lacks_flag {
            // The value may be invalid.
            excused = excused.with(script.struck_by(&[Kind::Flag]));
        }
        // On a full disk, an etcd member exits whenever its file happens to grow.
        let by_chance = by_chance.with(with_full_disk(&case).without(ferrod));
        let absent = excused.among(ferrod).with(by_chance);
        let left = case.serving.without(absent);
        match absent.count() == 0 || script.is_majority(left) {
            true => left,
            false => Members::default(),
        }
    })
}

/// The expected members that do not serve. If only some members reach each other, an election decides
/// which are left out, and so only their number counts.
pub(super) fn missing(script: &Script, expected: Members, serving: Members) -> Members {
    // Two members with each other's directories both serve only if the third one leads.
    let is_enough = serving.among(script.all()).count() >= expected.count()
        || script.has(&[Kind::Swap]) && script.is_majority(serving);
    match is_enough && script.has(&[Kind::Swap, Kind::ClosedPort]) {
        true => Members::default(),
        false => expected.without(serving),
    }
}

fn may_refuse(request: &str) -> bool {
    let mut differences = DIFFERENCES.iter();
    differences.any(|(_, it)| matches!(it, Difference::Refused(words) if request.contains(words)))
}

/// All that ferrod has done wrong in one play.
pub(super) fn faults(
    script: &Script,
    lineup: Lineup,
    seen: &Outcome,
    etcd: &Outcome,
) -> Vec<String> {
    let mut faults = Vec::from_iter(seen.backup_faults.iter().cloned());
    if script.keeps_writes(lineup) {
        let wrong = seen.wrong.iter();
        faults.extend(wrong.map(|(member, what)| format!("member {} {what}", member + 1)));
    }
    // An etcd member counts the size of its file, and its alarm stops all members.
    let is_stopped_by_etcd = seen.no_space.among(script.etcd(lineup)).count() > 0;
    for (phase, expected) in expected(script, lineup, etcd).into_iter().enumerate() {
        // A true alarm waits for an operator, even with a members file.
        let are_both_full = seen.no_space.count() > 0
            && etcd.serving[phase].count() == 0
            && etcd.errors[phase].values().any(|it| it.contains(NO_SPACE));
        let missing = missing(script, expected, seen.serving[phase]).iter();
        for member in missing.filter(|_| !is_stopped_by_etcd && !are_both_full) {
            let error = seen.errors[phase].get(&member).map_or("", String::as_str);
            let (member, when) = (member + 1, PHASES[phase]);
            faults.push(format!("member {member} does not serve {when}: {error}"));
        }
    }
    faults.extend(faults_for_user(script, lineup, seen, etcd));
    for (request, refusal) in &seen.requests {
        if let (Some(refusal), Some(None)) = (refusal, etcd.requests.get(request))
            && !may_refuse(request)
        {
            faults.push(format!("etcd takes {request}, which is refused: {refusal}"));
        }
    }
    let no_space = seen.no_space.without(script.etcd(lineup));
    if no_space.count() > 0 && !may_fill(script) {
        faults.push(format!("a false NOSPACE alarm names {no_space}"));
    }
    let corrupt = seen.corrupt.without(script.unreliable(lineup));
    if corrupt.count() > 0 && script.keeps_data() {
        faults.push(format!("a false CORRUPT alarm names {corrupt}"));
    }
    if seen.panicked.count() > 0 {
        faults.push(format!("a panic ends {}", seen.panicked));
    }
    for outage in &seen.outages {
        if outage.alerts.is_empty() {
            faults.push("no alert fires after a minute without writes".to_owned());
        }
        if outage.healthy.count() > 0 {
            let healthy = outage.healthy;
            faults.push(format!(
                "/health of {healthy} is true after a minute without writes"
            ));
        }
    }
    faults
}

/// What the client with all endpoints has suffered, beyond what it does on etcd.
fn faults_for_user(script: &Script, lineup: Lineup, seen: &Outcome, etcd: &Outcome) -> Vec<String> {
    let mut faults = Vec::new();
    // Then some of its endpoints may belong to another cluster.
    if !script.keeps_data() || script.unreliable(lineup).count() > 0 {
        return faults;
    }
    // No lease is renewed without a majority.
    let had_outage = seen.user_errors[0].is_none();
    for (phase, when) in PHASES.iter().enumerate() {
        let errors = seen.user_errors[phase].iter().flatten();
        let (silent, lost): (Vec<_>, Vec<_>) = errors
            .filter(|error| !(had_outage && error.starts_with("lease")))
            .partition(|error| error.starts_with("watch"));
        if !silent.is_empty() {
            faults.push(format!("{} watches are silent {when}", silent.len()));
        }
        // Where etcd loses calls too, chance decides how many reach the member that loses them.
        if let Some(on_etcd) = etcd.user_errors[phase].as_ref().map(Vec::len)
            && lost.len() > 2 * on_etcd
        {
            faults.push(format!(
                "the Go client loses {} calls {when}, and {on_etcd} on etcd: {}",
                lost.len(),
                lost[0]
            ));
        }
    }
    faults
}

/// Whether a store may really reach its quota. Churn alone stays far below its small one.
fn may_fill(script: &Script) -> bool {
    let has_large_requests = script.with_flag(&["max-request-bytes"]).count() > 0;
    script.with_flag(&["quota-backend-bytes"]).count() > 0
        || script.has(&[Kind::Churn]) && has_large_requests
}

#[cfg(test)]
mod tests {
    use super::super::outcome::Outage;
    use super::*;

    fn check(mishaps: &str, change: impl Fn(&mut Outcome), expected: Option<&str>) {
        let script: Script = format!("systemd/3/leader=1/etcd=3/{mishaps}")
            .parse()
            .unwrap();
        let etcd = Outcome {
            serving: [script.all(); 2],
            requests: [("a put".to_owned(), None)].into(),
            user_errors: [Some(Vec::new()), None],
            ..Outcome::default()
        };
        let mut seen = etcd.clone();
        change(&mut seen);
        let faults = faults(&script, Lineup::Ferrod, &seen, &etcd).join("\n");
        let is_right = expected.map_or(faults.is_empty(), |words| faults.contains(words));
        assert!(is_right, "{mishaps}: {faults:?} instead of {expected:?}");
    }

    #[test]
    fn a_wrong_answer_counts_while_a_majority_has_its_data() {
        let wrong = |seen: &mut Outcome| seen.wrong = [(0, "lacks it".to_owned())].into();
        check("wipe@1", wrong, Some("member 1 lacks it"));
        check("swap@123", wrong, Some("member 1 lacks it"));
        check("wipe@1,revert@2", wrong, None);
    }

    #[test]
    fn a_difference_excuses_only_its_members_and_a_quorum_that_needs_them() {
        let first_is_out = |seen: &mut Outcome| seen.serving[1] = (1..3).collect();
        check("wipe@1", first_is_out, None);
        check(
            "wipe@2",
            first_is_out,
            Some("member 1 does not serve after"),
        );
        check(
            "revert@1",
            first_is_out,
            Some("member 1 does not serve after"),
        );
        check("revert@12", first_is_out, None);
        check("wipe@23", first_is_out, None);
        check(
            "etcd-image@1",
            first_is_out,
            Some("member 1 does not serve after"),
        );
    }

    #[test]
    fn false_alarms_silent_outages_and_refusals_count() {
        let no_space = |seen: &mut Outcome| seen.no_space = (0..1).collect();
        check("churn@1", no_space, Some("false NOSPACE"));
        check("flag@1:quota-backend-bytes=1", no_space, None);
        check(
            "down@1",
            |seen| seen.corrupt = (0..1).collect(),
            Some("false CORRUPT"),
        );
        check(
            "down@12",
            |seen| seen.outages.push(Outage::default()),
            Some("no alert"),
        );
        let refuse =
            |seen: &mut Outcome| seen.requests = [("a put".into(), Some("no".into()))].into();
        check("down@1", refuse, Some("etcd takes a put"));
    }

    #[test]
    fn lost_calls_count_beside_etcd_and_silent_watches_always() {
        let error = |phase: usize, text: &'static str| {
            move |seen: &mut Outcome| seen.user_errors[phase] = Some(vec![text.into()])
        };
        check("down@1", error(0, "put: late"), Some("loses 1 calls"));
        check("down@1", error(1, "put: late"), None);
        check(
            "down@1",
            error(1, "watch: it is silent"),
            Some("are silent"),
        );
    }

    #[test]
    fn with_a_members_file_a_minority_heals_and_an_empty_majority_waits() {
        let script = |mishaps| {
            format!("members-file/3/leader=1/etcd=3/{mishaps}")
                .parse::<Script>()
                .unwrap()
        };
        let after =
            |mishaps| expected(&script(mishaps), Lineup::Ferrod, &Outcome::default())[1].count();
        assert_eq!((after("wipe@1"), after("wipe@12")), (3, 0));
        assert!(script("wipe@12").keeps_writes(Lineup::Ferrod));
    }

    #[test]
    fn a_full_store_excuses_members_only_if_etcd_is_full_too() {
        let script = "members-file/3/leader=1/etcd=3/flag@1:quota-backend-bytes=1";
        let script: Script = script.parse().unwrap();
        let down = Outcome::default();
        let mut full = down.clone();
        full.no_space = (0..1).collect();
        full.errors[1].insert(0, NO_SPACE.to_owned());
        let count = |seen, etcd| faults(&script, Lineup::Ferrod, seen, etcd).len();
        assert_eq!(count(&full, &full), 0);
        assert_eq!(count(&full, &down), 3);
        assert_eq!(count(&down, &full), 3);
    }

    #[test]
    fn an_etcd_member_may_exit_while_its_disk_is_full() {
        let script: Script = "systemd/3/leader=1/etcd=3/full-disk@3".parse().unwrap();
        let etcd = Outcome {
            serving: [script.all(); 2],
            ..Outcome::default()
        };
        let expected = expected(&script, Lineup::Mixed, &etcd);
        assert_eq!(expected, [(0..2).collect(), script.all()]);
    }

    #[test]
    fn the_manual_has_each_difference() {
        let page = include_str!("../../../../../docs/compatibility.md");
        for (title, _) in DIFFERENCES {
            assert!(page.contains(&format!("| {title} |")), "{title}");
        }
    }
}
