//! The server's public address. Behind a proxy it may have another host name and a path.

use std::str::FromStr;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderValue, Uri, header};
use axum::response::Response;
use hyper::Request;
use hyper::body::Incoming;
use tower::Service as _;

/// An address such as `https://council.example/althing`, without a trailing slash.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PublicUrl {
    url: String,
    /// The URL's path, such as `/althing`, or empty.
    pub(crate) prefix: String,
}

impl FromStr for PublicUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected an address such as https://council.example/althing";
        let text = text.trim_end_matches('/');
        let uri: Uri = text.parse().map_err(|_| EXPECTED)?;
        let prefix = uri.path().trim_end_matches('/');
        // The prefix is inserted into HTML unescaped, so it may have only safe characters.
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/-._~".contains(c);
        let is_web = matches!(uri.scheme_str(), Some("https" | "http"));
        if !is_web || uri.query().is_some() || !prefix.chars().all(is_plain) {
            return Err(EXPECTED);
        }
        Ok(Self {
            url: text.to_owned(),
            prefix: prefix.to_owned(),
        })
    }
}

impl PublicUrl {
    /// Returns whether browsers reach the service over TLS.
    pub(crate) fn is_secure(&self) -> bool {
        self.url.starts_with("https:")
    }

    /// The scheme, host and port, as browsers state them.
    pub(crate) fn origin(&self) -> Option<&str> {
        self.url
            .strip_suffix(&self.prefix)
            .filter(|origin| !origin.is_empty())
    }

    /// The absolute URL of a path; `None` if no public address is configured.
    #[must_use]
    pub fn of(&self, path: &str) -> Option<String> {
        (!self.url.is_empty()).then(|| format!("{}{path}", self.url))
    }

    /// Routes a request with or without the path prefix, because some proxies strip it and others don't.
    pub(crate) async fn answer(
        &self,
        mut router: Router,
        mut request: Request<Incoming>,
    ) -> Response {
        if let Some(uri) = self.without_prefix(request.uri()) {
            *request.uri_mut() = uri;
        }
        let response = router.call(request).await;
        let response = response.unwrap_or_else(|never| match never {});
        if self.url.is_empty() {
            return response;
        }
        self.with_prefix(response).await
    }

    fn without_prefix(&self, uri: &Uri) -> Option<Uri> {
        let path = uri.path_and_query()?.as_str();
        let rest = path
            .strip_prefix(&self.prefix)
            .filter(|_| !self.prefix.is_empty())?;
        match rest.chars().next() {
            None | Some('?') => format!("/{rest}").parse().ok(),
            Some('/') => rest.parse().ok(),
            Some(_) => None,
        }
    }

    /// Rewrites redirects and links in a response so that they work at the public address.
    async fn with_prefix(&self, response: Response) -> Response {
        let (mut parts, body) = response.into_parts();
        if let Some(to) = parts.headers.get_mut(header::LOCATION)
            && let Ok(path) = to.to_str()
            && let Ok(whole) = HeaderValue::try_from(format!("{}{path}", self.prefix))
        {
            *to = whole;
        }

        let kind = parts.headers.get(header::CONTENT_TYPE);
        let kind = kind.and_then(|it| it.to_str().ok()).unwrap_or_default();
        let before = match kind {
            // Feeds are read outside this site, so they need absolute URLs.
            kind if kind.starts_with("application/atom") => &self.url,
            kind if kind.starts_with("text/html") => &self.prefix,
            _ => return Response::from_parts(parts, body),
        };

        let bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
        let mut text = String::from_utf8_lossy(&bytes).into_owned();
        // Quotes in text are escaped, so these patterns match only attributes.
        for name in ["href", "src", "action"] {
            text = text.replace(&format!(" {name}=\"/"), &format!(" {name}=\"{before}/"));
        }
        parts.headers.remove(header::CONTENT_LENGTH);
        Response::from_parts(parts, Body::from(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_taken_away_where_it_is_one() {
        let url: PublicUrl = "https://council.example/althing/".parse().unwrap();
        assert_eq!(
            url.of("/x").as_deref(),
            Some("https://council.example/althing/x")
        );
        for (path, expected) in [
            ("/althing", Some("/")),
            ("/althing/", Some("/")),
            ("/althing?a=b", Some("/?a=b")),
            ("/althing/nodes?a=b", Some("/nodes?a=b")),
            ("/althings", None),
            ("/nodes", None),
        ] {
            let found = url.without_prefix(&path.parse().unwrap());
            assert_eq!(
                found.map(|it| it.to_string()).as_deref(),
                expected,
                "{path}"
            );
        }
        let top: PublicUrl = "http://localhost:8460".parse().unwrap();
        assert_eq!(top.without_prefix(&"/nodes".parse().unwrap()), None);
        for wrong in [
            "council.example",
            "/althing",
            "ftp://a.example",
            "https://a.example/?x",
            "https://a.example/\"x",
        ] {
            assert!(wrong.parse::<PublicUrl>().is_err(), "{wrong}");
        }
    }
}
