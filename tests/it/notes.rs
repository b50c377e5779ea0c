//! Signed notes: the standard's examples parse, and only the canonical form is accepted.

use althing::chain::note::{
    MAX_NAME_BYTES, MAX_SIGNATURE_BYTES, MAX_SIGNATURES, MAX_TEXT_BYTES, NoteError, NoteSignature,
    SignedNote,
};
use althing::{Checkpoint, Digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use proptest::prelude::*;

/// The example of C2SP signed-note.
const EXAMPLE: &str = "This is an example message.\n\n— example.com/foo \
    Uw2QOkn8srV1yJGh2VYRlL1Tnagv1YEq6TfXppzi2ONncAlTgK7Ztg1ERYNZXsYjOBH3mFXmRKuwHjG1Yu72IneyaQM=\n";

/// The example of C2SP tlog-cosignature: two lines, by a log and by a witness.
const COSIGNED: &str = "example.com/behind-the-sofa\n20852163\n\
    CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=\n\n\
    — example.com/behind-the-sofa \
    Az3grlgtzPICa5OS8npVmf1Myq/5IZniMp+ZJurmRDeOoRDe4URYN7u5/Zhcyv2q1gGzGku9nTo+zyWE+xeMcTOAYQ8=\n\
    — witness.example.com/w1 \
    jWbPPwAAAABkGFDLEZMHwSRaJNiIDoe9DYn/zXcrtPHeolMI5OWXEhZCB9dlrDJsX3b2oyin1nPZqhf5nNo0xUe+mbIUBkBIfZ+qnA==\n";

#[test]
fn the_examples_of_the_standard_are_read_and_written_again() {
    let note = SignedNote::parse(EXAMPLE.as_bytes()).unwrap();
    assert_eq!(note.text(), "This is an example message.\n");
    assert_eq!(note.to_string(), EXAMPLE);
    let [signature] = note.signatures() else {
        panic!("one signature");
    };
    assert_eq!(signature.name, "example.com/foo");
    // example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k
    assert_eq!(signature.key_id, [0x53, 0x0d, 0x90, 0x3a]);
    let key = BASE64
        .decode("AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k")
        .unwrap();
    let hashed = [b"example.com/foo\n".as_slice(), &key].concat();
    assert_eq!(Digest::of(&hashed).as_bytes()[..4], signature.key_id);
    // The text is exactly what is signed.
    aws_lc_rs::signature::UnparsedPublicKey::new(&aws_lc_rs::signature::ED25519, &key[1..])
        .verify(note.text().as_bytes(), &signature.signature)
        .unwrap();

    let note = SignedNote::parse(COSIGNED.as_bytes()).unwrap();
    assert_eq!(note.to_string(), COSIGNED);
    assert_eq!(note.signatures().len(), 2);
    assert_eq!(note.signatures()[1].signature.len(), 8 + 64);
    // Another log's origin is not a ledger origin.
    assert!(Checkpoint::parse(COSIGNED.as_bytes()).is_err());
}

#[test]
fn the_text_ends_at_the_last_blank_line() {
    let note = "a\n\nb\n\n— k AAAAAAA=\n";
    let read = SignedNote::parse(note.as_bytes()).unwrap();
    assert_eq!(read.text(), "a\n\nb\n");
    assert_eq!(read.to_string(), note);
    let unsigned = SignedNote::parse(b"a\n\n").unwrap();
    assert_eq!((unsigned.text(), unsigned.signatures().len()), ("a\n", 0));
    assert_eq!(unsigned.to_string(), "a\n\n");
}

#[test]
fn only_canonical_notes_parse() {
    let line = "— k AAAAAAA=\n";
    let form = "Form";
    let sign = "SignatureLine";
    for (note, expected) in [
        (String::new(), form),
        ("\n".to_owned(), form),
        ("\n\n".to_owned(), form),
        ("a".to_owned(), form),
        ("a\n".to_owned(), form),
        (format!("a\n{line}"), form),
        (format!("\n{line}"), form),
        (format!("\n\n{line}"), form),
        (format!("a\n\n\n{line}"), form),
        (format!("a\n\n{}", &line[..line.len() - 1]), form),
        (format!("a\r\n\r\n{line}"), "ControlCharacter"),
        (format!("a\n\n{}\r\n", line.trim_end()), "ControlCharacter"),
        (format!("a\tb\n\n{line}"), "ControlCharacter"),
        (format!("a\0\n\n{line}"), "ControlCharacter"),
        (format!("a\n\n{line}x\n"), sign),
        (format!("a\n\n- {}", &line["— ".len()..]), sign),
        (format!("a\n\n{}", line.replacen(' ', "", 1)), sign),
        ("a\n\n—  AAAAAAA=\n".to_owned(), sign),
        ("a\n\n— k\n".to_owned(), sign),
        ("a\n\n— k \n".to_owned(), sign),
        ("a\n\n— k  AAAAAAA=\n".to_owned(), sign),
        ("a\n\n— k AAAAAAA= \n".to_owned(), sign),
        ("a\n\n— k+ AAAAAAA=\n".to_owned(), sign),
        ("a\n\n— k\u{2003}k AAAAAAA=\n".to_owned(), sign),
        ("a\n\n— k\u{85} AAAAAAA=\n".to_owned(), sign),
        // No padding, trailing bits, the other alphabet, a key id alone, less than that.
        ("a\n\n— k AAAAAAA\n".to_owned(), sign),
        ("a\n\n— k AAAAAAB=\n".to_owned(), sign),
        ("a\n\n— k AAAAAA_=\n".to_owned(), sign),
        ("a\n\n— k AAAAAA==\n".to_owned(), sign),
        ("a\n\n— k AAAA\n".to_owned(), sign),
        (format!("a\n\n{line}{line}"), "Duplicate"),
        (format!("a\n\n{line}— k AAAAAAE=\n"), "Duplicate"),
    ] {
        let error = SignedNote::parse(note.as_bytes()).expect_err(&note);
        assert!(
            format!("{error:?}").starts_with(expected),
            "{note:?}: {error:?}"
        );
    }
    assert_eq!(
        SignedNote::parse(b"a\xff\n\n"),
        Err(NoteError::NotUtf8 { offset: 1 })
    );
    for text in ["", "a", "\n", "a\n\n", "a\rb\n"] {
        assert!(SignedNote::new(text).is_err(), "{text:?}");
    }
}

#[test]
fn an_error_names_the_signature_line() {
    let (one, two) = ("— k AAAAAAA=\n", "— l AAAAAAA=\n");
    for (lines, expected) in [
        ([one, "x\n", two], "signature line 2: expected an em dash"),
        ([one, two, "x\n"], "signature line 3: expected an em dash"),
        ([one, one, two], "signature line 2: duplicate signature"),
        ([one, two, one], "signature line 3: duplicate signature"),
    ] {
        let note = format!("a\n\n{}", lines.concat());
        let error = SignedNote::parse(note.as_bytes()).expect_err(&note);
        assert!(error.to_string().starts_with(expected), "{note:?}: {error}");
    }
}

#[test]
fn a_note_parses_up_to_its_size_limits_and_no_further() {
    let signature = |bytes: usize| BASE64.encode(vec![0; 4 + bytes]);
    let note = |text: usize, name: usize, bytes| {
        let (text, name) = ("a".repeat(text - 1), "k".repeat(name));
        format!("{text}\n\n— {name} {}\n", signature(bytes))
    };
    let longest = (MAX_TEXT_BYTES, MAX_NAME_BYTES, MAX_SIGNATURE_BYTES);
    for (text, name, bytes, is_one) in [
        (longest.0, longest.1, longest.2, true),
        (longest.0 + 1, 1, 1, false),
        (2, longest.1 + 1, 1, false),
        (2, 1, longest.2 + 1, false),
        (2, 1, longest.2 * 2, false),
        (2, 1, 0, false),
    ] {
        let read = SignedNote::parse(note(text, name, bytes).as_bytes());
        assert_eq!(read.is_ok(), is_one, "{text} {name} {bytes}");
    }
}

#[test]
fn signature_lines_are_capped() {
    let lines = |count: usize| {
        (0..count).fold("a\n\n".to_owned(), |note, number| {
            note + &format!("— k{number} AAAAAAA=\n")
        })
    };
    let full = SignedNote::parse(lines(MAX_SIGNATURES).as_bytes()).unwrap();
    let mut more = full.clone();
    let signature = NoteSignature {
        name: "k".to_owned(),
        key_id: [0; 4],
        signature: vec![1],
    };
    assert_eq!(more.sign(signature), Err(NoteError::TooManySignatures));
    assert_eq!(more, full);
    let error = SignedNote::parse(lines(MAX_SIGNATURES + 1).as_bytes());
    assert_eq!(error, Err(NoteError::TooManySignatures));
}

#[test]
fn no_line_is_added_that_would_not_be_read_again() {
    let good = NoteSignature {
        name: "k".to_owned(),
        key_id: [0; 4],
        signature: vec![1],
    };
    let mut note = SignedNote::new("a\n").unwrap();
    for (name, signature) in [
        ("", vec![1]),
        ("a b", vec![1]),
        ("a+b", vec![1]),
        ("a\nb", vec![1]),
        ("k", vec![]),
    ] {
        let bad = NoteSignature {
            name: name.to_owned(),
            signature,
            ..good.clone()
        };
        assert!(note.sign(bad).is_err(), "{name:?}");
    }
    note.sign(good.clone()).unwrap();
    assert!(matches!(
        note.sign(good.clone()),
        Err(NoteError::Duplicate { line: 2, .. })
    ));
    // Two keys with the same name may both sign.
    note.sign(NoteSignature {
        key_id: [1; 4],
        ..good
    })
    .unwrap();
    assert_eq!(SignedNote::parse(note.to_string().as_bytes()), Ok(note));
}

proptest! {
    #![proptest_config(crate::config(256))]

    #[test]
    fn a_parsed_note_is_written_as_the_same_bytes(
        note in "[a-b\u{2014} \n+=AQ]{0,40}",
        lines in prop::collection::vec(("[ab+ ]{0,2}", "[AQg=]{6,9}"), 0..3),
    ) {
        let lines = lines.iter().fold(String::new(), |all, (name, base64)| {
            all + &format!("— {name} {base64}\n")
        });
        for text in [note.clone(), format!("{note}\n\n{lines}"), format!("a\n\n{lines}")] {
            if let Ok(read) = SignedNote::parse(text.as_bytes()) {
                prop_assert_eq!(read.to_string(), text);
            }
        }
    }
}

#[test]
fn the_size_of_a_note_is_checked_before_its_content() {
    let max = althing::chain::note::MAX_NOTE_BYTES;
    let found = max + 1;
    assert_eq!(
        SignedNote::parse(&vec![0; found]),
        Err(NoteError::TooLong { max, found })
    );
}
