//! Whether the reason for an abstention is meant for the use's owner. By default it is not, because the reason may
//! disclose a member's conflict of interest.
//!
//! A member opts in with a prefix on the signed reason. So only that member can make the choice, every server sees it,
//! and colleagues can read it on any release.

use althing::Decision;
use althing::authorization::VoteBrief;
use althing::rules::state::ProposalState;
use althing::values::label::Prose;

const FOR_OWNER: &str = "Question for the owner: ";

/// The reason to sign for a member who chose to send it to the owner. Only an abstention has that choice.
///
/// # Errors
/// A message for the user, if the reason becomes too long.
pub fn addressed_to_owner(decision: Decision, reason: Prose) -> Result<Prose, String> {
    let text = reason.as_str().trim();
    if decision != Decision::Abstain || text.is_empty() || text.starts_with(FOR_OWNER) {
        return Ok(reason);
    }
    let addressed = format!("{FOR_OWNER}{text}").parse::<Prose>();
    addressed.map_err(|error| error.to_string())
}

/// A vote without the abstentions that their members did not address to the owner.
pub(crate) fn brief_for_owner(vote: &ProposalState) -> VoteBrief {
    let mut brief = VoteBrief::of(vote);
    brief.comments.retain_mut(|comment| {
        // Conflicting ballots count as a rejection, so the comment's own decision may not be the signed one.
        let seat = vote.electorate.get(&comment.member);
        let cast = seat.and_then(|seat| seat.vote.as_ref());
        if cast.is_some_and(|cast| cast.ballot.content().decision != Decision::Abstain) {
            return true;
        }

        let question = comment.reason.as_str().strip_prefix(FOR_OWNER);
        let Some(question) = question.and_then(|text| text.parse().ok()) else {
            return false;
        };
        comment.reason = question;
        true
    });
    brief
}
