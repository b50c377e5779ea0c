//! Hints for plausible commands that users try and the parser rejects.
//!
//! A guess that is only another spelling is an alias in the parser. The guesses here would sign or mean something else,
//! so they get a hint and exit code 2. The table lists the known guesses, and [`nearby`] handles the rest.

mod nearby;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::command_line::CommandLine;
use crate::overview;

/// Stands for any rejected word that is not an option.
const ANY: &str = "*";

/// Each row has a pattern for the command line (its first words, or an option), the rejected words, and the hint.
///
/// In a hint, `<NAME>` stands for the word after the rejected one, or for the rejected word if that is [`ANY`].
const GUESSES: &[(&str, &[&str], &str)] = &[
    ("", &["approve"], "`althing vote <NAME> approve`"),
    ("", &["reject"], "`althing vote <NAME> reject`"),
    (
        "vote",
        &["--approve", "--reject"],
        "the decision is a word: `althing vote NAME approve`",
    ),
    (
        "vote",
        &["--artifact"],
        "the plan shows the proposed files; to hash your own copy: `althing artifact <PATH>`",
    ),
    ("vote approve", &[ANY], "`althing vote <NAME> approve`"),
    ("vote reject", &[ANY], "`althing vote <NAME> reject`"),
    (
        "",
        &["freeze", "pause"],
        "to freeze it for the whole group: `althing stop <NAME> --freeze --reason TEXT`; \
         to deny it on this installation only: `althing block <NAME>`",
    ),
    (
        "",
        &["unfreeze", "resume"],
        "to end a freeze: `althing propose lift-freeze <NAME> --title TEXT --approve`; \
         to remove a block on this installation: `althing unblock <NAME>`",
    ),
    (
        "",
        &["revoke"],
        "to revoke a model or agent: `althing stop <NAME> --revoke --reason TEXT`; \
         for only one of its grants, `althing propose revoke-model` and `revoke-agent` take --grant",
    ),
    (
        "stop",
        &["--grant"],
        "a stop covers all grants; to revoke one: \
         `althing propose revoke-model NAME --grant <ID> --title TEXT --approve`",
    ),
    ("", &["renew"], "`althing propose renew <NAME> --approve`"),
    (
        "",
        &["rename"],
        "to rename a member: `althing propose change-member <NAME> --name NEW --title TEXT`",
    ),
    (
        "",
        &["delegate"],
        "to let one agent act under another's grant: `althing propose delegation HELPER --parent AGENT --title TEXT`. \
         A member's vote can't be delegated",
    ),
    ("proposal", &["withdraw"], "`althing withdraw <ID>`"),
    ("proposal", &["vote"], "`althing vote <ID> approve`"),
    (
        "grants",
        &["--all"],
        "`althing grants NAME` includes the ended grants of one model or agent",
    ),
    ("key", &["rotate"], "`althing rotate-key`"),
    ("check", &["--version"], VERSION),
    ("run", &["--version"], VERSION),
    (
        "propose",
        &["--context"],
        "a proposal limits its grant with --scope <KEY=VALUE>",
    ),
    ("--at", &[ANY], QUOTE_THE_TIME),
    ("--since", &[ANY], QUOTE_THE_TIME),
    ("--until", &[ANY], QUOTE_THE_TIME),
    ("grants show", &[ANY], "`althing proposal show <ID>`"),
    (
        "proposal",
        &[ANY],
        "to see one proposal: `althing proposal show <ID>`; to list them: `althing proposal list`",
    ),
    ("", &["--yes", "-y"], "to skip the question, use --no-input"),
];

const VERSION: &str = "a version is part of the context: --context version=<VERSION>";
const QUOTE_THE_TIME: &str = "a time with spaces needs quotes, as in '2027-03-10 11:00 UTC'";

/// The hint for a rejected command line, unless the parser's own advice is better.
pub fn hint(line: &CommandLine, rejection: &clap::Error) -> Option<String> {
    let rejected = rejected_word(rejection)?;
    if let Some(hint) = listed(line, rejected) {
        return Some(hint);
    }

    let is_misspelt = rejection.get(ContextKind::SuggestedArg).is_some();
    match rejection.kind() {
        ErrorKind::InvalidSubcommand => nearby::commands(&overview::daily(), line, rejected),
        ErrorKind::UnknownArgument if rejected.starts_with('-') && !is_misspelt => {
            nearby::options(&overview::daily(), line)
        }
        _ => None,
    }
}

fn listed(line: &CommandLine, rejected: &str) -> Option<String> {
    let mut guesses = GUESSES.iter().filter(|(start, ..)| line.matches(start));

    guesses.find_map(|(_, words, hint)| {
        if words.contains(&rejected) {
            Some(filled_in(hint, word_after(line, rejected)))
        } else if words.contains(&ANY) && !rejected.starts_with('-') {
            Some(filled_in(hint, Some(rejected)))
        } else {
            None
        }
    })
}

/// The command, option or operand that the parser rejected.
fn rejected_word(rejection: &clap::Error) -> Option<&str> {
    let text = |kind| match rejection.get(kind)? {
        ContextValue::String(text) => Some(text.as_str()),
        _ => None,
    };
    match rejection.kind() {
        ErrorKind::InvalidSubcommand => text(ContextKind::InvalidSubcommand),
        ErrorKind::UnknownArgument => text(ContextKind::InvalidArg),
        // For a bad value of an option, the parser's own message says more.
        ErrorKind::ValueValidation if !text(ContextKind::InvalidArg)?.starts_with('-') => {
            text(ContextKind::InvalidValue)
        }
        _ => None,
    }
}

fn word_after<'a>(line: &'a CommandLine, word: &str) -> Option<&'a str> {
    let next = line.own_words().skip_while(|own| *own != word).nth(1)?;
    next.to_str().filter(|next| !next.starts_with('-'))
}

/// Replaces each `<PLACEHOLDER>` with what was typed, unless that might need shell quoting.
fn filled_in(hint: &str, typed: Option<&str>) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:/=@".contains(letter);
    let typed = typed.filter(|typed| !typed.is_empty() && typed.chars().all(is_plain));

    let mut text = String::new();
    for (index, part) in hint.split(['<', '>']).enumerate() {
        let is_placeholder = index % 2 == 1;
        text += match typed {
            Some(typed) if is_placeholder => typed,
            _ => part,
        };
    }
    text
}
