//! The code blocks of a page in `docs/`, which a scenario follows.

use anyhow::{Result, anyhow};
use ferrod_harness::binaries::workspace;

/// The text of a page.
pub(crate) struct Page(String);

impl Page {
    pub(crate) fn read(name: &str) -> Result<Page> {
        let path = workspace().join("docs").join(name);
        Ok(Page(std::fs::read_to_string(path)?))
    }

    /// The code blocks below a heading, whose number the caller knows.
    pub(crate) fn blocks<const N: usize>(&self, heading: &str) -> Result<[String; N]> {
        let sections = self.0.trim_start_matches("# ").split("\n## ");
        let section = { sections }.find(|section| section.starts_with(&format!("{heading}\n")));
        let section = section.unwrap_or_default();
        let mut blocks = Vec::new();
        // Outside and inside of blocks, in turns.
        for block in section.split("\n```").skip(1).step_by(2) {
            let (_language, text) = block.split_once('\n').unwrap_or_default();
            blocks.push(format!("{text}\n"));
        }
        let found = blocks.len();
        let blocks = <[String; N]>::try_from(blocks);
        blocks.map_err(|_| anyhow!("{heading:?} has {found} code blocks instead of {N}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_the_blocks_that_the_scenarios_need() {
        let page = Page(
            "# A\n\n## B\n\nText:\n\n```sh\na\nb\n```\n\nMore:\n\n```yaml\nc\n```\n\n## C\n"
                .to_owned(),
        );
        assert_eq!(page.blocks("B").unwrap(), ["a\nb\n", "c\n"]);
        assert_eq!(page.blocks::<0>("C").unwrap(), [""; 0]);
        assert_eq!(page.blocks::<0>("A").unwrap(), [""; 0]);
        assert!(page.blocks::<1>("B").is_err());
    }
}
