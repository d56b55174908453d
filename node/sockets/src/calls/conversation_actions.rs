//! Transfers and closes conversations. Sockets, REST, macros and operators all call these functions.
//! Invariant: all of them follow the same rules.

use super::agents::SeatRequest;
use super::ask::ask_leader;
use super::sessions::{self, SessionRequest, SessionView};
use crate::calls::agents::Seat;
use crate::calls::shards::read_shard;
use crate::push::Hub;
use crate::site::desk::DeskRequest;
use cluster::node::ClusterNode;
use proto::ids::{AgentId, SessionId, ShardId, SiteId, TeamId};
use proto::log::command::{Command, Event, EventBody, Party, Target};
use proto::model::action::Act;
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Refused, SessionState, ShardCall, ShardReply};
use proto::version::Feature;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for this node to learn about an agent who was just added.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// The first and the maximum retry delay while waiting for the desk and the session to agree on the assignee.
/// The delay doubles each time, for a total of 2.5 s.
const TAKE_RETRY_DELAYS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(2));

/// The caller that requests the action.
#[derive(Debug, Clone, Copy)]
pub struct Actor {
    pub reader: Reader,
    /// `None` for a system or an operator.
    pub agent: Option<AgentId>,
    /// Whether the caller may change other agents' conversations. True for supervisors, API keys and operators.
    pub can_manage_all: bool,
    /// Whether the caller may exceed an agent's capacity. True for operators, and for supervisors who request it.
    pub can_exceed_capacity: bool,
}

/// The target of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipient {
    Agent(AgentId),
    /// Any free agent of the team.
    Team(TeamId),
    /// Any free agent.
    Queue,
}

/// Transfers the open conversation. Refused if it was closed, assigned, snoozed or queued after event `seen`.
/// Agents can transfer their own conversations, and with `can_manage_all` also those of others. Any agent can take over
/// from a teammate who is away or offline. Taking over works even at capacity. The call is idempotent.
/// # Errors
/// The shard refused the request, or no leader responded.
pub async fn transfer(
    (node, hub): (&Arc<ClusterNode>, &Arc<Hub>),
    actor: Actor,
    session: SessionId,
    to: Recipient,
    seen: u64,
) -> Result<(), ShardReply> {
    let state = read_state(node, hub, actor.reader, session, seen).await?;
    // Before version 7, a shard can neither hand over a snooze nor queue a snoozed conversation.
    let may_be_snoozed = state.agent.is_none() && node.has(Feature::DeskDefaults);
    let snoozed_by = if may_be_snoozed { Box::pin(snoozing_agent(node, actor.reader, session)).await? } else { None };
    if let Recipient::Agent(to) = to
        && state.agent.or(snoozed_by) == Some(to)
    {
        // This is a retry.
        return Ok(());
    }
    let is_own = actor.agent.is_some() && state.agent.or(snoozed_by) == actor.agent;
    let is_takeover = actor.agent.is_some_and(|me| to == Recipient::Agent(me));
    let is_allowed = is_own || actor.can_manage_all || is_takeover && is_absent(node, state.site, state.agent).await?;
    if !is_allowed {
        let me = actor.agent.map(Party::Agent);
        let was_released_by_me = |event: &Event| matches!(event.body, EventBody::Queued { by, .. } if Some(by) == me);
        return if !matches!(to, Recipient::Agent(_)) && state.events.iter().any(was_released_by_me) {
            // This is also a retry: the first response was lost in a leader change.
            Ok(())
        } else {
            Err(ShardReply::Refused(Refused::NotYours))
        };
    }
    let to = match to {
        Recipient::Agent(to) if belongs_to_site(node, to, state.site).await? => to,
        Recipient::Agent(_) => return Err(ShardReply::Refused(Refused::AgentNotOnline)),
        Recipient::Team(_) | Recipient::Queue => {
            let team = if let Recipient::Team(team) = to { Some(team) } else { None };
            Box::pin(check_team(node, state.site, team)).await?;
            let by = if is_own { state.agent.map_or(Party::System, Party::Agent) } else { Party::System };
            return propose_to_session(node, session, Command::Release { session, by, seen, team }).await;
        }
    };
    if state.events.iter().any(|event| !keeps_assignment(&event.body)) {
        // The conversation left the agent and came back in the meantime, so the request refers to an earlier state.
        return Err(ShardReply::Refused(Refused::Changed));
    }
    let seen = seen.min(state.head);
    if is_takeover && snoozed_by.is_some() {
        // Unlike a handover, this ends the snooze: the agent wants to work on the conversation now.
        return propose_to_session(node, session, Command::Reassign { session, agent: to }).await;
    }
    if is_takeover {
        return propose_to_session(node, session, Command::ReassignIfUnchanged { session, agent: to, seen }).await;
    }
    let (site, conversation, part) = (state.site, state.conversation, state.part);
    // The desk knows who is online and has capacity, but not who has signed in without ever connecting.
    if let Some(agent) = state.agent.filter(|_| !actor.can_exceed_capacity) {
        let command = Command::Transfer { site, agent, session, conversation, part, to };
        let desk = node.router.shard_of(Target::Desk(site));
        let result = propose(node, desk, command).await;
        if !matches!(result, Err(ShardReply::Refused(Refused::AgentNotOnline))) {
            return result;
        }
    }
    check_available(node, session, to).await?;
    propose_to_session(node, session, Command::ReassignIfUnchanged { session, agent: to, seen }).await
}

/// Assigns a waiting conversation to the agent who requests it, and returns once they have it. The call is idempotent.
/// The desk and the session see each other's changes with a delay, so the desk may not know a conversation that was
/// just reopened. The request is therefore retried while the conversation is unassigned.
/// # Errors
/// The shard refused the request, or no leader responded.
pub async fn take(
    node: &Arc<ClusterNode>,
    (site, agent): (SiteId, AgentId),
    (session, conversation): (SessionId, u64),
) -> Result<(), ShardReply> {
    let (desk, shard) = (node.router.shard_of(Target::Desk(site)), node.router.shard_of(Target::Session(session)));
    let (mut pause, longest) = TAKE_RETRY_DELAYS;
    loop {
        let taken = propose(node, desk, Command::Take { site, agent, session, conversation }).await;
        if !matches!(taken, Ok(()) | Err(ShardReply::Refused(Refused::OfferGone))) {
            return taken;
        }
        let request = SessionRequest::new(Reader::agent(site, agent), session);
        let view: Option<SessionView> = ask_leader(node, shard, &request).await;
        let Some(view) = view else { return taken.and(Err(ShardReply::Unknown)) };
        let is_this_one = view.site == site && view.conversation == Some(conversation);
        match view.agent {
            // The desk does not track conversations that are snoozed or with a bot.
            _ if !is_this_one
                || matches!(view.state, sessions::SessionState::Snoozed | sessions::SessionState::Bot) =>
            {
                return taken;
            }
            Some(assignee) if assignee == agent => return Ok(()),
            Some(_) => return taken,
            None if pause > longest => return taken.and(Err(ShardReply::Unknown)),
            None => {}
        }
        tokio::time::sleep(pause).await;
        pause *= 2;
    }
}

/// Whether the agent works for the site. A node that does not know the agent first catches up with the meta group.
async fn belongs_to_site(node: &ClusterNode, agent: AgentId, site: SiteId) -> Result<bool, ShardReply> {
    let is_member = || node.with_meta(|state| state.active_agent(agent).map(|row| row.site)).flatten() == Some(site);
    if is_member() {
        return Ok(true);
    }
    if !node.meta_catch_up(LOOKUP_TIMEOUT).await {
        return Err(ShardReply::Unknown);
    }
    Ok(is_member())
}

/// Closes the conversation that was open at event `seen`, unless the customer has written since. Agents can close their
/// own conversations. With `can_manage_all`, other agents' conversations are closed on behalf of the site.
/// # Errors
/// The shard refused the request, or no leader responded.
pub async fn close(
    (node, hub): (&Arc<ClusterNode>, &Arc<Hub>),
    actor: Actor,
    session: SessionId,
    seen: u64,
    reason: String,
) -> Result<(), ShardReply> {
    let state = read_state(node, hub, actor.reader, session, seen).await?;
    let by = closed_by(actor.agent.map_or(Party::System, Party::Agent), state.agent, actor.can_manage_all);
    propose_to_session(node, session, Close { session, by, seen, read: seen, reason }.command()).await
}

/// A close by anyone but the visitor. It never hides a message that its caller has not read.
#[derive(Debug)]
pub struct Close {
    pub session: SessionId,
    pub by: Party,
    /// Only the conversation that was open at this event is closed, never a later one.
    pub seen: u64,
    /// The close is refused if the customer has written after this event.
    pub read: u64,
    pub reason: String,
}

impl Close {
    pub fn command(self) -> Command {
        let Close { session, by, seen, read, reason } = self;
        Command::CloseIfRead { session, by, seen, read, reason }
    }
}

/// Returns the party that is recorded as closing a conversation. With `can_manage_all`, other agents' conversations are
/// closed on behalf of the site.
pub fn closed_by(me: Party, assignee: Option<AgentId>, can_manage_all: bool) -> Party {
    let is_own = assignee.map(Party::Agent) == Some(me);
    if can_manage_all && !is_own { Party::System } else { me }
}

/// Reads the state of a session, with the events after `seen`.
async fn read_state(
    node: &Arc<ClusterNode>,
    hub: &Arc<Hub>,
    reader: Reader,
    session: SessionId,
    seen: u64,
) -> Result<SessionState, ShardReply> {
    let shard = node.router.shard_of(Target::Session(session));
    let reply =
        read_shard(node, shard, reader, ConversationRead::Attach { session, token: None, after: Some(seen) }).await;
    if !hub.follows(session) {
        hub.unfollow(session);
    }
    match reply {
        ShardReply::Attached(state) => Ok(state),
        reply if is_refusal(&reply) => Err(reply),
        _ => Err(ShardReply::Unknown),
    }
}

async fn propose_to_session(node: &Arc<ClusterNode>, session: SessionId, command: Command) -> Result<(), ShardReply> {
    let shard = node.router.shard_of(Target::Session(session));
    propose(node, shard, command).await
}

async fn propose(node: &Arc<ClusterNode>, shard: ShardId, command: Command) -> Result<(), ShardReply> {
    let reply = node.router.call(shard, ShardCall::Propose(command)).await;
    if is_refusal(&reply) { Err(reply) } else { Ok(()) }
}

async fn snoozing_agent(
    node: &Arc<ClusterNode>,
    reader: Reader,
    session: SessionId,
) -> Result<Option<AgentId>, ShardReply> {
    let shard = node.router.shard_of(Target::Session(session));
    let view: Option<SessionView> = ask_leader(node, shard, &SessionRequest::new(reader, session)).await;
    view.map(|view| view.snoozed_until_ms.and(view.last_agent)).ok_or(ShardReply::Unknown)
}

/// Whether a conversation has an assignee who is away or offline.
async fn is_absent(node: &Arc<ClusterNode>, site: SiteId, assignee: Option<AgentId>) -> Result<bool, ShardReply> {
    let Some(agent) = assignee else { return Ok(false) };
    let request = DeskRequest { site, only_seat: Some(agent) };
    let desk = Box::pin(ask_leader(node, node.router.shard_of(Target::Desk(site)), &request)).await;
    desk.map(|desk| desk.is_absent(agent)).ok_or(ShardReply::Unknown)
}

/// Whether the conversation is a ticket that this agent would keep while offline.
#[expect(
    clippy::disallowed_methods,
    reason = "it returns only whether an agent is available, after its caller has read the session"
)]
async fn can_own_offline(node: &Arc<ClusterNode>, session: SessionId, agent: AgentId) -> Option<bool> {
    let view = ask_leader(
        node,
        node.router.shard_of(Target::Session(session)),
        &SessionRequest::new(Reader::system(None), session),
    )
    .await?;
    if !view.is_ticket() {
        return Some(false);
    }
    let request = DeskRequest { site: view.site, only_seat: Some(agent) };
    let desk = ask_leader(node, node.router.shard_of(Target::Desk(view.site)), &request).await?;
    Some(desk.rules.has_ownership() && desk.seats.iter().all(|seat| !seat.out_of_office))
}

/// Refuses a team that the site does not have. `t0` means all agents.
/// # Errors
/// There is no such team, or no leader responded.
pub async fn check_team(node: &Arc<ClusterNode>, site: SiteId, team: Option<TeamId>) -> Result<(), ShardReply> {
    let Some(team) = team.filter(|team| *team != TeamId(0)) else { return Ok(()) };
    let request = DeskRequest { site, only_seat: None };
    let desk = ask_leader(node, node.router.shard_of(Target::Desk(site)), &request).await.ok_or(ShardReply::Unknown)?;
    let exists = desk.teams.iter().any(|known| known.team == team);
    if exists { Ok(()) } else { Err(ShardReply::Refused(Refused::UnknownTeam)) }
}

/// Refuses agents who would not see the conversation because they are offline, and agents who are at capacity.
/// # Errors
/// The agent is unavailable, or no leader responded.
pub async fn check_available(node: &Arc<ClusterNode>, session: SessionId, agent: AgentId) -> Result<(), ShardReply> {
    let seat = ask_leader(node, node.router.shard_of(Target::Agent(agent)), &SeatRequest { agent }).await;
    let seat: Seat = seat.ok_or(ShardReply::Unknown)?;
    let is_available = seat.online
        || seat.has_logged_in && Box::pin(can_own_offline(node, session, agent)).await.ok_or(ShardReply::Unknown)?;
    match () {
        () if !is_available => Err(ShardReply::Refused(Refused::AgentNotOnline)),
        () if seat.open >= chat::limits::OPEN_MAX_PER_AGENT as usize => Err(ShardReply::Refused(Refused::SeatFull)),
        () => Ok(()),
    }
}

fn is_refusal(reply: &ShardReply) -> bool {
    matches!(
        reply,
        ShardReply::Refused(_) | ShardReply::NotLeader { .. } | ShardReply::Overloaded { .. } | ShardReply::Unknown
    )
}

/// Whether the conversation is still in the same part after this event, i.e. was not assigned, queued, snoozed,
/// reopened or closed.
fn keeps_assignment(body: &EventBody) -> bool {
    match body {
        EventBody::Message { .. }
        | EventBody::BotRecord { .. }
        | EventBody::BotTurn(_)
        | EventBody::Private(_)
        | EventBody::Delivery(_)
        | EventBody::Headers(_)
        | EventBody::Encrypted(_) => true,
        EventBody::Act { act, .. } => !matches!(act, Act::Snooze { .. } | Act::Reopen { .. }),
        EventBody::Assigned { .. }
        | EventBody::Closed { .. }
        | EventBody::Queued { .. }
        | EventBody::Gone
        | EventBody::Erased { .. } => false,
    }
}
