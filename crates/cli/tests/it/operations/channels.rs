//! For one reader, every channel has the same votes, the same ends of grants, and the same warnings that must be read.
//!
//! Each story is written to a real ledger, and then read from the program and its server. Items are compared by id.

mod reading;
mod stories;

use std::collections::{BTreeMap, BTreeSet};

use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;

use reading::Reader;
pub use reading::mail_options;

const STORIES: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Vote,
    /// A stop that a lift has left open.
    Leftover,
    End,
    /// The end of a version that is not in use.
    SpareEnd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Channel {
    Today,
    Feed,
    Json,
    Attention,
    Webhook,
    Mail,
}

/// What a channel leaves out of the terminal's items, and why.
const EXCEPTIONS: [(Channel, Kind, &str); 6] = [
    (Channel::Json, Kind::Leftover, ASKS),
    (Channel::Webhook, Kind::Leftover, ASKS),
    (Channel::Mail, Kind::Leftover, CALM),
    (Channel::Attention, Kind::Leftover, CALM),
    (Channel::Attention, Kind::SpareEnd, CALM),
    (Channel::Mail, Kind::SpareEnd, "it waits for another email"),
];
const ASKS: &str = "programs take `vote_open` as a request to vote";
const CALM: &str = "nobody has to act";

/// These also get the end of a grant that is not half over yet, because programs may rely on that.
const EARLY: [Channel; 2] = [Channel::Json, Channel::Webhook];

/// A channel's items by their short ids.
type Items = BTreeMap<String, Kind>;

fn expected(channel: Channel, shown: &Items) -> Items {
    let mut items = shown.clone();
    items.retain(|_, kind| {
        let mut exceptions = EXCEPTIONS.iter();
        !exceptions.any(|(excepted, left_out, _)| (*excepted, *left_out) == (channel, *kind))
    });
    items
}

/// Whether a channel for programs has a page's warning. It names a grant by its id, and never by its version's title.
fn has_for_programs(text: &str, warning: &str) -> bool {
    if let Some((decision, _)) = warning.split_once(", the group revoked") {
        return text.contains(decision.trim_start_matches("On "));
    }
    // A title and its date stand between a quotation mark and the label's bracket.
    let mut pieces = warning.split(" \"");
    let start = pieces.next().into_iter();
    let after_titles = pieces.map(|piece| piece.split_once('(').map_or("", |(_, rest)| rest));
    let words = start.chain(after_titles).flat_map(str::split_whitespace);
    let mut words = words.map(|word| word.trim_matches(['(', ')', ',', '.', ':']));
    words.all(|word| ["of", "as"].contains(&word) || text.contains(word))
}

/// Compares all channels, and returns the names of the cases that occurred.
fn compare(reader: &Reader, young: &BTreeSet<String>) -> BTreeSet<String> {
    let terminal = reader.terminal();
    let today = reader.today();
    let feed = reader.feed();
    let json = reader.json();
    let webhook = reader.webhook();
    let mail = reader.mail();
    let mut seen = BTreeSet::from_iter(terminal.items.values().map(|kind| format!("{kind:?}")));

    assert_eq!(today.stops, terminal.stops);
    seen.extend(terminal.stops.first().map(|_| "stop".to_owned()));
    let behind_stops = reader.votes_to_stop(&terminal.stops);

    for (channel, mut items) in [
        (Channel::Today, today.items.clone()),
        (Channel::Feed, feed.items.clone()),
        (Channel::Json, json.items.clone()),
        (Channel::Attention, reader.attention()),
        (Channel::Webhook, webhook.items.clone()),
        (Channel::Mail, mail.items.clone()),
    ] {
        if [Channel::Json, Channel::Attention, Channel::Webhook].contains(&channel) {
            items.retain(|id, _| terminal.items.contains_key(id) || !behind_stops.contains(id));
        }
        if EARLY.contains(&channel) {
            let count = items.len();
            items.retain(|id, _| terminal.items.contains_key(id) || !young.contains(id));
            seen.extend((items.len() < count).then(|| "early".to_owned()));
        }
        assert_eq!(items, expected(channel, &terminal.items), "{channel:?}");
    }

    // The terminal has words of its own, so only its number of warnings can be compared.
    for (id, warnings) in &today.warnings {
        assert_eq!(
            terminal.warnings[id].len(),
            warnings.len(),
            "{id}: {warnings:?}"
        );
        for (channel, found) in [
            ("feed", &feed),
            ("JSON", &json),
            ("webhook", &webhook),
            ("mail", &mail),
        ] {
            for warning in warnings.iter().filter(|_| found.items.contains_key(id)) {
                let text = found.warnings[id].concat();
                assert!(
                    text.contains(warning)
                        || (channel != "mail" && has_for_programs(&text, warning)),
                    "{channel} lacks {warning:?}: {text}"
                );
            }
        }
    }

    let review = reader.review();
    assert_eq!(
        BTreeSet::from_iter(review.keys().cloned()),
        terminal.own_votes
    );
    for (id, is_bulk) in review {
        let has_warning = !today.warnings[&id].is_empty();
        assert!(!(is_bulk && has_warning), "{id}: {:?}", today.warnings[&id]);
        seen.insert(format!("bulk {is_bulk}, warning {has_warning}"));
    }

    assert_eq!(reader.decides_on_today(), terminal.decides);
    seen.extend(terminal.decides.first().map(|_| "decides".to_owned()));
    seen
}

#[test]
fn every_channel_has_the_same_votes_ends_and_warnings() {
    let mut runner = TestRunner::deterministic();
    let mut seen = BTreeSet::new();
    for number in 0..STORIES {
        let story = stories::story().new_tree(&mut runner).unwrap().current();
        println!("story {number}: {story:?}");
        let (place, young) = story.write();
        seen.extend(compare(&Reader::start(place), &young));
    }

    for case in [
        "Vote",
        "Leftover",
        "End",
        "SpareEnd",
        "early",
        "stop",
        "decides",
        "bulk true, warning false",
        "bulk false, warning true",
    ] {
        assert!(seen.contains(case), "no story has {case}: {seen:?}");
    }
}
