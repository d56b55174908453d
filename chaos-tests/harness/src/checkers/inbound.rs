//! Checks the messages that arrive through a channel or a mailbox.
//! Invariant: an accepted message is stored once, and any other at most once.

use std::collections::BTreeMap;

/// The outcome of a delivery, as the sender sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Delivery {
    /// No attempt has had a final response.
    Unknown,
    Accepted,
    /// A permanent rejection, with its status and body. All test messages are valid, so this counts as a lost message.
    Refused(String),
}

/// Returns the violations. `sent` is keyed by each message's unique text. `stored` lists all stored visitor messages.
pub fn check(sent: &BTreeMap<String, Delivery>, stored: &[String]) -> Vec<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for text in stored {
        *counts.entry(text).or_default() += 1;
    }
    let mut violations = Vec::new();
    for (text, delivery) in sent {
        match (delivery, counts.remove(text.as_str()).unwrap_or(0)) {
            (_, count @ 2..) => violations.push(format!("{text:?} is stored {count} times")),
            (Delivery::Accepted, 0) => violations.push(format!("{text:?} was accepted, but is not stored")),
            (Delivery::Refused(why), _) => violations.push(format!("{text:?} got a final refusal: {why}")),
            _ => {}
        }
    }
    violations.extend(counts.into_keys().map(|text| format!("{text:?} is stored, but was never sent")));
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(delivery: Delivery, stored: &[&str]) -> Vec<String> {
        let stored: Vec<String> = stored.iter().map(|text| (*text).to_owned()).collect();
        check(&BTreeMap::from([("a".to_owned(), delivery)]), &stored)
    }

    #[test]
    fn an_accepted_message_must_be_stored_once() {
        assert!(violations(Delivery::Accepted, &["a"]).is_empty());
        assert_eq!(violations(Delivery::Accepted, &[]), ["\"a\" was accepted, but is not stored"]);
        assert_eq!(violations(Delivery::Accepted, &["a", "a"]), ["\"a\" is stored 2 times"]);
    }

    #[test]
    fn an_unanswered_message_may_be_stored_at_most_once() {
        assert!(violations(Delivery::Unknown, &[]).is_empty());
        assert!(violations(Delivery::Unknown, &["a"]).is_empty());
        assert_eq!(violations(Delivery::Unknown, &["a", "a"]), ["\"a\" is stored 2 times"]);
    }

    #[test]
    fn final_refusals_and_invented_messages_are_violations() {
        assert_eq!(violations(Delivery::Refused("404".to_owned()), &[]), ["\"a\" got a final refusal: 404"]);
        assert_eq!(violations(Delivery::Accepted, &["a", "b"]), ["\"b\" is stored, but was never sent"]);
    }
}
