//! Applies a site's end-to-end encryption setting at the shard's leader, before message filters and the log see a call.
//! Invariant: in a cluster without keyrings, the check reads no session state. For a site without a keyring, it reads
//! the state once per actor.

use super::actor::SessionArguments;
#[expect(clippy::disallowed_types, reason = "delivery: it checks a write, and returns nothing that it reads")]
use chat::UnguardedReads;
use chat::admission::{Message, Scope};
use cluster::router::ReplyTo;
use proto::ids::SiteId;
use proto::log::command::{Command, Party};
use proto::model::end_to_end::{Binary, FILE_MAGIC, KEYS_DELETED_REASON};
use proto::peer::{Refused, ShardCall};

/// Checks the calls of one session.
#[derive(Default)]
pub struct EncryptionGate {
    site: Option<SiteId>,
    /// The send time of the newest encrypted message seen in this session. Key replacements up to this time need no new
    /// check.
    checked_ms: u64,
}

impl EncryptionGate {
    /// Returns a replacement for the call, or `None` if the call can be handled as it is.
    /// # Errors
    /// The call uploads a plain file where encryption is required.
    pub fn check(&mut self, context: &SessionArguments, call: &ShardCall) -> Result<Option<ShardCall>, Refused> {
        let Some((enabled, newest_key, replaced_ms)) = self.setting(context) else { return Ok(None) };
        let session = context.session;
        let refuses = |may_open: bool| {
            context.shard.peek(|state, rows| state.refuses_plain_text(rows, session, may_open, enabled)).unwrap_or(true)
        };
        let command = match call {
            ShardCall::Propose(command) => command,
            ShardCall::Typing { party, on, draft, .. } if !draft.is_empty() && (enabled || refuses(true)) => {
                return Ok(Some(ShardCall::Typing { session, party: *party, on: *on, draft: String::new() }));
            }
            _ => return Ok(None),
        };
        let outdated_key = self.outdated_key(context, replaced_ms);
        if outdated_key.is_some() || newest_key == 0 && refuses(false) {
            close_without_keys(context);
        }
        if let Some(Message { from, device, n, cid, scope, .. }) = Message::of(command) {
            let is_refused = scope != Scope::Outside && refuses(scope == Scope::MayOpen);
            let refusal = || Command::RejectPlainText { session, from, device: device.into(), n, cid: cid.into() };
            return Ok(is_refused.then(|| ShardCall::Propose(refusal())));
        }
        match command {
            Command::AttachmentChunk { by, number: 0, bytes, .. }
                if !bytes.0.starts_with(FILE_MAGIC) && refuses(*by == Party::Visitor) =>
            {
                Err(Refused::PlainText)
            }
            Command::SendEncrypted { content, .. } if newest_key == 0 && content.envelope.note => {
                let mut command = command.clone();
                if let Command::SendEncrypted { content, .. } = &mut command {
                    // Closed conversations accept notes. Without ciphertext, the shard refuses this one as invalid.
                    content.envelope.data.0.clear();
                }
                Ok(Some(ShardCall::Propose(command)))
            }
            Command::SendEncrypted { from: Party::Visitor, .. } if enabled => {
                let mut command = command.clone();
                if let Command::SendEncrypted { content, .. } = &mut command {
                    // The visitor may have a key that this node's replica has not applied yet.
                    content.is_current =
                        content.envelope.key >= newest_key && outdated_key.as_ref() != Some(&content.envelope.wrapped);
                }
                Ok(Some(ShardCall::Propose(command)))
            }
            _ => Ok(None),
        }
    }

    /// The wrapped key of the open or last conversation, if it was encrypted before the site's keys were replaced.
    fn outdated_key(&mut self, context: &SessionArguments, replaced_ms: u64) -> Option<Binary> {
        if replaced_ms <= self.checked_ms {
            return None;
        }
        let (sent_ms, wrapped) =
            context.shard.peek(|state, rows| state.last_ciphertext(rows, context.session)).ok()??;
        self.checked_ms = sent_ms;
        (sent_ms < replaced_ms).then_some(wrapped)
    }

    /// Whether encryption is on, the number of the newest key, and when deleted keys were replaced (or 0). `None` if
    /// the site never had a key.
    fn setting(&mut self, context: &SessionArguments) -> Option<(bool, u64, u64)> {
        let node = context.node.upgrade()?;
        if self.site.is_none() && !node.with_meta(|state| state.keyrings.is_empty())? {
            self.site = Some(context.shard.peek(|state, rows| state.is_open(rows, context.session)).ok()??.0);
        }
        let site = self.site?;
        node.with_meta(|state| {
            let replaced_ms = state.keys_replaced.get(&site).map_or(0, |row| row.at_ms);
            state.keyring(site).map(|keyring| (keyring.enabled, keyring.newest(), replaced_ms))
        })?
    }
}

/// Closes an encrypted conversation that is open although its site keys are deleted, such as one that an agent has
/// reopened. The close precedes the current call in the log, so the shard refuses ciphertext that nobody could read.
fn close_without_keys(context: &SessionArguments) {
    let session = context.session;
    if let Ok(Some(view)) = context.shard.peek(|state, rows| state.session(rows, session))
        && view.is_encrypted
        && view.open.is_some()
    {
        let reason = KEYS_DELETED_REASON.to_owned();
        let close = Command::CloseIfUnchanged { session, by: Party::System, seen: view.head, reason };
        context.shard.propose(&close, ReplyTo::Nobody);
    }
}
