//! Checks acts: operations other than sending a message, such as edits, reactions, notes and labels. `taken_back`
//! checks that removed text stays removed.
//!
//! - `acts-once`: an acknowledged act is stored exactly once, unchanged and at its seq.
//! - `acts-order`: an act has a higher seq than everything that was acked before it began.
//! - `between-agents`: notes and labels never reach a visitor.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::checkers::payload::describe;
use crate::checkers::plain::events;
use crate::history::{
    Act, Actor, Body, ClientId, Event, EventKind, OpId, Party, Record, Reply, Request, Seq, SessionId, Socket,
};

/// All client requests and all observed events, by session.
#[derive(Default)]
pub(super) struct Activity<'a> {
    pub sessions: BTreeMap<&'a SessionId, SessionHistory<'a>>,
}

#[derive(Default)]
pub(super) struct SessionHistory<'a> {
    pub calls: Vec<ClientCall<'a>>,
    pub observations: Vec<ShownEvent<'a>>,
}

/// A client's request and its outcome.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientCall<'a> {
    pub by: &'a Actor,
    pub what: &'a Request,
    pub invoked: Line,
    /// The line of the ack, with the seq and time of the event. An erasure has neither.
    pub acked: Option<(Line, Option<(Seq, u64)>)>,
    pub is_refused: bool,
}

/// An event that a client or a final read observed.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShownEvent<'a> {
    pub line: Line,
    /// The read began after this line, so the node must have known about everything before it.
    pub since: Line,
    pub event: &'a Event,
    /// The observer. `None` is the final read, which has the visitor's view.
    pub by: Option<&'a Actor>,
    /// Whether the event was pushed or built from an ack, and not read from the history.
    pub is_pushed: bool,
}

impl<'a> Activity<'a> {
    pub fn of(records: &'a [Record]) -> Activity<'a> {
        let mut activity = Activity::default();
        let mut clients = HashMap::<ClientId, &Actor>::new();
        let mut call_positions = HashMap::<OpId, (&SessionId, usize)>::new();
        let mut sockets = HashMap::<(ClientId, Socket), Line>::new();
        // The last line at which each client had no socket. Its next socket was opened after that line, and the node
        // read that socket's events even later.
        let mut offline_at = HashMap::<ClientId, Line>::new();
        for (record, line) in records.iter().zip((1..).map(Line)) {
            let (mut by, mut since) = (None, line);
            let is_pushed = matches!(record.body, Body::Event { .. });
            match &record.body {
                Body::Client { client, who } => {
                    clients.insert(*client, who);
                    offline_at.insert(*client, line);
                }
                Body::Disconnected { client, .. } => drop(offline_at.insert(*client, line)),
                Body::Connected { client, socket, .. } => {
                    sockets.extend(offline_at.get(client).map(|offline_at| ((*client, *socket), *offline_at)));
                }
                Body::Invoke { op, client, what } => {
                    let Some(by) = clients.get(client).copied() else { continue };
                    let calls = &mut activity.sessions.entry(what.session()).or_default().calls;
                    call_positions.insert(*op, (what.session(), calls.len()));
                    calls.push(ClientCall { by, what, invoked: line, acked: None, is_refused: false });
                }
                Body::Ok { op, result } => {
                    let Some(call) = activity.call(&call_positions, *op) else { continue };
                    (by, since) = (Some(call.by), call.invoked);
                    let seq_and_ts =
                        if let Some(Reply::Sent { seq, ts, .. }) = result { Some((*seq, *ts)) } else { None };
                    call.acked = Some((line, seq_and_ts));
                }
                Body::Fail { op, .. } => {
                    if let Some(call) = activity.call(&call_positions, *op) {
                        call.is_refused = true;
                    }
                }
                Body::Event { client, socket, .. } => {
                    by = clients.get(client).copied();
                    since = sockets.get(&(*client, *socket)).copied().unwrap_or(Line::BEFORE_ALL);
                }
                _ => {}
            }
            for event in events(&record.body) {
                let observed = ShownEvent { line, since, event, by, is_pushed };
                activity.sessions.entry(&event.session).or_default().observations.push(observed);
            }
        }
        activity
    }

    fn call(
        &mut self,
        call_positions: &HashMap<OpId, (&'a SessionId, usize)>,
        op: OpId,
    ) -> Option<&mut ClientCall<'a>> {
        let (session, at) = call_positions.get(&op)?;
        self.sessions.get_mut(session)?.calls.get_mut(*at)
    }

    /// Returns the sessions for which an erasure was requested.
    pub fn erased(&self) -> impl Iterator<Item = &'a SessionId> + '_ {
        let is_erased =
            |history: &SessionHistory<'_>| history.calls.iter().any(|call| matches!(call.what, Request::Erase { .. }));
        self.sessions.iter().filter(move |(_, history)| is_erased(history)).map(|(session, _)| *session)
    }
}

impl<'a> ClientCall<'a> {
    pub fn act(&self) -> Option<&'a Act> {
        if let Request::Act { act, .. } = self.what { Some(act) } else { None }
    }
}

impl SessionHistory<'_> {
    /// Whether a recall of the message was requested and not refused.
    pub fn may_be_recalled(&self, seq: Seq) -> bool {
        let is_match = |call: &&ClientCall<'_>| matches!(call.act(), Some(Act::Recall { of }) if *of == seq);
        self.calls.iter().filter(is_match).any(|call| !call.is_refused)
    }
}

/// The identity of an act. Labels have none, because the same label may be set repeatedly.
#[derive(PartialEq, Eq, Hash, Clone)]
struct ActKey<'a>(&'a Party, &'static str, Seq, &'a str);

fn act_key<'a>(from: &'a Party, act: &'a Act) -> Option<ActKey<'a>> {
    match act {
        // All emptied edits of one message look the same.
        Act::Edit { text, .. } if text.is_empty() => None,
        Act::Edit { of, text } => Some(ActKey(from, "edit", *of, text)),
        Act::Recall { of } => Some(ActKey(from, "recall", *of, "")),
        Act::React { of, emoji } => Some(ActKey(from, "react", *of, emoji)),
        Act::Note { text } => Some(ActKey(from, "note", Seq(0), text)),
        Act::Label { .. } => None,
    }
}

fn is_same_act(requested: &Act, shown: &Act) -> bool {
    match (requested, shown) {
        (Act::Edit { of, .. }, Act::Edit { of: shown, text }) if text.is_empty() => of == shown,
        _ => requested == shown,
    }
}

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of("acts-once");
    for (session, history) in unerased_sessions(index) {
        let mut by_seq = HashMap::<Seq, Vec<&ShownEvent<'_>>>::new();
        for observed in &history.observations {
            by_seq.entry(observed.event.seq).or_default().push(observed);
        }
        let has_final = history.observations.iter().any(|observed| observed.by.is_none());
        for call in &history.calls {
            let (Some(act), Some((acked, Some((seq, ts))))) = (call.act(), call.acked) else { continue };
            findings.count();
            let observations = by_seq.get(&seq).map_or(&[] as &[_], Vec::as_slice);
            if has_final && !observations.iter().any(|observed| observed.by.is_none()) {
                findings
                    .add_run_violation(format!("{session}: {act:?}, acked at {seq}, is lost"), &[call.invoked, acked]);
            }
            for observed in observations {
                if let Err(text) = check_observation(history, call, act, ts, observed) {
                    findings.add_run_violation(format!("{session}: {text}"), &[call.invoked, acked, observed.line]);
                }
            }
        }
        check_observations(session, history, &mut findings);
    }
    findings
}

/// Returns the sessions that were not erased. Only `taken_back` checks erased sessions.
fn unerased_sessions<'s, 'a>(index: &'s Index<'a>) -> impl Iterator<Item = (&'a SessionId, &'s SessionHistory<'a>)> {
    let sessions = index.activity.sessions.iter().filter(|(session, _)| !index.erased.contains(*session));
    sessions.map(|(session, history)| (*session, history))
}

/// Checks that the event at the seq of an acknowledged act shows this act.
fn check_observation(
    history: &SessionHistory<'_>,
    call: &ClientCall<'_>,
    act: &Act,
    ts: u64,
    observed: &ShownEvent<'_>,
) -> Result<(), String> {
    let event = observed.event;
    let party = call.by.party();
    let is_expected = match &event.kind {
        EventKind::Hidden => act.is_internal(),
        EventKind::Act { from, act: Act::Edit { of, text } } if text.is_empty() => {
            *from == party && matches!(act, Act::Edit { of: own, .. } if own == of) && history.may_be_recalled(*of)
        }
        EventKind::Act { from, act: shown } => *from == party && act == shown,
        _ => false,
    };
    let seq = event.seq;
    match () {
        () if !is_expected => Err(format!("seq {seq} was acked as {act:?} by {party} but is {}", describe(event))),
        () if event.ts != ts => Err(format!("seq {seq} was acked with ts {ts} but has ts {}", event.ts)),
        () => Ok(()),
    }
}

/// Checks that every observed act was requested by its author and has only one seq.
fn check_observations(session: &SessionId, history: &SessionHistory<'_>, findings: &mut Findings) {
    let mut requested = HashMap::<Party, Vec<&Act>>::new();
    for call in history.calls.iter().filter(|call| !call.is_refused) {
        requested.entry(call.by.party()).or_default().extend(call.act());
    }
    let exact: HashSet<ActKey<'_>> =
        requested.iter().flat_map(|(from, acts)| acts.iter().filter_map(move |act| act_key(from, act))).collect();
    let mut first_seen = HashMap::<ActKey<'_>, (Seq, Line)>::new();
    for observed in &history.observations {
        let EventKind::Act { from, act } = &observed.event.kind else { continue };
        findings.count();
        let (seq, act_key) = (observed.event.seq, act_key(from, act));
        let was_requested = match &act_key {
            Some(act_key) => exact.contains(act_key),
            // There are few labels, and an emptied edit is recognised by its message.
            None => requested.get(from).is_some_and(|acts| acts.iter().any(|requested| is_same_act(requested, act))),
        };
        if !was_requested {
            findings.add_run_violation(
                format!("{session}: no client requested {}, seq {seq}", describe(observed.event)),
                &[observed.line],
            );
        }
        let Some(act_key) = act_key else { continue };
        let (first, line) = *first_seen.entry(act_key).or_insert((seq, observed.line));
        if first != seq {
            let text = format!("{session}: {} is stored at both {first} and {seq}", describe(observed.event));
            findings.add_run_violation(text, &[line, observed.line]);
        }
    }
}

/// Checks that each act has a higher seq than everything that was acked before the act began.
pub fn check_order(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of("acts-order");
    for (session, history) in unerased_sessions(index) {
        let acked = |call: &ClientCall<'_>| {
            let (line, seq_and_ts) = call.acked?;
            Some((call.invoked, line, seq_and_ts?.0, call.act().is_some()))
        };
        let mut begun: Vec<_> = history.calls.iter().filter_map(acked).collect();
        if !begun.iter().any(|(.., is_act)| *is_act) {
            continue;
        }
        let mut ended = begun.clone();
        begun.sort_unstable_by_key(|(invoked, ..)| *invoked);
        ended.sort_unstable_by_key(|(_, line, ..)| *line);
        let mut ended = ended.into_iter().peekable();
        let mut highest: Option<(Seq, Line, bool)> = None;
        for (invoked, line, seq, is_act) in begun {
            while let Some((_, before, of, was_act)) = ended.next_if(|(_, before, ..)| *before < invoked) {
                highest = highest.max(Some((of, before, was_act)));
            }
            findings.checked += u64::from(is_act);
            // Only acts are compared, because a retried send gets its original seq.
            if let Some((above, before, was_act)) = highest.filter(|(above, ..)| *above >= seq && is_act) {
                let what = if was_act { "act" } else { "send" };
                let text = format!("{session}: an act has seq {seq}, but began after the {what} at {above} was acked");
                findings.add_run_violation(text, &[before, invoked, line]);
            }
        }
    }
    findings
}

/// Checks that no visitor receives a note, a label or a bot's record.
pub fn check_between_agents(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of("between-agents");
    for (session, history) in &index.activity.sessions {
        let internal: BTreeSet<Seq> = history
            .calls
            .iter()
            .filter_map(|call| {
                let (_, seq_and_ts) = call.acked?;
                call.act().filter(|act| act.is_internal()).and(seq_and_ts).map(|(seq, _)| seq)
            })
            .collect();
        for observed in history.observations.iter().filter(|observed| matches!(observed.by, Some(Actor::Visitor(_)))) {
            findings.checked += u64::from(internal.contains(&observed.event.seq));
            let is_internal = match &observed.event.kind {
                EventKind::Act { act, .. } => act.is_internal(),
                kind => matches!(kind, EventKind::BotRecord { .. }),
            };
            if is_internal {
                let text =
                    format!("{session}: a visitor received {}, seq {}", describe(observed.event), observed.event.seq);
                findings.add_run_violation(text, &[observed.line]);
            }
        }
    }
    findings
}
