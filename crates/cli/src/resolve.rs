//! Resolves what a user types (a full id, a unique prefix or a name) to an id.

use std::collections::BTreeSet;

use super::error::{CliError, ErrorLayout};
use super::exit::ExitReason;
use althing::Decision;
use althing::authorization::VoteBrief;
use althing::internal::authorization::Standings;
use althing::internal::dormant::{is_dormant, is_lost, is_moot_stop};
use althing::internal::stale::{is_overtaken, lift_since};
use althing::rules::State;
use althing::rules::names::NameError;
use althing::rules::state::ProposalState;
use althing::values::id::{GrantId, NodeId};
use althing::{Action, GrantKind, ProposalId, ProposalStatus, Refusal, Subject, SubjectName};
use althing_views::SettledState;
use althing_views::layout::{self, Text, dim, escaped};
use althing_views::model::inventory::system_kind;
use althing_views::model::subjects::slug;
use althing_views::model::versions::Row;
use althing_views::terminal::{self, Detail, Times, VersionTable, quotes};
use althing_views::wording::names::Names;
use althing_views::wording::offers::deed;

/// The most proposals or grants that an ambiguous name lists.
const SHOWN_CHOICES: usize = 10;

/// A shorter prefix, such as `2`, may just as well be the name of a version.
const SHORT_ID_DIGITS: usize = 8;

const CHOOSE: &str = "run the command again with one of these ids";

/// A name as tables show it. They decode the percent-encoded names that the review board makes of non-ASCII ones.
pub fn shown_name(text: &str) -> Result<SubjectName, NameError> {
    if text.is_ascii() {
        return text.parse();
    }
    slug(text).parse()
}

/// The subjects that a text can name: a model, an agent, a member, or `*`.
pub fn subjects(state: &State, text: &str) -> BTreeSet<String> {
    let mut subjects = BTreeSet::new();
    if let Ok(name) = shown_name(text) {
        subjects.extend(
            [GrantKind::Model, GrantKind::Agent].map(|kind| name.subject(kind).to_string()),
        );
    } else if text == "*" {
        subjects.insert(text.to_owned());
    }

    // If a model and a member have the same name, the name means the model.
    if subjects
        .iter()
        .all(|subject| state.proposals.about(subject).next().is_none())
    {
        subjects.extend(state.members.named(text).map(|(node, _)| node.to_string()));
        for vote in state.proposals.open() {
            if matches!(&vote.content.action, Action::AddNode(new) if new.name.as_str() == text) {
                subjects.extend(vote.content.action.subject());
            }
        }
    }
    subjects
}

/// The model or agent with this name: as for `check` if it has grants, and otherwise by the proposals made under that
/// name.
pub fn subject(state: &State, name: &SubjectName) -> Result<(GrantKind, Subject), CliError> {
    if let Ok((kind, subject)) = name.actor(state)
        && GrantKind::ALL
            .iter()
            .any(|kind| !state.grants.of(*kind, &subject).is_empty())
    {
        return Ok((kind, subject));
    }

    let (kind, subject) = name.resolve(state).map_err(|error| {
        let failure = CliError::from(error);
        match state.proposals.with_id_prefix(&name.to_string()).next() {
            Some(_) => failure.hint(format!(
                "to see this proposal or grant: `althing proposal show {name}`"
            )),
            None => failure,
        }
    })?;
    Ok((system_kind(kind), subject))
}

/// For each subject that `text` can name, the most recently ended vote that satisfies `is_needed`.
fn latest<'a>(
    state: &'a State,
    text: &str,
    is_needed: impl Fn(&ProposalState) -> bool,
) -> Vec<&'a ProposalState> {
    let last_about = |subject: String| {
        let needed = state
            .proposals
            .about(&subject)
            .filter(|vote| is_needed(vote));
        needed.max_by_key(|vote| vote.ended.as_ref().map(|end| end.entry))
    };
    subjects(state, text)
        .into_iter()
        .filter_map(last_about)
        .collect()
}

fn choice(vote: &ProposalState) -> String {
    let title = escaped(vote.content.title.as_str());
    format!(
        "{} ({}, \"{title}\")",
        vote.id.short(),
        vote.content.action.kind()
    )
}

/// Returns the single proposal in `matching`. If there are several, the error lists their effects.
fn only_vote<'a>(
    state: &State,
    text: &str,
    matching: Vec<&'a ProposalState>,
) -> Result<&'a ProposalState, CliError> {
    unique("proposal", text, matching.clone(), |vote| choice(vote)).map_err(|mut failure| {
        if matching.len() > 1 {
            failure.layout = Some(ErrorLayout {
                headline: format!(
                    "{} proposals match {}",
                    matching.len(),
                    layout::quoted(text)
                ),
                details: choices(state, &matching),
            });
        }
        failure
    })
}

fn choices(state: &State, votes: &[&ProposalState]) -> Text {
    let names = Names::of(state).for_terminal();
    let mut text = Text::new();
    for vote in votes.iter().take(SHOWN_CHOICES) {
        let subject = vote.content.action.subject();
        let mut item = Text::of(terminal::named_effect_of(&names, vote, Detail::Brief));
        item.append(quotes::proposer(
            &names,
            subject,
            &VoteBrief::of(vote),
            Detail::Brief,
        ));
        text.hanging(format!("  {}  ", dim(&layout::id(state, vote.id))), item);
    }
    if let more @ 1.. = votes.len().saturating_sub(SHOWN_CHOICES) {
        text.indented(Text::of(format!("and {more} more")));
    }
    text.hint(CHOOSE);
    text
}

/// The proposal whose id starts with `text`. A name means the only vote on it that can still pass, or else its only
/// open vote, or else its latest one.
pub fn proposal<'a>(state: &'a State, text: &str) -> Result<&'a ProposalState, CliError> {
    preferred_proposal(state, text, |vote| {
        // A member who means a lift whose freeze has just run out must not get a stop instead.
        let is_late_lift = matches!(state.failure_of(vote, state.now), Some(Refusal::NotFrozen));
        let is_alive = !is_lost(state, vote, state.now) && !is_moot_stop(state, vote);
        is_alive || is_late_lift
    })
}

/// As [`proposal`], but a name never means a stop from before a lift. A late member who means the lift would undo it.
///
/// A name first means a stop among the votes with a `kept` ballot, so that a repeated command signs no other vote.
pub fn proposal_to_vote_on<'a>(
    state: &'a State,
    text: &str,
    decision: Decision,
    kept: &[ProposalId],
) -> Result<&'a ProposalState, CliError> {
    let subjects = subjects(state, text);
    let mut earlier = kept.iter().filter_map(|id| state.proposals.get(*id));
    let repeated = earlier.rfind(|vote| {
        let action = &vote.content.action;
        action.is_stop() && action.subject().is_some_and(|it| subjects.contains(&it))
    });
    if let Some(vote) = repeated {
        return Ok(vote);
    }

    let vote = proposal(state, text).or_else(|error| match decision {
        Decision::Approve => Err(error),
        _ => stop_to_decline(state, &subjects).ok_or(error),
    })?;
    let mut by_id = state.proposals.with_id_prefix(text);
    let is_named_by_id = by_id.any(|other| other.id == vote.id);
    // The planner refuses to approve an overtaken vote, however it is named.
    if lift_since(state, vote).is_none() || is_named_by_id || is_overtaken(state, vote) {
        return Ok(vote);
    }

    let id = layout::id(state, vote.id);
    let refusal = |names: &Names<'_>| {
        let deed = escaped(&deed(names, &vote.content.action));
        format!(
            "the lift has passed, and the vote that is still open would {deed}, so nothing was signed"
        )
    };
    let hint = format!("if you mean that vote, run the command again with its id, {id}");
    let mut details = Text::new();
    details.hint(&hint);

    let mut error = CliError::new(
        ExitReason::Refused,
        "grant.contested",
        refusal(&Names::of(state)),
    )
    .hint(hint);
    error.layout = Some(ErrorLayout {
        headline: refusal(&Names::of(state).for_terminal()),
        details,
    });
    Err(error)
}

/// The main vote of an open stop, if no other vote on its subject is alive. Declining that answers the whole stop.
fn stop_to_decline<'a>(state: &'a State, subjects: &BTreeSet<String>) -> Option<&'a ProposalState> {
    let settled = SettledState::at_hand(state, state, state.now);
    let stop = settled
        .open_stops()
        .iter()
        .find(|stop| subjects.contains(&stop.target.to_string()))?;
    let is_rival = |vote: &ProposalState| {
        let is_about = vote
            .content
            .action
            .subject()
            .is_some_and(|it| subjects.contains(&it));
        is_about && !stop.has_vote(vote.id) && !is_dormant(state, vote, state.now)
    };
    if state.proposals.open().any(is_rival) {
        return None;
    }
    state.proposals.get(stop.main_vote()?)
}

/// As [`proposal`], but a lost vote counts like any other open one, because it is the likelier one to be withdrawn.
pub fn proposal_to_withdraw<'a>(
    state: &'a State,
    text: &str,
) -> Result<&'a ProposalState, CliError> {
    preferred_proposal(state, text, |_| true)
}

fn preferred_proposal<'a>(
    state: &'a State,
    text: &str,
    is_preferred: impl Fn(&ProposalState) -> bool,
) -> Result<&'a ProposalState, CliError> {
    let subjects = subjects(state, text);
    let is_about = |vote: &&ProposalState| {
        vote.content
            .action
            .subject()
            .is_some_and(|subject| subjects.contains(&subject))
    };
    let mut matching: Vec<_> = state.proposals.with_id_prefix(text).collect();
    let mut open = Vec::from_iter(state.proposals.open().filter(is_about));
    let mut preferred = open.clone();
    preferred.retain(|vote| is_preferred(vote));
    if preferred.len() == 1 {
        open = preferred;
    } else if open.iter().all(|vote| is_overtaken(state, vote)) {
        // They all get the same answer.
        open = Vec::from_iter(open.pop());
    } else {
        open.retain(|vote| !is_overtaken(state, vote));
    }
    matching.extend(open);
    if matching.is_empty() {
        matching = latest(state, text, |_| true);
    }

    matching.sort_by_key(|vote| vote.entry);
    matching.dedup_by_key(|vote| vote.entry);
    only_vote(state, text, matching)
        .map_err(|failure| failure.hint("`althing proposal list` shows them"))
}

/// As [`proposal`], but a name means its latest freeze or revocation that passed.
pub fn stop<'a>(state: &'a State, text: &str) -> Result<&'a ProposalState, CliError> {
    let has_passed = |vote: &ProposalState| {
        vote.content.action.is_stop() && vote.status == ProposalStatus::Passed
    };
    let mut stops = latest(state, text, has_passed);

    // Members who voted to stop it may have accepted the offer to freeze everything instead.
    if let [last] = latest(state, text, |vote| vote.content.action.is_stop())[..]
        && let [everything] = latest(state, "*", has_passed)[..]
        && let Some(end) = &everything.ended
        && (last.content.created_at..last.deadline).contains(&end.at)
        && stops
            .iter()
            .all(|own| own.ended.as_ref().is_some_and(|it| it.entry < last.entry))
    {
        stops = vec![everything];
    }
    if stops.is_empty() || state.proposals.with_id_prefix(text).next().is_some() {
        return proposal(state, text);
    }
    only_vote(state, text, stops)
}

/// The grant whose id starts with `text`. A name means its only live grant, or else its latest one.
pub fn grant(state: &State, text: &str) -> Result<GrantId, CliError> {
    let is_grant = |vote: &ProposalState| state.grants.get(vote.id).is_some();
    let mut matching = Vec::from_iter(
        state
            .proposals
            .with_id_prefix(text)
            .filter(|vote| is_grant(vote)),
    );
    if matching.is_empty()
        && let Ok(name) = shown_name(text)
    {
        let standings = Standings::of(state);
        for kind in [GrantKind::Model, GrantKind::Agent] {
            let live = standings.live_grants(kind, &name.subject(kind), state.now);
            matching.extend(live.filter_map(|grant| state.proposals.get(grant.id)));
        }
    }
    if matching.is_empty() {
        matching = latest(state, text, is_grant);
    }

    let found = unique("grant", text, matching.clone(), |vote| choice(vote));
    found.map(|vote| vote.id).map_err(|failure| {
        let ids = Vec::from_iter(matching.iter().map(|vote| vote.id));
        let headline = format!("{} grants match {}", ids.len(), layout::quoted(text));
        with_grants(
            failure.hint("`althing grants` shows them"),
            headline,
            state,
            &ids,
            CHOOSE,
        )
    })
}

/// As [`grant`], for a command about `subject`. If no grant matches, the error lists that subject's live grants.
pub fn grant_of(state: &State, subject: &Subject, text: &str) -> Result<GrantId, CliError> {
    grant(state, text).map_err(|failure| {
        if failure.layout.is_some() {
            return failure;
        }
        let standings = Standings::of(state);
        let kinds = [GrantKind::Model, GrantKind::Agent].into_iter();
        let live = kinds.flat_map(|kind| standings.live_grants(kind, subject, state.now));
        let ids = Vec::from_iter(live.map(|grant| grant.id));
        let headline = format!("no grant has the id {}", layout::quoted(text));
        with_grants(failure, headline, state, &ids, CHOOSE)
    })
}

/// As [`grant_of`], for a revocation, which may also name a version. Nothing verifies a name, but it can only stop.
pub fn grant_to_revoke(
    state: &State,
    kind: GrantKind,
    subject: &Subject,
    text: &str,
) -> Result<GrantId, CliError> {
    let named = grants_named(state, kind, subject, text);
    let by_id = state.proposals.with_id_prefix(text).map(|vote| vote.id);
    let by_id = Vec::from_iter(by_id.filter(|id| state.grants.get(*id).is_some()));
    if named.is_empty() || (!by_id.is_empty() && text.len() >= SHORT_ID_DIGITS) {
        return grant_of(state, subject, text);
    }

    let ids = Vec::from_iter(BTreeSet::from_iter(named.into_iter().chain(by_id)));
    unique("grant", text, ids.clone(), GrantId::short).map_err(|failure| {
        let headline = format!("{} grants match {}", ids.len(), layout::quoted(text));
        with_grants(failure, headline, state, &ids, CHOOSE)
    })
}

/// The live grants of the version with this name or, so that a repeat works, its revoked ones.
fn grants_named(state: &State, kind: GrantKind, subject: &Subject, name: &str) -> Vec<GrantId> {
    let names = Names::of(state).for_terminal();
    let standings = Standings::of(state);
    let mut named = Vec::from_iter(standings.grants(kind, subject, state.now));
    named.retain(|standing| {
        let grant = state.grants.get(standing.id);
        grant.is_some_and(|grant| names.label(&grant.terms).title() == Some(name))
    });

    if named.iter().any(|grant| !grant.has_ended()) {
        named.retain(|grant| !grant.has_ended());
    } else {
        named.retain(|grant| {
            let ending = grant.ended_by.and_then(|id| state.proposals.get(id));
            ending.is_some_and(|vote| vote.content.action.revokes().is_some())
        });
    }
    named.into_iter().map(|grant| grant.id).collect()
}

/// Lays an error out with the table of the grants to choose from, if there are any.
pub fn with_grants(
    mut error: CliError,
    headline: String,
    state: &State,
    ids: &[GrantId],
    hint: &str,
) -> CliError {
    let names = Names::of(state).for_terminal();
    let standings = Standings::of(state);
    let mut rows = Vec::from_iter(
        ids.iter()
            .filter_map(|id| Row::of(state, standings.grant(*id, state.now)?)),
    );
    rows.sort_by_cached_key(|row| {
        names
            .version_index()
            .position(&row.grant.terms, Some(row.id))
    });

    let mut table = match BTreeSet::from_iter(rows.iter().map(|row| &row.grant.terms.subject)).len()
    {
        0 => return error,
        1 => VersionTable::new(&names),
        _ => VersionTable::with_subjects(&names, "name", Times::Dated),
    };
    let older = rows.len().saturating_sub(SHOWN_CHOICES);
    for row in &rows[older..] {
        table.add(row, Text::new());
    }

    let mut details = Text::new();
    details.indented(table.text());
    if older > 0 {
        details.indented(Text::of(format!(
            "and {older} more, which `althing grants` lists"
        )));
    }
    if let [first, _, ..] = &rows[..]
        && rows.iter().all(|row| {
            row.version.is_stated() && row.grant.terms.subject == first.grant.terms.subject
        })
    {
        let name = layout::argument(state, &first.grant.terms.subject);
        details.indented(Text::of(format!(
            "To see which one is in use: althing status {name}"
        )));
    }
    details.hint(hint);
    error.layout = Some(ErrorLayout { headline, details });
    error
}

/// Finds the member with this name, or the current or former member whose id starts with `text`.
pub fn member(state: &State, text: &str) -> Result<NodeId, CliError> {
    if let Some((node, _)) = state.members.named(text) {
        return Ok(node);
    }
    let everyone = state.members.ever();
    let matching =
        everyone.filter(|(node, member)| starts_id(text, *node) || member.name.as_str() == text);
    let matching = matching.map(|(node, _)| node).collect();
    unique("member", text, matching, NodeId::to_string)
        .map_err(|failure| failure.hint("`althing members` shows the members"))
}

/// Returns whether a member's id starts with `text`, with or without `did:pqaid:`.
pub fn starts_id(text: &str, member: NodeId) -> bool {
    let did = member.to_string();
    let hash = did.rsplit(':').next().unwrap_or_default();
    did.starts_with(text) || hash.starts_with(text)
}

fn unique<T>(
    what: &str,
    text: &str,
    mut matching: Vec<T>,
    describe: impl Fn(&T) -> String,
) -> Result<T, CliError> {
    let found = matching.len();
    let text = escaped(text);
    let (code, message) = match matching.pop() {
        Some(only) if found == 1 && !text.is_empty() => return Ok(only),
        Some(last) => {
            let some = matching.iter().chain([&last]).take(5).map(describe);
            let more = if found > 5 { ", …" } else { "" };
            let ids = Vec::from_iter(some).join(", ");
            (
                "ambiguous",
                format!("{found} {what}s match \"{text}\": {ids}{more}"),
            )
        }
        None => {
            let message = format!("no {what} has the name, id or id prefix \"{text}\"");
            ("unknown", message)
        }
    };

    Err(CliError::new(
        ExitReason::Refused,
        format!("{what}.{code}"),
        message,
    ))
}
