//! What `cluster init` and `cluster recover` print.

use std::io::{self, Write};

use serde::{Deserialize, Serialize};

use super::{Printable, Style};

/// The response of a member, which has asked all others.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ClusterReport {
    pub(crate) outcome: ClusterOutcome,
    message: String,
    members: Vec<MemberStanding>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClusterOutcome {
    Done,
    /// The same request may succeed later.
    Waiting,
    /// A member acts.
    Begun,
    /// There is a leader, but not all voters yet.
    Growing,
    #[serde(other)]
    Refused,
}

#[derive(Debug, Serialize, Deserialize)]
struct MemberStanding {
    name: String,
    url: String,
    standing: String,
}

impl ClusterReport {
    /// In place of a response.
    pub(crate) fn without_members(outcome: ClusterOutcome, message: String) -> ClusterReport {
        ClusterReport {
            outcome,
            message,
            members: Vec::new(),
        }
    }

    pub(crate) fn message(&self) -> String {
        harmless(&self.message)
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(
            self.outcome,
            ClusterOutcome::Waiting | ClusterOutcome::Refused
        )
    }
}

impl Printable for ClusterReport {
    fn simple(&self, _: &Style, out: &mut dyn Write) -> io::Result<()> {
        for MemberStanding {
            name,
            url,
            standing,
        } in &self.members
        {
            writeln!(out, "{}", harmless(&format!("{name} at {url}: {standing}")))?;
        }
        // Otherwise the message is the error.
        if !self.has_failed() {
            writeln!(out, "{}", self.message())?;
        }
        Ok(())
    }

    fn json(&self, _: &Style) -> impl Serialize {
        self
    }
}

/// The text comes from a server, and goes to a terminal.
fn harmless(text: &str) -> String {
    text.replace(|c: char| c.is_control() && c != '\n', " ")
}
