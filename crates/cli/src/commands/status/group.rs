//! Lays out the status of the whole group for a terminal.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::ANCHOR_WAIT;
use super::items::{self, SHOWN_ITEMS, Stops};
use super::lists;
use super::seen_head::SeenHead;
use crate::commands::leases::running_here;
use crate::output::CommandReport;
use althing::authorization::{Fault, Role};
use althing::internal::format::elapsed;
use althing::rules::grants::CheckReason;
use althing::{ProposalId, ProposalKind};
use althing_app::situation::Situation;
use althing_app::status::{AgendaItem, Alert, Status, StatusDocument, advice_on};
use althing_hosting::SentStatement;
use althing_hosting::internal::{ClusterStatus, HostAbsence, OpenLease};
use althing_views::View;
use althing_views::layout::{self, Text, dim, escaped};
use althing_views::model::notices::Topic;
use althing_views::model::sections::{List, Section};
use althing_views::status::{NOTHING_WAITS, StatusView};
use althing_views::stops::StopTimes;
use althing_views::terminal::Detail;

/// The status, and what this command has learned by asking the host or the cluster.
#[derive(Serialize)]
pub(super) struct StatusReport<'a> {
    #[serde(skip)]
    pub(super) status: &'a Status<'a>,
    /// The recent stops that apply to a use which nothing is known to enforce.
    #[serde(skip)]
    pub(super) unenforced: BTreeSet<ProposalId>,
    /// The last entry that this user's previous `status` showed.
    #[serde(skip)]
    pub(super) last_look: Option<u64>,
    #[serde(skip)]
    pub(super) leases: Vec<OpenLease>,
    /// Whether the reader is a member who has never run a model or a server here, and so needs no replica warnings.
    #[serde(skip)]
    pub(super) only_votes: bool,
    /// Why nobody can sign here, if the reader may want to.
    #[serde(skip)]
    pub(super) machine_note: Option<&'static str>,
    /// Stops that the member has not approved, although it has approved an identical stop.
    #[serde(skip)]
    pub(super) unsigned_stops: Vec<ProposalId>,
    /// The members whom the pending stops may not have reached.
    #[serde(skip)]
    pub(super) not_reached: BTreeMap<ProposalId, Vec<String>>,
    /// It describes every open vote in full, which is slow, so only JSON output has it.
    #[serde(flatten)]
    pub(super) document: Option<StatusDocument<'a>>,
    /// The last head that the host signed; `None` if nobody follows the ledger.
    pub(super) seen: Option<SeenHead>,
    /// Why the replica is not up to date, or why its host can't be trusted.
    pub(super) trouble: Option<String>,
    /// The cluster's status, if this installation is a running cluster node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cluster: Option<ClusterStatus>,
}

impl CommandReport for StatusReport<'_> {
    const SCHEMA: &'static str = <StatusView as View>::SCHEMA;

    fn text(&self) -> String {
        let names = &self.status.situation.names;
        let mut text = Text::of(escaped(&self.headline()));
        if let Some(ClusterStatus { height, quorum, .. }) = &self.cluster {
            text.line(format!("Cluster at height {height}: {quorum}"));
        }

        if let Some(note) = self.machine_note {
            text.line(note);
        }

        let agenda = self.status.agenda();
        let lists = agenda.lists();
        let enforced = self.status.stops();
        let attention = self.attention(&lists);
        // True while the last line says that nothing needs attention.
        let mut is_quiet = false;
        if !attention.is_empty() {
            text.gap()
                .heading(Section::Attention.heading())
                .indented(attention);
        } else if !agenda.needs_attention() && !self.has_doubtful_stop(&enforced) {
            text.line(NOTHING_WAITS);
            is_quiet = true;
        }
        if self.status.node.outbox.iter().any(SentStatement::is_anchor) {
            text.gap().line(format!(
                "An anchor of the records waits for the host. After a restart, {ANCHOR_WAIT}."
            ));
            is_quiet = false;
        }

        let mut stops = Stops::new(self.status, &self.status.confirmations, &self.unenforced);
        stops.drop_old();
        for (heading, body) in self.bodies(&lists, stops) {
            if heading != Section::OtherVersions.heading() {
                text.gap().heading(heading).indented(body);
            } else if is_quiet {
                text.append(body);
            } else {
                text.gap().append(body);
            }
            is_quiet = false;
        }

        let refused = self.status.refusal_views(None);
        text.gap()
            .append(running_here(names, &self.leases, SHOWN_ITEMS, None));
        text.gap().append(self.enforcement(&enforced));
        text.gap()
            .append(items::refused(names, &refused, Detail::Brief));
        let channels = self.status.own.credentials.channels;
        if let Some(note) = channels.and_then(|it| it.note(self.status.situation.state.at)) {
            text.gap().line(note);
        }
        text.to_string()
    }
}

impl StatusReport<'_> {
    /// The group, the reader, and how current the rest of the screen is.
    fn headline(&self) -> String {
        let Situation { state, names, .. } = self.status.situation;
        let health = &self.status.health;
        let entry = self.status.situation.authorizer.view().head.seq;

        let group = match self.status.member {
            Some(member) => format!("{}, as {}", state.name, names.person(member)),
            None => state.name.to_string(),
        };
        if !self.status.is_out_of_touch && health.problem().is_none() {
            return format!("{group}. Up to date at entry {entry}.");
        }
        if self.lacks_database() {
            return format!(
                "{group}. At entry {entry} of this machine's cache; the database can't be read."
            );
        }
        let host = names.person(state.host.node);
        let cause = match self.status.host_absence {
            Some(HostAbsence::Replaced(_)) => "the host has changed".to_owned(),
            Some(HostAbsence::Restored) => "the server is waiting after a restore".to_owned(),
            None => format!("the host, {host}, does not answer"),
        };
        match health.host_age() {
            Some(age) if self.outage().is_some() => format!(
                "{group}. At entry {entry}, as of {} ago; {cause}.",
                elapsed(age.get())
            ),
            _ => format!("{group}. At entry {entry}."),
        }
    }

    /// Whether the database is unreachable. On a host, `Unreachable` can only refer to the database.
    fn lacks_database(&self) -> bool {
        let health = &self.status.health;
        health.role() == Role::Host && health.state() == Fault::Unreachable.name()
    }

    /// Why the host could not be reached, if that is this installation's most serious fault.
    fn outage(&self) -> Option<&str> {
        let health = &self.status.health;
        let is_unreachable = health.role() == Role::Replica
            && health.state() == Fault::Unreachable.name()
            && health.override_until().is_none();
        if !is_unreachable {
            return None;
        }
        self.trouble.as_deref()
    }

    /// The agenda's alerts, and what only this command has found out.
    fn attention(&self, lists: &[List<AgendaItem<'_>>]) -> Text {
        let list = lists.iter().find(|list| list.section == Section::Attention);
        let mut text = Text::new();
        let votes = lists::shown_votes(lists);
        let mut interruptions = 0;
        for item in list.iter().flat_map(|list| &list.items) {
            if item
                .alert
                .causing_vote()
                .is_some_and(|vote| votes.contains(&vote))
            {
                continue;
            }
            if matches!(
                item.alert,
                Alert::Outage(_)
                    | Alert::OutageElsewhere(_)
                    | Alert::RevokedWork(_)
                    | Alert::WorkEnding(_)
            ) {
                interruptions += 1;
                if interruptions > SHOWN_ITEMS {
                    continue;
                }
            }
            text.append(self.alert(item.alert));
        }
        if let more @ 1.. = interruptions.saturating_sub(SHOWN_ITEMS) {
            text.warning(format!(
                "{more} more are down or will stop; --json lists all."
            ));
        }

        text.append(self.warnings());
        text
    }

    /// The headline says already that the host does not answer, so that alert only says what follows.
    fn alert(&self, alert: Alert<'_>) -> Text {
        let Situation { state, names, .. } = self.status.situation;
        let (Alert::Unhealthy(_, absence), Some(cause)) = (alert, self.outage()) else {
            return items::alert(alert, state, names, self.status.member);
        };

        let mut text = Text::new();
        if let Some(absence) = absence {
            let advice = escaped(&advice_on(absence));
            text.warning(format!("Recent decisions may be missing. {advice}"));
        } else {
            text.warning(
                "Recent decisions may be missing. If the host stays down: althing host stand",
            );
            text.indented(Text::of(
                "If the group has elected another host already: althing join URL",
            ));
            text.indented(Text::of(dim(&escaped(cause))));
        }
        if let Some(warning) = self.status.health.cut_off_warning() {
            text.warning(warning);
        }
        text
    }

    fn has_doubtful_stop(&self, enforced: &[StopTimes]) -> bool {
        let mut confirmations = self.status.confirmations.iter();
        confirmations.any(|stop| stop.members.needs_attention())
            || enforced.iter().any(|stop| stop.unstopped > 0)
    }

    /// The lists below the alerts, with their headings. The stops in force come first, and the decisions last.
    fn bodies(
        &self,
        lists: &[List<AgendaItem<'_>>],
        mut stops: Stops<'_>,
    ) -> Vec<(&'static str, Text)> {
        let situation = self.status.situation;
        let pending = self
            .status
            .pending_stops
            .iter()
            .filter(|it| it.is_in_force());
        let (freezes, revocations): (Vec<_>, Vec<_>) =
            pending.partition(|stop| stop.progress.kind == ProposalKind::EmergencyFreeze);
        let revoked = stops.unrecorded(&revocations, &self.not_reached);

        let mut frozen = stops.unrecorded(&freezes, &self.not_reached);

        let mut others = Vec::new();
        let mut upkeep = Text::new();
        for list in lists.iter().filter(|list| list.section > Section::Stops) {
            let body = lists::body(self.status, list, &mut stops);
            if list.section == Section::Alarms(Topic::Frozen) {
                frozen.append(body);
            } else if list.section == Section::Upkeep {
                upkeep = body;
            } else {
                others.push((list.heading, body));
            }
        }

        let decided = match self.last_look {
            Some(_) => "Since you last looked",
            None => Section::Decided.heading(),
        };
        let mut bodies = vec![("Revoked", revoked), (Topic::Frozen.heading(), frozen)];
        bodies.extend(others);

        let (other_stops, ids) = stops.rest();
        let mut shown = lists::shown_votes(lists);
        shown.extend(ids);
        bodies.push((Section::Stops.heading(), other_stops));
        bodies.push((Section::Upkeep.heading(), upkeep));
        bodies.push((decided, lists::decisions(situation, self.last_look, &shown)));
        bodies.retain(|(_, body)| !body.is_empty());
        bodies
    }

    /// What this installation's records say of the subjects that are stopped.
    fn enforcement(&self, enforced: &[StopTimes]) -> Text {
        let state = &self.status.situation.state;
        let mut lines = Text::new();
        for stop in enforced {
            // Skip a stop that is over, one that did nothing here, and one that the members' confirmations show in full.
            let mut confirmations = self.status.confirmations.iter();
            let confirmed = confirmations
                .find(|it| it.subject.covers(&stop.subject) && it.cause.name() == stop.cause);
            let is_uneventful = stop.denied == 0 && stop.declared_at.is_none();
            let is_known = confirmed.is_some_and(|it| is_uneventful || items::is_over(it, state));
            // An expiry has its own notice or alert, and its refusals are listed.
            let has_news = (!is_uneventful || stop.stopped_at.is_some())
                && stop.cause != CheckReason::Expired.name();
            if stop.unstopped > 0 || (has_news && !is_known) {
                let name = layout::name(state, &stop.subject);
                lines.line(format!("{name}: {stop}"));
            }
        }

        let mut text = Text::new();
        if !lines.is_empty() {
            text.heading("Enforcement").indented(lines);
        }
        text
    }

    fn warnings(&self) -> Text {
        let node = &self.status.node;
        let mut text = Text::new();

        // The health does not show every failure of this command's sync, for example in a read-only directory.
        if let Some(trouble) = &self.trouble
            && self.status.health.problem().is_none()
        {
            text.warning(escaped(trouble));
        }
        if !self.only_votes {
            for problem in node.reach.iter().flat_map(|reach| &reach.problems) {
                text.warning(escaped(&format!("A stop may not reach {problem}")));
            }
            if !node.outdated_replicas.is_empty() {
                let replicas = escaped(&node.outdated_replicas.join(", "));
                text.warning(format!("These replicas may need an upgrade: {replicas}."));
            }
        }
        // An open stop names the members whom it waits for.
        let state = &self.status.situation.state;
        for id in self
            .unsigned_stops
            .iter()
            .filter(|id| state.open_stop_with(**id).is_none())
        {
            let id = id.short();
            text.warning(format!(
                "{id} is identical to a stop that you approved: althing vote {id} approve"
            ));
        }
        text
    }
}
