//! Axum's `get` and `post`, for handlers whose type is erased first.
//!
//! Axum compiles its routing services again for each type of handler, and the server has more than a hundred.

use std::pin::Pin;
use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{self, MethodRouter};

/// The future that Axum returns for a handler function.
pub(crate) type Responding = Pin<Box<dyn Future<Output = Response> + Send>>;

#[derive(Clone)]
struct AnyHandler<S>(Arc<dyn Fn(Request, S) -> Responding + Send + Sync>);

impl<S> AnyHandler<S> {
    fn of<T>(handler: impl Handler<T, S, Future = Responding>) -> Self {
        Self(Arc::new(move |request, state| {
            handler.clone().call(request, state)
        }))
    }
}

impl<S: Clone + 'static> Handler<(), S> for AnyHandler<S> {
    type Future = Responding;

    fn call(self, request: Request, state: S) -> Responding {
        (self.0)(request, state)
    }
}

pub(crate) fn get<T, S: Clone + Send + Sync + 'static>(
    handler: impl Handler<T, S, Future = Responding>,
) -> MethodRouter<S> {
    routing::get(AnyHandler::of(handler))
}

pub(crate) fn post<T, S: Clone + Send + Sync + 'static>(
    handler: impl Handler<T, S, Future = Responding>,
) -> MethodRouter<S> {
    routing::post(AnyHandler::of(handler))
}
