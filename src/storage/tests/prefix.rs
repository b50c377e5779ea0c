//! Recognizing a known prefix from its last line alone.

use super::super::layout::Layout;
use super::super::prefix::{PrefixMismatch, compare};
use super::*;
use crate::chain::line::{MAX_LINE_BYTES, NewEntry, encode_batch};
use crate::chain::place::CheckedPrefix;
use crate::testing::stores::entry;

/// Returns the whole ledger in `dir` as a verified prefix.
fn known(dir: &Path) -> CheckedPrefix {
    let ledger = open(dir).unwrap();
    CheckedPrefix {
        tip: *ledger.tip(),
        place: ledger.place().unwrap().unwrap(),
    }
}

fn told(dir: &Path, prefix: &CheckedPrefix) -> Option<PrefixMismatch> {
    compare(&Faulty::default(), &Layout::new(dir), prefix).unwrap()
}

#[test]
fn a_prefix_is_refused_if_any_of_its_fields_differs() {
    let dir = dir_with(&batches(&[2, 3, 1]).concat());
    let prefix = known(dir.path());
    assert_eq!(told(dir.path(), &prefix), None);
    type Change = fn(&mut CheckedPrefix);
    for (what, change, expected) in [
        (
            "number",
            (|it| it.tip.head.seq += 1) as Change,
            PrefixMismatch::Other,
        ),
        (
            "hash",
            |it| it.tip.head.hash = Digest::ZERO,
            PrefixMismatch::Other,
        ),
        ("time", |it| it.tip.timestamp = None, PrefixMismatch::Other),
        (
            "bytes before",
            |it| it.place.before += 1,
            PrefixMismatch::Other,
        ),
        (
            "a longer line",
            |it| it.place.line += 1,
            PrefixMismatch::Other,
        ),
        (
            "a shorter line",
            |it| it.place.line -= 1,
            PrefixMismatch::Other,
        ),
        (
            "a line before the file",
            |it| it.place.line = it.place.end + 1,
            PrefixMismatch::Other,
        ),
        (
            "an earlier end",
            |it| it.place.end -= 1,
            PrefixMismatch::Other,
        ),
        (
            "a later end",
            |it| it.place.end += 1,
            PrefixMismatch::Shorter,
        ),
        (
            "another segment",
            |it| it.place.segment += 1,
            PrefixMismatch::Shorter,
        ),
    ] {
        let mut changed = prefix;
        change(&mut changed);
        assert_eq!(told(dir.path(), &changed), Some(expected), "{what}");
    }
}

#[test]
fn a_changed_last_line_is_a_mismatch_even_with_its_old_hash() {
    let dir = dir_with(&batches(&[2, 1]).concat());
    let prefix = known(dir.path());
    let text = fs::read_to_string(segment(dir.path())).unwrap();
    fs::write(segment(dir.path()), text.replace("é3", "é4")).unwrap();
    assert_eq!(told(dir.path(), &prefix), Some(PrefixMismatch::Other));
}

#[test]
fn a_prefix_cannot_end_inside_a_batch() {
    let whole = batches(&[2, 3]).concat();
    let dir = dir_with(&whole);
    let mut prefix = known(dir.path());
    let lines: Vec<&[u8]> = whole.split_inclusive(|byte| *byte == b'\n').collect();
    for (number, line) in lines.iter().enumerate() {
        let decoded = crate::chain::line::Line::decode(&line[..line.len() - 1]).unwrap();
        prefix.tip.head.seq = decoded.seq;
        prefix.tip.head.hash = decoded.entry_hash;
        prefix.tip.timestamp = Some(decoded.timestamp);
        prefix.place.line = line.len() as u64;
        prefix.place.end = lines[..=number].concat().len() as u64;
        let expected = (!decoded.batch.is_last()).then_some(PrefixMismatch::Other);
        assert_eq!(told(dir.path(), &prefix), expected, "line {number}");
    }
}

#[test]
fn a_prefix_can_end_with_a_line_of_the_maximum_length() {
    let parts = batches(&[2]).concat();
    let head = *open(dir_with(&parts).path()).unwrap().head();
    let with = |padding: usize| {
        let data = format!("{{\"text\":\"{}\"}}", "x".repeat(padding));
        let long = NewEntry {
            data,
            ..entry(head.seq + 1)
        };
        encode_batch(&head, &[long]).unwrap().bytes().to_vec()
    };
    let long = with(MAX_LINE_BYTES + 1 - with(0).len());
    assert_eq!(long.len(), MAX_LINE_BYTES + 1);
    let dir = dir_with(&[parts, long].concat());
    let prefix = known(dir.path());
    assert_eq!(prefix.place.line, MAX_LINE_BYTES as u64 + 1);
    assert_eq!(told(dir.path(), &prefix), None);
}

#[test]
fn an_empty_segment_does_not_move_the_position_of_the_last_line() {
    let dir = dir_with(&batches(&[2, 3]).concat());
    let prefix = known(dir.path());
    fs::write(dir.path().join("ledger/00000000000000000006.jsonl"), "").unwrap();
    assert_eq!(known(dir.path()), prefix);
}
