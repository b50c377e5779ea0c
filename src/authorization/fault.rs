//! Faults that keep an installation from following the group.

use super::Unavailable;
use crate::rules::State;
use crate::storage::stalls;
use crate::values::codes;
use crate::values::text::named_enum;

named_enum! {
    /// A fault that replication [reports](super::Installation::report).
    ///
    /// `MissingKey`, `LoginRefused`, `ClockSkew`, `Unreachable`, `Omitted` and `NoPeer` leave grants usable. The others
    /// make them unavailable, so report those only on a verified signature, a local fact or the word of a token's
    /// issuer: otherwise anyone could halt the group.
    #[non_exhaustive]
    Fault, "the name of a fault",
    {
        /// The current host signed two conflicting histories in the current term.
        Fork = "fork",
        /// This member was removed from the group.
        Removed = "removed",
        /// This host was shown its own signature on a longer history.
        HostBehind = "host-behind",
        /// The host signed an entry that the rules refuse.
        IllegalEntry = "illegal-entry",
        /// The host signed entries that this version doesn't understand.
        UpgradeRequired = "upgrade-required",
        /// Entries that the group decided, or a complete stop, can't be stored here.
        CannotStore = "cannot-store",
        /// This host lacks its current machine key, so replicas can't verify what it records.
        MissingKey = "missing-key",
        /// The host refuses this replica's login. The replica is not ready.
        LoginRefused = "login-refused",
        /// This clock differs from the host's by more than a minute or, on the host, is not confirmed yet.
        ClockSkew = "clock-skew",
        /// The last attempt to replicate failed for any other reason.
        Unreachable = "unreachable",
        /// The host answers, but has not recorded a valid statement for ten seconds.
        Omitted = "omitted",
        /// This installation was restored from a backup, and its peers have not reported what it has missed.
        Restored = "restored",
        /// This replica lacks its member's current machine key, so it can't exchange stops with the peers.
        NoPeer = "no-peer",
        /// This replica's own ledger shows that its key was rotated away, and the server that it follows refuses it.
        KeyRotated = "key-rotated",
        /// A final backup was made of this installation, which now runs elsewhere.
        Moved = "moved",
        /// The server that issued this replica's token no longer accepts it.
        TokenRefused = "token-refused",
    }
}

impl Fault {
    pub(super) const fn makes_unavailable(self) -> bool {
        !matches!(
            self,
            Self::MissingKey
                | Self::LoginRefused
                | Self::ClockSkew
                | Self::Unreachable
                | Self::Omitted
                | Self::NoPeer
        )
    }

    /// Sorts the most serious first.
    pub(super) const fn rank(self) -> (bool, Self) {
        (!self.makes_unavailable(), self)
    }

    /// Returns whether the fault means that entries are missing, so that catching up ends it.
    pub(super) const fn is_lag(self) -> bool {
        matches!(
            self,
            Self::HostBehind | Self::IllegalEntry | Self::UpgradeRequired | Self::CannotStore
        )
    }

    pub(super) const fn code_and_summary(self) -> (&'static str, &'static str) {
        match self {
            Self::Fork => (
                "host.two-histories",
                "the host signed two conflicting histories",
            ),
            Self::Removed => ("replica.removed", "this member was removed from the group"),
            Self::HostBehind => (
                codes::HOST_BEHIND,
                "this host lacks entries that it signed earlier",
            ),
            Self::IllegalEntry => (
                "host.illegal",
                "the host signed an entry that breaks the rules",
            ),
            Self::UpgradeRequired => (
                "replica.upgrade-required",
                "upgrade required: a newer version of Althing wrote data that this one can't read",
            ),
            Self::CannotStore => (
                "replica.cannot-store",
                "this installation can't store the group's new decisions",
            ),
            Self::MissingKey => (
                "key.no-machine",
                "this host can't sign checkpoints, because its current machine key is not here",
            ),
            Self::LoginRefused => (
                "replica.login-refused",
                "the host refuses this replica's login",
            ),
            Self::Omitted => (
                "host.omitted",
                "the host answers, but does not add a valid statement to the ledger",
            ),
            Self::Restored => (
                codes::RESTORE_WAITING,
                "this installation was restored from a backup, and its peers have not reported yet",
            ),
            Self::NoPeer => (
                "replica.no-peer",
                "it has no current machine key of a member, so it can't exchange stops with the peers",
            ),
            Self::KeyRotated => (
                "replica.key-rotated",
                "this replica's machine key was rotated away, so it can't hear of a stop",
            ),
            Self::TokenRefused => (
                "replica.token-refused",
                "this replica's token is unknown, revoked or expired, so it can't hear of a stop",
            ),
            Self::Moved => (
                "ledger.moved",
                "this installation was disabled by its final backup",
            ),
            Self::ClockSkew => ("host.clock", "the time is in doubt"),
            Self::Unreachable => (
                "host.unreachable",
                "this replica is not receiving updates from the host",
            ),
        }
    }

    /// What the operator can do about it.
    #[doc(hidden)]
    #[must_use]
    pub const fn hint(self) -> &'static str {
        match self {
            Self::Fork | Self::IllegalEntry => {
                "elect another host with `althing host stand`; `althing override` keeps existing grants usable meanwhile"
            }
            Self::Removed => {
                "ask the group for readmission or a read token, then run `althing join` again"
            }
            Self::HostBehind => {
                "keep `althing serve` running: a replica that has the entries will supply them; if they are lost, have another member take over with `althing host stand` (`althing host resume` works only if the signing journal was lost too)"
            }
            Self::UpgradeRequired => {
                "install a newer version of Althing; the ledger needs no repair"
            }
            Self::CannotStore => {
                "check that the disk responds and has free space, and that the ledger directory is writable"
            }
            Self::MissingKey => {
                "copy the new key's two files from `machines` in the key directory where it was created to `machines` in this server's; if they are lost, have another member run `althing host stand`"
            }
            Self::Omitted => {
                "ask the host's operator to check `althing status` there; if it goes on, start a failover with `althing host stand`"
            }
            Self::Restored => {
                "keep `althing serve` running on the restored installation, and run `althing status` on each machine that it waits for; if a replica stays away from a restored host, elect a member that was not restored, with `althing host stand` there; as a last resort, `althing restore --discard-history` on the restored installation gives up the decisions that came after the backup"
            }
            Self::NoPeer | Self::KeyRotated => {
                "copy the current key's two files from `machines` in the key directory where it was created to `machines` in this one; no restart is needed"
            }
            Self::Moved => {
                "use the installation that was restored from that backup; if none was ever started, `althing restore --in-place --moved` enables this one again"
            }
            Self::TokenRefused => {
                "run `althing token create NAME --scope read` on the server that it follows, and `althing join URL --token-file FILE` here; no restart is needed"
            }
            Self::LoginRefused => {
                "check this replica's machine key, or give it a new read token with `althing join URL --token-file FILE`"
            }
            Self::ClockSkew => "synchronize the clocks of the host and its replicas",
            Self::Unreachable => {
                "check the connection to the host; if the group has elected another, run `althing join` with its address; if it stays down, a member can start a failover with `althing host stand`"
            }
        }
    }
}

/// A fault, and the head at which it was reported.
#[derive(Debug, Clone)]
pub(super) struct ReportedFault {
    pub(super) fault: Fault,
    pub(super) term: u64,
    pub(super) size: u64,
    pub(super) detail: String,
}

impl Unavailable {
    /// The error of a process whose disk has stalled; `None` while writes return.
    #[doc(hidden)]
    #[must_use]
    pub fn of_stalled_disk() -> Option<Self> {
        stalls::is_stalled().then(|| ReportedFault::stalled_disk().to_error())
    }
}

impl ReportedFault {
    pub(super) fn stalled_disk() -> Self {
        let seconds = stalls::LIMIT.as_secs();
        Self {
            fault: Fault::CannotStore,
            term: 0,
            size: 0,
            detail: format!("a write to its disk has hung for over {seconds} seconds"),
        }
    }

    /// Returns whether the fault's cause may still exist. This is derived from the ledger, so a crash between catching
    /// up and clearing the fault does no harm.
    pub(super) fn applies_to(&self, state: &State) -> bool {
        match self.fault {
            Fault::Fork => state.term <= self.term,
            fault if fault.is_lag() => (state.term, state.entries) < (self.term, self.size),
            _ => true,
        }
    }

    pub(super) fn to_error(&self) -> Unavailable {
        let (code, summary) = self.fault.code_and_summary();
        let message = match self.detail.as_str() {
            "" => summary.to_owned(),
            detail => format!("{summary} ({detail})"),
        };
        Unavailable::new(code, message, self.fault.hint())
    }
}
