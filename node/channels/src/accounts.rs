//! Reads channel accounts from the meta group, and keeps this node's token and limits for each.
//! Invariant: an account whose settings or secrets change starts again without a token. A rotated refresh token
//! is not such a change.

use channels::email::oauth::REFRESH_TOKEN;
use channels::names::NameCache;
use channels::{Account, Client, Settings, TokenCache, platforms};
use lru::LruCache;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::smtp::Refusals;
use node_sockets::calls::meta::{catch_up, propose};
use parking_lot::Mutex;
use proto::ids::SiteId;
use proto::log::command::{MetaCommand, SecretBytes};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Instant;
use tokio::sync::Semaphore;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The maximum number of accounts in a cluster.
const ACCOUNTS_MAX: NonZeroUsize = NonZeroUsize::new(5_000).expect("not zero");
/// The maximum concurrent sends per account, so that a slow platform delays no other.
const CALLS_MAX: usize = 16;
/// The same for a mailbox, where each send is a connection. Source: Microsoft, "Message storage and concurrent
/// connection throttling for SMTP Authenticated Submission".
const CONNECTIONS_MAX: usize = 3;
/// The maximum concurrent uploads and downloads per account.
pub const TRANSFERS_MAX: u32 = 16;
/// The maximum number of verified callbacks being stored per account.
const CALLBACKS_MAX: usize = 1_024;
/// The maximum number of welcomes being sent per account.
const WELCOMES_MAX: usize = 256;

static ACCOUNTS: LazyLock<Mutex<LruCache<ConnectorKey, Arc<LiveAccount>>>> =
    LazyLock::new(|| Mutex::new(LruCache::sparse(ACCOUNTS_MAX)));

/// An account, with what this node keeps for it.
pub struct LiveAccount {
    account: Account,
    /// The hash of the stored settings and secrets when this was created.
    pub revision: u64,
    /// The same hash after the last rotation of the refresh token. [`stored`] has the new token.
    latest_revision: AtomicU64,
    /// A mailbox's OAuth access token, and until when it may be used.
    pub(super) access_token: Arc<tokio::sync::Mutex<Option<(String, Instant)>>>,
    pub(super) smtp: Mutex<SmtpState>,
    tokens: TokenCache,
    pub calls: Semaphore,
    /// Files have their own permits, so that slow ones delay no text.
    pub transfers: Semaphore,
    pub callbacks: Semaphore,
    pub welcomes: Semaphore,
    pub names: NameCache,
    /// One poll runs at a time.
    pub polls: Semaphore,
    /// One message at a time is added to the list of left-out ones.
    pub listing: Semaphore,
    pub refused: Mutex<RefusedCallbacks>,
    /// When this node last wrote each status item.
    pub reported: Mutex<BTreeMap<&'static str, Instant>>,
}

/// How a mailbox's SMTP server has refused this node lately.
#[derive(Default)]
pub(crate) struct SmtpState {
    pub refusals: Refusals,
    /// Why sending is paused.
    pub reason: String,
}

/// The authentic callbacks that this node has not accepted.
#[derive(Debug, Clone, Copy, Default)]
pub struct RefusedCallbacks {
    pub count: u64,
    /// The times of the first and the last one, in milliseconds since 1970.
    pub since_ms: u64,
    pub at_ms: u64,
    /// Whether a task is writing these numbers to the account's status.
    pub is_saving: bool,
}

impl Deref for LiveAccount {
    type Target = Account;
    fn deref(&self) -> &Account {
        &self.account
    }
}

impl LiveAccount {
    pub fn client<'a>(&'a self, host: &'a NodeHost) -> Client<'a> {
        Client::new(host, &self.account, &self.tokens)
    }

    fn new(account: Account, revision: u64) -> LiveAccount {
        let calls_max = if account.platform.spec().name == "email" { CONNECTIONS_MAX } else { CALLS_MAX };
        LiveAccount {
            account,
            revision,
            latest_revision: AtomicU64::new(revision),
            access_token: Arc::default(),
            smtp: Mutex::default(),
            tokens: TokenCache::default(),
            calls: Semaphore::new(calls_max),
            transfers: Semaphore::new(TRANSFERS_MAX as usize),
            callbacks: Semaphore::new(CALLBACKS_MAX),
            welcomes: Semaphore::new(WELCOMES_MAX),
            names: NameCache::default(),
            polls: Semaphore::new(1),
            listing: Semaphore::new(1),
            refused: Mutex::default(),
            reported: Mutex::default(),
        }
    }

    fn differs_only_in_refresh_token(&self, newer: &Account) -> bool {
        let is_kept = |(name, value): (&String, &String)| name == REFRESH_TOKEN || newer.get(name) == value.as_str();
        self.settings == newer.settings
            && self.secrets.keys().eq(newer.secrets.keys())
            && self.secrets.iter().all(is_kept)
    }
}

pub fn key_of(site: SiteId, name: &str) -> ConnectorKey {
    ConnectorKey { site, kind: ConnectorKind::Channel, name: name.to_owned() }
}

/// The account with exactly this name, whether it is on or off.
pub fn find(app: &App, site: SiteId, name: &str) -> Option<Arc<LiveAccount>> {
    let key = key_of(site, name);
    let Some((settings, secrets)) = read(app, &key) else {
        ACCOUNTS.lock().pop(&key);
        return None;
    };
    let (revision, mut all) = (xxh3_64_with_seed(&secrets, xxh3_64(settings.as_bytes())), ACCOUNTS.lock());
    if all.peek(&key).is_none_or(|known| known.latest_revision.load(Ordering::Relaxed) != revision) {
        let account = parse(&key, &settings, &secrets)?;
        if let Some(known) = all.peek(&key).filter(|known| known.differs_only_in_refresh_token(&account)) {
            known.latest_revision.store(revision, Ordering::Relaxed);
        } else {
            all.put(key.clone(), Arc::new(LiveAccount::new(account, revision)));
        }
    }
    all.get(&key).cloned()
}

/// Like [`find`], with the newest refresh token.
pub fn stored(app: &App, site: SiteId, name: &str) -> Option<Account> {
    let key = key_of(site, name);
    let (settings, secrets) = read(app, &key)?;
    parse(&key, &settings, &secrets)
}

/// Stores the secrets of `new`, and optionally its settings.
/// # Errors
/// 422: the stored secrets are no longer those of `old`.
pub async fn swap(app: &App, old: &Account, new: &Account, with_settings: bool) -> Result<(), Problem> {
    let settings = with_settings.then(|| new.settings.encode());
    let (key, old, secret) = (key_of(new.site, &new.name), encode_secrets(&old.secrets), encode_secrets(&new.secrets));
    let result = propose(app, MetaCommand::SwapConnector { key, old, new: secret, settings }).await;
    catch_up(app).await;
    result.map(drop)
}

/// Encodes the secrets of a channel or a plug-in. Without any, nothing is stored, so a restore does not ask for them.
pub fn encode_secrets(secrets: &BTreeMap<String, String>) -> SecretBytes {
    if secrets.is_empty() {
        return SecretBytes(Vec::new());
    }
    SecretBytes(serde_json::to_vec(secrets).expect("secrets are plain data"))
}

fn read(app: &App, key: &ConnectorKey) -> Option<(String, Vec<u8>)> {
    app.cluster.with_meta(|state| {
        let secrets = state.connector_secrets.get(key).map(|row| row.secret.0.clone()).unwrap_or_default();
        Some((state.connectors.get(key)?.settings.clone(), secrets))
    })?
}

/// `None`: this build does not know the platform.
fn parse(key: &ConnectorKey, settings: &str, secrets: &[u8]) -> Option<Account> {
    let settings = Settings::decode(settings)?;
    let (platform, secrets) = (platforms::by_name(&settings.platform)?, serde_json::from_slice(secrets));
    Some(Account { site: key.site, name: key.name.clone(), platform, settings, secrets: secrets.unwrap_or_default() })
}

/// A site's accounts, by name.
pub fn of_site(app: &App, site: SiteId) -> Vec<Arc<LiveAccount>> {
    let names: Option<Vec<String>> = app.cluster.with_meta(|state| {
        state.connectors_of(site, ConnectorKind::Channel).map(|(key, _)| key.name.clone()).collect()
    });
    names.into_iter().flatten().filter_map(|name| find(app, site, &name)).collect()
}

/// A site's email accounts that are on, by name.
pub fn mailboxes(app: &App, site: SiteId) -> Vec<Arc<LiveAccount>> {
    let mut accounts = of_site(app, site);
    accounts.retain(|account| account.platform.spec().name == "email" && account.settings.on);
    accounts
}

/// The accounts of all sites that are not closed.
pub fn keys(app: &App) -> Vec<ConnectorKey> {
    let keys = app.cluster.with_meta(|state| {
        let is_wanted = |key: &&ConnectorKey| key.kind == ConnectorKind::Channel && !state.is_closed(key.site);
        state.connectors.keys().filter(is_wanted).cloned().collect()
    });
    keys.unwrap_or_default()
}

/// Whether any site has an account.
pub fn any(app: &App) -> bool {
    app.cluster.with_meta(|state| state.connectors.keys().any(|key| key.kind == ConnectorKind::Channel)) == Some(true)
}
