//! Tests that the routes for clients work over TLS, with HTTP/1.1 and with HTTP/2.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use harness::cluster::SITE;
use harness::http::{self as plain, Connection, header};
use harness::wait;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::Incoming;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_rustls::rustls::version::{TLS12, TLS13};

use super::{DOMAIN, TIMEOUT, redirect_address, start_node};
use crate::nodes::listeners::{OTHER_PATHS, filled};

/// The headers that do not depend on the time, the request or the HTTP version.
fn stable_headers(response: &Response<Bytes>) -> BTreeSet<String> {
    let varying = ["date", "connection", "transfer-encoding"];
    let headers = response.headers().iter().filter(|(name, _)| !varying.contains(&name.as_str()));
    headers.map(|(name, value)| format!("{name}: {value:?}")).collect()
}

#[tokio::test]
async fn every_route_responds_the_same_over_http2() -> anyhow::Result<()> {
    let (_authority, cluster, server) = start_node(&["--metrics-allow", "10.0.0.0/8"]).await?;
    let mut http2 = server.http2().await?;
    let document: Value = serde_json::from_slice(http2.get("/v1/openapi.json").await?.body())?;
    let listed = document["paths"].as_object().context("no paths")?.keys().map(String::as_str);
    let mut statuses = BTreeSet::new();
    for path in listed.chain(OTHER_PATHS).chain(["/widget.js", "/widget/", "/console/"]).map(filled) {
        for method in ["GET", "POST", "PUT", "DELETE"] {
            let mut connection = Connection::open(&cluster.node(1).client).await?;
            let expected = connection.request(method, &path, &[], b"").await?;
            let one = server.http1().await?.request((method, &path), &[], b"").await?;
            let two = http2.request((method, &path), &[], b"").await?;
            ensure!(one.status() == expected.status && two.status() == expected.status, "{method} {path}: {two:?}");
            let is_random = path == "/v1/agents/login/challenge";
            let is_alike = *one.body() == expected.body && *two.body() == expected.body;
            ensure!(is_alike || is_random, "{method} {path}: {two:?}");
            ensure!(stable_headers(&one) == stable_headers(&two), "{method} {path}: {one:?} and {two:?}");
            statuses.insert(expected.status);
        }
    }
    ensure!(statuses.is_superset(&[200, 302, 400, 401, 404, 405].into()), "{statuses:?}");
    let head = http2.request(("HEAD", "/widget.js"), &[], b"").await?;
    ensure!(head.body().is_empty(), "{head:?}");
    let script = http2.get("/widget.js").await?;
    let cached =
        http2.request(("GET", "/widget.js"), &[("if-none-match", script.headers()["etag"].to_str()?)], b"").await?;
    ensure!(cached.status() == 304 && !cached.headers().contains_key("content-length"), "{cached:?}");
    Ok(())
}

#[tokio::test]
async fn a_page_of_the_same_origin_needs_no_cors_over_http2() -> anyhow::Result<()> {
    let (_authority, _cluster, server) = start_node(&[]).await?;
    let (mut client, path) = (server.http2().await?, format!("/v1/sites/{SITE}"));
    for (origin, is_foreign) in [(format!("https://{DOMAIN}"), false), ("https://shop.example".to_owned(), true)] {
        let response = client.request(("GET", &path), &[("origin", &origin)], b"").await?;
        ensure!(response.headers().contains_key("access-control-allow-origin") == is_foreign, "{origin}: {response:?}");
    }
    Ok(())
}

#[tokio::test]
async fn https_hides_the_metrics() -> anyhow::Result<()> {
    for (flags, status) in [(&[][..], 404), (&["--metrics-allow", "127.0.0.1"][..], 200)] {
        let (_authority, cluster, server) = start_node(flags).await?;
        for mut client in [server.http1().await?, server.http2().await?] {
            for path in ["/metrics", "/%6detrics"] {
                ensure!(client.get(path).await?.status() == status, "{flags:?} {path}");
            }
        }
        ensure!(plain::get(&cluster.node(1).client, "/metrics", &[]).await?.status == 200);
    }
    Ok(())
}

#[tokio::test]
async fn websockets_carry_large_frames_over_both_tls_versions() -> anyhow::Result<()> {
    let (_authority, _cluster, mut server) = start_node(&[]).await?;
    for version in [&TLS12, &TLS13] {
        server.versions = vec![version];
        let mut visitor = server.visitor().await?;
        // Each frame spans two TLS records, and the history is larger than the buffers of TLS.
        let texts: Vec<String> = (0..8).map(|n| format!("{n}{}", "\"".repeat(12_000))).collect();
        for text in &texts {
            visitor.send_text(text).await?;
        }
        let history = visitor.history().await?.to_string();
        ensure!(history.contains(&json!(texts[7]).to_string()), "{version:?}: {} bytes", history.len());
    }
    Ok(())
}

/// Reads an event stream until a complete event contains `part`, and returns that event's data.
async fn event_with(stream: &mut Incoming, part: &str) -> anyhow::Result<Value> {
    let mut text = String::new();
    loop {
        let frame =
            tokio::time::timeout(TIMEOUT, stream.frame()).await?.with_context(|| format!("ended after {text}"))??;
        text.push_str(std::str::from_utf8(frame.data_ref().context("no data")?)?);
        let mut lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n') && line.contains(part));
        if let Some(data) = lines.find_map(|line| line.strip_prefix("data: ")) {
            return Ok(serde_json::from_str(data)?);
        }
    }
}

#[tokio::test]
async fn event_streams_flow_over_tls_and_end_with_their_client() -> anyhow::Result<()> {
    let (_authority, cluster, server) = start_node(&[]).await?;
    let mut sender = server.http2().await?;
    for (mut reader, is_http2) in [(server.http1().await?, false), (server.http2().await?, true)] {
        let created = sender.create_visitor().await?;
        let mut stream = reader.open(("GET", "/v1/sse"), &[], b"").await?.into_body();
        let name = event_with(&mut stream, "connection").await?;
        let path = format!("/v1/sse/{}", name["connection"].as_str().context("no connection")?);
        let hello = json!({"id": 1, "hello": {"token": created["token"], "device": "d"}});
        let send = json!({"id": 2, "send": {"session": created["session"], "cid": "c", "text": "hi"}});
        for (frame, expected) in [(hello, "\"welcome\""), (send, "\"ack\"")] {
            let posted = sender.request(("POST", &path), &[], frame.to_string().as_bytes()).await?;
            ensure!(posted.status().is_success(), "{posted:?}");
            event_with(&mut stream, expected).await?;
        }
        ensure!(cluster.metric(1, "chat_active_connections").await? == 1.0);
        drop(stream);
        let has_ended = async || (cluster.metric(1, "chat_active_connections").await.ok()? == 0.0).then_some(());
        wait::until("the stream's connection ends", Duration::from_secs(60), has_ended).await?;
        ensure!(
            !is_http2 || reader.get("/health/live").await?.status() == 200,
            "the connection was closed with its stream"
        );
    }
    Ok(())
}

#[tokio::test]
async fn file_larger_than_the_http2_windows_uploads_and_downloads() -> anyhow::Result<()> {
    let (_authority, _cluster, server) = start_node(&[]).await?;
    let file: Vec<u8> = (0..400_000).flat_map(|line| format!("{line}\n").into_bytes()).collect();
    for mut client in [server.http1().await?, server.http2().await?] {
        let created = client.create_visitor().await?;
        let bearer = format!("Bearer {}", created["token"].as_str().context("no token")?);
        let headers = [("authorization", bearer.as_str())];
        let stored = client.request(("POST", "/v1/attachments?name=lines.txt"), &headers, &file).await?;
        ensure!(stored.status().is_success(), "{stored:?}");
        if stored.headers().get("connection").is_some_and(|value| value == "close") {
            client = server.http1().await?;
        }
        let stored: Value = serde_json::from_slice(stored.body())?;
        let read = client.request(("GET", stored["url"].as_str().context("no url")?), &headers, b"").await?;
        ensure!(*read.body() == file, "{}: {} of {} bytes", read.status(), read.body().len(), file.len());
    }
    Ok(())
}

#[tokio::test]
async fn the_widget_page_preloads_its_assets() -> anyhow::Result<()> {
    let (_authority, _cluster, server) = start_node(&[]).await?;
    let mut client = server.http2().await?;
    let page = client.get(&format!("/widget/?site={SITE}")).await?;
    let links = page.headers().get("link").context("no Link header")?.to_str()?;
    ensure!(links.contains(".js>; rel=modulepreload") && links.contains(".css>; rel=preload; as=style"), "{links}");
    for link in links.split(", ") {
        let path = link.strip_prefix("<..").and_then(|rest| rest.split_once('>')).context("not a link")?.0;
        ensure!(client.get(path).await?.status() == 200, "{link}");
    }
    Ok(())
}

#[tokio::test]
async fn plain_http_is_redirected_and_serves_no_route() -> anyhow::Result<()> {
    let (_authority, cluster, server) = start_node(&[]).await?;
    for (method, path) in [("GET", "/console/?site=demo"), ("GET", "/metrics"), ("POST", "/v1/sites/demo/visitors")] {
        let response = Connection::open(&redirect_address(&cluster, 1)?).await?.request(method, path, &[], b"").await?;
        let expected = format!("https://{}{path}", server.address);
        ensure!(response.status == 308 && header(&response.head, "location") == Some(&expected), "{}", response.head);
    }
    Ok(())
}

#[tokio::test]
async fn silent_connections_do_not_block_others_and_are_closed() -> anyhow::Result<()> {
    let (_authority, _cluster, server) = start_node(&["--http-workers", "1"]).await?;
    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(TcpStream::connect(&server.address).await?);
    }
    tokio::time::timeout(Duration::from_secs(8), server.certificate()).await.context("a handshake had to wait")??;
    let is_closed = async || silent.iter().all(|stream| matches!(stream.try_read(&mut [0]), Ok(0))).then_some(());
    wait::until("the node closes silent connections", TIMEOUT, is_closed).await
}
