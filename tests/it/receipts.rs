//! A receipt gives the same answer as the ledger, and can't be edited to allow what the ledger denies.

use althing::chain::line::MAX_LINE_BYTES;
use althing::internal::values::WholeTree;
use althing::receipts::file::{MAX_RECEIPT_BYTES, MalformedReceipt, ReceiptEntry};
use althing::receipts::{ReceiptQuestion, ReceiptTrust, TrustedGroup, VerifiedReceipt};
use althing::rules::Command;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{SeededKey, StandInVerifier, TestGroup, actions};
use althing::values::merkle::LeafHash;
use althing::values::time::Seconds;
use althing::{
    Action, Context, GrantId, GrantKind, GrantTerms, LedgerId, Receipt, Scope, Subject, Timestamp,
};
use proptest::prelude::*;

use crate::checkpoint::checkpoint;

/// A receipt of the group's state as it is, signed by these keys.
fn signed_receipt(group: &mut TestGroup, grant: GrantId, signers: &[SeededKey]) -> Receipt {
    group.submit(&Command::RecordState).unwrap();
    let checkpoint = checkpoint(group, signers);
    Receipt::create(
        &group.bytes()[..],
        grant,
        None,
        checkpoint,
        &StandInVerifier,
    )
    .unwrap()
}

fn receipt(group: &mut TestGroup, grant: GrantId) -> Receipt {
    let signers = group.signers.clone();
    signed_receipt(group, grant, &signers)
}

fn founders(group: &TestGroup) -> ReceiptTrust {
    ReceiptTrust::Ledger(group.state.ledger)
}

/// The reason of the answer, or why there is none.
fn answer(
    receipt: &VerifiedReceipt,
    (kind, subject, context): (GrantKind, &Subject, &Context),
    now: Timestamp,
) -> &'static str {
    let answer = receipt.check(&ReceiptQuestion {
        kind,
        subject,
        context,
        now,
        max_age: Seconds::DAY,
    });
    answer.map_or_else(|error| error.code(), |verdict| verdict.reason.name())
}

fn context(artifact: &str) -> Context {
    let mut context = Context::default();
    context.set("artifact", artifact).unwrap();
    context
}

fn only(artifact: &str) -> Scope {
    let mut scope = Scope::unrestricted();
    scope.allow("artifact", artifact).unwrap();
    scope
}

/// The model triage, for one artifact and ten days.
fn authorize(group: &mut TestGroup) -> GrantId {
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::days(10)),
        scope: only("sha256:aa"),
        ..GrantTerms::unlimited(actions::model("triage"))
    };
    group.pass(&[0, 1], Action::AuthorizeModel(terms))
}

/// The agent planner, and the helper that it passes a part of its grant on to.
fn delegate(group: &mut TestGroup) -> (GrantId, GrantId) {
    let terms = |name| GrantTerms {
        scope: only("sha256:aa"),
        ..GrantTerms::unlimited(actions::agent(name))
    };
    let parent = group.pass(&[0, 1], Action::AuthorizeAgent(terms("planner")));
    let terms = terms("helper");
    let delegation = group.pass(&[0, 1], Action::Delegation { parent, terms });
    (parent, delegation)
}

fn revoke_planner() -> Action {
    Action::RevokeAgent(RevocationTerms {
        grant_id: None,
        subject: actions::agent("planner"),
    })
}

type Prepare = fn(&mut TestGroup) -> GrantId;

/// A name, a history with a grant, the question's kind, subject and artifact, and the expected answer.
type Case = (
    &'static str,
    Prepare,
    (GrantKind, &'static str, &'static str),
    &'static str,
);

const CASES: &[Case] = &[
    (
        "granted",
        authorize,
        (GrantKind::Model, "urn:model:triage", "sha256:aa"),
        "granted",
    ),
    (
        "another artifact",
        authorize,
        (GrantKind::Model, "urn:model:triage", "sha256:bb"),
        "out-of-scope",
    ),
    (
        "another subject",
        authorize,
        (GrantKind::Model, "urn:model:other", "sha256:aa"),
        "no-grant",
    ),
    (
        "another kind",
        authorize,
        (GrantKind::Agent, "urn:model:triage", "sha256:aa"),
        "no-grant",
    ),
    (
        "recalled",
        |group| {
            let grant = authorize(group);
            group.pass(&[0, 1], actions::revoke("triage"));
            grant
        },
        (GrantKind::Model, "urn:model:triage", "sha256:aa"),
        "revoked",
    ),
    (
        "replaced by another, which was recalled",
        |group| {
            let grant = authorize(group);
            let terms = GrantTerms {
                replaces: [grant].into(),
                ..GrantTerms::unlimited(actions::model("triage"))
            };
            group.pass(&[0, 1], Action::AuthorizeModel(terms));
            group.pass(&[0, 1], actions::revoke("triage"));
            grant
        },
        (GrantKind::Model, "urn:model:triage", "sha256:aa"),
        "revoked",
    ),
    (
        "its time is over",
        |group| {
            let grant = authorize(group);
            group.wait_days(10);
            grant
        },
        (GrantKind::Model, "urn:model:triage", "sha256:aa"),
        "expired",
    ),
    (
        "frozen again",
        |group| {
            let grant = authorize(group);
            group.pass(&[0, 1], actions::freeze("triage", 3));
            let target = FreezeTarget::Subject(actions::model("triage"));
            group.pass(&[0, 1], Action::LiftFreeze { target });
            group.pass(&[0, 1], actions::freeze("triage", 3));
            grant
        },
        (GrantKind::Model, "urn:model:triage", "sha256:aa"),
        "frozen",
    ),
    (
        "passed on",
        |group| delegate(group).1,
        (GrantKind::Delegation, "urn:agent:helper", "sha256:aa"),
        "granted",
    ),
    (
        "passed on from a grant that was recalled",
        |group| {
            let (_, delegation) = delegate(group);
            group.pass(&[0, 1], revoke_planner());
            delegation
        },
        (GrantKind::Delegation, "urn:agent:helper", "sha256:aa"),
        "parent-not-live",
    ),
    (
        "passed on by an agent that is frozen",
        |group| {
            let (_, delegation) = delegate(group);
            let freeze = Action::EmergencyFreeze {
                duration_seconds: Seconds::DAY,
                target: FreezeTarget::Subject(actions::agent("planner")),
            };
            group.pass(&[0, 1], freeze);
            delegation
        },
        (GrantKind::Delegation, "urn:agent:helper", "sha256:aa"),
        "parent-not-live",
    ),
];

#[test]
fn g20_a_receipt_gives_the_answer_of_the_ledger() {
    for (what, prepare, (kind, subject, artifact), expected) in CASES {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let grant = prepare(&mut group);
        let receipt = receipt(&mut group, grant);
        let read = Receipt::parse(&receipt.to_bytes().unwrap()).unwrap();
        assert_eq!(read, receipt, "{what}");
        let verified = read.verify(&founders(&group), &StandInVerifier).unwrap();
        assert_eq!(
            (verified.grant, verified.as_of),
            (grant, group.now),
            "{what}"
        );
        let (subject, context) = (subject.parse().unwrap(), context(artifact));
        let question = (*kind, &subject, &context);
        assert_eq!(answer(&verified, question, group.now), *expected, "{what}");
        let grants = &group.state.grants;
        let ledger = grants.check(*kind, &subject, &context, group.now);
        assert_eq!(ledger.reason.name(), *expected, "{what}");
    }
}

/// The maker of a receipt chooses what is in it.
#[test]
fn adding_or_omitting_entries_never_turns_a_denial_into_an_allow() {
    for (what, prepare, (kind, subject, artifact), expected) in CASES {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let grant = prepare(&mut group);
        let honest = receipt(&mut group, grant);
        let (subject, context) = (subject.parse().unwrap(), context(artifact));
        let says_yes = |receipt: &Receipt| {
            let verified = receipt.verify(&founders(&group), &StandInVerifier);
            let question = (*kind, &subject, &context);
            verified.is_ok_and(|it| answer(&it, question, group.now) == "granted")
        };
        assert_eq!(says_yes(&honest), *expected == "granted", "{what}");
        if says_yes(&honest) {
            continue;
        }
        // Each entry of the ledger is in the receipt or not: none, one, all but one, or all.
        let everything = all_entries(&group);
        let last = everything.len() - 1;
        for chosen in 0..last {
            let mut receipt = honest.clone();
            for held in 0..=honest.held.len() {
                receipt.held.truncate(honest.held.len() - held);
                let (first, end) = (&everything[0], &everything[last]);
                receipt.entries = vec![first.clone(), everything[chosen].clone(), end.clone()];
                assert!(!says_yes(&receipt), "{what}: with {chosen}");
                receipt.entries = everything.clone();
                assert!(!says_yes(&receipt), "{what}: with all");
                receipt.entries.remove(chosen);
                assert!(!says_yes(&receipt), "{what}: without {chosen}");
            }
        }
    }
}

/// All lines of the ledger as entries of a receipt.
pub fn all_entries(group: &TestGroup) -> Vec<ReceiptEntry> {
    let bytes = group.bytes();
    let entries = group.entries();
    let tree = WholeTree::over(entries.iter().map(|it| LeafHash::of_entry(&it.hash)));
    let lines = std::str::from_utf8(&bytes).unwrap().lines().zip(0..);
    let entries = lines.map(|(line, index)| ReceiptEntry {
        line: line.to_owned(),
        path: tree.prove(index).unwrap().path().to_vec(),
    });
    entries.collect()
}

#[test]
fn a_receipt_answers_only_if_it_is_recent_and_trusted() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let receipt = receipt(&mut group, grant);
    let verified = receipt.verify(&founders(&group), &StandInVerifier).unwrap();
    let (subject, context) = (actions::model("triage"), context("sha256:aa"));
    let question = (GrantKind::Model, &subject, &context);
    let after = |seconds| group.now.saturating_add(Seconds::new(seconds).unwrap());
    let before =
        |seconds: u64| Timestamp::from_micros(group.now.as_micros() - seconds * 1_000_000).unwrap();
    for (now, expected) in [
        (before(301), "receipt.future"),
        (before(300), "granted"),
        (after(86_400), "granted"),
        (after(86_401), "receipt.too-old"),
    ] {
        assert_eq!(answer(&verified, question, now), expected, "{now}");
    }
    let unbelieved = receipt
        .verify(&ReceiptTrust::Nobody, &StandInVerifier)
        .unwrap();
    assert_eq!(answer(&unbelieved, question, group.now), "receipt.no-trust");
}

#[test]
fn a_receipt_needs_signatures_from_a_majority_of_the_trusted_members() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    // Since the grant, one member has joined and another has rotated its key.
    let first_keys = group.signers.clone();
    let joins = group.add(3);
    group.pass(&[0, 1], joins);
    group.rotate(2).unwrap();
    let now = group.signers.clone();
    let today = |ledger: LedgerId, group: &TestGroup| {
        let members = group.state.head_signers();
        ReceiptTrust::Group(TrustedGroup { ledger, members })
    };
    let (ledger, elsewhere) = (group.state.ledger, LedgerId::of_founding("{}"));
    let [founders, members] = [ReceiptTrust::Ledger(ledger), today(ledger, &group)];
    for (signers, trust, expected) in [
        (vec![&now[0], &now[1]], &founders, "ok"),
        (vec![&now[0], &first_keys[2]], &founders, "ok"),
        (
            vec![&now[0], &now[2]],
            &founders,
            "receipt.too-few-signatures",
        ),
        (
            vec![&now[0], &now[3]],
            &founders,
            "receipt.too-few-signatures",
        ),
        (vec![&now[0], &now[3]], &members, "ok"),
        (vec![&now[3]], &members, "receipt.too-few-signatures"),
        (vec![], &ReceiptTrust::Nobody, "ok"),
        (
            vec![&now[0], &now[1]],
            &ReceiptTrust::Ledger(elsewhere),
            "receipt.other-ledger",
        ),
        (
            vec![&now[0], &now[3]],
            &today(elsewhere, &group),
            "receipt.other-ledger",
        ),
    ] {
        let signers: Vec<SeededKey> = signers.into_iter().cloned().collect();
        let receipt = signed_receipt(&mut group.clone(), grant, &signers);
        let verified = receipt.verify(trust, &StandInVerifier);
        let code = verified.map_or_else(|error| error.code(), |_| "ok");
        assert_eq!(code, expected, "{signers:?} {trust:?}");
    }
}

#[test]
fn creating_a_receipt_needs_a_grant_a_state_entry_and_a_matching_checkpoint() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let open = group.propose(0, actions::authorize("other"));
    let before = checkpoint(&group, &group.signers);
    group.submit(&Command::RecordState).unwrap();
    let good = checkpoint(&group, &group.signers);
    let mut other = TestGroup::of(&[1, 1]);
    authorize(&mut other);
    for (grant, checkpoint, expected) in [
        (grant, &good, "ok"),
        (open, &good, "grant.unknown"),
        (grant, &before, "receipt.no-record"),
        (grant, &checkpoint(&other, []), "checkpoint.inconsistent"),
    ] {
        let made = Receipt::create(
            &group.bytes()[..],
            grant,
            None,
            checkpoint.clone(),
            &StandInVerifier,
        );
        assert_eq!(made.map_or_else(|error| error.code(), |_| "ok"), expected);
    }
}

proptest! {
    #![proptest_config(crate::config(200))]

    /// Only a bare majority signs, so that each signature matters.
    #[test]
    fn a_receipt_with_any_bit_changed_is_refused(
        number in 0..CASES.len(),
        at in any::<prop::sample::Index>(),
        bit in 0..8_u8,
    ) {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let grant = CASES[number].1(&mut group);
        let signers = group.signers[..2].to_vec();
        let mut bytes = signed_receipt(&mut group, grant, &signers).to_bytes().unwrap();
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        let verified = Receipt::parse(&bytes)
            .ok()
            .and_then(|receipt| receipt.verify(&founders(&group), &StandInVerifier).ok());
        prop_assert!(verified.is_none(), "byte {}, bit {}", at, bit);
    }
}

#[test]
fn a_receipt_is_refused_under_the_name_of_another_ledger() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let mut receipt = receipt(&mut group, grant);

    let mut head = *receipt.checkpoint.head();
    head.origin.ledger = LedgerId::of_founding("{}");
    receipt.checkpoint = althing::Checkpoint::unsigned(head).unwrap();
    let refused = receipt.verify(&ReceiptTrust::Nobody, &StandInVerifier);
    assert_eq!(refused.unwrap_err().code(), "receipt.founding");
}

#[test]
fn a_receipt_denies_a_revoked_agents_delegation_but_not_a_later_one() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let (parent, earlier) = delegate(&mut group);
    let helper = actions::agent("helper");
    let terms = RevocationTerms {
        grant_id: None,
        subject: helper.clone(),
    };
    group.pass(&[0, 1], Action::RevokeAgent(terms));
    let terms = GrantTerms {
        scope: only("sha256:aa"),
        ..GrantTerms::unlimited(helper.clone())
    };
    let later = group.pass(&[0, 1], Action::Delegation { parent, terms });

    for (delegation, expected) in [(earlier, "revoked"), (later, "granted")] {
        let receipt = receipt(&mut group, delegation);
        let verified = receipt.verify(&founders(&group), &StandInVerifier).unwrap();
        let question = (GrantKind::Delegation, &helper, &context("sha256:aa"));
        assert_eq!(answer(&verified, question, group.now), expected);
    }
}

#[test]
fn a_delegation_allows_nothing_if_its_parent_is_left_out() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let (_, delegation) = delegate(&mut group);
    let mut receipt = receipt(&mut group, delegation);
    receipt.held.truncate(1);

    let verified = receipt.verify(&founders(&group), &StandInVerifier).unwrap();
    let question = (
        GrantKind::Delegation,
        &actions::agent("helper"),
        &context("sha256:aa"),
    );
    assert_eq!(answer(&verified, question, group.now), "parent-not-live");
}

#[test]
fn a_receipt_is_written_and_read_up_to_its_limits_and_no_further() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let receipt = receipt(&mut group, grant);

    for (line, path, fits) in [
        (MAX_LINE_BYTES, 53, true),
        (MAX_LINE_BYTES + 1, 1, false),
        (1, 54, false),
    ] {
        let mut receipt = receipt.clone();
        receipt.record = Some(ReceiptEntry {
            line: "x".repeat(line),
            path: vec![althing::Digest::ZERO; path],
        });
        assert_eq!(
            receipt.to_bytes().is_ok(),
            fits,
            "{line} bytes, {path} hashes"
        );
    }
    let huge = Receipt::parse(&vec![0; MAX_RECEIPT_BYTES + 1]);
    assert!(matches!(huge, Err(MalformedReceipt::TooLarge { .. })));
}

#[test]
fn only_the_canonical_form_of_a_known_format_is_read() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let text = String::from_utf8(receipt(&mut group, grant).to_bytes().unwrap()).unwrap();

    let error = |text: String| Receipt::parse(text.as_bytes()).unwrap_err().to_string();
    assert!(error(format!(" {text}")).contains("not in canonical form"));
    assert!(error(text.replace("receipt/v1", "receipt/v9")).contains("a newer version"));
}

#[test]
fn each_part_of_a_receipt_is_bound_to_its_checkpoint() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    let honest = receipt(&mut group, grant);
    let code = |edit: fn(&mut Receipt)| {
        let mut receipt = honest.clone();
        edit(&mut receipt);
        receipt
            .verify(&founders(&group), &StandInVerifier)
            .unwrap_err()
            .code()
    };

    assert_eq!(
        code(|it| it.group.members.truncate(2)),
        "receipt.other-state"
    );
    assert_eq!(
        code(|it| it.held[0].grant.grant_id = GrantId::from_uuid(Default::default())),
        "receipt.other-state"
    );
    assert_eq!(code(|it| it.entries[1].path.reverse()), "receipt.inclusion");
}

#[test]
fn a_receipt_shows_the_last_record_under_an_anchor() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = authorize(&mut group);
    // Records have the same form as entries, so a ledger can stand in for a log.
    let log = TestGroup::of(&[1]);
    let tree = checkpoint(&log, []).head().tree;
    let anchor = althing::rules::statements::RecordsAnchor {
        anchored_at: group.now,
        ledger: group.state.ledger,
        log: "triage".parse().unwrap(),
        node: group.id(0),
        root: tree.root,
        size: tree.size,
    };
    group
        .submit(&Command::AnchorRecords(
            group.signers[0].sign(anchor.clone()),
        ))
        .unwrap();
    group.submit(&Command::RecordState).unwrap();

    let record = Some((all_entries(&log).remove(0), &anchor));
    let signed = checkpoint(&group, &group.signers);
    let receipt = Receipt::create(&group.bytes()[..], grant, record, signed, &StandInVerifier);
    let verified = receipt.unwrap().verify(&founders(&group), &StandInVerifier);
    assert_eq!(verified.unwrap().record.unwrap().seq, tree.size);
}
