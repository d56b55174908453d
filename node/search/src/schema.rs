//! The fields of a search index.
//! Invariant: each word is stored together with its site, so a search without a site finds nothing. The texts
//! themselves are not stored.

use super::word_list;
use super::words::words_of_text;
use proto::ids::{SessionId, SiteId};
use proto::peer::search::{SaidBy, SearchPosition};
use std::borrow::Cow;
use tantivy::schema::{FAST, Field, INDEXED, IndexRecordOption, Schema, TextFieldIndexing, TextOptions};
use tantivy::{TantivyDocument, Term};

/// Increase this when words are split differently or fields change: indexes with another number are rebuilt.
pub const FORMAT_VERSION: u32 = 4;

/// The number of bits of an order key that come from the session ID.
const ORDER_SESSION_BITS: u32 = 20;

pub const ORDER: &str = "order";
pub const SESSION_HIGH: &str = "session_high";
pub const SESSION_LOW: &str = "session_low";
pub const SEQ: &str = "seq";
pub const TEXT_SEQ: &str = "text_seq";
pub const BY: &str = "by";

/// A message or note, as it is put into the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexedMessage<'a> {
    pub site: SiteId,
    pub place: SearchPosition,
    /// The seq of the event that has the text: the message itself, or its last edit.
    pub text_seq: u64,
    pub by: SaidBy,
    pub text: Cow<'a, str>,
    /// If `text` is an email's headers, the email's first message, which also has a document of its own. Otherwise empty.
    pub email_body: String,
}

/// The fields of every index.
#[derive(Debug, Clone)]
pub struct Fields {
    pub schema: Schema,
    words: Field,
    email_body: Field,
    site: Field,
    /// The bytes of session and seq.
    place: Field,
    session: Field,
    order: Field,
    session_high: Field,
    session_low: Field,
    seq: Field,
    text_seq: Field,
    by: Field,
}

impl Fields {
    pub fn new() -> Fields {
        let mut schema = Schema::builder();
        let positions = TextFieldIndexing::default()
            .set_index_option(IndexRecordOption::WithFreqsAndPositions)
            .set_fieldnorms(false)
            .set_tokenizer(word_list::TOKENIZER);
        let text = TextOptions::default().set_indexing_options(positions);
        let words = schema.add_text_field("words", text.clone());
        let email_body = schema.add_text_field("email_body", text);
        let site = schema.add_u64_field("site", INDEXED);
        let place = schema.add_bytes_field("place", INDEXED);
        let session = schema.add_bytes_field("session", INDEXED);
        let [order, session_high, session_low, seq, text_seq, by] =
            [ORDER, SESSION_HIGH, SESSION_LOW, SEQ, TEXT_SEQ, BY].map(|name| schema.add_u64_field(name, FAST));
        let schema = schema.build();
        Fields { schema, words, email_body, site, place, session, order, session_high, session_low, seq, text_seq, by }
    }

    pub fn document(&self, message: &IndexedMessage<'_>) -> TantivyDocument {
        let SearchPosition { session, seq, .. } = message.place;
        let mut document = TantivyDocument::new();
        let prefix = with_site_prefix(message.site, "");
        document.add_text(self.words, word_list::encode(&prefix, &words_of_text(&message.text)));
        if !message.email_body.is_empty() {
            document.add_text(self.email_body, word_list::encode(&prefix, &words_of_text(&message.email_body)));
        }
        document.add_u64(self.site, message.site.0.into());
        document.add_bytes(self.place, &place_key(session, seq));
        document.add_bytes(self.session, &session.0.to_be_bytes());
        document.add_u64(self.order, order(message.place));
        document.add_u64(self.session_high, (session.0 >> 64) as u64);
        document.add_u64(self.session_low, session.0 as u64);
        document.add_u64(self.seq, seq);
        document.add_u64(self.text_seq, message.text_seq);
        document.add_u64(self.by, message.by as u64);
        document
    }

    pub fn word(&self, site: SiteId, word: &str) -> Term {
        Term::from_field_text(self.words, &with_site_prefix(site, word))
    }

    pub fn email_body_word(&self, site: SiteId, word: &str) -> Term {
        Term::from_field_text(self.email_body, &with_site_prefix(site, word))
    }

    pub fn site(&self, site: SiteId) -> Term {
        Term::from_field_u64(self.site, site.0.into())
    }

    pub fn place(&self, session: SessionId, seq: u64) -> Term {
        Term::from_field_bytes(self.place, &place_key(session, seq))
    }

    pub fn session(&self, session: SessionId) -> Term {
        Term::from_field_bytes(self.session, &session.0.to_be_bytes())
    }
}

/// A word with its site in front. The colon separates them safely: neither words nor site numbers contain one.
fn with_site_prefix(site: SiteId, word: &str) -> String {
    format!("{:x}:{word}", site.0)
}

fn place_key(session: SessionId, seq: u64) -> [u8; 24] {
    let mut key = [0; 24];
    key[..16].copy_from_slice(&session.0.to_be_bytes());
    key[16..].copy_from_slice(&seq.to_be_bytes());
    key
}

/// The order key, which sorts positions by time. It sorts in the same order as `SearchPosition`, but positions with the
/// same session and millisecond share a key.
pub fn order(place: SearchPosition) -> u64 {
    lowest_order_key(place.ts_ms) | (place.session.0 >> (128 - ORDER_SESSION_BITS)) as u64
}

/// The lowest order key of a timestamp.
pub fn lowest_order_key(ts_ms: u64) -> u64 {
    ts_ms.min(u64::MAX >> ORDER_SESSION_BITS) << ORDER_SESSION_BITS
}

/// The timestamp of an order key.
pub fn time_of(order: u64) -> u64 {
    order >> ORDER_SESSION_BITS
}

pub fn decode_author(number: u64) -> SaidBy {
    match number {
        0 => SaidBy::Visitor,
        1 => SaidBy::Agent,
        2 => SaidBy::System,
        _ => SaidBy::Note,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_keys_sort_like_positions() {
        let place = |ts_ms, high: u128, seq| SearchPosition { ts_ms, session: SessionId(high << 108), seq };
        let places = [place(1, 9, 9), place(2, 1, 1), place(2, 1, 2), place(2, 2, 1), place(3, 0, 1)];
        assert!(places.is_sorted() && places.map(order).is_sorted());
        assert_eq!(time_of(order(places[4])), 3);
        for by in [SaidBy::Visitor, SaidBy::Agent, SaidBy::System, SaidBy::Note] {
            assert_eq!(decode_author(by as u64), by);
        }
    }
}
