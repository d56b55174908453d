//! Tests of files that are stored while they arrive, and archived in several objects. `make files-test` runs the ignored
//! ones at full size.

use crate::data::archive::{ARCHIVE_TIMEOUT, create_archive, objects_of};
use crate::desk::attachments::{get, id_of, noise, png, uploaded};
use crate::support::*;
use everdesk_client::Config;
use harness::http::Connection;
use proto::client::Party;
use proto::ids::SessionId;
use std::cell::Cell;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const MIB: usize = 1 << 20;
const UPLOAD: &str = "/v1/attachments?name=dump.bin";
const BUFFERS: &str = "chat_attachment_buffer_bytes";

fn head(path: &str, token: &str, len: usize) -> Vec<u8> {
    let headers = format!("Host: x\r\nAuthorization: Bearer {token}\r\nIdempotency-Key: one\r\nContent-Length: {len}");
    format!("POST {path} HTTP/1.1\r\n{headers}\r\n\r\n").into_bytes()
}

/// Begins an upload of `len` bytes, sends only `start`, and returns the reason for its 413.
async fn refusal(addr: &str, path: &str, token: &str, len: usize, start: &[u8]) -> anyhow::Result<String> {
    let response = Connection::open(addr).await?.raw(&[head(path, token, len).as_slice(), start].concat()).await?;
    ensure!(response.status == 413, "{} {}", response.status, response.text());
    Ok(response.text())
}

/// Creates the site's owner, and waits until the cluster has activated large files.
async fn owner_of(cluster: &Cluster, site: &str) -> anyhow::Result<String> {
    let (_, owner) = add_account(cluster, site, "olga", "owner").await?;
    let active = wait::until("large files are active", DEFAULT_TIMEOUT, async || {
        call_ok(cluster, &owner, "GET", "/v1/settings", None).await.ok()?["file_mib_max"].as_u64()
    });
    ensure!(active.await? == 25);
    Ok(owner)
}

async fn wait_for_file_bytes(addr: &str, owner: &str, bytes: usize) -> anyhow::Result<()> {
    let stored = wait::until("the chunks are stored", Duration::from_secs(90), async || {
        let storage = json_of(&call(addr, owner, "GET", "/v1/storage", None).await.ok()?).ok()?;
        (storage["file_bytes"].as_u64()? >= bytes as u64).then_some(())
    });
    stored.await
}

/// Checks a range of a download.
async fn check_range(addr: &str, url: &str, file: &[u8], from: usize, upto: usize) -> anyhow::Result<()> {
    let range = format!("bytes={from}-{}", upto - 1);
    let response = wait::until("the range is downloaded", DEFAULT_TIMEOUT, async || {
        let response = harness::http::get(addr, url, &[("Range", range.as_str())]).await.ok()?;
        (response.status != 503).then_some(response)
    });
    let response = response.await?;
    ensure!(response.status == 206 && response.body == file[from..upto], "{range}: {}", response.status);
    Ok(())
}

async fn check_download(addr: &str, url: &str, file: &[u8]) -> anyhow::Result<()> {
    for from in (0..file.len()).step_by(16 * MIB) {
        check_range(addr, url, file, from, file.len().min(from + 16 * MIB)).await?;
    }
    Ok(())
}

#[tokio::test]
async fn file_above_its_limit_is_refused_before_it_is_read() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (addr, owner) = (&cluster.node(1).client, owner_of(&cluster, SITE).await?);
    let visitor = http::create_visitor(addr, SITE).await?;
    let of_agent = format!("/v1/conversations/{}/attachments", visitor.session);
    let first_chunk = |start: &[u8]| [start, &vec![0; (256 << 10) - start.len()]].concat();
    for (path, token, mib, start) in [
        (UPLOAD, &visitor.token, 25, Vec::new()),
        (UPLOAD, &visitor.token, 10, first_chunk(b"EDE1")),
        (of_agent.as_str(), &owner, 100, Vec::new()),
        (of_agent.as_str(), &owner, 32, first_chunk(&png(4, 4))),
    ] {
        let reason = refusal(addr, path, token, mib * MIB + 1, &start).await?;
        ensure!(reason.contains(&(mib * MIB).to_string()), "{mib} MiB: {reason}");
    }
    call_ok(&cluster, &owner, "PUT", "/v1/settings", Some(json!({ "file_mib_max": 1 }))).await?;
    refusal(addr, UPLOAD, &visitor.token, MIB + 1, b"").await?;
    uploaded(addr, &visitor.token, UPLOAD, "", &noise(1, MIB)).await?;
    let storage = call_ok(&cluster, &owner, "GET", "/v1/storage", None).await?;
    ensure!(storage["file_bytes"] == MIB && storage["quota_bytes"].is_null(), "{storage}");
    // Without a declared length, the byte above the limit ends the upload.
    let headers = format!("Host: x\r\nAuthorization: Bearer {}\r\nTransfer-Encoding: chunked", visitor.token);
    let start = format!("POST {UPLOAD} HTTP/1.1\r\n{headers}\r\n\r\n{:x}\r\n", MIB + 1);
    let response = Connection::open(addr).await?.raw(&[start.into_bytes(), noise(2, MIB + 1)].concat()).await?;
    ensure!(response.status == 413, "{}", response.text());
    Ok(())
}

#[tokio::test]
async fn retry_completes_an_upload_whose_node_died() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let (addr, owner) = (cluster.node(1).client.clone(), owner_of(&cluster, SITE).await?);
    let (visitor, file) = (http::create_visitor(&addr, SITE).await?, noise(3, 3 * MIB + 7));
    let mut stream = TcpStream::connect(&addr).await?;
    stream.write_all(&[head(UPLOAD, &visitor.token, file.len()).as_slice(), &file[..2 * MIB]].concat()).await?;
    wait_for_file_bytes(&addr, &owner, 2 * MIB).await?;
    let buffers = cluster.metric(1, BUFFERS).await?;
    ensure!(buffers < MIB as f64, "stored chunks must leave the memory: {buffers}");
    cluster.kill(1);
    cluster.restart(&[1]).await?;
    let done = uploaded(&addr, &visitor.token, UPLOAD, "one", &file).await?;
    // The response may have been lost.
    let again = uploaded(&addr, &visitor.token, UPLOAD, "one", &file).await?;
    ensure!(again["id"] == done["id"] && done["bytes"] == file.len(), "{done} {again}");
    wait_for_file_bytes(&addr, &owner, file.len()).await?;
    let storage = call_ok(&cluster, &owner, "GET", "/v1/storage", None).await?;
    ensure!(storage["file_bytes"] == file.len(), "the file must be stored once: {storage}");
    check_download(&addr, done["url"].as_str().context("no URL")?, &file).await
}

#[tokio::test]
async fn revoked_key_cannot_finish_its_upload() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (addr, owner) = (&cluster.node(1).client, owner_of(&cluster, SITE).await?);
    let key = create_key(addr, &owner, "sender", &["messages:write"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "Hello").await?;
    let (path, file) = (format!("/v1/conversations/{}/attachments", new.session), noise(3, MIB + 7));
    let mut stream = TcpStream::connect(addr).await?;
    stream.write_all(&[head(&path, &key, file.len()).as_slice(), &file[..MIB]].concat()).await?;
    wait_for_file_bytes(addr, &owner, MIB).await?;
    ensure!(call(addr, &owner, "DELETE", "/v1/keys/sender", None).await?.status == 204);
    stream.write_all(&file[MIB..]).await?;
    let mut status = [0_u8; 12];
    tokio::time::timeout(DEFAULT_TIMEOUT, stream.read_exact(&mut status)).await??;
    ensure!(status == *b"HTTP/1.1 403", "{}", String::from_utf8_lossy(&status));
    Ok(())
}

/// Sends a file in a new site, and checks it in the archive. Returns the cluster, the site's owner and the session.
async fn archive_file(args: &[&str], file: &[u8]) -> anyhow::Result<(Cluster, String, SessionId)> {
    let cluster = Cluster::start_with(1, args).await?;
    owner_of(&cluster, SITE).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let status = admin_call(&cluster, "GET", "/admin/v1/cluster", &json!({})).await?;
    ensure!(status["health"]["advice"].to_string().contains("(demo)"), "only the first site needs advice: {status}");
    let (addr, owner) = (cluster.node(1).client.clone(), owner_of(&cluster, "shop").await?);
    call_ok(&cluster, &owner, "PUT", "/v1/settings", Some(json!({ "file_mib_max": 100 }))).await?;
    let new = http::create_visitor(&addr, "shop").await?;
    let (session, done) = (new.session, uploaded(&addr, &new.token, UPLOAD, "one", file).await?);
    let visitor = Person::start(Config::new(cluster.clients_from(0), new.token.clone(), Party::Visitor(new.visitor)));
    visitor.client.send_files(session, "here", vec![id_of(&done)?]).await?;
    visitor.client.close(session).await?;
    let moved = wait::until("the file is archived", ARCHIVE_TIMEOUT, async || {
        (cluster.metric(1, "chat_archive_files_moved_total").await.ok()? == 1.0).then_some(())
    });
    moved.await?;
    let url = done["url"].as_str().context("no URL")?;
    check_range(&addr, url, file, 10 * MIB - 5, 10 * MIB + 5).await?;
    check_range(&addr, url, file, 10 * MIB + 3, 10 * MIB + 9).await?;
    check_download(&addr, url, file).await?;
    Ok((cluster, owner, session))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ranges_cross_object_boundaries_with_and_without_encryption() -> anyhow::Result<()> {
    for is_encrypted in [false, true] {
        let home = tempfile::tempdir()?;
        let dir = create_archive(home.path().join("archive"))?;
        let (location, key) = (dir.display().to_string(), home.path().join("key").display().to_string());
        let mut args = vec!["--archive", location.as_str()];
        if is_encrypted {
            std::fs::write(&key, String::from(at_rest::Key::generate()))?;
            args.extend(["--encryption-key-file", key.as_str()]);
        }
        let (_cluster, _, session) = Box::pin(archive_file(&args, &noise(4, 10 * MIB + 99))).await?;
        ensure!(objects_of(&dir, session).len() == 2);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an S3-compatible server: run `make files-test`"]
async fn largest_file_is_archived_in_s3_and_erased() -> anyhow::Result<()> {
    let endpoint = std::env::var("AWS_ENDPOINT_URL").context("AWS_ENDPOINT_URL is not set")?;
    let file = noise(5, 100 * MIB);
    let (cluster, owner, session) = Box::pin(archive_file(&["--archive", "s3://desk/files"], &file)).await?;
    let objects = async || {
        let list = get(endpoint.trim_start_matches("http://"), "", "/desk?list-type=2&prefix=files/").await.ok()?;
        (list.status == 200).then(|| list.text().matches(&format!("{session}/file-")).count())
    };
    ensure!(objects().await == Some(10));
    let view = call_ok(&cluster, &owner, "GET", &format!("/v1/conversations/{session}"), None).await?;
    let path = format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?);
    call_ok(&cluster, &owner, "DELETE", &path, None).await?;
    wait::until("the objects are deleted", ARCHIVE_TIMEOUT, async || objects().await.filter(|left| *left == 0)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "writes several gigabytes: run `make files-test`"]
async fn eight_largest_uploads_need_little_memory_and_survive_a_leader() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let (owner, file) = (owner_of(&cluster, SITE).await?, noise(6, 100 * MIB));
    let visitor = http::create_visitor(&cluster.node(1).client, SITE).await?;
    let leader = cluster.leader_of(visitor.session).await?;
    let entry = leader % 3 + 1;
    let addr = cluster.node(entry).client.clone();
    let (path, bearer) = (format!("/v1/conversations/{}/attachments", visitor.session), format!("Bearer {owner}"));
    let (peak, finished) = (Cell::new(0.0_f64), Cell::new(0));
    let upload = async || {
        let headers = [("Authorization", bearer.as_str())];
        let response = async { Connection::open(&addr).await?.request("POST", &path, &headers, &file).await }.await;
        finished.set(finished.get() + 1);
        response
    };
    let watch = async {
        wait_for_file_bytes(&addr, &owner, 100 * MIB).await?;
        ensure!(finished.get() == 0, "an upload ended before the leader was killed");
        cluster.kill(leader);
        let sampled = wait::until("the uploads end", Duration::from_secs(240), async || {
            peak.set(peak.get().max(cluster.metric(entry, BUFFERS).await.ok()?));
            (finished.get() == 8).then_some(())
        });
        sampled.await
    };
    let (responses, watched) = tokio::join!(futures_util::future::join_all((0..8).map(|_| upload())), watch);
    watched?;
    println!("the uploads held at most {} bytes", peak.get());
    ensure!(peak.get() > 0.0 && peak.get() < (32 * MIB) as f64);
    for response in responses {
        let response = response?;
        ensure!(response.status == 200, "{}", response.text());
        check_download(&addr, json_of(&response)?["url"].as_str().context("no URL")?, &file).await?;
    }
    Ok(())
}
