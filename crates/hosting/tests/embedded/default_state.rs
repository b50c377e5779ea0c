//! A node that is given no state directory. The default depends on the environment, so each case has its own process.

use std::fs;
use std::process::Command;

use super::{install_long_group, is_allowed};
use althing_hosting::Node;

#[test]
#[ignore = "the test below runs it, with a home directory of its own"]
fn answer_with_the_defaults() {
    if let Some(dir) = std::env::var_os("LEDGER_OF_TEST") {
        let node = Node::builder(dir).open().unwrap();
        assert_eq!(is_allowed(&node), Some(true));
    }
}

#[test]
fn a_node_pins_its_head_in_the_default_state_directory_if_it_can() {
    for (variable, value, pinned_in) in [
        ("HOME", "home", Some("home/.local/state/althing")),
        ("ALTHING_STATE", "named", Some("named")),
        ("HOME", "file", None),
    ] {
        let root = tempfile::tempdir().unwrap();
        install_long_group(root.path());
        fs::write(root.path().join("file"), "").unwrap();

        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--ignored", "answer_with_the_defaults"])
            .env_clear()
            .env(variable, root.path().join(value))
            .env("LEDGER_OF_TEST", root.path().join("ledger"))
            .output()
            .unwrap();
        assert!(child.status.success(), "{child:?}");
        if let Some(state) = pinned_in {
            let pins = fs::read_dir(root.path().join(state).join("ledgers"));
            assert_eq!(pins.unwrap().count(), 1);
        }
    }
}
