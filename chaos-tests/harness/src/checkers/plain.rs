//! Simplifies a history, so that the other checks see messages as they were sent.
//! Each act becomes an opaque event, and the text of a recalled message is restored.
//! Invariant: a missing text is restored only if a recall of the message was requested.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::history::{Act, Body, Event, EventKind, OpId, Record, Reply, Request, Seq, SessionId};

/// Returns the same lines in the same order, without acts.
pub fn without_acts(records: &[Record]) -> Cow<'_, [Record]> {
    if !records.iter().any(has_acts) {
        return Cow::Borrowed(records);
    }
    let texts = Texts::of(records);
    let plain = |record: &Record| {
        let mut record = record.clone();
        events_of(&mut record.body).iter_mut().for_each(|event| texts.make_plain(event));
        record
    };
    Cow::Owned(records.iter().map(plain).collect())
}

fn has_acts(record: &Record) -> bool {
    matches!(&record.body, Body::Invoke { what: Request::Act { .. }, .. })
        || events(&record.body).iter().any(|event| is_act(&event.kind))
}

fn is_act(kind: &EventKind) -> bool {
    matches!(kind, EventKind::Act { .. } | EventKind::BotRecord { .. } | EventKind::Hidden)
}

/// Returns the events that a record contains.
pub(super) fn events(body: &Body) -> &[Event] {
    match body {
        Body::Event { event, .. } => std::slice::from_ref(event),
        Body::Final { events, .. } | Body::Ok { result: Some(Reply::History { events, .. }), .. } => events,
        _ => &[],
    }
}

pub fn events_of(body: &mut Body) -> &mut [Event] {
    match body {
        Body::Event { event, .. } => std::slice::from_mut(event),
        Body::Final { events, .. } | Body::Ok { result: Some(Reply::History { events, .. }), .. } => events,
        _ => &mut [],
    }
}

/// The original texts of messages for which a recall was requested.
struct Texts<'a>(HashMap<(&'a SessionId, Seq), &'a Arc<str>>);

impl<'a> Texts<'a> {
    fn of(records: &'a [Record]) -> Texts<'a> {
        let mut requests = HashMap::<OpId, &Request>::new();
        let mut refused = HashSet::<OpId>::new();
        for record in records {
            match &record.body {
                Body::Invoke { op, what, .. } => drop(requests.insert(*op, what)),
                Body::Fail { op, .. } => drop(refused.insert(*op)),
                _ => {}
            }
        }
        let recalled: HashSet<(&SessionId, Seq)> = requests
            .iter()
            .filter(|(op, _)| !refused.contains(op))
            .filter_map(|(_, what)| match what {
                Request::Act { session, act: Act::Recall { of }, .. } => Some((session, *of)),
                _ => None,
            })
            .collect();
        let mut texts = HashMap::new();
        for record in records {
            if let Body::Ok { op, result: Some(Reply::Sent { seq, .. }) } = &record.body
                && let Some(Request::Send { session, text, .. }) = requests.get(op)
                && recalled.contains(&(session, *seq))
            {
                texts.insert((session, *seq), text);
            }
        }
        // For messages without an ack, take the text from the observed events.
        for event in records.iter().flat_map(|record| events(&record.body)) {
            if let EventKind::Message { text, .. } = &event.kind
                && !text.is_empty()
                && recalled.contains(&(&event.session, event.seq))
            {
                texts.entry((&event.session, event.seq)).or_insert(text);
            }
        }
        Texts(texts)
    }

    fn make_plain(&self, event: &mut Event) {
        match &mut event.kind {
            EventKind::Message { text, .. } if text.is_empty() => {
                if let Some(known) = self.0.get(&(&event.session, event.seq)) {
                    *text = Arc::clone(known);
                }
            }
            kind if is_act(kind) => *kind = EventKind::Other,
            _ => {}
        }
    }
}
