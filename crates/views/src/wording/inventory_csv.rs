//! The inventory as CSV.

use super::names::Names;
use super::words;
use crate::model::conditions::has_conditions;
use crate::model::inventory::{System, system_kind};
use crate::model::standing::end_of;
use crate::text::csv_line;
use crate::text::date;
use althing::values::scope::{Scope, ScopeDimension};
use althing::{Grant, State};

const COLUMNS: &str = "name owner purpose risk review_date kind subject status approvers last_use \
                       proposed_owner proposed_purpose proposed_risk proposed_review_date";
const USE_COLUMNS: [&str; 4] = ["limits", "ends", "attention", "conditions_not_enforced"];
/// Excel assumes a legacy encoding unless the file starts with this.
pub(crate) const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The inventory as CSV. Proposed facts have their own columns. A lapsed vote is shown as rejected unless
/// `tells_lapsed` is set.
pub fn csv(state: &State, systems: &[System<'_>], tells_lapsed: bool) -> String {
    let mut text = BYTE_ORDER_MARK.to_owned() + &csv_line(COLUMNS.split(' '));
    for system in systems {
        text += &csv_line(
            cells(system, &system.approvers(state), tells_lapsed)
                .iter()
                .map(String::as_str),
        );
    }
    text
}

/// As [`csv`], with each use's terms. Several grants are listed in the same order under `limits` and `ends`.
pub fn csv_by_use(names: &Names<'_>, uses: &[System<'_>], tells_lapsed: bool) -> String {
    let state = names.state();
    let mut text = BYTE_ORDER_MARK.to_owned() + &csv_line(COLUMNS.split(' ').chain(USE_COLUMNS));
    for row in uses {
        let each =
            |cell: &dyn Fn(&Grant) -> String| Vec::from_iter(row.live(state).map(cell)).join(" | ");
        let approvers = row.approvers_as(|vote, node| names.voter(vote.id, node));
        let terms = [
            each(&|grant| limits(&grant.terms.scope, has_conditions(&row.approved.conditions))),
            each(&|grant| end_of(state, grant).map_or("never".to_owned(), date)),
            Vec::from_iter(row.flags()).join(" | "),
            row.approved.conditions.clone(),
        ];
        text += &csv_line(
            cells(row, &approvers, tells_lapsed)
                .iter()
                .chain(&terms)
                .map(String::as_str),
        );
    }
    text
}

fn cells(system: &System<'_>, approvers: &[String], tells_lapsed: bool) -> [String; 14] {
    let System {
        approved, proposed, ..
    } = system;
    let status = match tells_lapsed {
        true => system.status,
        false => system.status.for_programs(),
    };

    [
        system.name(),
        &approved.owner,
        &approved.purpose,
        &approved.risk,
        &approved.review_date,
        system_kind(system.kind).name(),
        system.id,
        status.name(),
        &approvers.join(", "),
        &system.last_use.map(date).unwrap_or_default(),
        &proposed.owner,
        &proposed.purpose,
        &proposed.risk,
        &proposed.review_date,
    ]
    .map(str::to_owned)
}

/// The column `limits` keeps its released wording, because scripts and spreadsheets filter by it.
fn limits(scope: &Scope, has_conditions: bool) -> String {
    if scope.is_unrestricted() {
        return words::extent(scope, has_conditions);
    }
    let limits = scope.dimensions().map(|(key, dimension)| match dimension {
        ScopeDimension::Limit(limit) => {
            let name = key.as_str().trim_start_matches("max_");
            format!("{name} is at most {limit}")
        }
        ScopeDimension::Values(_) if key.as_str() == words::ARTIFACT => {
            let digests = scope.artifact_digests().into_iter();
            let digests = Vec::from_iter(digests.map(|it| words::shortened(it, 20)));
            format!("the model files are {}", digests.join(" or "))
        }
        ScopeDimension::Values(values) => {
            let values = Vec::from_iter(values.iter().cloned());
            format!("{key} is {}", values.join(" or "))
        }
    });
    format!("where {}", Vec::from_iter(limits).join(" and "))
}
