//! The work of a shard's leader: delivery, rules, a bot and retention. The product's code makes each decision, but the
//! loops, the rules and the bot's answers are scripted here.

use crate::site::{MAILBOX, SITE, Site};
use channels::email::{Batch, address};
use channels::gate::{self, Verdict};
use channels::outbound::{Step, content_of, next_step};
use chat::{ChannelWork, Reply, RuleCondition};
use host::Host;
use proto::ids::{BotId, SessionId};
use proto::log::command::{Command, Target};
use proto::model::automation::{AutomationTrigger as Trigger, RuleAction, RuleRun};
use proto::model::bot::{self, BotAnswer, BotCandidate, BotParameters, BotRecord};
use proto::model::channel::{ChannelChange, FailureReason};
use proto::model::desk::{Condition, Predicate};
use week::{DAY_MS, HOUR_MS, MINUTE_MS};

pub const REMINDER: &str = "Do you still need help?";
const BOT: BotId = BotId(1);

/// A message that has left the queue.
#[derive(Debug)]
pub struct Delivery {
    pub session: SessionId,
    pub text: String,
    /// Empty if it was refused.
    pub recipients: Vec<String>,
    pub message_id: String,
}

impl Site {
    pub fn add_bot(&self) {
        let terms = BotParameters { bot: BOT, name: "Bot".into(), answer_ms: 60_000, idle_ms: 900_000, team: None };
        self.shards.0.lock().bots = [BotCandidate { when: Vec::new(), cooldown_ms: 0, terms }].into();
    }

    /// Lets the bot answer, or miss if there is no text. Returns false if it has no question.
    pub fn run_bot(&self, session: SessionId, text: Option<&str>) -> bool {
        let Some(view) = self.view(session).bot.filter(|view| view.asked_seq > view.answered_seq) else { return false };
        let step = Some(text.map_or(bot::Step::Suggestions, |_| bot::Step::Knowledge));
        let record = BotRecord { question_seq: view.asked_seq, step, ..BotRecord::default() };
        let text = text.unwrap_or("Could you rephrase?").to_owned();
        let answer = BotAnswer {
            text,
            is_clarification: false,
            choices: Vec::new(),
            acts: Vec::new(),
            record,
            team: None,
            close: None,
        };
        self.shards.apply(Command::BotAnswer { session, bot: BOT, answer: Box::new(answer) }) == Reply::Done
    }

    pub fn run_event_rules(&self) {
        let feed = std::mem::take(&mut self.shards.0.lock().feed);
        for (session, seq) in feed {
            self.run_rule(
                session,
                Some(seq),
                Trigger::VisitorOpened,
                0,
                RuleAction::Say("We have your message.".into()),
            );
            self.run_rule(session, Some(seq), Trigger::Resolved, 0, RuleAction::Say("Your request is solved.".into()));
        }
    }

    pub fn run_silence_rules(&self) {
        for (session, _) in self.shards.collect(|shard, rows| shard.inbox_reader(SITE).open_sessions(rows).unwrap()) {
            self.run_rule(session, None, Trigger::VisitorSilent, 20 * HOUR_MS, RuleAction::Say(REMINDER.into()));
            self.run_rule(session, None, Trigger::VisitorSilent, 2 * DAY_MS, RuleAction::Close("No reply".into()));
        }
    }

    fn run_rule(&self, session: SessionId, anchor: Option<u64>, trigger: Trigger, after_ms: u64, action: RuleAction) {
        let test = Predicate::Is(vec!["email".into(), "whatsapp".into()]);
        if let Some(context) =
            self.shards.read(Target::Session(session), |shard, rows| shard.rule_context(rows, session, anchor))
            && context.due_ms(trigger, after_ms).is_some_and(|due_ms| due_ms <= self.shards.now_ms())
            && context.matches(&[RuleCondition::new(Condition { fact: "channel".into(), test })])
        {
            let run = RuleRun {
                rule: format!("{trigger:?} {after_ms}"),
                anchor: context.anchor,
                seen: context.seen,
                actions: vec![action],
            };
            self.shards.apply(Command::RunRule { session, site: SITE, run: Box::new(run) });
        }
    }

    /// Erases a session's messages after three days.
    pub fn run_retention(&self, session: SessionId) {
        let before_ms = self.shards.now_ms() - 3 * DAY_MS;
        if let Some(upto) =
            self.shards.read(Target::Session(session), |shard, rows| shard.erasable(rows, session, before_ms))
        {
            self.shards.apply(Command::Erase { session, upto, forget: false });
        }
    }

    pub fn work(&self, session: SessionId) -> Option<ChannelWork> {
        let work = self.shards.read(Target::Session(session), |shard, rows| shard.channel_work(rows, session));
        work.filter(|work| !work.messages.is_empty())
    }

    pub fn log(&self, session: SessionId, change: ChannelChange) -> bool {
        let account = self.mailbox.name.clone();
        self.shards.apply(Command::Channel { session, site: SITE, account, change: Box::new(change) }) == Reply::Done
    }

    /// Sends everything that is due. `is_refused` plays the mail server.
    pub fn deliver(&self, mut is_refused: impl FnMut() -> bool) -> Vec<Delivery> {
        let mut all = Vec::new();
        for (session, _) in self.shards.collect(|shard, _| shard.channel_tasks()) {
            while let Some(work) = self.work(session) {
                let account = if work.email.is_some() { &self.mailbox } else { &self.whatsapp.account };
                let (change, recipients) = match gate::check(Some(account), &work, self.shards.now_ms(), MINUTE_MS) {
                    Verdict::Wait => break,
                    Verdict::Remove(change) => (change, Vec::new()),
                    Verdict::Send if work.email.is_none() => self.send_whatsapp(&work),
                    Verdict::Send => match Batch::next(account, &work, self.shards.now_ms()).unwrap() {
                        None => break,
                        Some(_) if is_refused() => (failed(&work, FailureReason::Unreachable), Vec::new()),
                        Some(batch) => self.send_email(session, &work, batch),
                    },
                };
                let (count, message_id) = match &change {
                    ChannelChange::Sent { completes, platform_id: Some(id), .. } => (*completes as usize, id.clone()),
                    ChannelChange::Sent { .. } => (0, String::new()),
                    _ => (1, String::new()),
                };
                let texts =
                    work.messages[..count].iter().map(|(_, event)| content_of(account, event.as_ref().unwrap()).0);
                let delivery =
                    |text| Delivery { session, text, recipients: recipients.clone(), message_id: message_id.clone() };
                all.extend(texts.filter(|text| !text.is_empty()).map(delivery));
                assert!(self.log(session, change));
            }
        }
        all
    }

    fn send_email(&self, session: SessionId, work: &ChannelWork, batch: Batch) -> (ChannelChange, Vec<String>) {
        assert!(
            self.log(session, ChannelChange::Start { sends: work.link.queue[..batch.completes as usize].to_vec() })
        );
        let from = address(MAILBOX).unwrap();
        let (message, id) =
            batch.compose(&self.mailbox, (session, &work.link.to), ("Shop", &from), Vec::new()).unwrap();
        let Batch { queued_send, completes, choices, .. } = batch;
        let recipients = message.envelope().to().iter().map(ToString::to_string).collect();
        (ChannelChange::Sent { queued_send, completes, platform_id: Some(id), choices }, recipients)
    }

    fn send_whatsapp(&self, work: &ChannelWork) -> (ChannelChange, Vec<String>) {
        match next_step(&self.whatsapp.account, work, self.shards.now_ms()) {
            Step::Skip => (gate::skipped(work), Vec::new()),
            Step::Fail(reason, _) => (failed(work, reason), Vec::new()),
            Step::Send { completes, numbered: choices, .. } => {
                let sent = ChannelChange::Sent {
                    queued_send: work.messages[0].0,
                    completes,
                    platform_id: Some(self.marker()),
                    choices,
                };
                (sent, vec![work.link.to.address.clone()])
            }
        }
    }
}

fn failed(work: &ChannelWork, reason: FailureReason) -> ChannelChange {
    let queued = work.messages[0].0;
    ChannelChange::Failed { seq: queued.seq, attempt: queued.attempt, reason, detail: String::new() }
}
