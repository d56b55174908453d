//! Tests that the knowledge base follows a website, and that imports keep admins' edits.

use super::*;
use knowledge::fuzzing::documents::{PAGE, pdf};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const SOURCE: &str = "/v1/knowledge-sources/shop";

/// The status and body of each path. The body of a redirect is its target.
type Pages = Arc<Mutex<BTreeMap<String, (u16, Vec<u8>)>>>;

struct Website {
    url: String,
    pages: Pages,
    _tasks: JoinSet<()>,
}

impl Website {
    async fn start() -> anyhow::Result<Website> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (url, pages, mut tasks) = (format!("http://{}", listener.local_addr()?), Pages::default(), JoinSet::new());
        let served = pages.clone();
        tasks.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = respond(stream, &served).await;
            }
        });
        Ok(Website { url, pages, _tasks: tasks })
    }

    fn set(&self, path: &str, status: u16, body: impl Into<Vec<u8>>) {
        self.pages.lock().insert(path.to_owned(), (status, body.into()));
    }

    fn list(&self, paths: &[&str]) {
        let urls: Vec<String> = paths.iter().map(|path| format!("<url><loc>{}{path}</loc></url>", self.url)).collect();
        self.set("/sitemap.xml", 200, format!("<urlset>{}</urlset>", urls.concat()));
    }
}

async fn respond(stream: TcpStream, pages: &Pages) -> anyhow::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await? > 2 {}
    let found = pages.lock().get(head.split(' ').nth(1).unwrap_or_default()).cloned();
    let (status, body) = found.unwrap_or((404, Vec::new()));
    let location =
        if status == 301 { format!("Location: {}\r\n", String::from_utf8_lossy(&body)) } else { String::new() };
    let head = format!("HTTP/1.1 {status} X\r\n{location}Connection: close\r\nContent-Length: {}\r\n\r\n", body.len());
    Ok(stream.write_all(&[head.as_bytes(), &body].concat()).await?)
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

    // A program that does not know `source` edits an entry. Then one page changes while the other fails.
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

    shop.delete(SOURCE).await?;
    let preview =
        shop.put(&format!("{SOURCE}?dry_run=true"), json!({ "url": format!("{}/help/faq", site.url) })).await?;
    ensure!(preview["preview"]["entries"][0]["questions"] == json!(["Shipping"]), "{preview}");
    ensure!(shop.get("/v1/knowledge-sources").await?["sources"] == json!([]));

    let path = "/v1/knowledge?file=faq.csv&mode=merge";
    shop.upload(path, b"Title,Question,Answer\nPets,Are dogs allowed?,Yse\n").await?;
    shop.put("/v1/knowledge/Pets", json!({ "questions": ["Dogs?"], "answer": "Yse", "on": false })).await?;
    shop.upload(path, b"Title,Question,Answer\nPets,Are dogs allowed?,Yes\n").await?;
    let pets = shop.get("/v1/knowledge/Pets").await?;
    ensure!(pets["answer"] == "Yes" && pets["on"] == false && pets["questions"] == json!(["Dogs?"]), "{pets}");
    Ok(())
}
