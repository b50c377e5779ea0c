//! What a server has told its peers lately, from which it works out what is new to each poll.

use std::collections::VecDeque;
use std::sync::Arc;

use super::PollReply;
use crate::protocol::exchange::{Budget, SharedStops, Summary};
use althing::{Digest, NodeId};

/// How many summaries are remembered. A peer that has missed more than these fetches what it lacks.
const REMEMBERED: usize = 8;

/// A summary, with what it stands for.
pub(crate) struct Publication {
    pub(crate) summary: Summary,
    pub(crate) stops: Arc<SharedStops>,
    /// The members whose polls were waiting for it.
    pub(crate) pollers: Vec<NodeId>,
}

impl Publication {
    /// The tag of the feed for replicas with a token.
    pub(crate) fn feed_tag(&self) -> Digest {
        self.summary.with_confirmations(self.stops.complete_tag)
    }
}

/// The last publications, the newest first.
#[derive(Default)]
pub(crate) struct Published(VecDeque<Publication>);

impl Published {
    pub(crate) fn latest(&self) -> Option<&Publication> {
        self.0.front()
    }

    /// Adds a publication unless it repeats the last one. Returns whether it was news.
    pub(crate) fn add(&mut self, new: Publication) -> bool {
        let tags = |it: &Publication| (it.summary, it.feed_tag());
        if self.latest().map(tags) == Some(tags(&new)) {
            return false;
        }
        self.0.push_front(new);
        self.0.truncate(REMEMBERED);
        true
    }

    /// The latest summary, with the statements that are new since the summary with the tag `seen`.
    ///
    /// It carries all of them or none. A peer pauses after a complete stop, and must not have another one to fetch then.
    pub(crate) fn since(&self, seen: Digest) -> Option<PollReply> {
        let latest = self.latest()?;
        let known = self.0.iter().find(|it| it.summary.tag() == seen);
        let statements = known.map_or_else(Vec::new, |known| latest.stops.added_to(&known.stops));
        if statements.is_empty() {
            return Some(latest.summary.into());
        }

        let reply = PollReply {
            summary: latest.summary,
            statements,
            complete: latest.stops.complete(),
            pollers: latest.pollers.clone(),
        };
        Some(match Budget::of_poll().fits(&reply) {
            true => reply,
            false => latest.summary.into(),
        })
    }
}
