//! Tells the authorization path that this node is up to date.
//!
//! An idle cluster decides nothing, so the ledger's age can't show whether the node is cut off. The status messages of
//! its peers can.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use althing::authorization::Installation;
use althing::ledger::LedgerOptions;
use althing::ledger::clock::system_time;
use althing::replay::UncheckedSignatures;
use althing::{Ledger, LedgerError, NodeId, State, Timestamp};

const INTERVAL: Duration = Duration::from_secs(1);

/// Anyone can invent peers, so only the most recent ones are kept.
const MAX_PEERS: usize = 1_024;

/// The heights that this node and its peers last announced.
#[derive(Debug, Default)]
pub(super) struct Announcements(Mutex<Heights>);

#[derive(Debug, Default)]
struct Heights {
    own: u64,
    peers: BTreeMap<String, (Timestamp, u64)>,
}

impl Announcements {
    fn heights(&self) -> MutexGuard<'_, Heights> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn sent(&self, height: u64) {
        self.heights().own = height;
    }

    pub(super) fn received(&self, peer: String, height: u64, at: Timestamp) {
        let peers = &mut self.heights().peers;
        peers.insert(peer, (at, height));
        if peers.len() > MAX_PEERS {
            let oldest = peers.values().min().copied();
            peers.retain(|_, heard| Some(*heard) != oldest);
        }
    }

    /// The last time at which more than two thirds of the weight had decided no more than this node. Peers don't prove
    /// which members they are, so they count as the lightest ones.
    fn quorum_at(&self, me: NodeId, state: &State, now: Timestamp) -> Option<Timestamp> {
        let heights = self.heights();
        let level = heights
            .peers
            .values()
            .filter(|(_, height)| *height <= heights.own);
        let mut times: Vec<Timestamp> = level.map(|(at, _)| *at).collect();
        times.sort_unstable();
        let others = state.members.iter().filter(|(node, _)| *node != me);
        let mut weights: Vec<u64> = others.map(|(_, member)| member.weight.get()).collect();
        weights.sort_unstable();
        let own = state
            .members
            .present(me)
            .map_or(0, |member| member.weight.get());
        let mut heard = 0;
        let mut nodes = std::iter::once((now, own)).chain(times.into_iter().rev().zip(weights));
        nodes.find_map(|(at, weight)| {
            heard += u128::from(weight);
            (heard * 3 > u128::from(state.members.total_weight()) * 2).then_some(at)
        })
    }

    /// Keeps confirming the quorum of the node in `dir`, until the engine drops these announcements.
    pub(super) fn report(self: &Arc<Self>, dir: &Path, me: NodeId) -> Result<(), LedgerError> {
        // The node verified every entry that it wrote.
        let options = LedgerOptions {
            verifier: Arc::new(UncheckedSignatures),
            ..LedgerOptions::default()
        };
        let ledger = match Ledger::open_with(dir, options) {
            // An engine can run without a ledger, and then answers no checks.
            Err(error) if error.code() == "ledger.not-found" => return Ok(()),
            opened => opened?,
        };
        let local = Installation::at(dir);
        let announcements = Arc::downgrade(self);
        thread::Builder::new()
            .name("quorum".into())
            .spawn(move || {
                while let Some(announcements) = announcements.upgrade() {
                    if let Ok(view) = ledger.view()
                        && let Some(at) = announcements.quorum_at(me, &view.state, system_time())
                    {
                        // If this fails, answers age, and that is reported.
                        let _ = local.confirm_quorum(at);
                    }
                    thread::sleep(INTERVAL);
                }
            })?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use althing::testing::TestGroup;

    #[test]
    fn the_quorum_is_as_old_as_the_last_peer_that_it_needs() {
        let at = |micros| Timestamp::from_micros(micros).unwrap();
        let heard = Announcements::default();
        let quorum = |weights: &[u64]| {
            let group = TestGroup::of(weights);
            heard.quorum_at(group.id(0), &group.state, at(9))
        };
        heard.sent(5);
        heard.received("level".into(), 5, at(1));
        heard.received("ahead".into(), 6, at(2));
        assert_eq!((quorum(&[1]), quorum(&[1; 3])), (Some(at(9)), None));
        heard.sent(6);
        assert_eq!(
            (quorum(&[1; 4]), quorum(&[1, 2, 1, 1])),
            (Some(at(1)), None)
        );
    }
}
