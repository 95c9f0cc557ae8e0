use super::*;

const NOW: i64 = 1_800_000_000;

fn testdata(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("testdata")
        .join(name)
}

/// The name of the key files for an algorithm.
fn key_of(algorithm: &str) -> &'static str {
    match &algorithm[..2] {
        "HS" | "RS" | "PS" => "rsa",
        "Ed" => "ed25519",
        _ => match algorithm {
            "ES256" => "p256",
            "ES384" => "p384",
            _ => "p521",
        },
    }
}

fn tokens(algorithm: &str, private: Option<&str>, public: Option<&str>) -> JwtTokens {
    let [private, public] = [private, public].map(|name| name.map(testdata));
    let options = JwtOptions::new(algorithm, private, public, None).unwrap();
    JwtTokens::new(options).unwrap()
}

fn error(algorithm: &str, private: Option<&str>, public: Option<&str>) -> String {
    let [private, public] = [private, public].map(|name| name.map(testdata));
    let options = JwtOptions::new(algorithm, private, public, None).unwrap();
    JwtTokens::new(options).unwrap_err().to_string()
}

/// Signs any header and claims.
fn sign(tokens: &JwtTokens, header: &Value, claims: &Value) -> String {
    let signed = format!("{}.{}", encode(header), encode(claims));
    let signature = tokens.keys.read().current.sign(signed.as_bytes()).unwrap();
    format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
}

#[test]
fn every_algorithm_signs_and_verifies() {
    for algorithm in Algorithm::all().map(Algorithm::name) {
        let [private, public] = ["key", "pub"].map(|kind| format!("{}.{kind}", key_of(algorithm)));
        let signing = tokens(algorithm, Some(&private), None);
        let token = signing.sign("ann", 7, NOW).unwrap();
        let ann = Some((Arc::from("ann"), 7));
        assert_eq!(signing.verify(&token, NOW), ann, "{algorithm}");
        assert_eq!(signing.verify(&token, NOW + 299), ann, "{algorithm}");
        assert_eq!(signing.verify(&token, NOW + 300), None, "{algorithm}");
        if algorithm.starts_with("HS") {
            continue;
        }
        let verifying = tokens(algorithm, None, Some(&public));
        assert_eq!(verifying.verify(&token, NOW), ann, "{algorithm}");
        assert_eq!(verifying.sign("ann", 7, NOW), Err(Error::VerifyOnlyKey));
        // The key of another algorithm is of no use.
        let (other, key) = match key_of(algorithm) {
            "p521" => ("ES256", "p256.key"),
            _ => ("ES512", "p521.key"),
        };
        let other = tokens(other, Some(key), None).sign("ann", 7, NOW).unwrap();
        assert_eq!(verifying.verify(&other, NOW), None, "{algorithm}");
    }
}

/// covers: S-07
#[test]
fn forged_tokens_are_refused() {
    let tokens = tokens("RS256", Some("rsa.key"), None);
    let claims = json!({ "username": "root", "revision": 1, "exp": NOW + 60 });
    let header = json!({ "alg": "RS256", "typ": "JWT" });
    let good = sign(&tokens, &header, &claims);
    assert!(tokens.verify(&good, NOW).is_some());
    let (signed, signature) = good.rsplit_once('.').unwrap();
    let none = format!("{}.{}", encode(&json!({ "alg": "none" })), encode(&claims));
    let swapped = {
        // The public key is no secret, so it must not work as one.
        let secret = self::tokens("HS256", Some("rsa.pub"), None);
        sign(&secret, &json!({ "alg": "HS256" }), &claims)
    };
    let renamed = encode(&json!({ "username": "root", "revision": 9 }));
    let renamed = format!("{}.{renamed}.{signature}", encode(&header));
    let long = format!("{good}{}", "A".repeat(1 << 20));
    for forged in [
        "",
        ".",
        "..",
        signed,
        &format!("{signed}."),
        &format!("{good}."),
        &format!("{none}."),
        &format!("{none}.{signature}"),
        &swapped,
        &renamed,
        &long,
    ] {
        assert_eq!(tokens.verify(forged, NOW), None, "{forged:.80}");
    }
    for claims in [
        json!({}),
        json!({ "username": "root" }),
        json!({ "revision": 1 }),
        json!({ "username": 1, "revision": 1 }),
        json!({ "username": "root", "revision": "1" }),
        json!({ "username": "root", "revision": 1, "exp": "never" }),
        json!({ "username": "root", "revision": 1, "exp": NOW }),
        json!({ "username": "root", "revision": 1, "nbf": NOW + 1 }),
        json!([1]),
    ] {
        let token = sign(&tokens, &header, &claims);
        assert_eq!(tokens.verify(&token, NOW), None, "{claims}");
    }
    let unending = json!({ "username": "root", "revision": 1.0, "iss": "other" });
    let unending = sign(&tokens, &header, &unending);
    assert_eq!(
        tokens.verify(&unending, i64::MAX),
        Some((Arc::from("root"), 1))
    );
}

#[test]
fn keys_are_read_by_their_content() {
    let folder = tempfile::tempdir().unwrap();
    let relabelled = |name: &str, label: &str| {
        let block = pem::parse(std::fs::read(testdata(name)).unwrap()).unwrap();
        let block = pem::encode(&pem::Pem::new(label, block.contents()));
        let path = folder.path().join(name);
        std::fs::write(&path, format!("\u{feff}{block}")).unwrap();
        path.to_str().unwrap().to_owned()
    };
    for (algorithm, private, public) in [
        ("RS256", "rsa.key", Some("rsa-pkcs1.pub")),
        ("PS256", "rsa-2432.key", None),
        ("ES256", "p256-keytool.key", None),
        ("ES256", "p256-sec1-no-public.key", Some("p256.pub")),
        ("ES512", "p521.key", Some("p521.pub")),
    ] {
        for label in ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"] {
            let signing = tokens(algorithm, Some(&relabelled(private, label)), public);
            let token = signing.sign("ann", 7, NOW).unwrap();
            assert!(
                signing.verify(&token, NOW).is_some(),
                "{private} as {label}"
            );
        }
    }
}

#[test]
fn keys_that_cannot_be_used() {
    assert!(error("RS256", None, Some("rsa-1024.pub")).contains("2048 to 8192 bits"));
    assert_eq!(error("RS256", None, None), "missing key data");
    assert_eq!(error("HS256", None, Some("rsa.pub")), "missing key data");
    let mismatch = "public and private keys don't match";
    assert_eq!(
        error("ES256", Some("p256.key"), Some("p384.pub"))
            .split(':')
            .next(),
        Some("public key does not fit the signing method")
    );
    assert!(error("RS256", Some("p256.key"), None).starts_with("private key does not fit"));
    assert!(error("PS512", None, Some("p521.pub")).starts_with("public key does not fit"));
    assert!(error("EdDSA", None, Some("rsa.pub")).starts_with("public key does not fit"));
    assert!(error("RS256", None, Some("rsa.key")).starts_with("public key does not fit"));
    assert!(error("RS256", Some("none.key"), None).starts_with("open "));
    let folder = tempfile::tempdir().unwrap();
    let other = folder.path().join("other.pub");
    std::fs::write(&other, OTHER_ED25519).unwrap();
    assert_eq!(
        error("EdDSA", Some("ed25519.key"), other.to_str()),
        mismatch
    );
}

/// A public key that belongs to none of the files.
const OTHER_ED25519: &str = "-----BEGIN PUBLIC KEY-----
MCowBQYDK2VwAyEAMSB8PRd8vaNTpihpo/dnzjaHY28vkiGpx4Zx3w/rXcg=
-----END PUBLIC KEY-----
";

#[test]
fn a_certificate_is_a_public_key() {
    let token = tokens("PS256", Some("rsa.key"), Some("rsa.pub"))
        .sign("ann", 7, NOW)
        .unwrap();
    let verifying = tokens("PS256", None, Some("rsa.crt"));
    assert!(verifying.verify(&token, NOW).is_some());
}

#[test]
fn new_keys_replace_the_old_ones_after_the_life_of_a_token() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("secret");
    std::fs::write(&file, "old").unwrap();
    let options = JwtOptions::new("HS256", Some(file.clone()), None, None).unwrap();
    let tokens = JwtTokens::new(options).unwrap();
    let old = tokens.sign("ann", 7, NOW).unwrap();
    let header = json!({ "alg": "HS256" });
    let unending = sign(
        &tokens,
        &header,
        &json!({ "username": "ann", "revision": 7 }),
    );
    assert!(tokens.verify(&old, NOW).is_some() && tokens.verify(&unending, NOW).is_some());
    assert!(!tokens.refresh(NOW).unwrap());
    std::fs::write(&file, "").unwrap();
    assert!(tokens.refresh(NOW).is_err());
    std::fs::write(&file, "new").unwrap();
    assert!(tokens.refresh(NOW).unwrap());
    let new = tokens.sign("ann", 7, NOW).unwrap();
    assert!(tokens.verify(&old, NOW).is_some() && tokens.verify(&new, NOW).is_some());
    assert!(tokens.verify(&unending, NOW + 299).is_some());
    assert!(tokens.verify(&unending, NOW + 300).is_none());
}
