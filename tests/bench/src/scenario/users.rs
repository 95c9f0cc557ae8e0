//! Logins, and what authentication costs other requests.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::users::{Admin, log_in, password_of};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{AuthenticateRequest, AuthenticateResponse, PutRequest};
use prost::Message;

use crate::load::{Crowd, Requests, THOUSAND, closed_loop};
use crate::measure::{Measure, measure};
use crate::meter::{Meter, Window};
use crate::requests::{PREFIX, PREFIX_END, Puts};
use crate::target::Target;

const USER: &str = "bench";

/// The same login again and again, as when all clients of an application connect again.
struct Logins;

impl Requests for Logins {
    type Message = AuthenticateRequest;
    const PATH: &'static str = "/etcdserverpb.Auth/Authenticate";

    fn next(&mut self) -> AuthenticateRequest {
        AuthenticateRequest {
            name: USER.to_owned(),
            password: password_of(USER),
        }
    }

    fn check(&self, _: &AuthenticateRequest, answer: &[u8]) -> Result<()> {
        let answer = AuthenticateResponse::decode(answer)?;
        ensure!(!answer.token.is_empty(), "a login without a token");
        Ok(())
    }
}

/// Puts with the token of a user, if there is one.
struct PutsAs {
    puts: Puts,
    token: Option<String>,
}

impl Requests for PutsAs {
    type Message = PutRequest;
    const PATH: &'static str = Puts::PATH;

    fn next(&mut self) -> PutRequest {
        self.puts.next()
    }

    fn check(&self, request: &PutRequest, answer: &[u8]) -> Result<()> {
        self.puts.check(request, answer)
    }

    fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }
}

/// Enables authentication, and returns the administrator, and the token of a user who may write the
/// keys of the benchmark.
async fn enable(target: &Target) -> Result<(Admin, String)> {
    let client = target.cluster.client(0).await?;
    let admin = Admin::enable(client.clone()).await?;
    let kind = Type::Readwrite;
    admin.add_user_with(USER, kind, PREFIX, PREFIX_END).await?;
    let token = log_in(&client, USER).await?;
    Ok((admin, token))
}

async fn run<R: Requests + 'static>(
    target: &Target,
    crowd: Crowd,
    requests: impl FnMut(usize) -> R,
) -> Result<Window> {
    let meter = Meter::new();
    let load = closed_loop(&target.ports(), crowd, &meter, requests).await?;
    let (size, pids) = (target.size, target.pids());
    let window = meter.window(&pids, size.warm(), size.seconds).await?;
    drop(load);
    let refused = window.failed;
    ensure!(refused == 0, "{refused} requests were refused");
    ensure!(window.count > 0, "no request was answered");
    Ok(window)
}

pub(super) async fn authenticate(target: &Target) -> Result<Vec<Measure>> {
    enable(target).await?;
    let crowd = Crowd {
        callers: 32,
        connections: 16,
        pause: Duration::ZERO,
    };
    let window = run(target, crowd, |_| Logins).await?;
    Ok(vec![
        measure("rate", "1/s", window.rate()),
        measure("p50", "µs", window.latency(0.5)),
        measure("p99", "µs", window.latency(0.99)),
        measure("cpu per op", "µs", window.cpu_each()),
    ])
}

pub(super) async fn put(target: &Target) -> Result<Vec<Measure>> {
    let puts = |token: Option<String>| {
        move |connection| PutsAs {
            puts: Puts::new(connection as u64, 1_000_000, 256),
            token: token.clone(),
        }
    };
    let first = run(target, THOUSAND, puts(None)).await?;
    let (admin, token) = enable(target).await?;
    let second = run(target, THOUSAND, puts(Some(token.clone()))).await?;
    let with = run(target, THOUSAND, puts(Some(token))).await?;
    admin.disable().await?;
    // Puts cost more while the store grows. In this order, that does not count.
    let last = run(target, THOUSAND, puts(None)).await?;
    let cost = |one: &Window, other: &Window| one.cpu_each() + other.cpu_each();
    let cost = cost(&second, &with) / cost(&first, &last);
    Ok(vec![
        measure("rate", "1/s", with.rate()),
        measure("cpu per op", "µs", with.cpu_each()),
        measure("cpu to no users", "×", cost),
    ])
}
