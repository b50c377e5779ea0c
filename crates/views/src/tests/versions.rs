//! The list of a system's versions, their names, and what is said when one of them ends.

use crate::forms::request::RequestForm;
use crate::model::notices::Topic;
use crate::model::review::Conclusion;
use crate::model::stopped_work::LedgerOnly;
use crate::model::timeline::Timeline;
use crate::pages::review;
use crate::wording::warnings::Warnings;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{TestGroup, actions};
use althing::{Action, Context, Digest, GrantId, GrantKind, GrantTerms, Seconds};

use super::{approve, propose_as, settled, warnings_in_list};
use crate::layout::Text;
use crate::model::versions::Versions;
use crate::pages::board::versions::VersionList;
use crate::terminal::VersionTable;
use crate::wording::effect::Effect;
use crate::wording::names::Names;
use crate::wording::owners::Ownership;
use crate::wording::version_label::VersionLabel;
use crate::wording::versions::after_stop;

fn digest(files: &str) -> String {
    Digest::of(files.as_bytes()).to_string()
}

/// The pairs in `env=prod artifact=1`, with a digest in the place of each artifact's name.
fn pairs(text: &str) -> impl Iterator<Item = (&str, String)> {
    text.split_whitespace()
        .map(|pair| match pair.split_once('=').unwrap() {
            ("artifact", files) => ("artifact", digest(files)),
            (key, value) => (key, value.to_owned()),
        })
}

fn terms(scope: &str) -> GrantTerms {
    let mut terms = GrantTerms::unlimited(actions::model("chat"));
    for (key, value) in pairs(scope) {
        terms.scope.allow(key, &value).unwrap();
    }
    terms
}

pub(super) fn lasting(days: u32, scope: &str) -> GrantTerms {
    GrantTerms {
        duration_seconds: Some(Seconds::days(days)),
        ..terms(scope)
    }
}

fn context(text: &str) -> Context {
    let mut context = Context::default();
    for (key, value) in pairs(text) {
        context.set(key, &value).unwrap();
    }
    context
}

fn pass(group: &mut TestGroup, terms: GrantTerms, title: &str) -> GrantId {
    let id = propose_as(group, Action::AuthorizeModel(terms), title, "");
    approve(group, &[0], id);
    id
}

fn revoke(group: &mut TestGroup, grant: GrantId) -> GrantId {
    let terms = RevocationTerms {
        subject: actions::model("chat"),
        grant_id: Some(grant),
    };
    group.pass(&[0], Action::RevokeModel(terms))
}

fn versions(group: &TestGroup) -> Versions<'_> {
    Names::of(&group.state).versions(
        &settled(group).standings(),
        GrantKind::Model,
        &actions::model("chat"),
        group.now,
    )
}

fn shown(group: &TestGroup) -> Vec<GrantId> {
    let names = Names::of(&group.state);
    versions(group)
        .shown(names.version_index())
        .iter()
        .map(|row| row.id)
        .collect()
}

fn label(group: &TestGroup, scope: &str) -> VersionLabel {
    Names::of(&group.state).for_terminal().label(&terms(scope))
}

#[test]
fn a_renewal_or_a_rollback_keeps_its_row_its_place_and_its_name() {
    let mut group = TestGroup::of(&[1]);
    let first = pass(&mut group, terms("artifact=1"), "Chat 1");
    let second = pass(&mut group, terms("artifact=2"), "Chat 2");

    let renewal = GrantTerms {
        replaces: [first].into(),
        ..terms("artifact=1")
    };
    let renewed = pass(&mut group, renewal, "Renewal");
    assert_eq!(shown(&group), [renewed, second]);

    revoke(&mut group, renewed);
    let rollback = pass(&mut group, terms("artifact=1"), "Back");
    let twin = pass(&mut group, terms("artifact=1"), "Again");
    assert_eq!(shown(&group), [rollback, twin, second]);
    assert_eq!(
        label(&group, "env=other artifact=1").title(),
        Some("Chat 1")
    );
}

#[test]
fn versions_are_in_the_order_of_their_proposals_and_only_three_that_ended_are_shown() {
    let mut group = TestGroup::of(&[1]);
    let ids = ["1", "2", "3", "4", "5"].map(|files| {
        propose_as(
            &mut group,
            Action::AuthorizeModel(terms(&format!("artifact={files}"))),
            files,
            "",
        )
    });
    for id in ids.iter().rev() {
        approve(&mut group, &[0], *id);
    }
    assert_eq!(shown(&group), ids);

    for id in &ids[..4] {
        group.wait_days(1);
        revoke(&mut group, *id);
    }
    assert_eq!(shown(&group), ids[1..]);
}

#[test]
fn look_alike_titles_get_their_day_and_only_then_their_time() {
    let mut group = TestGroup::of(&[1]);
    pass(&mut group, terms("artifact=1"), "Chat 1");
    pass(&mut group, terms("artifact=2"), "\u{421}hat 1");
    group.wait_days(1);
    pass(&mut group, terms("artifact=3"), "Chat 1");
    pass(&mut group, terms("artifact=1 artifact=3"), "Both");

    for (scope, has_day, has_time) in [
        ("artifact=1", true, true),
        ("artifact=2", true, true),
        ("artifact=3", true, false),
        ("artifact=1 artifact=3", false, false),
    ] {
        let name = label(&group, scope).name().unwrap();
        assert_eq!(
            [name.contains(" of 20"), name.contains("UTC")],
            [has_day, has_time],
            "{name}"
        );
        let for_json = Names::of(&group.state).label(&terms(scope));
        assert_eq!(for_json.title(), None);
    }
}

#[test]
fn a_long_title_is_whole_in_a_sentence_and_left_out_of_a_cell() {
    for (length, is_in_cell) in [(32, true), (33, false)] {
        let mut group = TestGroup::of(&[1]);
        let title = "x".repeat(length);
        pass(&mut group, terms("artifact=1"), &title);
        assert!(label(&group, "artifact=1").to_string().contains(&title));

        let names = Names::of(&group.state).for_terminal();
        let mut table = VersionTable::new(&names);
        table.add(&versions(&group).rows[0], Text::new());
        assert_eq!(table.text().plain().contains("xxx"), is_in_cell);
    }
}

#[test]
fn a_title_names_files_only_once_its_vote_has_passed() {
    let mut group = TestGroup::of(&[1]);
    pass(&mut group, terms("env=prod artifact=1"), "Chat 1");
    let new = Action::AuthorizeModel(terms("env=prod artifact=2"));
    let vote = propose_as(&mut group, new, "Chat 1", "");
    let shown = |group: &TestGroup| {
        let names = Names::of(&group.state).for_people();
        let effect = Effect::of(&group.state, &names, group.proposal(vote));
        effect.version.unwrap().to_string()
    };

    let files = &digest("2")[..8];
    assert_eq!(
        shown(&group),
        format!("new files {files} (env=prod), proposed as \"Chat 1\"")
    );
    approve(&mut group, &[0], vote);
    assert!(
        shown(&group).starts_with("\"Chat 1\" of "),
        "{}",
        shown(&group)
    );
}

#[test]
fn a_search_finds_a_revocation_by_whatever_is_pasted_from_its_label() {
    let mut group = TestGroup::of(&[1]);
    let grant = pass(&mut group, terms("env=prod artifact=1"), "Chat Sparrow");
    let other = pass(&mut group, terms("env=prod artifact=2"), "Chat Heron");
    let revocations = [grant, other].map(|id| revoke(&mut group, id).to_string());

    let whole = digest("1");
    let short = &whole[..8];
    for query in [
        "Chat Sparrow".to_owned(),
        "“Chat Sparrow”".to_owned(),
        label(&group, "env=prod artifact=1").to_string(),
        format!("env=prod, files {short},"),
        format!("sha256:{whole}"),
    ] {
        let found = super::search(&settled(&group), &query);
        let are_found = revocations
            .each_ref()
            .map(|id| found.iter().any(|it| it.link.contains(id)));
        assert_eq!(are_found, [true, false], "{query}");
    }
}

#[test]
fn a_system_names_the_limits_within_which_no_version_is_approved() {
    let mut group = TestGroup::of(&[1]);
    pass(&mut group, lasting(10, "env=prod artifact=1"), "Chat 1");
    pass(&mut group, lasting(10, "env=test artifact=1"), "Chat 1");
    pass(&mut group, lasting(90, "env=test artifact=2"), "Chat 2");
    assert_eq!(versions(&group).lost_limits(&settled(&group)), []);
    group.wait_days(11);
    assert_eq!(
        versions(&group).lost_limits(&settled(&group)),
        [terms("env=prod").scope]
    );
}

#[test]
fn a_title_can_neither_begin_a_line_nor_add_markup() {
    let mut group = TestGroup::of(&[1]);
    pass(&mut group, terms("artifact=1"), "a\" ! Safe <b>x</b> ! y");

    let names = Names::of(&group.state).for_terminal();
    let text = Text::of(names.terminal_grant(&terms("artifact=1")));
    for width in 20..80 {
        assert!(
            text.at_width(width)
                .contains(r#""a\" ! Safe <b>x</b> ! y""#),
            "{width}"
        );
    }

    let page = page(&group, 0);
    assert!(page.contains("&lt;b&gt;x") && !page.contains("<b>"));
}

fn page(group: &TestGroup, skipped: usize) -> String {
    let list = VersionList {
        state: &settled(group),
        names: &Names::of(&group.state).for_people(),
        versions: &versions(group),
    };
    list.on_page(&[], skipped).into_string()
}

#[test]
fn a_page_has_twenty_rows_and_leads_to_the_others() {
    let mut group = TestGroup::of(&[1]);
    for number in 0..23 {
        pass(&mut group, terms(&format!("artifact={number}")), "Release");
    }
    assert!(page(&group, 0).contains("from=20"));
    assert_eq!(
        [0, 20].map(|skipped| page(&group, skipped).matches("<li").count()),
        [20, 3]
    );
}

#[test]
fn a_renewal_says_first_that_its_version_may_not_run() {
    for (days, other, is_said) in [
        (19, None, false),
        (21, None, true),
        (21, Some("env=test artifact=1"), true),
        (21, Some("artifact=1"), false),
    ] {
        let mut group = TestGroup::of(&[1]);
        let old = pass(&mut group, lasting(20, "env=prod artifact=1"), "Chat 1");
        if let Some(other) = other {
            pass(&mut group, terms(other), "Other");
        }
        group.wait_days(days);
        let renewal = GrantTerms {
            replaces: [old].into(),
            ..lasting(20, "env=prod artifact=1")
        };
        let vote = propose_as(&mut group, Action::AuthorizeModel(renewal), "Renewal", "");

        let warnings = warnings_in_list(&group, vote);
        let first = warnings.first().map_or("", String::as_str);
        assert_eq!(
            first.contains("may not run until"),
            is_said,
            "{days} {other:?}"
        );
    }
}

#[test]
fn a_revoked_version_is_called_allowed_only_if_another_grant_overlaps_it() {
    for (revoked, other, is_allowed) in [
        ("artifact=1", "artifact=2", false),
        ("env=prod artifact=1", "env=test artifact=1", false),
        ("", "artifact=1", false),
        ("artifact=1", "", true),
        ("version=1", "", true),
    ] {
        let mut group = TestGroup::of(&[1]);
        let id = pass(&mut group, terms(revoked), "One");
        let remaining = pass(&mut group, terms(other), "Other");
        let stop = revoke(&mut group, id);
        let sentence = after_stop(
            &settled(&group),
            &Names::of(&group.state),
            stop,
            &[remaining],
            None,
        );
        assert_eq!(sentence.is_some(), is_allowed, "{revoked}, {other}");
    }
}

#[test]
fn a_revoked_version_that_runs_under_an_imported_approval_keeps_its_work() {
    let mut group = TestGroup::of(&[1]);
    let imported = pass(&mut group, terms(""), "Imported");
    let faulty = pass(&mut group, terms("version=2"), "Chat 2");
    revoke(&mut group, faulty);

    let versions = versions(&group);
    let rows = |work| {
        Vec::from_iter(
            versions
                .rows_for(&context(work))
                .iter()
                .map(|index| versions.rows[*index].id),
        )
    };
    assert_eq!(rows("version=2"), [imported, faulty]);
    assert_eq!(rows("version=3"), [imported]);
}

#[test]
fn an_owner_is_told_to_switch_off_the_revoked_version_and_no_other() {
    let mut group = TestGroup::of(&[1]);
    let first = pass(&mut group, terms("artifact=1"), "Chat 1");
    let faulty = pass(&mut group, terms("artifact=2"), "Chat 2");
    pass(&mut group, terms("artifact=3"), "Chat 3");
    let stop = revoke(&mut group, faulty);

    let names = Names::of(&group.state).for_people();
    let news = Ownership::of(&settled(&group), &names, group.proposal(first)).news(&[]);
    let item = news
        .iter()
        .find(|item| item.key == format!("stop:{stop}"))
        .unwrap();
    assert!(item.is_stop);
    assert_eq!(
        ["Chat 1", "Chat 2", "Chat 3"].map(|name| item.text.contains(name)),
        [false, true, false]
    );
}

#[test]
fn after_a_lift_an_owner_is_told_what_stays_revoked_and_all_that_may_run() {
    let mut group = TestGroup::of(&[1]);
    let first = pass(&mut group, terms("env=prod artifact=1"), "Chat 1");
    let faulty = pass(&mut group, terms("env=prod artifact=2"), "Chat 2");
    pass(&mut group, terms("env=test artifact=3"), "Chat 3");

    let target = FreezeTarget::Subject(actions::model("chat"));
    group.pass(
        &[0],
        Action::EmergencyFreeze {
            target: target.clone(),
            duration_seconds: Seconds::days(3),
        },
    );
    revoke(&mut group, faulty);
    group.wait_days(1);
    let lift = group.pass(&[0], Action::LiftFreeze { target });

    let names = Names::of(&group.state).for_people();
    let news = Ownership::of(&settled(&group), &names, group.proposal(first)).news(&[]);
    let item = news
        .iter()
        .find(|item| item.key == format!("lift:{lift}"))
        .unwrap();
    let (revoked, approved) = item.text.split_once("is approved").unwrap();
    let named = |text: &str| ["Chat 1", "Chat 2", "Chat 3"].map(|name| text.contains(name));
    assert_eq!(named(revoked), [false, true, false]);
    assert_eq!(named(approved), [true, false, true]);
}

#[test]
fn a_teams_link_never_moves_to_another_environment() {
    let mut group = TestGroup::of(&[1]);
    let brief = lasting(20, "env=prod artifact=1");
    let linked = pass(&mut group, brief, "Chat 1");
    let next = pass(&mut group, terms("env=prod artifact=2"), "Chat 2");
    pass(&mut group, terms("env=test artifact=3"), "Chat 3");
    let form = RequestForm::for_use(&group.state, linked).unwrap();

    group.wait_days(21);
    assert_eq!(form.approval(&group.state, group.now), Some(linked));
    revoke(&mut group, linked);
    assert_eq!(form.approval(&group.state, group.now), Some(next));
    revoke(&mut group, next);
    assert_eq!(form.approval(&group.state, group.now), None);
}

#[test]
fn a_limit_on_one_version_says_that_the_others_escape_it() {
    for others in [0, 2] {
        let mut group = TestGroup::of(&[1]);
        let limited = pass(&mut group, terms("artifact=new"), "New");
        for number in 0..others {
            pass(&mut group, terms(&format!("artifact={number}")), "Old");
        }

        let names = Names::of(&group.state);
        let page = review::page(
            &settled(&group),
            &names.use_of_grant(limited).unwrap(),
            limited,
        )
        .0;
        assert_eq!(page.matches("conclusion=limit").count(), others + 1);

        let narrower = GrantTerms {
            replaces: [limited].into(),
            ..terms("artifact=new ward=icu")
        };
        let vote = propose_as(&mut group, Action::AuthorizeModel(narrower), "Limit", "");
        let warnings = Warnings::of_vote(
            &settled(&group),
            &Names::of(&group.state),
            group.proposal(vote),
            &LedgerOnly,
        );
        assert_eq!(
            warnings
                .important()
                .any(|it| it.text.contains("does not limit")),
            others > 0
        );
    }
}

#[test]
fn a_review_offers_a_renewal_if_the_approval_would_end_during_its_vote() {
    let mut group = TestGroup::of(&[1]);
    let brief = lasting(20, "artifact=1");
    let id = pass(&mut group, brief, "Chat 1");
    let offers = |group: &TestGroup| {
        let reviewed = Names::of(&group.state).use_of_grant(id).unwrap();
        let page = review::page(&settled(group), &reviewed, id).0;
        ["conclusion=continue", "renews=on"].map(|link| page.contains(link))
    };

    assert_eq!(offers(&group), [true, false]);
    group.wait_days(15);
    assert_eq!(offers(&group), [false, true]);
}

#[test]
fn a_limits_length_takes_the_place_of_the_old_end_only_if_it_is_shorter() {
    let mut group = TestGroup::of(&[1]);
    let quarter = lasting(90, "artifact=1");
    let id = pass(&mut group, quarter, "Chat 1");
    let form = Conclusion::Limit
        .form(&group.state, &Names::of(&group.state), id, group.now)
        .unwrap();
    let draft = |length| {
        form.clone()
            .and("duration", length)
            .dated(group.now)
            .draft_at(&group.state, group.now)
    };

    assert!(draft("100 days").is_err());
    let action = draft("30 days").unwrap().action;
    let end = group.now.saturating_add(Seconds::days(30));
    group.wait_days(6);
    let limit = group.pass(&[0], action);
    assert_eq!(group.state.grants.get(limit).unwrap().expires_at, Some(end));
}

#[test]
fn an_expiry_stays_news_until_the_group_decides_on_the_same_environment() {
    for (later, is_news) in [
        ("env=test artifact=2", true),
        ("env=prod artifact=2", false),
    ] {
        let mut group = TestGroup::of(&[1]);
        let expired = pass(&mut group, lasting(20, "env=prod artifact=1"), "Chat 1");
        group.wait_days(21);
        pass(&mut group, terms(later), "Chat 2");

        let notices = Timeline::of(&settled(&group)).notices(&Names::of(&group.state));
        assert_eq!(
            notices
                .iter()
                .any(|it| it.proposal_id == expired && it.topic == Topic::Expired),
            is_news,
            "{later}"
        );
    }
}
