//! Carries the socket protocol over a WebSocket, or over plain HTTP requests where WebSockets are blocked.

mod heartbeat;
pub mod http;
mod negotiation;
pub mod websocket;
