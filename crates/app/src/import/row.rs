//! Reads one row of a spreadsheet.

use super::columns::{Field, Register, plain};
use super::terms::Change;
use althing::internal::display_text;
use althing::values::label::Title;
use althing::values::time::Seconds;
use althing::{GrantKind, Subject, Timestamp};
use althing_views::input::{self, DateColumn};
use althing_views::model::facts::SystemFacts;
use althing_views::model::subjects::{slug, subject_for, subject_of};
use althing_views::uses::date;
use althing_views::wording::words::{shortened, stated_day};

pub(super) const MAX_CELL_CHARS: usize = 2_000;

/// A row as it was read.
pub(super) struct Row {
    pub(super) kind: GrantKind,
    pub(super) subject: Subject,
    pub(super) facts: SystemFacts,
    pub(super) title: Title,
    /// Whether the subject has several uses, so that the row's name is needed to identify this one.
    pub(super) is_one_of_several: bool,
    /// Whether the ledger has its subject for another owner.
    pub(super) has_other_owners: bool,
    /// The owner's mail address, which is never signed.
    pub(super) address: Option<String>,
    /// The text of the mail cell, if it is not a valid address.
    unread_mail: Option<String>,
    /// The text of the review cell, if it is not a date, such as "TBD".
    undated_review: Option<String>,
}

/// Collapses whitespace and removes the invisible characters that pasted text often contains.
pub(super) fn one_line(text: &str) -> String {
    let visible = text.replace(
        |letter: char| {
            !letter.is_whitespace() && !display_text::is_plain(letter.encode_utf8(&mut [0; 4]))
        },
        "",
    );
    Vec::from_iter(visible.split_whitespace()).join(" ")
}

/// Removes the apostrophes that exports add to keep spreadsheets from evaluating text as a formula.
fn unguarded(line: &str) -> String {
    let words = line.split_inclusive([' ', ';']).map(|word| {
        let rest = word.strip_prefix('\'');
        rest.filter(|rest| rest.starts_with(['=', '+', '-', '@']) && !rest.contains('\''))
            .unwrap_or(word)
    });
    words.collect()
}

/// Returns the date in a cell, or an empty string if it has none. An ambiguous or impossible date is an error.
fn read_review_date(text: &str, column: &DateColumn) -> Result<String, String> {
    // Ignore durations such as "12 months", which would give a different date on every import.
    let has_digits = text.contains(|letter: char| letter.is_ascii_digit());
    if !has_digits || input::length(text).is_ok() {
        return Ok(String::new());
    }
    // A date that has lost its format is saved as the number of days since 30 December 1899.
    if let Ok(days @ 36_526..73_051) = text.parse::<u32>() {
        let since_1970 = Seconds::days(days - 25_569);
        return Ok(date(Timestamp::EARLIEST.saturating_add(since_1970)));
    }
    let day = input::review_date(text, Some(column));
    day.map(date)
        .map_err(|problem| format!("review date: {problem}"))
}

impl Row {
    /// Whether a new row is a totals row. The whole name must match, because "TotalSegmentator" is a system.
    pub(super) fn is_total(&self, change: Change) -> bool {
        const TOTALS: &str =
            "total totals subtotal grandtotal sum totalsystems totaltools totalnumber totalcount";
        let name = plain(&self.facts.name);
        let name = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
        change == Change::New && TOTALS.split(' ').any(|total| total == name)
    }

    /// Notes on the cells that were not used as written. `default_review` is the date that the row gets if it has none.
    pub(super) fn notes(&self, change: Change, default_review: Option<&str>) -> Vec<String> {
        let mut notes = Vec::new();
        if self.is_total(change) {
            notes.push("this looks like a total, not a system".to_owned());
        }

        if self.has_other_owners && change == Change::New {
            let note = "another owner has this system, so this is a separate use; to hand a use over, choose “Change the facts” on its page";
            notes.push(note.to_owned());
        }

        if let Some(said) = &self.undated_review {
            let result = match default_review {
                Some(date) => format!("its review is set for {}", stated_day(date)),
                None => "its review date is not changed".to_owned(),
            };
            notes.push(format!(
                "“{}” is not a date, so {result}",
                shortened(said, 40)
            ));
        }

        if let Some(said) = &self.unread_mail {
            notes.push(format!(
                "“{}” is not one mail address, so none is stored",
                shortened(said, 60)
            ));
        }

        notes
    }

    pub(super) fn read(
        register: &Register,
        cells: &[String],
        dates: &DateColumn,
    ) -> Result<Self, String> {
        let cell = |field| {
            shortened(
                &unguarded(&one_line(register.cell(cells, field))),
                MAX_CELL_CHARS,
            )
        };
        let owner = cell(Field::Owner);
        let mail = cell(Field::OwnerMail);
        let address = input::mailbox(&mail)
            .address
            .or(input::mailbox(&owner).address);
        let unread_mail = (address.is_none() && !mail.is_empty()).then(|| mail.clone());

        let review = cell(Field::ReviewDate);
        let review_date = read_review_date(&review, dates)?;
        let undated_review = (review_date.is_empty() && !review.is_empty()).then_some(review);

        let facts = SystemFacts {
            name: cell(Field::Name),
            owner: input::owner_name(&owner),
            purpose: cell(Field::Purpose),
            risk: cell(Field::Risk).to_lowercase(),
            conditions: String::new(),
            review_date,
        };

        if !facts.name.contains(char::is_alphanumeric) {
            return Err(match register.other_name_column(cells) {
                Some(heading) => format!(
                    "the name is missing; if the names are under “{}”, choose that column for them",
                    shortened(&one_line(heading), 40)
                ),
                None => "the name is missing".to_owned(),
            });
        }

        let id = cell(Field::Subject);
        let kind = match cell(Field::Kind).to_lowercase().as_str() {
            "agent" => GrantKind::Agent,
            "" if [&id, &facts.name]
                .iter()
                .any(|text| text.starts_with("urn:agent:")) =>
            {
                GrantKind::Agent
            }
            "model" | "" => GrantKind::Model,
            other => return Err(format!("kind: expected model or agent, found {other}")),
        };
        let subject = match id.as_str() {
            "" => subject_for(&facts.name, kind),
            id => subject_of(id, kind),
        };

        // A title can be up to 256 bytes. A name that is too long is cut to 60 characters, which fit even at four bytes
        // each.
        let title = facts
            .name
            .parse()
            .or_else(|_| shortened(&facts.name, 60).parse::<Title>());

        Ok(Self {
            kind,
            subject: subject.map_err(|problem| format!("subject: {problem}"))?,
            title: title.map_err(|error| format!("name: {error}"))?,
            facts,
            is_one_of_several: false,
            has_other_owners: false,
            address: address.map(str::to_owned),
            unread_mail,
            undated_review,
        })
    }

    pub(super) fn key(&self) -> String {
        let subject = self.subject.as_str().to_lowercase();
        if self.is_one_of_several {
            return format!("{subject} {}", slug(&self.facts.name));
        }
        subject
    }
}
