//! Grants, and the answer to "may this subject act, here and now?".

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::SettledState;
use super::text::{csv_line, time, verdict};
use althing::authorization::LocalDenial;
use althing::rules::action::{FreezeTarget, GrantTerms};
use althing::rules::grants::{CheckReason, Freeze};
use althing::values::scope::{ScopeDimension, ScopeKey};
use althing::values::time::Seconds;
use althing::{
    Context, Digest, Grant, GrantId, GrantKind, ProposalId, Subject, Timestamp, Verdict,
};

/// One grant.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct GrantView {
    /// The grant's id, which is that of its proposal.
    pub id: GrantId,
    /// The grant's terms as a sentence.
    pub sentence: String,
    /// Its kind: `model`, `agent` or `delegation`.
    pub kind: GrantKind,
    /// `granted`, or the reason why it allows nothing now.
    pub status: CheckReason,
    /// The grant that this one is delegated from.
    pub parent: Option<GrantId>,
    /// Its terms, as they were signed.
    pub terms: GrantTerms,
    /// When it was granted.
    pub granted_at: Timestamp,
    /// When it expires; it is no longer valid at that instant.
    pub expires_at: Option<Timestamp>,
    /// The time of the decision that ended it.
    pub ended_at: Option<Timestamp>,
    /// The decision that ended it.
    pub ended_by: Option<ProposalId>,
}

impl GrantView {
    /// One grant.
    #[must_use]
    pub fn of(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> Self {
        let decision = state.proposals.get(id);
        let sentence = decision.map(|it| state.preview_of(it).sentence);
        Self {
            id,
            sentence: sentence.unwrap_or_default(),
            kind: grant.kind,
            status: local_denial(state, id)
                .map_or_else(|| status(state, id, grant), |(reason, _)| reason),
            parent: grant.parent,
            terms: grant.terms.clone(),
            granted_at: grant.granted_at,
            expires_at: grant.expires_at,
            ended_at: state.ending(id, grant).map(|(_, at)| at),
            ended_by: state.ending(id, grant).map(|(by, _)| by),
        }
    }

    /// How long a renewal lasts: as long as this grant does from its start, to the minute.
    #[doc(hidden)]
    #[must_use]
    pub fn term(&self) -> Option<Seconds> {
        let later_start = self
            .terms
            .not_before
            .filter(|start| *start > self.granted_at);
        let signed = self
            .terms
            .duration_seconds
            .filter(|_| later_start.is_none());
        signed.or_else(|| {
            let start = later_start.unwrap_or(self.granted_at).as_micros();
            let micros = self.expires_at?.as_micros().saturating_sub(start);
            Seconds::new((micros / 60_000_000).max(1) * 60)
        })
    }

    /// The status for people. The rules call every ended grant revoked, also one that another grant replaced.
    #[doc(hidden)]
    #[must_use]
    pub fn status_name(&self, is_grant: impl Fn(&GrantId) -> bool) -> &'static str {
        match self.status {
            CheckReason::Revoked if self.ended_by.as_ref().is_some_and(is_grant) => "replaced",
            status => status.name(),
        }
    }

    /// Returns whether it has expired.
    #[must_use]
    pub fn is_over(&self, at: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= at)
    }
}

/// The answer to a check that this grant would lead to wherever it holds.
fn status(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> CheckReason {
    let is_frozen = |it: &Grant| state.grants.is_frozen(&it.terms.subject, state.at);
    let holds = |it: &Grant| it.state(state.at) == CheckReason::Granted && !is_frozen(it);
    match grant.state(state.at) {
        CheckReason::Granted if grant.ended.is_none() && state.ending(id, grant).is_some() => {
            CheckReason::Revoked
        }
        CheckReason::Granted if is_frozen(grant) => CheckReason::Frozen,
        CheckReason::Granted if !state.grants.lineage(id).all(holds) => CheckReason::ParentNotLive,
        own => own,
    }
}

/// The local fact that denies a grant which the group's history allows.
fn local_denial(state: &SettledState<'_>, id: GrantId) -> Option<(CheckReason, LocalDenial)> {
    let denial = state.denials.as_ref()?.local_denial(id)?;
    if denial.1 == LocalDenial::Unconfirmed {
        return None;
    }
    (status(state, id, state.grants.get(id)?) == CheckReason::Granted).then_some(denial)
}

/// An [`AuthorizationList`] that also says which grants only this installation denies.
#[doc(hidden)]
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct GrantList {
    pub at: Timestamp,
    pub authorizations: Vec<ListedGrant>,
}

#[doc(hidden)]
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct ListedGrant {
    #[serde(flatten)]
    pub grant: GrantView,
    pub local_denial: Option<LocalDenial>,
}

impl GrantList {
    #[must_use]
    pub fn of(state: &SettledState<'_>) -> Self {
        let listed = |grant: GrantView| ListedGrant {
            local_denial: local_denial(state, grant.id).map(|(_, denial)| denial),
            grant,
        };
        let AuthorizationList { at, authorizations } = AuthorizationList::of(state);
        Self {
            at,
            authorizations: authorizations.into_iter().map(listed).collect(),
        }
    }
}

impl ListedGrant {
    /// The status in a word, for people.
    #[must_use]
    pub fn status_name(&self, is_grant: impl Fn(&GrantId) -> bool) -> &'static str {
        match self.local_denial {
            Some(LocalDenial::Blocked) => "blocked",
            _ => self.grant.status_name(is_grant),
        }
    }
}

/// All grants.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct AuthorizationList {
    /// The time that the statuses are for.
    pub at: Timestamp,
    /// The grants, in order of issue.
    pub authorizations: Vec<GrantView>,
}

impl AuthorizationList {
    /// Lists all grants that the group has ever issued.
    #[must_use]
    pub fn of(state: &SettledState<'_>) -> Self {
        let grants = state.grants.iter();
        Self {
            at: state.at,
            authorizations: grants
                .map(|(id, it)| GrantView::of(state, id, it))
                .collect(),
        }
    }
}

/// All grants as comma-separated values (RFC 4180).
#[must_use]
pub fn table(state: &SettledState<'_>) -> String {
    let mut text = csv_line([
        "subject",
        "kind",
        "status",
        "granted_at",
        "expires_at",
        "ended_at",
        "decision",
        "sentence",
    ]);
    for listed in GrantList::of(state).authorizations {
        let (grant, id) = (&listed.grant, listed.grant.id);
        let at = |time: Option<Timestamp>| time.map_or_else(String::new, |it| it.to_string());
        text += &csv_line([
            grant.terms.subject.as_str(),
            grant.kind.name(),
            listed.status_name(|id| state.grants.get(*id).is_some()),
            &grant.granted_at.to_string(),
            &at(grant.expires_at),
            &at(grant.ended_at),
            &id.to_string(),
            &grant.sentence,
        ]);
    }
    text
}

/// An active freeze.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct FreezeView {
    /// The subject, or `*`.
    pub target: FreezeTarget,
    /// When it began.
    pub from: Timestamp,
    /// When it expires; it no longer applies at that instant.
    pub until: Timestamp,
    /// The decision that imposed it.
    pub by: ProposalId,
    /// The freeze in a sentence.
    pub sentence: String,
}

impl FreezeView {
    /// The active freezes, for one subject or for all.
    #[must_use]
    pub fn all(state: &SettledState<'_>, subject: Option<&Subject>) -> Vec<Self> {
        let freezes = state.grants.freezes(state.at);
        let wanted = freezes.filter(|(it, _)| subject.is_none_or(|subject| it.covers(subject)));
        wanted
            .map(|(target, freeze)| Self::of(target, freeze))
            .collect()
    }

    fn of(target: &FreezeTarget, freeze: &Freeze) -> Self {
        let whose = match target {
            FreezeTarget::Everything => "Everything",
            FreezeTarget::Subject(subject) => subject.as_str(),
        };
        Self {
            target: target.clone(),
            from: freeze.from,
            until: freeze.until,
            by: freeze.by,
            sentence: format!("{whose} is frozen until {} UTC.", time(freeze.until)),
        }
    }
}

/// The answer to a check.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct CheckView {
    /// True if the subject may act.
    pub allowed: bool,
    /// The answer in words, with its reason and any remedy.
    pub sentence: String,
    /// The reason, as a stable code.
    pub reason: CheckReason,
    /// The model or agent.
    pub subject: Subject,
    /// The kind of grant that was checked.
    pub kind: GrantKind,
    /// The time of the answer.
    pub at: Timestamp,
    /// The last entry that the answer is based on.
    pub as_of_seq: u64,
    /// The grant that allows it, or the one that comes closest.
    pub grant: Option<GrantId>,
    /// The context keys that are outside the grant's scope, such as `artifact` if the weights are not the approved
    /// ones.
    pub outside: BTreeSet<ScopeKey>,
    /// The limits that the caller must enforce.
    pub obligations: BTreeMap<ScopeKey, u64>,
    /// How long this answer may be used, in seconds.
    pub fresh_within: Option<Seconds>,
}

impl CheckView {
    /// What the state alone says. For an answer to act on, use [`AnswerView`](crate::answer::AnswerView).
    #[must_use]
    pub fn of(
        state: &SettledState<'_>,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Self {
        let found = state.grants.check(kind, subject, context, state.at);
        Self::of_verdict(state, kind, subject, context, found)
    }

    pub(crate) fn of_verdict(
        state: &SettledState<'_>,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        found: Verdict,
    ) -> Self {
        let answer = verdict(kind, subject, &found);
        let advice = advice(state, subject, context, &found);
        let is_frozen =
            found.reason != CheckReason::Frozen && state.grants.is_frozen(subject, state.at);
        let frozen = is_frozen.then(|| frozen(state, subject));
        Self {
            allowed: found.is_allowed(),
            sentence: [Some(answer), advice, frozen]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(" "),
            reason: found.reason,
            subject: subject.clone(),
            kind,
            at: state.at,
            as_of_seq: state.recorded.entries,
            grant: found.grant,
            outside: found.outside,
            obligations: found.obligations,
            fresh_within: found.fresh_within,
        }
    }
}

/// The facts behind a no, and what changes it.
fn advice(
    state: &SettledState<'_>,
    subject: &Subject,
    context: &Context,
    found: &Verdict,
) -> Option<String> {
    let grant = || state.grants.get(found.grant?);
    let renew = |end| format!("That was at {} UTC. A new grant needs a vote.", time(end));
    Some(match found.reason {
        CheckReason::ParentNotLive => return None,
        CheckReason::Granted => return unnamed(state, found.grant?, context),
        CheckReason::NoGrant => ungranted(state, subject),
        CheckReason::Revoked => renew(grant()?.ended?.1),
        CheckReason::Expired => renew(grant()?.expires_at?),
        CheckReason::NotYetValid => {
            let start = grant()?.terms.not_before?;
            format!("It begins {} UTC.", time(start))
        }
        CheckReason::OutOfScope => {
            let keys = found.outside.iter();
            let found = keys.filter_map(|key| mismatch(state, found.grant?, key, context));
            found.collect::<Vec<_>>().join(" ")
        }
        CheckReason::Frozen => frozen(state, subject),
    })
}

/// The circumstances that played no part in a yes: perhaps a key is misspelt.
fn unnamed(state: &SettledState<'_>, grant: GrantId, context: &Context) -> Option<String> {
    let is_named = |key: &ScopeKey| {
        let mut scopes = state.grants.lineage(grant).map(|it| &it.terms.scope);
        scopes.any(|scope| scope.dimensions().any(|(named, _)| named.covers(key)))
    };
    let unnamed = context.keys().filter(|key| !is_named(key));
    let unnamed: Vec<&str> = unnamed.map(ScopeKey::as_str).collect();
    let said = format!("Its grant says nothing about {}.", unnamed.join(" and "));
    (!unnamed.is_empty()).then_some(said)
}

/// The way to a grant: asked as another kind, by a vote that is open, or by one that is yet to be opened.
fn ungranted(state: &SettledState<'_>, subject: &Subject) -> String {
    use GrantKind::{Agent, Delegation, Model};
    let mut kinds = [Model, Agent, Delegation].into_iter();
    if let Some(kind) = kinds.find(|kind| state.grants.standing(*kind, subject).next().is_some()) {
        return format!(
            "It has a grant of the kind {}: check that kind instead.",
            kind.name()
        );
    }
    match open_vote(state, subject) {
        Some(vote) => format!("The vote on it, {}, is open.", vote.short()),
        None => match althing::names::suggestion(state, subject) {
            Some(near) => format!("Did you mean {near}?"),
            None => "A vote can allow it.".to_owned(),
        },
    }
}

/// The open vote that would give a subject a grant.
pub(super) fn open_vote(state: &SettledState<'_>, subject: &Subject) -> Option<ProposalId> {
    let mut open = state.proposals.open();
    let vote = open.find(|it| {
        let grants = it.content.action.grants();
        grants.is_some_and(|(_, terms)| terms.subject == *subject)
    });
    vote.map(|it| it.id)
}

fn frozen(state: &SettledState<'_>, subject: &Subject) -> String {
    let freezes = FreezeView::all(state, Some(subject)).into_iter();
    let ends = freezes.map(|freeze| freeze.sentence);
    ends.collect::<Vec<_>>().join(" ")
}

/// The values that a grant, or one that it was passed on from, allows for a key, and the one that was found.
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

/// Explains the mismatches that a comparison of the digests would not.
fn artifact_mismatch(approved: &BTreeSet<String>, found: &str) -> Option<&'static str> {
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
