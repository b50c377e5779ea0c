//! What a pipeline's request proposes and retires, and what its rerun is told.

use std::collections::BTreeSet;

use althing::Decision::{self, Approve, Reject};
use althing::internal::guards::same_again;
use althing::internal::outcome::ProposalOutcome;
use althing::internal::renewal::RenewalError;
use althing::internal::request::{GrantRequest, RequestError, Requester, Resolution};
use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::{Action, Command, Context, Digest, GrantKind, ProposalId, Seconds, State};
use serde_json::{Value, json};

fn files(version: u8) -> Digest {
    Digest::of(&[version])
}

fn grant(scope: &Value) -> Value {
    let terms = json!({"subject": "urn:model:fraud", "scope": scope, "duration_seconds": Seconds::days(90)});
    json!({"title": "Release", "action": {"authorize-model": terms}})
}

fn release(version: u8, keep: &[u8]) -> Value {
    let mut request = grant(&json!({"env": ["prod"], "artifact": [files(version)]}));
    request["keep"] = keep.iter().map(|kept| json!(files(*kept))).collect();
    request
}

fn switch(version: u8) -> Value {
    json!({"action": {"renew": {"subject": "fraud", "scope": {"artifact": [files(version)]}}}})
}

fn revocation(grant: ProposalId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: actions::model("fraud"),
    })
}

#[derive(Clone)]
struct Team(TestGroup);

impl Team {
    /// Approves the versions 1 to `N`, and returns their grants too.
    fn with_versions<const N: usize>() -> (Self, [ProposalId; N]) {
        let mut team = Self(TestGroup::of(&[1; 3]));
        let grants =
            std::array::from_fn(|index| team.pass(&release(u8::try_from(index + 1).unwrap(), &[])));
        (team, grants)
    }

    fn resolve(&self, request: &Value) -> Result<Resolution, RequestError> {
        self.resolve_while_using(request, &[])
    }

    fn resolve_while_using(
        &self,
        request: &Value,
        in_use: &[ProposalId],
    ) -> Result<Resolution, RequestError> {
        let request: GrantRequest = serde_json::from_str(&request.to_string()).unwrap();
        let requester = Requester {
            token_name: &"ci".parse().unwrap(),
            subjects: &[actions::model("fraud")].into(),
            member: self.0.id(0),
        };
        let mut state = State::clone(&self.0.state);
        state.now = self.0.now;
        request.resolve(
            &state,
            &requester,
            |grant| in_use.contains(&grant),
            |_, _, _| "Change".to_owned(),
        )
    }

    fn ask(&mut self, request: &Value) -> ProposalId {
        let draft = match self.resolve(request).unwrap() {
            Resolution::Repeats(id) => return id,
            Resolution::Propose { draft, .. } => draft,
        };
        let group = &mut self.0;
        let mut proposal = group.draft(0, draft.action);
        proposal.title = draft.title;
        group
            .submit(&Command::Propose(group.signers[0].sign(proposal)))
            .unwrap();
        group.state.proposals.iter().next_back().unwrap().id
    }

    fn decide(&mut self, id: ProposalId, decision: Decision) {
        for member in [1, 2] {
            self.0.vote(member, id, decision).unwrap();
        }
    }

    fn pass(&mut self, request: &Value) -> ProposalId {
        let id = self.ask(request);
        self.decide(id, Approve);
        id
    }

    fn renew(&mut self, id: ProposalId) -> ProposalId {
        let renewal = same_again(id, self.0.state.grants.get(id).unwrap());
        self.0.pass(&[1, 2], renewal)
    }

    fn outcome(&mut self, request: &Value) -> ProposalOutcome {
        let id = self.ask(request);
        ProposalOutcome::of(&self.0.state, self.0.proposal(id), self.0.now)
    }

    /// What a further release would replace.
    fn retired(&self, keep: &[u8]) -> BTreeSet<ProposalId> {
        let Ok(Resolution::Propose { draft, .. }) = self.resolve(&release(99, keep)) else {
            panic!("a new version is proposed");
        };
        draft.action.grants().unwrap().1.replaces.clone()
    }

    fn allows(&self, version: u8) -> bool {
        let mut context = Context::default();
        context.set("env", "prod").unwrap();
        context
            .set("artifact", &files(version).to_string())
            .unwrap();
        let grants = &self.0.state.grants;
        grants
            .check(
                GrantKind::Model,
                &actions::model("fraud"),
                &context,
                self.0.now,
            )
            .is_allowed()
    }
}

#[test]
fn a_release_replaces_what_is_older_than_the_newest_kept_version() {
    let (team, [one, _, three, _, _]) = Team::with_versions();
    assert_eq!(team.retired(&[2, 4]), [one, three].into());
    assert_eq!(team.retired(&[]), [].into());
}

#[test]
fn a_release_spares_an_old_version_that_is_in_use() {
    let (team, [one, two, three, four]) = Team::with_versions();
    let resolution = team.resolve_while_using(&release(99, &[4]), &[one, four]);
    let Ok(Resolution::Propose { draft, spared, .. }) = resolution else {
        panic!("a new version is proposed");
    };
    assert_eq!(
        draft.action.grants().unwrap().1.replaces,
        [two, three].into()
    );
    assert_eq!(spared, [one].into());
}

#[test]
fn only_grants_for_files_with_equal_limits_are_replaced() {
    let old = [files(1)];
    for (scope, is_replaced) in [
        (
            json!({"artifact": old, "env": ["prod"], "version": ["1"]}),
            true,
        ),
        (json!({"artifact": old, "env": ["staging"]}), false),
        (json!({"artifact": old, "env": ["prod", "staging"]}), false),
        (
            json!({"artifact": old, "env": ["prod"], "max_rate": 5}),
            false,
        ),
        (json!({"artifact": old}), false),
        (json!({"env": ["prod"]}), false),
    ] {
        let (mut team, []) = Team::with_versions();
        let other = team.pass(&grant(&scope));
        team.pass(&release(2, &[]));
        assert_eq!(team.retired(&[2]).contains(&other), is_replaced, "{scope}");
    }
}

#[test]
fn a_renewal_does_not_reorder_releases() {
    let (mut team, [one, two, _]) = Team::with_versions();
    team.renew(two);
    let renewed = team.renew(one);
    assert_eq!(team.retired(&[2]), [renewed].into());
}

#[test]
fn an_expired_version_is_retired_so_that_its_job_does_not_renew_it() {
    let (mut team, [_, _]) = Team::with_versions();
    team.0.wait_days(91);
    team.pass(&release(3, &[2]));
    assert_eq!(team.outcome(&release(1, &[])), ProposalOutcome::Ended);
}

#[test]
fn a_grant_is_left_to_another_vote_that_can_end_it() {
    let (mut team, [one, _]) = Team::with_versions();
    let waiting = team.ask(&release(3, &[2]));
    assert_eq!(team.retired(&[2]), [].into());
    team.decide(waiting, Reject);
    assert_eq!(team.retired(&[2]), [one].into());
    team.0.propose(1, revocation(one));
    assert_eq!(team.retired(&[2]), [].into());
}

#[test]
fn nothing_is_replaced_if_a_kept_version_never_had_such_a_grant() {
    let (mut team, [one, _, three]) = Team::with_versions();
    team.pass(&grant(&json!({"artifact": [files(4)], "env": ["staging"]})));
    team.0.pass(&[1, 2], revocation(three));
    assert_eq!(team.retired(&[2, 4]), [].into());
    assert_eq!(team.retired(&[2, 3]), [one].into());
}

#[test]
fn only_a_release_of_files_can_keep_versions() {
    let (team, [one]) = Team::with_versions();
    let mut replacing = release(2, &[]);
    replacing["action"]["authorize-model"]["replaces"] = json!([one]);
    for mut request in [switch(2), grant(&json!({"env": ["prod"]})), replacing] {
        request["keep"] = json!([files(1)]);
        assert!(matches!(
            team.resolve(&request),
            Err(RequestError::Malformed(_))
        ));
    }
}

#[test]
fn a_lapsed_vote_is_asked_again_unless_somebody_rejected_it() {
    // The last two renew the running version.
    for request in [release(2, &[1]), switch(2), release(1, &[]), switch(1)] {
        for (ballot, outcome) in [
            (Approve, ProposalOutcome::Waiting),
            (Reject, ProposalOutcome::Refused),
        ] {
            let (mut team, [_]) = Team::with_versions();
            team.0.wait_days(50);
            let lapsed = team.ask(&request);
            team.0.vote(1, lapsed, ballot).unwrap();
            team.0.wait_days(8);

            assert_eq!(team.outcome(&request), outcome, "{request}");
            let again = team.ask(&request);
            assert_eq!(
                team.0.proposal(again).content.action,
                team.0.proposal(lapsed).content.action
            );
        }
    }
}

#[test]
fn revoking_an_old_version_does_not_refuse_the_release_that_would_retire_it() {
    let (team, [one, _]) = Team::with_versions();
    for (stop, outcome) in [
        (revocation(one), ProposalOutcome::Waiting),
        (actions::revoke("fraud"), ProposalOutcome::Refused),
    ] {
        let mut team = team.clone();
        team.ask(&release(3, &[2]));
        team.0.pass(&[1, 2], stop);
        assert_eq!(team.outcome(&release(3, &[2])), outcome);
    }
}

#[test]
fn each_job_gets_its_own_answer_after_two_switches_have_passed() {
    let is_ambiguous = |team: &Team, version| {
        matches!(
            team.resolve(&switch(version)),
            Err(RequestError::Renewal(RenewalError::SeveralGrants(_)))
        )
    };
    let (mut team, [_]) = Team::with_versions();
    let [two, three, _] = [2, 3, 4].map(|version| team.ask(&switch(version)));
    team.decide(two, Approve);
    team.decide(three, Approve);
    for (version, outcome) in [
        (1, ProposalOutcome::Ended),
        (2, ProposalOutcome::Approved),
        (3, ProposalOutcome::Approved),
        (4, ProposalOutcome::Waiting),
    ] {
        assert_eq!(team.outcome(&switch(version)), outcome);
    }
    assert!(is_ambiguous(&team, 5));

    team.0.wait_days(50);
    team.pass(&switch(3));
    team.0.wait_days(50);
    assert!(team.allows(3));

    team.pass(&grant(&json!({"env": ["staging"]})));
    assert!(is_ambiguous(&team, 3));
}

/// A deployment, and the releases that it has asked for.
#[derive(Clone)]
struct Deployment {
    team: Team,
    running: u8,
    previous: u8,
    newest: u8,
    waiting: Vec<(u8, ProposalId)>,
    approved: Vec<u8>,
    steps: Vec<Step>,
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Ask,
    Decide(usize, Decision),
    Deploy(usize),
    RollBack,
}

impl Deployment {
    fn possible_steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        if !matches!(self.steps.last(), Some(Step::RollBack)) {
            steps.push(Step::RollBack);
        }
        if self.waiting.len() < 2 {
            steps.push(Step::Ask);
        }
        for index in 0..self.waiting.len() {
            steps.extend([Approve, Reject].map(|decision| Step::Decide(index, decision)));
        }
        steps.extend((0..self.approved.len()).map(Step::Deploy));
        steps
    }

    fn take(&mut self, step: Step) {
        self.steps.push(step);
        match step {
            Step::Ask => {
                self.newest += 1;
                let request = release(self.newest, &[self.running, self.previous]);
                self.waiting.push((self.newest, self.team.ask(&request)));
            }
            Step::Decide(index, decision) => {
                let (version, id) = self.waiting.remove(index);
                self.team.decide(id, decision);
                if decision == Approve {
                    self.approved.push(version);
                }
            }
            Step::Deploy(index) => {
                self.previous = self.running;
                self.running = self.approved.remove(index);
                // A release that was both built and approved before this one has been skipped for good.
                let later = self.approved.split_off(index);
                self.approved.retain(|version| *version > self.running);
                self.approved.extend(later);
            }
            Step::RollBack => std::mem::swap(&mut self.running, &mut self.previous),
        }
    }

    /// Tries every order of `depth` more steps, and counts those that retire the version that ran at the start.
    fn explore(&self, depth: usize) -> usize {
        for version in [self.running, self.previous].iter().chain(&self.approved) {
            assert!(self.team.allows(*version), "{version}: {:?}", self.steps);
        }
        if depth == 0 {
            return usize::from(!self.team.allows(3));
        }
        let counts = self.possible_steps().into_iter().map(|step| {
            let mut next = self.clone();
            next.take(step);
            next.explore(depth - 1)
        });
        counts.sum()
    }
}

#[test]
fn no_order_of_releases_rejections_and_rollbacks_ends_the_running_or_previous_version() {
    let (team, [_, _, _]) = Team::with_versions();
    let start = Deployment {
        team,
        running: 3,
        previous: 2,
        newest: 3,
        waiting: Vec::new(),
        approved: Vec::new(),
        steps: Vec::new(),
    };
    assert!(start.explore(7) > 0);
}
