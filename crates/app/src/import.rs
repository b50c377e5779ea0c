//! Turns the rows of a spreadsheet into proposals.
//!
//! The ledger itself says which rows are done, so an import can be repeated or resumed from any machine.

pub mod columns;
mod departments;
mod differences;
pub mod header;
mod history;
mod row;
mod stage;
mod status_column;
mod terms;

use std::collections::{BTreeMap, BTreeSet};

use self::columns::{Field, Register};
use self::departments::Departments;
use self::differences::Listed;
pub use self::differences::UseDifference;
pub use self::history::KnownOwner;
use self::history::{History, Outcome};
use self::row::{MAX_CELL_CHARS, Row, one_line};
use self::stage::Stage;
pub use self::terms::{Change, ImportTerms};
use althing::internal::guards::Hazard;
use althing::ledger::signing::ProposalDraft;
use althing::{Action, NodeId, State, Subject, Timestamp};
use althing_views::input::DateColumn;
use althing_views::model::facts::{FactChange, SystemFacts};
use althing_views::model::review;
use althing_views::model::subjects::slug;
use althing_views::model::switch_off::sign_in_use;
use althing_views::text::{escaped, plural};
use althing_views::wording::words::shortened;

/// How much of a member's daily limit of signed statements an import leaves unused, so that the member can still act in
/// an incident.
const RESERVE: u32 = 20;
/// The daily limit of signed statements to assume while the import's signer is not known yet.
const DAILY_STATEMENTS: u32 = 100;

/// How many proposals an import may make today, if `member` signs them.
pub fn daily_allowance(state: &State, member: Option<NodeId>, now: Timestamp) -> usize {
    let left = match member {
        Some(node) => state
            .members
            .present(node)
            .map_or(0, |member| member.statements_left(now)),
        None => DAILY_STATEMENTS,
    };
    left.saturating_sub(RESERVE) as usize
}

/// A row that leads to a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedRow {
    pub change: Change,
    pub subject: Subject,
    pub facts: SystemFacts,
    pub changes: Vec<FactChange>,
    pub draft: ProposalDraft,
    /// The owner's mail address, which is kept beside the ledger.
    pub address: Option<String>,
    /// Notes on the cells that were not used as written, and on what was done instead.
    pub notes: Vec<String>,
    /// Whether the row looks like a totals row rather than a system.
    pub is_total: bool,
}

impl PlannedRow {
    fn new(
        history: &History<'_>,
        row: &Row,
        terms: &ImportTerms,
        change: Change,
        action: Action,
        changes: &[FactChange],
    ) -> Self {
        let mut draft = history.draft(row, action);
        let is_first = matches!(change, Change::New | Change::Again);
        // Only rows that are in use are proposed.
        if is_first {
            sign_in_use(&mut draft.parameters);
        }
        let gets_default = is_first && history.known.facts_after(&draft).review_date.is_empty();
        if gets_default {
            review::schedule(&mut draft, terms.review_date);
        }

        let mut facts = row.facts.clone();
        facts.update(SystemFacts::of(&draft.parameters));
        let mut notes = row.notes(change, gets_default.then_some(&facts.review_date));
        if change == Change::Facts {
            notes.extend(history.undone_decisions(row));
        }
        Self {
            change,
            subject: row.subject.clone(),
            notes,
            facts,
            changes: changes.to_vec(),
            draft,
            address: row.address.clone(),
            is_total: row.is_total(change),
        }
    }
}

/// What an import would do.
#[derive(Debug, Default)]
pub struct ImportPlan {
    /// The rows to propose now.
    pub today: Vec<PlannedRow>,
    /// The number of rows beyond today's limit.
    pub deferred: usize,
    /// The number of rows that the ledger has already.
    pub known: usize,
    /// The mail addresses in those rows.
    pub known_addresses: Vec<(KnownOwner, String)>,
    /// The number of rows whose open vote waits for the member who imports.
    pub awaiting_vote: usize,
    /// Rows that are deliberately not proposed, each with its place and the reason.
    pub skipped: Vec<String>,
    /// Rows that are in use according to the spreadsheet, but that the group has refused or no longer approves.
    pub refused: Vec<UseDifference>,
    /// Approved uses that the spreadsheet has no row for.
    pub missing: Vec<UseDifference>,
    /// Rows that can't be read, each with its place and the cause.
    pub problems: Vec<String>,
    /// Values of the status column that are not understood.
    pub unknown_statuses: BTreeSet<String>,
    /// How the spreadsheet was read.
    pub reading: String,
}

impl ImportPlan {
    /// Skips the totals rows. This is for interfaces in which the user can't deselect a row.
    #[must_use]
    pub fn without_totals(mut self) -> Self {
        for row in self.today.extract_if(.., |row| row.is_total) {
            let name = &row.facts.name;
            self.skipped
                .push(format!("{name}: this looks like a total, not a system"));
        }
        self
    }

    /// Plans an import that `member` signs, or that is prepared for any member.
    pub fn new(
        state: &State,
        member: Option<NodeId>,
        now: Timestamp,
        register: &Register,
        terms: &ImportTerms,
    ) -> Self {
        let rows = register.rows.iter();
        let dates = DateColumn::of(rows.map(|(_, cells)| register.cell(cells, Field::ReviewDate)));
        let allowance = daily_allowance(state, member, now);
        let mut history = History::of(state, now);
        let mut seen = BTreeMap::<String, (String, Option<SystemFacts>)>::new();
        let mut plan = Self {
            reading: reading(register),
            ..Self::default()
        };

        for number in &register.lower_header_rows {
            let place = register.place(*number);
            plan.skipped
                .push(format!("{place}: it is read as part of the header"));
        }

        let mut rows = Vec::from_iter(
            register
                .rows
                .iter()
                .map(|(number, cells)| (register.stage(cells), register.place(*number), cells)),
        );
        // A retired row must not revoke a system that another row lists as in use, even an unreadable one.
        let mut unreadable = BTreeMap::new();
        rows.sort_by_cached_key(|((stage, _), _, cells)| {
            *stage == Stage::Retired && register.doubt(cells).is_none()
        });

        let read = Vec::from_iter(rows.iter().map(|(_, _, cells)| {
            Row::read(register, cells, &dates).map(|row| history.identify(register, row))
        }));
        let departments = Departments::of(
            rows.iter()
                .zip(&read)
                .filter_map(|(((stage, _), ..), row)| Some((*stage, row.as_ref().ok()?))),
        );

        let mut listed = Listed::default();
        for (((stage, said), place, cells), row) in rows.into_iter().zip(read) {
            let status = shortened(said, 40);
            let mut cause = format!("its status is “{status}”");
            let row =
                row.map(|row| history.drop_outdated_review(departments.assign(&history, row)));
            let names =
                [Field::Name, Field::Subject].map(|field| slug(register.cell(cells, field)));
            let mut names = names.into_iter().filter(|name| !name.is_empty());
            match &row {
                Ok(row) => listed.add(&history, row),
                Err(_) => listed.add_unread(names.clone()),
            }

            if let Some(doubt) = register.doubt(cells) {
                unreadable.extend(names.map(|name| (name, place.clone())));
                let standing = row.as_ref().ok().and_then(|row| history.standing(row));
                plan.skipped.push(match standing {
                    Some(standing) => format!("{place}: {doubt}; meanwhile {standing}"),
                    None => format!("{place}: {doubt}"),
                });
                continue;
            }
            if row.is_err() && stage != Stage::Retired {
                unreadable.extend(names.clone().map(|name| (name, place.clone())));
            }

            let mut row = match (row, stage) {
                (Ok(row), Stage::InUse | Stage::Retired) => row,
                (Err(problem), Stage::InUse) => {
                    plan.problems.push(format!("{place}: {problem}"));
                    continue;
                }
                (row, _) => {
                    if let Some(heading) = register.contradicting_column(cells, said) {
                        // Declaring that word to mean "in use" would also apply to the status column.
                        let heading = shortened(heading, 40);
                        cause = format!(
                            "it says “{status}” under “{heading}” (if the system is in use, clear that cell)"
                        );
                    } else if stage == Stage::Unknown {
                        plan.unknown_statuses.insert(said.to_owned());
                    }
                    let standing = row.as_ref().ok().and_then(|row| history.standing(row));
                    if let Ok(row) = row {
                        seen.entry(row.key()).or_insert((place.clone(), None));
                    }
                    plan.skipped
                        .push(format!("{place}: {}", with_standing(cause, standing)));
                    continue;
                }
            };

            let earlier = seen.get(&row.key());
            let outcome = match (earlier, stage) {
                (_, Stage::Retired) => {
                    let first = earlier.map(|(first, _)| first);
                    match first.or_else(|| names.find_map(|name| unreadable.get(&name))) {
                        Some(first) => Some(Outcome::Skip(format!(
                            "{cause}, but {first} has the same name"
                        ))),
                        None if register.revokes(cells) => history.retire(&row),
                        None => history.retire(&row).map(|_| {
                            Outcome::Skip(format!(
                                "a column suggests “{status}”, but it stays approved, because a guess never revokes; \
                                 write “retired” in a column called Status, or propose the revocation yourself"
                            ))
                        }),
                    }
                }
                (Some((first, Some(facts))), _) => {
                    if *facts != row.facts {
                        plan.problems.push(format!(
                            "{place}: {first} has the same name with other facts; rename one, or give each its own owner"
                        ));
                    }
                    continue;
                }
                _ => match history.lookalike(&row) {
                    Some(other) if register.cell(cells, Field::Subject).is_empty() => {
                        Some(Outcome::Skip(format!(
                            "its name looks like “{other}”, but has other letters; retype it, or give it a subject"
                        )))
                    }
                    _ => Some(history.update(&row, &terms.scope)),
                },
            };

            if earlier.is_none() && member.is_some_and(|member| history.awaits(&row, member)) {
                plan.awaiting_vote += 1;
            }
            history.note_name(&row.facts.name);
            seen.insert(row.key(), (place.clone(), Some(row.facts.clone())));
            match outcome
                .unwrap_or_else(|| Outcome::Skip(with_standing(cause, history.standing(&row))))
            {
                Outcome::Known => {
                    plan.known += 1;
                    if let Some(address) = row.address.take() {
                        plan.known_addresses
                            .extend(history.addressee(&row).map(|owner| (owner, address)));
                    }
                }
                Outcome::Skip(reason) => plan.skipped.push(format!("{place}: {reason}")),
                Outcome::Refused(status, proposal_id) => plan.refused.push(UseDifference {
                    subject: row.subject,
                    name: row.facts.name,
                    owner: row.facts.owner,
                    status,
                    proposal_id,
                    place: Some(place),
                }),
                // All proposals for a row must fit in today's allowance, so that a use is never revoked in part.
                Outcome::Propose(_, actions, _) if plan.today.len() + actions.len() > allowance => {
                    plan.deferred += 1;
                }
                Outcome::Propose(change, actions, changes) => {
                    for action in actions {
                        let mut planned =
                            PlannedRow::new(&history, &row, terms, change, action, &changes);
                        if matches!(change, Change::New | Change::Again) {
                            let doubts = register.possible_denials(cells);
                            planned.notes.extend(doubts.map(may_be_unused));
                        }
                        plan.add(state, &place, planned);
                    }
                }
            }
        }

        plan.missing = listed.missing(state, &history, now);
        plan
    }

    fn add(&mut self, state: &State, place: &str, row: PlannedRow) {
        match Hazard::check_draft(state, &row.draft.action, &row.draft.parameters) {
            Ok(()) => self.today.push(row),
            Err(hazard) => self
                .skipped
                .push(format!("{place}: {hazard}; import it again afterwards")),
        }
    }

    /// The uses about which the spreadsheet and the group disagree, under their headings.
    pub fn differences(&self) -> [(&'static str, &[UseDifference]); 2] {
        [
            ("In the file, but not approved", &self.refused),
            ("Still approved, but not in the file", &self.missing),
        ]
    }

    /// The notice to show before signing: what the proposals would do, and which columns were read or ignored. The
    /// columns matter because if one with an unknown heading, such as "Type", is ignored, agents are imported as
    /// models.
    pub fn notice(&self, terms: &ImportTerms, may_have_software: bool) -> String {
        let changes = [Change::New, Change::Again, Change::Facts, Change::Retired].into_iter();
        let present = changes.filter(|change| self.has(*change));
        let mut sentences: Vec<String> = present
            .map(|change| change.effect(terms, may_have_software))
            .collect();
        sentences.push(self.reading.clone());
        sentences.join(" ")
    }

    pub fn has(&self, change: Change) -> bool {
        self.today.iter().any(|row| row.change == change)
    }

    pub fn summary(&self) -> String {
        let mut text = format!(
            "{}, {} already in the inventory.",
            plural(self.today.len(), "new proposal"),
            plural(self.known, "row")
        );
        for (rows, what) in [
            (self.refused.len(), "not approved"),
            (self.skipped.len(), "left out"),
            (self.problems.len(), "could not be read"),
        ] {
            if rows > 0 {
                text += &format!(" {} {what}.", plural(rows, "row"));
            }
        }
        if self.awaiting_vote > 0 {
            text += &format!(
                " You have yet to vote on {}: an import votes only on what it proposes.",
                plural(self.awaiting_vote, "row")
            );
        }
        if self.deferred > 0 {
            text += &format!(
                " {} must wait, to leave {RESERVE} of your daily signatures unused: import the same file again after midnight UTC.",
                plural(self.deferred, "more row")
            );
        }
        text
    }
}

/// Describes which column each field is read from, and which columns are ignored.
fn reading(register: &Register) -> String {
    let short = |heading: &str| escaped(&shortened(&one_line(heading), 60));
    let read = Field::ALL.into_iter().filter_map(|field| {
        Some(format!(
            "{} from “{}”",
            field.name(),
            short(&register.heading(field)?.label)
        ))
    });
    let mut text = format!("It reads {}.", Vec::from_iter(read).join(", "));
    if !register.other_sheets.is_empty() {
        text += &format!(" Only the sheet “{}” is read.", short(&register.sheet));
    }

    let header = &register.header;
    let unread = header.headings.iter().enumerate();
    let unread =
        unread.filter(|(column, heading)| !heading.label.is_empty() && !header.is_read(*column));
    let (asking, ignored): (Vec<_>, Vec<_>) =
        unread.partition(|(_, heading)| heading.parts().any(Stage::is_asked_by));
    for (columns, what) in [
        (asking, "These columns say which rows to leave out"),
        (ignored, "These columns are not imported"),
    ] {
        let labels = Vec::from_iter(columns.iter().map(|(_, heading)| short(&heading.label)));
        if !labels.is_empty() {
            text += &format!(" {what}: {}.", shortened(&labels.join(", "), 200));
        }
    }

    let mut cells = register.rows.iter().flat_map(|(_, cells)| {
        header
            .positions
            .values()
            .filter_map(|column| cells.get(*column))
    });
    if cells.any(|cell| cell.chars().count() > MAX_CELL_CHARS) {
        text += &format!(" Cells are cut after {MAX_CELL_CHARS} characters.");
    }
    text
}

fn may_be_unused(heading: &str) -> String {
    format!(
        "it is proposed as in use, but says no under “{}”; to leave such rows out, rename that column to “In use”",
        shortened(&one_line(heading), 60)
    )
}

/// Why a row is skipped, and what the ledger says about its system in spite of that.
fn with_standing(cause: String, standing: Option<&str>) -> String {
    match standing {
        Some(standing) => format!("{cause}, but {standing}"),
        None => cause,
    }
}
