//! Simulates an operator that moves random conversations to other agents, makes agents take over from the bot, and
//! occasionally erases a visitor.
//! Invariant: each operation is recorded before its request is sent.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use proto::ids::SessionId;

use super::access::{Answer, ClusterAccess, node};
use super::recording::name;
use super::{Rng, SharedState};
use crate::history::{Actor, AgentId, Body, ClientId, OpId, Request};

/// The average number of operator actions per erasure.
const ERASES_ONCE_IN: u64 = 24;
/// At most one in this many sessions is erased, because few checks apply to erased sessions.
const SESSIONS_PER_ERASED: usize = 20;
/// The average number of operator actions per takeover.
const TAKES_OVER_ONCE_IN: u64 = 3;

/// Makes an agent take over the conversation in which the bot answered last. The checkers treat this as a move.
async fn take_over<W: ClusterAccess>(shared: &SharedState<W>, client: ClientId, rng: &mut Rng) {
    let login = shared.logins.lock().get(rng.below(shared.config.agents)).cloned();
    let session = shared.last_bot_session.lock().take();
    let (Some(session), Some(login)) = (session, login) else { return };
    let agent = AgentId::from(login.agent.to_string().as_str());
    let op = shared.recorder.invoke(client, Request::Move { session: name(session), agent });
    shared
        .recorder
        .record(result_record(op, shared.access.take_over(node(&shared.access, rng.below(64)), session, &login).await));
}

fn result_record(op: OpId, answer: Answer<()>) -> Body {
    match answer {
        Answer::Ok(()) => Body::Ok { op, result: None },
        Answer::Refused(code) => Body::Fail { op, code },
        Answer::Unknown(why) => Body::Unknown { op, why },
    }
}

/// Erases a visitor, whose clients then exit.
async fn erase<W: ClusterAccess>(shared: &SharedState<W>, client: ClientId, session: SessionId, rng: &mut Rng) {
    let visitor = shared.visitors.lock().get(&session).copied();
    let is_at_limit = shared.erased.lock().len() >= shared.config.visitors.div_ceil(SESSIONS_PER_ERASED);
    let Some(visitor) = visitor.filter(|_| !is_at_limit && !shared.is_erased(session)) else { return };
    shared.erased.lock().insert(session);
    let op = shared.recorder.invoke(client, Request::Erase { session: name(session) });
    shared
        .recorder
        .record(result_record(op, shared.access.erase(node(&shared.access, rng.below(64)), session, visitor).await));
}

pub(super) async fn run<W: ClusterAccess>(shared: Arc<SharedState<W>>) -> anyhow::Result<()> {
    let mut rng = Rng::new(shared.config.seed, 900_000);
    let client = ClientId(shared.clients.fetch_add(1, Ordering::Relaxed) + 1);
    shared.recorder.record(Body::Client { client, who: Actor::Operator });
    if let Some(accept_within) = shared.config.accept_within {
        for turn in 0.. {
            if shared.is_stopping()
                || matches!(shared.access.set_team(node(&shared.access, turn), accept_within).await, Answer::Ok(()))
            {
                break;
            }
            tokio::time::sleep(rng.pause(shared.config.move_every)).await;
        }
    }
    while !shared.is_stopping() {
        tokio::time::sleep(rng.pause(shared.config.move_every)).await;
        if shared.config.has_bot && rng.once_in(TAKES_OVER_ONCE_IN) {
            take_over(&shared, client, &mut rng).await;
            continue;
        }
        let session = { shared.sessions.lock().get(rng.below(shared.config.visitors)).copied() };
        let agent = { shared.agents.lock().get(rng.below(shared.config.agents)).copied() };
        let (Some(session), Some(agent)) = (session, agent) else { continue };
        if rng.once_in(ERASES_ONCE_IN) {
            erase(&shared, client, session, &mut rng).await;
            continue;
        }
        let to = AgentId::from(agent.to_string().as_str());
        let op = shared.recorder.invoke(client, Request::Move { session: name(session), agent: to });
        shared.recorder.record(result_record(
            op,
            shared.access.move_session(node(&shared.access, rng.below(64)), session, agent).await,
        ));
    }
    Ok(())
}
