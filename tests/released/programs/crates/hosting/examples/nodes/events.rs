//! The event loop of a service.

use std::sync::Arc;
use std::time::Duration;

use althing::{Entry, Head, LedgerError};
use althing_hosting::Node;

/// Passes each entry after `cursor` to `apply`, until the node is closed.
pub fn project(
    node: &Node,
    cursor: Head,
    mut apply: impl FnMut(Entry),
) -> Result<(), Arc<LedgerError>> {
    let mut events = node.events(cursor).read_only();
    loop {
        match events.next_within(Duration::from_secs(60)) {
            Ok(Some(entry)) => apply(entry),
            Ok(None) => {}
            Err(error) => match *error {
                // The store is down, or the disk has stalled. The stream goes on where it was.
                LedgerError::Behind => {
                    eprintln!("waiting: {error}");
                    std::thread::sleep(Duration::from_secs(1));
                }
                LedgerError::Closed => return Ok(()),
                _ => return Err(error),
            },
        }
    }
}
