//! `everdesk chat` sends terminal lines as messages and prints incoming events, with the same client that bots and
//! tests use.
//! Invariant: it exits only after every line was acked or permanently refused.

use anyhow::{Context, anyhow, bail};
use everdesk_client::{ChatClient, Config, Item, PendingAck, Via, http};
use node_base::util::saved_text::{Lines, password_hint};
use proto::client::{Act, ErrorCode, Event, EventKind, Party};
use proto::ids::SessionId;
use std::fs::File;
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};
use tokio::sync::mpsc;

/// The maximum number of unacknowledged lines. At the limit, no further line is read.
const LINES_MAX: usize = 64;
/// The maximum length of an input line, in bytes. The server's limit for messages is much lower.
const LINE_BYTES_MAX: usize = 1 << 20;

/// Whom to chat as.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Side {
    /// An anonymous visitor of the site.
    Visitor,
    /// An agent. Requires a username and a password.
    Agent,
}

/// Chat in the terminal: each line on standard input is sent as a message.
///
/// As an agent, you reply to the session with the most recent message. Use `/to SESSION` to switch sessions, `/close` to close the conversation and `/quit` to exit.
#[derive(Debug, clap::Args)]
pub struct ChatArgs {
    /// Whether to chat as a visitor or as an agent.
    #[arg(long = "as", value_enum)]
    pub side: Side,
    /// A node's HOST:PORT, or its https:// URL. Repeat the flag to allow failover to other nodes.
    #[arg(long = "node", default_value = "127.0.0.1:8080")]
    pub nodes: Vec<String>,
    /// The site's name.
    #[arg(long, default_value = "demo")]
    pub site: String,
    /// The agent's username.
    #[arg(long)]
    pub name: Option<String>,
    /// Read the agent's password from the first line of standard input.
    #[arg(long)]
    pub password_stdin: bool,
    /// Read the agent's password from the first line of this file.
    #[arg(long)]
    pub password_file: Option<PathBuf>,
    /// Transport. Use sse or poll where WebSockets are blocked.
    #[arg(long, value_enum, default_value_t = Via::Ws)]
    pub via: Via,
    /// Print each frame as it was received, one per line.
    #[arg(long)]
    pub json: bool,
}

/// Runs until standard input ends and everything is acked, or until `/quit`.
/// # Errors
/// No node answers, or the login is refused.
pub async fn run(args: ChatArgs) -> anyhow::Result<()> {
    let mut input = stdin_lines();
    let (config, session) = sign_in(&args, &mut input).await?;
    let me = config.me;
    let (client, items) = ChatClient::start(Config { raw: args.json, via: args.via, ..config });
    let (acks, acks_in) = mpsc::channel(LINES_MAX);
    let mut screen = Screen { json: args.json, me, session, stop_reason: None };
    let chat = ChatHandle { client, acks };
    chat_loop(chat, items, acks_in, &mut input, &mut screen).await
}

struct ChatHandle {
    client: ChatClient,
    acks: mpsc::Sender<PendingAck>,
}

async fn chat_loop(
    chat: ChatHandle,
    mut items: mpsc::Receiver<Item>,
    mut acks: mpsc::Receiver<PendingAck>,
    input: &mut mpsc::Receiver<String>,
    screen: &mut Screen,
) -> anyhow::Result<()> {
    // Wait for acks in a separate task, so that an unacknowledged line does not delay incoming events.
    let mut waits = tokio::task::JoinSet::new();
    waits.spawn(async move {
        while let Some(ack) = acks.recv().await {
            if let Err(error) = ack.acked().await {
                eprintln!("not sent: {error}");
            }
        }
    });
    let mut chat = Some(chat);
    // Keeps the client alive while the last acks come in.
    let client = chat.as_ref().map(|chat| chat.client.clone());
    loop {
        tokio::select! {
            item = items.recv() => match item {
                Some(item) => screen.show(item)?,
                None => break,
            },
            line = input.recv(), if chat.is_some() => {
                let should_continue = match (&chat, line) {
                    (Some(chat), Some(line)) => handle_line(chat, &line, screen).await?,
                    _ => false,
                };
                if !should_continue {
                    chat = None;
                }
            }
            _ = waits.join_next() => break,
        }
        if let Some(reason) = &screen.stop_reason {
            bail!("{reason}");
        }
    }
    // Before exiting, show the events that arrived with the last ack.
    while let Ok(item) = items.try_recv() {
        screen.show(item)?;
    }
    drop(client);
    Ok(())
}

/// Handles one input line. Returns false if the user wants to quit.
async fn handle_line(chat: &ChatHandle, line: &str, screen: &mut Screen) -> anyhow::Result<bool> {
    if line == "/quit" {
        return Ok(false);
    }
    if let Some(id) = line.strip_prefix("/to ") {
        match id.trim().parse() {
            Ok(session) => screen.session = Some(session),
            Err(error) => eprintln!("{error}"),
        }
        return Ok(true);
    }
    let Some(session) = screen.session else {
        if !line.is_empty() {
            eprintln!("no conversation yet: wait for a visitor, or choose one with /to SESSION");
        }
        return Ok(true);
    };
    if line == "/close" {
        if let Err(error) = chat.client.close(session).await {
            eprintln!("not closed: {error}");
        }
    } else if !line.is_empty() {
        let ack = chat.client.enqueue(session, line).await?;
        // A full queue of unacked lines makes the terminal wait; nothing typed is dropped.
        chat.acks.send(ack).await.ok().context("the waiting task ended")?;
    }
    Ok(true)
}

async fn sign_in(args: &ChatArgs, input: &mut mpsc::Receiver<String>) -> anyhow::Result<(Config, Option<SessionId>)> {
    let https_nodes = args.nodes.iter().filter(|node| node.to_ascii_lowercase().starts_with("https://")).count();
    if (1..args.nodes.len()).contains(&https_nodes) {
        bail!("--node: if one address starts with https://, all of them must");
    }
    let password = match (args.side, &args.name, &args.password_file) {
        (Side::Visitor, ..) => String::new(),
        (Side::Agent, None, _) => bail!("--as agent requires --name"),
        (Side::Agent, Some(_), Some(path)) => first_line(path)?,
        (Side::Agent, Some(_), None) if args.password_stdin => {
            input.recv().await.context("standard input ended before a password was read")?
        }
        (Side::Agent, Some(_), None) => bail!("--as agent requires --password-stdin or --password-file"),
    };
    let mut last = None;
    for node in &args.nodes {
        let signed_in = match (args.side, &args.name) {
            (Side::Agent, Some(name)) => http::login(node, &args.site, name, &password)
                .await
                .map(|agent| (Config::new(args.nodes.clone(), agent.token, Party::Agent(agent.agent)), None)),
            _ => http::create_visitor(node, &args.site).await.map(|new| {
                (Config::new(args.nodes.clone(), new.token, Party::Visitor(new.visitor)), Some(new.session))
            }),
        };
        match signed_in {
            Ok(signed_in) => return Ok(signed_in),
            // A node that is cut off from the cluster refuses, but the next one may work.
            Err(http::HttpError::Refused(refusal))
                if refusal.code == ErrorCode::Unavailable && Some(node) != args.nodes.last() => {}
            Err(refused @ http::HttpError::Refused(_)) => return Err(refused.into()),
            Err(error) => last = Some((node, error)),
        }
    }
    let (node, error) = last.context("no node was specified")?;
    Err(anyhow::Error::from(error)
        .context(format!("cannot connect to {node}: specify a node's client address with --node HOST:PORT")))
}

/// Reads standard input in a thread of its own: a blocked read must not keep the runtime from ending.
fn stdin_lines() -> mpsc::Receiver<String> {
    let (lines, lines_out) = mpsc::channel(LINES_MAX);
    std::thread::spawn(move || {
        let mut input = Lines::new(std::io::stdin().lock(), LINE_BYTES_MAX);
        loop {
            let line = match input.next_line() {
                Ok(Some(line)) => line,
                Ok(None) => return,
                Err(error) => return eprintln!("standard input: {error}"),
            };
            if lines.blocking_send(line).is_err() {
                return;
            }
        }
    });
    lines_out
}

fn first_line(path: &Path) -> anyhow::Result<String> {
    let shown = path.display();
    let file = File::open(path).with_context(|| format!("cannot read {shown}"))?;
    let line = Lines::new(BufReader::new(file), LINE_BYTES_MAX).next_line();
    let line = line.map_err(|error| anyhow!("{shown}: {error}"))?.unwrap_or_default();
    if let Some(hint) = password_hint(&line) {
        eprintln!("note: {shown}: {hint}");
    }
    Ok(line)
}

struct Screen {
    json: bool,
    me: Party,
    /// The session to which lines are sent: a visitor's own, or the one with the latest message.
    session: Option<SessionId>,
    stop_reason: Option<String>,
}

impl Screen {
    fn show(&mut self, item: Item) -> anyhow::Result<()> {
        if let Item::Stopped(error) = &item {
            self.stop_reason = Some(match error.code {
                ErrorCode::BadRequest => error.message.to_string(),
                _ => "the token is no longer valid: start the chat again".to_owned(),
            });
        }
        if let Item::Event(event) = &item {
            match (&event.kind, self.me) {
                // Another agent has the conversation now, so lines for it would be refused.
                (EventKind::Assigned { agent, .. }, Party::Agent(me)) if *agent != me => {
                    self.session.take_if(|session| *session == event.session);
                }
                (EventKind::Message { from: Party::Visitor(_), .. } | EventKind::Assigned { .. }, _) => {
                    self.session = Some(event.session);
                }
                _ => {}
            }
        }
        let line = match item {
            Item::Raw(text) => text,
            Item::ProtocolViolation(violation) => {
                eprintln!("protocol violation: {violation}");
                return Ok(());
            }
            Item::Connected { node, addr } => {
                eprintln!("connected to {node} at {addr}");
                return Ok(());
            }
            Item::Disconnected { reason } => {
                eprintln!("disconnected: {reason}");
                return Ok(());
            }
            Item::Event(event) if !self.json => format_event(&event),
            _ => return Ok(()),
        };
        let mut out = super::output::Output;
        writeln!(out, "{line}")?;
        out.flush()?;
        Ok(())
    }
}

fn format_event(event: &Event<'_>) -> String {
    let prefix = format!("{} #{}", &event.session.to_string()[..8], event.seq);
    match &event.kind {
        EventKind::Message { from, text, attachments, .. } if text.is_empty() && attachments.is_empty() => {
            format!("{prefix} {}: (recalled)", party(*from))
        }
        EventKind::Message { from, text, attachments, .. } => {
            let files: String = attachments.iter().map(|file| format!(" [{}]", clean(&file.name))).collect();
            format!("{prefix} {}: {}{files}", party(*from), clean(text))
        }
        EventKind::Assigned { agent, name } => {
            let name = name.as_ref().map_or_else(|| agent.to_string(), |name| clean(name));
            format!("{prefix} -- assigned to {name}")
        }
        EventKind::Closed { by, reason: None } => format!("{prefix} -- closed by {}", party(*by)),
        EventKind::Closed { by, reason: Some(reason) } => {
            format!("{prefix} -- closed by {}: {}", party(*by), clean(reason))
        }
        EventKind::Queued { by } => format!("{prefix} -- returned to the queue by {}", party(*by)),
        EventKind::Act { from, act, .. } => format!("{prefix} -- {} {}", party(*from), describe_action(act)),
        EventKind::Gone => format!("{prefix} -- (erased)"),
        EventKind::Erased { upto } => format!("{prefix} -- erased up to #{upto}"),
        _ => format!("{prefix} -- (agents only)"),
    }
}

fn describe_action(act: &Act) -> String {
    match act {
        Act::Note { text, .. } => format!("adds a private note: {}", clean(text)),
        Act::Edit { seq, text } => format!("edits #{seq}: {}", clean(text)),
        Act::Recall { seq } => format!("recalls #{seq}"),
        Act::React { seq, emoji, on } => format!("{} {} #{seq}", if *on { "adds" } else { "removes" }, clean(emoji)),
        Act::Label { label, on } => format!("{} label {}", if *on { "adds" } else { "removes" }, clean(label)),
        Act::Snooze { .. } => "snoozes the conversation".to_owned(),
        Act::Reopen { conversation: 0 } => "starts the first conversation".to_owned(),
        Act::Reopen { .. } => "reopens the conversation".to_owned(),
        Act::Rate { score, comment, .. } => format!("rates the conversation {score} out of 5: {}", clean(comment)),
        Act::Prompt { name, text, .. } => {
            format!("writes as {}: {}", clean(name.as_deref().unwrap_or("the site")), clean(text))
        }
        Act::Invite { text, .. } => format!("invites: {}", clean(text)),
        Act::Decline { seq } => format!("declines #{seq}"),
        Act::Ask { text, choices } => format!("asks: {} [{}]", clean(text), clean(&choices.join(" | "))),
        Act::Attribute { name, value, .. } => {
            format!("sets {} to {}", clean(name), clean(value.as_deref().unwrap_or("nothing")))
        }
        Act::Merge { session, upto } => format!("merged from {session}, up to #{upto}"),
    }
}

/// Replaces control characters, which could control the reader's terminal.
fn clean(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

fn party(party: Party) -> String {
    match party {
        Party::Visitor(_) => "visitor".to_owned(),
        Party::Agent(agent) => format!("agent {agent}"),
        Party::System => "everdesk".to_owned(),
    }
}
