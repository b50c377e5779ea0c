//! Whether a write is recorded, forwarded, kept or refused.

use super::start::Phase;
use crate::protocol::codes;
use althing::authorization::{Fault, Role, Unavailable};

pub(crate) const BEHIND_HINT: &str = "wait for a replica to return the entries, or stop the host's server and run `althing join \
                               MEMBER-URL` there (on PostgreSQL, `althing import` a member's `althing export \
                               --format segments`); if no member has them, have another member take over with \
                               `althing host stand` (`althing host resume` on the host works only if its signing \
                               journal was lost too)";

/// Why a node turns a request down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// The node was opened offline.
    Offline,
    /// Another member writes the ledger, and this directory does not follow it.
    Copy,
    /// A cluster node neither hosts nor follows a host.
    ClusterNode,
    /// The host lacks entries that it signed.
    Behind,
    /// The host's clock has jumped.
    Clock,
    /// The host is a candidate in an election.
    Standing,
    /// The host is waiting for its replicas.
    Starting,
    /// The replica has no checkpoint yet.
    NoCheckpoint,
    /// The caller has more entries than this node.
    Ahead,
    /// The signatures are for no candidacy of this member.
    OtherCandidacy,
    /// The signer is not a member.
    NoMember,
    /// A login or peer request has the wrong date.
    RequestClock,
    /// A peer request is for another member or ledger.
    Recipient,
    /// A peer request can't be read.
    Malformed,
    /// A poll's ticket is not from this process.
    Ticket,
    /// The rules would accept the statement, but it would not do what its signer means.
    Guarded {
        /// The stable code.
        code: &'static str,
        /// What to do instead.
        hint: &'static str,
    },
    /// The installation was restored, and is waiting for its peers.
    Restored,
    /// A final backup has disabled the installation.
    Moved,
    /// The host's ledger is still being imported.
    Unfinished,
    /// The client's release is too old for its leases to count.
    OutdatedClient,
}

impl Reason {
    /// The stable code.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Offline => "ledger.offline",
            Self::Copy => "ledger.copy",
            Self::ClusterNode => "ledger.cluster-node",
            Self::Behind | Self::Unfinished => codes::HOST_BEHIND,
            Self::Clock => "clock.unconfirmed",
            Self::Standing => codes::HOST_STANDING,
            Self::Starting => codes::HOST_STARTING,
            Self::Restored => codes::RESTORE_WAITING,
            Self::Moved => "ledger.moved",
            Self::NoCheckpoint => codes::HOST_TROUBLE,
            Self::Ahead => codes::ENTRIES_AFTER,
            Self::OtherCandidacy => "host.other-candidacy",
            Self::NoMember => codes::SESSION_NO_MEMBER,
            Self::RequestClock => codes::SESSION_CLOCK,
            Self::Recipient => "peer.recipient",
            Self::Malformed => "peer.malformed",
            Self::Ticket => "peer.ticket",
            Self::OutdatedClient => "client.upgrade-required",
            Self::Guarded { code, .. } => code,
        }
    }

    pub(crate) const fn hint(self) -> Option<&'static str> {
        Some(match self {
            Self::Offline => "leave --offline out, or sign with --out FILE",
            Self::Copy => {
                "on the host's machine, name its key directory with --keys; elsewhere run `althing join URL`, or sign \
                 with --out FILE and let the host submit the file"
            }
            Self::ClusterNode => "to end the cluster, elect a host with `althing host stand`",
            Self::Behind => BEHIND_HINT,
            Self::Unfinished => Unavailable::UNFINISHED_HINT,
            Self::Clock => {
                "correct the host's clock; if it is right, run `althing status` on a replica, or `althing host \
                 confirm-time` on the host"
            }
            Self::Standing => "other members run `althing host sign URL`",
            Self::Starting => {
                "keep `althing serve` running on the host, or end the wait with `althing host confirm-time` there"
            }
            Self::Restored => super::restore::HINT,
            Self::Moved => Fault::Moved.hint(),
            Self::NoMember => {
                "use the member's current machine key, or a read token: `althing join URL --token-file FILE`"
            }
            Self::OutdatedClient => {
                "upgrade Althing on this machine; until then, its member confirms no stop, and `althing leases` on the \
                 server lists it"
            }
            Self::Guarded { hint, .. } => hint,
            _ => return None,
        })
    }

    /// Returns whether the same request may succeed later.
    #[must_use]
    pub const fn is_temporary(self) -> bool {
        matches!(
            self,
            Self::Behind
                | Self::Clock
                | Self::Standing
                | Self::Starting
                | Self::Restored
                | Self::Moved
                | Self::Unfinished
                | Self::NoCheckpoint
        )
    }
}

/// What an installation knows when it is asked to write.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WriteFacts {
    pub(crate) role: Role,
    pub(crate) is_offline: bool,
    /// True if the host's key is here, or if the caller gave no keys and the directory is the host's.
    pub(crate) is_entitled: bool,
    /// The files are a cache of a database that the host writes too.
    pub(crate) is_cache: bool,
    pub(crate) host_has_address: bool,
    /// Why the host must not write at all, if there is a reason. Of several reasons, this is the most serious.
    pub(crate) doubt: Option<Reason>,
    pub(crate) phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    Record,
    Forward,
    /// Submit it to the cluster, which orders it.
    Order,
    /// Store it in the outbox, to be recorded when the wait ends.
    Keep,
    Refuse(Reason),
}

/// Decides what happens to a write. `is_anchor` is true for anchors, which servers sign automatically, and which
/// therefore must not end a starting host's wait.
pub(crate) const fn admit(facts: WriteFacts, is_anchor: bool) -> Admission {
    use Admission::{Forward, Keep, Order, Record, Refuse};
    match facts {
        WriteFacts {
            is_offline: true, ..
        } => Refuse(Reason::Offline),
        WriteFacts {
            role: Role::ClusterNode,
            ..
        } => Order,
        WriteFacts {
            role: Role::Replica,
            ..
        } => Forward,
        WriteFacts {
            is_entitled: false,
            host_has_address: true,
            role: Role::Copy,
            ..
        }
        | WriteFacts {
            is_entitled: false,
            host_has_address: true,
            is_cache: true,
            ..
        } => Forward,
        // This may be the host's own directory with the wrong keys, which must not start following itself.
        WriteFacts {
            is_entitled: false, ..
        } => Refuse(Reason::Copy),
        WriteFacts {
            doubt: Some(reason),
            ..
        } => Refuse(reason),
        WriteFacts { phase, .. } => match (phase, is_anchor) {
            (Phase::Running, _) | (Phase::Gathering, false) => Record,
            (Phase::Collecting, false) => Keep,
            (Phase::Grace, _) | (_, true) => Refuse(Reason::Starting),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::Admission::{Forward, Keep, Order, Record, Refuse};
    use super::*;

    #[test]
    fn only_an_entitled_host_with_no_reason_to_refuse_records() {
        let host = WriteFacts {
            role: Role::Host,
            is_offline: false,
            is_entitled: true,
            is_cache: false,
            host_has_address: true,
            doubt: None,
            phase: Phase::Running,
        };
        let keyless = WriteFacts {
            is_entitled: false,
            ..host
        };
        let starting = Refuse(Reason::Starting);

        // The facts; then what happens to a vote, and to an anchor.
        for (facts, expected) in [
            (host, [Record; 2]),
            (
                WriteFacts {
                    role: Role::Copy,
                    ..host
                },
                [Record; 2],
            ),
            (
                WriteFacts {
                    is_offline: true,
                    ..host
                },
                [Refuse(Reason::Offline); 2],
            ),
            (
                WriteFacts {
                    role: Role::ClusterNode,
                    ..host
                },
                [Order; 2],
            ),
            (
                WriteFacts {
                    role: Role::Replica,
                    ..host
                },
                [Forward; 2],
            ),
            (keyless, [Refuse(Reason::Copy); 2]),
            (
                WriteFacts {
                    role: Role::Copy,
                    ..keyless
                },
                [Forward; 2],
            ),
            (
                WriteFacts {
                    is_cache: true,
                    ..keyless
                },
                [Forward; 2],
            ),
            (
                WriteFacts {
                    role: Role::Copy,
                    host_has_address: false,
                    ..keyless
                },
                [Refuse(Reason::Copy); 2],
            ),
            (
                WriteFacts {
                    doubt: Some(Reason::Clock),
                    ..host
                },
                [Refuse(Reason::Clock); 2],
            ),
            (
                WriteFacts {
                    phase: Phase::Grace,
                    ..host
                },
                [starting; 2],
            ),
            (
                WriteFacts {
                    phase: Phase::Collecting,
                    ..host
                },
                [Keep, starting],
            ),
            (
                WriteFacts {
                    phase: Phase::Gathering,
                    ..host
                },
                [Record, starting],
            ),
        ] {
            assert_eq!(
                [false, true].map(|is_anchor| admit(facts, is_anchor)),
                expected,
                "{facts:?}"
            );
        }
    }
}
