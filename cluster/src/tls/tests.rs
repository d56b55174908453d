//! Tests which nodes accept each other's certificates.

use super::*;
use proto::ids::{ClusterId, NodeId};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::{TlsConnector, TlsStream};

const CLUSTER: ClusterId = ClusterId(0xabc);

fn issue(authority: &Authority, node: u32) -> Credentials {
    Credentials::issue(authority, vec![authority.certificate.clone()], CLUSTER, NodeId(node))
        .expect("the authority is valid")
}

fn identities(credentials: &Credentials) -> TlsIdentities {
    TlsIdentities::new(CLUSTER, credentials).expect("the credentials are valid")
}

/// Does a handshake and sends a byte in each direction. Returns whether the server accepts the client as node
/// `claimed`.
async fn handshake(
    server: &TlsIdentities,
    (connector, name): (TlsConnector, ServerName<'static>),
    claimed: NodeId,
) -> std::io::Result<bool> {
    let (client_io, server_io) = tokio::io::duplex(16 << 10);
    let serve = async {
        let mut stream = TlsStream::from(server.acceptor().accept(server_io).await?);
        stream.read_u8().await?;
        stream.write_u8(1).await?;
        stream.flush().await?;
        std::io::Result::Ok(server.is_certificate_of(stream.get_ref().1.peer_certificates(), claimed))
    };
    let dial = async {
        let mut stream = connector.connect(name, client_io).await?;
        stream.write_u8(1).await?;
        stream.flush().await?;
        stream.read_u8().await
    };
    let (accepted, answered) = futures_util::future::join(serve, dial).await;
    answered?;
    accepted
}

#[tokio::test]
async fn certificate_authenticates_only_its_own_node() {
    let authority = Authority::generate_authority(CLUSTER).unwrap();
    let (one, two) = (identities(&issue(&authority, 1)), identities(&issue(&authority, 2)));
    assert!(handshake(&one, two.connector(NodeId(1)).unwrap(), NodeId(2)).await.unwrap());
    assert!(!handshake(&one, two.connector(NodeId(1)).unwrap(), NodeId(3)).await.unwrap(), "another node's ID");
    assert!(handshake(&one, two.connector(NodeId(3)).unwrap(), NodeId(2)).await.is_err(), "another node answers");
    let foreign = identities(&issue(&Authority::generate_authority(CLUSTER).unwrap(), 2));
    assert!(handshake(&one, foreign.connector(NodeId(1)).unwrap(), NodeId(2)).await.is_err(), "another authority");
}

#[tokio::test]
async fn joining_node_accepts_only_the_pinned_cluster_key() {
    let (ours, other) =
        (Authority::generate_authority(CLUSTER).unwrap(), Authority::generate_authority(CLUSTER).unwrap());
    let any = || ServerName::try_from("any.internal").unwrap();
    let joiner = |pin| (joiner_config(vec![pin]).unwrap(), any());
    let one = identities(&issue(&ours, 1));
    assert!(!handshake(&one, joiner(ours.pin()), NodeId(2)).await.unwrap(), "a joining node has no certificate");
    assert!(handshake(&one, joiner(other.pin()), NodeId(2)).await.is_err());
    // A server that presents the pinned certificate without having its key cannot sign with it.
    let forged = Credentials { issuer: ours.certificate.clone(), ..issue(&other, 1) };
    assert!(handshake(&identities(&forged), joiner(ours.pin()), NodeId(2)).await.is_err());
}

#[tokio::test]
async fn both_authorities_are_trusted_during_a_rotation() {
    let (old, new) = (Authority::generate_authority(CLUSTER).unwrap(), Authority::generate_authority(CLUSTER).unwrap());
    let both = vec![old.certificate.clone(), new.certificate.clone()];
    let node = |authority, number| Credentials { trusted: both.clone(), ..issue(authority, number) };
    let (one, two) = (identities(&node(&old, 1)), identities(&node(&new, 2)));
    assert!(handshake(&one, two.connector(NodeId(1)).unwrap(), NodeId(2)).await.unwrap());
    assert!(handshake(&two, one.connector(NodeId(2)).unwrap(), NodeId(1)).await.unwrap());
    one.replace(&issue(&new, 1)).unwrap();
    assert!(handshake(&one, two.connector(NodeId(1)).unwrap(), NodeId(2)).await.unwrap());
    let late = identities(&issue(&old, 3));
    assert!(handshake(&one, late.connector(NodeId(1)).unwrap(), NodeId(3)).await.is_err(), "untrusted old authority");
}

#[test]
fn names_in_a_request_are_not_copied_to_the_certificate() {
    let authority = Authority::generate_authority(CLUSTER).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::new(vec!["n1.everdesk.internal".to_owned()]).unwrap();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let request = params.serialize_request(&key).map(|request| request.der().to_vec());
    // A request for a certificate authority is refused, or that part is ignored; it is never granted.
    let Ok(signed) = authority.sign(&request.unwrap(), &node_name(CLUSTER, NodeId(2))) else { return };
    let signed = rustls::pki_types::CertificateDer::from(signed);
    let parsed = webpki::EndEntityCert::try_from(&signed).unwrap();
    let names: Vec<&str> = parsed.valid_dns_names().collect();
    assert_eq!(names, [node_name(CLUSTER, NodeId(2))]);
}

#[test]
fn pin_round_trips_as_text_and_garbage_requests_fail() {
    let authority = Authority::generate_authority(CLUSTER).unwrap();
    assert_eq!(authority.pin().to_string().parse(), Ok(authority.pin()));
    assert!("short".parse::<Pin>().is_err());
    assert!(authority.sign(b"garbage", "x").is_err());
    assert_eq!(format!("{authority:?}"), format!("Authority({})", authority.pin()), "no key in logs");
}

async fn negotiate(server: &TlsIdentities, (connector, name): (TlsConnector, ServerName<'static>)) -> PeerCipher {
    let (client_io, server_io) = tokio::io::duplex(16 << 10);
    let (accepted, _dialled) =
        tokio::try_join!(server.acceptor().accept(server_io), connector.connect(name, client_io)).unwrap();
    PeerCipher::from_suite(accepted.get_ref().1.negotiated_cipher_suite())
}

#[tokio::test]
async fn a_link_uses_sm4_if_one_end_prefers_it_and_both_have_it() {
    use PeerCipher::{Aes, Sm4};
    let authority = Authority::generate_authority(CLUSTER).unwrap();
    let (one, two) = (identities(&issue(&authority, 1)), identities(&issue(&authority, 2)));
    for (server, client, expected) in [(Aes, Aes, Aes), (Aes, Sm4, Sm4), (Sm4, Aes, Sm4), (Sm4, Sm4, Sm4)] {
        one.prefer(server);
        two.prefer(client);
        one.replace(&issue(&authority, 1)).unwrap();
        assert_eq!(negotiate(&one, two.connector(NodeId(1)).unwrap()).await, expected);
    }
    let (_, name) = two.connector(NodeId(1)).unwrap();
    assert_eq!(negotiate(&one, (joiner_config(vec![authority.pin()]).unwrap(), name.clone())).await, Sm4);
    let mut roots = rustls::RootCertStore::empty();
    roots.add(authority.certificate.clone().into()).unwrap();
    let older = rustls::ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let older =
        older.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots).with_no_client_auth();
    assert_eq!(negotiate(&one, (std::sync::Arc::new(older).into(), name)).await, Aes);
}
