//! Company login: an authenticating proxy says who the user is, and proves itself with a shared secret.

use std::str::FromStr;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::http::{HeaderMap, StatusCode};

use super::TokenScope;
use crate::error::HttpError;
use althing::Digest;

const SECRET: &str = "x-althing-proxy-secret";
const USER: &str = "x-forwarded-email";
const GROUPS: &str = "x-forwarded-groups";

/// What a user or a group may do, such as `group:ai-board=read,submit` or `user:oncall@clinic.example=operator`.
#[derive(Debug, Clone)]
pub struct ProxyRule {
    is_group: bool,
    name: String,
    scopes: Vec<TokenScope>,
    is_operator: bool,
}

impl FromStr for ProxyRule {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected user:EMAIL=SCOPES or group:NAME=SCOPES, where SCOPES is a \
            comma-separated list of check, read, submit, record, sign, stop and operator";

        let (who, permissions) = text.rsplit_once('=').ok_or(EXPECTED)?;
        let (kind, name) = who.split_once(':').ok_or(EXPECTED)?;
        if !["user", "group"].contains(&kind) || name.trim().is_empty() || name.contains(',') {
            return Err(EXPECTED);
        }

        let permissions = permissions.split(',').map(str::trim);
        let scopes = permissions.clone().map(|permission| match permission {
            "operator" => Ok(TokenScope::Read),
            scope => scope.parse().map_err(|_| EXPECTED),
        });

        Ok(Self {
            is_group: kind == "group",
            name: name.trim().to_owned(),
            scopes: scopes.collect::<Result<_, _>>()?,
            is_operator: permissions
                .into_iter()
                .any(|permission| permission == "operator"),
        })
    }
}

/// The settings of company login.
#[derive(Debug, Clone)]
pub struct ProxyLogin {
    secret_hash: Digest,
    rules: Vec<ProxyRule>,
}

/// A user that the proxy vouches for.
pub(super) struct ProxyUser {
    pub(super) name: String,
    pub(super) scopes: Vec<TokenScope>,
    pub(super) is_operator: bool,
}

impl ProxyLogin {
    /// Trusts `X-Forwarded-Email` and `X-Forwarded-Groups` in requests that have `secret` in
    /// `X-Althing-Proxy-Secret`.
    ///
    /// # Errors
    /// A message if the secret is too short, or can't be sent in a header.
    pub fn new(secret: &str, rules: Vec<ProxyRule>) -> Result<Self, &'static str> {
        if secret.len() < 32 || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("expected a secret of at least 32 ASCII characters without spaces");
        }
        Ok(Self {
            secret_hash: Digest::of(secret.as_bytes()),
            rules,
        })
    }

    pub(super) fn user(&self, headers: &HeaderMap) -> Result<Option<ProxyUser>, HttpError> {
        let refuse = |message| HttpError::new(StatusCode::FORBIDDEN, "access.proxy", message);
        let Some(secret) = headers.get(SECRET) else {
            return Ok(None);
        };
        verify_slices_are_equal(
            Digest::of(secret.as_bytes()).as_bytes(),
            self.secret_hash.as_bytes(),
        )
        .map_err(|_| refuse("the proxy's secret differs from the one in --proxy-secret-file"))?;

        let values = |name: &str| -> Vec<&str> {
            let lines = headers
                .get_all(name)
                .iter()
                .filter_map(|line| str::from_utf8(line.as_bytes()).ok());
            lines
                .flat_map(|line| line.split(','))
                .map(str::trim)
                .filter(|value| !value.is_empty())
                .collect()
        };
        let name = match values(USER)[..] {
            [] => return Ok(None),
            [name] => name,
            _ => {
                return Err(refuse(
                    "found several users: the proxy must replace X-Forwarded-Email, not add to it",
                ));
            }
        };

        let groups = values(GROUPS);
        let mut rules = self.rules.iter().filter(|rule| match rule.is_group {
            true => groups.contains(&rule.name.as_str()),
            false => rule.name == "*" || rule.name.eq_ignore_ascii_case(name),
        });

        Ok(Some(ProxyUser {
            name: name.to_owned(),
            scopes: rules
                .clone()
                .flat_map(|rule| &rule.scopes)
                .copied()
                .collect(),
            is_operator: rules.any(|rule| rule.is_operator),
        }))
    }
}
