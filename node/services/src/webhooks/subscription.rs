//! What a webhook has asked for: its kinds of events, and whether they include the customer and the ticket.
//! Invariant: `opened`, `missed` and the details are sent only to a webhook that names them.

use node_sockets::connection::client_event;
use proto::ids::{SessionId, VisitorId, WebhookId};
use proto::log::command::{Event, EventBody};
use proto::model::webhook::WebhookRules;

/// A conversation began.
pub const OPENED_KIND: &str = "opened";
/// The visitor has not read a reply.
pub const MISSED_KIND: &str = "missed";
/// `WebhookRules` is frozen, so this option is stored among its kinds. No request can name it there.
const DETAILS_OPTION: &str = "+details";
/// Webhooks and plug-ins are numbered from 1, so none has this bit.
const MISSED_CURSOR_BIT: u64 = 1 << 62;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Empty means all events of a session.
    pub kinds: Vec<String>,
    pub has_details: bool,
}

impl Subscription {
    pub fn of(rules: &WebhookRules) -> Subscription {
        let kinds: Vec<String> = rules.kinds.iter().filter(|kind| *kind != DETAILS_OPTION).cloned().collect();
        Subscription { has_details: kinds.len() < rules.kinds.len(), kinds }
    }

    /// The value of `WebhookRules::kinds`.
    pub fn to_stored(&self) -> Vec<String> {
        let mut stored = self.kinds.clone();
        stored.extend(self.has_details.then(|| DETAILS_OPTION.to_owned()));
        stored.sort_unstable();
        stored.dedup();
        stored
    }

    pub fn names(&self, kind: &str) -> bool {
        self.kinds.iter().any(|wanted| wanted == kind)
    }

    /// Whether payloads include stored data about customers, beyond what the events contain.
    pub fn reveals_customers(&self) -> bool {
        self.has_details || self.names(MISSED_KIND)
    }
}

/// The ID under which shards store the progress of a webhook's `missed` events. They wait for a delay, so they have
/// their own position in the feed, and hold up no other event.
pub fn missed_cursor(webhook: WebhookId) -> WebhookId {
    WebhookId(webhook.0 | MISSED_CURSOR_BIT)
}

/// Whether a webhook for these kinds gets the event. Without any kinds, it gets all.
pub fn is_subscribed(kinds: &[String], event: &Event) -> bool {
    // Most webhooks subscribe to every kind, so skip the copy that is needed to determine the event's kind.
    if kinds.is_empty() {
        return true;
    }
    let kind = client_event(SessionId(0), VisitorId(0), event, true).kind.name();
    let has = |kind: &str| kinds.iter().any(|wanted| wanted == kind);
    // An edit of a note contains the note's text, so it also requires a subscription to notes.
    has(kind) && (has("note") || !matches!(event.body, EventBody::Private(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::Party;

    #[test]
    fn a_webhook_without_notes_gets_no_edits_of_notes() {
        use proto::model::action::{Act, PrivateAct};
        let (from, act) = (Party::System, Act::Edit { seq: 1, text: "secret".into() });
        let private = PrivateAct { from, device: "d".into(), n: 0, cid: "c".into(), act, attachments: Vec::new() };
        let event = Event { seq: 2, ts_ms: 1, body: EventBody::Private(Box::new(private)) };
        assert!(!is_subscribed(&["edited".into()], &event));
        assert!(is_subscribed(&["edited".into(), "note".into()], &event));
    }

    #[test]
    fn details_keep_a_subscription_to_all_events_and_add_no_kind() {
        for has_details in [false, true] {
            let all = Subscription { kinds: Vec::new(), has_details };
            let rules = WebhookRules { url: String::new(), kinds: all.to_stored(), give_up_s: 1, on: true };
            assert_eq!(rules.kinds.is_empty(), !has_details);
            assert_eq!(Subscription::of(&rules), all);
            assert_eq!(all.reveals_customers(), has_details);
            assert!(!all.names(OPENED_KIND) && !all.names(MISSED_KIND));
        }
    }
}
