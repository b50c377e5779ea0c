//! The list of decisions as CSV.

use super::decisions::{select, shown_tally};
use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::text::{csv_line, date};
use crate::wording::effect::Effect;
use crate::wording::inventory_csv::BYTE_ORDER_MARK;
use crate::wording::names::Names;
use crate::wording::words;
use althing::ProposalStatus;

const COLUMNS: &str =
    "effect name term title for against result vote_ends proposer subject decision";

/// The rows of the list for the `wanted` status, on all of its pages and in its order.
pub fn csv(state: &SettledState<'_>, names: &Names<'_>, wanted: Option<ProposalStatus>) -> String {
    let mut text = BYTE_ORDER_MARK.to_owned() + &csv_line(COLUMNS.split(' '));
    for vote in select(state, wanted) {
        let effect = Effect::of(state, names, vote);
        let (tally, _) = shown_tally(state, vote);
        let end = vote.ended.as_ref().map_or(vote.deadline, |end| end.at);
        text += &csv_line([
            effect.verb.label(),
            &effect.label.name,
            &effect.term_with_version(),
            &words::title_of(names, &vote.content),
            &tally.approve.to_string(),
            &tally.reject.to_string(),
            Outcome::of(vote).name(),
            &date(end),
            &names.proposer(vote.id, vote.content.proposer),
            &vote.content.action.subject().unwrap_or_default(),
            &vote.id.to_string(),
        ]);
    }
    text
}
