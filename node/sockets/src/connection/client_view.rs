//! Turns stored events into the form that clients see.
//! Invariant: visitors see nothing that is internal to agents.

use crate::push::Hub;
use proto::client::{Act, Bot, Event, EventKind};
use proto::ids::{AgentId, SessionId, VisitorId};
use proto::log::command::{EventBody, Party};
use proto::model::attachment::Attachment;
use std::borrow::Cow;

pub fn client_party(party: Party, visitor: VisitorId) -> proto::client::Party {
    match party {
        Party::Visitor => proto::client::Party::Visitor(visitor),
        Party::Agent(agent) => proto::client::Party::Agent(agent),
        // `Event::bot` names the bot.
        Party::System | Party::Bot(_) => proto::client::Party::System,
    }
}

/// A stored event as agents (`for_agents`) or visitors see it.
pub fn client_event(
    session: SessionId,
    visitor: VisitorId,
    event: &proto::log::command::Event,
    for_agents: bool,
) -> Event<'_> {
    let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let kind = match &event.body {
        body if body.is_internal() && !for_agents => EventKind::Hidden,
        EventBody::Message { from, cid, text, reply_to, attachments, .. } => EventKind::Message {
            from: client_party(*from, visitor),
            text: Cow::Borrowed(text),
            attachments: client_attachments(session, attachments),
            reply_to: *reply_to,
            cid: (!cid.is_empty()).then_some(Cow::Borrowed(cid.as_str())),
            encrypted: None,
        },
        EventBody::Act { from, cid, act, .. } => {
            EventKind::act(client_party(*from, visitor), act.clone(), some(cid).map(Cow::Owned))
        }
        EventBody::Private(private) => EventKind::Act {
            from: client_party(private.from, visitor),
            act: private.act.clone(),
            cid: some(&private.cid).map(Cow::Owned),
            attachments: client_attachments(session, &private.attachments),
            encrypted: None,
        },
        EventBody::Encrypted(sent) => EventKind::of_envelope(
            client_party(sent.from, visitor),
            Some(Cow::Borrowed(sent.cid.as_str())),
            Box::new(sent.envelope.clone()),
            client_attachments(session, &sent.attachments),
        ),
        EventBody::Assigned { agent, .. } => EventKind::Assigned { agent: *agent, name: None },
        EventBody::Closed { by, reason, .. } => {
            // The widget must know that a merge only moved the conversation.
            let is_merge = *by == Party::System && reason == chat::MERGED_REASON;
            let reason = some(reason).filter(|_| for_agents || is_merge).map(Cow::Owned);
            EventKind::Closed { by: client_party(*by, visitor), reason }
        }
        EventBody::Queued { by, .. } => EventKind::Queued { by: client_party(*by, visitor) },
        EventBody::Gone => EventKind::Gone,
        EventBody::Delivery(delivery) => EventKind::Delivery(delivery.clone()),
        EventBody::Headers(_) => EventKind::Hidden,
        EventBody::Erased { upto } => EventKind::Erased { upto: *upto },
        // Clients that do not know bots show the record as a note.
        EventBody::BotRecord { .. } | EventBody::BotTurn(_) => {
            let text = event.body.bot_record().map(|(_, _, record)| record.text()).unwrap_or_default();
            let act = Act::Note { text, mentions: Vec::new() };
            EventKind::act(proto::client::Party::System, act, None)
        }
    };
    let bot = if kind == EventKind::Hidden { None } else { bot_of(&event.body) };
    Event { session, seq: event.seq, ts: event.ts_ms, kind, bot }
}

fn bot_of(body: &EventBody) -> Option<Box<Bot>> {
    let (id, name, record) = match body.bot_record() {
        Some((bot, name, record)) => (bot, name, Some(record.clone())),
        None => match body.sent_by()? {
            (Party::Bot(bot), name, _) => (bot, name, None),
            _ => return None,
        },
    };
    Some(Box::new(Bot { id, name: name.to_owned(), record }))
}

/// Adds the names under which visitors know agents. Only the meta group has these names; a session stores agent ids.
pub fn with_names<'a>(hub: &Hub, mut event: Event<'a>) -> Event<'a> {
    if let EventKind::Assigned { agent, name } = &mut event.kind {
        *name = display_name(hub, *agent).map(Cow::Owned);
    }
    event
}

fn display_name(hub: &Hub, agent: AgentId) -> Option<String> {
    hub.node()?.with_meta(|state| state.display_name(agent).map(str::to_owned)).flatten()
}

/// Converts attachments to their client form, with newly signed download URLs.
fn client_attachments(session: SessionId, attachments: &[Attachment]) -> Vec<proto::client::Attachment<'_>> {
    if attachments.is_empty() {
        return Vec::new();
    }
    let now_ms = cluster::shard::now_ms();
    attachments.iter().map(|attachment| crate::attachment_urls::for_client(session, attachment, now_ms)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason_for_visitor(by: Party, reason: &str) -> Option<String> {
        let body = EventBody::Closed { by, conversation: 1, reason: reason.to_owned() };
        let stored = proto::log::command::Event { seq: 2, ts_ms: 0, body };
        let event = client_event(SessionId(1), VisitorId(1), &stored, false);
        let EventKind::Closed { reason, .. } = event.kind else { panic!("the event is not a close") };
        reason.map(Cow::into_owned)
    }

    #[test]
    fn visitor_gets_only_the_close_reason_of_a_merge() {
        assert_eq!(reason_for_visitor(Party::System, chat::MERGED_REASON).as_deref(), Some("merged"));
        assert_eq!(reason_for_visitor(Party::System, "spam"), None);
        assert_eq!(reason_for_visitor(Party::Agent(AgentId(1)), chat::MERGED_REASON), None);
    }
}
