//! Lays out the agenda's lists for a terminal.

use std::collections::{BTreeMap, BTreeSet};

use super::items::{self, SHOWN_ITEMS, Stops};
use althing::internal::stale::stop_target;
use althing::{GrantId, ProposalId, Timestamp};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::{AgendaItem, Alert, Status};
use althing_views::SettledState;
use althing_views::layout::{self, Column, Table, Text, dim, escaped};
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::outcome::Outcome;
use althing_views::model::sections::{List, Section};
use althing_views::model::versions::Version;
use althing_views::status::{StatusItem, ended_since};
use althing_views::terminal::{self, Detail, quotes};
use althing_views::uses::date;
use althing_views::wording::advice::Advice;
use althing_views::wording::shared_use;

/// Decisions need no action, so fewer of them are printed.
const SHOWN_DECISIONS: usize = 5;

/// The body of one list. A freeze takes its confirmations from `stops`.
pub(super) fn body(
    status: &Status<'_>,
    list: &List<AgendaItem<'_>>,
    stops: &mut Stops<'_>,
) -> Text {
    let situation = status.situation;
    let state = &situation.state;
    if list.section == Section::OtherVersions {
        return other_versions(state, list);
    }
    let mut text = Text::new();
    let mut ends = Table::new([Column::fixed(""), Column::fixed(""), Column::wrapped("")]);

    for item in list.items.iter().take(SHOWN_ITEMS) {
        match (list.section, item.alert) {
            (Section::Tasks(Topic::Expiring), Alert::Notice(notice)) => {
                add_end(&mut ends, situation, notice);
                ends.below(renewal_advice(state, notice.proposal_id));
            }
            (_, alert) => {
                text.append(entry(status, alert, stops));
            }
        }
    }

    text.table(ends);
    if let more @ 1.. = list.items.len().saturating_sub(SHOWN_ITEMS) {
        text.line(format!("and {more} more; --json lists all"));
    }
    text
}

/// One line for each system. It can't be left out, because one of those versions may be another member's production.
fn other_versions(state: &SettledState<'_>, list: &List<AgendaItem<'_>>) -> Text {
    let mut ends = BTreeMap::<_, Vec<Timestamp>>::new();
    for item in &list.items {
        if let Alert::Notice(notice) = item.alert
            && let Some(subject) = &notice.subject
        {
            ends.entry(subject).or_default().push(notice.at);
        }
    }

    let mut text = Text::new();
    for (subject, ends) in ends.iter().take(SHOWN_ITEMS) {
        let them = if ends.len() == 1 { "it" } else { "them" };
        text.line(format!(
            "{}. To see {them}: althing status {}",
            expiries(ends, state.at),
            layout::argument(state, subject)
        ));
    }
    if let more @ 1.. = ends.len().saturating_sub(SHOWN_ITEMS) {
        text.line(format!("and {more} more; --json lists all"));
    }
    text
}

/// "4 grants of other versions expire from 2027-02-23"
fn expiries(ends: &[Timestamp], now: Timestamp) -> String {
    let coming = Vec::from_iter(ends.iter().filter(|at| **at > now));
    let past = ends.len() - coming.len();
    let Some(first) = coming.iter().min() else {
        return match past {
            1 => "1 grant of another version has expired".to_owned(),
            _ => format!("{past} grants of other versions have expired"),
        };
    };

    let first = date(**first);
    let text = match coming.len() {
        1 => format!("1 grant of another version expires on {first}"),
        count => format!("{count} grants of other versions expire from {first}"),
    };
    match past {
        0 => text,
        1 => format!("{text}, and 1 has expired"),
        _ => format!("{text}, and {past} have expired"),
    }
}

fn entry(status: &Status<'_>, alert: Alert<'_>, stops: &mut Stops<'_>) -> Text {
    let situation = status.situation;
    let item = match alert {
        Alert::Notice(found) => return notice(status, found, stops),
        Alert::Conflict(found) => StatusItem::from(found),
        Alert::Unauthorized(found) => StatusItem::from(found),
        Alert::Unjudged(found) => found.item(),
        Alert::AroundStop(finding) if finding.is_routine() => {
            let sentence = alert.statement(&situation.state, &situation.names, status.member);
            return Text::of(escaped(&sentence));
        }
        _ => return items::alert(alert, &situation.state, &situation.names, status.member),
    };
    items::plain(&situation.state, &item, Text::new())
}

fn notice(status: &Status<'_>, notice: &Notice, stops: &mut Stops<'_>) -> Text {
    let Situation { state, names, .. } = status.situation;
    let id = notice.proposal_id;
    let lines = match (notice.topic, state.proposals.get(id)) {
        (Topic::Vote, Some(vote)) => items::open_vote(status, vote),
        (Topic::Frozen | Topic::FreezeEnding, Some(vote)) => {
            let mut lines = items::freeze(names, vote, notice.at, &notice.detail);
            if let (Topic::FreezeEnding, Some(subject)) =
                (notice.topic, vote.content.action.subject())
            {
                let subject = layout::argument(state, &subject);
                lines.line(format!(
                    "To keep it stopped: althing stop {subject} --reason TEXT"
                ));
            }
            lines.append(stops.take(id));
            if let Some(target) = stop_target(&vote.content.action) {
                lines.append(stops.way_back(&target));
            }
            lines
        }
        (Topic::Expired | Topic::Orphaned, _) => {
            return items::plain(state, &notice.item(), renewal_advice(state, id));
        }
        _ => {
            return items::plain(
                state,
                &notice.with_warnings(state, names).item(),
                Text::new(),
            );
        }
    };

    let mut text = Text::new();
    text.hanging(items::id_label(state, id), lines);
    text
}

/// Adds a row for a grant that ends.
fn add_end(table: &mut Table, situation: &Situation<'_>, notice: &Notice) {
    let Situation { state, names, .. } = situation;
    let id = notice.proposal_id;
    let Some(grant) = state.grants.get(id) else {
        return;
    };

    let when = if notice.at > state.at {
        layout::distance(state.at, notice.at)
    } else {
        "ended".to_owned()
    };
    table.row([
        dim(&layout::id(state, id)),
        when,
        names.terminal_grant(&grant.terms),
    ]);

    if let Some(found) = names.use_of_grant(id)
        && !found.facts.name.is_empty()
    {
        let mut name = Text::new();
        name.quote("Use", &found.facts.name);
        table.below(name);
    }
    let claims = situation.users_of(id, Access::Own);
    if let Some(users) = shared_use::use_of_grant(names, id, &claims) {
        table.below(Text::of(escaped(&users)));
    }
}

fn renewal_advice(state: &SettledState<'_>, grant: GrantId) -> Text {
    let advice = Advice::to_continue(state, grant, state.at);
    advice.map_or_else(Text::new, |advice| Text::of(advice.to_string()))
}

/// The open votes and freezes that these lists print.
pub(super) fn shown_votes(lists: &[List<AgendaItem<'_>>]) -> BTreeSet<ProposalId> {
    let mut ids = BTreeSet::new();
    for item in lists
        .iter()
        .flat_map(|list| list.items.iter().take(SHOWN_ITEMS))
    {
        if let Alert::Notice(notice) = item.alert
            && matches!(
                notice.topic,
                Topic::Vote | Topic::Frozen | Topic::FreezeEnding
            )
        {
            ids.insert(notice.proposal_id);
        }
    }
    ids
}

/// The votes that have ended after the entry `since`, or recently, without those that are `shown` already.
pub(super) fn decisions(
    situation: &Situation<'_>,
    since: Option<u64>,
    shown: &BTreeSet<ProposalId>,
) -> Text {
    let Situation { state, names, .. } = situation;
    let mut ended = ended_since(state, since).filter(|vote| !shown.contains(&vote.id));
    let mut table = Table::new([Column::fixed(""), Column::fixed(""), Column::wrapped("")]);
    for vote in ended.by_ref().take(SHOWN_DECISIONS) {
        table.row([
            dim(&layout::id(state, vote.id)),
            Outcome::of(vote).name().to_owned(),
            terminal::named_effect_of(names, vote, Detail::Brief),
        ]);
        if let Some((_, terms)) = vote.content.action.grants()
            && names
                .version_index()
                .introduction(terms)
                .is_some_and(|first| first.id == vote.id)
            && Version::of(&terms.scope).has_files()
        {
            table.below(quotes::byline(
                &names.person(vote.content.proposer),
                &vote.content,
            ));
        }
    }

    let mut text = Text::new();
    text.table(table);
    if let more @ 1.. = ended.count() {
        text.line(format!(
            "and {more} more; `althing proposal list` lists all"
        ));
    }
    text
}
