//! Records how far a shard has delivered its events to each webhook. The leader delivers them and logs each step.
//! Invariant: every feed event up to `after` was delivered, is in a session's backlog, is a dead letter, or was dropped
//! and counted.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::limits::{WEBHOOK_BACKLOGS_MAX, WEBHOOK_DEAD_LETTERS_MAX, WEBHOOK_ERROR_BYTES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::cache::MemorySize;
use crate::state::keys;
use crate::state::rows::{self, Rows, WebhookRow};
use crate::state::state_hash::Note;
use proto::ids::{SessionId, VisitorId, WebhookId};
use proto::log::command::Event;
use proto::model::webhook::{DeadLetter, SessionBacklog, WebhookChange, WebhookState, WebhookStep};
use std::collections::BTreeMap;

/// For each webhook, the sessions that have a reason, as sorted [`short_id`]s. The first erasure builds it in memory, so
/// that the others read only the webhooks that they change.
pub(crate) type ReasonIndex = BTreeMap<WebhookId, Vec<u32>>;

impl MemorySize for WebhookRow {
    fn bytes(&self) -> usize {
        let backlog_bytes: usize =
            self.state.lags.iter().map(|lag| size_of::<SessionBacklog>() + lag.reason.len()).sum();
        let dead_letter_bytes: usize =
            self.state.dead.iter().map(|letter| size_of::<DeadLetter>() + letter.reason.len()).sum();
        size_of::<WebhookRow>() + backlog_bytes + dead_letter_bytes
    }
}

impl Shard {
    pub(crate) fn webhook_change(
        &mut self,
        rows: &dyn Rows,
        id: WebhookId,
        change: WebhookChange,
    ) -> Result<Reply, ApplyError> {
        let known = self.webhook_state(rows, id)?;
        if matches!(change, WebhookChange::Replay { .. }) {
            self.read_cache.changes.add_webhook_request();
        }
        if let WebhookChange::Step(step) = &change
            && known.as_ref().is_none_or(|state| state.version != step.version)
        {
            self.mark_stale_step(rows, step)?;
        }
        let state = match (change, known) {
            (WebhookChange::Begin, None) => {
                Some(WebhookState { after: self.work.feed.head(), ..WebhookState::default() })
            }
            (WebhookChange::Begin, Some(_)) | (WebhookChange::End, None) => return Ok(Reply::Done),
            (WebhookChange::End, Some(_)) => None,
            (_, None) => return Ok(Reply::Rejected(Rejection::Changed)),
            (WebhookChange::Step(mut step), Some(mut state)) => {
                if self.work.has(OldFeature::ReasonsErased) && keep_reasons_erased(&mut step, &state) {
                    self.work.erased.add_log();
                }
                if let Some(refusal) = check_step(&step, &state, self.work.feed.head()) {
                    return Ok(Reply::Rejected(refusal));
                }
                apply_step(&mut state, *step, self.work.clock_ms);
                Some(state)
            }
            (WebhookChange::Replay { letter }, Some(mut state)) => {
                let wanted = |one: &&mut DeadLetter| letter.is_none_or(|number| one.number == number);
                state.dead.iter_mut().filter(wanted).for_each(|one| one.again = true);
                Some(state)
            }
            (WebhookChange::Discard { letter }, Some(mut state)) => {
                state.dead.retain(|one| one.number != letter);
                Some(state)
            }
        };
        self.put_webhook_state(id, state);
        Ok(Reply::Done)
    }

    /// A stale step is refused, but the reasons that it repeats are in the log again.
    fn mark_stale_step(&mut self, rows: &dyn Rows, step: &WebhookStep) -> Result<(), ApplyError> {
        for lag in step.lags.iter().filter(|lag| !lag.reason.is_empty()) {
            if self.has_erased_events(rows, lag.session)? {
                self.work.erased.add_log();
            }
        }
        Ok(())
    }

    fn has_erased_events(&self, rows: &dyn Rows, id: SessionId) -> Result<bool, ApplyError> {
        Ok(self.with_session(rows, id, |session| session.erased > 0)?.unwrap_or(true))
    }

    fn put_webhook_state(&mut self, id: WebhookId, state: Option<WebhookState>) {
        if let Some(index) = &mut self.reason_index {
            index_reasons(index, id, state.as_ref());
        }
        let encoded = state.as_ref().map(proto::codec::encode_bare).unwrap_or_default();
        self.work.journal.note_bytes(Note::Webhook, id.0, &encoded);
        self.webhooks.put(id, self.work.tick, state.map(|state| WebhookRow { state }));
    }

    /// Clears the reasons of a session's dead letters and backlogs. The caller schedules the scrub.
    pub(crate) fn erase_delivery_reasons(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::ReasonsErased) {
            return Ok(());
        }
        if self.reason_index.is_none() {
            let mut index = ReasonIndex::new();
            for webhook in self.webhooks(rows)? {
                index_reasons(&mut index, webhook, self.webhook_state(rows, webhook)?.as_ref());
            }
            self.reason_index = Some(index);
        }
        let indexed = self.reason_index.iter().flatten();
        let found = indexed.filter(|(_, sessions)| sessions.binary_search(&short_id(id)).is_ok());
        let webhooks: Vec<WebhookId> = found.map(|(webhook, _)| *webhook).collect();
        self.clear_reasons(rows, webhooks, |_, session| Ok(session == id))?;
        Ok(())
    }

    /// Clears the reasons that earlier erasures have left, if the shard is about to reach version 5.
    pub(crate) fn erase_earlier_delivery_reasons(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::ReasonsErased) && OldFeature::ReasonsErased.is_in(version) {
            let webhooks = self.webhooks(rows)?;
            // Steps have repeated such reasons in the log, including reasons that were replaced since.
            if !webhooks.is_empty() {
                self.work.erased.add_log();
            }
            let cleared =
                self.clear_reasons(rows, webhooks, |shard, session| shard.has_erased_events(rows, session))?;
            for session in cleared {
                self.work.erased.add_session(session, true);
            }
        }
        Ok(())
    }

    /// Returns the sessions whose reasons were cleared. Each state keeps its `version`, because refusing a step that is
    /// under way would deliver its events again.
    fn clear_reasons(
        &mut self,
        rows: &dyn Rows,
        webhooks: Vec<WebhookId>,
        is_erased: impl Fn(&Shard, SessionId) -> Result<bool, ApplyError>,
    ) -> Result<Vec<SessionId>, ApplyError> {
        let mut cleared = Vec::new();
        for id in webhooks {
            let Some(mut state) = self.webhook_state(rows, id)? else { continue };
            let count = cleared.len();
            let backlogs = state.lags.iter_mut().map(|lag| (lag.session, &mut lag.reason));
            let letters = state.dead.iter_mut().map(|letter| (letter.session, &mut letter.reason));
            for (session, reason) in backlogs.chain(letters) {
                if !reason.is_empty() && is_erased(self, session)? {
                    reason.clear();
                    cleared.push(session);
                }
            }
            if cleared.len() > count {
                self.put_webhook_state(id, Some(state));
            }
        }
        Ok(cleared)
    }

    fn webhook_state(&self, rows: &dyn Rows, id: WebhookId) -> Result<Option<WebhookState>, ApplyError> {
        if let Some(known) = self.webhooks.peek(&id) {
            return Ok(known.as_ref().map(|row| row.state.clone()));
        }
        let row: Option<WebhookRow> = rows::read(rows, "webhook", &keys::webhook(id))?;
        let Some(WebhookRow { state }) = row else { return Ok(None) };
        rows::check_counters("webhook", &[state.version, state.after, state.letters, state.dropped, state.missed])?;
        Ok(Some(state))
    }

    /// Returns the delivery state of a webhook and the number of the feed's last entry. The state is `None` if delivery
    /// has not started.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn webhook(&self, rows: &dyn Rows, id: WebhookId) -> Result<(Option<WebhookState>, u64), ApplyError> {
        Ok((self.webhook_state(rows, id)?, self.work.feed.head()))
    }

    /// All webhooks that have a state in this shard, in ascending order.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn webhooks(&self, rows: &dyn Rows) -> Result<Vec<WebhookId>, ApplyError> {
        let mut known = std::collections::BTreeSet::new();
        rows.scan(keys::WEBHOOKS, None, false, &mut |key, _| {
            known.extend(keys::last_number(key).map(WebhookId));
            true
        })?;
        for (id, row) in self.webhooks.range(WebhookId(0)) {
            if row.is_some() {
                known.insert(*id);
            } else {
                known.remove(id);
            }
        }
        Ok(known.into_iter().collect())
    }

    /// Returns the visitor of a session and up to `limit` of its events from `next` to `upto`, oldest first. Returns
    /// `None` if the session does not exist.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn events_between(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        (next, upto): (u64, u64),
        limit: usize,
    ) -> Result<Option<(VisitorId, Vec<Event>)>, ApplyError> {
        let Some(visitor) = self.with_session(rows, session, |session| session.visitor)? else { return Ok(None) };
        let range = crate::HistoryRange::After(next.saturating_sub(1));
        let page = self.history(rows, session, range, limit, crate::limits::BLOCK_BYTES_MAX * 16)?;
        let events = page.into_iter().flat_map(|page| page.events).filter(|event| event.seq <= upto);
        Ok(Some((visitor, events.map(|event| (*event).clone()).collect())))
    }
}

/// The low bits of a session's ID. A collision costs only one read.
fn short_id(session: SessionId) -> u32 {
    session.0 as u32
}

fn index_reasons(index: &mut ReasonIndex, id: WebhookId, state: Option<&WebhookState>) {
    index.remove(&id);
    let Some(state) = state else { return };
    let backlogs = state.lags.iter().filter(|lag| !lag.reason.is_empty()).map(|lag| lag.session);
    let letters = state.dead.iter().filter(|letter| !letter.reason.is_empty()).map(|letter| letter.session);
    let mut sessions: Vec<u32> = backlogs.chain(letters).map(short_id).collect();
    if !sessions.is_empty() {
        sessions.sort_unstable();
        index.insert(id, sessions);
    }
}

/// A step repeats the backlogs that the leader read, possibly before an erasure. Clears each reason that was erased and
/// does not come from a new attempt. Returns whether there was one.
fn keep_reasons_erased(step: &mut WebhookStep, state: &WebhookState) -> bool {
    let mut has_erased = false;
    for known in state.lags.iter().filter(|lag| lag.tries > 0 && lag.reason.is_empty()) {
        let attempt = (known.session, known.next, known.tries);
        if let Some(lag) = step.lags.iter_mut().find(|lag| (lag.session, lag.next, lag.tries) == attempt) {
            has_erased |= !lag.reason.is_empty();
            lag.reason.clear();
        }
    }
    has_erased
}

/// Validates a step. Only a deposed leader or a malicious node sends an invalid one.
fn check_step(step: &WebhookStep, state: &WebhookState, head: u64) -> Option<Rejection> {
    if step.version != state.version {
        return Some(Rejection::Changed);
    }
    let is_text = |reason: &str| reason.len() <= WEBHOOK_ERROR_BYTES_MAX && !reason.chars().any(char::is_control);
    let is_strictly_ascending = step.lags.windows(2).all(|pair| pair[0].session < pair[1].session);
    let is_lag = |lag: &SessionBacklog| (1..=lag.upto).contains(&lag.next) && is_text(&lag.reason);
    let is_well_formed = (state.after..=head).contains(&step.after)
        && is_strictly_ascending
        && step.lags.len() <= WEBHOOK_BACKLOGS_MAX
        && step.lags.iter().all(is_lag)
        && step.given_up.len() <= WEBHOOK_BACKLOGS_MAX
        && step.given_up.iter().all(|one| is_text(&one.reason))
        && step.missed <= head
        && step.again.iter().flat_map(|(_, reason)| reason).all(|reason| is_text(reason));
    (!is_well_formed).then_some(Rejection::RulesInvalid("a webhook change"))
}

fn apply_step(state: &mut WebhookState, step: WebhookStep, now_ms: u64) {
    let WebhookStep { after, lags, given_up, again, missed, .. } = step;
    (state.after, state.lags) = (after, lags);
    state.version += 1;
    state.missed += missed;
    for (number, failed) in again {
        match failed {
            None => state.dead.retain(|letter| letter.number != number),
            Some(reason) => {
                for letter in state.dead.iter_mut().filter(|letter| letter.number == number) {
                    (letter.again, letter.reason) = (false, reason.clone());
                }
            }
        }
    }
    for one in given_up {
        state.letters += 1;
        let (number, session, seq, reason) = (state.letters, one.session, one.seq, one.reason);
        state.dead.push(DeadLetter { number, session, seq, at_ms: now_ms, reason, again: false });
    }
    let excess = state.dead.len().saturating_sub(WEBHOOK_DEAD_LETTERS_MAX);
    state.dead.drain(..excess);
    state.dropped += excess as u64;
}
