//! Emails an agent when the way in which they sign in changes.
//! Invariant: the email goes to the address that the account had before the change.

use super::password_links::addresses::AddressBook;
use actix_web::web::Data;
use lettre::Address;
use node_base::http::problem::Problem;
use node_channels::mailer::{ChangeEmail, Changed, Transport, address, site_email_settings};
use node_services::app::App;
use node_services::auth::sign_in_store::is_linked;
use node_services::smtp::Origin;
use node_sockets::calls::meta::read_meta;
use proto::ids::{AgentId, SiteId};
use std::sync::Weak;

/// An email about a change to an account. Prepare it before the change, and send it afterward. It has no recipient if
/// the account has no address or has not been set up yet, or if the site sends no email.
pub struct ChangeNotice {
    agent: AgentId,
    recipient: Result<Option<Recipient>, Problem>,
}

struct Recipient {
    site: SiteId,
    username: String,
    to: Address,
}

impl ChangeNotice {
    pub async fn prepare(app: &App, agent: AgentId) -> ChangeNotice {
        ChangeNotice { agent, recipient: Box::pin(recipient(app, agent)).await }
    }

    /// Sends the email in the background. A failure is logged, and does not undo the change.
    pub fn send(self, app: &App, changed: Changed) {
        let agent = self.agent;
        let warn = move |reason: &str| tracing::warn!(%agent, reason, "failed to email a notice of an account change");
        let Recipient { site, username, to } = match self.recipient {
            Ok(Some(recipient)) => recipient,
            Ok(None) => return,
            Err(problem) => return warn(&problem.detail),
        };
        let shared = app.this.get().and_then(Weak::upgrade).map(Data::<App>::from);
        let Some(transport) = shared.and_then(|app| Transport::of_site(&app, site)) else { return };
        if !transport.has_room(site) {
            return warn("the site has reached its hourly email limit");
        }
        let message = site_email_settings(app, site).map_err(|problem| problem.detail).and_then(|(site, rules)| {
            ChangeEmail { changed, to, site: &site, username: &username }.write(transport.sender(), &rules)
        });
        app.hub.spawn(async move {
            let sent = match message {
                Ok(message) => {
                    transport.send(message, Origin { site, email: None }, false).await.map_err(|error| error.reason)
                }
                Err(reason) => Err(reason),
            };
            if let Err(reason) = sent {
                warn(&reason);
            }
        });
    }
}

async fn recipient(app: &App, agent: AgentId) -> Result<Option<Recipient>, Problem> {
    let account = read_meta(app, |state| {
        let row = state.agents.get(&agent)?;
        (!row.password.is_empty() || is_linked(state, row.site, agent)).then(|| (row.site, row.name.clone()))
    })?;
    let Some((site, username)) = account else { return Ok(None) };
    if !Transport::exists(app, site) {
        return Ok(None);
    }
    let stored = AddressBook::read(app, site).await?.addresses.remove(&agent);
    Ok(stored.and_then(|stored| address(&stored.email)).map(|to| Recipient { site, username, to }))
}
