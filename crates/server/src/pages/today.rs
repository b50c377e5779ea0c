//! *Today*: the status, with the board's own unfinished business.

use super::{Content, PageContent, PageSource, drafts, hosting, members, stop, switch_off, system};
use crate::http::parameters::Parameters;
use althing_app::status::{Alert, Inquiry, Status};
use althing_views::pages::agenda::{self, Today};
use althing_views::pages::{Markup, NavItem, board, links, parts};
use althing_views::wording::vocabulary::Vocabulary;

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let PageSource {
        asker,
        state,
        names,
        ..
    } = source;
    let member = source.member.or(source.signer.map(|signer| signer.node));
    let uses = asker.service.uses();
    let inquiry = Inquiry {
        state,
        names,
        vocabulary: Vocabulary::Board(names),
        member,
        access: asker.access(),
        expiring_tokens: &asker.service.expiring_tokens(),
        uses: Some(uses.as_deref()),
        is_out_of_touch: false,
    };
    let status = Status::of(&asker.service.node, source.authorizer, inquiry)?;

    let today = Today {
        state,
        names,
        reader: member,
        timeline: &status.timeline,
        notices: &status.notices,
        conflicts: &status.conflicts,
        unauthorized: &status.unauthorized,
        unjudged: &status.unjudged,
        needs_attention: status.needs_attention(),
        local: parts::join([
            alerts(source, &status),
            switch_off::notices(source, &status.not_switched_off),
        ]),
        drafts: drafts::waiting(source),
        unrecorded: &|proposal| source.unrecorded(proposal),
    };
    let body = parts::join([
        board::account::old_passkey_notice(asker.client.person.member.is_some()),
        hosting::notice(source),
        today.page(),
        members::mail_offer(source),
    ]);

    let twin = links::query("/v1/status", member.map(|id| ("node", id.to_string())));
    Ok(PageContent::of(NavItem::Today, twin, body))
}

fn alerts(source: &PageSource<'_>, status: &Status<'_>) -> Markup {
    // The health is a banner on every page, and stops and blocks have lists with links.
    let mut others = status.alerts();
    others.retain(|alert| {
        !matches!(
            alert,
            Alert::Unhealthy(_)
                | Alert::PendingStop(_)
                | Alert::Blocked(_)
                | Alert::NotSwitchedOff(_)
        )
    });
    let others = others.into_iter().map(|alert| {
        (
            alert.label(),
            alert.sentence(&source.state, &source.names, source.member),
        )
    });

    parts::join([
        stop::pending_notices(source, None),
        system::still_running(source, &status.confirmations),
        agenda::local_alerts(others),
        board::stop::block_list(&source.names, &status.blocks),
    ])
}
