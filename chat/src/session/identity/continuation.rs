//! Continues a conversation in the session of a visitor who has signed in, or whom a supervisor has merged.
//! Invariant: it keeps its number, agent, place in the queue, fields, wait and bot, and reports count it once.

use crate::apply::Work;
use crate::session::Session;
use crate::session::identity::carried::CarriedTicket;
use crate::state::rows::OpenRow;
use crate::state::timers::TimerQueue;
use proto::ids::SessionId;
use proto::log::command::{Mail, Party};
use proto::model::action::Act;
use proto::model::ticket::{STATUS, WAITING};
use proto::model::ticket_move::Continuation;

impl Session {
    /// Opens the conversation of the session `from` here, at the newest event. This session must have none open.
    pub(in crate::session) fn continue_ticket(
        &mut self,
        work: &mut Work,
        timers: &mut TimerQueue,
        from: SessionId,
        before: OpenRow,
        mut ticket: CarriedTicket,
    ) {
        let id = self.id;
        self.start_conversation(work);
        self.drop_claimed_attributes(work);
        let conversation = self.conversations;
        let first_seq = self.log.head();
        let open =
            OpenRow { number: conversation, first_seq, agent: None, is_requeued: false, snoozed: None, ..before };
        self.open = Some(open);
        self.reset_turn(work);
        self.stats.continue_from(ticket.stats, ticket.tenure);
        self.add_fields(work, &ticket);
        let agent = before.current_or_snoozing_agent();
        let continuation = Continuation {
            from,
            from_conversation: before.number,
            session: id,
            conversation,
            part: open.part,
            agent,
            request: self.routing_request(work, &open),
            has_bot: ticket.bot.is_some(),
        };
        work.mail(Mail::Continued { site: self.site, continuation: Box::new(continuation) });
        if let Some(bot) = ticket.bot.take() {
            return self.continue_bot(work, timers, bot);
        }
        let Some(agent) = agent else { return self.rematch_after_sign_in(work, open) };
        self.publish_assignment(work, id, open, agent, open.part);
        self.report_load(work);
        if let Some(snoozed) = before.snoozed {
            if ticket.is_waiting_for_customer {
                self.log_mark(work, STATUS, Some(WAITING));
            }
            self.log_act(id, work, Party::System, Act::Snooze { conversation, until_ms: snoozed.until_ms });
            self.snooze(id, work, timers, snoozed.until_ms);
        }
    }
}
