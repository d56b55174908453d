//! Tests with real processes. They are one binary, because linking RocksDB takes long.
//! Invariant: after each fault all checks in `oracle` pass, and every process has ended.

mod config_file;
mod conversation;
mod first_start;
mod history;

mod kills;

mod planned;
mod zones;

mod presence;
mod socket_rights;

mod deposed;

mod certificates;
mod clients;
mod lost_pushes;
mod vanished;
mod without_websocket;

mod catch_up;
mod storage;

mod backups;

mod recover;

mod malformed;

mod figures;

mod limits;

mod https;
mod listeners;

mod deployed;

mod asks;

mod audit;

mod admin_api;
mod bots;
mod desk;
mod grpc;
mod moved;
mod operators;
mod path_spellings;
mod protobuf;
mod rest_api;

mod released;
