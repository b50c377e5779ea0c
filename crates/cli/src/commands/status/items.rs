//! The items that the status of the group and that of one subject both show.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use althing::authorization::VoteBrief;
use althing::internal::confirmation::Outcome;
use althing::internal::restoration::is_yet_to_undo;
use althing::internal::stale::{freeze_during, lifted_at};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, NodeId, ProposalId, Seconds, State, Timestamp};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::{Alert, PendingStop, RefusalView, Status, has_ended};
use althing_hosting::internal::ConfirmedStop;
use althing_views::SettledState;
use althing_views::layout::{self, Text, dim, escaped};
use althing_views::model::notices::Notice;
use althing_views::model::refusals::Remedy;
use althing_views::status::{StatusItem, StatusSubject};
use althing_views::terminal::{self, Detail, quotes};
use althing_views::wording::members::unenforced_clauses;
use althing_views::wording::names::Names;
use althing_views::wording::versions::{after_stop, revoked_grant};
use althing_views::wording::words::{capitalized, joined};
use althing_views::wording::{refusals, way_back};

/// The most items that are printed under one heading.
pub(super) const SHOWN_ITEMS: usize = 20;

/// Whether a stop is a day old, and no confirmation is awaited. After a freeze has ended, none is.
pub(super) fn is_over(stop: &ConfirmedStop, state: &SettledState<'_>) -> bool {
    let is_confirmed = !stop.members.needs_attention() && stop.on_databases.is_empty();
    let has_ended = has_ended(stop, state, state.at);
    stop.decided_at.saturating_add(Seconds::DAY) <= state.at
        && (is_confirmed || has_ended && !stop.is_still_running())
}

/// An id at the start of an item.
pub(super) fn id_label(state: &State, id: ProposalId) -> String {
    dim(&layout::id(state, id)) + "  "
}

/// An item that has no layout of its own.
pub(super) fn plain(state: &SettledState<'_>, item: &StatusItem, more: Text) -> Text {
    let now = state.at;
    let mut text = Text::of(escaped(item.sentence.trim_end_matches('.')) + ".");
    let note = format!(
        "{} {}, {}. {}",
        capitalized(item.label),
        layout::time(item.at),
        layout::distance(now, item.at),
        item.remark
    );
    text.line(escaped(note.trim_end()));
    text.append(more);

    let label = match &item.subject {
        StatusSubject::Proposal(id) | StatusSubject::Stop(id, _) | StatusSubject::Grant(id) => {
            id_label(state, *id)
        }
        StatusSubject::Evidence(seq) => dim(&format!("entry {seq}")) + "  ",
        StatusSubject::Uses(kind, _) => dim(kind.name()) + "  ",
    };
    let mut labelled = Text::new();
    labelled.hanging(label, text);
    labelled
}

/// A freeze that is in force, with the reason for it.
pub(super) fn freeze(
    names: &Names<'_>,
    vote: &ProposalState,
    until: Timestamp,
    outlook: &str,
) -> Text {
    let action = &vote.content.action;
    let Action::EmergencyFreeze { target, .. } = action else {
        return Text::new();
    };
    let line = format!(
        "{}, until {}. {outlook}",
        names.target(target),
        layout::time(until)
    );

    let mut text = Text::of(escaped(line.trim_end()));
    text.append(quotes::debate(
        names,
        action.subject(),
        &VoteBrief::of(vote),
        Detail::Brief,
    ));
    text
}

/// Formats an alert as a warning, with its reasons and advice below it.
pub(super) fn alert(
    alert: Alert<'_>,
    state: &SettledState<'_>,
    names: &Names<'_>,
    reader: Option<NodeId>,
) -> Text {
    let mut text = Text::new();
    text.warning(escaped(&alert.statement(state, names, reader)));

    let mut reasons = Text::new();
    match alert {
        Alert::Blocked(block) if !block.reason.is_empty() => {
            reasons.quote(&block.by, &block.reason);
        }
        Alert::PendingStop(PendingStop {
            progress,
            vote: Some(vote),
            ..
        }) => {
            reasons = quotes::debate(names, Some(progress.subject.clone()), vote, Detail::Brief);
        }
        Alert::Notice(Notice {
            stop: Some(stop), ..
        }) => {
            reasons = terminal::open_stop(state, names, stop);
        }
        Alert::Notice(notice) if !notice.detail.is_empty() => {
            reasons.line(escaped(&notice.detail));
        }
        _ => {}
    }
    text.indented(reasons);

    for advice in alert.advice(state, reader) {
        text.indented(Text::of(escaped(&advice.to_string())));
    }
    text
}

/// An open vote, with the work that it would stop.
pub(super) fn open_vote(status: &Status<'_>, vote: &ProposalState) -> Text {
    let Situation { state, names, .. } = status.situation;
    let mut remedies = Vec::new();
    for work in status.endings_by(vote.id) {
        for advice in Alert::WorkEnding(work).advice(state, None) {
            if !remedies.contains(&advice) {
                remedies.push(advice);
            }
        }
    }
    let mut advice = Text::new();
    for remedy in remedies {
        advice.line(escaped(&remedy.to_string()));
    }
    let work = status.situation.work_in_use(Access::Own);
    terminal::open_vote(state, names, vote, status.member, &work, advice)
}

/// Lists the recently refused requests under a heading. Only the full list drafts proposals for them.
pub(super) fn refused(names: &Names<'_>, all: &[RefusalView], detail: Detail) -> Text {
    const SHOWN: usize = 5;

    let mut list = Text::new();
    for RefusalView { refusal, command } in all.iter().take(SHOWN) {
        list.line(format!(
            "{}: {}, last on {}",
            refusals::request(names.state(), refusal),
            refusals::how_often(refusal),
            layout::time(refusal.last_at)
        ));
        let mut advice = Text::new();
        for remark in refusals::remarks(names, refusal) {
            advice.line(remark);
        }
        let is_draft = matches!(refusal.remedy, Remedy::Propose(_));
        if let Some(command) = command
            && (detail == Detail::Full || !is_draft)
        {
            if is_draft {
                // The record of a refusal keeps no context that could limit the proposal.
                advice.line("To allow it in every context, unless you add --scope:");
            }
            advice.verbatim(command);
        }
        list.indented(advice);
    }
    if all.len() > SHOWN {
        list.line("and more; --json lists the most frequent");
    }

    let mut text = Text::new();
    if !list.is_empty() {
        text.heading(&refusals::heading()).indented(list);
    }
    text
}

/// What the members have confirmed of the recent stops. Each stop is shown once: with its freeze, or in a list.
pub(super) struct Stops<'a> {
    state: &'a SettledState<'a>,
    names: &'a Names<'a>,
    status: &'a Status<'a>,
    unshown: Vec<&'a ConfirmedStop>,
    unenforced: &'a BTreeSet<ProposalId>,
    /// The targets whose way back has been shown.
    advised: Vec<FreezeTarget>,
}

impl<'a> Stops<'a> {
    pub(super) fn new(
        status: &'a Status<'a>,
        stops: &'a [ConfirmedStop],
        unenforced: &'a BTreeSet<ProposalId>,
    ) -> Self {
        let Situation { state, names, .. } = status.situation;
        // A lifted freeze would read like one in force. It matters only if a process ran through it.
        let matters = |stop: &&ConfirmedStop| {
            let vote = state.proposals.get(stop.proposal);
            vote.is_none_or(|vote| lifted_at(state, vote).is_none())
                || stop.is_still_running()
                || stop.members.with(Outcome::Outlasted).next().is_some()
        };
        Self {
            state,
            names,
            status,
            unshown: stops.iter().filter(matters).collect(),
            unenforced,
            advised: Vec::new(),
        }
    }

    /// Says how to undo the stop of a target, in one line. A freeze and a revocation share it, so it is said once.
    pub(super) fn way_back(&mut self, target: &FreezeTarget) -> Text {
        let mut text = Text::new();
        if let FreezeTarget::Subject(subject) = target
            && !self.advised.contains(target)
            && let Some(advice) = way_back::summary(self.names, subject, self.state.at)
        {
            text.line(escaped(&advice.to_string()));
            self.advised.push(target.clone());
        }
        text
    }

    /// Formats the confirmations of one stop, and marks the stop as shown.
    pub(super) fn take(&mut self, proposal: ProposalId) -> Text {
        match self.unshown.iter().position(|it| it.proposal == proposal) {
            Some(index) => {
                let stop = self.unshown.remove(index);
                self.confirmations(stop)
            }
            None => Text::new(),
        }
    }

    /// The stops that are in force but not in the ledger yet, in the form of [`freeze`]. `not_reached` names the
    /// members who may not have received a stop. They are shown instead of its confirmations, unless the subject is
    /// still running.
    pub(super) fn unrecorded(
        &mut self,
        stops: &[&PendingStop],
        not_reached: &BTreeMap<ProposalId, Vec<String>>,
    ) -> Text {
        let mut text = Text::new();
        for PendingStop { progress, vote, .. } in stops {
            let name = self.names.identifier(&progress.subject);
            let what = match progress.denies_until {
                Some(until) => format!("{name}, until {}", layout::time(until)),
                None => name,
            };
            let mut item = Text::of(escaped(&format!("{what}. Not in the ledger yet.")));
            if let Some(vote) = vote {
                let subject = Some(progress.subject.clone());
                item.append(quotes::debate(self.names, subject, vote, Detail::Brief));
            }

            let is_still_running = (self.unshown.iter())
                .any(|stop| stop.proposal == progress.proposal && stop.is_still_running());
            let confirmations = self.take(progress.proposal);
            let not_reached = not_reached
                .get(&progress.proposal)
                .cloned()
                .unwrap_or_default();
            if is_still_running || not_reached.is_empty() {
                item.append(confirmations);
            }
            if let Some(members) = joined(not_reached.into_iter(), "or") {
                item.line(escaped(&format!("It may not have reached {members}.")));
            }
            text.hanging(id_label(self.state, progress.proposal), item);
        }
        text
    }

    /// Leaves out the stops that [are over](is_over), unless a wrapper still waits because of one.
    pub(super) fn drop_old(&mut self) {
        self.unshown.retain(|stop| {
            !is_over(stop, self.state) || self.status.waiting_after(stop.proposal).next().is_some()
        });
    }

    /// What is known of a revocation: its reason, its confirmations, and the wrappers that wait since.
    pub(super) fn revocation(&mut self, vote: &ProposalState) -> Text {
        let subject = vote.content.action.subject();
        let mut text = quotes::debate(self.names, subject, &VoteBrief::of(vote), Detail::Brief);
        let stop = self.unshown.iter().find(|it| it.proposal == vote.id);
        let others = stop.map(|stop| {
            let situation = self.status.situation;
            situation.other_versions_after(vote, &stop.members, Access::Own)
        });
        text.append(self.take(vote.id));

        let machines = BTreeSet::from_iter(
            self.status
                .waiting_after(vote.id)
                .map(|it| escaped(&it.machine)),
        );
        if let Some(machines) = joined(machines.into_iter(), "and") {
            text.line(format!("Its wrapper on {machines} waits for a new grant."));
        }
        // These come last, or "its wrapper" would seem to be another version's.
        for sentence in others.iter().flatten() {
            text.line(escaped(sentence));
        }
        text
    }

    /// Lists the stops that have not been shown yet, and returns their ids too.
    pub(super) fn rest(mut self) -> (Text, Vec<ProposalId>) {
        let Self { state, names, .. } = self;
        // The list is truncated, so put the stops that have not taken effect everywhere first.
        let mut stops = self.unshown.clone();
        stops.sort_by_key(|stop| Reverse(stop.members.0.iter().map(|member| member.outcome).max()));

        let mut list = Text::new();
        let mut ids = Vec::new();
        for stop in stops.into_iter().take(SHOWN_ITEMS) {
            let vote = state.proposals.get(stop.proposal);
            let revoked = vote.and_then(|vote| revoked_grant(state, &vote.content.action));
            let (name, details) = match vote.zip(revoked) {
                Some((vote, (_, grant))) => {
                    (names.terminal_grant(&grant.terms), self.revocation(vote))
                }
                None => (
                    escaped(&names.target(&stop.subject)),
                    self.take(stop.proposal),
                ),
            };
            if details.is_empty() {
                continue;
            }

            let at = layout::time(stop.decided_at);
            let mut item = Text::of(format!("{name}, {} on {at}.", stop.cause));
            item.append(details);
            if let Some(sentence) =
                after_stop(state, names, stop.proposal, &stop.remaining_grants, None)
            {
                item.line(escaped(&sentence));
            }
            // Once a revocation is undone, the way back is that of a later stop.
            if vote.is_some_and(|vote| is_yet_to_undo(state, vote)) {
                item.append(self.way_back(&stop.subject));
            }
            list.hanging(id_label(state, stop.proposal), item);
            ids.push(stop.proposal);
        }
        (list, ids)
    }

    fn confirmations(&self, stop: &ConfirmedStop) -> Text {
        let clauses = match self.unenforced.contains(&stop.proposal) {
            true => unenforced_clauses(self.names, &stop.members),
            false => stop.clauses(),
        };
        if clauses.is_empty() {
            return Text::new();
        }

        let mut sentences = Vec::new();
        // Otherwise a revocation that has ended no process reads as if nothing had been stopped.
        if let Some(vote) = self.state.proposals.get(stop.proposal)
            && let Some(freeze) = freeze_during(self.state, vote)
        {
            let id = layout::id(self.state, freeze.id);
            sentences.push(format!("It was frozen already, by {id}."));
        }
        sentences.extend(clauses.iter().map(|clause| capitalized(clause) + "."));
        Text::of(escaped(&sentences.join(" ")))
    }
}
