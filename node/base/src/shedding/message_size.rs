//! Applies the setting `message_bytes_max` on the node that receives a message.
//! Invariant: replicas check only the protocol's limit, so a change of the setting cannot make them diverge.

use proto::client::limits::TEXT_BYTES_MAX;
use proto::log::command::Command;
use proto::model::action::Act;
use std::sync::atomic::{AtomicUsize, Ordering};

static BYTES_MAX: AtomicUsize = AtomicUsize::new(TEXT_BYTES_MAX);

pub fn set_limit(bytes: usize) {
    BYTES_MAX.store(bytes, Ordering::Relaxed);
}

/// Replaces a message or an edit above the limit with a command that the shard rejects, and returns true in that case.
/// Unlike an immediate error, this uses up the sender's `n`, and a retry of a stored message still gets its ack.
pub fn limit(command: Command) -> (Command, bool) {
    // Texts above the protocol's limit keep their usual error.
    let too_large = BYTES_MAX.load(Ordering::Relaxed) + 1..=TEXT_BYTES_MAX;
    match command {
        Command::Send { session, from, device, n, cid, text, .. } if too_large.contains(&text.len()) => {
            (Command::RejectSend { session, from, device, n, cid }, true)
        }
        Command::Act { session, from, device, n, cid, act: Act::Edit { text, .. }, .. }
            if too_large.contains(&text.len()) =>
        {
            (Command::RejectSend { session, from, device, n, cid }, true)
        }
        Command::SendEncrypted { session, from, device, n, cid, content, .. }
            if too_large.contains(&content.envelope.data.0.len().min(TEXT_BYTES_MAX)) =>
        {
            (Command::RejectSend { session, from, device, n, cid }, true)
        }
        Command::SendEmail { session, email, .. }
            if email.parts.first().is_some_and(|part| too_large.contains(&part.text.len())) =>
        {
            let (device, cid) = (email.device.as_str().into(), email.parts[0].cid.as_str().into());
            (Command::RejectSend { session, from: email.from, device, n: 0, cid }, true)
        }
        command => (command, false),
    }
}

pub fn error_text() -> String {
    format!("the text must be at most {} bytes", BYTES_MAX.load(Ordering::Relaxed))
}
