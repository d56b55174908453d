//! The interfaces for operators: the admin API over HTTP and gRPC, and alerts.

pub mod alerts;
pub mod api;
pub mod grpc;
