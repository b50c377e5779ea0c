//! `althing status NAME`: one model or agent.

use std::collections::BTreeSet;

use serde::Serialize;

use super::items::{self, SHOWN_ITEMS, Stops};
use althing_app::Access;
use althing_views::model::sections::Section;
use althing_views::model::versions::Row;
use althing_views::wording::versions::still_allowed;
use althing_views::wording::{shared_use, way_back};

use crate::commands::leases::running_here;
use crate::commands::outcome::verb;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::authorization::{NextChange, Permission};
use althing::{GrantKind, State, Subject};
use althing_app::situation::Situation;
use althing_app::status::{Alert, Status, SubjectStatus};
use althing_hosting::internal::{EnforcementPoints, OpenLease};
use althing_views::layout::{self, Text, bold, escaped, plural};
use althing_views::model::notices::Topic;
use althing_views::model::standing::end_of;
use althing_views::model::vote_state::VoteState;
use althing_views::terminal::{Detail, VersionTable};
use althing_views::wording::names::Names;
use althing_views::{SettledState, View};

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

        let open = BTreeSet::from_iter(status.standing.open_votes.iter().map(|it| it.proposal));
        text.gap();
        for item in status
            .agenda
            .lists()
            .into_iter()
            .flat_map(|list| list.items)
        {
            let is_under_vote = item
                .alert
                .causing_vote()
                .is_some_and(|vote| open.contains(&vote));
            if !is_in_lists(item.alert) && !is_under_vote {
                text.append(items::alert(item.alert, state, names, None));
            }
        }
        for warning in &status.warnings {
            text.warning(escaped(warning));
        }

        let unenforced = group.situation.unenforced_decisions(&status.confirmations);
        let mut stops = Stops::new(group, &status.confirmations, &unenforced);
        text.gap().append(self.versions(&mut stops));

        let mut freezes = Text::new();
        for freeze in &status.standing.freezes {
            if let Some(vote) = state.proposals.get(freeze.vote.proposal) {
                let mut item = items::freeze(names, vote, freeze.until, "");
                item.append(stops.take(vote.id));
                freezes.hanging(items::id_label(state, vote.id), item);
            }
        }

        if !freezes.is_empty() {
            text.heading("Frozen").indented(freezes);
        }
        if !status.way_back.is_empty() {
            text.heading(way_back::HEADING)
                .indented(way_back::list(&status.way_back));
        }
        text.gap().append(running_here(
            names,
            leases,
            SHOWN_ITEMS,
            Some(&status.standing.subject),
        ));

        let mut votes = Text::new();
        for brief in &status.standing.open_votes {
            if let Some(vote) = state.proposals.get(brief.proposal)
                && !group.is_outdated(vote)
                && state.open_stop_with(vote.id).is_none()
                && !VoteState::of(state, vote).is_overtaken()
            {
                let item = items::open_vote(group, vote);
                votes.hanging(items::id_label(state, vote.id), item);
            }
        }
        if !votes.is_empty() {
            text.heading("Open votes").indented(votes);
        }

        let (other_stops, _) = stops.rest();
        if !other_stops.is_empty() {
            text.heading(Section::Stops.heading()).indented(other_stops);
        }
        text.gap()
            .append(items::refused(names, &status.refused, Detail::Full));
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
            // The ledger's next change says nothing about when checks work again.
            _ => {
                return format!(
                    "This installation can't tell whether {name} may {verb}, so checks fail."
                );
            }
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

    fn versions(&self, stops: &mut Stops<'_>) -> Text {
        let Self { state, names, .. } = *self;
        let subject = &self.status.standing.subject;
        let versions = self
            .group
            .situation
            .versions(self.status.kind, subject, Access::Own);
        let shown = versions.shown(names.version_index());

        let mut table = VersionTable::new(names);
        let mut explained = BTreeSet::new();
        for row in &shown {
            let mut remarks = self.about_parent(row);
            let revocation = row
                .ended_by(state)
                .filter(|vote| vote.content.action.is_stop());
            if let Some(vote) = revocation
                && explained.insert(vote.id)
            {
                remarks.append(stops.revocation(vote));
            }
            if let Some(sentence) = still_allowed(names, &versions, row) {
                remarks.warning(escaped(&sentence));
            }
            table.add(row, remarks);
        }

        let mut text = table.text();
        let name = layout::argument(state, subject);
        if let more @ 1.. = versions.rows.len() - shown.len() {
            text.line(format!("and {more} more that ended: althing grants {name}"));
        }
        if let Some(coverage) = &versions.coverage
            && !shown.is_empty()
            && let Some(sentence) = shared_use::coverage(names, coverage)
        {
            text.line(escaped(&sentence));
        }
        let lists = self.status.agenda.lists();
        if lists.iter().any(|it| it.section == Section::OtherVersions) {
            text.line("If an old version still runs elsewhere: althing propose renew ID");
        }
        if versions.are_several() {
            text.line(format!("To stop one version: althing propose revoke-{} {name} --grant ID --title TEXT --approve", self.status.kind));
        }
        text
    }

    /// What a delegation's status owes to its parent.
    fn about_parent(&self, row: &Row<'_>) -> Text {
        let state = self.state;
        let Row {
            grant, standing, ..
        } = row;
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
            Topic::Stop
                | Topic::Returning
                | Topic::RevocationUnopposed
                | Topic::RevocationLapsed
                | Topic::ReviewFailed
                | Topic::ReviewDue
        ),
        _ => false,
    }
}
