//! Describes an action for commands that sign it without a plan, or only evaluate it.

use althing::{Action, State};
use althing_views::layout::{Text, bold, escaped};
use althing_views::terminal::{self, Detail};
use althing_views::wording::names::Names;

/// An action's effect below a heading, with its table of changes and its warnings.
pub fn text(heading: &str, action: &Action, state: &State) -> String {
    let preview = state.preview(action);
    let names = Names::of(state).for_terminal();
    let mut terms = Text::of(bold(&terminal::named_effect(
        &names,
        action,
        None,
        Detail::Full,
    )));
    terms.append(terminal::all_files(action, &[]));
    terms.gap().table(terminal::changes(&preview.changes));

    let mut text = Text::of(heading);
    text.indented(terms);
    for warning in &preview.warnings {
        text.warning(escaped(warning));
    }
    format!("{text}\n")
}
