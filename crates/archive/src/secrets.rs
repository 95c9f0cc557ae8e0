//! Makes the errors of a provider fit for logs and terminals.

use std::collections::BTreeMap;

/// A variable with one of these in its name has a secret.
const SECRET_WORDS: [&str; 6] = ["KEY", "SECRET", "TOKEN", "SAS", "SIGNATURE", "PROXY"];
/// Shorter values would be found in ordinary words.
const SECRET_BYTES_MIN: usize = 6;
const TEXT_CHARS_MAX: usize = 500;

/// The values that no text may contain.
pub(crate) struct Secrets(Vec<String>);

impl Secrets {
    pub(crate) fn of(variables: &BTreeMap<String, String>) -> Secrets {
        let is_secret = |name: &str| SECRET_WORDS.iter().any(|word| name.contains(word));
        let values = variables
            .iter()
            .filter(|(name, _)| is_secret(name) && !name.ends_with("_FILE"))
            .map(|(_, value)| value.trim().to_owned());
        // Azure's connection string has a key or a signature among other fields.
        let strings = variables
            .iter()
            .filter(|(name, _)| name.ends_with("CONNECTION_STRING"));
        let fields = strings
            .flat_map(|(_, text)| text.split(';'))
            .filter_map(|field| field.split_once('='))
            .filter(|(name, _)| is_secret(&name.to_ascii_uppercase()));
        let values = values.chain(fields.map(|(_, value)| value.trim().to_owned()));
        let mut values: Vec<String> = values.filter(|v| v.len() >= SECRET_BYTES_MIN).collect();
        // One secret may be a part of another.
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        Secrets(values)
    }

    /// One short line without secrets.
    pub(crate) fn remove_from(&self, text: &str) -> String {
        let mut text = without_queries(&without_xml(text));
        for secret in &self.0 {
            text = text.replace(secret, "(secret)");
        }
        let printable = text.chars().map(|c| if c.is_control() { ' ' } else { c });
        printable.take(TEXT_CHARS_MAX).collect()
    }
}

/// Keeps only the code and the message of an answer. The rest may repeat the signed request, with
/// tokens that are in no variable.
fn without_xml(text: &str) -> String {
    let Some((before, xml)) = text.split_once('<') else {
        return text.to_owned();
    };
    let element = |name: &str| {
        let (_, rest) = xml.split_once(&format!("<{name}>"))?;
        rest.split(['<', '\n']).next()
    };
    let kept: Vec<&str> = ["Code", "Message"]
        .into_iter()
        .filter_map(element)
        .collect();
    format!("{before}{}", kept.join(": "))
}

/// The query of a URL may have a signature.
fn without_queries(text: &str) -> String {
    let words = text.split(' ').map(|word| match word.split_once('?') {
        Some((url, _)) if url.contains("://") => url,
        _ => word,
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_reason_and_loses_all_secrets() {
        let variables = [
            ("AWS_ACCESS_KEY_ID", "AKIA123456\n"),
            ("AWS_REGION", "eu-west-1"),
            (
                "AZURE_STORAGE_CONNECTION_STRING",
                "AccountName=account;AccountKey=a2V5a2V5==",
            ),
        ];
        let secrets = Secrets::of(&variables.map(|(n, v)| (n.into(), v.into())).into());
        assert_eq!(
            secrets.remove_from("account a2V5a2V5=="),
            "account (secret)"
        );
        let answer = "GET https://eu-west-1.test/b?sig=hidden - 403: <?xml?><Error><Code>Denied</Code>\
            <Message>no \x1b[2JAKIA123456</Message><CanonicalRequest>token:hidden</CanonicalRequest>";
        assert_eq!(
            secrets.remove_from(answer),
            "GET https://eu-west-1.test/b - 403: Denied: no  [2J(secret)"
        );
    }
}
