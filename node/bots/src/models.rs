//! Trains the models of a site's bots in the background, and caches them on this node's disk.
//! Invariant: a bot's old model answers until its new one is ready.

mod ranking;

pub use ranking::Search;

use super::{Bots, ModelState, Site};
use base64ct::{Base64, Encoding};
use bots::{KnowledgeBase, TrainingSet};
use chat::limits::BOT_MODEL_PIECE_BYTES_MAX;
use encoder::Encoder;
use matcher::{Embedder, Model, PassageVectors, Report, VectorCache};
use proto::model::resources::ItemKind;
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_128;

/// Training has two rounds, which run independently. The first builds everything that needs no encoder, including a
/// word-based model for each bot that has none, because the second can take minutes.
const WORDS_ROUND: usize = 0;
const ENCODER_ROUND: usize = 1;
const VECTORS_FILE: &str = "vectors";
const PASSAGES_FILE: &str = "passages";
/// A model is trained on at most this many characters of phrasings, which limits the memory of training.
const TRAINED_CHARS_MAX: usize = 5_000_000;
/// With more characters of phrasings, training takes more than a few seconds.
const SMALL_TRAINING_CHARS_MAX: usize = 200_000;

/// A model's state, and the model if it was just made or read.
type Built = (ModelState, Option<Model>);

/// The state of a bot's model on the responding node.
#[derive(Debug, Serialize, ToSchema)]
pub struct ModelStatus {
    /// `trained` on the bot's entries, or loaded from an uploaded `file`.
    source: &'static str,
    /// `ready`, `training`, `empty` or `failed`. During training, the previous model answers.
    state: &'static str,
    /// The number of entries that the model can answer with.
    entries: usize,
    /// Whether the model uses the encoder.
    encoder: bool,
    /// Whether there are too many phrasings to train on all. The last ones of each entry then match only as written.
    partial: bool,
    error: Option<String>,
}

/// What a site's models are made from. It does not hold the knowledge base, so that an outdated one is freed.
struct Plan {
    encoder: Option<Arc<Encoder>>,
    /// Each bot's name, and the hash of its model file.
    bots: Vec<(Option<String>, Option<String>)>,
    hash: u128,
}

fn hash_of(parts: &impl bincode::Encode) -> u128 {
    xxh3_128(&proto::codec::encode_bare(parts))
}

/// The hash of a model file, and the resources that store it.
pub fn model_chunks(file: &[u8]) -> (String, Vec<(String, Option<String>)>) {
    let hash = format!("{:032x}", xxh3_128(file));
    let piece = |(number, bytes)| (format!("{hash}/{number:04}"), Some(Base64::encode_string(bytes)));
    let pieces = file.chunks(BOT_MODEL_PIECE_BYTES_MAX / 4 * 3).enumerate().map(piece).collect();
    (hash, pieces)
}

impl Bots {
    fn plan(&self, site: &Site) -> Option<Plan> {
        let revision = site.base()?.revision;
        let encoder = self.encoder.get();
        let named = self.bots_of(site).into_iter().map(|bot| (Some(bot.name.clone()), bot.stored.model_file.clone()));
        let bots: Vec<_> = named.chain([(None, None)]).collect();
        let hash = hash_of(&(revision, encoder.as_ref().map(|encoder| encoder.hash()), &bots));
        Some(Plan { encoder, bots, hash })
    }

    fn model_dir(&self, site: &Site) -> Option<PathBuf> {
        Some(self.data_dir.as_ref()?.join("bots").join(site.id.to_string()))
    }

    /// Starts the rounds of training that are due and not running. Returns whether the models are up to date.
    pub(super) fn update_models(self: &Arc<Self>, site: &Arc<Site>) -> bool {
        let mut is_trained = true;
        for round in [WORDS_ROUND, ENCODER_ROUND] {
            let is_running = site.training[round].available_permits() == 0;
            let is_due = !is_running && self.due_plan(site, round).is_some();
            is_trained &= !is_running && !is_due;
            if !is_due {
                continue;
            }
            let (bots, site) = (self.clone(), site.clone());
            self.spawn(async move {
                let Ok(turn) = site.training[round].try_acquire() else { return };
                let Some(plan) = bots.due_plan(&site, round) else { return };
                // If the desk does not answer, the next check tries again.
                if bots.run_round(&site, plan, round).await.is_some() {
                    drop(turn);
                    bots.update_models(&site);
                }
            });
        }
        is_trained
    }

    /// Returns the current training plan if `round` is the earliest round that has not completed it yet.
    fn due_plan(&self, site: &Site, round: usize) -> Option<Plan> {
        let plans = site.models.borrow().plans;
        self.plan(site).filter(|plan| plans.iter().position(|done| *done != plan.hash) == Some(round))
    }

    async fn run_round(&self, site: &Site, plan: Plan, round: usize) -> Option<()> {
        let (dir, mut vectors) = (self.model_dir(site), None);
        for (bot, file) in &plan.bots {
            let base = site.base()?;
            let name = bot.clone();
            let set = self.compute(move || base.training_set(name.as_deref())).await?;
            let encoder = plan.encoder.clone().filter(|_| !set.classes.is_empty());
            let key_with = |encoder: Option<&Encoder>| {
                file.as_ref().map_or_else(|| hash_of(&(set.hash, encoder.map(Encoder::hash))), hash_of)
            };
            let (key, words_key) = (key_with(encoder.as_deref()), key_with(None));
            let has_model = site.model(bot.as_deref()).is_some_and(|old| old.classes > 0);
            let is_partial = file.is_none() && set.chars > TRAINED_CHARS_MAX;
            let (state, model) = match (self.known_model(site, key).await, file, encoder.zip(dir.clone())) {
                (Some(known), ..) => known,
                (None, Some(file), _) => self.download_model(site, file, key).await?,
                (None, None, Some(_)) if round == WORDS_ROUND && has_model => continue,
                (None, None, Some((encoder, dir))) if round == ENCODER_ROUND => {
                    if vectors.is_none() {
                        vectors =
                            self.compute(move || Arc::new(VectorCache::open(&dir.join(VECTORS_FILE), encoder))).await;
                    }
                    self.train(site, set, key, Some(vectors.clone()?)).await
                }
                (None, None, _) => self.train(site, set, words_key, None).await,
            };
            site.models.send_modify(|models| {
                models.by_bot.insert(bot.clone(), ModelState { is_partial, ..state });
                if let Some(model) = model {
                    models.keep(state.key, Arc::new(model));
                }
            });
        }
        if round == ENCODER_ROUND {
            let passages = Box::pin(self.encode_passages(site, plan.encoder.clone().zip(dir.clone()))).await;
            site.models.send_modify(|models| models.passages = passages);
        }
        site.models.send_modify(|models| {
            models.plans[round] = plan.hash;
            models.by_bot.retain(|name, _| round != WORDS_ROUND || plan.bots.iter().any(|(bot, _)| bot == name));
            models.evict();
        });
        let Some(dir) = dir.filter(|_| round == ENCODER_ROUND) else { return Some(()) };
        let mut keep: Vec<String> = site.models.borrow().by_bot.values().map(|state| file_name(state.key)).collect();
        if !site.base()?.entries.is_empty() {
            keep.extend([VECTORS_FILE, PASSAGES_FILE].map(str::to_owned));
        }
        self.compute(move || {
            if let Some(Err(error)) = vectors.map(|vectors| vectors.save()) {
                tracing::warn!(%error, "cannot cache the vectors of a knowledge base");
            }
            delete_others(&dir, &keep);
        })
        .await
    }

    /// The vectors of the site's passages, and the hash of what they were made from. Only new passages are encoded.
    async fn encode_passages(
        &self,
        site: &Site,
        encoder: Option<(Arc<Encoder>, PathBuf)>,
    ) -> Option<(u128, Arc<PassageVectors>)> {
        let ((encoder, dir), base) = encoder.zip(site.base())?;
        let encoder_hash = encoder.hash().to_owned();
        let read = move || {
            let texts = base.passage_texts();
            (hash_of(&(&texts, encoder_hash)), texts.iter().map(String::len).sum::<usize>(), texts)
        };
        let (key, bytes, texts) = self.compute(read).await.filter(|(_, _, texts)| !texts.is_empty())?;
        let known = site.models.borrow().passages.clone();
        if let Some(known) = known.filter(|(known, _)| *known == key) {
            return Some(known);
        }
        let turns = if bytes > SMALL_TRAINING_CHARS_MAX { &self.large_trainings } else { &self.trainings };
        let _turn = turns[ENCODER_ROUND].acquire().await;
        let encode = move || {
            let cache = VectorCache::open(&dir.join(PASSAGES_FILE), encoder);
            let vectors = PassageVectors::encode(&texts, &cache);
            if let Err(error) = cache.save() {
                tracing::warn!(%error, "cannot cache the vectors of a knowledge base");
            }
            vectors.inspect_err(|error| tracing::error!(%error, "passages are matched only by words")).ok()
        };
        Some((key, Arc::new(self.compute(encode).await??)))
    }

    /// The model with this key from memory or from the disk.
    async fn known_model(&self, site: &Site, key: u128) -> Option<Built> {
        if let Some(known) =
            site.models.borrow().by_bot.values().find(|state| state.key == key && state.error.is_none())
        {
            return Some((known.clone(), None));
        }
        let file = self.model_dir(site)?.join(file_name(key));
        let model = self.compute(move || read_model(&file)).await??;
        Some((ModelState::of(key, &model), Some(model)))
    }

    /// A bot's current model, which is read from the disk if it is not in memory.
    async fn load_model(&self, site: &Site, bot: Option<&str>) -> Option<Arc<Model>> {
        let current_key = || site.model(bot).filter(|state| state.classes > 0).map(|state| state.key);
        if let Some(model) = site.loaded_model(current_key()?) {
            return Some(model);
        }
        let turn = site.model_loading.clone().acquire_owned().await;
        let key = current_key()?;
        if let Some(model) = site.loaded_model(key) {
            return Some(model);
        }
        let file = self.model_dir(site)?.join(file_name(key));
        // The thread holds the turn, because it keeps running if the question is cancelled.
        let (model, _turn) = self.compute(move || (read_model(&file).map(Arc::new), turn)).await?;
        site.models.send_modify(|models| match &model {
            Some(model) => models.keep(key, model.clone()),
            None => models.forget(key),
        });
        model
    }

    async fn train(&self, site: &Site, set: TrainingSet, key: u128, vectors: Option<Arc<VectorCache>>) -> Built {
        if set.classes.is_empty() {
            return (ModelState { key, ..ModelState::default() }, None);
        }
        let turns = if set.chars > SMALL_TRAINING_CHARS_MAX { &self.large_trainings } else { &self.trainings };
        let _turn = turns[usize::from(vectors.is_some())].acquire().await;
        let train = move || {
            let embed = vectors.as_deref().map(|vectors| vectors as &dyn Embedder);
            Model::train_within(&set.classes, embed, TRAINED_CHARS_MAX).map_err(|error| error.to_string())
        };
        self.build_model(site, key, train).await
    }

    async fn download_model(&self, site: &Site, file: &str, key: u128) -> Option<Built> {
        let mut pieces = self.resources(site.id, ItemKind::BotModel).await?;
        pieces.retain(|piece| piece.name.starts_with(file));
        pieces.sort_by(|one, other| one.name.cmp(&other.name));
        let read = move || {
            let bytes: Vec<u8> =
                pieces.iter().flat_map(|piece| Base64::decode_vec(&piece.text).unwrap_or_default()).collect();
            Model::from_bytes(&bytes).map_err(|error| format!("{error}: upload the model file again"))
        };
        Some(self.build_model(site, key, read).await)
    }

    /// Makes a model in the background, and saves it. A file that was not fully written fails its checksum and is made
    /// again.
    async fn build_model(
        &self,
        site: &Site,
        key: u128,
        make: impl FnOnce() -> Result<Model, String> + Send + 'static,
    ) -> Built {
        let dir = self.model_dir(site);
        let built = self.compute(move || {
            let model = make()?;
            let save = |dir: &PathBuf| {
                std::fs::create_dir_all(dir).and_then(|()| at_rest::write(&dir.join(file_name(key)), &model.to_bytes()))
            };
            if let Some(Err(error)) = dir.as_ref().map(save) {
                tracing::warn!(%error, "cannot cache a bot's model");
            }
            Ok(model)
        });
        match built.await.unwrap_or_else(|| Err("training panicked".to_owned())) {
            Ok(model) => (ModelState::of(key, &model), Some(model)),
            Err(error) => {
                tracing::error!(site = %site.id, error, "a bot has no model, so it hands off every question");
                (ModelState { key, error: Some(error), ..ModelState::default() }, None)
            }
        }
    }

    /// Waits up to `within` until the site's models match its knowledge base and bots.
    pub async fn wait_for_training(self: &Arc<Self>, site: &Arc<Site>, within: Duration) {
        self.update_models(site);
        let Some(hash) = self.plan(site).map(|plan| plan.hash) else { return };
        let mut models = site.models.subscribe();
        let _ = tokio::time::timeout(within, async { drop(models.wait_for(|models| models.plans == [hash; 2]).await) })
            .await;
    }

    /// A bot's model. If the bot has never had one on this node, waits until it is made.
    pub async fn model_of(self: &Arc<Self>, site: &Arc<Site>, bot: Option<&str>) -> ModelState {
        let mut models = site.models.subscribe();
        loop {
            if let Some(state) = site.model(bot) {
                return state;
            }
            self.update_models(site);
            let _ = models.changed().await;
        }
    }

    pub fn model_status(&self, site: &Site, bot: &super::settings::Bot) -> ModelStatus {
        let is_current = self.plan(site).is_some_and(|plan| site.models.borrow().plans == [plan.hash; 2]);
        let ModelState { key, classes, encoder_hash, is_partial, error } =
            site.model(Some(&bot.name)).unwrap_or_default();
        let state = match () {
            () if !is_current => "training",
            () if error.is_some() => "failed",
            () if classes == 0 => "empty",
            () => "ready",
        };
        let base = site.base().unwrap_or_default();
        let is_usable = |name: &&String| base.answer(name, Some(&bot.name)).is_some();
        ModelStatus {
            source: if bot.stored.model_file.is_some() { "file" } else { "trained" },
            state,
            entries: site.loaded_model(key).map_or(classes, |model| model.classes().iter().filter(is_usable).count()),
            encoder: self.encoder_for(encoder_hash.as_deref()).is_some(),
            partial: is_partial,
            error,
        }
    }

    fn encoder_for(&self, hash: Option<&str>) -> Option<Arc<Encoder>> {
        self.encoder.get().filter(|encoder| hash == Some(encoder.hash()))
    }

    /// Cross-validates a bot's entries on the calling thread, which takes seconds.
    /// # Errors
    /// Why the entries cannot be trained on.
    pub fn evaluate(&self, site: &Site, base: &KnowledgeBase, bot: &str) -> Result<Report, matcher::Error> {
        let vectors = self.encoder.get().zip(self.model_dir(site));
        let vectors = vectors.map(|(encoder, dir)| VectorCache::open(&dir.join(VECTORS_FILE), encoder));
        let classes = matcher::first_phrasings(&base.training_set(Some(bot)).classes, TRAINED_CHARS_MAX);
        let answers: Vec<&str> = classes.iter().map(|class| base.entries[&class.name].answer.as_str()).collect();
        matcher::cross_validate(&classes, &answers, vectors.as_ref().map(|vectors| vectors as &dyn Embedder))
    }
}

impl Site {
    pub(super) fn model(&self, bot: Option<&str>) -> Option<ModelState> {
        self.models.borrow().by_bot.get(&bot.map(str::to_owned)).cloned()
    }

    fn loaded_model(&self, key: u128) -> Option<Arc<Model>> {
        let mut model = None;
        self.models.send_if_modified(|models| {
            model = models.get(key);
            false
        });
        model
    }
}

fn read_model(file: &Path) -> Option<Model> {
    Model::from_bytes(&at_rest::read(file).ok()?).ok()
}

fn file_name(key: u128) -> String {
    format!("{key:032x}.model")
}

fn delete_others(dir: &Path, keep: &[String]) {
    for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
        if !keep.iter().any(|name| entry.file_name() == name.as_str()) {
            // The next training tries again.
            let _ = std::fs::remove_file(entry.path());
        }
    }
}
