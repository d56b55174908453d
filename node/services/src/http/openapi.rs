//! Builds the OpenAPI documents from the route tables.
//! Invariant: each route is listed with every status that it may return.

use super::route::{Content as Success, Method, Route};
use super::signature::Shape;
use crate::http::idempotency;
use node_base::http::problem::{PROBLEM_JSON, Problem};
use utoipa::ToSchema;
use utoipa::openapi::KnownFormat::Binary;
use utoipa::openapi::extensions::ExtensionsBuilder;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::path::{HttpMethod, OperationBuilder, Parameter, ParameterBuilder, ParameterIn, PathItemBuilder};
use utoipa::openapi::request_body::RequestBodyBuilder;
use utoipa::openapi::schema::{
    AdditionalProperties, ArrayBuilder, Object, ObjectBuilder, SchemaFormat, SchemaType, Type,
};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{
    Components, ComponentsBuilder, Content, InfoBuilder, OpenApi, OpenApiBuilder, PathsBuilder, Ref, RefOr, Required,
    ResponseBuilder, Schema,
};

/// Builds the OpenAPI document of a route table. `needs` returns a sentence that describes who may use a route.
pub fn build_document<A>(title: &str, about: &str, table: &[Route<A>], needs: impl Fn(&Route<A>) -> String) -> OpenApi {
    let info = InfoBuilder::new().title(title).version(env!("CARGO_PKG_VERSION")).description(Some(about)).build();
    let mut components = ComponentsBuilder::new().schema(Problem::name(), <Problem as utoipa::PartialSchema>::schema());
    let mut paths = PathsBuilder::new();
    for route in table {
        let shapes = route.body.iter().chain(match &route.success.1 {
            Success::Json(shape) => Some(shape.as_ref()),
            _ => None,
        });
        for shape in shapes {
            components = components.schema(&shape.name, shape.schema.clone());
            components = components.schemas_from_iter(shape.uses.iter().cloned());
        }
        let item = PathItemBuilder::new().operation(http_method(route.method), operation(route, needs(route))).build();
        paths = paths.path(route.path, item);
    }
    let mut components: Components = components.build();
    relax_all_of_parts(&mut components);
    components
        .add_security_scheme("bearer", SecurityScheme::Http(HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build()));
    OpenApiBuilder::new()
        .info(info)
        .paths(paths)
        .components(Some(components))
        .security(Some([SecurityRequirement::new("bearer", Vec::<String>::new())]))
        .build()
}

/// The schema of an array whose items are strings from `table`.
pub fn words(table: impl ExactSizeIterator<Item = &'static str>, items_min: usize, about: &str) -> RefOr<Schema> {
    let items_max = table.len();
    let word = ObjectBuilder::new().schema_type(SchemaType::new(Type::String)).enum_values(Some(table));
    let list = ArrayBuilder::new().items(word).min_items(Some(items_min)).max_items(Some(items_max));
    list.description(Some(about)).into()
}

/// A schema that refuses unknown fields would refuse the fields of the other parts of an `allOf`. Such a part is
/// replaced by a copy that accepts them.
fn relax_all_of_parts(components: &mut Components) {
    let known = components.schemas.clone();
    for schema in components.schemas.values_mut() {
        let RefOr::T(Schema::AllOf(all)) = schema else { continue };
        for part in &mut all.items {
            let RefOr::Ref(reference) = &*part else { continue };
            let name = reference.ref_location.rsplit('/').next().unwrap_or_default();
            let Some(RefOr::T(Schema::Object(object))) = known.get(name) else { continue };
            let additional = object.additional_properties.as_deref();
            if matches!(additional, Some(AdditionalProperties::FreeForm(false))) {
                let mut open = object.clone();
                open.additional_properties = None;
                *part = RefOr::T(Schema::Object(open));
            }
        }
    }
}

fn http_method(method: Method) -> HttpMethod {
    match method {
        Method::Get => HttpMethod::Get,
        Method::Post => HttpMethod::Post,
        Method::Put => HttpMethod::Put,
        Method::Delete => HttpMethod::Delete,
    }
}

fn operation<A>(route: &Route<A>, needs: String) -> OperationBuilder {
    let tag = route.words.split(' ').next().unwrap_or_default();
    let mut operation = OperationBuilder::new()
        .tag(tag)
        .operation_id(Some(route.words.replace([' ', '-'], "_")))
        .summary(Some(route.about));
    operation = if route.replaces_list {
        let marker = ExtensionsBuilder::new().add("x-replaces-list", true).build();
        operation.description(Some(format!("Replaces the whole list. {needs}"))).extensions(Some(marker))
    } else {
        operation.description(Some(needs))
    };
    for name in route.path_parameters() {
        operation = operation.parameter(path_parameter(name));
    }
    for parameter in &route.query {
        operation = operation.parameter(parameter.clone());
    }
    if route.supports_idempotency_key() {
        operation = operation.parameter(key_parameter());
    }
    if route.has_file {
        // Some routes also accept a form, but generated Java clients do not compile if a body has both types.
        let content = Content::new(Some(body_schema("application/octet-stream")));
        let body = RequestBodyBuilder::new().content("application/octet-stream", content);
        operation = operation.request_body(Some(body.build()));
    }
    if let Some(body) = &route.body {
        let content = Content::new(Some(reference(body)));
        let body = RequestBodyBuilder::new().content("application/json", content).required(Some(Required::True));
        operation = operation.request_body(Some(body.build()));
    }
    let (status, content) = &route.success;
    let mut success = ResponseBuilder::new().description("Done");
    match content {
        Success::Json(shape) => success = success.content("application/json", Content::new(Some(reference(shape)))),
        Success::Other(types) => {
            for kind in *types {
                success = success.content(*kind, Content::new(Some(body_schema(kind))));
            }
        }
        Success::Nothing => {}
    }
    operation = operation.response(status.to_string(), success.build());
    for status in route.refusals() {
        let content = Content::new(Some(Ref::from_schema_name(Problem::name())));
        let mut refusal = ResponseBuilder::new().description(status_description(status)).content(PROBLEM_JSON, content);
        if status == 503 {
            let seconds = ObjectBuilder::new().schema_type(SchemaType::new(Type::Integer)).minimum(Some(1)).build();
            refusal = refusal.header("Retry-After", HeaderBuilder::new().schema(Some(seconds)).build());
        }
        operation = operation.response(status.to_string(), refusal.build());
    }
    operation
}

/// The schema of a body that has no type of its own.
fn body_schema(content_type: &str) -> Object {
    let is_text = content_type.starts_with("text/") || content_type == "application/json";
    let format = (!is_text).then_some(SchemaFormat::KnownFormat(Binary));
    ObjectBuilder::new().schema_type(SchemaType::new(Type::String)).format(format).build()
}

fn reference(shape: &Shape) -> Ref {
    Ref::from_schema_name(&shape.name)
}

fn status_description(status: u16) -> &'static str {
    match status {
        400 => "The request is malformed",
        401 => "The token is missing or invalid",
        403 => "The token lacks the required role, or the site does not allow this action",
        404 => "The resource was not found",
        409 => "The request is already in progress, or its secret was already returned",
        413 => "The body is too large",
        415 => "The body is not application/json",
        429 => "Too many requests: try again later",
        422 => "The request is well-formed but not allowed",
        501 => "This build or machine does not support the request",
        503 => "Temporarily unavailable: try again",
        _ => "Refused",
    }
}

fn path_parameter(name: &str) -> Parameter {
    let text = ObjectBuilder::new().schema_type(SchemaType::new(Type::String));
    let schema = match name {
        "node" => text.pattern(Some("^n[1-9][0-9]{0,8}$")),
        "shard" => text.pattern(Some("^g(0|[1-9][0-9]{0,8})$")),
        "replica" => text.pattern(Some("^r[1-9][0-9]{0,8}$")),
        // An ID, or a name in any script.
        "team" => text.min_length(Some(1)).max_length(Some(256)).pattern(Some("^[^/]+$")),
        "session" => text.pattern(Some("^[0-9a-f]{32}$")),
        "seq" => ObjectBuilder::new()
            .schema_type(SchemaType::new(Type::Integer))
            .minimum(Some(1))
            .maximum(Some(1_000_000_000)),
        _ => text.min_length(Some(1)).max_length(Some(64)).pattern(Some("^[A-Za-z0-9_.@-]+$")),
    };
    ParameterBuilder::new()
        .name(name)
        .parameter_in(ParameterIn::Path)
        .required(Required::True)
        .schema(Some(schema))
        .build()
}

fn key_parameter() -> Parameter {
    let schema = ObjectBuilder::new()
        .schema_type(SchemaType::new(Type::String))
        .min_length(Some(1))
        .max_length(Some(idempotency::KEY_BYTES_MAX))
        .pattern(Some("^[!-~]+$"));
    ParameterBuilder::new()
        .name("Idempotency-Key")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some("A retry with the same key returns the original response, on any node, for 24 hours."))
        .schema(Some(schema))
        .build()
}
