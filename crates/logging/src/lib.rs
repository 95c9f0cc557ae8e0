//! The server's log in etcd's format: one JSON object, or one tab-separated line, for each event of
//! `tracing`.
//!
//! [`start`] opens the outputs and starts the thread that writes to them, so that a slow terminal
//! or disk does not delay the threads that log. The layer that it returns connects `tracing` with
//! this thread.
//!
//! ```
//! use ferrod_logging::{Output, LogSettings, json, start};
//! use tracing_subscriber::layer::SubscriberExt;
//!
//! let settings = LogSettings { outputs: vec![Output::Stdout], ..LogSettings::default() };
//! let (layer, _log) = start(&settings)?;
//! tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
//!     let urls = ["http://localhost:2380"];
//!     tracing::info!(
//!         "local-member-id" = %"8e9e05c52164694d",
//!         "added-peer-peer-urls" = json(&urls).as_field(),
//!         "added member"
//!     );
//! });
//! # Ok::<(), ferrod_logging::Error>(())
//! ```
//!
//! Fields have etcd's names in kebab case, written as quoted keys:
//!
//! - Strings, numbers and booleans keep their JSON types; `%value` and `?value` become strings.
//! - Lists and other structured values go through [`json`].
//! - Durations are shown as Go shows them: `%GoDuration::from(took)`, with the type from
//!   `ferrod-gotext`.
//! - An event with a `target` of one word has this word as its `logger`:
//!   `info!(target: "raft", ..)`.
//! - A text that takes time to make goes through [`lazy`], if the event can be frequent.
//! - Input from outside goes through [`excerpt`]. Any field is cut off after 16 KiB.
//! - [`fatal!`] logs at level `fatal`; the caller then ends the process.
//! - A [`DeferredEvent`] stores an event until the log has started.

mod deferred_event;
mod escape;
mod excerpt;
mod heading;
mod journal;
mod layer;
mod level;
mod line;
mod output;
mod queue;
mod rotation;
mod sampler;
mod settings;
mod sink;
mod terminal;
mod timestamp;
mod value;

pub use deferred_event::DeferredEvent;
pub use excerpt::{excerpt, shortened};
pub use layer::LogLayer;
pub use level::Level;
pub use output::{LineWriter, time_text};
pub use rotation::Rotation;
pub use settings::{LogFormat, LogSettings, Output};
pub use sink::{Error, Log, start};
pub use value::{Json, error_chain, json, lazy};

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::terminal::tell_person;
}

/// Logs at level `fatal`, with the syntax of `tracing::error!`. The caller ends the process.
#[macro_export]
macro_rules! fatal {
    ($($event:tt)+) => {
        tracing::error!("level" = "fatal", $($event)+)
    };
}
