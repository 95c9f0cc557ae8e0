//! Short quotations of a request, for errors.

/// Limit of the characters in an excerpt. An error may need seven bytes and more to show one.
const CHARACTERS_MAX: usize = 48;

/// The beginning of a text. If there is more, it ends with `…`.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue};

    use crate::{Metadata, decode, method};

    #[test]
    fn errors_quote_little_wherever_the_text_stands() {
        let long = format!("\"{}\"", "\x7f".repeat(100_000));
        let txn = method("/v3/kv/txn").unwrap().request;
        for place in [
            "@",
            r#"{"success":@}"#,
            r#"{"success":[@]}"#,
            r#"{"compare":[{"key":@}]}"#,
            r#"{"compare":[{"version":@}]}"#,
            r#"{"success":[{"request_put":{"prev_kv":@}}]}"#,
        ] {
            let json = place.replace('@', &long);
            let error = decode(txn, json.as_bytes(), &mut Vec::new()).unwrap_err();
            let error = error.to_string();
            assert!(error.len() < 500 && error.contains('…'), "{place}");
        }
        let value = HeaderValue::try_from("7".repeat(100_000)).unwrap();
        let mut headers = HeaderMap::new();
        headers.insert("grpc-timeout", value);
        let error = Metadata::from_headers(&headers).unwrap_err();
        assert!(error.to_string().len() < 100);
    }
}
