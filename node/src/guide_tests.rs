//! Checks every JSON example in the guides against the OpenAPI documents, as the request or response body of the route
//! that precedes it.

/// The cluster's tests send the same examples to a node.
#[path = "../../chaos-tests/harness/src/guide_examples.rs"]
mod guide_examples;

use guide_examples::{GUIDES, examples};
use serde_json::{Deserializer, Map, Value};

fn guide(name: &str) -> String {
    std::fs::read_to_string(format!("../docs/{name}")).expect(name)
}

/// The schema of a route's request body, or else of its response.
fn schema_of<'a>(document: &'a Value, (method, path): (&str, &str)) -> Option<&'a Value> {
    let method = method.to_lowercase();
    let matches_path = |known: &str| {
        let mut parts = known.split('/').zip(path.split('/'));
        known.split('/').count() == path.split('/').count()
            && parts.all(|(known, part)| known == part || known.starts_with('{'))
    };
    let all = document["paths"].as_object()?.iter();
    let all = all.filter(|(known, methods)| matches_path(known) && !methods[method.as_str()].is_null());
    let (_, methods) = all.min_by_key(|(known, _)| known.matches('{').count())?;
    let operation = &methods[method.as_str()];
    let body = &operation["requestBody"]["content"]["application/json"]["schema"];
    let response = &operation["responses"]["200"]["content"]["application/json"]["schema"];
    Some(if body.is_null() { response } else { body })
}

fn kind_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Validates a value against the subset of JSON Schema that our documents use. `is_part` is true within an `allOf`,
/// whose other parts may define more fields.
fn find_error(document: &Value, schema: &Value, value: &Value, is_part: bool) -> Option<String> {
    if let Some(path) = schema["$ref"].as_str() {
        let target = document.pointer(path.trim_start_matches('#')).expect(path);
        return find_error(document, target, value, is_part);
    }
    let parts = |name: &str| schema[name].as_array().into_iter().flatten();
    if let Some(problem) = parts("allOf").find_map(|part| find_error(document, part, value, true)) {
        return Some(problem);
    }
    for choice in ["oneOf", "anyOf"] {
        let problems: Vec<_> = parts(choice).map(|part| find_error(document, part, value, is_part)).collect();
        if !problems.is_empty() && problems.iter().all(Option::is_some) {
            return Some(format!("{value} fits none of its forms: {problems:?}"));
        }
    }
    if schema["enum"].as_array().is_some_and(|all| !all.contains(value)) {
        return Some(format!("{value} is none of {}", schema["enum"]));
    }
    let kinds: Vec<&str> = match &schema["type"] {
        Value::Array(all) => all.iter().filter_map(Value::as_str).collect(),
        one => one.as_str().into_iter().collect(),
    };
    let is_kind = kinds.contains(&kind_of(value)) || (value.is_number() && kinds.contains(&"number"));
    match value {
        _ if !kinds.is_empty() && !is_kind => Some(format!("{value} is not {kinds:?}")),
        Value::Array(items) => items.iter().find_map(|item| find_error(document, &schema["items"], item, false)),
        Value::Object(fields) => find_field_error(document, schema, fields, is_part),
        _ => None,
    }
}

fn find_field_error(document: &Value, schema: &Value, fields: &Map<String, Value>, is_part: bool) -> Option<String> {
    let mut required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    if let Some(missing) = required.find(|name| !fields.contains_key(*name)) {
        return Some(format!("{missing} is missing"));
    }
    let known = schema["properties"].as_object();
    let is_open = is_part || known.is_none() || schema["allOf"].is_array();
    let problem = |(name, value): (&String, &Value)| match known.and_then(|known| known.get(name)) {
        Some(schema) => find_error(document, schema, value, false).map(|problem| format!("{name}: {problem}")),
        None if is_open => None,
        None => match &schema["additionalProperties"] {
            Value::Bool(true) => None,
            extra_schema @ Value::Object(_) => find_error(document, extra_schema, value, false),
            _ => Some(format!("{name} is unknown")),
        },
    };
    fields.iter().find_map(problem)
}

#[test]
fn every_json_example_of_the_guides_fits_its_route() {
    let document = node_api::document();
    let (mut checked, mut wrong) = (0, Vec::new());
    for name in GUIDES {
        for (line, route, json) in examples(&guide(name)) {
            for value in Deserializer::from_str(&json).into_iter::<Value>() {
                checked += 1;
                let problem = match (value, schema_of(&document, route)) {
                    (Err(error), _) => Some(error.to_string()),
                    (_, None) => Some("there is no such route".to_owned()),
                    (Ok(value), Some(schema)) => find_error(&document, schema, &value, false),
                };
                wrong.extend(problem.map(|problem| format!("docs/{name}:{line}: {route:?}: {problem}")));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(checked >= 30, "only {checked} examples were found");
}

#[test]
fn json_in_the_commands_of_the_guide_fits_its_flag() {
    let document = serde_json::to_value(node_admin::api::document()).unwrap();
    let schemas = document["components"]["schemas"].as_object().unwrap();
    let text = guide("ADMIN.md");
    let mut checked = 0;
    for (at, _) in text.match_indices("'[{").chain(text.match_indices("'{\"")) {
        let json = text[at + 1..].split('\'').next().unwrap_or_default();
        let flag = text[..at].rsplit("--").next().and_then(|flag| flag.split_whitespace().next()).unwrap_or_default();
        let value: Value = serde_json::from_str(json).unwrap_or_else(|error| panic!("--{flag} {json}: {error}"));
        let mut fields = schemas.values().map(|schema| &schema["properties"][flag]).filter(|field| !field.is_null());
        assert!(fields.any(|field| find_error(&document, field, &value, false).is_none()), "--{flag} {json}");
        checked += 1;
    }
    assert!(checked >= 3, "only {checked} were found");
}
