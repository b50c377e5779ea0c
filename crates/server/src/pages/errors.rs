//! Errors as pages, for people with a browser. Programs get the same errors as JSON.

use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;

use super::{Board, login, named, wants_html};
use crate::codes;
use crate::error::HttpError;
use althing_views::pages::ProblemPage;

/// Renders an error as a page if the client accepts HTML.
pub(super) async fn as_pages(State(board): State<Board>, request: Request, next: Next) -> Response {
    if !wants_html(request.headers()) {
        return next.run(request).await;
    }
    let is_read = request.method() == Method::GET;
    let path = request.uri().path_and_query().map(ToString::to_string);
    let response = next.run(request).await;
    let Some(problem) = HttpError::of(&response) else {
        return response;
    };

    let path = path.unwrap_or_default();
    let page = page(&board, &problem, login::path_of(&path), is_read);
    let (mut parts, body) = page.into_parts();
    parts.status = problem.status;
    if let Some(wait) = response.headers().get(header::RETRY_AFTER) {
        parts.headers.insert(header::RETRY_AFTER, wait.clone());
    }
    parts.extensions.insert(problem);
    Response::from_parts(parts, body)
}

/// As [`as_pages`], for the files that pages link to. Programs fetch those too, and some accept HTML by default.
pub(crate) async fn of_downloads(board: State<Board>, request: Request, next: Next) -> Response {
    let mode = request.headers().get("sec-fetch-mode");
    if mode.is_none_or(|mode| mode != "navigate") {
        return next.run(request).await;
    }
    super::secured(as_pages(board, request, next).await)
}

fn page(board: &Board, problem: &HttpError, path: &str, is_read: bool) -> Response {
    if problem.status == StatusCode::UNAUTHORIZED || problem.code == codes::ACCESS_SCOPE {
        let words = match problem.code {
            codes::ACCESS_TOKEN_MISSING => None,
            codes::ACCESS_TOKEN_INVALID => Some("This token is unknown, revoked or expired."),
            _ => Some(problem.detail.as_str()),
        };
        return login::page(board, words, path);
    }

    let (detail, hint) = match plain_words(problem.code) {
        Some(words) => (words, None),
        None => (problem.detail.as_str(), problem.hint_for_people()),
    };
    // Offer a retry link only for a GET request, because posting a form again could sign a statement twice.
    let may_pass =
        problem.status.is_server_error() || problem.status == StatusCode::TOO_MANY_REQUESTS;
    let mut page = ProblemPage::new(problem.status.as_u16(), problem.code, detail, hint);
    if is_read && may_pass {
        page = page.with_retry(path);
    }
    named(board, page.title(), &page.body())
}

/// Plain wording for the error page, in place of a technical message about routes, methods or request bodies.
fn plain_words(code: &str) -> Option<&'static str> {
    Some(match code {
        codes::REQUEST_UNKNOWN_PATH => {
            "There is no page at this address. Check that you copied the whole link."
        }
        codes::REQUEST_METHOD => {
            "This address can't be opened in this way. Use the links and buttons of the pages."
        }
        codes::REQUEST_MALFORMED | codes::BODY_MALFORMED | codes::BODY_TYPE => {
            "The server could not read what your browser sent. Go back, reload the page and try again."
        }
        codes::BODY_TOO_LONG => {
            "Go back and shorten the text. Link to long documents instead of pasting them."
        }
        codes::BODY_SLOW | codes::BODY_INCOMPLETE => {
            "Only a part of the form arrived. Check your connection and send it again."
        }
        codes::LIMIT_TURN => "The server is busy. Wait a moment before you try again.",
        _ => return None,
    })
}
