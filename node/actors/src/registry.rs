//! Tracks this node's actors of one kind: session actors or agent actors.
//! Invariant: an ID has at most one actor here. A failed actor is removed, and the next call starts a new one.

use node_base::util::sparse_map::shrink_if_sparse;
use parking_lot::Mutex;
use proto::ids::ShardId;
use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SpawnErr, SupervisionEvent};
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;
use tokio::runtime::Handle;

/// The name and metric callbacks of one kind of actor.
pub struct Kind {
    /// For log lines.
    pub name: &'static str,
    /// Called with the number of running actors after each change.
    pub counted: fn(usize),
    pub failed: fn(),
}

pub struct Active<Message> {
    pub actor: ActorRef<Message>,
    pub shard: ShardId,
    /// When a call last used the actor.
    pub last_used: Instant,
}

pub struct Actors<Id, Message> {
    kind: Kind,
    active: Mutex<HashMap<Id, Active<Message>>>,
    supervisor: OnceLock<ActorRef<()>>,
}

impl<Id: Copy + Eq + Hash + Send + 'static, Message: ractor::Message> Actors<Id, Message> {
    pub fn start(kind: Kind, runtime: &Handle) -> Arc<Self> {
        let _entered = runtime.enter();
        let actors = Arc::new(Actors { kind, active: Mutex::default(), supervisor: OnceLock::new() });
        let supervisor = Supervisor { actors: Arc::downgrade(&actors) };
        match ractor::ActorRuntime::spawn_instant(None, supervisor, ()) {
            Ok((actor, _)) => drop(actors.supervisor.set(actor)),
            Err(error) => tracing::error!(%error, kind = actors.kind.name, "failed to start the actor supervisor"),
        }
        actors
    }

    /// Returns the actor of `id`. If there is none, calls `start` with the supervisor to start it. Returns `None` if it
    /// fails to start.
    pub fn get(
        &self,
        id: Id,
        shard: ShardId,
        start: impl FnOnce(ActorCell) -> Result<ActorRef<Message>, SpawnErr>,
    ) -> Option<ActorRef<Message>> {
        let mut active = self.active.lock();
        let now = Instant::now();
        if let Some(found) = active.get_mut(&id) {
            found.last_used = now;
            return Some(found.actor.clone());
        }
        let started = start(self.supervisor.get()?.get_cell());
        let actor = started.map_err(|error| tracing::error!(%error, kind = self.kind.name, "failed to start an actor"));
        let actor = actor.ok()?;
        active.insert(id, Active { actor: actor.clone(), shard, last_used: now });
        (self.kind.counted)(active.len());
        Some(actor)
    }

    pub fn contains(&self, id: Id) -> bool {
        self.active.lock().contains_key(&id)
    }

    pub fn count(&self) -> usize {
        self.active.lock().len()
    }

    /// Applies `inspect` to each actor and collects the results.
    pub fn map<T>(&self, inspect: impl FnMut(&Active<Message>) -> T) -> Vec<T> {
        self.active.lock().values().map(inspect).collect()
    }

    /// Removes and returns the actors that match `is_due`.
    pub fn take(&self, is_due: impl Fn(&Active<Message>) -> bool) -> Vec<ActorRef<Message>> {
        let mut active = self.active.lock();
        let due = active.extract_if(|_, entry| is_due(entry)).map(|(_, entry)| entry.actor).collect();
        shrink_if_sparse(&mut active);
        (self.kind.counted)(active.len());
        due
    }

    /// Removes the actor of `id`, unless another one has replaced it.
    pub fn forget(&self, id: Id, actor: ActorId) {
        let mut active = self.active.lock();
        if active.get(&id).is_some_and(|entry| entry.actor.get_id() == actor) {
            active.remove(&id);
            (self.kind.counted)(active.len());
        }
    }
}

struct Supervisor<Id, Message> {
    actors: Weak<Actors<Id, Message>>,
}

impl<Id: Copy + Eq + Hash + Send + 'static, Message: ractor::Message> Actor for Supervisor<Id, Message> {
    type Msg = ();
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<()>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }

    /// Only failures matter, because actors that were asked to stop have already been removed.
    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<()>,
        event: SupervisionEvent,
        (): &mut (),
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(cell, error) = event
            && let Some(actors) = self.actors.upgrade()
        {
            (actors.kind.failed)();
            let kind = actors.kind.name;
            tracing::error!(actor = %cell.get_id(), kind, %error, "an actor failed; the next call restarts it");
            actors.take(|entry| entry.actor.get_id() == cell.get_id());
        }
        Ok(())
    }
}
