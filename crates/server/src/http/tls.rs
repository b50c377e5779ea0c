//! The server's certificate, reloaded when its files are renewed.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use althing::internal::encoding::{self, MAX_CERTIFICATE_BYTES};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::block_in_place;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{self, crypto};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::time::Time;
use zeroize::Zeroizing;

use crate::{ServeError, TlsFiles};
use althing::Timestamp;

const POLL: Duration = Duration::from_secs(1);

/// The certificate chain that new connections get.
#[derive(Clone)]
pub(crate) struct ServedCertificate {
    pub(crate) acceptor: TlsAcceptor,
    /// The validity of the certificate in the chain that expires first; `None` if none can be parsed.
    pub(crate) validity: Option<Validity>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Validity {
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
}

impl Validity {
    fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let validity = certificate.tbs_certificate.validity;
        let timestamp = |time: Time| {
            let micros = u64::try_from(time.to_unix_duration().as_micros()).ok();
            let time = micros.and_then(Timestamp::from_micros);
            time.unwrap_or(Timestamp::MAX)
        };
        Some(Self {
            from: timestamp(validity.not_before),
            until: timestamp(validity.not_after),
        })
    }
}

/// Loads the certificate, and watches it until the receiver is dropped.
pub(crate) fn watched(files: &TlsFiles) -> Result<watch::Receiver<ServedCertificate>, ServeError> {
    // Contents are compared, because mounted secrets change through symbolic links.
    let mut loaded = read_pem(&files.certificate).ok();
    let ((current, receiver), files) = (watch::channel(load(files)?), files.clone());

    tokio::spawn(async move {
        let mut refused = None;
        while !current.is_closed() {
            sleep(POLL).await;
            let found = block_in_place(|| read_pem(&files.certificate).ok());
            if found == loaded {
                continue;
            }

            match block_in_place(|| load(&files)) {
                Ok(renewed) => {
                    current.send_replace(renewed);
                    loaded = found;
                    tracing::info!("loaded the renewed TLS certificate");
                }
                // The key may simply not have been written yet, so this is tried again.
                Err(error) if refused.as_ref() != Some(&found) => {
                    refused = Some(found);
                    tracing::warn!(%error, "keeping the previous TLS certificate");
                }
                Err(_) => {}
            }
        }
    });
    Ok(receiver)
}

fn read_pem(path: &Path) -> io::Result<Zeroizing<String>> {
    encoding::read(File::open(path)?, MAX_CERTIFICATE_BYTES)
}

fn load(files: &TlsFiles) -> Result<ServedCertificate, ServeError> {
    let problem = |path: &PathBuf, problem: &dyn ToString| ServeError::Tls {
        path: path.clone(),
        problem: problem.to_string(),
    };
    let read = |path: &PathBuf| read_pem(path).map_err(|error| problem(path, &error));
    let TlsFiles { certificate, key } = files;

    let chain = CertificateDer::pem_slice_iter(read(certificate)?.as_bytes())
        .collect::<Result<Vec<_>, _>>();
    let chain = chain.map_err(|error| problem(certificate, &error))?;
    let validities = chain.iter().filter_map(Validity::of);
    let validity = validities.min_by_key(|validity| validity.until);

    let private = PrivateKeyDer::from_pem_slice(read(key)?.as_bytes());
    let private = private.map_err(|error| problem(key, &error))?;

    let provider = Arc::new(crypto::aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .and_then(|it| it.with_no_client_auth().with_single_cert(chain, private));
    let config = config.map_err(|error| problem(certificate, &error))?;
    Ok(ServedCertificate {
        acceptor: TlsAcceptor::from(Arc::new(config)),
        validity,
    })
}
