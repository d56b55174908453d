//! Composes the emails that notify an agent of a change to how they sign in, in English or Chinese.

use super::compose::{EmailParts, message, page, paragraph, sender_name};
use channels::email::one_line;
use lettre::message::Mailbox;
use lettre::{Address, Message};
use node_services::transcript::texts;
use proto::model::email::EmailRules;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Changed {
    Password,
    Address,
    /// A second factor, the recovery codes, or the link to single sign-on.
    Methods,
}

pub struct ChangeEmail<'a> {
    pub changed: Changed,
    pub to: Address,
    pub site: &'a str,
    pub username: &'a str,
}

impl ChangeEmail<'_> {
    /// # Errors
    /// The email cannot be composed.
    pub fn write(self, from: &Address, rules: &EmailRules) -> Result<Message, String> {
        let (site, username) = (one_line(self.site), one_line(self.username));
        let (english, chinese) = match self.changed {
            Changed::Password => ("Your password was changed", "您的密码已更改"),
            Changed::Address => ("Your email address was changed", "您的邮箱已更改"),
            Changed::Methods => ("Your sign-in methods were changed", "您的登录方式已更改"),
        };
        let (lang, subject, account, advice) = if texts::for_reader(None, rules.language).lang.starts_with("zh") {
            let account = format!("站点：{site}\n用户名：{username}");
            ("zh", chinese, account, "如果您对此更改不知情，请立即联系管理员重置您的登录方式。")
        } else {
            let account = format!("Site: {site}\nUsername: {username}");
            ("en", english, account, "If you did not expect this change, ask an admin to reset your sign-in now.")
        };
        let text = format!("{subject}\n\n{account}\n\n{advice}\n");
        let html = page(lang, &[paragraph(subject), paragraph(&account), paragraph(advice)].concat());
        let mut id = [0; 16];
        getrandom::fill(&mut id).map_err(|error| error.to_string())?;
        let (to, subject) = (Mailbox::new(None, self.to), subject.to_owned());
        let parts = EmailParts { to, reply_to: None, subject, text, html, unsubscribe: None };
        message(from, &sender_name(self.site, &rules.sender), &format!("{}.change", hex::encode(id)), parts)
    }
}
