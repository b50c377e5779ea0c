//! One subject's standing in words. In each list of lines, the first says what the item is.

use super::names::Names;
use super::words::{self, moment};
use super::{consequences, progress, reasons};
use crate::SettledState;
use crate::model::inventory::Status;
use crate::model::standing::live_grants;
use althing::authorization::{
    ActiveFreeze, DenialCause, GrantOutlook, LocalDenial, NextChange, Permission, Standing,
    VoteBrief,
};
use althing::guards::is_misfiled;
use althing::plan::Prospect;
use althing::rules::grants::CheckReason;
use althing::{GrantKind, State, Subject};

/// "fraud may not run. Unless someone acts, it is allowed from 7 May 2027."
pub fn summary(state: &State, names: &Names<'_>, kind: GrantKind, standing: &Standing) -> String {
    let name = names.system(standing.subject.as_str());
    let verb = if kind == GrantKind::Model {
        "run"
    } else {
        "act"
    };
    let present = match standing.permission {
        Permission::Allowed => format!("{name} may {verb}, within the limits below."),
        Permission::Denied if standing.grants.is_empty() => {
            format!("{name} may not {verb}: the group has never approved it.")
        }
        Permission::Denied => format!("{name} may not {verb}."),
        _ => format!("This installation can't tell whether {name} may {verb}, so checks fail."),
    };
    match standing.next_change {
        Some(change) => format!("{present} {}", next_change(state, change)),
        None => present,
    }
}

fn next_change(state: &State, change: NextChange) -> String {
    let at = moment(change.at);
    let what = match (change.allows, state.grants.get(change.grant)) {
        (false, _) => format!("it stops on {at}"),
        (true, Some(_)) => format!("it is allowed from {at}"),
        (true, None) => format!("the open vote {} allows it from {at}", change.grant.short()),
    };
    format!("Unless someone acts, {what}.")
}

/// A grant's status and limits, every reason for which it allows nothing, and its next change.
pub fn grant(state: &State, names: &Names<'_>, outlook: &GrantOutlook) -> Vec<String> {
    let standing = &outlook.standing;
    let Some(grant) = state.grants.get(standing.id) else {
        return Vec::new();
    };
    let ending = standing.ended_by.and_then(|id| state.proposals.get(id));
    let is_replaced = ending.is_some_and(|vote| vote.content.action.grants().is_some());
    let status = if is_replaced {
        "replaced"
    } else {
        Status::from(standing).name()
    };
    let end = match grant.expires_at {
        // The next line says when it ended.
        _ if standing.has_ended() => String::new(),
        Some(end) => format!(", until {}", moment(end)),
        None => ", with no end date".to_owned(),
    };
    let mut lines = vec![format!(
        "{status}: {}{end}",
        words::limits(&grant.terms.scope)
    )];

    let subject = &grant.terms.subject;
    if let Some(vote) = ending.map(VoteBrief::of) {
        lines.push(format!(
            "Ended on {} by decision {}. {}",
            moment(vote.ends_at),
            vote.proposal.short(),
            reasons::proposed_by(names, subject.as_str(), &vote)
        ));
    } else {
        lines.extend(
            standing
                .denials()
                .map(|cause| denial(names, subject, cause)),
        );
    }
    // The first line has the grant's own end.
    if let Some(change) = outlook.next_change
        && (change.allows || Some(change.at) != grant.expires_at)
    {
        lines.push(next_change(state, change));
    }
    lines
}

fn denial(names: &Names<'_>, subject: &Subject, cause: &DenialCause) -> String {
    let whose = if cause.subject == *subject {
        "It".to_owned()
    } else {
        format!(
            "It is delegated from an approval of {}, which",
            names.system(cause.subject.as_str())
        )
    };
    let since = cause.since.map(moment).unwrap_or_default();
    let until = cause.until.map(moment).unwrap_or_default();
    let reason = cause.reason;

    let what = match (cause.local, reason) {
        (Some(LocalDenial::Blocked), _) => {
            "is blocked here until an operator unblocks it".to_owned()
        }
        (Some(LocalDenial::Pending), _) => {
            format!("is {reason} by a stop that is not in the ledger yet")
        }
        (Some(LocalDenial::Dropped), _) => {
            format!("is {reason} by a decision that a failover dropped")
        }
        (Some(_), _) => {
            "depends on a deadline or a time that the host has not confirmed".to_owned()
        }
        (None, CheckReason::Frozen) => format!("is frozen until {until}"),
        (None, CheckReason::NotYetValid) => format!("starts on {until}"),
        (None, CheckReason::Expired) => format!("expired on {since}"),
        (None, _) => format!("ended on {since}"),
    };
    format!("{whose} {what}.")
}

pub fn freeze(names: &Names<'_>, freeze: &ActiveFreeze) -> Vec<String> {
    vec![
        format!(
            "{}, until {}",
            names.target(&freeze.target),
            moment(freeze.until)
        ),
        reasons::proposed_by(names, &freeze.target.to_string(), &freeze.vote),
    ]
}

/// What an open vote would do, who asked for it, who objects, and what it still needs.
pub fn open_vote(state: &SettledState<'_>, names: &Names<'_>, brief: &VoteBrief) -> Vec<String> {
    let Some(vote) = state.proposals.get(brief.proposal) else {
        return Vec::new();
    };
    let subject = vote.content.action.subject().unwrap_or_default();

    let mut lines = vec![
        format!("If it passes: {}", words::headline(state, names, vote)),
        reasons::proposed_by(names, &subject, brief),
    ];
    lines.extend(
        brief
            .objections()
            .map(|objection| reasons::comment(names, objection)),
    );
    lines.extend(consequences::of_passing(
        state,
        names,
        state.denials.as_ref(),
        vote,
        state.at,
    ));
    let needed = progress::prospect(&Prospect::of(state, vote), names);
    lines.push(format!("Open until {}. {needed}", moment(vote.deadline)));
    lines
}

/// A warning for each live grant whose kind contradicts the subject's URN.
pub fn misfiled_grants(state: &SettledState<'_>, subject: &Subject) -> Vec<String> {
    let mut warnings = Vec::new();
    for live in live_grants(&state.standings(), subject, state.at) {
        if let Some(grant) = state.grants.get(live.id)
            && is_misfiled(grant.kind, subject)
        {
            warnings.push(format!("The approval {} is of the kind {}, which contradicts the name {subject}. It still works, but \
                 may have escaped the policy. Approve the system under the right kind, and revoke this approval.", live.id.short(), grant.kind));
        }
    }
    warnings
}
