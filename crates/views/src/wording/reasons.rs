//! Who asked for a vote, and why.

use super::names::Names;
use super::suggested_titles::{is_suggested, names_on_pages};
use super::words::shortened;
use althing::Decision;
use althing::authorization::{VoteBrief, VoterComment};

/// How much of a reason a list repeats. The vote's own page has all of it.
pub(crate) const REASON_CHARS: usize = 280;

/// Someone's words on one line, with their own quotation marks escaped so that they can't end the quote.
fn inner(text: &str) -> String {
    let mut line = String::new();
    for letter in Vec::from_iter(text.split_whitespace()).join(" ").chars() {
        if ['\\', '"', '“', '”'].contains(&letter) {
            line.push('\\');
        }
        line.push(letter);
    }
    line
}

/// A title or reason in straight quotes.
pub(crate) fn in_quotes(text: &str) -> String {
    format!("\"{}\"", inner(text))
}

pub(crate) fn quoted(text: &str) -> String {
    format!("“{}”", inner(&shortened(text, REASON_CHARS)))
}

/// Names the proposer and their reason: "Proposed by ada: “Wrong dosages”". The reason may come from the description, a
/// ballot or the title.
pub fn proposed_by(names: &Names<'_>, subject: &str, vote: &VoteBrief) -> String {
    let proposer = names.proposer(vote.proposal, vote.proposer);
    let mut approvals = vote
        .comments
        .iter()
        .filter(|comment| comment.decision == Decision::Approve);
    let own = approvals
        .clone()
        .find(|comment| comment.member == vote.proposer);

    let mut reasons = vec![vote.description.as_str()];
    reasons.extend(own.map(|comment| comment.reason.as_str()));
    if !is_suggested(vote.title.as_str(), &names_on_pages(names, subject)) {
        reasons.push(vote.title.as_str());
    }

    match (
        reasons.into_iter().find(|reason| !reason.trim().is_empty()),
        approvals.next(),
    ) {
        (Some(reason), _) => format!("Proposed by {proposer}: {}", quoted(reason)),
        (None, Some(other)) => format!("Proposed by {proposer}. {}", comment(names, other)),
        (None, None) => format!("Proposed by {proposer}."),
    }
}

/// A voter's decision and reason: "bea rejects: Not tested on refunds".
pub(crate) fn comment(names: &Names<'_>, comment: &VoterComment) -> String {
    let person = names.person(comment.member);
    let verb = match comment.decision {
        Decision::Approve => "approves",
        Decision::Reject => "rejects",
        Decision::Abstain => "abstains",
    };
    let reason = Vec::from_iter(comment.reason.as_str().split_whitespace()).join(" ");
    if reason.is_empty() {
        return format!("{person} {verb}");
    }
    format!("{person} {verb}: {}", shortened(&reason, 4 * REASON_CHARS))
}
