//! Tries every state in which a power loss can leave a ledger. Each must open without manual repair, contain every
//! acknowledged batch and no partial one, and accept new appends.
//!
//! ```sh
//! ALTHING_CRASH_IMAGES=100000 cargo test --release --lib storage::tests::crash -- --nocapture
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;

use super::*;
use crate::storage::copying::{SegmentPiece, make_copy};
use crate::storage::filling::MissingBatches;
use crate::storage::images::{CrashImage, UnsyncedBytes};
use crate::storage::simulated::{Image, Operation, Simulated, SimulatedFailure};

const DIR: &str = "/althing";

/// What the store has acknowledged to a writer, for comparison with what survives a crash.
#[derive(Debug, Clone, Default)]
struct Told {
    acknowledged: Vec<u8>,
    /// The batch that is being written, which may or may not survive.
    unsure: Vec<u8>,
}

/// A writer at work on a simulated disk.
struct Writer {
    disk: Simulated,
    options: OpenOptions,
    /// The expectations at the start, and after each [`Operation::Told`].
    told: Vec<Told>,
    /// True if the writer dies when a write fails, so that another writer takes over.
    dies: bool,
}

impl Writer {
    fn tell(&mut self, told: Told) {
        self.disk.tell();
        self.told.push(told);
    }

    fn opened(&mut self, ledger: &FileStore<Simulated>) {
        self.tell(Told {
            acknowledged: contents(ledger),
            unsure: Vec::new(),
        });
    }

    fn create(&mut self) -> FileStore<Simulated> {
        let create = || FileStore::create_on(self.disk.clone(), Path::new(DIR), self.options);
        // A fault is injected only once, so one retry is enough.
        let ledger = create().or_else(|_| create()).unwrap();
        self.opened(&ledger);
        ledger
    }

    fn open(&mut self) -> FileStore<Simulated> {
        let open = || FileStore::open_on(self.disk.clone(), Path::new(DIR), self.options);
        let ledger = open().or_else(|_| open()).unwrap();
        self.opened(&ledger);
        ledger
    }

    fn append(&mut self, ledger: &mut FileStore<Simulated>, size: u64) {
        let head = *ledger.head();
        let batch = batch(&head, size);
        let before = self.told.last().unwrap().acknowledged.clone();
        let unsure = Told {
            acknowledged: before.clone(),
            unsure: batch.bytes().to_vec(),
        };
        self.tell(unsure);

        if ledger.append(&head, &batch).is_err() {
            if ledger.is_poisoned() && self.dies {
                return self.succeed(ledger, size, &before);
            }
            if ledger.is_poisoned() {
                let recover = |ledger: &mut FileStore<_>| ledger.recover_after_failure();
                recover(ledger).or_else(|_| recover(ledger)).unwrap();
            }
            self.opened(ledger);
            assert_eq!(self.told.last().unwrap().acknowledged, before);
            return self.append(ledger, size);
        }

        self.tell(Told {
            acknowledged: [&before[..], batch.bytes()].concat(),
            unsure: Vec::new(),
        });
    }
}

impl Writer {
    /// Continues as a new process, without a reboot. If the failed batch is complete in the page cache, it counts as
    /// acknowledged from then on, whether or not it had reached the disk.
    fn succeed(&mut self, ledger: &mut FileStore<Simulated>, size: u64, before: &[u8]) {
        // A failed first batch may be missing or incomplete.
        let is_founded = LedgerReader::open_on(self.disk.clone(), Path::new(DIR)).is_ok();
        *ledger = if is_founded {
            self.open()
        } else {
            self.create()
        };
        let found = &self.told.last().unwrap().acknowledged;
        if *found == before {
            self.append(ledger, size);
        } else {
            assert_whole(found, self.told.get(self.told.len() - 2).unwrap());
        }
    }
}

/// One step of a writer's work.
#[derive(Debug, Clone, Copy)]
enum Step {
    Append(u64),
    Reopen,
}

use Step::{Append, Reopen};

/// The workload, with batch sizes that are typical of single commands and of group commits.
const WORK: [Step; 8] = [
    Append(3),
    Append(1),
    Append(2),
    Reopen,
    Append(6),
    Append(1),
    Append(1),
    Append(3),
];

fn work(disk: Simulated, options: OpenOptions, dies: bool) -> Writer {
    let mut writer = Writer {
        disk,
        options,
        told: vec![Told::default()],
        dies,
    };
    let mut ledger = writer.create();
    for step in &WORK {
        match step {
            Append(size) => writer.append(&mut ledger, *size),
            Reopen => {
                drop(ledger);
                ledger = writer.open();
            }
        }
    }
    writer
}

/// Samples crash images, and counts those that were tested.
struct Trial {
    /// Only one in this many images is tested.
    stride: usize,
    /// Testing stops once this many distinct images have been seen, until `next` raises the limit.
    limit: usize,
    met: usize,
    seen: BTreeSet<Digest>,
    tried: BTreeMap<(&'static str, UnsyncedBytes), usize>,
}

impl Trial {
    fn new() -> Self {
        Self {
            stride: 1,
            limit: usize::MAX,
            met: 0,
            seen: BTreeSet::new(),
            tried: BTreeMap::new(),
        }
    }

    /// Starts a phase that tests one in every `stride` images, and at most `more` of them.
    fn next(&mut self, stride: usize, more: usize) -> &mut Self {
        self.stride = stride;
        self.limit = self.seen.len().saturating_add(more);
        self
    }

    fn is_over(&self) -> bool {
        self.seen.len() >= self.limit
    }

    /// Tests the images that a crash during `writer`'s work can leave on a disk that started as `before`. Returns those
    /// whose recovery had to write.
    fn crashes(
        &mut self,
        what: &'static str,
        before: &Image,
        writer: &Writer,
    ) -> Vec<(Image, Told)> {
        let mut disk = CrashImage::holding(before);
        let mut told = 0;
        let mut recovered = Vec::new();
        for operation in writer.disk.log() {
            disk.take(&operation);
            told += usize::from(matches!(operation, Operation::Told));
            let told = &writer.told[told];
            disk.images(|image, kind| {
                self.met += 1;
                if self.is_over()
                    || !self.met.is_multiple_of(self.stride)
                    || !self.is_new(&image, told)
                {
                    return;
                }
                *self.tried.entry((what, kind)).or_default() += 1;
                if !check(&image, told, writer.options).is_empty() {
                    recovered.push((image, told.clone()));
                }
            });
        }
        recovered
    }

    /// Tests crashes during the recovery from `image`.
    fn interrupted_recovery(&mut self, image: &Image, told: Told, options: OpenOptions) {
        let mut writer = Writer {
            disk: Simulated::holding(image),
            options,
            told: vec![told],
            dies: false,
        };
        // An unacknowledged first batch may be incomplete.
        let is_founded = LedgerReader::open_on(writer.disk.clone(), Path::new(DIR)).is_ok();
        let mut ledger = if is_founded {
            writer.open()
        } else {
            writer.create()
        };
        writer.append(&mut ledger, 2);
        self.crashes("recovery", image, &writer);
    }

    /// Returns whether this combination of image and expectations has not been tested yet.
    fn is_new(&mut self, image: &Image, told: &Told) -> bool {
        let mut bytes = Vec::new();
        for (path, content) in image {
            bytes.extend_from_slice(path.as_os_str().as_encoded_bytes());
            bytes.push(0);
            if let Some(content) = content {
                bytes.extend_from_slice(&content.len().to_le_bytes());
                bytes.extend_from_slice(content);
            }
        }
        bytes.extend_from_slice(&told.acknowledged);
        bytes.extend_from_slice(&told.unsure);
        self.seen.insert(Digest::of(&bytes))
    }
}

/// Opens a crash image, compares it with what was acknowledged, and appends to it. Returns the changes that recovery
/// made to the disk.
fn check(image: &Image, told: &Told, options: OpenOptions) -> Vec<Operation> {
    let disk = Simulated::holding(image);
    let dir = Path::new(DIR);
    let is_founded = match LedgerReader::open_on(disk.clone(), dir) {
        Ok(reader) => {
            assert_eq!(reader.refusal(), None, "{:?}", image.keys());
            let mut shown = Vec::new();
            reader.reader().read_to_end(&mut shown).unwrap();
            assert_whole(&shown, told);
            true
        }
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => false,
        Err(error) => panic!("{error}"),
    };
    assert!(disk.log().is_empty(), "readers write nothing");
    assert!(
        is_founded || told.acknowledged.is_empty(),
        "an acknowledged founding is gone from {:?}",
        image.keys()
    );

    let opened = if is_founded {
        FileStore::open_on(disk.clone(), dir, options)
    } else {
        FileStore::create_on(disk.clone(), dir, options)
    };
    let mut ledger = opened.unwrap();
    let recovery = changes(&disk);
    let found = contents(&ledger);
    assert_whole(&found, told);

    fill(&mut ledger, &[2]);
    let after = contents(&ledger);
    assert!(after.starts_with(&found));
    drop(ledger);
    let reader = LedgerReader::open_on(disk.clone(), dir).unwrap();
    assert_eq!(
        (reader.refusal(), reader.tail()),
        (None, None),
        "what was recovered verifies"
    );
    assert_eq!(
        contents(&FileStore::open_on(disk, dir, options).unwrap()),
        after
    );
    recovery
}

fn assert_whole(found: &[u8], told: &Told) {
    let more = found
        .strip_prefix(told.acknowledged.as_slice())
        .expect("everything acknowledged is there");
    assert!(more.is_empty() || more == told.unsure, "half a batch shows");
}

fn changes(disk: &Simulated) -> Vec<Operation> {
    let is_sync =
        |operation: &Operation| matches!(operation, Operation::Sync(_) | Operation::SyncDir(_));
    disk.log().into_iter().filter(|it| !is_sync(it)).collect()
}

fn small(segment_bytes: u64) -> OpenOptions {
    OpenOptions {
        segment_bytes,
        ..AT_ONCE
    }
}

/// The injected failures: the kind of error, and how many halves of the operation take effect.
const FAILURES: [(ErrorKind, usize); 3] = [
    (ErrorKind::StorageFull, 1),
    (ErrorKind::Other, 0),
    (ErrorKind::Other, 2),
];

fn try_all(wanted: usize, stride: usize) -> Trial {
    let nothing = Image::new();
    let mut trial = Trial::new();
    let segments = [700, 1000, 1900, 1 << 20];
    for (round, segment_bytes) in segments.into_iter().enumerate() {
        let options = small(segment_bytes);
        let writer = work(Simulated::default(), options, false);
        let recovered = trial
            .next(stride.min(13), usize::MAX)
            .crashes("work", &nothing, &writer);

        // Half of the images are those of recoveries that were interrupted.
        let share = wanted / 8 / recovered.len().max(1) + 1;
        for (image, told) in recovered {
            trial.next(stride, share);
            trial.interrupted_recovery(&image, told, options);
        }

        // Each operation fails once in each way, and the writer continues.
        let rest = (wanted * (round + 1) / segments.len()).saturating_sub(trial.seen.len());
        // In a short run, only every eleventh operation fails.
        let step = stride.min(11);
        let share = rest * step / 100 + 1;
        for (kind, halves) in FAILURES {
            for at in (0..).step_by(step) {
                let disk = Simulated::failing(&nothing, SimulatedFailure { at, kind, halves });
                let writer = work(disk, options, false);
                if !writer.disk.has_failed() {
                    break;
                }
                trial
                    .next(stride, share)
                    .crashes("errors", &nothing, &writer);
            }
        }

        deaths(&mut trial, options, stride);
    }
    trial
}

/// Fails each operation once, and replaces a poisoned writer with a new one. The new writer must not rely on bytes that
/// are only in the page cache.
fn deaths(trial: &mut Trial, options: OpenOptions, stride: usize) {
    let nothing = Image::new();
    let step = stride.min(7);
    for (kind, halves) in FAILURES {
        for at in (0..).step_by(step) {
            let disk = Simulated::failing(&nothing, SimulatedFailure { at, kind, halves });
            let writer = work(disk, options, true);
            if !writer.disk.has_failed() {
                break;
            }
            trial
                .next(stride, 40 * step)
                .crashes("deaths", &nothing, &writer);
        }
    }
}

#[test]
fn batches_that_are_appended_at_once_survive_together_or_not_at_all() {
    let dir = tempfile::tempdir().unwrap();
    fill(&mut FileStore::create(dir.path()).unwrap(), &[1, 1, 1]);
    let source = LedgerReader::open(dir.path()).unwrap();
    let expected = BTreeSet::from([batches(&[1]).concat(), batches(&[1, 1, 1]).concat()]);

    for options in [AT_ONCE, small(1)] {
        let disk = Simulated::default();
        let mut ledger = FileStore::create_on(disk.clone(), Path::new(DIR), options).unwrap();
        fill(&mut ledger, &[1]);
        let before = disk.log().len();
        let missing = MissingBatches::after(ledger.head(), &source).unwrap();
        ledger.append_at_once(missing, 1, || Ok(())).unwrap();

        let mut state = CrashImage::holding(&Image::new());
        let mut found = BTreeSet::new();
        for (number, operation) in disk.log().iter().enumerate() {
            state.take(operation);
            if number >= before {
                state.images(|image, _| {
                    let left =
                        FileStore::open_on(Simulated::holding(&image), Path::new(DIR), options);
                    found.insert(contents(&left.unwrap()));
                });
            }
        }
        assert_eq!(found, expected);
    }
}

/// A repair that is interrupted leaves the damaged ledger as it was, and nothing or all of the new
/// one.
#[test]
fn a_repaired_copy_appears_atomically() {
    let out = Path::new("/repaired");
    let writer = work(Simulated::default(), small(700), false);
    let damaged = LedgerReader::open_on(writer.disk.clone(), Path::new(DIR)).unwrap();
    let kept = batches(&[3, 1, 2]);
    let pieces = [(1, &kept[..2]), (5, &kept[2..])].map(|(first_seq, batches)| SegmentPiece {
        first_seq,
        bytes: batches.concat().len() as u64,
    });
    let disk = Simulated::default();
    make_copy(&disk, out, damaged.reader(), &pieces, |_| Ok(())).unwrap();

    let mut state = CrashImage::holding(&Image::new());
    let (mut whole, mut tried) = (0, 0);
    let log = disk.log();
    for (number, operation) in log.iter().enumerate() {
        state.take(operation);
        state.images(|image, _| {
            tried += 1;
            let left = Simulated::holding(&image);
            if !image.contains_key(out) {
                assert!(
                    number + 1 < log.len(),
                    "a repair that was reported is there"
                );
                return;
            }
            whole += 1;
            let ledger = FileStore::open_on(left.clone(), out, AT_ONCE).unwrap();
            assert_eq!(contents(&ledger), kept.concat());
            assert!(changes(&left).is_empty(), "seals included");
        });
    }
    assert!(whole >= 2 && tried > 300, "{whole} of {tried}");
}

#[test]
fn every_image_that_a_crash_may_leave_opens_and_holds_what_was_acknowledged() {
    const SHORT: usize = 1_200;
    let wanted = std::env::var("ALTHING_CRASH_IMAGES").ok();
    let wanted = wanted.map(|number| number.parse().expect("a number of images"));
    let (wanted, stride) = wanted.map_or((SHORT, 53), |wanted| (wanted, 1));
    // Asks for extra images, because duplicates are not counted.
    let trial = try_all(wanted * 5 / 4, stride);
    let by_kind: Vec<String> = (trial.tried.iter())
        .map(|((what, kind), count)| format!("{what:>10} {kind:?}: {count}"))
        .collect();
    let tried = trial.seen.len();
    println!("{tried} distinct images\n{}", by_kind.join("\n"));
    assert!(tried >= wanted, "only {tried} images were tried");
}
