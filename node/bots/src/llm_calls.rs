//! Calls a site's LLM within its limits: concurrency, the daily token budget, timeouts and the circuit breaker.
//! Invariant: every call that was sent counts toward the budget, even if it fails or is cancelled.

use super::settings::{BotSettings, LlmSettings};
use super::{Bots, Site};
use host::{FetchError, Request};
use llm::{Call, Endpoint, Reply};
use node_base::shedding::{self, Work};
use node_base::util::egress;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::ItemKind;
use proto::peer::ShardCall;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

const ANSWER_TIMEOUT_MIN: Duration = Duration::from_secs(25);
/// The minimum timeout for agent assist. If a bot that uses the LLM has a longer timeout, that one applies.
const ASSIST_TIMEOUT_MIN: Duration = Duration::from_secs(60);
/// The maximum number of bytes that are read from an error response.
const ERROR_BYTES_MAX: usize = 4 << 10;
const ERROR_BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// What an LLM is called for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A bot's answer, within this time.
    Answer(Duration),
    Assist,
    /// A connection test. It uses the shortest timeout among the LLM's bots, and its error quotes the service's
    /// response.
    Test,
}

/// How long the LLM of a bot may take. The rest of `answer_s` is left for the handoff. With a short `answer_s`, the
/// question's own deadline comes first, and the handoff has the reason `timeout`.
pub(super) fn answer_timeout(answer_s: u32) -> Duration {
    (Duration::from_secs(answer_s.into()) * 5 / 6).max(ANSWER_TIMEOUT_MIN)
}

fn first_byte_timeout(timeout: Duration) -> Duration {
    timeout * 3 / 5
}

/// The most recent failure of a connector's calls, on any node.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = LlmLastError)]
pub struct LastError {
    /// When the call failed, in Unix milliseconds.
    pub at_ms: u64,
    pub detail: String,
}

impl LastError {
    /// It is stored like the last error of a channel account.
    pub const KIND: ItemKind = ItemKind::ChannelState;

    /// The name of the resource. No channel account has a colon in its name.
    pub fn name(connector: &str) -> String {
        format!("llm:{connector}/error")
    }
}

/// A failed attempt.
struct Failure {
    error: LlmError,
    /// The status and the start of the body, if the status was the cause.
    response: Option<(u16, Vec<u8>)>,
}

impl Failure {
    fn new(error: impl Into<LlmError>) -> Failure {
        Failure { error: error.into(), response: None }
    }

    /// The error with the service's own message, which only a connection test may show.
    fn with_message(&self, key: &str) -> String {
        match self.response.as_ref().and_then(|(_, body)| llm::service_message(body, key)) {
            Some(message) => format!("{}. Its message: {message}", self.error),
            None => self.error.to_string(),
        }
    }
}

/// The result of a failed connection test. The first error leads, because the retry without a schema has other fields,
/// which the service may reject for an unrelated reason.
fn test_error(first: Option<&Failure>, last: &Failure, key: &str) -> String {
    let last = last.with_message(key);
    match first.map(|first| first.with_message(key)).filter(|first| *first != last) {
        Some(first) => format!("{first} (a retry without a schema failed too: {last})"),
        None => last,
    }
}

/// An LLM connector.
pub struct Llm {
    pub name: String,
    pub settings: LlmSettings,
    /// Empty if the connector has none.
    pub key: String,
}

/// Why there is no reply. The texts contain neither the key nor the URL.
#[derive(Debug, thiserror::Error)]
pub enum LlmError {
    /// The LLM was not called.
    #[error("{0}")]
    Limit(&'static str),
    #[error("{0}")]
    Outage(String),
    /// The reply is too long or repeats itself. A visitor can provoke that, so it does not count toward the circuit
    /// breaker.
    #[error("{0}")]
    Unterminated(String),
    /// The service works, but its reply to this request cannot be used.
    #[error("{0}")]
    Unusable(String),
    #[error("{}", llm::Error::ContextFull)]
    ContextFull,
}

impl From<llm::Error> for LlmError {
    fn from(error: llm::Error) -> LlmError {
        match error {
            llm::Error::Repetition | llm::Error::TooLong | llm::Error::ReasoningTooLong => {
                LlmError::Unterminated(error.to_string())
            }
            llm::Error::ContextFull => LlmError::ContextFull,
            _ if error.is_outage() => LlmError::Outage(error.to_string()),
            _ => LlmError::Unusable(error.to_string()),
        }
    }
}

impl From<FetchError> for LlmError {
    fn from(error: FetchError) -> LlmError {
        LlmError::Outage(format!("cannot reach the LLM service: {error}"))
    }
}

/// Adds a call's tokens to the budget when it is dropped.
struct TokenUsageGuard<'a> {
    bots: &'a Arc<Bots>,
    site: &'a Site,
    connector: &'a str,
    tokens: u64,
}

impl Drop for TokenUsageGuard<'_> {
    fn drop(&mut self) {
        let (bots, site, connector, tokens) = (self.bots.clone(), self.site.id, self.connector.to_owned(), self.tokens);
        if tokens == 0 {
            return;
        }
        metrics::counter!("chat_bot_tokens_total").increment(tokens);
        // Update the local count now, so that this node's next call sees it before the desk reports it.
        let used = self.site.tokens_today(&connector).saturating_add(tokens);
        self.site.desk.lock().tokens.insert(0, (connector.clone(), used));
        let count = ShardCall::Propose(Command::CountTokens { site, connector, tokens });
        self.bots.spawn(async move { drop(bots.call(Target::Desk(site), count).await) });
    }
}

impl Bots {
    /// A site's LLM connectors, by name.
    pub fn llms(&self, site: SiteId) -> Vec<Llm> {
        let read = |state: &cluster::meta::MetaState| {
            let llm = |(key, json): (&ConnectorKey, &str)| {
                let secret =
                    state.connector_secrets.get(key).map(|row| String::from_utf8_lossy(&row.secret.0).into_owned());
                Some(Llm {
                    name: key.name.clone(),
                    settings: serde_json::from_str(json).ok()?,
                    key: secret.unwrap_or_default(),
                })
            };
            state.connectors_of(site, ConnectorKind::Llm).filter_map(llm).collect()
        };
        self.node().and_then(|node| node.with_meta(read)).unwrap_or_default()
    }

    pub fn llm(&self, site: SiteId, name: &str) -> Option<Llm> {
        self.llms(site).into_iter().find(|llm| llm.name == name)
    }

    pub fn site_name(&self, site: SiteId) -> String {
        let name = self.node().and_then(|node| node.with_meta(|state| Some(state.sites.get(&site)?.name.clone())));
        name.flatten().unwrap_or_default()
    }

    /// Sends the request that `make` builds. `on_text` gets the parts of the reply's text as they arrive.
    /// # Errors
    /// See [`LlmError`].
    pub async fn call_llm(
        self: &Arc<Self>,
        site: &Arc<Site>,
        llm: &Llm,
        purpose: Purpose,
        make: impl Fn(&Endpoint) -> Result<(Request, Call), llm::Error>,
        mut on_text: impl FnMut(&str),
    ) -> Result<Reply, LlmError> {
        shedding::admit(Work::Llm)
            .map_err(|_| LlmError::Limit("LLM calls are paused while the server is overloaded"))?;
        let LlmSettings { format, url, model, daily_tokens, mask, extra, .. } = llm.settings.clone();
        // This also loads today's token count.
        self.base_of(site).await;
        if daily_tokens > 0 && site.tokens_today(&llm.name) >= daily_tokens {
            return Err(LlmError::Limit("today's token budget is used up"));
        }
        let (Ok(_site_permit), Ok(_node_permit)) = (site.llm_calls.try_acquire(), self.llm_calls.try_acquire()) else {
            return Err(LlmError::Limit("too many LLM requests are in progress: try again in a moment"));
        };
        let id = (url.clone(), model.clone());
        let plain = site.llms_without_schema.lock().contains(&id);
        let mut endpoint =
            Endpoint { format, url, model, key: llm.key.clone(), mask, plain, extra, source_halvings: 0 };
        let timeout = self.llm_timeout(site, llm, purpose);
        let mut charge = TokenUsageGuard { bots: self, site, connector: &llm.name, tokens: 0 };
        let mut first_failure = None;
        let mut has_streamed = false;
        loop {
            let (mut request, call) = make(&endpoint)?;
            // Unmasked text must not follow a redirect to another host.
            if endpoint.key.is_empty() && endpoint.mask {
                request = host::without_secret(request);
            }
            let attempt = self.outbound.admit(&self.site_name(site.id), request)?;
            // A cut prompt shows only after its reply. A retry must not add to that text.
            let is_muted = has_streamed;
            let mut forward = |text: &str| {
                has_streamed |= !text.is_empty();
                on_text(if is_muted { "" } else { text });
            };
            let result = stream(&attempt, call, timeout, &mut charge, &mut forward).await;
            let response = result.as_ref().err().and_then(|failure| failure.response.as_ref());
            let is_schema_refused = response.is_some_and(|(status, _)| llm::should_retry_plain(*status));
            let is_outage = matches!(result, Err(Failure { error: LlmError::Outage(_), .. }));
            self.outbound.record(&attempt, is_schema_refused || !is_outage);
            // A bot's final answer replaces the streamed text, but text in an agent's composer stays.
            let can_retry = !has_streamed || matches!(purpose, Purpose::Answer(_));
            let is_context_full = matches!(result, Err(Failure { error: LlmError::ContextFull, .. }));
            if is_context_full && can_retry && endpoint.halve_sources() {
                continue;
            }
            if is_schema_refused && !std::mem::replace(&mut endpoint.plain, true) {
                first_failure = result.err().filter(|_| purpose == Purpose::Test);
                continue;
            }
            if result.is_ok() && endpoint.plain {
                site.llms_without_schema.lock().insert(id);
            }
            return result.map_err(|failure| {
                let error = &first_failure.as_ref().unwrap_or(&failure).error;
                tracing::warn!(site = %site.id, connector = llm.name, %error, "an LLM call failed");
                self.store_last_error(site.id, &llm.name, error);
                match purpose {
                    Purpose::Test => LlmError::Outage(test_error(first_failure.as_ref(), &failure, &llm.key)),
                    _ => failure.error,
                }
            });
        }
    }

    fn llm_timeout(&self, site: &Site, llm: &Llm, purpose: Purpose) -> Duration {
        let of_bots = || {
            let bots = self.bots_of(site).into_iter().filter(|bot| bot.settings().llm.as_ref() == Some(&llm.name));
            let seconds = bots.map(|bot| bot.settings().answer_s);
            seconds.map(|answer_s| answer_timeout(answer_s).min(Duration::from_secs(answer_s.into())))
        };
        match purpose {
            Purpose::Answer(timeout) => timeout,
            Purpose::Assist => of_bots().fold(ASSIST_TIMEOUT_MIN, Duration::max),
            Purpose::Test => of_bots().min().unwrap_or_else(|| answer_timeout(BotSettings::default().answer_s)),
        }
    }

    fn store_last_error(self: &Arc<Self>, site: SiteId, connector: &str, error: &LlmError) {
        let last = LastError { at_ms: cluster::shard::now_ms(), detail: error.to_string() };
        let items = vec![(LastError::name(connector), Some(serde_json::to_string(&last).expect("plain data")))];
        let (bots, store) = (self.clone(), Command::PutResources { site, kind: LastError::KIND, items });
        self.spawn(async move { drop(bots.call(Target::Desk(site), ShardCall::Propose(store)).await) });
    }
}

async fn stream(
    attempt: &node_services::extensions::Attempt,
    mut call: Call,
    timeout: Duration,
    charge: &mut TokenUsageGuard<'_>,
    on_text: &mut impl FnMut(&str),
) -> Result<Reply, Failure> {
    let late = |what: &str, limit: Duration| {
        let seconds = limit.as_secs();
        Failure::new(LlmError::Outage(format!(
            "the LLM did not {what} within {seconds} seconds: raise the bot's answer timeout, or reduce the model's reasoning"
        )))
    };
    let (deadline, first_byte) = (tokio::time::Instant::now() + timeout, first_byte_timeout(timeout));
    // The prompt is billed even if the call is cancelled before the first byte.
    charge.tokens = call.tokens();
    let start = async {
        // The client's own timeout is later, so that the error names the limit.
        let mut response = attempt.send(timeout * 2).await.inspect_err(|_| charge.tokens = 0)?;
        let first = egress::next_chunk(&mut response).await?;
        Ok::<_, FetchError>((response, first))
    };
    let started = tokio::time::timeout(first_byte, start).await.map_err(|_| late("respond", first_byte))?;
    let (mut response, mut chunk) = started.map_err(Failure::new)?;
    let status = response.status().as_u16();
    if !response.status().is_success() {
        charge.tokens = 0;
        let mut body = chunk.unwrap_or_default().to_vec();
        let read_rest = async {
            while body.len() < ERROR_BYTES_MAX
                && let Ok(Some(more)) = egress::next_chunk(&mut response).await
            {
                body.extend_from_slice(&more);
            }
        };
        // The status is enough if the body stalls.
        let _ = tokio::time::timeout(ERROR_BODY_TIMEOUT, read_rest).await;
        return Err(Failure { error: llm::status_error(status, &body).into(), response: Some((status, body)) });
    }
    while let Some(bytes) = chunk {
        let text = call.push(&bytes);
        charge.tokens = call.tokens();
        on_text(&text.map_err(Failure::new)?);
        if call.is_done() {
            break;
        }
        let next = tokio::time::timeout_at(deadline, egress::next_chunk(&mut response)).await;
        chunk = next.map_err(|_| late("finish", timeout))?.map_err(Failure::new)?;
    }
    call.finish().inspect(|reply| charge.tokens = reply.tokens).map_err(Failure::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_test_shows_the_first_error_before_the_retrys() {
        let rejected = |field: &str| {
            let body = format!(r#"{{"error": {{"message": "Unsupported value: {field}"}}}}"#).into_bytes();
            Failure { error: llm::status_error(400, &body).into(), response: Some((400, body)) }
        };
        let text = test_error(Some(&rejected("reasoning_effort")), &rejected("max_tokens"), "");
        assert!(text.find("reasoning_effort").unwrap() < text.find("max_tokens").unwrap(), "{text}");
        assert!(!test_error(Some(&rejected("seed")), &rejected("seed"), "").contains("retry"));
    }

    #[test]
    fn both_timeouts_follow_the_bots_answer_time() {
        let seconds = |answer_s| {
            let timeout = answer_timeout(answer_s);
            (first_byte_timeout(timeout).as_secs(), timeout.as_secs())
        };
        assert_eq!([6, 18, 30, 120].map(seconds), [(15, 25), (15, 25), (15, 25), (60, 100)]);
    }
}
