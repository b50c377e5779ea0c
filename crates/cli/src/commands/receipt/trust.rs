//! Chooses the trust anchor for a receipt, from the options or from the groups that this machine remembers.

use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::CliSession;
use crate::statement_file::read_text;
use althing::internal::stop::StopReceiptError;
use althing::internal::{files, side_files};
use althing::ledger::LedgerView;
use althing::receipts::{
    Caveat, KnownGroup, NoAnswer, ReceiptError, ReceiptFile, ReceiptFileError, Trust, TrustAnchor,
    VerifiedReceiptFile,
};
use althing::{LedgerId, MlDsaVerifier};
use althing_views::layout::{Text, dim, escaped};

/// The size limit for a remembered group's file, enough for the keys of the largest group.
const MAX_GROUP_BYTES: u64 = 128 << 20;

/// The fields that say what a verified receipt rests on.
#[derive(Serialize)]
pub struct TrustView {
    signed_by: String,
    trust: Trust,
}

impl TrustView {
    pub fn of(verified: &VerifiedReceiptFile) -> Self {
        let basis = verified.trust().basis();
        Self {
            signed_by: format!("{} of {} of {}", basis.signed, basis.total, basis.whose),
            trust: verified.trust().clone(),
        }
    }

    pub fn fields(&self) -> [(&'static str, String); 2] {
        let signers: Vec<_> = self
            .trust
            .signers()
            .iter()
            .map(|name| name.as_str())
            .collect();
        let basis = self.trust.basis();
        let weight = format!("weight {} of {}", basis.signed, basis.total);
        [
            ("signed by", format!("{} ({weight})", signers.join(", "))),
            ("trusted", self.trust.to_string()),
        ]
    }

    /// One line for each thing that the receipt does not prove.
    pub fn caveats(&self) -> Text {
        let mut text = Text::new();
        for caveat in self.trust.caveats() {
            match caveat {
                Caveat::LedgerIdOnly => {
                    text.hanging(dim("note:") + " ", Text::of(caveat.sentence()))
                }
                _ => text.warning(caveat.sentence()),
            };
        }
        text
    }
}

/// Verifies a receipt against `members`, or else against the newest known membership of the ledger `group`. If the
/// receipt proves a newer membership, that is remembered.
pub fn verify(
    receipt: &ReceiptFile,
    group: Option<LedgerId>,
    members: Option<&Path>,
    session: &CliSession,
) -> Result<VerifiedReceiptFile, CliError> {
    let ledger = group.unwrap_or_else(|| receipt.ledger());
    let memory = session.memory().dir();
    let memory = memory.map(|dir| dir.join("groups").join(format!("{ledger}.json")));
    let remembered = match own_group(ledger, session)? {
        Some(own) => Some(own),
        None => memory.as_deref().map(load).transpose()?.flatten(),
    };

    let anchor = match (members, remembered.clone()) {
        (Some(file), _) => TrustAnchor::Members(read_members(file)?),
        (None, Some(known)) => TrustAnchor::Remembered(known),
        (None, None) if group.is_some() || session.memory().trusts(ledger)? => {
            TrustAnchor::Ledger(ledger)
        }
        (None, None) => return Err(NoAnswer::NoTrust.into()),
    };

    let verified = receipt.verify(&anchor, &MlDsaVerifier);
    let verified = verified.map_err(|error| explain(error, &anchor, memory.as_deref()))?;

    if let (TrustAnchor::Members(_), Some(known)) = (&anchor, &remembered) {
        // The `--members` list decides the result, but an outdated list must not replace the remembered group.
        let known = TrustAnchor::Remembered(known.clone());
        if let Err(error) = receipt.verify(&known, &MlDsaVerifier) {
            let error = explain(error, &known, memory.as_deref());
            let hint = error.hint.as_deref().unwrap_or_default();
            session.warn(&escaped(&format!("{}; {hint}", error.message)));
            return Ok(verified);
        }
    }

    if let Some(newest) = verified.trust().newest_group()
        && remembered.is_none_or(|known| newest.is_newer_than(&known))
        && let Err(error) = store(newest, memory)
    {
        session.warn(&escaped(&format!(
            "this group's members can't be remembered, so a conflicting receipt would go unnoticed: {error}"
        )));
    }
    Ok(verified)
}

/// The members according to this machine's own replica of the ledger, which no receipt can overrule.
fn own_group(ledger: LedgerId, session: &CliSession) -> Result<Option<KnownGroup>, CliError> {
    let dir = session.ledger_dir();
    let pinned = session.memory().of_path(dir)?;
    let Some(pinned) = pinned.filter(|pinned| pinned.ledger == ledger && pinned.confers_trust())
    else {
        return Ok(None);
    };
    if !session.memory().trusts(ledger)? {
        return Ok(None);
    }
    // A receipt has to work while the ledger is gone or damaged.
    let Ok(view) = LedgerView::open_checked(dir, &MlDsaVerifier, pinned.checked()) else {
        return Ok(None);
    };
    let is_current = view.state.ledger == ledger && view.head.seq >= pinned.seq;
    Ok(is_current.then(|| KnownGroup::of(&view.state)))
}

fn read_members(file: &Path) -> Result<KnownGroup, CliError> {
    serde_json::from_str(&read_text(file)?).map_err(|error| {
        CliError::usage("receipt.members", format!("{}: {error}", file.display()))
            .hint("`althing receipt members` writes such a file")
    })
}

/// Loads a remembered group. An unreadable file is an error, because it might contradict the receipt.
fn load(file: &Path) -> Result<Option<KnownGroup>, CliError> {
    let text = files::read_if_there(file, MAX_GROUP_BYTES);
    let text = text.map_err(|error| CliError::file(file, &error))?;
    let known = text.map(|text| serde_json::from_str(&text)).transpose();
    known.map_err(|error| {
        let message = format!("{}: {error}", file.display());
        CliError::new(ExitReason::Failure, "state.malformed", message)
            .hint("restore the file, or delete it to verify from the ledger id again")
    })
}

fn store(group: &KnownGroup, file: Option<PathBuf>) -> io::Result<()> {
    let file = file.ok_or_else(|| io::Error::other("there is no state directory"))?;
    files::create_state_dirs(files::parent_of(&file))?;
    side_files::write(&file, 0o600, &serde_json::to_vec(group)?, MAX_GROUP_BYTES)
}

/// Adds a hint on how to proceed, which depends on the trust anchor.
fn explain(error: ReceiptFileError, anchor: &TrustAnchor, memory: Option<&Path>) -> CliError {
    let hint = match (&error, anchor, memory) {
        (ReceiptFileError::Conflict { .. }, _, Some(file)) => format!(
            "keep both receipts, and ask several members for `althing receipt members`; if the earlier receipt was the \
             false one, delete {}",
            file.display()
        ),
        (ReceiptFileError::Receipt(ReceiptError::TooFewSignatures { .. }), TrustAnchor::Members(_), _) => {
            "for a receipt that is older than the list, use --group; otherwise ask for a new receipt or a current list"
                .to_owned()
        }
        (ReceiptFileError::Receipt(ReceiptError::TooFewSignatures { .. }) | ReceiptFileError::Minority { .. }, ..) => {
            "ask a member for a new receipt from `althing receipt create`".to_owned()
        }
        _ => return error.into(),
    };
    CliError::from(error).hint(hint)
}

impl From<ReceiptFileError> for CliError {
    fn from(error: ReceiptFileError) -> Self {
        let exit = match error {
            ReceiptFileError::Receipt(error) => return error.into(),
            ReceiptFileError::Stop(StopReceiptError::Confirmation(_)) => ExitReason::BadSignature,
            _ => ExitReason::Mismatch,
        };
        Self::new(exit, error.code(), error.to_string())
    }
}
