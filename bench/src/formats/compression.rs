//! Measures the bytes that a node sends for a conversation's history and transcript, with and without compression.

use anyhow::ensure;
use harness::http;
use proto::client::http::VisitorCreated;
use proto::client::{ClientFrame, Format, History, HistoryFrom, Verb};

use super::Conversation;
use crate::everdesk::{connect_with, next_message, put_request};

enum Source {
    Http(&'static str),
    Socket(Format),
}

const SOURCES: [(&str, Source); 5] = [
    ("history, HTTP", Source::Http("events?limit=200")),
    ("history, JSON socket", Source::Socket(Format::Json)),
    ("history, Protobuf socket", Source::Socket(Format::Protobuf)),
    ("transcript, JSON", Source::Http("transcript?format=json")),
    ("transcript, HTML", Source::Http("transcript")),
];

pub(super) async fn report(addr: &str, token: &str, conversations: &[Conversation]) -> anyhow::Result<()> {
    println!("\n{:26}{:>8}{:>16}{:>16}", "Bytes per conversation", "plain", "zstd", "gzip");
    for (name, source) in SOURCES {
        let mut sums = [0; 3];
        for (sum, coding) in sums.iter_mut().zip(["identity", "zstd", "gzip"]) {
            for Conversation { visitor, .. } in conversations {
                *sum += match source {
                    Source::Http(path) => {
                        over_http(addr, token, &format!("/v1/conversations/{}/{path}", visitor.session), coding).await?
                    }
                    Source::Socket(format) => over_socket(addr, visitor, format, coding).await?,
                };
            }
        }
        let [plain, zstd, gzip] = sums.map(|sum| sum as f64 / conversations.len() as f64);
        let [zstd, gzip] = [zstd, gzip].map(|bytes| format!("{bytes:.0} ({:.1}%)", 100.0 * bytes / plain));
        println!("{name:26}{plain:8.0}{zstd:>16}{gzip:>16}");
    }
    Ok(())
}

async fn over_http(addr: &str, token: &str, path: &str, coding: &str) -> anyhow::Result<usize> {
    let answer =
        http::get(addr, path, &[("Authorization", &format!("Bearer {token}")), ("Accept-Encoding", coding)]).await?;
    ensure!(answer.status == 200, "{path}: {}", answer.text());
    Ok(answer.body.len())
}

async fn over_socket(addr: &str, visitor: &VisitorCreated, format: Format, coding: &str) -> anyhow::Result<usize> {
    let mut socket = connect_with(addr, visitor, format, &format!("?compress={coding}")).await?;
    let history = History { session: visitor.session, from: HistoryFrom::Latest, limit: Some(200) };
    put_request(&ClientFrame { id: 1, verb: Verb::History(history) }, format, &mut socket.out);
    socket.flush().await?;
    loop {
        let message = next_message(&mut socket).await?;
        match format.parse_reply(&message) {
            Ok(push) if push.id.is_none() => continue,
            Ok(frame) => ensure!(matches!(frame.body, proto::client::Reply::History(_)), "{}", frame.to_json()),
            // A compressed page cannot be parsed as a frame. Any other parse failure is an error.
            Err(reason) => ensure!(coding != "identity", reason),
        }
        return Ok(message.len());
    }
}
