//! A receipt for an erasable record, together with the key of that one record.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::error::CliError;
use crate::exit::ExitReason;
use althing::receipts::ReceiptFile;
use althing::receipts::file::Receipt;
use althing::records::{RecordKey, RecordLog, StoredRecord};

#[derive(Serialize, Deserialize)]
enum Format {
    #[serde(rename = "althing.disclosure/1")]
    First,
}

#[derive(Serialize, Deserialize)]
struct Disclosure<'a> {
    format: Format,
    key: RecordKey,
    #[serde(borrow)]
    receipt: &'a RawValue,
}

/// Returns the text of a receipt, wrapped with the record's key if it has one.
pub fn write(receipt: &ReceiptFile, log: &RecordLog) -> Result<String, CliError> {
    let text = receipt.to_text()?;
    let Some(entry) = receipt.grant_receipt().and_then(|it| it.record.as_ref()) else {
        return Ok(text);
    };

    let Some(key) = log
        .open(&StoredRecord::read(entry.line.as_bytes())?)?
        .key()
        .cloned()
    else {
        return Ok(text);
    };

    let wrapped = serde_json::from_str(&text).and_then(|receipt| {
        serde_json::to_string(&Disclosure {
            format: Format::First,
            key,
            receipt,
        })
    });
    Ok(wrapped.map_err(|error| {
        CliError::new(ExitReason::Failure, "receipt.malformed", error.to_string())
    })? + "\n")
}

/// Parses a receipt with or without a record's key.
pub fn parse(bytes: &[u8]) -> Result<(ReceiptFile, Option<RecordKey>), CliError> {
    Ok(match serde_json::from_slice(bytes) {
        Ok(Disclosure { key, receipt, .. }) => (
            ReceiptFile::parse(format!("{receipt}\n").as_bytes())?,
            Some(key),
        ),
        Err(_) => (ReceiptFile::parse(bytes)?, None),
    })
}

/// Returns the decrypted data of a receipt's record.
pub fn open(receipt: &Receipt, key: &RecordKey) -> Result<Value, CliError> {
    let mismatch = || {
        CliError::new(
            ExitReason::Mismatch,
            "receipt.key",
            "the key in this receipt does not belong to its record",
        )
    };
    let record = StoredRecord::read(
        receipt
            .record
            .as_ref()
            .ok_or_else(mismatch)?
            .line
            .as_bytes(),
    )?;
    let json = key.open(&record).ok_or_else(mismatch)?.to_json();
    let mut data: Map<String, Value> = serde_json::from_str(&json).unwrap_or_default();
    data.retain(|name, _| !["record", "kind", "recorded_at"].contains(&name.as_str()));
    Ok(data.into())
}
