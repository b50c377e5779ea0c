//! Events as a board member reads them: display names, uses and everyday words.

use super::{EventSummary, SummaryPart};
use crate::model::outcome::Outcome;
use crate::text::{contradiction, escaped, failure, plural};
use crate::wording::effect::{Effect, Verb};
use crate::wording::names::Names;
use crate::wording::versions::revoked_version;
use crate::wording::words;
use althing::rules::state::ProposalState;
use althing::{Decision, Event, NodeId, ProposalStatus, State};

pub(super) fn summary(event: &Event, state: &State, names: &Names<'_>) -> EventSummary {
    let vote = event.proposal().and_then(|id| state.proposals.get(id));
    let mut parts = Vec::from_iter(person(event, names));
    parts.push(SummaryPart::Text(deed(event)));
    let Some(vote) = vote else {
        return EventSummary(parts);
    };

    let effect = Effect::of(state, names, vote);
    parts.push(SummaryPart::Text(": ".to_owned()));
    parts.push(SummaryPart::Proposal(vote.id, escaped(&matter(&effect))));
    parts.push(SummaryPart::Text(addition(event, names, vote, &effect)));
    EventSummary(parts)
}

/// The member who acted, under the name that they had at the time.
fn person(event: &Event, names: &Names<'_>) -> Option<SummaryPart> {
    let node: NodeId = match event {
        Event::HostChanged(election) => election.statement.content().host.node,
        Event::LedgerCreated(_) | Event::StateRecorded(_) => return None,
        _ if event.is_cause() => event.actor()?,
        _ => return None,
    };
    let name = match (event, event.proposal()) {
        (Event::ProposalCreated(_), Some(vote)) => names.proposer(vote, node),
        (_, Some(vote)) => names.voter(vote, node),
        (_, None) => names.person(node),
    };
    Some(SummaryPart::Node(node, name))
}

/// What happened, worded to follow the member's name if the event has one.
fn deed(event: &Event) -> String {
    match event {
        Event::LedgerCreated(genesis) => {
            let founding = genesis.statement.content();
            let founders = plural(founding.founders.len(), "member");
            format!("{} was founded by {founders}", founding.name)
        }
        Event::ProposalCreated(_) => " proposed".to_owned(),
        Event::VoteCast(signed) => match signed.content().decision {
            Decision::Approve => " voted for".to_owned(),
            Decision::Reject => " voted against".to_owned(),
            Decision::Abstain => " abstained on".to_owned(),
        },
        Event::ProposalWithdrawn(_) => " withdrew".to_owned(),
        Event::ByzantineDetected(found) => format!(" {}", contradiction(&found.place())),
        Event::KeyRotated(_) => " changed to a new key".to_owned(),
        Event::RecordsAnchored(_) => " sealed their records of use".to_owned(),
        Event::HostChanged(_) => " took over hosting".to_owned(),
        Event::StateRecorded(_) => "The approvals in force were recorded for receipts".to_owned(),
        Event::ConsensusReached(count) => {
            let outcome = if count.has_passed() {
                Outcome::Passed
            } else {
                Outcome::counted(ProposalStatus::Rejected, count.approve, count.reject)
            };
            let outcome = words::capitalized(outcome.name());
            format!(
                "{outcome}, with {} for and {} against",
                count.approve, count.reject
            )
        }
        Event::ProposalSuperseded { .. } => "A later decision ended the vote".to_owned(),
        Event::ProposalFailed { reason, .. } => {
            format!("Not carried out, because {}", failure(reason))
        }
        _ => "Took effect".to_owned(),
    }
}

/// What a vote is about, such as "Revoke Clinical scribe (gpt-4o)".
fn matter(effect: &Effect) -> String {
    // "Change Ben Okoro" would not say what changes.
    if effect.verb == Verb::Change {
        return effect.term.clone();
    }
    let start = format!("{} {}", effect.verb.label(), effect.label.name);
    match &effect.label.tag {
        Some(tag) => format!("{start} ({tag})"),
        None => start,
    }
}

/// The term, title or reason that follows the description of the vote.
fn addition(event: &Event, names: &Names<'_>, vote: &ProposalState, effect: &Effect) -> String {
    let term = match effect.verb {
        Verb::Admit | Verb::Remove | Verb::Change => String::new(),
        _ => format!(", {}", effect.term_with_version()),
    };
    let limits = match vote.content.action.grants() {
        Some((_, terms)) if effect.verb != Verb::Change => words::appended_limits(&terms.scope),
        None if revoked_version(names.state(), &vote.content.action).is_some() => term.clone(),
        _ => String::new(),
    };

    match event {
        Event::ProposalCreated(_) => {
            format!("{term} – “{}”", words::title_of(names, &vote.content))
        }
        Event::VoteCast(signed) if !signed.content().rationale.as_str().trim().is_empty() => {
            let reason = Vec::from_iter(signed.content().rationale.as_str().split_whitespace());
            format!("{limits} – “{}”", reason.join(" "))
        }
        Event::FreezeImposed { until, .. } => format!(", until {}", words::moment(*until)),
        Event::AuthorizationGranted { .. } | Event::AuthorizationRevoked { .. } => term,
        _ => limits,
    }
}
