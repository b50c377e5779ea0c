//! Answers to forms that change something and have a result to show.
//!
//! A browser that gets a page in answer to a POST sends the form again at every reload. So it is redirected instead, and
//! the result waits here for the page that it goes to. The result can't travel in the URL, because it may be a secret link.

use std::collections::VecDeque;
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::response::Response;
use parking_lot::{Mutex, MutexGuard};

use super::{PageContent, PageSource, bare, login, render, wants_html, with_source};
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted};
use crate::service::Asker;
use althing::ledger::clock::system_time;
use althing::{Seconds, Timestamp};
use althing_views::pages::{Markup, links};

/// The parameter with which a page asks for a form's result.
pub(super) const RESULT: &str = "done";
const KEPT_FOR: Seconds = Seconds::HOUR;
const MOST_KEPT: usize = 256;

pub(super) enum Reply {
    /// The form has changed something. `result` says what, at the top of the page at `path`.
    Changed { path: &'static str, result: Markup },
    /// The form has changed nothing, so it is safe to send it again.
    Unchanged(PageContent),
}

pub(super) type HandleForm = fn(&PageSource<'_>, &mut Parameters) -> Result<Reply, HttpError>;

struct KeptResult {
    id: String,
    client: Arc<str>,
    until: Timestamp,
    result: Markup,
}

/// The latest results, the oldest first.
#[derive(Default)]
pub(crate) struct FormResults(Mutex<VecDeque<KeptResult>>);

impl FormResults {
    /// Returns the id under which this client finds the result.
    fn keep(&self, client: &Arc<str>, result: Markup) -> String {
        let id = uuid::Uuid::new_v4().simple().to_string();
        let mut kept = self.current();
        if kept.len() >= MOST_KEPT {
            kept.pop_front();
        }
        kept.push_back(KeptResult {
            id: id.clone(),
            client: Arc::clone(client),
            until: system_time().saturating_add(KEPT_FOR),
            result,
        });
        id
    }

    pub(super) fn find(&self, client: &str, id: &str) -> Option<Markup> {
        let kept = self.current();
        let found = kept
            .iter()
            .find(|it| it.id == id && *it.client == *client)?;
        Some(found.result.clone())
    }

    fn current(&self) -> MutexGuard<'_, VecDeque<KeptResult>> {
        let mut kept = self.0.lock();
        let now = system_time();
        kept.retain(|it| now < it.until);
        kept
    }
}

pub(super) async fn answer(
    asker: Asker,
    headers: HeaderMap,
    Posted(mut parameters): Posted,
    handle: HandleForm,
) -> Result<Response, HttpError> {
    with_source(asker, move |source| {
        let reply = handle(source, &mut parameters)?;
        parameters.end()?;

        Ok(match reply {
            Reply::Unchanged(content) => render(source, content, None),
            // Only a browser reloads. A script gets the result at once.
            Reply::Changed { result, .. } if !wants_html(&headers) => bare("Done", &result),
            Reply::Changed { path, result } => {
                let asker = source.asker;
                let id = asker.service.form_results.keep(&asker.client.id, result);
                login::see(&links::query(path, [(RESULT, id)]))
            }
        })
    })
    .await
}
