//! `althing check`: check whether a model or agent is allowed, against the local ledger, a server or a receipt.

pub mod receipt_args;
mod remote;

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use super::proposal::decided;
use super::receipt::{self, trust::TrustView};
use crate::artifact::{self, FilesDenial};
use crate::enforcement::check_result::CheckResult;
use crate::enforcement::server::{server_url, token_without_server};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::options::{each_pair, parse_ledger};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::verdict::{ExplainedVerdict, hint_to_state};
use althing::SubjectName;
use althing::artifacts::Artifact;
use althing::authorization::Question;
use althing::internal::artifacts::{ApprovedFiles, Mismatch};
use althing::ledger::Moment;
use althing::receipts::{Caveat, NoAnswer, ReceiptQuestion};
use althing::rules::grants::CheckReason;
use althing::rules::kind::GrantKind;
use althing::values::id::{LedgerId, Subject};
use althing::values::scope::Context;
use althing::values::time::Seconds;
use althing_hosting::internal::SyncOptions;
use althing_views::answer::AnswerView;
use althing_views::authorizations::{CheckView, GrantView};
use althing_views::layout::{self, Text, bold, escaped, fields};
use althing_views::model::standing::votes_to_allow;
use althing_views::moment::MomentViews as _;
use althing_views::terminal::{self, Detail};
use althing_views::why::WhyView;
use althing_views::{SettledState, View, text};

/// The default of `--max-age`.
const MAX_AGE: &str = "1d";

/// Arguments of `check`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing check triage --context environment=prod
  althing check triage --context environment=prod --artifact ./triage-1.2
  althing check triage --why
  althing check triage --kind model --receipt receipt.json \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223

Exit code 0 means allowed and 3 means denied. Any other code means that the answer is
unavailable: treat it as a denial.

If ALTHING_URL is set and --ledger is not given, that server is asked, with ALTHING_TOKEN.

--receipt verifies a grant offline. The receipt must lead from the founders of --group, or from
those listed in --members, to the members who signed it."
))]
pub struct CheckArgs {
    /// The model or agent.
    #[arg(value_parser = crate::resolve::shown_name)]
    subject: SubjectName,
    /// model, agent or delegation. [default: as `run` decides, with an agent's delegations]
    #[arg(long)]
    kind: Option<GrantKind>,
    /// The context of the action, trusted as you supply it. Repeatable.
    #[arg(long, alias = "scope", value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// The model's files, or their digest: only the approved ones are allowed.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Option<String>,
    /// Show where the answer comes from: the grants, who decided them, and how everybody voted.
    #[arg(long, conflicts_with = "receipt")]
    why: bool,
    #[command(flatten)]
    past: PastArgs,
    /// Check against this receipt instead of a ledger; standard input for '-'.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["at", "as_known_at"])]
    receipt: Option<PathBuf>,
    /// The maximum age of the receipt: 15m, 12h, 30d.
    #[arg(
        long,
        value_name = "DURATION",
        default_value = MAX_AGE,
        requires = "receipt"
    )]
    max_age: Seconds,
    /// Trust only the ledger with this id. [default: that of an installation that you have used]
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger)]
    group: Option<LedgerId>,
    /// Trust these members instead, from a file of `althing receipt members`.
    #[arg(
        long,
        value_name = "FILE",
        requires = "receipt",
        conflicts_with = "group"
    )]
    members: Option<PathBuf>,
    /// Read the token for ALTHING_URL from this file.
    #[arg(long, value_name = "FILE", conflicts_with = "receipt")]
    token_file: Option<PathBuf>,
}

impl CheckArgs {
    /// The server that answers this check, if one does.
    pub fn server(&self) -> Option<String> {
        if self.receipt.is_some() || remote::local_option().is_some() {
            return None;
        }
        server_url()
    }
}

/// Builds a check's context from the `KEY=VALUE` pairs on the command line and the model's files.
///
/// # Errors
/// `check.context` if a pair is not a valid context entry.
pub fn context_of(pairs: &[String], artifact: Option<&str>) -> Result<Context, CliError> {
    context_and_files(pairs, artifact).map(|(context, _)| context)
}

/// Like [`context_of`], but also returns the files, so that a denial can be explained.
pub fn context_and_files(
    pairs: &[String],
    artifact: Option<&str>,
) -> Result<(Context, Option<Artifact>), CliError> {
    let mut context = Context::default();
    each_pair("check.context", "--context", pairs, |key, value| {
        context.set(key, value)
    })?;

    let artifact = artifact.map(artifact::read).transpose()?;
    if let Some(artifact) = &artifact {
        let set = artifact.add_to_context(&mut context);
        set.map_err(|error| CliError::usage("check.context", error.to_string()))?;
    }
    Ok((context, artifact))
}

/// An answer, and how the files differ from the approved ones.
#[derive(Serialize)]
struct CheckReport<'a, A> {
    #[serde(flatten)]
    answer: A,
    #[serde(skip_serializing_if = "Option::is_none")]
    file_mismatch: Option<&'a Mismatch>,
    #[serde(skip)]
    text: Text,
}

impl<A: View> CommandReport for CheckReport<'_, A> {
    const SCHEMA: &'static str = A::SCHEMA;

    fn text(&self) -> String {
        self.text.to_string()
    }
}

fn report(
    answer: impl View,
    decision: &CheckResult,
    files: &FilesDenial,
    text: Text,
    output: &CliOutput,
) {
    // The JSON output reports a file mismatch only if the grant that the answer names differs in its files.
    let file_mismatch = if decision.outside.contains("artifact") {
        files.mismatch.as_ref()
    } else {
        None
    };
    output.report(&CheckReport {
        answer,
        file_mismatch,
        text,
    });
}

/// Lists the decisions behind an answer: the freezes, the allowing grant, or else every grant, with ended ones last.
fn origins(why: &WhyView, state: &SettledState<'_>) -> Text {
    let mut text = Text::new();
    for freeze in &why.freezes {
        text.gap().append(decided("Frozen by", state, freeze.by));
    }

    let mut origins = Vec::from_iter(&why.grants);
    match why.check.reason {
        CheckReason::Frozen => return text,
        CheckReason::Granted => origins.retain(|it| Some(it.grant.id) == why.check.grant),
        _ => {}
    }
    origins.sort_by_key(|origin| {
        let GrantView {
            status, ended_by, ..
        } = origin.grant;
        matches!(status, CheckReason::Revoked | CheckReason::Expired) || ended_by.is_some()
    });

    let terms = |grant: &GrantView| match state.proposals.get(grant.id) {
        Some(vote) => Text::of(terminal::effect_of(state, vote, Detail::Full)),
        None => Text::of(layout::grant(state, &grant.terms)),
    };
    for origin in origins {
        let id = bold(&layout::id(state, origin.grant.id));
        text.gap()
            .hanging(format!("Grant {id}  "), terms(&origin.grant));
        text.gap()
            .append(decided("Given by", state, origin.grant.id));
        if let Some(id) = origin.grant.ended_by {
            let mut label = "Ended by";
            if let Some(expiry) = origin.grant.earlier_expiry() {
                text.gap()
                    .line(format!("Expired on {}.", layout::time(expiry)));
                label = "Later also ended by";
            }
            text.gap().append(decided(label, state, id));
        }
        for parent in &origin.parents {
            let id = layout::id(state, parent.id);
            text.gap().line(format!("Delegated from grant {id}:"));
            text.indented(terms(parent));
        }
    }
    text
}

/// The result of a check against a receipt: the usual answer, plus the signers and trust anchor that it relies on.
#[derive(Serialize)]
struct ReceiptAnswer {
    #[serde(flatten)]
    check: CheckView,
    #[serde(flatten)]
    trust: TrustView,
}

impl View for ReceiptAnswer {
    const SCHEMA: &'static str = CheckView::SCHEMA;
}

/// Runs `althing check`.
pub fn run(
    asked: &CheckArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let (context, artifact) = context_and_files(&asked.context, asked.artifact.as_deref())?;
    if let Some(file) = &asked.receipt {
        let answer = ask_receipt(asked, file, &context, session)?;
        let decision = CheckResult::from(&answer.check);
        let files = FilesDenial::default();
        let mut text = ExplainedVerdict::new(&decision, &context, None, &files).text(Text::new());
        text.append(fields(&answer.trust.fields()));
        text.append(answer.trust.caveats());
        report(answer, &decision, &files, text, output);
        return Ok(exit(decision.allowed));
    }

    if let Some(url) = asked.server() {
        return remote::check(asked, &url, &context, artifact.as_ref(), session, output);
    }
    if let Some(option) = server_url().and(remote::local_option()) {
        session.warn(&format!(
            "ALTHING_URL is ignored, because {option} needs a local ledger"
        ));
    }
    if asked.token_file.is_some() {
        return Err(token_without_server());
    }

    let found = moment(asked.past, asked.group, session)?;
    let (kind, subject) = match asked.kind {
        Some(kind) => (kind, asked.subject.subject(kind)),
        None => asked
            .subject
            .actor(&found.current)
            .map_err(althing_hosting::NodeError::from)?,
    };

    let question = Question::new(kind, &subject, &context);
    let answer = ask(
        asked.kind.map_or(question.with_delegations(), |_| question),
        &found,
        session,
    )?;
    let exit = exit(answer.allowed);

    // Compare the files whichever part of the context caused the denial: another of the subject's grants may differ in
    // its files, even if the grant that the answer names does not.
    let mut denial = FilesDenial::default();
    if let Some(artifact) = &artifact
        && !answer.outside.is_empty()
    {
        let approved =
            ApprovedFiles::instead_of(&found.current, answer.kind, &subject, &context, answer.at);
        denial = FilesDenial::of(artifact, &approved);
    }

    let state = found.settled();
    let decision = CheckResult::from(&answer);
    let verdict = ExplainedVerdict::new(&decision, &context, Some(&state), &denial);
    let restated = verdict.restated(&asked.subject, &asked.context, asked.artifact.as_deref());
    let hint = restated.map(|arguments| hint_to_state(&format!("althing check {arguments}")));
    let mut text = verdict.text(hint.unwrap_or_default());

    if asked.why {
        let answered = Question::new(answer.kind, &subject, &context);
        for vote in votes_to_allow(&state, answered, answer.reason) {
            text.gap().append(decided("Asked for in", &state, vote.id));
        }
        let why = answer.why(&state);
        text.append(origins(&why, &state));
        report(why, &decision, &denial, text, output);
    } else {
        report(answer, &decision, &denial, text, output);
    }
    Ok(exit)
}

/// Returns the state to check against. A check of the present first syncs, but waits only briefly for the host.
fn moment(
    past: PastArgs,
    group: Option<LedgerId>,
    session: &CliSession,
) -> Result<Moment, CliError> {
    if !past.is_given() {
        session.sync_once(SyncOptions::CHECK)?;
    }
    let found = session.state(past)?;
    if let Some(group) = group.filter(|group| *group != found.state.ledger) {
        let message = format!("expected the ledger {group}, found {}", found.state.ledger);
        return Err(CliError::new(ExitReason::Mismatch, "ledger.other", message));
    }
    Ok(found)
}

/// Returns the ledger's answer, and prints a warning if the installation is not healthy.
fn ask(
    question: Question<'_>,
    found: &Moment,
    session: &CliSession,
) -> Result<AnswerView, CliError> {
    let answer = found.authorize(question)?;
    let warning = found
        .authorizer()
        .and_then(|(authorizer, _)| authorizer.health().warning());
    // A failed sync has printed its own warning.
    if let Some(warning) = warning.filter(|_| session.trouble().is_none()) {
        session.warn(&escaped(&warning));
    }
    Ok(answer)
}

fn ask_receipt(
    asked: &CheckArgs,
    file: &Path,
    context: &Context,
    session: &CliSession,
) -> Result<ReceiptAnswer, CliError> {
    let kind = asked.kind.ok_or_else(|| {
        CliError::usage("usage", "a receipt is for one kind of grant: add --kind")
    })?;
    let subject = asked.subject.subject(kind);

    let (receipt, _) = receipt::read(file)?;
    // Trust only a group that the user names, or has had an installation of. Merely having verified one of a
    // group's receipts or copies before must not let that group authorize anything.
    let is_named = asked.group.is_some() || asked.members.is_some();
    if !is_named && !session.memory().trusts(receipt.ledger())? {
        return Err(NoAnswer::NoTrust.into());
    }

    let proof = receipt::trust::verify(&receipt, asked.group, asked.members.as_deref(), session)?;
    let (receipt, verified) = receipt::for_grant(&receipt, &proof)?;
    if proof.trust().caveats().contains(&Caveat::Superseded) {
        let too_old = NoAnswer::TooOld {
            as_of: verified.as_of,
        };
        return Err(
            CliError::from(too_old).hint("the members have changed since; ask for a newer one")
        );
    }

    let head = receipt.checkpoint.head();
    let verdict = verified.check(&ReceiptQuestion {
        kind,
        subject: &subject,
        context,
        now: session.now(),
        max_age: asked.max_age,
    })?;

    let about = verified.shown_grant().map(|it| &it.terms.subject);
    let sentence = if about.is_some_and(|it| *it != subject) {
        let about = about.map_or("", Subject::as_str);
        format!("The receipt says nothing about {subject}: it is about {about}.")
    } else {
        text::verdict(kind, &subject, &verdict)
    };

    Ok(ReceiptAnswer {
        check: CheckView {
            allowed: verdict.is_allowed(),
            sentence,
            reason: verdict.reason,
            subject,
            kind,
            at: verified.as_of,
            as_of_seq: head.tree.size,
            grant: verdict.grant,
            outside: verdict.outside,
            obligations: verdict.obligations,
            fresh_within: verdict.fresh_within,
        },
        trust: TrustView::of(&proof),
    })
}

/// The exit code of an answer.
pub const fn exit(allowed: bool) -> ExitReason {
    if allowed {
        ExitReason::Ok
    } else {
        ExitReason::Refused
    }
}
