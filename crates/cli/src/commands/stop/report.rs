//! What `althing stop` prints.

use serde::Serialize;

use super::SignedStop;
use crate::error::CliError;
use crate::output::CommandReport;
use crate::session::CliSession;
use althing::authorization::Role;
use althing::internal::plan::StopMode;
use althing::rules::action::FreezeTarget;
use althing::{ProposalKind, State, Timestamp};
use althing_app::blocks::has_known_users;
use althing_app::situation::Situation;
use althing_app::status::Alert;
use althing_hosting::internal::{Plans, Replication, StopDelivery, StopSummary};
use althing_hosting::{StopProgress, StopState};
use althing_views::layout::{self, Text, bold, escaped};
use althing_views::wording::names::Names;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::words::joined;
use althing_views::wording::{owners, way_back};

#[derive(Serialize)]
struct StopReport<'a> {
    #[serde(flatten)]
    outcome: &'a StopSummary,
    plan: &'a WordedPlan,
    #[serde(skip)]
    text: Text,
}

impl CommandReport for StopReport<'_> {
    const SCHEMA: &'static str = "althing.stop/1";

    fn text(&self) -> String {
        self.text.to_string()
    }
}

impl SignedStop<'_, '_> {
    /// Prints the outcome. The stop has been sent, so nothing may fail now: if the ledger can't be read, the report
    /// only has less detail.
    pub(super) fn report(&self, outcome: &StopSummary, will_wait: bool) {
        let session = self.session;
        let plans = session.unsynced_node().ok().map(|node| Plans::of(node));
        let state = plans.and_then(|plans| plans.known_votes(session.now()).ok());
        let may_run =
            plans.and_then(|plans| plans.may_still_run(&self.plan.plan.wanted_stops()).ok());

        if !will_wait && session.source_database().is_some() && outcome.awaits_ledger {
            session.warn(&not_in_database(&outcome.subject));
        }
        for warning in &outcome.warnings {
            session.warn(&escaped(warning));
        }

        // A replica that can't deliver its vote may also have missed a grant.
        let may_run = may_run.unwrap_or(true) || outcome.awaits_ledger;
        let mut text = self.result(outcome, state.as_ref(), may_run);
        if let Some(advice) = delivery_advice(outcome, state.as_ref(), will_wait) {
            text.warning(advice);
        }
        self.output.report(&StopReport {
            outcome,
            plan: self.plan,
            text,
        });

        for warning in loose_ends(&outcome.subject, session).unwrap_or_default() {
            session.warn(&escaped(&warning));
        }
    }

    /// Whether the subject is stopped, and what to do next.
    fn result(&self, outcome: &StopSummary, state: Option<&State>, may_run: bool) -> Text {
        let mut text = Text::of(headline(outcome, state));
        if let Some(sentence) = missing_revocation(outcome) {
            text.line(escaped(&sentence));
        }
        if let Some(state) = state
            && let Some(sentence) = self.call_to_others(outcome, state)
        {
            text.line(sentence);
        }
        if outcome.stopped {
            if let Some(state) = state {
                text.append(self.way_back(&outcome.subject, state));
            }
            return text;
        }

        text.append(self.offers.commands().unwrap_or_default());
        let what = match outcome.subject {
            FreezeTarget::Everything => "a model",
            FreezeTarget::Subject(_) => "it",
        };
        let block = block_command(&outcome.subject, state);
        if may_run && has_known_users(self.session.ledger_dir()) {
            text.line(format!("To stop {what} on this installation now: {block}"));
        } else if may_run {
            text.line(format!(
                "To stop {what} now, run this where it is served: {block}"
            ));
        }
        text
    }

    /// What the members whose approvals are missing have to run, and by when. No server can vouch that they have woken.
    fn call_to_others(&self, outcome: &StopSummary, state: &State) -> Option<String> {
        let open = outcome
            .stops
            .iter()
            .filter(|stop| stop.state == StopState::Collecting)
            .filter_map(|stop| state.proposals.get(stop.proposal))
            .filter(|vote| vote.ended.is_none());
        let deadline = open.map(|vote| vote.deadline).min()?;

        let option = match self.plan.plan.intent.stop_mode() {
            Some(StopMode::Freeze) => " --freeze",
            Some(StopMode::Revoke) => " --revoke",
            Some(StopMode::Lasting) | None => "",
        };
        let argument = argument(&outcome.subject, Some(state));
        let command = format!("althing stop {argument}{option} --reason TEXT");

        // A revocation's summary has no freeze.
        let freeze_end = outcome
            .frozen_until
            .or_else(|| freeze_end(state, &outcome.subject));
        Some(match freeze_end.filter(|end| *end < deadline) {
            Some(end) => format!(
                "Call them now. Before the freeze ends on {}, they have to run: {command}",
                layout::time(end)
            ),
            None => format!(
                "Call them now. They have until {} to run: {command}",
                layout::time(deadline)
            ),
        })
    }

    /// A member who has chosen --freeze or --revoke has weighed the way back already.
    fn way_back(&self, target: &FreezeTarget, state: &State) -> Text {
        let mut text = Text::new();
        if let FreezeTarget::Subject(subject) = target
            && self.plan.plan.intent.stop_mode() == Some(StopMode::Lasting)
        {
            let names = Names::of(state).for_terminal();
            let commands = way_back::commands(&names, subject, self.session.now());
            if !commands.is_empty() {
                text.line(format!("{}:", way_back::HEADING))
                    .indented(way_back::list(&commands));
            }
        }
        text
    }
}

/// Whether the subject is stopped and, if so, by what.
fn headline(outcome: &StopSummary, state: Option<&State>) -> String {
    let sentence = bold(&escaped(&outcome.sentence));
    let name = match (&outcome.subject, state) {
        (FreezeTarget::Everything, _) if !outcome.stopped => {
            return format!("All models and agents: {sentence}");
        }
        (FreezeTarget::Everything, _) => "Everything".to_owned(),
        (FreezeTarget::Subject(subject), Some(state)) => layout::name(state, subject),
        (FreezeTarget::Subject(subject), None) => layout::bare_name(subject),
    };

    match outcome.frozen_until {
        _ if outcome.revoked => format!("{sentence} {name} is revoked."),
        Some(end) if outcome.stopped => {
            let freezes = outcome.stops.iter().filter(|stop| is_freeze(stop));
            let ids = String::from_iter(freezes.map(|it| format!(" ({})", it.proposal.short())));
            format!(
                "{sentence} {name} is frozen until {}{ids}.",
                layout::time(end)
            )
        }
        _ => sentence,
    }
}

fn is_freeze(stop: &StopProgress) -> bool {
    stop.kind == ProposalKind::EmergencyFreeze
}

/// Says who can make a freeze last, unless the headline has named the same members.
fn missing_revocation(outcome: &StopSummary) -> Option<String> {
    let mut open = outcome.stops.iter();
    let revocation = open.find(|it| !is_freeze(it) && it.state == StopState::Collecting)?;
    let needed = revocation.needed();
    if outcome.stopped {
        return Some(format!(
            "It may run again then, unless it is revoked. {needed}."
        ));
    }
    let freeze = outcome.stops.iter().find(|stop| is_freeze(stop))?;
    let takes_more = freeze.state == StopState::Collecting && freeze.needed() != needed;
    takes_more
        .then(|| format!("That would freeze it for 3 days. Revoking it takes more. {needed}."))
}

/// Says who may lack the stop, and what to do about that. Only a result with exit code 3 asks for another command.
fn delivery_advice(
    outcome: &StopSummary,
    state: Option<&State>,
    will_wait: bool,
) -> Option<String> {
    // An incomplete vote has gone far enough once the ledger has it, and a waiting command is still sending it.
    if !outcome.stopped && (will_wait || outcome.delivery == StopDelivery::Recorded) {
        return None;
    }
    let members = escaped(&joined(outcome.not_reached.iter().cloned(), "or")?);
    let block = block_command(&outcome.subject, state);
    let advice = match outcome.delivery {
        StopDelivery::Stranded if !will_wait => {
            format!("Repeat this command until it has, or ask them to run `{block}`.")
        }
        _ if !outcome.stopped => {
            "If they open a vote of their own, repeat this command to approve that too.".to_owned()
        }
        StopDelivery::Sending => {
            format!("This installation goes on sending it. Meanwhile, ask them to run `{block}`.")
        }
        _ => format!("Until it does, ask them to run `{block}`."),
    };
    Some(format!("It may not have reached {members} yet. {advice}"))
}

/// The target as `althing stop` takes it. Without the state, only the full name is certain to be unambiguous.
fn argument(target: &FreezeTarget, state: Option<&State>) -> String {
    match (target, state) {
        (FreezeTarget::Everything, _) => layout::shell_word("*"),
        (FreezeTarget::Subject(subject), Some(state)) => layout::argument(state, subject),
        (FreezeTarget::Subject(subject), None) => layout::shell_word(subject.as_str()),
    }
}

/// The command that stops the target on one machine. It takes only one name at a time.
fn block_command(target: &FreezeTarget, state: Option<&State>) -> String {
    match target {
        FreezeTarget::Everything => "althing block NAME".to_owned(),
        FreezeTarget::Subject(_) => format!("althing block {}", argument(target, state)),
    }
}

/// The warning for a stop that is not in the database yet. Machines that use the database hear of such a stop from
/// their peers only if they have a machine key.
fn not_in_database(target: &FreezeTarget) -> String {
    let what = match target {
        FreezeTarget::Everything => "their models".to_owned(),
        FreezeTarget::Subject(subject) => layout::bare_name(subject),
    };
    let block = block_command(target, None);
    format!(
        "the database does not have this stop yet, so its machines without a machine key keep running {what}. Run \
         `{block}` on each of them, and repeat this command until the stop is in the ledger."
    )
}

fn freeze_end(state: &State, target: &FreezeTarget) -> Option<Timestamp> {
    let freezes = state.grants.freezes(state.now);
    let own = freezes.filter(|(frozen, _)| [target, &FreezeTarget::Everything].contains(frozen));
    own.map(|(_, freeze)| freeze.until).max()
}

/// Returns a warning for each stopped use of the target that may still be running, and another if the replicas can't
/// fetch the stop.
fn loose_ends(target: &FreezeTarget, session: &CliSession) -> Result<Vec<String>, CliError> {
    let node = session.unsynced_node()?;
    let authorizer = node.authorizer()?;
    let situation = Situation::now(node, &authorizer).for_terminal();

    let mut stopped = situation.not_switched_off();
    stopped.retain(|stop| target.covers(&stop.stopped.subject));
    let mut warnings = Vec::from_iter(
        stopped
            .iter()
            .map(|stop| owners::unenforced(&situation.names, stop)),
    );

    if node.role() == Role::Host
        && let Some(url) = Replication::of(node).unserved_address(&situation.state)
    {
        warnings.push(Alert::ServerDown(&url).sentence(&situation.state, &situation.names, None));
    }
    Ok(warnings)
}
