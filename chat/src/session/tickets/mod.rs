//! A conversation as a ticket: its fields, its turn, its owner, and how it is merged or split.

pub(crate) mod latest;
pub(super) mod linked;
pub(crate) mod marks;
pub(crate) mod moved_email;
pub(super) mod new_customer;
pub(super) mod ownership;
pub(crate) mod past_conversations;
pub(crate) mod preconditions;
mod recalled_answer;
pub(crate) mod snooze;
pub(crate) mod ticket;
pub(super) mod ticket_erasure;
pub(crate) mod ticket_merge;
pub(super) mod ticket_notes;
pub(crate) mod ticket_state;
pub(crate) mod turn;
