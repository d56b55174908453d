//! Finds the entries that answer a question: alone, with the lines before it, or clause by clause.

use crate::flow_remark::is_negated;
use crate::pipeline::{Services, Turn};
use knowledge::Entry;
use knowledge::detect::{self, Pattern};
use matcher::Ranking;

/// The maximum number of entries in one answer, of clauses that are ranked, and of earlier lines that are added.
const PARTS_MAX: usize = 3;
/// Several entries are sent together only up to this size. Unit: bytes.
const COMBINED_BYTES_MAX: usize = 8 << 10;
/// How often in a row an entry is sent for follow-up questions about it.
const SENT_MAX: usize = 3;
/// The number of clauses in which entities are searched separately. The matcher reads only the start of a long text.
const STRIPPED_CLAUSES_MAX: usize = 50;
/// An email with more requests goes to agents without being ranked clause by clause.
const REQUESTS_MAX: usize = 6;
const WRAPPED_CHARS_MIN: usize = 60;
const SENTENCE_ENDS: [char; 6] = ['.', '?', '!', '。', '？', '！'];
/// A clause with one of these words is a request, however short it is.
const ACTION_WORDS: &str =
    "cancel refund return exchange replace change update delete remove stop resend 取消 退 换 修改 删除 注销 补发";
const PRONOUNS: [&str; 8] = ["it", "its", "this", "that", "they", "them", "它", "这"];

pub(crate) struct Found {
    pub entries: Vec<String>,
    pub confidence: f32,
    /// The question refers to the last answer, so the same entry may answer it.
    pub is_follow_up: bool,
}

impl<S: Services> Turn<'_, S> {
    /// `ranking` is that of `text` alone.
    pub(crate) async fn search(&self, text: &str, ranking: &Ranking) -> Option<Found> {
        let clauses = question_clauses(text);
        let mut parts: Vec<Found> = Vec::new();
        if ranking.confidence < 1.0 && clauses.len() > 1 {
            for clause in &clauses {
                parts.extend(self.matching(clause).await);
            }
        }
        if let Some(found) = self.combine(&parts).or_else(|| self.confident(text, ranking)) {
            return Some(found);
        }
        if let Some(rest) = strip_entity_clauses(text, self.bot.patterns)
            && let Some(found) = self.matching(&rest).await
        {
            return Some(found);
        }
        // An LLM reads the whole conversation, and answers all parts of a question.
        if self.bot.has_llm {
            return None;
        }
        if let Some(joined) = self.with_unanswered(text)
            && let Some(found) = self.matching(&joined).await
        {
            return Some(found);
        }
        if let Some(joined) = self.with_last_entry(text)
            && let Some(found) = self.matching(&joined).await
        {
            return Some(Found { is_follow_up: true, ..found });
        }
        parts.into_iter().next()
    }

    /// The entry that answers this text, if the matcher is sure.
    pub(crate) async fn matching(&self, text: &str) -> Option<Found> {
        let ranking = self.services.rank(text).await;
        self.confident(text, &ranking)
    }

    /// Whether the entries leave nothing in an email unseen. Its sender does not repeat a request that was skipped.
    pub(crate) async fn covers_email(&self, found: &Found, text: &str) -> bool {
        let hands_off = found.entries.iter().filter_map(|name| self.entry(name)).any(has_handoff);
        let mut requests = clauses(&unwrapped(text));
        // Later emails only repeat the subject.
        let is_new = |subject: &&str| self.dialog.last_turn.is_none() && !text.contains(subject);
        requests.extend(self.services.email_subject().filter(is_new).map(clauses).unwrap_or_default());
        requests.retain(|clause| may_be_request(clause.trim()) && self.listed_class(clause).is_none());
        if requests.len() <= 1 || hands_off {
            return true;
        }
        if requests.len() > REQUESTS_MAX {
            return false;
        }
        for request in &requests {
            if !self.matching(request.trim()).await.is_some_and(|own| found.entries.contains(&own.entries[0])) {
                return false;
            }
        }
        true
    }

    pub(crate) fn entry(&self, name: &str) -> Option<&Entry> {
        self.bot.base.answer(name, Some(self.bot.bot))
    }

    fn confident(&self, text: &str, ranking: &Ranking) -> Option<Found> {
        let best = ranking.answer(self.bot.threshold).filter(|_| self.bot.steps.knowledge)?;
        // The model may be older than the knowledge base, or come from a file.
        self.entry(&best.name).filter(|entry| !is_negated(text, entry))?;
        Some(Found { entries: vec![best.name.clone()], confidence: ranking.confidence, is_follow_up: false })
    }

    /// Joins the matches of several clauses, unless an entry's actions would apply to the other answers too.
    fn combine(&self, parts: &[Found]) -> Option<Found> {
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for name in parts.iter().flat_map(|part| &part.entries) {
            let entry = self.entry(name).filter(|entry| !ends_conversation(entry) && !entry.is_flow())?;
            if !entries.contains(name) {
                entries.push(name.clone());
                bytes += entry.answer.len();
            }
        }
        let confidence = parts.iter().map(|part| part.confidence).fold(1.0, f32::min);
        (entries.len() > 1 && bytes <= COMBINED_BYTES_MAX).then_some(Found { entries, confidence, is_follow_up: false })
    }

    fn with_unanswered(&self, text: &str) -> Option<String> {
        let lines = &self.dialog.unanswered;
        let earlier = crate::pipeline::join_messages(&lines[lines.len().saturating_sub(PARTS_MAX)..]);
        (!earlier.is_empty()).then(|| format!("{earlier}\n{text}"))
    }

    /// Adds the last entry's name to a question such as "how much is it?".
    fn with_last_entry(&self, text: &str) -> Option<String> {
        let last = self.dialog.last_answer.as_ref().filter(|last| last.count < SENT_MAX)?;
        let name = last.entries.last().filter(|_| self.flow_entry(&last.entries).is_none())?;
        let refers_back = detect::words(text).iter().any(|word| PRONOUNS.contains(&word.as_str()));
        (refers_back && detect::is_question(text)).then(|| format!("{name} {text}"))
    }
}

fn ends_conversation(entry: &Entry) -> bool {
    entry.actions.iter().any(|action| matches!(action, knowledge::Action::Close(_) | knowledge::Action::Handoff(_)))
}

fn has_handoff(entry: &Entry) -> bool {
    entry.actions.iter().any(|action| matches!(action, knowledge::Action::Handoff(_)))
}

/// Joins the lines that a mail program has wrapped. The sender has ended a shorter line on purpose.
fn unwrapped(text: &str) -> String {
    text.lines().flat_map(|line| [line, if line.chars().count() < WRAPPED_CHARS_MIN { "\n" } else { " " }]).collect()
}

/// A salutation or a signature is short, and has no final punctuation.
fn may_be_request(clause: &str) -> bool {
    let words_min = if clause.ends_with(SENTENCE_ENDS) { 2 } else { 4 };
    let words = detect::words(clause);
    let has_action =
        ACTION_WORDS.split(' ').map(detect::words).any(|action| words.windows(action.len()).any(|part| part == action));
    words.len() >= words_min || has_action || !words.is_empty() && detect::is_question(clause)
}

fn clauses(text: &str) -> Vec<String> {
    // A period or comma without a space can be part of an address or an amount.
    let text = text.replace(". ", ".\n").replace(", ", ",\n");
    text.split_inclusive(['\n', '?', '!', ';', '。', '？', '！', '，', '；']).map(str::to_owned).collect()
}

/// The clauses that are questions. "And" separates two clauses only if a question follows it.
fn question_clauses(text: &str) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for clause in clauses(text) {
        for (at, part) in clause.split(" and ").enumerate() {
            let begins_question = at == 0 || part.split_whitespace().next().is_some_and(detect::is_question);
            match all.last_mut().filter(|_| !begins_question) {
                Some(last) => *last = format!("{last} and {part}"),
                None => all.push(part.to_owned()),
            }
        }
    }
    all.into_iter().filter(|clause| detect::is_question(clause)).take(PARTS_MAX).collect()
}

/// The text without its clauses that contain an entity, such as "my order number is 10241855", because they weaken a
/// match.
/// `None` if no clause or every clause would be removed.
fn strip_entity_clauses(text: &str, patterns: &[Pattern]) -> Option<String> {
    let first = clauses(text).into_iter().take(STRIPPED_CLAUSES_MAX);
    let rest: String = first.filter(|clause| detect::entities(clause, patterns).is_empty()).collect();
    (!rest.trim().is_empty() && rest.len() < text.len()).then_some(rest)
}
