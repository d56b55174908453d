//! The bodies that have every text field of macros, conditions and automation rules.

use serde_json::{Value, json};

pub fn macro_bodies() -> Vec<Value> {
    vec![
        json!({ "actions": [{ "say": "a" }, { "note": "b" }, { "label": "c" }, { "unlabel": "d" }, { "close": "e" }] }),
        json!({ "actions": [{ "transfer": { "agent": "a1" } }] }),
        json!({ "actions": [{ "transfer": { "team": "t9" } }] }),
    ]
}

/// Conditions that never match, with every operator that takes a text, alone and in a group.
pub fn conditions() -> Value {
    let mut all = vec![
        json!({ "fact": "what nobody says", "is": ["b"] }),
        json!({ "fact": "c", "starts_with": "d" }),
        json!({ "fact": "e", "contains": "f" }),
        json!({ "fact": "g", "is_not": ["h"] }),
        json!({ "fact": "i", "contains_any": ["j"] }),
        json!({ "fact": "k", "contains_none": ["l"] }),
        json!({ "fact": "m", "matches": ["n*"] }),
    ];
    let group = json!({ "any": all });
    all.push(group);
    all.into()
}

pub fn automation_bodies() -> Vec<Value> {
    let when = conditions();
    let all = json!([{ "say": "a" }, { "note": "b" }, { "label": "c" }, { "unlabel": "d" }, { "priority": "high" }, { "close": "e" }]);
    let lists = [all, json!([{ "transfer": { "agent": "a1" } }]), json!([{ "transfer": { "team": "t9" } }])];
    lists.map(|actions| json!({ "on": false, "trigger": "rated", "when": when, "actions": actions })).into()
}
