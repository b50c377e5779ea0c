//! The one way to sign a proposal, a ballot or a withdrawal: prepare a plan, then commit it.
//!
//! [`althing::plan`] decides what to sign. This folder gathers its facts, and signs and submits the drafts. The
//! terminal, the server, passkeys and embedders all come through here, so they have the same safeguards.

// This comes first, because rustdoc lists the methods of `Node` in the order of their modules.
mod stop;

mod admissions;
mod commit;
mod committed;
mod dating;
mod follow_up;
mod prepare;
mod repeats;
mod stop_assessment;
mod stop_delivery;
mod stop_outcome;
mod stop_uncertainty;
mod stop_wording;

use std::io;

use super::{Node, NodeError};
use crate::protocol::codes;
use crate::protocol::role::Reason;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::rules::statements::{hash_of, id_of};
use althing::storage::AppendError;
use althing::values::label::Prose;
use althing::{Command, Decision, LedgerError, NodeId, ProposalBuilder, ProposalId, Refusal};

pub use committed::{AlsoSigned, Committed, Submission};
pub use follow_up::OtherStop;
pub use repeats::EarlierAttempt;
pub use stop::StopRequest;
pub use stop_delivery::KeptStop;
pub use stop_outcome::{StopOutcome, StopSummary};

/// What Althing's own programs do with plans, besides [`Node::prepare`] and [`Node::commit`].
#[derive(Debug, Clone, Copy)]
pub struct Plans<'a> {
    pub(super) node: &'a Node,
    reader: Reader,
}

/// Who will see a plan. A plan quotes the statements in the outbox, which are private until they are recorded.
#[derive(Debug, Clone, Copy)]
enum Reader {
    Own,
    Visitor(Option<NodeId>),
}

impl Reader {
    fn may_see(self, kept: &Command) -> bool {
        match (self, kept) {
            (Self::Own, _) => true,
            (Self::Visitor(member), Command::Propose(signed)) => {
                member == Some(signed.content().proposer)
            }
            (Self::Visitor(member), Command::Vote(signed)) => {
                member == Some(signed.content().voter)
            }
            (Self::Visitor(member), Command::Withdraw(signed)) => {
                member == Some(signed.content().proposer)
            }
            (Self::Visitor(_), _) => false,
        }
    }
}

impl<'a> Plans<'a> {
    /// Plans for one of this installation's own users, who may see all kept statements.
    #[must_use]
    pub const fn of(node: &'a Node) -> Self {
        Self {
            node,
            reader: Reader::Own,
        }
    }

    /// Plans for a visitor, who is not one of this installation's users. They take into account only the kept
    /// statements of `member`, as whom the visitor has logged in.
    #[must_use]
    pub const fn for_visitor(node: &'a Node, member: Option<NodeId>) -> Self {
        Self {
            node,
            reader: Reader::Visitor(member),
        }
    }
}

impl Node {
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
        self.check_name(&proposal)?;
        let draft = proposal.build()?;
        let plan = self.prepare_for(key, &Intent::propose(draft.clone()))?;
        // The key is borrowed immutably, so it can't journal a ballot, and the plan's extra steps are not signed.
        let (id, committed) = self.submit_proposal(key, &plan, draft, &mut |_| Ok(()))?;
        Ok(committed.into_submission(id))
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
        let plan = self.prepare_for(key, &Intent::vote(proposal, decision, rationale))?;
        let committed = self.carry_out(key, &plan, &mut |_| Ok(()))?;
        Ok(committed.into_submission(proposal))
    }

    /// Works out what a member would sign and what follows from it. It signs nothing.
    ///
    /// # Errors
    /// If the rules or the guards refuse it, or this machine's clock is known to be wrong. The code `host.trouble` means
    /// that it [repeats](Intent::unless_repeated) a recorded statement and this node may lack later entries, or that it
    /// might repeat one and the shared store can't be read.
    pub fn prepare(&self, member: NodeId, intent: &Intent) -> Result<Plan, NodeError> {
        Plans::of(self).read_before_repeat(intent)?;
        let prepare = || {
            let now = self.time_for(intent)?;
            Plans::of(self).prepare_at(member, intent, now)
        };
        match prepare() {
            // Another machine may have written the proposal a moment ago.
            Err(NodeError::Ledger(error))
                if self.is_cache
                    && matches!(*error, LedgerError::Refused(Refusal::UnknownProposal)) =>
            {
                self.catch_up_with_database();
                prepare()
            }
            prepared => prepared,
        }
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
        self.commit_logged(key, plan, |_| Ok(()))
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
        mut log: impl FnMut(&Command) -> io::Result<()>,
    ) -> Result<Committed, NodeError> {
        // Held to the end, so that two threads can't both open the vote.
        let mut opened = plan.opened.lock();
        if let Some(vote) = *opened {
            let reason = Reason::Guarded {
                code: "plan.committed",
                hint: "look that vote up; only a new plan can open another",
            };
            return Err(reason.because(format!(
                "this plan has already been submitted as the proposal {}, so nothing was signed",
                vote.short()
            )));
        }

        let current = Plans::of(self).renew(key, plan)?;
        let mut proposed = None;
        let committed = self.carry_out(key, &current, &mut |command| {
            if let Command::Propose(signed) = command {
                proposed = Some(id_of(&hash_of(&signed.statement)));
            }
            log(command)
        });

        // A stop joins the vote that is open, so it is safe to repeat.
        if let Some(vote) = proposed
            && !plan.intent.is_stop()
            && self.may_have_opened(vote, &committed)
        {
            *opened = Some(vote);
        }
        committed
    }

    /// A commit can fail after its proposal was recorded. Any other failure leaves the plan free to be tried again.
    fn may_have_opened(&self, vote: ProposalId, outcome: &Result<Committed, NodeError>) -> bool {
        let Err(error) = outcome else {
            return true;
        };
        if let NodeError::Ledger(error) = error
            && matches!(
                **error,
                LedgerError::Append(AppendError::DurabilityUnknown(_))
            )
        {
            return true;
        }
        let known = Plans::of(self).known_votes(self.ledger.now());
        known.is_ok_and(|state| state.proposals.get(vote).is_some())
    }

    fn check_name(&self, proposal: &ProposalBuilder) -> Result<(), NodeError> {
        let check = || {
            let known = Plans::of(self).known_votes(self.ledger.now())?;
            Ok(proposal.check_name(&known)?)
        };
        match check() {
            // Another machine may have proposed the subject a moment ago.
            Err(NodeError::Name(_)) if self.is_cache => {
                self.catch_up_with_database();
                check()
            }
            checked => checked,
        }
    }

    fn prepare_for(&self, key: &JournaledKey, intent: &Intent) -> Result<Plan, NodeError> {
        self.prepare(Plans::of(self).member_of(key)?, intent)
    }
}

impl Plans<'_> {
    /// The member whose current voting key is `key`.
    pub fn member_of(self, key: &JournaledKey) -> Result<NodeId, NodeError> {
        let view = self.node.latest_view()?;
        Ok(key.member(&view.state.settled(self.node.ledger.now()))?)
    }

    /// Refuses a plan that was prepared for another group or another member.
    fn check_owner(self, key: &JournaledKey, plan: &Plan) -> Result<(), NodeError> {
        let state = &self.node.latest_view()?.state;
        if plan.ledger != state.ledger {
            let reason = Reason::Guarded {
                code: "plan.other-group",
                hint: "commit it on a node of the group that it was prepared for",
            };
            return Err(reason.because(format!(
                "this plan is for the ledger {}, but this node has the ledger {}, so nothing was signed",
                plan.ledger, state.ledger
            )));
        }

        let member = self.member_of(key)?;
        if member != plan.member {
            let reason = Reason::Guarded {
                code: "plan.other-member",
                hint: "commit it with the key of the member that it was prepared for",
            };
            return Err(reason.because(format!(
                "this plan is for {}, but the key belongs to {}, so nothing was signed",
                state.members.name_of(plan.member),
                state.members.name_of(member)
            )));
        }
        Ok(())
    }

    /// Prepares a plan again after the member has read it. Fails with `plan.changed` if the member has to read it again.
    pub fn renew(self, key: &JournaledKey, shown: &Plan) -> Result<Plan, NodeError> {
        self.check_owner(key, shown)?;
        let current = self.node.prepare(shown.member, &shown.intent)?;
        if current.is_covered_by(shown) {
            return Ok(current);
        }
        let reason = Reason::Guarded {
            code: codes::PLAN_CHANGED,
            hint: "prepare it again, and read the new plan",
        };
        Err(reason
            .because("what this would do has changed since it was shown, so nothing was signed"))
    }
}
