//! Collects the fields that a request changes, for its audit entry. Every `Patch` reports here.
//! Invariant: no free text is kept. It can be a secret or a customer's data, and an audit entry cannot be erased.

use serde::Serialize;
use serde_json::{Map, Value, json};
use std::cell::RefCell;

/// The fields whose texts and lists are logged, because they hold identifiers or fixed choices. Numbers and booleans
/// are always logged. Any other field is logged without its values.
const LOGGED: [&str; 29] = [
    "again",
    "agent",
    "api_key",
    "bots",
    "channels",
    "color",
    "corner",
    "events",
    "format",
    "hours",
    "hours.days",
    "hours.week",
    "hours.zone",
    "identity",
    "kinds",
    "language",
    "llm",
    "mailbox",
    "method",
    "on_filter_error",
    "plugins",
    "role",
    "scopes",
    "setting",
    "team",
    "teams",
    "trigger",
    "type",
    "visibility",
];
/// The objects that are compared field by field. The others can have keys and numbers that a user chose.
const NESTED: [&str; 4] = ["hours", "sso", "steps", "ticket_limits"];

tokio::task_local! {
    static CURRENT: RefCell<Changes>;
}

/// The changed fields, each as `[before, after]`, or as `[]` if its values are not logged.
#[derive(Debug, Default)]
pub struct Changes(Map<String, Value>);

/// Runs a request's handler, and returns what it has recorded.
pub async fn collect<T>(handler: impl Future<Output = T>) -> (T, Changes) {
    CURRENT.scope(RefCell::default(), async { (handler.await, CURRENT.with(RefCell::take)) }).await
}

/// Records how two JSON objects differ. `before` is null for something new. If an update starts again, its last
/// attempt counts. Does nothing in a request that is not audited.
pub fn record(before: &impl Serialize, after: &impl Serialize) {
    let _ = CURRENT.try_with(|changes| changes.borrow_mut().compare("", &json!(before), &json!(after)));
}

/// Records that a field was set, without its values.
pub fn record_without_values(field: &str) {
    let _ = CURRENT.try_with(|changes| changes.borrow_mut().0.insert(field.to_owned(), json!([])));
}

impl Changes {
    /// Appends a space and the changes as JSON, within `bytes_max` in all. The longest values are omitted first.
    pub fn append_to(mut self, target: &str, bytes_max: usize) -> String {
        while !self.0.is_empty() {
            let text = format!("{target} {}", json!(self.0));
            if text.len() <= bytes_max {
                return text;
            }
            let pairs = self.0.values_mut().filter(|pair| !is_empty(pair));
            if let Some(longest) = pairs.max_by_key(|pair| pair.to_string().len()) {
                *longest = json!([]);
            } else if let Some(last) = self.0.keys().next_back().cloned() {
                self.0.shift_remove(&last);
            }
        }
        target.to_owned()
    }

    fn compare(&mut self, prefix: &str, before: &Value, after: &Value) {
        for name in [after, before].into_iter().filter_map(Value::as_object).flat_map(Map::keys) {
            let field = format!("{prefix}{name}");
            let pair = [&before[name], &after[name]];
            if NESTED.contains(&field.as_str()) && pair.iter().any(|value| value.is_object()) {
                self.compare(&format!("{field}."), pair[0], pair[1]);
            } else if pair[0] == pair[1] || pair.into_iter().all(is_empty) {
                self.0.shift_remove(&field);
            } else {
                let is_plain = |value: &Value| value.is_null() || value.is_boolean() || value.is_number();
                let is_logged = LOGGED.contains(&field.as_str()) || pair.into_iter().all(is_plain);
                self.0.insert(field, if is_logged { json!(pair) } else { json!([]) });
            }
        }
    }
}

/// Whether a value is null, or an empty text, list or object.
pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::patch::Patch;

    async fn patched(stored: Value, body: Value) -> Changes {
        let mut patch: Patch<Value> = serde_json::from_value(body).unwrap();
        let handler = async {
            patch.take("key");
            patch.apply(Some(&stored)).unwrap();
        };
        collect(handler).await.1
    }

    #[actix_web::test]
    async fn a_patch_records_the_old_and_new_value_of_what_differs() {
        let stored = json!({ "days": 0, "on": true, "role": "agent", "team": "t1", "hours": { "zone": "UTC" } });
        let body = json!({ "days": 90, "on": true, "role": "admin", "team": null, "hours": { "zone": "CET" } });
        let expected =
            json!({ "days": [0, 90], "role": ["agent", "admin"], "team": ["t1", null], "hours.zone": ["UTC", "CET"] });
        assert_eq!(json!(patched(stored, body).await.0), expected);
    }

    #[actix_web::test]
    async fn secrets_and_free_texts_are_recorded_without_values() {
        let stored = json!({ "url": "https://a.example/s3cret" });
        let body = json!({ "url": null, "key": "s3cret", "when": ["mia@home.example"], "config": { "pin": 1234 } });
        assert_eq!(json!(patched(stored, body).await.0), json!({ "url": [], "key": [], "when": [], "config": [] }));
    }

    #[actix_web::test]
    async fn long_changes_lose_their_longest_values_first() {
        for (bytes_max, expected) in [
            (60, r#"/a {"days":[null,9],"teams":[null,["t1","t2"]]}"#),
            (40, r#"/a {"days":[null,9],"teams":[]}"#),
            (20, r#"/a {"days":[]}"#),
            (5, "/a"),
        ] {
            let changes = patched(json!({}), json!({ "days": 9, "teams": ["t1", "t2"] })).await;
            assert_eq!(changes.append_to("/a", bytes_max), expected);
        }
    }
}
