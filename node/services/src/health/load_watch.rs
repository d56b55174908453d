//! Measures the load once a second, and applies the level and the settings to this node.

use crate::app::App;
use crate::health::{memory, peer_watch};
use actix_web::web::{self, Data};
use node_base::settings::number;
use node_base::shedding::level::{Level, Sample};
use node_base::shedding::{message_size, set_level, settings, worker_wait};
use parking_lot::Mutex;
use std::time::Duration;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

static LAST_SAMPLE: Mutex<Sample> = Mutex::new(Sample { latency_ms: 0, memory_percent: 0 });

pub fn last_sample() -> Sample {
    *LAST_SAMPLE.lock()
}

/// Runs until the process ends. `flag` is the value of `--load-shedding`.
pub async fn watch(app: Data<App>, flag: String) {
    let (node, mut measured) = (&app.cluster, Level::default());
    loop {
        let memory_percent = web::block(memory::used_percent).await.unwrap_or(0);
        let sample = Sample::new(node.take_commit_latency(), peer_watch::round_trip(), memory_percent);
        let sample = sample.with_worker_wait(worker_wait::take());
        *LAST_SAMPLE.lock() = sample;
        metrics::gauge!("chat_load_latency_seconds").set(sample.latency_ms as f64 / 1e3);
        metrics::gauge!("chat_load_memory_ratio").set(memory_percent as f64 / 100.0);
        measured.add(sample, &settings::thresholds(node));
        let pinned = settings::pinned_level(node, &flag);
        node.set_batch_delay_max(Duration::from_millis(number(node, settings::BATCH_DELAY)));
        message_size::set_limit(number(node, settings::MESSAGE_BYTES) as usize);
        set_level(pinned.unwrap_or(measured.current()), pinned.is_some());
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }
}
