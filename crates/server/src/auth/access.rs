//! Token scopes and access control.

mod bindings;
mod people;
mod proxy;

use std::convert::Infallible;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::Route;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::{Either, ready};
use serde::{Deserialize, Serialize};
use tower::Service as _;

use crate::auth::tokens::{ApiToken, TokenFile};
use crate::codes;
use crate::error::HttpError;
use crate::service::Service;
use althing::ledger::clock::system_time;
use althing::{Digest, Timestamp};

pub(crate) use people::{KeySession, MachineSession, Person};
pub use proxy::{ProxyLogin, ProxyRule};

/// A permission that a token grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TokenScope {
    /// Checking whether a subject may act.
    Check,
    /// Reading everything, including checks.
    Read,
    /// Submitting signed statements, and recording the state for receipts.
    Submit,
    /// Checking, and recording what models and agents did.
    // The token files of the first release have the other name.
    #[serde(alias = "predict")]
    Record,
    /// Having the server's member propose, vote and withdraw. It includes reading, so that clients can see what they
    /// sign.
    Sign,
    /// Reading, and having the server's member propose, approve or reject a freeze or a revocation. A token holds it in
    /// its [binding](crate::tokens::TokenBinding::scopes_of).
    #[serde(skip_deserializing)]
    Stop,
}

impl TokenScope {
    /// All scopes.
    pub const ALL: [Self; 6] = [
        Self::Check,
        Self::Read,
        Self::Submit,
        Self::Record,
        Self::Sign,
        Self::Stop,
    ];

    /// Its name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Read => "read",
            Self::Submit => "submit",
            Self::Record => "record",
            Self::Sign => "sign",
            Self::Stop => "stop",
        }
    }

    /// Returns whether it lets a client have the server sign.
    #[must_use]
    pub const fn signs(self) -> bool {
        matches!(self, Self::Sign | Self::Stop)
    }

    /// The scope to name when a route's is missing. A route that takes `stop` needs `sign` for anything but a stop.
    pub(crate) const fn to_ask_for(self) -> Self {
        match self {
            Self::Stop => Self::Sign,
            other => other,
        }
    }

    fn opens(self, wanted: Self) -> bool {
        let sees = matches!(wanted, Self::Check | Self::Read);
        self == wanted
            || (self.signs() && (sees || wanted == Self::Stop))
            || (matches!(self, Self::Read | Self::Record) && wanted == Self::Check)
    }
}

impl fmt::Display for TokenScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for TokenScope {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|scope| scope.name() == text);
        found.ok_or("expected check, read, submit, record, sign or stop")
    }
}

/// What clients may do without a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessMode {
    /// Anyone may read, and submit signed statements. Having the server sign still needs a token.
    Open,
    /// Clients need a token or a login.
    Tokens,
}

impl AccessMode {
    /// Returns whether a scope is open without a token. Records are the member's own account of what happened, so only
    /// its own machine may add to them.
    const fn admits(self, scope: TokenScope, is_own_machine: bool) -> bool {
        match (self, scope) {
            (Self::Tokens, _) | (_, TokenScope::Sign | TokenScope::Stop) => false,
            (Self::Open, TokenScope::Record) => is_own_machine,
            (Self::Open, _) => true,
        }
    }
}

/// A connection's address, and the client id that it counts as: the IPv4 address, or the IPv6 /64 network.
#[derive(Debug, Clone)]
pub(crate) struct PeerAddress(pub(crate) SocketAddr, pub(crate) Arc<str>);

/// The sender of a request.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    /// Identifies the client for its share of the server's capacity, for example by token id or by address.
    pub(crate) id: Arc<str>,
    /// The token's id.
    token: Option<String>,
    /// The id and the expiry in the cookie, if somebody logged in with a browser.
    pub(crate) login: Option<(String, Timestamp)>,
    /// True if the client may have the server sign for its member.
    pub(crate) may_sign: bool,
    /// True if the client may have the server sign stops, and perhaps nothing else.
    pub(crate) may_stop: bool,
    /// True if the client may see the member's own records, for example because it has a token or is on the same
    /// machine.
    pub(crate) is_own: bool,
    pub(crate) person: Person,
}

impl ApiToken {
    fn opens(&self, scope: TokenScope) -> bool {
        self.scopes.iter().any(|it| it.opens(scope))
    }
}

impl Client {
    /// Fails if the client's token, key or login has ended since the request began. Streams and long polls call this.
    pub(crate) fn check_again(&self, service: &Service) -> Result<(), HttpError> {
        if self.person.has_lost_key(service) {
            return Err(invalid());
        }
        if let Some((id, end)) = &self.login
            && !service.cookies.is_current(id, *end, system_time())
        {
            return Err(invalid());
        }
        if let Some(id) = &self.token {
            find(service, |it| it.id == *id)?.ok_or_else(invalid)?;
        }
        Ok(())
    }
}

/// The valid token that matches: the owner's, or a stored one.
fn find(
    service: &Service,
    is_wanted: impl Fn(&ApiToken) -> bool,
) -> Result<Option<ApiToken>, HttpError> {
    if let Some(owner) = &service.owner_token
        && is_wanted(owner)
    {
        return Ok(Some(owner.clone()));
    }
    let found = service.tokens.find(is_wanted);
    found.map_err(|error| HttpError::internal(error.code(), error))
}

fn expired(tokens: &TokenFile, secret: &str) -> Option<ApiToken> {
    let hash = Digest::of(secret.trim().as_bytes());
    tokens.list().ok()?.into_iter().find(|it| it.sha256 == hash)
}

/// As [`token_of`], and notes the use, even of an expired token. A person's login is not noted: no work depends on it.
fn token_of_client(service: &Service, secret: &str) -> Result<ApiToken, HttpError> {
    let found = token_of(service, secret);
    let known = match &found {
        Ok(token) => Some(token.clone()),
        Err(_) => expired(&service.tokens, secret),
    };
    if let Some(token) = known {
        service.token_uses.note(&token, system_time());
    }
    found
}

/// Looks up a valid token by its secret.
pub(crate) fn token_of(service: &Service, secret: &str) -> Result<ApiToken, HttpError> {
    let tokens = &service.tokens;
    let hash = Digest::of(secret.trim().as_bytes());
    find(service, |it| it.sha256 == hash)?.ok_or_else(|| {
        let mut error = invalid();
        if expired(tokens, secret).is_some() {
            error.detail = "the token has expired".to_owned();
        }
        error
    })
}

fn invalid() -> HttpError {
    let message = "the token is unknown, revoked or expired, or is not a bearer token";
    HttpError::new(
        StatusCode::UNAUTHORIZED,
        codes::ACCESS_TOKEN_INVALID,
        message,
    )
}

fn missing(service: &Service, scope: TokenScope) -> HttpError {
    // The owner's token file is gone by now, and a 401 would keep its clients from waiting for the next server.
    if *service.ending.borrow() {
        return HttpError::busy("server.ending", "the server is shutting down");
    }

    let scope = scope.to_ask_for();
    let message = format!("expected a bearer token with the scope {scope}");
    let hint = match scope {
        TokenScope::Check | TokenScope::Record => {
            "the operator can create one with `althing token create NAME --scope record`, or `--scope check` if \
             nothing is recorded; Python and `althing` read it from ALTHING_TOKEN"
                .to_owned()
        }
        _ => format!("the operator can create one with `althing token create NAME --scope {scope}`"),
    };
    HttpError::new(
        StatusCode::UNAUTHORIZED,
        codes::ACCESS_TOKEN_MISSING,
        message,
    )
    .hint(hint)
}

/// Fails unless the token grants the scope.
pub(crate) fn require(token: &ApiToken, scope: TokenScope) -> Result<(), HttpError> {
    if token.opens(scope) {
        return Ok(());
    }
    let found: Vec<&str> = token.scopes.iter().map(|scope| scope.name()).collect();
    let found = found.join(", ");
    let scope = scope.to_ask_for();
    let message = format!("expected a token with the scope {scope}, found one with {found}");
    Err(HttpError::new(
        StatusCode::FORBIDDEN,
        codes::ACCESS_SCOPE,
        message,
    ))
}

/// Middleware that passes a request on only if its client has the scope.
pub(crate) fn pass(
    service: &Service,
    scope: TokenScope,
    mut request: Request,
    next: &mut Route,
) -> impl Future<Output = Result<Response, Infallible>> + use<> {
    match client(service, scope, &request) {
        Ok(client) => {
            request.extensions_mut().insert(client);
            Either::Left(next.call(request))
        }
        Err(error) => Either::Right(ready(Ok(error.into_response()))),
    }
}

pub(crate) fn client(
    service: &Service,
    scope: TokenScope,
    request: &Request,
) -> Result<Client, HttpError> {
    let headers = request.headers();
    let is_reading = [Method::GET, Method::HEAD].contains(request.method());

    if let Some(session) = machine_session(service, headers)
        && [TokenScope::Check, TokenScope::Read, TokenScope::Submit].contains(&scope)
    {
        return Ok(Client {
            id: session.member.to_string().into(),
            token: None,
            login: None,
            may_sign: false,
            may_stop: false,
            is_own: false,
            person: Person::machine(session),
        });
    }

    let given = match headers.get(header::AUTHORIZATION) {
        Some(given) => Some((
            token_of_client(service, &secret(given, is_reading)?)?,
            Timestamp::MAX,
        )),
        // A cookie counts for a write only if our own page sent it, which prevents cross-site request forgery. Where
        // the scope is open anyway, a login that lacks it is ignored.
        None if is_reading || is_from_own_page(headers) => {
            let login = login(service, headers)?;
            let is_open = service.access.admits(scope, true);
            login.filter(|(token, _)| !is_open || token.opens(scope))
        }
        None => None,
    };

    if let Some((mut token, end)) = given {
        // A check must not wait for a second file.
        if scope != TokenScope::Check {
            bindings::add_bound_scopes(service, &mut token);
        }
        require(&token, scope)?;
        let span = tracing::Span::current();
        // Recorded as strings, so that the log escapes them.
        span.record("client", token.name.as_str());
        span.record("token", token.id.as_str());
        return Ok(Client {
            id: token.id.as_str().into(),
            login: (end < Timestamp::MAX).then(|| (token.id.clone(), end)),
            may_sign: bindings::may_sign(service, &token, TokenScope::Sign),
            may_stop: bindings::may_sign(service, &token, TokenScope::Stop),
            is_own: true,
            person: Person::named(token.name.as_str()),
            token: Some(token.id),
        });
    }

    let peer = request.extensions().get::<PeerAddress>();
    let address = peer.map(|PeerAddress(address, _)| address.ip().to_canonical());
    let is_own = address.is_some_and(|it| it.is_loopback());
    if (is_reading || is_from_own_page(headers))
        && let Some(client) = people::client(service, scope, headers, is_own)?
    {
        return Ok(client);
    }

    if !service.access.admits(scope, is_own) {
        if scope == TokenScope::Check && !*service.ending.borrow() {
            service.tokenless.note(service, request, address);
        }
        return Err(missing(service, scope));
    }

    check_host(headers, address)?;
    // Previews are forms that our own pages post.
    if !(is_reading || scope == TokenScope::Read && is_from_own_page(headers)) {
        check_type(headers)?;
    }

    Ok(Client {
        id: peer.map_or_else(Arc::default, |PeerAddress(_, owner)| Arc::clone(owner)),
        token: None,
        login: None,
        may_sign: false,
        may_stop: false,
        is_own,
        person: Person::default(),
    })
}

/// The session of a member's machine, if its key is still current.
fn machine_session(service: &Service, headers: &HeaderMap) -> Option<MachineSession> {
    let secret = secret(headers.get(header::AUTHORIZATION)?, false).ok()?;
    let (id, _) = service.cookies.open(&secret, system_time())?;
    let session = MachineSession::parse(&id)?;
    if !service.ledger.is_current() {
        // Another process may just have replaced the key. If the ledger can't be read, the last view decides, so that
        // replicas still learn of pending stops.
        let _ = service.blocking_view();
    }
    (!Person::machine(session).has_lost_key(service)).then_some(session)
}

/// Extracts the token from an `Authorization` header. Feed readers and calendars send it as a Basic password. That is
/// accepted only for reads, because browsers also attach passwords to requests that other sites trigger.
fn secret(given: &HeaderValue, is_reading: bool) -> Result<String, HttpError> {
    let text = given.to_str().map_err(|_| invalid())?;
    let (scheme, secret) = text.split_once(' ').ok_or_else(invalid)?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Ok(secret.to_owned());
    }
    let is_basic = is_reading && scheme.eq_ignore_ascii_case("basic");
    let pair = BASE64.decode(secret.trim()).ok().filter(|_| is_basic);
    let pair = pair.and_then(|pair| String::from_utf8(pair).ok());
    let password = pair.and_then(|pair| Some(pair.split_once(':')?.1.to_owned()));
    password.ok_or_else(invalid)
}

fn login(
    service: &Service,
    headers: &HeaderMap,
) -> Result<Option<(ApiToken, Timestamp)>, HttpError> {
    let Some((id, end)) = service.cookies.read(headers, system_time()) else {
        return Ok(None);
    };
    let token = find(service, |it| it.id == id)?;
    Ok(token.map(|token| (token, end)))
}

/// Returns whether the request comes from one of this server's pages. Browsers set these headers, and pages can't forge
/// them.
fn is_from_own_page(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).and_then(|it| it.to_str().ok());
    let origin = text("origin").and_then(|it| it.split_once("://"));
    match text("sec-fetch-site") {
        Some(site) => site == "same-origin",
        // Browsers omit `Sec-Fetch-Site` for servers without TLS.
        None => origin.is_some_and(|(_, origin)| text("host") == Some(origin)),
    }
}

/// Prevents DNS rebinding, in which a web page points its own domain at this machine so that the browser treats both as
/// one site. A request over loopback must therefore name `localhost` or an IP address as its host.
pub(super) fn check_host(headers: &HeaderMap, peer: Option<IpAddr>) -> Result<(), HttpError> {
    let host = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok());
    let host = host.unwrap_or_default();
    let name = host.split(':').next().unwrap_or_default();
    let is_own = name.eq_ignore_ascii_case("localhost")
        || host.parse::<SocketAddr>().is_ok()
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    if is_own || !peer.is_some_and(|peer| peer.is_loopback()) {
        return Ok(());
    }
    let message = "without a token, expected the host localhost or an address";
    let status = StatusCode::MISDIRECTED_REQUEST;
    Err(HttpError::new(status, "access.host", message)
        .hint("behind a proxy, send a token, and leave out --access open"))
}

/// Accepts only content types that a web page can't send to another origin without a CORS preflight.
fn check_type(headers: &HeaderMap) -> Result<(), HttpError> {
    let given = headers
        .get(header::CONTENT_TYPE)
        .and_then(|it| it.to_str().ok());
    let essence = given
        .and_then(|it| it.split(';').next())
        .unwrap_or_default();

    let types = [
        "application/json",
        "application/x-ndjson",
        "application/jsonl",
        "application/gzip",
        "application/x-protobuf",
        "text/csv",
        "text/tab-separated-values",
    ];
    if types.contains(&essence.trim().to_ascii_lowercase().as_str()) {
        return Ok(());
    }

    let found = given.unwrap_or("none");
    let message =
        format!("without a token, expected the content type application/json, found {found}");
    Err(HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        codes::BODY_TYPE,
        message,
    ))
}

/// The client id for an address. An IPv6 user controls a whole /64 network, so all of its addresses count as one
/// client.
pub(crate) fn block(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => {
            let [a, b, c, d, ..] = address.segments();
            format!("{a:x}:{b:x}:{c:x}:{d:x}::/64")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_access_lets_no_stranger_record() {
        use TokenScope::{Check, Read, Record, Submit};
        for (mode, is_own, expected) in [
            (AccessMode::Open, true, &[Check, Read, Submit, Record][..]),
            (AccessMode::Open, false, &[Check, Read, Submit]),
            (AccessMode::Tokens, true, &[]),
        ] {
            let open = TokenScope::ALL
                .into_iter()
                .filter(|it| mode.admits(*it, is_own));
            assert_eq!(open.collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn an_owner_of_many_addresses_is_one_client_and_others_are_not() {
        for (address, expected) in [
            ("192.0.2.7", "192.0.2.7"),
            // As a socket for both sees it.
            ("::ffff:192.0.2.7", "192.0.2.7"),
            ("2001:db8:1:2:3::4", "2001:db8:1:2::/64"),
            ("2001:db8:1:2:9::9", "2001:db8:1:2::/64"),
            ("::1", "0:0:0:0::/64"),
        ] {
            assert_eq!(block(address.parse().unwrap()), expected);
        }
    }
}
