//! The page of a use: whether it is running, its history and its facts. A system with several uses also has a page
//! that lists them.

use maud::{Markup, html};

use super::versions::VersionList;
use super::{stop, switch_off, system_answer, system_uses};
use crate::SettledState;
use crate::forms::ProposalForm;
use crate::model::defeat::correction;
use crate::model::inventory::{PARTLY_EXPIRED, System, SystemStatus, short_name};
use crate::model::switch_off::{StoppedUse, lacks_confirmation};
use crate::model::system_uses::{Use, is_same_name};
use crate::model::timeline::{EventKind, Timeline, TimelineEvent};
use crate::model::versions::{Row, Versions, open_votes};
use crate::model::vote_state::VoteState;
use crate::pages::icons::Icon;
use crate::pages::story::{StoryParts, is_proposal_for};
use crate::pages::{LinkStyle, agenda, parts, table};
use crate::stops::StopTimes;
use crate::text::escaped;
use crate::wording::names::Names;
use crate::wording::versions::revoked_version;
use crate::wording::{endings, members, progress, words};
use althing::authorization::Authorizer;
use althing::internal::confirmation::{GroupOutcome, Outcome};
use althing::records::{RecordEvent, UseCounts};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Context, GrantKind, Subject, Timestamp};

const LINKS: LinkStyle = LinkStyle::Paths;

/// The maximum number of stops that the page lists.
const SHOWN: usize = 20;

/// What this server has seen of a system.
pub struct LocalParts {
    /// The work that is down or about to stop.
    pub interruptions: Markup,
    /// Whether it is running, for a page without a list of versions.
    pub running: Markup,
    /// The folds that name machines.
    pub machines: Markup,
}

pub struct SystemPage<'a> {
    pub authorizer: &'a Authorizer,
    pub kind: GrantKind,
    pub subject: &'a Subject,
    pub system: Option<&'a System<'a>>,
    /// One row for each of its uses.
    pub rows: &'a [System<'a>],
    /// The use that the page is about. It has no grants if it was only proposed.
    pub chosen: Option<&'a Use>,
    pub uses: Option<&'a UseCounts>,
    /// The context of the reader's question.
    pub context: &'a Context,
    /// That context as it was typed.
    pub given: &'a [String],
    /// The day that the question is about, unless it is today.
    pub other_day: Option<Timestamp>,
    pub is_blocked: bool,
    pub is_operator: bool,
    /// Whether the reader is a member or the secretary.
    pub is_preparer: bool,
    /// The owner's addresses, if the reader may see them.
    pub addresses: Option<&'a [String]>,
    /// The endings that no software is known to enforce.
    pub unenforced: &'a [StoppedUse],
    /// The recorded switch-offs of all uses of the system.
    pub switch_offs: Vec<RecordEvent>,
    pub still_running: Markup,
    pub stops: Markup,
    pub confirmations: Markup,
    pub versions: &'a Versions<'a>,
    /// How many of the newest versions are on earlier pages.
    pub skipped_versions: usize,
    pub local: LocalParts,
}

impl<'a> SystemPage<'a> {
    pub fn title(&self) -> &str {
        self.row()
            .map_or_else(|| short_name(self.subject.as_str()), System::name)
    }

    /// The row of the use that the page is about; `None` on the page of a whole system.
    pub(super) fn row(&self) -> Option<&'a System<'a>> {
        if let [only] = self.rows {
            return Some(only);
        }
        let chosen = self.chosen?;
        self.rows.iter().find(|row| match row.decision {
            Some(vote) => chosen.grants.contains(&vote.id),
            None => chosen.grants.is_empty() && is_same_name(row.name(), chosen.name()),
        })
    }

    /// Whether the page is about one of several uses, and that use has no approval. Stopping or resuming the system
    /// then affects only the other uses.
    pub(super) fn is_bystander(&self) -> bool {
        self.is_shared() && self.row().is_some_and(|row| row.grants.is_empty())
    }

    pub(super) fn status(&self) -> SystemStatus {
        self.row()
            .or(self.system)
            .map_or(SystemStatus::Unregistered, |row| row.status)
    }

    /// Whether the page lists versions. A system with several uses leaves that to their pages.
    pub(super) fn has_versions(&self) -> bool {
        self.row().is_some() && self.versions.exist()
    }

    pub(super) fn lists_several(&self) -> bool {
        self.has_versions() && self.versions.rows.len() > 1
    }

    pub(super) const fn is_shared(&self) -> bool {
        self.rows.len() > 1
    }
}

pub fn page(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let SystemPage { kind, subject, .. } = *page;
    let row = page.row();
    let timeline = Timeline::for_system(state, subject);
    let only = if page.is_shared() { page.chosen } else { None };
    let story = StoryParts::new(state, names, &timeline, subject, only);

    // The records can't tell uses apart, so only the whole system has a chart of its calls.
    let calls = if only.is_some() { None } else { page.uses };
    let may_be_running = row.is_some_and(|row| row.may_be_running);
    let figure = story.figure(kind, calls, may_be_running);
    let heading = if row.is_some() {
        "History of this use"
    } else {
        "Its history"
    };

    let is_own = |vote: &ProposalState| only.is_none_or(|own| is_proposal_for(names, vote, own));
    let open = state.proposals.open().filter(|vote| {
        let granted = vote.content.action.grants();
        granted.is_some_and(|(_, terms)| terms.subject == *subject) && is_own(vote)
    });
    let defeat = open
        .last()
        .filter(|vote| VoteState::of(state, vote).is_rejected())
        .map(|vote| progress::needs(state, names, vote));
    let mut switch_offs = page.switch_offs.clone();
    switch_offs.retain(|record| {
        record
            .grant()
            .and_then(|id| state.proposals.get(id))
            .is_some_and(is_own)
    });

    let list = VersionList {
        state,
        names,
        versions: page.versions,
    };
    let mut votes = open_votes(state, kind, subject);
    votes.retain(|vote| is_own(vote));
    let is_in_list = |event: &TimelineEvent<'_>| match event.kind {
        EventKind::GrantStarts | EventKind::GrantExpires => true,
        EventKind::VoteEnds(_) => votes.iter().any(|vote| vote.id == event.proposal.id),
        // The facts have the date.
        EventKind::ReviewDue => true,
        EventKind::FreezeEnds => false,
    };

    let badges = html! {
        @if page.versions.rows.iter().any(Row::is_down) { (parts::marked("bad", Icon::Warning, "Down")) }
        @else {
            (table::status(page.status()))
            @if row.is_some_and(|row| row.is_partly_expired) { (parts::badge("open", PARTLY_EXPIRED)) }
        }
        @if let Some(problem) = row.and_then(|row| row.review_problem) { (parts::badge("bad", problem.name())) }
        @if page.status().can_be_stopped() {
            div.propose { a.button.stop href=(stop::link("/stop", subject)) { @if page.is_shared() { "Stop every use" } @else if page.lists_several() { "Stop every version" } @else { "Stop" } } }
        }
    };

    html! {
        p.crumbs {
            a href="/authorizations" { "Inventory" } " / "
            a href=(LINKS.uses(kind, subject.as_str())) { (parts::said(short_name(subject.as_str()))) }
        }
        div #standing { (parts::title(page.title(), &badges)) (story.headline(page.versions)) }
        (page.local.interruptions)

        div.columns.system {
            div {
                (warnings(state, names, page, &story))
                @if row.is_some() && let Some(defeat) = defeat { p.notice.open { "A vote on this use is open. " (defeat) } }
                @if page.has_versions() {
                    (list.on_page(&votes, page.skipped_versions))
                    (story.future(|event| !is_in_list(event)))
                    @if page.versions.live().next().is_none() { p.foot { (next_proposal(state, names, page)) } }
                } @else {
                    (page.local.running)
                    (story.future(|_| true))
                    div.label { h3 { (heading) } (next_proposal(state, names, page)) }
                    (story.history(&figure))
                }
                @for sentence in endings::other_switch_offs(names, &switch_offs, page.unenforced) { p.soft { (escaped(&sentence)) } }
                div.cards.folded {
                    @if !page.is_bystander() { (stop::way_back(state, names, page.subject)) }
                    @if page.has_versions() { (parts::folded(heading, &story.history(&figure))) }
                    (page.local.machines)
                    (system_answer::folded(state, names, page))
                    (parts::folded("The name that programs use", &html! { code.hash { (subject) } }))
                }
            }
            aside {
                @if let Some(row) = row {
                    @if page.has_versions() { div.label { h3 { "About this use" } } }
                    (system_uses::facts(row))
                    @if page.has_versions() { (system_uses::review_of_versions(state, page.versions)) }
                    (system_uses::address(page))
                    (system_uses::team_link(names, page))
                    @if !page.has_versions() { (system_uses::approvals(state, names, row)) }
                }
                (system_uses::others(state, names, page))
                (system_uses::stops(state, names, page))
            }
        }
    }
}

/// The warnings at the top of the page, starting with whether a stopped system is still running.
fn warnings(
    state: &SettledState<'_>,
    names: &Names<'_>,
    page: &SystemPage<'_>,
    story: &StoryParts<'_>,
) -> Markup {
    let report = page
        .uses
        .and_then(|uses| StopTimes::of(state, uses, page.subject));
    let alarms = story.alarms();

    html! {
        (page.still_running)
        @if page.row().is_some() {
            @for ending in page.unenforced { (switch_off::notice(names, ending, None, page.is_preparer)) }
        } @else {
            (switch_off::notices(names, page.unenforced, page.is_preparer))
        }

        @for notice in &alarms { (agenda::alarm(state, names, notice)) }
        @if let Some(report) = report.filter(|report| report.is_current(page.authorizer) && !page.is_bystander()) {
            p.notice #stopped { "On this server: " (report.worded(words::moment)) "." }
        }

        @if !page.is_bystander() {
            (page.stops)
            @if page.is_blocked { (stop::block_notice()) }
            @if page.is_blocked && page.is_operator { (stop::unblock_button(page.subject)) }
        }
        (page.confirmations)
    }
}

/// For a use without an approval, the link to its open vote or to the form that proposes it.
fn next_proposal(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let row = page.row();
    if row.is_none() && page.is_shared() {
        return Markup::default();
    }

    let mut open = state.proposals.open().filter(|vote| {
        vote.content
            .action
            .grants()
            .is_some_and(|(_, terms)| terms.subject == *page.subject)
            && correction(state, names, vote).is_none()
    });

    let is_own = |vote: &&ProposalState| match page.chosen {
        Some(own) => is_proposal_for(names, vote, own),
        None => names.use_of_vote(vote).is_none(),
    };
    if let Some(vote) = open.find(is_own) {
        return html! { a.link href=(LINKS.proposal(vote.id)) { "Go to the open vote" } };
    }

    if row.is_some_and(|row| !row.grants.is_empty()) {
        return Markup::default();
    }

    match row.and_then(|row| system_uses::renewal(state, row, row.decision?.id)) {
        Some(form) => html! { a.link href=(form.link()) { "Propose to approve it again" } },
        None => {
            let votes = state.proposals.about(page.subject.as_str());
            let form = votes
                .filter(is_own)
                .filter_map(|vote| ProposalForm::again(state, vote))
                .last();
            let form = form.unwrap_or_else(|| ProposalForm::allow(page.kind, page.subject, &[]));
            html! { a.link href=(form.link()) { "Propose to allow it" } }
        }
    }
}

pub fn still_running(names: &Names<'_>, stops: &[RecentStop<'_>]) -> Markup {
    html! {
        @for stop in stops.iter().take(SHOWN) {
            p.notice.bad {
                a href=(LinkStyle::Paths.proposal(stop.proposal)) {
                    @match &stop.subject {
                        FreezeTarget::Everything => "A system",
                        FreezeTarget::Subject(subject) => (parts::said(&names.system(subject.as_str()))),
                    }
                    @if stop.members.with(Outcome::StillRunning).all(|member| member.has_only_lost_contact()) {
                        " may not have stopped everywhere"
                    } @else {
                        " has not stopped everywhere"
                    }
                }
                ": " (escaped(&members::confirmations(names, stop.members))) "."
            }
        }
    }
}

pub fn confirmations(names: &Names<'_>, stops: &[RecentStop<'_>]) -> Markup {
    html! {
        @for stop in stops.iter().take(SHOWN) {
            @if let Some(confirmed) = members::confirmations_beside(names, stop.members, stop.is_unenforced) {
                p.notice.confirmations.good[!lacks_confirmation(stop.members, false) && !stop.is_unenforced].bad[stop.members.needs_attention()] {
                    "The group " (if stop.cause == CheckReason::Frozen { "froze" } else { "revoked" }) " " (escaped(&stop.object(names)))
                    " on " (parts::utc(stop.decided_at)) ": " (escaped(&confirmed)) "."
                    @if let Some(sentence) = &stop.allowed_now { " " (escaped(sentence)) }
                }
            }
        }
    }
}

/// A stop, and what the members have confirmed of it.
pub struct RecentStop<'a> {
    pub proposal: althing::ProposalId,
    pub subject: &'a FreezeTarget,
    pub cause: CheckReason,
    pub decided_at: Timestamp,
    pub members: &'a GroupOutcome,
    /// Whether the stop applies to a use that no software is known to enforce.
    pub is_unenforced: bool,
    /// What of it is allowed now.
    pub allowed_now: Option<String>,
}

impl RecentStop<'_> {
    /// "it", or the one version that was revoked.
    fn object(&self, names: &Names<'_>) -> String {
        let state = names.state();
        match state
            .proposals
            .get(self.proposal)
            .and_then(|vote| revoked_version(state, &vote.content.action))
        {
            Some((_, grant)) => format!("one version, {},", names.label(&grant.terms)),
            None => "it".to_owned(),
        }
    }
}
