//! The signing journal on a real file system.

use std::fs::{self, OpenOptions, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::thread;

use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::keys::{JournalError, MlDsaVerifier, SigningJournal, SigningKey};
use crate::rules::statement::{Signed, StatementContent};
use crate::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use crate::values::digest::Digest;
use crate::values::id::LedgerId;
use crate::values::key::KeyAlgorithm;
use crate::values::merkle::{ConsistencyProof, ConsistencyProver, LeafHash, MerkleAccumulator};

/// A stand-in for a ballot: each statement must follow the last one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Numbered {
    number: u64,
}

impl StatementContent for Numbered {
    const DOMAIN: &'static str = "althing/test-number/v1";
    const MAX_BYTES: usize = 1024;
}

fn key() -> SigningKey {
    SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[5; 32]).unwrap()
}

fn other_key() -> SigningKey {
    SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[6; 32]).unwrap()
}

fn open(dir: &TempDir) -> Result<SigningJournal, JournalError> {
    SigningJournal::open(&dir.path().join("keys"), key().public_key())
}

fn journal_path(dir: &TempDir) -> PathBuf {
    let fingerprint = key().public_key().fingerprint();
    dir.path().join(format!("keys/journal/{fingerprint}.jsonl"))
}

fn lines(dir: &TempDir) -> usize {
    let text = fs::read_to_string(journal_path(dir)).unwrap();
    text.lines().count()
}

fn append(dir: &TempDir, bytes: &[u8]) {
    let mut options = OpenOptions::new();
    let mut file = options.append(true).open(journal_path(dir)).unwrap();
    file.write_all(bytes).unwrap();
}

fn sign(journal: &mut SigningJournal, scope: &str) -> Result<Signed<Numbered>, JournalError> {
    journal.sign_next(&key(), scope, |last: Option<&Numbered>| Numbered {
        number: last.map_or(1, |last| last.number + 1),
    })
}

/// The number that is signed, or why there is none.
fn number(journal: &mut SigningJournal, scope: &str) -> Result<u64, &'static str> {
    let signed = sign(journal, scope);
    signed
        .map(|signed| signed.content().number)
        .map_err(|error| error.code())
}

fn code<T>(result: Result<T, JournalError>) -> &'static str {
    result.map_or_else(|error| error.code(), |_| "ok")
}

#[test]
fn each_statement_follows_the_last_one_of_its_scope() {
    let dir = tempfile::tempdir().unwrap();
    let (mut one, mut other) = (open(&dir).unwrap(), open(&dir).unwrap());
    assert_eq!(number(&mut one, "p"), Ok(1));
    assert_eq!(number(&mut one, "p"), Ok(2));
    assert_eq!(number(&mut one, "q"), Ok(1));
    // What another process has signed counts as well, and what was signed before a restart.
    assert_eq!(number(&mut other, "p"), Ok(3));
    assert_eq!(number(&mut one, "p"), Ok(4));
    drop((one, other));
    assert_eq!(number(&mut open(&dir).unwrap(), "p"), Ok(5));
    assert_eq!(lines(&dir), 6);
}

#[test]
fn a_line_holds_the_statement_as_it_was_signed() {
    let dir = tempfile::tempdir().unwrap();
    let signed = sign(&mut open(&dir).unwrap(), "p").unwrap();
    assert!(signed.is_signed_by(key().public_key(), &MlDsaVerifier));
    let signature = &signed.signature;
    assert_eq!(
        fs::read_to_string(journal_path(&dir)).unwrap(),
        format!(
            "{{\"kind\":\"althing/test-number/v1\",\"scope\":\"p\",\
             \"signature\":\"{signature}\",\"statement\":{{\"number\":1}}}}\n"
        )
    );
}

#[test]
fn another_key_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let next = |_: Option<&Numbered>| Numbered { number: 1 };
    let refused = open(&dir).unwrap().sign_next(&other_key(), "p", next);
    assert_eq!(code(refused), "journal.wrong-key");
    assert_eq!(lines(&dir), 0);
}

#[test]
fn a_torn_last_line_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(&dir).unwrap();
    assert_eq!(number(&mut journal, "p"), Ok(1));
    assert_eq!(number(&mut journal, "p"), Ok(2));
    let whole = fs::read(journal_path(&dir)).unwrap();
    let first = whole.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    // Cut at every kind of place in the second line, down to its line feed alone.
    for cut in [first + 1, first + 100, whole.len() - 1] {
        fs::write(journal_path(&dir), &whole[..cut]).unwrap();
        let mut journal = open(&dir).unwrap();
        assert_eq!(fs::read(journal_path(&dir)).unwrap(), whole[..first]);
        // That signature was never released, so its number is used again.
        assert_eq!(number(&mut journal, "p"), Ok(2));
        assert_eq!(lines(&dir), 2);
    }

    // Another process dies while writing a line, and this one has the journal open.
    let mut journal = open(&dir).unwrap();
    append(&dir, b"{\"kind\":\"alth");
    assert_eq!(number(&mut journal, "p"), Ok(3));
    assert_eq!(lines(&dir), 3);
    assert_eq!(code(open(&dir)), "ok");
}

#[test]
fn a_damaged_line_stops_all_signing() {
    let dir = tempfile::tempdir().unwrap();
    let mut journal = open(&dir).unwrap();
    for scope in ["p", "q", "r"] {
        assert_eq!(number(&mut journal, scope), Ok(1));
    }
    let good = fs::read_to_string(journal_path(&dir)).unwrap();
    let second = good.lines().nth(1).unwrap();
    for bad in [
        String::new(),
        "garbage".to_owned(),
        "\0".repeat(second.len()),
        second[1..].to_owned(),
        second.replace("\"scope\"", "\"unknown\""),
        second.replacen('{', "{\"more\":1,", 1),
    ] {
        fs::write(journal_path(&dir), good.replace(second, &bad)).unwrap();
        let Err(JournalError::Malformed { line, .. }) = open(&dir) else {
            panic!("accepted {bad}");
        };
        assert_eq!(line, 2, "{bad}");
    }

    // If a scope's last statement can't be parsed, nothing more is signed in that scope.
    let other = second.replace("{\"number\":1}", "{\"number\":\"1\"}");
    fs::write(journal_path(&dir), good.replace(second, &other)).unwrap();
    let mut journal = open(&dir).unwrap();
    assert_eq!(number(&mut journal, "q"), Err("journal.malformed"));
    assert_eq!(number(&mut journal, "p"), Ok(2));

    // A malformed line that another process appends blocks every later attempt.
    append(&dir, b"{}\n");
    for _ in 0..2 {
        assert_eq!(number(&mut journal, "s"), Err("journal.malformed"));
    }
}

/// A journal of over a mebibyte: `p` has reached 1, and `q` 400. Returns its text.
fn long_journal(dir: &TempDir) -> String {
    let mut journal = open(dir).unwrap();
    assert_eq!(number(&mut journal, "p"), Ok(1));
    for expected in 1..=400 {
        assert_eq!(number(&mut journal, "q"), Ok(expected));
    }
    fs::read_to_string(journal_path(dir)).unwrap()
}

#[test]
fn a_long_journal_is_read_only_after_its_index() {
    let dir = tempfile::tempdir().unwrap();
    let good = long_journal(&dir);
    // Reading this superseded line would fail.
    let damaged = good.replacen("\"scope\":\"q\"", "\"SCOPE\":\"q\"", 1);
    fs::write(journal_path(&dir), &damaged).unwrap();
    let mut journal = open(&dir).unwrap();
    assert_eq!(number(&mut journal, "p"), Ok(2));
    assert_eq!(number(&mut journal, "q"), Ok(401));
    // The last line of a scope still has to be intact.
    let moved = good.replacen("\"scope\":\"p\"", "\"scope\":\"r\"", 1);
    fs::write(journal_path(&dir), moved).unwrap();
    assert_eq!(
        number(&mut open(&dir).unwrap(), "p"),
        Err("journal.malformed")
    );
}

#[test]
fn an_index_that_is_damaged_or_of_another_journal_is_ignored() {
    let dir = tempfile::tempdir().unwrap();
    let good = long_journal(&dir);
    let index_path = journal_path(&dir).with_extension("index.json");
    let index = fs::read_to_string(&index_path).unwrap();
    let shorter: String = good.split_inclusive('\n').take(3).collect();
    let other = good.replace("\"scope\":\"q\"", "\"scope\":\"r\"");
    for (journal, index, scope, expected) in [
        (&good, index.replace("\"p\"", "\"o\""), "p", 2),
        (&good, index[..40].to_owned(), "p", 2),
        (&shorter, index.clone(), "q", 3),
        (&other, index.clone(), "r", 401),
        (&other, index.clone(), "q", 1),
    ] {
        fs::write(journal_path(&dir), journal).unwrap();
        fs::write(&index_path, index).unwrap();
        assert_eq!(number(&mut open(&dir).unwrap(), scope), Ok(expected));
    }
}

#[test]
fn a_journal_that_is_swapped_under_us_is_refused() {
    type Tamper = fn(&PathBuf);
    let tampered: [(&str, Tamper); 3] = [
        ("removed", |path| fs::remove_file(path).unwrap()),
        ("cut off", |path| fs::write(path, "").unwrap()),
        ("replaced", |path| {
            let copy = path.with_extension("copy");
            fs::copy(path, &copy).unwrap();
            let text = fs::read_to_string(path).unwrap();
            fs::write(&copy, text.replace("\"p\"", "\"q\"")).unwrap();
            fs::rename(&copy, path).unwrap();
        }),
    ];

    for (how, tamper) in tampered {
        let dir = tempfile::tempdir().unwrap();
        let mut journal = open(&dir).unwrap();
        assert_eq!(number(&mut journal, "p"), Ok(1));
        tamper(&journal_path(&dir));
        assert_eq!(number(&mut journal, "p"), Err("journal.replaced"), "{how}");
    }
}

#[test]
fn open_journals_stay_in_step_across_a_hard_link_backup() {
    let dir = tempfile::tempdir().unwrap();
    let [mut one, mut other] = [(); 2].map(|()| open(&dir).unwrap());
    assert_eq!(number(&mut one, "p"), Ok(1));
    let backup = dir.path().join("backup");
    fs::hard_link(journal_path(&dir), &backup).unwrap();
    let saved = fs::read(&backup).unwrap();
    assert_eq!(number(&mut other, "p"), Ok(2));
    assert_eq!(number(&mut one, "p"), Ok(3));
    assert_eq!(fs::read(&backup).unwrap(), saved);
    fs::rename(&backup, journal_path(&dir)).unwrap();
    assert_eq!(number(&mut other, "p"), Err("journal.replaced"));
}

#[test]
fn whatever_is_open_to_others_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(&dir).unwrap());
    let file = journal_path(&dir);
    let journal_dir = file.parent().unwrap().to_owned();
    let key_dir = journal_dir.parent().unwrap().to_owned();
    for (path, private, public) in [
        (&file, 0o600, 0o640),
        (&journal_dir, 0o700, 0o750),
        (&key_dir, 0o700, 0o707),
    ] {
        let mode = fs::metadata(path).unwrap().permissions().mode();
        assert_eq!(mode & 0o7777, private);
        fs::set_permissions(path, Permissions::from_mode(public)).unwrap();
        assert_eq!(code(open(&dir)), "journal.permissions");
        fs::set_permissions(path, Permissions::from_mode(private)).unwrap();
        assert_eq!(code(open(&dir)), "ok");
    }
}

/// Each thread opens the journal itself, as another process would, because the lock belongs to the open file.
#[test]
fn concurrent_signers_never_sign_the_same_number() {
    const THREADS: u64 = 8;
    const EACH: u64 = 5;
    let dir = tempfile::tempdir().unwrap();
    let mut signed: Vec<u64> = thread::scope(|scope| {
        let signers = [(); THREADS as usize].map(|()| {
            let mut journal = open(&dir).unwrap();
            scope.spawn(move || [(); EACH as usize].map(|()| number(&mut journal, "p").unwrap()))
        });
        let signed = signers.map(|signer| signer.join().unwrap());
        signed.concat()
    });
    signed.sort_unstable();
    assert_eq!(signed, Vec::from_iter(1..=THREADS * EACH));
}

/// Heads of a growing tree, and of a fork that diverges after the third leaf.
struct Trees;

impl Trees {
    fn leaf(number: u64, forked: bool) -> LeafHash {
        LeafHash::of(
            &[
                number.to_be_bytes(),
                u64::from(forked && number > 2).to_be_bytes(),
            ]
            .concat(),
        )
    }

    fn head(size: u64, forked: bool) -> TreeHead {
        let mut tree = MerkleAccumulator::new();
        (0..size).for_each(|number| tree.push_leaf(Self::leaf(number, forked)));
        let origin = LedgerOrigin {
            ledger: LedgerId::of_founding("{}"),
            term: 0,
        };
        let tree = tree.tree_root();
        TreeHead { origin, tree }
    }

    fn proof(from: u64, to: u64, forked: bool) -> Option<ConsistencyProof> {
        let mut prover = ConsistencyProver::new(from, to).ok()?;
        (0..to).for_each(|number| prover.push(Self::leaf(number, forked)));
        prover.finish().ok()
    }
}

fn sign_head(
    journal: &mut SigningJournal,
    size: u64,
    forked: bool,
    at: u64,
) -> Result<Cosignature, JournalError> {
    let key = key();
    let head = Trees::head(size, forked);
    let proof = |from| Trees::proof(from, size, forked);
    let signed = journal.sign_tree_head(&key, key.node_id(), &head, at, proof)?;
    assert!(head.is_signed_by(&signed, key.public_key(), &MlDsaVerifier));
    Ok(signed)
}

#[test]
fn a_key_signs_one_history_of_a_tree() {
    let dir = TempDir::new().unwrap();
    let mut journal = open(&dir).unwrap();
    let code = |result: Result<Cosignature, JournalError>| result.unwrap_err().code();
    let first = sign_head(&mut journal, 3, false, 10).unwrap();
    assert_eq!(first.posix_seconds, 10);
    // The two histories are identical up to here.
    assert_eq!(sign_head(&mut journal, 3, true, 20).unwrap(), first);
    let second = sign_head(&mut journal, 7, false, 30).unwrap();

    let mut journal = open(&dir).unwrap();
    for (size, forked, expected) in [
        (3, false, "already-signed"),
        (6, false, "already-signed"),
        (7, true, "already-signed"),
        (8, true, "checkpoint.no-consistency"),
        (20, true, "checkpoint.no-consistency"),
    ] {
        assert_eq!(
            code(sign_head(&mut journal, size, forked, 40)),
            expected,
            "{size}"
        );
    }
    assert_eq!(sign_head(&mut journal, 7, false, 40).unwrap(), second);

    // Without a proof, with one from another size, for another key.
    let (key, head) = (key(), Trees::head(9, false));
    let node = key.node_id();
    for proof in [None, Trees::proof(6, 9, false), Trees::proof(7, 8, false)] {
        let refused = journal.sign_tree_head(&key, node, &head, 40, |_| proof.clone());
        assert_eq!(code(refused), "checkpoint.no-consistency");
    }
    let refused = journal.sign_tree_head(&other_key(), node, &head, 40, |_| None);
    assert_eq!(code(refused), "journal.wrong-key");
    assert_eq!(lines(&dir), 2);
    sign_head(&mut journal, 9, false, 50).unwrap();

    // A later term has a scope of its own, and ballots are independent of checkpoints.
    let mut elsewhere = Trees::head(1, false);
    elsewhere.origin.term = 1;
    journal
        .sign_tree_head(&key, node, &elsewhere, 60, |_| None)
        .unwrap();
    assert_eq!(number(&mut journal, "p"), Ok(1));
    assert_eq!(lines(&dir), 5);
}

#[test]
fn discarding_a_history_forgets_only_its_checkpoints() {
    let dir = TempDir::new().unwrap();
    let mut running = open(&dir).unwrap();
    assert_eq!(number(&mut running, "p"), Ok(1));
    sign_head(&mut running, 7, false, 10).unwrap();
    let before = fs::read(journal_path(&dir)).unwrap();

    let aside = dir.path().join("aside.jsonl");
    let ledger = Trees::head(7, false).origin.ledger;
    let journal = open(&dir).unwrap();
    journal.discard_tree_heads(ledger, &aside).unwrap();
    assert_eq!(fs::read(aside).unwrap(), before);
    let stale = sign_head(&mut running, 9, false, 20);
    assert_eq!(stale.unwrap_err().code(), "journal.replaced");
    let mut journal = open(&dir).unwrap();
    sign_head(&mut journal, 5, true, 20).unwrap();
    assert_eq!(number(&mut journal, "p"), Ok(2));
}

#[test]
fn a_damaged_record_of_a_tree_signs_nothing() {
    let dir = TempDir::new().unwrap();
    sign_head(&mut open(&dir).unwrap(), 3, false, 10).unwrap();
    let text = fs::read_to_string(journal_path(&dir)).unwrap();
    let root = Trees::head(3, false).tree.root.to_string();
    for changed in [
        text.replace("\"size\":3", "\"size\":4"),
        text.replace("\"posix_seconds\":10", "\"posix_seconds\":11"),
        text.replace(&root, &Digest::ZERO.to_string()),
    ] {
        fs::write(journal_path(&dir), &changed).unwrap();
        let refused = open(&dir).and_then(|mut journal| sign_head(&mut journal, 7, false, 20));
        assert_ne!(changed, text);
        assert_eq!(refused.unwrap_err().code(), "journal.malformed");
    }
}
