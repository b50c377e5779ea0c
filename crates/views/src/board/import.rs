//! Turns the rows of a spreadsheet into proposals.
//!
//! The ledger itself says which rows are done, so an import can be repeated or resumed from any machine.

use std::collections::BTreeMap;

use unicode_normalization::UnicodeNormalization as _;

use super::facts::{SystemFacts, parameters};
use super::inventory::system_kind;
use crate::input;
use crate::text::{escaped, plural};
use crate::uses::date;
use althing::ledger::signing::ProposalDraft;
use althing::values::label::Prose;
use althing::{
    Action, GrantKind, GrantTerms, NodeId, ProposalStatus, State, Subject, SubjectName, Timestamp,
};

/// Daily statements that an import leaves unused, so that the member can still act in an incident.
const RESERVE: u32 = 20;
const MAX_CELL_CHARS: usize = 2_000;
const PROBLEMS_SHOWN: usize = 10;

/// What approving an imported row means.
const EFFECT: &str =
    "Each proposal, if it passes, lets that system run everywhere, with no end date.";

/// A row that the ledger does not know yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSystem {
    pub kind: GrantKind,
    pub subject: Subject,
    pub facts: SystemFacts,
    pub draft: ProposalDraft,
}

/// What an import would do.
#[derive(Debug, Default)]
pub struct ImportPlan {
    /// The rows to propose now.
    pub today: Vec<NewSystem>,
    /// The number of new rows beyond today's limit.
    pub deferred: usize,
    /// The number of rows that were proposed before.
    pub known: usize,
    unread_columns: Vec<String>,
}

impl ImportPlan {
    /// Plans an import by `member`.
    ///
    /// # Errors
    /// A message that names the missing column or the faulty lines. Nothing should be proposed then.
    pub fn new<'a>(
        state: &State,
        (member, now): (NodeId, Timestamp),
        header: &[String],
        rows: impl Iterator<Item = (u64, &'a [String])>,
    ) -> Result<Self, String> {
        let (columns, known) = (Columns::find(header)?, known_names(state));
        let rows: Vec<_> = rows.collect();
        let day_first = input::is_day_first(
            rows.iter()
                .filter_map(|(_, cells)| cells.get(columns.review_date?)),
        );
        let left = state
            .members
            .present(member)
            .map_or(0, |member| member.statements_left(now));
        let (mut plan, mut problems, mut seen) = (Self::default(), Vec::new(), BTreeMap::new());
        plan.unread_columns = columns.unread(header);
        for (line, cells) in rows {
            let system = match columns.read(cells, day_first) {
                Ok(system) => system,
                Err(problem) => {
                    problems.push(format!("line {line}: {problem}"));
                    continue;
                }
            };
            let id = system.subject.as_str().to_lowercase();
            let (first, facts) = seen
                .entry(id.clone())
                .or_insert_with(|| (line, system.facts.clone()));
            let is_known = |name: &str| {
                known
                    .get(name)
                    .is_some_and(|kinds| columns.kind.is_none() || kinds.contains(&system.kind))
            };
            if *first != line {
                if *facts != system.facts {
                    problems.push(format!(
                        "line {line}: line {first} has the same name with other facts; keep one"
                    ));
                }
            } else if is_known(&id)
                || columns.subject.is_none() && is_known(&slug(&system.facts.name))
            {
                plan.known += 1;
            } else if plan.today.len() < left.saturating_sub(RESERVE) as usize {
                plan.today.push(system);
            } else {
                plan.deferred += 1;
            }
        }
        if problems.len() > PROBLEMS_SHOWN {
            let more = problems.split_off(PROBLEMS_SHOWN).len();
            problems.push(format!("and {more} more"));
        }
        if problems.is_empty() {
            Ok(plan)
        } else {
            Err(problems.join("\n"))
        }
    }

    /// What to know before signing. Under an unknown heading such as "Type", agents would silently become models.
    pub fn notice(&self) -> String {
        if self.unread_columns.is_empty() {
            return EFFECT.to_owned();
        }
        format!(
            "{EFFECT} These columns are ignored: {}. The optional columns must be named kind, review date and subject.",
            escaped(&self.unread_columns.join(", "))
        )
    }

    pub fn summary(&self) -> String {
        let mut text = format!(
            "{}, {} already in the inventory.",
            plural(self.today.len(), "new proposal"),
            plural(self.known, "row")
        );
        if self.deferred > 0 {
            text += &format!(
                " {} must wait, to leave {RESERVE} of your daily signatures unused: import the same file again after midnight UTC.",
                plural(self.deferred, "more row")
            );
        }
        text
    }
}

/// Every spelling under which a system was proposed. A withdrawn proposal may be corrected and imported again.
fn known_names(state: &State) -> BTreeMap<String, Vec<GrantKind>> {
    let mut known = BTreeMap::<_, Vec<_>>::new();
    for proposal in state
        .proposals
        .iter()
        .filter(|proposal| proposal.status != ProposalStatus::Withdrawn)
    {
        if let Some((kind, terms)) = proposal.content.action.grants() {
            let id = terms.subject.as_str().to_lowercase();
            let local = id.splitn(3, ':').last().unwrap_or_default().to_owned();
            for name in [
                id,
                local,
                slug(&SystemFacts::of(&proposal.content.parameters).name),
            ] {
                known.entry(name).or_default().push(system_kind(kind));
            }
        }
    }
    known
}

/// Subjects are ASCII without spaces. Percent-encoding keeps names in other scripts distinct.
fn slug(name: &str) -> String {
    // macOS saves "ö" as two characters.
    let name: String = name.nfc().collect();
    let joined = name
        .split_whitespace()
        .collect::<Vec<_>>()
        .join("-")
        .to_lowercase();
    let encode = |byte: u8| match byte.is_ascii_graphic() {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02x}"),
    };
    joined.bytes().map(encode).collect()
}

/// The subject for a name as people write it: `gpt-4o` keeps its spelling, `Bed Planner` becomes `bed-planner`.
pub(crate) fn subject_of(name: &str, kind: GrantKind) -> Result<Subject, String> {
    let parsed = name.parse::<SubjectName>().or_else(|error| {
        match name.contains(':') && !name.contains(": ") {
            true => Err(error),
            false => slug(name).parse(),
        }
    });
    Ok(parsed.map_err(|error| error.to_string())?.subject(kind))
}

struct Columns {
    name: usize,
    owner: usize,
    purpose: usize,
    risk: usize,
    kind: Option<usize>,
    review_date: Option<usize>,
    subject: Option<usize>,
}

impl Columns {
    fn find(header: &[String]) -> Result<Self, String> {
        let plain = |text: &str| {
            text.to_lowercase()
                .replace(|c: char| !c.is_alphanumeric(), "")
        };
        let optional = |names: &[&str]| {
            names
                .iter()
                .find_map(|name| header.iter().position(|column| plain(column) == *name))
        };
        let required = |names: &[&str]| {
            optional(names).ok_or_else(|| {
                let found = header.join(", ");
                format!("the column \"{}\" is missing: expected name, owner, purpose and risk, found {found}", names[0])
            })
        };
        Ok(Self {
            name: required(&["name", "systemname", "system", "modelname"])?,
            owner: required(&["owner"])?,
            purpose: required(&["purpose"])?,
            risk: required(&["risk", "riskclass", "risklevel"])?,
            kind: optional(&["kind"]),
            review_date: optional(&["reviewdate", "review", "nextreview"]),
            subject: optional(&["subject"]),
        })
    }

    fn unread(&self, header: &[String]) -> Vec<String> {
        let required = [self.name, self.owner, self.purpose, self.risk];
        let optional = [self.kind, self.review_date, self.subject];
        let unread = header.iter().enumerate().filter(|(index, name)| {
            !name.is_empty() && !required.contains(index) && !optional.contains(&Some(*index))
        });
        unread.map(|(_, name)| name.clone()).collect()
    }

    fn read(&self, cells: &[String], day_first: Option<bool>) -> Result<NewSystem, String> {
        let cell = |column: Option<usize>| {
            let text = column
                .and_then(|column| cells.get(column))
                .map_or("", String::as_str);
            text.split_whitespace().collect::<Vec<_>>().join(" ")
        };
        let facts = SystemFacts {
            name: cell(Some(self.name)),
            owner: cell(Some(self.owner)),
            purpose: cell(Some(self.purpose)),
            risk: cell(Some(self.risk)).to_lowercase(),
            review_date: match cell(self.review_date).as_str() {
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
        if let Some((label, _)) = facts
            .stated()
            .find(|(_, text)| text.chars().count() > MAX_CELL_CHARS)
        {
            return Err(format!("{label} has more than {MAX_CELL_CHARS} characters"));
        }
        let id = Some(cell(self.subject)).filter(|id| !id.is_empty());
        let id = id.as_ref().unwrap_or(&facts.name);
        let kind = match cell(self.kind).to_lowercase().as_str() {
            "agent" => GrantKind::Agent,
            "" if id.starts_with("urn:agent:") => GrantKind::Agent,
            "model" | "" => GrantKind::Model,
            other => return Err(format!("kind: expected model or agent, found {other}")),
        };
        let subject = subject_of(id, kind).map_err(|problem| {
            format!("{problem}; to keep the name, put a short identifier in a column \"subject\"")
        })?;
        let terms = GrantTerms::unlimited(subject.clone());
        let draft = ProposalDraft {
            action: match kind {
                GrantKind::Model => Action::AuthorizeModel(terms),
                _ => Action::AuthorizeAgent(terms),
            },
            title: facts
                .name
                .parse()
                .map_err(|error| format!("name: {error}"))?,
            description: Prose::default(),
            parameters: parameters(&facts, &[]),
        };
        Ok(NewSystem {
            kind,
            subject,
            facts,
            draft,
        })
    }
}
