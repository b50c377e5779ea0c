//! The replicas that a server has heard from. They are stored with the ledger, so a restored host knows whom to wait for.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::peers::VERSION;
use crate::protocol::facts::Facts;
use crate::protocol::versions;
use crate::time::seconds;
use althing::internal::side_files::{REPLICAS, TOKENS};
use althing::{NodeId, Seconds, State, Timestamp};

/// How long a silent replica stays known.
const MEMORY: Seconds = Seconds::days(7);

/// Identifies a replica that syncs with this server.
#[derive(Debug, Clone)]
pub enum ReplicaId {
    /// A member's installation.
    Member(NodeId),
    /// A replica with a read token.
    Token {
        /// The token's id.
        id: String,
        /// The token's name.
        name: String,
    },
}

impl ReplicaId {
    pub(crate) fn key(&self) -> String {
        match self {
            Self::Member(member) => member.to_string(),
            Self::Token { id, .. } => id.clone(),
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Roster(BTreeMap<String, RosterEntry>);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct RosterEntry {
    /// Accurate to an hour.
    at: Timestamp,
    /// `None` for a member.
    token: Option<String>,
    /// `None` while it has only fetched entries.
    version: Option<String>,
}

impl Roster {
    /// A damaged file reads as empty. Its presence alone still makes a starting host wait.
    pub(crate) fn load(dir: &Path) -> Self {
        REPLICAS.load(dir).ok().flatten().unwrap_or_default()
    }

    pub(crate) fn note(
        &mut self,
        dir: &Path,
        replica: &ReplicaId,
        version: Option<&str>,
        now: Timestamp,
    ) {
        let known = self.0.get(&replica.key());
        let version = version
            .map(str::to_owned)
            .or_else(|| known?.version.clone());
        let is_current = |known: &RosterEntry| {
            known.version == version
                && (known.at..known.at.saturating_add(Seconds::HOUR)).contains(&now)
        };
        if known.is_some_and(is_current) {
            return;
        }

        let token = match replica {
            ReplicaId::Member(_) => None,
            ReplicaId::Token { name, .. } => Some(name.clone()),
        };
        let seen = RosterEntry {
            at: now,
            token,
            version,
        };

        self.0.insert(replica.key(), seen);
        self.store(dir);
    }

    /// Moves all times forward by the length of this server's outage, so that the outage does not count as the
    /// replicas' silence.
    pub(crate) fn skip_outage(&mut self, dir: &Path, now: Timestamp) {
        let latest = self.0.values().map(|seen| seen.at).max().unwrap_or(now);
        let outage = Seconds::new(seconds(now).saturating_sub(seconds(latest)));
        if let Some(outage) = outage.filter(|outage| *outage > Seconds::HOUR) {
            for seen in self.0.values_mut() {
                seen.at = seen.at.saturating_add(outage);
            }
            self.store(dir);
        }
    }

    /// Forgets the replicas that have been silent for a week of this server's running time.
    pub(crate) fn forget_silent(&mut self, dir: &Path, started_at: Timestamp, now: Timestamp) {
        let before = self.0.len();
        let latest = self.0.values().map(|seen| seen.at).max().unwrap_or(now);
        // In the server's first week, measure from the last sync instead of the clock, which if wrong could make all
        // replicas look silent.
        let reference = if now >= started_at.saturating_add(MEMORY) {
            now
        } else {
            latest.min(now)
        };
        self.0
            .retain(|_, seen| reference < seen.at.saturating_add(MEMORY));
        if self.0.len() < before {
            self.store(dir);
        }
    }

    fn store(&self, dir: &Path) {
        // If this is lost, the replicas are noted again within the hour.
        let _ = if self.0.is_empty() {
            REPLICAS.remove(dir)
        } else {
            REPLICAS.store(dir, self)
        };
    }

    /// The key of each current replica, with its member if it is a member's.
    pub(crate) fn current<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = (&'a String, Option<NodeId>)> {
        self.0.iter().filter_map(|(key, seen)| match seen.token {
            Some(_) => Some((key, None)),
            None => key
                .parse()
                .ok()
                .filter(|member| state.members.present(*member).is_some())
                .map(|member| (key, Some(member))),
        })
    }

    /// What people call the replica with this key.
    pub(crate) fn name_of(&self, key: &str, state: &State) -> String {
        let token = self.0.get(key).and_then(|seen| seen.token.as_ref());
        match (token, key.parse()) {
            (Some(token), _) => format!("token {token}"),
            (None, Ok(member)) => state.members.name_of(member),
            (None, Err(_)) => key.to_owned(),
        }
    }

    /// Returns whether a member other than the host has a replica.
    pub(crate) fn has_members(&self, state: &State) -> bool {
        let mut members = self.current(state).filter_map(|(_, member)| member);
        members.any(|member| member != state.host.node)
    }

    /// Returns whether a member's signature may be dated by another clock than the host's. A member without a replica
    /// signs on the host's machine or in its pages. Earlier releases kept no roster, so an empty roster excludes no
    /// member.
    pub(crate) fn may_have_own_clock(&self, member: NodeId) -> bool {
        self.0.is_empty() || self.0.contains_key(&ReplicaId::Member(member).key())
    }

    /// The members that take part in the exchange between peers.
    pub(crate) fn peers(&self, state: &State) -> Vec<NodeId> {
        let reporting = self
            .current(state)
            .filter(|(key, _)| self.0[*key].version.is_some());
        reporting.filter_map(|(_, member)| member).collect()
    }

    /// Returns whether a member's machine last reported a version that is too old for its confirmations to count.
    pub(crate) fn needs_upgrade(&self, member: NodeId) -> bool {
        let seen = self.0.get(&ReplicaId::Member(member).key());
        let version = seen.and_then(|seen| seen.version.as_deref());
        version.is_some_and(versions::needs_upgrade)
    }

    /// Names the replicas that run an earlier version than this one. A member counts only if its version `is_tracked`.
    pub(crate) fn outdated(
        &self,
        state: &State,
        is_tracked: impl Fn(NodeId) -> bool,
    ) -> Vec<String> {
        let named = self.current(state).filter_map(|(key, member)| {
            if !member.is_none_or(&is_tracked) {
                return None;
            }
            let name = self.name_of(key, state);
            let Some(version) = &self.0[key].version else {
                return Some(format!("{name} (version not reported)"));
            };
            if versions::needs_upgrade(version) {
                return Some(format!("{name} ({version}, upgrade required)"));
            }
            let is_earlier = versions::compare(version, VERSION).is_lt();
            is_earlier.then(|| format!("{name} ({version})"))
        });
        named.collect()
    }
}

/// The ids and expiry times of the server's tokens, from which a host tells which replicas can still report.
#[derive(Default, Deserialize)]
pub(crate) struct Tokens {
    /// `None` if the file can't be read. Every replica is then awaited.
    tokens: Option<Vec<Token>>,
}

#[derive(Deserialize)]
struct Token {
    id: String,
    expires_at: Option<Timestamp>,
}

impl Tokens {
    pub(crate) fn load(dir: &Path) -> Self {
        TOKENS.load(dir).ok().flatten().unwrap_or_default()
    }

    /// Returns whether a host waits for a replica of its roster: another current member's, or one whose token has
    /// neither been revoked nor expired.
    pub(crate) fn is_awaited(&self, key: &str, member: Option<NodeId>, facts: Facts<'_>) -> bool {
        if let Some(member) = member {
            return member != facts.state.host.node
                && facts.state.members.present(member).is_some();
        }
        let is_valid =
            |token: &Token| token.id == key && token.expires_at.is_none_or(|end| facts.now < end);
        self.tokens
            .as_ref()
            .is_none_or(|tokens| tokens.iter().any(is_valid))
    }
}
