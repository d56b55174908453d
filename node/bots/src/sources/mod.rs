//! Keeps the knowledge base up to date with websites and documents.
//! Invariant: only the leader of a site's desk runs its sources, and a new leader repeats an unfinished run.

mod crawl;
pub mod deletions;
mod page_states;
mod run;

pub use crawl::fuzzing;

pub use crawl::{Crawl, Read};

use super::Bots;
use cluster::shard::now_ms;
use knowledge::Visibility;
use node_base::isolation;
use node_base::supervisor::{next_turn, supervise};
use proto::ids::{Epoch, SiteId};
use proto::log::command::Target;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio_util::sync::{CancellationToken, DropGuard};
use url::Url;
use utoipa::ToSchema;

/// How often a node checks for new leaderships and changed sources.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a source waits if its desk does not respond.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const PREFIXES_MAX: usize = 20;
const REFRESH_H_MAX: u32 = 720;
const HOUR_MS: u64 = 3_600_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SourceSettings {
    /// The address of a website, a sitemap, a page, or a PDF or Word file. Without a scheme, `https` is assumed.
    #[schema(example = "https://shop.example/sitemap.xml")]
    pub url: String,
    /// Reads only the listed or discovered pages whose path starts with one of these. If empty, reads all.
    #[schema(max_items = 20, example = json!(["/help/"]))]
    pub prefixes: Vec<String>,
    /// The hours between two runs. Default: 24.
    #[schema(minimum = 1, maximum = 720)]
    pub refresh_h: u32,
    /// Whether a heading that is not a question becomes a phrasing. Default: true.
    pub headings: bool,
    /// Whether the source is read. Default: true.
    pub on: bool,
    /// The visibility of new entries. Changing it changes the source's entries. Omitted while it is `bots`.
    #[serde(skip_serializing_if = "Visibility::is_default")]
    pub visibility: Visibility,
    /// Whether a page's address stands for all pages in its folder, which are found by the website's sitemap or links.
    /// A new source starts with true. Omitted while it is false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub discover: bool,
    /// Whether the pages that the website's `robots.txt` disallows are skipped. A new source starts with true. Omitted
    /// while it is false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub robots: bool,
}

/// A source as the meta group stores it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Source {
    pub settings: SourceSettings,
    /// Identifies the request that saved the source. Each request starts a run that reads all pages again.
    pub request: u64,
    /// Whether that run may turn off most entries.
    pub accepts_removals: bool,
}

/// The progress or result of a source's latest run.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct SourceRun {
    pub started_ms: u64,
    /// Null while the run is in progress.
    pub finished_ms: Option<u64>,
    /// The number of pages to read. It grows while links are followed.
    pub pages: usize,
    pub pages_read: usize,
    pub added: usize,
    pub changed: usize,
    pub turned_off: usize,
    /// The number of missing entries, if they are more than half. Then nothing was changed.
    pub removals_held: usize,
    /// Why pages could not be read. The entries of those pages stay as they are.
    pub errors: Vec<String>,
    /// What was skipped or shortened, and which edits were kept.
    pub warnings: Vec<String>,
}

/// A run as the site's desk stores it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct StoredRun {
    pub run: SourceRun,
    /// The `request` of the last run that finished.
    pub served: u64,
}

impl Default for SourceSettings {
    fn default() -> Self {
        Self {
            url: String::new(),
            prefixes: Vec::new(),
            refresh_h: 24,
            headings: true,
            on: true,
            visibility: Visibility::Bots,
            discover: false,
            robots: false,
        }
    }
}

impl SourceSettings {
    /// The settings of a new source. `default` fills in what stored ones omit.
    pub fn initial() -> SourceSettings {
        SourceSettings { discover: true, robots: true, ..SourceSettings::default() }
    }

    /// Trims the URL, and adds `https://` if it starts with a host name.
    pub fn complete_url(&mut self) {
        let url = self.url.trim();
        let host = url.split(['/', '?', '#', ':']).next().unwrap_or_default();
        let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-');
        let is_host = host.contains('.') && host.split('.').all(is_label) || host == "localhost";
        let is_bare = is_host && !url[host.len()..].starts_with("://");
        self.url = if is_bare { format!("https://{url}") } else { url.to_owned() };
    }

    /// Checks the limits, and returns the parsed URL. The error is a message for the user.
    pub fn validate(&self) -> Result<Url, String> {
        let bytes_max = knowledge::PAGE_BYTES_MAX;
        let is_prefix = |it: &String| (1..=bytes_max).contains(&it.len()) && !it.contains(char::is_control);
        if self.prefixes.len() > PREFIXES_MAX || !self.prefixes.iter().all(is_prefix) {
            return Err(format!("prefixes must be at most {PREFIXES_MAX} paths of 1 to {bytes_max} bytes"));
        }
        if !(1..=REFRESH_H_MAX).contains(&self.refresh_h) {
            return Err(format!("refresh_h must be 1 to {REFRESH_H_MAX}"));
        }
        Url::parse(&self.url).ok().filter(|url| url.as_str().len() <= bytes_max).ok_or_else(|| {
            format!("url must be a web address of at most {bytes_max} bytes, such as https://shop.example")
        })
    }
}

impl Source {
    /// When the next run is due, in milliseconds since 1970. A run that read no page is repeated after an hour.
    pub fn due_ms(&self, last: &StoredRun) -> u64 {
        let has_failed = last.run.pages_read == 0 && !last.run.errors.is_empty();
        let hours = if has_failed { 1 } else { u64::from(self.settings.refresh_h) };
        last.run.finished_ms.filter(|_| last.served == self.request).map_or(0, |at| at.saturating_add(hours * HOUR_MS))
    }
}

impl Bots {
    /// The latest runs of a site's sources, by name. `None`: the site's desk has no leader.
    pub async fn source_runs(&self, site: SiteId) -> Option<BTreeMap<String, StoredRun>> {
        Some(node_services::resources::parse(self.resources(site, ItemKind::SourceRun).await?).into_iter().collect())
    }
}

/// Runs one task for each source whose desk this node leads. A change of the source or the leader cancels it.
pub(super) async fn watch(bots: Weak<Bots>) {
    let mut running = BTreeMap::<(ConnectorKey, String, Epoch), DropGuard>::new();
    while let Some(bots) = next_turn(&bots, CHECK_INTERVAL).await {
        let Some(node) = bots.node() else { continue };
        let sources: Option<Vec<(ConnectorKey, String)>> = node.with_meta(|state| {
            let all = state.connectors.iter();
            let all = all.filter(|(key, _)| key.kind == ConnectorKind::Source && !state.is_closed(key.site));
            all.map(|(key, row)| (key.clone(), row.settings.clone())).collect()
        });
        let led = |(key, json): (ConnectorKey, String)| {
            let desk = node.router.shard_of(Target::Desk(key.site));
            Some((key, json, node.router.led().find(|shard| shard.id == desk)?.serving()?))
        };
        let wanted: Vec<_> =
            sources.into_iter().flatten().filter_map(led).filter(|_| !isolation::is_active()).collect();
        running.retain(|task, _| wanted.contains(task));
        for task in wanted {
            running.entry(task).or_insert_with_key(|(key, json, _)| {
                let token = CancellationToken::new();
                let guard = token.clone().drop_guard();
                if let Some(source) = serde_json::from_str::<Source>(json).ok().filter(|source| source.settings.on) {
                    let key = key.clone();
                    let work = supervise("crawl", Arc::downgrade(&bots), move |bots| {
                        follow(bots, key.clone(), source.clone())
                    });
                    bots.spawn(async move { _ = token.run_until_cancelled(work).await });
                }
                guard
            });
        }
    }
}

/// Runs a source whenever it is due.
async fn follow(bots: Weak<Bots>, key: ConnectorKey, source: Source) {
    while let Some(bots) = bots.upgrade() {
        let mut wait = RETRY_INTERVAL;
        if let Some(mut runs) = bots.source_runs(key.site).await {
            let last = runs.remove(&key.name).unwrap_or_default();
            match source.due_ms(&last).saturating_sub(now_ms()) {
                0 => {
                    let site = bots.site(key.site);
                    let _turn = site.source_runs.acquire().await;
                    Box::pin(run::run(&bots, &key, &source, last.served)).await;
                }
                left_ms => wait = Duration::from_millis(left_ms.min(HOUR_MS)),
            }
        }
        drop(bots);
        tokio::time::sleep(wait).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_address_gets_https() {
        let complete = |url: &str| {
            let mut settings = SourceSettings { url: url.into(), ..SourceSettings::default() };
            settings.complete_url();
            settings.url
        };
        for bare in ["shop.example", "shop.example:8443/help?from=http://a.example", "localhost:3000"] {
            assert_eq!(complete(&format!(" {bare} ")), format!("https://{bare}"));
        }
        for other in
            ["", "help", "/help.html", "../help", "{a.b}", "http://shop.example", "mailto:a@shop.example", "a.b://c"]
        {
            assert_eq!(complete(other), other);
        }
    }

    #[test]
    fn unfinished_and_newly_requested_runs_are_due_at_once() {
        let source = Source { settings: SourceSettings::default(), request: 7, accepts_removals: false };
        let due = |served, finished_ms, errors: &[String]| {
            let run = SourceRun { finished_ms, errors: errors.to_vec(), ..SourceRun::default() };
            source.due_ms(&StoredRun { run, served })
        };
        assert_eq!([due(7, None, &[]), due(6, Some(5), &[])], [0, 0]);
        assert_eq!([due(7, Some(5), &[]), due(7, Some(5), &["status 500".into()])], [5 + 24 * HOUR_MS, 5 + HOUR_MS]);
    }
}
