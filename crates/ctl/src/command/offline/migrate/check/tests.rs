use ferrod_client::proto::{Member, MemberListResponse, ResponseHeader, StatusResponse};

use super::survey::{MemberAnswers, TrialConversion};
use super::*;
use crate::survey::Answers;

const QUOTA: i64 = 1_000_000;

/// Three healthy members of etcd 3.6, of which the first leads.
fn healthy() -> Survey {
    let member = |id| SurveyedMember {
        listed: Member {
            id,
            name: format!("m{id}"),
            client_urls: vec![format!("http://m{id}:2379")],
            ..Member::default()
        },
        answers: Ok(MemberAnswers {
            endpoint: format!("http://m{id}:2379"),
            status: StatusResponse {
                header: Some(ResponseHeader {
                    member_id: id,
                    ..ResponseHeader::default()
                }),
                version: "3.6.14".into(),
                storage_version: "3.6.0".into(),
                leader: 1,
                db_size: 20_000,
                db_size_quota: QUOTA,
                ..StatusResponse::default()
            },
            flags: Some(vec![
                "--data-dir=/var/lib/etcd".into(),
                "--experimental-initial-corrupt-check=true".into(),
            ]),
            ..MemberAnswers::default()
        }),
    };
    Survey {
        members: (1..=3).map(member).collect(),
        trial: TrialConversion::Converted(10_000),
        ..Survey::default()
    }
}

fn answers(survey: &mut Survey, member: usize) -> &mut MemberAnswers {
    survey.members[member].answers.as_mut().unwrap()
}

fn add_flag(survey: &mut Survey, member: usize, flag: &str) {
    answers(survey, member)
        .flags
        .as_mut()
        .unwrap()
        .push(flag.into());
}

/// Judges the survey with the overview that follows from its answers.
fn judge(survey: &mut Survey) -> Findings {
    let members = survey.members.iter().map(|it| it.listed.clone()).collect();
    let list = MemberListResponse {
        header: None,
        members,
    };
    let answers = survey.answered().map(|(_, answers)| Answers {
        endpoint: answers.endpoint.clone(),
        status: Some(answers.status.clone()),
        flags: answers.flags.clone(),
        list: Some(list.clone()),
        ..Answers::default()
    });
    survey.overview = crate::survey::Survey::of(answers.collect()).overview;
    Findings::of(survey)
}

fn text(survey: &mut Survey) -> String {
    let findings = judge(survey);
    report(survey, &findings).join("\n")
}

#[test]
fn the_steps_leave_out_ferrods_and_end_with_the_leader() {
    let mut survey = healthy();
    answers(&mut survey, 1).is_ferrod = true;
    answers(&mut survey, 1).status.version = "3.7.4".into();
    let report = text(&mut survey);
    assert!(
        !report.contains("Problems") && !report.contains("Warnings"),
        "{report}"
    );
    for expected in [
        "m2 (2): ferrod",
        "3. On m3: stop etcd, start ferrod with the same flags and --max-cluster-version=3.6",
        "4. On m1: ",
        "a copy is no backup",
        "`ferroctl migrate --to-etcd 3.6 --data-dir /var/lib/etcd`",
    ] {
        assert!(report.contains(expected), "{expected}\n{report}");
    }
    survey.members.truncate(1);
    assert!(text(&mut survey).contains("no quorum"));
    answers(&mut survey, 0).is_ferrod = true;
    assert!(text(&mut survey).contains("All members run ferrod."));
}

type Change = fn(&mut Survey);

#[test]
fn each_obstacle_is_one_problem() {
    let cases: [(Change, &str); 10] = [
        (
            |s| s.members[2].answers = Err("refused".into()),
            "m3 does not answer",
        ),
        (
            |s| answers(s, 1).status.version = "3.6.3".into(),
            "m2: etcd 3.6.3",
        ),
        (
            |s| answers(s, 1).status.version = "3.7.4".into(),
            "finish the upgrade",
        ),
        (
            |s| answers(s, 1).status.db_size_quota = -1,
            "--quota-backend-bytes must be equal",
        ),
        (
            |s| add_flag(s, 0, "--discovery=x"),
            "not defined: -discovery",
        ),
        (
            |s| {
                add_flag(s, 0, "--max-learners=2");
                add_flag(s, 1, "--max-learners=3");
            },
            "1 on m3; 2 on m1; 3 on m2",
        ),
        (
            |s| s.trial = TrialConversion::Converted(QUOTA as u64),
            "the quota is",
        ),
        (
            |s| s.trial = TrialConversion::Refused("a lease".into()),
            "refuses the data",
        ),
        (|s| s.lack_of_space = Some("no room".into()), "no room"),
        (
            |s| answers(s, 0).status.errors = vec!["memberID:2 alarm:NOSPACE".into()],
            "NOSPACE",
        ),
    ];
    for (change, expected) in cases {
        let mut survey = healthy();
        change(&mut survey);
        let problems = judge(&mut survey).problems;
        assert!(
            matches!(&problems[..], [one] if one.contains(expected)),
            "{expected}: {problems:?}"
        );
    }
}

#[test]
fn what_is_not_sure_is_one_warning() {
    let cases: [(Change, &str); 7] = [
        (
            |s| answers(s, 1).status.version = "3.6.5".into(),
            "m2: etcd 3.6.5",
        ),
        (
            |s| add_flag(s, 0, "--max-txn-ops=5"),
            "environment variable",
        ),
        (
            |s| add_flag(s, 0, "--config-file=/etc/etcd.yaml"),
            "flags of m1 cannot be seen",
        ),
        (|s| answers(s, 2).flags = None, "flags of m3 cannot be seen"),
        (
            |s| s.trial = TrialConversion::Converted(900_000),
            "the quota is",
        ),
        (
            |s| s.trial = TrialConversion::NotTried("no room".into()),
            "not checked",
        ),
        (|s| s.ambiguous_roles.push("shop".into()), "\"shop\""),
    ];
    for (change, expected) in cases {
        let mut survey = healthy();
        change(&mut survey);
        let Findings { problems, warnings } = judge(&mut survey);
        assert_eq!(problems, Vec::<String>::new());
        assert!(
            matches!(&warnings[..], [one] if one.contains(expected)),
            "{expected}: {warnings:?}"
        );
    }
}
