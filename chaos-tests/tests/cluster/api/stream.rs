//! Tests a site's event stream through the site's API, both by long polling and as server-sent events. `desk/events.rs`
//! tests the operators' route.
//! Invariant: both transports deliver every event once, in session order, whichever leader is killed.

use crate::support::desk::Desk;
use crate::support::*;
use parking_lot::Mutex;
use proto::client::HistoryFrom;
use proto::ids::SessionId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// After this many events, a reader continues its stream on another node.
const HOP_AFTER: usize = 25;
const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// The newest seq of each session.
type Heads = BTreeMap<String, u64>;

/// The events that a consumer has read, and its cursor.
#[derive(Default)]
struct Reader {
    after: Option<String>,
    seen: Heads,
    /// The kinds of the events, in order of arrival.
    kinds: Vec<String>,
}

impl Reader {
    /// Records an event, and checks that it directly follows the previous event of its session.
    fn take(&mut self, entry: &Value) -> anyhow::Result<()> {
        let event = &entry["event"];
        let session = event["session"].as_str().context("no session")?;
        let seq = event["seq"].as_u64().context("no seq")?;
        let last = self.seen.insert(session.to_owned(), seq).unwrap_or(0);
        ensure!(seq == last + 1, "{session}: {seq} after {last}");
        ensure!(entry["id"] == format!("{session}-{seq}") && entry["visitor"].is_string(), "{entry}");
        self.kinds.push(event["kind"].as_str().context("no kind")?.to_owned());
        Ok(())
    }
}

/// The last seq of every session, once it is known.
type FinalHeads<'a> = &'a Mutex<Option<Heads>>;

fn has_read_all(reader: &Reader, final_heads: FinalHeads<'_>) -> bool {
    final_heads.lock().as_ref().is_some_and(|heads| *heads == reader.seen)
}

/// Reads the events by long polling, and switches to the next node for each page.
async fn read_by_polling(addrs: &[String], token: &str, final_heads: FinalHeads<'_>) -> anyhow::Result<Reader> {
    let mut reader = Reader::default();
    for addr in addrs.iter().cycle() {
        if has_read_all(&reader, final_heads) {
            break;
        }
        let after = reader.after.as_ref().map(|after| format!("&after={after}")).unwrap_or_default();
        let path = format!("/v1/events?limit=7&wait_s=1{after}");
        let Ok(response) = call(addr, token, "GET", &path, None).await else {
            wait::pause(Duration::from_millis(50)).await;
            continue;
        };
        if response.status == 503 {
            wait::pause(Duration::from_millis(50)).await;
            continue;
        }
        ensure!(response.status == 200, "{} {}", response.status, response.text());
        let page = json_of(&response)?;
        let events = page["events"].as_array().context("no events")?;
        ensure!(events.len() <= 7, "the page exceeds the limit");
        events.iter().try_for_each(|entry| reader.take(entry))?;
        reader.after = Some(page["next"].as_str().context("no cursor")?.to_owned());
    }
    Ok(reader)
}

/// Returns the text of a chunked body, as far as its chunks are complete.
fn decode_chunks(mut bytes: &[u8]) -> String {
    let mut body = Vec::new();
    while let Some(end) = bytes.windows(2).position(|two| two == b"\r\n") {
        let length = std::str::from_utf8(&bytes[..end]).ok().and_then(|text| usize::from_str_radix(text, 16).ok());
        let Some(chunk) = length.and_then(|length| bytes.get(end + 2..end + 2 + length)) else { break };
        body.extend_from_slice(chunk);
        bytes = bytes.get(end + 2 + chunk.len() + 2..).unwrap_or_default();
    }
    String::from_utf8_lossy(&body).into_owned()
}

#[test]
fn chunked_body_is_decoded_up_to_the_last_complete_chunk() {
    assert_eq!(decode_chunks(b"3\r\nabc\r\n2\r\nde\r\n"), "abcde");
    assert_eq!(decode_chunks(b"3\r\nabc\r\n4\r\nde"), "abc");
    assert_eq!(decode_chunks(b"3\r\nabc\r"), "abc");
}

/// Reads one stream until it ends, the node is killed, enough events have arrived, or everything has been read.
async fn stream(addr: &str, token: &str, reader: &mut Reader, final_heads: FinalHeads<'_>) -> anyhow::Result<()> {
    let Ok(mut socket) = TcpStream::connect(addr).await else { return Ok(()) };
    let resume_header = reader.after.as_ref().map(|after| format!("Last-Event-ID: {after}\r\n")).unwrap_or_default();
    let request = format!(
        "GET /v1/events?limit=7 HTTP/1.1\r\nHost: {addr}\r\nAuthorization: Bearer {token}\r\nAccept: text/event-stream\r\n{resume_header}\r\n"
    );
    if socket.write_all(request.as_bytes()).await.is_err() {
        return Ok(());
    }
    let (mut bytes, mut buffer, mut read_count) = (Vec::new(), [0; 4096], 0);
    loop {
        // Use a short timeout, because all events may already have arrived, and then no more data follows.
        match tokio::time::timeout(Duration::from_millis(500), socket.read(&mut buffer)).await {
            Ok(Ok(len)) if len > 0 => bytes.extend_from_slice(&buffer[..len]),
            Ok(_) => return Ok(()),
            Err(_) => {}
        }
        let Some(head_len) = bytes.windows(4).position(|four| four == b"\r\n\r\n") else { continue };
        let status = String::from_utf8_lossy(&bytes[..head_len]).into_owned();
        if status.starts_with("HTTP/1.1 503") {
            return Ok(());
        }
        ensure!(status.starts_with("HTTP/1.1 200") && status.contains("text/event-stream"), "{status}");
        let text = decode_chunks(&bytes[head_len + 4..]);
        let complete = text.rfind("\n\n").map_or("", |end| &text[..end]);
        let messages: Vec<&str> = complete.split("\n\n").filter(|message| message.starts_with("id: ")).collect();
        for message in messages.iter().skip(read_count) {
            let (id, data) = message.split_once("\ndata: ").with_context(|| format!("not an event: {message}"))?;
            reader.take(&serde_json::from_str(data)?)?;
            reader.after = Some(id.trim_start_matches("id: ").to_owned());
        }
        read_count = messages.len();
        if read_count >= HOP_AFTER || has_read_all(reader, final_heads) {
            return Ok(());
        }
    }
}

async fn read_by_streaming(addrs: &[String], token: &str, final_heads: FinalHeads<'_>) -> anyhow::Result<Reader> {
    let mut reader = Reader::default();
    for addr in addrs.iter().cycle() {
        if has_read_all(&reader, final_heads) {
            break;
        }
        stream(addr, token, &mut reader, final_heads).await?;
        wait::pause(Duration::from_millis(50)).await;
    }
    Ok(reader)
}

/// Visitors write, ann writes notes, and the leader of each visitor's shard is killed in turn. Returns the last seq of
/// every session.
async fn write_during_failovers(desk: &mut Desk, visitors: &[(SessionId, Person)]) -> anyhow::Result<Heads> {
    for (session, _) in visitors {
        for n in 0..10 {
            for (session, visitor) in visitors {
                visitor.client.send(*session, format!("message {n}")).await?;
            }
        }
        let note = proto::model::action::Act::Note { text: "between us".into(), mentions: Vec::new() };
        desk.ann.wait("ann is assigned", |received| received.assignee(*session)).await?;
        desk.ann.client.act(*session, note).await?;
        let victim = desk.cluster.leader_of(*session).await?;
        desk.cluster.kill(victim);
        for (session, visitor) in visitors {
            visitor.client.send(*session, "still here").await?;
        }
        desk.cluster.restart(&[victim]).await?;
    }
    let mut heads = BTreeMap::new();
    for (session, visitor) in visitors {
        desk.ann.client.close(*session).await?;
        let page = visitor.client.history(*session, HistoryFrom::Latest, Some(1)).await?;
        heads.insert(session.to_string(), page.head);
    }
    Ok(heads)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn site_events_are_complete_and_ordered_across_failovers() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let addrs: Vec<String> = desk.cluster.nodes().iter().map(|node| node.client.clone()).collect();
    let (_, sue_token) = add_account(&desk.cluster, SITE, "sue", "supervisor").await?;
    let api_key = create_key(&addrs[0], &desk.owner, "reader", &["events:read"]).await?;
    let mut visitors = Vec::new();
    for node_index in 0..3 {
        let (new, visitor) = Person::visitor(&desk.cluster, node_index).await?;
        visitors.push((new.session, visitor));
    }
    let final_heads = Mutex::new(None);
    let writing = async {
        let heads = write_during_failovers(&mut desk, &visitors).await?;
        *final_heads.lock() = Some(heads);
        anyhow::Ok(())
    };
    let reading = async {
        let (polled, streamed, ()) = tokio::try_join!(
            read_by_polling(&addrs, &sue_token, &final_heads),
            read_by_streaming(&addrs, &api_key, &final_heads),
            writing
        )?;
        anyhow::Ok((polled, streamed))
    };
    let read = tokio::time::timeout(READ_TIMEOUT * 2, reading).await;
    let (polled, streamed) = read.with_context(|| format!("not all events were read: {:?}", final_heads.lock()))??;

    let count = |reader: &Reader, kind: &str| reader.kinds.iter().filter(|found| *found == kind).count();
    for reader in [&polled, &streamed] {
        // In each of three rounds, three visitors write eleven messages and ann writes one note. Each conversation was
        // assigned once and closed once.
        let kinds = ["message", "note", "assigned", "closed"].map(|kind| count(reader, kind));
        ensure!(kinds == [99, 3, 3, 3] && reader.kinds.len() == 108, "{kinds:?} of {:?}", reader.kinds);
    }
    // `after=now` returns only later events.
    let now = call_any(&desk.cluster, &sue_token, "GET", "/v1/events?after=now", None).await?;
    let next = json_of(&now)?;
    ensure!(next["events"] == json!([]), "{next}");
    visitors[0].1.client.send(visitors[0].0, "one more").await?;
    let after = next["next"].as_str().context("no cursor")?;
    let entry = wait::until("the event arrives", DEFAULT_TIMEOUT, async || {
        let page = call_any(&desk.cluster, &sue_token, "GET", &format!("/v1/events?wait_s=5&after={after}"), None)
            .await
            .ok()?;
        let page = json_of(&page).ok()?;
        page["events"].as_array()?.first().cloned()
    });
    let entry = entry.await?;
    ensure!(entry["event"]["text"] == "one more" && entry["event"]["session"] == visitors[0].0.to_string(), "{entry}");
    // Agents may not read the stream.
    ensure!(call_any(&desk.cluster, &desk.ann_token, "GET", "/v1/events", None).await?.status == 403);
    Ok(())
}
