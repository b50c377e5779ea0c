//! The calls and processes around a stop, as the status gives them to programs.

use std::collections::BTreeMap;

use serde::Serialize;

use althing::internal::records::Finding;
use althing::{GrantKind, Timestamp};

/// The calls, starts and processes of one model or agent around its stops. None of them is a violation.
#[derive(Serialize, schemars::JsonSchema)]
#[schemars(rename = "CallsAfterStop")]
pub(super) struct AfterStopView {
    /// The subject.
    name: String,
    /// `model` or `agent`.
    kind: GrantKind,
    /// The calls that came after a stop that had not arrived.
    calls: u64,
    /// The starts of supervised processes that did.
    starts: u64,
    /// The supervised processes that were seen running more than ten seconds after a stop.
    processes: u64,
    /// How long after its stop the slowest of those was seen, in milliseconds.
    delay_ms: Option<u64>,
    /// The calls that are dated before a stop, but were recorded more than five minutes after it.
    recorded_after_stop: u64,
    /// The time of the first of all these.
    first_at: Timestamp,
    /// The time of the last.
    last_at: Timestamp,
    /// Whether a call or a start came more than a second after its stop, or there are such `processes`.
    needs_attention: bool,
}

impl AfterStopView {
    pub(super) fn all(findings: &[Finding]) -> Vec<Self> {
        let mut views = BTreeMap::new();
        for finding in findings {
            let Some(found) = finding.calls() else {
                continue;
            };
            let view = views
                .entry((&found.name, found.grant_kind))
                .or_insert(Self {
                    name: found.name.clone(),
                    kind: found.grant_kind,
                    calls: 0,
                    starts: 0,
                    processes: 0,
                    delay_ms: None,
                    recorded_after_stop: 0,
                    first_at: found.first_at,
                    last_at: found.last_at,
                    needs_attention: false,
                });
            match finding {
                Finding::AfterStop(_) => view.calls += found.count,
                Finding::StartedAfterStop(_) => view.starts += found.count,
                Finding::RanAfterStop { delay_ms, .. } => {
                    view.processes += found.count;
                    view.delay_ms = view.delay_ms.max(Some(*delay_ms));
                }
                _ => view.recorded_after_stop += found.count,
            }
            view.first_at = view.first_at.min(found.first_at);
            view.last_at = view.last_at.max(found.last_at);
            view.needs_attention |= !finding.is_routine();
        }
        views.into_values().collect()
    }
}
