//! Errors for commands that the rules refuse.

use super::policy::PolicyFault;
use crate::values::codes;
use crate::values::id::NodeId;
use crate::values::time::Timestamp;

/// The reason why the rules refuse a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The statement is for another group.
    #[error("the statement was signed for a different ledger")]
    WrongLedger,
    /// No current member has this id.
    #[error("{} is not a member", node.short())]
    UnknownMember {
        /// The id.
        node: NodeId,
    },
    /// The signature does not verify with the member's current key.
    #[error("the signature does not match the current key of {}", node.short())]
    Signature {
        /// The member.
        node: NodeId,
    },
    /// The statement is dated later than its entry.
    #[error("the statement is dated {found}, which is after the current time, {at}")]
    FromTheFuture {
        /// The time of the entry.
        at: Timestamp,
        /// The time in the statement.
        found: Timestamp,
    },
    /// An entry would be earlier than the last one.
    #[error("the time {found} is before the last entry, at {last}")]
    Time {
        /// The time of the last entry.
        last: Timestamp,
        /// The time of the new one.
        found: Timestamp,
    },
    /// The member has used up its daily statement budget.
    #[error("{} has reached the limit of 100 statements a day, which resets at midnight UTC", node.short())]
    BudgetSpent {
        /// The member.
        node: NodeId,
    },
    /// No proposal has this statement.
    #[error("the ledger has no such proposal")]
    UnknownProposal,
    /// The vote is over.
    #[error("the vote is over")]
    VoteOver,
    /// The voter was not a member when the vote was opened.
    #[error("the voter, {}, was not a member when the vote opened", node.short())]
    NotInElectorate {
        /// The voter.
        node: NodeId,
    },
    /// The member has signed a later ballot, which counts.
    #[error("this member already cast a newer ballot, at {latest}")]
    OlderBallot {
        /// When the ballot that counts was signed.
        latest: Timestamp,
    },
    /// Only the proposer can withdraw a proposal.
    #[error("only the proposer can withdraw a proposal")]
    NotProposer,
    /// Another member has already voted.
    #[error("the proposal cannot be withdrawn because another member has voted")]
    OthersVoted,
    /// The statements are not evidence of equivocation.
    #[error("the two statements do not prove equivocation")]
    NoContradiction,
    /// Conflicting tree heads are evidence only against the host.
    #[error("{} was not the host, and a fork is evidence only against the host", node.short())]
    NotHost {
        /// The member that signed both.
        node: NodeId,
    },
    /// A new key's holder did not claim it for this member and ledger.
    #[error("the holder of the new key did not claim it for {} in this ledger", node.short())]
    KeyNotClaimed {
        /// The member.
        node: NodeId,
    },
    /// The member's id does not match its key.
    #[error("{} is not the id derived from the member's key", node.short())]
    KeyMismatch {
        /// The id.
        node: NodeId,
    },
    /// The key was registered before.
    #[error("this key has been registered before")]
    KeyUsed,
    /// Another member has the name.
    #[error("another member has this name")]
    NameTaken,
    /// The group would have too many members or too much weight.
    #[error(
        "the group would have more than 10,000 members, or more weight than can be counted exactly"
    )]
    GroupTooLarge,
    /// The last member can't be removed.
    #[error("the last member can't be removed")]
    LastMember,
    /// The action changes nothing.
    #[error("the proposal changes nothing")]
    NothingChanges,
    /// There is no such grant.
    #[error("there is no such grant, or it has a different subject or kind")]
    UnknownGrant,
    /// A delegation's parent has ended, or is a model's grant.
    #[error("only an agent's grant that is neither expired nor revoked can be delegated")]
    ParentNotLive,
    /// A delegation's scope is wider than its parent's.
    #[error("the delegation's scope is wider than the parent grant's")]
    WiderThanParent,
    /// A chain of delegations would be too long.
    #[error("a chain can have at most three delegations")]
    TooManyDelegations,
    /// The subject has too many grants.
    #[error(
        "the subject has reached the limit of 1,000 grants, and expired grants count; revoke the expired ones, or all of them, and propose again"
    )]
    TooManyGrants,
    /// The grant would expire before the vote ends.
    #[error("give either a duration above zero or an expiry after the voting deadline, {deadline}")]
    GrantEnds {
        /// The end of the vote.
        deadline: Timestamp,
    },
    /// The freeze's duration is zero or too long.
    #[error("a freeze must last at least a second and at most three days")]
    FreezeTooLong,
    /// The target is not frozen.
    #[error("the target is not frozen")]
    NotFrozen,
    /// The policy is invalid.
    #[error(transparent)]
    Policy(#[from] PolicyFault),
    /// A founder is missing, is listed twice, or has not signed.
    #[error(
        "a group needs 1 to 64 founders with distinct names and keys; all must sign, and one must be the host"
    )]
    Founders,
    /// A host of this or a later term has already been elected.
    #[error("term {term} already has a host; a failover needs a later term")]
    EarlierTerm {
        /// The current term.
        term: u64,
    },
    /// The election lacks signatures from more than half of the weight.
    #[error("a failover needs signatures from more than half of the weight")]
    TooFewForHost,
    /// The new host does not continue from the last entry.
    #[error("the failover does not start from the last entry of this ledger")]
    OtherHistory,
    /// The anchor does not extend the previous one.
    #[error("the anchor must cover more records than the previous one")]
    RecordsShorter,
}

impl Refusal {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::WrongLedger => "statement.ledger",
            Self::UnknownMember { .. } => codes::MEMBER_UNKNOWN,
            Self::Signature { .. } => "statement.signature",
            Self::FromTheFuture { .. } => codes::STATEMENT_FUTURE,
            Self::Time { .. } => "entry.time",
            Self::BudgetSpent { .. } => "member.budget",
            Self::UnknownProposal => "proposal.unknown",
            Self::VoteOver => "vote.over",
            Self::NotInElectorate { .. } => "vote.electorate",
            Self::OlderBallot { .. } => "vote.older",
            Self::NotProposer => "proposal.proposer",
            Self::OthersVoted => "proposal.voted",
            Self::NoContradiction => "evidence.none",
            Self::NotHost { .. } => "evidence.not-host",
            Self::KeyNotClaimed { .. } => "key.claim",
            Self::KeyMismatch { .. } => "key.mismatch",
            Self::KeyUsed => codes::KEY_USED,
            Self::NameTaken => codes::MEMBER_NAME,
            Self::GroupTooLarge => codes::MEMBER_LIMIT,
            Self::LastMember => codes::MEMBER_LAST,
            Self::NothingChanges => "proposal.nothing",
            Self::UnknownGrant => "grant.unknown",
            Self::ParentNotLive => codes::GRANT_PARENT,
            Self::WiderThanParent => codes::GRANT_SCOPE,
            Self::TooManyDelegations => "grant.depth",
            Self::TooManyGrants => codes::GRANT_LIMIT,
            Self::GrantEnds { .. } => "grant.end",
            Self::FreezeTooLong => "freeze.duration",
            Self::NotFrozen => codes::FREEZE_NONE,
            Self::Policy(_) => "policy.invalid",
            Self::Founders => "founding.founders",
            Self::EarlierTerm { .. } => "host.term",
            Self::TooFewForHost => "host.weight",
            Self::OtherHistory => "host.history",
            Self::RecordsShorter => "records.size",
        }
    }

    /// Returns advice for the user, unless the message is enough.
    #[must_use]
    pub const fn hint(&self) -> Option<&'static str> {
        match self {
            Self::WrongLedger => Some("use --ledger to select the ledger it was signed for"),
            Self::Signature { .. } => Some("sign with the member's current voting key"),
            Self::FromTheFuture { .. } => {
                Some("set the clock of the machine that signed it, or submit it later")
            }
            Self::NotInElectorate { .. } => {
                Some("members can vote only on proposals opened after they joined")
            }
            Self::VoteOver => Some("propose the opposite: the later decision stands"),
            Self::OthersVoted => Some("vote against it: your last vote counts"),
            Self::KeyNotClaimed { .. } => Some("ask the key's holder to run `althing key claim`"),
            Self::KeyMismatch { .. } => Some(
                "a key that replaces a lost one is claimed with `althing key claim NAME --for MEMBER`, and a newcomer's without --for",
            ),
            Self::KeyUsed => Some("make a new key with `althing key new`"),
            Self::GrantEnds { .. } => Some("use --duration, which counts from the decision"),
            Self::WiderThanParent => Some("repeat or narrow each limit of the parent grant"),
            Self::TooManyGrants => Some(
                "run `althing propose revoke-model SUBJECT --grant ID` (or revoke-agent, revoke-delegation); without --grant it also ends live grants. Then renew with --replaces ID, so that grants do not pile up",
            ),
            _ => None,
        }
    }
}
