//! Decides who may read a conversation.
//! Invariant: [`Guarded::open`] is the only decision, and a refused read returns the same as one of an unknown session.

use crate::apply::Shard;
use crate::inbox::line::ListDetails;
use crate::outcome::ApplyError;
use crate::session::log::history::{HistoryPage, HistoryRange};
use crate::session::log::unread::UnreadReplies;
use crate::session::rule_context::RuleContext;
use crate::session::tickets::latest::LatestConversation;
use crate::state::reads::SessionView;
use crate::state::rows::{Rows, SessionRow};
use proto::client::InboxLine;
use proto::ids::{AttachmentId, SessionId, SiteId, VisitorId};
use proto::log::command::Event;
use proto::model::attachment::AttachmentState;
use proto::model::automation::AutomationTrigger;
use proto::model::reader::{Reader, ReaderId};
use proto::peer::Refused;
use std::sync::Arc;

/// Conversation data, together with everything that decides who may read it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Guarded<T> {
    site: SiteId,
    /// The sessions whose visitor may read it: its own, and the one that it was merged into.
    visitors: [Option<SessionId>; 2],
    value: T,
}

impl<T> Guarded<T> {
    /// Guards something that was read from a session.
    pub(crate) fn of_session(id: SessionId, session: &SessionRow, value: T) -> Guarded<T> {
        Guarded { site: session.site, visitors: [Some(id), session.merged_into], value }
    }

    /// Guards an entry of a site's index or queue, whose session is not loaded. Visitors see no lists.
    pub(crate) fn listed(site: SiteId, value: T) -> Guarded<T> {
        Guarded { site, visitors: [None; 2], value }
    }

    /// Returns the data if the reader may see it.
    pub fn open(self, reader: &Reader) -> Option<T> {
        let is_allowed = match reader.id() {
            ReaderId::System => !reader.is_foreign_to(self.site),
            ReaderId::Visitor(own) => self.visitors.contains(&Some(own)),
            ReaderId::Unnamed | ReaderId::Agent(_) | ReaderId::Key(_) | ReaderId::Webhook(_) => {
                reader.site() == self.site
            }
        };
        is_allowed.then_some(self.value)
    }
}

/// A shard's sessions as one reader sees them.
#[derive(Clone, Copy)]
pub struct SeenBy<'a> {
    shard: &'a Shard,
    reader: Reader,
}

impl Shard {
    pub fn seen_by(&self, reader: Reader) -> SeenBy<'_> {
        SeenBy { shard: self, reader }
    }

    /// Like `with_session`, but returns `None` if the reader may not see the session.
    pub(crate) fn with_visible_session<R>(
        &self,
        rows: &dyn Rows,
        reader: Reader,
        id: SessionId,
        read: impl FnOnce(&crate::session::Session) -> R,
    ) -> Result<Option<R>, ApplyError> {
        let found =
            self.with_session(rows, id, |session| Guarded::of_session(id, session, session).open(&reader).map(read));
        Ok(found?.flatten())
    }
}

impl SeenBy<'_> {
    /// Whether the session exists, and the reader may not see it.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn is_hidden(self, rows: &dyn Rows, id: SessionId) -> Result<bool, ApplyError> {
        let guarded = self.shard.with_session(rows, id, |session| Guarded::of_session(id, session, ()))?;
        Ok(guarded.is_some_and(|guarded| guarded.open(&self.reader).is_none()))
    }

    /// The reply to a call that has found no session. Sockets report another site's session as `forbidden`.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn refusal(self, rows: &dyn Rows, id: SessionId) -> Result<Refused, ApplyError> {
        let is_foreign = self.shard.with_session(rows, id, |session| self.reader.is_foreign_to(session.site))?;
        Ok(if is_foreign == Some(true) { Refused::NotYours } else { Refused::UnknownSession })
    }
}

/// Exports the crate's reads of one session twice: on [`SeenBy`], and in [`UnguardedReads`].
macro_rules! session_reads {
    ($(fn $name:ident($($argument:ident: $kind:ty),*) -> $found:ty;)*) => {
        impl SeenBy<'_> {
            $(pub fn $name(self, rows: &dyn Rows, id: SessionId, $($argument: $kind),*) -> Result<$found, ApplyError> {
                if self.is_hidden(rows, id)? {
                    return Ok(Default::default());
                }
                Shard::$name(self.shard, rows, id, $($argument),*)
            })*
        }

        /// Reads sessions without a decision, for work that shows them to nobody. `clippy.toml` requires a reason for
        /// each import.
        pub trait UnguardedReads {
            $(fn $name(&self, rows: &dyn Rows, id: SessionId, $($argument: $kind),*) -> Result<$found, ApplyError>;)*
        }

        impl UnguardedReads for Shard {
            $(fn $name(&self, rows: &dyn Rows, id: SessionId, $($argument: $kind),*) -> Result<$found, ApplyError> {
                Shard::$name(self, rows, id, $($argument),*)
            })*
        }
    };
}

session_reads! {
    fn session() -> Option<SessionView>;
    fn history(range: HistoryRange, limit: usize, bytes_max: usize) -> Option<HistoryPage>;
    fn event(seq: u64) -> Option<Arc<Event>>;
    fn events_between(seqs: (u64, u64), limit: usize) -> Option<(VisitorId, Vec<Event>)>;
    fn attachment(attachment: AttachmentId) -> Option<AttachmentState>;
    fn inbox_summary() -> Option<InboxLine>;
    fn list_details() -> ListDetails;
    fn latest_conversation() -> Option<LatestConversation>;
    fn unread_replies(seq: u64) -> Option<UnreadReplies>;
    fn rule_context(anchor: Option<u64>) -> Option<RuleContext>;
    fn recent_anchors(trigger: AutomationTrigger, count: u64) -> Vec<u64>;
}
