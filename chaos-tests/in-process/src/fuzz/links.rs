//! Fuzzes the messages between nodes. Invariant: a wrong length is refused before any memory is allocated for it.

use cluster::tls::{Authority, Pin, check_request};
use cluster::transport::{read_message, write_message};
use futures_util::FutureExt;
use proto::codec::Frozen;
use proto::ids::ClusterId;
use proto::peer::{Hello, HelloReply};
use std::fmt::Debug;
use std::sync::LazyLock;

/// The first messages of a connection, before the other side is authenticated: the hello and its answer.
pub fn peer_hello(bytes: &[u8]) {
    message::<Hello>(bytes);
    message::<HelloReply>(bytes);
}

fn message<T: Frozen + PartialEq + Debug>(mut bytes: &[u8]) {
    // All bytes are available, so the read never waits.
    let read = read_message::<T>(&mut bytes).now_or_never().expect("a slice is never pending");
    let Ok(read) = read else { return };
    let mut written = Vec::new();
    write_message(&mut written, &read)
        .now_or_never()
        .expect("a Vec is never pending")
        .expect("writing to a Vec cannot fail");
    let again = read_message::<T>(&mut &written[..]).now_or_never().expect("a slice is never pending");
    assert_eq!(again.expect("the value survives a round trip"), read);
}

/// The frames of a link, with their messages and bodies.
/// The first byte sets the size of the pieces in which they arrive.
pub fn peer_link(bytes: &[u8]) {
    let Some((piece, bytes)) = bytes.split_first() else { return };
    let whole = cluster::fuzzing::link(bytes, bytes.len());
    let pieces = cluster::fuzzing::link(bytes, 1 + usize::from(*piece));
    assert_eq!(whole, pieces, "messages do not depend on how the bytes are split");
}

/// The body of an append request.
pub fn raft_append(bytes: &[u8]) {
    cluster::fuzzing::append(bytes);
}

/// The body of a log entry, and rows with a membership.
pub fn raft_entry(bytes: &[u8]) {
    cluster::fuzzing::entry(bytes);
}

static AUTHORITY: LazyLock<Authority> =
    LazyLock::new(|| Authority::generate_authority(ClusterId(7)).expect("the system has a random source"));

/// The certificate request of a joining machine, a certificate, and an authority as it is stored.
pub fn certificate(bytes: &[u8]) {
    let _ = Pin::of(bytes);
    if check_request(bytes).is_ok() {
        let signed = AUTHORITY.sign(bytes, "node").expect("a checked request can be signed");
        assert_ne!(Pin::of(&signed), Pin::of(&[]), "signing returns a certificate");
    }
    let damaged = Authority { certificate: bytes.to_vec(), key: AUTHORITY.key.clone() };
    let _ = damaged.pin();
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Ok(pin) = text.parse::<Pin>() {
        assert_eq!(pin.to_string(), text);
    }
    let pins = cluster::fuzzing::join_pins(text);
    assert!(pins <= text.len() / 43);
}
