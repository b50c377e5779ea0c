//! Where lines may break.

use std::ops::Range;

use textwrap::core::{Word, display_width};
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

use althing::Timestamp;

/// The words that stay on the line of their number.
const UNITS: [&str; 11] = [
    "day", "days", "hour", "hours", "minute", "minutes", "second", "seconds", "s", "ms", "%",
];

/// The widest quotation that is never wrapped, including its quotation marks.
const WHOLE_QUOTATION: usize = 34;

/// Whether a [quoted](super::quoted) text is kept on one line, so that no part of it can pose as a line of its own.
pub(crate) fn stays_whole(quotation: &str) -> bool {
    display_width(quotation) <= WHOLE_QUOTATION
}

fn wrapped(text: &str, options: Options<'_>) -> Vec<String> {
    let options = options
        .wrap_algorithm(WrapAlgorithm::FirstFit)
        .word_splitter(WordSplitter::NoHyphenation);
    Vec::from_iter(textwrap::wrap(text, options).into_iter().map(String::from))
}

/// Wraps between words. Commands, times, paths and hashes stay whole, even if they overflow, so that they can be
/// copied.
pub(super) fn prose(text: &str, width: usize) -> Vec<String> {
    let options = Options::new(width)
        .break_words(false)
        .word_separator(WordSeparator::Custom(words));

    let mut lines = Vec::new();
    for line in wrapped(text, options) {
        if display_width(&line) > width && is_quotation_without_spaces(&line) {
            lines.extend(free_text(&line, width));
        } else {
            lines.push(line);
        }
    }
    lines
}

/// Whether a word is part of a long quotation in a script such as Japanese, which breaks between any two characters.
fn is_quotation_without_spaces(word: &str) -> bool {
    let has_wide_characters = display_width(word) > word.chars().count();
    let stays_whole = word.contains([' ', '`']) || !whole_quotations(word).is_empty();
    word.contains('"') && has_wide_characters && !stays_whole
}

/// Wraps user-written text. Long words are broken, because the terminal would continue an overflow on a line without
/// the `>` mark.
pub(super) fn free_text(text: &str, width: usize) -> Vec<String> {
    let options = Options::new(width).word_separator(WordSeparator::AsciiSpace);
    wrapped(text, options)
}

/// The start of a text that fills at most `width` columns.
pub(super) fn start_of(text: &str, width: usize) -> &str {
    let mut used = 0;
    for (index, letter) in text.char_indices() {
        used += display_width(letter.encode_utf8(&mut [0; 4]));
        if used > width {
            return &text[..index];
        }
    }
    text
}

fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let mut words = Vec::new();
    let mut rest = line;
    let mut follows_colon = true;
    let quotations = whole_quotations(line);
    while !rest.is_empty() {
        let whole = unbreakable_length(rest, follows_colon);
        let start = line.len() - rest.len();
        let mut spaces = rest[whole..].match_indices(' ').map(|(at, _)| whole + at);
        let end = spaces
            .find(|at| !quotations.iter().any(|it| it.contains(&(start + at))))
            .unwrap_or(rest.len());
        let next = rest.len() - rest[end..].trim_start_matches(' ').len();

        words.push(Word::from(&rest[..next]));
        follows_colon = rest[..end].ends_with(':');
        rest = &rest[next..];
    }
    Box::new(words.into_iter())
}

/// Where a line has quotations that [stay whole](stays_whole).
fn whole_quotations(line: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut opening = None;
    let mut is_escaped = false;
    for (at, letter) in line.char_indices() {
        if letter == '"' && !is_escaped {
            match opening.take() {
                None => opening = Some(at),
                Some(start) if stays_whole(&line[start..=at]) => found.push(start..at),
                Some(_) => {}
            }
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    found
}

/// How many bytes at the start of `text` must stay on one line even though they contain spaces.
fn unbreakable_length(text: &str, follows_colon: bool) -> usize {
    if follows_colon && text.starts_with("althing ") {
        return text.len();
    }
    if let Some(command) = text.trim_start_matches('(').strip_prefix('`')
        && let Some(end) = command.find('`')
    {
        return text.len() - command.len() + end;
    }

    let mut words = text.split(' ');
    if let (Some(number), Some(unit)) = (words.next(), words.next())
        && number.parse::<f64>().is_ok()
        && UNITS.contains(&unit.trim_end_matches(['.', ',']))
    {
        return number.len() + 1;
    }

    let time_lengths = ["2027-03-10 11:00 UTC", "2027-03-10 11:00:02 UTC"].map(str::len);
    let is_time = |length: &usize| {
        text.get(..*length)
            .is_some_and(|start| start.ends_with(" UTC") && Timestamp::parse_typed(start).is_ok())
    };
    time_lengths.into_iter().find(is_time).unwrap_or(0)
}
