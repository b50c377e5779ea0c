//! The token that spares the server's own Unix user from creating one.

use std::io;
use std::net::SocketAddr;
use std::path::Path;

use super::access::TokenScope;
use super::tokens::{ApiToken, TokenError, new_secret};
use althing::Digest;
use althing::ledger::clock::system_time;
use althing_hosting::internal::OwnerTokenFiles;

/// Its id and its name. No stored token has this id, because theirs are hexadecimal.
const OWNER: &str = "owner";

/// Signing and an operator's actions are left out, so that a model's own process can't use it to vote or to unblock.
const SCOPES: [TokenScope; 3] = [TokenScope::Read, TokenScope::Submit, TokenScope::Record];

/// Creates the token, and leaves its secret in the state directory. The token is never stored with the others, so it
/// ends with this process.
pub(crate) fn create(
    state: &Path,
    bound: SocketAddr,
) -> Result<(ApiToken, OwnerTokenFiles), TokenError> {
    let secret = new_secret(OWNER)?;
    let failed = |source| TokenError::Io {
        path: state.to_owned(),
        source,
    };
    let token = ApiToken {
        id: OWNER.to_owned(),
        name: OWNER.parse().map_err(io::Error::other).map_err(failed)?,
        scopes: SCOPES.to_vec(),
        sha256: Digest::of(secret.as_bytes()),
        created_at: system_time(),
        expires_at: None,
    };
    let files = OwnerTokenFiles::create(state, bound, &secret).map_err(failed)?;
    Ok((token, files))
}
