//! Turns a conversation into the pipeline's question, and its response into a command.

use crate::{Dialog, Message, Question, Response};
use proto::ids::{BotId, SessionId};
use proto::log::command::{Command, Event};
use proto::model::dialog::DialogRecord;

/// How many of a conversation's newest events a bot reads.
pub const EVENTS_MAX: u64 = 100;
/// The maximum number of pending messages that a bot reads.
const MESSAGES_MAX: usize = 10;

impl Question {
    /// `pending` are the visitor's messages that the bot has not answered, and `facts` those that their page reported.
    pub fn new(pending: impl Iterator<Item = Message>, events: &[Event], facts: &[(String, String)]) -> Question {
        let mut dialog = Dialog::from_events(events);
        // An earlier confirmation may be outside these events, and a conversation must not count twice.
        dialog.has_confirmed |= events.len() as u64 >= EVENTS_MAX;
        let language = facts.iter().find(|(name, _)| name == "language");
        let browser_language = language.map(|(_, value)| value.to_lowercase()).unwrap_or_default();
        Question { messages: pending.take(MESSAGES_MAX).collect(), dialog, browser_language }
    }
}

impl Response {
    pub fn into_command(self, session: SessionId, bot: BotId) -> Command {
        let answer = Box::new(self.answer);
        if self.dialog == DialogRecord::default() {
            Command::BotAnswer { session, bot, answer }
        } else {
            Command::BotTurn { session, bot, answer, dialog: Box::new(self.dialog) }
        }
    }
}
