//! The operators' side of a node: the admin API over HTTP and gRPC, and alerts.

pub mod alerts;
pub mod api;
pub mod grpc;
