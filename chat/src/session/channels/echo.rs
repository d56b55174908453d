//! Records an answer that staff sent from a mail program. It is in the mailbox's Sent folder, or a teammate sent it from
//! their own address with a copy to the mailbox.
//! Invariant: it is never queued for delivery, and nobody waits because of it.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::outcome::{ApplyError, Reply};
use crate::session::automatic::AutomaticText;
use crate::session::channels::audience::addresses;
use crate::session::log::message::{SendContent, Sender};
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::SessionId;
use proto::log::command::{Mail, Party};
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use proto::model::channel::{DEVICE, FailureReason};
use proto::model::experiment::Opening;
use proto::model::thread::{EmailSend, HeadersEvent};
use proto::model::ticket::SPAM;

const REMARK_NOTE: &str = "A teammate's email arrived after this ticket was resolved.";

impl Shard {
    /// Applies a `Command::SendEmail` for which [`EmailSend::is_echo`] is true.
    pub(in crate::session) fn record_echo(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        email: EmailSend,
    ) -> Result<Reply, ApplyError> {
        let cid = email.parts.first().map_or("", |part| part.cid.as_str());
        if let Some((seq, ts_ms)) = self.find_sent(rows, id, email.from, &email.device, 0, cid)? {
            return Ok(Reply::Sent { seq, ts_ms, dup: true });
        }
        if let Some(refusal) = self.check_email(rows, id, &email)? {
            return Ok(Reply::Rejected(refusal));
        }
        let EmailSend { from, device, parts, headers, html, recipients, pins, .. } = email;
        let mut first = None;
        let mut last = 0;
        for part in parts {
            let sender = Sender { from, site: None, device: device.as_str().into(), n: 0, cid: part.cid.into() };
            let content = SendContent::Message {
                text: part.text.into(),
                reply_to: None,
                attachments: part.attachments,
                opening: Opening::default(),
            };
            let reply = self.append_send(rows, id, sender, content, Some(recipients.as_slice()))?;
            let stored = if let Reply::Sent { seq, .. } = reply { Some(seq) } else { None };
            first.get_or_insert(reply);
            let Some(seq) = stored else { break };
            last = seq;
        }
        let Some(Reply::Sent { seq, .. }) = first else { return Ok(first.unwrap_or(Reply::Done)) };
        let files = self.attachments.resolve(rows, id, from, html.as_slice())?.unwrap_or_default();
        let work = &mut self.work;
        if let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? {
            let session = guard.change();
            let mailbox = session.link.thread().map(|thread| thread.mailbox.clone()).unwrap_or_default();
            for address in addresses(&headers.to).chain(addresses(&headers.cc)).filter(|one| **one != mailbox) {
                session.add_participant(work, address, true);
            }
            session.keep_pins(&pins);
            session.record_outside_answer(rows, work, &mut self.timers, seq, &recipients)?;
        }
        let event = HeadersEvent { from, of: seq, last, headers, files, preview: String::new() };
        self.append_headers_event(rows, id, event)?;
        Ok(first.unwrap_or(Reply::Done))
    }
}

impl Session {
    /// Whether one of these addresses is the customer's, or that of someone else in the thread.
    pub(in crate::session) fn includes_participant(&self, addresses: &[String]) -> bool {
        let participants = self.link.thread().map_or(&[][..], |thread| thread.participants.as_slice());
        self.people(addresses).has_customer || addresses.iter().any(|address| participants.contains(address))
    }

    /// Handles a teammate's email, whose last message is at `seq`. `answered` has its recipients, or is `None` if it
    /// reaches nobody in the thread.
    pub(in crate::session) fn on_teammates_email(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
        answered: Option<&[String]>,
    ) -> Result<(), ApplyError> {
        if self.conversations == 0 {
            self.begin(self.id, work, 1, None, &Opening::default());
            // We wrote first, so there is no first response to measure.
            self.stats.change().first_ms = 0;
        }
        match answered {
            Some(recipients) => self.record_outside_answer(rows, work, timers, seq, recipients)?,
            None if self.has_status(SPAM) => {}
            None => self.show_remark(work, timers),
        }
        Ok(())
    }

    /// Makes sure that an agent sees an email that was meant for them. A resolved ticket stays so if it has an owner to
    /// notify.
    fn show_remark(&mut self, work: &mut Work, timers: &mut TimerQueue) {
        let session = self.id;
        if let Some(agent) = self.last_agent.filter(|_| self.open.is_none()) {
            self.log_act(session, work, Party::System, Act::Note { text: REMARK_NOTE.into(), mentions: vec![agent] });
            let seq = self.log.head();
            work.mail(Mail::Mentioned { agent, site: self.site, session, seq });
        } else {
            self.return_to_agents(work, timers);
            self.require_review(work);
        }
    }

    fn record_outside_answer(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        seq: u64,
        recipients: &[String],
    ) -> Result<(), ApplyError> {
        let answered = self.people(recipients);
        if answered.has_customer {
            self.stop_bot(rows, work, timers)?;
        }
        if !recipients.is_empty() {
            self.set_undelivered(self.id, work, None);
        }
        self.on_outside_answer(work, seq, &answered);
        Ok(())
    }

    /// Whether the message at `seq` was sent from a mail program.
    pub(in crate::session) fn is_echo(&self, rows: &dyn Rows, work: &Work, seq: u64) -> Result<bool, ApplyError> {
        if !self.has_mailbox() || !work.has(OldFeature::MailFolders) {
            return Ok(false);
        }
        let event = self.log.find_unarchived(rows, self.id, seq)?;
        Ok(event.is_some_and(|event| {
            event.body.message_author().is_some() && matches!(event.body.sent_by(), Some((Party::System, DEVICE, _)))
        }))
    }

    /// Gives the conversation to agents, and stops the bot's emails that have not started, including the handoff text.
    fn stop_bot(&mut self, rows: &dyn Rows, work: &mut Work, timers: &mut TimerQueue) -> Result<(), ApplyError> {
        let id = self.id;
        self.hand_off(id, work, timers, HandoffReason::TakenOver, None);
        for queued in self.link.get().map(|link| link.queue.clone()).unwrap_or_default() {
            let Some(event) = self.log.find_unarchived(rows, id, queued.seq)? else { continue };
            if self.has_started(&queued) || AutomaticText::of(&event.body) != Some(AutomaticText::Bot) {
                continue;
            }
            if event.body.message_author().is_some() {
                let detail = "a colleague has answered from a mail program".to_owned();
                self.fail_send(id, work, (queued.seq, queued.attempt), FailureReason::Other, detail);
            } else {
                self.dequeue(id, work, timers, queued.seq);
            }
        }
        self.track_pending_work(id, work, timers);
        Ok(())
    }
}
