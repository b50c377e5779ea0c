//! Passing this server from one member to another. Signatures wait in `LEDGER/handover.json`.
//!
//! It is an ordinary failover (SIGN-8) that stays on one machine. Unlike a candidacy, it does not stop the host from
//! recording meanwhile, so no single member can hold up a freeze. A new entry voids the signatures instead.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::board::hosted_keys;
use crate::error::HttpError;
use crate::service::Service;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::records::RecordLog;
use althing::rules::statements::{Host, HostChange, HostElection};
use althing::values::key::Signature;
use althing::{
    Action, KeyStore, MlDsaVerifier, NodeId, PublicKey, SignatureVerifier as _, State, Statement,
};
use althing_app::side_file::LocatedSideFile;
use althing_hosting::{Candidacy, MachineKey};
use althing_views::wording::thresholds;

#[derive(Default, Serialize, Deserialize)]
struct Content {
    /// A machine key that is waiting for a member to register it.
    spare: Option<PublicKey>,
    round: Option<Round>,
}

/// The support for one candidate at one head of the ledger.
#[derive(Serialize, Deserialize)]
pub(crate) struct Round {
    pub(crate) election: HostElection,
    /// Supporters whose machine keys this server holds. Those keys sign only once the round is won, because afterwards
    /// they can't sign any more heads of this term.
    consenting: BTreeSet<NodeId>,
}

impl Round {
    /// Every round has its own term, so that nobody signs two statements for the same term.
    fn new(view: &LedgerView, candidate: NodeId, last: Option<&Self>) -> Result<Self, HttpError> {
        let (state, tree) = (&view.state, view.merkle.tree_root());
        let change = HostChange {
            host: Host {
                node: candidate,
                url: state.host.url.clone(),
            },
            ledger: state.ledger,
            root: tree.root,
            size: tree.size,
            term: last.map_or(0, |last| last.change().term).max(state.term) + 1,
        };
        let statement = Statement::new(change).map_err(SignError::from)?;
        Ok(Self {
            election: HostElection {
                signatures: Default::default(),
                statement,
            },
            consenting: BTreeSet::from([candidate]),
        })
    }

    fn change(&self) -> &HostChange {
        self.election.statement.content()
    }

    pub(crate) fn candidate(&self) -> NodeId {
        self.change().host.node
    }

    pub(crate) fn supporters(&self) -> BTreeSet<NodeId> {
        self.election
            .signatures
            .keys()
            .chain(&self.consenting)
            .copied()
            .collect()
    }

    pub(crate) fn weight(&self, state: &State) -> u64 {
        let members = self
            .supporters()
            .into_iter()
            .filter_map(|node| state.members.present(node));
        members.map(|member| member.weight.get()).sum()
    }
}

pub(crate) struct Handover<'a> {
    service: &'a Service,
    view: &'a LedgerView,
    keys: &'a KeyStore,
    file: LocatedSideFile,
}

fn refuse(detail: &str) -> HttpError {
    HttpError::conflict("host.handover", detail)
}

impl<'a> Handover<'a> {
    pub(crate) fn of(service: &'a Service, view: &'a LedgerView) -> Result<Self, HttpError> {
        let machine = service.machine.as_ref().filter(|_| service.node.is_host());
        let machine = machine
            .ok_or_else(|| refuse("this server does not host the ledger, or has no key for it"))?;
        Ok(Self {
            service,
            view,
            keys: machine.key_store(),
            file: LocatedSideFile::new(&service.dir, althing::internal::side_files::HANDOVER),
        })
    }

    /// The member's machine key, if this server holds it.
    pub(crate) fn key_of(&self, member: NodeId) -> Option<MachineKey> {
        let key = self
            .view
            .state
            .members
            .present(member)?
            .machine_key
            .as_ref()?;
        MachineKey::of(self.keys, key).ok()?
    }

    /// The open round. If the ledger has grown since it began, that is a new one without signatures.
    pub(crate) fn round(&self) -> Result<Option<Round>, HttpError> {
        self.current(
            self.file
                .read::<Content>()?
                .and_then(|content| content.round),
        )
    }

    fn current(&self, stored: Option<Round>) -> Result<Option<Round>, HttpError> {
        let is_open = |round: &Round| {
            round.change().term > self.view.state.term
                && self.check_candidate(round.candidate()).is_ok()
                && self.key_of(round.candidate()).is_some()
        };
        match stored.filter(is_open) {
            Some(round) if !round.election.continues(self.view.merkle.tree_root()) => {
                Round::new(self.view, round.candidate(), Some(&round)).map(Some)
            }
            round => Ok(round),
        }
    }

    fn check_candidate(&self, member: NodeId) -> Result<(), HttpError> {
        let state = &self.view.state;
        // Once the member is the host, further approvals to remove them or replace their key are refused. But a vote
        // that already has enough approvals could still pass.
        let is_in_question = state.proposals.open().any(|proposal| {
            let is_about_them = match &proposal.content.action {
                Action::RemoveNode { node } => *node == member,
                Action::ReplaceKey { keys } => keys.node == member,
                _ => false,
            };
            is_about_them && thresholds::has_enough_approvals(state, proposal)
        });
        match (member == state.host.node, is_in_question) {
            (true, _) => Err(refuse("you are the host already")),
            (_, true) => Err(refuse(
                "a vote on your membership or your key has enough approving votes to pass, so you can't take over hosting",
            )),
            _ => Ok(()),
        }
    }

    /// A machine key for the member to register, unless this server holds theirs already.
    pub(crate) fn spare_key(&self, member: NodeId) -> Result<Option<PublicKey>, HttpError> {
        self.check_candidate(member)?;
        if self.key_of(member).is_some() {
            return Ok(None);
        }

        let (_lock, state) = (self.file.lock()?, &self.view.state);
        let mut content: Content = self.file.read()?.unwrap_or_default();
        if content
            .spare
            .as_ref()
            .is_none_or(|spare| state.members.knows_key(spare))
        {
            let candidate = content
                .round
                .as_ref()
                .map_or(state.host.node, Round::candidate);
            hosted_keys::prune(self.keys, state, &[state.host.node, candidate])?;
            content.spare = Some(hosted_keys::create(self.keys)?);
            self.file.write(&content)?;
        }
        Ok(content.spare)
    }

    /// Makes the member the candidate, in place of any other.
    pub(crate) fn stand(&self, member: NodeId) -> Result<(), HttpError> {
        self.check_candidate(member)?;
        self.key_of(member)
            .ok_or_else(|| refuse("this server holds no machine key of yours: start again"))?;

        let (_lock, state) = (self.file.lock()?, &self.view.state);
        let mut content: Content = self.file.read()?.unwrap_or_default();
        content.round = Some(Round::new(self.view, member, content.round.as_ref())?);
        self.file.write(&content)?;
        Ok(hosted_keys::prune(
            self.keys,
            state,
            &[state.host.node, member],
        )?)
    }

    /// Adds a member's support for the statement that they saw. Returns the election once it is won.
    pub(crate) fn support(
        &self,
        member: NodeId,
        seen: &HostChange,
        signature: Option<Signature>,
    ) -> Result<Option<HostElection>, HttpError> {
        let (_lock, state) = (self.file.lock()?, &self.view.state);
        let mut content: Content = self.file.read()?.unwrap_or_default();

        let round = self
            .current(content.round.take())?
            .filter(|round| round.change() == seen);
        let mut round = round
            .ok_or_else(|| refuse("the ledger has grown since you opened this page: reload it"))?;

        let (message, key) = (
            round.election.statement.message(),
            state
                .members
                .present(member)
                .and_then(|member| member.head_key()),
        );
        match signature {
            Some(signature)
                if key.is_some_and(|key| MlDsaVerifier.verify(key, &message, &signature)) =>
            {
                round.election.signatures.insert(member, signature);
            }
            None if self.key_of(member).is_some() => drop(round.consenting.insert(member)),
            _ => return Err(refuse("that is not the key that signs handovers for you")),
        }

        let is_won = round.weight(state) * 2 > state.members.total_weight();
        let (mut election, consenting) = (round.election.clone(), round.consenting.clone());
        content.round = Some(round);
        self.file.write(&content)?;
        if !is_won {
            return Ok(None);
        }

        let records = RecordLog::at(&self.service.dir);
        records
            .inherit(state, state.host.node)
            .map_err(|error| HttpError::from(&error))?;
        for key in consenting
            .into_iter()
            .filter_map(|member| self.key_of(member))
        {
            let signed = key.open().and_then(|mut key| {
                Candidacy::sign(&self.service.dir, state, election, None, &mut key)
            });
            election = signed.map_err(|error| HttpError::from(&error))?;
        }
        Ok(Some(election))
    }

    /// Deletes the former host's key and the handover file. Call this once the handover is recorded.
    pub(crate) fn finish(&self) -> Result<(), HttpError> {
        let state = &self.view.state;
        hosted_keys::prune(self.keys, state, &[state.host.node])?;
        Ok(self.file.remove()?)
    }
}
