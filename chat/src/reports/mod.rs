//! Counts what happens in each hour, and answers reports from those counts.

pub(crate) mod agent_time;
pub(crate) mod conversation_stats;
pub(crate) mod departures;
pub(crate) mod query;
pub(crate) mod rollup;
pub(crate) mod sla;
