//! Tests that a node with 1 GiB of memory refuses oversized documents and request floods while a chat continues.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::http::{create_visitor, login};
use harness::cluster::{Cluster, SITE, directory, free_port};
use harness::http::{self, Connection};
use harness::lab::memory_limit::MemoryLimit;
use harness::socket::Socket;
use harness::wait;
use rcgen::{CertificateParams, KeyPair};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring::default_provider;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::expanding_files::expanding_files;
use crate::rig::binary;
use crate::{exclusive, is_skipped};

const DOMAIN: &str = "chat.example";
const PASSWORD: &str = "correct horse battery staple";
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECTIONS: usize = 700;
/// Types of HTTP/2 frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;

#[test]
fn node_with_1_gib_refuses_documents_and_floods_while_a_chat_continues() -> anyhow::Result<()> {
    let _guard = exclusive();
    let limit = MemoryLimit::create(1 << 30);
    if is_skipped(&[binary().map(drop), limit.as_ref().map(drop).map_err(|error| format!("{error:#}"))]) {
        return Ok(());
    }
    let limit = limit?;
    tokio::runtime::Runtime::new()?.block_on(Box::pin(run(&limit)))
}

async fn run(limit: &MemoryLimit) -> anyhow::Result<()> {
    let (dir, key) = (directory()?, KeyPair::generate()?);
    let certificate = CertificateParams::new([DOMAIN.to_owned()])?.self_signed(&key)?;
    let [chain_file, key_file] = ["chain.pem", "key.pem"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&chain_file, certificate.pem())?;
    std::fs::write(&key_file, key.serialize_pem())?;
    let mut roots = RootCertStore::empty();
    roots.add(certificate.der().clone())?;
    let tls =
        ClientConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions()?;
    let mut tls = tls.with_root_certificates(roots).with_no_client_auth();
    tls.alpn_protocols = vec![b"h2".to_vec()];
    let tls = TlsConnector::from(Arc::new(tls));

    let https = format!("127.0.0.1:{}", free_port()?);
    let args = ["--https-listen", &https, "--tls-cert", &chain_file, "--tls-key", &key_file];
    let cluster = Cluster::start_one_with_prefix(&["/bin/sh", "-c", &limit.script()], &args).await?;
    let addr = cluster.node(1).client.as_str();
    cluster.add_agent("ann", PASSWORD).await?;
    cluster.command(&["admin", "agents", "set-role", "ann", "--role", "admin"], "").await?;
    let bearer = format!("Bearer {}", login(addr, SITE, "ann", PASSWORD).await?.token);

    let files = expanding_files();
    let inputs = async {
        for (name, bytes, reason) in &files {
            let (path, started) = (format!("/v1/knowledge?file={name}"), Instant::now());
            let headers = [("Authorization", bearer.as_str())];
            let answer = Connection::open(addr).await?.request("PUT", &path, &headers, bytes).await?;
            ensure!(answer.status == 422 && answer.text().contains(reason), "{name}: {}", answer.text());
            ensure!(started.elapsed() < REFUSAL_TIMEOUT, "{name} took {:?}", started.elapsed());
        }
        // With 90 headers, about 5,400 requests fill the half of the budget in which they may be slow.
        for (headers, open_max) in [(450, 0), (90, 6_000)] {
            let open = flood(&tls, &https, headers).await?;
            ensure!(open <= open_max, "{open} requests with {headers} headers were not refused in time");
        }
        anyhow::Ok(())
    };
    let result = tokio::select! {
        result = Box::pin(inputs) => result,
        result = Box::pin(chat(addr, &bearer)) => result,
    };
    result.with_context(|| cluster.log_tail(1))?;
    ensure!(http::get(addr, "/health/ready", &[]).await?.status == 200);
    Ok(())
}

/// Sends a visitor's messages and an agent's requests until one fails.
async fn chat(addr: &str, bearer: &str) -> anyhow::Result<()> {
    let visitor = create_visitor(addr, SITE).await?;
    let mut socket = Socket::hello(addr, &visitor.token, None).await?;
    let mut number = 1_u64;
    loop {
        number += 1;
        let send = json!({ "session": visitor.session.to_string(), "cid": number.to_string(), "text": "hello" });
        let answer = socket.ask(&json!({ "id": number, "send": send }), REFUSAL_TIMEOUT, &mut Vec::new()).await?;
        ensure!(!answer["ack"].is_null(), "the chat was interrupted: {answer}");
        let me = http::get(addr, "/v1/me", &[("Authorization", bearer)]).await?;
        ensure!(me.status == 200, "the agent was refused: {}", me.text());
        wait::pause(Duration::from_millis(500)).await;
    }
}

/// Opens 100 slow logins on each connection. Returns how many got no response in time.
async fn flood(tls: &TlsConnector, address: &str, headers: usize) -> anyhow::Result<usize> {
    let (opening, mut tasks) = (slow_logins(headers), JoinSet::new());
    for _ in 0..CONNECTIONS {
        let mut stream = tls.connect(DOMAIN.try_into()?, TcpStream::connect(address).await?).await?;
        stream.write_all(&opening).await?;
        stream.flush().await?;
        tasks.spawn(unanswered(stream));
    }
    // The connections stay open until the last one has its result.
    Ok(tasks.join_all().await.iter().map(|(open, _)| open).sum())
}

fn stream_ids() -> impl Iterator<Item = u32> {
    (1..200).step_by(2)
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// The frames are written directly, because hyper's client would need gigabytes for these requests.
fn slow_logins(headers: usize) -> Vec<u8> {
    // HPACK: POST, https, then the path, authority, content type and length, and `x: a` with references to it.
    let mut block = vec![0x83, 0x87];
    let fields: [(&[u8], &str); 4] =
        [(&[4], "/v1/agents/login"), (&[1], DOMAIN), (&[15, 16], "application/json"), (&[15, 13], "8000")];
    for (name, value) in fields {
        block.extend([name, &[value.len() as u8], value.as_bytes()].concat());
    }
    block.extend([0x40, 1, b'x', 1, b'a']);
    block.extend(std::iter::repeat_n(0xbe, headers - 1));
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend([frame(SETTINGS, 0, 0, &[]), frame(SETTINGS, 1, 0, &[])].concat());
    bytes.extend(stream_ids().flat_map(|id| frame(HEADERS, 4, id, &block)));
    bytes
}

/// Counts the requests without a response. Each gets one byte of its body every 5 s, so any response is a refusal.
async fn unanswered(mut stream: TlsStream<TcpStream>) -> (usize, TlsStream<TcpStream>) {
    let (mut open, mut received) = (stream_ids().collect::<BTreeSet<u32>>(), Vec::<u8>::new());
    for _ in 0..2 {
        let deadline = tokio::time::Instant::now() + REFUSAL_TIMEOUT / 2;
        while !open.is_empty()
            && matches!(tokio::time::timeout_at(deadline, stream.read_buf(&mut received)).await, Ok(Ok(1..)))
        {
            while let Some(&[high, middle, low, kind, _, a, b, c, d]) = received.first_chunk::<9>() {
                let end = 9 + u32::from_be_bytes([0, high, middle, low]) as usize;
                if received.len() < end {
                    break;
                }
                if kind == HEADERS {
                    open.remove(&u32::from_be_bytes([a, b, c, d]));
                }
                received.drain(..end);
            }
        }
        let bytes: Vec<u8> = open.iter().flat_map(|id| frame(DATA, 0, *id, b" ")).collect();
        if stream.write_all(&bytes).await.is_err() || stream.flush().await.is_err() {
            break;
        }
    }
    (open.len(), stream)
}
