//! The answer to a check, with the facts behind it and what would change it.

use std::collections::BTreeSet;

use super::vocabulary::Vocabulary;
use super::words::listed;
use crate::SettledState;
use crate::model::standing::open_grant_votes;
use crate::text;
use althing::authorization::{Answer, LocalDenial, Question};
use althing::rules::action::FreezeTarget;
use althing::rules::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::values::scope::{ScopeDimension, ScopeKey};
use althing::{Context, Digest, GrantId, GrantKind, Subject, Timestamp, Verdict};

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
    let advice = advice(state, vocabulary, subject, question.context, found);
    let mut sentences = Vec::new();
    if let Some(ended) = ended_grant(state, question, found) {
        sentences.push(format!(
            "{} is denied: {} {}, which covered this, {} on {}.",
            vocabulary.system(subject.as_str()),
            vocabulary.grant(),
            ended.grant.short(),
            how_it_ended(&ended),
            vocabulary.time(ended.at)
        ));
        if found.reason == CheckReason::OutOfScope {
            sentences.push(format!(
                "Its newest {} has other limits.",
                vocabulary.grant()
            ));
            sentences.extend(advice);
        }
    } else {
        sentences.push(verdict(vocabulary, question.kind, subject, found));
        sentences.extend(advice);
    }
    if found.reason != CheckReason::Frozen && state.grants.is_frozen(subject, state.at) {
        sentences.push(frozen(state, vocabulary, subject));
    }
    sentences.join(" ")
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
    subject: &Subject,
    context: &Context,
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
        CheckReason::ParentNotLive => return None,
        CheckReason::Granted => return unnamed(state, vocabulary, found.grant?, context),
        CheckReason::NoGrant => ungranted(state, vocabulary, subject),
        CheckReason::Revoked => renew(grant()?.ended?.1),
        CheckReason::Expired => renew(grant()?.expires_at?),
        CheckReason::NotYetValid => {
            let start = grant()?.terms.not_before?;
            format!("It begins {}.", vocabulary.time(start))
        }
        CheckReason::OutOfScope => {
            let keys = found.outside.iter();
            let found = keys.filter_map(|key| mismatch(state, found.grant?, key, context));
            found.collect::<Vec<_>>().join(" ")
        }
        CheckReason::Frozen => frozen(state, vocabulary, subject),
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

/// Advice for a subject without a grant: check another kind, wait for an open vote, fix the name or start a vote.
fn ungranted(state: &SettledState<'_>, vocabulary: Vocabulary<'_>, subject: &Subject) -> String {
    use GrantKind::{Agent, Delegation, Model};
    let mut kinds = [Model, Agent, Delegation].into_iter();
    if let Some(kind) = kinds.find(|kind| state.grants.standing(*kind, subject).next().is_some()) {
        return format!(
            "Its {} is of the kind {}: check that kind instead.",
            vocabulary.grant(),
            kind.name()
        );
    }

    let votes = open_grant_votes(state, subject);
    match listed(votes.iter().map(|vote| vote.short())) {
        Some(vote) if votes.len() == 1 => format!("The vote on it, {vote}, is open."),
        Some(votes) => format!("The votes on it, {votes}, are open."),
        None => match althing::names::suggestion(state, subject) {
            Some(near) => format!("Did you mean {}?", vocabulary.system(near.as_str())),
            None => "A vote can allow it.".to_owned(),
        },
    }
}

fn frozen(state: &SettledState<'_>, vocabulary: Vocabulary<'_>, subject: &Subject) -> String {
    let freezes = state
        .grants
        .freezes(state.at)
        .filter(|(target, _)| target.covers(subject));
    let ends = freezes.map(|(target, freeze)| frozen_until(vocabulary, target, freeze.until));
    ends.collect::<Vec<_>>().join(" ")
}

/// Compares the context's value for `key` with what the grant, or a grant that it was delegated from, allows.
fn mismatch(
    state: &SettledState<'_>,
    grant: GrantId,
    key: &ScopeKey,
    context: &Context,
) -> Option<String> {
    let mut scopes = state.grants.lineage(grant).map(|it| &it.terms.scope);
    let scope = scopes.find(|scope| scope.keys_outside(context).any(|it| it == key))?;

    let expected = match scope.dimensions().find(|(it, _)| *it == key) {
        None => return Some(format!("Nobody has approved this or any other {key}.")),
        Some((_, ScopeDimension::Limit(most))) => format!("at most {most}"),
        Some((_, ScopeDimension::Values(values))) => {
            let artifact = context.get(key).filter(|_| key.as_str() == "artifact");
            if let Some(cause) = artifact.and_then(|found| artifact_mismatch(values, found)) {
                return Some(cause.to_owned());
            }
            let values: Vec<&str> = values.iter().map(String::as_str).collect();
            values.join(" or ")
        }
    };

    Some(match context.about(key) {
        Some(found) => format!("Expected {key} {expected}, found {found}."),
        None => format!("Expected {key} {expected}, but the request has none."),
    })
}

/// Explains an artifact mismatch that comparing the digests would not reveal: renamed files, or a plain checksum.
pub fn artifact_mismatch(approved: &BTreeSet<String>, found: &str) -> Option<&'static str> {
    let is_checksum_of = |checksum: &str, digest: &str| {
        let checksum = checksum.parse::<Digest>();
        checksum.is_ok_and(|checksum| Digest::of(checksum.as_bytes()).to_string() == digest)
    };
    if approved.contains(found) {
        Some("The files have the approved contents, but under different names.")
    } else if approved.iter().any(|value| is_checksum_of(found, value)) {
        Some("That is the file's sha256sum. Use the digest that `althing artifact` prints.")
    } else if approved.iter().any(|value| is_checksum_of(value, found)) {
        Some(
            "The grant lists the file's sha256sum, not its artifact digest. Propose it again with --artifact PATH.",
        )
    } else {
        None
    }
}
