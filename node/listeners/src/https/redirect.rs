//! Redirects plain HTTP requests to HTTPS, and answers HTTP-01 challenges.
//! Invariant: this listener serves none of the routes for clients.

use super::acme::challenge;
use super::port_suffix;
use crate::clients::DISCONNECT_TIMEOUT;
use actix_http::uri::Authority;
use actix_http::{HttpMessage, HttpService, KeepAlive, Request, header};
use actix_server::ServerBuilder;
use actix_web::HttpResponse;
use actix_web::dev::fn_service;
use actix_web::web::Data;
use node_base::http::refusal::refuse;
use node_services::app::App;
use proto::client::ErrorCode;
use std::convert::Infallible;
use std::io;
use std::net::TcpListener;

/// Adds the redirecting listener to the server.
/// # Errors
/// The socket cannot be used.
pub fn listen(
    builder: ServerBuilder,
    socket: TcpListener,
    https_port: u16,
    app: Data<App>,
) -> io::Result<ServerBuilder> {
    builder.listen("redirect", socket, move || {
        let app = app.clone();
        let service = fn_service(move |request: Request| respond(app.clone(), request, https_port));
        HttpService::build()
            .keep_alive(KeepAlive::Disabled)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .finish(service)
            .tcp()
    })
}

async fn respond(app: Data<App>, request: Request, https_port: u16) -> Result<HttpResponse, Infallible> {
    let Some(token) = request.path().strip_prefix(challenge::HTTP_PATH) else {
        return Ok(redirect(&request, https_port));
    };
    Ok(match challenge::http_response(&app, token).await {
        Some(text) => HttpResponse::Ok().content_type("text/plain").body(text),
        None => refuse(ErrorCode::NotFound, "no such challenge"),
    })
}

fn redirect(request: &Request, https_port: u16) -> HttpResponse {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    match host.and_then(|host| location(host, path, https_port)) {
        Some(location) => HttpResponse::PermanentRedirect().insert_header((header::LOCATION, location)).finish(),
        None => refuse(ErrorCode::BadRequest, "the request needs a valid Host header and path"),
    }
}

/// A client that used port 80 is sent to port 443, because a container or a load balancer may map both to other ports.
fn location(host: &str, path: &str, https_port: u16) -> Option<String> {
    let authority = host.parse::<Authority>().ok().filter(|_| path.starts_with('/'))?;
    let port = authority.port().map(|_| port_suffix(https_port)).unwrap_or_default();
    Some(format!("https://{}{port}{path}", authority.host()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_keeps_host_and_path_and_picks_the_public_port() {
        for (host, path, port, expected) in [
            ("chat.example", "/a?b=c", 443, Some("https://chat.example/a?b=c")),
            ("chat.example", "/", 8443, Some("https://chat.example/")),
            ("chat.example:8000", "/", 443, Some("https://chat.example/")),
            ("[::1]:8000", "/", 8443, Some("https://[::1]:8443/")),
            ("chat.example/x", "/", 443, None),
            ("chat.example", "*", 443, None),
        ] {
            assert_eq!(location(host, path, port).as_deref(), expected, "{host}");
        }
    }
}
