//! Chooses which inbox changes a socket receives if it has named the lists that it shows.
//! Invariant: a socket receives the entry of every changed conversation in its lists, and the ID of every conversation
//! that may have left them. On a large site, a frame that changes none of its lists is delayed, but never dropped.

use proto::client::{Inbox, InboxLine};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::peer::search::Standing;
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap};

/// The maximum number of lists per socket.
const LISTS_MAX: usize = 8;
/// The maximum number of states per list.
const STATES_MAX: usize = 8;
/// The maximum number of conversations per site whose last pushed state is remembered.
const REMEMBERED_MAX: usize = 50_000;
/// With up to this many sockets of a site on a node, each of them gets a frame for every change.
const PROMPT_SOCKETS_MAX: usize = 50;
/// With more sockets, those whose lists have not changed get a frame only once in this many rounds.
const QUIET_ROUNDS: u64 = 8;

/// A list that a socket shows. An omitted field matches everything.
#[derive(Debug, Deserialize)]
pub struct ListFilter {
    #[serde(default)]
    states: Vec<Standing>,
    agent: Option<AgentId>,
    team: Option<TeamId>,
}

/// The fields of an `inbox` frame in JSON that are not part of `InboxWatch`, because that type is frozen.
#[derive(Debug, Default, Deserialize)]
pub struct InboxOptions {
    /// `None` receives every entry.
    pub lists: Option<Vec<ListFilter>>,
    /// Whether the socket also receives the site's counts and desk.
    #[serde(default)]
    pub overview: bool,
}

impl InboxOptions {
    /// # Errors
    /// The message for the client if a field is invalid.
    pub fn parse(frame: &[u8]) -> Result<InboxOptions, &'static str> {
        #[derive(Deserialize)]
        struct Frame {
            inbox: InboxOptions,
        }
        let is_small =
            |lists: &[ListFilter]| lists.len() <= LISTS_MAX && lists.iter().all(|list| list.states.len() <= STATES_MAX);
        match serde_json::from_slice::<Frame>(frame) {
            Ok(frame) if frame.inbox.lists.as_deref().is_none_or(is_small) => Ok(frame.inbox),
            _ => {
                Err("inbox.lists must be up to 8 objects with optional states, agent and team, and overview a boolean")
            }
        }
    }
}

impl ListFilter {
    fn matches(&self, (_, state, agent, team): Membership) -> bool {
        (self.states.is_empty() || self.states.contains(&state))
            && self.agent.is_none_or(|wanted| agent == Some(wanted))
            && self.team.is_none_or(|wanted| team == Some(wanted))
    }
}

/// The conversation number, and the fields that decide which lists have a conversation.
type Membership = (u64, Standing, Option<AgentId>, Option<TeamId>);

/// A conversation that may have moved between lists.
struct Move {
    round: u64,
    before: Option<Membership>,
    after: Membership,
    quoted_id: String,
}

/// What was pushed to the sockets of one site.
#[derive(Default)]
pub(super) struct LastPushed {
    /// The state in which each conversation was last pushed. If an entry is evicted, the next change only sends sockets
    /// an extra conversation ID, which may be delayed.
    memberships: HashMap<SessionId, Membership>,
    /// The last move of each conversation between lists. It is kept until every socket has been sent a frame.
    moves: BTreeMap<SessionId, Move>,
    /// The round of the last frame, by socket number. A socket without an entry gets the next frame.
    sent: HashMap<u64, u64>,
    round: u64,
    /// The last round that had changes.
    changed_round: u64,
    has_delayed_frames: bool,
}

impl LastPushed {
    /// Whether [`LastPushed::frames`] must be called again, even without changes.
    pub(super) fn has_delayed_frames(&self) -> bool {
        self.has_delayed_frames
    }

    /// Makes the next round send all delayed frames.
    pub(super) fn end_delays(&mut self) {
        self.sent.clear();
    }

    /// Starts a round, and returns the frame for each socket, given by its number and lists. Even an empty frame tells
    /// a page that its counts are outdated.
    pub(super) fn frames(&mut self, changes: &Inbox, sockets: &[(u64, &[ListFilter])]) -> Vec<Option<String>> {
        self.round += 1;
        self.has_delayed_frames = false;
        if !changes.lines.is_empty() || !changes.gone.is_empty() {
            self.changed_round = self.round;
        }
        let (round, pause) = (self.round, if sockets.len() > PROMPT_SOCKETS_MAX { QUIET_ROUNDS } else { 1 });
        let encode = |line: &InboxLine| serde_json::to_string(line).expect("a line is plain data");
        let encoded: Vec<_> = changes.lines.iter().map(|line| (self.remember(line), encode(line))).collect();
        let gone = serde_json::to_string(&changes.gone).expect("IDs are plain data");
        let mut frames = Vec::with_capacity(sockets.len());
        for (number, lists) in sockets {
            let shows = |membership: Membership| lists.iter().any(|list| list.matches(membership));
            let lines: Vec<&str> = encoded.iter().filter(|(now, _)| shows(*now)).map(|(_, json)| &**json).collect();
            let sent = self.sent.get(number).copied();
            let is_unsent = |changed: u64| sent.is_none_or(|sent| changed > sent);
            let moved = self.moves.values().filter(|one| is_unsent(one.round) && !shows(one.after));
            let has_left = moved.clone().any(|one| one.before.is_some_and(shows));
            let is_urgent = has_left || !lines.is_empty() || !changes.gone.is_empty();
            let is_due = is_urgent || sent.is_none_or(|sent| sent + pause <= round);
            if !is_due || !is_unsent(self.changed_round) {
                self.has_delayed_frames |= is_unsent(self.changed_round);
                frames.push(None);
                continue;
            }
            let (lines, moved) = (lines.join(","), moved.map(|one| &*one.quoted_id).collect::<Vec<_>>().join(","));
            // Unlike `format!`, `concat` allocates once.
            let parts: [&str; 7] =
                [r#"{"inbox":{"lines":["#, &lines, r#"],"moved":["#, &moved, r#"],"gone":"#, &gone, "}}"];
            frames.push(Some(parts.concat()));
            self.sent.insert(*number, round);
        }
        let is_waiting = self.has_delayed_frames;
        self.moves.retain(|_, one| is_waiting && one.round + pause > round + 1);
        self.sent.retain(|_, sent| *sent + pause > round + 1);
        frames
    }

    /// Records the line's membership, and a move if it has changed.
    fn remember(&mut self, line: &InboxLine) -> Membership {
        if self.memberships.len() >= REMEMBERED_MAX {
            self.memberships.clear();
        }
        let after = (line.conversation, line.state, line.agent, line.team);
        let before = self.memberships.insert(line.session, after);
        if before != Some(after) {
            let quoted_id = format!("\"{}\"", line.session);
            self.moves.insert(line.session, Move { round: self.round, before, after, quoted_id });
        }
        after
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
        let frame = json!({ "id": 1, "inbox": { "on": true, "lists": lists } }).to_string();
        InboxOptions::parse(frame.as_bytes()).map(|options| options.lists)
    }

    #[test]
    fn socket_gets_entries_of_its_lists_and_ids_of_moved_conversations() {
        let lists = parse(&json!([{ "agent": "a1" }, { "states": ["waiting"] }])).unwrap().unwrap();
        let mut pushed = LastPushed::default();
        let mut push = |lines: &[InboxLine]| {
            let changes = Inbox { lines: lines.to_vec(), gone: vec![SessionId(9)] };
            let frame = pushed.frames(&changes, &[(1, lists.as_slice())]).remove(0).unwrap();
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
    fn large_site_delays_only_frames_that_change_no_list() {
        let own = |agent: u64| parse(&json!([{ "agent": format!("a{agent}") }])).unwrap().unwrap();
        let lists: Vec<_> = (1..=100).map(own).collect();
        let sockets: Vec<(u64, &[ListFilter])> = (1..).zip(lists.iter().map(Vec::as_slice)).collect();
        let mut pushed = LastPushed::default();
        let mut push = |lines: Vec<InboxLine>| {
            let frames = pushed.frames(&Inbox { lines, gone: Vec::new() }, &sockets);
            let parsed = frames.iter().flatten().map(|frame| serde_json::from_str::<Value>(frame).unwrap());
            (parsed.map(|frame| frame["inbox"].clone()).collect::<Vec<_>>(), pushed.has_delayed_frames())
        };
        assert_eq!(push(vec![line(7, "open", Some("a1"))]).0.len(), 100);
        // A transfer reaches both agents at once.
        let transferred = line(7, "open", Some("a2"));
        let only_id = json!({ "lines": [], "moved": [SessionId(7)], "gone": [] });
        let whole = json!({ "lines": [transferred], "moved": [], "gone": [] });
        assert_eq!(push(vec![transferred]), (vec![only_id.clone(), whole], true));
        for _ in 2..QUIET_ROUNDS {
            assert_eq!(push(Vec::new()), (Vec::new(), true));
        }
        assert_eq!(push(Vec::new()), (vec![only_id; 98], false));
        assert!(push(vec![line(7, "open", Some("a3"))]).1);
        pushed.end_delays();
        let frames = pushed.frames(&Inbox { lines: Vec::new(), gone: Vec::new() }, &sockets);
        assert!(frames.iter().all(Option::is_some) && !pushed.has_delayed_frames() && pushed.moves.is_empty());
    }

    #[test]
    fn lists_are_optional_and_invalid_ones_are_refused() {
        assert!(InboxOptions::parse(br#"{"id":1,"inbox":{}}"#).unwrap().lists.is_none());
        for wrong in [json!(7), json!([{ "agent": "x" }]), json!([{ "states": ["x"] }]), json!(vec![json!({}); 9])] {
            assert!(parse(&wrong).is_err(), "{wrong}");
        }
    }
}
