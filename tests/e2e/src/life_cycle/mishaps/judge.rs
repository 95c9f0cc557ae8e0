//! Decides whether ferrod has done worse than etcd.

use super::outcome::{Outcome, PHASES, Phases};
use super::script::{Kind, Lineup, Members, Script};

/// A case in which a ferrod member need not serve, though an etcd member does.
struct Difference {
    /// Its row in `docs/compatibility.md`, which has the reason.
    #[cfg_attr(not(test), expect(dead_code, reason = "a test looks it up"))]
    title: &'static str,
    members: fn(&Script) -> Members,
    /// Whether it holds after the mishaps, too.
    lasts: bool,
}

const DIFFERENCES: [Difference; 3] = [
    Difference {
        title: "A member has lost its directory",
        members: |script| script.struck_by(&[Kind::Wipe, Kind::WipeRunning]),
        lasts: true,
    },
    Difference {
        title: "A member has lost its directory",
        members: |script| script.with_flag(&["data-dir", "wal-dir"]),
        lasts: false,
    },
    Difference {
        title: "etcd is started on the directory of ferrod",
        members: |script| script.struck_by(&[Kind::EtcdImage]),
        lasts: false,
    },
];

/// The members that must serve, given what etcd has done.
pub(super) fn expected(script: &Script, lineup: Lineup, etcd: &Outcome) -> Phases<Members> {
    let ferrod = script.all().without(script.etcd(lineup));
    // Whether such an etcd member comes back or panics depends on who leads at that moment.
    let moved = script.without_data().with(script.struck_by(&[Kind::Swap]));
    let by_chance = moved.without(ferrod);
    [0, 1].map(|phase| {
        let differences = DIFFERENCES.iter().filter(|it| phase == 0 || it.lasts);
        let mut excused: Members = differences
            .flat_map(|it| (it.members)(script).iter())
            .collect();
        if phase == 0 && etcd.lacks_flag {
            // The value may be invalid.
            excused = excused.with(script.struck_by(&[Kind::Flag]));
        }
        let absent = excused.among(ferrod).with(by_chance);
        let left = etcd.serving[phase].among(script.all()).without(absent);
        match absent.count() == 0 || script.is_majority(left) {
            true => left,
            false => Members::default(),
        }
    })
}

/// All that ferrod has done wrong in one play.
pub(super) fn faults(
    script: &Script,
    lineup: Lineup,
    seen: &Outcome,
    etcd: &Outcome,
) -> Vec<String> {
    let mut faults = Vec::new();
    if script.keeps_data() {
        let wrong = seen.wrong.iter();
        faults.extend(wrong.map(|(member, what)| format!("member {} {what}", member + 1)));
    }
    // An etcd member counts the size of its file, and its alarm stops all members.
    let is_stopped_by_etcd = seen.no_space.among(script.etcd(lineup)).count() > 0;
    for (phase, expected) in expected(script, lineup, etcd).into_iter().enumerate() {
        let missing = expected.without(seen.serving[phase]).iter();
        for member in missing.filter(|_| !is_stopped_by_etcd) {
            let error = seen.errors[phase].get(&member).map_or("", String::as_str);
            let (member, when) = (member + 1, PHASES[phase]);
            faults.push(format!(
                "member {member} does not serve {when}, as with etcd: {error}"
            ));
        }
    }
    for (request, refusal) in &seen.requests {
        if let (Some(refusal), Some(None)) = (refusal, etcd.requests.get(request)) {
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
    fn the_manual_has_each_difference() {
        let page = include_str!("../../../../../docs/compatibility.md");
        for difference in DIFFERENCES {
            assert!(
                page.contains(&format!("| {} |", difference.title)),
                "{}",
                difference.title
            );
        }
    }
}
