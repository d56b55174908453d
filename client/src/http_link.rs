//! Exchanges a client's frames with one node over HTTP requests, with Server-Sent Events or long-polling.
//! Invariant: requests with frames are numbered and sent one after the other, so that none overtakes another.

use std::sync::Arc;
use std::time::Duration;

use proto::client::Encoded;
use proto::client::limits::{MISSED_PINGS_MAX, PING_INTERVAL};
use reqwest::redirect::{Action, Attempt, Policy};
use reqwest::{Client, Response};
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::address::Address;
use super::connector::Connector;
use super::handle::Via;
use super::link::OpenError;

/// The maximum number of unread frames. At the limit, nothing more is read from the node.
const FRAMES_MAX: usize = 256;

pub(super) struct HttpLink {
    client: Client,
    /// The URL to which frames are sent.
    address: String,
    /// Number of requests with frames so far.
    sent: u64,
    frames: mpsc::Receiver<Result<String, String>>,
    _reader: JoinSet<()>,
}

#[derive(Deserialize)]
struct Opened {
    connection: String,
}

#[derive(Deserialize)]
struct PollResponse {
    next: u64,
    frames: Vec<Box<RawValue>>,
    closed: Option<u16>,
}

fn text(error: reqwest::Error) -> String {
    error.without_url().to_string()
}

fn checked(response: Response) -> Result<Response, String> {
    if response.status().is_success() { Ok(response) } else { Err(format!("status {}", response.status().as_u16())) }
}

/// A redirect repeats the frames, which contain the token, so it must stay on the node's origin or upgrade it to HTTPS.
fn stay_on_origin(attempt: Attempt<'_>) -> Action {
    let to = attempt.url();
    let stays = attempt.previous().last().is_some_and(|from| {
        let is_upgrade = to.scheme() == "https" && from.host() == to.host() && from.port().or(to.port()).is_none();
        is_upgrade || from.origin() == to.origin()
    });
    if stays { Policy::default().redirect(attempt) } else { attempt.stop() }
}

impl HttpLink {
    pub async fn open(connector: &Connector, node: &Address, via: Via) -> Result<HttpLink, OpenError> {
        let base_url = &node.base_url;
        let open_error = |error: reqwest::Error| OpenError::new(node, error.without_url());
        // A plain address needs the roots too, because it may redirect to HTTPS.
        let tls = Arc::unwrap_or_clone(connector.rustls_config().await.map_err(|error| error.to_string())?);
        // A node that sends nothing for this long has failed, even if the connection still seems to be open.
        let client = Client::builder().no_proxy().read_timeout(PING_INTERVAL * (MISSED_PINGS_MAX + 1));
        let client =
            client.tls_backend_preconfigured(tls).redirect(Policy::custom(stay_on_origin)).build().map_err(text)?;
        let (frames_in, frames) = mpsc::channel(FRAMES_MAX);
        let mut reader = JoinSet::new();
        let address = if via == Via::Sse {
            let response = checked(client.get(format!("{base_url}/v1/sse")).send().await.map_err(open_error)?)?;
            let mut events = Events { response, bytes: Vec::new() };
            let (kind, data) = events.next().await?;
            let opened = serde_json::from_str::<Opened>(&data).ok().filter(|_| kind == "connection");
            let name = opened.ok_or_else(|| "the node returned no connection id".to_owned())?.connection;
            reader.spawn(async move {
                loop {
                    let frame = match events.next().await {
                        Ok((kind, data)) if kind == "closed" => Err(format!("closed with {data}")),
                        Ok((_, data)) => Ok(data),
                        Err(error) => Err(error),
                    };
                    let is_over = frame.is_err();
                    if frames_in.send(frame).await.is_err() || is_over {
                        return;
                    }
                }
            });
            format!("{base_url}/v1/sse/{name}")
        } else {
            let response = checked(client.post(format!("{base_url}/v1/poll")).send().await.map_err(open_error)?)?;
            let body = response.text().await.map_err(text)?;
            let opened: Opened = serde_json::from_str(&body).map_err(|error| error.to_string())?;
            let address = format!("{base_url}/v1/poll/{}", opened.connection);
            reader.spawn(poll(client.clone(), address.clone(), frames_in));
            address
        };
        Ok(HttpLink { client, address, sent: 0, frames, _reader: reader })
    }

    pub async fn write(&mut self, frames: &mut Vec<Encoded>) -> Result<(), String> {
        let body = frames.iter().map(|frame| &frame[..]).collect::<Vec<_>>().join(&b'\n');
        frames.clear();
        self.sent += 1;
        let address = format!("{}?n={}", self.address, self.sent);
        checked(self.client.post(address).body(body).send().await.map_err(text)?).map(drop)
    }

    /// # Cancel safety
    /// Can be dropped at any time without losing a frame.
    pub async fn read(&mut self) -> Result<String, String> {
        self.frames.recv().await.unwrap_or_else(|| Err("closed".to_owned()))
    }
}

/// Requests frames until the connection ends.
async fn poll(client: Client, address: String, frames: mpsc::Sender<Result<String, String>>) {
    /// If a response is lost, the next request gets it again.
    const TRIES_MAX: u32 = 3;
    const PAUSE: Duration = Duration::from_millis(100);
    let (mut after, mut failed) = (0, 0);
    loop {
        let request = async {
            let response = checked(client.get(format!("{address}?after={after}")).send().await.map_err(text)?)?;
            let body = response.text().await.map_err(text)?;
            serde_json::from_str::<PollResponse>(&body).map_err(|error| error.to_string())
        };
        let response = match request.await {
            Ok(response) => response,
            Err(_) if failed < TRIES_MAX => {
                failed += 1;
                tokio::time::sleep(PAUSE).await;
                continue;
            }
            Err(error) => return drop(frames.send(Err(error)).await),
        };
        (after, failed) = (response.next, 0);
        for frame in response.frames {
            if frames.send(Ok(frame.get().to_owned())).await.is_err() {
                return;
            }
        }
        if let Some(code) = response.closed {
            return drop(frames.send(Err(format!("closed with {code}"))).await);
        }
    }
}

/// The events of an endless stream. Source: the HTML standard, "Server-sent events".
struct Events {
    response: Response,
    bytes: Vec<u8>,
}

impl Events {
    /// Reads the kind and the data of the next event.
    async fn next(&mut self) -> Result<(String, String), String> {
        loop {
            while let Some(end) = self.bytes.windows(2).position(|pair| pair == b"\n\n") {
                let block: Vec<u8> = self.bytes.drain(..end + 2).collect();
                if let Some(event) = parse_event(&String::from_utf8_lossy(&block)) {
                    return Ok(event);
                }
            }
            match self.response.chunk().await.map_err(text)? {
                Some(part) => self.bytes.extend_from_slice(&part),
                None => return Err("closed".to_owned()),
            }
        }
    }
}

/// Parses an event. `None`: the block contains only a comment.
fn parse_event(block: &str) -> Option<(String, String)> {
    let (mut kind, mut data) = ("message".to_owned(), Vec::new());
    for line in block.lines() {
        match line.split_once(": ") {
            Some(("event", name)) => name.clone_into(&mut kind),
            Some(("data", part)) => data.push(part),
            _ => {}
        }
    }
    (!data.is_empty()).then(|| (kind, data.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_event_reads_kind_and_data_and_skips_comments() {
        assert_eq!(parse_event(": still here\n\n"), None);
        assert_eq!(parse_event(":\n\n"), None);
        assert_eq!(parse_event("data: {\"a\": 1}\n\n"), Some(("message".into(), "{\"a\": 1}".into())));
        assert_eq!(parse_event("event: closed\ndata: {}\n\n"), Some(("closed".into(), "{}".into())));
    }

    #[tokio::test]
    async fn frames_and_passwords_do_not_follow_a_redirect_to_another_origin() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let bind = async || tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (first, other) = (bind().await, bind().await);
        let (address, target) = (first.local_addr().unwrap(), other.local_addr().unwrap());
        let redirect = async {
            let response = format!(
                "HTTP/1.1 307 Moved\r\nlocation: http://{target}/\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
            );
            while let Ok((mut client, _)) = first.accept().await {
                client.read_u8().await.unwrap();
                client.write_all(response.as_bytes()).await.unwrap();
                let _ = client.read_to_end(&mut Vec::new()).await;
            }
        };
        let requests = async {
            let node = Address::parse(&address.to_string()).unwrap();
            for via in [Via::Sse, Via::Poll] {
                let error = HttpLink::open(&Connector::default(), &node, via).await.err();
                assert_eq!(error, Some(OpenError::Temporary("status 307".to_owned())));
            }
            assert!(crate::http::login(&address.to_string(), "demo", "ann", "password").await.is_err());
        };
        tokio::select! {
            () = Box::pin(requests) => {}
            () = redirect => panic!("the server has stopped"),
            _ = other.accept() => panic!("the redirect was followed"),
        }
    }
}
