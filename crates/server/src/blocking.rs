//! Runs work that waits for the disk or the network, on a thread of its own.
//!
//! Tokio compiles its task machinery again for each type of closure and of result. Here both are boxed, so the whole
//! server shares one copy.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::task::{JoinHandle, spawn_blocking};

use crate::error::HttpError;
use althing::ledger::Cancellation;

type AnyResult = Box<dyn Any + Send>;

/// The result of work that has started. Dropping it does not cancel the work.
pub(crate) struct Blocking<T> {
    task: JoinHandle<AnyResult>,
    result: PhantomData<fn() -> T>,
}

/// Starts `work`. Awaiting it fails only if the work has panicked.
pub(crate) fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Blocking<T> {
    let work: Box<dyn FnOnce() -> AnyResult + Send> = Box::new(|| Box::new(work()));
    Blocking {
        task: spawn_blocking(work),
        result: PhantomData,
    }
}

impl<T: 'static> Future for Blocking<T> {
    type Output = Result<T, HttpError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let Poll::Ready(outcome) = Pin::new(&mut self.task).poll(context) else {
            return Poll::Pending;
        };
        Poll::Ready(match outcome.map(AnyResult::downcast) {
            Ok(Ok(result)) => Ok(*result),
            Ok(Err(_)) => Err(failed(&"the task's result has another type")),
            Err(error) => Err(failed(&error)),
        })
    }
}

fn failed(cause: &dyn std::fmt::Display) -> HttpError {
    HttpError::internal("server.panic", cause)
}

/// Awaits `work`, and cancels it if the caller is dropped first. That happens to a handler when its client disconnects.
pub(crate) async fn cancel_if_dropped<T: 'static>(
    cancellation: &Cancellation,
    work: Blocking<T>,
) -> Result<T, HttpError> {
    let mut guard = CancelOnDrop(Some(cancellation));
    let outcome = work.await;
    guard.0 = None;
    outcome
}

struct CancelOnDrop<'a>(Option<&'a Cancellation>);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(cancellation) = self.0 {
            cancellation.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn work_is_cancelled_only_if_nobody_waits_for_it() {
        let cancellation = Cancellation::default();
        cancel_if_dropped(&cancellation, blocking(|| ()))
            .await
            .unwrap();
        assert!(cancellation.check().is_ok());

        let (_finish, finished) = channel::<()>();
        let unfinished = cancel_if_dropped(&cancellation, blocking(move || finished.recv()));
        assert!(unfinished.now_or_never().is_none());
        assert!(cancellation.check().is_err());
    }
}
