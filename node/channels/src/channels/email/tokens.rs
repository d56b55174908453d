//! Provides a mailbox's login, and keeps its OAuth tokens: the access token in this node's memory, and the refresh
//! token among the account's secrets in the meta group.
//! Invariant: a new refresh token replaces only the one that it was issued for, and is stored even if the caller stops
//! waiting.

use crate::channels::accounts::{self, LiveAccount};
use actix_web::web::Data;
use channels::email::Mailbox;
use channels::email::oauth::{Grant, Login, Provider, REFRESH_TOKEN, Tokens, request_tokens};
use channels::{Account, Failure};
use cluster::shard::now_ms;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_sockets::calls::meta::catch_up;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a caller waits for an access token.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between attempts to store a refresh token.
const STORE_PAUSE: Duration = Duration::from_secs(1);

/// `None`: the account has neither a password nor OAuth.
/// # Errors
/// The provider issued no access token.
pub async fn login(app: &Data<App>, account: &LiveAccount) -> Result<Option<Login>, Failure> {
    let user = Mailbox::user(account).to_owned();
    if Provider::of(account).is_none() {
        let password = Some(account.get("password")).filter(|password| !password.is_empty());
        return Ok(password.map(|password| Login { user, secret: password.to_owned(), is_token: false }));
    }
    let (task_app, cache, known) = (app.clone(), account.access_token.clone(), Account::clone(account));
    let task = app.runtime.spawn(async move {
        let Ok(mut cached) = tokio::time::timeout(TOKEN_TIMEOUT, cache.lock()).await else { return Err(late()) };
        if let Some((token, _)) = cached.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(token.clone());
        }
        let started = Instant::now();
        let tokens = Box::pin(renew(&task_app, &known)).await?;
        *cached = Some((tokens.access.clone(), started + tokens.usable_for));
        Ok(tokens.access)
    });
    let secret = tokio::time::timeout(TOKEN_TIMEOUT, task).await.ok().and_then(Result::ok).ok_or_else(late)??;
    Ok(Some(Login { user, secret, is_token: true }))
}

/// Drops the access token after a server has rejected it.
pub fn forget(account: &LiveAccount) {
    // While the lock is held, the token is being replaced.
    if let Ok(mut cached) = account.access_token.try_lock() {
        *cached = None;
    }
}

/// Exchanges the code from the provider's consent page, and stores the refresh token.
/// # Errors
/// The reason, for admins.
pub async fn authorize(app: &Data<App>, account: &Account, grant: Grant<'_>) -> Result<(), Failure> {
    let tokens = request_tokens(&NodeHost(app.clone()), account, grant).await?;
    let token = tokens.refresh.ok_or_else(|| Failure::Setup("OAuth: the provider issued no refresh token".into()))?;
    let old = current(app, account).await?;
    let mut new = old.clone();
    new.secrets.insert(REFRESH_TOKEN.into(), token);
    new.settings.authorized_ms = now_ms();
    accounts::swap(app, &old, &new, true).await.map_err(|problem| Failure::retry(problem.detail))
}

/// The login for the cluster's own SMTP server. `mailbox` is `SITE/NAME`.
pub(super) async fn cluster_login(app: &Data<App>, mailbox: &str, was_rejected: bool) -> Result<Login, Failure> {
    let find = || -> Option<Arc<LiveAccount>> {
        let (site, name) = mailbox.split_once('/')?;
        let site = app.cluster.with_meta(|state| state.site_by_name(site).map(|(id, _)| id))??;
        accounts::find(app, site, name).filter(|account| Provider::of(account).is_some())
    };
    catch_up(app).await;
    let missing = || Failure::Setup(format!("--smtp-oauth-mailbox: {mailbox} is not an email channel with OAuth"));
    let account = find().ok_or_else(missing)?;
    if was_rejected {
        forget(&account);
    }
    login(app, &account).await?.ok_or_else(missing)
}

async fn renew(app: &Data<App>, known: &Account) -> Result<Tokens, Failure> {
    let (host, mut account) = (NodeHost(app.clone()), current(app, known).await?);
    let tokens = match request_tokens(&host, &account, Grant::Stored).await {
        Ok(tokens) => tokens,
        Err(failure) => {
            // Another node may have used the refresh token at the same time.
            let newer = current(app, known).await?;
            if newer.secrets == account.secrets {
                return Err(failure);
            }
            account = newer;
            request_tokens(&host, &account, Grant::Stored).await?
        }
    };
    let used = account.get(REFRESH_TOKEN);
    let Some(token) = tokens.refresh.clone().filter(|token| !used.is_empty() && token != used) else {
        return Ok(tokens);
    };
    let unchanged = || accounts::stored(app, known.site, &known.name).filter(|now| now.get(REFRESH_TOKEN) == used);
    while let Some(old) = unchanged() {
        let mut new = old.clone();
        new.secrets.insert(REFRESH_TOKEN.into(), token.clone());
        match accounts::swap(app, &old, &new, false).await {
            Ok(()) => break,
            Err(problem) if problem.status == 422 && unchanged().is_some_and(|now| now.secrets == old.secrets) => {
                return Err(Failure::Setup(format!("OAuth: the refresh token cannot be stored: {}", problem.detail)));
            }
            Err(_) => tokio::time::sleep(STORE_PAUSE).await,
        }
    }
    Ok(tokens)
}

/// The account with its newest secrets. The settings must be the same, because they decide where a token is sent.
async fn current(app: &App, known: &Account) -> Result<Account, Failure> {
    catch_up(app).await;
    let stored = accounts::stored(app, known.site, &known.name).filter(|now| now.settings == known.settings);
    stored.ok_or_else(|| Failure::retry("the channel was changed meanwhile: try again"))
}

fn late() -> Failure {
    Failure::retry("OAuth: no access token was issued in time")
}
