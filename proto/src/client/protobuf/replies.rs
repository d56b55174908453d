//! Maps a node's responses and pushes to the schema.

use super::convert::{Convert, Invalid, field, messages, oneof};
use super::wire::{self, server_frame::Body};
use crate::client::reply::*;
use crate::client::{Inbox, InboxLine, SessionHead, SlaClock};

oneof! {
    Reply<'_> => Body {
        Welcome, Ack, History, Cursor, Pong, Error, Event, Typing, Presence, Drain, Seat, Queue, Place, Triggers, Inbox;
        Ok
    }
}

messages! {
    Welcome<'_> => Welcome { node, ping_s, sessions }
    SessionHead => SessionHead { session, head }
    Ack<'_> => Ack { session, cid, seq, ts, dup, text }
    HistoryPage<'_> => History { session, events, head }
    CursorState => Cursor { session, received, read; from: party }
    Pong => Pong { heads }
    ErrorInfo<'_> => Error { code, message, retry_after_ms, expected_n }
    TypingNotice => Typing { session, on, draft, offset, bot; from: party }
    Presence => Presence { session, online; who: party }
    Drain => Drain { retry_ms }
    Seat => Seat { state, offers, mentions }
    Offered => seat::Offer { session, offer, until }
    Mention => Mention { session, seq }
    Queue => Queue { waiting, total }
    Waiting => queue::Waiting { session, conversation, team, priority, since }
    Place => Place { session, position, wait_ms, opens }
    Triggers => Triggers { session, triggers }
    TriggerWaits => triggers::Trigger { trigger, page_s, site_s, scroll }
    Inbox => Inbox { lines, gone }
    SlaClock => inbox::Sla { target, warn_ms, due_ms }
    InboxLine => inbox::Line {
        session, visitor, state, conversation, agent, team, labels, channel, name, email, identified, text, by, author,
        at_ms, waits_since_ms, unread, score, comment, snoozed_until_ms, sla, left_ms, message_ms
    }
}
