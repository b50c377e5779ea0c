//! The *Today* page: the status, plus the board's pending work.

use super::{
    Content, PageContent, PageSource, departures, drafts, hosting, members, stop, switch_off,
    system,
};
use crate::http::parameters::Parameters;
use althing_app::situation::Situation;
use althing_app::status::{AgendaItem, Alert, Status};
use althing_views::model::sections::Section;
use althing_views::pages::agenda::{LocalAlert, Today, local_alerts};
use althing_views::pages::{Markup, NavItem, board, links, parts};
use althing_views::wording::vocabulary::Vocabulary;

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let asker = source.asker;
    let Situation { state, names, .. } = &source.situation;
    let member = source.member.or(source.signer.map(|signer| signer.node));
    let inquiry = (asker.service).inquiry(source.access(), member, Vocabulary::Board(names));
    let status = Status::of(source, inquiry)?;
    let refused = status.refusals(None);

    let agenda = status.agenda();
    let mut listed = Vec::new();
    let mut local = Vec::new();
    let mut upkeep = Vec::new();
    let mut around_stops = Vec::new();
    for list in agenda.lists() {
        for item in list.items {
            match item.alert {
                Alert::Notice(notice) => listed.push(notice),
                Alert::AroundStop(finding) => around_stops.push(finding),
                // The page has a layout of its own for each of these.
                Alert::Unhealthy(..)
                | Alert::PendingStop(_)
                | Alert::Blocked(_)
                | Alert::NotSwitchedOff(_) => {}
                _ if list.section == Section::Attention => local.push(item),
                _ if list.section == Section::Upkeep => upkeep.push(item),
                _ => {}
            }
        }
    }

    let questions = departures::questions(source);
    let needs_attention = agenda.needs_attention() || !questions.0.is_empty();
    let notices = parts::join([
        board::account::old_passkey_notice(asker.client.person.member.is_some()),
        hosting::notice(source),
        alerts(source, &status, &local),
        questions,
    ]);
    let drafts = drafts::waiting(source);
    let twin = links::query("/v1/status", member.map(|id| ("node", id.to_string())));

    let is_new = state.proposals.iter().next().is_none();
    if is_new && drafts.is_empty() && refused.is_empty() && !needs_attention {
        let body = board::first_steps::page(state, names, &members::progress(source), &notices);
        return Ok(PageContent::of(NavItem::Today, twin, body).with_own_title());
    }

    let mut not_switched_off = status.not_switched_off.clone();
    switch_off::mark_untold(source, &mut not_switched_off);
    let work = source.visible_work();
    let today = Today {
        state,
        names,
        reader: member,
        timeline: &status.timeline,
        notices: &listed,
        conflicts: &status.conflicts,
        unauthorized: &status.own.unauthorized,
        unjudged: &status.own.unjudged,
        around_stops: &around_stops,
        refused: &refused,
        needs_attention,
        local: notices,
        not_switched_off: &not_switched_off,
        may_record: asker.require_preparer().is_ok(),
        drafts,
        unrecorded: &|proposal| source.unrecorded(proposal),
        work: &work,
    };
    let body = parts::join([
        today.page(),
        laid_out(source, &upkeep),
        members::mail_offer(source),
    ]);
    Ok(PageContent::of(NavItem::Today, twin, body).with_own_title())
}

fn alerts(source: &PageSource<'_>, status: &Status<'_>, local: &[AgendaItem<'_>]) -> Markup {
    parts::join([
        // The page must still show the other alerts.
        stop::offers(source, None).unwrap_or_default(),
        stop::pending_notices(source, None),
        system::still_running(source, &status.confirmations),
        laid_out(source, local),
        board::stop::block_list(&source.names, &status.blocks),
    ])
}

fn laid_out(source: &PageSource<'_>, items: &[AgendaItem<'_>]) -> Markup {
    let Situation { state, names, .. } = &source.situation;
    let alerts = items.iter().map(|item| {
        let sentence = item.alert.sentence(state, names, source.member);
        let notice = match (item.alert, item.alert.summary(names)) {
            (Alert::Outage(work) | Alert::OutageElsewhere(work), _) => {
                work.outage_for_members(state, names)
            }
            (Alert::WorkEnding(work), _) => work.ending_for_members(state, names),
            (_, Some(summary)) => {
                return (LocalAlert::Other(summary, item.urgency), Some(sentence));
            }
            (_, None) => return (LocalAlert::Other(sentence, item.urgency), None),
        };
        (
            LocalAlert::Interruption(Box::new(notice)),
            source.asker.operator().is_ok().then_some(sentence),
        )
    });
    local_alerts(names, alerts)
}
