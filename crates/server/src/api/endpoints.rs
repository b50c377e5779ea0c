//! The table of routes, with the parameters, body and handler of each. The handler's return type describes the response.

use crate::api::description::{Endpoint, get, post};
use crate::api::events;
use crate::api::feeds;
use crate::api::files;
use crate::api::group;
use crate::api::history;
use crate::api::hosting;
use crate::api::proofs;
use crate::api::proposal_requests;
use crate::api::records;
use crate::api::schemas::{inline, of, one_or_list};
use crate::api::stored::{self, StoredEntry};
use crate::api::submit;
use crate::auth::access::TokenScope::{Check, Read, Record, Sign, Stop, Submit};
use crate::http::routes;
use althing::internal::request::GrantRequest;
use althing::ledger::signing::ProposalDraft;
use althing::rules::statements::HostElection;
use althing::{Command, Signed};
use althing_hosting::{HostLogin, RestoredEntries};

/// All routes except the HTML pages.
pub(crate) fn endpoints() -> Vec<Endpoint> {
    let all = [
        questions(),
        vec![crate::api::gate::endpoint()],
        crate::api::blocks::endpoints(),
        proposals(),
        group(),
        history(),
        following(),
        crate::api::peers::endpoints(),
        crate::api::leases::endpoints(),
        proofs(),
        service(),
    ];
    all.into_iter().flatten().collect()
}

/// The most used routes: checks, records and the status.
fn questions() -> Vec<Endpoint> {
    vec![
        get("checkAuthorization", "/v1/check", group::check, Check)
            .says("Whether a subject may act. A denial is also a 200, so read `allowed`; 503 means unavailable")
            .takes("subject! kind delegations context* files at as_known_at"),
        post("recordUse", records::ROUTE, records::record, Record)
            .says("Records a log of what a model or agent did: JSON Lines, JSON, CSV or text, optionally gzipped")
            .takes("what mapping subject subjects* context* about input* model model_version person request time tool drop* keep* \
                    context_field* where* format encoding preset timezone time_format erasable lenient")
            .accepts(records::log_schema),
        records::traces::endpoint(),
        get("explainAuthorization", "/v1/why", group::why, Read)
            .says("A check, with the grants, freezes and votes that explain its answer")
            .takes("subject! kind delegations context* at as_known_at"),
        get("getStatus", "/v1/status", group::status, Read)
            .says("Proposals awaiting a member's vote, and votes that ended after a given entry")
            .takes("node after at as_known_at"),
    ]
}

/// The group's state, now or in the past.
fn group() -> Vec<Endpoint> {
    let routes = [
        get("getLedger", "/v1/ledger", group::ledger, Read).says("The whole state, and its hash"),
        get("getPolicy", "/v1/policy", group::policy, Read).says("The policy in force"),
        get("listMembers", "/v1/nodes", group::nodes, Read)
            .says("The members, with warnings about how the weight is distributed"),
        get("getMember", "/v1/nodes/{id}", group::node, Read)
            .says("One member")
            .takes("id"),
        get(
            "listGrants",
            "/v1/authorizations",
            group::authorizations,
            Read,
        )
        .says("All grants that were ever given"),
        get("listEvidence", "/v1/evidence", group::evidence_list, Read)
            .says("All evidence of equivocation"),
        get("getEvidence", "/v1/evidence/{seq}", group::evidence, Read)
            .says("One equivocation, with both statements")
            .takes("seq"),
    ];
    routes
        .map(|endpoint| endpoint.takes("at as_known_at"))
        .into()
}

/// Proposals, and the statements that open them, vote on them and withdraw them.
fn proposals() -> Vec<Endpoint> {
    let changes = [
        post("submitStatements", "/v1/statements", submit::submit, Submit)
            .says("Adds to the ledger a signed statement, such as `{\"vote\": {…}}`, or a list of them")
            .accepts(one_or_list::<Command>),
        post("openProposal", "/v1/proposals", submit::propose, Stop)
            .says("Signs a proposal for the service's member, and opens it")
            .accepts(of::<ProposalDraft>),
        post("requestProposal", "/v1/proposal-requests", proposal_requests::request, Check)
            .says("Proposes a grant without voting, or finds the proposal that it repeats. Needs a token from `--propose`")
            .accepts(of::<GrantRequest>),
        post("castVote", "/v1/proposals/{id}/votes", submit::vote, Stop)
            .says("Signs a vote for the service's member, and casts it")
            .takes("id")
            .accepts(of::<submit::VoteRequest>),
        post(
            "withdrawProposal",
            "/v1/proposals/{id}/withdraw",
            submit::withdraw,
            Sign,
        )
        .says("Withdraws a proposal of the server's member")
        .takes("id"),
    ];

    let mut routes = vec![
        get("listProposals", "/v1/proposals", group::proposals, Read)
            .says("All proposals")
            .takes("status at as_known_at"),
        get("getProposal", "/v1/proposals/{id}", group::proposal, Read)
            .says("One proposal with its votes and unmet requirements")
            .takes("id at as_known_at"),
        post("previewAction", "/v1/preview", submit::preview, Read)
            .says("Previews an action's effect and voting requirements, without signing")
            .accepts(of::<ProposalDraft>),
    ];
    routes.extend(changes);
    routes
}

/// The history, and the ledger's files.
fn history() -> Vec<Endpoint> {
    vec![
        get("listEntries", "/v1/log", history::list, Read)
            .says("A page of the history, from entry `first` to `last`; `head` is the latest entry")
            .takes("after before limit operation* proposal actor since until"),
        get("getEntry", "/v1/log/{seq}", history::one, Read)
            .says("One entry, exactly as stored")
            .takes("seq")
            .gives(inline::<StoredEntry>),
        get("followEntries", "/v1/events", events::follow, Read)
            .says("Entries as they are added: server-sent events. Resume with the last id as `Last-Event-ID`")
            .takes("after")
            .gives_text("text/event-stream"),
        get("listSegments", "/v1/segments", files::list, Read)
            .says("The ledger's files, to mirror them"),
        get("getSegment", "/v1/segments/{name}", files::bytes, Read)
            .says("The bytes of a file; with `Range: bytes=N-` those from byte N on")
            .takes("name")
            .gives_text("application/jsonl"),
    ]
}

/// Routes for replication, cluster status and failover.
fn following() -> Vec<Endpoint> {
    vec![
        get("getLines", "/v1/entries", hosting::entries, Read)
            .says("The lines after an entry, in whole batches")
            .takes("after wait")
            .gives_text("application/jsonl"),
        get("getCheckpoint", "/v1/checkpoint", hosting::checkpoint, Read)
            .says("The ledger's head, signed by the host within the last minute, and by others")
            .takes("member seen")
            .gives_text("text/plain; charset=utf-8"),
        post("signCheckpoint", "/v1/checkpoint", hosting::cosign, Submit)
            .says("Adds signatures of members to the head")
            .takes("member")
            .accepts(inline::<hosting::CosignRequest>)
            .gives_text("text/plain; charset=utf-8"),
        post("logIn", "/v1/session", hosting::log_in, None)
            .says("Logs in a member's machine with a statement under `althing/login/v1`")
            .accepts(inline::<Signed<HostLogin>>),
        post(
            "getLinesUntilRemoval",
            "/v1/removal",
            hosting::removal,
            None,
        )
        .says("The lines after an entry, up to the one that removed the member or replaced the key that signed this login")
        .takes("after")
        .accepts(inline::<Signed<HostLogin>>)
        .gives_text("application/jsonl"),
        post("restoreEntries", "/v1/restore", hosting::restore, Read)
            .says("Returns entries that the host signed and lost; it verifies its own signature")
            .accepts(inline::<RestoredEntries>),
        get("getInstance", "/v1/instance", hosting::instance, Read)
            .says("The random id of this server process"),
        get("getCluster", "/v1/cluster", hosting::cluster, Read)
            .says("The status of this server's cluster node; 404 if it has none"),
        get("getCandidacy", "/v1/candidacy", hosting::candidacy, Read)
            .says("The failover that this member is collecting signatures for"),
        post("signCandidacy", "/v1/candidacy", hosting::elect, Submit)
            .says("Submits signatures for the failover, which takes effect with more than half of the weight")
            .accepts(of::<HostElection>),
        get(
            "getPublishedCheckpoint",
            "/.well-known/althing",
            hosting::checkpoint,
            None,
        )
        .says("The latest checkpoint, without a token, for detecting a split view")
        .gives_text("text/plain; charset=utf-8"),
    ]
}

/// Proofs for clients that don't trust the server.
fn proofs() -> Vec<Endpoint> {
    vec![
        post(
            "recordState",
            "/v1/state-records",
            proofs::record_state,
            Submit,
        )
        .says("A checkpoint that ends in a state entry, for members to sign for receipts")
        .gives_text("text/plain; charset=utf-8"),
        post("makeReceipt", "/v1/receipts", proofs::receipt, Read)
            .says("A receipt for a grant, based on a signed checkpoint that ends in a state entry")
            .accepts(inline::<proofs::ReceiptRequest>)
            .gives(stored::receipt),
        get(
            "listKeptCheckpoints",
            "/v1/checkpoints",
            proofs::kept_checkpoints,
            Read,
        )
        .says("The checkpoints that were cosigned after changes of members, for receipts"),
        get(
            "proveInclusion",
            "/v1/proofs/inclusion",
            proofs::inclusion,
            Read,
        )
        .says("Proof that an entry is in the ledger's tree")
        .takes("entry! size"),
        get(
            "proveConsistency",
            "/v1/proofs/consistency",
            proofs::consistency,
            Read,
        )
        .says("A consistency proof between two tree sizes")
        .takes("from! size"),
    ]
}

/// Feeds, CSV exports, health checks, metrics and the OpenAPI document.
fn service() -> Vec<Endpoint> {
    vec![
        get("getFeed", "/feed.atom", feeds::feed, Read)
            .says("Pending items and recent decisions, for feed readers")
            .gives_text(feeds::ATOM),
        get("getCalendar", "/calendar.ics", feeds::calendar, Read)
            .says("Deadlines and expiry dates, for calendars")
            .gives_text(feeds::CALENDAR),
        get("getGrants", "/grants.csv", feeds::grants, Read)
            .says("All grants, as CSV")
            .takes("at as_known_at")
            .gives_text(feeds::CSV),
        get(
            "getDecisionsTable",
            "/decisions.csv",
            feeds::decisions,
            Read,
        )
        .says("One row for each proposal, as CSV")
        .takes("status")
        .gives_text(feeds::CSV),
        get("getInventory", "/inventory.csv", feeds::inventory, Read)
            .says("One row for each model or agent, as CSV")
            .takes("lapsed by words kind status risk sort")
            .gives_text(feeds::CSV),
        get("getUses", "/uses.csv", feeds::uses, Read)
            .says("What the member used by day, and whether the group had allowed it")
            .gives_text(feeds::CSV),
        get("isAlive", "/healthz", routes::alive, None)
            .says("Liveness: whether the process is running"),
        get("isReady", "/readyz", routes::ready, None)
            .says("Readiness: whether this server should receive traffic")
            .gives(inline::<routes::Readiness>),
        get("describeService", "/openapi.json", routes::openapi, None).says("This description"),
        get("getMetrics", "/metrics", routes::metrics, Read)
            .says("Metrics in the Prometheus format")
            .gives_text(routes::METRICS),
    ]
}
