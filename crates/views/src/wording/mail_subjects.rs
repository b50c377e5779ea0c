//! Subject lines that name the system and the news, so that people can tell mails apart and find them again.

use super::names::Names;
use super::versions::revoked_grant;
use super::words;
use crate::model::conditions::ConditionChange;
use crate::model::notices::{Notice, Topic};
use crate::model::outcome::Outcome;
use crate::model::register::keeps_terms;
use crate::model::renewal::added_term;
use crate::model::review::is_review;
use crate::model::timeline::system_of;
use althing::rules::state::ProposalState;
use althing::{Action, State};

pub fn of_notice(state: &State, names: &Names<'_>, notice: &Notice) -> String {
    let lead = match notice.topic {
        Topic::Vote => "Vote on",
        Topic::Reminder => "Reminder to vote on",
        Topic::Objection => "Objection to",
        Topic::ProposeAgain => "New vote needed on",
        Topic::Decided => "Decided on",
        _ => return notice.headline.clone(),
    };
    let Some(vote) = state.proposals.get(notice.proposal_id) else {
        return notice.headline.clone();
    };

    let name = match system_of(&vote.content.action) {
        Some(_) => names.vote(vote),
        None => "everything".to_owned(),
    };
    let limits = limits(names, &vote.content.action);
    match (notice.topic, matter(state, vote, &name)) {
        (Topic::Decided, Some(_)) => decision(state, vote, &name) + &limits,
        (_, Some(matter)) => format!("{lead} {matter}{limits}"),
        (topic, None) => {
            let effect = words::effect(state, names, vote);
            let effect = effect.trim_end_matches('.');
            if topic == Topic::Decided {
                format!("{}: {effect}", words::capitalized(Outcome::of(vote).name()))
            } else {
                format!("{lead}: {effect}")
            }
        }
    }
}

/// The limits of the grant that an action issues or revokes, as they follow its subject's name. Without them, the
/// revocation of one version would read as that of the whole model.
pub fn limits(names: &Names<'_>, action: &Action) -> String {
    let terms = match revoked_grant(names.state(), action) {
        Some((_, grant)) => Some(&grant.terms),
        None => action.grants().map(|(_, terms)| terms),
    };
    terms.map_or_else(String::new, |terms| {
        words::appended_limits(&terms.scope) + &names.version_tag(terms)
    })
}

/// How a vote on the system or use called `name` has ended.
pub(super) fn decision(state: &State, vote: &ProposalState, name: &str) -> String {
    let outcome = Outcome::of(vote);
    let is_new = vote
        .content
        .action
        .grants()
        .is_some_and(|(_, terms)| terms.replaces.is_empty());
    if outcome == Outcome::Passed && is_new {
        return format!("{name} is approved");
    }
    let matter = matter(state, vote, name).unwrap_or_else(|| name.to_owned());
    format!("{}: {matter}", words::capitalized(outcome.name()))
}

/// What a vote would do to a system, as in "renewing Scribe"; `None` for a vote on members or the policy.
fn matter(state: &State, vote: &ProposalState, name: &str) -> Option<String> {
    let action = &vote.content.action;
    let adds_condition = || {
        ConditionChange::of(state, action, &vote.content.parameters, Some(vote))
            == ConditionChange::Added
    };
    let doing = match (action, action.grants()) {
        (_, Some((_, terms))) if terms.replaces.is_empty() => "approving",
        (_, Some(_)) if added_term(&vote.content.parameters).is_some() => "renewing",
        (_, Some(_)) if keeps_terms(state, action, Some(vote.id)) && adds_condition() => "limiting",
        (_, Some(_)) if is_review(state, vote) => "the review of",
        (_, Some(_)) if keeps_terms(state, action, Some(vote.id)) => "changing the facts of",
        (_, Some(_)) => "a new approval of",
        (Action::EmergencyFreeze { .. }, _) => "freezing",
        (Action::LiftFreeze { .. }, _) => "lifting the freeze of",
        _ if action.revokes().is_some() => "revoking",
        _ => return None,
    };
    Some(format!("{doing} {name}"))
}
