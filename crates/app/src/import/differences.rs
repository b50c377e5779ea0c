//! Where a spreadsheet and the group's decisions disagree, and the import proposes nothing.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

use super::history::History;
use super::row::Row;
use althing::{GrantId, GrantKind, ProposalId, State, Subject, Timestamp};
use althing_views::model::inventory::short_name;
use althing_views::model::subjects::slug;
use althing_views::model::system_uses::Use;
use althing_views::wording::words::shortened;

/// A use about which a spreadsheet and the group disagree.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct UseDifference {
    pub subject: Subject,
    pub name: String,
    pub owner: String,
    /// `approved`, or why it is not: `rejected`, `lapsed`, `revoked` or `expired`.
    pub status: &'static str,
    /// The vote that approved it last, or else the last one that tried to.
    pub proposal_id: ProposalId,
    /// Its place in the spreadsheet, such as `row 7`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
}

impl fmt::Display for UseDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", shortened(&self.name, 80))?;
        if !self.owner.is_empty() && !self.name.ends_with(&format!("({})", self.owner)) {
            write!(f, " ({})", shortened(&self.owner, 60))?;
        }
        match &self.place {
            Some(place) => write!(f, ", {place}: {}", self.status),
            None => Ok(()),
        }
    }
}

/// The uses that have a row in the spreadsheet, including rows that the import skips.
#[derive(Default)]
pub(super) struct Listed {
    uses: BTreeSet<GrantId>,
    /// The names in rows that can't be read. Any use with such a name counts as listed.
    unread: BTreeSet<String>,
}

impl Listed {
    pub(super) fn add(&mut self, history: &History<'_>, row: &Row) {
        self.uses.extend(history.use_of(row).map(|own| own.id));
    }

    pub(super) fn add_unread(&mut self, names: impl Iterator<Item = String>) {
        self.unread.extend(names);
    }

    fn has(&self, found: &Use) -> bool {
        let names = [found.name(), short_name(found.subject.as_str())];
        self.uses.contains(&found.id) || names.iter().any(|it| self.unread.contains(&slug(it)))
    }

    /// The approved uses that have no row, by name. A spreadsheet never lists delegations.
    pub(super) fn missing(
        &self,
        state: &State,
        history: &History<'_>,
        now: Timestamp,
    ) -> Vec<UseDifference> {
        let unexpired = state.grants.ending_after(now).into_iter();
        let approved = unexpired
            .filter(|(id, grant)| state.grants.stands(*id) && grant.kind != GrantKind::Delegation);

        let mut seen = BTreeSet::new();
        let mut missing = Vec::new();
        for (id, _) in approved {
            if let Some(found) = history.known.use_of_grant(id)
                && !self.has(&found)
                && seen.insert(found.id)
            {
                missing.push(UseDifference {
                    name: found.name().to_owned(),
                    subject: found.subject,
                    owner: found.facts.owner,
                    status: "approved",
                    proposal_id: found.grants.last().copied().unwrap_or(id),
                    place: None,
                });
            }
        }
        missing.sort_by_cached_key(|found| found.name.to_lowercase());
        missing
    }
}
