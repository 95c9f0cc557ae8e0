//! Sends any text as a token, and any signature for good claims: none may be accepted. Then signs
//! any claims with the shared secret, so that they are read too.
#![no_main]

use std::sync::LazyLock;
use std::time::Duration;

use aws_lc_rs::hmac;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use ferrod_auth::{FoundToken, TokenProvider};
use libfuzzer_sys::fuzz_target;

const TESTDATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/auth/testdata");
const SECRET: &[u8] = include_bytes!("../../crates/auth/testdata/ed25519.key");
const METHODS: [(&str, &str); 6] = [
    ("HS256", "ed25519"),
    ("RS256", "rsa"),
    ("PS512", "rsa"),
    ("ES256", "p256"),
    ("ES512", "p521"),
    ("EdDSA", "ed25519"),
];

static PROVIDERS: LazyLock<[TokenProvider; 6]> = LazyLock::new(|| {
    METHODS.map(|(method, key)| {
        let flag = format!("jwt,sign-method={method},priv-key={TESTDATA}/{key}.key");
        TokenProvider::from_flag(&flag, Duration::ZERO)
            .expect("the keys are there")
            .0
    })
});

fuzz_target!(|input: &[u8]| {
    let Some((&choice, bytes)) = input.split_first() else {
        return;
    };
    let choice = usize::from(choice) % METHODS.len();
    let find = |provider: usize, token: &str| {
        PROVIDERS[provider].find(token, Duration::ZERO, 1_900_000_000)
    };
    let unsigned = |provider: usize, claims: &[u8]| {
        let header = format!(r#"{{"alg":"{}"}}"#, METHODS[provider].0);
        format!("{}.{}", BASE64.encode(header), BASE64.encode(claims))
    };
    assert_eq!(
        find(choice, &String::from_utf8_lossy(bytes)),
        FoundToken::Invalid
    );
    let root = unsigned(choice, br#"{"username":"root","revision":1}"#);
    let forged = format!("{root}.{}", BASE64.encode(bytes));
    assert_eq!(find(choice, &forged), FoundToken::Invalid);

    let signed = unsigned(0, bytes);
    let signature = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, SECRET),
        signed.as_bytes(),
    );
    let token = format!("{signed}.{}", BASE64.encode(signature));
    // The second time, the token is remembered.
    assert_eq!(find(0, &token), find(0, &token));
});
