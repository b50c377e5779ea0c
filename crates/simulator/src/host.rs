//! The simulated host of rules mode, which writes and serves the ledger. A two-faced host serves two histories.

use std::sync::Arc;

use althing::rules::DatedEvent;
use althing::rules::event::Consensus;
use althing::rules::evidence::SignedHead;
use althing::{Command, Entry, Event};

use crate::promise::{Checker, Promise, is_in_time};
use crate::replica::{Replica, entry_after};
use crate::scenario::Behaviour;
use crate::setup::Mode;
use crate::witness::{Heard, is_signed_by_host, signed_head};
use crate::world::World;

/// New entries, and a head that the host has signed.
pub(crate) type News = (Vec<Arc<Entry>>, SignedHead);

impl<'s> World<'s> {
    /// Returns whether the host keeps a single history. It may still be dishonest as a member.
    pub(crate) fn has_honest_host(&self) -> bool {
        self.members[0].behaviour != Behaviour::TwoFaced
    }

    /// Lets the host record the events that are due. A two-faced host forks its ledger by day 2.
    pub(crate) fn look_after_ledger(&mut self) {
        let begins = self.day() >= 2 || self.random.below(5) == 0;
        if begins && !self.has_honest_host() && self.other_face.is_none() {
            self.other_face = Some(self.members[0].replica.clone());
        }
        let (now, checker) = (self.now, &mut self.checker);
        let faces = [&mut self.members[0].replica].into_iter();
        for ledger in faces.chain(&mut self.other_face) {
            ledger.settle(now, &mut |before, entry| checker.see(before, entry));
        }
    }

    /// The history that the host shows to a member. The checker is returned too, so that both can be borrowed at once.
    fn face(&mut self, member: usize) -> (&mut Replica, &mut Checker<'s>) {
        let history = match &mut self.other_face {
            Some(other) if member % 2 == 1 => other,
            _ => &mut self.members[0].replica,
        };
        (history, &mut self.checker)
    }

    pub(crate) fn history_for(&self, member: usize) -> &Replica {
        let other = self.other_face.as_ref().filter(|_| member % 2 == 1);
        other.unwrap_or(&self.members[0].replica)
    }

    /// Lets the host record a command and the events that follow from it.
    pub(crate) fn record(&mut self, from: usize, command: &Command) {
        if self.mode == Mode::Host {
            return self.record_at(0, command);
        }

        let (now, is_honest) = (self.now, self.has_honest_host());
        let (ledger, checker) = self.face(from);
        let ballot = match command {
            Command::Vote(ballot) if is_honest => Some(ballot),
            _ => None,
        };
        let counting = ballot.filter(|it| is_in_time(&ledger.state.settled(now), it, now));

        let mut watch = |before: &_, entry: &_| checker.see(before, entry);
        let outcome = ledger.submit(command, now, &mut watch);
        if let Some(ballot) = counting {
            checker.check_last_word(&ledger.state, ballot, &outcome);
        }

        if let Err(refusal) = outcome {
            self.count_refusal(refusal.code(), &refusal);
            // A refused ballot may conflict with a recorded one, which would be evidence of equivocation.
            let heard = ballot.map(|ballot| Heard::Ballot(ballot.clone()));
            self.listen(0, heard.as_slice());
        }
    }

    /// Returns the entries that the host shows to a member that already has `known` entries.
    pub(crate) fn news(&self, member: usize, known: usize) -> News {
        let (host, now) = (self.members[0].key().clone(), self.now);
        let (history, visible) = (self.history_for(member), self.visible(member, known));
        let entries = history.entries.iter().take(visible).skip(known).cloned();
        (
            entries.collect(),
            signed_head(history, visible as u64, &host, now),
        )
    }

    /// Like [`Self::news`], but a two-faced host sometimes appends a fabricated decision.
    pub(crate) fn embellished_news(&mut self, member: usize, known: usize) -> News {
        let makes_up = !self.has_honest_host() && self.random.below(5) == 0;
        let (mut entries, head) = self.news(member, known);
        let at = self.now;
        let (history, _) = self.face(member);
        let total = history.state.members.total_weight();
        if let Some(vote) = history.state.proposals.open().next().filter(|_| makes_up) {
            let event = Event::ConsensusReached(Consensus {
                approve: total,
                proposal_id: vote.id,
                reject: 0,
                shortfalls: Vec::new(),
                total,
            });
            let made_up = entry_after(history.head(), DatedEvent { at, event });
            entries.push(Arc::new(made_up));
        }
        (entries, head)
    }

    /// Lets a member verify and apply the entries from the host, and store the signed head if it matches.
    pub(crate) fn follow(&mut self, member: usize, (entries, head): News) {
        let is_honest = self.has_honest_host();
        let (member, checker) = (&mut self.members[member], &mut self.checker);
        for entry in entries {
            if entry.seq != member.replica.head().seq + 1 {
                continue;
            }
            let mut watch = |before: &_, entry: &_| checker.see(before, entry);
            if !member.replica.follow(&entry, &mut watch) {
                *self.refusals.entry("replay.illegal").or_default() += 1;
                let found = || format!("{} refuses entry {}", member.name, entry.seq);
                checker.require(!is_honest, Promise::SameState, found);
                break;
            }
        }

        let tree = member.replica.tree(head.size);
        let is_own = tree.is_some_and(|tree| tree.root == head.root);
        if is_own && is_signed_by_host(&head, &member.replica.state) {
            member.shown = Some(head);
        }
    }
}
