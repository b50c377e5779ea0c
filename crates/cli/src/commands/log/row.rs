//! An entry as a row of the log. Rows are printed as they are read, so the columns have fixed widths.

use althing::chain::line::Line;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Entry, Event, ProposalStatus, State};
use althing_views::SettledState;
use althing_views::layout::{self, Text, dim, escaped};
use althing_views::model::outcome::Outcome;
use althing_views::model::standing::end_of;
use althing_views::summary::{EventSummary, SummaryPart};
use althing_views::terminal::{self, Detail, quotes};
use althing_views::text::{contradiction, failure, time};

/// Below this width, the last column would be too narrow, so it moves to lines of its own.
const LEAST_WIDTH: usize = 85;

pub(super) fn headings() -> String {
    let columns = format!("ENTRY  {:<19}  {:<21}", "TIME (UTC)", "EVENT");
    if layout::width() < LEAST_WIDTH {
        return format!("{}\n", columns.trim_end());
    }
    format!("{columns}  WHAT HAPPENED\n")
}

pub(super) fn row(line: &Line<'_>, happened: Text) -> String {
    let at = dim(&time(line.timestamp));
    let columns = format!("{:>5}  {at}  {:<21}", line.seq, line.operation);

    let mut text = Text::new();
    if layout::width() < LEAST_WIDTH {
        text.verbatim(columns.trim_end())
            .hanging("       ", happened);
    } else {
        text.hanging(columns + "  ", happened);
    }
    text.to_string()
}

/// Describes an event. Terms are spelled out where they are proposed and where they take effect; other entries only
/// refer to the proposal.
pub(super) fn what_happened(entry: &Entry, state: &SettledState<'_>) -> Text {
    let event = &entry.event;
    let Some(vote) = event.proposal().and_then(|id| state.proposals.get(id)) else {
        let mut summary = EventSummary::of(event, state);
        for part in &mut summary.0 {
            if let SummaryPart::Node(member, name) = part {
                *name = state.name_at(*member, entry.seq);
            }
        }
        return Text::of(escaped(&summary.to_string()));
    };
    let actor = event.actor().map(|member| state.name_at(member, entry.seq));
    let actor = actor.unwrap_or_default();

    let id = layout::id(state, vote.id);
    let mut text = Text::of(format!("{id}: {}", step(event, state, vote, &actor)));
    match event {
        Event::ProposalCreated(_) => {
            text.append(quotes::byline(&actor, &vote.content));
        }
        Event::VoteCast(signed) if !signed.content().rationale.as_str().trim().is_empty() => {
            text.quote(&actor, signed.content().rationale.as_str());
        }
        _ => {}
    }
    text
}

fn step(event: &Event, state: &State, vote: &ProposalState, actor: &str) -> String {
    let actor = escaped(actor);
    match event {
        Event::VoteCast(signed) => format!("{actor} {}s", signed.content().decision),
        Event::ProposalWithdrawn(_) => format!("{actor} withdraws it"),
        Event::ByzantineDetected(found) => format!("{actor} {}", contradiction(&found.place())),
        Event::ConsensusReached(count) => {
            let status = match count.has_passed() {
                true => ProposalStatus::Passed,
                false => ProposalStatus::Rejected,
            };
            let outcome = Outcome::counted(status, count.approve, count.reject).name();
            format!(
                "{outcome}, with {} of {} approving",
                count.approve, count.total
            )
        }
        Event::ProposalSuperseded { .. } => "a later decision ended the vote".to_owned(),
        Event::ProposalFailed { reason, .. } => {
            format!("could not be carried out: {}", escaped(failure(reason)))
        }
        Event::AuthorizationGranted {
            grant_id, terms, ..
        } => {
            let mut parts = vec![layout::grant(state, terms)];
            parts.extend(
                terms
                    .not_before
                    .map(|start| format!("from {}", layout::time(start))),
            );
            let grant = state.grants.get(*grant_id);
            parts.push(match grant.and_then(|grant| end_of(state, grant)) {
                Some(end) => format!("until {}", layout::time(end)),
                None => "with no end date".to_owned(),
            });
            parts.join(", ")
        }
        Event::FreezeImposed { target, until, .. } => {
            let frozen = match target {
                FreezeTarget::Everything => "everything".to_owned(),
                FreezeTarget::Subject(subject) => layout::name(state, subject),
            };
            format!("{frozen} is frozen until {}", layout::time(*until))
        }
        _ => terminal::effect_of(state, vote, Detail::Brief),
    }
}
