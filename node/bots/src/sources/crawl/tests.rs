//! Crawls a website in memory.

use super::*;
use host::{FetchError, Response};
use knowledge::ImportOptions;
use node_base::http::problem::Problem;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use tokio::sync::SemaphorePermit;
use tokio::time::Instant;

const ORIGIN: &str = "https://shop.example";

#[derive(Default)]
struct Website {
    /// The responses for each address. The last one repeats.
    pages: Mutex<BTreeMap<String, VecDeque<Response>>>,
    /// The requested addresses, and the waits of more than a second.
    log: Mutex<Vec<String>>,
    lacks_https: bool,
}

impl Client for &Website {
    async fn turn(&self, at: Instant) -> Option<SemaphorePermit<'_>> {
        let wait = at.saturating_duration_since(Instant::now()).as_secs_f32();
        self.log.lock().extend((wait > 1.0).then(|| format!("wait={}0s", (wait / 10.0).ceil())));
        None
    }

    async fn get(&self, url: &Url, etag: Option<&str>) -> Result<Response, FetchError> {
        let address = url.as_str().trim_start_matches(ORIGIN);
        self.log.lock().push(address.to_owned());
        if self.lacks_https && url.scheme() == "https" {
            return Err(FetchError::Failed("received corrupt message".into()));
        }
        Ok(match self.pages.lock().get_mut(address) {
            None => response(404, &[], ""),
            Some(_) if etag.is_some() => response(304, &[], ""),
            Some(responses) if responses.len() > 1 => responses.pop_front().unwrap(),
            Some(responses) => responses[0].clone(),
        })
    }

    #[expect(clippy::disallowed_methods, reason = "the test wrote the pages")]
    async fn parse(&self, options: &ImportOptions, bytes: &[u8]) -> Result<Parsed, Problem> {
        knowledge::parse(options, bytes).map_err(|error| Problem::refused(error.to_string()))
    }
}

fn response(status: u16, headers: &[(&str, &str)], body: impl Into<Vec<u8>>) -> Response {
    let builder = headers.iter().fold(http::Response::builder(), |it, (name, value)| it.header(*name, *value));
    builder.status(status).body(body.into()).unwrap()
}

impl Website {
    fn add(&self, address: &str, response: Response) {
        self.pages.lock().entry(address.to_owned()).or_default().push_back(response);
    }

    fn file(&self, address: &str, body: &str) {
        self.add(address, response(200, &[], body));
    }

    fn redirect(&self, address: &str, target: &str) {
        self.add(address, response(301, &[("location", target)], ""));
    }

    /// Adds a page with one entry. The links in its footer are separated by spaces.
    fn page(&self, address: &str, links: &str) {
        let links: Vec<String> = links.split(' ').map(|href| format!("<a href='{href}'>More</a>")).collect();
        let html = format!("<html><main><h2>Open?</h2>Yes, every day.</main><footer>{}</footer>", links.concat());
        self.add(address, response(200, &[("content-type", "text/html")], html));
    }

    fn sitemap(&self, address: &str, [list, item]: [&str; 2], addresses: impl IntoIterator<Item: AsRef<str>>) {
        let items = addresses.into_iter().map(|it| format!("<{item}><loc>{}</loc></{item}>", it.as_ref()));
        self.file(address, &format!("<{list}>{}</{list}>", items.collect::<String>()));
    }

    /// `flags` can name `discover` and `robots`, and has the prefixes.
    fn crawl(&self, url: &str, flags: &str) -> Crawl<&Website> {
        let prefixes = flags.split(' ').filter(|flag| flag.contains('/')).map(String::from).collect();
        let discover = flags.contains("discover");
        let settings = SourceSettings { discover, robots: flags.contains("robots"), prefixes, ..Default::default() };
        Crawl::with_client(self, settings, Url::parse(ORIGIN).unwrap().join(url).unwrap())
    }

    /// Returns and clears the log.
    fn requests(&self) -> String {
        std::mem::take(&mut *self.log.lock()).join(" ")
    }
}

const PAGES: [&str; 2] = ["urlset", "url"];
const INDEX: [&str; 2] = ["sitemapindex", "sitemap"];

/// Returns the pages that had entries or were unchanged.
async fn run(crawl: &mut Crawl<&Website>, etag: Option<&str>) -> String {
    let mut pages = Vec::new();
    crawl.list(etag).await;
    while let Some(url) = crawl.next_page().await {
        if matches!(crawl.read(&url, etag).await, Read::Entries(..) | Read::Unchanged) {
            pages.push(url.as_str().trim_start_matches(ORIGIN).to_owned());
        }
    }
    pages.join(" ")
}

#[track_caller]
fn assert_mentions(messages: Vec<String>, text: &str) {
    assert!(messages.iter().any(|message| message.contains(text)), "{messages:?}");
}

#[tokio::test]
async fn without_discovery_only_the_home_page_is_read_with_a_warning() {
    let site = Website::default();
    site.page("/", "/faq");
    let mut crawl = site.crawl("/", "");
    assert_eq!(run(&mut crawl, None).await, "/");
    assert_eq!(site.requests(), "/");
    assert_mentions(crawl.report.warnings(), "only the home page");
}

#[tokio::test]
async fn without_discovery_a_sitemap_keeps_its_scope_and_order() {
    let site = Website::default();
    let foreign = ["http://shop.example/help/x", "//other.example/help/", "https://www.shop.example/help/y"];
    let own = ["/help/z.txt", "/help/a#top", "/help/a", "/help/a/", "/%E5%B8%AE/1", "/blog", "/help/../cart"];
    site.sitemap("/maps/all.xml", PAGES, own.into_iter().chain(foreign));
    let mut crawl = site.crawl("/maps/all.xml", "help/ /帮");
    run(&mut crawl, None).await;
    assert_eq!(site.requests(), "/maps/all.xml /%E5%B8%AE/1 /help/a /help/a/ /help/z.txt");
    assert_mentions(crawl.report.warnings(), "skipped 3 addresses");
}

#[tokio::test]
async fn sitemap_is_found_in_robots_txt_and_then_at_its_usual_address() {
    let site = Website::default();
    site.page("/", "/policies/refund /unlisted");
    ["/a", "/b", "/policies/refund"].into_iter().for_each(|page| site.page(page, "/unlisted"));
    site.sitemap("/sitemap.xml", PAGES, ["/", "/a", "/cart", "/logo.png"]);
    assert_eq!(run(&mut site.crawl("/", "discover"), None).await, "/ /policies/refund /a");
    assert_eq!(site.requests(), "/ /robots.txt /sitemap.xml /policies/refund /a");

    site.file("/robots.txt", "Sitemap: https://cdn.example/a.xml\nSitemap: http://www.shop.example/map.txt");
    site.file("/map.txt", "http://shop.example/b\n");
    run(&mut site.crawl("/", "discover"), None).await;
    assert_eq!(site.requests(), "/ /robots.txt /map.txt /policies/refund /b");
}

#[tokio::test]
async fn links_are_followed_breadth_first_and_once() {
    let site = Website::default();
    let skipped = "/cart /account/login /a.JPG /b?sort=price /?route=checkout/cart mailto:a@b.example //other.example/";
    site.page("/", &format!("/a /b /old /moved /photo {skipped}"));
    site.page("/a", "/index.html /b/ /b.html /b?utm_source=a#top c /new");
    site.page("/b", "/help/login /broken");
    ["/c", "/new", "/help/login"].into_iter().for_each(|page| site.page(page, "/a"));
    site.redirect("/old", "/a");
    site.redirect("/moved", "/final");
    site.page("/final", "/final");
    site.add("/photo", response(200, &[("content-type", "image/png")], "x"));
    site.redirect("/sitemap.xml", "/");
    let mut crawl = site.crawl("/", "discover");
    // No ETag is sent, because an unchanged page still has links.
    assert_eq!(run(&mut crawl, Some("1")).await, "/ /a /b /help/login /moved /c /new");
    assert_eq!(
        site.requests(),
        "/ /robots.txt /sitemap.xml /a /b /help/login /old /moved /final /photo /c /new /broken"
    );
    assert!(crawl.report.is_complete() && !crawl.report.has_errors());
}

#[tokio::test]
async fn endless_queries_end_but_pages_named_by_a_query_are_read() {
    let site = Website::default();
    site.page("/", "/list?month=0 /show?id=0");
    for number in 0..20 {
        site.page(&format!("/list?month={number}"), &format!("?month={}", number + 1));
        site.page(&format!("/show?id={number}"), &format!("?id={}", number + 1));
    }
    let pages = run(&mut site.crawl("/", "discover"), None).await;
    assert_eq!([pages.matches("month").count(), pages.matches("id").count()], [5, 20]);
}

#[tokio::test]
async fn crawl_stays_in_the_folder_and_under_the_prefixes() {
    let site = Website::default();
    for page in ["/", "/docs", "/docs/a", "/docs/v2", "/docs/v2/b", "/docs-old"] {
        site.page(page, "/ /docs /docs/a /docs/v2 /docs/v2/b /docs-old");
    }
    site.page("/hidden/", "/");
    site.sitemap("/sitemap.xml", PAGES, ["/"]);
    for (url, flags, pages) in [
        ("/docs", "discover", "/docs /docs/a /docs/v2 /docs/v2/b"),
        ("/docs/a", "discover", "/docs/a /docs /docs/v2 /docs/v2/b"),
        ("/docs/v2", "discover", "/docs/v2 /docs/v2/b"),
        ("/", "discover /docs/v", "/docs/v2 /docs/v2/b"),
        ("/", "discover /hidden/", "/hidden/"),
    ] {
        assert_eq!(run(&mut site.crawl(url, flags), None).await, pages, "{url} {flags}");
    }
}

#[tokio::test]
async fn first_address_may_move_only_to_www_or_https() {
    let site = Website::default();
    site.redirect("http://shop.example/", "https://shop.example/");
    site.redirect("/", "https://www.shop.example/en/");
    site.page("https://www.shop.example/en/", "/a");
    site.page("https://www.shop.example/a", "http://shop.example/");
    let pages = run(&mut site.crawl("http://shop.example/", "discover robots"), None).await;
    assert_eq!(pages, "https://www.shop.example/en/ https://www.shop.example/a");
    assert_eq!(run(&mut site.crawl("/", ""), None).await, "/");
    for target in ["https://other.example/", "https://shop.example:8443/", "http://shop.example/x"] {
        let site = Website::default();
        site.redirect("/x", target);
        let mut crawl = site.crawl("/x", "discover");
        run(&mut crawl, None).await;
        assert_eq!(site.requests(), "/x");
        assert_mentions(crawl.report.errors(), "another site");
    }
}

#[tokio::test]
async fn known_pages_behind_an_unreadable_page_are_still_read() {
    let shell = "<html><div id=app></div><script src=app.js></script>";
    for (hub, pages, is_complete) in [
        (response(500, &[], ""), "/ /behind", false),
        (response(304, &[], ""), "/ /behind", false),
        (response(200, &[], shell), "/ /behind", true),
        (response(404, &[], ""), "/", true),
    ] {
        let site = Website::default();
        site.page("/", "/hub");
        site.add("/hub", hub);
        site.page("/behind", "/");
        let mut crawl = site.crawl("/", "discover");
        crawl.known = BTreeSet::from([format!("{ORIGIN}/"), format!("{ORIGIN}/behind")]);
        assert_eq!(run(&mut crawl, None).await, pages);
        assert_eq!(crawl.report.is_complete(), is_complete);
    }
}

#[tokio::test]
async fn at_most_500_pages_are_read_with_help_pages_first() {
    for (listed, flags, first, is_complete) in [
        (498, "", "/%E5%B8%AE%E5%8A%A9", true),
        (499, "", "/%E5%B8%AE%E5%8A%A9", false),
        (6_000, "", "/products/support-0", false),
        (6_000, "discover", "/%E5%B8%AE%E5%8A%A9", false),
    ] {
        let site = Website::default();
        let products = (0..listed).map(|number| format!("/products/support-{number}"));
        site.sitemap("/sitemap.xml", PAGES, products.chain(["/pages/shipping-policy".into(), "/帮助".into()]));
        let mut crawl = site.crawl("/sitemap.xml", flags);
        run(&mut crawl, None).await;
        let log = site.log.lock();
        assert_eq!((log.len(), log[1].as_str(), crawl.report.is_complete()), (501, first, is_complete), "{listed}");
    }
    let url = Url::parse("https://shop.example/article-12.html").unwrap();
    assert_eq!([Rank::of(&url, "退换货政策"), Rank::of(&url, "Products")], [Rank::Help, Rank::Other]);
}

#[tokio::test]
async fn at_most_50_sitemaps_are_read_and_a_preview_reads_4() {
    for (listed, is_complete) in [(49, true), (50, false), (200, false)] {
        let site = Website::default();
        site.page("/", "");
        site.sitemap("/sitemap.xml", INDEX, (0..listed).map(|number| format!("/{number}.xml")));
        (0..listed).for_each(|number| site.sitemap(&format!("/{number}.xml"), PAGES, [format!("/{number}")]));
        let mut crawl = site.crawl("/sitemap.xml", "");
        crawl.list(None).await;
        assert_eq!((site.requests().matches(".xml").count(), crawl.report.is_complete()), (50, is_complete));
        let mut preview = site.crawl("/", "discover").for_preview();
        preview.list(None).await;
        assert_eq!(site.requests(), "/ /robots.txt /sitemap.xml /0.xml /1.xml /2.xml");
        assert!(preview.may_find_more());
    }
}

#[tokio::test]
async fn pages_that_robots_txt_disallows_are_named_and_not_requested() {
    let site = Website::default();
    site.file("/robots.txt", "User-agent: *\nDisallow: /private");
    site.page("/", "/private/a /private/b /old");
    site.page("/private/a", "");
    site.redirect("/old", "/private/c");
    let mut crawl = site.crawl("/", "discover robots");
    run(&mut crawl, None).await;
    assert_eq!(site.requests(), "/robots.txt / /sitemap.xml /old");
    assert_mentions(crawl.report.warnings(), "robots.txt disallows it: /private/a, /private/b, /old");
    assert_eq!(run(&mut site.crawl("/", "discover"), None).await, "/ /private/a");
    let mut crawl = site.crawl("/private/a", "robots");
    assert_eq!(run(&mut crawl, None).await, "");
    assert_mentions(crawl.report.errors(), "robots.txt disallows it");
}

#[tokio::test]
async fn nothing_is_read_while_robots_txt_fails() {
    for (status, pages) in [(500, ""), (403, "/")] {
        let site = Website::default();
        site.add("/robots.txt", response(status, &[], ""));
        site.page("/", "");
        let mut crawl = site.crawl("/", "robots");
        assert_eq!(run(&mut crawl, None).await, pages);
        assert_eq!(crawl.report.is_complete(), status == 403);
    }
}

#[tokio::test]
async fn busy_server_gets_its_pause_within_limits() {
    let site = Website::default();
    let busy = |status, wait| response(status, &[("retry-after", wait)], "");
    site.sitemap("/sitemap.xml", PAGES, ["/a", "/b", "/c", "/d", "/e"]);
    site.add("/a", busy(429, "30"));
    site.add("/a", busy(503, "Wed, 21 Oct 2015 07:28:00 GMT"));
    site.page("/a", "");
    site.add("/b", response(503, &[], ""));
    site.add("/c", busy(429, "1"));
    site.add("/d", busy(503, "18446744073709551615"));
    let mut crawl = site.crawl("/sitemap.xml", "");
    assert_eq!(run(&mut crawl, None).await, "/a");
    assert_eq!(site.requests(), "/sitemap.xml /a wait=30s /a /a /b /c /c /c /c /d");
    assert_mentions(crawl.report.errors(), "/d: stopped here");

    site.add("/slow", busy(429, "30"));
    run(&mut site.crawl("/slow", "").for_preview(), None).await;
    assert_eq!(site.requests(), "/slow");
}

#[tokio::test]
async fn gzip_is_unpacked_and_robots_headers_are_honored() {
    let html = b"<html><h2>Open?</h2>Yes<a href=/next></a>";
    // One stored block, followed by its checksum and length.
    let packed = [&b"\x1f\x8b\x08\0\0\0\0\0\0\xff\x01\x29\0\xd6\xff"[..], html, b"\x3c\x38\xcc\xd9\x29\0\0\0"].concat();
    for (tag, pages) in [("max-image-preview: none", "/ /next"), ("noindex", "/next"), ("None", "")] {
        let site = Website::default();
        let headers = [("content-type", "text/html"), ("content-encoding", "gzip"), ("x-robots-tag", tag)];
        site.add("/", response(200, &headers, packed.clone()));
        site.page("/next", "");
        assert_eq!(run(&mut site.crawl("/", "discover"), None).await, pages);
    }
}

#[tokio::test]
async fn page_is_read_in_the_charset_of_its_response() {
    let site = Website::default();
    let html: Vec<u8> = "<html><h2>Open?</h2>Yes<a href=/next></a>".encode_utf16().flat_map(u16::to_le_bytes).collect();
    site.add("/", response(200, &[("content-type", "text/html; Charset=\"UTF-16LE\"")], html));
    site.page("/next", "");
    assert_eq!(run(&mut site.crawl("/", "discover"), None).await, "/ /next");
}

#[tokio::test]
async fn website_that_needs_javascript_is_an_error() {
    let site = Website::default();
    site.file("/", "<html><div id=app>Loading</div><script src=app.js></script>");
    let mut crawl = site.crawl("/", "discover");
    run(&mut crawl, None).await;
    assert_mentions(crawl.report.errors(), "needs JavaScript");
}

#[tokio::test]
async fn website_without_https_gets_advice_and_no_plain_request() {
    let site = Website { lacks_https: true, ..Website::default() };
    site.page("http://shop.example/", "");
    for (flags, requests) in [("", "/"), ("discover robots", "/robots.txt")] {
        let mut crawl = site.crawl("/", flags);
        assert_eq!(run(&mut crawl, None).await, "");
        assert_eq!(site.requests(), requests);
        assert_mentions(
            crawl.report.errors(),
            "corrupt message); if the website has only HTTP, start its address with",
        );
    }
    assert_eq!(run(&mut site.crawl("http://shop.example/", ""), None).await, "http://shop.example/");
}

#[tokio::test]
async fn noindex_page_is_read_only_if_it_is_the_address_of_the_source() {
    let site = Website::default();
    let html = |head: &str| format!("<html>{head}<h2>Refunds?</h2>Yes<footer><a href=a></a><a href=b></a></footer>");
    let content_type = ("content-type", "text/html");
    site.add("/terms/a", response(200, &[content_type], html("<meta name=robots content=noindex>")));
    site.add("/terms/b", response(200, &[content_type, ("x-robots-tag", "noindex")], html("")));
    site.redirect("/moved", "/terms/a");
    site.sitemap("/all.xml", PAGES, ["/terms/a", "/terms/b"]);
    for flags in ["", "discover"] {
        for (url, pages) in [("/terms/a", "/terms/a"), ("/terms/b", "/terms/b"), ("/moved", ""), ("/all.xml", "")] {
            assert_eq!(run(&mut site.crawl(url, flags), None).await, pages, "{url} {flags}");
        }
    }
}
