//! The kinds of chains that Go admits and ferrod refuses.
//!
//! The generator notes which of them it has put into a chain. A refusal is excused only by such a
//! note, and only if its reason fits.

use anyhow::{Result, ensure};
use ferrod_harness::binaries;
use ferrod_tls::Distrust;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Difference {
    ShortKey,
    UnusedKey,
    OldWithExtensions,
    LaxEncoding,
    OddUri,
    QuotedMail,
    MappedAddress,
    HostBits,
}

/// Each kind, with words from its row in `docs/tls.md`.
const DOCUMENTED: [(Difference, &str); 8] = [
    (Difference::ShortKey, "RSA key of fewer than 2048 bits"),
    (Difference::UnusedKey, "that the chain does not need"),
    (
        Difference::OldWithExtensions,
        "version 1 or 2 with extensions",
    ),
    (Difference::LaxEncoding, "not in strict DER"),
    (Difference::OddUri, "URI whose host"),
    (Difference::QuotedMail, "mail address with quotes"),
    (Difference::MappedAddress, "::ffff:"),
    (Difference::HostBits, "written with host bits"),
];

impl Difference {
    pub(super) fn explains(self, refusal: &Distrust) -> bool {
        let flaw = match refusal {
            Distrust::Invalid { reason } => reason,
            _ => "",
        };
        let is_malformed = *refusal == Distrust::Malformed || flaw.contains("strict DER");
        let is_constraint = matches!(refusal, Distrust::Constraint { .. });
        match self {
            Difference::ShortKey | Difference::UnusedKey => {
                matches!(refusal, Distrust::UnsupportedKey { .. })
            }
            Difference::OldWithExtensions => {
                is_malformed || flaw.contains("not of X.509 version 3")
            }
            Difference::LaxEncoding => is_malformed,
            Difference::OddUri => is_constraint || flaw.contains("URI"),
            Difference::QuotedMail => is_constraint || flaw.contains("name constraint"),
            Difference::MappedAddress | Difference::HostBits => is_constraint,
        }
    }
}

pub(super) fn check_docs() -> Result<()> {
    let page = std::fs::read_to_string(binaries::workspace().join("docs/tls.md"))?;
    for (difference, words) in DOCUMENTED {
        ensure!(
            page.contains(words),
            "docs/tls.md does not list {difference:?}"
        );
    }
    Ok(())
}
