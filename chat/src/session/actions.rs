//! Validates and applies acts, which are the actions in a session other than messages.
//! Invariant: a rejected act changes nothing.

use crate::apply::Work;
use crate::archive::{files_of, is_message};
use crate::earlier::OldFeature;
use crate::limits::{
    ATTRIBUTE_BYTES_MAX, ATTRIBUTE_NAME_BYTES_MAX, ATTRIBUTES_MAX, CHOICE_BYTES_MAX, CHOICES_MAX, COMMENT_BYTES_MAX,
    EDIT_WINDOW_MS, EMOJI_BYTES_MAX, LABEL_BYTES_MAX, LABELS_MAX, MENTIONS_MAX, PRECONDITION_SCAN_MAX,
    RECALL_WINDOW_MS, SCORE_MAX, SNOOZE_MS_MAX,
};
use crate::outcome::{ApplyError, Rejection};
use crate::session::Session;
use crate::session::log::encrypted;
use crate::session::log::history::{self, HistoryRange};
use crate::session::log::message::check_text;
use crate::session::log::notes::quoted_email;
use crate::session::tickets::marks;
use crate::state::rows::{AttributeRow, RatingRow, Rows};
use crate::state::timers::TimerQueue;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{DetailName, Event, EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::thread::{EmailHeaders, HeadersEvent};
use proto::version::Feature;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Who performs an act, and when.
#[derive(Clone, Copy)]
pub(crate) struct Author {
    pub party: Party,
    /// The site of the agent or integration that performs the act.
    pub site: Option<SiteId>,
    pub now_ms: u64,
    /// The active version for the shard.
    pub version: u16,
}

impl Session {
    /// Returns the reason to reject the act, or `None` if it is allowed.
    pub(crate) fn check_act(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        act: &Act,
    ) -> Result<Option<Rejection>, ApplyError> {
        Ok(match act {
            Act::Recall { seq }
                if OldFeature::Threads.is_in(author.version)
                    && author.party != Party::Visitor
                    && self.has_mailbox() =>
            {
                self.check_undo(rows, id, author, *seq)?
            }
            // The messaging platform would keep showing the unchanged message.
            Act::Edit { .. } | Act::Recall { .. } | Act::React { .. }
                if self.link.get().is_some() && author.party != Party::Visitor =>
            {
                Some(Rejection::ActInvalid)
            }
            Act::Edit { seq, .. } if self.is_encrypted_event(rows, id, *seq)? => Some(Rejection::PlainText),
            Act::Note { text, mentions } => self
                .check_site(author)
                .or_else(|| check_text(text))
                .or_else(|| (mentions.len() > MENTIONS_MAX).then_some(Rejection::ActInvalid)),
            Act::Label { label, on } => self.check_site(author).or_else(|| self.check_label(label, *on)),
            Act::React { seq, emoji, .. } => {
                match self.check_sender_allowed(author).or_else(|| check_emoji(emoji, author.version)) {
                    None => (!self.is_target(rows, id, *seq)?).then_some(Rejection::TargetInvalid),
                    refusal => refusal,
                }
            }
            Act::Edit { seq, text } => match self.check_sender_allowed(author).or_else(|| check_text(text)) {
                None => self.check_own(rows, id, author, *seq, EDIT_WINDOW_MS)?,
                refusal => refusal,
            },
            Act::Recall { seq } => match self.check_sender_allowed(author) {
                None => self.check_own(rows, id, author, *seq, RECALL_WINDOW_MS)?,
                refusal => refusal,
            },
            Act::Snooze { conversation, until_ms } => self.check_snooze(author, *conversation, *until_ms),
            // Supervisors and API keys act on behalf of the site when they wake another agent's snoozed conversation.
            Act::Reopen { conversation }
                if author.party == Party::System
                    && OldFeature::SystemSnooze.is_in(author.version)
                    && self.is_snoozed(*conversation) =>
            {
                self.check_site(author)
            }
            Act::Reopen { conversation } => {
                self.check_agent(author).or_else(|| self.check_reopen(author, *conversation))
            }
            Act::Rate { conversation, score, comment } => self.check_rating(author, *conversation, *score, comment),
            Act::Attribute { whose, name, .. } if marks::is_reserved(*whose, name, author.version) => {
                Some(Rejection::ActInvalid)
            }
            Act::Attribute { whose, name, value } => {
                self.check_site(author).or_else(|| self.check_attribute(*whose, name, value.as_deref()))
            }
            // Only a mail from the other session adds this act.
            Act::Merge { .. } => Some(Rejection::NotYours),
            // Only `Shard::prompt` adds this act: see `proactive`.
            Act::Prompt { .. } => Some(Rejection::ActInvalid),
            Act::Invite { text, until_ms } => {
                self.check_agent(author).or_else(|| self.check_invite(author.now_ms, text, *until_ms))
            }
            Act::Decline { seq } => self.check_decline(author, *seq),
            Act::Ask { text, choices } => {
                let is_system = author.party == Party::System;
                let refusal = if is_system { self.check_site(author) } else { Some(Rejection::NotYours) };
                refusal.or_else(|| check_text(text)).or_else(|| check_choices(choices))
            }
        })
    }

    /// Refuses parties that may not write in this session, and visitors who are blocked.
    pub(crate) fn check_sender_allowed(&self, author: Author) -> Option<Rejection> {
        self.check_write_access(author.party).or_else(|| self.check_visitor(author.party, author.now_ms))
    }

    /// Allows agents and integrations of the session's site, regardless of who is assigned to the conversation.
    pub(crate) fn check_site(&self, author: Author) -> Option<Rejection> {
        let is_same_site = author.party != Party::Visitor && author.site == Some(self.site);
        (!is_same_site).then_some(Rejection::NotYours)
    }

    /// Allows agents of the session's site only.
    fn check_agent(&self, author: Author) -> Option<Rejection> {
        let is_agent = matches!(author.party, Party::Agent(_));
        if is_agent { self.check_site(author) } else { Some(Rejection::NotYours) }
    }

    fn check_label(&self, label: &str, on: bool) -> Option<Rejection> {
        let is_text = !label.trim().is_empty() && !label.chars().any(char::is_control);
        match () {
            () if !is_text || label.len() > LABEL_BYTES_MAX => Some(Rejection::ActInvalid),
            () if self.conversations == 0 => Some(Rejection::ConversationClosed),
            () if !on && self.experiments.has_label(label) => Some(Rejection::ActInvalid),
            () if on && self.labels.len() >= LABELS_MAX && !self.has_label(label) => Some(Rejection::ActInvalid),
            () => None,
        }
    }

    fn has_label(&self, label: &str) -> bool {
        self.labels.binary_search_by(|known| known.as_str().cmp(label)).is_ok()
    }

    /// Returns the message at `seq`, or `None` if that event is not a message or was recalled.
    fn target(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<Option<Arc<Event>>, ApplyError> {
        Ok(self.log.find(rows, id, seq)?.filter(|event| is_message(&event.body)))
    }

    /// True if there is a message at `seq`. For archived events, the range's metadata answers this without reading the
    /// archive.
    fn is_target(&self, rows: &dyn Rows, id: SessionId, seq: u64) -> Result<bool, ApplyError> {
        match seq <= self.log.archived.last() {
            true => Ok(self.log.archived.is_message(seq)),
            false => Ok(self.target(rows, id, seq)?.is_some()),
        }
    }

    /// Rejects a reply to an event that is not a message.
    pub(crate) fn check_reply_to(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        reply_to: Option<u64>,
    ) -> Result<Option<Rejection>, ApplyError> {
        let Some(seq) = reply_to else { return Ok(None) };
        Ok((!self.is_target(rows, id, seq)?).then_some(Rejection::TargetInvalid))
    }

    /// Allows only the author's own message, and only if it is neither too old nor too many events back.
    pub(super) fn check_own(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        seq: u64,
        within_ms: u64,
    ) -> Result<Option<Rejection>, ApplyError> {
        if seq <= self.log.archived.last() {
            let is_late = self.log.archived.is_message(seq);
            return Ok(Some(if is_late { Rejection::TooLate } else { Rejection::TargetInvalid }));
        }
        let is_own = |event: &Arc<Event>| event.body.message_author() == Some(author.party);
        let Some(event) = self.target(rows, id, seq)?.filter(is_own) else { return Ok(Some(Rejection::TargetInvalid)) };
        // A messaging platform has its own time limits.
        let is_old = author.now_ms > event.ts_ms + within_ms && self.link.get().is_none();
        let is_late = is_old || self.log.head() - seq > PRECONDITION_SCAN_MAX;
        Ok(is_late.then_some(Rejection::TooLate))
    }

    fn is_snoozed(&self, conversation: u64) -> bool {
        self.open.is_some_and(|open| open.number == conversation && open.snoozed.is_some())
    }

    fn check_snooze(&self, author: Author, conversation: u64, until_ms: u64) -> Option<Rejection> {
        let open = self.open.filter(|open| open.number == conversation);
        let is_valid_time = author.now_ms < until_ms && until_ms - author.now_ms <= SNOOZE_MS_MAX;
        match (author.party, open) {
            (Party::Visitor, _) => Some(Rejection::NotYours),
            (_, None) => Some(Rejection::ConversationClosed),
            (Party::Agent(agent), Some(open)) if open.agent == Some(agent) => {
                (!is_valid_time).then_some(Rejection::ActInvalid)
            }
            (Party::Agent(agent), Some(open))
                if Feature::DeskDefaults.is_in(author.version) && open.current_or_snoozing_agent() == Some(agent) =>
            {
                (!is_valid_time).then_some(Rejection::ActInvalid)
            }
            // A plugin or an API key snoozes the conversation for its agent.
            (Party::System, Some(open)) if OldFeature::SystemSnooze.is_in(author.version) && open.agent.is_some() => {
                self.check_site(author).or((!is_valid_time).then_some(Rejection::ActInvalid))
            }
            _ => Some(Rejection::NotYours),
        }
    }

    /// Allows any agent to reopen the last conversation after it was closed. Since version 2, the agent who snoozed a
    /// conversation can also wake it early. Since version 3, an agent can start a visitor's first conversation by
    /// reopening conversation 0.
    fn check_reopen(&self, author: Author, conversation: u64) -> Option<Rejection> {
        // A reply would reach nobody.
        if self.is_imported() && self.link.get().is_none() {
            return Some(Rejection::ConversationClosed);
        }
        let is_allowed = match self.open {
            None if conversation == 0 => {
                OldFeature::AgentOpensFirst.is_in(author.version)
                    && self.conversations == 0
                    && self.merged_into.is_none()
            }
            None => self.conversations == conversation,
            Some(open) if OldFeature::WakeSnoozed.is_in(author.version) && open.number == conversation => {
                match open.snoozed {
                    Some(snoozed) if author.party != Party::Agent(snoozed.agent) => return Some(Rejection::NotYours),
                    snoozed => snoozed.is_some(),
                }
            }
            Some(_) => false,
        };
        (!is_allowed).then_some(Rejection::Changed)
    }

    /// A visitor may change the rating until the next conversation.
    fn check_rating(&self, author: Author, conversation: u64, score: u8, comment: &str) -> Option<Rejection> {
        match () {
            () if author.party != Party::Visitor => Some(Rejection::NotYours),
            () if conversation == 0 || conversation != self.conversations => Some(Rejection::Changed),
            () if !(1..=SCORE_MAX).contains(&score) || comment.len() > COMMENT_BYTES_MAX => Some(Rejection::ActInvalid),
            () => self.check_visitor(author.party, author.now_ms),
        }
    }

    pub(crate) fn check_attribute(&self, whose: Whose, name: &str, value: Option<&str>) -> Option<Rejection> {
        let is_text = |text: &str, bytes_max: usize| {
            !text.trim().is_empty() && text.len() <= bytes_max && !text.chars().any(char::is_control)
        };
        let same_owner = self.attributes.iter().filter(|row| row.whose == whose && !row.is_mark());
        let is_known = same_owner.clone().any(|row| row.name == name);
        match () {
            () if !is_text(name, ATTRIBUTE_NAME_BYTES_MAX) => Some(Rejection::ActInvalid),
            () if value.is_some_and(|value| !is_text(value, ATTRIBUTE_BYTES_MAX)) => Some(Rejection::ActInvalid),
            () if whose == Whose::Conversation && self.conversations == 0 => Some(Rejection::ConversationClosed),
            () if value.is_some() && !is_known && same_owner.count() >= ATTRIBUTES_MAX => Some(Rejection::ActInvalid),
            () => None,
        }
    }

    /// Rejects sends from a blocked visitor.
    pub(crate) fn check_visitor(&self, from: Party, now_ms: u64) -> Option<Rejection> {
        let is_blocked = from == Party::Visitor && self.blocked_ms.is_some_and(|until_ms| now_ms < until_ms);
        is_blocked.then_some(Rejection::Blocked)
    }

    pub(crate) fn set_label(&mut self, work: &mut Work, label: String, on: bool) {
        match (self.labels.binary_search(&label), on) {
            (Err(at), true) => {
                self.count_labelled(work, &label);
                self.labels.insert(at, label);
            }
            (Ok(at), false) => drop(self.labels.remove(at)),
            _ => {}
        }
    }

    pub(crate) fn set_attribute(&mut self, whose: Whose, name: String, value: Option<String>) {
        if whose == Whose::Visitor {
            self.claim_details(|known| matches!(known, DetailName::Attribute(known) if *known == name));
            self.forget_copied(&name);
            self.identity.set_shared(&name, false);
        }
        let at = self.attributes.binary_search_by(|row| (row.whose, row.name.as_str()).cmp(&(whose, name.as_str())));
        match (at, value) {
            (Ok(at), Some(value)) => self.attributes[at].value = value,
            (Ok(at), None) => drop(self.attributes.remove(at)),
            (Err(at), Some(value)) => self.attributes.insert(at, AttributeRow { whose, name, value }),
            (Err(_), None) => {}
        }
    }

    /// Applies an act that was added to the log at `seq`. Returns the attachments that must be deleted.
    pub(crate) fn apply_act(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        work: &mut Work,
        timers: &mut TimerQueue,
        (party, seq): (Party, u64),
        act: Act,
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        match act {
            Act::Note { mentions, .. } => {
                for agent in mentions {
                    work.mail(Mail::Mentioned { agent, site: self.site, session: id, seq });
                }
                if party == Party::System && work.has(OldFeature::Turns) {
                    self.review_refused_reply(rows, work, timers, seq)?;
                }
                if party == Party::System
                    && work.has(OldFeature::Threads)
                    && let Some(email) = self.recalled_email_of_note(rows, id, seq)?
                {
                    return self.recall(rows, id, email, work.version);
                }
            }
            Act::Label { label, on } => self.set_label(work, label, on),
            Act::Recall { seq } => {
                self.dequeue(id, work, timers, seq);
                self.withdraw_answer(work, timers, seq, None, party);
                if matches!(party, Party::Agent(_)) {
                    self.withdraw_chat_answer(rows, work, seq)?;
                }
                return self.recall(rows, id, seq, work.version);
            }
            Act::Snooze { until_ms, .. } => {
                self.end_waiting_status();
                self.snooze(id, work, timers, until_ms);
            }
            Act::Reopen { conversation } => {
                if self.open.is_some_and(|open| open.snoozed.is_some()) {
                    self.wake(id, work, timers);
                    self.undo_wait(work);
                    if let (Party::Agent(agent), 4..) = (party, work.version) {
                        self.assign_directly(id, work, agent);
                    }
                } else if let Party::Agent(agent) = party {
                    match conversation {
                        0 => self.begin(id, work, seq, Some(agent), &Default::default()),
                        _ => self.reopen(id, work, (conversation, seq), agent),
                    }
                }
            }
            Act::Rate { conversation, score, comment } => {
                self.count_rated(work, score);
                self.rating = Some(RatingRow { conversation, score });
                self.review_comment(work, timers, &comment);
            }
            Act::Attribute { whose, name, value } => self.set_attribute(whose, name, value),
            Act::Invite { until_ms, .. } => {
                if let Party::Agent(agent) = party {
                    self.invite(agent, seq, work.clock_ms, until_ms);
                }
            }
            Act::Decline { .. } => self.decline(work.clock_ms),
            Act::Ask { .. } => self.count_message(work, party),
            Act::Edit { .. } | Act::React { .. } | Act::Prompt { .. } | Act::Merge { .. } => {}
        }
        Ok(Vec::new())
    }

    /// Clears a message, its edits, the notes that quote it and a reply's email headers, so that nothing of its
    /// content remains. Returns its attachments, which must be deleted too.
    pub(super) fn recall(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        target: u64,
        version: u16,
    ) -> Result<Vec<AttachmentId>, ApplyError> {
        let range = HistoryRange::After(target - 1);
        let page = history::read(rows, id, &self.log, range, usize::MAX, usize::MAX)?;
        let emptied = |event: &Arc<Event>| {
            let body = match &event.body {
                EventBody::Message { from, device, n, cid, .. } if event.seq == target => EventBody::Message {
                    from: *from,
                    device: device.clone(),
                    n: *n,
                    cid: cid.clone(),
                    text: "".into(),
                    reply_to: None,
                    attachments: Vec::new(),
                },
                EventBody::Act { from, device, n, cid, act: Act::Edit { seq, .. } } if *seq == target => {
                    let act = Act::Edit { seq: target, text: String::new() };
                    EventBody::Act { from: *from, device: device.clone(), n: *n, cid: cid.clone(), act }
                }
                EventBody::Act { from, device, n, cid, .. }
                    if OldFeature::Threads.is_in(version) && quoted_email(&event.body) == Some(target) =>
                {
                    let act = Act::Note { text: String::new(), mentions: Vec::new() };
                    EventBody::Act { from: *from, device: device.clone(), n: *n, cid: cid.clone(), act }
                }
                EventBody::Encrypted(message) if event.seq == target => encrypted::recalled(message),
                EventBody::Headers(email) if email.of == target && email.from != Party::Visitor => {
                    let headers = EmailHeaders::default();
                    EventBody::Headers(Box::new(HeadersEvent { headers, ..HeadersEvent::clone(email) }))
                }
                _ => return None,
            };
            Some((event.seq, body))
        };
        let changes: BTreeMap<u64, EventBody> = page.events.iter().filter_map(emptied).collect();
        let files =
            page.events.iter().filter(|event| event.seq == target).flat_map(|event| files_of(&event.body)).collect();
        self.log.amend(rows, id, changes)?;
        Ok(files)
    }
}

/// Whether this is a message that a recall has emptied.
pub fn is_recalled(body: &EventBody) -> bool {
    matches!(body, EventBody::Message { text, attachments, .. } if text.is_empty() && attachments.is_empty())
}

pub(crate) fn check_choices(choices: &[String]) -> Option<Rejection> {
    let is_choice = |text: &String| {
        !text.trim().is_empty() && text.len() <= CHOICE_BYTES_MAX && !text.chars().any(char::is_control)
    };
    let is_valid_count = (1..=CHOICES_MAX).contains(&choices.len());
    (!is_valid_count || !choices.iter().all(is_choice)).then_some(Rejection::ActInvalid)
}

fn check_emoji(emoji: &str, version: u16) -> Option<Rejection> {
    let bytes_max = if OldFeature::LongEmojis.is_in(version) { EMOJI_BYTES_MAX } else { 32 };
    let is_well_formed = (1..=bytes_max).contains(&emoji.len())
        && !emoji.chars().any(|char| char.is_control() || char.is_whitespace() || char.is_ascii());
    // Keycap emojis begin with an ASCII digit.
    let is_keycap = emoji.len() <= bytes_max && emoji.ends_with('\u{20e3}') && !emoji.chars().any(char::is_control);
    (!is_well_formed && !is_keycap).then_some(Rejection::ActInvalid)
}
