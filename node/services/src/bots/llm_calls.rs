//! Calls a site's LLM within its limits: concurrency, the daily token budget, timeouts and the circuit breaker.
//! Invariant: every call that was sent counts toward the budget, even if it fails or is cancelled.

use super::settings::LlmSettings;
use super::{Bots, Site};
use host::{FetchError, Request};
use llm::{Call, Endpoint, Reply};
use node_base::shedding::{self, Work};
use node_base::util::egress;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::ShardCall;
use std::sync::Arc;
use std::time::Duration;

const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(25);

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
}

impl From<llm::Error> for LlmError {
    fn from(error: llm::Error) -> LlmError {
        match error {
            llm::Error::Repetition | llm::Error::TooLong => LlmError::Unterminated(error.to_string()),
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
        make: impl Fn(&Endpoint) -> Result<(Request, Call), llm::Error>,
        mut on_text: impl FnMut(&str),
    ) -> Result<Reply, LlmError> {
        shedding::admit(Work::Llm)
            .map_err(|_| LlmError::Limit("LLM calls are paused while the server is overloaded"))?;
        let LlmSettings { format, url, model, daily_tokens, .. } = llm.settings.clone();
        // This also loads today's token count.
        self.base_of(site).await;
        if daily_tokens > 0 && site.tokens_today(&llm.name) >= daily_tokens {
            return Err(LlmError::Limit("today's token budget is used up"));
        }
        let (Ok(_site_permit), Ok(_node_permit)) = (site.llm_calls.try_acquire(), self.llm_calls.try_acquire()) else {
            return Err(LlmError::Limit("too many LLM requests are in progress: try again in a moment"));
        };
        let (id, mask) = ((url.clone(), model.clone()), !egress::is_private(&url).await);
        let plain = site.llms_without_schema.lock().contains(&id);
        let mut endpoint = Endpoint { format, url, model, key: llm.key.clone(), mask, plain };
        let mut charge = TokenUsageGuard { bots: self, site, connector: &llm.name, tokens: 0 };
        loop {
            let (mut request, call) = make(&endpoint)?;
            // Text for a private address is not masked, so it must not follow a redirect either.
            if endpoint.key.is_empty() && endpoint.mask {
                request = host::without_secret(request);
            }
            let attempt = self.outbound.admit(&self.site_name(site.id), request)?;
            let result = stream(&attempt, call, &mut charge, &mut on_text).await;
            let is_schema_refused = matches!(&result, Err((Some(status), _)) if llm::should_retry_plain(*status));
            self.outbound.record(&attempt, is_schema_refused || !matches!(result, Err((_, LlmError::Outage(_)))));
            if is_schema_refused && !std::mem::replace(&mut endpoint.plain, true) {
                continue;
            }
            if result.is_ok() && endpoint.plain {
                site.llms_without_schema.lock().insert(id);
            }
            return result.map_err(|(_, error)| error).inspect_err(|error| {
                tracing::warn!(site = %site.id, connector = llm.name, %error, "an LLM call failed");
            });
        }
    }
}

/// Reads the response. An error comes with the HTTP status if that was the cause.
async fn stream(
    attempt: &crate::extensions::Attempt,
    mut call: Call,
    charge: &mut TokenUsageGuard<'_>,
    on_text: &mut impl FnMut(&str),
) -> Result<Reply, (Option<u16>, LlmError)> {
    // The prompt is billed even if the call is cancelled before the first byte.
    charge.tokens = call.tokens();
    let start = async {
        let mut response = attempt.send(COMPLETION_TIMEOUT).await.inspect_err(|_| charge.tokens = 0)?;
        let first = egress::next_chunk(&mut response).await?;
        Ok::<_, FetchError>((response, first))
    };
    let silent = |_| FetchError::Failed("it did not answer within 10 seconds".to_owned());
    let started = tokio::time::timeout(FIRST_BYTE_TIMEOUT, start).await.map_err(silent).flatten();
    let (mut response, mut chunk) = started.map_err(|error| (None, error.into()))?;
    let status = response.status().as_u16();
    if !response.status().is_success() {
        charge.tokens = 0;
        return Err((Some(status), llm::status_error(status, &chunk.unwrap_or_default()).into()));
    }
    while let Some(bytes) = chunk {
        let text = call.push(&bytes);
        charge.tokens = call.tokens();
        on_text(&text.map_err(|error| (None, error.into()))?);
        if call.is_done() {
            break;
        }
        chunk = egress::next_chunk(&mut response).await.map_err(|error| (None, error.into()))?;
    }
    call.finish().inspect(|reply| charge.tokens = reply.tokens).map_err(|error| (None, error.into()))
}
