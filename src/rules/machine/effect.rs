//! The effect of each action, and its preconditions. They are checked when a proposal is opened, and again when it is
//! executed (ACT-3).

use crate::rules::action::{Action, GrantTerms, MemberChange, NewMember, RevocationTerms};
use crate::rules::event::Event;
use crate::rules::grants::{CheckReason, Grants};
use crate::rules::kind::GrantKind;
use crate::rules::members::{Member, Members};
use crate::rules::refusal::Refusal;
use crate::rules::state::State;
use crate::rules::statements::MemberKeys;
use crate::values::id::{GrantId, NodeId, ProposalId};
use crate::values::time::{Seconds, Timestamp};

/// The longest freeze (CON-22).
const MAX_FREEZE: Seconds = Seconds::days(3);

/// The maximum number of current members.
const MAX_MEMBERS: usize = 10_000;

/// Returns the event by which `action` is carried out at `at`.
///
/// # Errors
/// The [`Refusal`] for the first precondition that does not hold.
pub(in crate::rules) fn effect(
    state: &State,
    proposal_id: ProposalId,
    action: &Action,
    at: Timestamp,
) -> Result<Event, Refusal> {
    let State {
        grants, members, ..
    } = state;
    let (model, agent) = (GrantKind::Model, GrantKind::Agent);
    let delegation = GrantKind::Delegation;

    match action {
        Action::AuthorizeModel(terms) => grant(grants, proposal_id, (model, terms, None), at),
        Action::AuthorizeAgent(terms) => grant(grants, proposal_id, (agent, terms, None), at),
        Action::Delegation { parent, terms } => {
            check_parent(grants, *parent, terms, at)?;
            grant(grants, proposal_id, (delegation, terms, Some(*parent)), at)
        }
        Action::RevokeModel(terms) => revoke(grants, proposal_id, model, terms),
        Action::RevokeAgent(terms) => revoke(grants, proposal_id, agent, terms),
        Action::RevokeDelegation(terms) => revoke(grants, proposal_id, delegation, terms),
        Action::EmergencyFreeze {
            duration_seconds,
            target,
        } => {
            let is_short = *duration_seconds <= MAX_FREEZE && *duration_seconds > Seconds::ZERO;
            is_short.then_some(()).ok_or(Refusal::FreezeTooLong)?;
            Ok(Event::FreezeImposed {
                proposal_id,
                target: target.clone(),
                until: at.saturating_add(*duration_seconds),
            })
        }
        Action::LiftFreeze { target } => {
            if !grants.has_freeze(target, at) {
                return Err(Refusal::NotFrozen);
            }
            let target = target.clone();
            Ok(Event::FreezeLifted {
                proposal_id,
                target,
            })
        }
        Action::AddNode(member) => {
            check_newcomer(members, member)?;
            let member = member.clone();
            Ok(Event::NodeAdded {
                member,
                proposal_id,
            })
        }
        Action::ChangeNode(change) => {
            check_change(members, change)?;
            let change = change.clone();
            Ok(Event::NodeChanged {
                change,
                proposal_id,
            })
        }
        Action::RemoveNode { node } => {
            check_removal(members, *node)?;
            let node = *node;
            Ok(Event::NodeRemoved { node, proposal_id })
        }
        Action::ReplaceKey { keys } => {
            present(members, keys.node)?;
            check_keys(members, keys)?;
            let keys = keys.clone();
            Ok(Event::KeyReplaced { keys, proposal_id })
        }
        Action::UpdatePolicy { policy } => {
            policy.validate()?;
            let policy = policy.clone();
            Ok(Event::PolicyUpdated {
                policy,
                proposal_id,
            })
        }
    }
}

fn grant(
    grants: &Grants,
    grant_id: GrantId,
    (kind, terms, parent): (GrantKind, &GrantTerms, Option<GrantId>),
    at: Timestamp,
) -> Result<Event, Refusal> {
    if grants.standing_count(kind, &terms.subject) >= Grants::MAX_GRANTS {
        return Err(Refusal::TooManyGrants);
    }
    if !terms.replaces.iter().all(|it| grants.get(*it).is_some()) {
        return Err(Refusal::UnknownGrant);
    }

    let lasting = terms.duration_seconds.map(|it| at.saturating_add(it));
    let replaced = terms.replaces.iter().copied();
    Ok(Event::AuthorizationGranted {
        expires_at: terms.expires_at.or(lasting),
        grant_id,
        kind,
        parent,
        replaced: replaced.filter(|it| grants.stands(*it)).collect(),
        terms: terms.clone(),
    })
}

/// Checks that `parent` can be delegated from: it is an agent's grant or a delegation, has neither expired nor been
/// revoked, covers the new scope, and is not nested too deeply (CON-21).
fn check_parent(
    grants: &Grants,
    parent: GrantId,
    terms: &GrantTerms,
    at: Timestamp,
) -> Result<(), Refusal> {
    let found = grants.get(parent).ok_or(Refusal::UnknownGrant)?;
    let is_over = matches!(found.state(at), CheckReason::Revoked | CheckReason::Expired);
    if found.kind == GrantKind::Model || is_over {
        return Err(Refusal::ParentNotLive);
    }
    if !terms.scope.is_within(&found.terms.scope) {
        return Err(Refusal::WiderThanParent);
    }
    if grants.lineage(parent).count() > Grants::MAX_DELEGATIONS {
        return Err(Refusal::TooManyDelegations);
    }
    Ok(())
}

fn revoke(
    grants: &Grants,
    proposal_id: ProposalId,
    kind: GrantKind,
    terms: &RevocationTerms,
) -> Result<Event, Refusal> {
    let subject = terms.subject.clone();
    // A revocation is valid even if no grant is left for it to end.
    let grant_ids = match terms.grant_id {
        None => grants.standing(kind, &subject).collect(),
        Some(grant) => {
            let found = grants.get(grant);
            let found = found.filter(|it| it.kind == kind && it.terms.subject == subject);
            found.ok_or(Refusal::UnknownGrant)?;
            let standing = Some(grant).filter(|it| grants.stands(*it));
            standing.into_iter().collect()
        }
    };

    Ok(Event::AuthorizationRevoked {
        grant_ids,
        kind,
        proposal_id,
        subject,
    })
}

pub(in crate::rules) fn present(members: &Members, node: NodeId) -> Result<&Member, Refusal> {
    let member = members.present(node);
    member.ok_or(Refusal::UnknownMember { node })
}

fn check_removal(members: &Members, node: NodeId) -> Result<(), Refusal> {
    present(members, node)?;
    if members.iter().count() == 1 {
        return Err(Refusal::LastMember);
    }
    Ok(())
}

/// Refuses a key that was ever registered, whether as a voting key or a machine key (CON-18).
pub(in crate::rules) fn check_keys(members: &Members, keys: &MemberKeys) -> Result<(), Refusal> {
    let machine_key = keys.machine_key.as_ref();
    let is_used = members.knows_key(&keys.voting_key)
        || machine_key.is_some_and(|key| members.knows_key(key) || *key == keys.voting_key);
    if is_used {
        return Err(Refusal::KeyUsed);
    }
    Ok(())
}

fn check_newcomer(members: &Members, new: &NewMember) -> Result<(), Refusal> {
    let node = new.keys.node;
    if NodeId::of_first_key(&new.keys.voting_key) != node {
        return Err(Refusal::KeyMismatch { node });
    }
    check_keys(members, &new.keys)?;
    if members.named(new.name.as_str()).is_some() {
        return Err(Refusal::NameTaken);
    }
    if members.iter().count() >= MAX_MEMBERS || !members.has_room_for(new.weight, None) {
        return Err(Refusal::GroupTooLarge);
    }
    Ok(())
}

fn check_change(members: &Members, change: &MemberChange) -> Result<(), Refusal> {
    let node = change.node;
    let member = present(members, node)?;
    if change.is_empty() {
        return Err(Refusal::NothingChanges);
    }
    let renamed = change.name.as_ref().filter(|name| **name != member.name);
    if renamed.is_some_and(|name| members.named(name.as_str()).is_some()) {
        return Err(Refusal::NameTaken);
    }
    let weight = change.weight.unwrap_or(member.weight);
    if !members.has_room_for(weight, Some(node)) {
        return Err(Refusal::GroupTooLarge);
    }
    Ok(())
}
