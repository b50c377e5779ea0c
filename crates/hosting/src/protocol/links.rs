//! When to talk to which peer: one long poll for each, and an exchange when the two sides differ.
//!
//! The driver reports what happened with [`Links::handle`], carries out [`Links::due`], and sleeps until the next input
//! or [`Links::next_timeout`]. Times are durations since any fixed instant.

use std::collections::BTreeMap;
use std::time::Duration;

use super::exchange::Summary;
use super::timers::Timer;
use althing::{Digest, NodeId};

/// A member's server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Peer {
    pub(crate) member: NodeId,
    pub(crate) url: String,
    /// True if this installation follows the server. The operator chose that address, so it may be private.
    pub(crate) is_followed: bool,
}

/// How an exchange ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reply {
    pub(crate) theirs: Summary,
    /// This side's summary, if neither side had anything left to send.
    pub(crate) mine: Option<Summary>,
    /// The credential for polling the peer. Only a server issues one.
    pub(crate) ticket: Option<Digest>,
}

#[derive(Debug)]
pub(crate) enum Input {
    /// The directory has changed.
    Local {
        summary: Summary,
        peers: Vec<Peer>,
        /// True if the peers have an address at which to call this process.
        is_announced: bool,
    },
    /// The numbers of members and of recorded stops in the ledger.
    Ledger {
        members: usize,
        stops: usize,
    },
    /// How often to probe every peer. Only a host does that, because it has to know that it has missed no stop.
    Heartbeat(Option<Duration>),
    /// The confirmations here may no longer be those in the summary.
    ConfirmationsChanged,
    /// This installation has a new list of the grants that it uses, which the peers need at once.
    UseListSigned,
    /// An exchange has ended. A failure carries the time to wait before the next attempt.
    Exchanged(Peer, Result<Reply, Timer>),
    Polled(Peer, Summary),
    PollEnded(Peer),
    Probed {
        peer: Peer,
        /// The peer's summary when the probe began.
        before: Summary,
        found: Summary,
    },
    /// A replica with a token has asked the server that it follows, and got the feed with this tag.
    FeedFetched(Result<Digest, Timer>),
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Exchange {
        peer: Peer,
        urgency: Urgency,
    },
    /// Put the new confirmations into the summary.
    PublishConfirmations,
    /// Report each change of the peer's summary, until that fails.
    StartPolling {
        peer: Peer,
        ticket: Digest,
        seen: Summary,
    },
    StopPolling(Peer),
    /// Ask for the peer's summary on a new connection.
    Probe {
        peer: Peer,
        ticket: Digest,
        before: Summary,
    },
    /// Wait for the feed of complete stops to differ from `seen`.
    FetchFeed {
        seen: Option<Digest>,
    },
}

#[derive(Debug, Default)]
struct Link {
    /// The peer's latest summary and its ticket, while it is being polled.
    theirs: Option<(Summary, Digest)>,
    /// This side's and the peer's summaries after the last exchange. They differ if one side refuses something that the
    /// other has.
    exhausted: Option<(Summary, Summary)>,
    /// The tag of the stops when both sides last had the same ones.
    agreed: Option<Digest>,
    differs_since: Option<Duration>,
    has_other_head: bool,
    is_exchanging: bool,
    is_polling: bool,
    has_failed: bool,
    /// True if the lists of used grants have to be compared. The summaries don't cover them, because earlier releases
    /// compute the tag of a summary too, and would poll without pause if it never matched.
    owes_use_lists: bool,
    not_before: Duration,
}

/// How urgent an exchange is, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Nothing is known of the peer.
    First,
    /// The peer may have a stop or an election that is missing here.
    Now,
    /// The two differ in entries, or in stops that the peer should fetch by itself.
    Soon,
    Background,
    /// The two may differ only in their lists of used grants.
    UseLists,
}

#[derive(Debug, Default)]
struct Feed {
    tag: Option<Digest>,
    is_fetching: bool,
    not_before: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Links {
    mine: Option<Summary>,
    is_announced: bool,
    links: BTreeMap<Peer, Link>,
    feed: Feed,
    /// For each tag of stops: when the last exchange with a peer that had this tag began, and with which peer.
    asked: BTreeMap<Digest, (Duration, Peer)>,
    next_background: Duration,
    publish_at: Option<Duration>,
    /// When the first new stop arrived since the confirmations were last published.
    held_since: Option<Duration>,
    members: usize,
    recorded_stops: Option<usize>,
    heartbeat: Option<Duration>,
    next_probe: Duration,
    probes: usize,
    /// How many times a peer's turn to compare the lists of used grants has come.
    list_turns: usize,
    last_list_turn: Duration,
    next_list_exchange: Duration,
    effects: Vec<Effect>,
}

impl Links {
    pub(crate) fn handle(&mut self, input: Input, now: Duration) {
        match input {
            Input::Local {
                summary,
                peers,
                is_announced,
            } => {
                if self.mine.is_some_and(|mine| mine.stops != summary.stops) {
                    self.hold_back(now);
                }
                self.mine = Some(summary);
                self.is_announced = is_announced;
                self.set_peers(peers);
            }
            Input::Ledger { members, stops } => {
                self.members = members;
                if self
                    .recorded_stops
                    .replace(stops)
                    .is_some_and(|known| known != stops)
                {
                    self.hold_back(now);
                }
            }
            Input::Heartbeat(interval) => {
                if self.heartbeat != interval {
                    self.next_probe = now;
                }
                self.heartbeat = interval;
            }
            Input::ConfirmationsChanged => {
                let at = now + self.background_pause();
                self.publish_at.get_or_insert(at);
            }
            Input::UseListSigned => {
                for link in self.links.values_mut() {
                    link.owes_use_lists = true;
                }
            }
            Input::Exchanged(peer, outcome) => self.exchanged(peer, outcome, now),
            Input::Polled(peer, summary) => {
                if let Some((theirs, _)) = self.theirs(&peer) {
                    *theirs = summary;
                }
            }
            Input::Probed {
                peer,
                before,
                found,
            } => {
                // If the poll has reported since the probe began, its summary may be newer than the probe's.
                if let Some((theirs, _)) = self.theirs(&peer)
                    && *theirs == before
                {
                    *theirs = found;
                }
            }
            Input::PollEnded(peer) => {
                if let Some(link) = self.links.get_mut(&peer) {
                    link.theirs = None;
                    link.is_polling = false;
                    link.has_failed = true;
                    link.not_before = now + Timer::Reconnect.duration();
                }
            }
            Input::FeedFetched(outcome) => {
                // Even a server that answers at once is not asked in a tight loop.
                let pause = outcome.err().unwrap_or(Timer::Stagger);
                self.feed = Feed {
                    tag: outcome.ok(),
                    is_fetching: false,
                    not_before: now + pause.duration(),
                };
            }
        }
    }

    /// Postpones background exchanges and the publication of confirmations, because a new stop is still on its way to
    /// other members and more may follow. [`Timer::Burst`] limits the total delay.
    fn hold_back(&mut self, now: Duration) {
        let latest = *self.held_since.get_or_insert(now) + Timer::Burst.duration();
        let until = latest.min(now + self.background_pause());
        self.next_background = self.next_background.max(until);
        self.publish_at = self.publish_at.map(|at| at.max(until));
    }

    fn background_pause(&self) -> Duration {
        // Every member's confirmations arrive, even if all of them come through the host.
        let others = self.links.len().max(self.members.saturating_sub(1));
        let fives = u32::try_from(others.div_ceil(5)).unwrap_or(u32::MAX);
        (Timer::Background.duration() * fives.max(1)).min(Timer::LongestBackground.duration())
    }

    /// When the next background exchange may start. An attempt to reach a peer that is down does not delay it.
    fn background_at(&self) -> Duration {
        let is_busy = |link: &Link| link.is_exchanging && link.theirs.is_some();
        if self.links.values().any(is_busy) {
            return self.next_background + Timer::Overlap.duration();
        }
        self.next_background
    }

    fn theirs(&mut self, peer: &Peer) -> Option<&mut (Summary, Digest)> {
        self.links.get_mut(peer)?.theirs.as_mut()
    }

    fn set_peers(&mut self, peers: Vec<Peer>) {
        let gone = self.links.keys().filter(|peer| !peers.contains(peer));
        self.effects.extend(gone.cloned().map(Effect::StopPolling));
        self.links.retain(|peer, _| peers.contains(peer));
        for peer in peers {
            self.links.entry(peer).or_default();
        }
    }

    fn exchanged(&mut self, peer: Peer, outcome: Result<Reply, Timer>, now: Duration) {
        let Some(link) = self.links.get_mut(&peer) else {
            return;
        };
        let was_polling = link.is_polling;
        *link = Link {
            is_polling: was_polling,
            owes_use_lists: link.owes_use_lists,
            ..Link::default()
        };

        let polled = outcome.and_then(|reply| Ok((reply, reply.ticket.ok_or(Timer::Refused)?)));
        let (reply, ticket) = match polled {
            Ok(polled) => polled,
            Err(pause) => {
                link.has_failed = true;
                link.not_before = now + pause.duration();
                return;
            }
        };

        link.theirs = Some((reply.theirs, ticket));
        link.exhausted = reply.mine.map(|mine| (mine, reply.theirs));
        link.not_before = now + Timer::Stagger.duration();
        link.is_polling = true;
        if !was_polling {
            let seen = reply.theirs;
            self.effects
                .push(Effect::StartPolling { peer, ticket, seen });
        }
    }

    /// Returns the effects that the driver has to start now.
    pub(crate) fn due(&mut self, now: Duration) -> Vec<Effect> {
        if let Some(mine) = self.mine {
            self.start_exchanges(mine, now);
            self.start_list_exchange(now);
            self.start_probe(now);
            self.start_feed(now);
        }
        if self.publish_at.take_if(|at| *at <= now).is_some() {
            self.held_since = None;
            self.effects.push(Effect::PublishConfirmations);
        }
        std::mem::take(&mut self.effects)
    }

    fn start_exchanges(&mut self, mine: Summary, now: Duration) {
        self.asked.retain(|_, (at, peer)| {
            let is_under_way = self.links.get(peer).is_some_and(|link| link.is_exchanging);
            let timer = if is_under_way {
                Timer::SlowExchange
            } else {
                Timer::Stagger
            };
            now < *at + timer.duration()
        });

        let mut wanted = Vec::new();
        for (peer, link) in &mut self.links {
            if let Some(urgency) = link.urgency(mine, self.is_announced, now) {
                wanted.push((urgency, link.differs_since, peer.clone()));
            }
        }
        wanted.sort();

        let background_pause = self.background_pause();
        for (urgency, _, peer) in wanted {
            let background_at = self.background_at();
            let Some(link) = self.links.get_mut(&peer) else {
                continue;
            };
            match (urgency, link.theirs) {
                (Urgency::Background, _) if now < background_at => continue,
                (Urgency::Background, _) => {
                    self.next_background = now + background_pause;
                }
                // Several peers usually report the same new stops, so they are asked one at a time.
                (_, Some((theirs, _))) if self.asked.contains_key(&theirs.stops) => continue,
                (_, Some((theirs, _))) => {
                    self.asked.insert(theirs.stops, (now, peer.clone()));
                }
                (_, None) => {}
            }

            link.is_exchanging = true;
            link.owes_use_lists &= urgency != Urgency::First;
            self.effects.push(Effect::Exchange { peer, urgency });
        }
    }

    /// Starts an exchange for the lists of used grants, if one is due and no other background work is.
    fn start_list_exchange(&mut self, now: Duration) {
        if now >= self.next_list_turn() {
            self.list_turns += 1;
            self.last_list_turn = now;
            let polled = self.links.values_mut().filter(|link| link.theirs.is_some());
            let mut polled = Vec::from_iter(polled);
            if !polled.is_empty() {
                let turn = self.list_turns % polled.len();
                polled[turn].owes_use_lists = true;
            }
        }
        if now < self.next_list_exchange.max(self.background_at()) {
            return;
        }

        let is_due = |link: &Link| {
            link.owes_use_lists
                && link.theirs.is_some()
                && !link.is_exchanging
                && now >= link.not_before
        };
        // The followed server goes first, because most voters read its pages or sync with it.
        let due = self.links.iter_mut().filter(|(_, link)| is_due(link));
        if let Some((peer, link)) = due.min_by_key(|(peer, _)| !peer.is_followed) {
            link.owes_use_lists = false;
            link.is_exchanging = true;
            self.next_list_exchange = now + Timer::Background.duration();
            self.effects.push(Effect::Exchange {
                peer: peer.clone(),
                urgency: Urgency::UseLists,
            });
        }
    }

    fn next_list_turn(&self) -> Duration {
        let peers = u32::try_from(self.links.len()).unwrap_or(u32::MAX);
        let share = Timer::ListCycle.duration() / peers.max(1);
        self.last_list_turn + share.min(Timer::ListTurn.duration())
    }

    /// Starts the probes that are due. A host probes all peers. An installation without an address probes one at a
    /// time, round-robin: any peer will do, since a stop reaches every server that has an address.
    fn start_probe(&mut self, now: Duration) {
        if self.is_announced && self.heartbeat.is_none() || now < self.next_probe {
            return;
        }
        self.next_probe = now + self.heartbeat.unwrap_or(Timer::Probe.duration());

        let links = self.links.iter();
        let mut polled: Vec<_> = links
            .filter_map(|(peer, it)| Some((peer, it.theirs?)))
            .collect();
        if self.heartbeat.is_none() && !polled.is_empty() {
            polled = vec![polled[self.probes % polled.len()]];
            self.probes += 1;
        }
        for (peer, (before, ticket)) in polled {
            self.effects.push(Effect::Probe {
                peer: peer.clone(),
                ticket,
                before,
            });
        }
    }

    fn start_feed(&mut self, now: Duration) {
        if self.links.is_empty() && !self.feed.is_fetching && now >= self.feed.not_before {
            self.feed.is_fetching = true;
            let seen = self.feed.tag;
            self.effects.push(Effect::FetchFeed { seen });
        }
    }

    /// The next time after `now` at which something may become due without an input.
    pub(crate) fn next_timeout(&self, now: Duration) -> Option<Duration> {
        let mut times = vec![self.feed.not_before, self.background_at(), self.next_probe];
        times.extend([self.next_list_exchange, self.next_list_turn()]);
        times.extend(self.publish_at);
        for link in self.links.values() {
            times.push(link.not_before);
            times.extend(link.exhausted.map(|_| link.retry_at()));
            times.extend(
                link.differs_since
                    .map(|since| since + Timer::Lag.duration()),
            );
        }
        for (at, _) in self.asked.values() {
            times.extend([Timer::Stagger, Timer::SlowExchange].map(|timer| *at + timer.duration()));
        }
        times.into_iter().filter(|at| *at > now).min()
    }

    /// Returns whether every peer has been asked at least once, and one of them is being polled.
    pub(crate) fn is_in_touch(&self) -> bool {
        if self.links.is_empty() {
            return self.feed.tag.is_some();
        }
        let has_answered = |link: &Link| link.theirs.is_some();
        let has_been_asked = |link: &Link| has_answered(link) || link.has_failed;
        self.links.values().all(has_been_asked) && self.links.values().any(has_answered)
    }

    /// Returns whether some peer is not being polled.
    pub(crate) fn has_gaps(&self) -> bool {
        self.links.values().any(|link| link.theirs.is_none())
    }
}

impl Link {
    /// When to repeat an exchange after which the two sides still differed. One side may have gained something during
    /// the last round, or may by now accept what it refused.
    fn retry_at(&self) -> Duration {
        self.not_before + Timer::Refused.duration()
    }

    /// How urgent an exchange with this peer is, or `None` if none is due. This also tracks since when the summaries
    /// have differed.
    fn urgency(&mut self, mine: Summary, is_announced: bool, now: Duration) -> Option<Urgency> {
        if self.is_exchanging || now < self.not_before {
            return None;
        }
        let Some((theirs, _)) = self.theirs else {
            return Some(Urgency::First);
        };

        if theirs.stops == mine.stops {
            self.agreed = Some(mine.stops);
        }
        let is_exhausted = self.exhausted == Some((mine, theirs)) && now < self.retry_at();
        if theirs == mine || is_exhausted {
            self.differs_since = None;
            return None;
        }

        // Restart the wait when the heads begin to differ, so that new entries have time to arrive from the host.
        let has_other_head = theirs.head != mine.head;
        if has_other_head && !self.has_other_head && theirs.stops == mine.stops {
            self.differs_since = None;
        }
        self.has_other_head = has_other_head;
        let since = *self.differs_since.get_or_insert(now);

        // Peers fetch what a server has gained as soon as their poll returns. If every server also pushed it, each
        // stop would take an exchange between every pair.
        let will_fetch = is_announced && self.agreed == Some(theirs.stops);
        let has_other_stops = theirs.stops != mine.stops;
        if theirs.term != mine.term || has_other_stops && !will_fetch {
            return Some(Urgency::Now);
        }

        if now < since + Timer::Lag.duration() {
            return None;
        }
        if has_other_stops || has_other_head {
            return Some(Urgency::Soon);
        }
        Some(Urgency::Background)
    }
}

#[cfg(test)]
mod tests;
