//! Mail to the owners of uses. None is sent before a member has signed, so a link can't be used to mail strangers.

use std::collections::BTreeMap;

use super::letter::{Letter, News};
use super::{MailAddress, MailSettings};
use crate::board::drafts::Drafts;
use crate::error::HttpError;
use crate::service::Service;
use althing_views::wording::owners::Ownership;

impl MailSettings {
    /// One failure holds up no other owner, and is retried in the next round.
    pub(super) fn send_to_owners(
        &self,
        service: &Service,
        news: &News<'_>,
    ) -> Result<(), HttpError> {
        let News { state, names, .. } = *news;
        let drafts = Drafts::new(&service.dir, state, state.at);
        drafts.drop_outdated_addresses()?;

        let mut sent = BTreeMap::new();
        let mut outcome = Ok(());
        for contact in drafts.contacts(names, |_| true)? {
            let Ok(MailAddress(address)) = contact.address.parse() else {
                continue;
            };
            let ownership = Ownership::of(state, names, contact.vote);
            let letter = Letter::to_owner(ownership.news(&news.notices), &contact.sent);

            let delivered = self.deliver(service, &[&address], &letter, state.name.as_str());
            if delivered.is_ok() && letter.keys != contact.sent {
                sent.insert(contact.id, letter.keys);
            }
            outcome = outcome.and(delivered);
        }

        if !sent.is_empty() {
            drafts.note_sent(sent)?;
        }
        outcome
    }
}
