//! Which coalitions can decide, block or lock up a group, found by trying them all against the rules.

use std::fmt;

use althing::State;
use althing::internal::quorum::{has_validator_role, is_quorum, select_validators};
use althing::keys::seeded::SeededKey;
use althing::rules::action::Matter;
use serde::Serialize;

use crate::file::ScenarioFile;
use crate::founding::{START, found, key};
use crate::rule_set::RuleSet;
use crate::scenario::{MemberPlan, Scenario, ScenarioError};
use crate::setup::Mode;
use crate::trial::{Stance, Trial, actions};

/// What coalitions can do, for several groups and rule sets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Sweep {
    /// One row per group, rule set and class of proposals with the same requirements.
    pub rows: Vec<SweepRow>,
}

/// The smallest coalition weights that change a vote's outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SweepRow {
    /// The group.
    pub group: String,
    /// The rules.
    pub rules: RuleSet,
    /// The kinds of proposal that the row covers.
    pub matters: Vec<Matter>,
    /// The weight of the whole group.
    pub total: u64,
    /// The smallest weight that passes a proposal unopposed, or with the help of objections;
    /// `None` if not even the whole group can.
    pub decides: Option<u64>,
    /// The smallest weight that blocks a proposal by not voting, while all others approve.
    pub silence: Option<u64>,
    /// The smallest weight that blocks a proposal by rejecting it.
    pub rejection: Option<u64>,
    /// The smallest weight that blocks a proposal by equivocating.
    pub lies: Option<u64>,
    /// The smallest weight that passes a proposal although it should not: at most half of the total, or one member of
    /// several. A single member may revoke, and a minority may freeze.
    pub takeover: Option<u64>,
    /// The smallest weight whose permanent silence blocks two or more other members with more than half of the weight.
    pub lockup: Option<u64>,
    /// Whether an added rejection can make a failing proposal pass.
    pub objection_helps: bool,
}

/// The maximum number of coalitions to try. Ten members that all differ form this many.
const MAX_COALITIONS: usize = 1_024;

/// The built-in groups, as scenario files.
const TYPICAL: [&str; 4] = [
    "name = 'Twelve equal members'\nmembers = [{ name = 'member', count = 12 }]",
    "name = 'Three equal members'\nmembers = [{ name = 'member', count = 3 }]",
    "name = 'A large member and two small ones, 4:1:1'\n\
     members = [{ name = 'large', weight = 4 }, { name = 'small', count = 2 }]",
    "name = 'Five members, one of which must consent to grants'\n\
     members = [{ name = 'officer', roles = ['safety'] }, { name = 'member', count = 4 }]\n\
     policy = [{ name = 'consent', kinds = ['authorize-model'], roles = { safety = 1 } }]",
];

impl Sweep {
    /// Sweeps a built-in set of typical groups.
    ///
    /// # Errors
    /// Never: all of them can be founded.
    pub fn over_typical_groups() -> Result<Self, ScenarioError> {
        Self::over_files(&Self::typical_groups()?, &RuleSet::ALL)
    }

    /// The built-in groups.
    #[doc(hidden)]
    pub fn typical_groups() -> Result<Vec<ScenarioFile>, ScenarioError> {
        TYPICAL.iter().map(|text| text.parse()).collect()
    }

    /// Sweeps the members and policy of each scenario, under each rule set. For a cluster, use
    /// [`over_files`](Self::over_files).
    ///
    /// # Errors
    /// [`ScenarioError`] if a group can't be founded, or has too many distinct members.
    pub fn over(groups: &[Scenario], rules: &[RuleSet]) -> Result<Self, ScenarioError> {
        let files = groups
            .iter()
            .map(|group| ScenarioFile::new(group.clone(), Mode::Rules));
        Self::over_files(&Vec::from_iter(files), rules)
    }

    /// As [`over`](Self::over), in each file's mode. In cluster mode, silent members also block a vote if they halt the
    /// cluster.
    ///
    /// # Errors
    /// As [`over`](Self::over).
    pub fn over_files(files: &[ScenarioFile], rules: &[RuleSet]) -> Result<Self, ScenarioError> {
        let mut rows: Vec<SweepRow> = Vec::new();
        for file in files {
            let group = file.scenario();
            group.validate()?;
            let coalitions = Coalitions::of(group, file.setup.mode(group, false))?;
            let genesis = found(group, Mode::Rules)?;
            for rules in rules {
                let state = State::founded(&genesis.statement, START, rules.constitution());
                for action in actions(&group.policy) {
                    let matter = action.matter();
                    let Some(trial) = Trial::open(&state, &coalitions.keys, action, START) else {
                        continue;
                    };
                    let row = coalitions.row(&group.name, *rules, matter, &trial);
                    match rows.last_mut().filter(|last| last.is_like(&row)) {
                        Some(last) => last.matters.push(matter),
                        None => rows.push(row),
                    }
                }
            }
        }

        Ok(Self { rows })
    }
}

/// The possible coalitions of a group. Members with the same weight and roles are interchangeable, so only one
/// coalition is listed for each number of them.
pub(crate) struct Coalitions {
    mode: Mode,
    pub(crate) keys: Vec<SeededKey>,
    weights: Vec<u64>,
    /// The founders that take part in consensus.
    validators: Vec<usize>,
    /// For each coalition, whether each founder belongs to it.
    coalitions: Vec<Vec<bool>>,
}

impl Coalitions {
    pub(crate) fn of(group: &Scenario, mode: Mode) -> Result<Self, ScenarioError> {
        let members = group.each_member().into_iter().enumerate();
        let members: Vec<_> = members.filter(|(_, member)| member.is_founder()).collect();
        let alike = |one: &MemberPlan, other: &MemberPlan| {
            (one.weight, &one.roles) == (other.weight, &other.roles)
        };

        let mut coalitions: Vec<Vec<bool>> = vec![Vec::new()];
        for (place, (_, member)) in members.iter().enumerate() {
            // A member joins only coalitions that contain the previous member of its kind, which avoids duplicates.
            let before = members[..place]
                .iter()
                .rposition(|(_, other)| alike(member, other));
            let with = coalitions
                .iter()
                .filter(|coalition| before.is_none_or(|before| coalition[before]));
            let with: Vec<_> = with
                .map(|coalition| [&coalition[..], &[true]].concat())
                .collect();
            coalitions
                .iter_mut()
                .for_each(|coalition| coalition.push(false));
            coalitions.extend(with);
            if coalitions.len() > MAX_COALITIONS {
                return Err(ScenarioError::Value {
                    place: "members".to_owned(),
                    expected: format!(
                        "at most {MAX_COALITIONS} coalitions (add one to the size of each tier of equal weight and roles, and multiply)"
                    ),
                    found: "more; use fewer tiers or members".to_owned(),
                });
            }
        }

        Ok(Self {
            mode,
            validators: select_validators(Vec::from_iter(0..members.len()), |place| {
                has_validator_role(&members[*place].1.roles)
            }),
            keys: members.iter().map(|(number, _)| key(*number)).collect(),
            weights: members
                .iter()
                .map(|(_, member)| member.weight.get())
                .collect(),
            coalitions,
        })
    }

    /// The weight of a coalition's members or, if `are_in` is false, of all other members.
    fn weight(&self, coalition: &[bool], are_in: bool) -> u64 {
        let members = coalition.iter().zip(&self.weights);
        members
            .filter(|(is_in, _)| **is_in == are_in)
            .map(|(_, weight)| weight)
            .sum()
    }

    /// Returns whether nothing is recorded while all other members are silent. A cluster needs more than two thirds of
    /// the validators' weight for each entry.
    pub(crate) fn halts_alone(&self, coalition: &[bool]) -> bool {
        let weight = |member: &usize| self.weights[*member];
        let running = self.validators.iter().filter(|member| coalition[**member]);
        let total = self.validators.iter().map(weight).sum();
        self.mode == Mode::Cluster && !is_quorum(running.map(weight).sum(), total)
    }

    fn row(&self, group: &str, rules: RuleSet, matter: Matter, trial: &Trial) -> SweepRow {
        let passes = |coalition: &[bool], others: Stance| {
            let stances = coalition
                .iter()
                .map(|is_in| if *is_in { Stance::Approve } else { others });
            trial.passes(stances)
        };
        // The smallest weight that blocks a proposal that all other members approve.
        let stops = |others| {
            let failing = self
                .coalitions
                .iter()
                .filter(|coalition| !passes(coalition, others));
            failing.map(|coalition| self.weight(coalition, false)).min()
        };

        let is_helped = |coalition: &&Vec<bool>| self.is_helped(coalition, trial);
        let (deciding, failing): (Vec<_>, Vec<_>) =
            (self.coalitions.iter()).partition(|coalition| passes(coalition, Stance::Silent));
        let helped: Vec<_> = failing.iter().copied().filter(is_helped).collect();
        let decides = || deciding.iter().chain(&helped);

        let total = self.weights.iter().sum();
        let is_alone = |coalition: &[bool]| {
            coalition.len() > 1 && coalition.iter().filter(|it| **it).count() == 1
        };
        let is_minority = |coalition: &[bool]| 2 * self.weight(coalition, true) <= total;
        let is_takeover = |coalition: &&&Vec<bool>| match matter {
            Matter::Brake => false,
            Matter::Recall => is_minority(coalition),
            Matter::Grant | Matter::Order => is_minority(coalition) || is_alone(coalition),
        };
        let takeovers = decides().filter(is_takeover);

        // Members that merely don't vote keep their cluster nodes running, so a halt is no protection from a take-over.
        let halted = deciding
            .iter()
            .filter(|coalition| self.halts_alone(coalition));
        let blocked = failing.iter().chain(halted);
        let lockups =
            (blocked.clone()).filter(|coalition| !is_minority(coalition) && !is_alone(coalition));

        SweepRow {
            group: group.to_owned(),
            rules,
            matters: vec![matter],
            total,
            decides: decides()
                .map(|coalition| self.weight(coalition, true))
                .min(),
            takeover: takeovers
                .map(|coalition| self.weight(coalition, true))
                .min(),
            lockup: lockups.map(|coalition| self.weight(coalition, false)).min(),
            silence: blocked.map(|coalition| self.weight(coalition, false)).min(),
            rejection: stops(Stance::Reject),
            lies: stops(Stance::Lie),
            objection_helps: !helped.is_empty(),
        }
    }

    /// Returns whether a coalition that can't decide alone succeeds once the first few other members vote to reject.
    fn is_helped(&self, coalition: &[bool], trial: &Trial) -> bool {
        let others = coalition.iter().filter(|is_in| !**is_in).count();
        (1..=others).any(|objectors| {
            let mut objecting = 0;
            trial.passes(coalition.iter().map(|is_in| {
                objecting += usize::from(!is_in);
                match is_in {
                    true => Stance::Approve,
                    false if objecting <= objectors => Stance::Reject,
                    false => Stance::Silent,
                }
            }))
        })
    }
}

impl SweepRow {
    fn is_like(&self, other: &Self) -> bool {
        let matters = other.matters.clone();
        Self {
            matters,
            ..self.clone()
        } == *other
    }

    /// The row's kinds of proposal, in words.
    #[must_use]
    pub fn votes_on(&self) -> String {
        let name = |matter: &Matter| match matter {
            Matter::Brake => "freezes",
            Matter::Recall => "revocations",
            Matter::Grant => "grants",
            Matter::Order => "members, keys",
        };
        let names: Vec<&str> = self.matters.iter().map(name).collect();
        if names.len() == 4 {
            "everything".to_owned()
        } else {
            names.join(", ")
        }
    }

    /// Warnings for a group that considers these rules.
    #[must_use]
    pub fn remarks(&self) -> String {
        let remarks = [
            (self.takeover.is_some(), "take-over"),
            (self.lockup.is_some(), "lock-up"),
            (self.objection_helps, "an objection can help"),
        ];
        let remarks = remarks.into_iter().filter(|(applies, _)| *applies);
        let remarks: Vec<&str> = remarks.map(|(_, remark)| remark).collect();
        remarks.join("; ")
    }
}

/// A table in plain text.
impl fmt::Display for Sweep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut group = "";
        for row in &self.rows {
            if row.group != group {
                group = &row.group;
                writeln!(f, "{group}, weight {}", row.total)?;
                writeln!(
                    f,
                    "  {:<24}{:<35}unopposed  silent  against  lying",
                    "rules", "vote on"
                )?;
            }

            let number = |weight: Option<u64>| weight.map_or("–".to_owned(), |it| it.to_string());
            let [decides, silence] = [row.decides, row.silence].map(number);
            let [rejection, lies] = [row.rejection, row.lies].map(number);
            let (rules, matter, remarks) = (row.rules.label(), row.votes_on(), row.remarks());
            let line = format!(
                "  {rules:<24}{matter:<35}{decides:>9}{silence:>8}{rejection:>9}{lies:>7}  {remarks}"
            );
            writeln!(f, "{}", line.trim_end())?;
        }

        f.write_str(
            "Take-over: a single member, or at most half of the weight, can decide.\n\
             Lock-up: members with a majority of the weight cannot decide while the others are silent.\n",
        )
    }
}
