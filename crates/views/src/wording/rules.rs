//! The built-in rules for the three usual decisions, in this group's numbers.

use super::effect::Verb;
use super::margin::decisive_weight;
use super::thresholds::least_weight;
use crate::layout::duration;
use crate::text::plural;
use althing::State;
use althing::rules::policy::Rule;

pub struct UsualRule {
    pub verb: Verb,
    /// The votes that decide it at once.
    pub at_once: u64,
    pub total: u64,
    /// The explanation that is shown after the vote count, such as after "3 of 5".
    pub text: String,
}

/// What a rule asks of a vote today, as in "2 of 3 votes in favour. The vote is open for up to 7 days."
pub(crate) fn needs(state: &State, rule: &Rule) -> String {
    let total = state.members.total_weight();
    let members = state.members.iter().count();
    let approvers = rule.approvers.min(members);
    let by_share = rule
        .weight
        .map(|share| least_weight(total, |weight| share.is_met(weight, total)));

    let mut needs = Vec::new();
    if by_share.is_some() || approvers > 0 {
        let votes = by_share.unwrap_or(1).max(approvers as u64);
        let mut need = format!("{votes} of {total} votes in favour");
        // If each member has one vote, the number of votes already gives the number of members.
        if approvers > 1 && total > members as u64 {
            need += &format!(", from at least {approvers} members");
        }
        needs.push(need);
    }
    if let Some(share) = rule.assent {
        let for_each = least_weight(100, |votes| share.is_met(votes, votes + 1));
        needs.push(format!(
            "at least {for_each} in favour for each one against"
        ));
    }
    for (role, count) in &rule.roles {
        needs.push(format!(
            "the approval of {} with the role {role}",
            plural(*count, "member")
        ));
    }

    let mut sentences = Vec::new();
    if !needs.is_empty() {
        sentences.push(format!(
            "{}.",
            super::words::capitalized(&needs.join(", and "))
        ));
    }
    match (rule.voting.get() > 0, rule.runs_in_full) {
        (true, true) => sentences.push(format!(
            "The vote stays open for the full {}.",
            duration(rule.voting)
        )),
        (true, false) => sentences.push(format!(
            "The vote is open for up to {}.",
            duration(rule.voting)
        )),
        (false, true) => sentences.push("It is not decided before its deadline.".to_owned()),
        (false, false) => {}
    }
    sentences.join(" ")
}

/// The rules for approving, revoking and freezing, with the number of votes that each takes in this group.
pub fn usual(state: &State) -> [UsualRule; 3] {
    let total = state.members.total_weight();
    let members = state.members.iter().count();
    // Every approving member has at least one vote.
    let least_members = |rule: &Rule| rule.approvers.min(members) as u64;
    let needed = |rule: &Rule| {
        let by_share = rule
            .weight
            .map(|share| least_weight(total, |weight| share.is_met(weight, total)));
        by_share.unwrap_or(1).max(least_members(rule))
    };

    let rule = &state.constitution.grants;
    let at_once = decisive_weight(std::slice::from_ref(rule), total)
        .unwrap_or(total)
        .max(needed(rule));
    let mut text = "votes approve a system at once.".to_owned();
    if needed(rule) < at_once {
        text += &format!(
            " After {}, {} are enough unless too many reject.",
            duration(rule.voting),
            needed(rule)
        );
    }
    if !state.policy.requirements.is_empty() {
        text += " The policy asks more for some systems.";
    }
    let approve = UsualRule {
        verb: Verb::Approve,
        at_once,
        total,
        text,
    };

    let stop = |verb, rule: &Rule, does: &str| UsualRule {
        verb,
        at_once: needed(rule),
        total,
        text: format!(
            "votes {does}. The vote is open for {}.",
            duration(rule.voting)
        ),
    };
    [
        approve,
        stop(
            Verb::Revoke,
            &state.constitution.recall,
            "end an approval at once",
        ),
        stop(
            Verb::Freeze,
            &state.constitution.brake,
            "pause a system for up to 3 days",
        ),
    ]
}
