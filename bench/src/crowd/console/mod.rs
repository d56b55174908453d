//! Agents who work as in the console: they follow the live inbox, and read, type and answer every message at once.
//! Invariant: a message is answered once, although later agents also receive it.

mod api;
mod pane;
mod polls;

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};
use everdesk_client::http;
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::cluster::Cluster;
use harness::socket::{Incoming, Socket};
use serde_json::{Value, json};
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

use self::api::Api;
use self::polls::Pushes;
use super::{Activity, Outcomes};
use crate::bots::request;
use crate::channels::SITE;
use crate::desk::PASSWORD;

/// Conversations that an agent can have at once.
pub const CAPACITY: usize = 100;
/// One in this many consoles shows the queue. The others show their own conversations.
const QUEUE_EVERY: usize = 10;
/// Signing in hashes a password, so more would only wait for a core.
const SIGN_IN_CONCURRENCY: usize = 2;
/// Frames that wait for a console's socket.
const FRAMES_LEN_MAX: usize = 256;
const PING_INTERVAL: Duration = Duration::from_secs(15);
const WELCOME_TIMEOUT: Duration = Duration::from_secs(10);
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// The consoles of a site. They work until this is dropped.
pub struct Consoles {
    team: Rc<Team>,
    all: Vec<Rc<Console>>,
    tasks: JoinSet<()>,
}

impl Consoles {
    pub fn count(&self) -> usize {
        self.all.len()
    }

    pub fn is_on(&self, activity: Activity) -> bool {
        self.team.is_on(activity)
    }

    /// Until this is called, consoles load only what they need to answer. All first conversations begin within seconds,
    /// which is far faster than agents open them.
    pub fn end_warm_up(&self) {
        self.team.is_warming_up.set(false);
    }

    /// # Errors
    /// A console has stopped.
    pub async fn switch_off(&self, activity: Activity) -> anyhow::Result<()> {
        self.team.switched_off.borrow_mut().push(activity);
        if matches!(activity, Activity::Overview | Activity::LiveInbox) {
            for console in &self.all {
                console.frames.send(("inbox", console.subscription())).await?;
            }
        }
        Ok(())
    }
}

/// The build whose console is imitated. It is always that of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Build {
    Release05,
    Current,
}

struct Team {
    size: usize,
    switched_off: RefCell<Vec<Activity>>,
    is_warming_up: Cell<bool>,
    build: Build,
    has_sla: bool,
    /// The seq of the last answered message of each session.
    answered: RefCell<HashMap<String, u64>>,
    outcomes: Rc<Outcomes>,
}

impl Team {
    fn is_on(&self, activity: Activity) -> bool {
        !self.switched_off.borrow().contains(&activity)
    }
}

struct Console {
    team: Rc<Team>,
    api: Api,
    agent: String,
    shows_queue: bool,
    /// The verb and body of frames to send.
    frames: mpsc::Sender<(&'static str, Value)>,
    seat_changed: Notify,
    own_changed: Notify,
    /// Wakes the request for ticket numbers.
    rows_changed: Notify,
    /// Wakes the request for the agent's totals.
    event_arrived: Notify,
    /// Whether the agent's own list has more than one page.
    has_more_own: Cell<bool>,
    pushes: Pushes,
    /// The sessions whose rows the agent's list shows.
    rows: RefCell<HashSet<String>>,
    /// The session that the agent has opened last.
    shown: RefCell<String>,
    last_question: RefCell<String>,
}

/// Signs in `size` agents with an administrator's token.
/// # Errors
/// A node rejects an agent.
pub async fn start(cluster: &Cluster, token: &str, size: usize, outcomes: Rc<Outcomes>) -> anyhow::Result<Consoles> {
    let addr = &cluster.node(1).client;
    let sla = request(addr, token, "GET", "/v1/sla", &Value::Null).await?;
    let document = request(addr, token, "GET", "/v1/openapi.json", &Value::Null).await?;
    let build =
        if document["paths"]["/v1/conversations/{session}/pane"].is_null() { Build::Release05 } else { Build::Current };
    let team = Rc::new(Team {
        size,
        switched_off: RefCell::default(),
        is_warming_up: Cell::new(true),
        build,
        has_sla: !sla["first_response_seconds"].is_null(),
        answered: RefCell::default(),
        outcomes,
    });
    let signing_in = stream::iter(0..size).map(|number| Box::pin(sign_in(addr, token, number)));
    let logins: Vec<(String, String)> = signing_in.buffered(SIGN_IN_CONCURRENCY).try_collect().await?;
    let mut consoles = Consoles { team: team.clone(), all: Vec::new(), tasks: JoinSet::new() };
    for (number, (agent, token)) in logins.into_iter().enumerate() {
        let (frames, outgoing) = mpsc::channel(FRAMES_LEN_MAX);
        let console = Rc::new(Console {
            team: team.clone(),
            api: Api::new(cluster.clients_from(number).swap_remove(0), token, build, team.outcomes.clone()),
            agent,
            shows_queue: number.is_multiple_of(QUEUE_EVERY),
            frames,
            seat_changed: Notify::new(),
            own_changed: Notify::new(),
            rows_changed: Notify::new(),
            event_arrived: Notify::new(),
            has_more_own: Cell::new(false),
            pushes: Pushes::default(),
            rows: RefCell::default(),
            shown: RefCell::default(),
            last_question: RefCell::default(),
        });
        let socket = Box::pin(console.connect()).await?;
        consoles.all.push(console.clone());
        consoles.tasks.spawn_local(async move {
            tokio::join!(Box::pin(console.poll()), Box::pin(console.stay_connected(socket, outgoing)));
        });
    }
    Ok(consoles)
}

/// Adds an agent, and returns their ID and token.
async fn sign_in(addr: &str, token: &str, number: usize) -> anyhow::Result<(String, String)> {
    let name = format!("agent-{number}");
    request(addr, token, "POST", "/v1/agents", &json!({ "name": name, "password": PASSWORD })).await?;
    let login = http::login(addr, SITE, &name, PASSWORD).await?;
    let seat = json!({ "capacity": CAPACITY, "channels": [{ "channel": "email", "capacity": 0 }] });
    request(addr, token, "PUT", &format!("/v1/seats/{}", login.agent), &seat).await?;
    Ok((login.agent.to_string(), login.token))
}

impl Console {
    async fn connect(&self) -> anyhow::Result<Socket> {
        let mut hello = json!({ "token": self.api.token, "device": "rest", "resume": [] });
        if self.team.build == Build::Current {
            hello["defer_tickets"] = json!(true);
        }
        let mut socket = Socket::open(&self.api.addr).await?;
        socket.send(&json!({ "id": 1, "hello": hello })).await?;
        let first = socket.next(WELCOME_TIMEOUT).await?;
        let is_welcome = matches!(&first, Incoming::Frame(frame) if !frame["welcome"].is_null());
        ensure!(is_welcome, "expected a welcome, got {first:?}");
        socket.send(&json!({ "id": 2, "inbox": self.subscription() })).await?;
        socket.send(&json!({ "id": 3, "seat": { "state": "online" } })).await?;
        Ok(socket)
    }

    fn subscription(&self) -> Value {
        let mut lists = vec![json!({ "agent": self.agent })];
        lists.extend(self.shows_queue.then(|| json!({ "states": ["waiting"] })));
        // A build that does not push the overview ignores that field.
        json!({ "on": self.team.is_on(Activity::LiveInbox), "lists": lists, "overview": self.team.is_on(Activity::Overview) })
    }

    async fn stay_connected(self: &Rc<Self>, first: Socket, mut outgoing: mpsc::Receiver<(&'static str, Value)>) {
        let mut socket = Ok(first);
        loop {
            let ended = match socket {
                Ok(socket) => self.serve(socket, &mut outgoing).await,
                Err(error) => Err(error),
            };
            if let Err(error) = ended {
                self.team.outcomes.record_error(&error);
            }
            tokio::time::sleep(RECONNECT_DELAY).await;
            socket = Box::pin(self.connect()).await;
        }
    }

    /// Runs until the socket fails.
    async fn serve(
        self: &Rc<Self>,
        mut socket: Socket,
        outgoing: &mut mpsc::Receiver<(&'static str, Value)>,
    ) -> anyhow::Result<()> {
        let (mut tasks, mut loaded) = (JoinSet::new(), HashSet::new());
        let mut pings = tokio::time::interval(PING_INTERVAL);
        let mut id: u64 = 3;
        loop {
            let (verb, body) = tokio::select! {
                text = socket.next_text() => {
                    let Some(text) = text else { bail!("a node closed a console's socket") };
                    // Parsing the live inbox would take much of the load generator's core.
                    match text.strip_prefix(r#"{"inbox":"#) {
                        Some(push) => self.pushes.record(push),
                        None => self.handle(serde_json::from_str(&text)?, &mut loaded, &mut tasks),
                    }
                    continue;
                }
                Some(frame) = outgoing.recv() => frame,
                _ = pings.tick() => ("ping", json!({})),
            };
            id += 1;
            self.team.outcomes.record_request(|| format!("frame {verb}"));
            socket.send(&json!({ "id": id, verb: body })).await?;
        }
    }

    /// `loaded` has the sessions whose history the console has loaded.
    fn handle(self: &Rc<Self>, mut frame: Value, loaded: &mut HashSet<String>, tasks: &mut JoinSet<()>) {
        while tasks.try_join_next().is_some() {}
        if !frame["seat"].is_null() {
            self.seat_changed.notify_one();
        }
        // A read mark or a typing indicator can arrive after the visitor has closed the conversation.
        if frame["error"]["code"].as_str().is_some_and(|code| !["forbidden", "closed"].contains(&code)) {
            self.team.outcomes.record_error(&anyhow!("a console received {frame}"));
        }
        // The ack of a reply replaces its event.
        if let Some(session) = frame["ack"]["session"].as_str().map(str::to_owned) {
            self.event_arrived.notify_one();
            return self.spawn(tasks, async move |console| console.load_deadline(&session).await);
        }
        let Some(event) = frame.get_mut("event").map(Value::take) else { return };
        let session = event["session"].as_str().unwrap_or_default().to_owned();
        self.event_arrived.notify_one();
        // An assignment can replay the history.
        if self.team.answered.borrow().get(&session).is_some_and(|answered| Some(*answered) >= event["seq"].as_u64()) {
            return;
        }
        let (is_assigned, is_closed) = (event["kind"] == "assigned", event["kind"] == "closed");
        if is_assigned || is_closed {
            self.own_changed.notify_one();
            if self.team.build == Build::Release05 {
                self.rows_changed.notify_one();
            }
        }
        if is_closed {
            loaded.remove(&session);
            self.rows.borrow_mut().remove(&session);
            return self.spawn(tasks, async move |console| console.reload(&session, &event).await);
        }
        self.rows.borrow_mut().insert(session.clone());
        let is_new = loaded.insert(session.clone());
        if is_assigned || (is_new && !is_question(&event)) {
            self.spawn(tasks, async move |console| console.open(&session).await);
        } else if is_question(&event) {
            self.spawn(tasks, async move |console| console.answer(&session, &event).await);
        }
    }

    fn spawn(
        self: &Rc<Self>,
        tasks: &mut JoinSet<()>,
        work: impl AsyncFnOnce(&Console) -> anyhow::Result<()> + 'static,
    ) {
        let console = self.clone();
        tasks.spawn_local(async move {
            if let Err(error) = Box::pin(work(&console)).await {
                console.team.outcomes.record_error(&error);
            }
        });
    }

    /// Loads a conversation and its history, and answers its last question.
    async fn open(&self, session: &str) -> anyhow::Result<()> {
        let started = Instant::now();
        let (view, history) = self.load_conversation(session).await?;
        let question = history["events"].as_array().into_iter().flatten().rfind(|event| is_question(event));
        match question {
            Some(question) if view["agent"] == self.agent => {
                let details = Box::pin(self.load_details(session, &view, started.elapsed()));
                tokio::try_join!(Box::pin(self.answer(session, question)), details).map(drop)
            }
            _ => Ok(()),
        }
    }

    async fn answer(&self, session: &str, question: &Value) -> anyhow::Result<()> {
        let seq = question["seq"].as_u64().context("an event has no seq")?;
        if self.team.answered.borrow().get(session).is_some_and(|answered| *answered >= seq) {
            return Ok(());
        }
        self.team.answered.borrow_mut().insert(session.to_owned(), seq);
        let text = question["text"].as_str().unwrap_or_default();
        self.last_question.replace(text.to_owned());
        self.shown.replace(session.to_owned());
        self.mark_read(session, seq).await?;
        if self.team.is_on(Activity::Typing) {
            self.frames.send(("typing", json!({ "session": session, "on": true }))).await?;
        }
        for image in question["attachments"].as_array().into_iter().flatten() {
            self.api.get(image["url"].as_str().context("an attachment has no URL")?).await?;
        }
        if self.team.build == Build::Current {
            // The `cid` has the length of the console's hash.
            let reply = json!({ "session": session, "cid": format!("{seq:064x}"), "text": text });
            self.frames.send(("send", reply)).await?;
            return self.load_deadline(session).await;
        }
        let path = format!("/v1/conversations/{session}/events");
        let key = format!("{session}-{seq}");
        let reply = json!({ "text": text });
        tokio::try_join!(self.api.post(&path, &key, &reply), self.load_deadline(session))?;
        self.load_deadline(session).await
    }

    async fn mark_read(&self, session: &str, seq: u64) -> anyhow::Result<()> {
        if self.team.is_on(Activity::ReadMarks) {
            self.frames.send(("cursor", json!({ "session": session, "received": seq, "read": seq }))).await?;
        }
        Ok(())
    }
}

fn is_question(event: &Value) -> bool {
    event["kind"] == "message" && event["from"]["kind"] == "visitor"
}
