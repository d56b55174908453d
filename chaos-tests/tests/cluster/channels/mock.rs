//! A messaging platform's API on loopback, which throttles, expires tokens and stalls on demand.
//! Invariant: a message with a known idempotency key is not shown to the visitor again.

use super::*;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// What happens to one request that sends a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Throttle,
    /// Invalidates the access token. A platform without one closes the connection instead.
    ExpireToken,
    /// Refuses the message with a text that repeats the request's credentials.
    Refuse,
    /// Shows the message, and responds only after [`Mock::release`].
    Stall,
}

#[derive(Default)]
pub struct State {
    /// The faults to inject into the next sends.
    pub faults: VecDeque<Fault>,
    pub stalls_downloads: bool,
    /// Whether WeChat encrypts its callbacks.
    pub is_safe_mode: bool,
    /// Limits the speed of bodies in both directions.
    pub bytes_per_s: Option<usize>,
    /// What a download returns instead of a small image.
    pub file: Option<Vec<u8>>,
    /// The request line, the headers and the body of each request.
    pub requests: Vec<String>,
    /// The texts that visitors have received. A file is `[file]`.
    pub shown: Vec<String>,
    /// The number of sends that were dropped because their idempotency key was known.
    pub repeats: usize,
    /// The number of requests that were stalled since the last release.
    pub stalled: usize,
    /// What WeCom returns to polls.
    pub history: Vec<Value>,
    /// Fixed responses, by path.
    pub pages: BTreeMap<&'static str, (u16, Value)>,
    /// The `Location` header of every response.
    pub location: Option<String>,
    keys: BTreeSet<String>,
    token: u32,
}

struct Shared {
    kind: Kind,
    url: String,
    state: Mutex<State>,
    releases: watch::Sender<()>,
}

/// The server. It stops when it is dropped.
pub struct Mock {
    pub kind: Kind,
    pub url: String,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

/// The status, the body, and whether the response is stalled until [`Mock::release`].
type Response = (u16, Vec<u8>, bool);

impl Mock {
    pub async fn start(kind: Kind) -> anyhow::Result<Mock> {
        Mock::start_at(kind, "127.0.0.1:0").await
    }

    pub async fn start_at(kind: Kind, address: &str) -> anyhow::Result<Mock> {
        let listener = TcpListener::bind(address).await?;
        let url = format!("http://{}", listener.local_addr()?);
        Ok(Mock::listen(kind, listener, url, None))
    }

    /// `host` is the name in the certificate, and must resolve to 127.0.0.1.
    pub async fn start_tls(kind: Kind, host: &str, tls: TlsAcceptor) -> anyhow::Result<Mock> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("https://{host}:{}", listener.local_addr()?.port());
        Ok(Mock::listen(kind, listener, url, Some(tls)))
    }

    fn listen(kind: Kind, listener: TcpListener, url: String, tls: Option<TlsAcceptor>) -> Mock {
        let shared = Arc::new(Shared { kind, url: url.clone(), state: Mutex::default(), releases: Default::default() });
        let (mut tasks, served) = (JoinSet::new(), shared.clone());
        tasks.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                open.spawn(served.clone().accept(socket, tls.clone()));
            }
        });
        Mock { kind, url, shared, _tasks: tasks }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.shared.state.lock()
    }

    /// Responds to the stalled requests, and stops stalling downloads.
    pub fn release(&self) {
        let mut state = self.state();
        (state.stalled, state.stalls_downloads) = (0, false);
        self.shared.releases.send_replace(());
    }

    pub async fn wait(&self, what: &str, check: impl Fn(&State) -> bool) -> anyhow::Result<()> {
        let met = wait::until(what, DEFAULT_TIMEOUT, async || check(&self.state()).then_some(())).await;
        met.with_context(|| format!("{:?} has shown {:?}", self.kind, self.state().shown))
    }

    /// Waits until visitors have received exactly these texts.
    pub async fn shows(&self, texts: &[&str]) -> anyhow::Result<()> {
        self.wait(&format!("{texts:?}"), |state| state.shown == texts).await
    }
}

impl Shared {
    async fn accept(self: Arc<Self>, socket: TcpStream, tls: Option<TlsAcceptor>) -> anyhow::Result<()> {
        match tls {
            Some(tls) => Box::pin(self.serve(Box::new(Box::pin(tls.accept(socket)).await?))).await,
            None => Box::pin(self.serve(socket)).await,
        }
    }

    async fn serve(&self, socket: impl AsyncRead + AsyncWrite + Unpin) -> anyhow::Result<()> {
        let (mut socket, mut head) = (BufReader::new(socket), String::new());
        while !head.ends_with("\r\n\r\n") {
            ensure!(socket.read_line(&mut head).await? > 0, "the node has disconnected");
        }
        let mut body = vec![0; harness::http::header(&head, "content-length").unwrap_or("0").parse()?];
        let bytes_per_s = self.state.lock().bytes_per_s;
        let (mut seconds, chunk_bytes) =
            (tokio::time::interval(Duration::from_secs(1)), bytes_per_s.unwrap_or(usize::MAX));
        for chunk in body.chunks_mut(chunk_bytes) {
            if bytes_per_s.is_some() {
                seconds.tick().await;
            }
            socket.read_exact(chunk).await?;
        }
        let mut released = self.releases.subscribe();
        let (status, body, is_stalled) = self.respond(&head, &body).context("the connection is closed")?;
        if is_stalled {
            released.changed().await?;
        }
        let location = self.state.lock().location.as_ref().map_or_else(String::new, |to| format!("Location: {to}\r\n"));
        let head =
            format!("HTTP/1.1 {status} X\r\n{location}Connection: close\r\nContent-Length: {}\r\n\r\n", body.len());
        for chunk in [head.as_bytes(), &body].concat().chunks(chunk_bytes) {
            if bytes_per_s.is_some() {
                seconds.tick().await;
            }
            socket.write_all(chunk).await?;
        }
        Ok(socket.shutdown().await?)
    }

    /// The response has the fields of all platforms, because the node reads only those of the account's platform.
    fn respond(&self, head: &str, bytes: &[u8]) -> Option<Response> {
        let mut state = self.state.lock();
        state.requests.push(format!("{head}{}", String::from_utf8_lossy(bytes)));
        let (path, body) = (head.split([' ', '?']).nth(1)?, serde_json::from_slice(bytes).unwrap_or(Value::Null));
        let ends = ["/custom/send", "/send_msg", "/messages", "/sendMessage", "/sendPhoto", "/sendDocument"];
        let is_probe = [&body["touser"], &body["message_id"]].iter().any(|id| **id == "everdesk-connection-test");
        let is_send = !is_probe && ends.iter().any(|end| path.ends_with(end)) || body["type"] == "message";
        let is_current = |state: &State| head.contains(&format!("{SECRET}-token-{}-", state.token));
        let has_tokens = matches!(self.kind, Kind::Wechat | Kind::Wecom | Kind::Feishu);
        let fault = if is_send && (!has_tokens || is_current(&state)) { state.faults.pop_front() } else { None };
        let reply = |status, body: Value| Some((status, body.to_string().into_bytes(), false));
        match fault {
            Some(Fault::ExpireToken) if !has_tokens => return None,
            Some(Fault::ExpireToken) => state.token += 1,
            Some(Fault::Throttle) if matches!(self.kind, Kind::Wechat | Kind::Wecom) => {
                return reply(200, json!({ "errcode": -1 }));
            }
            Some(Fault::Throttle) => {
                return reply(429, json!({ "code": 99_991_400, "error_code": 429, "error": { "code": 130_429 } }));
            }
            Some(Fault::Refuse) => return reply(400, json!({ "error_code": 400, "description": head })),
            Some(Fault::Stall) | None => {}
        }
        if has_tokens && !path.contains("token") && !is_current(&state) {
            return reply(200, json!({ "errcode": 40_001, "code": 99_991_663 }));
        }
        if path.starts_with("/file") || path.ends_with("/media/get") || path.contains("/resources/") {
            state.stalled += usize::from(state.stalls_downloads);
            return Some((200, state.file.clone().unwrap_or_else(|| png(64, 48)), state.stalls_downloads));
        }
        if path.ends_with("/sync_msg") {
            let from: usize = body["cursor"].as_str().unwrap_or("0").parse().ok()?;
            let to = state.history.len().min(from + 2);
            let (page, has_more) = (&state.history[from..to], u8::from(to < state.history.len()));
            return reply(200, json!({ "msg_list": page, "next_cursor": to.to_string(), "has_more": has_more }));
        }
        if path.ends_with("/approval/v4/instances") {
            let is_new = state.show(&body);
            // With any fault, the approval is created but the response is lost.
            let response =
                if is_new { reply(200, json!({ "code": 0 })) } else { reply(400, json!({ "code": 60_012 })) };
            return response.filter(|_| state.faults.pop_front().is_none());
        }
        if let Some((status, body)) = state.pages.get(path) {
            return reply(*status, body.clone());
        }
        if path.ends_with("/v6/scopes") {
            let scopes =
                ["im:message", "im:message.p2p_msg"].map(|name| json!({ "scope_name": name, "grant_status": 1 }));
            return reply(200, json!({ "code": 0, "data": { "scopes": scopes } }));
        }
        let is_repeat = is_send && !state.show(&body);
        let token = format!("{SECRET}-token-{}-", state.token);
        let body = json!({
            "errcode": if is_repeat { 95_033 } else { 0 }, "code": 0, "ok": true,
            "access_token": token, "tenant_access_token": token, "expires_in": 7_200, "expire": 7_200,
            "media_id": "7", "id": "7", "url": format!("{}/file", self.url), "messages": [{ "id": "wamid.7" }],
            "result": { "message_id": 7, "file_path": "a.png" }, "data": { "message_id": "om_7", "image_key": "7" },
            "account_list": [{ "open_kfid": APP, "name": "售后" }], "bot": { "open_id": "ou_bot" },
            "display_phone_number": "+1 555-0100",
        });
        state.stalled += usize::from(fault == Some(Fault::Stall));
        Some((200, body.to_string().into_bytes(), fault == Some(Fault::Stall)))
    }
}

impl State {
    /// Returns whether the message is new.
    fn show(&mut self, body: &Value) -> bool {
        let key = ["msgid", "uuid", "id"].iter().find_map(|name| body[name].as_str());
        if key.is_some_and(|key| !self.keys.insert(key.to_owned())) {
            self.repeats += 1;
            return false;
        }
        let content: Value = serde_json::from_str(body["content"].as_str().unwrap_or_default()).unwrap_or_default();
        let texts = [&body["text"], &body["text"]["content"], &body["text"]["body"], &content["text"]];
        self.shown.push(texts.into_iter().find_map(Value::as_str).unwrap_or("[file]").to_owned());
        true
    }
}
