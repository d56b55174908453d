//! Applies the actions of an automation rule in one command.
//! Invariant: a rule runs at most once per anchor, which is the visitor or agent event that triggered it. A refusal is
//! not stored, so the leader can evaluate the rule again.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::{ATTRIBUTE_BYTES_MAX, DEVICES_PER_SESSION_MAX, RULE_ACTIONS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::automatic::{RULE_DEVICE_PREFIX, RuleText};
use crate::session::log::message::{SendContent, Sender};
use crate::session::rule_context::possible_triggers;
use crate::session::tickets::preconditions::is_open_after;
use crate::session::{self, Session};
use crate::state::rows::{OpenRow, Rows, SentRow};
use proto::ids::{SessionId, SiteId, TeamId};
use proto::log::command::{Event, EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::automation::{RULE, RuleAction, RuleRun, SKIPPED};
use proto::model::experiment::Opening;
use proto::model::ticket::TicketChange;
use proto::version::Feature;

/// Which actions a run may take.
struct Permits {
    text: RuleText,
    /// False if the visitor wrote after the anchor, because resolving or snoozing would hide that message. Also false
    /// once a text was skipped, because the visitor has then not been warned.
    may_dismiss: bool,
}

fn device_of(rule: &str) -> String {
    format!("{RULE_DEVICE_PREFIX}{:016x}", xxhash_rust::xxh3::xxh3_64(rule.as_bytes()))
}

impl Shard {
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn has_rule_run(&self, rows: &dyn Rows, id: SessionId, rule: &str, anchor: u64) -> Result<bool, ApplyError> {
        Ok(self.find_sent(rows, id, Party::System, &device_of(rule), 0, &anchor.to_string())?.is_some())
    }

    /// Applies `Command::RunRule`.
    pub(crate) fn run_rule(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        run: RuleRun,
    ) -> Result<Reply, ApplyError> {
        if self.has_rule_run(rows, id, &run.rule, run.anchor)? {
            return Ok(Reply::Done);
        }
        let (device, cid, work) = (device_of(&run.rule), run.anchor.to_string(), &mut self.work);
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let mut permits = match guard.check_run(rows, (id, site), &run, work)? {
            Ok(permits) => permits,
            Err(refusal) => return Ok(Reply::Rejected(refusal)),
        };
        let slot = guard.fill().devices.load(rows, id, Party::System, &device)?;
        if slot.is_err() && guard.devices.total >= DEVICES_PER_SESSION_MAX {
            return Ok(Reply::Rejected(Rejection::LimitReached("devices per session")));
        }
        let session = guard.change();
        let at = session.devices.get_or_add(slot, Party::System, &device);
        session.log_act(id, work, Party::System, attribute(RULE, run.rule));
        let sent = SentRow { seq: session.log.head(), ts_ms: work.clock_ms };
        session.devices.record(at, work.tick, (0, cid.as_str()), sent);
        drop(guard);
        let mut skipped = Vec::new();
        for (number, action) in run.actions.into_iter().enumerate() {
            let (name, device, cid) = (action.name(), device.as_str().into(), format!("{cid}-{number}").into());
            let sender = Sender { from: Party::System, site: Some(site), device, n: 0, cid };
            if !self.run_action(rows, (id, site), sender, action, &mut permits)? {
                permits.may_dismiss &= name != "say" || !self.work.has(Feature::EmailDetails);
                skipped.push(name);
            }
        }
        if !skipped.is_empty()
            && let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
        {
            session.change().log_act(id, &mut self.work, Party::System, attribute(SKIPPED, skipped.join(",")));
            if let RuleText::Withheld(withheld) = permits.text
                && skipped.contains(&"say")
                && self.work.has(OldFeature::AutomaticGate)
            {
                let text = format!("The rule's message was not sent: {}.", withheld.reason());
                session.change().log_act(id, &mut self.work, Party::System, Act::Note { text, mentions: Vec::new() });
            }
        }
        Ok(Reply::Done)
    }

    /// Returns false if the action is not possible.
    fn run_action(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        sender: Sender,
        action: RuleAction,
        permits: &mut Permits,
    ) -> Result<bool, ApplyError> {
        let state =
            self.with_session(rows, id, |session| (session.open.map(|open| open.number), session.log.head()))?;
        let ((open, seen), by) = (state.unwrap_or_default(), (site, Party::System));
        let reply = match action {
            RuleAction::Say(_) if matches!(permits.text, RuleText::Withheld(_)) => return Ok(false),
            RuleAction::Snooze { .. } | RuleAction::Wait | RuleAction::Close(_) if !permits.may_dismiss => {
                return Ok(false);
            }
            RuleAction::Say(text) => {
                let (text, attachments, opening) = (text.into(), Vec::new(), Opening::default());
                let content = SendContent::Message { text, reply_to: None, attachments, opening };
                let reply = self.send(rows, id, sender, content)?;
                if permits.text == RuleText::Acknowledgment
                    && let Reply::Sent { seq, .. } = reply
                    && let Some(mut session) = session::hold(&mut self.sessions, rows, id, self.work.tick)?
                {
                    session.change().record_acknowledgment(&self.work, seq);
                    permits.text = RuleText::Withheld(session.untrusted_reason(&self.work));
                }
                reply
            }
            RuleAction::Note(text) => {
                self.send(rows, id, sender, SendContent::Act(Act::Note { text, mentions: Vec::new() }))?
            }
            RuleAction::Label { label, on } => {
                self.send(rows, id, sender, SendContent::Act(Act::Label { label, on }))?
            }
            RuleAction::Snooze { seconds } => {
                let until_ms = self.work.clock_ms + u64::from(seconds) * 1_000;
                let act = Act::Snooze { conversation: open.unwrap_or(0), until_ms };
                self.send(rows, id, sender, SendContent::Act(act))?
            }
            RuleAction::Priority(priority) => self.mark(rows, id, by, open, TicketChange::Priority(priority))?,
            RuleAction::Wait => self.mark(rows, id, by, open, TicketChange::Wait { seen })?,
            RuleAction::Spam => self.mark(rows, id, by, open, TicketChange::Spam(true))?,
            RuleAction::Assign(None) => return Ok(false),
            RuleAction::Assign(Some(agent)) => self.reassign(rows, id, agent)?,
            RuleAction::Queue(team) => self.queue_for_team(rows, id, team)?,
            RuleAction::Close(reason) => self.close(rows, id, Party::System, reason)?,
        };
        Ok(!matches!(reply, Reply::Rejected(_)))
    }

    /// Like `release`, but it also moves a conversation that is queued or snoozed.
    pub(super) fn queue_for_team(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        team: Option<TeamId>,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let Some(open) = guard.open.filter(|open| open.agent.is_none() && guard.bot.active().is_none()) else {
            drop(guard);
            return self.release(rows, id, Party::System, team);
        };
        let (session, open) = (guard.change(), OpenRow { team: team.or(open.team), ..open });
        session.open = Some(open);
        if let Some(team) = team {
            session.count_routed(work, team);
            session.record_transfer(work, team);
        }
        if open.snoozed.is_some() {
            session.wake_for(id, work, &mut self.timers, !work.has(OldFeature::Ownership));
        } else if let Some(new_team) = team {
            session.record_team(new_team);
            let request = Box::new(session.routing_request(work, &open));
            work.mail(Mail::Reroute { site: session.site, session: id, conversation: open.number, request, team });
        }
        Ok(Reply::Done)
    }
}

impl Session {
    fn check_run(
        &self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        run: &RuleRun,
        work: &Work,
    ) -> Result<Result<Permits, Rejection>, ApplyError> {
        if self.site != site {
            return Ok(Err(Rejection::NotYours));
        }
        if run.rule.len() > ATTRIBUTE_BYTES_MAX || run.actions.len() > RULE_ACTIONS_MAX {
            return Ok(Err(Rejection::ActInvalid));
        }
        let events = self.events_after(rows, id, run.anchor.saturating_sub(1))?;
        let is_trigger = |event: &Event| !possible_triggers(&event.body).is_empty() || self.continues_at(work, event);
        let is_anchor = |event: &Event| event.seq == run.anchor && is_trigger(event);
        let Some((anchor, later)) = events.split_first().filter(|(first, _)| is_anchor(first)) else {
            return Ok(Err(Rejection::TargetInvalid));
        };
        let is_change = |body: &EventBody| body.message_author().is_some() || is_open_after(body).is_some();
        // These can make it our turn without a message.
        let is_return = |body: &EventBody| match body {
            EventBody::Act { from: Party::System, act: Act::Note { .. }, .. } | EventBody::Delivery(_) => true,
            body => matches!(body, EventBody::Act { act: Act::Recall { .. }, .. }),
        };
        let mut unseen = later.iter().filter(|event| event.seq > run.seen);
        if unseen.any(|event| is_change(&event.body) || self.is_ticket(work) && is_return(&event.body)) {
            return Ok(Err(Rejection::Changed));
        }
        let has_reply = later
            .iter()
            .any(|event| event.body.message_author() == Some(Party::Visitor) && !self.is_same_email(anchor, event));
        let has_say = run.actions.iter().any(|action| matches!(action, RuleAction::Say(_)));
        let text = if has_say { self.check_rule_text(rows, work, anchor)? } else { RuleText::Allowed };
        Ok(Ok(Permits { text, may_dismiss: !has_reply }))
    }
}

fn attribute(name: &str, value: String) -> Act {
    Act::Attribute { whose: Whose::Conversation, name: name.to_owned(), value: Some(value) }
}
