//! Borderless tables that fit the width.

use std::fmt;

use textwrap::core::display_width;

use super::colour::dim;
use super::names::quoted;
use super::text::Text;
use super::wrap;

/// The space between two columns.
const GUTTER: usize = 2;

/// The minimum readable width of a column of prose or titles.
const LEAST_COLUMN: usize = 20;

/// The heading of a column, and what it does if there is too little room.
#[derive(Debug, Clone)]
pub struct Column {
    heading: String,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Fixed,
    Number,
    Wrapped,
    Quoted,
}

impl Column {
    fn new(heading: &str, kind: Kind) -> Self {
        let heading = heading.to_uppercase();
        Self { heading, kind }
    }

    /// Ids, names and times, which stay on one line.
    pub fn fixed(heading: &str) -> Self {
        Self::new(heading, Kind::Fixed)
    }

    /// Numbers, which are aligned to the right.
    pub fn number(heading: &str) -> Self {
        Self::new(heading, Kind::Number)
    }

    /// Limits and prose, which wrap.
    pub fn wrapped(heading: &str) -> Self {
        Self::new(heading, Kind::Wrapped)
    }

    /// Unescaped titles or reasons, which are quoted and cut to fit. This must be the last column.
    pub fn quoted(heading: &str) -> Self {
        Self::new(heading, Kind::Quoted)
    }

    fn lines(&self, cell: &str, width: usize) -> Vec<String> {
        match self.kind {
            _ if cell.is_empty() => Vec::new(),
            Kind::Fixed | Kind::Number => vec![cell.to_owned()],
            Kind::Wrapped => wrap::prose(cell, width),
            Kind::Quoted => vec![cut(cell, width)],
        }
    }
}

/// Quotes a text, and truncates it with an ellipsis to fit `width`.
fn cut(text: &str, width: usize) -> String {
    let mut shown = quoted(text);
    let mut start = wrap::start_of(text, width);
    // Escapes take room too, so the text is shortened before it is quoted.
    while display_width(&shown) > width
        && let Some((last, _)) = start.char_indices().next_back()
    {
        start = &start[..last];
        shown = quoted(&format!("{}…", start.trim_end()));
    }
    shown
}

/// A table. Columns that are empty in every row are hidden, and without rows it has no lines at all.
///
/// If the columns can't stand side by side, those on the right move to lines of their own below each row.
#[derive(Debug, Clone)]
pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Row>,
    has_wide_remarks: bool,
}

#[derive(Debug, Clone)]
struct Row {
    cells: Vec<String>,
    below: Text,
}

impl Row {
    fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }
}

/// A column that is shown.
struct Placed<'a> {
    column: &'a Column,
    index: usize,
    width: usize,
    least_width: usize,
}

impl Table {
    /// A table without rows. If all headings are empty, it has no line for them.
    pub fn new(columns: impl IntoIterator<Item = Column>) -> Self {
        Self {
            columns: Vec::from_iter(columns),
            rows: Vec::new(),
            has_wide_remarks: false,
        }
    }

    /// Aligns the text [below](Self::below) a row with the second column, instead of the last.
    #[must_use]
    pub(crate) fn with_wide_remarks(self) -> Self {
        Self {
            has_wide_remarks: true,
            ..self
        }
    }

    /// Adds a row.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl Into<String>>) -> &mut Self {
        self.rows.push(Row {
            cells: Vec::from_iter(cells.into_iter().map(Into::into)),
            below: Text::new(),
        });
        self
    }

    /// Adds text, such as a quote, below the last cell of the latest row.
    pub fn below(&mut self, text: Text) -> &mut Self {
        if let Some(row) = self.rows.last_mut() {
            row.below.append(text);
        }
        self
    }

    /// Whether it has no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn lines(&self, width: usize) -> Vec<String> {
        let mut beside = self.measured();
        let mut moved = Vec::new();
        while beside.len() > 1 && total(&beside, |it| it.least_width) > width {
            moved.extend(beside.pop());
        }
        moved.reverse();
        shrink(&mut beside, width);

        // Text below a row is aligned with the last column, if that leaves enough room.
        let last_width = beside.last().map_or(0, |last| last.width);
        let mut indent = total(&beside, |it| it.width) - last_width;
        if self.has_wide_remarks {
            indent = beside.first().map_or(0, |first| first.width) + GUTTER;
        }
        if !moved.is_empty() || indent + LEAST_COLUMN > width {
            indent = GUTTER;
        }
        let room = width.saturating_sub(indent);

        let mut lines = Vec::new();
        if beside.iter().any(|it| !it.column.heading.is_empty()) {
            let headings = beside.iter().map(|it| vec![it.column.heading.clone()]);
            lines.extend(side_by_side(&beside, &Vec::from_iter(headings)));
        }
        for row in &self.rows {
            let cells = beside
                .iter()
                .map(|it| it.column.lines(row.cell(it.index), it.width));
            lines.extend(side_by_side(&beside, &Vec::from_iter(cells)));

            let mut below = Vec::new();
            for placed in &moved {
                below.extend(moved_lines(placed.column, row.cell(placed.index), room));
            }
            below.extend(row.below.lines(room));
            lines.extend(below.iter().map(|line| " ".repeat(indent) + line));
        }
        lines
    }

    /// The non-empty columns, with their natural and minimum widths.
    fn measured(&self) -> Vec<Placed<'_>> {
        let mut placed = Vec::new();
        for (index, column) in self.columns.iter().enumerate() {
            let widest = |room| {
                let lines = self
                    .rows
                    .iter()
                    .flat_map(|row| column.lines(row.cell(index), room));
                let widest = lines.map(|line| display_width(&line)).max()?;
                Some(widest.max(display_width(&column.heading)))
            };
            if let (Some(width), Some(least_width)) = (widest(usize::MAX), widest(LEAST_COLUMN)) {
                placed.push(Placed {
                    column,
                    index,
                    width,
                    least_width: least_width.max(width.min(LEAST_COLUMN)),
                });
            }
        }
        placed
    }
}

fn total(columns: &[Placed<'_>], width: impl Fn(&Placed<'_>) -> usize) -> usize {
    let gutters = GUTTER * columns.len().saturating_sub(1);
    columns.iter().map(width).sum::<usize>() + gutters
}

/// Takes room from titles first, and then from the widest column that wraps.
fn shrink(columns: &mut [Placed<'_>], width: usize) {
    while total(columns, |it| it.width) > width {
        let flexible = columns.iter_mut().filter(|it| it.width > it.least_width);
        match flexible.max_by_key(|it| (it.column.kind == Kind::Quoted, it.width)) {
            Some(column) => column.width -= 1,
            None => return,
        }
    }
}

fn side_by_side(columns: &[Placed<'_>], cells: &[Vec<String>]) -> Vec<String> {
    let height = cells.iter().map(Vec::len).max().unwrap_or(0);
    let line = |number: usize| {
        let padded = columns.iter().zip(cells).map(|(placed, cell)| {
            let text = cell.get(number).map_or("", String::as_str);
            let padding = " ".repeat(placed.width.saturating_sub(display_width(text)));
            match placed.column.kind {
                Kind::Number => padding + text,
                _ => text.to_owned() + &padding,
            }
        });
        let line = Vec::from_iter(padded).join(&" ".repeat(GUTTER));
        line.trim_end().to_owned()
    };
    Vec::from_iter((0..height).map(line))
}

/// The lines of a cell that was moved below its row. It has no heading there, so a short value gets a label, and a
/// title gets `>`.
fn moved_lines(column: &Column, cell: &str, width: usize) -> Vec<String> {
    match column.kind {
        _ if cell.is_empty() => Vec::new(),
        Kind::Quoted => vec![format!("> {}", cut(cell, width.saturating_sub(2)))],
        Kind::Fixed | Kind::Number if !column.heading.is_empty() => {
            wrap::prose(&format!("{}: {cell}", column.heading.to_lowercase()), width)
        }
        _ => wrap::prose(cell, width),
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.lines(super::width());
        lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Lines of `label  value`, with the values aligned and wrapped.
pub fn fields(pairs: &[(&str, String)]) -> Text {
    let widths = pairs.iter().map(|(label, _)| display_width(label));
    let width = widths.max().unwrap_or(0) + GUTTER;

    let mut text = Text::new();
    for (label, value) in pairs {
        let padding = " ".repeat(width - display_width(label));
        text.hanging(dim(label) + &padding, Text::of(value));
    }
    text
}
