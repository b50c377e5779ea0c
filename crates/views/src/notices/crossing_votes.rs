//! Notices of open votes that overlap with a revocation of the same system.

use std::collections::BTreeSet;

use super::Notifier;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::{Event, system_of};
use crate::wording::progress::awaited;
use crate::wording::words::listed;
use althing::Action;
use althing::plan::crossing;
use althing::rules::action::FreezeTarget;

impl Notifier<'_> {
    /// Asks members who approved a revocation to approve the open freeze too. Approvals of the two don't add up, so the
    /// system can keep running although enough members want it stopped.
    pub(super) fn freeze_instead(&self, event: &Event<'_>) -> Option<Notice> {
        let state = self.state;
        let freeze = event.proposal;
        let Action::EmergencyFreeze {
            target: FreezeTarget::Subject(subject),
            ..
        } = &freeze.content.action
        else {
            return None;
        };
        if !self.status(subject, self.now)?.can_be_stopped() {
            return None;
        }

        let revocations = Vec::from_iter(state.proposals.open().filter(|vote| {
            let revoked = vote.content.action.revokes();
            revoked.is_some_and(|(_, terms)| terms.subject == *subject)
        }));
        let approving = BTreeSet::from_iter(
            revocations
                .iter()
                .flat_map(|vote| state.tally(vote).approving),
        );
        let mut revokers = awaited(state, freeze);
        revokers.retain(|member| approving.contains(member));
        let people = listed(revokers.iter().map(|member| self.names.person(*member)))?;

        let headline = format!(
            "{} is not revoked yet, and a freeze of it is open",
            self.name(subject)
        );
        let mut notice = Notice::new(Topic::FreezeInstead, "open until", event, headline);
        notice.detail = format!(
            "{people} approved the revocation, which does not count for the freeze. Approve the freeze too."
        );
        notice.audience = Some(revokers);
        notice.offer("Vote on the freeze", notice.link());
        Some(notice)
    }

    pub(super) fn lapsed_revocations(&self, event: &Event<'_>) -> Option<Notice> {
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
