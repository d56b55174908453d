//! One version of a plug-in, and the threads that run it.
//! Invariant: a site uses at most two low-priority threads of a node, one for filters and one for its other hooks.

use super::activity::{Health, one_line};
use crate::extensions::Outbound;
use chat::SessionView;
use cluster::meta::{ConnectorSecretRow, MetaState, PluginRow};
use host::FetchError;
use node_base::telemetry::cpu_time;
use node_base::util::background;
use node_base::util::circuit_breaker::State;
use plugins::{Action, Attributes, Budget, Hook, Input, Module, Runtime, Secrets, Session, Settings};
use proto::ids::SessionId;
use proto::model::connector::ConnectorKey;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// The time limit of a run, including its requests.
const RUN_TIMEOUT: Duration = Duration::from_secs(20);
const ERROR_BYTES_MAX: usize = 200;

/// The thread limits that all sites share: index 1 is for filters, and index 0 for the other hooks. Each thread can
/// hold 16 MiB of module memory.
static THREADS: [Semaphore; 2] = [Semaphore::const_new(8), Semaphore::const_new(8)];

pub struct Plugin {
    pub key: ConnectorKey,
    pub site_name: String,
    pub row: PluginRow,
    pub settings: Settings,
    pub secrets: BTreeMap<String, String>,
    pub health: Arc<Health>,
    /// The site's share of `THREADS`.
    pub(super) thread_permits: [Arc<Semaphore>; 2],
    /// The settings and secrets in their stored form, for detecting changes.
    stored: (String, Option<ConnectorSecretRow>),
    pub(super) code: Arc<Code>,
    outbound: Arc<Outbound>,
}

/// A module, which is compiled at its first call.
pub(super) struct Code {
    bytes: Vec<u8>,
    compiled: OnceLock<Result<Module, String>>,
}

/// A permit to use a thread.
pub(super) type ThreadPermit = (OwnedSemaphorePermit, SemaphorePermit<'static>);

impl Plugin {
    /// Pass the module as `code` if it is already loaded.
    pub(super) fn new(
        state: &MetaState,
        key: &ConnectorKey,
        code: Option<Arc<Code>>,
        outbound: Arc<Outbound>,
    ) -> Option<Plugin> {
        let (row, settings, secrets) =
            (*state.plugins.get(key)?, &state.connectors.get(key)?.settings, state.connector_secrets.get(key));
        let load = || {
            Arc::new(Code { bytes: state.module(row.module).collect::<Vec<_>>().concat(), compiled: OnceLock::new() })
        };
        Some(Plugin {
            key: key.clone(),
            site_name: state.sites.get(&key.site)?.name.clone(),
            row,
            settings: serde_json::from_str(settings).ok()?,
            secrets: secrets.and_then(|row| serde_json::from_slice(&row.secret.0).ok()).unwrap_or_default(),
            health: Arc::default(),
            thread_permits: [1, 1].map(|threads| Arc::new(Semaphore::new(threads))),
            stored: (settings.clone(), secrets.cloned()),
            code: code.unwrap_or_else(load),
            outbound,
        })
    }

    pub(super) fn is_current(&self, state: &MetaState) -> bool {
        state.plugins.get(&self.key) == Some(&self.row)
            && state.connectors.get(&self.key).is_some_and(|row| row.settings == self.stored.0)
            && state.connector_secrets.get(&self.key) == self.stored.1.as_ref()
    }

    /// The session data that the plug-in receives.
    pub fn session(&self, id: SessionId, view: Option<&SessionView>) -> Session {
        let mut attributes = Attributes::new(view.and_then(|view| view.identity.clone()));
        for (whose, name, value) in view.iter().flat_map(|view| &view.attributes) {
            attributes.set(*whose, name, value);
        }
        Session {
            id,
            site: self.site_name.clone(),
            visitor: view.map(|view| view.visitor).unwrap_or_default(),
            labels: view.map(|view| view.labels.clone()).unwrap_or_default(),
            attributes,
        }
    }

    /// Runs the question hook. There are no actions if it fails or is paused.
    pub async fn ask(&self, input: &Input) -> Vec<Action> {
        let (breaker, now) = (&self.health.questions, Instant::now());
        let is_trial = breaker.lock().state(now) != State::Closed;
        if is_trial && !breaker.lock().try_once(now, RUN_TIMEOUT) {
            return Vec::new();
        }
        let result = self.run(input).await;
        breaker.lock().record_result(Instant::now(), result.is_ok(), is_trial);
        result.unwrap_or_default()
    }

    /// Runs a hook, and records the result. The caller of a filter must hold a [`ThreadPermit`].
    pub(super) async fn run(&self, input: &Input) -> Result<Vec<Action>, String> {
        let started = Instant::now();
        let nonce = crate::audit::new_action_id().map_err(|error| error.to_string())?;
        let secrets = Secrets { values: &self.secrets, nonce };
        let runtime = PluginHost { plugin: self, has_permit: matches!(input.hook, Hook::Filter { .. }) };
        let run = Box::pin(plugins::run(&runtime, &self.settings, &secrets, input));
        let result = tokio::time::timeout(RUN_TIMEOUT, run).await;
        let result = result.unwrap_or_else(|_| Err("the run took more than 20 seconds".into()));
        metrics::histogram!("chat_plugin_seconds").record(started.elapsed());
        self.health.count_run();
        result
            .map_err(|error| one_line(&error, ERROR_BYTES_MAX))
            .inspect_err(|error| self.health.count_failure(input, error.clone()))
    }

    /// Acquires a thread permit. It takes the site's permit first, so that a site has only one slot in the node's
    /// queue.
    pub(super) async fn turn(&self, is_filter: bool) -> Option<ThreadPermit> {
        let site_permit = self.thread_permits[usize::from(is_filter)].clone().acquire_owned().await.ok()?;
        Some((site_permit, THREADS[usize::from(is_filter)].acquire().await.ok()?))
    }
}

struct PluginHost<'a> {
    plugin: &'a Plugin,
    has_permit: bool,
}

impl Runtime for PluginHost<'_> {
    async fn call(&self, input: Vec<u8>, budget: Budget) -> Result<Vec<u8>, String> {
        let turn = if self.has_permit { None } else { self.plugin.turn(false).await };
        let code = self.plugin.code.clone();
        let call = move || {
            // The thread holds the permit, even if the run is cancelled.
            let _turn = turn;
            let module = code.compiled.get_or_init(|| Module::new(&code.bytes)).as_ref()?;
            module.call(&input, budget).map(|(output, _)| output)
        };
        let owner = (self.plugin.key.site, None);
        background::run(move || cpu_time::measure(owner, call))
            .await
            .unwrap_or_else(|| Err("the sandbox failed".into()))
    }

    async fn fetch(&self, request: host::Request) -> Result<host::Response, FetchError> {
        self.plugin.outbound.fetch(&self.plugin.site_name, request).await
    }
}
