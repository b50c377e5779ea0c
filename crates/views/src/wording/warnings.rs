//! The warnings about a proposal. [`Warnings`] is the list that every channel shows. This file words those that a
//! forecast of the vote's consequences does not reveal, such as about revoked files.

mod list;

use std::collections::BTreeSet;

use super::names::Names;
use super::policy;
use super::reasons::in_quotes;
use super::words::{self, ARTIFACT};
use crate::model::review;
use crate::model::versions::Version;
use althing::internal::format::duration;
use althing::internal::guards::{has_own_server, is_misfiled};
use althing::plan::WiderVote;
use althing::rules::preview::percent;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantTerms, Policy, ProposalId, Scope, State, Timestamp};

pub(crate) use list::ProposedTerms;
pub use list::{Concern, Warning, Warnings};

/// Warns that an action allows or ends more than it seems to.
fn reach(state: &State, names: &Names<'_>, action: &Action, at: Timestamp) -> Vec<String> {
    if let Some((kind, terms)) = action.grants() {
        if is_misfiled(kind, &terms.subject) {
            return vec![format!(
                "{} does not match the name {}, so this can't be approved.",
                action.kind(),
                terms.subject
            )];
        }
        let found = [
            revived(state, names, terms),
            escaped_revocation(state, names, terms),
            widened(state, names, action),
            dropped_end(state, names, terms),
            dropped_freshness(state, names, terms),
        ];
        return found.into_iter().flatten().collect();
    }

    // The effect names the uses that end, but not the approvals of a single use.
    if let Some((kind, terms)) = action.revokes()
        && terms.grant_id.is_none()
        && !names.is_for_terminal()
        && let [only] = names.uses(kind, &terms.subject).all()
        && let ended @ [_, _, ..] = &only.approvals_of_kind(state, kind, at)[..]
    {
        let extents = ended
            .iter()
            .filter_map(|id| Some(names.extent(*id, &state.grants.get(*id)?.terms.scope)));
        return Vec::from_iter(
            super::words::listed(extents).map(|all| format!("This ends what is approved {all}.")),
        );
    }
    Vec::new()
}

/// The risks that apply to every action of this kind.
fn background(state: &State, names: &Names<'_>, action: &Action) -> Vec<String> {
    match action {
        Action::UpdatePolicy { policy } => evasions(policy),
        _ if names.is_for_terminal() || has_replicas(state) => {
            Vec::from_iter(replica_warning(state, action))
        }
        _ => Vec::new(),
    }
}

/// Whether the host has an address for replicas, and another member has a server that could be one.
pub fn has_replicas(state: &State) -> bool {
    let mut others = state
        .members
        .iter()
        .filter(|(node, _)| *node != state.host.node);
    state.host.url.is_some() && others.any(|(node, _)| has_own_server(state, node))
}

/// Names another vote. A terminal shows it with its effect, and quotes its title on a line of its own.
pub(super) fn other_vote(state: &State, names: &Names<'_>, id: ProposalId) -> String {
    match state.proposals.get(id) {
        Some(vote) if !names.is_for_terminal() => format!(
            "vote {} ({}, by {})",
            id.short(),
            in_quotes(vote.content.title.as_str()),
            names.person(vote.content.proposer)
        ),
        _ => format!("vote {}", id.short()),
    }
}

/// Warns the voters on a stop that a later decision speaks against it.
pub(super) fn opposed(names: &Names<'_>, decision: &ProposalState) -> String {
    let action = &decision.content.action;
    let revoked = action.revokes().and_then(|(_, terms)| terms.grant_id);
    let deed = match (action, revoked) {
        (Action::LiftFreeze { target }, _) => {
            format!("lifted the freeze on {}", names.target(target))
        }
        (_, Some(grant)) => format!("chose to revoke only {}", names.the_grant(grant)),
        (_, None) => format!("passed {}", names.the_grant(decision.id)),
    };
    let at = decision
        .ended
        .as_ref()
        .map_or(decision.deadline, |end| end.at);
    format!(
        "The group {deed} at {}, after this was proposed, so the others may no longer want this.",
        names.moment(at)
    )
}

pub(super) fn wider_vote(names: &Names<'_>, vote: &str, wider: &WiderVote) -> String {
    let outlook = match wider.passes_at {
        Some(at) => format!(
            "It passes on {} unless enough members reject it.",
            names.moment(at)
        ),
        None => "It is not going to pass without more approvals.".to_owned(),
    };
    let vote = words::capitalized(vote);
    format!("{vote} would allow more than this, and stays open. {outlook}")
}

/// Warns if a new name resembles a known one, because a misspelled name would create a separate system.
pub(super) fn similar_name(state: &State, names: &Names<'_>, action: &Action) -> Option<String> {
    let subject = action.subject().and_then(|subject| subject.parse().ok());
    let near = subject.and_then(|subject| althing::rules::names::suggestion(state, &subject))?;
    Some(format!(
        "This name is new. The group already knows a similar one: {}",
        names.identifier(near.as_str())
    ))
}

/// Warns about requirements that can be avoided by proposing a grant of another kind.
pub fn evasions(policy: &Policy) -> Vec<String> {
    let mut found = Vec::new();
    for requirement in &policy.requirements {
        if let Some(kinds) = policy::kinds(|kind| !requirement.kinds.contains(kind)) {
            found.push(format!(
                "The requirement {} does not apply to {kinds}. A system whose name does not show its kind could avoid \
                 it by being proposed as one of those. To prevent that, list every kind.",
                requirement.name
            ));
        }
    }
    found
}

/// Warns if a grant allows more than an existing one. It is easy to leave out a limit when renewing a grant.
fn widened(state: &State, names: &Names<'_>, action: &Action) -> Option<String> {
    let (kind, terms) = action.grants()?;
    let standing = state.grants.standing(kind, &terms.subject);
    let scopes = standing.filter_map(|id| Some((id, &state.grants.get(id)?.terms.scope)));
    let narrower = scopes.filter(|(id, old)| {
        let is_wider = !terms.scope.is_within(old) && !is_other_version(old, &terms.scope);
        is_wider && (terms.replaces.contains(id) || old.is_within(&terms.scope))
    });
    let (id, old) = narrower.last()?;
    let mut warning = format!("This allows more than {}.", names.the_grant(id));

    // A changed limit is deliberate, and may well come from a renewal. Only one that is left out needs advice.
    let is_stated = |key| terms.scope.dimensions().any(|(stated, _)| stated == key);
    if !old.dimensions().all(|(key, _)| is_stated(key)) {
        warning += &format!(" To keep its limits, {}", renew_instead(names, id, terms));
    }
    Some(warning)
}

/// Warns if a grant without an end date replaces one that has an end date. A replacement inherits no terms.
fn dropped_end(state: &State, names: &Names<'_>, terms: &GrantTerms) -> Option<String> {
    if terms.expires_at.is_some() || terms.duration_seconds.is_some() {
        return None;
    }
    let mut replaced = terms.replaces.iter().filter(|id| state.grants.stands(**id));
    let (id, end) = replaced.find_map(|id| Some((*id, state.grants.get(*id)?.expires_at?)))?;
    Some(format!(
        "This has no end date, but the {} that it replaces ends on {}. To keep its term, {}",
        names.grant_noun(),
        names.moment(end),
        renew_instead(names, id, terms)
    ))
}

/// Warns if a grant replaces one that required more recent checks.
fn dropped_freshness(state: &State, names: &Names<'_>, terms: &GrantTerms) -> Option<String> {
    let replaced = terms.replaces.iter().filter(|id| state.grants.stands(**id));
    let ages = replaced.filter_map(|id| state.grants.get(*id)?.terms.fresh_within);
    let old = ages.min()?;
    if terms.fresh_within.is_some_and(|new| new <= old) {
        return None;
    }
    Some(format!(
        "The {} that this replaces limits the age of a check to {}, and this does not.",
        names.grant_noun(),
        duration(old)
    ))
}

fn renew_instead(names: &Names<'_>, grant: GrantId, terms: &GrantTerms) -> String {
    let new = Version::of(&terms.scope);
    let old = names.state().grants.get(grant);
    // A renewal would keep the old version.
    if new.is_stated() && old.is_some_and(|old| Version::of(&old.terms.scope) != new) {
        "the proposal has to state that too.".to_owned()
    } else if names.is_for_terminal() {
        let id = grant.short();
        format!(
            "repeat the old options here, or run `althing propose renew {id}` instead, which ends that grant at the deciding vote."
        )
    } else {
        "renew it instead.".to_owned()
    }
}

/// Warns that removing a member stops the systems on their machines. A former member's machines can't learn of a stop,
/// so they allow nothing.
fn stopped_machines(state: &State, names: &Names<'_>, action: &Action) -> Option<String> {
    let Action::RemoveNode { node } = action else {
        return None;
    };
    if !has_own_server(state, *node) || !names.may_have_software() {
        return None;
    }
    // The host's own directory stays current for as long as it writes the ledger.
    let when = if state.host.node == *node {
        ", once another member is the host"
    } else {
        ""
    };
    Some(format!(
        "Removing {} stops every model and agent that Althing governs on that member's machines{when}. Move those that the group needs to another member first.",
        names.person(*node)
    ))
}

/// Whether two scopes differ only in their version or model files.
fn is_other_version(old: &Scope, new: &Scope) -> bool {
    let mut pairs = old.dimensions().zip(new.dimensions());
    old.dimensions().count() == new.dimensions().count()
        && old.artifact_digests().is_disjoint(&new.artifact_digests())
        && pairs.all(|(old, new)| {
            old == new || (old.0 == new.0 && [ARTIFACT, "version"].contains(&old.0.as_str()))
        })
}

/// Warns if a grant that these terms replace has already ended. That can happen while a renewal is open, and passing
/// the renewal then allows again what the group has stopped.
fn revived(state: &State, names: &Names<'_>, terms: &GrantTerms) -> Option<String> {
    let is_own = |by| state.grants.get(by).is_some_and(|by| by.terms == *terms);
    let has_ended = |id: &&GrantId| {
        let ended = state.grants.get(**id).and_then(|old| old.ended);
        ended.is_some_and(|(by, _)| !is_own(by))
    };
    let old = terms.replaces.iter().find(has_ended)?;
    let (by, _) = state.grants.get(*old)?.ended?;
    let (noun, short) = (names.grant_noun(), old.short());
    Some(
        if state.grants.get(by).is_some_and(|it| it.ended.is_none()) {
            let by = by.short();
            format!(
                "The {noun} {short} has already been replaced by {by}. Passing this adds another {noun}, and does not end {by}."
            )
        } else {
            let how = if state.grants.revoked_by(*old).is_some() {
                "revoked"
            } else {
                "replaced by one that has ended too"
            };
            format!(
                "The {noun} {short} has already been {how}. Passing this gives a new {noun} in its place."
            )
        },
    )
}

fn escaped_revocation(state: &State, names: &Names<'_>, terms: &GrantTerms) -> Option<String> {
    let replaced = terms.replaces.iter().filter_map(|id| state.grants.get(*id));
    let mut votes = replaced.flat_map(|old| state.proposals.about(old.terms.subject.as_str()));
    let revocation = votes.find(|open| {
        let revoked = open
            .content
            .action
            .revokes()
            .and_then(|(_, revoked)| revoked.grant_id);
        open.ended.is_none() && revoked.is_some_and(|id| terms.replaces.contains(&id))
    })?;
    // A terminal lists that vote.
    let vote = if names.is_for_terminal() {
        "An open vote".to_owned()
    } else {
        format!("Vote {}", revocation.id.short())
    };
    Some(format!(
        "{vote} revokes the {} that this replaces. Once this has passed, that vote stops nothing.",
        names.grant_noun()
    ))
}

fn failed_review(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    now: Timestamp,
) -> Option<String> {
    state.proposals.rejected_about(&action.subject()?).next()?;
    let reviewed = names.use_of(action, &serde_json::Map::new(), None)?;
    review::newest_live(state, &reviewed, now)?;
    let review = review::last_failure(state, &reviewed, Timestamp::MAX)?;
    Some(format!(
        "{} failed its review on {}, in decision {}. A new review date or new terms end the warning about that.",
        names.vote(review),
        names.day(review.ended.as_ref()?.at),
        review.id.short()
    ))
}

fn revoked_weights(state: &State, names: &Names<'_>, terms: &GrantTerms) -> Vec<String> {
    let proposed = terms.scope.artifact_digests();
    if proposed.is_empty()
        && !state
            .proposals
            .has_revocation_proposal(terms.subject.as_str())
    {
        return Vec::new();
    }

    let grants = &state.grants;
    let mut earlier: Vec<_> = if proposed.is_empty() {
        let kinds = althing::GrantKind::ALL.iter();
        let own = kinds.flat_map(|kind| grants.of(*kind, &terms.subject));
        own.filter_map(|id| Some((*id, grants.get(*id)?))).collect()
    } else {
        grants.iter().collect()
    };
    earlier.sort_by_key(|(_, grant)| grant.granted_at);

    let mut told = BTreeSet::new();
    let mut found = Vec::new();
    for (id, grant) in earlier.into_iter().rev() {
        let Some((by, at)) = grant.ended else {
            continue;
        };
        let revoked = grant.terms.scope.artifact_digests();
        if grants.revoked_by(id).is_none() || revoked.is_empty() {
            continue;
        }

        let subject = &grant.terms.subject;
        let system = names.system(subject.as_str());
        let is_proposed = |digest: &&str| {
            proposed
                .iter()
                .any(|other| other.eq_ignore_ascii_case(digest))
        };
        if proposed.is_empty() && *subject == terms.subject && told.insert(subject) {
            found.push(format!(
                "The group revoked model files of {system} on {}, in decision {}. This proposal names no model files, so it does not keep those from running again.",
                names.day(at),
                by.short()
            ));
        } else if revoked.iter().any(is_proposed) && told.insert(subject) {
            let name = if *subject == terms.subject {
                "the same name"
            } else {
                "another name"
            };
            found.push(format!(
                "The group revoked these same model files on {} under {name}: {system}. That was decision {}.",
                names.day(at),
                by.short()
            ));
        }
    }
    found
}

/// Whether some set of members holds more than a third of the weight but at most half. This is false for three members
/// of equal weight.
fn minority_can_freeze(state: &State) -> bool {
    // A large group has too many subsets to try, and nearly always has such a subset.
    const LARGE: usize = 8;
    if state.members.iter().count() > LARGE {
        return true;
    }

    let mut sums = vec![0];
    for (_, member) in state.members.iter() {
        let with_member = Vec::from_iter(sums.iter().map(|sum| sum + member.weight.get()));
        sums.extend(with_member);
    }
    let total = state.members.total_weight();
    sums.into_iter()
        .any(|sum| sum > total / 3 && sum <= total / 2)
}

/// The rule that limits freezes by a minority, if `action` is a freeze that it could apply to.
pub(crate) fn freeze_rule(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    at: Timestamp,
) -> Option<String> {
    let rule = "A freeze needs more than a third of the votes. If it passes before a majority has signed, everyone who \
        approved has used their one such freeze in 30 days. A majority can always freeze.";
    with_used_freezes(rule, state, names, action, at)
}

/// What [that rule](freeze_rule) means for a member who approves, in fewer words.
pub(crate) fn freeze_quota(
    state: &State,
    names: &Names<'_>,
    action: &Action,
    at: Timestamp,
) -> Option<String> {
    let quota = "If the freeze passes before a majority has signed, it uses your one minority freeze in 30 days.";
    with_used_freezes(quota, state, names, action, at)
}

fn with_used_freezes(
    rule: &str,
    state: &State,
    names: &Names<'_>,
    action: &Action,
    at: Timestamp,
) -> Option<String> {
    if !matches!(action, Action::EmergencyFreeze { .. }) || !minority_can_freeze(state) {
        return None;
    }
    let resting = state.members.iter().filter_map(|(node, member)| {
        let end = member
            .last_minority_freeze()?
            .saturating_add(State::BRAKE_REST);
        (at < end).then(|| format!("{} (until {})", names.person(node), names.day(end)))
    });
    Some(match resting.collect::<Vec<_>>().join(", ").as_str() {
        "" => rule.to_owned(),
        names => format!("{rule} Already used by {names}."),
    })
}

/// Warns if members without a server would hold more than a third of the weight. Passkey members have no machine key,
/// so no replica signs for them.
fn replica_warning(state: &State, action: &Action) -> Option<String> {
    let present = |node| state.members.present(node);
    let (node, weight, has_server) = match action {
        Action::AddNode(new) => (
            new.keys.node,
            new.weight.get(),
            new.keys.machine_key.is_some(),
        ),
        Action::ReplaceKey { keys } => (
            keys.node,
            present(keys.node)?.weight.get(),
            keys.machine_key.is_some(),
        ),
        Action::ChangeNode(change) => (
            change.node,
            change.weight?.get(),
            has_own_server(state, change.node),
        ),
        Action::RemoveNode { node } => (*node, 0, false),
        _ => return None,
    };

    let others = state.members.iter().filter(|(other, _)| *other != node);
    let after = others.map(|(other, member)| (member.weight.get(), has_own_server(state, other)));
    let (mut without, mut total) = (0, 0);
    for (weight, has_server) in after.chain([(weight, has_server)]) {
        total += weight;
        without += if has_server { 0 } else { weight };
    }

    let consequence = match without {
        _ if without * 3 <= total => return None,
        _ if without * 2 < total => {
            "more than a third. If a few other members' servers fail, the rest can't"
        }
        _ => "half or more. The other members' servers alone can't",
    };
    Some(format!(
        "Members without a server of their own would hold {} of the votes, which is {consequence} \
         confirm the history, sign receipts or replace a failed host.",
        percent(without, total)
    ))
}
