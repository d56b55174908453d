//! Restores the visitor's wait in a live chat whose answer is recalled. A ticket stores its last wait for this
//! (`turn`). A chat derives it from its latest events, so that sending a message stores nothing more.
//! Invariant: a wait returns only if no answer to it, or to a later message, remains.

use crate::apply::Work;
use crate::archive::is_message;
use crate::outcome::ApplyError;
use crate::reports::responses::Response;
use crate::session::Session;
use crate::session::log::notes::refused_reply_text;
use crate::state::rows::Rows;
use proto::ids::AgentId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::ticket::{STATUS, WAITING};
use proto::version::Feature;

/// An event that starts, ends or restores a wait.
enum Step {
    Question { at_ms: u64 },
    Answer { seq: u64, at_ms: u64, agent: AgentId },
    Recall { seq: u64 },
    WaitForCustomer,
}

/// Consecutive messages of agents. The first one was counted as the response.
struct Answers {
    /// When the wait that they ended began. `None` if the events show no wait.
    since_ms: Option<u64>,
    at_ms: u64,
    agent: AgentId,
    /// The messages that are not recalled yet.
    seqs: Vec<u64>,
    /// Whether no answer precedes them among the steps.
    is_oldest: bool,
}

impl Session {
    /// Handles the recall of an agent's message. Call it after the recall was logged, and before the message is emptied.
    pub(in crate::session) fn withdraw_chat_answer(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        seq: u64,
    ) -> Result<(), ApplyError> {
        if self.link.get().is_some() || self.open.is_none() || !work.has(Feature::DeskDefaults) {
            return Ok(());
        }
        let steps = self.steps_since_other_answer(rows, seq)?;
        let sent = steps.iter().filter(|step| matches!(step, Step::Answer { .. })).count();
        let has_all_answers = sent as u64 == self.stats.row().from_agents;
        for answers in withdrawn_by_last(steps) {
            self.restore_chat_wait(work, &answers, has_all_answers && answers.is_oldest);
        }
        Ok(())
    }

    /// The steps after the newest answer that remains without the one at `seq`, or else since the conversation was
    /// opened or reopened. The oldest is first.
    fn steps_since_other_answer(&self, rows: &dyn Rows, seq: u64) -> Result<Vec<Step>, ApplyError> {
        let opened_ms = self.stats.row().opened_ms;
        let mut steps = Vec::new();
        self.find_last(rows, self.id, self.log.head(), |event| {
            // A later close was undone.
            let is_earlier_close = matches!(event.body, EventBody::Closed { .. }) && event.ts_ms == opened_ms;
            let is_answer = matches!(event.body.message_author(), Some(Party::Agent(_))) && is_message(&event.body);
            let is_start = event.ts_ms < opened_ms || is_earlier_close || (is_answer && event.seq != seq);
            if !is_start {
                steps.extend(step_of(event));
            }
            is_start
        })?;
        steps.reverse();
        Ok(steps)
    }

    /// Resets the counters to what they were before these answers, and removes their response from the reports.
    fn restore_chat_wait(&mut self, work: &mut Work, answers: &Answers, is_first: bool) {
        let Answers { at_ms, agent, .. } = *answers;
        let mut stats = *self.stats.row();
        let mut since_ms = answers.since_ms;
        if is_first && let Some(ms) = stats.first_response_ms.take() {
            stats.first_ms = at_ms.saturating_sub(ms);
            // After a bot's handoff, the wait began later than the visitor's message.
            since_ms = since_ms.max(Some(stats.first_ms));
        }
        let since_ms = since_ms.filter(|_| stats.responses.count > 0);
        let later_wait_ms = stats.unanswered_since_ms;
        stats.unanswered_since_ms = since_ms.unwrap_or(0);
        if let Some(since_ms) = since_ms {
            let responses = &mut stats.responses;
            responses.count -= 1;
            responses.sum_ms = responses.sum_ms.saturating_sub(at_ms.saturating_sub(since_ms));
            responses.max_ms = responses.max_ms.min(responses.sum_ms);
        }
        *self.stats.change() = stats;
        let response = Response {
            at_ms,
            is_answered: true,
            agent: Some(agent),
            team: self.team(),
            stats,
            tenure: self.stats.tenure(),
            due_ms: self.sla_clock(work).map(|clock| clock.due_ms),
        };
        self.uncount_response(work, &response);
        self.stats.change().unanswered_since_ms = since_ms.unwrap_or(later_wait_ms);
        self.report_load(work);
    }
}

fn step_of(event: &Event) -> Option<Step> {
    let at_ms = event.ts_ms;
    match (event.body.message_author(), &event.body) {
        (Some(Party::Visitor), _) => Some(Step::Question { at_ms }),
        (Some(Party::Agent(agent)), _) => Some(Step::Answer { seq: event.seq, at_ms, agent }),
        (_, EventBody::Act { act: Act::Recall { seq }, .. }) => Some(Step::Recall { seq: *seq }),
        (_, EventBody::Act { act: Act::Attribute { name, value, .. }, .. }) => {
            (name == STATUS && value.as_deref() == Some(WAITING)).then_some(Step::WaitForCustomer)
        }
        (_, body) => refused_reply_text(body).map(|_| Step::Question { at_ms }),
    }
}

/// Replays the steps, and returns the answers that the last step withdraws, newest first.
fn withdrawn_by_last(steps: Vec<Step>) -> Vec<Answers> {
    let mut since_ms = None;
    let mut counted: Vec<Answers> = Vec::new();
    let mut withdrawn = Vec::new();
    for step in steps {
        withdrawn.clear();
        match step {
            Step::Question { at_ms } => since_ms = since_ms.or(Some(at_ms)),
            Step::WaitForCustomer => since_ms = None,
            Step::Answer { seq, at_ms, agent } => {
                if let Some(last) = counted.last_mut().filter(|_| since_ms.is_none()) {
                    last.seqs.push(seq);
                } else {
                    let is_oldest = counted.is_empty();
                    counted.push(Answers { since_ms: since_ms.take(), at_ms, agent, seqs: vec![seq], is_oldest });
                }
            }
            Step::Recall { seq } => {
                for answers in &mut counted {
                    answers.seqs.retain(|known| *known != seq);
                }
                while let Some(answers) = counted.pop_if(|last| last.seqs.is_empty()) {
                    since_ms = answers.since_ms.or(since_ms);
                    withdrawn.push(answers);
                }
            }
        }
    }
    withdrawn
}
