//! A report as a page: the verdict and the votes, the whole run, the unusual rounds, the story and the ledger.

use std::io;

use althing::Digest;
use althing::values::merkle::MerkleAccumulator;
use althing_views::SettledState;
use althing_views::pages::parts::{prose, said};
use althing_views::pages::{self, LedgerDocument, RunSection};
use althing_views::text::plural;
use maud::{Markup, html};

use super::heights::{self, Cell, Height, MemberCells, RoundTable, Trouble};
use super::story::Story;
use super::verdict::{self, Verdict};
use super::{PlayedLedger, Report, ballots, chart, lanes, listed, outages, votes};
use crate::replica;
use crate::world::day_of;

/// The most unusual heights to draw, and the most other heights to list.
const HEIGHTS_DRAWN: usize = 5;
const HEIGHTS_LISTED: usize = 400;

/// In a larger group, members that acted alike share a row.
const MOST_ROWS: usize = 8;

impl Report {
    /// The run as a self-contained HTML report, styled like a real ledger's pages.
    #[must_use]
    pub fn page(&self) -> String {
        let section = |id, title, body| RunSection { id, title, body };
        let mut sections = vec![
            section("result", "Result", result(self)),
            section("run", "The run", run(self)),
        ];
        sections.extend(rounds(self).map(|body| section("rounds", "Rounds", body)));
        sections.push(section("story", "What happened", story(self)));
        // The lines are in memory, and this program has written them.
        file(self, &sections).unwrap_or_default()
    }
}

fn file(report: &Report, sections: &[RunSection]) -> io::Result<String> {
    let PlayedLedger {
        state,
        entries,
        signed_lines,
        ..
    } = &report.ledger;
    let lines = signed_lines
        .clone()
        .unwrap_or_else(|| replica::lines(entries));

    let mut tree = MerkleAccumulator::new();
    entries.iter().for_each(|it| tree.push(&it.hash));
    let head = entries.last().map_or(Digest::ZERO, |it| it.hash);
    let settled = SettledState::new(state, state.now);

    let mut document = LedgerDocument::of(&settled, head, tree.root(), &lines)?;
    document.state.name.clone_from(&report.scenario);
    // The outcome has a section of its own, so this only marks the ledger as simulated.
    document.simulation = Some(Vec::new());
    pages::simulation_file(&document, sections)
}

fn result(report: &Report) -> Markup {
    let verdict = Verdict::of(report);
    let has_held = report.breach.is_none();
    html! {
        p.quiet { "A simulated " (verdict::setting(report)) "." }
        div.notice.finding.good[has_held].bad[!has_held] {
            p { strong { (verdict.headline) } @if let Some(found) = &verdict.found { " " (said(found)) } }
            @for line in verdict.expected.iter().chain(&verdict.liars) { p { (line) } }
        }
        @for warning in &verdict.warnings { p.notice.open { (said(warning)) } }
        (votes(report))
        @for count in ballots::counts(report) {
            article.card { h3 { (said(&count.headline)) } (pages::decision::count(&count.view)) }
        }
        @for outage in outages::effects(report) {
            article.card {
                h3 { (outage.headline) }
                @for side in &outage.sides {
                    p { (side.who) }
                    dl.facts { @for (label, fact) in &side.facts { dt { (label) } dd { (fact) } } }
                }
                @for note in &outage.notes { p { (said(note)) } }
            }
        }
        @if !report.lesson.is_empty() { p.words { "The scenario says: “" (prose(&report.lesson)) "”" } }
        @if has_held { p.quiet { "One seed proves nothing. To try more: " code { (verdict::search_command(report, "FILE")) } } }
    }
}

fn votes(report: &Report) -> Markup {
    const HEADINGS: [&str; 4] = ["Proposed", "Result", "Decided after", "Still allowed for"];
    let rows = votes::rows(report);
    let has_stops = rows.iter().any(|row| !row.allowed_for.is_empty());
    let headings = if has_stops {
        &HEADINGS[..]
    } else {
        &HEADINGS[..3]
    };

    html! {
        @if !rows.is_empty() {
            div.card.planned {
                table {
                    thead { tr { th { "Vote" } @for heading in headings { th { (heading) } } } }
                    tbody {
                        @for row in &rows {
                            @let cells = [&row.proposed, &row.result, &row.decided_after, &row.allowed_for];
                            tr {
                                th scope="row" { (said(&row.title)) }
                                @for (heading, cell) in headings.iter().zip(cells) { td data-label=(heading) { (cell) } }
                            }
                        }
                    }
                }
            }
        }
        @for note in rows.iter().flat_map(|row| &row.notes) { p { (said(note)) } }
    }
}

fn run(report: &Report) -> Markup {
    html! {
        div.card { (lanes::overview(report)) }
        @if let Some(caveat) = votes::caveat(report) { p.quiet { (caveat) } }
        @if let Some(times) = chart::timeline(report) {
            details { summary { "The times of each vote and member" } div.card { (times) } }
        }
    }
}

fn rounds(report: &Report) -> Option<Markup> {
    let heights = heights::all(report);
    let summary = heights::summary(&heights)?;
    let drawn = heights::notable(&heights, HEIGHTS_DRAWN);
    let ordinary = heights
        .iter()
        .find(|height| height.trouble() == Trouble::None);
    let is_drawn = |height: &Height<'_>| drawn.iter().any(|other| other.number == height.number);
    let rest = Vec::from_iter(heights.iter().filter(|height| !is_drawn(height)));

    Some(html! {
        p { (summary) }
        p.quiet {
            "Each height decides one value, a batch of statements. In a round, one member proposes a value, and it is "
            "decided if more than two thirds of the weight prevote and then precommit it. Letters are values, and nil is "
            "a vote for none. A member that decides “later” gets the decision from a peer."
        }
        @for height in &drawn { (card(report, height)) }
        @if let Some(others) = heights::others(&heights, &drawn) { p { (others) } }
        @if let Some(height) = ordinary {
            details open[drawn.is_empty()] { summary { "An ordinary height" } (card(report, height)) }
        }
        @if !rest.is_empty() {
            details {
                summary { "The votes at " (plural(rest.len(), "other height")) }
                @for height in rest.iter().take(HEIGHTS_LISTED) { div.card { (heading(height)) (tables(height)) } }
                @if rest.len() > HEIGHTS_LISTED { p { "These are the first " (HEIGHTS_LISTED) ". --json has every round." } }
            }
        }
    })
}

fn card(report: &Report, height: &Height<'_>) -> Markup {
    html! {
        article.card id={ "height-" (height.number) } {
            (heading(height))
            (lanes::height(report, height))
            (tables(height))
        }
    }
}

fn heading(height: &Height<'_>) -> Markup {
    html! {
        h3 { "Height " (height.number) " " small { "day " (day_of(height.started_at())) } }
        p.fault[height.trouble() > Trouble::Lie] { (height.result()) }
    }
}

fn tables(height: &Height<'_>) -> Markup {
    html! {
        div.round-tables {
            @for round in height.notable_rounds() {
                @let table = height.table(round);
                div {
                    h4.fault[table.has_lie] { "Round " (round.round) ": " (table.headline) }
                    @if let Some(gist) = table.gist { p.quiet { (gist) } } @else { (round_table(&table)) }
                }
            }
        }
        @if let Some(omitted) = height.omitted_rounds() { p.quiet { (omitted) } }
    }
}

fn round_table(round: &RoundTable) -> Markup {
    let is_large = round.members.len() > MOST_ROWS;
    let mut rows: Vec<Vec<&MemberCells>> = Vec::new();
    for member in &round.members {
        match rows.iter_mut().find(|row| row[0].cells == member.cells) {
            Some(row) if is_large => row.push(member),
            _ => rows.push(vec![member]),
        }
    }
    let shows_weight = is_large || round.members.iter().any(|member| member.weight != 1);

    html! {
        table {
            thead { tr { th { "member" } @for step in &round.steps { th { (step) } } } }
            tbody {
                @for row in &rows {
                    @let weight: u64 = row.iter().map(|member| member.weight).sum();
                    tr {
                        th scope="row" {
                            (listed(row.iter().map(|member| &member.name)))
                            @if shows_weight { small { "weight " (weight) } }
                        }
                        @for cell in &row[0].cells { td { span class=(class(cell)) { (cell.words()) } } }
                    }
                }
            }
        }
    }
}

fn class(cell: &Cell) -> &'static str {
    match cell {
        Cell::Value(letter) | Cell::CaughtUp(letter) => lanes::value_class(letter),
        Cell::Conflicting(_) => "value bad",
        Cell::Nil | Cell::Nothing => "quiet",
    }
}

fn story(report: &Report) -> Markup {
    let story = Story::of(report);
    html! {
        dl.cards.diary {
            @for (day, lines) in story.days() {
                div {
                    dt { "day " (day) }
                    @for line in lines { dd.fault[line.is_fault()] { (said(&line.text)) } }
                }
            }
        }
        @for note in story.notes.iter().chain(&report.refusal_reasons) { p.quiet { (said(note)) } }
    }
}
