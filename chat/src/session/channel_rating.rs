//! Asks for a rating on a messaging platform when a conversation closes, and recognizes the answer.
//! Invariant: a message becomes a rating only if the visitor was asked and no conversation is open.

use crate::apply::Work;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::actions::Author;
use crate::session::message::SendContent;
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::channel::RATING_CHOICES;
use proto::version::Feature;
use std::sync::Arc;

/// For how long after the close a bare number counts as a score, in milliseconds.
const NUMBER_ANSWERS_MS: u64 = 86_400_000;
/// How many of the newest events are searched for the close.
const SCAN_MAX: usize = 32;
/// How much text may follow an emailed score. It becomes the comment.
const SIGN_OFF_BYTES_MAX: usize = 200;
/// The words of sign-offs. Replicas compare comments with these lists, so they change only with a format version.
const SIGN_OFF_WORDS: &str = "a,again,all,and,best,cheers,from,ipad,iphone,kind,lot,many,much,my,regards,sent,sincerely,so,thank,\
    thanks,the,very,warm,wishes,you,yours,谢谢,谢谢你,谢谢您,多谢,感谢,此致,敬礼,祝好,发自我的iphone,发自网易邮箱大师";
/// Capitalized words that begin a request, and are therefore not a name.
const REQUEST_WORDS: &str = "call,cancel,help,no,not,please,refund,return,still,stop,unsubscribe,urgent,when,where,why";
const SCORE_UNITS: [&str; 8] = ["", "/5", "out of 5", "star", "stars", "分", "星", "颗星"];
const CHINESE_SURNAMES: &str = "王李张刘陈杨黄赵吴周徐孙马朱胡郭何林罗郑梁宋唐许韩冯邓曹";

impl Session {
    /// Publishes a close event. On a messaging platform, the event is sent as the account's rating request, unless the
    /// leader skips it.
    pub(crate) fn publish_close(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, event: Arc<Event>) {
        let has_room = self.link.get().is_some_and(|link| link.queue.len() < crate::limits::CHANNEL_QUEUE_MAX);
        if has_room && work.has(Feature::ChannelRatings) && self.check_visitor(Party::Visitor, work.clock_ms).is_none()
        {
            self.publish(id, work, timers, event);
        } else {
            work.event(self.site, id, event);
        }
    }

    /// Whether the author was asked to rate the closed conversation. The buttons stay usable, so a second tap changes
    /// the score.
    pub(crate) fn awaits_rating(&self, author: Author) -> bool {
        let Some(link) = self.link.get().filter(|_| Feature::ChannelRatings.is_in(author.version)) else {
            return false;
        };
        let is_rated = self.rating.as_ref().is_some_and(|rating| rating.conversation == self.conversations);
        author.party == Party::Visitor && self.open.is_none() && (is_rated || link.choices == RATING_CHOICES)
    }

    /// Turns the answer to a rating request into a rating. Any other message stays as it is.
    pub(crate) fn with_rating(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        content: SendContent,
    ) -> Result<SendContent, ApplyError> {
        let (text, rest) = match &content {
            SendContent::Message { text, attachments, .. } if attachments.is_empty() => self.split_choice(author, text),
            _ => return Ok(content),
        };
        // More than a sign-off or a remark may be a new question, which an agent must see.
        if rest.len() > SIGN_OFF_BYTES_MAX || rest.contains(['?', '？']) {
            return Ok(content);
        }
        let is_asked = self.link.get().is_some_and(|link| link.choices == RATING_CHOICES);
        let tapped = (1_u8..).zip(RATING_CHOICES).find(|(_, label)| *label == text).map(|(score, _)| score);
        let typed = if Feature::AutomaticGate.is_in(author.version) { typed_score(text) } else { text.parse().ok() };
        let score = match (tapped, typed) {
            (Some(score), _) => score,
            (_, Some(score @ 1..=5)) if is_asked && self.has_closed_recently(rows, id, author.now_ms)? => score,
            _ => return Ok(content),
        };
        Ok(SendContent::Act(Act::Rate { conversation: self.conversations, score, comment: rest.trim().to_owned() }))
    }

    /// Shows agents an emailed comment that is more than a sign-off, because it may be a request.
    pub(super) fn review_comment(&mut self, work: &mut Work, timers: &mut TimerQueue, comment: &str) {
        if self.has_mailbox() && work.has(Feature::Turns) && !is_sign_off(comment) {
            self.return_to_agents(work, timers);
            self.require_review(work);
        }
    }

    fn has_closed_recently(&self, rows: &dyn Rows, id: SessionId, now_ms: u64) -> Result<bool, ApplyError> {
        for seq in (self.log.archived.last() + 1..=self.log.head()).rev().take(SCAN_MAX) {
            if let Some(event) = self.log.find(rows, id, seq)?
                && matches!(event.body, EventBody::Closed { .. })
            {
                return Ok(now_ms < event.ts_ms.saturating_add(NUMBER_ANSWERS_MS));
            }
        }
        Ok(false)
    }
}

/// The score in a line such as `5`, `5/5`, `5 stars!`, `５分` or `5. ★★★★★`. Replicas read messages with it, so it changes
/// only with a format version.
pub fn typed_score(line: &str) -> Option<u8> {
    let mut chars = line.trim().chars();
    let digit = chars.next()?;
    let score = "12345１２３４５".chars().position(|known| known == digit)? % 5 + 1;
    let unit = chars.as_str().trim_matches([' ', '.', '!', '。', '！', '★', '☆']);
    SCORE_UNITS.iter().any(|known| known.eq_ignore_ascii_case(unit)).then_some(score as u8)
}

/// Whether a text is empty, or has only a greeting and then a name of up to two words.
pub(super) fn is_sign_off(text: &str) -> bool {
    let is_separator = |one: char| one.is_ascii_whitespace() || ",.!-，。！".contains(one);
    let is_greeting = |word: &&str| SIGN_OFF_WORDS.split(',').any(|known| known.eq_ignore_ascii_case(word));
    let is_name = |word: &&str| match word.chars().next() {
        Some(first) if CHINESE_SURNAMES.contains(first) => word.chars().count() <= 3,
        _ if REQUEST_WORDS.split(',').any(|known| known.eq_ignore_ascii_case(word)) => false,
        first => first.is_some_and(|first| first.is_ascii_uppercase()),
    };
    let words: Vec<&str> = text.split(is_separator).filter(|word| !word.is_empty()).collect();
    let others: Vec<&str> = words.iter().copied().filter(|word| !is_greeting(word)).collect();
    words.first().is_none_or(is_greeting) && others.len() <= 2 && others.iter().all(is_name)
}

#[cfg(test)]
mod tests {
    use super::{is_sign_off, typed_score};

    #[test]
    fn score_may_have_a_unit_but_no_other_text() {
        for line in ["4", "4.", "4/5", "4 Stars!", "４分", "4. ★★★★☆"] {
            assert_eq!(typed_score(line), Some(4), "{line}");
        }
        for line in ["", "6", "45", "4.5", "4 tents", "4/6"] {
            assert_eq!(typed_score(line), None, "{line}");
        }
    }

    #[test]
    fn request_after_a_greeting_is_not_a_sign_off() {
        for text in ["", "Thanks, Noa", "Best regards,\nMia Wong", "Sent from my iPhone", "谢谢！\n王芳"] {
            assert!(is_sign_off(text), "{text}");
        }
        for text in [
            "Thanks, but refund me",
            "Thanks\nRefund me",
            "Refund",
            "谢谢，请退款",
            "Thanks WHERE IS IT",
            "Thanks\nPlease Cancel",
        ] {
            assert!(!is_sign_off(text), "{text}");
        }
    }
}
