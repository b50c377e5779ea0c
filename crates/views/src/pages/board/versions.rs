//! The list of a use's versions, on its own page and on a ballot that would revoke one of them.

use std::cmp::Reverse;

use maud::{Markup, html};

use crate::SettledState;
use crate::forms::ProposalForm;
use crate::layout;
use crate::model::standing::{SystemStatus, end_of};
use crate::model::versions::{Activity, Row, Version, Versions};
use crate::pages::icons::Icon;
use crate::pages::parts::{self, said};
use crate::pages::{LinkStyle, table};
use crate::text::{distance, escaped, shortened};
use crate::wording::consequences::prevailing_reason;
use crate::wording::names::Names;
use crate::wording::suggested_titles::REVOKE_ONE_VERSION;
use crate::wording::versions::still_allowed;
use crate::wording::words::processes;
use crate::wording::{progress, shared_use, words};
use althing::authorization::VoteBrief;
use althing::internal::format::time_between;
use althing::rules::state::ProposalState;
use althing::{GrantId, GrantTerms};

const LINKS: LinkStyle = LinkStyle::Paths;

/// How many rows a page has, besides those that are running or down. A pipeline can leave hundreds approved.
const PAGE_ROWS: usize = 20;
const REASON_CHARS: usize = 200;

pub struct VersionList<'a> {
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    pub versions: &'a Versions<'a>,
}

/// One grant or open vote, under the name of its version.
struct Line<'a> {
    id: GrantId,
    terms: &'a GrantTerms,
    tone: Option<&'static str>,
    markup: Markup,
}

impl<'a> VersionList<'a> {
    /// The list with its open `votes` and its links, without the `skipped` newest rows.
    pub(crate) fn on_page(&self, votes: &[&'a ProposalState], skipped: usize) -> Markup {
        let shown = self.versions.shown(self.names.version_index());
        let page = skipped..skipped.saturating_add(PAGE_ROWS);
        let mut lines = Vec::new();
        let mut pending = votes.to_vec();
        for (position, row) in shown.iter().rev().enumerate() {
            let vote = votes.iter().find(|vote| is_about(vote, row)).copied();
            pending.retain(|other| Some(other.id) != vote.map(|it| it.id));
            if page.contains(&position) || row.is_active() {
                let is_running = row.activity.running > 0;
                let is_down = row.is_down() || !row.activity.down_at.is_empty();
                let tone = if is_down || (is_running && !row.is_live()) {
                    Some("bad")
                } else {
                    (is_running || !row.activity.in_use_at.is_empty()).then_some("allows")
                };
                let approval = html! {
                    (self.approval(row))
                    @if row.is_live() && votes.iter().any(|vote| would_end(vote, row)) { small { "An open vote would end it." } }
                };
                lines.push(self.line(row, tone, &approval, &self.actions(row, vote)));
            }
        }
        lines.extend(
            pending
                .into_iter()
                .rev()
                .take(PAGE_ROWS)
                .filter_map(|vote| self.pending(vote)),
        );

        html! {
            div.label { h3 { "Versions" } }
            (self.list(lines))
            @if let (Some(first), older @ 1..) = (shown.first(), shown.len().saturating_sub(page.end)) {
                p.foot { a.link href={ (LINKS.grant(first.id)) "&from=" (page.end) } { (older) " older" } }
            }
        }
    }

    /// The live rows, and which of them ends if a vote revokes the grant `revoked`.
    pub fn on_ballot(&self, revoked: GrantId) -> Markup {
        let mut lines = Vec::new();
        for (position, row) in self.versions.rows.iter().enumerate() {
            if row.id == revoked {
                let words = if row.is_live() {
                    "Ends if this passes"
                } else {
                    "Has ended already"
                };
                lines.push(self.line(
                    row,
                    Some("bad"),
                    &parts::marked("bad", Icon::Stop, words),
                    &Markup::default(),
                ));
            } else if row.is_live() && (position < PAGE_ROWS || row.is_active()) {
                let approval = match row.status() {
                    SystemStatus::Approved => parts::marked("good", Icon::Passed, "Stays approved"),
                    status => html! { (table::status(status)) " but stays approved" },
                };
                lines.push(self.line(row, None, &approval, &Markup::default()));
            }
        }
        html! { div { h3.unseen { "Versions" } (self.list(lines)) } }
    }

    fn list(&self, mut lines: Vec<Line<'_>>) -> Markup {
        let index = self.names.version_index();
        lines.sort_by_cached_key(|line| Reverse(index.position(line.terms, Some(line.id))));
        // Until a version has passed, each proposal for it has a title of its own.
        let share_a_name = |one: &Line<'_>, other: &Line<'_>| {
            let version = Version::of(&one.terms.scope);
            version == Version::of(&other.terms.scope)
                && (!version.has_files() || index.introduction(one.terms).is_some())
        };
        let coverage = self.versions.coverage.as_ref();
        let mut rows = self.versions.rows.iter();
        let has_activity = rows.any(|row| row.activity != Activity::default());
        let activity_heading = match coverage {
            Some(_) => Some("Use"),
            None => has_activity.then_some("On this server"),
        };

        html! {
            div.cards.versions #versions {
                p.heads aria-hidden="true" {
                    span { "Version" } " " span { "Approval" } @if let Some(heading) = activity_heading { " " span { (heading) } }
                }
                ol {
                    @for lines in lines.chunk_by(share_a_name) {
                        li class=[lines.iter().find_map(|line| line.tone)] {
                            div.version { (self.name(&lines[0])) }
                            @for line in lines { div.grant { (line.markup) } }
                        }
                    }
                }
            }
            @if let Some(coverage) = coverage.and_then(|it| shared_use::coverage(self.names, it)) {
                p.foot { small { (said(&coverage)) } }
            } @else if has_activity {
                p.foot { small { "This server sees only the programs that report to it. It can’t tell what runs elsewhere." } }
            } @else if self.versions.live().count() > 1 {
                p.foot { small { "This server can’t show you which version runs. Ask the team that runs it." } }
            }
        }
    }

    fn name(&self, line: &Line<'_>) -> Markup {
        let scope = &line.terms.scope;
        let introduction = self.names.version_index().introduction(line.terms);
        let Some(vote) = introduction.or_else(|| self.state.proposals.get(line.id)) else {
            return Markup::default();
        };
        let link = LINKS.proposal(vote.id);
        let title = html! { q { (said(vote.content.title.as_str())) } };

        html! {
            @match Version::of(scope) {
                Version::Unstated => {
                    h4.name { "No files named" }
                    small { "For any program that states no files" }
                }
                Version::Labels(labels) => {
                    h4 { a.name href=(link) { "Version " q { (said(&Vec::from_iter(labels).join(" or "))) } } }
                    small { (parts::utc(vote.opened_at)) }
                }
                Version::Files(_) => {
                    h4 {
                        @if introduction.is_some() { a.name href=(link) { (title) } }
                        @else { a.soft href=(link) { "New files, proposed as " (title) } }
                    }
                    small { "files " (layout::files(scope)) " · " (parts::utc(vote.opened_at)) }
                }
            }
        }
    }

    fn line(
        &self,
        row: &Row<'a>,
        tone: Option<&'static str>,
        approval: &Markup,
        actions: &Markup,
    ) -> Line<'a> {
        let terms = &row.grant.terms;
        let markup = html! {
            p {
                (approval) " "
                small {
                    (limits(terms))
                    @if let Some(agent) = row.delegator(self.state) { ", acts for " (said(&self.names.system(agent.as_str()))) }
                }
            }
            p.seen { (self.activity(row)) }
            p.acts { (actions) }
            (self.reason(row))
            @if let Some(sentence) = still_allowed(self.names, self.versions, row) { p.notice.open { (escaped(&sentence)) } }
        };
        Line {
            id: row.id,
            terms,
            tone,
            markup,
        }
    }

    fn pending(&self, vote: &'a ProposalState) -> Option<Line<'a>> {
        let (_, terms) = vote.content.action.grants()?;
        let markup = html! {
            p {
                (parts::marked("open", Icon::HalfDone, "Open vote"))
                " " span.until { (progress::in_brief(self.state, vote)) }
                " " small { (limits(terms)) }
            }
            p.seen {}
            p.acts { (self.link("Go to the vote", &LINKS.proposal(vote.id), terms)) }
        };
        Some(Line {
            id: vote.id,
            terms,
            tone: None,
            markup,
        })
    }

    fn approval(&self, row: &Row<'_>) -> Markup {
        let decision = row.ended_by(self.state);
        let badge = match (decision, row.status()) {
            (Some(vote), _) if vote.content.action.is_stop() => {
                parts::marked("bad", Icon::Stop, "Revoked")
            }
            (Some(_), _) => parts::marked("over", Icon::Renew, "Replaced"),
            (None, SystemStatus::Expired) if row.is_down() || !row.activity.down_at.is_empty() => {
                parts::marked("bad", Icon::Clock, "Expired")
            }
            (None, status) => table::status(status),
        };
        let ended_at = decision
            .and_then(|vote| vote.ended.as_ref())
            .map(|end| end.at)
            .or(row.ended_at());
        let start = row
            .grant
            .terms
            .not_before
            .filter(|start| *start > self.state.at);

        html! {
            (badge) " "
            span.until {
                @if let Some(at) = ended_at { "on " (parts::day(at)) }
                @else if let Some(start) = start { "from " (parts::day(start)) }
                @else {
                    // After "Frozen", a bare date would read as the end of the freeze.
                    @if row.status() != SystemStatus::Approved { "approved " }
                    @match end_of(self.state, row.grant) { Some(end) => { "until " (parts::day(end)) }, None => "indefinitely" }
                }
            }
        }
    }

    fn activity(&self, row: &Row<'_>) -> Markup {
        let seen = &row.activity;
        let now = self.state.at;
        html! {
            @if seen.running > 0 { span.verb.allows { (Icon::Running) "Running" } " " small { (processes(seen.running as u64)) @if self.versions.coverage.is_some() { " here" } } }
            @if seen.lost > 0 { span.verb.bad { (Icon::Warning) "Lost contact" } " " small { (processes(seen.lost as u64)) } }
            @if let Some(since) = seen.down_since {
                span.verb.bad { (Icon::Warning) "Down" } " " small { "for " (time_between(now, since)) }
            } @else if seen.running + seen.lost == 0 && row.is_live() && let Some(at) = seen.last_seen {
                span.soft[!seen.is_in_use] { "Last seen" @if self.versions.coverage.is_some() { " here" } } " " small { (distance(now, at)) }
            }
            @if let Some(places) = shared_use::places(self.names, &seen.in_use_at) {
                " " span.verb.allows { (Icon::Running) @if row.status() == SystemStatus::Frozen { "Was in use" } @else { "In use" } } " " small { (said(&places)) }
            }
            @if let Some(places) = shared_use::places(self.names, &seen.called_at) {
                " " span { "Called in the last day" } " " small { (said(&places)) }
            }
            @if !seen.down_at.is_empty() {
                " " span.verb.bad { (Icon::Warning) "Down" } " " small { "at " (said(&shared_use::members(self.names, &seen.down_at))) }
            }
        }
    }

    /// Revoking an expired grant says that its work is no longer wanted, and so ends its outage.
    fn actions(&self, row: &Row<'_>, vote: Option<&ProposalState>) -> Markup {
        let terms = &row.grant.terms;
        let is_expired = row.status() == SystemStatus::Expired && self.state.grants.stands(row.id);
        let can_renew = row.grant.expires_at.is_some() && (row.is_live() || is_expired);
        let can_revoke = row.is_live() || (is_expired && row.is_down());
        let revocation = ProposalForm::revoke(row.grant.kind, &terms.subject, &[row.id])
            .with_title(REVOKE_ONE_VERSION);

        html! {
            @if let Some(vote) = vote { (self.link("Go to the vote", &LINKS.proposal(vote.id), terms)) }
            @else if can_renew && let Some(first) = self.names.vote_in_the_way(row.id) { (self.link("Vote first, then renew", &LINKS.proposal(first), terms)) }
            @else if can_renew { (self.link("Renew", &ProposalForm::renewal(self.state, row.id, row.grant).link(), terms)) }
            @if can_revoke && vote.is_none_or(|vote| !vote.content.action.is_stop()) {
                " " (self.link("Revoke", &revocation.link(), terms))
            }
        }
    }

    /// A screen reader lists links without their rows, so each names its version.
    fn link(&self, label: &str, target: &str, terms: &GrantTerms) -> Markup {
        html! { a.link href=(target) { (label) span.unseen { " " (escaped(&self.names.label(terms).to_string())) } } }
    }

    /// Why a row was revoked.
    fn reason(&self, row: &Row<'_>) -> Markup {
        let Some(vote) = row
            .ended_by(self.state)
            .filter(|vote| vote.content.action.is_stop())
        else {
            return Markup::default();
        };
        let brief = VoteBrief::of(vote);
        let title = words::title_of(self.names, &vote.content);
        let reason = shortened(
            prevailing_reason(self.names, &brief).unwrap_or(&title),
            REASON_CHARS,
        );
        html! { p.words { a href=(LINKS.proposal(vote.id)) { "The decision" } ": " q { (parts::prose(&reason)) } } }
    }
}

/// Whether a vote would revoke or renew a row.
fn is_about(vote: &ProposalState, row: &Row<'_>) -> bool {
    let action = &vote.content.action;
    match action.grants() {
        Some((_, terms)) => {
            terms.replaces.contains(&row.id) && terms.scope == row.grant.terms.scope
        }
        None => action
            .revokes()
            .is_some_and(|(_, terms)| terms.grant_id == Some(row.id)),
    }
}

/// Whether a vote would revoke a row, or replace it by something else.
fn would_end(vote: &ProposalState, row: &Row<'_>) -> bool {
    match vote.content.action.grants() {
        Some((_, terms)) => {
            terms.replaces.contains(&row.id) && terms.scope != row.grant.terms.scope
        }
        None => is_about(vote, row),
    }
}

fn limits(terms: &GrantTerms) -> Markup {
    match layout::limits(&terms.scope).as_str() {
        "" => html! { "no limits" },
        limits => said(limits),
    }
}
