//! Grants, and the answer to "may this subject act, here and now?".

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::SettledState;
use super::text::csv_line;
use crate::model::inventory::system_kind;
use crate::model::renewal;
use crate::model::system_uses::{Use, Uses};
use crate::wording::answers;
use crate::wording::vocabulary::Vocabulary;
use althing::authorization::{GrantStanding, LocalDenial, Question};
use althing::rules::action::{FreezeTarget, GrantTerms};
use althing::rules::grants::{CheckReason, Freeze};
use althing::values::scope::ScopeKey;
use althing::values::time::Seconds;
use althing::{Context, Grant, GrantId, GrantKind, ProposalId, Subject, Timestamp, Verdict};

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
        ListedGrant::of(state, id, grant).grant
    }

    /// How long this grant lasts from its start, as a renewal proposes it.
    #[must_use]
    pub fn term(&self) -> Option<Seconds> {
        renewal::own_term(&self.terms, self.granted_at, self.expires_at)
    }

    /// The status as shown to people. The rules call every ended grant revoked, even if another grant replaced it.
    #[must_use]
    pub(crate) fn status_name(&self, is_grant: impl Fn(&GrantId) -> bool) -> &'static str {
        match self.status {
            CheckReason::Revoked if self.earlier_expiry().is_some() => CheckReason::Expired.name(),
            CheckReason::Revoked if self.ended_by.as_ref().is_some_and(is_grant) => "replaced",
            status => status.name(),
        }
    }

    /// Its expiry, if it had already expired when a decision revoked or replaced it.
    #[must_use]
    pub fn earlier_expiry(&self) -> Option<Timestamp> {
        let ended_at = self.ended_at?;
        self.expires_at.filter(|expiry| *expiry <= ended_at)
    }

    /// Returns whether it has expired.
    #[must_use]
    pub fn is_over(&self, at: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= at)
    }
}

/// An [`AuthorizationList`] that also says which grants only this installation denies.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "AuthorizationList")]
#[non_exhaustive]
pub struct GrantList {
    /// The time that the list is for.
    pub at: Timestamp,
    /// The grants, in order of issue.
    pub authorizations: Vec<ListedGrant>,
    /// The uses that the grants belong to.
    pub uses: Vec<Use>,
}

/// One grant.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Authorization")]
#[non_exhaustive]
pub struct ListedGrant {
    #[serde(flatten)]
    pub grant: GrantView,
    /// The local fact for which this installation denies the grant.
    #[schemars(with = "Option<String>", extend("examples" = LocalDenial::ALL))]
    pub local_denial: Option<LocalDenial>,
}

impl GrantList {
    #[must_use]
    pub fn of(state: &SettledState<'_>) -> Self {
        let subjects = state
            .grants
            .iter()
            .map(|(_, grant)| (&grant.terms.subject, system_kind(grant.kind)));
        let uses = state.map_briefly(BTreeSet::from_iter(subjects), |state, (subject, kind)| {
            Uses::of(state, *kind, subject).all().to_vec()
        });
        Self {
            at: state.at,
            uses: uses.flatten().collect(),
            authorizations: ListedGrant::all(state).collect(),
        }
    }
}

impl ListedGrant {
    fn all(state: &SettledState<'_>) -> impl Iterator<Item = Self> {
        state.map_briefly(state.grants.iter(), |state, (id, grant)| {
            Self::of(state, *id, grant)
        })
    }

    fn of(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> Self {
        let standings = state.standings();
        let standing = standings.grant(id, state.at);
        let standing = standing.as_ref();
        // A delegation also ends with the revocation of its holder, which the grant itself does not record.
        let ending = grant.ended.or_else(|| {
            let revocation = state.proposals.get(standing?.ended_by?)?;
            Some((revocation.id, revocation.ended.as_ref()?.at))
        });
        let sentence = state
            .proposals
            .get(id)
            .map(|decision| state.preview_of(decision).sentence);

        Self {
            local_denial: standing.and_then(|standing| standing.local_denial()?.local),
            grant: GrantView {
                id,
                sentence: sentence.unwrap_or_default(),
                kind: grant.kind,
                status: standing.map_or(CheckReason::NotYetValid, GrantStanding::reason),
                parent: grant.parent,
                terms: grant.terms.clone(),
                granted_at: grant.granted_at,
                expires_at: grant.expires_at,
                ended_at: ending.map(|(_, at)| at),
                ended_by: ending.map(|(by, _)| by),
            },
        }
    }

    /// The status in a word, for people.
    #[must_use]
    pub(crate) fn status_name(&self, is_grant: impl Fn(&GrantId) -> bool) -> &'static str {
        match self.local_denial {
            Some(LocalDenial::Blocked) => "blocked",
            _ => self.grant.status_name(is_grant),
        }
    }
}

/// All grants.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub(crate) struct AuthorizationList {
    /// The time that the statuses are for.
    pub at: Timestamp,
    /// The grants, in order of issue.
    pub authorizations: Vec<GrantView>,
}

impl AuthorizationList {
    /// Lists all grants that the group has ever issued.
    #[must_use]
    pub(crate) fn of(state: &SettledState<'_>) -> Self {
        let grants = ListedGrant::all(state);
        Self {
            at: state.at,
            authorizations: grants.map(|listed| listed.grant).collect(),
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

    for listed in ListedGrant::all(state) {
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
        Self {
            target: target.clone(),
            from: freeze.from,
            until: freeze.until,
            by: freeze.by,
            sentence: answers::frozen_until(Vocabulary::Ledger, target, freeze.until),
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
    /// The verdict from the ledger's state alone. For an answer to act on, use
    /// [`AnswerView`](crate::answer::AnswerView).
    #[must_use]
    pub fn of(
        state: &SettledState<'_>,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Self {
        let (_, found) = Question::new(kind, subject, context).in_history(state, state.at);
        Self::of_verdict(state, kind, subject, context, found)
    }

    pub(crate) fn of_verdict(
        state: &SettledState<'_>,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        found: Verdict,
    ) -> Self {
        Self {
            allowed: found.is_allowed(),
            sentence: answers::with_advice(
                state,
                Vocabulary::Ledger,
                Question::new(kind, subject, context),
                &found,
            ),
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
