//! Serving HTTP: sockets, TLS, connection limits, each client's share, parameters and the router.
//!
//! The router joins `auth`, `api` and `pages`. Limits and logging are applied here, so that no handler can forget them.

pub(crate) mod classes;
pub(crate) mod connections;
pub(crate) mod listen;
pub(crate) mod methods;
pub(crate) mod observe;
pub(crate) mod parameters;
pub(crate) mod public_url;
pub(crate) mod routes;
pub(crate) mod shares;
pub(crate) mod slow_bodies;
pub(crate) mod tls;
