//! What a webhook has asked for: its kinds of events, and whether they include the customer and the ticket.
//! Invariant: notes, `opened`, `missed` and the details are sent only to a webhook that names them.

use node_sockets::connection::client_event;
use proto::client::EVENT_KINDS;
use proto::ids::{SessionId, VisitorId, WebhookId};
use proto::log::command::{Event, EventBody};
use proto::model::webhook::WebhookRules;

/// A conversation began.
pub const OPENED_KIND: &str = "opened";
/// The visitor has not read a reply.
pub const MISSED_KIND: &str = "missed";
const NOTE_KIND: &str = "note";
/// An earlier session was merged into this one.
const MERGED_KIND: &str = "merged";
/// `WebhookRules` is frozen, so this option is stored among its kinds. No request can name it there.
const DETAILS_OPTION: &str = "+details";
/// Webhooks and plug-ins are numbered from 1, so none has this bit.
const MISSED_CURSOR_BIT: u64 = 1 << 62;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Never empty.
    pub kinds: Vec<String>,
    pub has_details: bool,
}

/// The kinds of all events of a session.
pub fn session_kinds() -> impl Iterator<Item = &'static str> {
    EVENT_KINDS.into_iter().chain([MERGED_KIND])
}

impl Subscription {
    /// The subscription for a request. Without any kinds, it has all events of a session except notes.
    pub fn new(mut kinds: Vec<String>, has_details: bool) -> Subscription {
        if kinds.is_empty() {
            kinds.extend(session_kinds().filter(|kind| *kind != NOTE_KIND).map(str::to_owned));
        }
        Subscription { kinds, has_details }
    }

    pub fn of(rules: &WebhookRules) -> Subscription {
        let mut kinds: Vec<String> = rules.kinds.iter().filter(|kind| *kind != DETAILS_OPTION).cloned().collect();
        let has_details = kinds.len() < rules.kinds.len();
        // Releases up to 0.5.0 stored no kinds for a webhook that gets all events, including notes.
        if kinds.is_empty() {
            kinds.extend(session_kinds().map(str::to_owned));
            kinds.sort_unstable();
        }
        Subscription { kinds, has_details }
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

/// Whether a webhook for these kinds gets the event.
pub fn is_subscribed(kinds: &[String], event: &Event) -> bool {
    let kind = client_event(SessionId(0), VisitorId(0), event, true).kind.name();
    let has = |kind: &str| kinds.iter().any(|wanted| wanted == kind);
    // An edit of a note contains the note's text, so it also requires a subscription to notes.
    has(kind) && (has(NOTE_KIND) || !matches!(event.body, EventBody::Private(_)))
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
    fn a_new_webhook_gets_notes_only_if_it_lists_them() {
        for has_details in [false, true] {
            let new = Subscription::new(Vec::new(), has_details);
            let rules = WebhookRules { url: String::new(), kinds: new.to_stored(), give_up_s: 1, on: true };
            let stored = Subscription::of(&rules);
            let missing: Vec<&str> = session_kinds().filter(|kind| !stored.names(kind)).collect();
            assert_eq!(missing, [NOTE_KIND]);
            assert_eq!(stored.reveals_customers(), has_details);
            assert!(!stored.names(OPENED_KIND) && !stored.names(MISSED_KIND));
        }
        assert_eq!(Subscription::new(vec![NOTE_KIND.into()], false).kinds, [NOTE_KIND]);
    }

    #[test]
    fn a_webhook_stored_without_kinds_keeps_all_its_events() {
        for kinds in [Vec::new(), vec![DETAILS_OPTION.to_owned()]] {
            let has_details = !kinds.is_empty();
            let stored = Subscription::of(&WebhookRules { url: String::new(), kinds, give_up_s: 1, on: true });
            assert!(stored.kinds.len() == session_kinds().count() && session_kinds().all(|kind| stored.names(kind)));
            assert_eq!(stored.has_details, has_details);
            assert_eq!(Subscription::new(stored.kinds.clone(), has_details), stored, "an update keeps them");
        }
    }
}
