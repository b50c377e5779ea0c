//! First-release commands that work on today's ledgers, with their old JSON and exit codes.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use clap::{Args, Parser, Subcommand};
use serde_json::json;

use super::{cell, intercept, json_report, predict};
use crate::artifact::FilesDenial;
use crate::commands::founding::FoundingFile;
use crate::commands::{check, receipt};
use crate::enforcement::authority::Decision;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::options::{GlobalArgs, parse_ledger};
use crate::output::{CliOutput, CommandReport as _};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use crate::statement_file::read_text;
use crate::verdict::Verdict;
use althing::authorization::Question;
use althing::chain::note::SignedNote;
use althing::receipts::{ReceiptError, ReceiptFile, ReceiptQuestion, ReceiptTrust};
use althing::values::merkle::TreeRoot;
use althing::values::scope::ScopeDimension;
use althing::values::time::Seconds;
use althing::{Context, Digest, GrantKind, LedgerId, MlDsaVerifier, Receipt, Subject};
use althing_legacy::{check_answer, proposal_outcome, status_name, why_answer};
use althing_views::layout::{Text, fields};
use althing_views::moment::MomentViews as _;

json_report!(Checked, "althing.authorization-check/1");
json_report!(Explained, "althing.authorization-why/1");
json_report!(Signed, "althing.genesis-sign/1");
json_report!(Status, "althing.proposal-status/1");
json_report!(ShownCheckpoint, "althing.checkpoint-show/1");
json_report!(VerifiedReceipt, "althing.receipt-verify/1");

#[derive(Parser)]
#[command(name = "althing")]
pub(super) struct AliasArgs {
    #[command(flatten)]
    pub(super) global: GlobalArgs,
    #[command(subcommand)]
    command: Alias,
}

#[derive(Subcommand)]
enum Alias {
    /// The old spelling of `althing check`.
    Authorization(QuestionArgs),
    /// The old spelling of `althing founding sign`.
    Genesis {
        #[arg(value_parser = ["sign"])]
        verb: String,
        file: PathBuf,
        #[arg(long = "as", value_name = "NAME")]
        signer: String,
    },
    /// The predecessor of `althing record prediction`.
    Predict {
        #[arg(value_parser = ["record"])]
        verb: String,
        #[arg(long, default_value = "-")]
        file: PathBuf,
    },
    /// Apply deadlines, and succeed if the vote is over.
    Close { proposal: String },
    /// Apply deadlines, and succeed if the proposal has taken effect.
    Execute { proposal: String },
    /// Show a checkpoint without verifying it.
    Checkpoint { verb: String, file: PathBuf },
    /// The old spelling of `althing receipt show`.
    Receipt {
        verb: String,
        file: PathBuf,
        /// The ledger's id.
        #[arg(long, value_parser = parse_ledger)]
        origin: Option<LedgerId>,
        /// Trust only the ledger with this id.
        #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger, conflicts_with_all = ["origin", "members"])]
        group: Option<LedgerId>,
        /// Trust these members instead: a file from `althing receipt members`.
        #[arg(long, value_name = "FILE", conflicts_with = "origin")]
        members: Option<PathBuf>,
    },
}

#[derive(Args)]
struct QuestionArgs {
    #[arg(value_parser = ["check", "why"])]
    verb: String,
    subject: Subject,
    #[arg(long)]
    kind: GrantKind,
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    #[command(flatten)]
    past: PastArgs,
}

impl AliasArgs {
    pub(super) fn run(&self, output: &CliOutput) -> Result<ExitReason, CliError> {
        let session = &CliSession::new(&self.global)?;
        intercept(session, output)?;

        match &self.command {
            Alias::Authorization(args) => return authorize(args, session, output),
            Alias::Receipt {
                file,
                origin,
                group,
                members,
                ..
            } => {
                let (parsed, key) = receipt::read(file)?;
                // The first release had neither these options nor receipts for stops.
                if group.is_none()
                    && members.is_none()
                    && let Some(grant) = parsed.grant_receipt()
                {
                    return verify_receipt(&parsed, grant, *origin, session, output);
                }

                receipt::show(
                    &parsed,
                    key,
                    group.or(*origin),
                    members.as_deref(),
                    session,
                    output,
                )?;
            }
            Alias::Genesis { file, signer, .. } => sign_founding(file, signer, session, output)?,
            Alias::Predict { file, .. } => predict::run(file, session, output)?,
            Alias::Close { proposal } => apply_deadlines(proposal, false, session, output)?,
            Alias::Execute { proposal } => apply_deadlines(proposal, true, session, output)?,
            Alias::Checkpoint { file, .. } => show_checkpoint(file, output)?,
        }
        Ok(ExitReason::Ok)
    }
}

fn authorize(
    args: &QuestionArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let context = check::context_of(&args.context, None)?;
    let question = Question::new(args.kind, &args.subject, &context);
    let found = check::moment(args.past, None, session)?;
    let answer = check::ask(question, &found, session)?;

    let (state, exit) = (found.settled(), check::exit(answer.allowed));
    let decision = Decision::from(&answer);
    let files = FilesDenial::default();
    let mut text = Verdict::new(&decision, &context, Some(&state), &files).text(Text::new());

    if args.verb == "why" {
        let answer = answer.why(&state);
        text.append(check::origins(&answer, &state));
        output.report(&Explained(
            why_answer(json!(answer), &state),
            text.to_string(),
        ));
    } else {
        output.report(&Checked(
            check_answer(json!(answer), &state),
            text.to_string(),
        ));
    }
    Ok(exit)
}

fn sign_founding(
    path: &Path,
    name: &str,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let file =
        FoundingFile::sign_in_place(path, name, session, output).map_err(|mut failure| {
            failure.code = failure.code.replace("founding.", "genesis.");
            failure
        })?;
    let ledger = LedgerId::of_founding(file.statement.as_str());
    let report = json!({"ledger": ledger, "signed_by": name, "missing": file.missing()});
    output.report(&Signed(
        report,
        file.report().after(session.has_shown()).text(),
    ));
    Ok(())
}

fn apply_deadlines(
    id: &str,
    must_pass: bool,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let node = session.writable_node()?;
    let before = session.view()?.head.seq;
    node.record_deadlines()?;

    let state = session.view()?.state;
    let proposal = resolve::proposal(&state, id)?;
    let status = proposal_outcome(proposal, must_pass)
        .map_err(|error| CliError::from(error).detail("status", status_name(proposal.status)))?;
    let entries: Vec<u64> = (before + 1..=state.entries).collect();

    let text = fields(&[
        ("proposal", proposal.id.to_string()),
        ("status", status.to_owned()),
    ])
    .to_string();
    output.report(&Status(
        json!({"proposal_id": proposal.id, "status": status, "entries": entries}),
        text,
    ));
    Ok(())
}

/// Reads a checkpoint of either release: they differ in their origin lines.
pub(super) fn read_checkpoint(file: &Path) -> Result<(SignedNote, TreeRoot), CliError> {
    let note = SignedNote::parse(read_text(file)?.as_bytes())?;
    let mut lines = note.text().lines().skip(1);
    let size = lines
        .next()
        .and_then(|size| size.parse().ok())
        .filter(|size| *size > 0);
    let root = lines
        .next()
        .and_then(|root| BASE64.decode(root).ok()?.try_into().ok());
    let (size, root) = size.zip(root.map(Digest::from_bytes)).ok_or_else(|| {
        CliError::new(
            ExitReason::Failure,
            "checkpoint.malformed",
            "expected an origin, a size and a root",
        )
    })?;
    Ok((note, TreeRoot { size, root }))
}

fn show_checkpoint(file: &Path, output: &CliOutput) -> Result<(), CliError> {
    let (note, head) = read_checkpoint(file)?;
    let signatures = note.signatures().iter();
    let signatures = signatures.map(|line| json!({"name": line.name, "key_id": format!("{:08x}", u32::from_be_bytes(line.key_id))}));
    let report = json!({
        "origin": note.text().lines().next(),
        "size": head.size,
        "root": head.root,
        "signatures": signatures.collect::<Vec<_>>(),
    });
    let text =
        fields(&["origin", "size", "root", "signatures"].map(|name| (name, cell(&report[name]))));
    output.show(&ShownCheckpoint(report, text.to_string()))
}

fn verify_receipt(
    file: &ReceiptFile,
    receipt: &Receipt,
    origin: Option<LedgerId>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let verified = if origin.is_some() {
        let proof = receipt::trust::verify(file, origin, None, session)?;
        for caveat in proof.trust().caveats() {
            output.note(caveat.sentence());
        }
        receipt::for_grant(file, &proof)?.1.clone()
    } else {
        receipt.verify(&ReceiptTrust::Nobody, &MlDsaVerifier)?
    };

    let grant = verified
        .shown_grant()
        .ok_or(ReceiptError::Grant(verified.grant))?;

    // The old command took no context, so ask about one inside the grant's own scope.
    let mut context = Context::default();
    for (key, dimension) in grant.terms.scope.dimensions() {
        if let ScopeDimension::Values(values) = dimension {
            let _ = values.first().map(|value| context.set(key.as_str(), value));
        }
    }
    let verdict = verified.check(&ReceiptQuestion {
        kind: grant.kind,
        subject: &grant.terms.subject,
        context: &context,
        now: verified.as_of,
        max_age: Seconds::ZERO,
    });

    let (is_trusted, head) = (verified.basis.is_some(), receipt.checkpoint.head());
    let as_of = verdict
        .is_ok_and(|verdict| verdict.is_allowed())
        .then_some(verified.as_of);
    let report = json!({
        "believed": is_trusted,
        "decided": is_trusted,
        "code": (!is_trusted).then_some("receipt.no-pin"),
        "authorized_as_of": as_of,
        "origin": head.origin,
        "size": head.tree.size,
        "root": head.tree.root,
        "entries": receipt.entries.len(),
        "signed_weight": verified.endorsement.signed_weight,
        "active_weight": verified.endorsement.total_weight,
        "grant": {
            "id": verified.grant,
            "kind": grant.kind,
            "subject": grant.terms.subject,
            "scope": grant.terms.scope,
            "obligations": grant.terms.scope.obligations().collect::<std::collections::BTreeMap<_, _>>(),
            "not_before": grant.terms.not_before,
            "expires_at": grant.expires_at,
            "granted_at": grant.granted_at,
        },
    });

    let outcome = match as_of {
        Some(at) => format!("decided by the group; authorized as of {at}"),
        None if is_trusted => {
            "decided by the group, but not in force when the receipt was made".to_owned()
        }
        None => "not trusted; give the ledger's id with --group".to_owned(),
    };
    output.report(&VerifiedReceipt(
        report,
        format!("{}: {outcome}\n", grant.terms.subject),
    ));
    Ok(if is_trusted {
        ExitReason::Ok
    } else {
        ExitReason::Mismatch
    })
}
