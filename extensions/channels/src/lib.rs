//! Connects conversations to messaging platforms, with one module for each platform.
//! Invariant: a message that a platform delivers again is stored once.

mod account;
mod platform;
pub mod platforms;

mod admission;
/// From a platform to a conversation.
pub mod inbound;
/// From a conversation to a platform.
pub mod outbound;

mod client;
pub mod email;
#[doc(hidden)]
pub mod fuzzing;
#[doc(hidden)]
pub mod testing;
mod wire;

pub use account::{Account, Settings};
pub use admission::LeftOut;
pub use client::{Client, TokenCache};
pub use inbound::{Content, Inbound, InboundEvent, Media, Page, Rejected, Sender};
pub use outbound::{Body, OutboundFile, Part, Reference};
pub use platform::{Call, Failure, Field, Platform, Spec, TextUnit, Token};
