//! Tests of the archive on real nodes. Archived conversations stay readable and unchanged, even after failovers.
//! Erased ones are deleted from the archive.
//! An unavailable archive does not block new messages.

use crate::support::*;
use proto::client::HistoryFrom;
use proto::ids::{SessionId, VisitorId};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The value of `--retention-day-s`: a day lasts this many seconds, so that archiving starts quickly.
const DAY_S: u64 = 2;
/// The number of closed conversations, which is enough for every shard to have one.
const CLOSED_CHATS: usize = 10;
/// The content of the test attachment.
const FILE: &[u8] = b"\x00 neither text nor an image";
/// The timeout is long because archiving runs periodically and cannot be triggered.
pub const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(120);

/// A site whose conversations are closed, except for one.
struct Desk {
    cluster: Cluster,
    owner: String,
    ann: Person,
    ann_token: String,
    chats: Vec<(SessionId, VisitorId, Person)>,
}

impl Desk {
    async fn start(location: &str) -> anyhow::Result<Desk> {
        Self::start_nodes(3, location).await
    }

    async fn start_nodes(nodes: usize, location: &str) -> anyhow::Result<Desk> {
        let day = DAY_S.to_string();
        let cluster = Cluster::start_with(nodes, &["--retention-day-s", &day, "--archive", location]).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (_, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        cluster.set_capacity("ann", 2 * CLOSED_CHATS).await?;
        let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1 % nodes).await?;
        let mut desk = Desk { cluster, owner, ann, ann_token, chats: Vec::new() };
        for nth in 0..=CLOSED_CHATS {
            let chat = desk.start_chat(nth).await?;
            desk.chats.push(chat);
        }
        for (session, ..) in &desk.chats[..CLOSED_CHATS] {
            desk.ann.client.close(*session).await?;
        }
        Ok(desk)
    }

    async fn start_chat(&self, nth: usize) -> anyhow::Result<(SessionId, VisitorId, Person)> {
        let (new, visitor) = Person::visitor(&self.cluster, nth % self.cluster.members().count()).await?;
        visitor.client.send(new.session, format!("我想申请退款，订单号是 secret{nth}")).await?;
        self.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
        for n in 0..6 {
            self.ann.client.send(new.session, format!("您好，订单 {n} 正在处理，请稍等。One moment, please.")).await?;
            visitor.client.send(new.session, format!("Thank you, and where is parcel {n} of secret{nth}?")).await?;
        }
        Ok((new.session, new.visitor, visitor))
    }

    /// Returns a session's events, transcript, export and search hits from one node, or `None` if it is unavailable at
    /// the moment.
    async fn read(&self, node: u64, nth: usize) -> anyhow::Result<Option<Vec<String>>> {
        let (session, visitor, _) = &self.chats[nth];
        let mut responses = Vec::new();
        for path in [
            format!("/v1/conversations/{session}/events?limit=200"),
            format!("/v1/conversations/{session}/transcript?notes=true"),
            format!("/v1/visitors/{visitor}/export?notes=true&third_parties=true"),
            format!("/v1/search?q=secret{nth}"),
        ] {
            let response = call(&self.cluster.node(node).client, &self.owner, "GET", &path, None).await?;
            match response.status {
                // The response also reports how far the index is behind, which differs each time.
                200 if path.contains("search") => responses.push(json_of(&response)?["hits"].to_string()),
                200 => responses.push(String::from_utf8_lossy(&response.body).into_owned()),
                503 => return Ok(None),
                other => anyhow::bail!("{path}: {other} {}", response.text()),
            }
        }
        Ok(Some(responses))
    }

    /// Reads a session from every node, and checks that all responses are identical.
    async fn read_everywhere(&self, nth: usize) -> anyhow::Result<Vec<String>> {
        let has_seven_hits = |responses: &Vec<String>| responses[3].matches("\"seq\"").count() == 7;
        let mut expected: Option<Vec<String>> = None;
        for node in 1..=3 {
            let read = wait::until("the search finds all messages", ARCHIVE_TIMEOUT, async || {
                self.read(node, nth).await.ok().flatten().filter(has_seven_hits)
            });
            let read = read.await.with_context(|| format!("session {nth} at node {node}"))?;
            ensure!(
                expected.as_ref().is_none_or(|expected| *expected == read),
                "node {node} returned {read:?}, expected {expected:?}"
            );
            expected = Some(read);
        }
        expected.context("no nodes")
    }

    /// Sends a file in an open conversation, and configures files to be archived at once. Returns the file's path.
    async fn send_file(&self, nth: usize) -> anyhow::Result<String> {
        let session = self.chats[nth].0;
        let path = format!("/v1/conversations/{session}/attachments?name=a.bin");
        let upload =
            crate::desk::attachments::uploaded(&self.cluster.node(1).client, &self.ann_token, &path, "", FILE).await?;
        let id = crate::desk::attachments::id_of(&upload)?;
        self.ann.client.send_files(session, "a file", vec![id]).await?;
        let body = json!({ "archive_files_after_hours": 0 });
        call_ok(&self.cluster, &self.owner, "PUT", "/v1/settings", Some(body)).await?;
        Ok(format!("/v1/files/{session}/{id}"))
    }

    async fn archive_after(&self, days: u32) -> anyhow::Result<()> {
        let body = json!({ "archive_after_days": days });
        let settings = wait::until("the setting is stored", DEFAULT_TIMEOUT, async || {
            let response =
                call(&self.cluster.node(1).client, &self.owner, "PUT", "/v1/settings", Some(&body)).await.ok()?;
            (response.status == 200).then(|| json_of(&response).ok()).flatten()
        });
        ensure!(settings.await?["archive_after_days"] == days);
        Ok(())
    }
}

/// Returns the paths of a session's archive objects under `dir`.
pub fn objects_of(dir: &Path, session: SessionId) -> Vec<PathBuf> {
    files(dir).into_iter().filter(|path| path.to_string_lossy().contains(&session.to_string())).collect()
}

/// Returns all files under `dir`, except for those in `.incoming` directories.
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        match entry.path() {
            path if path.is_dir() && entry.file_name() != ".incoming" => found.extend(files(&path)),
            path if path.is_file() => found.push(path),
            _ => {}
        }
    }
    found
}

async fn wait_until_archived(dir: &Path, sessions: &[SessionId]) -> anyhow::Result<()> {
    let are_all_archived = async || sessions.iter().all(|session| !objects_of(dir, *session).is_empty()).then_some(());
    wait::until("all sessions are archived", ARCHIVE_TIMEOUT, are_all_archived).await
}

/// Creates a directory with the archive's marker file, as an operator does.
pub fn create_archive(dir: PathBuf) -> anyhow::Result<PathBuf> {
    std::fs::create_dir(&dir)?;
    std::fs::write(dir.join("everdesk-archive"), "")?;
    Ok(dir)
}

#[tokio::test]
async fn archived_conversations_survive_failovers_and_can_be_erased() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let dir = create_archive(home.path().join("archive"))?;
    let mut desk = Desk::start(dir.to_str().context("the path is not UTF-8")?).await?;
    let sessions: Vec<SessionId> = desk.chats[..CLOSED_CHATS].iter().map(|(session, ..)| *session).collect();
    let mut before = Vec::new();
    for nth in 0..CLOSED_CHATS {
        before.push(desk.read_everywhere(nth).await?);
    }
    desk.archive_after(1).await?;
    // Kill leaders while conversations are being archived.
    for nth in [0, 3, 6] {
        tokio::time::sleep(Duration::from_millis(700)).await;
        let leader = desk.cluster.leader_of(sessions[nth]).await.unwrap_or(2);
        desk.cluster.kill(leader);
        desk.cluster.restart(&[leader]).await?;
    }
    wait_until_archived(&dir, &sessions).await?;
    ensure!(objects_of(&dir, desk.chats[CLOSED_CHATS].0).is_empty(), "an open conversation was archived");
    for (nth, before) in before.iter().enumerate() {
        let after = desk.read_everywhere(nth).await?;
        ensure!(after == *before, "session {nth}: got {after:?}, expected {before:?}");
    }
    // An interrupted move may leave unreferenced objects. They are deleted, so that each session has one object.
    let one_each = wait::until("unreferenced objects are deleted", ARCHIVE_TIMEOUT, async || {
        sessions.iter().all(|session| objects_of(&dir, *session).len() == 1).then_some(())
    });
    one_each.await?;

    // An erased visitor's conversation is deleted from the archive too.
    let (erased, visitor, _) = &desk.chats[2];
    let erasure = wait::until("the visitor is erased", DEFAULT_TIMEOUT, async || {
        let path = format!("/v1/visitors/{visitor}");
        let response = call(&desk.cluster.node(3).client, &desk.owner, "DELETE", &path, None).await.ok()?;
        (response.status == 200).then_some(())
    });
    erasure.await?;
    let is_deleted = async || objects_of(&dir, *erased).is_empty().then_some(());
    wait::until("the erased session's object is deleted", ARCHIVE_TIMEOUT, is_deleted).await?;
    let path = format!("/v1/conversations/{erased}/events?limit=200");
    let response = call(&desk.cluster.node(1).client, &desk.owner, "GET", &path, None).await?;
    ensure!(response.status == 200 && !response.text().contains("secret2"), "{}", response.text());

    // A visitor returns, and the session continues after its last event.
    let (session, _, visitor) = &desk.chats[4];
    visitor.client.send(*session, "back again").await?;
    let history = visitor.client.history(*session, HistoryFrom::After(0), None).await?;
    ensure!(history.events.iter().zip(1..).all(|(event, seq)| event.seq == seq), "the history has a gap: {history:?}");
    ensure!(format!("{history:?}").contains("parcel 5 of secret4"), "{history:?}");
    Ok(())
}

#[tokio::test]
async fn archive_outage_fails_reads_but_not_sends_or_erasure() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let (dir, moved_dir) = (create_archive(home.path().join("archive"))?, home.path().join("away"));
    let mut desk = Desk::start(dir.to_str().context("the path is not UTF-8")?).await?;
    let sessions: Vec<SessionId> = desk.chats[..CLOSED_CHATS].iter().map(|(session, ..)| *session).collect();
    let before = desk.read_everywhere(1).await?;
    desk.archive_after(1).await?;
    wait_until_archived(&dir, &sessions).await?;
    // Remove the archive once its objects are in use, and restart the nodes so that none has an object cached.
    wait::until("the archived session is readable", ARCHIVE_TIMEOUT, async || {
        desk.read(1, 1).await.ok().flatten().filter(|now| *now == before)
    })
    .await?;
    std::fs::rename(&dir, &moved_dir)?;
    for node in 1..=3 {
        desk.cluster.kill(node);
        desk.cluster.restart(&[node]).await?;
    }
    let path = format!("/v1/conversations/{}/events?limit=200", sessions[1]);
    for node in 1..=3 {
        let status = wait::until("the node reports the archive outage", DEFAULT_TIMEOUT, async || {
            let response = call(&desk.cluster.node(node).client, &desk.owner, "GET", &path, None).await.ok()?;
            response.text().contains("in the archive").then_some(response.status)
        });
        ensure!(status.await? == 503);
    }
    let is_reported = async || {
        let status = desk.cluster.command(&["status"], "").await.ok()?;
        Some(status.starts_with("DEGRADED") && status.contains("the archive is unavailable"))
    };
    wait::until("the status shows the outage", DEFAULT_TIMEOUT, async || is_reported().await?.then_some(())).await?;
    // Sending still works, both in an open conversation and in an archived one.
    let (open_session, _, visitor) = &desk.chats[CLOSED_CHATS];
    visitor.client.send(*open_session, "still here").await?;
    desk.ann.client.send(*open_session, "so am I").await?;
    let (archived_session, _, visitor) = &desk.chats[3];
    visitor.client.send(*archived_session, "back again").await?;
    // Erasing needs no access to the objects. They are deleted when the archive is back.
    let (erased, erased_visitor, _) = &desk.chats[1];
    let erasure = wait::until("the visitor is erased", DEFAULT_TIMEOUT, async || {
        let path = format!("/v1/visitors/{erased_visitor}");
        let response = call(&desk.cluster.node(2).client, &desk.owner, "DELETE", &path, None).await.ok()?;
        (response.status == 200).then_some(())
    });
    erasure.await?;
    ensure!(!objects_of(&moved_dir, *erased).is_empty());
    // Put the archive back, replacing whatever is at its path.
    drop(std::fs::remove_dir_all(&dir));
    std::fs::rename(&moved_dir, &dir)?;
    let is_deleted = async || objects_of(&dir, *erased).is_empty().then_some(());
    wait::until("the erased session's object is deleted", ARCHIVE_TIMEOUT, is_deleted).await?;
    let read = wait::until("other sessions are readable again", ARCHIVE_TIMEOUT, async || {
        desk.read(3, 5).await.ok().flatten()
    });
    ensure!(read.await?[0].contains("parcel 5 of secret5"));
    wait::until("the warning is cleared", DEFAULT_TIMEOUT, async || (!is_reported().await?).then_some(())).await
}

#[tokio::test]
async fn lost_archive_object_blocks_neither_search_nor_other_reads() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let dir = create_archive(home.path().join("archive"))?;
    let mut desk = Desk::start_nodes(1, dir.to_str().context("the path is not UTF-8")?).await?;
    let sessions: Vec<SessionId> = desk.chats[..CLOSED_CHATS].iter().map(|(session, ..)| *session).collect();
    desk.archive_after(1).await?;
    wait_until_archived(&dir, &sessions).await?;
    // An object is written before the session refers to it.
    let referred = wait::until("all sessions refer to one object each", ARCHIVE_TIMEOUT, async || {
        let moved = desk.cluster.metric(1, "chat_archive_moved_total").await.ok()?;
        (moved >= CLOSED_CHATS as f64 && sessions.iter().all(|session| objects_of(&dir, *session).len() == 1))
            .then_some(())
    });
    referred.await?;
    // Without its index, the node has to reindex all texts while one object is missing.
    desk.cluster.kill(1);
    let object = objects_of(&dir, sessions[2]).pop().context("no object")?;
    let saved = home.path().join("saved");
    std::fs::rename(&object, &saved)?;
    std::fs::remove_dir_all(desk.cluster.node(1).data_dir.join("search"))?;
    desk.cluster.restart(&[1]).await?;
    for nth in [0, 1, 3, CLOSED_CHATS - 1] {
        let found = wait::until("the session is indexed again", ARCHIVE_TIMEOUT, async || {
            desk.read(1, nth).await.ok().flatten().filter(|read| read[3].matches("\"seq\"").count() == 7)
        });
        found.await.with_context(|| format!("session {nth}"))?;
    }
    let addr = &desk.cluster.node(1).client;
    // Check only the status. The index may still contain the lost messages, because indexing began before the node
    // had reapplied the last entries of its log.
    let hits = call(addr, &desk.owner, "GET", "/v1/search?q=secret2", None).await?;
    ensure!(hits.status == 200, "{}", hits.text());
    let path = format!("/v1/conversations/{}/events?limit=200", sessions[2]);
    ensure!(call(addr, &desk.owner, "GET", &path, None).await?.status == 503, "a lost object must return 503");
    ensure!(desk.cluster.metric(1, "chat_archive_lost_total").await? == 1.0, "the loss must be counted once");
    let status = desk.cluster.command(&["status"], "").await?;
    ensure!(status.starts_with("DEGRADED") && status.contains("missing from the archive (1)"), "{status}");
    std::fs::rename(&saved, &object)?;
    ensure!(call(addr, &desk.owner, "GET", &path, None).await?.status == 200, "the object is back");
    let status = desk.cluster.command(&["status"], "").await?;
    ensure!(!status.contains("missing from the archive"), "{status}");
    Ok(())
}

/// Returns the names of all objects in an S3 store that accepts unsigned requests.
async fn list_s3_objects() -> anyhow::Result<String> {
    let endpoint = std::env::var("AWS_ENDPOINT_URL").context("AWS_ENDPOINT_URL is not set")?;
    let addr = endpoint.trim_start_matches("http://");
    Ok(call(addr, "", "GET", "/desk?list-type=2&prefix=archive/", None).await?.text())
}

#[tokio::test]
async fn archive_reads_and_erases_data_in_an_s3_compatible_store() -> anyhow::Result<()> {
    if std::env::var("EVERDESK_TEST_S3").is_err() {
        eprintln!("SKIPPED, proves nothing: `make s3` starts a store and runs this test");
        return Ok(());
    }
    let mut desk = Desk::start("s3://desk/archive").await?;
    let sessions: Vec<SessionId> = desk.chats[..CLOSED_CHATS].iter().map(|(session, ..)| *session).collect();
    let before = desk.read_everywhere(6).await?;
    let file = desk.send_file(CLOSED_CHATS).await?;
    desk.archive_after(1).await?;
    let are_all_stored = async || {
        let names = list_s3_objects().await.ok()?;
        let is_stored = |session: SessionId| names.contains(&session.to_string());
        (sessions.iter().all(|session| is_stored(*session)) && is_stored(desk.chats[CLOSED_CHATS].0)).then_some(())
    };
    wait::until("all sessions are in the store", ARCHIVE_TIMEOUT, are_all_stored).await?;
    for node in 1..=3 {
        desk.cluster.kill(node);
        desk.cluster.restart(&[node]).await?;
    }
    ensure!(desk.read_everywhere(6).await? == before);
    for node in 1..=3 {
        let read = wait::until("the file is read", DEFAULT_TIMEOUT, async || {
            crate::desk::attachments::get(&desk.cluster.node(node).client, &desk.ann_token, &file).await.ok()
        });
        let read = read.await?;
        ensure!(read.status == 200 && read.body == FILE, "{}", read.status);
    }
    let (erased, visitor, _) = &desk.chats[6];
    let erasure = wait::until("the visitor is erased", DEFAULT_TIMEOUT, async || {
        let path = format!("/v1/visitors/{visitor}");
        let response = call(&desk.cluster.node(3).client, &desk.owner, "DELETE", &path, None).await.ok()?;
        (response.status == 200).then_some(())
    });
    erasure.await?;
    let is_deleted = async || (!list_s3_objects().await.ok()?.contains(&erased.to_string())).then_some(());
    wait::until("the erased session's object is deleted", ARCHIVE_TIMEOUT, is_deleted).await
}
