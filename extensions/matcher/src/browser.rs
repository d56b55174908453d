//! The interface of the WebAssembly module that `web/widget/suggestions/matcher.ts` loads.
//! Unicode data comes from the browser, because its tables would be larger than the rest of the module.
#![allow(unsafe_code, reason = "imports and exports need it; no pointer is dereferenced here")]

use crate::train::Training;
use crate::{Class, Suggester, Suggestion};

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Returns the next code point of the host's current text, or -1 at its end.
    safe fn next_char() -> u32;
    /// Makes this text, in NFKC and lower case, the host's current text.
    safe fn fold_text(pointer: *const u8, len: usize);
    safe fn is_invisible_char(c: u32) -> bool;
    safe fn is_word_char(c: u32) -> bool;
    safe fn add_suggestion(class: usize, phrasing: usize, score: f32);
}

/// Reads the current text, which has a line for each class and tabs between its phrasings.
#[unsafe(no_mangle)]
extern "C" fn start() -> Option<Box<Training<'static>>> {
    let class = |(index, line): (usize, &str)| Class {
        name: index.to_string(),
        phrasings: line.split('\t').map(String::from).collect(),
    };
    let classes: Vec<_> = String::from_iter(current_text()).split('\n').enumerate().map(class).collect();
    Training::new(classes.leak(), None).ok().map(Box::new)
}

#[unsafe(no_mangle)]
extern "C" fn step(training: &mut Training<'static>) -> bool {
    training.step()
}

#[unsafe(no_mangle)]
extern "C" fn finish(training: Box<Training<'static>>) -> Box<Suggester> {
    let classes = training.classes;
    Box::new(Suggester::new(training.finish(), classes))
}

/// Calls `add_suggestion` with each suggestion for the current text.
#[unsafe(no_mangle)]
extern "C" fn suggest(suggester: &Suggester) {
    for Suggestion { class, phrasing, score } in suggester.suggest(&String::from_iter(current_text())) {
        add_suggestion(class, phrasing, score);
    }
}

pub(crate) fn fold(text: &str) -> impl Iterator<Item = char> {
    fold_text(text.as_ptr(), text.len());
    current_text()
}

pub(crate) fn is_invisible(c: char) -> bool {
    !c.is_ascii() && is_invisible_char(c.into())
}

pub(crate) fn is_in_word(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_alphanumeric() } else { is_word_char(c.into()) }
}

fn current_text() -> impl Iterator<Item = char> {
    std::iter::from_fn(|| char::from_u32(next_char()))
}
