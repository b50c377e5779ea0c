//! Each route's class, and each class's own part of the server's capacity.
//!
//! A request only ever waits for requests of its own class. So no number of pages, reports or downloads delays a check,
//! a stop or a replica.

use super::shares::FairShares;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RouteClass {
    /// Checks, leases, blocks, statements and replication: everything that a stop travels through.
    Enforcement,
    /// Metrics and the stream of events.
    Monitoring,
    /// Logs and traces that are being recorded.
    Recording,
    /// What a member needs to log in, propose, vote and stop.
    Voting,
    /// Other pages and queries.
    Reading,
    /// Work that grows with the whole history.
    Scanning,
    /// The report, which verifies all records on all cores.
    Reporting,
}

/// The class of every route. A replay for `at`, and the list of all proposals, count as `Scanning` on any route.
const ROUTES: [(RouteClass, &[&str]); 7] = [
    (
        RouteClass::Enforcement,
        &[
            "/v1/check",
            "/v1/gate",
            "/v1/leases",
            "/v1/stops",
            "/v1/entries",
            "/v1/statements",
            "/v1/blocks",
            "/v1/blocks/remove",
            "/v1/candidacy",
            "/v1/checkpoint",
            "/v1/checkpoints",
            "/v1/cluster",
            "/v1/confirmations",
            "/v1/instance",
            "/v1/peers/exchange",
            "/v1/peers/news",
            "/v1/proofs/consistency",
            "/v1/removal",
            "/v1/restore",
            "/v1/session",
            "/.well-known/althing",
            "/healthz",
            "/readyz",
        ],
    ),
    (RouteClass::Monitoring, &["/metrics", "/v1/events"]),
    (RouteClass::Recording, &["/v1/records/{what}", "/v1/traces"]),
    (
        RouteClass::Voting,
        &[
            "/v1/preview",
            "/v1/proposal-requests",
            "/v1/proposals/{id}",
            "/v1/proposals/{id}/votes",
            "/v1/proposals/{id}/withdraw",
            "/v1/state-records",
            "/hosting",
            "/hosting/key",
            "/hosting/sign",
            "/hosting/stand",
            "/login",
            "/login/challenge",
            "/login/key",
            "/login/passkey",
            "/logout",
            "/objections",
            "/passkeys",
            "/plan",
            "/proposals/{id}",
            "/proposals/{id}/again",
            "/proposals/{id}/withdraw",
            "/propose",
            "/propose/preview",
            "/review",
            "/stop",
            "/stop/block",
            "/stop/outcome",
            "/stop/unblock",
        ],
    ),
    (
        RouteClass::Reading,
        &[
            "/v1/evidence",
            "/v1/evidence/{seq}",
            "/v1/log",
            "/v1/log/{seq}",
            "/v1/nodes",
            "/v1/nodes/{id}",
            "/v1/policy",
            "/v1/proofs/inclusion",
            "/v1/proposals",
            "/v1/segments",
            "/v1/segments/{name}",
            "/v1/status",
            "/v1/why",
            "/",
            "/assets/{version}/icon.svg",
            "/assets/{version}/page.css",
            "/assets/{version}/page.js",
            "/authorizations",
            "/authorizations/address",
            "/calendar.ics",
            "/drafts/import",
            "/drafts/proposal",
            "/drafts/{id}",
            "/drafts/{id}/discard",
            "/drafts/{id}/proposals",
            "/evidence",
            "/feed.atom",
            "/inventory/addresses",
            "/inventory/import",
            "/inventory/proposals",
            "/inventory/upload",
            "/invitations",
            "/invitations/cancel",
            "/invitations/confirm",
            "/join/{secret}",
            "/join/{secret}/passkey",
            "/mail",
            "/nodes",
            "/openapi.json",
            "/proposals",
            "/proposals/{id}/switched-off",
            "/request/{secret}",
            "/requests",
            "/requests/{id}/forget",
            "/requests/{id}/revoke",
            "/search",
            "/secretaries/dismiss",
            "/secretaries/keep",
            "/timeline",
            "/uses.csv",
            "/verify",
        ],
    ),
    (
        RouteClass::Scanning,
        &[
            "/v1/authorizations",
            "/v1/ledger",
            "/v1/receipts",
            "/decisions.csv",
            "/grants.csv",
            "/inventory.csv",
            "/ledger.zip",
            "/proposals/{id}/receipt",
        ],
    ),
    (RouteClass::Reporting, &["/report", "/report.html"]),
];

impl RouteClass {
    /// The class of a route, by the pattern that the router has matched.
    pub(crate) fn of(route: &str) -> Option<Self> {
        let (class, _) = ROUTES.iter().find(|(_, paths)| paths.contains(&route))?;
        Some(*class)
    }
}

/// What the requests of one class share.
pub(crate) struct Capacity {
    /// Requests that read files or compute.
    pub(crate) work: FairShares,
    /// Long polls, event streams and file streams.
    pub(crate) streams: FairShares,
    /// The bytes of request bodies and long responses in flight.
    pub(crate) bytes: FairShares,
}

impl Capacity {
    fn new(requests: usize, mebibytes: usize) -> Self {
        Self {
            work: FairShares::new(requests),
            streams: FairShares::new(256),
            bytes: FairShares::new(mebibytes << 20),
        }
    }
}

/// The capacity of every class.
pub(crate) struct Capacities {
    enforcement: Capacity,
    monitoring: Capacity,
    recording: Capacity,
    voting: Capacity,
    reading: Capacity,
    scanning: Capacity,
    reporting: Capacity,
}

impl Capacities {
    pub(crate) fn new() -> Self {
        Self {
            enforcement: Capacity::new(8, 64),
            monitoring: Capacity::new(4, 8),
            recording: Capacity::new(8, 64),
            voting: Capacity::new(4, 16),
            reading: Capacity::new(4, 32),
            scanning: Capacity::new(2, 64),
            reporting: Capacity::new(1, 64),
        }
    }

    pub(crate) const fn of(&self, class: RouteClass) -> &Capacity {
        match class {
            RouteClass::Enforcement => &self.enforcement,
            RouteClass::Monitoring => &self.monitoring,
            RouteClass::Recording => &self.recording,
            RouteClass::Voting => &self.voting,
            RouteClass::Reading => &self.reading,
            RouteClass::Scanning => &self.scanning,
            RouteClass::Reporting => &self.reporting,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;
    use crate::api::endpoints::endpoints;

    #[test]
    fn every_route_has_exactly_one_class() {
        // Axum can't list a router's paths, so those of the pages are taken from the source.
        let (_, pages) = include_str!("../pages/mod.rs")
            .split_once("pub(crate) fn router")
            .unwrap();
        let mut routes = BTreeSet::from_iter(endpoints().iter().map(|endpoint| endpoint.path));
        for call in pages.split(".route(").skip(1) {
            routes.insert(call.split('"').nth(1).unwrap());
        }

        let mut classified = Vec::from_iter(ROUTES.iter().flat_map(|(_, paths)| *paths).copied());
        classified.sort_unstable();
        assert_eq!(classified, Vec::from_iter(routes));
    }

    #[tokio::test]
    async fn readers_who_take_all_that_they_can_leave_room_for_a_stop() {
        let capacities = Capacities::new();
        let take = async |route, client: usize| {
            let work = &capacities.of(RouteClass::of(route).unwrap()).work;
            work.take(&client.to_string().into(), 1, Duration::ZERO)
                .await
        };

        let mut taken = Vec::new();
        for route in ["/report", "/ledger.zip", "/authorizations", "/v1/status"] {
            while let Some(place) = take(route, taken.len()).await {
                taken.push(place);
            }
        }
        for route in ["/v1/check", "/v1/stops", "/v1/entries", "/metrics", "/stop"] {
            assert!(take(route, 0).await.is_some(), "{route}");
        }
    }
}
