//! What `log` needs to know of a ledger, even of one that this version's rules reject.

use std::sync::Arc;

use super::each_line;
use crate::error::CliError;
use crate::filling::entries_of;
use althing::chain::line::Line;
use althing::internal::ledger::Pager;
use althing::internal::storage::LedgerReader;
use althing::rules::Constitution;
use althing::{Entry, Event, State};

/// A ledger whose hash chain is intact.
pub struct IntactHistory {
    pub entries: u64,
    /// The state after the last entry; `None` if this version can't read the founding.
    pub state: Option<Arc<State>>,
}

impl IntactHistory {
    /// Applies every entry that this version can read, without checking it.
    pub(super) fn without_rules(reader: &LedgerReader) -> Result<Self, CliError> {
        let mut state = None::<State>;
        let mut pager = Pager::temporary();
        each_line(reader, |raw| {
            let line = Line::decode(raw).ok();
            let Some(entry) = line.and_then(|line| Entry::read(&line).ok()) else {
                return Ok(true);
            };
            if let Some(state) = &mut state {
                state.apply(entry.timestamp, &entry.event);
                if let Some(paged) = pager.after_entry(state) {
                    *state = paged;
                }
            } else if let Event::LedgerCreated(genesis) = &entry.event {
                let rules = Constitution::default();
                state = Some(State::founded(&genesis.statement, entry.timestamp, rules));
            }
            Ok(true)
        })?;
        Ok(Self {
            entries: entries_of(reader),
            state: state.map(Arc::new),
        })
    }
}
