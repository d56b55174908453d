//! Removes the details that merges copied from erased visitors, in shards that are being restored or recovered.
//! Invariant: this runs after all erasures and merges were repeated, and before the outboxes are emptied.

use super::{OfflineError, ShardBuilder};
#[expect(clippy::disallowed_types, reason = "restoring a backup")]
use chat::UnguardedReads;
use proto::ids::{SessionId, ShardId};
use proto::log::command::{Command, ErasedDetails, Mail, Target};
use proto::model::ticket_move::TicketMessage;
use std::collections::BTreeMap;

/// The number of mails that are read at once.
const MAILS_PER_PAGE: usize = 1_000;

/// `builders` has all data shards in their order, and their rows are written. `is_listed` returns whether a session
/// was ever erased.
pub(super) fn complete(
    builders: &mut [ShardBuilder],
    is_listed: impl Fn(SessionId) -> bool,
    now_ms: u64,
) -> Result<(), OfflineError> {
    let (mut pending, mut cursors, mut is_changed) = (lost_mails(builders, is_listed)?, BTreeMap::new(), false);
    loop {
        for builder in builders.iter_mut() {
            read_outboxes(builder, &mut cursors, &mut pending)?;
        }
        if pending.is_empty() {
            break;
        }
        is_changed = true;
        // Along a chain of merges, a delivery adds another mail to an outbox.
        for message in std::mem::take(&mut pending) {
            let builder = builder_of(builders, message.target());
            let from = builder.id;
            builder.with_state(|state, rows| {
                // The numbering of mails restarts when the shards are reconciled.
                let seq = state.last_applied_mail_seq(from) + 1;
                state.apply(rows, now_ms, Command::DeliverMail { from, seq, message }).map(drop)
            })?;
        }
    }
    if is_changed { builders.iter_mut().try_for_each(ShardBuilder::flush) } else { Ok(()) }
}

/// Shards are backed up at different times, so an erased session may lack the link to one that still has its details.
fn lost_mails(builders: &mut [ShardBuilder], is_listed: impl Fn(SessionId) -> bool) -> Result<Vec<Mail>, OfflineError> {
    let (mut pairs, mut mails) = (Vec::new(), Vec::new());
    for builder in builders.iter_mut() {
        pairs.extend(builder.with_state(|_, rows| chat::inherited_sources(rows))?);
    }
    for (session, from) in pairs.into_iter().filter(|(_, from)| is_listed(*from)) {
        let view = builder_of(builders, Target::Session(from)).with_state(|state, rows| state.session(rows, from))?;
        // With the link, the visitor returned after the erasure and was merged later.
        if view.is_none_or(|view| view.merged_into != Some(session)) {
            let erased = Box::new(ErasedDetails { is_complete: true, hashes: Vec::new() });
            mails.push(Mail::MergeErased { session, from, erased });
        }
    }
    Ok(mails)
}

/// Collects a shard's unread mails about erasures. `cursors` has the last seq that was read, by sender and receiver.
fn read_outboxes(
    builder: &mut ShardBuilder,
    cursors: &mut BTreeMap<(ShardId, ShardId), u64>,
    found: &mut Vec<Mail>,
) -> Result<(), OfflineError> {
    let sender = builder.id;
    builder.with_state(|state, rows| {
        for (to, first, head) in state.outbox_targets() {
            let after = cursors.entry((sender, to)).or_insert(first - 1);
            while *after < head {
                let page = state.outbox(rows, to, *after, MAILS_PER_PAGE)?;
                *after = page.last().map_or(head, |(seq, _)| *seq);
                let mails = page.into_iter().map(|(_, mail)| mail);
                found.extend(mails.filter(is_about_erasure));
            }
        }
        Ok(())
    })
}

fn is_about_erasure(mail: &Mail) -> bool {
    match mail {
        Mail::MergeErased { .. } | Mail::ScanMerges { .. } | Mail::CheckMerge { .. } | Mail::ReviewMerge { .. } => true,
        Mail::Ticket { message, .. } => matches!(**message, TicketMessage::SourceErased),
        _ => false,
    }
}

fn builder_of(builders: &mut [ShardBuilder], target: Target) -> &mut ShardBuilder {
    let shard = target.shard(builders.len() as u32);
    &mut builders[shard.0 as usize - 1]
}
