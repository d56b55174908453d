//! Loads the encoder from the data directory, and swaps it when an operator installs another one.
//! Invariant: a damaged encoder never stops the node or replaces a working one.

use super::Bots;
use encoder::Encoder;
use node_base::util::background::half_core_count;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::SystemTime;
use tokio::sync::Semaphore;
use utoipa::ToSchema;

/// The encoder of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EncoderStatus {
    /// The name of the loaded model. If null, the node's bots match by words only.
    pub name: Option<String>,
    /// Why the installed encoder cannot be loaded.
    pub error: Option<String>,
}

static STATUS: Mutex<EncoderStatus> = Mutex::new(EncoderStatus { name: None, error: None });

pub fn status() -> EncoderStatus {
    STATUS.lock().clone()
}

pub(super) struct Slot {
    loaded: Mutex<Option<Arc<Encoder>>>,
    /// The encoder's installation time, as of the last check.
    seen: Mutex<Option<SystemTime>>,
    /// Limits how many questions are encoded at the same time.
    pub turns: Semaphore,
}

impl Default for Slot {
    fn default() -> Slot {
        let turns = Semaphore::new(half_core_count());
        Slot { loaded: Mutex::default(), seen: Mutex::default(), turns }
    }
}

impl Slot {
    pub fn get(&self) -> Option<Arc<Encoder>> {
        self.loaded.lock().clone()
    }
}

impl Bots {
    pub(super) async fn reload_encoder(&self) {
        let Some(dir) = self.data_dir.as_ref().map(|dir| dir.join(encoder::cli::FOLDER)) else { return };
        let folder = dir.clone();
        let installed_at =
            move || std::fs::metadata(folder.join(encoder::MANIFEST)).and_then(|manifest| manifest.modified()).ok();
        let Ok(installed) = tokio::task::spawn_blocking(installed_at).await else { return };
        if std::mem::replace(&mut *self.encoder.seen.lock(), installed) == installed {
            return;
        }
        let load = move || installed.map(|_| Encoder::load(&dir).map_err(|error| error.to_string())).transpose();
        match self.compute(load).await.unwrap_or_else(|| Err("loading the model panicked".to_owned())) {
            Ok(loaded) => {
                let name = loaded.as_ref().map(|encoder| encoder.name().to_owned());
                tracing::info!(name, "the encoder has changed");
                *self.encoder.loaded.lock() = loaded.map(Arc::new);
                *STATUS.lock() = EncoderStatus { name, error: None };
            }
            Err(error) => {
                tracing::error!(
                    error,
                    "cannot load the encoder: install it again with `everdesk knowledge install-encoder`"
                );
                STATUS.lock().error = Some(error);
            }
        }
    }
}
