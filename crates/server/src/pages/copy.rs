//! The ledger and the host's checkpoint as one download. A board whose passkeys can't cosign a receipt uses it as
//! proof.

use std::io::{self, Cursor, Write as _};
use std::sync::Arc;

use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use crate::error::HttpError;
use crate::service::Asker;
use althing::Checkpoint;
use althing::storage::LedgerFiles;

/// The size limit for the download, because the archive is built in memory.
const MAX_BYTES: u64 = 128 << 20;

pub(super) async fn download(asker: Asker) -> Result<Response, HttpError> {
    let checkpoint = asker.service.on_node(|node| node.checkpoint(None)).await?;
    let service = Arc::clone(&asker.service);
    let archive = asker.read_through(move || archive(&service.files, &checkpoint));
    let headers = [
        (header::CONTENT_TYPE, "application/zip"),
        (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"ledger.zip\"",
        ),
    ];
    Ok((headers, archive.await?).into_response())
}

/// A ledger directory with exactly the entries that the checkpoint covers.
fn archive(files: &LedgerFiles, checkpoint: &Checkpoint) -> Result<Vec<u8>, HttpError> {
    let head = checkpoint.head();
    let segments = crate::api::files::segments(files, head.tree.size)?;
    if segments.iter().map(|(_, bytes)| bytes).sum::<u64>() > MAX_BYTES {
        return Err(
            HttpError::conflict("ledger.too-large", "the ledger exceeds 128 MiB")
                .hint("copy its files one by one, as the Verify page shows under \"By hand\""),
        );
    }

    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, content: &[u8]| -> io::Result<()> {
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        zip.start_file(format!("ledger-copy/{name}"), options)?;
        zip.write_all(content)
    };

    for (name, text) in althing_app::copy::files(head.origin.ledger, Some(checkpoint)) {
        add(&name, text.as_bytes())?;
    }
    for (segment, bytes) in segments {
        let lines = files.read_segment(&segment, 0, bytes)?;
        add(&format!("ledger/{}", segment.name), &lines)?;
    }
    Ok(zip.finish().map_err(io::Error::from)?.into_inner())
}
