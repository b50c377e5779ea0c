//! Listening sockets, connection limits and shutdown.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::api::leases;
use crate::auth::access::{AccessMode, PeerAddress, block};
use crate::auth::owner;
use crate::auth::tokens::ApiToken;
use crate::http::connections::{ConnectionSeat, Connections};
use crate::http::routes;
use crate::http::tls;
use crate::http::tls::ServedCertificate;
use crate::service::Service;
use crate::tasks::anchors;
use crate::tasks::health;
use crate::tasks::mail;
use crate::tasks::resources;
use crate::tasks::shared_use;
use crate::tasks::waking::{self, Channel};
use crate::tasks::webhook;
use crate::tasks::webhook::Webhook;
use crate::{MailSettings, ServeError, ServerConfig, following};
use althing::internal::{files, shared_volume};
use althing_hosting::internal::{OwnerTokenFiles, Replication};

/// The size limit for a request's headers.
const HEAD_BYTES: usize = 32 << 10;

/// The file descriptors reserved for the ledger, its readers, tokens and keys, with a good margin.
const OTHER_FILES: u64 = 192;

/// How long to wait after `accept` fails.
const PAUSE: Duration = Duration::from_millis(100);

/// The least time that a shutdown allows for anchoring the records.
const MIN_ANCHOR_TIME: Duration = Duration::from_secs(5);

/// Connections that may wait to be accepted, as for [`TcpListener::bind`].
const BACKLOG: u32 = 128;

/// The socket, and everything else that can fail before the ledger is opened.
pub(crate) struct Listener {
    /// Comes first, so that it is dropped before the socket.
    owner: Option<(ApiToken, OwnerTokenFiles)>,
    listener: TcpListener,
    tls: Option<watch::Receiver<ServedCertificate>>,
    terminated: Signal,
    interrupted: Signal,
    connections: Connections,
    webhook: Option<Webhook>,
    mail: Option<MailSettings>,
    grace: Duration,
}

impl Listener {
    pub(crate) async fn bind(config: &ServerConfig) -> Result<Self, ServeError> {
        let address = config.listen;
        if config.tls.is_none() && !config.insecure && !address.ip().is_loopback() {
            return Err(ServeError::Insecure(address));
        }

        // Log rotation and closed terminals send this. The handler stays after the value is dropped.
        drop(signal(SignalKind::hangup())?);
        let refused = |source| ServeError::Address { address, source };
        let webhook = config.webhook.as_ref();
        let tls = config.tls.as_ref().map(tls::watched).transpose()?;
        let listener = bind(address).await.map_err(refused)?;
        Ok(Self {
            owner: leave_owner_token(config, listener.local_addr()?),
            tls,
            terminated: signal(SignalKind::terminate())?,
            interrupted: signal(SignalKind::interrupt())?,
            connections: Connections::new(allowed(config.connections)),
            webhook: webhook
                .map(|url| Webhook::open(&config.ledger, url, config.webhook_notices))
                .transpose()
                .map_err(ServeError::Webhook)?,
            mail: config.mail.clone(),
            grace: config.grace,
            listener,
        })
    }

    pub(crate) async fn run(
        self,
        mut service: Service,
        listening: impl FnOnce(SocketAddr),
    ) -> Result<(), ServeError> {
        // Variables are dropped in the opposite order.
        let Self {
            listener,
            owner,
            tls,
            mut terminated,
            mut interrupted,
            connections,
            webhook,
            mail,
            grace,
        } = self;

        service.certificate.clone_from(&tls);
        service.owner_token = owner.as_ref().map(|(token, _)| token.clone());
        let service = Arc::new(service);
        shared_volume::reclaim_files_in(&files::resolve(&service.dir))?;
        let _served = Replication::of(&service.node)
            .mark_served()
            .inspect_err(|error| {
                tracing::warn!(%error, "the status can't tell that this server is running");
            });

        // Starting the follower first catches up with the group, which blocks on the network.
        let follower = tokio::task::block_in_place(|| {
            let warn = |trouble: &str| tracing::warn!(trouble, "replication needs attention");
            service.node.follow_with(warn)
        });
        let follower = follower.map_err(io::Error::other)?;
        let watcher = leases::watch(Arc::clone(&service))?;

        // Dropping the set aborts these background tasks.
        let mut besides = JoinSet::new();
        besides.spawn(health::alert(Arc::clone(&service), mail.clone()));
        besides.spawn(resources::warn(Arc::clone(&service), mail.clone()));
        besides.spawn(following::approve_identical_stops(Arc::clone(&service)));
        besides.spawn(leases::keep_gates(Arc::clone(&service)));
        besides.spawn(anchors::run(Arc::clone(&service)));
        besides.spawn(shared_use::run(Arc::clone(&service)));
        // The first request need not wait until all records are counted.
        let counting = Arc::clone(&service);
        besides.spawn_blocking(move || {
            if let Ok(authorizer) = counting.ledger.authorizer_or_last() {
                // The first request that needs the counts reports any error.
                drop(counting.uses(&authorizer));
            }
        });
        waking::note_channels(&service, mail.is_some(), webhook.as_ref());
        match webhook.map(Arc::new) {
            Some(webhook) => {
                if webhook.gets_notices {
                    let channel = Channel::Webhook(Arc::clone(&webhook));
                    besides.spawn(waking::run(Arc::clone(&service), channel));
                }
                besides.spawn(webhook::run(Arc::clone(&service), webhook));
            }
            // Without a webhook, clear any failure that the previous server left behind.
            None => webhook::note_outcome(&service.dir, None),
        }
        if let Some(mail) = mail.map(Arc::new) {
            besides.spawn(waking::run(
                Arc::clone(&service),
                Channel::Mail(Arc::clone(&mail)),
            ));
            besides.spawn(mail::run(Arc::clone(&service), mail));
        }

        let front = Front {
            tls,
            router: routes::router(&service),
            service: Arc::clone(&service),
            connections: Arc::new(connections),
            served: GracefulShutdown::new(),
        };

        listening(listener.local_addr()?);
        tokio::select! {
            () = front.accept(&listener) => {}
            _ = terminated.recv() => {}
            _ = interrupted.recv() => {}
        }

        service.ending.send_replace(true);
        drop(owner);
        drop(listener);
        tracing::info!("shutting down: no longer accepting connections");
        if timeout(grace, front.served.shutdown()).await.is_err() {
            tracing::warn!("some connections did not end in time");
        }
        drop(besides);

        // The watcher may still be recording the end of a model, which the anchor has to cover. A thread that is still
        // signing during exit can also make the process abort.
        let _ = watcher.join();
        // Flush the denials first, so that the anchor covers them. Stop the follower only afterwards, because a replica
        // needs it to learn that the host has recorded the anchor.
        service.denials.flush();
        anchors::at_shutdown(&service, grace.max(MIN_ANCHOR_TIME)).await;
        drop(follower);
        service.denials.flush();
        service.ledger.close();
        Ok(())
    }
}

/// A failure does not stop the server, because other clients have their own tokens.
fn leave_owner_token(
    config: &ServerConfig,
    bound: SocketAddr,
) -> Option<(ApiToken, OwnerTokenFiles)> {
    if config.effective_access() == AccessMode::Open {
        return None;
    }
    let created = owner::create(config.state_directory.as_deref()?, bound);
    if let Err(error) = &created {
        tracing::warn!(%error, "no token can be left for this user's programs, so they need ALTHING_TOKEN");
    }
    created.ok()
}

/// Listens on `address`. `[::]` stands for every IPv4 and IPv6 address that the machine has, so that one setting works
/// on every machine.
pub(crate) async fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    if address.ip() != Ipv6Addr::UNSPECIFIED {
        return TcpListener::bind(address).await;
    }
    let Ok(socket) = TcpSocket::new_v6() else {
        tracing::info!("IPv6 is not available, so the server listens only on IPv4");
        return TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await;
    };

    // The default depends on the system's settings.
    rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Raises the open-file limit as far as the system allows, and returns how many of the `wanted` connections fit while
/// leaving enough descriptors for the ledger.
fn allowed(wanted: usize) -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: maximum,
        maximum,
    };
    // If this fails, the old limit stays, and is read back below.
    let _ = setrlimit(Resource::Nofile, raised);
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let possible = usize::try_from(files.saturating_sub(OTHER_FILES)).unwrap_or(usize::MAX);
    if possible < wanted {
        tracing::warn!(
            files,
            connections = possible,
            "the open-file limit allows fewer connections"
        );
    }
    wanted.min(possible).max(1)
}

/// The state that all connections share.
struct Front {
    tls: Option<watch::Receiver<ServedCertificate>>,
    router: Router,
    service: Arc<Service>,
    connections: Arc<Connections>,
    served: GracefulShutdown,
}

impl Front {
    async fn accept(&self, listener: &TcpListener) {
        loop {
            let (stream, peer) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "no connection can be accepted");
                    sleep(PAUSE).await;
                    continue;
                }
            };

            let _ = stream.set_nodelay(true);
            drop_the_deaf(&stream, self.service.patience);
            // An IPv6 socket reports an IPv4 client as ::ffff:192.0.2.1.
            let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
            let peer = PeerAddress(peer, block(peer.ip()).into());

            let seat = Arc::new(self.connections.enter(Arc::clone(&peer.1)));
            let counted = self.service.news.metrics.connection();
            let served = self.serve(stream, peer.clone(), Arc::clone(&seat));

            tokio::spawn(async move {
                let _counted = counted;
                tokio::select! {
                    () = served => {}
                    () = seat.gives_way() => tracing::debug!(peer = %peer.0, "closed a connection to make room for another"),
                }
            });
        }
    }

    fn serve(
        &self,
        stream: TcpStream,
        peer: PeerAddress,
        seat: Arc<ConnectionSeat>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let tls = self
            .tls
            .as_ref()
            .map(|current| current.borrow().acceptor.clone());
        let (patience, address) = (self.service.patience, peer.0);
        let client = Speaker {
            peer,
            seat,
            router: self.router.clone(),
            service: Arc::clone(&self.service),
            watcher: self.served.watcher(),
            patience,
        };

        async move {
            let Some(tls) = tls else {
                return client.speak(stream).await;
            };
            match timeout(patience, tls.accept(stream)).await {
                Ok(Ok(stream)) => client.speak(stream).await,
                Ok(Err(error)) => tracing::debug!(peer = %address, %error, "no TLS"),
                Err(_) => tracing::debug!(peer = %address, "the TLS handshake timed out"),
            }
        }
    }
}

/// Tells the kernel to close the connection if the client accepts no data for `patience`. This works only on Linux.
fn drop_the_deaf(stream: &TcpStream, patience: Duration) {
    #[cfg(target_os = "linux")]
    {
        let millis = u32::try_from(patience.as_millis()).unwrap_or(u32::MAX);
        let _ = rustix::net::sockopt::set_tcp_user_timeout(stream, millis);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (stream, patience);
}

/// One client on one connection.
struct Speaker {
    peer: PeerAddress,
    seat: Arc<ConnectionSeat>,
    router: Router,
    service: Arc<Service>,
    watcher: Watcher,
    patience: Duration,
}

impl Speaker {
    async fn speak<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(self, stream: S) {
        let Self {
            peer,
            seat,
            router,
            service,
            watcher,
            patience,
        } = self;
        let address = peer.0;

        let answer = hyper::service::service_fn(move |mut request: hyper::Request<Incoming>| {
            seat.asks();
            request.extensions_mut().insert(peer.clone());
            let (router, service) = (router.clone(), Arc::clone(&service));
            async move { Ok::<_, Infallible>(service.url.answer(router, request).await) }
        });

        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(patience)
            .max_header_size(HEAD_BYTES)
            .serve_connection(TokioIo::new(stream), answer);
        if let Err(error) = watcher.watch(connection).await {
            tracing::debug!(peer = %address, %error, "connection ended");
        }
    }
}
