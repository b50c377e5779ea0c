//! The five invariants of advice. The truth about a vote comes from approving it on a copy of the story.

use super::story::{MODEL, Signing, Story, proposal};
use althing::internal::outcome::ProposalOutcome;
use althing::internal::plan::Wish;
use althing::internal::stale::{is_for_one_grant, is_overtaken};
use althing::plan::{Plan, Prospect, StatementDraft};
use althing::rules::action::FreezeTarget;
use althing::rules::state::{ProposalState, ProposalStatus};
use althing::testing::actions::model;
use althing::{Action, Command, Decision, GrantKind, ProposalId, Seconds};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::model::timeline::Timeline;
use althing_views::wording::names::Names;
use althing_views::wording::plan::WordedPlan;
use althing_views::{SettledState, terminal};

pub(super) struct Violation {
    pub(super) invariant: &'static str,
    pub(super) detail: String,
}

/// Judges the plans of a story's last line, and then what is said of each open vote.
pub(super) fn judge(story: &Story, signings: &[Signing]) -> Vec<Violation> {
    let mut found = Findings::default();
    for signing in signings {
        found.plan_is_carried_out(signing);
        found.offers_hold(signing);
        found.forecasts_hold(signing);
        found.no_leftover_is_joined(signing);
        found.retry_opens_nothing(signing);
    }

    let state = SettledState::new(story.state(), story.group.now);
    let names = Names::of(&state).for_terminal();
    let notices = Timeline::for_notices(&state).notices(&names);
    for vote in story.state().proposals.open() {
        let truth = can_take_effect(story, vote.id);
        for member in story.yet_to_vote(vote) {
            let item = status_item(story, &state, &names, &notices, vote, member);
            found.suggestion_holds(story, vote, member, &item, truth);
        }
        found.waiting_is_true(story, vote, truth);
        found.lift_is_undone_only_on_purpose(story, vote);
        found.there_is_a_way_out(story, vote, truth);
    }
    found.0
}

#[derive(Default)]
struct Findings(Vec<Violation>);

impl Findings {
    fn require(&mut self, holds: bool, invariant: &'static str, vote: ProposalId, problem: &str) {
        if !holds {
            let detail = format!("vote {}: {problem}", vote.short());
            self.0.push(Violation { invariant, detail });
        }
    }

    fn plan_is_carried_out(&mut self, signing: &Signing) {
        let id = match &signing.vote {
            Ok(id) => *id,
            Err(refusal) => {
                return self.0.push(Violation {
                    invariant: "1. The host accepts all that a plan signs.",
                    detail: refusal.clone(),
                });
            }
        };
        self.require(
            signing.plan.steps[0].prospect != Prospect::DecidesNow
                || signing.after.group.proposal(id).ended.is_some(),
            "1. A plan that is said to decide does.",
            id,
            "it is still open",
        );
    }

    /// `item` is what the member's status says of the vote.
    fn suggestion_holds(
        &mut self,
        story: &Story,
        vote: &ProposalState,
        member: usize,
        item: &str,
        truth: Option<bool>,
    ) {
        if !item.contains(&format!("althing vote {} approve", vote.id.short())) {
            return;
        }
        let shown = format!("member-{member} is told \"{item}\"");
        let mut copy = story.clone();
        let is_accepted = copy.approve(member, vote.id).is_ok();
        self.require(
            is_accepted,
            "1. A suggested approval is accepted.",
            vote.id,
            &shown,
        );

        let decides = item.contains("Your vote decides it") || item.contains("passes it now");
        assert!(
            decides || item.contains("To vote:") || item.contains("Before you vote:"),
            "this test does not know whether these words promise a decision: {shown}"
        );
        self.require(
            !decides || copy.group.status(vote.id) == ProposalStatus::Passed,
            "1. An approval that is said to decide makes the vote take effect.",
            vote.id,
            &shown,
        );

        let is_outvoted_stop = vote.content.action.is_stop() && is_rejected(story, vote);
        self.require(
            truth != Some(false) || is_outvoted_stop,
            "1. Nobody is asked to approve a vote that can't take effect.",
            vote.id,
            &shown,
        );
        self.require(
            !is_leftover(story, vote),
            "4. No leftover is suggested.",
            vote.id,
            &shown,
        );
    }

    fn offers_hold(&mut self, signing: &Signing) {
        let story = &signing.after;
        let member = story.group.id(signing.member);
        let wanted = signing.plan.wanted_stops();
        let offers = story.with_stops(|stops| stops.open_in(story.state()).offers(member, &wanted));
        for offer in &offers {
            let id = offer.vote.id;
            let mut copy = story.clone();
            let holds = copy.approve(signing.member, id).is_ok()
                && offer.decides == (copy.group.status(id) == ProposalStatus::Passed);
            self.require(
                holds,
                "1. An offer holds.",
                id,
                "approving it shows otherwise",
            );
            let is_fresh = !is_leftover(story, offer.vote);
            self.require(is_fresh, "4. No leftover is offered.", id, "it is offered");
        }

        if !signing.plan.intent.is_stop() || !may_run_within_a_day(story) {
            return;
        }
        for vote in story.state().proposals.open() {
            let action = &vote.content.action;
            if !story.yet_to_vote(vote).contains(&signing.member) || !deserves_offer(story, vote) {
                continue;
            }
            let mut copy = story.clone();
            let decides = copy.approve(signing.member, vote.id).is_ok()
                && copy.group.status(vote.id) == ProposalStatus::Passed;
            self.require(
                !decides || offers.iter().any(|it| it.vote.content.action == *action),
                "1. An incomplete stop offers each awaited stop that it would decide.",
                vote.id,
                "it is not offered, and the model may run within a day",
            );
        }
    }

    fn forecasts_hold(&mut self, signing: &Signing) {
        let before = &signing.before;
        let step = &signing.plan.steps[0];
        let own = signing.vote.as_ref().ok();
        let mut others = Vec::from_iter(before.state().proposals.open());
        others.retain(|vote| Some(&vote.id) != own);
        if others.is_empty() || step.decision() != Some(Decision::Approve) {
            return;
        }
        let worded = worded(before, &signing.plan);

        for vote in others {
            let id = vote.id;
            let row = worded.afterwards.rows.iter().find(|row| row.id == Some(id));
            if let Some(row) = row
                && row.mark.is_none()
                && step.prospect == Prospect::DecidesNow
                && let Some(truth) = can_take_effect(&signing.after, id)
            {
                self.require(
                    truth != row.outcome.contains("can't pass"),
                    "2. What a plan says of another vote is true afterwards.",
                    id,
                    &format!("the plan said \"{}\"", row.outcome),
                );
            }

            let is_named = worded.warnings.iter().any(|it| it.vote == Some(id));
            match &step.action {
                Action::LiftFreeze { .. } => self.require(
                    is_named
                        || !vote.content.action.is_stop()
                        || is_overtaken(before.state(), vote),
                    "2. A lift's plan names every overlapping stop that is not overtaken.",
                    id,
                    "no warning names it",
                ),
                Action::Delegation { parent, .. } => {
                    let granted = vote.content.action.grants();
                    let replaces = granted.is_some_and(|(_, it)| it.replaces.contains(parent));
                    self.require(
                        is_named || !replaces || can_take_effect(before, id) != Some(true),
                        "2. A delegation's plan names every vote that would replace its parent.",
                        id,
                        "no warning names it",
                    );
                }
                _ => {}
            }
        }
    }

    fn waiting_is_true(&mut self, story: &Story, vote: &ProposalState, truth: Option<bool>) {
        let outcome = ProposalOutcome::of(story.state(), vote, story.group.now);
        self.require(
            truth.is_none_or(|truth| truth == (outcome == ProposalOutcome::Waiting)),
            "3. A vote is waiting exactly if those who have not rejected it can make it take effect.",
            vote.id,
            &format!("its outcome is {outcome:?}"),
        );
    }

    fn lift_is_undone_only_on_purpose(&mut self, story: &Story, vote: &ProposalState) {
        if !vote.content.action.is_stop() || lifts_since(story, vote).next().is_none() {
            return;
        }
        let Some(member) = story.yet_to_vote(vote).pop() else {
            return;
        };
        let mut host = story.clone();
        let ballot = host.group.ballot(member, vote.id, Decision::Approve);
        if host.submit(&Command::Vote(ballot)).is_err() {
            return;
        }

        match story.clone().approve(member, vote.id) {
            Ok(plan) => {
                self.require(
                    is_for_one_grant(&vote.content.action) || !is_leftover(story, vote),
                    "4. No leftover is signed, except the revocation of one grant.",
                    vote.id,
                    "the planner signs it",
                );
                let warnings = worded(story, &plan).warnings;
                self.require(
                    warnings
                        .iter()
                        .any(|warning| warning.text.contains("lifted")),
                    "4. The plan of a stop from before a lift warns of the lift.",
                    vote.id,
                    &format!("its warnings are {warnings:?}"),
                );
            }
            Err(refusal) => self.require(
                is_overtaken(story.state(), vote),
                "4. A stop from before a lift can be approved by its id, unless it is overtaken.",
                vote.id,
                &format!("the host accepts an approval, and the planner says \"{refusal}\""),
            ),
        }
    }

    fn no_leftover_is_joined(&mut self, signing: &Signing) {
        let plan = &signing.plan;
        let named = match plan.intent.wish {
            Wish::Vote { proposal, .. } => Some(proposal),
            _ => None,
        };
        for brief in plan.all_steps().filter_map(|step| step.vote.as_ref()) {
            let id = brief.proposal;
            let vote = signing.before.state().proposals.get(id);
            self.require(
                named == Some(id) || !vote.is_some_and(|it| is_leftover(&signing.before, it)),
                "4. No leftover is joined.",
                id,
                "the plan signs it",
            );
        }
    }

    fn retry_opens_nothing(&mut self, signing: &Signing) {
        let story = &signing.after;
        let Ok(id) = signing.vote else { return };
        let is_ballot = matches!(signing.plan.intent.wish, Wish::Vote { .. });
        if is_ballot || story.group.proposal(id).ended.is_some() {
            return;
        }
        let retry = story.plan(signing.member, &signing.plan.intent);
        self.require(
            !retry.is_ok_and(|plan| opens_a_vote(&plan)),
            "5. A retry opens no vote.",
            id,
            "the same command opens another",
        );
    }

    fn there_is_a_way_out(&mut self, story: &Story, vote: &ProposalState, truth: Option<bool>) {
        let content = &vote.content;
        let mut members = story.group.present().into_iter();
        let proposer = members.find(|member| story.group.id(*member) == content.proposer);
        let mut identical = story.state().proposals.identical(&content.action);
        let is_repeated = identical.any(|other| other.entry > vote.entry);
        let (Some(proposer), false) = (proposer, is_repeated) else {
            return;
        };
        // `None` if the rules or the guards refuse the terms, and so say why there is no way out.
        let opens = |title: &str| {
            let plan = story.plan(proposer, &proposal(content.action.clone(), title));
            plan.ok().map(|plan| opens_a_vote(&plan))
        };

        let members = story.state().members.iter().map(|(id, _)| id);
        let has_other_members = !members.eq(vote.electorate.keys().copied());
        if is_leftover(story, vote) {
            self.require(
                opens(content.title.as_str()) != Some(false),
                "5. After a lift, proposing a stop again opens a vote.",
                vote.id,
                "proposing it again signs nothing",
            );
        } else if has_other_members || truth == Some(false) {
            self.require(
                opens("Again") != Some(false),
                "5. A new title opens a vote once the members have changed, or the vote is lost.",
                vote.id,
                "proposing it again signs nothing",
            );
        }
        if has_other_members && truth == Some(true) && !is_rejected(story, vote) {
            let is_exempt = content.action.is_stop() || has_met_revocation(story, vote);
            self.require(
                is_exempt || opens(content.title.as_str()) != Some(true),
                "5. The same title opens no vote beside one that can pass.",
                vote.id,
                "it opens a duplicate",
            );
        }
    }
}

/// Whether a vote takes effect if all who have not voted approve it. `None` if another vote passes while it waits.
fn can_take_effect(story: &Story, id: ProposalId) -> Option<bool> {
    let mut copy = story.clone();
    let vote = story.group.proposal(id);
    for member in story.group.present() {
        let elector = vote.electorate.get(&story.group.id(member));
        let Some(elector) = elector else { continue };
        let decision = elector.last_vote().map(|it| it.ballot.content().decision);
        if matches!(decision, None | Some(Decision::Abstain))
            && copy.group.proposal(id).ended.is_none()
        {
            // A refused approval is part of the answer.
            let _ = copy.approve(member, id);
        }
    }

    let future = copy.state().settled(vote.deadline);
    let later = future.proposals.get(id)?;
    let ended_in = later.ended.as_ref()?.entry;
    let mut others = copy.state().proposals.open();
    let is_disturbed = others.any(|other| {
        let other = future.proposals.get(other.id).unwrap();
        other.status == ProposalStatus::Passed && other.ended.as_ref().unwrap().entry < ended_in
    });
    (!is_disturbed).then_some(later.status == ProposalStatus::Passed)
}

/// What a member's status says of a vote, in one line. It is empty if the status leaves the vote out.
fn status_item(
    story: &Story,
    state: &SettledState<'_>,
    names: &Names<'_>,
    notices: &[Notice],
    vote: &ProposalState,
    member: usize,
) -> String {
    let is_listed = |notice: &Notice| notice.topic == Topic::Vote && notice.proposal_id == vote.id;
    if !notices.iter().any(is_listed) {
        return String::new();
    }
    let reader = Some(story.group.id(member));
    let item = terminal::open_vote(state, names, vote, reader, &LedgerOnly, Default::default())
        .to_string();
    Vec::from_iter(item.split_whitespace()).join(" ")
}

fn worded(story: &Story, plan: &Plan) -> WordedPlan {
    let names = Names::of(story.state()).for_terminal();
    WordedPlan::of(plan, story.state(), &names, &LedgerOnly)
}

fn opens_a_vote(plan: &Plan) -> bool {
    let mut steps = plan.steps.iter();
    steps.any(|step| matches!(step.draft, Some(StatementDraft::Proposal { .. })))
}

fn is_rejected(story: &Story, vote: &ProposalState) -> bool {
    story.state().tally(vote).reject > 0
}

/// The votes that have passed since `vote` opened.
fn passed_since<'a>(
    story: &'a Story,
    vote: &'a ProposalState,
) -> impl Iterator<Item = &'a ProposalState> {
    story.state().proposals.iter().filter(|other| {
        other.status == ProposalStatus::Passed && other.ended.as_ref().unwrap().entry > vote.entry
    })
}

fn has_met_revocation(story: &Story, vote: &ProposalState) -> bool {
    passed_since(story, vote).any(|other| other.content.action.revokes().is_some())
}

/// The targets of the lifts since a stop opened. A story stops only one model, so they all overlap with it.
fn lifts_since<'a>(
    story: &'a Story,
    stop: &'a ProposalState,
) -> impl Iterator<Item = &'a FreezeTarget> {
    passed_since(story, stop).filter_map(|other| match &other.content.action {
        Action::LiftFreeze { target } => Some(target),
        _ => None,
    })
}

/// Whether a stop was open when a freeze passed that has been lifted, or would stop exactly what a lift has freed.
fn is_leftover(story: &Story, vote: &ProposalState) -> bool {
    let action = &vote.content.action;
    let is_for_one_grant = action
        .revokes()
        .is_some_and(|(_, terms)| terms.grant_id.is_some());
    action.is_stop()
        && lifts_since(story, vote).any(|lifted| {
            let is_same = !is_for_one_grant && action.subject() == Some(lifted.to_string());
            is_same
                || passed_since(story, vote).any(|other| {
                    matches!(&other.content.action, Action::EmergencyFreeze { target, .. } if target == lifted)
                })
        })
}

/// Whether somebody wants a stop that would end a grant, and the group has decided nothing about the model since.
fn deserves_offer(story: &Story, vote: &ProposalState) -> bool {
    let action = &vote.content.action;
    let grant = action.revokes().and_then(|(_, terms)| terms.grant_id);
    let is_about_model = |other: &ProposalState| {
        other.content.action.subject() == Some(model(MODEL).to_string())
            || matches!(other.content.action, Action::LiftFreeze { .. })
    };
    action.is_stop()
        && story.state().tally(vote).approve > 0
        && grant.is_none_or(|id| story.state().grants.stands(id))
        && !passed_since(story, vote).any(is_about_model)
}

fn may_run_within_a_day(story: &Story) -> bool {
    let tomorrow = story.group.now.saturating_add(Seconds::DAY);
    let grants = &story.state().grants;
    let subject = model(MODEL);
    !grants.is_frozen(&subject, tomorrow)
        && grants.standing(GrantKind::Model, &subject).next().is_some()
}
