//! What becomes of a signed statement, judged by the local ledger alone.

use std::collections::BTreeSet;

use super::facts::Facts;
use althing::internal::authorization::overtakes;
use althing::internal::guards::Hazard;
use althing::rules::decide;
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::values::time::Seconds;
use althing::{
    Action, Command, Digest, Proposal, ProposalStatus, PublicKey, Refusal, State, Timestamp,
};

/// How long a statement is resent, and how long its loss is reported.
pub(crate) const RETENTION: Seconds = Seconds::days(90);

/// Whether a statement is in the ledger, or can still get there.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StatementProspect {
    /// It is recorded, or a later statement has replaced it.
    Recorded,
    /// It could still be recorded.
    Awaited,
    /// Evidence against a member who has used up today's statements (CON-16). It is recorded tomorrow.
    Deferred,
    /// A ballot that was sent in time, for a vote that closed without it.
    Missing,
    /// It will not be recorded, for this reason.
    Lost(String),
}

/// Decides whether a statement can still be recorded. It has waited since `since`, and would be sent after the
/// statements in `earlier`.
pub(crate) fn prospect(
    command: &Command,
    since: Timestamp,
    earlier: &[Command],
    facts: Facts<'_>,
) -> StatementProspect {
    let state = facts.state;
    if is_recorded(command, state) {
        return StatementProspect::Recorded;
    }
    if facts.now >= since.saturating_add(RETENTION) {
        return StatementProspect::Lost("it could not be delivered for 90 days".to_owned());
    }
    if let Command::Propose(signed) = command
        && is_overtaken(signed.content(), state)
    {
        return StatementProspect::Lost("it could undo a later decision".to_owned());
    }

    let proposal = proposal_of(command);
    let follows_proposal = || {
        let is_proposal = |other: &Command| matches!(other, Command::Propose(_));
        let mut proposals = earlier.iter().filter(|other| is_proposal(other));
        proposals.any(|other| proposal_of(other) == proposal)
    };
    let was_in_time = || {
        let vote = proposal.and_then(|hash| state.proposals.named(&hash));
        matches!(command, Command::Vote(_)) && vote.is_some_and(|vote| since < vote.deadline)
    };

    let now = facts.now.max(state.now);
    let settled = state.settled(now);
    match decide(&settled, command, now, facts.verifier) {
        Ok(None) => StatementProspect::Recorded,
        Ok(Some(_)) | Err(Refusal::FromTheFuture { .. }) => {
            match Hazard::check(&settled, command) {
                Ok(()) => StatementProspect::Awaited,
                Err(hazard) => StatementProspect::Lost(hazard.to_string()),
            }
        }
        Err(Refusal::UnknownProposal) if follows_proposal() => StatementProspect::Awaited,
        Err(Refusal::BudgetSpent { .. }) if matches!(command, Command::Accuse(_)) => {
            StatementProspect::Deferred
        }
        Err(Refusal::VoteOver) if was_in_time() => StatementProspect::Missing,
        Err(refusal) => StatementProspect::Lost(refusal.to_string()),
    }
}

/// Returns whether the rules would have accepted this ballot at its own date.
pub(crate) fn is_timely_ballot(command: &Command, facts: Facts<'_>) -> bool {
    let Command::Vote(signed) = command else {
        return false;
    };
    let cast_at = signed.content().cast_at;
    let at = cast_at.max(facts.state.now);
    cast_at <= facts.now
        && matches!(
            decide(facts.state, command, at, facts.verifier),
            Ok(Some(_))
        )
}

/// Returns whether the ledger shows the statement, or a later one that replaces it. `decide` can't answer this, because
/// after a key change it refuses the signature of a recorded statement.
pub(crate) fn is_recorded(command: &Command, state: &State) -> bool {
    let proposal = proposal_of(command).and_then(|hash| state.proposals.named(&hash));
    match command {
        Command::Propose(_) => proposal.is_some(),
        Command::Vote(signed) => {
            let ballot = signed.content();
            let last =
                proposal.and_then(|proposal| proposal.electorate.get(&ballot.voter)?.last_vote());
            last.is_some_and(|last| {
                last.ballot == signed.statement || last.ballot.content().cast_at > ballot.cast_at
            })
        }
        Command::Withdraw(_) => {
            proposal.is_some_and(|proposal| proposal.status == ProposalStatus::Withdrawn)
        }
        Command::RotateKey(signed) => state.members.knows_key(&signed.content().keys.voting_key),
        Command::AnchorRecords(signed) => {
            let anchor = signed.content();
            let last = state
                .records
                .get(&anchor.node)
                .and_then(|logs| logs.get(&anchor.log));
            last.is_some_and(|last| last.size >= anchor.size)
        }
        Command::ChangeHost(election) => state.term >= election.statement.content().term,
        Command::Accuse(found) => {
            let mut known = state.evidence.iter();
            known.any(|known| known.node == found.node() && known.place == found.place())
        }
        Command::RecordState => true,
    }
}

/// The earlier keys of the member who has rotated to `key` and still votes with it. They are empty if there is none.
pub(crate) fn keys_rotated_to<'a>(key: &PublicKey, state: &'a State) -> &'a [PublicKey] {
    let member = state.members.with_key(key);
    let keys = member.and_then(|(_, member)| member.voting_keys().split_last());
    keys.map_or(&[], |(_, earlier)| earlier)
}

/// Returns whether a statement is the rotation that gave a member its current key. The rules refuse it from then on,
/// because the old key has signed it.
pub(crate) fn is_last_rotation(command: &Command, facts: Facts<'_>) -> bool {
    let Command::RotateKey(signed) = command else {
        return false;
    };
    let rotation = signed.content();
    let old = keys_rotated_to(&rotation.keys.voting_key, facts.state).last();
    rotation.ledger == facts.state.ledger
        && old.is_some_and(|old| signed.is_signed_by(old, facts.verifier))
}

/// Returns whether a vote that opened after this proposal was signed would have superseded it. A decision supersedes
/// only the votes opened before it (CON-15), so a proposal that arrives late would escape that.
fn is_overtaken(proposal: &Proposal, state: &State) -> bool {
    let recent = state.proposals.iter().rev();
    let mut later = recent.take_while(|other| other.opened_at >= proposal.created_at);
    later.any(|other| {
        matches!(other.status, ProposalStatus::Open | ProposalStatus::Passed)
            && (overtakes(&other.content.action, &proposal.action)
                || revives_delegate(&other.content.action, &proposal.action))
    })
}

/// Returns whether `grant` would let an agent act again whose delegations `decision` revokes.
fn revives_delegate(decision: &Action, grant: &Action) -> bool {
    matches!((decision, grant), (Action::RevokeDelegation(revoked), Action::AuthorizeAgent(terms))
        if revoked.grant_id.is_none() && revoked.subject == terms.subject)
}

/// The hash of the proposal that a statement is about.
pub(crate) fn proposal_of(command: &Command) -> Option<Digest> {
    match command {
        Command::Propose(signed) => Some(hash_of(&signed.statement)),
        Command::Vote(signed) => Some(signed.content().proposal),
        Command::Withdraw(signed) => Some(signed.content().proposal),
        _ => None,
    }
}

/// Returns whether a later statement takes the place of an earlier one. Of two ballots only the last one counts.
pub(crate) fn is_replaced(earlier: &Command, later: &Command) -> bool {
    match (earlier, later) {
        (Command::Vote(earlier), Command::Vote(later)) => {
            let (earlier, later) = (earlier.content(), later.content());
            (earlier.proposal, earlier.voter) == (later.proposal, later.voter)
                && earlier.cast_at <= later.cast_at
        }
        _ => earlier == later,
    }
}

/// The freezes and revocations on which the ledger has a vote open.
pub(crate) fn open_stops(state: &State) -> impl Iterator<Item = &ProposalState> {
    let open = state.proposals.open();
    open.filter(|vote| vote.content.action.is_stop())
}

/// Returns whether a statement proposes a stop, or is a ballot on a stop or on a proposal that the ledger lacks.
pub(crate) fn may_be_stop(command: &Command, state: &State) -> bool {
    match command {
        Command::Propose(signed) => signed.content().action.is_stop(),
        Command::Vote(signed) => {
            let vote = state.proposals.named(&signed.content().proposal);
            vote.is_none_or(|vote| vote.content.action.is_stop())
        }
        _ => false,
    }
}

/// The date for the entries of a stop while the last entry is in the future; `None` if the clock has to date `commands`.
/// Evidence qualifies too, because it is recorded before a stop, and so does the state record for the stop's receipt.
pub(crate) fn date_after_future_entry(commands: &[Command], facts: Facts<'_>) -> Option<Timestamp> {
    let state = facts.state;
    let qualifies = |command: &Command| {
        may_be_stop(command, state) || matches!(command, Command::Accuse(_) | Command::RecordState)
    };
    if state.now <= facts.now || !commands.iter().all(qualifies) {
        return None;
    }
    let dates = commands.iter().filter_map(Command::dated);
    let at = dates.fold(state.now, Timestamp::max);
    (at <= facts.latest_stop_date()).then_some(at)
}

pub(crate) const fn is_anchor(command: &Command) -> bool {
    matches!(command, Command::AnchorRecords(_))
}

/// Returns whether a statement is safe to send to a new host without asking its signer.
pub(crate) const fn survives_failover(command: &Command) -> bool {
    match command {
        Command::Propose(signed) => signed.content().action.is_stop(),
        Command::Vote(_) | Command::Accuse(_) => true,
        _ => false,
    }
}

/// Moves revocations, freezes and their ballots ahead of other ballots, so that no grant passes in between. Proposals
/// keep their order, which decides what supersedes what.
pub(crate) fn stops_first(queue: &mut [Command], state: &State) {
    let open = state.proposals.open();
    let others: BTreeSet<_> = open
        .filter(|open| !open.content.action.is_stop())
        .map(|open| open.hash)
        .collect();
    queue.sort_by_key(|command| match command {
        // The accused could otherwise use up another day's statements first.
        Command::Accuse(_) => 0,
        Command::Vote(ballot) if others.contains(&ballot.content().proposal) => 2,
        // It would invalidate the signatures of everything after it.
        Command::RotateKey(_) => 3,
        _ => 1,
    });
}

/// Describes a statement for people: who signed what.
pub(crate) fn describe(command: &Command, state: &State) -> String {
    let name = |node| state.members.name_of(node);
    match command {
        Command::Propose(signed) => {
            let proposal = signed.content();
            let (kind, title) = (proposal.action.kind(), &proposal.title);
            let subject = proposal
                .action
                .subject()
                .map_or_else(String::new, |subject| format!(" {subject}"));
            format!(
                "{}'s proposal \"{title}\" ({kind}{subject})",
                name(proposal.proposer)
            )
        }
        Command::Vote(signed) => {
            let ballot = signed.content();
            let id = id_of(&ballot.proposal).short();
            format!(
                "{}'s vote on {id} ({})",
                name(ballot.voter),
                ballot.decision
            )
        }
        Command::Withdraw(signed) => {
            let id = id_of(&signed.content().proposal).short();
            format!("{}'s withdrawal of {id}", name(signed.content().proposer))
        }
        Command::RotateKey(signed) => {
            format!("{}'s key rotation", name(signed.content().keys.node))
        }
        Command::AnchorRecords(signed) => {
            format!("{}'s records anchor", name(signed.content().node))
        }
        Command::Accuse(found) => format!("the evidence against {}", name(found.node())),
        Command::ChangeHost(_) | Command::RecordState => "a request to the host".to_owned(),
    }
}
