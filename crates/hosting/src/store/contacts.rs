//! `contacts.json`: when this installation last heard from the group.

use std::io;
use std::path::Path;

use althing::internal::authorization::Contacts;
use althing::internal::side_files::CONTACTS;

/// Applies `change`, and writes the file if the result differs.
///
/// This takes no lock, because a stop must not wait for one. If two processes write at once, the next exchange repeats
/// the update that was lost.
pub(crate) fn update(dir: &Path, change: impl FnOnce(&mut Contacts)) -> io::Result<()> {
    let stored = Contacts::load(dir);
    let mut contacts = stored.clone();
    change(&mut contacts);
    if contacts == stored {
        return Ok(());
    }
    CONTACTS.store(dir, &contacts)
}
