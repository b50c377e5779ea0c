//! One email: its items under their headings, and a subject line that sums them up.

use std::collections::{BTreeMap, BTreeSet};

use althing_views::text::escaped_lines;
use althing_views::wording::headline::Headline;
use althing_views::wording::owners::OwnerNews;

/// The maximum number of items under one heading. The rest are on the *Today* page.
const MOST: usize = 20;

/// An item's priority, which determines its position in a letter and how the subject line mentions it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rank {
    Urgent,
    Ordinary,
    Review,
    /// Left out of the subject line.
    Footnote,
}

impl Rank {
    pub(super) const fn of(is_urgent: bool, is_review_due: bool) -> Self {
        match (is_urgent, is_review_due) {
            (true, _) => Self::Urgent,
            (_, true) => Self::Review,
            _ => Self::Ordinary,
        }
    }
}

#[derive(Default)]
pub(super) struct Letter {
    /// The keys of all items that the recipient will have received once this letter is sent.
    pub(super) keys: BTreeSet<String>,
    /// The keys of the items that the recipient has already received.
    pub(super) sent: BTreeSet<String>,
    pub(super) is_for_owner: bool,
    sections: Vec<(&'static str, Vec<(Rank, String)>)>,
    /// Where each of an owner's items is, by its key and headline.
    positions: BTreeMap<(String, String), (usize, usize)>,
    /// Each ordinary item's system and news.
    headlines: Vec<Headline>,
    /// The headlines of reviews. After an import, many fall due on one day, so the subject line only counts them.
    reviews: Vec<Headline>,
    /// The urgent headlines. If there are any, the subject line names the first of them.
    alarms: Vec<Headline>,
}

impl Letter {
    pub(super) fn to_owner() -> Self {
        Self {
            is_for_owner: true,
            ..Self::default()
        }
    }

    /// An empty letter for a recipient who has received the items with the keys `sent`.
    pub(super) fn after(sent: BTreeSet<String>) -> Self {
        Self {
            sent,
            ..Self::default()
        }
    }

    /// Adds the news about one use that its owner has not received yet. Returns the keys of all current news about that
    /// use.
    pub(super) fn add_use(
        &mut self,
        contact: &str,
        news: Vec<OwnerNews>,
        sent: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let keys = BTreeSet::from_iter(news.iter().map(|item| item.key.clone()));
        for item in news.into_iter().filter(|item| !sent.contains(&item.key)) {
            // A freeze has the same key for every use that it stops, so the contact's id is added to tell them apart.
            self.keys.insert(format!("{contact} {}", item.key));
            // Indent continuation lines, so that user-supplied text can't pose as lines of the letter itself.
            let text = escaped_lines(&item.text).join("\n    ") + "\n";

            // The contact for two proposals about one use gets its news twice. Keep the item that says more.
            let identity = (item.key, item.headline.clone());
            if let Some((section, position)) = self.positions.get(&identity) {
                let (_, known) = &mut self.sections[*section].1[*position];
                if text.len() > known.len() {
                    *known = text;
                }
                continue;
            }
            let rank = Rank::of(item.is_stop, item.is_review_due);
            let position = self.add(rank, item.heading, item.headline, text);
            self.positions.insert(identity, position);
        }
        keys
    }

    /// Notes that the recipient will have an item once this letter is sent. Returns whether it is new to them.
    pub(super) fn note(&mut self, key: String) -> bool {
        let is_new = !self.sent.contains(&key);
        self.keys.insert(key);
        is_new
    }

    /// Adds an item, and returns the indexes of its section and of the item there.
    pub(super) fn add(
        &mut self,
        rank: Rank,
        heading: &'static str,
        headline: impl Into<Headline>,
        text: String,
    ) -> (usize, usize) {
        let headline = headline.into();
        match rank {
            Rank::Urgent if self.alarms.contains(&headline) => {}
            Rank::Ordinary if self.headlines.contains(&headline) => {}
            Rank::Urgent => self.alarms.push(headline),
            Rank::Ordinary => self.headlines.push(headline),
            Rank::Review => self.reviews.push(headline),
            Rank::Footnote => {}
        }

        let known = self.sections.iter().position(|(it, _)| *it == heading);
        let section = known.unwrap_or_else(|| {
            self.sections.push((heading, Vec::new()));
            self.sections.len() - 1
        });
        let (_, items) = &mut self.sections[section];
        items.push((rank, text));
        (section, items.len() - 1)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sections.is_empty()
    }

    pub(super) fn is_urgent(&self) -> bool {
        !self.alarms.is_empty()
    }

    /// Names the most urgent item, and counts the rest.
    pub(super) fn subject(&self, group: &str) -> String {
        let mut all = [self.alarms.as_slice(), self.headlines.as_slice()].concat();
        match &self.reviews[..] {
            [_, _, ..] if all.is_empty() => {
                all.push(format!("{} reviews are due", self.reviews.len()).into())
            }
            reviews => all.extend_from_slice(reviews),
        }
        match all.split_first() {
            Some((first, others)) => first.subject(group, self.is_urgent(), others.len()),
            None => group.to_owned(),
        }
    }

    /// The input for the Message-ID. It stays the same for a retry, even after a restart. It changes when the letter
    /// has new items, because mailboxes drop a message whose id they have seen.
    pub(super) fn identity(&self, group: &str) -> String {
        let new = Vec::from_iter(self.keys.difference(&self.sent));
        format!("{} {new:?}", self.subject(group))
    }

    pub(super) fn text(&self) -> String {
        // An owner has no page on which to find the rest.
        let most = if self.is_for_owner { usize::MAX } else { MOST };

        let mut text = String::new();
        let mut sections = self.sections.clone();
        sections.sort_by_key(|(_, items)| items.iter().all(|(rank, _)| *rank != Rank::Urgent));
        for (heading, mut items) in sections {
            items.sort_by_key(|(rank, _)| *rank != Rank::Urgent);
            text += &format!("{heading}\n\n");
            for (_, item) in items.iter().take(most) {
                text += &format!("{item}\n");
            }
            if items.len() > most {
                text += &format!(
                    "And {} more, which you find from Today.\n\n",
                    items.len() - most
                );
            }
        }

        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_with_two_requests_reads_a_decision_once() {
        let short = "It has lapsed.\n";
        let long = "It has lapsed. Scribe is approved.\n";
        for texts in [[short, long], [long, short], [long, long]] {
            let mut letter = Letter::to_owner();
            for (contact, text) in ["first", "second"].into_iter().zip(texts) {
                let news = OwnerNews {
                    key: "decided:1".to_owned(),
                    headline: "Scribe".to_owned(),
                    heading: "The decision",
                    text: text.to_owned(),
                    is_stop: false,
                    is_review_due: false,
                };
                letter.add_use(contact, vec![news], &BTreeSet::new());
            }
            assert_eq!(letter.text().matches("lapsed").count(), 1);
            assert!(letter.text().contains("Scribe is approved"));
        }
    }

    #[test]
    fn what_is_urgent_opens_an_owners_letter() {
        let mut letter = Letter::to_owner();
        for (heading, is_stop) in [("Approved", false), ("Not approved", true)] {
            let news = OwnerNews {
                key: heading.to_owned(),
                headline: heading.to_owned(),
                heading,
                text: String::new(),
                is_stop,
                is_review_due: false,
            };
            letter.add_use("owner", vec![news], &BTreeSet::new());
        }
        assert!(letter.text().starts_with("Not approved"));
    }
}
