//! Runs the rules that are due at one anchor, in order. Each rule sees what the earlier ones changed. An anchor is the
//! event that triggers a rule or, for a rule on elapsed time, the last message.

use super::catalog::Catalog;
use super::rule::Rule;
use chat::{ApplyError, Rows};
use cluster::shard::Shard;
use node_base::clock::Clock;
use node_sockets::calls::agents::SeatRequest;
use node_sockets::calls::ask::ask_leader;
use node_sockets::push::Hub;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::automation::{RuleAction, RuleRun};
use proto::peer::{Refused, ShardReply};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The maximum wait for a command to be logged.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of immediate retries when the conversation changes between evaluating and running a rule.
const REFUSALS_MAX: u32 = 8;

/// The work is not finished. Repeating it is safe, because a rule runs once per anchor.
pub(super) struct TryAgain;

/// The state that the automation tasks of one shard share.
pub(super) struct Runner {
    pub shard: Arc<Shard>,
    pub hub: Weak<Hub>,
    pub catalog: Arc<Catalog>,
    pub clock: Clock,
}

impl Runner {
    /// Runs the rules for the event `anchor`, or the rules on elapsed time if it is `None`. Returns the time at which
    /// the next rule is due, in milliseconds since 1970, or `u64::MAX` if none is.
    pub async fn run(
        &self,
        (site, session): (SiteId, SessionId),
        anchor: Option<u64>,
        rules: &[Rule],
    ) -> Result<u64, TryAgain> {
        let (mut next, mut refusals, mut next_due_ms) = (0, 0, u64::MAX);
        while let Some((at, mut run)) = self.next_run((site, session), anchor, &rules[next..], &mut next_due_ms)? {
            Box::pin(self.skip_unknown_agents(&mut run)).await?;
            match self.propose(Command::RunRule { session, site, run: Box::new(run) }).await {
                ShardReply::Done => next += at + 1,
                ShardReply::Refused(Refused::Changed) if refusals < REFUSALS_MAX => {
                    (next, refusals) = (next + at, refusals + 1);
                }
                ShardReply::Refused(refusal) if !matches!(refusal, Refused::Changed) => {
                    tracing::warn!(%site, %session, ?refusal, "a session refused an automation rule");
                    next += at + 1;
                }
                _ => return Err(TryAgain),
            }
        }
        Ok(next_due_ms)
    }

    /// Returns the first rule that must run now, with its position. Lowers `next_due_ms` for those that are not due yet.
    fn next_run(
        &self,
        (site, session): (SiteId, SessionId),
        anchor: Option<u64>,
        rules: &[Rule],
        next_due_ms: &mut u64,
    ) -> Result<Option<(usize, RuleRun)>, TryAgain> {
        let Some(context) = self.read(|state, rows| state.rule_context(rows, session, anchor))? else {
            return Ok(None);
        };
        for (at, rule) in rules.iter().enumerate() {
            let Some(due_ms) = rule.due_ms(&context) else { continue };
            if due_ms > self.clock.now_ms() {
                *next_due_ms = due_ms.min(*next_due_ms);
                continue;
            }
            let hub = self.hub.upgrade().ok_or(TryAgain)?;
            let node = hub.node().ok_or(TryAgain)?;
            let (actions, anchor) = (rule.actions((&*node, &*hub), site, &context), context.anchor);
            if !actions.is_empty() && !self.read(|state, rows| state.has_rule_run(rows, session, &rule.name, anchor))? {
                return Ok(Some((at, RuleRun { rule: rule.name.clone(), anchor, seen: context.seen, actions })));
            }
        }
        Ok(None)
    }

    /// An agent's shard knows them only after their first login. Before that, it would not record the conversation, so
    /// nothing would return it to the queue.
    async fn skip_unknown_agents(&self, run: &mut RuleRun) -> Result<(), TryAgain> {
        for action in &mut run.actions {
            let RuleAction::Assign(Some(agent)) = *action else { continue };
            let node = self.hub.upgrade().and_then(|hub| hub.node()).ok_or(TryAgain)?;
            let shard = node.router.shard_of(Target::Agent(agent));
            let seat = ask_leader(&node, shard, &SeatRequest { agent }).await.ok_or(TryAgain)?;
            if !seat.has_logged_in {
                *action = RuleAction::Assign(None);
            }
        }
        Ok(())
    }

    pub fn read<T>(&self, read: impl FnOnce(&chat::Shard, &dyn Rows) -> Result<T, ApplyError>) -> Result<T, TryAgain> {
        self.shard.peek(|state, rows| read(state, rows)).map_err(|error| self.report(&error))
    }

    pub fn report(&self, error: &ApplyError) -> TryAgain {
        self.shard.unreadable(error);
        TryAgain
    }

    pub async fn propose(&self, command: Command) -> ShardReply {
        let reply = self.shard.propose_and_wait(&command);
        tokio::time::timeout(COMMIT_TIMEOUT, reply).await.unwrap_or(ShardReply::Unknown)
    }
}
