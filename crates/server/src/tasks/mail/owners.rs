//! Mail to the owners of requests. None is sent before a member has signed, so a link can't be used to mail strangers.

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
        let requests = drafts.requests()?;

        let mut sent = BTreeMap::new();
        let mut outcome = Ok(());
        for request in requests {
            let (Some(vote), Ok(MailAddress(address))) =
                (request.vote(state), request.form.address().parse())
            else {
                continue;
            };
            let ownership = Ownership::of(state, names, vote);
            let letter = Letter::to_owner(
                &ownership.name,
                ownership.news(&news.notices),
                &request.sent,
            );

            let delivered = self.deliver(service, &[&address], &letter, state.name.as_str());
            if delivered.is_ok() && letter.keys != request.sent {
                sent.insert(request.id, letter.keys);
            }
            outcome = outcome.and(delivered);
        }

        if !sent.is_empty() {
            drafts.note_sent(sent)?;
        }
        outcome
    }
}
