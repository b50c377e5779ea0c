//! Views with the fields that the first release had.
//!
//! `althing_legacy::with_old_fields` adds the same fields to what the command line prints.

use schemars::JsonSchema;
use serde::Serialize;

use althing::model_files::ProposedFiles;
use althing::plan::outcome::ProposalOutcome;
use althing::{Decision, NodeId, Scope, Subject, Timestamp};
use althing_views::View;
use althing_views::authorizations::{GrantList, ListedGrant};
use althing_views::model::system_uses::Use;
use althing_views::nodes::{NodeList, NodeView};
use althing_views::proposals::ProposalView;

/// A current or former member.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Node")]
pub(crate) struct Member {
    #[serde(flatten)]
    view: NodeView,
    /// The same as `id`.
    did: NodeId,
    /// `active` or `removed`.
    status: &'static str,
}

impl View for Member {
    const SCHEMA: &'static str = NodeView::SCHEMA;
}

impl From<NodeView> for Member {
    fn from(view: NodeView) -> Self {
        Self {
            did: view.node.id,
            status: view.left_at.map_or("active", |_| "removed"),
            view,
        }
    }
}

/// All members.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "NodeList")]
pub(crate) struct Members {
    /// The members, in order of admission.
    nodes: Vec<Member>,
    /// The former members, in order of admission.
    former: Vec<Member>,
    /// The weight of all members.
    total_weight: u64,
    /// Warnings about the group's weights and policy.
    remarks: Vec<String>,
}

impl View for Members {
    const SCHEMA: &'static str = NodeList::SCHEMA;
}

impl From<NodeList> for Members {
    fn from(list: NodeList) -> Self {
        let NodeList {
            nodes,
            former,
            total_weight,
            remarks,
        } = list;
        Self {
            nodes: nodes.into_iter().map(Member::from).collect(),
            former: former.into_iter().map(Member::from).collect(),
            total_weight,
            remarks,
        }
    }
}

/// All grants that were ever given.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "AuthorizationList")]
pub(crate) struct Grants {
    /// The time that the list is for.
    at: Timestamp,
    /// The grants, in order of issue.
    authorizations: Vec<Authorization>,
    /// The uses that the grants belong to.
    uses: Vec<Use>,
}

/// One grant.
#[derive(Serialize, JsonSchema)]
struct Authorization {
    #[serde(flatten)]
    listed: ListedGrant,
    /// The same as in `terms`.
    subject: Subject,
    /// The same as in `terms`; empty if the grant has no limits.
    scope: Scope,
    /// The same as in `terms`.
    not_before: Option<Timestamp>,
}

impl View for Grants {
    const SCHEMA: &'static str = GrantList::SCHEMA;
}

impl From<GrantList> for Grants {
    fn from(list: GrantList) -> Self {
        let authorizations = list.authorizations.into_iter().map(|listed| Authorization {
            subject: listed.grant.terms.subject.clone(),
            scope: listed.grant.terms.scope.clone(),
            not_before: listed.grant.terms.not_before,
            listed,
        });
        Self {
            at: list.at,
            authorizations: authorizations.collect(),
            uses: list.uses,
        }
    }
}

/// One proposal with its terms, requirements, votes and model files.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Proposal")]
pub(crate) struct ProposalDetails {
    #[serde(flatten)]
    view: ProposalView,
    #[serde(flatten)]
    files: ProposedFiles,
    /// What has become of it.
    outcome: ProposalOutcome,
    /// The votes that were cast before the vote ended.
    ballots: Vec<CastBallot>,
}

/// A vote that a member has cast.
#[derive(Serialize, JsonSchema)]
struct CastBallot {
    /// The member's id.
    voter: NodeId,
    /// The member's name.
    name: String,
    /// Its weight at the opening.
    weight: u64,
    /// Its latest vote.
    decision: Option<Decision>,
    /// Its reason, in its own words.
    rationale: Option<String>,
    /// The entry that recorded the vote.
    seq: u64,
}

impl View for ProposalDetails {
    const SCHEMA: &'static str = ProposalView::SCHEMA;
}

impl ProposalDetails {
    pub(crate) fn of(view: ProposalView, files: ProposedFiles, outcome: ProposalOutcome) -> Self {
        // The first release took no ballots after the decision.
        let end = view.ended.as_ref().and_then(|ended| ended.seq);
        let ballots = view.votes.iter().filter_map(|vote| {
            Some(CastBallot {
                seq: vote.seq.filter(|seq| end.is_none_or(|end| *seq <= end))?,
                voter: vote.voter.id,
                name: vote.voter.name.clone(),
                weight: vote.weight,
                decision: vote.decision,
                rationale: vote.rationale.clone(),
            })
        });
        Self {
            ballots: ballots.collect(),
            view,
            files,
            outcome,
        }
    }
}
