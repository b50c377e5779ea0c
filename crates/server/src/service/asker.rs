//! An authorized request: who has sent it, and what it may take of the server's capacity.

use std::io;
use std::sync::Arc;

use axum::extract::{FromRequestParts, MatchedPath};
use axum::http::request::Parts;
use uuid::Uuid;

use super::Service;
use crate::auth::access::Client;
use crate::blocking::{blocking, cancel_if_dropped};
use crate::codes;
use crate::error::HttpError;
use crate::http::classes::{Capacity, RouteClass};
use crate::http::shares::{FairShares, ShareGuard};
use althing::authorization::Authorizer;
use althing::ledger::Cancellation;
use althing::records::UseCounts;
use althing_app::Access;
use althing_hosting::internal::{EnforcementPoints, OpenLease, ReplicaId};

/// An authorized request: the service, and the client that is calling it.
#[derive(Clone)]
pub(crate) struct Asker {
    pub(crate) service: Arc<Service>,
    pub(crate) client: Client,
    /// Cancelled if the client leaves during a [`read`](Self::read). Long work checks it, and a write never does.
    pub(crate) cancellation: Cancellation,
    class: RouteClass,
}

impl FromRequestParts<Arc<Service>> for Asker {
    type Rejection = HttpError;

    async fn from_request_parts(
        parts: &mut Parts,
        service: &Arc<Service>,
    ) -> Result<Self, HttpError> {
        // Fail closed if a route lacks a class, or the middleware that identifies the client.
        let route = parts.extensions.get::<MatchedPath>();
        let class = route.and_then(|route| RouteClass::of(route.as_str()));
        let (Some(client), Some(class)) = (parts.extensions.get::<Client>(), class) else {
            return Err(HttpError::internal("access.unasked", "nobody asked"));
        };
        Ok(Self {
            service: Arc::clone(service),
            client: client.clone(),
            cancellation: Cancellation::default(),
            class,
        })
    }
}

impl Asker {
    /// Runs file reads or CPU-bound work on a blocking thread, once the client's share of its class has a free place.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
    ) -> Result<T, HttpError> {
        let place = self.turn(&self.capacity().work, 1).await?;
        cancel_if_dropped(&self.cancellation, blocking(holding(place, work))).await?
    }

    /// The same request, for a part that reads the whole history although its route usually doesn't.
    pub(crate) fn scanning(&self) -> Self {
        Self {
            class: RouteClass::Scanning,
            ..self.clone()
        }
    }

    fn capacity(&self) -> &Capacity {
        self.service.capacities.of(self.class)
    }

    /// The member's recent use; `None` if the client may not see the member's records. This blocks on disk I/O.
    pub(crate) fn uses(&self, authorizer: &Authorizer) -> Option<io::Result<Arc<UseCounts>>> {
        self.client.is_own.then(|| self.service.uses(authorizer))
    }

    /// The open leases of the enforcement points. They name machines, so other members get an empty list. This blocks
    /// on disk I/O.
    pub(crate) fn leases(&self) -> Result<Vec<OpenLease>, HttpError> {
        self.leases_where(|_| true)
    }

    /// Those of the [`leases`](Self::leases) whose whole ids `is_meant` accepts.
    pub(crate) fn leases_where(
        &self,
        is_meant: impl Fn(Uuid) -> bool,
    ) -> Result<Vec<OpenLease>, HttpError> {
        if !self.client.is_own {
            return Ok(Vec::new());
        }
        Ok(EnforcementPoints::of(&self.service.node).leases_where(is_meant)?)
    }

    pub(crate) const fn access(&self) -> Access {
        if self.client.is_own {
            Access::Own
        } else {
            Access::Foreign
        }
    }

    /// The replica that sent this request, if the client is a member or has a token.
    pub(crate) fn replica(&self) -> Option<ReplicaId> {
        Some(match self.token().ok()? {
            Some(token) => ReplicaId::Token {
                id: token.id.to_string(),
                name: token.name.to_string(),
            },
            None => ReplicaId::Member(self.client.id.parse().ok()?),
        })
    }

    /// Reserves a slot for a stream.
    pub(crate) async fn stream(&self) -> Result<ShareGuard, HttpError> {
        self.turn(&self.capacity().streams, 1).await
    }

    /// Reserves `bytes` of the transfer budget. Hold the guard while the bytes are received or sent.
    pub(crate) async fn room(&self, bytes: usize) -> Result<ShareGuard, HttpError> {
        self.turn(&self.capacity().bytes, bytes).await
    }

    async fn turn(&self, shares: &FairShares, count: usize) -> Result<ShareGuard, HttpError> {
        let patience = self.service.patience;
        let place = shares.take(&self.client.id, count, patience).await;
        place.ok_or_else(|| {
            let seconds = patience.as_secs();
            let message = format!("the server is overloaded: the request waited {seconds} s");
            HttpError::busy(codes::LIMIT_TURN, message)
                .hint("try again later; requests of this kind take turns, among all clients")
        })
    }
}

/// Holds the client's place until `work` has ended, so that cancelled work still counts until it has noticed.
fn holding<T>(place: ShareGuard, work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    move || {
        let _place = place;
        work()
    }
}
