//! Reads what a shard's leader has to send to messaging platforms, or download from them.

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channel::{ChannelTask, ChannelWork, PARKED_MS, PENDING_MAX};
use crate::state::rows::{Rows, TimerRow};
use proto::ids::SessionId;
use proto::version::Feature;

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

    /// Returns the session's link and queued messages, or `None` if it has no link.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn channel_work(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<ChannelWork>, ApplyError> {
        let read = |session: &Session| -> Result<Option<ChannelWork>, ApplyError> {
            let Some(link) = session.link.get() else { return Ok(None) };
            let mut messages = Vec::new();
            for queued in link.queue.iter().take(PENDING_MAX) {
                let is_archived = queued.seq <= session.log.archived.last();
                messages.push((*queued, if is_archived { None } else { session.log.find(rows, id, queued.seq)? }));
            }
            let has_email = self.work.has(Feature::Threads) && session.has_mailbox();
            let email = has_email.then(|| session.email_work(rows, id, &mut messages)).transpose()?;
            Ok(Some(ChannelWork { site: session.site, link: link.clone(), email, messages }))
        };
        self.with_session(rows, id, read)?.unwrap_or(Ok(None))
    }
}
