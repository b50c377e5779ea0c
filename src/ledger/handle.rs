//! A thread-safe handle to a ledger.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a ledger in use has a clock, threads and locks"
)]

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use parking_lot::Mutex;

use super::clock::system_time;
use super::live::LiveView;
use super::subscription::Subscription;
use super::thread::{self, Job, SharedResult};
use super::trouble::WriteTrouble;
use super::{LedgerError, LedgerView, LedgerWriter, SharedVerifier};
use crate::authorization::{Answer, Question};
use crate::chain::entry::Entry;
use crate::chain::line::Head;
use crate::keys::MlDsaVerifier;
use crate::rules::grants::Verdict;
use crate::rules::kind::GrantKind;
use crate::rules::statements::Genesis;
use crate::rules::{Command, State};
use crate::storage::backend::{Disk, Storage};
use crate::storage::{FileStore, LedgerFiles, LockTimeout};
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::time::{Seconds, Timestamp};

/// A handle to a group's ledger, underneath `Node`, which a service should use instead. It answers checks, streams
/// entries and records commands.
///
/// `Node` is in the crate `althing-hosting`. By itself, a `Ledger` follows no host, hears of
/// no stop from peers, notices no rollback unless you [`pin`](Self::pin) it, and signs without a plan's safeguards.
///
/// Clones share one ledger and can be used from any thread. A read sees every write that was acknowledged before it,
/// including those of other processes, and never waits for a writer. One thread handles all submissions: it commits the
/// queued ones in one durable write, and releases the write lock between writes.
///
/// ```no_run
/// use althing::{GrantKind, Context, Ledger, Subject};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let ledger = Ledger::open("governance")?;
/// let model: Subject = "did:example:triage".parse()?;
/// let verdict = ledger.check(GrantKind::Model, &model, &Context::default())?;
/// assert!(verdict.is_allowed());
/// # Ok(())
/// # }
/// ```
pub struct Ledger<S: Storage = Disk>(Arc<Shared<S>>);

struct Shared<S: Storage> {
    live: Arc<LiveView<S>>,
    queue: Mutex<Queue>,
}

/// The longest that a submission waits for this machine's clock to reach the date of its statement.
const MAX_SKEW_WAIT: Seconds = Seconds::MINUTE;

/// The state of the channel to the writer thread.
enum Queue {
    /// No writer thread is running. The next submission starts one.
    Unopened,
    Open(Sender<Job>),
    Closed,
}

/// Options for opening or founding a ledger.
#[derive(Clone)]
pub struct LedgerOptions {
    /// The timeout for the write lock.
    pub wait: LockTimeout,
    /// Verifies the signatures in entries. Pinned heads and snapshots remember what it accepted, so a verifier that
    /// accepts more than the default needs a state directory of its own.
    pub verifier: SharedVerifier,
    /// A head up to which this machine has already verified signatures, so that they are skipped. It also acts as a
    /// pinned head: a ledger that lacks it allows nothing and refuses submissions.
    pub checked: Option<Head>,
    /// The clock that dates entries.
    pub clock: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Receives notifications about the ledger.
    pub observer: Arc<dyn LedgerObserver>,
}

impl std::fmt::Debug for LedgerOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LedgerOptions")
            .field("wait", &self.wait)
            .field("checked", &self.checked)
            .finish_non_exhaustive()
    }
}

impl Default for LedgerOptions {
    /// Uses ML-DSA, the machine's clock, and no observer.
    fn default() -> Self {
        Self {
            wait: LockTimeout::default(),
            verifier: Arc::new(MlDsaVerifier),
            checked: None,
            clock: Arc::new(system_time),
            observer: Arc::new(()),
        }
    }
}

/// Callbacks for a ledger's activity. They run synchronously, so a slow one delays readers and writers.
///
/// A callback must not call its ledger or node, because that deadlocks.
pub trait LedgerObserver: Send + Sync {
    /// Called after entries were acknowledged, by this process or another.
    fn view_changed(&self, _view: &Arc<LedgerView>) {}

    /// Called after each write, with the number of commands in it and its duration.
    fn wrote(&self, _submissions: usize, _took: Duration) {}

    /// Called when writes start failing, fail for a different reason, or work again.
    fn trouble_changed(&self, _trouble: Option<&WriteTrouble>) {}
}

impl LedgerObserver for () {}

impl<S: Storage> Clone for Ledger<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: Storage> std::fmt::Debug for Ledger<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ledger").finish_non_exhaustive()
    }
}

impl Ledger {
    /// Prefer `Node::builder`. Opens the ledger in a directory, replaying and verifying every entry.
    ///
    /// # Errors
    /// [`LedgerError`] if there is no ledger, it is corrupt, or its history breaks the rules.
    pub fn open(dir: impl AsRef<Path>) -> Result<Self, LedgerError> {
        Self::open_with(dir, LedgerOptions::default())
    }

    /// Prefer `Node::builder`. As [`open`](Self::open), with options.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn open_with(dir: impl AsRef<Path>, options: LedgerOptions) -> Result<Self, LedgerError> {
        let verifier = options.verifier.as_ref();
        let view = LedgerView::open_checked(dir.as_ref(), verifier, options.checked)?;
        Ok(Self::from_view(dir, view, options))
    }

    /// Prefer `Node::builder`. Continues from a view of the ledger in `dir`, without replaying it again.
    #[must_use]
    pub fn from_view(dir: impl AsRef<Path>, view: LedgerView, options: LedgerOptions) -> Self {
        let ledger = Self::new(LedgerFiles::of_dir(dir.as_ref()), options);
        ledger.0.live.publish(view, |_, _| true);
        ledger
    }

    /// Replays the directory from the first entry. Call this after its history was replaced, as by a failover.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub fn begin_anew(&self, dir: &Path) -> Result<(), LedgerError> {
        let view = LedgerView::open(dir, self.0.live.options.verifier.as_ref())?;
        self.rest();
        self.0.live.publish(view, |_, _| true);
        self.set_damage(None);
        Ok(())
    }

    /// Continues from `state`, and frees the memory of the current state. It does nothing unless the two are equal.
    #[doc(hidden)]
    pub fn replace_state(&self, state: Arc<State>) {
        self.0.live.replace_state(state);
    }

    /// Makes every read fail with `damage`, so that every answer is unavailable. `None` clears the damage.
    #[doc(hidden)]
    pub fn set_damage(&self, damage: Option<Arc<LedgerError>>) {
        self.0.live.set_damage(damage);
    }

    /// Founds a ledger in a new directory.
    ///
    /// # Errors
    /// [`LedgerError`] if a ledger already exists there, or the founding breaks a rule.
    pub fn found(dir: impl AsRef<Path>, genesis: &Genesis) -> Result<Self, LedgerError> {
        Self::found_with(dir, genesis, LedgerOptions::default())
    }

    /// As [`found`](Self::found), with options.
    ///
    /// # Errors
    /// As [`found`](Self::found).
    pub fn found_with(
        dir: impl AsRef<Path>,
        genesis: &Genesis,
        options: LedgerOptions,
    ) -> Result<Self, LedgerError> {
        let store = FileStore::create(dir.as_ref())?;
        let verifier = Arc::clone(&options.verifier);
        let writer = LedgerWriter::found(store, genesis, (options.clock)(), verifier)?;
        Self::with_writer(writer, options)
    }
}

impl<S: Storage + Clone + Send + Sync + 'static> Ledger<S> {
    fn new(files: LedgerFiles<S>, options: LedgerOptions) -> Self {
        Self(Arc::new(Shared {
            live: Arc::new(LiveView::new(files, options)),
            queue: Mutex::new(Queue::Unopened),
        }))
    }

    /// Prefer `Node::builder`. Creates a handle from an open writer.
    ///
    /// # Errors
    /// If its thread can't be started.
    pub fn with_writer(
        mut writer: LedgerWriter<FileStore<S>>,
        options: LedgerOptions,
    ) -> Result<Self, LedgerError> {
        let ledger = Self::new(writer.store().files(), options);
        ledger.0.live.publish_writer(&writer);
        writer.release();
        if let Some(database) = writer.store().upstream() {
            ledger.write_through(Arc::clone(database));
        }
        let sender = start_thread(writer, &ledger.0.live)?;
        *ledger.0.queue.lock() = Queue::Open(sender);

        // If this fails, the ledger answers nothing until a later read succeeds.
        let _ = ledger.read_database();
        ledger.require_database(true)?;
        Ok(ledger)
    }

    /// Returns the current state, head and Merkle tree.
    ///
    /// # Errors
    /// [`LedgerError`] if what other processes wrote can't be read. It never falls back to a stale view.
    pub fn view(&self) -> Result<Arc<LedgerView>, Arc<LedgerError>> {
        self.0.live.current()
    }

    /// Returns the current state with all passed deadlines applied, recorded or not. A replica applies only the
    /// deadlines up to the host's last signature.
    ///
    /// # Errors
    /// As [`view`](Self::view).
    pub fn state(&self) -> Result<Arc<State>, Arc<LedgerError>> {
        Ok(Arc::clone(self.authorizer()?.state()))
    }

    /// Returns the view's state with the deadlines up to `now` applied. The result is cached, because those events may
    /// go unrecorded for a long time.
    #[must_use]
    pub fn settled(&self, view: &LedgerView, now: Timestamp) -> Arc<State> {
        self.0.live.settled(view, now)
    }

    /// Prefer `Node::authorize`. Returns whether a subject may act now: the verdict of [`authorize`](Self::authorize).
    /// A block appears as a freeze.
    ///
    /// # Errors
    /// If the answer is unavailable: [`LedgerError::Behind`], [`LedgerError::OtherHistory`] after a rollback, or as
    /// [`view`](Self::view). Nothing is allowed then.
    pub fn check(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Result<Verdict, Arc<LedgerError>> {
        let answer = self.authorize(Question::new(kind, subject, context));
        Ok(answer.map(Answer::into_verdict)?)
    }

    /// Prefer `Node::submit`. Records a command and its consequences, and returns the new entries once they are
    /// durable. The result is empty if the command was already recorded. A statement dated up to a minute ahead of this
    /// machine's clock waits until then.
    ///
    /// # Errors
    /// [`LedgerError::Refused`] if the rules refuse the command, which is then not recorded.
    pub fn submit(&self, command: Command) -> Result<Vec<Entry>, Arc<LedgerError>> {
        self.wait_for(&command);
        let results = self.submit_all(vec![command], None)?;
        let result = results.into_iter().next();
        result.unwrap_or_else(|| Err(LedgerError::Abandoned.into()))
    }

    /// Sleeps until the date of the command's statement, if that is slightly in the future. This absorbs clock skew
    /// between the signer and this machine.
    fn wait_for(&self, command: &Command) {
        let now = (self.0.live.options.clock)();
        let dated = command.dated().filter(|at| *at > now);
        let is_soon = |at: &Timestamp| *at <= now.saturating_add(MAX_SKEW_WAIT);
        if let Some(at) = dated.filter(is_soon) {
            std::thread::sleep(Duration::from_micros(at.as_micros() - now.as_micros()));
        }
    }

    /// Prefer `Node::submit`. Queues commands for the writer. `answer` is called on the writer's thread with one result
    /// per command, once they are durable or refused. It is dropped if the writer panics. With no commands, it is
    /// called after the writer's next pass.
    ///
    /// # Errors
    /// [`LedgerError`] if the writer can't be opened, or the ledger is closed, a replica, a copy or rolled back.
    pub fn submit_then(
        &self,
        commands: Vec<Command>,
        answer: impl FnOnce(Vec<SharedResult>) + Send + 'static,
    ) -> Result<(), LedgerError> {
        self.enqueue(commands, None, Box::new(answer))
    }

    /// Records what is due and then `commands`, in one durable write, and returns a result for each. With `at`, the
    /// entries get that date whatever the clock says, so the caller has to vouch for it.
    #[doc(hidden)]
    pub fn submit_all(
        &self,
        commands: Vec<Command>,
        at: Option<Timestamp>,
    ) -> Result<Vec<SharedResult>, LedgerError> {
        let (answer, answered) = channel();
        self.enqueue(
            commands,
            at,
            Box::new(move |results| drop(answer.send(results))),
        )?;
        answered.recv().map_err(|_| LedgerError::Abandoned)
    }

    fn enqueue(
        &self,
        commands: Vec<Command>,
        at: Option<Timestamp>,
        answer: Box<dyn FnOnce(Vec<SharedResult>) + Send>,
    ) -> Result<(), LedgerError> {
        // Recording its own election is how a replica becomes the host.
        if commands
            .iter()
            .any(|command| !matches!(command, Command::ChangeHost(_)))
        {
            self.0.live.check_writable()?;
        }

        let sent = self.sender()?.send(Job {
            commands,
            at,
            answer,
        });
        sent.map_err(|_| LedgerError::Abandoned)
    }

    /// Streams the entries after a known head: first those already recorded, then new ones. [`Head::GENESIS`] starts at
    /// the founding.
    #[must_use]
    pub fn subscribe(&self, after: Head) -> Subscription<S> {
        Subscription::new(self.clone(), Arc::clone(&self.0.live), after)
    }

    /// Lets the writer thread exit once its queue is empty. The next submission restarts it.
    pub fn rest(&self) {
        let mut queue = self.0.queue.lock();
        if matches!(*queue, Queue::Open(_)) {
            *queue = Queue::Unopened;
        }
    }

    /// Ends the writer and the refreshing of a cache, and waits for their threads. The next submission starts a writer.
    #[doc(hidden)]
    pub fn join_threads(&self) {
        // Taken first, so that a writer which another handle starts meanwhile is not waited for.
        let running = self.0.live.threads.take();
        self.rest();
        self.0.live.cache.stop_refreshing();
        running.join();
    }

    /// Refuses further submissions, and ends every subscription once it has delivered what is recorded. The writer
    /// thread exits once its queue is empty.
    pub fn close(&self) {
        *self.0.queue.lock() = Queue::Closed;
        self.0.live.cache.stop_refreshing();
        self.0.live.close();
    }

    /// Why the ledger can't be written to; `None` if no problem is known.
    #[must_use]
    pub fn trouble(&self) -> Option<WriteTrouble> {
        self.0.live.trouble()
    }

    /// The last published view, which may lack entries from other processes; `None` while the ledger is being opened.
    #[must_use]
    pub fn last_view(&self) -> Option<Arc<LedgerView>> {
        self.0.live.last()
    }

    /// Returns the time since [`last_view`](Self::last_view) was last known to be current.
    #[must_use]
    pub fn age(&self) -> Duration {
        self.0.live.age()
    }

    /// Returns whether [`view`](Self::view) would return at once, with no new entries to read.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.0.live.is_current()
    }

    pub(super) fn live(&self) -> &Arc<LiveView<S>> {
        &self.0.live
    }

    pub(crate) fn dir(&self) -> &Path {
        self.0.live.files.dir()
    }

    pub(crate) fn options(&self) -> &LedgerOptions {
        &self.0.live.options
    }

    /// Returns the channel to the writer thread, and starts that thread if it is not running.
    fn sender(&self) -> Result<Sender<Job>, LedgerError> {
        // One caller opens the writer, the others wait for it.
        let mut queue = self.0.queue.lock();
        match &*queue {
            Queue::Open(sender) => return Ok(sender.clone()),
            Queue::Closed => return Err(LedgerError::Closed),
            Queue::Unopened => {}
        }

        let live = &self.0.live;
        let sender = start_thread(live.open_writer(live.options.wait)?, live)?;
        *queue = Queue::Open(sender.clone());
        Ok(sender)
    }
}

/// Starts the writer thread, and returns the channel for its jobs.
fn start_thread<S: Storage + Clone + Send + Sync + 'static>(
    writer: LedgerWriter<FileStore<S>>,
    live: &Arc<LiveView<S>>,
) -> Result<Sender<Job>, LedgerError> {
    let (sender, jobs) = channel();
    thread::start(writer, Arc::clone(live), jobs)?;
    Ok(sender)
}
