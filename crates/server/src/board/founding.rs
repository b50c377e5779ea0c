//! Founding a group from browsers. Until it exists, `LEDGER/founders.json` has what its founders have sent.
//!
//! Not a stable interface.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{sleep, timeout};

use crate::auth::passkeys::SALT_PREFIX;
use crate::board::hosted_keys;
use crate::http::listen::bind;
use crate::http::tls;
use crate::pages::{LoginCookies, founders};
use crate::{PublicUrl, ServeError, ServerConfig};
use althing::internal::files;
use althing::rules::Constitution;
use althing::rules::statements::MemberKeys;
use althing::values::key::Signature;
use althing::values::label::{Label, Name};
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{
    Digest, Founder, Founding, Genesis, Host, KeyStore, MlDsaVerifier, NodeId, Policy, PublicKey,
    SignatureVerifier as _, State, Statement, Timestamp, Weight,
};
use althing_app::invitations::{Invitation, InvitationError, Invitations};
use althing_app::side_file::LocatedSideFile;
use althing_views::wording::names::PersonName;

/// How long an unused link stays valid.
pub const VALID_FOR: Seconds = Seconds::days(7);

/// One founder's link, key and signature.
#[derive(Serialize, Deserialize)]
pub(crate) struct Seat {
    pub(crate) name: Slug,
    pub(crate) display_name: Option<Name>,
    /// The hash of the link's secret.
    sha256: Digest,
    pub(crate) key: Option<PublicKey>,
    pub(crate) signature: Option<Signature>,
}

/// A group that is being founded. The first seat is the host's.
#[derive(Serialize, Deserialize)]
pub struct PendingGroup {
    pub(crate) name: Name,
    pub(crate) nonce: Label,
    url: Label,
    created_at: Timestamp,
    machine_key: PublicKey,
    pub(crate) seats: Vec<Seat>,
}

fn file(dir: &Path) -> LocatedSideFile {
    LocatedSideFile::new(dir, althing::internal::side_files::FOUNDERS)
}

impl PendingGroup {
    /// Starts over, and returns the path of each founder's link. `keys` gets the host's machine key.
    pub fn create(
        dir: &Path,
        keys: &KeyStore,
        (name, url): (Name, Label),
        founders: &[PersonName],
        now: Timestamp,
    ) -> io::Result<Vec<String>> {
        let secrets = Vec::from_iter(
            founders
                .iter()
                .map(|_| uuid::Uuid::new_v4().simple().to_string()),
        );

        let seats = founders.iter().zip(&secrets).map(|(founder, secret)| Seat {
            name: founder.name.clone(),
            display_name: founder.display_name.clone(),
            sha256: Digest::of(secret.as_bytes()),
            key: None,
            signature: None,
        });

        std::fs::create_dir_all(files::resolve(dir))?;
        file(dir).write(&Self {
            name,
            nonce: format!("{SALT_PREFIX}{}", uuid::Uuid::new_v4())
                .parse()
                .map_err(io::Error::other)?,
            url,
            created_at: now,
            machine_key: hosted_keys::create(keys)?,
            seats: seats.collect(),
        })?;

        Ok(secrets
            .iter()
            .map(|secret| format!("/join/{secret}"))
            .collect())
    }

    pub fn read(dir: &Path) -> io::Result<Option<Self>> {
        file(dir).read()
    }

    pub(crate) fn seat(&self, secret: &str, now: Timestamp) -> Result<usize, InvitationError> {
        let is_fresh = now < self.created_at.saturating_add(VALID_FOR);
        let is_it = |seat: &Seat| {
            seat.sha256 == Digest::of(secret.as_bytes()) && (is_fresh || seat.key.is_some())
        };
        self.seats
            .iter()
            .position(is_it)
            .ok_or(InvitationError::Unknown)
    }

    /// The founding statement that every founder signs; `None` until all of them have a key.
    pub(crate) fn statement(&self) -> Option<Statement<Founding>> {
        let founders = self.seats.iter().enumerate().map(|(index, seat)| {
            Some(Founder {
                domain: None,
                machine_key: (index == 0).then(|| self.machine_key.clone()),
                name: seat.name.clone(),
                roles: Default::default(),
                voting_key: seat.key.clone()?,
                weight: Weight::ONE,
            })
        });
        let founders: Vec<Founder> = founders.collect::<Option<_>>()?;

        let founding = Founding {
            created_at: self.created_at,
            host: Host {
                node: founders.first()?.node(),
                url: Some(self.url.clone()),
            },
            founders,
            name: self.name.clone(),
            nonce: self.nonce.clone(),
            policy: Policy::default(),
        };
        Statement::new(founding).ok()
    }

    pub(crate) fn genesis(&self) -> Option<Genesis> {
        let signatures = self.seats.iter().map(|seat| seat.signature.clone());
        Some(Genesis {
            signatures: signatures.collect::<Option<_>>()?,
            statement: self.statement()?,
        })
    }

    /// Stores a founder's key, which uses up the link.
    pub(crate) fn accept(&mut self, seat: usize, key: PublicKey) -> Result<(), InvitationError> {
        if self.seats[seat].key.is_some() {
            return Err(InvitationError::Used);
        }
        if key == self.machine_key
            || self
                .seats
                .iter()
                .any(|other| other.key.as_ref() == Some(&key))
        {
            return Err(InvitationError::Claim);
        }
        self.seats[seat].key = Some(key);
        Ok(())
    }

    pub(crate) fn sign(
        &mut self,
        seat: usize,
        signature: Signature,
    ) -> Result<(), InvitationError> {
        let signed = self.statement().zip(self.seats[seat].key.as_ref());
        if !signed.is_some_and(|(statement, key)| {
            MlDsaVerifier.verify(key, &statement.message(), &signature)
        }) {
            return Err(InvitationError::Claim);
        }
        self.seats[seat].signature = Some(signature);
        Ok(())
    }

    /// Turns the founders' links into accepted invitations, which say that these members belong to this server.
    fn hand_over(self, dir: &Path, genesis: &Genesis) -> Result<(), InvitationError> {
        let state = State::founded(&genesis.statement, self.created_at, Constitution::default());

        let invitations = self.seats.into_iter().map(|seat| Invitation {
            secretary: None,
            sponsor: None,
            sponsor_key: None,
            confirmed_at: None,
            name: seat.name,
            display_name: seat.display_name,
            replaces: None,
            expires_at: self.created_at,
            // A founder's proof of possession is their signature under the founding.
            keys: seat
                .key
                .zip(seat.signature)
                .map(|(voting_key, proof)| MemberKeys {
                    machine_key: None,
                    node: NodeId::of_first_key(&voting_key),
                    proof,
                    voting_key,
                }),
            sha256: seat.sha256,
        });

        Invitations::new(dir, &state, self.created_at).change(|all| {
            *all = invitations.collect();
            Ok(())
        })
    }

    /// Deletes the founders' file. Call this once the ledger exists.
    pub fn remove(dir: &Path) -> io::Result<()> {
        file(dir).remove()
    }
}

/// What the founders' pages share.
pub(crate) struct FoundingDesk {
    pub(crate) dir: PathBuf,
    pub(crate) url: PublicUrl,
    pub(crate) cookies: LoginCookies,
    is_complete: Notify,
}

impl FoundingDesk {
    pub(crate) fn group(&self) -> Result<PendingGroup, InvitationError> {
        PendingGroup::read(&self.dir)?.ok_or(InvitationError::Unknown)
    }

    pub(crate) fn change(
        &self,
        change: impl FnOnce(&mut PendingGroup) -> Result<(), InvitationError>,
    ) -> Result<(), InvitationError> {
        let _lock = file(&self.dir).lock()?;
        let mut group = self.group()?;
        change(&mut group)?;
        file(&self.dir).write(&group)?;
        if group.genesis().is_some() {
            self.is_complete.notify_one();
        }
        Ok(())
    }
}

/// Serves the founders' links until all have signed. Returns `None` if the process is told to end before that.
pub fn await_founders(config: &ServerConfig) -> Result<Option<Genesis>, ServeError> {
    let desk = Arc::new(FoundingDesk {
        dir: config.ledger.clone(),
        url: config.url.clone(),
        cookies: LoginCookies::new(false, "").map_err(io::Error::other)?,
        is_complete: Notify::new(),
    });

    if desk.group().map_err(io::Error::other)?.genesis().is_none() {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        runtime.block_on(listen(config, &desk))?;
    }

    let group = desk.group().map_err(io::Error::other)?;
    let genesis = group.genesis();
    if let Some(genesis) = &genesis {
        group
            .hand_over(&desk.dir, genesis)
            .map_err(io::Error::other)?;
    }
    Ok(genesis)
}

async fn listen(config: &ServerConfig, desk: &Arc<FoundingDesk>) -> Result<(), ServeError> {
    let address = config.listen;
    if config.tls.is_none() && !config.insecure && !address.ip().is_loopback() {
        return Err(ServeError::Insecure(address));
    }

    let tls = config.tls.as_ref().map(tls::watched).transpose()?;
    let listener = bind(address)
        .await
        .map_err(|source| ServeError::Address { address, source })?;
    let (mut terminated, mut interrupted) = (
        signal(SignalKind::terminate())?,
        signal(SignalKind::interrupt())?,
    );

    let (seats, router) = (
        Arc::new(Semaphore::new(config.connections)),
        founders::router(desk),
    );

    let accept = async {
        while let Ok(seat) = Arc::clone(&seats).acquire_owned().await {
            let Ok((stream, _)) = listener.accept().await else {
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let (desk, router) = (Arc::clone(desk), router.clone());
            let tls = tls.as_ref().map(|current| current.borrow().clone());
            tokio::spawn(timeout(config.patience, async move {
                let _seat = seat;
                match tls {
                    None => answer(stream, &desk, router).await,
                    Some(tls) => {
                        answer(tls.acceptor.accept(stream).await.ok()?, &desk, router).await
                    }
                }
            }));
        }
    };

    // The pause lets the response to the last founder go out.
    let complete = async {
        desk.is_complete.notified().await;
        sleep(Duration::from_millis(500)).await;
    };

    tokio::select! {
        () = accept => {}
        () = complete => {}
        _ = terminated.recv() => {}
        _ = interrupted.recv() => {}
    }
    Ok(())
}

/// Answers one request. Connections are not kept, so that none outlives this short-lived server.
async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    desk: &FoundingDesk,
    router: axum::Router,
) -> Option<()> {
    let service = hyper::service::service_fn(|request| {
        let router = router.clone();
        async move {
            Ok::<_, std::convert::Infallible>(crate::http::routes::guarded(
                desk.url.answer(router, request).await,
                false,
            ))
        }
    });
    http1::Builder::new()
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service)
        .await
        .ok()
}
