//! Finds the inventory in someone else's spreadsheet: its sheet, its header and the meaning of its columns.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::str::FromStr;

use super::words::shortened;

/// The rows that have content, each with the number that the spreadsheet shows.
pub type Rows = Vec<(u64, Vec<String>)>;

/// How many rows may stand above the header.
const TITLE_ROWS: usize = 20;

/// The cells that a sheet may have when it is turned, since turning fills in the empty ones.
const MAX_TURNED_CELLS: usize = 1_000_000;
/// The columns that are searched for a status, and the characters of a heading that count.
const SEARCHED_COLUMNS: usize = 200;
const HEADING_CHARS: usize = 2_000;

/// What a formula that was never calculated reads as.
const UNCALCULATED: &str = "#CALC!";
const FORMULA_ERRORS: [&str; 8] = [
    "#SPILL!", "#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NUM!", "#NULL!",
];

/// What a column can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Name,
    Owner,
    Purpose,
    Risk,
    Status,
    ReviewDate,
    Kind,
    Subject,
}

impl Field {
    pub const ALL: [Self; 8] = [
        Self::Name,
        Self::Owner,
        Self::Purpose,
        Self::Risk,
        Self::Status,
        Self::ReviewDate,
        Self::Kind,
        Self::Subject,
    ];

    pub const fn name(self) -> &'static str {
        self.words().0
    }

    pub const fn label(self) -> &'static str {
        self.words().1
    }

    /// Its name, its label, and the usual headings for it, the best first.
    const fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Name => (
                "name",
                "Name",
                "name systemname system modelname usecasename aiusecasename algorithmname aiusecase usecase naam title",
            ),
            Self::Owner => (
                "owner",
                "Owner",
                "owner systemowner businessowner bureaucomponent agencybureau bureau department afdeling \
                 organization organisation organisatie agency",
            ),
            Self::Purpose => (
                "purpose",
                "Purpose",
                "purpose problemsolved whatproblemistheaiintendedtosolve purposebenefits descriptionshort \
                 korteomschrijving summary description goal doel",
            ),
            Self::Risk => (
                "risk",
                "Risk class",
                "risk riskclass risklevel riskcategory ishighimpact istheaiusecasehighimpact impacttype publicatiecategorie",
            ),
            Self::Status => (
                "status",
                "Status",
                "status stageofdevelopment developmentstage devstage stage lifecycle",
            ),
            Self::ReviewDate => (
                "review-date",
                "Review date",
                "reviewdate review nextreview nextreviewdate",
            ),
            Self::Kind => ("kind", "Model or agent", "kind"),
            Self::Subject => ("subject", "Name that programs use", "subject"),
        }
    }
}

impl FromStr for Field {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL
            .into_iter()
            .find(|field| plain(field.name()) == plain(text));
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

/// What the user has said about the spreadsheet. Everything else is guessed.
#[derive(Debug, Clone, Default)]
pub struct Mapping {
    pub sheet: Option<String>,
    /// The heading for a field, or `None` to read no column for it.
    pub columns: BTreeMap<Field, Option<String>>,
    /// Further values of the status column that mean "in use".
    pub in_use: Vec<String>,
}

/// A heading without case, punctuation or a leading question number.
fn plain(heading: &str) -> String {
    let letters = heading
        .to_lowercase()
        .replace(|letter: char| !letter.is_alphanumeric(), "");
    match letters.trim_start_matches(|letter: char| letter.is_ascii_digit()) {
        "" => letters,
        rest => rest.to_owned(),
    }
}

impl Mapping {
    fn positions(&self, header: &[String]) -> BTreeMap<Field, usize> {
        let folded = Vec::from_iter(header.iter().map(|heading| plain(heading)));
        let position = |wanted: &str| {
            folded
                .iter()
                .position(|heading| heading == wanted && !wanted.is_empty())
        };
        let found = Field::ALL.into_iter().filter_map(|field| {
            let column = match self.columns.get(&field) {
                Some(chosen) => {
                    let chosen = chosen.as_ref()?;
                    header
                        .iter()
                        .position(|heading| heading == chosen)
                        .or_else(|| position(&plain(chosen)))
                }
                None => field.words().2.split(' ').find_map(position),
            };
            Some((field, column?))
        });
        found.collect()
    }

    /// The index of the likeliest header, and how well it fits.
    fn header(&self, rows: &Rows) -> Option<(usize, (bool, usize))> {
        let candidates = rows
            .iter()
            .take(TITLE_ROWS)
            .enumerate()
            .map(|(index, (_, cells))| {
                let found = self.positions(cells);
                let filled = cells.iter().filter(|cell| !cell.is_empty()).count();
                // Without any known heading, the first row that is more than a title.
                (
                    (found.contains_key(&Field::Name), found.len()),
                    found.is_empty() && filled > 1,
                    Reverse(index),
                )
            });
        candidates.max().map(|(fit, _, index)| (index.0, fit))
    }
}

/// One sheet, with a system in each row.
#[derive(Debug)]
pub struct Register {
    pub sheet: String,
    /// The other sheets of the workbook.
    pub other_sheets: Vec<String>,
    pub header: Vec<String>,
    pub positions: BTreeMap<Field, usize>,
    pub(super) rows: Rows,
    in_use: Vec<String>,
    /// The spreadsheet has a system in each column.
    is_turned: bool,
}

impl Register {
    /// Takes the chosen sheet, or else the longest that has a column of names and is not called retired or planned.
    ///
    /// # Errors
    /// A message if there is no such sheet, or it is empty.
    pub fn find(sheets: Vec<(String, Rows)>, mapping: &Mapping) -> Result<Self, String> {
        let names = Vec::from_iter(sheets.iter().map(|(name, _)| name.clone()));
        let is_wanted = |name: &String| mapping.sheet.as_ref().is_none_or(|wanted| wanted == name);
        let wanted = sheets.into_iter().filter(|(name, _)| is_wanted(name));
        let registers = wanted.filter_map(|(name, rows)| Self::of(name, rows, mapping));
        let found = registers.min_by_key(|register| {
            (
                !register.positions.contains_key(&Field::Name),
                register.is_sheet_out_of_use(),
                Reverse(register.rows.len()),
            )
        });
        let mut register = found.ok_or_else(|| match &mapping.sheet {
            Some(sheet) => format!(
                "no sheet named \"{sheet}\" has any rows: the file has {}",
                names.join(", ")
            ),
            None => "the file has no rows".to_owned(),
        })?;
        register.other_sheets = names
            .into_iter()
            .filter(|name| *name != register.sheet)
            .collect();
        Ok(register)
    }

    fn of(sheet: String, rows: Rows, mapping: &Mapping) -> Option<Self> {
        let (index, fit) = mapping.header(&rows)?;
        let turned = turn(&rows).and_then(|turned| Some((mapping.header(&turned)?, turned)));
        let (index, mut rows, is_turned) = match turned {
            Some(((index, better), turned)) if better > fit && better.1 > 2 => {
                (index, turned, true)
            }
            _ => (index, rows, false),
        };
        let (_, header) = rows.drain(..=index).next_back()?;
        // Concatenated files repeat their header.
        rows.retain(|(_, cells)| *cells != header);
        let header = Vec::from_iter(
            header
                .iter()
                .map(|heading| shortened(heading, HEADING_CHARS)),
        );
        let mut positions = mapping.positions(&header);
        if !mapping.columns.contains_key(&Field::Status) && !positions.contains_key(&Field::Status)
        {
            let column = likely_status(&header, &rows, &positions);
            positions.extend(column.map(|column| (Field::Status, column)));
        }
        Some(Self {
            sheet,
            other_sheets: Vec::new(),
            positions,
            header,
            rows,
            in_use: mapping.in_use.clone(),
            is_turned,
        })
    }

    /// # Errors
    /// A message if no column has the names, or a heading that the user chose is not there.
    pub fn check(&self, mapping: &Mapping) -> Result<(), String> {
        let chosen = mapping
            .columns
            .iter()
            .filter_map(|(field, heading)| Some((*field, heading.as_deref()?)));
        let mut wanted = chosen.chain([(Field::Name, "name")]);
        let Some((_, missing)) = wanted.find(|(field, _)| !self.positions.contains_key(field))
        else {
            return Ok(());
        };
        let found = self.header.iter().filter(|heading| !heading.is_empty());
        let found = Vec::from_iter(found.map(|heading| shortened(heading, 40))).join(", ");
        Err(format!(
            "the column \"{missing}\" is missing: found {found}"
        ))
    }

    pub fn heading(&self, field: Field) -> Option<&str> {
        Some(self.header.get(*self.positions.get(&field)?)?)
    }

    pub(super) fn cell<'a>(&self, cells: &'a [String], field: Field) -> &'a str {
        let cell = self
            .positions
            .get(&field)
            .and_then(|column| cells.get(*column));
        cell.map_or("", String::as_str)
    }

    /// Why a row says nothing reliable about a system, if it does not.
    pub(super) fn doubt(&self, cells: &[String]) -> Option<String> {
        if self.is_header(cells) {
            return Some("it looks like a second row of headings".to_owned());
        }
        cells.iter().enumerate().find_map(|(column, cell)| {
            let heading = self.header.get(column).map_or("", String::as_str);
            // Any uncalculated column could have been the one that says "retired".
            if cell == UNCALCULATED {
                let heading = shortened(heading, 40);
                return Some(format!(
                    "the formula under “{heading}” was never calculated; open the file in a spreadsheet program and save it"
                ));
            }
            let matters = || {
                self.positions.values().any(|read| *read == column) || Stage::is_asked_by(heading)
            };
            (FORMULA_ERRORS.contains(&cell.as_str()) && matters())
                .then(|| format!("the formula under “{}” gives the error {cell}", shortened(heading, 40)))
        })
    }

    /// Whether a row has a heading in place of a name, or headings in several of the columns that are read.
    fn is_header(&self, cells: &[String]) -> bool {
        let is_usual =
            |field: Field, cell: &str| field.words().2.split(' ').any(|heading| heading == cell);
        let name = plain(self.cell(cells, Field::Name));
        if is_usual(Field::Name, &name)
            || self
                .heading(Field::Name)
                .is_some_and(|heading| plain(heading) == name)
        {
            return true;
        }
        let read = self
            .positions
            .keys()
            .map(|field| plain(self.cell(cells, *field)));
        let headings =
            read.filter(|cell| Field::ALL.into_iter().any(|field| is_usual(field, cell)));
        // One alone may be a value, such as the purpose "Summary".
        let typed = self.cell(cells, Field::Name).to_lowercase();
        headings.count() >= 2 || typed.ends_with(" name") || typed.starts_with("name of ")
    }

    fn is_sheet_out_of_use(&self) -> bool {
        let stage = Stage::of(&self.sheet, &self.in_use);
        matches!(stage, Stage::Retired | Stage::Planned)
    }

    /// A row's stage, and what says so. The sheet's name and cells that no field reads can speak against "in use".
    pub(super) fn stage<'a>(&'a self, cells: &'a [String]) -> (Stage, &'a str) {
        let status = self.cell(cells, Field::Status);
        let stage = Stage::of(status, &self.in_use);
        if stage != Stage::InUse {
            return (stage, status);
        }
        let columns = self
            .header
            .iter()
            .map(String::as_str)
            .chain(std::iter::repeat(""));
        let unread = (columns.zip(cells).enumerate())
            .filter(|(column, _)| !self.positions.values().any(|read| read == column))
            .map(|(_, (heading, cell))| (heading, cell.as_str()));
        let answered = (unread.clone()).find_map(|(heading, cell)| Stage::answered(heading, cell));
        let mut doubts = unread
            .filter_map(|(heading, cell)| Stage::doubt(heading, cell))
            .chain(
                (status.is_empty() && self.is_sheet_out_of_use()).then_some(self.sheet.as_str()),
            );
        let doubt = doubts.find(|said| Stage::of(said, &self.in_use) != Stage::InUse);
        answered
            .or(doubt.map(|said| (Stage::Unknown, said)))
            .unwrap_or((stage, status))
    }

    /// Where the user finds a system in their spreadsheet: "row 12" or "column AB".
    pub(super) fn place(&self, mut number: u64) -> String {
        if !self.is_turned {
            return format!("row {number}");
        }
        let mut letters = String::new();
        while number > 0 {
            letters.insert(0, char::from(b'A' + ((number - 1) % 26) as u8));
            number = (number - 1) / 26;
        }
        format!("column {letters}")
    }
}

/// Without a usual heading: the unread column that names the most stages, or else one with "status" in its heading.
fn likely_status(header: &[String], rows: &Rows, read: &BTreeMap<Field, usize>) -> Option<usize> {
    let unread = header
        .iter()
        .enumerate()
        .take(SEARCHED_COLUMNS)
        .filter(|(column, _)| !read.values().any(|read| read == column));
    let fits = unread.map(|(column, heading)| {
        let cells = rows.iter().filter_map(|(_, cells)| cells.get(column));
        let stages = cells.filter_map(|cell| Stage::named(cell));
        let out_of_use = stages.filter(|stage| *stage != Stage::InUse).count();
        (
            out_of_use,
            plain(heading).contains("status"),
            Reverse(column),
        )
    });
    let (out_of_use, is_called_status, Reverse(column)) = fits.max()?;
    (out_of_use > 0 || is_called_status).then_some(column)
}

/// Rows as columns. Only short sheets are candidates, since each of their rows would be a field.
fn turn(rows: &Rows) -> Option<Rows> {
    let width = rows
        .iter()
        .map(|(_, cells)| cells.len())
        .max()
        .filter(|width| rows.len() <= 100 && width * rows.len() <= MAX_TURNED_CELLS)?;
    let columns = (0..width).zip(1..).map(|(column, number)| {
        let cells = rows
            .iter()
            .map(|(_, cells)| cells.get(column).cloned().unwrap_or_default());
        (number, Vec::from_iter(cells))
    });
    Some(
        columns
            .filter(|(_, cells)| cells.iter().any(|cell| !cell.is_empty()))
            .collect(),
    )
}

/// What a status column says about a system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    InUse,
    Planned,
    Retired,
    Unknown,
}

impl Stage {
    const RETIRED: &str = "retired|decommissioned|discontinued|inactive|not in use|no longer|no longer in use|\
        out of use|archived|cancelled|canceled|buiten gebruik|außer betrieb";
    const PLANNED: &str = "planned|planning|pre deployment|in development|development|under development|initiated|\
        acquisition|implementation and assessment|proposed|idea|in ontwikkeling|geplant|in entwicklung";
    const REFUSED: &str = "rejected|denied|refused|not approved|revoked|withdrawn|suspended";
    const IN_USE: &str = "in use|active|deployed|live|production|in production|operational|in operation|\
        operation and maintenance|running|pilot|approved|pending|in gebruik|in betrieb";

    /// Only values that are known to mean "in use" lead to an approval. "Pilot ended" starts well and is unknown.
    pub(super) fn of(status: &str, in_use: &[String]) -> Self {
        if status.is_empty() || in_use.iter().any(|value| plain(value) == plain(status)) {
            return Self::InUse;
        }
        let text = words(status);
        let is_start = |phrase: &str| text.starts_with(&format!("{phrase} "));
        Self::named(status).unwrap_or_else(|| match () {
            () if Self::RETIRED.split('|').any(is_start) => Self::Retired,
            () if Self::PLANNED.split('|').any(is_start) => Self::Planned,
            () => Self::Unknown,
        })
    }

    /// The stage, and its name, that a yes or no under a heading such as "Retired" or "In use?" gives.
    fn answered(heading: &str, cell: &str) -> Option<(Self, &'static str)> {
        let is_yes = match cell.trim().to_lowercase().as_str() {
            "yes" | "y" | "true" | "x" | "1" | "ja" => true,
            "no" | "n" | "false" | "0" | "nee" | "nein" => false,
            _ => return None,
        };
        let heading = words(&heading.replace('?', ""));
        let asks_use = ["in use", "active", "in gebruik", "in betrieb"].contains(&heading.as_str());
        match (Self::named(&heading)?, is_yes) {
            (Self::Retired, true) => Some((Self::Retired, "retired")),
            (Self::Planned, true) => Some((Self::Planned, "planned")),
            (_, false) if asks_use => Some((Self::Retired, "not in use")),
            _ => None,
        }
    }

    /// Whether a yes or no under this heading would say that a system is out of use.
    fn is_asked_by(heading: &str) -> bool {
        ["yes", "no"]
            .into_iter()
            .any(|answer| Self::answered(heading, answer).is_some())
    }

    /// The cell or heading, if it suggests that a system is not in use.
    fn doubt<'a>(heading: &'a str, cell: &'a str) -> Option<&'a str> {
        let has_any = |wanted: &[&str]| {
            let heading = plain(heading);
            wanted.iter().any(|word| heading.contains(word))
        };
        let is_refusal = || Self::REFUSED.split('|').any(|phrase| phrase == words(cell));
        if Self::named(cell) == Some(Self::Retired)
            || cell.len() < 20 && is_refusal() && has_any(&["status", "approv", "decision"])
        {
            return Some(cell);
        }
        let is_date = cell.len() < 30 && cell.bytes().filter(u8::is_ascii_digit).count() >= 4;
        (is_date && has_any(&["retired", "decommissioned", "discontinued"])).then_some(heading)
    }

    /// The stage whose name is all that a cell says.
    fn named(cell: &str) -> Option<Self> {
        // A form's lettered option explains itself after a dash: "c) Deployed – The use case is …".
        let option = cell
            .split_once(" – ")
            .filter(|_| cell.get(1..2) == Some(")"));
        let cell = option.map_or(cell, |(label, _)| label);
        let text = (cell.len() < 50).then(|| words(cell))?;
        let known = [
            (Self::RETIRED, Self::Retired),
            (Self::PLANNED, Self::Planned),
            (Self::IN_USE, Self::InUse),
        ];
        let is_listed = |phrases: &str| phrases.split('|').any(|phrase| phrase == text);
        let found = known.into_iter().find(|(phrases, _)| is_listed(phrases));
        found.map(|(_, stage)| stage)
    }
}

/// In lower case, without punctuation or a list marker such as "a)".
fn words(cell: &str) -> String {
    let cell = cell.to_lowercase();
    let words = cell.split(|letter: char| !letter.is_alphanumeric() && letter != '?');
    let words = words.filter(|word| !word.is_empty());
    Vec::from_iter(words.skip_while(|word| word.len() == 1)).join(" ")
}
