//! A real [`Node`] for a test group. This needs the feature `testing`.

#![allow(clippy::expect_used, reason = "fixtures fail the test that uses them")]

use std::sync::Arc;

use parking_lot::Mutex;
use tempfile::TempDir;

use crate::Node;
use althing::Timestamp;
use althing::authorization::PinnedHeads;
use althing::ledger::LedgerOptions;
use althing::testing::{InstalledGroup, TestGroup};

/// The host of a test group, with real signatures and every member's key, in a temporary directory.
///
/// ```
/// use althing::Context;
/// use althing::testing::{TestGroup, actions};
/// use althing_hosting::testing::TestNode;
///
/// let mut group = TestGroup::of(&[1, 1, 1]);
/// group.pass(&[0, 1], actions::authorize("triage"));
///
/// let host = TestNode::of(&group);
/// assert!(host.node().authorize(&"triage".parse()?, &Context::default())?.is_allowed());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct TestNode {
    node: Arc<Node>,
    installed: InstalledGroup,
    clock: Arc<Mutex<Timestamp>>,
    /// Last, so that the node is closed before its files are removed.
    _dir: TempDir,
}

impl TestNode {
    /// [Installs](TestGroup::install) a group and opens it. The node's clock stands at the group's time.
    ///
    /// # Panics
    /// As [`TestGroup::install`].
    #[must_use]
    pub fn of(group: &TestGroup) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let installed = group.install(dir.path());

        let clock = Arc::new(Mutex::new(group.now));
        let time = Arc::clone(&clock);
        let node = Node::builder(installed.ledger_dir())
            .keys(installed.keys().clone())
            .pinned_heads(PinnedHeads::new(dir.path().join("state")))
            .ledger_options(LedgerOptions {
                clock: Arc::new(move || *time.lock()),
                ..LedgerOptions::default()
            })
            .open()
            .expect("an installed group opens");
        node.ledger().trust_clock();
        Self {
            node,
            installed,
            clock,
            _dir: dir,
        }
    }

    /// The node.
    #[must_use]
    pub const fn node(&self) -> &Arc<Node> {
        &self.node
    }

    /// The node's directories and keys, and the ids of the group's proposals in the installed ledger.
    #[must_use]
    pub const fn installed(&self) -> &InstalledGroup {
        &self.installed
    }

    /// Sets the node's clock, such as to a deadline.
    pub fn set_time(&self, now: Timestamp) {
        *self.clock.lock() = now;
    }
}
