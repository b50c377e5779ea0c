//! The raw command line, for information that is needed even if the parser rejects the arguments.

use std::ffi::{OsStr, OsString};

use clap::Args as _;

use crate::options::GlobalArgs;

/// A command line that has not been parsed.
pub struct CommandLine {
    /// The program's name and its arguments.
    pub words: Vec<OsString>,
    /// The global options that take a value.
    globals: Vec<String>,
}

impl CommandLine {
    pub fn of_process() -> Self {
        let command = GlobalArgs::augment_args(clap::Command::new("althing"));
        let globals = command
            .get_arguments()
            .filter(|option| option.get_action().takes_values());
        Self {
            words: std::env::args_os().collect(),
            globals: globals
                .filter_map(|option| Some(format!("--{}", option.get_long()?)))
                .collect(),
        }
    }

    /// Whether the line has all of a pattern's command names, in order, and its options.
    pub fn matches(&self, pattern: &str) -> bool {
        let mut operands = self.operands();
        pattern
            .split_whitespace()
            .all(|part| match part.starts_with('-') {
                true => self.has_option(part),
                false => operands.next().is_some_and(|word| word == part),
            })
    }

    fn has_option(&self, option: &str) -> bool {
        self.own_words()
            .any(|word| word.to_string_lossy().split('=').next() == Some(option))
    }

    /// The words that are neither options nor values of global options. The command's names come first.
    pub fn operands(&self) -> impl Iterator<Item = &OsStr> {
        self.operand_indices()
            .map(|index| self.words[index].as_os_str())
    }

    /// The words before `--`. Anything after it belongs to another program.
    pub fn own_words(&self) -> impl Iterator<Item = &OsString> {
        self.words.iter().take_while(|word| *word != "--")
    }

    fn operand_indices(&self) -> impl Iterator<Item = usize> {
        (1..self.words.len()).filter(|index| {
            let is_value = self
                .globals
                .iter()
                .any(|option| self.words[index - 1] == option.as_str());
            !is_value && !self.words[*index].as_encoded_bytes().starts_with(b"-")
        })
    }
}
