//! Applies one mutation to a valid history and tests that the checkers detect it. Each mutation should change the
//! meaning of the history. Where that is not guaranteed, a small share may go undetected.

use std::collections::BTreeMap;

use super::act_mutants::ACT_KINDS;
use super::world::{HistoryConfig, Rng, history};
use crate::checkers::index::{Index, Line, Op, Session};
use crate::checkers::{Limits, check_all_within, refusals};
use crate::history::*;

/// The number of reference runs. Every mutation is applied once to each run.
const RUNS: u64 = 60;

pub type Lines = Vec<Record>;
/// Returns false if the mutation does not apply to the history.
pub type Mutation = fn(&mut Lines, &mut Rng) -> bool;

/// The name, the mutation, the properties of which one must be violated, and the required detection rate in percent.
pub type Kind = (&'static str, Mutation, &'static [&'static str], usize);
const KINDS: &[Kind] = &[
    ("a delivered event is dropped", drop_delivered, &["stream", "caught-up"], 100),
    ("a delivered event is duplicated", duplicate_delivered, &["stream"], 100),
    ("two delivered events are swapped", swap_delivered, &["stream"], 100),
    ("the text of a delivered event is changed", change_delivered, &["one-payload"], 100),
    ("the text of a message is changed in all finals", change_text, &["acked-once", "authors"], 100),
    ("the agent of an assignment is changed in all finals", change_agent, &["one-payload", "assignment"], 100),
    ("the author of a message is changed in all finals", change_author, &["acked-once", "authors"], 100),
    ("an acked message is dropped from all finals", drop_acked, &["acked-once"], 100),
    ("an acked message is dropped and renumbered", drop_acked_and_renumber, &["acked-once"], 100),
    ("an acked message is duplicated in all finals", duplicate_acked, &["acked-once"], 100),
    ("one node's final lacks an event", drop_on_one_node, &["finals-agree"], 100),
    ("one node's final is missing", drop_final, &["finals-agree"], 100),
    ("a refused message appears in all finals", add_refused, &["failed-never"], 100),
    ("an acked send is recorded as refused", refuse_acked, &["failed-never"], 100),
    ("an ack has another seq", change_ack, &["acked-once"], 100),
    ("two sends in sequence are swapped everywhere", swap_everywhere, &["real-time-order"], 100),
    ("a read is stale", make_stale, &["fresh-reads"], 100),
    ("a page lacks an event", drop_from_page, &["fresh-reads"], 100),
    ("a delivered cursor moves backward", rewind_cursor, &["cursors"], 100),
    ("a hash differs", change_hash, &["hashes-agree"], 100),
    ("another node serves in the same epoch", serve_twice, &["epochs"], 100),
    ("readiness is late or missing", delay_ready, &["ready-in-time"], 100),
    ("the holder is refused", refuse_holder, &["refusals", "linearizable-holder"], 100),
    ("moves have no operations", drop_moves, &["assignment"], 100),
    ("closes have no operations", drop_closes, &["assignment"], 100),
    ("a non-holder requeues in all finals", change_requeuer, &["assignment"], 100),
    ("an agent's send is attributed to another agent", change_sender, &["authors", "acked-once"], 100),
];

#[test]
fn mutations_of_valid_histories_are_detected() {
    let mut caught = BTreeMap::<&str, (usize, usize)>::new();
    // A small limit, because this test does not need the searches to finish.
    let limits = Limits { search_steps_max: 100_000, ..Limits::default() };
    for seed in 0..RUNS {
        let rng = &mut Rng::new(seed);
        let (sessions, agents) = (1 + rng.roll(3), 2 + rng.roll(2));
        let valid = history(HistoryConfig { seed, sessions, agents, ops: 400 });
        for (name, mutate, properties, _) in KINDS.iter().chain(ACT_KINDS) {
            let mut lines = valid.clone();
            if !mutate(&mut lines, rng) {
                continue;
            }
            let verdict = check_all_within(&lines, limits);
            let broken = verdict.broken();
            assert!(!broken.contains(&"well-formed"), "{name}: {verdict}");
            let count = caught.entry(name).or_default();
            count.0 += 1;
            count.1 += usize::from(properties.iter().any(|property| broken.contains(property)));
        }
    }
    for (name, _, _, share) in KINDS.iter().chain(ACT_KINDS) {
        let (mutants, caught) = caught.get(name).copied().unwrap_or_default();
        println!("{name}: {caught} of {mutants}");
        assert!(mutants >= RUNS as usize / 4, "{name}: only {mutants} mutants");
        assert!(caught * 100 >= mutants * share, "{name}: only {caught} of {mutants} caught");
    }
}

/// Returns the index of a random line that matches.
fn find(lines: &Lines, rng: &mut Rng, accepts: impl Fn(&Body) -> bool) -> Option<usize> {
    let from = rng.roll(lines.len());
    (from..lines.len()).chain(0..from).find(|at| accepts(&lines[*at].body))
}

/// Returns the line indexes of a random operation that matches.
pub fn find_op(
    lines: &Lines,
    rng: &mut Rng,
    accepts: impl Fn(&Session<'_>, &Op<'_>) -> bool,
) -> Option<(usize, Option<usize>)> {
    let index = Index::of(lines, Limits::default());
    let matching: Vec<_> = index
        .sessions
        .values()
        .flat_map(|session| session.ops.iter().map(move |op| (session, op)))
        .filter(|(session, op)| accepts(session, op))
        .map(|(_, op)| op.lines())
        .collect();
    let [begin, end] = *matching.get(rng.roll(matching.len()))?;
    Some((begin.0 - 1, (end != Line::NEVER).then(|| end.0 - 1)))
}

/// Picks a matching event and applies `change` to all final histories of its session.
pub fn change_finals(
    lines: &mut Lines,
    rng: &mut Rng,
    accepts: impl Fn(&Event) -> bool,
    change: impl Fn(&mut Vec<Event>, usize),
) -> bool {
    let has = |body: &Body| matches!(body, Body::Final { events, .. } if events.iter().any(&accepts));
    let Some(at) = find(lines, rng, has) else { return false };
    let Body::Final { session, events, .. } = &lines[at].body else { return false };
    let matching: Vec<usize> = (0..events.len()).filter(|at| accepts(&events[*at])).collect();
    let (session, position) = (session.clone(), matching[rng.roll(matching.len())]);
    for line in lines {
        if let Body::Final { session: other, events, .. } = &mut line.body
            && *other == session
        {
            change(events, position);
        }
    }
    true
}

fn is_message(event: &Event) -> bool {
    matches!(event.kind, EventKind::Message { .. })
}

fn acked_texts(lines: &Lines) -> Vec<String> {
    let index = Index::of(lines, Limits::default());
    let sessions = index.sessions.values();
    sessions
        .flat_map(|session| session.messages.iter().filter(|message| message.is_acked(session)))
        .map(|message| message.text.to_owned())
        .collect()
}

fn change_finals_of_acked(lines: &mut Lines, rng: &mut Rng, change: impl Fn(&mut Vec<Event>, usize)) -> bool {
    let acked = acked_texts(lines);
    let is_acked = |event: &Event| matches!(&event.kind, EventKind::Message { text, .. } if acked.iter().any(|acked| **acked == **text));
    change_finals(lines, rng, is_acked, change)
}

fn drop_delivered(lines: &mut Lines, rng: &mut Rng) -> bool {
    let clients: Vec<ClientId> = lines
        .iter()
        .filter_map(|line| match &line.body {
            Body::Client { client, who: Actor::Visitor(_) } => Some(*client),
            _ => None,
        })
        .collect();
    // A client that disconnected may miss its last event, so only events with a successor are dropped.
    let later = |at: usize, one: ClientId| {
        lines[at + 1..].iter().any(|line| matches!(line.body, Body::Event { client, .. } if client == one))
    };
    let candidates: Vec<usize> = (0..lines.len())
        .filter(|at| matches!(lines[*at].body, Body::Event { client, .. } if clients.contains(&client) && later(*at, client)))
        .collect();
    let Some(at) = candidates.get(rng.roll(candidates.len())) else { return false };
    lines.remove(*at);
    true
}

fn duplicate_delivered(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some(at) = find(lines, rng, |body| matches!(body, Body::Event { .. })) else { return false };
    lines.insert(at, lines[at].clone());
    true
}

fn swap_delivered(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some(at) = find(lines, rng, |body| matches!(body, Body::Event { .. })) else { return false };
    let Body::Event { client, event, .. } = lines[at].body.clone() else { return false };
    let is_next = |body: &Body| matches!(body, Body::Event { client: c, event: e, .. } if *c == client && e.session == event.session);
    let Some(next) = (at + 1..lines.len()).find(|next| is_next(&lines[*next].body)) else { return false };
    let (before, after) = lines.split_at_mut(next);
    std::mem::swap(&mut before[at].body, &mut after[0].body);
    true
}

fn change_delivered(lines: &mut Lines, rng: &mut Rng) -> bool {
    let accepts = |body: &Body| matches!(body, Body::Event { event, .. } if is_message(event));
    let Some(at) = find(lines, rng, accepts) else { return false };
    let Body::Event { event: Event { kind: EventKind::Message { text, .. }, .. }, .. } = &mut lines[at].body else {
        return false;
    };
    *text = "changed".into();
    true
}

fn change_text(lines: &mut Lines, rng: &mut Rng) -> bool {
    change_finals(lines, rng, is_message, |events, at| {
        if let EventKind::Message { text, .. } = &mut events[at].kind {
            *text = "changed".into();
        }
    })
}

fn change_agent(lines: &mut Lines, rng: &mut Rng) -> bool {
    let shown = shown(lines);
    let accepts = |event: &Event| {
        matches!(event.kind, EventKind::Assigned { .. }) && shown.contains(&(event.session.clone(), event.seq))
    };
    change_finals(lines, rng, accepts, |events, at| {
        events[at].kind = EventKind::Assigned { agent: AgentId::from("a9") };
    })
}

fn change_requeuer(lines: &mut Lines, rng: &mut Rng) -> bool {
    let accepts = |event: &Event| matches!(event.kind, EventKind::Queued { .. });
    change_finals(lines, rng, accepts, |events, at| {
        events[at].kind = EventKind::Queued { by: Party::Agent(AgentId::from("a9")) };
    })
}

/// Returns the events that were delivered to clients.
fn shown(lines: &Lines) -> Vec<(SessionId, Seq)> {
    let pushed = |line: &Record| match &line.body {
        Body::Event { event, .. } => Some((event.session.clone(), event.seq)),
        _ => None,
    };
    lines.iter().filter_map(pushed).collect()
}

fn change_author(lines: &mut Lines, rng: &mut Rng) -> bool {
    change_finals(lines, rng, is_message, |events, at| {
        if let EventKind::Message { from, .. } = &mut events[at].kind {
            *from = Party::Agent(AgentId::from("a9"));
        }
    })
}

fn drop_acked(lines: &mut Lines, rng: &mut Rng) -> bool {
    change_finals_of_acked(lines, rng, |events, at| drop(events.remove(at)))
}

fn drop_acked_and_renumber(lines: &mut Lines, rng: &mut Rng) -> bool {
    change_finals_of_acked(lines, rng, |events, at| {
        events.remove(at);
        for (seq, event) in (1..).map(Seq).zip(events) {
            event.seq = seq;
        }
    })
}

fn duplicate_acked(lines: &mut Lines, rng: &mut Rng) -> bool {
    change_finals_of_acked(lines, rng, |events, at| {
        let seq = Seq(events.len() as u64 + 1);
        let ts = events[events.len() - 1].ts;
        events.push(Event { seq, ts, ..events[at].clone() });
    })
}

fn drop_on_one_node(lines: &mut Lines, rng: &mut Rng) -> bool {
    let has = |body: &Body| matches!(body, Body::Final { events, .. } if !events.is_empty());
    let Some(at) = find(lines, rng, has) else { return false };
    let Body::Final { events, .. } = &mut lines[at].body else { return false };
    events.remove(rng.roll(events.len()));
    true
}

fn drop_final(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some(at) = find(lines, rng, |body| matches!(body, Body::Final { .. })) else { return false };
    lines.remove(at);
    true
}

fn add_refused(lines: &mut Lines, rng: &mut Rng) -> bool {
    let refused = find_op(lines, rng, |session, op| match op.what {
        Request::Send { text, .. } => session.message(text).is_some_and(|message| message.is_failed(session)),
        _ => false,
    });
    let Some((begin, _)) = refused else { return false };
    let Body::Invoke { what: Request::Send { session, text, .. }, client, .. } = lines[begin].body.clone() else {
        return false;
    };
    let from = Index::of(lines, Limits::default()).clients[&client].who.party();
    for line in lines {
        if let Body::Final { session: other, events, .. } = &mut line.body
            && *other == session
        {
            let (seq, ts) = (Seq(events.len() as u64 + 1), events.last().map_or(0, |event| event.ts));
            let kind = EventKind::Message { from: from.clone(), text: text.clone() };
            events.push(Event { session: session.clone(), seq, ts, kind });
        }
    }
    true
}

/// Whether a message was sent only once, so that this operation's result is all that is known about it.
fn was_sent_once(session: &Session<'_>, op: &Op<'_>) -> bool {
    let Request::Send { text, .. } = op.what else { return false };
    op.acked().is_some()
        && session.message(text).is_some_and(|message| message.attempts.len() == 1)
        // The text of a recalled message is in no final history.
        && session.seqs_of(text).len() == 1
}

fn refuse_acked(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some((_, Some(end))) = find_op(lines, rng, was_sent_once) else { return false };
    let Body::Ok { op, .. } = lines[end].body else { return false };
    lines[end].body = Body::Fail { op, code: "overloaded".to_owned() };
    true
}

fn change_ack(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some((_, Some(end))) = find_op(lines, rng, was_sent_once) else { return false };
    let Body::Ok { result: Some(Reply::Sent { seq, .. }), .. } = &mut lines[end].body else { return false };
    seq.0 += 1;
    true
}

/// Swaps the seqs of two messages in all lines, where one was acked before the other began.
fn swap_everywhere(lines: &mut Lines, rng: &mut Rng) -> bool {
    let valid = lines.clone();
    let index = Index::of(&valid, Limits::default());
    let mut pairs = Vec::new();
    for session in index.sessions.values() {
        let acked: Vec<&Op<'_>> = session.ops.iter().filter(|op| was_sent_once(session, op)).collect();
        for first in &acked {
            let later = acked.iter().find(|second| first.ended() < second.invoked);
            pairs.extend(later.and_then(|second| Some((session.id.clone(), first.acked()?.0, second.acked()?.0))));
        }
    }
    if pairs.is_empty() {
        return false;
    }
    let (session, a, b) = pairs.swap_remove(rng.roll(pairs.len()));
    let indexed = &index.sessions[&session];
    let (Some(at_a), Some(at_b)) = (indexed.position(a), indexed.position(b)) else { return false };
    let (old_a, old_b) = (indexed.events[at_a].clone(), indexed.events[at_b].clone());
    let new_a = Event { kind: old_b.kind.clone(), ..old_a.clone() };
    let new_b = Event { kind: old_a.kind.clone(), ..old_b.clone() };
    let sends: Vec<OpId> = indexed.ops.iter().filter(|op| op.acked().is_some()).map(|op| op.id).collect();
    let change = |event: &mut Event| match event.seq {
        seq if event.session == session && seq == a => *event = new_a.clone(),
        seq if event.session == session && seq == b => *event = new_b.clone(),
        _ => {}
    };
    for line in lines.iter_mut() {
        match &mut line.body {
            Body::Event { event, .. } => change(event),
            Body::Final { events, .. } | Body::Ok { result: Some(Reply::History { events, .. }), .. } => {
                events.iter_mut().for_each(change);
            }
            Body::Ok { op, result: Some(Reply::Sent { seq, ts, .. }) } if sends.contains(op) => match *seq {
                current if current == a => (*seq, *ts) = (b, old_b.ts),
                current if current == b => (*seq, *ts) = (a, old_a.ts),
                _ => {}
            },
            _ => {}
        }
    }
    true
}

fn make_stale(lines: &mut Lines, rng: &mut Rng) -> bool {
    let stale = find_op(lines, rng, |session, op| {
        op.page().is_some_and(|(.., head, _)| head > 0 && session.timeline.known_before(op.invoked) as u64 == head)
    });
    let Some((_, Some(end))) = stale else { return false };
    let Body::Ok { result: Some(Reply::History { events, head }), .. } = &mut lines[end].body else { return false };
    *head -= 1;
    events.retain(|event| event.seq.0 <= *head);
    true
}

fn drop_from_page(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some((_, Some(end))) = find_op(lines, rng, |_, op| op.page().is_some_and(|(events, ..)| !events.is_empty()))
    else {
        return false;
    };
    let Body::Ok { result: Some(Reply::History { events, .. }), .. } = &mut lines[end].body else { return false };
    events.remove(rng.roll(events.len()));
    true
}

fn rewind_cursor(lines: &mut Lines, rng: &mut Rng) -> bool {
    let accepts = |body: &Body| matches!(body, Body::Cursor { received, .. } if *received > 0);
    let Some(at) = find(lines, rng, accepts) else { return false };
    let mut again = lines[at].clone();
    if let Body::Cursor { received, .. } = &mut again.body {
        *received -= 1;
    }
    lines.insert(at + 1, again);
    true
}

fn change_hash(lines: &mut Lines, rng: &mut Rng) -> bool {
    let accepts = |body: &Body| matches!(body, Body::Hash { applied: Applied(100), .. });
    let Some(at) = find(lines, rng, accepts) else { return false };
    let Body::Hash { hash, .. } = &mut lines[at].body else { return false };
    hash.push('0');
    true
}

fn serve_twice(lines: &mut Lines, rng: &mut Rng) -> bool {
    let Some(at) = find(lines, rng, |body| matches!(body, Body::Serving { .. })) else { return false };
    let mut again = lines[at].clone();
    if let Body::Serving { node, .. } = &mut again.body {
        node.0 = node.0 % 3 + 1;
    }
    lines.insert(at + 1, again);
    true
}

fn delay_ready(lines: &mut Lines, rng: &mut Rng) -> bool {
    let ready = |body: &Body| matches!(body, Body::Ready { .. });
    if rng.roll(2) == 0 {
        lines.retain(|line| !ready(&line.body));
        return true;
    }
    let Some(at) = find(lines, rng, ready) else { return false };
    lines[at].body = Body::Ready { since: u64::MAX };
    true
}

/// Adds a refusal while the agent certainly holds the session and no pending operation could take it away.
fn refuse_holder(lines: &mut Lines, rng: &mut Rng) -> bool {
    let index = Index::of(lines, Limits::default());
    let mut spots = Vec::new();
    for session in index.sessions.values() {
        for span in &session.ownership.spans {
            let from = session.timeline.latest[span.from];
            let to = span.to.map_or(Line(lines.len()), |to| session.timeline.earliest[to]);
            if from < to && from.0 + 1 < to.0 {
                spots.push((session.id.clone(), span.agent.clone(), from.0));
            }
        }
    }
    if spots.is_empty() {
        return false;
    }
    let (session, agent, at) = spots.swap_remove(rng.roll(spots.len()));
    let is_agent = |body: &&Body| matches!(body, Body::Client { who: Actor::Agent(one), .. } if *one == agent);
    let Some(Body::Client { client, .. }) = lines.iter().map(|line| &line.body).find(is_agent) else { return false };
    let (client, op, t) = (*client, OpId(1_000_000), lines[at].t);
    let what = Request::Close { session, seen: None };
    let code = refusals::CODES[rng.roll(refusals::CODES.len())].to_owned();
    let both = [Body::Invoke { op, client, what }, Body::Fail { op, code }];
    lines.splice(at..at, both.map(|body| Record { t, body }));
    true
}

/// Removes all operations that equal the one at this line.
fn drop_equal_ops(lines: &mut Lines, begin: usize) {
    let Body::Invoke { client, what, .. } = lines[begin].body.clone() else { return };
    let equal_ops: Vec<OpId> = lines
        .iter()
        .filter_map(|line| match &line.body {
            Body::Invoke { op, client: by, what: other } if (*by, other) == (client, &what) => Some(*op),
            _ => None,
        })
        .collect();
    lines.retain(|line| match &line.body {
        Body::Invoke { op, .. } | Body::Ok { op, .. } | Body::Fail { op, .. } | Body::Unknown { op, .. } => {
            !equal_ops.contains(op)
        }
        _ => true,
    });
}

fn drop_moves(lines: &mut Lines, rng: &mut Rng) -> bool {
    let found = find_op(lines, rng, |session, op| match op.what {
        Request::Move { agent, .. } => session.ownership.moves().any(|span| span.agent == agent),
        _ => false,
    });
    found.map(|(begin, _)| drop_equal_ops(lines, begin)).is_some()
}

fn drop_closes(lines: &mut Lines, rng: &mut Rng) -> bool {
    let found = find_op(lines, rng, |session, op| {
        let is_own_close = |event: &Event| matches!(&event.kind, EventKind::Closed { by } if *by == op.by);
        // A person may close from two clients, and then the other client's close may have caused the event.
        let closes =
            session.ops.iter().filter(|other| matches!(other.what, Request::Close { .. }) && other.by == op.by);
        matches!(op.what, Request::Close { .. }) && session.events.iter().any(is_own_close) && { closes }
            .all(|other| other.client == op.client)
    });
    found.map(|(begin, _)| drop_equal_ops(lines, begin)).is_some()
}

fn change_sender(lines: &mut Lines, rng: &mut Rng) -> bool {
    let by_agent = |session: &Session<'_>, op: &Op<'_>| was_sent_once(session, op) && matches!(op.by, Party::Agent(_));
    let Some((begin, _)) = find_op(lines, rng, by_agent) else { return false };
    let Body::Invoke { client: sender, .. } = lines[begin].body else { return false };
    let agents: Vec<(ClientId, AgentId)> = lines
        .iter()
        .filter_map(|line| match &line.body {
            Body::Client { client, who: Actor::Agent(agent) } => Some((*client, agent.clone())),
            _ => None,
        })
        .collect();
    let Some((_, own)) = agents.iter().find(|(client, _)| *client == sender) else { return false };
    let Some((other, _)) = agents.iter().find(|(_, agent)| agent != own) else { return false };
    let Body::Invoke { client, .. } = &mut lines[begin].body else { return false };
    *client = *other;
    true
}
