//! An OAuth token server. Its access tokens expire at once for the client, and each refresh token works only once.

use super::*;
use harness::receiver::{self, Receiver};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;

pub struct Provider {
    server: Receiver,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// The number of the newest pair of tokens.
    issued: usize,
    /// How many refresh tokens were refused.
    refused: usize,
    delay: Duration,
}

impl Provider {
    /// Each access token becomes a file in `directory`, with the content that Dovecot expects of a `tokeninfo_url`.
    pub async fn start(directory: Option<PathBuf>) -> anyhow::Result<Provider> {
        let (server, state) = (Receiver::start("127.0.0.1").await?, Arc::new(Mutex::new(State::default())));
        let shared = state.clone();
        server.answer(move |request, _| {
            let mut state = shared.lock();
            let has = |pair: &str| request.text.split('&').any(|one| one == pair);
            let is_granted = has("code=consent") || has(&format!("refresh_token=refresh-{}", state.issued));
            if !is_granted || !has("client_secret=sesame") {
                state.refused += usize::from(has("grant_type=refresh_token"));
                return receiver::Answer::LateJson(Duration::ZERO, 400, json!({ "error": "invalid_grant" }));
            }
            state.issued += 1;
            let (access, refresh) = (format!("access-{}", state.issued), format!("refresh-{}", state.issued));
            if let Some(directory) = &directory {
                let owner = json!({ "email": "oauth@shop.example" }).to_string();
                std::fs::write(directory.join(&access), owner).expect("the directory is writable");
            }
            let tokens = json!({ "access_token": access, "refresh_token": refresh, "expires_in": 0 });
            receiver::Answer::LateJson(state.delay, 200, tokens)
        });
        Ok(Provider { server, state })
    }

    pub fn issued(&self) -> usize {
        self.state.lock().issued
    }

    pub fn refused(&self) -> usize {
        self.state.lock().refused
    }

    /// Sets the time between the rotation of a token and the response.
    pub fn delay(&self, delay: Duration) {
        self.state.lock().delay = delay;
    }

    /// Adds the mailbox with these further fields, and signs in as its admin does.
    pub async fn connect(&self, cluster: &Cluster, owner: &str, mut fields: Value) -> anyhow::Result<()> {
        for (name, value) in [("oauth", "microsoft"), ("client_id", "app"), ("client_secret", "sesame")] {
            fields[name] = json!(value);
        }
        let account = json!({ "platform": "email", "base_url": self.server.url(), "fields": fields });
        let saved = call_ok(cluster, owner, "PUT", ACCOUNT, Some(account)).await?;
        ensure!(saved["authorize_url"].as_str().is_some_and(|url| url.contains("/authorize?")), "{saved}");
        Provider::sign_in(cluster, owner).await
    }

    pub async fn sign_in(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
        for (code, is_valid) in [("wrong", false), ("consent", true)] {
            let body =
                json!({ "code": code, "redirect_uri": "https://chat.shop.example/admin/", "code_verifier": "v" });
            let result = call_ok(cluster, owner, "POST", &format!("{ACCOUNT}/authorize"), Some(body)).await?;
            ensure!(result["ok"] == is_valid, "{result}");
        }
        Ok(())
    }
}

/// Waits until the mailbox has stored an email.
pub async fn wait_until_received(cluster: &Cluster, owner: &str, within: Duration) -> anyhow::Result<()> {
    wait::until("the email is stored", within, async || {
        let list = call_ok(cluster, owner, "GET", "/v1/channel-accounts", None).await.ok()?;
        list["accounts"][0]["received_ms"].is_u64().then_some(())
    })
    .await
}
