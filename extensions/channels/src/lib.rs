//! Connects conversations to messaging platforms, with one module for each platform.
//! Invariant: a message that a platform delivers again is stored once.

mod account;
mod platform;
pub mod platforms;

mod admission;
mod context;
/// The customer behind a conversation.
pub mod customer;
mod describe;
mod event;
pub mod files;
/// Whether a queued message is sent.
pub mod gate;
/// Messages that wait in their session.
pub mod held;
/// From a platform to a conversation.
pub mod inbound;
mod left_out;
mod message;
/// From a conversation to a platform.
pub mod outbound;
/// Rating requests.
pub mod rating;
mod recall;
mod review;
mod successor;
/// Approved messages with variables.
pub mod templates;
mod unsubscribed;
mod user_link;
pub mod window;

mod check;
/// WeChat's menu.
pub mod menu;
/// Customers' names.
pub mod names;
/// Automatic texts outside conversations.
pub mod welcome;

mod client;
pub mod email;
#[doc(hidden)]
pub mod fuzzing;
#[doc(hidden)]
pub mod testing;
mod wire;

pub use account::{Account, Settings};
pub use check::{Finding, Findings};
pub use client::{Client, TokenCache};
pub use inbound::{Content, Context, Inbound, InboundEvent, Media, Page, Rejected, Sender};
pub use left_out::{LeftOut, Reason};
pub use outbound::{Body, OutboundFile, Part, Reference};
pub use platform::{Call, Failure, Field, Platform, Spec, TextUnit, Token};
pub use unsubscribed::{stored_unsubscriptions, unsubscribed};
