//! Sends welcome messages in the background, so that a slow send never makes a platform retry its callback.
//! Invariant: an event that a platform repeats gets one welcome, unless the leader of its user's shard changes meanwhile.

use super::accounts::LiveAccount;
use super::{receive, status};
use actix_web::web::Data;
use channels::Failure;
use channels::welcome::{self, Welcome};
use cluster::shard::now_ms;
use lru::LruCache;
use node_base::peer_request::PeerRequest;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_sockets::calls::ask::{ask_within, leader_of};
use parking_lot::Mutex;
use proto::log::command::Target;
use serde::{Deserialize, Serialize};
use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// How many welcomes a node remembers. It needs only those of the last minute.
const CLAIMS_MAX: NonZeroUsize = NonZeroUsize::new(20_000).expect("it is not zero");
const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);

static CLAIMS: LazyLock<Mutex<LruCache<u64, ()>>> = LazyLock::new(|| Mutex::new(LruCache::sparse(CLAIMS_MAX)));

/// Requests the right to send a welcome. A repeated event can reach any node, so the leader of the user's shard decides.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClaimWelcomeRequest {
    key: u64,
}

impl PeerRequest for ClaimWelcomeRequest {
    const NAME: &str = "claim_welcome";
    type Response = bool;
}

impl ClaimWelcomeRequest {
    /// Whether this node sees the welcome for the first time.
    pub fn claim(&self) -> bool {
        CLAIMS.lock().put(self.key, ()).is_none()
    }
}

/// A welcome is tried once, because platforms accept it only for seconds.
pub(crate) fn send_all(app: &Data<App>, account: &Arc<LiveAccount>, welcomes: impl IntoIterator<Item = Welcome>) {
    for welcome in welcomes.into_iter().filter(|welcome| welcome.is_due(now_ms())) {
        app.hub.spawn(send(app.clone(), account.clone(), welcome));
    }
}

async fn send(app: Data<App>, account: Arc<LiveAccount>, welcome: Welcome) {
    let host = NodeHost(app.clone());
    let sent = match account.welcomes.try_acquire() {
        Ok(_permit) => match Box::pin(is_first(&app, &account, &welcome)).await {
            true => Box::pin(welcome::send(&host, &account.client(&host), &welcome)).await,
            false => Ok(false),
        },
        Err(_) => Err(Failure::retry("too many are being sent")),
    };
    match sent {
        Ok(true) => receive::count(&account, "out", "sent"),
        Ok(false) => {}
        Err(failure) => {
            receive::count(&account, "out", "failed");
            if welcome.is_account_problem(&failure) {
                status::report_error(&app, &account, &format!("a welcome was not sent: {failure}"));
            } else {
                tracing::info!(%failure, "the platform refused a welcome");
            }
        }
    }
}

/// If the leader does not answer, this node decides alone.
async fn is_first(app: &App, account: &LiveAccount, welcome: &Welcome) -> bool {
    let request = ClaimWelcomeRequest { key: welcome.key(account) };
    let shard = app.cluster.router.shard_of(Target::Session(welcome.session(account)));
    let Ok(leader) = leader_of(app, shard) else { return request.claim() };
    ask_within(app, leader, &request, CLAIM_TIMEOUT).await.unwrap_or_else(|_| request.claim())
}
