use super::*;

const FILE: &str = "voters: 3
members:
  m1: https://m1.example:2380
  m2: https://m2.example:2380
  m3: https://m3.example:2380
";

fn digest(bytes: impl Into<Vec<u8>>) -> Result<u64, String> {
    MembersFile::parse(Path::new("m.yaml"), Ok(bytes.into())).map(|file| file.digest())
}

#[test]
fn the_digest_depends_only_on_the_meaning() {
    let wide = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{FILE}")
            .encode_utf16()
            .flat_map(unit)
            .collect()
    };
    let json = r#"{"members": {"m3": "https://m3.example:2380", "m2": "https://m2.example:2380",
        "m1": "https://m1.example:2380"}, "voters": 3, "avoid-leader": null}"#;
    let texts = [
        FILE.to_owned(),
        json.to_owned(),
        format!("\u{feff}{FILE}"),
        format!("---\n# Ours.\n{FILE}\n---\n"),
        format!("{FILE}paused: False\nreplace-after: 600s\navoid-leader: []\n"),
        FILE.replace('\n', " \r\n"),
        FILE.replace(": 3", ": \"3\""),
        FILE.replace("2380", "2380/"),
        FILE.trim_end().to_owned(),
    ];
    let all = texts.map(String::into_bytes).into_iter();
    for bytes in all.chain([wide(u16::to_le_bytes), wide(u16::to_be_bytes)]) {
        assert_eq!(
            digest(&*bytes),
            Ok(0xe041_1c04_4f94_72d5),
            "{}",
            bytes.escape_ascii()
        );
    }
    let others = [
        "paused: true",
        "replace-after: 0",
        "avoid-leader: m1",
        "  m4: http://m4:2380",
        "",
    ];
    let digests = others.map(|line| digest(format!("{FILE}{line}")).unwrap());
    assert_eq!(BTreeSet::from(digests).len(), others.len());
}

#[test]
fn a_file_without_spares_is_invalid_wherever_it_is_cut() {
    for length in 0..FILE.trim_end().len() {
        assert!(digest(&FILE[..length]).is_err(), "{}", &FILE[..length]);
    }
}

#[test]
fn names_stay_text() {
    let text = FILE
        .replace("m1:", "no:")
        .replace("m2:", "010:")
        .replace("m3:", "1e3:");
    let file = MembersFile::parse(Path::new(""), Ok(text.into())).unwrap();
    assert!(file.members.keys().eq(["010", "1e3", "no"]));
}

#[test]
fn an_error_names_the_file_and_the_cause() {
    for (more, cause) in [
        ("  m1: http://m4:2380", "line 6: duplicate key \"m1\""),
        ("voters: 1", "duplicate key \"voters\""),
        ("  m4: http://M1.example:2380/", "duplicate URL"),
        ("m4: http://m4:2380", "unknown key \"m4\""),
        ("  m4:", "m4 has no value"),
        ("  m4: http://m4", "host:port"),
        ("  m4: http://m4:23", "cut off"),
        ("  m4: http://0.0.0.0:2380", "cannot connect"),
        ("  m4: http://a:2380,http://b:2380", "one URL"),
        ("  m 4: http://m4:2380", "one word"),
        ("replace-after: 600", "with a unit"),
        ("replace-after: -1s", "with a unit"),
        ("paused:", "paused has no value"),
        ("paused:\u{a0}true\n", "no-break"),
        ("paused: maybe", "true or false"),
        ("avoid-leader: [m9]", "\"m9\", which is not"),
        ("---\npaused: true", "second document"),
        ("\0\0", "zero bytes"),
    ] {
        let error = digest(format!("{FILE}{more}")).unwrap_err();
        assert!(
            error.starts_with("members file m.yaml: ") && error.contains(cause),
            "{error}"
        );
    }
}
