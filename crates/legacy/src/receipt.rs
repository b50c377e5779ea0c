//! First-release receipts. They are shown but not verified, because verifying them would need the old rules.

use althing::chain::line::Line;
use serde_json::{Value, json};

use crate::{is_first_release, text};

/// What a first-release receipt claims: its grant, decision and checkpoint. `None` for any other file.
#[must_use]
pub fn describe_receipt(bytes: &[u8]) -> Option<Value> {
    let receipt: Value = serde_json::from_slice(bytes).ok()?;
    if !is_first_release(text(&receipt["entries"][0]["line"]).as_bytes()) {
        return None;
    }

    let event = |operation: &str, id: &str| {
        let entries = receipt["entries"].as_array()?.iter();
        let lines = entries.filter_map(|entry| Line::decode(text(&entry["line"]).as_bytes()).ok());
        lines
            .filter(|line| line.operation == operation)
            .find_map(|line| {
                let data: Value = serde_json::from_str(line.data).ok()?;
                (data[id] == receipt["grant"]).then_some((line, data))
            })
    };

    let grant = event("authorization_granted", "grant_id").map(|(line, data)| {
        let terms = &data["terms"];
        json!({
            "id": data["grant_id"],
            "kind": data["kind"],
            "subject": terms["subject"],
            "scope": terms["scope"],
            "not_before": terms["not_before"],
            "expires_at": terms["expires_at"],
            "granted_seq": line.seq,
            "granted_at": line.timestamp,
        })
    });

    let mut checkpoint = text(&receipt["checkpoint"]).lines();
    Some(json!({
        "grant": grant,
        "decision": event("consensus_reached", "proposal_id").map(|(_, data)| data),
        "origin": checkpoint.next(),
        "size": checkpoint.next().and_then(|size| size.parse::<u64>().ok()),
    }))
}
