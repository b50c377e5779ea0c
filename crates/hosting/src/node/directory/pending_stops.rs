//! Adds statements to the pending stops, and judges those again.

use crate::node::directory::Directory;
use crate::protocol::facts::Facts;
use crate::protocol::statements::may_be_stop;
use crate::store::queue;
use althing::{Command, Digest};

impl Directory {
    /// Adds the stops and ballots among `commands` to the pending stops, where they count at once. `complete` names
    /// those for which the sender has a verdict. Returns whether any was new.
    pub(in crate::node) fn pool(&self, commands: &[Command], complete: &[Digest]) -> bool {
        let Ok(view) = self.latest_view() else {
            return false;
        };
        if !commands.iter().any(|it| may_be_stop(it, &view.state)) {
            return false;
        }

        let facts = Facts::new(&view.state, self.ledger.now());
        queue::change_stops(self.dir(), facts, |queue| {
            queue.receive(commands, complete, facts)
        })
    }

    /// Judges the pending stops against the ledger as it is now.
    pub(in crate::node) fn refresh_stops(&self) {
        if let Some(view) = self.ledger.last_view()
            && queue::has_stops(self.dir(), &view.state)
        {
            queue::change_stops(
                self.dir(),
                Facts::new(&view.state, self.ledger.now()),
                |_| {},
            );
        }
    }
}
