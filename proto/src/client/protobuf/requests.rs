//! Maps a client's requests to the schema.

use super::convert::{Convert, Invalid, field, invalid, messages, oneof};
use super::wire::{self, client_frame::Verb as WireVerb, history_request::Position, transfer_request::Target};
use crate::client::request::*;
use crate::client::{Content, InboxWatch, SessionSeq};
use crate::ids::{AgentId, TeamId};

oneof! {
    Verb<'_> => WireVerb {
        Hello, Send, History, Cursor, Typing, Close, Ping, Accept, Decline, Take, Seat, Queue, Transfer, Dismiss, Watch,
        Inbox, About, Visit, Trigger, Handoff
    }
}

messages! {
    Hello<'_> => HelloRequest { token, device, resume }
    SessionSeq => SessionSeq { session, seq, watch }
    History => HistoryRequest { session, limit; from: position }
    Cursor => CursorRequest { session, received, read }
    Typing<'_> => TypingRequest { session, on, draft }
    Close<'_> => CloseRequest { session, seen, reason }
    Ping => PingRequest { heads }
    Offer => OfferRequest { session, offer }
    Take => TakeRequest { session, conversation }
    SetSeatState => SeatRequest { state }
    QueueQuery => QueueRequest { limit }
    Transfer => TransferRequest { session, seen; to: target }
    Dismiss => Mention { session, seq }
    Watch => WatchRequest { session, on, seq }
    InboxWatch => InboxRequest { on }
    About<'_> => AboutRequest { session, team, facts, channel, form }
    Visit<'_> => VisitRequest { session, trail, referrer, visits }
    PageSeen<'_> => visit_request::Page { url, title, at }
    Trigger<'_> => TriggerRequest { session, trigger }
    Handoff => HandoffRequest { session }
}

impl Convert<wire::SendRequest> for Send<'_> {
    fn to_wire(&self) -> wire::SendRequest {
        let (session, cid) = (self.session.to_wire(), self.cid.to_wire());
        let mut send = wire::SendRequest { session, cid, n: self.n, ..Default::default() };
        match &self.content {
            Content::Text { text, reply_to, attachments } => {
                (send.text, send.reply_to, send.attachments) = (text.to_wire(), *reply_to, attachments.to_wire());
            }
            Content::Act(act) => send.action = Some(act.to_wire()),
            Content::Encrypted { envelope, attachments } => {
                (send.encrypted, send.attachments) = (Some(envelope.to_wire()), attachments.to_wire());
            }
        }
        send
    }

    fn from_wire(wire: wire::SendRequest) -> Result<Self, Invalid> {
        let wire::SendRequest { session, cid, n, text, reply_to, attachments, action, encrypted } = wire;
        let has_text = !text.is_empty() || reply_to.is_some();
        let content = match (action, encrypted) {
            (None, None) => {
                Content::Text { text: text.into(), reply_to, attachments: field(attachments, "attachments")? }
            }
            (Some(action), None) if !has_text && attachments.is_empty() => Content::Act(field(action, "action")?),
            (None, Some(envelope)) if !has_text => Content::Encrypted {
                envelope: field(envelope, "encrypted")?,
                attachments: field(attachments, "attachments")?,
            },
            _ => return Err(invalid("must contain only one message or action")),
        };
        Ok(Send { session: field(session, "session")?, cid: cid.into(), content, n })
    }
}

impl Convert<Option<Position>> for HistoryFrom {
    fn to_wire(&self) -> Option<Position> {
        match *self {
            HistoryFrom::After(seq) => Some(Position::After(seq)),
            HistoryFrom::Before(seq) => Some(Position::Before(seq)),
            HistoryFrom::Latest => None,
        }
    }

    fn from_wire(wire: Option<Position>) -> Result<Self, Invalid> {
        Ok(match wire {
            Some(Position::After(seq)) => HistoryFrom::After(seq),
            Some(Position::Before(seq)) => HistoryFrom::Before(seq),
            None => HistoryFrom::Latest,
        })
    }
}

impl Convert<Option<Target>> for TransferTo {
    fn to_wire(&self) -> Option<Target> {
        match *self {
            TransferTo::Agent(agent) => Some(Target::Agent(agent.0)),
            TransferTo::Team(team) => Some(Target::Team(team.0)),
            TransferTo::Queue => None,
        }
    }

    fn from_wire(wire: Option<Target>) -> Result<Self, Invalid> {
        Ok(match wire {
            Some(Target::Agent(agent)) => TransferTo::Agent(AgentId(agent)),
            Some(Target::Team(team)) => TransferTo::Team(TeamId(team)),
            None => TransferTo::Queue,
        })
    }
}
