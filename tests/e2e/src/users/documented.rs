//! The configurations in the documentation, which the scenarios use.

use anyhow::{Context, Result, ensure};
use ferrod_harness::Cluster;
use ferrod_harness::binaries;

/// The languages of blocks that are configurations.
const LANGUAGES: [&str; 3] = ["text", "ini", "yaml"];

/// The first configuration on a page, with the addresses of this cluster, and with further
/// replacements for what only this machine knows.
///
/// # Errors
/// If the page does not contain it, or not what is to be replaced.
pub(super) fn configuration(
    page: &str,
    cluster: &Cluster,
    replacements: &[(&str, &str)],
) -> Result<String> {
    let path = binaries::workspace().join("docs").join(page);
    let text = std::fs::read_to_string(path)?;
    // Every other piece is the inside of a block, and begins with its language.
    let blocks = text.split("```").skip(1).step_by(2);
    let mut blocks = blocks.filter_map(|block| block.split_once('\n'));
    let (_, block) = blocks
        .find(|(language, _)| LANGUAGES.contains(language))
        .with_context(|| format!("no configuration in {page}"))?;

    let mut configuration = block.to_owned();
    let mut replace = |old: &str, new: &str| {
        ensure!(configuration.contains(old), "{old} is not in {page}");
        configuration = configuration.replace(old, new);
        Ok(())
    };
    for (old, new) in replacements {
        replace(old, new)?;
    }
    // Without a member's address, the software has one of its own on this machine.
    if block.contains("10.0.0.1:2379") {
        for member in cluster.members().take(3) {
            let address = format!("127.0.0.1:{}", cluster.setup(member).client_port());
            replace(&format!("10.0.0.{}:2379", member + 1), &address)?;
        }
    }
    Ok(configuration)
}
