//! A report as text: the verdict, the votes, the outages, the unusual rounds and the story.

use std::collections::BTreeMap;
use std::fmt;

use althing_views::layout::{
    Column, FULL_WIDTH, Table, Text, bold, escaped, fields, green, red, yellow,
};
use althing_views::terminal;

use super::heights::{self, Cell, Height, RoundTable};
use super::story::Story;
use super::verdict::{self, Verdict};
use super::{Report, ballots, outages, votes};

/// The most unusual heights to show.
const HEIGHTS: usize = 3;

/// The most members to give a row each.
const MOST_ROWS: usize = 12;

impl Report {
    /// The report for a terminal of this width. `file` names the scenario in a command to copy.
    #[doc(hidden)]
    #[must_use]
    pub fn to_text(&self, file: &str, width: usize) -> Text {
        let mut text = Text::of(format!(
            "{}: {}",
            bold(&escaped(&self.scenario)),
            verdict::setting(self)
        ));
        for part in [
            verdict(self),
            votes(self),
            outages(self),
            rounds(self, width),
            story(self),
        ] {
            text.gap().append(part);
        }

        text.gap();
        if !self.lesson.is_empty() {
            text.quote("The scenario says", &self.lesson);
        }
        if let Some(caveat) = votes::caveat(self) {
            text.line(caveat);
        }
        if self.breach.is_none() {
            text.line(format!(
                "One seed proves nothing. To try more: {}",
                verdict::search_command(self, file)
            ));
        }
        text
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_text("FILE", FULL_WIDTH).plain())
    }
}

fn verdict(report: &Report) -> Text {
    let verdict = Verdict::of(report);
    let mut text = Text::new();
    if let Some(found) = &verdict.found {
        text.line(format!("{} {}", red(&verdict.headline), escaped(found)));
        for line in verdict.expected.iter().chain(&verdict.liars) {
            text.line(line);
        }
    } else {
        let mut sentences = vec![green(&verdict.headline)];
        sentences.extend(verdict.liars);
        text.line(sentences.join(" "));
    }

    for warning in &verdict.warnings {
        text.warning(escaped(warning));
    }
    text
}

fn votes(report: &Report) -> Text {
    let mut table = Table::new([
        Column::wrapped("vote"),
        Column::fixed("proposed"),
        Column::fixed("result"),
        Column::fixed("decided after"),
        Column::wrapped("still allowed for"),
    ]);
    let mut notes = Text::new();
    for row in votes::rows(report) {
        let result = if row.has_passed {
            green(&row.result)
        } else {
            row.result
        };
        table.row([
            escaped(&row.title),
            row.proposed,
            result,
            row.decided_after,
            row.allowed_for,
        ]);
        for note in &row.notes {
            notes.line(escaped(note));
        }
    }

    let mut text = Text::new();
    text.table(table).gap().append(notes);
    for count in ballots::counts(report) {
        text.gap().line(bold(&escaped(&count.headline)));
        text.indented(terminal::ballots(&count.view)).gap();
        let state = report.ledger.state_at_count(count.vote);
        text.indented(terminal::requirements(&state, count.vote));
    }
    text
}

fn outages(report: &Report) -> Text {
    let mut text = Text::new();
    for outage in outages::effects(report) {
        let mut body = Text::new();
        for side in outage.sides {
            body.line(side.who).indented(fields(&side.facts));
        }
        for note in outage.notes {
            body.line(escaped(&note));
        }
        text.gap().line(bold(&outage.headline)).indented(body);
    }
    text
}

fn rounds(report: &Report, width: usize) -> Text {
    let heights = heights::all(report);
    let Some(summary) = heights::summary(&heights) else {
        return Text::new();
    };

    let mut text = Text::of(summary);
    let shown = heights::notable(&heights, HEIGHTS);
    if !shown.is_empty() {
        text.line("Each height decides one value, a batch of statements. Letters are values; nil is a vote for none.");
    }
    for (index, unusual) in shown.iter().enumerate() {
        text.gap();
        if let Some(earlier) = shown[..index].iter().find(|it| unusual.repeats(it)) {
            let place = bold(&format!("Height {}:", unusual.number));
            text.line(format!(
                "{place} the same rounds as at height {}",
                earlier.number
            ));
            text.line(unusual.result());
        } else {
            text.append(height(unusual, width));
        }
    }
    if let Some(others) = heights::others(&heights, &shown) {
        text.gap().line(others);
    }
    text
}

fn height(height: &Height<'_>, width: usize) -> Text {
    let mut text = Text::new();
    for round in height.notable_rounds() {
        let table = height.table(round);
        let place = bold(&format!("Height {}, round {}:", height.number, round.round));
        text.line(flagged(
            format!("{place} {}", table.headline),
            table.has_lie,
        ));
        text.indented(match table.gist {
            Some(gist) => Text::of(gist),
            None => by_member(&table, width).unwrap_or_else(|| weights(&table)),
        });
    }
    for line in [height.result()].into_iter().chain(height.omitted_rounds()) {
        text.line(line);
    }
    text
}

fn flagged(words: String, is_lie: bool) -> String {
    if is_lie {
        format!("{words} {}", yellow("!"))
    } else {
        words
    }
}

/// A column for each member or, if that is too wide, a row for each.
fn by_member(round: &RoundTable, width: usize) -> Option<Text> {
    let shows_weight = round.members.iter().any(|member| member.weight != 1);
    let mut labels = vec![String::new()];
    labels.extend(shows_weight.then(|| "weight".to_owned()));
    labels.extend(round.steps.iter().map(ToString::to_string));

    let mut rows = vec![labels];
    for member in &round.members {
        let mut row = vec![member.name.to_string()];
        row.extend(shows_weight.then(|| member.weight.to_string()));
        for cell in &member.cells {
            row.push(flagged(cell.words(), matches!(cell, Cell::Conflicting(_))));
        }
        rows.push(row);
    }

    let column = |index: usize| Vec::from_iter(rows.iter().map(|row| row[index].clone()));
    let transposed = Vec::from_iter((0..rows[0].len()).map(column));
    match grid(&transposed, width) {
        None if round.members.len() <= MOST_ROWS => grid(&rows, width),
        columns => columns,
    }
}

/// The rows as a table, if it fits. The labels are a row, because a heading would be in capitals.
fn grid(rows: &[Vec<String>], width: usize) -> Option<Text> {
    let mut table = Table::new(vec![Column::fixed(""); rows.first()?.len()]);
    for row in rows {
        table.row(row);
    }

    let mut text = Text::new();
    text.table(table);
    let fits = text.at_width(width.saturating_sub(2)) == text.at_width(usize::MAX);
    fits.then_some(text)
}

/// The weight behind each choice: "A 14, B 3, nil 2".
fn weights(round: &RoundTable) -> Text {
    let total: u64 = round.members.iter().map(|member| member.weight).sum();
    let mut rows = vec![("", format!("by weight, of {total}"))];
    for (index, step) in round.steps.iter().enumerate() {
        let mut weights: BTreeMap<&Cell, u64> = BTreeMap::new();
        for member in &round.members {
            *weights.entry(&member.cells[index]).or_default() += member.weight;
        }
        let parts = weights.iter().map(|(cell, weight)| match cell {
            Cell::Nothing => format!("nothing {weight}"),
            Cell::Conflicting(_) => flagged(format!("{} {weight}", cell.words()), true),
            _ => format!("{} {weight}", cell.words()),
        });
        rows.push((step, Vec::from_iter(parts).join(", ")));
    }
    fields(&rows)
}

fn story(report: &Report) -> Text {
    let story = Story::of(report);
    let width = story
        .days()
        .last()
        .map_or(0, |(day, _)| format!("day {day}").len());

    let mut text = Text::new();
    text.heading("What happened");
    for (day, lines) in story.days() {
        let mut body = Text::new();
        for line in lines {
            if line.is_fault() {
                body.warning(escaped(&line.text));
            } else {
                body.indented(Text::of(escaped(&line.text)));
            }
        }
        text.hanging(format!("{:width$} ", format!("day {day}")), body);
    }

    text.gap();
    for note in story.notes.iter().chain(&report.refusal_reasons) {
        text.line(escaped(note));
    }
    text
}
