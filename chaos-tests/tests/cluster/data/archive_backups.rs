//! Tests that backups include the archive, and that a restore puts back everything except erased objects.

use crate::data::archive::{ARCHIVE_TIMEOUT, create_archive, objects_of};
use crate::desk::attachments::{get, id_of, uploaded};
use crate::support::*;
use harness::plain_text::readable_files;
use proto::ids::{SessionId, VisitorId};

/// A closed conversation with a file.
struct Chat {
    session: SessionId,
    visitor: VisitorId,
    file_path: String,
    file: Vec<u8>,
}

async fn closed_chat(cluster: &Cluster, word: &str) -> anyhow::Result<Chat> {
    let (new, visitor) = Person::visitor(cluster, 0).await?;
    // The file has two parts in the archive.
    let file = word.repeat(1_100_000 / word.len()).into_bytes();
    visitor.client.send(new.session, format!("Where is my {word}?")).await?;
    let id = id_of(&uploaded(&cluster.node(1).client, &new.token, "/v1/attachments?name=a.txt", "", &file).await?)?;
    visitor.client.send_files(new.session, "a.txt", vec![id]).await?;
    visitor.client.close(new.session).await?;
    Ok(Chat { session: new.session, visitor: new.visitor, file_path: format!("/v1/files/{}/{id}", new.session), file })
}

async fn archive_two_chats(cluster: &Cluster, owner: &str) -> anyhow::Result<(Chat, Chat)> {
    let chats = (closed_chat(cluster, "keptparcel").await?, closed_chat(cluster, "erasedparcel").await?);
    let settings = json!({ "archive_files_after_hours": 0, "archive_after_days": 1 });
    call_ok(cluster, owner, "PUT", "/v1/settings", Some(settings)).await?;
    for metric in ["chat_archive_files_moved_total", "chat_archive_moved_total"] {
        let is_moved = async || (cluster.metric(1, metric).await.ok()? >= 2.0).then_some(());
        wait::until(metric, ARCHIVE_TIMEOUT, is_moved).await?;
    }
    Ok(chats)
}

/// The output of a command that must fail.
fn failure(result: anyhow::Result<String>) -> anyhow::Result<String> {
    Ok(format!("{:#}", result.err().context("the command succeeded")?))
}

/// `archive` has the original's objects.
async fn check_copy_needs_confirmation(cluster: &Cluster, backups: &str, archive: &str) -> anyhow::Result<()> {
    let dir = cluster.dir().join("copy").display().to_string();
    let restore: [&str; 7] = ["backup", "restore", backups, "--data-dir", &dir, "--archive", archive];
    let refusal = failure(cluster.offline(&restore, "").await)?;
    ensure!(refusal.contains("has objects of the original cluster"), "{refusal}");
    let printed = cluster.offline(&[&restore[..], &["--original-stopped"][..]].concat(), "").await?;
    ensure!(printed.contains("needs 2 archive objects; 0 were put back"), "{printed}");
    Ok(())
}

async fn back_up_and_restore(is_encrypted: bool) -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let [old, new, backups, without, lacking, restored, key] =
        ["old", "new", "backups", "without", "lacking", "restored", "key"]
            .map(|name| home.path().join(name).display().to_string());
    let (old_dir, new_dir) = (create_archive(old.clone().into())?, create_archive(new.clone().into())?);
    std::fs::write(&key, String::from(at_rest::Key::generate()))?;
    let keys: Vec<&str> = if is_encrypted { vec!["--encryption-key-file", key.as_str()] } else { Vec::new() };
    let flags = [&["--retention-day-s", "2", "--archive", old.as_str()][..], &keys[..]].concat();
    let mut cluster = Cluster::start_with(1, &flags).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (kept, erased) = archive_two_chats(&cluster, &owner).await?;
    let verify = async |cluster: &Cluster, place: &str| {
        cluster.offline(&[&["backup", "verify", place][..], &keys[..]].concat(), "").await
    };

    let first = cluster.command(&["backup", "create", &backups], "").await?;
    ensure!(first.contains("4 archive objects, 4 copied"), "{first}");
    ensure!(verify(&cluster, &backups).await?.contains("4 archive objects: no damage"));
    cluster.command(&["backup", "create", &without, "--without-archive"], "").await?;
    ensure!(verify(&cluster, &without).await?.contains("needs 4 archive objects"));
    for object in objects_of(&old_dir, kept.session) {
        // The node may be deleting the object of an abandoned attempt.
        ensure!(std::fs::remove_file(&object).is_ok() || !object.exists());
    }
    let refusal = failure(cluster.command(&["backup", "create", &lacking], "").await)?;
    ensure!(refusal.contains("lacks 2 archive objects"), "{refusal}");
    ensure!(failure(verify(&cluster, &lacking).await)?.contains("found 2 damaged parts"));
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}", erased.visitor), None).await?;
    let second = cluster.command(&["backup", "create", &backups], "").await?;
    ensure!(second.contains("2 archive objects, 0 copied"), "{second}");
    cluster.process(1).context("not running")?.terminate(DEFAULT_TIMEOUT).await?;

    let id = first.split(':').next().context("no ID")?;
    let restore: [&str; 9] =
        ["backup", "restore", &backups, id, "--keep-credentials", "--data-dir", &restored, "--archive", &new];
    let printed = cluster.offline(&[&restore[..], &keys[..]].concat(), "").await?;
    ensure!(printed.contains("needs 2 archive objects; 2 were put back"), "{printed}");
    ensure!(objects_of(&new_dir, kept.session).len() == 2 && objects_of(&new_dir, erased.session).is_empty());
    if !is_encrypted {
        Box::pin(check_copy_needs_confirmation(&cluster, &backups, &new)).await?;
    }
    let pruned = cluster.offline(&["backup", "prune", &backups, "--keep", "1"], "").await?;
    ensure!(pruned.contains("deleted 2 archive objects; 2 remain"), "{pruned}");
    verify(&cluster, &backups).await?;
    for dir in [&backups, &new] {
        ensure!(readable_files(std::path::Path::new(dir), &["keptparcel"])?.is_empty() == is_encrypted, "{dir}");
    }

    let mut cluster = Cluster::empty(&[&["--archive", new.as_str()][..], &keys[..]].concat())?;
    cluster.add_node(Some(restored.clone().into()))?;
    cluster.run(1).await?;
    let read = async |path: &str| {
        let response = async || get(&cluster.node(1).client, &owner, path).await.ok().filter(|got| got.status == 200);
        wait::until(path, DEFAULT_TIMEOUT, response).await
    };
    ensure!(read(&kept.file_path).await?.body == kept.file);
    ensure!(read(&format!("/v1/conversations/{}/transcript", kept.session)).await?.text().contains("keptparcel"));
    cluster.command(&["backup", "promote", "--yes"], "").await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/visitors/{}", kept.visitor), None).await?;
    let is_deleted = async || objects_of(&new_dir, kept.session).is_empty().then_some(());
    wait::until("the objects are deleted", ARCHIVE_TIMEOUT, is_deleted).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restore_refills_the_archive_except_for_erased_visitors() -> anyhow::Result<()> {
    Box::pin(back_up_and_restore(false)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn encrypted_archive_is_restored_with_only_the_master_key() -> anyhow::Result<()> {
    Box::pin(back_up_and_restore(true)).await
}
