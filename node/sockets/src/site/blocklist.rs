//! The networks and words that a site blocks.
//! Invariant: a visitor's socket gets its `welcome` frame only after this node has loaded the site's list, or has
//! failed to.

use super::site_lists::SiteList;
use crate::reads::lists::ListKind;
use ipnet::IpNet;
use proto::model::resources::Item;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use unicode_segmentation::UnicodeSegmentation;
use utoipa::ToSchema;

/// The maximum length of a word, in bytes.
const WORD_BYTES_MAX: usize = 64;

/// A blocklist entry: a network or a word.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Blocked {
    /// A network or IP address, e.g. `192.0.2.0/24` or `192.0.2.7`. Its visitors cannot start a session, connect or
    /// send messages.
    #[schema(value_type = String)]
    Network(#[serde(deserialize_with = "node_base::util::addresses::deserialize_network")] IpNet),
    /// Visitor messages that contain this word are rejected. Matching is case-insensitive. In languages that separate
    /// words with spaces, only whole words match.
    Word(String),
}

impl Blocked {
    /// Returns why the entry is invalid, or `None` if it is valid.
    pub fn fault(&self) -> Option<&'static str> {
        match self {
            Blocked::Network(network) if network.prefix_len() == 0 => {
                Some("a /0 network would block all visitors: use a smaller network")
            }
            Blocked::Network(_) => None,
            Blocked::Word(word) if word.trim() != word || word.is_empty() || word.len() > WORD_BYTES_MAX => {
                Some("a word must be 1 to 64 bytes long, with no leading or trailing spaces")
            }
            Blocked::Word(_) => None,
        }
    }
}

/// A site's blocked networks and words.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Blocklist {
    networks: Vec<IpNet>,
    /// Normalized with `folded`, and sorted.
    words: Vec<String>,
}

impl Blocklist {
    pub fn new(all: impl Iterator<Item = Blocked>) -> Blocklist {
        let mut list = Blocklist::default();
        for blocked in all {
            match blocked {
                Blocked::Network(network) => list.networks.push(network),
                Blocked::Word(word) => list.words.push(folded(&word)),
            }
        }
        list.words.sort_unstable();
        list
    }

    pub fn has_address(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(&address))
    }

    pub fn has_blocked_word(&self, text: &str) -> bool {
        if self.words.is_empty() {
            return false;
        }
        let text = folded(text);
        let ends = word_ends(&text);
        (0..ends.len()).any(|first| {
            let phrases = ends[first + 1..].iter().map(|end| &text[ends[first]..*end]);
            // Stop extending the phrase once no blocked word starts with it.
            let mut candidates = phrases.map_while(|phrase| Some(self.first_with_prefix(phrase)? == phrase));
            candidates.any(|is_blocked| is_blocked)
        })
    }

    fn first_with_prefix(&self, prefix: &str) -> Option<&str> {
        let at = self.words.partition_point(|word| word.as_str() < prefix);
        self.words.get(at).map(String::as_str).filter(|word| word.starts_with(prefix))
    }
}

/// Normalizes text for comparison: lowercase, and Unicode-normalized, because Macs write `é` as two code points and
/// visitors may write `ｃａｓｉｎｏ`. Characters that Unicode treats as joining two words (`casino.com`, `the_casino`,
/// `casino's`) become spaces.
fn folded(text: &str) -> String {
    let joins = |c: char| matches!(c, '_' | '.' | ':' | '\'' | '\u{2019}' | '\u{2018}' | '\u{b7}' | '\u{2027}');
    chat::text::caseless(&chat::text::normalized(text)).map(|c| if joins(c) { ' ' } else { c }).collect()
}

/// Returns the word boundaries in ascending order. In scripts without spaces, every character is a word.
fn word_ends(text: &str) -> Vec<usize> {
    let is_katakana =
        |c: char| matches!(c, '\u{30a0}'..='\u{30ff}' | '\u{31f0}'..='\u{31ff}' | '\u{ff66}'..='\u{ff9f}');
    let words = text.split_word_bound_indices().map(|(at, _)| at);
    // Unicode treats a run of Katakana as one word, although it may hold several.
    let katakana = text.char_indices().filter(|(_, c)| is_katakana(*c)).flat_map(|(at, c)| [at, at + c.len_utf8()]);
    let mut ends: Vec<usize> = words.chain(katakana).chain([text.len()]).collect();
    ends.sort_unstable();
    ends.dedup();
    ends
}

impl SiteList for Blocklist {
    const KIND: ListKind = ListKind::Blocklist;

    fn of(items: Vec<Item>) -> Blocklist {
        // Entries that this build cannot read are left out.
        Blocklist::new(items.into_iter().filter_map(|Item { text, .. }| serde_json::from_str(&text).ok()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn word(text: &str) -> Blocked {
        Blocked::Word(text.to_owned())
    }

    #[test]
    fn only_whole_words_match_in_scripts_with_spaces() {
        let words = ["Casino", "赌博", "buy now!", "ставка", "tour", "カジノ", "การพนัน", "can't", "café", "οδος"];
        let list = Blocklist::new(words.map(word).into_iter());
        for (text, has) in [
            ("the CASINO!", true),
            ("casino", true),
            ("casinos", false),
            ("mycasino", false),
            ("鞋casino鞋", true),
            ("casino.com", true),
            ("the_casino's best", true),
            ("Ставка принята", true),
            ("доставка завтра", false),
            ("un détour", false),
            ("un de\u{301}tour", false),
            ("Tour d'Europe", true),
            ("オンラインカジノ", true),
            ("เว็บการพนันออนไลน์", true),
            ("I CAN\u{2019}T", true),
            ("网上赌博平台", true),
            ("Buy Now!!", true),
            ("buy now", false),
            ("Cafe\u{301}!", true),
            ("cafe", false),
            ("ΟΔΟΣ.COM", true),
            ("ＣＡＳＩＮＯ", true),
            ("ｶｼﾞﾉ", true),
            ("", false),
        ] {
            assert_eq!(list.has_blocked_word(text), has, "{text}");
        }
        assert!(!Blocklist::default().has_blocked_word("casino"));
        for wrong in ["", " x", &"x".repeat(65)] {
            assert!(word(wrong).fault().is_some(), "{wrong}");
        }
    }

    #[test]
    fn phrases_with_the_same_beginning_match_in_a_full_list() {
        let list = Blocklist::new((0..10_000).rev().map(|number| word(&format!("buy w{number} now"))));
        for (text, has) in [
            ("buy buy w0 now", true),
            ("please buy w9999 now!", true),
            ("buy w10 now", true),
            ("buy w10000 now", false),
            ("buy w1", false),
            ("buy w1 nowhere", false),
        ] {
            assert_eq!(list.has_blocked_word(text), has, "{text}");
        }
    }

    #[test]
    fn networks_match_their_addresses_and_slash_zero_is_refused() {
        let network = |text: &str| Blocked::Network(text.parse().unwrap());
        let list = Blocklist::new([network("192.0.2.0/24"), network("2001:db8::/32")].into_iter());
        for (address, has) in [("192.0.2.77", true), ("192.0.3.1", false), ("2001:db8::1", true), ("::1", false)] {
            assert_eq!(list.has_address(address.parse().unwrap()), has, "{address}");
        }
        assert!(network("0.0.0.0/0").fault().is_some() && network("192.0.2.1/32").fault().is_none());
        let one: Blocked = serde_json::from_str(r#"{"network":"192.0.2.7"}"#).unwrap();
        assert_eq!((&one, one.fault()), (&network("192.0.2.7/32"), None));
        assert_eq!(serde_json::to_string(&one).unwrap(), r#"{"network":"192.0.2.7/32"}"#);
    }
}
