//! Paragraphs, which are wrapped only when they are printed.

use std::fmt;

use textwrap::core::display_width;

use super::colour::{bold, stripped, yellow};
use super::names::quoted;
use super::table::Table;
use super::{FULL_WIDTH, escaped, wrap};
use crate::text::without_tabs;

/// Text for a terminal. It displays at the terminal's [width](super::width), with a line end after every line.
#[derive(Debug, Clone, Default)]
pub struct Text(Vec<Block>);

#[derive(Debug, Clone)]
enum Block {
    Prose(String),
    Verbatim(String),
    Quote(String),
    Gap,
    Table(Table),
    Hanging { label: String, body: Text },
}

impl Text {
    /// No text yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// One [line](Self::line) of prose.
    pub fn of(prose: impl Into<String>) -> Self {
        Self(vec![Block::Prose(prose.into())])
    }

    /// Whether it has no lines.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|block| matches!(block, Block::Gap))
    }

    fn push(&mut self, block: Block) -> &mut Self {
        self.0.push(block);
        self
    }

    /// Adds prose, which wraps between words.
    ///
    /// A command is never broken if it is in backticks, or if it ends the line after a colon, as in
    /// `To stop it: althing stop fraud`.
    pub fn line(&mut self, prose: impl Into<String>) -> &mut Self {
        self.push(Block::Prose(prose.into()))
    }

    /// Adds a line that is never wrapped, such as a command or a digest.
    pub fn verbatim(&mut self, line: impl Into<String>) -> &mut Self {
        self.push(Block::Verbatim(line.into()))
    }

    /// Adds the heading of a section, after a gap.
    pub fn heading(&mut self, heading: &str) -> &mut Self {
        self.gap().line(bold(heading))
    }

    /// Adds an empty line, if there is text both before and after it. Several in a row count as one.
    pub fn gap(&mut self) -> &mut Self {
        self.push(Block::Gap)
    }

    /// Adds a line that begins with `!`.
    pub fn warning(&mut self, prose: impl Into<String>) -> &mut Self {
        self.hanging(format!("{} ", yellow("!")), Self::of(prose))
    }

    /// Adds advice after `hint:`.
    pub fn hint(&mut self, prose: impl Into<String>) -> &mut Self {
        self.hanging("hint: ", Self::of(prose))
    }

    /// Adds a title or reason: `> mira proposes: "Fraud v2"`. Every line of it begins with `>`.
    ///
    /// Without words, only the speaker is named: `> priya rejects`.
    pub fn quote(&mut self, speaker: &str, words: &str) -> &mut Self {
        if words.trim().is_empty() {
            return self.push(Block::Quote(escaped(speaker)));
        }
        let lines = Vec::from_iter(words.trim().lines().map(|line| {
            let line = quoted(&without_tabs(line));
            line[1..line.len() - 1].to_owned()
        }));
        let quote = format!("{}: \"{}\"", escaped(speaker), lines.join("\n"));
        self.push(Block::Quote(quote))
    }

    /// Adds a table.
    pub fn table(&mut self, table: Table) -> &mut Self {
        if table.is_empty() {
            return self;
        }
        self.push(Block::Table(table))
    }

    /// Adds `body` to the right of a label, such as `hint: `. Its further lines are indented by the label's width.
    pub fn hanging(&mut self, label: impl Into<String>, body: Self) -> &mut Self {
        let label = label.into();
        self.push(Block::Hanging { label, body })
    }

    /// Adds `body`, indented by two columns.
    pub fn indented(&mut self, body: Self) -> &mut Self {
        self.hanging("  ", body)
    }

    /// Adds another text.
    pub fn append(&mut self, other: Self) -> &mut Self {
        self.0.extend(other.0);
        self
    }

    /// The text as a pipe gets it: at the full width, and without colour.
    pub fn plain(&self) -> String {
        stripped(&self.at_width(FULL_WIDTH))
    }

    /// The text at a given width.
    pub fn at_width(&self, width: usize) -> String {
        String::from_iter(self.lines(width).into_iter().map(|line| line + "\n"))
    }

    pub(super) fn lines(&self, width: usize) -> Vec<String> {
        let mut lines = Vec::new();
        let mut has_gap = false;
        for block in &self.0 {
            let added = block.lines(width);
            has_gap |= matches!(block, Block::Gap);
            if added.is_empty() {
                continue;
            }
            if has_gap && !lines.is_empty() {
                lines.push(String::new());
            }
            has_gap = false;
            lines.extend(added);
        }
        lines
    }
}

impl Block {
    fn lines(&self, width: usize) -> Vec<String> {
        match self {
            Self::Prose(prose) => wrap::prose(prose, width),
            Self::Verbatim(line) => vec![line.clone()],
            Self::Quote(quote) => {
                let lines = wrap::free_text(quote, width.saturating_sub(2));
                Vec::from_iter(lines.iter().map(|line| prefixed("> ", line)))
            }
            Self::Gap => Vec::new(),
            Self::Table(table) => table.lines(width),
            Self::Hanging { label, body } => {
                let indent = " ".repeat(display_width(label));
                let lines = body.lines(width.saturating_sub(indent.len()));
                let prefixes = std::iter::once(label).chain(std::iter::repeat(&indent));
                Vec::from_iter(prefixes.zip(lines).map(|(it, line)| prefixed(it, &line)))
            }
        }
    }
}

fn prefixed(prefix: &str, line: &str) -> String {
    format!("{prefix}{line}").trim_end().to_owned()
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.at_width(super::width()))
    }
}
