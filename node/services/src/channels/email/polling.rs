//! Fetches a mailbox's new emails by IMAP.
//! Invariant: the cursor passes an email only after it is acknowledged, or listed as left out or for a retry.

use super::imap::{ImapError, Inbox, LISTED_MAX, MessageInfo};
use super::{resolve, store, without_password};
use crate::app::App;
use crate::channels::accounts::LiveAccount;
use crate::channels::receive::record;
use crate::channels::status::{self, Statuses};
use crate::email::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
use crate::extensions::NodeHost;
use actix_web::web::Data;
use channels::LeftOut;
use channels::email::{Incoming, MailServer, Mailbox};
use channels::inbound::Outcome;
use cluster::shard::now_ms;
use host::{Error, Host};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How far the first poll looks back if the account is older, in milliseconds.
const FIRST_POLL_MS: u64 = 86_400_000;
/// The maximum number of emails that wait for a retry, and the time between retries in milliseconds.
const RETRIES_MAX: usize = 100;
const RETRY_INTERVAL_MS: u64 = 600_000;

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Cursor {
    /// The server, the user and the `UIDVALIDITY` to which the UIDs belong.
    inbox: String,
    uid: u32,
    /// Emails that arrived before this time, in seconds since 1970, are old. It restores the position when the UIDs
    /// change.
    since_s: i64,
    /// The emails that failed individually, for example because of the sender's rate limit.
    retries: BTreeSet<u32>,
    retry_at_ms: u64,
}

/// Stores the emails after the account's cursor. Does nothing if the account has no IMAP server.
/// # Errors
/// The server or a shard is not available.
pub async fn poll(app: &Data<App>, account: &LiveAccount) -> Result<(), Error> {
    let Some(server) = MailServer::imap(account) else { return Ok(()) };
    let _turn = account.polls.acquire().await;
    let stored: Option<Cursor> = Statuses::read(app, account.site).await?.get(&account.name, "cursor");
    let mut poll = Poll {
        app,
        account,
        inbox: open(app, account, &server).await.map_err(|reason| report(app, account, &reason))?,
    };
    let user = Mailbox::login(account).map_or("", |(user, _)| user);
    let inbox = format!("{} {user} {}", server.host, poll.inbox.validity);
    let cursor = match stored {
        Some(cursor) if cursor.inbox == inbox => cursor,
        stored => poll.start(inbox, stored).await?,
    };
    Box::pin(poll.read_after(cursor)).await?;
    poll.inbox.log_out().await;
    Ok(())
}

/// # Errors
/// The reason, for admins.
pub async fn open(app: &App, account: &LiveAccount, server: &MailServer) -> Result<Inbox, String> {
    let login = Mailbox::login(account).ok_or("IMAP: enter the password")?;
    let checked = resolve(app, account, server).await.map_err(|reason| format!("IMAP: {reason}"))?;
    Inbox::open(server, &checked, login).await.map_err(|error| describe(account, &error))
}

struct Poll<'a> {
    app: &'a Data<App>,
    account: &'a LiveAccount,
    inbox: Inbox,
}

impl Poll<'_> {
    /// Puts the cursor after the last old email. Sessions drop any later emails that they already have.
    async fn start(&mut self, inbox: String, old: Option<Cursor>) -> Result<Cursor, Error> {
        let since_ms = self.account.settings.created_ms.max(now_ms().saturating_sub(FIRST_POLL_MS));
        let since_s = old.map_or((since_ms / 1_000) as i64, |old| old.since_s);
        let first = self.inbox.count.saturating_sub(LISTED_MAX as u32) + 1;
        let newest = self.inbox.list(&format!("FETCH {first}:*")).await.map_err(|error| self.failed(&error))?;
        let last_old = newest.iter().rfind(|(_, email)| email.received_s < since_s).map(|(uid, _)| *uid);
        let uid = last_old.or(newest.keys().next().map(|uid| uid.saturating_sub(1))).unwrap_or(0);
        let cursor = Cursor { inbox, uid, since_s, ..Cursor::default() };
        self.save(&cursor).await?;
        Ok(cursor)
    }

    async fn read_after(&mut self, mut cursor: Cursor) -> Result<(), Error> {
        let due = if now_ms() >= cursor.retry_at_ms { cursor.retries.clone() } else { BTreeSet::new() };
        let retries: String = due.iter().map(|uid| format!("{uid},")).collect();
        let fetch = format!("UID FETCH {retries}{}:*", cursor.uid.saturating_add(1));
        let mut listed = self.inbox.list(&fetch).await.map_err(|error| self.failed(&error))?;
        // A range that ends with `*` always includes the last email.
        listed.retain(|uid, _| *uid > cursor.uid || due.contains(uid));
        cursor.retries.retain(|uid| !due.contains(uid) || listed.contains_key(uid));
        for (uid, email) in listed {
            cursor.retries.remove(&uid);
            if let Err(error) = Box::pin(self.read(uid, email)).await {
                if error.is_temporary() {
                    report(self.app, self.account, &format!("an email will be fetched again: {}", error.detail));
                    // Without a leader, the emails keep their order and wait.
                    if error.is_outage() || cursor.retries.len() >= RETRIES_MAX {
                        return Err(error);
                    }
                    cursor.retries.insert(uid);
                    cursor.retry_at_ms = now_ms() + RETRY_INTERVAL_MS;
                } else {
                    let left_out = Outcome::LeftOut(LeftOut::without_sender(error.detail));
                    Box::pin(record(self.app, self.account, left_out)).await?;
                }
            }
            let received_s = email.received_s.min((now_ms() / 1_000) as i64);
            (cursor.uid, cursor.since_s) = (cursor.uid.max(uid), cursor.since_s.max(received_s));
            self.save(&cursor).await?;
        }
        Ok(())
    }

    async fn read(&mut self, uid: u32, MessageInfo { bytes, received_s }: MessageInfo) -> Result<(), Error> {
        let busy = || Error::new(503, "this node is receiving too many emails");
        let (_slot, is_too_large) =
            (INBOUND_SLOTS.take(self.account.site).ok_or_else(busy)?, bytes > INBOUND_BYTES_MAX);
        // Some servers only estimate the size.
        let raw = match self.inbox.fetch(uid, if is_too_large { "HEADER" } else { "" }, INBOUND_BYTES_MAX * 3 / 2).await
        {
            Ok(Some(raw)) => raw,
            Ok(None) => return Ok(()),
            Err(error @ ImapError::Refused(_)) => return Err(Error::new(500, describe(self.account, &error))),
            Err(error) => return Err(self.failed(&error)),
        };
        let mut email = NodeHost(self.app.clone()).parse(move || Incoming::read(raw.into())).await??;
        email.skip_reason = is_too_large.then(|| format!("it is larger than {} MiB", INBOUND_BYTES_MAX >> 20));
        email.received_ms = u64::try_from(received_s).unwrap_or(0).saturating_mul(1_000);
        store(self.app, self.account, email).await.map(drop)
    }

    fn save(&self, cursor: &Cursor) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        let (app, account, cursor) = (self.app.clone(), channels::Account::clone(self.account), cursor.clone());
        async move { Ok(status::put(&app, &account, "cursor", Some(&cursor)).await?) }
    }

    fn failed(&self, error: &ImapError) -> Error {
        report(self.app, self.account, &describe(self.account, error))
    }
}

fn describe(account: &LiveAccount, error: &ImapError) -> String {
    format!("IMAP: {}", without_password(account, &error.to_string()))
}

fn report(app: &Data<App>, account: &LiveAccount, detail: &str) -> Error {
    status::report_error(app, account, detail);
    Error::new(503, detail)
}
