//! Recovery of the bytes of a last segment.

use std::io::Cursor;

use althing::internal::storage::{SegmentDiagnosis, SegmentStart, diagnose};
use althing::testing::{TestGroup, actions};

use crate::oracle::with_good_hashes;

/// A segment, and what crashes leave of it.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("triage"));
    let whole = group.bytes();
    let cut = |missing: usize| whole[..whole.len() - missing].to_vec();
    vec![cut(0), cut(40), cut(400), [cut(300), vec![0; 300]].concat()]
}

/// Any bytes are clean, torn or refused; what recovery keeps of torn ones is clean.
pub fn run(bytes: &[u8]) -> bool {
    check(bytes) | check(&with_good_hashes(bytes))
}

fn check(bytes: &[u8]) -> bool {
    let start = SegmentStart::default();
    let found = diagnosis(bytes, &start, None);
    let length = bytes.len() as u64;
    match &found {
        SegmentDiagnosis::Clean { bytes: clean, tip } => {
            assert_eq!(*clean, length);
            // A line of a batch is never empty, so there are as many lines as line feeds.
            let lines = bytes.iter().filter(|byte| **byte == b'\n').count();
            assert_eq!(tip.head.seq, lines as u64);
        }
        SegmentDiagnosis::Torn {
            tip,
            keep_bytes,
            tail,
        } => {
            assert!(*keep_bytes < length, "there is no tail");
            assert_eq!(
                (tail.offset, tail.bytes),
                (*keep_bytes, length - keep_bytes)
            );
            let kept = usize::try_from(*keep_bytes).expect("no longer than the bytes");
            let kept = &bytes[..kept];
            let clean = SegmentDiagnosis::Clean {
                tip: *tip,
                bytes: *keep_bytes,
            };
            assert_eq!(diagnosis(kept, &start, None), clean);
            assert!(kept.is_empty() || kept.ends_with(b"\n"));
            // A reader that has pinned a line after the kept ones must not be told that nothing is lost.
            let known = diagnosis(bytes, &start, Some(tip.head.seq + 1));
            assert!(matches!(known, SegmentDiagnosis::Refused(_)));
            assert_eq!(diagnosis(bytes, &start, Some(tip.head.seq)), found);
        }
        SegmentDiagnosis::Refused(refusal) => assert!(refusal.offset <= length),
    }
    // What lies before a segment moves where things are, and changes nothing else.
    let shifted = SegmentStart {
        offset: 1_000,
        ..start
    };
    let name = |diagnosis: &SegmentDiagnosis| match diagnosis {
        SegmentDiagnosis::Clean { bytes, .. } => ("clean", *bytes),
        SegmentDiagnosis::Torn { keep_bytes, .. } => ("torn", *keep_bytes),
        SegmentDiagnosis::Refused(refusal) => (refusal.code, 0),
    };
    assert_eq!(name(&diagnosis(bytes, &shifted, None)), name(&found));
    !matches!(found, SegmentDiagnosis::Refused(_))
}

fn diagnosis(bytes: &[u8], start: &SegmentStart, checkpoint: Option<u64>) -> SegmentDiagnosis {
    diagnose(&mut Cursor::new(bytes), start, checkpoint).expect("memory can be read")
}
