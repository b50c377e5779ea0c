//! Tracks open connections, and chooses which to close when there are too many.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The open connections. At the limit, a new connection evicts one from the client that has the most: the connection
/// that has gone longest without a request. So no client can lock others out.
pub(crate) struct Connections {
    most: usize,
    open: Mutex<Open>,
}

/// The eviction signal of each connection, by client address and then by the number of its last request.
type Open = BTreeMap<Arc<str>, BTreeMap<u64, Arc<Notify>>>;

impl Connections {
    pub(crate) const fn new(most: usize) -> Self {
        Self {
            most,
            open: Mutex::new(BTreeMap::new()),
        }
    }

    /// Registers a new connection, and evicts another if the limit is reached.
    pub(crate) fn enter(self: &Arc<Self>, address: Arc<str>) -> ConnectionSeat {
        let mut open = self.open.lock();
        let count: usize = open.values().map(BTreeMap::len).sum();
        if count >= self.most
            && let Some(theirs) = open.values_mut().max_by_key(|theirs| {
                let oldest = theirs.keys().next().copied();
                (theirs.len(), Reverse(oldest))
            })
            && let Some((_, oldest)) = theirs.pop_first()
        {
            oldest.notify_one();
        }
        drop(open);

        let seat = ConnectionSeat {
            connections: Arc::clone(self),
            address,
            number: AtomicU64::new(0),
            gives_way: Arc::default(),
        };
        seat.asks();
        seat
    }
}

/// A connection's registration, which ends when this is dropped.
pub(crate) struct ConnectionSeat {
    connections: Arc<Connections>,
    address: Arc<str>,
    /// The sequence number of this connection's last request, counted across all connections.
    number: AtomicU64,
    gives_way: Arc<Notify>,
}

impl ConnectionSeat {
    /// Waits until the connection is evicted.
    pub(crate) async fn gives_way(&self) {
        self.gives_way.notified().await;
    }

    /// Notes a new request.
    pub(crate) fn asks(&self) {
        static REQUESTS: AtomicU64 = AtomicU64::new(1);
        let number = REQUESTS.fetch_add(1, Ordering::Relaxed);
        let mut open = self.connections.open.lock();
        let theirs = open.entry(Arc::clone(&self.address)).or_default();
        theirs.remove(&self.number.swap(number, Ordering::Relaxed));
        theirs.insert(number, Arc::clone(&self.gives_way));
    }
}

impl Drop for ConnectionSeat {
    fn drop(&mut self) {
        let mut open = self.connections.open.lock();
        if let Some(theirs) = open.get_mut(&self.address) {
            theirs.remove(&self.number.load(Ordering::Relaxed));
            if theirs.is_empty() {
                open.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_client_with_most_connections_gives_way_with_the_one_that_asked_longest_ago() {
        // Who has connections, in the order of their last requests; who comes; which of them gives way.
        let cases = [
            (["a", "b", "b"], "a", 1),
            (["b", "a", "b"], "b", 0),
            (["b", "a", "b"], "new", 0),
            (["a", "b", "c"], "new", 0),
            (["b", "b", "b"], "b", 0),
        ];
        for (there, newcomer, expected) in cases {
            let connections = Arc::new(Connections::new(3));
            let seats = there.map(|client| connections.enter(client.into()));
            seats.iter().for_each(ConnectionSeat::asks);
            let seat = connections.enter(newcomer.into());
            for (number, seat) in seats.iter().enumerate() {
                let gives_way = tokio::select! {
                    biased;
                    () = seat.gives_way() => true,
                    () = std::future::ready(()) => false,
                };
                assert_eq!(
                    gives_way,
                    number == expected,
                    "{there:?} {newcomer} {number}"
                );
            }
            drop((seats, seat));
            assert!(connections.open.lock().is_empty());
        }
    }
}
