//! When the wait after a restore ends.
//!
//! A restored installation allows nothing and signs no checkpoint until two things hold. Its ledger has every entry
//! that it is known to have seen, and the installations that could know of later entries have confirmed, after the
//! restore, that there are none. A replica needs that confirmation from the host, and a host from its peers.
//!
//! The current role counts, so an election changes whom an installation waits for, but never ends the wait. Only the
//! operator can end it early.

use std::fmt;

use althing::authorization::Fault;

pub(crate) const HINT: &str = Fault::Restored.hint();

/// What a restored installation knows now.
#[derive(Debug)]
pub(crate) struct WaitFacts {
    /// The number of entries that its journal or pinned head shows, if its ledger does not contain them.
    pub(crate) missing: Option<u64>,
    pub(crate) heard: Heard,
}

/// What a restored installation has heard from others since the restore.
#[derive(Debug)]
pub(crate) enum Heard {
    /// On a replica: the dates of the host's signatures in the previous sync and in this one.
    ///
    /// A waiting host signs nothing, but a relay or an earlier release passes old signatures on. Only a date that
    /// advances shows that the host is signing now. Both dates are by the host's clock, so skew does not matter.
    Host { previous: Option<u64>, latest: u64 },
    /// On a host: its peers by name.
    Peers(Vec<(String, PeerReport)>),
}

/// What a peer has reported about the length of the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PeerReport {
    Silent,
    /// It has seen this many entries, and the host's ledger does not contain them all.
    Ahead(u64),
    NothingLater,
}

/// Something that the installation still waits for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    Entries(u64),
    Host,
    SilentPeer(String),
    PeerAhead(String, u64),
}

/// Lists what the installation still waits for. The wait is over when the list is empty.
pub(crate) fn awaited(facts: WaitFacts) -> Vec<Awaited> {
    let mut awaited = Vec::from_iter(facts.missing.map(Awaited::Entries));
    match facts.heard {
        Heard::Host { previous, latest } => {
            if previous.is_none_or(|previous| latest <= previous) {
                awaited.push(Awaited::Host);
            }
        }
        Heard::Peers(peers) => {
            for (name, report) in peers {
                match report {
                    PeerReport::Silent => awaited.push(Awaited::SilentPeer(name)),
                    PeerReport::Ahead(entries) => awaited.push(Awaited::PeerAhead(name, entries)),
                    PeerReport::NothingLater => {}
                }
            }
        }
    }
    awaited
}

/// Advises a host that was elected during its wait how to recover without loss. Its election took the place of the
/// entries that it lacks, so no peer can return them, but the peer that has the most entries can be elected next.
pub(crate) fn failover_advice(awaited: &[Awaited]) -> Option<String> {
    let ahead = awaited.iter().filter_map(|awaited| match awaited {
        Awaited::PeerAhead(name, entries) => Some((entries, name)),
        _ => None,
    });
    let (_, name) = ahead.max()?;
    Some(format!(
        "if {name} still has its entries, electing it loses nothing: run `althing host stand` there and `althing host \
         sign` at the other members, and both again if signing fails with host.promised"
    ))
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Entries(entries) => {
                write!(f, "the entries up to {entries}, which it had seen before")
            }
            Self::Host => f.write_str("a new checkpoint from the host"),
            Self::SilentPeer(name) => f.write_str(name),
            Self::PeerAhead(name, entries) => write!(f, "{name}, which has seen {entries} entries"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Awaited::{Entries, Host, PeerAhead, SilentPeer};
    use super::*;

    #[test]
    fn a_replica_waits_for_its_entries_and_for_a_signature_that_advances() {
        for (missing, previous, latest, expected) in [
            (None, None, 100, vec![Host]),
            (None, Some(100), 100, vec![Host]),
            (None, Some(100), 99, vec![Host]),
            (None, Some(100), 101, vec![]),
            (Some(11), Some(100), 101, vec![Entries(11)]),
            (Some(11), None, 101, vec![Entries(11), Host]),
        ] {
            let heard = Heard::Host { previous, latest };
            assert_eq!(awaited(WaitFacts { missing, heard }), expected);
        }
    }

    #[test]
    fn the_peer_that_has_seen_most_is_the_one_to_elect() {
        let ahead = |name: &str, entries| PeerAhead(name.to_owned(), entries);
        let advice = failover_advice(&[ahead("a", 12), ahead("b", 14), ahead("c", 13)]).unwrap();
        assert!(advice.starts_with("if b still has"), "{advice}");
        let nobody_ahead = [Entries(11), SilentPeer("a".to_owned())];
        assert_eq!(failover_advice(&nobody_ahead), None);
    }

    #[test]
    fn a_host_waits_for_its_entries_and_for_every_peer() {
        use PeerReport::{Ahead, NothingLater, Silent};
        let peer = || "peer".to_owned();
        for (missing, reports, expected) in [
            (None, vec![], vec![]),
            (Some(11), vec![], vec![Entries(11)]),
            (Some(11), vec![NothingLater], vec![Entries(11)]),
            (None, vec![NothingLater, NothingLater], vec![]),
            (None, vec![NothingLater, Silent], vec![SilentPeer(peer())]),
            (
                None,
                vec![Ahead(9), NothingLater],
                vec![PeerAhead(peer(), 9)],
            ),
        ] {
            let heard = Heard::Peers(reports.into_iter().map(|it| (peer(), it)).collect());
            assert_eq!(awaited(WaitFacts { missing, heard }), expected);
        }
    }
}
