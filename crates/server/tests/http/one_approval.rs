//! No sequence of requests, imports and reviews gives a use two approvals.
//!
//! Drafts come from the code behind the pages, wait for any time, and then meet the checks of a draft's page and the
//! guards of a host. The test notes itself which department a proposal is for, and never asks the code that it judges.

use std::collections::{BTreeMap, BTreeSet};

use althing::internal::guards::{Hazard, is_defeated};
use althing::ledger::signing::ProposalDraft;
use althing::rules::statements::Proposal;
use althing::testing::TestGroup;
use althing::{Command, Decision, Digest, ProposalId, ProposalStatus};
use althing_app::import::columns::{ColumnChoices, Register};
use althing_app::import::{ImportPlan, ImportTerms};
use althing_views::SettledState;
use althing_views::forms::ProposalForm;
use althing_views::forms::request::RequestForm;
use althing_views::model::review::Conclusion;
use althing_views::pages::propose;
use althing_views::wording::names::Names;

use crate::harness::edited;

const SEEDS: u32 = 60;
const STEPS: usize = 60;
const MEMBERS: usize = 5;

/// The name and the owner of each use. All are uses of one model.
const DEPARTMENTS: [(&str, &str); 3] = [
    ("Call summaries", "Libraries"),
    ("Call summaries", "Housing"),
    ("Bücher", "Parks"),
];

struct Board {
    group: TestGroup,
    dice: Digest,
    /// The drafts that nobody has signed yet, each with its department.
    drafts: Vec<(usize, ProposalDraft)>,
    departments: BTreeMap<ProposalId, usize>,
    /// The interesting cases that have occurred.
    seen: BTreeSet<&'static str>,
}

impl Board {
    fn new(seed: u32) -> Self {
        Self {
            group: TestGroup::of(&[1; MEMBERS]),
            dice: Digest::of(&seed.to_be_bytes()),
            drafts: Vec::new(),
            departments: BTreeMap::new(),
            seen: BTreeSet::new(),
        }
    }

    fn below(&mut self, bound: usize) -> usize {
        self.dice = Digest::of(self.dice.as_bytes());
        usize::from(self.dice.as_bytes()[0]) % bound
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    fn step(&mut self) {
        let department = self.below(DEPARTMENTS.len());
        match self.below(16) {
            0..=2 => self.request(department),
            3 => self.import(),
            4 | 5 => self.review(department),
            6..=9 => self.sign(),
            10..=14 => self.vote(),
            _ => {
                let days = self.pick(&[1, 3, 8, 40]);
                self.group.wait_days(days);
            }
        }
    }

    fn request(&mut self, department: usize) {
        let (name, owner) = DEPARTMENTS[department];
        let shouted = name.to_uppercase();
        let decomposed = name.replace('ü', "u\u{308}");
        // Only a name that no other department has says which use is meant without its owner.
        let is_unique = DEPARTMENTS.iter().filter(|it| it.0 == name).count() == 1;
        let owner = self.pick(&[owner, owner, if is_unique { "" } else { owner }]);
        let is_known = !owner.is_empty()
            && self
                .approvals(department)
                .iter()
                .any(|id| self.group.proposal(*id).content.parameters["system"]["owner"] == owner);
        let subject = self.pick(&[
            "assistant",
            "assistant",
            if is_known { "gpt" } else { "assistant" },
        ]);
        let fields = [
            ("display_name", self.pick(&[name, &shouted, &decomposed])),
            ("owner", owner),
            ("subject", subject),
            ("purpose", self.pick(&["Notes", "Drafts"])),
            ("address", "team@city.example"),
            ("duration", self.pick(&["", "30 days", "indefinitely"])),
            ("scope", self.pick(&["", "desk=front", "desk=back"])),
        ];
        let form = RequestForm::from_pairs(fields.map(|(name, value)| (name.into(), value.into())));
        match form.draft_at(&self.group.state, self.group.now) {
            Ok(draft) => self.drafts.push((department, draft)),
            Err(problem) => {
                assert_eq!(subject, "gpt", "{problem}");
                self.seen.insert("another model");
            }
        }
    }

    fn import(&mut self) {
        let mut rows = vec![["Name", "Owner", "Subject", "Purpose", "Status"]];
        for (name, owner) in DEPARTMENTS {
            let purpose = self.pick(&["Notes", "Drafts"]);
            let status = self.pick(&["in use", "in use", "in use", "retired"]);
            if self.below(4) > 0 {
                rows.push([name, owner, "assistant", purpose, status]);
            }
        }
        let rows = (1..).zip(rows.iter().map(|row| row.map(str::to_owned).into()));
        let sheets = vec![("Systems".to_owned(), rows.collect())];
        let Ok(register) = Register::find(sheets, &ColumnChoices::default()) else {
            return;
        };

        let now = self.group.now;
        let terms = ImportTerms::usual(now);
        for row in ImportPlan::new(&self.group.state, None, now, &register, &terms).today {
            let department = DEPARTMENTS.iter().position(|(name, owner)| {
                let has_name = row
                    .facts
                    .name
                    .replace("u\u{308}", "ü")
                    .to_lowercase()
                    .starts_with(&name.to_lowercase());
                has_name && row.facts.owner == *owner
            });
            self.seen.insert(row.change.name());
            self.drafts.push((department.unwrap(), row.draft));
        }
    }

    fn review(&mut self, department: usize) {
        let Some(grant) = self.approvals(department).pop() else {
            return;
        };
        let conclusion = self.pick(&[
            Conclusion::Continue,
            Conclusion::Limit,
            Conclusion::Withdraw,
        ]);
        let (state, now) = (&self.group.state, self.group.now);
        let form: ProposalForm = conclusion
            .form(state, &Names::of(state), grant, now)
            .unwrap();
        let form = match conclusion {
            Conclusion::Limit => edited(&form, &[("duration", "20 days")]),
            _ => form,
        };
        for draft in form.drafts_at(state, now).unwrap_or_default() {
            self.drafts.push((department, draft));
        }
    }

    fn sign(&mut self) {
        if self.drafts.is_empty() {
            return;
        }
        // Mostly a recent draft, but sometimes one that has waited for long.
        let range = self.pick(&[2, 2, 200]).min(self.drafts.len());
        let index = self.drafts.len() - 1 - self.below(range);
        let (department, draft) = self.drafts.remove(index);

        let state = SettledState::new(&self.group.state, self.group.now);
        if let Err(reason) = propose::check(&state, &draft, None) {
            for case in ["same use is still open", "since this was prepared"] {
                self.seen.extend(reason.contains(case).then_some(case));
            }
            return;
        }
        let defeated = self.open_votes().into_iter().any(|id| {
            self.departments[&id] == department
                && is_defeated(&self.group.state, self.group.proposal(id))
        });
        self.seen.extend(defeated.then_some("follows a defeat"));

        let member = self.below(MEMBERS);
        let proposal = Proposal {
            parameters: draft.parameters,
            ..self.group.draft(member, draft.action)
        };
        let command = Command::Propose(self.group.signers[member].sign(proposal));
        if self.submit(&command) {
            let id = self.group.state.proposals.iter().next_back().unwrap().id;
            self.departments.insert(id, department);
        }
    }

    /// Some members cast ballots on one vote, whatever they said before.
    fn vote(&mut self) {
        use Decision::{Abstain, Approve, Reject};
        let open = self.open_votes();
        if open.is_empty() {
            return;
        }
        let id = self.pick(&open);
        let ballots = self.pick(&[
            &[Approve; 5][..],
            &[Approve; 4],
            &[Approve; 3],
            &[Reject, Reject],
            &[Reject, Reject, Approve, Approve, Approve],
            &[Abstain, Abstain],
        ]);
        for (member, decision) in ballots.iter().enumerate() {
            let ballot = Command::Vote(self.group.ballot(member, id, *decision));
            if Hazard::check(&self.group.state, &ballot).is_err() && *decision == Abstain {
                self.seen.insert("rejection kept");
            }
            self.submit(&ballot);
        }
    }

    /// Records a statement as a host would.
    fn submit(&mut self, command: &Command) -> bool {
        Hazard::check(&self.group.state, command).is_ok() && self.group.submit(command).is_ok()
    }

    fn open_votes(&self) -> Vec<ProposalId> {
        let open = self.group.state.proposals.open();
        open.map(|vote| vote.id).collect()
    }

    fn approvals(&self, department: usize) -> Vec<ProposalId> {
        let live = self.group.state.grants.iter().filter(|(id, grant)| {
            self.departments[id] == department
                && grant.ended.is_none()
                && grant.expires_at.is_none_or(|end| end > self.group.now)
        });
        live.map(|(id, _)| id).collect()
    }

    fn note_outcomes(&mut self) {
        for vote in self.group.state.proposals.iter() {
            let replaces = vote
                .content
                .action
                .grants()
                .map(|(_, it)| it.replaces.len());
            self.seen.extend(match (vote.status, replaces) {
                (ProposalStatus::Passed, Some(1)) => Some("replaced"),
                (ProposalStatus::Passed, None) => Some("revoked"),
                (ProposalStatus::Rejected, _) => Some("failed"),
                _ => None,
            });
        }
    }
}

#[test]
fn no_sequence_of_requests_imports_and_reviews_gives_a_use_two_approvals() {
    let mut seen = BTreeSet::new();
    let seeds = std::env::var("PROPTEST_CASES").map_or(SEEDS, |text| text.parse().unwrap());
    for seed in 0..seeds {
        let mut board = Board::new(seed);
        for step in 0..STEPS {
            board.step();
            for (department, names) in DEPARTMENTS.iter().enumerate() {
                let approvals = board.approvals(department).into_iter();
                let approvals =
                    Vec::from_iter(approvals.map(|id| &board.group.proposal(id).content));
                assert!(
                    approvals.len() <= 1,
                    "seed {seed}, step {step}: {names:?} has the approvals {approvals:#?}"
                );
            }
        }

        let grants = &board.group.state.grants;
        for (id, grant) in grants.iter() {
            let Some((by, _)) = grant.ended else { continue };
            let is_whole = board.group.proposal(by).content.action.revokes();
            // A draft that revokes a whole system says so, and may have waited while another use was approved.
            if is_whole.is_some_and(|(_, terms)| terms.grant_id.is_none()) {
                continue;
            }
            assert_eq!(
                board.departments[&id], board.departments[&by],
                "seed {seed}: a vote has ended another department's approval"
            );
        }
        board.note_outcomes();
        seen.append(&mut board.seen);
    }

    let expected = [
        "again",
        "another model",
        "changed",
        "failed",
        "follows a defeat",
        "new",
        "rejection kept",
        "replaced",
        "retired",
        "revoked",
        "same use is still open",
        "since this was prepared",
    ];
    assert_eq!(Vec::from_iter(seen), expected);
}
