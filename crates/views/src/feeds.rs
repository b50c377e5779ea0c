//! Everything that waits for somebody, for feed readers (Atom, RFC 4287) and calendars (iCalendar, RFC 5545).

use maud::{PreEscaped, html};

use crate::board::names::Names;
use crate::board::register::Review;
use crate::pages::LinkStyle;
use crate::status::{StatusItem, StatusSection, StatusView};
use crate::text::{escaped, time};
use althing::{LedgerId, State, Timestamp};

/// A feed with an entry for each item.
#[must_use]
pub fn atom(status: &StatusView, state: &State) -> String {
    let sections = status.sections_in(state);
    let feed = html! {
        (PreEscaped("<?xml version=\"1.0\" encoding=\"utf-8\"?>"))
        feed xmlns="http://www.w3.org/2005/Atom" {
            id { "urn:x-althing:" (state.ledger) }
            title { (escaped(state.name.as_str())) }
            updated { (status.at) }
            author { name { (escaped(state.name.as_str())) } }
            link href="/" {}
            @for (section, item) in items(&sections) {
                entry {
                    id { (id(state.ledger, item)) }
                    title { (section.title) ": " (escaped(&item.sentence)) }
                    updated { (item.since) }
                    link href=(item.subject.link(LinkStyle::Paths)) {}
                    summary { (escaped(&item.lasting_note())) }
                }
            }
        }
    };
    feed.into_string()
}

/// A calendar with everything that ends, and every review date.
#[must_use]
pub fn calendar(status: &StatusView, state: &State) -> String {
    let mut lines = vec![
        "BEGIN:VCALENDAR".to_owned(),
        "VERSION:2.0".to_owned(),
        "PRODID:-//Althing//Althing//EN".to_owned(),
        format!("X-WR-CALNAME:{}", value(state.name.as_str())),
    ];
    let (sections, names) = (status.sections(), Names::of(state));
    let ends = items(&sections).filter_map(|(section, item)| Some((section, item, item.time?.1)));
    for (section, item, end) in ends.filter(|(.., end)| *end > status.at) {
        lines.extend([
            "BEGIN:VEVENT".to_owned(),
            format!("UID:{}", id(state.ledger, item)),
            format!("DTSTAMP:{}", instant(status.at)),
            format!("DTSTART:{}", instant(end)),
            // A sentence alone would read as if it held.
            format!(
                "SUMMARY:{}",
                value(&format!(
                    "{}: {}",
                    section.title,
                    names.plain(&item.sentence)
                ))
            ),
            format!("DESCRIPTION:{}", value(&item.lasting_note())),
            "END:VEVENT".to_owned(),
        ]);
    }
    for review in Review::all(state, status.at, Timestamp::MAX) {
        let name = names.system(review.subject.as_str());
        let state_of_it = if review.is_overdue(status.at) {
            "Review overdue"
        } else {
            "Review due"
        };
        lines.extend([
            "BEGIN:VEVENT".to_owned(),
            format!("UID:urn:x-althing:{}:review:{}", state.ledger, review.grant),
            format!("DTSTAMP:{}", instant(status.at)),
            format!("DTSTART;VALUE=DATE:{:.8}", instant(review.date)),
            format!("SUMMARY:{}", value(&format!("{state_of_it}: {name}"))),
            format!("DESCRIPTION:{}", value(&review.item(status.at).remark)),
            "END:VEVENT".to_owned(),
        ]);
    }
    lines.push("END:VCALENDAR".to_owned());
    lines.iter().map(|line| folded(line)).collect()
}

fn items(sections: &[StatusSection]) -> impl Iterator<Item = (&StatusSection, &StatusItem)> {
    sections
        .iter()
        .flat_map(|it| it.items.iter().map(move |item| (it, item)))
}

/// An id that stays the same as long as the item does, whoever it waits for.
#[must_use]
pub fn id_of(item: &StatusItem) -> String {
    let sort = item.time.map_or("", |(what, _)| what);
    format!("{sort}:{}", item.subject)
}

fn id(ledger: LedgerId, item: &StatusItem) -> String {
    format!("urn:x-althing:{ledger}:{}", id_of(item))
}

/// An instant such as `20260504T093000Z`.
fn instant(at: Timestamp) -> String {
    time(at).replace(['-', ':'], "").replace(' ', "T") + "Z"
}

/// Text as a value (RFC 5545, section 3.3.11).
fn value(text: &str) -> String {
    let text = escaped(text).replace('\\', "\\\\");
    text.replace(';', "\\;").replace(',', "\\,")
}

/// A line in pieces of at most 75 bytes (RFC 5545, section 3.1).
fn folded(line: &str) -> String {
    let (mut text, mut length) = (String::with_capacity(line.len() + 2), 0);
    for c in line.chars() {
        if length + c.len_utf8() > 75 {
            text.push_str("\r\n ");
            length = 1;
        }
        length += c.len_utf8();
        text.push(c);
    }
    text + "\r\n"
}
