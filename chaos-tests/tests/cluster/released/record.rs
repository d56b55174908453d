//! Records the data, responses and public names of a release. Run it in a checkout of the release, with its binary and
//! Debian's `pebble`:
//! `EVERDESK_BIN=BINARY EVERDESK_RELEASED_OUT=DIRECTORY cargo nextest run --run-ignored only -E 'test(record_release)'`
//! Invariant: every server that the node contacts is a mock on loopback.

use super::*;
use crate::email::mail_flags;
use crate::https::https_address;
use crate::https::pebble::Pebble;
use harness::smtp::SmtpServer;

const CERTIFICATE_VALID_S: u64 = 100 * 365 * 86_400;
/// The time allowed for ordering a certificate, or for a move to the archive.
const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(120);
/// Released nodes keep report data for 400 days.
const REPORTS_COMPARED_MS: u64 = 390 * 86_400_000;
/// Fields that are not recorded, because they hold measurements or counts for recent days.
const RECENT: [&str; 6] = ["tokens_today", "answered", "handed_off", "helped", "not_helped", "used_bytes"];

pub fn out_directory() -> anyhow::Result<PathBuf> {
    std::env::var_os("EVERDESK_RELEASED_OUT").map(PathBuf::from).context("EVERDESK_RELEASED_OUT is not set")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release with its own binary"]
async fn record_release_data() -> anyhow::Result<()> {
    let out = out_directory()?;
    let (pebble, smtp) = (Pebble::start(CERTIFICATE_VALID_S).await?, SmtpServer::start().await?);
    let flags = format!("--shards 2 --webhook-allow 127.0.0.1/32 {}", mail_flags(&smtp).join(" "));
    let cluster = pebble.start_nodes(1, &flags.split(' ').collect::<Vec<_>>()).await?;
    pebble.tls.route_to(vec![https_address(&cluster, 1)?]);
    let has_certificate = async || pebble.server(&cluster, 1).ok()?.certificate().await.ok();
    wait::until("the node has a certificate", BACKGROUND_TIMEOUT, has_certificate).await?;

    let mut demo = fill::demo_site(&cluster).await?;
    let store = fill_v4::add_site(cluster, fill_v5::SITE).await?;
    demo.requests.extend(Box::pin(fill_v5::all(&store)).await?);
    let outlet = fill_v4::add_site(store.cluster, fill_v6::SITE).await?;
    demo.requests.extend(Box::pin(fill_v6::all(&outlet)).await?);
    let mut filled = Box::pin(fill_v4::all(outlet.cluster)).await?;
    demo.requests.extend(filled.requests);
    filled.cluster.kill(1);
    pack(&filled.cluster, &out.join(KILLED), &[])?;
    filled.cluster.run(1).await?;
    back_up(&filled.cluster).await?;
    save(filled.cluster, demo, &out).await?;
    Ok(std::fs::write(out.join("secrets.json"), serde_json::to_vec(&filled.secrets)?)?)
}

/// The archive and the backup use AES. The data directory has files of both ciphers.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release with its own binary"]
async fn record_release_encrypted_data() -> anyhow::Result<()> {
    let (out, mut cluster) = (out_directory()?.join("encrypted"), Cluster::empty(&["--shards", "2"])?);
    let (key, archive) = (out.join(MASTER_KEY).display().to_string(), cluster.dir().join("archive"));
    std::fs::create_dir_all(&out)?;
    std::fs::create_dir(&archive)?;
    std::fs::write(archive.join("everdesk-archive"), "")?;
    cluster.offline(&["encryption", "keygen", &key], "").await?;
    let flags = ["--encryption-key-file", &key, "--archive", &archive.display().to_string(), "--retention-day-s", "2"];
    cluster.args.extend(flags.map(str::to_owned));
    let mut cluster = run(cluster).await?;

    let demo = fill::demo_site(&cluster).await?;
    let settings = json!({ "archive_files_after_hours": 0, "archive_after_days": 1 });
    call_ok(&cluster, &demo.owner, "PUT", "/v1/settings", Some(settings)).await?;
    let is_archived = async || {
        let objects = at_rest::StoredFile::list(&archive).ok()?.into_iter();
        let session = demo.visitor.session.to_string();
        (objects.filter(|object| object.path.to_string_lossy().contains(&session)).count() >= 2).then_some(())
    };
    wait::until("the conversation and its file are archived", BACKGROUND_TIMEOUT, is_archived).await?;
    back_up(&cluster).await?;
    cluster.process(1).context("not running")?.terminate(WAIT_TIMEOUT).await?;
    cluster.args.extend(["--encryption-cipher", "sm4"].map(str::to_owned));
    cluster.run(1).await?;
    save(cluster, demo, &out).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release with its own binary"]
async fn record_release_surface() -> anyhow::Result<()> {
    let out = out_directory()?;
    std::fs::create_dir_all(&out)?;
    defaults::keep(&out).await?;
    surface::keep(&out).await
}

pub async fn back_up(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.command(&["backup", "create", &cluster.dir().join("backups").display().to_string()], "").await.map(drop)
}

/// Stops the node and packs its files. Then records the release's responses from a copy of them, and from their backup.
pub async fn save(mut cluster: Cluster, demo: fill::Demo, out: &Path) -> anyhow::Result<()> {
    cluster.process(1).context("not running")?.terminate(WAIT_TIMEOUT).await?;
    pack(&cluster, out, &["backups", "archive"])?;

    let (opened, restored) = (run(unpack_cluster(out)?).await?, restore(out).await?);
    let mut answers = Vec::new();
    for request in demo.requests {
        let token = if request.operators { restored.admin_token()? } else { request.token.clone() };
        let answer = complete_response(&opened, &request).await?;
        let after_restore = complete_response(&restored, &Request { token, ..request.clone() }).await?;
        let restored =
            Some(after_restore).filter(|after| !differences(&answer, after, "", &Breaks::default()).is_empty());
        let until_ms = request.path.contains("/report").then_some(now_ms()? + REPORTS_COMPARED_MS);
        answers.push(Recorded { request, answer, restored, until_ms });
    }
    write_answers(out, &answers)?;
    Ok(std::fs::write(out.join("visitor.json"), serde_json::to_vec_pretty(&demo.visitor)?)?)
}

/// Packs the data directory of the stopped node, and those of `others` that exist beside it.
pub fn pack(cluster: &Cluster, out: &Path, others: &[&str]) -> anyhow::Result<()> {
    std::fs::create_dir_all(out)?;
    let data = cluster.dir().join("data");
    std::fs::rename(&cluster.node(1).data_dir, &data)?;
    // A node recreates the excluded files.
    let packed = Command::new("tar")
        .args(
            ["search", "bots", "everdesk.lock", "db/LOG*", "db/OPTIONS-*"].map(|name| format!("--exclude=data/{name}")),
        )
        .args(["--owner=0", "--group=0", "--sort=name", "-czf"])
        .arg(out.join("data.tar.gz"))
        .arg("-C")
        .arg(cluster.dir())
        .arg("data")
        .args(others.iter().filter(|name| cluster.dir().join(name).exists()))
        .status()?;
    ensure!(packed.success(), "tar failed");
    Ok(std::fs::rename(data, &cluster.node(1).data_dir)?)
}

pub fn write_answers(out: &Path, answers: &[Recorded]) -> anyhow::Result<()> {
    let lines = answers.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
    Ok(std::fs::write(out.join("answers.json"), format!("[\n{}\n]\n", lines.join(",\n")))?)
}

/// Waits until the search index and the bots' models are rebuilt, and returns the response.
pub async fn complete_response(cluster: &Cluster, request: &Request) -> anyhow::Result<Value> {
    let mut last = String::new();
    let complete = wait::until(&request.path, WAIT_TIMEOUT, async || {
        let answer = request.send(cluster).await;
        last = answer.as_ref().map_or_else(ToString::to_string, Value::to_string);
        let is_partial = [r#""partial":true"#, r#""hits":[]"#, r#""training""#].iter().any(|part| last.contains(part));
        answer.ok().filter(|_| !is_partial)
    });
    let mut answer = complete.await.context(last)?;
    if !request.path.contains("/report") {
        remove_fields(&mut answer, &|name| RECENT.contains(&name));
    }
    Ok(answer)
}

/// Removes the fields with a matching name, at any depth.
pub fn remove_fields(value: &mut Value, matches: &dyn Fn(&str) -> bool) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !matches(name));
            fields.values_mut().for_each(|field| remove_fields(field, matches));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| remove_fields(item, matches)),
        _ => {}
    }
}
