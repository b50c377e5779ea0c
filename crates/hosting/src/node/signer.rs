//! The one way to sign a proposal, a ballot or a withdrawal: prepare a plan, then commit it.
//!
//! [`althing::plan`] decides what to sign. This folder gathers its facts, and signs and submits the drafts. The
//! terminal, the server, passkeys and embedders all come through here, so they have the same safeguards.

mod commit;
mod dating;
mod follow_up;
mod prepare;
mod repeats;
mod stop;
mod stop_assessment;
mod stop_delivery;
mod stop_outcome;
mod stop_uncertainty;
mod stop_wording;

use std::io;
use std::sync::Arc;

use crate::node::directory::Directory;
use crate::node::host_writer::HostWriter;
use crate::node::peers::Peers;
use crate::node::sender::Sender;
use crate::node::syncer::Syncer;
use crate::node::{Node, NodeError};
use crate::protocol::codes;
use crate::protocol::role::Reason;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::rules::statements::{hash_of, id_of};
use althing::storage::AppendError;
use althing::values::label::Prose;
use althing::{Command, Decision, LedgerError, NodeId, ProposalBuilder, ProposalId, Refusal};

use crate::node::{Committed, Submission};
pub use follow_up::OtherStop;
pub use repeats::EarlierAttempt;
pub use stop::StopRequest;
pub use stop_delivery::KeptStop;
pub use stop_outcome::{StopOutcome, StopSummary};

/// Prepares and commits plans. It has no state of its own.
pub(crate) struct Signer {
    directory: Arc<Directory>,
    writer: Arc<HostWriter>,
    peers: Arc<Peers>,
    sender: Arc<Sender>,
    syncer: Arc<Syncer>,
}

impl Signer {
    pub(super) fn new(
        directory: &Arc<Directory>,
        writer: &Arc<HostWriter>,
        peers: &Arc<Peers>,
        sender: &Arc<Sender>,
        syncer: &Arc<Syncer>,
    ) -> Self {
        Self {
            directory: Arc::clone(directory),
            writer: Arc::clone(writer),
            peers: Arc::clone(peers),
            sender: Arc::clone(sender),
            syncer: Arc::clone(syncer),
        }
    }
}

/// What Althing's own programs do with plans, besides [`Node::prepare`] and [`Node::commit`].
#[derive(Clone, Copy)]
pub struct Plans<'a> {
    pub(super) signer: &'a Signer,
    reader: Reader,
}

/// Who will see a plan. A plan quotes the statements in the outbox, which are private until they are recorded.
#[derive(Clone, Copy)]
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
    pub fn of(node: &'a Node) -> Self {
        node.signer.plans()
    }

    /// Plans for a visitor, who is not one of this installation's users. They take into account only the kept
    /// statements of `member`, as whom the visitor has logged in.
    #[must_use]
    pub fn for_visitor(node: &'a Node, member: Option<NodeId>) -> Self {
        Self {
            signer: &node.signer,
            reader: Reader::Visitor(member),
        }
    }
}

impl Signer {
    pub(super) const fn plans(&self) -> Plans<'_> {
        Plans {
            signer: self,
            reader: Reader::Own,
        }
    }

    pub(super) fn propose(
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

    pub(super) fn vote(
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

    pub(super) fn prepare(&self, member: NodeId, intent: &Intent) -> Result<Plan, NodeError> {
        self.plans().read_before_repeat(intent)?;
        let prepare = || {
            let now = self.time_for(intent)?;
            self.plans().prepare_at(member, intent, now)
        };
        match prepare() {
            // Another machine may have written the proposal a moment ago.
            Err(NodeError::Ledger(error))
                if self.directory.is_cache
                    && matches!(*error, LedgerError::Refused(Refusal::UnknownProposal)) =>
            {
                self.directory.catch_up_with_database();
                prepare()
            }
            prepared => prepared,
        }
    }

    pub(super) fn commit(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
    ) -> Result<Committed, NodeError> {
        self.commit_logged(key, plan, |_| Ok(()))
    }

    pub(super) fn commit_logged(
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

        let current = self.plans().renew(key, plan)?;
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
        let known = self.plans().known_votes(self.directory.ledger.now());
        known.is_ok_and(|state| state.proposals.get(vote).is_some())
    }

    fn check_name(&self, proposal: &ProposalBuilder) -> Result<(), NodeError> {
        let check = || {
            let known = self.plans().known_votes(self.directory.ledger.now())?;
            Ok(proposal.check_name(&known)?)
        };
        match check() {
            // Another machine may have proposed the subject a moment ago.
            Err(NodeError::Name(_)) if self.directory.is_cache => {
                self.directory.catch_up_with_database();
                check()
            }
            checked => checked,
        }
    }

    fn prepare_for(&self, key: &JournaledKey, intent: &Intent) -> Result<Plan, NodeError> {
        self.prepare(self.plans().member_of(key)?, intent)
    }
}

impl Plans<'_> {
    /// The member whose current voting key is `key`.
    pub fn member_of(self, key: &JournaledKey) -> Result<NodeId, NodeError> {
        let view = self.signer.directory.latest_view()?;
        Ok(key.member(&view.state.settled(self.signer.directory.ledger.now()))?)
    }

    /// Refuses a plan that was prepared for another group or another member.
    fn check_owner(self, key: &JournaledKey, plan: &Plan) -> Result<(), NodeError> {
        let state = &self.signer.directory.latest_view()?.state;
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
        let current = self.signer.prepare(shown.member, &shown.intent)?;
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
