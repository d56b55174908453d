//! Adds the messages that a visitor wrote before signing in to the events of their verified session.
//! Invariant: they all get the seq of the merge, so that a range of the verified session has all of them or none.

use super::{lines, read_back};
use crate::app::App;
use chat::MERGED_REASON;
use node_base::http::problem::Problem;
use node_sockets::calls::sessions::read_session;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::reader::Reader;

/// Which messages of a merged session a transcript includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Earlier {
    All,
    /// Only those of the conversation that was open, and continues in the verified session.
    Continued,
}

/// Inserts the messages of each session that is still linked at its merge. Returns true if some are missing.
/// # Errors
/// A merged session cannot be read now.
pub async fn add_earlier(app: &App, reader: Reader, events: &mut Vec<Event>, wanted: Earlier) -> Result<bool, Problem> {
    let mut bytes = 0;
    let mut is_cut = false;
    for at in (0..events.len()).rev() {
        let EventBody::Act { act: Act::Merge { session, upto }, .. } = events[at].body else { continue };
        match read_session(app, reader, session).await {
            Ok(view) if view.merged_into.is_some() => {}
            Err(problem) if problem.status != 404 => return Err(problem),
            // An agent has unlinked it, or it no longer exists.
            _ => continue,
        }
        let (earlier, cut) = read_back(app, reader, session, upto, &mut bytes).await?;
        is_cut |= cut;
        let part = if wanted == Earlier::All { &earlier[..] } else { continued(&earlier) };
        let messages = messages(part, events[at].seq);
        events.splice(at..at, messages);
    }
    Ok(is_cut)
}

/// The events of the last conversation, if the merge has closed it.
fn continued(events: &[Event]) -> &[Event] {
    let last_close = |events: &[Event]| events.iter().rposition(|event| matches!(event.body, EventBody::Closed { .. }));
    let is_merge =
        |at: &usize| matches!(&events[*at].body, EventBody::Closed { reason, .. } if reason == MERGED_REASON);
    let Some(end) = last_close(events).filter(is_merge) else { return &[] };
    &events[last_close(&events[..end]).map_or(0, |at| at + 1)..]
}

/// The events that a transcript shows, with their edits applied, under the new `seq`.
fn messages(events: &[Event], seq: u64) -> Vec<Event> {
    let mut messages = Vec::new();
    for line in lines(events, true, |_: Party| String::new()) {
        let Ok(at) = events.binary_search_by_key(&line.seq, |event| event.seq) else { continue };
        let mut event = Event { seq, ..events[at].clone() };
        match &mut event.body {
            EventBody::Message { text, attachments, .. } => {
                // A transcript reads and links files through its own session, so these are only named.
                let files = attachments.drain(..).map(|file| format!("[{}]", file.name));
                let parts: Vec<String> = line.text.into_iter().filter(|text| !text.is_empty()).chain(files).collect();
                *text = parts.join("\n").as_str().into();
            }
            EventBody::Act { act: Act::Note { text, .. }, .. } => *text = line.text.unwrap_or_default(),
            _ => {}
        }
        messages.push(event);
    }
    messages
}

#[cfg(test)]
mod tests {
    use super::super::conversation;
    use super::super::tests::{act, event, message};
    use super::*;

    fn closed(seq: u64, reason: &str) -> Event {
        event(seq, EventBody::Closed { by: Party::System, conversation: 1, reason: reason.into() })
    }

    fn texts(events: &[Event]) -> Vec<String> {
        lines(events, false, |_| String::new()).into_iter().filter_map(|line| line.text).collect()
    }

    #[test]
    fn earlier_messages_keep_their_edits_and_begin_the_conversation() {
        let earlier = [
            message(1, Party::Visitor, "last week"),
            closed(2, "solved"),
            message(3, Party::Visitor, "my parcle"),
            act(4, Act::Edit { seq: 3, text: "my parcel".into() }),
            act(5, Act::Note { text: "private".into(), mentions: Vec::new() }),
            closed(6, MERGED_REASON),
        ];
        assert_eq!(texts(&messages(&earlier, 2)), ["last week", "my parcel"]);
        assert!(continued(&earlier[..2]).is_empty());
        let mut events = messages(continued(&earlier), 2);
        events.push(message(3, Party::Visitor, "it is me"));
        assert_eq!(texts(&events), ["my parcel", "it is me"]);
        assert_eq!(conversation(&events, None), Some((2, 3)));
    }
}
