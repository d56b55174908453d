//! Keeps hourly statistics, and computes reports from them.

pub(crate) mod agent_time;
pub(crate) mod conversation_stats;
pub(crate) mod departures;
pub(crate) mod drilldown;
pub(crate) mod openings;
pub(crate) mod query;
pub(crate) mod reopened;
pub(crate) mod responses;
pub(crate) mod rollup;
pub(crate) mod sla;
pub(crate) mod tenure;
