//! Where the owners of uses get their mail. An address never enters the ledger, the records or an export.
//!
//! An address belongs to a proposal until that or a retry of it passes, and then to its use, for as long as the use
//! keeps its owner. A request keeps its own address, where earlier releases look for it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Content, Drafts, KEPT_FOR, StoredProposal, random_id};
use crate::MailAddress;
use crate::error::HttpError;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::{GrantId, ProposalStatus, State, Subject, Timestamp};
use althing_app::import::{ImportPlan, KnownOwner};
use althing_views::SettledState;
use althing_views::model::defeat::deciding_attempt;
use althing_views::model::switch_off::{StoppedUse, is_in_use};
use althing_views::model::system_uses::{Use, UseIndex};
use althing_views::wording::names::Names;
use althing_views::wording::owners::Ownership;

/// The use or proposal whose owner an address belongs to.
#[derive(Debug, Clone, Copy)]
pub enum Addressee<'a> {
    /// An approved use, by any of its grants.
    Use(GrantId),
    /// A proposal, exactly as it will be signed.
    Proposal(&'a ProposalDraft),
}

#[derive(Serialize, Deserialize)]
pub(super) struct OwnerAddress {
    id: String,
    subject: Subject,
    #[serde(rename = "for")]
    key: Key,
    address: String,
    since: Timestamp,
    /// The keys of the notifications that have been mailed to the owner.
    sent: BTreeSet<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Key {
    /// The use's latest grant when it got the address.
    Grant(GrantId),
    Proposal(Box<StoredProposal>),
}

/// An address whose proposal a member has signed.
pub(crate) struct Contact<'a> {
    pub(crate) id: String,
    pub(crate) vote: &'a ProposalState,
    /// The same vote, or the one that the board has proposed in its place.
    deciding: &'a ProposalState,
    pub(crate) address: String,
    pub(crate) sent: BTreeSet<String>,
}

impl OwnerAddress {
    fn vote<'a>(&self, state: &'a State) -> Option<&'a ProposalState> {
        let stored = match &self.key {
            Key::Grant(id) => return state.proposals.get(*id),
            Key::Proposal(stored) => stored,
        };
        // Ignore votes that ended before the address was stored, because an import may submit an identical proposal
        // after an earlier vote has lapsed.
        let is_current =
            |vote: &ProposalState| vote.ended.as_ref().is_none_or(|end| end.at >= self.since);
        let votes = state.proposals.described_about(self.subject.as_str());
        let own = votes.filter(|vote| is_current(vote) && stored.is(vote));
        own.max_by_key(|vote| (vote.status == ProposalStatus::Passed, vote.entry))
    }
}

/// Whether a vote has passed, and its use has had another owner since.
fn has_new_owner(state: &State, index: &UseIndex<'_>, vote: &ProposalState) -> bool {
    index
        .use_of_grant(vote.id)
        .is_some_and(|found| !found.keeps_owner_since(state, vote.id))
}

impl Content {
    /// Deletes the addresses of former owners, and of proposals that came to nothing. Returns whether anything changed.
    pub(super) fn update_addresses(&mut self, state: &State, now: Timestamp) -> bool {
        let index = UseIndex::of(state);
        let mut has_changed = false;

        self.owners.retain_mut(|owner| {
            let first = owner.vote(state);
            let is_running = first.is_some_and(|vote| is_in_use(&vote.content.parameters));
            let is_kept = match first.map(|vote| deciding_attempt(state, &index, vote)) {
                Some(vote) if vote.status == ProposalStatus::Passed => {
                    has_changed |= matches!(owner.key, Key::Proposal(_));
                    owner.key = Key::Grant(vote.id);
                    !has_new_owner(state, &index, vote)
                }
                Some(vote) if vote.ended.is_none() => true,
                // The owner of a use that is running without an approval must hear when it gets one.
                _ => is_running || now < owner.since.saturating_add(KEPT_FOR),
            };
            has_changed |= !is_kept;
            is_kept
        });

        for request in &mut self.requests {
            if !request.form.address().is_empty()
                && request
                    .deciding_vote(state, &index)
                    .is_some_and(|vote| has_new_owner(state, &index, vote))
            {
                request.delete_address();
                has_changed = true;
            }
        }
        has_changed
    }

    fn contacts<'a>(
        &self,
        state: &'a State,
        index: &UseIndex<'_>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Vec<Contact<'a>> {
        let mut contacts = Vec::new();
        for request in &self.requests {
            if request.subject().is_some_and(|subject| is_wanted(&subject))
                && !request.form.address().is_empty()
                && let Some(vote) = request.vote(state)
            {
                contacts.push(Contact {
                    id: request.id.clone(),
                    vote,
                    deciding: deciding_attempt(state, index, vote),
                    address: request.form.address().to_owned(),
                    sent: request.sent.clone(),
                });
            }
        }

        for owner in &self.owners {
            if is_wanted(owner.subject.as_str())
                && let Some(vote) = owner.vote(state)
            {
                contacts.push(Contact {
                    id: owner.id.clone(),
                    vote,
                    deciding: deciding_attempt(state, index, vote),
                    address: owner.address.clone(),
                    sent: owner.sent.clone(),
                });
            }
        }

        contacts
    }

    fn delete_addresses(&mut self, state: &State, index: &UseIndex<'_>, of: &Use) {
        self.owners
            .retain(|owner| !matches!(owner.key, Key::Grant(id) if of.grants.contains(&id)));
        for request in &mut self.requests {
            if request.subject().as_deref() == Some(of.subject.as_str())
                && request
                    .deciding_vote(state, index)
                    .is_some_and(|vote| of.grants.contains(&vote.id))
            {
                request.delete_address();
            }
        }
    }

    fn address_use(
        &mut self,
        state: &SettledState<'_>,
        names: &Names<'_>,
        grant: GrantId,
        address: &str,
    ) -> Option<()> {
        let found = names.use_of_grant(grant)?;
        let is_known = |owner: &OwnerAddress| {
            owner.address == address
                && matches!(owner.key, Key::Grant(id) if found.grants.contains(&id))
        };
        if self.owners.iter().any(is_known) {
            return Some(());
        }

        // Mark past events as sent, except for a stop that is still in force, which the owner needs to hear about.
        let latest = state.proposals.get(*found.grants.last()?)?;
        let past = Ownership::of(state, names, latest).news(&[]).into_iter();
        let sent = past.filter(|news| !news.is_stop).map(|news| news.key);

        self.delete_addresses(state, names, &found);
        self.owners.push(OwnerAddress {
            id: random_id(),
            subject: found.subject,
            key: Key::Grant(latest.id),
            address: address.to_owned(),
            since: state.at,
            sent: sent.collect(),
        });
        Some(())
    }

    fn address_proposal(
        &mut self,
        now: Timestamp,
        draft: &ProposalDraft,
        address: &str,
    ) -> Option<()> {
        let (_, terms) = draft.action.grants()?;
        self.owners.retain(|owner| !matches!(&owner.key, Key::Proposal(stored) if stored.action == draft.action && stored.parameters == draft.parameters));
        self.owners.push(OwnerAddress {
            id: random_id(),
            subject: terms.subject.clone(),
            key: Key::Proposal(Box::new(StoredProposal::of(draft.clone()))),
            address: address.to_owned(),
            since: now,
            sent: BTreeSet::new(),
        });
        Some(())
    }
}

/// Stores the mail addresses of the owners of uses, replacing any earlier ones.
///
/// # Errors
/// If the drafts of the ledger in `dir` can't be read or written.
pub fn keep_owner_addresses(
    dir: &Path,
    state: &SettledState<'_>,
    addresses: &[(Addressee<'_>, MailAddress)],
) -> io::Result<()> {
    if addresses.is_empty() {
        return Ok(());
    }

    let names = Names::of(state);
    let kept = Drafts::new(dir, state, state.at).change(|content| {
        for (addressee, address) in addresses {
            // A revocation, or a grant that does not exist, has no owner to write to.
            match *addressee {
                Addressee::Use(grant) => {
                    content.address_use(state, &names, grant, address.as_str())
                }
                Addressee::Proposal(draft) => {
                    content.address_proposal(state.at, draft, address.as_str())
                }
            };
        }
        Ok(())
    });

    kept.map_err(|error| io::Error::other(error.detail))
}

/// Stores the addresses in an import's rows, before they are signed.
///
/// # Errors
/// As [`keep_owner_addresses`].
pub fn keep_imported_addresses(
    dir: &Path,
    state: &SettledState<'_>,
    plan: &ImportPlan,
) -> io::Result<()> {
    let proposed = plan
        .today
        .iter()
        .filter_map(|row| Some((Addressee::Proposal(&row.draft), row.address.as_ref()?)));
    let known = plan
        .known_addresses
        .iter()
        .map(|(owner, address)| match owner {
            KnownOwner::OfUse(grant) => (Addressee::Use(*grant), address),
            KnownOwner::OfVote(draft) => (Addressee::Proposal(draft), address),
        });
    // The import has already validated each address by the same rule, so none is dropped here.
    let addresses = proposed
        .chain(known)
        .filter_map(|(owner, address)| Some((owner, address.parse().ok()?)));
    keep_owner_addresses(dir, state, &Vec::from_iter(addresses))
}

impl<'a> Drafts<'a> {
    /// The present owners to write to, for the subjects that are wanted. Each address appears once for each use.
    pub(crate) fn contacts(
        &self,
        index: &UseIndex<'_>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Vec<Contact<'a>>, HttpError> {
        let mut contacts = self.read()?.contacts(self.state, index, is_wanted);
        let mut seen = BTreeSet::new();
        contacts.retain(|contact| {
            let found = index.use_of_grant(contact.deciding.id);
            let id = found.map_or(contact.deciding.id, |found| found.id);
            !has_new_owner(self.state, index, contact.deciding)
                && seen.insert((id, contact.address.to_lowercase()))
        });
        Ok(contacts)
    }

    /// The addresses of a use's owner.
    pub(crate) fn addresses_of(
        &self,
        index: &UseIndex<'_>,
        of: &Use,
    ) -> Result<Vec<String>, HttpError> {
        let contacts = self.contacts(index, |subject| subject == of.subject.as_str())?;
        let own = contacts
            .into_iter()
            .filter(|contact| of.grants.contains(&contact.deciding.id));
        Ok(own.map(|contact| contact.address).collect())
    }

    pub(crate) fn delete_addresses(&self, of: &Use) -> Result<(), HttpError> {
        self.change(|content| {
            content.delete_addresses(self.state, &UseIndex::of(self.state), of);
            Ok(())
        })
    }

    /// Marks the stops whose owners have no address.
    pub(crate) fn mark_untold(
        &self,
        index: &UseIndex<'_>,
        stops: &mut [StoppedUse],
    ) -> Result<(), HttpError> {
        if stops.is_empty() {
            return Ok(());
        }
        let subjects = BTreeSet::from_iter(stops.iter().map(|stop| stop.stopped.subject.as_str()));
        let contacts = self.contacts(index, |subject| subjects.contains(subject))?;

        let addressed = BTreeSet::from_iter(contacts.iter().map(|contact| contact.deciding.id));
        for stop in stops {
            let has_address = stop.votes().any(|id| addressed.contains(&id));
            stop.is_owner_untold = !has_address;
        }
        Ok(())
    }

    /// Deletes former owners' addresses from disk, without waiting for the next change to a draft.
    pub(crate) fn drop_outdated_addresses(&self) -> Result<(), HttpError> {
        if self.read()?.update_addresses(self.state, self.now) {
            self.change(|_| Ok(()))?;
        }
        Ok(())
    }

    /// Notes what the owners have been mailed, by the ids of their contacts.
    pub(crate) fn note_sent(
        &self,
        mut sent: BTreeMap<String, BTreeSet<String>>,
    ) -> Result<(), HttpError> {
        self.change(|content| {
            for request in &mut content.requests {
                if let Some(keys) = sent.remove(&request.id) {
                    request.sent = keys;
                }
            }
            for owner in &mut content.owners {
                if let Some(keys) = sent.remove(&owner.id) {
                    owner.sent = keys;
                }
            }
            Ok(())
        })
    }
}
