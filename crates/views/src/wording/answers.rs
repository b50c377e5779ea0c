//! The answer to a check, with the facts behind it and what would change it.

use super::shortfall::GrantShortfall;
use super::vocabulary::Vocabulary;
use super::words::listed;
use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::model::standing::votes_to_allow;
use crate::{layout, text};
use althing::authorization::{Answer, LocalDenial, Question};
use althing::internal::ended_grant::EndedGrant;
use althing::internal::guards::gives_way;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::values::scope::ScopeKey;
use althing::{Context, GrantId, GrantKind, Subject, Timestamp, Verdict};

/// An installation's answer, which may differ from the group's verdict.
pub(crate) fn answer(
    state: &SettledState<'_>,
    vocabulary: Vocabulary<'_>,
    question: Question<'_>,
    answer: &Answer,
) -> String {
    let mut sentence = match answer.local_denial() {
        Some(denial) => {
            let name = vocabulary.system(question.subject.as_str());
            denied_here(&name, denial, answer.verdict().reason) + "."
        }
        None => {
            let answered = Question::new(answer.kind(), question.subject, question.context);
            with_advice(state, vocabulary, answered, answer.verdict())
        }
    };
    if answer.is_overridden() {
        sentence += OVERRIDDEN;
    }
    sentence
}

/// What follows an answer that an operator's override has made possible.
pub const OVERRIDDEN: &str =
    " This rests on an operator's override, so recent decisions may be missing.";

/// Why this installation denies the subject called `name`, without a final stop.
pub fn denied_here(name: &str, denial: LocalDenial, reason: CheckReason) -> String {
    format!("{name} is denied here: {}", explain(denial, reason))
}

/// The group's verdict. A freeze is mentioned even if the verdict has another reason.
pub fn with_advice(
    state: &SettledState<'_>,
    vocabulary: Vocabulary<'_>,
    question: Question<'_>,
    found: &Verdict,
) -> String {
    let subject = question.subject;
    let name = vocabulary.system(subject.as_str());
    let grant = vocabulary.grant();
    let act = text::act(question.kind);
    let shortfalls = match found.reason {
        CheckReason::OutOfScope => GrantShortfall::all(state, question, found.grant),
        _ => Vec::new(),
    };

    let mut sentences = Vec::new();
    if let Some(ended) = ended_grant(state, question, found) {
        sentences.push(format!(
            "{name} may not {act}: {grant} {}, which covered this, {} on {}.",
            ended.grant.short(),
            how_it_ended(&ended),
            vocabulary.time(ended.at)
        ));
    } else if shortfalls.is_empty() {
        sentences.push(verdict(vocabulary, question.kind, subject, found));
        sentences.extend(advice(state, vocabulary, question, found));
    } else {
        sentences.push(format!(
            "{name} may not {act} {}.",
            with_context(question.context)
        ));
    }

    if let Some(closest) = shortfalls.first() {
        let id = closest.grant.short();
        sentences.push(format!("Its closest {grant}, {id}, {}.", closest.needs()));
        sentences.extend(closest.remark.map(str::to_owned));
    }
    sentences.extend(vote_on(state, question, found.reason));
    if found.reason != CheckReason::Frozen && state.grants.is_frozen(subject, state.at) {
        sentences.push(frozen(state, vocabulary, subject));
    }
    sentences.join(" ")
}

/// What a check stated, as it follows "may not run".
pub fn with_context(context: &Context) -> String {
    match layout::context(context).as_str() {
        "" => "without a context".to_owned(),
        stated => format!("with {stated}"),
    }
}

/// Says how the vote to allow a denied check stands.
pub fn vote_on(
    state: &SettledState<'_>,
    question: Question<'_>,
    reason: CheckReason,
) -> Option<String> {
    let votes = votes_to_allow(state, question, reason);
    let ids = listed(votes.iter().map(|vote| layout::id(state, vote.id)))?;
    let [vote] = votes[..] else {
        return Some(format!("The votes to allow this, {ids}, are still open."));
    };
    let standing = match Outcome::of(vote) {
        Outcome::Rejected => "was rejected",
        Outcome::Lapsed => "lapsed, because too few members voted",
        _ if gives_way(state, vote) => "can't pass as it is",
        _ => "is still open",
    };
    Some(format!("The vote to allow this, {ids}, {standing}."))
}

/// The grant that explains a denial better than the verdict's own.
pub(crate) fn ended_grant(
    state: &SettledState<'_>,
    question: Question<'_>,
    found: &Verdict,
) -> Option<EndedGrant> {
    if found.is_allowed() {
        return None;
    }
    EndedGrant::find(
        &state.grants,
        question.kind,
        question.subject,
        question.context,
        state.at,
    )
}

pub const fn how_it_ended(ended: &EndedGrant) -> &'static str {
    match (ended.revoked_by, ended.replaced_by) {
        (Some(_), _) => "was revoked",
        (_, Some(_)) => "was replaced",
        _ => "expired",
    }
}

pub(crate) fn frozen_until(
    vocabulary: Vocabulary<'_>,
    target: &FreezeTarget,
    until: Timestamp,
) -> String {
    let name = match target {
        FreezeTarget::Everything => "Everything".to_owned(),
        FreezeTarget::Subject(subject) => vocabulary.system(subject.as_str()),
    };
    format!("{name} is frozen until {}.", vocabulary.time(until))
}

pub(crate) fn verdict(
    vocabulary: Vocabulary<'_>,
    kind: GrantKind,
    subject: &Subject,
    verdict: &Verdict,
) -> String {
    let subject = vocabulary.system(subject.as_str());
    text::verdict_about(&subject, vocabulary.grant(), kind, verdict)
}

const fn explain(denial: LocalDenial, reason: CheckReason) -> &'static str {
    match (denial, reason) {
        (LocalDenial::Blocked, _) => "an operator blocked it, or the agent that delegated to it",
        (LocalDenial::Pending, CheckReason::Frozen) => {
            "enough members have signed a freeze, which is not in the ledger yet"
        }
        (LocalDenial::Pending, _) => {
            "enough members have signed a revocation that ends it, which is not in the ledger yet"
        }
        (LocalDenial::Dropped, CheckReason::Frozen) => {
            "the group froze it, but the ledger has lost that decision in a failover or a restore"
        }
        (LocalDenial::Dropped, _) => {
            "the group revoked it, but the ledger has lost that decision in a failover or a restore"
        }
        (_, CheckReason::NoGrant) => "the result of the vote on it has not been confirmed yet",
        (_, CheckReason::Frozen) => {
            "it is frozen by one clock, and this machine's clock and the host's disagree"
        }
        _ => "it is not valid yet by one clock, and this machine's clock and the host's disagree",
    }
}

/// The details of a denial and how to resolve it. For an allowed check, the context keys that the grant ignores.
fn advice(
    state: &SettledState<'_>,
    vocabulary: Vocabulary<'_>,
    question: Question<'_>,
    found: &Verdict,
) -> Option<String> {
    let grant = || state.grants.get(found.grant?);
    let renew = |end| {
        format!(
            "That was at {}. A new {} needs a vote.",
            vocabulary.time(end),
            vocabulary.grant()
        )
    };

    Some(match found.reason {
        CheckReason::ParentNotLive | CheckReason::OutOfScope => return None,
        CheckReason::Granted => return unnamed(state, vocabulary, found.grant?, question.context),
        CheckReason::NoGrant => return ungranted(state, vocabulary, question),
        CheckReason::Revoked => renew(grant()?.ended?.1),
        CheckReason::Expired => renew(grant()?.expires_at?),
        CheckReason::NotYetValid => {
            let start = grant()?.terms.not_before?;
            format!("It begins {}.", vocabulary.time(start))
        }
        CheckReason::Frozen => frozen(state, vocabulary, question.subject),
    })
}

/// Lists the context keys that an allowing grant and its parents don't mention, since a key may be misspelled.
pub fn unnamed(
    state: &SettledState<'_>,
    vocabulary: Vocabulary<'_>,
    grant: GrantId,
    context: &Context,
) -> Option<String> {
    let is_named = |key: &ScopeKey| {
        let mut scopes = state.grants.lineage(grant).map(|it| &it.terms.scope);
        scopes.any(|scope| scope.dimensions().any(|(named, _)| named.covers(key)))
    };
    let unnamed = context.keys().filter(|key| !is_named(key));
    let unnamed: Vec<&str> = unnamed.map(ScopeKey::as_str).collect();
    let said = format!(
        "Its {} says nothing about {}.",
        vocabulary.grant(),
        unnamed.join(" and ")
    );
    (!unnamed.is_empty()).then_some(said)
}

/// Advice for a subject without a grant: check another kind, fix the name or start a vote.
fn ungranted(
    state: &SettledState<'_>,
    vocabulary: Vocabulary<'_>,
    question: Question<'_>,
) -> Option<String> {
    use GrantKind::{Agent, Delegation, Model};
    let subject = question.subject;
    let mut kinds = [Model, Agent, Delegation].into_iter();
    if let Some(kind) = kinds.find(|kind| state.grants.standing(*kind, subject).next().is_some()) {
        let noun = vocabulary.grant();
        return Some(format!(
            "Its {noun} is of the kind {}: check that kind instead.",
            kind.name()
        ));
    }
    if !votes_to_allow(state, question, CheckReason::NoGrant).is_empty() {
        return None;
    }
    Some(match althing::rules::names::suggestion(state, subject) {
        Some(near) => format!("Did you mean {}?", vocabulary.system(near.as_str())),
        None => "A vote can allow it.".to_owned(),
    })
}

fn frozen(state: &SettledState<'_>, vocabulary: Vocabulary<'_>, subject: &Subject) -> String {
    let freezes = state
        .grants
        .freezes(state.at)
        .filter(|(target, _)| target.covers(subject));
    let ends = freezes.map(|(target, freeze)| frozen_until(vocabulary, target, freeze.until));
    ends.collect::<Vec<_>>().join(" ")
}
