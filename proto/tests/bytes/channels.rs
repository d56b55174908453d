//! Samples and strategies for messaging channels, which came with version 4.
//! Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{SESSION, SITE};
use proptest::prelude::*;
use proptest::sample::select;
use proto::ids::VisitorId;
use proto::log::command::{Command, EventBody};
use proto::model::channel::{
    ChannelChange, Delivery, DeliveryState, Download, FailureReason, QueuedSend, ReplyAddress,
};
use proto::model::desk::Channel;

pub fn changes() -> Vec<(&'static str, ChannelChange)> {
    let to = ReplyAddress { address: "o1".into(), thread: "t".into(), is_verified: true };
    let facts = vec![("name".into(), "Mia".into())];
    let file = Download { cid: "c".into(), id: "m1".into(), name: "a.png".into(), since_ms: 300 };
    let queued_send = QueuedSend { seq: 5, attempt: 1, parts_sent: 2, since_ms: 300 };
    let (platform_id, choices, reason) = (Some("p1".into()), vec!["Yes".into()], FailureReason::Other);
    vec![
        ("open channel", ChannelChange::Open { visitor: VisitorId(9), channel: Channel(8), to, facts }),
        ("amend", ChannelChange::Amend { target: "a".into(), cid: "b".into(), text: Some("hi".into()) }),
        ("defer download", ChannelChange::QueueDownload(file)),
        ("downloaded", ChannelChange::Downloaded { cid: "c".into() }),
        ("channel sent", ChannelChange::Sent { queued_send, completes: 3, platform_id, choices }),
        ("channel failed", ChannelChange::Failed { seq: 5, attempt: 1, reason, detail: "no".into() }),
        ("channel receipt", ChannelChange::Receipt { seq: 5, is_read: true }),
        ("resend", ChannelChange::Resend { seq: 5 }),
        ("backdate", ChannelChange::Backdate { after: 5, cids: vec!["c".into()], inbound_ms: 300 }),
        (
            "bounced",
            ChannelChange::Bounced { seq: 5, attempt: 1, recipients: "a@b.example".into(), detail: "no".into() },
        ),
        ("start email", ChannelChange::Start { sends: vec![queued_send] }),
        (
            "sent to some",
            ChannelChange::SentToSome {
                queued_send,
                completes: 1,
                platform_id: "p1".into(),
                choices: Vec::new(),
                recipients: "a@b.example".into(),
                detail: "no".into(),
            },
        ),
    ]
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let command = |change| Command::Channel { session: SESSION, site: SITE, account: "shop".into(), change };
    changes().into_iter().map(|(name, change)| (name, command(Box::new(change)))).collect()
}

pub fn body_sample() -> (&'static str, EventBody) {
    let (state, reason) = (DeliveryState::Failed, Some(FailureReason::QuotaUsed));
    let delivery = Delivery { of: 5, state, reason, detail: "no".into(), platform_id: "p1".into() };
    ("delivery", EventBody::Delivery(Box::new(delivery)))
}

pub fn command() -> impl Strategy<Value = Command> {
    let parts = (session(), site(), word(), select(changes()));
    let command =
        |(session, site, account, (_, change))| Command::Channel { session, site, account, change: Box::new(change) };
    parts.prop_map(command).boxed()
}
