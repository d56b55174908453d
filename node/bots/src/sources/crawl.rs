//! Lists and reads the pages of a source.
//! Invariant: every request goes to the host of the source's URL, with or without `www.`, and they start at least a
//! second apart. A page that cannot be read never makes other pages look removed.

mod listing;

mod frontier;
mod robots;
mod scope;

mod client;
mod fetcher;
mod report;

pub mod fuzzing;
#[cfg(test)]
mod tests;

use super::SourceSettings;
use crate::Bots;
use client::{Client, NodeClient};
use fetcher::{Fetched, Fetcher, Reply};
use frontier::{Frontier, PAGES_MAX, Rank};
use knowledge::merge::Entries;
use knowledge::{Content, Entry, PageLinks, Parsed};
use proto::ids::SiteId;
use report::Report;
use scope::Scope;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

const REDIRECTS_MAX: usize = 3;
/// Maximum number of entries per page.
const PAGE_ENTRIES_MAX: usize = 1_200;
/// How long a preview waits for a busy server in total.
const PREVIEW_WAIT_MAX: Duration = Duration::from_secs(5);
const EXCLUDED: &str = "robots.txt disallows it";

/// One pass over a source. Call [`Crawl::list`], and then [`Crawl::read`] for each [`Crawl::next_page`].
pub struct Crawl<C = NodeClient> {
    settings: SourceSettings,
    fetcher: Fetcher<C>,
    scope: Scope,
    frontier: Frontier,
    /// The page at the source's URL, until it is read.
    start: Option<(Url, Fetched)>,
    mode: Mode,
    is_preview: bool,
    /// Whether a page or sitemap that may lead to other pages could not be read.
    has_gap: bool,
    /// The pages that earlier runs imported. They are read after a gap, even if nothing links to them.
    pub known: BTreeSet<String>,
    /// Whether a discovered page had entries.
    has_entries: bool,
    pub report: Report,
}

/// How the pages are found.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// The source's URL is the only page.
    Single,
    /// A preview can leave sitemaps unread.
    Sitemaps {
        has_unread: bool,
    },
    Links,
}

/// The result of reading a page.
pub enum Read {
    /// The entries and the ETag.
    Entries(Entries, Option<String>),
    Unchanged,
    /// The page no longer exists, must not be indexed, or is read under another address.
    Gone,
    /// The page has arrived, but has no usable content.
    Unusable,
    Failed,
}

/// Decides which redirects are followed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Start,
    Sitemap,
    Page,
}

/// The result of a request and its redirects.
struct Visit {
    /// The last address.
    url: Url,
    fetched: Fetched,
    /// `None` unless it is a web page, and the source discovers pages.
    links: Option<PageLinks>,
}

impl Crawl {
    /// `root` is the URL in the settings.
    pub fn new(bots: Arc<Bots>, site: SiteId, settings: SourceSettings, root: Url) -> Crawl {
        Crawl::with_client(NodeClient { bots, site }, settings, root)
    }
}

impl<C: Client> Crawl<C> {
    fn with_client(client: C, settings: SourceSettings, root: Url) -> Self {
        Crawl {
            fetcher: Fetcher::new(client, &settings),
            scope: Scope::new(root, &settings),
            frontier: Frontier::new(settings.discover),
            settings,
            start: None,
            mode: Mode::Single,
            is_preview: false,
            has_gap: false,
            known: BTreeSet::new(),
            has_entries: false,
            report: Report::default(),
        }
    }

    /// Makes the crawl quick: it discovers only a few sitemaps, and hardly waits for a busy server.
    pub fn for_preview(mut self) -> Self {
        self.is_preview = true;
        self.fetcher.wait_left = PREVIEW_WAIT_MAX;
        self
    }

    /// The number of pages that were read or are waiting.
    pub fn pages(&self) -> usize {
        self.frontier.total().min(PAGES_MAX)
    }

    /// Whether unread pages or sitemaps may lead to further pages.
    pub fn may_find_more(&self) -> bool {
        let has_unread = match self.mode {
            Mode::Single => false,
            Mode::Sitemaps { has_unread } => has_unread,
            Mode::Links => self.frontier.has_waiting(),
        };
        has_unread && self.pages() < PAGES_MAX
    }

    /// Returns the next page to read. Reading it can add further pages.
    pub async fn next_page(&mut self) -> Option<Url> {
        if self.fetcher.has_given_up() {
            return None;
        }
        if self.has_gap && !self.frontier.has_waiting() {
            for address in std::mem::take(&mut self.known) {
                self.add_listed(&address).await;
            }
            self.check_limit();
        }
        let next = self.frontier.pop();
        if next.is_none() && self.settings.discover && !self.has_entries && !self.report.has_errors() {
            self.report.fail_for_lack_of_text(&self.scope.root);
        }
        next
    }

    /// Reads the page that [`Crawl::next_page`] returned. `etag` is from the last run.
    pub async fn read(&mut self, url: &Url, etag: Option<&str>) -> Read {
        if let Some((_, fetched)) = self.start.take_if(|(start, _)| start == url) {
            return self.record(url, fetched);
        }
        let follows_links = self.mode == Mode::Links;
        // A 304 response has no links.
        let etag = etag.filter(|_| !follows_links || scope::is_file(url));
        let visit = self.visit(url, etag, Role::Page).await;
        if follows_links {
            self.has_gap |= matches!(visit.fetched, Fetched::Unusable(_) | Fetched::Failed(_));
            self.add_links(&visit.url, &visit.links.unwrap_or_default(), Rank::Catalog).await;
            self.check_limit();
        }
        self.record(url, visit.fetched)
    }

    pub fn warn(&mut self, message: String) {
        self.report.warn(message);
    }

    fn record(&mut self, url: &Url, fetched: Fetched) -> Read {
        let why = match fetched {
            Fetched::File(Parsed { content: Content::Sitemap { .. }, .. }, _) => {
                "it is a sitemap, not a page".to_owned()
            }
            Fetched::File(Parsed { content: Content::Unindexed, .. }, _) => {
                self.report.skip(url, "it is marked noindex (to import such a page, add it as a source)");
                return Read::Gone;
            }
            Fetched::File(Parsed { content, imported, .. }, etag) if imported.entries.len() <= PAGE_ENTRIES_MAX => {
                imported.warnings.iter().for_each(|warning| self.warn(format!("{}: {warning}", url.path())));
                // A website supplies only text, even if it serves an export with actions. The source of a document's
                // entry has its title and headings.
                let text = |Entry { questions, answer, source, .. }: Entry| {
                    let source = source.filter(|_| content == Content::Document);
                    Entry { questions, answer, source, ..Entry::default() }
                };
                self.has_entries = true;
                return Read::Entries(imported.entries.into_iter().map(|(name, it)| (name, text(it))).collect(), etag);
            }
            Fetched::File(..) => format!("it has more than {PAGE_ENTRIES_MAX} entries; import it as a file"),
            Fetched::Unchanged => {
                self.has_entries = true;
                return Read::Unchanged;
            }
            Fetched::Ignored => return Read::Gone,
            Fetched::Gone(why) => {
                self.report.skip(url, &why);
                return Read::Gone;
            }
            Fetched::Unusable(why) => why,
            Fetched::Failed(why) => {
                self.report.fail(url, &why);
                return Read::Failed;
            }
        };
        // Every website has pages without text, and nobody chose a discovered one.
        if self.settings.discover && self.mode != Mode::Single {
            self.report.skip(url, &why);
        } else {
            self.report.error(url, &why);
        }
        Read::Unusable
    }

    /// Adds a page that a sitemap lists. Returns false if it is not on the source's origin.
    async fn add_listed(&mut self, address: &str) -> bool {
        let Some(url) = self.scope.resolve(&self.scope.root, address) else { return false };
        if self.scope.contains(&url) {
            let rank = if self.settings.discover { Rank::of(&url, "") } else { Rank::Other };
            self.add(url, rank).await;
        }
        true
    }

    /// Adds the pages that `page` links to, if their rank is `rank_max` or better.
    async fn add_links(&mut self, page: &Url, found: &PageLinks, rank_max: Rank) {
        let base = page.join(&found.base).unwrap_or_else(|_| page.clone());
        for link in &found.links {
            let url = self.scope.resolve(&base, &link.href).and_then(scope::without_tracking);
            let Some(url) = url.filter(|url| self.scope.contains(url)) else { continue };
            let rank = Rank::of(&url, &link.text);
            if rank <= rank_max && self.frontier.count_variant(&url) {
                self.add(url, rank).await;
            }
        }
    }

    async fn add(&mut self, url: Url, rank: Rank) {
        if self.frontier.admit(&url, rank) {
            match self.is_allowed(&url).await {
                Ok(true) => self.frontier.push(url, rank),
                Ok(false) => self.report.skip(&url, EXCLUDED),
                Err(why) => self.report.fail(&url, &why),
            }
            // A long robots.txt can take milliseconds for each address.
            tokio::task::yield_now().await;
        }
    }

    fn check_limit(&mut self) {
        if self.frontier.has_just_overflowed() {
            let order = if self.settings.discover { ", with help and policy pages first" } else { "" };
            self.report.fail(&self.scope.root, &format!("only {PAGES_MAX} pages are read{order}; add path prefixes"));
        }
    }

    async fn is_allowed(&mut self, url: &Url) -> Result<bool, String> {
        Ok(!self.settings.robots || self.fetcher.robots(url).await?.allows(url))
    }

    async fn visit(&mut self, first: &Url, mut etag: Option<&str>, role: Role) -> Visit {
        let mut url = first.clone();
        // An admin who enters a page wants it even if search engines must not list it. With discovery, a home page
        // stands for the website.
        let is_chosen = role == Role::Start && !(self.settings.discover && scope::is_home(first));
        for redirects in 0..=REDIRECTS_MAX {
            // A redirect can lead to another page, such as a login.
            let ignores_noindex = is_chosen && frontier::key(&url) == frontier::key(first);
            let reply = match self.is_allowed(&url).await {
                Ok(true) => self.fetcher.get(&url, etag.take(), ignores_noindex).await,
                Ok(false) => Reply::Done(Fetched::Gone(EXCLUDED.to_owned()), None),
                Err(why) => Reply::Done(Fetched::Failed(why), None),
            };
            match reply {
                Reply::Done(mut fetched, links) => {
                    // An ETag applies to one URL, and the target of a redirect can change.
                    if let Fetched::File(_, etag) = &mut fetched {
                        etag.take_if(|_| redirects > 0);
                    }
                    return Visit { url, fetched, links };
                }
                Reply::Redirect(target) => match self.follow(&url, &target, role) {
                    Ok(next) => url = next,
                    Err(fetched) => return Visit { url, fetched: *fetched, links: None },
                },
            }
        }
        Visit { url, fetched: Fetched::Unusable("it redirects too often".to_owned()), links: None }
    }

    /// Returns the address that follows a redirect, or the result if it is not followed.
    fn follow(&mut self, from: &Url, target: &str, role: Role) -> Result<Url, Box<Fetched>> {
        if role == Role::Start {
            self.scope.move_to(from, target);
        }
        let Some(next) = self.scope.resolve(from, target) else {
            return Err(Fetched::Unusable(format!("it redirects to {target}, which is another site")).into());
        };
        if !self.settings.discover {
            return Ok(next);
        }
        if role == Role::Page && !self.scope.is_in_folder(&next) {
            return Err(Fetched::Unusable("it redirects to a login, or out of the source's folder".to_owned()).into());
        }
        let is_new = self.frontier.mark_seen(&next) || frontier::key(&next) == frontier::key(from);
        if is_new || role == Role::Start { Ok(next) } else { Err(Fetched::Ignored.into()) }
    }
}
