//! Keeps this installation's list of the grants that it uses up to date.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::service::Service;
use crate::tasks::health::repeat;
use althing_hosting::NodeError;
use althing_hosting::internal::UseLists;

const INTERVAL: Duration = Duration::from_secs(10);

/// Shares the use or, without that option, takes back what an earlier server has shared.
pub(crate) async fn run(service: Arc<Service>) {
    let mut due = Instant::now();
    let mut is_withdrawn = false;
    let mut reported_problem = None;
    repeat(move || {
        if is_withdrawn || Instant::now() < due {
            return;
        }
        due = Instant::now() + INTERVAL;

        let outcome = if service.shares_use {
            share(&service)
        } else {
            let outcome = UseLists::of(&service.node).withdraw();
            is_withdrawn = outcome.is_ok();
            outcome
        };
        let problem = outcome.err().map(|error| error.to_string());
        if problem != reported_problem
            && let Some(error) = &problem
        {
            tracing::warn!(error, "the list of the grants in use was not updated");
        }
        reported_problem = problem;
    })
    .await;
}

fn share(service: &Service) -> Result<(), NodeError> {
    let authorizer = service.ledger.authorizer()?;
    UseLists::of(&service.node).share(service.situation(&authorizer).local_use())
}
