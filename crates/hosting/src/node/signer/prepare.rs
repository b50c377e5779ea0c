//! Gathering the facts for a plan.

use std::slice;

use crate::node::NodeError;
use crate::node::sender::admissions::check_invitation;
use crate::node::signer::Plans;
use crate::node::signer::Signer;
use crate::protocol::facts::Facts;
use crate::protocol::role::Reason;
use crate::protocol::stops::KnownStops;
use crate::store::queue;
use crate::store::statements::sent;
use althing::authorization::Fault;
use althing::internal::guards::Hazard;
use althing::internal::plan::{PlanError, Planner, add_kept};
use althing::ledger::signing::SignError;
use althing::plan::{Caution, Intent, Plan, PlanStep};
use althing::{Action, Decision};
use althing::{LedgerError, NodeId, ProposalId, State, Timestamp};

impl Signer {
    pub(in crate::node) fn signing_state(&self, now: Timestamp) -> Result<State, NodeError> {
        let view = self.directory.latest_view()?;
        let settled = view.state.settled(now);
        Ok(queue::stops(self.directory.dir()).overlay(Facts::new(&settled, now)))
    }

    fn plan(&self, planner: &mut Planner<'_>, intent: &Intent) -> Result<Plan, NodeError> {
        // A refused intent must not count for the ones that follow it.
        let mut copy = planner.clone();
        let mut plan = copy.plan(intent)?;
        self.check_planned_admissions(copy.signed(), &plan)?;
        if is_recorded_repeat(&plan) {
            self.plans().check_repeat(plan.steps.first())?;
        }
        *planner = copy;

        if self.directory.local().has(Fault::Unreachable) && waits_for_host(&plan) {
            plan.cautions.push(Caution::HostUnreachable);
        }
        if self.directory.is_dated_ahead() {
            plan.cautions.push(Caution::DatedAhead);
        }

        for step in plan.steps.iter().filter(|step| step.consequences.is_some()) {
            let risk = self.syncer.cluster_risk(planner.signed(), &step.action);
            plan.cautions.extend(risk.map(Caution::Cluster));
        }
        Ok(plan)
    }

    /// Checks a plan, so that nobody signs in vain.
    fn check_planned_admissions(&self, state: &State, plan: &Plan) -> Result<(), Hazard> {
        for step in &plan.steps {
            if step.vote.is_none() || step.decision() == Some(Decision::Approve) {
                check_invitation(self.directory.dir(), state, &step.action)?;
            }
        }
        Ok(())
    }
}

/// Whether a plan has nothing to sign or send, because the ledger has it all. A stop reports its own doubts.
fn is_recorded_repeat(plan: &Plan) -> bool {
    let signs_nothing = plan.steps.iter().all(|step| step.draft.is_none());
    signs_nothing && plan.kept.is_empty() && !plan.intent.is_stop()
}

/// Whether a plan takes effect only at the host.
fn waits_for_host(plan: &Plan) -> bool {
    let waits = |step: &PlanStep| step.draft.is_some() && !step.action.is_stop();
    !plan.intent.is_for_file && plan.steps.iter().any(waits)
}

impl Plans<'_> {
    /// Refuses an action that admits a key whose invitation was cancelled.
    pub fn check_invitation(self, state: &State, action: &Action) -> Result<(), Hazard> {
        check_invitation(self.signer.directory.dir(), state, action)
    }

    /// Fetches the latest entries, and fails if the host, the database or a quorum of the cluster can't be reached.
    pub fn catch_up(self) -> Result<(), NodeError> {
        self.signer.syncer.sync()?;
        if let Some(status) = self.signer.directory.cluster_status().transpose()?
            && !status.quorum.has_quorum()
        {
            let reason = Reason::Guarded {
                code: "cluster.no-quorum",
                hint: "try again once `althing cluster status` shows a quorum",
            };
            return Err(reason.because(status.quorum.to_string()));
        }
        Ok(())
    }

    fn add_outbox(self, state: &mut State, now: Timestamp) {
        // A stop must be possible even if the outbox can't be read.
        for kept in sent(self.signer.directory.dir()).unwrap_or_default() {
            if self.reader.may_see(&kept.command) {
                add_kept(state, &kept.command, now);
            }
        }
    }

    fn with_planner<T>(
        self,
        member: NodeId,
        intents: &[Intent],
        now: Timestamp,
        work: impl FnOnce(&mut Planner<'_>) -> T,
    ) -> Result<T, NodeError> {
        let view = self.signer.directory.latest_view()?;
        let ledger = view.state.settled(now).into_owned();
        let pool = queue::stops(self.signer.directory.dir());
        let mut signed = pool.overlay(Facts::new(&ledger, now));
        self.add_outbox(&mut signed, now);
        let stops = KnownStops::new(
            &pool,
            Facts::new(&view.state, self.signer.directory.ledger.now()),
        );

        // A stop must be possible even if the installation's other files can't be read.
        let authorizer = self.signer.directory.authorizer().ok();

        // A stop has its own rules for repeats, and must not wait while the kept signatures are verified.
        let kept = if intents.iter().all(Intent::is_stop) {
            Vec::new()
        } else {
            self.kept_statements()?
        };

        let planner = Planner::new(member, now, ledger, signed, &stops, authorizer.as_ref());
        Ok(work(&mut planner.with_kept(&kept)))
    }

    /// Plans several intents in order, each on top of the earlier ones. This is for pages, so it contacts no other
    /// server: the browser dates the drafts itself.
    pub fn prepare_each(
        self,
        member: NodeId,
        intents: &[Intent],
    ) -> Result<Vec<Result<Plan, NodeError>>, NodeError> {
        let signer = self.signer;
        self.with_planner(member, intents, signer.directory.ledger.now(), |planner| {
            intents
                .iter()
                .map(|intent| signer.plan(planner, intent))
                .collect()
        })
    }

    /// As [`prepare_each`](Self::prepare_each), for one intent.
    pub fn prepare_one(self, member: NodeId, intent: &Intent) -> Result<Plan, NodeError> {
        self.prepare_at(member, intent, self.signer.directory.ledger.now())
    }

    pub(super) fn prepare_at(
        self,
        member: NodeId,
        intent: &Intent,
        now: Timestamp,
    ) -> Result<Plan, NodeError> {
        self.with_planner(member, slice::from_ref(intent), now, |planner| {
            self.signer.plan(planner, intent)
        })?
    }

    /// The [`signing_state`](Node::signing_state) with the statements that wait for the host. It has every vote that a
    /// plan can name.
    pub fn known_votes(self, now: Timestamp) -> Result<State, NodeError> {
        let mut state = self.signer.signing_state(now)?;
        self.add_outbox(&mut state, now);
        Ok(state)
    }

    /// The open stops that `member`'s approval of an identical one covers, and that it has yet to sign.
    #[must_use]
    pub fn unsigned_stops(self, member: NodeId) -> Vec<ProposalId> {
        let found = self.with_stops(|stops, state| {
            let twins = stops.unsigned_twins(state, member);
            twins.into_iter().map(|vote| vote.id).collect()
        });
        found.unwrap_or_default()
    }
}

impl From<PlanError> for NodeError {
    fn from(error: PlanError) -> Self {
        match error {
            PlanError::Refused(refusal) => LedgerError::from(refusal).into(),
            PlanError::Guarded(hazard) => hazard.into(),
            PlanError::Name(error) => error.into(),
            PlanError::Unsignable(error) => SignError::from(error).into(),
            PlanError::Draft(error) => error.into(),
        }
    }
}
