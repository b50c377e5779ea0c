//! The time limit for request bodies. It is part of the body, so it holds however a route reads that body.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::Route;
use futures_util::TryFutureExt as _;
use hyper::body::{Frame, SizeHint};
use tokio::time::{Sleep, sleep};
use tower::Service as _;

use crate::http::parameters::too_slow;

#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("expected the whole body within {} s", .0.as_secs())]
pub(crate) struct BodyTimeout(Duration);

/// Middleware that fails a request whose body takes longer than `time_limit` to arrive.
pub(crate) fn limit(
    time_limit: Duration,
    request: Request,
    next: &mut Route,
) -> impl Future<Output = Result<Response, Infallible>> + use<> {
    let timed_out = Arc::new(OnceLock::new());
    let request = request.map(|body| {
        Body::new(TimedBody {
            body,
            time_limit,
            timer: None,
            timed_out: Arc::clone(&timed_out),
        })
    });

    next.call(request)
        .map_ok(move |response| match timed_out.get() {
            // Axum's extractors report every failed read as a malformed request, which a client would not repeat.
            Some(timeout) if response.status() == StatusCode::BAD_REQUEST => {
                too_slow(*timeout).into_response()
            }
            _ => response,
        })
}

struct TimedBody {
    body: Body,
    time_limit: Duration,
    /// Starts at the first wait for the client, so that time in the server's own queues does not count.
    timer: Option<Pin<Box<Sleep>>>,
    timed_out: Arc<OnceLock<BodyTimeout>>,
}

impl HttpBody for TimedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if frame.is_ready() {
            return frame.map_err(axum::Error::into_inner);
        }

        let time_limit = self.time_limit;
        let timer = self
            .timer
            .get_or_insert_with(|| Box::pin(sleep(time_limit)));
        ready!(timer.as_mut().poll(context));
        let timeout = *self.timed_out.get_or_init(|| BodyTimeout(time_limit));
        Poll::Ready(Some(Err(timeout.into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
