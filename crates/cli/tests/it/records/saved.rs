//! Ballots and policies as people save them.

use super::*;

#[test]
fn a_reformatted_ballot_counts_and_an_edited_one_does_not() {
    let place = Place::founded();
    let id = place.propose("authorize-model did:example:triage");
    let ballot = place
        .ok(&format!("vote {id} approve --as bea --out -"))
        .json();
    let pretty = format!("\u{feff}{ballot:#}").replace("approve", "\\u0061pprove");
    let submit = |text: &str| {
        place.run_with(
            "submit -",
            &Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes)),
        )
    };
    assert_ne!(submit(&pretty.replace("\\u0061pprove", "reject")).code, 0);
    submit(&pretty.replace("\"decision\"", "\"decision\":\"reject\",\"decision\"")).exits(2);
    submit(&pretty).exits(0);
}

#[test]
fn a_scope_value_that_differs_only_by_case_or_spaces_is_warned_of() {
    let place = Place::founded();
    place.file("policy", r#"[{"kinds":["authorize-model"],"name":"all","approvers":4,"scope":{"environment":[" prod "]}}]"#);
    let warns = |command: &str| format!("{:?}", place.ok(command)).contains("differs from");
    assert!(warns("policy lint policy --json"));
    assert!(warns(
        "init --name Other --founder ada --policy policy --out founding"
    ));
    place.pass("authorize-model a --scope environment=prod");
    for (value, expected) in [
        ("Prod", true),
        ("Prod --json", true),
        ("prod", false),
        ("test", false),
    ] {
        assert_eq!(
            warns(&format!(
                "propose authorize-model b --title B --as ada --scope environment={value}"
            )),
            expected
        );
    }
}
