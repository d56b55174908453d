//! An entry of the knowledge base, and its limits.
//! Invariant: only `questions`, `answer`, `actions`, `bots` and `on` are in the JSON while they have their default
//! values. An import relies on this to keep the fields that a file omits.

use crate::flow::{Button, Prompt};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

/// Maximum number of entries per site.
pub const ENTRIES_MAX: usize = 10_000;
/// Maximum size of one entry, in bytes of JSON.
pub const ENTRY_BYTES_MAX: usize = 16 << 10;
/// Maximum length of an entry's name, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 100;
/// Maximum length of a category, in bytes of UTF-8.
pub const CATEGORY_BYTES_MAX: usize = 100;
/// Maximum number of phrasings per entry.
pub const QUESTIONS_MAX: usize = 200;
/// Maximum length of a phrasing, in bytes of UTF-8.
pub const QUESTION_BYTES_MAX: usize = 1_000;
/// Maximum number of actions per entry.
pub const ACTIONS_MAX: usize = 16;
/// Maximum length of a label, in bytes of UTF-8. Must equal the limit in `chat::limits`.
const LABEL_BYTES_MAX: usize = 64;
/// Maximum length of a close reason, in bytes of UTF-8. Must equal the limit in `chat::limits`.
const REASON_BYTES_MAX: usize = 256;
/// Maximum length of a bot's name, in bytes of UTF-8.
const BOT_NAME_BYTES_MAX: usize = 64;
/// Maximum length of a page's address or a file's name in [`Origin`], in bytes of UTF-8.
pub const PAGE_BYTES_MAX: usize = 512;
/// Maximum length of a source's name, in bytes of UTF-8.
const SOURCE_NAME_BYTES_MAX: usize = 64;
/// Maximum length of a page's title or a heading in [`Origin`], in bytes of UTF-8.
pub const TITLE_BYTES_MAX: usize = 200;
pub const OTHER_TITLES_MAX: usize = 20;
/// Maximum number of former names per entry.
const FORMER_NAMES_MAX: usize = 10;
/// HTML has this many levels of headings.
pub const HEADINGS_MAX: usize = 6;

/// An answer, and the questions that it answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = KnowledgeEntry)]
pub struct Entry {
    /// Ways in which visitors ask the question, each up to 1,000 bytes. More phrasings improve matching.
    /// An entry without questions is a passage: an LLM reads it, but it is never sent verbatim.
    #[serde(default)]
    #[schema(max_items = 200, example = json!(["Where is my order?", "My package hasn't arrived"]))]
    pub questions: Vec<String>,
    /// The answer, in Markdown: bold, lists, links and code. The help center also shows headings, tables and images.
    #[schema(example = "You can track it under **Account > Orders**.")]
    pub answer: String,
    /// Actions that run in order after the answer is sent. An action that hands off or closes must be last.
    #[serde(default)]
    #[schema(max_items = 16)]
    pub actions: Vec<Action>,
    /// The names of the bots that use the entry. If empty, all bots use it.
    #[serde(default)]
    pub bots: Vec<String>,
    /// Whether bots use the entry. Default: true.
    #[serde(default = "on_by_default")]
    pub on: bool,
    /// Whether the help center shows the entry's name and answer, while it is on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub public: bool,
    /// Whether only agents get the entry. Otherwise bots can send it to any visitor.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub agents_only: bool,
    /// The entry's category, up to 100 bytes. An empty text removes it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(example = "Orders")]
    pub category: String,
    /// Where the entry was imported from. Null detaches the entry from its source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Origin>,
    /// The values that the bot asks for before it answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 5)]
    pub ask: Vec<Prompt>,
    /// The name of the bot action whose results the answer uses. An empty text removes it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub call: String,
    /// Buttons below the answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 6)]
    pub buttons: Vec<Button>,
    /// The entry's earlier names, oldest first. Their addresses in the help center redirect to the article.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 10)]
    pub former_names: Vec<String>,
}

/// Who gets an entry: only `agents`, also `bots` and their visitors, or also the `public` help center.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = EntryVisibility)]
pub enum Visibility {
    Agents,
    #[default]
    Bots,
    Public,
}

impl Visibility {
    pub fn is_default(&self) -> bool {
        *self == Visibility::default()
    }
}

/// The page or file that an entry was imported from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = EntrySource)]
pub struct Origin {
    /// The name of the knowledge source. Empty for an uploaded file.
    pub name: String,
    /// The page's address, or the file's name.
    pub page: String,
    /// Hashes of the imported content, by which the next import recognizes your edits. Send them back unchanged.
    pub hashes: Vec<u32>,
    /// Whether the entry was turned off because the source no longer has it.
    pub gone: bool,
    /// The page's title, up to 200 bytes.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub title: String,
    /// The headings under which the page has the entry, outermost first. Each has up to 200 bytes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 6)]
    pub headings: Vec<String>,
    /// Whether three or more pages have the same text.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub repeated: bool,
    /// The titles of the other pages with that text. If there are more than 20, it is about the whole site, and this
    /// list and `title` are empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 20)]
    pub other_titles: Vec<String>,
    /// Whether the entry was for agents only before its whole source was, so that it stays so afterward.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays_internal: bool,
}

impl Origin {
    /// Whether it has titles, headings, or a mark such as `repeated`.
    pub fn has_context(&self) -> bool {
        let has_titles = !(self.title.is_empty() && self.headings.is_empty() && self.other_titles.is_empty());
        has_titles || self.repeated || self.stays_internal
    }

    fn remove_context(&mut self) {
        self.remove_titles();
        self.repeated = false;
    }

    fn remove_titles(&mut self) {
        (self.title, self.headings, self.other_titles) = Default::default();
    }
}

/// An action that a bot runs after it answers with an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[schema(as = EntryAction)]
pub enum Action {
    /// Adds this label to the conversation.
    Label(String),
    /// Adds this text as a private note.
    Note(String),
    /// Hands the conversation off to agents.
    Handoff(EntryHandoff),
    /// Closes the conversation, with this reason.
    Close(String),
}

/// Where an entry hands the conversation off to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EntryHandoff {
    /// The team that gets the conversation. Default: the bot's team.
    #[serde(default)]
    #[schema(example = "t3")]
    pub team: Option<String>,
}

impl Default for Entry {
    fn default() -> Self {
        Self {
            questions: Vec::new(),
            answer: String::new(),
            actions: Vec::new(),
            bots: Vec::new(),
            on: true,
            public: false,
            agents_only: false,
            category: String::new(),
            source: None,
            ask: Vec::new(),
            call: String::new(),
            buttons: Vec::new(),
            former_names: Vec::new(),
        }
    }
}

impl Entry {
    /// The entry as it is stored.
    pub(crate) fn fields(&self) -> Map<String, Value> {
        match serde_json::to_value(self) {
            Ok(Value::Object(fields)) => fields,
            _ => unreachable!("an entry is a struct of plain data"),
        }
    }

    /// Records a change of the entry's name. The oldest names are forgotten first.
    pub fn record_rename(&mut self, old: &str, new: &str) {
        self.former_names.retain(|name| name != old && name != new);
        self.former_names.push(old.to_owned());
        self.former_names.drain(..self.former_names.len().saturating_sub(FORMER_NAMES_MAX));
    }

    /// Only bots run guided flows. A flow is therefore never published, and is turned off if bots must not use it.
    pub fn set_visibility(&mut self, visibility: Visibility) {
        if self.is_flow() {
            self.on &= visibility != Visibility::Agents;
        }
        self.agents_only = visibility == Visibility::Agents && !self.is_flow();
        self.public = visibility == Visibility::Public && !self.is_flow();
    }

    /// Follows a change of its source's visibility, unless an admin has made the entry internal.
    pub fn follow_source(&mut self, before: Visibility, visibility: Visibility) {
        let Some(origin) = &mut self.source else { return };
        let is_hidden = self.agents_only && (before != Visibility::Agents || origin.stays_internal);
        origin.stays_internal = is_hidden && visibility == Visibility::Agents;
        if !is_hidden {
            self.set_visibility(visibility);
        }
    }

    /// Removes the title and headings if the entry is too large with them, and then a file's origin too.
    pub(crate) fn fit_source(&mut self) {
        if json_bytes(self) > ENTRY_BYTES_MAX {
            // `repeated` stays if it fits, because it shows that other pages have the text.
            self.source.iter_mut().for_each(Origin::remove_titles);
        }
        if json_bytes(self) > ENTRY_BYTES_MAX {
            self.source.iter_mut().for_each(Origin::remove_context);
        }
        if json_bytes(self) > ENTRY_BYTES_MAX {
            self.source.take_if(|origin| origin.name.is_empty());
        }
    }

    /// Whether bots may show the entry's phrasings and answer to visitors.
    pub fn is_for_bots(&self) -> bool {
        self.on && !self.agents_only
    }

    /// Whether anyone may read the entry in the help center.
    pub fn is_article(&self) -> bool {
        self.public && self.on && self.check_article().is_ok()
    }

    /// The rules for publishing. An entry that breaks one is refused, and is never shown if it was stored anyway.
    fn check_article(&self) -> Result<(), String> {
        if self.public && self.is_flow() {
            return Err("an entry with ask or call cannot be public".into());
        }
        if self.public && self.agents_only {
            return Err("an entry cannot be both public and agents_only: set one of them to false".into());
        }
        check_category(&self.category)
    }

    /// Checks the entry against the limits. The error is a message for the user.
    pub fn validate(&self) -> Result<(), String> {
        if self.questions.len() > QUESTIONS_MAX {
            return Err(format!("an entry can have at most {QUESTIONS_MAX} questions"));
        }
        if let Some(at) = self.questions.iter().position(|it| it.trim().is_empty() || it.len() > QUESTION_BYTES_MAX) {
            return Err(format!("question {} must be 1 to {QUESTION_BYTES_MAX} bytes long", at + 1));
        }
        if self.answer.trim().is_empty() {
            return Err("the answer must not be empty".into());
        }
        if self.actions.len() > ACTIONS_MAX {
            return Err(format!("an entry can have at most {ACTIONS_MAX} actions"));
        }
        for (at, action) in self.actions.iter().enumerate() {
            action.validate(at + 1 == self.actions.len())?;
        }
        if !self.bots.iter().all(|bot| is_line(bot, BOT_NAME_BYTES_MAX)) {
            return Err(format!("a bot name must be 1 to {BOT_NAME_BYTES_MAX} bytes long"));
        }
        let is_name = |name: &String| check_name(name) == Ok(name.as_str());
        if self.former_names.len() > FORMER_NAMES_MAX || !self.former_names.iter().all(is_name) {
            return Err(format!("former_names must be at most {FORMER_NAMES_MAX} valid entry names"));
        }
        self.check_article()?;
        if let Some(Origin { name, page, title, headings, other_titles, .. }) = &self.source {
            let fits = |text: &str, bytes_max| text.is_empty() || is_line(text, bytes_max);
            if !fits(name, SOURCE_NAME_BYTES_MAX) || !fits(page, PAGE_BYTES_MAX) {
                return Err(format!(
                    "a source's name must be at most {SOURCE_NAME_BYTES_MAX} bytes long, and its page {PAGE_BYTES_MAX}"
                ));
            }
            let all_fit = headings.iter().chain(other_titles).chain([title]).all(|it| fits(it, TITLE_BYTES_MAX));
            if headings.len() > HEADINGS_MAX || other_titles.len() > OTHER_TITLES_MAX || !all_fit {
                return Err(format!(
                    "a source can have {HEADINGS_MAX} headings and {OTHER_TITLES_MAX} other titles, and each title \
                     or heading must be one line of at most {TITLE_BYTES_MAX} bytes"
                ));
            }
        }
        self.check_flow()?;
        match json_bytes(self) {
            0..=ENTRY_BYTES_MAX => Ok(()),
            bytes => Err(format!(
                "the entry has {bytes} bytes and the limit is {ENTRY_BYTES_MAX}; shorten the answer or remove questions"
            )),
        }
    }
}

impl Action {
    fn validate(&self, is_last: bool) -> Result<(), String> {
        match self {
            Self::Handoff { .. } | Self::Close(_) if !is_last => {
                Err("an action that hands off or closes the conversation must be last".into())
            }
            Self::Label(label) if !is_line(label, LABEL_BYTES_MAX) => {
                Err(format!("a label must be 1 to {LABEL_BYTES_MAX} bytes long, without control characters"))
            }
            Self::Note(note) if note.trim().is_empty() => Err("a note must not be empty".into()),
            Self::Handoff(EntryHandoff { team: Some(team) }) if !is_team_id(team) => {
                Err("team must be a team ID, such as t3".into())
            }
            Self::Close(reason) if reason.len() > REASON_BYTES_MAX || reason.contains(char::is_control) => {
                Err(format!(
                    "a reason for closing must be at most {REASON_BYTES_MAX} bytes long, without control characters"
                ))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the name of an entry without surrounding whitespace. The error is a message for the user.
pub fn check_name(name: &str) -> Result<&str, String> {
    let name = name.trim();
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        Err(format!("an entry name must be 1 to {NAME_BYTES_MAX} bytes long"))
    } else if name.contains(|c: char| c == '/' || c.is_control()) {
        Err("an entry name must not contain a slash or control characters".into())
    } else if name.bytes().all(|byte| byte == b'.') {
        Err("an entry name must not consist only of dots".into())
    } else {
        Ok(name)
    }
}

/// An empty category means none. The error is a message for the user.
pub fn check_category(category: &str) -> Result<(), String> {
    if category.is_empty() || is_line(category, CATEGORY_BYTES_MAX) {
        return Ok(());
    }
    Err(format!("a category must be one line of at most {CATEGORY_BYTES_MAX} bytes"))
}

pub(crate) fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(usize::MAX, |json| json.len())
}

/// Whether the text is one line that is neither blank nor too long.
pub(crate) fn is_line(text: &str, bytes_max: usize) -> bool {
    !text.trim().is_empty() && text.len() <= bytes_max && !text.contains(char::is_control)
}

fn is_team_id(text: &str) -> bool {
    text.strip_prefix('t').is_some_and(|digits| digits.parse::<u32>().is_ok_and(|id| id.to_string() == digits))
}

fn on_by_default() -> bool {
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn json_has_defaults_and_rejects_unknown_fields() {
        let entry: Entry = from_value(json!({"answer": "Yes"})).unwrap();
        assert_eq!(entry, Entry { answer: "Yes".into(), ..Entry::default() });
        let actions = json!([{"label": "a"}, {"note": "b"}, {"handoff": {"team": null}}, {"close": "c"}]);
        assert_eq!(json!(from_value::<Vec<Action>>(actions.clone()).unwrap()), actions);
        assert_eq!(from_value::<Action>(json!({"handoff": {}})).unwrap(), Action::Handoff(EntryHandoff { team: None }));
        assert!(from_value::<Action>(json!({"handoff": {"agent": "a1"}})).is_err());
        assert!(from_value::<Entry>(json!({"answer": "Yes", "question": "Open?"})).is_err());
        assert!(from_value::<Entry>(json!({})).is_err());
        assert_eq!([Entry::name(), Action::name()], ["KnowledgeEntry", "EntryAction"]);
    }

    #[test]
    fn optional_fields_are_omitted_while_they_have_their_defaults() {
        let stored = r#"{"questions":[],"answer":"","actions":[],"bots":[],"on":true}"#;
        assert_eq!(serde_json::to_string(&Entry::default()).unwrap(), stored);
    }

    #[test]
    fn each_limit_has_its_own_message() {
        let check = |field: &str, value: Value| {
            let mut entry = json!({"answer": "Yes"});
            entry[field] = value;
            from_value::<Entry>(entry).unwrap().validate()
        };
        assert_eq!(check("questions", json!(vec!["a"; 200])), Ok(()));
        assert_eq!(check("actions", json!([{"label": "x".repeat(64)}, {"handoff": {"team": "t3"}}])), Ok(()));
        for (field, value, message) in [
            ("questions", json!(vec!["a"; 201]), "at most 200"),
            ("questions", json!(["a", " "]), "question 2"),
            ("questions", json!(["a".repeat(1_001)]), "question 1"),
            ("answer", json!("\n"), "empty"),
            ("answer", json!("\"".repeat(9_000)), "limit is 16384"),
            ("actions", json!(vec![json!({"label": "a"}); 17]), "at most 16"),
            ("actions", json!([{"label": "x".repeat(65)}]), "label"),
            ("actions", json!([{"note": ""}]), "note"),
            ("actions", json!([{"close": "a\nb"}]), "reason"),
            ("actions", json!([{"close": ""}, {"label": "a"}]), "last"),
            ("actions", json!([{"handoff": {"team": "t03"}}]), "t3"),
            ("bots", json!([""]), "bot name"),
            ("category", json!("a\nb"), "category"),
            ("category", json!("退".repeat(34)), "category"),
        ] {
            assert!(check(field, value).unwrap_err().contains(message), "{message}");
        }
    }

    #[test]
    fn entry_that_was_made_internal_stays_so_whatever_its_source_becomes() {
        for agents_only in [false, true] {
            let mut entry = Entry { agents_only, source: Some(Origin::default()), ..Entry::default() };
            entry.follow_source(Visibility::Bots, Visibility::Agents);
            assert!(entry.agents_only);
            entry.follow_source(Visibility::Agents, Visibility::Public);
            assert_eq!((entry.agents_only, entry.public), (agents_only, !agents_only));
        }
    }

    #[test]
    fn entry_remembers_its_newest_names_once_each() {
        let mut entry = Entry::default();
        for (old, new) in [("A", "B"), ("B", "A"), ("A", "C")] {
            entry.record_rename(old, new);
        }
        assert_eq!(entry.former_names, ["B", "A"]);
        (0..9).for_each(|number| entry.record_rename(&number.to_string(), "C"));
        assert_eq!((entry.former_names.len(), entry.former_names[0].as_str()), (FORMER_NAMES_MAX, "A"));
    }

    #[test]
    fn names_are_trimmed_and_fit_in_a_path() {
        assert_eq!(check_name(" 退货 policy? "), Ok("退货 policy?"));
        for name in ["", " ", "..", "a/b", "a\tb", &"退".repeat(34)] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }
}
