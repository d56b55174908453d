//! Tests that archived files stay readable and unchanged on real nodes, even after failovers. Recalled or erased
//! files are deleted from the archive.
//! An unavailable archive affects only the requests that read from it.

use crate::data::archive::{ARCHIVE_TIMEOUT, create_archive, files, objects_of};
use crate::desk::attachments::{get, id_of, noise, png, uploaded};
use crate::support::*;
use harness::http::header;
use harness::replicas::check_same_state;
use proto::ids::{AttachmentId, SessionId, VisitorId};
use proto::model::action::Act;
use std::path::{Path, PathBuf};

/// One visitor with an open conversation.
struct Chat {
    session: SessionId,
    visitor: VisitorId,
    token: String,
    person: Person,
}

struct Desk {
    cluster: Cluster,
    owner: String,
    ann: Person,
    dir: PathBuf,
}

/// The parts of a response that must not change when a file is archived.
#[derive(Debug, PartialEq)]
struct Download {
    headers: Vec<Option<String>>,
    body: Vec<u8>,
}

impl Desk {
    async fn start(nodes: usize, home: &Path) -> anyhow::Result<Desk> {
        let dir = create_archive(home.join("archive"))?;
        let location = dir.to_str().context("the path is not UTF-8")?;
        let cluster = Cluster::start_with(nodes, &["--retention-day-s", "2", "--archive", location]).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 0).await?;
        Ok(Desk { cluster, owner, ann, dir })
    }

    async fn start_chat(&self, nth: usize) -> anyhow::Result<Chat> {
        let (new, person) = Person::visitor(&self.cluster, nth).await?;
        person.client.send(new.session, "hello").await?;
        self.ann.wait("ann is assigned", |status| status.assignee(new.session)).await?;
        Ok(Chat { session: new.session, visitor: new.visitor, token: new.token, person })
    }

    fn addr(&self, node: u64) -> &str {
        &self.cluster.node(node).client
    }

    async fn move_files_after(&self, hours: Value) -> anyhow::Result<()> {
        let body = json!({ "archive_files_after_hours": hours });
        let settings = call_ok(&self.cluster, &self.owner, "PUT", "/v1/settings", Some(body)).await?;
        ensure!(settings["archive_files_after_hours"] == hours, "{settings}");
        Ok(())
    }

    /// Uploads a file and sends a message with it.
    async fn send(&self, chat: &Chat, name: &str, bytes: &[u8]) -> anyhow::Result<(AttachmentId, u64)> {
        let path = format!("/v1/attachments?name={name}");
        let id = id_of(&uploaded(self.addr(1), &chat.token, &path, "", bytes).await?)?;
        let ack = chat.person.client.send_files(chat.session, name, vec![id]).await?;
        Ok((id, ack.seq))
    }

    async fn download(&self, node: u64, path: &str) -> anyhow::Result<Download> {
        let response = wait::until("the file is downloaded", DEFAULT_TIMEOUT, async || {
            get(self.addr(node), &self.owner, path).await.ok().filter(|response| response.status != 503)
        });
        let response = response.await?;
        ensure!(response.status == 200, "{path} at n{node}: {} {}", response.status, response.text());
        let names =
            ["content-type", "content-length", "content-disposition", "cache-control", "content-security-policy"];
        let headers = names.iter().map(|name| header(&response.head, name).map(str::to_owned)).collect();
        Ok(Download { headers, body: response.body })
    }

    /// Waits until the nodes have archived this many files. A node's counter resets when it restarts.
    async fn wait_until_archived(&self, files: f64) -> anyhow::Result<()> {
        let moved = wait::until("the files are moved", ARCHIVE_TIMEOUT, async || {
            let mut sum = 0.0;
            for node in self.cluster.members() {
                sum += self.cluster.metric(node.number, "chat_archive_files_moved_total").await.ok()?;
            }
            (sum >= files).then_some(())
        });
        moved.await
    }

    async fn wait_for_objects(&self, session: SessionId, expected_count: usize) -> anyhow::Result<()> {
        let has_count = async || (objects_of(&self.dir, session).len() == expected_count).then_some(());
        wait::until("the objects are deleted", ARCHIVE_TIMEOUT, has_count).await
    }
}

#[tokio::test]
async fn archived_files_survive_a_failover_and_can_be_deleted() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let mut desk = Desk::start(3, home.path()).await?;
    let (first_chat, second_chat) = (desk.start_chat(0).await?, desk.start_chat(1).await?);
    let large = noise(9, (3 << 20) + 4_321);
    let (image, _) = desk.send(&first_chat, "image.png", &png(400, 300)).await?;
    let (dump, _) = desk.send(&first_chat, "dump.bin", &large).await?;
    let (bill, _) = desk.send(&second_chat, "bill.pdf", b"%PDF-1.4 a bill").await?;
    let paths = [
        format!("/v1/images/{}/{image}", first_chat.session),
        format!("/v1/images/{}/{image}/thumbnail", first_chat.session),
        format!("/v1/files/{}/{image}", first_chat.session),
        format!("/v1/files/{}/{dump}", first_chat.session),
        format!("/v1/files/{}/{bill}", second_chat.session),
    ];
    let mut before = Vec::new();
    for path in &paths {
        before.push(desk.download(1, path).await?);
    }
    ensure!(before[3].body == large);
    ensure!(files(&desk.dir).len() == 1, "files were archived although archiving is off");
    desk.move_files_after(json!(0)).await?;
    desk.wait_until_archived(3.0).await?;
    ensure!(objects_of(&desk.dir, first_chat.session).len() == 3, "expected an image, its thumbnail, and a file");
    ensure!(objects_of(&desk.dir, second_chat.session).len() == 1);
    for node in 1..=3 {
        for (path, before) in paths.iter().zip(&before) {
            ensure!(desk.download(node, path).await? == *before, "{path} on n{node} has changed");
        }
    }
    // The session is still open, so the new leader must know that its files are in the archive.
    let leader = desk.cluster.leader_of(first_chat.session).await?;
    desk.cluster.kill(leader);
    let survivor = leader % 3 + 1;
    for (path, before) in paths.iter().zip(&before) {
        ensure!(desk.download(survivor, path).await? == *before, "{path} has changed");
    }
    desk.cluster.restart(&[leader]).await?;
    // A recalled file is deleted from the archive, and the others stay.
    let (recalled, seq) = desk.send(&first_chat, "wrong.bin", &noise(5, 70_000)).await?;
    let archived = wait::until("the file is archived", ARCHIVE_TIMEOUT, async || {
        (objects_of(&desk.dir, first_chat.session).len() == 4).then_some(())
    });
    archived.await?;
    first_chat.person.client.act(first_chat.session, Act::Recall { seq }).await?;
    desk.wait_for_objects(first_chat.session, 3).await?;
    let path = format!("/v1/files/{}/{recalled}", first_chat.session);
    for node in 1..=3 {
        let status = get(desk.addr(node), &desk.owner, &path).await?.status;
        ensure!(status == 404, "a recalled file returned {status}");
    }
    // The files of an erased visitor are deleted too.
    desk.ann.client.close(second_chat.session).await?;
    let erase = format!("/v1/visitors/{}", second_chat.visitor);
    let erased = wait::until("the visitor is erased", DEFAULT_TIMEOUT, async || {
        let response = call(desk.addr(2), &desk.owner, "DELETE", &erase, None).await.ok()?;
        (response.status == 200).then_some(())
    });
    erased.await?;
    desk.wait_for_objects(second_chat.session, 0).await?;
    ensure!(get(desk.addr(3), &desk.owner, &paths[4]).await?.status == 404);
    ensure!(desk.download(survivor, &paths[3]).await? == before[3]);
    check_same_state(&desk.cluster).await
}

#[tokio::test]
async fn archive_outage_fails_downloads_but_not_uploads() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let moved_dir = home.path().join("away");
    let mut desk = Desk::start(1, home.path()).await?;
    let chat = desk.start_chat(0).await?;
    let (first, _) = desk.send(&chat, "first.bin", &noise(1, 300_000)).await?;
    desk.move_files_after(json!(0)).await?;
    desk.wait_until_archived(1.0).await?;
    std::fs::rename(&desk.dir, &moved_dir)?;
    // After a restart the node has no file cached, and the shard no longer stores the file's bytes.
    desk.cluster.kill(1);
    desk.cluster.restart(&[1]).await?;
    let path = |id: AttachmentId| format!("/v1/files/{}/{id}", chat.session);
    let status = wait::until("the node reports the archive outage", DEFAULT_TIMEOUT, async || {
        let response = get(desk.addr(1), &desk.owner, &path(first)).await.ok()?;
        response.text().contains("in the archive").then_some(response.status)
    });
    ensure!(status.await? == 503);
    let (second, _) = desk.send(&chat, "second.bin", &noise(2, 300_000)).await?;
    desk.ann.client.send(chat.session, "got it").await?;
    ensure!(desk.download(1, &path(second)).await?.body == noise(2, 300_000), "the file must be served from the shard");
    // A new directory at the archive's path has no marker file, so the node writes nothing there.
    ensure!(files(&desk.dir).is_empty());
    drop(std::fs::remove_dir_all(&desk.dir));
    std::fs::rename(&moved_dir, &desk.dir)?;
    let both_archived = wait::until("the second file is archived too", ARCHIVE_TIMEOUT, async || {
        (objects_of(&desk.dir, chat.session).len() == 2).then_some(())
    });
    both_archived.await?;
    desk.wait_until_archived(1.0).await?;
    for (id, seed) in [(first, 1), (second, 2)] {
        ensure!(desk.download(1, &path(id)).await?.body == noise(seed, 300_000));
    }
    // When archiving is switched off, new files stay in the shard, and archived ones can still be read.
    desk.move_files_after(Value::Null).await?;
    let (third, _) = desk.send(&chat, "third.bin", b"three").await?;
    ensure!(desk.download(1, &path(third)).await?.body == b"three");
    ensure!(desk.download(1, &path(first)).await?.body == noise(1, 300_000));
    Ok(())
}
