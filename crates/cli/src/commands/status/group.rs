//! Lays out the status of the whole group for a terminal.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::items::{self, SHOWN_ITEMS, Stops};
use crate::commands::leases::running_here;
use crate::output::CommandReport;
use althing::authorization::{Fault, Role};
use althing::keys::MlDsaVerifier;
use althing::plan::dormant::is_abandoned;
use althing::plan::stale::{is_for_one_grant, is_left_by_lift};
use althing::rules::State;
use althing::rules::grants::CheckReason;
use althing::values::time::{Timestamp, elapsed};
use althing::{GrantId, ProposalId, ProposalKind};
use althing_app::situation::Situation;
use althing_app::status::{Alert, Status, StatusDocument, advice_on};
use althing_hosting::SentStatement;
use althing_hosting::internal::{ClusterStatus, HostAbsence};
use althing_views::layout::{self, Column, Table, Text, dim, escaped};
use althing_views::model::notices::{Notice, SPARE, Topic};
use althing_views::status::{NOTHING_WAITS, StatusItem, StatusSection, StatusView};
use althing_views::terminal::{self, Detail};
use althing_views::wording::advice::Advice;
use althing_views::{SettledState, View};

/// Decisions need no action, so fewer of them are printed.
const SHOWN_DECISIONS: usize = 5;

const OPEN_VOTES: &str = Topic::Vote.heading();
const FROZEN: &str = Topic::Frozen.heading();
const FREEZE_ENDING: &str = Topic::FreezeEnding.heading();
const EXPIRING: &str = Topic::Expiring.heading();
const EXPIRED: &str = Topic::Expired.heading();
const ORPHANED: &str = Topic::Orphaned.heading();

/// The status, and what this command has learned by asking the host or the cluster.
#[derive(Serialize)]
pub(super) struct StatusReport<'a> {
    #[serde(skip)]
    pub(super) status: &'a Status<'a>,
    /// The recent stops that apply to a use which nothing is known to enforce.
    #[serde(skip)]
    pub(super) unenforced: BTreeSet<ProposalId>,
    /// Whether the decisions are those since this user's last `status`.
    #[serde(skip)]
    pub(super) has_looked: bool,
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
    #[serde(flatten)]
    pub(super) document: StatusDocument<'a>,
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
        let Situation { state, names, .. } = self.status.situation;
        let mut text = Text::of(escaped(&self.headline()));
        if let Some(ClusterStatus { height, quorum, .. }) = &self.cluster {
            text.line(format!("Cluster at height {height}: {quorum}"));
        }

        if let Some(note) = self.machine_note {
            text.line(note);
        }

        let alerts = self.status.alerts();
        let attention = self.attention(&alerts);
        if !attention.is_empty() {
            text.gap().heading("Needs attention").indented(attention);
        } else if alerts.is_empty() && !self.has_doubtful_stop() {
            text.line(NOTHING_WAITS);
        }
        if self.status.node.outbox.iter().any(SentStatement::is_anchor) {
            text.gap().line(
                "An anchor of the records waits for the host. After a restart, the host takes anchors once every \
                 member's server or `althing status` has reported to it, after the next vote, or after a day.",
            );
        }

        let mut stops = Stops::new(state, names, &self.status.confirmations, &self.unenforced);
        stops.drop_old(self.status);
        if self.only_votes {
            stops.for_voter();
        }
        for (heading, body) in self.lists(&mut stops) {
            text.gap().heading(heading).indented(body);
        }
        text.gap().append(stops.rest());
        text.gap()
            .append(running_here(&self.document.leases, SHOWN_ITEMS, None));
        text.gap().append(self.enforcement());
        text.gap()
            .append(items::refused(state, &self.document.refused, Detail::Brief));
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

    /// The alerts and warnings that have no section of their own.
    fn attention(&self, alerts: &[Alert<'_>]) -> Text {
        let Situation { state, names, .. } = self.status.situation;
        let mut text = Text::new();
        let mut interruptions = 0;
        for alert in alerts {
            if alert.has_section() || self.status.repeats(*alert) {
                continue;
            }
            if matches!(alert, Alert::Outage(_) | Alert::WorkEnding(_)) {
                interruptions += 1;
                if interruptions > SHOWN_ITEMS {
                    continue;
                }
            }
            match (alert, self.outage()) {
                (Alert::PendingStop(stop), _) if stop.is_in_force() => {}
                (Alert::Unhealthy(_, Some(absence)), Some(_)) => {
                    let advice = escaped(&advice_on(absence));
                    text.warning(format!("Recent decisions may be missing. {advice}"));
                }
                (Alert::Unhealthy(_, None), Some(cause)) => {
                    text.warning("Recent decisions may be missing. If the host stays down: althing host stand");
                    text.indented(Text::of(
                        "If the group has elected another host already: althing join URL",
                    ));
                    text.indented(Text::of(dim(&escaped(cause))));
                }
                _ => {
                    text.append(items::alert(*alert, state, names, self.status.member));
                }
            }
        }

        if let more @ 1.. = interruptions.saturating_sub(SHOWN_ITEMS) {
            text.warning(format!(
                "{more} more are down or will stop; --json lists all."
            ));
        }

        for notice in self.warning_notices() {
            text.warning(escaped(&format!("{}. {}", notice.headline, notice.detail)));
        }

        // The health does not show every failure of this command's sync, for example in a read-only directory.
        if let Some(trouble) = &self.trouble
            && self.status.health.problem().is_none()
        {
            text.warning(escaped(trouble));
        }
        text.append(self.warnings());
        text
    }

    fn warning_notices(&self) -> impl Iterator<Item = &Notice> {
        self.status
            .notices
            .iter()
            .filter(|it| it.topic.is_warning())
    }

    fn has_doubtful_stop(&self) -> bool {
        let mut confirmations = self.status.confirmations.iter();
        confirmations.any(|stop| stop.members.needs_attention())
            || self.document.stops.iter().any(|stop| stop.unstopped > 0)
    }

    /// The lists with their headings. The stops that are not in the ledger yet come first.
    fn lists(&self, stops: &mut Stops<'_>) -> Vec<(&'static str, Text)> {
        let state = &self.status.situation.state;
        let mut unrecorded = |are_freezes: bool| {
            let pending = self.status.pending_stops.iter().filter(|stop| {
                let is_freeze = stop.progress.kind == ProposalKind::EmergencyFreeze;
                stop.is_in_force() && is_freeze == are_freezes
            });
            stops.unrecorded(pending, &self.not_reached)
        };
        let mut revoked = unrecorded(false);
        let frozen = unrecorded(true);
        revoked.append(stops.revoked_grants(self.status));
        let mut lists = vec![("Revoked", revoked), (FROZEN, frozen)];

        let notices = self.status.notices.iter();
        let hidden = notices.filter(|it| it.is_early || self.status.repeats(Alert::Notice(it)));
        let hidden = BTreeSet::from_iter(hidden.map(|it| (it.heading(), it.proposal_id)));

        for mut section in self.document.sections() {
            let mut warnings = self.warning_notices();
            if warnings.any(|notice| notice.topic.heading() == section.title) {
                continue;
            }
            section.items.retain(|item| {
                let vote = items::proposal_of(state, item);
                !vote.is_some_and(|vote| {
                    self.status.is_outdated(vote)
                        || self.status.revokes_nothing(vote)
                        || hidden.contains(&(section.title, vote.id))
                })
            });
            if section.items.is_empty() {
                continue;
            }
            let (title, body) = self.section(&section, stops);
            match lists.iter_mut().find(|(heading, _)| *heading == title) {
                Some((_, list)) => {
                    list.append(body);
                }
                None => lists.push((title, body)),
            }
        }
        lists.push(("Still open after a lift", self.leftovers()));
        lists.retain(|(_, body)| !body.is_empty());
        lists
    }

    /// The stops that a lift has left open. They need no attention, so only their proposer sees them, unless they are
    /// for a single grant: that may be a faulty version, which the lift has allowed again.
    fn leftovers(&self) -> Text {
        let Situation { state, names, .. } = self.status.situation;
        let member = self.status.member;
        let mut text = Text::new();
        for vote in state.proposals.open() {
            let proposer = vote.content.proposer;
            let is_shown = member.is_none_or(|member| member == proposer)
                || is_for_one_grant(&vote.content.action);
            if is_shown
                && is_left_by_lift(state, vote)
                && !is_abandoned(state, vote)
                && !self.status.is_outdated(vote)
            {
                let item = terminal::open_vote(state, names, vote, None, &self.status.notices);
                text.hanging(items::id_label(state, vote.id), item);
            }
        }
        text
    }

    fn section(&self, section: &StatusSection, stops: &mut Stops<'_>) -> (&'static str, Text) {
        let Situation { state, names, .. } = self.status.situation;
        let member = self.status.member;
        let (title, most, lister) = match section.title {
            StatusSection::DECIDED if self.has_looked => (
                "Since you last looked",
                SHOWN_DECISIONS,
                "`althing proposal list`",
            ),
            StatusSection::DECIDED => (section.title, SHOWN_DECISIONS, "`althing proposal list`"),
            _ => (section.title, SHOWN_ITEMS, "--json"),
        };
        let shown = &section.items[..most.min(section.items.len())];

        let mut body = Text::new();
        match section.title {
            EXPIRING | SPARE => body = self.ends(shown, section.title == SPARE),
            StatusSection::DECIDED => body = self.decisions(shown),
            _ => {
                for item in shown {
                    let lines = match (section.title, items::proposal_of(state, item)) {
                        (StatusSection::YOURS | StatusSection::OTHERS | OPEN_VOTES, Some(vote)) => {
                            terminal::open_vote(state, names, vote, member, &self.status.notices)
                        }
                        (FROZEN | FREEZE_ENDING, Some(vote)) => {
                            let until = item.time.map_or(state.at, |(_, until)| until);
                            let mut lines = items::freeze(names, vote, until, &item.remark);
                            if let (FREEZE_ENDING, Some(subject)) =
                                (section.title, vote.content.action.subject())
                            {
                                let subject = layout::argument(state, &subject);
                                lines.line(format!(
                                    "To keep it stopped: althing stop {subject} --reason TEXT"
                                ));
                            }
                            lines.append(stops.take(vote.id));
                            lines
                        }
                        (EXPIRED | ORPHANED, Some(grant)) => {
                            let mut lines = items::notice(item, state.at);
                            lines.append(renewal_advice(state, grant.id));
                            lines
                        }
                        _ => items::notice(item, state.at),
                    };
                    body.hanging(items::label(state, item), lines);
                }
            }
        }
        if let more @ 1.. = section.items.len() - shown.len() {
            body.line(format!("and {more} more; {lister} lists all"));
        }

        (title, body)
    }

    fn ends(&self, shown: &[StatusItem], are_spare: bool) -> Text {
        let Situation { state, names, .. } = self.status.situation;
        let mut table = Table::new([Column::fixed(""), Column::fixed(""), Column::wrapped("")]);
        for item in shown {
            let (Some(decision), Some((_, end))) = (items::proposal_of(state, item), item.time)
            else {
                continue;
            };
            let Some((_, terms)) = decision.content.action.grants() else {
                continue;
            };
            let when = match end > state.at {
                true => layout::distance(state.at, end),
                false => "ended".to_owned(),
            };
            table.row([
                dim(&layout::id(state, decision.id)),
                when,
                layout::grant(state, terms),
            ]);
            if let Some(found) = names.use_of_grant(decision.id)
                && !found.facts.name.is_empty()
            {
                let mut name = Text::new();
                name.quote("Use", &found.facts.name);
                table.below(name);
            }
            if !are_spare {
                table.below(renewal_advice(state, decision.id));
            }
        }

        let mut text = Text::new();
        text.table(table);
        if are_spare {
            text.line("If one still runs elsewhere: althing propose renew ID");
        }
        text
    }

    fn decisions(&self, shown: &[StatusItem]) -> Text {
        let state = &self.status.situation.state;
        let mut table = Table::new([Column::fixed(""), Column::fixed(""), Column::wrapped("")]);
        for item in shown {
            if let (Some(vote), Some((outcome, _))) = (items::proposal_of(state, item), item.time) {
                table.row([
                    dim(&layout::id(state, vote.id)),
                    outcome.to_owned(),
                    terminal::effect_of(state, vote, Detail::Brief),
                ]);
            }
        }
        let mut text = Text::new();
        text.table(table);
        text
    }

    /// What this installation's records say of the subjects that are stopped.
    fn enforcement(&self) -> Text {
        let state = &self.status.situation.state;
        let mut lines = Text::new();
        for stop in &self.document.stops {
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
        if !self.only_votes {
            for problem in node.reach.iter().flat_map(|reach| &reach.problems) {
                text.warning(escaped(&format!("A stop may not reach {problem}")));
            }
        }
        if !self.only_votes && !node.outdated_replicas.is_empty() {
            let replicas = escaped(&node.outdated_replicas.join(", "));
            text.warning(format!("These replicas may need an upgrade: {replicas}."));
        }
        for id in &self.unsigned_stops {
            let id = id.short();
            text.warning(format!(
                "{id} is identical to a stop that you approved: althing vote {id} approve"
            ));
        }
        text
    }
}

fn renewal_advice(state: &SettledState<'_>, grant: GrantId) -> Text {
    let advice = Advice::to_continue(state, grant, state.at);
    advice.map_or_else(Text::new, |advice| Text::of(advice.to_string()))
}

/// A head, and who has signed it.
#[derive(Serialize)]
pub(super) struct SeenHead {
    entries: u64,
    signed_at: Option<Timestamp>,
    members: Vec<String>,
    of: usize,
    /// True if the signers hold more than half of the weight.
    is_settled: bool,
}

impl SeenHead {
    pub(super) fn of(state: &State, checkpoint: &althing::Checkpoint) -> Option<Self> {
        let members = state.head_signers();
        let endorsement = checkpoint.endorsement(&members, &MlDsaVerifier).ok()?;
        let signers = endorsement.signers.iter();
        Some(Self {
            entries: checkpoint.head().tree.size,
            signed_at: signers
                .clone()
                .map(|it| it.1)
                .max()
                .and_then(|it| Timestamp::from_micros(it * 1_000_000)),
            members: signers
                .map(|(node, _)| state.members.name_of(*node))
                .collect(),
            of: members.len(),
            is_settled: endorsement.is_settled(),
        })
    }
}
