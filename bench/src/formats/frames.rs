//! Measures the size and the codec time of the three frames that each message needs: send, ack and event.

use std::hint::black_box;
use std::time::Instant;

use proto::client::{Ack, ClientFrame, Content, Event, EventKind, Format, Reply, Send, ServerFrame, Verb};

use super::Conversation;

/// The number of timed passes. Only the fastest is reported, because other processes can only add time.
const PASSES: usize = 100;

struct Exchange {
    send: ClientFrame<'static>,
    ack: ServerFrame<'static>,
    event: ServerFrame<'static>,
}

pub(super) fn report(conversations: &[Conversation]) {
    let events = conversations.iter().flat_map(|conversation| &conversation.history.events);
    let exchanges: Vec<Exchange> = events.filter_map(exchange).collect();
    println!("\nPer message: payload bytes, and nanoseconds to encode and decode");
    println!("{:10}{:>8}{:>8}{:>8}{:>8}{:>10}{:>10}", "", "send", "ack", "event", "total", "node ns", "client ns");
    let [json, protobuf] = [Format::Json, Format::Protobuf].map(|format| print_row(format, &exchanges));
    println!("Protobuf needs {:.1}% fewer bytes.", 100.0 * (1.0 - protobuf / json));
}

fn exchange(event: &Event<'static>) -> Option<Exchange> {
    let Event { session, seq, ts, .. } = *event;
    let EventKind::Message { text, cid: Some(cid), .. } = &event.kind else { return None };
    // The two sides alternate, so each side's counter is half the seq.
    let id = seq.div_ceil(2);
    let send = Send { session, cid: cid.clone(), content: Content::text(&**text), n: Some(id) };
    let ack = Ack { session, cid: cid.clone(), seq, ts, dup: false, text: None };
    Some(Exchange {
        send: ClientFrame { id, verb: Verb::Send(send) },
        ack: ServerFrame { id: Some(id), body: Reply::Ack(ack) },
        event: ServerFrame { id: None, body: Reply::Event(event.clone()) },
    })
}

/// Returns the total bytes per message.
fn print_row(format: Format, exchanges: &[Exchange]) -> f64 {
    let encode =
        |frames: &Exchange| [frames.send.encode(format), frames.ack.encode(format), frames.event.encode(format)];
    let encoded: Vec<_> = exchanges.iter().map(|frames| (frames, encode(frames))).collect();
    let node_ns = time_each(&encoded, |(frames, [send, ..])| {
        (format.parse(send), frames.ack.encode(format), frames.event.encode(format))
    });
    let client_ns = time_each(&encoded, |(frames, [_, ack, event])| {
        (frames.send.encode(format), format.parse_reply(ack), format.parse_reply(event))
    });
    let mean =
        |nth: usize| encoded.iter().map(|(_, bytes)| bytes[nth].len() as f64).sum::<f64>() / encoded.len() as f64;
    let [send, ack, event] = [0, 1, 2].map(mean);
    let (name, total) = (format!("{format:?}"), send + ack + event);
    println!("{name:10}{send:8.1}{ack:8.1}{event:8.1}{total:8.1}{node_ns:10}{client_ns:10}");
    total
}

fn time_each<'a, T, R>(items: &'a [T], work: impl Fn(&'a T) -> R) -> u128 {
    let pass = |_| {
        let started = Instant::now();
        items.iter().for_each(|item| drop(black_box(work(black_box(item)))));
        started.elapsed().as_nanos() / items.len() as u128
    };
    (0..PASSES).map(pass).min().unwrap_or_default()
}
