//! Asks for a rating on a messaging platform when a conversation closes, and recognizes the answer.
//! Invariant: a message becomes a rating only if the visitor was asked and no conversation is open. Its files stay.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::actions::Author;
use crate::session::log::message::SendContent;
use crate::session::{self, Session};
use crate::state::rows::Rows;
use crate::state::timers::TimerQueue;
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::{Act, PrivateAct};
use proto::model::attachment::Attachment;
use proto::model::channel::{DEVICE, RATING_CHOICES};
use std::sync::Arc;

/// The name of the attachment with an email's whole text.
pub const ORIGINAL_EMAIL_NAME: &str = "original-email.eml";
/// The size of the largest image that counts as the logo of a signature, in pixels.
const LOGO_WIDTH_MAX: u32 = 800;
const LOGO_HEIGHT_MAX: u32 = 300;
/// For how long after the close a bare number counts as a score, in milliseconds.
const NUMBER_ANSWERS_MS: u64 = 86_400_000;
/// How many of the newest events are searched for the close.
const SCAN_MAX: usize = 32;
/// How much text may follow an emailed score. It becomes the comment.
const SIGN_OFF_BYTES_MAX: usize = 200;
/// The words of sign-offs. Replicas compare comments with these lists, so they change only with a format version.
const SIGN_OFF_WORDS: &str = "a,again,all,and,best,cheers,from,ipad,iphone,kind,lot,many,much,my,regards,sent,sincerely,so,thank,\
    thanks,the,very,warm,wishes,you,yours,谢谢,谢谢你,谢谢您,多谢,感谢,此致,敬礼,祝好,发自我的iphone,发自网易邮箱大师";
const SCORE_UNITS: [&str; 8] = ["", "/5", "out of 5", "star", "stars", "分", "星", "颗星"];
/// How mail programs mark an image in a text.
const IMAGE_MARKERS: [&str; 2] = ["[image: ", "[cid:"];

impl Shard {
    /// Puts the files of an email that has just become a rating into a note. Agents review any but a signature's.
    pub(in crate::session) fn keep_rating_files(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        files: &[AttachmentId],
    ) -> Result<(), ApplyError> {
        if files.is_empty() || !self.work.has(OldFeature::AutomaticGate) {
            return Ok(());
        }
        // The files of a message count as sent, and are not found.
        let Some(attachments) = self.attachments.resolve(rows, id, Party::Visitor, files)? else { return Ok(()) };
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(()) };
        let session = guard.change();
        let needs_review = session.open.is_none() && !attachments.iter().all(is_incidental);
        let seq = session.log.head() + 1;
        self.attachments.mark_sent(rows, work, &mut self.timers, (id, seq), &attachments)?;
        let act = Act::Note { text: "The rating came with these files.".to_owned(), mentions: Vec::new() };
        let note = PrivateAct { from: Party::System, device: DEVICE.into(), n: 0, cid: "".into(), act, attachments };
        let event = session.log.append(work.clock_ms, EventBody::Private(Box::new(note)));
        work.event(session.site, id, event);
        if needs_review {
            session.return_to_agents(work, &mut self.timers);
            session.require_review(work);
        }
        Ok(())
    }
}

impl Session {
    /// Publishes a close event. On a messaging platform, the event is sent as the account's rating request, unless the
    /// leader skips it.
    pub(crate) fn publish_close(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, event: Arc<Event>) {
        let has_room = self.link.get().is_some_and(|link| link.queue.len() < crate::limits::CHANNEL_QUEUE_MAX);
        if has_room
            && work.has(OldFeature::ChannelRatings)
            && self.check_visitor(Party::Visitor, work.clock_ms).is_none()
        {
            self.publish(id, work, timers, event);
        } else {
            work.event(self.site, id, event);
        }
    }

    /// Whether the author was asked to rate the closed conversation. The buttons stay usable, so a second tap changes
    /// the score.
    pub(crate) fn awaits_rating(&self, author: Author) -> bool {
        let Some(link) = self.link.get().filter(|_| OldFeature::ChannelRatings.is_in(author.version)) else {
            return false;
        };
        let is_rated = self.rating.as_ref().is_some_and(|rating| rating.conversation == self.conversations);
        author.party == Party::Visitor && self.open.is_none() && (is_rated || link.choices == RATING_CHOICES)
    }

    /// Turns the answer to a rating request into a rating. Any other message stays as it is. Only an email may have
    /// files, and its caller must then call [`Shard::keep_rating_files`].
    pub(crate) fn with_rating(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        content: SendContent,
        is_email: bool,
    ) -> Result<SendContent, ApplyError> {
        let allows_files = is_email && OldFeature::AutomaticGate.is_in(author.version);
        let (text, rest) = match &content {
            SendContent::Message { text, attachments, .. } if attachments.is_empty() || allows_files => {
                self.split_choice(author, text)
            }
            _ => return Ok(content),
        };
        // More than a sign-off or a remark may be a new question, which an agent must see.
        if rest.len() > SIGN_OFF_BYTES_MAX || rest.contains(['?', '？']) {
            return Ok(content);
        }
        let is_asked = self.link.get().is_some_and(|link| link.choices == RATING_CHOICES);
        let tapped = (1_u8..).zip(RATING_CHOICES).find(|(_, label)| *label == text).map(|(score, _)| score);
        let typed = if OldFeature::AutomaticGate.is_in(author.version) { typed_score(text) } else { text.parse().ok() };
        let score = match (tapped, typed) {
            (Some(score), _) => score,
            (_, Some(score @ 1..=5)) if is_asked && self.has_closed_recently(rows, id, author.now_ms)? => score,
            _ => return Ok(content),
        };
        Ok(SendContent::Act(Act::Rate { conversation: self.conversations, score, comment: rest.trim().to_owned() }))
    }

    /// Shows agents an emailed comment that is more than a sign-off, because it may be a request.
    pub(in crate::session) fn review_comment(&mut self, work: &mut Work, timers: &mut TimerQueue, comment: &str) {
        if self.has_mailbox() && work.has(OldFeature::Turns) && !self.is_sign_off(comment) {
            self.return_to_agents(work, timers);
            self.require_review(work);
        }
    }

    /// Whether a text is empty, or has only greetings and the visitor's name.
    pub(in crate::session) fn is_sign_off(&self, text: &str) -> bool {
        let fact = self.about.facts.iter().find(|(name, _)| name == "name").map(|(_, value)| value.as_str());
        let mailbox = self.link.get().and_then(|link| link.to.address.split_once('@')).map(|(local, _)| local);
        let names: Vec<&str> = [fact, self.attribute("name"), mailbox].into_iter().flatten().collect();
        is_signed_by(text, &names)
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

/// Whether the first line of an email is an answer to a rating request.
pub fn starts_with_score(text: &str) -> bool {
    text.trim().lines().next().is_some_and(|line| RATING_CHOICES.contains(&line.trim()) || typed_score(line).is_some())
}

/// The score in a line such as `5`, `5/5`, `5 stars!`, `５分` or `5. ★★★★★`. Replicas read messages with it, so it changes
/// only with a format version.
fn typed_score(line: &str) -> Option<u8> {
    let mut chars = line.trim().chars();
    let digit = chars.next()?;
    let score = "12345１２３４５".chars().position(|known| known == digit)? % 5 + 1;
    let unit = chars.as_str().trim_matches([' ', '.', '!', '。', '！', '★', '☆']);
    SCORE_UNITS.iter().any(|known| known.eq_ignore_ascii_case(unit)).then_some(score as u8)
}

/// Whether each word of a text is a greeting, or part of one of these names. Lines that mark an image are skipped.
fn is_signed_by(text: &str, names: &[&str]) -> bool {
    let is_separator = |one: char| one.is_ascii_whitespace() || ",.!-_+()，。！（）".contains(one);
    let is_greeting = |word: &str| SIGN_OFF_WORDS.split(',').any(|known| known.eq_ignore_ascii_case(word));
    let is_name = |word: &str| {
        // Chinese names have no spaces, and addresses often end with a number.
        names.iter().copied().flat_map(|name| name.split(is_separator)).any(|part| {
            let letters = part.trim_end_matches(|one: char| one.is_ascii_digit());
            part.eq_ignore_ascii_case(word)
                || letters.eq_ignore_ascii_case(word)
                || !word.is_ascii() && part.contains(word)
        })
    };
    let is_image = |line: &str| line.ends_with(']') && IMAGE_MARKERS.into_iter().any(|start| line.starts_with(start));
    let lines = text.lines().filter(|line| !is_image(line.trim_ascii()));
    lines.flat_map(|line| line.split(is_separator)).all(|word| word.is_empty() || is_greeting(word) || is_name(word))
}

/// Whether a mail program or intake added the file, and not the sender.
fn is_incidental(file: &Attachment) -> bool {
    file.name == ORIGINAL_EMAIL_NAME
        || file.is_image() && file.width <= LOGO_WIDTH_MAX && file.height <= LOGO_HEIGHT_MAX
}

#[cfg(test)]
mod tests {
    use super::{is_signed_by, typed_score};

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
        let is_sign_off = |text: &str| is_signed_by(text, &["Mia Wong（王芳）", "noa87"]);
        for text in [
            "",
            "Thanks, Noa",
            "Best regards, Mia",
            "Best regards,\nMia Wong\n[cid:logo.png@01]",
            "Sent from my iPhone",
            "谢谢！\n王芳",
        ] {
            assert!(is_sign_off(text), "{text}");
        }
        for text in [
            "Thanks, but refund me",
            "Thanks\nRefund me",
            "Refund",
            "谢谢，请退款",
            "谢谢\n马上退",
            "Thanks\nBroken",
            "Thanks WHERE IS IT",
            "Thanks\nPlease Cancel",
        ] {
            assert!(!is_sign_off(text), "{text}");
        }
    }
}
