//! Notices of open votes that overlap with a revocation of the same system.

use super::Notifier;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::{TimelineEvent, system_of};
use crate::wording::words::listed;
use althing::internal::crossing;

impl Notifier<'_> {
    pub(super) fn lapsed_revocations(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let vote = event.proposal;
        let subject = system_of(&vote.content.action)?;
        let abstentions = crossing::needless_abstentions(self.state, vote);
        let latest = abstentions
            .iter()
            .map(|(_, revocation)| revocation)
            .max_by_key(|revocation| revocation.entry)?;
        let members = Vec::from_iter(abstentions.iter().map(|(member, _)| *member));
        let people = listed(members.iter().map(|member| self.names.person(*member)))?;

        let headline = format!("The revocation of {} did not pass", self.name(subject));
        let mut notice = Notice::new(Topic::RevocationLapsed, "open until", event, headline);
        notice.key = format!("revocation-lapsed:{} {}", vote.id, latest.id);
        notice.detail = format!(
            "{people} abstained on this vote because of that revocation, and can now approve it again."
        );
        notice.audience = Some(members);
        notice.offer("Go to the vote", notice.link());
        Some(notice)
    }
}
