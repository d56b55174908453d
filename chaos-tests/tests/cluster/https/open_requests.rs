//! Tests that anonymous requests that stay open cannot fill a node's memory.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures_util::stream::{BoxStream, FuturesUnordered, unfold};
use futures_util::{Stream, StreamExt};
use harness::cluster::{Cluster, SITE};
use harness::http::{Connection, header};
use harness::wait;
use http_body_util::StreamBody;
use hyper::Request;
use hyper::body::Frame;
use hyper::client::conn::http2;
use hyper::header::{HeaderName, HeaderValue};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::client::Server;
use super::{DOMAIN, start_node};
use crate::requests::{call, json_of};
use crate::support::add_account;

const ADDRESS: &str = "203.0.113.7";
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);
const GROWTH_BYTES_MAX: u64 = 128 << 20;

type SlowBody = StreamBody<BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;

/// A login with `headers` times `x: a`, whose body arrives at one byte every 5 s.
fn slow_login(headers: usize) -> anyhow::Result<Request<SlowBody>> {
    let bytes = unfold(Duration::ZERO, |pause| async move {
        wait::pause(pause).await;
        Some((Ok::<_, Infallible>(Frame::data(Bytes::from_static(b" "))), Duration::from_secs(5)))
    });
    let mut request = Request::post(format!("https://{DOMAIN}/v1/agents/login"))
        .header("content-type", "application/json")
        .header("content-length", "8000")
        .header("x-forwarded-for", ADDRESS)
        .body(StreamBody::new(bytes.boxed()))?;
    let (name, value) = (HeaderName::from_static("x"), HeaderValue::from_static("a"));
    for _ in 0..headers {
        request.headers_mut().append(&name, value.clone());
    }
    Ok(request)
}

/// Opens 100 slow logins on each connection, and waits until `refusals` of them have got `status`. The others stay open
/// until the result is dropped.
async fn flood(
    server: &Server,
    (connections, headers): (usize, usize),
    (refusals, status): (usize, u16),
) -> anyhow::Result<impl Sized + use<>> {
    let (mut tasks, mut senders) = (JoinSet::new(), Vec::new());
    for _ in 0..connections {
        let stream = TokioIo::new(server.connect("h2").await?);
        let (sender, connection) = http2::handshake::<_, _, SlowBody>(TokioExecutor::new(), stream).await?;
        tasks.spawn(connection);
        senders.push(sender);
    }
    let mut statuses = FuturesUnordered::new();
    for sender in &mut senders {
        for _ in 0..100 {
            let response = sender.send_request(slow_login(headers)?);
            statuses.push(async move { anyhow::Ok(response.await?.status().as_u16()) });
        }
    }
    expect_refusals(&mut statuses, refusals, status).await?;
    Ok((tasks, senders, statuses))
}

async fn expect_refusals(
    statuses: impl Stream<Item = anyhow::Result<u16>>,
    count: usize,
    expected: u16,
) -> anyhow::Result<()> {
    let first = timeout(REFUSAL_TIMEOUT, statuses.take(count).collect::<Vec<_>>()).await;
    for status in first.with_context(|| format!("fewer than {count} requests got {expected} in time"))? {
        let status = status?;
        ensure!(status == expected, "a request got {status} instead of {expected}");
    }
    Ok(())
}

fn peak_bytes(cluster: &mut Cluster) -> anyhow::Result<u64> {
    Ok(cluster.process(1).context("node 1 is not running")?.rss_peak_bytes())
}

#[tokio::test]
async fn slow_anonymous_requests_are_refused_while_a_chat_continues() -> anyhow::Result<()> {
    let (_authority, mut cluster, server) = start_node(&["--trusted-proxy", "127.0.0.1"]).await?;
    let mut visitor = server.visitor().await?;
    visitor.send_text("before").await?;
    let before = peak_bytes(&mut cluster)?;

    let (refused, sent) = tokio::join!(flood(&server, (50, 450), (5_000, 431)), visitor.send_text("during"));
    sent?;
    drop(refused?);
    // With 90 headers each, 681 requests fill half of the address's budget.
    let _open = flood(&server, (20, 90), (1_300, 503)).await?;
    let growth = peak_bytes(&mut cluster)?.saturating_sub(before);
    ensure!(growth < GROWTH_BYTES_MAX, "the node grew by {growth} bytes");

    // A browser at the same address is still served, although it sends each cookie as a header of its own.
    let mut headers = vec![("cookie", "a=b"); 180];
    headers.push(("x-forwarded-for", ADDRESS));
    let path = format!("/v1/sites/{SITE}/visitors");
    let created = server.http2().await?.request(("POST", &path), &headers, b"").await?;
    ensure!(created.status() == 200, "{created:?}");

    // Over HTTP/1.1, 148 of these requests fill half of an address's budget.
    let head = format!(
        "POST /v1/agents/login HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.8\r\nContent-Length: 8000\r\n\
         X: {}\r\n\r\n",
        "a".repeat(100_000)
    );
    let stall =
        async || anyhow::Ok(Connection::open(&cluster.node(1).client).await?.raw(head.as_bytes()).await?.status);
    expect_refusals((0..170).map(|_| stall()).collect::<FuturesUnordered<_>>(), 20, 503).await?;
    visitor.send_text("after").await
}

#[tokio::test]
async fn agents_and_chats_are_served_while_their_address_is_flooded() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--trusted-proxy", "127.0.0.1"]).await?;
    let (addr, (_, owner)) = (&cluster.node(1).client, add_account(&cluster, SITE, "olga", "owner").await?);
    let opened = json_of(&call(addr, "", "POST", "/v1/poll", None).await?)?;
    let chat = format!("/v1/poll/{}", opened["connection"].as_str().context("no connection")?);
    // Every request is large, so that none fits in the room that the flood leaves.
    let padding = "a".repeat(100_000);
    let head = "POST /v1/agents/login HTTP/1.1\r\nHost: x\r\nContent-Length: 8000\r\n";
    let head = format!("{head}X-Forwarded-For: {ADDRESS}\r\nX: {padding}\r\n\r\n");
    let stall = async || Connection::open(addr).await?.raw(head.as_bytes()).await;
    let mut flood: FuturesUnordered<_> = (0..450).map(|_| stall()).collect();
    let refused = loop {
        let answer = flood.next().await.context("the budget was never full")?;
        if let Some(refused) = answer.ok().filter(|answer| answer.text().contains("too many requests")) {
            break refused;
        }
    };
    ensure!(header(&refused.head, "access-control-allow-origin") == Some("*"), "{}", refused.head);

    let (bearer, padding) = (format!("Bearer {owner}"), "a".repeat(101_000));
    let headers = [("X-Forwarded-For", ADDRESS), ("X", padding.as_str()), ("Authorization", bearer.as_str())];
    let agent = Connection::open(addr).await?.request("GET", "/v1/me", &headers, b"").await?;
    let sent = Connection::open(addr).await?.request("POST", &chat, &headers[..2], b"").await?;
    // Without a hello, the chat may have ended by now.
    ensure!(agent.status == 200 && matches!(sent.status, 204 | 404), "{} {}", agent.text(), sent.text());
    Ok(())
}
