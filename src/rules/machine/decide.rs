//! Validates a command against the state, and returns the event that it causes. Nothing here changes the state.
//!
//! The first rule that refuses a command determines the error, so the order of the checks matters. Replay decides each
//! recorded command again, so a host can't record what the rules would refuse.

use std::collections::BTreeSet;

use serde::Serialize;

use super::effect::{check_keys, effect, present};
use crate::rules::action::{Action, Matter};
use crate::rules::event::Event;
use crate::rules::evidence::{ContradictingBallots, Evidence};
use crate::rules::members::{Expense, Member};
use crate::rules::refusal::Refusal;
use crate::rules::state::{ProposalState, ProposalStatus, State};
use crate::rules::statement::{Signed, StatementContent};
use crate::rules::statements::{
    Ballot, Founder, Genesis, HostChange, HostElection, KeyRotation, MemberKeys, Proposal,
    RecordsAnchor, Withdrawal, hash_of, id_of,
};
use crate::rules::tally::is_majority;
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::{PublicKey, SignatureVerifier};
use crate::values::merkle::TreeRoot;
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::TotalWeight;

/// A request to record something. It is sent between machines as JSON.
///
/// It also survives a round trip through `serde_json::Value`. To parse text that has been reformatted, use
/// [`from_reformatted`](Self::from_reformatted).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// Open a vote.
    Propose(Signed<Proposal>),
    /// Cast or change a vote.
    Vote(Signed<Ballot>),
    /// Withdraw one's own proposal.
    Withdraw(Signed<Withdrawal>),
    /// Submit evidence that a member equivocated. Anyone may do this.
    Accuse(Box<Evidence>),
    /// Rotate one's own keys.
    RotateKey(Box<Signed<KeyRotation>>),
    /// Anchor the head of one's own record log.
    AnchorRecords(Signed<RecordsAnchor>),
    /// Fail over to another host.
    ChangeHost(Box<HostElection>),
    /// Commit a hash of the state to the chain, for receipts. Only the host does this.
    ///
    /// It has no JSON form, because it is unsigned and must never be accepted from outside.
    #[serde(skip)]
    RecordState,
}

impl Command {
    /// Returns the command that causes `event`, or `None` for an event that the rules derive from the state and the
    /// time.
    #[must_use]
    pub fn that_causes(event: &Event) -> Option<Self> {
        match event {
            Event::ProposalCreated(signed) => Some(Self::Propose(signed.clone())),
            Event::VoteCast(signed) => Some(Self::Vote(signed.clone())),
            Event::ProposalWithdrawn(signed) => Some(Self::Withdraw(signed.clone())),
            Event::ByzantineDetected(found) => Some(Self::Accuse(found.clone())),
            Event::KeyRotated(signed) => Some(Self::RotateKey(signed.clone())),
            Event::RecordsAnchored(signed) => Some(Self::AnchorRecords(signed.clone())),
            Event::HostChanged(election) => Some(Self::ChangeHost(election.clone())),
            Event::StateRecorded(_) => Some(Self::RecordState),
            _ => None,
        }
    }
}

impl Command {
    /// The timestamp in the command's signed statement, if it has one.
    #[must_use]
    pub const fn dated(&self) -> Option<Timestamp> {
        match self {
            Self::Propose(signed) => Some(signed.content().created_at),
            Self::Vote(signed) => Some(signed.content().cast_at),
            Self::Withdraw(signed) => Some(signed.content().withdrawn_at),
            Self::RotateKey(signed) => Some(signed.content().rotated_at),
            Self::AnchorRecords(signed) => Some(signed.content().anchored_at),
            Self::Accuse(_) | Self::ChangeHost(_) | Self::RecordState => None,
        }
    }

    /// Returns whether due events are applied before this command. That is false for a failover, so that votes stay
    /// open if their deadline passed while there was no host (CON-28).
    #[must_use]
    pub const fn follows_time(&self) -> bool {
        !matches!(self, Self::ChangeHost(_))
    }
}

/// Returns the event that `command` causes at `at`, or `None` if it is already recorded.
///
/// All events that are due up to `at` must have been applied, unless [`Command::follows_time`] is false.
///
/// # Errors
/// The first [`Refusal`] that applies.
pub fn decide(
    state: &State,
    command: &Command,
    at: Timestamp,
    verifier: &dyn SignatureVerifier,
) -> Result<Option<Event>, Refusal> {
    let rules = Rules {
        state,
        at,
        verifier,
    };
    if at < state.now {
        let last = state.now;
        return Err(Refusal::Time { last, found: at });
    }

    match command {
        Command::Propose(signed) => rules.propose(signed),
        Command::Vote(signed) => rules.vote(signed),
        Command::Withdraw(signed) => rules.withdraw(signed),
        Command::Accuse(found) => rules.accuse(found),
        Command::RotateKey(signed) => rules.rotate(signed),
        Command::AnchorRecords(signed) => rules.anchor(signed),
        Command::ChangeHost(election) => rules.change_host(election),
        Command::RecordState => Ok(Some(Event::StateRecorded(state.record()))),
    }
}

/// The inputs that the checks of every command share. `at` is the time of the new entry.
struct Rules<'a> {
    state: &'a State,
    at: Timestamp,
    verifier: &'a dyn SignatureVerifier,
}

impl Rules<'_> {
    /// Checks a statement's ledger, signature and date, and returns its signer, who may be a former member (SIGN-2).
    fn signer<T: StatementContent>(
        &self,
        signed: &Signed<T>,
        ledger: LedgerId,
        node: NodeId,
        said_at: Timestamp,
    ) -> Result<&Member, Refusal> {
        if ledger != self.state.ledger {
            return Err(Refusal::WrongLedger);
        }
        let member = self.state.members.get(node);
        let member = member.ok_or(Refusal::UnknownMember { node })?;
        let key = member.voting_key().ok_or(Refusal::Signature { node })?;
        if !signed.is_signed_by(key, self.verifier) {
            return Err(Refusal::Signature { node });
        }
        self.check_date(said_at)?;
        Ok(member)
    }

    /// Refuses a statement that is dated later than its entry.
    fn check_date(&self, said_at: Timestamp) -> Result<(), Refusal> {
        if said_at > self.at {
            return Err(Refusal::FromTheFuture {
                at: self.at,
                found: said_at,
            });
        }
        Ok(())
    }

    /// Like [`signer`](Self::signer), but also refuses a former member.
    fn member<T: StatementContent>(
        &self,
        signed: &Signed<T>,
        ledger: LedgerId,
        node: NodeId,
        said_at: Timestamp,
    ) -> Result<&Member, Refusal> {
        let member = self.signer(signed, ledger, node, said_at)?;
        if !member.is_present() {
            return Err(Refusal::UnknownMember { node });
        }
        Ok(member)
    }

    fn proposal(&self, hash: &Digest) -> Result<&ProposalState, Refusal> {
        let found = self.state.proposals.named(hash);
        found.ok_or(Refusal::UnknownProposal)
    }

    /// Refuses a statement that would exceed the member's daily budget (CON-16).
    fn check_budget(&self, node: NodeId, expense: Expense) -> Result<(), Refusal> {
        let member = self.state.members.get(node);
        if !member.is_some_and(|it| it.budget.covers(expense, self.at)) {
            return Err(Refusal::BudgetSpent { node });
        }
        Ok(())
    }

    fn propose(&self, signed: &Signed<Proposal>) -> Result<Option<Event>, Refusal> {
        let proposal = signed.content();
        let node = proposal.proposer;
        self.member(signed, proposal.ledger, node, proposal.created_at)?;

        let hash = hash_of(&signed.statement);
        if self.state.proposals.get(id_of(&hash)).is_some() {
            return Ok(None);
        }

        // Only the preconditions matter here. The effect is worked out again if the proposal passes.
        effect(self.state, id_of(&hash), &proposal.action, self.at)?;
        self.check_claim(&proposal.action)?;
        self.check_expiry(proposal)?;
        self.check_budget(node, expense(&proposal.action))?;
        Ok(Some(Event::ProposalCreated(signed.clone())))
    }

    /// Checks that the holder of a new key has proved possession of it.
    fn check_claim(&self, action: &Action) -> Result<(), Refusal> {
        match action {
            Action::AddNode(new) => self.check_claimed(&new.keys),
            Action::ReplaceKey { keys } => self.check_claimed(keys),
            _ => Ok(()),
        }
    }

    fn check_claimed(&self, keys: &MemberKeys) -> Result<(), Refusal> {
        if !keys.are_claimed(self.state.ledger, self.verifier) {
            return Err(Refusal::KeyNotClaimed { node: keys.node });
        }
        Ok(())
    }

    /// Checks that a grant has at most one expiry, and that it comes after the vote's deadline (CON-24).
    fn check_expiry(&self, proposal: &Proposal) -> Result<(), Refusal> {
        let Some((_, terms)) = proposal.action.grants() else {
            return Ok(());
        };
        let (_, deadline) = self.state.terms_of_vote(proposal, self.at);
        let is_good = match (terms.expires_at, terms.duration_seconds) {
            (Some(_), Some(_)) => false,
            (Some(end), None) => end > deadline,
            (None, time) => time != Some(Seconds::ZERO),
        };
        if !is_good {
            return Err(Refusal::GrantEnds { deadline });
        }
        Ok(())
    }

    /// Accepts a first or changed ballot. The ballot that a member signed last counts (CON-9).
    fn vote(&self, signed: &Signed<Ballot>) -> Result<Option<Event>, Refusal> {
        let ballot = signed.content();
        let node = ballot.voter;
        self.signer(signed, ballot.ledger, node, ballot.cast_at)?;
        let proposal = self.proposal(&ballot.proposal)?;
        let elector = proposal.electorate.get(&node);
        let elector = elector.ok_or(Refusal::NotInElectorate { node })?;

        // A duplicate is recognized first, so that a retry succeeds even after the vote has ended.
        let last = elector.last_vote();
        if last.is_some_and(|last| last.ballot == signed.statement) {
            return Ok(None);
        }
        if !self.takes_ballots(proposal) {
            return Err(Refusal::VoteOver);
        }

        let latest = last.map(|last| last.ballot.content().cast_at);
        if let Some(latest) = latest.filter(|latest| *latest > ballot.cast_at) {
            return Err(Refusal::OlderBallot { latest });
        }
        // Two different ballots with one timestamp are an equivocation, which is recorded instead of the vote (CON-11).
        if let Some(last) = last.filter(|it| it.ballot.content().cast_at == ballot.cast_at) {
            let found = ContradictingBallots::of(last.signed(), signed.clone());
            let found = found.ok_or(Refusal::NoContradiction)?;
            return self.accuse(&Evidence::Ballots(found));
        }

        let is_first = last.is_none();
        let expense = if is_first {
            Expense::FirstBallot
        } else {
            Expense::Other
        };
        self.check_budget(node, expense)?;
        Ok(Some(Event::VoteCast(signed.clone())))
    }

    /// After an early decision, ballots are still recorded until the deadline, but have no effect (CON-10).
    fn takes_ballots(&self, proposal: &ProposalState) -> bool {
        use ProposalStatus::{Failed, Open, Passed};
        matches!(proposal.status, Open | Passed | Failed) && self.at < proposal.deadline
    }

    fn withdraw(&self, signed: &Signed<Withdrawal>) -> Result<Option<Event>, Refusal> {
        let withdrawal = signed.content();
        let node = withdrawal.proposer;
        self.signer(signed, withdrawal.ledger, node, withdrawal.withdrawn_at)?;
        let proposal = self.proposal(&withdrawal.proposal)?;
        if proposal.content.proposer != node {
            return Err(Refusal::NotProposer);
        }

        match proposal.status {
            ProposalStatus::Open => {}
            ProposalStatus::Withdrawn => return Ok(None),
            _ => return Err(Refusal::VoteOver),
        }
        let mut electorate = proposal.electorate.iter();
        if electorate.any(|(voter, elector)| *voter != node && elector.vote.is_some()) {
            return Err(Refusal::OthersVoted);
        }

        self.check_budget(node, Expense::Other)?;
        Ok(Some(Event::ProposalWithdrawn(signed.clone())))
    }

    /// Accepts evidence of equivocation. It must be signed with the member's own keys. Keys that the group has replaced
    /// don't count, because they may have been stolen (CON-11).
    fn accuse(&self, found: &Evidence) -> Result<Option<Event>, Refusal> {
        if found.ledger() != self.state.ledger {
            return Err(Refusal::WrongLedger);
        }
        if !found.is_contradiction() {
            return Err(Refusal::NoContradiction);
        }

        let (node, place) = (found.node(), found.place());
        let member = self.state.members.get(node);
        let member = member.ok_or(Refusal::UnknownMember { node })?;
        match found {
            Evidence::Ballots(ballots) => {
                let ballot = ballots.first.content();
                let proposal = self.proposal(&ballot.proposal)?;
                let elector = proposal.electorate.get(&node);
                elector.ok_or(Refusal::NotInElectorate { node })?;
                // The evidence counts as the member's latest ballot. With a future date, it would block the member's
                // other ballots until then.
                self.check_date(ballot.cast_at)?;
            }
            // Members cosign the history that the host shows them, so a fork is evidence only against the host.
            Evidence::Heads(heads) => {
                if self.state.host_of(heads.origin.term) != Some(node) {
                    return Err(Refusal::NotHost { node });
                }
            }
            Evidence::Consensus(_) => {}
        }

        let keys: Vec<&PublicKey> = match found {
            Evidence::Heads(_) => member.keys().collect(),
            Evidence::Ballots(_) | Evidence::Consensus(_) => member.voting_keys().iter().collect(),
        };
        if !found.is_signed_by(&keys, self.verifier) {
            return Err(Refusal::Signature { node });
        }

        let mut known = self.state.evidence.iter();
        if known.any(|it| it.node == node && it.place == place) {
            return Ok(None);
        }
        self.check_budget(node, Expense::Other)?;
        Ok(Some(Event::ByzantineDetected(Box::new(found.clone()))))
    }

    fn rotate(&self, signed: &Signed<KeyRotation>) -> Result<Option<Event>, Refusal> {
        let KeyRotation {
            keys,
            ledger,
            rotated_at,
        } = signed.content();
        self.member(signed, *ledger, keys.node, *rotated_at)?;
        check_keys(&self.state.members, keys)?;
        self.check_claimed(keys)?;
        self.check_budget(keys.node, Expense::Other)?;
        Ok(Some(Event::KeyRotated(Box::new(signed.clone()))))
    }

    fn anchor(&self, signed: &Signed<RecordsAnchor>) -> Result<Option<Event>, Refusal> {
        let anchor = signed.content();
        let node = anchor.node;
        let member = present(&self.state.members, node)?;
        if anchor.ledger != self.state.ledger {
            return Err(Refusal::WrongLedger);
        }
        if !member
            .head_key()
            .is_some_and(|key| signed.is_signed_by(key, self.verifier))
        {
            return Err(Refusal::Signature { node });
        }
        self.check_date(anchor.anchored_at)?;

        let logs = self.state.records.get(&node);
        let last = logs.and_then(|logs| logs.get(&anchor.log));
        if last == Some(anchor) {
            return Ok(None);
        }
        if last.is_some_and(|last| last.size >= anchor.size) {
            return Err(Refusal::RecordsShorter);
        }

        self.check_budget(node, Expense::Other)?;
        Ok(Some(Event::RecordsAnchored(signed.clone())))
    }
}

impl Rules<'_> {
    /// Accepts a failover that members with more than half of the weight have signed (CON-28).
    ///
    /// The election also names the history that the new host continues. The state has no Merkle root, so the caller
    /// must check that with [`HostElection::continues`].
    fn change_host(&self, election: &HostElection) -> Result<Option<Event>, Refusal> {
        let change = election.statement.content();
        if change.ledger != self.state.ledger {
            return Err(Refusal::WrongLedger);
        }
        let members = &self.state.members;
        present(members, change.host.node)?;
        if change.term <= self.state.term {
            let term = self.state.term;
            return Err(Refusal::EarlierTerm { term });
        }

        let (message, mut weight) = (election.statement.message(), 0);
        for (node, signature) in &election.signatures {
            let (node, member) = (*node, present(members, *node)?);
            let mut key = member.head_key().into_iter();
            if !key.any(|key| self.verifier.verify(key, &message, signature)) {
                return Err(Refusal::Signature { node });
            }
            weight += member.weight.get();
        }
        if !is_majority(weight, members.total_weight()) {
            return Err(Refusal::TooFewForHost);
        }

        Ok(Some(Event::HostChanged(Box::new(election.clone()))))
    }
}

impl HostElection {
    /// Returns whether the new host continues from exactly these entries.
    #[must_use]
    pub fn continues(&self, tree: TreeRoot) -> bool {
        let HostChange { root, size, .. } = *self.statement.content();
        tree == TreeRoot { size, root }
    }
}

/// Returns how a proposal for `action` counts against its proposer's daily budget.
pub(in crate::rules) const fn expense(action: &Action) -> Expense {
    match action.matter() {
        Matter::Brake => Expense::Freeze,
        Matter::Recall if action.revokes().is_some() => Expense::Revocation,
        _ => Expense::Other,
    }
}

impl Genesis {
    /// The maximum number of founders. More members can be admitted by a vote.
    pub const MAX_FOUNDERS: usize = 64;

    /// Checks that this founding is valid (CON-27).
    ///
    /// # Errors
    /// [`Refusal`] if the policy is invalid, or a founder is listed twice or has not signed.
    pub fn validate(&self, verifier: &dyn SignatureVerifier) -> Result<(), Refusal> {
        let founding = self.statement.content();
        let founders = &founding.founders;
        founding.policy.validate()?;

        let has_host = founders.iter().any(|it| it.node() == founding.host.node);
        let is_whole = (1..=Self::MAX_FOUNDERS).contains(&founders.len())
            && founders.len() == self.signatures.len();
        if !has_host || !is_whole || !are_distinct(founders) {
            return Err(Refusal::Founders);
        }

        let message = self.statement.message();
        for (founder, signature) in founders.iter().zip(&self.signatures) {
            if !verifier.verify(&founder.voting_key, &message, signature) {
                return Err(Refusal::Signature {
                    node: founder.node(),
                });
            }
        }
        Ok(())
    }
}

/// Returns whether all names and keys are distinct, and the total weight is at most 2^53 − 1.
fn are_distinct(founders: &[Founder]) -> bool {
    let names: BTreeSet<_> = founders.iter().map(|it| &it.name).collect();
    let keys = founders.iter();
    let keys = keys.flat_map(|it| std::iter::once(&it.voting_key).chain(&it.machine_key));
    let keys: Vec<Digest> = keys.map(PublicKey::fingerprint).collect();
    let distinct: BTreeSet<&Digest> = keys.iter().collect();
    let weight = TotalWeight::sum(founders.iter().map(|it| it.weight));
    names.len() == founders.len() && distinct.len() == keys.len() && weight.is_some()
}
