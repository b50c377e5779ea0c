//! Replicas that follow with a token and run models. They have no key, so the server that they follow confirms stops
//! for them. It may confirm only the stops that they are known to have received.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::count::Stop;
use althing::{ProposalId, Timestamp};

/// A placeholder in a confirmation's `others` while a replica has not reported. No installation has this id, so every
/// release treats the member as not confirmed, and the group does not learn how many machines the member has.
pub(crate) const SILENT_REPLICA: Uuid = Uuid::from_u128(0xffff_ffff_ffff_4fff_bfff_ffff_ffff_ffff);

/// The error code of a replica that can't start a model, because nobody would know to wait for its reports.
pub const UNLISTED: &str = "replica.unlisted";

/// A replica's report that it enforces these stops, and has sent the server every lease that they could apply to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ReplicaReport {
    /// Several machines may share a token, so each has an id of its own.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub(crate) id: Uuid,
    /// The stops, each with the entry that decided it, or `None` if it is still pending on the replica.
    pub(crate) stops: BTreeMap<ProposalId, Option<u64>>,
}

/// What a server knows about a replica that follows it with a token and runs models.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListedReplica {
    /// The machine's name in its last lease.
    pub(crate) machine: Option<String>,
    /// The name of its token.
    pub(crate) token: Option<String>,
    pub(crate) stops: BTreeMap<ProposalId, Option<u64>>,
    /// How many entries a replica before 0.1.3 had fetched, which counted as its report up to 0.1.11.
    pub(crate) entries: u64,
    /// Its version, if that is too old for its leases to count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outdated_version: Option<String>,
    /// When the operator declared it gone.
    pub(crate) retired_at: Option<Timestamp>,
}

impl ListedReplica {
    /// Returns whether the replica may have gone on running the stop's subject without its server knowing.
    /// `decided_at` is by the server's clock.
    pub(crate) fn has_missed(&self, stop: &Stop, decided_at: Timestamp) -> bool {
        let reported = self.stops.get(&stop.proposal);
        let has_reported = match stop.entry {
            // The model may have started again between a pending stop and its entry.
            Some(entry) => reported == Some(&stop.entry) || self.entries >= entry,
            None => reported.is_some(),
        };
        !has_reported && self.retired_at.is_none_or(|at| at >= decided_at)
    }

    /// Returns whether the member has to wait for its report on a stop.
    pub(crate) fn is_awaited(&self, stop: &Stop) -> bool {
        self.retired_at.is_none() && self.has_missed(stop, stop.at)
    }
}
