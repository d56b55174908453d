//! Lists and reads the pages of a source.
//! Invariant: every request goes to the origin of the source's URL, and they start at least a second apart.

use super::SourceSettings;
use crate::{Bots, document_parser};
use http::header::{CONTENT_TYPE, ETAG, IF_NONE_MATCH, LOCATION};
use knowledge::merge::Entries;
use knowledge::{Content, Entry, FILE_BYTES_MAX, ImportOptions, PAGE_BYTES_MAX, Parsed};
use node_base::util::egress;
use proto::ids::SiteId;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use url::Url;

const REQUEST_INTERVAL: Duration = Duration::from_secs(1);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const REDIRECTS_MAX: usize = 3;
/// Maximum number of pages per source.
const PAGES_MAX: usize = 500;
/// Maximum number of sitemaps per source, counting their index.
const SITEMAPS_MAX: usize = 50;
/// Maximum number of entries per page.
const PAGE_ENTRIES_MAX: usize = 1_200;
/// Maximum number of errors and of warnings per run, and their length in bytes, so that they fit in one resource.
const MESSAGES_MAX: usize = 12;
const MESSAGE_BYTES_MAX: usize = 300;
const ETAG_BYTES_MAX: usize = 200;

pub struct Crawl {
    bots: Arc<Bots>,
    site: SiteId,
    settings: SourceSettings,
    root: Url,
    next_request: Instant,
    /// The content of the source's URL, if it is the only page.
    single: Option<Fetched>,
    /// Whether every request so far got a definite answer, and no page was left out.
    pub is_complete: bool,
    pub errors: Vec<String>,
    pub warnings: Vec<String>,
}

/// The result of reading a page.
pub enum Read {
    /// The entries and the ETag.
    Entries(Entries, Option<String>),
    Unchanged,
    /// The page no longer exists, or must not be indexed.
    Gone,
    /// The page has arrived, but has no usable content.
    Unusable,
    Failed,
}

enum Fetched {
    File(Parsed, Option<String>),
    Unchanged,
    Gone(String),
    Unusable(String),
    Failed(String),
}

/// The addresses that a source's sitemaps list. Each set holds at most one more than its limit.
struct Listing {
    root: Url,
    /// The sitemaps that are still to be read.
    queue: VecDeque<Url>,
    sitemaps: BTreeSet<Url>,
    pages: BTreeSet<Url>,
    /// The number of addresses that are on another host or too long.
    foreign: usize,
}

impl Listing {
    fn new(root: &Url) -> Listing {
        let (queue, sitemaps) = (VecDeque::from([root.clone()]), BTreeSet::from([root.clone()]));
        Listing { root: root.clone(), queue, sitemaps, pages: BTreeSet::new(), foreign: 0 }
    }

    fn add(&mut self, address: &str, is_index: bool, prefixes: &[String]) {
        let Some(found) = on_origin(&self.root, address) else {
            self.foreign += 1;
            return;
        };
        if !is_index && self.pages.len() <= PAGES_MAX && has_prefix(&found, prefixes) {
            self.pages.insert(found);
        } else if is_index && self.sitemaps.len() <= SITEMAPS_MAX && self.sitemaps.insert(found.clone()) {
            self.queue.extend((self.sitemaps.len() <= SITEMAPS_MAX).then_some(found));
        }
    }

    /// Returns the pages to read, and whether a limit left any out.
    fn finish(self) -> (Vec<Url>, bool) {
        let is_truncated = self.pages.len() > PAGES_MAX || self.sitemaps.len() > SITEMAPS_MAX;
        (self.pages.into_iter().take(PAGES_MAX).collect(), is_truncated)
    }
}

impl Crawl {
    /// `root` is the URL in the settings.
    pub fn new(bots: Arc<Bots>, site: SiteId, settings: SourceSettings, root: Url) -> Crawl {
        let (next_request, errors, warnings) = (Instant::now(), Vec::new(), Vec::new());
        Crawl { bots, site, settings, root, next_request, single: None, is_complete: true, errors, warnings }
    }

    /// Returns the pages that the source's sitemaps list, or the source's URL if it is not a sitemap.
    /// `etag` is from the last run, if that URL was a page then.
    pub async fn list(&mut self, mut etag: Option<&str>) -> Vec<Url> {
        let mut listing = Listing::new(&self.root);
        while let Some(url) = listing.queue.pop_front() {
            let (addresses, is_index) = match self.fetch(&url, etag.take()).await {
                Fetched::File(Parsed { content: Content::Sitemap { addresses, is_index }, .. }, _) => {
                    (addresses, is_index)
                }
                Fetched::Gone(why) | Fetched::Unusable(why) | Fetched::Failed(why) => {
                    self.fail(&url, &why);
                    continue;
                }
                single if url == self.root => {
                    self.single = Some(single);
                    return vec![url];
                }
                _ => {
                    self.fail(&url, "the file is not a sitemap");
                    continue;
                }
            };
            for address in addresses {
                listing.add(&address, is_index, &self.settings.prefixes);
            }
        }
        let foreign = listing.foreign;
        if foreign > 0 {
            self.warn(format!(
                "skipped {foreign} addresses that are on another host or longer than {PAGE_BYTES_MAX} bytes"
            ));
        }
        let root = self.root.clone();
        let (pages, is_truncated) = listing.finish();
        if is_truncated {
            self.fail(
                &root,
                &format!("only {PAGES_MAX} pages from {SITEMAPS_MAX} sitemaps are read; add path prefixes"),
            );
        } else if pages.is_empty() && self.is_complete {
            self.fail(&root, "the sitemap lists no page on this host that matches the path prefixes");
        }
        pages
    }

    /// Reads one of the pages that [`Crawl::list`] returned.
    pub async fn read(&mut self, url: &Url, etag: Option<&str>) -> Read {
        let fetched = match self.single.take() {
            Some(single) => single,
            None => self.fetch(url, etag).await,
        };
        let why = match fetched {
            Fetched::File(Parsed { content: Content::Sitemap { .. }, .. }, _) => {
                "it is a sitemap, not a page".to_owned()
            }
            Fetched::File(Parsed { content: Content::Unindexed, .. }, _) => {
                self.warn(format!("{}: skipped, because it is marked noindex", url.path()));
                return Read::Gone;
            }
            Fetched::File(Parsed { imported, .. }, etag) if imported.entries.len() <= PAGE_ENTRIES_MAX => {
                imported.warnings.iter().for_each(|warning| self.warn(format!("{}: {warning}", url.path())));
                // A website supplies only text, even if it serves an export with actions.
                let text = |Entry { questions, answer, .. }: Entry| Entry { questions, answer, ..Entry::default() };
                return Read::Entries(imported.entries.into_iter().map(|(name, it)| (name, text(it))).collect(), etag);
            }
            Fetched::File(..) => format!("it has more than {PAGE_ENTRIES_MAX} entries; import it as a file"),
            Fetched::Unchanged => return Read::Unchanged,
            Fetched::Gone(why) => {
                self.warn(format!("{}: {why}", url.path()));
                return Read::Gone;
            }
            Fetched::Unusable(why) => why,
            Fetched::Failed(why) => {
                self.fail(url, &why);
                return Read::Failed;
            }
        };
        add_message(&mut self.errors, format!("{}: {why}", url.path()));
        Read::Unusable
    }

    pub fn warn(&mut self, message: String) {
        add_message(&mut self.warnings, message);
    }

    /// Records an error after which missing entries may still exist.
    pub fn fail(&mut self, url: &Url, why: &str) {
        self.is_complete = false;
        add_message(&mut self.errors, format!("{}: {why}", url.path()));
    }

    async fn fetch(&mut self, url: &Url, etag: Option<&str>) -> Fetched {
        let mut url = url.clone();
        for redirects in 0..=REDIRECTS_MAX {
            // An ETag applies to one URL, and the target of a redirect can change.
            let etag = etag.filter(|_| redirects == 0);
            tokio::time::sleep_until(self.next_request).await;
            let _turn = self.bots.source_pages.acquire().await;
            self.next_request = Instant::now() + REQUEST_INTERVAL;
            let response = match self.request(&url, etag).await {
                Ok(response) => response,
                Err(host::FetchError::Refused(why)) => return Fetched::Unusable(why),
                Err(error) => return Fetched::Failed(error.to_string()),
            };
            match response.status().as_u16() {
                200 => {
                    let etag = Some(header(&response, ETAG.as_str()).to_owned());
                    let etag = etag.filter(|it| redirects == 0 && (1..=ETAG_BYTES_MAX).contains(&it.len()));
                    return self.parse(&url, &response, etag).await;
                }
                304 if etag.is_some() => return Fetched::Unchanged,
                301 | 302 | 303 | 307 | 308 => {
                    let target = header(&response, LOCATION.as_str());
                    match url.join(target).ok().and_then(|next| on_origin(&self.root, next.as_str())) {
                        Some(next) => url = next,
                        None => return Fetched::Unusable(format!("it redirects to {target}, which is another site")),
                    }
                }
                status @ (404 | 410) => return Fetched::Gone(format!("the page does not exist (status {status})")),
                status => return Fetched::Failed(format!("the server returned status {status}")),
            }
        }
        Fetched::Unusable("it redirects too often".to_owned())
    }

    async fn request(&self, url: &Url, etag: Option<&str>) -> Result<host::Response, host::FetchError> {
        let request =
            etag.into_iter().fold(http::Request::get(url.as_str()), |it, etag| it.header(IF_NONE_MATCH, etag));
        let request = request.body(Vec::new()).map_err(|_| host::FetchError::Refused("the URL is invalid".into()))?;
        let attempt = self.bots.source_outbound.admit(&self.bots.site_name(self.site), request)?;
        egress::read_body(attempt.send(RESPONSE_TIMEOUT).await?, FILE_BYTES_MAX).await.map_err(|error| match error {
            host::FetchError::Refused(_) => host::FetchError::Refused(format!(
                "the file exceeds {} MiB: split it into smaller files, or remove its images",
                FILE_BYTES_MAX >> 20
            )),
            error => error,
        })
    }

    async fn parse(&self, url: &Url, response: &host::Response, etag: Option<String>) -> Fetched {
        if header(response, "x-robots-tag").to_ascii_lowercase().contains("noindex") && is_html(response) {
            return Fetched::File(Parsed { content: Content::Unindexed, ..Parsed::default() }, None);
        }
        let name = url.path().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let file_name =
            if is_html(response) { format!("{}.html", name.trim_end_matches(".html")) } else { name.into() };
        let options =
            ImportOptions { file_name, headings: self.settings.headings, base_url: url.to_string(), is_fetched: true };
        let Some(_permit) = self.bots.batch_permit(self.site).await else {
            return Fetched::Failed("the node was busy with other imports".to_owned());
        };
        match document_parser::parse(&options, response.body()).await {
            Ok(parsed) => Fetched::File(parsed, etag),
            Err(problem) if problem.status == 422 => Fetched::Unusable(problem.detail),
            Err(problem) => Fetched::Failed(problem.detail),
        }
    }
}

fn header<'a>(response: &'a host::Response, name: &str) -> &'a str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn is_html(response: &host::Response) -> bool {
    header(response, CONTENT_TYPE.as_str()).contains("html")
}

/// Returns the address without its fragment, if it is on the origin of `root` and not too long.
fn on_origin(root: &Url, address: &str) -> Option<Url> {
    let mut url = root.join(address).ok()?;
    url.set_fragment(None);
    (url.origin() == root.origin() && url.as_str().len() <= PAGE_BYTES_MAX).then_some(url)
}

fn has_prefix(url: &Url, prefixes: &[String]) -> bool {
    let matches = |prefix: &String| {
        let full = url.join("/").and_then(|origin| origin.join(prefix));
        full.is_ok_and(|full| url.as_str().starts_with(full.as_str()))
    };
    prefixes.is_empty() || prefixes.iter().any(matches)
}

/// Keeps the first messages and the latest one, and marks the gap between them.
fn add_message(messages: &mut Vec<String>, message: String) {
    if messages.len() == MESSAGES_MAX {
        messages.truncate(MESSAGES_MAX - 2);
        messages.push("further messages are not shown".to_owned());
    }
    let message = message.replace(char::is_control, " ");
    messages.push(message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_500_pages_are_read() {
        for (listed, is_truncated) in [(500, false), (501, true), (2_000, true)] {
            let mut listing = Listing::new(&Url::parse("https://shop.example/sitemap.xml").unwrap());
            for page in 0..listed {
                // Repeated addresses and those outside the prefixes do not count.
                for address in [format!("/help/{page}"), format!("/help/{page}#top"), format!("/blog/{page}")] {
                    listing.add(&address, false, &["/help/".to_owned()]);
                }
            }
            assert!(listing.pages.len() <= 501);
            let (pages, was_truncated) = listing.finish();
            assert_eq!((pages.len(), was_truncated), (500, is_truncated), "{listed}");
        }
    }

    #[test]
    fn at_most_50_sitemaps_are_read_including_their_index() {
        for (listed, is_truncated) in [(49, false), (50, true), (200, true)] {
            let mut listing = Listing::new(&Url::parse("https://shop.example/sitemap.xml").unwrap());
            for sitemap in 0..listed {
                listing.add(&format!("/{sitemap}.xml"), true, &[]);
            }
            assert_eq!(listing.queue.len(), 50, "{listed}");
            assert_eq!(listing.finish().1, is_truncated, "{listed}");
        }
    }

    #[test]
    fn only_pages_on_the_origin_and_under_a_prefix_are_read() {
        let root = Url::parse("https://shop.example/maps/sitemap.xml").unwrap();
        let prefixes = ["help/".to_owned(), "/帮助".to_owned()];
        let is_read = |address: &str| on_origin(&root, address).is_some_and(|url| has_prefix(&url, &prefixes));
        for address in ["https://shop.example/help/returns#top", "https://shop.example/%E5%B8%AE%E5%8A%A9/1"] {
            assert!(is_read(address), "{address}");
        }
        for address in
            ["https://shop.example/blog", "http://shop.example/help/", "//other.example/help/", "/help/../cart"]
        {
            assert!(!is_read(address), "{address}");
        }
    }
}
