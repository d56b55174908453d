//! What a session on a channel remembers about its ticket. It is stored with the link, so live chats have none.
//! Invariant: the state exists only from version 6 on, and is erased with the link.

use crate::apply::Work;
use crate::earlier::OldFeature;
use crate::session::Session;
use crate::session::automatic::Acknowledgment;
use crate::session::channels::audience::Audience;
use crate::session::channels::thread::EmailLink;
use crate::session::tickets::ticket_merge::{MergeSource, MergeTarget};
use crate::session::tickets::turn::{Asker, EndedWait};
use bincode::{Decode, Encode};
use proto::ids::{AgentId, SessionId};
use proto::model::channel::ChannelLink;

/// Replaces `ChannelRow` and `ThreadRow` in a session with a [`TicketState`]. Added in version 6.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TicketRow {
    pub link: ChannelLink,
    pub email: Option<EmailLink>,
    pub ticket: TicketState,
}

proto::frozen!(TicketRow = 214,);

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct TicketState {
    /// The people who wait for an answer, oldest first.
    pub askers: Vec<Asker>,
    /// Since when the ticket needs a review, in milliseconds since 1970.
    pub review_ms: Option<u64>,
    pub last_wait: Option<Box<EndedWait>>,
    /// The seqs of the newest answers to the customer that were neither undone nor failed.
    pub answers: Vec<u64>,
    /// Whether the agents' last reply went only to others.
    pub omits_customer: bool,
    /// Whether the last delivery found the customer unreachable.
    pub is_bouncing: bool,
    /// The last conversation whose rating was requested.
    pub rating_requested: u64,
    pub acknowledgment: Acknowledgment,
    /// The participants whom we, or other third parties, brought in.
    pub third_parties: Vec<String>,
    /// The recipients of the newest messages that have no headers, but quote an email.
    pub audiences: Vec<(u64, Audience)>,
    /// Whether the newest replies quote the email that they answer, if their authors chose. The keys are seqs.
    pub quotes: std::collections::BTreeMap<u64, bool>,
    /// The verification of the contact's newest email.
    pub sender: proto::model::thread::Verification,
    /// The conversation from which this thread arose.
    pub original: Option<SessionId>,
    pub is_side: bool,
    /// The newest threads that arose from this conversation.
    pub linked: Vec<SessionId>,
    /// The agent who gets the next conversation, instead of a bot.
    pub expected_agent: Option<AgentId>,
    /// The seq and author of the last template that an agent sent.
    pub template: Option<(u64, AgentId)>,
    pub merge_target: Option<Box<MergeTarget>>,
    pub merge_sources: Vec<MergeSource>,
    /// The addresses that the customer had before, oldest first.
    pub former_addresses: Vec<String>,
}

impl TicketState {
    pub(crate) fn bytes(&self) -> usize {
        let recipients: usize = self.audiences.iter().map(|(_, one)| 1 + one.to.len() + one.cc.len()).sum();
        let merged: usize = self.merge_sources.iter().map(|source| 1 + source.people.len()).sum();
        let addresses =
            self.askers.len() + self.third_parties.len() + recipients + merged + self.former_addresses.len();
        size_of::<TicketState>() + size_of::<EndedWait>() + 64 * addresses + size_of_val(&*self.linked)
    }
}

impl Session {
    /// `None` in a live chat, and before version 6.
    pub(crate) fn change_ticket(&mut self, work: &Work) -> Option<&mut TicketState> {
        self.link.get().filter(|_| work.has(OldFeature::Turns))?;
        // The seq of an answer from before version 6 is unknown.
        let earlier_answer = self.stats.has_agent_message().then_some(0);
        Some(
            self.link
                .change_ticket(|| TicketState { answers: Vec::from_iter(earlier_answer), ..TicketState::default() }),
        )
    }
}

/// Appends an item, and drops the oldest ones beyond `max`.
pub(in crate::session) fn push_newest<T>(list: &mut Vec<T>, item: T, max: usize) {
    list.push(item);
    list.drain(..list.len().saturating_sub(max));
}
