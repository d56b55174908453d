//! Fetches the new emails of a mailbox's folders by IMAP.
//! Invariant: a cursor moves past an email only after the email is stored, recorded as skipped, or scheduled for a
//! retry.

pub mod backlog;

use super::imap::{Folders, INBOX, ImapError, Inbox, LISTED_MAX, MessageInfo};
use super::{printable, resolve, store, tokens};
use crate::accounts::{self, LiveAccount};
use crate::inbound_slots::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
use crate::receive::record;
use crate::status::{self, Statuses};
use actix_web::web::Data;
use channels::email::backlog::OldEmail;
use channels::email::{Arrival, Incoming, MailServer, Mailbox, accept_sent};
use channels::inbound::Outcome;
use channels::{Account, LeftOut, Reason};
use host::{Error, Host};
use node_base::clock::Clock;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use utoipa::ToSchema;

/// How far a mailbox that is in use looks back in a folder that it has not read before, in milliseconds. Older emails
/// that a first poll finds get no automatic answer.
const RECENT_MS: u64 = 86_400_000;
/// How many emails a first poll searches for the oldest new one.
const FIRST_POLL_EMAILS_MAX: usize = 100_000;
/// The maximum number of emails that wait for a retry, and the time between retries in milliseconds.
const RETRIES_MAX: usize = 100;
const RETRY_INTERVAL_MS: u64 = 600_000;
/// An email whose content the server does not return is retried until it is this old, in milliseconds.
const EMPTY_AGE_MS_MAX: u64 = 3_600_000;
const EMPTY_TEXT: &str = "the mail server lists it, but does not return its content";
const RENUMBERED_TEXT: &str = "IMAP: the server has renumbered its emails";
/// How long a mail program may take to copy an email to Sent, in milliseconds. Its bounce waits that long.
const SENT_COPY_MS_MAX: u64 = 60_000;
/// The status of an email that the next poll reads again, although nothing has failed.
const TOO_EARLY: u16 = 425;
/// How many emails one poll reads from Junk, so that a flood of spam does not delay the inbox.
const JUNK_PER_POLL_MAX: usize = 50;

/// An open connection, with what was read through it.
pub struct Connection {
    inbox: Inbox,
    folders: Folders,
    plan: Option<backlog::Plan>,
}

impl Connection {
    pub fn new(inbox: Inbox) -> Connection {
        Connection { inbox, folders: Folders::default(), plan: None }
    }

    /// See [`Inbox::wait_for_email`].
    pub async fn wait_for_email(self, interval: Duration) -> Option<Connection> {
        let Connection { inbox, folders, plan } = self;
        Some(Connection { inbox: inbox.wait_for_email(interval).await?, folders, plan })
    }
}

/// Which of its special folders a mailbox has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MailboxFolders {
    sent: bool,
    junk: bool,
}

/// The account's status item `cursor`. One that was stored before version 6 has only the fields of the inbox's cursor.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct State {
    #[serde(flatten)]
    main: Cursor,
    #[serde(skip_serializing_if = "Option::is_none")]
    sent: Option<Cursor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    junk: Option<Cursor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    found: Option<MailboxFolders>,
    #[serde(skip_serializing_if = "Option::is_none")]
    import: Option<backlog::Progress>,
    /// Emails that arrived before this time, in seconds since 1970, had waited over a day for the first poll.
    #[serde(skip_serializing_if = "Option::is_none")]
    late_before_s: Option<i64>,
}

impl State {
    fn read(statuses: &Statuses, account: &Account) -> State {
        statuses.get(&account.name, "cursor").unwrap_or_default()
    }

    fn cursor(&mut self, kind: Kind) -> &mut Cursor {
        match kind {
            Kind::Inbox => &mut self.main,
            Kind::Sent => self.sent.get_or_insert_default(),
            Kind::Junk => self.junk.get_or_insert_default(),
        }
    }

    /// Drops the cursors of the folders that the mailbox does not read, so that what arrives there meanwhile never
    /// appears. A mailbox that reads only Junk starts there now.
    fn follow_setting(&mut self, account: &Account, now_ms: u64) {
        if Mailbox::has_folders(account) {
            return;
        }
        self.found = None;
        self.sent = None;
        if Mailbox::reads_junk(account) {
            self.junk.get_or_insert_with(|| Cursor { since_s: seconds(now_ms), ..Cursor::default() });
        } else {
            self.junk = None;
        }
    }

    /// The time from which a folder without a valid cursor is read, in seconds since 1970.
    fn start_s(&mut self, kind: Kind, created_ms: u64, now_ms: u64) -> i64 {
        let recent_ms = now_ms.saturating_sub(RECENT_MS);
        let is_first_poll = self.main.inbox.is_empty();
        let cursor = self.cursor(kind);
        if !cursor.inbox.is_empty() || cursor.since_s > 0 {
            return cursor.since_s;
        }
        if !is_first_poll {
            return seconds(created_ms.max(recent_ms));
        }
        self.late_before_s = (created_ms < recent_ms).then(|| seconds(recent_ms));
        seconds(created_ms)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Inbox,
    Sent,
    Junk,
}

#[derive(Debug, Clone)]
struct Folder {
    kind: Kind,
    name: String,
    validity: u32,
    /// Whether it is read for an import of earlier emails.
    is_backlog: bool,
}

/// Emails by UID.
type Listed = BTreeMap<u32, MessageInfo>;

/// The emails of one folder that a poll has still to read.
struct Pending {
    folder: Folder,
    listed: Listed,
    /// Those that have failed before. `None`: no retry is due.
    due: Option<BTreeSet<u32>>,
    /// Whether the folder may have more.
    is_partial: bool,
}

impl Pending {
    /// When the next email arrived, in seconds since 1970.
    fn next_s(&self) -> Option<i64> {
        self.listed.first_key_value().map(|(_, email)| email.received_s)
    }
}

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
    /// A cursor after the last old email of `newest`, which is the end of the folder. `new` has all emails since
    /// `since_s`.
    fn at_start(inbox: String, since_s: i64, newest: &Listed, new: &Listed) -> Cursor {
        let last_old = newest.iter().rfind(|(_, email)| email.received_s < since_s).map(|(uid, _)| *uid);
        let uid = last_old.or(new.keys().next().map(|uid| uid.saturating_sub(1))).unwrap_or(0);
        let mut cursor = Cursor { inbox, uid, since_s, ..Cursor::default() };
        // An old email that was moved here comes after new ones.
        for (passed, _) in new.range(..uid) {
            cursor.defer(*passed);
        }
        cursor
    }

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

/// `None` until a poll has looked for the folders, and if the mailbox does not read them.
pub fn found_folders(statuses: &Statuses, account: &Account) -> Option<MailboxFolders> {
    State::read(statuses, account).found.filter(|_| Mailbox::has_folders(account))
}

/// A first poll reads from `created_ms`. This moves that time forward if a mailbox that was in use gets another address
/// or its first IMAP server, because the team has already handled the earlier emails there.
/// # Errors
/// The site's desk has no leader.
pub async fn limit_first_poll(app: &App, old: &Account, new: &mut Account) -> Result<(), Problem> {
    let gains_imap = MailServer::imap(old).is_none() && MailServer::imap(new).is_some();
    if !gains_imap && old.get("address") == new.get("address") {
        return Ok(());
    }
    let statuses = Statuses::read(app, old.site).await?;
    if statuses.get::<u64>(&old.name, "received").is_some() || !State::read(&statuses, old).main.inbox.is_empty() {
        new.settings.created_ms = old.settings.created_ms.max(cluster::shard::now_ms().saturating_sub(RECENT_MS));
    }
    Ok(())
}

/// Stores the emails after the account's cursor. `connection` is reused if it still works, and is `None` after an
/// error.
/// # Errors
/// The server or a shard is not available.
pub async fn poll(
    app: &Data<App>,
    account: &LiveAccount,
    connection: &mut Option<Connection>,
    clock: Clock,
) -> Result<(), Error> {
    let Some(server) = MailServer::imap(account) else {
        // A refresh token expires if it is not used.
        let login = tokens::login(app, account).await;
        return login.map(drop).map_err(|failure| report(app, account, &failure.to_string()));
    };
    let (_turn, mut known) = (account.polls.acquire().await, connection.take());
    let state = State::read(&Statuses::read(app, account.site).await?, account);
    // Servers close a connection after some time, or when its token expires.
    if let Some(Connection { inbox, .. }) = &mut known
        && inbox.examine().await.is_err()
    {
        known = None;
    }
    let Connection { inbox, mut folders, mut plan } = match known {
        Some(known) => known,
        None => {
            let opened = Box::pin(open(app, account, &server)).await;
            Connection::new(opened.map_err(|reason| report(app, account, &reason))?)
        }
    };
    let login = format!("{} {}", server.host, Mailbox::user(account));
    let mut poll = Poll { app, account, inbox, clock, login, state, has_more: false };
    Box::pin(poll.find_folders(&mut folders)).await?;
    Box::pin(poll.read_new(&mut folders)).await?;
    Box::pin(poll.import_backlog(&mut plan)).await?;
    poll.select(INBOX).await?;
    poll.inbox.has_news |= poll.has_more;
    poll.inbox.has_other_folders = folders != Folders::default();
    *connection = Some(Connection { inbox: poll.inbox, folders, plan });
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
    /// The server and the user.
    login: String,
    state: State,
    /// Whether the next poll must follow at once.
    has_more: bool,
}

impl Poll<'_> {
    /// Many servers create a folder only when it is first needed.
    async fn find_folders(&mut self, folders: &mut Folders) -> Result<(), Error> {
        let reads_sent = Mailbox::has_folders(self.account);
        if (reads_sent && folders.sent.is_none()) || (Mailbox::reads_junk(self.account) && folders.junk.is_none()) {
            match self.inbox.folders().await {
                Ok(listed) => *folders = Folders { sent: listed.sent.filter(|_| reads_sent), junk: listed.junk },
                // The inbox can still be read.
                Err(error @ ImapError::Refused(_)) => status::report_error(self.app, self.account, &describe(&error)),
                Err(error) => return Err(self.failed(&error)),
            }
        }
        let before = self.state.clone();
        self.state.found = Some(MailboxFolders { sent: folders.sent.is_some(), junk: folders.junk.is_some() });
        self.state.follow_setting(self.account, self.clock.now_ms());
        if self.state != before {
            self.save().await?;
        }
        Ok(())
    }

    /// Reads the inbox and Sent in the order of their times, and then Junk.
    async fn read_new(&mut self, folders: &mut Folders) -> Result<(), Error> {
        let junk = Box::pin(self.list_other(Kind::Junk, &mut folders.junk)).await?;
        // The inbox is listed last, so that it has the question of every listed answer.
        let mut sent = Box::pin(self.list_other(Kind::Sent, &mut folders.sent)).await?;
        self.select(INBOX).await?;
        let mut inbox = Box::pin(self.list_new(Kind::Inbox)).await?;
        loop {
            let inbox_s = inbox.next_s();
            let is_next = |sent_s: i64| inbox_s.is_none_or(|inbox_s| sent_s < inbox_s);
            let next = match &mut sent {
                Some(sent) if sent.next_s().is_some_and(is_next) => sent,
                _ if inbox_s.is_some() => &mut inbox,
                _ => break,
            };
            Box::pin(self.read_next(next)).await?;
            if next.is_partial && next.listed.is_empty() {
                self.has_more = true;
                return Ok(());
            }
        }
        if let Some(mut junk) = junk {
            for _ in 0..junk.listed.len().min(JUNK_PER_POLL_MAX) {
                Box::pin(self.read_next(&mut junk)).await?;
            }
        }
        Ok(())
    }

    /// A folder that cannot be opened does not stop the inbox. Its name is forgotten, so the next poll looks for it.
    async fn list_other(&mut self, kind: Kind, name: &mut Option<String>) -> Result<Option<Pending>, Error> {
        let Some(known) = name.clone() else { return Ok(None) };
        match self.inbox.select(&known).await {
            Ok(()) => self.list_new(kind).await.map(Some),
            Err(ImapError::Refused(reason)) => {
                report(
                    self.app,
                    self.account,
                    &format!("IMAP: cannot open the {kind:?} folder: {}", printable(&reason)),
                );
                *name = None;
                Ok(None)
            }
            Err(error) => Err(self.failed(&error)),
        }
    }

    /// Lists the emails after the cursor of the open folder, and those whose retry is due.
    async fn list_new(&mut self, kind: Kind) -> Result<Pending, Error> {
        let folder = Folder { kind, name: self.inbox.folder.clone(), validity: self.inbox.validity, is_backlog: false };
        let key = self.key_of(&folder);
        if self.state.cursor(kind).inbox != key {
            Box::pin(self.start(kind, key)).await?;
        }
        let cursor = self.state.cursor(kind);
        let is_due = self.clock.now_ms() >= cursor.retry_at_ms;
        if is_due {
            cursor.refill();
        }
        let due = if is_due { cursor.retries.clone() } else { BTreeSet::new() };
        let last_uid = cursor.uid;
        let retries: String = due.iter().map(|uid| format!("{uid},")).collect();
        let fetch = format!("UID FETCH {retries}{}:*", last_uid.saturating_add(1));
        let mut listed = self.inbox.list(&fetch).await.map_err(|error| self.failed(&error))?;
        // A range that ends with `*` always includes the last email.
        listed.retain(|uid, _| *uid > last_uid || due.contains(uid));
        self.state.cursor(kind).retries.retain(|uid| !due.contains(uid) || listed.contains_key(uid));
        if listed.is_empty() && !due.is_empty() {
            self.save().await?;
        }
        let is_partial = listed.len() >= LISTED_MAX;
        Ok(Pending { folder, listed, due: is_due.then_some(due), is_partial })
    }

    /// Puts the cursor after the last old email. Sessions drop any later emails that they already have.
    async fn start(&mut self, kind: Kind, inbox: String) -> Result<(), Error> {
        let since_s = self.state.start_s(kind, self.account.settings.created_ms, self.clock.now_ms());
        let newest = self.inbox.list_newest(LISTED_MAX as u32).await.map_err(|error| self.failed(&error))?;
        let new = self.inbox.list_since(since_s, FIRST_POLL_EMAILS_MAX).await.map_err(|error| self.failed(&error))?;
        *self.state.cursor(kind) = Cursor::at_start(inbox, since_s, &newest, &new);
        self.save().await
    }

    async fn read_next(&mut self, pending: &mut Pending) -> Result<(), Error> {
        let Some((uid, email)) = pending.listed.pop_first() else { return Ok(()) };
        let is_retry = pending.due.as_ref().is_some_and(|due| due.contains(&uid));
        let result = Box::pin(self.read(&pending.folder, uid, email, is_retry)).await;
        let now_ms = self.clock.now_ms();
        let cursor = self.state.cursor(pending.folder.kind);
        cursor.retries.remove(&uid);
        if result.as_ref().is_err_and(|error| error.status == TOO_EARLY) {
            cursor.defer(uid);
        } else if let Err(error) = result {
            report(self.app, self.account, &format!("an email will be fetched again: {}", error.detail));
            // Without a leader, the emails keep their order and wait.
            if error.is_outage() {
                return Err(error);
            }
            cursor.defer(uid);
            // Otherwise a steady flood would postpone the next retry forever.
            if pending.due.is_some() {
                cursor.retry_at_ms = now_ms + RETRY_INTERVAL_MS;
            }
        }
        cursor.uid = cursor.uid.max(uid);
        cursor.since_s = cursor.since_s.max(email.received_s.min(seconds(now_ms)));
        self.save().await
    }

    /// Returns whether the email became a new message. Every error is temporary.
    async fn read(&mut self, folder: &Folder, uid: u32, info: MessageInfo, is_retry: bool) -> Result<bool, Error> {
        let busy = || Error::new(503, "this node is receiving too many emails");
        let _slot = INBOUND_SLOTS.take(self.account.site).ok_or_else(busy)?;
        self.select(&folder.name).await?;
        if self.inbox.validity != folder.validity {
            return Err(report(self.app, self.account, RENUMBERED_TEXT));
        }
        let stored = match Box::pin(self.fetch_email(uid, info, is_retry)).await {
            Ok(Some(email)) if folder.kind != Kind::Sent && self.awaits_sent_copy(&email, is_retry) => {
                return Err(Error::new(TOO_EARLY, "the email that bounced may not be in Sent yet"));
            }
            Ok(Some(mut email)) => {
                email.is_relayed |= self.is_only_for_agents(folder, info);
                Box::pin(store_from(self.app, self.account, folder, email)).await
            }
            Ok(None) => Ok(false),
            Err(error) => Err(error),
        };
        match stored {
            Err(error) if !error.is_temporary() => {
                let id = format!("{} {uid}", self.key_of(folder));
                let left_out = Outcome::LeftOut(LeftOut::new(&id, Reason::Unreadable, error.detail));
                Box::pin(record(self.app, self.account, left_out)).await.map(|()| false)
            }
            stored => stored,
        }
    }

    /// Whether neither a bot nor an automatic text may answer an email. Staff may have answered an old one, and a site
    /// without `folders` has not chosen to answer Junk.
    fn is_only_for_agents(&self, folder: &Folder, info: MessageInfo) -> bool {
        let is_old = folder.is_backlog || self.state.late_before_s.is_some_and(|late_s| info.received_s < late_s);
        match folder.kind {
            Kind::Inbox => is_old,
            Kind::Junk => is_old || !Mailbox::has_folders(self.account),
            Kind::Sent => false,
        }
    }

    /// A bounce often arrives before the mail program has copied its email to Sent. An old one still waits for one
    /// poll, because that copy may be next in this one.
    fn awaits_sent_copy(&self, email: &Incoming, is_retry: bool) -> bool {
        let is_recent = self.clock.now_ms().abs_diff(email.received_ms) < SENT_COPY_MS_MAX;
        email.is_outside_bounce() && self.state.sent.is_some() && (is_recent || !is_retry)
    }

    /// `None`: someone has deleted or moved it.
    async fn fetch_email(&mut self, uid: u32, info: MessageInfo, is_retry: bool) -> Result<Option<Incoming>, Error> {
        let received_ms = u64::try_from(info.received_s).unwrap_or(0).saturating_mul(1_000);
        let fetched = if info.bytes > INBOUND_BYTES_MAX { Fetched::TooLarge } else { self.fetch(uid, "").await? };
        let is_empty = matches!(fetched, Fetched::Empty);
        if is_empty {
            let listed = self.inbox.list(&format!("UID FETCH {uid}")).await.map_err(|error| self.failed(&error))?;
            if !listed.contains_key(&uid) {
                return Ok(None);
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
        email.set_received_ms(received_ms);
        if is_empty {
            email.mark_missing(EMPTY_TEXT.to_owned());
        }
        Ok(Some(email))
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
        let mut inbox = open(app, account, &server).await.map_err(|reason| report(app, account, &reason))?;
        let folder = self.inbox.folder.clone();
        inbox.select(&folder).await.map_err(|error| report(app, account, &describe(&error)))?;
        if inbox.validity != self.inbox.validity {
            return Err(report(app, account, RENUMBERED_TEXT));
        }
        self.inbox = inbox;
        self.has_more = true;
        Ok(())
    }

    /// Opens a folder. The server announces no email of the inbox while another folder is open, so leaving the inbox
    /// calls for another poll.
    async fn select(&mut self, name: &str) -> Result<(), Error> {
        self.has_more |= name != INBOX;
        self.inbox.select(name).await.map_err(|error| self.failed(&error))
    }

    /// The value of `Cursor::inbox`.
    fn key_of(&self, folder: &Folder) -> String {
        match folder.kind {
            Kind::Inbox => format!("{} {}", self.login, folder.validity),
            Kind::Sent | Kind::Junk => format!("{} {} {}", self.login, folder.validity, folder.name),
        }
    }

    fn save(&self) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        let (app, account, cursor) = (self.app.clone(), Account::clone(self.account), self.state.clone());
        async move { Ok(status::put(&app, &account, "cursor", Some(&cursor)).await?) }
    }

    fn failed(&self, error: &ImapError) -> Error {
        report(self.app, self.account, &describe(error))
    }
}

/// Returns whether the email became a new message.
async fn store_from(
    app: &Data<App>,
    account: &LiveAccount,
    folder: &Folder,
    mut email: Incoming,
) -> Result<bool, Error> {
    let host = NodeHost(app.clone());
    if folder.kind == Kind::Sent {
        let mailboxes = accounts::mailboxes(app, account.site);
        email.mailboxes = mailboxes.iter().map(|one| one.get("address").to_owned()).collect();
        // An imported thread is unanswered. If an earlier answer counted, rules could write to the customer.
        let stored = Box::pin(accept_sent(&host, account, email, !folder.is_backlog)).await?;
        return Ok(stored.is_some_and(|stored| !stored.dup));
    }
    if folder.is_backlog && OldEmail::incoming(account, &email, false).is_some_and(|old| old.is_erased(&host, account))
    {
        return Ok(false);
    }
    email.is_junk = folder.kind == Kind::Junk;
    let arrival = Box::pin(store(app, account, email)).await?;
    Ok(matches!(arrival, Arrival::Message(_, stored) if !stored.dup))
}

fn seconds(time_ms: u64) -> i64 {
    (time_ms / 1_000) as i64
}

fn describe(error: &ImapError) -> String {
    format!("IMAP: {}", printable(&error.to_string()))
}

fn report(app: &Data<App>, account: &LiveAccount, detail: &str) -> Error {
    status::report_error(app, account, detail);
    Error::new(503, detail)
}

#[cfg(test)]
mod tests;
