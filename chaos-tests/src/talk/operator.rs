//! Acts as an operator: moves random conversations to other agents, makes agents take over from the bot, and sometimes erases a visitor.
//! Invariant: each operation is recorded before its request is sent.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use proto::ids::SessionId;

use super::recording::name;
use super::ways::{Answer, Ways, node};
use super::{Dice, Room};
use crate::history::{AgentId, Body, ClientId, OpId, What, Who};

/// Actions of the operator per erasure, on average.
const ERASES_ONCE_IN: u64 = 24;
/// At most one of this many sessions is erased, because few checks apply to erased ones.
const SESSIONS_PER_ERASED: usize = 20;
/// Actions of the operator per takeover, on average.
const TAKES_OVER_ONCE_IN: u64 = 3;

/// Lets an agent take over the conversation in which the bot answered last. For the checks, this is a move.
async fn take_over<W: Ways>(room: &Room<W>, client: ClientId, dice: &mut Dice) {
    let login = room.logins.lock().get(dice.below(room.shape.agents)).cloned();
    let session = room.answered_last.lock().take();
    let (Some(session), Some(login)) = (session, login) else { return };
    let agent = AgentId::from(login.agent.to_string().as_str());
    let op = room.book.invoke(client, What::Move { session: name(session), agent });
    room.book.record(ended(op, room.ways.take_over(node(&room.ways, dice.below(64)), session, &login).await));
}

fn ended(op: OpId, answer: Answer<()>) -> Body {
    match answer {
        Answer::Ok(()) => Body::Ok { op, result: None },
        Answer::Refused(code) => Body::Fail { op, code },
        Answer::Unknown(why) => Body::Unknown { op, why },
    }
}

/// Erases a visitor, whose clients then leave.
async fn erase<W: Ways>(room: &Room<W>, client: ClientId, session: SessionId, dice: &mut Dice) {
    let visitor = room.visitors.lock().get(&session).copied();
    let is_enough = room.erased.lock().len() >= room.shape.visitors.div_ceil(SESSIONS_PER_ERASED);
    let Some(visitor) = visitor.filter(|_| !is_enough && !room.is_erased(session)) else { return };
    room.erased.lock().insert(session);
    let op = room.book.invoke(client, What::Erase { session: name(session) });
    room.book.record(ended(op, room.ways.erase(node(&room.ways, dice.below(64)), session, visitor).await));
}

pub(super) async fn run<W: Ways>(room: Arc<Room<W>>) -> anyhow::Result<()> {
    let mut dice = Dice::new(room.shape.seed, 900_000);
    let client = ClientId(room.clients.fetch_add(1, Ordering::Relaxed) + 1);
    room.book.record(Body::Client { client, who: Who::Operator });
    if let Some(accept_within) = room.shape.accept_within {
        for turn in 0.. {
            if room.is_over()
                || matches!(room.ways.set_team(node(&room.ways, turn), accept_within).await, Answer::Ok(()))
            {
                break;
            }
            tokio::time::sleep(dice.pause(room.shape.move_every)).await;
        }
    }
    while !room.is_over() {
        tokio::time::sleep(dice.pause(room.shape.move_every)).await;
        if room.shape.has_bot && dice.once_in(TAKES_OVER_ONCE_IN) {
            take_over(&room, client, &mut dice).await;
            continue;
        }
        let session = { room.sessions.lock().get(dice.below(room.shape.visitors)).copied() };
        let agent = { room.agents.lock().get(dice.below(room.shape.agents)).copied() };
        let (Some(session), Some(agent)) = (session, agent) else { continue };
        if dice.once_in(ERASES_ONCE_IN) {
            erase(&room, client, session, &mut dice).await;
            continue;
        }
        let to = AgentId::from(agent.to_string().as_str());
        let op = room.book.invoke(client, What::Move { session: name(session), agent: to });
        room.book.record(ended(op, room.ways.move_session(node(&room.ways, dice.below(64)), session, agent).await));
    }
    Ok(())
}
