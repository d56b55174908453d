//! Passes already split words to tantivy, one line per word. Its own `PreTokenizedString` is serialized as JSON, which
//! is slow.
//! Invariant: a word contains no line break.

use super::words::Word;
use tantivy::tokenizer::{Token, TokenStream, Tokenizer};

/// The tokenizer's name in the schema of existing indexes. Changing it would force them to be rebuilt.
pub const TOKENIZER: &str = "raw";

/// Writes each word's position, a space, `prefix` and the word.
pub fn encode(prefix: &str, words: &[Word]) -> String {
    // Most positions have at most three digits.
    let mut lines = String::with_capacity(words.iter().map(|word| prefix.len() + word.text.len() + 5).sum());
    for word in words {
        push_number(&mut lines, word.at);
        lines.push(' ');
        lines.push_str(prefix);
        lines.push_str(&word.text);
        lines.push('\n');
    }
    lines
}

/// Appends a decimal number without the overhead of `write!`.
fn push_number(out: &mut String, number: usize) {
    if number >= 10 {
        push_number(out, number / 10);
    }
    out.push(char::from(b'0' + (number % 10) as u8));
}

/// A tokenizer that parses the output of [`encode`].
#[derive(Clone)]
pub struct WordList;

pub struct Words<'a> {
    lines: &'a str,
    token: Token,
}

impl Tokenizer for WordList {
    type TokenStream<'a> = Words<'a>;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> Words<'a> {
        Words { lines: text, token: Token::default() }
    }
}

impl TokenStream for Words<'_> {
    fn advance(&mut self) -> bool {
        // The lines are so short that a plain loop is faster than the searches of `str`.
        let find = |wanted: u8| self.lines.bytes().position(|byte| byte == wanted);
        let Some((space, end)) = find(b' ').zip(find(b'\n')) else { return false };
        self.token.position = self.lines[..space].parse().expect("`encode` begins each line with a number");
        self.lines[space + 1..end].clone_into(&mut self.token.text);
        self.lines = &self.lines[end + 1..];
        true
    }

    fn token(&self) -> &Token {
        &self.token
    }

    fn token_mut(&mut self) -> &mut Token {
        &mut self.token
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::words_of_text;

    #[test]
    fn words_and_positions_arrive_unchanged() {
        let words = words_of_text("Refund\n7 x\r\n退款申请 0170 123\n45 \u{fdfa} end");
        let mut tokens = Vec::new();
        WordList
            .token_stream(&encode("a:", &words))
            .process(&mut |token| tokens.push((token.position, token.text.clone())));
        assert_eq!(tokens, words.iter().map(|word| (word.at, format!("a:{}", word.text))).collect::<Vec<_>>());
    }
}
