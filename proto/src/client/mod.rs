//! The client protocol v1: its frames in JSON and Protobuf, their limits and their error codes.
//! Invariant: every frame that `parse` returns is within all limits.

pub mod acts;
pub mod attachment;
mod check;
pub mod code;
pub mod encode;
pub mod event;
mod format;
pub mod http;
pub mod inbox;
pub mod limits;
pub mod parse;
pub mod party;
pub mod protobuf;
mod reader;
pub mod reply;
pub mod request;
mod scan;
mod sla;
mod visit;

pub use crate::model::action::Act;
pub use crate::model::desk::SeatState;
pub use acts::Content;
pub use attachment::Attachment;
pub use code::{CloseCode, ErrorCode};
pub use event::{Bot, EVENT_KINDS, Event, EventKind};
pub use format::{Encoded, Format};
pub use inbox::{Inbox, InboxLine, InboxWatch};
pub use parse::{FrameError, parse};
pub use party::{Party, SessionHead, SessionSeq};
pub use reply::{
    Ack, CursorState, Drain, ErrorInfo, HistoryPage, Mention, Offered, Place, Pong, Presence, Queue, Reply, Seat,
    ServerFrame, TriggerWaits, Triggers, TypingNotice, Waiting, Welcome,
};
pub use request::{
    About, ClientFrame, Close, Cursor, Dismiss, Handoff, Hello, History, HistoryFrom, Offer, PageSeen, Ping,
    QueueQuery, Send, SetSeatState, Take, Transfer, TransferTo, Trigger, Typing, Verb, Visit, Watch,
};
pub use sla::{SlaClock, SlaCounts, SlaState, SlaTarget};

#[cfg(test)]
mod golden_tests;
#[cfg(test)]
mod parse_tests;
#[cfg(test)]
mod round_trip_tests;
