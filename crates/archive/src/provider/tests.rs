//! Settings of all providers. No test here sends a request.

use object_store::aws::AmazonS3ConfigKey;
use object_store::azure::AzureConfigKey;

use super::*;

fn access(url: &str, variables: &[(&str, &str)]) -> BucketAccess {
    let mut access = BucketAccess::new(url);
    let variables = variables
        .iter()
        .map(|(n, v)| (n.to_string(), v.to_string()));
    access.variables = variables.collect();
    access
}

fn refusal(url: &str, variables: &[(&str, &str)]) -> Option<String> {
    let mut access = access(url, variables);
    access.endpoint = Some("http://127.0.0.1:1".to_owned());
    connect(&access, false).err().map(|error| error.to_string())
}

const WEB_IDENTITY: [(&str, &str); 2] = [
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
    ("AWS_ROLE_ARN", "role"),
];
const S3_KEYS: [(&str, &str); 2] = [
    ("AWS_ACCESS_KEY_ID", "id\n"),
    ("AWS_SECRET_ACCESS_KEY", "s"),
];
const ACCOUNT: (&str, &str) = ("AZURE_STORAGE_ACCOUNT_NAME", "account");
const AZURE_KEY: (&str, &str) = ("AZURE_STORAGE_ACCOUNT_KEY", "a2V5");

#[test]
fn no_client_is_made_that_would_ask_the_metadata_service() {
    let without: [(&str, &[(&str, &str)]); 8] = [
        ("s3://b/p", &[]),
        (
            "s3://b/p",
            &[("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", " ")],
        ),
        ("s3://b/p", &[("AWS_ROLE_ARN", "role")]),
        (
            "s3://b/p",
            &[("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2")],
        ),
        ("gs://b/p", &S3_KEYS),
        ("az://b/p", &[ACCOUNT]),
        (
            "az://b/p",
            &[ACCOUNT, ("AZURE_CLIENT_ID", "c"), ("AZURE_TENANT_ID", "t")],
        ),
        (
            "az://b/p",
            &[
                ACCOUNT,
                AZURE_KEY,
                ("AZURE_CREDENTIAL_TYPE", "managed_identity"),
            ],
        ),
    ];
    for (url, variables) in without {
        let refusal = refusal(url, variables).unwrap_or_default();
        assert!(
            refusal.starts_with("no credentials"),
            "{variables:?}: {refusal}"
        );
    }
    assert_eq!(refusal("s3://b/p/q/", &S3_KEYS), None);
    assert_eq!(refusal("gs://b", &[("GOOGLE_BEARER_TOKEN", "t")]), None);
    assert_eq!(refusal("az://b/p", &[ACCOUNT, AZURE_KEY]), None);
}

#[test]
fn what_cannot_be_part_of_a_request_is_refused_and_not_repeated() {
    let urls = [
        "",
        "hidden/p",
        "http://hidden/p",
        "s3:///hidden",
        "s3://id:hidden@b/p",
        "s3://b/p?hidden",
        "s3://hidden:9000/b",
        "s3://hid%20den/p",
        "file://hidden/p",
        "file:hidden",
    ];
    for url in urls {
        let refusal = refusal(url, &S3_KEYS).unwrap_or_else(|| panic!("{url}"));
        assert!(!refusal.contains("hidden"), "{refusal}");
    }
    let variables = [
        ("AWS_SESSION_TOKEN", "hidden\nline"),
        ("AWS_REGION", "hidden region"),
        ("AWS_ENDPOINT_URL", "hidden:9000"),
    ];
    for variable in variables {
        let refusal = refusal("s3://b", &[S3_KEYS[0], S3_KEYS[1], variable]);
        assert_eq!(
            refusal,
            Some(format!("the variable {} has an invalid value", variable.0))
        );
    }
}

#[test]
fn the_token_of_a_web_identity_goes_only_to_its_own_service() {
    let endpoints = |more: &[(&str, &str)]| {
        let builder = s3::builder(&access("", &[&WEB_IDENTITY, more].concat()), "b").ok()?;
        let keys = [
            AmazonS3ConfigKey::S3Endpoint,
            AmazonS3ConfigKey::StsEndpoint,
        ];
        Some(keys.map(|key| builder.get_config_value(&key).unwrap_or_default()))
    };
    assert_eq!(
        endpoints(&[("AWS_DEFAULT_REGION", "cn-north-1")]).unwrap(),
        [
            "https://s3.cn-north-1.amazonaws.com.cn",
            "https://sts.cn-north-1.amazonaws.com.cn"
        ]
    );
    let private_link = ("AWS_ENDPOINT_URL_S3", "https://b.vpce.amazonaws.com");
    assert_eq!(
        endpoints(&[private_link]).unwrap()[1],
        "https://sts.us-east-1.amazonaws.com"
    );
    let (own, its_service) = (
        ("AWS_ENDPOINT_URL", "https://s3.test"),
        ("AWS_ENDPOINT_URL_STS", "https://sts.test"),
    );
    assert_eq!(endpoints(&[own]), None);
    assert_eq!(
        endpoints(&[own, its_service]).unwrap(),
        [own.1, its_service.1]
    );
    assert!(
        refusal("s3://b", &WEB_IDENTITY)
            .unwrap()
            .contains(its_service.0)
    );
}

#[test]
fn the_variables_of_azures_tools_are_understood() {
    use AzureConfigKey::{AccessKey, AccountName, Endpoint, SasKey};
    let settings = |variables: &[(&str, &str)]| match azure::builder(&access("", variables)) {
        Ok(builder) => {
            let values = [AccountName, Endpoint, AccessKey, SasKey]
                .map(|key| builder.get_config_value(&key));
            Vec::from_iter(values.into_iter().flatten()).join(" ")
        }
        Err(error) => error.to_string(),
    };
    let string = |text| ("AZURE_STORAGE_CONNECTION_STRING", text);
    assert_eq!(
        settings(&[
            ("AZURE_STORAGE_ACCOUNT", "a"),
            ("AZURE_STORAGE_KEY", "aw==")
        ]),
        "a aw=="
    );
    let with_key = string("AccountName=a;AccountKey=aw==;EndpointSuffix=test;\n");
    assert_eq!(settings(&[with_key]), "a https://a.blob.test aw==");
    assert_eq!(
        settings(&[string(
            "BlobEndpoint=https://a.test/;SharedAccessSignature=sv=1&sig=2"
        )]),
        "a https://a.test sv=1&sig=2"
    );
    assert_eq!(settings(&[with_key, ACCOUNT, AZURE_KEY]), "account a2V5");
    assert!(settings(&[with_key, ACCOUNT]).starts_with("no credentials"));
    for text in [
        "UseDevelopmentStorage=true",
        "AccountName=a b;AccountKey=aw==",
    ] {
        assert!(settings(&[string(text)]).starts_with(with_key.0));
    }
}

#[test]
fn a_setting_that_cannot_work_is_refused_by_name() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, r#"{"type": "external_account"}"#).unwrap();
    let path = file.path().to_str().unwrap();
    let refused = refusal("gs://b", &[("GOOGLE_APPLICATION_CREDENTIALS", path)]).unwrap();
    assert!(
        refused.contains("external_account are not supported"),
        "{refused}"
    );
    for name in ["AWS_CA_BUNDLE", "AWS_PROXY_CA_CERTIFICATE", "AWS_TIMEOUT"] {
        let refused = refusal("s3://b", &[S3_KEYS[0], S3_KEYS[1], (name, path)]).unwrap();
        assert!(refused.contains(&name[3..]), "{refused}");
    }
}

#[cfg(unix)]
#[test]
fn what_root_adds_to_the_folder_of_a_member_belongs_to_that_member() {
    use std::os::unix::fs::{MetadataExt as _, chown};
    let dir = tempfile::tempdir().unwrap();
    let owner = |name: &str| dir.path().join(name).metadata().unwrap().uid();
    std::fs::create_dir(dir.path().join("member")).unwrap();
    let user = owner("member");
    // For other users than root, all files have the same owner.
    let _refused = chown(dir.path().join("member"), Some(1234), None);
    let _refused = chown(dir.path(), Some(1235), None);
    for name in ["member/end/1", "member/end/2", "own/1"] {
        let file = directory::StagedFile::create(dir.path(), name).unwrap();
        file.commit().unwrap();
    }
    for name in ["member/end", "member/end/1", "member/end/2"] {
        assert_eq!(owner(name), owner("member"), "{name}");
    }
    assert_eq!(owner("own/1"), user);
}

#[test]
fn an_unusable_bundle_of_cas_does_not_stop_a_member() {
    let bundle = ("AWS_CA_BUNDLE", "missing.pem");
    let mut access = access("s3://b", &[S3_KEYS[0], S3_KEYS[1], bundle]);
    access.endpoint = Some("https://127.0.0.1:1".to_owned());
    assert!(connect(&access, true).is_ok());
    access.ca_file = Some(bundle.1.into());
    assert!(connect(&access, true).is_err());
}
