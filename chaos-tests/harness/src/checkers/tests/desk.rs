//! The rules of the reference system: the state of a session, and how each request changes it.
//! Invariant: the rules stay simple enough to be trusted without tests of their own.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::acts::seen_by;
use crate::history::{AgentId, DeviceId, Event, EventKind, Party, Reply, Request, Seq, SessionId};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Idle,
    Waiting,
    Agent(usize),
}

/// One session of the reference system.
pub struct Chat {
    pub id: SessionId,
    pub log: Vec<Event>,
    pub holder: Holder,
    pub last_agent: Option<usize>,
    /// The first seq that the current holder may follow.
    pub part_from: u64,
    opened_at: u64,
    pub(super) sent: BTreeMap<(Party, DeviceId), Vec<(u64, u64)>>,
    pub cursors: BTreeMap<Party, (u64, u64)>,
}

pub fn agent_id(agent: usize) -> AgentId {
    AgentId::from(format!("a{agent}").as_str())
}

pub fn agent_number(agent: &AgentId) -> usize {
    agent.0[1..].parse().expect("agent_id generates the ID")
}

impl Chat {
    pub fn new(number: usize) -> Chat {
        Chat {
            id: SessionId::from(format!("s{number}").as_str()),
            log: Vec::new(),
            holder: Holder::Idle,
            last_agent: None,
            part_from: 0,
            opened_at: 0,
            sent: BTreeMap::new(),
            cursors: BTreeMap::new(),
        }
    }

    pub fn head(&self) -> u64 {
        self.log.len() as u64
    }

    pub(super) fn append(&mut self, kind: EventKind) -> u64 {
        let seq = self.head() + 1;
        self.log.push(Event { session: self.id.clone(), seq: Seq(seq), ts: 1000 + seq / 3, kind });
        seq
    }

    pub fn assign(&mut self, agent: usize) {
        let is_moved = matches!(self.holder, Holder::Agent(_));
        let seq = self.append(EventKind::Assigned { agent: agent_id(agent) });
        self.part_from = if is_moved { seq } else { self.opened_at };
        (self.holder, self.last_agent) = (Holder::Agent(agent), Some(agent));
    }

    /// Puts the conversation back into the queue. The next agent follows it from the event after this one.
    pub fn requeue(&mut self, by: Party) {
        self.opened_at = self.append(EventKind::Queued { by }) + 1;
        self.holder = Holder::Waiting;
    }

    pub fn close(&mut self, by: Party) {
        self.append(EventKind::Closed { by });
        self.holder = Holder::Idle;
    }

    /// Whether an agent may still read the session.
    pub fn may_read(&self, agent: usize) -> bool {
        self.holder == Holder::Agent(agent) || (self.holder == Holder::Idle && self.last_agent == Some(agent))
    }

    pub fn apply(&mut self, by: &Party, what: &Request) -> Result<Option<Reply>, &'static str> {
        let holds =
            matches!((by, self.holder), (Party::Agent(me), Holder::Agent(holder)) if agent_number(me) == holder);
        match what {
            Request::Send { device, n, text, .. } => self.send(by, holds, device, *n, text),
            Request::Close { .. } if self.holder == Holder::Idle => Err("closed"),
            Request::Close { .. } if holds || *by == Party::Visitor => {
                self.close(by.clone());
                Ok(None)
            }
            Request::Close { .. } => Err("forbidden"),
            Request::Move { .. } if self.holder == Holder::Idle => Err("closed"),
            Request::Move { agent, .. } => {
                if self.holder != Holder::Agent(agent_number(agent)) {
                    self.assign(agent_number(agent));
                }
                Ok(None)
            }
            Request::Act { device, n, act, .. } => self.act(by, holds, device, *n, act),
            Request::Erase { .. } => Err("forbidden"),
            Request::Cursor { received, read, .. } => {
                let head = self.head();
                let cursor = self.cursors.entry(by.clone()).or_default();
                cursor.0 = cursor.0.max(received.unwrap_or(0).min(head));
                cursor.1 = cursor.1.max(read.unwrap_or(0).min(head));
                Ok(Some(Reply::Cursor { received: cursor.0, read: cursor.1 }))
            }
            Request::History { after, limit, .. } => {
                let from = (*after).min(self.head()) as usize;
                let to = (from + *limit as usize).min(self.log.len());
                let events = self.log[from..to].iter().map(|event| seen_by(by, event)).collect();
                Ok(Some(Reply::History { events, head: self.head() }))
            }
        }
    }

    /// Returns the original result of the device's `n`th send, if this is a retry.
    pub fn answered(&mut self, by: &Party, device: &DeviceId, n: u64) -> Result<Option<Reply>, &'static str> {
        let sent = self.sent.entry((by.clone(), device.clone())).or_default();
        match sent.get(n as usize - 1) {
            Some((seq, ts)) => Ok(Some(Reply::Sent { seq: Seq(*seq), ts: *ts, dup: true })),
            None if n > sent.len() as u64 + 1 => Err("cid_gap"),
            None => Ok(None),
        }
    }

    fn send(
        &mut self,
        by: &Party,
        holds: bool,
        device: &DeviceId,
        n: u64,
        text: &Arc<str>,
    ) -> Result<Option<Reply>, &'static str> {
        if let Some(known) = self.answered(by, device, n)? {
            return Ok(Some(known));
        }
        if *by != Party::Visitor && !holds {
            return Err(if self.holder == Holder::Idle { "closed" } else { "forbidden" });
        }
        let seq = self.append(EventKind::Message { from: by.clone(), text: text.clone() });
        let ts = self.log[seq as usize - 1].ts;
        if self.holder == Holder::Idle {
            (self.holder, self.opened_at) = (Holder::Waiting, seq);
        }
        self.sent.entry((by.clone(), device.clone())).or_default().push((seq, ts));
        Ok(Some(Reply::Sent { seq: Seq(seq), ts, dup: false }))
    }
}
