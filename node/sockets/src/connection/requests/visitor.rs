//! Handles requests from a visitor's page: page views and fired triggers.
//! Invariant: a visitor's request concerns only their own session.

use super::{admit, answer_admitted, forbidden, may_access};
use crate::connection::WayIn;
use crate::connection::page_visit::VisitHistory;
use crate::connection::socket::{Socket, Who, error_of};
use crate::triggers::{self, NotFired};
use proto::client::{ErrorCode, ErrorInfo, Reply, ServerFrame, Trigger, Visit};
use std::sync::Arc;
use std::time::Duration;

/// Remembers which page the visitor is on, for as long as the socket is open.
pub fn visit(socket: &Arc<Socket>, who: Who, id: u64, request: Visit<'_>) {
    if !matches!(who, Who::Visitor { .. }) || !may_access(who, request.session) {
        return socket.error(Some(id), forbidden());
    }
    // Agents see page titles and URLs, so a visitor must not be able to send blocked words in them.
    let is_blocked = |text: &str| !WayIn::of_socket(socket, who).passes_moderation(&socket.hub, text);
    let is_shown = !request.trail.iter().any(|page| is_blocked(&page.title) || is_blocked(&page.url));
    if is_shown {
        let visit = Box::new(VisitHistory::of(request));
        socket.with(|state| state.visit = Some(visit));
    }
    socket.write(&ServerFrame { id: Some(id), body: Reply::Ok });
    if is_shown {
        triggers::evaluate_triggers(socket);
    }
}

pub fn trigger(socket: &Arc<Socket>, who: Who, id: u64, request: Trigger<'_>) {
    if !matches!(who, Who::Visitor { .. }) || !may_access(who, request.session) {
        return socket.error(Some(id), forbidden());
    }
    if !admit(socket, id) {
        return;
    }
    let (name, task_socket) = (request.trigger.into_owned(), socket.clone());
    answer_admitted(socket, id, async move {
        match triggers::speak(&task_socket, &name).await {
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
