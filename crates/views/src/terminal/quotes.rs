//! What proposers and voters wrote. Nobody has verified it, so all of it is quoted.

use serde_json::{Map, Value};

use super::Detail;
use crate::layout::{Text, escaped};
use crate::model::facts::{Citation, SystemFacts, member_name};
use crate::wording::consequences::{past_heading, prevailing_reason};
use crate::wording::names::{Names, with_token};
use crate::wording::reasons::REASON_CHARS;
use crate::wording::suggested_titles::is_suggested;
use crate::wording::words::shortened;
use althing::authorization::{VoteBrief, VoterComment};
use althing::{Action, Decision, Proposal, ProposalStatus};

/// A title, unless it is merely the one that Althing suggests, which repeats the effect.
pub(crate) fn own_title(subject: Option<String>, title: &str) -> Option<&str> {
    if is_suggested(title, subject.as_slice()) {
        return None;
    }
    Some(title)
}

/// Quotes one member's reason, shortened to one line for a brief listing.
pub fn reason(speaker: &str, words: &str, detail: Detail) -> Text {
    let mut text = Text::new();
    match detail {
        Detail::Full => text.quote(speaker, words),
        Detail::Brief => {
            let line = Vec::from_iter(words.split_whitespace()).join(" ");
            text.quote(speaker, &shortened(&line, REASON_CHARS))
        }
    };
    text
}

/// Who proposes something, with its [own title](own_title) and its description.
pub(super) fn case(
    proposer: &str,
    is_open: bool,
    title: Option<&str>,
    description: &str,
    detail: Detail,
) -> Text {
    let has_description = !description.trim().is_empty();
    let mut text = Text::new();
    if let Some(title) = title {
        let verb = if is_open { "proposes" } else { "proposed" };
        text.quote(&format!("{proposer} {verb}"), title);
    } else if !has_description {
        text.quote(&format!("proposed by {proposer}"), "");
    }
    if has_description {
        text.append(reason(proposer, description, detail));
    }
    text
}

/// Who proposed a vote on `subject`, and why.
pub fn proposer(
    names: &Names<'_>,
    subject: Option<String>,
    vote: &VoteBrief,
    detail: Detail,
) -> Text {
    case(
        &names.proposer(vote.proposal, vote.proposer),
        vote.status == ProposalStatus::Open,
        own_title(subject, vote.title.as_str()),
        vote.description.as_str(),
        detail,
    )
}

/// The proposer and the title, or else the description, for a list of many proposals.
pub fn byline(proposer: &str, proposal: &Proposal) -> Text {
    let proposer = with_token(proposer, &proposal.parameters);
    match own_title(proposal.action.subject(), proposal.title.as_str()) {
        Some(title) => reason(&proposer, title, Detail::Full),
        None => case(
            &proposer,
            false,
            None,
            proposal.description.as_str(),
            Detail::Brief,
        ),
    }
}

/// The [`proposer`], followed by the rejections and the other voters' reasons.
pub fn debate(
    names: &Names<'_>,
    subject: Option<String>,
    vote: &VoteBrief,
    detail: Detail,
) -> Text {
    let repeats_description = |comment: &VoterComment| {
        comment.member == vote.proposer
            && comment.decision == Decision::Approve
            && comment.reason == vote.description
    };

    let mut text = proposer(names, subject, vote, detail);
    for comment in vote.comments.iter().filter(|it| !repeats_description(it)) {
        let speaker = format!(
            "{} {}s",
            names.voter(vote.proposal, comment.member),
            comment.decision
        );
        text.append(reason(&speaker, comment.reason.as_str(), detail));
    }
    text
}

/// An earlier decision against an action's subject, with the winning side's reason.
pub fn past(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> Text {
    let mut text = Text::of(escaped(&past_heading(names, action, vote)) + ".");
    text.append(past_reason(names, action, vote));
    text
}

/// The winning side's reason for an earlier decision.
pub(super) fn past_reason(names: &Names<'_>, action: &Action, vote: &VoteBrief) -> Text {
    let mut text = Text::new();
    let is_rejected = vote.status == ProposalStatus::Rejected;

    if let Some(words) = prevailing_reason(names, vote) {
        let mut comments = vote.comments.iter();
        let speaker = match comments.find(|comment| comment.reason.as_str() == words) {
            Some(comment) if is_rejected || words != vote.description.as_str() => {
                names.voter(vote.proposal, comment.member)
            }
            _ => names.proposer(vote.proposal, vote.proposer),
        };
        text.append(reason(&speaker, words, Detail::Brief));
    } else if !is_rejected && let Some(title) = own_title(action.subject(), vote.title.as_str()) {
        text.quote(&names.proposer(vote.proposal, vote.proposer), title);
    }
    text
}

/// The inventory facts and cited files that a vote also approves.
pub fn facts(parameters: &Map<String, Value>) -> Text {
    let mut text = Text::new();
    for (label, value) in SystemFacts::of(parameters).stated() {
        text.quote(label, value);
    }
    if let Some(name) = member_name(parameters) {
        text.quote("Shown as", name.as_str());
    }
    for file in Citation::all(parameters) {
        let cited = format!("{} (SHA-256 {}) {}", file.name, file.sha256, file.link);
        text.quote("Cites", &cited);
    }
    text
}
