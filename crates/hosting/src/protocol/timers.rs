//! Every pause in the exchange between peers.

use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timer {
    /// Between two requests to one server, and between exchanges with peers that report the same news.
    Stagger,
    /// How long a running exchange delays the exchange with the next peer that reports the same news. Without it, a
    /// busy machine would start ever more exchanges.
    SlowExchange,
    /// Entries usually come from the host within this time, and peers fetch new stops by themselves. Waiting saves an
    /// exchange with every peer.
    Lag,
    /// The time between two exchanges that carry only confirmations or addresses, and for which new confirmations are
    /// batched. It applies once per five other members, because every member confirms every stop to every
    /// other, and that work must not delay the next stop.
    Background,
    /// The limit of that time in a large group. A confirmation may take two hops, and a receipt waits only ten seconds.
    LongestBackground,
    /// How much longer such an exchange waits while another is running, which may bring the same confirmations.
    Overlap,
    /// The longest time for which stops in quick succession hold back the confirmations.
    Burst,
    /// Between two probes by an installation without an address. Peers can't call it, and a poll on a dead connection
    /// looks like a quiet one, so it asks on a new connection.
    Probe,
    /// After a poll has ended.
    Reconnect,
    /// After a server could not be reached. A starting host waits three seconds for its replicas.
    Unreachable,
    /// After any other failure. A member that was admitted a moment ago is known as soon as the entry arrives.
    Failed,
    /// After a server turned a request down, as earlier releases do, or did not take all that it was offered.
    Refused,
    /// Between two comparisons of the lists of used grants, each with another peer, while this side has no new one.
    ListTurn,
    /// The most time in which every peer has its turn. A large group takes shorter turns.
    ListCycle,
}

impl Timer {
    pub(crate) const fn duration(self) -> Duration {
        Duration::from_millis(match self {
            Self::Stagger => 50,
            Self::SlowExchange => 250,
            Self::Lag => 400,
            Self::Background | Self::Reconnect => 500,
            Self::Unreachable | Self::Overlap | Self::LongestBackground => 2_000,
            Self::Failed => 4_000,
            Self::Probe => 5_000,
            Self::Refused | Self::Burst => 30_000,
            Self::ListTurn => 300_000,
            Self::ListCycle => 6_000_000,
        })
    }
}

/// How long an installation pauses after it has received a stop, so that the host or the peer can serve those that have
/// not. Passing it on, cosigning and confirming take far more work than a denial, and that work grows with the group.
pub(crate) fn head_start(members: usize) -> Duration {
    Duration::from_millis(10 * members.min(25) as u64)
}
