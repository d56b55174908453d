//! An IMAP connection to a mailbox, which never changes or deletes an email. Sources: RFC 3501, RFC 2177.
//! Invariant: a response is parsed only if it is within the limits on size and nesting, because `imap_proto` has none.

mod folders;
pub mod fuzzing;

pub use folders::{Folders, Header};

use channels::email::MailServer;
use channels::email::oauth::Login;
use imap_proto::{AttributeValue, Capability, MailboxDatum, Response, ResponseCode};
use node_base::isolation;
use node_base::util::egress::CheckedAddresses;
use node_base::util::tls_client;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

/// The time limits for connecting and signing in, for a command, and for fetching an email.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
const FETCH_TIMEOUT: Duration = Duration::from_secs(180);
/// How long one `IDLE` lasts. This finds dead connections, and emails that the server did not announce.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// The shortest time between two checks, even if the server announces emails without end.
const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The maximum size of a response without an email, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of lists in one response, which also bounds their nesting.
const LISTS_MAX: usize = 16;
/// The maximum number of emails that one listing returns.
pub const LISTED_MAX: usize = 1_000;
pub const INBOX: &str = "INBOX";
/// The start of a response with a folder's annotations. Source: RFC 5464.
const METADATA: &[u8] = b"* METADATA ";

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

pub struct Inbox {
    stream: BufReader<Box<dyn Stream>>,
    tag: u32,
    /// The name of the open folder, as the server spells it.
    pub folder: String,
    /// Changes when the server renumbers the emails.
    pub validity: u32,
    pub count: u32,
    can_idle: bool,
    /// Whether the server has announced an email since [`Inbox::examine`].
    pub has_news: bool,
    /// Whether other folders are read too. `IDLE` does not announce their emails.
    pub has_other_folders: bool,
    opened: Instant,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct MessageInfo {
    pub bytes: usize,
    /// When the server received the email, in seconds since 1970.
    pub received_s: i64,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImapError {
    /// The server answered `NO` or `BAD`. The connection still works.
    #[error("{0}")]
    Refused(String),
    #[error("a response of the server exceeds a limit")]
    TooLarge,
    #[error("{0}")]
    Broken(String),
}

/// How the server has answered a command so far.
#[derive(PartialEq, Eq)]
enum Progress {
    /// It waits for another line.
    Continue,
    Done,
}

impl From<std::io::Error> for ImapError {
    fn from(error: std::io::Error) -> ImapError {
        ImapError::Broken(error.to_string())
    }
}

impl Inbox {
    pub async fn open(server: &MailServer, to: &CheckedAddresses, login: &Login) -> Result<Inbox, ImapError> {
        isolation::check().map_err(|why| ImapError::Broken(why.into()))?;
        let opening = async {
            let mut inbox = Inbox::over(Box::new(TcpStream::connect(&to.addresses[..]).await?));
            if server.is_implicit_tls {
                inbox = inbox.encrypted(&server.host).await?;
            }
            if !inbox.read_response(RESPONSE_BYTES_MAX).await?.starts_with(b"* OK") {
                return Err(ImapError::Broken("the server is busy, or does not speak IMAP on this port".into()));
            }
            if !server.is_implicit_tls {
                match inbox.run("STARTTLS", RESPONSE_BYTES_MAX, |_| {}).await {
                    Ok(()) => inbox = inbox.encrypted(&server.host).await?,
                    Err(ImapError::Refused(_)) if to.allows_plain_text => {}
                    Err(ImapError::Refused(_)) => {
                        return Err(ImapError::Broken("the server does not offer TLS".into()));
                    }
                    Err(error) => return Err(error),
                }
            }
            inbox.sign_in(login).await?;
            Ok(inbox)
        };
        within(CONNECT_TIMEOUT, Box::pin(opening)).await
    }

    fn over(stream: Box<dyn Stream>) -> Inbox {
        Inbox {
            stream: BufReader::new(stream),
            tag: 0,
            folder: INBOX.to_owned(),
            validity: 0,
            count: 0,
            can_idle: false,
            has_news: false,
            has_other_folders: false,
            opened: Instant::now(),
        }
    }

    /// Starts TLS, and drops whatever was received before it.
    async fn encrypted(self, host: &str) -> Result<Inbox, ImapError> {
        let stream = tls_client::connect(host, self.stream.into_inner()).await?;
        Ok(Inbox::over(Box::new(stream)))
    }

    async fn sign_in(&mut self, login: &Login) -> Result<(), ImapError> {
        let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let (result, advice) = if login.is_token {
            (self.authenticate(login).await, "the access token was rejected: check the address and its permissions")
        } else {
            let command = format!("LOGIN {} {}", quoted(&login.user), quoted(&login.secret));
            (self.run(&command, RESPONSE_BYTES_MAX, |_| {}).await, "check username and password")
        };
        result.map_err(|error| match error {
            ImapError::Refused(reason) => {
                ImapError::Refused(format!("{advice}: {}", reason.replace(&quoted(&login.secret), "***")))
            }
            error => error,
        })?;
        // NetEase opens no folder for a client that has not identified itself. Source: RFC 2971.
        let id = concat!("ID (\"name\" \"Everdesk\" \"version\" \"", env!("CARGO_PKG_VERSION"), "\")");
        match self.run(id, RESPONSE_BYTES_MAX, |_| {}).await {
            Ok(()) | Err(ImapError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
        let mut can_idle = false;
        let is_idle = |one: &Capability<'_>| matches!(one, Capability::Atom(name) if name.eq_ignore_ascii_case("IDLE"));
        let listed = self.run("CAPABILITY", RESPONSE_BYTES_MAX, |response| {
            can_idle |= matches!(response, Response::Capabilities(all) if all.iter().any(is_idle));
        });
        match listed.await {
            Ok(()) | Err(ImapError::Refused(_)) => self.can_idle = can_idle,
            Err(error) => return Err(error),
        }
        self.examine().await
    }

    async fn authenticate(&mut self, login: &Login) -> Result<(), ImapError> {
        self.start("AUTHENTICATE XOAUTH2").await?;
        // A second challenge describes an error, and the server refuses after an empty response.
        let mut response = login.xoauth2();
        while self.read_result().await? == Progress::Continue {
            self.write_line(&std::mem::take(&mut response)).await?;
        }
        Ok(())
    }

    /// Opens the folder, or reads its state again.
    pub async fn examine(&mut self) -> Result<(), ImapError> {
        let mut validity = 0;
        let command = match self.folder.as_str() {
            INBOX => "EXAMINE INBOX".to_owned(),
            name => format!("EXAMINE \"{name}\""),
        };
        let examined = self.run(&command, RESPONSE_BYTES_MAX, |response| {
            if let Response::Data { code: Some(ResponseCode::UidValidity(found)), .. } = response {
                validity = found;
            }
        });
        within(COMMAND_TIMEOUT, examined).await?;
        (self.validity, self.has_news) = (validity, false);
        Ok(())
    }

    /// Returns when the inbox should be checked again. Without `IDLE`, that is after `interval`. `None`: the connection
    /// broke, and is at least `interval` old, so that a failing server gets no flood of logins.
    pub async fn wait_for_email(mut self, interval: Duration) -> Option<Inbox> {
        sleep(PAUSE_MIN).await;
        let waited = if self.has_news {
            Ok(())
        } else if self.can_idle {
            let time = if self.has_other_folders { interval } else { IDLE_TIME };
            within(time + COMMAND_TIMEOUT, self.idle(time)).await
        } else {
            sleep(interval).await;
            within(COMMAND_TIMEOUT, self.run("NOOP", RESPONSE_BYTES_MAX, |_| {})).await
        };
        match waited {
            Ok(()) => {}
            Err(ImapError::Refused(_)) => self.can_idle = false,
            Err(_) => {
                sleep_until(self.opened + interval).await;
                return None;
            }
        }
        Some(self)
    }

    async fn idle(&mut self, time: Duration) -> Result<(), ImapError> {
        self.start("IDLE").await?;
        if self.read_result().await? == Progress::Done {
            return Err(ImapError::Refused("the server ended IDLE at once".into()));
        }
        let until = Instant::now() + time;
        // The timeout interrupts only the wait for a first byte, never a response.
        while !self.has_news && timeout_at(until, self.stream.fill_buf()).await.is_ok() {
            let response = self.read_response(RESPONSE_BYTES_MAX).await?;
            if self.handle(&response, |_| {})? == Some(Progress::Done) {
                return Ok(());
            }
        }
        self.write_line("DONE").await?;
        self.read_result().await.map(drop)
    }

    /// The emails with the lowest UIDs that a command such as `UID FETCH 7:*` selects.
    pub async fn list(&mut self, fetch: &str) -> Result<BTreeMap<u32, MessageInfo>, ImapError> {
        let (mut all, command) = (BTreeMap::new(), format!("{fetch} (UID RFC822.SIZE INTERNALDATE)"));
        if self.count == 0 {
            return Ok(all);
        }
        let add = |response: Response<'_>| {
            let Response::Fetch(_, attributes) = response else { return };
            let (mut uid, mut bytes, mut received_s) = (None, None, 0);
            for attribute in attributes {
                match attribute {
                    AttributeValue::Uid(found) => uid = Some(found),
                    AttributeValue::Rfc822Size(found) => bytes = Some(found as usize),
                    AttributeValue::InternalDate(date) => {
                        let time = jiff::Timestamp::strptime("%d-%b-%Y %H:%M:%S %z", date.trim());
                        received_s = time.map_or(0, |time| time.as_second());
                    }
                    _ => {}
                }
            }
            all.extend(uid.zip(bytes.map(|bytes| MessageInfo { bytes, received_s })));
            if all.len() > LISTED_MAX {
                all.pop_last();
            }
        };
        within(COMMAND_TIMEOUT, self.run(&command, RESPONSE_BYTES_MAX, add)).await?;
        Ok(all)
    }

    /// Fetches an email, or only its header if `section` is `HEADER`, without marking it as read. Returns `None` if the
    /// response has no content, which can also happen for an email that exists.
    pub async fn fetch(&mut self, uid: u32, section: &str, bytes_max: usize) -> Result<Option<Vec<u8>>, ImapError> {
        let (mut raw, command) = (None, format!("UID FETCH {uid} (BODY.PEEK[{section}])"));
        let keep = |response: Response<'_>| {
            let Response::Fetch(_, attributes) = response else { return };
            for attribute in attributes {
                if let AttributeValue::BodySection { data: Some(data), .. } = attribute {
                    raw = Some(data.into_owned());
                }
            }
        };
        within(FETCH_TIMEOUT, self.run(&command, bytes_max + RESPONSE_BYTES_MAX, keep)).await?;
        Ok(raw.filter(|raw| !raw.trim_ascii().is_empty()))
    }

    pub async fn log_out(mut self) {
        let _ = timeout(Duration::from_secs(2), self.run("LOGOUT", RESPONSE_BYTES_MAX, |_| {})).await;
    }

    /// Sends a command, and passes its untagged responses to `each`.
    async fn run(
        &mut self,
        command: &str,
        bytes_max: usize,
        mut each: impl FnMut(Response<'_>),
    ) -> Result<(), ImapError> {
        self.start(command).await?;
        loop {
            let response = self.read_response(bytes_max).await?;
            if self.handle(&response, &mut each)? == Some(Progress::Done) {
                return Ok(());
            }
        }
    }

    async fn start(&mut self, command: &str) -> Result<(), ImapError> {
        self.tag += 1;
        let line = format!("a{} {command}", self.tag);
        self.write_line(&line).await
    }

    async fn write_line(&mut self, line: &str) -> Result<(), ImapError> {
        self.stream.write_all(format!("{line}\r\n").as_bytes()).await?;
        Ok(self.stream.flush().await?)
    }

    /// Skips untagged responses.
    async fn read_result(&mut self) -> Result<Progress, ImapError> {
        loop {
            let response = self.read_response(RESPONSE_BYTES_MAX).await?;
            if let Some(progress) = self.handle(&response, |_| {})? {
                return Ok(progress);
            }
        }
    }

    /// Passes an untagged response to `each`, and returns `None` for it.
    fn handle(&mut self, response: &[u8], each: impl FnOnce(Response<'_>)) -> Result<Option<Progress>, ImapError> {
        if let Some(result) = response.strip_prefix(format!("a{} ", self.tag).as_bytes()) {
            if result.get(..2).is_some_and(|status| status.eq_ignore_ascii_case(b"OK")) {
                return Ok(Some(Progress::Done));
            }
            return Err(ImapError::Refused(String::from_utf8_lossy(result).into()));
        }
        if response.starts_with(b"+") {
            return Ok(Some(Progress::Continue));
        }
        // No command asks for metadata, and `imap_proto` panics if a value is not UTF-8.
        if response.get(..METADATA.len()).is_some_and(|start| start.eq_ignore_ascii_case(METADATA)) {
            return Ok(None);
        }
        match Response::from_bytes(response) {
            Ok((_, Response::MailboxData(MailboxDatum::Exists(count)))) => {
                (self.has_news, self.count) = (self.has_news || count != self.count, count);
            }
            Ok((_, Response::Expunge(_))) => self.count = self.count.saturating_sub(1),
            Ok((_, parsed)) => each(parsed),
            // Skipping it could lose an email.
            Err(_) if response.split(|byte| *byte == b' ').nth(2) == Some(b"FETCH".as_slice()) => {
                return Err(ImapError::Broken("the server sent a response that is not valid".into()));
            }
            Err(_) => {}
        }
        Ok(None)
    }

    /// Reads one response: a line, which continues after each literal that it announces with `{bytes}`.
    async fn read_response(&mut self, bytes_max: usize) -> Result<Vec<u8>, ImapError> {
        let (mut response, mut lists) = (Vec::new(), 0);
        loop {
            let (start, line_bytes_max) = (response.len(), RESPONSE_BYTES_MAX);
            let read = (&mut self.stream).take(line_bytes_max as u64).read_until(b'\n', &mut response).await?;
            let line = &response[start..];
            lists += memchr::memchr_iter(b'(', line).count();
            if read == line_bytes_max || lists > LISTS_MAX || response.len() > bytes_max {
                return Err(ImapError::TooLarge);
            }
            if !line.ends_with(b"\n") {
                return Err(ImapError::Broken("the server closed the connection".into()));
            }
            let digits = line.strip_suffix(b"}\r\n").and_then(|line| line.rsplit(|byte| *byte == b'{').next());
            let Some(bytes) = digits.and_then(|digits| str::from_utf8(digits).ok()?.parse::<usize>().ok()) else {
                return Ok(response);
            };
            if bytes > bytes_max - response.len() {
                return Err(ImapError::TooLarge);
            }
            (&mut self.stream).take(bytes as u64).read_to_end(&mut response).await?;
        }
    }
}

async fn within<T>(time: Duration, work: impl Future<Output = Result<T, ImapError>>) -> Result<T, ImapError> {
    timeout(time, work).await.unwrap_or_else(|_| Err(ImapError::Broken("the server did not answer in time".into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn inbox(responses: &str) -> Inbox {
        fuzzing::inbox(responses.as_bytes())
    }

    #[tokio::test]
    async fn a_listing_has_sizes_and_dates_and_skips_other_responses() {
        let responses = "* 1 FETCH (UID 7 RFC822.SIZE 44 INTERNALDATE \" 2-Jan-1970 08:00:00 +0800\")\r\n\
            * 2 FETCH (UID 8 FLAGS (\\Seen))\r\n* XUNKNOWN\r\na1 OK 完成\r\n";
        let listed = inbox(responses).list("UID FETCH 7:*").await;
        assert_eq!(listed, Ok([(7, MessageInfo { bytes: 44, received_s: 86_400 })].into()));
    }

    #[tokio::test]
    async fn an_email_that_looks_like_a_response_is_fetched_whole() {
        let fetched = inbox("* 1 FETCH (UID 7 BODY[] {12}\r\na1 OK\r\n{9}\r\n)\r\na1 OK\r\n").fetch(7, "", 12).await;
        assert_eq!(fetched, Ok(Some(b"a1 OK\r\n{9}\r\n".to_vec())));
    }

    #[tokio::test]
    async fn idle_ends_on_new_email_and_falls_back_to_noop_if_refused() {
        let wait = |responses| Inbox { can_idle: true, ..inbox(responses) }.wait_for_email(Duration::ZERO);
        let woken = wait("+ idling\r\n* OK Still here\r\n* 1 EXPUNGE\r\n* 1 EXISTS\r\na1 OK\r\n").await.unwrap();
        assert!(woken.has_news && woken.can_idle);
        let refused = wait("a1 BAD unknown command\r\na2 OK\r\n").await.unwrap();
        assert!(!refused.can_idle && refused.wait_for_email(Duration::ZERO).await.is_some());
        assert!(wait("+ idling\r\n* BYE AccessTokenExpired\r\n").await.is_none());
    }

    #[tokio::test]
    async fn responses_over_a_limit_are_not_parsed() {
        let nested = format!("* 1 FETCH (BODYSTRUCTURE {}\r\n", "(".repeat(50_000));
        for responses in ["* 1 FETCH (BODY[] {4000000000}\r\n", &nested, &"a".repeat(100_000)] {
            assert_eq!(inbox(responses).fetch(7, "", 1_000).await, Err(ImapError::TooLarge));
        }
    }
}
