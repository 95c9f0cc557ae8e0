//! `backup retire`: declares that the cluster of a line is gone.

use ferrod_archive::Target;

use super::reading;
use crate::cli::BackupRetire;
use crate::command::text;
use crate::{Error, Terminal};

pub(super) fn run(args: &BackupRetire, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let selector = reading::selector(args.generation, args.branch.as_deref())?;
    let is_explicit = selector.is_explicit() || args.bucket.cluster_id.is_some();
    let ([url], true) = (args.words.as_slice(), is_explicit) else {
        return Err(Error::bad_arguments(
            "backup retire expects one argument <url>, and --cluster-id, --generation or --branch",
        ));
    };
    let archive = reading::open(&text(url), &args.bucket)?;
    let (found, named) = reading::clusters(&archive, &args.bucket)?;
    let descent = archive.descent(archive.choose_cluster(&found, named, None)?.cluster)?;
    let mut tips = descent.tips();
    if selector.is_explicit() {
        let head = archive.choose(&descent, &selector, Target::Newest)?;
        if !tips.contains(&head) {
            return Err(Error::Failed(format!(
                "the cluster of generation {} has gone on in a later one: see `backup list`, and name its last",
                head.number
            )));
        }
        tips = vec![head];
    }
    let mut kept = Vec::new();
    for &cluster in &found {
        kept.extend(archive.descent(cluster)?.kept_tips());
    }
    if kept.iter().all(|tip| tips.contains(tip)) {
        return Err(Error::Failed(
            "this is the only line that is not retired: wait until its successor has a backup at this URL. A line that was retired by mistake can still be restored by name".to_owned(),
        ));
    }
    for tip in tips {
        archive.retire(descent.log_end(tip))?;
        terminal.say(format_args!(
            "Retired: {}. Until its files are removed, --cluster-id {:x} {} restores it",
            descent.describe(tip),
            tip.cluster,
            descent.flag(tip)
        ))?;
    }
    for cluster in found {
        let descent = archive.descent(cluster)?;
        for tip in descent.active_tips() {
            let line = descent.describe(tip);
            terminal.say(format_args!(
                "Restores and standbys may now take cluster {cluster:x}, {line}"
            ))?;
        }
    }
    Ok(())
}
