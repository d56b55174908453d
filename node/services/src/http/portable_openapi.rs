//! Rewrites an OpenAPI document into the form that client generators handle with their default options.
//! Invariant: the rewritten document accepts the same requests and responses.

use serde_json::{Map, Value, json};
use utoipa::openapi::OpenApi;

/// The document as nodes serve it.
pub fn portable(document: &OpenApi) -> Value {
    let mut document = serde_json::to_value(document).expect("a document is plain data");
    values_of(&mut document["components"]["schemas"]).for_each(rewrite);
    rewrite_inline_schemas(&mut document["paths"]);
    document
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
    fn objects_without_listed_fields_accept_any() {
        assert_eq!(rewritten(json!({ "type": "object" }))["additionalProperties"], true);
    }
}
