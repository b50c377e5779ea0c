//! Random lives of groups whose members sync, stand for host, sign for candidates and crash in any order, while deposed hosts
//! go on writing and answers come late or get lost. No entry that members with more than half of the weight have signed may
//! ever be missing in the ledger of a later host.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use althing::chain::line::Line;
use althing::internal::proofs::{consistency, root_at};
use althing::keys::MlDsaVerifier;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::replay::UncheckedSignatures;
use althing::rules::statements::HostElection;
use althing::storage::{FileStore, LedgerFiles, LockTimeout};
use althing::testing::{SignatureMode, genesis};
use althing::values::merkle::{ConsistencyProof, TreeRoot};
use althing::values::time::Seconds;
use althing::{Checkpoint, Command, Digest, Genesis, KeyAlgorithm, Policy, SigningKey, Timestamp};
use althing_hosting::{Candidacy, HostConnection, HostError, LedgerCopy, SignedHeads};
use althing_hosting::{RestoredEntries, SeenSigners};
use tempfile::TempDir;

/// A generator of numbers that is the same on every machine (SplitMix64).
pub struct Chance(pub u64);

impl Chance {
    pub fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) as usize % end
    }
}

fn key(member: usize, dir: &Path) -> JournaledKey {
    let seed = Digest::of(format!("althing test key {member}").as_bytes());
    let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap();
    JournaledKey::open(key, &dir.join("keys")).unwrap()
}

/// Somebody who writes the ledger, or thinks so. Only what stood there at some time is seen of it.
struct Host {
    dir: PathBuf,
    shown: Checkpoint,
    /// The number of answers before the line is cut.
    answers: Cell<usize>,
}

fn lost() -> HostError {
    HostError::Unreachable {
        url: String::new(),
        problem: String::new(),
        cause: None,
    }
}

impl Host {
    fn answer<T>(&self, answer: T) -> Result<T, HostError> {
        let left = self.answers.get().checked_sub(1).ok_or_else(lost)?;
        self.answers.set(left);
        Ok(answer)
    }

    fn size(&self) -> u64 {
        self.shown.head().tree.size
    }
}

impl HostConnection for Host {
    fn entries(&self, after: u64, _: Duration) -> Result<Vec<u8>, HostError> {
        if after > self.size() {
            return Err(HostError::Refused {
                url: String::new(),
                code: "entries.after".to_owned(),
                detail: String::new(),
                hint: None,
            });
        }
        let files = LedgerFiles::of_dir(&self.dir);
        let mut lines = Vec::new();
        for line in files.range(after + 1, self.size()).unwrap() {
            lines.extend(line.unwrap());
            lines.push(b'\n');
        }
        self.answer(lines)
    }

    fn checkpoint(&self, _: Option<SeenSigners>) -> Result<Checkpoint, HostError> {
        self.answer(self.shown.clone())
    }

    fn cosign(&self, _: althing::NodeId, checkpoint: &Checkpoint) -> Result<Checkpoint, HostError> {
        self.answer(checkpoint.clone())
    }

    fn submit(&self, _: &Command) -> Result<Vec<u64>, HostError> {
        Err(lost())
    }

    fn record_state(&self) -> Result<(), HostError> {
        Err(lost())
    }

    fn consistency(&self, from: u64, to: u64) -> Result<ConsistencyProof, HostError> {
        consistency(&LedgerFiles::of_dir(&self.dir), from, to).ok_or_else(lost)
    }

    fn restore(&self, _: &RestoredEntries) -> Result<u64, HostError> {
        Err(lost())
    }

    fn candidacy(&self) -> Result<HostElection, HostError> {
        Err(lost())
    }

    fn elect(&self, _: &HostElection) -> Result<HostElection, HostError> {
        Err(lost())
    }
}

struct Member {
    dir: PathBuf,
    copy: LedgerCopy,
    heads: SignedHeads,
    /// True if it thinks that it writes the ledger.
    is_host: bool,
    term: u64,
    /// Heads that it signed as the host, with its ledger as it was then.
    shown: Vec<Checkpoint>,
}

struct Life {
    members: Vec<Member>,
    now: Timestamp,
    /// The members that signed a head, by its term.
    signed: BTreeMap<(u64, u64, Digest), BTreeSet<usize>>,
    settled: BTreeSet<(u64, u64, Digest)>,
    changes: usize,
    _dir: TempDir,
}

fn view(dir: &Path) -> LedgerView {
    LedgerView::open(dir, &UncheckedSignatures).unwrap()
}

fn writer(dir: &Path) -> LedgerWriter<FileStore> {
    let store = FileStore::open(dir, LockTimeout::default()).unwrap();
    LedgerWriter::open(store, Arc::new(UncheckedSignatures)).unwrap()
}

impl Life {
    fn begin(size: usize, genesis: &Genesis) -> Self {
        let shared = Path::new("/dev/shm");
        let dir = if shared.exists() {
            tempfile::tempdir_in(shared)
        } else {
            tempfile::tempdir()
        };
        let dir = dir.unwrap();
        let now = genesis.statement.content().created_at;
        let members = (0..size).map(|member| {
            let dir = dir.path().join(member.to_string());
            let store = FileStore::create(&dir).unwrap();
            drop(LedgerWriter::found(store, genesis, now, Arc::new(MlDsaVerifier)).unwrap());
            let (copy, heads) = Self::open(member, &dir);
            Member {
                copy,
                heads,
                is_host: member == 0,
                term: 0,
                dir,
                shown: Vec::new(),
            }
        });
        Self {
            members: members.collect(),
            now,
            signed: BTreeMap::new(),
            settled: BTreeSet::new(),
            changes: 0,
            _dir: dir,
        }
    }

    /// The memory of a process, as it is after a crash.
    fn open(member: usize, dir: &Path) -> (LedgerCopy, SignedHeads) {
        let copy = LedgerCopy::new(dir, Some(key(member, dir)), LockTimeout::default());
        (copy, SignedHeads::open(dir, Some(key(member, dir))))
    }

    fn write(&mut self, host: usize) {
        let member = &mut self.members[host];
        let mut writer = writer(&member.dir);
        writer.submit(&Command::RecordState, self.now).unwrap();
        let view = LedgerView::of(&writer);
        drop(writer);
        // A host that has signed for a successor signs no more heads, and nobody can sync with it.
        member.shown.extend(member.heads.present(&view, self.now));
    }

    fn sync(&mut self, who: usize, host: usize, chance: &mut Chance) {
        let Some(count) = Some(self.members[host].shown.len()).filter(|it| *it > 0 && who != host)
        else {
            return;
        };
        // Mostly the last answer, sometimes a late one.
        let late = chance.below(4).saturating_sub(1).min(count - 1);
        let connection = Host {
            dir: self.members[host].dir.clone(),
            shown: self.members[host].shown[count - 1 - late].clone(),
            answers: Cell::new(if chance.below(5) == 0 {
                chance.below(4)
            } else {
                99
            }),
        };
        // A host or a candidate follows only the host of a later term, and eventually gives up.
        let member = &self.members[who];
        let is_standing = Candidacy::of(&member.dir).unwrap().is_some();
        let term = |head: &Checkpoint| head.head().origin.term;
        if (member.is_host || is_standing && chance.below(6) > 0)
            && term(&connection.shown) <= member.term
        {
            return;
        }
        let member = &mut self.members[who];
        let synced = member.copy.sync(&connection, self.now);
        // A member that has replicated a later host's history knows that it is no longer the host.
        let term_here = view(&member.dir).state.term;
        if term_here > member.term {
            (member.term, member.is_host) = (term_here, false);
            member.shown.clear();
        }
        if let Ok(status) = synced {
            Candidacy::withdraw(&member.dir).unwrap();
            let (term, TreeRoot { size, root }) =
                (term(&status.checkpoint), status.checkpoint.head().tree);
            let signed = self.signed.entry((term, size, root)).or_default();
            signed.extend([who, host]);
            if signed.len() * 2 > self.members.len() {
                self.settled.insert((term, size, root));
            }
        }
    }

    fn stand(&mut self, who: usize) {
        let Member { dir, is_host, .. } = &self.members[who];
        if !is_host {
            let url = "https://somewhere.example".parse().unwrap();
            let _ = Candidacy::stand(dir, &view(dir), url, &mut key(who, dir));
        }
    }

    fn sign(&mut self, who: usize, candidate: usize) {
        let there = self.members[candidate].dir.clone();
        let Some(election) = Candidacy::of(&there).unwrap().filter(|_| who != candidate) else {
            return;
        };
        let connection = Host {
            shown: Checkpoint::unsigned(view(&there).tree_head()).unwrap(),
            dir: there.clone(),
            answers: Cell::new(99),
        };
        let dir = &self.members[who].dir;
        let state = view(dir).state;
        let mut key = key(who, dir);
        let signed = Candidacy::sign(dir, &state, election, Some(&connection), &mut key);
        let Ok(signed) = signed else {
            return;
        };
        let state = view(&there).state;
        let election = Candidacy::add(&there, &signed, &state).unwrap().unwrap();
        if Candidacy::is_won(&election, &state, self.now) {
            let change = Command::ChangeHost(Box::new(election));
            if writer(&there).submit(&change, self.now).is_ok() {
                Candidacy::withdraw(&there).unwrap();
                let host = &mut self.members[candidate];
                (host.is_host, host.term) = (true, view(&there).state.term);
                host.shown.clear();
                self.changes += 1;
                self.write(candidate);
            }
        }
    }

    fn step(&mut self, chance: &mut Chance) {
        self.now = self.now.saturating_add(Seconds::MINUTE);
        let (who, members) = (chance.below(self.members.len()), 0..self.members.len());
        let hosts: Vec<usize> = members.filter(|it| self.members[*it].is_host).collect();
        let Some(host) = (!hosts.is_empty()).then(|| hosts[chance.below(hosts.len())]) else {
            return;
        };
        match chance.below(100) {
            0..25 => self.write(host),
            25..55 => self.sync(who, host, chance),
            55..65 => self.stand(who),
            65..70 => {
                let member = &mut self.members[who];
                (member.copy, member.heads) = Self::open(who, &member.dir);
            }
            _ => self.sign(who, chance.below(self.members.len())),
        }
    }

    /// Returns an entry that is settled, and missing in the ledger of a later host.
    fn missing(&self) -> Option<(u64, u64, u64)> {
        let hosts = self
            .members
            .iter()
            .filter(|it| it.is_host)
            .map(|it| &it.dir);
        let mut hosts = hosts.map(|dir| (dir, view(dir)));
        hosts.find_map(|(dir, view)| {
            let mut settled = self
                .settled
                .iter()
                .filter(|(term, ..)| *term < view.state.term);
            let files = LedgerFiles::of_dir(dir);
            let lacks = |size: u64, root: Digest| {
                size > view.head.seq || root_at(&files, size).unwrap() != TreeRoot { size, root }
            };
            let lost = settled.find(|(_, size, root)| lacks(*size, *root));
            lost.map(|(term, size, _)| (*term, *size, view.state.term))
        })
    }
}

/// Lives so many lives, and returns how often the host changed, and how many heads were settled.
fn live(lives: std::ops::Range<u64>) -> (usize, usize) {
    althing::keys::seeded::accept_forgeable_signatures();
    let (mut changes, mut settled) = (0, 0);
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let founded = [3, 4, 5].map(|size| genesis(&vec![1; size], Policy::default(), signatures));
    for seed in lives {
        let mut chance = Chance(seed);
        let size = 3 + chance.below(3);
        let mut life = Life::begin(size, &founded[size - 3]);
        life.write(0);
        for step in 0..60 {
            let before = (life.changes, life.settled.len());
            life.step(&mut chance);
            if (life.changes, life.settled.len()) == before {
                continue;
            }
            let missing = life.missing();
            assert_eq!(
                missing, None,
                "life {seed}, step {step}: term, entry, later term"
            );
        }
        changes += life.changes;
        settled += life.settled.len();
    }
    (changes, settled)
}

#[test]
fn no_majority_cosigned_entry_is_ever_lost() {
    let lives = std::env::var("ALTHING_LIVES").ok();
    let lives: u64 = lives.and_then(|it| it.parse().ok()).unwrap_or(8);
    let half = lives / 2;
    let (one, other) = thread::scope(|scope| {
        let one = scope.spawn(move || live(0..half));
        (live(half..lives), one.join().unwrap())
    });
    let (changes, settled) = (one.0 + other.0, one.1 + other.1);
    println!("{lives} lives, {changes} changes of host, {settled} settled heads, none lost");
    // Nothing would be shown where nothing happens.
    assert!(
        changes as u64 > lives / 20 && settled as u64 > lives,
        "{changes} {settled}"
    );
}

/// The line that a test host gives is one of the ledger's.
#[test]
fn a_replica_stores_the_entries_that_the_host_wrote() {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut life = Life::begin(3, &genesis(&[1, 1, 1], Policy::default(), signatures));
    life.write(0);
    life.write(0);
    life.sync(1, 0, &mut Chance(3));
    let lines = |member: usize| -> Vec<u64> {
        let files = LedgerFiles::of_dir(&life.members[member].dir);
        let lines = files.range(1, 3).unwrap();
        lines
            .map(|it| Line::decode(&it.unwrap()).unwrap().seq)
            .collect()
    };
    assert_eq!(lines(1), lines(0));
}
