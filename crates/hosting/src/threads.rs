//! All threads and sleeps of this crate start here.
//!
//! A thread that signs must not outlive its owner. If it is still signing while the process exits, the cryptographic
//! library has already shut down, and the process aborts.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use althing::internal::ledger::reading_pages;
use parking_lot::{Condvar, Mutex};

pub(crate) fn sleep(duration: Duration) {
    thread::sleep(duration);
}

/// Starts a thread that is never joined. Use it only for a system call that can't be interrupted, and never to sign.
pub(crate) fn detach(name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new()
        .name(name.to_owned())
        .spawn(run)
        .map(drop)
}

/// Calls `attempt` until it returns a value, with `pause` in between. Returns `None` once `limit` has passed.
pub(crate) fn retry<T>(
    limit: Duration,
    pause: Duration,
    mut attempt: impl FnMut() -> Option<T>,
) -> Option<T> {
    let started = Instant::now();
    loop {
        let outcome = attempt();
        if outcome.is_some() || started.elapsed() >= limit {
            return outcome;
        }
        thread::sleep(pause);
    }
}

/// How to run tasks that don't depend on each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Executor {
    /// Concurrently, so that one hung server does not delay the requests to the others.
    Threads,
    /// Sequentially, so that a simulation is deterministic.
    InOrder,
}

impl Executor {
    /// Runs `task` for each item, and returns the results in order.
    pub(crate) fn map<I: Sync, T: Send>(
        self,
        items: &[I],
        task: impl Fn(&I) -> T + Sync,
    ) -> Vec<T> {
        if self == Self::InOrder || items.len() < 2 {
            return items.iter().map(task).collect();
        }

        let task = &task;
        thread::scope(|scope| {
            let spawn = |item| {
                (
                    item,
                    thread::Builder::new().spawn_scoped(scope, move || task(item)),
                )
            };
            let spawned: Vec<_> = items.iter().map(spawn).collect();

            let finish =
                |(item, thread): (&I, io::Result<thread::ScopedJoinHandle<'_, T>>)| match thread {
                    Ok(thread) => thread
                        .join()
                        .unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
                    Err(_) => task(item),
                };
            spawned.into_iter().map(finish).collect()
        })
    }

    /// Runs both, and returns the result of `main` once both have finished.
    pub(crate) fn join<T>(self, main: impl FnOnce() -> T, side: impl Fn() + Sync) -> T {
        if self == Self::InOrder {
            let outcome = main();
            side();
            return outcome;
        }
        thread::scope(|scope| {
            if thread::Builder::new().spawn_scoped(scope, &side).is_err() {
                side();
            }
            main()
        })
    }
}

/// Runs `work` while `watch` runs on another thread, and signals `watch` to stop when `work` returns. If no thread can
/// be started, `work` runs unwatched.
pub(crate) fn watched<T>(work: impl FnOnce() -> T, watch: impl Fn(&StopSignal) + Sync) -> T {
    struct StopOnDrop<'a>(&'a StopSignal);
    impl Drop for StopOnDrop<'_> {
        fn drop(&mut self) {
            self.0.stop();
        }
    }

    let signal = StopSignal::default();
    thread::scope(|scope| {
        // The scope waits for the watcher, also after a panic.
        let _stop = StopOnDrop(&signal);
        let _watcher = thread::Builder::new().spawn_scoped(scope, || watch(&signal));
        work()
    })
}

/// Unblocks a waiting thread, for example by shutting down the connection of a long poll.
type Interrupt = Box<dyn Fn() + Send>;

#[derive(Default)]
struct Waits {
    is_stopped: bool,
    next_id: u64,
    interrupts: Vec<(u64, Interrupt)>,
}

/// Tells the threads of one [`Threads`] when to end.
#[derive(Default)]
pub(crate) struct StopSignal {
    waits: Mutex<Waits>,
    stopped: Condvar,
}

impl StopSignal {
    pub(crate) fn is_stopped(&self) -> bool {
        self.waits.lock().is_stopped
    }

    /// Sleeps for `duration`, or until the signal comes. Returns false if the thread has to stop.
    pub(crate) fn pause(&self, duration: Duration) -> bool {
        let mut waits = self.waits.lock();
        self.stopped
            .wait_while_for(&mut waits, |waits| !waits.is_stopped, duration);
        !waits.is_stopped
    }

    /// Runs `work`, and calls `interrupt` if the signal comes before that has finished.
    pub(crate) fn interrupting<T>(
        &self,
        interrupt: impl Fn() + Send + 'static,
        work: impl FnOnce() -> T,
    ) -> T {
        let mut waits = self.waits.lock();
        if waits.is_stopped {
            interrupt();
        }
        let id = waits.next_id;
        waits.next_id += 1;
        waits.interrupts.push((id, Box::new(interrupt)));
        drop(waits);
        let outcome = work();
        self.waits
            .lock()
            .interrupts
            .retain(|(other, _)| *other != id);
        outcome
    }

    fn stop(&self) {
        let mut waits = self.waits.lock();
        waits.is_stopped = true;
        for (_, interrupt) in &waits.interrupts {
            interrupt();
        }
        self.stopped.notify_all();
    }
}

/// Background threads. Dropping this stops them and waits for them.
#[derive(Default)]
pub(crate) struct Threads {
    signal: Arc<StopSignal>,
    handles: Vec<JoinHandle<()>>,
}

impl Threads {
    pub(crate) fn spawn(
        &mut self,
        name: &str,
        run: impl FnOnce(&StopSignal) + Send + 'static,
    ) -> io::Result<()> {
        self.spawn_boxed(name, Box::new(run))
    }

    fn spawn_boxed(
        &mut self,
        name: &str,
        run: Box<dyn FnOnce(&StopSignal) + Send>,
    ) -> io::Result<()> {
        let signal = Arc::clone(&self.signal);
        let thread = thread::Builder::new().name(name.to_owned());
        self.handles.retain(|handle| !handle.is_finished());
        self.handles.push(thread.spawn(move || run(&signal))?);
        Ok(())
    }

    /// As [`spawn`](Self::spawn), but restarts `run` if it panics or fails to read a page of the snapshot. Otherwise a
    /// node could recover without its follower, and would never learn of a revocation.
    pub(crate) fn spawn_lasting(
        &mut self,
        name: &str,
        run: impl Fn(&StopSignal) + Send + 'static,
    ) -> io::Result<()> {
        self.spawn(name, move |signal| {
            // On a scoped thread a lost page is an ordinary panic, which is passed on to this one.
            let attempt = || catch_unwind(AssertUnwindSafe(|| reading_pages(|| run(signal))));
            while !matches!(attempt(), Ok(Ok(()))) {
                if !signal.pause(Duration::from_secs(1)) {
                    break;
                }
            }
        })
    }

    /// Tells the threads to end, without waiting for them.
    pub(crate) fn stop(&self) {
        self.signal.stop();
    }

    pub(crate) fn have_ended(&self) -> bool {
        self.handles.iter().all(JoinHandle::is_finished)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.stop();
        for handle in self.handles.drain(..) {
            // A callback may drop the owner on one of these threads.
            if handle.thread().id() != thread::current().id() {
                // The panic has been printed, and there is nothing to add to it here.
                let _ = handle.join();
            }
        }
    }
}
