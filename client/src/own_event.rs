//! Builds the event of our own send from its ack, or the ack from its event. A socket receives only one of the two.
//! Invariant: both have the text that the node stored, which a message filter may have changed.

use proto::client::{Ack, Act, Content, Event, EventKind, Party};

pub(super) fn from_ack(ack: &Ack<'static>, from: Party, sent: Content<'static>) -> Event<'static> {
    let cid = Some(ack.cid.clone());
    let kind = match sent {
        // The names and URLs of attached files are available only from the history.
        Content::Text { text, reply_to, .. } => {
            let text = ack.text.clone().map_or(text, Into::into);
            EventKind::Message { from, text, attachments: Vec::new(), reply_to, cid, encrypted: None }
        }
        Content::Encrypted { envelope, .. } => EventKind::of_envelope(from, cid, envelope, Vec::new()),
        Content::Act(mut act) => {
            if let (Some(text), Some(stored)) = (text_of(&mut act), &ack.text) {
                text.clone_from(stored);
            }
            EventKind::act(from, act, cid)
        }
    };
    Event { session: ack.session, seq: ack.seq, ts: ack.ts, kind, bot: None }
}

pub(super) fn to_ack(event: &Event<'_>, cid: String, sent: &Content<'_>) -> Ack<'static> {
    let text = match (&event.kind, sent) {
        (EventKind::Message { text, .. }, Content::Text { text: sent, .. }) if text != sent => Some(text.to_string()),
        (EventKind::Act { act, .. }, Content::Act(sent)) if act != sent => text_of(&mut act.clone()).cloned(),
        _ => None,
    };
    Ack { session: event.session, cid: cid.into(), seq: event.seq, ts: event.ts, dup: true, text }
}

fn text_of(act: &mut Act) -> Option<&mut String> {
    match act {
        Act::Note { text, .. } | Act::Edit { text, .. } | Act::Rate { comment: text, .. } => Some(text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::SessionId;

    #[test]
    fn filtered_text_replaces_the_sent_text_in_event_and_ack() {
        for sent in [Content::text("4242"), Content::Act(Act::Edit { seq: 1, text: "4242".into() })] {
            for text in [None, Some("****".to_owned())] {
                let ack = Ack { session: SessionId(1), cid: "c".into(), seq: 2, ts: 3, dup: true, text };
                let event = from_ack(&ack, Party::System, sent.clone());
                assert_eq!(serde_json::to_value(&event).unwrap()["text"], ack.text.as_deref().unwrap_or("4242"));
                assert_eq!(to_ack(&event, "c".into(), &sent), ack);
            }
        }
    }
}
