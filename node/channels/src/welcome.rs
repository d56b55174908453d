//! Sends welcome messages in the background, so that a slow send never makes a platform retry its callback.

use super::accounts::LiveAccount;
use super::{receive, status};
use actix_web::web::Data;
use channels::Failure;
use channels::welcome::{self, Welcome};
use cluster::shard::now_ms;
use node_services::app::App;
use node_services::extensions::NodeHost;
use std::sync::Arc;

/// A welcome is tried once, because platforms accept it only for seconds.
pub fn send_all(app: &Data<App>, account: &Arc<LiveAccount>, welcomes: impl IntoIterator<Item = Welcome>) {
    for welcome in welcomes.into_iter().filter(|welcome| welcome.is_due(now_ms())) {
        app.hub.spawn(send(app.clone(), account.clone(), welcome));
    }
}

async fn send(app: Data<App>, account: Arc<LiveAccount>, welcome: Welcome) {
    let host = NodeHost(app.clone());
    let sent = match account.welcomes.try_acquire() {
        Ok(_permit) => Box::pin(welcome::send(&host, &account.client(&host), &welcome)).await,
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
