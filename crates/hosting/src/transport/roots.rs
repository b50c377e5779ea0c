//! The certificate authorities that clients trust. They are read again for new connections, so that a running process
//! keeps working after its server's CA is replaced.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use althing::internal::encoding::{self, MAX_CERTIFICATE_BYTES};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use ureq::config::Config;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::unversioned::transport::{ConnectionDetails, Connector, RustlsConnector, Transport};

/// Names further authorities. Unlike `SSL_CERT_FILE`, it means nothing to a wrapped model that inherits it.
const CA_FILE: &str = "ALTHING_CA_FILE";

/// How long loaded roots are reused: long enough that connecting to every peer reads the files once.
const KEPT_FOR: Duration = Duration::from_secs(1);

/// Adds TLS to a connection.
#[derive(Debug)]
pub(super) struct CurrentRoots;

impl<In: Transport> Connector<In> for CurrentRoots {
    type Out = Box<dyn Transport>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        chained: Option<In>,
    ) -> Result<Option<Self::Out>, ureq::Error> {
        if !details.needs_tls() {
            return Ok(chained.map(|plain| Box::new(plain) as Self::Out));
        }

        let provider = rustls::crypto::aws_lc_rs::default_provider();
        let tls = TlsConfig::builder()
            .root_certs(trusted_roots()?)
            .unversioned_rustls_crypto_provider(Arc::new(provider))
            .build();
        let config = Config::builder().proxy(None).tls_config(tls).build();
        let details = ConnectionDetails {
            config: &config,
            addrs: details.addrs.clone(),
            current_time: Arc::clone(&details.current_time),
            run_connector: Arc::clone(&details.run_connector),
            register_shutdown: Arc::clone(&details.register_shutdown),
            ..*details
        };

        // A connector keeps the roots of its first connection, so each connection gets its own.
        let secured = RustlsConnector::default().connect(&details, chained)?;
        Ok(secured.map(|secured| Box::new(secured) as Self::Out))
    }
}

fn trusted_roots() -> io::Result<RootCerts> {
    static LOADED: Mutex<Option<(Instant, RootCerts)>> = Mutex::new(None);
    let mut loaded = LOADED.lock();
    if let Some((at, roots)) = &*loaded
        && at.elapsed() < KEPT_FOR
    {
        return Ok(roots.clone());
    }
    let authorities = trusted_authorities()?;
    let roots = authorities
        .iter()
        .map(|root| Certificate::from_der(root).to_owned());
    let roots = RootCerts::from(roots);
    *loaded = Some((Instant::now(), roots.clone()));
    Ok(roots)
}

/// The system's certificate authorities, and those in `ALTHING_CA_FILE`.
pub fn trusted_authorities() -> io::Result<Vec<CertificateDer<'static>>> {
    let mut found = rustls_native_certs::load_native_certs().certs;
    if let Some(file) = std::env::var_os(CA_FILE).filter(|file| !file.is_empty()) {
        let file = Path::new(&file);
        found.extend(authorities_in(file).map_err(|error| {
            io::Error::other(format!("{CA_FILE}: {}: {error}", file.display()))
        })?);
    }
    Ok(found)
}

fn authorities_in(file: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let pem = encoding::read(File::open(file)?, MAX_CERTIFICATE_BYTES)?;
    let found = Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
    if found.is_empty() {
        return Err(io::Error::other("expected PEM certificates"));
    }
    Ok(found)
}
