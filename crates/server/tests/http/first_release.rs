//! The first release's addresses and fields.

use super::harness::{Group, Server};

#[test]
fn the_predictions_page_names_its_replacement() {
    let group = Group::new();
    let server = Server::start(&group, "");
    let answer = server.ask("GET", "/predictions", &[], "").is(410);
    assert!(answer.text().contains("records find"));
}
