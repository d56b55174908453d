//! Runs a site's message filters at the shard's leader, before a send is proposed.
//! Invariant: only the filtered text reaches the shard's log. So does a rejection, so a retried send gets the same
//! result as the first attempt.

use super::{Plugin, Plugins};
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use plugins::{Action, Hook, Input, OnFilterError, Session};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::peer::ShardReply;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A send that has waited this long for the filters is refused as overloaded, so that it frees its slot in the queues
/// that all sites share.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// Finds the filters for a session's actor.
#[derive(Default)]
pub struct Filters {
    /// Read once, and only in a cluster that has plug-ins.
    owner: Option<(SiteId, VisitorId)>,
}

/// The result of filtering a send.
pub struct Verdict {
    /// The command to propose instead.
    pub command: Command,
    original: String,
}

impl Filters {
    /// The filters of the session's site, in the order in which they run.
    pub fn find(
        &mut self,
        plugins: &Plugins,
        node: &ClusterNode,
        shard: &Shard,
        session: SessionId,
    ) -> Vec<Arc<Plugin>> {
        if self.owner.is_none() && node.with_meta(|state| state.plugins.is_empty()) == Some(false) {
            let view = shard.peek(|state, rows| state.session(rows, session)).ok().flatten();
            self.owner = view.map(|view| (view.site, view.visitor));
        }
        let mut all = self.owner.map(|(site, _)| plugins.of_site(node, site)).unwrap_or_default();
        all.retain(|plugin| plugin.settings.on && plugin.settings.filter);
        all
    }

    /// Whether filters check this command.
    pub fn apply_to(command: &Command) -> bool {
        message_of(command).is_some()
    }

    /// `None`: the filters are too busy, and the sender must retry.
    pub async fn run(
        &self,
        filters: &[Arc<Plugin>],
        session: SessionId,
        command: &Command,
        arrived: Instant,
    ) -> Option<Verdict> {
        let ((from, kind, original), (_, visitor)) = (message_of(command)?, self.owner?);
        let wait = WAIT_MAX.checked_sub(arrived.elapsed())?;
        let _turn = tokio::time::timeout(wait, filters.first()?.turn(true)).await.ok()?;
        let from = match from {
            Party::Visitor => "visitor",
            Party::Agent(_) => "agent",
            Party::System | Party::Bot(_) => "system",
        };
        let (mut text, original) = (original.to_owned(), original.to_owned());
        for plugin in filters {
            let session = Session { visitor, ..plugin.session(session, None) };
            let input = Input { id: String::new(), hook: Hook::Filter { from, kind, text: text.clone() }, session };
            let actions = plugin.run(&input).await.unwrap_or_else(|error| match plugin.settings.on_filter_error {
                OnFilterError::Pass => Vec::new(),
                OnFilterError::Reject => vec![Action::Reject(error)],
            });
            for action in actions {
                let Action::Replace(new) = action else {
                    metrics::counter!("chat_plugin_rejected_total").increment(1);
                    return Some(Verdict { command: rejected(command.clone()), original });
                };
                text = new;
            }
        }
        Some(Verdict { command: with_text(command.clone(), text), original })
    }
}

impl Verdict {
    /// Adds the stored text to the shard's reply, if it is not what the sender wrote.
    pub fn reply(&self, shard: &Shard, session: SessionId, reply: ShardReply) -> ShardReply {
        let ShardReply::Sent { seq, ts_ms, dup } = reply else { return reply };
        // The filters may have changed since the first attempt.
        let stored = if dup {
            stored_text(shard, session, seq)
        } else {
            message_of(&self.command).map(|(_, _, text)| text.to_owned())
        };
        match stored.filter(|text| !text.is_empty() && *text != self.original) {
            Some(text) => ShardReply::Rewritten { seq, ts_ms, dup, text },
            None => reply,
        }
    }
}

/// The sender, kind and text of a command that has a text.
fn message_of(command: &Command) -> Option<(Party, &'static str, &str)> {
    let (from, (kind, text)): (_, (_, &str)) = match command {
        Command::Send { from, text, .. } => (from, ("message", text)),
        Command::NoteWithFiles { from, text, .. } => (from, ("note", text)),
        Command::Act { from, act, .. } => (from, text_of(act)?),
        _ => return None,
    };
    (!text.is_empty()).then_some((*from, kind, text))
}

fn text_of(act: &Act) -> Option<(&'static str, &str)> {
    match act {
        Act::Invite { text, .. } | Act::Ask { text, .. } => Some(("message", text)),
        Act::Note { text, .. } => Some(("note", text)),
        Act::Edit { text, .. } => Some(("edit", text)),
        Act::Rate { comment, .. } => Some(("rating", comment)),
        _ => None,
    }
}

fn with_text(mut command: Command, new: String) -> Command {
    match &mut command {
        Command::Send { text, .. } => *text = new.into(),
        Command::NoteWithFiles { text, .. }
        | Command::Act { act: Act::Invite { text, .. } | Act::Ask { text, .. } | Act::Note { text, .. }, .. }
        | Command::Act { act: Act::Edit { text, .. } | Act::Rate { comment: text, .. }, .. } => *text = new,
        _ => {}
    }
    command
}

fn rejected(command: Command) -> Command {
    match command {
        Command::Send { session, from, device, n, cid, .. } | Command::Act { session, from, device, n, cid, .. } => {
            Command::RejectSend { session, from, device, n, cid }
        }
        Command::NoteWithFiles { session, from, device, cid, .. } => {
            Command::RejectSend { session, from, device, n: 0, cid }
        }
        other => other,
    }
}

fn stored_text(shard: &Shard, session: SessionId, seq: u64) -> Option<String> {
    let (_, events) = shard.peek(|state, rows| state.events_between(rows, session, (seq, seq), 1)).ok()??;
    let text: &str = match &events.first()?.body {
        EventBody::Message { text, .. } => text,
        EventBody::Act { act, .. } => text_of(act)?.1,
        EventBody::Private(private) => text_of(&private.act)?.1,
        _ => return None,
    };
    Some(text.to_owned())
}
