//! The two formats in which frames are encoded.

use super::{ClientFrame, FrameError, ServerFrame, protobuf};

/// The format of all frames on one connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    #[default]
    Json,
    Protobuf,
}

/// A frame as the payload of a WebSocket message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Encoded {
    Text(String),
    Binary(Vec<u8>),
}

impl Format {
    /// Reads a client's frame.
    /// # Errors
    /// The same as those of [`parse`](super::parse()).
    #[inline]
    pub fn parse(self, bytes: &[u8]) -> Result<ClientFrame<'_>, FrameError> {
        match self {
            Format::Json => super::parse(bytes),
            Format::Protobuf => protobuf::parse(bytes),
        }
    }

    /// Reads a node's frame.
    /// # Errors
    /// The reason why the bytes are not a frame.
    pub fn parse_reply(self, bytes: &[u8]) -> Result<ServerFrame<'_>, String> {
        match self {
            Format::Json => {
                let text = simdutf8::basic::from_utf8(bytes).map_err(|error| error.to_string())?;
                serde_json::from_str(text).map_err(|error| error.to_string())
            }
            Format::Protobuf => protobuf::parse_reply(bytes).map_err(|error| error.to_string()),
        }
    }
}

impl ClientFrame<'_> {
    pub fn encode(&self, format: Format) -> Encoded {
        match format {
            Format::Json => Encoded::Text(self.to_json()),
            Format::Protobuf => Encoded::Binary(self.to_protobuf()),
        }
    }
}

impl ServerFrame<'_> {
    #[inline]
    pub fn encode(&self, format: Format) -> Encoded {
        match format {
            Format::Json => Encoded::Text(self.to_json()),
            Format::Protobuf => Encoded::Binary(self.to_protobuf()),
        }
    }
}

impl std::ops::Deref for Encoded {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Encoded::Text(text) => text.as_bytes(),
            Encoded::Binary(bytes) => bytes,
        }
    }
}
