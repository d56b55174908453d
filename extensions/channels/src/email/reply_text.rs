//! Separates what a visitor wrote from the email that they quote. The quotation is recognised by our own address and
//! text, in any language.
//! Invariant: only our own text is removed silently. Every other line is returned as the visitor's text, as left out or
//! as trimmed.

use super::own_links::{
    after_credential, has_ignored_text, is_own_link, is_wrapped_link_tail, normalized, without_own_links,
};
use std::ops::Range;

/// Lines of a reply that are examined.
pub const LINES_MAX: usize = 5_000;
/// Lines without a `>` marker must match this many bytes to count as the beginning of one of our paragraphs. A shorter
/// match could be an answer.
const MATCH_BYTES_MIN: usize = 12;
/// Lines of a quoted header, such as `From:`, `Sent:`, `To:` and `Subject:`.
const HEADER_LINES_MAX: usize = 8;
/// Length of the name of such a line, in characters.
const HEADER_NAME_CHARS_MAX: usize = 20;
/// The names of each field of a quoted header, in lower case and without spaces. Lines with other names are kept.
const HEADER_NAMES: [&str; 6] = [
    "from von de da van od från fra от 发件人 寄件者 寄件人 差出人 보낸사람 من",
    "sent date gesendet datum envoyé envoyéle enviado enviadoel enviadaem fecha data inviato verzonden wysłano skickat \
     sendt отправлено дата 发送时间 发件时间 发送日期 时间 日期 寄件日期 送信日時 日付 보낸날짜 날짜 التاريخ",
    "to an à pour para a aan do till til кому 收件人 收件者 宛先 받는사람 إلى",
    "subject betreff objet sujet asunto assunto oggetto onderwerp temat ämne emne тема 主题 主旨 件名 제목 الموضوع",
    "cc kopie копия 抄送 抄送人 抄送至 副本 참조",
    "reply-to antwortan répondreà respondera 回复",
];
/// Positions in `HEADER_NAMES`.
const FROM: usize = 0;
const TO: usize = 2;
const SUBJECT: usize = 3;
/// Words that begin a sentence like `On 3 May, Shop wrote:`.
const ATTRIBUTION_OPENERS: [&str; 9] = ["On ", "At ", "Am ", "Le ", "El ", "Em ", "Op ", "Il giorno ", "在 "];
/// How many of our lines above an inline answer are kept as its question.
const QUESTION_LINES_MAX: usize = 4;
/// Maximum number of lines in a signature. A longer text below `-- ` is kept.
const SIGNATURE_LINES_MAX: usize = 6;
/// The line above a signature. Source: RFC 3676, section 4.3.
const SIGNATURE_DELIMITER: &str = "-- ";
/// How a postscript begins, in lower case.
const POSTSCRIPT_OPENERS: [&str; 7] = ["p.s", "ps:", "ps.", "ps ", "ps：", "附言", "另外"];
/// Titles that QQ Mail puts above a quotation, without dashes.
const QUOTE_TITLES: [&str; 3] = ["原始邮件", "原始郵件", "Original"];
/// Lines that phones add below every text.
const MOBILE_SIGNATURES: [&str; 7] = [
    "Sent from my iPhone",
    "Sent from my iPad",
    "Get Outlook for iOS",
    "Get Outlook for Android",
    "Von meinem iPhone gesendet",
    "发自我的iPhone",
    "從我的iPhone傳送",
];

/// What our emails to a visitor contain.
#[derive(Debug, Clone, Default)]
pub struct SentText {
    /// The address in `From`, in lower case.
    pub address: String,
    /// The sender's name.
    pub name: String,
    /// The session's id, which is part of every link.
    pub session: String,
    /// The fixed sentences, and each message with its heading.
    pub paragraphs: Vec<String>,
    /// The subjects that our emails can have.
    pub subjects: Vec<String>,
}

/// The text of a reply without our email.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ReplyText {
    pub text: String,
    /// Quoted lines that we did not write, and lines that may not belong to an attribution.
    pub left_out: String,
    /// Lines that the mail client probably added or changed, without our links. The visitor may have typed in them.
    /// The signature comes last, with its delimiter.
    pub trimmed: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Blank,
    /// A line of our email.
    Sent,
    /// A line of our email that stays in the text, because the visitor has answered below it.
    Question,
    /// Added by the mail client above our email.
    Attribution,
    Visitor,
    Signature,
    LeftOut,
}

struct Line<'a> {
    raw: &'a str,
    /// The line without `>` markers and surrounding spaces.
    text: &'a str,
    has_quote_marker: bool,
    starts_attribution: bool,
    is_link_tail: bool,
    kind: Kind,
}

pub fn extract_reply_text(text: &str, sent: &SentText) -> ReplyText {
    let mut lines: Vec<Line<'_>> = text.lines().take(LINES_MAX).map(Line::new).collect();
    mark_sent(&mut lines, sent);
    let (mut at, mut ambiguous) = (0, Vec::new());
    while at < lines.len() {
        let found = attribution(&lines, at, sent).unwrap_or(at..at);
        at = found.end.max(at + 1);
        ambiguous.extend(ambiguous_fields(&lines, found.clone(), sent));
        ambiguous.extend(found.clone().filter(|at| has_text_before_attribution(&lines[*at], sent)));
        for (number, line) in lines[found].iter_mut().filter(|line| line.kind == Kind::Visitor).enumerate() {
            (line.kind, line.starts_attribution) = (Kind::Attribution, number == 0);
        }
    }
    keep_above_quotation(&mut lines, sent);
    let doubtful = doubtful_attributions(&lines);
    mark_left_out(&mut lines, sent);
    doubtful.into_iter().for_each(|at| lines[at].kind = Kind::LeftOut);
    for at in ambiguous {
        lines[at].kind = if lines[at].has_quote_marker { Kind::LeftOut } else { Kind::Visitor };
    }
    mark_questions(&mut lines, &sent.session);
    let (text, left_out) = (join_lines(&lines, Kind::Visitor), join_lines(&lines, Kind::LeftOut));
    let (text, left_out) = if text.is_empty() { (left_out, text) } else { (text, left_out) };
    ReplyText { text, left_out, trimmed: trimmed_lines(&lines, &sent.session) }
}

impl<'a> Line<'a> {
    fn new(raw: &'a str) -> Line<'a> {
        let text = raw.trim_start_matches(|c: char| c == '>' || c == '\u{feff}' || c.is_whitespace());
        let has_quote_marker = raw[..raw.len() - text.len()].contains('>');
        Line {
            raw,
            text: text.trim_end(),
            has_quote_marker,
            starts_attribution: false,
            is_link_tail: false,
            kind: if text.is_empty() { Kind::Blank } else { Kind::Visitor },
        }
    }

    /// Whether the line looks like `Name: value`, or like a row of NetEase's header table.
    fn is_header(&self) -> bool {
        let name = self.text.split_once([':', '：']).map(|(name, _)| name);
        let is_name = |name: &str| name.chars().count() <= HEADER_NAME_CHARS_MAX && !name.contains(char::is_numeric);
        self.kind == Kind::Visitor && (name.is_some_and(is_name) || self.text.starts_with('|'))
    }

    /// Whether the line looks like `-----Original Message-----`.
    fn is_separator(&self) -> bool {
        ["---", "___"].iter().any(|rule| self.text.starts_with(rule) && self.text.ends_with(rule))
            || QUOTE_TITLES.contains(&self.text)
    }
}

/// Marks the lines of our email. A line without a `>` marker counts only if it begins or continues one of our
/// paragraphs, so an answer that repeats a word of the question is kept.
fn mark_sent(lines: &mut [Line<'_>], sent: &SentText) {
    let paragraphs: Vec<String> = sent.paragraphs.iter().map(|text| normalized(text, &sent.session)).collect();
    let all = paragraphs.join("\n");
    let first_lines = sent.paragraphs.iter().filter_map(|text| text.lines().next());
    let first_lines: Vec<String> = first_lines.map(|text| normalized(text, &sent.session)).collect();
    // What is left of each paragraph that the lines so far could belong to.
    let mut expected: Vec<&str> = Vec::new();
    // If the previous line had one of our links: whether that line had a `>` marker.
    let mut after_link = None;
    let texts: Vec<String> = lines.iter().map(|line| normalized(line.text, &sent.session)).collect();
    for (at, line) in lines.iter_mut().enumerate() {
        let is_wrapped_link = after_link == Some(line.has_quote_marker) && is_wrapped_link_tail(line.text);
        line.is_link_tail = is_wrapped_link;
        let has_link = is_wrapped_link || is_own_link(line.text, &sent.session);
        after_link = has_link.then_some(line.has_quote_marker);
        let text = &texts[at];
        if is_wrapped_link || text.is_empty() {
            line.kind = if has_link { Kind::Sent } else { line.kind };
            continue;
        }
        let (opening, is_first_line) = (opening(&texts[at..]), line.has_quote_marker && first_lines.contains(text));
        let can_begin =
            |paragraph: &&str| is_first_line || opening.as_deref().is_some_and(|it| paragraph.starts_with(it));
        let begun = paragraphs.iter().map(String::as_str).filter(can_begin);
        let mut rests: Vec<&str> =
            expected.iter().copied().chain(begun).filter_map(|rest| rest.strip_prefix(text.as_str())).collect();
        rests.truncate(paragraphs.len());
        if !rests.is_empty() {
            (line.kind, expected) = (Kind::Sent, rests);
        } else if line.has_quote_marker && text.len() >= MATCH_BYTES_MIN && all.contains(text.as_str()) {
            line.kind = Kind::Sent;
        }
    }
}

/// Joins the first lines until they are long enough to match, because most replies begin with a short greeting.
fn opening(texts: &[String]) -> Option<String> {
    let mut joined = String::new();
    for text in texts {
        joined.push_str(text);
        if joined.len() >= MATCH_BYTES_MIN {
            return Some(joined);
        }
    }
    None
}

/// Keeps the lines above our email that only resemble it. A second forwarded receipt repeats lines of the first, which
/// our emails may contain.
fn keep_above_quotation(lines: &mut [Line<'_>], sent: &SentText) {
    let has_link = || lines.iter().any(|line| is_own_link(line.text, &sent.session));
    let attribution = lines.iter().position(|line| line.kind == Kind::Attribution);
    let start = attribution.unwrap_or_else(|| if has_link() { 0 } else { lines.len() });
    lines[..start].iter_mut().filter(|line| line.kind == Kind::Sent).for_each(|line| line.kind = Kind::Visitor);
}

/// The lines that introduce our email, if the line at `at` names us as its sender: a header, or a sentence like
/// `On Monday, Shop <...> wrote:`.
fn attribution(lines: &[Line<'_>], at: usize, sent: &SentText) -> Option<Range<usize>> {
    let line = &lines[at];
    let names_us =
        |line: &Line<'_>| has_our_address(line, sent) || !sent.name.is_empty() && line.text.contains(&sent.name);
    let headers_below = lines[at..].iter().take(HEADER_LINES_MAX).take_while(|line| line.is_header()).count();
    // Foxmail and Thunderbird quote only the sender's name, and a mailbox passes no name.
    let lacks_address = || is_header_without_address(&lines[at..at + headers_below]) || is_dated_sentence(line.text);
    let may_be_ours = || sent.name.is_empty() && lacks_address();
    if line.kind != Kind::Visitor || !(names_us(line) || may_be_ours()) {
        return None;
    }
    let has_address = has_our_address(line, sent);
    let next = |end: usize| lines[end..].iter().find(|line| line.kind != Kind::Blank);
    let (mut start, end) = if headers_below > 1 {
        let above = || lines[..at].iter().rev().take(HEADER_LINES_MAX).take_while(|line| line.is_header());
        // Somebody else's address comes first, so we are only a recipient.
        if above().any(|line| line.text.contains('@')) {
            return None;
        }
        let top = at - above().count();
        let is_one_block = line.has_quote_marker || top > 0 && lines[top - 1].is_separator();
        let end = at + headers_below;
        // QQ Mail puts a blank line before the subject.
        let is_subject = |line: &Line<'_>| line.is_header() && header_field(line.text) == Some(SUBJECT);
        let has_late_subject = !lines[at..end].iter().any(is_subject)
            && matches!(&lines[end..], [blank, next, ..] if blank.kind == Kind::Blank && is_subject(next));
        (if is_one_block { top } else { at }, if has_late_subject { end + 2 } else { end })
    } else {
        let is_end = |line: &Line<'_>| line.text.ends_with([':', '：']) || line.is_separator();
        let last = (at..lines.len().min(at + 2)).find(|at| lines[*at].kind == Kind::Visitor && is_end(&lines[*at]))?;
        // The next line is the attribution, so this one is the visitor's last sentence.
        if last > at && names_us(&lines[last]) {
            return None;
        }
        let is_wrapped = at > 0
            && lines[at - 1].kind == Kind::Visitor
            && (lines[at - 1].text.ends_with(['<', '(']) || line.text.starts_with(['<', '(']));
        let start = at - usize::from(is_wrapped);
        let has_date = lines[start..=last].iter().any(|line| line.text.contains(char::is_numeric));
        let has_mailbox = has_address && lines[start..=last].iter().any(|line| line.text.contains('<'));
        let is_above_quotation = next(last + 1).is_some_and(|line| line.has_quote_marker || line.kind == Kind::Sent);
        if !(has_mailbox || has_date && is_above_quotation) {
            return None;
        }
        (start, last + 1)
    };
    // The name alone is common in the visitor's own sentences, and in other emails of the same shop.
    if !has_address && next(end)?.kind != Kind::Sent {
        return None;
    }
    if let Some(above) = lines[..start].iter().rposition(|line| line.kind != Kind::Blank)
        && lines[above].is_separator()
    {
        start = above;
    }
    Some(start..end)
}

/// Whether the lines are exactly `From`, `Date`, `To`, an optional `Cc` and `Subject`, and the sender has no address.
fn is_header_without_address(header: &[Line<'_>]) -> bool {
    let fields: Option<Vec<usize>> = header.iter().map(|line| header_field(line.text)).collect();
    matches!(fields.as_deref(), Some([0, 1, 2, 3] | [0, 1, 2, 4, 3])) && !header[0].text.contains('@')
}

/// Whether the line looks like `On 3 May at 10:18, Shop wrote:`, and has no address.
fn is_dated_sentence(text: &str) -> bool {
    let is_time = |chars: &[u8]| matches!(chars, [b'0'..=b'9', b':', b'0'..=b'9']);
    ATTRIBUTION_OPENERS.iter().any(|opener| text.starts_with(opener))
        && text.ends_with([':', '：'])
        && text.as_bytes().windows(3).any(is_time)
        && !text.contains('@')
}

/// The position of a line's field in `HEADER_NAMES`.
fn header_field(text: &str) -> Option<usize> {
    let name = text.split([':', '：', '|']).find(|piece| piece.contains(char::is_alphanumeric))?;
    let name = name.to_lowercase().replace(|c: char| c == '*' || c.is_whitespace(), "");
    HEADER_NAMES.iter().position(|names| names.split(' ').any(|known| known == name))
}

/// The positions of the lines in a quoted header that the visitor may have typed: those outside its usual bounds, those
/// whose field is unknown or repeated, and its last lines if they may not describe our email.
fn ambiguous_fields(lines: &[Line<'_>], attribution: Range<usize>, sent: &SentText) -> Vec<usize> {
    let has_separator = lines[attribution.clone()].first().is_some_and(Line::is_separator);
    let fields: Vec<usize> = attribution.filter(|at| lines[*at].is_header()).collect();
    if fields.len() < 2 {
        return Vec::new();
    }
    let senders: Vec<usize> = fields.iter().copied().filter(|at| header_field(lines[*at].text) == Some(FROM)).collect();
    let ours = senders.iter().rfind(|at| has_our_address(&lines[**at], sent));
    let sender = ours.or(senders.first()).copied().unwrap_or(fields[0]);
    let (mut known, mut ambiguous) = (Vec::<(usize, usize)>::new(), Vec::new());
    for at in fields.into_iter().filter(|at| !is_empty_field(lines[*at].text)) {
        let is_seen = |field: usize| known.iter().any(|(_, seen)| *seen == field);
        // Most clients begin with the sender, and end with the recipient and the subject.
        let is_outside = if at < sender { !has_separator } else { at > sender && is_seen(TO) && is_seen(SUBJECT) };
        let is_inside = !is_outside && lines[at].has_quote_marker == lines[sender].has_quote_marker;
        match header_field(lines[at].text).filter(|_| is_inside) {
            Some(field) => known.push((at, field)),
            None => ambiguous.push(at),
        }
    }
    let last_fitting = known.iter().rposition(|(at, field)| fits_our_email(*field, lines[*at].text, sent));
    for (number, &(at, field)) in known.iter().enumerate() {
        // Nothing shows which of two lines the client wrote.
        let count = if field == FROM { senders.len() } else { known.iter().filter(|other| other.1 == field).count() };
        if count > 1 || last_fitting.is_none_or(|last| number > last) {
            ambiguous.push(at);
        }
    }
    ambiguous
}

/// Whether the line is a rule of a header table, or a known field without a value.
fn is_empty_field(text: &str) -> bool {
    let is_filled = |piece: &&str| piece.contains(|c: char| c != '*' && !c.is_whitespace());
    !text.contains(char::is_alphanumeric)
        || header_field(text).is_some() && text.split([':', '：', '|']).filter(is_filled).count() == 1
}

/// Whether the visitor typed on the line of the attribution, as in `Cancel it. On 3 May, Shop wrote:`.
fn has_text_before_attribution(line: &Line<'_>, sent: &SentText) -> bool {
    let head = line.text.rsplit_once('<').map_or(line.text, |(head, _)| head).replace(&sent.name, "");
    let mut starts = ATTRIBUTION_OPENERS.iter().flat_map(|opener| head.match_indices(*opener));
    let has_late_opener =
        starts.any(|(at, _)| head[..at].contains(char::is_alphanumeric) && head[at..].contains(char::is_numeric));
    let before_date = head.split(char::is_numeric).next().unwrap_or_default();
    !(line.is_header() && header_field(line.text).is_some()) && (has_late_opener || has_sentence_end(before_date))
}

/// Whether a sentence ends inside the text, in any language. The period of an abbreviated weekday or month is followed
/// by a comma, a lowercase letter or the day.
fn has_sentence_end(text: &str) -> bool {
    text.contains(['!', '?', '。', '！', '？'])
        || text.split(". ").skip(1).any(|rest| rest.starts_with(char::is_uppercase))
}

fn has_our_address(line: &Line<'_>, sent: &SentText) -> bool {
    !sent.address.is_empty() && line.text.to_ascii_lowercase().contains(&sent.address)
}

/// Whether the line of a quoted header has a value that our emails have. `field` is a position in `HEADER_NAMES`.
fn fits_our_email(field: usize, text: &str, sent: &SentText) -> bool {
    match HEADER_NAMES[field].split(' ').next() {
        Some("to") => text.contains('@'),
        // A mailbox lists no subjects, because its emails can have any.
        Some("subject") => {
            sent.subjects.is_empty() || sent.subjects.iter().any(|subject| text.contains(subject.as_str()))
        }
        Some("cc") => false,
        Some("reply-to") => sent.address.find('@').is_some_and(|at| text.contains(&sent.address[at..])),
        _ => true,
    }
}

/// The positions of attribution lines that no quotation follows. The visitor may have written them, as in a form with
/// our address in one of its fields.
fn doubtful_attributions(lines: &[Line<'_>]) -> Vec<usize> {
    let (mut doubtful, mut is_above_quotation, mut is_above_marker) = (Vec::new(), false, false);
    for (at, line) in lines.iter().enumerate().rev().filter(|(_, line)| line.kind != Kind::Blank) {
        if line.kind != Kind::Attribution {
            is_above_quotation |= line.kind == Kind::Sent;
            is_above_marker = line.has_quote_marker;
            continue;
        }
        if !(is_above_quotation || is_above_marker || line.has_quote_marker) {
            doubtful.push(at);
        }
        // A quotation has one attribution, so it proves nothing about those further up.
        if line.starts_attribution {
            (is_above_quotation, is_above_marker) = (false, false);
        }
    }
    doubtful
}

/// Marks the signature, and lines inside the quotation of our email that we did not write.
fn mark_left_out(lines: &mut [Line<'_>], sent: &SentText) {
    let is_own = |line: &Line<'_>| line.kind == Kind::Visitor;
    if let Some(quote) = lines.iter().position(|line| line.kind == Kind::Attribution) {
        let (above, below) = lines.split_at_mut(quote);
        // Without `>` markers or a known line, nothing shows where the quotation ends.
        let is_opaque =
            above.iter().any(is_own) && !below.iter().any(|line| line.kind == Kind::Sent || line.has_quote_marker);
        let inside = below.iter_mut().filter(|line| is_own(line) && (line.has_quote_marker || is_opaque));
        inside.for_each(|line| line.kind = Kind::LeftOut);
    }
    mark_signature(lines);
    if let Some(last) = lines.iter_mut().rfind(|line| is_own(line))
        && MOBILE_SIGNATURES
            .iter()
            .any(|advert| normalized(advert, &sent.session) == normalized(last.text, &sent.session))
    {
        last.kind = Kind::Attribution;
    }
}

/// A signature ends at a postscript. An email with nothing above its signature keeps it as its text.
fn mark_signature(lines: &mut [Line<'_>]) {
    let is_own = |line: &Line<'_>| line.kind == Kind::Visitor;
    let Some(start) = lines.iter().rposition(|line| line.raw == SIGNATURE_DELIMITER && is_own(line)) else { return };
    let is_postscript =
        |line: &Line<'_>| POSTSCRIPT_OPENERS.iter().any(|opener| line.text.to_lowercase().starts_with(opener));
    let is_inside = |line: &&Line<'_>| matches!(line.kind, Kind::Visitor | Kind::Blank) && !is_postscript(line);
    let end = start + lines[start..].iter().take_while(is_inside).count();
    let filled = lines[start..end].iter().filter(|line| is_own(line)).count();
    if filled <= SIGNATURE_LINES_MAX + 1 && lines[..start].iter().chain(&lines[end..]).any(is_own) {
        lines[start..end].iter_mut().filter(|line| is_own(line)).for_each(|line| line.kind = Kind::Signature);
    }
}

/// Keeps the paragraphs of our email below which the visitor has typed. A single answer may be a rating or a choice,
/// which must stand alone, so its question is only listed as trimmed.
fn mark_questions(lines: &mut [Line<'_>], session: &str) {
    let is_question =
        |line: &&Line<'_>| line.kind == Kind::Sent && !line.is_link_tail && !is_own_link(line.text, session);
    let mut questions: Vec<Range<usize>> = Vec::new();
    // The position after the last line that is not blank.
    let mut end = 0;
    for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.kind != Kind::Blank) {
        let count = lines[..end].iter().rev().take(QUESTION_LINES_MAX).take_while(is_question).count();
        if line.kind == Kind::Visitor && count > 0 {
            questions.push(end - count..end);
        }
        end = at + 1;
    }
    let kind = if questions.len() > 1 { Kind::Question } else { Kind::Attribution };
    for at in questions.into_iter().flatten() {
        lines[at].kind = kind;
    }
}

/// The removed lines that are not provably our own text.
fn trimmed_lines(lines: &[Line<'_>], session: &str) -> String {
    let (mut trimmed, mut link) = (Vec::new(), String::new());
    for line in lines {
        let is_doubtful = if line.is_link_tail {
            // A complete link does not continue on the next line.
            let is_complete = after_credential(&link).is_some();
            if !is_complete {
                link.push_str(line.text);
            }
            is_complete
        } else {
            link = line.text.rsplit([' ', '<']).find(|word| is_own_link(word, session)).unwrap_or_default().to_owned();
            has_ignored_text(line.text, session)
        };
        if line.kind == Kind::Attribution || line.kind == Kind::Sent && is_doubtful {
            trimmed.push(without_own_links(line.text, session));
        }
    }
    for line in lines.iter().filter(|line| line.kind == Kind::Signature) {
        let is_delimiter = line.raw == SIGNATURE_DELIMITER;
        trimmed.push(if is_delimiter { line.raw.to_owned() } else { without_own_links(line.text, session) });
    }
    trimmed.join("\n")
}

fn join_lines(lines: &[Line<'_>], kind: Kind) -> String {
    let kept = lines.iter().filter_map(|line| match line.kind {
        Kind::Question if kind == Kind::Visitor => Some(format!("> {}", line.text)),
        Kind::Blank => Some(String::new()),
        own => (own == kind).then(|| line.raw.trim_end().to_owned()),
    });
    let mut kept: Vec<String> = kept.collect();
    kept.dedup_by(|next, line| next.is_empty() && line.is_empty());
    kept.join("\n").trim().to_owned()
}

/// Joins the lines that a client wrapped only to keep them short. Source: RFC 3676.
pub fn decode_format_flowed(text: &str, deletes_space: bool) -> String {
    let (mut out, mut continues) = (String::with_capacity(text.len()), true);
    for line in text.lines() {
        // Clients put a space before lines that would look like a quotation.
        let line = line.strip_prefix(' ').unwrap_or(line);
        let is_text = !line.starts_with('>') && line != "-- ";
        if !(continues && is_text) {
            out.push('\n');
        }
        continues = is_text && line.ends_with(' ');
        out.push_str(if continues && deletes_space { &line[..line.len() - 1] } else { line });
    }
    out
}

/// Whether the visitor added words to our subject, or replaced it. Mail clients and servers add only prefixes such as
/// `Re:` and `[EXTERNAL]`.
pub fn is_subject_changed(subject: &str, sent: &SentText) -> bool {
    let rest = sent.subjects.iter().fold(subject.to_owned(), |rest, ours| rest.replace(ours, ""));
    let is_prefix = |piece: &str| piece.ends_with([':', '：', ']', '】']) && piece.split_whitespace().count() <= 2;
    rest.split_inclusive([':', '：', ']', '】']).any(|piece| !is_prefix(piece) && piece.contains(char::is_alphanumeric))
}

#[cfg(test)]
#[path = "reply_text_tests.rs"]
mod tests;
