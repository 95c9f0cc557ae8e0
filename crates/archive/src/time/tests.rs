//! Spellings that are read, and spellings that are refused.

use jiff::tz::TimeZone;

use super::*;

fn now() -> Zoned {
    let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    "2026-12-28T13:15:00Z"
        .parse::<Timestamp>()
        .unwrap()
        .to_zoned(zone)
}

#[test]
fn many_spellings_mean_the_same_moment() {
    let spellings = [
        "2026-12-28T13:05:00Z",
        "2026-12-28t13:05:00.000z",
        "2026-12-28T13:05Z",
        "20261228T130500.000Z",
        "2026-12-28T14:05:00+01:00",
        "2026-12-28 14:05 +01:00",
        "2026-12-28 08:05:00 -0500",
        "2026-12-28 14:05:00 +0100 CET",
        "2026-12-28 13:05:00 UTC",
        "2026-12-28 13:05 gmt",
        "13:05Z",
        "13:05 UTC",
        "Mon Dec 28 13:05:00 UTC 2026",
        "Mon, 28 Dec 2026 14:05:00 +0100",
        "@1798463100",
        "28 Dec 2026 14:05 CET",
        "28 Dec 2026 22:05 JST",
        "28 Dec 2026 16:05 MSK",
        "Mon, 28 Dec 2026 08:05:00 EST",
        "Mon, 28 Dec 2026 14:05:00 +0100 (CET)",
        "Monday, December 28, 2026 2:05pm",
        "2026-12-28 02:05:00 PM +01:00",
        "2026-12-28T14:05:00+01:00[Europe/Berlin]",
        "2026-12-28 16:05:00 +0300 +03",
        "2026-12-28 18:35+05:30",
        "2026-12-28 130500Z",
        "2026-12-28 23:05:00 +1000 ChST",
        "2026-12-28T08:05:00-05:00[EST5EDT]",
        "28 Dec 26 14:05 +0100",
        "Mon, 28 Dec 2026 14:05:00 +0100 (Central European Time)",
        "2:05 pm",
        "22:05 JST",
        // systemd and the journal
        "Mon 2026-12-28 14:05:00 CET",
        "Mon 2026-12-28 13:05:00 UTC",
        "Dec 28 14:05:00",
        "Dec 28 14:05:00.000000",
        "2026-12-28T14:05:00+0100",
        // `date` and Git
        "Mon Dec 28 14:05:00 CET 2026",
        "Mon Dec 28 02:05:00 PM CET 2026",
        "Mon 28 Dec 2026 01:05:00 PM UTC",
        "Mon 28 Dec 13:05:00 GMT 2026",
        "Mon Dec 28 10:05:00 -03 2026",
        "2026-12-28T14:05:00,000000000+01:00",
        "Mon Dec 28 14:05:00 2026 +0100",
        "1798463100",
        "2026-12-28T14:05:00",
        " 2026-12-28  14:05 ",
        "2026/12/28 14:05:00",
        "today 14:05",
        "14:05",
        "14:05:00",
        "10m ago",
        "10 minutes ago",
        "10 Min Ago",
        "600s ago",
        "-10m",
        "10m",
    ];
    for text in spellings {
        let time = parse_time(text, &now()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(time.to_string(), "2026-12-28T13:05:00Z", "{text}");
    }
}

#[test]
fn a_time_is_in_the_past() {
    let others = [
        ("14:20", "2026-12-27T13:20:00Z"),
        ("12:05 AM", "2026-12-27T23:05:00Z"),
        ("12:05 PM", "2026-12-28T11:05:00Z"),
        ("Dec 31 23:00:00", "2025-12-31T22:00:00Z"),
        ("Dec  1 23:00:00", "2026-12-01T22:00:00Z"),
        ("2026-10-25 02:30 CEST", "2026-10-25T00:30:00Z"),
        ("2026-10-25 02:30 CET", "2026-10-25T01:30:00Z"),
        ("2026-07-01 UTC", "2026-07-01T00:00:00Z"),
        ("2026-12-28T12Z", "2026-12-28T12:00:00Z"),
        ("2026-12-28T12+01:00", "2026-12-28T11:00:00Z"),
        ("9:05", "2026-12-28T08:05:00Z"),
        ("Yesterday 9:05", "2026-12-27T08:05:00Z"),
        ("2 days ago", "2026-12-26T13:15:00Z"),
        ("1h30m ago", "2026-12-28T11:45:00Z"),
        ("2026-07-01", "2026-06-30T22:00:00Z"),
    ];
    for (text, time) in others {
        assert_eq!(
            parse_time(text, &now()).unwrap().to_string(),
            time,
            "{text}"
        );
    }
}

#[test]
fn nothing_is_guessed() {
    let unclear = [
        "",
        "soon",
        "10",
        "1405",
        "+10m",
        "14-05",
        "2026-12-28 14-05",
        "2026-12-28T14-05",
        "2026-12-28T14-05-00Z",
        "2026-12-28 02:05 +01:00 PM",
        "2026-12-28 14:05 +01:00 UTC",
        "2026-12-28 14:05 UTC +01:00",
        "26-12-28 14:05",
        "2026112 14:05",
        "Dec 2026",
        "UTC",
        "é:é",
        "12/01/2026 14:05",
        "2026-02-30 10:00",
        "25:00",
        "14:05 pm",
        "1 month ago",
        "14:05+03:00",
        "99999999999 days ago",
        "\u{1b}[2J",
    ];
    for text in unclear {
        let refusal = parse_time(text, &now()).expect_err(text).to_string();
        assert!(
            refusal.contains("is no time") && !refusal.contains('\u{1b}'),
            "{refusal}"
        );
    }
    for text in ["2026-10-25 02:30", "2026-03-29 02:30"] {
        assert!(
            parse_time(text, &now())
                .unwrap_err()
                .to_string()
                .contains("add the offset")
        );
    }
}

#[test]
fn a_refusal_names_its_cause() {
    let unclear = [
        ("14:05 CST", "zone \"CST\""),
        ("28 Dec 2026 14:05 IST", "zone \"IST\""),
        ("2026-07-01 14:05 CET", "zone \"CET\""),
        ("2026-12-28 14:05 UTC+1", "zone \"UTC+1\""),
        ("2026-12-28 14:05 Europe/Nowhere", "zone \"Europe/Nowhere\""),
        ("Tue 2026-12-28 14:05:00 CET", "wrong weekday"),
    ];
    for (text, cause) in unclear {
        let refusal = parse_time(text, &now()).expect_err(text).to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
}

#[test]
fn the_local_zone_decides_what_is_ambiguous_elsewhere() {
    let in_india = now().with_time_zone(TimeZone::posix("IST-5:30").unwrap());
    assert_eq!(parse_time("18:45 IST", &in_india), Ok(now().timestamp()));
    let nowhere = now().with_time_zone(TimeZone::unknown());
    assert_eq!(parse_time("14:15 CET", &nowhere), Ok(now().timestamp()));
    assert!(
        parse_time("14:15", &nowhere)
            .unwrap_err()
            .to_string()
            .contains("TZ")
    );
}
