//! The ledger, the host's checkpoint and the confirmations of stops as one download. A board whose passkeys can't
//! cosign a receipt uses it as proof.

use std::io::{self, Cursor, Write as _};

use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use crate::api::group::state_at;
use crate::error::HttpError;
use crate::service::Asker;
use althing::Checkpoint;
use althing::internal::side_files::CONFIRMATIONS;
use althing::ledger::past::{AsOf, HistoryPoint};
use althing::storage::LedgerFiles;
use althing_app::copy::{self, DIR_MODE, FILE_MODE};

/// The size limit for the download, because the archive is built in memory.
const MAX_BYTES: u64 = 128 << 20;

pub(super) async fn download(asker: Asker) -> Result<Response, HttpError> {
    let authorizer = asker.service.authorizer_or_last().await?;
    let checkpoint = asker.service.on_node(|node| node.checkpoint(None)).await?;
    // The confirmations have to verify under the keys of the entries that are copied.
    let end = HistoryPoint::Seq(checkpoint.head().tree.size);
    let end = AsOf::new(None, Some(end)).map_err(io::Error::other)?;

    let reader = asker.clone();
    let archive = asker.read(move || {
        let service = &reader.service;
        let then = state_at(&reader, end)?;
        let others = copy::files(&service.dir, &authorizer, &then.state, Some(&checkpoint))?;
        archive(&service.files, &checkpoint, &others)
    });
    let headers = [
        (header::CONTENT_TYPE, "application/zip"),
        (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"ledger.zip\"",
        ),
    ];
    Ok((headers, archive.await?).into_response())
}

/// A ledger directory with exactly the entries that the checkpoint covers, and `others` beside them.
fn archive(
    files: &LedgerFiles,
    checkpoint: &Checkpoint,
    others: &[(String, String)],
) -> Result<Vec<u8>, HttpError> {
    let head = checkpoint.head();
    let segments = crate::api::files::segments(files, head.tree.size)?;
    if segments.iter().map(|(_, bytes)| bytes).sum::<u64>() > MAX_BYTES {
        return Err(
            HttpError::conflict("ledger.too-large", "the ledger exceeds 128 MiB")
                .hint("copy its files one by one, as the Verify page shows under \"By hand\""),
        );
    }

    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
    for dir in ["", "ledger", CONFIRMATIONS.name()] {
        zip.add_directory(
            format!("ledger-copy/{dir}"),
            options.unix_permissions(DIR_MODE),
        )
        .map_err(io::Error::from)?;
    }
    let mut add = |name: &str, content: &[u8]| -> io::Result<()> {
        zip.start_file(
            format!("ledger-copy/{name}"),
            options.unix_permissions(FILE_MODE),
        )?;
        zip.write_all(content)
    };

    for (name, text) in others {
        add(name, text.as_bytes())?;
    }
    for (segment, bytes) in segments {
        let lines = files.read_segment(&segment, 0, bytes)?;
        add(&format!("ledger/{}", segment.name), &lines)?;
    }
    Ok(zip.finish().map_err(io::Error::from)?.into_inner())
}
