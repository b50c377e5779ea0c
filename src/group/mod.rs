//! [`Group`]: a whole group in memory, on the same writer and rules as a real ledger.

pub(crate) mod statements;

use std::sync::Arc;

use crate::audit::{AuditEntry, AuditLog};
use crate::authorization::Question;
use crate::chain::line::Line;
use crate::ledger::builders::{invalid, parse};
use crate::ledger::signing::{SignError, claim};
use crate::ledger::{LedgerWriter, WriteTime};
use crate::rules::lint::stopped_by;
use crate::rules::state::ProposalState;
use crate::rules::statement::StatementContent;
use crate::rules::statements::{hash_of, id_of};
use crate::storage::MemoryStore;
use crate::{
    Ballot, Command, Context, Decision, Entry, Genesis, Head, KeyAlgorithm, LedgerError,
    MlDsaVerifier, NodeId, Policy, Proposal, ProposalBuilder, ProposalId, ProposalStatus, Refusal,
    Seconds, Signed, SigningKey, State, Statement, StatementFailure, SubjectName, Timestamp,
    Verdict, Weight,
};

/// A group in memory that holds every member's key. Use it to learn the rules, and in simulations and tests.
///
/// ```
/// use althing::{Decision::Approve, Group, Proposal, ProposalStatus, Seconds};
///
/// let mut group = Group::found("Clinics", &["ada", "bo", "cy"])?;
/// let vote = group.propose("ada", Proposal::authorize_model("triage").duration(Seconds::days(90)))?;
/// assert_eq!(group.vote("ada", vote, Approve)?, ProposalStatus::Open);
/// assert_eq!(group.vote("bo", vote, Approve)?, ProposalStatus::Passed);
/// assert!(group.allows("triage")?);
///
/// group.advance(Seconds::days(91))?;
/// assert!(!group.allows("triage")?);
/// # Ok::<(), althing::StatementFailure>(())
/// ```
///
/// The rules, the signatures and the ledger's bytes are real. The keys are new in each run, so ids and hashes differ
/// between runs, but decisions don't. The clock starts at 2026-01-01T00:00:00Z. It moves by a microsecond for each
/// statement, and when you call [`advance`](Self::advance).
///
/// A `Group` applies the bare rules, without the safeguards of a `Node`. For example, a renewal that is still open when
/// its model is revoked can pass, and then allows the model again.
///
/// A service uses `Node`, from the crate `althing-hosting`, where each member keeps its own key.
#[derive(Debug)]
#[doc(alias = "ConsensusRound")]
pub struct Group {
    writer: LedgerWriter<MemoryStore>,
    entries: Vec<Entry>,
    /// The keys of current, former and proposed members.
    keys: Vec<SigningKey>,
    now: Timestamp,
}

impl Group {
    /// Founds a group whose members have one vote each.
    ///
    /// # Errors
    /// If there is no member, or a name is invalid or repeated.
    pub fn found(name: &str, members: &[&str]) -> Result<Self, StatementFailure> {
        let members: Vec<_> = members.iter().map(|member| (*member, 1)).collect();
        Self::found_weighted(name, &members)
    }

    /// Founds a group whose members have these names and voting weights.
    ///
    /// # Errors
    /// If there is no member, a name is invalid or repeated, or a weight is out of range.
    pub fn found_weighted(name: &str, members: &[(&str, u64)]) -> Result<Self, StatementFailure> {
        let mut keys = Vec::new();
        let mut founders = Vec::new();
        for (member, weight) in members {
            let key = new_key()?;
            let name = parse("member name", member)?;
            let public_key = key.public_key().clone();
            founders.push(statements::founder(name, public_key, weight_of(*weight)?));
            keys.push(key);
        }

        let founding =
            statements::founding(parse("group name", name)?, founders, Policy::default())
                .ok_or_else(|| invalid("members", "name at least one"))?;
        let now = founding.created_at;
        let statement = Statement::new(founding).map_err(SignError::from)?;
        let message = statement.message();
        let signatures: Result<_, _> = keys.iter().map(|key| key.sign_message(&message)).collect();
        let genesis = Genesis {
            signatures: signatures.map_err(SignError::from)?,
            statement,
        };

        let writer =
            LedgerWriter::found(MemoryStore::new(), &genesis, now, Arc::new(MlDsaVerifier));
        let mut group = Self {
            writer: writer.map_err(Arc::new)?,
            entries: Vec::new(),
            keys,
            now,
        };
        group.read_entries_from(0)?;
        Ok(group)
    }

    /// Opens a vote. Proposing does not count as approving.
    ///
    /// # Errors
    /// If `member` is not a member, or the proposal is invalid or refused by the rules. A revocation or freeze of a
    /// subject that was never proposed is refused too, because with a mistyped name it would pass and stop nothing.
    pub fn propose(
        &mut self,
        member: &str,
        proposal: ProposalBuilder,
    ) -> Result<ProposalId, StatementFailure> {
        let proposer = self.current_member(member)?;
        let draft = proposal.build()?;
        if let Some(subject) = stopped_by(&draft.action)
            && !self.state().proposals.has_grant_proposal(subject.as_str())
        {
            return Err(invalid(
                "subject",
                format!("no grant for {subject} was ever proposed"),
            ));
        }

        let now = self.tick();
        let proposal = draft.into_proposal(proposer, self.state().ledger, now);
        let signed = self.sign(proposer, proposal)?;
        let id = id_of(&hash_of(&signed.statement));
        self.submit(&Command::Propose(signed))?;
        Ok(id)
    }

    /// Casts or changes a member's vote, and returns the proposal's status afterwards.
    ///
    /// Only approvals can decide a vote early. Otherwise it stays open, even if everyone rejects it, until you
    /// [`advance`](Self::advance) the clock past its deadline: 7 days for a grant, 1 day for a revocation or freeze, and
    /// 30 days for a change of members.
    ///
    /// A ballot after an early decision is recorded, but changes nothing. A member that was removed during the vote can
    /// still reject, but its approval no longer counts.
    ///
    /// # Errors
    /// If the proposal is unknown or its deadline has passed, or `member` was not a member when it was opened.
    #[doc(alias = "cast_vote")]
    pub fn vote(
        &mut self,
        member: &str,
        proposal: ProposalId,
        decision: Decision,
    ) -> Result<ProposalStatus, StatementFailure> {
        let ballot = self.ballot(member, proposal, decision)?;
        self.cast(ballot)?;
        self.status(proposal)
    }

    /// Casts a Byzantine vote: an approval and a rejection with the same timestamp.
    ///
    /// The ledger keeps both ballots as evidence, in a `byzantine_detected` event, and counts them as a rejection until
    /// the member votes again. The member stays in the group unless the others [remove](Self::remove_node) it.
    ///
    /// # Errors
    /// As [`vote`](Self::vote).
    pub fn vote_both_ways(
        &mut self,
        member: &str,
        proposal: ProposalId,
    ) -> Result<(), StatementFailure> {
        let approval = self.ballot(member, proposal, Decision::Approve)?;

        // If the approval came first, it could decide the vote before there is any evidence.
        self.cast(statements::contradicting(&approval))?;
        self.cast(approval)
    }

    /// Has the first of `members` open a vote, and all of them approve it.
    ///
    /// # Errors
    /// [`StatementFailure::NotPassed`] if their approvals don't pass it at once. The vote then stays open, and may
    /// still pass at its deadline. If one of them is not a current member, nothing is recorded. Otherwise as
    /// [`propose`](Self::propose) and [`vote`](Self::vote).
    pub fn pass(
        &mut self,
        members: &[&str],
        proposal: ProposalBuilder,
    ) -> Result<ProposalId, StatementFailure> {
        let proposer = members.first();
        let proposer = proposer.ok_or_else(|| invalid("members", "name at least one"))?;
        // A ballot that is refused later would leave half of a vote in the ledger, or even a grant.
        for member in members {
            self.current_member(member)?;
        }

        let id = self.propose(proposer, proposal)?;
        for member in members {
            self.vote(member, id, Decision::Approve)?;
        }

        let status = self.status(id)?;
        if status != ProposalStatus::Passed {
            return Err(StatementFailure::NotPassed {
                proposal: id,
                status,
            });
        }
        Ok(id)
    }

    /// Creates a key for a newcomer, and returns the proposal to admit it. Give that to [`pass`](Self::pass) or
    /// [`propose`](Self::propose).
    ///
    /// # Errors
    /// If the name is invalid or the weight is out of range.
    pub fn add_node(
        &mut self,
        name: &str,
        weight: u64,
    ) -> Result<ProposalBuilder, StatementFailure> {
        let key = new_key()?;
        let keys = claim(&key, None, key.node_id(), self.state().ledger)?;
        let admission = Proposal::add_node(name, keys, weight).validated()?;

        self.keys.push(key);
        Ok(admission)
    }

    /// Returns the proposal to remove a member. Give that to [`pass`](Self::pass) or [`propose`](Self::propose).
    ///
    /// # Errors
    /// If the group never had a member with this name.
    pub fn remove_node(&self, name: &str) -> Result<ProposalBuilder, StatementFailure> {
        let node = self.member_id(name)?;
        Ok(Proposal::remove_node(node).title(&format!("Remove {name}")))
    }

    /// Moves the clock forward, and records the result of each vote whose deadline passes.
    ///
    /// # Errors
    /// If an event can't be encoded.
    pub fn advance(&mut self, time: Seconds) -> Result<(), StatementFailure> {
        self.now = self.now.saturating_add(time);

        let offset = self.ledger_bytes().len();
        let written = self.writer.submit_each(&[], WriteTime::At(self.now));
        written.map_err(Arc::new)?;
        self.read_entries_from(offset)
    }

    /// Returns whether a model may run, or an agent may act, now. For a grant with a scope, or to learn the reason, use
    /// [`check`](Self::check).
    ///
    /// # Errors
    /// As [`check`](Self::check).
    #[doc(alias = "is_authorized")]
    pub fn allows(&self, subject: &str) -> Result<bool, StatementFailure> {
        Ok(self.check(subject, &Context::default())?.is_allowed())
    }

    /// Returns the group's verdict on a model or agent in a context, such as `environment=prod`.
    ///
    /// # Errors
    /// If the name is invalid, or belongs to both a model and an agent.
    pub fn check(&self, subject: &str, context: &Context) -> Result<Verdict, StatementFailure> {
        let name: SubjectName = parse("subject", subject)?;
        let actor = name.actor(self.state());
        let (kind, subject) = actor.map_err(|error| invalid("subject", error))?;

        let question = Question::new(kind, &subject, context).with_delegations();
        let (_, verdict) = question.in_history(self.state(), self.now);
        Ok(verdict)
    }

    /// Returns a proposal's status.
    ///
    /// # Errors
    /// If the proposal is unknown.
    pub fn status(&self, proposal: ProposalId) -> Result<ProposalStatus, StatementFailure> {
        Ok(self.proposal(proposal)?.status)
    }

    /// Returns the id of the member with this name or, if there is none now, of the last one that had it.
    ///
    /// # Errors
    /// If no current or former member has this name.
    pub fn member_id(&self, name: &str) -> Result<NodeId, StatementFailure> {
        let members = &self.state().members;
        let namesakes = members.ever().filter(|(_, it)| it.name.as_str() == name);
        if let Some((id, _)) = members.named(name).or_else(|| namesakes.last()) {
            return Ok(id);
        }

        let names: Vec<&str> = members.iter().map(|(_, it)| it.name.as_str()).collect();
        let reason = format!("{name:?} is not one of {}", names.join(", "));
        Err(invalid("member", reason))
    }

    /// The members, proposals and grants.
    #[must_use]
    pub fn state(&self) -> &State {
        self.writer.state()
    }

    /// The time on the group's clock.
    #[must_use]
    pub const fn now(&self) -> Timestamp {
        self.now
    }

    /// Returns the entries after `cursor`, like `Node::events`. [`Head::GENESIS`] gives all of them.
    ///
    /// # Errors
    /// `ledger.other-history` if `cursor` is not an entry of this ledger.
    pub fn events(&self, cursor: Head) -> Result<&[Entry], StatementFailure> {
        if cursor == Head::GENESIS {
            return Ok(&self.entries);
        }
        match self.entries.iter().position(|it| it.head() == cursor) {
            Some(index) => Ok(&self.entries[index + 1..]),
            None => Err(Arc::new(LedgerError::OtherHistory(cursor)).into()),
        }
    }

    /// The history as flat audit entries, which an [`AuditFilter`](crate::audit::AuditFilter) can narrow.
    #[must_use]
    pub fn audit_log(&self) -> Vec<AuditEntry> {
        let mut log = AuditLog::default();
        self.entries.iter().flat_map(|it| log.read(it)).collect()
    }

    /// The ledger as a file would hold it, one line of JSON for each entry. [`replay`](crate::replay::replay) verifies
    /// it.
    #[must_use]
    pub fn ledger_bytes(&self) -> &[u8] {
        self.writer.store().bytes()
    }

    fn current_member(&self, name: &str) -> Result<NodeId, StatementFailure> {
        let id = self.member_id(name)?;
        if self.state().members.present(id).is_none() {
            return Err(invalid("member", format!("{name} has been removed")));
        }
        Ok(id)
    }

    /// Gives each statement its own time, because two ballots with one timestamp are an equivocation.
    const fn tick(&mut self) -> Timestamp {
        self.now = self.now.next();
        self.now
    }

    fn proposal(&self, id: ProposalId) -> Result<&ProposalState, StatementFailure> {
        let found = self.state().proposals.get(id);
        Ok(found.ok_or(SignError::Refused(Refusal::UnknownProposal))?)
    }

    fn ballot(
        &mut self,
        member: &str,
        proposal: ProposalId,
        decision: Decision,
    ) -> Result<Ballot, StatementFailure> {
        let voter = self.member_id(member)?;
        let now = self.tick();
        let proposal = self.proposal(proposal)?;
        if !proposal.electorate.contains_key(&voter) {
            return Err(invalid(
                "member",
                format!("{member} was not a member when the vote opened"),
            ));
        }
        Ok(statements::ballot(
            self.state(),
            proposal,
            voter,
            decision,
            now,
        ))
    }

    fn cast(&mut self, ballot: Ballot) -> Result<(), StatementFailure> {
        let signed = self.sign(ballot.voter, ballot)?;
        self.submit(&Command::Vote(signed))
    }

    fn sign<T: StatementContent>(
        &self,
        member: NodeId,
        content: T,
    ) -> Result<Signed<T>, SignError> {
        let key = self.keys.iter().find(|key| key.node_id() == member);
        let key = key.ok_or(Refusal::UnknownMember { node: member })?;
        Ok(key.sign(Statement::new(content)?)?)
    }

    fn submit(&mut self, command: &Command) -> Result<(), StatementFailure> {
        let offset = self.ledger_bytes().len();
        let submitted = self.writer.submit(command, self.now);

        // Even if the command was refused, a deadline may have been recorded before it.
        self.read_entries_from(offset)?;
        submitted.map_err(Arc::new)?;
        Ok(())
    }

    /// The writer does not return the entries that follow from the time alone, so all are read back from its bytes.
    fn read_entries_from(&mut self, offset: usize) -> Result<(), StatementFailure> {
        let bytes = &self.writer.store().bytes()[offset..];
        for line in bytes
            .split(|byte| *byte == b'\n')
            .filter(|it| !it.is_empty())
        {
            let line = Line::decode(line).map_err(|error| invalid("entry", error))?;
            let entry = Entry::read(&line).map_err(|error| invalid("entry", error))?;
            self.entries.push(entry);
        }
        Ok(())
    }
}

fn new_key() -> Result<SigningKey, SignError> {
    Ok(SigningKey::generate(KeyAlgorithm::default())?)
}

fn weight_of(weight: u64) -> Result<Weight, StatementFailure> {
    Weight::try_from(weight).map_err(|error| invalid("weight", error))
}
