//! A spreadsheet's header, which may have several rows, and the column that each field is read from.
//!
//! A column is read only if nothing else fits as well. Otherwise the user is asked.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use super::columns::{ColumnChoices, Field, SheetRows, plain};
use althing_views::input;
use althing_views::wording::words::shortened;

/// How many rows at the top of a sheet are searched for the header.
const TITLE_ROWS: usize = 20;
/// How many further rows of headings may follow its main row.
const LOWER_ROWS: usize = 2;
/// Headings are shortened to this many characters.
const HEADING_CHARS: usize = 2_000;

/// Group headings that describe another party. "Name" under "Vendor" is not the system's name.
const PARTIES: &str = "vendor supplier provider manufacturer developer contractor company contact person team \
    approver reviewer sponsor leverancier hersteller anbieter";

/// The header cells above one column.
#[derive(Debug)]
pub struct Heading {
    /// The column's name as shown to the user, such as "Owner / Team". Labels are unique unless they are empty.
    pub label: String,
    /// Its cells in the header, from the top.
    parts: Vec<String>,
    /// The parts, normalized with [`plain`].
    folded: Vec<String>,
    /// Whether the first part is from above the main row, and so may be a title or a note.
    has_doubtful_top: bool,
}

impl Heading {
    pub(crate) fn parts(&self) -> impl Iterator<Item = &str> + Clone {
        self.parts.iter().map(String::as_str)
    }

    /// Whether the lowest part, or all parts joined, equal the normalized heading `wanted`.
    fn is(&self, wanted: &str) -> bool {
        self.folded.last().is_some_and(|own| own == wanted)
            || self.folded.len() > 1 && self.folded.concat() == wanted
    }

    /// The parts above the lowest, which it may share with its neighbours.
    fn groups(&self) -> &[String] {
        self.folded.split_last().map_or(&[], |(_, groups)| groups)
    }

    fn is_about_someone_else(&self, field: Field) -> bool {
        self.groups().iter().any(|group| {
            let is_party = PARTIES.split(' ').any(|party| group.starts_with(party));
            let is_about_owner = matches!(field, Field::Owner | Field::OwnerMail);
            is_party || !is_about_owner && Field::Owner.is_usual(group)
        })
    }
}

/// The result of looking for a field's column.
pub(super) enum Match {
    Column(usize),
    /// The field may be in any of these columns.
    Unclear(Vec<usize>),
}

impl Match {
    fn among(columns: Vec<usize>) -> Option<Self> {
        match columns[..] {
            [] => None,
            [column] => Some(Self::Column(column)),
            _ => Some(Self::Unclear(columns)),
        }
    }
}

#[derive(Debug)]
pub struct Header {
    pub headings: Vec<Heading>,
    /// The column that each field is read from.
    pub positions: BTreeMap<Field, usize>,
    /// The fields whose column the user has to choose, each with its candidate columns.
    pub unclear: BTreeMap<Field, Vec<usize>>,
    /// The indices of its rows.
    pub(crate) rows: Range<usize>,
    /// The index of the row with the most known headings.
    pub(crate) main_row: usize,
    /// How well the main row fits: whether it has a name column, and how many fields it has headings for.
    pub(crate) fit: (bool, usize),
}

impl Header {
    /// Finds the header. Returns `None` if there are no rows.
    pub(crate) fn find(rows: &SheetRows, mapping: &ColumnChoices) -> Option<Self> {
        let header = Self::around_best_row(rows, mapping, mapping)?;
        if header.missing(mapping).is_none() {
            return Some(header);
        }
        // A chosen label such as "Owner / Team" spans several rows, so no single row matches it. Locate the header
        // without the user's choices, as it was located when the label was offered.
        let guessed = Self::around_best_row(rows, &ColumnChoices::default(), mapping)?;
        let is_label = |chosen: &String| !rows.iter().any(|(_, cells)| cells.contains(chosen));
        let has_labels = mapping.columns.values().flatten().any(is_label);
        if has_labels && guessed.missing(mapping).is_none() {
            return Some(guessed);
        }
        Some(header)
    }

    fn around_best_row(
        rows: &SheetRows,
        sought: &ColumnChoices,
        mapping: &ColumnChoices,
    ) -> Option<Self> {
        let candidates = rows.iter().take(TITLE_ROWS).enumerate();
        let ranked = candidates.map(|(index, (_, cells))| {
            let found = fields_in(cells, sought);
            let fit = (found.contains_key(&Field::Name), found.len());
            // If no row has a known heading, take the first row with several cells, since a title has only one.
            (fit, found.is_empty() && filled(cells) > 1, Reverse(index))
        });
        let (fit, _, Reverse(main_row)) = ranked.max()?;

        let main = &rows[main_row].1;
        let name_column = fields_in(main, sought).get(&Field::Name).copied();
        let below = rows[main_row + 1..].iter().take(LOWER_ROWS);
        let lower_rows = below
            .take_while(|(_, cells)| continues_header(main, name_column, cells))
            .count();
        let has_group_row = main_row > 0 && is_group_row(&rows[main_row - 1], &rows[main_row]);
        let range = main_row - usize::from(has_group_row)..main_row + 1 + lower_rows;

        let mut header = Self {
            headings: headings(&rows[range.clone()], has_group_row),
            positions: BTreeMap::new(),
            unclear: BTreeMap::new(),
            rows: range,
            main_row,
            fit,
        };
        header.assign(mapping);
        Some(header)
    }

    /// Assigns columns to fields: first by the user's choice or the column's own heading, then by the group heading
    /// above it, and finally by keywords.
    fn assign(&mut self, mapping: &ColumnChoices) {
        for field in Field::ALL {
            let found = match mapping.columns.get(&field) {
                Some(Some(chosen)) => self.chosen(chosen),
                Some(None) => None,
                None => self.by_own_heading(field),
            };
            self.note(field, found);
        }
        for field in Field::ALL {
            if !mapping.columns.contains_key(&field) && !self.has(field) {
                self.note(field, self.by_group(field).or_else(|| self.by_words(field)));
            }
        }
    }

    pub(super) fn note(&mut self, field: Field, found: Option<Match>) {
        match found {
            Some(Match::Column(column)) => drop(self.positions.insert(field, column)),
            Some(Match::Unclear(columns)) => drop(self.unclear.insert(field, columns)),
            None => {}
        }
    }

    fn columns(&self, is_wanted: impl Fn(&Heading) -> bool) -> Vec<usize> {
        (0..self.headings.len())
            .filter(|column| is_wanted(&self.headings[*column]))
            .collect()
    }

    fn chosen(&self, chosen: &str) -> Option<Match> {
        // Ignore differences in whitespace, because a browser changes the line breaks in a submitted heading.
        let exact = self.columns(|it| it.label.split_whitespace().eq(chosen.split_whitespace()));
        let wanted = plain(chosen);
        if wanted.is_empty() {
            return Match::among(exact);
        }
        Match::among(exact)
            .or_else(|| Match::among(self.columns(|it| it.is(&wanted))))
            .or_else(|| Match::among(self.columns(|it| it.groups().contains(&wanted))))
    }

    fn by_own_heading(&self, field: Field) -> Option<Match> {
        field.known_headings().find_map(|usual| {
            // A common word such as "Team" counts only if it has no group heading above it. Below a group heading, it
            // may just label one of several answers to a question.
            let is_clear = |it: &Heading| field.is_usual(usual) || it.groups().is_empty();
            Match::among(
                self.columns(|it| it.is(usual) && is_clear(it) && !it.is_about_someone_else(field)),
            )
        })
    }

    fn by_group(&self, field: Field) -> Option<Match> {
        let mut columns = self.columns(|it| it.folded.iter().any(|part| field.is_usual(part)));
        columns.retain(|column| !self.is_read(*column));
        match Match::among(columns)? {
            Match::Column(column) => {
                let heading = &self.headings[column];
                if heading.has_doubtful_top || heading.is_about_someone_else(field) {
                    return Some(Match::Unclear(vec![column]));
                }
                Some(Match::Column(column))
            }
            unclear => Some(unclear),
        }
    }

    /// Matches by keywords. This is only a guess, so the field gets no column if several match.
    fn by_words(&self, field: Field) -> Option<Match> {
        let mut columns = self.columns(|it| field.is_named_by(&it.label));
        columns.retain(|column| !self.is_read(*column));
        match columns[..] {
            [column] => Some(Match::Column(column)),
            _ => None,
        }
    }

    /// Whether a field has a column, or will once the user has chosen.
    pub(crate) fn has(&self, field: Field) -> bool {
        self.positions.contains_key(&field) || self.unclear.contains_key(&field)
    }

    pub(crate) fn is_read(&self, column: usize) -> bool {
        self.positions.values().any(|read| *read == column)
    }

    /// Returns a heading that the user chose but the sheet lacks.
    pub(crate) fn missing<'m>(&self, mapping: &'m ColumnChoices) -> Option<&'m str> {
        let mut absent = mapping
            .columns
            .iter()
            .filter(|(field, _)| !self.has(**field));
        absent.find_map(|(_, chosen)| chosen.as_deref())
    }
}

fn filled(cells: &[String]) -> usize {
    cells.iter().filter(|cell| !cell.is_empty()).count()
}

pub(super) fn cell(cells: &[String], column: usize) -> &str {
    cells.get(column).map_or("", String::as_str)
}

/// The fields that one row has a heading for, each with the first such column.
fn fields_in(cells: &[String], mapping: &ColumnChoices) -> BTreeMap<Field, usize> {
    let folded = Vec::from_iter(cells.iter().map(|heading| plain(heading)));
    let position = |wanted: &str| {
        let mut headings = folded.iter();
        headings.position(|heading| heading == wanted && !wanted.is_empty())
    };
    let found = Field::ALL.into_iter().filter_map(|field| {
        let column = match mapping.columns.get(&field) {
            Some(chosen) => position(&plain(chosen.as_ref()?)),
            None => field.known_headings().find_map(position),
        };
        Some((field, column?))
    });
    found.collect()
}

/// Whether a row holds group headings for the columns of the `main` row. It must be directly above that row, and not
/// look like a title, which is a single cell that starts no further right than the main row.
fn is_group_row((number, cells): &(u64, Vec<String>), main: &(u64, Vec<String>)) -> bool {
    let start = |cells: &[String]| cells.iter().position(|cell| !cell.is_empty());
    number + 1 == main.0 && (filled(cells) > 1 || start(cells) > start(&main.1))
}

/// Whether a row below the main row has further headings, rather than a system.
fn continues_header(main: &[String], name_column: Option<usize>, cells: &[String]) -> bool {
    if cells.iter().any(|cell| input::time(cell).is_ok()) {
        return false;
    }
    let is_unheaded = |column: usize| cell(main, column).is_empty();
    let mut usual = (0..cells.len()).filter(|column| Field::any_is_usual(&plain(&cells[*column])));
    // A single match may be an ordinary value, such as the purpose "Summary".
    if usual.clone().count() > 1 || usual.any(is_unheaded) {
        return true;
    }
    let Some(name_column) = name_column else {
        return false;
    };
    let name = cell(cells, name_column).to_lowercase();
    if name.is_empty() {
        return (0..cells.len()).any(|column| is_unheaded(column) && !cells[column].is_empty());
    }
    Field::Name.is_usual(&plain(&name))
        || plain(&name) == plain(&main[name_column])
        || name.ends_with(" name")
        || name.starts_with("name of ")
}

fn headings(rows: &[(u64, Vec<String>)], has_group_row: bool) -> Vec<Heading> {
    let width = rows.iter().map(|(_, cells)| cells.len()).max();
    let mut headings = Vec::new();
    // A merged cell has its text in its first column only. These are the texts that may reach further to the right.
    let mut spanning = vec![""; rows.len()];

    for column in 0..width.unwrap_or(0) {
        let mut cells = Vec::from_iter(rows.iter().map(|(_, cells)| cell(cells, column)));
        // A cell that is merged downwards repeats its text.
        for row in (1..cells.len()).rev() {
            if cells[row] == cells[row - 1] {
                cells[row] = "";
            }
        }

        let lowest = cells.iter().rposition(|cell| !cell.is_empty()).unwrap_or(0);
        for row in 0..cells.len() {
            if row >= lowest {
                spanning[row] = "";
            } else if cells[row].is_empty() {
                cells[row] = spanning[row];
            } else {
                spanning[row..].fill("");
                spanning[row] = cells[row];
            }
        }

        let has_doubtful_top = has_group_row && !cells[0].is_empty();
        cells.retain(|cell| !cell.is_empty());
        let parts = Vec::from_iter(cells.iter().map(|cell| shortened(cell, HEADING_CHARS)));
        headings.push(Heading {
            label: parts.join(" / "),
            folded: parts.iter().map(|part| plain(part)).collect(),
            parts,
            has_doubtful_top,
        });
    }

    number_twins(&mut headings);
    headings
}

/// Numbers the columns that share a label, as in "Name (1)" and "Name (2)".
fn number_twins(headings: &mut [Heading]) {
    let mut twins = BTreeMap::<String, Vec<&mut Heading>>::new();
    for heading in headings.iter_mut().filter(|it| !it.label.is_empty()) {
        twins
            .entry(heading.label.clone())
            .or_default()
            .push(heading);
    }
    for twins in twins.into_values().filter(|twins| twins.len() > 1) {
        for (heading, number) in twins.into_iter().zip(1..) {
            heading.label += &format!(" ({number})");
        }
    }
}
