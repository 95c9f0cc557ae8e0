//! Programs beside this crate that use the software's libraries. Each works until its standard
//! input is closed, and prints a line after each step. Then it checks that nothing was lost.

use std::io::{BufRead, BufReader, Write as _};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::Cluster;
use ferrod_harness::clock::poll;

/// How many steps the program makes with and without each leader.
const STEPS: usize = 20;
/// How long the checks may take. Some wait until a lease expires.
const END_LIMIT: Duration = Duration::from_secs(180);

/// Lets a program work while one leader after the other is killed and comes back.
///
/// # Errors
/// If the program cannot continue, or misses something.
pub(crate) async fn work(cluster: &mut Cluster, command: &mut Command) -> Result<()> {
    let mut worker = Worker::start(command)?;
    worker.continues().await?;
    for _ in cluster.members() {
        let leader = cluster.leader().await?;
        cluster.kill(leader)?;
        worker.continues().await.context("without a leader")?;
        cluster.restart(leader).await?;
        worker.continues().await?;
    }
    println!("{}", worker.finish().await?);
    cluster.check_same_data().await
}

/// A running program. Dropping it kills the process.
pub(crate) struct Worker {
    child: Child,
    lines: Receiver<String>,
}

impl Worker {
    fn start(command: &mut Command) -> Result<Worker> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("start {:?}", command.get_program()))?;
        let output = child.stdout.take().context("its output is piped")?;
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            let lines = BufReader::new(output).lines().map_while(Result::ok);
            // Until one of both ends.
            { lines }.all(|line| sender.send(line).is_ok())
        });
        Ok(Worker { child, lines })
    }

    /// Starts a program like `tests/go/user`, and waits until it is ready.
    pub(crate) async fn start_user(command: &mut Command) -> Result<Worker> {
        let user = Worker::start(command)?;
        user.line().await?;
        Ok(user)
    }

    /// Lets such a program do its work once, and returns the errors.
    pub(crate) async fn errors(&self) -> Result<Vec<String>> {
        writeln!(self.child.stdin.as_ref().context("its input is open")?)?;
        Ok(self
            .line()
            .await?
            .split_terminator('\t')
            .map(str::to_owned)
            .collect())
    }

    async fn line(&self) -> Result<String> {
        let line = poll(END_LIMIT, async || match self.lines.try_recv() {
            Err(TryRecvError::Empty) => None,
            line => Some(line),
        });
        line.await
            .context("it makes no more steps")?
            .context("it has ended")
    }

    /// Waits for further steps.
    async fn continues(&mut self) -> Result<()> {
        // Steps before this moment do not count.
        while self.lines.try_recv().is_ok() {}
        for _ in 0..STEPS {
            self.line().await?;
        }
        Ok(())
    }

    /// Ends the work, and returns the last line.
    async fn finish(mut self) -> Result<String> {
        drop(self.child.stdin.take());
        let ended = poll(END_LIMIT, async || self.child.try_wait().transpose());
        let status = ended.await.context("it does not end")??;
        ensure!(status.success(), "it ended with {status}");
        self.lines.iter().last().context("it says nothing")
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
