//! Runs the messaging channels on this node: receives callbacks, polls, and delivers the messages of the shards that it
//! leads.
//! Invariant: nothing here is authoritative. Accounts are in the meta group, cursors at the site's desk, and waiting
//! messages in their sessions.

pub mod accounts;
mod callback;
mod delivery;
pub mod email;
mod expiry;
mod inbound_slots;
pub mod mailer;
mod polling;
mod proposals;
mod receive;
pub mod refusals;
mod retries;
mod site;
pub mod status;
mod transfers;
pub mod welcome;

pub use callback::{configure, open_routes};
pub use receive::register_metrics;

use actix_web::web::Data;
use node_services::app::App;
use std::time::Duration;

/// Starts the background tasks, which run until the node stops. `day` is the length of a day.
pub fn start(app: &Data<App>, day: Duration) {
    email::provide_tokens(app);
    let weak = std::sync::Arc::downgrade(&app.clone().into_inner());
    app.hub.supervise("channels", weak.clone(), move |app| delivery::watch(app, day));
    app.hub.supervise("channel-expiry", weak.clone(), move |app| expiry::watch(app, day));
    app.hub.supervise("email", weak.clone(), mailer::watch);
    app.hub.supervise("channel-polling", weak, polling::watch);
}
