//! Finds a search's words in a text, and cuts an excerpt around them.

use std::ops::Range;

use unicode_normalization::char::is_combining_mark;

use super::fold_into;

/// The characters that an excerpt keeps on each side of a match.
const CONTEXT_CHARS: usize = 60;

/// The byte ranges of `text` that match any of the [folded](super::folded) `words`, in order and without overlaps.
pub(crate) fn matches(text: &str, words: &str) -> Vec<Range<usize>> {
    // Folding changes lengths, so each folded byte keeps the range of the character that it came from.
    let mut folded = String::new();
    let mut sources = Vec::new();
    for (start, letter) in text.char_indices() {
        fold_into(&mut folded, letter);
        sources.resize(folded.len(), start..start + letter.len_utf8());
    }

    let mut is_matched = vec![false; text.len()];
    for word in words.split_whitespace() {
        for (start, _) in folded.match_indices(word) {
            let end = sources[start + word.len() - 1].end;
            is_matched[sources[start].start..after_accents(text, end)].fill(true);
        }
    }

    let mut ranges = Vec::new();
    let mut start = 0;
    for run in is_matched.chunk_by(|one, next| one == next) {
        if run[0] {
            ranges.push(start..start + run.len());
        }
        start += run.len();
    }
    ranges
}

/// One line of `text` around the first match of `word`, with an ellipsis where it is cut.
pub(super) fn around(text: &str, word: &str) -> Option<String> {
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    let found = matches(&text, word).into_iter().next()?;
    let mut excerpt = String::new();

    // Cuts fall between words where they can. Chinese text and hashes have no spaces.
    let before = &text[..found.start];
    match before.char_indices().nth_back(CONTEXT_CHARS) {
        Some((cut, _)) => {
            let kept = &before[after_accents(before, cut)..];
            excerpt.push('…');
            excerpt += kept.split_once(' ').map_or(kept, |(_, words)| words);
        }
        None => excerpt += before,
    }

    excerpt += &text[found.clone()];

    let after = &text[found.end..];
    match after.char_indices().nth(CONTEXT_CHARS) {
        Some((cut, _)) => {
            let kept = &after[..after_accents(after, cut)];
            excerpt += kept.rsplit_once(' ').map_or(kept, |(words, _)| words);
            excerpt.push('…');
        }
        None => excerpt += after,
    }
    Some(excerpt)
}

/// Moves a position past the combining accents that belong to the letter before it.
fn after_accents(text: &str, position: usize) -> usize {
    text.len() - text[position..].trim_start_matches(is_combining_mark).len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::search::{folded, has_all};

    #[test]
    fn a_match_covers_the_letters_as_they_were_written() {
        for (text, words, expected) in [
            ("Früherkennung", "FRUH", vec!["Früh"]),
            ("cafe\u{301} au lait", "café", vec!["cafe\u{301}"]),
            ("İİİ İstanbul", "istanbul", vec!["İstanbul"]),
            ("Große Straße", "STRASSE", vec!["Straße"]),
            ("ΟΔΟΣΗΜΑΝΣΗ", "οδος", vec!["ΟΔΟΣ"]),
            ("Chest X-ray, x‑ray", "xray", vec!["X-ray", "x‑ray"]),
            ("Dr O'Brien, O’Brien", "o’brien", vec!["O'Brien", "O’Brien"]),
            ("می\u{200c}خواهم", "میخواهم", vec!["می\u{200c}خواهم"]),
            ("王芳的意见", "意见", vec!["意见"]),
            ("sepsis warning", "seps psis warn", vec!["sepsis", "warn"]),
            ("sepsis", "-", vec![]),
        ] {
            let found = matches(text, &folded(words));
            let found = Vec::from_iter(found.into_iter().map(|range| &text[range]));
            assert_eq!(found, expected, "{words} in {text}");
        }
    }

    #[test]
    fn a_long_text_is_cut_between_words() {
        let filler = "Größenordnung ".repeat(20);
        let excerpt = around(&format!("{filler}no\nconsent {filler}"), "consent").unwrap();
        let kept = "Größenordnung ".repeat(4);
        assert_eq!(excerpt, format!("…{kept}no consent {}…", kept.trim_end()));
    }

    proptest! {
        #[test]
        fn an_excerpt_has_the_word_that_its_text_was_found_by(
            before in "[a ßİΣ王한\u{301}\u{2000}‑-]{0,90}",
            word in "[bäẞςǅ芳글]{1,4}",
            after in "\\PC{0,90}",
        ) {
            let text = format!("{before}{word}{after}");
            let word = folded(&word);
            prop_assert!(has_all(&text, &word));
            prop_assert!(has_all(&around(&text, &word).unwrap(), &word));
        }
    }
}
