//! A site's name and email settings, which the mailer and mailboxes share.

use channels::email::one_line;
use lettre::Address;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::transcript::DisplayNames;
use node_sockets::calls::meta::read_meta;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::SiteId;
use proto::model::email::EmailRules;

/// The maximum characters of a sender name that the site chose. The site's own name follows it.
const SENDER_CHARS_MAX: usize = 60;

/// A site, as its emails present it.
pub struct Site<'a> {
    pub id: SiteId,
    pub name: &'a str,
    pub rules: &'a EmailRules,
    pub clock: &'a SiteClock,
    pub names: &'a DisplayNames,
    /// The reply address, without a signature. `None`: replies do not reach the conversation.
    pub replies_to: Option<&'a Address>,
}

impl Site<'_> {
    /// The name that is used in subjects, and for agents who have no display name.
    pub fn sender(&self) -> String {
        let chosen = Some(self.rules.sender.as_str()).filter(|sender| !sender.is_empty());
        one_line(chosen.or(self.names.site.as_deref()).unwrap_or(self.name))
    }

    /// The name in `From` of the cluster's emails.
    pub fn sender_name(&self) -> String {
        sender_name(self.name, &self.sender())
    }
}

/// The sender's name in mail programs. All sites use the same address, so a chosen name is followed by the site's own
/// name.
pub(crate) fn sender_name(site: &str, chosen: &str) -> String {
    let (chosen, own) = (one_line(chosen), one_line(site));
    match chosen.to_lowercase() {
        folded if folded.is_empty() => own,
        folded if folded == own.to_lowercase() => chosen,
        _ => format!("{} ({own})", chosen.chars().take(SENDER_CHARS_MAX).collect::<String>()),
    }
}

/// A site's name and email settings.
pub fn site_email_settings(app: &App, site: SiteId) -> Result<(String, EmailRules), Problem> {
    read_meta(app, |state| {
        let name = state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default();
        (name, state.site_emails.get(&site).map(|row| row.rules.clone()).unwrap_or_default())
    })
}
