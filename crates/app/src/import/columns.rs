//! Finds the inventory in someone else's spreadsheet: its sheet, its rows and what their cells mean.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::str::FromStr;

use super::header::{Header, Heading};
use super::stage::Stage;
use super::status_column::likely_status;
use althing_views::wording::words::shortened;

/// The rows that have content, each with the number that the spreadsheet shows.
pub type SheetRows = Vec<(u64, Vec<String>)>;

/// The cell limit for transposing a sheet. Transposing pads short rows, so it can need much more memory.
const MAX_TURNED_CELLS: usize = 1_000_000;
/// How many columns are searched for a status.
pub(super) const SEARCHED_COLUMNS: usize = 200;

/// The placeholder text of a formula that was never calculated.
const UNCALCULATED: &str = "#CALC!";
const FORMULA_ERRORS: [&str; 8] = [
    "#SPILL!", "#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NUM!", "#NULL!",
];

/// What a column can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Name,
    Owner,
    OwnerMail,
    Purpose,
    Risk,
    Status,
    ReviewDate,
    Kind,
    Subject,
}

impl Field {
    pub const ALL: [Self; 9] = [
        Self::Name,
        Self::Owner,
        Self::OwnerMail,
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

    /// The headings that this field is read from, the best first.
    pub(crate) fn known_headings(self) -> impl Iterator<Item = &'static str> {
        self.words()
            .2
            .split(' ')
            .chain(self.common_words().split_whitespace())
    }

    /// Headings that are also common as cell values, such as "model", so they don't prove that a row is a header.
    const fn common_words(self) -> &'static str {
        match self {
            Self::Name => "tool product application app solution model software",
            Self::Owner => "team unit",
            Self::OwnerMail => "email mail",
            Self::Purpose => "use usage",
            _ => "",
        }
    }

    /// Whether a heading such as "Dept. responsible" has a keyword for this field, and no word that alters its meaning.
    pub(crate) fn is_named_by(self, heading: &str) -> bool {
        let (naming, neutral) = match self {
            Self::Owner => (
                "owner owners responsible accountable dept department",
                "name s team unit person lead clinical business service system tool owning who is in charge",
            ),
            Self::OwnerMail => (
                "mail email",
                "e address contact owner owners s dept department team lead responsible person of the",
            ),
            Self::Purpose => (
                "purpose description",
                "short brief main of the use system tool",
            ),
            _ => return false,
        };
        let is_in = |list: &str, word: &str| list.split(' ').any(|known| known == word);

        let heading = heading.to_lowercase();
        let words = heading.split(|letter: char| !letter.is_alphanumeric());
        let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
        words.iter().any(|word| is_in(naming, word))
            && words
                .iter()
                .all(|word| is_in(naming, word) || is_in(neutral, word))
    }

    /// Whether a [`plain`] text is a usual heading for this field, and unlikely to be a value.
    pub(crate) fn is_usual(self, heading: &str) -> bool {
        self.words().2.split(' ').any(|usual| usual == heading)
    }

    pub(crate) fn any_is_usual(heading: &str) -> bool {
        Self::ALL.into_iter().any(|field| field.is_usual(heading))
    }

    /// The field's name, its label, and its usual headings, the best first.
    const fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Name => (
                "name",
                "Name",
                // Next to a use case's name, "System Name" is the IT system that hosts it, as in the US federal inventory.
                "name usecasename aiusecasename systemname system modelname algorithmname aiusecase usecase naam title \
                 aisystemname aisystem nameofsystem nameofaisystem nameoftheaisystem aitoolname toolname aitool \
                 productname aiproduct applicationname aiapplication aisolution aimodel toolproduct producttool \
                 systemtool toolsystem",
            ),
            Self::Owner => (
                "owner",
                "Owner",
                "owner systemowner businessowner bureaucomponent agencybureau bureau department afdeling \
                 organization organisation organisatie agency ownername productowner serviceowner owningteam \
                 responsible responsibleteam responsibleperson accountable businessunit dept",
            ),
            Self::OwnerMail => (
                "owner-mail",
                "Owner's mail address",
                "ownermail owneremail ownersmail ownersemail ownermailaddress owneremailaddress ownersmailaddress \
                 ownersemailaddress systemowneremail businessowneremail emailaddress mailaddress",
            ),
            Self::Purpose => (
                "purpose",
                "Purpose",
                "purpose problemsolved whatproblemistheaiintendedtosolve purposebenefits descriptionshort \
                 korteomschrijving summary description goal doel intendeduse intendedpurpose usedfor whatitdoes \
                 whatitsfor whatitisfor whatisitfor whatitsusedfor whatisitusedfor",
            ),
            Self::Risk => (
                "risk",
                "Risk class",
                "risk riskclass risklevel riskcategory ishighimpact istheaiusecasehighimpact impacttype publicatiecategorie \
                 riskrating risktier riskclassification",
            ),
            Self::Status => (
                "status",
                "Status",
                "status stageofdevelopment developmentstage devstage stage lifecycle lifecyclestage \
                 lifecyclephase lifecyclestatus",
            ),
            Self::ReviewDate => (
                "review-date",
                "Review date",
                "reviewdate review nextreview nextreviewdate reviewdue reviewduedate nextreviewdue dateofnextreview",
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
pub struct ColumnChoices {
    pub sheet: Option<String>,
    /// The heading for a field, or `None` to read no column for it.
    pub columns: BTreeMap<Field, Option<String>>,
    /// Further values of the status column that mean "in use".
    pub in_use: Vec<String>,
}

/// A heading without case, punctuation or a leading question number.
pub(crate) fn plain(heading: &str) -> String {
    let letters = heading
        .to_lowercase()
        .replace(|letter: char| !letter.is_alphanumeric(), "");
    match letters.trim_start_matches(|letter: char| letter.is_ascii_digit()) {
        "" => letters,
        rest => rest.to_owned(),
    }
}

/// One sheet, with a system in each row.
#[derive(Debug)]
pub struct Register {
    pub sheet: String,
    /// The other sheets of the workbook.
    pub other_sheets: Vec<String>,
    pub header: Header,
    /// The numbers of the header rows below the main one. They are reported in case one actually describes a system.
    pub(crate) lower_header_rows: Vec<u64>,
    pub(crate) rows: SheetRows,
    in_use: Vec<String>,
    /// Whether the user chose the status column, or it has a usual heading with no group heading above it.
    is_status_certain: bool,
    /// Whether the sheet was transposed, because it has one system per column.
    is_turned: bool,
}

impl Register {
    /// Selects the sheet that the user chose. Otherwise prefers a sheet with a name column, then one whose name doesn't
    /// mean retired or planned, then the longest.
    ///
    /// # Errors
    /// A message if there is no such sheet, or it is empty.
    pub fn find(sheets: Vec<(String, SheetRows)>, mapping: &ColumnChoices) -> Result<Self, String> {
        let names = Vec::from_iter(sheets.iter().map(|(name, _)| name.clone()));
        let is_wanted = |name: &String| mapping.sheet.as_ref().is_none_or(|wanted| wanted == name);
        let wanted = sheets.into_iter().filter(|(name, _)| is_wanted(name));
        let registers = wanted.filter_map(|(name, rows)| Self::of(name, rows, mapping));

        let found = registers.min_by_key(|register| {
            (
                !register.header.has(Field::Name),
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

    fn of(sheet: String, rows: SheetRows, mapping: &ColumnChoices) -> Option<Self> {
        let upright = Header::find(&rows, mapping)?;
        let turned = turn(&rows).and_then(|turned| Some((Header::find(&turned, mapping)?, turned)));
        let (mut header, mut top, is_turned) = match turned {
            Some((header, turned)) if header.fit > upright.fit && header.fit.1 > 2 => {
                (header, turned, true)
            }
            _ => (upright, rows, false),
        };

        let mut rows = top.split_off(header.rows.end);
        // Concatenated files repeat their header.
        let header_rows = &top[header.rows.clone()];
        rows.retain(|(_, cells)| header_rows.iter().all(|(_, headings)| cells != headings));

        let status = header.positions.get(&Field::Status);
        let is_status_certain = mapping.columns.contains_key(&Field::Status)
            || status.is_some_and(|column| header.headings[*column].parts().count() == 1);
        if !mapping.columns.contains_key(&Field::Status) && !header.has(Field::Status) {
            header.note(
                Field::Status,
                likely_status(&header, &rows, &mapping.in_use),
            );
        }

        let lower_rows = &top[header.main_row + 1..];
        Some(Self {
            sheet,
            other_sheets: Vec::new(),
            lower_header_rows: lower_rows.iter().map(|(number, _)| *number).collect(),
            header,
            rows,
            in_use: mapping.in_use.clone(),
            is_status_certain,
            is_turned,
        })
    }

    /// # Errors
    /// A message if a chosen heading is missing, a field's column is unclear, or no column has the names.
    pub fn check(&self, mapping: &ColumnChoices) -> Result<(), String> {
        let headings = &self.header.headings;
        let lacks_names = !self.header.has(Field::Name);
        if let Some(missing) = self
            .header
            .missing(mapping)
            .or(lacks_names.then_some("name"))
        {
            let found = headings.iter().filter(|heading| !heading.label.is_empty());
            let found = Vec::from_iter(found.map(|heading| shortened(&heading.label, 80)));
            return Err(format!(
                "the column \"{missing}\" is missing: found {}",
                found.join(", ")
            ));
        }

        let questions = self.header.unclear.iter().map(|(field, columns)| {
            let labels = columns.iter().take(SEARCHED_COLUMNS);
            let labels = labels.map(|column| format!("“{}”", headings[*column].label));
            format!(
                "{} may be in {}",
                field.name(),
                Vec::from_iter(labels).join(" or ")
            )
        });
        match Vec::from_iter(questions).join("; ").as_str() {
            "" => Ok(()),
            questions => Err(format!("the columns are unclear: {questions}")),
        }
    }

    pub fn heading(&self, field: Field) -> Option<&Heading> {
        self.header
            .headings
            .get(*self.header.positions.get(&field)?)
    }

    pub(crate) fn cell<'a>(&self, cells: &'a [String], field: Field) -> &'a str {
        let column = self.header.positions.get(&field);
        let cell = column.and_then(|column| cells.get(*column));
        cell.map_or("", String::as_str)
    }

    /// The heading of an ignored column that could hold the names, and that this row fills in.
    pub(crate) fn other_name_column(&self, cells: &[String]) -> Option<&str> {
        let columns = self.header.headings.iter().zip(cells).enumerate();
        for (column, (heading, cell)) in columns {
            let may_have_names = Field::Name.is_usual(&plain(&heading.label));
            if may_have_names && !cell.is_empty() && !self.header.is_read(column) {
                return Some(&heading.label);
            }
        }
        None
    }

    /// Returns why a row can't be trusted: it looks like a header, or has an uncalculated or failed formula.
    pub(crate) fn doubt(&self, cells: &[String]) -> Option<String> {
        if self.is_header(cells) {
            return Some("it looks like a row of headings".to_owned());
        }
        cells.iter().enumerate().find_map(|(column, cell)| {
            let heading = self.header.headings.get(column);
            let label = || shortened(heading.map_or("", |heading| &heading.label), 40);
            // Any uncalculated column could have been the one that says "retired".
            if cell == UNCALCULATED {
                return Some(format!(
                    "the formula under “{}” was never calculated; open the file in a spreadsheet program and save it",
                    label()
                ));
            }
            let matters = || {
                self.header.is_read(column)
                    || heading.is_some_and(|heading| heading.parts().any(Stage::is_asked_by))
            };
            (FORMULA_ERRORS.contains(&cell.as_str()) && matters())
                .then(|| format!("the formula under “{}” gives the error {cell}", label()))
        })
    }

    /// Whether a row has a heading in place of a name, or headings in several of the columns that are read.
    fn is_header(&self, cells: &[String]) -> bool {
        let name = plain(self.cell(cells, Field::Name));
        let repeats = |heading: &Heading| heading.parts().any(|part| plain(part) == name);
        if Field::Name.is_usual(&name) || self.heading(Field::Name).is_some_and(repeats) {
            return true;
        }
        let read = self.header.positions.keys();
        let headings = read.filter(|field| Field::any_is_usual(&plain(self.cell(cells, **field))));
        // A single match may be an ordinary value, such as the purpose "Summary".
        headings.count() >= 2
    }

    /// Whether a row is certainly retired. A guessed status may cause a row to be skipped, but never revokes a system.
    pub(crate) fn revokes(&self, cells: &[String]) -> bool {
        self.is_status_certain
            && Stage::of(self.cell(cells, Field::Status), &self.in_use) == Stage::Retired
    }

    fn is_sheet_out_of_use(&self) -> bool {
        let stage = Stage::of(&self.sheet, &self.in_use);
        matches!(stage, Stage::Retired | Stage::Planned)
    }

    /// Returns a row's stage and the text that indicates it. The sheet's name and the cells in ignored columns can
    /// override "in use".
    pub(crate) fn stage<'a>(&'a self, cells: &'a [String]) -> (Stage, &'a str) {
        let status = self.cell(cells, Field::Status);
        let stage = Stage::of(status, &self.in_use);
        if stage != Stage::InUse {
            return (stage, status);
        }

        let unread = cells.iter().enumerate();
        let unread = unread
            .filter(|(column, _)| !self.header.is_read(*column))
            .flat_map(|(column, cell)| {
                let parts = self.header.headings.get(column).into_iter();
                // Also try the empty heading, because a value such as "retired" is meaningful under any heading.
                let parts = parts.flat_map(Heading::parts).chain([""]);
                parts.map(|heading| (heading, cell.as_str()))
            });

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

    /// The heading under which a row says `said`, if that contradicts its status.
    pub(crate) fn contradicting_column(&self, cells: &[String], said: &str) -> Option<&str> {
        if self.cell(cells, Field::Status) == said {
            return None;
        }
        let mut columns = self.header.headings.iter().zip(cells);
        let (heading, _) = columns.find(|(_, cell)| *cell == said)?;
        Some(&heading.label)
    }

    /// The headings of the ignored columns in which a row says no, if that may mean that it is not in use.
    pub(crate) fn possible_denials<'a>(
        &'a self,
        cells: &'a [String],
    ) -> impl Iterator<Item = &'a str> {
        let columns = self.header.headings.iter().zip(cells).enumerate();
        columns
            .filter(|(column, _)| !self.header.is_read(*column))
            .filter(|(_, (heading, cell))| {
                heading.parts().any(|part| Stage::may_deny_use(part, cell))
            })
            .map(|(_, (heading, _))| heading.label.as_str())
    }

    /// Where the user finds a system in their spreadsheet: "row 12" or "column AB".
    pub(crate) fn place(&self, mut number: u64) -> String {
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

/// Transposes a sheet. Only short sheets qualify, because each of their rows would be a field.
fn turn(rows: &SheetRows) -> Option<SheetRows> {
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
