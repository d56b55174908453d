//! Chooses the SMTP server for a site's emails: that of its default mailbox, or else the built-in account.

use super::peers;
use crate::accounts::{self, LiveAccount};
use crate::site::site_email_settings;
pub use crate::site::site_mailbox;
use crate::{email, status};
use actix_web::web::Data;
use channels::email::{MailServer, address};
use channels::{Account, Failure};
use lettre::{Address, Message};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::smtp::{Fault, Mailer, Origin, SendError};
use proto::ids::SiteId;
use proto::version::Feature;
use std::sync::Arc;
use std::time::Duration;

pub enum Transport {
    Cluster(Arc<Mailer>),
    Mailbox { app: Data<App>, account: Arc<LiveAccount>, from: Address },
}

/// Where the answers to a chat's emails go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplyRoute {
    /// `Reply-To` is this mailbox, which recognizes an answer by the Message-ID that it cites.
    Mailbox(Address),
    /// `Reply-To` is the signed form of this address.
    Signed(Address),
    None,
}

impl Transport {
    /// `None`: this node cannot send the site's emails.
    pub fn of_site(app: &Data<App>, site: SiteId) -> Option<Transport> {
        match site_mailbox(app, site) {
            Some(account) => Transport::of_mailbox(app, account),
            None => Transport::built_in(app),
        }
    }

    /// The mailbox must have an SMTP server.
    pub fn of_mailbox(app: &Data<App>, account: Arc<LiveAccount>) -> Option<Transport> {
        Some(Transport::Mailbox { app: app.clone(), from: address(account.get("address"))?, account })
    }

    /// The account of `--smtp-url`.
    pub fn built_in(app: &App) -> Option<Transport> {
        app.mailer.clone().map(Transport::Cluster)
    }

    /// Whether [`Transport::of_site`] finds one.
    pub fn exists(app: &App, site: SiteId) -> bool {
        app.mailer.is_some() || site_mailbox(app, site).is_some()
    }

    /// Whether the site has an account that this node cannot use now: a mailbox that is off, or the built-in account
    /// of another node.
    pub(super) async fn may_return(app: &App, site: SiteId) -> bool {
        let has_mailbox = accounts::of_site(app, site).iter().any(|account| MailServer::smtp(account).is_some());
        has_mailbox || peers::may_have_built_in(&app.cluster).await
    }

    pub fn reply_route(app: &App, site: SiteId) -> ReplyRoute {
        // Earlier versions do not sign Message-IDs.
        let route_to = |account: Arc<LiveAccount>| {
            address(account.get("address")).filter(|_| app.cluster.has(Feature::Outbox)).map(ReplyRoute::Mailbox)
        };
        let signed = || {
            let (name, _) = site_email_settings(app, site).ok()?;
            app.mailer.as_ref()?.replies_to(&name).cloned().map(ReplyRoute::Signed)
        };
        let first = || accounts::mailboxes(app, site).into_iter().min_by_key(|account| account.settings.created_ms);
        let route = site_mailbox(app, site).and_then(route_to).or_else(signed);
        route.or_else(|| first().and_then(route_to)).unwrap_or(ReplyRoute::None)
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

    /// Waits at most `limit` for the server. The email is not canceled then, but its mailbox shows the failure at once.
    /// # Errors
    /// Why the email was not sent in time.
    pub async fn send_within(self, message: Message, origin: Origin, limit: Duration) -> Result<(), String> {
        let mailbox = match &self {
            Transport::Cluster(_) => None,
            Transport::Mailbox { app, account, .. } => Some((app.clone(), account.clone())),
        };
        if let Ok(sent) = tokio::time::timeout(limit, Box::pin(self.send(message, origin, false))).await {
            return sent.map_err(|error| error.reason);
        }
        let reason = format!("SMTP: the server did not accept an email within {} seconds", limit.as_secs());
        if let Some((app, account)) = mailbox {
            status::report_error(&app, &account, &reason);
        }
        Err(format!("{reason}; it may still be delivered"))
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

/// Chooses the mailbox with exactly this name, or the first one if it is empty.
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
