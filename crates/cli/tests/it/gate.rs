//! The question that deploy scripts ask of a ledger or a receipt.

use std::fs;

use crate::harness::Place;

/// The digest that `model-signing` 1.1 gives for the same files.
#[test]
fn only_the_approved_files_of_a_model_are_allowed() {
    let place = Place::founded();
    fs::create_dir_all(place.path("model/sub")).unwrap();
    place.file("model/b.bin", "weights");
    place.file("model/sub/a.json", "{}");
    place.file("model/.gitignore", "ignored");
    place.pass("authorize-model did:example:triage --artifact model");
    let check = "check did:example:triage --kind model --artifact";
    place.ok(&format!("{check} model"));
    place.file("model/.gitignore", "changed");
    place.ok(&format!("{check} model"));
    let digest = "785c42476c67e6f05a4bd7ffce1bbc4fd8ff782c44cfe43aa1775619681fa70a";
    place.ok(&format!("{check} {digest}"));
    assert_eq!(place.json("artifact model")["sha256"], digest);
    place.file("model/sub/a.json", "{ }");
    place.run(&format!("{check} model")).exits(3);
    place.run(&format!("{check} nothing-here")).exits(2);
    std::os::unix::fs::symlink("b.bin", place.path("model/link")).unwrap();
    place.run(&format!("{check} model")).exits(2);
}

#[test]
fn a_ledger_and_a_receipt_take_the_same_question() {
    let place = Place::founded();
    let grant = place.pass("authorize-model did:example:triage --scope environment=prod");
    place.ok(&format!(
        "receipt create {grant} --as ada --as bea --as dan --out r.json"
    ));
    for (question, exit) in [
        (
            "did:example:triage --kind model --context environment=prod",
            0,
        ),
        (
            "did:example:triage --kind model --context environment=test",
            3,
        ),
        (
            "did:example:triage --kind agent --context environment=prod",
            3,
        ),
        (
            "did:example:other --kind model --context environment=prod",
            3,
        ),
    ] {
        place.run(&format!("check {question}")).exits(exit);
        place
            .run(&format!("receipt verify {question} --receipt r.json"))
            .exits(exit);
        for instead in ["", "--why", "--at 5"] {
            place
                .run(&format!("receipt verify {question} {instead}"))
                .exits(2);
        }
    }
}

#[test]
fn the_receipt_of_a_use_that_was_not_allowed_says_so() {
    let place = Place::founded();
    place.pass("authorize-model did:example:triage --scope environment=prod");
    place
        .run_with("record prediction --subject did:example:triage", b"1")
        .exits(0);
    place.ok("records anchor --as ada");
    place.ok("receipt create --record 1 --as ada --as bea --as dan --out r.json");
    let shown = place.ok("receipt show r.json").stdout;
    assert!(shown.contains("NOT allowed: out-of-scope"), "{shown}");
}
