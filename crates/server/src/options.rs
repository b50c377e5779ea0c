//! Further settings of a server.

use std::path::PathBuf;

use crate::{MailAddress, ProxyLogin, SmtpRelay};
use althing::authorization::PinnedHeads;
use althing::values::time::Seconds;

/// Settings for [`serve_with`](crate::serve_with), in addition to a [`ServerConfig`](crate::ServerConfig).
#[derive(Debug, Default)]
pub struct ServerOptions {
    pub(crate) proxy_login: Option<ProxyLogin>,
    pub(crate) mail_from: Option<MailAddress>,
    pub(crate) smtp_relay: Option<SmtpRelay>,
    pub(crate) webhook_notices: bool,
    pub(crate) shares_use: bool,
    pub(crate) max_staleness: Option<Seconds>,
    pub(crate) pinned_heads: Option<PinnedHeads>,
    pub(crate) anchor_interval: Option<Seconds>,
    pub(crate) state_directory: Option<PathBuf>,
}

impl ServerOptions {
    /// Accepts identities from an authenticating proxy. Everyone else then needs a token or a member's key.
    #[must_use]
    pub fn with_proxy_login(mut self, login: impl Into<Option<ProxyLogin>>) -> Self {
        self.proxy_login = login.into();
        self
    }

    /// Sets the sender of mail, which is otherwise the relay's user if that is an address, or the first recipient.
    #[must_use]
    pub fn with_mail_from(mut self, address: impl Into<Option<MailAddress>>) -> Self {
        self.mail_from = address.into();
        self
    }

    /// Sends mail through an SMTP server, instead of the program in [`MailSettings`](crate::MailSettings).
    ///
    /// The first TLS connection makes aws-lc-rs the process's default provider for rustls, unless there is one already.
    #[must_use]
    pub fn with_smtp_relay(mut self, relay: impl Into<Option<SmtpRelay>>) -> Self {
        self.smtp_relay = relay.into();
        self
    }

    /// Posts notices to the webhook too, such as reminders and the end of a freeze. Otherwise it gets only entries.
    #[must_use]
    pub const fn with_webhook_notices(mut self, is_wanted: bool) -> Self {
        self.webhook_notices = is_wanted;
        self
    }

    /// Tells the other members which grants are in use or down at this installation, so that voters see what they would
    /// stop. It shares no machine's name, count or context. By default, a server shares nothing.
    #[must_use]
    pub const fn with_shared_use(mut self, is_shared: bool) -> Self {
        self.shares_use = is_shared;
        self
    }

    /// Sets how often new records are anchored. The default is daily.
    #[must_use]
    pub const fn with_anchor_interval(mut self, interval: Seconds) -> Self {
        self.anchor_interval = Some(interval);
        self
    }

    /// Names the user's state directory, so that the status counts what the Python package has spooled there.
    #[doc(hidden)]
    #[must_use]
    pub fn with_state_directory(mut self, dir: Option<PathBuf>) -> Self {
        self.state_directory = dir;
        self
    }

    /// Makes grants unavailable once the host's last signature is older than `limit`.
    #[must_use]
    pub fn with_max_staleness(mut self, limit: impl Into<Option<Seconds>>) -> Self {
        self.max_staleness = limit.into();
        self
    }

    /// Verifies the ledger against its pinned head at start-up, and pins new heads while the server runs.
    #[must_use]
    pub fn with_pinned_heads(mut self, heads: impl Into<Option<PinnedHeads>>) -> Self {
        self.pinned_heads = heads.into();
        self
    }
}
