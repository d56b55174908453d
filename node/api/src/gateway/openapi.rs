//! The OpenAPI document of a site's API.

use super::open_routes;
use crate::routes::table;
use node_bots::QuestionPayload;
use node_services::http::openapi::build_document;
use node_services::http::portable_openapi::portable;
use node_services::http::route::Open;
use node_services::http::signature::Shape;
use node_services::webhooks::WebhookPayload;
use serde_json::{Value, json};
use utoipa::ToSchema;
use utoipa::openapi::{OpenApi, Ref};

/// The OpenAPI document of a site's API, including the visitor routes, the public routes and webhooks.
pub fn document() -> Value {
    let about = "Authenticate with an agent's token (POST /v1/agents/login) or an API key. The \
        credential determines the site. See the manual at /manual/REST.html.";
    let mut document = build_document("Everdesk API", about, &table(), |route| route.access.description());
    let routes = open_routes();
    let mut open =
        build_document("Everdesk API", about, &routes, |route| format!("Available to {}.", route.access.who()));
    for route in routes.iter().filter(|route| route.access == Open::Anyone) {
        let item = open.paths.paths.get_mut(route.path);
        let operations = item.map(|item| [&mut item.get, &mut item.post]).into_iter().flatten().flatten();
        // An empty list means that no token is needed.
        operations.for_each(|operation| operation.security = Some(Vec::new()));
    }
    document.merge(open);
    let event = webhook::<WebhookPayload<'_>>(&mut document, "webhook_event", "An event of a session");
    let question = webhook::<QuestionPayload<'_>>(&mut document, "webhook_question", "A question for a custom bot");
    let mut document = portable(&document);
    document["webhooks"] = json!({ "event": event, "question": question });
    document
}

/// Adds the payload's schemas to the document, and describes the request that delivers it.
fn webhook<T: ToSchema>(document: &mut OpenApi, id: &str, summary: &str) -> Value {
    let Shape { name, schema, uses } = Shape::of::<T>();
    let content = json!({ "application/json": { "schema": Ref::from_schema_name(&name) } });
    document.components.get_or_insert_default().schemas.extend(uses.into_iter().chain([(name, schema)]));
    let header = |name: &str| json!({ "name": name, "in": "header", "required": true, "schema": { "type": "string" } });
    let headers = ["webhook-id", "webhook-timestamp", "webhook-signature"].map(header);
    json!({ "post": {
        "tags": ["webhook-receiver"],
        "operationId": id,
        "summary": summary,
        "description": "The request is signed as Standard Webhooks specifies.",
        "security": [],
        "parameters": headers,
        "requestBody": { "required": true, "content": content },
        "responses": { "200": { "description": "Any 2xx status confirms the delivery" } },
    } })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn document_has_typed_events_and_webhooks_and_standard_formats() {
        let document = document();
        let text = document.to_string();
        assert!(!text.contains("u-int") && !text.contains("\"default\":null"));
        let schemas = &document["components"]["schemas"];
        assert_eq!(schemas["SessionEvent"]["properties"]["ts"]["format"], "int64");
        assert!(schemas["Value"].is_null(), "a handler takes any JSON: use `Fields` with the body's type");
        for name in ["EventView", "WebhookPayload"] {
            assert_eq!(schemas[name]["properties"]["event"]["$ref"], "#/components/schemas/SessionEvent");
        }
        let upload = &document["paths"]["/v1/attachments"]["post"]["requestBody"]["content"];
        assert_eq!(upload["application/octet-stream"]["schema"]["format"], "binary");
        for reference in text.split("\"#/components/schemas/").skip(1) {
            let name = reference.split('"').next().unwrap();
            assert!(schemas[name].is_object(), "{name} is missing");
        }
    }

    #[test]
    fn webhook_schemas_replace_no_schema_of_a_route() {
        let routes = portable(&build_document("", "", &table(), |_| String::new()));
        let document = document();
        for (name, schema) in routes["components"]["schemas"].as_object().unwrap() {
            assert_eq!(&document["components"]["schemas"][name], schema, "{name}: rename one schema with `as`");
        }
    }
}
