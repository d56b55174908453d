//! The HTTP routes that need no agent's token or API key: visitors, logins, pages and the WebSocket upgrade. [`routes`]
//! also registers every other route of the clients' listener.
//! Invariant: every error is problem+json with the status of its code, and has the same `error` field as on a
//! WebSocket.

mod login;
mod open_routes;
pub(crate) mod openapi;
pub(crate) mod visitors;

pub(crate) mod emails;
mod experiments;
mod help_center;
mod link_page;
mod pages;
pub mod pictures;
mod public_questions;
mod transcript_quota;
mod visitor_address;
mod widget;

pub use chat::session_of;
pub use open_routes::open_routes;
pub use pages::{cluster_page, configure_for_operators};
pub use pictures::stored_picture;
pub use visitors::new_visitor;

use crate::settings::wechat_files;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::error::PayloadError;
use actix_web::http::header::{self, HeaderValue};
use actix_web::middleware::{Next, from_fn};
use actix_web::web::{self, ServiceConfig};
use actix_web::{HttpMessage, HttpRequest};
use node_base::http::refusal::{refuse, refuse_with};
use node_base::util::saved_text::NotUnicode;
use node_services::health;
use node_services::http::body::{self, BodyError};
use node_services::http::cors::allow_members;
use node_services::http::registry::register_public;
use node_services::http::route::{Open, Route};
use proto::client::limits::HTTP_BODY_BYTES_MAX;
use proto::client::{ErrorCode, ErrorInfo};

/// Registers all routes of the clients' listener.
pub fn routes(config: &mut ServiceConfig) {
    let json = web::JsonConfig::default().limit(HTTP_BODY_BYTES_MAX).error_handler(|error, _| json_error(&error));
    config.app_data(json).app_data(web::PayloadConfig::new(HTTP_BODY_BYTES_MAX));
    crate::configure_frequent(config);
    for route in open_routes::visitor_routes() {
        // Pages of other origins may use these, if the site allows them.
        register_public(config, resource(&route).wrap(from_fn(node_services::http::cors::allow)));
    }
    for route in open_routes::login_routes().into_iter().chain(crate::sign_in::open_routes()) {
        register_public(config, resource(&route).wrap(from_fn(clean_json_body)).wrap(from_fn(allow_members)));
    }
    let read = [
        ("/v1/ws", web::get().to(node_actors::transports::websocket::upgrade)),
        ("/health/live", web::get().to(health::live)),
        ("/health/ready", web::get().to(health::ready)),
        ("/metrics", web::get().to(health::metrics)),
    ];
    for (path, route) in read {
        register_public(config, web::resource(path).route(route).default_service(only("GET")));
    }
    pages::configure(config);
    help_center::configure(config);
    node_actors::transports::http::configure(config);
    node_services::attachments::configure(config);
    crate::gateway::emails::configure(config);
    node_channels::configure(config);
    crate::configure(config);
    let wechat_file = web::resource(wechat_files::FILE_PATH).route(web::get().to(wechat_files::serve));
    register_public(config, wechat_file.default_service(only("GET")));
    config.default_service(web::to(|| async { refuse(ErrorCode::NotFound, "no such path") }));
}

fn resource(route: &Route<Open>) -> actix_web::Resource {
    web::resource(route.path).route((route.handler)()).default_service(only(route.method.name()))
}

fn only(method: &'static str) -> actix_web::Route {
    web::to(move || async move {
        let mut response = refuse_with(ErrorInfo::new(ErrorCode::MethodNotAllowed, format!("use {method}")));
        response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(method));
        response
    })
}

/// Normalizes the encoding of a JSON body, which may come from a file that a text editor saved.
async fn clean_json_body<B: MessageBody + 'static>(
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    match body::clean_json(&mut request).await {
        Ok(()) => next.call(request).await.map(ServiceResponse::map_into_boxed_body),
        Err(error) => Ok(request.into_response(refuse_with(unreadable(error)))),
    }
}

fn unreadable(error: BodyError) -> ErrorInfo<'static> {
    match error {
        BodyError::TooLarge => ErrorInfo::new(ErrorCode::TooLarge, "the body is too large"),
        BodyError::NotUnicode => ErrorInfo::new(ErrorCode::Malformed, format!("the body {NotUnicode}")),
    }
}

/// Reads an optional body, which is empty or a JSON object. Unknown fields are accepted, because newer clients may send
/// more.
pub(crate) fn read_body<T: Default + serde::de::DeserializeOwned>(
    request: &HttpRequest,
    body: Result<web::Bytes, actix_web::Error>,
) -> Result<T, ErrorInfo<'static>> {
    let body = body.map_err(|error| match error.as_error::<PayloadError>() {
        Some(PayloadError::Overflow) => ErrorInfo::new(ErrorCode::TooLarge, "the body is too large"),
        _ => ErrorInfo::new(ErrorCode::Malformed, "the body cannot be read"),
    })?;
    if body.is_empty() {
        return Ok(T::default());
    }
    if !request.content_type().eq_ignore_ascii_case("application/json") {
        return Err(ErrorInfo::new(ErrorCode::UnsupportedMedia, "the body must be application/json"));
    }
    let body = body::clean(body).map_err(unreadable)?;
    match serde_json::from_slice::<serde_json::Map<String, serde_json::Value>>(&body) {
        Ok(object) => serde_json::from_value(object.into())
            .map_err(|_| ErrorInfo::new(ErrorCode::BadRequest, "a field is missing or has the wrong type")),
        Err(error) if error.is_data() => Err(ErrorInfo::new(ErrorCode::BadRequest, "the body must be an object")),
        Err(_) => Err(ErrorInfo::new(ErrorCode::Malformed, "the body is not valid JSON")),
    }
}

fn json_error(error: &actix_web::error::JsonPayloadError) -> actix_web::Error {
    use actix_web::error::JsonPayloadError as E;
    let response = match error {
        E::ContentType => refuse(ErrorCode::UnsupportedMedia, "the body must be application/json"),
        E::Overflow { .. } | E::OverflowKnownLength { .. } => refuse(ErrorCode::TooLarge, "the body is too large"),
        E::Deserialize(error) if error.is_data() => {
            refuse(ErrorCode::BadRequest, "a field is missing or has the wrong type")
        }
        _ => refuse(ErrorCode::Malformed, "the body is not valid JSON"),
    };
    actix_web::error::InternalError::from_response("refused", response).into()
}
