//! Names the members who can block a group, alone or in pairs.

use althing::State;
use althing::rules::action::Matter;
use althing::values::slug::Slug;

use crate::file::ScenarioFile;
use crate::founding::{START, found};
use crate::rule_set::RuleSet;
use crate::scenario::{MemberPlan, ScenarioError};
use crate::setup::Mode;
use crate::sweep::Coalitions;
use crate::trial::{Stance, Trial, actions};

#[doc(hidden)]
impl ScenarioFile {
    /// What `policy lint` says of the group as it is founded, and who can halt its cluster.
    pub fn lint(&self) -> Result<Vec<String>, ScenarioError> {
        let founders = Founders::of(self)?;
        let mut lint = founders.state.lint();
        for (place, name) in founders.names.iter().enumerate() {
            if founders.halts_without(&[place]) {
                lint.push(format!("The cluster halts whenever {name} is down."));
            }
        }
        Ok(lint)
    }

    /// Sentences about the pairs of founders who can block what neither can block alone.
    pub fn blocking_pairs(&self) -> Result<Vec<String>, ScenarioError> {
        let founders = Founders::of(self)?;
        let mut sentences = Vec::new();
        if let Some(pairs) = founders.vetoing_pairs() {
            sentences.push(format!("Pairs that can veto a grant: {pairs}."));
        }
        if let Some(pairs) = founders.pairs(|down| founders.halts_without(down)) {
            sentences.push(format!("Pairs whose outage halts the cluster: {pairs}."));
        }
        Ok(sentences)
    }
}

struct Founders {
    names: Vec<Slug>,
    state: State,
    coalitions: Coalitions,
}

impl Founders {
    fn of(file: &ScenarioFile) -> Result<Self, ScenarioError> {
        let group = file.scenario();
        let genesis = found(group, Mode::Rules)?;
        let founders = group
            .each_member()
            .into_iter()
            .filter(MemberPlan::is_founder);
        Ok(Self {
            names: founders.map(|member| member.name).collect(),
            state: State::founded(&genesis.statement, START, RuleSet::Althing.constitution()),
            coalitions: Coalitions::of(group, file.setup.mode(group, false))?,
        })
    }

    fn halts_without(&self, down: &[usize]) -> bool {
        let running = (0..self.names.len()).map(|place| !down.contains(&place));
        self.coalitions.halts_alone(&Vec::from_iter(running))
    }

    fn vetoing_pairs(&self) -> Option<String> {
        let mut actions = actions(&self.state.policy).into_iter();
        let grant = actions.find(|action| action.matter() == Matter::Grant)?;
        let trial = Trial::open(&self.state, &self.coalitions.keys, grant, START)?;
        self.pairs(|opponents| {
            !trial.passes((0..self.names.len()).map(|place| {
                if opponents.contains(&place) {
                    Stance::Reject
                } else {
                    Stance::Approve
                }
            }))
        })
    }

    /// Lists the pairs that block, as in "a with b or c; b with c". Members who block alone are left out.
    fn pairs(&self, blocks: impl Fn(&[usize]) -> bool) -> Option<String> {
        let candidates = Vec::from_iter((0..self.names.len()).filter(|it| !blocks(&[*it])));
        let mut is_every_pair = candidates.len() == self.names.len();
        let mut phrases = Vec::new();
        for (index, one) in candidates.iter().enumerate() {
            let later = &candidates[index + 1..];
            let partners = later.iter().filter(|other| blocks(&[*one, **other]));
            let partners = Vec::from_iter(partners.map(|other| self.names[*other].as_str()));
            is_every_pair &= partners.len() == later.len();
            if !partners.is_empty() {
                phrases.push(format!(
                    "{} with {}",
                    self.names[*one],
                    partners.join(" or ")
                ));
            }
        }

        if phrases.is_empty() {
            None
        } else if is_every_pair {
            Some("any two members".to_owned())
        } else {
            Some(phrases.join("; "))
        }
    }
}
