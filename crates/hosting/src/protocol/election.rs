//! Failover: who has won an election, and what an installation does about it.
//!
//! The signing journal keeps a member from signing twice in one term, or for a history that lacks what it cosigned.

use super::facts::Facts;
use althing::State;
use althing::rules::statements::{HostChange, HostElection};
use althing::rules::{Command, decide};

/// The term to stand for. Each new candidacy takes a higher term, or a split vote on an unchanged ledger would never
/// end.
pub(crate) fn next_term(state: &State, own: Option<&HostChange>) -> u64 {
    let last = own.map_or(0, |own| own.term);
    state.term.max(last) + 1
}

/// Adds those signatures of `given` to `election` that current members have made for its statement.
pub(crate) fn add_signatures(election: &mut HostElection, given: &HostElection, facts: Facts<'_>) {
    let message = election.statement.message();
    for member in facts.state.head_signers() {
        if let Some(signature) = given.signatures.get(&member.node)
            && facts.verifier.verify(&member.key, &message, signature)
        {
            election.signatures.insert(member.node, signature.clone());
        }
    }
}

/// Returns whether the ledger would record the election as it is.
pub(crate) fn is_won(election: &HostElection, facts: Facts<'_>) -> bool {
    let command = Command::ChangeHost(Box::new(election.clone()));
    let at = facts.now.max(facts.state.now);
    decide(facts.state, &command, at, facts.verifier).is_ok()
}

/// Returns whether an untrusted election has valid signatures from a majority of the current members. Keys that were a
/// majority long ago must not depose a host. Invalid signatures are ignored, so that adding one can't hide a win.
pub(crate) fn has_majority(given: &HostElection, facts: Facts<'_>) -> bool {
    let mut valid = given.clone();
    valid.signatures.clear();
    add_signatures(&mut valid, given, facts);
    is_won(&valid, facts)
}

/// What a server does with an election that it is sent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Response<'a> {
    /// The election is this member's own, so its signatures are added.
    Collect,
    /// Another member has won, and serves at this address.
    Follow(&'a str),
    Refuse,
}

/// Decides what a server does with the election `given`. `own` is this member's open candidacy.
pub(crate) fn respond<'a>(
    given: &'a HostElection,
    own: Option<&HostElection>,
    facts: Facts<'_>,
) -> Response<'a> {
    let change = given.statement.content();
    if change.term <= facts.state.term {
        return Response::Refuse;
    }
    if own.is_some_and(|own| own.statement == given.statement) {
        return Response::Collect;
    }
    match &change.host.url {
        Some(url) if has_majority(given, facts) => Response::Follow(url.as_str()),
        _ => Response::Refuse,
    }
}

/// The newest won election among those that a peer has sent. `known` is the term of the newest one that is stored.
pub(crate) fn newest_won<'a>(
    elections: &'a [HostElection],
    known: Option<u64>,
    facts: Facts<'_>,
) -> Option<&'a HostElection> {
    // Checking an election costs one signature verification per member.
    const MAX_CHECKED: usize = 8;
    let term_of = |election: &&HostElection| election.statement.content().term;
    let checked = elections.iter().take(MAX_CHECKED);
    checked
        .filter(|election| Some(term_of(election)) >= known && has_majority(election, facts))
        .max_by_key(term_of)
}

/// What the ledger says about this member's candidacy.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CandidacyStatus {
    Open,
    Won,
    Beaten,
}

pub(crate) fn candidacy_status(own: &HostChange, state: &State) -> CandidacyStatus {
    if state.term == own.term && state.host == own.host {
        CandidacyStatus::Won
    } else if state.term >= own.term {
        CandidacyStatus::Beaten
    } else {
        CandidacyStatus::Open
    }
}
