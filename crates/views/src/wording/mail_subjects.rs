//! Subject lines that name the system and the news, so that people can tell mails apart and find them again.

use super::headline::Headline;
use super::names::Names;
use super::version_label::VersionLabel;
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
use althing::{Action, GrantId, State};

pub fn of_notice(state: &State, names: &Names<'_>, notice: &Notice) -> Headline {
    let lead = match notice.topic {
        Topic::Vote => "Vote on",
        Topic::Reminder => "Reminder to vote on",
        Topic::Objection => "Objection to",
        Topic::ProposeAgain => "New vote needed on",
        Topic::Decided => "Decided on",
        Topic::Expiring | Topic::Expired => return of_expiry(names, notice),
        _ => return notice.headline.clone().into(),
    };
    let Some(vote) = state.proposals.get(notice.proposal_id) else {
        return notice.headline.clone().into();
    };

    let name = match system_of(&vote.content.action) {
        Some(_) => names.vote(vote),
        None => "everything".to_owned(),
    };
    let version = version(names, &vote.content.action);
    match (notice.topic, matter(state, vote, &name)) {
        (Topic::Decided, Some(_)) if is_new_approval(vote) => Headline::from(name)
            .with_version(version)
            .ending_with("is approved"),
        (Topic::Decided, Some(_)) => {
            Headline::from(decision(state, vote, &name)).with_version(version)
        }
        (_, Some(matter)) => Headline::from(format!("{lead} {matter}")).with_version(version),
        (topic, None) => {
            let effect = words::effect(state, names, vote);
            let effect = effect.trim_end_matches('.');
            Headline::from(if topic == Topic::Decided {
                format!("{}: {effect}", words::capitalized(Outcome::of(vote).name()))
            } else {
                format!("{lead}: {effect}")
            })
        }
    }
}

fn of_expiry(names: &Names<'_>, notice: &Notice) -> Headline {
    let news = match notice.topic {
        Topic::Expired => "has lost its approval".to_owned(),
        _ => format!("expires on {}", words::day(notice.at)),
    };
    of_grant(names, notice.proposal_id).ending_with(&news)
}

/// A grant's system and version, to which the news is added.
pub fn of_grant(names: &Names<'_>, id: GrantId) -> Headline {
    let grant = names.state().grants.get(id);
    Headline::from(names.grant(id)).with_version(grant.map(|it| names.label(&it.terms)))
}

/// The label of the grant that an action issues or revokes.
pub fn version(names: &Names<'_>, action: &Action) -> Option<VersionLabel> {
    let terms = match revoked_grant(names.state(), action) {
        Some((_, grant)) => &grant.terms,
        None => action.grants()?.1,
    };
    Some(names.label(terms))
}

fn is_new_approval(vote: &ProposalState) -> bool {
    let terms = vote.content.action.grants();
    Outcome::of(vote) == Outcome::Passed && terms.is_some_and(|(_, it)| it.replaces.is_empty())
}

/// How a vote on the system or use called `name` has ended.
pub(super) fn decision(state: &State, vote: &ProposalState, name: &str) -> String {
    let outcome = Outcome::of(vote);
    if is_new_approval(vote) {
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
