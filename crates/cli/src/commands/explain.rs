//! `althing verify --explain`: every hash of one entry, with shell commands that recompute it.

use std::path::Path;

use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::problem::VerifyFinding;
use crate::session::CliSession;
use althing::chain::line::Line;
use althing::chain::lines::{LineEnding, LineReader};
use althing::chain::verify::{ChainVerifier, VerifyError};
use althing::internal::storage::LedgerReader;
use althing::internal::values::WholeTree;
use althing::values::digest::Digest;
use althing::values::merkle::{LeafHash, ProofSide, node_hash};
use althing_views::layout::{Text, bold, dim, escaped, green, red};

/// The part of a line that its hash does not cover: `,"entry_hash":"<64 hex>"}`.
const UNCOVERED_BYTES: usize = 81;

#[derive(Serialize)]
struct ExplainReport {
    ok: bool,
    seq: u64,
    file: String,
    /// The line's number in its file.
    line: u64,
    /// The line's byte offset from the start of the ledger.
    offset: u64,
    /// The line's length, without the line feed.
    bytes: usize,
    /// The number of leading bytes that the entry's hash covers.
    hashed_bytes: usize,
    operation: Option<String>,
    timestamp: Option<String>,
    /// The chain's first problem, if it is at or before this entry.
    problem: Option<VerifyFinding>,
    steps: Vec<Step>,
    /// The Merkle tree whose root the last steps compute. `None` if the entry is not in the tree.
    merkle: Option<Merkle>,
}

/// One step of the verification: a shell command, with its expected and actual output.
#[derive(Serialize)]
struct Step {
    what: String,
    command: String,
    expected: Option<String>,
    found: Option<String>,
    ok: bool,
}

#[derive(Serialize)]
struct Merkle {
    leaf_index: u64,
    tree_size: u64,
    root: Digest,
}

/// Runs `althing verify --explain`.
pub fn run(
    seq: Option<u64>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let reader = session.reader_to_examine()?;
    let wanted = match seq {
        Some(seq) => seq,
        None => {
            let scan = scan(&reader, 0)?;
            scan.problem.map_or(scan.lines, |problem| problem.seq)
        }
    };
    let report = explain(&reader, scan(&reader, wanted)?, wanted)?;
    output.report(&report);
    Ok(if report.ok {
        ExitReason::Ok
    } else {
        ExitReason::ChainBroken
    })
}

/// The result of reading the whole ledger.
#[derive(Default)]
struct Scan {
    /// The number of lines, valid or not.
    lines: u64,
    /// The hashes of the entries of complete batches before any damage.
    entries: Vec<Digest>,
    problem: Option<VerifyFinding>,
    /// The `entry_hash` stated by the line before the wanted one.
    previous: Option<Digest>,
    wanted: Option<(u64, Vec<u8>)>,
    /// The `prev_hash` stated by the line after the wanted one.
    next: Option<Digest>,
}

fn scan(reader: &LedgerReader, wanted: u64) -> Result<Scan, CliError> {
    let mut lines = LineReader::new(reader.reader());
    let mut chain = ChainVerifier::new();
    let mut scan = Scan::default();
    let mut last = Some(Digest::ZERO);
    let mut open = Vec::new();

    while let Some(raw) = lines
        .next_line()
        .map_err(|error| CliError::new(ExitReason::ChainBroken, error.code(), error.to_string()))?
    {
        scan.lines += 1;
        let stated = stated_hash(raw.bytes);

        if scan.lines == wanted {
            scan.previous = last;
            scan.wanted = Some((raw.offset, raw.bytes.to_vec()));
        } else if scan.lines == wanted + 1 {
            scan.next = Line::decode(raw.bytes).ok().map(|line| line.prev_hash);
        }
        last = stated;

        if scan.problem.is_none() {
            match follow(&mut chain, raw.bytes, raw.ending) {
                Ok(hash) => open.push(hash),
                Err((code, message)) => {
                    scan.problem = Some(VerifyFinding::new(code, scan.lines, raw.offset, message));
                }
            }
            if scan.problem.is_none() && chain.batch_complete() {
                scan.entries.append(&mut open);
            }
        }
    }
    Ok(scan)
}

/// Verifies the next line of the chain and returns its hash.
fn follow(
    chain: &mut ChainVerifier,
    raw: &[u8],
    ending: LineEnding,
) -> Result<Digest, (&'static str, String)> {
    if ending != LineEnding::LineFeed {
        return Err(("tail.damaged", "the last line is truncated".to_owned()));
    }
    let refused = |error: VerifyError| (error.code(), error.to_string());
    chain.read(raw).map(|line| line.entry_hash).map_err(refused)
}

/// Reads a line's `entry_hash` from its fixed position at the end, without parsing the line.
fn stated_hash(raw: &[u8]) -> Option<Digest> {
    let hex = raw.get(raw.len().checked_sub(66)?..raw.len() - 2)?;
    Digest::from_hex(hex).ok()
}

fn explain(reader: &LedgerReader, scan: Scan, seq: u64) -> Result<ExplainReport, CliError> {
    let found = scan.wanted.zip(reader.segment_of(seq));
    let Some(((offset, raw), (file, first))) = found else {
        return Err(CliError::new(
            ExitReason::Refused,
            "history.no-such-point",
            format!("there is no entry {seq}, the last one is {}", scan.lines),
        ));
    };

    let place = Place::in_segment(file, first, seq);
    let decoded = Line::decode(&raw).ok();
    let hashed_bytes = raw.len().saturating_sub(UNCOVERED_BYTES);
    let computed = Digest::of(raw.get(..hashed_bytes).unwrap_or_default());

    let mut steps = own_steps(&place, &raw, computed);
    steps.extend(link_steps(&place, &scan.previous, &decoded));
    if let Some(next) = scan.next
        && let Some((file, first)) = reader.segment_of(seq + 1)
    {
        steps.push(Step::new(
            "the next line has this hash as its prev_hash",
            Place::in_segment(file, first, seq + 1).prev_hash_command(),
            Some(computed.to_string()),
            Some(next.to_string()),
        ));
    }

    let merkle = tree_steps(&scan.entries, seq, &mut steps);
    // Damage at or before this entry means that it can't be shown to belong to the chain. Later damage is irrelevant.
    let problem = scan.problem.filter(|problem| problem.seq <= seq);

    Ok(ExplainReport {
        ok: problem.is_none() && steps.iter().all(|step| step.ok),
        seq,
        file: file.display().to_string(),
        line: place.line,
        offset,
        bytes: raw.len(),
        hashed_bytes,
        operation: decoded.map(|line| line.operation.to_owned()),
        timestamp: decoded.map(|line| line.timestamp.to_string()),
        problem,
        steps,
        merkle,
    })
}

/// The location of a line. The file name is quoted for a shell.
struct Place {
    file: String,
    line: u64,
}

impl Place {
    /// The place of entry `seq` in a segment that begins with entry `first`.
    fn in_segment(file: &Path, first: u64, seq: u64) -> Self {
        Self {
            file: shell_quoted(&file.display().to_string()),
            line: seq - first + 1,
        }
    }

    fn prev_hash_command(&self) -> String {
        format!("sed -n {}p {} | jq -r .prev_hash", self.line, self.file)
    }
}

impl Step {
    fn new(
        what: impl Into<String>,
        command: String,
        expected: Option<String>,
        found: Option<String>,
    ) -> Self {
        Self {
            what: what.into(),
            command,
            ok: expected == found,
            expected,
            found,
        }
    }
}

fn own_steps(place: &Place, raw: &[u8], computed: Digest) -> Vec<Step> {
    let Place { file, line } = place;
    let stated = stated_hash(raw).map(|hash| hash.to_string());
    let computed = computed.to_string();
    vec![
        Step::new(
            "entry_hash, as the line states it in its last 81 bytes",
            format!("sed -n {line}p {file} | tail -c 67 | head -c 64"),
            stated.clone(),
            stated.clone(),
        ),
        Step::new(
            "the SHA-256 of every byte before them is that hash",
            format!(
                r"LC_ALL=C sed -n '{line}s/.\{{81\}}$//p' {file} | tr -d '\n' | sha256sum | head -c 64"
            ),
            stated,
            Some(computed),
        ),
    ]
}

fn link_steps(place: &Place, previous: &Option<Digest>, line: &Option<Line<'_>>) -> Vec<Step> {
    let found = line.map(|line| line.prev_hash.to_string());
    let expected = previous.map(|hash| hash.to_string());
    let what = if expected == Some(Digest::ZERO.to_string()) {
        "prev_hash is 64 zeros because this is the first line"
    } else {
        "prev_hash is the entry_hash of the line before"
    };
    vec![Step::new(what, place.prev_hash_command(), expected, found)]
}

/// Adds the steps from the entry's hash to the root of the Merkle tree over all intact entries.
fn tree_steps(entries: &[Digest], seq: u64, steps: &mut Vec<Step>) -> Option<Merkle> {
    let leaf_index = seq - 1;
    let index = usize::try_from(leaf_index).ok()?;
    let hash = entries.get(index)?;
    let mut node = *LeafHash::of_entry(hash).digest();

    steps.push(computed(
        format!("leaf {leaf_index} of the Merkle tree: SHA-256 of a zero byte and the entry_hash"),
        &format!("00{hash}"),
        node,
    ));

    let tree = WholeTree::over(entries.iter().map(LeafHash::of_entry));
    let (proof, root) = (tree.prove(leaf_index).ok()?, tree.tree_root().root);
    for (side, sibling) in proof.way() {
        let (left, right, side) = match side {
            ProofSide::Left => (*sibling, node, "left"),
            ProofSide::Right => (node, *sibling, "right"),
        };
        node = node_hash(&left, &right);
        steps.push(computed(
            format!("the node above, with {sibling} on its {side}"),
            &format!("01{left}{right}"),
            node,
        ));
    }

    let tree_size = entries.len() as u64;
    if let Some(last) = steps.last_mut() {
        last.what
            .push_str(&format!("; this is the root over {tree_size} entries"));
        last.ok = node == root;
    }
    Some(Merkle {
        leaf_index,
        tree_size,
        root,
    })
}

/// A step that hashes the bytes given in `hex`.
fn computed(what: String, hex: &str, hash: Digest) -> Step {
    let command = format!(
        r#"for byte in $(echo {hex} | fold -w2); do printf "\\$(printf %o 0x$byte)"; done | sha256sum | head -c 64"#
    );
    Step::new(
        what,
        command,
        Some(hash.to_string()),
        Some(hash.to_string()),
    )
}

fn shell_quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

impl CommandReport for ExplainReport {
    const SCHEMA: &'static str = "althing.explain/1";

    fn text(&self) -> String {
        let mut heading = vec![format!("entry {}", bold(&self.seq.to_string()))];
        heading.extend(
            [&self.operation, &self.timestamp]
                .into_iter()
                .flatten()
                .cloned(),
        );
        let mut text = Text::of(heading.join("  "));
        text.line(dim(&escaped(&self.file)));
        text.line(format!(
            "line {}, from byte {}: {} bytes and a line feed, of which the first {} are hashed",
            self.line, self.offset, self.bytes, self.hashed_bytes
        ));

        for (number, step) in (1..).zip(&self.steps) {
            let mut item = Text::of(&step.what);
            item.verbatim(dim(&escaped(&step.command)));
            let found = step.found.as_deref().unwrap_or("nothing");
            if step.ok {
                item.verbatim(green(found));
            } else {
                let expected = step.expected.as_deref().unwrap_or("nothing");
                item.verbatim(format!("{} {found}", red("found   ")));
                item.verbatim(format!("{} {expected}", red("expected")));
            }
            text.gap().hanging(format!("{number}. "), item);
        }

        if let Some(problem) = &self.problem {
            let problem = Text::of(format!("the chain breaks at {problem}"));
            text.gap().hanging(red("problem:") + " ", problem);
        }
        text.to_string()
    }
}
