//! What a bot stores with an answer to continue the dialog. Clients never get these types, only the `BotRecord`.
//! Invariant: enums grow only at their end, structs never change. All of this is format version 5.

use crate::ids::BotId;
use crate::model::bot::BotRecord;
use crate::text::Text;
use bincode::{Decode, Encode};

/// The event that follows a bot's message, instead of a plain `BotRecord`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BotTurn {
    pub bot: BotId,
    pub name: Text,
    pub record: BotRecord,
    pub dialog: DialogRecord,
}

/// The part of an answer that a `BotRecord` cannot express. It contains nothing that the visitor wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct DialogRecord {
    pub step: DialogStep,
    /// The meaning of each of the answer's choices, in their order.
    pub choices: Vec<ChoiceTarget>,
    /// The earlier question that goes to review, because the visitor was not satisfied with its answer.
    pub missed_seq: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub enum DialogStep {
    /// The `BotRecord` has the whole step.
    #[default]
    Plain,
    /// Asks how the bot can help.
    Greeting,
    /// Replies to "ok", thanks or a goodbye.
    Acknowledgment,
    /// Sends an entry that the visitor chose.
    Chosen,
    /// The visitor confirmed the answer. `is_first`: for the first time in this conversation.
    Helped {
        is_first: bool,
    },
    NotHelped,
    /// Says that the team is outside its business hours, instead of handing off.
    Closed,
    /// Asks for an attribute of the record's entry. `failures` counts the invalid values so far.
    Ask {
        attribute: String,
        failures: u8,
    },
    /// Asks whether to run the action of the record's entry.
    Confirm,
    /// Reports the result of an action. `status` is the HTTP status, if there was a response.
    Action {
        name: String,
        status: Option<u16>,
    },
    /// The visitor has signed in as the record's entry requested, so its flow continues. Version 6.
    SignedIn,
    /// An LLM asks the visitor a question, so it gets the reply. Version 6.
    Clarification,
}

/// What happens when the visitor picks a choice.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ChoiceTarget {
    /// Sends the entry with this name.
    Entry(String),
    Person,
    Helped,
    NotHelped,
    /// Leaves the current step, and asks how the bot can help.
    Cancel,
    /// The choice's text is the value for [`DialogStep::Ask`].
    Value,
    /// Runs the action after [`DialogStep::Confirm`].
    Confirm,
}
