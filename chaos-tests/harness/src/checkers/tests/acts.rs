//! The reference system's rules for acts, and the generator of random acts.
//! Invariant: the rules are as simple as the protocol, so that they can be trusted.

use super::desk::Chat;
use super::world::World;
use crate::history::*;

/// Returns an event as a party sees it. The content of notes and labels is hidden from visitors.
pub fn seen_by(party: &Party, event: &Event) -> Event {
    match &event.kind {
        EventKind::Act { act, .. } if act.is_internal() && *party == Party::Visitor => {
            Event { kind: EventKind::Hidden, ..event.clone() }
        }
        _ => event.clone(),
    }
}

impl Chat {
    pub fn act(
        &mut self,
        by: &Party,
        holds: bool,
        device: &DeviceId,
        n: u64,
        act: &Act,
    ) -> Result<Option<Reply>, &'static str> {
        if let Some(known) = self.answered(by, device, n)? {
            return Ok(Some(known));
        }
        self.check(by, holds, act)?;
        let seq = self.append(EventKind::Act { from: by.clone(), act: act.clone() });
        if let Act::Recall { of } = act {
            self.log.iter_mut().for_each(|event| clear_recalled_text(event, *of));
        }
        let ts = self.log[seq as usize - 1].ts;
        self.sent.entry((by.clone(), device.clone())).or_default().push((seq, ts));
        Ok(Some(Reply::Sent { seq: Seq(seq), ts, dup: false }))
    }

    fn check(&self, by: &Party, holds: bool, act: &Act) -> Result<(), &'static str> {
        let of = match act {
            Act::Note { .. } | Act::Label { .. } if *by == Party::Visitor => return Err("forbidden"),
            Act::Note { .. } | Act::Label { .. } => return Ok(()),
            _ if *by != Party::Visitor && !holds => return Err("forbidden"),
            Act::Edit { of, .. } | Act::Recall { of } | Act::React { of, .. } => of,
        };
        match self.log.get(of.0.wrapping_sub(1) as usize).map(|event| &event.kind) {
            // A recalled message no longer counts as a message.
            Some(EventKind::Message { text, .. }) if text.is_empty() => Err("bad_request"),
            Some(EventKind::Message { from, .. }) if from == by || matches!(act, Act::React { .. }) => Ok(()),
            _ => Err("bad_request"),
        }
    }
}

fn clear_recalled_text(event: &mut Event, recalled: Seq) {
    let seq = event.seq;
    match &mut event.kind {
        EventKind::Message { text, .. } if seq == recalled => *text = "".into(),
        EventKind::Act { act: Act::Edit { of, text }, .. } if *of == recalled => *text = "".into(),
        _ => {}
    }
}

impl World {
    /// Starts an act by a random person, on a device that is used for nothing else.
    pub fn begin_act(&mut self) {
        let (person, chat) = self.choose();
        let head = self.chats[chat].head();
        let of = Seq(head.saturating_sub(self.rng.roll(6) as u64));
        self.texts += 1;
        let text = format!("text {}", self.texts).into();
        let by = self.people[person].who.party();
        let act = match self.rng.roll(8) {
            0..=2 => Act::Edit { of, text },
            // Only messages that have been delivered are recalled.
            3 if self.delivered.contains(&(chat, of)) && self.done.insert((by.clone(), chat, of, false)) => {
                Act::Recall { of }
            }
            4 if self.done.insert((by.clone(), chat, of, true)) => Act::React { of, emoji: "👍".into() },
            5 => Act::Label { label: "refund".into(), on: self.rng.roll(2) == 0 },
            _ => Act::Note { text },
        };
        let device = DeviceId::from(format!("c{person}-acts-{}", self.texts).as_str());
        let session = self.chats[chat].id.clone();
        self.begin(person, chat, Request::Act { session, device, n: 1, act });
    }
}
