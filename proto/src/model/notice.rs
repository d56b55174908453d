//! The notes that Everdesk itself writes into a conversation.
//! Invariant: a [`Notice`] has no free text, so it is allowed in end-to-end encrypted conversations. The enum grows
//! only at its end, and its texts never change, because every replica stores them.

use crate::ids::{SessionId, SiteId};
use crate::log::command::{Command, Party};
use crate::model::action::Act;
use crate::text::Text;
use bincode::{Decode, Encode};

/// A note with a fixed text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Notice {
    AgentLostAccess,
    EmailReplyRefused,
    EmailIncomplete,
    PluginTransfer,
    ApprovalGranted,
    ApprovalRejected,
    ApprovalWithdrawn,
}

impl Notice {
    /// The act that is stored. It is an ordinary note, so clients of every release show it.
    pub fn act(self) -> Act {
        let text = match self {
            Self::AgentLostAccess => {
                "This conversation is back in the queue: the agent who had it no longer has access."
            }
            Self::EmailReplyRefused => "An email reply was refused. Encrypted conversations continue only in the chat.",
            Self::EmailIncomplete => "The visitor's last email may be incomplete.",
            Self::PluginTransfer => "A plug-in requested a transfer.",
            Self::ApprovalGranted => "An approval request was approved.",
            Self::ApprovalRejected => "An approval request was rejected.",
            Self::ApprovalWithdrawn => "An approval request was canceled, deleted or reverted.",
        };
        Act::Note { text: text.to_owned(), mentions: Vec::new() }
    }
}

/// A note from Everdesk to agents. Propose `detailed`, and then `fixed` if the conversation refuses plain text.
#[derive(Debug, Clone)]
pub struct SystemNote {
    pub site: SiteId,
    pub session: SessionId,
    pub device: Text,
    /// Identifies a retry. Up to 64 ASCII characters.
    pub cid: String,
    /// May contain names, addresses and other data from outside.
    pub text: String,
    /// Replaces the text in an encrypted conversation.
    pub notice: Notice,
}

impl SystemNote {
    pub fn detailed(&self) -> Command {
        let (session, site, device, cid) =
            (self.session, Some(self.site), self.device.clone(), self.cid.clone().into());
        let act = Act::Note { text: self.text.clone(), mentions: Vec::new() };
        Command::Act { session, site, from: Party::System, device, n: 0, cid, act }
    }

    pub fn fixed(&self) -> Command {
        // The session remembers that it refused `detailed`, so the notice needs its own `cid`.
        let (device, cid) = (self.device.clone(), format!("!{:.63}", self.cid).into());
        Command::Notice { session: self.session, site: self.site, device, cid, notice: self.notice }
    }
}
