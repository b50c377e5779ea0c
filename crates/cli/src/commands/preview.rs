//! Previews of actions as text: what is signed is what is shown.

use crate::error::CliError;
use crate::session::CliSession;
use crate::style::{TextGrid, bold, escaped};
use althing::rules::State;
use althing::rules::action::Action;
use althing::rules::kind::GrantKind;
use althing::rules::preview::PreviewedChange;
use althing::rules::state::ProposalState;
use althing_hosting::internal::ClusterRole;
use althing_views::wording::consequences;
use althing_views::wording::names::spelled_out;
use althing_views::wording::progress;

/// The action in a sentence, and a table of what changes, below a heading.
pub fn text(heading: &str, action: &Action, state: &State) -> String {
    with_warning(
        heading,
        action,
        state,
        progress::warning(state, action, state.now),
    )
}

/// What Reject will do.
pub fn if_rejected(action: &Action, state: &State) -> String {
    format!(
        "{}\n\n",
        escaped(&consequences::of_rejecting(state, action, state.now))
    )
}

/// The warning for a change of a cluster's members. Where no preview is shown, it is printed by itself.
pub fn for_cluster(
    action: &Action,
    state: &State,
    session: &CliSession,
) -> Result<String, CliError> {
    let Some(warning) = ClusterRole::of(session.node()?).cluster_warning(state, action) else {
        return Ok(String::new());
    };
    if !session.has_shown() {
        session.warn(&escaped(&warning));
    }
    Ok(format!("! {}\n\n", escaped(&warning)))
}

/// What a decided proposal said. Compared with today's state, one that has passed would seem to change nothing.
pub fn decided(heading: &str, proposal: &ProposalState, state: &State) -> String {
    let sentence = state.preview_of(proposal).sentence;
    format!("{heading}\n\n  {}\n\n", bold(&escaped(&sentence)))
}

/// As [`text`], with `further` after the action's own warnings.
pub fn with_warning(
    heading: &str,
    action: &Action,
    state: &State,
    further: Option<String>,
) -> String {
    let preview = state.preview(action);
    let mut text = format!(
        "{heading}\n\n  {}\n",
        bold(&escaped(&spelled_out(&preview.sentence)))
    );
    if !preview.changes.is_empty() {
        text.push('\n');
        text += &changes(&preview.changes);
    }
    for warning in preview.warnings.iter().chain(&further) {
        text += &format!("\n! {}\n", escaped(warning));
    }
    if ends_nothing(action, state) {
        text += "\n! This subject has no such grant. Check the name.\n";
    }
    let subject = action.subject().and_then(|subject| subject.parse().ok());
    if let Some(near) = subject.and_then(|subject| althing::names::suggestion(state, &subject)) {
        text += &format!("\n! This name is new. The group already knows a similar one: {near}\n");
    }
    text.push('\n');
    text
}

/// Returns whether a subject without grants is to lose them: perhaps somebody has mistyped it in a hurry.
fn ends_nothing(action: &Action, state: &State) -> bool {
    let (kind, terms) = match action {
        Action::RevokeModel(terms) => (GrantKind::Model, terms),
        Action::RevokeAgent(terms) => (GrantKind::Agent, terms),
        Action::RevokeDelegation(terms) => (GrantKind::Delegation, terms),
        _ => return false,
    };
    let holds = |kind| state.grants.standing(kind, &terms.subject).next().is_some();
    !(holds(kind) || kind == GrantKind::Agent && holds(GrantKind::Delegation))
}

/// Changes as a table of today and after.
pub fn changes(changes: &[PreviewedChange]) -> String {
    let mut grid = TextGrid::new(&["", "today", "after"]);
    for change in changes {
        grid.row([&change.what, &change.today, &change.after].map(|text| escaped(text)));
    }
    let lines = grid.text();
    lines.lines().map(|line| format!("  {line}\n")).collect()
}
