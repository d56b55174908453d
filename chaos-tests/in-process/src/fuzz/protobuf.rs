//! Fuzzes the Protobuf decoders of nodes and clients.
//! Invariant: a node accepts no frame in Protobuf that it would refuse in JSON.

use proto::client::limits::FRAME_BYTES_MAX;
use proto::client::protobuf::{parse, parse_reply};

pub fn frame(bytes: &[u8]) {
    match parse(bytes) {
        Ok(frame) => {
            super::clients::check_limits(&frame);
            assert_eq!(parse(&frame.to_protobuf()).as_ref(), Ok(&frame));
            let json = frame.to_json();
            // Escapes can make the JSON too long.
            if json.len() <= FRAME_BYTES_MAX {
                assert_eq!(proto::client::parse(json.as_bytes()), Ok(frame));
            }
        }
        Err(error) => {
            let refusal = error.into_reply();
            assert_eq!(parse_reply(&refusal.to_protobuf()), Ok(refusal));
        }
    }
    if let Ok(frame) = parse_reply(bytes) {
        assert_eq!(parse_reply(&frame.to_protobuf()), Ok(frame));
    }
}
