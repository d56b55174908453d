//! Tests of the outbound proxy. Every address is that of a server on loopback that the test has started.

use super::*;
use crate::util::egress::tunnel::Lookup;
use crate::util::egress::{Egress, NOT_ALLOWED, Redirects, TIMED_OUT, next_chunk};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use reqwest::header::HeaderMap;
use rustls::pki_types::PrivateKeyDer;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Acts as a proxy or a receiver: records each request's head, and always sends the same response.
struct Mock {
    port: u16,
    heads: Arc<Mutex<Vec<String>>>,
    _task: JoinSet<()>,
}

impl Mock {
    /// `status` can be followed by header lines.
    async fn start(status: &str) -> Mock {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (port, heads) = (listener.local_addr().unwrap().port(), Arc::<Mutex<Vec<String>>>::default());
        let response = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        let (mut task, recorded) = (JoinSet::new(), heads.clone());
        task.spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                let mut socket = BufReader::new(socket);
                let head = read_head(&mut socket).await;
                recorded.lock().push(head);
                let _ = socket.write_all(response.as_bytes()).await;
            }
        });
        Mock { port, heads, _task: task }
    }

    /// A proxy that is also the server `shop.test` at the end of each tunnel, and a client that uses it. The server
    /// sends `response` and leaves the connection open.
    async fn start_tunnel(response: &'static str, lookup: Lookup) -> (Mock, TunnelClient) {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let issued = rcgen::generate_simple_self_signed(vec!["shop.test".to_owned()]).unwrap();
        let key = PrivateKeyDer::try_from(issued.signing_key.serialize_der()).unwrap();
        let server = rustls::ServerConfig::builder().with_no_client_auth();
        let acceptor =
            TlsAcceptor::from(Arc::new(server.with_single_cert(vec![issued.cert.der().clone()], key).unwrap()));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (port, heads) = (listener.local_addr().unwrap().port(), Arc::<Mutex<Vec<String>>>::default());
        let (mut task, recorded) = (JoinSet::new(), heads.clone());
        task.spawn(async move {
            let mut open = Vec::new();
            while let Ok((socket, _)) = listener.accept().await {
                let mut socket = BufReader::new(socket);
                let head = read_head(&mut socket).await;
                recorded.lock().push(head);
                socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
                let Ok(socket) = Box::pin(acceptor.accept(socket)).await else { continue };
                assert_eq!(socket.get_ref().1.server_name(), Some("shop.test"));
                let mut socket = Box::new(BufReader::new(socket));
                let head = read_head(&mut socket).await;
                recorded.lock().push(head);
                socket.write_all(response.as_bytes()).await.unwrap();
                socket.flush().await.unwrap();
                open.push(socket);
            }
        });
        let (mock, mut roots) = (Mock { port, heads, _task: task }, rustls::RootCertStore::empty());
        roots.add(issued.cert.der().clone()).unwrap();
        let tls = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
        let allowed = Allowed::new(vec!["127.0.0.1".parse().unwrap()]);
        let client = TunnelClient::new(&mock.url("http://127.0.0.1"), allowed, tls, lookup).unwrap();
        (mock, client)
    }

    fn url(&self, scheme_and_host: &str) -> Url {
        format!("{scheme_and_host}:{}/", self.port).parse().unwrap()
    }

    fn request_lines(&self) -> Vec<String> {
        self.heads.lock().iter().map(|head| head.split(" HTTP/").next().unwrap().to_owned()).collect()
    }

    /// A client that has this mock as its proxy.
    fn egress(&self, allowed: &[&str], direct: &[&str]) -> Egress {
        self.egress_resolving(allowed, direct, &[])
    }

    fn egress_resolving(&self, allowed: &[&str], direct: &[&str], resolved: &[String]) -> Egress {
        let allowed = Allowed::new(allowed.iter().map(|network| network.parse().unwrap()).collect());
        let direct: Vec<String> = direct.iter().map(|entry| (*entry).to_owned()).collect();
        let proxy = OutboundProxy::new(self.url("http://ann:secret@127.0.0.1").as_str(), &direct, resolved).unwrap();
        Egress::with_proxy(allowed, Redirects::AnyOrigin, Some(Arc::new(proxy))).unwrap()
    }
}

const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

async fn read_head(socket: &mut (impl AsyncBufRead + Unpin)) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && socket.read_line(&mut head).await.is_ok_and(|read| read > 0) {}
    head
}

/// Resolves every name to an address that `Mock::start_tunnel` does not allow, and to one that it does.
fn mixed_lookup(_: String) -> BoxFuture<'static, Vec<IpAddr>> {
    Box::pin(async { vec![IpAddr::from([127, 0, 0, 2]), IpAddr::from([127, 0, 0, 1])] })
}

/// Resolves a name to the allowed address only once.
fn rebinding_lookup(_: String) -> BoxFuture<'static, Vec<IpAddr>> {
    static HAS_ANSWERED: AtomicBool = AtomicBool::new(false);
    let last = if HAS_ANSWERED.swap(true, Ordering::Relaxed) { 2 } else { 1 };
    Box::pin(async move { vec![IpAddr::from([127, 0, 0, last])] })
}

fn get(url: Url) -> Request {
    Request::new(reqwest::Method::GET, url)
}

async fn post(egress: &Egress, url: Url) -> Result<(), String> {
    egress.post(url, HeaderMap::new(), "").await.map_err(|failed| failed.why)
}

#[tokio::test]
async fn requests_go_to_the_proxy_with_its_credentials() {
    let (proxy, receiver) = (Mock::start("200 OK").await, Mock::start("200 OK").await);
    let (egress, plain) = (proxy.egress(&LOOPBACK, &[]), receiver.url("http://127.0.0.1"));
    assert_eq!(post(&egress, plain.clone()).await, Ok(()));
    assert!(post(&egress, receiver.url("https://localhost")).await.is_err(), "the mock opens no tunnel");
    assert_eq!(proxy.request_lines(), [format!("POST {plain}"), format!("CONNECT 127.0.0.1:{}", receiver.port)]);
    assert!(proxy.heads.lock().iter().all(|head| head.contains("Basic YW5uOnNlY3JldA==")));
    assert!(receiver.request_lines().is_empty());
}

#[tokio::test]
async fn dns_rebinding_cannot_redirect_the_tunnel() {
    let response = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi";
    let (proxy, client) = Mock::start_tunnel(response, rebinding_lookup).await;
    let url = proxy.url("https://shop.test");
    assert_eq!(client.execute(get(url.clone())).await.unwrap().bytes().await.unwrap(), "hi");
    assert_eq!(client.execute(get(url)).await.unwrap_err(), NOT_ALLOWED);
    assert_eq!(proxy.request_lines(), [format!("CONNECT 127.0.0.1:{}", proxy.port), "GET /".to_owned()]);
    let heads = proxy.heads.lock();
    assert!(!heads[0].contains("shop.test") && heads[1].contains(&format!("host: shop.test:{}", proxy.port)));
}

#[tokio::test]
async fn tunnel_needs_an_allowed_address_and_a_certificate_for_the_host() {
    let (proxy, client) = Mock::start_tunnel("", mixed_lookup).await;
    let why = client.execute(get(proxy.url("https://other.test"))).await.unwrap_err();
    assert!(why.contains("certificate"), "{why}");
    assert_eq!(proxy.request_lines(), [format!("CONNECT 127.0.0.1:{}", proxy.port)]);
}

#[tokio::test]
async fn a_stalled_body_in_a_tunnel_times_out() {
    let (proxy, client) = Mock::start_tunnel("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n", mixed_lookup).await;
    let mut request = get(proxy.url("https://shop.test"));
    *request.timeout_mut() = Some(Duration::from_secs(1));
    // On a slow machine, the time can be over before the headers arrive.
    let result = match client.execute(request).await {
        Ok(mut response) => next_chunk(&mut response).await,
        Err(why) => Err(FetchError::Failed(why)),
    };
    assert!(matches!(result, Err(FetchError::Failed(why)) if why == TIMED_OUT));
}

#[tokio::test]
async fn only_a_listed_name_reaches_the_proxy_and_its_failure_reveals_nothing() {
    // The first tunnel fails in the TLS handshake, and the second is never opened.
    for (status, listed) in [("200 OK", "localhost"), ("503 Unavailable", "*")] {
        let proxy = Mock::start(status).await;
        let url = proxy.url("https://localhost");
        let unlisted = proxy.egress_resolving(&[], &[], &["shop.test".to_owned()]);
        assert_eq!(post(&unlisted, url.clone()).await, Err(NOT_ALLOWED.to_owned()));
        let egress = proxy.egress_resolving(&[], &[], &[listed.to_owned()]);
        assert_eq!(post(&egress, url).await, Err(NO_TUNNEL.to_owned()), "{status}");
        assert_eq!(post(&egress, proxy.url("http://localhost")).await, Err(NEEDS_HTTPS.to_owned()));
        assert_eq!(post(&egress, proxy.url("https://127.0.0.1")).await, Err(NOT_ALLOWED.to_owned()));
        assert_eq!(proxy.request_lines(), [format!("CONNECT localhost:{}", proxy.port)]);
    }
}

#[tokio::test]
async fn unchecked_addresses_never_reach_the_proxy() {
    let (proxy, receiver) = (Mock::start("200 OK").await, Mock::start("200 OK").await);
    let egress = proxy.egress(&[], &[]);
    for (start, why) in
        [("http://127.0.0.1", NOT_ALLOWED), ("https://localhost", NOT_ALLOWED), ("http://localhost", NEEDS_HTTPS)]
    {
        assert_eq!(post(&egress, receiver.url(start)).await, Err(why.to_owned()), "{start}");
    }
    assert!(proxy.request_lines().is_empty() && receiver.request_lines().is_empty());
}

#[tokio::test]
async fn the_name_in_a_redirect_is_checked_too() {
    let receiver = Mock::start("200 OK").await;
    let proxy = Mock::start(&format!("307 X\r\nLocation: {}", receiver.url("http://localhost"))).await;
    let first = receiver.url("http://127.0.0.1");
    assert_eq!(post(&proxy.egress(&LOOPBACK, &[]), first.clone()).await, Err(NEEDS_HTTPS.to_owned()));
    assert_eq!(post(&proxy.egress(&["127.0.0.1"], &["localhost"]), first).await, Ok(()));
    assert_eq!((proxy.request_lines().len(), receiver.request_lines()), (2, vec!["POST /".to_owned()]));
}

#[tokio::test]
async fn a_host_that_bypasses_the_proxy_must_still_be_allowed() {
    let (proxy, receiver) = (Mock::start("200 OK").await, Mock::start("200 OK").await);
    let direct = ["localhost", "127.0.0.0/8"];
    assert_eq!(post(&proxy.egress(&[], &direct), receiver.url("http://localhost")).await, Err(NOT_ALLOWED.to_owned()));
    assert_eq!(post(&proxy.egress(&LOOPBACK, &direct), receiver.url("http://127.0.0.1")).await, Ok(()));
    assert_eq!((proxy.request_lines().len(), receiver.request_lines().len()), (0, 1));
}

#[test]
fn a_direct_domain_covers_only_itself_and_its_subdomains() {
    let proxy = OutboundProxy::new("http://proxy.example", &[".Corp.example".into()], &[]).unwrap();
    let is_direct = |host: &str| proxy.is_direct(&format!("https://{host}/").parse().unwrap());
    assert_eq!(["corp.example", "a.corp.example", "mycorp.example"].map(is_direct), [true, true, false]);
    assert!(OutboundProxy::new("proxy.example:3128", &[], &[]).is_err());
    assert!(OutboundProxy::new("http://proxy.example", &["*.example".into()], &[]).is_err());
    assert!(OutboundProxy::new("http://proxy.example", &[], &["*.example".into()]).is_err());
}

#[tokio::test]
async fn environment_proxy_gets_remote_requests_but_none_for_loopback() {
    let (proxy, server) = (Mock::start("200 OK").await, Mock::start("200 OK").await);
    for name in ["HTTP_PROXY", "all_proxy"] {
        let variable = |asked: &str| (asked == name).then(|| proxy.url("http://127.0.0.1").to_string());
        let client = with_environment_proxy(client_builder(), variable).build().unwrap();
        client.get(server.url("http://127.0.0.1")).send().await.unwrap();
        client.get("http://store.test/").send().await.unwrap();
    }
    assert_eq!(server.request_lines(), ["GET /"; 2]);
    assert_eq!(proxy.request_lines(), ["GET http://store.test/"; 2]);
}
