//! Turns the rows of a spreadsheet into proposals.
//!
//! The ledger itself says which rows are done, so an import can be repeated or resumed from any machine.

mod departments;

use std::collections::{BTreeMap, BTreeSet};

use self::departments::Departments;
use super::columns::{Field, Register, Stage};
use super::facts::{FactChange, SystemFacts, parameters};
use super::inventory::{short_name, system_kind};
use super::outcome::Outcome as VoteOutcome;
use super::register::same_again;
use super::subjects::{slug, subject_for, subject_of};
use crate::input;
use crate::model::review;
use crate::text::{escaped, plural};
use crate::uses::date;
use crate::wording::names::{Names, appearance};
use crate::wording::words::{self, shortened};

use althing::guards::Hazard;
use althing::ledger::signing::ProposalDraft;
use althing::rules::action::RevocationTerms;
use althing::rules::state::ProposalState;
use althing::values::display_text;
use althing::values::label::{Prose, Title};
use althing::{
    Action, Grant, GrantId, GrantKind, GrantTerms, NodeId, ProposalStatus, Scope, State, Subject,
    Timestamp,
};

/// Daily statements that an import leaves unused, so that the member can still act in an incident.
const RESERVE: u32 = 20;
const MAX_CELL_CHARS: usize = 2_000;
/// A member's daily statements, for an import whose signer is not known yet.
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

/// What an import's new systems are approved for.
#[derive(Debug, Clone)]
pub struct ImportTerms {
    pub scope: Scope,
    /// For the rows that have no review date of their own.
    pub review_date: Timestamp,
}

impl ImportTerms {
    /// Without limits, and to be reviewed in a year.
    pub fn usual(now: Timestamp) -> Self {
        Self {
            scope: Scope::unrestricted(),
            review_date: now.saturating_add(review::INTERVAL),
        }
    }

    /// Reads limits such as `environment=prod`, or the word `everywhere`.
    ///
    /// # Errors
    /// A message for the user.
    pub fn read_scope(text: &str) -> Result<Scope, String> {
        match text.trim() {
            word if word.eq_ignore_ascii_case("everywhere") => Ok(Scope::unrestricted()),
            limits if limits.contains('=') => crate::forms::read_scope(limits),
            _ => Err("expected limits such as environment=prod, or the word everywhere".to_owned()),
        }
    }

    /// Reads a review date.
    ///
    /// # Errors
    /// A message for the user, also if the date has passed.
    pub fn read_review_date(text: &str, now: Timestamp) -> Result<Timestamp, String> {
        let day = input::time(text)?;
        if date(day) < date(now) {
            return Err(format!("{} has passed already", date(day)));
        }
        Ok(day)
    }

    fn effect(&self) -> String {
        let mut text = format!(
            "A new system, if approved, may run {}, with no end date. Unless its row has a review date, it is reviewed on {}.",
            words::limits(&self.scope),
            words::day(self.review_date)
        );
        if !self.scope.is_unrestricted() {
            text += " Programs must state these limits when they check.";
        }
        text
    }
}

/// Why a row is proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    New,
    /// Its earlier vote ran out without being voted down.
    Again,
    Facts,
    Retired,
}

impl Change {
    pub const fn name(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Again => "again",
            Self::Facts => "changed",
            Self::Retired => "retired",
        }
    }

    fn effect(self, terms: &ImportTerms) -> String {
        let effect = match self {
            Self::New => return terms.effect(),
            Self::Again => "A system whose vote ran out is proposed again on the same terms.",
            Self::Facts => "A changed system keeps its limits and its end date.",
            Self::Retired => "A retired system that is still approved is proposed for revocation.",
        };
        effect.to_owned()
    }
}

/// A row that leads to a proposal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedRow {
    pub change: Change,
    pub subject: Subject,
    pub facts: SystemFacts,
    pub changes: Vec<FactChange>,
    pub draft: ProposalDraft,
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
    /// Rows that are deliberately not proposed, each with its place and the reason.
    pub skipped: Vec<String>,
    /// Rows that can't be read, each with its place and the cause.
    pub problems: Vec<String>,
    /// Values of the status column that are not understood.
    pub unknown_statuses: BTreeSet<String>,
    /// How the spreadsheet was read.
    reading: String,
}

/// A row as it was read.
struct Row {
    kind: GrantKind,
    subject: Subject,
    facts: SystemFacts,
    title: Title,
    /// Whether its subject has other uses, so that its name says which one it is.
    is_one_of_several: bool,
}

enum Outcome {
    Propose(Change, Action, Vec<FactChange>),
    Known,
    Skip(String),
}

impl ImportPlan {
    /// Plans an import that `member` signs, or that is prepared for any member.
    pub fn new(
        state: &State,
        member: Option<NodeId>,
        now: Timestamp,
        register: &Register,
        terms: &ImportTerms,
    ) -> Self {
        let dates = register.header.positions.get(&Field::ReviewDate);
        let day_first = input::is_day_first(
            register
                .rows
                .iter()
                .filter_map(|(_, cells)| cells.get(*dates?)),
        );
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
            Row::read(register, cells, day_first).map(|row| history.identify(register, row))
        }));
        let departments = Departments::of(
            rows.iter()
                .zip(&read)
                .filter_map(|(((stage, _), ..), row)| Some((*stage, row.as_ref().ok()?))),
        );

        for (((stage, said), place, cells), row) in rows.into_iter().zip(read) {
            let status = shortened(said, 40);
            let row =
                row.map(|row| history.drop_outdated_review(departments.assign(&history, row)));
            let names =
                [Field::Name, Field::Subject].map(|field| slug(register.cell(cells, field)));
            let mut names = names.into_iter().filter(|name| !name.is_empty());
            if let Some(doubt) = register.doubt(cells) {
                unreadable.extend(names.map(|name| (name, place.clone())));
                let standing = row.as_ref().map_or("", |row| history.standing(row));
                plan.skipped.push(format!(
                    "{place}: {doubt}{}",
                    standing.replacen(", but", "; meanwhile", 1)
                ));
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
                    if stage == Stage::Unknown {
                        plan.unknown_statuses.insert(said.to_owned());
                    }
                    let standing = row.as_ref().map_or("", |row| history.standing(row));
                    if let Ok(row) = row {
                        seen.entry(row.key()).or_insert((place.clone(), None));
                    }
                    plan.skipped
                        .push(format!("{place}: its status is “{status}”{standing}"));
                    continue;
                }
            };
            let earlier = seen.get(&row.key());
            let outcome = match (earlier, stage) {
                (_, Stage::Retired) => {
                    let first = earlier.map(|(first, _)| first);
                    match first.or_else(|| names.find_map(|name| unreadable.get(&name))) {
                        Some(first) => Some(Outcome::Skip(format!(
                            "its status is “{status}”, but {first} has the same name"
                        ))),
                        None if register.revokes(cells) => history.retire(&row),
                        None => history.retire(&row).map(|_| {
                            Outcome::Skip(format!(
                                "a column suggests “{status}”, but it stays approved; only a status column that is \
                                 certain revokes, so choose that column, or propose the revocation yourself"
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
            history.note_name(&row.facts.name);
            seen.insert(row.key(), (place.clone(), Some(row.facts.clone())));
            match outcome.unwrap_or_else(|| {
                Outcome::Skip(format!(
                    "its status is “{status}”{}",
                    history.standing(&row)
                ))
            }) {
                Outcome::Known => plan.known += 1,
                Outcome::Skip(reason) => plan.skipped.push(format!("{place}: {reason}")),
                Outcome::Propose(..) if plan.today.len() >= allowance => plan.deferred += 1,
                Outcome::Propose(change, action, changes) => {
                    let mut facts = std::mem::take(&mut row.facts);
                    if matches!(change, Change::New | Change::Again) && facts.review_date.is_empty()
                    {
                        facts.review_date = date(terms.review_date);
                    }
                    let parameters = if change == Change::Retired {
                        Default::default()
                    } else {
                        parameters(&facts, &[])
                    };
                    let draft = ProposalDraft {
                        action,
                        title: row.title,
                        description: Prose::default(),
                        parameters,
                    };
                    plan.today.push(PlannedRow {
                        change,
                        subject: row.subject,
                        facts,
                        changes,
                        draft,
                    });
                }
            }
        }
        plan
    }

    /// What to know before signing. Under an unknown heading such as "Type", agents would silently become models.
    pub fn notice(&self, terms: &ImportTerms) -> String {
        let changes = [Change::New, Change::Again, Change::Facts, Change::Retired].into_iter();
        let present = changes.filter(|change| self.has(*change));
        let mut sentences: Vec<String> = present.map(|change| change.effect(terms)).collect();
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
            (&self.skipped, "left out"),
            (&self.problems, "could not be read"),
        ] {
            if !rows.is_empty() {
                text += &format!(" {} {what}.", plural(rows.len(), "row"));
            }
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

/// Which columns are read for what, and which are not.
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
    let unread = Vec::from_iter(unread.map(|(_, heading)| short(&heading.label))).join(", ");
    if !unread.is_empty() {
        text += &format!(" These columns are ignored: {}.", shortened(&unread, 200));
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

/// Without line breaks and the invisible characters that pasted text brings along.
fn one_line(text: &str) -> String {
    let visible = text.replace(
        |letter: char| {
            !letter.is_whitespace() && !display_text::is_plain(letter.encode_utf8(&mut [0; 4]))
        },
        "",
    );
    Vec::from_iter(visible.split_whitespace()).join(" ")
}

/// Without the apostrophes that an export puts before anything like a formula.
fn unguarded(line: &str) -> String {
    let words = line.split_inclusive([' ', ';']).map(|word| {
        let rest = word.strip_prefix('\'');
        rest.filter(|rest| rest.starts_with(['=', '+', '-', '@']) && !rest.contains('\''))
            .unwrap_or(word)
    });
    words.collect()
}

impl Row {
    fn read(
        register: &Register,
        cells: &[String],
        day_first: Option<bool>,
    ) -> Result<Self, String> {
        let cell = |field| {
            shortened(
                &unguarded(&one_line(register.cell(cells, field))),
                MAX_CELL_CHARS,
            )
        };
        let facts = SystemFacts {
            name: cell(Field::Name),
            owner: cell(Field::Owner),
            purpose: cell(Field::Purpose),
            risk: cell(Field::Risk).to_lowercase(),
            conditions: String::new(),
            review_date: match cell(Field::ReviewDate).as_str() {
                "" => String::new(),
                text => date(
                    input::time_in_order(text, day_first)
                        .map_err(|problem| format!("review date: {problem}"))?,
                ),
            },
        };
        if !facts.name.contains(char::is_alphanumeric) {
            return Err("the name is missing".to_owned());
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
        // 60 characters fit a title in any script.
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
        })
    }

    fn key(&self) -> String {
        let subject = self.subject.as_str().to_lowercase();
        if self.is_one_of_several {
            return format!("{subject} {}", slug(&self.facts.name));
        }
        subject
    }
}

/// What the group has done about each system so far.
struct History<'a> {
    state: &'a State,
    now: Timestamp,
    /// Every spelling under which a system was proposed.
    spellings: BTreeMap<String, Vec<(GrantKind, &'a Subject)>>,
    /// The latest proposal to grant or revoke. A withdrawn one may be corrected and imported again.
    latest: BTreeMap<&'a Subject, &'a ProposalState>,
    /// The first name of each [`appearance`], in the ledger or in the rows so far.
    names: BTreeMap<String, String>,
    known: Names<'a>,
}

impl<'a> History<'a> {
    fn of(state: &'a State, now: Timestamp) -> Self {
        let mut history = Self {
            state,
            now,
            spellings: BTreeMap::new(),
            latest: BTreeMap::new(),
            names: BTreeMap::new(),
            known: Names::of(state),
        };
        for proposal in state
            .proposals
            .iter()
            .filter(|proposal| proposal.status != ProposalStatus::Withdrawn)
        {
            let action = &proposal.content.action;
            if let Some((_, terms)) = action.revokes() {
                history.latest.insert(&terms.subject, proposal);
            }
            if let Some((kind, terms)) = action.grants() {
                history.latest.insert(&terms.subject, proposal);
                let id = terms.subject.as_str().to_lowercase();
                let local = id.splitn(3, ':').last().unwrap_or_default().to_owned();
                let name = SystemFacts::of(&proposal.content.parameters).name;
                history.note_name(if name.is_empty() { &local } else { &name });
                for spelling in [id, local, slug(&name)] {
                    let subjects = history.spellings.entry(spelling).or_default();
                    subjects.push((kind, &terms.subject));
                }
            }
        }
        history
    }

    fn note_name(&mut self, name: &str) {
        let looks = appearance(name).replace(' ', "-");
        self.names.entry(looks).or_insert_with(|| name.to_owned());
    }

    /// The name that a new system could pass for, such as `Scribe` for the same word with a Cyrillic letter.
    fn lookalike(&self, row: &Row) -> Option<&str> {
        let name = &row.facts.name;
        let other = self.names.get(&appearance(name).replace(' ', "-"))?;
        let is_new = !self.latest.contains_key(&row.subject);
        (is_new && slug(other) != slug(name)).then_some(other)
    }

    /// Gives a row the subject under which the group knows it, if it does.
    fn identify(&self, register: &Register, mut row: Row) -> Row {
        let has = |field| register.header.positions.contains_key(&field);
        let names = [
            Some(row.key()),
            (!has(Field::Subject)).then(|| slug(&row.facts.name)),
        ];
        let known = names
            .iter()
            .flatten()
            .filter_map(|name| self.spellings.get(name))
            .flatten();
        let fitting = known.filter(|(kind, _)| !has(Field::Kind) || system_kind(*kind) == row.kind);
        if let Some((kind, subject)) = fitting.min_by_key(|(_, subject)| **subject != row.subject) {
            (row.kind, row.subject) = (*kind, (*subject).clone());
        }
        row
    }

    /// What a row that is left out does not change.
    fn standing(&self, row: &Row) -> &'static str {
        let mut open = self
            .state
            .proposals
            .open()
            .filter_map(|vote| vote.content.action.grants());
        if self.grant_to_change(row).is_some() {
            ", but it stays approved"
        } else if open.any(|(_, terms)| terms.subject == row.subject) {
            ", but the vote to approve it is still open"
        } else {
            ""
        }
    }

    /// A spreadsheet that has not followed a review still has the date that the review replaced.
    fn drop_outdated_review(&self, mut row: Row) -> Row {
        let grants = self.use_of(&row).map(|own| own.grants).unwrap_or_default();
        let dates = grants
            .iter()
            .filter_map(|id| self.state.proposals.get(*id))
            .map(|vote| SystemFacts::of(&vote.content.parameters).review_date);
        let dates = Vec::from_iter(dates.filter(|date| !date.is_empty()));
        if dates.contains(&row.facts.review_date) && dates.last() > Some(&row.facts.review_date) {
            row.facts.review_date.clear();
        }
        row
    }

    /// The rules refuse a grant that would end before its vote does.
    fn outlasts_vote(&self, action: &Action) -> bool {
        let rules = self.state.constitution.rules(&self.state.policy, action);
        let end = action.grants().and_then(|(_, terms)| terms.expires_at);
        end.is_none_or(|end| {
            rules
                .iter()
                .all(|rule| end > self.now.saturating_add(rule.voting))
        })
    }

    /// The newest live grant of a row's own kind. A spreadsheet never changes a delegation.
    fn grant_to_change(&self, row: &Row) -> Option<(GrantId, &Grant)> {
        let mut own = self.use_of(row)?;
        own.grants.retain(|id| {
            self.state
                .grants
                .get(*id)
                .is_some_and(|grant| grant.kind == row.kind)
        });
        let id = review::newest_live(self.state, &own, self.now)?;
        Some((id, self.state.grants.get(id)?))
    }

    fn retire(&self, row: &Row) -> Option<Outcome> {
        let (grant, _) = self.grant_to_change(row)?;
        let latest = self.latest_about(row)?;
        if latest.content.action.revokes().is_some()
            && (latest.ended.is_none() || is_voted_down(latest))
        {
            return None;
        }
        let terms = RevocationTerms {
            grant_id: row.is_one_of_several.then_some(grant),
            subject: row.subject.clone(),
        };
        let action = match row.kind {
            GrantKind::Model => Action::RevokeModel(terms),
            GrantKind::Agent => Action::RevokeAgent(terms),
            GrantKind::Delegation => Action::RevokeDelegation(terms),
        };
        Some(Outcome::Propose(Change::Retired, action, Vec::new()))
    }

    fn update(&self, row: &Row, scope: &Scope) -> Outcome {
        let Some(latest) = self.latest_about(row) else {
            let terms = GrantTerms {
                scope: scope.clone(),
                ..GrantTerms::unlimited(row.subject.clone())
            };
            let action = match row.kind {
                GrantKind::Model => Action::AuthorizeModel(terms),
                _ => Action::AuthorizeAgent(terms),
            };
            return Outcome::Propose(Change::New, action, Vec::new());
        };
        let proposed = SystemFacts::of(&latest.content.parameters);
        if latest.ended.is_none() {
            let mut expected = self.use_of(row).map(|own| own.facts).unwrap_or_default();
            expected.update(proposed);
            return match expected.replaced_by(&row.facts).first() {
                Some(change) => Outcome::Skip(format!(
                    "it changed while its vote is open ({change}); import it again afterwards"
                )),
                None => Outcome::Known,
            };
        }
        if let Some((id, grant)) = self.grant_to_change(row) {
            let mut approved = self.use_of(row).map(|own| own.facts).unwrap_or_default();
            if approved.name.is_empty() {
                short_name(row.subject.as_str()).clone_into(&mut approved.name);
            }
            return match approved.changes_to(&row.facts) {
                changes if changes.is_empty() => Outcome::Known,
                _ if is_voted_down(latest) && proposed == row.facts => {
                    Outcome::Skip("the group rejected this change".to_owned())
                }
                changes => {
                    let action = same_again(id, grant);
                    match Hazard::check_draft(self.state, &action, &parameters(&row.facts, &[])) {
                        Ok(()) if !self.outlasts_vote(&action) => Outcome::Skip(
                            "it changed, but its approval ends before a vote would; renew it first"
                                .to_owned(),
                        ),
                        Ok(()) => Outcome::Propose(Change::Facts, action, changes),
                        Err(hazard) => {
                            Outcome::Skip(format!("{hazard}; import it again afterwards"))
                        }
                    }
                }
            };
        }
        let action = &latest.content.action;
        let was_approved = self.use_of(row).is_some();
        if VoteOutcome::of(latest) == VoteOutcome::Lapsed
            && self.outlasts_vote(action)
            && !was_approved
        {
            return Outcome::Propose(Change::Again, action.clone(), Vec::new());
        }
        Outcome::Skip(
            "the group rejected it, or its approval has ended; propose it on its own page"
                .to_owned(),
        )
    }
}

/// Whether objections defeated it, rather than too few votes.
fn is_voted_down(proposal: &ProposalState) -> bool {
    VoteOutcome::of(proposal) == VoteOutcome::Rejected
}
