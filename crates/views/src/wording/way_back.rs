//! The commands that undo a stop after a false alarm.

use super::advice::Advice;
use super::names::Names;
use crate::layout::{self, Text, escaped};
use crate::model::way_back::{NextStep, WayBack};
use althing::{Subject, Timestamp};

pub const HEADING: &str = "After a false alarm";

/// The most commands that a screen lists, since a model can have hundreds of versions.
const SHOWN: usize = 10;

/// One command for each vote that is left to pass, in an order that works.
pub fn commands(names: &Names<'_>, subject: &Subject, now: Timestamp) -> Vec<Advice> {
    let state = names.state();
    let way = WayBack::of(state, subject, now);
    let approve = |vote| format!("althing vote {} approve", layout::id(state, vote));

    let mut commands = Vec::new();
    for stopped in way.grants {
        let Some(grant) = state.grants.get(stopped.id) else {
            continue;
        };
        let what = names.terminal_grant(&grant.terms);
        let renew = format!(
            "althing propose renew {} --approve",
            layout::id(state, stopped.id)
        );
        commands.push(match stopped.step {
            NextStep::Propose => Advice::new(format!("To allow {what} again"), renew),
            NextStep::ProposeLater => {
                Advice::new(format!("To allow {what} again, after its parent"), renew)
            }
            NextStep::Vote(vote) => Advice::new(
                format!("A vote to allow {what} again is open"),
                approve(vote),
            ),
        });
    }

    match way.lift {
        Some(NextStep::Vote(vote)) => {
            commands.push(Advice::new(
                "A vote to lift the freeze is open",
                approve(vote),
            ));
        }
        Some(_) => {
            let name = layout::argument(state, subject);
            let lift = format!("althing propose lift-freeze {name} --title TEXT --approve");
            commands.push(Advice::new("To lift the freeze", lift));
        }
        None => {}
    }
    commands
}

/// The [`commands`], one on each line.
pub fn list(commands: &[Advice]) -> Text {
    let mut text = Text::new();
    for advice in commands.iter().take(SHOWN) {
        text.line(escaped(&advice.to_string()));
    }
    if let more @ 1.. = commands.len().saturating_sub(SHOWN) {
        text.line(format!(
            "and {more} more, which are listed once these have passed"
        ));
    }
    text
}

/// One line for a screen that is about more than this subject. `None` if there is nothing to undo.
pub fn summary(names: &Names<'_>, subject: &Subject, now: Timestamp) -> Option<Advice> {
    match commands(names, subject, now).as_slice() {
        [] => None,
        [only] => Some(Advice::new(HEADING, &only.command)),
        _ => Some(Advice::new(
            format!("{HEADING}, this lists the votes that undo it"),
            format!(
                "althing status {}",
                layout::argument(names.state(), subject)
            ),
        )),
    }
}
