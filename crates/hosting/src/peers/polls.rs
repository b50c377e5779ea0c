//! The polls that are waiting at this server, and the replies to its own polls that are being processed.

use std::collections::BTreeSet;

use althing::{Digest, NodeId};
use parking_lot::{Condvar, Mutex};

/// The sender of each waiting poll: a member, or `None` for a replica with a token.
#[derive(Debug, Default)]
pub(crate) struct OpenPolls(Mutex<Vec<Option<NodeId>>>);

/// Counts a poll as waiting, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct OpenPoll<'a> {
    polls: &'a OpenPolls,
    sender: Option<NodeId>,
}

impl OpenPolls {
    pub(crate) fn open(&self, sender: Option<NodeId>) -> OpenPoll<'_> {
        self.0.lock().push(sender);
        OpenPoll {
            polls: self,
            sender,
        }
    }

    pub(crate) fn members(&self) -> Vec<NodeId> {
        let members: BTreeSet<_> = self.0.lock().iter().flatten().copied().collect();
        members.into_iter().collect()
    }

    /// Returns whether anyone is waiting here who is not among the members `served`.
    pub(crate) fn has_others_than(&self, served: &BTreeSet<NodeId>) -> bool {
        let is_served = |sender: &Option<NodeId>| sender.is_some_and(|it| served.contains(&it));
        !self.0.lock().iter().all(is_served)
    }
}

impl Drop for OpenPoll<'_> {
    fn drop(&mut self) {
        let mut senders = self.polls.0.lock();
        if let Some(index) = senders.iter().position(|it| *it == self.sender) {
            senders.swap_remove(index);
        }
    }
}

/// The tags of the statements that are being received. Every peer sends the same ones, which should be verified once.
#[derive(Default)]
pub(crate) struct Arrivals {
    tags: Mutex<BTreeSet<Digest>>,
    has_ended: Condvar,
}

/// One thread's turn to receive some statements, until it is dropped.
pub(crate) struct Turn<'a>(&'a Arrivals, Digest);

impl Arrivals {
    /// Waits while another thread is receiving the same statements. Different statements never wait for each other.
    pub(crate) fn take_turn(&self, tag: Digest) -> Turn<'_> {
        let mut tags = self.tags.lock();
        self.has_ended
            .wait_while(&mut tags, |tags| tags.contains(&tag));
        tags.insert(tag);
        Turn(self, tag)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.tags.lock().remove(&self.1);
        self.0.has_ended.notify_all();
    }
}
