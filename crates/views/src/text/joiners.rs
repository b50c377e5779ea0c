//! Tells the zero-width joiners that Persian, the Indic scripts and emoji are spelled with from those that only hide
//! a difference between two texts.

use unicode_normalization::char::{canonical_combining_class, is_combining_mark};

const NON_JOINER: char = '\u{200c}';
const JOINER: char = '\u{200d}';
const EMOJI_STYLE: char = '\u{fe0f}';

/// The combining class of the marks that take the vowel from an Indic consonant.
const VIRAMA: u8 = 9;

pub(crate) const fn is_joiner(letter: char) -> bool {
    matches!(letter, NON_JOINER | JOINER)
}

/// Whether `letter` is a joiner that belongs between these neighbours.
pub(super) fn is_spelling(before: Option<char>, letter: char, after: Option<char>) -> bool {
    if !is_joiner(letter) {
        return false;
    }
    let Some(before) = before else {
        return false;
    };
    if is_shaped(before) {
        return match after {
            Some(after) => !is_joiner(after),
            // Malayalam ends words like that.
            None => canonical_combining_class(before) == VIRAMA,
        };
    }
    let follows_emoji = is_emoji(before) || before == EMOJI_STYLE;
    letter == JOINER && follows_emoji && after.is_some_and(is_emoji)
}

/// Whether a letter is from a script in which joiners select its shape: those from Arabic to Sinhala, and Myanmar,
/// Khmer and Mongolian.
fn is_shaped(letter: char) -> bool {
    matches!(letter, '\u{600}'..='\u{dff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{18af}')
        && (letter.is_alphabetic() || is_combining_mark(letter))
}

/// Whether a character is from the blocks of symbols and pictographs.
const fn is_emoji(letter: char) -> bool {
    matches!(letter, '\u{2190}'..='\u{2bff}' | '\u{1f000}'..='\u{1faff}')
}
