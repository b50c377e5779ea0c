//! Pending items for feed readers (Atom, RFC 4287) and calendars (iCalendar, RFC 5545).

use maud::{PreEscaped, html};

use crate::SettledState;
use crate::model::timeline::{EventKind, Timeline};
use crate::pages::LinkStyle;
use crate::pages::story::caption;
use crate::status::{SharedAgenda, StatusItem};
use crate::text::{escaped, time};
use crate::wording::names::Names;
use althing::Timestamp;

/// The agenda as an Atom feed.
#[must_use]
pub fn atom_of(agenda: &SharedAgenda, state: &SettledState<'_>, names: &Names<'_>) -> String {
    let feed = html! {
        (PreEscaped("<?xml version=\"1.0\" encoding=\"utf-8\"?>"))
        feed xmlns="http://www.w3.org/2005/Atom" {
            id { "urn:x-althing:" (state.ledger) }
            title { (escaped(state.name.as_str())) }
            updated { (state.at) }
            author { name { (escaped(state.name.as_str())) } }
            link href="/" {}
            @for list in agenda.lists(state) {
                @for item in list.items.iter().map(|item| item.worded(state, names)) {
                    entry {
                        id { "urn:x-althing:" (state.ledger) ":" (id_of(&item)) }
                        title { (list.heading) ": " (escaped(&item.sentence)) }
                        updated { (item.since) }
                        link href=(item.subject.link(LinkStyle::Paths)) {}
                        summary { (escaped(&item.lasting_note())) }
                    }
                }
            }
        }
    };
    feed.into_string()
}

/// The coming deadlines, starts, ends and reviews as a calendar.
#[must_use]
pub fn calendar_of(state: &SettledState<'_>, names: &Names<'_>) -> String {
    let timeline = Timeline::for_notices(state);
    let mut lines = vec![
        "BEGIN:VCALENDAR".to_owned(),
        "VERSION:2.0".to_owned(),
        "PRODID:-//Althing//Althing//EN".to_owned(),
        format!("X-WR-CALNAME:{}", value(state.name.as_str())),
    ];

    for event in timeline.events().iter().filter(|event| !event.is_past) {
        let is_vote = matches!(event.kind, EventKind::VoteEnds(_));
        // Of an open vote, list only the deadline. Its other dates depend on the outcome.
        if event.proposal.ended.is_none() && !is_vote {
            continue;
        }

        let sort = match event.kind {
            EventKind::VoteEnds(_) => "until",
            EventKind::GrantStarts => "starts",
            EventKind::GrantExpires | EventKind::FreezeEnds => "ends",
            EventKind::ReviewDue => "review",
        };
        let start = match event.kind {
            EventKind::ReviewDue => format!("DTSTART;VALUE=DATE:{:.8}", instant(event.at)),
            _ => format!("DTSTART:{}", instant(event.at)),
        };
        lines.extend([
            "BEGIN:VEVENT".to_owned(),
            format!(
                "UID:urn:x-althing:{}:{sort}:{}",
                state.ledger, event.proposal.id
            ),
            format!("DTSTAMP:{}", instant(timeline.now)),
            start,
            format!("SUMMARY:{}", value(&caption(&timeline, names, event))),
            "END:VEVENT".to_owned(),
        ]);
    }

    lines.push("END:VCALENDAR".to_owned());
    lines.iter().map(|line| folded(line)).collect()
}

/// An id that stays the same for the life of the item, even as the members that it waits for change.
#[must_use]
pub fn id_of(item: &StatusItem) -> String {
    format!("{}:{}", item.label, item.subject)
}

/// An instant such as `20260504T093000Z`.
fn instant(at: Timestamp) -> String {
    time(at).replace(['-', ':'], "").replace(' ', "T") + "Z"
}

/// Escapes text for a property value (RFC 5545, section 3.3.11).
fn value(text: &str) -> String {
    let text = escaped(text).replace('\\', "\\\\");
    text.replace(';', "\\;").replace(',', "\\,")
}

/// Folds a line into pieces of at most 75 bytes (RFC 5545, section 3.1).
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
