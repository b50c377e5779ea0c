//! What is said about waiting votes, in generated histories in which several are open at once.
//!
//! 1. A vote that is said to pass at its deadline passes if nobody signs anything more. No other vote does. It passes at
//!    the time that its plan assumes, and each grant in that plan ends when the plan says.
//! 2. If one vote undoes another, a plan says so before the last of their ballots is signed, and so does the status.
//! 3. A command that reads gives the same answer before and after the due events are written.
//! 4. If nobody signs again, whatever the subject may do later is in the plan of the last ballot, as data and in words.

use std::collections::{BTreeMap, BTreeSet};

use althing::internal::authorization::Standings;
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::{Context, GrantKind, Seconds, Timestamp};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use crate::harness::{Place, copy_dir};
use crate::support::is_full_sweep;

/// With five equal members, two approvals are too few, three wait for the deadline, and four decide at once.
const MEMBERS: [&str; 5] = ["ash", "birch", "cedar", "dogwood", "elm"];

/// Proposals that get in each other's way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    RenewalAfterUpgrade,
    RenewalBeforeUpgrade,
    Admission,
    Removal,
    Policies,
    Roles,
    Delegation,
    Hotfix,
    Rollback,
    SecondGrant,
}

/// A proposal, and what happens before the next one.
#[derive(Debug, Clone)]
struct Motion {
    line: &'static str,
    approvals: usize,
    days_after: u64,
}

impl Kind {
    const ALL: [Self; 10] = [
        Self::RenewalAfterUpgrade,
        Self::RenewalBeforeUpgrade,
        Self::Admission,
        Self::Removal,
        Self::Policies,
        Self::Roles,
        Self::Delegation,
        Self::Hotfix,
        Self::Rollback,
        Self::SecondGrant,
    ];

    /// Each proposal, with its usual number of approvals and the days until the next.
    fn motions(self) -> Vec<(&'static str, usize, u64)> {
        let renewal = "renew triage";
        let upgrade = "authorize-model triage --version 2 --replaces triage";
        match self {
            Self::RenewalAfterUpgrade => vec![(renewal, 3, 1), (upgrade, 4, 0)],
            Self::RenewalBeforeUpgrade => vec![(upgrade, 3, 1), (renewal, 4, 0)],
            Self::Admission => vec![("add-member fir", 3, 25), ("renew scribe", 3, 0)],
            Self::Removal => vec![("remove-member cedar", 3, 25), ("renew scribe", 3, 0)],
            Self::Policies => vec![
                ("update-policy one.json", 3, 1),
                ("update-policy two.json", 3, 0),
            ],
            Self::Roles => vec![
                ("change-member elm --role chair", 3, 1),
                ("change-member elm --role chair --role doctor", 3, 0),
            ],
            Self::Delegation => vec![("delegation helper --parent porter", 3, 0)],
            Self::Hotfix => vec![(upgrade, 3, 1), ("renew triage --version 3", 4, 0)],
            Self::Rollback => vec![
                ("authorize-model triage --version 2 --scope env=prod", 3, 1),
                (
                    "authorize-model triage --version 3 --scope env=staging --replaces triage",
                    4,
                    0,
                ),
            ],
            Self::SecondGrant => vec![(
                "authorize-model triage --version 2 --scope env=staging",
                4,
                0,
            )],
        }
    }

    /// Given the positions of its proposals in the order of passing: the one that is undone, and the one that undoes it.
    const fn reversal(self, earlier: usize, later: usize) -> Option<(usize, usize)> {
        match self {
            Self::RenewalAfterUpgrade => Some((1, 0)),
            Self::RenewalBeforeUpgrade => Some((0, 1)),
            Self::Policies | Self::Roles => Some((earlier, later)),
            _ => None,
        }
    }
}

/// A kind's proposals with varying turnout and pauses.
fn motions_of(kind: Kind) -> impl Strategy<Value = Vec<Motion>> {
    let motions = kind.motions().into_iter().map(|(line, approvals, days)| {
        let turnout = prop_oneof![6 => Just(approvals), 1 => 2..=4usize];
        (turnout, days..days + 2).prop_map(move |(approvals, days_after)| Motion {
            line,
            approvals,
            days_after,
        })
    });
    Vec::from_iter(motions)
}

/// A history's own kind, and sometimes an unrelated vote that is open beside it.
fn history_of(kind: Kind) -> impl Strategy<Value = (Option<Motion>, Vec<Motion>)> {
    let lines = ["change-member birch --weight 2", "authorize-model other"];
    let bystander = (proptest::sample::select(lines.to_vec()), 2..=3usize);
    let bystander = bystander.prop_map(|(line, approvals)| Motion {
        line,
        approvals,
        days_after: 0,
    });
    (proptest::option::of(bystander), motions_of(kind))
}

pub(super) fn founded() -> Place {
    let place = Place::empty();
    for name in MEMBERS.iter().chain(&["fir"]) {
        place.ok(&format!("key new {name}"));
    }
    let founders = MEMBERS.join(" --founder ");
    place.ok(&format!("init --name Clinics --founder {founders}"));
    for line in [
        "authorize-model triage --version 1 --duration 90d",
        "authorize-model scribe --duration 90d",
        "authorize-agent porter --duration 6d",
    ] {
        let motion = Motion {
            line,
            approvals: 4,
            days_after: 0,
        };
        sign(&place, &motion);
    }
    for name in ["one", "two"] {
        let policy = json!([{"name": name, "kinds": ["delegation"], "approvers": 3}]);
        place.file(&format!("{name}.json"), policy.to_string());
    }
    place
}

/// A proposal that has been signed.
struct Signed {
    id: String,
    /// The plan of its last ballot.
    plan: Value,
}

fn sign(place: &Place, motion: &Motion) -> Signed {
    let line = motion.line;
    let mut report = place.json(&format!("propose {line} --title Test --approve --as ash"));
    let id = report["proposal_id"].as_str().unwrap().to_owned();

    // An earlier motion may have removed one of the founders.
    let electorate = report["votes"].take();
    let voters = electorate.as_array().unwrap().iter();
    for voter in voters.take(motion.approvals).skip(1) {
        let member = voter["voter"]["name"].as_str().unwrap();
        report = place.json(&format!("vote {id} approve --as {member}"));
    }
    Signed {
        id,
        plan: report["plan"].take(),
    }
}

/// How often each rule was checked and broken, by kind.
#[derive(Default)]
struct Findings(BTreeMap<(u8, Kind), Count>);

#[derive(Default)]
struct Count {
    checked: usize,
    faults: Vec<String>,
}

impl Findings {
    fn check(&mut self, rule: u8, kind: Kind, holds: bool, what: impl ToString) {
        let count = self.0.entry((rule, kind)).or_default();
        count.checked += 1;
        if !holds {
            count.faults.push(what.to_string());
        }
    }
}

/// Compares the dates in the plan of a vote that has passed with what has happened.
fn check_dates(place: &Place, kind: Kind, vote: &Signed, passed_at: &str, found: &mut Findings) {
    let planned = &vote.plan["steps"][0]["consequences"];
    let decided_at = &planned["decided_at"];
    found.check(
        1,
        kind,
        decided_at == passed_at,
        format!("{decided_at} is not {passed_at}"),
    );

    let view = LedgerView::open(&place.path("althing-ledger"), &MlDsaVerifier).unwrap();
    let future = view.state.settled(Timestamp::MAX);
    let standings = Standings::of(&future);
    for change in planned["changes"].as_array().unwrap() {
        let grant = change["grant"].as_str().unwrap_or(&vote.id);
        let periods = standings.periods(grant.parse().unwrap(), passed_at.parse().unwrap());
        found.check(1, kind, change["after"] == json!(periods), change);
    }
}

/// Asks about every version in every environment on each later day, and looks for the allowing grant in the plan.
fn check_future(place: &Place, kind: Kind, vote: &Signed, passed_at: &str, found: &mut Findings) {
    let step = &vote.plan["steps"][0];
    let Some(subject) = step["action"]["subject"].as_str() else {
        return;
    };
    let subject = subject.parse().unwrap();
    let lists = ["changes", "unchanged"].map(|list| step["consequences"][list].as_array().unwrap());
    let words = json!(["changes", "afterwards", "warnings", "hints"].map(|part| &vote.plan[part]));
    let view = LedgerView::open(&place.path("althing-ledger"), &MlDsaVerifier).unwrap();
    let future = view.state.settled(Timestamp::MAX);

    let mut allowed = BTreeMap::<String, Vec<String>>::new();
    for version in ["1", "2", "3"] {
        for env in ["prod", "staging"] {
            let mut context = Context::default();
            context.set("version", version).unwrap();
            context.set("env", env).unwrap();
            for day in 0..120 {
                let at = passed_at
                    .parse::<Timestamp>()
                    .unwrap()
                    .saturating_add(Seconds::days(day));
                let verdict = future
                    .grants
                    .check(GrantKind::Model, &subject, &context, at);
                if verdict.is_allowed() {
                    allowed
                        .entry(verdict.grant.unwrap().to_string())
                        .or_default()
                        .push(at.to_string());
                }
            }
        }
    }

    for (grant, times) in allowed {
        let listed = lists
            .into_iter()
            .flatten()
            .filter(|it| it["grant"].as_str().unwrap_or(&vote.id) == grant);
        let periods = Vec::from_iter(listed.flat_map(|it| it["after"].as_array().unwrap()));
        let is_planned = times.iter().map(String::as_str).all(|at| {
            periods.iter().any(|period| {
                period["from"].as_str().unwrap() <= at
                    && period["until"].as_str().is_none_or(|end| at < end)
            })
        });
        found.check(4, kind, is_planned, format!("the data omits {grant}"));
        let is_named = grant == vote.id || words.to_string().contains(&grant[..8]);
        found.check(4, kind, is_named, format!("the words omit {grant}"));
    }
}

/// An answer without what it says about the entries themselves.
fn without_entries(mut answer: Value) -> Value {
    const ABOUT_ENTRIES: [&str; 8] = [
        "seq",
        "head",
        "entries",
        "as_of_seq",
        "health",
        "checkpoint",
        "seen",
        "ended",
    ];
    match &mut answer {
        Value::Object(fields) => {
            fields.retain(|name, _| !ABOUT_ENTRIES.contains(&name.as_str()));
            for value in fields.values_mut() {
                *value = without_entries(value.take());
            }
        }
        Value::Array(items) => {
            for item in items {
                *item = without_entries(item.take());
            }
        }
        _ => {}
    }
    answer
}

fn answers(place: &Place, now: &str, vote: &str) -> BTreeMap<String, Value> {
    let show = format!("proposal show {vote}");
    let reads = [
        "policy show",
        "policy lint two.json",
        "members",
        "grants",
        "proposal list",
        &show,
        "check triage --context version=2",
        "status --as fir",
        "status triage",
    ];
    let answers = reads.map(|read| {
        let ran = place.run(&format!("{read} --json --now {now}"));
        let answer = serde_json::from_str(&ran.stdout).unwrap_or_default();
        (read.to_owned(), json!([ran.code, without_entries(answer)]))
    });
    // The text of a lint compares a file with the policy in force.
    let lint = place.ok(&format!("policy lint two.json --now {now}"));
    let lint = ("policy lint".to_owned(), lint.stdout.into());
    answers.into_iter().chain([lint]).collect()
}

fn record_deadlines(place: &Place, now: althing::Timestamp) {
    let options = althing::ledger::LedgerOptions {
        clock: std::sync::Arc::new(move || now),
        ..Default::default()
    };
    let builder = althing_hosting::Node::builder(place.path("althing-ledger"));
    let node = builder
        .pinned_heads(None)
        .ledger_options(options)
        .open()
        .unwrap();
    node.ledger().trust_clock();
    node.record_deadlines().unwrap();
}

fn play(start: &Place, kind: Kind, history: &(Option<Motion>, Vec<Motion>), found: &mut Findings) {
    let place = Place::empty();
    copy_dir(start.dir.path(), place.dir.path());
    place.wait_days(1);

    let (bystander, motions) = history;
    if let Some(motion) = bystander {
        sign(&place, motion);
    }
    let mut signed = Vec::new();
    let mut pause = 0;
    for motion in motions {
        place.wait_days(pause);
        signed.push(sign(&place, motion));
        pause = motion.days_after;
    }
    let status = place.json("status --as ash");
    let notices = status["notices"].as_array().unwrap();

    place.wait_days(40);
    let now = place.now();
    let last = signed.last().unwrap();
    let before = answers(&place, &now, &last.id);
    let proposals = before["proposal list"][1]["proposals"].as_array().unwrap();
    let passed_at = |id: &Value| {
        let vote = proposals.iter().find(|it| it["proposal_id"] == *id)?;
        (vote["status"] == "passed").then(|| vote["ended_at"].as_str())?
    };

    for notice in notices.iter().filter(|it| it["topic"] == "vote_open") {
        let is_promised = notice["detail"].as_str().unwrap().contains("Passes on");
        let has_passed = passed_at(&notice["proposal_id"]).is_some();
        found.check(1, kind, is_promised == has_passed, &notice["detail"]);
    }
    let outcome = &last.plan["steps"][0]["prospect"]["outcome"];
    let is_promised = outcome == "passes-at-deadline" || outcome == "decides-now";
    let has_passed = passed_at(&json!(last.id)).is_some();
    found.check(1, kind, is_promised == has_passed, outcome);
    if let Some(at) = passed_at(&json!(last.id)) {
        check_dates(&place, kind, last, at, found);
        check_future(&place, kind, last, at, found);
    }

    let times = Vec::from_iter(signed.iter().map(|vote| passed_at(&json!(vote.id))));
    let was_open = |id: &str| {
        let mut votes = status["votes"].as_array().unwrap().iter();
        votes.any(|vote| vote["proposal_id"] == id)
    };
    if let [Some(first), Some(second)] = times[..]
        && was_open(&signed[0].id)
        && let Some((undone, by)) =
            kind.reversal(usize::from(second < first), usize::from(first < second))
    {
        let cautions = &last.plan["cautions"];
        let mut about = cautions.as_array().unwrap().iter().map(|it| &it["about"]);
        found.check(2, kind, about.any(|id| *id == signed[0].id), cautions);

        let (undone, by) = (&signed[undone].id, &signed[by].id);
        let open = if was_open(by) { by } else { undone };
        let is_noticed = notices
            .iter()
            .any(|it| it["topic"] == "revoked_returning" && it["proposal_id"] == *open);
        found.check(2, kind, is_noticed, "the status is silent");
    }

    record_deadlines(&place, now.parse().unwrap());
    let recorded = place.json(&format!("proposal show {} --now {now}", last.id));
    assert!(recorded["ended"]["seq"].is_u64(), "{recorded}");
    for (read, after) in answers(&place, &now, &last.id) {
        found.check(3, kind, before[&read] == after, read);
    }
}

#[test]
fn what_is_said_about_a_waiting_vote_is_true() {
    let default = usize::from(is_full_sweep());
    let rounds = std::env::var("PROPTEST_CASES").map_or(default, |cases| cases.parse().unwrap());
    let mut runner = TestRunner::deterministic();
    let start = founded();
    let mut found = Findings::default();

    for kind in Kind::ALL {
        // The usual turnout comes first, so that every kind of fault is met even without a random round.
        let usual = kind.motions().into_iter();
        let usual = usual.map(|(line, approvals, days_after)| Motion {
            line,
            approvals,
            days_after,
        });
        play(&start, kind, &(None, usual.collect()), &mut found);
        for _ in 0..rounds {
            let history = history_of(kind).new_tree(&mut runner).unwrap().current();
            play(&start, kind, &history, &mut found);
        }
    }

    let mut broken = BTreeSet::new();
    for ((rule, kind), Count { checked, faults }) in &found.0 {
        println!("rule {rule}, {kind:?}: {} of {checked}", faults.len());
        for fault in faults {
            println!("    {fault}");
            broken.insert((rule, kind));
        }
    }
    assert_eq!(broken, BTreeSet::new());
    let reversals = found.0.keys().filter(|(rule, _)| *rule == 2);
    assert_eq!(reversals.count(), 4);
    assert!(found.0.contains_key(&(4, Kind::Hotfix)));
}
