//! Tests of the APIs and transports as a whole, apart from any one feature.

mod admin_api;
mod clients;
mod common_inputs;
mod grpc;
mod guides;
mod injection;
mod path_spellings;
mod protobuf;
mod stream;
mod updates;
mod without_websocket;
