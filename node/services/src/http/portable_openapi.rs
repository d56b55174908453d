//! Rewrites an OpenAPI document into the form that client generators handle with their default options.
//! Invariant: the rewritten document accepts the same requests and responses.

use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use utoipa::openapi::OpenApi;

/// The document as nodes serve it.
pub fn portable(document: &OpenApi) -> Value {
    let mut document = serde_json::to_value(document).expect("a document is plain data");
    values_of(&mut document["components"]["schemas"]).for_each(rewrite);
    rewrite_inline_schemas(&mut document["paths"]);
    for name in request_only_schemas(&document["paths"]) {
        let schemas = &mut document["components"]["schemas"];
        for (name, collection) in extract_optional_collections(&name, &mut schemas[&name]) {
            schemas[name] = collection;
        }
    }
    document
}

/// The names of the schemas that are the body of a request, but not of a response.
fn request_only_schemas(paths: &Value) -> BTreeSet<String> {
    let name_of = |body: &Value| {
        let reference = body["content"]["application/json"]["schema"]["$ref"].as_str()?;
        reference.strip_prefix("#/components/schemas/").map(str::to_owned)
    };
    let mut requests = BTreeSet::new();
    let mut responses = BTreeSet::new();
    for operation in fields_of(paths).flat_map(fields_of) {
        requests.extend(name_of(&operation["requestBody"]));
        responses.extend(fields_of(&operation["responses"]).filter_map(name_of));
    }
    &requests - &responses
}

/// Replaces each optional list or map with a reference inside `allOf`, and returns the schemas that these refer to.
/// Java clients otherwise send an empty one when the caller omits it, which empties the stored one in an update.
/// Simpler forms break Python clients: they send `null` if it is allowed, and take an inline `allOf` for an object.
fn extract_optional_collections(owner: &str, schema: &mut Value) -> Vec<(String, Value)> {
    let parts = schema.get_mut("allOf").into_iter().flat_map(values_of);
    let mut extracted: Vec<_> = parts.flat_map(|part| extract_optional_collections(owner, part)).collect();
    let required = schema["required"].as_array().cloned().unwrap_or_default();
    for (key, field) in schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten() {
        let is_collection = field["type"] == "array" || (field["type"] == "object" && field["properties"].is_null());
        if is_collection && !required.contains(&json!(key)) {
            let name = format!("{owner}_{key}");
            let mut reference = json!({ "allOf": [{ "$ref": format!("#/components/schemas/{name}") }] });
            if let Some(description) = field.as_object_mut().and_then(|field| field.shift_remove("description")) {
                reference["description"] = description;
            }
            extracted.push((name, std::mem::replace(field, reference)));
        }
    }
    extracted
}

fn rewrite_inline_schemas(value: &mut Value) {
    match value.get_mut("schema") {
        Some(schema) => rewrite(schema),
        None => values_of(value).for_each(rewrite_inline_schemas),
    }
}

fn rewrite(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    for (keyword, value) in schema.iter_mut() {
        match keyword.as_str() {
            "items" | "additionalProperties" => rewrite(value),
            "properties" | "allOf" | "oneOf" | "anyOf" => values_of(value).for_each(rewrite),
            _ => {}
        }
    }
    move_default_to_description(schema);
    if has_type(schema, "integer") {
        // OpenAPI has no unsigned formats, and generators use 32 bits for an unknown or missing one.
        let is_small = matches!(schema.get("format").and_then(Value::as_str), Some("u-int8" | "u-int16" | "int32"));
        schema.insert("format".into(), json!(if is_small { "int32" } else { "int64" }));
    }
    if has_type(schema, "object") && !schema.contains_key("properties") {
        // TypeScript generators otherwise allow only the empty object.
        schema.entry("additionalProperties").or_insert(json!(true));
    }
}

/// Generated clients require a field that has a default, or send the default when the caller omits the field. That
/// would overwrite the stored value in an update.
fn move_default_to_description(schema: &mut Map<String, Value>) {
    let Some(default) = schema.shift_remove("default") else { return };
    let is_worth_stating =
        default.is_number() || default.is_boolean() || default.as_str().is_some_and(|text| !text.is_empty());
    let description = schema.get("description").and_then(Value::as_str).unwrap_or_default();
    if is_worth_stating && !description.contains("Default") {
        let description = format!("{description} Default: {default}.");
        schema.insert("description".into(), json!(description.trim_start()));
    }
}

fn has_type(schema: &Map<String, Value>, name: &str) -> bool {
    schema.get("type").is_some_and(|kind| kind == name || kind.get(0).is_some_and(|first| first == name))
}

fn fields_of(object: &Value) -> impl Iterator<Item = &Value> {
    object.as_object().into_iter().flat_map(Map::values)
}

fn values_of(value: &mut Value) -> Box<dyn Iterator<Item = &mut Value> + '_> {
    match value {
        Value::Object(fields) => Box::new(fields.values_mut()),
        Value::Array(items) => Box::new(items.iter_mut()),
        _ => Box::new(std::iter::empty()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(mut schema: Value) -> Value {
        rewrite(&mut schema);
        schema
    }

    #[test]
    fn integers_get_a_standard_format_that_holds_them() {
        for (format, standard) in [("u-int64", "int64"), ("u-int32", "int64"), ("u-int16", "int32")] {
            let list =
                rewritten(json!({ "type": "array", "items": { "type": ["integer", "null"], "format": format } }));
            assert_eq!(list["items"]["format"], standard);
        }
        assert_eq!(rewritten(json!({ "type": "integer" }))["format"], "int64");
    }

    #[test]
    fn defaults_become_text_but_a_field_named_default_stays() {
        let field = json!({ "type": "boolean", "description": "Whether it is on.", "default": true });
        let object = rewritten(json!({ "type": "object", "properties": { "default": field }, "default": null }));
        let field = json!({ "type": "boolean", "description": "Whether it is on. Default: true." });
        assert_eq!(object, json!({ "type": "object", "properties": { "default": field } }));
    }

    #[test]
    fn optional_collections_of_a_request_become_references() {
        let list = json!({ "type": "array", "items": { "type": "string" } });
        let map = json!({ "type": "object", "additionalProperties": true });
        let described_map = json!({ "type": "object", "additionalProperties": true, "description": "Headers." });
        let fields = json!({ "to": list, "cc": list, "headers": described_map, "on": { "type": "boolean" } });
        let mut schema = json!({ "allOf": [{ "type": "object", "required": ["to"], "properties": fields }] });
        let extracted: Map<_, _> = extract_optional_collections("Email", &mut schema).into_iter().collect();
        assert_eq!(json!(extracted), json!({ "Email_cc": list, "Email_headers": map }));
        let expected = json!({
            "to": list,
            "cc": { "allOf": [{ "$ref": "#/components/schemas/Email_cc" }] },
            "headers": { "allOf": [{ "$ref": "#/components/schemas/Email_headers" }], "description": "Headers." },
            "on": { "type": "boolean" },
        });
        assert_eq!(schema["allOf"][0]["properties"], expected);
    }

    #[test]
    fn a_schema_that_is_also_returned_is_not_request_only() {
        let body = |name: &str| {
            let schema = json!({ "$ref": format!("#/components/schemas/{name}") });
            json!({ "content": { "application/json": { "schema": schema } } })
        };
        let paths = json!({
            "/seat": { "put": { "requestBody": body("SeatChange"), "responses": { "200": body("Seat") } } },
            "/sla": { "put": { "requestBody": body("Sla") }, "get": { "responses": { "200": body("Sla") } } },
        });
        assert_eq!(request_only_schemas(&paths), BTreeSet::from(["SeatChange".to_owned()]));
    }

    #[test]
    fn objects_without_listed_fields_accept_any() {
        assert_eq!(rewritten(json!({ "type": "object" }))["additionalProperties"], true);
    }
}
