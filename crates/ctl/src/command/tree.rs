//! `tree`.

use ::bytes::Bytes;
use ferrod_client::Client;

use super::bytes;
use crate::Error;
use crate::cli::Tree;
use crate::directories::{DirectorySize, Listing, directory, short_name, usage, usage_of_part};
use crate::print::size;
use crate::session::{Session, Timeout};

/// Prints a directory, or the root, with what is below it.
pub(super) async fn run(args: Tree, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let mut words = args.words.into_iter();
    let root = directory(words.next().map(|word| bytes(word).to_vec()));
    if words.next().is_some() {
        return Err(Error::bad_arguments("tree takes at most one directory"));
    }
    let (client, _) = session.client(Timeout::FlagOrEnvironment).await?;
    let name = match root.is_empty() {
        true => "all keys".to_owned(),
        false => short_name(&root, &Bytes::new()),
    };
    let mut drawing = Drawing {
        client,
        limit: usize::try_from(args.limit).unwrap_or(usize::MAX),
        lines: Vec::new(),
        indent: String::new(),
    };
    drawing.directory(name, root, args.depth).await?;
    for line in drawing.lines {
        session.terminal.say(line)?;
    }
    Ok(())
}

/// A tree that is drawn from top to bottom.
struct Drawing {
    client: Client,
    /// Entries that are shown of each directory.
    limit: usize,
    lines: Vec<String>,
    /// The lines of the levels above, on the left.
    indent: String,
}

impl Drawing {
    /// Draws a directory with so many levels below it. Returns its size, which is the sum of its
    /// entries if they are drawn: an estimate of its own could contradict theirs.
    async fn directory(
        &mut self,
        label: String,
        name: Bytes,
        depth: i64,
    ) -> Result<DirectorySize, Error> {
        let line = self.lines.len();
        self.lines.push(String::new());
        let size = match depth {
            ..=0 => usage(&self.client, &name).await?,
            _ => self.entries(&name, depth).await?,
        };
        self.lines[line] = labelled(&label, size);
        Ok(size)
    }

    /// Draws the entries of a directory, and returns the size of all, also of those beyond the
    /// limit.
    async fn entries(&mut self, parent: &Bytes, depth: i64) -> Result<DirectorySize, Error> {
        let client = self.client.clone();
        let mut level = Listing::new(&client, parent.clone());
        let mut next = level.next().await?;
        let (mut shown, mut total) = (0, DirectorySize::default());
        // The first key that is not in the total yet. Keys between two directories are measured
        // together.
        let mut unmeasured: Option<Bytes> = None;
        while let Some(entry) = next {
            if shown == self.limit {
                self.lines.push(format!("{}└── …", self.indent));
                unmeasured.get_or_insert(entry.name);
                break;
            }
            shown += 1;
            next = level.next().await?;
            let (branch, below) = match next {
                Some(_) => ("├── ", "│   "),
                None => ("└── ", "    "),
            };
            let label = format!("{}{branch}{}", self.indent, short_name(&entry.name, parent));
            if !entry.is_directory {
                self.lines.push(label);
                unmeasured.get_or_insert(entry.name);
                continue;
            }
            if let Some(low) = unmeasured.take() {
                total.include(usage_of_part(&client, parent, &low, Some(&entry.name)).await?);
            }
            self.indent.push_str(below);
            total.include(Box::pin(self.directory(label, entry.name, depth - 1)).await?);
            self.indent.truncate(self.indent.len() - below.len());
        }
        if let Some(low) = unmeasured {
            total.include(usage_of_part(&client, parent, &low, None).await?);
        }
        Ok(total)
    }
}

fn labelled(name: &str, usage: DirectorySize) -> String {
    let noun = if usage.keys == 1 { "key" } else { "keys" };
    format!("{name}  {} {noun}, {}", usage.keys, size(usage))
}
