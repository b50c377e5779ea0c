//! Generated histories of a group of three. Member 0 is the reader, and the others propose.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use crate::harness::{KEYS, Place};
use althing::ledger::clock::system_time;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{
    Action, Decision, Digest, GrantId, GrantKind, GrantTerms, KeyAlgorithm, KeyStore, Policy,
    Seconds, SigningKey, Timestamp,
};

pub const MODELS: [&str; 2] = ["fraud", "triage"];
/// The releases are this old when the story is read.
const AGE_DAYS: u32 = 20;

/// A grant that passes long before the story's last day.
#[derive(Debug, Clone)]
struct Release {
    model: &'static str,
    lasts_days: u32,
}

/// What happens on the last day.
#[derive(Debug, Clone, Copy)]
enum Matter {
    Release,
    /// A release that replaces the newest grant.
    Upgrade,
    /// A replacement without limits or an end.
    Widening,
    Revocation,
    Freeze,
    /// The newest grant's revocation is proposed, and then a freeze and its lift pass.
    Incident,
    /// A revocation of the whole model is proposed, and then each of its grants is revoked.
    DoubleRevocation,
}

#[derive(Debug, Clone)]
struct Step {
    model: &'static str,
    matter: Matter,
    /// Those of the members 0, 1 and 2.
    ballots: [Option<Decision>; 3],
}

#[derive(Debug, Clone)]
pub struct Story {
    has_three_approvers: bool,
    releases: Vec<Release>,
    steps: Vec<Step>,
}

pub fn story() -> impl Strategy<Value = Story> {
    use Decision::{Approve, Reject};
    let release = (select(&MODELS), select(&[18, 30, 30, 50, 300]))
        .prop_map(|(model, lasts_days)| Release { model, lasts_days });
    let matter = select(&[
        Matter::Release,
        Matter::Release,
        Matter::Upgrade,
        Matter::Widening,
        Matter::Revocation,
        Matter::Freeze,
        Matter::Incident,
        Matter::DoubleRevocation,
    ]);
    let ballots = select(&[
        [None, None, None],
        [None, Some(Approve), None],
        [None, Some(Approve), None],
        [Some(Approve), None, Some(Reject)],
        [None, Some(Reject), Some(Reject)],
    ]);
    let step = (select(&MODELS), matter, ballots).prop_map(|(model, matter, ballots)| Step {
        model,
        matter,
        ballots,
    });

    // Today shows at most six rows of a list.
    (
        prop::bool::weighted(0.3),
        vec(release, 3..6),
        vec(step, 3..6),
    )
        .prop_map(|(has_three_approvers, releases, steps)| Story {
            has_three_approvers,
            releases,
            steps,
        })
}

impl Story {
    /// Returns the installation, and the short ids of the grants that are not half over.
    pub fn write(&self) -> (Place, BTreeSet<String>) {
        let policy = match self.has_three_approvers {
            true => r#"[{"name": "all", "kinds": ["authorize-model"], "approvers": 3}]"#,
            false => "[]",
        };
        let policy: Policy = serde_json::from_str(policy).unwrap();
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        let mut group = TestGroup::signing(signatures, policy, &[1; 3]);
        let age = (Seconds::days(AGE_DAYS).get() + Seconds::HOUR.get()) * 1_000_000;
        group.now = Timestamp::from_micros(system_time().as_micros() - age).unwrap();

        let mut young = BTreeSet::new();
        for release in &self.releases {
            let mut terms = next_version(&group, release.model, release.lasts_days);
            // Only files tell which version is the later one.
            let files = Digest::of(&group.state.entries.to_be_bytes());
            terms.scope.allow("artifact", &files.to_string()).unwrap();
            let grant = group.pass(&[1, 2, 0], Action::AuthorizeModel(terms));
            if release.lasts_days > 2 * AGE_DAYS {
                young.insert(grant.short());
            }
        }
        group.wait_days(AGE_DAYS);
        for step in &self.steps {
            step.play(&mut group);
        }

        let place = Place::empty();
        drop(group.writer_in(&place.path("althing-ledger")));
        let keys = KeyStore::new(place.path(KEYS));
        keys.import("member-0", &readers_key(), None).unwrap();
        (place, young)
    }
}

pub fn readers_key() -> SigningKey {
    let seed = Digest::of(b"althing test key 0");
    SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap()
}

impl Step {
    fn play(&self, group: &mut TestGroup) {
        let subject = actions::model(self.model);
        let standing = Vec::from_iter(group.state.grants.standing(GrantKind::Model, &subject));
        let newest = standing.last().copied();

        let mut terms = next_version(group, self.model, 300);
        let action = match self.matter {
            Matter::Release => Action::AuthorizeModel(terms),
            Matter::Upgrade | Matter::Widening => {
                if let Matter::Widening = self.matter {
                    terms = GrantTerms::unlimited(subject.clone());
                }
                terms.replaces.extend(newest);
                Action::AuthorizeModel(terms)
            }
            Matter::Revocation | Matter::Incident => self.revocation(newest),
            Matter::DoubleRevocation => self.revocation(None),
            Matter::Freeze => actions::freeze(self.model, 3),
        };
        decide(group, action, self.ballots);

        let pass = [None, Some(Decision::Approve), Some(Decision::Approve)];
        match self.matter {
            Matter::Incident => {
                decide(group, actions::freeze(self.model, 3), pass);
                let target = FreezeTarget::Subject(subject);
                decide(group, Action::LiftFreeze { target }, pass);
            }
            Matter::DoubleRevocation => {
                for grant in standing {
                    decide(group, self.revocation(Some(grant)), pass);
                }
            }
            _ => {}
        }
    }

    fn revocation(&self, grant_id: Option<GrantId>) -> Action {
        let subject = actions::model(self.model);
        Action::RevokeModel(RevocationTerms { subject, grant_id })
    }
}

fn next_version(group: &TestGroup, model: &str, lasts_days: u32) -> GrantTerms {
    let mut terms = GrantTerms::unlimited(actions::model(model));
    let version = group.state.proposals.iter().count();
    terms.scope.allow("environment", "prod").unwrap();
    terms.scope.allow("version", &version.to_string()).unwrap();
    terms.duration_seconds = Some(Seconds::days(lasts_days));
    terms
}

/// The rules refuse some proposals, which then change nothing.
fn decide(group: &mut TestGroup, action: Action, ballots: [Option<Decision>; 3]) {
    let Ok(vote) = group.try_propose(1, action) else {
        return;
    };
    for (member, decision) in ballots.into_iter().enumerate() {
        if let (Some(decision), None) = (decision, &group.proposal(vote).ended) {
            group.vote(member, vote, decision).unwrap();
        }
    }
    group.wait(60);
}
