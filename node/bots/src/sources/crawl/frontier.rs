//! The pages that a crawl has yet to read, in the order of their rank and then of their discovery.
//! Invariant: no page is returned twice.

use super::scope::{self, decode};
use std::collections::{HashMap, HashSet, VecDeque};
use url::Url;

/// Maximum number of pages per source.
pub const PAGES_MAX: usize = 500;
/// Maximum number of addresses of each rank that are considered, including those that `robots.txt` disallows.
const CANDIDATES_MAX: usize = 5_000;
/// Maximum number of links to one path that differ only in their query, unless the query names a page.
const VARIANTS_MAX: usize = 5;

const HELP_WORDS: &str = "about agreement bangzhu contact contacts delivery exchange exchanges faq faqs guarantee \
    guide guides hc help helpcenter kb legal payment payments policies policy pricing privacy questions refund refunds \
    return returns service services shipping sizing support terms tos troubleshooting warranty";
const CHINESE_HELP_WORDS: &str = "帮助 幫助 问题 問題 问答 政策 条款 條款 协议 協議 隐私 隱私 须知 須知 指南 退货 退貨 退换 退換 \
    退款 售后 售後 保修 配送 运费 運費 支付 发票 联系 聯絡 关于 關於 客服";
const CATALOG_WORDS: &str = "archive archives author blog blogs categories category collection collections goods item \
    items news post posts product products tag tags";

/// How likely a page is to answer a customer's question. The best rank is first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    Help,
    Other,
    /// Products, posts and their lists, of which a website can have thousands.
    Catalog,
}

impl Rank {
    /// The first telling part of the address decides, so that `/products/support-socks` is not a help page.
    pub fn of(url: &Url, link_text: &str) -> Rank {
        let address = decode(&format!("{}/{}", url.path(), url.query().unwrap_or_default()));
        let by_text = || Rank::of_words(link_text).filter(|rank| *rank == Rank::Help);
        address.split('/').find_map(Rank::of_words).or_else(by_text).unwrap_or(Rank::Other)
    }

    fn of_words(text: &str) -> Option<Rank> {
        let text = text.to_ascii_lowercase();
        let words = || text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty());
        let has_any = |list: &str| words().any(|word| scope::is_in(list, word));
        if has_any(HELP_WORDS) || !text.is_ascii() && CHINESE_HELP_WORDS.split(' ').any(|word| text.contains(word)) {
            return Some(Rank::Help);
        }
        has_any(CATALOG_WORDS).then_some(Rank::Catalog)
    }
}

#[derive(Default)]
pub struct Frontier {
    /// Whether addresses with the same [`key`] are the same page.
    merges_spellings: bool,
    /// By rank.
    queues: [VecDeque<Url>; 3],
    admitted: [usize; 3],
    seen: HashSet<String>,
    /// By path.
    variants: HashMap<String, usize>,
    taken: usize,
    /// Whether a candidate was dropped.
    is_full: bool,
    has_overflowed: bool,
}

impl Frontier {
    pub fn new(merges_spellings: bool) -> Frontier {
        Frontier { merges_spellings, ..Frontier::default() }
    }

    /// Returns whether the address is new.
    pub fn mark_seen(&mut self, url: &Url) -> bool {
        self.seen.insert(self.key(url))
    }

    /// Returns whether the address is new and within the limit. Then the caller can push it.
    pub fn admit(&mut self, url: &Url, rank: Rank) -> bool {
        if self.admitted[rank as usize] == CANDIDATES_MAX {
            self.is_full |= !self.seen.contains(&self.key(url));
            return false;
        }
        let is_new = self.mark_seen(url);
        self.admitted[rank as usize] += usize::from(is_new);
        is_new
    }

    /// Counts a new link with a query. Returns false if its path has had enough, as a calendar's soon has.
    pub fn count_variant(&mut self, url: &Url) -> bool {
        if url.query().is_none() || scope::query_names_page(url) || self.seen.contains(&self.key(url)) {
            return true;
        }
        if self.variants.len() == CANDIDATES_MAX {
            return false;
        }
        let count = self.variants.entry(url.path().to_owned()).or_default();
        *count += 1;
        *count <= VARIANTS_MAX
    }

    pub fn push(&mut self, url: Url, rank: Rank) {
        self.queues[rank as usize].push_back(url);
    }

    pub fn push_first(&mut self, url: Url) {
        self.queues[0].push_front(url);
    }

    /// Puts the general pages of each rank before the detailed ones, as following links would.
    pub fn sort_by_depth(&mut self) {
        let depth = |url: &Url| url.path().trim_end_matches('/').matches('/').count();
        self.queues.iter_mut().for_each(|queue| queue.make_contiguous().sort_by_cached_key(depth));
    }

    /// Sorts the pages by address. Of a longer list, only the first pages and one more are kept.
    pub fn sort_by_address(&mut self) {
        for queue in &mut self.queues {
            queue.truncate(PAGES_MAX + 1);
            queue.make_contiguous().sort();
        }
    }

    pub fn pop(&mut self) -> Option<Url> {
        let url = self.queues.iter_mut().filter(|_| self.taken < PAGES_MAX).find_map(VecDeque::pop_front)?;
        self.taken += 1;
        Some(url)
    }

    pub fn has_waiting(&self) -> bool {
        self.total() > self.taken
    }

    /// The number of pages that were pushed.
    pub fn total(&self) -> usize {
        self.taken + self.queues.iter().map(VecDeque::len).sum::<usize>()
    }

    /// Returns true once, when a limit has left out a page.
    pub fn has_just_overflowed(&mut self) -> bool {
        (self.is_full || self.total() > PAGES_MAX) && !std::mem::replace(&mut self.has_overflowed, true)
    }

    fn key(&self, url: &Url) -> String {
        if self.merges_spellings { key(url) } else { url.to_string() }
    }
}

/// Is the same for the spellings of a page's address, such as `/faq`, `/faq/`, `/faq.html` and `/faq/index.html`.
pub fn key(url: &Url) -> String {
    let mut query: Vec<&str> = url.query().unwrap_or_default().split('&').collect();
    query.sort_unstable();
    // Lossy decoding would merge the addresses of a website that does not use UTF-8.
    let path = scope::without_index(url.path());
    let path = percent_encoding::percent_decode_str(path).decode_utf8().unwrap_or(path.into());
    format!("{}?{}", path.trim_end_matches('/').trim_end_matches(".html"), query.join("&"))
}
