//! Tests the event stream for integrations. It delivers each event once, in session order, while leaders are killed.

use super::*;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A consumer that reads the events and keeps its cursor.
#[derive(Default)]
struct Reader {
    after: Option<String>,
    /// The last seq of each session.
    seen: BTreeMap<String, u64>,
}

impl Reader {
    /// Reads one page. Returns `None` if no node can respond at the moment.
    async fn read(&mut self, cluster: &Cluster) -> anyhow::Result<Option<usize>> {
        let mut args = vec!["events", "list", SITE, "--limit", "7", "--wait-s", "1"];
        let after = self.after.clone();
        args.extend(after.iter().flat_map(|after| ["--after", after]));
        let Ok(page) = admin(cluster, &args).await else { return Ok(None) };
        let events = page["events"].as_array().context("no events")?;
        for one in events {
            let event = &one["event"];
            let (session, seq) =
                (event["session"].as_str().context("no session")?, event["seq"].as_u64().context("no seq")?);
            let last = self.seen.insert(session.to_owned(), seq).unwrap_or(0);
            ensure!(seq == last + 1, "{session}: {seq} after {last}");
            ensure!(one["id"] == format!("{session}-{seq}") && event["kind"].is_string(), "{one}");
        }
        self.after = Some(page["next"].as_str().context("no cursor")?.to_owned());
        Ok(Some(events.len()))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn event_stream_is_complete_and_ordered_across_failovers() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let mut visitors = Vec::new();
    for at in 0..3 {
        visitors.push(Person::visitor(&cluster, at).await?);
    }
    let mut reader = Reader::default();
    for round in 0..3 {
        for n in 0..8 {
            for (new, visitor) in &visitors {
                visitor.client.send(new.session, format!("{round}: {n}")).await?;
            }
            reader.read(&cluster).await?;
        }
        let victim = leader(&cluster, Target::Session(visitors[round].0.session)).await?;
        cluster.kill(victim);
        for (new, visitor) in &visitors {
            visitor.client.send(new.session, "still here").await?;
        }
        reader.read(&cluster).await?;
        cluster.restart(&[victim]).await?;
    }
    for (new, visitor) in &visitors {
        visitor.client.close(new.session).await?;
    }
    wait_until_idle(&cluster).await?;
    let mut heads = BTreeMap::new();
    for (new, visitor) in &visitors {
        let page = visitor.client.history(new.session, proto::client::HistoryFrom::Latest, Some(1)).await?;
        heads.insert(new.session.to_string(), page.head);
    }
    let ended = wait::until("all events are read", wait_timeout() * 2, async || {
        reader.read(&cluster).await.is_ok_and(|_| reader.seen == heads).then_some(())
    });
    ended.await.with_context(|| format!("{heads:?}"))?;
    agents[0].1.check()?;

    // The stream includes notes, and resumes from the reader's cursor.
    let note = proto::client::Act::Note { text: "well done".into(), mentions: Vec::new() };
    agents[0].1.client.act(visitors[0].0.session, note).await?;
    let text = read_first_event(&cluster, reader.after.as_deref().unwrap_or_default()).await?;
    ensure!(text.contains("\"kind\":\"note\"") && text.contains("well done") && text.contains("id: e1."), "{text}");
    let foreign = admin(&cluster, &["events", "list", SITE, "--after", "e1.1"]).await;
    ensure!(foreign.is_err_and(|error| error.to_string().contains("after must be")));
    let ahead = reader.after.as_deref().unwrap_or_default().replace("e1.", "e1.9999");
    let ahead = admin(&cluster, &["events", "list", SITE, "--after", &ahead]).await;
    ensure!(ahead.is_err_and(|error| error.to_string().contains("older than `after`")));
    Ok(())
}

/// Returns the text of a stream up to its first event.
async fn read_first_event(cluster: &Cluster, after: &str) -> anyhow::Result<String> {
    let node = cluster.node(1);
    let mut socket = TcpStream::connect(&node.admin).await?;
    let token = cluster.admin_token()?;
    let head = format!(
        "GET /admin/v1/sites/{SITE}/events HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {token}\r\nAccept: text/event-stream\r\nLast-Event-ID: {after}\r\n\r\n",
        node.admin
    );
    socket.write_all(head.as_bytes()).await?;
    let mut text = Vec::new();
    let reading = async {
        let mut part = [0; 4096];
        while !String::from_utf8_lossy(&text).contains("data: ") {
            let len = socket.read(&mut part).await?;
            ensure!(len > 0, "the stream ended: {}", String::from_utf8_lossy(&text));
            text.extend_from_slice(&part[..len]);
        }
        Ok(())
    };
    tokio::time::timeout(Duration::from_secs(20), reading).await.context("no event arrived")??;
    Ok(String::from_utf8_lossy(&text).into_owned())
}
