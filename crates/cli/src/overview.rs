//! The layout of the help: commands grouped by task at the top, and examples first for each command.

use clap::{Command, CommandFactory as _};

use crate::args::CliArgs;

const GROUPS: [(&str, &str); 7] = [
    ("Get started", "demo key init founding join invite"),
    ("Decide", "status propose vote withdraw submit inventory"),
    (
        "Enforce",
        "check run mcp stop block unblock leases artifact receipt",
    ),
    ("Inspect", "proposal members grants policy evidence log"),
    ("Record usage", "record records"),
    ("Audit", "verify report checkpoint replay diff export"),
    (
        "Operate",
        "serve token backup restore host override rotate-key import repair migrate cluster copy-program",
    ),
];

const DAILY: [(&str, &str); 2] = [
    (
        "Daily work",
        "status propose vote proposal grants members check run stop block",
    ),
    ("Get started", "demo key init join serve"),
];

const FIRST_STEPS: &str = "\
Examples:
  # Found a group. Founders on other machines: see `althing init --help`.
  althing key new ada    # and likewise bea and cid
  althing init --name Clinics --founder ada --founder bea --founder cid

  # Approve a model for production. Members vote until it has passed.
  althing propose authorize-model triage --scope environment=prod --duration 90d \\
      --title 'Triage 1.2' --approve --as ada
  althing vote triage approve --as bea
  althing check triage --context environment=prod

  # Renew it. That is another vote.
  althing propose renew triage --approve --as ada

  # Stop it. Over a third of the members freeze it for three days, and a majority revokes it.
  althing stop triage --reason 'Unsafe' --as ada

Common options:
  --ledger DIR   The ledger's directory [default: ./althing-ledger]
  --json         Print JSON instead of text
  --version      Print the version

`althing COMMAND --help` explains a command, with examples.
`althing help` lists all commands, global options and exit codes.";

/// The last line of every command's help.
const FOOTER: &str =
    "For --ledger, --json, the other global options and all exit codes: althing help";

/// The argument parser, whose own help shows only the commands of daily work.
pub fn daily() -> Command {
    // Global options are copied into every command, and would be listed there too.
    let command = CliArgs::command()
        .mut_args(|option| option.hide(true))
        .mut_subcommands(with_examples_first);
    let list: String = DAILY
        .iter()
        .map(|(title, names)| section(&command, title, names.split(' ')))
        .collect();
    command.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{list}{FIRST_STEPS}"
    ))
}

/// Moves the examples of a command and its subcommands above the options.
///
/// Without any long help left, clap also prints each option beside its explanation instead of above it.
fn with_examples_first(command: Command) -> Command {
    let text = command
        .get_after_long_help()
        .unwrap_or_default()
        .to_string();
    let text = text.trim_start_matches("Examples:");
    let (examples, ending) = match text.split_once("\n\n") {
        Some((examples, notes)) => (examples, format!("{notes}\n\n{FOOTER}")),
        None => (text, FOOTER.to_owned()),
    };

    let header = *command.get_styles().get_header();
    command
        .help_template("{about}\n\n{usage-heading} {usage}\n\n{before-help}{all-args}{after-help}")
        .before_help(format!("{header}Examples:{header:#}{examples}"))
        .after_help(ending)
        .after_long_help(None::<&str>)
        .mut_subcommands(with_examples_first)
}

/// The argument parser for `althing help`, which lists every command, the global options and the exit codes.
pub fn complete() -> Command {
    let command = CliArgs::command();
    // Clap has headings for options only.
    let mut list: String = GROUPS
        .iter()
        .map(|(title, names)| section(&command, title, names.split(' ')))
        .collect();

    let grouped: Vec<&str> = GROUPS
        .iter()
        .flat_map(|(_, names)| names.split(' '))
        .collect();
    let visible = command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set());
    let rest = visible
        .map(Command::get_name)
        .filter(|name| !grouped.contains(name));
    list += &section(&command, "Other", rest);

    let header = command.get_styles().get_header();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{list}\
         {header}Global options:{header:#}\n{{options}}{{after-help}}"
    );
    command.help_template(template)
}

fn section<'a>(root: &Command, title: &str, names: impl Iterator<Item = &'a str>) -> String {
    let (header, literal) = (
        root.get_styles().get_header(),
        root.get_styles().get_literal(),
    );
    let mut text = format!("{header}{title}:{header:#}\n");
    for command in names.filter_map(|name| root.find_subcommand(name)) {
        let (name, about) = (command.get_name(), command.get_about().unwrap_or_default());
        let aliases = command.get_visible_aliases();
        let aliases: String = aliases.map(|alias| format!(" [alias: {alias}]")).collect();
        text += &format!("  {literal}{name:<14}{literal:#} {about}{aliases}\n");
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once_under_its_task() {
        let help = complete().render_help().to_string();
        for command in CliArgs::command().get_subcommands() {
            let row = format!("\n  {} ", command.get_name());
            let rows = help.split("Global options:").next().unwrap().matches(&row);
            assert_eq!(rows.count(), usize::from(!command.is_hide_set()), "{row}");
        }
        assert!(help.contains("Enforce:\n  check "), "{help}");
        assert!(help.contains("--ledger"), "{help}");
    }

    #[test]
    fn examples_fit_the_width_at_which_help_wraps() {
        let mut commands = vec![CliArgs::command()];
        let mut wrapped = Vec::new();
        while let Some(command) = commands.pop() {
            let help = command.get_after_long_help().unwrap_or_default();
            let help = help.to_string();
            let long = |line: &&str| line.starts_with("  ") && line.chars().count() > 100;
            wrapped.extend(help.lines().filter(long).map(str::to_owned));
            commands.extend(command.get_subcommands().cloned());
        }
        assert!(wrapped.is_empty(), "{}", wrapped.join("\n"));
    }
}
