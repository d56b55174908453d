//! Tests certificate checks, redirects and path prefixes against small TLS servers on loopback.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use proto::client::{ErrorCode, Party};
use proto::ids::VisitorId;
use rcgen::{CertificateParams, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::http::HttpError;
use super::{Config, Connector, Item, Via};

const VIAS: [Via; 4] = [Via::Ws, Via::Protobuf, Via::Sse, Via::Poll];
const UNAVAILABLE: &str = "503 Unavailable";

/// Gives every request the same response, and has a self-signed certificate.
struct Server {
    url: String,
    /// Trusts this server's certificate.
    connector: Connector,
    request_lines: Arc<Mutex<Vec<String>>>,
    _task: JoinSet<()>,
}

impl Server {
    /// `head` is the status of the response, followed by any headers.
    async fn start(name: &str, expiry_year: i32, head: &str) -> Server {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(expiry_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        let config = ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()));
        let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let response = format!("HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
        let request_lines = Arc::new(Mutex::new(Vec::new()));
        let received = request_lines.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let Ok(mut socket) = acceptor.accept(socket).await.map(BufReader::new) else { continue };
                let mut line = String::new();
                socket.read_line(&mut line).await.unwrap();
                received.lock().push(line);
                socket.write_all(response.as_bytes()).await.unwrap();
                let _ = tokio::io::copy(&mut socket, &mut tokio::io::sink()).await;
            }
        });
        Server { url, connector: Connector::with_ca(certificate.pem().as_bytes()).unwrap(), request_lines, _task: task }
    }
}

/// Returns a client's first `count` items, or fewer if it stops.
async fn first_items(connector: &Connector, nodes: &[&str], via: Via, count: usize) -> Vec<Item> {
    let nodes = nodes.iter().map(|node| node.to_string()).collect();
    let config = Config::new(nodes, "token".to_owned(), Party::Visitor(VisitorId(1)));
    let deadline = Duration::from_secs(30);
    let (_client, mut items) = connector.start(Config { via, answer_within: deadline, ..config });
    let mut received = Vec::new();
    while received.len() < count {
        let Some(item) = tokio::time::timeout(deadline, items.recv()).await.unwrap() else { break };
        received.push(item);
    }
    received
}

#[tokio::test]
async fn a_bad_certificate_stops_the_client_before_any_request() {
    let unknown = Server::start("127.0.0.1", 2200, UNAVAILABLE).await;
    let expired = Server::start("127.0.0.1", 2001, UNAVAILABLE).await;
    let misnamed = Server::start("other.test", 2200, UNAVAILABLE).await;
    for (server, connector, reason) in [
        (&unknown, &Connector::default(), "its issuer is not trusted"),
        (&expired, &expired.connector, "certificate expired"),
        (&misnamed, &misnamed.connector, "not valid for name"),
    ] {
        for via in VIAS {
            let items = first_items(connector, &[&server.url], via, 2).await;
            let [Item::Stopped(error)] = &items[..] else { panic!("{via:?}: {items:?}") };
            assert!(error.code == ErrorCode::BadRequest && error.message.contains(reason), "{via:?}: {error:?}");
        }
        let error = connector.login(&server.url, "demo", "ann", "password").await.unwrap_err();
        assert!(matches!(&error, HttpError::Refused(error) if error.message.contains(reason)), "{error}");
        assert!(server.request_lines.lock().is_empty());
    }
}

#[tokio::test]
async fn the_client_stops_only_if_every_node_has_a_bad_certificate() {
    let untrusted = Server::start("127.0.0.1", 2200, UNAVAILABLE).await;
    let trusted = Server::start("127.0.0.1", 2200, UNAVAILABLE).await;
    let nodes = [&*untrusted.url, &*trusted.url];
    let items = first_items(&trusted.connector, &nodes, Via::Ws, 4).await;
    assert!(items.len() == 4 && items.iter().all(|item| matches!(item, Item::Disconnected { .. })), "{items:?}");
    let items = first_items(&Connector::default(), &nodes, Via::Ws, 4).await;
    assert!(matches!(items[..], [Item::Disconnected { .. }, Item::Stopped(_)]), "{items:?}");
}

#[tokio::test]
async fn neither_a_redirect_nor_a_failover_leaves_https() {
    let plain = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let plain_url = format!("http://{}", plain.local_addr().unwrap());
    let server = Server::start("127.0.0.1", 2200, &format!("302 Found\r\nlocation: {plain_url}/")).await;
    let requests = async {
        for via in VIAS {
            let items = first_items(&server.connector, &[&server.url], via, 1).await;
            assert!(matches!(&items[..], [Item::Disconnected { reason }] if reason.contains("302")), "{items:?}");
        }
        assert!(server.connector.site_key(&server.url, "demo").await.is_err());
        let items = first_items(&server.connector, &[&server.url, &plain_url], Via::Ws, 2).await;
        assert!(matches!(items[..], [Item::Stopped(_)]), "{items:?}");
    };
    tokio::select! {
        () = Box::pin(requests) => {}
        _ = plain.accept() => panic!("the client connected without TLS"),
    }
}

#[tokio::test]
async fn every_request_keeps_the_path_prefix() {
    let server = Server::start("127.0.0.1", 2200, UNAVAILABLE).await;
    let connector = &server.connector;
    let node = format!("{}/desk/", server.url);
    for via in VIAS {
        first_items(connector, &[&node], via, 1).await;
    }
    assert!(connector.login(&node, "demo", "ann", "password").await.is_err());
    assert!(connector.create_visitor(&node, "demo").await.is_err());
    assert!(connector.site_key(&node, "demo").await.is_err());
    assert!(connector.keyring_api(&node, "token").get().await.is_err());
    let lines = server.request_lines.lock();
    assert!(lines.len() >= 8 && lines.iter().all(|line| line.contains(" /desk/v1/")), "{lines:?}");
}

#[test]
fn a_ca_must_be_a_pem_certificate() {
    let key = KeyPair::generate().unwrap().serialize_pem();
    for pem in ["", &key, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
        assert!(Connector::with_ca(pem.as_bytes()).is_err(), "{pem}");
    }
}
