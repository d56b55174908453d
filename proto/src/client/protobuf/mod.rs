//! Reads and writes frames as Protobuf, by converting them to the types generated from `schema/everdesk/v1/chat.proto`.
//! Invariant: a frame means the same as in JSON, and a client's frame passes the same checks.

mod convert;
mod events;
mod replies;
mod requests;
#[cfg(test)]
mod tests;

#[allow(clippy::all, reason = "generated code")]
mod wire {
    include!(concat!(env!("OUT_DIR"), "/everdesk.v1.rs"));
}

use prost::Message;

use super::reader::ParseError;
use super::{ClientFrame, ErrorCode, FrameError, Reply, ServerFrame, Verb, check};
use convert::{Convert, required};

/// Reads one client frame.
/// # Errors
/// The same as those of [`parse`](super::parse()).
pub fn parse(bytes: &[u8]) -> Result<ClientFrame<'static>, FrameError> {
    check::frame_size(bytes)?;
    let mut frame = wire::ClientFrame::default();
    // Unlike `decode`, `merge` keeps an id that comes before the error.
    frame.merge(bytes).map_err(|_| malformed().with_id(Some(frame.id).filter(|id| *id != 0)))?;
    let verb = checked_verb(frame.verb).map_err(|fault| fault.with_id(Some(frame.id)))?;
    Ok(ClientFrame { id: frame.id, verb })
}

/// Reads one frame from a node.
/// # Errors
/// The bytes are not a frame that this version knows.
pub fn parse_reply(bytes: &[u8]) -> Result<ServerFrame<'static>, FrameError> {
    let wire::ServerFrame { id, body } = Message::decode(bytes).map_err(|_| malformed().with_id(None))?;
    let body =
        required(body, "body").and_then(Reply::from_wire).map_err(|error| ParseError::from(error).with_id(id))?;
    Ok(ServerFrame { id, body })
}

impl ClientFrame<'_> {
    /// The frame as Protobuf.
    pub fn to_protobuf(&self) -> Vec<u8> {
        wire::ClientFrame { id: self.id, verb: Some(self.verb.to_wire()) }.encode_to_vec()
    }
}

impl ServerFrame<'_> {
    /// The frame as Protobuf.
    pub fn to_protobuf(&self) -> Vec<u8> {
        wire::ServerFrame { id: self.id, body: Some(self.body.to_wire()) }.encode_to_vec()
    }
}

fn checked_verb(verb: Option<wire::client_frame::Verb>) -> Result<Verb<'static>, ParseError> {
    // The decoder skips unknown fields, so an unknown verb looks like a missing one.
    let unknown = ParseError { code: ErrorCode::UnknownVerb, message: "the frame has no known verb".into() };
    let verb = Verb::from_wire(verb.ok_or(unknown)?)?;
    check::verb(&verb)?;
    Ok(verb)
}

fn malformed() -> ParseError {
    ParseError::malformed("the frame is not valid Protobuf")
}
