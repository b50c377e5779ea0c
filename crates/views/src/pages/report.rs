//! The report for an auditor: one period, in one printable file.

mod blocks;
mod overview;
mod processes;
mod unenforced;
mod usage;

use std::collections::BTreeMap;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::card::{Card, NOT_ENFORCED};
use super::table::{sort, table};
use crate::SettledState;
use crate::model::group_records::{GroupRecords, ReadLog};
use crate::model::inventory::{System, by_use, mark_running};
use crate::model::outcome::Outcome;
use crate::model::review::has_failed;
use crate::model::standing::ending_decision;
use crate::model::stopped_work::LedgerOnly;
use crate::model::switch_off::{StoppedUse, lacks_confirmation};
use crate::pages::parts::{self, said};
use crate::pages::{self, STYLE, icons};
use crate::text::{escaped, plural};
use crate::uses::date;
use crate::wording::members;
use crate::wording::names::Names;
use crate::wording::versions::{revoked_grant, revoked_version};
use crate::wording::{endings, owners, words};
use althing::authorization::Authorizer;
use althing::internal::confirmation::{COVERAGE, GroupOutcome};
use althing::internal::format::rounded_up;
use althing::internal::records::day_before;
use althing::records::UseCounts;
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{Action, GrantId, ProposalId, ProposalStatus, Timestamp};

pub use unenforced::UnenforcedUses;

/// Whole days in UTC, because uses are counted by day.
#[derive(Debug, Clone, Copy)]
pub struct ReportPeriod {
    pub first: Timestamp,
    /// The last instant of the period, inclusive.
    pub last: Timestamp,
}

impl ReportPeriod {
    /// Returns whether it includes an instant.
    pub fn contains(self, at: Timestamp) -> bool {
        (self.first..=self.last).contains(&at)
    }

    /// From the day of `since` through the day of `until`, but not beyond `now`.
    ///
    /// # Errors
    /// A message if the period is empty.
    pub fn new(since: Timestamp, until: Option<Timestamp>, now: Timestamp) -> Result<Self, String> {
        let end_of = |day| {
            Timestamp::from_micros(day_before(day, 0).saturating_add(Seconds::DAY).as_micros() - 1)
        };
        let (first, last) = (
            day_before(since, 0),
            until.and_then(end_of).map_or(now, |end| end.min(now)),
        );
        if first > last {
            return Err(format!(
                "the period starts on {}, which is after its end on {}",
                date(first),
                date(last)
            ));
        }
        Ok(Self { first, last })
    }
}

/// A report. `uses` adds up the logs for its period, and is `None` if there are no records, if they are not for the
/// reader, or if they fail verification.
pub struct ReportPage<'a> {
    pub authorizer: &'a Authorizer,
    pub names: Names<'a>,
    pub period: ReportPeriod,
    pub uses: Option<UseCounts>,
    /// `None` if the reader may not see the records.
    pub records: Option<GroupRecords>,
    /// Whether the ledger is that of a copy.
    pub is_copy: bool,
    /// What the members have confirmed of each stop in the period; `None` if no copy holds confirmations.
    pub outcomes: Option<BTreeMap<ProposalId, GroupOutcome>>,
    /// The uses that ended in the period, where no software is known to enforce the ending.
    pub unenforced: UnenforcedUses,
    /// The unenforced stops that are still in force, from any period.
    pub unenforced_now: Vec<StoppedUse>,
    /// The switch-offs that were recorded in the period.
    pub switch_offs: Vec<althing::records::RecordEvent>,
}

const UNKNOWN_IN_COPY: &str = "Unknown: the copy holds no confirmations";

type Decided<'a> = (Timestamp, &'a ProposalState);

impl ReportPage<'_> {
    pub fn title(&self) -> String {
        format!(
            "AI governance report, {} to {}",
            words::day(self.period.first),
            words::day(self.period.last)
        )
    }

    /// A file that loads nothing and runs no script.
    pub fn file(&self) -> String {
        let group = escaped(self.authorizer.state().name.as_str());
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta http-equiv="Content-Security-Policy" content=(pages::csp());
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.title()) " – " (group) }
                    style { (PreEscaped(STYLE)) }
                }
                body {
                    header.top { h1 { (icons::logo()) (group) } }
                    main { (parts::title(&self.title(), &html! {})) (self.body()) }
                }
            }
        };
        page.into_string()
    }

    pub fn body(&self) -> Markup {
        let (state, last) = (self.authorizer.state(), self.period.last);
        let ended = state
            .proposals
            .iter()
            .filter_map(|proposal| Some((proposal.ended.as_ref()?.at, proposal)));
        let mut decided: Vec<Decided<'_>> =
            ended.filter(|(at, _)| self.period.contains(*at)).collect();
        decided.sort_by_key(|(at, _)| *at);

        // An auditor may read a copy months later, and the report says up to when it covers the history.
        let authorizer = if self.is_copy {
            self.authorizer.ignoring_cut_off()
        } else {
            self.authorizer.clone()
        };
        let mut systems = by_use(&authorizer, &self.names, self.uses.as_ref(), last, None);
        mark_running(&mut systems, &self.unenforced_now, last);
        sort(state, &mut systems, "name", false);
        let settled = SettledState::of(self.authorizer);
        let has_bad_records = self.records.iter().any(GroupRecords::has_failure);

        html! {
            div.report {
                (self.overview(&systems))

                h3.next-page { "Summary" }
                (self.summary(&systems, &decided))

                h3 { "Members" }
                (self.members(&decided))

                h3 { "Inventory on " (parts::day(last)) }
                (table(state, &self.names, &systems))

                h3 { "Decisions" }
                @if decided.is_empty() { p { "None in this period." } } @else {
                    p.quiet { (NOT_ENFORCED) }
                    div.cards.decided { @for (_, proposal) in &decided { article { (Card::of(&settled, &self.names, proposal, &LedgerOnly).complete()) } } }
                }

                h3 { "Stops and other endings" }
                (listed("Stops and other endings", &["System", "Proposed", "Decided", "Time to decide", "Time to stop", "Calls denied"], &self.stops(&decided)))
                p.quiet { "An expiry or a replacement is listed here only if someone has to switch the system off by hand." }
                @if self.names.may_have_software() && self.outcomes.as_ref().is_some_and(|all| !all.is_empty()) {
                    p.quiet { "Time to stop runs from the decision's entry in the history until the last enforcement point had ended. It comes from the members' signed confirmations, whose signatures were verified for this report. They show what each member signed, not that it is true." }
                    p.quiet { "A confirmation is limited in the same way as a receipt. " (COVERAGE) }
                }

                h3 { "Use" }
                @match &self.uses {
                    Some(uses) => { (usage::by_system(uses, &self.names, self.period)) (self.undated_calls()) (self.use_by_version()) (self.processes_by_version()) },
                    None if has_bad_records => p.notice.bad { "Use is not included, because the records fail verification." },
                    None if self.records.is_some() => p.notice.open { "Use is unknown, because there are no records of this period here." },
                    None => p.notice.open { "Use is not included: your login can't read this server's records." },
                }

                @if let Some(records) = &self.records { (super::completeness::section(records)) }

                h3 { "Verifying this report" }
                (self.head())
            }
        }
    }

    /// The logs whose uses are counted.
    fn counted_logs(&self) -> impl Iterator<Item = &ReadLog> {
        let logs = self.records.iter().flat_map(|records| &records.logs);
        logs.filter(|log| log.uses.is_some())
    }

    fn owner_of(&self, log: &ReadLog) -> Markup {
        html! {
            @match log.owner() {
                Some(owner) => (said(&self.names.person(owner))),
                None if log.is_copy => { "unknown" small { "in " (said(&log.dir.display().to_string())) } },
                None => (super::completeness::OWN_LOG),
            }
        }
    }

    fn summary(&self, systems: &[System<'_>], decided: &[Decided<'_>]) -> Markup {
        let last = self.period.last;
        let passed = decided
            .iter()
            .filter(|(_, proposal)| proposal.status == ProposalStatus::Passed);
        let stops = passed.filter_map(|(_, proposal)| match &proposal.content.action {
            Action::EmergencyFreeze { .. } => Some("frozen"),
            action => action.revokes().map(|_| "revoked"),
        });

        let statuses = systems.iter().map(|system| system.status.name());
        let outcomes = decided
            .iter()
            .map(|(_, proposal)| Outcome::of(proposal).name());

        let failed = decided
            .iter()
            .filter(|(_, vote)| has_failed(self.authorizer.state(), vote));
        let failed = Vec::from_iter(failed.map(|(_, vote)| self.names.vote(vote)));

        let unconfirmed = self.outcomes.iter().flatten();
        let unconfirmed =
            unconfirmed.filter(|(stop, outcome)| self.is_unconfirmed(**stop, outcome));
        let is_shared = systems.iter().any(|row| row.is_one_of_several);

        html! {
            dl.facts #summary {
                dt { (if is_shared { "Uses" } else { "Systems" }) } dd { (counted(statuses)) }
                dt { "Decisions" } dd { (counted(outcomes)) }
                dt { "Stops" } dd { (counted(stops)) }
                dt { "Stops not confirmed by all" } dd { @if self.outcomes.is_some() { (unconfirmed.count()) } @else { (UNKNOWN_IN_COPY) } }
                dt { "Not enforced, and not switched off" } dd { @if self.outcomes.is_some() { (systems.iter().filter(|row| row.may_be_running).count()) } @else { (UNKNOWN_IN_COPY) } }
                dt { "Reviews failed" } dd { (failed.len()) @if !failed.is_empty() { ": " (parts::said(&failed.join(", "))) } }
                dt { "Reviews overdue" } dd { (systems.iter().filter(|row| row.is_overdue(last)).count()) }
            }
        }
    }

    fn is_unconfirmed(&self, stop: ProposalId, outcome: &GroupOutcome) -> bool {
        let is_unenforced = !self.unenforced.ended_by(stop).is_empty();
        lacks_confirmation(outcome, is_unenforced)
    }

    /// Everyone who was a member at some time in the period.
    fn members(&self, decided: &[Decided<'_>]) -> Markup {
        let ReportPeriod { first, last } = self.period;
        let members = self.authorizer.state().members.ever();
        let members = members.filter(|(_, member)| {
            member.joined_at <= last && member.left_at.is_none_or(|left| left >= first)
        });

        let rows = html! {
            @for (node, member) in members {
                @let seats = Vec::from_iter(decided.iter().filter_map(|(_, proposal)| proposal.electorate.get(&node)));
                tr {
                    th scope="row" { (said(&self.names.person(node))) }
                    // Weights change, so show the member's weight in the last decision that they could vote on.
                    td { (seats.last().map_or(member.weight, |seat| seat.weight)) }
                    td { (parts::day(member.joined_at)) }
                    td { @if let Some(left) = member.left_at.filter(|left| *left <= last) { (parts::day(left)) } }
                    td { (said(&self.participation(node, decided))) }
                }
            }
        };

        listed(
            "Members",
            &["Member", "Votes", "Joined", "Left", "Voted on"],
            &rows,
        )
    }

    /// "7 of 9 decisions", or one such count for each name if the member was renamed or its seat changed hands.
    fn participation(&self, node: althing::NodeId, decided: &[Decided<'_>]) -> String {
        let mut ballots = Vec::new();
        for (_, proposal) in decided {
            if let Some(seat) = proposal.electorate.get(&node) {
                ballots.push((
                    self.names.voter(proposal.id, node),
                    seat.last_vote().is_some(),
                ));
            }
        }
        let count = |ballots: &[(String, bool)]| {
            let cast = ballots.iter().filter(|(_, has_voted)| *has_voted).count();
            format!("{cast} of {}", plural(ballots.len(), "decision"))
        };

        let today = self.names.person(node);
        if ballots.iter().all(|(name, _)| *name == today) {
            return count(&ballots);
        }
        let terms = ballots.chunk_by(|one, next| one.0 == next.0);
        Vec::from_iter(terms.map(|term| format!("{} as {}", count(term), term[0].0))).join(", ")
    }

    fn stops(&self, decided: &[Decided<'_>]) -> Markup {
        let standings = self.authorizer.standings();
        let mut rows = Vec::new();
        for &(at, proposal) in decided {
            if proposal.status != ProposalStatus::Passed {
                continue;
            }
            let action = &proposal.content.action;
            let (target, cause, end) = match (action, action.revokes()) {
                (_, Some((kind, terms))) => {
                    let mut grants = standings.grants(kind, &terms.subject, at);
                    let state = self.authorizer.state();
                    let has_ended = |grant| {
                        ending_decision(state, &grant).is_some_and(|by| by.id == proposal.id)
                    };
                    let cause = match grants.any(has_ended) {
                        true => "revoked",
                        false => "the revocation ended no approval",
                    };
                    let target = FreezeTarget::Subject(terms.subject.clone());
                    (target, cause, Timestamp::MAX)
                }
                (
                    Action::EmergencyFreeze {
                        target,
                        duration_seconds,
                    },
                    _,
                ) => (
                    target.clone(),
                    "frozen",
                    at.saturating_add(*duration_seconds),
                ),
                _ => continue,
            };

            let revoked = revoked_version(self.authorizer.state(), action);
            let undone_at = self.undone_at(at, proposal, &target);
            let end = undone_at.map_or(end, |undone_at| end.min(undone_at));

            let denied = match revoked_grant(self.authorizer.state(), action) {
                Some((id, _)) => self.denied_for_want_of(id),
                None => self.denied(&target, at, end),
            };
            rows.push(html! {
                tr {
                    th scope="row" {
                        @if target == FreezeTarget::Everything { "Everything" } @else { (said(&self.names.vote(proposal))) }
                        @if let Some((id, grant)) = revoked {
                            small { "only " (said(&self.names.extent(id, &grant.terms.scope))) }
                        } @else if revoked_grant(self.authorizer.state(), action).is_some() {
                            small { "one approval" }
                        }
                        small { (cause) }
                        // Receipts and logs refer to the system by this identifier.
                        details.terms { summary { "Identifier" } small { (target) } }
                    }
                    td { (parts::time(proposal.opened_at)) }
                    td { (parts::time(at)) }
                    td { (elapsed(proposal.opened_at, at)) }
                    td { (self.enforcement(proposal)) (self.blocks_before(&target, at)) }
                    td { @if self.uses.is_some() { (denied) } @else { "not included" } }
                }
            });
        }

        let others = self.unenforced.all.iter();
        let mut others = Vec::from_iter(others.filter(|one| !one.cause.is_stop()));
        others.sort_by_key(|one| one.decided_at);

        html! {
            @for row in rows { (row) }
            @for one in others { (self.other_ending(one)) }
            @for sentence in endings::other_switch_offs(&self.names, &self.switch_offs, &self.unenforced.all) {
                tr { td colspan="6" { (escaped(&sentence)) } }
            }
        }
    }

    /// A vote with the time of its decision, if it has passed in the period.
    fn passed_in_period<'p>(&self, vote: &'p ProposalState) -> Option<Decided<'p>> {
        let at = vote.ended.as_ref()?.at;
        (vote.status == ProposalStatus::Passed && self.period.contains(at)).then_some((at, vote))
    }

    /// When in the period a stop that was decided at `at` was undone: a freeze by a lift, or a revocation by a grant.
    fn undone_at(
        &self,
        at: Timestamp,
        stop: &ProposalState,
        target: &FreezeTarget,
    ) -> Option<Timestamp> {
        let is_revocation = stop.content.action.revokes().is_some();
        let undoes = |later: &Action| match later {
            Action::LiftFreeze { .. } => !is_revocation,
            _ => is_revocation && later.grants().is_some(),
        };
        let votes = self.authorizer.state().proposals.about_target(target);
        votes
            .filter_map(|vote| self.passed_in_period(vote))
            .filter(|(later_at, later)| (*later_at, later.entry) > (at, stop.entry))
            .filter(|(_, later)| undoes(&later.content.action))
            .map(|(later_at, _)| later_at)
            .min()
    }

    /// The row of a use that has ended without a freeze or revocation, and that someone has to switch off.
    fn other_ending(&self, one: &StoppedUse) -> Markup {
        let found = &one.stopped;
        // An expired approval has no proposal time, because no vote decided to end it.
        let vote = self.authorizer.state().proposals.get(one.decision);
        let proposed_at = match vote {
            Some(vote) if found.grants.is_empty() => Some(vote.opened_at),
            _ => None,
        };
        html! {
            tr {
                th scope="row" {
                    (said(&self.names.grant(found.id)))
                    small { (endings::label(one.cause).to_lowercase()) }
                    details.terms { summary { "Identifier" } small { (found.subject) } }
                }
                td { @if let Some(at) = proposed_at { (parts::time(at)) } }
                td { (parts::time(one.decided_at)) }
                td { @if let Some(at) = proposed_at { (elapsed(at, one.decided_at)) } }
                td { (escaped(&owners::unenforced(&self.names, one))) }
                td {}
            }
        }
    }

    /// The members' confirmations of a stop, and the stopped uses that no software is known to enforce.
    fn enforcement(&self, stop: &ProposalState) -> Markup {
        let by_hand = self.unenforced.ended_by(stop.id);
        let outcome = self.outcomes.as_ref().and_then(|all| all.get(&stop.id));
        let confirmed = outcome.and_then(|outcome| {
            members::confirmations_beside(&self.names, outcome, !by_hand.is_empty())
        });

        html! {
            @if self.outcomes.is_none() { "unknown" }
            @if let Some(confirmed) = confirmed { (escaped(&confirmed)) }
            @for one in &by_hand { p { (escaped(&owners::unenforced(&self.names, one))) } }
        }
    }

    /// The number of calls between two times that the counted logs show as denied.
    fn denied(&self, target: &FreezeTarget, from: Timestamp, end: Timestamp) -> u64 {
        let mut covered = Vec::new();
        for uses in self.counted_logs().filter_map(|log| log.uses.as_ref()) {
            match target {
                FreezeTarget::Subject(subject) => covered.extend(uses.enforcement(subject)),
                FreezeTarget::Everything => {
                    covered.extend(uses.enforcements().map(|(_, events)| events));
                }
            }
        }
        covered
            .iter()
            .map(|events| events.denied_since(from) - events.denied_since(end))
            .fold(0, u64::saturating_add)
    }

    /// The number of denied calls that an ended grant would have allowed. Other versions' denials have other causes.
    fn denied_for_want_of(&self, grant: GrantId) -> u64 {
        let counts = self
            .counted_logs()
            .map(|log| &log.integrity.denied_attempts);
        counts.filter_map(|counts| counts.get(&grant)).sum()
    }

    fn head(&self) -> Markup {
        let view = self.authorizer.view();
        html! {
            dl.facts {
                dt { "Entries" } dd { (view.head.seq) }
                dt { "Head" } dd { (parts::hash(&view.head.hash)) }
                dt { "Root hash" } dd { (parts::hash(&view.merkle.root())) }
            }
            p {
                "This report is a summary and is not signed. To check it, ask each member for a copy from "
                code { "althing export --records" } ". On those copies, " code { "althing verify" } " checks every signature, decision and record, "
                code { "althing replay --at " (view.head.seq) } " must show this head, and " code { "althing report" } " makes this report again."
            }
        }
    }
}

/// "5 (2 lapsed, 3 passed)".
fn counted<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let mut counts = BTreeMap::<&str, usize>::new();
    for word in words {
        *counts.entry(word).or_default() += 1;
    }
    let parts = Vec::from_iter(counts.iter().map(|(word, count)| format!("{count} {word}")));
    match counts.values().sum::<usize>() {
        0 => "none".to_owned(),
        total => format!("{total} ({})", parts.join(", ")),
    }
}

fn listed(label: &str, headings: &[&str], rows: &Markup) -> Markup {
    html! { @if rows.0.is_empty() { p { "None in this period." } } @else { (parts::table(label, headings, rows)) } }
}

fn elapsed(from: Timestamp, to: Timestamp) -> String {
    rounded_up(
        to.as_micros()
            .saturating_sub(from.as_micros())
            .div_ceil(1_000),
    )
}
