//! An SMTP server for tests. It can reject, stall and reset like real servers, and supports implicit TLS and STARTTLS.
//! Invariant: an email is marked as accepted only after the success reply was written completely, or if the test chose
//! `AcceptAndReset`.
//! Sources: RFC 5321, RFC 3207, RFC 8314.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

/// The maximum size of an email, in bytes.
const EMAIL_BYTES_MAX: usize = 4 << 20;

/// How the server responds to an email.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Accept,
    /// Sends this reply instead of 250 after the content, for example `451 later`.
    Reply(&'static str),
    /// Closes the connection after reading the content.
    Reset,
    /// Accepts the email, but closes the connection before replying.
    AcceptAndReset,
    /// Sends nothing for this long, then closes the connection.
    Stall(Duration),
    /// Accepts the email, but delays the reply for this long.
    AcceptLate(Duration),
}

/// A received email.
#[derive(Debug, Clone)]
pub struct Incoming {
    pub from: String,
    pub to: Vec<String>,
    pub text: Vec<u8>,
    pub accepted: bool,
    /// Whether it arrived over TLS.
    pub is_tls: bool,
}

/// The server's TLS mode.
#[derive(Clone)]
pub enum Tls {
    Never,
    /// TLS starts after the client sends STARTTLS.
    StartTls(Arc<ServerConfig>),
    Implicit(Arc<ServerConfig>),
}

type ResponsePolicy = dyn Fn(&Incoming, usize) -> Verdict + Send + Sync;

/// State that all connections share.
#[derive(Clone)]
struct Shared {
    received: Arc<Mutex<Vec<Incoming>>>,
    /// Commands that were sent without TLS.
    plaintext: Arc<Mutex<Vec<String>>>,
    decide: Arc<Mutex<Arc<ResponsePolicy>>>,
    /// The first four letters of a command to reject, and the reply to it.
    rejection: Arc<Mutex<Option<(&'static str, &'static str)>>>,
    tls: Tls,
}

/// The server. It stops when this is dropped.
pub struct SmtpServer {
    pub address: SocketAddr,
    shared: Shared,
    _tasks: JoinSet<()>,
}

impl SmtpServer {
    /// Listens on a free loopback port and accepts every email.
    /// # Errors
    /// The port cannot be bound.
    pub async fn start() -> anyhow::Result<SmtpServer> {
        SmtpServer::start_with(Tls::Never).await
    }

    /// Like `start`, with TLS.
    /// # Errors
    /// Same as `start`.
    pub async fn start_with(tls: Tls) -> anyhow::Result<SmtpServer> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let address = listener.local_addr()?;
        let decide: Arc<Mutex<Arc<ResponsePolicy>>> = Arc::new(Mutex::new(Arc::new(|_, _| Verdict::Accept)));
        let shared =
            Shared { received: Arc::default(), plaintext: Arc::default(), decide, rejection: Arc::default(), tls };
        let mut tasks = JoinSet::new();
        let server_state = shared.clone();
        tasks.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                let shared = server_state.clone();
                open.spawn(async move {
                    // An error here only means that the client disconnected.
                    let _ = connection(socket, &shared).await;
                });
            }
        });
        Ok(SmtpServer { address, shared, _tasks: tasks })
    }

    pub fn url(&self) -> String {
        format!("smtp-plain://{}", self.address)
    }

    /// Sets the response to future emails. `decide` receives the email and the number of earlier emails.
    pub fn decide(&self, decide: impl Fn(&Incoming, usize) -> Verdict + Send + Sync + 'static) {
        *self.shared.decide.lock() = Arc::new(decide);
    }

    /// Overrides the reply to one command, such as `MAIL`. `None` restores the normal replies.
    pub fn refuse(&self, command: Option<(&'static str, &'static str)>) {
        *self.shared.rejection.lock() = command;
    }

    /// Returns all emails in order of arrival.
    pub fn received(&self) -> Vec<Incoming> {
        self.shared.received.lock().clone()
    }

    pub fn accepted(&self) -> Vec<Incoming> {
        self.received().into_iter().filter(|email| email.accepted).collect()
    }

    /// Returns the command lines that arrived without TLS.
    pub fn plaintext_commands(&self) -> Vec<String> {
        self.shared.plaintext.lock().clone()
    }
}

async fn connection(socket: TcpStream, shared: &Shared) -> anyhow::Result<()> {
    match &shared.tls {
        Tls::Implicit(config) => {
            let socket = TlsAcceptor::from(config.clone()).accept(socket).await?;
            let mut session = SmtpSession { socket: BufReader::new(socket), is_tls: true, shared };
            session.greet().await?;
            session.serve().await?;
        }
        Tls::Never | Tls::StartTls(_) => {
            let mut session = SmtpSession { socket: BufReader::new(socket), is_tls: false, shared };
            session.greet().await?;
            if let (true, Tls::StartTls(config)) = (session.serve().await?, &shared.tls) {
                // Bytes that the client pipelined after STARTTLS are discarded, because they were not encrypted.
                let socket = TlsAcceptor::from(config.clone()).accept(session.socket.into_inner()).await?;
                SmtpSession { socket: BufReader::new(socket), is_tls: true, shared }.serve().await?;
            }
        }
    }
    Ok(())
}

/// One connection, with or without TLS.
struct SmtpSession<'a, S> {
    socket: BufReader<S>,
    is_tls: bool,
    shared: &'a Shared,
}

impl<S: AsyncRead + AsyncWrite + Unpin> SmtpSession<'_, S> {
    async fn greet(&mut self) -> anyhow::Result<()> {
        Ok(self.socket.write_all(b"220 sink.example ESMTP\r\n").await?)
    }

    /// Handles commands until the connection closes. Returns true if the client starts TLS.
    async fn serve(&mut self) -> anyhow::Result<bool> {
        // `at` is the index of the last email of this connection.
        let (mut from, mut to, mut at) = (String::new(), Vec::new(), 0);
        let offers_tls = !self.is_tls && matches!(self.shared.tls, Tls::StartTls(_));
        loop {
            let mut line = String::new();
            if self.socket.read_line(&mut line).await? == 0 {
                return Ok(false);
            }
            if !self.is_tls {
                self.shared.plaintext.lock().push(line.trim_end().to_owned());
            }
            let verb = line.get(..4).unwrap_or_default().to_ascii_uppercase();
            let refusal = self.shared.rejection.lock().filter(|(command, _)| *command == verb).map(|(_, reply)| reply);
            let reply = match verb.as_str() {
                _ if refusal.is_some() => refusal.unwrap_or_default(),
                "EHLO" if offers_tls => "250-sink.example\r\n250-8BITMIME\r\n250-STARTTLS\r\n250 SIZE 4194304",
                "EHLO" => "250-sink.example\r\n250-8BITMIME\r\n250-AUTH PLAIN LOGIN XOAUTH2\r\n250 SIZE 4194304",
                "STAR" if offers_tls => {
                    self.socket.write_all(b"220 go on\r\n").await?;
                    return Ok(true);
                }
                "AUTH" => "235 welcome",
                "MAIL" => {
                    (from, to) = (address(&line)?, Vec::new());
                    "250 ok"
                }
                "RCPT" if line.contains("<no-such-user@") => "550 no such user",
                "RCPT" => {
                    to.push(address(&line)?);
                    "250 ok"
                }
                "DATA" => {
                    self.socket.write_all(b"354 go on\r\n").await?;
                    let text = data(&mut self.socket).await?;
                    let is_tls = self.is_tls;
                    let email = Incoming { from: from.clone(), to: to.clone(), text, accepted: false, is_tls };
                    let (number, reply) = verdict(email, self.shared).await;
                    at = number;
                    match reply {
                        Some(reply) => reply,
                        None => return Ok(false),
                    }
                }
                "RSET" | "NOOP" => "250 ok",
                "QUIT" => {
                    self.socket.write_all(b"221 bye\r\n").await?;
                    return Ok(false);
                }
                _ => "502 what?",
            };
            self.socket.write_all(format!("{reply}\r\n").as_bytes()).await?;
            if reply == ACCEPTED
                && let Some(last) = self.shared.received.lock().get_mut(at)
            {
                last.accepted = true;
            }
        }
    }
}

const ACCEPTED: &str = "250 taken";

/// Stores the email. Returns its index and the reply, or `None` to close the connection without a reply.
async fn verdict(email: Incoming, shared: &Shared) -> (usize, Option<&'static str>) {
    let decide = shared.decide.lock().clone();
    let (at, verdict) = {
        let mut all = shared.received.lock();
        let (at, verdict) = (all.len(), decide(&email, all.len()));
        all.push(Incoming { accepted: verdict == Verdict::AcceptAndReset, ..email });
        (at, verdict)
    };
    let reply = match verdict {
        Verdict::Accept => Some(ACCEPTED),
        Verdict::Reply(reply) => Some(reply),
        Verdict::Reset | Verdict::AcceptAndReset => None,
        Verdict::AcceptLate(time) => {
            tokio::time::sleep(time).await;
            Some(ACCEPTED)
        }
        Verdict::Stall(time) => {
            tokio::time::sleep(time).await;
            None
        }
    };
    (at, reply)
}

fn address(line: &str) -> anyhow::Result<String> {
    let (_, rest) = line.split_once('<').context("no address")?;
    Ok(rest.split_once('>').context("no address")?.0.to_owned())
}

/// Reads the text between DATA and the closing dot.
async fn data<S: AsyncRead + Unpin>(socket: &mut BufReader<S>) -> anyhow::Result<Vec<u8>> {
    let mut text = Vec::new();
    loop {
        let mut line = Vec::new();
        ensure!(socket.read_until(b'\n', &mut line).await? > 0, "the connection closed during DATA");
        if line == b".\r\n" {
            return Ok(text);
        }
        let line = line.strip_prefix(b".").unwrap_or(&line);
        text.extend_from_slice(line);
        ensure!(text.len() <= EMAIL_BYTES_MAX, "the email is too large");
    }
}
