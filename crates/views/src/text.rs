//! Wording shared by the terminal and the pages, and escaping of untrusted text.

pub(crate) mod joiners;
mod spreadsheet;

use std::ops::Range;

use chrono::{DateTime, Utc};

pub use spreadsheet::csv_line;

use althing::internal::format::{duration, time_between};
use althing::internal::records::day_before;
use althing::internal::{codes, display_text};
use althing::rules::evidence::EvidencePlace;
use althing::rules::grants::CheckReason;
use althing::values::time::Seconds;
use althing::{GrantKind, Subject, Timestamp, Verdict};

/// Escapes control and format characters, so that untrusted text can't move the cursor, end a line or change the
/// writing direction. Only the joiners that are part of a word or an emoji are kept. It does not escape HTML.
#[must_use]
pub fn escaped(text: &str) -> String {
    escaped_part(text, 0..text.len())
}

/// As [`escaped`], for a part of `text`. Whether a joiner is kept depends on its neighbours outside that part too.
pub(crate) fn escaped_part(text: &str, part: Range<usize>) -> String {
    let mut shown = String::with_capacity(part.len());
    let mut before = text[..part.start].chars().next_back();
    for (offset, letter) in text[part.clone()].char_indices() {
        let after = || text[part.start + offset..].chars().nth(1);
        if display_text::is_plain(letter.encode_utf8(&mut [0; 4]))
            || joiners::is_spelling(before, letter, after())
        {
            shown.push(letter);
        } else {
            shown.extend(letter.escape_unicode());
        }
        before = Some(letter);
    }
    shown
}

/// Escapes untrusted text of several lines, keeping its line breaks.
#[must_use]
pub fn escaped_lines(text: &str) -> Vec<String> {
    without_tabs(text).lines().map(escaped).collect()
}

/// Replaces the tabs in prose, which come with text that is pasted from a table or a list.
pub(crate) fn without_tabs(prose: &str) -> String {
    prose.replace('\t', "    ")
}

/// `count` and `noun`, pluralized if needed.
#[must_use]
pub fn plural(count: usize, noun: &str) -> String {
    if count == 1 {
        format!("1 {noun}")
    } else {
        format!("{count} {noun}s")
    }
}

/// An instant in UTC, laid out by a `strftime` pattern. The pattern is a literal, because a bad one would panic.
pub(crate) fn formatted(at: Timestamp, pattern: &'static str) -> String {
    DateTime::<Utc>::from(at).format(pattern).to_string()
}

/// An instant to the second, in UTC; the ledger keeps microseconds.
#[must_use]
pub fn time(at: Timestamp) -> String {
    formatted(at, "%Y-%m-%d %H:%M:%S")
}

/// The date of an instant, in UTC.
pub(crate) fn date(at: Timestamp) -> String {
    formatted(at, "%Y-%m-%d")
}

/// The time from `now` to another instant in its largest unit: "in 4 days", "3 hours ago".
#[must_use]
pub fn distance(now: Timestamp, then: Timestamp) -> String {
    if now.as_micros().abs_diff(then.as_micros()) < 60_000_000 {
        "now".to_owned()
    } else if then > now {
        format!("in {}", time_between(now, then))
    } else {
        format!("{} ago", time_between(now, then))
    }
}

/// Like [`distance`], but counts calendar days if `then` is midnight UTC and at least a day ahead. For example, 1 March
/// is "in 13 days" at any time on 16 February.
pub(crate) fn calendar_distance(now: Timestamp, then: Timestamp) -> String {
    let is_date = then == day_before(then, 0);
    if is_date && then >= now.saturating_add(Seconds::DAY) {
        distance(day_before(now, 0), then)
    } else {
        distance(now, then)
    }
}

/// The answer to a check in a sentence, with the subject's obligations.
#[must_use]
pub fn verdict(kind: GrantKind, subject: &Subject, verdict: &Verdict) -> String {
    verdict_about(subject.as_str(), "grant", kind, verdict)
}

/// Like [`verdict`], but the caller supplies the subject's name and the word for a grant.
pub(crate) fn verdict_about(
    subject: &str,
    grant: &str,
    kind: GrantKind,
    verdict: &Verdict,
) -> String {
    let act = act(kind);
    let reason = match verdict.reason {
        CheckReason::Granted => {
            let limits = verdict.obligations.iter();
            let limits = limits.map(|(key, limit)| format!(", with {key} at most {limit}"));
            let age = verdict.fresh_within.map(duration);
            let age = age.map(|age| format!(", if this answer is at most {age} old"));
            let bounds: String = limits.chain(age).collect();
            return format!("{subject} may {act}{bounds}.");
        }
        CheckReason::NoGrant => "the group never allowed it".to_owned(),
        CheckReason::Revoked => format!("the group ended its {grant}"),
        CheckReason::Expired => format!("its {grant} has expired"),
        CheckReason::NotYetValid => format!("its {grant} has not started yet"),
        CheckReason::ParentNotLive => {
            format!("the {grant} that it was delegated from is not valid")
        }
        CheckReason::OutOfScope => {
            let keys: Vec<&str> = verdict.outside.iter().map(|key| key.as_str()).collect();
            format!("its closest {grant} is for another {}", keys.join(" and "))
        }
        CheckReason::Frozen => "it is frozen".to_owned(),
    };
    format!("{subject} may not {act}: {reason}.")
}

/// What a grant of this kind lets its subject do.
pub(crate) const fn act(kind: GrantKind) -> &'static str {
    match kind {
        GrantKind::Model => "run",
        GrantKind::Agent => "act",
        GrantKind::Delegation => "act for others",
    }
}

/// Describes a member's equivocation.
#[must_use]
pub fn contradiction(place: &EvidencePlace) -> String {
    match place {
        EvidencePlace::Ballot { .. } => {
            "signed two different ballots with the same timestamp".to_owned()
        }
        EvidencePlace::Consensus { height } => {
            format!("signed two different messages for the same consensus step at height {height}")
        }
        EvidencePlace::Head { term } => {
            format!("signed two different histories as the host, term {term}")
        }
    }
}

/// Explains from its stable code why a decision could not be carried out. Only causes that can arise during a vote have
/// their own wording.
#[must_use]
pub fn failure(code: &str) -> &str {
    match code {
        codes::FREEZE_NONE => "the freeze had already ended",
        codes::GRANT_LIMIT => "the subject had reached its limit of grants",
        codes::GRANT_PARENT => "the parent grant had ended",
        codes::KEY_USED => "the key had been registered meanwhile",
        codes::MEMBER_LAST => "the last member can't be removed",
        codes::MEMBER_LIMIT => "the group would have become too large",
        codes::MEMBER_NAME => "another member had taken the name",
        codes::MEMBER_UNKNOWN => "the member had left",
        other => other,
    }
}

/// Truncates a text to `most` characters, and appends an ellipsis if anything was cut.
#[must_use]
pub fn shortened(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}…", text[..end].trim_end()),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distance_is_rounded_up_only_if_it_is_ahead_and_nearly_whole() {
        let now = Timestamp::from_micros(500_000_000_000).unwrap();
        for (seconds, later, earlier) in [
            (0, "now", "now"),
            (59, "now", "now"),
            (60, "in 1 minute", "1 minute ago"),
            (3_599, "in 1 hour", "59 minutes ago"),
            (5_400, "in 1 hour", "1 hour ago"),
            (7_199, "in 2 hours", "1 hour ago"),
            (3_600 * 20, "in 20 hours", "20 hours ago"),
            (86_399, "in 1 day", "23 hours ago"),
            (3_600 * 66 - 1, "in 2 days", "2 days ago"),
            (3_600 * 66, "in 3 days", "2 days ago"),
            (86_400 * 3 - 1, "in 3 days", "2 days ago"),
            (86_400 * 4, "in 4 days", "4 days ago"),
        ] {
            let then = Timestamp::from_micros(now.as_micros() + seconds * 1_000_000).unwrap();
            let found = (distance(now, then), distance(then, now));
            assert_eq!(found, (later.to_owned(), earlier.to_owned()), "{seconds}");
        }
    }

    #[test]
    fn the_days_until_a_date_are_counted_on_the_calendar() {
        let at = |text| crate::input::time(text).unwrap();
        for (now, then, expected) in [
            ("2027-02-16 10:20", "2027-03-01", "in 13 days"),
            ("2027-02-16 10:20", "2027-03-01 00:20", "in 12 days"),
            ("2027-02-28 22:00", "2027-03-01", "in 2 hours"),
        ] {
            assert_eq!(calendar_distance(at(now), at(then)), expected);
        }
    }

    #[test]
    fn what_comes_from_outside_can_not_move_the_cursor() {
        for (text, expected) in [
            ("plain ä 東", "plain ä 東"),
            ("a\nb", "a\\u{a}b"),
            ("\u{1b}[2J", "\\u{1b}[2J"),
            ("a\u{202e}b", "a\\u{202e}b"),
        ] {
            assert_eq!(escaped(text), expected);
        }
    }

    #[test]
    fn a_joiner_is_kept_only_where_it_is_part_of_a_word_or_an_emoji() {
        for text in [
            "می\u{200c}خواهم",
            "داده\u{200c} ها",
            "क्\u{200d}ष",
            "അവന്\u{200d}",
            "👨\u{200d}👩\u{200d}👧",
            "👩🏽\u{200d}⚕\u{fe0f}",
            "🏳\u{fe0f}\u{200d}🌈",
        ] {
            assert_eq!(escaped(text), text);
        }
        for text in [
            "tri\u{200c}age",
            "Оль\u{200d}га",
            "王\u{200d}芳",
            "علی\u{200c}",
            "\u{200c}علی",
            "می\u{200c}\u{200c}خواهم",
            "می\u{200b}خواهم",
            "می\u{202e}خواهم",
            "١\u{200c}٢",
            "👨\u{200d}a",
            "👨\u{200c}👩",
            "a\tb",
        ] {
            assert!(display_text::is_plain(&escaped(text)), "{text:?}");
        }
    }

    #[test]
    fn a_tab_in_prose_is_white_space() {
        assert_eq!(escaped_lines("a\tb\r\nc"), ["a    b", "c"]);
        let mut text = crate::layout::Text::new();
        text.quote("ada", "a\tb");
        assert_eq!(text.plain(), "> ada: \"a    b\"\n");
    }
}
