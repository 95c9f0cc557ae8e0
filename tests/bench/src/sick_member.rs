//! `bench sick-member`: what etcd's Go client loses when the disk of a follower fails.
//! `docs/internals/benchmarks.md` describes the method.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use ferrod_harness::disk::{PausingDisk, SmallDisk};
use ferrod_harness::{Cluster, Program, binaries};

use crate::comparison::{Comparison, Side, Table};
use crate::figure::Figure;
use crate::measure::{Measure, measure};

const SICK: usize = 0;

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Row {
    /// The disk is full
    Full,
    /// No sync ends
    Stalled,
}

pub(crate) fn run(comparison: &Comparison) -> Result<Vec<Figure>> {
    let mut table = Table::begin(comparison)?;
    for row in Row::value_variants() {
        table.add(row, comparison.runs, async |side| {
            measure_row(*row, side).await
        });
    }
    table.finish()
}

async fn measure_row(row: Row, side: &Side) -> Result<Vec<Measure>> {
    std::fs::create_dir_all(side.folder())?;
    let (folder, program) = (
        tempfile::tempdir_in(side.folder())?,
        Program::new(&side.binary),
    );
    let mut cluster = Cluster::new(program.clone(), folder.path(), 3)?;
    let (syncs, pausing) = PausingDisk::under(program, folder.path())?;
    cluster.configure_one(SICK, |setup| setup.program(pausing.clone()));
    std::fs::create_dir_all(cluster.setup(SICK).data_dir())?;
    let disk = SmallDisk::mount(&cluster.setup(SICK).data_dir(), "300m")?;
    cluster.start_all().await?;
    cluster.move_leader(cluster.other_than(SICK)).await?;

    let mut user = Command::new(binaries::installed("go", "user")?)
        .args(["-work=steady", "-size=100000"])
        .args(
            cluster
                .members()
                .map(|member| cluster.setup(member).endpoint()),
        )
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let mut lines = BufReader::new(user.stdout.take().context("it has an output")?).lines();
    lines.next().context("the client does not start")??;
    match row {
        Row::Full => disk.fill()?,
        Row::Stalled => syncs.pause()?,
    }
    writeln!(user.stdin.take().context("it has an input")?)?;
    let line = lines.next().context("the client has ended")??;
    user.wait()?;
    let [failed, span, longest] = Vec::from_iter(line.split(' ').flat_map(str::parse))[..] else {
        bail!("the client prints {line:?}");
    };
    Ok(vec![
        measure("failed", "calls", failed),
        measure("from the first of them to the last", "ms", span),
        measure("longest silence of a watch", "ms", longest),
    ])
}
