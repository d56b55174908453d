//! Checks a queued automatic text just before it is sent. The session has applied its own conditions, and this adds
//! those of the account and the platform.
//! Invariant: agents see why a text was not sent, except for a rating request, which they never see.

use crate::outbound::send_limits;
use crate::{Account, rating};
use chat::{AutomaticText, ChannelWork, Withheld};
use proto::model::channel::{ChannelChange, FailureReason, QueuedSend};

/// Rules leave this many messages of a platform's quota to agents.
const RESERVED_FOR_AGENTS: u32 = 2;

/// What to do with the first message of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Send,
    Wait,
    /// Log this change instead of sending the message.
    Remove(ChannelChange),
}

/// `work` must have a message, and `account` is `None` if it is off. A rating request waits for `rating_delay_ms`, in
/// case the conversation is reopened.
pub fn check(account: Option<&Account>, work: &ChannelWork, now_ms: u64, rating_delay_ms: u64) -> Verdict {
    let (QueuedSend { seq, attempt, parts_sent, since_ms }, event) = &work.messages[0];
    let Some(text) = event.as_ref().and_then(|event| AutomaticText::of(&event.body)) else { return Verdict::Send };
    if text == AutomaticText::RatingRequest {
        if work.withheld.is_some() || rating::must_skip(account, work, now_ms) {
            return Verdict::Remove(skipped(work));
        }
        // The request must not delay the messages behind it.
        let is_early = work.link.queue.len() == 1 && now_ms < since_ms + rating_delay_ms;
        return if is_early { Verdict::Wait } else { Verdict::Send };
    }
    let left = account.and_then(|account| send_limits(account.platform.spec(), &work.link).1);
    let uses_reserve =
        text == AutomaticText::Rule && *parts_sent == 0 && left.is_some_and(|left| left <= RESERVED_FOR_AGENTS);
    let reason = work
        .withheld
        .map(Withheld::reason)
        .or(uses_reserve.then_some("the platform's last messages are kept for agents"));
    reason.map_or(Verdict::Send, |reason| {
        let detail = format!("this automatic message was not sent: {reason}");
        Verdict::Remove(ChannelChange::Failed { seq: *seq, attempt: *attempt, reason: FailureReason::Other, detail })
    })
}

/// Removes the first message from the queue without a trace.
pub fn skipped(work: &ChannelWork) -> ChannelChange {
    ChannelChange::Sent {
        queued_send: work.messages[0].0,
        completes: 1,
        platform_id: None,
        choices: work.link.choices.clone(),
    }
}
