//! The oracle of a team's simulated week. It compares what people did with what they received and what agents saw.
//! Invariant: it uses none of the product's code.

mod oracle;
mod person;
mod record;

pub use oracle::{Invariant, Oracle, Violation};
pub use record::{Automatic, Entry, Medium, Presence, Row, State, TicketEvent};

pub const MINUTE_MS: u64 = 60_000;
pub const HOUR_MS: u64 = 60 * MINUTE_MS;
pub const DAY_MS: u64 = 24 * HOUR_MS;
/// The site's target for every answer, and the time after which it warns.
pub const SLA_MS: u64 = 12 * HOUR_MS;
pub const SLA_WARNING_MS: u64 = 9 * HOUR_MS;
/// How long the site keeps messages, and the details of inactive customers.
pub const RETENTION_MS: u64 = 3 * DAY_MS;
/// A rule adds this label when a customer with a saved detail writes.
pub const KNOWN_LABEL: &str = "known";
