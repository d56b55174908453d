//! A simulated visitor who pauses, types a question, and waits for an agent or a bot to answer.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use everdesk_client::{ChatClient, Config, Item, ResumePoint, http};
use harness::http::Connection;
use harness::wait;
use proto::client::{Attachment, EventKind, Party};
use proto::ids::{AttachmentId, SessionId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::{Activity, Outcomes};
use crate::generator::TextGenerator;
use crate::{bots, channels};

pub const QUESTIONS_PER_CONVERSATION: usize = 5;
/// Entries of the bot's knowledge base.
pub const BOT_ENTRIES: usize = 1_000;
/// Generated questions from which visitors choose.
const QUESTIONS: usize = 100_000;
/// In the image scenario, one in this many questions has an image attached.
const IMAGE_EVERY: u32 = 20;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(120);
/// The typing previews before each question. Their number does not depend on the load.
const PREVIEWS: u32 = 3;
/// As `TYPING_INTERVAL_MS` in `web/protocol/online.ts`.
const PREVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// As `CURSOR_DELAY_MS` in `web/protocol/session.ts`.
const READ_MARK_DELAY: Duration = Duration::from_millis(200);

/// The questions that visitors ask, and the site that they visit.
pub struct Script {
    kind: &'static str,
    site: &'static str,
    questions: Vec<String>,
    image: Option<Vec<u8>>,
    switched_off: RefCell<Vec<Activity>>,
}

impl Script {
    pub fn text() -> Script {
        let mut generator = TextGenerator::new(1);
        let questions = (0..QUESTIONS).map(|_| generator.message()).collect();
        Script { kind: "text", site: channels::SITE, questions, image: None, switched_off: RefCell::default() }
    }

    /// Like `text`, with an image for some questions. The image is a noisy gradient, so that it compresses poorly.
    pub fn images() -> Script {
        let mut rng = fastrand::Rng::with_seed(1);
        let pixel = |x: u32, y: u32| image::Rgb([x / 4, y / 3, (x + y) / 6].map(|shade| shade as u8 + rng.u8(..32)));
        let mut jpeg = std::io::Cursor::new(Vec::new());
        image::RgbImage::from_fn(640, 480, pixel)
            .write_to(&mut jpeg, image::ImageFormat::Jpeg)
            .expect("JPEG holds RGB");
        Script { image: Some(jpeg.into_inner()), ..Script::text() }
    }

    pub fn bot() -> Script {
        let questions = bots::questions::mix(BOT_ENTRIES, QUESTIONS);
        Script { kind: "bot", site: bots::SITE, questions, image: None, switched_off: RefCell::default() }
    }

    pub fn switch_off(&self, activity: Activity) {
        self.switched_off.borrow_mut().push(activity);
    }

    fn is_on(&self, activity: Activity) -> bool {
        !self.switched_off.borrow().contains(&activity)
    }
}

/// Returns a random pause between 0.5 and 1.5 times `mean`.
pub fn think_time(mean: Duration) -> Duration {
    mean.mul_f64(0.5 + fastrand::f64())
}

pub struct Visitor {
    addr: String,
    token: String,
    session: SessionId,
    chat: ChatClient,
    items: mpsc::Receiver<Item>,
    script: Rc<Script>,
    outcomes: Rc<Outcomes>,
    /// Sends typing previews and read marks. As in the widget, they delay no question, and their errors are ignored.
    signals: JoinSet<()>,
}

impl Visitor {
    /// Creates a visitor at the first node that responds, and waits for the connection.
    /// # Errors
    /// No node accepts the visitor in time.
    pub async fn connect(nodes: &[String], script: Rc<Script>, outcomes: Rc<Outcomes>) -> anyhow::Result<Visitor> {
        let mut addrs = nodes.iter().cycle();
        let create = async || http::create_visitor(addrs.next()?, script.site).await.ok();
        let created = wait::until("a node accepts a visitor", CONNECT_TIMEOUT, create).await?;
        let (session, token) = (created.session, created.token);
        let config = Config::new(nodes.to_vec(), token.clone(), Party::Visitor(created.visitor));
        let (chat, items) =
            ChatClient::start(Config { resume: vec![ResumePoint { session, seq: 0, last_n: 0 }], ..config });
        let signals = JoinSet::new();
        let mut visitor = Visitor { addr: nodes[0].clone(), token, session, chat, items, script, outcomes, signals };
        let connected = visitor.read_until(|item| matches!(item, Item::Connected { .. }));
        timeout(CONNECT_TIMEOUT, connected).await.context("a visitor's connection timed out")??;
        Ok(visitor)
    }

    /// Asks a question at `due`. The response time counts from then, so a busy load generator cannot hide a delay.
    pub async fn ask_at(&mut self, due: Instant) {
        while self.signals.try_join_next().is_some() {}
        let text = self.script.questions[fastrand::usize(..QUESTIONS)].clone();
        if self.script.is_on(Activity::Typing) {
            self.signals.spawn_local(send_previews(self.chat.clone(), self.session, text.clone(), due));
        }
        // The bot's site has no agents, so after a handoff the visitor starts a new conversation.
        let has_bot = self.script.site == bots::SITE;
        let is_queued =
            |item: &Item| matches!(item, Item::Event(event) if matches!(event.kind, EventKind::Queued { .. }));
        match timeout_at(due, self.read_until(|item| has_bot && is_queued(item))).await {
            Ok(Ok(_)) => self.close().await,
            Ok(Err(error)) => self.outcomes.record_error(&error),
            Err(_) => {}
        }
        sleep_until(due).await;
        match timeout_at(due + RESPONSE_TIMEOUT, self.ask(text, due)).await.context("a question timed out").flatten() {
            Ok(kind) => self.outcomes.record_answer(kind, due, Instant::now()),
            Err(error) => self.outcomes.record_error(&error),
        }
    }

    /// Sends a message without waiting for its answer.
    /// # Errors
    /// The message is not acknowledged in time.
    pub async fn say(&self, text: &str) -> anyhow::Result<()> {
        timeout(RESPONSE_TIMEOUT, self.chat.send(self.session, text)).await??;
        Ok(())
    }

    pub async fn close(&self) {
        let closed = async { anyhow::Ok(timeout(RESPONSE_TIMEOUT, self.chat.close(self.session)).await??) };
        if let Err(error) = closed.await {
            self.outcomes.record_error(&error.context("closing a conversation failed"));
        }
    }

    /// Asks a question and waits for the answer. Returns the kind under which its response time is recorded.
    async fn ask(&mut self, text: String, due: Instant) -> anyhow::Result<&'static str> {
        let (kind, files) = match &self.script.image {
            Some(image) if fastrand::u32(..IMAGE_EVERY) == 0 => ("image", vec![self.upload(image).await?]),
            _ => (self.script.kind, Vec::new()),
        };
        let sent = Instant::now();
        let question_seq = self.chat.send_files(self.session, text, files).await?.seq;
        self.outcomes.record_ack(due, sent.elapsed());
        let is_answer = |item: &Item| {
            let Item::Event(event) = item else { return false };
            let is_from_agent = matches!(event.kind, EventKind::Message { from: Party::Agent(_), .. });
            event.seq > question_seq && (is_from_agent || event.bot.is_some())
        };
        if let Item::Event(answer) = self.read_until(is_answer).await?
            && self.script.is_on(Activity::ReadMarks)
        {
            self.signals.spawn_local(mark_read(self.chat.clone(), self.session, answer.seq));
        }
        Ok(kind)
    }

    async fn upload(&self, image: &[u8]) -> anyhow::Result<AttachmentId> {
        let bearer = format!("Bearer {}", self.token);
        // A node limits the concurrent uploads per address, and real visitors do not all share one.
        let from = format!("198.51.100.{}", self.session.0 % 251);
        let headers = [("Authorization", bearer.as_str()), ("Content-Type", "image/jpeg"), ("X-Forwarded-For", &from)];
        let mut connection = Connection::open(&self.addr).await?;
        let answer = connection.request("POST", "/v1/attachments?name=photo.jpg", &headers, image).await?;
        ensure!(answer.status == 200, "an upload returned {}: {}", answer.status, answer.text());
        Ok(serde_json::from_slice::<Attachment<'_>>(&answer.body)?.id)
    }

    async fn read_until(&mut self, is_wanted: impl Fn(&Item) -> bool) -> anyhow::Result<Item> {
        loop {
            match self.items.recv().await.context("a visitor's client has stopped")? {
                item if is_wanted(&item) => return Ok(item),
                Item::ProtocolViolation(violation) => bail!("a node violated the protocol: {violation:?}"),
                Item::Disconnected { .. } => self.outcomes.disconnects.update(|count| count + 1),
                _ => {}
            }
        }
    }
}

/// Sends growing parts of a question before it is due, and ends the typing indicator when it is.
async fn send_previews(chat: ChatClient, session: SessionId, text: String, due: Instant) {
    let length = text.chars().count();
    for nth in 1..=PREVIEWS {
        sleep_until(due - PREVIEW_INTERVAL * (PREVIEWS + 1 - nth)).await;
        let draft: String = text.chars().take(length * nth as usize / PREVIEWS as usize).collect();
        let _ = chat.draft(session, draft).await;
    }
    sleep_until(due).await;
    let _ = chat.typing(session, false).await;
}

async fn mark_read(chat: ChatClient, session: SessionId, seq: u64) {
    sleep_until(Instant::now() + READ_MARK_DELAY).await;
    let _ = chat.cursor(session, Some(seq), Some(seq)).await;
}
