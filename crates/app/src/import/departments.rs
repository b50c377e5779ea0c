//! One product in several rows: each row is a use, and is matched with the ledger by its name and owner.
//!
//! Rows with the same name are told apart by their owners, as in "Copilot (Radiology)".

use std::collections::{BTreeMap, BTreeSet};

use super::history::History;
use super::row::Row;
use super::stage::Stage;
use althing::Subject;
use althing_views::input::owner_name;
use althing_views::model::facts::SystemFacts;
use althing_views::model::subjects::slug;
use althing_views::model::system_uses::is_same_name;
use althing_views::wording::words::shortened;

/// The spreadsheet's listing for each subject, keyed by the subject in lowercase.
pub(super) struct Departments(BTreeMap<String, Listing>);

struct Listing {
    /// The subject as the first row spells it.
    subject: Subject,
    /// The owners that the rows list, keyed by the system's name. Both are slugs.
    owners: BTreeMap<String, BTreeSet<String>>,
    /// The names and owners of the rows that are in use. A retired row next to a current one is history, not a second
    /// use.
    in_use: BTreeSet<(String, String)>,
}

impl Departments {
    pub(super) fn of<'a>(rows: impl Iterator<Item = (Stage, &'a Row)>) -> Self {
        let mut listings = BTreeMap::new();
        for (stage, row) in rows {
            let listing = listings.entry(row.key()).or_insert_with(|| Listing {
                subject: row.subject.clone(),
                owners: BTreeMap::new(),
                in_use: BTreeSet::new(),
            });
            let name = slug(&row.facts.name);
            let owner = slug(&row.facts.owner);
            if stage == Stage::InUse {
                listing.in_use.insert((name.clone(), owner.clone()));
            }
            if !owner.is_empty() {
                listing.owners.entry(name).or_default().insert(owner);
            }
        }
        Self(listings)
    }

    /// Gives a row the name of its use, if its subject has several in the spreadsheet or in the ledger.
    pub(super) fn assign(&self, history: &History<'_>, mut row: Row) -> Row {
        let Some(listing) = self.0.get(&row.key()) else {
            return row;
        };
        let uses = history.known.uses(row.kind, &row.subject);
        // Earlier imports left the mail address in the owner's name. If the ledger has this owner in that form, use the
        // same text, so that it does not count as a different owner.
        let approved = uses.all().iter().map(|known| known.facts.owner.clone());
        let votes = history
            .state
            .proposals
            .described_about(row.subject.as_str());
        let proposed = votes.map(|vote| SystemFacts::of(&vote.content.parameters).owner);
        let mut owners = approved.chain(proposed).filter(|owner| owner.contains('@'));
        if let Some(owner) = owners.find(|owner| is_same_name(&owner_name(owner), &row.facts.owner))
        {
            row.facts.owner = owner;
        }

        let identity = history.identity(&row);
        let is_taken = identity.existing.is_none() && identity.name != row.facts.name;
        let is_foreign =
            |owner: &String| !owner.is_empty() && !is_same_name(owner, &row.facts.owner);
        row.has_other_owners = !row.facts.owner.is_empty()
            && (is_taken
                || uses
                    .all()
                    .iter()
                    .any(|known| is_foreign(&known.facts.owner)));

        let qualified = format!("{} ({})", row.facts.name, row.facts.owner);
        let is_known_so = history.proposed_as(&row.subject, &qualified).is_some();
        // A row may rename its owner's only use, but must not take over another name that has another owner or none.
        let is_another = |known: &SystemFacts| {
            !known.name.is_empty()
                && !row.facts.owner.is_empty()
                && !is_same_name(&known.owner, &row.facts.owner)
                && !row.facts.key().refers_to(&known.key())
        };
        let latest = history.latest.get(&row.subject);
        let has_another = match uses.all().first() {
            Some(known) => is_another(&known.facts),
            None => {
                latest.is_some_and(|vote| is_another(&SystemFacts::of(&vote.content.parameters)))
            }
        };
        row.is_one_of_several = is_known_so
            || has_another
            || row.has_other_owners
            || listing.in_use.len() > 1
            || uses.are_several();
        if !row.is_one_of_several {
            return row;
        }
        if !history.latest.contains_key(&row.subject) {
            row.subject = listing.subject.clone();
        }

        // The department that had the product first keeps the plain name.
        let first = history.use_of(&row).map(|own| own.facts).or_else(|| {
            let vote = history.proposed_as(&row.subject, &row.facts.name)?;
            Some(SystemFacts::of(&vote.content.parameters))
        });
        let keeps_name = row.facts.owner.is_empty()
            || first.is_some_and(|first| is_same_name(&first.owner, &row.facts.owner));
        let is_repeated = listing
            .owners
            .get(&slug(&row.facts.name))
            .is_some_and(|owners| owners.len() > 1);
        let start = format!("{} (", row.facts.name);
        let has_departments = uses
            .all()
            .iter()
            .any(|other| other.facts.name.starts_with(&start));
        if is_known_so || is_taken || (is_repeated || has_departments) && !keeps_name {
            row.title = shortened(&qualified, 60).parse().unwrap_or(row.title);
            row.facts.name = qualified;
        }
        row
    }
}
