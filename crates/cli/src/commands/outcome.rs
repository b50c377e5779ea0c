//! Describes a vote's outcome to the member who has just signed a statement about it.

use althing::authorization::Permission;
use althing::internal::authorization::Standings;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, GrantTerms, ProposalStatus, State};
use althing_views::SettledState;
use althing_views::layout::{self, Text, escaped, green};
use althing_views::model::outcome::Outcome;
use althing_views::model::standing::end_of;
use althing_views::model::vote_state::VoteState;
use althing_views::model::voters::would_pass;
use althing_views::proposals::ProposalView;
use althing_views::wording::names::Names;
use althing_views::wording::progress;
use althing_views::wording::versions::revoked_grant;
use althing_views::wording::words::capitalized;

/// What a model or an agent does when it is allowed to.
pub fn verb(kind: GrantKind) -> &'static str {
    match kind {
        GrantKind::Model => "run",
        GrantKind::Agent | GrantKind::Delegation => "act",
    }
}

/// Describes the result, and then the next step. `recorded` has the numbers of the entries that the command added.
pub fn text(
    state: &SettledState<'_>,
    vote: &ProposalState,
    view: &ProposalView,
    recorded: &[u64],
) -> Text {
    let Some(end) = &vote.ended else {
        return open(state, vote, recorded.contains(&vote.entry));
    };
    let outcome = Outcome::of(vote).name();
    if recorded.first().is_none_or(|first| end.entry < *first) {
        let at = layout::time(end.at);
        return Text::of(format!("The vote had already ended: {outcome} on {at}."));
    }

    match vote.status {
        ProposalStatus::Passed => Text::of(format!("{} {}", green("Passed."), passed(state, vote))),
        ProposalStatus::Withdrawn => {
            let id = layout::id(state, vote.id);
            Text::of(format!("Withdrawn. The vote on {id} has ended."))
        }
        _ => {
            let mut text = Text::of(capitalized(outcome) + ".");
            for reason in view.ended.iter().flat_map(|end| &end.reasons) {
                text.line(escaped(reason));
            }
            text
        }
    }
}

/// Describes the vote that a repeated command is about.
pub fn repeated(state: &SettledState<'_>, vote: &ProposalState) -> Text {
    let id = layout::id(state, vote.id);
    let title = layout::quoted(vote.content.title.as_str());
    if let Some(end) = &vote.ended {
        let outcome = match vote.status {
            ProposalStatus::Withdrawn => "was withdrawn",
            _ => Outcome::of(vote).name(),
        };
        let at = layout::time(end.at);
        return Text::of(format!(
            "Nothing was signed. Vote {id} ({title}) {outcome} on {at}."
        ));
    }
    let needs = progress::needs(state, &Names::of(state).for_terminal(), vote);
    Text::of(format!(
        "Nothing was signed. Vote {id} ({title}) is still open. {}",
        escaped(&needs)
    ))
}

fn open(state: &SettledState<'_>, vote: &ProposalState, is_new: bool) -> Text {
    let names = Names::of(state).for_terminal();
    let needs = escaped(&progress::needs(state, &names, vote));
    let deadline = layout::time(vote.deadline);
    let has_date = progress::names_deadline(state, vote);
    let is_waiting = VoteState::of(state, vote).is_waiting();
    let sooner = progress::passes_now(state, &names, vote).map(|it| escaped(&it));

    if is_new {
        let mut text = Text::of(format!("Proposed. {needs}"));
        if let Some(sooner) = sooner {
            text.line(sooner);
        }
        if !is_waiting {
            return text;
        }
        let id = layout::id(state, vote.id);
        let reminder = if state.has_approved(vote, vote.content.proposer) {
            ""
        } else {
            "You have not voted yet. "
        };
        let lead = if has_date {
            "To vote".to_owned()
        } else {
            format!("The vote is open until {deadline}")
        };
        text.line(format!("{reminder}{lead}: althing vote {id} approve"));
        return text;
    }

    // On its own, "Passes on…" could be misread as permission to run already.
    let will_pass = is_waiting && would_pass(state, vote);
    let is_denied = |kind, terms: &GrantTerms| {
        Standings::of(state).permission(kind, &terms.subject, state.now) == Permission::Denied
    };
    let mut text = Text::of(match vote.content.action.grants() {
        Some((kind, terms)) if will_pass && is_denied(kind, terms) => format!(
            "Still open, so {} may not {} yet. {needs}",
            layout::name(state, &terms.subject),
            verb(kind)
        ),
        _ if has_date => format!("Still open. {needs}"),
        _ => format!("Still open, until {deadline}. {needs}"),
    });
    if let Some(sooner) = sooner {
        text.line(sooner);
    }
    text
}

/// Describes the effect of a vote that has passed.
fn passed(state: &State, vote: &ProposalState) -> String {
    let action = &vote.content.action;
    if let Some((kind, terms)) = action.grants() {
        return allowed(state, vote, kind, terms);
    }
    if let Some((_, grant)) = revoked_grant(state, action) {
        let names = Names::of(state).for_terminal();
        return format!(
            "Revoked one grant of {}.",
            names.terminal_grant(&grant.terms)
        );
    }
    if let Some((kind, terms)) = action.revokes() {
        let name = layout::name(state, &terms.subject);
        let standings = Standings::of(state);
        let live = standings.live_grants(kind, &terms.subject, state.now);
        return match live.count() {
            0 => format!("{name} is revoked."),
            _ => format!("The {kind} grants of {name} are revoked, but it has others."),
        };
    }

    let member = |node| escaped(&state.members.name_of(node));
    let name_of = |target: &FreezeTarget| match target {
        FreezeTarget::Everything => "everything".to_owned(),
        FreezeTarget::Subject(subject) => layout::name(state, subject),
    };
    match action {
        Action::EmergencyFreeze { target, .. } => {
            let freezes = state.grants.freezes(state.now);
            let own = freezes.filter(|(frozen, _)| *frozen == target);
            match own.map(|(_, freeze)| freeze.until).max() {
                Some(end) => format!("{} is frozen until {}.", name_of(target), layout::time(end)),
                None => format!("The freeze on {} has already ended.", name_of(target)),
            }
        }
        Action::LiftFreeze { target } => format!("The freeze on {} is lifted.", name_of(target)),
        Action::AddNode(new) => format!("{} is a member.", member(new.keys.node)),
        Action::RemoveNode { node } => format!("{} is no longer a member.", member(*node)),
        Action::ChangeNode(change) => {
            format!("The details of {} have changed.", member(change.node))
        }
        Action::ReplaceKey { keys } => format!("{} has new keys.", member(keys.node)),
        _ => "The new policy is in force.".to_owned(),
    }
}

/// "fraud may run with environment=prod, files d1992f76, until 2027-06-02 14:00 UTC."
fn allowed(state: &State, vote: &ProposalState, kind: GrantKind, terms: &GrantTerms) -> String {
    let periods = Standings::of(state).periods(vote.id, state.now);
    let (Some(first), Some(grant)) = (periods.first(), state.grants.get(vote.id)) else {
        return format!("Grant {} allows nothing.", layout::id(state, vote.id));
    };

    let mut limits = Vec::new();
    if !terms.scope.is_unrestricted() {
        let label = Names::of(state).for_terminal().label(terms);
        limits.push(format!(" {}", label.extent()));
    }
    if first.from > state.now {
        limits.push(format!(" from {}", layout::time(first.from)));
    }
    limits.extend(end_of(state, grant).map(|end| format!(" until {}", layout::time(end))));

    let name = layout::name(state, &terms.subject);
    let allowed = format!("{name} may {}{}.", verb(kind), limits.join(","));
    if state.grants.is_frozen(&terms.subject, state.now) {
        return format!("It is still frozen. After the freeze, {allowed}");
    }
    allowed
}
