//! The result of a check, in one form for all sources: a ledger, a receipt or a server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Deserializer};

use althing::authorization::LocalDenial;
use althing::internal::ended_grant::EndedGrant;
use althing::rules::grants::CheckReason;
use althing::{GrantId, GrantKind, Seconds, Subject, Timestamp};
use althing_views::answer::AnswerView;
use althing_views::authorizations::CheckView;

/// The field names match a check's JSON form.
#[derive(Clone, Deserialize)]
pub struct CheckResult {
    pub allowed: bool,
    pub sentence: String,
    pub grant: Option<GrantId>,
    pub ended_grant: Option<EndedGrant>,
    pub obligations: BTreeMap<String, u64>,
    pub outside: BTreeSet<String>,
    pub as_of_seq: u64,
    pub kind: GrantKind,
    pub subject: Subject,
    pub reason: CheckReason,
    pub at: Timestamp,
    pub fresh_within: Option<Seconds>,
    #[serde(default, deserialize_with = "known_denial")]
    pub local_denial: Option<LocalDenial>,
    pub host_age_seconds: Option<Seconds>,
    #[serde(default)]
    pub overridden: bool,
    /// The age that freshness limits are compared with; `None` if the installation can't have missed a decision.
    pub staleness_seconds: Option<Seconds>,
    override_until: Option<Timestamp>,
    /// The query parameters of the check, if a server answered it. Empty otherwise.
    #[serde(skip)]
    pub query: Box<[(&'static str, String)]>,
}

/// Reads an unknown cause, which a newer server may send, as `None`. A parse error would count as an outage, whereas a
/// denial must stop the wrapper at once.
fn known_denial<'de, D: Deserializer<'de>>(json: D) -> Result<Option<LocalDenial>, D::Error> {
    let name = Option::<String>::deserialize(json)?;
    Ok(name.and_then(|name| name.parse().ok()))
}

impl CheckResult {
    /// The reason in a word, such as `revoked` or `blocked`.
    pub fn cause(&self) -> &'static str {
        self.local_denial
            .map_or(self.reason.name(), LocalDenial::name)
    }

    pub fn is_blocked(&self) -> bool {
        self.local_denial == Some(LocalDenial::Blocked)
    }

    pub fn is_out_of_scope(&self) -> bool {
        self.local_denial.is_none() && self.reason == CheckReason::OutOfScope
    }

    /// Returns whether an operator has suspended `--max-staleness`.
    pub const fn has_override(&self) -> bool {
        self.override_until.is_some()
    }

    /// How much longer a wrapper may rely on this decision under the grant's and the operator's freshness limits;
    /// `None` if neither applies.
    pub fn remaining_freshness(&self, max_staleness: Option<Seconds>) -> Option<Duration> {
        let staleness = self.staleness_seconds.map_or(0, Seconds::get);
        let rest_of = |limit: Seconds| Duration::from_secs(limit.get().saturating_sub(staleness));

        // An override suspends only the operator's limit.
        let of_operator = match self.override_until {
            Some(end) => {
                let suspended = end.as_micros().saturating_sub(self.at.as_micros());
                max_staleness.map(|limit| rest_of(limit).max(Duration::from_micros(suspended)))
            }
            None => max_staleness.map(rest_of),
        };
        let of_grant = self.fresh_within.map(rest_of);
        of_grant.into_iter().chain(of_operator).min()
    }
}

impl From<&CheckView> for CheckResult {
    fn from(view: &CheckView) -> Self {
        let obligations = view.obligations.iter();
        Self {
            allowed: view.allowed,
            sentence: view.sentence.clone(),
            grant: view.grant,
            ended_grant: None,
            obligations: obligations
                .map(|(key, limit)| (key.to_string(), *limit))
                .collect(),
            outside: view.outside.iter().map(ToString::to_string).collect(),
            as_of_seq: view.as_of_seq,
            kind: view.kind,
            subject: view.subject.clone(),
            reason: view.reason,
            at: view.at,
            fresh_within: view.fresh_within,
            local_denial: None,
            host_age_seconds: None,
            overridden: false,
            staleness_seconds: None,
            override_until: None,
            query: Box::default(),
        }
    }
}

impl From<&AnswerView> for CheckResult {
    fn from(answer: &AnswerView) -> Self {
        Self {
            local_denial: answer.local_denial,
            ended_grant: answer.ended_grant,
            host_age_seconds: answer.host_age_seconds,
            overridden: answer.overridden,
            staleness_seconds: answer.staleness_seconds,
            override_until: answer.override_until,
            ..Self::from(&answer.view)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The seconds for which a yes that is 5 seconds stale lasts, under an operator's limit of 20.
    fn remaining(fields: &Value) -> Option<u64> {
        let mut answer = json!({
            "allowed": true, "sentence": "", "obligations": {}, "outside": [], "as_of_seq": 1, "kind": "model",
            "subject": "urn:model:triage", "reason": "granted", "at": "2027-01-01T00:00:00.000000Z",
            "staleness_seconds": 5,
        });
        for (name, value) in fields.as_object().unwrap() {
            answer[name] = value.clone();
        }
        let decision = CheckResult::deserialize(answer).unwrap();
        let remaining = decision.remaining_freshness(Seconds::new(20));
        remaining.map(|time| time.as_secs())
    }

    #[test]
    fn the_stricter_limit_counts_and_an_override_suspends_only_the_operators() {
        let in_a_minute = "2027-01-01T00:01:00.000000Z";
        for (fields, expected) in [
            (json!({}), Some(15)),
            (json!({"fresh_within": 10}), Some(5)),
            (json!({"fresh_within": 30}), Some(15)),
            (json!({"override_until": in_a_minute}), Some(60)),
            (
                json!({"override_until": in_a_minute, "fresh_within": 30}),
                Some(25),
            ),
        ] {
            assert_eq!(remaining(&fields), expected, "{fields}");
        }
    }
}
