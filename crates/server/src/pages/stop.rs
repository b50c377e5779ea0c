//! The Stop button: sign what `althing stop` signs, and block the subject here if an operator asks.

use axum::Json;
use axum::http::HeaderMap;
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::{Content, PageContent, PageSource, login, wants_html};
use crate::api::blocks;
use crate::api::group::find_proposal;
use crate::api::submit::{self, VoteRequest};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use althing::internal::plan::{StopMode, Wish};
use althing::internal::stale::{is_stale, stop_target};
use althing::ledger::signing::ProposalDraft;
use althing::plan::{Intent, Plan, Prospect};
use althing::rules::action::FreezeTarget;
use althing::values::label::Prose;
use althing::{Decision, ProposalKind, State, Subject, SubjectName, Timestamp};
use althing_hosting::StopState;
use althing_hosting::internal::Plans;
use althing_views::SettledState;
use althing_views::forms::ProposalForm;
use althing_views::model::inventory::by_use;
use althing_views::model::standing::has_block;
use althing_views::model::stop_in_force::{freeze_in_force, revocation_in_force};
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::pages::Markup;
use althing_views::pages::ballot::{self, BallotForm};
use althing_views::pages::board::plan::{changes, if_approved};
use althing_views::pages::board::stop::{self as markup, link};
use althing_views::pages::card::Card;
use althing_views::pages::{LinkStyle, NavItem, links, parts};
use althing_views::wording::plan::WordedPlan;

fn draft(state: &State, subject: &Subject) -> Result<ProposalDraft, HttpError> {
    ProposalForm::freeze(subject)
        .draft_in(state)
        .map_err(|error| bad("subject", error.problem))
}

/// The pending stops of one subject, or all of them. The votes behind an open stop are left to its notice.
pub(super) fn pending_notices(source: &PageSource<'_>, subject: Option<&Subject>) -> Markup {
    let stops = source.pending_stops.iter().filter(|stop| {
        subject.is_none_or(|subject| stop.covers(subject))
            && !stop.is_part_of_open_stop(&source.state)
    });
    let stops = stops.map(|stop| markup::PendingStopCard {
        vote: stop.progress.proposal,
        subject: stop
            .progress
            .subject
            .parse()
            .ok()
            .filter(|_| stop.progress.subject != "*"),
        is_freeze: stop.progress.kind == ProposalKind::EmergencyFreeze,
        is_collecting: stop.progress.state == StopState::Collecting,
        progress: stop.sentence(&source.names),
    });
    markup::pending_notices(&source.names, &Vec::from_iter(stops))
}

/// Links to other members' votes, for a reader who has approved an open stop of this target or, without one, any.
pub(super) fn offers(
    source: &PageSource<'_>,
    target: Option<&FreezeTarget>,
) -> Result<Markup, HttpError> {
    let Some(member) = source.member else {
        return Ok(Markup::default());
    };
    let node = &source.asker.service.node;
    let state = node.signing_state(source.state.at)?;
    let own = state.proposals.open().filter(|vote| {
        stop_target(&vote.content.action)
            .is_some_and(|own| target.is_none_or(|target| *target == own))
            && state.has_approved(vote, member)
            && !is_stale(&state, &vote.content)
    });
    let wanted = Vec::from_iter(own.map(|vote| vote.content.action.clone()));

    let mut others = Plans::of(node).other_stops(member, &wanted)?;
    others.retain(|other| source.state.open_stop_with(other.proposal).is_none());
    let rows = others.iter().filter_map(|other| {
        let vote = state.proposals.get(other.proposal)?;
        Some(markup::offer(&state, &source.names, vote, other.decides))
    });
    Ok(parts::alerts(&parts::join(rows)))
}

/// The ballot on a stop that only the peers know. An offer links to it while the host is down.
pub(super) fn pending_vote(source: &PageSource<'_>, id: &str) -> Content {
    let source = &source.for_stop();
    let with_pending = source.asker.service.node.signing_state(source.state.at)?;
    let state = &SettledState::at_hand(source.state.recorded, &with_pending, source.state.at);
    let vote = find_proposal(state, id)?;
    let card = Card::of(state, &source.names, vote, &source.visible_work())
        .with_status(source.unrecorded(vote.id));

    let form = BallotForm::until_deadline(state, &source.names, &card.view, source.signer);
    let form = match form {
        Some(form) if !source.is_secretary() => {
            ballot::form(&form.with_voter(source.member, &source.names))
        }
        _ => Markup::default(),
    };
    let form = markup::around_ballot(&source.state, vote, source.member, form);
    let body = markup::pending_vote(&card, &form);
    Ok(PageContent::titled(
        "A vote that is not in the ledger yet",
        NavItem::Proposals,
        body,
    ))
}

/// What a member has chosen on the Stop page.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum StopChoice {
    Lasting,
    Freeze,
    /// Three more days for a subject that the page showed as frozen.
    Extension,
}

impl StopChoice {
    fn take(parameters: &mut Parameters) -> Self {
        match (
            parameters.flag(links::FREEZE_ONLY),
            parameters.flag(markup::EXTEND),
        ) {
            (false, _) => Self::Lasting,
            (true, false) => Self::Freeze,
            (true, true) => Self::Extension,
        }
    }

    fn page(self, subject: &Subject) -> String {
        match self {
            Self::Lasting => link("/stop", subject),
            Self::Freeze | Self::Extension => links::freeze(subject),
        }
    }

    /// The page of the decision that has done what the member chose, whichever member proposed it.
    fn passed_stop(self, state: &SettledState<'_>, subject: &Subject) -> Option<String> {
        let stop = match self {
            Self::Lasting => revocation_in_force(state, subject),
            Self::Freeze => freeze_in_force(state, &FreezeTarget::Subject(subject.clone())),
            Self::Extension => None,
        };
        Some(LinkStyle::Paths.proposal(stop?.id))
    }
}

/// The Stop button's intent.
pub(super) fn intent(
    state: &State,
    now: Timestamp,
    subject: &Subject,
    choice: StopChoice,
    reason: Prose,
) -> Result<Intent, HttpError> {
    // This also refuses a subject that the group has never approved.
    let draft = draft(state, subject)?;
    let mode = match choice {
        StopChoice::Lasting => StopMode::Lasting,
        // It was frozen after the page was opened. This proposes another freeze only if that one ends soon.
        StopChoice::Freeze if state.grants.is_frozen(subject, now) => StopMode::Freeze,
        StopChoice::Freeze | StopChoice::Extension => {
            return Ok(Wish::JoinStop { draft, reason }.into());
        }
    };
    Ok(Wish::Stop {
        subject: name_of(subject)?,
        reason,
        mode,
    }
    .into())
}

fn name_of(subject: &Subject) -> Result<SubjectName, HttpError> {
    let name = subject.as_str().parse::<SubjectName>();
    name.map_err(|error| bad("subject", error.to_string()))
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let source = &source.for_stop();
    let Some(subject) = parameters.take::<Subject>("subject")? else {
        return Ok(PageContent::titled(
            "Stop a model or agent",
            NavItem::Authorizations,
            chooser(source),
        ));
    };

    // While the host is down, the open vote may be one that only the peers know.
    let node = &source.asker.service.node;
    let with_pending = node.signing_state(source.state.at)?;
    let state = &SettledState::at_hand(source.state.recorded, &with_pending, source.state.at);
    let is_freeze_only = parameters.flag(links::FREEZE_ONLY);

    // The page says so if the subject is frozen, and then offers three more days.
    let choice = if is_freeze_only {
        StopChoice::Extension
    } else {
        StopChoice::Lasting
    };
    let intent = intent(state, state.at, &subject, choice, Prose::default())?;
    let plan = source.plan(&intent).and_then(Result::ok);
    let actions = match plan.clone().or_else(|| source.plan_of_anyone(&intent)) {
        Some(plan) => Vec::from_iter(plan.steps.into_iter().map(|step| step.action)),
        // Nobody can sign, but an operator can still block it.
        None => vec![draft(state, &subject)?.action],
    };
    let is_signed = |plan: &Plan| plan.steps.iter().all(|step| step.draft.is_none());

    let can_block = source.asker.operator().is_ok() && !is_blocked(source, &subject);
    let mut signing = source.signing();
    // A deciding signature denies here at once, and a block would only hide what the stop has ended.
    let mut steps = plan.iter().flat_map(|plan| &plan.steps);
    let decides = steps.any(|step| step.prospect == Prospect::DecidesNow);
    signing.block = (can_block && !decides).then(|| subject.clone());

    let form = markup::StopForm {
        subject: &subject,
        is_freeze_only,
        actions,
        has_signed: plan.as_ref().is_some_and(is_signed),
        plan: plan
            .map(|plan| WordedPlan::of(&plan, state, &source.names, &LedgerOnly))
            .map(|plan| parts::join([if_approved(&plan), changes(&source.names, &plan)]))
            .unwrap_or_default(),
        is_blocked: is_blocked(source, &subject),
        can_block,
        signing,
    };
    let body = parts::join([
        offers(source, Some(&FreezeTarget::Subject(subject.clone())))?,
        pending_notices(source, Some(&subject)),
        markup::page(&source.state, &source.names, &form),
    ]);
    Ok(PageContent::titled(
        format!("Stop {}", source.names.system(subject.as_str())),
        NavItem::Authorizations,
        body,
    ))
}

fn chooser(source: &PageSource<'_>) -> Markup {
    let mut systems = by_use(
        source.authorizer,
        &source.names,
        None,
        source.state.at,
        None,
    );
    systems.retain(|system| system.status.can_be_stopped());
    markup::chooser(&source.names, &systems)
}

pub(super) fn is_blocked(source: &PageSource<'_>, subject: &Subject) -> bool {
    has_block(source.authorizer.blocks(), subject)
}

/// Has the server sign the stop. For an operator, it first blocks the subject locally, because a block works even if
/// the host is down.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    let choice = StopChoice::take(&mut parameters);
    let blocks = !parameters.flag(markup::NO_BLOCK);
    let rationale = parameters.take("rationale")?.unwrap_or_default();
    let vote = VoteRequest {
        decision: Decision::Approve,
        rationale,
    }
    .with_plain_lines();

    let authorizer = asker.service.authorizer().await?;
    let intent = intent(
        authorizer.state(),
        authorizer.now(),
        &subject,
        choice,
        vote.rationale.clone(),
    )?;

    let blocked = block_in_place(|| {
        asker.operator().ok().filter(|_| blocks).map(|operator| {
            blocks::change(
                &asker.service,
                &subject,
                true,
                &operator,
                reason(vote.rationale.as_str()),
            )
        })
    });

    // This page says how far the stop has come, and is the only one that shows both a freeze and its revocation.
    let own_page = choice.page(&subject);
    let path = match submit::sign(&asker, intent).await {
        Ok(done) if done.has_recorded() && done.is_about_one_vote() => Ok(done.path()),
        Ok(_) => Ok(own_page),
        Err(error) if error.code == codes::HOST_KEPT => Ok(own_page),
        Err(error) => Err(error),
    };
    match (path, blocked) {
        (Err(error), Some(Ok(_))) => {
            Err(error
                .hint("it is blocked on this server, but your vote to stop it is not recorded"))
        }
        (Ok(_), Some(Err(error))) => {
            Err(error
                .hint("your vote to stop it is recorded, but it is not blocked on this server"))
        }
        (path, _) => Ok(landing(&asker, &subject, choice, path?).await),
    }
}

/// Where a browser goes after it has signed a stop. `vote` is the only vote that it signed, if there was one.
pub(super) async fn outcome(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    let choice = StopChoice::take(&mut parameters);
    let own_page = match parameters.take("vote")? {
        Some(vote) => LinkStyle::Paths.proposal(vote),
        None => choice.page(&subject),
    };
    parameters.end()?;
    Ok(landing(&asker, &subject, choice, own_page).await)
}

/// Leads to the stop that has passed, or else to `own_page`. The member's own vote may be a duplicate that stays open.
async fn landing(
    asker: &Asker,
    subject: &Subject,
    choice: StopChoice,
    own_page: String,
) -> Response {
    // The stop is signed, so this must not look like a failure. The next page reports a ledger that can't be read.
    let Ok(authorizer) = asker.service.authorizer().await else {
        return login::see(&own_page);
    };
    let passed = block_in_place(|| choice.passed_stop(&SettledState::of(&authorizer), subject));
    login::see(&passed.unwrap_or(own_page))
}

fn reason(typed: &str) -> &str {
    match typed {
        "" => "Stop button",
        typed => typed,
    }
}

pub(super) async fn block(
    asker: Asker,
    headers: HeaderMap,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    // Accept any text, because an invalid reason must not prevent a block.
    let typed: String = parameters.take("reason")?.unwrap_or_default();
    block_in_place(|| {
        blocks::change(
            &asker.service,
            &subject,
            true,
            &asker.operator()?,
            reason(&typed),
        )
    })
    .map(drop)?;

    Ok(match wants_html(&headers) {
        true => login::see(&link("/authorizations", &subject)),
        false => Json(json!({})).into_response(),
    })
}

pub(super) async fn unblock(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let subject: Subject = parameters.require("subject")?;
    block_in_place(|| blocks::change(&asker.service, &subject, false, &asker.operator()?, ""))
        .map(drop)?;
    Ok(login::see(&link("/authorizations", &subject)))
}
