//! The built-in messages of bots, and a site's replacements for them.

use proto::client::limits::CHOICE_BYTES_MAX;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const TEXT_BYTES_MAX: usize = 1_000;

/// A built-in text. The last seven are the labels of buttons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = BotTextName)]
pub enum TextName {
    Greeting,
    Acknowledgment,
    Thanks,
    Goodbye,
    Suggestions,
    Which,
    Rephrase,
    Apology,
    Handoff,
    NoAnswer,
    Closed,
    ClosedHandoff,
    SignIn,
    Invalid,
    Confirmation,
    NotFound,
    Unchanged,
    Waiting,
    NoValue,
    Unconfirmed,
    Source,
    Pages,
    Person,
    Helped,
    NotHelped,
    LeaveMessage,
    KeepAsking,
    Confirm,
    Cancel,
}

/// Replaces a built-in text in one language.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = BotText)]
pub struct CustomText {
    /// A language code without a region, such as `en`, `zh` or `de`.
    pub language: String,
    pub name: TextName,
    /// Up to 1,000 bytes of Markdown, or one line of up to 200 bytes for a button.
    pub text: String,
}

/// The texts for one conversation.
pub(crate) struct Texts<'a> {
    custom: &'a [CustomText],
    pub language: &'a str,
}

impl<'a> Texts<'a> {
    /// `written` is the language of the visitor's script, if that shows one. Otherwise, the language of the visitor's
    /// browser applies if the site has texts in it.
    pub fn new(custom: &'a [CustomText], written: Option<&'a str>, browser: &'a str) -> Texts<'a> {
        let browser = browser.split(['-', '_']).next().unwrap_or_default();
        let has_texts = !matches!(browser, "zh" | "ja" | "ko") && custom.iter().any(|text| text.language == browser);
        Texts { custom, language: written.unwrap_or(if has_texts { browser } else { "en" }) }
    }

    pub fn get(&self, name: TextName) -> String {
        let custom = |language: &str| self.custom.iter().find(|text| text.name == name && text.language == language);
        let (english, chinese) = name.built_in();
        let (fallback, built_in) = if self.language == "zh" { ("zh", chinese) } else { ("en", english) };
        custom(self.language).or_else(|| custom(fallback)).map_or(built_in, |text| text.text.as_str()).to_owned()
    }
}

impl CustomText {
    /// Why the text cannot be used.
    pub fn fault(&self) -> Option<&'static str> {
        use TextName::{Cancel, Confirm, Helped, KeepAsking, LeaveMessage, NotHelped, Person};
        let CustomText { language, name, text } = self;
        let is_button = matches!(name, Person | Helped | NotHelped | LeaveMessage | KeepAsking | Confirm | Cancel);
        if !(2..=3).contains(&language.len()) || !language.bytes().all(|byte| byte.is_ascii_lowercase()) {
            Some("texts: language must be a code of 2 or 3 lower-case letters, such as en")
        } else if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX {
            Some("texts: text must be 1 to 1000 bytes")
        } else if text.contains(|c: char| c.is_control() && c != '\n') {
            Some("texts: text must not contain control characters")
        } else if is_button && (text.len() > CHOICE_BYTES_MAX || text.contains('\n')) {
            Some("texts: the text of a button must be one line of at most 200 bytes")
        } else {
            None
        }
    }
}

impl TextName {
    /// The text in English and Chinese.
    fn built_in(self) -> (&'static str, &'static str) {
        match self {
            TextName::Greeting => ("Hi! How can I help you?", "您好！请问有什么可以帮您？"),
            TextName::Acknowledgment => {
                ("OK. Let me know if you need anything else.", "好的，还有其他问题可以随时问我。")
            }
            TextName::Thanks => {
                ("You're welcome! Let me know if you need anything else.", "不客气！还有其他问题可以随时问我。")
            }
            TextName::Goodbye => ("Thanks for getting in touch. Goodbye!", "感谢您的咨询，再见！"),
            TextName::Suggestions => ("I'm not sure I understood. Did you mean one of these?", "您是想问以下问题吗？"),
            TextName::Which => ("Which one do you mean?", "请问是哪一个？"),
            TextName::Rephrase => (
                "Sorry, I don't have an answer to that. Could you rephrase your question?",
                "抱歉，我没有找到答案。可以换个说法吗？",
            ),
            TextName::Apology => (
                "Sorry that didn't help. You can rephrase your question, or choose an option.",
                "抱歉没能帮到您。您可以换个说法，或选择以下选项。",
            ),
            TextName::Handoff => ("I'll pass this conversation to our team.", "正在为您转接人工客服。"),
            TextName::NoAnswer => (
                "Sorry, I can't answer that. I'll pass this conversation to our team.",
                "抱歉，这个问题我无法回答，正在为您转接人工客服。",
            ),
            TextName::Closed => (
                "Our team can help with that, but is away right now. You can leave a message, or keep asking me.",
                "这需要人工客服处理，但现在是非工作时间。您可以留言，也可以继续问我。",
            ),
            TextName::ClosedHandoff => (
                "Our team is away right now. Leave your message here, and they'll reply when they're back.",
                "现在是非工作时间。请在这里留言，客服上班后会回复您。",
            ),
            TextName::SignIn => (
                "Please sign in on our website first, so that I know it's you.",
                "请先在网站上登录，以便确认您的身份。",
            ),
            TextName::Invalid => (
                "Sorry, that doesn't look right. Try again, or write \"cancel\".",
                "抱歉，输入的内容不正确。请重试，或回复“取消”。",
            ),
            TextName::Confirmation => ("Please check this and confirm.", "请核对以下信息并确认。"),
            TextName::NotFound => ("Sorry, I couldn't find that.", "抱歉，没有找到相关记录。"),
            TextName::Unchanged => ("OK, nothing has been changed.", "好的，没有做任何更改。"),
            TextName::Waiting => ("Sure, take your time.", "好的，不着急。"),
            TextName::NoValue => (
                "No problem. Send it when you find it, or ask our team to help.",
                "没关系。找到后可以直接发给我，也可以转人工处理。",
            ),
            TextName::Unconfirmed => {
                ("Nothing has been changed yet. Please choose an option.", "目前还没有做任何更改，请选择下方的选项。")
            }
            TextName::Source => ("Source", "来源"),
            TextName::Pages => ("These pages may help:", "这些页面可能对您有帮助："),
            TextName::Confirm => ("Confirm", "确认"),
            TextName::Cancel => ("Cancel", "取消"),
            TextName::Person => ("Talk to a person", "转人工"),
            TextName::Helped => ("That helped", "有帮助"),
            TextName::NotHelped => ("That didn't help", "没有帮助"),
            TextName::LeaveMessage => ("Leave a message", "留言"),
            TextName::KeepAsking => ("Ask another question", "继续提问"),
        }
    }
}
