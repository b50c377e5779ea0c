//! The server's tokens and certificate, whose expiry would stop models or cut replicas off.

use serde::Serialize;

use super::Channels;
use althing::Timestamp;
use althing::values::label::Label;
use althing_views::layout::time;

/// The credentials that need attention. The caller supplies them, because their files belong to the server.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    pub expiring: Vec<ExpiringToken>,
    /// The tokens that have expired, but that clients still send.
    pub refused: Vec<ExpiringToken>,
    /// When a program on this machine was last refused a check because it had no token.
    pub tokenless_at: Option<Timestamp>,
    /// When the certificate expires, if that is soon or has passed.
    pub certificate_end: Option<Timestamp>,
    /// The server's channels, which are stored with its tokens. `None` if the reader may not open that file.
    pub channels: Option<Channels>,
    /// Why the tokens can't be read.
    pub unreadable: Option<String>,
}

/// A token that is in use and expires soon.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct ExpiringToken {
    /// The token's id.
    pub id: String,
    /// The token's name.
    pub name: Label,
    /// When it expires.
    pub expires_at: Timestamp,
}

impl ExpiringToken {
    pub fn warning(&self) -> String {
        format!(
            "The token of {} is in use, and is valid until {}. After that, its replicas hear of no stop, and its \
             wrappers stop their models. {}",
            self.name,
            time(self.expires_at),
            self.remedy()
        )
    }

    pub(super) fn refusal(&self) -> String {
        format!(
            "The token of {} expired on {}, and its clients have been refused since. {}",
            self.name,
            time(self.expires_at),
            self.remedy()
        )
    }

    fn remedy(&self) -> String {
        format!(
            "Give them a new one from `althing token create`, and then run `althing token revoke {}`.",
            self.id
        )
    }
}

pub fn certificate_warning(end: Timestamp) -> String {
    format!(
        "The server's TLS certificate is valid until {}. After that, its replicas hear of no stop, and its wrappers, \
         gates and other clients get no answer. Replace its files; the server reloads them.",
        time(end)
    )
}
