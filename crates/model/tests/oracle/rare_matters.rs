//! Matters that the library's histories leave out: agents and what they pass on, limits, freezes of everything, and
//! statements that arrive late, twice or in two versions.

use std::collections::BTreeSet;

use althing::rules::action::{Action, FreezeTarget, GrantTerms, MemberChange, RevocationTerms};
use althing::rules::statements::RecordsAnchor;
use althing::rules::{Command, Constitution};
use althing::testing::{TestGroup, actions, strategies};
use althing::values::time::Seconds;
use althing::{Ballot, Decision, Digest, GrantKind, Scope};
use proptest::prelude::*;
use proptest::sample::Index;

use crate::companion::{Companion, live_many};

#[derive(Debug, Clone)]
enum Step {
    /// Hours pass.
    Wait(u64),
    /// Something is proposed, and some members approve.
    Propose(Matter, usize),
    /// A member signs a ballot on some proposal and keeps it back.
    Sign(usize, Index, Decision),
    /// Something that was signed before is submitted, perhaps once more.
    Submit(Index),
    /// A ballot is submitted in another version.
    Twist(Index),
    /// A member changes its own key.
    Rotate(usize),
    /// A member signs the head of a log with so many entries.
    Anchor(usize, u64),
    /// The state is put under the chain.
    Record,
    /// Nobody writes the ledger for hours, and then some members choose another host.
    Elect(u64, usize, usize),
}

/// A matter, with the grant that it is about.
#[derive(Debug, Clone)]
enum Matter {
    Authorize(Index, Scope, Option<u32>),
    Delegate(Index, Scope, Option<u32>),
    Revoke(Index, bool),
    Freeze(bool, u32),
    Lift(bool),
    Rename(usize, usize),
}

fn matters() -> impl Strategy<Value = Matter> {
    let grant = any::<Index>;
    let days = || prop::option::of(1..20_u32);
    prop_oneof![
        3 => (grant(), strategies::scopes(), days()).prop_map(|(it, scope, days)| Matter::Authorize(it, scope, days)),
        5 => (grant(), strategies::scopes(), days()).prop_map(|(it, scope, days)| Matter::Delegate(it, scope, days)),
        2 => (grant(), any::<bool>()).prop_map(|(it, is_one)| Matter::Revoke(it, is_one)),
        2 => (any::<bool>(), 0..5_u32).prop_map(|(all, days)| Matter::Freeze(all, days)),
        2 => any::<bool>().prop_map(Matter::Lift),
        1 => (0..3_usize, 0..5_usize).prop_map(|(whom, name)| Matter::Rename(whom, name)),
    ]
}

fn steps() -> impl Strategy<Value = Step> {
    let member = 0..3_usize;
    prop_oneof![
        2 => prop::sample::select(vec![1, 25, 170]).prop_map(Step::Wait),
        6 => (matters(), 0..=3_usize).prop_map(|(matter, approvals)| Step::Propose(matter, approvals)),
        3 => (member.clone(), any::<Index>(), strategies::decisions())
            .prop_map(|(by, on, how)| Step::Sign(by, on, how)),
        3 => any::<Index>().prop_map(Step::Submit),
        1 => any::<Index>().prop_map(Step::Twist),
        1 => member.clone().prop_map(Step::Rotate),
        1 => (member, 0..9_u64).prop_map(|(by, size)| Step::Anchor(by, size)),
        1 => Just(Step::Record),
        1 => (prop::sample::select(vec![0, 25, 170]), 0..3_usize, 1..=3_usize)
            .prop_map(|(hours, to, count)| Step::Elect(hours, to, count)),
    ]
}

fn action(group: &TestGroup, matter: &Matter) -> Action {
    let grants: Vec<_> = group.state.grants.iter().collect();
    let chosen = |index: &Index| (!grants.is_empty()).then(|| grants[index.index(grants.len())]);
    let terms = |index: &Index, scope: &Scope, days: Option<u32>| GrantTerms {
        duration_seconds: days.map(Seconds::days),
        not_before: days.map(|days| group.now.saturating_add(Seconds::days(days / 2))),
        replaces: chosen(index)
            .filter(|_| days.is_none())
            .map(|(id, _)| id)
            .into_iter()
            .collect(),
        scope: scope.clone(),
        ..GrantTerms::unlimited(actions::agent(&index.index(3).to_string()))
    };
    let target = |is_all: bool| {
        let subject = FreezeTarget::Subject(actions::agent("0"));
        if is_all {
            FreezeTarget::Everything
        } else {
            subject
        }
    };
    match matter {
        Matter::Authorize(index, scope, days) => Action::AuthorizeAgent(terms(index, scope, *days)),
        Matter::Delegate(index, scope, days) => match grants.last().copied() {
            Some((parent, grant)) => {
                let scope = if days.is_some() {
                    &grant.terms.scope
                } else {
                    scope
                };
                let terms = GrantTerms {
                    replaces: BTreeSet::new(),
                    ..terms(index, scope, *days)
                };
                Action::Delegation { parent, terms }
            }
            None => actions::authorize_agent("0"),
        },
        Matter::Revoke(index, is_one) => match chosen(index) {
            Some((id, grant)) => {
                let terms = RevocationTerms {
                    grant_id: is_one.then_some(id),
                    subject: grant.terms.subject.clone(),
                };
                match grant.kind {
                    GrantKind::Delegation => Action::RevokeDelegation(terms),
                    _ => Action::RevokeAgent(terms),
                }
            }
            None => actions::revoke("0"),
        },
        Matter::Freeze(is_all, days) => Action::EmergencyFreeze {
            duration_seconds: Seconds::days(*days),
            target: target(*is_all),
        },
        Matter::Lift(is_all) => Action::LiftFreeze {
            target: target(*is_all),
        },
        Matter::Rename(whom, name) => Action::ChangeNode(MemberChange {
            name: Some(format!("member-{name}").parse().expect("a name")),
            weight: None,
            ..group.change(*whom, 1)
        }),
    }
}

/// A ballot of those that were submitted, as its voter might have signed it, too.
fn twisted(group: &TestGroup, index: &Index) -> Option<Command> {
    let ballots = group
        .submitted
        .iter()
        .filter_map(|(_, command)| match command {
            Command::Vote(ballot) => Some(ballot.content()),
            _ => None,
        });
    let ballots: Vec<&Ballot> = ballots.collect();
    let ballot = (*ballots.get(index.index(ballots.len().max(1)))?).clone();
    let signer = group.signers.iter().find(|it| it.node() == ballot.voter)?;
    let decision = Decision::Abstain;
    Some(Command::Vote(signer.sign(Ballot { decision, ..ballot })))
}

fn anchor(group: &mut TestGroup, by: usize, size: u64) -> Command {
    let anchor = RecordsAnchor {
        anchored_at: group.tick(),
        ledger: group.state.ledger,
        log: "log".parse().expect("a name"),
        node: group.id(by),
        root: Digest::of(&[]),
        size,
    };
    Command::AnchorRecords(group.signers[by].sign(anchor))
}

fn live(steps: Vec<Step>) -> Companion {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let mut companion = Companion::of(&group, Constitution::default());
    let mut signed: Vec<Command> = Vec::new();
    for step in steps {
        let command = match step {
            Step::Wait(hours) => {
                group.wait(hours * 3_600);
                None
            }
            Step::Propose(matter, approvals) => {
                let action = action(&group, &matter);
                let opened = group.try_propose(0, action);
                companion.follow(&group, opened.as_ref().err());
                for member in 0..approvals {
                    if let Ok(proposal) = opened {
                        group
                            .vote(member, proposal, Decision::Approve)
                            .expect("a vote");
                    }
                }
                None
            }
            Step::Sign(by, on, decision) => {
                let proposals: Vec<_> = group.state.proposals.iter().map(|it| it.id).collect();
                if !proposals.is_empty() {
                    let on = proposals[on.index(proposals.len())];
                    signed.push(Command::Vote(group.ballot(by, on, decision)));
                }
                None
            }
            Step::Submit(index) => {
                let past = group.submitted.iter().map(|(_, command)| command);
                let all: Vec<&Command> = past.chain(&signed).collect();
                let back = index.index(all.len().clamp(1, 6));
                all.iter().rev().nth(back).copied().cloned()
            }
            Step::Twist(index) => twisted(&group, &index),
            Step::Rotate(by) => {
                group.rotate(by).expect("a new key");
                None
            }
            Step::Anchor(by, size) => Some(anchor(&mut group, by, size)),
            Step::Record => Some(Command::RecordState),
            Step::Elect(hours, to, count) => {
                let hours = Seconds::new(hours * 3_600).expect("a length of time");
                group.now = group.now.saturating_add(hours);
                let by: Vec<usize> = (0..count).collect();
                Some(group.election(group.host_change(to), &by))
            }
        };
        let refusal = command.and_then(|command| group.submit(&command).err());
        group.settle();
        companion.follow(&group, refusal.as_ref());
        companion.compare_answers(&group, 0);
    }
    companion.compare_answers(&group, 5);
    companion
}

#[test]
fn rare_matters_and_late_statements_end_the_same() {
    live_many(prop::collection::vec(steps(), 1..30), live, &[]);
}
