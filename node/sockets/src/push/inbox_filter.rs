//! Chooses which inbox changes a socket receives if it has named the lists that it shows.
//! Invariant: a socket receives the entry of every changed conversation in its lists, and the ID of every conversation
//! that may have left them.

use proto::client::{Inbox, InboxLine};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::peer::search::Standing;
use serde::Deserialize;
use std::collections::HashMap;

/// The maximum number of lists per socket.
const LISTS_MAX: usize = 8;
/// The maximum number of states per list.
const STATES_MAX: usize = 8;
/// The maximum number of conversations per site whose last pushed state is remembered.
const REMEMBERED_MAX: usize = 50_000;

/// A list that a socket shows. An omitted field matches everything.
#[derive(Debug, Deserialize)]
pub struct ListFilter {
    #[serde(default)]
    states: Vec<Standing>,
    agent: Option<AgentId>,
    team: Option<TeamId>,
}

impl ListFilter {
    /// Reads `lists` from an `inbox` frame in JSON. It is not part of `InboxWatch`, because that type is frozen.
    /// # Errors
    /// The message for the client if `lists` is invalid.
    pub fn parse_all(frame: &[u8]) -> Result<Option<Vec<ListFilter>>, &'static str> {
        #[derive(Deserialize)]
        struct Frame {
            inbox: Body,
        }
        #[derive(Deserialize)]
        struct Body {
            lists: Option<Vec<ListFilter>>,
        }
        let is_small =
            |lists: &[ListFilter]| lists.len() <= LISTS_MAX && lists.iter().all(|list| list.states.len() <= STATES_MAX);
        match serde_json::from_slice::<Frame>(frame) {
            Ok(frame) if frame.inbox.lists.as_deref().is_none_or(is_small) => Ok(frame.inbox.lists),
            _ => Err("inbox.lists: expected up to 8 objects with optional states, agent and team"),
        }
    }

    fn matches(&self, line: &InboxLine) -> bool {
        (self.states.is_empty() || self.states.contains(&line.state))
            && self.agent.is_none_or(|agent| line.agent == Some(agent))
            && self.team.is_none_or(|team| line.team == Some(team))
    }
}

/// The conversation number, and the fields that decide which lists have a conversation.
type Membership = (u64, Standing, Option<AgentId>, Option<TeamId>);

/// The state in which each conversation of a site was last pushed. Forgetting one costs only an extra ID.
#[derive(Default)]
pub(super) struct LastPushed(HashMap<SessionId, Membership>);

impl LastPushed {
    /// Remembers the line, and returns whether its conversation may have moved between lists.
    fn update(&mut self, line: &InboxLine) -> bool {
        if self.0.len() >= REMEMBERED_MAX {
            self.0.clear();
        }
        let now = (line.conversation, line.state, line.agent, line.team);
        self.0.insert(line.session, now) != Some(now)
    }
}

/// Changes whose parts are encoded once, from which the frame of each socket is assembled.
pub(super) struct EncodedChanges<'a> {
    lines: Vec<EncodedLine<'a>>,
    gone: String,
}

struct EncodedLine<'a> {
    line: &'a InboxLine,
    json: String,
    /// The quoted session ID, if the conversation may have moved between lists.
    moved_id: Option<String>,
}

impl<'a> EncodedChanges<'a> {
    pub(super) fn new(changes: &'a Inbox, pushed: &mut LastPushed) -> Self {
        let encode = |line: &'a InboxLine| EncodedLine {
            line,
            json: serde_json::to_string(line).expect("a line is plain data"),
            moved_id: pushed.update(line).then(|| format!("\"{}\"", line.session)),
        };
        let lines = changes.lines.iter().map(encode).collect();
        EncodedChanges { lines, gone: serde_json::to_string(&changes.gone).expect("IDs are plain data") }
    }

    /// Returns the frame for a socket with these lists. Even an empty one tells a page that its counts are outdated.
    pub(super) fn frame(&self, lists: &[ListFilter]) -> String {
        let (mut lines, mut moved) = (Vec::new(), Vec::new());
        for encoded in &self.lines {
            if lists.iter().any(|list| list.matches(encoded.line)) {
                lines.push(encoded.json.as_str());
            } else {
                moved.extend(encoded.moved_id.as_deref());
            }
        }
        format!(r#"{{"inbox":{{"lines":[{}],"moved":[{}],"gone":{}}}}}"#, lines.join(","), moved.join(","), self.gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn line(session: u128, state: &str, agent: Option<&str>) -> InboxLine {
        let id = SessionId(session).to_string();
        let line = json!({
            "session": id, "visitor": id, "state": state, "conversation": 1, "agent": agent, "labels": [],
            "channel": "web", "identified": false, "text": "hi", "at_ms": 1, "unread": 0,
        });
        serde_json::from_str(&line.to_string()).unwrap()
    }

    fn parse(lists: &Value) -> Result<Option<Vec<ListFilter>>, &'static str> {
        ListFilter::parse_all(json!({ "id": 1, "inbox": { "on": true, "lists": lists } }).to_string().as_bytes())
    }

    #[test]
    fn socket_gets_entries_of_its_lists_and_ids_of_moved_conversations() {
        let lists = parse(&json!([{ "agent": "a1" }, { "states": ["waiting"] }])).unwrap().unwrap();
        let mut pushed = LastPushed::default();
        let mut push = |lines: &[InboxLine]| {
            let changes = Inbox { lines: lines.to_vec(), gone: vec![SessionId(9)] };
            let frame = EncodedChanges::new(&changes, &mut pushed).frame(&lists);
            serde_json::from_str::<Value>(&frame).unwrap()["inbox"].clone()
        };
        let first = [line(1, "open", Some("a1")), line(2, "waiting", None), line(3, "open", Some("a2"))];
        let gone = [SessionId(9)];
        assert_eq!(push(&first), json!({ "lines": first[..2], "moved": [SessionId(3)], "gone": gone }));
        // Conversation 2 leaves the queue, and conversation 3 only has a new message.
        let second = [line(2, "open", Some("a2")), line(3, "open", Some("a2"))];
        assert_eq!(push(&second), json!({ "lines": [], "moved": [SessionId(2)], "gone": gone }));
    }

    #[test]
    fn lists_are_optional_and_invalid_ones_are_refused() {
        assert!(ListFilter::parse_all(br#"{"id":1,"inbox":{}}"#).unwrap().is_none());
        for wrong in [json!(7), json!([{ "agent": "x" }]), json!([{ "states": ["x"] }]), json!(vec![json!({}); 9])] {
            assert!(parse(&wrong).is_err(), "{wrong}");
        }
    }
}
