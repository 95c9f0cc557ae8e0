//! The commands for a cluster with a members file.

use std::ffi::OsString;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub(crate) struct ClusterGroup {
    #[command(subcommand)]
    pub(crate) command: ClusterCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Founds a new cluster, once all members of the members file run and have no data
    #[command(override_usage = "init --endpoints <peer URL> [options]")]
    Init(ClusterInit),
    /// Continues with the newest surviving member after a majority is lost for good
    #[command(override_usage = "recover --endpoints <peer URL> [options]")]
    Recover(ClusterRecover),
}

#[derive(Debug, Args)]
pub(crate) struct ClusterInit {
    /// Found an empty cluster even if a member finds backups, or cannot look for them
    #[arg(long)]
    pub(crate) ignore_backups: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct ClusterRecover {
    /// Comma-separated names of all silent members, which you have made sure are off
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) lost: String,
    /// Recover, and give up the writes that the survivor lacks; otherwise only print the plan
    #[arg(long)]
    pub(crate) yes: bool,
    #[arg(hide = true)]
    pub(crate) words: Vec<OsString>,
}
