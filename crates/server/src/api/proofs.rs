//! Proofs for clients that don't trust the server: inclusion, consistency and receipts for grants.

use std::io;
use std::sync::Arc;

use axum::http::header;
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::api::history::entry;
use crate::api::shown::Shown;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, RequestBody, bad};
use crate::service::Asker;
use althing::internal::stop::StopReceipt;
use althing::internal::storage::LedgerReader;
use althing::internal::values::{ConsistencyProver, InclusionProver};
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::receipts::{ReceiptFile, ReceiptTrust, SelectError};
use althing::replay::{ReplaySource, UncheckedSignatures};
use althing::rules::tree_head::TreeHead;
use althing::values::merkle::ProofError;
use althing::{
    Checkpoint, Command, Digest, Event, GrantId, LedgerError, ProposalId, Receipt, Seconds,
};
use althing_hosting::internal::{CompletionError, Receipts};
use althing_views::View;

fn refused(error: ProofError) -> HttpError {
    HttpError::bad_request("proof.range", error)
}

fn unreadable() -> HttpError {
    io::Error::other("the entries of the proof can't be read").into()
}

/// Takes the tree size from the parameters. The default is the whole ledger.
fn size(view: &LedgerView, parameters: &mut Parameters) -> Result<u64, HttpError> {
    let size = parameters.number("size")?;
    let head = view.head.seq;
    match size {
        Some(size) if size > head => Err(bad("size", format!("expected at most {head}"))),
        size => Ok(size.unwrap_or(head)),
    }
}

/// An inclusion proof.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Inclusion {
    /// The index of the leaf, which is the entry's number minus one.
    index: u64,
    /// The number of entries of the tree.
    size: u64,
    /// The hashes of the proof, from the leaf up.
    path: Vec<Digest>,
}

impl View for Inclusion {
    const SCHEMA: &'static str = "althing.inclusion/1";
}

/// Proves that an entry is in the tree of the first `size` entries.
pub(crate) async fn inclusion(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<Inclusion>, HttpError> {
    let entry = parameters.number("entry")?.unwrap_or(0);
    let view = asker.service.view().await?;
    let size = size(&view, &mut parameters)?;
    parameters.end()?;
    let index = entry
        .checked_sub(1)
        .ok_or_else(|| bad("entry", "expected 1 or more"))?;
    InclusionProver::new(index, size).map_err(refused)?;

    let service = Arc::clone(&asker.service);
    let proof = asker.read(move || {
        view.inclusion(&service.files, index, size)
            .ok_or_else(unreadable)
    });
    let path = proof.await?.path().to_vec();
    Ok(Shown::of(&Inclusion { index, size, path }))
}

/// A consistency proof.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct Consistency {
    /// The number of entries of the older tree.
    from: u64,
    /// The number of entries of the newer tree.
    size: u64,
    /// The hashes of the proof.
    path: Vec<Digest>,
}

impl View for Consistency {
    const SCHEMA: &'static str = "althing.consistency/1";
}

/// Proves that the tree of `size` entries extends the tree of `from` entries.
pub(crate) async fn consistency(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<Consistency>, HttpError> {
    let from = parameters.number("from")?.unwrap_or(0);
    let view = asker.service.view().await?;
    let size = size(&view, &mut parameters)?;
    parameters.end()?;
    ConsistencyProver::new(from, size).map_err(refused)?;

    let service = Arc::clone(&asker.service);
    let proof = asker.read(move || {
        view.consistency(&service.files, from, size)
            .ok_or_else(unreadable)
    });
    let path = proof.await?.path().to_vec();
    Ok(Shown::of(&Consistency { from, size, path }))
}

fn note(head: TreeHead) -> Result<Response, HttpError> {
    let note = Checkpoint::unsigned(head);
    let note = note.map_err(|error| HttpError::internal(error.code(), error))?;
    let kind = [(header::CONTENT_TYPE, "text/plain; charset=utf-8")];
    Ok((kind, note.to_string()).into_response())
}

/// Returns an unsigned checkpoint that ends in a state record. If the ledger doesn't end in a recent one, the state is
/// recorded first.
pub(crate) async fn record_state(asker: Asker) -> Result<Response, HttpError> {
    let view = asker.service.view().await?;
    let (service, head) = (Arc::clone(&asker.service), view.head.seq);
    let last = asker.read(move || entry(&service.files, head)).await?;
    let is_record = matches!(last.event, Event::StateRecorded(_));
    // A receipt is as old as its state record.
    let is_recent = asker.service.ledger.now() < last.timestamp.saturating_add(Seconds::MINUTE);

    let size = if is_record && is_recent {
        head
    } else {
        let answers = asker.service.submit(vec![Command::RecordState]).await?;
        let recorded = answers.into_iter().next().transpose()?.unwrap_or_default();
        match recorded.first() {
            Some(record) => record.seq,
            // A replica only fetches the host's record, and a cluster does not record the state twice in a row.
            None => record_since(&asker, head).await?,
        }
    };

    let service = Arc::clone(&asker.service);
    let origin = view.tree_head().origin;
    let tree = asker.read(move || Ok(view.root_at(&service.files, size)?));
    let tree = tree.await?;
    note(TreeHead { origin, tree })
}

/// The last state record from the entry `first` on.
async fn record_since(asker: &Asker, first: u64) -> Result<u64, HttpError> {
    let (service, head) = (
        Arc::clone(&asker.service),
        asker.service.view().await?.head.seq,
    );
    let search = move || {
        for seq in (first..=head).rev() {
            if matches!(entry(&service.files, seq)?.event, Event::StateRecorded(_)) {
                return Ok(seq);
            }
        }
        let message = "the host's state entry has not arrived here; try again";
        Err(HttpError::busy(LedgerError::Behind.code(), message))
    };
    asker.read(search).await
}

/// A grant, and a checkpoint that members have signed.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReceiptRequest {
    /// The grant.
    grant: GrantId,
    /// A checkpoint that ends in a state entry, as a signed note.
    checkpoint: String,
    /// Whether to add the history of the members. Released clients expect the first version, which lacks it.
    #[serde(default)]
    history: bool,
}

/// The checkpoints that were cosigned after changes of members.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct KeptCheckpoints {
    /// The checkpoints, as signed notes.
    checkpoints: Vec<String>,
}

impl View for KeptCheckpoints {
    const SCHEMA: &'static str = "althing.checkpoints/1";
}

/// Answers with the checkpoints that this server has kept for receipts.
pub(crate) async fn kept_checkpoints(asker: Asker) -> Result<Shown<KeptCheckpoints>, HttpError> {
    let node = Arc::clone(&asker.service.node);
    let kept = asker.read(move || Ok(node.kept_checkpoints())).await?;
    let checkpoints = kept.iter().map(Checkpoint::to_string).collect();
    Ok(Shown::of(&KeptCheckpoints { checkpoints }))
}

fn not_selected(error: SelectError) -> HttpError {
    HttpError::conflict(error.code(), error)
        .api_hint("POST /v1/state-records returns a checkpoint that members can sign for receipts")
}

fn not_completed(error: CompletionError) -> HttpError {
    match error {
        CompletionError::Select(error) => not_selected(error),
        CompletionError::Unverifiable(error) => HttpError::conflict(error.code(), error),
    }
}

/// The ledger for a replay that ends if the client leaves.
fn history_of<'a>(ledger: &'a LedgerReader, asker: &'a Asker) -> ReplaySource<'a> {
    ReplaySource::paged(asker.cancellation.guard(ledger.reader()))
}

/// Makes a receipt.
pub(crate) async fn receipt(asker: Asker, body: RequestBody) -> Result<Response, HttpError> {
    let ReceiptRequest {
        grant,
        checkpoint,
        history,
    } = body.parse()?;
    let checkpoint = Checkpoint::parse(checkpoint.as_bytes());
    let checkpoint = checkpoint.map_err(|error| HttpError::bad_request(error.code(), error))?;

    let reader = asker.clone();
    let receipt = asker.read(move || {
        let service = &reader.service;
        let receipts = Receipts::of(&service.node);
        receipts.check_provable(grant)?;
        let ledger = LedgerReader::open(&service.dir).map_err(LedgerError::from);
        let ledger = ledger.map_err(|error| HttpError::from(&error))?;

        // The entries' signatures were verified when the ledger was opened. The checkpoint's are verified below.
        let receipt = Receipt::create(
            history_of(&ledger, &reader),
            grant,
            None,
            checkpoint,
            &UncheckedSignatures,
        );
        let receipt = receipt.map_err(not_selected)?;

        let receipt = if history {
            // Without the followed server's checkpoints the receipt may rely on ballots, and its verifier says so.
            receipts
                .complete(receipt.into(), history_of(&ledger, &reader))
                .map_err(not_completed)?
                .file
        } else {
            let verified = receipt.verify(&ReceiptTrust::Nobody, &MlDsaVerifier);
            verified.map_err(|error| HttpError::conflict(error.code(), error))?;
            ReceiptFile::from(receipt)
        };

        receipt
            .to_text()
            .map_err(|error| HttpError::internal("receipt.unwritable", error))
    });

    let kind = [(header::CONTENT_TYPE, "application/json")];
    Ok((kind, receipt.await?).into_response())
}

/// The receipt of a freeze or revocation. It waits a few seconds for the other members' signatures.
pub(crate) fn stop_receipt(asker: &Asker, stop: ProposalId) -> Result<String, HttpError> {
    let service = &asker.service;
    let receipts = Receipts::of(&service.node);
    let recorded = receipts.await_stop(stop)?;
    // A recorded stop remains a fact, so any state record after it will do.
    let checkpoint = service
        .node
        .cosigned_state(&mut [], Seconds::days(u32::MAX))?;
    let confirmations = recorded.await_confirmations()?;

    let ledger = LedgerReader::open(&service.dir)
        .map_err(|error| HttpError::from(&LedgerError::from(error)))?;
    let receipt = StopReceipt::create(
        history_of(&ledger, asker),
        stop,
        confirmations,
        &checkpoint,
        &UncheckedSignatures,
    )
    .map_err(not_selected)?;
    let file = ReceiptFile::try_from(receipt)
        .map_err(|error| HttpError::internal("receipt.unwritable", error))?;
    let completed = receipts
        .complete(file, history_of(&ledger, asker))
        .map_err(not_completed)?;
    completed
        .file
        .to_text()
        .map_err(|error| HttpError::internal("receipt.unwritable", error))
}
