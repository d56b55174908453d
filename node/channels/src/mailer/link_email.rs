//! Composes the emails that carry an agent's password link. They are in the console's languages, English and Chinese.

use super::compose::{EmailParts, link, message, page, paragraph, sender_name};
use channels::email::one_line;
use lettre::message::Mailbox;
use lettre::{Address, Message};
use node_services::transcript::texts;
use proto::model::email::EmailRules;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkPurpose {
    /// From an admin, to an agent who has no password yet.
    Invitation,
    /// From an admin, to an agent who has one.
    NewPassword,
    /// Requested with "Forgot password".
    Reset,
}

/// An email with a password link.
pub struct LinkEmail<'a> {
    pub purpose: LinkPurpose,
    pub to: Address,
    pub site: &'a str,
    pub username: &'a str,
    pub url: &'a str,
    /// The reader's language tag, if it is known.
    pub language: Option<&'a str>,
}

impl LinkEmail<'_> {
    /// # Errors
    /// The email cannot be composed.
    pub fn write(self, from: &Address, rules: &EmailRules) -> Result<Message, String> {
        let is_chinese = texts::for_reader(self.language, rules.language).lang.starts_with("zh");
        let (site, username) = (one_line(self.site), one_line(self.username));
        let (subject, intro, closing) = wording(self.purpose, is_chinese, &site);
        let (lang, account, action) = match is_chinese {
            true => ("zh", format!("站点：{site}\n用户名：{username}"), "设置密码："),
            false => ("en", format!("Site: {site}\nUsername: {username}"), "Set your password:"),
        };
        let text = format!("{intro}\n\n{account}\n\n{action}\n{}\n\n{closing}\n", self.url);
        let body = [paragraph(intro), paragraph(&account), link(action, self.url), paragraph(closing)].concat();
        let mut id = [0; 16];
        getrandom::fill(&mut id).map_err(|error| error.to_string())?;
        let to = Mailbox::new(None, self.to);
        let parts = EmailParts { to, reply_to: None, subject, text, html: page(lang, &body), unsubscribe: None };
        message(from, &sender_name(self.site, &rules.sender), &format!("{}.link", hex::encode(id)), parts)
    }
}

/// The subject, the first paragraph and the last one.
fn wording(purpose: LinkPurpose, is_chinese: bool, site: &str) -> (String, &'static str, &'static str) {
    const THREE_DAYS: &str = "The link works once and expires in 3 days.";
    const THREE_DAYS_CHINESE: &str = "此链接只能使用一次，3 天内有效。";
    match (purpose, is_chinese) {
        (LinkPurpose::Invitation, false) => {
            (format!("Join {site} on Everdesk"), "You are invited to join the support team.", THREE_DAYS)
        }
        (LinkPurpose::Invitation, true) => (format!("邀请您加入 {site}"), "您已受邀加入客服团队。", THREE_DAYS_CHINESE),
        (LinkPurpose::NewPassword, false) => {
            (format!("Set a new password for {site}"), "An admin sent you a link to set a new password.", THREE_DAYS)
        }
        (LinkPurpose::NewPassword, true) => {
            (format!("设置 {site} 的新密码"), "管理员向您发送了设置新密码的链接。", THREE_DAYS_CHINESE)
        }
        (LinkPurpose::Reset, false) => (
            format!("Reset your password for {site}"),
            "We received a request to reset your password.",
            "The link works once and expires in 1 hour. If you did not request it, you can ignore this email.",
        ),
        (LinkPurpose::Reset, true) => (
            format!("重置 {site} 的密码"),
            "我们收到了重置您密码的请求。",
            "此链接只能使用一次，1 小时内有效。如果不是您本人操作，请忽略本邮件。",
        ),
    }
}
