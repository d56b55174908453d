//! Handles the emails of a shard in format 6 as long as this node leads it: finds messages in the feed that need an
//! email, and sends what is due. The next release deletes this directory.
//! Invariant: the contents of an email are fixed in the log before it is sent, and the log drops it only after the
//! server has accepted it.

mod in_flight;
mod missed;

pub(super) use in_flight::InFlight;

use super::chat_page;
use super::chat_reader::{ChatReader, has_no_recipient};
use super::compose::{self, Site};
use super::transport::Transport;
use actix_web::web::Data;
use channels::gate::{self, Permit, Recipient};
#[expect(clippy::disallowed_types, reason = "delivery to channels and by email")]
use chat::UnguardedReads;
use chat::limits::GIVE_UP_MS;
use chat::{EmailKey, EmailProgress, SessionView};
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use in_flight::{key_of, lease, result_of};
use missed::MissedReporter;
use node_base::clock::Clock;
use node_base::util::circuit_breaker::State;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::smtp::{Fault, Mailer, Origin, SendError};
use node_services::transcript::DisplayNames;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::{Epoch, SiteId};
use proto::log::command::{Command, EventBody, Party, SecretBytes};
use proto::model::email::{
    AWAITING_CONFIRMATION_TEXT, Email, EmailCandidate, EmailChange, EmailKind, EmailOutcome, EmailResult, EmailRules,
    EmailStage, EmailStep,
};
use proto::peer::ShardReply;
use proto::version::Feature;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// Time between two checks when there was nothing to do.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Messages are checked only when they are this old. Most have been read by then, and need no entry in the log.
const LOOKBACK_MS: u64 = 2_000;
/// Entries of the feed that are read at a time.
const SCAN_MAX: usize = 1_000;
/// The maximum number of feed entries that are read before the progress is logged.
const UNLOGGED_ENTRIES_MAX: u64 = 10_000;
/// The longest time without logging the progress while a site sends emails. A new leader reads the entries since then
/// again, and business hours may have changed.
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(30);
/// The maximum number of emails in flight.
const DUE_MAX: usize = 4;
/// If the visitor has a page open, they are checked again after this time. Each check is an entry in the log.
const PRESENT_RETRY_MS: u64 = 30_000;
/// Pause for a site that has reached its limit per hour.
const RATE_LIMIT_RETRY_MS: u64 = 60_000;
/// How long a recipient has to confirm. Missed messages are collected until then, and the request is not repeated.
const CONFIRMATION_TIMEOUT_MS: u64 = 7 * 86_400_000;
/// Pause after the server refused the account instead of the email. Other emails are tried first.
const ACCOUNT_RETRY_MS: u64 = 60_000;
/// While the account is refused, an email that has been due for this long gets a new due time.
const POSTPONE_MS: u64 = 3_600_000;
/// The maximum number of emails that are postponed at once.
const POSTPONED_MAX: usize = 200;
/// Pause before the second attempt. Each further pause is twice as long.
const PAUSE_MS_MIN: u64 = 4_000;
/// The longest pause between two attempts.
const PAUSE_MS_MAX: u64 = 3_600_000;
/// An email that was due this long ago and never tried is dropped: no node was sending emails then.
const STALE_MS: u64 = 2 * 86_400_000;
/// How long a permanently failed email is kept.
const FAILED_RETENTION_MS: u64 = 7 * 86_400_000;
/// The maximum wait for a change to be logged.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum wait for the latest state of the meta group.
const META_TIMEOUT: Duration = Duration::from_secs(3);
const NO_SERVER_TEXT: &str = "this node has no SMTP server for this email: set --smtp-url";

/// The sender of one shard's emails.
struct EmailWorker {
    shard: Arc<Shard>,
    app: Data<App>,
    node: Arc<ClusterNode>,
    clock: Clock,
    /// The sites that send emails.
    sites: BTreeMap<SiteId, SiteSettings>,
}

/// The next step for an email.
enum Next {
    Record(EmailOutcome),
    Send(Transport, Box<lettre::Message>),
    /// Asks the recipient to confirm the address first. That is an automatic email.
    Ask(Transport, Box<lettre::Message>, Permit),
}

/// The name and the email settings of a site that sends emails.
type SiteSettings = (String, EmailRules);

/// How far the feed was read. The entries after the logged progress needed no email.
struct FeedProgress {
    /// The version of the last logged step.
    version: u64,
    upto: u64,
    /// When this node learned of that step.
    since: Instant,
}

/// Runs until it is dropped, this node no longer leads the shard, or the shard has version 7.
pub async fn run(shard: Arc<Shard>, epoch: Epoch, app: Weak<App>, in_flight: Arc<InFlight>) {
    let mut read = FeedProgress { version: 0, upto: 0, since: Instant::now() };
    let mut missed = MissedReporter::default();
    missed.report(&shard);
    while shard.serving() == Some(epoch) && !Feature::Outbox.is_in(shard.version()) {
        let Some(app) = app.upgrade().map(Data::<App>::from) else { return };
        let node = app.cluster.clone();
        let sites = sites(&node);
        let worker = EmailWorker { shard: shard.clone(), app, node, clock: Clock::SYSTEM, sites };
        let has_more = can_send(&worker.app) && Box::pin(worker.step(&mut read, &in_flight)).await;
        missed.report(&shard);
        drop(worker);
        if !has_more {
            in_flight.wait(CHECK_INTERVAL).await;
        }
    }
}

/// Whether this node has an SMTP server for any site.
pub fn can_send(app: &Data<App>) -> bool {
    app.mailer.is_some() || sites(&app.cluster).keys().any(|site| Transport::of_site(app, *site).is_some())
}

/// The sites that send emails.
fn sites(node: &ClusterNode) -> BTreeMap<SiteId, SiteSettings> {
    let read = |state: &MetaState| {
        let all = state.site_emails.keys();
        all.filter_map(|site| Some((*site, site_settings(state, *site)?))).collect()
    };
    node.with_meta(read).unwrap_or_default()
}

/// A site's name and settings, if it sends emails.
fn site_settings(state: &MetaState, site: SiteId) -> Option<SiteSettings> {
    let row = state.site_emails.get(&site).filter(|row| row.rules.on)?;
    Some((state.sites.get(&site)?.name.clone(), row.rules.clone()))
}

impl EmailWorker {
    fn reader(&self) -> ChatReader<'_> {
        ChatReader { app: &self.app, shard: &self.shard }
    }

    /// Finds new emails, and starts sending those that are due. Returns true if there may be more.
    async fn step(&self, read: &mut FeedProgress, in_flight: &Arc<InFlight>) -> bool {
        let has_more = |done: Result<bool, _>| done.inspect_err(|error| self.shard.unreadable(error)).unwrap_or(false);
        let has_found = has_more(self.find(read).await);
        // Emails are sent even if the feed cannot be read now.
        has_more(self.send_due(in_flight).await) || has_found
    }

    /// Reads part of the feed. Returns true if there may be more.
    async fn find(&self, read: &mut FeedProgress) -> Result<bool, chat::ApplyError> {
        let EmailProgress { position, head, .. } = self.shard.peek(|state, rows| state.email_progress(rows))?;
        let Some((version, after)) = position else {
            // Start a little before the newest entry, because a site may have turned emails on and received messages
            // before this first check. Messages from before it was turned on are skipped by their timestamp.
            let after = head.saturating_sub(SCAN_MAX as u64);
            let step = EmailStep { version: 0, after, missed: 0, found: Vec::new() };
            self.log(EmailChange::Step(Box::new(step))).await;
            return Ok(false);
        };
        if read.version != version {
            *read = FeedProgress { version, upto: after, since: Instant::now() };
        }
        let (next, missed, found) = match self.sites.is_empty() {
            true => (head, 0, Vec::new()),
            false => self.scan_feed_page(read.upto).await?,
        };
        let next = next.max(read.upto);
        let is_behind = next >= read.upto + SCAN_MAX as u64 && next < head;
        let is_late = !self.sites.is_empty() && next > after && read.since.elapsed() > PROGRESS_LOG_INTERVAL;
        if found.is_empty() && missed == 0 && next.saturating_sub(after) < UNLOGGED_ENTRIES_MAX && !is_late {
            read.upto = next;
            return Ok(is_behind);
        }
        let step = EmailStep { version, after: next, missed, found };
        Ok(self.log(EmailChange::Step(Box::new(step))).await && is_behind)
    }

    /// Reads a page of the feed. Returns how far it was read, how many entries were already deleted, and the messages
    /// that need an email.
    async fn scan_feed_page(&self, after: u64) -> Result<(u64, u64, Vec<EmailCandidate>), chat::ApplyError> {
        let is_on = |site: SiteId| self.sites.contains_key(&site);
        let page = self.shard.peek_blocking(|state, rows| state.feed_of(rows, after, SCAN_MAX, is_on))?;
        let (missed, mut found) = (page.first.saturating_sub(after + 1), Vec::new());
        for item in page.events {
            let Some(event) = item.event else { continue };
            if event.ts_ms + LOOKBACK_MS > self.clock.now_ms() {
                return Ok((item.number - 1, missed, found));
            }
            let Some((_, rules)) = self.sites.get(&item.site) else { continue };
            let (from, seq) = match &event.body {
                EventBody::Message { from, .. } => (from, event.seq),
                EventBody::Encrypted(sent) if !sent.envelope.note => (&sent.from, event.seq),
                // Once a bot hands off a question, it counts as a visitor's message to the team.
                EventBody::BotRecord { record, .. } if record.handoff.is_some() => {
                    (&Party::Visitor, record.question_seq)
                }
                _ => continue,
            };
            if event.ts_ms < rules.since_ms {
                continue;
            }
            let Some(view) = self.shard.peek(|state, rows| state.session(rows, item.session))? else { continue };
            let (kind, after_s) = match from {
                // The visitor gets the message through their channel.
                Party::Agent(_) | Party::Bot(_) if view.link.is_some() => continue,
                Party::Agent(_) | Party::Bot(_) if rules.missed_after_s > 0 && view.visitor_cursor.read < event.seq => {
                    (EmailKind::Missed, rules.missed_after_s)
                }
                Party::Visitor if !rules.forms_to.is_empty() && has_no_recipient(&view) => {
                    match self.reader().is_closed(item.site).await {
                        Some(true) => (EmailKind::Form, rules.form_after_s),
                        Some(false) => continue,
                        // The desk did not answer, so the message is checked again.
                        None => return Ok((item.number - 1, missed, found)),
                    }
                }
                _ => continue,
            };
            let (site, session, due_ms) = (item.site, item.session, event.ts_ms + u64::from(after_s) * 1_000);
            found.push(EmailCandidate { site, session, kind, seq, due_ms });
        }
        Ok((page.next, missed, found))
    }

    /// Handles the emails that are due. Returns true if a result was logged. An email in flight is not handled again
    /// before its result is logged.
    async fn send_due(&self, in_flight: &Arc<InFlight>) -> Result<bool, chat::ApplyError> {
        let mailer = self.app.mailer.as_ref();
        if mailer.is_some_and(|mailer| mailer.is_paused()) && self.postpone().await? {
            return Ok(true);
        }
        let (is_trial, limit) = match mailer.map_or(State::Closed, |mailer| mailer.state()) {
            State::Open(_) => return Ok(false),
            State::Trial => (true, 1),
            State::Closed => (false, DUE_MAX),
        };
        let now = self.clock.now_ms();
        let held = in_flight.keys();
        let free_slots = limit.saturating_sub(held.len());
        let due = self.shard.peek(|state, rows| state.emails_due(rows, now, free_slots + held.len()))?;
        let due: Vec<Email> = due.into_iter().filter(|email| !held.contains(&key_of(email))).take(free_slots).collect();
        let next_steps = due.iter().map(|email| self.next_step(email, is_trial));
        let (mut results, mut ready) = (Vec::new(), Vec::new());
        for (next, email) in futures_util::future::join_all(next_steps).await.into_iter().zip(due) {
            match next {
                None => {}
                Some(Next::Record(outcome)) => results.push(result_of(&email, outcome)),
                Some(Next::Send(transport, message)) => ready.push((email, transport, message, EmailOutcome::Finished)),
                Some(Next::Ask(transport, message, _permit)) => {
                    let request =
                        EmailOutcome::ConfirmationRequested { due_ms: self.clock.now_ms() + CONFIRMATION_TIMEOUT_MS };
                    ready.push((email, transport, message, request));
                }
            }
        }
        results.extend(ready.iter().map(|(email, ..)| lease(email, self.clock)));
        if results.is_empty() || !self.log_results(&results).await {
            return Ok(false);
        }
        for (email, transport, message, on_success) in ready {
            let sending = Box::pin(transport.send(*message, origin_of(&email), is_trial));
            let attempt = email.clone();
            let clock = self.clock;
            let outcome = async move {
                let sent = sending.await;
                if sent.is_ok() { on_success } else { outcome_of(&attempt, sent, clock.now_ms()) }
            };
            // A stopping node does not wait for a slow server.
            Handle::current().spawn(in_flight.clone().begin((self.node.clone(), self.shard.id), email, clock, outcome));
        }
        Ok(true)
    }

    async fn log_results(&self, results: &[EmailResult]) -> bool {
        let given_up =
            results.iter().filter(|result| matches!(result.delivery_outcome, EmailOutcome::Dead { .. })).count();
        let is_logged = self.log(EmailChange::Results(results.to_vec())).await;
        if is_logged {
            metrics::counter!("chat_email_given_up_total").increment(given_up as u64);
        }
        is_logged
    }

    /// Gives old emails a new due time while the account is refused, so that none expires because of that.
    async fn postpone(&self) -> Result<bool, chat::ApplyError> {
        let now = self.clock.now_ms();
        let due = self.shard.peek(|state, rows| state.emails_due(rows, now, POSTPONED_MAX))?;
        let is_old = |email: &&Email| email.stage != EmailStage::Dead && email.due_ms + POSTPONE_MS < now;
        let later = |email: &Email| result_of(email, EmailOutcome::Postponed { due_ms: now });
        let results: Vec<EmailResult> = due.iter().filter(is_old).map(later).collect();
        Ok(!results.is_empty() && self.log_results(&results).await)
    }

    /// The site's name and settings, if it sends emails. The outer `None` means that this cannot be determined now.
    /// This node's copy of the meta group may be older than the email, so it catches up before a site counts as
    /// unknown.
    async fn load_site_settings(&self, site: SiteId) -> Option<Option<Cow<'_, SiteSettings>>> {
        if let Some(known) = self.sites.get(&site) {
            return Some(Some(Cow::Borrowed(known)));
        }
        let read = |state: &MetaState| site_settings(state, site).map(Cow::Owned);
        self.node.meta_catch_up(META_TIMEOUT).await.then(|| self.node.with_meta(read).flatten())
    }

    /// Decides the next step for an email that is due. `None`: it must wait.
    async fn next_step(&self, email: &Email, is_trial: bool) -> Option<Next> {
        let record = |outcome| Some(Next::Record(outcome));
        let session = email.session;
        let view = self.shard.peek(|state, rows| state.session(rows, session)).ok()?;
        let preferences = self.shard.peek(|state, rows| state.email_preferences(rows, session)).ok()?;
        let Some(view) = view else { return record(EmailOutcome::Finished) };
        let Some(settings) = self.load_site_settings(email.site).await? else { return record(EmailOutcome::Finished) };
        let promoted_ms = self.node.with_meta(MetaState::promoted_ms).flatten().unwrap_or(0);
        let is_stale = email.tries == 0 && email.due_ms.max(promoted_ms) + STALE_MS < self.clock.now_ms();
        if email.stage == EmailStage::Dead || is_stale {
            return record(EmailOutcome::Finished);
        }
        let is_missed = email.kind == EmailKind::Missed;
        // A corrected address queues an email without regard to the site's settings.
        let is_unwanted = preferences.unsubscribed || settings.1.missed_after_s == 0;
        if is_missed && (view.visitor_cursor.read >= email.upto || is_unwanted) {
            return record(EmailOutcome::Finished);
        }
        // The address was not confirmed in time.
        if email.reason == AWAITING_CONFIRMATION_TEXT {
            return record(EmailOutcome::Finished);
        }
        // After a merge, the visitor and their conversation are in the other session.
        if email.stage == EmailStage::Collecting {
            if email.kind == EmailKind::Form && self.reader().is_taken(&view).await {
                return record(EmailOutcome::Finished);
            }
            if is_missed && self.reader().can_read_in_chat(session, &view).await {
                return record(EmailOutcome::Postponed { due_ms: self.clock.now_ms() + PRESENT_RETRY_MS });
            }
        }
        // Sealing fixes the email's contents, and also gives the session a key. The key is missing if a transcript is
        // the first email to need one, or if it was revoked.
        if email.stage == EmailStage::Collecting || preferences.key.is_none() {
            let mut secret = vec![0; chat::limits::EMAIL_SECRET_BYTES];
            getrandom::fill(&mut secret).ok()?;
            return record(EmailOutcome::Sealed { secret: SecretBytes(secret) });
        }
        Box::pin(self.prepare(email, &view, &settings, preferences.key, is_trial)).await
    }

    /// Composes a sealed email, if it may be sent now.
    async fn prepare(
        &self,
        email: &Email,
        view: &SessionView,
        (name, rules): &SiteSettings,
        key: Option<EmailKey>,
        is_trial: bool,
    ) -> Option<Next> {
        let record = |outcome| Some(Next::Record(outcome));
        let mailer = self.app.mailer.as_deref();
        let Some(transport) = Transport::of_site(&self.app, email.site) else {
            return record(failed(email, NO_SERVER_TEXT.to_owned(), self.clock.now_ms()));
        };
        if let Some(pause) = mailer.and_then(|mailer| mailer.site_pause(origin_of(email))) {
            return record(EmailOutcome::Postponed { due_ms: self.clock.now_ms() + pause.as_millis() as u64 });
        }
        let clock = SiteClock::of(&self.node, email.site).await;
        // After a merge, a reply still reaches agents, but a transcript invites none.
        let takes_replies = view.merged_into.is_none() || email.kind == EmailKind::Missed;
        let replies_to = mailer.and_then(|mailer| mailer.replies_to(name)).filter(|_| takes_replies);
        let reader = self.reader();
        let Some(mut facts) = Box::pin(reader.context(email, view, key)).await else {
            return record(failed(email, "the conversation cannot be read now".to_owned(), self.clock.now_ms()));
        };
        facts.chat = chat_page::of(&self.node, view, &rules.base_url).await;
        let names = DisplayNames::read(&self.node, email.site, DisplayNames::authors(&facts.events)).await;
        let site = Site { id: email.site, name, rules, clock: &clock, names: &names, replies_to };
        let may_confirm = email.kind == EmailKind::Missed;
        let confirmation = if may_confirm { compose::ask(transport.sender(), &site, email, &facts) } else { None };
        let is_confirmation = confirmation.is_some();
        let message = match confirmation.or_else(|| compose::write(transport.sender(), &site, email, &facts)) {
            None => return record(EmailOutcome::Finished),
            Some(Err(reason)) => return record(dead(reason, self.clock.now_ms())),
            Some(Ok(message)) => Box::new(message),
        };
        let permit = if is_confirmation {
            let address = facts.address()?.to_string();
            let Email { site, session, number, .. } = *email;
            let to = Recipient { site, address: &address, session, number, is_unverified: true };
            match gate::count_email(&NodeHost(self.app.clone()), to).await {
                Ok(Some(permit)) => Some(permit),
                Ok(None) => return record(dead(gate::TOO_MANY_TEXT.to_owned(), self.clock.now_ms())),
                Err(error) => return record(failed(email, error.detail, self.clock.now_ms())),
            }
        } else {
            None
        };
        // This follows the gate, so that refused confirmations do not use up the site's limit.
        if !transport.has_room(email.site) {
            return record(EmailOutcome::Postponed { due_ms: self.clock.now_ms() + RATE_LIMIT_RETRY_MS });
        }
        let next = match permit {
            Some(permit) => Next::Ask(transport, message, permit),
            None => Next::Send(transport, message),
        };
        // Another task may already be testing whether the server is back.
        (!is_trial || mailer.is_some_and(Mailer::try_once)).then_some(next)
    }

    /// Logs a change. Returns false if it was refused or the result is unknown.
    async fn log(&self, change: EmailChange) -> bool {
        let reply = self.shard.propose_and_wait(&Command::Email { change });
        matches!(tokio::time::timeout(COMMIT_TIMEOUT, reply).await, Ok(ShardReply::Done))
    }
}

fn origin_of(email: &Email) -> Origin {
    Origin { site: email.site, email: Some((email.session, email.number)) }
}

/// The result of an attempt to send an email.
fn outcome_of(email: &Email, sent: Result<(), SendError>, now_ms: u64) -> EmailOutcome {
    match sent {
        Ok(()) => EmailOutcome::Finished,
        Err(SendError { reason, fault: Fault::Email }) => dead(reason, now_ms),
        // This does not count as a failure of the email.
        Err(SendError { fault: Fault::Account, .. }) => EmailOutcome::Postponed { due_ms: now_ms + ACCOUNT_RETRY_MS },
        Err(SendError { reason, fault: Fault::Transient }) => failed(email, reason, now_ms),
    }
}

fn dead(reason: String, now_ms: u64) -> EmailOutcome {
    EmailOutcome::Dead { reason, due_ms: now_ms + FAILED_RETENTION_MS }
}

fn failed(email: &Email, reason: String, now_ms: u64) -> EmailOutcome {
    if email.since_ms > 0 && now_ms.saturating_sub(email.since_ms) >= GIVE_UP_MS {
        return dead(reason, now_ms);
    }
    EmailOutcome::Failed { reason, due_ms: now_ms + pause_ms(email) }
}

/// Doubles with each attempt. Up to a quarter is added, so that emails that failed together are not tried together
/// again.
fn pause_ms(email: &Email) -> u64 {
    let pause = PAUSE_MS_MIN.saturating_mul(1 << email.tries.min(20)).min(PAUSE_MS_MAX);
    pause + pause / 4 * (email.number % 16) / 16
}
