//! Tests of encryption at rest on real nodes, with an archive, backups, a search index and a bot.

use crate::data::archive::{ARCHIVE_TIMEOUT, create_archive, objects_of};
use crate::desk::attachments::{get, id_of, uploaded};
use crate::support::*;
use at_rest::{Key, StoredFile};
use harness::oracle;
use harness::plain_text::readable_files;
use harness::workload::{Shape, Workload};
use std::path::{Path, PathBuf};
use std::time::Duration;

const KEY_FILE: &str = "--encryption-key-file";
const SECRET: &str = "quixoticzebra";

/// A cluster with one archived conversation, which has `SECRET` in its messages and in a file.
struct Desk {
    cluster: Cluster,
    home: tempfile::TempDir,
    owner: String,
    /// The paths of the transcript and the file.
    paths: [String; 2],
}

fn path_in(dir: &Path, name: &str) -> String {
    dir.join(name).display().to_string()
}

fn write_keys(file: &str, keys: &[&Key]) -> std::io::Result<()> {
    std::fs::write(file, keys.iter().map(|key| String::from((*key).clone())).collect::<Vec<_>>().join("\r\n"))
}

/// Returns a file that is large enough for two parts in the archive.
fn file() -> Vec<u8> {
    SECRET.repeat(90_000).into_bytes()
}

impl Desk {
    async fn start(nodes: usize, encryption: Option<(&Key, &str)>) -> anyhow::Result<Desk> {
        let home = tempfile::tempdir()?;
        let (archive, key_file) = (path_in(home.path(), "archive"), path_in(home.path(), "key"));
        let mut args = vec!["--retention-day-s", "2", "--archive", &archive];
        if let Some((key, cipher)) = encryption {
            write_keys(&key_file, &[key])?;
            args.extend([KEY_FILE, &key_file, "--encryption-cipher", cipher]);
        }
        let archive = create_archive(archive.clone().into())?;
        let cluster = Cluster::start_with(nodes, &args).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        wait_for_bots(&cluster, &owner).await?;
        let (new, visitor) = Person::visitor(&cluster, 0).await?;
        for number in 0..12 {
            visitor
                .client
                .send(new.session, format!("Where is parcel {number} of my order {SECRET}? 我想申请退款。"))
                .await?;
        }
        let id =
            id_of(&uploaded(&cluster.node(1).client, &new.token, "/v1/attachments?name=a.txt", "", &file()).await?)?;
        visitor.client.send_files(new.session, "a.txt", vec![id]).await?;
        visitor.client.close(new.session).await?;
        let settings = json!({ "archive_files_after_hours": 0, "archive_after_days": 1 });
        call_ok(&cluster, &owner, "PUT", "/v1/settings", Some(settings)).await?;
        let is_archived = async || (objects_of(&archive, new.session).len() >= 2).then_some(());
        wait::until("the conversation is archived", ARCHIVE_TIMEOUT, is_archived).await?;
        let paths =
            [format!("/v1/conversations/{}/transcript", new.session), format!("/v1/files/{}/{id}", new.session)];
        let desk = Desk { cluster, home, owner, paths };
        desk.check_reads(&desk.cluster).await?;
        Ok(desk)
    }

    fn path(&self, name: &str) -> String {
        path_in(self.home.path(), name)
    }

    async fn check_reads(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let search = format!("/v1/search?q={SECRET}");
        for node in cluster.members() {
            let read =
                async |path| get(&node.client, &self.owner, path).await.ok().filter(|response| response.status == 200);
            for path in [&self.paths[0], &search] {
                wait::until(path, ARCHIVE_TIMEOUT, async || {
                    read(path).await.filter(|response| response.text().contains("parcel"))
                })
                .await?;
            }
            ensure!(
                wait::until("the file", DEFAULT_TIMEOUT, async || read(&self.paths[1]).await).await?.body == file()
            );
        }
        Ok(())
    }

    /// Index files and models hold no whole texts to search for, so they count if they lack an encryption header.
    fn readable_files(&self) -> anyhow::Result<Vec<PathBuf>> {
        let mut found = readable_files(self.home.path(), &[SECRET])?;
        for node in self.cluster.members() {
            found.extend(readable_files(&node.data_dir, &[SECRET, "device-", "xxxxxxxxxxxx"])?);
            for name in ["search", "bots", "tls"] {
                let files = StoredFile::list(&node.data_dir.join(name))?;
                ensure!(node.number > 1 || !files.is_empty(), "{name} is empty");
                found.extend(files.into_iter().filter(|file| file.header.is_none()).map(|file| file.path));
            }
        }
        Ok(found)
    }

    async fn run(&self, verb: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.cluster.command(&["admin", "encryption", verb, "--json"], "").await?)?)
    }

    async fn wait_for_state(&self, state: &str) -> anyhow::Result<Value> {
        let mut last = Value::Null;
        let reached = wait::until(state, ARCHIVE_TIMEOUT, async || {
            let response = call(
                &self.cluster.node(1).admin,
                &self.cluster.admin_token().ok()?,
                "GET",
                "/admin/v1/encryption",
                None,
            )
            .await;
            last = json_of(&response.ok()?).ok()?;
            (last["state"] == state).then_some(())
        });
        reached.await.with_context(|| last.to_string())?;
        Ok(last)
    }

    async fn wait_for_stall_warning(&self, is_stalled: bool) -> anyhow::Result<()> {
        wait::until(&format!("the warning about stalled work is shown: {is_stalled}"), ARCHIVE_TIMEOUT, async || {
            let view = admin_call(&self.cluster, "GET", "/admin/v1/cluster", &json!({})).await.ok()?;
            (view["health"]["causes"].to_string().contains("encryption_stalled") == is_stalled).then_some(())
        })
        .await
    }

    async fn crash(&mut self, numbers: &[u64]) -> anyhow::Result<()> {
        numbers.iter().for_each(|number| self.cluster.kill(*number));
        self.cluster.restart(numbers).await
    }

    async fn start_load(&self) -> anyhow::Result<Workload> {
        let shape = Shape { visitors: 6, agents: 0, send_every: Duration::from_millis(100), ..Shape::default() };
        Workload::start(&self.cluster, &shape).await
    }
}

fn expect_refusal<T: std::fmt::Debug>(result: anyhow::Result<T>, parts: &[&str]) -> anyhow::Result<()> {
    let text = result.map_or_else(|error| format!("{error:#}"), |value| format!("accepted: {value:?}"));
    ensure!(parts.iter().all(|part| text.contains(part)), "{text}");
    Ok(())
}

#[tokio::test]
async fn files_hold_no_plaintext_and_backups_need_only_the_master_key() -> anyhow::Result<()> {
    for cipher in ["aes", "sm4"] {
        let key = Key::generate();
        let mut desk = Desk::start(1, Some((&key, cipher))).await?;
        let (location, key_file) = (desk.path("backups"), desk.path("key"));
        desk.cluster.command(&["backup", "create", &location], "").await?;
        let again = desk.cluster.command(&["backup", "create", &location], "").await?;
        ensure!(again.contains(" 7 chunks") && !again.contains("7 of them new"), "{again}");
        desk.crash(&[1]).await?;
        desk.check_reads(&desk.cluster).await?;
        ensure!(desk.wait_for_state("encrypted").await?["nodes"][0]["cipher"] == cipher);
        desk.cluster.kill(1);

        let mut new = Cluster::empty(&[
            "--archive",
            &desk.path("archive"),
            "--encryption-key-command",
            &format!("cat {key_file}"),
        ])?;
        let restored = desk.path("restored");
        let restore = ["backup", "restore", &location, "--keep-credentials", "--data-dir", &restored];
        expect_refusal(new.offline(&restore, "").await, &["is encrypted", &key.id().to_string()])?;
        new.offline(&["backup", "prune", &location, "--keep", "1"], "").await?;
        new.offline(&["backup", "verify", &location, KEY_FILE, &key_file], "").await?;
        new.offline(&[&restore[..], &[KEY_FILE, &key_file]].concat(), "").await?;
        new.add_node(Some(restored.into()))?;
        new.run(1).await?;
        desk.check_reads(&new).await?;

        let (name, old) =
            (new.status(1).await?.raw["name"].clone(), desk.cluster.node(1).data_dir.display().to_string());
        let recover = ["recover", "--data-dir", &old, "--into", &desk.path("recovered"), KEY_FILE, &key_file];
        new.offline(&recover, name.as_str().context("no name")?).await?;
        assert_eq!(desk.readable_files()?, [] as [PathBuf; 0]);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unencrypted_cluster_can_be_encrypted_under_load() -> anyhow::Result<()> {
    let mut desk = Desk::start(3, None).await?;
    let mut load = desk.start_load().await?;
    // The restart turns the write-ahead log into plain tables.
    desk.crash(&[2]).await?;
    desk.wait_for_state("off").await?;
    // These are checked before the key exists, because any later compaction or merge encrypts them.
    let is_plain = |files: &String| files.contains(".sst") && files.contains("/search/");
    let has_plain_files = async || Some(format!("{:?}", desk.readable_files().ok()?)).filter(is_plain);
    wait::until("a table and the search index are readable", DEFAULT_TIMEOUT, has_plain_files).await?;
    let key_file = desk.path("key");
    desk.cluster.offline(&["encryption", "keygen", &key_file], "").await?;
    desk.cluster.args.extend([KEY_FILE.to_owned(), key_file]);
    for number in 1..=3 {
        expect_refusal(desk.run("rewrite").await, &["n3 has none"])?;
        desk.crash(&[number]).await?;
        desk.wait_for_state("partial").await?;
        load.wait_for_acks(20, DEFAULT_TIMEOUT).await?;
    }
    let before = format!("{:?}", desk.readable_files()?);
    ensure!(["/archive/", "/bots/"].iter().all(|kind| before.contains(kind)), "{before}");
    desk.run("rewrite").await?;
    desk.wait_for_state("encrypted").await?;
    assert_eq!(desk.readable_files()?, [] as [PathBuf; 0]);
    load.wait_for_acks(20, DEFAULT_TIMEOUT).await?;
    load.stop().await?;
    desk.crash(&[1, 2, 3]).await?;
    oracle::check(&desk.cluster, &load).await?;
    desk.check_reads(&desk.cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kill_at_every_step_of_a_rotation_loses_nothing() -> anyhow::Result<()> {
    let (old, new) = (Key::generate(), Key::generate());
    let mut desk = Desk::start(3, Some((&old, "aes"))).await?;
    let mut load = desk.start_load().await?;
    write_keys(&desk.path("key"), &[&old, &new])?;
    expect_refusal(desk.run("rotate").await, &["already uses", "first line"])?;
    write_keys(&desk.path("key"), &[&new, &old])?;
    desk.cluster.kill(3);
    expect_refusal(desk.run("rotate").await, &["n3 is not responding"])?;
    desk.cluster.restart(&[3]).await?;
    let before = desk.wait_for_state("encrypted").await?;
    ensure!(before["nodes"][2]["master_key"] == old.id().to_string(), "{before}");

    // Without its marker the archive is unavailable, so each step is still running when the nodes are killed.
    let marker = desk.path("archive/everdesk-archive");
    for (verb, state) in [("rotate", "rotating"), ("rewrite", "rewriting")] {
        std::fs::remove_file(&marker)?;
        desk.run(verb).await?;
        desk.crash(&[1, 2, 3]).await?;
        desk.wait_for_state(state).await?;
        desk.wait_for_stall_warning(true).await?;
        std::fs::write(&marker, "")?;
        desk.wait_for_state("encrypted").await?;
        desk.wait_for_stall_warning(false).await?;
        write_keys(&desk.path("key"), &[&new])?;
        load.wait_for_acks(20, DEFAULT_TIMEOUT).await?;
    }
    let after = desk.run("status").await?.to_string();
    let old_data_keys = before["keys"].as_array().context("no keys")?.iter().map(|key| key["key"].to_string());
    ensure!(old_data_keys.chain([old.id().to_string()]).all(|key| !after.contains(&key)), "{after}");
    ensure!(StoredFile::list(desk.path(&format!("archive/keys/{}", old.id())).as_ref())?.is_empty());
    load.stop().await?;
    oracle::check(&desk.cluster, &load).await?;
    desk.check_reads(&desk.cluster).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promotion_takes_over_the_archive_of_the_original() -> anyhow::Result<()> {
    let (old, new) = (Key::generate(), Key::generate());
    let mut desk = Desk::start(1, Some((&old, "aes"))).await?;
    let [location, restored, key_file, archive] = ["backups", "restored", "key", "archive"].map(|name| desk.path(name));
    desk.cluster.command(&["backup", "create", &location], "").await?;
    desk.cluster = Cluster::empty(&["--retention-day-s", "2", "--archive", &archive, KEY_FILE, &key_file])?;
    let restore = ["backup", "restore", &location, "--keep-credentials", "--data-dir", &restored, KEY_FILE, &key_file];
    desk.cluster.offline(&[&restore[..], &["--copy=false"]].concat(), "").await?;
    desk.cluster.add_node(Some(restored.into()))?;
    desk.cluster.run(1).await?;

    let conversation = desk.paths[0].trim_end_matches("/transcript");
    let view = call_ok(&desk.cluster, &desk.owner, "GET", conversation, None).await?;
    let session: proto::ids::SessionId = conversation.trim_start_matches("/v1/conversations/").parse()?;
    let objects = || objects_of(Path::new(&archive), session);
    // The log does not know this object, like one that the original wrote after the backup.
    std::fs::write(objects()[0].with_file_name("90-99-0000000000000001"), "later")?;
    // The backup does not have this object's session either.
    let folder = objects()[0].parent().context("no folder")?.with_file_name(proto::ids::SessionId(1).to_string());
    let unknown = folder.join("1-9-0000000000000001");
    std::fs::create_dir(&folder)?;
    std::fs::write(&unknown, "later")?;
    let visitor = format!("/v1/visitors/{}", view["visitor"].as_str().context("no visitor")?);
    call_ok(&desk.cluster, &desk.owner, "DELETE", &visitor, None).await?;
    let warns = async || {
        let view = admin_call(&desk.cluster, "GET", "/admin/v1/cluster", &json!({})).await?;
        anyhow::Ok(view["health"]["causes"].to_string().contains("foreign_archive"))
    };
    ensure!(warns().await? && objects().len() >= 3);

    desk.cluster.command(&["backup", "promote", "--yes"], "").await?;
    wait::until("the objects are deleted", ARCHIVE_TIMEOUT, async || objects().is_empty().then_some(())).await?;
    ensure!(!warns().await? && unknown.exists());
    call_ok(&desk.cluster, &desk.owner, "PUT", "/v1/settings", Some(json!({ "retention_days": 1 }))).await?;
    wait::until("the other object expires", ARCHIVE_TIMEOUT, async || (!unknown.exists()).then_some(())).await?;
    write_keys(&key_file, &[&new, &old])?;
    desk.run("rotate").await?;
    desk.wait_for_state("encrypted").await?;
    ensure!(StoredFile::list(desk.path(&format!("archive/keys/{}", old.id())).as_ref())?.is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_deletes_an_unused_object_that_a_rewrite_wrote_back() -> anyhow::Result<()> {
    let key = Key::generate();
    let mut desk = Desk::start(1, Some((&key, "aes"))).await?;
    let (archive, masters) = (PathBuf::from(desk.path("archive")), at_rest::MasterKeys(vec![key]));
    let session = desk.paths[0].trim_end_matches("/transcript").trim_start_matches("/v1/conversations/");
    // The log does not know this object, like one that another leader has deleted.
    let object = objects_of(&archive, session.parse()?)[0].with_file_name("90-99-0000000000000001");
    let name = object.strip_prefix(&archive)?.display().to_string();

    // This is what a crash between the write and its check leaves behind.
    desk.cluster.kill(1);
    std::fs::write(&object, "written back")?;
    let keyring = at_rest::Keyring::unlock(&desk.cluster.node(1).data_dir, &masters)?.context("not encrypted")?;
    keyring.record(|progress| progress.unchecked_object = Some(name))?;
    desk.cluster.restart(&[1]).await?;
    wait::until("the object is deleted", ARCHIVE_TIMEOUT, async || (!object.exists()).then_some(())).await?;
    desk.check_reads(&desk.cluster).await
}

#[tokio::test]
async fn a_wrong_key_changes_no_file() -> anyhow::Result<()> {
    let (home, key) = (tempfile::tempdir()?, Key::generate());
    let [right, wrong, short, joiner] = ["right", "wrong", "short", "joiner"].map(|name| path_in(home.path(), name));
    // Write the key file the way PowerShell saves it.
    let text = format!("\u{feff}{}\r\n", String::from(key.clone()).to_uppercase());
    std::fs::write(&right, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())?;
    write_keys(&wrong, &[&Key::generate()])?;
    std::fs::write(&short, "abc")?;
    let mut cluster = Cluster::start_with(1, &[KEY_FILE, &right]).await?;
    let (token, needed) = (cluster.join_token().await?, format!("is encrypted with the master key {}", key.id()));
    let join = ["start", "--data-dir", &joiner, "--join", &cluster.node(1).peer, "--token", &token];
    expect_refusal(cluster.offline(&join, "").await, &["status: 2", &needed])?;
    expect_refusal(cluster.offline(&["encryption", "keygen", &right], "").await, &["File exists"])?;
    cluster.kill(1);

    let dir = cluster.node(1).data_dir.clone();
    let contents =
        || StoredFile::list(&dir)?.into_iter().map(|file| std::fs::read(file.path)).collect::<Result<Vec<_>, _>>();
    let (before, start) = (contents()?, ["start", "--data-dir", dir.to_str().context("the path is not UTF-8")?]);
    for (flags, status, message) in [
        (&[][..], "status: 2", needed.as_str()),
        (&[KEY_FILE, &wrong], "status: 2", &needed),
        (&[KEY_FILE, &short], "status: 2", "line 1 has 3 characters"),
        (&[KEY_FILE, &"a".repeat(64)], "status: 2", "not the key itself"),
        (&[KEY_FILE, &joiner], "status: 2", "No such file"),
        (&[KEY_FILE, "/dev/zero"], "status: 2", "larger than 64 KiB"),
        (&["--encryption-key-command", "exit 7"], "status: 1", "failed: exit status: 7"),
        (&["--encryption-key-command", "yes"], "status: 1", "larger than 64 KiB"),
    ] {
        expect_refusal(cluster.offline(&[&start, flags].concat(), "").await, &[status, message])?;
        ensure!(contents()? == before, "{flags:?}");
    }
    std::fs::rename(dir.join("keys"), dir.join("away"))?;
    expect_refusal(cluster.offline(&start, "").await, &["status: 2", "`keys` is missing"])?;
    std::fs::rename(dir.join("away"), dir.join("keys"))?;
    cluster.restart(&[1]).await
}
