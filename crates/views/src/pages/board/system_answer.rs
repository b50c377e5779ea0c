//! The answer that software gets about a whole system. Authorization checks can't tell uses apart, so a use's page
//! shows this section collapsed.

use maud::{Markup, html};

use super::system::SystemPage;
use crate::SettledState;
use crate::model::inventory::{SystemStatus, short_name};
use crate::pages::icons::Icon;
use crate::pages::{authorizations, parts};
use crate::text::escaped;
use crate::uses::date;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;
use crate::wording::{answers, words};
use althing::authorization::Question;
use althing::internal::authorization::Standings;
use althing::internal::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::{Context, GrantId, Scope, State, Timestamp};

pub(super) fn folded(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let SystemPage {
        kind,
        subject,
        context,
        given,
        other_day,
        ..
    } = *page;
    let day = other_day.unwrap_or(state.at);
    let question = Question::new(kind, subject, context);

    let mut grants = page.system.into_iter().flat_map(|system| &system.grants);
    let is_unaddressed = given.is_empty() && grants.any(|(id, _)| needs_context(state, *id));
    let is_asked = !given.is_empty() || other_day.is_some();
    let is_warning = matches!(page.status(), SystemStatus::Unknown | SystemStatus::Blocked);
    let is_allowed_for_others = page.status() != SystemStatus::Approved
        && page
            .system
            .is_some_and(|system| system.status == SystemStatus::Approved);

    if !names.may_have_software() && !is_asked && !is_warning {
        return Markup::default();
    }

    html! {
        details #software open[is_asked || is_warning] {
            summary { span { "What software is told about " (parts::said(short_name(subject.as_str()))) } (Icon::Chevron) }
            div {
                @if is_allowed_for_others {
                    p { "Another use is approved, so software may be told yes. That answer is not a permission for this use." }
                }
                (authorizations::question_about(kind, subject, &scopes(state, page, day), given, &date(day)))
                // Every answer about the present comes from the authorizer, which also knows of blocks and pending stops.
                @if let Some(day) = other_day { (answer_for_day(state, page, question, day)) }
                @else if !is_unaddressed { (answer(page, names, question)) }
            }
        }
    }
}

/// The scopes whose values the form offers, the latest first. Those with files count only if they are live on `day`.
fn scopes<'a>(state: &'a State, page: &SystemPage<'_>, day: Timestamp) -> Vec<&'a Scope> {
    let standings = Standings::of(state);
    let mut scopes = Vec::new();
    for id in standings
        .grant_ids(page.kind, page.subject)
        .into_iter()
        .rev()
    {
        let is_live = standings.grant(id, day).is_some_and(|it| !it.is_over());
        let lineage = state.grants.lineage(id).map(|grant| &grant.terms.scope);
        scopes.extend(lineage.filter(|scope| is_live || scope.artifact_digests().is_empty()));
    }
    scopes
}

/// Whether a grant denies a question that has no context. That denial would suggest that the system can't run at all.
fn needs_context(state: &State, grant: GrantId) -> bool {
    state
        .grants
        .get(grant)
        .is_some_and(|grant| !grant.terms.scope.admits(&Context::default()))
}

fn answer(page: &SystemPage<'_>, names: &Names<'_>, question: Question<'_>) -> Markup {
    let authorizer = page.authorizer;
    html! {
        @match authorizer.authorize(question) {
            Ok(answer) => {
                p #answer data-reason=(answer.reason()) {
                    (yes_or_no(page, answer.is_allowed())) " "
                    (escaped(&answers::answer(&SettledState::of(authorizer), Vocabulary::Board(names), question, &answer)))
                }
            }
            Err(unavailable) => {
                p.notice.bad #answer data-reason=(unavailable.code()) { "This server can't tell, so treat it as not allowed: " (unavailable) "." }
            }
        }
    }
}

/// The "yes" or "no" badge. "Yes" is green only if the page's own use is approved now, because otherwise the answer may
/// be due to another use, or be about another day.
fn yes_or_no(page: &SystemPage<'_>, is_allowed: bool) -> Markup {
    match (is_allowed, page.status()) {
        (true, SystemStatus::Approved) => parts::badge("good", "yes"),
        (true, _) => parts::badge("over", "yes"),
        (false, _) => parts::badge("bad", "no"),
    }
}

/// The answer at the start of a past or future day. Open votes are assumed to end with their current ballots.
fn answer_for_day(
    state: &SettledState<'_>,
    page: &SystemPage<'_>,
    question: Question<'_>,
    day: Timestamp,
) -> Markup {
    let then = state.settled(day.max(state.at));
    let (_, verdict) = question.in_history(&then, day);
    let local = verdict.grant.and_then(|grant| {
        let standings = Standings::of(&then).with_denials(state.denials.as_ref());
        standings.grant(grant, day)?.local_denial().cloned()
    });
    let reason = match &local {
        Some(cause) if verdict.is_allowed() => cause.reason,
        _ => verdict.reason,
    };

    let ended = verdict
        .grant
        .and_then(|id| EndedGrant::of(&then.grants, id));
    let is_replaced = ended.is_some_and(|ended| ended.replaced_by.is_some());
    let standing = match verdict.reason {
        CheckReason::Granted if local.is_some() => "approved for this, but stopped on this server",
        CheckReason::Granted => "approved for this",
        CheckReason::Frozen => "frozen",
        CheckReason::Revoked if is_replaced => "replaced",
        CheckReason::Revoked => "revoked",
        CheckReason::Expired => "past the end of its approval",
        CheckReason::NoGrant | CheckReason::NotYetValid => "not approved",
        CheckReason::OutOfScope => "approved only within other limits",
        CheckReason::ParentNotLive => "acting for an agent that is stopped",
    };

    html! {
        p #answer data-reason=(reason) {
            (yes_or_no(page, reason == CheckReason::Granted)) " At the start of " (words::day(day)) " (UTC), it "
            @if day < state.at { "was " (standing) "." } @else { "will be " (standing) ", unless someone acts." }
        }
    }
}
