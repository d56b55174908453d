//! Tests of the cluster: starting, joining, failing and recovering nodes.

mod catch_up;
mod certificates;
mod cluster_page;
mod config_file;
mod dashboard_metrics;
mod deployment;
mod deposed_leader;
mod first_start;
mod kills;
pub mod listeners;
mod lost_pushes;
mod planned;
mod recover;
mod replacements;
mod storage;
mod task_panics;
mod vanished;
mod zones;
