//! `althing receipt`: create and verify signed receipts, which prove a grant, a record or a stop without the ledger.

mod disclosure;
mod stop;
pub mod trust;

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::Value;

use self::trust::TrustView;
use super::check::{self, receipt_args::VerifyReceiptArgs};
use super::checkpoint;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::options::parse_ledger;
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use crate::statement_file::{write_private_text, write_text};
use althing::internal::records::prove;
use althing::internal::stop::StopReceiptError;
use althing::internal::{codes, encoding};
use althing::receipts::file::{MAX_RECEIPT_BYTES, MalformedReceipt, Receipt, ReceiptEntry};
use althing::receipts::{
    KnownGroup, NoAnswer, ReceiptError, ReceiptFile, ReceiptFileError, SelectError,
    VerifiedReceipt, VerifiedReceiptFile,
};
use althing::records::{Assessment, Assessor, RecordKey, RecordLog, RecordMark, StoredRecord};
use althing::replay::{ReplaySource, UncheckedSignatures};
use althing::rules::State;
use althing::rules::action::GrantTerms;
use althing::rules::grants::CheckReason;
use althing::rules::kind::GrantKind;
use althing::rules::statements::RecordsAnchor;
use althing::values::canonical::canonicalize;
use althing::values::id::{GrantId, LedgerId};
use althing::values::time::{Seconds, Timestamp};
use althing::{Checkpoint, records};
use althing_hosting::internal::{CompletedReceipt, CompletionError, Receipts};
use althing_views::layout::{self, escaped, fields};

/// A stop or a record does not go stale, so any state entry after it will do, however old.
const ANY_AGE: Seconds = Seconds::days(u32::MAX);

/// Prove a grant, a record or a stop to someone who has no ledger.
#[derive(Debug, Subcommand)]
pub enum ReceiptCommand {
    /// Write a receipt for a grant, a record or a stop, and collect the members' signatures for it.
    #[command(after_long_help = help!(
        "  althing receipt create 22edcf76 --out receipt.json
  althing receipt create --record 4711 --out for-anna-lind.json
  althing receipt create --stop 3f2a91c0 --out stopped.json

Members with more than half of the weight must sign. Their servers do so by themselves; a member
without one runs `althing status`. If too few have signed, the others are named and nothing is
written."
    ))]
    Create(CreateReceiptArgs),
    /// Verify a receipt, like `receipt show`, or check a subject against it, like `althing check --receipt`.
    #[command(after_long_help = help!(
        "  althing receipt verify receipt.json --members members.json
  althing receipt verify triage --kind model --receipt receipt.json \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223

With --receipt, exit code 0 means allowed and 3 means denied. Any other code means that the answer
is unavailable: treat it as a denial. Without it, 0 means only that the receipt is genuine."
    ))]
    Verify(VerifyReceiptArgs),
    /// Verify a receipt of any kind, and say what it proves and whom that trusts.
    #[command(after_long_help = help!(
        "  althing receipt show receipt.json \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223

The newest members that a receipt proves are remembered, and a later receipt that conflicts with
them is refused."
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
    /// Use this checkpoint from `althing checkpoint create`, instead of collecting signatures.
    #[arg(long, value_name = "FILE", conflicts_with = "signers")]
    checkpoint: Option<PathBuf>,
    /// Also sign with this key, if you hold several members' keys. Repeatable.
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
    #[command(flatten)]
    trust: TrustArgs,
}

/// Whom a receipt is verified against.
#[derive(Debug, Args)]
pub struct TrustArgs {
    /// Trust only the ledger with this id. [default: that of an installation or an earlier receipt here]
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger, conflicts_with = "members")]
    pub group: Option<LedgerId>,
    /// Trust these members instead: a file from `althing receipt members`.
    #[arg(long, value_name = "FILE")]
    pub members: Option<PathBuf>,
}

/// Everything that a receipt shows.
#[derive(Serialize)]
struct ShownReceipt {
    ledger: LedgerId,
    as_of: Timestamp,
    #[serde(flatten)]
    trust: TrustView,
    grant: GrantId,
    kind: GrantKind,
    terms: GrantTerms,
    granted_at: Timestamp,
    /// `granted`, or the reason why the grant did not apply at `as_of`.
    status: CheckReason,
    record: Option<RecordView>,
}

/// One record, with the member who anchored it and the time of that anchor.
#[derive(Serialize)]
struct RecordView {
    number: u64,
    recorded_at: Timestamp,
    happened_at: Option<Timestamp>,
    anchored_at: Timestamp,
    anchored_by: String,
    data: Value,
}

impl CommandReport for ShownReceipt {
    const SCHEMA: &'static str = "althing.receipt-shown/1";

    fn text(&self) -> String {
        let subject = layout::bare_name(&self.terms.subject);
        let kind = self.kind.name();
        let mut lines = vec![
            (
                "grant",
                format!("{} for the {kind} {subject}", self.grant.short()),
            ),
            ("given", layout::time(self.granted_at)),
            (
                "status of the grant",
                format!("{}, as of {}", self.status.name(), layout::time(self.as_of)),
            ),
        ];
        if !self.terms.scope.is_unrestricted() {
            lines.insert(1, ("limits", layout::scope(&self.terms.scope)));
        }
        lines.extend(self.trust.fields());

        let mut caveat = None;
        if let Some(it) = &self.record {
            let anchored = format!("by {}, {}", it.anchored_by, layout::time(it.anchored_at));
            let marks = it.data["context"]["althing.ext"]
                .as_str()
                .unwrap_or_default();
            let is_unjudged = marks.split(' ').any(|mark| mark == "unjudged");
            let mut verdict = match it.data["judgement"]["reason"].as_str() {
                Some("granted") => "allowed".to_owned(),
                _ if is_unjudged => "unjudged: neither allowed nor a violation".to_owned(),
                None if it.data.get("judgement").is_none() => {
                    "an event, which has no verdict".to_owned()
                }
                reason => format!("NOT allowed: {}", escaped(reason.unwrap_or("not judged"))),
            };

            // A receipt has no ledger, so it can't show a decision that the member had not heard of.
            if let Some(entry) = it.data["judgement"]["entry"].as_u64() {
                verdict += &format!(", by what {} knew at entry {entry}", it.anchored_by);
                caveat = Some(
                    "The verdict is the member's own. Only the ledger shows whether a decision had passed that the \
                     member had not heard of: see `assessment` in `althing records find`.",
                );
            }

            let is_undated = marks.split(' ').any(|mark| mark == "undated");
            let happened = match it.happened_at {
                Some(at) if !is_undated => layout::log_time(at),
                _ => "unknown, because its log gave no time".to_owned(),
            };
            let recorded = layout::log_time(it.recorded_at);
            lines.extend([
                ("record", format!("{}, written on {recorded}", it.number)),
                ("happened on", happened),
                ("recorded as", verdict),
                ("unchanged since signed", anchored),
                ("says", escaped(&it.data.to_string())),
            ]);
        }
        let mut text = fields(&lines);
        text.append(self.trust.caveats());
        if let Some(caveat) = caveat {
            text.line(caveat);
        }
        text.to_string()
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
        ReceiptCommand::Verify(options) => match options.check()? {
            Some(asked) => return check::run(&asked, session, output),
            None => show(&options.target, &options.trust, session, output)?,
        },
        ReceiptCommand::Show(options) => show(&options.file, &options.trust, session, output)?,
        ReceiptCommand::Members => {
            let group = KnownGroup::of(&session.view()?.state);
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
    let checkpoint = |max_age| match &options.checkpoint {
        Some(file) => checkpoint::read(file),
        None => collect_signatures(&options.signers, max_age, session),
    };
    let receipt = match &options.stop {
        Some(named) => stop::create(named, checkpoint, session)?,
        None => create_for_grant(options, checkpoint, session)?,
    };

    let reader = session.reader()?;
    let history = ReplaySource::paged(reader.reader());
    let completed = Receipts::of(session.node()?).complete(receipt, history);
    let CompletedReceipt {
        file: receipt,
        verified,
        warning,
    } = completed.map_err(|error| match error {
        CompletionError::Select(error) => error.into(),
        CompletionError::Unverifiable(error) => not_made(error),
    })?;
    if let Some(error) = warning {
        session.warn(&escaped(&format!(
            "earlier checkpoints were not fetched: {error}"
        )));
    }

    let text = disclosure::write(&receipt, &RecordLog::at(session.dir()?))?;
    if receipt
        .grant_receipt()
        .is_some_and(|it| it.record.is_some())
    {
        write_private_text(&options.out, &text, output)?;
        output.note(
            "Anyone who has this receipt can read the record, even after its person is forgotten.",
        );
    } else {
        write_text(&options.out, &text, output)?;
    }

    let trust = TrustView::of(&verified);
    let mut lines = Vec::from(trust.fields());
    if let Some(stop) = verified.stop() {
        lines.push(("confirmations", stop.sentence()));
        let lost = stop::lost_confirmations(stop, &session.view()?.state);
        for warning in lost
            .into_iter()
            .chain(stop::impossible_confirmations(stop, session)?)
        {
            session.warn(&escaped(&warning));
        }
    }
    if let Some(grant) = verified.grant() {
        lines.push(("as of", layout::time(grant.as_of)));
    }
    let file = match options.out.to_str() {
        Some("-") | None => "FILE".to_owned(),
        Some(path) => layout::shell_word(path),
    };
    output.note(&format!(
        "{}{}An auditor verifies it with: althing receipt show {file} --group {}",
        fields(&lines),
        trust.caveats(),
        receipt.ledger()
    ));
    Ok(())
}

fn collect_signatures(
    names: &[String],
    max_age: Seconds,
    session: &CliSession,
) -> Result<Checkpoint, CliError> {
    let node = match session.writable_node() {
        // The state is then recorded at the date of the last entry.
        Err(error) if error.code == codes::CLOCK_HEAD_IN_FUTURE => session.node()?,
        node => node?,
    };
    let state = session.view()?.state;
    // Unlock the keys first, so that a missing passphrase does not leave an unused entry in the ledger.
    let signers = names.iter().map(|name| session.head_key(name, &state));
    let mut signers = signers.collect::<Result<Vec<_>, CliError>>()?;
    // With several members' keys at hand, signing a new state entry is cheap, so an older one is not reused.
    let max_age = if signers.len() > 1 {
        Seconds::ZERO
    } else {
        max_age
    };
    let checkpoint = node.cosigned_state(&mut signers, max_age);
    // Asking for the node again pins the new head.
    session.node()?;
    Ok(checkpoint?)
}

/// Explains why a checkpoint that the user gave is of no use for the receipt.
fn not_made(error: ReceiptFileError) -> CliError {
    let older = |what: &str| {
        CliError::new(
            ExitReason::Refused,
            error.code(),
            format!("the checkpoint is older than {what}"),
        )
        .hint("leave --checkpoint out, or make a new one with `althing checkpoint create`")
    };
    match error {
        ReceiptFileError::Receipt(ReceiptError::Record) => older("the record's anchor"),
        ReceiptFileError::Stop(StopReceiptError::NoStop(_)) => older("the stop"),
        ReceiptFileError::Minority { .. } => {
            CliError::new(ExitReason::Refused, error.code(), error.to_string()).hint(
                "leave --checkpoint out, or have them run `althing checkpoint sign FILE --as NAME`",
            )
        }
        error => error.into(),
    }
}

fn create_for_grant(
    options: &CreateReceiptArgs,
    checkpoint: impl FnOnce(Seconds) -> Result<Checkpoint, CliError>,
    session: &CliSession,
) -> Result<ReceiptFile, CliError> {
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

    if record.is_none() {
        Receipts::of(session.node()?).check_provable(grant)?;
    }

    let needs_fresh = state
        .grants
        .lineage(grant)
        .any(|grant| grant.terms.fresh_within.is_some());
    let checkpoint = checkpoint(match record {
        Some(_) => ANY_AGE,
        None if needs_fresh => Seconds::ZERO,
        None => Seconds::HOUR,
    })?;

    // The session has just checked every signature.
    let reader = session.reader()?;
    let receipt = Receipt::create(
        ReplaySource::paged(reader.reader()),
        grant,
        record,
        checkpoint,
        &UncheckedSignatures,
    )?;
    Ok(receipt.into())
}

/// Returns the grant that a record ran under, the record with its inclusion proof, and the earliest anchor covering it.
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

    let shown = prove(dir, number, anchor.size)?;
    let stored = StoredRecord::read(shown.line.as_bytes())?;
    let grant = stored.grant().or_else(|| stored.event()?.grant());
    let grant = grant.ok_or_else(|| {
        let message = "this record has no grant, and a receipt needs one";
        missing(
            "records.no-grant",
            message,
            "show the record itself: `althing records find`",
        )
    })?;
    warn_of_assessment(&stored, session)?;
    Ok((grant, shown, anchor))
}

/// Warns if a receipt is going to show another verdict than today's ledger gives.
fn warn_of_assessment(record: &StoredRecord<'_>, session: &CliSession) -> Result<(), CliError> {
    let state = session.state(PastArgs::default())?.current;
    let log = RecordLog::at(session.dir()?);
    let retractions = log.retractions()?;
    let mut assessor =
        Assessor::new(&state, &retractions).with_clock_offsets(&log.clock_offsets()?);
    let Some(found) = assessor.assess(record) else {
        return Ok(());
    };

    let stored = match record.reason {
        _ if record.has(RecordMark::Unjudged) => Assessment::Unjudged,
        None | Some(CheckReason::Granted) => Assessment::Allowed,
        Some(_) => Assessment::NotAllowed,
    };
    let today = match found.assessment {
        same if same == stored => return Ok(()),
        Assessment::Allowed => "the group had allowed the call",
        Assessment::AfterStop => "it came after a stop that had not arrived here",
        Assessment::Retracted => "its import was retracted",
        _ => "today's ledger can't judge it",
    };
    session.warn(&format!(
        "the receipt shows record {} as it was stored, and does not show that {today}",
        record.line.seq
    ));
    Ok(())
}

/// Verifies a receipt of any kind, and prints what it proves.
fn show(
    file: &Path,
    anchor: &TrustArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let (receipt, key) = read(file)?;
    let verified = trust::verify(&receipt, anchor.group, anchor.members.as_deref(), session)?;
    let trust = TrustView::of(&verified);
    if let Some(stop) = verified.stop() {
        return stop::show(stop, trust, output);
    }

    let (receipt, verified) = for_grant(&receipt, &verified)?;
    let grant = verified
        .shown_grant()
        .ok_or(ReceiptError::Grant(verified.grant))?;
    let mut freezes = receipt.group.freezes.keys();
    let is_frozen = freezes.any(|target| target.covers(&grant.terms.subject));
    let status = match grant.state(verified.as_of) {
        CheckReason::Granted if is_frozen => CheckReason::Frozen,
        status => status,
    };

    let name = |node| {
        let mut members = receipt.group.members.iter();
        let found = members.find(|it| it.node == node);
        found.map_or_else(|| node.to_string(), |it| it.name.to_string())
    };

    let opened = key.map(|key| disclosure::open(receipt, &key)).transpose()?;
    let record = verified.record.as_ref().map(|it| {
        let stored: Value = serde_json::from_str(&it.data).unwrap_or_default();
        RecordView {
            number: it.seq,
            recorded_at: it.recorded_at,
            happened_at: stored["happened_at"]
                .as_str()
                .and_then(|at| at.parse().ok()),
            anchored_at: it.anchor.anchored_at,
            anchored_by: name(it.anchor.node),
            data: opened.unwrap_or(stored),
        }
    });

    output.report(&ShownReceipt {
        ledger: receipt.checkpoint.head().origin.ledger,
        as_of: verified.as_of,
        trust,
        grant: verified.grant,
        kind: grant.kind,
        terms: grant.terms.clone(),
        granted_at: grant.granted_at,
        status,
        record,
    });
    Ok(())
}

/// The parts of a receipt that are about its grant.
pub fn for_grant<'a>(
    receipt: &'a ReceiptFile,
    verified: &'a VerifiedReceiptFile,
) -> Result<(&'a Receipt, &'a VerifiedReceipt), CliError> {
    receipt
        .grant_receipt()
        .zip(verified.grant())
        .ok_or_else(|| {
            let message = "this receipt proves a stop, and authorizes nothing";
            CliError::new(ExitReason::Mismatch, "receipt.grant", message)
                .hint("`althing receipt show FILE` shows what it proves")
        })
}

/// Reads a receipt and its record's key, if it has one. Nothing is verified yet.
pub fn read(path: &Path) -> Result<(ReceiptFile, Option<RecordKey>), CliError> {
    let bytes = read_bytes(path)?;
    let parsed = disclosure::parse(&bytes);
    if parsed.is_ok() || bytes.len() > MAX_RECEIPT_BYTES {
        return parsed;
    }
    let text = encoding::decode(&bytes).map_err(|error| {
        let message = format!("no receipt: {error}");
        CliError::new(ExitReason::Failure, "receipt.malformed", message)
    })?;
    as_written(&text).map_or(parsed, |text| disclosure::parse(text.as_bytes()))
}

/// Restores a receipt that an editor, shell or mail program has reformatted. Signatures are unaffected, because
/// everything signed is canonical JSON.
fn as_written(text: &str) -> Option<String> {
    let value: Value = serde_json::from_str(text).ok()?;
    Some(format!("{}\n", canonicalize(&value).ok()?))
}

fn read_bytes(path: &Path) -> Result<Vec<u8>, CliError> {
    let mut bytes = Vec::new();
    // Read one byte past the limit, so that an oversized receipt is refused instead of truncated.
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
        // A receipt that is too old gets the same exit code as a denial, because its grant may have ended since.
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
