//! Implements both sides of joining an existing cluster.
//! Invariant: the token is sent only to a cluster with the pinned key, and the certificate names only the node ID that
//! the meta group assigned.

use super::start::{Join, StartError};
use super::{ClusterNode, Identity};
use crate::tls::{Credentials, Pin, check_request, joiner_config, new_key, node_name, request};
use crate::transport::{HandshakeError, Socket, dial_join};
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, NodeAddress};
use proto::peer::{Hello, HelloReply, MetaReply};
use proto::testing::failpoints::FailPoint;
use proto::version::{SERVED_MIN, VERSION_MAX, Versions, version_text};
use sha2::Digest;
use std::path::Path;
use std::time::Duration;

/// Number of attempts to reach a node of the cluster, half a second apart.
const TRIES: u32 = 60;
/// Longest wait for the meta group on behalf of a joining machine.
const ADMIT_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout for checking which cluster listens at the `--join` address when a member restarts.
const VERIFY_CLUSTER_TIMEOUT: Duration = Duration::from_secs(3);
/// Explains the argument of `--join` in error messages.
const PEER_ADDRESS: &str = "--join takes the --peer-listen address of an existing node (default port: 7080)";
const NO_AUTHORITY: &str = "this node has not loaded the cluster's certificate authority yet: try again";

/// Joins the cluster through any of its nodes.
/// # Errors
/// `JoinRefused` with the reason that the cluster gave.
pub(super) async fn join_cluster(
    join: &Join,
    address: &NodeAddress,
    data_dir: &Path,
) -> Result<(Identity, Credentials, u16), StartError> {
    let refused = |reason: &str| Err(StartError::JoinRefused(reason.to_owned()));
    let Some(pins) = pins(&join.token) else {
        return refused("this is not a join token: copy the whole line that `everdesk token create` prints");
    };
    let key = load_or_create_join_key(data_dir)?;
    let hello = Hello::Enroll {
        token: join.token.clone(),
        request: request_number(&key),
        address: address.clone(),
        certificate_request: request(&key)?,
        protocol_min: SERVED_MIN,
        protocol_max: VERSION_MAX,
    };
    let mut target = join.address.clone();
    let mut last = String::new();
    for _ in 0..TRIES {
        match dial_join(&target, &pins, &hello).await {
            Ok(HelloReply::Enrolled { cluster, node, shards, nodes, certificate, issuer, trusted, version }) => {
                let peers = nodes.into_iter().filter(|(id, _)| *id != node).collect();
                let (meta_replica, founder, incarnation) = (None, false, 1);
                let identity = Identity { cluster, node, shards, meta_replica, founder, incarnation, peers };
                return Ok((identity, Credentials { key, certificate, issuer, trusted, authority: None }, version));
            }
            Ok(HelloReply::Refused { reason }) => return Err(StartError::JoinRefused(reason)),
            Ok(HelloReply::WrongVersion { version }) => return Err(StartError::JoinRefused(version_text(version))),
            Ok(HelloReply::Redirect { peer }) => target = peer,
            Ok(HelloReply::Linked { .. } | HelloReply::Joined { .. }) => return refused("unexpected response"),
            Err(HandshakeError::Tls(rustls::Error::InvalidCertificate(error))) => {
                let problem = "does not have the key that the token expects, so the token was not sent";
                return refused(&format!("the address belongs to another cluster: {target} {problem} ({error})"));
            }
            // Something other than a peer port answers, usually the port for clients.
            Err(HandshakeError::Magic | HandshakeError::Tls(rustls::Error::InvalidMessage(_))) => {
                return refused(&format!("{target} is not a peer address: {PEER_ADDRESS}"));
            }
            Err(error) => {
                if last.is_empty() {
                    tracing::warn!(address = target, %error, "no response yet, retrying for 30 seconds: {PEER_ADDRESS}");
                }
                last = error.to_string();
                target = join.address.clone();
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(StartError::JoinRefused(format!("{} is not responding ({last}): {PEER_ADDRESS}", join.address)))
}

/// Refuses to start when the data directory belongs to a different cluster than the one that `--join` names. Otherwise
/// the operator would unknowingly run a second cluster.
/// # Errors
/// `OtherCluster`.
pub(super) async fn check_same_cluster(join: &Join, credentials: &Credentials) -> Result<(), StartError> {
    let known: Vec<Pin> = credentials.trusted.iter().map(|certificate| Pin::of(certificate)).collect();
    // This is the usual case: the node restarts with the same flags as at its first start.
    if pins(&join.token).is_some_and(|named| named.iter().any(|pin| known.contains(pin))) {
        return Ok(());
    }
    // After the authority was renewed, an old token has the pin of a removed key, so check the node at that address.
    match tokio::time::timeout(VERIFY_CLUSTER_TIMEOUT, verify_cluster(&join.address, known)).await {
        Ok(Err(HandshakeError::Tls(rustls::Error::InvalidCertificate(_)))) => {
            Err(StartError::OtherCluster(join.address.clone()))
        }
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) | Err(_) => {
            let text =
                "the --join address is not responding, so this node cannot verify that it belongs to that cluster";
            tracing::warn!(address = join.address, "{text}");
            Ok(())
        }
    }
}

/// Succeeds when a node with a certificate of one of these authorities listens at `address`.
async fn verify_cluster(address: &str, known: Vec<Pin>) -> Result<(), HandshakeError> {
    let tls = joiner_config(known).map_err(|error| HandshakeError::Refused(error.to_string()))?;
    let any = rustls::pki_types::ServerName::IpAddress(std::net::Ipv4Addr::LOCALHOST.into());
    tls.connect(any, Socket::connect(address).await?).await?;
    Ok(())
}

/// Returns the key for this machine's join request. It is on the disk once this returns, so that it stays the same
/// after a crash.
fn load_or_create_join_key(data_dir: &Path) -> Result<Vec<u8>, StartError> {
    if let Some(known) = Credentials::load(data_dir)? {
        return Ok(known.key);
    }
    let (certificate, issuer, trusted) = (Vec::new(), Vec::new(), Vec::new());
    let pending = Credentials { key: new_key()?, certificate, issuer, trusted, authority: None };
    pending.save(data_dir)?;
    Ok(pending.key)
}

/// The number of a join request, computed from the key. A machine that crashed after it was admitted repeats the
/// request with the same number, and becomes the same node.
fn request_number(key: &[u8]) -> u128 {
    let digest = sha2::Sha256::new_with_prefix(b"everdesk join").chain_update(key).finalize();
    u128::from_le_bytes(*digest.first_chunk().expect("SHA-256 has 32 bytes"))
}

/// The pins in a token of the form `join.SECRET.PIN[.PIN]`.
pub(crate) fn pins(token: &str) -> Option<Vec<Pin>> {
    let mut parts = token.split('.');
    let pins: Option<Vec<Pin>> = (parts.next() == Some("join") && parts.next().is_some())
        .then(|| parts.map(|pin| pin.parse().ok()).collect())?;
    pins.filter(|pins| !pins.is_empty())
}

impl ClusterNode {
    /// The part of a join token after its secret: the pins by which the joining machine recognises this cluster.
    pub fn join_pins(&self) -> String {
        let pin = |certificate: &Vec<u8>| Pin::of(certificate).to_string();
        self.credentials.lock().trusted.iter().map(pin).collect::<Vec<_>>().join(".")
    }

    pub(super) async fn handle_join(&self, hello: Hello) -> HelloReply {
        let refused = |reason: String| HelloReply::Refused { reason };
        let Hello::Enroll { token, request, address, certificate_request, protocol_min, protocol_max } = hello else {
            return refused("not a join request".into());
        };
        let version = self.version();
        if !(Versions { min: protocol_min, max: protocol_max }).supports(version) {
            return HelloReply::WrongVersion { version };
        }
        // Check this before the token is used up.
        if let Err(error) = check_request(&certificate_request) {
            return refused(format!("invalid certificate request: {error}"));
        }
        if self.with_meta(|state| state.signing_authority()).flatten().is_none() {
            return refused(NO_AUTHORITY.into());
        }
        let token = sha2::Sha256::digest(token.as_bytes()).into();
        match self.meta_propose(MetaCommand::Join { token, request, address }, ADMIT_TIMEOUT).await {
            MetaReply::Node { node, shards } => {
                FailPoint::BeforeCertified.pass();
                self.certify(node, shards, &certificate_request)
            }
            MetaReply::Refused { reason } => refused(reason),
            _ => refused("the cluster has no leader right now: try again".into()),
        }
    }

    fn certify(&self, node: NodeId, shards: u32, certificate_request: &[u8]) -> HelloReply {
        let refused = |reason: &str| HelloReply::Refused { reason: reason.to_owned() };
        let known = self.with_meta(|state| {
            let nodes = state.members().map(|(id, row)| (id, row.address.clone())).collect::<Vec<_>>();
            (nodes, state.signing_authority(), state.trusted())
        });
        let Some((nodes, Some(authority), trusted)) = known else {
            return refused(NO_AUTHORITY);
        };
        match authority.sign(certificate_request, &node_name(self.cluster, node)) {
            Ok(certificate) => {
                let (cluster, issuer) = (self.cluster.0, authority.certificate);
                let version = self.version();
                HelloReply::Enrolled { cluster, node, shards, nodes, certificate, issuer, trusted, version }
            }
            Err(error) => refused(&format!("failed to issue a certificate: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn join_request_keeps_its_number_after_a_crash() {
        let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let key = load_or_create_join_key(dir.path()).unwrap();
        assert_eq!(load_or_create_join_key(dir.path()).unwrap(), key);
        assert!(check_request(&request(&key).unwrap()).is_ok());
        assert_ne!(request_number(&load_or_create_join_key(other.path()).unwrap()), request_number(&key));
    }

    #[test]
    fn a_join_token_carries_one_or_two_pins() {
        let pin = "A".repeat(43);
        assert_eq!(pins(&format!("join.secret.{pin}")).map(|pins| pins.len()), Some(1));
        assert_eq!(pins(&format!("join.secret.{pin}.{pin}")).map(|pins| pins.len()), Some(2));
        for bad in ["", "join.secret", "join.secret.", "admin.secret.AAAA", "join.secret.AAAA"] {
            assert_eq!(pins(bad), None, "{bad}");
        }
    }
}
