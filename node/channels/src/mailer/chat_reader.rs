//! Reads what the sender of an email must know about its chat, on the leader of the chat's shard.

use super::chat_page::ChatPage;
use super::compose::{EmailContext, MESSAGES_MAX};
use super::presence;
use actix_web::web::Data;
#[expect(clippy::disallowed_types, reason = "delivery to channels and by email")]
use chat::UnguardedReads;
use chat::{EmailKey, SessionView};
use cluster::shard::{Shard, now_ms};
use node_services::app::App;
use node_services::transcript::{Earlier, add_earlier};
use node_sockets::calls::sessions::read_session;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, Party, Target};
use proto::model::desk::Channel;
use proto::model::email::{Email, EmailKind};
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use std::time::Duration;

/// Events that are read at a time.
const SCAN_MAX: usize = 1_000;
/// How many events before the missed replies are searched for the question that they answer.
const QUESTION_SCAN_MAX: u64 = 50;
/// The maximum wait for a reply from a site's desk.
const DESK_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct ChatReader<'a> {
    pub app: &'a Data<App>,
    pub shard: &'a Shard,
}

impl ChatReader<'_> {
    /// Whether the site is outside its business hours. `None`: its desk did not answer.
    pub async fn is_closed(&self, site: SiteId) -> Option<bool> {
        let router = &self.app.cluster.router;
        let request = router.call(router.shard_of(Target::Desk(site)), ShardCall::Hours { site });
        match tokio::time::timeout(DESK_TIMEOUT, request).await {
            Ok(ShardReply::Hours { closed }) => Some(closed.is_some()),
            _ => None,
        }
    }

    /// Whether the visitor has a page open that shows the session. After a merge, only a verified visitor sees it.
    #[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
    pub async fn can_read_in_chat(&self, session: SessionId, view: &SessionView) -> bool {
        let is_online = presence::anywhere(&self.app.hub, &self.app.cluster, view.merged_into.unwrap_or(session)).await;
        let Some(into) = view.merged_into.filter(|_| is_online) else { return is_online };
        Box::pin(read_session(self.app, Reader::system(None), into)).await.is_ok_and(|target| target.identified)
    }

    /// Whether an agent or a bot is known to have the conversation.
    #[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
    pub async fn is_taken(&self, view: &SessionView) -> bool {
        let Some(into) = view.merged_into else { return !has_no_recipient(view) };
        Box::pin(read_session(self.app, Reader::system(None), into))
            .await
            .is_ok_and(|target| target.agent.is_some() || target.bot.is_some())
    }

    /// Like `facts`, but a transcript also gets the messages from before a sign-in. `None`: they cannot be read now.
    #[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
    pub async fn context(&self, email: &Email, view: &SessionView, key: Option<EmailKey>) -> Option<EmailContext> {
        let mut facts = self.facts(email, view, key).ok()?;
        // An unverified visitor might be impersonating the customer who was merged into them.
        if email.kind == EmailKind::Transcript && view.is_identified {
            // Only a transcript of the whole session begins at seq 1, where a verified session has its attributes.
            let wanted = if email.first == 1 { Earlier::All } else { Earlier::Continued };
            facts.cut |=
                add_earlier(self.app, Reader::system(Some(email.site)), &mut facts.events, wanted).await.ok()?;
        }
        Some(facts)
    }

    /// Reads the shard's data about the conversation of an email.
    fn facts(
        &self,
        email: &Email,
        view: &SessionView,
        key: Option<EmailKey>,
    ) -> Result<EmailContext, chat::ApplyError> {
        // Read beyond the email's last event, because edits come after the message that they change. A transcript gets
        // its newest events.
        let upto = if email.kind == EmailKind::Transcript { email.upto } else { view.head };
        let first = email.first.max(upto.saturating_sub(MESSAGES_MAX as u64) + 1);
        let mut events = Vec::new();
        if email.kind == EmailKind::Missed && first > 1 {
            let range = (first.saturating_sub(QUESTION_SCAN_MAX).max(1), first - 1);
            let limit = QUESTION_SCAN_MAX as usize;
            let page = self.shard.peek_blocking(|state, rows| state.events_between(rows, email.session, range, limit));
            // The replies are sent even if the question cannot be read.
            events = page.ok().flatten().map(|(_, earlier)| earlier).unwrap_or_default();
        }
        let mut next = first;
        while next <= upto {
            let page = self
                .shard
                .peek_blocking(|state, rows| state.events_between(rows, email.session, (next, upto), SCAN_MAX))?;
            let page = page.map(|(_, events)| events).unwrap_or_default();
            let Some(last) = page.last() else { break };
            next = last.seq + 1;
            events.extend(page);
        }
        if let Some(link) = view.link.as_ref().filter(|_| view.channel == Channel::EMAIL) {
            let former = self.shard.peek(|state, rows| state.former_addresses(rows, email.session))?;
            let disclosure = chat::Disclosure::for_address(&events, &email.to, &link.to.address, &former);
            events.retain(|event| disclosure.privacy(event).is_none());
        }
        // A visitor who replies has read the earlier messages, even if their page closed before it reported that.
        let answer = events.iter().rev().find(|event| is_from_visitor(event)).map_or(0, |event| event.seq);
        let read = view.visitor_cursor.read.max(answer);
        let (attributes, facts) = (view.attributes.clone(), view.facts.clone());
        let (cut, ids) = (first > email.first, self.app.cluster.outgoing_ids());
        Ok(EmailContext {
            events,
            cut,
            read,
            attributes,
            facts,
            key,
            ids,
            now_ms: now_ms(),
            chat: ChatPage::default(),
            sealed: None,
        })
    }
}

fn is_from_visitor(event: &Event) -> bool {
    event.body.message_author() == Some(Party::Visitor)
}

/// Whether neither an agent nor a bot has the conversation.
pub(super) fn has_no_recipient(view: &SessionView) -> bool {
    view.bot.is_none() && view.open.is_none_or(|open| open.agent.is_none())
}
