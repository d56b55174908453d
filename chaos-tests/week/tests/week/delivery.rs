//! A leader's delivery of queued messages. The product's gate makes each decision.

use crate::site::{MAILBOX, SITE, Site};
use channels::Failure;
use channels::email::{Batch, address};
use channels::gate::{self, Decision, NextPart, Queue};
use channels::outbound::content_of;
use channels::testing::ready;
use chat::{ChannelWork, Reply};
use host::Host;
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::channel::{ChannelChange, FailureReason};
use week::MINUTE_MS;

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
                let queue = Queue { session, work: &work, account: Some(account) };
                let failed = |reason| (gate::failed(&work, reason, String::new()), Vec::new());
                let (change, recipients) =
                    match ready(gate::decide(&self.shards, queue, self.shards.now_ms(), MINUTE_MS)) {
                        Ok(Decision::Wait) => break,
                        Ok(Decision::Log(change)) => (change, Vec::new()),
                        Ok(Decision::Part(_, part)) => self.send_whatsapp(&work, part),
                        Ok(Decision::Email(..)) if is_refused() => failed(FailureReason::Unreachable),
                        Ok(Decision::Email(_, batch)) => self.send_email(session, &work, *batch),
                        Err(Failure::Refused(reason, _)) => failed(reason),
                        Err(failure) => panic!("{failure:?}"),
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

    fn send_whatsapp(&self, work: &ChannelWork, part: NextPart) -> (ChannelChange, Vec<String>) {
        let sent = ChannelChange::Sent {
            queued_send: work.messages[0].0,
            completes: part.completes,
            platform_id: Some(self.marker()),
            choices: part.numbered,
        };
        (sent, vec![work.link.to.address.clone()])
    }
}
