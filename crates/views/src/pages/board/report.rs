//! The form for a report's period, and the report as a served page.

use maud::{Markup, html};

use crate::pages::links;
use crate::pages::report::{ReportPage, ReportPeriod};
use crate::uses::date;
use althing::internal::records::day_before;

pub fn page(report: &ReportPage<'_>) -> Markup {
    let ReportPeriod { first, last } = report.period;
    let file = links::query(
        "/report.html",
        [("since", date(first)), ("until", date(last))],
    );

    html! { p.propose { a href=(file) { "Download as one file" } } (report.body()) }
}

pub fn form(now: althing::Timestamp) -> Markup {
    html! {
        form.card.slim method="get" action="/report" {
            p { "One printable page with the inventory, the decisions and their voters, revocations, and use." }
            label.field { "First day" input type="date" name="since" required value=(date(day_before(now, 90))); }
            label.field { "Last day" input type="date" name="until" value=(date(now)); }
            p { button type="submit" { "Make the report" } }
        }
    }
}
