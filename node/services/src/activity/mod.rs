//! Holds this node's records of recent activity. Other nodes request them to answer operators and admins.
//! Invariant: everything here is in memory and bounded, and a restart clears it.

pub mod embedding_pages;
pub mod leader_history;
pub mod recent_metrics;

use crate::activity::embedding_pages::EmbeddingPages;
use crate::activity::leader_history::LeaderHistory;
use crate::activity::recent_metrics::RecentMetrics;
use crate::webhooks::DeliveryLog;
use std::sync::Arc;

#[derive(Default)]
pub struct RecentActivity {
    pub leaders: LeaderHistory,
    pub recent_metrics: RecentMetrics,
    pub embedding_pages: EmbeddingPages,
    pub deliveries: Arc<DeliveryLog>,
}
