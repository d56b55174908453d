//! Chooses the SMTP server for a site's emails: the cluster's or, on a node without one, that of the site's mailbox.

use crate::accounts::{self, LiveAccount};
use crate::{email, status};
use actix_web::web::Data;
use channels::email::{MailServer, address};
use channels::{Account, Failure};
use lettre::{Address, Message};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::smtp::{Fault, Mailer, Origin, SendError};
use proto::ids::SiteId;
use std::sync::Arc;

pub enum Transport {
    Cluster(Arc<Mailer>),
    Mailbox { app: Data<App>, account: Arc<LiveAccount>, from: Address },
}

impl Transport {
    /// `None`: this node cannot send the site's emails.
    pub fn of_site(app: &Data<App>, site: SiteId) -> Option<Transport> {
        if let Some(mailer) = &app.mailer {
            return Some(Transport::Cluster(mailer.clone()));
        }
        let is_usable = |account: &Arc<LiveAccount>| account.settings.on && MailServer::smtp(account).is_some();
        let account = site_mailbox(app, site).filter(is_usable)?;
        Some(Transport::Mailbox { app: app.clone(), from: address(account.get("address"))?, account })
    }

    /// The address that emails come from.
    pub fn sender(&self) -> &Address {
        match self {
            Transport::Cluster(mailer) => mailer.from(),
            Transport::Mailbox { from, .. } => from,
        }
    }

    /// Counts one more email for the site in this hour. Returns false if the limit is reached.
    pub fn has_room(&self, site: SiteId) -> bool {
        match self {
            Transport::Cluster(mailer) => mailer.has_room(site),
            Transport::Mailbox { app, .. } => app.mailbox_limit.has_room(site),
        }
    }

    /// # Errors
    /// `SendError`.
    pub async fn send(self, message: Message, origin: Origin, is_trial: bool) -> Result<(), SendError> {
        match self {
            Transport::Cluster(mailer) => mailer.send(message, origin, is_trial).await,
            Transport::Mailbox { app, account, .. } => {
                // As with the mailer, a caller who stops waiting must not interrupt the email.
                let runtime = app.runtime.clone();
                let sent = runtime.spawn(Box::pin(send_through_mailbox(app, account, message))).await;
                sent.unwrap_or(Err(SendError { reason: "sending was interrupted".into(), fault: Fault::Transient }))
            }
        }
    }
}

/// The mailbox that the site has chosen for its emails, whether it is on or off.
pub fn site_mailbox(app: &App, site: SiteId) -> Option<Arc<LiveAccount>> {
    accounts::of_site(app, site).into_iter().find(|account| account.settings.sends_site_emails)
}

/// Chooses the mailbox with exactly this name, or none if it is empty.
/// # Errors
/// The meta group has no leader, or an account changed meanwhile.
pub async fn set_site_mailbox(app: &App, site: SiteId, name: &str) -> Result<(), Problem> {
    for account in accounts::of_site(app, site) {
        let is_chosen = account.name == name;
        let Some(old) = accounts::stored(app, site, &account.name) else { continue };
        if old.settings.sends_site_emails != is_chosen {
            let mut new = Account::clone(&old);
            new.settings.sends_site_emails = is_chosen;
            accounts::swap(app, &old, &new, true).await?;
        }
    }
    Ok(())
}

async fn send_through_mailbox(app: Data<App>, account: Arc<LiveAccount>, message: Message) -> Result<(), SendError> {
    let Err(failure) = Box::pin(email::send_site_email(&app, &account, &message)).await else { return Ok(()) };
    let reason = failure.to_string();
    if matches!(failure, Failure::Refused(..)) {
        return Err(SendError { reason, fault: Fault::Email });
    }
    status::report_error(&app, &account, &reason);
    Err(SendError { reason, fault: Fault::Transient })
}
