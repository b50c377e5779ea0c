//! Receipts for a freeze or revocation and the members' confirmations of it.

use std::collections::BTreeSet;

use serde::Serialize;

use super::trust::TrustView;
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::CliSession;
use althing::internal::confirmation::{COVERAGE, Outcome};
use althing::internal::stop::{StopReceipt, VerifiedStop};
use althing::receipts::ReceiptFile;
use althing::replay::{ReplaySource, UncheckedSignatures};
use althing::{Action, Checkpoint, ProposalStatus, Seconds, State};
use althing_hosting::internal::{EnforcementPoints, Receipts};
use althing_views::layout::{self, fields};
use althing_views::wording::group_audit;

const CAVEAT: &str = "This proves what the members signed, not that they told the truth.";

#[derive(Serialize)]
struct ShownStop<'a> {
    #[serde(flatten)]
    stop: &'a VerifiedStop,
    sentence: String,
    complete: bool,
    #[serde(flatten)]
    trust: TrustView,
    caveat: &'static str,
    coverage: &'static str,
}

impl CommandReport for ShownStop<'_> {
    const SCHEMA: &'static str = "althing.stop-receipt-shown/1";

    fn text(&self) -> String {
        let decision = group_audit::decision(
            &layout::bare_name(&self.stop.subject),
            self.stop.cause,
            self.stop.decided_at,
            self.stop.proposal,
            self.stop.only_grants.as_ref(),
        );

        let mut lines = vec![("decision", decision)];
        for (subject, digests) in &self.stop.artifacts {
            let weights = digests
                .iter()
                .map(|digest| format!("{digest} ({})", layout::bare_name(subject)));
            lines.extend(weights.map(|line| ("model files", line)));
        }
        lines.extend([
            ("confirmations", self.sentence.clone()),
            ("members as of", layout::time(self.stop.as_of)),
        ]);
        lines.extend(self.trust.fields());

        fields(&lines)
            .line(CAVEAT)
            .line(COVERAGE)
            .append(self.trust.caveats())
            .to_string()
    }
}

/// A receipt for the proposal that `named` identifies.
pub fn create(
    named: &str,
    checkpoint: impl FnOnce(Seconds) -> Result<Checkpoint, CliError>,
    session: &CliSession,
) -> Result<ReceiptFile, CliError> {
    let (node, authorizer) = (session.confirming_node()?, session.authorizer()?);
    // The proposal of a pending stop may not be in the ledger yet.
    let subjects = resolve::subjects(authorizer.state(), named);
    let pending = authorizer.pending().into_iter().find(|stop| {
        stop.proposal.to_string().starts_with(named) || subjects.contains(&stop.target.to_string())
    });
    let proposal = match pending {
        Some(stop) => stop.proposal,
        None => resolve::stop(authorizer.state(), named)?.id,
    };

    let stop = Receipts::of(node).await_stop(proposal)?;
    let checkpoint = checkpoint(super::ANY_AGE)?;
    let confirmations = stop.await_confirmations()?;

    // The session has just checked every signature.
    let reader = session.reader()?;
    let receipt = StopReceipt::create(
        ReplaySource::paged(reader.reader()),
        proposal,
        confirmations,
        &checkpoint,
        &UncheckedSignatures,
    )?;
    Ok(receipt.try_into()?)
}

/// Explains the confirmations that a new receipt lacks because of a later change of members or keys.
pub fn lost_confirmations(stop: &VerifiedStop, state: &State) -> Vec<String> {
    let later = state.proposals.iter().filter(|vote| {
        let end = vote.ended.as_ref();
        vote.status == ProposalStatus::Passed && end.is_some_and(|end| end.at > stop.decided_at)
    });
    let warnings = later.filter_map(|vote| {
        let (node, change) = match &vote.content.action {
            Action::RemoveNode { node } => (*node, "it has left the group"),
            Action::ReplaceKey { keys } => (keys.node, "its key has been replaced"),
            _ => return None,
        };
        let name = state.members.name_of(node);
        let mut silent = stop.members.with(Outcome::Unconfirmed);
        silent.any(|it| it.member == name).then(|| {
            format!(
                "this receipt has no confirmation from {name}, because {change} since the stop. An earlier receipt \
                 may have one, so keep it"
            )
        })
    });
    warnings.collect()
}

/// Explains the confirmations that no later receipt will have either.
pub fn impossible_confirmations(
    stop: &VerifiedStop,
    session: &CliSession,
) -> Result<Vec<String>, CliError> {
    let points = EnforcementPoints::of(session.node()?);
    let known = points.known_stops(&session.authorizer()?, &BTreeSet::from([stop.proposal]));
    let members = known.iter().flat_map(|stop| &stop.on_databases);
    let warnings = members.map(|name| {
        format!("{name} has had machines on PostgreSQL, which never confirm a stop; a later receipt won't be complete either")
    });
    Ok(warnings.collect())
}

pub fn show(stop: &VerifiedStop, trust: TrustView, output: &CliOutput) -> Result<(), CliError> {
    output.show(&ShownStop {
        sentence: stop.sentence(),
        complete: stop.is_complete(),
        trust,
        caveat: CAVEAT,
        coverage: COVERAGE,
        stop,
    })
}
