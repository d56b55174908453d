//! Tests of attachments on real nodes, some of which are killed. An uploaded file is available unchanged on every node,
//! and only to authorized readers.

use crate::support::*;
use everdesk_client::Config;
use harness::http::{Connection, header};
use harness::replicas::check_same_state;
use proto::client::{Attachment, EventKind, Party};
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::Target;
use proto::model::action::Act;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

const HTML: &[u8] = b"<!doctype html><script>alert(document.cookie)</script>";

/// Returns bytes that cannot be compressed and have no known format.
pub fn noise(seed: u64, len: usize) -> Vec<u8> {
    let mut state = seed;
    let mut next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as u8
    };
    (0..len).map(|_| next()).collect()
}

fn crc32(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(!0_u32, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| if crc & 1 == 1 { crc >> 1 ^ 0xedb8_8320 } else { crc >> 1 })
    })
}

/// Returns a gray PNG with a comment that contains a location.
pub fn png(width: u32, height: u32) -> Vec<u8> {
    let chunk = |kind: &[u8], body: &[u8]| {
        let type_and_data = [kind, body].concat();
        [&(body.len() as u32).to_be_bytes()[..], &type_and_data, &crc32(&type_and_data).to_be_bytes()].concat()
    };
    let head = [&width.to_be_bytes()[..], &height.to_be_bytes(), &[8, 0, 0, 0, 0]].concat();
    let row: Vec<u8> = std::iter::once(0).chain((0..width).map(|x| (x % 251) as u8)).collect();
    let pixels = row.repeat(height as usize);
    let mut zlib_stream = vec![0x78, 1];
    let blocks: Vec<&[u8]> = pixels.chunks(0xffff).collect();
    for (at, block) in blocks.iter().enumerate() {
        let len = block.len() as u16;
        zlib_stream.push(u8::from(at + 1 == blocks.len()));
        zlib_stream.extend([len.to_le_bytes(), (!len).to_le_bytes()].concat());
        zlib_stream.extend(*block);
    }
    let (a, b) = pixels.iter().fold((1_u32, 0_u32), |(a, b), byte| {
        let a = (a + u32::from(*byte)) % 65_521;
        (a, (a + b) % 65_521)
    });
    zlib_stream.extend((b << 16 | a).to_be_bytes());
    let location = chunk(b"tEXt", b"Comment\0taken at 52.52N 13.40E");
    [b"\x89PNG\r\n\x1a\n", &chunk(b"IHDR", &head)[..], &location, &chunk(b"IDAT", &zlib_stream), &chunk(b"IEND", b"")]
        .concat()
}

pub async fn get(addr: &str, token: &str, path: &str) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {token}");
    let mut headers = vec![("Connection", "close")];
    if !token.is_empty() {
        headers.push(("Authorization", &bearer));
    }
    Connection::open(addr).await?.request("GET", path, &headers, b"").await
}

async fn upload(addr: &str, token: &str, path: &str, key: &str, bytes: &[u8]) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {token}");
    // Every file is declared as a PNG, regardless of its content.
    let mut headers = vec![("Connection", "close"), ("Authorization", &bearer), ("Content-Type", "image/png")];
    if !key.is_empty() {
        headers.push(("Idempotency-Key", key));
    }
    Connection::open(addr).await?.request("POST", path, &headers, bytes).await
}

/// Uploads a small file with this name as a visitor, and returns the status.
pub async fn upload_status(cluster: &Cluster, token: &str, name: &str) -> anyhow::Result<u16> {
    let path = format!("/v1/attachments?name={}", name.replace(' ', "%20"));
    let addr = &cluster.node(1).client;
    let result = wait::until("the upload gets a response", DEFAULT_TIMEOUT, async || {
        let status = upload(addr, token, &path, "", b"some text").await.ok()?.status;
        (status != 503).then_some(status)
    });
    result.await
}

/// Uploads a file, and retries until a node responds.
pub async fn uploaded(addr: &str, token: &str, path: &str, key: &str, bytes: &[u8]) -> anyhow::Result<Value> {
    let done = wait::until("the upload gets a response", Duration::from_secs(60), async || {
        upload(addr, token, path, key, bytes).await.ok().filter(|response| response.status != 503)
    });
    let response = done.await?;
    ensure!(response.status == 200, "{path}: {} {}", response.status, response.text());
    json_of(&response)
}

pub fn id_of(upload: &Value) -> anyhow::Result<AttachmentId> {
    upload["id"].as_str().and_then(|id| id.parse().ok()).with_context(|| format!("no id in {upload}"))
}

/// A visitor and ann, who is assigned to the conversation.
struct Chat {
    cluster: Cluster,
    session: SessionId,
    visitor_token: String,
    visitor: Person,
    /// The visitor's second browser window, connected to the same node.
    window: Person,
    ann_token: String,
    /// Ann's connection.
    console: Person,
}

impl Chat {
    async fn start() -> anyhow::Result<Chat> {
        let cluster = Cluster::start(3).await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let (new, visitor) = Person::visitor(&cluster, 2).await?;
        let session = new.session;
        let nodes = cluster.clients_from(2);
        let window = Person::start(Config::new(nodes, new.token.clone(), Party::Visitor(new.visitor)));
        visitor.client.send(session, "something is broken").await?;
        console.wait("ann is assigned", |received| (received.assignee(session) == Some(ann)).then_some(())).await?;
        Ok(Chat { cluster, session, visitor_token: new.token, visitor, window, ann_token, console })
    }

    fn addr(&self, node: u64) -> &str {
        &self.cluster.node(node).client
    }

    async fn shard(&self) -> anyhow::Result<u64> {
        let shards = self.cluster.overview().await?.data_shards().count() as u32;
        Ok(u64::from(Target::Session(self.session).shard(shards).0))
    }

    async fn leader(&self) -> anyhow::Result<u64> {
        let path = format!("/admin/v1/shards/g{}", self.shard().await?);
        let view = admin_call(&self.cluster, "GET", &path, &json!({})).await?;
        Ok(view["leader"].as_str().context("no leader")?.trim_start_matches('n').parse()?)
    }

    /// Kills the leader while parts of a large file are uploaded. The upload must still succeed, and so must a retry
    /// with the same key.
    async fn upload_during_failover(&mut self, bytes: &[u8]) -> anyhow::Result<Value> {
        let (leader, shard) = (self.leader().await?, self.shard().await?);
        let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
        let (addr, retry_addr) = (self.addr(others[0]).to_owned(), self.addr(others[1]).to_owned());
        let (token, path) = (self.visitor_token.clone(), "/v1/attachments?name=dump.bin");
        let applied_before = self.applied(leader, shard).await?;
        let kill = async {
            let partly_stored = wait::until("some parts are stored", DEFAULT_TIMEOUT, async || {
                self.applied(leader, shard).await.ok().filter(|applied| *applied > applied_before + 7)
            });
            let applied = partly_stored.await?;
            self.cluster.kill(leader);
            anyhow::Ok(applied - applied_before)
        };
        let (file, stored_parts) = tokio::join!(uploaded(&addr, &token, path, "k-large", bytes), kill);
        let (file, stored_parts) = (file?, stored_parts?);
        ensure!(stored_parts <= bytes.len() as u64 >> 18, "the last part was stored before the leader was killed");
        println!("n{leader} died after {stored_parts} of {} commands", bytes.len() / (256 << 10) + 2);
        self.cluster.restart(&[leader]).await?;
        let retry = uploaded(&retry_addr, &token, path, "k-large", bytes).await?;
        ensure!(retry["id"] == file["id"], "{retry} {file}");
        let reused_key = upload(&retry_addr, &token, path, "k-large", b"another file").await?;
        ensure!(reused_key.status == 422 && reused_key.text().contains("key-reused"), "{}", reused_key.text());
        Ok(file)
    }

    /// Returns the last applied log index of a node's replica of the shard.
    async fn applied(&self, node: u64, shard: u64) -> anyhow::Result<u64> {
        let status = self.cluster.status(node).await?;
        let found = status.data_shards().find(|found| found.shard == shard).and_then(|found| found.applied);
        found.context("no such shard")
    }

    /// Checks that a file can be read on every node with the visitor's token, the agent's token, and its signed URL.
    async fn check_readable(&self, file: &Attachment<'_>, path: &str, expected: &[u8]) -> anyhow::Result<()> {
        for node in 1..=3 {
            for (token, path) in [(&self.visitor_token, path), (&self.ann_token, path), (&String::new(), &*file.url)] {
                let response = wait::until("the file is downloaded", DEFAULT_TIMEOUT, async || {
                    get(self.addr(node), token, path).await.ok().filter(|response| response.status != 503)
                });
                let response = response.await?;
                ensure!(response.status == 200, "{path} at n{node}: {} {}", response.status, response.text());
                ensure!(response.body == expected, "{path} at n{node}: {} bytes differ", response.body.len());
                let has_header =
                    |name: &str, value: &str| header(&response.head, name).is_some_and(|found| found == value);
                ensure!(has_header("x-content-type-options", "nosniff"), "{}", response.head);
                ensure!(
                    has_header("content-security-policy", "sandbox; default-src 'none'; frame-ancestors 'none'"),
                    "{}",
                    response.head
                );
                let disposition = header(&response.head, "content-disposition").unwrap_or_default().to_owned();
                if path.starts_with("/v1/files/") {
                    ensure!(disposition.starts_with("attachment; "), "{}", response.head);
                    ensure!(has_header("content-type", "application/octet-stream"), "{}", response.head);
                } else {
                    ensure!(
                        disposition.starts_with("inline; ") && has_header("content-type", "image/png"),
                        "{}",
                        response.head
                    );
                }
            }
        }
        Ok(())
    }
}

/// Waits for the message with this text, and returns its files.
async fn files_of(person: &Person, expected: &str) -> anyhow::Result<Vec<Attachment<'static>>> {
    let files = person.wait("the message arrives", |received| {
        received.events.iter().find_map(|event| match &event.kind {
            EventKind::Message { attachments, text, .. } if text == expected => Some(attachments.clone()),
            _ => None,
        })
    });
    files.await
}

async fn status(addr: &str, token: &str, path: &str) -> anyhow::Result<u16> {
    Ok(get(addr, token, path).await?.status)
}

#[tokio::test]
async fn acked_uploads_are_readable_on_every_node_after_failovers() -> anyhow::Result<()> {
    let mut chat = Chat::start().await?;
    let (session, large) = (chat.session, noise(7, 9 << 20));
    let sent = png(400, 300);
    let image =
        uploaded(chat.addr(1), &chat.visitor_token, "/v1/attachments?name=broken%20%F0%9F%98%80.png", "", &sent)
            .await?;
    ensure!(image["type"] == "image/png" && image["width"] == 400 && image["name"] == "broken 😀.png", "{image}");
    let html = uploaded(chat.addr(2), &chat.visitor_token, "/v1/attachments?name=..%2Fevil.html", "", HTML).await?;
    ensure!(html["type"] == "text/html" && html["name"] == "evil.html" && html["width"].is_null(), "{html}");
    let large_upload = chat.upload_during_failover(&large).await?;
    let ids = [id_of(&image)?, id_of(&html)?, id_of(&large_upload)?];
    let ack = chat.visitor.client.send_files(session, "", ids.to_vec()).await?;
    let leader = chat.leader().await?;
    chat.cluster.kill(leader);
    let files = chat.console.wait("ann sees the files", |received| {
        received.events.iter().find_map(|event| match &event.kind {
            EventKind::Message { attachments, text, .. } if event.seq == ack.seq && text.is_empty() => {
                Some(attachments.clone())
            }
            _ => None,
        })
    });
    let files = files.await?;
    ensure!(files.iter().map(|file| file.id).collect::<Vec<_>>() == ids, "{files:?}");
    chat.cluster.restart(&[leader]).await?;
    let url_of = |kind: &str, id: AttachmentId| format!("/v1/{kind}/{session}/{id}");
    let shown = get(chat.addr(1), &chat.ann_token, &url_of("images", ids[0])).await?.body;
    ensure!(shown.starts_with(b"\x89PNG") && shown != sent, "the image must be re-encoded");
    ensure!(!shown.windows(5).any(|part| part == b"52.52"), "the location must be stripped");
    chat.check_readable(&files[0], &url_of("images", ids[0]), &shown).await?;
    chat.check_readable(&files[1], &url_of("files", ids[1]), HTML).await?;
    chat.check_readable(&files[2], &url_of("files", ids[2]), &large).await?;
    let thumbnail_response = get(chat.addr(3), "", files[0].thumbnail.as_deref().context("no thumbnail")?).await?;
    ensure!(
        thumbnail_response.status == 200 && header(&thumbnail_response.head, "content-type") == Some("image/png"),
        "{}",
        thumbnail_response.head
    );
    ensure!(
        status(chat.addr(1), &chat.ann_token, &url_of("images", ids[1])).await? == 404,
        "HTML must not be served as an image"
    );
    ensure!(
        chat.visitor.client.send_files(session, "again", vec![ids[1]]).await.is_err(),
        "a file must not be sent twice"
    );
    chat.visitor.client.act(session, Act::Recall { seq: ack.seq }).await?;
    for node in 1..=3 {
        ensure!(
            status(chat.addr(node), &chat.ann_token, &url_of("files", ids[2])).await? == 404,
            "a recalled file must be gone"
        );
        ensure!(status(chat.addr(node), "", &files[2].url).await? == 401, "its signed URL must be invalid");
    }
    check_same_state(&chat.cluster).await
}

#[tokio::test]
async fn files_are_private_to_their_session_and_site() -> anyhow::Result<()> {
    let chat = Chat::start().await?;
    let (addr, session) = (chat.addr(1).to_owned(), chat.session);
    let file = uploaded(&addr, &chat.visitor_token, "/v1/attachments?name=a.txt", "", b"for ann only").await?;
    let agent_upload_path = format!("/v1/conversations/{session}/attachments?name=b.txt");
    let ann_upload = uploaded(&addr, &chat.ann_token, &agent_upload_path, "", b"not sent yet").await?;
    let (id, not_sent) = (id_of(&file)?, id_of(&ann_upload)?);
    let path = |id: AttachmentId| format!("/v1/files/{session}/{id}");
    ensure!(get(&addr, &chat.ann_token, &path(id)).await?.body == b"for ann only");
    ensure!(
        status(&addr, &chat.visitor_token, &path(not_sent)).await? == 404,
        "an unsent file must be hidden from the visitor"
    );
    // Try as another visitor, and as the owner and an API key of another site.
    let (other_visitor, _client) = Person::visitor(&chat.cluster, 0).await?;
    admin_call(&chat.cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (_, eve) = add_account(&chat.cluster, "shop", "eve", "owner").await?;
    let foreign_key = create_key(&addr, &eve, "all", &["conversations:read", "conversations:write"]).await?;
    for (caller, token) in
        [("a visitor", &other_visitor.token), ("an owner elsewhere", &eve), ("a key elsewhere", &foreign_key)]
    {
        ensure!(status(&addr, token, &path(id)).await? == 404, "{caller}");
        let attempt = upload(&addr, token, &agent_upload_path, "", b"x").await?;
        ensure!(attempt.status == if caller == "a visitor" { 401 } else { 404 }, "{caller}: {}", attempt.text());
    }
    let other_session_path = format!("/v1/files/{}/{id}", other_visitor.session);
    ensure!(
        status(&addr, &other_visitor.token, &other_session_path).await? == 404,
        "the file must not be found in another session"
    );
    for token in ["", "v1.x.y", "key.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"] {
        ensure!(status(&addr, token, &path(id)).await? == 401, "{token}");
        ensure!(upload(&addr, token, "/v1/attachments", "", b"x").await?.status == 401, "{token}");
    }
    // Any change to a signed URL invalidates it.
    let url = file["url"].as_str().context("no URL")?;
    ensure!(status(&addr, "", url).await? == 200);
    let unknown = url.replace(&id.to_string(), &not_sent.to_string());
    for tampered_url in [unknown, url.replace("sign=", "sign=0"), url.replace("until=1", "until=2"), path(id)] {
        ensure!(status(&addr, "", &tampered_url).await? == 401, "{tampered_url}");
    }
    ensure!(status(&addr, &chat.ann_token, &path(AttachmentId(5))).await? == 404);
    let foreign_send = chat.visitor.client.send_files(session, "", vec![not_sent]).await;
    ensure!(foreign_send.is_err(), "a visitor cannot send what ann uploaded");
    ensure!(upload(&addr, &chat.visitor_token, "/v1/attachments", "", b"").await?.status == 400);
    // Send the file through the API, with a text.
    let events = format!("/v1/conversations/{session}/events");
    let posted =
        call(&addr, &chat.ann_token, "POST", &events, Some(&json!({ "text": "here", "attachments": [not_sent] })))
            .await?;
    ensure!(posted.status == 200, "{}", posted.text());
    let attachments = files_of(&chat.visitor, "here").await?;
    ensure!(
        attachments.len() == 1 && attachments[0].name == "b.txt" && attachments[0].media == "text/plain",
        "{attachments:?}"
    );
    ensure!(get(&addr, &chat.visitor_token, &path(not_sent)).await?.body == b"not sent yet");
    // The author's other window also gets the files, which its node reads from the history.
    chat.visitor.client.send_files(session, "for both windows", vec![id]).await?;
    for window in [&chat.window, &chat.console] {
        let files = files_of(window, "for both windows").await?;
        ensure!(files.len() == 1 && files[0].id == id && files[0].name == "a.txt", "{files:?}");
        ensure!(get(&addr, "", &files[0].url).await?.body == b"for ann only");
    }
    let transcript = get(&addr, &chat.ann_token, &format!("/v1/conversations/{session}/transcript")).await?;
    ensure!(transcript.text().contains("[b.txt]"), "{}", transcript.text());
    Ok(())
}

#[tokio::test]
async fn slow_uploads_of_one_visitor_do_not_block_others() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let visitor = http::create_visitor(&addr, SITE).await?;
    let head = format!(
        "POST /v1/attachments HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nContent-Length: 9\r\n\r\nhalf",
        visitor.token
    );
    let mut slow = Vec::new();
    let refused = wait::until("all upload slots are taken", DEFAULT_TIMEOUT, async || {
        // A slow upload may be refused while the probe below holds the last slot, so each attempt opens more of them.
        for _ in 0..8 {
            let mut stream = TcpStream::connect(&addr).await.ok()?;
            stream.write_all(head.as_bytes()).await.ok()?;
            slow.push(stream);
        }
        let response = upload(&addr, &visitor.token, "/v1/attachments", "", b"one more").await.ok()?;
        (response.status == 503).then_some(response)
    });
    let refused = refused.await?;
    ensure!(header(&refused.head, "retry-after") == Some("2"), "{}", refused.head);
    // This must succeed long before the slow uploads time out.
    let other_visitor = http::create_visitor(&addr, SITE).await?;
    let other_upload = uploaded(&addr, &other_visitor.token, "/v1/attachments", "", b"of somebody else");
    tokio::time::timeout(Duration::from_secs(30), other_upload)
        .await
        .context("another visitor's upload was blocked")??;
    // Aborted uploads free their slots, and leave nothing behind.
    drop(slow);
    uploaded(&addr, &visitor.token, "/v1/attachments", "", b"one more").await?;
    Ok(())
}
