//! The link between a session and a messaging platform, such as WeChat, and the changes to it.
//! These types require cluster format version 4 or later.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, VisitorId};
use crate::model::desk::Channel;
use crate::model::thread::EmailState;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The device name of messages that came from a platform. They are never sent back to it.
pub const DEVICE: &str = "channel";
/// Like [`DEVICE`], for messages that no bot may answer.
pub const DEVICE_WITHOUT_BOTS: &str = "channel-direct";
/// The device name of a web visitor's replies by email.
pub const DEVICE_EMAIL: &str = "email";
/// The device name under which a session records the client IDs (cids) of messages that were not stored.
pub const DEVICE_LEFT_OUT: &str = "left-out";
/// The start of a held message's cid. The cids of files are hexadecimal.
const HELD_PREFIX: &str = "held-";

/// What a session knows about a message that a platform or a mail server delivers, and about its sender. The default
/// describes a session that does not exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InboundState {
    /// The device and seq with which an earlier delivery stored the message.
    pub earlier: Option<(String, u64)>,
    /// Whether the message, or its sender, was erased after an earlier delivery.
    pub is_erased: bool,
    pub is_linked: bool,
    pub is_identified: bool,
    /// When the visitor's block ends, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
    /// How many of the newest events can be read without the archive.
    pub unarchived: u64,
    /// How many of the sender's messages are held.
    #[serde(default)]
    pub held: usize,
    /// Set if the session is linked to a mailbox.
    #[serde(default)]
    pub email: Option<Box<EmailState>>,
    /// The seq of the session's newest event.
    #[serde(default)]
    pub head: u64,
    /// For an email thread, whether it was erased on request or with an inactive customer. A missing mailbox does not
    /// show that, because an import may have set none.
    #[serde(default)]
    pub is_thread_erased: bool,
    /// When the reply window started, in milliseconds since 1970.
    #[serde(default)]
    pub inbound_ms: u64,
    /// Whether the session's shard has `Feature::OpenThreads`. It is also set if the session does not exist.
    #[serde(default)]
    pub has_open_threads: bool,
    /// The seq and author of the last template that an agent sent.
    #[serde(default)]
    pub template: Option<(u64, AgentId)>,
}

/// Where the replies to a visitor go.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ReplyAddress {
    /// The platform's id of the recipient.
    pub address: String,
    /// What else the platform needs for a reply, such as an email's subject.
    pub thread: String,
    /// Whether the platform has verified the sender.
    pub is_verified: bool,
}

/// A session's link to a channel account, with the work that is waiting.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ChannelLink {
    /// The name of the account through which the visitor last wrote.
    pub account: String,
    pub to: ReplyAddress,
    /// The time of the visitor's last message, in milliseconds since 1970.
    pub inbound_ms: u64,
    /// The number of message parts sent since then, which count against the platform's quota.
    pub quota_used: u32,
    /// The choices that were last sent as numbered lines.
    pub choices: Vec<String>,
    /// The messages to send, in order.
    pub queue: Vec<QueuedSend>,
    /// The newest failure of each message, oldest first.
    pub failures: Vec<FailedSend>,
    pub downloads: Vec<Download>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct QueuedSend {
    pub seq: u64,
    /// How often an agent has resent the message.
    pub attempt: u32,
    pub parts_sent: u32,
    /// When it was queued, in milliseconds since 1970.
    pub since_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct FailedSend {
    pub seq: u64,
    pub attempt: u32,
    pub is_resent: bool,
}

/// A visitor's file that must still be copied from the platform, or a held message: see [`Download::is_held`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Download {
    /// The cid of the message that the file becomes.
    pub cid: String,
    /// The platform's id of the file.
    pub id: String,
    pub name: String,
    /// When the platform announced it, in milliseconds since 1970.
    pub since_ms: u64,
}

impl Download {
    /// The cid under which the message with this cid is held. It differs, because the message may queue a file.
    pub fn held_cid(cid: &str) -> String {
        format!("{HELD_PREFIX}{cid:.59}")
    }

    /// Whether `id` holds a whole message that waits for a rate limit or a filter, and that no filter has checked yet.
    pub fn is_held(&self) -> bool {
        self.cid.starts_with(HELD_PREFIX)
    }
}

/// A change of a session's channel link. Each is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ChannelChange {
    /// Creates the session if necessary, links it to the account, and adds the facts.
    Open {
        visitor: VisitorId,
        channel: Channel,
        to: ReplyAddress,
        facts: Vec<(String, String)>,
    },
    /// Edits the visitor's message with the cid `target`, or recalls it if there is no text.
    Amend {
        target: String,
        cid: String,
        text: Option<String>,
    },
    /// Queues a file to be copied from the platform.
    QueueDownload(Download),
    Downloaded {
        cid: String,
    },
    /// The platform accepted the next part of the first message in the queue.
    Sent {
        queued_send: QueuedSend,
        /// How many messages this part completes: more than one if they were merged.
        completes: u32,
        /// `None`: the message was empty, and nothing was sent.
        platform_id: Option<String>,
        choices: Vec<String>,
    },
    /// The message was not delivered. The platform may report this after it has accepted the message.
    Failed {
        seq: u64,
        attempt: u32,
        reason: FailureReason,
        detail: String,
    },
    Receipt {
        seq: u64,
        is_read: bool,
    },
    /// Queues a failed message again.
    Resend {
        seq: u64,
    },
    /// Moves the start of the reply window back to `inbound_ms`, because a message arrived late. It does nothing if the
    /// visitor has a message after the seq `after` whose cid is not in `cids`. Version 5.
    Backdate {
        after: u64,
        cids: Vec<String>,
        inbound_ms: u64,
    },
    /// Like `Failed`, for an email. `recipients` are separated by commas, and empty if the bounce names none. It
    /// requires version 5.
    Bounced {
        seq: u64,
        attempt: u32,
        recipients: String,
        detail: String,
    },
    /// These first messages of the queue are about to be sent as one email, and can no longer be undone. Refused if the
    /// queue has changed. Version 5.
    Start {
        sends: Vec<QueuedSend>,
    },
    /// Like `Sent`, for an email that some recipients did not get. They are separated by commas, and `detail` has the
    /// reason for each. Version 5.
    SentToSome {
        queued_send: QueuedSend,
        completes: u32,
        platform_id: String,
        choices: Vec<String>,
        recipients: String,
        detail: String,
    },
    /// Counts a template, which is stored as a system message, as this agent's answer. Version 6.
    SentByAgent {
        seq: u64,
        agent: AgentId,
    },
    /// Lets a rule acknowledge the unverified email that is about to be stored with this cid. Version 6.
    AllowAcknowledgment {
        cid: String,
    },
    /// The message at `seq` repeats a template that this agent sent to another ID of the same user. Version 6.
    TemplateCopied {
        seq: u64,
        agent: AgentId,
    },
    /// Sets the recipients of a reply that quotes an archived message. If `to` is empty, that message belongs to no
    /// email, and the usual recipients apply. Version 6.
    Address {
        seq: u64,
        to: Vec<String>,
        cc: Vec<String>,
    },
    /// The author's choice of whether the reply at `seq` quotes the email that it answers. Version 6.
    Quote {
        seq: u64,
        on: bool,
    },
}

/// An event that changes the delivery state of the message at `of`. Only agents see it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct Delivery {
    pub of: u64,
    pub state: DeliveryState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<FailureReason>,
    /// The cause of a failure, in English.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub platform_id: String,
}

impl Delivery {
    /// The recipients who missed an email that reached others, and the causes. The first line of `detail` lists them.
    pub fn missed(&self) -> Option<(Vec<&str>, &str)> {
        let is_partial = self.reason == Some(FailureReason::SomeRecipients);
        let (recipients, causes) = self.detail.split_once('\n').filter(|_| is_partial)?;
        Some((recipients.split(", ").collect(), causes))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryState {
    Queued,
    Sent,
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureReason {
    /// The visitor last wrote too long ago.
    WindowClosed,
    /// No more messages are allowed until the visitor writes again.
    QuotaUsed,
    /// The visitor blocked the account, or cannot be reached.
    Unreachable,
    /// The platform does not accept this content.
    Unsupported,
    /// The account was turned off or deleted.
    AccountOff,
    /// Every attempt within a day failed.
    Expired,
    Other,
    /// An email bounced for some of its recipients: see [`Delivery::missed`]. Version 7.
    SomeRecipients,
    /// With the state `Queued`: the reply waits until the visitor confirms their address. Version 7.
    Unconfirmed,
    /// The address has unsubscribed from emails about missed replies. Version 7.
    Unsubscribed,
}

/// The choices of that request, for the scores 1 to 5. Replicas compare messages with them, so they never change.
pub const RATING_CHOICES: [&str; 5] = ["★☆☆☆☆", "★★☆☆☆", "★★★☆☆", "★★★★☆", "★★★★★"];
