//! Provides a mailbox's login, and keeps its OAuth tokens: the access token in this node's memory, and the refresh
//! token among the account's secrets in the meta group.
//! Invariant: a new refresh token replaces only the one that it was issued for. It is stored before its access token is
//! used, even if the caller stops waiting.
//!
//! A refresh token may work only once, so a node first takes a lease: it appends a line to the stored token. This also
//! shows that the meta group can store the next one. A refused token is deleted, and the mailbox waits for a sign-in.

use crate::accounts::{self, LiveAccount};
use actix_web::web::Data;
use channels::email::oauth::{self, Grant, Login, Provider, REFRESH_TOKEN, Tokens, request_tokens};
use channels::email::{MailServer, Mailbox};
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
/// The maximum number of retries when the meta group refuses to store a refresh token.
/// The secrets may have changed, or be too large.
const REFUSALS_MAX: u32 = 10;
/// A node takes over a lease that it has seen for this long. A token request times out earlier.
const LEASE: Duration = Duration::from_secs(20);
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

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
pub async fn authorize(app: &Data<App>, account: &Account, grant: Grant<'_>, by: Option<u64>) -> Result<(), Failure> {
    let tokens = request_tokens(&NodeHost(app.clone()), account, grant).await?;
    let token = tokens.refresh.ok_or_else(|| Failure::Setup("OAuth: the provider issued no refresh token".into()))?;
    let old = current(app, account).await?;
    let mut new = with_token(&old, &token);
    new.settings.authorized_ms = now_ms();
    new.settings.servers_saved_by = by;
    accounts::swap(app, &old, &new, true).await.map_err(|problem| Failure::retry(problem.detail))
}

/// [`oauth::retries_since_ms`] of the mailbox that signs in to send this account's replies, or 0.
pub fn retries_since_ms(app: &App, account: &Account) -> u64 {
    if account.platform.spec().name != "email" {
        return 0;
    }
    let sender = match MailServer::smtp(account) {
        Some(_) => accounts::find(app, account.site, &account.name),
        None => app.mailer.as_ref().and_then(|mailer| find_mailbox(app, mailer.oauth_mailbox()?)),
    };
    sender.map_or(0, |sender| oauth::retries_since_ms(&sender, now_ms()))
}

/// The login for the cluster's own SMTP server. `mailbox` is `SITE/NAME`.
pub(super) async fn cluster_login(app: &Data<App>, mailbox: &str, was_rejected: bool) -> Result<Login, Failure> {
    catch_up(app).await;
    let missing = || Failure::Setup(format!("--smtp-oauth-mailbox: {mailbox} is not an email channel with OAuth"));
    let account = find_mailbox(app, mailbox).ok_or_else(missing)?;
    if was_rejected {
        forget(&account);
    }
    login(app, &account).await?.ok_or_else(missing)
}

fn find_mailbox(app: &App, mailbox: &str) -> Option<Arc<LiveAccount>> {
    let (site, name) = mailbox.split_once('/')?;
    let site = app.cluster.with_meta(|state| state.site_by_name(site).map(|(id, _)| id))??;
    accounts::find(app, site, name).filter(|account| Provider::of(account).is_some())
}

async fn renew(app: &Data<App>, known: &Account) -> Result<Tokens, Failure> {
    let leased = Box::pin(take_lease(app, known)).await?;
    let used = token_of(&leased);
    let result = request_tokens(&NodeHost(app.clone()), &with_token(&leased, used), Grant::Stored).await;
    if !used.is_empty() {
        let next = match &result {
            Ok(tokens) => tokens.refresh.as_deref().unwrap_or(used),
            Err(Failure::Token(reason)) => {
                tracing::warn!(site = %known.site, channel = known.name, %reason, "a refresh token was refused");
                ""
            }
            Err(_) => used,
        };
        Box::pin(end_lease(app, &leased, next)).await?;
    }
    result.map_err(|failure| if let Failure::Token(reason) = failure { Failure::Setup(reason) } else { failure })
}

/// Returns the account as it is stored with this node's lease. Without a refresh token, no lease is needed.
async fn take_lease(app: &App, known: &Account) -> Result<Account, Failure> {
    let (mut seen, mut since) = (String::new(), Instant::now());
    loop {
        let old = current(app, known).await?;
        let (stored, token) = (old.get(REFRESH_TOKEN), token_of(&old));
        if token.is_empty() {
            return Ok(old);
        }
        if stored != seen {
            (seen, since) = (stored.to_owned(), Instant::now());
        }
        if stored == token || since.elapsed() >= LEASE {
            let new = with_token(&old, &format!("{token}\n{} {}", app.cluster.me, now_ms()));
            match accounts::swap(app, &old, &new, false).await {
                Ok(()) => return Ok(new),
                Err(problem) if problem.status == 422 && is_replaced(app, &old) => {}
                Err(problem) => return Err(Failure::retry(format!("OAuth: {}", problem.detail))),
            }
        }
        tokio::time::sleep(LEASE_CHECK_INTERVAL).await;
    }
}

/// Replaces the leased token with `next`, which deletes it if it is empty. Retries until the meta group answers.
async fn end_lease(app: &App, leased: &Account, next: &str) -> Result<(), Failure> {
    let used = token_of(leased);
    let is_new = !next.is_empty() && next != used;
    // A node that took over the lease has only the used token, and deletes it when it is refused.
    let is_outdated = |now: &Account| match token_of(now) {
        "" => is_new && now.settings == leased.settings,
        token if is_new => token == used,
        _ => now.get(REFRESH_TOKEN) == leased.get(REFRESH_TOKEN),
    };
    // The stored account can be older than the lease until this node has caught up.
    let (mut next_old, mut refusals) = (Some(leased.clone()), 0);
    while let Some(old) = next_old {
        match accounts::swap(app, &old, &with_token(&old, next), false).await {
            Ok(()) => break,
            Err(problem) if problem.status == 422 && refusals == REFUSALS_MAX => {
                return Err(Failure::Setup(format!("OAuth: the refresh token cannot be stored: {}", problem.detail)));
            }
            Err(problem) if problem.status == 422 => {
                refusals += 1;
                next_old = accounts::stored(app, leased.site, &leased.name).filter(is_outdated);
            }
            Err(_) => {
                tracing::warn!(site = %leased.site, channel = leased.name, "failed to store a refresh token: retrying");
                next_old = Some(old);
            }
        }
        tokio::time::sleep(STORE_PAUSE).await;
    }
    Ok(())
}

/// Whether the account's secrets are no longer the stored ones.
fn is_replaced(app: &App, old: &Account) -> bool {
    accounts::stored(app, old.site, &old.name).is_none_or(|now| now.secrets != old.secrets)
}

/// The refresh token without its lease.
fn token_of(account: &Account) -> &str {
    account.get(REFRESH_TOKEN).lines().next().unwrap_or_default()
}

fn with_token(account: &Account, token: &str) -> Account {
    let mut new = account.clone();
    new.secrets.insert(REFRESH_TOKEN.into(), token.to_owned());
    new.secrets.retain(|_, value| !value.is_empty());
    new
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
