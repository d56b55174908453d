//! Chooses a participant's actions: edits, recalls, reactions, notes and labels.
//! Invariant: a participant recalls and reacts to each message at most once, whatever the result.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proto::client::{Event, EventKind, Party};
use proto::ids::SessionId;

use super::Rng;
use super::client::Action;

/// How many messages of a session are remembered.
const REMEMBERED_MESSAGES_MAX: usize = 8;
/// There are only a few labels, so that they are removed as often as they are added.
const LABELS: usize = 4;

/// The latest messages of each session, and what this participant has done to them.
#[derive(Default)]
pub(super) struct ActionChooser {
    /// The seq of each message, and whether the participant wrote it.
    known: BTreeMap<SessionId, VecDeque<(u64, bool)>>,
    recalled: BTreeSet<(SessionId, u64)>,
    reacted: BTreeSet<(SessionId, u64)>,
}

impl ActionChooser {
    /// Remembers a received message.
    pub fn remember(&mut self, event: &Event<'_>, me: Party) {
        let EventKind::Message { from, .. } = &event.kind else { return };
        let known = self.known.entry(event.session).or_default();
        // Another device of the same participant receives the same message.
        if known.iter().any(|(seq, _)| *seq == event.seq) {
            return;
        }
        known.push_back((event.seq, *from == me));
        if known.len() > REMEMBERED_MESSAGES_MAX {
            known.pop_front();
        }
    }

    /// Chooses an action on one of the messages.
    pub fn choose(&mut self, session: SessionId, rng: &mut Rng) -> Option<Action> {
        let known = self.known.get(&session)?;
        let (seq, is_own) = *known.get(rng.below(known.len()))?;
        if is_own && rng.once_in(2) {
            let is_recalled = self.recalled.contains(&(session, seq));
            if rng.once_in(3) && !is_recalled {
                self.recalled.insert((session, seq));
                return Some(Action::Recall(seq));
            }
            // The message may have been recalled, in which case the edit must be rejected.
            return Some(Action::Edit(seq));
        }
        self.reacted.insert((session, seq)).then_some(Action::React(seq))
    }

    /// Chooses an action that only agents can see.
    pub fn choose_internal(rng: &mut Rng) -> Action {
        if rng.once_in(3) { Action::Label(rng.below(LABELS), rng.once_in(2)) } else { Action::Note }
    }
}
