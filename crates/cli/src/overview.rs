//! The top-level help, with commands grouped by task. Clap has headings for options only.

use clap::{Command, CommandFactory as _};

use crate::args::CliArgs;

const GROUPS: [(&str, &str); 7] = [
    ("Get started", "demo key init founding join invite"),
    ("Decide", "status propose vote withdraw submit inventory"),
    ("Enforce", "check run mcp block unblock artifact receipt"),
    ("Inspect", "proposal node authorization policy evidence log"),
    ("Record usage", "record records"),
    ("Audit", "verify report checkpoint replay diff export"),
    (
        "Operate",
        "serve token host override rotate-key import repair migrate cluster",
    ),
];

/// The argument parser, with the grouped list in place of clap's flat one.
pub fn command() -> Command {
    let command = CliArgs::command();
    let styles = command.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let section = |title: &str, commands: &[&Command]| {
        let mut text = format!("{header}{title}:{header:#}\n");
        for command in commands {
            let name = command.get_name();
            let about = command.get_about().unwrap_or_default();
            text += &format!("  {literal}{name:<14}{literal:#} {about}\n");
        }
        text + "\n"
    };
    let mut rest: Vec<&Command> = command.get_subcommands().collect();
    rest.retain(|command| !command.is_hide_set());
    let mut list = String::new();
    for (title, names) in GROUPS {
        let group = names.split(' ').filter_map(|name| {
            let index = rest.iter().position(|command| command.get_name() == name)?;
            Some(rest.remove(index))
        });
        list += &section(title, &group.collect::<Vec<_>>());
    }
    list += &section("Other", &rest);
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{list}\
         {header}Global options:{header:#}\n{{options}}{{after-help}}"
    );
    command.help_template(template)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once_under_its_task() {
        let help = command().render_help().to_string();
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
