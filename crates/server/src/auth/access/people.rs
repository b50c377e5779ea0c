//! People who are logged in without a token: with their voting key, through a company proxy, or both. Members'
//! machines log in with a key too.

use axum::http::{HeaderMap, StatusCode};

use super::{Client, TokenScope};
use crate::codes;
use crate::error::HttpError;
use crate::service::{Asker, Service};
use althing::ledger::clock::system_time;
use althing::{Digest, NodeId};
use althing_app::invitations::Invitations;

/// Who is behind a request, as far as is known.
#[derive(Debug, Clone, Default)]
pub(crate) struct Person {
    /// The company account, or else the name of the member or the token.
    pub(crate) name: Option<String>,
    /// The member whose voting key logged in.
    pub(crate) member: Option<NodeId>,
    /// The id of the secretary whose key logged in.
    pub(crate) secretary: Option<NodeId>,
    /// The member whose machine logged in, with the key that signs heads.
    machine: Option<NodeId>,
    key: Option<Digest>,
    pub(crate) is_from_proxy: bool,
    is_proxy_operator: bool,
}

impl Person {
    /// Whether the key that logged in has been replaced, or its member removed. Open streams end then.
    pub(super) fn has_lost_key(&self, service: &Service) -> bool {
        if self.secretary.is_some() {
            return self.key.and_then(|key| secretary(service, key)).is_none();
        }
        let current = |node| {
            let view = service.ledger.last_view()?;
            let member = view.state.members.present(node)?;
            let key = match self.machine {
                Some(_) => member.head_key(),
                None => member.voting_key(),
            };
            Some(key?.fingerprint())
        };
        self.member.or(self.machine).and_then(current) != self.key
    }

    pub(super) fn machine(session: MachineSession) -> Self {
        Self {
            machine: Some(session.member),
            key: Some(session.key),
            ..Self::default()
        }
    }

    pub(super) fn named(name: &str) -> Self {
        Self {
            name: Some(name.to_owned()),
            ..Self::default()
        }
    }
}

/// The secretary who has this key. It reads the disk.
fn secretary(service: &Service, key: Digest) -> Option<Person> {
    let view = service.ledger.last_view()?;
    let all = Invitations::new(&service.dir, &view.state, system_time())
        .secretaries()
        .ok()?;
    let found = all.iter().find(|secretary| secretary.key() == Some(key))?;
    Some(Person {
        secretary: Some(found.keys.as_ref()?.node),
        key: Some(key),
        ..Person::named(found.shown_name())
    })
}

/// A login with a voting key. It names the key and not the member, so it ends when the key is replaced.
pub(crate) struct KeySession {
    pub(crate) key: Digest,
    /// Whether the member was invited here or runs this server, and so may see its records.
    pub(crate) is_local: bool,
}

impl KeySession {
    pub(crate) fn id(&self) -> String {
        format!(
            "{}-{}",
            if self.is_local { "local" } else { "guest" },
            self.key
        )
    }

    pub(crate) fn read(service: &Service, headers: &HeaderMap) -> Option<Self> {
        let (id, _) = service.cookies.read(headers, system_time())?;
        let (kind, key) = id
            .split_once('-')
            .filter(|(kind, _)| ["local", "guest"].contains(kind))?;
        Some(Self {
            key: key.parse().ok()?,
            is_local: kind == "local",
        })
    }
}

/// A login of a member's machine. It ends when the key no longer signs that member's heads.
#[derive(Clone, Copy)]
pub(crate) struct MachineSession {
    pub(crate) member: NodeId,
    pub(crate) key: Digest,
}

impl MachineSession {
    pub(crate) fn id(&self) -> String {
        format!("{}-{}", self.member, self.key)
    }

    pub(super) fn parse(id: &str) -> Option<Self> {
        let (member, key) = id.rsplit_once('-')?;
        Some(Self {
            member: member.parse().ok()?,
            key: key.parse().ok()?,
        })
    }
}

/// The person behind a request, if there is one. The caller has ruled out cross-site writes.
pub(super) fn client(
    service: &Service,
    scope: TokenScope,
    headers: &HeaderMap,
    is_loopback: bool,
) -> Result<Option<Client>, HttpError> {
    let login = service.cookies.read(headers, system_time());
    let (mut person, mut scopes) = (Person::default(), Vec::new());
    // Logging in must not hide what an open server shows to its own machine anyway.
    let mut is_own = service.access.admits(TokenScope::Record, is_loopback);

    if let Some(session) = KeySession::read(service, headers)
        // Not the cached view: another process may just have removed the member.
        && let Ok(view) = service.blocking_view()
        && let Some((node, member)) = (view.state.members.iter()).find(|(_, member)| {
            member
                .voting_key()
                .is_some_and(|key| key.fingerprint() == session.key)
        })
    {
        person = Person {
            member: Some(node),
            key: Some(session.key),
            ..Person::named(member.name.as_str())
        };
        scopes = vec![TokenScope::Read, TokenScope::Submit];
        is_own |= session.is_local;
    } else if let Some(session) = KeySession::read(service, headers)
        && let Some(found) = tokio::task::block_in_place(|| secretary(service, session.key))
    {
        person = found;
        scopes = vec![TokenScope::Read];
        is_own = true;
    }

    if let Some(proxy) = &service.proxy_login
        && let Some(user) = proxy.user(headers)?
    {
        person = Person {
            name: Some(user.name),
            is_from_proxy: true,
            is_proxy_operator: user.is_operator,
            ..person
        };
        is_own |= user.scopes.iter().any(|held| held.opens(TokenScope::Read));
        scopes.extend(user.scopes);
    }

    let Some(name) = &person.name else {
        return Ok(None);
    };
    tracing::Span::current().record("client", name.as_str());

    if !scopes.iter().any(|held| held.opens(scope)) {
        let scope = scope.to_ask_for();
        let message = format!("{name} does not have the {scope} permission on this server");
        return Err(
            HttpError::new(StatusCode::FORBIDDEN, codes::ACCESS_SCOPE, message)
                .hint("ask the server's operator for it"),
        );
    }

    Ok(Some(Client {
        id: format!("person {name}").into(),
        token: None,
        login: person.key.and(login),
        may_sign: scopes.contains(&TokenScope::Sign),
        may_stop: scopes.iter().any(|held| held.signs()),
        is_own,
        person,
    }))
}

impl Asker {
    /// Refuses anyone who can neither sign proposals nor prepare them.
    pub(crate) fn require_preparer(&self) -> Result<(), HttpError> {
        let person = &self.client.person;
        if person.member.is_some() || person.secretary.is_some() || self.client.may_sign {
            return Ok(());
        }
        let message =
            "This is for members and the secretary. Log in with your passkey or key file.";
        Err(HttpError::new(
            StatusCode::UNAUTHORIZED,
            "access.member",
            message,
        ))
    }

    /// Whether the client is a member, the secretary or an operator. It reads the disk.
    pub(crate) fn sees_machines(&self) -> bool {
        self.require_preparer().is_ok() || self.operator().is_ok()
    }

    /// The name of the secretary who is asking.
    pub(crate) fn require_secretary(&self) -> Result<String, HttpError> {
        let person = &self.client.person;
        let message = "This is for the secretary. Log in with your passkey or key file.";
        let name = person.secretary.and(person.name.clone());
        name.ok_or_else(|| HttpError::new(StatusCode::UNAUTHORIZED, "access.member", message))
    }

    /// Refuses anyone but operators and this server's own members. A secretary reads the server's records, so other
    /// members can't appoint one here. It reads the disk.
    pub(crate) fn require_appointer(&self) -> Result<(), HttpError> {
        if self.client.person.member.is_some() && self.client.is_own {
            return Ok(());
        }
        self.operator().map(drop)
    }

    /// As [`require_appointer`](Self::require_appointer), but a secretary may invite members too.
    pub(crate) fn require_inviter(&self) -> Result<(), HttpError> {
        match self.client.person.secretary {
            Some(_) => Ok(()),
            None => self.require_appointer(),
        }
    }

    /// The name of the operator who is asking. It reads the disk.
    pub(crate) fn operator(&self) -> Result<String, HttpError> {
        match &self.client.person {
            Person {
                name: Some(name),
                is_proxy_operator: true,
                ..
            } => Ok(name.clone()),
            _ => Ok(self.require_operator()?.name.to_string()),
        }
    }
}
