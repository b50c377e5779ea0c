//! One model or agent: where it may run, its facts, its use and its history.

use maud::{Markup, html};

use super::{stop, system_uses};
use crate::SettledState;
use crate::model::inventory::{Status, System, short_name, system_kind};
use crate::model::notices::Notice;
use crate::model::review;
use crate::model::standing::end_of;
use crate::model::timeline::Timeline;
use crate::pages::agenda;
use crate::pages::story::Story;
use crate::pages::table;
use crate::pages::{LinkStyle, authorizations, decision, parts};
use crate::stops::StopReport;
use crate::text::escaped;
use crate::uses::date;
use crate::why::WhyView;
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;
use crate::wording::{answers, members, words};
use althing::Context;
use althing::authorization::Authorizer;
use althing::authorization::Question;
use althing::authorization::Standings;
use althing::receipts::confirmation::{GroupOutcome, Outcome};
use althing::records::UseCounts;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{GrantId, GrantKind, ProposalKind, State, Subject, Timestamp};

const LINKS: LinkStyle = LinkStyle::Paths;

/// The most stops, and the most enforcement points, that the page lists.
const SHOWN: usize = 20;

pub struct SystemPage<'a> {
    pub authorizer: &'a Authorizer,
    pub kind: GrantKind,
    pub subject: &'a Subject,
    pub system: Option<&'a System<'a>>,
    /// One row for each of its uses.
    pub rows: &'a [System<'a>],
    /// The grant whose use the reader asked for.
    pub chosen: Option<GrantId>,
    pub uses: Option<&'a UseCounts>,
    /// The context of the reader's question.
    pub context: &'a Context,
    /// That context as it was typed.
    pub given: &'a [String],
    /// The day that the question is about, unless it is today.
    pub other_day: Option<Timestamp>,
    pub is_blocked: bool,
    pub is_operator: bool,
    pub still_running: Markup,
    pub stops: Markup,
    pub enforcement: Markup,
}

impl SystemPage<'_> {
    pub fn title(&self) -> &str {
        match self.rows {
            [only] => only.name(),
            _ => short_name(self.subject.as_str()),
        }
    }
}

pub fn page(state: &SettledState<'_>, names: &Names<'_>, page: &SystemPage<'_>) -> Markup {
    let SystemPage {
        authorizer,
        kind,
        subject,
        system,
        uses,
        context,
        given,
        other_day,
        ..
    } = *page;
    let status = system.map_or(Status::Unregistered, |system| system.status);
    // Every yes or no about the present comes from the authorizer, which also knows of blocks and pending stops.
    let why = WhyView::of(state, kind, subject, context);

    let timeline = Timeline::for_system(state, subject);
    let story = Story::new(state, names, &timeline, subject);
    let mut alarms = timeline.notices_from(names, &timeline.of_system(subject));
    alarms.retain(|notice| {
        notice.topic.is_alarm() && notice.subject.as_ref().is_none_or(|other| other == subject)
    });
    let is_shared = page.rows.len() > 1;
    let current = match why.open_vote {
        None if !is_shared => system.and_then(|system| system.grants.last().copied()),
        _ => None,
    };
    let mut actions = authorizations::proposable(&why);
    // Stop proposes a freeze, and the alarms have their own buttons.
    actions.retain(|(_, form)| {
        let is_offered = |notice: &Notice| {
            notice
                .remedies
                .iter()
                .any(|remedy| remedy.link == form.link())
        };
        form.kind != ProposalKind::EmergencyFreeze && !alarms.iter().any(is_offered)
    });
    if is_shared {
        // Each use has its own renewal and revocation.
        actions.retain(|(_, form)| form.kind.grants().is_none());
        for (label, form) in &mut actions {
            if form.kind != ProposalKind::LiftFreeze {
                *label = "Propose to revoke every use";
            }
        }
    }
    let is_unaddressed = given.is_empty()
        && system.is_some_and(|system| {
            system
                .grants
                .iter()
                .any(|(id, _)| needs_context(state, *id))
        });
    let name = page.title();
    let sole_use = if is_shared { None } else { page.rows.first() };

    html! {
        p.crumbs { a href="/authorizations" { "Inventory" } " / " (system_kind(kind))
            @if names.system(subject.as_str()) != name { " " code.hash { (short_name(subject.as_str())) } } }
        @if is_shared { (page.still_running) (system_uses::list(state, names, page.rows, page.chosen)) }
        p #standing { (sole_use.map_or_else(|| table::status(status), table::statuses)) " " (story.lead()) }
        @if !is_shared { (page.still_running) }
        @for notice in &alarms { (agenda::alarm(state, names, notice)) }
        @if let Some(report) = uses.and_then(|uses| StopReport::of(state, uses, subject)).filter(|report| report.is_current(authorizer)) { p.notice #stopped { "On this server: " (report) "." } }
        (page.stops)
        @if page.is_blocked { (stop::block_notice()) }
        @if page.is_blocked && page.is_operator { (stop::unblock_button(subject)) }
        p.propose {
            @if status.can_be_stopped() { a.stop href=(stop::link("/stop", subject)) { "Stop" } }
            @if let Some(vote) = why.open_vote { a href=(LINKS.proposal(vote)) { "Go to the open vote" } }
            @if let Some((grant, _)) = current {
                a href=(review::link(grant)) { "Review it" }
                a href={ "/propose?facts=" (grant) } { "Change the facts" }
            }
            @for (label, form) in actions { a href=(form.link()) { (label) } }
        }
        @let figure = story.figure(kind, uses);
        @if !figure.0.is_empty() { div.card { (figure) } }
        div.columns.system {
            div { (story.future()) (story.history()) }
            div {
                @if let Some(system) = sole_use { (approvals(state, system)) }
                div.card {
                    h3.label { "May it " (verb(kind)) "…" }
                    (authorizations::question_about(&why, given, &date(other_day.unwrap_or(state.at))))
                    @let question = Question::new(kind, subject, context);
                    @if let Some(day) = other_day { (answer_for_day(state, question, day)) }
                    @else if !is_unaddressed { (answer(authorizer, names, question)) }
                    details.terms { summary { "The name that programs use" } p { code.hash { (subject) } } }
                }
                (page.enforcement)
                @for (label, facts) in sole_use.into_iter().flat_map(|system| [("Approved facts", &system.approved), ("Proposed, not approved", &system.proposed)]) {
                    @if facts.stated().next().is_some() { div.card { h3.label { (label) } (decision::facts(facts)) } }
                }
            }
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

pub fn enforcement(
    names: &Names<'_>,
    stops: &[RecentStop<'_>],
    leases: &[impl ToString],
) -> Markup {
    html! {
        @for stop in stops.iter().take(SHOWN) {
            @if let Some(confirmed) = members::confirmations_beside(names, stop.members, stop.is_unenforced) {
                p.notice.confirmations.good[stop.members.is_complete() && !stop.is_unenforced].bad[stop.members.needs_attention()] {
                    "The group " (if stop.cause == CheckReason::Frozen { "froze" } else { "revoked" }) " it on "
                    (parts::utc(stop.decided_at)) ": " (escaped(&confirmed)) "."
                    @if stop.leaves_only_other_uses { " Another use of it is allowed now." }
                    @else if stop.is_allowed_now { " It is allowed now." }
                }
            }
        }
        @if !leases.is_empty() {
            div.card #leases {
                h3.label { "Running under this server: " (leases.len()) }
                ul { @for lease in leases.iter().take(SHOWN) { li { (escaped(&lease.to_string())) } } }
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
    /// Whether it applies to a use that nothing is known to enforce.
    pub is_unenforced: bool,
    pub is_allowed_now: bool,
    /// Whether what is allowed now is another use than the stopped one.
    pub leaves_only_other_uses: bool,
}

/// Without a context such a grant denies, which would read as if the system could not run at all.
fn needs_context(state: &State, grant: GrantId) -> bool {
    state
        .grants
        .get(grant)
        .is_some_and(|grant| !grant.terms.scope.admits(&althing::Context::default()))
}

fn answer(authorizer: &Authorizer, names: &Names<'_>, question: Question<'_>) -> Markup {
    html! {
        @match authorizer.authorize(question) {
            Ok(answer) => {
                p #answer data-reason=(answer.reason()) {
                    (yes_or_no(answer.is_allowed())) " "
                    (escaped(&answers::answer(&SettledState::of(authorizer), Vocabulary::Board(names), question, &answer)))
                }
            }
            Err(unavailable) => {
                p.notice.bad #answer data-reason=(unavailable.code()) { "This server can't tell, so treat it as not allowed: " (unavailable) "." }
            }
        }
    }
}

fn yes_or_no(is_allowed: bool) -> Markup {
    match is_allowed {
        true => parts::badge("good", "yes"),
        false => parts::badge("bad", "no"),
    }
}

/// What holds at the start of a past or future day. Open votes end with the ballots that they have now.
fn answer_for_day(state: &SettledState<'_>, question: Question<'_>, day: Timestamp) -> Markup {
    let then = state.settled(day.max(state.at));
    let (_, verdict) = question.in_history(&then, day);
    let local = verdict.grant.and_then(|grant| {
        let standings = Standings::of(&then).with_denials(state.denials.as_ref());
        standings.grant(grant, day)?.local_denial().cloned()
    });
    let reason = match &local {
        Some(cause) if verdict.is_allowed() => cause.reason,
        _ => verdict.reason,
    };

    let standing = match verdict.reason {
        CheckReason::Granted if local.is_some() => "approved for this, but stopped on this server",
        CheckReason::Granted => "approved for this",
        CheckReason::Frozen => "frozen",
        CheckReason::Revoked => "revoked or replaced",
        CheckReason::Expired => "past the end of its approval",
        CheckReason::NoGrant | CheckReason::NotYetValid => "not approved",
        CheckReason::OutOfScope => "approved only within other limits",
        CheckReason::ParentNotLive => "acting for an agent that is stopped",
    };
    html! {
        p #answer data-reason=(reason) {
            (yes_or_no(reason == CheckReason::Granted)) " At the start of " (words::day(day)) " (UTC), it "
            @if day < state.at { "was " (standing) "." } @else { "will be " (standing) ", unless someone acts." }
        }
    }
}

fn approvals(state: &State, system: &System<'_>) -> Markup {
    let grants = system
        .grants
        .iter()
        .filter_map(|(id, status)| Some((state.grants.get(*id)?, *status)));
    html! {
        @if !system.grants.is_empty() {
            div.card #where {
                h3.label { @if system.status == Status::Approved { "Where it may " (verb(system.kind)) } @else { "What the group approved" } }
                @for (grant, status) in grants {
                    p {
                        (table::status(status)) " " strong { (escaped(&words::limits(&grant.terms.scope))) }
                        @match end_of(state, grant) { Some(end) => { ", until " (parts::utc(end)) }, None => ", with no end date" }
                    }
                }
            }
        }
    }
}

const fn verb(kind: GrantKind) -> &'static str {
    match kind {
        GrantKind::Model => "run",
        GrantKind::Agent | GrantKind::Delegation => "act",
    }
}
