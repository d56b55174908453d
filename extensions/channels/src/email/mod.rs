//! Receives visitors' replies by email: [`read`] checks the header, and [`deliver`] verifies the reply address and stores the message.

mod charset;
mod delivery;
mod headers;
mod html_text;
mod mime;
mod reply;
pub mod reply_address;
mod reply_body;
mod reply_text;

pub use delivery::{Conversation, DEVICE, Stored, deliver};
pub use headers::{address, one_line};
pub use reply::{Received, Reply, Wrapping, fuzz, read};
pub use reply_text::SentText;
