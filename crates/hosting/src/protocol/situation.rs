//! What kind of node a process is.

use althing::authorization::Role;

/// A directory's role, together with how this process uses the directory.
///
/// Work it out for each decision. A wait, an exchange or a claim to be the host can change the role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Situation {
    /// The host's server, on files or on a database. It records and delivers in the background.
    HostServer,
    /// A command, a wrapper or a program in the host's directory. The host's server may be down.
    HostClient,
    /// A command, a wrapper or a program on a database. Like a replica, it has to deliver its statements itself.
    DatabaseClient,
    /// A database's client whose ledger was imported without the host's key.
    DatabaseCopy,
    /// Another member writes the ledger, and this directory does not follow it.
    Copy,
    /// It follows a server, even if its files once were a database's cache.
    Replica,
    ClusterNode,
}

impl Situation {
    pub(crate) const fn of(role: Role, is_server: bool, is_cache: bool) -> Self {
        match role {
            Role::Host if is_server => Self::HostServer,
            Role::Host if is_cache => Self::DatabaseClient,
            Role::Host => Self::HostClient,
            Role::Replica => Self::Replica,
            Role::ClusterNode => Self::ClusterNode,
            _ if is_cache && !is_server => Self::DatabaseCopy,
            _ => Self::Copy,
        }
    }

    pub(crate) const fn is_database_client(self) -> bool {
        match self {
            Self::DatabaseClient | Self::DatabaseCopy => true,
            Self::HostServer
            | Self::HostClient
            | Self::Copy
            | Self::Replica
            | Self::ClusterNode => false,
        }
    }

    /// Returns whether this process writes to the ledger without being a server, so that nothing may come after it to
    /// record or spread its stops.
    pub(crate) const fn writes_directly(self) -> bool {
        match self {
            Self::HostClient | Self::DatabaseClient | Self::DatabaseCopy => true,
            Self::HostServer | Self::Copy | Self::Replica | Self::ClusterNode => false,
        }
    }
}
