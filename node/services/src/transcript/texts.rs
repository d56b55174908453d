//! The fixed texts of emails and transcripts in all languages. Invariant: each text exists in each language.

mod translations;

use proto::model::email::EmailLanguage;
use translations::{ARABIC, FRENCH, GERMAN, JAPANESE, KOREAN, PORTUGUESE, RUSSIAN, SPANISH, TRADITIONAL_CHINESE};

/// The texts of one language.
pub struct Texts {
    pub lang: &'static str,
    /// Subject of an email with missed messages. The site's name follows.
    pub missed: &'static str,
    pub missed_intro: &'static str,
    /// Precedes the visitor's message that the missed ones answer.
    pub question: &'static str,
    /// Shown below missed messages if the visitor can reply by email.
    pub answer: &'static str,
    /// Shown instead of `answer` if the conversation is end-to-end encrypted.
    pub open_chat: &'static str,
    /// Precedes the link to the visitor's page.
    pub view_chat: &'static str,
    /// Text of the email that asks a recipient to confirm the address.
    pub confirm_intro: &'static str,
    /// Explains the button of the confirmation page.
    pub confirm_about: &'static str,
    pub confirm: &'static str,
    pub confirmed: &'static str,
    pub invalid_link: &'static str,
    pub unsubscribe: &'static str,
    pub unsubscribed: &'static str,
    pub undo: &'static str,
    pub resubscribed: &'static str,
    /// Explains the button of the unsubscribe page.
    pub unsubscribe_about: &'static str,
    pub unsubscribe_prompt: &'static str,
    /// Subject of a transcript. The site's name follows.
    pub transcript: &'static str,
    pub visitor: &'static str,
    /// The `strftime` format for times.
    pub time_format: &'static str,
    pub cut: &'static str,
    pub recalled: &'static str,
    /// Marks a note or a third party's email in a transcript.
    pub private: &'static str,
}

/// Sentences in the emails of earlier releases. Replies can still quote them.
pub const EARLIER: [&str; 3] = [
    "You were away when this was written:",
    "To answer, reply to this e-mail.",
    "No more e-mails about missed messages:",
];

const ENGLISH: Texts = Texts {
    lang: "en",
    missed: "New messages from",
    missed_intro: "You received new messages while you were away:",
    question: "Your last message:",
    answer: "Reply to this email to continue the conversation.",
    open_chat: "This chat is end-to-end encrypted. To read and reply, open it in the browser that you used before.",
    view_chat: "View conversation:",
    confirm_intro: "You have new messages. Someone asked us to send them to this email address. If that was you, please confirm below. Otherwise, you can ignore this email. Please use the link: replying to this email does not confirm your address or continue the chat.",
    confirm_about: "Confirm that this is your address, and we will email you the replies that you missed in our chat. If you did not ask for this, close this page.",
    confirm: "Send messages to this address",
    confirmed: "Thank you. We will send any messages you miss to this address.",
    invalid_link: "This link is no longer valid. Use the link in our latest email.",
    unsubscribe: "Unsubscribe from emails about missed messages:",
    unsubscribed: "You have been unsubscribed from emails about missed messages.",
    undo: "Undo",
    resubscribed: "You will get emails about missed messages again.",
    unsubscribe_about: "We email you the replies that you have not read in our chat. If you unsubscribe, you can still read them there.",
    unsubscribe_prompt: "Unsubscribe from emails about missed messages",
    transcript: "Transcript:",
    visitor: "Visitor",
    time_format: "%-d %B %Y, %H:%M",
    cut: "Some messages are not shown.",
    recalled: "(unsent)",
    private: "Not shared with the customer",
};

const CHINESE: Texts = Texts {
    lang: "zh",
    missed: "您有新消息：",
    missed_intro: "您离开期间收到以下消息：",
    question: "您的上一条消息：",
    answer: "直接回复此邮件即可继续对话。",
    open_chat: "此对话已端到端加密。请在之前使用的浏览器中打开对话，查看并回复。",
    view_chat: "查看对话：",
    confirm_intro: "您有新消息。有人留下了此邮箱地址以接收消息。如果是您本人，请确认；否则请忽略本邮件。请使用链接：回复本邮件无法确认邮箱地址，也无法继续对话。",
    confirm_about: "请确认这是您的邮箱，我们会把您在对话中错过的回复发送给您。如果不是您本人的操作，请关闭此页面。",
    confirm: "确认用此邮箱接收消息",
    confirmed: "谢谢。您错过的消息将发送到此邮箱。",
    invalid_link: "此链接已失效，请使用我们最新邮件中的链接。",
    unsubscribe: "不再接收未读消息邮件：",
    unsubscribed: "您将不再收到未读消息邮件。",
    undo: "撤销",
    resubscribed: "您将继续收到未读消息邮件。",
    unsubscribe_about: "我们会通过邮件发送您在对话中未读的回复。退订后，您仍可在对话中查看。",
    unsubscribe_prompt: "不再接收未读消息邮件",
    transcript: "聊天记录：",
    visitor: "访客",
    time_format: "%Y年%-m月%-d日 %H:%M",
    cut: "还有更多内容未显示。",
    recalled: "（已撤回）",
    private: "未与客户共享",
};

pub const ALL: [&Texts; 11] = [
    &ENGLISH,
    &CHINESE,
    &TRADITIONAL_CHINESE,
    &JAPANESE,
    &KOREAN,
    &SPANISH,
    &PORTUGUESE,
    &FRENCH,
    &GERMAN,
    &RUSSIAN,
    &ARABIC,
];

pub fn of(language: EmailLanguage) -> &'static Texts {
    match language {
        EmailLanguage::English => &ENGLISH,
        EmailLanguage::Chinese => &CHINESE,
    }
}

/// Subject and text of a test email.
pub fn test_email_texts(language: EmailLanguage) -> (&'static str, &'static str) {
    match language {
        EmailLanguage::English => ("Test email", "Email delivery is working for this site."),
        EmailLanguage::Chinese => ("测试邮件", "本站点的邮件可以正常送达。"),
    }
}

/// Returns the texts of an email with messages left outside business hours: the start of its subject, its first line,
/// and the heading of the visitor's details.
pub fn form_email_texts(language: EmailLanguage) -> [&'static str; 3] {
    match language {
        EmailLanguage::English => {
            ["Message from", "A visitor left a message outside business hours:", "Visitor details:"]
        }
        EmailLanguage::Chinese => ["访客留言：", "访客在非工作时间留言：", "访客信息："],
    }
}

/// The texts for a reader's language tag: English if there is no translation, and the site's language if there is no
/// tag.
pub fn for_reader(tag: Option<&str>, site: EmailLanguage) -> &'static Texts {
    let Some(tag) = tag.map(str::to_ascii_lowercase) else { return of(site) };
    let mut parts = tag.split(['-', '_']);
    match (parts.next(), parts.next()) {
        // A script comes before a region, so `zh-Hans-HK` is Simplified Chinese.
        (Some("zh"), Some("hant" | "tw" | "hk" | "mo")) => &TRADITIONAL_CHINESE,
        (language, _) => ALL.into_iter().find(|texts| Some(texts.lang) == language).unwrap_or(&ENGLISH),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visitor_language_takes_precedence_over_site_language() {
        assert_eq!(for_reader(None, EmailLanguage::Chinese).lang, "zh");
        let variants = [("zh-CN", "zh"), ("ZH", "zh"), ("zh-Hans-HK", "zh"), ("zh_HK", "zh-TW"), ("zh-Hant", "zh-TW")];
        let others = [("en-US", "en"), ("pt-BR", "pt"), ("zhx", "en"), ("", "en")];
        for (tag, lang) in variants.into_iter().chain(others).chain(ALL.map(|texts| (texts.lang, texts.lang))) {
            assert_eq!(for_reader(Some(tag), EmailLanguage::Chinese).lang, lang, "{tag}");
        }
    }
}
