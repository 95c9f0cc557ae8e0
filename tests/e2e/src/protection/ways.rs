//! Flags that close ways to the keys: for all, for pages of other origins, or for large requests.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use ferrod_harness::http2::{Answer, Connection};
use ferrod_harness::pages;
use ferrod_harness::{Client, Program, Setup, free_port, run_test};
use ferrod_proto::etcdserverpb::PutRequest;
use futures_util::{SinkExt, StreamExt};
use http::HeaderName;
use prost::Message;
use tokio::net::TcpStream;
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use Way::{Grpc, Json, JsonBeta, Kv, V2, WebSocket};

/// A way to the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
    Grpc,
    Json,
    JsonBeta,
    WebSocket,
    V2,
    Kv,
}

const ALL: &[Way] = &[Grpc, Json, JsonBeta, WebSocket, V2, Kv];

/// Who sends a request.
#[derive(Debug, Clone, Copy)]
enum Sender {
    Program,
    /// A program with a value of 2,000 bytes.
    LargeValue,
    /// A page that the member has served.
    OwnPage,
    /// A page of this origin.
    Page(&'static str),
    /// A program that has this name for the member.
    Host(&'static str),
}

const SHOP: Sender = Sender::Page("https://shop.example");

/// Flags, and the ways that are open with them for some senders.
pub(super) struct Case {
    pub(super) flags: &'static [&'static str],
    open: &'static [(Sender, &'static [Way])],
}

pub(super) const CASES: &[Case] = &[
    Case {
        flags: &[],
        open: &[
            (Sender::Program, ALL),
            (Sender::LargeValue, ALL),
            (Sender::OwnPage, ALL),
            (SHOP, &[Json, JsonBeta]),
        ],
    },
    Case {
        flags: &["--cors=https://shop.example:443"],
        open: &[
            (Sender::Program, ALL),
            (Sender::OwnPage, ALL),
            (SHOP, ALL),
            (Sender::Page("https://other.example"), &[]),
            (Sender::Page("null"), &[]),
        ],
    },
    Case {
        flags: &["--cors=*"],
        open: &[(SHOP, ALL)],
    },
    Case {
        flags: &["--enable-grpc-gateway=false"],
        open: &[(Sender::Program, &[Grpc]), (SHOP, &[])],
    },
    Case {
        flags: &["--enable-grpc-gateway=false", "--enable-v2"],
        open: &[(Sender::Program, &[Grpc, V2])],
    },
    Case {
        flags: &["--enable-grpc-gateway=false", "--enable-kv"],
        open: &[(Sender::Program, &[Grpc, Kv])],
    },
    Case {
        flags: &["--enable-v2=false", "--enable-kv=false"],
        open: &[(Sender::Program, &[Grpc, Json, JsonBeta, WebSocket])],
    },
    Case {
        flags: &["--host-whitelist=db.example"],
        // Browsers cannot use gRPC without TLS.
        open: &[
            (Sender::Host("db.example"), ALL),
            (Sender::Host("other.example"), &[Grpc]),
        ],
    },
    Case {
        flags: &["--listen-client-http-urls=http://127.0.0.1:PORT"],
        open: &[(Sender::Program, &[Grpc])],
    },
    Case {
        flags: &["--max-request-bytes=1000"],
        open: &[(Sender::Program, ALL), (Sender::LargeValue, &[])],
    },
];

/// With each case, writes a key in each way, and reads one where that is not the same call. The
/// address for metrics leads to no key at all.
///
/// # Errors
/// If a way is open that must be closed, or the reverse.
pub fn http_flags(program: &Path) -> Result<()> {
    for case in CASES {
        run_test(async |folder| {
            let metrics = format!("http://127.0.0.1:{}", free_port()?);
            let mut program =
                Program::new(program).flag(format!("--listen-metrics-urls={metrics}"));
            for flag in case.flags {
                program = program.flag(flag.replace("PORT", &free_port()?.to_string()));
            }
            let member = Setup::new(program, folder)?.start()?;
            let url = member.setup().endpoint();
            let client = Client::connect(&url).await?;
            client.put("/secret", "canary").await?;
            for (sender, open) in case.open {
                check(&client, &url, *sender, open).await?;
            }
            check(&client, &metrics, Sender::Program, &[]).await
        })
        .with_context(|| format!("with {:?}", case.flags))?;
    }
    Ok(())
}

async fn check(client: &Client, url: &str, sender: Sender, open: &[Way]) -> Result<()> {
    let header = match sender {
        Sender::Program | Sender::LargeValue => ("accept", "*/*"),
        Sender::OwnPage => ("origin", url),
        Sender::Page(origin) => ("origin", origin),
        Sender::Host(host) => ("host", host),
    };
    let is_large = matches!(sender, Sender::LargeValue);
    let value = "v".repeat(if is_large { 2_000 } else { 1 });
    for &way in ALL {
        let key = format!("/{way:?}-{}", fastrand::u64(..));
        write(way, url, header, &key, &value).await?;
        let is_written = client.get(key).await?.is_some();
        ensure!(
            is_written == open.contains(&way),
            "{sender:?} writes by {way:?}: {is_written}"
        );
        let path = match way {
            V2 if !is_large => "/v2/keys/secret",
            Kv if !is_large => "/kv/secret",
            _ => continue,
        };
        let page = ask(url, "GET", path, header, "").await?;
        let is_read = page.text().contains("canary");
        ensure!(
            is_read == open.contains(&way),
            "{sender:?} reads by {way:?}: {is_read}"
        );
        let is_readable = page.head.contains("access-control-allow-origin");
        ensure!(
            !is_read || is_readable || !matches!(sender, Sender::Page(_)),
            "{page:?}"
        );
    }
    Ok(())
}

/// Tries to write a key. A refusal is no error.
async fn write(way: Way, url: &str, header: (&str, &str), key: &str, value: &str) -> Result<()> {
    let [key64, value64] = [key, value].map(|text| BASE64_STANDARD.encode(text));
    let json = format!(r#"{{"key":"{key64}","value":"{value64}"}}"#);
    let (method, path, body) = match way {
        Json => ("POST", "/v3/kv/put".to_owned(), json),
        JsonBeta => ("POST", "/v3beta/kv/put".to_owned(), json),
        V2 => ("PUT", format!("/v2/keys{key}?value={value}"), String::new()),
        Kv => ("PUT", format!("/kv{key}"), value.to_owned()),
        WebSocket => return write_by_web_socket(url, header, json).await,
        Grpc => return write_by_grpc(url, header, key, value).await,
    };
    ask(url, method, &path, header, &body).await.map(drop)
}

async fn ask(
    url: &str,
    method: &str,
    path: &str,
    (name, value): (&str, &str),
    body: &str,
) -> Result<pages::Page> {
    // The host in a target takes precedence over the header.
    match name {
        "host" => {
            pages::ask(
                url,
                method,
                &format!("http://{value}{path}"),
                body.as_bytes(),
            )
            .await
        }
        _ => {
            pages::ask_with(
                url,
                method,
                path,
                &format!("{name}: {value}\r\n"),
                body.as_bytes(),
            )
            .await
        }
    }
}

async fn write_by_web_socket(url: &str, (name, value): (&str, &str), json: String) -> Result<()> {
    let address = url.strip_prefix("http://").context("an http URL")?;
    let mut request = format!("ws://{address}/v3/kv/put").into_client_request()?;
    request
        .headers_mut()
        .insert(HeaderName::try_from(name)?, value.parse()?);
    if let Ok((mut socket, _)) = client_async(request, TcpStream::connect(address).await?).await {
        socket.send(json.into()).await?;
        socket.next().await;
    }
    Ok(())
}

async fn write_by_grpc(url: &str, header: (&str, &str), key: &str, value: &str) -> Result<()> {
    const PUT: &str = "/etcdserverpb.KV/Put";
    let connection = Connection::open(url).await?;
    if header.0 == "origin" && header.1 != url {
        // A browser asks first.
        let allowed = Answer::read(connection.send("OPTIONS", PUT, &[header], "").await?).await?;
        if allowed.header("access-control-allow-origin").is_empty() {
            return Ok(());
        }
    }
    let (key, value) = (key.to_owned().into(), value.to_owned().into());
    let put = PutRequest {
        key,
        value,
        ..PutRequest::default()
    };
    connection
        .call(PUT, &[], &put.encode_to_vec())
        .await
        .map(drop)
}
