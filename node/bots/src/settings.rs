//! The settings of bots and LLMs, as the API exposes them and the meta group stores them.
//! Invariant: settings that this build cannot read count as a bot or LLM that does not exist.

use super::patterns::CompiledPatterns;
use bots::{CustomText, Steps};
use chat::limits::{CHOICES_MAX, DEVICE_BYTES_MAX};
use knowledge::detect::{LineClass, Phrases};
use node_sockets::conditions::{ConditionView, normalized};
use proto::ids::{BotId, TeamId};
use proto::model::bot::{BotCandidate, BotDesk, BotParameters};
use proto::model::desk::Condition;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::{Arc, OnceLock};
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_64;

/// The conditions of all of a site's bots go into the log with each conversation's first message.
const CONDITIONS_BYTES_MAX: usize = 2 << 10;
const PATTERNS_MAX: usize = 16;
const TEXTS_MAX: usize = 100;
const PHRASES_MAX: usize = 100;
const PHRASE_BYTES_MAX: usize = 100;
const INSTRUCTIONS_BYTES_MAX: usize = 4 << 10;

/// A bot's settings. In a request, omitted fields stay unchanged, or get their defaults in a new bot.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BotSettings {
    /// A bot that is off takes no conversations, and hands off the ones that it has.
    pub on: bool,
    /// The name that visitors see, up to 64 bytes. If empty, the bot's name is used.
    pub display_name: String,
    /// The bot takes a new conversation if all of these conditions match.
    #[schema(max_items = 32)]
    pub when: Vec<ConditionView>,
    pub hours: BotHours,
    /// Of the bots that match, the one with the highest priority takes the conversation.
    pub priority: u8,
    /// The confidence from which the bot answers with an entry.
    #[schema(minimum = 0, maximum = 1)]
    pub threshold: f64,
    pub steps: Steps,
    /// Additional entities to save as conversation attributes.
    #[schema(max_items = 16)]
    pub patterns: Vec<EntityPattern>,
    /// The team that gets handoffs, unless the visitor or the entry chose one. If null, the routing rules decide.
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// Seconds before a question without an answer is handed off.
    #[schema(minimum = 5, maximum = 300)]
    pub answer_s: u32,
    /// Seconds without a question before the bot closes the conversation.
    #[schema(minimum = 60, maximum = 86400)]
    pub idle_s: u32,
    /// For this many seconds after an agent's conversation, the visitor's next one skips the bot. If null, the site's
    /// `sticky_s` is used.
    #[schema(maximum = 604800)]
    pub cooldown_s: Option<u32>,
    /// The name of the LLM connector that answers when no entry matches.
    pub llm: Option<String>,
    /// Instructions for the LLM, such as the tone to use. Up to 4 KiB.
    pub instructions: String,
    /// Accepts LLM answers that cite no entry.
    pub allow_unsourced: bool,
    /// The LLM answers everything except buttons and questions that equal a phrasing of exactly one entry. While the
    /// LLM is over its limits, word matching answers.
    pub llm_decides: bool,
    /// Ends an answer with a link to the page that it comes from.
    pub source_links: bool,
    /// Makes this a custom bot: questions go to the site's webhooks for the kind `question`.
    pub webhook: bool,
    /// The names of plug-ins that get each question, in this order, before the knowledge base does.
    #[schema(max_items = 4)]
    pub plugins: Vec<String>,
    /// Adds the buttons "That helped" and "That didn't help" to answers.
    pub feedback: bool,
    /// The names of the entries that the bot offers as buttons when it greets a visitor.
    #[schema(max_items = 6)]
    pub menu: Vec<String>,
    /// Replacements for the built-in texts.
    #[schema(max_items = 100)]
    pub texts: Vec<CustomText>,
    /// Additional phrases for lines that are not questions.
    #[schema(max_items = 100)]
    pub phrases: Vec<BotPhrase>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BotPhrase {
    pub class: LineClass,
    /// Up to 100 bytes. Case and punctuation do not matter.
    pub text: String,
}

impl Default for BotSettings {
    fn default() -> BotSettings {
        BotSettings {
            on: true,
            display_name: String::new(),
            when: Vec::new(),
            hours: BotHours::Always,
            priority: 0,
            threshold: 0.3,
            steps: Steps::default(),
            patterns: Vec::new(),
            team: None,
            answer_s: 30,
            idle_s: 900,
            cooldown_s: None,
            llm: None,
            instructions: String::new(),
            allow_unsourced: false,
            llm_decides: false,
            source_links: true,
            webhook: false,
            plugins: Vec::new(),
            feedback: false,
            menu: Vec::new(),
            texts: Vec::new(),
            phrases: Vec::new(),
        }
    }
}

/// When a bot takes conversations: always, during business hours, or outside them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum BotHours {
    Always,
    Open,
    Closed,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EntityPattern {
    /// The conversation attribute that gets the value.
    pub attribute: String,
    /// A regular expression. The value is its first group, or else the whole match.
    pub regex: String,
}

/// What the meta group stores for a bot.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct StoredBot {
    pub settings: BotSettings,
    /// The hash of an uploaded model file.
    pub model_file: Option<String>,
}

/// A bot whose settings were checked, except for its patterns.
pub struct Bot {
    pub name: String,
    pub id: BotId,
    pub stored: StoredBot,
    /// The stored JSON, which shows whether the settings have changed.
    pub json: String,
    /// Set at the first question, if they fit in the site's budget.
    pub(super) patterns: OnceLock<Arc<CompiledPatterns>>,
    pub phrases: Phrases,
    when: Vec<Condition>,
}

pub fn bot_id(name: &str) -> BotId {
    // 48 bits keep the id short, and a site has at most 50 bots.
    BotId(xxh3_64(name.as_bytes()) >> 16)
}

/// The conditions of a bot or an experiment, as commands carry them.
pub(crate) fn conditions(views: &[ConditionView]) -> Result<Vec<Condition>, String> {
    let when = normalized(views).ok_or("when: a condition needs exactly one operator")?;
    if proto::codec::encode_bare(&when).len() > CONDITIONS_BYTES_MAX {
        return Err("when: all conditions together must be at most 2 KiB".to_owned());
    }
    Ok(when)
}

impl Bot {
    /// # Errors
    /// The settings are invalid. The text gives the reason.
    pub fn new(name: &str, stored: StoredBot) -> Result<Bot, String> {
        let settings = &stored.settings;
        if let Some(fault) = settings.fault() {
            return Err(fault.to_owned());
        }
        let when = conditions(&settings.when)?;
        let mut phrases = Phrases::default();
        for BotPhrase { class, text } in &settings.phrases {
            if text.len() > PHRASE_BYTES_MAX || !phrases.add(text, *class) {
                return Err("phrases: text must contain a word, and be at most 100 bytes".to_owned());
            }
        }
        let json = serde_json::to_string(&stored).expect("settings are plain data");
        Ok(Bot { name: name.to_owned(), id: bot_id(name), stored, json, patterns: OnceLock::new(), phrases, when })
    }

    pub fn parse(name: &str, json: &str) -> Option<Bot> {
        let mut stored: StoredBot = serde_json::from_str(json).ok()?;
        super::demo::update_condition(name, &mut stored.settings);
        let bot = Bot::new(name, stored).ok()?;
        Some(Bot { json: json.to_owned(), ..bot })
    }

    /// A copy for a test. It shares the compiled patterns.
    pub fn with_llm_decides(&self, llm_decides: bool) -> Bot {
        let mut stored = self.stored.clone();
        stored.settings.llm_decides = llm_decides;
        let bot = Bot::new(&self.name, stored).expect("the other settings were checked");
        Bot { patterns: self.patterns.clone(), ..bot }
    }

    pub fn settings(&self) -> &BotSettings {
        &self.stored.settings
    }

    /// The name that visitors see.
    pub fn display_name(&self) -> &str {
        Some(self.settings().display_name.trim()).filter(|name| !name.is_empty()).unwrap_or(&self.name)
    }

    /// Whether a visitor meets the bot's conditions, regardless of its hours.
    pub fn is_for(&self, visitor: &proto::model::desk::RoutingRequest, version: u16) -> bool {
        chat::matches_all(&self.when, visitor, version)
    }

    /// `None` if the bot takes no conversations now. Without `desk`, business hours are not known yet.
    pub fn candidate(&self, desk: Option<&BotDesk>) -> Option<BotCandidate> {
        let BotSettings { on, hours, team, answer_s, idle_s, cooldown_s, .. } = *self.settings();
        let is_on_duty =
            hours == BotHours::Always || desk.is_some_and(|desk| desk.is_closed == (hours == BotHours::Closed));
        let (name, answer_ms, idle_ms) = (self.display_name().to_owned(), answer_s * 1_000, idle_s * 1_000);
        (on && is_on_duty).then(|| BotCandidate {
            when: self.when.clone(),
            cooldown_ms: cooldown_s.map_or(desk.map_or(0, |desk| desk.sticky_ms), |seconds| u64::from(seconds) * 1_000),
            terms: BotParameters { bot: self.id, name, answer_ms, idle_ms, team },
        })
    }
}

impl BotSettings {
    fn fault(&self) -> Option<&'static str> {
        Some(match () {
            () if self.display_name.len() > DEVICE_BYTES_MAX || self.display_name.contains(char::is_control) => {
                "display_name must be one line of at most 64 bytes"
            }
            () if !(0.0..=1.0).contains(&self.threshold) => "threshold must be 0 to 1",
            () if self.patterns.len() > PATTERNS_MAX => "a bot can have at most 16 patterns",
            () if self.plugins.len() > 4 => "a bot can have at most 4 plug-ins",
            () if !(5..=300).contains(&self.answer_s) => "answer_s must be 5 to 300",
            () if !(60..=86_400).contains(&self.idle_s) => "idle_s must be 60 to 86400",
            () if self.cooldown_s.is_some_and(|seconds| seconds > 604_800) => "cooldown_s must be at most 604800",
            () if self.instructions.len() > INSTRUCTIONS_BYTES_MAX => "instructions must be at most 4096 bytes",
            () if self.menu.len() > CHOICES_MAX => "menu can have at most 6 entries",
            () if self.menu.iter().any(|name| knowledge::check_name(name).is_err()) => {
                "menu must list names of entries"
            }
            () if self.texts.len() > TEXTS_MAX => "a bot can have at most 100 texts",
            () if self.phrases.len() > PHRASES_MAX => "a bot can have at most 100 phrases",
            () => return self.texts.iter().find_map(CustomText::fault),
        })
    }
}

/// An LLM's settings. In a request, omitted fields stay unchanged, or get their defaults in a new connector.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LlmSettings {
    pub on: bool,
    pub format: llm::Format,
    /// The service's base URL, such as `https://llm.example.com/v1`.
    pub url: String,
    /// The model's name, or the bot ID for Coze. Dify does not use it.
    pub model: String,
    /// The most tokens that the site may use per day (UTC). 0 means no limit.
    pub daily_tokens: u64,
    /// Lets agents use this LLM to draft, rewrite, summarize and translate.
    pub assist: bool,
    /// Replaces card numbers, ID numbers, phone numbers and email addresses with placeholders. Default: true.
    pub mask: bool,
    /// Fields that are added to each request, such as `reasoning_effort` or Dify's `inputs`. Null removes a field.
    /// Up to 4 KiB. It is replaced as a whole, and omitted from responses if empty.
    #[serde(skip_serializing_if = "Map::is_empty")]
    #[schema(value_type = Object)]
    pub extra: Map<String, Value>,
}

impl Default for LlmSettings {
    fn default() -> LlmSettings {
        let (url, model, extra) = (String::new(), String::new(), Map::new());
        LlmSettings {
            on: true,
            format: llm::Format::default(),
            url,
            model,
            daily_tokens: 0,
            assist: false,
            mask: true,
            extra,
        }
    }
}

impl LlmSettings {
    /// The JSON to store. It omits the default of `mask`, so that it is readable before `Feature::LlmMask`.
    pub fn to_stored(&self) -> String {
        let mut fields: Map<String, Value> =
            serde_json::to_value(self).and_then(serde_json::from_value).expect("settings are a plain object");
        if self.mask {
            fields.remove("mask");
        }
        Value::Object(fields).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn bot(settings: serde_json::Value) -> Result<Bot, String> {
        Bot::new("shop", StoredBot { settings: serde_json::from_value(settings).unwrap(), model_file: None })
    }

    #[test]
    fn stored_bots_keep_their_settings_and_default_the_omitted_ones() {
        let earlier = Bot::parse("shop", r#"{"settings":{},"model_file":null}"#).unwrap();
        assert!(earlier.settings().source_links && !earlier.settings().llm_decides);
        let stored = bot(json!({ "feedback": true, "llm_decides": true, "source_links": false })).unwrap().json;
        let changed = Bot::parse("shop", &stored).unwrap();
        assert!(changed.settings().feedback && changed.settings().llm_decides && !changed.settings().source_links);
    }

    #[test]
    fn llm_masks_unless_its_stored_settings_turn_that_off() {
        for mask in [true, false] {
            let stored = LlmSettings { mask, ..LlmSettings::default() }.to_stored();
            assert_eq!(stored.contains("mask"), !mask, "{stored}");
            assert_eq!(serde_json::from_str::<LlmSettings>(&stored).unwrap().mask, mask);
        }
    }

    #[test]
    fn unusable_dialog_settings_are_refused() {
        for settings in [
            json!({ "menu": vec!["Returns"; 7] }),
            json!({ "phrases": [{ "class": "yes", "text": "!" }] }),
            json!({ "texts": [{ "language": "en-US", "name": "greeting", "text": "Hi" }] }),
            json!({ "texts": [{ "language": "en", "name": "greeting", "text": " " }] }),
            json!({ "texts": [{ "language": "en", "name": "person", "text": "two\nlines" }] }),
        ] {
            assert!(bot(settings.clone()).is_err(), "{settings}");
        }
    }
}
