//! What becomes of invitations and secretaries when the person who vouched for them leaves, or loses their key.
//!
//! An open invitation ends. A secretary stays, because the board may depend on their work, and the members are asked.
//! Both follow from the ledger when the file is read, so it does not matter where the removal was decided.

use super::{Appointment, Invitation, InvitationError, Invitations};
use althing::values::slug::Slug;
use althing::{Digest, Member, NodeId, State};

impl Invitation {
    /// Whether this ends when `sponsor` leaves. Once a member has proposed the invitee's key, the group decides.
    pub fn ends_with(&self, sponsor: NodeId, state: &State) -> bool {
        self.sponsor == Some(sponsor) && !self.is_admitted(state) && self.vote(state).is_none()
    }

    pub(super) fn has_lost_sponsor(&self, state: &State) -> bool {
        let Some(sponsor) = self.sponsor else {
            return false;
        };
        let member = state.members.get(sponsor);
        let is_gone = |member: &Member| member.left_at.is_some() || self.predates_key_of(member);
        member.is_some_and(is_gone) && self.ends_with(sponsor, state)
    }

    /// Whether the sponsor's key has changed since, so that a thief may have made this.
    fn predates_key_of(&self, sponsor: &Member) -> bool {
        match self.sponsor_key {
            Some(key) => key_of(sponsor) != Some(key),
            None => sponsor.replacements > 0,
        }
    }

    /// Whether this is a secretary whom `member` has appointed, or may have: any member can be an operator too.
    pub fn may_be_appointed_by(&self, member: NodeId) -> bool {
        self.is_secretary() && self.sponsor.is_none_or(|sponsor| sponsor == member)
    }

    /// The member who may have appointed this secretary, and has left or got a new key since the appointment was last
    /// confirmed.
    pub fn departed_sponsor(&self, state: &State) -> Option<NodeId> {
        let members = state.members.ever();
        let departed = members.filter(|(id, member)| {
            let has_new_key = self.sponsor.is_some() && self.predates_key_of(member);
            self.may_be_appointed_by(*id) && (member.left_at > self.confirmed_at || has_new_key)
        });
        let (latest, _) = departed.max_by_key(|(_, member)| member.left_at)?;
        Some(latest)
    }
}

impl Invitations<'_> {
    /// Names the member or secretary who is making invitations and appointments.
    #[must_use]
    pub fn sponsored_by(self, sponsor: Option<NodeId>) -> Self {
        Self { sponsor, ..self }
    }

    /// Confirms that a secretary stays.
    pub fn keep_secretary(&self, name: &Slug) -> Result<(), InvitationError> {
        self.change(|all| {
            let found = all
                .iter_mut()
                .find(|it| it.is_secretary() && it.name == *name);
            self.vouch_for(found.ok_or(InvitationError::Unknown)?);
            Ok(())
        })
    }

    pub(super) fn vouch_for(&self, secretary: &mut Invitation) {
        secretary.secretary = Some(Appointment::Confirmed);
        secretary.sponsor = self.sponsor;
        secretary.sponsor_key = self.sponsor_key();
        secretary.confirmed_at = Some(self.now);
    }

    pub(super) fn sponsor_key(&self) -> Option<Digest> {
        key_of(self.state.members.get(self.sponsor?)?)
    }
}

fn key_of(member: &Member) -> Option<Digest> {
    Some(member.voting_key()?.fingerprint())
}
