//! Collects the fields that a request changes, for its audit entry. Every `Patch` reports here.
//! Invariant: no secret and nothing that identifies a customer is kept, because only the erasure of the whole
//! site removes values from an audit entry.
//!
//! | Value | Logged |
//! |---|---|
//! | Numbers, booleans, and the fields in `LOGGED` | As they are |
//! | Other texts, in a site's own log | Masked and shortened, unless the field's name has a word of `WITHHELD` |
//! | Conditions, in a site's own log | The names of the facts that they test, if those differ |
//! | Other lists and objects, such as filters and headers | Without values |

use super::audited_text::{excerpts, masked};
use serde::Serialize;
use serde_json::{Map, Value, json};
use std::cell::RefCell;

/// The fields whose texts and lists are logged, because they hold identifiers or fixed choices.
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
const NESTED: [&str; 9] =
    ["actions", "fields", "greeting", "hours", "label", "setting", "sso", "steps", "ticket_limits"];
/// A field with one of these words in its name can hold a credential, a visitor's address or name, like a blocked
/// `word`, or a text from a conversation, like an `answer` from the review queue.
const WITHHELD: [&str; 11] =
    ["answer", "body", "error", "key", "network", "password", "path", "secret", "token", "url", "word"];

tokio::task_local! {
    static CURRENT: RefCell<Changes>;
}

#[derive(Debug, Default)]
pub struct Changes {
    /// The changed fields, each as `[before, after]`, or as `[]` if its values are not logged.
    fields: Map<String, Value>,
    logs_texts: bool,
}

/// Runs a request's handler, and returns what it has recorded. `logs_texts`: the entry is for a site's own log.
pub async fn collect<T>(logs_texts: bool, handler: impl Future<Output = T>) -> (T, Changes) {
    let changes = RefCell::new(Changes { fields: Map::new(), logs_texts });
    CURRENT.scope(changes, async { (handler.await, CURRENT.with(RefCell::take)) }).await
}

/// Records how two JSON objects differ. `before` is null for something new. If an update starts again, its last
/// attempt counts. Does nothing in a request that is not audited.
pub fn record(before: &impl Serialize, after: &impl Serialize) {
    let _ = CURRENT.try_with(|changes| changes.borrow_mut().compare("", &json!(before), &json!(after)));
}

/// Records the values of something that is deleted. Pass it in the form that its `Patch` changes.
pub fn record_removal(before: &impl Serialize) {
    record(before, &());
}

/// Records that a field was set, without its values.
pub fn record_without_values(field: &str) {
    let _ = CURRENT.try_with(|changes| changes.borrow_mut().fields.insert(field.to_owned(), json!([])));
}

impl Changes {
    /// Appends a space and the changes as JSON, within `bytes_max` in all. The longest values are omitted first.
    pub fn append_to(mut self, target: &str, bytes_max: usize) -> String {
        while !self.fields.is_empty() {
            let text = format!("{target} {}", json!(self.fields));
            if text.len() <= bytes_max {
                return text;
            }
            let pairs = self.fields.values_mut().filter(|pair| !is_empty(pair));
            if let Some(longest) = pairs.max_by_key(|pair| pair.to_string().len()) {
                *longest = json!([]);
            } else if let Some(last) = self.fields.keys().next_back().cloned() {
                self.fields.shift_remove(&last);
            }
        }
        target.to_owned()
    }

    fn compare(&mut self, prefix: &str, before: &Value, after: &Value) {
        for name in [after, before].into_iter().filter_map(Value::as_object).flat_map(Map::keys) {
            let field = format!("{prefix}{name}");
            let pair = [&before[name], &after[name]];
            if field == "actions" && pair.iter().any(|value| value.is_array()) {
                self.compare("actions.", &numbered(pair[0]), &numbered(pair[1]));
            } else if (NESTED.contains(&field.as_str()) || prefix.starts_with("actions."))
                && pair.iter().any(|value| value.is_object())
            {
                self.compare(&format!("{field}."), pair[0], pair[1]);
            } else if pair[0] == pair[1] || pair.into_iter().all(is_empty) {
                self.fields.shift_remove(&field);
            } else {
                let values = self.values(&field, pair);
                self.fields.insert(field, values);
            }
        }
    }

    fn values(&self, field: &str, pair: [&Value; 2]) -> Value {
        let is_plain = |value: &Value| value.is_null() || value.is_boolean() || value.is_number();
        let is_listed = LOGGED.contains(&field) || field.starts_with("setting.") || field.contains(".transfer.");
        if is_listed || pair.into_iter().all(is_plain) {
            return json!(pair);
        }
        if self.logs_texts && field == "when" {
            let facts = pair.map(tested_facts);
            if facts[0] != facts[1] {
                return json!(facts);
            }
        }
        let is_text = pair.iter().all(|value| value.is_null() || value.is_string());
        if !self.logs_texts || !is_text || field.split(['.', '_']).any(|word| WITHHELD.contains(&word)) {
            return json!([]);
        }
        json!(excerpts(pair.map(|value| value.as_str().map(masked))))
    }
}

/// The names of the facts in a list of conditions. The values are left out, because they can be a customer's address or
/// name.
fn tested_facts(conditions: &Value) -> Option<Vec<String>> {
    let all = conditions.as_array()?.iter();
    let all = all.flat_map(|one| one["any"].as_array().map_or(std::slice::from_ref(one), Vec::as_slice));
    all.map(|condition| condition["fact"].as_str().map(masked)).collect()
}

/// A list as an object, with keys from 1.
fn numbered(list: &Value) -> Value {
    let items = list.as_array().into_iter().flatten().enumerate();
    Value::Object(items.map(|(at, item)| ((at + 1).to_string(), item.clone())).collect())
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
        collect(true, handler).await.1
    }

    #[actix_web::test]
    async fn a_patch_records_the_old_and_new_value_of_what_differs() {
        let stored = json!({ "days": 0, "on": true, "role": "agent", "team": "t1", "hours": { "zone": "UTC" } });
        let body = json!({ "days": 90, "on": true, "role": "admin", "team": null, "hours": { "zone": "CET" } });
        let expected =
            json!({ "days": [0, 90], "role": ["agent", "admin"], "team": ["t1", null], "hours.zone": ["UTC", "CET"] });
        assert_eq!(json!(patched(stored, body).await.fields), expected);
    }

    #[actix_web::test]
    async fn secrets_and_conditions_are_recorded_without_values() {
        let stored = json!({ "url": "https://a.example/s3cret" });
        let body = json!({ "url": null, "key": "s3cret", "when": ["mia@home.example"], "config": { "pin": 1234 } });
        assert_eq!(
            json!(patched(stored, body).await.fields),
            json!({ "url": [], "key": [], "when": [], "config": [] })
        );
    }

    #[actix_web::test]
    async fn conditions_are_recorded_as_the_facts_that_they_test() {
        let subject = json!({ "fact": "subject", "contains": "Mia Wong" });
        let email = json!({ "fact": "email", "is": ["mia@home.example"] });
        for (when, expected) in [
            (json!([subject, email]), json!([["subject"], ["subject", "email"]])),
            (json!([{ "any": [email, subject] }]), json!([["subject"], ["email", "subject"]])),
            (json!([{ "fact": "subject", "contains": "Ann Lee" }]), json!([])),
        ] {
            let changes = patched(json!({ "when": [subject] }), json!({ "when": when })).await;
            assert_eq!(json!(changes.fields), json!({ "when": expected }));
        }
    }

    #[actix_web::test]
    async fn teams_texts_are_logged_at_any_depth_without_contact_details() {
        let stored = json!({ "name": "Sales", "greeting": { "en": "Hi" }, "actions": [{ "say": "Bye" }] });
        let body = json!({
            "name": "Shop", "greeting": { "en": "Hello" }, "fields": { "signature": "Ann, ann@shop.example" },
            "actions": [{ "say": "Ciao" }, { "transfer": { "team": "t32191965" } }],
            "client_secret": "s3cret", "body": "pin=s3cret",
        });
        let expected = json!({
            "name": ["Sales", "Shop"], "greeting.en": ["Hi", "Hello"], "fields.signature": [null, "Ann, ***"],
            "actions.1.say": ["Bye", "Ciao"], "actions.2.transfer.team": [null, "t32191965"],
            "client_secret": [], "body": [],
        });
        assert_eq!(json!(patched(stored, body).await.fields), expected);
    }

    #[actix_web::test]
    async fn blocklist_entries_are_recorded_without_values() {
        let handler = async { record(&json!({ "word": "Mia Wong" }), &json!({ "network": "192.0.2.0/24" })) };
        let ((), changes) = collect(true, handler).await;
        assert_eq!(json!(changes.fields), json!({ "word": [], "network": [] }));
    }

    #[actix_web::test]
    async fn operators_log_has_no_texts() {
        let ((), changes) = collect(false, async { record(&(), &json!({ "location": "/backups" })) }).await;
        assert_eq!(json!(changes.fields), json!({ "location": [] }));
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
