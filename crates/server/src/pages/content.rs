//! The content of the timeline, proposal list, search, evidence and verification pages.

use super::{Content, PageContent, PageSource};
use crate::api::group::find_evidence;
use crate::api::history::{HistoryCursor, HistoryQuery};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::Parameters;
use althing::{Digest, ProposalStatus};
use althing_views::evidence::EvidenceView;
use althing_views::nodes::NodeName;
use althing_views::pages::board;
use althing_views::pages::board::decisions::{self, DecisionsPage};
use althing_views::pages::lists::ListPage;
use althing_views::pages::parts;
use althing_views::pages::timeline::TimelinePart;
use althing_views::pages::verify::{LineSource, VerifyPage};
use althing_views::pages::{self, LinkStyle, NavItem, links};
use althing_views::search::{self, Matches};
use althing_views::wording::vocabulary::Vocabulary;

const LINKS: LinkStyle = LinkStyle::Paths;

/// The number of rows per page in a list or the timeline.
pub(super) const ROWS: usize = 50;

/// The number of pieces of evidence per page. Each is shown in full.
const DETAILS: usize = 15;

/// The length limit for a search query, in bytes.
const LONGEST_SEARCH: usize = 256;

/// One page of a list, starting at item `from`, with links to the first page and the next one.
pub(super) fn part<'a, T>(
    shown: &'a [T],
    (from, all): (usize, usize),
    link: impl Fn(&str) -> String,
) -> ListPage<'a, T> {
    let next = from + shown.len();
    ListPage {
        shown,
        back: (from > 0).then(|| link("")),
        on: (next < all).then(|| link(&next.to_string())),
    }
}

pub(super) fn timeline(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let is_opening = parameters.names().next().is_none();
    let mut query = HistoryQuery::take(parameters, HistoryCursor::Before(u64::MAX))?;
    // The page links to the raw lines, so none is kept here.
    (query.limit, query.longest_line) = (ROWS, 0);
    let mut part = query.find(source.files, source.view, Vocabulary::Board(&source.names));
    if matches!(query.cursor, HistoryCursor::After(_)) {
        part.rows.reverse();
    }

    let link = |name: &'static str, seq: u64| {
        let place = (name, seq.to_string());
        links::query("/timeline", [place].into_iter().chain(query.filter.parts()))
    };
    let members = source.state.members.ever();
    let nodes: Vec<String> = members.map(|(_, member)| member.name.to_string()).collect();
    let (first, last) = part.looked_at.unwrap_or((1, source.view.head.seq));
    let history = pages::timeline::part_with(
        &TimelinePart {
            rows: &part.rows,
            filter: &query.filter,
            nodes: &nodes,
            newer: (last < source.view.head.seq).then(|| link("after", last)),
            older: (first > 1).then(|| link("before", first)),
            looked_at: part.looked_at,
        },
        &|name| source.names.person_named(name),
        LINKS,
    );

    let place = [("after", (first - 1).to_string())];
    let twin = links::query("/v1/log", place.into_iter().chain(query.filter.parts()));
    if !is_opening {
        return Ok(PageContent::of(NavItem::Timeline, twin, history));
    }
    let body = board::audit::page(&source.state, &history);
    Ok(PageContent {
        title: "Audit".to_owned(),
        ..PageContent::of(NavItem::Timeline, twin, body).with_own_title()
    })
}

pub(super) fn proposals(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let status = parameters.take("status")?;
    let from = parameters.take::<usize>("from")?.unwrap_or(0);
    let state = &source.state;
    let listed = state
        .proposals
        .iter()
        .filter(|vote| decisions::has_row(state, vote));
    let statuses = Vec::from_iter(listed.map(|vote| vote.status));
    let mut all = decisions::select(state, status);
    all.retain(|vote| decisions::has_row(state, vote));

    let from = from.min(all.len());
    let shown = &all[from..all.len().min(from + ROWS)];
    let name = status.map_or("", ProposalStatus::name);
    let link = |from: &str| links::query("/proposals", [("status", name), ("from", from)]);
    let list = part(shown, (from, all.len()), link);
    let decisions = DecisionsPage {
        state: &source.state,
        names: &source.names,
        reader: source.member,
        statuses: &statuses,
        wanted: status,
    };

    let twin = links::query("/v1/proposals", [("status", name)]);
    Ok(PageContent::of(NavItem::Proposals, twin, decisions.page(&list)).with_own_title())
}

/// The search page. It has no JSON form of its own, so it points programs to the list of proposals.
pub(super) fn found(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let text: String = parameters.take("q")?.unwrap_or_default();
    if text.len() > LONGEST_SEARCH {
        let message = "the search is too long: use fewer words";
        return Err(HttpError::bad_request(codes::REQUEST_QUERY, message));
    }

    let from = parameters.take::<usize>("from")?.unwrap_or(0);

    let ballots = super::voting::ballots_with_reasons(source)?;
    let mut found = Matches::of(&source.state, &source.names, &ballots, &text, LINKS);
    if let Ok(hash) = text.trim().parse() {
        found.add(entry_with(source, &hash)?.map(|seq| search::entry(seq, LINKS)));
    }
    if let Some(Ok(uses)) = source.asker.uses(source.authorizer) {
        found.add(search::used(&uses, &text, LINKS));
    }

    let shown = found.page(from, ROWS);
    let link = |from: &str| links::query("/search", [("q", text.as_str()), ("from", from)]);
    let list = part(&shown, (from, found.total()), link);
    let body = pages::search::results(&text, &list, found.total());
    Ok(PageContent {
        title: "Search".to_owned(),
        ..PageContent::of(NavItem::Today, "/v1/proposals", body)
    })
}

/// The number of the entry with this hash. An entry's hash is the last field of its line.
fn entry_with(source: &PageSource<'_>, hash: &Digest) -> Result<Option<u64>, HttpError> {
    let end = format!("\"entry_hash\":\"{hash}\"}}");
    let lines = source.files.range(1, source.view.head.seq)?;
    for (line, seq) in lines.zip(1..) {
        if line?.ends_with(end.as_bytes()) {
            return Ok(Some(seq));
        }
    }
    Ok(None)
}

pub(super) fn evidence(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let before = parameters.number("before")?.unwrap_or(u64::MAX);
    let found = source.state.evidence.iter().rev();
    let older: Vec<u64> = found
        .map(|it| it.entry)
        .filter(|entry| *entry < before)
        .collect();

    let some = older.iter().take(DETAILS);
    let shown = some.map(|entry| find_evidence(&source.state, source.files, *entry));
    let mut shown: Vec<EvidenceView> = shown.collect::<Result<_, _>>()?;
    for view in &mut shown {
        view.summary.use_display_name(&source.state, &source.names);
    }

    let link = |before: String| links::query("/evidence", [("before", before)]);
    let next = shown.last().filter(|_| shown.len() < older.len());
    let list = ListPage {
        shown: &shown,
        back: (before < u64::MAX).then(|| link(String::new())),
        on: next.map(|last| link(last.summary.seq.to_string())),
    };

    let body = parts::join([
        pages::evidence::page(&shown, LINKS),
        list.steps("Other cases"),
    ]);
    Ok(PageContent::of(NavItem::Evidence, "/v1/evidence", body))
}

pub(super) fn verify(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let view = source.view;
    let verify = VerifyPage {
        ledger: source.state.ledger,
        host: &NodeName {
            id: source.state.host.node,
            name: source.names.person(source.state.host.node),
        },
        entries: view.head.seq,
        head: view.head.hash,
        root: view.merkle.root(),
        checkpoint: None,
        lines: LineSource::Server,
    };
    let body = pages::verify::page(&verify, LINKS);
    Ok(PageContent::of(NavItem::Verify, "/v1/segments", body))
}
