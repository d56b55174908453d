//! Handles requests of a visitor's page: which page the visitor is on, and that a trigger has fired there.
//! Invariant: a visitor's request concerns only their own session.

use super::{admit, answer_admitted, forbidden, may_access};
use crate::connection::moderation;
use crate::connection::page_visit::Visited;
use crate::connection::socket::{Socket, Who, error_of};
use crate::triggers::{self, NotFired};
use proto::client::{ErrorCode, ErrorInfo, Reply, ServerFrame, Trigger, Visit};
use std::sync::Arc;
use std::time::Duration;

/// Remembers which page the visitor is on, for as long as the socket is open.
pub fn visit(socket: &Arc<Socket>, who: Who, id: u64, ask: Visit<'_>) {
    let Who::Visitor { site, is_identified, .. } = who else { return socket.error(Some(id), forbidden()) };
    if !may_access(who, ask.session) {
        return socket.error(Some(id), forbidden());
    }
    // Agents read titles and addresses: a visitor must not use them to send blocked words.
    let is_blocked =
        |text: &str| !moderation::passes_moderation(&socket.hub, site, is_identified, socket.address, text);
    let is_shown = !ask.trail.iter().any(|page| is_blocked(&page.title) || is_blocked(&page.url));
    if is_shown {
        let visit = Box::new(Visited::of(ask));
        socket.with(|state| state.visit = Some(visit));
    }
    socket.write(&ServerFrame { id: Some(id), body: Reply::Ok });
    if is_shown {
        triggers::look(socket);
    }
}

pub fn trigger(socket: &Arc<Socket>, who: Who, id: u64, ask: Trigger<'_>) {
    if !matches!(who, Who::Visitor { .. }) || !may_access(who, ask.session) {
        return socket.error(Some(id), forbidden());
    }
    if !admit(socket, id) {
        return;
    }
    let (name, speaker) = (ask.trigger.into_owned(), socket.clone());
    answer_admitted(socket, id, async move {
        match triggers::speak(&speaker, &name).await {
            Ok(()) => Ok(Reply::Ok),
            Err(NotFired::Early) => {
                let wait = Duration::from_millis(100);
                Err(ErrorInfo::retry(
                    ErrorCode::Unavailable,
                    "the visitor's current page is not known yet: send a visit frame first",
                    wait,
                ))
            }
            Err(NotFired::NoMatch) => {
                Err(ErrorInfo::new(ErrorCode::NotFound, "no such trigger for this page and visitor"))
            }
            Err(NotFired::Answered(reply)) => Err(error_of(&reply)),
        }
    });
}
