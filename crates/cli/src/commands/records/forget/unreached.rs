//! The places that an erasure has not reached, as far as this machine knows of them.

use std::path::PathBuf;

use serde::Serialize;

use crate::commands::records::RecordsOwnerArgs;
use crate::commands::records::verify::owners;
use crate::error::CliError;
use crate::session::CliSession;
use althing::records::{Completeness, RecordLog};
use althing::values::slug::Slug;
use althing_views::layout::plural;

#[derive(Default, Serialize)]
pub(super) struct Unreached {
    /// The member's other anchored logs; `None` if the ledger can't be read.
    other_logs: Option<Vec<Slug>>,
    /// The records in this user's Python spool, whether they are waiting or were refused.
    spooled: u64,
}

impl Unreached {
    /// The erasure is done by now, so nothing here may fail it.
    pub(super) fn find(dirs: &[PathBuf], session: &CliSession) -> Self {
        let mut spool = Completeness::default();
        RecordLog::at(session.ledger_dir()).count_spool(session.memory().dir(), &mut spool);
        Self {
            other_logs: other_logs(dirs, session).ok(),
            spooled: spool.waiting + spool.refused,
        }
    }

    pub(super) fn sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        match &self.other_logs {
            Some(logs) => sentences.extend(logs.iter().map(|log| {
                format!(
                    "Nothing was erased in your other log `{log}`. Run this command on its machine too, or add \
                     --also DIR."
                )
            })),
            None => sentences.push(
                "The ledger can't be read, so it is unknown whether you have other logs.".to_owned(),
            ),
        }
        if self.spooled > 0 {
            sentences.push(format!(
                "The Python package's spool holds {}. This person's calls there are erased, but follow-ups stay in \
                 plain text until they are delivered, or you delete them from `spool/*/refused` in the state directory.",
                plural(usize::try_from(self.spooled).unwrap_or(usize::MAX), "record")
            ));
        }
        sentences
    }
}

fn other_logs(dirs: &[PathBuf], session: &CliSession) -> Result<Vec<Slug>, CliError> {
    // An erasure must not wait for the host.
    let state = session.view_for_lookups()?.state;
    let owners = owners(&state, &RecordsOwnerArgs::default(), session)?;
    let logs = owners.iter().filter_map(|node| state.records.get(node));
    let mut names = Vec::from_iter(logs.flat_map(|logs| logs.keys()).cloned());
    for dir in dirs {
        let own = RecordLog::at(dir).own_anchors(&state, &owners)?;
        names.retain(|name| own.iter().all(|anchor| anchor.log != *name));
    }
    Ok(names)
}
