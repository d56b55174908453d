//! Records the results of a plug-in's runs on this node.
//! Invariant: memory is bounded, and nothing is written to disk, because an error can quote a visitor.

use node_base::util::circuit_breaker::{Breaker, State};
use parking_lot::Mutex;
use plugins::Input;
use proto::ids::SessionId;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Instant;
use utoipa::ToSchema;

const ERRORS_MAX: usize = 50;
/// A hook is paused after this many consecutive failures.
const FAILURES_MAX: usize = 3;
/// An erasure is recorded before it begins, so a run can still read the visitor's data for a while.
const ERASURE_MARGIN_MS: u64 = 3_600_000;

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PluginError {
    /// When it occurred, as a Unix timestamp in milliseconds.
    pub at_ms: u64,
    /// `event`, `question` or `filter`.
    pub hook: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    pub message: String,
}

/// A plug-in's runs since a node started.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Activity {
    pub calls: u64,
    pub failures: u64,
    pub is_paused: bool,
    /// Newest first.
    pub errors: Vec<PluginError>,
}

impl Activity {
    pub fn merge(&mut self, other: Activity) {
        self.calls += other.calls;
        self.failures += other.failures;
        self.is_paused |= other.is_paused;
        self.errors.extend(other.errors);
        self.errors.sort_by_key(|error| Reverse(error.at_ms));
        self.errors.truncate(ERRORS_MAX);
    }
}

/// A plug-in's circuit breakers and run counts. The filter hook has no breaker, because a visitor who can make it fail
/// could then turn it off for everybody.
pub struct Health {
    pub events: Arc<Mutex<Breaker>>,
    pub questions: Mutex<Breaker>,
    activity: Mutex<Activity>,
}

impl Default for Health {
    fn default() -> Health {
        let breaker = || Mutex::new(Breaker::after_failures(FAILURES_MAX).named("plug-ins"));
        Health { events: Arc::new(breaker()), questions: breaker(), activity: Mutex::default() }
    }
}

impl Health {
    pub fn count_run(&self) {
        self.activity.lock().calls += 1;
    }

    pub fn count_failure(&self, input: &Input, message: String) {
        metrics::counter!("chat_plugin_failures_total").increment(1);
        let (at_ms, hook) = (cluster::shard::now_ms(), input.hook.name().to_owned());
        let errors = vec![PluginError { at_ms, hook, session: input.session.id, message }];
        self.activity.lock().merge(Activity { failures: 1, errors, ..Activity::default() });
    }

    /// Deletes the errors of erased sessions. `erased_ms` returns the time of a session's last erasure.
    pub fn forget_erased(&self, erased_ms: impl Fn(SessionId) -> Option<u64>) {
        let is_kept = |error: &PluginError| {
            erased_ms(error.session).is_none_or(|at_ms| error.at_ms > at_ms.saturating_add(ERASURE_MARGIN_MS))
        };
        self.activity.lock().errors.retain(is_kept);
    }

    pub fn close_breakers(&self) {
        for breaker in [&*self.events, &self.questions] {
            *breaker.lock() = Breaker::after_failures(FAILURES_MAX).named("plug-ins");
        }
    }

    pub fn activity(&self) -> Activity {
        let is_open = |breaker: &Mutex<Breaker>| breaker.lock().state(Instant::now()) != State::Closed;
        Activity { is_paused: is_open(&self.events) || is_open(&self.questions), ..self.activity.lock().clone() }
    }
}

/// The start of a text that a plug-in wrote, without control characters.
pub fn one_line(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasure_deletes_the_sessions_errors_until_its_visitor_returns() {
        let (health, later_ms) = (Health::default(), 2 * ERASURE_MARGIN_MS);
        let error = |(session, at_ms): (u128, u64)| PluginError {
            at_ms,
            hook: "event".into(),
            session: SessionId(session),
            message: "no order of Mia".into(),
        };
        health.activity.lock().errors = [(1, later_ms), (1, 101), (1, 99), (2, 98)].map(error).to_vec();
        health.forget_erased(|session| (session == SessionId(1)).then_some(100));
        let left: Vec<u64> = health.activity().errors.iter().map(|error| error.at_ms).collect();
        assert_eq!(left, [later_ms, 98]);
    }
}
