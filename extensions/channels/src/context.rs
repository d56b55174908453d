//! Finds the message that a visitor quotes or reacts to, and shows agents what else came with a message.
//! Invariant: a quote or a reaction that cannot be attached to its message becomes a private note.

use crate::Context;
use crate::admission::{add_note, unless_final};
use crate::describe::shortened;
use crate::inbound::{derive_cid, propose};
use host::{Error, Host, Visitor};
use proto::client::limits::{HISTORY_LIMIT_MAX, TEXT_BYTES_MAX};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Event, EventBody, Party, Target};
use proto::model::action::Act;
use proto::model::channel::DEVICE;
use proto::peer::{Page, ShardCall, ShardReply};

/// How many of the newest events are searched for a quoted message.
const SEARCHED_EVENTS_MAX: u64 = 1_000;

/// A message's context, with the message that it refers to.
pub(crate) struct Referred {
    site: SiteId,
    session: SessionId,
    context: Context,
    /// The seq of the quoted message.
    pub seq: Option<u64>,
    /// The visitor's current reaction to it.
    emoji: Option<String>,
    /// Whether an earlier delivery has stored the message.
    is_repeated: bool,
}

impl Referred {
    /// Looks up the quoted message of the message `id`. It reads nothing if there is none.
    /// # Errors
    /// The shard has no leader.
    pub async fn find(
        host: &impl Host,
        (site, session): (SiteId, SessionId),
        id: &str,
        context: Context,
    ) -> Result<Referred, Error> {
        let mut found = Referred { site, session, context, seq: None, emoji: None, is_repeated: false };
        if found.context.quoted.is_empty() {
            return Ok(found);
        }
        let (state, cid) = (host.find_message(session, &derive_cid(id)).await?, derive_cid(&found.context.quoted));
        found.is_repeated = state.earlier.is_some();
        found.seq = host.find_message(session, &cid).await?.earlier.map(|(_, seq)| seq);
        if found.seq.is_some() && found.context.reaction.is_none() {
            return Ok(found);
        }
        // Newest first.
        let (mut events, mut page): (Vec<Event>, _) = (Vec::new(), Page::Latest);
        let mut left = state.unarchived.min(SEARCHED_EVENTS_MAX);
        while left > 0 {
            let call =
                ShardCall::History { session, page, limit: left.min(HISTORY_LIMIT_MAX) as u32, site: Some(site) };
            let reply = unless_final(host.call(Target::Session(session), call).await)?;
            let Some(ShardReply::History { events: older, .. }) = reply else { break };
            let Some(first) = older.first().map(|event| event.seq) else { break };
            found.seq = found.seq.or_else(|| older.iter().find_map(|event| sent_seq(event, &found.context.quoted)));
            (left, page) = (left.saturating_sub(older.len() as u64), Page::Before(first));
            events.extend(older.into_iter().rev());
            if first <= found.seq.unwrap_or(1) {
                break;
            }
        }
        found.emoji = found.seq.and_then(|seq| current_reaction(&events, seq));
        Ok(found)
    }

    /// Applies the reaction of the event `id`. Returns whether that worked.
    /// # Errors
    /// A temporary failure.
    pub async fn react(&self, host: &impl Host, id: &str) -> Result<bool, Error> {
        let (Some(seq), Some(emoji)) = (self.seq, self.context.reaction.clone()) else { return Ok(false) };
        if self.is_repeated {
            return Ok(true);
        }
        let command = |key: &str, emoji: String, on: bool| Command::Act {
            session: self.session,
            site: None,
            from: Party::Visitor,
            device: DEVICE.into(),
            n: 0,
            cid: derive_cid(key).into(),
            act: Act::React { seq, emoji, on },
        };
        if let Some(on) = self.context.is_reaction_added {
            return Ok(unless_final(propose(host, self.session, command(id, emoji, on)).await)?.is_some());
        }
        let last = match self.emoji.clone() {
            Some(old) if emoji.is_empty() => command(id, old, false),
            None if emoji.is_empty() => return Ok(false),
            Some(old) if old != emoji => {
                unless_final(propose(host, self.session, command(&format!("{id}\nreplaced"), old, false)).await)?;
                command(id, emoji, true)
            }
            _ => command(id, emoji, true),
        };
        Ok(unless_final(propose(host, self.session, last).await)?.is_some())
    }

    /// The text of a note with the context. `is_quoted`: the message itself shows the quote.
    pub fn note(&self, is_quoted: bool) -> String {
        let Context { quoted, quote, details, .. } = &self.context;
        let quote = match quote.as_str() {
            _ if is_quoted => String::new(),
            "" if quoted.is_empty() => String::new(),
            "" => "It refers to an earlier message, which cannot be shown here.".to_owned(),
            quote => format!("It refers to this message: {quote}"),
        };
        format!("{quote}\n{details}").trim().to_owned()
    }

    /// Adds a private note after the message `id`, if it has context that it does not show itself.
    /// # Errors
    /// A temporary failure.
    pub async fn add_note(&self, host: &impl Host, from: Visitor, id: &str) -> Result<(), Error> {
        let mut note = self.note(self.seq.is_some());
        if note.is_empty() {
            return Ok(());
        }
        // The site's own ad or reply may contain a blocked word, which must not cause the visitor's message to be
        // rejected.
        let state = host.find_message(self.session, &derive_cid(id)).await?;
        if unless_final(host.moderate(from, &state, &note).await)?.is_none() {
            note = "Its context is not shown, because it contains a blocked word.".into();
        }
        let (key, text) = (format!("{id}\ncontext"), format!("About the visitor's message:\n{note}"));
        let text = shortened(&text, TEXT_BYTES_MAX);
        unless_final(add_note(host, self.site, self.session, (DEVICE, &key), text).await).map(drop)
    }
}

/// The seq of the site's message, if this event says that the platform gave it this id.
fn sent_seq(event: &Event, platform_id: &str) -> Option<u64> {
    match &event.body {
        // An echo, or the copy of a template.
        EventBody::Message { from: Party::System, device, cid, .. } if *device == DEVICE => {
            (cid.as_str() == derive_cid(platform_id)).then_some(event.seq)
        }
        EventBody::Delivery(delivery) if delivery.platform_id == platform_id => Some(delivery.of),
        _ => None,
    }
}

fn current_reaction(newest_first: &[Event], target: u64) -> Option<String> {
    newest_first.iter().find_map(|event| match &event.body {
        EventBody::Act { from: Party::Visitor, act: Act::React { seq, emoji, on }, .. } if *seq == target => {
            Some(on.then(|| emoji.clone()))
        }
        _ => None,
    })?
}
