//! The words for an open stop, which every channel shows in place of the votes behind it.

use super::advice::Advice;
use super::names::Names;
use super::offers::deed;
use super::suggested_titles::{is_suggested, names_on_pages};
use super::words::{joined, listed};
use crate::SettledState;
use crate::layout;
use althing::internal::offers::{OpenStop, StopPart};
use althing::plan::Prospect;
use althing::rules::action::FreezeTarget;
use althing::{Decision, NodeId, State};

/// The most reasons that are shown for a stop, and the most against it. The votes' own pages have them all.
const REASONS: usize = 3;

/// "ada and bo want to stop triage"
pub fn headline(names: &Names<'_>, stop: &OpenStop) -> String {
    let people = listed(stop.approvers.iter().map(|member| names.person(*member)));
    let want = if stop.approvers.len() == 1 {
        "wants"
    } else {
        "want"
    };
    let deed = match stop.parts.first() {
        Some(freeze) if stop.is_freeze_only() => deed(names, &freeze.action),
        _ => format!("stop {}", names.target(&stop.target)),
    };
    format!("{} {want} to {deed}", people.unwrap_or_default())
}

/// "Not stopped yet. Freezing it needs one more approval, from bo or cy."
pub fn progress(state: &SettledState<'_>, names: &Names<'_>, stop: &OpenStop) -> String {
    let pending = state.denials.iter().flat_map(|here| here.pending());
    let is_summed = pending.into_iter().any(|it| stop.has_vote(it.proposal));
    let mut sentences = vec![match (is_summed, stop.is_frozen) {
        (true, _) => "Stopped here, because identical votes add up, but other members may still allow it.",
        (_, true) if stop.is_freeze_only() => "The freeze is not extended yet.",
        (_, true) => "Frozen, but not revoked yet.",
        _ => "Not stopped yet.",
    }
    .to_owned()];

    let mut parts = stop.parts.iter();
    let freeze = parts.clone().find(|part| part.action.revokes().is_none());
    let revocation = parts.find(|part| part.action.revokes().is_some());
    // Approvals that would revoke it make the freeze needless.
    if let Some(freeze) = freeze
        && revocation.is_none_or(|revocation| revocation.prospect != freeze.prospect)
    {
        sentences.push(needs(names, "Freezing", freeze, stop));
    }
    sentences.extend(revocation.map(|part| needs(names, "Revoking", part, stop)));
    sentences.join(" ")
}

fn needs(names: &Names<'_>, doing: &str, part: &StopPart, stop: &OpenStop) -> String {
    let Prospect::NeedsMore { approvals, from } = &part.prospect else {
        return format!("{doing} it can't pass unless members change their votes.");
    };
    // Those who have objected are named only if the others are too few.
    let mut willing = from.clone();
    willing.retain(|member| stop.awaited.contains(member));
    let from = match approvals {
        Some(count) if willing.len() >= *count => &willing,
        _ => from,
    };
    let count = match approvals {
        Some(1) => "one more approval".to_owned(),
        Some(count) => format!("{count} more approvals"),
        None => "more approvals".to_owned(),
    };
    let joint = if *approvals == Some(from.len()) {
        "and"
    } else {
        "or"
    };
    let people = joined(from.iter().map(|member| names.person(*member)), joint);
    format!(
        "{doing} it needs {count}, from {}.",
        people.unwrap_or_default()
    )
}

/// What a member has said for or against a stop. Nobody has verified it, so it has to be quoted.
#[derive(PartialEq, Eq)]
pub struct StopReason<'a> {
    pub member: NodeId,
    pub is_against: bool,
    /// It is empty only for a rejection.
    pub words: &'a str,
}

impl StopReason<'_> {
    /// "ada", or "bo rejects"
    pub fn speaker(&self, names: &Names<'_>) -> String {
        let person = names.person(self.member);
        if self.is_against {
            return format!("{person} rejects");
        }
        person
    }
}

/// The first reasons for the stop, and then the first rejections. A member often gives one reason on several votes.
pub fn reasons<'a>(names: &Names<'_>, stop: &'a OpenStop) -> Vec<StopReason<'a>> {
    let system = names_on_pages(names, &stop.target.to_string());
    let mut said = Vec::new();
    for vote in &stop.votes {
        if !is_suggested(vote.title.as_str(), &system) {
            said.push((vote.proposer, Decision::Approve, vote.title.as_str()));
        }
        said.push((vote.proposer, Decision::Approve, vote.description.as_str()));
        for comment in &vote.comments {
            said.push((comment.member, comment.decision, comment.reason.as_str()));
        }
    }

    let mut reasons = Vec::<StopReason<'_>>::new();
    for (member, decision, words) in said {
        let reason = StopReason {
            member,
            is_against: decision == Decision::Reject,
            words: words.trim(),
        };
        let says_something =
            reason.is_against || decision == Decision::Approve && !reason.words.is_empty();
        let same_side = reasons
            .iter()
            .filter(|it| it.is_against == reason.is_against);
        if says_something && same_side.count() < REASONS && !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
    reasons.sort_by_key(|reason| reason.is_against);
    reasons
}

/// The one command that joins a stop.
pub fn advice(state: &State, stop: &OpenStop) -> Advice {
    Advice::new(
        "To join the stop",
        command(state, &stop.target, stop.is_freeze_only()),
    )
}

/// What `reader` can do about a stop: join it or object, or else pass the command on.
pub fn advice_for(state: &State, stop: &OpenStop, reader: Option<NodeId>) -> Vec<Advice> {
    let join = advice(state, stop);
    if let Some(reader) = reader.filter(|reader| !stop.awaited.contains(reader)) {
        let has_approved = stop.approvers.contains(&reader);
        let passed_on = Advice::new("Call the others now. They run", join.command);
        return Vec::from_iter(has_approved.then_some(passed_on));
    }
    let name = match &stop.target {
        FreezeTarget::Subject(subject) => layout::argument(state, subject),
        FreezeTarget::Everything => "'*'".to_owned(),
    };
    let object = format!("althing vote {name} reject --reason TEXT");
    vec![join, Advice::new("To object", object)]
}

/// The command that stops or only freezes a target.
pub fn command(state: &State, target: &FreezeTarget, is_freeze_only: bool) -> String {
    let FreezeTarget::Subject(subject) = target else {
        return "althing stop '*' --reason TEXT".to_owned();
    };
    let option = if is_freeze_only { " --freeze" } else { "" };
    format!(
        "althing stop {}{option} --reason TEXT",
        layout::argument(state, subject)
    )
}
