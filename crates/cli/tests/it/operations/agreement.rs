//! No command, route, page or report contradicts `check`, however much has happened to a model.
//!
//! Each story is written to a real ledger. Everything is then read from the program and its server, as users read it.

use std::collections::BTreeSet;
use std::fs;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use scraper::{Html, Selector};
use serde_json::Value;

use super::{KEYS, run_now, token};
use crate::harness::Place;
use crate::server::Server;
use althing::authorization::Installation;
use althing::ledger::clock::system_time;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{
    Action, Decision, Digest, GrantKind, GrantTerms, KeyAlgorithm, KeyStore, Policy, Seconds,
    SigningKey, Timestamp,
};

const STORIES: usize = 10;
const MODELS: [&str; 4] = ["fraud", "menu", "sepsis", "triage"];
const HOUR: u64 = 3_600;

#[derive(Debug, Clone)]
enum Matter {
    Grant {
        starts_in_days: Option<u32>,
        lasts_days: Option<u32>,
        replaces: bool,
    },
    Revoke {
        only_newest: bool,
    },
    Freeze {
        days: u32,
    },
    Lift,
}

#[derive(Debug, Clone)]
struct Step {
    model: usize,
    matter: Matter,
    /// Of five members. Three pass a grant at its deadline, and four at once.
    approvals: usize,
    hours_until_next: u64,
}

fn step() -> impl Strategy<Value = Step> {
    let grant = (
        option::weighted(0.2, 1..9_u32),
        option::of(1..12_u32),
        prop::bool::weighted(0.2),
    );
    let grant = grant.prop_map(|(starts_in_days, lasts_days, replaces)| Matter::Grant {
        starts_in_days,
        lasts_days,
        replaces,
    });
    let matter = prop_oneof![
        7 => grant,
        2 => any::<bool>().prop_map(|only_newest| Matter::Revoke { only_newest }),
        4 => (1..4_u32).prop_map(|days| Matter::Freeze { days }),
        1 => Just(Matter::Lift),
    ];
    let approvals = prop::sample::select(vec![1, 3, 4, 4, 4]);
    (0..MODELS.len(), matter, approvals, 0..20_u64).prop_map(
        |(model, matter, approvals, hours_until_next)| Step {
            model,
            matter,
            approvals,
            hours_until_next,
        },
    )
}

/// Every grant is for a ward of its own, so that a check can ask about that grant alone.
fn action(group: &TestGroup, step: &Step, ward: usize) -> Action {
    let subject = actions::model(MODELS[step.model]);
    let newest = group
        .state
        .grants
        .standing(GrantKind::Model, &subject)
        .last();
    match step.matter {
        Matter::Grant {
            starts_in_days,
            lasts_days,
            replaces,
        } => {
            let mut terms = GrantTerms::unlimited(subject);
            terms.scope.allow("ward", &format!("w{ward}")).unwrap();
            terms.not_before =
                starts_in_days.map(|days| group.now.saturating_add(Seconds::days(days)));
            terms.duration_seconds = lasts_days.map(Seconds::days);
            if replaces {
                terms.replaces.extend(newest);
            }
            Action::AuthorizeModel(terms)
        }
        Matter::Revoke { only_newest } => Action::RevokeModel(RevocationTerms {
            grant_id: if only_newest { newest } else { None },
            subject,
        }),
        Matter::Freeze { days } => actions::freeze(MODELS[step.model], days),
        Matter::Lift => Action::LiftFreeze {
            target: FreezeTarget::Subject(subject),
        },
    }
}

/// The story ends half an hour ago. Its times are whole hours, so nothing changes while the test reads.
fn write_ledger(steps: &[Step], blocked: [bool; 4]) -> Place {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1; 5]);
    let hours: u64 = steps.iter().map(|step| step.hours_until_next).sum();
    let length = (hours * HOUR + HOUR / 2) * 1_000_000;
    group.now = Timestamp::from_micros(system_time().as_micros() - length).unwrap();

    for (ward, step) in steps.iter().enumerate() {
        // The rules refuse some steps, which then change nothing.
        if let Ok(vote) = group.try_propose(0, action(&group, step, ward)) {
            for member in 0..step.approvals {
                if group.proposal(vote).ended.is_none() {
                    group.vote(member, vote, Decision::Approve).unwrap();
                }
            }
        }
        group.wait(step.hours_until_next * HOUR);
    }

    let place = Place::empty();
    let dir = place.path("althing-ledger");
    drop(group.writer_in(&dir));
    // Only the host can serve the ledger.
    let seed = Digest::of(b"althing test key 0");
    let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap();
    KeyStore::new(place.path(KEYS))
        .import("member-0", &key, None)
        .unwrap();

    for (model, is_blocked) in MODELS.into_iter().zip(blocked) {
        if is_blocked {
            Installation::at(&dir)
                .block(&actions::model(model), "operator", "Test", group.now)
                .unwrap();
        }
    }
    place
}

fn texts(page: &Html, selector: &str) -> Vec<String> {
    let selector = Selector::parse(selector).unwrap();
    page.select(&selector)
        .map(|element| element.text().collect())
        .collect()
}

/// The status in a model's row of an inventory table.
fn listed_status(page: &Html, model: &str) -> String {
    let names = texts(page, ".inventory .name, [aria-label=Inventory] .name");
    let row = names.iter().position(|name| name == model).unwrap();
    statuses(page, ".inventory .badge, [aria-label=Inventory] .badge").remove(row)
}

/// The statuses in badges, as the CSV file calls them. What needs attention follows a comma, and is left out.
fn statuses(page: &Html, selector: &str) -> Vec<String> {
    let status = |badge: &String| match badge.split(',').next().unwrap() {
        "Being voted on" => "pending".to_owned(),
        status => status.to_lowercase(),
    };
    texts(page, selector).iter().map(status).collect()
}

fn rows(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}

/// What a notice tells its reader about the model.
enum Promise {
    RunsNow,
    RunsLater,
}

/// Where only the sentence tells, an unknown sentence fails, so that a rewording can't turn a check off.
fn promise_of(topic: &str, detail: &str) -> Option<Promise> {
    match topic {
        "freeze_ended" => Some(Promise::RunsNow),
        // These have a detail only if something may run after the freeze.
        "frozen" | "freeze_ending" if !detail.is_empty() => Some(Promise::RunsLater),
        "review_failed" if detail.contains("may run until") => Some(Promise::RunsNow),
        "review_failed" if detail.contains("may run again") => Some(Promise::RunsLater),
        "review_failed" => {
            assert!(detail.contains("is stopped here"), "{detail}");
            None
        }
        _ => None,
    }
}

struct Reader {
    server: Server,
    place: Place,
    token: String,
}

impl Reader {
    fn get(&self, path: &str) -> String {
        let (status, body) = self
            .server
            .request_text(&format!("GET {path}"), &self.token, "");
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    fn json(&self, path: &str) -> Value {
        serde_json::from_str(&self.get(path)).unwrap()
    }

    fn page(&self, path: &str) -> Html {
        Html::parse_document(&self.get(path))
    }

    fn command(&self, line: &str) -> Value {
        run_now(&self.place, &format!("{line} --json"))
            .exits(0)
            .json()
    }

    /// Compares each of a model's grants with a check, and returns whether any check allows the model.
    fn compare_grants(&self, standing: &Value, listed: &Value) -> bool {
        let subject = standing["subject"].as_str().unwrap();
        let mut is_allowed = false;
        for grant in rows(listed).filter(|grant| grant["terms"]["subject"] == subject) {
            let ward = grant["terms"]["scope"]["ward"][0].as_str().unwrap();
            let check = self.json(&format!("/v1/check?subject={subject}&context=ward={ward}"));
            let shown = rows(&standing["grants"])
                .find(|shown| shown["id"] == grant["id"])
                .unwrap();

            assert_eq!(
                check["allowed"],
                grant["status"] == "granted",
                "{check} {grant}"
            );
            assert_eq!(
                check["allowed"],
                shown["permission"] == "allowed",
                "{check} {shown}"
            );
            let reasons = rows(&shown["group_denials"]).chain(rows(&shown["local_denials"]));
            assert_eq!(check["allowed"], reasons.count() == 0, "{check} {shown}");
            is_allowed |= check["allowed"] == true;
        }
        is_allowed
    }

    /// Compares everything, and returns the statuses and the topics of notices that occurred.
    fn compare(&self) -> BTreeSet<String> {
        let status = self.command("status");
        let served = self.json("/v1/status?node=member-0");
        let today = self.get("/");
        for field in ["needs_attention", "blocks", "freezes", "votes", "ending"] {
            assert_eq!(status[field], served[field], "{field}");
        }
        assert_eq!(
            status["needs_attention"],
            !today.contains("Nothing needs attention")
        );

        run_now(&self.place, "report --since 2026-01-01 --out report.html").exits(0);
        let report = fs::read_to_string(self.place.path("report.html")).unwrap();
        let tables = [
            self.page("/authorizations"),
            self.page("/report?since=2026-01-01"),
            Html::parse_document(&report),
        ];
        let csv = self.get("/inventory.csv?lapsed=true");
        let grants = self.json("/v1/authorizations");

        let mut seen = BTreeSet::new();
        for model in MODELS {
            let subject = actions::model(model);
            let standing = self.command(&format!("status {subject}"));
            let is_allowed = self.compare_grants(&standing, &grants["authorizations"]);
            assert_eq!(
                standing["permission"] == "allowed",
                is_allowed,
                "{standing}"
            );

            let page = self.page(&format!("/authorizations?subject={subject}"));
            let badge = statuses(&page, "#standing .badge:first-of-type").concat();
            assert_eq!(badge == "approved", is_allowed, "{model} is {badge}");
            let lead = texts(&page, "#standing").concat();
            let will_start = standing["next_change"]["allows"] == true;
            assert_eq!(
                lead.contains("may run from"),
                will_start,
                "{lead} {standing}"
            );
            if badge != "never proposed" {
                assert!(
                    csv.contains(&format!("{subject},{badge},")),
                    "{badge}: {csv}"
                );
                for table in &tables {
                    assert_eq!(listed_status(table, model), badge, "{model}");
                }
            }
            seen.insert(badge);

            let notices = rows(&status["notices"]).chain(rows(&served["notices"]));
            for notice in notices.filter(|notice| notice["subject"] == subject.as_str()) {
                let topic = notice["topic"].as_str().unwrap();
                match promise_of(topic, notice["detail"].as_str().unwrap()) {
                    Some(Promise::RunsNow) => assert!(is_allowed, "{notice} {standing}"),
                    Some(Promise::RunsLater) => {
                        assert!(will_start, "{notice} {standing}");
                        seen.insert("a promise to run later".to_owned());
                    }
                    None => {}
                }
                seen.insert(topic.to_owned());
            }
            if today.contains(&format!("{model} is no longer frozen")) {
                assert!(is_allowed, "{standing}");
                seen.insert("an ended freeze on Today".to_owned());
            }
        }
        seen
    }
}

#[test]
fn check_status_the_inventory_the_pages_and_the_report_agree() {
    let stories = (
        vec(step(), 20..32),
        prop::array::uniform4(prop::bool::weighted(0.3)),
    );
    let mut runner = TestRunner::deterministic();

    let mut seen = BTreeSet::new();
    for number in 0..STORIES {
        let (steps, blocked) = stories.new_tree(&mut runner).unwrap().current();
        println!("story {number}: blocked {blocked:?} after {steps:?}");
        let place = write_ledger(&steps, blocked);
        let reader = Reader {
            token: token(&place, "--scope read --scope check"),
            server: Server::start(&place, ""),
            place,
        };
        seen.extend(reader.compare());
    }

    for expected in [
        "approved",
        "blocked here",
        "frozen",
        "revoked",
        "freeze_ended",
        "vote_open",
        "a promise to run later",
        "an ended freeze on Today",
    ] {
        assert!(seen.contains(expected), "no story has {expected}: {seen:?}");
    }
}
