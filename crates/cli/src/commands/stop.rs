//! `althing stop`: stop a model or agent for the whole group.

use clap::Args;
use serde::Serialize;

use super::preview;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bold, dim, escaped};
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::grants::CheckReason;
use althing::values::label::Prose;
use althing::{Action, GrantKind, ProposalStatus, Seconds, State, Subject, SubjectName, Timestamp};
use althing_hosting::internal::{StopProgress, StopState, SyncOptions};

/// Arguments of `stop`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing stop triage --reason 'Wrong dosages, incident 4711'
  althing stop triage --revoke --reason 'Withdrawn by its maker'

This approves the open freeze, or proposes one and approves it. It works while the host is down.
Exit code 0 means stopped, and 3 that more members have to run the same command."
))]
pub struct StopArgs {
    /// The model or agent.
    subject: SubjectName,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(long, value_name = "TEXT")]
    reason: Prose,
    /// Revoke all its grants, instead of freezing it for three days.
    #[arg(long)]
    revoke: bool,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

#[derive(Serialize)]
struct StopOutcome {
    subject: Subject,
    stopped: bool,
    sentence: String,
    /// When the last freeze that covers the subject ends.
    frozen_until: Option<Timestamp>,
    stops: Vec<StopProgress>,
    #[serde(skip)]
    not_reached: Vec<String>,
}

impl CommandReport for StopOutcome {
    const SCHEMA: &'static str = "althing.stop/1";

    fn text(&self) -> String {
        let mut text = format!("{}\n", bold(&escaped(&self.sentence)));
        if let Some(end) = self.frozen_until {
            text += &format!(
                "It is frozen until {} UTC; --revoke ends its grants.\n",
                althing_views::text::time(end)
            );
        }
        for stop in &self.stops {
            text += &dim(&format!(
                "{} {} of {}",
                stop.proposal.short(),
                stop.kind,
                self.subject
            ));
            text.push('\n');
        }
        if !self.not_reached.is_empty() {
            text += &format!(
                "It may not have reached {} yet. Repeat this command until it has, or ask them to run `althing block`.\n",
                escaped(&self.not_reached.join(", "))
            );
        }
        text
    }
}

/// What is left to decide for `subject` to be stopped.
fn actions(
    (named_kind, subject): (GrantKind, &Subject),
    revoke: bool,
    state: &State,
    now: Timestamp,
) -> Vec<Action> {
    if !revoke {
        let freeze = Action::EmergencyFreeze {
            target: FreezeTarget::Subject(subject.clone()),
            duration_seconds: Seconds::days(3),
        };
        return Vec::from_iter((!state.grants.is_frozen(subject, now)).then_some(freeze));
    }
    let terms = || RevocationTerms {
        grant_id: None,
        subject: subject.clone(),
    };
    let revocations = [
        (GrantKind::Model, Action::RevokeModel(terms())),
        (GrantKind::Agent, Action::RevokeAgent(terms())),
        (GrantKind::Delegation, Action::RevokeDelegation(terms())),
    ];
    // An open vote would undo the stop by passing later, unless a revocation of its own kind supersedes it.
    let is_proposed = |kind| {
        let mut proposed = state
            .proposals
            .open()
            .filter_map(|vote| vote.content.action.grants());
        proposed.any(|(proposed, terms)| proposed == kind && terms.subject == *subject)
    };
    // This replica may have missed the grant, and a revoked spelling stops a model that is granted under another.
    let is_unknown =
        !was_granted(subject, state) && !GrantKind::ALL.iter().copied().any(is_proposed);
    let has_passed = |action: &Action| {
        let mut votes = state.proposals.iter();
        votes.any(|vote| vote.status == ProposalStatus::Passed && vote.content.action == *action)
    };
    let held = revocations.into_iter().filter(|(kind, action)| {
        state.grants.standing(*kind, subject).next().is_some()
            || is_proposed(*kind)
            || is_unknown && *kind == named_kind && !has_passed(action)
    });
    held.map(|(_, action)| action).collect()
}

fn was_granted(subject: &Subject, state: &State) -> bool {
    let mut kinds = GrantKind::ALL.iter();
    kinds.any(|kind| !state.grants.of(*kind, subject).is_empty())
}

/// Runs `althing stop`.
pub fn run(
    stop: &StopArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_online()?;
    let mut key = session.signer(&session.key_name(stop.signer.as_deref())?)?;
    session.sync_once(SyncOptions {
        is_brief: true,
        asks_everyone: true,
    })?;
    let node = session.node()?;
    let (now, recorded) = (node.stop_time()?, session.view()?.state);
    let resolved = stop.subject.resolve(&recorded);
    let (kind, subject) =
        resolved.map_err(|error| CliError::usage(error.code(), error.to_string()))?;
    // A mistyped name would pass and stop nothing.
    if !was_granted(&subject, &recorded) {
        session.warn(&format!(
            "no {kind} {subject} has ever had a grant; check the spelling"
        ));
    }
    let mut stops = Vec::new();
    for action in actions((kind, &subject), stop.revoke, &recorded, now) {
        let state = node.signing_state(now)?;
        let open = node.stop_to_join(&state, &action, Some(key.member(&state)?));
        let shown = open.map_or(&action, |open| &open.content.action);
        session.confirm(&match stop.revoke {
            // The usual warning, that a grant of another kind survives, doesn't hold here.
            true => preview::with_warning("You approve this:", shown, &state, None),
            false => preview::text("You approve this:", shown, &state),
        })?;
        let title = format!(
            "{} {:.240}",
            if stop.revoke { "Revoke" } else { "Freeze" },
            subject.as_str()
        );
        let draft = ProposalDraft {
            action,
            title: title
                .parse()
                .map_err(|error| CliError::usage("usage", format!("{error}")))?,
            description: stop.reason.clone(),
            parameters: serde_json::Map::new(),
        };
        let (proposal, commands) =
            node.sign_stop(&mut key, draft, stop.reason.clone(), &state, now)?;
        let failure = (!commands.is_empty())
            .then(|| node.submit(&commands).err())
            .flatten();
        approve_identical(&mut key, session);
        let is_carried = |stop: &StopProgress| {
            node.report().is_ok_and(|report| {
                report
                    .pending_stops
                    .iter()
                    .any(|pending| pending.proposal == stop.proposal)
            })
        };
        match (node.stop_progress(&proposal), failure) {
            (Some(progress), None) => stops.push(progress),
            (Some(progress), Some(error)) if error.is_kept() || is_carried(&progress) => {
                stops.push(progress)
            }
            (_, Some(error)) => return Err(error.into()),
            // An identical stop has passed in its place, or the vote has ended.
            (None, None) => {}
        }
    }
    let outcome = outcome((kind, subject), stop.revoke, stops, session)?;
    output.report(&outcome);
    Ok(super::check::exit(outcome.stopped))
}

fn outcome(
    (kind, subject): (GrantKind, Subject),
    revoke: bool,
    mut stops: Vec<StopProgress>,
    session: &CliSession,
) -> Result<StopOutcome, CliError> {
    let (report, authorizer) = (session.node()?.report()?, session.authorizer()?);
    let left = actions(
        (kind, &subject),
        revoke,
        &authorizer.view().state,
        authorizer.now().max(authorizer.view().state.now),
    );
    // An identical stop may have been completed instead of the one that was signed first.
    for stop in stops
        .iter_mut()
        .filter(|stop| stop.state == StopState::Collecting)
    {
        let mut complete = report
            .pending_stops
            .iter()
            .filter(|other| other.state == StopState::Pending);
        if let Some(twin) =
            complete.find(|other| (other.kind, &other.subject) == (stop.kind, &stop.subject))
        {
            *stop = twin.clone();
        }
    }
    stops.retain(|stop| {
        stop.state == StopState::Recorded || left.iter().any(|action| action.kind() == stop.kind)
    });
    let is_covered = |action: &Action| {
        stops
            .iter()
            .any(|stop| stop.kind == action.kind() && stop.state != StopState::Collecting)
    };
    let stopped = left.iter().all(is_covered);
    let least = stops.iter().min_by_key(|stop| stop.state);
    let sentence = match least {
        None if left.is_empty() && authorizer.health().problem().is_some() => {
            "Stopped as of this replica's last sync, so nothing was signed. Run this command again when it can sync.".to_owned()
        }
        _ if left.is_empty() => "Stopped and recorded.".to_owned(),
        Some(least) if stopped || least.state == StopState::Collecting => least.to_string(),
        _ => "Not stopped: the vote has ended. Run this command again.".to_owned(),
    };
    let is_unrecorded = !report.pending_stops.is_empty() && !left.is_empty();
    // What a command records on the host stays there if neither the host's server nor a peer is up.
    let is_host = session.node()?.is_host();
    let state = authorizer.state();
    let recorded = state
        .grants
        .freezes(authorizer.now().max(state.now))
        .map(|(target, freeze)| (target.clone(), Some(freeze.until)));
    let pending = authorizer
        .pending()
        .into_iter()
        .filter(|stop| stop.reason == CheckReason::Frozen)
        .map(|stop| (stop.target, stop.until));
    let ends = recorded
        .chain(pending)
        .filter(|(target, _)| !revoke && target.covers(&subject));
    let node = session.node()?;
    let not_reached = match is_unrecorded.then(|| node.cluster_status()).flatten() {
        Some(Ok(cluster)) => cluster.quorum.missing,
        Some(Err(_)) => vec!["the other members".to_owned()],
        None => report
            .reach
            .filter(|reach| is_unrecorded || is_host && !reach.problems.is_empty())
            .map(|reach| reach.not_reached)
            .unwrap_or_default(),
    };
    Ok(StopOutcome {
        frozen_until: ends.filter_map(|(_, end)| end).max(),
        not_reached,
        subject,
        stopped,
        sentence,
        stops,
    })
}

/// Extends the member's approval of a stop to identical ones, so that the approvals are not split between them.
pub fn approve_identical(key: &mut JournaledKey, session: &CliSession) {
    match session
        .node()
        .and_then(|node| Ok(node.sign_identical_stops(key)?))
    {
        Ok(signed) => {
            for id in signed {
                session.warn(&format!(
                    "you also approved {}, which is identical to a stop that you approved",
                    id.short()
                ));
            }
        }
        Err(error) => session.warn(&escaped(&format!(
            "an identical stop was not approved: {}",
            error.message
        ))),
    }
}

/// As [`approve_identical`], for every member whose voting key is here and needs no passphrase.
pub fn approve_identical_unasked(session: &CliSession) -> Result<(), CliError> {
    let (node, keys, state) = (session.node()?, session.keys(), session.view()?.state);
    for stored in keys.list().unwrap_or_default() {
        let member = state.members.with_key(&stored.export.key);
        if member.is_some_and(|(member, _)| !node.unsigned_stops(member).is_empty())
            && let Ok(key) = keys.load(&stored.name, || Ok(None))
            && let Ok(journal) = keys.open_journal(key.public_key())
        {
            approve_identical(&mut JournaledKey { key, journal }, session);
        }
    }
    Ok(())
}
