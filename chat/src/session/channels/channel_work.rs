//! Reads what a shard's leader has to send to messaging platforms, or download from them.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channels::channel::{ChannelTask, ChannelWork, PARKED_MS, PENDING_MAX};
use crate::session::channels::replies::ReplyHeaders;
use crate::state::rows::{Rows, TimerRow};
use proto::ids::SessionId;
use proto::log::command::Event;
use proto::model::channel::QueuedSend;
use std::sync::Arc;

impl Shard {
    /// Returns the pending work for messaging platforms. It is empty until the first `Tick` has loaded the timers.
    pub fn channel_tasks(&self) -> Vec<(SessionId, ChannelTask)> {
        let tasks = self.timers.from(PARKED_MS).flat_map(|(due, timer)| {
            let TimerRow::Channel { has_sends, has_downloads } = timer else { return [None, None] };
            let task = |task| (due.session, task);
            [has_sends.then(|| task(ChannelTask::Send)), has_downloads.then(|| task(ChannelTask::Download))]
        });
        tasks.flatten().collect()
    }

    /// Returns the headers of every queued message of a mailbox's session. Other sessions have none.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn queued_emails(&self, rows: &dyn Rows, id: SessionId) -> Result<Vec<(QueuedSend, ReplyHeaders)>, ApplyError> {
        let read = |session: &Session| -> Result<Vec<(QueuedSend, ReplyHeaders)>, ApplyError> {
            let Some(link) = session.link.get().filter(|_| session.has_mailbox()) else { return Ok(Vec::new()) };
            let mut emails = Vec::new();
            for queued in &link.queue {
                let event = session.log.find_unarchived(rows, id, queued.seq)?;
                emails.push((*queued, session.reply_headers(rows, id, queued.seq, event.as_deref())?));
            }
            Ok(emails)
        };
        Ok(self.with_session(rows, id, read)?.transpose()?.unwrap_or_default())
    }

    /// Returns the session's link and queued messages, or `None` if it has no link.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn channel_work(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<ChannelWork>, ApplyError> {
        let read = |session: &Session| -> Result<Option<ChannelWork>, ApplyError> {
            let Some(link) = session.link.get() else { return Ok(None) };
            let mut messages = Vec::new();
            for queued in link.queue.iter().take(PENDING_MAX) {
                messages.push((*queued, session.log.find_unarchived(rows, id, queued.seq)?));
            }
            let check = |(queued, event): &(QueuedSend, Option<Arc<Event>>)| {
                session.queued_refusal(&self.work, queued, event.as_deref())
            };
            let withheld = messages.first().and_then(check);
            // A withheld text must not be sent together with an earlier message.
            if let Some(at) = messages.iter().position(|message| check(message).is_some()) {
                messages.truncate(at.max(1));
            }
            let has_email = self.work.has(OldFeature::Threads) && session.has_mailbox();
            let mut email = has_email.then(|| session.email_work(rows, id, &mut messages)).transpose()?;
            for (headers, (queued, _)) in email.iter_mut().flat_map(|email| &mut email.headers).zip(&messages) {
                headers.omits_subject = session.is_acknowledgment(queued.seq);
            }
            Ok(Some(ChannelWork { site: session.site, link: link.clone(), email, messages, withheld }))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }
}
