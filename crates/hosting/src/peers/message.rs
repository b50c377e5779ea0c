//! The messages between peers. Unknown fields are ignored, so that later versions can add some.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::history::{RestoredEntries, Seen};
use crate::protocol::exchange::Summary;
use crate::protocol::use_lists::ListDates;
use crate::store::confirmations::Holdings;
use althing::internal::confirmation::Confirmation;
use althing::rules::statement::StatementContent;
use althing::rules::statements::HostElection;
use althing::values::label::Label;
use althing::{Command, Digest, LedgerId, MlDsaVerifier, NodeId, Signed, State, Timestamp};

/// The address of a member's server. It is signed with the member's machine key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Announcement {
    /// When it was signed.
    pub(crate) at: Timestamp,
    /// The ledger.
    pub(crate) ledger: LedgerId,
    /// The member.
    pub(crate) node: NodeId,
    /// `None` if the announcement only tells the replicas with a token whose server they follow.
    pub(crate) url: Option<Label>,
}

impl StatementContent for Announcement {
    const DOMAIN: &'static str = "althing/address/v1";
    const MAX_BYTES: usize = 1024;
}

impl Announcement {
    /// The address that a member announces when it no longer has a server. Earlier releases pass it on like any other
    /// unusable address, whereas they would drop an announcement without an address.
    pub(crate) const WITHDRAWN: &'static str = "withdrawn";

    /// The server's address, unless there is none.
    pub(crate) fn address(&self) -> Option<&str> {
        self.url
            .as_ref()
            .map(Label::as_str)
            .filter(|url| *url != Self::WITHDRAWN)
    }

    /// Returns whether the member signed it for this ledger. The member may have been removed since.
    pub(crate) fn is_valid(signed: &Signed<Self>, state: &State) -> bool {
        let key = state
            .members
            .get(signed.content().node)
            .and_then(|member| member.head_key());
        signed.content().ledger == state.ledger
            && key.is_some_and(|key| signed.is_signed_by(key, &MlDsaVerifier))
    }
}

/// The signed part of a request. It names the ledger and the recipient, so that the recipient can't replay the request
/// elsewhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestHeader {
    /// When it was signed.
    pub(crate) at: Timestamp,
    /// The sender.
    pub(crate) from: NodeId,
    /// The ledger.
    pub(crate) ledger: LedgerId,
    /// The hash of the message's bytes.
    pub(crate) parcel: Digest,
    /// The recipient.
    pub(crate) to: NodeId,
    /// The sender's version of Althing.
    pub(crate) version: Label,
}

impl StatementContent for RequestHeader {
    const DOMAIN: &'static str = "althing/peer/v1";
    const MAX_BYTES: usize = 1024;
}

/// A [`SyncMessage`] with its sender's signature.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct PeerRequest {
    /// The signed header, which has the hash of the parcel.
    pub(crate) header: Signed<RequestHeader>,
    /// The message.
    #[cfg_attr(feature = "schemars", schemars(with = "SyncMessage"))]
    pub(crate) parcel: Box<RawValue>,
}

/// One side of an exchange.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct SyncMessage {
    /// A summary of what the sender has.
    pub(crate) summary: Summary,
    /// True if a denial waits for this exchange, so that both sides leave the confirmations for a later one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_urgent: bool,
    /// True if the sender has announced its member's address, and is not just any of that member's installations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_announced: bool,
    /// From a restored replica: the furthest point that it has seen, if its own ledger lacks that point.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seen: Option<Seen>,
    /// The ids of the statements and addresses that the sender has.
    pub(crate) has: BTreeSet<String>,
    /// True if the recipient's last entry is not in the sender's history.
    pub(crate) is_diverged: bool,
    /// The signed failovers that the recipient may lack.
    pub(crate) elections: Vec<HostElection>,
    /// The entries that the recipient lacks.
    pub(crate) entries: Option<RestoredEntries>,
    /// The members' signed addresses.
    pub(crate) addresses: Vec<Signed<Announcement>>,
    /// Stops and their ballots.
    pub(crate) stops: Vec<Command>,
    /// The proposals of the stops for which the sender has a verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) complete: Vec<Digest>,
    /// For the host: the ballots in the sender's outbox.
    pub(crate) ballots: Vec<Command>,
    /// The confirmations that the sender has, if the summaries show that they differ from the recipient's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmed: Option<Holdings>,
    /// The confirmations of stops that the recipient lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) confirmations: Vec<Signed<Confirmation>>,
    /// In a request: a hash of the sender's lists of used grants, if it wants to compare them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) use_tag: Option<Digest>,
    /// The dates of the sender's lists of used grants, if they may differ from the recipient's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) use_dates: Option<ListDates>,
    /// The lists of used grants that the recipient lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(
        feature = "schemars",
        schemars(with = "Vec<Signed<crate::protocol::use_lists::UseList>>")
    )]
    pub(crate) use_lists: Vec<Box<RawValue>>,
    /// In the host's reply: its time when the request arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) host_time: Option<Timestamp>,
    /// In a reply: the members that exchange with this server.
    pub(crate) visitors: Vec<NodeId>,
    /// In a reply: lets the sender of the request poll this server process for news.
    pub(crate) ticket: Option<Digest>,
    /// In a reply: lets those polls get statements too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) poll_token: Option<Digest>,
    /// Not sent. The receiver of the last reply sets it to its own summary, if neither side had anything left to send.
    #[serde(skip)]
    pub(crate) answered: Option<Summary>,
}

impl SyncMessage {
    /// A message that has only its summary.
    pub(crate) fn empty(summary: Summary) -> Self {
        Self {
            summary,
            is_announced: false,
            is_urgent: false,
            seen: None,
            has: BTreeSet::new(),
            is_diverged: false,
            elections: Vec::new(),
            entries: None,
            addresses: Vec::new(),
            stops: Vec::new(),
            complete: Vec::new(),
            ballots: Vec::new(),
            confirmed: None,
            confirmations: Vec::new(),
            use_tag: None,
            use_dates: None,
            use_lists: Vec::new(),
            host_time: None,
            visitors: Vec::new(),
            ticket: None,
            poll_token: None,
            answered: None,
        }
    }

    pub(crate) fn has_content(&self) -> bool {
        !(self.elections.is_empty()
            && self.entries.is_none()
            && self.addresses.is_empty()
            && self.confirmations.is_empty()
            && self.stops.is_empty())
    }
}

/// The reply to a peer's poll.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct PollReply {
    #[serde(flatten)]
    pub(crate) summary: Summary,
    /// The stops and ballots that are new since the summary that the poll had seen.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) statements: Vec<Command>,
    /// The proposals of the stops for which the sender has a verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) complete: Vec<Digest>,
    /// The members whose polls the sender is answering with the same news. A false list can only delay a stop briefly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) pollers: Vec<NodeId>,
}

impl From<Summary> for PollReply {
    fn from(summary: Summary) -> Self {
        Self {
            summary,
            statements: Vec::new(),
            complete: Vec::new(),
            pollers: Vec::new(),
        }
    }
}

/// What a server gives the replicas that follow it with a token: no addresses, and no incomplete stops.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct StopFeed {
    /// A hash that changes with the feed. Send it as `seen` to wait for a change.
    pub(crate) tag: Digest,
    /// The stops and their ballots.
    pub(crate) statements: Vec<Command>,
    /// The member whose server this is.
    pub(crate) upstream: Option<Signed<Announcement>>,
    /// The tag of its confirmations, which are fetched separately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmations: Option<Digest>,
}

impl StopFeed {
    /// Changes whenever the statements or the confirmations do.
    #[must_use]
    pub const fn tag(&self) -> Digest {
        self.tag
    }

    /// The reply to a poll that has seen this feed already.
    #[must_use]
    pub const fn unchanged(&self) -> Self {
        Self {
            tag: self.tag,
            statements: Vec::new(),
            upstream: None,
            confirmations: self.confirmations,
        }
    }
}
