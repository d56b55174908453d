//! Stores a recognizable text (a marker) through every feature, and checks whether operations such as erasure and
//! restore keep or remove it: in the API, in a new backup, in the archive and in the decoded files of every node.

mod decode;
mod fill;

use crate::bots::shop::Shop;
use crate::data::archive::{create_archive, files};
use crate::data::restores::{backup_dir, restore, wait_for_list};
use crate::support::*;
use at_rest::Key;
use chat::RowKind;
use chat::lifecycle::{Erase, Lifecycle, Restore};
use cluster::meta::MetaRowKind;
use fill::Filled;
use harness::plain_text::readable_files;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The nodes need about two seconds, and a loaded machine much longer.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The columns of [`MATRIX`].
#[derive(Debug, Clone, Copy)]
enum Column {
    /// Whether any API shows the marker.
    Shown,
    EraseVisitor,
    Export,
    Retention,
    Archive,
    EraseSite,
    Restored,
    Encryption,
    ReplacedNode,
}

/// For each marker and column: `+` it is there, `-` it is not.
const MATRIX: [(&str, &str); 42] = [
    // Messages, notes and files.
    ("zqmessagex", "+ - + - + - + + +"),
    ("zqnotex", "+ - + - + - + + +"),
    ("zqfilex", "+ - + - + - + + +"),
    ("zqunsentx", "+ - - + - - + + +"),
    // Customers, and one who was merged into another.
    ("zqformx", "+ - + + - - + + +"),
    ("zqcustomerx", "+ - + + + - + + +"),
    ("zqidentityx", "+ - + + + - + + +"),
    ("zqmergedx", "+ - + - + - + + +"),
    // An imported customer, whose session has no message and is never archived.
    ("zqcsvx", "+ - + + - - + + +"),
    // Channel identities and emails.
    ("zqchannelx", "+ - + - + - + + +"),
    ("zqhandlex", "+ - + + - - + + +"),
    ("zqemailx", "+ - + - + - + + +"),
    ("zqaddressx", "+ - + + + - + + +"),
    ("zqsubjectx", "+ - + + + - + + +"),
    ("zqrecipientx", "+ - + + + - + + +"),
    ("zqheaderx", "+ - + - + - + + +"),
    // A thread's Cc, and its HTML, which an export has only as a URL.
    ("zqccx", "+ - + + + - + + +"),
    ("zqhtmlx", "+ - - - + - + + +"),
    // An imported message, and the report of its import.
    ("zqimportedx", "+ - + - + - + + +"),
    ("zqreportx", "+ + - + - - + + +"),
    // An email that was left out.
    ("zqleftoutx", "+ - + - + - + + +"),
    // The review queue and dead letters.
    ("zqreviewx", "+ - + - + - + + +"),
    ("zqletterx", "+ - + - + - + + +"),
    // Knowledge and the models that are trained on it, plug-ins, and settings.
    ("zqknowledgex", "+ + - + - - + + +"),
    ("zqsourcex", "+ + - + - - + + +"),
    ("zqflowx", "+ + - + - - + + +"),
    ("zqautomationx", "+ + - + - - + + +"),
    ("zqactionx", "+ + - + - - + + +"),
    ("zqpluginx", "- + - + - - + + +"),
    ("zqteamx", "+ + - + - - + + +"),
    ("zqrulex", "+ + - + - - + + +"),
    ("zqprofilex", "+ + - + - - + + +"),
    ("zqsenderx", "+ + - + - - + + +"),
    ("zqwebhookx", "+ + - + - - + + +"),
    // An agent's personal canned reply and view.
    ("zqcannedx", "+ + - + - - + + +"),
    ("zqviewx", "+ + - + - - + + +"),
    // Secrets and second factors.
    ("zqsecretx", "- + - + - - - + +"),
    ("zqoauthx", "- + - + - - - + +"),
    ("zqfactorx", "+ + - + - - + + +"),
    // Experiments, push subscriptions and device keys.
    ("zqgoalx", "+ + - + - - + + +"),
    ("zqpushx", "- + - + - - - + +"),
    ("zqdevicex", "+ + - + - - + + +"),
];

/// The kinds of rows that can be erased, but need not be in the backup of the filled site. Every other such kind must
/// have a row there, so a new kind needs a marker. The unit tests of `chat` fill and erase these:
/// - A mail leaves the outbox about a second after its delivery.
/// - The others hold only times, numbers, and the names of the site's triggers and labels.
const NOT_FILLED: [RowKind; 6] = [
    RowKind::Inherited,
    RowKind::Outbox,
    RowKind::Outreach,
    RowKind::Experiments,
    RowKind::LastUse,
    RowKind::ListedLast,
];

type Markers = BTreeSet<&'static str>;

impl Column {
    fn markers(self, cell: &str) -> Markers {
        let has_cell = |cells: &str| cells.split(' ').nth(self as usize) == Some(cell);
        MATRIX.into_iter().filter(|(_, cells)| has_cell(cells)).map(|(marker, _)| marker).collect()
    }

    /// Checks that `found` has all markers that must be there, and none that must not. It can have only `possible`.
    fn compare(self, place: &str, found: &Markers, possible: &Markers) -> anyhow::Result<()> {
        let (missing, unwanted) = (&(&self.markers("+") & possible) - found, &self.markers("-") & found);
        ensure!(missing.is_empty() && unwanted.is_empty(), "{self:?}: {place} lacks {missing:?} and has {unwanted:?}");
        Ok(())
    }
}

fn all_markers() -> Markers {
    MATRIX.into_iter().map(|(marker, _)| marker).collect()
}

fn markers_in(content: &[u8]) -> Markers {
    let starts = (0..content.len()).filter(|at| content[*at..].starts_with(b"zq"));
    let marker_at = |at: usize| MATRIX.into_iter().find(|(marker, _)| content[at..].starts_with(marker.as_bytes()));
    starts.filter_map(marker_at).map(|(marker, _)| marker).collect()
}

/// Repeats a check until it passes.
async fn eventually(check: impl AsyncFn() -> anyhow::Result<()>) -> anyhow::Result<()> {
    let mut last = String::new();
    let passed = wait::until("the check passes", SETTLE_TIMEOUT, async || {
        check().await.inspect_err(|error| last = format!("{error:#}")).ok()
    });
    passed.await.with_context(|| last)
}

/// Checks what the API returns, also for a retry of an earlier write.
async fn check_api(site: &Filled, cluster: &Cluster, column: Column) -> anyhow::Result<()> {
    let mut content = Vec::new();
    for (token, path) in &site.reads {
        content.extend(call_any(cluster, token, "GET", path, None).await?.body);
    }
    let (node, (path, body)) = (cluster.members().last().context("no node")?, &site.retry);
    content.extend(
        call_with_key(&node.client, &site.shop.owner.token, "PUT", path, Some(body), Some("retry")).await?.body,
    );
    column.compare("the API", &markers_in(&content), &Column::Shown.markers("+"))
}

/// Waits until the API, the archive and the files of every node match the column. Then checks a new backup.
async fn check(site: &Filled, cluster: &Cluster, archive: Option<&Path>, column: Column) -> anyhow::Result<()> {
    let archived = || archive.map_or(Ok(Vec::new()), decode::directory);
    eventually(async || {
        for node in cluster.members() {
            let found = markers_in(&[decode::directory(&node.data_dir)?, archived()?].concat());
            column.compare(&format!("n{} or the archive", node.number), &found, &all_markers())?;
        }
        check_api(site, cluster, column).await
    })
    .await?;
    let backup = cluster.dir().join(format!("backup-{column:?}"));
    cluster.command(&["backup", "create", &backup.display().to_string()], "").await?;
    let found = markers_in(&[decode::directory(&backup)?, archived()?].concat());
    column.compare("a new backup", &found, &Column::Restored.markers("+"))
}

/// Compares the rows of a backup with what their kinds declare.
fn check_declarations(backup: &Path) -> anyhow::Result<()> {
    let manifest = files(&backup.join("manifests")).pop().context("no manifest")?;
    let sealed: Value = serde_json::from_slice(&std::fs::read(manifest)?)?;
    let groups = sealed["manifest"]["groups"].as_array().context("no groups")?;
    let (mut shard_kinds, mut meta_kinds) = (BTreeSet::new(), BTreeSet::new());
    for group in groups {
        for chunk in group["chunks"].as_array().context("no chunks")? {
            let name = chunk["name"].as_str().context("no name")?;
            let rows = decode::file(&backup.join(format!("chunks/{}/{name}.zst", &name[..2])))?;
            let mut rest = &rows[..];
            while !rest.is_empty() {
                let (key, value) = (take_part(&mut rest)?, take_part(&mut rest)?);
                let lifecycle = if group["shard"] == json!(proto::ids::META_SHARD) {
                    meta_kinds.extend(MetaRowKind::of(key));
                    MetaRowKind::of(key).map(MetaRowKind::lifecycle)
                } else {
                    shard_kinds.extend(RowKind::of(key));
                    RowKind::of(key).map(RowKind::lifecycle)
                };
                let lifecycle = lifecycle.with_context(|| format!("the row {key:?} has no declared kind"))?;
                check_row(lifecycle, &markers_in(&[key, value].concat())).with_context(|| format!("row {key:?}"))?;
            }
        }
    }
    let needs_row = |lifecycle: Lifecycle| lifecycle.erase != Erase::Never && lifecycle.restore != Restore::Omitted;
    for kind in RowKind::ALL.iter().filter(|kind| needs_row(kind.lifecycle())) {
        ensure!(shard_kinds.contains(kind) || NOT_FILLED.contains(kind), "put a marker into a row of {kind:?}");
    }
    for kind in MetaRowKind::ALL.iter().filter(|kind| needs_row(kind.lifecycle())) {
        ensure!(meta_kinds.contains(kind), "put a marker into a meta row of {kind:?}");
    }
    Ok(())
}

fn take_part<'a>(rows: &mut &'a [u8]) -> anyhow::Result<&'a [u8]> {
    let len = u32::from_le_bytes(decode::take(rows, 4)?.try_into()?);
    decode::take(rows, len as usize)
}

fn check_row(lifecycle: Lifecycle, found: &Markers) -> anyhow::Result<()> {
    let allowed = match lifecycle.erase {
        Erase::Session | Erase::Copy => Column::EraseVisitor.markers("-"),
        Erase::Site => Column::EraseVisitor.markers("+"),
        Erase::Never => Markers::new(),
    };
    ensure!(found.is_subset(&allowed) && lifecycle.restore != Restore::Omitted, "{lifecycle:?} has {found:?}");
    Ok(())
}

/// Adds a node, and removes the one that all markers were written to.
async fn replace_first_node(cluster: &mut Cluster) -> anyhow::Result<()> {
    let number = cluster.add_node(None)?;
    cluster.run(number).await?;
    cluster.mark_removed(1);
    // The other nodes may not know yet that the new one is active.
    eventually(async || cluster.command(&["admin", "remove", "n1"], "").await.map(drop)).await?;
    let exit = cluster.process(1).context("n1 is not running")?.wait(2 * SETTLE_TIMEOUT).await;
    ensure!(exit.with_context(|| cluster.log_tail(1))?.success(), "{}", cluster.log_tail(1));
    Ok(())
}

#[test]
fn lifecycle_matrix_has_an_expectation_for_every_marker_and_operation() {
    for (marker, cells) in MATRIX {
        let filled = cells.split(' ').filter(|cell| ["+", "-"].contains(cell)).count();
        assert_eq!(filled, Column::ReplacedNode as usize + 1, "{marker}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_survives_restores_and_moves_until_its_visitor_is_erased() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let archive = create_archive(home.path().join("archive"))?;
    let mut site = Filled::start(&["--archive", &archive.display().to_string()]).await?;
    let mut exports = String::new();
    for visitor in &site.visitors {
        exports +=
            &site.shop.get(&format!("/v1/visitors/{visitor}/export?notes=true&third_parties=true")).await?.to_string();
    }
    Column::Export.compare("the exports", &markers_in(exports.as_bytes()), &all_markers())?;

    let backup = backup_dir(&site.shop.cluster);
    site.shop.cluster.command(&["backup", "create", &backup], "").await?;
    check_declarations(Path::new(&backup))?;
    let (restored, _) = restore(&site.shop.cluster, &["--keep-credentials"]).await?;
    check(&site, &restored, None, Column::Restored).await?;
    drop(restored);

    site.shop.put("/v1/settings", json!({ "archive_files_after_hours": 0, "archive_after_days": 1 })).await?;
    for _ in 0..2 {
        let number = site.shop.cluster.add_node(None)?;
        site.shop.cluster.run(number).await?;
    }
    site.shop.cluster.wait_settled().await?;
    Box::pin(replace_first_node(&mut site.shop.cluster)).await?;
    eventually(async || {
        for node in site.shop.cluster.members() {
            let words = markers_in(&decode::directory(&node.data_dir.join("search"))?);
            ensure!(words.contains("zqmessagex"), "the search index of n{} has only {words:?}", node.number);
        }
        Column::Archive.compare("the archive", &markers_in(&decode::directory(&archive)?), &all_markers())
    })
    .await?;
    check(&site, &site.shop.cluster, Some(&archive), Column::ReplacedNode).await?;

    site.shop.post("/v1/visitors/erase", json!({ "visitors": site.visitors, "scope": "visitor" })).await?;
    // The signed URLs of the files and of an email's HTML stop working at once.
    for (_, url) in site.reads.iter().filter(|(token, _)| token.is_empty()) {
        let file = call_any(&site.shop.cluster, "", "GET", url, None).await?;
        ensure!([401, 404].contains(&file.status), "{url}: {}", file.status);
    }
    check(&site, &site.shop.cluster, Some(&archive), Column::EraseVisitor).await?;
    let accounts = site.shop.get("/v1/channel-accounts").await?.to_string();
    ensure!(!accounts.contains(&site.undelivered) && !accounts.contains(&site.left_out), "{accounts}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retention_and_expiry_remove_old_data_from_every_store() -> anyhow::Result<()> {
    let site = Filled::start(&[]).await?;
    let only_events = json!({ "retention_days": 1, "expire_conversation_attributes": false, "expire_form_answers": false,
        "expire_inactive_customers": false, "expire_empty_sessions": false });
    site.shop.put("/v1/settings", only_events).await?;
    check(&site, &site.shop.cluster, None, Column::Retention).await?;
    // With these settings, as little remains as after an erasure.
    let expiry = json!({ "expire_conversation_attributes": true, "expire_form_answers": true, "expire_inactive_customers": true });
    site.shop.put("/v1/settings", expiry).await?;
    check(&site, &site.shop.cluster, None, Column::EraseVisitor).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn customers_without_a_conversation_or_with_a_bot_are_found_and_erased() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    shop.post("/v1/customers", json!({ "name": "Imogen", "email": "imogen@home.example" })).await?;
    let visitor = shop.visitor_with(&[("name", "Connie")]).await?;
    shop.ask(&visitor, "What are your opening hours?").await?;
    ensure!(shop.state(&visitor).await? == "bot");
    for name in ["Imogen", "Connie"] {
        // The console's Customers page sends this query.
        let path = format!("/v1/customers?q={name}&limit=20");
        let found = shop.wait_for(&path, |page| page["customers"][0]["name"] == name).await?;
        shop.delete(&format!("/v1/visitors/{}", found["customers"][0]["visitor"].as_str().context("no ID")?)).await?;
        shop.wait_for(&path, |page| page["customers"] == json!([])).await?;
    }
    Ok(())
}

#[tokio::test]
async fn removing_an_agent_deletes_only_their_replies_and_views_also_after_a_restore() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
    for (token, name) in [(&owner, "olga"), (&ann_token, "ann")] {
        let reply = json!({ "text": format!("zq{name}reply"), "mine": true });
        call_ok(&cluster, token, "PUT", "/v1/canned/hi", Some(reply)).await?;
        let view = json!({ "filters": { "q": format!("zq{name}view") }, "mine": true });
        call_ok(&cluster, token, "PUT", "/v1/views/mine", Some(view)).await?;
    }
    cluster.command(&["backup", "create", &backup_dir(&cluster)], "").await?;
    call_ok(&cluster, &owner, "DELETE", &format!("/v1/agents/{ann}"), None).await?;
    wait_for_list(&cluster, &owner).await?;
    check_personal_items(&cluster).await?;
    let (restored, _) = restore(&cluster, &["--keep-credentials"]).await?;
    eventually(async || check_personal_items(&restored).await).await
}

/// The decoded content of a new backup.
pub async fn backup_content(cluster: &Cluster) -> anyhow::Result<String> {
    let backup = cluster.dir().join(format!("backup-{}", cluster::shard::now_ms()));
    cluster.command(&["backup", "create", &backup.display().to_string()], "").await?;
    Ok(String::from_utf8_lossy(&decode::directory(&backup)?).into_owned())
}

async fn check_personal_items(cluster: &Cluster) -> anyhow::Result<()> {
    let content = backup_content(cluster).await?;
    let found = ["zqolgareply", "zqolgaview", "zqannreply", "zqannview"].map(|marker| content.contains(marker));
    ensure!(found == [true, true, false, false], "{found:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasing_a_site_leaves_no_marker_in_any_store() -> anyhow::Result<()> {
    let site = Filled::start(&[]).await?;
    let cluster = &site.shop.cluster;
    let erased = call(&cluster.node(1).admin, &cluster.admin_token()?, "DELETE", "/admin/v1/sites/shop", None).await?;
    ensure!(erased.status == 200 && json_of(&erased)?["next"].is_null(), "{}", erased.text());
    check(&site, cluster, None, Column::EraseSite).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn encrypted_data_is_unreadable_on_disk_and_survives_a_rotation() -> anyhow::Result<()> {
    let (home, old, new) = (tempfile::tempdir()?, String::from(Key::generate()), String::from(Key::generate()));
    let key_file = home.path().join("key");
    std::fs::write(&key_file, &old)?;
    let mut site = Filled::start(&["--encryption-key-file", &key_file.display().to_string()]).await?;
    std::fs::write(&key_file, format!("{new}\n{old}"))?;
    let cluster = &mut site.shop.cluster;
    for verb in ["rotate", "rewrite"] {
        cluster.command(&["admin", "encryption", verb, "--json"], "").await?;
        eventually(async || {
            let status = admin_call(cluster, "GET", "/admin/v1/encryption", &json!({})).await?;
            ensure!(status["state"] == "encrypted", "{status}");
            Ok(())
        })
        .await?;
    }
    std::fs::write(&key_file, &new)?;
    cluster.kill(1);
    cluster.restart(&[1]).await?;
    cluster.command(&["backup", "create", &backup_dir(cluster)], "").await?;
    for dir in [cluster.node(1).data_dir.clone(), backup_dir(cluster).into()] {
        let readable = readable_files(&dir, &Vec::from_iter(all_markers()))?;
        ensure!(readable.is_empty(), "{readable:?}");
    }
    eventually(async || check_api(&site, &site.shop.cluster, Column::Encryption).await).await
}
