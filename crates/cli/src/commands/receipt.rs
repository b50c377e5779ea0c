//! `althing receipt`: show to others, who have no ledger, who may act.

mod disclosure;
mod stop;

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, Subcommand};
use serde::Serialize;
use serde_json::Value;

use super::check::{self, CheckArgs};
use super::checkpoint;
use crate::args::parse_ledger;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::CliSession;
use crate::statement_file::{read_text, write_text};
use crate::style::{escaped, fields};
use althing::keys::MlDsaVerifier;
use althing::receipts::file::{MAX_RECEIPT_BYTES, MalformedReceipt, Receipt, ReceiptEntry};
use althing::receipts::stop::StopReceipt;
use althing::receipts::{
    NoAnswer, ReceiptError, ReceiptTrust, SelectError, TrustedGroup, VerifiedReceipt,
};
use althing::records;
use althing::replay::UncheckedSignatures;
use althing::rules::State;
use althing::rules::action::GrantTerms;
use althing::rules::grants::CheckReason;
use althing::rules::kind::GrantKind;
use althing::rules::statements::RecordsAnchor;
use althing::values::id::{GrantId, LedgerId};
use althing::values::time::Timestamp;
use althing_views::text;

/// Show to others, who have no ledger, who may act.
#[derive(Debug, Subcommand)]
pub enum ReceiptCommand {
    /// Write a receipt for a grant, a record or a stop, under a checkpoint that members sign.
    #[command(after_long_help = help!(
        "  althing receipt create 22edcf76 --as clinic --as university --out receipt.json
  althing receipt create 22edcf76 --checkpoint checkpoint.txt --out receipt.json
  althing receipt create --record 4711 --checkpoint checkpoint.txt --out for-anna-lind.json
  althing receipt create --stop 3f2a91c0 --checkpoint checkpoint.txt --out stopped.json"
    ))]
    Create(CreateReceiptArgs),
    /// Check a subject against a receipt, like `althing check` but never using a ledger.
    #[command(group(ArgGroup::new("asked").arg("receipt").required(true)))]
    Verify(CheckArgs),
    /// Check a receipt, and say what it shows.
    #[command(after_long_help = help!(
        "  althing receipt show receipt.json \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223"
    ))]
    Show(ShowReceiptArgs),
    /// Export the members and their keys as a trust anchor for receipts.
    #[command(after_long_help = help!("  althing receipt members > members.json"))]
    Members,
}

/// Arguments of `receipt create`.
#[derive(Debug, Args)]
pub struct CreateReceiptArgs {
    /// The grant: its id, or the start of it.
    #[arg(required_unless_present_any = ["record", "stop"], conflicts_with_all = ["record", "stop"])]
    grant: Option<String>,
    /// Prove one record and its grant. Takes the number from `althing records find`.
    #[arg(long, value_name = "NUMBER")]
    record: Option<u64>,
    /// Prove a freeze or revocation, and what the members have confirmed. Takes the id from `althing status`.
    #[arg(long, value_name = "PROPOSAL", conflicts_with = "record")]
    stop: Option<String>,
    /// A checkpoint of `althing checkpoint create`, signed by others as well.
    #[arg(
        long,
        value_name = "FILE",
        required_unless_present = "signers",
        conflicts_with = "signers"
    )]
    checkpoint: Option<PathBuf>,
    /// Make a checkpoint now and sign it with this key. Repeatable.
    #[arg(long = "as", value_name = "NAME")]
    signers: Vec<String>,
    /// Write the receipt; standard output for '-'.
    #[arg(long, short, value_name = "FILE", default_value = "-")]
    out: PathBuf,
}

/// Arguments of `receipt show`.
#[derive(Debug, Args)]
pub struct ShowReceiptArgs {
    /// The receipt; standard input for '-'.
    file: PathBuf,
    /// Trust only the ledger with this id. [default: a ledger that this machine has pinned]
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger, conflicts_with = "members")]
    group: Option<LedgerId>,
    /// Trust these members instead: a file from `althing receipt members`.
    #[arg(long, value_name = "FILE")]
    members: Option<PathBuf>,
}

/// Everything that a receipt shows.
#[derive(Serialize)]
struct ShownReceipt {
    ledger: LedgerId,
    as_of: Timestamp,
    signed_by: String,
    grant: GrantId,
    kind: GrantKind,
    terms: GrantTerms,
    granted_at: Timestamp,
    /// `granted`, or why it did not hold by then.
    status: CheckReason,
    record: Option<RecordView>,
}

/// One record, and who signed when that it was there.
#[derive(Serialize)]
struct RecordView {
    number: u64,
    recorded_at: Timestamp,
    anchored_at: Timestamp,
    anchored_by: String,
    data: Value,
}

impl CommandReport for ShownReceipt {
    const SCHEMA: &'static str = "althing.receipt-shown/1";

    fn text(&self) -> String {
        let (subject, kind) = (self.terms.subject.as_str(), self.kind.name());
        let mut lines = vec![
            (
                "grant",
                format!("{} for the {kind} {subject}", self.grant.short()),
            ),
            ("given", text::time(self.granted_at)),
            (
                "status of the grant",
                format!("{}, {} UTC", self.status.name(), text::time(self.as_of)),
            ),
            ("signed by", self.signed_by.clone()),
        ];
        if let Some(it) = &self.record {
            let anchored = format!("by {}, {} UTC", it.anchored_by, text::time(it.anchored_at));
            let marks = it.data["context"]["althing.ext"]
                .as_str()
                .unwrap_or_default();
            let is_unjudged = marks.split(' ').any(|mark| mark == "unjudged");
            let verdict = match it.data["judgement"]["reason"].as_str() {
                Some("granted") => "allowed".to_owned(),
                _ if is_unjudged => "unjudged: neither allowed nor a violation".to_owned(),
                None if it.data.get("judgement").is_none() => {
                    "an event, which has no verdict".to_owned()
                }
                reason => format!("NOT allowed: {}", escaped(reason.unwrap_or("not judged"))),
            };
            lines.extend([
                (
                    "record",
                    format!("{}, {} UTC", it.number, text::time(it.recorded_at)),
                ),
                ("recorded as", verdict),
                ("unchanged since signed", anchored),
                ("says", escaped(&it.data.to_string())),
            ]);
        }
        fields(&lines)
    }
}

/// Runs `althing receipt`.
pub fn run(
    command: &ReceiptCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        ReceiptCommand::Create(options) => create(options, session, output)?,
        ReceiptCommand::Verify(asked) => return check::run(asked, session, output),
        ReceiptCommand::Show(options) => show(options, session, output)?,
        ReceiptCommand::Members => {
            let state = session.view()?.state;
            let group = TrustedGroup {
                ledger: state.ledger,
                members: state.head_signers(),
            };
            let text = serde_json::to_string(&group).unwrap_or_default();
            output.text(&(text + "\n"))?;
        }
    }
    Ok(ExitReason::Ok)
}

fn create(
    options: &CreateReceiptArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let checkpoint = || match &options.checkpoint {
        Some(file) => checkpoint::read(file),
        None => checkpoint::record_and_sign(&options.signers, session),
    };
    if let Some(named) = &options.stop {
        return write_text(
            &options.out,
            &stop::create(named, checkpoint, session)?,
            output,
        );
    }
    let state = session.view()?.state;
    let shown = match options.record {
        Some(number) => Some(record(number, session, &state)?),
        None => None,
    };
    let grant = match (&shown, &options.grant) {
        (Some((grant, ..)), _) => *grant,
        (None, named) => resolve::grant(&state, named.as_deref().unwrap_or_default())?,
    };
    let record = shown
        .as_ref()
        .map(|(_, line, anchor)| (line.clone(), anchor));
    let checkpoint = checkpoint()?;
    // The session has just checked every signature.
    let reader = session.reader()?;
    let receipt = Receipt::create(
        reader.reader(),
        grant,
        record,
        checkpoint,
        &UncheckedSignatures,
    )?;
    receipt.verify(&ReceiptTrust::Nobody, &MlDsaVerifier)?;
    let text = disclosure::write(&receipt, &records::RecordLog::at(session.dir()?))?;
    write_text(&options.out, &text, output)
}

/// One of the member's records, with the grant that it ran under, and the anchor that shows it.
fn record(
    number: u64,
    session: &CliSession,
    state: &State,
) -> Result<(GrantId, ReceiptEntry, RecordsAnchor), CliError> {
    let dir = session.dir()?;
    let missing = |code: &str, message: &str, hint: &str| {
        CliError::new(ExitReason::Refused, code, message).hint(hint)
    };
    let verified = records::verify(dir, state)?;
    if number <= verified.deleted {
        let message = format!(
            "expected a record from number {} on, found {number}",
            verified.deleted + 1
        );
        return Err(missing(
            "records.pruned",
            &message,
            "pruned records have no receipts",
        ));
    }
    let anchors = verified.anchors.into_iter();
    let anchor = anchors
        .filter(|it| it.size >= number)
        .min_by_key(|it| it.size);
    let anchor = anchor.ok_or_else(|| {
        let message = "this record has not been anchored yet";
        missing(
            "records.not-anchored",
            message,
            "run `althing records anchor`",
        )
    })?;
    let shown = records::prove(dir, number, anchor.size)?;
    let stored = records::StoredRecord::read(shown.line.as_bytes())?;
    let grant = stored.grant().or_else(|| stored.event()?.grant());
    let grant = grant.ok_or_else(|| {
        let message = "this record has no grant, and a receipt needs one";
        missing(
            "records.no-grant",
            message,
            "show the record itself: `althing records find`",
        )
    })?;
    Ok((grant, shown, anchor))
}

fn show(
    options: &ShowReceiptArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let bytes = read_bytes(&options.file)?;
    if let Some(receipt) = StopReceipt::parse(&bytes).transpose()? {
        let trust = trust_in(
            options.group,
            options.members.as_deref(),
            &receipt.checkpoint()?,
            session,
        )?;
        return stop::show(&receipt, &trust, output);
    }
    let (receipt, key) = disclosure::parse(&bytes)?;
    let trust = trust(options.group, options.members.as_deref(), &receipt, session)?;
    let verified = receipt.verify(&trust, &MlDsaVerifier)?;
    if verified.basis.is_none() {
        return Err(NoAnswer::NoTrust.into());
    }
    let grant = verified
        .shown_grant()
        .ok_or(ReceiptError::Grant(verified.grant))?;
    let name = |node| {
        let mut members = receipt.group.members.iter();
        let found = members.find(|it| it.node == node);
        found.map_or_else(|| node.to_string(), |it| it.name.to_string())
    };
    let opened = key
        .map(|key| disclosure::open(&receipt, &key))
        .transpose()?;
    let record = verified.record.as_ref().map(|it| RecordView {
        number: it.seq,
        recorded_at: it.recorded_at,
        anchored_at: it.anchor.anchored_at,
        anchored_by: name(it.anchor.node),
        data: opened.unwrap_or_else(|| serde_json::from_str(&it.data).unwrap_or_default()),
    });
    output.report(&ShownReceipt {
        ledger: receipt.checkpoint.head().origin.ledger,
        as_of: verified.as_of,
        signed_by: signed_by(&verified),
        grant: verified.grant,
        kind: grant.kind,
        terms: grant.terms.clone(),
        granted_at: grant.granted_at,
        status: grant.state(verified.as_of),
        record,
    });
    Ok(())
}

/// Those whose signatures were asked for, in words.
pub fn signed_by(verified: &VerifiedReceipt) -> String {
    let basis = verified.basis.as_ref();
    let signed = basis.map(|it| format!("{} of {} of {}", it.signed, it.total, it.whose));
    signed.unwrap_or_default()
}

/// Whom the user believes, known beforehand: by the options, or because the user has seen the ledger.
pub fn trust(
    group: Option<LedgerId>,
    members: Option<&Path>,
    receipt: &Receipt,
    session: &CliSession,
) -> Result<ReceiptTrust, CliError> {
    trust_in(group, members, &receipt.checkpoint, session)
}

fn trust_in(
    group: Option<LedgerId>,
    members: Option<&Path>,
    checkpoint: &althing::Checkpoint,
    session: &CliSession,
) -> Result<ReceiptTrust, CliError> {
    if let Some(file) = members {
        let group: TrustedGroup = serde_json::from_str(&read_text(file)?).map_err(|error| {
            let message = format!("{}: {error}", file.display());
            CliError::usage("receipt.members", message)
                .hint("`althing receipt members` writes such a file")
        })?;
        return Ok(ReceiptTrust::Group(group));
    }
    let found = checkpoint.head().origin.ledger;
    let seen = session.memory().of_ledger(found)?.map(|seen| seen.ledger);
    let believed = group.or(seen);
    Ok(believed.map_or(ReceiptTrust::Nobody, ReceiptTrust::Ledger))
}

/// Reads a receipt, of which nothing is checked yet.
pub fn read(path: &Path) -> Result<Receipt, CliError> {
    Ok(disclosure::parse(&read_bytes(path)?)?.0)
}

fn read_bytes(path: &Path) -> Result<Vec<u8>, CliError> {
    let mut bytes = Vec::new();
    // One byte more than a receipt may have, so that a longer one is refused and not cut.
    let most = MAX_RECEIPT_BYTES as u64 + 1;
    let read = if path == Path::new("-") {
        std::io::stdin().take(most).read_to_end(&mut bytes)
    } else {
        File::open(path).and_then(|file| file.take(most).read_to_end(&mut bytes))
    };
    read.map_err(|error| CliError::file(path, &error))?;
    if let Some(refusal) = crate::first_release::refuse_receipt(&bytes) {
        return Err(refusal);
    }
    Ok(bytes)
}

impl From<MalformedReceipt> for CliError {
    fn from(error: MalformedReceipt) -> Self {
        let message = format!("no receipt: {error}");
        Self::new(ExitReason::Failure, "receipt.malformed", message)
    }
}

impl From<NoAnswer> for CliError {
    fn from(error: NoAnswer) -> Self {
        let hint = match error {
            NoAnswer::NoTrust => "name the ledger with --group, or its members with --members",
            NoAnswer::FromTheFuture { .. } => "set this machine's clock",
            NoAnswer::TooOld { .. } => "ask for a newer one, or allow more with --max-age",
        };
        // What may have been ended since is a no, as from the ledger.
        let exit = match error {
            NoAnswer::TooOld { .. } => ExitReason::Refused,
            _ => ExitReason::Mismatch,
        };
        Self::new(exit, error.code(), error.to_string()).hint(hint)
    }
}

impl From<ReceiptError> for CliError {
    fn from(error: ReceiptError) -> Self {
        let exit = match error {
            ReceiptError::Hash { .. } | ReceiptError::Line { .. } => ExitReason::ChainBroken,
            ReceiptError::Event { .. } => ExitReason::Illegal,
            ReceiptError::Checkpoint(_) => ExitReason::BadSignature,
            _ => ExitReason::Mismatch,
        };
        Self::new(exit, error.code(), error.to_string())
    }
}

impl From<SelectError> for CliError {
    fn from(error: SelectError) -> Self {
        let exit = match error {
            SelectError::UnknownGrant(_) => ExitReason::Refused,
            SelectError::OtherHistory | SelectError::NoRecord => ExitReason::Mismatch,
            SelectError::Replay(_) | SelectError::Read(_) => ExitReason::ChainBroken,
        };
        Self::new(exit, error.code(), error.to_string())
    }
}
