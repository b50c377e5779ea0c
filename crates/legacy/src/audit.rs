//! Entries as `export --format audit-json` printed them.

use althing::chain::line::Line;
use althing::{NodeId, ProposalId};
use serde_json::{Value, json};

use crate::signatures::raw_field;
use crate::{History, text};

impl History {
    /// Summarizes a line that was [pushed](Self::push).
    #[must_use]
    pub fn audit_entry(&self, line: &Line<'_>) -> Value {
        let data = &data_of(line);
        let statement = &data["statement"];
        let id = [
            &data["proposal_id"],
            &data["grant_id"],
            &statement["proposal_id"],
            &data["admitted_by"]["proposal"],
        ];
        let id = id.into_iter().find_map(Value::as_str);
        let actor = [
            &data["node"],
            &statement["proposer"],
            &statement["voter"],
            &statement["new_key"]["node"],
        ];

        let has_subject = !matches!(
            line.operation,
            "vote_cast" | "byzantine_detected" | "node_added" | "node_removed"
        );
        let proposal = id
            .filter(|_| has_subject)
            .and_then(|id| self.proposals.get(&id.parse::<ProposalId>().ok()?));

        json!({
            "timestamp": line.timestamp,
            "operation": line.operation,
            "proposal_id": id,
            "subject_id": proposal.map(|proposal| proposal.subject()).or(data["model"].as_str()),
            "kind": proposal.map(|proposal| proposal.kind()),
            "actor_did": actor.into_iter().find_map(Value::as_str),
            "decision": data.get("decision").or(statement.get("decision")),
            "details": self.details(line.operation, data),
        })
    }

    /// The name of the member with this id.
    #[must_use]
    pub fn name_of(&self, id: &str) -> Option<&str> {
        Some(&self.members.get(&id.parse::<NodeId>().ok()?)?.name)
    }

    fn details(&self, operation: &str, data: &Value) -> Value {
        let statement = &data["statement"];
        let count = |list: &Value| list.as_array().map_or(0, Vec::len);
        match operation {
            "ledger_created" => {
                json!({"name": statement["name"], "founders": count(&statement["founders"])})
            }
            "node_added" => pick(data, "name weight"),
            "proposal_created" => pick(statement, "title"),
            "vote_cast" => pick(statement, "vote_id"),
            "consensus_reached" => {
                let mut details = pick(
                    data,
                    "abstain_weight approve_weight byzantine_weight reason reject_weight total_weight",
                );
                details["vote_count"] = json!(count(&data["votes"]));
                details
            }
            "byzantine_detected" => evidence(data),
            "authorization_granted" => pick(&data["terms"], "expires_at scope"),
            "authorization_revoked" => pick(data, "grant_ids"),
            "prediction_recorded" => pick(data, "model_version verdict"),
            "proposal_superseded" | "proposal_failed" => pick(data, "reason"),
            "proposal_withdrawn" => json!({"reason": "by its proposer"}),
            "proposal_lapsed" => json!({"reason": "not executed in time"}),
            "decision_overturned" => json!({"reason": "by evidence"}),
            "policy_updated" => json!({"reason": "in force from now on"}),
            "freeze_imposed" => json!({"reason": format!("until {}", text(&data["until"]))}),
            "freeze_lifted" => match count(&data["freezes"]) {
                1 => json!({"reason": "1 freeze ended"}),
                freezes => json!({"reason": format!("{freezes} freezes ended")}),
            },
            "key_replaced" | "node_reinstated" => {
                json!({"reason": self.name_of(text(&data["node"]))})
            }
            "checkpoint_recorded" | "recovery_recorded" => data.clone(),
            _ => json!({}),
        }
    }
}

fn data_of(line: &Line<'_>) -> Value {
    let parse = |json: &str| serde_json::from_str::<Value>(json).unwrap_or_default();
    let Ok(prediction) = raw_field(line.data, "prediction") else {
        return parse(line.data);
    };
    // Parse field by field, because an output summary may hold numbers that don't fit in a float.
    let get = |object, name| raw_field(object, name).map(parse).ok();
    json!({
        "model": get(prediction, "model"),
        "model_version": get(prediction, "model_version"),
        "verdict": get(line.data, "verdict"),
    })
}

fn evidence(data: &Value) -> Value {
    let mut details = match (data.get("checkpoints"), data.get("consensus")) {
        (Some(pair), _) => {
            json!({"first_size": pair["first"]["size"], "second_size": pair["second"]["size"]})
        }
        (_, Some(messages)) => pick(messages, "height round step"),
        _ => json!({
            "prior_decision": data["first"]["statement"]["decision"],
            "conflicting_decision": data["second"]["statement"]["decision"],
        }),
    };
    details["suspended"] = data["suspended"].clone();
    details
}

fn pick(object: &Value, names: &str) -> Value {
    names
        .split(' ')
        .map(|name| (name, object[name].clone()))
        .collect()
}
