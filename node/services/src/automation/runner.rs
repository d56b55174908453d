//! Runs the rules that are due at one anchor: reads the conversation, and proposes each run.

use super::catalog::Catalog;
use super::desk::{BusinessHours, read_desk};
use super::rule::LocalSite;
#[expect(clippy::disallowed_types, reason = "rules run in every conversation")]
use chat::UnguardedReads;
use chat::automation::{Rule, RulePass};
use chat::{ApplyError, LatestConversation, Rows, RuleContext};
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::clock::Clock;
use node_sockets::calls::agents::SeatRequest;
use node_sockets::calls::ask::ask_leader;
use node_sockets::calls::ticket_numbers::{self, Wanted};
use node_sockets::push::Hub;
use node_sockets::reads::known_customer::{ClusterSource, add_earlier_labels};
use node_sockets::site::public_name::public_name;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::automation::{RuleAction, RuleRun};
use proto::model::directory::DirectoryChange;
use proto::peer::{Refused, ShardCall, ShardReply};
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
        let mut pass = RulePass::new(rules);
        let mut refusals = 0;
        while let Some(context) = self.context(site, session, anchor, pass.remaining()).await? {
            let site_name = Box::pin(self.site_name(site, &context, pass.remaining())).await?;
            let Some(mut run) = self.next_run(site, site_name, session, &context, &mut pass)? else { break };
            Box::pin(self.skip_unavailable_targets(site, &mut run)).await?;
            match self.propose(Command::RunRule { session, site, run: Box::new(run) }).await {
                ShardReply::Done => pass.advance(),
                ShardReply::Refused(Refused::Changed) if refusals < REFUSALS_MAX => refusals += 1,
                ShardReply::Refused(refusal) if !matches!(refusal, Refused::Changed) => {
                    tracing::warn!(%site, %session, ?refusal, "a session refused an automation rule");
                    pass.advance();
                }
                _ => return Err(TryAgain),
            }
        }
        Ok(pass.next_due_ms)
    }

    /// Reads what these rules need to know. Returns `None` if no trigger applies.
    async fn context(
        &self,
        site: SiteId,
        session: SessionId,
        anchor: Option<u64>,
        rules: &[Rule],
    ) -> Result<Option<RuleContext>, TryAgain> {
        let Some(mut context) = self.read(|state, rows| state.rule_context(rows, session, anchor))? else {
            return Ok(None);
        };
        let node = self.hub.upgrade().and_then(|hub| hub.node()).ok_or(TryAgain)?;
        if anchor.is_none() {
            context.restart_periods(node.with_meta(MetaState::promoted_ms).ok_or(TryAgain)?.unwrap_or(0));
        }
        let now_ms = self.clock.now_ms();
        if rules.iter().any(|rule| rule.needs_earlier_labels(&context)) {
            Box::pin(add_earlier_labels(&node, site, session, &mut context)).await.map_err(|_| TryAgain)?;
        }
        if rules.iter().any(|rule| rule.needs_customer(&context, now_ms)) {
            let source = ClusterSource(&node);
            Box::pin(channels::customer::add_to(&source, site, session, &mut context)).await.map_err(|_| TryAgain)?;
        }
        if rules.iter().any(|rule| rule.needs_hours(&context, now_ms)) {
            let hours = Box::pin(BusinessHours::read(&node, site)).await.ok_or(TryAgain)?;
            context.is_site_open = Some(hours.is_open_at(if anchor.is_some() { context.anchor_ms } else { now_ms }));
        }
        if rules.iter().any(|rule| rule.needs_number(&context, now_ms))
            && let Some(latest) = self.read(|state, rows| state.latest_conversation(rows, session))?
        {
            let wanted = Wanted { latest, age_ms: now_ms.saturating_sub(context.anchor_ms) };
            context.ticket_number = Box::pin(ticket_number(&node, site, wanted)).await?;
        }
        Ok(Some(context))
    }

    /// Reads the site's name, if one of these rules needs it.
    async fn site_name(&self, site: SiteId, context: &RuleContext, rules: &[Rule]) -> Result<Option<String>, TryAgain> {
        if !rules.iter().any(|rule| rule.needs_site_name(context, self.clock.now_ms())) {
            return Ok(None);
        }
        let node = self.hub.upgrade().and_then(|hub| hub.node()).ok_or(TryAgain)?;
        public_name(&node, site).await.map(Some).ok_or(TryAgain)
    }

    fn next_run(
        &self,
        site: SiteId,
        site_name: Option<String>,
        session: SessionId,
        context: &RuleContext,
        pass: &mut RulePass<'_>,
    ) -> Result<Option<RuleRun>, TryAgain> {
        let hub = self.hub.upgrade().ok_or(TryAgain)?;
        let node = hub.node().ok_or(TryAgain)?;
        let site = LocalSite { node: &node, hub: &hub, id: site, name: site_name };
        let has_run = |rule: &str| self.read(|state, rows| state.has_rule_run(rows, session, rule, context.anchor));
        pass.next_run(context, &site, self.clock.now_ms(), has_run)
    }

    /// Skips a transfer to a removed team, or to an agent who is out of office or has never logged in.
    async fn skip_unavailable_targets(&self, site: SiteId, run: &mut RuleRun) -> Result<(), TryAgain> {
        let node = self.hub.upgrade().and_then(|hub| hub.node()).ok_or(TryAgain)?;
        for action in &mut run.actions {
            let is_available = match *action {
                RuleAction::Assign(Some(agent)) => {
                    // An agent's shard knows them only after their first login. Before that, it would not record the
                    // conversation, so nothing would return it to the queue.
                    let shard = node.router.shard_of(Target::Agent(agent));
                    let seat = ask_leader(&node, shard, &SeatRequest { agent }).await.ok_or(TryAgain)?;
                    let desk = read_desk(&node, site, Some(agent)).await.ok_or(TryAgain)?;
                    let is_away = desk.seats.iter().any(|one| one.agent == agent && one.out_of_office);
                    seat.has_logged_in && !is_away
                }
                // Team 0 stands for all agents.
                RuleAction::Queue(Some(team)) if team.0 > 0 => {
                    let desk = read_desk(&node, site, None).await.ok_or(TryAgain)?;
                    desk.teams.iter().any(|one| one.team == team)
                }
                _ => true,
            };
            if !is_available {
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

/// Reads a conversation's number. If only a bot has had the conversation, the desk issues one.
async fn ticket_number(node: &ClusterNode, site: SiteId, wanted: Wanted) -> Result<Option<u64>, TryAgain> {
    let numbers = ticket_numbers::wait_for(node, site, &[wanted]).await;
    let number = wanted.number(&numbers.filter(|found| !wanted.is_pending(found)).ok_or(TryAgain)?);
    if number.is_some() {
        return Ok(number);
    }
    let LatestConversation { session, conversation, .. } = wanted.latest;
    let command = Command::Directory { site, change: Box::new(DirectoryChange::IssueNumber { session, conversation }) };
    let reply = node.router.call(node.router.shard_of(Target::Desk(site)), ShardCall::Propose(command)).await;
    if !matches!(reply, ShardReply::Done) {
        return Err(TryAgain);
    }
    Ok(wanted.number(&ticket_numbers::read(node, site, vec![session]).await.ok_or(TryAgain)?))
}
