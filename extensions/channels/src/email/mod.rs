//! Receives visitors' replies by email: [`read`] checks the header, and [`deliver`] verifies the reply address and
//! stores the message.
//! It is also the `email` channel: [`accept`] stores an email to a [`Mailbox`], and a [`Batch`] of replies becomes an
//! email.

mod answered;
mod attached;
mod authentication;
mod author;
pub mod backlog;
mod body_reference;
mod bounce;
mod chat_bounce;
mod closed_threads;
mod comparison;
mod contact;
mod context;
mod delivery;
mod echo;
mod envelope;
mod erased_recipients;
mod filtered;
pub mod fuzzing;
mod headers;
mod html_text;
mod identity;
mod incoming;
mod inline_images;
mod intake;
mod mailbox;
mod mime;
mod mime_parameters;
mod move_email;
mod new_customer;
pub mod oauth;
mod outgoing;
mod outgoing_files;
mod own_links;
mod password_links;
mod placement;
pub mod probe;
mod quote;
mod reply;
pub mod reply_address;
mod reply_body;
mod reply_text;
mod report;
mod rtf;
pub mod safe_html;
#[cfg(test)]
pub(crate) mod shard_host;
mod signature;
mod smime;
mod thread;
mod ticket;
mod tnef;
mod wrapped_credentials;

pub use answered::{Answered, late_recipients};
pub use author::{linked_addresses, refresh_linked};
pub use chat_bounce::ChatBounce;
pub use delivery::{Conversation, DEVICE, Stored, check_answer, deliver, link_ticket, note_automatic};
pub use echo::{accept_sent, own_id};
pub use erased_recipients::{erased_address_id, is_erased_since, take_erased};
pub use headers::{address, one_line, subject_line};
pub use incoming::Incoming;
pub use intake::{Arrival, accept};
pub use mailbox::{MailServer, Mailbox};
pub use move_email::{FileSource, move_email};
pub use new_customer::change_customer;
pub use outgoing::Batch;
pub use own_links::OPEN_CHAT_PARAMETER;
pub use placement::{email_pin, erased_thread_ids, import_pin, mark_as_side, message_pin, start_thread};
pub use reply::{Received, Reply, Wrapping, extract_raw_email, fuzz, read};
pub use reply_text::SentText;
pub use thread::without_prefixes;
pub use ticket::{Submission, TicketIntake};
