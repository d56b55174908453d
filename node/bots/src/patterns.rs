//! Compiles the regular expressions of bots, within a memory budget for each site.
//! Invariant: beyond its budget, a site has the compiled patterns of at most one bot, for one question.

use super::settings::{Bot, EntityPattern};
use super::{Bots, Site};
use knowledge::Pattern;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The memory for the compiled patterns that a site keeps. A usual pattern takes 10 to 100 KiB.
const KEPT_BYTES_MAX: usize = 64 << 20;

pub(super) struct PatternBudget {
    /// One permit for each byte.
    bytes: Arc<Semaphore>,
    /// The turn to compile, and to use patterns that do not fit.
    turn: Arc<Semaphore>,
}

#[derive(Default)]
pub(super) struct CompiledPatterns {
    pub all: Vec<Pattern>,
    /// Their share of the budget, or else the turn.
    _permit: Option<OwnedSemaphorePermit>,
}

impl Default for PatternBudget {
    fn default() -> PatternBudget {
        PatternBudget { bytes: Arc::new(Semaphore::new(KEPT_BYTES_MAX)), turn: Arc::new(Semaphore::new(1)) }
    }
}

impl Bots {
    /// # Errors
    /// A pattern is invalid. The text gives the reason.
    pub async fn check_patterns(&self, site: &Site, patterns: Vec<EntityPattern>) -> Result<(), String> {
        let turn = site.patterns.turn.clone().acquire_owned().await;
        let check = move || {
            let _turn = turn;
            patterns.iter().try_for_each(|pattern| compile(pattern).map(drop))
        };
        self.compute(check).await.unwrap_or_else(|| Err("the patterns could not be compiled".to_owned()))
    }

    /// A bot's patterns. Those that do not fit in the budget are compiled again for each question.
    pub(super) async fn patterns_of(&self, site: &Site, bot: &Bot) -> Arc<CompiledPatterns> {
        if bot.patterns.get().is_some() || bot.settings().patterns.is_empty() {
            return bot.patterns.get_or_init(Arc::default).clone();
        }
        let turn = site.patterns.turn.clone().acquire_owned().await.ok();
        if let Some(kept) = bot.patterns.get() {
            return kept.clone();
        }
        let sources = bot.settings().patterns.clone();
        let site_id = site.id;
        // The thread holds the turn, because it keeps running if the question is cancelled.
        let compile_all = move || {
            let skip = |error: &String| tracing::warn!(site = %site_id, error, "a bot's pattern is skipped");
            let all = sources.iter().filter_map(|source| compile(source).inspect_err(skip).ok()).collect();
            CompiledPatterns { all, _permit: turn }
        };
        let Some(compiled) = self.compute(compile_all).await else { return Arc::default() };
        let bytes = u32::try_from(compiled.all.iter().map(Pattern::memory_bytes).sum::<usize>()).unwrap_or(u32::MAX);
        let Ok(share) = site.patterns.bytes.clone().try_acquire_many_owned(bytes) else { return Arc::new(compiled) };
        bot.patterns.get_or_init(|| Arc::new(CompiledPatterns { all: compiled.all, _permit: Some(share) })).clone()
    }
}

fn compile(pattern: &EntityPattern) -> Result<Pattern, String> {
    Pattern::new(&pattern.attribute, &pattern.regex)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::SiteId;
    use serde_json::json;

    #[tokio::test]
    async fn patterns_beyond_the_budget_work_but_are_not_kept() {
        let bots = Bots::new(None, Arc::default());
        let patterns = vec![json!({ "attribute": "code", "regex": r"\w{70}" }); 12];
        let json = json!({ "settings": { "patterns": patterns } }).to_string();
        let [first, second, of_other_site] = ["a", "b", "c"].map(|name| Bot::parse(name, &json).unwrap());
        let is_kept = async |site: u32, bot: &Bot| {
            let compiled = bots.patterns_of(&bots.site(SiteId(site)), bot).await;
            assert_eq!(knowledge::detect::entities(&"x".repeat(70), &compiled.all)[0].0, "code");
            bot.patterns.get().is_some()
        };
        assert!(is_kept(1, &first).await);
        assert!(!is_kept(1, &second).await);
        assert!(is_kept(2, &of_other_site).await);
        drop(first);
        assert!(is_kept(1, &second).await);
    }
}
