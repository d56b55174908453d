//! A chat client for visitors and agents.
//! It keeps messages until a node has stored them, follows sessions, and connects to another node when one fails.
//! Invariant: every event of a session is delivered once, in seq order.
//! If a node breaks this order, the client reports it.

mod address;
mod command;
mod connector;
mod cursors;
mod driver;
pub mod encryption;
mod handle;
pub mod http;
mod http_link;
mod link;
mod outbox;
mod own_event;
mod proxy;
mod requests;
mod socket;

pub use connector::{Connector, InvalidCa};
pub use cursors::Violation;
pub use handle::{ChatClient, ClientError, Config, Item, PendingAck, ResumePoint, Stats, Via};
/// The types of events, requests and IDs, so that a program needs only this one dependency.
pub use proto;

/// The longest wait that a node can request from a client.
const WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(3600);

/// Clamps the wait that a node requests, so that a wrong number cannot overflow the clock.
fn clamp_retry_after(wait_ms: u64) -> std::time::Duration {
    std::time::Duration::from_millis(wait_ms).min(WAIT_MAX)
}

#[doc(hidden)]
pub use driver::fuzzing;

#[cfg(test)]
mod driver_tests;
#[cfg(test)]
mod tls_tests;

#[cfg(test)]
mod tests {
    #[test]
    fn the_readme_shows_the_examples() {
        for example in [include_str!("../examples/bot.rs"), include_str!("../examples/visitor.rs")] {
            let (_, code) = example.split_once("\n\n").unwrap();
            assert!(include_str!("../README.md").contains(code), "{code}");
        }
    }
}
