//! `althing status NAME`: one model or agent.

use serde::Serialize;

use super::items::{self, SHOWN_ITEMS, Stops};
use crate::commands::authorization::{Times, delegator, status as grant_status};
use crate::commands::leases::running_here;
use crate::commands::outcome::verb;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::authorization::{GrantOutlook, NextChange, Permission, VoteBrief};
use althing::{Grant, GrantKind, State, Subject};
use althing_app::situation::Situation;
use althing_app::status::{Alert, Status, SubjectStatus};
use althing_hosting::internal::{EnforcementPoints, OpenLease};
use althing_views::layout::{self, Column, Table, Text, bold, dim, escaped, plural};
use althing_views::model::notices::Topic;
use althing_views::model::standing::end_of;
use althing_views::terminal::{self, Detail, quotes};
use althing_views::wording::names::Names;
use althing_views::{SettledState, View};

/// How many of the grants that have ended are printed. The JSON has all of them.
const SHOWN_ENDED: usize = 3;

pub(super) fn run(
    kind: GrantKind,
    subject: &Subject,
    status: &Status<'_>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let Situation {
        node, state, names, ..
    } = status.situation;

    let mut leases = EnforcementPoints::of(node)
        .leases()
        .inspect_err(|error| session.warn(&escaped(&error.to_string())))
        .unwrap_or_default();
    leases.retain(|lease| lease.subject == *subject);
    output.show(&SubjectReport {
        leases,
        status: status.of_subject(kind, subject),
        group: status,
        machine_note: super::machine_note(status, session),
        state,
        names,
    })?;
    Ok(ExitReason::Ok)
}

#[derive(Serialize)]
struct SubjectReport<'a> {
    #[serde(flatten)]
    status: SubjectStatus<'a>,
    #[serde(skip)]
    group: &'a Status<'a>,
    #[serde(skip)]
    state: &'a SettledState<'a>,
    #[serde(skip)]
    names: &'a Names<'a>,
    #[serde(skip)]
    leases: Vec<OpenLease>,
    #[serde(skip)]
    machine_note: Option<&'static str>,
}

impl CommandReport for SubjectReport<'_> {
    const SCHEMA: &'static str = SubjectStatus::SCHEMA;

    fn text(&self) -> String {
        let Self {
            status,
            group,
            state,
            names,
            leases,
            machine_note,
        } = self;
        let mut text = Text::of(bold(&self.headline()));
        if let Some(note) = *machine_note {
            text.line(note);
        }

        text.gap();
        for item in status
            .agenda
            .lists()
            .into_iter()
            .flat_map(|list| list.items)
        {
            if !is_in_lists(item.alert) {
                text.append(items::alert(item.alert, state, names, None));
            }
        }
        for warning in &status.warnings {
            text.warning(escaped(warning));
        }
        text.gap().append(self.grants());

        let unenforced = group.situation.unenforced_decisions(&status.confirmations);
        let mut stops = Stops::new(state, names, &status.confirmations, &unenforced);
        let mut freezes = Text::new();
        for freeze in &status.standing.freezes {
            if let Some(vote) = state.proposals.get(freeze.vote.proposal) {
                let mut item = items::freeze(names, vote, freeze.until, "");
                item.append(stops.take(vote.id));
                freezes.hanging(items::id_label(state, vote.id), item);
            }
        }
        let revoked = stops.revoked_grants(group);
        if !revoked.is_empty() {
            text.heading("Revoked").indented(revoked);
        }
        if !freezes.is_empty() {
            text.heading("Frozen").indented(freezes);
        }
        text.gap().append(running_here(
            leases,
            SHOWN_ITEMS,
            Some(&status.standing.subject),
        ));

        let mut votes = Text::new();
        for brief in &status.standing.open_votes {
            if let Some(vote) = state.proposals.get(brief.proposal)
                && !group.is_outdated(vote)
            {
                let item = terminal::open_vote(state, names, vote, None);
                votes.hanging(items::id_label(state, vote.id), item);
            }
        }
        if !votes.is_empty() {
            text.heading("Open votes").indented(votes);
        }

        text.gap().append(stops.rest());
        text.gap()
            .append(items::refused(state, &status.refused, Detail::Full));
        text.to_string()
    }
}

impl SubjectReport<'_> {
    /// Whether the subject may run, and when that next changes if nobody acts.
    fn headline(&self) -> String {
        let standing = &self.status.standing;
        let name = layout::name(self.state, &standing.subject);
        let verb = verb(self.status.kind);
        let present = match standing.permission {
            Permission::Allowed => return format!("{name} may {verb} {}", self.allowing_grants()),
            Permission::Denied if standing.grants.is_empty() => {
                format!("{name} may not {verb}: the group has never approved it.")
            }
            Permission::Denied => format!("{name} may not {verb}."),
            _ => format!("This installation can't tell whether {name} may {verb}, so checks fail."),
        };
        match standing.next_change {
            Some(change) => format!("{present} {}", next_change(self.state, change)),
            None => present,
        }
    }

    /// The end of the headline, such as "under 3 grants. The first ends on 2027-03-17 11:00 UTC."
    fn allowing_grants(&self) -> String {
        let grants = self.status.standing.grants.iter();
        let allowing =
            Vec::from_iter(grants.filter(|it| it.standing.permission == Permission::Allowed));
        let changes = allowing.iter().filter_map(|grant| grant.next_change);
        let count = plural(allowing.len(), "grant");
        match changes.map(|change| change.at).min() {
            None => format!("under {count}, with no end date."),
            Some(end) if allowing.len() == 1 => {
                format!("under {count}, which ends on {}.", layout::time(end))
            }
            Some(end) => format!("under {count}. The first ends on {}.", layout::time(end)),
        }
    }

    /// The live grants, and then the last ones to have ended.
    fn grants(&self) -> Text {
        let state = self.state;
        let standing = &self.status.standing;
        let (ended, live): (Vec<_>, Vec<_>) =
            standing.grants.iter().partition(|it| it.standing.is_over());

        let mut table = Table::new([
            Column::fixed("grant"),
            Column::fixed("acts for"),
            Column::wrapped("limits"),
            Column::wrapped("files"),
            Column::wrapped("status"),
        ]);
        for outlook in live.iter().chain(ended.iter().rev().take(SHOWN_ENDED)) {
            let Some(grant) = state.grants.get(outlook.standing.id) else {
                continue;
            };
            table.row([
                dim(&layout::id(state, outlook.standing.id)),
                delegator(state, grant),
                layout::limits(&grant.terms.scope),
                layout::files(&grant.terms.scope),
                grant_status(state, grant, &outlook.standing, Times::Dated),
            ]);
            table.below(self.remarks(grant, outlook));
        }

        let mut text = Text::new();
        text.table(table);
        if let more @ 1.. = ended.len().saturating_sub(SHOWN_ENDED) {
            let name = layout::argument(state, &standing.subject);
            text.line(format!("and {more} more that ended: althing grants {name}"));
        }
        text
    }

    /// What a grant's status leaves out: why it was revoked, and what comes from its parent.
    fn remarks(&self, grant: &Grant, outlook: &GrantOutlook) -> Text {
        let Self { state, names, .. } = *self;
        let standing = &outlook.standing;
        if let Some(decision) = standing.ended_by.and_then(|id| state.proposals.get(id))
            && decision.content.action.is_stop()
        {
            let subject = decision.content.action.subject();
            return quotes::debate(names, subject, &VoteBrief::of(decision), Detail::Brief);
        }

        let mut text = Text::new();
        if standing.is_over() {
            return text;
        }
        if let Some(cause) = standing
            .denials()
            .find(|it| it.subject != grant.terms.subject)
        {
            let holder = layout::name(state, &cause.subject);
            text.line(format!("That comes from {holder}, which it acts for."));
        }
        if let Some(parent) = grant.parent
            && end_of(state, grant) != grant.expires_at
        {
            text.line(format!("It ends with grant {}.", layout::id(state, parent)));
        }
        text
    }
}

fn next_change(state: &State, change: NextChange) -> String {
    let at = layout::time(change.at);
    let what = match (change.allows, state.grants.get(change.grant)) {
        (false, _) => format!("it stops on {at}"),
        (true, Some(_)) => format!("it is allowed from {at}"),
        (true, None) => {
            let vote = layout::id(state, change.grant);
            format!("the open vote {vote} allows it from {at}")
        }
    };
    format!("Unless someone acts, {what}.")
}

/// Whether the subject's lists of grants, freezes, processes and votes show what an alert says.
const fn is_in_lists(alert: Alert<'_>) -> bool {
    match alert {
        Alert::StillRunning(_) | Alert::LostLease(_) => true,
        Alert::Notice(notice) => !matches!(
            notice.topic,
            Topic::FreezeInstead
                | Topic::Returning
                | Topic::RevocationUnopposed
                | Topic::RevocationLapsed
                | Topic::ReviewFailed
                | Topic::ReviewDue
        ),
        _ => false,
    }
}
