//! Proposing and approving the old grants, in rounds: a delegation needs its parent's new id.

use std::sync::Arc;

use serde::Serialize;

use super::MigrateArgs;
use crate::commands::planning::sign_unasked;
use crate::commands::preview;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use althing::ledger::signing::JournaledKey;
use althing::plan::Intent;
use althing::{Action, Decision, GrantId, ProposalId, Refusal, State, Subject};
use althing_legacy::{GrantStep, History};
use althing_views::layout::escaped;

/// One old grant in the report.
#[derive(Serialize)]
pub(super) struct GrantRow {
    old_grant: GrantId,
    subject: Subject,
    status: &'static str,
    proposal_id: Option<ProposalId>,
    reason: Option<String>,
}

impl GrantRow {
    pub(super) fn of((old_grant, subject, step): (GrantId, Subject, GrantStep)) -> Self {
        let (status, proposal_id, reason) = match step {
            GrantStep::Granted(id) => ("granted", Some(id), None),
            GrantStep::Vote(id) => ("open", Some(id), None),
            GrantStep::Withheld(reason) => ("withheld", None, Some(reason)),
            GrantStep::AwaitParent => ("awaiting-parent", None, None),
            _ => ("not-proposed", None, None),
        };
        Self {
            old_grant,
            subject,
            status,
            proposal_id,
            reason,
        }
    }

    pub(super) fn is_final(&self) -> bool {
        matches!(self.status, "granted" | "withheld")
    }

    pub(super) fn cells(&self) -> [String; 4] {
        let detail = self
            .proposal_id
            .map(|id| id.short())
            .or_else(|| self.reason.clone());
        [
            self.old_grant.short(),
            self.subject.to_string(),
            self.status.to_owned(),
            detail.unwrap_or_default(),
        ]
    }
}

/// Signs proposals and ballots with the local keys until there is nothing left to sign, and returns the resulting
/// state.
pub(super) fn advance(
    args: &MigrateArgs,
    history: &History,
    session: &CliSession,
) -> Result<Arc<State>, CliError> {
    let state = session.view()?.state;
    let names = args.key_names(
        state
            .members
            .iter()
            .filter_map(|(_, member)| member.voting_key()),
        session,
    )?;
    if names.is_empty() {
        return Ok(state);
    }

    let mut keys = names
        .iter()
        .map(|name| session.signer(name))
        .collect::<Result<Vec<_>, _>>()?;
    session.writable_node()?;

    loop {
        let mut signed = 0;
        for key in &mut keys {
            signed += round(args, history, key, session)?;
        }
        if signed == 0 {
            return Ok(session.view()?.state);
        }
    }
}

/// Signs every proposal and ballot that one member can sign at this point, and returns how many were recorded.
fn round(
    args: &MigrateArgs,
    history: &History,
    key: &mut JournaledKey,
    session: &CliSession,
) -> Result<usize, CliError> {
    let recorded = session.view()?.state;
    let now = session.signing_time()?.max(recorded.now);
    let state = recorded.settled(now);
    let member = key.member(&state)?;

    let (mut steps, mut shown) = (Vec::new(), String::new());
    for (_, _, step) in history.plan(&state, now.max(history.time()))? {
        let (verb, action): (_, &Action) = match &step {
            GrantStep::Propose(draft) => ("proposes", &draft.action),
            GrantStep::Vote(id) if args.approve => {
                // A member's own vote is never overridden.
                let awaited = state.proposals.get(*id).filter(|proposal| {
                    proposal
                        .electorate
                        .get(&member)
                        .is_some_and(|elector| elector.vote.is_none())
                });
                let Some(proposal) = awaited else { continue };
                ("approves", &proposal.content.action)
            }
            _ => continue,
        };
        shown += &preview::text(
            &format!("{} {verb}:", state.members.name_of(member)),
            action,
            &state,
        );
        steps.push(step);
    }

    if !steps.is_empty() {
        session.confirm(&shown)?;
    }

    let (mut signed, mut is_over_budget) = (0, false);
    for step in steps {
        let intent = match step {
            GrantStep::Propose(draft) if !is_over_budget => Intent::propose(*draft),
            GrantStep::Vote(id) => Intent::vote(id, Decision::Approve, Default::default()),
            _ => continue,
        };
        match sign_unasked(key, intent, session) {
            Ok(committed) => signed += usize::from(!committed.entries.is_empty()),
            Err(error) if error.code == (Refusal::BudgetSpent { node: member }).code() => {
                is_over_budget = true
            }
            Err(error) if error.exit == ExitReason::Refused => {
                session.warn(&escaped(&format!("a grant was skipped: {}", error.message)))
            }
            Err(error) => return Err(error),
        }
    }

    if is_over_budget {
        session.warn("a member has used today's statement budget; another member can continue, or repeat this tomorrow");
    }
    Ok(signed)
}
