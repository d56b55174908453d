//! Simulates an agent that replies to visitors, reads, closes conversations and loses its connection.
//! Invariant: it acts only in sessions for which it has received events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use proto::client::http::LoggedIn;
use proto::client::{EventKind, Party, SeatState};
use proto::ids::SessionId;

use super::access::{Answer, ClusterAccess, node};
use super::actions::ActionChooser;
use super::client::Client;
use super::{Rng, SharedState};
use crate::history::{Actor, AgentId};

/// The maximum number of unacknowledged sends.
const IN_FLIGHT_MAX: usize = 8;
/// An agent's capacity in runs that use offers.
const CAPACITY: u32 = 12;
/// In other runs, an agent has room for every visitor.
const CAPACITY_WITHOUT_OFFERS: u32 = 1_000;
const RETRY_AFTER: Duration = Duration::from_millis(300);

pub(super) async fn run<W: ClusterAccess>(shared: Arc<SharedState<W>>, number: usize) -> anyhow::Result<()> {
    let mut rng = Rng::new(shared.config.seed, 500_000 + number as u64);
    let Some(me) = create_and_log_in(&shared, number).await else { return Ok(()) };
    shared.agents.lock().push(me.agent);
    shared.logins.lock().push(me.clone());
    let mut actions = ActionChooser::default();
    let who = || Actor::Agent(AgentId::from(me.agent.to_string().as_str()));
    let start = |turn: usize| {
        Client::start(shared.clone(), number + turn, who(), Party::Agent(me.agent), me.token.clone(), None)
    };
    let mut client = start(0);
    // The sessions for which the agent has received events, with their latest seq. Some ended sessions are kept on
    // purpose, to check that late replies are rejected and not lost.
    let mut known = BTreeMap::<SessionId, u64>::new();
    for turn in 1.. {
        tokio::time::sleep(rng.pause(shared.config.pace)).await;
        while let Ok(event) = client.unseen.try_recv() {
            actions.remember(&event, Party::Agent(me.agent));
            if matches!(event.kind, EventKind::Closed { .. } | EventKind::Queued { .. }) && !rng.once_in(8) {
                known.remove(&event.session);
            } else {
                known.insert(event.session, event.seq);
            }
        }
        if shared.is_stopping() {
            client.finish().await;
            return Ok(());
        }
        if shared.config.accept_within.is_some() {
            handle_offers(&mut client, &mut rng);
        }
        if shared.config.accept_within.is_some()
            && rng.once_in(60)
            && let Some(session) = known.keys().next_back()
        {
            client.return_to_queue(*session);
        }
        let Some((session, head)) = known.iter().nth(rng.below(known.len())).map(|(session, head)| (*session, *head))
        else {
            continue;
        };
        if client.in_flight() >= IN_FLIGHT_MAX {
            continue;
        }
        match rng.below(400) {
            0..240 => client.send(session).await,
            240..262 => {
                if let Some(action) = actions.choose(session, &mut rng) {
                    client.act(session, action).await;
                }
            }
            262..280 => client.act(session, ActionChooser::choose_internal(&mut rng)).await,
            280..320 => client.cursor(session, Some(head), rng.once_in(2).then_some(head)),
            320..340 => client.history(session, head.saturating_sub(rng.below(30) as u64), 100),
            340..375 => client.close(session),
            375..395 => client.hop().await,
            395..397 => {
                client.abort().await;
                client = start(turn);
            }
            _ => tokio::time::sleep(shared.config.pace * 10).await,
        }
    }
    Ok(())
}

/// Accepts most offers, returns from a break, and sometimes declines an offer or takes a break.
fn handle_offers<W: ClusterAccess>(client: &mut Client<W>, rng: &mut Rng) {
    if client.in_flight() >= IN_FLIGHT_MAX {
        return;
    }
    let Some(seat) = client.seat() else { return };
    for offer in seat.offers {
        match rng.below(16) {
            0 => client.answer(offer, false),
            // Ignores the offer, so that it expires.
            1..4 => {}
            _ => client.answer(offer, true),
        }
    }
    if seat.state != SeatState::Online && rng.once_in(3) {
        client.set_state(SeatState::Online);
    } else if rng.once_in(40) {
        client.set_state(if rng.once_in(2) { SeatState::Busy } else { SeatState::Away });
    }
    if rng.once_in(20) {
        client.take();
    }
}

async fn create_and_log_in<W: ClusterAccess>(shared: &SharedState<W>, number: usize) -> Option<LoggedIn> {
    let agent = format!("agent-{number}");
    let mut is_created = false;
    for turn in number.. {
        if shared.is_stopping() {
            break;
        }
        let node = node(&shared.access, turn);
        if !is_created {
            // A refusal means that an earlier request created the agent, but its response was lost.
            is_created = matches!(shared.access.add_agent(node, &agent).await, Answer::Ok(()) | Answer::Refused(_));
        }
        if is_created && let Answer::Ok(logged_in) = shared.access.log_in(node, &agent).await {
            let capacity = if shared.config.accept_within.is_some() { CAPACITY } else { CAPACITY_WITHOUT_OFFERS };
            if matches!(shared.access.set_seat(node, logged_in.agent, capacity).await, Answer::Ok(())) {
                return Some(logged_in);
            }
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
    None
}
