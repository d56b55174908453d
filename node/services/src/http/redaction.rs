//! Removes a customer's stored data from the response to a write, if the caller may not read it.
//! Invariant: a response keeps all its fields, so that typed clients can still parse it.

use crate::auth::access::Caller;
use node_sockets::calls::sessions::{AttributesView, Conversation, SessionState};
use node_sockets::reads::customers::{Customer, DETAILS};
use node_sockets::site::desk::ChannelName;
use serde_json::Value;
use std::collections::BTreeMap;

/// Replaces a contact detail that the caller did not send, whether or not one is stored. Null is not used, because a
/// program that sends the response back would then delete the detail.
const HIDDEN: &str = "[hidden]";

/// Whether a write must ignore this value, because the caller got it in place of a contact detail.
pub fn is_placeholder(caller: &Caller, name: &str, value: &Value) -> bool {
    *value == HIDDEN && DETAILS.contains(&name) && !caller.can_read_conversations()
}

/// Without the read scope, the result has only the IDs and the `sent` values.
pub fn customer_for(caller: &Caller, customer: Customer, sent: Vec<(String, Option<String>)>) -> Customer {
    if caller.can_read_conversations() {
        return customer;
    }
    let mut sent: BTreeMap<String, Option<String>> = sent.into_iter().collect();
    let user = sent.remove("user").flatten();
    let [name, email, phone] =
        ["name", "email", "phone"].map(|name| sent.remove(name).unwrap_or_else(|| Some(HIDDEN.to_owned())));
    let attributes = sent.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    Customer {
        session: customer.session,
        visitor: customer.visitor,
        user,
        name,
        email,
        phone,
        identified: false,
        attributes,
        channel: ChannelName::Web,
        state: SessionState::Closed,
        conversations: 0,
        at_ms: 0,
        blocked_until_ms: None,
    }
}

/// Without the read scope, the result has only the state that the next write depends on.
pub fn conversation_for(caller: &Caller, conversation: Conversation) -> Conversation {
    if caller.can_read_conversations() {
        return conversation;
    }
    Conversation {
        labels: Vec::new(),
        attributes: AttributesView::default(),
        customer_name: None,
        identity: None,
        rating: None,
        facts: Vec::new(),
        link: None,
        prompts: Vec::new(),
        ..conversation
    }
}
