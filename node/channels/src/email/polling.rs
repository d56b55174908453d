//! Fetches a mailbox's new emails by IMAP.
//! Invariant: the cursor moves past an email only after the email is stored, recorded as skipped, or scheduled for a
//! retry.

use super::imap::{ImapError, Inbox, LISTED_MAX, MessageInfo};
use super::{printable, resolve, store, tokens};
use crate::accounts::LiveAccount;
use crate::inbound_slots::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
use crate::receive::record;
use crate::status::{self, Statuses};
use actix_web::web::Data;
use channels::email::{Incoming, MailServer, Mailbox};
use channels::inbound::Outcome;
use channels::{LeftOut, Reason};
use host::{Error, Host};
use node_base::clock::Clock;
use node_services::app::App;
use node_services::extensions::NodeHost;
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How far the first poll looks back if the account is older, in milliseconds.
const FIRST_POLL_MS: u64 = 86_400_000;
/// The maximum number of emails that wait for a retry, and the time between retries in milliseconds.
const RETRIES_MAX: usize = 100;
const RETRY_INTERVAL_MS: u64 = 600_000;
/// An email whose content the server does not return is retried until it is this old, in milliseconds.
const EMPTY_AGE_MS_MAX: u64 = 3_600_000;
const EMPTY_TEXT: &str = "the mail server lists it, but does not return its content";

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
    /// The first and last UID of the failed emails for which `retries` had no room. All emails between them are read
    /// again, and sessions drop those that they already have.
    backlog: Option<(u32, u32)>,
}

impl Cursor {
    fn defer(&mut self, uid: u32) {
        if self.retries.len() < RETRIES_MAX {
            self.retries.insert(uid);
        } else {
            self.backlog = Some(self.backlog.map_or((uid, uid), |(first, last)| (first.min(uid), last.max(uid))));
        }
    }

    /// Moves as much of the backlog as fits into the retries.
    fn refill(&mut self) {
        while self.retries.len() < RETRIES_MAX
            && let Some((first, last)) = self.backlog
        {
            self.retries.insert(first);
            self.backlog = (first < last).then(|| (first + 1, last));
        }
    }
}

/// Stores the emails after the account's cursor. `connection` is reused if it still works, and is `None` after an
/// error.
/// # Errors
/// The server or a shard is not available.
pub async fn poll(
    app: &Data<App>,
    account: &LiveAccount,
    connection: &mut Option<Inbox>,
    clock: Clock,
) -> Result<(), Error> {
    let Some(server) = MailServer::imap(account) else {
        // A refresh token expires if it is not used.
        let login = tokens::login(app, account).await;
        return login.map(drop).map_err(|failure| report(app, account, &failure.to_string()));
    };
    let (_turn, mut known) = (account.polls.acquire().await, connection.take());
    let stored: Option<Cursor> = Statuses::read(app, account.site).await?.get(&account.name, "cursor");
    // Servers close a connection after some time, or when its token expires.
    if let Some(inbox) = &mut known
        && inbox.examine().await.is_err()
    {
        known = None;
    }
    let inbox = match known {
        Some(inbox) => inbox,
        None => Box::pin(open(app, account, &server)).await.map_err(|reason| report(app, account, &reason))?,
    };
    let mut poll = Poll { app, account, inbox, clock };
    let inbox = format!("{} {} {}", server.host, Mailbox::user(account), poll.inbox.validity);
    let cursor = match stored {
        Some(cursor) if cursor.inbox == inbox => cursor,
        stored => poll.start(inbox, stored).await?,
    };
    Box::pin(poll.read_after(cursor)).await?;
    *connection = Some(poll.inbox);
    Ok(())
}

/// # Errors
/// The reason, for admins.
pub async fn open(app: &Data<App>, account: &LiveAccount, server: &MailServer) -> Result<Inbox, String> {
    let login = tokens::login(app, account).await.map_err(|failure| failure.to_string())?;
    let login = login.ok_or("IMAP: enter the password")?;
    let checked = resolve(app, account, server).await.map_err(|reason| format!("IMAP: {reason}"))?;
    Inbox::open(server, &checked, &login).await.map_err(|error| {
        if matches!(error, ImapError::Refused(_)) {
            tokens::forget(account);
        }
        format!("IMAP: {}", printable(&login.redact(&error.to_string())))
    })
}

enum Fetched {
    Content(Vec<u8>),
    Empty,
    TooLarge,
}

struct Poll<'a> {
    app: &'a Data<App>,
    account: &'a LiveAccount,
    inbox: Inbox,
    clock: Clock,
}

impl Poll<'_> {
    /// Puts the cursor after the last old email. Sessions drop any later emails that they already have.
    async fn start(&mut self, inbox: String, old: Option<Cursor>) -> Result<Cursor, Error> {
        let since_ms = self.account.settings.created_ms.max(self.clock.now_ms().saturating_sub(FIRST_POLL_MS));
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
        let is_due = self.clock.now_ms() >= cursor.retry_at_ms;
        if is_due {
            cursor.refill();
        }
        let due = if is_due { cursor.retries.clone() } else { BTreeSet::new() };
        let retries: String = due.iter().map(|uid| format!("{uid},")).collect();
        let fetch = format!("UID FETCH {retries}{}:*", cursor.uid.saturating_add(1));
        let mut listed = self.inbox.list(&fetch).await.map_err(|error| self.failed(&error))?;
        // A range that ends with `*` always includes the last email.
        listed.retain(|uid, _| *uid > cursor.uid || due.contains(uid));
        cursor.retries.retain(|uid| !due.contains(uid) || listed.contains_key(uid));
        if listed.is_empty() && !due.is_empty() {
            self.save(&cursor).await?;
        }
        for (uid, email) in listed {
            cursor.retries.remove(&uid);
            if let Err(error) = Box::pin(self.read(uid, email, due.contains(&uid))).await {
                if error.is_temporary() {
                    report(self.app, self.account, &format!("an email will be fetched again: {}", error.detail));
                    let is_full = cursor.retries.len() >= RETRIES_MAX && !self.app.cluster.has(Feature::ImapBacklog);
                    // Without a leader, the emails keep their order and wait.
                    if error.is_outage() || is_full {
                        return Err(error);
                    }
                    cursor.defer(uid);
                    // Otherwise a steady flood would postpone the next retry forever.
                    if is_due {
                        cursor.retry_at_ms = self.clock.now_ms() + RETRY_INTERVAL_MS;
                    }
                } else {
                    let id = format!("{} {uid}", cursor.inbox);
                    let left_out = Outcome::LeftOut(LeftOut::new(&id, Reason::Unreadable, error.detail));
                    Box::pin(record(self.app, self.account, left_out)).await?;
                }
            }
            let received_s = email.received_s.min((self.clock.now_ms() / 1_000) as i64);
            (cursor.uid, cursor.since_s) = (cursor.uid.max(uid), cursor.since_s.max(received_s));
            self.save(&cursor).await?;
        }
        Ok(())
    }

    async fn read(&mut self, uid: u32, info: MessageInfo, is_retry: bool) -> Result<(), Error> {
        let busy = || Error::new(503, "this node is receiving too many emails");
        let _slot = INBOUND_SLOTS.take(self.account.site).ok_or_else(busy)?;
        let received_ms = u64::try_from(info.received_s).unwrap_or(0).saturating_mul(1_000);
        let fetched = if info.bytes > INBOUND_BYTES_MAX { Fetched::TooLarge } else { self.fetch(uid, "").await? };
        let is_empty = matches!(fetched, Fetched::Empty);
        if is_empty {
            let listed = self.inbox.list(&format!("UID FETCH {uid}")).await.map_err(|error| self.failed(&error))?;
            if !listed.contains_key(&uid) {
                // Someone has deleted or moved it.
                return Ok(());
            }
            if !is_retry || self.clock.now_ms().saturating_sub(received_ms) < EMPTY_AGE_MS_MAX {
                return Err(Error::new(500, EMPTY_TEXT));
            }
        }
        let size_limit = matches!(fetched, Fetched::TooLarge).then_some(INBOUND_BYTES_MAX);
        let raw = match fetched {
            Fetched::Content(raw) => raw,
            Fetched::Empty | Fetched::TooLarge => match self.fetch(uid, "HEADER").await? {
                Fetched::Content(header) => header,
                // The Filtered list gets only the reason.
                _ => format!("Message-ID: <{uid}.{}@imap.invalid>\r\n\r\n", info.received_s).into_bytes(),
            },
        };
        let read = move || Incoming::read_leniently(raw.into(), size_limit);
        let mut email = NodeHost(self.app.clone()).parse(read).await??;
        email.received_ms = received_ms;
        if is_empty {
            email.mark_missing(EMPTY_TEXT.to_owned());
        }
        store(self.app, self.account, email).await.map(drop)
    }

    async fn fetch(&mut self, uid: u32, section: &str) -> Result<Fetched, Error> {
        // Some servers only estimate the size.
        match self.inbox.fetch(uid, section, INBOUND_BYTES_MAX * 3 / 2).await {
            Ok(raw) => Ok(raw.map_or(Fetched::Empty, Fetched::Content)),
            Err(ImapError::TooLarge) => Box::pin(self.reconnect()).await.map(|()| Fetched::TooLarge),
            Err(error @ ImapError::Refused(_)) => Err(Error::new(500, describe(&error))),
            Err(error) => Err(self.failed(&error)),
        }
    }

    /// Replaces a connection whose response was not read to its end.
    async fn reconnect(&mut self) -> Result<(), Error> {
        let (app, account) = (self.app, self.account);
        let server = MailServer::imap(account).ok_or_else(|| report(app, account, "IMAP: enter the server"))?;
        let inbox = open(app, account, &server).await.map_err(|reason| report(app, account, &reason))?;
        if inbox.validity != self.inbox.validity {
            return Err(report(app, account, "IMAP: the server has renumbered its emails"));
        }
        self.inbox = inbox;
        Ok(())
    }

    fn save(&self, cursor: &Cursor) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        let (app, account, cursor) = (self.app.clone(), channels::Account::clone(self.account), cursor.clone());
        async move { Ok(status::put(&app, &account, "cursor", Some(&cursor)).await?) }
    }

    fn failed(&self, error: &ImapError) -> Error {
        report(self.app, self.account, &describe(error))
    }
}

fn describe(error: &ImapError) -> String {
    format!("IMAP: {}", printable(&error.to_string()))
}

fn report(app: &Data<App>, account: &LiveAccount, detail: &str) -> Error {
    status::report_error(app, account, detail);
    Error::new(503, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_deferred_email_of_a_flood_is_retried() {
        let (mut cursor, mut retried) = (Cursor::default(), Vec::new());
        for uid in 1..=250 {
            cursor.defer(uid);
        }
        for _ in 0..3 {
            cursor.refill();
            assert!(cursor.retries.len() <= RETRIES_MAX);
            retried.extend(std::mem::take(&mut cursor.retries));
        }
        assert_eq!((retried, cursor.backlog), ((1..=250).collect::<Vec<u32>>(), None));
    }
}
