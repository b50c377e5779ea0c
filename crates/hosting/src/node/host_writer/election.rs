//! A node's part in a failover, and the operator's other ways to change its role.

use std::sync::Arc;

use crate::candidacy::Candidacy;
use crate::error::CopyError;
use crate::machine_key::MachineKey;
use crate::node::facades::Elections;
use crate::node::host_writer::HostWriter;
use crate::node::{NodeError, SyncReport};
use crate::protocol::election::{Response, respond};
use crate::protocol::facts::Facts;
use crate::protocol::queue::Queue;
use crate::protocol::restore::Awaited;
use crate::protocol::role::Reason;
use crate::replica::Replica;
use crate::store::installation::restored;
use crate::store::place::{change_role, is_same_url};
use crate::transport::connection::HostError;
use crate::{history, transport};
use althing::authorization::Role;
use althing::ledger::signing::JournaledKey;
use althing::rules::statements::HostElection;
use althing::values::label::Label;
use althing::{Command, NodeId, State, Timestamp};

/// An election and its result so far.
#[derive(Debug)]
pub struct Election {
    /// The change of host, with its signatures.
    pub election: HostElection,
    /// The members who decide it.
    pub electorate: Arc<State>,
    /// True if more than half of the weight has signed.
    pub is_won: bool,
    /// The sync with the winner, if there was one.
    pub synced: Option<SyncReport>,
}

impl Elections<'_> {
    /// Stands for host at `url`, with the signatures of every member whose machine key is here.
    pub fn stand(&self, url: Label, key: &mut JournaledKey) -> Result<Election, NodeError> {
        check_address(url.as_str())?;
        if self.node.is_host() {
            // Members who join to sign need a signed head, and a candidate's key signs none.
            let _ = self.node.checkpoint(None);
        }

        let (view, dir, now) = (
            self.node.directory.ledger.view()?,
            self.node.directory.dir(),
            self.node.directory.ledger.now(),
        );
        self.node.syncer.check_database_can_host(&view.state)?;
        let mut election = match (
            Candidacy::stand(dir, &view, url, key),
            restored::missing(dir, &view)?,
        ) {
            // The journal refuses because of the missing entries. This error also says how to recover.
            (Err(CopyError::Sign(_)), Some(seen)) => {
                Err(restored::still_waiting(&[Awaited::Entries(seen.entries)]))
            }
            (election, _) => election,
        }?;

        for member in view.state.head_signers() {
            if let Some(keys) = self
                .node
                .directory
                .settings
                .keys
                .as_ref()
                .filter(|_| !election.signatures.contains_key(&member.node))
                && let Some(other) = MachineKey::of(keys, &member.key).map_err(CopyError::from)?
            {
                election = Candidacy::sign(dir, &view.state, election, None, &mut other.open()?)?;
            }
        }
        Candidacy::add(dir, &election, &view.state)?;

        let is_won = Candidacy::is_won(&election, &view.state, now);
        if is_won {
            self.take_over(
                &mut self.node.directory.replica(),
                &election,
                &view.state,
                now,
            )?;
        }
        Ok(Election {
            election,
            electorate: Arc::clone(&view.state),
            is_won,
            synced: None,
        })
    }

    /// Records an election that this member has won. The files of a cache must not get ahead of their database.
    fn take_over(
        &self,
        replica: &mut Replica,
        election: &HostElection,
        electorate: &State,
        now: Timestamp,
    ) -> Result<(), NodeError> {
        if !self.node.directory.is_cache {
            self.node
                .directory
                .with(replica, |replica| replica.take_over(election, now))?;
            return Ok(());
        }
        let change = [Command::ChangeHost(Box::new(election.clone()))];
        for outcome in self.node.writer.write(&change, &Queue::default(), None)? {
            outcome?;
        }
        Ok(replica.become_host(election, electorate, now)?)
    }

    /// This member's own open candidacy.
    pub fn candidacy(&self) -> Result<Option<HostElection>, NodeError> {
        Ok(Candidacy::of(self.node.directory.dir())?)
    }

    /// Fetches the election for which the candidate at `url` collects signatures. The candidate must also answer at the
    /// address in the election, since every member will follow that address.
    pub fn candidacy_at(&self, url: &str) -> Result<HostElection, NodeError> {
        let election = self.node.directory.settings.connect(url)?.candidacy()?;
        let signed = election
            .statement
            .content()
            .host
            .url
            .as_ref()
            .map_or("", Label::as_str);
        check_address(signed)?;

        let answers_there = || {
            Ok::<_, CopyError>(
                self.node
                    .directory
                    .settings
                    .connect(signed)?
                    .candidacy()?
                    .statement
                    == election.statement,
            )
        };
        if !is_same_url(signed, url) && !answers_there().unwrap_or(false) {
            let problem = "the election names this address, but the candidate doesn't answer there; it should run \
                           `althing host stand` again with the right one";
            return Err(HostError::Address {
                url: signed.to_owned(),
                problem,
            }
            .into());
        }
        Ok(election)
    }

    /// The election that has made the server at `url` the host, if `member` has signed it. That server no longer shows
    /// a candidacy, so a repeated signature finds the earlier one here.
    pub fn won_with(&self, url: &str, member: NodeId) -> Result<Option<Election>, NodeError> {
        let node = self.node;
        // The reply to the deciding signature may have been lost.
        node.directory
            .with(&mut node.directory.replica(), |replica| {
                replica.follow_winner(node.directory.now())?.transpose()
            })?;

        let view = node.directory.ledger.view()?;
        let host_url = view.state.host.url.as_ref();
        if !host_url.is_some_and(|host| is_same_url(host.as_str(), url)) {
            return Ok(None);
        }
        let Some(election) = history::last_election(&node.directory.files(), view.head.seq)? else {
            return Ok(None);
        };
        if !election.signatures.contains_key(&member) {
            return Ok(None);
        }
        let electorate = node
            .directory
            .with(&mut node.directory.replica(), |replica| {
                replica.electorate(&election)
            })?;
        Ok(Some(Election {
            election,
            electorate,
            is_won: true,
            synced: None,
        }))
    }

    /// Signs the election from [`candidacy_at`](Self::candidacy_at), and follows the candidate if it has won.
    pub fn support(
        &self,
        url: &str,
        election: HostElection,
        key: &mut JournaledKey,
    ) -> Result<Election, NodeError> {
        let supported =
            self.node
                .directory
                .with(&mut self.node.directory.replica(), |replica| {
                    let election = replica.support(url, election, key)?;
                    // The winner's ledger is the proof, and shows who the members are by now.
                    let synced = replica
                        .follow_winner(self.node.directory.now())?
                        .and_then(Result::ok);
                    let synced = synced.map(|synced| SyncReport {
                        warning: synced.warning.map(NodeError::from),
                        has_switched: replica.copy.has_switched,
                    });
                    let electorate = replica.electorate(&election)?;
                    let is_won =
                        Candidacy::is_won(&election, &electorate, self.node.directory.ledger.now());
                    Ok(Election {
                        election,
                        electorate,
                        is_won,
                        synced,
                    })
                })?;

        if supported.is_won {
            self.node.peers.gossip(true);
        }
        Ok(supported)
    }

    /// Makes this directory the host's again. The operator asserts that no other machine is hosting, and that no
    /// replica will return missing entries. Fails while the installation waits after a restore.
    pub fn resume_hosting(&self) -> Result<(), NodeError> {
        self.node.writer.check_not_restored()?;
        self.resume_discarding_history()
    }

    /// As [`resume_hosting`](Self::resume_hosting), but ends the wait after a restore. Whatever was revoked after the
    /// backup is then allowed again, which the caller has to tell the operator.
    pub fn resume_discarding_history(&self) -> Result<(), NodeError> {
        if self.node.role() == Role::ClusterNode {
            return Err(self.node.writer.declined(
                Reason::ClusterNode,
                &self.node.directory.ledger.view()?.state,
            ));
        }
        self.node
            .directory
            .with(&mut self.node.directory.replica(), |replica| {
                replica.resume_hosting(self.node.directory.ledger.now())
            })?;
        self.node.confirm_time()
    }

    /// Adds signatures to this member's candidacy, and takes over once they are a majority. A node that is shown a
    /// majority for another member follows that one.
    pub fn elect(&self, given: &HostElection) -> Result<HostElection, NodeError> {
        let _changing = self.node.directory.changing.lock();
        let (current, now) = (
            self.node.directory.ledger.view()?,
            self.node.directory.now(),
        );
        let other = || {
            Reason::OtherCandidacy
                .because("these signatures are for no open candidacy of this member")
        };

        let own = Candidacy::of(self.node.directory.dir())?;
        match respond(given, own.as_ref(), Facts::new(&current.state, now)) {
            Response::Refuse => return Err(other()),
            Response::Follow(url) => {
                self.node.writer.follow_winner(url)?;
                return Ok(given.clone());
            }
            Response::Collect => {}
        }

        let mut replica = self.node.directory.replica();
        let state = self
            .node
            .directory
            .with(&mut replica, |replica| replica.electorate(given))?;
        let election =
            Candidacy::add(self.node.directory.dir(), given, &state)?.ok_or_else(other)?;

        if Candidacy::is_won(&election, &state, now) {
            self.take_over(&mut replica, &election, &state, now)?;
            // No replica can be ahead in a new term, so skip the wait at the start. The wait after a restore still
            // applies.
            self.node
                .writer
                .start_hosting(&*self.node.directory.ledger.view()?, false);
        }
        Ok(election)
    }
}

impl HostWriter {
    pub(in crate::node) fn follow_winner(&self, url: &str) -> Result<(), NodeError> {
        change_role(self.directory.dir(), Some(url))?;
        self.stop_hosting();
        Ok(())
    }
}

/// Requires an address that every member can connect to.
///
/// # Errors
/// If it is malformed, unspecified or insecure.
pub fn check_address(url: &str) -> Result<(), HostError> {
    let uri = transport::parse(url)?;
    let is_unspecified =
        matches!(uri.host(), Some("0.0.0.0" | "[::]")) || uri.port_u16() == Some(0);
    if is_unspecified || url.contains(['?', '#', '@']) {
        let problem = "expected the address at which members reach the server, such as https://ledger.example";
        return Err(HostError::Address {
            url: url.to_owned(),
            problem,
        });
    }
    Ok(())
}
