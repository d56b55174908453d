//! Brings a conversation back to an agent when their message fails on a channel, and stores the recipient in the
//! attribute `$undelivered`.
//! Invariant: only the command that records a failure does this, so a repeated report changes nothing.

use crate::apply::Work;
use crate::limits::ATTRIBUTE_BYTES_MAX;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::SessionId;
use proto::log::command::Party;
use proto::model::action::{Act, Whose};
use proto::model::bot::HandoffReason;
use proto::model::desk::Channel;
use proto::model::ticket::{SPAM, UNDELIVERED};
use proto::version::Feature;

impl Session {
    /// Whether an agent wrote the message. An archived one is assumed to be theirs, so that no command waits for it.
    pub(super) fn is_agent_message(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<bool, ApplyError> {
        if seq <= self.log.archived.last() {
            return Ok(self.last_agent.is_some());
        }
        let author = self.log.find(rows, id, seq)?.and_then(|event| event.body.message_author());
        Ok(matches!(author, Some(Party::Agent(_))))
    }

    /// Reopens, wakes or hands off the conversation. Without `recipients`, `$undelivered` names the customer.
    pub(super) fn return_undelivered(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        recipients: &str,
    ) {
        if !work.has(Feature::Tickets) || self.conversations == 0 || self.has_status(SPAM) {
            return;
        }
        let name = if recipients.is_empty() { self.recipient() } else { recipients };
        let name = name[..name.floor_char_boundary(ATTRIBUTE_BYTES_MAX)].to_owned();
        self.set_undelivered(id, work, Some(name));
        if self.open.is_none() {
            self.log_act(id, work, Party::System, Act::Reopen { conversation: self.conversations });
            self.resume(id, work, self.log.head());
        } else {
            self.wake(id, work, timers);
            self.hand_off(id, work, timers, HandoffReason::LowConfidence, None);
        }
    }

    /// Sets or removes `$undelivered`, with an event if that changes it.
    pub(super) fn set_undelivered(&mut self, id: SessionId, work: &mut Work, value: Option<String>) {
        if self.undelivered() != value.as_deref() {
            let (whose, name) = (Whose::Conversation, UNDELIVERED.to_owned());
            self.log_act(id, work, Party::System, Act::Attribute { whose, name, value: value.clone() });
            self.set_mark(UNDELIVERED, value);
        }
    }

    /// The customer's email address. On other platforms, addresses are opaque, so their name is preferred.
    fn recipient(&self) -> &str {
        let name = self.about.facts.iter().find(|(fact, value)| fact == "name" && !value.is_empty());
        let name = name.filter(|_| self.about.channel != Channel::EMAIL).map(|(_, value)| value);
        name.or(self.link.get().map(|link| &link.to.address)).map_or("", String::as_str)
    }
}
