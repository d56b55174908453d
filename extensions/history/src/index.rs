//! Reads a history file once, checks the references between its lines, and sorts its messages.
//! Invariant: it keeps only the file positions of customers, conversations and messages, so that memory stays small.

use crate::check::{Checked, require};
use crate::format::{Agent, File, Line, Message, State};
use crate::hash;
use crate::lines::{Lines, Place};
use anyhow::bail;
use proto::ids::SiteId;
use proto::model::directory::IdentifierKind;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::{Read, Seek};

#[derive(Default)]
pub struct Index {
    pub source: String,
    pub agents: HashMap<String, Agent>,
    /// Labels and canned replies.
    pub settings: Vec<Place>,
    /// Each with whether a conversation refers to them.
    pub customers: Vec<(Place, bool)>,
    /// Each with the line of its customer.
    pub conversations: Vec<(Place, Option<Place>)>,
    /// Sorted by conversation, then by time, then by line.
    pub messages: Vec<IndexedMessage>,
    pub number_max: u64,
    /// Whether an email conversation names no mailbox.
    pub has_emails: bool,
    /// The number of the other email conversations, by the address of their mailbox.
    pub mailboxes: BTreeMap<String, u64>,
    /// The number of unresolved email conversations, by the ID of their agent.
    pub open_emails: BTreeMap<String, u64>,
    /// The positions of those conversations in `conversations`.
    open_email_positions: HashSet<usize>,
    /// The number of unresolved conversations on other channels.
    pub open_others: u64,
    /// A rejected message's line for each conversation that has one, by the position in `conversations`.
    pub gaps: HashMap<usize, u64>,
    /// The lines of the customers who have a phone number of an earlier one, each with that customer's line.
    pub shared_phones: Vec<(u64, u64)>,
    /// The first line with each phone number, by its hash.
    phones: HashMap<u128, u64>,
    /// Positions in the lists above, by the hash of the ID.
    customer_ids: HashMap<u128, usize>,
    conversation_ids: HashMap<u128, usize>,
}

pub struct IndexedMessage {
    /// The position in `conversations`.
    pub conversation: usize,
    pub at_ms: u64,
    pub place: Place,
    id_hash: u64,
    kind: MessageKind,
}

/// What a message means for the customer's wait.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MessageKind {
    Question,
    Answer,
    /// A note or an automatic text.
    Other,
}

impl MessageKind {
    fn of(message: &Message) -> MessageKind {
        if message.from == "customer" {
            MessageKind::Question
        } else if message.agent().is_some() && !message.private {
            MessageKind::Answer
        } else {
            MessageKind::Other
        }
    }
}

impl Index {
    /// Calls `reject` with the number, the name and the cause of each invalid line.
    pub fn read<R: Read + Seek>(
        lines: &mut Lines<R>,
        now_ms: u64,
        check_file: impl Fn(&File) -> Checked,
        mut reject: impl FnMut(u64, &str, &str),
    ) -> anyhow::Result<Index> {
        let mut index = match lines.read()? {
            Some((_, Ok(Line::Header(header)))) => Index { source: header.source, ..Index::default() },
            Some((place, Err(cause))) => bail!("line {}: {cause}; the first line must be the header", place.number),
            _ => bail!("the first line must be the header"),
        };
        // These have the hash of the ID, because a rejected message may precede its conversation.
        let mut gaps = HashMap::new();
        while let Some((place, line)) = lines.read()? {
            if let Err(cause) = line.and_then(|line| index.add(place, line, now_ms, &check_file)) {
                let identity = lines.identity();
                reject(place.number, &identity.name, &cause);
                if let Some(id) = identity.conversation {
                    gaps.entry(hash(&id)).or_insert(place.number);
                }
            }
        }
        index.gaps = gaps.iter().filter_map(|(id, line)| Some((*index.conversation_ids.get(id)?, *line))).collect();
        (index.customer_ids, index.conversation_ids, index.phones) = Default::default();
        index.messages.sort_unstable_by_key(|message| (message.conversation, message.at_ms, message.place.number));
        for line in index.remove_repeated_messages() {
            reject(line, &lines.identity_of(line)?.name, "id: another message of the conversation has the same ID");
        }
        Ok(index)
    }

    /// The messages of each conversation that has any. The conversation that was active last comes last.
    pub fn threads(&self) -> Vec<&[IndexedMessage]> {
        let mut all: Vec<_> = self.messages.chunk_by(|one, next| one.conversation == next.conversation).collect();
        all.sort_by_key(|messages| messages.last().map(|message| message.at_ms));
        all
    }

    /// Removes the unresolved emails from `threads` and returns them, the customer who has waited longest first.
    pub fn take_open_emails<'a>(&self, threads: &mut Vec<&'a [IndexedMessage]>) -> Vec<&'a [IndexedMessage]> {
        let (mut open, others): (Vec<_>, Vec<_>) = std::mem::take(threads)
            .into_iter()
            .partition(|messages| self.open_email_positions.contains(&messages[0].conversation));
        *threads = others;
        open.sort_by_cached_key(|messages| waits_since_ms(messages).unwrap_or(u64::MAX));
        open
    }

    /// Keeps the oldest message with each ID in a conversation. Returns the lines of the others.
    fn remove_repeated_messages(&mut self) -> Vec<u64> {
        let mut removed = Vec::new();
        let mut ids = HashSet::new();
        let mut conversation = 0;
        self.messages.retain(|message| {
            if message.conversation != conversation {
                conversation = message.conversation;
                ids = HashSet::new();
            }
            let is_new = ids.insert(message.id_hash);
            if !is_new {
                self.gaps.entry(conversation).or_insert(message.place.number);
                removed.push(message.place.number);
            }
            is_new
        });
        removed
    }

    fn add_phones(&mut self, line: u64, phones: &[String]) {
        // The site only salts the hash.
        for phone in phones.iter().filter_map(|phone| chat::identifier_hash(SiteId(0), IdentifierKind::Phone, phone)) {
            let first = *self.phones.entry(phone).or_insert(line);
            self.shared_phones.extend((first != line).then_some((line, first)));
        }
    }

    fn add(&mut self, place: Place, line: Line, now_ms: u64, check_file: impl Fn(&File) -> Checked) -> Checked {
        let missing = |field: &str| format!("{field}: no valid earlier line has this ID");
        let repeated = "id: an earlier line has the same ID";
        match line {
            Line::Header(_) => return Err("only the first line can be a header".to_owned()),
            Line::Agent(agent) => {
                require(!self.agents.contains_key(&agent.id), repeated)?;
                self.agents.insert(agent.id.clone(), agent);
            }
            Line::Label(_) | Line::Canned(_) => self.settings.push(place),
            Line::Customer(customer) => {
                let id = hash(&customer.id);
                require(!self.customer_ids.contains_key(&id), repeated)?;
                self.customer_ids.insert(id, self.customers.len());
                self.customers.push((place, false));
                self.add_phones(place.number, &customer.phones);
            }
            Line::Conversation(one) => {
                let id = hash(&one.id);
                require(!self.conversation_ids.contains_key(&id), repeated)?;
                if !one.agent.is_empty() && !self.agents.contains_key(&one.agent) {
                    return Err(missing("agent"));
                }
                let mut customer = None;
                if !one.customer.is_empty() {
                    let at = *self.customer_ids.get(&hash(&one.customer)).ok_or_else(|| missing("customer"))?;
                    self.customers[at].1 = true;
                    customer = Some(self.customers[at].0);
                }
                self.number_max = self.number_max.max(one.number.unwrap_or(0));
                self.has_emails |= one.channel == "email" && one.mailbox.is_empty();
                if one.channel == "email" && !one.mailbox.is_empty() {
                    *self.mailboxes.entry(one.mailbox.to_ascii_lowercase()).or_default() += 1;
                }
                match one.state {
                    State::Open if one.channel == "email" => {
                        *self.open_emails.entry(one.agent).or_default() += 1;
                        self.open_email_positions.insert(self.conversations.len());
                    }
                    State::Open => self.open_others += 1,
                    State::Closed => {}
                }
                self.conversation_ids.insert(id, self.conversations.len());
                self.conversations.push((place, customer));
            }
            Line::Message(message) => {
                let found = self.conversation_ids.get(&hash(&message.conversation));
                let conversation = *found.ok_or_else(|| missing("conversation"))?;
                if message.agent().is_some_and(|id| !self.agents.contains_key(id)) {
                    return Err(missing("from"));
                }
                require(message.at_ms <= now_ms, "at_ms: is in the future")?;
                message.files.iter().try_for_each(check_file)?;
                let id_hash = hash(&message.id) as u64;
                let kind = MessageKind::of(&message);
                self.messages.push(IndexedMessage { conversation, at_ms: message.at_ms, place, id_hash, kind });
            }
        }
        Ok(())
    }
}

/// The time of the customer's first message that no agent has answered.
fn waits_since_ms(messages: &[IndexedMessage]) -> Option<u64> {
    let unanswered = messages.iter().rev().take_while(|message| message.kind != MessageKind::Answer);
    unanswered.filter(|message| message.kind == MessageKind::Question).map(|message| message.at_ms).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::io::Cursor;

    #[test]
    fn bad_references_are_reported_and_other_messages_are_sorted() {
        let message = |conversation: &str, at_ms: u64, from: &str| json!({ "type": "message", "id": at_ms, "conversation": conversation, "at_ms": at_ms, "from": from, "text": "a" });
        let file = [
            json!({ "type": "header", "format": 1, "source": "crm" }),
            message("a", 1, "customer"),
            json!({ "type": "conversation", "id": "a" }),
            json!({ "type": "conversation", "id": "a" }),
            json!({ "type": "conversation", "id": "b", "customer": "nobody" }),
            json!({ "type": "conversation", "id": "c" }),
            message("a", 9, "customer"),
            message("c", 5, "system"),
            message("a", 3, "agent:nobody"),
            message("a", 101, "customer"),
            message("a", 2, "customer"),
        ];
        let (text, mut rejected) = (file.map(|line| line.to_string()).join("\n"), Vec::new());
        let reject =
            |line: u64, _: &str, cause: &str| rejected.push(format!("{line} {}", cause.split(':').next().unwrap()));
        let index = Index::read(&mut Lines::new(Cursor::new(text)), 100, |_| Ok(()), reject).unwrap();
        assert_eq!(rejected, ["2 conversation", "4 id", "5 customer", "9 from", "10 at_ms"]);
        let order: Vec<u64> = index.threads().into_iter().flatten().map(|message| message.place.number).collect();
        assert_eq!(order, [8, 11, 7]);
        assert_eq!(index.gaps, HashMap::from([(0, 2)]));
    }

    #[test]
    fn open_emails_are_sorted_by_their_first_unanswered_message() {
        let mut file = vec![
            json!({ "type": "header", "format": 1, "source": "crm" }),
            json!({ "type": "agent", "id": "ann", "name": "Ann" }),
        ];
        for (id, state) in ["open", "open", "open", "open", "closed"].into_iter().enumerate() {
            file.push(json!({ "type": "conversation", "id": id, "channel": "email", "state": state }));
        }
        for (conversation, at_ms, from, private) in [
            (0, 1, "customer", false),
            (0, 2, "agent:ann", false),
            (1, 1, "customer", false),
            (1, 2, "agent:ann", false),
            (1, 8, "customer", false),
            (2, 5, "customer", false),
            (3, 3, "customer", false),
            (3, 4, "system", false),
            (3, 6, "agent:ann", true),
            (3, 9, "customer", false),
            (4, 1, "customer", false),
        ] {
            file.push(json!({ "type": "message", "id": at_ms, "conversation": conversation, "at_ms": at_ms,
                "from": from, "private": private, "text": "a" }));
        }
        let text = file.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
        let index = Index::read(&mut Lines::new(Cursor::new(text)), 100, |_| Ok(()), |_, _, cause| panic!("{cause}"));
        let index = index.unwrap();
        let mut threads = index.threads();
        let open = index.take_open_emails(&mut threads);
        assert_eq!(open.iter().map(|messages| messages[0].conversation).collect::<Vec<_>>(), [3, 2, 1, 0]);
        assert_eq!(threads.len(), 1);
    }

    #[test]
    fn customers_who_share_a_phone_are_listed_by_line() {
        let customer = |id: u64, phones: &[&str]| json!({ "type": "customer", "id": id, "phones": phones });
        let file = [
            json!({ "type": "header", "format": 1, "source": "crm" }),
            customer(1, &["+1 415 555 0100", "14155550100"]),
            customer(2, &["555 0199"]),
            customer(3, &["+1 (415) 555-0100"]),
        ];
        let text = file.map(|line| line.to_string()).join("\n");
        let index = Index::read(&mut Lines::new(Cursor::new(text)), 0, |_| Ok(()), |_, _, cause| panic!("{cause}"));
        assert_eq!(index.unwrap().shared_phones, [(4, 2)]);
    }

    #[test]
    fn every_kind_of_rejected_message_is_a_gap_in_its_conversation() {
        let mut file = vec![r#"{"type":"header","format":1,"source":"crm"}"#.to_owned()];
        let ends = [
            r#""id":2,"text":"a"}"#,
            r#""id":1,"text":"a"}"#,
            r#""id":2,"text":5}"#,
            r#""id":2,"text":"cut"#,
            r#""id":2,"files":[{"path":"files/a","name":"a"}]}"#,
        ];
        for (id, end) in ends.into_iter().enumerate() {
            let start = format!(r#"{{"type":"message","conversation":{id},"at_ms":1,"from":"customer","#);
            file.extend([
                json!({ "type": "conversation", "id": id }).to_string(),
                start.clone() + ends[1],
                start + end,
            ]);
        }
        let mut lines = Lines::new(Cursor::new(file.join("\n")));
        let index = Index::read(&mut lines, 100, |_| Err("missing".to_owned()), |_, _, _| {}).unwrap();
        assert_eq!(index.gaps, HashMap::from([(1, 7), (2, 10), (3, 13), (4, 16)]));
        assert_eq!(index.messages.len(), 6);
    }
}
