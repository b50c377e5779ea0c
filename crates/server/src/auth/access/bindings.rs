//! Permissions beyond scopes: which member a token signs for, who may propose, and who is an operator.

use axum::http::StatusCode;

use super::{TokenScope, find, invalid};
use crate::auth::tokens::{ApiToken, TokenBinding, TokenError};
use crate::codes;
use crate::error::HttpError;
use crate::service::{Asker, Service};
use althing::internal::plan::is_allowed_on_call;
use althing::plan::Plan;
use althing::{NodeId, State};

impl Asker {
    /// Returns the client's token if it has the operator permission. Loopback, membership and scopes never imply it.
    pub(crate) fn require_operator(&self) -> Result<ApiToken, HttpError> {
        let message = "this requires a token with the operator permission";
        let (status, code) = match self.token()? {
            Some(token) => {
                if self
                    .service
                    .tokens
                    .binding(&token)
                    .map_err(failed)?
                    .is_operator()
                {
                    return Ok(token);
                }
                (StatusCode::FORBIDDEN, "access.operator")
            }
            None => (StatusCode::UNAUTHORIZED, codes::ACCESS_TOKEN_MISSING),
        };
        Err(HttpError::new(status, code, message)
            .hint("create one with `althing token create NAME --operator`"))
    }

    /// Returns the client's token and its binding, if it may have grants proposed.
    pub(crate) fn require_proposer(&self) -> Result<(ApiToken, TokenBinding), HttpError> {
        if let Some(token) = self.token()? {
            let binding = self.service.tokens.binding(&token).map_err(failed)?;
            if !binding.proposes().is_empty() {
                return Ok((token, binding));
            }
        }
        let message = "this requires a token from `althing token create NAME --propose SUBJECT`";
        Err(HttpError::new(StatusCode::FORBIDDEN, "access.propose", message)
            .hint("create a new one; a token loses its subjects if an older Althing rewrites the token files"))
    }

    /// Rejects a token that belongs to another member. An unbound token is bound to `signer`, which writes to disk.
    pub(crate) fn require_member(&self, signer: NodeId, state: &State) -> Result<(), HttpError> {
        // Proxy rules belong to this one server, so they can't be meant for another member.
        if self.client.person.is_from_proxy {
            return Ok(());
        }

        let token = self.token()?.ok_or_else(invalid)?;
        let owner = self
            .service
            .tokens
            .bind_once(&token, signer)
            .map_err(failed)?;
        if owner == signer {
            return Ok(());
        }

        let [owner, signer] = [owner, signer].map(|member| state.members.name_of(member));
        let message = format!("this token signs for {owner}, but this server signs for {signer}");
        Err(HttpError::new(StatusCode::FORBIDDEN, "access.other-member", message).hint(
            "use your own member's server, or a token that was created with `--member` for this one",
        ))
    }

    /// Refuses a plan that takes more than the scope `stop`, unless the client has `sign`.
    pub(crate) fn require_scope_for(&self, plan: &Plan, state: &State) -> Result<(), HttpError> {
        if self.client.may_sign || is_allowed_on_call(plan, state) {
            return Ok(());
        }
        let message = "the scope stop can only propose, approve or reject a freeze or a revocation, and can't change \
            an approval that the member has given";
        Err(
            HttpError::new(StatusCode::FORBIDDEN, codes::ACCESS_SCOPE, message)
                .hint("ask someone who holds the member's key, or has the scope sign"),
        )
    }

    pub(crate) fn token(&self) -> Result<Option<ApiToken>, HttpError> {
        match &self.client.token {
            Some(id) => find(&self.service, |token| token.id == *id),
            None => Ok(None),
        }
    }
}

/// If the bindings can't be read, the token keeps only its own scopes.
pub(super) fn add_bound_scopes(service: &Service, token: &mut ApiToken) {
    if token.scopes.contains(&TokenScope::Read)
        && let Ok(binding) = service.tokens.binding(token)
    {
        token.scopes = binding.scopes_of(token);
    }
}

/// Whether pages should offer to sign. [`Asker::require_member`] makes the actual decision.
pub(super) fn may_sign(service: &Service, token: &ApiToken, scope: TokenScope) -> bool {
    let signer = || service.signs_for(&service.ledger.last_view()?.state);
    token.opens(scope)
        && (service.tokens.binding(token))
            .is_ok_and(|binding| binding.member().is_none_or(|owner| Some(owner) == signer()))
}

fn failed(error: TokenError) -> HttpError {
    HttpError::internal(error.code(), error)
}
