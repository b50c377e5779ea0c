//! Hints for guesses that are not in the table, derived from the parser's own commands and options.

use clap::Command;

use crate::command_line::CommandLine;

/// Words that share this many first letters count as forms of the same word, like `delegate` and `delegation`.
const STEM: usize = 6;

/// The most commands to suggest; a longer list would not help.
const MOST_COMMANDS: usize = 3;

/// The options that take a key and a value, and the keys that people most often type as options.
const PAIRS: [(&str, &str); 2] = [
    (
        "context",
        "--context environment=prod --context tool=refund --context amount=50",
    ),
    (
        "scope",
        "--scope environment=prod --scope tool=refund --scope max_amount=500",
    ),
];

/// Lists the options of the command that the line names. An unknown option is most likely a context or scope key, so
/// this adds an example of those.
pub(super) fn options(root: &Command, line: &CommandLine) -> Option<String> {
    let (path, command) = named_command(root, line);
    let options = command.get_arguments().filter(|it| !it.is_hide_set());
    let names = Vec::from_iter(options.filter_map(clap::Arg::get_long));
    if names.is_empty() {
        return None;
    }

    let list = format!("`{path}` takes --{}", names.join(", --"));
    let pairs = PAIRS.into_iter().find(|(name, _)| {
        let mut options = command.get_arguments();
        let option = options.find(|option| option.get_long() == Some(name));
        option.is_some_and(takes_pairs)
    });
    Some(match pairs {
        Some((_, example)) => format!("{list}. Other facts are written like `{example}`"),
        None => list,
    })
}

/// Names the commands and proposals that have the guessed word in their name. Failing that, it lists the subcommands
/// of the command that the line names.
pub(super) fn commands(root: &Command, line: &CommandLine, guess: &str) -> Option<String> {
    let is_alike =
        |word: &str| word == guess || word.get(..STEM).is_some_and(|stem| guess.starts_with(stem));
    let mut found = Vec::new();
    for (path, parent) in [
        ("althing", root),
        ("althing propose", root.find_subcommand("propose")?),
    ] {
        let names = subcommands(parent);
        let alike =
            names.filter(|name| *name == guess || name.split('-').next().is_some_and(is_alike));
        found.extend(alike.map(|name| format!("`{path} {name}`")));
    }
    if (1..=MOST_COMMANDS).contains(&found.len()) {
        return Some(format!("did you mean {}?", found.join(" or ")));
    }

    // At the top level the list would be long, and the parser's own tip catches typing errors.
    let (path, command) = named_command(root, line);
    let names = Vec::from_iter(subcommands(command)).join(", ");
    (path != root.get_name()).then(|| format!("`{path}` has these commands: {names}"))
}

fn subcommands(parent: &Command) -> impl Iterator<Item = &str> {
    let visible = parent.get_subcommands().filter(|it| !it.is_hide_set());
    visible.map(Command::get_name)
}

/// The innermost command that the line names, and the words that call it.
fn named_command<'a>(root: &'a Command, line: &CommandLine) -> (String, &'a Command) {
    let (mut path, mut command) = (root.get_name().to_owned(), root);
    for word in line.operands() {
        let Some(inner) = command.find_subcommand(word) else {
            break;
        };
        path = format!("{path} {}", inner.get_name());
        command = inner;
    }
    (path, command)
}

fn takes_pairs(option: &clap::Arg) -> bool {
    let values = option.get_value_names().unwrap_or_default();
    values.iter().any(|name| name == "KEY=VALUE")
}
