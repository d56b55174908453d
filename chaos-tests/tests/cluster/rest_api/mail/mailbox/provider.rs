//! An OAuth token server. Its access tokens expire at once for the client, and each refresh token works only once.

use super::*;
use chaos_tests::receiver::{self, Receiver};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;

pub struct Provider {
    server: Receiver,
    /// The number of the newest pair of tokens.
    issued: Arc<Mutex<usize>>,
}

impl Provider {
    /// Each access token becomes a file in `directory`, with the content that Dovecot expects of a `tokeninfo_url`.
    pub async fn start(directory: Option<PathBuf>) -> anyhow::Result<Provider> {
        let (server, issued) = (Receiver::start("127.0.0.1").await?, Arc::new(Mutex::new(0_usize)));
        let shared = issued.clone();
        server.answer(move |request, _| {
            let mut issued = shared.lock();
            let has = |pair: &str| request.text.split('&').any(|one| one == pair);
            let is_granted = has("code=consent") || has(&format!("refresh_token=refresh-{}", *issued));
            if !is_granted || !has("client_secret=sesame") {
                return receiver::Answer::Status(400, String::new());
            }
            *issued += 1;
            let (access, refresh) = (format!("access-{}", *issued), format!("refresh-{}", *issued));
            if let Some(directory) = &directory {
                let owner = json!({ "email": "oauth@shop.example" }).to_string();
                std::fs::write(directory.join(&access), owner).expect("the directory is writable");
            }
            receiver::Answer::Json(json!({ "access_token": access, "refresh_token": refresh, "expires_in": 0 }))
        });
        Ok(Provider { server, issued })
    }

    pub fn issued(&self) -> usize {
        *self.issued.lock()
    }

    /// Adds the mailbox with these further fields, and signs in as its admin does.
    pub async fn connect(&self, cluster: &Cluster, owner: &str, mut fields: Value) -> anyhow::Result<()> {
        for (name, value) in [("oauth", "microsoft"), ("client_id", "app"), ("client_secret", "sesame")] {
            fields[name] = json!(value);
        }
        let account = json!({ "platform": "email", "base_url": self.server.url(), "fields": fields });
        let saved = call_ok(cluster, owner, "PUT", ACCOUNT, Some(account)).await?;
        ensure!(saved["authorize_url"].as_str().is_some_and(|url| url.contains("/authorize?")), "{saved}");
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
