//! Starts and cancels the tasks that answer questions on the shards that this node leads.
//! Invariant: a session has at most one task. A new leader starts one for each pending question.

use super::{Bots, sites_with_bots};
use chat::Effect;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::supervisor::{next_turn, supervise};
use proto::ids::{BotId, Epoch, SessionId, ShardId, SiteId};
use proto::model::bot::{BotRecord, HandoffReason};
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often a node checks for new leaderships and changed bots.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

impl Bots {
    /// Reacts to an effect on the leader. It never waits.
    pub fn on_effect(self: &Arc<Self>, shard: &Arc<Shard>, effect: &Effect) {
        match effect {
            Effect::Bot { session } => self.restart(shard, *session),
            Effect::Event { session, event } => {
                let Some((bot, _, record)) = event.body.bot_record() else { return };
                count(record);
                if record
                    .handoff
                    .is_some_and(|reason| !matches!(reason, HandoffReason::Disabled | HandoffReason::Timeout))
                {
                    let (bots, shard, session, bot, seq) = (self.clone(), shard.clone(), *session, bot, event.seq);
                    self.spawn(async move { _ = bots.summarize(&shard, session, bot, seq).await });
                }
            }
            _ => {}
        }
    }

    /// Cancels the tasks of a shard that this node no longer leads.
    pub fn left(&self, shard: ShardId) {
        self.running.lock().extract_if(.., |_, (id, _)| *id == shard).for_each(|(_, (_, token))| token.cancel());
    }

    /// Cancels the session's task, and starts one that looks at the conversation again.
    fn restart(self: &Arc<Self>, shard: &Arc<Shard>, session: SessionId) {
        let token = Arc::new(CancellationToken::new());
        if let Some((_, earlier)) = self.running.lock().insert(session, (shard.id, token.clone())) {
            earlier.cancel();
        }
        self.typing_until.lock().remove(&session);
        let (bots, shard) = (self.clone(), shard.clone());
        self.spawn(async move {
            token.run_until_cancelled(supervise("bot-answer", (), |()| bots.handle_question(&shard, session))).await;
            let mut running = bots.running.lock();
            if running.get(&session).is_some_and(|(_, current)| Arc::ptr_eq(current, &token)) {
                running.remove(&session);
            }
            if !running.contains_key(&session) {
                bots.typing_until.lock().remove(&session);
            }
        });
    }
}

fn count(record: &BotRecord) {
    if let Some(step) = record.step {
        metrics::counter!("chat_bot_answers_total", "step" => step.name()).increment(1);
    }
    if let Some(reason) = record.handoff {
        metrics::counter!("chat_bot_handoffs_total", "reason" => reason.name()).increment(1);
    }
}

fn enabled_bots(bots: &Bots, node: &ClusterNode) -> BTreeSet<(SiteId, BotId)> {
    let of_site = |site| {
        bots.bots_of(&bots.site(site)).into_iter().filter(|bot| bot.settings().on).map(move |bot| (site, bot.id))
    };
    sites_with_bots(node).into_iter().flat_map(of_site).collect()
}

/// Rechecks a shard's bot conversations when this node becomes its leader, and a bot's conversations when it is turned
/// off or deleted.
pub(super) async fn watch(bots: Weak<Bots>) {
    let mut resumed = BTreeSet::<(ShardId, Epoch)>::new();
    let mut are_on = BTreeSet::new();
    let mut checked_index = None;
    while let Some(bots) = next_turn(&bots, CHECK_INTERVAL).await {
        let Some(node) = bots.node() else { continue };
        // A bot can be turned on and off between two checks.
        let mut were_on = std::mem::take(&mut *bots.offered.lock());
        let index = node.meta_index();
        if checked_index.replace(index) != Some(index) {
            were_on.append(&mut are_on);
            are_on = enabled_bots(&bots, &node);
        }
        let stopped: BTreeSet<BotId> = were_on.difference(&are_on).map(|(_, bot)| *bot).collect();
        let led: Vec<_> = node.router.led().filter_map(|shard| Some(((shard.id, shard.serving()?), shard))).collect();
        resumed.retain(|key| led.iter().any(|(led, _)| led == key));
        for (key, shard) in led {
            let is_new = !resumed.contains(&key);
            if !is_new && stopped.is_empty() {
                continue;
            }
            let Some(conversations) = shard.peek(|state, _| state.bot_conversations()) else { continue };
            resumed.insert(key);
            for (session, bot, has_question) in conversations {
                if !is_new && !stopped.contains(&bot) {
                    continue;
                }
                // Bots of different sites have the same id if they have the same name.
                let site = shard.peek(|state, rows| state.is_open(rows, session)).ok().flatten();
                let is_off = site.is_some_and(|(site, _)| !are_on.contains(&(site, bot)));
                if is_off || is_new && has_question && !bots.running.lock().contains_key(&session) {
                    bots.restart(&shard, session);
                }
            }
        }
    }
}
