use super::*;

fn read(text: &str) -> String {
    match parse(text) {
        Ok(node) => show(&node),
        Err(error) => format!("error: {error}"),
    }
}

fn show(node: &YamlValue) -> String {
    let joined = |parts: Vec<String>| parts.join(", ");
    match node {
        YamlValue::Null => "null".to_owned(),
        YamlValue::Bool(value) => value.to_string(),
        YamlValue::Integer(value) => value.to_string(),
        YamlValue::Float(value) => format!("{value:?}"),
        YamlValue::Text(text) => format!("{text:?}"),
        YamlValue::List(items) => {
            format!(
                "[{}]",
                joined(items.iter().map(|item| show(item)).collect())
            )
        }
        YamlValue::Section(entries) => {
            let entries = entries.iter();
            let entries = entries.map(|(key, node)| format!("{key}: {}", show(node)));
            format!("{{{}}}", joined(entries.collect()))
        }
    }
}

/// The types are those that etcd's library chooses.
#[test]
fn scalars_have_the_same_types_as_in_etcd() {
    for (word, meaning) in [
        ("yes", "true"),
        ("On", "true"),
        ("y", "true"),
        ("NO", "false"),
        ("off", "false"),
        ("'yes'", r#""yes""#),
        ("yEs", r#""yEs""#),
        ("~", "null"),
        ("Null", "null"),
        ("\"\"", r#""""#),
        ("1_000", "1000"),
        ("'1_000'", r#""1_000""#),
        ("!!str 1_000", r#""1_000""#),
        ("0x10", "16"),
        ("010", "8"),
        ("0b11", "3"),
        ("-5", "-5"),
        ("+5", "5"),
        ("18446744073709551615", "18446744073709551615"),
        ("08", "8.0"),
        ("1e3", "1000.0"),
        ("1_0.5", "10.5"),
        (".5", "0.5"),
        ("1e400", r#""1e400""#),
        ("5s", r#""5s""#),
        ("1.2.3", r#""1.2.3""#),
        ("-", "[null]"),
        ("--", r#""--""#),
        ("infinity", r#""infinity""#),
        ("2024-01-02", r#""2024-01-02""#),
        ("http://a:1,http://b:2", r#""http://a:1,http://b:2""#),
    ] {
        assert_eq!(read(word), meaning, "{word}");
    }
}

#[test]
fn the_last_of_equal_keys_counts() {
    assert_eq!(read("a: 1\nb: 2\na: 3\n"), "{a: 3, b: 2}");
    assert_eq!(read("1: x\nyes: z\n"), r#"{1: "x", true: "z"}"#);
}

#[test]
fn sections_are_merged() {
    let base = "base: &base {a: 1, b: 2}\nother: &other {b: 3, c: 4}\n";
    let merged = |section: &str| {
        let node = parse(&format!("{base}section:\n{section}")).unwrap();
        let YamlValue::Section(entries) = &*node else {
            panic!("{node:?}");
        };
        show(&entries["section"])
    };
    assert_eq!(merged("  <<: *base\n  a: 9\n"), "{a: 9, b: 2}");
    // The merge replaces entries above it.
    assert_eq!(merged("  a: 9\n  <<: *base\n"), "{a: 1, b: 2}");
    // The first mapping has the highest precedence.
    assert_eq!(merged("  <<: [*base, *other]\n"), "{a: 1, b: 2, c: 4}");
    // A quoted `<<` is an ordinary key.
    assert_eq!(merged("  '<<': 1\n"), "{<<: 1}");
    assert_eq!(
        read("<<: 1\n"),
        "error: line 1: map merge requires map or sequence of maps as the value"
    );
}

#[test]
fn only_the_first_document_counts() {
    assert_eq!(read("---\na: 1\n---\nb: 2\n"), "{a: 1}");
    assert_eq!(read("# nothing\n"), "null");
}

/// A file of a few hundred bytes must not fill the memory, nor a deep one the stack.
#[test]
fn aliases_and_nesting_are_limited() {
    let mut text = "a0: &a0 [x, x]\n".to_owned();
    for n in 1..64 {
        let before = n - 1;
        text += &format!("a{n}: &a{n} [*a{before}, *a{before}]\n");
    }
    assert!(parse(&text).is_ok());
    let deep = read(&"[".repeat(100_000));
    assert!(deep.starts_with("error: "), "{deep}");
}

#[test]
fn aliases_count_for_the_depth() {
    let chain = |count: usize, link: fn(usize) -> String| {
        let links = (1..count).map(|n| format!("a{n}: &a{n} {}\n", link(n - 1)));
        parse(&format!("a0: &a0 {{x: 1}}\n{}", links.collect::<String>())).map(drop)
    };
    let nested = |before| format!("[*a{before}]");
    assert_eq!(chain(99, nested), Ok(()));
    assert_eq!(chain(100_000, nested), Err(Error::Depth { line: 100 }));
    // A merge adds no level.
    assert_eq!(chain(1000, |n| format!("{{<<: *a{n}}}")), Ok(()));
    assert_eq!(chain(1000, |n| format!("{{<<: [*a{n}]}}")), Ok(()));
}

#[test]
fn what_merges_and_aliases_copy_is_limited() {
    let entries: String = (0..3000).map(|n| format!("k{n}: 1, ")).collect();
    let (long, many) = ("x".repeat(50_000), "*a, ".repeat(3000));
    for text in [
        format!("a: &a {{{entries}}}\nb:\n{}", "  <<: *a\n".repeat(3000)),
        format!("a: &a {{{entries}}}\nb: {{<<: [{many}]}}"),
        format!("a: &a {{}}\nl: &l [{many}]\n{}", "<<: *l\n".repeat(3000)),
        format!("a: &a {long}\nb: [{many}]"),
        format!("a: &a {long}\nb:\n{}", "- *a : 1\n".repeat(3000)),
    ] {
        let parsed = parse(&text).map(drop);
        assert!(matches!(parsed, Err(Error::Aliasing { .. })), "{parsed:?}");
    }
}

#[test]
fn numbers_become_texts_as_in_go() {
    for (word, text) in [
        ("1_000", "1000"),
        ("1.10", "1.1"),
        ("1.0", "1"),
        ("0.5", "0.5"),
        ("1e6", "1e+06"),
        ("0.00001", "1e-05"),
        ("yes", "true"),
    ] {
        assert_eq!(parse(word).unwrap().as_text().as_deref(), Some(text));
    }
    assert_eq!(parse("5.0").unwrap().as_integer(), Some(5));
    assert_eq!(parse("5.5").unwrap().as_integer(), None);
    assert_eq!(parse("'5'").unwrap().as_integer(), None);
}
