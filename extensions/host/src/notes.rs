//! Adds Everdesk's own notes to conversations.
//! Invariant: an end-to-end encrypted conversation gets the fixed notice, and never the detailed text.

use crate::{Error, Host};
use proto::log::command::Target;
use proto::model::notice::SystemNote;
use proto::peer::{Refused, ShardCall, ShardReply};

/// Adds a note for agents, once for each `cid`.
/// # Errors
/// The session refuses the note, or its shard has no leader.
pub async fn add_note(host: &impl Host, note: SystemNote) -> Result<ShardReply, Error> {
    let target = Target::Session(note.session);
    match host.call(target, ShardCall::Propose(note.detailed())).await {
        Err(error) if error.detail == Refused::PlainText.error_parts().2 => {}
        result => return result,
    }
    host.call(target, ShardCall::Propose(note.fixed())).await
}
