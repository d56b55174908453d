//! Handles one client connection: the hello, the requests after it, and the frames that are written back.
//! Invariant: each event of a session is written to a socket at most once, in order of seq and without gaps.

mod client_view;
mod deferred_tickets;
mod delivery;
pub mod frame_limit;
pub mod http_connection;
pub mod page_url;
mod page_visit;
mod read_marks;
pub mod requests;
mod watch;
mod way_in;

mod hello;
mod sent;
pub mod socket;
#[cfg(test)]
mod socket_tests;

pub use client_view::{client_event, client_party, with_names};
pub use delivery::{FlushResult, Subscription, WAITING_BYTES_MAX};
pub use hello::OriginCheck;
pub use http_connection::{HttpConnections, ReceiveOutcome};
pub use page_visit::{ViewedPage, VisitHistory};
pub use requests::take;
pub use sent::event_body;
pub use socket::{Socket, Who, error_of};
pub(crate) use watch::stop_watching;
pub use way_in::WayIn;
