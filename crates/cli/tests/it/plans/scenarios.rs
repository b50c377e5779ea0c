//! The table of scenarios that every interface has to pass.

use serde_json::json;

use crate::harness::{Place, Says as _};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::replay::UncheckedSignatures;
use althing::testing::{InstalledGroup, TestGroup, actions};
use althing::{Action, Decision, Digest, GrantTerms, ProposalId, Seconds, State, Timestamp};
use althing_app::invitations::{Invitation, Invitations};

/// The member who makes the requests.
pub const MEMBER: &str = "member-0";

#[derive(Debug)]
pub enum Request {
    Approve(ProposalId),
    Withdraw(ProposalId),
    /// Proposes an unlimited grant, and approves it.
    Propose(Action),
}

#[derive(Debug)]
pub struct Answer {
    /// The code of the refusal.
    pub refusal: Option<String>,
    /// The warnings, or the hint of the refusal.
    pub text: String,
}

pub struct Site {
    pub place: Place,
    pub installed: InstalledGroup,
}

impl Site {
    pub fn state(&self) -> State {
        let view = LedgerView::open(self.installed.ledger_dir(), &UncheckedSignatures);
        State::clone(&view.unwrap().state)
    }

    /// Has the key of an open admission come from an invitation, and cancels that.
    fn cancel_invitation(&self, admission: ProposalId) {
        let state = self.state();
        let vote = state.proposals.get(self.installed.proposal(admission));
        let Action::AddNode(new) = &vote.unwrap().content.action else {
            panic!("not an admission");
        };
        let invitations = Invitations::new(self.installed.ledger_dir(), &state, system_time());
        let accepted = invitations.change(|all| {
            all.push(Invitation {
                name: new.name.clone(),
                display_name: None,
                replaces: None,
                expires_at: Timestamp::MAX,
                keys: Some(new.keys.clone()),
                sha256: Digest::of(b"link"),
                secretary: None,
                sponsor: None,
                sponsor_key: None,
                confirmed_at: None,
            });
            Ok(())
        });
        accepted.unwrap();
        invitations.cancel(&new.name).unwrap();
    }
}

struct Scenario {
    request: Request,
    /// The vote on which the member's ballot is checked afterwards.
    watched: ProposalId,
    ballot: Option<Decision>,
    refusal: Option<&'static str>,
    says: &'static str,
}

impl Scenario {
    fn new(request: Request, watched: ProposalId) -> Self {
        Self {
            request,
            watched,
            ballot: Some(Decision::Approve),
            refusal: None,
            says: "",
        }
    }

    fn approving(vote: ProposalId) -> Self {
        Self::new(Request::Approve(vote), vote)
    }

    fn refused_with(self, code: &'static str) -> Self {
        Self {
            refusal: Some(code),
            ballot: None,
            ..self
        }
    }

    fn leaves(self, ballot: Option<Decision>) -> Self {
        Self { ballot, ..self }
    }

    fn says(self, says: &'static str) -> Self {
        Self { says, ..self }
    }
}

fn grant(name: &str, days: u32, scope: serde_json::Value) -> GrantTerms {
    GrantTerms {
        duration_seconds: Some(Seconds::days(days)),
        scope: serde_json::from_value(scope).unwrap(),
        ..GrantTerms::unlimited(actions::model(name))
    }
}

fn crossing_votes(group: &mut TestGroup) -> Vec<Scenario> {
    // A running model, and a revocation and a later grant of it with these approvals.
    let mut crossed = |name: &str, revoking: &[usize], approving: &[usize], scope| {
        group.pass(&[0, 1, 2, 3], actions::authorize(name));
        let revocation = group.pass(revoking, actions::revoke(name));
        let later = group.pass(approving, Action::AuthorizeModel(grant(name, 90, scope)));
        (revocation, later)
    };
    let (revocation, renewal) = crossed("renewed", &[3, 4], &[0, 1, 2], json!({}));
    let (_, refused) = crossed("refused", &[0], &[1], json!({}));
    let (_, fix) = crossed("fixed", &[0], &[1], json!({"version": ["2"]}));
    let (beside_fix, kept_fix) = crossed("kept", &[3, 4], &[0], json!({"version": ["2"]}));

    vec![
        Scenario::new(Request::Approve(revocation), renewal).leaves(Some(Decision::Abstain)),
        Scenario::approving(renewal)
            .refused_with("grant.contested")
            .leaves(Some(Decision::Abstain)),
        Scenario::approving(refused).refused_with("grant.contested"),
        Scenario::approving(fix),
        Scenario::new(Request::Approve(beside_fix), kept_fix),
    ]
}

fn misfiled_grants(group: &mut TestGroup) -> Vec<Scenario> {
    let misfiled = |name| Action::AuthorizeAgent(GrantTerms::unlimited(actions::model(name)));
    let older = group.propose(1, misfiled("older"));
    vec![
        Scenario::new(Request::Propose(misfiled("new")), older).refused_with("grant.wrong-kind"),
        Scenario::approving(older).refused_with("grant.wrong-kind"),
    ]
}

fn mistakes(group: &mut TestGroup) -> Vec<Scenario> {
    let limited = |limit: u32| grant("payer", 90, json!({"max_amount": limit}));
    let mistyped = group.pass(&[0, 1, 2], Action::AuthorizeModel(limited(10_000)));
    let corrected = group.propose(1, Action::AuthorizeModel(limited(100)));

    let abandoned = group.propose(0, actions::authorize("abandoned"));
    for member in [1, 0] {
        group.vote(member, abandoned, Decision::Reject).unwrap();
    }

    let pattern = grant("reader", 90, json!({"tool": ["read_*"]}));
    let pattern = group.propose(1, Action::AuthorizeModel(pattern));

    let long = Action::AuthorizeModel(grant("long", 300, json!({})));
    let shorter = GrantTerms {
        replaces: [group.pass(&[0, 1, 2, 3], long)].into(),
        ..grant("long", 90, json!({}))
    };
    let shorter = group.propose(1, Action::AuthorizeModel(shorter));

    vec![
        Scenario::approving(corrected)
            .says("would allow more than this, and stays open. It passes on"),
        Scenario::new(Request::Withdraw(mistyped), mistyped)
            .refused_with("proposal.voted")
            .leaves(Some(Decision::Approve))
            .says("vote against it"),
        Scenario::new(Request::Withdraw(abandoned), abandoned)
            .refused_with("proposal.voted")
            .leaves(Some(Decision::Reject))
            .says("it waits for nobody"),
        Scenario::approving(pattern).says("is not a wildcard"),
        Scenario::approving(shorter).says("This shortens the"),
    ]
}

fn repeats(group: &mut TestGroup) -> Vec<Scenario> {
    let open = group.pass(&[1], actions::authorize("open"));
    let passed = group.pass(&[1, 2, 3, 4], actions::authorize("passed"));
    let propose = |name, vote| Scenario::new(Request::Propose(actions::authorize(name)), vote);
    vec![
        propose("open", open).says("no second vote"),
        propose("open", open).says("no second vote"),
        propose("passed", passed)
            .leaves(None)
            .says("has passed and is in force"),
    ]
}

fn combined_roles(group: &mut TestGroup) -> Scenario {
    let mut change = group.change(0, 1);
    change.roles = serde_json::from_value(json!(["doctor", "lawyer"])).unwrap();
    group.pass(&[0, 1, 2, 3], Action::ChangeNode(change));
    let roles = json!({"doctor": 1, "lawyer": 1});
    let policy = json!([{"name": "both", "kinds": ["authorize-agent"], "roles": roles}]);
    let policy = serde_json::from_value(policy).unwrap();
    group.pass(&[0, 1, 2, 3], Action::UpdatePolicy { policy });

    Scenario::approving(group.propose(1, actions::authorize_agent("porter")))
        .says("One ballot from member-0 counts for each of the required roles doctor and lawyer")
}

/// Runs every scenario through an interface. None of them opens a vote.
pub fn check<I: FnMut(&Site, &Request) -> Answer>(open: impl FnOnce(&Site) -> I) {
    let mut group = TestGroup::of(&[1; 5]);
    group.now = Timestamp::from_micros(system_time().as_micros() - 600_000_000).unwrap();
    let mut scenarios = vec![combined_roles(&mut group)];
    for add in [crossing_votes, misfiled_grants, mistakes, repeats] {
        scenarios.extend(add(&mut group));
    }
    let admission = group.add(1);
    let admission = group.propose(1, admission);
    scenarios.push(Scenario::approving(admission).refused_with("invitation.cancelled"));

    let place = Place::empty();
    let site = Site {
        installed: group.install(place.dir.path()),
        place,
    };
    site.cancel_invitation(admission);
    let mut interface = open(&site);

    for scenario in scenarios {
        // Installing signs every statement again, which gives it another id.
        let request = match scenario.request {
            Request::Approve(id) => Request::Approve(site.installed.proposal(id)),
            Request::Withdraw(id) => Request::Withdraw(site.installed.proposal(id)),
            proposal @ Request::Propose(_) => proposal,
        };
        let answer = interface(&site, &request);

        let state = site.state();
        let watched = site.installed.proposal(scenario.watched);
        let vote = state.proposals.get(watched).unwrap();
        let cast = vote.electorate[0].last_vote();
        let context = format!(
            "{request:?}, {:?}: {answer:?}",
            vote.content.action.subject()
        );
        assert_eq!(answer.refusal.as_deref(), scenario.refusal, "{context}");
        assert_eq!(
            cast.map(|cast| cast.ballot.content().decision),
            scenario.ballot,
            "{context}"
        );
        assert!(answer.text.says(scenario.says), "{context}");
        assert_eq!(
            state.proposals.iter().count(),
            group.state.proposals.iter().count(),
            "{context}"
        );
    }
}
