//! The limits of the client protocol.
//! Invariant: every limit has its unit in its name.

use std::time::Duration;

/// The WebSocket subprotocol for JSON frames. Every release supports it.
pub const SUBPROTOCOL: &str = "everdesk.v1.json";
/// The WebSocket subprotocol for Protobuf frames.
pub const SUBPROTOCOL_PROTOBUF: &str = "everdesk.v1.protobuf";
/// The WebSocket subprotocol with which the client's first frame chooses the format.
pub const SUBPROTOCOL_DETECT: &str = "everdesk.v1";
/// The largest frame from a client, in bytes. A longer one is answered with `frame_too_large`, and closes the socket.
pub const FRAME_BYTES_MAX: usize = 64 * 1024;
/// The text of one message, in bytes of UTF-8 after unescaping.
pub const TEXT_BYTES_MAX: usize = 16 * 1024;
/// A client's own id of one send, in bytes of UTF-8.
pub const CID_BYTES_MAX: usize = 64;
/// The name of a device, in bytes of UTF-8.
pub const DEVICE_BYTES_MAX: usize = 64;
/// A bearer token, in bytes.
pub const TOKEN_BYTES_MAX: usize = 256;
/// Sessions in the `resume` list of one hello. Even the list with the longest numbers fits in a frame.
pub const RESUME_SESSIONS_MAX: usize = 500;
/// Sessions in the `heads` list of one ping.
pub const HEADS_MAX: usize = 500;
/// Events in one history page.
pub const HISTORY_LIMIT_MAX: u64 = 200;
/// Events in one history page when the client sets no limit.
pub const HISTORY_LIMIT_DEFAULT: u64 = 50;
/// Encoded events in one history page, in bytes.
/// The page ends before it gets larger, but always has at least one event.
pub const HISTORY_BYTES_MAX: usize = 256 * 1024;
/// Files of one message.
pub const ATTACHMENTS_PER_MESSAGE_MAX: usize = 8;
/// One file, in bytes.
pub const ATTACHMENT_BYTES_MAX: usize = 10 << 20;
/// The name of a file, in bytes of UTF-8.
pub const ATTACHMENT_NAME_BYTES_MAX: usize = 255;
/// Choices of one question.
pub const CHOICES_MAX: usize = 6;
/// The text of one choice, in bytes of UTF-8.
pub const CHOICE_BYTES_MAX: usize = 200;
/// Agents that one note mentions.
pub const MENTIONS_MAX: usize = 16;
/// A reaction, in bytes of UTF-8.
pub const EMOJI_BYTES_MAX: usize = 64;
/// A label, in bytes of UTF-8.
pub const LABEL_BYTES_MAX: usize = 64;
/// The best rating of a conversation.
pub const SCORE_MAX: u8 = 5;
/// The comment with a rating, in bytes of UTF-8.
pub const COMMENT_BYTES_MAX: usize = 2_000;
/// The name of an attribute, in bytes of UTF-8.
pub const ATTRIBUTE_NAME_BYTES_MAX: usize = 64;
/// The value of an attribute, in bytes of UTF-8.
pub const ATTRIBUTE_BYTES_MAX: usize = 256;
/// The text that a visitor is typing, in bytes of UTF-8.
pub const DRAFT_BYTES_MAX: usize = 1024;
/// The reason for closing a conversation, in bytes of UTF-8.
pub const REASON_BYTES_MAX: usize = 256;
/// Conversations in one answer to `queue`.
pub const QUEUE_LIMIT_MAX: u64 = 200;
/// Conversations in one answer to `queue` when the client sets no limit.
pub const QUEUE_LIMIT_DEFAULT: u64 = 50;
/// Facts about a visitor.
pub const FACTS_MAX: usize = 32;
/// The name of a fact, in bytes of UTF-8.
pub const FACT_NAME_BYTES_MAX: usize = 64;
/// The value of a fact, in bytes of UTF-8.
pub const FACT_BYTES_MAX: usize = 1024;
/// Pages of one visit.
pub const TRAIL_MAX: usize = 20;
/// The URL of a page, in bytes of UTF-8; the client shortens a longer one.
pub const PAGE_URL_BYTES_MAX: usize = 512;
/// The title of a page, in bytes of UTF-8; the client shortens a longer one.
pub const PAGE_TITLE_BYTES_MAX: usize = 128;
/// The name of a trigger, in bytes of UTF-8.
pub const TRIGGER_BYTES_MAX: usize = 64;
/// Triggers that can wait on one page.
pub const TRIGGERS_WAITING_MAX: usize = 32;
/// Levels of nesting in a client's frame.
pub const DEPTH_MAX: usize = 16;
/// Consecutive invalid frames before the socket is closed.
pub const CONSECUTIVE_ERRORS_MAX: u32 = 10;
/// The body of an HTTP request, in bytes.
pub const HTTP_BODY_BYTES_MAX: usize = 16 * 1024;

/// A socket that has not sent `hello` within this time is closed.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// Clients send a ping this often. The node announces the interval in `welcome.ping_s`.
pub const PING_INTERVAL: Duration = Duration::from_secs(15);
/// A socket is closed after it was silent for this many ping intervals.
pub const MISSED_PINGS_MAX: u32 = 3;
/// A connection is closed when its client has read nothing for this long although data waits for it.
pub const WRITE_STALL_TIMEOUT: Duration = Duration::from_secs(45);
/// A client that waits for an answer and receives nothing for this long treats its socket as dead.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// An agent stays online for this long after their last socket was closed.
pub const PRESENCE_GRACE: Duration = Duration::from_secs(30);
