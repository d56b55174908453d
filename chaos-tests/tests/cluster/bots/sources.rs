//! Tests that the knowledge base follows a website, and that imports keep admins' edits.

use super::*;
use crate::support::admin_call;
use harness::http::header;
use harness::lab::clock::NodeClock;
use knowledge::fuzzing::documents::{PAGE, pdf};
use parking_lot::Mutex;
use proto::log::command::Target;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const SOURCE: &str = "/v1/knowledge-sources/shop";
/// The status of a page that never responds.
const STALLED: u16 = 0;

/// The path and status of each response, such as `/faq 304`.
type Log = Arc<Mutex<Vec<String>>>;
/// The status and body of each path. The body of a redirect is its target.
type Pages = Arc<Mutex<BTreeMap<String, (u16, Vec<u8>)>>>;

struct Website {
    url: String,
    pages: Pages,
    log: Log,
    _tasks: JoinSet<()>,
}

impl Website {
    async fn start() -> anyhow::Result<Website> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (url, pages, mut tasks) = (format!("http://{}", listener.local_addr()?), Pages::default(), JoinSet::new());
        let log = Log::default();
        let (served, logged) = (pages.clone(), log.clone());
        tasks.spawn(async move {
            let mut stalled = Vec::new();
            while let Ok((stream, _)) = listener.accept().await {
                stalled.extend(respond(stream, &served, &logged).await.ok().flatten());
            }
        });
        Ok(Website { url, pages, log, _tasks: tasks })
    }

    /// Sets a page with two entries.
    fn set_faq(&self, path: &str, titles: [&str; 2], days: u32) {
        let sections = titles.map(|title| format!("<h2>{title}</h2>{title} in {days} days"));
        self.set(path, 200, format!("<html><main>{}</main>", sections.concat()));
    }

    fn set(&self, path: &str, status: u16, body: impl Into<Vec<u8>>) {
        self.pages.lock().insert(path.to_owned(), (status, body.into()));
    }

    fn list(&self, paths: &[&str]) {
        let urls: Vec<String> = paths.iter().map(|path| format!("<url><loc>{}{path}</loc></url>", self.url)).collect();
        self.set("/sitemap.xml", 200, format!("<urlset>{}</urlset>", urls.concat()));
    }
}

/// Returns the connection if its page is stalled.
async fn respond(stream: TcpStream, pages: &Pages, log: &Log) -> anyhow::Result<Option<TcpStream>> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await? > 2 {}
    let path = head.split(' ').nth(1).unwrap_or_default();
    let found = pages.lock().get(path).cloned();
    let (mut status, mut body) = found.unwrap_or((404, Vec::new()));
    let mut hasher = DefaultHasher::new();
    hasher.write(&body);
    let etag = format!("W/\"{}\"", hasher.finish());
    if status == 200 && header(&head, "if-none-match") == Some(etag.as_str()) {
        (status, body) = (304, Vec::new());
    }
    log.lock().push(format!("{path} {status}"));
    let field = match status {
        STALLED => return Ok(Some(stream.into_inner())),
        301 => format!("Location: {}", String::from_utf8_lossy(&body)),
        _ => format!("ETag: {etag}"),
    };
    let head = format!("HTTP/1.1 {status} X\r\n{field}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len());
    stream.write_all(&[head.as_bytes(), &body].concat()).await?;
    Ok(None)
}

/// The answers of the entries that are on and come from a source, in the order of their names.
async fn imported_answers(shop: &Shop) -> anyhow::Result<Value> {
    let list = shop.get("/v1/knowledge").await?;
    let imported = items(&list["entries"]).iter().filter(|entry| entry["source"].is_object() && entry["on"] != false);
    Ok(imported.map(|entry| entry["answer"].clone()).collect())
}

/// Saves the source, and returns the run that this starts.
async fn refresh(shop: &Shop, query: &str, settings: Value) -> anyhow::Result<Value> {
    shop.put(&format!("{SOURCE}{query}"), settings).await?;
    let list = shop.wait_for("/v1/knowledge-sources", |list| list["sources"][0]["running"] == false).await?;
    Ok(list["sources"][0]["run"].clone())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_follow_a_website_and_keep_edits() -> anyhow::Result<()> {
    let (shop, site) = (Shop::start(1).await?, Website::start().await?);
    let faq =
        |days: u32| format!("<html><main><h2>Shipping</h2>{days} days<h2>Gifts</h2>Wrapped in {days} days</main>");
    site.list(&["/help/faq", "/help/terms", "/blog"]);
    site.set("/help/faq", 200, faq(3));
    site.set("/help/terms", 301, "/terms.pdf");
    site.set("/terms.pdf", 200, pdf(&[PAGE]));
    let settings = json!({ "url": format!("{}/sitemap.xml", site.url), "prefixes": ["/help/"] });
    let run = refresh(&shop, "", settings).await?;
    ensure!(run["pages"] == 2 && run["added"] == 3 && run["errors"] == json!([]), "{run}");

    // An edit keeps the source of an entry. Then one page changes while the other fails.
    shop.put("/v1/knowledge/Gifts", json!({ "questions": ["Gifts"], "answer": "Ask us" })).await?;
    site.set("/help/faq", 200, faq(5));
    site.set("/help/terms", 500, "");
    let run = refresh(&shop, "", json!({})).await?;
    ensure!(run["changed"] == 1 && run["turned_off"] == 0 && run["errors"].to_string().contains("500"), "{run}");
    ensure!(shop.get("/v1/knowledge/Shipping").await?["answer"] == "5 days");
    ensure!(shop.get("/v1/knowledge/Gifts").await?["answer"] == "Ask us");

    site.list(&["/help/terms"]);
    site.set("/help/terms", 200, pdf(&[PAGE]));
    let run = refresh(&shop, "", json!({})).await?;
    ensure!(run["removals_held"] == 2 && run["turned_off"] == 0, "{run}");
    let run = refresh(&shop, "?accept_removals=true", json!({})).await?;
    ensure!(run["turned_off"] == 2 && shop.get("/v1/knowledge/Shipping").await?["on"] == false, "{run}");

    // The page returns after one of its entries was deleted, and the other detached.
    shop.post("/v1/knowledge", json!({ "names": ["Shipping"], "delete": true })).await?;
    shop.put("/v1/knowledge/Gifts", json!({ "questions": ["Gifts"], "answer": "Ask us", "source": null })).await?;
    site.list(&["/help/faq", "/help/terms"]);
    let run = refresh(&shop, "", json!({})).await?;
    ensure!(run["pages_read"] == 2 && run["added"] == 0 && run["errors"] == json!([]), "{run}");

    shop.delete(SOURCE).await?;
    let preview =
        shop.put(&format!("{SOURCE}?dry_run=true"), json!({ "url": format!("{}/help/faq", site.url) })).await?;
    ensure!(preview["preview"]["entries"][0]["questions"] == json!(["Shipping"]), "{preview}");
    ensure!(shop.get("/v1/knowledge-sources").await?["sources"] == json!([]));

    let path = "/v1/knowledge?file=faq.csv";
    shop.upload(path, b"Title,Question,Answer\nPets,Are dogs allowed?,Yse\n").await?;
    shop.put("/v1/knowledge/Pets", json!({ "questions": ["Dogs?"], "answer": "Yse", "on": false })).await?;
    shop.upload(path, b"Title,Question,Answer\nPets,Are dogs allowed?,Yes\n").await?;
    let pets = shop.get("/v1/knowledge/Pets").await?;
    ensure!(pets["answer"] == "Yes" && pets["on"] == false && pets["questions"] == json!(["Dogs?"]), "{pets}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn home_page_leads_to_the_pages_that_robots_txt_allows() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let site = Website::start().await?;
    site.set("/robots.txt", 200, "User-agent: *\nDisallow: /internal");
    site.set("/", 200, "<html><nav><a href=/help>Help</a><a href=/internal>Staff</a><a href=/cart>Cart</a></nav>");
    site.set("/help", 200, "<html><main><h2>Open?</h2>Daily</main><footer><a href=/faq>More</a></footer>");
    site.set_faq("/faq", ["Gifts", "Pets"], 3);
    let settings = json!({ "url": site.url });
    let run = refresh(&shop, "", settings).await?;
    ensure!(run["pages"] == 3 && run["added"] == 3 && run["errors"] == json!([]), "{run}");
    ensure!(run["warnings"].to_string().contains("/internal: skipped, because robots.txt"), "{run}");
    let log = site.log.lock().clone();
    ensure!(log == ["/robots.txt 200", "/ 200", "/sitemap.xml 404", "/help 200", "/faq 200"], "{log:?}");

    let list = shop.get(&format!("/v1/knowledge?source=shop&page={}/faq", site.url)).await?;
    ensure!(list["total"] == 2 && list["sources"] == json!(["shop"]) && items(&list["pages"]).len() == 2, "{list}");

    // Only the failing page links to the one that changes.
    site.set("/help", 500, "");
    site.set_faq("/faq", ["Gifts", "Pets"], 5);
    let run = refresh(&shop, "", json!({})).await?;
    ensure!(run["changed"] == 2 && run["turned_off"] == 0 && run["removals_held"] == 0, "{run}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scheduled_run_downloads_only_changed_pages() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let clock = NodeClock::new(dir.path(), "n1", 0)?;
    let prefix = clock.vars().prefix();
    let prefix: Vec<&str> = prefix.iter().map(String::as_str).collect();
    let cluster = Cluster::start_one_with_prefix(&prefix, &shop::NODE_ARGS).await?;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (mut shop, site) = (Shop::on(cluster, "shop").await?, Website::start().await?);
    site.list(&["/a", "/b", "/c"]);
    site.set_faq("/a", ["Gifts", "Pets"], 3);
    site.set_faq("/b", ["Repairs", "Shipping"], 3);
    site.set("/c", 301, "/moved");
    site.set_faq("/moved", ["Sizes", "Tents"], 3);
    site.set_faq("/single", ["Vouchers", "Warranty"], 3);
    for (name, path) in [("shop", "/sitemap.xml"), ("single", "/single")] {
        let settings =
            json!({ "url": format!("{}{path}", site.url), "refresh_h": 1, "discover": false, "robots": false });
        shop.put(&format!("/v1/knowledge-sources/{name}"), settings).await?;
    }
    let have_run_since = |list: &Value, since_ms: u64| {
        items(&list["sources"]).iter().filter(|it| it["run"]["finished_ms"].as_u64() > Some(since_ms)).count() == 2
    };
    shop.wait_for("/v1/knowledge-sources", |list| have_run_since(list, 0)).await?;

    // A node waits for the next run on its monotonic clock, so it needs a restart to notice the new time.
    shop.cluster.kill(1);
    site.set_faq("/b", ["Repairs", "Shipping"], 5);
    site.log.lock().clear();
    let due_ms = cluster::shard::now_ms() + 3_600_000;
    clock.set(3_660_000)?;
    shop.cluster.restart(&[1]).await?;
    let list = shop.wait_for("/v1/knowledge-sources", |list| have_run_since(list, due_ms)).await?;
    let run = &list["sources"][0]["run"];
    ensure!(run["pages_read"] == 3 && run["changed"] == 2 && run["errors"] == json!([]), "{list}");
    let mut log = site.log.lock().clone();
    log.sort();
    ensure!(log == ["/a 304", "/b 200", "/c 301", "/moved 200", "/single 304", "/sitemap.xml 200"], "{log:?}");
    let answers = imported_answers(&shop).await?;
    ensure!(items(&answers).len() == 8 && has_item(&answers, "Shipping in 5 days"), "{answers}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leader_finishes_a_run_and_keeps_edits() -> anyhow::Result<()> {
    let (mut shop, site) = (Shop::start(3).await?, Website::start().await?);
    site.list(&["/a"]);
    site.set_faq("/a", ["Gifts", "Pets"], 3);
    refresh(&shop, "", json!({ "url": format!("{}/sitemap.xml", site.url) })).await?;

    site.list(&["/a", "/b", "/c"]);
    site.set_faq("/a", ["Gifts", "Pets"], 5);
    site.set_faq("/b", ["Repairs", "Shipping"], 5);
    site.set("/c", STALLED, "");
    shop.put(SOURCE, json!({})).await?;
    let is_stalled = async || site.log.lock().contains(&format!("/c {STALLED}")).then_some(());
    wait::until("the run reaches its last page", DEFAULT_TIMEOUT, is_stalled).await?;
    shop.put("/v1/knowledge/Gifts", json!({ "questions": ["Gifts"], "answer": "Ask us" })).await?;
    shop.delete("/v1/knowledge/Pets").await?;
    site.set_faq("/c", ["Sizes", "Tents"], 5);

    // Creating a site again returns its ID.
    let mut created = admin_call(&shop.cluster, "POST", "/admin/v1/sites", &json!({ "name": shop.site })).await?;
    let desk = Target::Desk(serde_json::from_value(created["site"].take())?);
    let leader = wait::until("the desk has a leader", DEFAULT_TIMEOUT, async || {
        let status = shop.cluster.overview().await.ok()?;
        let id = u64::from(desk.shard(status.data_shards().count() as u32).0);
        status.data_shards().find(|shard| shard.shard == id).and_then(|shard| shard.leader)
    });
    let leader = leader.await?;
    shop.cluster.kill(leader);

    let list = shop
        .wait_for("/v1/knowledge-sources", |list| {
            list["sources"][0]["run"]["pages_read"] == 3 && list["sources"][0]["running"] == false
        })
        .await?;
    ensure!(list["sources"][0]["run"]["errors"] == json!([]), "{list}");
    let answers = imported_answers(&shop).await?;
    let expected = ["Ask us", "Repairs in 5 days", "Shipping in 5 days", "Sizes in 5 days", "Tents in 5 days"];
    ensure!(answers == json!(expected), "{answers}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_sources_do_not_delay_another_site() -> anyhow::Result<()> {
    let slow = Shop::start(1).await?;
    let site = Website::start().await?;
    site.set("/slow", STALLED, "");
    site.set_faq("/faq", ["Gifts", "Pets"], 3);
    for number in 0..10 {
        slow.put(&format!("{SOURCE}{number}"), json!({ "url": format!("{}/slow", site.url), "robots": false })).await?;
    }
    wait::until("three pages stall", DEFAULT_TIMEOUT, async || (site.log.lock().len() >= 3).then_some(())).await?;
    let other = Shop::on(slow.cluster, "demo").await?;
    let run = refresh(&other, "", json!({ "url": format!("{}/faq", site.url) })).await?;
    ensure!(run["added"] == 2, "{run}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_get_the_visibility_of_their_source() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let site = Website::start().await?;
    let count =
        async |filter: &str| anyhow::Ok(shop.get(&format!("/v1/knowledge?{filter}=true")).await?["total"].take());
    site.set_faq("/faq", ["Gifts", "Pets"], 3);
    refresh(&shop, "", json!({ "url": format!("{}/faq", site.url), "visibility": "agents" })).await?;
    ensure!(count("agents_only").await? == 2);
    refresh(&shop, "", json!({ "visibility": "public" })).await?;
    ensure!(count("agents_only").await? == 0 && count("public").await? == 2);

    shop.post("/v1/knowledge", json!({ "names": ["Pets"], "public": false, "agents_only": true })).await?;
    site.set_faq("/faq", ["Gifts", "Pets"], 5);
    refresh(&shop, "", json!({ "visibility": "bots" })).await?;
    let pets = shop.get("/v1/knowledge/Pets").await?;
    ensure!(pets["agents_only"] == true && pets["answer"] == "Pets in 5 days", "{pets}");
    Ok(())
}
