//! The signing flow in a terminal: prepare a plan, show it, ask for confirmation, and commit it.

use clap::Args;
use serde::Serialize;

use super::offers::Offers;
use super::signing::{SigningArgs, StatementReport};
use super::stop::follow_up::pursue_vote;
use super::stop::waiting::{Wait, Waited};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file;
use althing::internal::plan::Wish;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::values::label::Prose;
use althing::{Action, Command, NodeId, ProposalKind, State};
use althing_app::Access;
use althing_app::invitations::Invitations;
use althing_app::situation::Situation;
use althing_hosting::Committed;
use althing_hosting::internal::Plans;
use althing_hosting::internal::codes;
use althing_views::layout::{self, Text, escaped};
use althing_views::model::stopped_work::{LedgerOnly, WorkInUse};
use althing_views::terminal::{self, Needs};
use althing_views::wording::names::Names;
use althing_views::wording::offers::deed;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::words::capitalized;

/// The options of a command that can show its plan without signing.
#[derive(Debug, Args)]
pub struct PlanArgs {
    /// Show what this would do, and sign nothing.
    #[arg(long, conflicts_with = "out")]
    dry_run: bool,
    #[command(flatten)]
    signing: SigningArgs,
}

/// A plan as the member sees it.
#[derive(Serialize)]
struct ShownPlan {
    plan: WordedPlan,
    #[serde(skip)]
    text: Text,
}

impl CommandReport for ShownPlan {
    const SCHEMA: &'static str = "althing.plan/1";

    fn text(&self) -> String {
        format!("{}\nNothing was signed.\n", self.text)
    }
}

impl ShownPlan {
    fn of(plan: &Plan, session: &CliSession, needs: Needs) -> Result<Self, CliError> {
        let state = present_state(session)?;
        let names = Invitations::new(session.ledger_dir(), &state, plan.at).names();
        let worded = WordedPlan::of(plan, &state, &names, &LedgerOnly);
        let names = names.for_terminal();
        let text = |work: &dyn WorkInUse| terminal::plan(plan, &state, &names, needs, work);

        // Finding the work in use reads the leases and the records, and an urgent stop must not wait for that.
        let is_read = needs == Needs::Shown || session.has_shown();
        let text = if is_read && !is_urgent(plan) {
            let node = session.node()?;
            let authorizer = node.authorizer()?;
            let situation = Situation::now(node, &authorizer)
                .for_terminal()
                .with_shared_use();
            text(&situation.work_in_use(Access::Own))
        } else {
            text(&LedgerOnly)
        };
        Ok(Self { plan: worded, text })
    }
}

fn is_urgent(plan: &Plan) -> bool {
    let mut kinds = plan.steps.iter().map(|step| step.action.kind());
    plan.intent.is_stop() || kinds.any(|kind| kind == ProposalKind::EmergencyFreeze)
}

/// The state in which names are looked up.
pub fn present_state(session: &CliSession) -> Result<State, CliError> {
    let mut state = Plans::of(session.node()?).known_votes(session.now())?;
    // Previews and renewals are about today, however long ago the last entry was.
    state.now = state.now.max(session.now());
    Ok(state)
}

impl PlanArgs {
    /// As [`sign`], unless this is a dry run.
    pub fn run(
        &self,
        session: &CliSession,
        output: &CliOutput,
        intent: &dyn Fn(&State) -> Result<Intent, CliError>,
    ) -> Result<ExitReason, CliError> {
        if self.dry_run {
            let key_name = self.signing.key_name(session)?;
            let intent = repeatable(intent(&present_state(session)?)?, session);
            return dry_run(&key_name, &intent, session, output);
        }
        sign(&self.signing, session, output, intent)
    }

    pub const fn is_for_file(&self) -> bool {
        self.signing.out.is_some()
    }
}

/// Makes an intent safe to repeat.
fn repeatable(mut intent: Intent, session: &CliSession) -> Intent {
    intent.is_confirmed = session.confirms();
    intent.unless_repeated()
}

fn prepare(member: NodeId, intent: &Intent, session: &CliSession) -> Result<Plan, CliError> {
    let mut error = match session.node()?.prepare(member, intent) {
        Ok(plan) => return Ok(plan),
        Err(error) => CliError::from(error),
    };

    // The rules' refusal does not say which limit is at fault.
    if error.code == codes::GRANT_SCOPE
        && let Wish::Propose { draft, .. } = &intent.wish
        && let Action::Delegation { parent, terms } = &draft.action
        && let Some(grant) = present_state(session)?.grants.get(*parent)
    {
        error.message = format!(
            "the delegation is wider than grant {}, which is limited to {}",
            parent.short(),
            layout::scope(&grant.terms.scope.exceeded_by(&terms.scope))
        );
        error = error.hint("repeat or narrow those limits with --scope");
    }
    Err(error)
}

/// Shows a plan. It needs no passphrase.
pub fn dry_run(
    key_name: &str,
    intent: &Intent,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let node = session.node()?;
    let public = session.public_key(key_name)?;
    let member = match present_state(session)?.members.with_key(&public.key) {
        Some((member, _)) => member,
        // This fails, with an error that explains why the key does not belong to a member.
        None => Plans::of(node).member_of(&session.signer(key_name)?)?,
    };

    output.show(&ShownPlan::of(
        &prepare(member, intent, session)?,
        session,
        Needs::Shown,
    )?)?;
    Ok(ExitReason::Ok)
}

/// Shows the plan for an intent, and returns it once the member has agreed to it.
pub fn agree(
    key: &JournaledKey,
    intent: &Intent,
    session: &CliSession,
) -> Result<WordedPlan, CliError> {
    let node = session.node()?;
    let asks = session.confirms();
    let plan = prepare(Plans::of(node).member_of(key)?, intent, session)?;
    let shown = ShownPlan::of(&plan, session, Needs::LeftToResult)?;
    let signs_something = plan.all_steps().any(|step| step.draft.is_some());
    if !session.has_shown() || !signs_something {
        let warnings = shown.plan.warnings.iter().map(|warning| &warning.text);
        for warning in warnings.chain(shown.plan.hints()) {
            session.warn(&escaped(warning));
        }
        return Ok(shown.plan);
    }

    let text = format!("{}\n", shown.text);
    // A revocation comes after its freeze, and does more.
    match plan.steps.last() {
        Some(stop) if plan.opposing_vote().is_some() => {
            let state = present_state(session)?;
            let deed = deed(&Names::of(&state).for_terminal(), &stop.action);
            session.confirm_warily(&text, &format!("{}?", capitalized(&escaped(&deed))))?;
        }
        _ => session.confirm(&text)?,
    }
    if asks {
        // The result is a paragraph of its own.
        anstream::eprintln!();
    }
    // Others may have voted while the member was reading, so sync again. A stop is urgent and skips this.
    if asks && !intent.is_stop() {
        session.sync_again()?;
    }
    Ok(shown.plan)
}

/// Retries `attempt` whenever the plan has changed between preparing and signing it.
fn until_unchanged<T>(
    session: &CliSession,
    mut attempt: impl FnMut() -> Result<T, CliError>,
) -> Result<T, CliError> {
    loop {
        match attempt() {
            Err(error) if error.code == codes::PLAN_CHANGED => session.warn(&error.message),
            outcome => return outcome,
        }
    }
}

/// Shows an intent's plan, and commits it or writes its statement to a file.
pub fn sign(
    signing: &SigningArgs,
    session: &CliSession,
    output: &CliOutput,
    intent: &dyn Fn(&State) -> Result<Intent, CliError>,
) -> Result<ExitReason, CliError> {
    let mut key = session.signer(&signing.key_name(session)?)?;
    let node = signing.node(session)?;
    let state = present_state(session)?;
    // Check membership first, because other errors are irrelevant to someone who can't sign.
    key.member(&state)?;

    let mut intent = repeatable(resolve(intent, &state, session)?, session);
    intent.is_for_file = signing.out.is_some();
    if let Some(path) = &signing.out {
        let plan = until_unchanged(session, || {
            let agreed = agree(&key, &intent, session)?;
            Ok(Plans::of(node).renew(&key, &agreed.plan)?)
        })?;
        if let Some(statement) = Plans::of(node).sign(&mut key, &plan)?.first() {
            statement_file::write(path, statement, output)?;
        }
        return Ok(ExitReason::Ok);
    }

    let known = session.view()?.head.seq;
    let (agreed, mut committed, has_given_up) = until_unchanged(session, || {
        let agreed = agree(&key, &intent, session)?;
        let waited = commit(&mut key, &agreed.plan, session)?;
        Ok((agreed, waited.result?, waited.was_ended))
    })?;

    // A stop counts even if it is only kept, so the offers follow either result.
    let mut offers = Offers::after(&agreed.plan, Prose::default(), session, output);
    let is_kept_stop = committed.kept.is_some() && !agreed.plan.wanted_stops().is_empty();
    if is_kept_stop && session.confirms() && !has_given_up {
        pursue_vote(
            &agreed,
            &committed.statements,
            &mut key,
            &mut offers,
            session,
            output,
        )?;
        Plans::of(node).update_kept(known, &mut committed)?;
    }
    let has_offers = !committed.other_stops.is_empty();
    let mut reported = recorded(committed, session)
        .and_then(|committed| report(agreed, committed, session, output));
    if has_offers && !output.is_json() {
        offers.ask(&mut key)?;
        output.say(&offers.commands()?.to_string());
    }
    if offers.has_passed_one()
        && let Err(kept) = &mut reported
    {
        // They describe the time before the offer.
        kept.causes.clear();
    }
    reported
}

/// Looks up what the member has named. A replica that could not sync may lack it, so a slow host first gets more time.
fn resolve(
    intent: &dyn Fn(&State) -> Result<Intent, CliError>,
    state: &State,
    session: &CliSession,
) -> Result<Intent, CliError> {
    let found = intent(state);
    let may_be_missed = match found.as_ref().map(|intent| &intent.wish) {
        // Without an open vote, a name selects the last one that has ended.
        Ok(Wish::Vote { proposal, .. }) => {
            let vote = state.proposals.get(*proposal);
            vote.is_some_and(|vote| vote.ended.is_some())
        }
        Ok(_) => false,
        Err(error) => error.code.ends_with(".unknown"),
    };

    let plans = Plans::of(session.node()?);
    if may_be_missed
        && session.trouble().is_some()
        && plans.may_have_missed_entries()
        && Wait::SlowHost
            .run(session, || plans.catch_up_patiently())?
            .result
    {
        return intent(&present_state(session)?);
    }
    found
}

/// Commits a plan. If it approves a stop, a terminal shows how the delivery goes.
fn commit(
    key: &mut JournaledKey,
    plan: &Plan,
    session: &CliSession,
) -> Result<Waited<Result<Committed, CliError>>, CliError> {
    if plan.wanted_stops().is_empty() {
        return Ok(Waited {
            result: session.commit(key, plan),
            was_ended: false,
        });
    }
    Wait::Delivery(plan).run(session, || session.commit(key, plan))
}

fn report(
    agreed: WordedPlan,
    committed: Committed,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let state = session.view()?.state;
    let mut statements = committed.statements.iter();
    let ballot = statements.find(|command| matches!(command, Command::Vote(_)));
    let report = match ballot.or(committed.statements.first()) {
        Some(statement) => StatementReport::of(&state, statement, &committed.entries)?,
        None => StatementReport::repeated(&state.settled(agreed.plan.at), &agreed.plan),
    };
    output.report(&report.with_plan(agreed, committed));
    Ok(ExitReason::Ok)
}

/// Prepares and commits in one step, for a command that has shown a summary of its own.
pub fn sign_unasked(
    key: &mut JournaledKey,
    mut intent: Intent,
    session: &CliSession,
) -> Result<Committed, CliError> {
    let node = session.node()?;
    // The command has chosen what to approve by rules of its own.
    intent.is_confirmed = true;
    let intent = intent.unless_repeated();
    until_unchanged(session, || {
        let plan = node.prepare(Plans::of(node).member_of(key)?, &intent)?;
        recorded(session.commit(key, &plan)?, session)
    })
}

/// Fails if the statements are only queued for the host, so that a script does not mistake them for recorded ones.
fn recorded(mut committed: Committed, session: &CliSession) -> Result<Committed, CliError> {
    let Some(error) = committed.kept.take() else {
        return Ok(committed);
    };
    let mut failure = session.not_recorded(error, &committed.statements);
    failure
        .causes
        .extend(committed.also_signed.iter().map(ToString::to_string));
    Err(failure
        .detail("also_signed", serde_json::json!(committed.also_signed))
        .detail("other_stops", serde_json::json!(committed.other_stops)))
}
