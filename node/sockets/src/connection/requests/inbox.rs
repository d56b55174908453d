//! Handles the `inbox` verb.
//! Invariant: a socket's requests take effect in the order in which they arrive.

use super::forbidden;
use crate::connection::{Socket, Who};
use crate::push::inbox_filter::InboxOptions;
use proto::client::{ErrorCode, ErrorInfo, Format, Reply, ServerFrame};
use std::sync::Arc;

pub(super) fn follow(socket: &Arc<Socket>, who: Who, id: u64, on: bool, frame: &[u8]) {
    let Who::Agent { site, .. } = who else { return socket.error(Some(id), forbidden()) };
    if !on {
        socket.hub.inboxes.remove(socket);
        return socket.write(&ServerFrame { id: Some(id), body: Reply::Ok });
    }
    let options =
        if socket.format() == Format::Json { InboxOptions::parse(frame) } else { Ok(InboxOptions::default()) };
    match options {
        Ok(options) => socket.hub.inboxes.add(socket, site, options),
        Err(message) => return socket.error(Some(id), ErrorInfo::new(ErrorCode::BadRequest, message)),
    }
    let socket = socket.clone();
    socket.hub.clone().spawn(async move {
        socket.hub.follow_inbox(site).await;
        socket.write(&ServerFrame { id: Some(id), body: Reply::Ok });
    });
}
