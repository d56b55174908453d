//! Lists the text fields of the site's API from its OpenAPI document.
//! Invariant: every text field of the document is in the list, wherever it is nested.

use serde_json::Value;
use std::collections::BTreeMap;

/// The location of a text in a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    Path(String),
    Query(String),
    Header(String),
    /// A dotted path. `[]` means each item of a list, and `{name}` and `{value}` mean the keys and values of an object.
    Body(String),
}

/// A text field of a request.
#[derive(Debug, Clone)]
pub struct Field {
    pub operation: String,
    pub method: String,
    pub path: String,
    pub location: Location,
    /// Whether the document restricts the texts with an enum, a pattern or a constant.
    pub is_restricted: bool,
}

impl Field {
    /// Returns the name that the test tables use for this field, such as `canned_set body text`.
    pub fn name(&self) -> String {
        let (kind, name) = match &self.location {
            Location::Path(name) => ("path", name),
            Location::Query(name) => ("query", name),
            Location::Header(name) => ("header", name),
            Location::Body(name) => ("body", name),
        };
        format!("{} {kind} {name}", self.operation)
    }
}

/// Returns every text field of every request.
pub fn text_fields(document: &Value) -> Vec<Field> {
    let mut fields = Vec::new();
    for (path, methods) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            let mut locations = Vec::new();
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                let name = parameter["name"].as_str().unwrap_or_default();
                for (at, is_restricted) in texts_of(document, &parameter["schema"]) {
                    let name = format!("{name}{at}");
                    let location = match parameter["in"].as_str() {
                        Some("path") => Location::Path(name),
                        Some("query") => Location::Query(name),
                        _ => Location::Header(name),
                    };
                    locations.push((location, is_restricted));
                }
            }
            let body = &operation["requestBody"]["content"]["application/json"]["schema"];
            locations
                .extend(texts_of(document, body).into_iter().map(|(at, restricted)| (Location::Body(at), restricted)));
            let field = |(location, is_restricted)| Field {
                operation: operation["operationId"].as_str().unwrap_or_default().to_owned(),
                method: method.to_uppercase(),
                path: path.clone(),
                location,
                is_restricted,
            };
            fields.extend(locations.into_iter().map(field));
        }
    }
    fields
}

/// Returns the locations of text fields in a schema, and whether the document restricts their texts.
pub fn texts_of(document: &Value, schema: &Value) -> BTreeMap<String, bool> {
    let mut found = BTreeMap::new();
    walk(document, schema, "", &mut found);
    found
}

fn walk(document: &Value, schema: &Value, at: &str, found: &mut BTreeMap<String, bool>) {
    if let Some(reference) = schema["$ref"].as_str() {
        let target = document.pointer(reference.trim_start_matches('#')).unwrap_or(&Value::Null);
        return walk(document, target, at, found);
    }
    for kind in ["oneOf", "anyOf", "allOf"] {
        for one in schema[kind].as_array().into_iter().flatten() {
            walk(document, one, at, found);
        }
    }
    let types = &schema["type"];
    let has_type =
        |name: &str| types == name || types.as_array().is_some_and(|types| types.iter().any(|one| one == name));
    if has_type("string") {
        let is_restricted = !schema["enum"].is_null() || !schema["pattern"].is_null() || !schema["const"].is_null();
        // If one of several alternatives is unrestricted, so is the field.
        *found.entry(at.to_owned()).or_insert(true) &= is_restricted;
    }
    if has_type("array") {
        walk(document, &schema["items"], &format!("{at}[]"), found);
    }
    let properties = schema["properties"].as_object();
    for (name, property) in properties.into_iter().flatten() {
        let inner = if at.is_empty() { name.clone() } else { format!("{at}.{name}") };
        walk(document, property, &inner, found);
    }
    if has_type("object") && properties.is_none_or(serde_json::Map::is_empty) {
        // An object without properties may contain anything.
        found.insert(format!("{at}{{name}}"), false);
        found.insert(format!("{at}{{value}}"), false);
    }
}

/// Returns a copy of `body` with `text` at the path `at`, or `None` if the body has no such path.
pub fn with_text(body: &Value, at: &str, text: &str) -> Option<Value> {
    if at.is_empty() {
        return body.is_string().then(|| text.into());
    }
    if let Some(rest) = at.strip_prefix("[]") {
        let rest = rest.trim_start_matches('.');
        let list = body.as_array()?;
        let (index, replaced) =
            list.iter().enumerate().find_map(|(index, one)| Some((index, with_text(one, rest, text)?)))?;
        let mut list = list.clone();
        list[index] = replaced;
        return Some(list.into());
    }
    let mut object = body.as_object()?.clone();
    match at {
        "{name}" => {
            let (name, value) = object.iter().next().map(|(name, value)| (name.clone(), value.clone()))?;
            object.remove(&name);
            object.insert(text.to_owned(), value);
        }
        "{value}" => {
            let name = object.keys().next()?.clone();
            object.insert(name, text.into());
        }
        _ => {
            let end = at.find(['.', '[', '{']).unwrap_or(at.len());
            let (name, rest) = at.split_at(end);
            let replaced = with_text(object.get(name)?, rest.trim_start_matches('.'), text)?;
            object.insert(name.to_owned(), replaced);
        }
    }
    Some(object.into())
}

/// Returns whether a response contains the whole text, as a string or as a key.
pub fn contains_text(response: &Value, text: &str) -> bool {
    match response {
        Value::String(found) => found == text,
        Value::Array(items) => items.iter().any(|item| contains_text(item, text)),
        Value::Object(items) => items.iter().any(|(name, value)| name == text || contains_text(value, text)),
        _ => false,
    }
}
