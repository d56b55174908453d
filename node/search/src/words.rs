//! Splits messages and search texts into words.
//! Invariant: if a search text is a part of a message, all of its words are among the message's words, at whatever
//! character it starts.

use chat::text::{folded, is_inside_name, is_inside_number, is_part_of_letter, national_number};
use jieba_rs::Jieba;
use std::ops::Range;
use std::sync::LazyLock;

/// Longer words are cut to this many characters.
const WORD_CHARS_MAX: usize = 64;
/// Words with fewer letters are not stemmed.
const STEM_LETTERS_MIN: usize = 4;
/// The maximum number of parts of an identifier that are also indexed as one word. `+49 170 123-45` has four.
const PARTS_MAX: usize = 8;
/// The maximum number of characters between two parts of an identifier.
const GAP_CHARS_MAX: usize = 2;
/// The maximum length of a word that belongs to a number despite a space, like those in `RR 123 GB`.
const CODE_LETTERS_MAX: usize = 3;
/// The fewest digits that are found without the zeros or letters around them, as in `000731` or `ORD731`.
const NUMBER_DIGITS_MIN: usize = 3;
/// The fewest digits that are found as the ending of a longer number.
const ENDING_DIGITS_MIN: usize = 4;
/// The most digits that are found as the ending of a longer number.
const ENDING_DIGITS_MAX: usize = 24;
/// Precedes the digits of a reversed number. No other word begins with it.
const REVERSED_MARK: char = '<';

/// The dictionary for Chinese. It takes some tens of megabytes and is loaded with the first Chinese text.
static DICTIONARY: LazyLock<Jieba> = LazyLock::new(Jieba::new);

/// A word in its searchable form, and its position in the text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    pub text: String,
    /// The position in the text. Each word takes one position, except in scripts without spaces, where each character
    /// takes one.
    pub at: usize,
    /// The byte range in the text.
    pub from: usize,
    pub to: usize,
}

/// Another way to write consecutive words.
pub struct Spelling {
    /// The indexes of those words.
    pub parts: Range<usize>,
    pub word: Word,
}

/// Consecutive characters of one kind.
struct Run {
    kind: Kind,
    from: usize,
    to: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Characters of a script without spaces between words.
    Unspaced,
    Letters,
    Separator,
}

/// Converts full-width characters to their ASCII forms.
fn to_half_width(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(c as u32 - 0xfee0).unwrap_or(c),
        '\u{3000}' => ' ',
        _ => c,
    }
}

fn kind_of(c: char) -> Kind {
    match c {
        // Thai, Lao, Myanmar, Khmer; kana; Han; Hangul.
        '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' if c.is_alphanumeric() => {
            Kind::Unspaced
        }
        '\u{3005}'..='\u{3007}' | '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{4dbf}' | '\u{4e00}'..='\u{9fff}' => {
            Kind::Unspaced
        }
        '\u{ac00}'..='\u{d7a3}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}' => Kind::Unspaced,
        _ if c.is_alphanumeric() => Kind::Letters,
        _ => Kind::Separator,
    }
}

fn runs(text: &str) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for (from, c) in text.char_indices() {
        let (kind, to) = (kind_of(to_half_width(c)), from + c.len_utf8());
        match runs.last_mut() {
            Some(run) if run.kind == kind => run.to = to,
            Some(run) if run.kind == Kind::Letters && is_part_of_letter(c) => run.to = to,
            _ => runs.push(Run { kind, from, to }),
        }
    }
    runs
}

/// All words by which a text can be found, in the order of their positions. For scripts without spaces these are every
/// character, and every dictionary word wherever it begins. For other scripts they are the words, the other
/// spellings of identifiers, and the reversed numbers.
pub fn words_of_text(text: &str) -> Vec<Word> {
    let mut all = words(text, |run, from, at, out| {
        let single = run.char_indices().enumerate().map(|(nth, (byte, c))| Word {
            text: c.to_string(),
            at: at + nth,
            from: from + byte,
            to: from + byte + c.len_utf8(),
        });
        out.extend(single);
        if run.chars().any(is_han) {
            let known = DICTIONARY.cut_all(run).into_iter().filter(|word| word.end - word.start > 1).map(|word| Word {
                text: word.word.to_owned(),
                at: at + word.start,
                from: from + word.byte_start,
                to: from + word.byte_end,
            });
            out.extend(known);
        }
        run.chars().count()
    });
    let mut others: Vec<Word> = spellings(text, &all).into_iter().map(|spelling| spelling.word).collect();
    for word in all.iter().filter(|word| has_digit(word)) {
        let numbers = word.text.split(|c: char| !c.is_ascii_digit());
        let inner = numbers.filter(|number| (NUMBER_DIGITS_MIN..word.text.len()).contains(&number.len()));
        others.extend(inner.map(|number| Word { text: number.to_owned(), ..*word }));
    }
    others.extend(reversed_numbers(text, &all));
    all.extend(others);
    // The index accepts the positions of a word only in ascending order.
    all.sort_by_key(|word| word.at);
    all
}

fn has_digit(word: &Word) -> bool {
    word.text.bytes().any(|byte| byte.is_ascii_digit())
}

/// Each number with its digits reversed, so that one word finds it by an ending of any length. A group of digits
/// continues the groups before it, and any group may be a number's last.
fn reversed_numbers(text: &str, words: &[Word]) -> Vec<Word> {
    let mut all = Vec::new();
    let mut digits = String::new();
    for (nth, word) in words.iter().enumerate().filter(|(_, word)| has_digit(word)) {
        let previous = words[..nth].last();
        if !previous.is_some_and(|previous| has_digit(previous) && is_linked(text, previous, word)) {
            digits.clear();
        }
        for (at, group) in word.text.split(|c: char| !c.is_ascii_digit()).enumerate() {
            if at > 0 {
                digits.clear();
            }
            digits.push_str(group);
            if !group.is_empty() && digits.len() > ENDING_DIGITS_MIN {
                all.push(Word { text: reversed(&digits), ..*word });
            }
        }
    }
    all
}

fn reversed(digits: &str) -> String {
    std::iter::once(REVERSED_MARK).chain(digits.chars().rev().take(ENDING_DIGITS_MAX)).collect()
}

/// The prefix of the reversed numbers that end with these words, if they can be a number's ending.
pub fn ending_prefix(words: &[Word]) -> Option<String> {
    let digits: String = words.iter().map(|word| word.text.as_str()).collect();
    let is_ending = (ENDING_DIGITS_MIN..=ENDING_DIGITS_MAX).contains(&digits.len())
        && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_ending.then(|| reversed(&digits))
}

/// The other spellings of the identifiers among a text's words: without separators, leading zeros or a country code.
pub fn spellings(text: &str, words: &[Word]) -> Vec<Spelling> {
    let mut all = Vec::new();
    for (nth, first) in words.iter().enumerate() {
        let linked = words[nth..].windows(2).take(PARTS_MAX - 1).take_while(|pair| is_linked(text, &pair[0], &pair[1]));
        let count = 1 + linked.count();
        if count == 1 && !has_digit(first) {
            continue;
        }
        let has_plus = text[..first.from].ends_with(['+', '＋']);
        let mut written = String::new();
        for (end, last) in (nth + 1..).zip(&words[nth..nth + count]) {
            written.push_str(&text[last.from..last.to]);
            let whole = normalize_letters(&written);
            let is_number = |number: &&str| {
                (NUMBER_DIGITS_MIN..whole.len()).contains(&number.len()) && number.bytes().all(|c| c.is_ascii_digit())
            };
            let joined = Some(whole.as_str()).filter(|_| end > nth + 1);
            let without_zeros = Some(whole.trim_start_matches('0')).filter(is_number);
            for other in [joined, without_zeros, national_number(&whole, has_plus)].into_iter().flatten() {
                all.push(Spelling { parts: nth..end, word: Word { text: other.to_owned(), to: last.to, ..*first } });
            }
        }
    }
    all
}

/// Whether two consecutive words may be parts of one identifier or name.
fn is_linked(text: &str, left: &Word, right: &Word) -> bool {
    let gap = text.get(left.to..right.from).unwrap_or_default();
    let has_only = |is_allowed: fn(char) -> bool| {
        (1..=GAP_CHARS_MAX).contains(&gap.chars().count()) && gap.chars().map(to_half_width).all(is_allowed)
    };
    let is_spaced = |word: &Word| text[word.from..].starts_with(|c| kind_of(to_half_width(c)) == Kind::Letters);
    let is_code = |word: &Word| has_digit(word) || text[word.from..word.to].chars().count() <= CODE_LETTERS_MAX;
    let has_separator = if has_digit(left) || has_digit(right) {
        has_only(|c| is_inside_number(c) || matches!(c, '_' | '#'))
            && (!gap.contains(char::is_whitespace) || is_code(left) && is_code(right))
    } else {
        has_only(is_inside_name)
    };
    has_separator && is_spaced(left) && is_spaced(right)
}

/// The words of a search text. In scripts without spaces, the longest known words are used, and each character belongs
/// to one word.
pub fn words_of_query(text: &str) -> Vec<Word> {
    words(text, |run, from, at, out| {
        let (mut byte, mut nth) = (0, 0);
        let mut push = |word: &str, at_byte: usize, chars: usize| {
            out.push(Word {
                text: word.to_owned(),
                at: at + nth,
                from: from + at_byte,
                to: from + at_byte + word.len(),
            });
            nth += chars;
        };
        let cut: Vec<&str> = if run.chars().any(is_han) {
            // Unknown words must not be guessed, because the guess depends on the context.
            DICTIONARY.cut(run, false).into_iter().map(|word| word.word).collect()
        } else {
            vec![run]
        };
        for word in cut {
            let chars = word.chars().count();
            if chars > 1 && is_known(word) {
                push(word, byte, chars);
            } else {
                for (at_byte, c) in word.char_indices() {
                    push(&word[at_byte..at_byte + c.len_utf8()], byte + at_byte, 1);
                }
            }
            byte += word.len();
        }
        nth
    })
}

/// Whether `words_of_text` returns this word for every text that contains it.
fn is_known(word: &str) -> bool {
    word.chars().all(is_han) && DICTIONARY.has_word(word)
}

fn is_han(c: char) -> bool {
    matches!(c, '\u{3400}'..='\u{4dbf}' | '\u{4e00}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}')
}

/// Splits a text into words. `split_unspaced` adds the words of a run without spaces, given its first byte and
/// position, and returns how many positions the run takes.
fn words(text: &str, split_unspaced: impl Fn(&str, usize, usize, &mut Vec<Word>) -> usize) -> Vec<Word> {
    let (mut out, mut at) = (Vec::new(), 0);
    let mut before = "";
    for Run { kind, from, to } in runs(text) {
        let run = &text[from..to];
        match kind {
            Kind::Unspaced => at += split_unspaced(run, from, at, &mut out),
            // The "s" of "customer's" is left out.
            Kind::Letters if matches!(before, "'" | "’") && matches!(run, "s" | "S") => {}
            Kind::Letters => {
                let text = normalize_letters(run);
                // A run of only combining characters folds to an empty string.
                if !text.is_empty() {
                    out.push(Word { text, at, from, to });
                    at += 1;
                }
            }
            Kind::Separator => {}
        }
        before = run;
    }
    out
}

fn normalize_letters(run: &str) -> String {
    let mut word = folded(run);
    if word.len() > WORD_CHARS_MAX {
        word = word.chars().take(WORD_CHARS_MAX).collect();
    }
    stem(word)
}

/// Removes the most common endings from an English word, so that "refunds", "refunded" and "refund" match. The result
/// need not be a word.
fn stem(mut word: String) -> String {
    if word.len() < STEM_LETTERS_MIN || !word.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return word;
    }
    let cut = |word: &mut String, count: usize| word.truncate(word.len() - count);
    if word.ends_with("ies") || word.ends_with("ied") {
        cut(&mut word, 3);
        word.push('y');
        return word;
    }
    if ["sses", "xes", "ches", "shes", "zes"].iter().any(|end| word.ends_with(end)) {
        cut(&mut word, 2);
    } else if word.ends_with('s') && !["ss", "us", "is"].iter().any(|end| word.ends_with(end)) {
        cut(&mut word, 1);
    }
    for end in ["ing", "ed"] {
        let Some(rest) = word.strip_suffix(end) else { continue };
        if rest.len() < 3 || !rest.bytes().any(|byte| b"aeiouy".contains(&byte)) {
            continue;
        }
        cut(&mut word, end.len());
        let bytes = word.as_bytes();
        let (last, is_double) = (bytes[bytes.len() - 1], bytes[bytes.len() - 1] == bytes[bytes.len() - 2]);
        if is_double && !b"aeioulsz".contains(&last) {
            cut(&mut word, 1);
        }
        break;
    }
    if word.len() >= STEM_LETTERS_MIN && word.ends_with('e') {
        cut(&mut word, 1);
    }
    word
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn texts(words: Vec<Word>) -> Vec<String> {
        words.into_iter().map(|word| word.text).collect()
    }

    #[test]
    fn chinese_is_segmented_and_english_is_stemmed() {
        assert_eq!(texts(words_of_query("我想申请退款")), ["我", "想", "申请", "退款"]);
        assert_eq!(
            texts(words_of_query("Refunds for two parcels, please")),
            ["refund", "for", "two", "parcel", "pleas"]
        );
        assert_eq!(texts(words_of_query("ＯＲＤＥＲ　Ａ１２３ 的customer's")), ["order", "a123", "的", "customer"]);
        assert_eq!(texts(words_of_query("  ,.!？ ")), [""; 0]);
        let found: BTreeSet<String> = texts(words_of_text("中华人民共和国")).into_iter().collect();
        for word in ["中", "国", "中华", "人民", "共和国", "中华人民共和国"] {
            assert!(found.contains(word), "{word}: {found:?}");
        }
    }

    #[test]
    fn words_have_correct_byte_ranges_and_positions() {
        let text = "Hi, 申请退款!";
        for word in words_of_text(text).iter().chain(&words_of_query(text)) {
            assert_eq!(text[word.from..word.to].to_lowercase(), word.text);
        }
        let places: Vec<(String, usize)> = words_of_query(text).into_iter().map(|word| (word.text, word.at)).collect();
        assert_eq!(places, [("hi".into(), 0), ("申请".into(), 1), ("退款".into(), 3)]);
    }

    #[test]
    fn forms_of_an_english_word_share_a_stem() {
        for forms in [
            &["refund", "refunds", "refunded", "refunding", "Refund", "REFUNDS"][..],
            &["delivery", "deliveries"],
            &["charge", "charges", "charged", "charging"],
            &["stop", "stopped", "stopping", "stops"],
            &["box", "boxes"],
            &["try", "tried", "tries"],
        ] {
            let stems: BTreeSet<String> = forms.iter().map(|form| normalize_letters(form)).collect();
            assert_eq!(stems.len(), 1, "{stems:?}");
        }
        for word in ["this", "bus", "glass", "sing", "red", "a1s", "日本"] {
            assert_eq!(normalize_letters(word), word);
        }
    }

    #[test]
    fn accents_case_and_character_width_are_ignored() {
        for forms in
            [&["café", "CAFE", "cafe\u{301}", "ｃａｆｅ", "Cafés"][..], &["Größe", "GRÖSSE", "grosse"], &["हिन्दी"]]
        {
            let found: BTreeSet<Vec<String>> = forms.iter().map(|form| texts(words_of_text(form))).collect();
            assert!(found.len() == 1 && found.iter().all(|words| words.len() == 1), "{found:?}");
        }
    }

    #[test]
    fn a_number_is_found_however_it_is_grouped() {
        let found = |text: &str| texts(words_of_text(text));
        assert_eq!(
            found("call 170-123 45 today"),
            ["call", "170", "170123", "17012345", "123", "12345", "<321071", "45", "<54321071", "today"]
        );
        assert_eq!(found("5 boxes, 6 bags"), ["5", "box", "6", "bag"]);
        assert_eq!(found("订单12号34"), ["订", "订单", "单", "12", "号", "34"]);
    }

    #[test]
    fn a_number_of_any_length_adds_one_short_word_for_its_endings() {
        let number = "1234567890".repeat(5);
        assert_eq!(texts(words_of_text(&number)), [number.as_str(), "<098765432109876543210987"]);
        assert_eq!(texts(words_of_text("2024")), ["2024"]);
    }

    #[test]
    fn every_substring_of_a_text_matches_it() {
        let texts = [
            "和尚未结婚的人一起去北京大学生活动中心，订单号码是A123，谢谢！",
            "南京市长江大桥的快递员说今天下雨天留客天留我不留",
            "请问 iPhone15手机壳 有货吗？我要买3个，ありがとう 감사합니다",
            "工信处女干事每月经过下属科室都要亲口交代24口交换机等技术性器件的安装工作",
        ];
        for text in texts {
            let all: BTreeSet<String> = words_of_text(text).into_iter().map(|word| word.text).collect();
            let ends: Vec<usize> = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
            for (nth, from) in ends.iter().enumerate() {
                for to in &ends[nth + 1..] {
                    let part = &text[*from..*to];
                    // In scripts with spaces, a part of a word does not match the word.
                    let splits_word = |at: usize| {
                        let is_letter = |c: char| kind_of(to_half_width(c)) == Kind::Letters;
                        text[..at].chars().next_back().is_some_and(is_letter)
                            && text[at..].chars().next().is_some_and(is_letter)
                    };
                    if splits_word(*from) || splits_word(*to) {
                        continue;
                    }
                    for word in words_of_query(part) {
                        assert!(all.contains(&word.text), "{} of {part} in {text}", word.text);
                    }
                }
            }
        }
    }
}
