//! Which grants a plan lists for people, and which it only counts.

use althing::plan::Consequences;
use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::{Action, GrantId, Seconds};

use super::versions::lasting;
use super::warnings_in_list;
use crate::wording::afterwards::Afterwards;
use crate::wording::names::Names;

fn pass(group: &mut TestGroup, days: u32, scope: &str) -> GrantId {
    group.pass(&[0, 1], Action::AuthorizeModel(lasting(days, scope)))
}

/// Two versions in two environments.
fn versions() -> (TestGroup, [GrantId; 4]) {
    let mut group = TestGroup::of(&[1; 3]);
    let scopes = [
        "env=prod artifact=1",
        "env=prod artifact=2",
        "env=test artifact=1",
        "env=test artifact=2",
    ];
    let grants = scopes.map(|scope| pass(&mut group, 90, scope));
    (group, grants)
}

/// The rows that people get, the line that counts the rest, and the number of rows in JSON.
fn lists(group: &TestGroup, action: Action) -> (Vec<String>, Option<String>, usize) {
    let mut group = group.clone();
    let id = group.propose(0, action.clone());
    let found = Consequences::of_vote(&group.state, group.proposal(id), None, group.now);
    let list = |names: &Names<'_>| {
        let mut list = Afterwards::default();
        list.add(names, &action, &found, true, group.now);
        list
    };

    let names = Names::of(&group.state).for_terminal();
    let for_people = list(&names);
    let rows = for_people.rows.iter().map(|row| {
        let mark = row.mark.unwrap_or('=');
        match row.what.starts_with("all ") || row.what.starts_with("both ") {
            true => format!("{mark} {}", row.what),
            false => mark.to_string(),
        }
    });
    let for_programs = list(&Names::of(&group.state));
    let in_json = for_programs.rows.len() + for_programs.omitted;
    (rows.collect(), for_people.others(&names), in_json)
}

#[test]
fn grants_that_simply_stay_allowed_are_counted() {
    let (mut group, grants) = versions();
    let mut release = lasting(90, "env=prod artifact=3");
    release.replaces.insert(grants[0]);
    let (rows, others, in_json) = lists(&group, Action::AuthorizeModel(release));
    assert_eq!(rows, ["-", "+"]);
    assert_eq!(others.unwrap(), "3 other grants stay allowed");
    assert_eq!(in_json, 5);

    // One of these overlaps the grant that ends, and the other starts later.
    pass(&mut group, 90, "env=prod env=test artifact=1");
    let mut later = lasting(90, "env=prod artifact=4");
    later.not_before = Some(group.now.saturating_add(Seconds::DAY));
    group.pass(&[0, 1], Action::AuthorizeModel(later));
    let revocation = Action::RevokeModel(RevocationTerms {
        grant_id: Some(grants[0]),
        subject: actions::model("chat"),
    });
    let (mut rows, others, in_json) = lists(&group, revocation);
    rows.sort();
    assert_eq!(rows, ["-", "=", "="]);
    assert_eq!(others.unwrap(), "3 other grants stay allowed");
    assert_eq!(in_json, 6);
}

#[test]
fn a_freeze_has_one_row_only_if_all_grants_fare_alike() {
    let (mut group, _) = versions();
    let freeze = actions::freeze("chat", 3);
    let merged = (vec!["- all 4 grants".to_owned()], None, 4);
    assert_eq!(lists(&group, freeze.clone()), merged);
    assert_eq!(lists(&group, actions::revoke("chat")).0, ["-"; 4]);

    // This one expires during the freeze.
    pass(&mut group, 1, "env=prod artifact=3");
    assert_eq!(lists(&group, freeze).0, ["-"; 5]);
}

#[test]
fn a_vote_that_brings_a_replaced_version_back_says_that_it_may_not_run() {
    let (mut group, grants) = versions();
    let mut release = lasting(90, "env=prod artifact=3");
    release.replaces.insert(grants[0]);
    group.pass(&[0, 1], Action::AuthorizeModel(release));

    for (scope, is_back) in [("env=prod artifact=1", true), ("env=lab artifact=1", false)] {
        let id = group.propose(0, Action::AuthorizeModel(lasting(30, scope)));
        let warnings = warnings_in_list(&group, id).join(" ");
        let says_so = warnings.contains("was replaced on")
            && warnings.contains("may not run until this passes");
        assert_eq!(says_so, is_back, "{warnings}");
    }
}
