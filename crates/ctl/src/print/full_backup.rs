//! What `backup now` prints.

use std::io::{self, Write};

use ferrod_client::proto::backup::FullBackup;
use ferrod_gotext::{format_size, quote};
use serde::Serialize;

use super::{Printable, Style};

impl Printable for FullBackup {
    fn simple(&self, _: &Style, out: &mut dyn Write) -> io::Result<()> {
        writeln!(
            out,
            "Wrote and read back a full backup of revision {} at {}, generation {}, {}",
            self.revision,
            quote(self.url.as_bytes()),
            self.generation,
            format_size(self.bytes)
        )
    }

    fn json(&self, _: &Style) -> impl Serialize {
        serde_json::json!({
            "url": self.url,
            "generation": self.generation,
            "revision": self.revision,
            "bytes": self.bytes,
        })
    }
}
