//! Decides which agents are notified: about an offer, a visitor's message in their own conversations, or a note that
//! mentions them.
//! Invariant: an offer causes one notification, no matter how often the agent's state changes in the meantime.

use chat::Effect;
#[expect(clippy::disallowed_types, reason = "delivery: each notification is then checked for its agent")]
use chat::UnguardedReads;
use cluster::shard::Shard;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::reader::Reader;
use serde::Serialize;
use std::collections::HashMap;
use std::sync::Arc;

/// Something that an agent may need to be notified about.
pub enum Activity {
    Event {
        shard: Arc<Shard>,
        session: SessionId,
        event: Arc<Event>,
    },
    /// The agent's offers may have changed.
    Seat {
        shard: Arc<Shard>,
        agent: AgentId,
    },
    /// Logins of the agent have ended.
    LoggedOut {
        shard: Arc<Shard>,
        agent: AgentId,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Offer,
    Message,
    Mention,
}

/// A notification for one agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub site: SiteId,
    pub agent: AgentId,
    pub session: SessionId,
    pub kind: Kind,
    /// If `None`, the session's last message is used.
    pub text: Option<String>,
}

impl Activity {
    /// Returns `None` if the effect causes no notification. `wants` returns whether an agent has notifications enabled.
    pub fn of(shard: &Arc<Shard>, effect: &Effect, wants: impl Fn(AgentId) -> bool) -> Option<Activity> {
        let shard = || shard.clone();
        match effect {
            Effect::Event { session, event } => {
                let should_notify = match &event.body {
                    EventBody::Assigned { agent, .. } => wants(*agent),
                    other => match other.note() {
                        Some((_, _, mentions)) => mentions.iter().any(|agent| wants(*agent)),
                        None => other.message_author() == Some(Party::Visitor),
                    },
                };
                should_notify.then(|| Activity::Event { shard: shard(), session: *session, event: event.clone() })
            }
            Effect::AgentSessions { agent, .. } if wants(*agent) => {
                Some(Activity::Seat { shard: shard(), agent: *agent })
            }
            Effect::AgentLoggedOut { agent, .. } if wants(*agent) => {
                Some(Activity::LoggedOut { shard: shard(), agent: *agent })
            }
            _ => None,
        }
    }
}

/// Tracks the offers that agents were already notified about.
#[derive(Default)]
pub struct Offers {
    /// The numbers of the agent's open offers.
    notified: HashMap<AgentId, Vec<u64>>,
}

impl Offers {
    /// Returns the newly offered sessions. `open` has the session and number of each of the agent's offers.
    fn new_offers(&mut self, agent: AgentId, open: &[(SessionId, u64)]) -> Vec<SessionId> {
        let numbers: Vec<u64> = open.iter().map(|(_, number)| *number).collect();
        let before =
            if numbers.is_empty() { self.notified.remove(&agent) } else { self.notified.insert(agent, numbers) };
        let before = before.unwrap_or_default();
        open.iter().filter(|(_, number)| !before.contains(number)).map(|(session, _)| *session).collect()
    }
}

/// Returns the notifications for an event in a session.
pub fn notices_for_event(shard: &Shard, session: SessionId, event: &Event) -> Vec<Notice> {
    let Ok(Some(view)) = shard.peek(|state, rows| state.session(rows, session)) else { return Vec::new() };
    let site = view.site;
    let notice = |agent: AgentId, kind: Kind, text: Option<String>| Notice { site, agent, session, kind, text };
    let mut notices: Vec<Notice> = match &event.body {
        body if body.message_author().is_some() => {
            let assignee = view.open.and_then(|open| open.agent);
            assignee.map(|agent| notice(agent, Kind::Message, None)).into_iter().collect()
        }
        EventBody::Assigned { agent, .. } => vec![notice(*agent, Kind::Message, None)],
        other => {
            let Some((from, text, mentions)) = other.note() else { return Vec::new() };
            let others = mentions.iter().filter(|agent| Party::Agent(**agent) != from);
            others.map(|agent| notice(*agent, Kind::Mention, Some(text.to_owned()))).collect()
        }
    };
    notices.retain(|notice| {
        let reader = Reader::agent(site, notice.agent);
        matches!(shard.peek(|state, rows| state.seen_by(reader).is_hidden(rows, session)), Ok(false))
    });
    notices
}

/// Returns the notifications for an agent's new offers.
pub fn notices_for_seat(shard: &Shard, agent: AgentId, offers: &mut Offers) -> Vec<Notice> {
    let Ok(Some(view)) = shard.peek(|state, rows| state.agent(rows, agent)) else { return Vec::new() };
    let open: Vec<(SessionId, u64)> = view.offers.iter().map(|(session, number, _)| (*session, *number)).collect();
    let notice = |session| Notice { site: view.site, agent, session, kind: Kind::Offer, text: None };
    offers.new_offers(agent, &open).into_iter().map(notice).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_offer_causes_one_notification() {
        let mut offers = Offers::default();
        let (ann, one, two) = (AgentId(1), SessionId(1), SessionId(2));
        assert_eq!(offers.new_offers(ann, &[(one, 1)]), [one]);
        assert_eq!(offers.new_offers(ann, &[(one, 1), (two, 2)]), [two]);
        assert_eq!(offers.new_offers(AgentId(2), &[(one, 3)]), [one]);
        assert!(offers.new_offers(ann, &[(one, 1)]).is_empty());
        assert_eq!(offers.new_offers(ann, &[(one, 4)]), [one]);
        assert!(offers.new_offers(ann, &[]).is_empty() && !offers.notified.contains_key(&ann));
    }
}
