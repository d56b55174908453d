//! Finds the first pages of a source: in the sitemap at its URL, in the website's sitemaps, or in the links of its page.

use super::client::Client;
use super::fetcher::Fetched;
use super::frontier::Rank;
use super::{Crawl, Mode, Role, Visit, scope};
use knowledge::{Content, PAGE_BYTES_MAX, PageLink, PageLinks, Parsed};
use std::collections::{BTreeSet, VecDeque};
use url::Url;

/// Maximum number of sitemaps per source, counting their index.
const SITEMAPS_MAX: usize = 50;
/// Maximum number of sitemaps that a preview with discovery requests.
const PREVIEW_SITEMAPS_MAX: usize = 4;

/// The sitemaps of a source.
#[derive(Default)]
struct Sitemaps {
    /// Those that are still to be read, and whether an index lists them. The others need not exist.
    queue: VecDeque<(Url, bool)>,
    /// Holds at most one more than the limit.
    seen: BTreeSet<Url>,
    requested: usize,
    /// The number of addresses that are on another host or too long.
    foreign: usize,
}

impl Sitemaps {
    fn add(&mut self, url: Url, is_listed: bool) {
        if self.seen.len() <= SITEMAPS_MAX && self.seen.insert(url.clone()) && self.seen.len() <= SITEMAPS_MAX {
            self.queue.push_back((url, is_listed));
        }
    }
}

impl<C: Client> Crawl<C> {
    /// Finds the pages to read first. `etag` is from the last run, if the source's URL was a page then.
    pub async fn list(&mut self, etag: Option<&str>) {
        let root = self.scope.root.clone();
        let discovers = self.settings.discover;
        let etag = etag.filter(|_| !discovers || scope::is_file(&root));
        let mut sitemaps = Sitemaps { seen: BTreeSet::from([root.clone()]), ..Sitemaps::default() };
        self.frontier.mark_seen(&root);
        let visit = self.visit(&root, etag, Role::Start).await;
        match visit.fetched {
            Fetched::File(Parsed { content: Content::Sitemap { addresses, is_index }, .. }, _) => {
                self.add_addresses(&mut sitemaps, addresses, is_index).await;
                self.read_sitemaps(&mut sitemaps).await;
            }
            Fetched::Failed(why) => return self.report.fail(&root, &why),
            // A folder can lack a page of its own.
            Fetched::Gone(_) if discovers && !scope::is_file(&root) => self.discover(visit, &mut sitemaps).await,
            _ if visit.links.is_some() => self.discover(visit, &mut sitemaps).await,
            Fetched::Gone(why) | Fetched::Unusable(why) => return self.report.fail(&root, &why),
            Fetched::Ignored => return self.report.fail(&root, "it is not a page, a sitemap or a document"),
            single => {
                if scope::is_home(&root) && !discovers {
                    let advice = "to read the whole website, turn on \"Find pages automatically\" (`discover`)";
                    self.report.warn(format!("only the home page was read; {advice}"));
                }
                self.frontier.push_first(root.clone());
                self.start = Some((root, single));
                return;
            }
        }
        match self.mode {
            Mode::Sitemaps { .. } if discovers => self.frontier.sort_by_depth(),
            Mode::Sitemaps { .. } => self.frontier.sort_by_address(),
            Mode::Single | Mode::Links => {}
        }
        self.start.iter().for_each(|(url, _)| self.frontier.push_first(url.clone()));
        self.check_listing(&sitemaps);
    }

    /// Looks for a sitemap that has pages in the folder of the start page. Without one, the crawl follows links.
    async fn discover(&mut self, start: Visit, sitemaps: &mut Sitemaps) {
        let links = start.links.unwrap_or_default();
        self.scope.limit_to_folder(&start.url, &links);
        let declared = self.fetcher.robots(&start.url).await.map(|robots| robots.sitemaps.clone());
        self.has_gap = declared.is_err() || !matches!(start.fetched, Fetched::File(..));
        let usual = [vec!["/sitemap.xml".to_owned()], vec![format!("{}sitemap.xml", self.scope.folder)]];
        for addresses in [declared.unwrap_or_default()].into_iter().chain(usual) {
            if self.frontier.total() == 0 {
                let urls = addresses.iter().filter_map(|address| self.scope.resolve(&start.url, address));
                urls.for_each(|url| sitemaps.add(url, false));
                self.read_sitemaps(sitemaps).await;
            }
        }
        if self.frontier.total() > 0 {
            // Shops often leave their policies out of the sitemap, and link to them in the footer.
            self.add_links(&start.url, &links, Rank::Help).await;
        } else {
            self.mode = Mode::Links;
            self.add_links(&start.url, &links, Rank::Catalog).await;
        }
        if self.frontier.total() == 0 {
            let link = |prefix: &String| PageLink { href: prefix.clone(), text: String::new() };
            let prefixes = PageLinks { base: "/".to_owned(), links: self.settings.prefixes.iter().map(link).collect() };
            self.add_links(&start.url, &prefixes, Rank::Catalog).await;
        }
        match start.fetched {
            Fetched::Gone(why) => self.report.skip(&start.url, &why),
            fetched if self.scope.has_prefix(&start.url) => {
                if self.frontier.total() == 0 && scope::is_home(&start.url) {
                    self.report.warn("only the home page was read, because no sitemap or link leads further".into());
                }
                self.start = Some((start.url, fetched));
            }
            _ => {}
        }
    }

    async fn read_sitemaps(&mut self, sitemaps: &mut Sitemaps) {
        let is_quick = self.is_preview && self.settings.discover;
        while !(is_quick && sitemaps.requested == PREVIEW_SITEMAPS_MAX || self.fetcher.has_given_up())
            && let Some((url, is_listed)) = sitemaps.queue.pop_front()
        {
            sitemaps.requested += 1;
            match self.visit(&url, None, Role::Sitemap).await.fetched {
                Fetched::File(Parsed { content: Content::Sitemap { addresses, is_index }, .. }, _) => {
                    self.add_addresses(sitemaps, addresses, is_index).await;
                }
                Fetched::Gone(why) | Fetched::Unusable(why) | Fetched::Failed(why) if is_listed => {
                    self.report.fail(&url, &why);
                }
                _ if is_listed => self.report.fail(&url, "the file is not a sitemap"),
                Fetched::Failed(why) if self.fetcher.has_given_up() => self.report.fail(&url, &why),
                Fetched::Unusable(why) | Fetched::Failed(why) => {
                    self.has_gap = true;
                    self.report.skip(&url, &why);
                }
                _ => {}
            }
        }
        self.mode = Mode::Sitemaps { has_unread: !sitemaps.queue.is_empty() };
    }

    async fn add_addresses(&mut self, sitemaps: &mut Sitemaps, addresses: Vec<String>, is_index: bool) {
        if !is_index {
            for address in addresses {
                sitemaps.foreign += usize::from(!self.add_listed(&address).await);
                tokio::task::coop::consume_budget().await;
            }
            return;
        }
        let mut urls: Vec<Url> = addresses.iter().filter_map(|it| self.scope.resolve(&self.scope.root, it)).collect();
        sitemaps.foreign += addresses.len() - urls.len();
        if self.settings.discover {
            urls.sort_by_cached_key(|url| Rank::of(url, ""));
        }
        urls.into_iter().for_each(|url| sitemaps.add(url, true));
    }

    fn check_listing(&mut self, sitemaps: &Sitemaps) {
        let Sitemaps { foreign, .. } = sitemaps;
        if *foreign > 0 {
            self.warn(format!(
                "skipped {foreign} addresses that are on another host or longer than {PAGE_BYTES_MAX} bytes"
            ));
        }
        self.check_limit();
        let is_empty = self.frontier.total() == 0 && sitemaps.queue.is_empty() && self.report.is_complete();
        let why = match self.mode {
            _ if sitemaps.seen.len() > SITEMAPS_MAX => {
                format!("only {SITEMAPS_MAX} sitemaps are read; enter the address of one of them")
            }
            _ if !is_empty => return,
            Mode::Links => "no page was found; check the address, the path prefixes and the warnings".to_owned(),
            _ if self.settings.robots => {
                "the sitemap lists no page on this host that matches the path prefixes and that robots.txt allows"
                    .into()
            }
            _ => "the sitemap lists no page on this host that matches the path prefixes".to_owned(),
        };
        self.report.fail(&self.scope.root, &why);
    }
}
