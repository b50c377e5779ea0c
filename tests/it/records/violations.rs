//! Which violations still need attention, and which version made them.

use althing::internal::records::{CoveringGrant, day_before};
use althing::records::{LogOptions, UseCounts};
use althing::rules::action::RevocationTerms;
use althing::rules::grants::CheckReason::{self, Frozen, NoGrant, OutOfScope, Revoked};
use althing::{Action, GrantId};

use super::assessment::{Member, approve};
use super::*;

type Pairs = &'static [(&'static str, &'static str)];

fn form_with(pairs: &[(&str, &str)]) -> LogOptions {
    let mut context = althing::Context::default();
    for (key, value) in pairs {
        context.set(key, value).unwrap();
    }
    form().context(context)
}

fn call(member: &mut Member, context: Pairs) {
    let records = &member.machine.records;
    records.append(form_with(context), "{}").unwrap();
    member.wait(1);
}

fn assessed(member: &Member) -> UseCounts {
    let group = &member.group;
    let counts = UseCounts::default().assessed(member.machine.path(), &group.state, group.now);
    counts.unwrap()
}

fn open(member: &Member) -> Vec<(CheckReason, u64)> {
    let since = day_before(member.group.now, 29);
    let all = assessed(member).open_violations(&member.group.state, since);
    let days = all.into_iter().flat_map(|it| it.days.into_values());
    days.flatten().collect()
}

fn revoke(grant: GrantId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: actions::model("triage"),
    })
}

#[test]
fn a_later_grant_resolves_only_the_violations_that_it_would_have_allowed() {
    let mut member = Member::new();
    call(&mut member, &[("env", "prod")]);
    call(&mut member, &[("env", "prod")]);
    call(&mut member, &[("env", "dev")]);

    for (env, expected) in [
        ("test", vec![(NoGrant, 3)]),
        ("dev", vec![(NoGrant, 2)]),
        ("prod", vec![]),
    ] {
        member.hear(approve(&[("env", env)], &[]));
        assert_eq!(open(&member), expected, "{env}");
    }
}

#[test]
fn a_call_during_a_freeze_needs_attention_for_30_days_despite_a_renewal() {
    let mut member = Member::new();
    let first = member.hear(approve(&[], &[]));
    member.hear(actions::freeze("triage", 1));
    call(&mut member, &[]);
    member.hear(approve(&[], &[first]));
    assert_eq!(open(&member), [(Frozen, 1)]);

    member.wait(31 * 86_400);
    assert_eq!(open(&member), []);
}

#[test]
fn an_old_import_is_resolved_only_by_a_grant_after_its_recording_whose_limits_it_shows() {
    let mut member = Member::new();
    let row = json!({"time": member.group.now, "amount": 900}).to_string();
    member.wait(40 * 86_400);
    member.hear(approve(&[], &[]));
    let options = form().imported();
    member.machine.records.append_with(options, row).unwrap();
    member.wait(1);
    assert_eq!(open(&member), [(NoGrant, 1)]);

    member.hear(approve(&[("max_amount", "5")], &[]));
    assert_eq!(open(&member), [(NoGrant, 1)]);
    member.hear(approve(&[], &[]));
    assert_eq!(open(&member), []);
}

#[test]
fn contexts_beyond_the_limit_are_resolved_only_by_a_grant_without_limits() {
    let mut member = Member::new();
    for number in 0..130 {
        let form = form_with(&[("env", "prod"), ("trace", &number.to_string())]);
        member.machine.records.append(form, "{}").unwrap();
    }
    member.wait(1);
    member.hear(approve(&[("env", "prod")], &[]));
    assert_eq!(open(&member), [(NoGrant, 30)]);
    member.hear(approve(&[], &[]));
    assert_eq!(open(&member), []);
}

#[test]
fn counts_that_an_earlier_release_has_saved_get_their_contexts_back() {
    let mut member = Member::new();
    member.machine.record("1\n".repeat(6_000)).unwrap();
    member.wait(1);
    member.hear(approve(&[], &[]));
    assessed(&member);

    let file = member.machine.path().join("records/uses.json");
    let saved = fs::read_to_string(&file).unwrap();
    assert!(saved.contains("\"requests\""));
    fs::write(&file, saved.replace("\"requests\"", "\"dropped\"")).unwrap();
    assert_eq!(open(&member), []);
}

#[test]
fn a_violation_counts_under_the_grant_and_the_reason_of_its_own_version() {
    let mut member = Member::new();
    let revoked = member.hear(approve(&[("version", "1")], &[]));
    let replaced = member.hear(approve(&[("version", "2")], &[]));
    let wide = member.hear(approve(&[("version", "3")], &[replaced]));
    let live = member.hear(approve(&[("version", "3"), ("env", "prod")], &[wide]));
    member.hear(revoke(revoked));
    for context in [
        &[("version", "1")][..],
        &[("version", "1")],
        &[("version", "2")],
        // These are outside the limits: one since a replacement, and the other from the start.
        &[("version", "3"), ("env", "dev")],
        &[("version", "4")],
    ] {
        call(&mut member, context);
    }
    let subject = actions::model("triage");
    let blocked = member.local().block(&subject, "", "", member.group.now);
    blocked.unwrap();
    member.wait(5);
    call(&mut member, &[("version", "3"), ("env", "prod")]);
    call(&mut member, &[("version", "1")]);

    assert_eq!(open(&member), [(Revoked, 4), (OutOfScope, 2), (Frozen, 1)]);
    let counts = assessed(&member);
    let by_grant = counts.violations_by_grant(counts.names.keys().next().unwrap());
    let found = by_grant
        .into_iter()
        .map(|((reason, grant), count)| (CoveringGrant::id(grant), reason, count));
    assert_eq!(
        BTreeSet::from_iter(found),
        [
            (revoked, Revoked, 3),
            (replaced, Revoked, 1),
            (live, Frozen, 1)
        ]
        .into()
    );
}
