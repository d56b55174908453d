//! Runs a plug-in for an event, and applies its actions. The webhooks' delivery tasks supply the events and retry them.
//! Invariant: each action is identified by its event and position, so a retried event applies it once.

use super::Plugin;
use chat::SessionView;
#[expect(clippy::disallowed_types, reason = "the feed has selected this event for the plug-in's reader")]
use chat::UnguardedReads;
use cluster::node::ClusterNode;
use node_sockets::calls::conversation_actions::{self, Actor, Recipient};
use node_sockets::calls::shards::done;
use node_sockets::connection::client_event;
use node_sockets::push::Hub;
use node_sockets::site::label_names::with_site_spelling;
use plugins::{Action, Hook, Input};
use proto::ids::SessionId;
use proto::log::command::{Command, Event, Party, Target};
use proto::model::action::Act;
use proto::model::notice::{Notice, SystemNote};
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardCall, ShardReply};
use std::sync::Arc;

/// The prefix of the device name under which a plug-in writes.
const DEVICE_PREFIX: &str = "plugin:";
const UNAVAILABLE: &str = "the conversation's shard is unavailable";
const FAILED: &str = "the plug-in failed: see its errors";

/// Applies the actions for one event.
struct Writer<'a> {
    plugin: &'a Plugin,
    node: Arc<ClusterNode>,
    hub: &'a Arc<Hub>,
    session: SessionId,
    view: SessionView,
    seq: u64,
}

impl Plugin {
    /// # Errors
    /// The event must be retried. The reason is stored and outlasts an erasure, so it has no text of the plug-in.
    pub async fn handle_event(&self, hub: &Arc<Hub>, session: SessionId, event: &Event) -> Result<(), String> {
        // Skip events that plug-ins wrote. Otherwise a plug-in that replies to messages would reply to itself forever.
        if matches!(event.body.sent_by(), Some((Party::System, device, _)) if device.starts_with(DEVICE_PREFIX)) {
            return Ok(());
        }
        let node = hub.node().ok_or(UNAVAILABLE)?;
        let shard = node.router.local(node.router.shard_of(Target::Session(session))).ok_or(UNAVAILABLE)?;
        let Some(view) = shard.peek(|state, rows| state.session(rows, session)).map_err(|_| UNAVAILABLE)? else {
            return Ok(());
        };
        let hook = Hook::Event(serde_json::json!(client_event(session, view.visitor, event, true)));
        let id = node.outgoing_ids().event(session, event.seq, event.ts_ms);
        let input = Input { id, hook, session: self.session(session, Some(&view)) };
        let writer = Writer { plugin: self, node, hub, session, view, seq: event.seq };
        for (number, action) in (1..).zip(self.run(&input).await.map_err(|_| FAILED)?) {
            match done(writer.apply(number, action).await).map_err(host::Error::from) {
                Ok(_) => {}
                Err(error) if error.is_temporary() => return Err(UNAVAILABLE.into()),
                // A retry would get the same refusal.
                Err(error) => {
                    self.health.count_failure(&input, format!("action {number} was skipped: {}", error.detail))
                }
            }
        }
        Ok(())
    }
}

/// The act for an action that adds a note or changes a label.
pub fn act_of(action: Action) -> Option<Act> {
    match action {
        Action::Note(text) => Some(Act::Note { text, mentions: Vec::new() }),
        Action::Label(label) => Some(Act::Label { label, on: true }),
        Action::Unlabel(label) => Some(Act::Label { label, on: false }),
        _ => None,
    }
}

impl Writer<'_> {
    async fn apply(&self, number: u32, action: Action) -> ShardReply {
        let (session, site, from) = (self.session, self.view.site, Party::System);
        let (device, cid) = (format!("{DEVICE_PREFIX}{}", self.plugin.row.id).into(), format!("{}-{number}", self.seq));
        let recipient = match action {
            Action::Handoff { .. } if self.view.bot.is_none() => None,
            Action::Transfer { agent: Some(agent), .. } => Some(Recipient::Agent(agent)),
            Action::Transfer { team, .. } | Action::Handoff { team } => {
                Some(team.map_or(Recipient::Queue, Recipient::Team))
            }
            _ => None,
        };
        if let Some(to) = recipient {
            let text = format!("The plug-in {} requested a transfer.", self.plugin.key.name);
            let note = SystemNote { site, session, device, cid, text, notice: Notice::PluginTransfer };
            return self.transfer(to, note).await;
        }
        let act = match action {
            Action::Say(text) => {
                let (cid, text, attachments) = (cid.into(), text.into(), Vec::new());
                return self
                    .propose(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments })
                    .await;
            }
            Action::Close(reason) => {
                let close = conversation_actions::Close { session, by: from, seen: self.seq, read: self.seq, reason };
                return self.propose(close.command()).await;
            }
            Action::Snooze(seconds) => {
                let until_ms = cluster::shard::now_ms() + u64::from(seconds) * 1_000;
                Some(Act::Snooze { conversation: self.view.conversations, until_ms })
            }
            other => act_of(other).map(|act| with_site_spelling(self.hub, site, act)),
        };
        let Some(act) = act else { return ShardReply::Done };
        self.propose(Command::Act { session, site: Some(site), from, device, n: 0, cid: cid.into(), act }).await
    }

    /// Writes the note first. A retry gets the same seq, and is refused if the conversation has moved since then.
    #[expect(clippy::disallowed_methods, reason = "the plug-in has received this event for its own reader")]
    async fn transfer(&self, to: Recipient, note: SystemNote) -> ShardReply {
        let mut reply = self.propose(note.detailed()).await;
        if matches!(reply, ShardReply::Refused(Refused::PlainText)) {
            reply = self.propose(note.fixed()).await;
        }
        let ShardReply::Sent { seq, .. } = reply else { return reply };
        let actor = Actor {
            reader: Reader::system(Some(note.site)),
            agent: None,
            can_manage_all: true,
            can_exceed_capacity: false,
        };
        let context = (&self.node, self.hub);
        let mut moved = conversation_actions::transfer(context, actor, note.session, to, seq).await;
        // A visitor who needs a person must not stay with the bot because the team was removed.
        if self.view.bot.is_some() && matches!(moved, Err(ShardReply::Refused(Refused::UnknownTeam))) {
            moved = conversation_actions::transfer(context, actor, note.session, Recipient::Queue, seq).await;
        }
        moved.err().unwrap_or(ShardReply::Done)
    }

    async fn propose(&self, command: Command) -> ShardReply {
        let shard = self.node.router.shard_of(Target::Session(self.session));
        let reply = self.node.router.call(shard, ShardCall::Propose(command)).await.without_text();
        if let ShardReply::Sent { seq, .. } = reply {
            // The leader does not push an event to the node that proposed it.
            self.hub.deliver_up_to(self.session, seq);
        }
        reply
    }
}
