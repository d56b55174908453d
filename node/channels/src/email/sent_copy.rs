//! Copies a reply to the mailbox's Sent folder, unless its server has done so.
//! Invariant: a copy never delays or fails the reply itself.

use super::imap::{ImapError, Inbox};
use super::{polling, printable, tokens};
use crate::accounts::{self, LiveAccount};
use crate::status;
use actix_web::web::Data;
use channels::Account;
use channels::email::oauth::{self, Provider};
use channels::email::{MailServer, Mailbox, own_id};
use lettre::Message;
use node_services::app::App;
use proto::ids::SiteId;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The SMTP servers that always keep a copy for the user who sends, although it may appear late.
const COPYING_SERVERS: [&str; 4] =
    ["smtp.gmail.com", "smtp.googlemail.com", "smtp.office365.com", "smtp-mail.outlook.com"];
/// The pause before each attempt. The first gives other servers time for their own copy.
const PAUSES: [Duration; 3] = [Duration::from_secs(5), Duration::from_secs(30), Duration::from_secs(120)];
/// How many of the newest emails in Sent are searched for the server's own copy.
const SEARCHED_MAX: u32 = 50;

/// Has a permit for each byte that the waiting copies of this node may use.
static ROOM: Semaphore = Semaphore::const_new(256 << 20);

pub(super) struct SentCopy {
    site: SiteId,
    account: String,
    raw: Vec<u8>,
    /// The server keeps a copy for the user who sends.
    is_copied: bool,
}

impl SentCopy {
    /// `None`: this mailbox needs no copy.
    pub fn of(account: &Account, message: &Message) -> Option<SentCopy> {
        let is_copied = MailServer::smtp(account).is_some_and(|server| COPYING_SERVERS.contains(&server.host.as_str()));
        let may_be_missing = !is_copied || Provider::of(account) == Some(Provider::Microsoft);
        (Mailbox::has_folders(account) && may_be_missing && MailServer::imap(account).is_some()).then(|| SentCopy {
            site: account.site,
            account: account.name.clone(),
            raw: message.formatted(),
            is_copied,
        })
    }

    /// Call this after the reply was sent. It works in the background, and shows a failure on the account's page.
    pub fn save(self, app: &Data<App>) {
        let task_app = app.clone();
        app.hub.spawn(async move {
            if let Err(reason) = Box::pin(self.append_with_retries(&task_app)).await
                && let Some(account) = accounts::find(&task_app, self.site, &self.account)
            {
                status::report_error(&task_app, &account, &format!("a reply was not copied to Sent: {reason}"));
            }
        });
    }

    async fn append_with_retries(&self, app: &Data<App>) -> Result<(), String> {
        let bytes = u32::try_from(self.raw.len()).unwrap_or(u32::MAX);
        let _room = ROOM.try_acquire_many(bytes).map_err(|_| "too many copies are waiting")?;
        let mut result = Ok(());
        for pause in PAUSES {
            tokio::time::sleep(pause).await;
            let Some(account) = accounts::find(app, self.site, &self.account) else { return Ok(()) };
            result = Box::pin(self.append(app, &account)).await;
            if result.is_ok() {
                break;
            }
        }
        result
    }

    async fn append(&self, app: &Data<App>, account: &LiveAccount) -> Result<(), String> {
        let Some(server) = MailServer::imap(account) else { return Ok(()) };
        if self.is_copied {
            let login = Box::pin(tokens::login(app, account)).await.map_err(|failure| failure.to_string())?;
            if !login.is_some_and(|login| oauth::is_sent_by_delegate(account, login)) {
                return Ok(());
            }
        }
        // Providers limit the connections of a mailbox.
        let _turn = account.polls.acquire().await;
        let mut inbox = Box::pin(polling::open(app, account, &server)).await?;
        let appended = Box::pin(self.append_if_missing(&mut inbox)).await;
        inbox.log_out().await;
        appended.map_err(|error| format!("IMAP: {}", printable(&error.to_string())))
    }

    /// The account's page shows if the mailbox has no Sent folder.
    async fn append_if_missing(&self, inbox: &mut Inbox) -> Result<(), ImapError> {
        let Some(sent) = inbox.folders().await?.sent else { return Ok(()) };
        inbox.select(&sent).await?;
        let uids: Vec<u32> = inbox.list_newest(SEARCHED_MAX).await?.into_keys().collect();
        let headers = inbox.headers(&uids).await?;
        let id = own_id(&self.raw);
        if id.is_some() && headers.iter().any(|header| own_id(&header.raw) == id) {
            return Ok(());
        }
        inbox.append(&self.raw).await
    }
}
