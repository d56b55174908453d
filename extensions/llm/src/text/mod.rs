//! Turns a model's raw output into text that is safe to show: it removes reasoning, reads the action and the sources,
//! restores placeholders and checks links.
//! Invariant: shown text only grows, and is empty for a handoff or an answer without a required source.

mod json;
mod links;
mod repetition;
mod think;
mod words;

use std::mem::take;

use serde_json::Value;

use self::json::{Item, ObjectReader};
use self::links::LinkFilter;
use self::repetition::Repetition;
use self::think::ThinkFilter;
use self::words::WordBuffer;
use crate::mask::Mask;
use crate::prompt::Prompt;
use crate::{Action, Error, Reply};

/// The longest text of a reply.
pub const TEXT_BYTES_MAX: usize = 16 << 10;
const HANDOFF_PREFIX: &str = "[handoff]";

/// The form of output that the prompt asks for.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum OutputShape {
    /// JSON with `action`, `sources`, `upset` and `text`.
    Answer { needs_source: bool },
    /// JSON with `sources` and `text`.
    Draft,
    /// An answer from Dify or Coze: text that may start with `[handoff]`.
    Prefixed,
    #[default]
    Text,
    /// Anything, even nothing.
    Ping,
}

pub(crate) struct Reader {
    pub shape: OutputShape,
    source_names: Vec<String>,
    has_flows: bool,
    mask: Mask,
    links: LinkFilter,
    /// The input repeats itself, so its translation or rewrite may too.
    allows_repetition: bool,
    state: State,
}

#[derive(Default)]
struct State {
    think: ThinkFilter,
    repetition: Repetition,
    object: ObjectReader,
    /// The output so far, while it could still be the handoff prefix.
    prefix: String,
    action: Option<Action>,
    sources: Option<Vec<String>>,
    upset: bool,
    values: Vec<(String, String)>,
    words: WordBuffer,
}

impl Reader {
    pub fn new(prompt: Prompt) -> Self {
        let mut input = Repetition::default();
        Self {
            shape: prompt.shape,
            source_names: prompt.source_names,
            has_flows: prompt.has_flows,
            mask: prompt.mask,
            links: LinkFilter::new(&prompt.link_source_text, prompt.shape == OutputShape::Prefixed),
            allows_repetition: prompt.shape == OutputShape::Text
                && prompt.link_source_text.chars().any(|c| input.push(c)),
            state: State::default(),
        }
    }

    pub fn push(&mut self, output: &str) -> Result<(), Error> {
        let output = self.state.think.push(output);
        output.chars().try_for_each(|c| self.push_char(c))
    }

    /// Discards the output so far.
    pub fn reset(&mut self) {
        self.state = State::default();
    }

    /// The text that can be shown so far.
    pub fn visible(&self) -> &str {
        let is_visible = match (self.shape, self.state.action) {
            (_, Some(Action::Handoff | Action::Run)) | (OutputShape::Answer { .. }, None) => false,
            (OutputShape::Answer { needs_source: true }, Some(Action::Answer)) => self.has_source(),
            _ => true,
        };
        if is_visible { self.state.words.text() } else { "" }
    }

    /// The size of the text so far, even if it cannot be shown.
    pub fn text_bytes(&self) -> usize {
        self.state.words.text().len()
    }

    /// Ends the output. The caller sets the reply's `tokens` and `conversation_id`.
    pub fn finish(&mut self) -> Result<Reply, Error> {
        self.state.think.finish().chars().try_for_each(|c| self.push_char(c))?;
        let mut rest = take(&mut self.state.prefix);
        if matches!(self.shape, OutputShape::Answer { .. } | OutputShape::Draft) {
            // A model that ignored the format wrote prose, which counts as an answer without sources.
            rest = self.state.object.finish()?;
        }
        let action = *self.state.action.get_or_insert(Action::Answer);
        rest.chars().chain(['\n']).try_for_each(|c| self.push_text(c))?;
        let text = self.state.words.text().to_owned();
        // A small model can copy the dots from the example in its instructions.
        let is_empty = text.trim_matches(['.', '…']).is_empty();
        if is_empty && !matches!(action, Action::Handoff | Action::Run) && self.shape != OutputShape::Ping {
            return Err(Error::Unusable);
        }
        let sources = self.state.sources.get_or_insert_default().clone();
        self.check_sources()?;
        let values = take(&mut self.state.values);
        Ok(Reply { action, text, sources, upset: self.state.upset, values, tokens: 0, conversation_id: None })
    }

    fn push_char(&mut self, c: char) -> Result<(), Error> {
        if self.state.repetition.push(c) && !self.allows_repetition {
            return Err(Error::Repetition);
        }
        match self.shape {
            OutputShape::Answer { .. } | OutputShape::Draft => match self.state.object.push(c)? {
                Some(Item::Text(c)) => self.push_text(c),
                Some(Item::Field(key, value)) => self.set_field(&key, &value),
                None => Ok(()),
            },
            OutputShape::Prefixed if self.state.action.is_none() => self.push_prefix(c),
            _ => self.push_text(c),
        }
    }

    fn push_prefix(&mut self, c: char) -> Result<(), Error> {
        let prefix = &mut self.state.prefix;
        if !(prefix.is_empty() && c.is_whitespace()) {
            prefix.push(c);
        }
        let lowercase = prefix.to_ascii_lowercase();
        if lowercase == HANDOFF_PREFIX {
            prefix.clear();
            self.state.action = Some(Action::Handoff);
        } else if !HANDOFF_PREFIX.starts_with(&lowercase) {
            self.state.action = Some(Action::Answer);
            return take(prefix).chars().try_for_each(|c| self.push_text(c));
        }
        Ok(())
    }

    fn push_text(&mut self, c: char) -> Result<(), Error> {
        self.state.words.push(c, |word| self.links.check(&self.mask.restore(word)))?;
        // A small model can write a second JSON object as the text of the first.
        if matches!(self.shape, OutputShape::Answer { .. }) && self.state.words.text().starts_with('{') {
            return Err(Error::Unusable);
        }
        Ok(())
    }

    /// If a key is repeated, its first value wins, because text may already have been shown based on it.
    fn set_field(&mut self, key: &str, value: &Value) -> Result<(), Error> {
        match key {
            "action" if self.state.action.is_none() && self.shape != OutputShape::Draft => {
                self.state.action = Some(match value.as_str().map(|name| name.trim().to_lowercase()).as_deref() {
                    Some("answer") => Action::Answer,
                    Some("clarify") => Action::Clarify,
                    Some("handoff") => Action::Handoff,
                    Some("run") if self.has_flows => Action::Run,
                    _ => return Err(Error::Unusable),
                });
            }
            "sources" if self.state.sources.is_none() => self.state.sources = Some(self.cited(value)),
            "values" => {
                let pair = |item: &Value| {
                    Some((item["name"].as_str()?.to_owned(), self.mask.restore(item["value"].as_str()?)))
                };
                self.state.values = value.as_array().into_iter().flatten().filter_map(pair).collect();
            }
            "upset" => self.state.upset = *value == true || value == "true",
            _ => {}
        }
        self.check_sources()
    }

    /// The names of the supplied sources in a list of citations, each of which is an ID, a number or a name.
    fn cited(&self, citations: &Value) -> Vec<String> {
        let mut names = Vec::new();
        for citation in citations.as_array().map_or(std::slice::from_ref(citations), Vec::as_slice) {
            let citation = citation.as_str().map_or_else(|| citation.to_string(), str::to_owned);
            let by_id = citation.split(',').filter_map(|id| {
                let number: usize = id.trim_matches([' ', '[', ']']).trim_start_matches(['S', 's']).parse().ok()?;
                self.source_names.get(number.checked_sub(1)?)
            });
            for name in by_id.chain(self.source_names.iter().filter(|name| **name == citation)) {
                if !names.contains(name) {
                    names.push(name.clone());
                }
            }
        }
        names
    }

    /// Fails as soon as the answer is known to be unsourced, so that the visitor does not wait for its text.
    fn check_sources(&self) -> Result<(), Error> {
        let is_due = self.state.action == Some(Action::Answer) && self.state.sources.is_some();
        if is_due && self.shape == (OutputShape::Answer { needs_source: true }) && !self.has_source() {
            return Err(Error::Unsourced);
        }
        Ok(())
    }

    fn has_source(&self) -> bool {
        self.state.sources.as_ref().is_some_and(|sources| !sources.is_empty())
    }
}
