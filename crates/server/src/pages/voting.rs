//! Voting on one proposal, or on several in one step.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::response::Response;
use axum::{Form, Json};
use serde::Deserialize;
use serde_json::json;

use super::{Content, PageContent, PageSource, departures, login, running, stop};
use crate::api::group::{Answer, find_proposal};
use crate::api::submit::{VoteRequest, named_proposal, sign};
use crate::auth::signing_log;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use althing::chain::line::Line;
use althing::internal::outgrown;
use althing::internal::stale::stop_target;
use althing::plan::Intent;
use althing::rules::state::ProposalState;
use althing::values::label::Prose;
use althing::{Action, Ballot, Decision, Entry, Event, ProposalId, ProposalKind};
use althing_app::invitations::Invitations;
use althing_app::status::{Alert, Status};
use althing_hosting::internal::ClusterRole;
use althing_views::model::abstention::addressed_to_owner;
use althing_views::model::sections::Section;
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::model::timeline::system_of;
use althing_views::pages::Markup;
use althing_views::pages::ballot::{self, BallotForm};
use althing_views::pages::board::voting as markup;
use althing_views::pages::card::{self, Card};
use althing_views::pages::decision::{self, Extras};
use althing_views::pages::{LinkStyle, NavItem, agenda, board, parts};
use althing_views::wording::vocabulary::Vocabulary;
use althing_views::wording::warnings::Warnings;

/// How many entries to search for replaced ballots. Any further ballots appear only in the timeline.
const SEARCHED: u64 = 10_000;
/// The maximum number of proposals on one review page.
pub(super) const REVIEWED: usize = 40;
/// The maximum total size of a review page's cards, which keeps the page under 100 KB.
const REVIEWED_BYTES: usize = 88_000;

pub(super) fn decision(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let state = &source.state;
    let id: String = parameters.require("id")?;
    let Ok(proposal) = find_proposal(state, &id) else {
        return stop::pending_vote(source, &id);
    };
    let source = &match proposal.content.action.is_stop() {
        true => source.for_stop(),
        false => *source,
    };
    let if_approved = source.if_approved(proposal);
    let mut stopped = source.stopped_by(proposal, source.access());
    let stop = running::of(source, proposal, &stopped)?;
    // The page has a block of its own for what a freeze stops here.
    if proposal.content.action.kind() == ProposalKind::EmergencyFreeze {
        stopped.forget_local_work();
    }
    let card = Card::of(state, &source.names, proposal, &stopped.work)
        .with_status(source.unrecorded(proposal.id))
        .with_warnings(local_warnings(source, proposal))
        .with_warnings(if_approved.warnings)
        .read_by(source.member);

    let view = &card.view;
    let ballot = if outgrown::can_be_proposed_again(state, proposal)
        && !source.names.is_cancelled(&proposal.content.action)
    {
        markup::propose_again(source.signing(), proposal)
    } else if source.is_secretary() {
        Markup::default()
    } else {
        let form = BallotForm::until_deadline(state, &source.names, view, source.signer);
        form.map(|form| ballot::form(&form.with_voter(source.member, &source.names)))
            .unwrap_or_default()
    };

    let offers = match stop_target(&proposal.content.action) {
        Some(target)
            if source
                .member
                .is_some_and(|member| state.has_approved(proposal, member)) =>
        {
            stop::offers(source, Some(&target))?
        }
        _ => Markup::default(),
    };
    let extras = Extras {
        running: parts::join([offers, stop.running]),
        notices: parts::join([
            stop.passed,
            markup::after_failure(state, &source.names, proposal, &card),
        ]),
        ballot: board::stop::around_ballot(state, proposal, source.member, ballot),
        proof: stop.proof,
        details: parts::join([stop.details, if_approved.changes]),
        system_link: markup::system_link(state, &proposal.content.action),
        signatures: server_signatures(source, proposal)?,
        ballots: ballots(source, proposal)?,
        reader: source.member,
    };

    let title = format!("{} {}", card.outline.verb.label(), card.outline.label.name);
    let twin = format!("/v1/proposals/{}", proposal.id);
    let content = PageContent::of(NavItem::Proposals, twin, decision::page(&card, &extras));
    Ok(PageContent { title, ..content }.with_own_title())
}

fn server_signatures(
    source: &PageSource<'_>,
    proposal: &ProposalState,
) -> Result<Markup, HttpError> {
    if !source.asker.client.is_own {
        return Ok(Markup::default());
    }
    let signatures = signing_log::about(&source.asker.service.dir, proposal.id)?;
    Ok(parts::join(signatures.iter().map(|signature| {
        let member = source.names.person(signature.member);
        markup::server_signature(&signature.person, &signature.action, &member, signature.at)
    })))
}

/// The warnings that only this installation knows.
fn local_warnings(source: &PageSource<'_>, proposal: &ProposalState) -> Warnings {
    let action = &proposal.content.action;
    let cluster = ClusterRole::of(&source.asker.service.node);
    let local = markup::LocalFacts {
        cluster_warning: match proposal.ended {
            None => cluster.cluster_warning(&source.state, action),
            Some(_) => None,
        },
        is_blocked: system_of(action).is_some_and(|subject| stop::is_blocked(source, subject)),
    };
    let mut warnings = markup::local_warnings(&source.state, &source.names, proposal, local);
    if let (Action::RemoveNode { node }, None) = (action, &proposal.ended) {
        warnings.append(departures::warnings(source, *node));
    }
    warnings
}

/// The warnings that the review page adds to a card.
fn warnings_in_list(source: &PageSource<'_>, proposal: &ProposalState) -> Warnings {
    let mut warnings = local_warnings(source, proposal);

    // Planning an approval for every card would be too slow. Only a revocation makes the plan depend on the reader.
    let subject = proposal.content.action.subject().unwrap_or_default();
    if source.state.proposals.has_revocation_proposal(&subject) {
        warnings.append(source.if_approved(proposal).warnings);
    }
    warnings
}

/// The state keeps only each member's last ballot, so earlier ones come from the entries.
fn ballots(source: &PageSource<'_>, proposal: &ProposalState) -> Result<Vec<Ballot>, HttpError> {
    let votes = proposal
        .electorate
        .values()
        .filter_map(|elector| elector.last_vote());
    let Some(last) = votes.map(|vote| vote.entry).max() else {
        return Ok(Vec::new());
    };

    let hash = proposal.hash.to_string();
    let last = last.min(proposal.entry + SEARCHED);
    let mut ballots = ballots_among(source, proposal.entry, last, |line| {
        line.contains(&hash[..16])
    })?;
    ballots.retain(|ballot| ballot.proposal == proposal.hash);
    Ok(ballots)
}

/// The recent ballots that give a reason. The state has only each member's last one on a proposal.
pub(super) fn ballots_with_reasons(source: &PageSource<'_>) -> Result<Vec<Ballot>, HttpError> {
    let last = source.view.head.seq;
    ballots_among(source, last.saturating_sub(SEARCHED).max(1), last, |line| {
        line.contains(r#""rationale":""#) && !line.contains(r#""rationale":"""#)
    })
}

/// The ballots in a range of entries. Decoding is slow, so `is_wanted` filters the raw lines first.
fn ballots_among(
    source: &PageSource<'_>,
    first: u64,
    last: u64,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Ballot>, HttpError> {
    let mut ballots = Vec::new();
    for raw in source.files.range(first, last)? {
        let raw = raw?;
        if str::from_utf8(&raw).is_ok_and(&is_wanted)
            && let Ok(line) = Line::decode(&raw)
            && let Ok(Event::VoteCast(signed)) = Entry::read(&line).map(|entry| entry.event)
        {
            ballots.push(signed.content().clone());
        }
    }
    Ok(ballots)
}

/// Everything that waits for the reader's vote, in the order of *Today*.
pub(super) fn review(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let (state, from) = (
        &source.state,
        parameters.take::<usize>("from")?.unwrap_or(0),
    );
    let member = source.require_member()?;

    let inquiry = (source.asker.service).inquiry(
        source.access(),
        Some(member),
        Vocabulary::Board(&source.names),
    );
    let status = Status::of(source, inquiry)?;
    let mut waiting = Vec::new();
    let mut stops = Vec::new();
    for list in status.agenda().lists() {
        for item in list.items {
            let Alert::Notice(notice) = item.alert else {
                continue;
            };
            if list.section == Section::YourVotes {
                waiting.extend(state.proposals.get(notice.proposal_id));
            } else if notice.stop.is_some() && notice.concerns(member) {
                stops.push(agenda::alarm(state, &source.names, notice));
            }
        }
    }

    let (mut cards, mut bytes, mut has_bulk) = (Vec::new(), 0, false);
    for proposal in waiting.iter().skip(from).take(REVIEWED) {
        let card = Card::of(state, &source.names, proposal, &source.visible_work())
            .with_status(source.unrecorded(proposal.id))
            .with_warnings(warnings_in_list(source, proposal))
            .read_by(Some(member));
        let markup = markup::review_card(&card);
        bytes += markup.0.len();
        if bytes > REVIEWED_BYTES && !cards.is_empty() {
            break;
        }
        has_bulk |= card.allows_bulk_approval();
        cards.push(markup);
    }

    let next = from.saturating_add(cards.len());
    let body = markup::review(
        &source.signing(),
        &stops,
        &cards,
        has_bulk,
        next,
        waiting.len(),
    );
    Ok(PageContent::titled(
        "Waiting for your vote",
        NavItem::Proposals,
        body,
    ))
}

/// The objections to open proposals that were recorded after entry `after`, keyed by proposal hash.
pub(super) async fn objections(asker: Asker, mut parameters: Parameters) -> Answer {
    let after: u64 = parameters.require("after")?;
    let (authorizer, dir) = (asker.service.authorizer().await?, asker.service.dir.clone());
    let found = asker.read(move || {
        let state = authorizer.state();
        let names = Invitations::new(&dir, state, authorizer.now()).names();
        let objections = state.proposals.open().filter_map(|proposal| {
            let found = card::objections_after(&names, proposal, after);
            (!found.is_empty()).then_some((proposal.hash, found))
        });
        let objections = BTreeMap::from_iter(objections);
        Ok(json!({"entries": authorizer.view().head.seq, "objections": objections}))
    });
    Ok(Json(found.await?))
}

/// If `to_owner` is set, marks an abstention's reason as a question for the use's owner.
pub(super) fn addressed(mut vote: VoteRequest, to_owner: bool) -> Result<VoteRequest, HttpError> {
    if to_owner {
        vote.rationale = addressed_to_owner(vote.decision, vote.rationale)
            .map_err(|problem| bad("rationale", problem))?;
    }
    Ok(vote)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PostedBallot {
    decision: Decision,
    #[serde(default)]
    rationale: Prose,
    to_owner: Option<String>,
}

impl PostedBallot {
    fn on(self, proposal: ProposalId) -> Result<Intent, HttpError> {
        let vote = VoteRequest {
            decision: self.decision,
            rationale: self.rationale,
        };
        let is_ticked = self.to_owner.as_deref() == Some("on");
        Ok(addressed(vote.with_plain_lines(), is_ticked)?.on(proposal))
    }
}

/// Has the server sign one vote.
pub(super) async fn sign_one(
    asker: Asker,
    Path(id): Path<String>,
    Form(ballot): Form<PostedBallot>,
) -> Result<Response, HttpError> {
    let id = named_proposal(&asker, &id).await?;
    if let Err(error) = sign(&asker, ballot.on(id)?).await {
        // A kept ballot on a stop counts already, and the vote's page says how far that has come.
        let report = asker.service.on_node(|node| node.report()).await;
        let is_pending =
            report.is_ok_and(|report| report.pending_stops.iter().any(|stop| stop.proposal == id));
        if error.code != codes::HOST_KEPT || !is_pending {
            return Err(error);
        }
    }
    Ok(login::see(&format!("/proposals/{id}")))
}

/// Has the server sign the votes from the review page. If one vote is refused, the others are still cast.
pub(super) async fn sign_several(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let ids = parameters
        .names()
        .filter_map(|name| name.strip_prefix("decision.")?.parse().ok());
    let ids: Vec<ProposalId> = ids.collect();
    let mut votes = Vec::new();
    for id in ids {
        let decision = parameters.require(&format!("decision.{id}"))?;
        let rationale = parameters
            .take(&format!("rationale.{id}"))?
            .unwrap_or_default();
        let ballot = PostedBallot {
            decision,
            rationale,
            to_owner: parameters.take(&format!("to_owner.{id}"))?,
        };
        votes.push(ballot.on(id)?);
    }

    let mut outcome = Ok(());
    for vote in votes {
        let cast = sign(&asker, vote).await;
        outcome = outcome.and(cast.map(drop));
    }
    outcome
        .map_err(|error| error.hint("the review page lists the votes that are still missing"))?;
    Ok(login::see("/proposals"))
}

pub(super) fn withdrawal(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.require_member()?;
    let proposal = find_proposal(&source.state, &parameters.require::<String>("id")?)?;
    let refusal = source
        .plan(&Intent::withdraw(proposal.id))
        .and_then(Result::err)
        .map(|error| super::planning::with_hint(&error));

    // A withdrawal stops no work.
    let card = Card::of(&source.state, &source.names, proposal, &LedgerOnly);
    let body = markup::withdrawal(&source.signing(), &card, refusal.as_deref());
    Ok(PageContent::titled(
        format!("Withdraw “{}”", card.heading),
        NavItem::Proposals,
        body,
    ))
}

/// Has the server sign a withdrawal.
pub(super) async fn sign_withdrawal(
    asker: Asker,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    let id = named_proposal(&asker, &id).await?;
    sign(&asker, Intent::withdraw(id)).await?;
    Ok(login::see(&LinkStyle::Paths.proposal(id)))
}
