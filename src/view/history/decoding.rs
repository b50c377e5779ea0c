//! Hashes and parses lines on worker threads, while the caller applies them in order.

use std::collections::VecDeque;
use std::io::Read;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, Scope};

use memchr::{memchr_iter, memrchr};

use crate::chain::line::MAX_LINE_BYTES;
use crate::replay::DecodedLine;

/// Small enough to stay in the cache between reading and hashing.
const BLOCK_BYTES: u64 = 256 << 10;

/// Applying is sequential, so more workers would only wait.
const MAX_WORKERS: usize = 4;

/// How many blocks each worker may be ahead of the caller.
const READ_AHEAD: usize = 3;

struct Worker {
    blocks: Sender<Vec<u8>>,
    /// The lines of each block, and its buffer for reuse.
    results: Receiver<(Option<Vec<DecodedLine>>, Vec<u8>)>,
}

impl Worker {
    fn start<'scope>(scope: &'scope Scope<'scope, '_>) -> Option<Self> {
        let (blocks, input) = channel::<Vec<u8>>();
        let (output, results) = channel();
        let work = move || {
            input
                .iter()
                .all(|block| output.send((decode(&block), block)).is_ok())
        };
        thread::Builder::new().spawn_scoped(scope, work).ok()?;
        Some(Self { blocks, results })
    }
}

fn decode(block: &[u8]) -> Option<Vec<DecodedLine>> {
    let mut lines = Vec::with_capacity(memchr_iter(b'\n', block).count());
    let mut start = 0;
    for end in memchr_iter(b'\n', block) {
        lines.push(DecodedLine::of(&block[start..end])?);
        start = end + 1;
    }
    Some(lines)
}

/// Fills `block` with whole lines, and keeps the start of the next one in `partial`. The block is
/// empty at the end of the source.
fn read_block(source: &mut impl Read, partial: &mut Vec<u8>, block: &mut Vec<u8>) -> Option<()> {
    block.clear();
    block.append(partial);
    while block.len() <= MAX_LINE_BYTES {
        if source.by_ref().take(BLOCK_BYTES).read_to_end(block).ok()? == 0 {
            return block.is_empty().then_some(());
        }
        if let Some(end) = memrchr(b'\n', block) {
            partial.extend_from_slice(&block[end + 1..]);
            block.truncate(end + 1);
            return Some(());
        }
    }
    None
}

/// Passes every line to `apply`, in order. Returns `None` at the first line that is damaged or refused.
pub(super) fn for_each_line(
    mut source: impl Read,
    threads: usize,
    mut apply: impl FnMut(&DecodedLine) -> Option<()>,
) -> Option<()> {
    thread::scope(|scope| {
        let workers = (0..threads.min(MAX_WORKERS)).map(|_| Worker::start(scope));
        let workers: Vec<Worker> = workers.collect::<Option<_>>()?;
        let mut collect = |worker: &Worker| {
            let (lines, buffer) = worker.results.recv().ok()?;
            lines?.iter().try_for_each(&mut apply)?;
            Some(buffer)
        };

        let (mut pending, mut partial) = (VecDeque::new(), Vec::new());
        for worker in workers.iter().cycle() {
            let mut block = if pending.len() < READ_AHEAD * workers.len() {
                Vec::new()
            } else {
                collect(pending.pop_front()?)?
            };
            read_block(&mut source, &mut partial, &mut block)?;
            if block.is_empty() {
                break;
            }
            worker.blocks.send(block).ok()?;
            pending.push_back(worker);
        }

        pending
            .into_iter()
            .try_for_each(|worker| collect(worker).map(drop))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replay::Replay;
    use crate::rules::Command;
    use crate::testing::{StandInVerifier, TestGroup, actions};

    // The caller falls back to the plain replay, which would hide a fault here.
    #[test]
    fn lines_arrive_in_order_across_blocks_and_damage_stops_them() {
        let mut group = TestGroup::of(&[1, 1, 1]);
        for size in [10, 261_700, 90_000].repeat(6) {
            let mut proposal = group.draft(0, actions::authorize("triage"));
            proposal
                .parameters
                .insert("notes".into(), "x".repeat(size).into());
            group
                .submit(&Command::Propose(group.signers[0].sign(proposal)))
                .unwrap();
        }

        let replayed = |bytes: &[u8]| {
            let mut replay = Replay::new(&StandInVerifier);
            for_each_line(bytes, 2, |line| replay.decoded(line))?;
            Some(replay.finish().ok()?.state.hash())
        };

        let mut bytes = group.bytes();
        assert_eq!(replayed(&bytes), Some(group.state.hash()));
        assert_eq!(replayed(&bytes[..bytes.len() - 1]), None);
        let last_hash_digit = bytes.len() - 4;
        bytes[last_hash_digit] = if bytes[last_hash_digit] == b'0' {
            b'1'
        } else {
            b'0'
        };
        assert_eq!(replayed(&bytes), None);
        assert_eq!(for_each_line(std::io::repeat(b'x'), 2, |_| Some(())), None);
    }
}
