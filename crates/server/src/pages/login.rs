//! Logging in with a token, and logging out.
//!
//! The cookie does not contain the token. It holds the token's id and an expiry, authenticated with a key that the
//! service generates at startup. It has the token's permissions while the token is valid, until the logout and for at most a
//! day. Writes are accepted only from the service's own pages.

use std::sync::{Arc, OnceLock};

use aws_lc_rs::error::Unspecified;
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use axum::Form;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;

use super::key_login::CHALLENGE_PREFIX;
use super::spent::SpentValues;
use super::{Board, named};
use crate::auth::access::{TokenScope, require, token_of};
use crate::auth::tokens::ApiToken;
use crate::error::HttpError;
use crate::service::Service;
use althing::ledger::clock::system_time;
use althing::values::time::Seconds;
use althing::{Digest, Timestamp};
use althing_views::pages;

/// The maximum lifetime of a login.
const LASTS: Seconds = Seconds::DAY;

/// Issues and verifies the login cookies of one service.
pub(crate) struct LoginCookies {
    key: hmac::Key,
    is_secure: bool,
    path: String,
    pub(super) spent: SpentValues,
    pub(super) passkey_salt: OnceLock<String>,
}

impl LoginCookies {
    /// With `is_secure`, browsers send the cookie only over TLS. The cookie's path is `prefix`, so services under
    /// different paths of one host have separate cookies.
    pub(crate) fn new(is_secure: bool, prefix: &str) -> Result<Self, Unspecified> {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())?;
        let path = format!("{prefix}/");
        Ok(Self {
            key,
            is_secure,
            path,
            spent: SpentValues::default(),
            passkey_salt: OnceLock::new(),
        })
    }

    /// The `Set-Cookie` value that logs in the holder of `token` until `end`.
    fn give(&self, token: &ApiToken, end: Timestamp) -> String {
        self.header(&self.sign(&token.id, end))
    }

    /// The `Set-Cookie` value for a session that has no token.
    pub(super) fn log_in(&self, id: &str) -> String {
        self.header(&self.sign(id, system_time().saturating_add(LASTS)))
    }

    /// Returns `ID.EXPIRY.TAG`, where the HMAC tag prevents forgery.
    pub(crate) fn sign(&self, id: &str, end: Timestamp) -> String {
        let text = format!("{id}.{}", end.as_micros());
        let tag = hmac::sign(&self.key, text.as_bytes());
        format!("{text}.{}", base16ct::lower::encode_string(tag.as_ref()))
    }

    /// Verifies a value that `sign` made, and returns its id and expiry. Returns `None` if it is invalid, spent or
    /// expired.
    pub(crate) fn open(&self, value: &str, now: Timestamp) -> Option<(String, Timestamp)> {
        let (text, tag) = value.rsplit_once('.')?;
        let (id, end) = text.split_once('.')?;
        let end = Timestamp::from_micros(end.parse().ok()?)?;
        let tag: Digest = tag.parse().ok()?;
        hmac::verify(&self.key, text.as_bytes(), tag.as_bytes()).ok()?;
        self.is_current(id, end, now).then(|| (id.to_owned(), end))
    }

    /// Whether a value with this id and expiry still counts.
    pub(crate) fn is_current(&self, id: &str, end: Timestamp, now: Timestamp) -> bool {
        now < end && !self.spent.contains(id, end)
    }

    /// Ends the login in the request's cookie, also for anyone who has a copy. A new login does this too, because the
    /// next logout would not reach the cookie that it replaces.
    pub(super) fn end_login(&self, headers: &HeaderMap) {
        let now = system_time();
        // Anyone can get a challenge, and could fill the memory by sending challenges as cookies.
        if let Some((id, end)) = self.read(headers, now)
            && !id.starts_with(CHALLENGE_PREFIX)
        {
            self.spent.spend(id, end, now);
        }
    }

    /// The `Set-Cookie` value that stores `value`, or deletes the cookie if `value` is empty.
    fn header(&self, value: &str) -> String {
        let secure = if self.is_secure { "; Secure" } else { "" };
        let age = if value.is_empty() { "; Max-Age=0" } else { "" };
        // With `SameSite=Lax`, a user who follows a link from webmail is still logged in. Writes are accepted only from
        // our own pages.
        format!(
            "{}={value}; Path={}; HttpOnly; SameSite=Lax{age}{secure}",
            self.name(),
            self.path
        )
    }

    /// The cookie's name. Browsers accept a `__Secure-` cookie only over TLS. `__Host-` also ties it to this exact
    /// host, but requires the path `/`.
    fn name(&self) -> &'static str {
        match (self.is_secure, self.path.as_str()) {
            (false, _) => "althing",
            (true, "/") => "__Host-althing",
            (true, _) => "__Secure-althing",
        }
    }

    /// The id and expiry in the request's login cookie; `None` if the cookie is missing, forged or has ended.
    pub(crate) fn read(&self, headers: &HeaderMap, now: Timestamp) -> Option<(String, Timestamp)> {
        let cookies = headers.get_all(header::COOKIE).iter();
        let cookies = cookies.filter_map(|cookies| cookies.to_str().ok());
        let mut pairs = cookies
            .flat_map(|cookies| cookies.split(';'))
            .filter_map(|cookie| cookie.trim().split_once('='));
        let (_, value) = pairs.find(|(name, _)| *name == self.name())?;
        self.open(value, now)
    }
}

/// A token, and the path to redirect to after the login.
#[derive(Deserialize)]
pub(super) struct LoginForm {
    #[serde(default)]
    token: String,
    #[serde(default)]
    to: String,
}

/// Shows the login page.
pub(super) async fn form(
    State(service): State<Arc<Service>>,
    Query(aim): Query<LoginForm>,
) -> Response {
    page(&Board::Founded(service), None, path_of(&aim.to))
}

pub(super) fn page(board: &Board, problem: Option<&str>, to: &str) -> Response {
    let body = pages::login_to(board.name().as_deref(), problem, to);
    named(board, "Log in", &body)
}

/// Exchanges a token for a login cookie.
pub(super) async fn enter(
    State(service): State<Arc<Service>>,
    headers: HeaderMap,
    Form(entered): Form<LoginForm>,
) -> Result<Response, HttpError> {
    let token = token_of(&service, &entered.token)?;
    require(&token, TokenScope::Read)?;
    service.cookies.end_login(&headers);
    let cookie = service
        .cookies
        .give(&token, system_time().saturating_add(LASTS));
    Ok(([(header::SET_COOKIE, cookie)], see(path_of(&entered.to))).into_response())
}

/// Ends the login, and deletes the browser's cookie.
pub(super) async fn leave(State(service): State<Arc<Service>>, headers: HeaderMap) -> Response {
    service.cookies.end_login(&headers);
    (
        [(header::SET_COOKIE, service.cookies.header(""))],
        see("/login"),
    )
        .into_response()
}

pub(super) fn see(path: &str) -> Response {
    (StatusCode::SEE_OTHER, [(header::LOCATION, path.to_owned())]).into_response()
}

/// Returns `to` if it is a local path other than a login or logout page, and `/` otherwise. This prevents open
/// redirects.
pub(super) fn path_of(to: &str) -> &str {
    let is_plain = to
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    let is_path = to.starts_with('/') && !to.starts_with("//") && !to.starts_with("/log");
    if is_plain && is_path { to } else { "/" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_led_elsewhere() {
        for (to, expected) in [
            ("/timeline?before=7", "/timeline?before=7"),
            ("", "/"),
            ("timeline", "/"),
            ("//evil.example", "/"),
            ("/\\evil.example", "/"),
            ("https://evil.example", "/"),
            ("/a\r\nset-cookie: x=y", "/"),
            ("/login?to=/", "/"),
            ("/logout", "/"),
        ] {
            assert_eq!(path_of(to), expected, "{to}");
        }
    }

    #[test]
    fn a_cookie_names_its_token_until_its_end_and_nobody_can_make_one() {
        let token = ApiToken {
            id: "1f3c9a02".to_owned(),
            name: "a".parse().unwrap(),
            scopes: vec![TokenScope::Read],
            sha256: Digest::ZERO,
            created_at: system_time(),
            expires_at: None,
        };
        let at = |micros| Timestamp::from_micros(micros).unwrap();
        let (here, elsewhere) = (
            LoginCookies::new(false, "").unwrap(),
            LoginCookies::new(false, "").unwrap(),
        );
        let header = here.give(&token, at(9));
        let cookie = header.split(';').next().unwrap();
        let later = cookie.replace(".9.", ".90.");
        let other = cookie.replace("1f", "2f");
        let among = format!("x=y; {cookie}; z=");
        for (cookies, sent, now, expected) in [
            (&here, cookie, 8, true),
            (&here, among.as_str(), 8, true),
            (&here, cookie, 9, false),
            (&here, later.as_str(), 8, false),
            (&here, other.as_str(), 8, false),
            (&here, "althing=", 8, false),
            (&elsewhere, cookie, 8, false),
        ] {
            let headers = HeaderMap::from_iter([(header::COOKIE, sent.parse().unwrap())]);
            let found = cookies.read(&headers, at(now));
            assert_eq!(found.is_some(), expected, "{sent} {now}");
        }
        assert!(
            LoginCookies::new(true, "")
                .unwrap()
                .give(&token, at(9))
                .contains("; Secure")
        );
    }
}
