//! Intercepts the requests of real nodes, to simulate partitions and a dishonest first host.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use althing::chain::line::Line;
use althing::{Checkpoint, Command};
use parking_lot::Mutex;

use crate::machines::{Faults, Wire};
use crate::network::MemberSet;

pub(crate) struct Tap {
    pub(super) sides: Mutex<Vec<MemberSet>>,
    /// Whether the first member attacks. Its server then answers no peers.
    pub(super) is_attacking: AtomicBool,
    /// The commands that the dishonest host has accepted, with their senders. The world passes them to the adversaries
    /// later, because those borrow from the caller and can't be stored here.
    pub(super) accepted: Mutex<Vec<(usize, Command)>>,
    /// The older head that the dishonest host signs for each member from whom it hides entries.
    pub(super) hidden: Mutex<BTreeMap<usize, Checkpoint>>,
}

impl Tap {
    pub(super) fn attacks(&self) -> bool {
        self.is_attacking.load(SeqCst)
    }

    fn older_head(wire: &Wire<Self>) -> Option<Checkpoint> {
        let hidden = wire.network.hidden.lock();
        hidden.get(&wire.from).filter(|_| wire.to == 0).cloned()
    }
}

impl Faults for Tap {
    fn separates(&self, from: usize, to: usize) -> bool {
        !self.sides.lock()[from].contains(to)
    }

    fn delivers_reply(wire: &Wire<Self>) -> bool {
        wire.network.await_deadlines(wire.to);
        true
    }

    fn omits(wire: &Wire<Self>, command: &Command) -> bool {
        let omits = wire.network.attacks() && wire.to == 0;
        if omits {
            wire.network
                .accepted
                .lock()
                .push((wire.from, command.clone()));
        }
        omits
    }

    fn relays(wire: &Wire<Self>) -> bool {
        !wire.network.attacks() || (wire.to != 0 && wire.from != 0)
    }

    fn shown_lines(wire: &Wire<Self>, mut lines: Vec<u8>) -> Vec<u8> {
        if let Some(shown) = Self::older_head(wire) {
            lines.truncate(whole_batches(&lines, shown.head().tree.size).0);
        }
        lines
    }

    fn shown_checkpoint(wire: &Wire<Self>, checkpoint: Checkpoint) -> Checkpoint {
        Self::older_head(wire).unwrap_or(checkpoint)
    }
}

/// Returns the length in bytes of the complete batches in `lines` up to entry `last`, and their last entry's number.
pub(super) fn whole_batches(lines: &[u8], last: u64) -> (usize, Option<u64>) {
    let (mut read, mut whole) = (0, (0, None));
    for raw in lines.split(|byte| *byte == b'\n') {
        let Some(line) = Line::decode(raw).ok().filter(|line| line.seq <= last) else {
            break;
        };
        read += raw.len() + 1;
        if line.batch.is_last() {
            whole = (read, Some(line.seq));
        }
    }
    whole
}
