//! Plans for a browser, which dates and signs the drafts itself and posts them to `/v1/statements`.

use axum::Json;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{PageSource, stop};
use crate::api::group::Answer;
use crate::api::submit::VoteRequest;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::Asker;
use althing::internal::plan::{Wish, check_approval};
use althing::ledger::signing::ProposalDraft;
use althing::plan::{Intent, Plan, PlanStep, Purpose, StatementDraft};
use althing::rules::state::ProposalState;
use althing::rules::statements::id_of;
use althing::values::label::Prose;
use althing::{Decision, Digest, NodeId, State, Subject, Timestamp};
use althing_app::Access;
use althing_app::invitations::Invitations;
use althing_hosting::NodeError;
use althing_hosting::internal::Plans;
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::model::system_uses::UseIndex;
use althing_views::pages::Markup;
use althing_views::pages::board::plan as markup;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::warnings::Warnings;

/// One intent for each proposal on a full review page. `signing.js` signs more in several rounds.
const MAX_INTENTS: usize = super::voting::REVIEWED;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PlanRequest {
    member: NodeId,
    intents: Vec<PostedIntent>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum PostedIntent {
    Propose {
        draft: Box<ProposalDraft>,
        approval: Option<Prose>,
    },
    Vote {
        proposal: Digest,
        decision: Decision,
        rationale: Prose,
        #[serde(default)]
        to_owner: bool,
    },
    Stop {
        subject: Subject,
        choice: stop::StopChoice,
        rationale: Prose,
    },
    Withdraw {
        proposal: Digest,
    },
    IdenticalStops,
}

impl PostedIntent {
    fn read(self, state: &State, uses: &UseIndex<'_>, now: Timestamp) -> Result<Intent, HttpError> {
        Ok(match self {
            Self::Propose { draft, approval } => {
                // The page may have been open for days.
                uses.check_up_to_date(&draft, now)
                    .map_err(|problem| HttpError::conflict("draft.outdated", problem))?;
                let draft = *draft;
                confirmed(Wish::Propose { draft, approval }.into())
            }
            Self::Vote {
                proposal,
                decision,
                rationale,
                to_owner,
            } => {
                let vote = VoteRequest {
                    decision,
                    rationale,
                };
                confirmed(super::voting::addressed(vote, to_owner)?.on(id_of(&proposal)))
            }
            Self::Stop {
                subject,
                choice,
                rationale,
            } => stop::intent(state, now, &subject, choice, rationale)?,
            Self::Withdraw { proposal } => confirmed(Intent::withdraw(id_of(&proposal))),
            Self::IdenticalStops => Wish::IdenticalStops.into(),
        })
    }
}

/// An intent that a person signs on a page, and that is safe to send twice.
pub(super) fn confirmed(mut intent: Intent) -> Intent {
    intent.is_confirmed = true;
    intent.unless_repeated()
}

/// A draft, with what a browser needs to turn it into a statement.
#[derive(Serialize)]
struct BrowserDraft<'a> {
    #[serde(flatten)]
    draft: &'a StatementDraft,
    /// The hash of the proposal that a ballot is on.
    hash: Option<Digest>,
    /// The timestamp of the member's last ballot on that proposal, in microseconds; 0 if there is none.
    after: u64,
}

impl<'a> BrowserDraft<'a> {
    fn of(step: &'a PlanStep, member: NodeId, state: &State) -> Option<Self> {
        let vote = step
            .vote
            .as_ref()
            .and_then(|vote| state.proposals.get(vote.proposal));
        let last = vote.and_then(|vote| vote.electorate.get(&member)?.last_vote());
        Some(Self {
            draft: step.draft.as_ref()?,
            hash: vote.map(|vote| vote.hash),
            after: last.map_or(0, |cast| cast.ballot.content().cast_at.as_micros()),
        })
    }
}

fn plans_for(asker: &Asker) -> Plans<'_> {
    let node = &asker.service.node;
    match asker.access() {
        Access::Own => Plans::of(node),
        Access::Member | Access::Foreign => Plans::for_visitor(node, asker.client.person.member),
    }
}

/// Returns the drafts for each intent, or the reason why it was refused. One refusal does not affect the other intents.
pub(super) async fn drafts(asker: Asker, body: RequestBody) -> Answer {
    let PlanRequest { member, intents } = body.parse()?;
    if intents.len() > MAX_INTENTS {
        return Err(HttpError::bad_request(
            codes::BODY_MALFORMED,
            format!("expected at most {MAX_INTENTS} intents"),
        ));
    }

    let reader = asker.clone();
    let found = asker.read(move || {
        let service = &reader.service;
        let node = &service.node;
        let now = service.ledger.now();
        let recorded = node.signing_state(now)?;
        let uses = UseIndex::of(&recorded);
        let intents = Vec::from_iter(intents.into_iter().map(|it| it.read(&recorded, &uses, now)));
        let valid = Vec::from_iter(intents.iter().flatten().cloned());
        let plans = plans_for(&reader).prepare_each(member, &valid)?;

        // Read the state after planning, so that it contains every vote that the plans refer to.
        let state = plans_for(&reader).known_votes(now)?;
        let names = Invitations::new(&service.dir, &state, now).names();
        let describe = |plan: Result<Plan, NodeError>| {
            let mut plan = plan?;
            // The browser asks for identical stops once it has sent its own, because that brings news.
            if plan.intent.is_stop() && !matches!(plan.intent.wish, Wish::IdenticalStops) {
                plan.extras.retain(|extra| extra.purpose != Purpose::IdenticalStop);
            }
            // The page that asks has shown the work in use.
            let worded = WordedPlan::of(&plan, &state, &names, &LedgerOnly);
            let draft = |step| BrowserDraft::of(step, member, &state);
            // As text, because a script would round the large numbers in a statement.
            let kept = Vec::from_iter(plan.kept.iter().map(|kept| json!(kept).to_string()));
            let votes = plan.steps.iter().filter_map(|step| step.vote.as_ref());
            Ok(json!({
                "proposals": Vec::from_iter(votes.map(|vote| vote.proposal)),
                "kept": kept,
                "drafts": Vec::from_iter(plan.steps.iter().filter_map(draft)),
                "extras": Vec::from_iter(plan.extras.iter().filter_map(|extra| draft(&extra.step))),
                "also_signs": worded.also_signs,
                "warnings": worded.warnings,
            }))
        };
        let refusal = |error: NodeError| json!({"code": error.code(), "detail": error.to_string(), "hint": error.hint()});
        let mut plans = plans.into_iter().map(|plan| describe(plan).unwrap_or_else(refusal));
        let answers = intents.into_iter().filter_map(|intent| match intent {
            Ok(_) => plans.next(),
            Err(error) => Some(json!({"code": error.code, "detail": error.detail, "hint": error.hint_for_people()})),
        });
        Ok(json!({"plans": Vec::from_iter(answers)}))
    });
    Ok(Json(found.await?))
}

/// The error's message, followed by its hint if it has one.
pub(super) fn with_hint(error: &NodeError) -> String {
    match error.hint() {
        Some(hint) => format!("{error}: {hint}."),
        None => error.to_string(),
    }
}

impl PageSource<'_> {
    /// The plan for an intent of the member who is logged in; `None` for other readers.
    pub(super) fn plan(&self, intent: &Intent) -> Option<Result<Plan, NodeError>> {
        Some(plans_for(self.asker).prepare_one(self.member?, intent))
    }

    /// The plan of the first member who can sign an intent, for a reader who has none.
    pub(super) fn plan_of_anyone(&self, intent: &Intent) -> Option<Plan> {
        let mut members = self.state.members.iter();
        members.find_map(|(member, _)| plans_for(self.asker).prepare_one(member, intent).ok())
    }

    /// The plan for the draft in a proposal form. If the reader is not a member, it is the plan of the first member who
    /// can propose the draft.
    pub(super) fn plan_draft(&self, draft: &ProposalDraft) -> Result<Plan, String> {
        let proposal = Intent::propose(draft.clone());
        let attempts = match self.member {
            // Approving is optional in the form, so if the plan with an approval is refused, try the proposal alone.
            Some(member) => {
                let approval = Intent::propose_and_approve(draft.clone(), Prose::default());
                vec![(member, approval), (member, proposal)]
            }
            None => Vec::from_iter(
                self.state
                    .members
                    .iter()
                    .map(|(member, _)| (member, proposal.clone())),
            ),
        };

        let mut refusal = "no member can submit a proposal".to_owned();
        for (member, intent) in attempts {
            match plans_for(self.asker).prepare_one(member, &confirmed(intent)) {
                Ok(plan) => return Ok(plan),
                Err(error) => refusal = with_hint(&error),
            }
        }
        Err(refusal)
    }

    /// What the reader's approval of an open vote would do, or why a guard refuses it.
    pub(super) fn if_approved(&self, vote: &ProposalState) -> IfApproved {
        // The proposal's card already shows a refusal that applies to every voter.
        if vote.ended.is_some() || check_approval(&self.state, vote).is_err() {
            return IfApproved::default();
        }
        match self.plan(&Intent::vote(vote.id, Decision::Approve, Prose::default())) {
            Some(Ok(plan)) => {
                // The card shows the work in use.
                let plan = WordedPlan::of(&plan, &self.state, &self.names, &LedgerOnly);
                IfApproved {
                    warnings: markup::warnings(&plan),
                    changes: markup::changes(&self.names, &plan),
                }
            }
            Some(Err(error @ NodeError::Declined(_))) => IfApproved {
                warnings: markup::refused(&error.to_string(), error.hint().unwrap_or_default()),
                changes: Markup::default(),
            },
            _ => IfApproved::default(),
        }
    }
}

/// What the reader's approval of a vote would do.
#[derive(Default)]
pub(super) struct IfApproved {
    pub(super) warnings: Warnings,
    /// A collapsed row that lists the changes.
    pub(super) changes: Markup,
}
