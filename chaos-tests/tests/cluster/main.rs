//! Tests with real processes. They share one binary, because linking RocksDB is slow.
//! Invariant: after each fault, all checks in `oracle` pass, and every process has exited.

mod cluster_page;
mod config_file;
mod conversation;
mod first_start;

mod kills;

mod planned;
mod zones;

mod presence;
mod socket_rights;

mod deposed_leader;

mod certificates;
mod clients;
mod lost_pushes;
mod vanished;
mod without_websocket;

mod catch_up;
mod storage;
mod task_panics;

mod backups;

mod recover;

mod malformed;

mod dashboard_metrics;

mod limits;

mod handshake;
mod https;
mod listeners;

mod deployment;

mod oidc_provider;
mod passkeys;
mod requests;

mod audit;

mod admin_api;
mod bots;
mod desk;
mod grpc;
mod operators;
mod path_spellings;
mod protobuf;
mod rest_api;
mod session_moves;

mod released;
