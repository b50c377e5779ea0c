//! The words for the outcome of a stop.

use std::fmt;

use crate::node::AlsoSigned;
use crate::protocol::delivery::StopDelivery;
use crate::protocol::stops::{StopProgress, StopState};
use althing::Subject;
use althing::authorization::NextChange;

pub(super) enum Headline<'a> {
    Recorded,
    /// It was stopped earlier, and no server can say whether the group has allowed it again.
    Unknown,
    /// It is complete, and no server has its ballots.
    Stranded,
    /// It is complete but leaves other grants, and no server has its ballots.
    PartlyStranded(&'a StopProgress),
    /// It was complete before, and no server can say whether an earlier command has delivered the ballots.
    PerhapsStranded,
    /// It is complete, and this installation goes on sending its ballots.
    Sending,
    /// A revocation needs more approvals, and a freeze denies meanwhile.
    OnlyFrozen(&'a StopProgress),
    /// A freeze needs more approvals, while an earlier one is in force.
    NotExtended(&'a StopProgress),
    /// A revocation needs more approvals, and its subject has no grant yet.
    OnlyProposed(&'a StopProgress),
    /// A freeze needs more approvals, and its subject has no grant left.
    OnlyRevoked(&'a StopProgress),
    Progress(&'a StopProgress),
    Ended,
}

impl Headline<'_> {
    /// The headline of a complete stop has to say if its ballots have not left this installation.
    pub(super) fn with(self, delivery: StopDelivery) -> Self {
        let Self::Progress(stop) = self else {
            return self;
        };
        if stop.state != StopState::Pending {
            return self;
        }
        match (delivery, stop.remaining_grants.is_empty()) {
            (StopDelivery::Stranded, true) => Self::Stranded,
            (StopDelivery::Stranded, false) => Self::PartlyStranded(stop),
            (StopDelivery::Following | StopDelivery::Sending, true) => Self::Sending,
            _ => self,
        }
    }
}

pub(super) enum Warning<'a> {
    AlsoSigned(&'a AlsoSigned),
    Returns(&'a Subject, NextChange),
    FrozenWithEverything(&'a Subject),
    ClockInDoubt,
    OnlyPeers,
}

impl fmt::Display for Headline<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Recorded => f.write_str("Stopped, and in the ledger."),
            Self::Unknown => f.write_str(
                "It was stopped earlier, but this machine can't sync to see whether that still holds. If it is running, \
                 block it where it is served, and repeat this command.",
            ),
            Self::Stranded => f.write_str(
                "Stopped on this machine only. No server has acknowledged your vote.",
            ),
            Self::PartlyStranded(stop) => write!(
                f,
                "No server has acknowledged your vote, so this holds on this machine only: {stop}"
            ),
            Self::PerhapsStranded => f.write_str(
                "Stopped on this machine, but perhaps nowhere else: no server answers, and your vote may never have \
                 reached one.",
            ),
            Self::Sending => f.write_str("Stopped here."),
            Self::OnlyFrozen(stop) => write!(f, "Frozen, but not revoked yet. {}.", stop.needed()),
            Self::NotExtended(stop) => write!(f, "The freeze is not extended yet. {}.", stop.needed()),
            Self::OnlyProposed(stop) => write!(
                f,
                "Denied now, but a vote to allow it is open, which this revocation would end. {}.",
                stop.needed()
            ),
            Self::OnlyRevoked(stop) => write!(f, "Revoked already, so it can't run. A freeze would only hold back a new grant. {}.", stop.needed()),
            Self::Progress(stop) => write!(f, "{stop}"),
            Self::Ended => f.write_str(
                "Not stopped: the vote has ended, or the group has allowed it again since. Run this command again.",
            ),
        }
    }
}

impl fmt::Display for Warning<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlsoSigned(extra) => write!(f, "{extra}"),
            Self::Returns(subject, change) => write!(
                f,
                "{subject} is allowed again at {} unless members act, because vote {} has enough approvals. To prevent \
                 that, its approvers abstain on it, or a majority revokes the subject once more.",
                change.at,
                change.grant.short()
            ),
            Self::FrozenWithEverything(subject) => write!(
                f,
                "Only the freeze of everything stops {subject}, so nothing was signed; to keep it frozen when that is \
                 lifted, run `althing propose emergency-freeze {subject}`"
            ),
            Self::OnlyPeers => f.write_str(
                "This stop passed earlier, and the host can't confirm it. If the servers that have it are cut off too, the \
                 group may have allowed it again.",
            ),
            Self::ClockInDoubt => f.write_str(
                "This stop can't enter the ledger until the time is confirmed, because this machine's clock may have \
                 jumped since the last entry. If the clock is right, run `althing host confirm-time`. Otherwise \
                 correct it, and repeat the stop.",
            ),
        }
    }
}
