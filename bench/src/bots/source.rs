//! Measures the memory that a node and its parser processes need to import a website.
//! Invariant: the website is this process's own, on loopback.

use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::cluster::rss_bytes_of;
use harness::wait;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::{SITE, add_site, questions, request, wait_for_models};
use crate::target::{Target, TargetArgs};

const EXTRA_MIB_MAX: u64 = 256;
const SECTIONS_PER_PAGE: usize = 8;
const WORDS_PER_SECTION: usize = 100;
const VOCABULARY: u64 = 10_000;
const MENU_LINKS: usize = 600;
/// A parser process lives only slightly longer.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const IMPORT_TIMEOUT: Duration = Duration::from_secs(1_200);
const PARSER_ARGUMENT: &str = "internal-parse-document";

#[derive(Debug, clap::Args)]
pub struct SourceArgs {
    /// Pages in the sitemap. A node reads one a second.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(1..=500))]
    pages: u16,
    #[command(flatten)]
    target: TargetArgs,
}

/// # Errors
/// The cluster does not start, a page is not imported, or the goal is missed.
pub async fn run(args: &SourceArgs) -> anyhow::Result<()> {
    let (pages, listener) = (usize::from(args.pages), TcpListener::bind("127.0.0.1:0").await?);
    let (origin, mut website) = (format!("http://{}", listener.local_addr()?), JoinSet::new());
    website.spawn_local(serve(listener, sitemap(&origin, pages)));
    let mut target = args.target.clone();
    target.node_args.push("--webhook-allow=127.0.0.0/8".to_owned());
    let cluster = Target::start_cluster(&target).await?;
    let (token, addr) = (add_site(&cluster, SITE).await?, cluster.node(1).client.clone());
    request(&addr, &token, "PUT", "/v1/bots/bench", &json!({})).await?;

    let (mut peaks, started) = (Peaks::new(cluster.pids()), Instant::now());
    let run = peaks.during(Box::pin(import(&addr, &token, &origin))).await?;
    let has_all = run["added"].as_u64() >= Some((pages * SECTIONS_PER_PAGE) as u64);
    ensure!(has_all && run["errors"] == json!([]), "the import is incomplete: {run}");
    ensure!(peaks.parser_bytes > 0, "no parser process was sampled");
    println!("{pages} pages of {} KiB gave {} entries in {:.0?}", page(0).len() >> 10, run["added"], started.elapsed());
    println!("until the entries are stored: {peaks}");
    peaks.during(Box::pin(wait_for_models(&cluster, &token, &json!({ "state": "ready" })))).await?;
    println!("until the bot is trained:     {peaks}");
    ensure!(peaks.node_bytes + peaks.parser_bytes <= EXTRA_MIB_MAX << 20, "the goal of {EXTRA_MIB_MAX} MiB was missed");
    Ok(())
}

/// Adds the source, and returns its finished run.
async fn import(addr: &str, token: &str, origin: &str) -> anyhow::Result<Value> {
    let (settings, started) = (json!({ "url": format!("{origin}/sitemap.xml") }), Instant::now());
    request(addr, token, "PUT", "/v1/knowledge-sources/help", &settings).await?;
    loop {
        let list = request(addr, token, "GET", "/v1/knowledge-sources", &Value::Null).await?;
        if list["sources"][0]["running"] == false {
            return Ok(list["sources"][0]["run"].clone());
        }
        ensure!(started.elapsed() < IMPORT_TIMEOUT, "the import is still running: {list}");
        wait::pause(STATUS_INTERVAL).await;
    }
}

/// The highest resident memory so far.
struct Peaks {
    /// Each node's process ID, and its memory before the import.
    nodes: Vec<(u32, u64)>,
    /// The largest growth of one node.
    node_bytes: u64,
    /// The largest parser. A site's parsers run one at a time.
    parser_bytes: u64,
}

impl Peaks {
    fn new(pids: Vec<u32>) -> Peaks {
        Peaks { nodes: pids.into_iter().map(|pid| (pid, rss_bytes_of(pid))).collect(), node_bytes: 0, parser_bytes: 0 }
    }

    async fn during<T>(&mut self, mut work: impl Future<Output = T> + Unpin) -> T {
        loop {
            let result = tokio::time::timeout(SAMPLE_INTERVAL, &mut work).await;
            self.sample();
            if let Ok(result) = result {
                return result;
            }
        }
    }

    fn sample(&mut self) {
        let growth = self.nodes.iter().map(|&(pid, before)| rss_bytes_of(pid).saturating_sub(before));
        self.node_bytes = growth.fold(self.node_bytes, u64::max);
        let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = processes.filter_map(|process| process.file_name().to_str()?.parse::<u32>().ok());
        self.parser_bytes = pids.filter_map(|pid| self.parser_peak(pid)).fold(self.parser_bytes, u64::max);
    }

    /// `None` if the process is not a parser of these nodes.
    fn parser_peak(&self, pid: u32) -> Option<u64> {
        let read = |file: &str| std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
        // Until it has its own arguments, a child shows its parent's memory.
        read("cmdline").filter(|arguments| arguments.contains(PARSER_ARGUMENT))?;
        let status = read("status")?;
        let field = |key: &str| {
            status.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next()?.parse::<u64>().ok())
        };
        let (parent, kib) = (field("PPid:")?, field("VmHWM:")?);
        self.nodes.iter().any(|&(node, _)| u64::from(node) == parent).then_some(kib << 10)
    }
}

impl std::fmt::Display for Peaks {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (node, parser) = (self.node_bytes >> 20, self.parser_bytes >> 20);
        write!(out, "{node} MiB more in a node + {parser} MiB in a parser (goal: {EXTRA_MIB_MAX} together)")
    }
}

async fn serve(listener: TcpListener, sitemap: String) {
    while let Ok((stream, _)) = listener.accept().await {
        // The node reports a failed request as an error of its run.
        let _ = respond(stream, &sitemap).await;
    }
}

async fn respond(stream: TcpStream, sitemap: &str) -> std::io::Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).await? > 2 {}
    let number = head.split(' ').nth(1).and_then(|path| path.strip_prefix("/help/")?.parse::<usize>().ok());
    let (kind, body) = number.map_or_else(|| ("xml", sitemap.to_owned()), |number| ("html", page(number)));
    let headers = format!("Content-Type: text/{kind}\r\nContent-Length: {}\r\nConnection: close", body.len());
    stream.write_all(format!("HTTP/1.1 200 OK\r\n{headers}\r\n\r\n{body}").as_bytes()).await
}

fn sitemap(origin: &str, pages: usize) -> String {
    let urls: Vec<String> = (0..pages).map(|number| format!("<url><loc>{origin}/help/{number}</loc></url>")).collect();
    format!("<urlset>{}</urlset>", urls.concat())
}

/// A help page. As on real sites, menus and scripts are most of its size.
fn page(number: usize) -> String {
    let mut random = fastrand::Rng::with_seed(number as u64);
    let section = |at: usize| {
        let [question, ..] = questions::phrasings(number * SECTIONS_PER_PAGE + at);
        let words: Vec<String> = (0..WORDS_PER_SECTION).map(|_| word(random.u64(..VOCABULARY))).collect();
        format!(
            r#"<section><h2>{question}</h2><p>{}. See <a href="/terms">our terms</a>.</p></section>"#,
            words.join(" ")
        )
    };
    let sections: String = (0..SECTIONS_PER_PAGE).map(section).collect();
    let menu = r#"<li class="menu-item"><a href="/products/tents"><span>Tents</span></a></li>"#.repeat(MENU_LINKS);
    let script = r#"window.shop.push({"sku":"T-100","price":289,"stock":true});"#.repeat(MENU_LINKS);
    format!(
        "<!doctype html><html><head><title>Help {number}</title><script>{script}</script></head>\
         <body><nav><ul>{menu}</ul></nav><main><h1>Help {number}</h1>{sections}</main><footer>Shop</footer></body></html>"
    )
}

fn word(number: u64) -> String {
    let mut random = fastrand::Rng::with_seed(number);
    let letters = random.usize(4..10);
    (0..letters).map(|_| random.lowercase()).collect()
}
