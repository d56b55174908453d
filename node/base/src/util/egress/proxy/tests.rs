//! Tests of the outbound proxy. Every address is that of a server on loopback that the test has started.

use super::*;
use crate::util::egress::{Egress, Redirects};
use parking_lot::Mutex;
use reqwest::header::HeaderMap;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinSet;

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
                let (mut socket, mut head) = (BufReader::new(socket), String::new());
                while !head.ends_with("\r\n\r\n") && socket.read_line(&mut head).await.is_ok_and(|read| read > 0) {}
                recorded.lock().push(head);
                let _ = socket.write_all(response.as_bytes()).await;
            }
        });
        Mock { port, heads, _task: task }
    }

    fn url(&self, scheme_and_host: &str) -> Url {
        format!("{scheme_and_host}:{}/", self.port).parse().unwrap()
    }

    fn request_lines(&self) -> Vec<String> {
        self.heads.lock().iter().map(|head| head.split(" HTTP/").next().unwrap().to_owned()).collect()
    }

    /// A client that has this mock as its proxy.
    fn egress(&self, allowed: &[&str], direct: &[&str]) -> Egress {
        let allowed = Allowed::new(allowed.iter().map(|network| network.parse().unwrap()).collect());
        let direct: Vec<String> = direct.iter().map(|entry| (*entry).to_owned()).collect();
        let proxy = OutboundProxy::new(self.url("http://ann:secret@127.0.0.1").as_str(), &direct).unwrap();
        Egress::with_proxy(allowed, Redirects::AnyOrigin, Some(Arc::new(proxy))).unwrap()
    }
}

const LOOPBACK: [&str; 2] = ["127.0.0.0/8", "::1/128"];

async fn post(egress: &Egress, url: Url) -> Result<(), String> {
    egress.post(url, HeaderMap::new(), "").await.map_err(|failed| failed.why)
}

#[tokio::test]
async fn requests_go_to_the_proxy_with_its_credentials() {
    let (proxy, receiver) = (Mock::start("200 OK").await, Mock::start("200 OK").await);
    let (egress, plain) = (proxy.egress(&LOOPBACK, &[]), receiver.url("http://127.0.0.1"));
    assert_eq!(post(&egress, plain.clone()).await, Ok(()));
    assert!(post(&egress, receiver.url("https://localhost")).await.is_err(), "the mock opens no tunnel");
    assert_eq!(proxy.request_lines(), [format!("POST {plain}"), format!("CONNECT localhost:{}", receiver.port)]);
    assert!(proxy.heads.lock().iter().all(|head| head.contains("Basic YW5uOnNlY3JldA==")));
    assert!(receiver.request_lines().is_empty());
}

#[tokio::test]
async fn a_failed_tunnel_reveals_nothing_about_its_target() {
    let receiver = Mock::start("200 OK").await;
    // The first tunnel fails in the TLS handshake, and the second is never opened.
    for status in ["200 OK", "503 Unavailable"] {
        let proxy = Mock::start(status).await;
        let result = post(&proxy.egress(&LOOPBACK, &[]), receiver.url("https://localhost")).await;
        assert_eq!(result, Err(NO_TUNNEL.to_owned()), "{status}");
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
    let proxy = OutboundProxy::new("http://proxy.example", &[".Corp.example".into()]).unwrap();
    let is_direct = |host: &str| proxy.is_direct(&format!("https://{host}/").parse().unwrap());
    assert_eq!(["corp.example", "a.corp.example", "mycorp.example"].map(is_direct), [true, true, false]);
    assert!(OutboundProxy::new("proxy.example:3128", &[]).is_err());
    assert!(OutboundProxy::new("http://proxy.example", &["*.example".into()]).is_err());
}
