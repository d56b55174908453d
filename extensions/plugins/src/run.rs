//! Runs a plug-in for one event, question or message: calls it, makes its requests, and calls it again with the responses.
//! Invariant: a run that fails returns no actions.

use crate::abi::Output;
use crate::requests::Response;
use crate::{Action, Budget, Hook, Input, Secrets, Settings};
use host::FetchError;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// How many times a run can call the module again with responses.
const ROUNDS_MAX: usize = 8;
/// The maximum number of requests in one output.
const REQUESTS_MAX: usize = 4;
/// The maximum number of actions in one run.
const ACTIONS_MAX: usize = 16;

/// Where a module runs: in a node, or in `everdesk plugin try`.
pub trait Runtime: Sync {
    /// Calls [`crate::Module::call`], and returns the output.
    fn call(&self, input: Vec<u8>, budget: Budget) -> impl Future<Output = Result<Vec<u8>, String>> + Send;
    /// Sends a request without following redirects, which could lead to a host that is not listed.
    fn fetch(&self, request: host::Request) -> impl Future<Output = Result<host::Response, FetchError>> + Send;
}

#[derive(Serialize)]
struct Call<'a> {
    hook: &'static str,
    #[serde(flatten)]
    input: &'a Input,
    config: &'a BTreeMap<String, String>,
    secrets: BTreeMap<&'a str, String>,
    responses: Vec<Response>,
    state: Value,
}

/// Returns the actions of all calls.
/// # Errors
/// Why the run failed, for the plug-in's author.
pub async fn run(
    runtime: &impl Runtime,
    settings: &Settings,
    secrets: &Secrets<'_>,
    input: &Input,
) -> Result<Vec<Action>, String> {
    let (hook, config) = (&input.hook, &settings.config);
    let mut call = Call {
        hook: hook.name(),
        input,
        config,
        secrets: secrets.placeholders(),
        responses: Vec::new(),
        state: Value::Null,
    };
    let (mut actions, mut rounds) = (Vec::new(), 0);
    loop {
        let json = serde_json::to_vec(&call).expect("the input is plain data");
        let budget = hook.budget(json.len());
        let output: Output = serde_json::from_slice(&runtime.call(json, budget).await?)
            .map_err(|error| format!("the output is invalid: {error}"))?;
        if let Some(error) = output.error.filter(|error| !error.is_empty()) {
            return Err(error);
        }
        actions.extend(output.actions.into_iter().flatten());
        actions.iter().try_for_each(|action| action.check(hook))?;
        let requests = output.requests.unwrap_or_default();
        if actions.len() > ACTIONS_MAX {
            return Err(format!("a run can return at most {ACTIONS_MAX} actions"));
        } else if requests.is_empty() {
            return Ok(actions);
        } else if matches!(hook, Hook::Filter { .. }) {
            return Err("a filter cannot make requests".into());
        } else if requests.len() > REQUESTS_MAX || rounds == ROUNDS_MAX {
            return Err(format!("a run can make at most {ROUNDS_MAX} rounds of {REQUESTS_MAX} requests"));
        }
        (call.responses, call.state, rounds) = (Vec::new(), output.state, rounds + 1);
        for request in requests {
            let request = request.prepare(settings, secrets)?;
            call.responses.push(Response::from_fetch_result(runtime.fetch(request).await, secrets));
        }
    }
}
