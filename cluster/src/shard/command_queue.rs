//! The commands that wait for a shard's next log entry, already encoded.
//! Invariant: commands leave the queue in arrival order, each with its own caller.

use crate::config::{BATCH_BYTES_MAX, BATCH_COMMANDS_MAX};
use crate::router::ReplyTo;
use proto::log::command::{Command, encode_command, join_commands};
use std::collections::VecDeque;
use std::time::Instant;

/// The caller that waits for a command, and the time at which it was queued.
pub(super) struct Waiting {
    pub reply: ReplyTo,
    pub since: Instant,
    /// False if the command may wait briefly to share an entry with a later one.
    pub is_urgent: bool,
    /// The length of the encoded command.
    bytes: usize,
}

#[derive(Default)]
pub(super) struct CommandQueue {
    waiting: VecDeque<Waiting>,
    /// The encoded commands of `waiting`, concatenated, beginning at `start`.
    encoded: Vec<u8>,
    start: usize,
}

impl CommandQueue {
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn has_urgent(&self) -> bool {
        self.waiting.iter().any(|waiting| waiting.is_urgent)
    }

    pub(super) fn push(&mut self, command: &Command, reply: ReplyTo) {
        let is_urgent =
            !matches!(command, Command::Cursor { .. } | Command::OutboxAcked { .. } | Command::RunRule { .. });
        let before = self.encoded.len();
        encode_command(command, &mut self.encoded);
        self.waiting.push_back(Waiting { reply, since: Instant::now(), is_urgent, bytes: self.encoded.len() - before });
    }

    /// Removes and returns the body of the next entry and its callers. An entry has at least one command, and is
    /// otherwise limited by `BATCH_COMMANDS_MAX` and `BATCH_BYTES_MAX`.
    pub(super) fn take_entry(&mut self, now_ms: u64) -> Option<(Vec<u8>, Vec<Waiting>)> {
        let (mut count, mut bytes) = (1, self.waiting.front()?.bytes);
        for waiting in self.waiting.iter().take(BATCH_COMMANDS_MAX).skip(1) {
            if bytes + waiting.bytes > BATCH_BYTES_MAX {
                break;
            }
            (count, bytes) = (count + 1, bytes + waiting.bytes);
        }
        let body = join_commands(now_ms, count, &self.encoded[self.start..][..bytes]);
        self.start += bytes;
        // Compact the buffer only when at least half of it is consumed, so that the cost per command stays constant.
        if self.start >= self.encoded.len() - self.start {
            self.encoded.drain(..std::mem::take(&mut self.start));
            self.encoded.shrink_to(BATCH_BYTES_MAX);
        }
        Some((body, self.waiting.drain(..count).collect()))
    }

    pub(super) fn into_callers(self) -> impl Iterator<Item = ReplyTo> {
        self.waiting.into_iter().map(|waiting| waiting.reply)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::SessionId;
    use proto::log::command::{Batch, Party};

    fn command(number: usize, bytes: usize) -> Command {
        Command::CloseIfUnchanged {
            session: SessionId(1),
            by: Party::Visitor,
            seen: number as u64,
            reason: "x".repeat(bytes),
        }
    }

    fn take(queue: &mut CommandQueue) -> Option<Vec<Command>> {
        let (body, waiting) = queue.take_entry(7)?;
        let batch: Batch = proto::codec::decode(&body).unwrap();
        assert_eq!((batch.now_ms, batch.commands.len()), (7, waiting.len()));
        Some(batch.commands)
    }

    #[test]
    fn entries_are_limited_by_count_and_by_bytes() {
        let sizes = [vec![1; BATCH_COMMANDS_MAX + 1], vec![BATCH_BYTES_MAX / 3; 3], vec![BATCH_BYTES_MAX + 1, 1]];
        let mut queue = CommandQueue::default();
        sizes.concat().into_iter().for_each(|bytes| queue.push(&command(0, bytes), ReplyTo::Nobody));
        let counts: Vec<usize> = std::iter::from_fn(|| take(&mut queue)).map(|commands| commands.len()).collect();
        assert_eq!(counts, [BATCH_COMMANDS_MAX, 3, 1, 1, 1]);
        assert!(queue.encoded.capacity() <= BATCH_BYTES_MAX, "the memory of a long queue is released");
    }

    #[test]
    fn receipts_wait_for_an_urgent_command_and_stay_before_it() {
        let receipt = Command::Cursor { session: SessionId(1), party: Party::Visitor, received: 1, read: 1 };
        let mut queue = CommandQueue::default();
        queue.push(&receipt, ReplyTo::Nobody);
        assert!(!queue.has_urgent());
        queue.push(&command(0, 1), ReplyTo::Nobody);
        assert!(queue.has_urgent());
        assert!(take(&mut queue).unwrap() == [receipt, command(0, 1)]);
    }

    #[test]
    fn commands_keep_their_order_while_more_arrive() {
        let commands: Vec<Command> = (0..6_000).map(|number| command(number, number * 37 % 3_000)).collect();
        let (mut queue, mut taken) = (CommandQueue::default(), Vec::new());
        for arrived in commands.chunks(700) {
            arrived.iter().for_each(|command| queue.push(command, ReplyTo::Nobody));
            taken.extend(take(&mut queue).unwrap());
        }
        assert!(!queue.is_empty());
        taken.extend(std::iter::from_fn(|| take(&mut queue)).flatten());
        assert!(taken == commands);
    }
}
