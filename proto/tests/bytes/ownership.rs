//! Samples for ticket ownership and linked threads, which came with version 6.

use super::samples::{NOW_MS, SESSION, SITE};
use proto::ids::{AgentId, SessionId};
use proto::log::command::{Command, Mail, Party, SecretBytes};
use proto::model::channel::ChannelChange;
use proto::model::desk::RoutingRequest;
use proto::model::directory::DirectoryChange;
use proto::model::ownership::{Load, OwnerRequest, OwnershipChange, OwnershipRules};
use proto::model::thread::{EmailAddress, ThreadChange, ThreadOrigin};
use proto::model::ticket_move::{AddressChange, Continuation, NewCustomer, TicketMessage};

const AGENT: AgentId = AgentId(300);
const OTHER: SessionId = SessionId(301);

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let ownership = |change| Command::Ownership { site: SITE, change };
    let link = Box::new(ThreadChange::Link(ThreadOrigin { original: SESSION, is_side: true, owner: Some(AGENT) }));
    let channel =
        |change| Command::Channel { session: SESSION, site: SITE, account: "shop".into(), change: Box::new(change) };
    let contact = EmailAddress { address: "ada@example.org".into(), name: "Ada".into() };
    let new_customer = NewCustomer { thread: SESSION, sides: vec![OTHER], parent: OTHER, contact };
    let sent = Box::new(ChannelChange::SentByAgent { seq: 7, agent: AGENT });
    vec![
        ("ownership rules", ownership(OwnershipChange::Rules(OwnershipRules::default()))),
        ("out of office", ownership(OwnershipChange::OutOfOffice { agent: AGENT, on: true })),
        ("link thread", Command::Thread { session: SESSION, site: SITE, change: link }),
        ("sent by agent", Command::Channel { session: SESSION, site: SITE, account: "shop".into(), change: sent }),
        (
            "merge ticket",
            Command::MergeTicket { session: SESSION, site: SITE, by: Party::System, into: OTHER, seen: 7 },
        ),
        ("link ticket", Command::LinkTicket { session: SESSION, site: SITE, other: OTHER }),
        ("left chat", Command::LeftChat { session: SESSION, has_left: true }),
        (
            "close if read",
            Command::CloseIfRead { session: SESSION, by: Party::System, seen: 8, read: 7, reason: "sold".into() },
        ),
        (
            "new customer",
            Command::Directory { site: SITE, change: Box::new(DirectoryChange::NewCustomer(new_customer)) },
        ),
        ("template copied", channel(ChannelChange::TemplateCopied { seq: 7, agent: AGENT })),
        ("address", channel(ChannelChange::Address { seq: 7, to: vec!["a@a.org".into()], cc: vec!["b@a.org".into()] })),
        ("quote", channel(ChannelChange::Quote { seq: 7, on: true })),
    ]
}

pub fn mail_samples() -> Vec<(&'static str, Mail)> {
    let load = Load::Active { warn_ms: Some(NOW_MS) };
    let message = TicketMessage::Merge { ticket: SecretBytes(vec![1, 2]) };
    let continuation = Continuation {
        from: OTHER,
        from_conversation: 4,
        session: SESSION,
        conversation: 2,
        part: 3,
        agent: Some(AGENT),
        request: RoutingRequest::default(),
        has_bot: false,
    };
    let request = OwnerRequest::RequeueUnanswered { part: 3 };
    vec![
        ("load", Mail::Load { site: SITE, session: SESSION, conversation: 2, part: 3, load }),
        ("to all owned", Mail::ToAllOwned { agent: AGENT, request: OwnerRequest::RequeueChat }),
        ("to owned", Mail::ToOwned { session: SESSION, conversation: 2, agent: AGENT, request }),
        ("linked", Mail::Linked { session: SESSION, site: SITE, from: SESSION, has_email: true }),
        ("ticket", Mail::Ticket { session: SESSION, site: SITE, from: OTHER, message: Box::new(message) }),
        ("continued", Mail::Continued { site: SITE, continuation: Box::new(continuation) }),
    ]
}

/// The variants of nested enums that came with version 7.
pub fn nested_mails_v7() -> [(&'static str, Mail); 3] {
    let waiting = OwnerRequest::RequeueWaitingChat { since_ms: 9 };
    let request = OwnerRequest::RequeueUnansweredChat;
    let message = Box::new(TicketMessage::Uncount { opened_ms: 9 });
    [
        ("merged uncount", Mail::Ticket { session: SESSION, site: SITE, from: OTHER, message }),
        ("to owned unanswered chat", Mail::ToOwned { session: SESSION, conversation: 2, agent: AGENT, request }),
        ("to all owned waiting chat", Mail::ToAllOwned { agent: AGENT, request: waiting }),
    ]
}

pub fn readdress_mail() -> (&'static str, Mail) {
    let change = Box::new(AddressChange { before: "a@a.org".into(), after: "b@a.org".into() });
    ("readdress", Mail::Readdress { site: SITE, session: SESSION, change, next: OTHER })
}

pub fn merged_email_mails() -> [(&'static str, Mail); 6] {
    let change = AddressChange { before: "a@a.org".into(), after: "b@a.org".into() };
    let mail = |message| Mail::Ticket { session: SESSION, site: SITE, from: OTHER, message: Box::new(message) };
    [
        ("merged read", mail(TicketMessage::Read { upto: 4 })),
        ("merged unemailed", mail(TicketMessage::Unemailed { address: "a@a.org".into(), reason: Some("550".into()) })),
        ("merged unsubscribed", mail(TicketMessage::Unsubscribed { address: "a@a.org".into() })),
        ("merged confirmed", mail(TicketMessage::Confirmed { change, is_by_agent: true })),
        ("merged retried", mail(TicketMessage::Retried)),
        ("merged no address", mail(TicketMessage::NoAddress)),
    ]
}
