//! The documented methods of [`Node`], which delegate to its parts.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::directory::Directory;
use crate::node::{Committed, NodeReport, StopOutcome, StopRequest, Submission, SyncReport};
use crate::node::{Node, NodeBuilder, NodeError};
use crate::protocol::stops::StopProgress;
use althing::authorization::{Answer, Authorizer, Question, Unavailable};
use althing::authorization::{DroppedDecision, HeadError, Role};
use althing::internal::ledger::reading_pages;
use althing::ledger::past::{AsOf, NoSuchPoint};
use althing::ledger::signing::JournaledKey;
use althing::ledger::{Cancellation, Moment};
use althing::plan::{Intent, Plan};
use althing::records::RecordAudit;
use althing::values::label::Prose;
use althing::values::slug::Slug;
use althing::{
    Checkpoint, Command, Decision, Entry, Ledger, NodeId, ProposalBuilder, ProposalId, Seconds,
    State, Timestamp,
};
use althing::{Context, Head, SubjectName, Subscription};

impl Node {
    /// Prepares to open the ledger directory `dir`.
    pub fn builder(dir: impl AsRef<Path>) -> NodeBuilder {
        NodeBuilder::new(dir.as_ref())
    }

    /// Decides whether a model or agent may act now. An agent may also act by delegation.
    ///
    /// After seven days out of touch with the group, it first tries to sync, at most once a minute. That takes a few
    /// seconds if the host hangs.
    ///
    /// # Errors
    /// If the answer is unavailable, or the name is both a model's and an agent's. Treat that as a denial.
    pub fn authorize(&self, name: &SubjectName, context: &Context) -> Result<Answer, NodeError> {
        let mut authorizer = self.syncer.authorizer_in_touch()?;
        // Another process may have appended the entries that this answer depends on, so pin them before answering.
        if self.directory.has_head_to_pin()
            && !self.directory.run_unless_stalled(Directory::pin_if_new)
        {
            authorizer = self.authorizer()?;
        }

        let actor = reading_pages(|| name.actor(authorizer.state()));
        let (kind, subject) = actor.map_err(|lost| Unavailable::from(Arc::new(lost)))??;
        Ok(authorizer.authorize(Question::new(kind, &subject, context).with_delegations())?)
    }

    /// The group now, with `AsOf::default()`, or at a point in its history.
    ///
    /// # Errors
    /// If the ledger can't be read, or has no such point.
    pub fn state_at(&self, asked: AsOf) -> Result<Moment, NodeError> {
        if asked.known.is_none() && asked.judged.is_none() {
            self.syncer.authorizer_in_touch()?;
        }
        let moment = self.ledger().moment(asked, &Cancellation::default())?;
        Ok(moment.ok_or(NoSuchPoint)?)
    }

    /// The entries after `after`, and then each new one. The cursor includes the hash, so the stream ends with
    /// `ledger.other-history` if a failover has replaced that entry, and never skips one. A replica that has yet to
    /// receive the entry waits for it.
    ///
    /// On a host without a server, a stream that has caught up records the deadlines that have passed, so that it agrees
    /// with [`authorize`](Self::authorize). The guards of [`submit`](Self::submit) apply to that. It trusts this
    /// node's clock, so make a projection's stream [`read_only`](Subscription::read_only).
    #[must_use]
    pub fn events(&self, after: Head) -> Subscription {
        let entries = self.ledger().subscribe(after);
        // A server records the deadlines itself, once it has heard from its replicas.
        if self.directory.instance().is_some() {
            return entries.read_only();
        }
        let sender = Arc::clone(&self.sender);
        entries.recording_with(move || sender.record_deadlines_for_subscriber())
    }

    /// Prepares and commits a proposal in one step. Proposing does not count as approving.
    ///
    /// # Errors
    /// If the proposal is invalid, the key is not a member's, this machine's clock is known to be wrong, or the rules
    /// or the guards refuse it. The code `subject.unknown` means that it revokes a bare name that the ledger doesn't
    /// know.
    pub fn propose(
        &self,
        key: &JournaledKey,
        proposal: ProposalBuilder,
    ) -> Result<Submission, NodeError> {
        self.signer.propose(key, proposal)
    }

    /// Prepares and commits a ballot in one step. The proposal may be a stop that is not recorded yet. A member's
    /// latest ballot before the decision counts. This also approves a stop from before a lift, of which only a
    /// [prepared](Self::prepare) plan warns.
    ///
    /// # Errors
    /// As [`propose`](Self::propose), and if the proposal is unknown here or its vote is over.
    pub fn vote(
        &self,
        key: &mut JournaledKey,
        proposal: ProposalId,
        decision: Decision,
        rationale: Prose,
    ) -> Result<Submission, NodeError> {
        self.signer.vote(key, proposal, decision, rationale)
    }

    /// Works out what a member would sign and what follows from it. It signs nothing.
    ///
    /// # Errors
    /// If the rules or the guards refuse it, or this machine's clock is known to be wrong. The code `host.trouble` means
    /// that it [repeats](Intent::unless_repeated) a recorded statement and this node may lack later entries, or that it
    /// might repeat one and the shared store can't be read.
    pub fn prepare(&self, member: NodeId, intent: &Intent) -> Result<Plan, NodeError> {
        self.signer.prepare(member, intent)
    }

    /// Signs and submits a plan that the member has agreed to.
    ///
    /// # Errors
    /// As [`prepare`](Self::prepare) and [`submit`](Self::submit). The code `plan.changed` means that the plan now has
    /// other drafts, affects other grants or has a new objection: prepare it again, and show that. A stop is never
    /// refused for this, and a ballot on one only if the group has lifted a freeze meanwhile. Statements that are kept
    /// for the host are not an error: see [`Committed::kept`].
    ///
    /// A plan is refused with `plan.other-group` or `plan.other-member` if it was prepared for someone else, and with
    /// `plan.committed` if it has already opened a vote.
    pub fn commit(&self, key: &mut JournaledKey, plan: &Plan) -> Result<Committed, NodeError> {
        self.signer.commit(key, plan)
    }

    /// As [`commit`](Self::commit), for a program that keeps a log of what it signs. `log` sees each statement before it
    /// leaves this process.
    ///
    /// # Errors
    /// As [`commit`](Self::commit). A statement for which `log` fails is not submitted.
    pub fn commit_logged(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        log: impl FnMut(&Command) -> io::Result<()>,
    ) -> Result<Committed, NodeError> {
        self.signer.commit_logged(key, plan, log)
    }

    /// The date for a statement that this installation signs.
    ///
    /// # Errors
    /// If its clock is known to be wrong. A ballot dated far ahead would outrank the member's later ones. Also
    /// after a restore, until its peers have reported.
    pub fn signing_time(&self) -> Result<Timestamp, NodeError> {
        self.signer.signing_time()
    }

    /// The state to sign against at `now`: with deadlines applied, and with the pending stops as open proposals.
    ///
    /// # Errors
    /// If the ledger has never been read.
    pub fn signing_state(&self, now: Timestamp) -> Result<State, NodeError> {
        self.signer.signing_state(now)
    }

    /// Prepares and commits a stop in one step: it approves the open vote on the stop, or proposes the stop and
    /// approves it. Each member makes the same call, and the stop denies as soon as enough members have, with or
    /// without the host. Call [`sync`](Self::sync) first, to receive the other members' latest approvals, unless the
    /// node's health has a warning: a sync waits for as long as a database takes to fail.
    ///
    /// Repeat the call until the outcome [is stopped](StopOutcome::is_stopped) and
    /// [outlasts the program](StopOutcome::outlasts_program). Members who can't see each other's votes each open their own, and a
    /// ballot that no server has taken stops nothing elsewhere. While none has, the call waits up to ten seconds for one.
    ///
    /// # Errors
    /// If the name is ambiguous, or the key is not a member's. With the code `stop.undelivered`, the approval counts here
    /// at most: no server has it, and the database or this machine's disk has not taken it.
    pub fn stop(
        &self,
        key: &mut JournaledKey,
        request: &StopRequest,
    ) -> Result<StopOutcome, NodeError> {
        self.signer.stop(key, request)
    }

    /// How far the stop has come that one of `commands` proposes or votes on, for a report after [`submit`](Self::submit).
    #[must_use]
    pub fn stop_progress_of(&self, commands: &[Command]) -> Option<StopProgress> {
        self.sender.stop_progress_of(commands)
    }

    /// Submits signed statements in order, and returns the entries that they produced. The host records them in one
    /// write, and a replica stores them all before it sends the first. Freezes and revocations also go to the peers,
    /// and deny as soon as they have enough approvals. While no server has taken one, this waits up to ten seconds.
    ///
    /// # Errors
    /// The first refusal by the rules or by the guards. The guards refuse statements that would not do what their
    /// voters intend, such as removing the only member with a server. If the host can't record the statements now, the
    /// error [`is_kept`](NodeError::is_kept).
    pub fn submit(&self, commands: &[Command]) -> Result<Vec<Entry>, NodeError> {
        self.sender.submit(commands)
    }

    /// As [`submit`](Self::submit), with the entries or the refusal of each statement.
    ///
    /// # Errors
    /// If none of them can be recorded now.
    pub fn submit_each(
        &self,
        commands: &[Command],
    ) -> Result<Vec<Result<Vec<Entry>, NodeError>>, NodeError> {
        self.sender.submit_each(commands)
    }

    /// Checks that a statement would be accepted here, so that a member does not sign in vain.
    ///
    /// # Errors
    /// The reason for which [`submit`](Self::submit) would refuse any statement.
    pub fn check_writable(&self) -> Result<(), NodeError> {
        self.sender.check_writable()
    }

    /// On the host, closes the votes whose deadline has passed. In any other role it does nothing.
    ///
    /// # Errors
    /// If the host may not write, or still has to wait for the ballots that replicas kept.
    pub fn record_deadlines(&self) -> Result<(), NodeError> {
        self.sender.record_deadlines()
    }

    /// Confirms, for the operator, that the host's clock is right and that it need not wait for any replica, as
    /// `althing host confirm-time` does. It then records the stops that have waited for that.
    ///
    /// # Errors
    /// If this is not the host, or its directory can't be written.
    pub fn confirm_time(&self) -> Result<(), NodeError> {
        self.sender.confirm_time()
    }

    /// Fetches and verifies the host's new entries, delivers kept statements, and trades pending stops with the peers.
    ///
    /// # Errors
    /// If the host can't be reached or sends something invalid. The node still answers checks, and still has the stops
    /// from its peers. If a database has a row that replay refuses, the node allows nothing, and the error's
    /// [hint](NodeError::hint) says how to recover.
    pub fn sync(&self) -> Result<SyncReport, NodeError> {
        self.syncer.sync()
    }

    /// Does one round of a [`Follower`](crate::Follower)'s work with the host, for programs that have their own
    /// scheduler. Returns why this member could not cosign or deliver, if the rest went well.
    ///
    /// # Errors
    /// As [`sync`](Self::sync).
    pub fn step(&self) -> Result<Option<NodeError>, NodeError> {
        self.syncer.step()
    }

    /// What this installation has signed or received that the ledger does not show, and whom a stop would reach, as of
    /// the last exchanges.
    ///
    /// # Errors
    /// If the ledger has never been read.
    pub fn report(&self) -> Result<NodeReport, NodeError> {
        self.sender.report()
    }

    /// Stops enforcing a dropped or pending decision on this installation, as `althing unblock --dropped` does.
    ///
    /// # Errors
    /// If the ledger can't be read, or the directory can't be written.
    pub fn dismiss(&self, decision: &DroppedDecision) -> Result<(), NodeError> {
        self.sender.dismiss(decision)
    }

    /// Stops reporting the statements that need a new signature, and returns their number.
    ///
    /// # Errors
    /// If their list can't be read or written.
    pub fn dismiss_lost(&self) -> Result<usize, NodeError> {
        self.sender.dismiss_lost()
    }

    /// The open ledger, for its state and for [`Records`](althing::Records). Write through [`submit`](Self::submit).
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        self.directory.ledger()
    }

    /// How this installation gets its entries.
    #[must_use]
    pub fn role(&self) -> Role {
        self.directory.role()
    }

    /// Verifies that the ledger continues the heads that were pinned for it, and durably pins the current one. Opening,
    /// syncing, writing and [`authorize`](Self::authorize) pin too, but neither fail for it nor wait for an fsync.
    ///
    /// # Errors
    /// After a [rollback](HeadError::is_rollback), grants are unavailable until the ledger has caught up.
    pub fn pin(&self) -> Result<(), HeadError> {
        self.directory.pin()
    }

    /// Ends every stream of [`events`](Self::events) once it has delivered what is recorded, and records nothing more.
    /// Drop the [`Follower`](crate::Follower) too.
    pub fn close(&self) {
        self.directory.close()
    }

    /// Returns whether this directory follows no host and is in no cluster. That is also true of a copy of a host's
    /// directory; [`role`](Self::role) tells the two apart.
    #[must_use]
    pub fn is_host(&self) -> bool {
        self.directory.is_host()
    }

    /// The ledger and this installation's health as of now, for questions about one kind of grant, and for several
    /// consistent answers. Blocks and pending stops deny even while the ledger can't be read. This contacts nobody, so
    /// call [`follow`](Self::follow) or [`sync`](Self::sync) first.
    ///
    /// # Errors
    /// [`Unavailable`] if the ledger directory can't be listed.
    pub fn authorizer(&self) -> Result<Authorizer, Unavailable> {
        self.directory.authorizer()
    }

    /// Verifies the records beside the ledger, and signs their head into the ledger with the member's machine key. After
    /// that, [`verify_records`](Self::verify_records) notices any change to them. Call it daily and at shutdown.
    ///
    /// Each of a member's machines needs its own `name`. The call also succeeds if there is nothing new, or if an anchor
    /// is kept until the host answers. No further anchor is signed while one is kept.
    ///
    /// # Errors
    /// `records.other` if the records don't match an earlier anchor, and `key.no-machine` without a member's
    /// [keys](crate::NodeBuilder::keys). `records.anchor-reserve` if the member needs the rest of today's statements for
    /// proposals and stops. `host.starting` while a restarted host waits for its replicas; try again later.
    pub fn anchor_records(&self, name: &Slug) -> Result<(), NodeError> {
        self.confirmer.anchor_records(name)
    }

    /// Verifies the records beside the ledger against the anchors that this node's member signed under `name`. The caller
    /// supplies the name, because a forged log could call itself anything.
    ///
    /// This proves nothing about the records that the result's `completeness` counts as `not_anchored`, `pruned` or
    /// `lost`. An auditor without keys gives [`RecordLog::audit`](althing::records::RecordLog::audit) the owner and
    /// the name instead.
    ///
    /// # Errors
    /// [`NodeError::Records`] if the records were changed, `records.not-anchored` unless one of those anchors matches,
    /// and `key.no-machine` without a member's [keys](crate::NodeBuilder::keys).
    pub fn verify_records(&self, name: &Slug) -> Result<RecordAudit, NodeError> {
        self.confirmer.verify_records(name)
    }

    /// Returns a checkpoint that ends with a state record and that members with more than half of the weight have signed,
    /// for a receipt. This member and `signers` sign here, and the other members' installations as they sync.
    ///
    /// If the ledger already ends with a state record, its signatures count, so members without a server can sign one
    /// after the other. A new record is made if the existing one has a majority but is older than `max_age`. If too few
    /// members sign the new record, the older checkpoint is returned.
    ///
    /// # Errors
    /// `receipt.too-few-signatures`, with the names of those who have not signed within a few seconds.
    pub fn cosigned_state(
        &self,
        signers: &mut [JournaledKey],
        max_age: Seconds,
    ) -> Result<Checkpoint, NodeError> {
        self.confirmer.cosigned_state(signers, max_age)
    }

    /// The checkpoints that this installation has kept after changes of members, for
    /// [`ReceiptFile::with_history`](althing::receipts::ReceiptFile::with_history).
    #[must_use]
    pub fn kept_checkpoints(&self) -> Vec<Checkpoint> {
        self.confirmer.kept_checkpoints()
    }

    /// The current member whose installation this is. A replica that also holds the host's key is the other member's.
    #[must_use]
    pub fn own_member(&self, state: &State) -> Option<NodeId> {
        self.directory.own_member(state)
    }

    /// The latest checkpoint. The host signs its head and adds the valid signatures in `cosigned`, and a replica
    /// returns the one that it has from the host.
    ///
    /// # Errors
    /// If the host can't sign, the replica has no checkpoint yet, or the installation is waiting after a restore.
    pub fn checkpoint(&self, cosigned: Option<Checkpoint>) -> Result<Checkpoint, NodeError> {
        self.writer.checkpoint(cosigned)
    }
}
