//! Translates a first-release policy to the current format.

use std::collections::BTreeMap;

use althing::Policy;
use althing::rules::Constitution;
use althing::values::weight::Fraction;
use serde_json::{Value, json};

use crate::{LegacyError, field, text};

const GRANT_KINDS: [&str; 3] = ["authorize-model", "authorize-agent", "delegation"];

/// The kinds that share a built-in rule today, and that rule.
const RULES: [(&[&str], &str); 4] = [
    (
        &GRANT_KINDS,
        "more than 1/2 of the weight, 2/3 of the votes, two members, and the migrated requirements",
    ),
    (
        &[
            "revoke-model",
            "revoke-agent",
            "revoke-delegation",
            "lift-freeze",
        ],
        "more than 1/2 of the weight within 1 day",
    ),
    (
        &["emergency-freeze"],
        "more than 1/3 of the weight within 1 day",
    ),
    (
        &["add-node", "remove-node", "replace-key", "update-policy"],
        "more than 1/2 of the weight, 2/3 of the votes and two members within 30 days",
    ),
];

/// A kind's rule: the default, with the kind's overrides.
fn rule(policy: &Value, kind: &str) -> Value {
    let layers = [&policy["default"], &policy["kinds"][kind]].into_iter();
    let fields = layers.filter_map(Value::as_object).flatten();
    fields
        .map(|(name, value)| (name.as_str(), value.clone()))
        .collect()
}

/// Builds a policy with a requirement for each kind of grant whose old rule was stricter than the built-in rule.
pub(crate) fn translate(policy: &Value) -> Result<Policy, LegacyError> {
    let early: bool = field(policy, "early_decision")?;
    let mut requirements = Vec::new();
    for kind in GRANT_KINDS {
        let rule = rule(policy, kind);
        let absolute =
            field::<Option<Fraction>>(&rule, "absolute")?.filter(|share| !share.reached_by(1, 2));
        let voting = field::<u64>(&rule, "voting_seconds")?.min(Policy::MAX_VOTING.get());
        let is_longer = voting > Constitution::default().grants.voting.get();
        if absolute.is_some() || is_longer || !early {
            requirements.push(json!({
                "name": format!("migrated-{kind}"),
                "kinds": [kind],
                "early": early,
                "weight": absolute.map(|share| format!(">{share}")),
                "voting_seconds": if is_longer { voting } else { 0 },
            }));
        }
    }
    serde_json::from_value(json!(requirements)).map_err(LegacyError::malformed)
}

/// The settings that have no equivalent, one sentence each.
pub(crate) fn differences(policy: &Value) -> Vec<String> {
    let mut notes = Vec::new();
    for (kinds, today) in RULES {
        let mut by_rule: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for kind in kinds {
            by_rule
                .entry(describe(&rule(policy, kind)))
                .or_default()
                .push(kind);
        }
        for (before, kinds) in by_rule {
            notes.push(format!(
                "{} needed {before}; now {today}.",
                kinds.join(", ")
            ));
        }
    }

    if policy["predictions"] == "refuse" {
        notes.push(
            "Unauthorized predictions were refused; now they are recorded and flagged.".to_owned(),
        );
    }

    for (name, same, today) in [
        ("early_decision", json!(true), "it is kept for grants only"),
        ("delegation_depth", json!(3), "it is now 3"),
        ("max_freeze_seconds", json!(259_200), "it is now 3 days"),
        (
            "floors",
            json!({}),
            "the built-in rules are now the only floor",
        ),
        (
            "max_open_proposals",
            Value::Null,
            "a member now has 100 statements a day",
        ),
        (
            "evidence_window_seconds",
            Value::Null,
            "evidence no longer expires or suspends a member",
        ),
    ] {
        if policy[name] != same {
            notes.push(format!("{name} was {}; {today}.", policy[name]));
        }
    }
    notes
}

fn describe(rule: &Value) -> String {
    let shares = ["quorum", "approval", "absolute"]
        .into_iter()
        .filter(|name| !rule[name].is_null());
    let shares: Vec<String> = shares
        .map(|name| format!("{name} {}", text(&rule[name])))
        .collect();
    let mut words = format!("{} within {} s", shares.join(", "), rule["voting_seconds"]);
    if rule["timelock_seconds"] != 0 {
        words += &format!(
            ", then a timelock of {} s, which is dropped",
            rule["timelock_seconds"]
        );
    }
    words
}
