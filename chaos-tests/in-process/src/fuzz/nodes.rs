//! Fuzzes what clients, administrators and backups send to a node.
//! Invariant: these targets call the same functions as a node does, through `node::testing::fuzzing`.

/// The bytes of a WebSocket before they are decoded.
/// The first byte sets the size of the pieces in which the frames arrive.
pub fn websocket_heads(bytes: &[u8]) {
    let Some((piece, bytes)) = bytes.split_first() else { return };
    node::testing::fuzzing::heads(bytes, 1 + usize::from(*piece));
}

/// Tokens and other credentials.
pub fn token(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        node::testing::fuzzing::token(text);
    }
}

/// The manifest of a backup.
pub fn backup_manifest(bytes: &[u8]) {
    node::testing::fuzzing::manifest(bytes);
}

/// A compressed chunk of a backup, and the rows in it.
pub fn backup_chunk(bytes: &[u8]) {
    node::testing::fuzzing::chunk(bytes);
}

/// Query strings, path segments, headers and settings of the admin API.
pub fn admin_text(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        node::testing::fuzzing::admin_text(text);
    }
}

/// Bodies of the admin API, and of the requests that nodes send each other for it.
pub fn admin_json(bytes: &[u8]) {
    node::testing::fuzzing::admin_json(bytes);
}

/// The flags of `everdesk start`, one per line, and backup locations.
pub fn flags(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        node::testing::fuzzing::flags(text);
        node::testing::fuzzing::place(text);
    }
}
