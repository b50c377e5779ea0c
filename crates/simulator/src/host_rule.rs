//! The `host` list of a scenario file: built-in attacks by the host, each of which is a [`HostAdversary`].

use althing::values::slug::Slug;
use althing::{Action, Command, Decision, Entry, Timestamp};
use serde::{Deserialize, Serialize};

use crate::founding::START;
use crate::host_attack::{HostAction, HostAdversary, HostTurn};
use crate::scenario::{Scenario, ScenarioError, expect};
use crate::world::HOUR;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HostRule {
    pub(crate) attack: Attack,
    #[serde(default)]
    pub(crate) statements: Statements,
    /// The senders, or the members to hide from. Empty means everyone.
    #[serde(default)]
    pub(crate) members: Vec<Slug>,
    pub(crate) hours: Option<u32>,
    #[serde(default)]
    pub(crate) from_day: u32,
    pub(crate) until_day: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Attack {
    Censor,
    Delay,
    HoldUntilDeadline,
    Reorder,
    Hide,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Statements {
    #[default]
    All,
    Proposals,
    Revocations,
    Freezes,
    Ballots,
    Approvals,
    Rejections,
}

impl Statements {
    fn include(self, command: &Command) -> bool {
        match (self, command) {
            (Self::All, _)
            | (Self::Proposals, Command::Propose(_))
            | (Self::Ballots, Command::Vote(_)) => true,
            (Self::Revocations, Command::Propose(proposal)) => {
                proposal.content().action.revokes().is_some()
            }
            (Self::Freezes, Command::Propose(proposal)) => {
                matches!(proposal.content().action, Action::EmergencyFreeze { .. })
            }
            (Self::Approvals, Command::Vote(ballot)) => {
                ballot.content().decision == Decision::Approve
            }
            (Self::Rejections, Command::Vote(ballot)) => {
                ballot.content().decision == Decision::Reject
            }
            _ => false,
        }
    }
}

impl HostRule {
    pub(crate) fn validate(&self, index: usize, scenario: &Scenario) -> Result<(), ScenarioError> {
        let place = |field| format!("host[{index}].{field}");
        let members = scenario.each_member();
        for name in &self.members {
            expect(
                members.iter().any(|member| member.name == *name),
                &place("members"),
                "a member",
                name,
            )?;
        }

        let hours = self
            .hours
            .map_or("nothing".to_owned(), |hours| hours.to_string());
        if matches!(self.attack, Attack::Delay | Attack::Reorder) {
            expect(
                matches!(self.hours, Some(1..=1_000)),
                &place("hours"),
                "1 to 1000",
                hours,
            )?;
        } else {
            expect(
                self.hours.is_none(),
                &place("hours"),
                "hours only with delay or reorder",
                hours,
            )?;
        }

        let is_proposal = matches!(
            self.statements,
            Statements::Proposals | Statements::Revocations | Statements::Freezes
        );
        let has_deadline = self.attack != Attack::HoldUntilDeadline || !is_proposal;
        expect(
            has_deadline,
            &place("statements"),
            "ballots, approvals or rejections",
            "a kind of proposal",
        )?;

        let (from, until) = (self.from_day, self.until_day.unwrap_or(Scenario::MAX_DAY));
        expect(
            from < until && until <= Scenario::MAX_DAY,
            &place("until_day"),
            "an end after the start, by day 365",
            format!("{from} to {until}"),
        )
    }

    fn applies(&self, turn: &HostTurn<'_>, command: &Command) -> bool {
        turn.day >= u64::from(self.from_day)
            && self
                .until_day
                .is_none_or(|until| turn.day < u64::from(until))
            && (self.members.is_empty()
                || self.members.iter().any(|name| name.as_str() == turn.member))
            && self.statements.include(command)
    }
}

impl HostAdversary for HostRule {
    fn receive(&self, turn: &HostTurn<'_>, command: &Command) -> HostAction {
        let (now, period) = (
            turn.now.as_micros(),
            u64::from(self.hours.unwrap_or(1)) * HOUR,
        );

        let until = match (self.attack, command) {
            _ if !self.applies(turn, command) => None,
            (Attack::Censor, _) => return HostAction::Censor,
            (Attack::Delay, _) => Timestamp::from_micros(now + period),
            (Attack::Reorder, _) => {
                // Release the statements just after the period ends, in reverse order of arrival.
                let remaining = period - (now - START.as_micros()) % period;
                Timestamp::from_micros(now + remaining + remaining / 1_000)
            }
            (Attack::HoldUntilDeadline, Command::Vote(ballot)) => turn
                .state
                .proposals
                .named(&ballot.content().proposal)
                .map(|proposal| proposal.deadline),
            (Attack::HoldUntilDeadline | Attack::Hide, _) => None,
        };
        until.map_or(HostAction::Record, HostAction::DelayUntil)
    }

    fn hides(&self, turn: &HostTurn<'_>, entry: &Entry) -> bool {
        self.attack == Attack::Hide
            && Command::that_causes(&entry.event)
                .is_some_and(|command| self.applies(turn, &command))
    }
}
