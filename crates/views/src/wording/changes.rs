//! Describes how a decision changes each grant, based on the decision's [`Consequences`].

use serde_json::{Map, Value};

use super::names::Names;
use super::reasons::in_quotes;
use super::versions::{revoked_grant, revoked_version};
use super::warnings::{Concern, Warnings, has_replicas};
use super::words::{self, listed};
use crate::layout::{self, duration};
use crate::model::inventory::short_name;
use crate::model::standing::covers;
use crate::model::stopped_work::EndingGrant;
use crate::model::versions::Version;
use crate::text;
use crate::text::plural;
use althing::authorization::{DenialCause, LocalDenial, Period};
use althing::internal::authorization::Standings;
use althing::internal::plan::only_retires;
use althing::internal::renewal::delegations;
use althing::plan::{Consequences, GrantChange};
use althing::rules::action::Matter;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, GrantTerms, State, Timestamp};

pub(super) fn allows(periods: &[Period], at: Timestamp) -> bool {
    periods.iter().any(|period| period.contains(at))
}

/// The end of the last period; `None` if it has no end, or if there are no periods.
pub(super) fn last_end(periods: &[Period]) -> Option<Timestamp> {
    periods.last()?.until
}

/// Whether a decision takes time away from a grant, rather than adding some.
fn is_loss(change: &GrantChange) -> bool {
    let starts = change.before.iter().map(|period| period.from);
    let mut instants = starts.chain(change.after.iter().filter_map(|period| period.until));
    instants.any(|at| allows(&change.before, at) && !allows(&change.after, at))
}

pub(super) fn sign(change: &GrantChange) -> char {
    if is_loss(change) { '-' } else { '+' }
}

/// Whether `new` allows everything that `old` did, immediately after the decision at `at`.
fn takes_over(new: &GrantChange, old: &GrantChange, at: Timestamp) -> bool {
    new.terms.subject == old.terms.subject
        && allows(&new.after, at)
        && covers(&new.terms.scope, &old.terms.scope)
}

/// The grant that a decision only extends: it keeps its scope, and gets neither a gap nor an earlier end.
pub(super) fn extended_grant(found: &Consequences) -> Option<&GrantChange> {
    let new = found.changes.iter().find(|change| change.grant.is_none())?;
    found.changes.iter().find(|old| {
        let is_longer = last_end(&old.before).is_some_and(|end| allows(&new.after, end));
        old.grant.is_some_and(|id| new.terms.replaces.contains(&id))
            && old.terms.scope == new.terms.scope
            && takes_over(new, old, found.decided_at)
            && is_longer
    })
}

pub(super) fn grant_name(
    names: &Names<'_>,
    kind: GrantKind,
    terms: &GrantTerms,
    id: Option<GrantId>,
) -> String {
    if names.is_for_terminal() {
        return layout::grant(names.state(), terms);
    }
    let system = holder_name(names, kind, terms, id);
    match terms.scope.is_unrestricted() {
        true => system,
        false => format!("{system} {}", words::limits(&terms.scope)),
    }
}

/// The use or the system that a grant is for.
pub(super) fn holder_name(
    names: &Names<'_>,
    kind: GrantKind,
    terms: &GrantTerms,
    id: Option<GrantId>,
) -> String {
    let subject = &terms.subject;
    let own = id.or(terms.replaces.first().copied()).filter(|id| {
        names
            .use_of_grant(*id)
            .is_some_and(|own| own.subject == *subject)
    });
    match own {
        Some(grant) => names.grant(grant),
        None if names.is_unambiguous(kind, subject) => names.system(subject.as_str()),
        // The terms alone don't say whether this is a different use, so don't give it an existing use's name.
        None => short_name(subject.as_str()).to_owned(),
    }
}

/// Says what becomes of one grant, as in "ends now". Times that depend on the decision are shown as
/// dates only if `decides_now` is set or the vote waits for its deadline.
pub(super) fn outcome(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    change: &GrantChange,
    found: &Consequences,
    decides_now: bool,
) -> String {
    let decided_at = found.decided_at;
    let noun = names.grant_noun();
    if let Some(effect) = through_other_vote(state, names, action, change, decided_at) {
        return effect;
    }

    let when = if decides_now {
        "now".to_owned()
    } else if found.waits {
        format!("on {}", names.moment(decided_at))
    } else {
        "at the decision".to_owned()
    };
    let is_dated = decides_now || found.waits;
    let end = match (
        change.after.last().and_then(|last| last.until),
        change.terms.duration_seconds,
    ) {
        (Some(end), Some(length)) if !is_dated && end == decided_at.saturating_add(length) => {
            match change.after.first() {
                // The old end is shown as a date, so the new one has to be comparable with it.
                Some(first) if first.from == decided_at && !change.terms.replaces.is_empty() => {
                    let earliest = names.moment(end);
                    format!("for {}, until {earliest} or later", duration(length))
                }
                Some(first) if first.from == decided_at => {
                    format!("for {} from the decision", duration(length))
                }
                _ => format!("until {} after the decision", duration(length)),
            }
        }
        (Some(end), _) => format!("until {}", names.moment(end)),
        (None, _) => "with no end date".to_owned(),
    };

    match (change.after.first(), action) {
        (None, _) if change.grant.is_none() => "allows nothing".to_owned(),
        (None, Action::EmergencyFreeze { .. }) => format!("frozen until its {noun} expires"),
        (None, _)
            if found
                .changes
                .iter()
                .any(|new| new.grant.is_none() && takes_over(new, change, decided_at)) =>
        {
            let term = match last_end(&change.before) {
                Some(end) => format!("runs until {}", names.moment(end)),
                None => "has no end date".to_owned(),
            };
            format!("the old {noun}, which {term}, is replaced {when}")
        }
        (None, _) => {
            let mut others = found.unchanged.iter();
            let other =
                others.find(|it| it.kind == change.kind && takes_over(it, change, decided_at));
            match other.and_then(|other| other.grant) {
                Some(other) if !names.needs_id(other) => {
                    format!("one {noun} ends {when}, but another still allows it")
                }
                Some(other) => format!(
                    "one {noun} ends {when}, but {} still allows it",
                    other.short()
                ),
                None => format!("ends {when}"),
            }
        }
        // A terminal shows the freeze's length directly above.
        (Some(_), Action::EmergencyFreeze { .. }) if !decides_now && names.is_for_terminal() => {
            "frozen".to_owned()
        }
        (
            Some(_),
            Action::EmergencyFreeze {
                duration_seconds, ..
            },
        ) if !decides_now => {
            format!(
                "frozen for {} from the decision",
                duration(*duration_seconds)
            )
        }
        (Some(first), Action::EmergencyFreeze { .. }) => {
            format!("frozen until {}", names.moment(first.from))
        }
        (Some(first), _) if first.from > decided_at || found.waits => {
            format!("allowed from {}, {end}", names.moment(first.from))
        }
        (Some(_), _) => format!("allowed {end}"),
    }
}

/// A difference that arises because the decision changes the outcome of another open vote.
fn through_other_vote(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    change: &GrantChange,
    decided_at: Timestamp,
) -> Option<String> {
    let id = change.grant?;
    let start = change.before.first()?.from;
    if state.grants.get(id).is_none() && start > decided_at && change.after.is_empty() {
        return Some(format!(
            "vote {} would allow it from {}, but has no effect after this decision",
            id.short(),
            names.moment(start)
        ));
    }

    // A decision on the members or the policy ends no grant itself.
    if action.matter() != Matter::Order || change.after.is_empty() {
        return None;
    }
    let term = |periods: &[Period]| match last_end(periods) {
        Some(end) => format!("until {}", names.moment(end)),
        None => "with no end date".to_owned(),
    };
    Some(format!(
        "{} {} runs {} instead of {}",
        names.grant_noun(),
        id.short(),
        term(&change.after),
        term(&change.before)
    ))
}

/// Warnings for consequences that differ from what the terms suggest.
pub(super) fn warnings(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    found: &Consequences,
) -> Vec<String> {
    if let Some(code) = &found.failure {
        let when = if found.waits { " at its deadline" } else { "" };
        return vec![format!(
            "This can no longer be carried out{when}, whatever the votes ({}).",
            if names.is_for_people() {
                text::failure(code)
            } else {
                code
            }
        )];
    }

    let mut sentences = Vec::new();
    if let Some(new) = found.changes.iter().find(|change| change.grant.is_none()) {
        sentences.extend(
            new.denials
                .iter()
                .filter_map(|cause| obstacle(names, new, cause)),
        );
        if new.after.is_empty() && sentences.is_empty() {
            sentences.push("This would end before it starts, and so allow nothing. A duration runs from the decision.".to_owned());
        }
        sentences.extend(
            found
                .changes
                .iter()
                .filter_map(|old| shortening(state, names, new, old)),
        );
        sentences.extend(overlap(state, names, action, parameters, new, found));
    } else if action.revokes().is_some() {
        sentences.extend(survivors(names, action, found));
    } else if let Action::LiftFreeze { .. } = action {
        for change in found.changes.iter().chain(&found.unchanged) {
            sentences.extend(
                change
                    .denials
                    .iter()
                    .filter_map(|cause| obstacle(names, change, cause)),
            );
        }
    }

    sentences.extend(stopped_delegates(names, action, found));
    let superseded = found
        .superseded
        .iter()
        .filter_map(|id| state.proposals.get(*id));
    if let Some(votes) = listed(superseded.map(|vote| cited(names, vote))) {
        sentences.push(match action.matter() {
            // An older vote on the members or the policy has an earlier deadline. If both votes run until their
            // deadlines, the older one is decided first, so the sentence has to say "if".
            Matter::Order => format!("If this passes first, it ends the voting on {votes}."),
            _ => format!("Passing this also ends the voting on {votes}."),
        });
    }
    sentences.dedup();
    sentences
}

/// Refers to another vote by title and id. A terminal quotes titles on separate lines, so it gets only the id.
fn cited(names: &Names<'_>, vote: &ProposalState) -> String {
    if names.is_for_terminal() {
        return vote.id.short();
    }
    let title = in_quotes(vote.content.title.as_str());
    format!("{title} ({})", vote.id.short())
}

/// Explains why a grant would still be denied after a decision that is meant to allow it.
fn obstacle(names: &Names<'_>, change: &GrantChange, cause: &DenialCause) -> Option<String> {
    let holder = names.system(cause.subject.as_str());
    let until = cause.until.map(|at| names.moment(at)).unwrap_or_default();
    Some(match (cause.local, cause.reason) {
        (Some(LocalDenial::Blocked), _) => format!(
            "{holder} is blocked at this installation, which denies it until the operator unblocks it."
        ),
        (_, CheckReason::Frozen) => {
            format!(
                "{holder} is frozen until {until}, so this allows nothing before then unless the group lifts that freeze."
            )
        }
        (Some(_), _) => {
            format!("A revocation of {holder} is not in the ledger yet, and denies this here.")
        }
        (None, CheckReason::Revoked | CheckReason::Expired)
            if change.kind == GrantKind::Delegation =>
        {
            format!(
                "The {} that this is delegated from has ended, so this allows nothing.",
                names.grant_noun()
            )
        }
        _ => return None,
    })
}

/// Whether `old` is replaced by `new`, and no grant allows all of its work right after the decision.
fn is_interrupted(new: &GrantChange, old: &GrantChange, found: &Consequences) -> bool {
    let at = found.decided_at;
    let mut remaining = found.unchanged.iter().chain([new]);
    old.grant.is_some_and(|id| new.terms.replaces.contains(&id))
        && allows(&old.before, at)
        && !remaining.any(|other| takes_over(other, old, at))
}

/// Whether `new` goes on allowing some of what `old` did, for the same files.
fn is_narrowed(new: &GrantChange, old: &GrantChange, at: Timestamp) -> bool {
    let old_files = old.terms.scope.artifact_digests();
    new.terms.subject == old.terms.subject
        && allows(&new.after, at)
        && new.terms.scope.overlaps(&old.terms.scope)
        && old_files.is_subset(&new.terms.scope.artifact_digests())
}

/// Whether a revocation ends the grant `id`, and no other grant allows the same.
fn is_stopped(id: GrantId, found: &Consequences) -> bool {
    let is_taken_over = |old| {
        let mut others = found.unchanged.iter();
        others.any(|other| takes_over(other, old, found.decided_at))
    };
    let mut changes = found.changes.iter();
    changes.any(|old| old.grant == Some(id) && !is_taken_over(old))
}

/// The single grants that a decision ends with all of their work.
pub fn ending_grants(state: &State, action: &Action, found: &Consequences) -> Vec<EndingGrant> {
    let at = found.decided_at;
    let mut ending = Vec::new();
    if let Some((id, _)) = revoked_grant(state, action)
        && is_stopped(id, found)
    {
        let is_routine = false;
        ending.push(EndingGrant { id, is_routine });
    }
    if let Some(new) = found.changes.iter().find(|change| change.grant.is_none()) {
        for old in &found.changes {
            if let Some(id) = old.grant
                && is_interrupted(new, old, found)
                && !is_narrowed(new, old, at)
            {
                let is_routine = allows(&new.after, at) && only_retires(state, &new.terms, id);
                ending.push(EndingGrant { id, is_routine });
            }
        }
    }
    ending
}

/// Warns of each replaced grant whose work no other grant allows right after the decision.
pub(super) fn add_interruptions(list: &mut Warnings, names: &Names<'_>, found: &Consequences) {
    let Some(new) = found.changes.iter().find(|change| change.grant.is_none()) else {
        return;
    };
    for old in &found.changes {
        add_interruption(list, names, new, old, found);
    }
}

/// Warns a group with several servers that a revoked version stops at all of them. "Nobody uses it" is easily said, and
/// only the members' lists can bear that out.
pub(super) fn add_revoked_version(
    list: &mut Warnings,
    names: &Names<'_>,
    action: &Action,
    found: &Consequences,
) {
    let state = names.state();
    let Some((id, grant)) = revoked_version(state, action) else {
        return;
    };
    if !is_stopped(id, found) || !has_replicas(state) {
        return;
    }

    let limits = grant.terms.scope.without_version();
    let has_alternative = found
        .unchanged
        .iter()
        .any(|other| other.terms.scope.without_version().overlaps(&limits));
    if !has_alternative && !found.unchanged.is_empty() {
        let text = format!("No version stays approved {}.", words::limits(&limits));
        list.add(Concern::Outage, [text]);
    }
    let text = "This version stops at the deciding vote, wherever it runs.";
    list.add_outage(id, text.to_owned());
}

/// An older version gets this warning too, because somebody may have rolled back to it.
fn add_interruption(
    list: &mut Warnings,
    names: &Names<'_>,
    new: &GrantChange,
    old: &GrantChange,
    found: &Consequences,
) {
    let Some(id) = old.grant else {
        return;
    };
    let at = found.decided_at;
    if !is_interrupted(new, old, found) {
        return;
    }

    let system = names.system(old.terms.subject.as_str());
    let limits = names.extent(id, &old.terms.scope);
    let noun = names.grant_noun();
    let when = if found.waits {
        format!("on {}", names.moment(at))
    } else {
        "at the deciding vote".to_owned()
    };

    if is_narrowed(new, old, at) {
        // A check need not state an amount, but has to state every key that lists values.
        let has_new_key = new.terms.scope.dimensions().any(|(key, _)| {
            !new.terms.scope.values_of(key.as_str()).is_empty()
                && old.terms.scope.values_of(key.as_str()).is_empty()
        });
        let programs = if has_new_key && names.may_have_software() {
            ", and in programs that do not state them in their checks"
        } else {
            ""
        };
        let text = format!(
            "Today {system} may run {limits}. {}, it stops wherever the new limits are not met{programs}.{}",
            words::capitalized(&when),
            unlimited_versions(names, id, found).unwrap_or_default()
        );
        // Only some of the grant's work stops, so a warning about work here can't stand for this one.
        list.add(Concern::Outage, [text]);
        return;
    }

    let version = names.label(&old.terms).after(&system);
    let gap = match new.after.first() {
        Some(first) if first.from > at => {
            format!(
                " The new {noun} begins only on {}.",
                names.moment(first.from)
            )
        }
        _ => String::new(),
    };
    let reason = if only_retires(names.state(), &new.terms, id) {
        "If that is still in use"
    } else {
        "To avoid an outage there"
    };
    let text = format!(
        "{version} stops {when}, wherever it runs.{gap} {reason}, don't replace that {noun}."
    );
    list.add_outage(id, text);
}

/// A limit sounds as if it applied to the whole use, but its other versions keep their own grants.
fn unlimited_versions(names: &Names<'_>, limited: GrantId, found: &Consequences) -> Option<String> {
    let own = names.use_of_grant(limited)?;
    let others = found.unchanged.iter().filter(|other| {
        other.grant.is_some_and(|id| own.grants.contains(&id))
            && Version::of(&other.terms.scope).is_stated()
            && allows(&other.after, found.decided_at)
    });
    let count = others.count();
    let noun = format!("other {}", names.grant_noun());
    (count > 0).then(|| format!(" This does not limit its {}.", plural(count, &noun)))
}

/// Warns if a renewal ends earlier than the old grant. A renewal sounds like more time, but its duration counts from
/// the decision, which also ends the old grant.
fn shortening(
    state: &State,
    names: &Names<'_>,
    new: &GrantChange,
    old: &GrantChange,
) -> Option<String> {
    // Whoever narrows a grant and names its end has chosen that date.
    let is_deliberate =
        new.terms.expires_at.is_some() && !covers(&new.terms.scope, &old.terms.scope);
    let is_renewed = new.terms.replaces.contains(&old.grant?)
        && new.terms.subject == old.terms.subject
        && !only_retires(state, &new.terms, old.grant?);
    let new_end = last_end(&new.after)?;
    let old_end = old.before.last()?.until;
    let is_same_delegation =
        new.kind == GrantKind::Delegation && new.terms.scope == old.terms.scope;
    if is_renewed && is_same_delegation && old_end == Some(new_end) {
        return Some(format!(
            "This adds no time, because the delegation ends with its parent, on {}.",
            names.moment(new_end)
        ));
    }
    if !is_renewed || is_deliberate || old_end.is_some_and(|old_end| old_end <= new_end) {
        return None;
    }

    let today = match old_end {
        Some(end) => format!("runs until {}", names.moment(end)),
        None => "has no end date".to_owned(),
    };
    let when = match new.terms.duration_seconds {
        Some(_) => "as early as",
        None => "on",
    };
    Some(format!(
        "This shortens the {}. Today it {today}, and it would end {when} {}. To keep that time, propose a later end.",
        names.grant_noun(),
        names.moment(new_end)
    ))
}

/// Warns that an overlapping grant stays in force. Grants add up, which surprises anyone who expects a narrower grant
/// to overwrite the old one. Nobody expects that of another use's grant, so only grants of the same use are named.
fn overlap(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    parameters: &Map<String, Value>,
    new: &GrantChange,
    found: &Consequences,
) -> Option<String> {
    if found.unchanged.is_empty() {
        return None;
    }

    let own = names.use_of(action, parameters, None)?;
    let scope = &new.terms.scope;
    let old = found.unchanged.iter().rfind(|old| {
        let is_narrower = old.terms.scope.is_within(scope) && old.terms.scope != *scope;
        let is_issued = old
            .grant
            .is_some_and(|id| state.grants.stands(id) && own.grants.contains(&id));
        is_issued && old.kind == new.kind && old.terms.scope.overlaps(scope) && !is_narrower
    })?;
    // Replacing it would stop its delegates.
    if !delegations(state, old.grant?, found.decided_at).is_empty() {
        return None;
    }

    Some(format!(
        "Unless this one replaces it, {} stays in force.",
        names.the_grant(old.grant?)
    ))
}

/// Names the grants that survive a revocation. A revocation sounds as if its subject stopped, but it ends only one
/// grant, or the grants of one kind.
fn survivors(names: &Names<'_>, action: &Action, found: &Consequences) -> Option<String> {
    let (kind, terms) = action.revokes()?;
    let system = names.system(terms.subject.as_str());
    if let Some(other) = found
        .unchanged
        .iter()
        .map(|grant| grant.kind)
        .find(|other| *other != kind)
    {
        return Some(format!(
            "This does not end the {other} {} of {system}. To end that, propose to revoke the {other}.",
            names.grant_noun()
        ));
    }
    let extent = |grant: &GrantChange| match grant.grant {
        Some(id) => names.extent(id, &grant.terms.scope),
        None => words::limits(&grant.terms.scope),
    };
    if names.is_for_terminal() || !names.uses(kind, &terms.subject).are_several() {
        let mut others = Vec::from_iter(&found.unchanged);
        if let Some((_, revoked)) = revoked_grant(names.state(), action) {
            let scope = &revoked.terms.scope;
            let version = Version::of(scope);
            let is_same = |other: &&GrantChange| {
                version.is_stated() && Version::of(&other.terms.scope) == version
            };
            // A member who reads which version ends expects the other versions to stay, but not that version itself.
            if names.is_for_terminal() || (names.is_for_people() && version.is_stated()) {
                others.retain(|other| is_same(other) || other.terms.scope.overlaps(scope));
                if others.iter().all(is_same) {
                    // The label has been shown, so only the limits are news.
                    let limits = others
                        .iter()
                        .map(|it| words::limits(&it.terms.scope.without_version()));
                    return Some(format!(
                        "The same version stays approved {}.",
                        listed(limits)?
                    ));
                }
            }
        }
        let limits = listed(others.into_iter().map(extent))?;
        return Some(format!("{system} stays approved {limits}."));
    }

    let others = found.unchanged.iter().map(|grant| {
        let Some(other) = grant.grant.and_then(|id| names.use_of_grant(id)) else {
            return extent(grant);
        };
        let name = words::shortened(other.name(), 60);
        match words::shortened(&other.facts.owner, 60).as_str() {
            "" => format!("as {name} ({})", extent(grant)),
            owner => format!("as {name} (owned by {owner}, {})", extent(grant)),
        }
    });
    Some(format!("{system} stays approved {}.", listed(others)?))
}

fn stopped_delegates(names: &Names<'_>, action: &Action, found: &Consequences) -> Option<String> {
    let own = action.subject()?;
    if own == "*" {
        return None;
    }
    let stopped = found.changes.iter().filter(|change| {
        change.kind == GrantKind::Delegation
            && change.terms.subject.as_str() != own
            && is_loss(change)
    });
    let delegates = listed(stopped.map(|change| names.system(change.terms.subject.as_str())))?;
    Some(match action.grants() {
        Some(_) => format!(
            "Delegations from the replaced {} stop at the deciding vote, until they are renewed too: {delegates}.",
            names.grant_noun()
        ),
        None => format!("This also stops those who act under its delegations: {delegates}."),
    })
}

/// Warns if a replaced grant expires before the vote's deadline, unless another grant or vote covers that gap.
pub(super) fn gap(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    now: Timestamp,
    deadline: Timestamp,
) -> Option<String> {
    let (_, terms) = action.grants()?;
    let ends = terms.replaces.iter().filter_map(|id| {
        if only_retires(state, terms, *id) {
            return None;
        }
        let future = state.forecast([&state.grants.get(*id)?.terms.subject]);
        end_with_successors(&future, *id, now, deadline)
    });
    let end = ends.min()?;
    Some(format!(
        "The old {} ends on {}, before this vote does. Unless enough members approve to decide it early, there is a gap.",
        names.grant_noun(),
        names.moment(end)
    ))
}

/// When the permission that a grant gives runs out, after following any grants that take its place without a gap.
/// `None` unless that happens between `now` and `deadline`.
fn end_with_successors(
    future: &State,
    mut id: GrantId,
    now: Timestamp,
    deadline: Timestamp,
) -> Option<Timestamp> {
    let standings = Standings::of(future);
    let mut end = last_end(&standings.periods(id, now))?;

    while end < deadline {
        let old = future.grants.get(id)?;
        let takes_its_place = |other: &&GrantId| {
            future.grants.get(**other).is_some_and(|new| {
                let is_alike =
                    new.terms.replaces.contains(&id) || covers(&new.terms.scope, &old.terms.scope);
                is_alike && allows(&standings.periods(**other, end), end)
            })
        };
        let mut others = future.grants.of(old.kind, &old.terms.subject).iter();
        let Some(successor) = others.find(takes_its_place) else {
            return Some(end);
        };
        id = *successor;
        end = last_end(&standings.periods(id, end))?;
    }
    None
}
