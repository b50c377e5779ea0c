//! What happens when a page is damaged and the ledger can't supply it either.
//!
//! The state's methods return references and can't fail, and their signatures are part of the released API. So the
//! computation unwinds to the nearest [`reading_pages`], which turns that into an error. Nothing is cached on the way,
//! and the next computation tries again.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::view::LedgerError;

const PROBLEM: &str =
    "a part of the snapshot is damaged, and the ledger can't be read to restore it";

thread_local! {
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

struct LostPage;

/// Runs `work`, which reads a state that may come from a snapshot.
///
/// # Errors
/// If it needs a page that is lost. Any other panic passes through.
pub fn reading_pages<T>(work: impl FnOnce() -> T) -> Result<T, LedgerError> {
    let was_caught = IS_CAUGHT.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(was_caught);

    match outcome {
        Ok(value) => Ok(value),
        Err(payload) if payload.is::<LostPage>() => Err(io::Error::other(PROBLEM).into()),
        Err(payload) => resume_unwind(payload),
    }
}

#[allow(clippy::panic, reason = "the caller can't return an error")]
pub(super) fn abandon() -> ! {
    if IS_CAUGHT.get() && cfg!(panic = "unwind") {
        // Unlike a panic, this prints nothing and calls none of the program's hooks.
        resume_unwind(Box::new(LostPage));
    }
    panic!("{PROBLEM}: run `althing verify`")
}
