//! Reads the frame format and the compression that a client asks for in its WebSocket handshake.

use actix_web::HttpRequest;
use actix_web::http::header::SEC_WEBSOCKET_PROTOCOL;
use node_sockets::compression::Compression;
use proto::client::Format;
use proto::client::limits::{SUBPROTOCOL, SUBPROTOCOL_DETECT, SUBPROTOCOL_PROTOBUF};

const SUBPROTOCOLS: [(&str, Option<Format>); 3] =
    [(SUBPROTOCOL, Some(Format::Json)), (SUBPROTOCOL_PROTOBUF, Some(Format::Protobuf)), (SUBPROTOCOL_DETECT, None)];

/// The first known subprotocol that the client offers, and its format. Without a format, the first frame decides.
pub fn subprotocol(request: &HttpRequest) -> Option<(&'static str, Option<Format>)> {
    let lists = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).filter_map(|value| value.to_str().ok());
    let mut offered = lists.flat_map(|list| list.split(','));
    offered.find_map(|offer| SUBPROTOCOLS.into_iter().find(|(name, _)| *name == offer.trim()))
}

/// The compression for history pages. `Accept-Encoding` cannot select it, because browsers send that header with every
/// handshake.
pub fn compression(request: &HttpRequest) -> Option<Compression> {
    let mut query = url::form_urlencoded::parse(request.query_string().as_bytes());
    Compression::negotiate(&query.find(|(name, _)| name == "compress")?.1)
}
