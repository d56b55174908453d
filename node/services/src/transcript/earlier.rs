//! Adds the messages that a visitor wrote before signing in to the events of their verified session.
//! Invariant: they all get the seq of the merge, so that a range of the verified session has all of them or none.

use super::{lines, read_back};
use crate::app::App;
use chat::MERGED_REASON;
use node_base::http::problem::Problem;
use node_sockets::calls::sessions::read_session;
use proto::ids::SiteId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::ticket::UNDELIVERED;

/// An older reply is not emailed after a sign-in.
const UNREAD_AGE_MS_MAX: u64 = 7 * 86_400_000;

/// Which messages of a merged session a transcript includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Earlier {
    All,
    /// Only those of the conversation that was open, and continues in the verified session.
    Continued,
}

/// Inserts the messages of each merged session at its merge. Returns true if some are missing.
/// # Errors
/// A merged session cannot be read now.
pub async fn add_earlier(app: &App, site: SiteId, events: &mut Vec<Event>, wanted: Earlier) -> Result<bool, Problem> {
    let mut bytes = 0;
    let mut is_cut = false;
    for at in (0..events.len()).rev() {
        let EventBody::Act { act: Act::Merge { session, upto }, .. } = events[at].body else { continue };
        let (earlier, cut) = match read_back(app, site, session, upto, &mut bytes).await {
            Err(problem) if problem.status == 404 => continue,
            other => other?,
        };
        is_cut |= cut;
        let part = if wanted == Earlier::All { &earlier[..] } else { continued(&earlier) };
        let messages = messages(part, events[at].seq);
        events.splice(at..at, messages);
    }
    Ok(is_cut)
}

/// Inserts, at each merge among `events`, the replies that the visitor had not read when they signed in, if they had
/// given `address`. If they had confirmed it, replies older than `missed_after_ms` were already emailed there.
/// # Errors
/// A merged session cannot be read now.
pub async fn add_unread_earlier(
    app: &App,
    site: SiteId,
    events: &mut Vec<Event>,
    address: &str,
    missed_after_ms: u64,
) -> Result<(), Problem> {
    for at in (0..events.len()).rev() {
        let EventBody::Act { act: Act::Merge { session, upto }, .. } = events[at].body else { continue };
        let view = match read_session(app, session).await {
            Err(problem) if problem.status == 404 => continue,
            other => other?,
        };
        let confirmed = view.attributes.visitor.get("email");
        // On a shared computer, the replies may be meant for the previous user.
        let reported = view.facts.iter().find(|fact| fact.name == "email").map(|fact| &fact.value);
        if confirmed.or(reported).is_none_or(|given| !given.trim().eq_ignore_ascii_case(address)) {
            continue;
        }
        let (earlier, _) = read_back(app, site, session, upto, &mut 0).await?;
        let was_emailed = confirmed.is_some() && !view.attributes.conversation.contains_key(UNDELIVERED);
        let since_ms = events[at].ts_ms.saturating_sub(if was_emailed { missed_after_ms } else { UNREAD_AGE_MS_MAX });
        let messages = messages(unread(&earlier, view.visitor_cursor.read, since_ms), events[at].seq);
        // Invitations and bots' prompts are never emailed.
        events.splice(at..at, messages.into_iter().filter(|event| event.body.message_author().is_some()));
    }
    Ok(())
}

/// The events from `since_ms` on that follow the seq `read` and the visitor's last message.
fn unread(events: &[Event], read: u64, since_ms: u64) -> &[Event] {
    let is_known = |event: &Event| {
        event.seq <= read || event.ts_ms < since_ms || event.body.message_author() == Some(Party::Visitor)
    };
    &events[events.iter().rposition(is_known).map_or(0, |at| at + 1)..]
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
    fn unread_replies_follow_the_cursor_and_the_last_question() {
        let events = [message(1, Party::System, "hi"), message(2, Party::Visitor, "?"), message(3, Party::System, "a")];
        assert_eq!(texts(unread(&events, 0, 0)), ["a"]);
        assert!(unread(&events, 3, 0).is_empty() && unread(&events, 0, u64::MAX).is_empty());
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
