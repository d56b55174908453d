//! Tests of Protobuf frames, and of compressed history and transcripts.

use std::io::Read;

use anyhow::{Context, Result, ensure};
use everdesk_client::{Config, Via, http};
use futures_util::{SinkExt, StreamExt};
use harness::cluster::{Cluster, SITE};
use harness::http::{Connection, get, header};
use harness::oracle;
use harness::person::{DEFAULT_TIMEOUT, Person};
use harness::workload::{Shape, Workload};
use proto::client::Format::{self, Json, Protobuf};
use proto::client::http::VisitorCreated;
use proto::client::{ClientFrame, Encoded, Hello, History, HistoryFrom, Party, Reply, Verb};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

use crate::requests::json_of;

const PASSWORD: &str = "correct horse battery staple";

/// A WebSocket that returns messages without decoding them.
struct RawSocket {
    stream: WebSocketStream<TcpStream>,
    subprotocol: String,
}

impl RawSocket {
    async fn open(addr: &str, query: &str, offer: &str) -> Result<RawSocket> {
        let mut request = format!("ws://{addr}/v1/ws{query}").into_client_request()?;
        request.headers_mut().insert("sec-websocket-protocol", offer.parse()?);
        let (stream, response) = tokio_tungstenite::client_async(request, TcpStream::connect(addr).await?).await?;
        Ok(RawSocket { stream, subprotocol: response.headers()["sec-websocket-protocol"].to_str()?.to_owned() })
    }

    async fn ask(&mut self, message: Message) -> Result<Message> {
        self.stream.send(message).await?;
        self.next().await
    }

    async fn next(&mut self) -> Result<Message> {
        loop {
            let message =
                tokio::time::timeout(DEFAULT_TIMEOUT, self.stream.next()).await?.context("the socket ended")??;
            if !message.is_ping() {
                return Ok(message);
            }
        }
    }
}

fn request(verb: Verb<'_>, format: Format) -> Message {
    match (ClientFrame { id: 1, verb }).encode(format) {
        Encoded::Text(text) => Message::text(text),
        Encoded::Binary(bytes) => Message::binary(bytes),
    }
}

fn hello(visitor: &VisitorCreated, format: Format) -> Message {
    request(Verb::Hello(Hello { token: visitor.token.as_str().into(), device: "d".into(), resume: Vec::new() }), format)
}

fn describe(message: Message) -> String {
    let format = match &message {
        Message::Close(Some(close)) => return format!("closed {}", close.code),
        Message::Text(_) => Json,
        _ => Protobuf,
    };
    match format.parse_reply(&message.into_data()).map(|frame| frame.body) {
        Ok(Reply::Welcome(_)) => format!("{format:?} welcome"),
        Ok(Reply::Error(error)) => format!("{format:?} {}", error.code),
        other => format!("{other:?}"),
    }
}

#[tokio::test]
async fn the_first_frame_chooses_the_format() -> Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    for (format, other) in [(Json, Protobuf), (Protobuf, Json)] {
        let mut socket = RawSocket::open(addr, "", "everdesk.v1").await?;
        assert_eq!(describe(socket.ask(hello(&visitor, format)).await?), format!("{format:?} welcome"));
        assert_eq!(describe(socket.ask(hello(&visitor, other)).await?), "closed 1003");
    }
    let mut socket = RawSocket::open(addr, "", "everdesk.v1").await?;
    let bytes = hello(&visitor, Protobuf).into_data();
    socket.stream.send(Message::Frame(Frame::message(bytes.slice(..9), OpCode::Data(Data::Binary), false))).await?;
    let rest = Message::Frame(Frame::message(bytes.slice(9..), OpCode::Data(Data::Continue), true));
    assert_eq!(describe(socket.ask(rest).await?), "Protobuf welcome");
    Ok(())
}

#[tokio::test]
async fn the_first_known_subprotocol_sets_the_format_and_limits_apply() -> Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let (json, protobuf) = ("everdesk.v1.json", "everdesk.v1.protobuf");
    for (first, second, message, expected) in [
        (protobuf, json, hello(&visitor, Protobuf), "Protobuf welcome"),
        (json, protobuf, hello(&visitor, Json), "Json welcome"),
        (protobuf, json, hello(&visitor, Json), "closed 1003"),
        (json, protobuf, hello(&visitor, Protobuf), "closed 1003"),
        (protobuf, json, Message::binary(vec![0; 65_537]), "Protobuf frame_too_large"),
    ] {
        let mut socket = RawSocket::open(addr, "", &format!("everdesk.v9, {first}, {second}")).await?;
        assert_eq!(socket.subprotocol, first);
        assert_eq!(describe(socket.ask(message).await?), expected);
    }
    let mut socket = RawSocket::open(addr, "", protobuf).await?;
    for _ in 0..10 {
        assert_eq!(describe(socket.ask(Message::binary(vec![0xff])).await?), "Protobuf malformed");
    }
    assert_eq!(describe(socket.next().await?), "closed 1008");
    Ok(())
}

#[tokio::test]
async fn agents_get_the_same_inbox_in_both_formats() -> Result<()> {
    let cluster = Cluster::start(1).await?;
    cluster.add_agent("ada", PASSWORD).await?;
    let login = http::login(&cluster.node(1).client, SITE, "ada", PASSWORD).await?;
    let config = Config::new(cluster.clients_from(0), login.token, Party::Agent(login.agent));
    let tabs = [Via::Ws, Via::Protobuf].map(|via| Person::start(Config { via, ..config.clone() }));
    for tab in &tabs {
        tab.client.follow_inbox(true).await?;
    }
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "你好").await?;
    for tab in &tabs {
        tab.wait("the inbox shows the message", |received| {
            (received.lines.get(&new.session)?.text == "你好").then_some(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn protobuf_conversations_survive_a_killed_leader() -> Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let shape = Shape { visitors: 12, agents: 3, via: Via::Protobuf, ..Shape::default() };
    let mut load = Workload::start(&cluster, &shape).await?;
    load.wait_for_acks(60, 3 * DEFAULT_TIMEOUT).await?;
    let (victim, _) = cluster.busiest_leader().await?;
    cluster.kill(victim);
    load.wait_for_acks(60, 3 * DEFAULT_TIMEOUT).await?;
    cluster.restart(&[victim]).await?;
    load.stop().await?;
    ensure!(oracle::check(&cluster, &load).await?.reconnects > 0, "no client reconnected");
    Ok(())
}

fn decompress(coding: Option<&str>, bytes: &[u8]) -> Result<Vec<u8>> {
    let mut plain = Vec::new();
    match coding {
        Some("zstd") => {
            plain.resize(1 << 20, 0);
            let len = zstd_safe::decompress(&mut plain[..], bytes).ok().context("not zstd")?;
            plain.truncate(len);
        }
        Some(_) => drop(flate2::read::GzDecoder::new(bytes).read_to_end(&mut plain)?),
        None => plain.extend(bytes),
    }
    Ok(plain)
}

async fn socket_history(addr: &str, visitor: &VisitorCreated, format: Format, accepted: &str) -> Result<Vec<u8>> {
    let mut socket = RawSocket::open(addr, &format!("?compress={}", accepted.replace(' ', "")), "everdesk.v1").await?;
    socket.ask(hello(visitor, format)).await?;
    let history = History { session: visitor.session, from: HistoryFrom::Latest, limit: None };
    let mut bytes = socket.ask(request(Verb::History(history), format)).await?.into_data();
    while format.parse_reply(&bytes).is_ok_and(|frame| frame.id.is_none()) {
        bytes = socket.next().await?.into_data();
    }
    Ok(bytes.into())
}

#[tokio::test]
async fn history_and_transcripts_are_compressed_unless_they_hold_signed_urls() -> Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    cluster.add_agent("ada", PASSWORD).await?;
    let agent = format!("Bearer {}", http::login(addr, SITE, "ada", PASSWORD).await?.token);
    let new = http::create_visitor(addr, SITE).await?;
    let (session, own) = (new.session, format!("Bearer {}", new.token));
    let config = Config::new(vec![addr.clone()], new.token.clone(), Party::Visitor(new.visitor));
    let visitor = Person::start(Config { via: Via::Protobuf, ..config });
    let [events, transcript] = ["events", "transcript"].map(|part| format!("/v1/conversations/{session}/{part}"));
    let fetch = async |path: &str, bearer: &str, accepted: &str| {
        let response = get(addr, path, &[("Authorization", bearer), ("Accept-Encoding", accepted)]).await?;
        ensure!(response.status == 200, "{path}: {}", response.text());
        let coding = header(&response.head, "content-encoding");
        ensure!(coding.is_none() || response.head.contains("vary: accept-encoding"), "{}", response.head);
        Ok((coding.map(str::to_owned), decompress(coding, &response.body)?))
    };

    // The history grows with each case, until it is too large to be compressed inline.
    for (accepted, coding) in [
        ("gzip, deflate, br, zstd", Some("zstd")),
        ("zstd;q=0.5, GZIP", Some("gzip")),
        ("br, zstd;q=0, gzip;q=0.0, *", None),
        ("zstd", Some("zstd")),
        ("*", Some("gzip")),
    ] {
        visitor.client.send(session, "Where is my parcel? ".repeat(300)).await?;
        for path in [&events, &transcript] {
            let (_, plain) = fetch(path, &agent, "identity").await?;
            ensure!(fetch(path, &agent, accepted).await? == (coding.map(str::to_owned), plain), "{path}: {accepted}");
        }
        for format in [Json, Protobuf] {
            let page = decompress(coding, &socket_history(addr, &new, format, accepted).await?)?;
            ensure!(page == socket_history(addr, &new, format, "").await?, "{format:?}: {accepted}");
        }
    }
    assert_eq!(visitor.client.history(session, HistoryFrom::Latest, None).await?.events.len(), 5);
    visitor.wait("the queue position", |received| received.places.first().copied()).await?;

    let mut connection = Connection::open(addr).await?;
    let file =
        json_of(&connection.request("POST", "/v1/attachments?name=a.txt", &[("Authorization", &own)], b"a").await?)?;
    visitor.client.send_files(session, "", vec![file["id"].as_str().context("no id")?.parse()?]).await?;
    assert_eq!(fetch(&events, &agent, "zstd").await?.0, None);
    ensure!(String::from_utf8(socket_history(addr, &new, Json, "zstd").await?)?.contains("sign="));
    let (coding, page) = fetch("/v1/visitors/transcript", &own, "zstd").await?;
    assert_eq!((coding.as_deref(), String::from_utf8(page)?.contains("sign=")), (Some("zstd"), false));
    Ok(())
}
