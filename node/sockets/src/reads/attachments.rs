//! Reads a session's attachments at the shard's leader. This needs no session actor, because a finished attachment
//! never changes; it can only be deleted.
//! Invariant: a response reflects every write that was acknowledged before the call.

use cluster::shard::Shard;
use node_base::util::secrets::same_hash;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{SecretBytes, TokenHash};
use proto::model::attachment::Variant;
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardReply};
use std::sync::Arc;

/// Reads the metadata of a finished attachment. If a token is given, it must be the visitor's, and files attached to
/// notes are hidden.
pub async fn attachment(
    shard: &Arc<Shard>,
    reader: Reader,
    session: SessionId,
    id: AttachmentId,
    token: Option<TokenHash>,
) -> ShardReply {
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
        let Some(view) = state.seen_by(reader).session(rows, session)? else {
            return Ok(ShardReply::Refused(Refused::UnknownSession));
        };
        if token.is_some_and(|token| !view.tokens.iter().any(|known| same_hash(known, &token))) {
            return Ok(ShardReply::Refused(Refused::BadToken));
        }
        let mut found = state.seen_by(reader).attachment(rows, session, id)?;
        if let Some(seq) = token.and(found.as_ref()).and_then(|found| found.seq)
            && state.is_internal_event(rows, session, seq)?
        {
            found = None;
        }
        Ok(found
            .map_or(ShardReply::Refused(Refused::AttachmentInvalid), |found| ShardReply::Attachment(Box::new(found))))
    };
    shard.read_or_halt(read, |reply| reply).await
}

/// Reads one chunk of a finished attachment.
pub async fn attachment_chunk(
    shard: &Arc<Shard>,
    session: SessionId,
    id: AttachmentId,
    (variant, number): (Variant, u32),
) -> ShardReply {
    let reply = |piece| match piece {
        Some(bytes) => ShardReply::AttachmentChunk(SecretBytes(bytes)),
        None => ShardReply::Refused(Refused::AttachmentInvalid),
    };
    shard.read_or_halt(|state, rows| state.read_attachment_chunk(rows, session, id, variant, number), reply).await
}
