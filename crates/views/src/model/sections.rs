//! How much an item of the agenda matters, and the list that it belongs in.

use super::notices::Topic;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// Only programs get it.
    Hidden,
    /// It is shown, but needs no attention.
    Information,
    Task,
    /// It can't wait, so mail marks it as urgent.
    Alarm,
}

/// The lists of the agenda, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Attention,
    /// Stops that are not in the ledger yet, or have not taken effect everywhere.
    Stops,
    /// Freezes and failed reviews.
    Alarms(Topic),
    Conflicts,
    Unauthorized,
    /// Calls that came after a stop, or were recorded long after one.
    AroundStops,
    /// Votes that the reader has approved, and a colleague has rejected.
    Disputed,
    YourVotes,
    OpenVotes,
    ProposeAgain,
    /// Grants that end or start, reviews and reminders.
    Tasks(Topic),
    /// The ends of grants that are not in use here.
    OtherVersions,
    LeftByLift,
    /// The reader's own proposals that too many members reject.
    Outvoted,
    Unjudged,
    Decided,
    /// Routine work on this installation, which must not stand above an incident.
    Upkeep,
}

impl Section {
    pub const fn heading(self) -> &'static str {
        match self {
            Self::Attention => "Needs attention",
            Self::Stops => "Stops across the group",
            Self::Alarms(topic) | Self::Tasks(topic) => topic.heading(),
            Self::Conflicts => "Double signing",
            Self::Unauthorized => "Used without being allowed",
            Self::AroundStops => "Calls around a stop",
            Self::Disputed => "A colleague objects to what you approved",
            Self::YourVotes => "Waiting for your vote",
            Self::OpenVotes => Topic::Vote.heading(),
            Self::ProposeAgain => Topic::ProposeAgain.heading(),
            Self::OtherVersions => "Other versions",
            Self::LeftByLift => "Still open after a lift",
            Self::Outvoted => "Your proposal is outvoted",
            Self::Upkeep => "Upkeep",
            Self::Unjudged => "Unjudged calls",
            Self::Decided => Topic::Decided.heading(),
        }
    }
}

/// The heading of the open votes below the reader's own.
const OTHER_VOTES: &str = "Other open votes";

/// The items of one section.
pub struct List<T> {
    pub section: Section,
    pub heading: &'static str,
    pub items: Vec<T>,
}

/// Sorts items into their sections. Those of one section keep their order.
pub fn lists<T>(items: impl IntoIterator<Item = (Section, T)>) -> Vec<List<T>> {
    let mut items = Vec::from_iter(items);
    items.sort_by_key(|(section, _)| *section);

    let mut lists = Vec::<List<T>>::new();
    for (section, item) in items {
        let previous = lists.last().map(|list| list.section);
        if previous != Some(section) {
            let heading = match (previous, section) {
                (Some(Section::Disputed | Section::YourVotes), Section::OpenVotes) => OTHER_VOTES,
                _ => section.heading(),
            };
            lists.push(List {
                section,
                heading,
                items: Vec::new(),
            });
        }
        if let Some(list) = lists.last_mut() {
            list.items.push(item);
        }
    }
    lists
}
