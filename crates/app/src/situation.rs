//! What an installation knows at one instant: the group's state, its names, the records and the health.
//!
//! Each command, request or round of mail loads one [`Situation`] and reads everything from it, including the alerts
//! (`status`) and the unenforced stops (`switch_off`).

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::copy;
use crate::invitations::Invitations;
use crate::status::LocalWork;
use althing::authorization::Authorizer;
use althing::internal::side_files::CONFIRMATIONS;
use althing::ledger::Moment;
use althing::records::UseCounts;
use althing::{NodeId, State, Subject};
use althing_hosting::Node;
use althing_hosting::internal::{CopiedConfirmations, GroupUse, Plans, UseLists, ledger_dir};
use althing_views::SettledState;
use althing_views::model::refusals::RefusedRequests;
use althing_views::model::standing::has_block;
use althing_views::moment::MomentViews as _;
use althing_views::wording::names::Names;

pub struct Situation<'a> {
    pub node: &'a Node,
    /// The source of the installation's health, blocks and pending stops. These are current even if `state` is past.
    pub authorizer: &'a Authorizer,
    /// The group, now or in the past.
    pub state: SettledState<'a>,
    pub names: Names<'a>,
    /// The only system that the reader has asked about.
    pub(crate) subject: Option<Subject>,
    cache: Option<&'a RecordCache>,
    /// Loaded lazily, because most pages don't need the records.
    records: OnceCell<io::Result<Arc<UseCounts>>>,
    work: OnceCell<Arc<LocalWork>>,
    /// `None` for a reader who may not know what the members use.
    shared_use: Option<OnceCell<Option<GroupUse>>>,
    pub(crate) copies: Option<CopiedEvidence>,
}

/// What an audit's copies hold, in place of one installation's own evidence.
pub(crate) struct CopiedEvidence {
    /// `None` if no copy holds any.
    pub(crate) confirmations: Option<CopiedConfirmations>,
    /// The members whose records were read.
    pub(crate) owners: BTreeSet<NodeId>,
}

impl<'a> Situation<'a> {
    pub fn now(node: &'a Node, authorizer: &'a Authorizer) -> Self {
        let mut state = SettledState::of(authorizer);
        if let Some(stops) = Plans::of(node).open_stops() {
            state = state.with_open_stops(stops);
        }
        Self::new(node, authorizer, state, authorizer.state())
    }

    pub fn at(node: &'a Node, authorizer: &'a Authorizer, moment: &'a Moment) -> Self {
        Self::new(node, authorizer, moment.settled(), &moment.current)
    }

    /// `current` is what `state` derefs to. The names borrow it directly, so that both can be fields.
    fn new(
        node: &'a Node,
        authorizer: &'a Authorizer,
        state: SettledState<'a>,
        current: &'a State,
    ) -> Self {
        Self {
            node,
            authorizer,
            names: Invitations::new(ledger_dir(node), current, state.at).names(),
            state,
            subject: None,
            cache: None,
            records: OnceCell::new(),
            work: OnceCell::new(),
            shared_use: None,
            copies: None,
        }
    }

    /// Words names and sentences for a terminal instead of a web page.
    #[must_use]
    pub fn for_terminal(mut self) -> Self {
        self.names = self.names.for_terminal();
        self
    }

    /// Names versions by their titles, for a page or an email.
    #[must_use]
    pub fn for_people(mut self) -> Self {
        self.names = self.names.for_people();
        self
    }

    /// Leaves out what concerns only other systems, so that the time to answer does not grow with their number.
    #[must_use]
    pub fn about(mut self, subject: &Subject) -> Self {
        self.names = self.names.about(subject);
        self.subject = Some(subject.clone());
        self
    }

    /// Leaves out the warnings about software, if the records show that none is connected. This reads the records.
    #[must_use]
    pub fn for_board(mut self) -> Self {
        // If the records can't be read, assume that software is connected.
        let has_seen = self.records().map_or(true, |records| {
            let mut grants = self.state.grants.iter();
            !records.names.is_empty()
                || records.enforcements().next().is_some()
                || grants.any(|(_, grant)| records.is_connected(&grant.terms.subject))
        });
        self.names = self.names.with_software(has_seen);
        self
    }

    /// Adds what the members report of the grants that they use. It is for members, and never for programs or owners.
    #[must_use]
    pub fn with_shared_use(mut self) -> Self {
        self.shared_use = Some(OnceCell::new());
        self
    }

    /// Reads only the records that `cache` has not counted yet.
    #[must_use]
    pub const fn with_cache(mut self, cache: &'a RecordCache) -> Self {
        self.cache = Some(cache);
        self
    }

    /// Takes these counts instead of the installation's. An error stands for records that have failed verification.
    pub(crate) fn with_records(mut self, records: io::Result<UseCounts>) -> Self {
        self.records = OnceCell::from(records.map(Arc::new));
        self
    }

    pub(crate) fn with_copies(mut self, copies: CopiedEvidence) -> Self {
        self.copies = Some(copies);
        self
    }

    /// Whether this is a copy for an auditor, or of the ledger alone.
    pub fn is_export(&self) -> bool {
        self.is_copy() && (copy::has_files(self.dir()) || self.lacks_confirmations())
    }

    /// Whether this is a copy without the members' confirmations of stops.
    pub(crate) fn lacks_confirmations(&self) -> bool {
        match &self.copies {
            Some(copies) => copies.confirmations.is_none(),
            None => !CONFIRMATIONS.exists(self.dir()) && self.is_copy(),
        }
    }

    pub(crate) fn is_copy(&self) -> bool {
        let is_member = || self.node.own_member(self.authorizer.state()).is_some();
        copy::is_copy(self.dir(), is_member)
    }

    pub fn dir(&self) -> &'a Path {
        ledger_dir(self.node)
    }

    /// The installation's records, the same for every reader. The first call blocks on disk I/O.
    pub fn records(&self) -> Result<&UseCounts, &io::Error> {
        let read = || {
            let empty = RecordCache::default();
            let cache = self.cache.unwrap_or(&empty);
            cache.assessed(self.dir(), self.authorizer)
        };
        self.records.get_or_init(read).as_deref()
    }

    /// The evidence of what runs at this installation. The first call blocks on disk I/O.
    pub(crate) fn work(&self) -> &Arc<LocalWork> {
        self.work.get_or_init(|| Arc::new(LocalWork::read(self)))
    }

    /// Whether the reader may know what the members use.
    pub(crate) const fn has_shared_use(&self) -> bool {
        self.shared_use.is_some()
    }

    /// The members' lists, if there are any and the reader may know them. The first call blocks on disk I/O.
    pub(crate) fn lists(&self) -> Option<&GroupUse> {
        let load = || UseLists::of(self.node).load(self.authorizer.state());
        self.shared_use.as_ref()?.get_or_init(load).as_ref()
    }

    /// Returns whether this installation has blocked or refused a subject, which the ledger need not know.
    pub fn is_blocked_or_refused(&self, subject: &Subject) -> bool {
        let was_refused =
            |records| !RefusedRequests::all(self.authorizer, records, Some(subject)).is_empty();
        has_block(self.authorizer.blocks(), subject) || self.records().is_ok_and(was_refused)
    }
}

/// The counts of the records, which a server keeps between requests.
#[derive(Default)]
pub struct RecordCache(Mutex<UseCounts>);

impl RecordCache {
    pub fn assessed(&self, dir: &Path, authorizer: &Authorizer) -> io::Result<Arc<UseCounts>> {
        let mut counts = self.0.lock();
        let assessed = counts.assessed(dir, authorizer.state(), authorizer.now())?;
        Ok(Arc::new(assessed))
    }
}
