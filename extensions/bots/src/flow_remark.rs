//! Recognizes the lines in a guided flow that are neither a value nor a question, such as "one sec" or "no thanks".
//! Invariant: a line is a remark only if all its words are listed, so "the wait was too long" stays a value.

use knowledge::{Entry, detect};
use std::sync::LazyLock;

/// If a line has several, the last in this list wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Remark {
    /// The visitor needs time to find the value.
    Wait,
    /// The visitor does not want to give the value.
    Refusal,
    /// The visitor does not have the value.
    Unknown,
    /// The visitor wants to leave the flow.
    Cancel,
}

const PHRASES: [(Option<Remark>, &str); 5] = [
    (
        Some(Remark::Wait),
        "wait|hold on|hang on|sec|secs|second|seconds|moment|minute|minutes|min|mins|let me|lemme|I'll check|I'll look|\
        I'll find|I need to|I have to|checking|looking|brb|be right back|bear with me|稍等|等|稍后|马上|我找|我查|我看|\
        正在找|正在查|在找",
    ),
    (
        Some(Remark::Refusal),
        "no|nope|nah|not now|later|rather not|prefer not|skip|don't want|do not want|don't call|不用|不要|不需要|不了|不想|不方便|\
        不必|跳过",
    ),
    (
        Some(Remark::Unknown),
        "don't know|do not know|dunno|idk|no idea|not sure|don't have|do not have|can't find|cannot find|can not find|\
        couldn't find|don't remember|can't remember|forgot|lost|不知道|不清楚|不记得|找不到|没找到|没有|忘|丢",
    ),
    (
        Some(Remark::Cancel),
        "cancel|stop|quit|exit|never mind|nevermind|nvm|changed my mind|forget it|取消|算了|退出|不取消",
    ),
    (
        None,
        "I|I'm|I'd|I've|am|me|my|a|an|one|two|few|the|it|that|this|to|for|up|just|give|please|pls|ok|okay|sure|sorry|oh|um|\
        hmm|well|actually|thanks|thank you|say|share|tell|you|check|look|see|find|get|grab|number|order|email|phone|\
        right now|我|请|您|你|先|再|一下|一会|一会儿|下|找|查|看|给|说|提供|留|记|了|吧|啊|哈|哦|呀|嗯|好|好的|的|谢谢|抱歉|\
        不好意思|分钟|一|两|几|订单号|单号|号码|电话|邮箱",
    ),
];

/// Longer lines are never remarks.
const WORDS_MAX: usize = 20;

impl Remark {
    pub(crate) fn of(line: &str) -> Option<Remark> {
        static LISTED: LazyLock<Vec<(Vec<String>, Option<Remark>)>> = LazyLock::new(|| {
            let phrases = |(remark, list): (Option<Remark>, &'static str)| {
                list.split('|').map(move |phrase| (detect::words(phrase), remark))
            };
            PHRASES.into_iter().flat_map(phrases).collect()
        });
        let words = detect::words(line);
        let mut rest = Some(words.as_slice()).filter(|words| words.len() <= WORDS_MAX)?;
        let mut found: Option<Remark> = None;
        while let Some(word) = rest.first() {
            let listed = LISTED.iter().filter(|(phrase, _)| rest.starts_with(phrase));
            let (length, remark) = match listed.max_by_key(|(phrase, _)| phrase.len()) {
                Some((phrase, remark)) => (phrase.len(), *remark),
                // The number in "give me 2 minutes".
                None if word.parse::<u8>().is_ok_and(|number| number <= 60) => (1, None),
                None => return None,
            };
            found = found.max(remark);
            rest = &rest[length..];
        }
        // "Cancel my order" is a request, and does not leave the flow.
        found.filter(|remark| *remark != Remark::Cancel || words.iter().all(|word| word != "order"))
    }
}

/// Whether a line takes back the request that started a flow, as "actually, don't cancel it" does.
pub(crate) fn withdraws(line: &str, entry: &Entry) -> bool {
    let text = spaced(line);
    [" changed my mind ", " never mind ", " 算 了 "].iter().any(|phrase| text.contains(phrase))
        || is_negated(line, entry)
}

/// Whether a line only rejects a number and names another, as "no, it's 48214" and "不是48213，是48214" do.
pub(crate) fn replaces_number(line: &str) -> bool {
    const OBJECTIONS: [&str; 6] = ["no", "nope", "not", "should", "不", "该"];
    const FILLERS: &str = "it its is be but the my order number wait oh 对 是 应 的 我 订 单 号 等 哦 啊 哈 呀 才";
    let is_objection = |word: &String| OBJECTIONS.contains(&word.as_str());
    let is_filler = |word: &String| FILLERS.split(' ').any(|filler| filler == word.as_str());
    let is_number = |word: &String| word.contains(char::is_numeric);
    let words = detect::words(line);
    words.iter().any(is_objection)
        && words.iter().any(is_number)
        && words.iter().all(|word| is_objection(word) || is_filler(word) || is_number(word))
}

/// Whether a line says yes and only repeats the request, as "yes, cancel it" does.
pub(crate) fn agrees(line: &str, entry: &Entry) -> bool {
    const YES: [&str; 10] = ["yes", "yeah", "yep", "ok", "okay", "sure", "是", "对", "好", "确"];
    const FILLERS: [&str; 14] =
        ["please", "it", "that", "do", "go", "ahead", "thanks", "的", "吧", "定", "认", "请", "了", "掉"];
    let is_in_request = |word: &String| entry.questions.iter().any(|question| detect::words(question).contains(word));
    let words = detect::words(line);
    let Some((first, rest)) = words.split_first().filter(|_| words.len() <= WORDS_MAX) else { return false };
    YES.contains(&first.as_str()) && rest.iter().all(|word| FILLERS.contains(&word.as_str()) || is_in_request(word))
}

/// Whether the visitor says that they do not want what the entry is about, as in "I don't want to cancel".
pub(crate) fn is_negated(text: &str, entry: &Entry) -> bool {
    let text = spaced(text);
    let wishes = [(" dont want to ", 1), (" do not want to ", 1), (" 不 想 ", 2), (" 不 是 要 ", 2)];
    // "I don't see my order" is a complaint, so a plain negation counts only before the verb that starts a flow.
    let orders = [(" dont ", 1), (" do not ", 1), (" 不 要 ", 2), (" 不 用 ", 2), (" 别 ", 2), (" 不 ", 2)];
    let orders = orders.into_iter().filter(|_| entry.is_flow()).map(|(negation, count)| (negation, count, true));
    wishes.into_iter().map(|(negation, count)| (negation, count, false)).chain(orders).any(
        |(negation, count, is_order)| {
            let Some((before, after)) = text.split_once(negation) else { return false };
            let verb = format!(" {} ", after.split_whitespace().take(count).collect::<Vec<_>>().join(" "));
            let any =
                |is_match: &dyn Fn(&str) -> bool| entry.questions.iter().any(|question| is_match(&spaced(question)));
            let is_requested =
                any(&|question| if is_order { question.starts_with(&verb) } else { question.contains(&verb) });
            // "Why don't you", "I don't track" and "能不能" give no order.
            let is_other =
                is_order && [" why", " i", " you", " 能", " 可", " 要", " 么"].iter().any(|it| before.ends_with(it));
            is_requested && !is_other && !any(&|question| question.contains(&format!("{}{verb}", negation.trim_end())))
        },
    )
}

fn spaced(text: &str) -> String {
    format!(" {} ", detect::words(text).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_objection_replaces_a_number() {
        for line in
            ["不对，是48214", "不是48213，是48214", "48213不对，应该是48216", "no, it's 48214", "not 48213 but 48214"]
        {
            assert!(replaces_number(line), "{line}");
        }
        for line in ["48214", "不对", "不是我要的型号5021", "no box, and I paid 1299"] {
            assert!(!replaces_number(line), "{line}");
        }
    }

    #[test]
    fn only_lines_of_listed_phrases_are_remarks() {
        for (lines, remark) in [
            ("one sec|Hold on, let me check|give me 2 minutes|稍等，我找一下|等一下哈|我看看", Some(Remark::Wait)),
            ("no thanks|No.|I'd rather not say|不用了，谢谢|不想给电话", Some(Remark::Refusal)),
            ("I don't know|sorry, I can't find the order number|no idea|找不到订单号了|我忘了", Some(Remark::Unknown)),
            ("Cancel|wait, no, never mind|I changed my mind|算了吧|不取消了", Some(Remark::Cancel)),
            ("the wait was too long|wait, it's 48213|ok|2|no box was included|等了三天还没到|", None),
            ("please cancel my order|取消订单", None),
        ] {
            for line in lines.split('|') {
                assert_eq!(Remark::of(line), remark, "{line}");
            }
        }
    }
}
