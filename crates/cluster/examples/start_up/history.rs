//! The directory of one node of four, after its cluster has decided a long history.
//!
//! Models are approved and revoked, with one statement at each height. The statements have real signatures. The
//! certificates have only the size of real ones, because signing them would take three times as long, and a node that
//! starts does not verify them.

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use althing::chain::line::{EncodedBatch, encode_batch};
use althing::ledger::clock::system_time;
use althing::rules::DatedEvent;
use althing::storage::{FileStore, LockTimeout, OpenOptions};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, Decision, Digest, Head, KeyAlgorithm, KeyStore, Policy, SigningKey};
use althing_cluster::config::ClusterConfig;
use althing_cluster::run::KEY_DIR;
use althing_cluster::value::{ClusterValue, CommandBatch};
use serde_json::json;

use crate::Outcome;

/// The algorithm of a new member's key.
const ALGORITHM: KeyAlgorithm = KeyAlgorithm::MlDsa65;

const MEMBERS: usize = 4;
const QUORUM: usize = 3;

/// The entries of a grant and its revocation.
const ENTRIES_PER_MODEL: u64 = 12;

/// Creates the node's directory, with at least so many entries.
pub fn create(dir: &Path, entries: u64) -> Outcome {
    let signatures = SignatureMode::MlDsa(ALGORITHM);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1; MEMBERS]);
    let mut files = NodeFiles::create(dir, &mut group)?;

    // A member may make 100 proposals a day, so the history is spread over the time since the founding.
    let models = entries.div_ceil(ENTRIES_PER_MODEL);
    let age = (system_time().as_micros() - group.now.as_micros()) / 1_000_000;
    for (number, proposer) in (0..models).zip((0..MEMBERS).cycle()) {
        let model = format!("model-{number}");
        for action in [actions::authorize(&model), actions::revoke(&model)] {
            pass(&mut group, proposer, action, &mut files)?;
        }
        group.wait(age / (models + 1));
    }
    files.finish()?;

    let seed = Digest::of(b"althing test key 0");
    let key = SigningKey::from_seed(ALGORITHM, seed.as_bytes())?;
    KeyStore::new(dir.join(KEY_DIR)).import("member-0", &key, None)?;
    let config = ClusterConfig {
        node: group.id(0),
        listen: "127.0.0.1:0".to_owned(),
        peers: Vec::new(),
        passphrase_file: None,
    };
    Ok(config.write(dir)?)
}

fn pass(group: &mut TestGroup, proposer: usize, action: Action, files: &mut NodeFiles) -> Outcome {
    let id = group.try_propose(proposer, action)?;
    files.decide(group)?;
    for voter in 0..QUORUM {
        group.vote(voter, id, Decision::Approve)?;
        files.decide(group)?;
    }
    Ok(())
}

/// Writes what a node would, but without an fsync for each height.
struct NodeFiles {
    dir: PathBuf,
    segment: File,
    segment_bytes: u64,
    decisions: BufWriter<File>,
    head: Head,
    height: u64,
    /// The signatures of every certificate.
    precommits: serde_json::Value,
}

impl NodeFiles {
    fn create(dir: &Path, group: &mut TestGroup) -> Outcome<Self> {
        fs::create_dir_all(dir.join("ledger"))?;
        fs::write(dir.join("genesis.jsonl"), group.bytes())?;

        let precommits = group.signers.iter().take(QUORUM).map(
            |signer| json!({"node": signer.node(), "signature": signer.sign_message(b"precommit")}),
        );
        let mut files = Self {
            dir: dir.to_owned(),
            segment: create_segment(dir, 1)?,
            segment_bytes: 0,
            decisions: BufWriter::new(File::create(dir.join("decisions.jsonl"))?),
            head: Head::GENESIS,
            height: 0,
            precommits: precommits.collect(),
        };
        let founding = take_batch(group, &Head::GENESIS)?;
        files.append(&founding)?;
        Ok(files)
    }

    /// Stores the group's last statement as the next height.
    fn decide(&mut self, group: &mut TestGroup) -> Outcome {
        let (time, command) = group.submitted.pop().ok_or("no statement")?;
        self.height += 1;
        let value = ClusterValue::new(CommandBatch {
            commands: vec![command],
            head: self.head.hash,
            height: self.height,
            ledger: group.state.ledger,
            seq: self.head.seq,
            time,
        })?;
        let batch = take_batch(group, &self.head)?;
        self.append(&batch)?;

        let certificate = json!({
            "height": self.height,
            "round": 0,
            "signatures": self.precommits,
            "value": value.id().0,
        });
        let Head { seq, hash } = self.head;
        let value = value.text.get();
        Ok(writeln!(
            self.decisions,
            r#"{{"certificate":{certificate},"head":"{hash}","seq":{seq},"value":{value}}}"#
        )?)
    }

    fn append(&mut self, batch: &EncodedBatch) -> Outcome {
        let bytes = batch.bytes().len() as u64;
        if self.segment_bytes + bytes > OpenOptions::SEGMENT_BYTES {
            self.segment = create_segment(&self.dir, self.head.seq + 1)?;
            self.segment_bytes = 0;
        }
        self.segment.write_all(batch.bytes())?;
        self.segment_bytes += bytes;
        self.head = *batch.head();
        Ok(())
    }

    fn finish(mut self) -> Outcome {
        self.decisions.flush()?;
        // Opening the ledger for writing seals its segments.
        drop(FileStore::open(&self.dir, LockTimeout::No)?);
        Ok(())
    }
}

fn create_segment(dir: &Path, first_seq: u64) -> Outcome<File> {
    let name = format!("ledger/{first_seq:020}.jsonl");
    Ok(File::create(dir.join(name))?)
}

/// Encodes the group's new events, and forgets them, so that a long history fits in memory.
fn take_batch(group: &mut TestGroup, head: &Head) -> Outcome<EncodedBatch> {
    let entries = group.history.iter().map(DatedEvent::to_entry);
    let entries = entries.collect::<Result<Vec<_>, _>>()?;
    group.history.clear();
    Ok(encode_batch(head, &entries)?)
}
