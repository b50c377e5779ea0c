//! Collecting the members' confirmations, and what they say of each stop.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Serialize;

use crate::history::head_keys_of;
use crate::node::NodeError;
use crate::node::confirmations::Confirmations;
use crate::node::confirmations::identity::enrolled_on_databases;
use crate::node::facades::{EnforcementPoints, Replication};
use crate::node::timeouts::PEER_TIMEOUT;
use crate::protocol::exchange::Budget;
use crate::protocol::leases::Stop;
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS, Holdings, is_valid, tag_of};
use crate::store::installation::roster::Roster;
use crate::store::leases::list;
use crate::time::stamp;
use althing::GrantKind;
use althing::authorization::Authorizer;
use althing::internal::confirmation::{
    Confirmation, Confirmer, DecidedStop, GroupOutcome, Obstacle, Outcome,
};
use althing::internal::side_files::CONFIRMATIONS;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{GrantId, NodeId, ProposalId, PublicKey, Signed, State, Subject, Timestamp};

/// Roughly how many confirmations peers compare in the background. Older ones are fetched when a report needs them.
const COMPARED: usize = 2_000;

/// A freeze or revocation, and what the members have confirmed.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ConfirmedStop {
    /// The decision.
    pub proposal: ProposalId,
    /// The model or agent, or `*`.
    pub subject: FreezeTarget,
    /// `revoked` or `frozen`.
    pub cause: CheckReason,
    /// When it was decided.
    pub decided_at: Timestamp,
    /// False while it is pending.
    pub recorded: bool,
    /// The outcome in words.
    pub sentence: String,
    /// The outcome for each member at the time of the stop.
    pub members: GroupOutcome,
    /// The subject's grants that this installation allows now: later ones, or those that the stop did not cover.
    pub remaining_grants: Vec<GrantId>,
    /// The names of the members who will never confirm, because they have machines on a database.
    #[serde(skip)]
    pub on_databases: Vec<String>,
}

impl ConfirmedStop {
    /// The parts of its [`sentence`](Self::sentence).
    #[must_use]
    pub fn clauses(&self) -> Vec<String> {
        self.members.clauses()
    }

    /// Returns whether a member has reported a point that has not stopped.
    #[must_use]
    pub fn is_still_running(&self) -> bool {
        self.members.with(Outcome::StillRunning).next().is_some()
    }

    /// The names of the unconfirmed members whose confirmation may still come.
    pub fn awaited(&self) -> impl Iterator<Item = &str> {
        let silent = self.members.with(Outcome::Unconfirmed);
        let awaited = silent.filter(|it| !self.on_databases.contains(&it.member));
        awaited.map(|it| it.member.as_str())
    }

    pub(in crate::node) fn has_report_from(&self, member: &str) -> bool {
        self.members.0.iter().any(|it| {
            it.member == member
                && !matches!(it.outcome, Outcome::Unconfirmed | Outcome::CannotConfirm)
        })
    }
}

/// What is known of the installations that confirm stops.
pub(in crate::node) struct Enrolled {
    pub(in crate::node) enrolments: Vec<Confirmation>,
    /// The last entry before the host began to confirm, if that is known without an enrolment.
    pub(in crate::node) host_start: Option<u64>,
    pub(in crate::node) database_members: BTreeSet<NodeId>,
}

impl Enrolled {
    /// Adds up the verified reports on each stop. The newest stop comes first.
    pub(in crate::node) fn outcomes(
        &self,
        mut stops: Vec<Stop>,
        reports_on: impl Fn(ProposalId) -> Vec<Confirmation>,
        authorizer: &Authorizer,
    ) -> Vec<ConfirmedStop> {
        let state = &authorizer.view().state;
        stops.sort_by_key(|stop| std::cmp::Reverse(stop.at));
        let outcome = |stop: Stop| {
            let statements = reports_on(stop.proposal);
            let members = state.members.ever().filter(|(_, member)| match stop.entry {
                Some(_) => {
                    member.joined_at <= stop.at && member.left_at.is_none_or(|at| at >= stop.at)
                }
                None => member.is_present(),
            });
            let members = members.map(|(node, member)| Confirmer {
                node,
                name: member.name.to_string(),
                has_machine_key: member.machine_key.is_some(),
            });

            let decided = DecidedStop {
                proposal: stop.proposal,
                at: stop.at,
                entry: stop.entry,
            };
            let statements: Vec<_> = statements.iter().chain(&self.enrolments).collect();
            let mut members = GroupOutcome::of(decided, members, &statements, self.host_start)
                .timed_from(stop.signed_at(state));

            let mut on_databases = Vec::from_iter(
                self.database_members
                    .iter()
                    .map(|it| state.members.name_of(*it)),
            );
            on_databases.retain(|name| {
                members
                    .with(Outcome::Unconfirmed)
                    .any(|it| it.member == *name)
            });
            for member in &mut members.0 {
                // A process that is known to have outlasted the stop still needs attention.
                if on_databases.contains(&member.member) && member.outlasted == 0 {
                    member.outcome = Outcome::CannotConfirm;
                    member.obstacle = Some(Obstacle::Database);
                }
            }

            ConfirmedStop {
                remaining_grants: match &stop.target {
                    FreezeTarget::Subject(subject) => remaining_grants(subject, authorizer),
                    FreezeTarget::Everything => Vec::new(),
                },
                proposal: stop.proposal,
                subject: stop.target,
                cause: stop.reason,
                decided_at: stop.at,
                recorded: stop.entry.is_some(),
                sentence: members.to_string(),
                members,
                on_databases,
            }
        };
        stops.into_iter().map(outcome).collect()
    }
}

impl EnforcementPoints<'_> {
    /// Returns whether the members' confirmations arrive here. A database does not carry them, so its machines get them
    /// only from the peers, for which they need a machine key.
    #[must_use]
    pub fn receives_confirmations(&self, state: &State) -> bool {
        let node = self.node;
        !node.directory.is_cache || !node.is_host() || node.own_member(state).is_some()
    }

    /// The pending stops and those of the last 30 days, the newest first.
    #[must_use]
    pub fn recent_stops(&self, authorizer: &Authorizer) -> Vec<ConfirmedStop> {
        self.node
            .confirmations
            .outcomes(Stop::recent(authorizer), authorizer)
    }

    /// Those of the [recent stops](Self::recent_stops) that cover a subject, or an agent that delegated to it.
    #[must_use]
    pub fn recent_stops_of(
        &self,
        authorizer: &Authorizer,
        subject: &Subject,
    ) -> Vec<ConfirmedStop> {
        self.node
            .confirmations
            .outcomes(Stop::recent_of(authorizer, subject), authorizer)
    }

    /// The recorded stops that `is_wanted` accepts by id and time. A replica first fetches their missing confirmations.
    #[must_use]
    pub fn stops_where(
        &self,
        authorizer: &Authorizer,
        is_wanted: impl Fn(ProposalId, Timestamp) -> bool,
    ) -> Vec<ConfirmedStop> {
        let is_wanted = |stop: &Stop| stop.entry.is_some() && is_wanted(stop.proposal, stop.at);
        let stops: Vec<_> = Stop::all(authorizer).filter(is_wanted).collect();
        let ids: Vec<_> = stops.iter().map(|stop| stop.proposal).collect();
        // A confirmation that can't be fetched shows as not confirmed.
        let _ = ids
            .chunks(100)
            .try_for_each(|some| self.node.confirmations.fetch_confirmations(some));
        self.node.confirmations.outcomes(stops, authorizer)
    }

    /// The stops in `ids`, with the confirmations that are already stored. This never waits for another server.
    #[must_use]
    pub fn known_stops(
        &self,
        authorizer: &Authorizer,
        ids: &BTreeSet<ProposalId>,
    ) -> Vec<ConfirmedStop> {
        self.node.confirmations.known_stops(authorizer, ids)
    }

    /// The valid statements that bear on a stop, for a receipt.
    #[must_use]
    pub fn confirmations_of(&self, stop: ProposalId, state: &State) -> Vec<Signed<Confirmation>> {
        let store = ConfirmationStore::open(self.node.directory.dir());
        let names = store.names_of(ENROLMENTS).chain(store.names_of(stop));
        let stored = names.filter_map(|name| store.read(name));
        stored.filter(|signed| is_valid(signed, state)).collect()
    }
}

impl Replication<'_> {
    /// As many of the confirmations that `theirs` lacks as fit in a reply.
    #[must_use]
    pub fn confirmations_for(&self, theirs: &Holdings) -> Vec<Signed<Confirmation>> {
        self.node
            .confirmations
            .missing_from(theirs, &mut Budget::new())
    }
}

impl Confirmations {
    pub(in crate::node) fn known_stops(
        &self,
        authorizer: &Authorizer,
        ids: &BTreeSet<ProposalId>,
    ) -> Vec<ConfirmedStop> {
        self.outcomes(Stop::with_ids(authorizer, ids), authorizer)
    }

    /// Stores the confirmations that are valid, new and about a known stop. Returns their number.
    pub(in crate::node) fn receive_confirmations(&self, offered: &[Signed<Confirmation>]) -> usize {
        let Some(authorizer) = (!offered.is_empty())
            .then(|| self.directory.authorizer().ok())
            .flatten()
        else {
            return 0;
        };
        let stops: Vec<_> = Stop::ids(&authorizer).collect();
        let (mut store, state) = (
            ConfirmationStore::open(self.directory.dir()),
            &authorizer.view().state,
        );
        let replaced_keys = |member| self.keys_before_replacement(member, state);
        let own = self.installation_id();
        // A command beside the server has to know what the server has heard.
        let roster = Roster::load(self.directory.dir());
        let is_wanted = |confirmation: &Confirmation| match confirmation.proposal() {
            Some(stop) => stops.contains(&stop) && !roster.needs_upgrade(confirmation.member),
            // Without an old machine's enrolment, its member's other machines would confirm for it.
            None => true,
        };
        let admitted = offered
            .iter()
            .filter(|signed| is_wanted(signed.content()))
            .filter(|signed| {
                store
                    .admit(signed, state, own, replaced_keys)
                    .unwrap_or(false)
            })
            .count();
        if admitted > 0 && store.sync().is_err() {
            return 0;
        }
        admitted
    }

    /// If the group has replaced a member's key, returns all keys with which that member has signed heads.
    fn keys_before_replacement(&self, node: NodeId, state: &State) -> Vec<PublicKey> {
        let member = state.members.get(node).filter(|it| it.replacements > 0);
        let Some(current) = member.and_then(|member| member.head_key()) else {
            return Vec::new();
        };

        // Finding them reads the whole ledger, which a peer must not be able to cause with every message.
        let slot = (node, current.fingerprint());
        if let Some(keys) = self.head_keys.lock().get(&slot) {
            return keys.clone();
        }
        // The enrolment is offered again with the next exchange.
        let Ok(keys) = head_keys_of(node, &self.directory.files(), state.entries) else {
            return Vec::new();
        };
        self.head_keys.lock().insert(slot, keys.clone());
        keys
    }

    pub(super) fn outcomes(&self, stops: Vec<Stop>, authorizer: &Authorizer) -> Vec<ConfirmedStop> {
        let state = &authorizer.view().state;
        let store = ConfirmationStore::open(self.directory.dir());
        let enrolments = self.verified(&store, store.names_of(ENROLMENTS), state);
        let enrolled = Enrolled {
            database_members: self.members_on_databases(&enrolments, state),
            host_start: self.confirms_since(),
            enrolments,
        };
        let reports_on = |stop| self.verified(&store, store.names_of(stop), state);
        enrolled.outcomes(stops, reports_on, authorizer)
    }

    /// Reads the confirmations in the files `names`, and returns those that verify under the current keys. Of one
    /// installation's, the oldest comes first.
    pub(in crate::node) fn verified<'a>(
        &self,
        store: &ConfirmationStore,
        names: impl Iterator<Item = &'a String>,
        state: &State,
    ) -> Vec<Confirmation> {
        let key_of = |statement: &Confirmation| {
            let member = state.members.get(statement.member)?;
            Some(member.head_key()?.fingerprint())
        };

        let mut known = self.verified.lock();
        let verify = |name: &String| {
            let cached = known.get(name);
            if let Some((_, statement)) = cached.filter(|(key, it)| key_of(it) == Some(*key)) {
                return Some(statement.clone());
            }
            let signed = store.read(name).filter(|signed| is_valid(signed, state))?;
            let statement = signed.content().clone();
            known.insert(name.clone(), (key_of(&statement)?, statement.clone()));
            Some(statement)
        };
        names.filter_map(verify).collect()
    }

    /// The file names of this member's confirmations. No other member's can change what this installation signs.
    pub(crate) fn own_confirmations(&self) -> Vec<String> {
        let mut names = list(&CONFIRMATIONS.path(self.directory.dir())).unwrap_or_default();
        let view = self.directory.ledger.last_view();
        if let Some(member) = view.and_then(|view| self.directory.own_member(&view.state)) {
            let member = member.digest().to_string();
            names.retain(|name| name.contains(&member));
        }
        names
    }

    /// The ids of the stored confirmations of the latest stops.
    pub(in crate::node) fn holdings(&self) -> Arc<Holdings> {
        // A further change could leave the stamp as it is if that is very recent, or counts whole seconds.
        let stamp = stamp(&CONFIRMATIONS.path(self.directory.dir()));
        let stamp = stamp.filter(|(_, _, nanos, is_new)| *nanos != 0 && !is_new);
        let stops = self.compared_stops();
        if let Some((at, of, known)) = &*self.holdings.lock()
            && (Some(*at), of) == (stamp, &stops)
        {
            return Arc::clone(known);
        }

        let listed =
            Arc::new(ConfirmationStore::open(self.directory.dir()).holdings(stops.iter().copied()));
        *self.holdings.lock() = stamp.map(|at| (at, stops, Arc::clone(&listed)));
        listed
    }

    /// Changes whenever the [holdings](Self::holdings) do.
    pub(in crate::node) fn confirmations_tag(&self) -> Option<althing::Digest> {
        CONFIRMATIONS
            .exists(self.directory.dir())
            .then(|| tag_of(&self.holdings()))?
    }

    pub(in crate::node) fn compared_stops(&self) -> Vec<ProposalId> {
        let Ok(authorizer) = self.directory.authorizer() else {
            return Vec::new();
        };
        let members = authorizer.state().members.iter().count();
        let latest = Stop::ids(&authorizer).take(COMPARED / members.max(1));
        latest.collect()
    }

    pub(in crate::node) fn missing_from(
        &self,
        theirs: &Holdings,
        budget: &mut Budget,
    ) -> Vec<Signed<Confirmation>> {
        let store = ConfirmationStore::open(self.directory.dir());
        let missing = store.missing_from(theirs);
        missing.take_while(|signed| budget.fits(signed)).collect()
    }

    /// Fetches the missing confirmations of these stops from the followed server.
    pub(in crate::node) fn fetch_confirmations(
        &self,
        stops: &[ProposalId],
    ) -> Result<(), NodeError> {
        let Some(url) = self
            .directory
            .followed_url()
            .filter(|_| !self.directory.options.is_offline)
        else {
            return Ok(());
        };
        let server = self.directory.settings.within(PEER_TIMEOUT).connect(&url)?;
        // A reply holds about 200, and a server that always has more must not keep the caller for ever.
        for _ in 0..50 {
            let has = ConfirmationStore::open(self.directory.dir()).holdings(stops.iter().copied());
            if self.receive_confirmations(&server.confirmations(&has)?) == 0 {
                break;
            }
        }
        Ok(())
    }

    /// The members who are known to have machines on a database.
    pub(in crate::node) fn members_on_databases(
        &self,
        enrolments: &[Confirmation],
        state: &State,
    ) -> BTreeSet<NodeId> {
        let mut members = enrolled_on_databases(enrolments, state);
        if self.directory.is_cache && self.directory.is_host() {
            members.insert(state.host.node);
        }
        members
    }
}

/// The grants by which this installation allows `subject` now, or will once they become valid.
pub(in crate::node) fn remaining_grants(
    subject: &Subject,
    authorizer: &Authorizer,
) -> Vec<GrantId> {
    let standings = authorizer.standings();
    let kinds = [GrantKind::Model, GrantKind::Agent].into_iter();
    let live = kinds.flat_map(|kind| standings.live_grants(kind, subject, authorizer.now()));
    let remaining = live.filter(|grant| {
        grant
            .denials()
            .all(|cause| cause.reason == CheckReason::NotYetValid)
    });
    remaining.map(|grant| grant.id).collect()
}
