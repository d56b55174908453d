//! Runs NATS JetStream for the comparison: starts three servers and publishes with a fast client.
//! Invariant: every message is written to a file, replicated and synced before its `PubAck`. Everdesk's acks give the
//! same guarantee.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use harness::cluster::{NodeProcess, cpu_of, directory, free_port};
use harness::wait;
use serde_json::{Value, json};

use crate::Load;
use crate::closed_loop::{ClosedLoop, Lane};
use crate::results::LevelResult;
use crate::target::Counters;
use crate::texts::Texts;
use crate::wire::{Answer, BufferedSocket, Wire, find, put_number, take_number};

const SERVERS: usize = 3;
const STREAM_SETUP_TIMEOUT: Duration = Duration::from_secs(60);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, clap::Args)]
pub struct NatsOptions {
    /// The `nats-server` binary, which compare.sh installs.
    #[arg(long, env = "NATS_SERVER")]
    server: PathBuf,
    /// Number of streams, each with three replicas. Sockets are spread over them. With 64 messages or more in flight, one stream is the fastest.
    #[arg(long, default_value_t = 1)]
    streams: usize,
    /// JetStream's `sync_interval`.
    #[arg(long, default_value = "always")]
    sync_interval: String,
}

/// Three NATS servers. Dropping this value kills them.
pub struct Servers {
    processes: Vec<NodeProcess>,
    clients: Vec<String>,
    streams: usize,
    // This field is last, because the directory must be dropped after the processes that write to it.
    dir: tempfile::TempDir,
}

/// Measures every level on the same three servers.
/// # Errors
/// The servers do not start, or a publish is refused permanently.
pub async fn measure(load: &Load, options: &NatsOptions) -> anyhow::Result<Vec<LevelResult>> {
    let servers = Servers::open(options).await?;
    let mut levels = Vec::new();
    for in_flight in load.levels() {
        let level = measure_level(&servers, load, in_flight).await?;
        eprintln!("nats     {level}");
        levels.push(level);
    }
    Ok(levels)
}

/// Measures one level with new connections.
/// # Errors
/// A publish is refused permanently.
pub async fn measure_level(servers: &Servers, load: &Load, in_flight: usize) -> anyhow::Result<LevelResult> {
    let sockets = load.sockets(in_flight);
    let mut lanes = Vec::with_capacity(sockets);
    let mut texts = load.texts();
    for number in 0..sockets {
        let addr = &servers.clients[number % SERVERS];
        // The stream is chosen independently of the server, so that some publishes are forwarded to a remote leader.
        let stream = number / SERVERS % servers.streams;
        let socket = connect(addr, &format!("_INBOX.l{in_flight}c{number}")).await?;
        lanes.push(Lane::new(socket, NatsWire::new(stream, in_flight, number, texts.fork())));
    }
    let counters = async || Counters {
        cpu: Some(servers.processes.iter().map(|process| cpu_of(process.pid())).sum()),
        ..Counters::read_local()
    };
    ClosedLoop::new(in_flight, lanes).run(load, counters).await
}

impl Servers {
    /// Starts the servers and creates their streams.
    /// # Errors
    /// They do not start.
    pub async fn open(options: &NatsOptions) -> anyhow::Result<Servers> {
        let servers = Servers::start(options)?;
        servers.create_streams().await.with_context(|| servers.log_tails())?;
        Ok(servers)
    }

    fn start(options: &NatsOptions) -> anyhow::Result<Servers> {
        let dir = directory()?;
        let port = |_| free_port();
        let clients: Vec<u16> = (0..SERVERS).map(port).collect::<Result<_, _>>()?;
        let peers: Vec<u16> = (0..SERVERS).map(port).collect::<Result<_, _>>()?;
        let routes: Vec<String> = peers.iter().map(|port| format!("\"nats://127.0.0.1:{port}\"")).collect();
        let routes = routes.join(", ");
        let sync = &options.sync_interval;
        let mut processes = Vec::new();
        for (number, (client, peer)) in clients.iter().zip(&peers).enumerate() {
            let store = dir.path().join(format!("store-{number}"));
            let config = format!(
                "server_name: n{number}\nlisten: 127.0.0.1:{client}\n\
                 jetstream {{ store_dir: \"{}\", sync_interval: {sync}, max_file_store: 20GB, max_memory_store: 1GB }}\n\
                 cluster {{ name: bench, listen: 127.0.0.1:{peer}, routes: [{routes}] }}\n",
                store.display()
            );
            let file = dir.path().join(format!("{number}.conf"));
            std::fs::write(&file, config)?;
            let args = ["-c".to_owned(), file.display().to_string()];
            processes.push(NodeProcess::start(&options.server, &args, &dir.path().join(format!("{number}.log")))?);
        }
        let clients = clients.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        Ok(Servers { processes, clients, streams: options.streams.max(1), dir })
    }

    async fn create_streams(&self) -> anyhow::Result<()> {
        for stream in 0..self.streams {
            let config = json!({
                "name": format!("S{stream}"), "subjects": [format!("s{stream}.>")], "storage": "file",
                "retention": "limits", "num_replicas": SERVERS,
            });
            let mut last = Value::Null;
            let what = format!("stream S{stream}");
            let created = wait::until(&what, STREAM_SETUP_TIMEOUT, async || {
                let answer = api_request(&self.clients[0], &format!("$JS.API.STREAM.CREATE.S{stream}"), &config).await;
                last = answer.unwrap_or_else(|error| json!({ "error": format!("{error:#}") }));
                last["error"].is_null().then_some(())
            });
            created.await.with_context(|| last.to_string())?;
        }
        Ok(())
    }

    fn log_tails(&self) -> String {
        let log = std::fs::read_to_string(self.dir.path().join("0.log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(10)..].join("\n")
    }
}

/// Connects and subscribes to `inbox.*`. Returns once the server has handled both.
async fn connect(addr: &str, inbox: &str) -> anyhow::Result<BufferedSocket> {
    let mut socket = BufferedSocket::connect(addr).await?;
    let hello = "CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true,\"no_responders\":true,\"protocol\":1}";
    socket.out.extend_from_slice(format!("{hello}\r\nSUB {inbox}.* 1\r\nPING\r\n").as_bytes());
    socket.flush().await?;
    loop {
        while let Some(end) = find(socket.unread(), b"\r\n") {
            let text = String::from_utf8_lossy(&socket.unread()[..end]).into_owned();
            socket.advance(end + 2);
            ensure!(!text.starts_with("-ERR"), "{text}");
            if text == "PONG" {
                return Ok(socket);
            }
        }
        socket.read().await?;
    }
}

/// Sends one request to the JetStream API and returns the answer.
async fn api_request(addr: &str, subject: &str, body: &Value) -> anyhow::Result<Value> {
    let exchange = async {
        let mut socket = connect(addr, "_INBOX.api").await?;
        let body = body.to_string();
        let request = format!("PUB {subject} _INBOX.api.1 {}\r\n{body}\r\n", body.len());
        socket.out.extend_from_slice(request.as_bytes());
        socket.flush().await?;
        loop {
            if let Some(frame) = parse_frame(socket.unread())? {
                let whole = socket.unread()[frame.head..frame.end].to_vec();
                socket.advance(frame.end);
                match frame.kind {
                    // The JSON parser ignores the line break after the payload.
                    Kind::Message { .. } => return Ok(serde_json::from_slice(&whole)?),
                    Kind::NoResponders => bail!("JetStream does not answer yet"),
                    _ => continue,
                }
            }
            socket.read().await?;
        }
    };
    tokio::time::timeout(RESPONSE_TIMEOUT, exchange).await.context("no answer")?
}

/// One publisher on one socket.
struct NatsWire {
    /// `PUB <subject> <inbox>.`
    head: Vec<u8>,
    /// ` <size>\r\n`
    before_text: Vec<u8>,
    texts: Texts,
}

impl NatsWire {
    fn new(stream: usize, in_flight: usize, number: usize, texts: Texts) -> Self {
        NatsWire {
            head: format!("PUB s{stream}.c{number} _INBOX.l{in_flight}c{number}.").into_bytes(),
            before_text: format!(" {}\r\n", texts.size()).into_bytes(),
            texts,
        }
    }
}

impl Wire for NatsWire {
    fn put(&mut self, n: u64, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.head);
        put_number(n, out);
        out.extend_from_slice(&self.before_text);
        out.extend_from_slice(self.texts.next_text());
        out.extend_from_slice(b"\r\n");
    }

    fn take(&mut self, input: &[u8], out: &mut Vec<u8>) -> anyhow::Result<Option<(usize, Option<Answer>)>> {
        let Some(frame) = parse_frame(input)? else { return Ok(None) };
        let answer = match frame.kind {
            Kind::Message { n } => {
                let payload = &input[frame.head..frame.end - 2];
                // A `PubAck` is `{"stream":"S0","seq":7}`. An error has `"error":{...}` before or after the stream.
                let acked = payload.starts_with(b"{\"stream\":") && find(payload, b"\"error\"").is_none();
                Some(if acked { Answer::Acked { n } } else { Answer::Refused { n, after: RETRY_AFTER } })
            }
            Kind::NoResponders => bail!("no JetStream leader answers"),
            Kind::Ping => {
                out.extend_from_slice(b"PONG\r\n");
                None
            }
            Kind::Other => None,
        };
        Ok(Some((frame.end, answer)))
    }
}

enum Kind {
    /// A message on `<inbox>.<n>`.
    Message {
        n: u64,
    },
    NoResponders,
    Ping,
    Other,
}

struct NatsFrame {
    kind: Kind,
    head: usize,
    end: usize,
}

/// Returns the first protocol line in `input` with its payload, or `None` if it is not complete yet.
fn parse_frame(input: &[u8]) -> anyhow::Result<Option<NatsFrame>> {
    let Some(line_end) = find(input, b"\r\n") else { return Ok(None) };
    let line = &input[..line_end];
    let head = line_end + 2;
    if line.starts_with(b"MSG ") || line.starts_with(b"HMSG ") {
        let mut fields = line.split(|&byte| byte == b' ');
        let subject = fields.nth(1).context("no subject")?;
        let length = fields.next_back().and_then(take_number).context("no length")?.0;
        let end = head + usize::try_from(length)? + 2;
        let n = subject.rsplit(|&byte| byte == b'.').next().and_then(take_number).context("no number")?.0;
        let kind = if line.starts_with(b"HMSG ") { Kind::NoResponders } else { Kind::Message { n } };
        return Ok((input.len() >= end).then_some(NatsFrame { kind, head, end }));
    }
    ensure!(!line.starts_with(b"-ERR"), "{}", String::from_utf8_lossy(line));
    let kind = if line == b"PING" { Kind::Ping } else { Kind::Other };
    Ok(Some(NatsFrame { kind, head, end: head }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::texts::TextKind;

    #[test]
    fn pub_acks_parse_as_acks_and_errors_as_refusals() {
        let mut wire = NatsWire::new(0, 1, 0, Texts::new(TextKind::Letter, 5));
        let mut out = Vec::new();
        let ack = b"MSG _INBOX.l1c0.7 1 23\r\n{\"stream\":\"S0\",\"seq\":7}\r\nPING\r\n";
        let (len, answer) = wire.take(ack, &mut out).unwrap().unwrap();
        assert_eq!(answer, Some(Answer::Acked { n: 7 }));
        assert_eq!(&ack[len..], b"PING\r\n");
        assert_eq!(wire.take(&ack[len..], &mut out).unwrap(), Some((6, None)));
        assert_eq!(out, b"PONG\r\n");
        assert_eq!(wire.take(&ack[..30], &mut out).unwrap(), None);
        let error = b"MSG _INBOX.l1c0.8 1 21\r\n{\"error\":{\"code\":503}}\r\n";
        assert!(matches!(wire.take(error, &mut out), Ok(None) | Ok(Some((_, Some(Answer::Refused { n: 8, .. }))))));
    }
}
