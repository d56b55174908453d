//! Streams a bot's unfinished answer to the conversation's sockets.
//! Invariant: the parts are never stored or sent again. The answer in the log is complete, whichever parts were lost.

use super::Bots;
use super::settings::Bot;
use cluster::shard::Shard;
use node_base::shedding::{self, Work};
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::peer::{Push, Pushes};
use std::time::Duration;

const FRAME_INTERVAL: Duration = Duration::from_millis(150);
const FRAME_BYTES_MAX: usize = 1_024;
/// Without new text, an empty frame is sent after this many intervals. Clients drop the indicator after 6 s.
const KEEPALIVE_INTERVALS: u32 = 20;

/// The text of an answer so far.
#[derive(Default)]
pub(super) struct Typing(Mutex<String>);

impl Typing {
    pub fn add(&self, text: &str) {
        self.0.lock().push_str(text);
    }

    /// Shows the bot as typing, with the text so far, until `work` is done.
    pub async fn show_during<T>(
        &self,
        bots: &Bots,
        shard: &Shard,
        session: SessionId,
        bot: &Bot,
        work: impl Future<Output = T>,
    ) -> T {
        let (mut work, mut ticks) = (std::pin::pin!(work), tokio::time::interval(FRAME_INTERVAL));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let (mut offset, mut quiet_intervals) = (0, KEEPALIVE_INTERVALS);
        loop {
            tokio::select! {
                done = &mut work => return done,
                _ = ticks.tick() => quiet_intervals += 1,
            }
            let text = if shedding::is_shed(Work::LiveUpdates) {
                String::new()
            } else {
                let all = self.0.lock();
                all[offset..all.floor_char_boundary(offset + FRAME_BYTES_MAX)].to_owned()
            };
            if text.is_empty() && quiet_intervals < KEEPALIVE_INTERVALS {
                continue;
            }
            let (name, end) = (bot.display_name().to_owned(), offset + text.len());
            push(bots, shard, session, &Push::BotTyping { session, bot: bot.id, name, offset: offset as u32, text });
            (offset, quiet_intervals) = (end, 0);
        }
    }
}

fn push(bots: &Bots, shard: &Shard, session: SessionId, push: &Push) {
    let (Some((_, subscribers)), Some(node), Some(epoch)) = (bots.started.get(), bots.node(), shard.serving()) else {
        return;
    };
    for to in subscribers.of_session(session) {
        // Typing notices may be lost.
        let _ = node.push(to, Pushes { shard: shard.id, epoch: epoch.0, items: vec![push.clone()] });
    }
}
