//! One model or agent: where it may run, its facts, its use and its history.

use maud::{Markup, html};

use super::{Content, PageContent, PageSource, stop};
use crate::api::group::take_context;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use althing::authorization::Question;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{GrantId, GrantKind, ProposalKind, State, Subject, SubjectName, Timestamp};
use althing_hosting::internal::EnforcementPoints;
use althing_views::answer::AnswerView;
use althing_views::model::inventory::{Status, System, short_name, system_kind, systems};
use althing_views::model::notices::Notice;
use althing_views::model::register::current_grant;
use althing_views::model::timeline::Timeline;
use althing_views::pages::agenda;
use althing_views::pages::review;
use althing_views::pages::story::Story;
use althing_views::pages::table;
use althing_views::pages::{LinkStyle, NavItem, authorizations, decision, links, parts};
use althing_views::stops::StopReport;
use althing_views::text::escaped;
use althing_views::uses::date;
use althing_views::why::WhyView;
use althing_views::wording::words;
use althing_views::{SettledState, input};

const LINKS: LinkStyle = LinkStyle::Paths;

/// The most stops, and the most enforcement points, that the page lists.
const SHOWN: usize = 20;

fn take_subject(
    state: &State,
    parameters: &mut Parameters,
) -> Result<(GrantKind, Subject), HttpError> {
    if let Some(id) = parameters.take::<GrantId>("grant")? {
        let unknown = || HttpError::not_found("grant.unknown", "there is no such approval");
        let grant = state.grants.get(id).ok_or_else(unknown)?;
        return Ok((grant.kind, grant.terms.subject.clone()));
    }
    let name: SubjectName = parameters.require("subject")?;
    match parameters.take("kind")? {
        Some(kind) => Ok((kind, name.subject(kind))),
        None => name.resolve(state).map_err(|error| bad("subject", error)),
    }
}

/// The day that the question is about, unless it is today.
fn take_other_day(
    parameters: &mut Parameters,
    now: Timestamp,
) -> Result<Option<Timestamp>, HttpError> {
    let Some(text) = parameters.take::<String>("on")? else {
        return Ok(None);
    };
    let day = input::time(&text).map_err(|problem| bad("on", problem))?;
    Ok((date(day) != date(now)).then_some(day))
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let state = &source.state;
    let (kind, subject) = take_subject(state, parameters)?;
    let (context, given) = take_context(parameters)?;
    let other_day = take_other_day(parameters, state.at)?;
    let uses = source.asker.uses().and_then(Result::ok);
    let found = systems(
        source.authorizer,
        uses.as_deref(),
        state.at,
        Some(subject.as_str()),
    );
    let system = found
        .iter()
        .find(|system| system_kind(system.kind) == system_kind(kind));
    let status = system.map_or(Status::Unregistered, |system| system.status);
    // Every yes or no about the present comes from the authorizer, which also knows of blocks and pending stops.
    let why = WhyView::of(state, kind, &subject, &context);
    let names = source.local_names();
    let timeline = Timeline::of(state, state.at);
    let story = Story::new(state, &names, &timeline, &subject);
    let mut alarms = timeline.notices_from(&timeline.of_system(&subject));
    alarms.retain(|notice| {
        notice.topic.is_alarm()
            && notice
                .subject
                .as_ref()
                .is_none_or(|other| *other == subject)
    });
    let current =
        current_grant(state, kind, &subject, state.at).filter(|_| why.open_vote.is_none());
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
    let is_unaddressed = given.is_empty()
        && system.is_some_and(|system| {
            system
                .grants
                .iter()
                .any(|(id, _)| needs_context(state, *id))
        });
    let name = system.map_or(short_name(subject.as_str()), System::name);

    let body = html! {
        p.crumbs { a href="/authorizations" { "Models & agents" } " / " (system_kind(kind))
            @if source.names.system(subject.as_str()) != name { " " code.hash { (short_name(subject.as_str())) } } }
        p #standing { (table::status(status)) " " (story.lead()) }
        (still_running(source, Some(&subject)))
        @for notice in &alarms { (agenda::alarm(state, &names, notice)) }
        @if let Some(report) = uses.as_ref().and_then(|uses| StopReport::of(state, uses, &subject)).filter(|report| report.is_current(source.authorizer)) { p.notice #stopped { "On this server: " (report) "." } }
        (stop::notices(source, &subject))
        (stop::block_notice(source, &subject))
        (stop::unblock_button(source, &subject))
        p.propose {
            @if status.can_be_stopped() { a.stop href=(stop::link("/stop", &subject)) { "Stop" } }
            @if let Some(vote) = why.open_vote { a href=(LINKS.proposal(vote)) { "Go to the open vote" } }
            @if let Some((grant, _)) = current {
                a href=(review::link(grant)) { "Review it" }
                a href={ "/propose?facts=" (grant) } { "Change the facts" }
            }
            @for (label, form) in actions { a href=(form.link()) { (label) } }
        }
        @let figure = story.figure(kind, uses.as_deref());
        @if !figure.0.is_empty() { div.card { (figure) } }
        div.columns.system {
            div { (story.future()) (story.history()) }
            div {
                @if let Some(system) = system { (approvals(state, system)) }
                div.card {
                    h3.label { "May it " (verb(kind)) "…" }
                    (authorizations::question_about(&why, &given, &date(other_day.unwrap_or(state.at))))
                    @let question = Question::new(kind, &subject, &context);
                    @if let Some(day) = other_day { (answer_for_day(state, question, day)) }
                    @else if !is_unaddressed { (answer(source, question)) }
                    details.terms { summary { "The name that programs use" } p { code.hash { (subject) } } }
                }
                (enforcement(source, &subject)?)
                @for (label, facts) in system.into_iter().flat_map(|system| [("Approved facts", &system.approved), ("Proposed, not approved", &system.proposed)]) {
                    @if facts.stated().next().is_some() { div.card { h3.label { (label) } (decision::facts(facts)) } }
                }
            }
        }
    };
    let asked = [("subject", subject.as_str()), ("kind", kind.name())].into_iter();
    let twin = links::query(
        "/v1/why",
        asked.chain(given.iter().map(|pair| ("context", pair.as_str()))),
    );
    Ok(PageContent {
        title: name.to_owned(),
        ..PageContent::of(NavItem::Authorizations, twin, body)
    })
}

/// The stops that a member has failed to carry out: of one subject, or of all.
pub(super) fn still_running(source: &PageSource<'_>, subject: Option<&Subject>) -> Markup {
    let mut stops =
        EnforcementPoints::of(&source.asker.service.node).recent_stops(source.authorizer);
    stops.retain(|stop| {
        stop.is_still_running() && subject.is_none_or(|subject| stop.subject.covers(subject))
    });
    html! {
        @for stop in stops.iter().take(SHOWN) {
            p.notice.bad {
                a href=(LinkStyle::Paths.proposal(stop.proposal)) {
                    @match &stop.subject {
                        FreezeTarget::Everything => "A system",
                        FreezeTarget::Subject(subject) => (parts::said(&source.names.system(subject.as_str()))),
                    }
                    " has not stopped everywhere"
                }
                ": " (escaped(&source.names.plain(&stop.sentence))) "."
            }
        }
    }
}

/// What the members have confirmed of the subject's recent stops, and where it runs under this server.
fn enforcement(source: &PageSource<'_>, subject: &Subject) -> Result<Markup, HttpError> {
    let mut stops =
        EnforcementPoints::of(&source.asker.service.node).recent_stops(source.authorizer);
    stops.retain(|stop| stop.subject.covers(subject));
    let mut leases = source.asker.leases()?;
    leases.retain(|lease| lease.subject == *subject);
    Ok(html! {
        @for stop in stops.iter().take(SHOWN) {
            p.notice.confirmations.good[stop.members.is_complete()].bad[stop.members.needs_attention()] {
                "The group " (if stop.cause == CheckReason::Frozen { "froze" } else { "revoked" }) " it on "
                (parts::utc(stop.decided_at)) ": " (escaped(&source.names.plain(&stop.sentence))) "."
                @if !stop.remaining_grants.is_empty() { " It is allowed now." }
            }
        }
        @if !leases.is_empty() {
            div.card #leases {
                h3.label { "Running under this server: " (leases.len()) }
                ul { @for lease in leases.iter().take(SHOWN) { li { (escaped(&lease.to_string())) } } }
            }
        }
    })
}

/// Without a context such a grant denies, which would read as if the system could not run at all.
fn needs_context(state: &State, grant: GrantId) -> bool {
    state
        .grants
        .get(grant)
        .is_some_and(|grant| !grant.terms.scope.admits(&althing::Context::default()))
}

fn answer(source: &PageSource<'_>, question: Question<'_>) -> Markup {
    html! {
        @match source.authorizer.authorize(question) {
            Ok(answer) => {
                p #answer data-reason=(answer.reason()) {
                    (yes_or_no(answer.is_allowed())) " "
                    (escaped(&source.names.explained(&AnswerView::check(source.authorizer, question, &answer).sentence)))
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

/// What the ledger says about the start of a past or future day. Open votes end with the ballots that they have now.
fn answer_for_day(state: &SettledState<'_>, question: Question<'_>, day: Timestamp) -> Markup {
    let (_, verdict) = question.in_history(&state.settled(day.max(state.at)), day);
    let standing = match verdict.reason {
        CheckReason::Granted => "approved for this",
        CheckReason::Frozen => "frozen",
        CheckReason::Revoked => "revoked or replaced",
        CheckReason::Expired => "past the end of its approval",
        CheckReason::NoGrant | CheckReason::NotYetValid => "not approved",
        CheckReason::OutOfScope => "approved only within other limits",
        CheckReason::ParentNotLive => "acting for an agent that is stopped",
    };
    html! {
        p #answer data-reason=(verdict.reason) {
            (yes_or_no(verdict.is_allowed())) " At the start of " (words::day(day)) " (UTC), it "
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
                        @match grant.expires_at { Some(end) => { ", until " (parts::utc(end)) }, None => ", with no end date" }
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
