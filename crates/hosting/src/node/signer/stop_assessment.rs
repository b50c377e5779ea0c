//! Works out how far a member's stop has come. It says "stopped" only of a subject that this installation denies.

use crate::node::Committed;
use crate::node::NodeError;
use crate::node::confirmations::outcomes::remaining_grants;
use crate::node::sender::report::NodeReport;
use crate::node::signer::Signer;
use crate::node::signer::stop_uncertainty::StopUncertainty;
use crate::node::signer::stop_wording::{Headline, Warning};
use crate::node::signer::{StopOutcome, StopSummary};
use crate::protocol::delivery::{Selection, StopDelivery};
use crate::protocol::stops::{StopProgress, StopState};
use althing::authorization::{Authorizer, NextChange, Standing};
use althing::internal::joining::{freeze_to_sign, stops_to_sign};
use althing::internal::plan::StopMode;
use althing::plan::Plan;
use althing::rules::action::{FreezeTarget, Matter};
use althing::rules::grants::CheckReason;
use althing::{Action, GrantKind, ProposalKind, Seconds, Subject, Timestamp};

/// How a stop of any kind stands on this installation.
struct LocalState<'a> {
    target: FreezeTarget,
    is_denied: bool,
    revokes: bool,
    headline: Headline<'a>,
    /// The votes that the denial rests on, or would.
    stops: &'a [StopProgress],
    /// The revocations that would make a freeze last.
    unfinished: &'a [StopProgress],
    frozen_until: Option<Timestamp>,
    returns: Option<NextChange>,
    warnings: Vec<Warning<'a>>,
}

/// What this installation knows about the stop of one subject.
struct Assessment<'a> {
    authorizer: &'a Authorizer,
    kind: GrantKind,
    subject: &'a Subject,
    revokes: bool,
    standing: Standing,
    /// What the ledger still lacks for the subject to be stopped.
    left: Vec<Action>,
    /// The member's votes that are recorded or still needed.
    stops: Vec<StopProgress>,
}

impl<'a> Assessment<'a> {
    /// Assesses the subject's revocation or its freeze. `approved` may have the member's votes on both.
    fn new(
        authorizer: &'a Authorizer,
        kind: GrantKind,
        subject: &'a Subject,
        revokes: bool,
        approved: &[StopProgress],
    ) -> Self {
        let state = &authorizer.view().state;
        let left = stops_to_sign(kind, subject, revokes, state, authorizer.now());
        let mut stops = approved.to_vec();
        stops.retain(|stop| (stop.kind != ProposalKind::EmergencyFreeze) == revokes);
        stops.retain(|stop| {
            stop.state == StopState::Recorded
                || left.iter().any(|action| action.kind() == stop.kind)
        });
        Self {
            authorizer,
            kind,
            subject,
            revokes,
            standing: authorizer.live_standing(kind, subject),
            left,
            stops,
        }
    }

    fn is_stopped(&self) -> bool {
        let is_complete = |action: &Action| {
            let mut own = self.stops.iter().filter(|stop| stop.kind == action.kind());
            own.any(|stop| stop.state != StopState::Collecting)
        };
        self.left.iter().all(is_complete)
            && remaining_grants(self.subject, self.authorizer).is_empty()
    }

    fn headline(&self) -> Headline<'_> {
        let is_stopped = self.is_stopped();
        match self.stops.iter().min_by_key(|stop| stop.state) {
            _ if is_stopped && self.left.is_empty() => Headline::Recorded,
            Some(least) if least.state == StopState::Collecting => self.incomplete(least),
            Some(least) if is_stopped => Headline::Progress(least),
            _ => Headline::Ended,
        }
    }

    /// The headline for a stop that lacks approvals. Something else may deny the subject meanwhile.
    fn incomplete<'s>(&self, stop: &'s StopProgress) -> Headline<'s> {
        let mut open = self.standing.open_votes.iter();
        let has_only_votes =
            self.standing.grants.is_empty() && open.any(|vote| vote.kind.matter() == Matter::Grant);
        let state = &self.authorizer.view().state;
        let revocations =
            stops_to_sign(self.kind, self.subject, true, state, self.authorizer.now());

        if stop.is_summed {
            Headline::Progress(stop)
        } else if self.revokes && frozen_until(&self.standing).is_some() {
            Headline::OnlyFrozen(stop)
        } else if frozen_until(&self.standing).is_some() {
            Headline::NotExtended(stop)
        } else if self.revokes && has_only_votes {
            Headline::OnlyProposed(stop)
        } else if !self.revokes && revocations.is_empty() && self.is_healthy() {
            Headline::OnlyRevoked(stop)
        } else {
            Headline::Progress(stop)
        }
    }

    fn is_healthy(&self) -> bool {
        self.authorizer.health().problem().is_none()
    }

    /// When a revoked subject is allowed again unless members act.
    fn returns(&self) -> Option<NextChange> {
        if !self.revokes || !self.is_stopped() {
            return None;
        }
        self.standing.next_change.filter(|change| change.allows)
    }

    fn warnings(&self, mode: StopMode) -> Vec<Warning<'_>> {
        let mut warnings = Vec::new();
        if let Some(change) = self.returns() {
            warnings.push(Warning::Returns(self.subject, change));
        }

        let mut freezes = self.standing.freezes.iter();
        let has_own_freeze = freezes.any(|freeze| freeze.target != FreezeTarget::Everything);
        if mode == StopMode::Freeze && self.left.is_empty() && !has_own_freeze {
            warnings.push(Warning::FrozenWithEverything(self.subject));
        }
        warnings
    }
}

impl Signer {
    /// Works out what to tell a member who has approved the votes in `stops`, in `plan` or since.
    pub(super) fn stop_outcome(
        &self,
        kind: GrantKind,
        subject: Subject,
        mode: StopMode,
        mut stops: Vec<StopProgress>,
        plan: &Plan,
        committed: &Committed,
    ) -> Result<StopOutcome, NodeError> {
        let report = self.sender.report()?;
        let authorizer = self.directory.authorizer()?;
        let now = authorizer.now();
        let mode = mode.for_subject(&authorizer.view().state, &subject);

        for stop in &mut stops {
            if stop.state == StopState::Collecting
                && let Some(twin) = complete_twin(stop, &report, now)
            {
                *stop = twin.clone();
            }
        }

        let assess = |revokes| Assessment::new(&authorizer, kind, &subject, revokes, &stops);
        let mut assessment = assess(mode != StopMode::Freeze);
        let mut unfinished = Vec::new();
        if mode == StopMode::Lasting && !assessment.is_stopped() {
            // Until the revocation is complete, the freeze decides whether the subject is stopped.
            let freeze = assess(false);
            if freeze.is_stopped() || !freeze.stops.is_empty() {
                unfinished = assessment.stops;
                assessment = freeze;
            }
        }

        let local = LocalState {
            target: FreezeTarget::Subject(subject.clone()),
            is_denied: assessment.is_stopped(),
            revokes: assessment.revokes,
            headline: assessment.headline(),
            stops: &assessment.stops,
            unfinished: &unfinished,
            frozen_until: if assessment.revokes {
                None
            } else {
                frozen_until(&assessment.standing)
            },
            returns: assessment.returns(),
            warnings: assessment.warnings(mode),
        };
        let summary = self.summarize(local, plan, committed, &report, &authorizer)?;
        Ok(StopOutcome { subject, summary })
    }

    /// As [`stop_outcome`](Self::stop_outcome), for a vote to freeze everything.
    pub(super) fn freeze_of_everything(
        &self,
        stop: Option<StopProgress>,
        plan: &Plan,
        committed: &Committed,
    ) -> Result<StopSummary, NodeError> {
        let report = self.sender.report()?;
        let authorizer = self.directory.authorizer()?;
        let state = &authorizer.view().state;
        let now = authorizer.now();

        let stop = stop.map(|stop| match complete_twin(&stop, &report, now) {
            Some(twin) if stop.state == StopState::Collecting => twin.clone(),
            _ => stop,
        });
        let is_recorded = freeze_to_sign(FreezeTarget::Everything, state, now).is_none();
        let is_complete = (stop.as_ref()).is_some_and(|stop| stop.state != StopState::Collecting);
        let headline = match &stop {
            _ if is_recorded => Headline::Recorded,
            Some(stop) => Headline::Progress(stop),
            None => Headline::Ended,
        };

        let mut freezes = state.grants.freezes(now.max(state.now));
        let recorded = freezes.find(|(target, _)| **target == FreezeTarget::Everything);
        let recorded_until = recorded.map(|(_, freeze)| freeze.until);
        let pending_until = stop.as_ref().and_then(|stop| stop.denies_until);

        let local = LocalState {
            target: FreezeTarget::Everything,
            is_denied: is_recorded || is_complete,
            revokes: false,
            headline,
            stops: stop.as_slice(),
            unfinished: &[],
            frozen_until: recorded_until.max(pending_until),
            returns: None,
            warnings: Vec::new(),
        };
        self.summarize(local, plan, committed, &report, &authorizer)
    }

    /// Adds what depends on other machines: who has the ballots, and whether an earlier stop still holds.
    fn summarize(
        &self,
        local: LocalState<'_>,
        plan: &Plan,
        committed: &Committed,
        report: &NodeReport,
        authorizer: &Authorizer,
    ) -> Result<StopSummary, NodeError> {
        let stops = [local.stops, local.unfinished].concat();
        let votes = Vec::from_iter(stops.iter().map(|stop| stop.proposal));
        let selection = if local.is_denied {
            Selection::Votes(&votes)
        } else {
            // Any of the member's ballots may still help: one on a twin, or on an accepted offer.
            Selection::About(&local.target)
        };
        let unrecorded = self.sender.unrecorded_stops(selection, Some(plan.member))?;
        let delivery = self.sender.delivery_of(&unrecorded);

        let doubt = local
            .is_denied
            .then(|| self.uncertainty_of(local.stops, plan.at, authorizer))
            .flatten();
        let is_unknown = doubt == Some(StopUncertainty::Unknown);
        let awaits_ledger = unrecorded.iter().any(|stop| stop.awaits_ledger);
        // Such a stop is not delivered, which makes the caller repeat it anyway.
        let may_be_stranded = delivery == StopDelivery::Stranded && awaits_ledger;
        let headline = if !is_unknown {
            local.headline.with(delivery)
        } else if may_be_stranded {
            Headline::PerhapsStranded
        } else {
            Headline::Unknown
        };

        let mut warnings = Vec::from_iter(committed.also_signed.iter().map(Warning::AlsoSigned));
        if delivery != StopDelivery::Recorded && self.sender.doubts_clock() {
            warnings.push(Warning::ClockInDoubt);
        }
        if doubt == Some(StopUncertainty::OnlyPeers) {
            warnings.push(Warning::OnlyPeers);
        }
        warnings.extend(local.warnings);

        let stopped = local.is_denied && (!is_unknown || may_be_stranded);
        Ok(StopSummary {
            stopped,
            revoked: stopped && local.revokes,
            delivered: delivery != StopDelivery::Stranded,
            delivery,
            awaits_ledger,
            sentence: headline.to_string(),
            frozen_until: local.frozen_until,
            stops,
            returns: local.returns,
            also_signed: committed.also_signed.clone(),
            other_stops: committed.other_stops.clone(),
            not_reached: self.sender.not_reached(report, local.stops, &unrecorded),
            warnings: warnings.iter().map(ToString::to_string).collect(),
            subject: local.target,
        })
    }
}

/// Finds a complete pending stop that does the same as `stop`, and lasts for at least another day.
fn complete_twin<'a>(
    stop: &StopProgress,
    report: &'a NodeReport,
    now: Timestamp,
) -> Option<&'a StopProgress> {
    report.pending_stops.iter().find(|other| {
        other.state == StopState::Pending
            && other.kind == stop.kind
            && other.subject == stop.subject
            && other.remaining_grants.is_empty()
            && other
                .denies_until
                .is_none_or(|until| until > now.saturating_add(Seconds::DAY))
    })
}

fn frozen_until(standing: &Standing) -> Option<Timestamp> {
    let recorded = standing.freezes.iter().map(|freeze| freeze.until);
    let unrecorded = standing
        .unrecorded_stops
        .iter()
        .filter(|stop| stop.reason == CheckReason::Frozen);
    recorded
        .chain(unrecorded.filter_map(|stop| stop.until))
        .max()
}
