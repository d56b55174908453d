//! Simulates a visitor that writes, reads, leaves, and returns on another device.
//! Invariant: the visitor keeps one session for the whole run, on all devices.

use std::sync::Arc;
use std::time::Duration;

use proto::client::Party;
use proto::client::http::VisitorCreated;

use super::access::{Answer, ClusterAccess, node};
use super::actions::ActionChooser;
use super::client::Client;
use super::recording::name;
use super::{Rng, SharedState, bot};
use crate::history::Actor;

/// The maximum number of unacknowledged sends. The visitor pauses at this limit.
const IN_FLIGHT_MAX: usize = 4;
/// The delay before retrying to create the visitor.
const RETRY_AFTER: Duration = Duration::from_millis(300);

pub(super) async fn run<W: ClusterAccess>(shared: Arc<SharedState<W>>, number: usize) -> anyhow::Result<()> {
    let mut rng = Rng::new(shared.config.seed, 1_000 + number as u64);
    let Some(me) = create_with_retries(&shared, number).await else { return Ok(()) };
    let session = me.session;
    shared.tokens.lock().insert(session, me.token.clone());
    shared.visitors.lock().insert(session, me.visitor);
    let mut actions = ActionChooser::default();
    shared.sessions.lock().push(session);
    for device in 0.. {
        let who = Actor::Visitor(name(session));
        let mut client = Client::start(
            shared.clone(),
            number + device,
            who,
            Party::Visitor(me.visitor),
            me.token.clone(),
            Some(session),
        );
        loop {
            tokio::time::sleep(rng.pause(shared.config.pace)).await;
            while let Ok(event) = client.unseen.try_recv() {
                actions.remember(&event, Party::Visitor(me.visitor));
                if event.bot.is_some() {
                    *shared.last_bot_session.lock() = Some(session);
                }
            }
            if shared.is_erased(session) {
                client.abort().await;
                return Ok(());
            }
            if shared.is_stopping() {
                client.finish().await;
                return Ok(());
            }
            if client.in_flight() >= IN_FLIGHT_MAX {
                continue;
            }
            match rng.below(400) {
                0..160 if shared.config.has_bot => client.send_text(session, Some(bot::known_question(&mut rng))).await,
                160..250 if shared.config.has_bot => client.send_text(session, Some(bot::UNKNOWN_QUESTION)).await,
                0..270 => client.send(session).await,
                270..300 => {
                    if let Some(action) = actions.choose(session, &mut rng) {
                        client.act(session, action).await;
                    }
                }
                300..340 => {
                    let head = client.head(session);
                    client.cursor(session, Some(head), rng.once_in(2).then_some(head));
                }
                340..370 => {
                    let rewind = rng.below(30) as u64;
                    client.history(session, client.head(session).saturating_sub(rewind), 100);
                }
                370..378 => client.close(session),
                378..395 => client.hop().await,
                395..398 => break,
                _ => tokio::time::sleep(shared.config.pace * 10).await,
            }
        }
        client.abort().await;
    }
    Ok(())
}

/// Creates a visitor, and retries until that succeeds or the workload stops.
async fn create_with_retries<W: ClusterAccess>(shared: &SharedState<W>, number: usize) -> Option<VisitorCreated> {
    for turn in number.. {
        if shared.is_stopping() {
            break;
        }
        // If the response is lost, so is the token, and the retry creates another visitor.
        if let Answer::Ok(created) = shared.access.create_visitor(node(&shared.access, turn)).await {
            return Some(created);
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
    None
}
