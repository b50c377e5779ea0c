//! The confirmations of stops in the copies that an auditor gets.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use uuid::Uuid;

use crate::node::ConfirmedStop;
use crate::node::confirmations::identity::enrolled_on_databases;
use crate::node::confirmations::outcomes::Enrolled;
use crate::protocol::leases::Stop;
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS, is_valid};
use althing::authorization::Authorizer;
use althing::internal::confirmation::Confirmation;
use althing::{NodeId, ProposalId, State, Timestamp};

/// The name and the content of each confirmation in `dir` that verifies under the keys in `state`.
pub fn confirmation_files(dir: &Path, state: &State) -> io::Result<Vec<(String, String)>> {
    let store = ConfirmationStore::open(dir);
    let mut files = Vec::new();
    for name in store.names() {
        if let Some(signed) = store.read(name).filter(|signed| is_valid(signed, state)) {
            files.push((name.clone(), serde_json::to_string(&signed)?));
        }
    }
    Ok(files)
}

/// The latest statement of each installation on each stop, across copies.
#[derive(Debug, Default)]
pub struct CopiedConfirmations(BTreeMap<ProposalId, BTreeMap<(NodeId, Uuid), Confirmation>>);

impl CopiedConfirmations {
    /// Adds the confirmations in `dir` that verify under the keys in `state`, which is that copy's own. Returns the
    /// names of the other files.
    pub fn add_copy(&mut self, dir: &Path, state: &State) -> Vec<String> {
        let store = ConfirmationStore::open(dir);
        let mut invalid = Vec::new();
        for name in store.names() {
            match store.read(name).filter(|signed| is_valid(signed, state)) {
                Some(signed) => self.add(signed.content()),
                None => invalid.push(name.clone()),
            }
        }
        invalid
    }

    fn add(&mut self, statement: &Confirmation) {
        let stop = statement.proposal().unwrap_or(ENROLMENTS);
        let latest = self.0.entry(stop).or_default();
        let installation = (statement.member, statement.installation);
        if latest
            .get(&installation)
            .is_none_or(|known| known.at < statement.at)
        {
            latest.insert(installation, statement.clone());
        }
    }

    fn statements_on(&self, stop: ProposalId) -> Vec<Confirmation> {
        let latest = self.0.get(&stop).into_iter().flat_map(BTreeMap::values);
        latest.cloned().collect()
    }

    /// The members that have enrolled an installation, or reported on `stop`.
    #[must_use]
    pub fn signers(&self, stop: ProposalId) -> BTreeSet<NodeId> {
        let statements = [ENROLMENTS, stop].map(|id| self.statements_on(id));
        statements.iter().flatten().map(|it| it.member).collect()
    }

    /// The recorded stops that `is_wanted` accepts by id and time, the newest first.
    #[must_use]
    pub fn stops_where(
        &self,
        authorizer: &Authorizer,
        is_wanted: impl Fn(ProposalId, Timestamp) -> bool,
    ) -> Vec<ConfirmedStop> {
        let enrolments = self.statements_on(ENROLMENTS);
        let enrolled = Enrolled {
            database_members: enrolled_on_databases(&enrolments, authorizer.state()),
            host_start: None,
            enrolments,
        };
        let is_wanted = |stop: &Stop| stop.entry.is_some() && is_wanted(stop.proposal, stop.at);
        let stops = Stop::all(authorizer).filter(is_wanted).collect();
        enrolled.outcomes(stops, |stop| self.statements_on(stop), authorizer)
    }
}
