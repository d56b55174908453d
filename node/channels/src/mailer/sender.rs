//! Takes the next step of a session's email: seals it, or composes and sends it.
//! Invariant: an email is sent only under a lease in the log, which is renewed until its result is logged. So no leader
//! sends it again, unless this node stops or is cut off.

use super::chat_reader::ChatReader;
use super::compose::{self, Sealed, Site};
use super::transport::{ReplyRoute, Transport};
use super::{chat_page, peers, settings};
use crate::proposals::{propose, propose_until_answered};
use crate::retries;
use actix_web::web::Data;
use channels::email::address;
use channels::gate::{self, Recipient};
#[expect(clippy::disallowed_types, reason = "delivery to channels and by email")]
use chat::UnguardedReads;
use chat::limits::LEASE_MS;
use chat::{ChannelTask, OutgoingStep, OutgoingWork, SessionView};
use cluster::meta::MetaState;
use cluster::shard::{Shard, now_ms};
use futures_util::future::{Either, select};
use lettre::Message;
use node_base::supervisor::catch;
use node_base::util::circuit_breaker::State as Breaker;
use node_services::app::App;
use node_services::extensions::NodeHost;
use node_services::smtp::{Fault, Origin, SendError};
use node_services::transcript::DisplayNames;
use node_sockets::site::site_clock::SiteClock;
use parking_lot::Mutex;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, SecretBytes};
use proto::model::channel::FailureReason;
use proto::model::directory::IdentifierKind;
use proto::model::email::EmailRules;
use proto::model::outbox::{OutboxChange, Outcome, Purpose, Seal};
use proto::peer::ShardReply;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

const RENEW_INTERVAL: Duration = Duration::from_secs(3);
/// Pause after a shard or a desk did not answer.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// If the visitor has a page open, they are checked again after this time.
const PRESENT_PAUSE: Duration = Duration::from_secs(30);
/// Pause while the scan after an upgrade is still reporting unsubscriptions.
const SCAN_PAUSE: Duration = Duration::from_secs(5);
/// Pause for a site that has reached its limit per hour, and after the server refused the account.
const LIMIT_PAUSE: Duration = Duration::from_secs(60);
/// An email that is held back gets a new due time this often, so that it does not expire.
const POSTPONE_MS: u64 = 3_600_000;
/// The maximum wait for the latest state of the meta group.
const META_TIMEOUT: Duration = Duration::from_secs(3);
const NO_SERVER_TEXT: &str =
    "the site cannot send email: it needs base_url, and a mailbox that is on or --smtp-url on every node";
const SERVER_FAILS_TEXT: &str = "the cluster's SMTP server is failing: sending is paused";
const SITE_REFUSED_TEXT: &str = "the cluster's SMTP server keeps refusing this site's emails: sending is paused";
const LIMIT_TEXT: &str = "the site has reached its hourly limit of emails";

/// The emails that this node is sending. A lease can run out while their shard has no leader.
static SENDING: Mutex<BTreeSet<(SessionId, u64)>> = Mutex::new(BTreeSet::new());

/// The pause before an email's next step. `None`: it needs no worker until it is due again.
type Pause = Option<Duration>;

pub struct EmailSender<'a> {
    pub app: &'a Data<App>,
    pub shard: &'a Arc<Shard>,
    pub session: SessionId,
    pub number: u64,
}

/// An email that is due, with its site's name and rules.
struct Due {
    work: OutgoingWork,
    view: SessionView,
    name: String,
    rules: EmailRules,
}

/// The emails of the shard that need a worker now.
pub fn due_tasks(app: &App, shard: &Shard) -> Vec<(SessionId, ChannelTask)> {
    let sites = shard.peek(|state, _| state.outgoing_sites());
    if sites.is_empty() {
        return Vec::new();
    }
    let rules: BTreeMap<SiteId, EmailRules> =
        sites.into_iter().filter_map(|site| Some((site, settings::configured(app, site).ok()?))).collect();
    shard.peek(|state, _| state.email_tasks(&rules, now_ms()))
}

impl EmailSender<'_> {
    /// `slot` is held until a started attempt has ended.
    pub async fn step(&self, slot: OwnedSemaphorePermit) -> Pause {
        if SENDING.lock().contains(&(self.session, self.number)) {
            return None;
        }
        let work = self.read(|state, rows| state.outgoing_work(rows, self.session, self.number))??;
        // This node's copy of the settings may be older than the email, so it catches up before it gives one up.
        let is_set_up = settings::emails_missed_replies(self.app, work.site) && Transport::exists(self.app, work.site);
        if !is_set_up && !self.app.cluster.meta_catch_up(META_TIMEOUT).await {
            return Some(RETRY_PAUSE);
        }
        let rules = settings::configured(self.app, work.site).ok()?;
        let view = self.read(|state, rows| state.session(rows, self.session))?;
        let Some((view, (name, _))) = view.zip(settings::of(self.app, work.site)) else {
            return self.record(&work, work.dropped()).await;
        };
        let due = Due { work, view, name, rules };
        let Due { work, view, rules, .. } = &due;
        let promoted_ms = self.app.cluster.with_meta(MetaState::promoted_ms).flatten().unwrap_or(0);
        let reader = ChatReader { app: self.app, shard: self.shard };
        match work.next_step(rules, now_ms(), promoted_ms) {
            OutgoingStep::NotDue => None,
            OutgoingStep::Record(outcome) => self.record(work, outcome).await,
            OutgoingStep::Expire => {
                metrics::counter!("chat_email_missed_total").increment(1);
                tracing::warn!(session = %self.session, "an email was not sent, because it was due two days ago");
                self.record(work, work.dropped()).await
            }
            OutgoingStep::CollectIfClosed(_) | OutgoingStep::SealUnlessTaken if reader.is_taken(view).await => {
                self.record(work, work.dropped()).await
            }
            OutgoingStep::CollectIfClosed(outcome) => match reader.is_closed(work.site).await {
                Some(true) => self.record(work, outcome).await,
                Some(false) => self.record(work, work.dropped()).await,
                None => Some(RETRY_PAUSE),
            },
            OutgoingStep::SealIfAbsent if reader.can_read_in_chat(self.session, view).await => {
                self.hold(work, PRESENT_PAUSE).await
            }
            OutgoingStep::SealUnlessTaken | OutgoingStep::SealIfAbsent | OutgoingStep::Seal => {
                Box::pin(self.seal(work, rules)).await
            }
            OutgoingStep::Send => Box::pin(self.send(&due, slot)).await,
        }
    }

    async fn seal(&self, work: &OutgoingWork, rules: &EmailRules) -> Pause {
        let mut linked = Vec::new();
        if work.may_use_linked {
            let host = NodeHost(self.app.clone());
            match channels::customer::linked_claims(&host, work.site, self.session).await {
                Ok(claims) => linked = claims,
                Err(_) => return Some(RETRY_PAUSE),
            }
        }
        let mut secret = vec![0; chat::limits::EMAIL_SECRET_BYTES];
        getrandom::fill(&mut secret).ok()?;
        let secret = SecretBytes(secret);
        let seal =
            Seal { number: self.number, rechecks: work.email.rechecks, linked, secret, since_ms: rules.since_ms };
        Some(if self.log(work.site, OutboxChange::Seal(seal)).await { Duration::ZERO } else { RETRY_PAUSE })
    }

    /// Checks every limit, and then starts an attempt.
    async fn send(&self, due: &Due, slot: OwnedSemaphorePermit) -> Pause {
        let work = &due.work;
        if work.email.is_about_replies() {
            if address(&work.email.to).is_none() {
                return self.record(work, Outcome::Withheld(FailureReason::Unreachable)).await;
            }
            if !peers::knows_unsubscriptions(&self.app.cluster) {
                return self.hold(work, SCAN_PAUSE).await;
            }
        }
        let origin = Origin { site: work.site, email: Some((self.session, self.number)) };
        // An email about replies needs the site's URL for its links.
        let has_links = !work.email.is_about_replies() || !due.rules.base_url.is_empty();
        let transport = Transport::of_site(self.app, work.site).filter(|_| has_links);
        let Ok(stored) = self.stored_unsubscription(work).await else { return Some(RETRY_PAUSE) };
        let can_send = transport.is_some() || has_links && Box::pin(Transport::may_return(self.app, work.site)).await;
        if let Some(reason) = work.withheld(can_send, stored) {
            return self.record(work, work.withhold(reason)).await;
        }
        let Some(transport) = transport else {
            return self.record(work, work.retry(NO_SERVER_TEXT.to_owned(), now_ms())).await;
        };
        let mailer = self.app.mailer.as_deref().filter(|_| matches!(transport, Transport::Cluster(_)));
        let is_trial = match mailer.map_or(Breaker::Closed, |mailer| mailer.state()) {
            Breaker::Open(pause) => {
                return self.hold_because(work, pause.clamp(RETRY_PAUSE, LIMIT_PAUSE), SERVER_FAILS_TEXT).await;
            }
            Breaker::Trial => true,
            Breaker::Closed => false,
        };
        if let Some(pause) = mailer.and_then(|mailer| mailer.site_pause(origin)) {
            return self.hold_because(work, pause, SITE_REFUSED_TEXT).await;
        }
        let message = match Box::pin(self.compose(due, &transport)).await {
            Ok(message) => message,
            Err(outcome) => return self.record(work, outcome).await,
        };
        if let Some(outcome) = Box::pin(self.check_gate(work)).await {
            return self.record(work, outcome).await;
        }
        // Another worker may already be testing whether the server is back.
        if is_trial && !mailer.is_some_and(|mailer| mailer.try_once()) {
            return Some(RETRY_PAUSE);
        }
        // This follows the gate, so that refused confirmations do not use up the site's limit.
        if !transport.has_room(work.site) {
            return self.hold_because(work, LIMIT_PAUSE, LIMIT_TEXT).await;
        }
        let start = OutboxChange::Start { number: self.number, tries: work.email.tries, lease_ms: now_ms() + LEASE_MS };
        if !self.log(work.site, start).await {
            return Some(RETRY_PAUSE);
        }
        self.spawn_attempt(work.clone(), transport.send(message, origin, is_trial), slot);
        None
    }

    /// Reads the directory's entry for the recipient of missed replies, and corrects the session's copy of it.
    async fn stored_unsubscription(&self, work: &OutgoingWork) -> Result<Option<bool>, host::Error> {
        // The session would take a corrected copy for an unsubscription after the visitor's email.
        if !work.email.is_about_replies() || work.answers_email {
            return Ok(None);
        }
        let host = NodeHost(self.app.clone());
        let to = &work.email.to;
        let stored =
            channels::stored_unsubscriptions(&host, work.site, std::slice::from_ref(to)).await?.pop().flatten();
        if let Some(is_unsubscribed) = stored.filter(|stored| *stored != work.is_unsubscribed)
            && let Some(address) = chat::identifier_hash(work.site, IdentifierKind::Email, to)
        {
            self.log(work.site, OutboxChange::Subscription { address, is_unsubscribed }).await;
        }
        Ok(stored)
    }

    /// Counts a confirmation request against the limits of its recipient. Returns an outcome if it may not be sent.
    async fn check_gate(&self, work: &OutgoingWork) -> Option<Outcome> {
        if work.email.purpose != Purpose::Confirmation {
            return None;
        }
        let address = work.email.to.as_str();
        let to =
            Recipient { site: work.site, address, session: self.session, number: self.number, is_unverified: true };
        match gate::count_email(&NodeHost(self.app.clone()), to).await {
            Ok(Some(_)) => None,
            Ok(None) => Some(Outcome::Failed { reason: FailureReason::Other, detail: gate::TOO_MANY_TEXT.to_owned() }),
            Err(error) => Some(work.retry(error.detail, now_ms())),
        }
    }

    async fn compose(&self, due: &Due, transport: &Transport) -> Result<Message, Outcome> {
        let Due { work, view, name, rules } = due;
        let node = &self.app.cluster;
        let email = work.email.to_email(work.site, self.session);
        let unreadable = || work.retry("the conversation cannot be read now".to_owned(), now_ms());
        let key = self.read(|state, rows| state.email_preferences(rows, self.session)).ok_or_else(unreadable)?.key;
        let reader = ChatReader { app: self.app, shard: self.shard };
        let mut facts = Box::pin(reader.context(&email, view, key)).await.ok_or_else(unreadable)?;
        // After a sign-in, a reply still reaches agents, but a transcript invites none.
        let takes_replies = view.merged_into.is_none() || work.email.purpose == Purpose::Missed;
        let (mailbox, signed) = match Transport::reply_route(self.app, work.site) {
            ReplyRoute::Mailbox(address) if takes_replies => (Some(address), None),
            ReplyRoute::Signed(address) if takes_replies => (None, Some(address)),
            _ => (None, None),
        };
        facts.sealed = Some(Sealed { visitor: address(&email.to), at_ms: work.email.sealed_ms, mailbox });
        facts.chat = chat_page::of(node, view, &rules.base_url).await;
        let clock = SiteClock::of(node, work.site).await;
        let names = DisplayNames::read(node, work.site, DisplayNames::authors(&facts.events)).await;
        let site = Site { id: work.site, name, rules, clock: &clock, names: &names, replies_to: signed.as_ref() };
        let written = compose::write(transport.sender(), &site, &email, &facts).ok_or_else(|| work.dropped())?;
        written.map_err(|detail| Outcome::Failed { reason: FailureReason::Other, detail })
    }

    /// Sends the email and logs its outcome in a task that outlives this node's leadership. The server may take ten
    /// minutes to respond, and a stopping node does not wait for it.
    fn spawn_attempt(
        &self,
        work: OutgoingWork,
        sending: impl Future<Output = Result<(), SendError>> + Send + 'static,
        slot: OwnedSemaphorePermit,
    ) {
        let key = (self.session, self.number);
        let node = self.app.cluster.clone();
        let shard = self.shard.id;
        let attempt = async move {
            let command = |outcome| record_command(key.0, &work, outcome);
            let mut sending = Box::pin(sending);
            // A renewal is never interrupted, because it must not reach the log after the outcome.
            let sent = loop {
                let pause = Box::pin(tokio::time::sleep(RENEW_INTERVAL));
                if let Either::Left((sent, _)) = select(sending.as_mut(), pause).await {
                    break sent;
                }
                propose(&node, shard, command(Outcome::Renewed { lease_ms: now_ms() + LEASE_MS })).await;
            };
            let outcome = outcome_of(&work, sent);
            let has_failed = matches!(outcome, Outcome::Failed { .. });
            if propose_until_answered(&node, shard, command(outcome)).await && has_failed {
                metrics::counter!("chat_email_given_up_total").increment(1);
            }
        };
        SENDING.lock().insert(key);
        self.app.runtime.spawn(async move {
            // After a panic, the email is due again when its lease ends.
            catch("email-send", Box::pin(attempt)).await;
            SENDING.lock().remove(&key);
            drop(slot);
        });
    }

    /// Like [`Self::hold`], with a reason for the queue's list.
    async fn hold_because(&self, work: &OutgoingWork, pause: Duration, reason: &str) -> Pause {
        retries::record_pause(self.session, self.number, reason);
        self.hold(work, pause).await
    }

    /// Waits without a log entry, except for one an hour.
    async fn hold(&self, work: &OutgoingWork, pause: Duration) -> Pause {
        if work.email.due_ms.max(work.email.queued_ms) + POSTPONE_MS < now_ms() {
            self.record(work, Outcome::Postponed { due_ms: now_ms() }).await;
        }
        Some(pause)
    }

    async fn record(&self, work: &OutgoingWork, outcome: Outcome) -> Pause {
        let has_failed = matches!(outcome, Outcome::Failed { .. });
        let reply = self.shard.propose_and_wait(&record_command(self.session, work, outcome)).await;
        let is_logged = matches!(reply, ShardReply::Done);
        if is_logged && has_failed {
            metrics::counter!("chat_email_given_up_total").increment(1);
        }
        (!is_logged).then_some(RETRY_PAUSE)
    }

    /// Returns false if the change was refused, or its result is unknown.
    async fn log(&self, site: SiteId, change: OutboxChange) -> bool {
        let command = Command::Outbox { session: self.session, site, change: Box::new(change) };
        matches!(self.shard.propose_and_wait(&command).await, ShardReply::Done)
    }

    fn read<T>(
        &self,
        read: impl FnOnce(&mut chat::Shard, &dyn chat::Rows) -> Result<T, chat::ApplyError>,
    ) -> Option<T> {
        self.shard.peek(read).inspect_err(|error| self.shard.unreadable(error)).ok()
    }
}

fn record_command(session: SessionId, work: &OutgoingWork, outcome: Outcome) -> Command {
    let change = OutboxChange::Record { number: work.email.number, tries: work.email.tries, outcome };
    Command::Outbox { session, site: work.site, change: Box::new(change) }
}

fn outcome_of(work: &OutgoingWork, sent: Result<(), SendError>) -> Outcome {
    let Err(SendError { reason: detail, fault }) = sent else { return Outcome::Sent };
    match fault {
        Fault::Email => Outcome::Failed { reason: FailureReason::Unreachable, detail },
        Fault::Account => Outcome::AccountRefused { detail, due_ms: now_ms() + LIMIT_PAUSE.as_millis() as u64 },
        Fault::Transient => work.retry(detail, now_ms()),
    }
}
