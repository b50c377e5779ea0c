//! Tests that the parser accepts every command that appears in a document, a help text or a hint.

use std::fs;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{Command, CommandFactory as _, Parser as _};

use crate::args::CliArgs;

/// Stands for any command.
const PLACEHOLDER: &str = "COMMAND";

#[test]
fn examples_are_taken_as_they_stand() {
    let mut examples = Vec::new();
    help_examples(&CliArgs::command(), &mut examples);
    for document in documents() {
        let text = fs::read_to_string(document).unwrap();
        let blocks = text.split("```").skip(1).step_by(2);
        let blocks = blocks.filter(|block| block.starts_with("sh\n"));
        examples.extend(blocks.flat_map(commands));
    }
    assert!(examples.len() > 80, "found only {}", examples.len());
    let refused = examples.iter().filter_map(|it| Some((it, parse(it)?)));
    let refused: Vec<String> = refused
        .map(|(it, error)| format!("{it}\n{error}"))
        .collect();
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

/// In a sentence a command may be cut short, but it has no subcommand or option that doesn't exist.
#[test]
fn commands_in_sentences_exist() {
    let mut files = documents();
    for dir in ["src", "crates/cli/src"] {
        files_below(&root().join(dir), &mut files);
    }
    let mut wrong = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).unwrap_or_default();
        // Long texts are broken in the middle of a command, in Rust with a backslash.
        let text = text.replace("\\\n", " ").replace("///", " ");
        for command in text.split(concat!("`", "althing ")).skip(1) {
            let command = command.split('`').next().unwrap_or_default();
            let command = command.replace(['…', '\n'], " ").replace(PLACEHOLDER, "");
            let command = format!("althing {command}");
            use ErrorKind::{InvalidSubcommand, UnknownArgument};
            let error = parse(&command)
                .filter(|it| matches!(it.kind(), InvalidSubcommand | UnknownArgument));
            wrong.extend(error.map(|error| format!("{}: {command}\n{error}", file.display())));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Each kind of proposal has a form of its own, with only what it needs.
#[test]
fn every_kind_has_its_own_options() {
    const GRANT: &str =
        "scope version artifact no-file-list duration expires not-before replaces fresh-within";
    const MEMBER: &str = "weight name role no-roles domain";
    let requestable = format!("{GRANT} remote");
    let release = format!("{requestable} keep");
    let expected = [
        ("authorize-model", release.as_str()),
        ("revoke-model", "grant"),
        ("authorize-agent", requestable.as_str()),
        ("revoke-agent", "grant"),
        ("delegation", &format!("{GRANT} parent")),
        ("revoke-delegation", "grant"),
        (
            "renew",
            "grant where scope version artifact duration expires remote",
        ),
        ("emergency-freeze", "duration"),
        ("lift-freeze", ""),
        ("add-member", "name weight role domain"),
        ("change-member", MEMBER),
        ("remove-member", ""),
        ("replace-key", "key"),
        ("update-policy", ""),
    ];

    let command = CliArgs::command();
    let propose = command.find_subcommand("propose").unwrap();
    let found = propose.get_subcommands().map(|kind| {
        let options = kind.get_arguments().filter_map(clap::Arg::get_long);
        let common = [
            "title",
            "description",
            "cite",
            "approve",
            "as",
            "out",
            "dry-run",
        ];
        let own: Vec<&str> = options.filter(|it| !common.contains(it)).collect();
        (kind.get_name(), own.join(" "))
    });

    let expected = expected.map(|(kind, options)| (kind, options.to_owned()));
    assert_eq!(found.collect::<Vec<_>>(), expected);
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn documents() -> Vec<PathBuf> {
    let mut documents = vec![root().join("README.md")];
    files_below(&root().join("docs"), &mut documents);
    documents
}

fn files_below(dir: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files_below(&path, files);
        } else if path.extension().is_some_and(|it| it == "md" || it == "rs") {
            files.push(path);
        }
    }
}

/// Collects the examples from the help of a command and its subcommands, and asserts that each has some.
fn help_examples(command: &Command, examples: &mut Vec<String>) {
    let help = command.get_after_long_help();
    let help = help.map(ToString::to_string).unwrap_or_default();
    assert!(
        help.contains("Examples:"),
        "{}: no examples",
        command.get_name()
    );
    examples.extend(commands(&help));
    for subcommand in command.get_subcommands() {
        help_examples(subcommand, examples);
    }
}

/// Extracts the commands from a text, without any pipe, redirection or remark that follows them.
fn commands(text: &str) -> Vec<String> {
    let text = text.replace("\\\n", " ");
    let lines = text.lines().map(str::trim);
    // Commands with an ellipsis or a shell variable can't be parsed as written.
    let commands = lines.filter(|line| line.starts_with("althing ") && !line.contains(['…', '$']));
    let ends = [" | ", " || ", " < ", " > ", " # ", " (", "; "];
    let cut = |line: &str| {
        ends.iter()
            .fold(line.to_owned(), |line, end| cut_at(&line, end))
    };
    commands.map(cut).collect()
}

fn cut_at(line: &str, end: &str) -> String {
    line.split(end).next().unwrap_or_default().to_owned()
}

fn parse(command: &str) -> Option<clap::Error> {
    let mut words = Vec::new();
    for (index, part) in command.split('\'').enumerate() {
        if index % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    CliArgs::try_parse_from(words)
        .err()
        .filter(clap::Error::use_stderr)
}
