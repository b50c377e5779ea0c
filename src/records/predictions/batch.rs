//! Turns predictions into the records of one write.

use std::path::Path;

use serde_json::json;

use super::Prediction;
use crate::authorization::Authorizer;
use crate::chain::line::Head;
use crate::records::log::book::RecordBook;
use crate::records::log::disk::check_reserve;
use crate::records::log::draft::{RecordDraft, RecordDrafts, SharedFields};
use crate::records::log::marks::Marks;
use crate::records::log::restores::RestoreGap;
use crate::records::log::settings::Settings;
use crate::records::privacy::erasures::keys_for_writing;
use crate::records::privacy::persons::{PersonKey, PersonKeys};
use crate::records::privacy::sealing::Sealer;
use crate::records::usage::judgement::Judgement;
use crate::records::{RecordKind, RecordMark, RecordsError, named_context};
use crate::values::id::GrantId;
use crate::values::label::Label;
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

pub(super) struct PredictionBatch<'a> {
    dir: &'a Path,
    now: Timestamp,
    /// The date of a prediction without a time.
    present: Timestamp,
    persons: PersonKeys,
    settings: Settings,
    sealer: Sealer,
    drafts: RecordDrafts,
}

impl<'a> PredictionBatch<'a> {
    /// The caller holds the write lock.
    pub(super) fn begin(dir: &'a Path, now: Timestamp) -> Result<Self, RecordsError> {
        let settings = Settings::load_for_writing(dir)?;
        Ok(Self {
            dir,
            now,
            present: now,
            persons: keys_for_writing(dir, &settings)?,
            settings,
            sealer: Sealer::default(),
            drafts: RecordDrafts::default(),
        })
    }

    /// Adds a prediction with this ledger's verdict, and returns the grant that allowed it.
    pub(super) fn push_judged(
        &mut self,
        prediction: &Prediction,
        authorizer: &Authorizer,
        restore: Option<RestoreGap>,
    ) -> Result<Option<GrantId>, RecordsError> {
        let context = prediction.judged_context();
        let ruling = prediction.judge(&context, authorizer, restore);
        let time = prediction.time(authorizer);
        self.present = authorizer.present();

        let mut readable = context;
        let mut hidden = Context::default();
        if prediction.person.is_some() {
            let named = named_context(&readable, authorizer.state(), &prediction.subject);
            hidden = readable.without(&Vec::from_iter(named.keys().map(ScopeKey::as_str)));
            readable = named;
        }
        self.push(
            prediction,
            time,
            &readable,
            &hidden,
            ruling.judgement,
            ruling.marks,
        )?;
        Ok(ruling.judgement.allowing_grant())
    }

    /// Adds a prediction with the verdict of an earlier ledger.
    pub(super) fn push_earlier(&mut self, prediction: &Prediction) -> Result<(), RecordsError> {
        let (time, grant) = prediction.earlier.unzip();
        let judgement = Judgement::of_earlier_ledger(grant.flatten());
        self.push(
            prediction,
            time,
            &prediction.context,
            &Context::default(),
            judgement,
            Marks::default(),
        )
    }

    /// A prediction without a `time` is new, so no erasure covers it. `hidden` is encrypted with its person's key.
    fn push(
        &mut self,
        prediction: &Prediction,
        time: Option<Timestamp>,
        context: &Context,
        hidden: &Context,
        judgement: Judgement,
        marks: Marks,
    ) -> Result<(), RecordsError> {
        let mut pseudonym = None;
        let mut key = None;
        if let Some(person) = prediction.person.as_ref().map(Label::as_str) {
            if time.is_some_and(|time| self.persons.is_forgotten_since(person, time)) {
                key = Some(PersonKey::random(PersonKey::NO_SLOT)?);
            } else {
                (pseudonym, key) = Some(self.persons.get_or_add(person)?).unzip();
            }
        }

        let shared = SharedFields {
            context: marks
                .with(RecordMark::Erasable, key.is_some())
                .encode(context),
            judgement: Some(json!(judgement).to_string()),
            subject: Some(json!(prediction.subject).to_string()),
            version: Some(json!(prediction.version).to_string()),
            ..SharedFields::default()
        };

        let mut draft = RecordDraft {
            kind: RecordKind::Prediction,
            happened_at: time.unwrap_or(self.present),
            output: &prediction.output,
            about: None,
            input: Some(prediction.input),
            person: pseudonym,
            request: prediction.request.as_ref().map(Label::as_str),
            shared: &shared,
        };
        if let Some(key) = &key {
            self.settings.note_erasable(self.dir)?;
            let hidden = Marks::default().encode(hidden);
            self.sealer.seal(&mut draft, hidden.as_deref(), key)?;
        }

        self.drafts.push(&draft);
        Ok(())
    }

    /// Writes the records, and returns their numbers and hashes.
    pub(super) fn write(mut self, book: &mut RecordBook) -> Result<Vec<Head>, RecordsError> {
        self.persons.sync()?;
        let Some(lines) = self.drafts.chain(&mut book.tip(), self.now)? else {
            return Ok(Vec::new());
        };
        check_reserve(&book.dir, lines.bytes().len())?;
        book.write(&lines)?;
        let heads = lines.entries().iter().map(|entry| Head {
            seq: entry.seq,
            hash: entry.hash,
        });
        Ok(heads.collect())
    }
}
