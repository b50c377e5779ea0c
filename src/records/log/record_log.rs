//! One machine's record log: verifying, searching with decryption, and erasing.

use std::io::ErrorKind;
use std::path::PathBuf;

use super::anchors::{self, AnchorMemory};
use super::book::{RecordBook, check_directory, records_dir};
use super::deletion::despite_pruning;
use super::naming;
use super::restores::Restores;
use super::search::has_any;
use super::settings::Settings;
use super::verifying::{ReviewOptions, verify_chain};
use crate::records::import::spelling;
use crate::records::privacy::erasures;
use crate::records::privacy::persons::PersonKeys;
use crate::records::privacy::restored;
use crate::records::{
    LOG, OpenedRecord, RecordAudit, RecordMark, RecordQuery, RecordRestore, RecordsError,
    StoredRecord, VerifiedRecords,
};
use crate::rules::state::State;
use crate::rules::statements::RecordsAnchor;
use crate::storage::side_files::{FORMER_ANCHORS, RECORD_LOG};
use crate::storage::{AppendError, LockTimeout};
use crate::values::codes;
use crate::values::digest::Digest;
use crate::values::id::NodeId;
use crate::values::slug::Slug;
use crate::values::time::Timestamp;

/// Why a record log failed verification.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum VerifyLogError {
    /// The chain is damaged or cannot be read.
    #[error(transparent)]
    Records(#[from] RecordsError),
    /// The chain is intact, but it was truncated or replaced after this anchor was signed.
    #[error("these records do not match the {} that were anchored as `{}` at {}", .0.size, .0.log, .0.anchored_at)]
    Anchor(Box<RecordsAnchor>),
}

impl VerifyLogError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Records(error) => error.code(),
            Self::Anchor(_) => codes::RECORDS_OTHER,
        }
    }
}

/// The records in a ledger directory. To add to them, use [`Records`](crate::records::Records).
#[derive(Debug, Clone)]
pub struct RecordLog {
    pub(crate) ledger: PathBuf,
}

impl RecordLog {
    /// Refers to the log in `ledger/records`, which need not exist yet.
    #[must_use]
    pub fn at(ledger: impl Into<PathBuf>) -> Self {
        Self {
            ledger: ledger.into(),
        }
    }

    /// Returns the log's name: the one that was set, that of its latest anchor, the one that `althing join` chose, or
    /// [`LOG`]. After a restore, it ends with the time of the restore.
    ///
    /// # Errors
    /// [`RecordsError`] if the settings cannot be read.
    pub fn name(&self, state: &State) -> Result<Slug, RecordsError> {
        let anchored = || {
            let remembered = AnchorMemory::load(&self.ledger).latest(state, &[]).cloned();
            remembered.map(|anchor| anchor.log)
        };
        let mut name = Settings::load(&self.ledger)?.name.or_else(anchored);
        if name.is_none() {
            name = naming::load(&self.ledger)?;
        }
        let name = name
            .map_or_else(|| LOG.parse(), Ok)
            .map_err(|error| AppendError::Io(std::io::Error::other(error)))?;
        Restores::load(&self.ledger)?.current_name(&name)
    }

    /// Names the log. Each machine of a member needs its own name, so that anchors do not collide.
    ///
    /// # Errors
    /// [`RecordsError`] if the settings cannot be saved.
    pub fn set_name(&self, name: Slug, wait: LockTimeout) -> Result<(), RecordsError> {
        RECORD_LOG
            .store(&self.ledger, &name)
            .map_err(AppendError::Io)?;
        let _lock = RecordBook::open(&self.ledger, wait)?;
        let mut settings = Settings::load_for_writing(&self.ledger)?;
        settings.name = Some(name);
        settings.save(&self.ledger)
    }

    /// Turns [`LogOptions::erasable`](crate::records::LogOptions::erasable) on or off for every program that writes
    /// this log. While it is on, denied attempts keep no context.
    ///
    /// # Errors
    /// [`RecordsError`] if the settings cannot be saved.
    pub fn set_erasable(&self, is_erasable: bool, wait: LockTimeout) -> Result<(), RecordsError> {
        let _lock = RecordBook::open(&self.ledger, wait)?;
        let mut settings = match Settings::stored(&self.ledger)? {
            Some(settings) => settings,
            None => Settings::of_records(&self.ledger)?,
        };
        settings.erasable = is_erasable;
        settings.save(&self.ledger)
    }

    /// Verifies the chain, and checks it against the anchors that `owners` signed under `name`
    /// (by default the log's own) and against the anchor that this directory remembers.
    ///
    /// Anyone who can rewrite the records can also delete the remembered anchor and rename the log, so an auditor should
    /// give both the owner and the name. If the group has only ever had one member, that is the default owner.
    /// Records that the owner has never anchored verify too: [`audit`](Self::audit) says whose anchor they match.
    ///
    /// # Errors
    /// [`VerifyLogError`].
    pub fn verify(
        &self,
        state: &State,
        owners: &[NodeId],
        name: Option<&Slug>,
    ) -> Result<VerifiedRecords, VerifyLogError> {
        Ok(self.audit(state, owners, name)?.verified)
    }

    /// As [`verify`](Self::verify), and also [assesses](crate::records::Assessment) every call by `state`, and
    /// reports what restores have lost.
    ///
    /// # Errors
    /// [`VerifyLogError`].
    pub fn audit(
        &self,
        state: &State,
        owners: &[NodeId],
        name: Option<&Slug>,
    ) -> Result<RecordAudit, VerifyLogError> {
        let audit = self.review(state, owners, name, &ReviewOptions::default())?;
        audit.require_match()?;
        Ok(audit)
    }

    /// Returns the latest anchors that the records have to match: those that this directory knows to be its own, and
    /// those that their members or `owners` signed under the log's name. The records are known to match `matching`.
    pub(crate) fn expected_anchors(
        &self,
        state: &State,
        owners: &[NodeId],
        name: Option<&Slug>,
        matching: &[RecordsAnchor],
    ) -> Result<Vec<RecordsAnchor>, RecordsError> {
        let restores = Restores::load(&self.ledger)?;
        let own = self.name_or(name, state)?;
        // The given name always counts too, so that a log can't escape its anchors by taking a generated name.
        let given = restores.current_name(name.unwrap_or(&own))?;
        let is_own = |anchor: &&RecordsAnchor| {
            restores.is_same_log(&own, &anchor.log) || restores.is_same_log(&given, &anchor.log)
        };

        let remembered = AnchorMemory::load(&self.ledger).latest(state, matching);
        let remembered = remembered.filter(|anchor| name.is_none() || is_own(anchor));
        let members = owners.iter().chain(remembered.map(|anchor| &anchor.node));
        let logs = members.filter_map(|node| state.records.get(node));
        let signed = logs.flat_map(|logs| logs.values()).filter(is_own);

        // Deleting the whole log also deletes its name.
        let is_nameless = name.is_none() && !records_dir(&self.ledger).exists();
        let inherited = self.inherited(state)?;
        let inherited = inherited.iter().filter(|it| is_nameless || is_own(it));
        let all = signed.chain(remembered).chain(inherited);
        Ok(all.cloned().collect())
    }

    /// Returns a person's pseudonyms. There are several if an earlier version recorded another
    /// spelling of the name.
    ///
    /// # Errors
    /// [`RecordsError`] if the keys cannot be read.
    pub fn pseudonyms(&self, person: &str) -> Result<Vec<Digest>, RecordsError> {
        Ok(PersonKeys::open(&self.ledger, false)?.pseudonyms(person)?)
    }

    /// Calls `see` with each matching record, decrypted and in order. `person` is a name in any
    /// spelling, and replaces the query's pseudonym.
    ///
    /// # Errors
    /// As [`RecordQuery::search`], if the directory has neither a ledger nor records, or if the keys are needed and cannot
    /// be read.
    pub fn search<E: From<RecordsError>>(
        &self,
        query: &RecordQuery,
        person: Option<&str>,
        see: impl FnMut(&OpenedRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.search_lines(query, person, |_| true, see)
    }

    /// As [`search`](Self::search), for the records that have `hash`, as their own or as that of an input.
    #[doc(hidden)]
    pub fn search_hash<E: From<RecordsError>>(
        &self,
        query: &RecordQuery,
        person: Option<&str>,
        hash: Digest,
        mut see: impl FnMut(&OpenedRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let may_have_hash = has_any(&[&hash.to_string(), RecordMark::Erasable.name()]);
        self.search_lines(query, person, may_have_hash, |record| {
            if record.stored().line.entry_hash == hash || record.has_input(hash) {
                see(record)?;
            }
            Ok(())
        })
    }

    fn search_lines<E: From<RecordsError>>(
        &self,
        query: &RecordQuery,
        person: Option<&str>,
        may_be_wanted: impl Fn(&[u8]) -> bool,
        mut see: impl FnMut(&OpenedRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        check_directory(&self.ledger)?;
        let pseudonyms = match person.map(|person| self.pseudonyms(person)).transpose()? {
            Some(pseudonyms) if pseudonyms.is_empty() => return Ok(()),
            Some(pseudonyms) => pseudonyms,
            None => Vec::from_iter(query.person),
        };

        let is_export = self.is_export();
        let mut keys = None;
        query.search_fields(&self.ledger, &pseudonyms, may_be_wanted, |record| {
            let record = match is_export {
                true => OpenedRecord::without_keys(record),
                false => self.open_with(record, &mut keys)?,
            };
            let has_text = |text: &String| spelling::contains(&record.output(), text);
            if query.text.as_ref().is_none_or(has_text) {
                see(&record)
            } else {
                Ok(())
            }
        })
    }

    /// Decrypts one record of this log.
    ///
    /// # Errors
    /// [`RecordsError`] if the keys are needed and cannot be read.
    pub fn open<'a>(&self, record: &StoredRecord<'a>) -> Result<OpenedRecord<'a>, RecordsError> {
        self.open_with(record, &mut None)
    }

    pub(crate) fn open_with<'a>(
        &self,
        record: &StoredRecord<'a>,
        keys: &mut Option<PersonKeys>,
    ) -> Result<OpenedRecord<'a>, RecordsError> {
        if keys.is_none() && record.has(RecordMark::Erasable) {
            *keys = Some(PersonKeys::open(&self.ledger, false)?);
        }
        OpenedRecord::new(record, keys.as_ref())
    }

    /// Checks for the effects of a restored backup of the keys, and returns a sentence for each.
    /// Erasures that the backup predates are applied again.
    ///
    /// # Errors
    /// [`RecordsError`] if the keys or the records cannot be read.
    pub fn check_keys(&self, wait: LockTimeout) -> Result<Vec<String>, RecordsError> {
        despite_pruning(&self.ledger, || restored::check(&self.ledger, wait))
    }

    /// Destroys a person's keys, then records the erasure with a copy of its tombstones, but not the name or the
    /// pseudonym. Returns whether there was a key. Either way, rows from before `now` are erased when they arrive.
    ///
    /// # Errors
    /// [`RecordsError`], also if the directory has neither a ledger nor records. On a full disk, the keys may be
    /// destroyed without the record.
    pub fn forget(
        &self,
        person: &str,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<bool, RecordsError> {
        check_directory(&self.ledger)?;
        erasures::erase(&self.ledger, person, wait, now)
    }
}

#[doc(hidden)]
impl RecordLog {
    /// As [`name`](Self::name), for a log that the user may have called `given`.
    pub fn name_or(&self, given: Option<&Slug>, state: &State) -> Result<Slug, RecordsError> {
        match given {
            // Scripts call a log by the default name if nobody has chosen another.
            Some(given) if given.as_str() == LOG && naming::is_generated(&self.name(state)?) => {
                self.name(state)
            }
            Some(given) => Restores::load(&self.ledger)?.current_name(given),
            None => self.name(state),
        }
    }

    /// Notes that the directory was restored from a backup of `backup_at`, or from a snapshot. Anchors of records that
    /// it lacks are then reported as a loss, and no longer fail verification.
    pub fn note_restore(
        &self,
        backup_at: Option<Timestamp>,
        wait: LockTimeout,
        now: Timestamp,
    ) -> Result<RecordRestore, RecordsError> {
        Restores::add(&self.ledger, backup_at, wait, now)
    }

    /// As [`audit`](Self::audit), but succeeds even if the records contradict their anchors. Call
    /// [`RecordAudit::require_match`] before relying on the result.
    pub fn review(
        &self,
        state: &State,
        owners: &[NodeId],
        name: Option<&Slug>,
        options: &ReviewOptions<'_>,
    ) -> Result<RecordAudit, VerifyLogError> {
        let earlier = anchors::earlier(options.ledger.unwrap_or(&self.ledger), state)?;
        let mut restores = Restores::load(&self.ledger)?;
        let verify = || verify_chain(&self.ledger, state, &earlier, options);
        let mut audit = match despite_pruning(&self.ledger, verify) {
            Err(none @ RecordsError::None(_)) => {
                // The owners' records may be on another machine, but those that were anchored from here are gone.
                let expected = self.expected_anchors(state, &[], name, &[])?;
                let gone = expected.into_iter().find(|it| !restores.explain(it));
                return Err(gone.map_or(none.into(), |it| VerifyLogError::Anchor(Box::new(it))));
            }
            audit => audit?,
        };

        // Only the latest anchor of a log can identify it, or go into a receipt.
        let matching = audit.verified.clone();
        audit.verified.anchors.retain(|it| !earlier.contains(it));
        let mut owners = Self::owners(state, owners);
        let mut expected = self.expected_anchors(state, &owners, name, &audit.verified.anchors)?;
        // Records that were cut back, and whose notes were removed, still match an earlier anchor of their member.
        if owners.is_empty() && expected.is_empty() {
            let first = matching.anchors.iter().min_by_key(|it| it.anchored_at);
            owners.extend(first.map(|anchor| anchor.node));
            expected = self.expected_anchors(state, &owners, name, &[])?;
        }
        let predecessors = earlier.iter().filter(|anchor| {
            let mut latest = expected.iter();
            latest.any(|it| it.node == anchor.node && it.log == anchor.log)
        });
        // Another name does not free a log from an anchor that was made here, only from one that its clone has made.
        let memory = AnchorMemory::load(&self.ledger);
        let remembered = memory
            .latest(state, &audit.verified.anchors)
            .filter(|anchor| memory.last_hash_of(anchor).is_some());
        for anchor in expected.iter().chain(predecessors).chain(remembered) {
            if matching.continues(anchor) {
                audit.matched.push(anchor.clone());
            } else if !restores.explain(anchor) && !audit.contradicted.contains(anchor) {
                audit.completeness.add_mismatch(anchor);
                audit.contradicted.push(anchor.clone());
            }
        }

        let held = || expected.iter().filter(|it| matching.continues(it));
        held().for_each(|anchor| audit.completeness.add_anchor(anchor));
        let latest = held().max_by_key(|it| (it.size, it.anchored_at));
        // An anchor among pruned records is accepted unchecked, so it does not show whose records these are.
        let is_shown = |node: &NodeId| {
            owners.contains(node) || matching.anchors.iter().any(|it| it.node == *node)
        };
        audit.member = latest.map(|anchor| anchor.node).filter(is_shown);
        audit.completeness.lost = restores.lost();
        audit.restores = restores.0;

        // Reading an auditor's copy must not change it.
        if audit.contradicted.is_empty() && !self.is_export() {
            if let Some(latest) = latest {
                self.bind(state, latest);
            }
            memory.update(&self.ledger, state, &audit);
        }
        Ok(audit)
    }

    /// Returns whether the current file is damaged, so that nothing can be recorded or erased. It reads what a writer
    /// would, which is at most 16 MiB. Only [`verify`](Self::verify) reads the older files.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        super::search::reader(&self.ledger).is_ok_and(|files| files.refusal().is_some())
    }

    /// Returns whether the file of the persons' keys is missing or truncated, so that nothing can be recorded.
    #[must_use]
    pub fn lacks_key_file(&self) -> bool {
        let keys = PersonKeys::open(&self.ledger, false);
        matches!(keys, Err(RecordsError::NoPersons(_)))
            && !self.is_export()
            && super::search::reader(&self.ledger).is_ok()
    }

    /// Counts the persons whose keys are missing, although they were not forgotten. It fails if the whole file is.
    pub fn count_lost_keys(&self) -> Result<u64, RecordsError> {
        despite_pruning(&self.ledger, || restored::count_lost_keys(&self.ledger))
    }

    /// Returns the members that were named, or else the only member that the group has ever had.
    #[must_use]
    pub fn owners(state: &State, named: &[NodeId]) -> Vec<NodeId> {
        let mut ever = state.members.ever();
        match (named, ever.next(), ever.next()) {
            ([], Some((only, _)), None) => vec![only],
            _ => named.to_vec(),
        }
    }

    /// The latest anchors of this log under each of its names, without verifying the records.
    pub fn own_anchors(
        &self,
        state: &State,
        owners: &[NodeId],
    ) -> Result<Vec<RecordsAnchor>, RecordsError> {
        self.expected_anchors(state, owners, None, &[])
    }

    /// Notes outside `records` that an anchor is this directory's, so that deleting all of `records` is noticed. The
    /// anchor need not be in the ledger yet.
    pub fn bind(&self, state: &State, anchor: &RecordsAnchor) {
        if let Ok(mut anchors) = self.inherited(state)
            && !anchors.contains(anchor)
        {
            anchors.push(anchor.clone());
            // The directory may be read-only. Verification with the member's name needs no such note.
            let _ = FORMER_ANCHORS.store(&self.ledger, &anchors);
        }
    }

    /// Keeps this directory's records bound to a member's anchors after it has passed to another member.
    pub fn inherit(&self, state: &State, member: NodeId) -> Result<(), RecordsError> {
        let mut anchors = self.inherited(state)?;
        anchors.retain(|anchor| anchor.node != member);
        let logs = state.records.get(&member).into_iter();
        anchors.extend(logs.flat_map(|logs| logs.values().cloned()));
        Ok(FORMER_ANCHORS
            .store(&self.ledger, &anchors)
            .map_err(AppendError::Io)?)
    }

    /// The anchors from [`inherit`](Self::inherit) and [`bind`](Self::bind), unless their members have anchored other records since.
    pub fn inherited(&self, state: &State) -> Result<Vec<RecordsAnchor>, RecordsError> {
        let stored = match FORMER_ANCHORS.load(&self.ledger) {
            // The directory's group may read the records, but not this file.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => None,
            stored => stored.map_err(AppendError::Io)?,
        };
        let mut anchors: Vec<RecordsAnchor> = stored.unwrap_or_default();
        anchors.retain(|anchor| {
            let logs = state.records.get(&anchor.node);
            logs.and_then(|logs| logs.get(&anchor.log)) == Some(anchor)
        });
        Ok(anchors)
    }
}
