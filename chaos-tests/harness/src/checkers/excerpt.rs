//! Formats the history lines around a violation, for debugging.
//! Invariant: the context has only lines of the same session, and at most `LINES_MAX` of them.

use std::fmt;

use crate::checkers::findings::Violation;
use crate::checkers::index::{Index, Line, Session};
use crate::checkers::payload::describe;
use crate::history::{Body, ClientId, Event, OpId, Party, Record, Reply, Request, Seq};

/// The maximum number of context lines.
const LINES_MAX: usize = 20;
/// How many events of a long list are shown on each side of the one in question.
const CONTEXT_EVENTS: u64 = 2;

/// A line, and whether it is part of the violation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shown {
    pub line: Line,
    pub is_involved: bool,
    pub text: String,
}

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.is_involved { '>' } else { ' ' };
        write!(f, "{mark} {:>7}  {}", self.line, self.text)
    }
}

/// Returns the lines of a violation and their context, in file order.
pub fn excerpt(index: &Index<'_>, violation: &Violation) -> Vec<Shown> {
    let session = violation.session.as_ref().and_then(|id| index.sessions.get(id));
    let mut lines: Vec<(Line, bool)> = violation.excerpt.iter().map(|line| (*line, true)).collect();
    if let Some(session) = session {
        lines.extend(context(index, session, &violation.excerpt).into_iter().map(|line| (line, false)));
    }
    lines.sort_unstable();
    let show = |(line, is_involved): (Line, bool)| {
        let record = index.records.get(line.0.checked_sub(1)?)?;
        Some(Shown { line, is_involved, text: format_record(index, record, violation.seq) })
    };
    lines.into_iter().filter_map(show).collect()
}

/// Returns the session's lines that are nearest to `involved`, which must be sorted.
fn context(index: &Index<'_>, session: &Session<'_>, involved: &[Line]) -> Vec<Line> {
    // Final histories are skipped, because they are long and come after the relevant lines.
    let is_context = |line: &Line| {
        !matches!(index.records[line.0 - 1].body, Body::Final { .. } | Body::Bot { .. })
            && involved.binary_search(line).is_err()
    };
    let lines = &session.lines;
    let mut chosen = Vec::new();
    for distance in 0..LINES_MAX {
        for line in involved {
            let at = lines.partition_point(|other| other < line);
            for near in [at.checked_sub(distance), Some(at + distance + 1)] {
                let Some(near) = near.and_then(|near| lines.get(near)).filter(|line| is_context(line)) else {
                    continue;
                };
                if chosen.len() < LINES_MAX && !chosen.contains(near) {
                    chosen.push(*near);
                }
            }
        }
    }
    chosen
}

fn format_record(index: &Index<'_>, record: &Record, around: Option<Seq>) -> String {
    let time = format!("{}.{:06} s", record.t / 1_000_000, record.t % 1_000_000);
    let text = match &record.body {
        Body::Invoke { op, client, what } => {
            format!("op {op}: {} asks: {}", name(index, *client), format_request(what))
        }
        Body::Ok { op, result } => {
            format!("op {op}: ok{}{}", format_reply(result.as_ref(), around), start_line(index, *op))
        }
        Body::Fail { op, code } => format!("op {op}: refused, {code}{}", start_line(index, *op)),
        Body::Unknown { op, why } => format!("op {op}: outcome unknown, {why}{}", start_line(index, *op)),
        Body::Event { client, socket, event } => {
            let name = name(index, *client);
            format!("{name} receives on socket {socket}: seq {} {}", event.seq, describe(event))
        }
        Body::Cursor { client, by, received, read, .. } => {
            format!("{} receives a cursor: {by} has received {received}, read {read}", name(index, *client))
        }
        Body::Connected { client, socket, node } => {
            format!("{} connects to node {node}, socket {socket}", name(index, *client))
        }
        Body::Disconnected { client, socket, node } => {
            format!("{} loses node {node}, socket {socket}", name(index, *client))
        }
        Body::Client { client, .. } => format!("{} begins", name(index, *client)),
        Body::Final { node, events, .. } => format!("final history of node {node}: {}", list(events, around)),
        Body::Bot { records, .. } => format!("the bot's records: {}", list(records, around)),
        other => serde_json::to_string(other).unwrap_or_else(|error| error.to_string()),
    };
    format!("{time:>14}  {text}")
}

fn name(index: &Index<'_>, client: ClientId) -> String {
    let party = index.clients.get(&client).map(|client| client.who.party());
    match party {
        Some(Party::System) => format!("an operator (client {client})"),
        Some(party) => format!("{party} (client {client})"),
        None => format!("client {client}"),
    }
}

/// Formats a reference to the line on which an operation began.
fn start_line(index: &Index<'_>, op: OpId) -> String {
    index.op(op).map_or(String::new(), |op| format!(" (line {})", op.invoked))
}

fn format_request(what: &Request) -> String {
    match what {
        Request::Send { device, n, text, .. } => format!("send {n} of device {device}: `{text:.40}`"),
        Request::Act { device, n, act, .. } => format!("act {n} of device {device}: {act:?}"),
        Request::Erase { .. } => "erase".to_owned(),
        Request::Close { .. } => "close".to_owned(),
        Request::Cursor { received, read, .. } => format!("cursor: received {received:?}, read {read:?}"),
        Request::History { after, limit, .. } => format!("history after {after}, at most {limit}"),
        Request::Move { agent, .. } => format!("move to agent {agent}"),
    }
}

fn format_reply(reply: Option<&Reply>, around: Option<Seq>) -> String {
    match reply {
        None => String::new(),
        Some(Reply::Sent { seq, ts, dup }) => {
            format!(", seq {seq} (ts {ts}){}", if *dup { ", duplicate" } else { "" })
        }
        Some(Reply::Cursor { received, read }) => format!(", received {received}, read {read}"),
        Some(Reply::History { events, head }) => format!(", head {head}, {}", list(events, around)),
    }
}

fn list(events: &[Event], around: Option<Seq>) -> String {
    let (Some(first), Some(last)) = (events.first(), events.last()) else { return "no events".to_owned() };
    let near = |event: &&Event| around.is_some_and(|seq| event.seq.0.abs_diff(seq.0) <= CONTEXT_EVENTS);
    let shown: Vec<String> = events
        .iter()
        .filter(near)
        .take(2 * CONTEXT_EVENTS as usize + 1)
        .map(|event| format!("{}: {}", event.seq, describe(event)))
        .collect();
    format!("{} events, {} to {} [{}]", events.len(), first.seq, last.seq, shown.join("; "))
}
