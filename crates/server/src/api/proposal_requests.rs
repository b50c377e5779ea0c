//! Proposes a grant for a pipeline, whose token can't vote or read the ledger.

use std::collections::BTreeSet;

use axum::http::StatusCode;
use serde::Serialize;
use tokio::task::block_in_place;

use crate::api::shown::Shown;
use crate::api::submit::log_signature;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::Asker;
use althing::internal::citations::Citation;
use althing::internal::outcome::ProposalOutcome;
use althing::internal::renewal::RenewalError;
use althing::internal::request::{GrantRequest, RequestError, Requester, Resolution};
use althing::{Digest, GrantId, ProposalId};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_hosting::internal::Plans;
use althing_views::View;
use althing_views::wording::renewals::default_title;

/// The proposal that a request has opened, or that it repeats.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct RequestedProposal {
    /// The proposal.
    proposal_id: ProposalId,
    /// What has become of it.
    outcome: ProposalOutcome,
    /// A digest in `keep` that never had a grant with these limits. The new proposal then replaces nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown_keep: Option<Digest>,
    /// The grants that the new proposal does not retire, although `keep` would, because a member reports using them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(default)]
    spared: Vec<SparedGrant>,
    /// True if the request repeats a proposal that lacks some of its citations. They are not added.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(default)]
    lacks_citations: bool,
}

/// A version that stays approved. A pipeline is no member, so it does not learn who uses it.
#[derive(Serialize, schemars::JsonSchema)]
struct SparedGrant {
    /// The grant.
    grant_id: GrantId,
    /// The digests of its files.
    files: Vec<Digest>,
}

impl View for RequestedProposal {
    const SCHEMA: &'static str = "althing.proposal-request/1";
}

pub(crate) async fn request(
    asker: Asker,
    body: RequestBody,
) -> Result<Shown<RequestedProposal>, HttpError> {
    let (token, binding) = asker.require_proposer()?;
    let request: GrantRequest = body.parse()?;
    let service = &asker.service;
    let signer = service.signer()?;
    let plans = Plans::of(&service.node);
    // This comes before the lock, so that no stop waits behind a request to a silent host.
    block_in_place(|| plans.catch_up())?;

    let mut key = signer.lock().await;
    service.follow_rotation(&mut key).await?;
    block_in_place(|| {
        let now = service.ledger.now();
        let mut state = plans.known_votes(now)?;
        state.now = state.now.max(now);
        let member = key.member(&state)?;
        asker.require_member(member, &state)?;

        let requester = Requester {
            token_name: &token.name,
            subjects: binding.proposes(),
            member,
        };
        let authorizer = service.ledger.authorizer()?;
        let situation = service.situation(&authorizer).with_shared_use();
        let is_in_use = |grant| !situation.users_of(grant, Access::Member).is_empty();
        let (proposal_id, unknown_keep, spared) =
            match request.resolve(&state, &requester, is_in_use, default_title)? {
                Resolution::Repeats(id) => {
                    plans.resend_proposals(&[id])?;
                    (id, None, BTreeSet::new())
                }
                Resolution::Propose {
                    draft,
                    unknown_keep,
                    spared,
                } => {
                    let id =
                        plans.propose_only(&key, *draft, |it| log_signature(&asker, member, it))?;
                    (id, unknown_keep, spared)
                }
            };
        let earlier = state.proposals.get(proposal_id);
        let outcome = match earlier {
            Some(earlier) => ProposalOutcome::of(&state, earlier, now),
            None => ProposalOutcome::Waiting,
        };
        Ok(Shown::of(&RequestedProposal {
            proposal_id,
            outcome,
            unknown_keep,
            spared: Vec::from_iter(spared.into_iter().map(|it| report_spared(&situation, it))),
            lacks_citations: earlier.is_some_and(|vote| {
                Citation::any_missing(&request.citations, &vote.content.parameters)
            }),
        }))
    })
}

/// Logs who uses a spared grant, and returns what the pipeline may know of it.
fn report_spared(situation: &Situation<'_>, grant_id: GrantId) -> SparedGrant {
    let state = &situation.state;
    let users = situation.users_of(grant_id, Access::Member).into_iter();
    let members = Vec::from_iter(users.map(|claim| state.members.name_of(claim.member)));
    let members = members.join(", ");
    tracing::info!(grant = %grant_id, members, "a release spares a version that is in use");

    let grant = state.grants.get(grant_id);
    let digests = grant
        .iter()
        .flat_map(|it| it.terms.scope.artifact_digests());
    let files = digests.filter_map(|digest| digest.parse().ok()).collect();
    SparedGrant { grant_id, files }
}

impl From<RequestError> for HttpError {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Forbidden(_) => Self::new(StatusCode::FORBIDDEN, "access.subject", error)
                .hint("`althing token list` on the server shows the token's subjects"),
            RequestError::Budget => Self::conflict("member.reserve", error)
                .hint("try again after midnight UTC, or have a member propose it"),
            RequestError::Renewal(RenewalError::NoGrant | RenewalError::ParentEnded(_)) => Self::not_found("grant.unknown", error)
                .hint("check --where first; if it is right, ask for a new grant with `authorize-model` or `authorize-agent`"),
            RequestError::Renewal(RenewalError::SeveralGrants(ref ids)) => {
                let ids = Vec::from_iter(ids.iter().map(ToString::to_string)).join(", ");
                Self::conflict("grant.ambiguous", format!("{error}: {ids}"))
                    .hint("choose one with --where KEY=VALUE. If they are for the same environment, release with `authorize-model --keep` instead, or have members revoke one: `althing propose revoke-model NAME --grant ID --title TEXT`")
            }
            RequestError::Renewal(RenewalError::Scope(_)) | RequestError::Malformed(_) => {
                Self::bad_request(codes::BODY_MALFORMED, error)
            }
        }
    }
}
