//! The edges of each denial: the cases in which the smallest slip would allow a subject.

use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use althing::authorization::{Fault, Installation, Permission, PinnedHeads, Question, Role};
use althing::chain::line::{EncodedBatch, Head};
use althing::internal::authorization::{PendingDenial, verify_tree_head};
use althing::internal::quorum::{attestor, vouched_at};
use althing::ledger::LedgerOptions;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::tree_head::{Cosignature, TreeHead};
use althing::storage::{
    AppendError, LedgerFiles, LockTimeout, Upstream, UpstreamBatch, UpstreamError,
};
use althing::testing::{StandInVerifier, TestGroup, actions, options_at};
use althing::{
    Action, Checkpoint, Context, Decision, Digest, GrantId, GrantKind, GrantTerms, Ledger,
    LedgerId, ProposalId, Seconds, Timestamp,
};

use super::{ALL, DAY, Site, after, ask, group};

fn before(at: Timestamp) -> Timestamp {
    Timestamp::from_micros(at.as_micros() - 1).unwrap()
}

/// Whether a model was allowed at `at`. Its standing must say the same.
fn was_allowed(ledger: &Ledger, model: &str, at: Timestamp) -> bool {
    let (subject, context) = (actions::model(model), Context::default());
    let authorizer = ledger.authorizer().unwrap();
    let answer = authorizer.authorize_at(Question::new(GrantKind::Model, &subject, &context), at);
    let is_allowed = answer.is_ok_and(|answer| answer.is_allowed());

    let permission = authorizer
        .standings()
        .permission(GrantKind::Model, &subject, at);
    assert_eq!(
        permission == Permission::Allowed,
        is_allowed,
        "{model} at {at}"
    );
    is_allowed
}

fn renewal(model: &str, grant: GrantId) -> Action {
    Action::AuthorizeModel(GrantTerms {
        replaces: [grant].into(),
        ..GrantTerms::unlimited(actions::model(model))
    })
}

/// Opens a vote on a stop, and has `site` enforce it as if its deciding ballot were dated `from`.
fn enforce(site: &Site, group: &mut TestGroup, stop: Action, from: Timestamp) -> ProposalId {
    let vote = group.propose(0, stop.clone());
    let denial = PendingDenial::new(vote, &stop, from).unwrap();
    site.local().set_pending(&[denial], |_| true, from);
    vote
}

fn answer(site: &Site, group: &TestGroup, model: &str) -> bool {
    site.catch_up(group);
    was_allowed(&site.at(group.now), model, group.now)
}

#[test]
fn a_question_about_the_past_sees_each_period_from_its_first_instant() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("revoked"));
    let granted = group.now;
    group.pass(&[0], actions::revoke("revoked"));
    let revoked = group.now;
    group.pass(&[0], actions::authorize("frozen"));
    group.pass(&[0], actions::freeze("frozen", 1));
    let frozen = group.now;

    let start = after(group.now, DAY);
    let terms = GrantTerms {
        not_before: Some(start),
        duration_seconds: Some(Seconds::days(2)),
        ..GrantTerms::unlimited(actions::model("limited"))
    };
    group.pass(&[0], Action::AuthorizeModel(terms));
    let expiry = after(group.now, 2 * DAY);

    group.pass(&[0], actions::authorize("blocked"));
    let site = Site::host(&group);
    let blocked = after(group.now, 60);
    site.local()
        .block(&actions::model("blocked"), "", "", blocked)
        .unwrap();

    let ledger = site.at(after(group.now, 9 * DAY));
    for (model, change, is_allowed) in [
        ("revoked", granted, true),
        ("revoked", revoked, false),
        ("frozen", frozen, false),
        ("limited", start, true),
        ("limited", expiry, false),
        ("blocked", blocked, false),
    ] {
        let found = [before(change), change].map(|at| was_allowed(&ledger, model, at));
        assert_eq!(found, [!is_allowed, is_allowed], "{model} at {change}");
    }
}

#[test]
fn a_slow_clock_does_not_put_a_question_before_the_last_entry() {
    let mut group = group();
    let now = group.now;
    group.wait_days(1);
    group.pass(ALL, actions::revoke("plain"));

    // A caller reads the clock a moment before it asks.
    let site = Site::host(&group);
    let ledger = site.at(after(now, 60));
    assert!(!was_allowed(&ledger, "plain", now));
    assert!(was_allowed(&ledger, "plain", before(now)));
}

#[test]
fn only_a_renewal_of_the_same_subject_bridges_a_slow_clock() {
    let mut group = group();
    let [renewed, revoked, other] =
        ["renewed", "revoked", "other"].map(|model| group.pass(ALL, actions::authorize(model)));
    let now = group.now;
    group.wait_days(1);
    group.pass(ALL, actions::revoke("revoked"));
    for (model, grant) in [
        ("renewed", renewed),
        ("revoked", revoked),
        ("renamed", other),
    ] {
        group.pass(ALL, renewal(model, grant));
    }

    let site = Site::host(&group);
    let answers = ["renewed", "revoked", "renamed"].map(|model| ask(&site.at(now), model));
    assert_eq!(answers, ["granted", "not-yet-valid", "not-yet-valid"]);
}

#[test]
fn revoking_an_agent_ends_its_delegations_at_that_instant() {
    let mut group = group();
    let helper = actions::agent("helper");
    let parent = group.pass(ALL, actions::authorize_agent("planner"));
    let terms = GrantTerms::unlimited(helper.clone());
    group.pass(ALL, Action::Delegation { parent, terms });
    let terms = RevocationTerms {
        grant_id: None,
        subject: helper.clone(),
    };
    let revocation = group.pass(ALL, Action::RevokeAgent(terms));
    let revoked = group.proposal(revocation).ended.as_ref().unwrap().at;

    let site = Site::host(&group);
    let authorizer = site.at(after(group.now, DAY)).authorizer().unwrap();
    let context = Context::default();
    let question = Question::new(GrantKind::Agent, &helper, &context).with_delegations();
    let own_grant = Question::new(GrantKind::Agent, &helper, &context);
    assert!(
        !authorizer
            .authorize_at(own_grant, before(revoked))
            .unwrap()
            .is_allowed()
    );
    for at in [before(revoked), revoked] {
        let answer = authorizer.authorize_at(question, at).unwrap();
        assert_eq!(answer.is_allowed(), at < revoked);
        let by_kind = Question::new(GrantKind::Delegation, &helper, &context);
        let answer = authorizer.authorize_at(by_kind, at).unwrap();
        assert_eq!(answer.is_allowed(), at < revoked);
        let (_, verdict) = by_kind.in_history(&group.state, at);
        assert_eq!(verdict.is_allowed(), at < revoked);
        let permission = authorizer
            .standings()
            .permission(GrantKind::Agent, &helper, at);
        assert_eq!(permission == Permission::Allowed, at < revoked);
    }
}

#[test]
fn a_pending_revocation_of_an_agent_denies_a_check_of_its_delegation() {
    let mut group = group();
    let helper = actions::agent("helper");
    let parent = group.pass(ALL, actions::authorize_agent("planner"));
    let terms = GrantTerms::unlimited(helper.clone());
    group.pass(ALL, Action::Delegation { parent, terms });

    let site = Site::host(&group);
    let terms = RevocationTerms {
        grant_id: None,
        subject: helper.clone(),
    };
    let from = group.now;
    enforce(&site, &mut group, Action::RevokeAgent(terms), from);
    let context = Context::default();
    let verdict = site
        .at(group.now)
        .check(GrantKind::Delegation, &helper, &context);
    assert!(!verdict.unwrap().is_allowed());
}

#[test]
fn a_pending_revocation_denies_the_grants_that_were_proposed_by_its_deciding_ballot() {
    let mut group = group();
    let grant = group.pass(ALL, actions::authorize("triage"));
    let proposed = group.proposal(grant).content.created_at;
    for from in [proposed, before(proposed)] {
        let (site, mut group) = (Site::host(&group), group.clone());
        enforce(&site, &mut group, actions::revoke("triage"), from);
        assert_eq!(answer(&site, &group, "triage"), from < proposed);
    }
}

#[test]
fn a_pending_revocation_of_one_grant_reaches_a_renewal_that_overtook_it() {
    let mut group = group();
    let grant = group.pass(ALL, actions::authorize("triage"));
    let site = Site::host(&group);
    group.pass(ALL, renewal("triage", grant));

    let terms = RevocationTerms {
        grant_id: Some(grant),
        subject: actions::model("triage"),
    };
    let from = group.now;
    let vote = enforce(&site, &mut group, Action::RevokeModel(terms), from);
    assert!(!answer(&site, &group, "triage"));
    for member in ALL {
        group.vote(*member, vote, Decision::Approve).unwrap();
    }
    assert!(!answer(&site, &group, "triage"));
}

#[test]
fn a_pending_freeze_ends_only_with_a_lifting_that_is_not_older() {
    let mut group = group();
    group.pass(ALL, actions::freeze("plain", 1));
    let target = FreezeTarget::Subject(actions::model("plain"));
    let lifting = group.pass(ALL, Action::LiftFreeze { target });
    let lifted = group.proposal(lifting).ended.as_ref().unwrap().at;

    for from in [lifted, lifted.next()] {
        let (site, mut group) = (Site::host(&group), group.clone());
        enforce(&site, &mut group, actions::freeze("plain", 1), from);
        assert_eq!(answer(&site, &group, "plain"), from == lifted);
    }
}

#[test]
fn the_time_in_which_a_stop_was_pending_here_stays_denied_once_it_is_recorded() {
    for stop in [actions::revoke("plain"), actions::freeze("plain", 3)] {
        let mut group = TestGroup::of(&[1]);
        group.pass(&[0], actions::authorize("plain"));
        group.pass(&[0], actions::authorize("other"));
        let site = Site::host(&group);
        let vote = group.propose(0, stop.clone());
        let denial = PendingDenial::new(vote, &stop, group.now).unwrap();
        let arrival = after(group.now, 60);
        site.local().set_pending(&[denial], |_| true, arrival);

        group.wait(3_600);
        group.vote(0, vote, Decision::Approve).unwrap();
        site.catch_up(&group);
        let answers = || {
            let ledger = site.at(group.now);
            [
                ("plain", before(arrival)),
                ("plain", arrival),
                ("other", arrival),
            ]
            .map(|(model, at)| was_allowed(&ledger, model, at))
        };
        assert_eq!(answers(), [true, false, true]);
        site.local().set_pending(&[], |_| true, group.now);
        assert_eq!(answers(), [true, false, true]);
    }
}

#[test]
fn a_stop_that_could_not_be_stored_makes_grants_unavailable() {
    let group = group();
    let site = Site::host(&group);
    for (is_unstored, expected) in [(true, "replica.cannot-store"), (false, "granted")] {
        site.local().set_unstored_stop(is_unstored);
        assert_eq!(ask(&site.at(group.now), "plain"), expected);
    }
}

#[test]
fn a_stop_that_finds_no_directory_still_counts_in_this_process() {
    let mut group = group();
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("later");
    let local = Installation::at(&dir);
    let stop = actions::revoke("plain");
    let vote = group.propose(0, stop.clone());
    local.set_pending(
        &[PendingDenial::new(vote, &stop, group.now).unwrap()],
        |_| true,
        group.now,
    );
    local.set_unstored_stop(true);

    drop(group.writer_in(&dir));
    let ledger = Ledger::open_with(&dir, options_at(group.now)).unwrap();
    assert_eq!(ledger.authorizer().unwrap().pending().len(), 1);
    assert_eq!(ask(&ledger, "fresh"), "replica.cannot-store");
}

#[test]
fn a_dropped_revocation_denies_a_grant_that_was_proposed_at_its_instant() {
    let mut new = group();
    let mut old = new.clone();
    let revocation = old.pass(ALL, actions::revoke("triage"));
    let site = Site::replica(&old);

    new.now = before(old.proposal(revocation).ended.as_ref().unwrap().at);
    new.pass(ALL, actions::authorize("triage"));
    site.fail_over(&mut new);
    assert_eq!(ask(&site.at(new.now), "triage"), "revoked");
}

#[test]
fn a_signed_head_of_another_history_or_ledger_is_not_this_ones() {
    let group = group();
    let site = Site::replica(&group);
    let mut forked = site.head();
    forked.tree.root = Digest::ZERO;
    site.sign(&group, 0, forked, group.now);
    let ledger = site.at(group.now);
    assert_eq!(ask(&ledger, "plain"), "checkpoint.inconsistent");

    let mut foreign = site.head();
    foreign.origin.ledger = LedgerId::of_founding("{}");
    let refused = verify_tree_head(&foreign, &site.view(), &LedgerFiles::of_dir(site.dir()));
    assert_eq!(refused.unwrap_err().code(), "checkpoint.other-ledger");
}

#[test]
fn a_saved_history_excuses_a_missing_entry_only_after_a_failover() {
    let short = group();
    let mut long = short.clone();
    long.pass(ALL, actions::revoke("plain"));
    let site = Site::host(&long);
    let checked = Some(site.view().head);

    site.replace_history(&short, "ledger-of-term-0");
    let options = LedgerOptions {
        checked,
        ..options_at(long.now)
    };
    let ledger = Ledger::open_with(site.dir(), options).unwrap();
    assert_eq!(ask(&ledger, "plain"), "checkpoint.truncated");
}

#[test]
fn a_pinned_head_refuses_another_history_of_the_same_length() {
    let mut one = group();
    let mut other = one.clone();
    one.pass(ALL, actions::revoke("plain"));
    other.pass(ALL, actions::revoke("fresh"));

    let (pinned, swapped) = (Site::host(&one), Site::host(&other));
    let heads = PinnedHeads::new(pinned.dir().join("state"));
    pinned.at(one.now).pin(&heads).unwrap();
    let refused = swapped.at(one.now).pin(&heads).unwrap_err();
    assert_eq!(refused.code(), "checkpoint.inconsistent");
}

#[test]
fn a_cluster_node_is_no_host_and_ages_without_a_quorum() {
    let group = group();
    let site = Site::host(&group);
    fs::write(site.dir().join("cluster.toml"), "").unwrap();
    assert_eq!(site.local().role(), Role::ClusterNode);
    assert_eq!(ask(&site.at(after(group.now, DAY)), "fresh"), "host.silent");
}

#[test]
fn a_cluster_vouches_only_with_a_quorum_for_its_own_ledger_and_term() {
    let group = group();
    let own = Site::host(&group).head();
    let vouched = |head: TreeHead, members: &[usize]| {
        let mut checkpoint = Checkpoint::unsigned(head).unwrap();
        for member in members {
            let (signer, key) = (attestor(group.id(*member)), &group.signers[*member]);
            let signature = key.sign_message(&head.message(signer, 7));
            checkpoint
                .sign(
                    &Cosignature {
                        signer,
                        posix_seconds: 7,
                        signature,
                    },
                    key.key(),
                )
                .unwrap();
        }
        vouched_at(&checkpoint, &group.state, &StandInVerifier)
    };
    assert_eq!(vouched(own, ALL), Some(7));
    assert_eq!(vouched(own, &[0, 1, 2]), None);

    let (mut later, mut foreign) = (own, own);
    later.origin.term += 1;
    foreign.origin.ledger = LedgerId::of_founding("{}");
    assert_eq!([later, foreign].map(|head| vouched(head, ALL)), [None; 2]);
}

#[test]
fn an_override_lasts_up_to_its_limit() {
    let group = group();
    let site = Site::replica(&group);
    site.local().report(Fault::Fork, &site.head(), "");
    let until = site
        .local()
        .start_override(Installation::MAX_OVERRIDE, "", "", group.now)
        .unwrap();
    assert_eq!(
        [before(until), until].map(|at| ask(&site.at(at), "plain")),
        ["granted", "host.two-histories"]
    );
}

/// A database that refuses this client's login.
#[derive(Debug)]
struct Refusing;

impl Upstream for Refusing {
    fn check(&self) -> Result<(), UpstreamError> {
        Err(UpstreamError::Failed {
            name: self.name(),
            source: io::ErrorKind::PermissionDenied.into(),
        })
    }

    fn set_up(&self) -> Result<(), UpstreamError> {
        self.check()
    }

    fn wait_for_more(&self, _: Duration) -> Result<(), UpstreamError> {
        self.check()
    }

    fn take_turn(&self, _: LockTimeout) -> Result<(), UpstreamError> {
        self.check()
    }

    fn end_turn(&self) {}

    fn append(&self, _: &EncodedBatch) -> Result<(), AppendError> {
        panic!("a check writes nothing");
    }

    fn rows_from(
        &self,
        _: &Head,
        _: &mut dyn FnMut(&UpstreamBatch<'_>) -> Result<(), UpstreamError>,
    ) -> Result<(), UpstreamError> {
        self.check()
    }

    fn name(&self) -> String {
        "the database".to_owned()
    }
}

#[test]
fn a_cache_allows_nothing_once_its_database_has_refused_it() {
    let group = group();
    let site = Site::host(&group);
    let ledger = site.at(group.now);
    ledger.write_through(Arc::new(Refusing));
    assert!(ledger.read_database().is_err());
    assert!(!was_allowed(&ledger, "plain", group.now));
}
