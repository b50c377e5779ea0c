//! Whether a stop that waits for this installation's member would reach a person.

use serde::{Deserialize, Serialize};

use althing::{Seconds, Timestamp};

/// What the server has stored about its channels, because `althing status` runs in another process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Channels {
    pub has_mail: bool,
    pub has_webhook: bool,
    pub has_webhook_notices: bool,
    /// When the metrics were last fetched, to within some minutes.
    pub scraped_at: Option<Timestamp>,
}

/// A way in which a server wakes its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WakingChannel {
    Mail,
    Webhook,
    Metrics,
}

impl Channels {
    pub(super) fn that_wake(self, now: Timestamp) -> Vec<WakingChannel> {
        let mut channels = Vec::new();
        if self.has_mail {
            channels.push(WakingChannel::Mail);
        }
        if self.has_webhook && self.has_webhook_notices {
            channels.push(WakingChannel::Webhook);
        }
        if self
            .scraped_at
            .is_some_and(|at| now < at.saturating_add(Seconds::HOUR))
        {
            channels.push(WakingChannel::Metrics);
        }
        channels
    }

    /// Says what is missing. It needs no attention, because the members may have agreed to call each other.
    pub fn note(self, now: Timestamp) -> Option<&'static str> {
        if self.has_webhook && !self.has_webhook_notices {
            return Some(
                "The webhook is not told when a stop waits for you. For that, run the server with --webhook-notices.",
            );
        }
        self.that_wake(now).is_empty().then_some(
            "Nothing wakes you when a stop waits for your vote. Run the server with --mail or --webhook-notices, or have \
             Prometheus scrape it.",
        )
    }
}
