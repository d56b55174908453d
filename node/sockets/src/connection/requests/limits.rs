//! Applies the rate limits to the frames of a socket, whatever its transport.
//! Invariant: the counts belong to the session, agent or token, so a new socket does not reset them.

use crate::connection::WayIn;
use crate::connection::socket::{Socket, Who};
use crate::rate_limits::{Key, LimitExceeded};
use node_base::rate_limit_rules::Limit;
use node_base::shedding::{self, Work};
use proto::client::{Content, Verb};
use proto::model::action::Act;

/// Counts a frame.
/// # Errors
/// A limit is exceeded, so the frame must not be processed.
pub fn count(socket: &Socket, who: Who, verb: &Verb<'_>) -> Result<(), LimitExceeded> {
    let limits = &socket.hub.rate_limits;
    if let Verb::Typing(typing) = verb
        && typing.on
        && shedding::is_shed(Work::LiveUpdates)
    {
        limits.take_typing(match who {
            Who::Visitor { session, .. } => session.into(),
            Who::Agent { agent, .. } => agent.into(),
        })?;
    }
    match (verb, who) {
        (Verb::Ping(_), _) => Ok(()),
        (Verb::Send(send), _) => {
            let bytes = match &send.content {
                Content::Encrypted { envelope, .. } => envelope.data.0.len(),
                content => text_of(content).len(),
            };
            WayIn::of_socket(socket, who).count(&socket.hub, bytes)
        }
        (_, Who::Visitor { token, .. }) => limits.take(Limit::Frames, Key::from(&token), 1),
        (_, Who::Agent { .. }) => match socket.with(|state| state.login) {
            Some(login) => limits.take(Limit::Frames, Key::from(&login.token), 1),
            None => Ok(()),
        },
    }
}

/// The free text of what a visitor sends.
pub fn text_of<'a>(content: &'a Content<'_>) -> &'a str {
    match content {
        Content::Text { text, .. } => text,
        Content::Act(Act::Edit { text, .. } | Act::Rate { comment: text, .. }) => text,
        Content::Act(_) | Content::Encrypted { .. } => "",
    }
}
