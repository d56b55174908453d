//! Tests that the current build opens all data of each release, and accepts the credentials that the release issued.
//! Invariant: `chaos-tests/released/vN` holds what the build of version N wrote and returned, and is never edited.

/// Records a release with the release's own build.
pub mod record;

/// Derives the responses that change on purpose with format 7's links.
pub mod links;

/// Fills a release with conversations, agents and rules.
mod fill;
/// Fills a release with the features of format version 4.
mod fill_v4;
/// Fills a release with the features of format version 5.
mod fill_v5;
/// Fills a release with the features of format version 6.
mod fill_v6;

/// Reads the list of intended breaks.
mod breaks;
/// Compares the settings of new resources with those of the last release.
mod defaults;
/// Tests that a conversation by email continues.
mod email;
/// Tests that stored secrets, modules and keys still work.
mod secrets;
/// Records and tests an agent who is linked to single sign-on, and end-to-end encryption with the SM suite.
mod sso_and_sm;
/// Compares routes, commands, metrics, variables and socket frames with those of a release.
mod surface;

use crate::requests::{call, json_of};
use crate::support::{PASSWORD, add_account, admin_call, call_ok, create_key};
use anyhow::{Context, ensure};
use breaks::Breaks;
use everdesk_client::{Config, http};
use harness::cluster::{Cluster, SITE};
use harness::person::Person;
use harness::wait;
use proto::client::Party;
use proto::ids::SessionId;
use proto::version::VERSION_MAX;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The file with the master key, in the folder of encrypted data.
const MASTER_KEY: &str = "master-key";
/// The folder with the data of a node that was killed before it wrote its state. From version 6 on, it holds the same
/// data as its parent. Before that, it has its own responses, and before version 4 the release's backup.
const KILLED: &str = "killed";

/// A `GET` request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    /// True when it is sent to the operators' listener.
    operators: bool,
    token: String,
    path: String,
}

/// A request to the release, and its response.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Recorded {
    #[serde(flatten)]
    pub request: Request,
    pub answer: Value,
    /// The response after a restore, if it differs. Backups omit secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored: Option<Value>,
    /// The time at which the data behind the response may expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
}

impl Request {
    fn new(token: &str, path: String) -> Request {
        Request { operators: path.starts_with("/admin/"), token: token.to_owned(), path }
    }

    /// Returns one request for each word of `paths`.
    pub fn each(token: &str, prefix: &str, paths: &str) -> Vec<Request> {
        paths.split_whitespace().map(|path| Request::new(token, format!("{prefix}{path}"))).collect()
    }

    /// Returns the body. A body that is not JSON becomes a string.
    async fn send(&self, cluster: &Cluster) -> anyhow::Result<Value> {
        let node = cluster.node(1);
        let address = if self.operators { &node.admin } else { &node.client };
        let answer = call(address, &self.token, "GET", &self.path, None).await?;
        ensure!(answer.status == 200, "{}: {} {}", self.path, answer.status, answer.text());
        Ok(json_of(&answer).unwrap_or_else(|_| answer.text().into()))
    }
}

/// Returns the directory with the files of a release.
pub fn released(version: u16) -> PathBuf {
    PathBuf::from(format!("released/v{version}"))
}

pub fn read<T: DeserializeOwned>(folder: &Path, name: &str) -> anyhow::Result<T> {
    Ok(serde_json::from_slice(&std::fs::read(folder.join(name))?)?)
}

fn now_ms() -> anyhow::Result<u64> {
    Ok(std::time::UNIX_EPOCH.elapsed()?.as_millis().try_into()?)
}

/// The site settings with which recorded logins never expire.
fn no_login_expiry_settings() -> Value {
    json!({ "login_idle_days": 0, "login_max_days": 0 })
}

/// Fields that may differ although nothing is lost: signed URLs, the node's address, transient values, and
/// explanations.
const VOLATILE_FIELDS: [&str; 12] = [
    "cluster_page",
    "url",
    "html_url",
    "thumbnail",
    "behind",
    "connected",
    "state_since_ms",
    "retries_since_ms",
    "used_ms",
    "expired",
    "partial",
    "about",
];

/// Collects the paths of the values of `before` that are missing or changed in `now`, each with a description.
/// Additions are ignored.
fn collect_losses(before: &Value, now: &Value, at: &str, out: &mut Vec<(String, String)>) {
    match (before, now) {
        (Value::Object(before), Value::Object(now)) => {
            for (name, value) in before.iter().filter(|(name, _)| !VOLATILE_FIELDS.contains(&name.as_str())) {
                match now.get(name) {
                    Some(current) => collect_losses(value, current, &format!("{at}.{name}"), out),
                    None => out.push((format!("{at}.{name}"), "is missing".to_owned())),
                }
            }
        }
        // Later builds append settings to the list.
        (Value::Array(before), Value::Array(now))
            if before.len() == now.len() || at == "/admin/v1/settings.settings" && before.len() < now.len() =>
        {
            for (number, (before, now)) in before.iter().zip(now).enumerate() {
                collect_losses(before, now, &format!("{at}[{number}]"), out);
            }
        }
        // An event cursor counts the events of all sites, and a timer of another site may add one.
        (Value::String(before), Value::String(now)) if is_same_or_later_cursor(before, now) => {}
        _ if before == now => {}
        _ => out.push((at.to_owned(), format!("was {before} and is {now}"))),
    }
}

fn is_same_or_later_cursor(before: &str, now: &str) -> bool {
    let positions = |cursor: &str| {
        cursor.strip_prefix("e1.")?.split('.').map(|part| part.parse().ok()).collect::<Option<Vec<u64>>>()
    };
    let (Some(before), Some(now)) = (positions(before), positions(now)) else { return false };
    before.len() == now.len() && before.iter().zip(&now).all(|(before, now)| before <= now)
}

fn differences(before: &Value, now: &Value, path: &str, breaks: &Breaks) -> String {
    let mut out = Vec::new();
    collect_losses(before, now, path, &mut out);
    let losses = out.iter().filter(|(at, _)| !breaks.contains(at)).map(|(at, loss)| format!("{at} {loss}"));
    losses.filter(|loss| !breaks.contains(loss)).map(|loss| loss + "\n").collect()
}

pub fn unpack(version: u16, into: &Path) -> anyhow::Result<()> {
    extract(&released(version), into)
}

/// Starts the current build on the data directory of a release.
pub async fn start(version: u16) -> anyhow::Result<Cluster> {
    let cluster = Cluster::empty(&[])?;
    unpack(version, cluster.dir())?;
    run(cluster).await
}

/// Returns a cluster without nodes, with the folder's data in its directory and the flags that this data needs.
pub fn unpack_cluster(folder: &Path) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::empty(&[])?;
    extract(folder, cluster.dir())?;
    for (flag, path) in
        [("--encryption-key-file", folder.join(MASTER_KEY)), ("--archive", cluster.dir().join("archive"))]
    {
        if path.exists() {
            cluster.args.extend([flag.to_owned(), path.display().to_string()]);
        }
    }
    Ok(cluster)
}

fn extract(folder: &Path, into: &Path) -> anyhow::Result<()> {
    let archive = folder.join("data.tar.gz");
    let unpacked = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(into).status()?;
    ensure!(unpacked.success(), "{}", archive.display());
    Ok(())
}

/// Starts a node on the unpacked data directory.
pub async fn run(mut cluster: Cluster) -> anyhow::Result<Cluster> {
    let number = cluster.add_node(Some(cluster.dir().join("data")))?;
    cluster.run(number).await?;
    Ok(cluster)
}

/// Restores the folder's backup, and starts a node on the result.
async fn restore(folder: &Path) -> anyhow::Result<Cluster> {
    let cluster = unpack_cluster(folder)?;
    let backups = cluster.dir().join("backups");
    restore_into(cluster, &backups).await
}

/// Replaces an unpacked cluster's data with the newest backup in `backups`, and starts a node.
async fn restore_into(cluster: Cluster, backups: &Path) -> anyhow::Result<Cluster> {
    let (backups, data) = (backups.display().to_string(), cluster.dir().join("data").display().to_string());
    std::fs::remove_dir_all(&data)?;
    let mut args = vec!["backup", "restore", &backups, "--data-dir", &data, "--keep-credentials"];
    let key_flag = cluster.args.chunks(2).find(|flag| flag[0] == "--encryption-key-file");
    args.extend(key_flag.into_iter().flatten().map(String::as_str));
    cluster.offline(&args, "").await?;
    let cluster = run(cluster).await?;
    harness::restored::promote(&cluster).await?;
    Ok(cluster)
}

/// Checks that all data of a release is present, and that the credentials that it issued are valid.
/// The same must hold after the upgrade is finalized.
async fn check_complete(mut cluster: Cluster, folder: &Path, answers: &[Recorded]) -> anyhow::Result<()> {
    ensure!(answers.len() > 20, "only {} responses were recorded", answers.len());
    compare(&cluster, answers).await?;
    if finalize(&cluster).await? {
        let expected = links::after_finalization(answers);
        compare(&cluster, &expected).await.context("after the upgrade was finalized")?;
        cluster.process(1).context("not running")?.terminate(WAIT_TIMEOUT).await?;
        cluster.run(1).await?;
        compare(&cluster, &expected).await.context("after a restart in the new version")?;
    }

    // The release's visitor comes back, and the session continues after its old head.
    let returning: fill::ReturningVisitor = read(folder, "visitor.json")?;
    let visitor = Party::Visitor(returning.visitor.parse()?);
    let person = Person::start(Config::new(cluster.clients_from(0), returning.token, visitor));
    let ack = tokio::time::timeout(WAIT_TIMEOUT, person.client.send(returning.session, "I am back")).await??;
    ensure!(ack.seq > returning.head, "seq {} is not after head {}", ack.seq, returning.head);
    person.check()
}

pub async fn compare(cluster: &Cluster, answers: &[Recorded]) -> anyhow::Result<()> {
    let breaks = Breaks::of("answers.json")?;
    for Recorded { request, answer, until_ms, .. } in answers {
        let is_expired = now_ms()? >= until_ms.unwrap_or(u64::MAX);
        let mut last = String::new();
        // The search index is rebuilt first.
        let matched = wait::until(&request.path, WAIT_TIMEOUT, async || {
            last = match request.send(cluster).await {
                Ok(_) if is_expired => String::new(),
                Ok(now) => differences(answer, &now, &request.path, &breaks),
                Err(error) => error.to_string(),
            };
            last.is_empty().then_some(())
        });
        matched.await.context(last)?;
    }
    Ok(())
}

/// Activates the newest version in every shard. Returns false if it was active already.
pub async fn finalize(cluster: &Cluster) -> anyhow::Result<bool> {
    let mut has_finalized = false;
    let finalized = wait::until("every shard has the newest version", WAIT_TIMEOUT, async || {
        let status = admin_call(cluster, "GET", "/admin/v1/upgrade", &Value::Null).await.ok()?;
        if status["next"].is_u64() {
            has_finalized |= cluster.command(&["admin", "upgrade", "finalize"], "").await.is_ok();
        }
        let mut groups = status["shards"].as_array()?.iter().chain([&status]);
        groups.all(|group| group["version"] == VERSION_MAX).then_some(())
    });
    finalized.await?;
    Ok(has_finalized)
}

async fn check_opens(folder: &Path) -> anyhow::Result<()> {
    let answers: Vec<Recorded> = read(folder, "answers.json")?;
    check_complete(run(unpack_cluster(folder)?).await?, folder, &answers).await
}

/// Starts on the data of a node that was killed with an unapplied log. Nothing is logged before a shard's migration, so
/// the hash that the node reports then must be the one that the release had at the kill.
async fn check_replays(version: u16) -> anyhow::Result<()> {
    let folder = released(version).join(KILLED);
    let cluster = run(unpack_cluster(&folder)?).await?;
    let hashes: Vec<String> = read(&folder, "state-hashes.json")?;
    ensure!(hashes.len() == 2, "{hashes:?}");
    for hash in &hashes {
        let is_logged = async || (cluster.log_lines_with(1, hash) > 0).then_some(());
        wait::until(&format!("a shard has the hash {hash}"), WAIT_TIMEOUT, is_logged).await?;
    }
    check_complete(cluster, &folder, &read::<Vec<Recorded>>(&folder, "answers.json")?).await
}

async fn check_restores(folder: &Path) -> anyhow::Result<()> {
    let (cluster, mut answers) = (restore(folder).await?, read::<Vec<Recorded>>(folder, "answers.json")?);
    for recorded in &mut answers {
        recorded.answer = recorded.restored.take().unwrap_or(recorded.answer.take());
        // A restore replaces the founder's token.
        if recorded.request.operators {
            recorded.request.token = cluster.admin_token()?;
        }
    }
    check_complete(cluster, folder, &answers).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_release_killed_node_replays_its_log() -> anyhow::Result<()> {
    check_replays(1).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_release_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(1).join(KILLED)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_release_data_opens_with_its_credentials() -> anyhow::Result<()> {
    check_opens(&released(1)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_killed_node_replays_its_log() -> anyhow::Result<()> {
    check_replays(3).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(3).join(KILLED)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_release_data_opens_with_its_credentials() -> anyhow::Result<()> {
    let (cluster, mut answers) = (start(3).await?, read::<Vec<Recorded>>(&released(3), "answers.json")?);
    // This data has the default rules, under which the recorded login expires after 30 days.
    let login = http::login(&cluster.node(1).client, SITE, "ann", PASSWORD).await?;
    call_ok(&cluster, &login.token, "PUT", "/v1/settings", Some(no_login_expiry_settings())).await?;
    for Recorded { answer, .. } in answers.iter_mut().filter(|recorded| recorded.request.path == "/v1/settings") {
        (answer["login_idle_days"], answer["login_max_days"]) = (json!(0), json!(0));
    }
    check_complete(cluster, &released(3), &answers).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_killed_node_replays_its_log() -> anyhow::Result<()> {
    check_replays(4).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_data_opens_with_its_credentials() -> anyhow::Result<()> {
    check_opens(&released(4)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_customers_are_found_by_address_after_the_upgrade() -> anyhow::Result<()> {
    let cluster = run(unpack_cluster(&released(4))?).await?;
    let answers: Vec<Recorded> = read(&released(4), "answers.json")?;
    let list = answers.iter().find(|recorded| recorded.request.path == "/v1/customers").context("no customers")?;
    let customers = list.answer["customers"].as_array().context("no customers")?;
    ensure!(finalize(&cluster).await?, "the version was already active");
    // An added customer by address and by number, and the sender of an email.
    for (text, email) in [
        ("mia@home.example", "mia@home.example"),
        ("12025550147", "mia@home.example"),
        ("ada@example.org", "ada@example.org"),
    ] {
        let session = &customers.iter().find(|one| one["email"] == email).context(email)?["session"];
        let search = Request::new(&list.request.token, format!("/v1/customers?q={text}"));
        // Only a match in the directory has a next page.
        let is_exact = async || search.send(&cluster).await.ok().filter(|found| found["next"].is_string());
        let found = wait::until(&search.path, WAIT_TIMEOUT, is_exact).await?;
        ensure!(found["customers"][0]["session"] == *session && found["customers"][1].is_null(), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_audit_log_loses_addresses_only_on_request() -> anyhow::Result<()> {
    let mut cluster = start(4).await?;
    let audit = async |args: &[&str]| cluster.command(&[&["audit"], args, &["--site", "shop"]].concat(), "").await;
    let prune = async |dry_run: bool| {
        admin_call(&cluster, "POST", "/admin/v1/audit/prune", &json!({ "site": "shop", "dry_run": dry_run })).await
    };
    let verified = wait::until("the log verifies", WAIT_TIMEOUT, async || audit(&["verify"]).await.ok()).await?;
    let head = verified.lines().last().context("no head")?;
    record::back_up(&cluster).await?;
    let planned = prune(true).await?;
    ensure!(audit(&["export"]).await?.contains("ada@example.org"), "{planned}");
    ensure!(prune(false).await? == planned && prune(false).await?["entries"] == 0, "{planned}");
    ensure!(!audit(&["export"]).await?.contains("ada@example.org"));
    audit(&["verify", "--head", head]).await?;

    cluster.process(1).context("not running")?.terminate(WAIT_TIMEOUT).await?;
    let restored = Box::pin(restore_into(unpack_cluster(&released(4))?, &cluster.dir().join("backups"))).await?;
    let verify = ["audit", "verify", "--site", "shop", "--head", head];
    wait::until("the restored log verifies", WAIT_TIMEOUT, async || restored.command(&verify, "").await.ok()).await?;
    let exported = restored.command(&["audit", "export", "--site", "shop"], "").await?;
    ensure!(!exported.contains("ada@example.org"), "the restore brought the address back");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_encrypted_data_opens() -> anyhow::Result<()> {
    check_opens(&released(4).join("encrypted")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(4)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_encrypted_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(4).join("encrypted")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_killed_node_replays_its_log() -> anyhow::Result<()> {
    check_replays(5).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_data_opens_with_its_credentials() -> anyhow::Result<()> {
    check_opens(&released(5)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(5)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_encrypted_data_opens() -> anyhow::Result<()> {
    check_opens(&released(5).join("encrypted")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_encrypted_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(5).join("encrypted")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_data_opens_with_its_credentials() -> anyhow::Result<()> {
    check_opens(&released(6)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_killed_node_replays_its_log() -> anyhow::Result<()> {
    let folder = released(6);
    let answers: Vec<Recorded> = read(&folder, "answers.json")?;
    check_complete(run(unpack_cluster(&folder.join(KILLED))?).await?, &folder, &answers).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(6)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_encrypted_data_opens() -> anyhow::Result<()> {
    check_opens(&released(6).join("encrypted")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_encrypted_backup_restores() -> anyhow::Result<()> {
    check_restores(&released(6).join("encrypted")).await
}

#[test]
fn differences_report_lost_values_and_ignore_added_ones() {
    let found = |before: Value, now: Value| differences(&before, &now, "x", &Breaks::default()).lines().count();
    let before = serde_json::json!({ "a": 1, "list": [{ "b": 2 }], "url": "/1" });
    assert_eq!(found(before.clone(), serde_json::json!({ "a": 1, "list": [{ "b": 2, "c": 3 }], "new": 4 })), 0);
    assert_eq!(found(before.clone(), serde_json::json!({ "a": 2, "list": [{ "b": 2 }] })), 1);
    assert_eq!(found(before.clone(), serde_json::json!({ "list": [{ "b": 2 }] })), 1);
    assert_eq!(found(before, serde_json::json!({ "a": 1, "list": [] })), 1);
    assert_eq!(["e1.5.4", "e1.6.2"].map(|now| found(json!("e1.5.3"), json!(now))), [0, 1]);
}
