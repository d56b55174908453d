//! A read-only IMAP connection to a mailbox's inbox. Source: RFC 3501.
//! Invariant: a response is parsed only if it is within the limits on size and nesting, because `imap_proto` has none.

use channels::email::MailServer;
use imap_proto::{AttributeValue, MailboxDatum, Response, ResponseCode};
use node_base::isolation;
use node_base::util::egress::CheckedAddresses;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use rustls_platform_verifier::ConfigVerifierExt;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The time limits for connecting and signing in, for a command, and for fetching an email.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
const FETCH_TIMEOUT: Duration = Duration::from_secs(180);
/// The maximum size of a response without an email, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// The maximum number of lists in one response, which also bounds their nesting.
const LISTS_MAX: usize = 16;
/// The maximum number of emails that one listing returns.
pub const LISTED_MAX: usize = 1_000;

static TLS: LazyLock<Result<Arc<ClientConfig>, rustls::Error>> = LazyLock::new(|| {
    // An error means that the crypto provider is already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
    ClientConfig::with_platform_verifier().map(Arc::new)
});

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

pub struct Inbox {
    stream: BufReader<Box<dyn Stream>>,
    tag: u32,
    /// Changes when the server renumbers the emails.
    pub validity: u32,
    pub count: u32,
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

impl From<std::io::Error> for ImapError {
    fn from(error: std::io::Error) -> ImapError {
        ImapError::Broken(error.to_string())
    }
}

impl Inbox {
    pub async fn open(server: &MailServer, to: &CheckedAddresses, login: (&str, &str)) -> Result<Inbox, ImapError> {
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
        Inbox { stream: BufReader::new(stream), tag: 0, validity: 0, count: 0 }
    }

    /// Starts TLS, and drops whatever was received before it.
    async fn encrypted(self, host: &str) -> Result<Inbox, ImapError> {
        let config = TLS.clone().map_err(|error| ImapError::Broken(error.to_string()))?;
        let name = ServerName::try_from(host.to_owned()).map_err(|error| ImapError::Broken(error.to_string()))?;
        let stream = tokio_rustls::TlsConnector::from(config).connect(name, self.stream.into_inner()).await?;
        Ok(Inbox::over(Box::new(stream)))
    }

    async fn sign_in(&mut self, (user, password): (&str, &str)) -> Result<(), ImapError> {
        let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
        let login = format!("LOGIN {} {}", quoted(user), quoted(password));
        self.run(&login, RESPONSE_BYTES_MAX, |_| {}).await.map_err(|error| match error {
            ImapError::Refused(reason) => {
                ImapError::Refused(format!("check username and password: {}", reason.replace(&quoted(password), "***")))
            }
            error => error,
        })?;
        // NetEase opens no folder for a client that has not identified itself. Source: RFC 2971.
        let id = concat!("ID (\"name\" \"Everdesk\" \"version\" \"", env!("CARGO_PKG_VERSION"), "\")");
        match self.run(id, RESPONSE_BYTES_MAX, |_| {}).await {
            Ok(()) | Err(ImapError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
        let (mut validity, mut count) = (0, 0);
        self.run("EXAMINE INBOX", RESPONSE_BYTES_MAX, |response| match response {
            Response::Data { code: Some(ResponseCode::UidValidity(found)), .. } => validity = found,
            Response::MailboxData(MailboxDatum::Exists(found)) => count = found,
            _ => {}
        })
        .await?;
        (self.validity, self.count) = (validity, count);
        Ok(())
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

    /// Fetches an email, or only its header if `section` is `HEADER`, without marking it as read. Returns `None` if it
    /// was deleted.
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
        Ok(raw)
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
        self.tag += 1;
        let tag = format!("a{} ", self.tag);
        self.stream.write_all(format!("{tag}{command}\r\n").as_bytes()).await?;
        self.stream.flush().await?;
        loop {
            let response = self.read_response(bytes_max).await?;
            if let Some(result) = response.strip_prefix(tag.as_bytes()) {
                let is_ok = result.get(..2).is_some_and(|status| status.eq_ignore_ascii_case(b"OK"));
                return if is_ok { Ok(()) } else { Err(ImapError::Refused(String::from_utf8_lossy(result).into())) };
            }
            match Response::from_bytes(&response) {
                Ok((_, parsed)) => each(parsed),
                // Skipping it could lose an email.
                Err(_) if response.split(|byte| *byte == b' ').nth(2) == Some(b"FETCH".as_slice()) => {
                    return Err(ImapError::Broken("the server sent a response that is not valid".into()));
                }
                Err(_) => {}
            }
        }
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

    /// An inbox whose server sends these bytes, whatever it is asked.
    fn inbox(responses: &str) -> Inbox {
        let stream = tokio::io::join(std::io::Cursor::new(responses.as_bytes().to_vec()), tokio::io::sink());
        Inbox { count: 1, ..Inbox::over(Box::new(stream)) }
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
    async fn responses_over_a_limit_are_not_parsed() {
        let nested = format!("* 1 FETCH (BODYSTRUCTURE {}\r\n", "(".repeat(50_000));
        for responses in ["* 1 FETCH (BODY[] {4000000000}\r\n", &nested, &"a".repeat(100_000)] {
            assert_eq!(inbox(responses).fetch(7, "", 1_000).await, Err(ImapError::TooLarge));
        }
    }
}
