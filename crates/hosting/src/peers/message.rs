//! The messages between peers. Unknown fields are ignored, so that later versions can add some.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::MAX_BYTES;
use crate::confirmations::Holdings;
use crate::history::RestoredEntries;
use althing::receipts::confirmation::Confirmation;
use althing::rules::statement::StatementContent;
use althing::rules::statements::HostElection;
use althing::values::label::Label;
use althing::{Command, Digest, Head, LedgerId, MlDsaVerifier, NodeId, Signed, State, Timestamp};

/// A member's server, signed with the member's machine key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Announcement {
    pub(crate) at: Timestamp,
    pub(crate) ledger: LedgerId,
    pub(crate) node: NodeId,
    /// `None` where the server only tells a fleet whose it is.
    pub(crate) url: Option<Label>,
}

impl StatementContent for Announcement {
    const DOMAIN: &'static str = "althing/address/v1";
    const MAX_BYTES: usize = 1024;
}

impl Announcement {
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

/// Binds a parcel to one ledger and one recipient, who therefore can't pass it off elsewhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestHeader {
    pub(crate) at: Timestamp,
    pub(crate) from: NodeId,
    pub(crate) ledger: LedgerId,
    /// The hash of the parcel's bytes.
    pub(crate) parcel: Digest,
    pub(crate) to: NodeId,
    pub(crate) version: Label,
}

impl StatementContent for RequestHeader {
    const DOMAIN: &'static str = "althing/peer/v1";
    const MAX_BYTES: usize = 1024;
}

/// A parcel with its sender's signature.
#[derive(Debug, Serialize, Deserialize)]
pub struct PeerRequest {
    pub(crate) header: Signed<RequestHeader>,
    pub(crate) parcel: Box<RawValue>,
}

/// What an installation has. Two with equal summaries have nothing to exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub(crate) term: u64,
    pub(crate) entries: u64,
    pub(crate) head: Digest,
    pub(crate) stops: Digest,
    pub(crate) addresses: Digest,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmations: Option<Digest>,
}

impl Summary {
    pub(crate) const fn head(&self) -> Head {
        Head {
            seq: self.entries,
            hash: self.head,
        }
    }

    /// Changes whenever the summary does.
    #[must_use]
    pub fn tag(&self) -> Digest {
        let tags = format!("{} {} {}", self.head, self.stops, self.addresses);
        self.with_confirmations(Digest::of(tags.as_bytes()))
    }

    /// A tag that changes with `tag` and with the confirmations.
    pub(crate) fn with_confirmations(&self, tag: Digest) -> Digest {
        self.confirmations
            .map_or(tag, |own| Digest::of(format!("{tag} {own}").as_bytes()))
    }
}

/// One side of an exchange.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Parcel {
    pub(crate) summary: Summary,
    /// The ids of the statements and addresses that the sender has.
    pub(crate) has: BTreeSet<String>,
    /// True if the recipient's last entry is not in the sender's history.
    pub(crate) is_diverged: bool,
    pub(crate) elections: Vec<HostElection>,
    pub(crate) entries: Option<RestoredEntries>,
    pub(crate) addresses: Vec<Signed<Announcement>>,
    /// Stops and their ballots.
    pub(crate) stops: Vec<Command>,
    /// For the host: the ballots in the sender's outbox.
    pub(crate) ballots: Vec<Command>,
    /// The confirmations that the sender has, if the summaries show that they differ from the recipient's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmed: Option<Holdings>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) confirmations: Vec<Signed<Confirmation>>,
    /// In the host's reply: its time when the request arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) host_time: Option<Timestamp>,
    /// In a reply: the members that exchange with this server.
    pub(crate) visitors: Vec<NodeId>,
    /// In a reply: lets the sender of the request poll this server process for news.
    pub(crate) ticket: Option<Digest>,
    /// Set by the receiver of a last reply: its own summary, at which neither side had more to give.
    #[serde(skip)]
    pub(crate) answered: Option<Summary>,
}

impl Parcel {
    pub(crate) fn has_content(&self) -> bool {
        !(self.elections.is_empty()
            && self.entries.is_none()
            && self.addresses.is_empty()
            && self.confirmations.is_empty()
            && self.stops.is_empty())
    }
}

/// What a server gives the replicas that follow it with a token: no addresses, and no incomplete stops.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StopFeed {
    pub(crate) tag: Digest,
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

/// A signed item that peers offer each other.
pub(crate) trait Item {
    /// A hash that identifies it. The signature is left out where possible: it is most of the bytes, and was verified.
    fn digest(&self) -> Digest;
}

impl<T: StatementContent> Item for Signed<T> {
    fn digest(&self) -> Digest {
        Digest::of(self.statement.as_str().as_bytes())
    }
}

impl Item for Command {
    fn digest(&self) -> Digest {
        match self {
            Self::Propose(signed) => signed.digest(),
            Self::Vote(signed) => signed.digest(),
            other => Digest::of(&serde_json::to_vec(other).unwrap_or_default()),
        }
    }
}

/// A short name for a signed item.
pub(crate) fn id_of(item: &impl Item) -> String {
    let mut id = item.digest().to_string();
    id.truncate(20);
    id
}

pub(crate) fn tag_of<'a, T: Item + 'a>(items: impl IntoIterator<Item = &'a T>) -> Digest {
    let ids: BTreeSet<_> = items.into_iter().map(id_of).collect();
    Digest::of(String::from_iter(ids).as_bytes())
}

/// The room that is left in a message. What doesn't fit goes with the next one.
pub(crate) struct Budget(usize);

impl Budget {
    /// Leaves room for the header and the fixed fields.
    pub(crate) const fn new() -> Self {
        Self(MAX_BYTES - (32 << 10))
    }

    pub(crate) fn fits(&mut self, item: &impl Serialize) -> bool {
        let size = serde_json::to_vec(item).map_or(usize::MAX, |bytes| bytes.len() + 1);
        self.0.checked_sub(size).map(|left| self.0 = left).is_some()
    }
}
