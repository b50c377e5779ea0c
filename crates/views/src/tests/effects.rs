//! The verb, the name and the term that lead a decision, and the panel of a stop.

use althing::internal::confirmation::{GroupOutcome, MemberOutcome, Obstacle, Outcome};
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, GrantTerms, Scope};
use serde_json::json;

use super::approve;
use super::cards::{card, propose};
use crate::model::register::same_again;
use crate::model::switch_off::lacks_confirmation;
use crate::pages::board::running::Stop;
use crate::wording::effect::Verb;
use crate::wording::members::{confirmations, confirmations_beside};
use crate::wording::names::Names;

fn scope(environment: &str) -> Scope {
    serde_json::from_value(json!({"environment": [environment]})).unwrap()
}

#[test]
fn the_verb_and_the_term_come_from_the_signed_terms() {
    let mut group = TestGroup::of(&[1, 1]);
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::days(365)),
        scope: scope("prod"),
        ..GrantTerms::unlimited(actions::model("gpt-4o"))
    };
    let facts = json!({"system": {"name": "Revoke for 1 day"}});
    let first = propose(&mut group, Action::AuthorizeModel(terms.clone()), facts);
    let effect = card(&group, first).outline;
    assert_eq!(
        (effect.verb, effect.term.as_str()),
        (Verb::Approve, "for 1 year, environment=prod")
    );
    assert_eq!(effect.label.tag.as_deref(), Some("gpt-4o"));
    approve(&mut group, &[0, 1], first);

    let replacing = |scope| {
        Action::AuthorizeModel(GrantTerms {
            replaces: [first].into(),
            duration_seconds: None,
            scope,
            ..terms.clone()
        })
    };
    let narrower = json!({"environment": ["prod"], "ward": ["3"]});
    let unchanged = same_again(first, group.state.grants.get(first).unwrap());
    for (action, verb, term) in [
        (
            replacing(scope("prod")),
            Verb::Renew,
            "no end date, environment=prod",
        ),
        (
            replacing(serde_json::from_value(narrower).unwrap()),
            Verb::Limit,
            "no end date, environment=prod, ward=3",
        ),
        (
            replacing(scope("test")),
            Verb::Replace,
            "no end date, environment=test",
        ),
        (replacing(Scope::default()), Verb::Replace, "no end date"),
        (unchanged, Verb::Change, ", as before"),
        (
            actions::revoke("gpt-4o"),
            Verb::Revoke,
            "every use, at once",
        ),
        (actions::freeze("gpt-4o", 3), Verb::Freeze, "for 3 days"),
    ] {
        let id = group.propose(0, action);
        let effect = card(&group, id).outline;
        assert_eq!(
            (effect.verb, effect.label.name.as_str()),
            (verb, "Revoke for 1 day")
        );
        assert!(effect.term.ends_with(term), "{}", effect.term);
    }
}

fn member(name: &str, outcome: Outcome, running: u64) -> MemberOutcome {
    MemberOutcome {
        member: name.to_owned(),
        outcome,
        obstacle: None,
        running,
        stopped: if outcome == Outcome::Stopped {
            running
        } else {
            0
        },
        lost: 0,
        outlasted: 0,
        declared: false,
        last_stopped_at: None,
        within_ms: Some(400),
        after_ballot_ms: None,
    }
}

#[test]
fn a_stop_is_green_only_once_every_member_has_confirmed_it() {
    let group = TestGroup::of(&[1, 1]);
    let names = Names::of(&group.state);
    let panel = |own: MemberOutcome, other: Outcome, is_stopping, is_unenforced| {
        let stop = Stop {
            names: &names,
            members: &GroupOutcome(vec![own, member("member-1", other, 0)]),
            is_freeze: false,
            is_readers_doing: true,
            is_stopping,
            is_unenforced,
            still_allowed: Vec::new(),
        };
        stop.panel().into_string()
    };
    let stopped = member("member-0", Outcome::Stopped, 1);
    let running = member("member-0", Outcome::StillRunning, 1);
    let idle = member("member-0", Outcome::NothingRunning, 0);
    let declared = MemberOutcome {
        declared: true,
        ..stopped.clone()
    };

    for (own, other, is_stopping, heading) in [
        (&stopped, Outcome::NothingRunning, false, "Stopped"),
        (&running, Outcome::NothingRunning, true, "Stopping"),
        (&running, Outcome::NothingRunning, false, "Not stopped"),
        (
            &stopped,
            Outcome::Unconfirmed,
            false,
            "May still be running",
        ),
        (
            &stopped,
            Outcome::CannotConfirm,
            false,
            "Not confirmed by all",
        ),
        (
            &declared,
            Outcome::NothingRunning,
            false,
            "Not confirmed by all",
        ),
        (
            &idle,
            Outcome::NothingRunning,
            false,
            "This vote ended no known process",
        ),
    ] {
        let page = panel(own.clone(), other, is_stopping, false);
        assert!(
            page.contains(&format!("<strong>{heading}</strong>")),
            "{page}"
        );
        assert_eq!(page.contains("state good"), heading == "Stopped", "{page}");
    }

    // A vendor's product on a board of passkeys has no panel: its page says who has to switch it off.
    assert_eq!(panel(idle, Outcome::CannotConfirm, false, true), "");
}

#[test]
fn a_board_with_only_passkeys_asks_no_member_for_a_confirmation() {
    let group = TestGroup::of(&[1, 1]);
    let names = Names::of(&group.state);
    let passkey = MemberOutcome {
        obstacle: Some(Obstacle::NoMachineKey),
        ..member("member-1", Outcome::CannotConfirm, 0)
    };
    let board = |outcome, running| {
        GroupOutcome(vec![member("member-0", outcome, running), passkey.clone()])
    };

    for outcome in [Outcome::Unconfirmed, Outcome::NothingRunning] {
        assert_eq!(confirmations_beside(&names, &board(outcome, 0), true), None);
        assert!(!lacks_confirmation(&board(outcome, 0), true));
    }

    // For software that asks Althing, the server's confirmation counts, and is all that there can be.
    let silent = board(Outcome::Unconfirmed, 0);
    assert!(lacks_confirmation(&silent, false));
    assert_eq!(
        confirmations(&names, &silent),
        "stopped at 0 of 1 member; the stop is not confirmed by the board's server"
    );
    assert!(!lacks_confirmation(&board(Outcome::Stopped, 1), false));
    assert!(lacks_confirmation(&board(Outcome::StillRunning, 1), true));

    // With a second server, a silent one may have the process.
    let mut two = silent;
    two.0.push(member("lab", Outcome::NothingRunning, 0));
    assert!(lacks_confirmation(&two, true));
    assert_eq!(
        confirmations(&names, &two),
        "this vote ended no known process at lab; the stop is not confirmed by member-0; cannot confirm with only a passkey or voting key: member-1"
    );
}

#[test]
fn only_a_member_without_a_machine_is_excused_from_confirming() {
    use Obstacle::{Database, NoMachineKey, PredatesConfirmations};
    let group = TestGroup::of(&[1; 4]);
    let names = Names::of(&group.state);
    let unable = |name, obstacle| MemberOutcome {
        obstacle: Some(obstacle),
        ..member(name, Outcome::CannotConfirm, 0)
    };

    for (third, is_stopped) in [
        (member("member-2", Outcome::NothingRunning, 0), true),
        (unable("member-2", NoMachineKey), true),
        (member("member-2", Outcome::Unconfirmed, 0), false),
        (unable("member-2", Database), false),
        (unable("member-2", PredatesConfirmations), false),
    ] {
        let members = GroupOutcome(vec![
            member("member-0", Outcome::Stopped, 1),
            member("member-1", Outcome::NothingRunning, 0),
            third,
            unable("member-3", NoMachineKey),
        ]);
        let stop = Stop {
            names: &names,
            members: &members,
            is_freeze: false,
            is_readers_doing: false,
            is_stopping: false,
            is_unenforced: false,
            still_allowed: Vec::new(),
        };
        let page = stop.panel().into_string();
        assert_eq!(lacks_confirmation(&members, false), !is_stopped);
        assert_eq!(page.contains("<strong>Stopped</strong>"), is_stopped);
        assert_eq!(page.contains("the receipt can’t be complete"), is_stopped);
        assert!(!members.is_complete());
    }

    let nobody = ["member-0", "member-1"].map(|name| unable(name, NoMachineKey));
    assert!(lacks_confirmation(&GroupOutcome(nobody.into()), false));
}
