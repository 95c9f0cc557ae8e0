//! The suites, as the command line chooses them.

use anyhow::Result;

use crate::comparison::Comparison;
use crate::figure::Figure;
use crate::{backup, general, kubernetes, neighbours, sick_member};

/// A suite with its options: the general one, unless another is named.
#[derive(Debug, clap::Parser)]
pub(crate) struct Suite {
    #[command(flatten)]
    general: general::Options,
    #[command(subcommand)]
    named: Option<Named>,
}

#[derive(Debug, clap::Subcommand)]
enum Named {
    /// The traffic of a large Kubernetes cluster
    Kubernetes(kubernetes::Options),
    /// What a polite client sees beside a greedy one
    Neighbours(neighbours::Options),
    /// What a client with all endpoints loses when the disk of one member fails. Needs root
    SickMember(Comparison),
    /// What the continuous backup loses and costs, and how fast it is replayed
    Backup(backup::Options),
}

impl Suite {
    /// Measures, and prints a table.
    pub(crate) fn run(&self) -> Result<Vec<Figure>> {
        match &self.named {
            Some(Named::Kubernetes(options)) => kubernetes::run(options),
            Some(Named::Neighbours(options)) => neighbours::run(options),
            Some(Named::Backup(options)) => backup::run(options),
            Some(Named::SickMember(comparison)) => sick_member::run(comparison),
            None => general::run(&self.general),
        }
    }
}
