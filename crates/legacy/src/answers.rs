//! Converts current answers to the first release's JSON format. Nothing is decided here.

use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{GrantId, ProposalId, ProposalStatus, State};
use serde_json::{Value, json};

use crate::{LegacyError, field, text};

/// Adds the old fields to the JSON of a check. `grants` holds the one grant that the answer rests on.
#[must_use]
pub fn check_answer(mut answer: Value, state: &State) -> Value {
    let id = field::<GrantId>(&answer, "grant").ok();
    let grant = id
        .filter(|_| answer["reason"] != "frozen")
        .and_then(|id| grant(id, &answer["reason"], state));
    extend(
        &mut answer,
        json!({"schema": "althing.authorization-check/1", "grants": Vec::from_iter(grant)}),
    );
    answer
}

/// Adds the old fields to the JSON of `check --why`.
#[must_use]
pub fn why_answer(mut answer: Value, state: &State) -> Value {
    for origin in items(&mut answer, "grants") {
        let parents = origin["parents"].as_array().into_iter().flatten();
        let lineage = [&origin["grant"]].into_iter().chain(parents);
        let old = lineage.rev().fold(Value::Null, |parent, view| {
            let id = field::<GrantId>(view, "id").ok();
            let mut old = id.and_then(|id| grant(id, &view["status"], state)).unwrap_or_default();
            let terms = json!({
                "subject": old["subject"],
                "scope": old["scope"],
                "not_before": old["not_before"],
                "expires_at": old["expires_at"],
            });
            let (granted, revoked) = (decision(view, "id", state), decision(view, "ended_by", state));
            extend(&mut old, json!({"terms": terms, "decision": granted, "revoked_by": revoked, "parent": parent}));
            old
        });
        extend(origin, old);
    }

    for freeze in items(&mut answer, "freezes") {
        let old = json!({"id": freeze["by"], "decision": decision(freeze, "by", state)});
        extend(freeze, old);
    }

    extend(
        &mut answer,
        json!({"schema": "althing.authorization-why/1"}),
    );
    answer
}

/// Adds the old fields to a report that both releases have, going by its `schema`. No field is replaced.
#[must_use]
pub fn with_old_fields(mut report: Value) -> Value {
    let schema = text(&report["schema"]).to_owned();
    match schema.as_str() {
        "althing.key/1" => key_fields(&mut report),
        "althing.keys/1" => items(&mut report, "keys").for_each(key_fields),
        "althing.init/1" => {
            let old = json!({"nodes": report["members"]});
            fill(&mut report, old);
        }
        "althing.node/1" => member_fields(&mut report),
        "althing.nodes/1" => {
            items(&mut report, "nodes").for_each(member_fields);
            items(&mut report, "former").for_each(member_fields);
        }
        "althing.proposal/1" => proposal_fields(&mut report),
        "althing.authorizations/1" => items(&mut report, "authorizations").for_each(grant_fields),
        _ => {}
    }
    report
}

fn key_fields(key: &mut Value) {
    let old = json!({"did": key["node"], "files": key["directory"]});
    fill(key, old);
}

fn member_fields(member: &mut Value) {
    let status = if member["left_at"].is_null() {
        "active"
    } else {
        "removed"
    };
    let old = json!({"did": member["id"], "status": status});
    fill(member, old);
}

fn proposal_fields(proposal: &mut Value) {
    // The first release took no ballots after the decision.
    let end = proposal["ended"]["seq"].as_u64().unwrap_or(u64::MAX);
    let votes = proposal["votes"].as_array().into_iter().flatten();
    let ballots: Vec<Value> = votes
        .filter(|vote| vote["seq"].as_u64().is_some_and(|seq| seq <= end))
        .map(|vote| {
            json!({
                "voter": vote["voter"]["id"],
                "name": vote["voter"]["name"],
                "weight": vote["weight"],
                "decision": vote["decision"],
                "rationale": vote["rationale"],
                "seq": vote["seq"],
            })
        })
        .collect();
    fill(proposal, json!({"ballots": ballots}));
}

fn grant_fields(grant: &mut Value) {
    let terms = &grant["terms"];
    let scope = terms["scope"].as_object().cloned().unwrap_or_default();
    let old =
        json!({"subject": terms["subject"], "scope": scope, "not_before": terms["not_before"]});
    fill(grant, old);
}

/// The first release's name for a status.
#[must_use]
pub fn status_name(status: ProposalStatus) -> &'static str {
    match status {
        ProposalStatus::Open => "voting",
        ProposalStatus::Passed => "executed",
        other => other.name(),
    }
}

/// The status that `close` or `execute` reports, once deadlines have been applied.
///
/// # Errors
/// With that release's code, if the proposal is still open or ended without a decision, or `must_pass` and has not
/// passed.
pub fn proposal_outcome(
    proposal: &ProposalState,
    must_pass: bool,
) -> Result<&'static str, LegacyError> {
    let status = status_name(proposal.status);
    match proposal.status {
        ProposalStatus::Passed => Ok(status),
        _ if must_pass => Err(LegacyError::new(
            "execute.not-queued",
            format!("the proposal's status is {status}"),
        )),
        ProposalStatus::Open => Err(LegacyError::new(
            "close.before-deadline",
            format!("voting is open until {}", proposal.deadline),
        )),
        // These ended without a tally, so the first release's `close` could not have succeeded on them.
        ProposalStatus::Withdrawn | ProposalStatus::Superseded => Err(LegacyError::new(
            "proposal.closed",
            format!("the proposal's status is {status}"),
        )),
        _ => Ok(status),
    }
}

fn grant(id: GrantId, reason: &Value, state: &State) -> Option<Value> {
    let grant = state.grants.get(id)?;
    let is_live = [CheckReason::Granted, CheckReason::OutOfScope]
        .iter()
        .any(|live| reason == live.name());
    let decided = state
        .proposals
        .get(id)
        .and_then(|proposal| proposal.ended.as_ref());
    Some(json!({
        "id": id,
        "subject": grant.terms.subject,
        "kind": grant.kind,
        "status": if is_live { json!("live") } else { reason.clone() },
        "parent": grant.parent,
        "scope": grant.terms.scope,
        "not_before": grant.terms.not_before,
        "expires_at": grant.expires_at,
        // An effect directly follows its decision (CON-14).
        "granted_seq": decided.map(|end| end.entry + 1),
        "granted_at": grant.granted_at,
    }))
}

/// The decision on the proposal that a field names.
fn decision(object: &Value, name: &str, state: &State) -> Option<Value> {
    let proposal = state
        .proposals
        .get(field::<ProposalId>(object, name).ok()?)?;
    let (content, end) = (&proposal.content, proposal.ended.as_ref()?);

    let electorate = proposal.electorate.iter().map(|(node, elector)| {
        let ballot = elector.vote.as_ref().map(|vote| {
            let ballot = vote.ballot.content();
            json!({"decision": ballot.decision, "rationale": ballot.rationale, "seq": vote.entry, "at": ballot.cast_at})
        });
        json!({
            "node": node,
            "name": state.members.name_of(*node),
            "weight": elector.weight,
            "standing": ballot.as_ref().map_or(json!("uncast"), |ballot| ballot["decision"].clone()),
            "ballot": ballot,
        })
    });

    Some(json!({
        "proposal_id": proposal.id,
        "kind": content.action.kind(),
        "title": content.title,
        "proposer": content.proposer,
        "proposer_name": state.members.name_of(content.proposer),
        "seq": proposal.entry,
        "proposal_hash": proposal.hash,
        "opened_at": proposal.opened_at,
        "status": status_name(proposal.status),
        "decided_seq": end.entry,
        "decided_at": end.at,
        "decided_early": end.at < proposal.deadline,
        "total_weight": proposal.electorate.values().map(|elector| elector.weight.get()).sum::<u64>(),
        "electorate": electorate.collect::<Vec<_>>(),
    }))
}

fn items<'a>(object: &'a mut Value, name: &str) -> impl Iterator<Item = &'a mut Value> {
    object
        .get_mut(name)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn extend(object: &mut Value, fields: Value) {
    if let (Value::Object(object), Value::Object(fields)) = (object, fields) {
        object.extend(fields);
    }
}

/// As [`extend`], but keeps the fields that are there.
fn fill(object: &mut Value, fields: Value) {
    if let (Value::Object(object), Value::Object(fields)) = (object, fields) {
        for (name, value) in fields {
            object.entry(name).or_insert(value);
        }
    }
}
