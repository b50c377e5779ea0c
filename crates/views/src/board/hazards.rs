//! Proposals that the rules accept, but that would not do what their voters mean.
//!
//! These are no voting rules: replay accepts such decisions. Interfaces refuse to pass them on.

use serde_json::{Map, Value};

use super::facts::SystemFacts;
use super::progress::is_outgrown;
use super::register::same_again;
use super::servers::has_own_server;
use althing::rules::state::ProposalState;
use althing::rules::statements::hash_of;
use althing::{Action, Command, Decision, GrantId, State};

/// Why a proposal, or an approval of it, is not passed on.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Hazard {
    pub code: &'static str,
    message: String,
    pub hint: &'static str,
}

impl Hazard {
    /// The admission of a key whose invitation was cancelled.
    pub fn cancelled_invitation() -> Self {
        Self {
            code: "invitation.cancelled",
            message: "the invitation for this key was cancelled, so the key may be lost or someone else's".to_owned(),
            hint: "reject this admission, and propose the key from the newest invitation",
        }
    }

    /// # Errors
    /// If the command opens or approves a hazardous proposal.
    pub fn check(state: &State, command: &Command) -> Result<(), Self> {
        match command {
            Command::Propose(signed)
                if state.proposals.named(&hash_of(&signed.statement)).is_none() =>
            {
                Self::check_draft(
                    state,
                    &signed.content().action,
                    &signed.content().parameters,
                )
            }
            Command::Vote(signed) if signed.content().decision == Decision::Approve => {
                let proposal = state.proposals.named(&signed.content().proposal);
                proposal.map_or(Ok(()), |proposal| Self::check_approval(state, proposal))
            }
            _ => Ok(()),
        }
    }

    /// # Errors
    /// If the proposal is open, and it has become hazardous to approve it.
    pub fn check_approval(state: &State, proposal: &ProposalState) -> Result<(), Self> {
        if proposal.ended.is_some() {
            return Ok(());
        }
        Self::keep_host(state, &proposal.content.action)?;
        Self::end_something(state, &proposal.content.action)?;
        Self::keep_replaced(
            state,
            &proposal.content.action,
            &proposal.content.parameters,
        )
    }

    /// # Errors
    /// If it is hazardous to propose this now.
    pub fn check_draft(
        state: &State,
        action: &Action,
        parameters: &Map<String, Value>,
    ) -> Result<(), Self> {
        Self::keep_host(state, action)?;
        Self::keep_replaced(state, action, parameters)?;
        let Some((_, terms)) = action
            .grants()
            .filter(|(_, terms)| !terms.replaces.is_empty())
        else {
            return Ok(());
        };
        // Both would pass, and the change of facts would keep the old limits in force beside the new ones.
        let restates = restated(state, action, parameters).is_some();
        let rival = state.proposals.open().find(|open| {
            let (action, parameters) = (&open.content.action, &open.content.parameters);
            action
                .grants()
                .is_some_and(|(_, other)| !other.replaces.is_disjoint(&terms.replaces))
                && (restates || restated(state, action, parameters).is_some())
                && !is_outgrown(state, open)
        });
        rival.map_or(Ok(()), |rival| Err(Self {
            code: "grant.contested",
            message: format!("vote {} changes the same approval, and both would stay in force", rival.id.short()),
            hint: "decide or withdraw that vote first, then start again from the current approval; a freeze or revocation need not wait",
        }))
    }

    /// A change of facts makes a new grant. That must not bring back what the group has ended, nor escape an open
    /// revocation of the old one.
    fn keep_replaced(
        state: &State,
        action: &Action,
        parameters: &Map<String, Value>,
    ) -> Result<(), Self> {
        let Some(id) = restated(state, action, parameters) else {
            return Ok(());
        };
        let revokes_it = |open: &&ProposalState| {
            revoked_grant(&open.content.action) == Some(id) && !is_outgrown(state, open)
        };
        let ended = state.grants.get(id).and_then(|grant| grant.ended);
        let (message, hint) = match (ended, state.proposals.open().find(revokes_it)) {
            (Some((by, _)), _) => (
                format!(
                    "this would bring back an approval that decision {} has ended",
                    by.short()
                ),
                "reject it, and change the facts of the current approval or propose a new one",
            ),
            (None, Some(revocation)) => (
                format!(
                    "vote {} revokes this approval, and would miss the changed one",
                    revocation.id.short()
                ),
                "decide or withdraw that vote first",
            ),
            (None, None) => return Ok(()),
        };
        Err(Self {
            code: "grant.contested",
            message,
            hint,
        })
    }

    /// The revocation of one grant passes without effect once another has replaced it.
    fn end_something(state: &State, action: &Action) -> Result<(), Self> {
        let ended = revoked_grant(action).and_then(|id| state.grants.get(id)?.ended);
        let replaced = ended.filter(|(by, _)| state.grants.get(*by).is_some());
        replaced.map_or(Ok(()), |(by, _)| {
            Err(Self {
                code: "grant.contested",
                message: format!(
                    "this would stop nothing, because decision {} has replaced that approval",
                    by.short()
                ),
                hint: "propose to revoke the model or agent as a whole, or its current approval",
            })
        })
    }

    /// The action must not remove the host or its machine key, unless members with servers could elect another.
    fn keep_host(state: &State, action: &Action) -> Result<(), Self> {
        let host = state.host.node;
        let Some(member) = state.members.present(host) else {
            return Ok(());
        };
        let ends_hosting = match action {
            Action::RemoveNode { node } => *node == host,
            Action::ReplaceKey { keys } => {
                keys.node == host && keys.machine_key.is_none() && member.machine_key.is_some()
            }
            _ => false,
        };
        let (mut with_server, mut total) = (0, 0);
        for (node, other) in state.members.iter().filter(|(node, _)| *node != host) {
            total += other.weight.get();
            if has_own_server(state, node) {
                with_server += other.weight.get();
            }
        }
        // The rules themselves refuse to remove the last member.
        if !ends_hosting || total == 0 || with_server * 2 > total {
            return Ok(());
        }
        Err(Self {
            code: "host.needed",
            message: format!(
                "{} hosts the group's server, which would stop working, and the other members have too few servers to replace it",
                member.name
            ),
            hint: "another member must take over hosting first: under Members in the browser, or with `althing host stand`",
        })
    }
}

/// The grant that a proposal repeats in order to change its facts.
fn restated(state: &State, action: &Action, parameters: &Map<String, Value>) -> Option<GrantId> {
    let id = *action.grants()?.1.replaces.first()?;
    let is_same = same_again(id, state.grants.get(id)?) == *action;
    (is_same && SystemFacts::of(parameters) != SystemFacts::default()).then_some(id)
}

fn revoked_grant(action: &Action) -> Option<GrantId> {
    action.revokes()?.1.grant_id
}
