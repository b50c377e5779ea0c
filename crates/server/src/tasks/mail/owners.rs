//! Mail to the owners of uses. An owner gets mail only after a member has signed the proposal, so that someone with a
//! team's request link can't make the server mail arbitrary addresses.

use std::collections::BTreeMap;

use super::letter::Letter;
use super::news::News;
use super::{MailAddress, MailSettings};
use crate::board::drafts::Drafts;
use crate::board::drafts::addresses::Contact;
use crate::error::HttpError;
use crate::service::Service;
use althing_views::wording::owners::Ownership;

impl MailSettings {
    /// Sends each address one letter about all of its uses. A failed letter does not hold up other owners, and is
    /// retried in the next round.
    pub(super) fn send_to_owners(
        &self,
        service: &Service,
        news: &News<'_>,
    ) -> Result<(), HttpError> {
        let News { state, names, .. } = *news;
        let drafts = Drafts::new(&service.dir, state, state.at);
        drafts.drop_outdated_addresses()?;

        let mut by_address = BTreeMap::<String, Vec<Contact<'_>>>::new();
        for contact in drafts.contacts(names, |_| true)? {
            let uses = by_address.entry(contact.address.to_lowercase());
            uses.or_default().push(contact);
        }

        let notices = Vec::from_iter(news.agenda.for_programs().cloned());
        let mut sent = BTreeMap::new();
        let mut outcome = Ok(());
        for contacts in by_address.into_values() {
            let Some(Ok(MailAddress(address))) = contacts.first().map(|it| it.address.parse())
            else {
                continue;
            };
            let mut letter = Letter::to_owner();
            let mut told = BTreeMap::new();
            for contact in contacts {
                let own = Ownership::of(state, names, contact.vote).news(&notices);
                let keys = letter.add_use(&contact.id, own, &contact.sent);
                if keys != contact.sent {
                    told.insert(contact.id, keys);
                }
            }

            let delivered = self.deliver(service, &[&address], &letter, state.name.as_str());
            if delivered.is_ok() {
                sent.append(&mut told);
            }
            outcome = outcome.and(delivered);
        }

        if !sent.is_empty() {
            drafts.note_sent(sent)?;
        }
        outcome
    }
}
