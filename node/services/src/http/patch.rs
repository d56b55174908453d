//! The body of an update: a JSON merge patch (RFC 7396), except that an empty object clears the stored one.
//! Invariant: a field that the body omits keeps its stored value, in nested objects too.

use super::{changes, json_errors};
use node_base::http::problem::Problem;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::marker::PhantomData;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

/// The fields of a `T` that a request changes. Null resets a field, and a list replaces the stored list.
#[derive(Debug)]
pub struct Patch<T> {
    fields: Map<String, Value>,
    described_by: PhantomData<T>,
}

impl<T> Patch<T> {
    /// Returns `stored` with the changes. Without a stored value, omitted fields get their defaults. The audit log
    /// gets the difference.
    /// # Errors
    /// 400: a field is unknown or has the wrong type, or the result lacks a required one.
    pub fn apply<S: Serialize + DeserializeOwned>(&self, stored: Option<&S>) -> Result<S, Problem> {
        // The merge drops nulls, which would hide a misspelled name.
        for (name, _) in self.fields.iter().filter(|(_, value)| value.is_null()) {
            let problem = json_errors::from_value::<S>(&json!({ name: null })).err();
            problem.filter(|problem| problem.detail.contains("unknown field")).map_or(Ok(()), Err)?;
        }
        let mut merged = serde_json::to_value(stored).expect("settings are plain data");
        merge(&mut merged, &self.fields);
        let changed: S = json_errors::from_value(&merged)?;
        changes::record(&stored, &changed);
        Ok(changed)
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        self.fields.get(name)
    }

    /// Removes a field that the handler applies itself, such as a secret. The audit log gets only its name.
    pub fn take(&mut self, name: &str) -> Option<Value> {
        let value = self.fields.shift_remove(name)?;
        if !changes::is_empty(&value) {
            changes::record_without_values(name);
        }
        Some(value)
    }

    /// Drops the fields that only responses have, so that a response can be sent back.
    pub fn ignoring(mut self, read_only: &[&str]) -> Patch<T> {
        self.fields.retain(|name, _| !read_only.contains(&name.as_str()));
        self
    }
}

fn merge(stored: &mut Value, changes: &Map<String, Value>) {
    let mut fields = match stored.take() {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    for (name, change) in changes {
        match change {
            Value::Null => drop(fields.shift_remove(name)),
            Value::Object(nested) if !nested.is_empty() => merge(fields.entry(name).or_insert(Value::Null), nested),
            value => drop(fields.insert(name.clone(), value.clone())),
        }
    }
    *stored = Value::Object(fields);
}

impl<T> Clone for Patch<T> {
    fn clone(&self) -> Patch<T> {
        Patch { fields: self.fields.clone(), described_by: PhantomData }
    }
}

impl<'de, T> Deserialize<'de> for Patch<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Patch<T>, D::Error> {
        Ok(Patch { fields: Map::deserialize(deserializer)?, described_by: PhantomData })
    }
}

impl<T: ToSchema> PartialSchema for Patch<T> {
    fn schema() -> RefOr<Schema> {
        let mut schema = T::schema();
        if let RefOr::T(Schema::Object(object)) = &mut schema {
            object.required.clear();
        }
        schema
    }
}

impl<T: ToSchema> ToSchema for Patch<T> {
    /// Responses use the schema of `T`, in which fields can be required.
    fn name() -> Cow<'static, str> {
        format!("{}Change", T::name().trim_end_matches("Body")).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        T::schemas(schemas);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[derive(Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Setting {
        text: String,
        #[serde(default)]
        enabled: bool,
        #[serde(default)]
        inner: Inner,
    }

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct Inner {
        pages: Vec<String>,
        seconds: u32,
        names: BTreeMap<String, String>,
    }

    fn stored() -> Value {
        let inner = json!({ "pages": ["/cart", "/pay"], "seconds": 20, "names": { "plan": "pro", "tier": "1" } });
        json!({ "text": "Hi", "enabled": true, "inner": inner })
    }

    fn patched(stored: Option<Value>, patch: Value) -> Result<Value, String> {
        let stored: Option<Setting> = stored.map(|setting| serde_json::from_value(setting).unwrap());
        let patch: Patch<Setting> = serde_json::from_value(patch).unwrap();
        patch.apply(stored.as_ref()).map(|setting| json!(setting)).map_err(|problem| problem.detail)
    }

    #[test]
    fn a_patch_changes_only_what_it_names() {
        assert_eq!(patched(Some(stored()), json!({})), Ok(stored()));
        for (patch, pointer, value) in [
            (json!({ "text": "Hello" }), "/text", json!("Hello")),
            (json!({ "enabled": null }), "/enabled", json!(false)),
            (json!({ "inner": { "seconds": 5 } }), "/inner/seconds", json!(5)),
            (json!({ "inner": { "pages": ["/"] } }), "/inner/pages", json!(["/"])),
            (json!({ "inner": { "names": { "tier": null } } }), "/inner/names", json!({ "plan": "pro" })),
            (json!({ "inner": { "names": {} } }), "/inner/names", json!({})),
        ] {
            let mut expected = stored();
            *expected.pointer_mut(pointer).unwrap() = value;
            assert_eq!(patched(Some(stored()), patch), Ok(expected));
        }
    }

    #[test]
    fn unknown_and_missing_fields_are_refused() {
        for (stored, patch, error) in [
            (None, json!({ "enabled": true }), "missing field `text`"),
            (Some(stored()), json!({ "text": null }), "missing field `text`"),
            (Some(stored()), json!({ "speaksas": null }), "unknown field `speaksas`"),
            (Some(stored()), json!({ "inner": { "seconds": "5" } }), "inner.seconds: invalid type"),
        ] {
            let detail = patched(stored, patch).unwrap_err();
            assert!(detail.contains(error), "{detail}");
        }
    }
}
