//! Ranks a site's entries for a question, with this node's models and encoder.

use crate::{Bots, Site};
use bots::KnowledgeBase;
use matcher::{Embedder, Model, Ranker, Ranking, Scope};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// After waiting this long for the encoder, a question is matched by words only.
const ENCODER_WAIT_MAX: Duration = Duration::from_millis(100);

/// A question, and the entries among which to search.
pub struct Search<'a> {
    /// `None` for an agent, who gets the entries of all bots.
    pub bot: Option<&'a str>,
    /// Adds titles and passages to the ranking. `None` for a model file.
    pub base: Option<Arc<KnowledgeBase>>,
    pub text: &'a str,
    /// The encoder runs only if the confidence by words is lower.
    pub threshold: f32,
    /// See [`KnowledgeBase::pages_in_view`].
    pub pages: Vec<String>,
}

impl Bots {
    /// The encoder runs on a background thread.
    pub async fn rank(&self, site: &Site, Search { bot, base, text, threshold, pages }: Search<'_>) -> Ranking {
        // A knowledge base without phrasings has no model, but an LLM needs its passages.
        static EMPTY: LazyLock<Arc<Model>> =
            LazyLock::new(|| Arc::new(Model::train(&[], None).expect("no limit applies")));
        let model = self.load_model(site, bot).await.unwrap_or_else(|| EMPTY.clone());
        let vectors = site.models.borrow().passages.clone().map(|(_, vectors)| vectors).filter(|_| base.is_some());
        let encoder = self.encoder_for(model.encoder_hash());
        let encoder = encoder.or_else(|| self.encoder_for(vectors.as_ref().map(|vectors| vectors.encoder_hash())));
        let selected = base.as_ref().map(|base| base.selection(bot));
        let text = text.to_owned();
        let rank = move |embed: Option<&dyn Embedder>| {
            let scope = Scope { selected: selected.as_deref(), vectors: vectors.as_deref(), pages: &pages };
            Ranker { model: &model, index: base.as_ref().map(|base| &*base.index) }.rank_in(scope, &text, embed)
        };
        let by_words = rank(None);
        let Some(encoder) = encoder.filter(|_| by_words.needs_encoder(threshold)) else { return by_words.ranking };
        let Ok(_turn) = tokio::time::timeout(ENCODER_WAIT_MAX, self.encoder.turns.acquire()).await else {
            return by_words.ranking;
        };
        self.compute(move || rank(Some(&*encoder))).await.unwrap_or(by_words).ranking
    }
}
