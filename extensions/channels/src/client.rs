//! Calls a platform's API for one account, and keeps its access token.
//! Invariant: a node has one token request in flight per account, and repeats a call at most once for a rejected token.

use crate::welcome::Welcome;
use crate::{Account, Call, Failure, Findings, Media, Page, Part};
use futures_util::future::BoxFuture;
use host::{FetchError, File, Host, Request, Response, SizedTimeout, ViaProxy};
use parking_lot::Mutex;
use proto::model::channel::FailureReason;
use std::time::Duration;

/// A token is replaced this long before it expires, in milliseconds.
const TOKEN_MARGIN_MS: u64 = 120_000;
/// For how long rejected credentials are not tried again, in milliseconds. Platforms limit token requests per day.
const REJECTED_PAUSE_MS: u64 = 30_000;

/// The result of an account's last token request, and when it expires. Use a new cache when the account changes.
#[derive(Default)]
pub struct TokenCache(futures_util::lock::Mutex<Option<(Result<String, Failure>, u64)>>);

type Fetch<'a> = Box<dyn Fn(Request) -> BoxFuture<'a, Result<Response, FetchError>> + Send + Sync + 'a>;

/// An account's access to its platform, for one task.
pub struct Client<'a> {
    pub account: &'a Account,
    /// When the client was created, in milliseconds since 1970.
    pub now_ms: u64,
    fetch: Fetch<'a>,
    tokens: &'a TokenCache,
    /// The token that this client last used.
    used: Mutex<String>,
}

impl<'a> Client<'a> {
    pub fn new(host: &'a impl Host, account: &'a Account, tokens: &'a TokenCache) -> Client<'a> {
        let fetch: Fetch<'a> = Box::new(move |request| Box::pin(host.fetch(account.site, request)));
        Client { account, now_ms: host.now_ms(), fetch, tokens, used: Mutex::default() }
    }

    /// Sends a request. Every HTTP status is a response.
    /// # Errors
    /// There is no response, or it exceeds 10 MiB.
    pub async fn fetch(&self, mut request: Request) -> Result<Response, Failure> {
        request.extensions_mut().insert(SizedTimeout);
        if self.account.settings.use_proxy {
            request.extensions_mut().insert(ViaProxy);
        }
        (self.fetch)(request).await.map_err(|error| match error {
            FetchError::Refused(why) => Failure::Refused(FailureReason::Other, why),
            FetchError::Paused(pause) => Failure::Retry(pause, "the platform has failed repeatedly".into()),
            FetchError::Failed(why) => Failure::retry(format!("the platform could not be reached: {why}")),
        })
    }

    /// The account's access token.
    /// # Errors
    /// The platform did not issue one.
    pub async fn token(&self) -> Result<String, Failure> {
        let mut cached = self.tokens.0.lock().await;
        let token = match cached.as_ref().filter(|(_, until_ms)| self.now_ms < *until_ms) {
            Some((token, _)) => token.clone(),
            None => {
                let (token, valid_ms) = match self.account.platform.token(self).await {
                    Ok(token) => (Ok(token.value), millis(token.valid_for).saturating_sub(TOKEN_MARGIN_MS)),
                    Err(failure @ Failure::Retry(..)) => return Err(failure),
                    Err(failure) => (Err(Failure::Setup(failure.to_string())), REJECTED_PAUSE_MS),
                };
                cached.insert((token, self.now_ms.saturating_add(valid_ms))).0.clone()
            }
        }?;
        self.used.lock().clone_from(&token);
        Ok(token)
    }

    /// # Errors
    /// See [`Failure`]. It is never `Token`.
    pub(crate) async fn send(&self, to: &str, part: &Part) -> Result<String, Failure> {
        self.call(|| self.account.platform.send(self, to, part)).await
    }

    /// # Errors
    /// As for `send`.
    pub(crate) async fn send_template(&self, to: &str, reference: &str) -> Result<String, Failure> {
        self.call(|| self.account.platform.send_template(self, to, reference)).await
    }

    /// # Errors
    /// As for `send`.
    pub(crate) async fn send_filled_template(
        &self,
        to: &str,
        content: &serde_json::Value,
        reference: &str,
    ) -> Result<String, Failure> {
        self.call(|| self.account.platform.send_filled_template(self, to, content, reference)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn templates(&self, name: &str) -> Result<Vec<crate::templates::Template>, Failure> {
        self.call(|| self.account.platform.templates(self, name)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn download(&self, media: &Media) -> Result<File, Failure> {
        self.call(|| self.account.platform.download(self, media)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn check_callback(&self, url: &str, secret: &str) -> Result<bool, Failure> {
        self.call(|| self.account.platform.check_callback(self, url, secret)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn connect(&self, callback_url: &str) -> Result<(), Failure> {
        *self.tokens.0.lock().await = None;
        self.call(|| self.account.platform.connect(self, callback_url)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn poll(&self, cursor: &str, hint: &str) -> Result<Page, Failure> {
        self.call(|| self.account.platform.poll(self, cursor, hint)).await
    }

    /// Checks the account's permissions with a new token, and connects it unless a required one is missing.
    /// # Errors
    /// As for `send`.
    pub async fn test(&self, callback_url: &str) -> Result<Findings, Failure> {
        *self.tokens.0.lock().await = None;
        let mut findings = self.call(|| self.account.platform.check(self)).await?;
        for finding in &mut findings.missing {
            finding.detail = self.redact(std::mem::take(&mut finding.detail));
        }
        if findings.error().is_none() {
            self.call(|| self.account.platform.connect(self, callback_url)).await?;
        }
        Ok(findings)
    }

    /// # Errors
    /// As for `send`.
    pub async fn send_welcome(&self, welcome: &Welcome) -> Result<(), Failure> {
        self.call(|| self.account.platform.send_welcome(self, welcome)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn publish_menu(&self) -> Result<(), Failure> {
        self.call(|| self.account.platform.publish_menu(self)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn user_name(&self, address: &str) -> Result<String, Failure> {
        self.call(|| self.account.platform.user_name(self, address)).await
    }

    /// # Errors
    /// As for `send`.
    pub async fn user_of_message(&self, id: &str) -> Result<String, Failure> {
        self.call(|| self.account.platform.user_of_message(self, id)).await
    }

    async fn call<'c, T>(&self, call: impl Fn() -> Call<'c, T>) -> Result<T, Failure> {
        if let Some(field) = self.account.missing_field() {
            return Err(Failure::Setup(format!("{field} is not set: enter it in the channel's settings")));
        }
        let mut result = call().await;
        if matches!(result, Err(Failure::Token(_))) {
            let rejected = Ok(self.used.lock().clone());
            // Another task may have replaced the token already.
            self.tokens.0.lock().await.take_if(|(token, _)| *token == rejected);
            result = call().await;
        }
        result.map_err(|failure| match failure {
            Failure::Token(detail) | Failure::Setup(detail) => Failure::Setup(self.redact(detail)),
            Failure::Retry(after, detail) => Failure::Retry(after, self.redact(detail)),
            Failure::Refused(reason, detail) => Failure::Refused(reason, self.redact(detail)),
        })
    }

    /// Platforms sometimes repeat a credential in an error message.
    fn redact(&self, detail: String) -> String {
        let used = self.used.lock();
        let secrets = self.account.secrets.values().chain([&*used]).filter(|secret| secret.len() >= 4);
        crate::wire::one_line(&secrets.fold(detail, |detail, secret| detail.replace(secret, "***")), 300)
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
