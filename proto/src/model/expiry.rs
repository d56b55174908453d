//! The data besides events that a site can let expire.

use bincode::{Decode, Encode};

/// A kind of data that expires if the site opts in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum ExpiryKind {
    /// The attributes and the email subject of a conversation whose events are erased.
    ConversationAttributes,
    /// The facts that the page of an inactive visitor reported, which include the answers to forms.
    FormAnswers,
    /// Everything about an inactive visitor.
    Customer,
    /// An unused session that never had an event.
    EmptySession,
}

impl ExpiryKind {
    pub const ALL: [ExpiryKind; 4] =
        [ExpiryKind::ConversationAttributes, ExpiryKind::FormAnswers, ExpiryKind::Customer, ExpiryKind::EmptySession];
}
