//! What a vote does beyond what its terms say: what stops if it passes, and what stays if it does not.

use serde_json::{Map, Value};

use super::model_files;
use super::names::Names;
use super::reasons::{REASON_CHARS, in_quotes};
use super::words;
use super::{changes, warnings};
use crate::layout;
use crate::model::defeat::correction;
use crate::model::outcome::Outcome;
pub(crate) use crate::model::standing::covers;
use crate::model::standing::end_of;
use crate::model::switch_off::{is_in_use, is_running};
use crate::text::plural;
use althing::authorization::{Authorizer, Standings, VoteBrief};
use althing::ledger::signing::ProposalDraft;
use althing::plan::stale::{lift_since, lifted_at, opposing_vote};
use althing::plan::{Consequences, past_of, wider_votes};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, Decision, Grant, GrantId, ProposalKind, ProposalStatus, State, Timestamp};

/// All warnings and notes about one proposal, whether it is open or has ended.
pub fn all(
    state: &State,
    names: &Names<'_>,
    local: Option<&Authorizer>,
    proposal: &ProposalState,
    now: Timestamp,
) -> Vec<String> {
    if proposal.ended.is_some() {
        return Vec::from_iter(of_failure(state, names, proposal, now));
    }
    let action = &proposal.content.action;
    let mut sentences = of_vote(state, names, local, proposal, now);
    sentences.extend(of_the_past(state, names, action));
    sentences.push(of_rejecting(
        state,
        names,
        action,
        &proposal.content.parameters,
        now,
    ));
    sentences
}

/// The warnings about an open vote, with every related vote run to its deadline.
pub fn of_vote(
    state: &State,
    names: &Names<'_>,
    local: Option<&Authorizer>,
    vote: &ProposalState,
    now: Timestamp,
) -> Vec<String> {
    let (action, parameters) = (&vote.content.action, &vote.content.parameters);
    let found = Consequences::of_vote(state, vote, local, now);
    let mut sentences = Vec::from_iter(doubt_about_stop(state, names, vote));
    sentences.extend(worded(state, names, action, parameters, &found, now));
    sentences.extend(model_files::doubts(state, action, parameters));
    sentences
}

/// What voters must know before they approve an open vote, as a list shows it.
pub fn of_passing(
    state: &State,
    names: &Names<'_>,
    local: Option<&Authorizer>,
    vote: &ProposalState,
    now: Timestamp,
) -> Vec<String> {
    if vote.ended.is_some() {
        return Vec::new();
    }
    let found = Consequences::direct(state, vote, local, now);
    let action = &vote.content.action;
    let mut sentences = Vec::from_iter(doubt_about_stop(state, names, vote));
    sentences.extend(worded(
        state,
        names,
        action,
        &vote.content.parameters,
        &found,
        now,
    ));
    sentences.extend(model_files::doubts(state, action, &vote.content.parameters));
    sentences
}

pub(crate) fn doubt_about_stop(
    state: &State,
    names: &Names<'_>,
    vote: &ProposalState,
) -> Option<String> {
    let other = lift_since(state, vote).or_else(|| opposing_vote(state, vote))?;
    Some(warnings::opposed(names, other))
}

/// What a proposer must know before signing a draft.
pub fn of_draft(
    state: &State,
    names: &Names<'_>,
    local: Option<&Authorizer>,
    draft: &ProposalDraft,
    now: Timestamp,
) -> Vec<String> {
    let mut sentences = match Consequences::of_draft(state, draft, local, now) {
        Some(found) => worded(state, names, &draft.action, &draft.parameters, &found, now),
        None => Vec::new(),
    };
    sentences.extend(warnings::of_terms(state, names, &draft.action, now));
    sentences.extend(model_files::doubts(state, &draft.action, &draft.parameters));
    for wider in wider_votes(state, &draft.action, None, now) {
        sentences.push(warnings::wider_vote(state, names, &wider));
    }
    sentences.extend(of_the_past(state, names, &draft.action));
    sentences
}

/// The warnings that follow from an action's consequences, and from what the group has decided before.
pub(super) fn worded(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    found: &Consequences,
    now: Timestamp,
) -> Vec<String> {
    let mut sentences = changes::warnings(state, names, action, parameters, found);
    if let Some((_, terms)) = action.grants() {
        sentences.extend(warnings::revoked_weights(state, names, terms));
        sentences.extend(warnings::failed_review(state, names, action, now));
    }
    sentences.extend(warnings::stopped_machines(state, names, action));
    sentences
}

/// Describes the group's earlier decisions against an action's subject.
pub fn of_the_past(state: &State, names: &Names<'_>, action: &Action) -> Vec<String> {
    let past = past_of(state, action);
    past.iter()
        .filter(|vote| !is_corrected(names, vote))
        .map(|vote| past_decision(names, action, vote))
        .collect()
}

/// Whether a corrected version of this rejected proposal has passed. If so, the rejection needs no warning.
pub(super) fn is_corrected(names: &Names<'_>, vote: &VoteBrief) -> bool {
    let state = names.state();
    let vote = state.proposals.get(vote.proposal);
    vote.is_some_and(|vote| correction(state, names, vote).is_some())
}

/// A sentence saying that a corrected version of the `lost` proposal has passed. `None` if none has.
pub(crate) fn of_correction(
    state: &State,
    names: &Names<'_>,
    lost: &ProposalState,
) -> Option<String> {
    let passed_at = correction(state, names, lost)?.ended.as_ref()?.at;
    Some(format!(
        "A corrected version took its place, and passed on {}.",
        names.day(passed_at)
    ))
}

/// The reason of those who prevailed in a vote: its description if it passed, or else the first of their comments.
pub(crate) fn prevailing_reason(vote: &VoteBrief) -> Option<&str> {
    let (side, description) = match vote.status {
        ProposalStatus::Rejected => (Decision::Reject, None),
        _ => (Decision::Approve, Some(vote.description.as_str())),
    };
    let comments = vote
        .comments
        .iter()
        .filter(|comment| comment.decision == side);
    let mut reasons = description
        .into_iter()
        .chain(comments.map(|comment| comment.reason.as_str()));
    reasons.find(|reason| !reason.trim().is_empty())
}

/// Introduces an earlier decision: "The group froze triage on 3 Apr 2027 (3f2a91c0)".
pub(crate) fn past_heading(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> String {
    let verb = match (vote.status, vote.kind) {
        (ProposalStatus::Rejected, _) => "rejected a proposal for".to_owned(),
        (_, ProposalKind::EmergencyFreeze) => "froze".to_owned(),
        _ => format!("revoked {} of", names.a_grant()),
    };
    let system = match action.subject().unwrap_or_default().as_str() {
        "*" => "everything".to_owned(),
        _ => names.grant(vote.proposal),
    };
    let (day, id) = (names.day(vote.ends_at), vote.proposal.short());
    if is_ended_freeze(names.state(), vote) {
        let freeze = names.state().proposals.get(vote.proposal);
        let end = match freeze.and_then(|freeze| lifted_at(names.state(), freeze)) {
            Some(at) => format!("was lifted on {}", names.day(at)),
            None => "has ended".to_owned(),
        };
        return format!("An earlier freeze of {system}, from {day} ({id}), {end}");
    }
    let heading = format!("The group {verb} {system} on {day} ({id})");
    match is_about_other_files(names.state(), action, vote) {
        Some(true) => heading + ", for other files",
        _ => heading,
    }
}

/// Whether a rejection or revocation was about none of the files that `action` approves. `None` unless both are about
/// a single grant.
fn is_about_other_files(state: &State, action: &Action, vote: &VoteBrief) -> Option<bool> {
    let past = &state.proposals.get(vote.proposal)?.content.action;
    let terms = match past.revokes() {
        Some((_, revoked)) => &state.grants.get(revoked.grant_id?)?.terms,
        None => past.grants()?.1,
    };
    let old = terms.scope.artifact_digests();
    let new = action.grants()?.1.scope.artifact_digests();
    Some(!old.is_empty() && !new.is_empty() && old.is_disjoint(&new))
}

/// Whether a vote froze something that is no longer frozen, by that vote or by a later one.
fn is_ended_freeze(state: &State, vote: &VoteBrief) -> bool {
    let proposal = state.proposals.get(vote.proposal);
    let Some(Action::EmergencyFreeze { target, .. }) = proposal.map(|it| &it.content.action) else {
        return false;
    };
    let mut in_force = state.grants.freezes(state.now);
    vote.status == ProposalStatus::Passed && !in_force.any(|(frozen, _)| frozen == target)
}

/// A [`past_heading`], followed by the winning side's reason.
pub(super) fn past_decision(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> String {
    let decision = past_heading(names, action, vote);
    let title = (vote.status != ProposalStatus::Rejected).then(|| vote.title.as_str());
    match prevailing_reason(vote).or(title) {
        Some(reason) => format!(
            "{decision}: {}",
            in_quotes(&words::shortened(reason, REASON_CHARS))
        ),
        None => decision + ".",
    }
}

/// Explains what rejecting an open vote would do, for its ballot.
pub fn of_rejecting(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    now: Timestamp,
) -> String {
    let unchanged = unchanged(state, names, action, parameters, now);
    let is_approved = !approvals(state, names, action, parameters, now).is_empty();

    match action.grants() {
        Some((kind, terms)) if is_approved && names.is_for_terminal() => {
            let standings = Standings::of(state);
            let live = standings.live_grants(kind, &terms.subject, now.max(state.now));
            format!(
                "Rejecting does not stop {}, which keeps {}. To stop it: althing stop {} --reason TEXT",
                layout::name(state, &terms.subject),
                plural(live.count(), "grant"),
                layout::argument(state, &terms.subject)
            )
        }
        Some(_) if is_approved => {
            format!("Reject does not stop it: {unchanged} To stop it now, propose to revoke it.")
        }
        Some(_) if is_in_use(parameters) || is_running(state, action, parameters) => {
            "It is already in use. If it is rejected, its owner has to switch it off.".to_owned()
        }
        // On a page, the choice is called "Keep it".
        None if is_approved && !names.is_for_terminal() => {
            format!("If the group keeps it, {unchanged}")
        }
        _ => format!("If it is rejected, {unchanged}"),
    }
}

/// For a rejected or lapsed vote, says that the system is still approved, if an earlier grant is still live.
pub fn of_failure(
    state: &State,
    names: &Names<'_>,
    proposal: &ProposalState,
    now: Timestamp,
) -> Option<String> {
    let action = &proposal.content.action;
    if !matches!(Outcome::of(proposal), Outcome::Rejected | Outcome::Lapsed) {
        return None;
    }
    let ended_at = proposal.ended.as_ref()?.at;
    let parameters = &proposal.content.parameters;
    let has_outlived_it = approvals(state, names, action, parameters, now)
        .iter()
        .any(|(_, grant)| grant.granted_at <= ended_at);
    if !has_outlived_it {
        return None;
    }

    let unchanged = unchanged(state, names, action, parameters, now);
    // Omit "This vote stopped nothing" for a renewal or upgrade that lapsed, because nobody meant it to stop anything.
    if action.grants().is_some() && Outcome::of(proposal) == Outcome::Lapsed {
        return Some(unchanged);
    }
    Some(format!("This vote stopped nothing: {unchanged}"))
}

/// The live grants of the use or system that an action grants or revokes, the newest first.
fn approvals<'a>(
    state: &'a State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    now: Timestamp,
) -> Vec<(GrantId, &'a Grant)> {
    let (kind, subject) = match (action.grants(), action.revokes()) {
        (Some((kind, terms)), _) => (kind, &terms.subject),
        (_, Some((kind, terms))) => (kind, &terms.subject),
        _ => return Vec::new(),
    };

    let standings = Standings::of(state);
    let live = standings.live_grants(kind, subject, now.max(state.now));

    let is_whole = action
        .revokes()
        .is_some_and(|(_, terms)| terms.grant_id.is_none());
    let own = names
        .use_of(action, parameters, None)
        .map(|own| own.grants)
        .unwrap_or_default();

    live.rev()
        .filter(|grant| !grant.is_over() && (is_whole || own.contains(&grant.id)))
        .filter_map(|grant| Some((grant.id, state.grants.get(grant.id)?)))
        .collect()
}

/// Describes what stays as it is if the action is not adopted.
fn unchanged(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    now: Timestamp,
) -> String {
    // A vote on production is about production's approval, even if staging's is newer.
    let mut live = approvals(state, names, action, parameters, now);
    if let Some((_, terms)) = action.grants() {
        live.sort_by_key(|(id, grant)| {
            (
                !terms.replaces.contains(id),
                layout::limits(&grant.terms.scope) != layout::limits(&terms.scope),
            )
        });
    }
    if let Some(((id, closest), rest)) = live.split_first() {
        let end = match end_of(state, closest) {
            Some(end) => format!("until {}", names.moment(end)),
            None => "with no end date".to_owned(),
        };
        let others = match rest.len() {
            0 => String::new(),
            count => format!(
                ", and keeps {}",
                plural(count, &format!("other {}", names.grant_noun()))
            ),
        };
        let system = names.action(action, parameters, None);
        return format!(
            "{system} stays approved {}, {end}{others}.",
            names.extent(*id, &closest.terms.scope)
        );
    }
    if action.grants().is_some() {
        return format!(
            "{} gets no {} from this vote.",
            names.action(action, parameters, None),
            names.grant_noun()
        );
    }

    let name = |target: &FreezeTarget| match target {
        FreezeTarget::Everything => "everything".to_owned(),
        FreezeTarget::Subject(subject) => names.system(subject.as_str()),
    };
    match action {
        Action::EmergencyFreeze { .. } => {
            "this vote freezes nothing. Rejections can't prevent a freeze that gets enough approving votes."
                .to_owned()
        }
        Action::LiftFreeze { target } => {
            format!("{} stays frozen until the freeze runs out.", name(target))
        }
        Action::AddNode(_) => "they do not become a member.".to_owned(),
        Action::RemoveNode { .. } => "they stay a member.".to_owned(),
        Action::ReplaceKey { .. } => {
            "the old key keeps its vote, and the new one gets none.".to_owned()
        }
        Action::UpdatePolicy { .. } => "the current policy stays.".to_owned(),
        _ => "nothing changes.".to_owned(),
    }
}
