//! Predictions that arrive as values rather than as lines of a log.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::ledger::Ledger;
use crate::records::privacy::erasures::keys_for_writing;
use crate::records::privacy::persons::{PersonKey, PersonKeys};
use crate::records::privacy::sealing::{OpenedRecord, Sealer};
use crate::records::store::book::{RecordBook, records_dir};
use crate::records::store::disk::check_reserve;
use crate::records::store::draft::{RecordDraft, RecordDrafts, SharedFields};
use crate::records::store::marks::Marks;
use crate::records::store::settings::Settings;
use crate::records::usage::judgement::Judgement;
use crate::records::{RecordKind, RecordMark, RecordsError, StoredRecord};
use crate::rules::grants::CheckReason;
use crate::storage::{AppendError, LedgerFiles, LockTimeout};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, Subject};
use crate::values::label::Label;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// How far back [`PredictionLog::append_once`] looks.
const RECENT: usize = 65_536;

/// One answer of a model.
#[derive(Debug, Clone)]
pub struct Prediction {
    subject: Subject,
    version: Label,
    input: Digest,
    output: String,
    context: Context,
    request: Option<Label>,
    person: Option<Label>,
    earlier: Option<(Timestamp, Option<GrantId>)>,
}

impl Prediction {
    /// A model's output for the input with this digest.
    #[must_use]
    #[doc(alias = "input_hash")]
    pub fn new(subject: Subject, version: Label, input: Digest, output: String) -> Self {
        Self {
            subject,
            version,
            input,
            output,
            context: Context::default(),
            request: None,
            person: None,
            earlier: None,
        }
    }

    /// Sets the context that it is checked with.
    #[must_use]
    pub fn with_context(self, context: Context) -> Self {
        Self { context, ..self }
    }

    /// Sets the request id.
    #[must_use]
    #[doc(alias = "request_id")]
    pub fn with_request(self, request: Option<Label>) -> Self {
        Self { request, ..self }
    }

    /// Sets the person, who is stored as a pseudonym.
    #[must_use]
    #[doc(alias = "user_id")]
    pub fn with_person(self, person: Option<Label>) -> Self {
        Self { person, ..self }
    }

    /// Sets when it happened and which grant of an earlier ledger allowed it. Only [`PredictionLog::import`] uses this.
    #[must_use]
    pub fn with_earlier_verdict(self, at: Timestamp, grant: Option<GrantId>) -> Self {
        Self {
            earlier: Some((at, grant)),
            ..self
        }
    }
}

/// The records of one write.
struct PredictionBatch {
    persons: PersonKeys,
    settings: Settings,
    drafts: RecordDrafts,
}

impl PredictionBatch {
    fn begin(dir: &Path) -> Result<Self, RecordsError> {
        let mut settings = Settings::load_for_writing(dir)?;
        if settings.erasable && !std::mem::replace(&mut settings.has_erasable, true) {
            settings.save(dir)?;
        }
        Ok(Self {
            persons: keys_for_writing(dir, &settings)?,
            settings,
            drafts: RecordDrafts::default(),
        })
    }

    fn push(
        &mut self,
        prediction: &Prediction,
        at: Timestamp,
        judgement: &Value,
        marks: Marks,
    ) -> Result<(), RecordsError> {
        let person = prediction.person.as_ref().map(Label::as_str);
        let is_forgotten = prediction.earlier.is_some()
            && person.is_some_and(|person| self.persons.is_forgotten_since(person, at));
        let key = match person {
            _ if is_forgotten => Some(PersonKey::random(PersonKey::NO_SLOT)?),
            Some(person) if self.settings.erasable => Some(self.persons.key(person)?),
            _ => None,
        };

        // The context stays readable: it is exactly what the verdict was asked for.
        let shared = SharedFields {
            context: marks
                .with(RecordMark::Erasable, key.is_some())
                .encode(&prediction.context),
            judgement: Some(judgement.to_string()),
            subject: Some(json!(prediction.subject).to_string()),
            version: Some(json!(prediction.version).to_string()),
            ..SharedFields::default()
        };

        let mut sealer = Sealer::default();
        let mut draft = RecordDraft {
            kind: RecordKind::Prediction,
            happened_at: at,
            output: &prediction.output,
            about: None,
            input: Some(prediction.input),
            person: person
                .filter(|_| !is_forgotten)
                .map(|person| self.persons.pseudonym(person))
                .transpose()?,
            request: prediction.request.as_ref().map(Label::as_str),
            shared: &shared,
        };
        if let Some(key) = &key {
            sealer.seal(&mut draft, None, key)?;
        }

        self.drafts.push(&draft);
        Ok(())
    }

    /// Writes the records, and returns their hashes in order.
    fn write(mut self, book: &mut RecordBook, now: Timestamp) -> Result<Vec<Digest>, RecordsError> {
        self.persons.sync()?;
        let Some(lines) = self.drafts.chain(&mut book.tip(), now)? else {
            return Ok(Vec::new());
        };
        check_reserve(&book.dir, lines.bytes().len())?;
        book.write(&lines)?;
        Ok(lines.entries().iter().map(|entry| entry.hash).collect())
    }
}

/// The outcome of recording a prediction.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct RecordedPrediction {
    /// The record's number.
    pub number: u64,
    /// The record's hash, which covers all earlier records too.
    #[doc(alias = "entry_hash")]
    pub hash: Digest,
    /// The grant that allowed it, if any did.
    pub grant: Option<GrantId>,
    /// False if the record already existed.
    pub is_new: bool,
    /// True if the existing record holds a different prediction, so this one was not recorded.
    pub is_conflict: bool,
}

/// Writes predictions to the records beside a ledger, and reports on each one. Every call is one durable write.
///
/// The records are a hash chain, which [`verify`](crate::records::verify) checks. A prediction that the group has not
/// allowed is recorded too, without a [`grant`](RecordedPrediction::grant). See `examples/predictions.rs`.
///
/// [`Records`](crate::records::Records) is much faster for concurrent callers.
pub struct PredictionLog {
    dir: PathBuf,
    book: RecordBook,
    /// Recent predictions by request id, each with its fingerprint.
    requests: BTreeMap<String, (RecordedPrediction, Digest)>,
    oldest_first: VecDeque<String>,
    /// The last record that `requests` covers.
    indexed: u64,
}

impl std::fmt::Debug for PredictionLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PredictionLog")
            .field("dir", &self.dir)
            .finish_non_exhaustive()
    }
}

impl PredictionLog {
    /// Opens or creates the records in a ledger's directory. The ledger need not be founded yet.
    ///
    /// # Errors
    /// [`RecordsError`] if the records can't be written; likewise for the other methods.
    #[doc(alias = "log_path")]
    pub fn open(dir: &Path, wait: LockTimeout) -> Result<Self, RecordsError> {
        let mut book = RecordBook::open(dir, wait)?;
        book.release();
        Ok(Self {
            dir: dir.to_owned(),
            book,
            requests: BTreeMap::new(),
            oldest_first: VecDeque::new(),
            indexed: 0,
        })
    }

    /// The number of the last record, as of the last call.
    #[must_use]
    pub const fn last_number(&self) -> u64 {
        self.book.tip().head.seq
    }

    /// Records predictions with the ledger's current verdict.
    pub fn append(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        self.locked(|log| log.judge_and_write(predictions, ledger, false))
    }

    /// As [`append`](Self::append), but skips request ids that are among the last 65,536 records.
    pub fn append_once(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        self.locked(|log| {
            log.index_new_records()?;
            log.judge_and_write(predictions, ledger, true)
        })
    }

    /// Records predictions with their [earlier verdicts](Prediction::with_earlier_verdict).
    pub fn import(
        &mut self,
        predictions: &[Prediction],
        now: Timestamp,
    ) -> Result<(), RecordsError> {
        self.locked(|log| {
            let mut batch = PredictionBatch::begin(&log.dir)?;
            for prediction in predictions {
                let (at, grant) = prediction.earlier.unwrap_or((now, None));
                // Entry 1 is the founding, which names the earlier ledger's head.
                let judgement = match grant {
                    Some(grant) => {
                        json!({"entry": 1, "grant": grant, "reason": CheckReason::Granted})
                    }
                    None => json!({"entry": 1, "reason": CheckReason::NoGrant}),
                };
                batch.push(prediction, at, &judgement, Marks::default())?;
            }
            batch.write(&mut log.book, now)?;
            Ok(())
        })
    }

    fn judge_and_write(
        &mut self,
        predictions: &[Prediction],
        ledger: &Ledger,
        skips_known: bool,
    ) -> Result<Vec<RecordedPrediction>, RecordsError> {
        let authorizer = ledger
            .authorizer()
            .map_err(|error| RecordsError::Ledger(error.into()))?;
        let mut batch = PredictionBatch::begin(&self.dir)?;
        let (now, mut results) = (authorizer.now(), Vec::new());

        for prediction in predictions {
            let Prediction {
                subject,
                version,
                input,
                output,
                context,
                request,
                ..
            } = prediction;
            let request = request.as_ref().filter(|_| skips_known);
            if let Some((known, stored)) =
                request.and_then(|request| self.requests.get(request.as_str()))
            {
                let is_conflict =
                    *stored != fingerprint(json!([subject, version, input, output, context]));
                results.push(RecordedPrediction {
                    is_conflict,
                    ..*known
                });
                continue;
            }

            let ruling = Judgement::authorize(
                &authorizer,
                RecordKind::Prediction,
                Some(subject),
                context,
                now,
                Marks::default(),
            );
            let judgement = json!(ruling.judgement);
            batch.push(prediction, now, &judgement, ruling.marks)?;
            let grant = judgement["grant"].as_str().and_then(|id| id.parse().ok());
            results.push(RecordedPrediction {
                number: self.last_number() + batch.drafts.count() as u64,
                // Filled in below, once the batch is chained.
                hash: Digest::ZERO,
                grant: grant.filter(|_| ruling.judgement.reason == CheckReason::Granted),
                is_new: true,
                is_conflict: false,
            });
        }

        let hashes = batch.write(&mut self.book, now)?;
        let written = results.iter_mut().filter(|result| result.is_new);
        for (result, hash) in written.zip(hashes) {
            result.hash = hash;
        }
        Ok(results)
    }

    /// The index is read back from the chain, so it also covers other processes and earlier runs.
    fn index_new_records(&mut self) -> Result<(), RecordsError> {
        let (files, last) = (
            LedgerFiles::of_dir(&records_dir(&self.dir)),
            self.last_number(),
        );
        let segments = files.segments().map_err(AppendError::Io)?;
        let kept = segments.first().map_or(1, |segment| segment.first_seq);
        let first = kept.max(self.indexed.max(last.saturating_sub(RECENT as u64)) + 1);
        if first > last {
            return Ok(());
        }

        let persons = PersonKeys::open(&self.dir, false)?;
        for line in files.range(first, last).map_err(AppendError::Io)? {
            let line = line.map_err(AppendError::Io)?;
            self.index(&OpenedRecord::new(
                &StoredRecord::read(&line)?,
                Some(&persons),
            )?);
        }
        self.indexed = last;
        Ok(())
    }

    fn index(&mut self, opened: &OpenedRecord<'_>) {
        let record = opened.stored();
        let data: Value = serde_json::from_str(&opened.to_json()).unwrap_or_default();
        let request = data["request"]
            .as_str()
            .filter(|request| !self.requests.contains_key(*request));
        let (Some(request), RecordKind::Prediction) = (request, record.kind) else {
            return;
        };

        let known = RecordedPrediction {
            number: record.line.seq,
            hash: record.line.entry_hash,
            grant: record
                .grant()
                .filter(|_| record.reason == Some(CheckReason::Granted)),
            is_new: false,
            is_conflict: false,
        };
        let fields = ["subject", "version", "input", "output", "context"];
        let fields = fields.map(|name| data.get(name).cloned().unwrap_or_else(|| json!({})));
        self.requests
            .insert(request.to_owned(), (known, fingerprint(json!(fields))));
        self.oldest_first.push_back(request.to_owned());

        if self.oldest_first.len() > RECENT
            && let Some(oldest) = self.oldest_first.pop_front()
        {
            self.requests.remove(&oldest);
        }
    }

    fn locked<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, RecordsError>,
    ) -> Result<T, RecordsError> {
        let result = self.book.lock().and_then(|()| work(self));
        self.book.release();
        result
    }
}

/// Returns whether a record was imported with a grant of an earlier ledger, which this ledger does not know. Only such
/// records name a grant as of entry 1, the founding.
pub(crate) fn has_earlier_grant(record: &StoredRecord<'_>) -> bool {
    record
        .line
        .data
        .contains(r#""judgement":{"entry":1,"grant":"#)
}

fn fingerprint(fields: Value) -> Digest {
    Digest::of(fields.to_string().as_bytes())
}
