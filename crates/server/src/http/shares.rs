//! Per-client shares of the server's capacity, so that no client can starve the others.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The maximum number of queued requests per client. It exceeds the number of streams that a client can have, because
/// those all wake up together.
const WAITING: usize = 256;

/// A number of places, for requests or for bytes.
///
/// A client gets another place only if it would then hold no more than remain free. So one client can hold half of all
/// places, two can hold a third each, and some are always left for a newcomer. A client that gets no place waits. The
/// client with the fewest places goes next, and among equals the one that has waited longest.
#[derive(Clone)]
pub(crate) struct FairShares(Arc<Mutex<Places>>);

struct Places {
    all: usize,
    free: usize,
    /// Number of places that each client has.
    taken: BTreeMap<Arc<str>, usize>,
    waiting: BTreeMap<Arc<str>, VecDeque<Waiting>>,
    arrivals: u64,
}

struct Waiting {
    arrival: u64,
    count: usize,
    turn: oneshot::Sender<ShareGuard>,
}

impl FairShares {
    pub(crate) fn new(all: usize) -> Self {
        Self(Arc::new(Mutex::new(Places {
            all,
            free: all,
            taken: BTreeMap::new(),
            waiting: BTreeMap::new(),
            arrivals: 0,
        })))
    }

    /// Takes `count` places for a client, but at most half of all places, and waits if necessary. Returns `None` if the
    /// wait exceeds `patience`, or if the client already has too many queued requests.
    pub(crate) async fn take(
        &self,
        client: &Arc<str>,
        count: usize,
        patience: Duration,
    ) -> Option<ShareGuard> {
        // Fast path: usually the queue is empty.
        if let Some(place) = self.take_now(client, count) {
            return Some(place);
        }
        let turn = self.line_up(client, count)?;
        self.call_next();
        timeout(patience, turn).await.ok()?.ok()
    }

    /// Takes places at once, if the queue is empty and the client's share allows it.
    fn take_now(&self, client: &Arc<str>, count: usize) -> Option<ShareGuard> {
        let mut places = self.0.lock();
        let count = places.at_most(count);
        let is_next = places.waiting.is_empty();
        is_next.then(|| places.give(client, count))??;
        drop(places);
        Some(ShareGuard {
            shares: self.clone(),
            client: Arc::clone(client),
            count,
        })
    }

    fn line_up(&self, client: &Arc<str>, count: usize) -> Option<oneshot::Receiver<ShareGuard>> {
        let (turn, called) = oneshot::channel();
        let mut places = self.0.lock();
        let count = places.at_most(count);
        places.arrivals += 1;
        let arrival = places.arrivals;
        let queue = places.waiting.entry(Arc::clone(client)).or_default();
        queue.retain(|waiting| !waiting.turn.is_closed());
        if queue.len() >= WAITING {
            return None;
        }
        queue.push_back(Waiting {
            arrival,
            count,
            turn,
        });
        Some(called)
    }

    /// Hands free places to the waiting requests that are next in line.
    fn call_next(&self) {
        loop {
            let next = self.0.lock().next();
            let Some((client, Waiting { count, turn, .. })) = next else {
                return;
            };
            // If the request has given up, the guard is dropped, which frees the places for others.
            let _ = turn.send(ShareGuard {
                shares: self.clone(),
                client,
                count,
            });
        }
    }
}

impl Places {
    /// Dequeues the next request and assigns its places, if enough are free.
    fn next(&mut self) -> Option<(Arc<str>, Waiting)> {
        self.waiting.retain(|_, queue| {
            while queue.front().is_some_and(|first| first.turn.is_closed()) {
                queue.pop_front();
            }
            !queue.is_empty()
        });

        let first = |(client, queue): (&Arc<str>, &VecDeque<Waiting>)| {
            let first = queue.front()?;
            let has = self.taken.get(client).copied().unwrap_or(0);
            Some((has, first.arrival, first.count, Arc::clone(client)))
        };
        let (.., count, client) = self.waiting.iter().filter_map(first).min()?;

        self.give(&client, count)?;
        let next = self.waiting.get_mut(&client)?.pop_front()?;
        Some((client, next))
    }

    /// Assigns places to a client, unless it would then hold more than remain free. A newcomer may take the last ones.
    fn give(&mut self, client: &Arc<str>, count: usize) -> Option<()> {
        let has = self.taken.get(client).copied().unwrap_or(0);
        let left = self.free.checked_sub(count)?;
        if has > 0 && has + count > left {
            return None;
        }
        self.free = left;
        self.taken.insert(Arc::clone(client), has + count);
        Some(())
    }

    /// Caps a request at half of all places.
    fn at_most(&self, count: usize) -> usize {
        count.min(self.all / 2).max(1)
    }

    fn give_back(&mut self, client: &Arc<str>, count: usize) {
        self.free += count;
        if let Some(has) = self.taken.get_mut(client) {
            *has -= count;
            if *has == 0 {
                self.taken.remove(client);
            }
        }
    }
}

/// Places that a client holds until this is dropped.
pub(crate) struct ShareGuard {
    shares: FairShares,
    client: Arc<str>,
    count: usize,
}

impl Drop for ShareGuard {
    fn drop(&mut self) {
        self.shares.0.lock().give_back(&self.client, self.count);
        self.shares.call_next();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes places until there are no more to be had at once.
    async fn take_all(shares: &FairShares, client: &str, count: usize) -> Vec<ShareGuard> {
        let mut taken = Vec::new();
        while let Some(place) = shares.take(&client.into(), count, Duration::ZERO).await {
            taken.push(place);
        }
        taken
    }

    #[tokio::test]
    async fn whoever_comes_finds_something_left() {
        for (all, count, expected) in [
            (8, 1, [4, 2, 1, 1]),
            (2, 1, [1, 1, 0, 0]),
            (1, 1, [1, 0, 0, 0]),
            (256, 1, [128, 64, 32, 16]),
            (4_096, 1_000, [2, 1, 1, 0]),
            // More than half is never given to one request.
            (100, 70, [1, 1, 0, 0]),
        ] {
            let shares = FairShares::new(all);
            let mut kept = Vec::new();
            for (client, expected) in ["a", "b", "c", "d"].into_iter().zip(expected) {
                let taken = take_all(&shares, client, count).await;
                assert_eq!(taken.len(), expected, "{all} {count} {client}");
                kept.push(taken);
            }
            drop(kept);
            let places = shares.0.lock();
            assert_eq!(places.free, all);
            assert!(places.taken.is_empty());
        }
    }

    #[tokio::test]
    async fn requests_of_different_sizes_add_up_to_half_at_most() {
        for (first, second, is_given) in [(25, 25, true), (25, 26, false), (25, 50, false)] {
            let shares = FairShares::new(100);
            let client = "a".into();
            let _first = shares.take(&client, first, Duration::ZERO).await.unwrap();
            let given = shares.take(&client, second, Duration::ZERO).await;
            assert_eq!(given.is_some(), is_given, "{first} {second}");
        }
    }

    #[tokio::test]
    async fn who_has_least_is_next_and_then_who_came_first() {
        let shares = FairShares::new(4);
        let mut taken = BTreeMap::new();
        for client in ["a", "b", "c"] {
            taken.insert(client, take_all(&shares, client, 1).await);
        }
        assert_eq!(taken.values().map(Vec::len).collect::<Vec<_>>(), [2, 1, 1]);
        let clients = ["a", "b", "gone", "d", "e", "d"];
        let mut turns = clients.map(|client| shares.line_up(&client.into(), 1));
        turns[2] = None;
        let mut kept = Vec::new();
        for (leaves, called) in [("a", 3), ("b", 1), ("c", 4), ("a", 0)] {
            taken.get_mut(leaves).unwrap().pop();
            let waiting = turns.iter_mut().enumerate();
            let found =
                waiting.filter_map(|(it, turn)| Some((it, turn.as_mut()?.try_recv().ok()?)));
            let found: Vec<_> = found.collect();
            assert_eq!(found.iter().map(|it| it.0).collect::<Vec<_>>(), [called]);
            kept.extend(found);
        }
    }

    #[tokio::test]
    async fn a_client_has_so_many_requests_waiting_and_others_have_theirs() {
        let shares = FairShares::new(1);
        let _place = take_all(&shares, "a", 1).await;
        let line_up = |client: &str| shares.line_up(&client.into(), 1);
        let waiting: Vec<_> = (0..WAITING).map(|_| line_up("a").unwrap()).collect();
        assert!(line_up("a").is_none());
        assert!(line_up("b").is_some());
        drop(waiting);
        assert!(line_up("a").is_some());
    }
}
