//! A token whose expiry would stop models or cut replicas off.

use serde::Serialize;

use althing::Timestamp;
use althing::values::label::Label;
use althing_views::layout::time;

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
             wrappers stop their models. Give them a new one from `althing token create`, and then run \
             `althing token revoke {}`.",
            self.name,
            time(self.expires_at),
            self.id
        )
    }
}
