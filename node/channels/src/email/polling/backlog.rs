//! Counts and imports the unanswered threads among a mailbox's earlier emails.
//! Invariant: an import keeps no position. After a failover it selects the threads again, without those that are stored.

use super::{Folder, Kind, Poll, State, describe, open, report};
use crate::accounts::LiveAccount;
use crate::email::imap::{Header, INBOX, ImapError, Inbox, MessageInfo};
use crate::status::Statuses;
use actix_web::web::Data;
use channels::Account;
use channels::email::backlog::{BacklogRequest, OldEmail, open_own_thread, unanswered_threads};
use channels::email::{Incoming, MailServer};
use cluster::shard::now_ms;
use host::{Error, Host};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::extensions::NodeHost;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

/// How far back an import can start, in milliseconds. It is a day more than 30, because a date starts at midnight.
const AGE_MS_MAX: u64 = 31 * 86_400_000;
/// The maximum number of emails that an import reads from one folder.
const EMAILS_MAX: usize = 5_000;
const HEADERS_PER_FETCH: usize = 100;
/// It stays below the 60 s that proxies usually allow.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(50);
/// How long a poll imports before new emails get their turn, and the pause before failed threads are tried again, in
/// milliseconds.
const TURN_MS: u64 = 5_000;
const RETRY_MS: u64 = 60_000;

/// What an import would do.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct BacklogPreview {
    /// The emails in the inbox since that time.
    emails: u64,
    /// The threads among them that wait for an answer, and are not in Everdesk yet.
    threads: u64,
}

/// The newest import of a mailbox's earlier emails.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct MailboxBacklog {
    /// The time from which it imports, in milliseconds since 1970.
    since_ms: u64,
    /// The threads that it has added.
    imported: u64,
    /// The threads that are left. Null until they are counted.
    remaining: Option<u64>,
    /// Why it has stopped, in English.
    error: Option<String>,
}

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Progress {
    /// Identifies the request.
    requested_ms: u64,
    imported: u64,
    remaining: Option<u64>,
    error: Option<String>,
}

/// The threads that an import has still to store.
#[derive(Default)]
pub(super) struct Plan {
    /// The number of emails in the inbox from which they were selected.
    emails: u64,
    threads: VecDeque<Vec<Entry>>,
    /// The threads that failed, and when they are tried again, in milliseconds since 1970.
    deferred: VecDeque<Vec<Entry>>,
    retry_at_ms: u64,
}

#[derive(Clone)]
struct Entry {
    folder: Folder,
    uid: u32,
    info: MessageInfo,
    email: OldEmail,
}

/// Checks an admin's request. The mailbox's next poll starts it, once it is in the account's settings.
/// # Errors
/// The account cannot import, or the time is out of range.
pub fn request(account: &Account, since_ms: u64) -> Result<BacklogRequest, Problem> {
    let requested_ms = now_ms();
    if MailServer::imap(account).is_none() {
        return Err(Problem::refused("only a mailbox with imap_server can import earlier emails"));
    }
    if !(requested_ms.saturating_sub(AGE_MS_MAX)..=requested_ms).contains(&since_ms) {
        return Err(Problem::refused("an import must start within the last 30 days"));
    }
    Ok(BacklogRequest { since_ms, requested_ms })
}

/// # Errors
/// The reason, for admins.
pub async fn preview(app: &Data<App>, account: &LiveAccount, since_ms: u64) -> Result<BacklogPreview, String> {
    let server = MailServer::imap(account).ok_or("IMAP: enter the server")?;
    let counting = async {
        let mut inbox = Box::pin(open(app, account, &server)).await?;
        let plan = Box::pin(select_threads(app, account, &mut inbox, since_ms)).await.map_err(|error| error.detail)?;
        inbox.log_out().await;
        Ok::<BacklogPreview, String>(BacklogPreview { emails: plan.emails, threads: plan.threads.len() as u64 })
    };
    let counted = tokio::time::timeout(PREVIEW_TIMEOUT, Box::pin(counting)).await;
    counted.unwrap_or_else(|_| Err("counting the emails took too long: choose a later date".to_owned()))
}

pub fn newest(statuses: &Statuses, account: &Account) -> Option<MailboxBacklog> {
    let request = account.settings.backlog?;
    let Progress { imported, remaining, error, .. } = progress_of(&State::read(statuses, account), request);
    Some(MailboxBacklog { since_ms: request.since_ms, imported, remaining, error })
}

impl Poll<'_> {
    /// Continues the requested import for a while.
    pub(super) async fn import_backlog(&mut self, kept: &mut Option<Plan>) -> Result<(), Error> {
        let Some(request) = self.account.settings.backlog else { return Ok(()) };
        let mut progress = progress_of(&self.state, request);
        if progress.remaining == Some(0) || progress.error.is_some() {
            return Ok(());
        }
        if kept.is_none() {
            self.has_more = true;
            match Box::pin(select_threads(self.app, self.account, &mut self.inbox, request.since_ms)).await {
                Ok(plan) => *kept = Some(plan),
                Err(error) => {
                    progress.error = (!error.is_temporary()).then(|| error.detail.clone());
                    self.state.import = Some(progress);
                    self.save().await?;
                    return Err(error);
                }
            }
        }
        let Some(plan) = kept else { return Ok(()) };
        let start_ms = self.clock.now_ms();
        if plan.threads.is_empty() && start_ms >= plan.retry_at_ms {
            std::mem::swap(&mut plan.threads, &mut plan.deferred);
        }
        loop {
            progress.remaining = Some((plan.threads.len() + plan.deferred.len()) as u64);
            if self.state.import.as_ref() != Some(&progress) {
                self.state.import = Some(progress.clone());
                self.save().await?;
            }
            if self.clock.now_ms() >= start_ms + TURN_MS {
                self.has_more = true;
                return Ok(());
            }
            let Some(thread) = plan.threads.pop_front() else { return Ok(()) };
            match Box::pin(self.import_thread(&thread)).await {
                Ok(is_new) => progress.imported += u64::from(is_new),
                Err(error) if error.is_outage() => return Err(error),
                Err(error) => {
                    report(self.app, self.account, &format!("an email will be fetched again: {}", error.detail));
                    plan.deferred.push_back(thread);
                    plan.retry_at_ms = self.clock.now_ms() + RETRY_MS;
                }
            }
        }
    }

    /// Returns whether any of its emails was new.
    async fn import_thread(&mut self, thread: &[Entry]) -> Result<bool, Error> {
        let host = NodeHost(self.app.clone());
        let emails: Vec<OldEmail> = thread.iter().map(|entry| entry.email.clone()).collect();
        Box::pin(open_own_thread(&host, self.account, &emails)).await?;
        let mut is_new = false;
        for entry in thread {
            is_new |= Box::pin(self.read(&entry.folder, entry.uid, entry.info, true)).await?;
        }
        Ok(is_new)
    }
}

fn progress_of(state: &State, request: BacklogRequest) -> Progress {
    let known = state.import.clone().filter(|known| known.requested_ms == request.requested_ms);
    known.unwrap_or_else(|| Progress { requested_ms: request.requested_ms, ..Progress::default() })
}

/// Reads the headers in the inbox and in Sent. Only an error of the cluster is temporary.
async fn select_threads(app: &Data<App>, account: &Account, inbox: &mut Inbox, since_ms: u64) -> Result<Plan, Error> {
    let host = NodeHost(app.clone());
    let teammates = Arc::new(Box::pin(host.teammate_addresses(account.site)).await?);
    let sent = inbox.folders().await.map_err(final_error)?.sent;
    let mut plan = Plan::default();
    let mut entries: Vec<Entry> = Vec::new();
    let mut emails: Vec<OldEmail> = Vec::new();
    for (kind, name) in [(Kind::Inbox, Some(INBOX.to_owned())), (Kind::Sent, sent)] {
        let Some(name) = name else { continue };
        inbox.select(&name).await.map_err(final_error)?;
        let folder = Folder { kind, name, validity: inbox.validity, is_backlog: true };
        let listed = inbox.list_since((since_ms / 1_000) as i64, EMAILS_MAX).await.map_err(final_error)?;
        if listed.len() > EMAILS_MAX {
            let detail = format!("a folder has more than {EMAILS_MAX} emails since then: choose a later date");
            return Err(Error::new(422, detail));
        }
        if kind == Kind::Inbox {
            plan.emails = listed.len() as u64;
        }
        let uids: Vec<u32> = listed.keys().copied().collect();
        for page in uids.chunks(HEADERS_PER_FETCH) {
            for header in inbox.headers(page).await.map_err(final_error)? {
                let Some(info) = listed.get(&header.uid).copied() else { continue };
                let uid = header.uid;
                let account = account.clone();
                let teammates = Arc::clone(&teammates);
                if let Some(email) = host.parse(move || read_header(&teammates, &account, kind, header, info)).await? {
                    entries.push(Entry { folder: folder.clone(), uid, info, email: email.clone() });
                    emails.push(email);
                }
            }
        }
    }
    for thread in Box::pin(unanswered_threads(&host, account, &emails)).await? {
        plan.threads.push_back(thread.into_iter().map(|at| entries[at].clone()).collect());
    }
    Ok(plan)
}

fn read_header(
    teammates: &BTreeSet<String>,
    account: &Account,
    kind: Kind,
    header: Header,
    info: MessageInfo,
) -> Option<OldEmail> {
    let mut email = Incoming::read_leniently(header.raw.into(), None).ok()?;
    email.received_ms = u64::try_from(info.received_s).unwrap_or(0).saturating_mul(1_000);
    match kind {
        Kind::Sent => OldEmail::sent(account, &email),
        Kind::Inbox | Kind::Junk => {
            OldEmail::incoming(account, &email, header.is_answered).map(|old| old.among(teammates, account, &email))
        }
    }
}

fn final_error(error: ImapError) -> Error {
    Error::new(422, describe(&error))
}
