//! One run of a source: reads all pages, merges their entries, and stores its progress.
//! Invariant: a run can stop after any write, and the next one completes it.

use super::crawl::{Crawl, Read};
use super::deletions::{follow_pages, record_name};
use super::page_states::{PageStates, Writes};
use super::{Source, SourceRun, StoredRun};
use crate::Bots;
use crate::entry_writes::to_items;
use cluster::shard::now_ms;
use knowledge::merge::{self, Missing, MostlyGone, Page};
use node_base::http::problem::Problem;
use node_sockets::calls::shards::done;
use proto::log::command::{Command, Target};
use proto::model::connector::ConnectorKey;
use proto::model::resources::ItemKind;
use proto::peer::ShardCall;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use url::Url;

/// A run stops after this many requests in a row have failed.
const FAILURES_MAX: usize = 10;
/// How often entries are merged if admins keep editing them meanwhile.
const MERGE_TRIES: usize = 3;

/// The number of requests in a row that have failed.
#[derive(Default)]
struct Failures(usize);

impl Failures {
    /// Returns whether the run must stop.
    fn add(&mut self, read: &Read) -> bool {
        self.0 = if matches!(read, Read::Failed) { self.0 + 1 } else { 0 };
        self.0 >= FAILURES_MAX
    }
}

struct Runner<'a> {
    bots: &'a Arc<Bots>,
    key: &'a ConnectorKey,
    source: &'a Source,
    crawl: Crawl,
    stored: StoredRun,
}

/// `served` is the request of the last run that finished. If the desk does not respond, the run stays unfinished.
pub(super) async fn run(bots: &Arc<Bots>, key: &ConnectorKey, source: &Source, served: u64) {
    let Ok(root) = source.settings.validate() else { return };
    let crawl = Crawl::new(bots.clone(), key.site, source.settings.clone(), root.clone());
    let stored = StoredRun { run: SourceRun { started_ms: now_ms(), ..SourceRun::default() }, served };
    let mut runner = Runner { bots, key, source, crawl, stored };
    match runner.refresh(&root).await {
        Err(problem) if problem.status == 503 => return,
        Err(problem) => runner.crawl.report.fail(&root, &problem.detail),
        Ok(()) => {}
    }
    (runner.stored.run.finished_ms, runner.stored.served) = (Some(now_ms()), source.request);
    if let Err(problem) = runner.report().await {
        tracing::warn!(site = %key.site, error = %problem.detail, "failed to store the result of a knowledge source");
    }
}

impl Runner<'_> {
    async fn refresh(&mut self, root: &Url) -> Result<(), Problem> {
        self.report().await?;
        let prefix = format!("{}/", self.key.name);
        let mut items = self.bots.resources(self.key.site, ItemKind::SourcePage).await.ok_or_else(no_leader)?;
        items.retain(|item| item.name.starts_with(&prefix));
        let stored = node_services::resources::parse(items).into_iter().collect();
        // The top bit invalidates the ETags from before format version 6, whose entries have no titles.
        let mut states = PageStates::new(&self.key.name, self.source.request ^ (1 << 63), stored);
        if self.source.settings.discover {
            self.crawl.known = self.known_pages().await?;
        }
        self.crawl.list(states.etag(root.as_str())).await;
        let pages = self.read(&mut states).await?;
        let missing = match self.crawl.report.is_complete() {
            false => Missing::Keep,
            true if self.source.accepts_removals && self.stored.served != self.source.request => Missing::TurnOffAll,
            true => Missing::TurnOffFew,
        };
        let (pages, mut tries) = (Arc::new(pages), 1);
        loop {
            match self.merge(pages.clone(), missing, &mut states).await {
                Err(problem) if problem.status == 409 && tries < MERGE_TRIES => tries += 1,
                result => break result?,
            }
        }
        if self.stored.run.removals_held > 0 {
            return Ok(());
        }
        self.store(states.after_merging(missing)).await
    }

    /// The pages from which the source has entries.
    async fn known_pages(&self) -> Result<BTreeSet<String>, Problem> {
        let base = self.bots.refresh(&self.bots.site(self.key.site)).await.ok_or_else(no_leader)?;
        let origins = base.entries.values().filter_map(|entry| entry.source.as_ref());
        Ok(origins.filter(|it| it.name == self.key.name && !it.gone).map(|it| it.page.clone()).collect())
    }

    async fn read(&mut self, states: &mut PageStates) -> Result<Vec<Page>, Problem> {
        let (mut pages, mut bytes, mut failures) = (Vec::new(), 0, Failures::default());
        while let Some(url) = self.crawl.next_page().await {
            self.stored.run.pages = self.crawl.pages();
            self.report().await?;
            let read = self.crawl.read(&url, states.etag(url.as_str())).await;
            let must_stop = failures.add(&read);
            self.stored.run.pages_read += usize::from(!matches!(read, Read::Failed));
            let Some(page) = states.add(url.as_str(), read) else { continue };
            bytes += page.entries.iter().flatten().map(|(name, entry)| size(name, entry)).sum::<usize>();
            if bytes > knowledge::FILE_BYTES_MAX {
                return Err(Problem::refused(
                    "the pages have more text than a knowledge base holds; add path prefixes",
                ));
            }
            pages.push(page);
            if must_stop {
                self.crawl.report.fail(&url, "stopped here, because the server keeps failing");
                break;
            }
        }
        Ok(pages)
    }

    async fn merge(&mut self, pages: Arc<Vec<Page>>, missing: Missing, states: &mut PageStates) -> Result<(), Problem> {
        self.check_source()?;
        let site = self.bots.site(self.key.site);
        let base = self.bots.refresh(&site).await.ok_or_else(no_leader)?;
        let records = self.bots.resources(self.key.site, ItemKind::SourcePage).await.ok_or_else(no_leader)?;
        let stored = base.clone();
        let name = self.key.name.clone();
        let visibility = self.source.settings.visibility;
        let plan = move || {
            let mut records: BTreeMap<String, String> =
                records.into_iter().map(|item| (item.name, item.text)).collect();
            let changed_records = follow_pages(&mut records, &stored.entries, &name, &pages);
            let is_deleted = |page: &str, key: u32| records.contains_key(&record_name(&name, page, key));
            merge::merge_pages(&stored.entries, &name, &pages, missing, is_deleted).map(|mut merged| {
                let mut entries = std::mem::take(&mut merged.entries);
                for (_, entry) in
                    entries.iter_mut().filter(|(name, entry)| !entry.agents_only && !stored.entries.contains_key(name))
                {
                    entry.set_visibility(visibility);
                }
                (to_items(&stored, entries.iter().map(|(name, entry)| (name, entry))), merged, changed_records)
            })
        };
        let plan = self.bots.compute(plan).await.ok_or_else(|| Problem::fault("the entries could not be merged"))?;
        match plan {
            Ok((items, merged, changed_records)) => {
                let items = items?;
                for (name, text) in changed_records {
                    self.put(ItemKind::SourcePage, &name, text).await?;
                }
                merged.pages_with_copies.iter().for_each(|address| states.forget_etag(address));
                self.store(states.before_merging(missing)).await?;
                self.bots.replace_entries(self.key.site, &base, items).await?;
                let run = &mut self.stored.run;
                (run.added, run.changed, run.turned_off) = (merged.added, merged.changed, merged.turned_off);
                merged.warnings.into_iter().for_each(|warning| self.crawl.warn(warning));
            }
            Err(MostlyGone { gone, total }) => {
                self.stored.run.removals_held = gone;
                self.crawl.warn(format!("nothing was changed, because {gone} of {total} entries are gone"));
            }
        }
        Ok(())
    }

    async fn store(&self, writes: Writes) -> Result<(), Problem> {
        for (name, state) in writes {
            let text = state.map(|state| serde_json::to_string(&state).expect("a state is plain data"));
            self.put(ItemKind::SourcePage, &name, text).await?;
        }
        Ok(())
    }

    async fn report(&mut self) -> Result<(), Problem> {
        self.stored.run.errors = self.crawl.report.errors();
        self.stored.run.warnings = self.crawl.report.warnings();
        self.put(ItemKind::SourceRun, &self.key.name, serde_json::to_string(&self.stored).ok()).await
    }

    async fn put(&self, kind: ItemKind, name: &str, text: Option<String>) -> Result<(), Problem> {
        self.check_source()?;
        let command = Command::PutResource { site: self.key.site, kind, name: name.to_owned(), text };
        done(self.bots.call(Target::Desk(self.key.site), ShardCall::Propose(command)).await).map(drop)
    }

    /// Stops a run between the removal of its source or site and its cancellation, so that it leaves nothing behind.
    fn check_source(&self) -> Result<(), Problem> {
        let node = self.bots.node().ok_or_else(no_leader)?;
        let exists = node.with_meta(|state| state.connectors.contains_key(self.key) && !state.is_closed(self.key.site));
        if exists == Some(true) { Ok(()) } else { Err(Problem::unavailable("the source was removed")) }
    }
}

/// The approximate size of an entry in memory, in bytes.
fn size(name: &str, entry: &knowledge::Entry) -> usize {
    let questions = entry.questions.iter().map(|question| size_of::<String>() + question.len());
    size_of::<knowledge::Entry>() + name.len() + entry.answer.len() + questions.sum::<usize>()
}

fn no_leader() -> Problem {
    Problem::unavailable("the site's shard has no leader right now")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_stops_at_the_tenth_failure_in_a_row() {
        let mut failures = Failures::default();
        for answered in [Read::Entries(Vec::new(), None), Read::Unchanged, Read::Gone, Read::Unusable] {
            assert!((0..9).all(|_| !failures.add(&Read::Failed)));
            assert!(!failures.add(&answered));
        }
        assert_eq!((1..=20).find(|_| failures.add(&Read::Failed)), Some(10));
    }
}
