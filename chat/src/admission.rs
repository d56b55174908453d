//! Lists which commands carry a message, so that a shard's leader can apply the site's encryption setting and message
//! filters before it logs them.
//! Invariant: the `match` expressions that classify commands have no wildcard arm, so a new command, act or channel
//! change does not compile until it is classified here.

use proto::ids::SessionId;
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::channel::{ChannelChange, DEVICE};

/// The device under which a session remembers the cids of the files and held messages that were queued.
pub const DEVICE_QUEUED: &str = "queued";

/// The plain text that a command would add to a session, and the fields that identify its send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Message<'a> {
    pub from: Party,
    pub device: &'a str,
    pub n: u64,
    pub cid: &'a str,
    /// What filters call it: `message`, `note`, `edit` or `rating`.
    pub kind: &'static str,
    /// May be empty, as in a message with files.
    pub text: &'a str,
    pub scope: Scope,
}

/// Decides which encryption setting applies to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// It opens a conversation if none is open.
    MayOpen,
    /// It belongs to the open or last conversation.
    Conversation,
    /// It adds no text to a conversation, like an invitation.
    Outside,
}

impl<'a> Message<'a> {
    /// `None`: the command needs no admission.
    pub fn of(command: &'a Command) -> Option<Message<'a>> {
        let scope = Scope::Conversation;
        match command {
            Command::Send { from, device, n, cid, text, .. } => {
                let scope = if *from == Party::Visitor { Scope::MayOpen } else { scope };
                Some(Message { from: *from, device, n: *n, cid, kind: "message", text, scope })
            }
            Command::NoteWithFiles { from, device, cid, text, .. } => {
                Some(Message { from: *from, device, n: 0, cid, kind: "note", text, scope })
            }
            Command::Act { from, device, n, cid, act, .. } => {
                let (kind, text) = text_of(act)?;
                let scope = if act.has_conversation_text() { scope } else { Scope::Outside };
                Some(Message { from: *from, device, n: *n, cid, kind, text, scope })
            }
            Command::Channel { change, .. } => Message::of_change(change),
            // The leader makes these from a `Send` that it has admitted.
            Command::SendOpening { .. } | Command::Experiment { .. } => None,
            // A shard accepts only one part from an agent or an integration.
            Command::SendEmail { email, .. } if email.from != Party::Visitor => {
                let (from, device, part) = (email.from, email.device.as_str(), email.parts.first()?);
                Some(Message { from, device, n: 0, cid: &part.cid, kind: "message", text: &part.text, scope })
            }
            // Intake filters all parts of a visitor's email.
            Command::SendEmail { .. } | Command::Thread { .. } => None,
            // The import runs the filters. Like a channel's messages, history is never end-to-end encrypted.
            Command::Import { .. } => None,
            // No node can read it.
            Command::SendEncrypted { .. } => None,
            // The site's own texts.
            Command::BotAnswer { .. }
            | Command::BotTurn { .. }
            | Command::Prompt { .. }
            | Command::RunRule { .. }
            | Command::CloseIfRead { .. }
            | Command::CloseIfUnchanged { .. } => None,
            // Its text is fixed.
            Command::Notice { .. } => None,
            // Details and files are not messages.
            Command::SetVisitorInfo { .. } | Command::Customer { .. } | Command::SetIdentity { .. } => None,
            Command::AttachmentChunk { .. } | Command::AttachmentDone { .. } => None,
            Command::RejectSend { .. } | Command::RejectPlainText { .. } => None,
            // These have no text that a person wrote in a session.
            Command::OpenSession { .. } | Command::Cursor { .. } | Command::AgentLogin { .. } => None,
            Command::AgentPresence { .. } | Command::DeliverMail { .. } | Command::OutboxAcked { .. } => None,
            Command::SetShardVersion { .. } | Command::Reassign { .. } | Command::ReassignIfUnchanged { .. } => None,
            Command::PutTeamIfUnchanged { .. } | Command::PutSeatIfUnchanged { .. } => None,
            Command::PutTeam { .. } | Command::PutSeat { .. } | Command::PutSite { .. } => None,
            Command::Accept { .. } | Command::Decline { .. } | Command::Take { .. } => None,
            Command::AgentState { .. } | Command::Tick | Command::Release { .. } | Command::Transfer { .. } => None,
            Command::SetOpenState { .. } | Command::DismissMention { .. } | Command::Webhook { .. } => None,
            Command::PutResource { .. } | Command::Block { .. } | Command::Erase { .. } => None,
            Command::Identify { .. } | Command::Logout { .. } | Command::Merge { .. } | Command::Audit { .. } => None,
            Command::Archive { .. } | Command::Email { .. } | Command::PutSiteIfUnchanged { .. } => None,
            Command::Outbox { .. } | Command::SetOfflineSites { .. } | Command::SetSubscription { .. } => None,
            Command::EndVisitorLogins { .. } | Command::Agent { .. } | Command::Handoff { .. } => None,
            Command::PutResources { .. } | Command::CountTokens { .. } | Command::SetSla { .. } => None,
            Command::VisitorLeft { .. } | Command::QueuedAudit { .. } | Command::Close { .. } => None,
            Command::Directory { .. } | Command::ReportIdentifiers { .. } | Command::PruneAudit { .. } => None,
            Command::EraseAuditValues { .. } => None,
            Command::RecordUse { .. } | Command::Expire { .. } | Command::ReplaceResources { .. } => None,
            Command::MergeTicket { .. } | Command::LinkTicket { .. } | Command::LeftChat { .. } => None,
            Command::Ticket { .. } | Command::SetSiteSla { .. } | Command::Ownership { .. } => None,
            #[cfg(feature = "next")]
            Command::Tally { .. } => None,
        }
    }

    fn of_change(change: &'a ChannelChange) -> Option<Message<'a>> {
        match change {
            ChannelChange::Amend { cid, text: Some(text), .. } => {
                let (from, scope) = (Party::Visitor, Scope::Conversation);
                Some(Message { from, device: DEVICE, n: 0, cid, kind: "edit", text, scope })
            }
            // An email's subject is filtered before it becomes part of the reply address.
            ChannelChange::Open { .. } => None,
            // A held message is admitted when it leaves the queue. Until then, no route returns it.
            ChannelChange::QueueDownload(_) => None,
            ChannelChange::Amend { text: None, .. }
            | ChannelChange::Downloaded { .. }
            | ChannelChange::Start { .. }
            | ChannelChange::Sent { .. }
            | ChannelChange::SentToSome { .. }
            | ChannelChange::Failed { .. }
            | ChannelChange::Bounced { .. }
            | ChannelChange::Receipt { .. }
            | ChannelChange::Backdate { .. }
            | ChannelChange::SentByAgent { .. }
            | ChannelChange::AllowAcknowledgment { .. }
            | ChannelChange::TemplateCopied { .. }
            | ChannelChange::Address { .. }
            | ChannelChange::Quote { .. }
            | ChannelChange::Resend { .. } => None,
        }
    }

    /// The command that refuses this send for good. If the session has already answered the send, it repeats that reply.
    pub fn rejection(&self, session: SessionId) -> Command {
        Command::RejectSend { session, from: self.from, device: self.device.into(), n: self.n, cid: self.cid.into() }
    }
}

/// The kind and text of an act that is a message.
pub fn text_of(act: &Act) -> Option<(&'static str, &str)> {
    match act {
        Act::Invite { text, .. } | Act::Ask { text, .. } => Some(("message", text)),
        Act::Note { text, .. } => Some(("note", text)),
        Act::Edit { text, .. } => Some(("edit", text)),
        Act::Rate { comment, .. } => Some(("rating", comment)),
        Act::Recall { .. }
        | Act::React { .. }
        | Act::Label { .. }
        | Act::Snooze { .. }
        | Act::Reopen { .. }
        | Act::Attribute { .. }
        | Act::Merge { .. }
        | Act::Prompt { .. }
        | Act::Decline { .. } => None,
    }
}

/// The subject that an agent or an integration chose for an email. Filters check it like the text.
pub fn subject_of(command: &Command) -> Option<&str> {
    let Command::SendEmail { email, .. } = command else { return None };
    Some(email.headers.subject.as_str()).filter(|subject| !subject.is_empty() && email.from != Party::Visitor)
}

/// Replaces the subject of an email. `new` must be one line.
pub fn with_subject(mut command: Command, new: String) -> Command {
    if let Command::SendEmail { email, .. } = &mut command {
        email.headers.subject = new;
    }
    command
}

/// Replaces the text of a command's message. `None`: it cannot be replaced, so the command must not be logged.
pub fn with_text(mut command: Command, new: &str) -> Option<Command> {
    match &mut command {
        Command::Send { text, .. } => *text = new.into(),
        Command::NoteWithFiles { text, .. }
        | Command::Act { act: Act::Invite { text, .. } | Act::Ask { text, .. } | Act::Note { text, .. }, .. }
        | Command::Act { act: Act::Edit { text, .. } | Act::Rate { comment: text, .. }, .. } => *text = new.into(),
        Command::SendEmail { email, .. } => email.parts.first_mut()?.text = new.into(),
        Command::Channel { change, .. } => {
            if let ChannelChange::Amend { text: Some(text), .. } = &mut **change {
                *text = new.into();
            }
        }
        _ => {}
    }
    (Message::of(&command)?.text == new).then_some(command)
}
