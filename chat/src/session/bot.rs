//! The bot's part of a conversation: taking it, answering questions, and handing it off. The leader runs the pipeline
//! that finds the answers.
//! Invariant: a bot gets a conversation only when it opens, answers each question at most once, and writes nothing
//! after it has lost the conversation. The desk learns of the conversation at the handoff.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::{BOT_ACTS_MAX, BOT_MISSES_MAX, REASON_BYTES_MAX};
use crate::outcome::{ApplyError, Effect, Rejection, Reply};
use crate::reports::rollup::{HELPED, NOT_HELPED, Tally};
use crate::session::actions::{Author, check_choices};
use crate::session::automatic::AutomaticText;
use crate::session::log::message::check_text;
use crate::session::tickets::snooze::NO_SITE;
use crate::session::tickets::turn::Turn;
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, BotRow, Changes, OpenRow, Rows, TimerRow};
use crate::state::timers::{TimerKey, TimerQueue};
use bincode::{Decode, Encode};
use proto::ids::{BotId, SessionId, TeamId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::Act;
use proto::model::bot::{BotAnswer, BotCandidate, BotRecord, HandoffReason, Step};
use proto::model::desk::RoutingRequest;
use proto::model::dialog::{BotTurn, ChoiceTarget, DialogRecord, DialogStep};
use proto::text::Text;
use proto::version::Feature;

/// The close reason for an idle conversation.
const IDLE_REASON: &str = "idle";
/// How many of the newest events are searched for a bot's last answer.
const TURN_SCAN_MAX: u64 = 32;

/// The bot of the open conversation, in a separate row.
#[derive(Default)]
pub(crate) struct BotState {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<BotRow>>,
    dirty_state: DirtyState,
}

/// A bot that moves to another session with its conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct CarriedBot {
    pub row: BotRow,
    /// Its last answer, if that has a step.
    pub turn: Option<BotTurn>,
}

impl BotState {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<BotState, ApplyError> {
        let row: Option<BotRow> = rows::read(rows, "bot", &keys::bot(session))?;
        Ok(BotState { row: row.map(Box::new), dirty_state: DirtyState::Clean })
    }

    /// The row, if the bot has the conversation.
    pub(crate) fn active(&self) -> Option<&BotRow> {
        self.row.as_deref().filter(|row| row.is_active)
    }

    pub(crate) fn has_handed_off(&self) -> bool {
        self.row.as_ref().is_some_and(|row| !row.is_active)
    }

    fn change(&mut self) -> Option<&mut BotRow> {
        let row = self.row.as_deref_mut().filter(|row| row.is_active)?;
        self.dirty_state.touch();
        Some(row)
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            out.push((keys::bot(session), self.row.as_deref().map(proto::codec::encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(row) = &self.row else { return 0 };
        size_of::<BotRow>() + row.terms.name.len() + row.entries.iter().map(|name| 24 + name.len()).sum::<usize>()
    }
}

impl BotRow {
    fn has_question(&self) -> bool {
        self.asked_seq > self.answered_seq
    }

    /// Whether closing the conversation now counts as resolved by the bot.
    pub(crate) fn is_resolved(&self) -> bool {
        self.has_answered && !self.owes_answer()
    }

    pub(super) fn owes_answer(&self) -> bool {
        self.has_question() || !self.missed.is_empty()
    }

    fn timer(&self, session: SessionId) -> TimerKey {
        TimerKey { due_ms: self.due_ms, site: NO_SITE, session }
    }

    /// Sets the timer to the pending question's deadline. Without a pending question, the timer closes the idle
    /// conversation.
    fn restart_timer(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue) {
        if self.due_ms > 0 {
            timers.remove(self.timer(id), work.tick);
        }
        let within_ms = if self.has_question() { self.terms.answer_ms } else { self.terms.idle_ms };
        self.due_ms = work.clock_ms.saturating_add(u64::from(within_ms));
        timers.put(self.timer(id), work.tick, TimerRow::Bot { bot: self.terms.bot, has_question: self.has_question() });
    }

    fn record_miss(&mut self, question_seq: u64) {
        if self.missed.len() < BOT_MISSES_MAX && !self.missed.contains(&question_seq) {
            self.missed.push(question_seq);
        }
    }
}

impl Session {
    /// Gives a conversation that has just opened to the first matching bot. Returns false if there is none.
    pub(crate) fn start_bot(
        &mut self,
        id: SessionId,
        work: &mut Work,
        request: &RoutingRequest,
        bots: &[BotCandidate],
    ) -> bool {
        let is_in_cooldown =
            |bot: &BotCandidate| self.closed_ms > 0 && work.clock_ms - self.closed_ms < bot.cooldown_ms;
        let found = bots.iter().find(|bot| self.meets_disclosed(work, &bot.when, request));
        // A visitor who answers an agent's invitation expects that agent.
        let Some(BotCandidate { terms, .. }) =
            found.filter(|bot| request.preferred_agent.is_none() && !is_in_cooldown(bot))
        else {
            return false;
        };
        work.tally_bot(self.site, id, terms.bot, Tally::Opened);
        let before = self.log.head() - 1;
        let row = BotRow {
            terms: terms.clone(),
            is_active: true,
            team: request.team,
            asked_seq: before,
            answered_seq: before,
            due_ms: 0,
            has_answered: false,
            missed: Vec::new(),
            entries: Vec::new(),
        };
        self.bot.row = Some(Box::new(row));
        self.bot.dirty_state.touch();
        true
    }

    /// Passes the visitor's message at `seq` to the bot, if one has the conversation. A follow-up message keeps the
    /// earlier deadline.
    pub(crate) fn ask_bot(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, seq: u64) {
        let Some(row) = self.bot.change() else { return };
        let had_question = row.has_question();
        row.asked_seq = seq;
        if !had_question {
            row.restart_timer(id, work, timers);
        }
        work.effect(Effect::Bot { session: id });
    }

    /// Moves the conversation from its bot to the queue. Does nothing if no bot has it.
    pub(crate) fn hand_off(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        reason: HandoffReason,
        team: Option<TeamId>,
    ) {
        let Some(row) = self.bot.active() else { return };
        let question_seq = row.missed.last().copied().filter(|_| !row.has_question()).unwrap_or(row.asked_seq);
        let record = BotRecord { question_seq, handoff: Some(reason), ..BotRecord::default() };
        // A visitor who asks for a person right after an entry did not get the answer that they needed.
        let follows_entry = row.has_answered && row.missed.is_empty() && !row.entries.is_empty();
        if work.has(OldFeature::Dialog)
            && reason == HandoffReason::Requested
            && follows_entry
            && let Some(row) = self.bot.change()
        {
            row.record_miss(row.answered_seq);
        }
        self.queue_from_bot(id, work, timers, record, team);
    }

    /// Follows a handoff that the customer has not caused. They do not wait, and get no handoff text.
    fn keep_answered(&mut self, work: &Work, timers: &mut TimerQueue) {
        self.set_distinct_askers(work, Vec::new());
        if let Some(open) = self.open {
            self.dequeue(self.id, work, timers, open.first_seq);
        }
    }

    fn queue_from_bot(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        record: BotRecord,
        team: Option<TeamId>,
    ) {
        let (site, Some(open)) = (self.site, self.open) else { return };
        let Some(row) = self.bot.change() else { return };
        row.is_active = false;
        timers.remove(row.timer(id), work.tick);
        let (bot, name, team) = (row.terms.bot, Text::from(&*row.terms.name), team.or(row.team).or(row.terms.team));
        work.tally_bot(site, id, bot, Tally::Requeued);
        row.entries.iter().for_each(|entry| work.tally_entry(site, entry, Tally::Requeued));
        let conversation = open.number;
        let first_seq = self.append(id, work, timers, EventBody::Queued { by: Party::Bot(bot), conversation });
        self.append(id, work, timers, EventBody::BotRecord { bot, name, record: Box::new(record) });
        self.open = Some(OpenRow { first_seq, is_requeued: true, team, ..open });
        self.count_handed_off(work);
        if let Some(team) = team {
            self.record_transfer(work, team);
        }
        let usual = self.base_routing_request(work, self.last_agent.map(|agent| (agent, self.closed_ms)));
        let preferred_agent = usual.preferred_agent.or_else(|| self.link.ticket()?.expected_agent);
        let request = Box::new(RoutingRequest { team, preferred_agent, ..usual });
        self.request_assignment(work, conversation, request);
        work.effect(Effect::Bot { session: id });
    }

    /// Deletes the bot's row after the conversation was closed. Admins get the questions that the bot missed for
    /// review. Before version 5, that needed an agent's reply.
    pub(crate) fn end_bot(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, has_reply: bool) {
        let Some(row) = self.bot.row.take() else { return };
        self.bot.dirty_state.touch();
        if row.is_active {
            timers.remove(row.timer(id), work.tick);
            work.effect(Effect::Bot { session: id });
            if row.is_resolved() {
                work.tally_bot(self.site, id, row.terms.bot, Tally::Closed);
            }
        }
        if work.has(OldFeature::Dialog) || (has_reply && !row.is_active) {
            for question_seq in row.missed {
                work.mail(Mail::Review { site: self.site, session: id, question_seq, closed_seq: self.log.head() });
            }
        }
    }

    /// Removes the bot from a conversation that moves to another session. Returns it if it has the conversation.
    pub(super) fn take_bot(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
    ) -> Result<Option<CarriedBot>, ApplyError> {
        let row = self.bot.active().cloned();
        if let Some(row) = self.bot.change() {
            // The bot has not resolved the conversation yet.
            row.has_answered = false;
        }
        self.end_bot(self.id, work, timers, false);
        let Some(row) = row else { return Ok(None) };
        let events = self.events_after(rows, self.id, self.log.head().saturating_sub(TURN_SCAN_MAX))?;
        let turn = events.iter().rev().find_map(|event| match &event.body {
            EventBody::BotTurn(turn) if turn.record.question_seq == row.answered_seq => Some(BotTurn::clone(turn)),
            _ => None,
        });
        Ok(Some(CarriedBot { row, turn }))
    }

    /// Gives a conversation that continues here back to its bot. The bot cannot read the earlier session, so an agent
    /// gets a question that it has not answered.
    pub(super) fn continue_bot(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        CarriedBot { row, turn }: CarriedBot,
    ) {
        let id = self.id;
        let owes_answer = row.owes_answer();
        let seq = self.log.head();
        let mut row = BotRow { asked_seq: seq, answered_seq: seq, due_ms: 0, missed: Vec::new(), ..row };
        row.restart_timer(id, work, timers);
        self.bot.row = Some(Box::new(row));
        self.bot.dirty_state.touch();
        if owes_answer {
            return self.hand_off(id, work, timers, HandoffReason::LowConfidence, None);
        }
        let Some(mut turn) = turn else { return };
        // A flow offers a person without a step of its own only when it asks the visitor to sign in.
        let requests_sign_in = turn.dialog.step == DialogStep::Plain
            && turn.dialog.choices == [ChoiceTarget::Person]
            && turn.record.step != Some(Step::Suggestions)
            && turn.record.entries.len() == 1;
        if requests_sign_in {
            turn.dialog.step = DialogStep::SignedIn;
        } else if !matches!(turn.dialog.step, DialogStep::Ask { .. }) {
            return;
        }
        turn.record.question_seq = seq;
        let seq = self.append(id, work, timers, EventBody::BotTurn(Box::new(turn)));
        if requests_sign_in {
            self.ask_bot(id, work, timers, seq);
        }
    }

    fn append(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, body: EventBody) -> u64 {
        let event = self.log.append(work.clock_ms, body);
        let seq = event.seq;
        self.publish(id, work, timers, event);
        seq
    }

    /// Turns a recorded answer into a handoff if it must not be sent. Nobody rephrases an email, so its first miss is
    /// handed off too.
    fn screen_answer(&self, work: &Work, mut answer: BotAnswer) -> BotAnswer {
        let has_missed = answer.record.handoff.is_none() && self.bot.active().is_some_and(|row| !row.missed.is_empty());
        if has_missed && self.has_mailbox() && work.has(OldFeature::Turns)
            || self.append_refusal(work, AutomaticText::Bot).is_some()
        {
            answer.text.clear();
            answer.record.handoff.get_or_insert(HandoffReason::LowConfidence);
        }
        answer
    }

    /// Updates the bot's row and the reports for an answer.
    fn record_answer(
        &mut self,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        answer: &BotAnswer,
        dialog: Option<&DialogRecord>,
    ) {
        let (site, record) = (self.site, &answer.record);
        let Some(row) = self.bot.change() else { return };
        row.answered_seq = record.question_seq;
        row.restart_timer(id, work, timers);
        if answer.is_clarification {
            row.has_answered = false;
        } else if is_answering_step(record.step) {
            (row.has_answered, row.missed, row.entries) = (true, Vec::new(), record.entries.clone());
            work.tally_bot(site, id, row.terms.bot, Tally::FromSystem);
            row.entries.iter().for_each(|entry| work.tally_entry(site, entry, Tally::FromSystem));
        }
        let has_failed = matches!(record.handoff, Some(HandoffReason::LowConfidence | HandoffReason::Llm));
        let is_miss = has_failed || record.step == Some(Step::Suggestions);
        if let Some(seq) = dialog.and_then(|dialog| dialog.missed_seq).or(is_miss.then_some(record.question_seq)) {
            row.record_miss(seq);
        }
        match dialog.map(|dialog| &dialog.step) {
            Some(DialogStep::Helped { is_first }) => {
                if *is_first {
                    work.tally_bot(site, id, row.terms.bot, HELPED);
                }
                row.entries.drain(..).for_each(|entry| work.tally_entry(site, &entry, HELPED));
            }
            Some(DialogStep::NotHelped) => {
                work.tally_bot(site, id, row.terms.bot, NOT_HELPED);
                row.entries.iter().for_each(|entry| work.tally_entry(site, entry, NOT_HELPED));
            }
            // The visitor has moved on, so a later handoff does not count against the entries.
            Some(DialogStep::Greeting | DialogStep::Acknowledgment) => row.entries.clear(),
            _ => {}
        }
    }
}

fn is_answering_step(step: Option<Step>) -> bool {
    matches!(step, Some(Step::Knowledge | Step::Llm | Step::Webhook | Step::Plugin))
}

fn check_answer(answer: &BotAnswer) -> Option<Rejection> {
    let BotAnswer { text, choices, acts, record, close, .. } = answer;
    let is_reason = |reason: &String| reason.len() <= REASON_BYTES_MAX && !reason.chars().any(char::is_control);
    if acts.len().max(record.entries.len()) > BOT_ACTS_MAX || !close.iter().all(is_reason) {
        return Some(Rejection::ActInvalid);
    }
    if text.is_empty() && choices.is_empty() {
        return None;
    }
    check_text(text).or_else(|| if choices.is_empty() { None } else { check_choices(choices) })
}

impl Shard {
    pub(crate) fn bot_turn(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        bot: BotId,
        answer: BotAnswer,
        dialog: DialogRecord,
    ) -> Result<Reply, ApplyError> {
        self.bot_answer(rows, id, bot, answer, Some(dialog))
    }

    pub(crate) fn bot_answer(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        bot: BotId,
        answer: BotAnswer,
        dialog: Option<DialogRecord>,
    ) -> Result<Reply, ApplyError> {
        let (work, timers) = (&mut self.work, &mut self.timers);
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let question_seq = answer.record.question_seq;
        let name = match guard.bot.active().filter(|row| row.terms.bot == bot) {
            None => return Ok(Reply::Rejected(Rejection::Changed)),
            Some(row) if question_seq > row.asked_seq => return Ok(Reply::Rejected(Rejection::TargetInvalid)),
            Some(row) if question_seq <= row.answered_seq => return Ok(Reply::Done),
            Some(row) => Text::from(&*row.terms.name),
        };
        if let Some(refusal) = check_answer(&answer) {
            return Ok(Reply::Rejected(refusal));
        }
        let (session, from) = (guard.change(), Party::Bot(bot));
        session.record_answer(id, work, timers, &answer, dialog.as_ref());
        let answer = session.screen_answer(work, answer);
        let is_answer = !answer.is_clarification && is_answering_step(answer.record.step);
        let BotAnswer { text, choices, acts, record, team, close, .. } = answer;
        let has_text = !text.is_empty();
        let act_body = |cid: Text, act: Act| EventBody::Act { from, device: name.clone(), n: 0, cid, act };
        if has_text {
            let cid = Text::from(format!("answer-{question_seq}"));
            let body = if choices.is_empty() {
                let (device, text) = (name.clone(), text.into());
                EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() }
            } else {
                act_body(cid, Act::Ask { text, choices })
            };
            let seq = session.append(id, work, timers, body);
            session.count_message(work, from);
            if is_answer {
                session.remember_answer(work, seq);
            }
        }
        let author = Author { party: from, site: Some(session.site), now_ms: work.clock_ms, version: work.version };
        for mut act in acts {
            if let Act::Attribute { whose, name, .. } = &mut act {
                *name = super::tickets::marks::unreserved(*whose, std::mem::take(name), work.version);
            }
            let is_allowed = matches!(act, Act::Label { .. } | Act::Note { .. } | Act::Attribute { .. });
            if is_allowed && session.check_act(rows, id, author, &act)?.is_none() {
                let seq = session.append(id, work, timers, act_body("".into(), act.clone()));
                session.apply_act(rows, id, work, timers, (from, seq), act)?;
            }
        }
        if record.handoff.is_some() {
            session.queue_from_bot(id, work, timers, record, team);
            return Ok(Reply::Done);
        }
        if has_text {
            let body = match dialog {
                Some(dialog) => EventBody::BotTurn(Box::new(BotTurn { bot, name, record, dialog })),
                None => EventBody::BotRecord { bot, name, record: Box::new(record) },
            };
            session.append(id, work, timers, body);
        }
        let has_question = session.bot.active().is_some_and(BotRow::has_question);
        drop(guard);
        if has_question {
            self.work.effect(Effect::Bot { session: id });
        } else if let Some(reason) = close {
            self.close(rows, id, from, reason)?;
        }
        Ok(Reply::Done)
    }

    pub(crate) fn handoff(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        seen: u64,
        reason: HandoffReason,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if session.bot.active().is_some() && session.open.is_some_and(|open| open.first_seq <= seen) {
            // Intake requests this before it stores an email that is not for bots, and that may be anyone's.
            let precedes_email = reason == HandoffReason::LowConfidence
                && session.link.thread().is_some()
                && work.has(Feature::OpenThreads);
            let is_answered = precedes_email && session.turn() == Turn::Theirs;
            let reason = if precedes_email { HandoffReason::NeedsAgent } else { reason };
            let session = session.change();
            session.hand_off(id, work, &mut self.timers, reason, None);
            if is_answered {
                session.keep_answered(work, &mut self.timers);
            }
        }
        Ok(Reply::Done)
    }

    /// Runs a bot's timer: hands off a question that has no answer, or closes an idle conversation.
    pub(crate) fn bot_due(&mut self, rows: &dyn Rows, id: SessionId) -> Result<(), ApplyError> {
        let state = |session: &Session| session.bot.active().map(|row| (row.terms.bot, row.has_question()));
        let is_owed = |session: &Session| {
            self.work.has(OldFeature::Turns) && session.is_reachable() && session.turn() != Turn::Theirs
        };
        let is_owed = self.with_session(rows, id, is_owed)? == Some(true);
        match self.with_session(rows, id, state)?.flatten() {
            Some((_, true)) => self.handoff(rows, id, u64::MAX, HandoffReason::Timeout).map(drop),
            Some(_) if is_owed => self.handoff(rows, id, u64::MAX, HandoffReason::LowConfidence).map(drop),
            Some((bot, false)) => self.close(rows, id, Party::Bot(bot), IDLE_REASON.to_owned()).map(drop),
            None => Ok(()),
        }
    }

    /// Lists the conversations that bots have: the session, the bot, and whether a question is pending. Returns `None`
    /// until the first `Tick` has loaded the timers.
    pub fn bot_conversations(&self) -> Option<Vec<(SessionId, BotId, bool)>> {
        let bot_timer = |(due, timer): (TimerKey, TimerRow)| match timer {
            TimerRow::Bot { bot, has_question } => Some((due.session, bot, has_question)),
            _ => None,
        };
        Some(self.timers.all()?.filter_map(bot_timer).collect())
    }
}
