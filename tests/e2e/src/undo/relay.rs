//! A relay before a member that can lose its answers, so that a client does not learn whether its
//! request has taken effect.

use std::io;

use anyhow::Result;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

pub(super) struct Relay {
    pub(super) endpoint: String,
    loses_answers: watch::Sender<bool>,
    accepting: JoinHandle<()>,
}

impl Relay {
    /// Starts a relay to a port of this machine.
    pub(super) async fn start(port: u16) -> Result<Relay> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let endpoint = format!("http://{}", listener.local_addr()?);
        let (loses_answers, loses) = watch::channel(false);
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(carry(client, port, loses.clone()));
            }
        });
        Ok(Relay {
            endpoint,
            loses_answers,
            accepting,
        })
    }

    /// From now on, requests arrive and answers do not.
    pub(super) fn lose_answers(&self) {
        self.loses_answers.send_replace(true);
    }

    /// Breaks the connections that have lost answers. New ones work.
    pub(super) fn heal(&self) {
        self.loses_answers.send_replace(false);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn carry(
    mut client: TcpStream,
    port: u16,
    mut loses: watch::Receiver<bool>,
) -> io::Result<()> {
    let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((mut requests, mut to_client), (mut answers, mut to_server)) =
        (client.split(), server.split());
    let back = async {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let len = tokio::select! {
                biased;
                _ = loses.wait_for(|loses| *loses) => break,
                len = answers.read(&mut buffer) => len?,
            };
            if len == 0 {
                return Ok(());
            }
            to_client.write_all(&buffer[..len]).await?;
        }
        let _healed_or_dropped = loses.wait_for(|loses| !loses).await;
        Ok(())
    };
    tokio::select! {
        ended = back => ended,
        ended = tokio::io::copy(&mut requests, &mut to_server) => ended.map(drop),
    }
}
