//! Sends waiting visitors their queue position, which comes from the leader of the site's desk.
//! Invariant: a node asks only about visitors who have a socket on it, with one request at a time for each.

use super::hub::Hub;
use crate::connection::{Socket, Who};
use crate::reads::desk::POSITIONS_MAX;
use node_base::shedding::{self, Work};
use parking_lot::Mutex;
use proto::client::{Place, Reply, ServerFrame};
use proto::ids::{SessionId, SiteId};
use proto::log::command::Target;
use proto::peer::{QueuedPosition, ShardCall, ShardReply};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks of the positions.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The sockets of visitors who may be waiting, by socket number.
#[derive(Default)]
pub struct QueuePositionTracker {
    sockets: Mutex<BTreeMap<u64, Weak<Socket>>>,
}

impl QueuePositionTracker {
    /// Returns the waiting visitors by site, and unregisters the sockets of those who no longer wait.
    fn waiting(&self) -> BTreeMap<SiteId, Vec<(SessionId, Arc<Socket>)>> {
        let mut by_site: BTreeMap<SiteId, Vec<(SessionId, Arc<Socket>)>> = BTreeMap::new();
        self.sockets.lock().retain(|_, socket| {
            let Some(socket) = socket.upgrade() else { return false };
            let (keep, found) = socket.with(|state| {
                let found = match state.who {
                    Some(Who::Visitor { session, site, .. }) if state.waits(session) => Some((site, session)),
                    _ => None,
                };
                // Keep a socket whose hello has not finished, because its client is not known yet.
                let keep = !state.closed && (found.is_some() || state.who.is_none());
                // Set the flag under this lock, so that a visitor who starts waiting a moment later is registered
                // again.
                state.is_position_watched = keep;
                (keep, found)
            });
            if let Some((site, session)) = found.filter(|_| keep) {
                by_site.entry(site).or_default().push((session, socket));
            }
            keep
        });
        by_site
    }
}

impl Hub {
    /// Registers the socket for position updates if its visitor is waiting.
    pub fn watch_position(&self, socket: &Socket, session: SessionId) {
        let should_register = socket.with(|state| {
            let is_agent = matches!(state.who, Some(Who::Agent { .. }));
            let should_register = !state.is_position_watched && !is_agent && state.waits(session);
            state.is_position_watched |= should_register;
            should_register
        });
        if should_register && let Some(socket) = socket.arc() {
            self.places.sockets.lock().insert(socket.number, Arc::downgrade(&socket));
        }
    }

    /// Starts the task that checks the positions until the hub is dropped.
    pub fn watch_positions(self: &Arc<Self>) {
        self.supervise("queue-positions", Arc::downgrade(self), |hub| async move {
            loop {
                let is_shed = shedding::is_shed(Work::LiveUpdates);
                tokio::time::sleep(if is_shed { shedding::UPDATE_INTERVAL } else { CHECK_INTERVAL }).await;
                let Some(hub) = hub.upgrade() else { return };
                hub.refresh_positions().await;
            }
        });
    }

    async fn refresh_positions(&self) {
        for (site, waiting) in self.places.waiting() {
            for batch in waiting.chunks(POSITIONS_MAX) {
                let Some(router) = self.router() else { return };
                let sessions = batch.iter().map(|(session, _)| *session).collect();
                let pending =
                    router.call(router.shard_of(Target::Desk(site)), ShardCall::QueuePositions { site, sessions });
                // If the desk does not respond, no positions are sent.
                let Ok(ShardReply::QueuePositions(places)) = tokio::time::timeout(CHECK_INTERVAL, pending).await else {
                    break;
                };
                let places: HashMap<SessionId, QueuedPosition> =
                    places.into_iter().map(|place| (place.session, place)).collect();
                for (session, socket) in batch {
                    if let Some(place) = places.get(session) {
                        send_position(socket, *place);
                    }
                }
            }
        }
    }
}

fn send_position(socket: &Socket, QueuedPosition { session, position, wait_ms, opens_ms: opens }: QueuedPosition) {
    let queued = socket.with(|state| {
        let welcomed = state.welcomed;
        let sub = state.subscription(session).filter(|sub| welcomed && sub.cursor.is_some());
        if !sub.is_some_and(|sub| sub.set_position((position, wait_ms.is_some(), opens))) {
            return None;
        }
        let body = Reply::Place(Place { session, position, wait_ms, opens });
        Some(state.write(ServerFrame { id: None, body }.encode(socket.format())))
    });
    queued.into_iter().for_each(|fits| socket.written(fits));
}
