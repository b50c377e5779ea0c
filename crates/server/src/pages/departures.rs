//! What the pages say of the secretaries and invitations of a member who leaves.

use super::PageSource;
use super::members::invitations;
use althing::NodeId;
use althing_app::invitations::Invitation;
use althing_views::pages::board::departures::{self as markup, Appointee};
use althing_views::pages::{Markup, parts};
use althing_views::wording::warnings::Warnings;

/// While the file can't be read, no secretary can log in and no invitation works. *Members* reports that.
fn working_invitations(source: &PageSource<'_>) -> Vec<Invitation> {
    invitations(source).list().unwrap_or_default()
}

fn appointee<'a>(
    source: &PageSource<'_>,
    secretary: &'a Invitation,
    sponsor: NodeId,
) -> Appointee<'a> {
    Appointee {
        name: secretary.name.as_str(),
        shown_name: secretary.shown_name(),
        sponsor: source.names.person(sponsor),
        is_sponsor_known: secretary.sponsor.is_some(),
        has_sponsor_left: source.state.members.present(sponsor).is_none(),
    }
}

/// The warnings on an open vote to remove `member`.
pub(super) fn warnings(source: &PageSource<'_>, member: NodeId) -> Warnings {
    let all = working_invitations(source);
    let mut secretaries = Vec::new();
    let mut invitees = Vec::new();
    for invitation in &all {
        if invitation.may_be_appointed_by(member) {
            secretaries.push(appointee(source, invitation, member));
        } else if invitation.ends_with(member, &source.state) {
            invitees.push(invitation.shown_name().to_owned());
        }
    }
    markup::warnings(&secretaries, invitees)
}

/// Asks a reader who may appoint secretaries whether those of former members stay.
pub(super) fn questions(source: &PageSource<'_>) -> Markup {
    if source.asker.require_appointer().is_err() {
        return Markup::default();
    }
    let mut rows = Vec::new();
    for secretary in working_invitations(source) {
        if let Some(sponsor) = secretary.departed_sponsor(&source.state) {
            rows.push(markup::question(&appointee(source, &secretary, sponsor)));
        }
    }
    parts::alerts(&parts::join(rows))
}
