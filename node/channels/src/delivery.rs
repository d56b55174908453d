//! Sends the queued messages and emails of the shards that this node leads, downloads the files that a callback did
//! not have time to fetch, and stores held messages.
//! Invariant: a session has one part in flight, and the next one starts after the result is in the log. A failover
//! repeats at most that part.

use super::accounts::{self, LiveAccount};
use super::mailer::sender::{self, EmailSender};
use super::receive::{count, record};
use super::transfers::Transfers;
use super::{email, retries, status};
use actix_web::web::Data;
use channels::gate::{self, Decision, NextPart, Permit, Queue};
use channels::inbound::Outcome;
use channels::outbound::{Piece, add_quote, quoted_seq};
use channels::{Body, Failure, LeftOut, Part, held, inbound, window};
use chat::delivery::webhook_delivery::{PAUSE_MS_MAX, PAUSE_MS_MIN};
use chat::limits::GIVE_UP_MS;
use chat::{ChannelTask, ChannelWork};
use cluster::shard::Shard;
use host::Host;
use node_base::clock::Clock;
use node_base::isolation;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::supervise;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_sockets::calls::meta::catch_up;
use node_sockets::calls::shards::read_events;
use parking_lot::Mutex;
use proto::ids::{Epoch, SessionId};
use proto::log::command::{Command, Event};
use proto::model::channel::{ChannelChange, Download, FailureReason, QueuedSend};
use proto::model::reader::Reader;
use proto::peer::{Page, ShardReply};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

/// How often a shard is checked for new work, and the pause after a refusal.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How often a batch that is still open is checked.
const BATCH_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a shard is checked for emails that are due.
const EMAIL_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of a shard's chat emails that are prepared or sent at once.
const EMAILS_IN_FLIGHT_MAX: usize = 4;
const MINUTES_PER_DAY: u32 = 1_440;

/// Runs a task for each shard that this node leads. `day` is the length of a day.
pub async fn watch(weak: Weak<App>, day: Duration) {
    let rating_delay_ms = (day / MINUTES_PER_DAY).as_millis() as u64;
    let mut tasks = LeaderTasks::new("channel-queue");
    while let Some(app) = weak.upgrade() {
        if !isolation::is_active() {
            tasks.update(&app.hub.handle, &(weak.clone(), rating_delay_ms), |(app, delay_ms), shard, epoch| {
                run_shard(app, shard, epoch, delay_ms)
            });
        }
        drop(app);
        tokio::time::sleep(IDLE_INTERVAL / 2).await;
    }
}

/// Runs a worker for each waiting task, so that a session that is being retried delays no other.
async fn run_shard(app: Weak<App>, shard: Arc<Shard>, epoch: Epoch, rating_delay_ms: u64) {
    let mut running: BTreeMap<(SessionId, ChannelTask), AbortOnDropHandle<()>> = BTreeMap::new();
    // The first tasks of an epoch were left by an earlier leader.
    let mut is_inherited = true;
    let email_slots = Arc::new(Semaphore::new(EMAILS_IN_FLIGHT_MAX));
    let mut next_email_check = Instant::now();
    while let Some(app) = app.upgrade() {
        running.retain(|_, worker| !worker.is_finished());
        let mut tasks = shard.peek(|state, _| state.channel_tasks());
        if Instant::now() >= next_email_check {
            next_email_check = Instant::now() + EMAIL_CHECK_INTERVAL;
            tasks.extend(sender::due_tasks(&app, &shard));
        }
        for (session, task) in tasks {
            running.entry((session, task)).or_insert_with(|| {
                let worker = Worker {
                    app: app.clone().into(),
                    shard: shard.clone(),
                    epoch,
                    clock: Clock::SYSTEM,
                    rating_delay_ms,
                    session,
                    transfers: Transfers::start(),
                    sent_quote: Mutex::default(),
                    email_slots: email_slots.clone(),
                };
                let work =
                    supervise("channel-delivery", Arc::new(worker), move |worker| worker.run(task, is_inherited));
                AbortOnDropHandle::new(app.runtime.spawn(work))
            });
        }
        is_inherited = false;
        let interval = if accounts::any(&app) { CHECK_INTERVAL } else { EMAIL_CHECK_INTERVAL };
        drop(app);
        tokio::time::sleep(interval).await;
    }
}

/// What a worker does after a step.
enum Next {
    Continue,
    Wait(Duration),
    Retry(Arc<LiveAccount>, Failure),
    Stop,
}

struct Worker {
    app: Data<App>,
    shard: Arc<Shard>,
    epoch: Epoch,
    clock: Clock,
    /// How long a conversation must stay resolved before a rating is requested: one minute.
    rating_delay_ms: u64,
    session: SessionId,
    transfers: Transfers,
    /// The part whose quote was last sent on its own, so that a retry of the part does not repeat the quote.
    sent_quote: Mutex<Option<QueuedSend>>,
    email_slots: Arc<Semaphore>,
}

impl Worker {
    /// Runs until the session has no such work, or this node no longer leads its shard.
    async fn run(self: Arc<Self>, task: ChannelTask, is_inherited: bool) {
        if task == ChannelTask::Send
            && let Ok(Some(work)) = self.shard.peek(|state, rows| state.channel_work(rows, self.session))
            // A node that has just restarted lists its tasks only after the first `Tick`.
            && (is_inherited || work.email.as_ref().is_some_and(|email| email.has_started))
            && let Some(account) = accounts::find(&self.app, work.site, &work.link.account)
            && account.platform.spec().name == "email"
        {
            Box::pin(email::wait_for_earlier_leader(&self.app, &account, self.session)).await;
        }
        let mut pause_ms = PAUSE_MS_MIN;
        let retry = retries::Guard(self.session, task);
        while self.shard.serving() == Some(self.epoch) {
            match self.step(task).await {
                Next::Continue => {
                    retry.clear();
                    pause_ms = PAUSE_MS_MIN;
                }
                Next::Wait(pause) => tokio::time::sleep(pause).await,
                Next::Retry(account, failure) => {
                    let retry_after = if let Failure::Retry(after, _) = failure { after } else { Duration::ZERO };
                    let pause = retry_after.clamp(Duration::from_millis(pause_ms), Duration::from_millis(PAUSE_MS_MAX));
                    self.wait(&account, pause).await;
                    pause_ms = (pause_ms * 2).min(PAUSE_MS_MAX);
                }
                Next::Stop => return,
            }
        }
    }

    /// Sends one part or email, or stores one file or held message.
    async fn step(&self, task: ChannelTask) -> Next {
        if let ChannelTask::Email { number } = task {
            let Ok(slot) = self.email_slots.clone().acquire_owned().await else { return Next::Stop };
            let sender = EmailSender { app: &self.app, shard: &self.shard, session: self.session, number };
            return Box::pin(sender.step(slot)).await.map_or(Next::Stop, Next::Wait);
        }
        if task == ChannelTask::Send && email::is_sending(self.session) {
            return Next::Wait(CHECK_INTERVAL);
        }
        let work = self.shard.peek(|state, rows| state.channel_work(rows, self.session));
        let work = match work.inspect_err(|error| self.shard.unreadable(error)) {
            Ok(Some(work)) if task == ChannelTask::Send && !work.messages.is_empty() => work,
            Ok(Some(work)) if task == ChannelTask::Download && !work.link.downloads.is_empty() => work,
            _ => return Next::Stop,
        };
        // Held messages come first, because a file can fail for a day.
        let held = work.link.downloads.iter().find(|entry| task == ChannelTask::Download && entry.is_held());
        let account = self.account(&work, held.is_some()).await;
        let result = match (task, account.as_deref().zip(held)) {
            (_, Some((account, entry))) => Box::pin(self.release(account, &work, entry)).await.map(|()| Next::Continue),
            (ChannelTask::Send, None) => Box::pin(self.send(account.as_deref(), &work)).await,
            (_, None) => Box::pin(self.download(account.as_deref(), &work)).await.map(|()| Next::Continue),
        };
        match (result, account) {
            (Err(failure), Some(account)) => {
                status::report_error(&self.app, &account, &failure.to_string());
                Next::Retry(account, failure)
            }
            (result, _) => result.unwrap_or(Next::Continue),
        }
    }

    /// Returns `None` if the account was deleted, or if it is turned off and `may_be_off` is false.
    async fn account(&self, work: &ChannelWork, may_be_off: bool) -> Option<Arc<LiveAccount>> {
        let find = || {
            accounts::find(&self.app, work.site, &work.link.account).filter(|account| may_be_off || account.settings.on)
        };
        if find().is_none() {
            catch_up(&self.app).await;
        }
        find()
    }

    /// Whether the retry period is over. In a restored cluster, the time before its promotion does not count.
    fn has_expired(&self, since_ms: u64) -> bool {
        let promoted_ms = self.app.cluster.with_meta(|state| state.promoted_ms()).flatten();
        self.clock.now_ms() > since_ms.max(promoted_ms.unwrap_or(0)) + GIVE_UP_MS
    }

    /// Ends early when an admin changes the account, which may have fixed it.
    async fn wait(&self, account: &LiveAccount, pause: Duration) {
        let until = Instant::now() + pause;
        let revision = || accounts::find(&self.app, account.site, &account.name).map(|now| now.revision);
        while Instant::now() < until && revision() == Some(account.revision) {
            tokio::time::sleep(IDLE_INTERVAL.min(until.saturating_duration_since(Instant::now()))).await;
        }
    }

    /// Handles the next part of the first message.
    /// # Errors
    /// The message must be tried again.
    async fn send(&self, account: Option<&LiveAccount>, work: &ChannelWork) -> Result<Next, Failure> {
        let queued_send = work.messages[0].0;
        let result = Box::pin(self.attempt(account, work)).await;
        let retried_since_ms =
            || queued_send.since_ms.max(account.map_or(0, |account| email::retries_since_ms(&self.app, account)));
        let (reason, detail) = match result {
            Ok(None) => return Ok(Next::Wait(BATCH_CHECK_INTERVAL)),
            Ok(Some(sent)) => {
                self.log(work, sent).await;
                return Ok(Next::Continue);
            }
            Err(Failure::Refused(reason, detail)) => (reason, detail),
            Err(failure) if self.has_expired(retried_since_ms()) => (FailureReason::Expired, failure.to_string()),
            Err(failure) => {
                retries::record_attempt(self.session, queued_send.seq, failure.to_string());
                return Err(failure);
            }
        };
        self.log(work, gate::failed(work, reason, detail.clone())).await;
        // The failure is recorded even if the account is turned off.
        if let Some(account) = accounts::find(&self.app, work.site, &work.link.account) {
            count(&account, "out", "failed");
            status::add_failure(&self.app, &account, self.session, queued_send.seq, detail).await;
        }
        Ok(Next::Continue)
    }

    /// Does what the gate decides. Returns the change to log, or `None` if the message must wait.
    async fn attempt(
        &self,
        account: Option<&LiveAccount>,
        work: &ChannelWork,
    ) -> Result<Option<ChannelChange>, Failure> {
        let host = NodeHost(self.app.clone());
        let queue = Queue { session: self.session, work, account: account.map(|live| &**live) };
        let decision = Box::pin(gate::decide(&host, queue, self.clock.now_ms(), self.rating_delay_ms)).await?;
        match (decision, account) {
            (Decision::Log(change), _) => Ok(Some(change)),
            (Decision::Email(permit, batch), Some(account)) => {
                Box::pin(email::send(&self.app, account, (&self.shard, self.session), work, permit, *batch)).await
            }
            (Decision::Part(permit, part), Some(account)) => {
                Box::pin(self.send_part(account, work, &permit, part)).await.map(Some)
            }
            (Decision::Wait, _) | (_, None) => Ok(None),
        }
    }

    async fn send_part(
        &self,
        account: &LiveAccount,
        work: &ChannelWork,
        permit: &Permit,
        NextPart { mut piece, completes, numbered: choices }: NextPart,
    ) -> Result<ChannelChange, Failure> {
        let queued_send = work.messages[0].0;
        let (host, to) = (NodeHost(self.app.clone()), &work.link.to.address);
        let is_timed = account.needs_timed_keys() || self.app.cluster.outgoing_ids().is_timed(queued_send.since_ms);
        let new_part = if is_timed { Part::timed } else { Part::new };
        let empty = new_part(self.session, &queued_send, Body::Text { text: String::new(), choices: Vec::new() });
        if let Some(seq) = quoted_seq(account.platform.spec(), work)
            && let Some(quoted) = Box::pin(self.event_at(work, seq)).await
            && let Some(text) = add_quote(account, &mut piece, &quoted)
        {
            let quote = Part { body: Body::Text { text, choices: Vec::new() }, ..empty.clone() };
            Box::pin(self.send_quote((&host, account), work, permit, &quote)).await?;
        }
        let _turn = match piece {
            Piece::File(_) | Piece::Captioned { .. } => self.transfers.turn(account, &empty.key).await,
            Piece::Text { .. } | Piece::Template | Piece::FilledTemplate(_) => account.calls.acquire().await.ok(),
        };
        if self.shard.serving() != Some(self.epoch) {
            return Err(Failure::retry("the shard has a new leader"));
        }
        let client = account.client(&host);
        let mut id = match piece {
            Piece::Text { text, choices } => {
                permit.send(&client, to, &Part { body: Body::Text { text, choices }, ..empty }).await?
            }
            Piece::File(file) => Box::pin(self.transfers.upload((&host, account), permit, to, empty, &file)).await?,
            Piece::Captioned { text, file } => {
                let part = Part { caption: text, ..empty };
                Box::pin(self.transfers.upload((&host, account), permit, to, part, &file)).await?
            }
            Piece::FilledTemplate(content) => {
                permit.send_template(&client, to, Some(&content), &empty.reference()).await?
            }
            Piece::Template => permit.send_template(&client, to, None, &empty.reference()).await?,
        };
        id.truncate(id.floor_char_boundary(256));
        count(account, "out", "sent");
        Ok(ChannelChange::Sent { queued_send, completes, platform_id: Some(id), choices })
    }

    /// The quote has no part number of its own, so that every release gives the parts of a message the same numbers.
    async fn send_quote(
        &self,
        (host, account): (&NodeHost, &LiveAccount),
        work: &ChannelWork,
        permit: &Permit,
        quote: &Part,
    ) -> Result<(), Failure> {
        let part = Some(work.messages[0].0);
        let _turn = account.calls.acquire().await.ok();
        let is_sent = *self.sent_quote.lock() == part;
        if !is_sent && self.shard.serving() == Some(self.epoch) {
            permit.send(&account.client(host), &work.link.to.address, quote).await?;
            *self.sent_quote.lock() = part;
            count(account, "out", "sent");
        }
        Ok(())
    }

    /// `None`: the event cannot be read. A reply does not wait for the archive because of its quote.
    #[expect(clippy::disallowed_methods, reason = "delivery to and from channels")]
    async fn event_at(&self, work: &ChannelWork, seq: u64) -> Option<Event> {
        let (session, page) = (self.session, Page::After(seq.saturating_sub(1)));
        let (events, _) = read_events(&self.app, Reader::system(Some(work.site)), session, page, 1).await.ok()?;
        events.into_iter().find(|event| event.seq == seq)
    }

    /// Stores a held message. The account may have been turned off after it accepted the message.
    /// # Errors
    /// It must be tried again.
    async fn release(&self, account: &LiveAccount, work: &ChannelWork, entry: &Download) -> Result<(), Failure> {
        let host = NodeHost(self.app.clone());
        let stored = match Box::pin(held::release(&host, &account.client(&host), self.session, entry)).await {
            Ok(outcome) => Box::pin(record(&self.app, account, outcome)).await,
            Err(error) => Err(error),
        };
        stored.map_err(|error| Failure::retry(format!("a message is waiting: {}", error.detail)))?;
        self.log(work, ChannelChange::Downloaded { cid: entry.cid.clone() }).await;
        Ok(())
    }

    /// Copies the next waiting file.
    /// # Errors
    /// It must be tried again.
    async fn download(&self, account: Option<&LiveAccount>, work: &ChannelWork) -> Result<(), Failure> {
        let (file, host) = (self.transfers.next(&work.link.downloads), NodeHost(self.app.clone()));
        let Some(account) = account else {
            let why = "the channel is turned off or was deleted";
            match Box::pin(held::give_up(&host, work.site, self.session, file, why)).await {
                Err(_) => tokio::time::sleep(IDLE_INTERVAL).await,
                Ok(()) => self.log(work, ChannelChange::Downloaded { cid: file.cid.clone() }).await,
            }
            return Ok(());
        };
        let turn = self.transfers.turn(account, &file.cid).await;
        // A file has its message's timestamp, which is old if the message arrived late. Count from no earlier than the
        // worker's start, so that such a file is still retried.
        let since_ms = file.since_ms.max(self.transfers.started_ms);
        let downloaded = match Box::pin(self.transfers.download((&host, account), self.session, file)).await {
            Err(failure) if !matches!(failure, Failure::Refused(..)) && !self.has_expired(since_ms) => {
                return Err(failure);
            }
            downloaded => downloaded.map_err(|failure| failure.to_string()),
        };
        let store = async {
            let mut before = None;
            if window::is_late(&host, account, file.since_ms) {
                before = Some(host.find_message(self.session, &file.cid).await?);
            }
            inbound::store_file(&host, work.site, self.session, file, downloaded).await?;
            match before {
                Some(before) => {
                    let cids = vec![file.cid.clone()];
                    window::backdate(&host, (&**account, self.session), &before, cids, file.since_ms).await
                }
                None => Ok(()),
            }
        };
        let stored: Result<(), host::Error> = Box::pin(store).await;
        let stored = match stored {
            Err(error) if !error.is_temporary() => {
                let left_out = LeftOut { session: Some(self.session), ..LeftOut::refused(&file.cid, &error) };
                Box::pin(record(&self.app, account, Outcome::LeftOut(left_out))).await
            }
            stored => stored,
        };
        drop(turn);
        stored.map_err(|error| Failure::retry(error.detail))?;
        self.log(work, ChannelChange::Downloaded { cid: file.cid.clone() }).await;
        Ok(())
    }

    /// Repeats the command while this node leads, because a result that is not logged would cause a duplicate.
    async fn log(&self, work: &ChannelWork, change: ChannelChange) {
        let (session, site, account) = (self.session, work.site, work.link.account.clone());
        let command = Command::Channel { session, site, account, change: Box::new(change) };
        while self.shard.serving() == Some(self.epoch) {
            match self.shard.propose_and_wait(&command).await {
                ShardReply::Done => return,
                // The visitor was erased, or now writes through another account.
                ShardReply::Refused(_) => return tokio::time::sleep(IDLE_INTERVAL).await,
                _ => tokio::time::sleep(CHECK_INTERVAL).await,
            }
        }
    }
}
