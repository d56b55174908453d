//! Builds the TLS settings for both ends of a link, and checks the certificate that the other end presents.
//! Invariant: only TLS 1.3 is used. A node is dialled by its own name, so that no other node can impersonate it.

use super::authority::{Pin, TlsError};
use super::cipher::PeerCipher;
use super::credentials::Credentials;
use parking_lot::RwLock;
use proto::ids::{ClusterId, NodeId};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme};
use std::sync::Arc;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The end of every node's name.
pub const NODE_NAME_SUFFIX: &str = ".everdesk.internal";

/// The DNS name in a node's certificate.
pub fn node_name(cluster: ClusterId, node: NodeId) -> String {
    format!("{node}.{cluster}{NODE_NAME_SUFFIX}")
}

fn server_name(cluster: ClusterId, node: NodeId) -> Result<ServerName<'static>, TlsError> {
    ServerName::try_from(node_name(cluster, node)).map_err(|error| TlsError::NotFromCluster(error.to_string()))
}

/// The certificate that this node presents to its peers, and the authorities it trusts. Replaced at run time when
/// authorities change.
pub struct TlsIdentities {
    cluster: ClusterId,
    current: RwLock<ByCipher>,
    preferred: watch::Sender<PeerCipher>,
}

struct ByCipher {
    aes: Configs,
    sm4: Configs,
}

impl ByCipher {
    fn new(credentials: &Credentials) -> Result<ByCipher, TlsError> {
        Ok(ByCipher { aes: configs(credentials, PeerCipher::Aes)?, sm4: configs(credentials, PeerCipher::Sm4)? })
    }
}

#[derive(Clone)]
struct Configs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl TlsIdentities {
    /// # Errors
    /// The key and the certificates are invalid or do not match.
    pub fn new(cluster: ClusterId, credentials: &Credentials) -> Result<TlsIdentities, TlsError> {
        Ok(TlsIdentities {
            cluster,
            current: RwLock::new(ByCipher::new(credentials)?),
            preferred: watch::Sender::new(PeerCipher::Aes),
        })
    }

    /// Uses other credentials from the next handshake on.
    /// # Errors
    /// Fails for the same reasons as `new`. The previous credentials then stay in use.
    pub fn replace(&self, credentials: &Credentials) -> Result<(), TlsError> {
        let updated = ByCipher::new(credentials)?;
        *self.current.write() = updated;
        Ok(())
    }

    /// Prefers a cipher from the next handshake on.
    pub(crate) fn prefer(&self, cipher: PeerCipher) {
        self.preferred.send_if_modified(|preferred| std::mem::replace(preferred, cipher) != cipher);
    }

    /// Reports each later change of the preferred cipher.
    pub(crate) fn watch_cipher(&self) -> watch::Receiver<PeerCipher> {
        self.preferred.subscribe()
    }

    fn preferred_configs(&self) -> Configs {
        match *self.preferred.borrow() {
            PeerCipher::Aes => self.current.read().aes.clone(),
            PeerCipher::Sm4 => self.current.read().sm4.clone(),
        }
    }

    pub fn acceptor(&self) -> TlsAcceptor {
        self.preferred_configs().server.into()
    }

    /// The TLS settings and the expected name for dialling one node.
    /// # Errors
    /// Never fails for the node IDs of a cluster.
    pub fn connector(&self, to: NodeId) -> Result<(TlsConnector, ServerName<'static>), TlsError> {
        Ok((self.preferred_configs().client.into(), server_name(self.cluster, to)?))
    }

    /// Whether the other end's certificate, which TLS has already verified, belongs to `node`.
    pub fn is_certificate_of(&self, presented: Option<&[CertificateDer<'_>]>, node: NodeId) -> bool {
        let Some(certificate) = presented.and_then(<[_]>::first) else { return false };
        let Ok(name) = server_name(self.cluster, node) else { return false };
        webpki::EndEntityCert::try_from(certificate)
            .is_ok_and(|certificate| certificate.verify_is_valid_for_subject_name(&name).is_ok())
    }
}

fn configs(credentials: &Credentials, cipher: PeerCipher) -> Result<Configs, TlsError> {
    let mut roots = RootCertStore::empty();
    for trusted in &credentials.trusted {
        roots.add(CertificateDer::from(trusted.clone()))?;
    }
    let roots = Arc::new(roots);
    let chain = || vec![credentials.certificate.clone().into(), credentials.issuer.clone().into()];
    let key = || PrivatePkcs8KeyDer::from(credentials.key.clone()).into();
    // A machine that wants to join has no certificate yet. A link needs one: see `TlsIdentities::is_certificate_of`.
    let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), cipher.provider())
        .allow_unauthenticated()
        .build()
        .map_err(|error| TlsError::NotFromCluster(error.to_string()))?;
    let mut server = ServerConfig::builder_with_provider(cipher.provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(clients)
        .with_single_cert(chain(), key())?;
    // Disable resumption, because a resumed session would only prove the peer's earlier identity.
    server.send_tls13_tickets = 0;
    // A peer that is starting or joining does not know the setting yet.
    server.ignore_client_order = cipher == PeerCipher::Sm4;
    let mut client = ClientConfig::builder_with_provider(cipher.provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain(), key())?;
    client.resumption = rustls::client::Resumption::disabled();
    Ok(Configs { server: Arc::new(server), client: Arc::new(client) })
}

/// Settings for a machine that wants to join. It recognises the cluster by the pins in its token, and has no
/// certificate yet.
/// # Errors
/// Never fails with the algorithms of this build.
pub fn joiner_config(pins: Vec<Pin>) -> Result<TlsConnector, TlsError> {
    let provider = PeerCipher::Aes.provider();
    let algorithms = provider.signature_verification_algorithms;
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned { pins, algorithms }))
        .with_no_client_auth();
    config.enable_sni = false;
    Ok(Arc::new(config).into())
}

/// Accepts any node whose certificate chain leads to an authority with one of these pins.
#[derive(Debug)]
struct Pinned {
    pins: Vec<Pin>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let unknown = || rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let root = chain.iter().find(|presented| self.pins.contains(&Pin::of(presented))).ok_or_else(unknown)?;
        let anchor = webpki::anchor_from_trusted_cert(root).map_err(|_| unknown())?;
        let parsed = webpki::EndEntityCert::try_from(certificate).map_err(|_| unknown())?;
        let usage = webpki::KeyUsage::server_auth();
        parsed
            .verify_for_usage(self.algorithms.all, &[anchor], &[], now, usage, None, None)
            .map_err(|_| rustls::Error::InvalidCertificate(CertificateError::BadSignature))?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("TLS 1.3 only".into()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
