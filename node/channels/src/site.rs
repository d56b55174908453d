//! A site's name and email settings, and how its emails show a chat. The mailer and mailboxes share them.

use crate::accounts::{self, LiveAccount};
use channels::email::{MailServer, SentText, one_line};
use lettre::Address;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::transcript::{DisplayNames, Line, Locale, lines, texts};
use node_sockets::calls::meta::read_meta;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, Party};
use proto::model::email::{EmailLanguage, EmailRules};
use proto::version::Feature;
use std::sync::Arc;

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

    /// The messages among the events, under the names that a visitor sees.
    pub(crate) fn lines(&self, events: &[Event], reader: &Locale, visitor: Option<&str>) -> Vec<Line> {
        let mut lines = lines(events, false, names(&self.sender(), reader.texts.visitor));
        self.names.apply(&mut lines, &one_line(visitor.unwrap_or(reader.texts.visitor)));
        lines
    }
}

/// The sender's name in mail programs. All sites use the same address, so a chosen name is followed by the site's own
/// name.
pub fn sender_name(site: &str, chosen: &str) -> String {
    let (chosen, own) = (one_line(chosen), one_line(site));
    match chosen.to_lowercase() {
        folded if folded.is_empty() => own,
        folded if folded == own.to_lowercase() => chosen,
        _ => format!("{} ({own})", chosen.chars().take(SENDER_CHARS_MAX).collect::<String>()),
    }
}

/// The mailbox that sends the site's own emails: the chosen one, or else the oldest that can send.
pub fn site_mailbox(app: &App, site: SiteId) -> Option<Arc<LiveAccount>> {
    // Until the upgrade is finalized, every node must choose as release 0.5.0 does.
    let is_candidate = |account: &Arc<LiveAccount>| {
        let is_preferred =
            app.cluster.has(Feature::Outbox) || app.mailer.is_none() && account.settings.sends_site_emails;
        is_preferred && MailServer::smtp(account).is_some()
    };
    let candidates = accounts::mailboxes(app, site).into_iter().filter(is_candidate);
    candidates.min_by_key(|account| (!account.settings.sends_site_emails, account.settings.created_ms))
}

/// A site's name and email settings, as they are stored.
pub fn site_email_settings(app: &App, site: SiteId) -> Result<(String, EmailRules), Problem> {
    read_meta(app, |state| {
        let name = state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default();
        (name, state.site_emails.get(&site).map(|row| row.rules.clone()).unwrap_or_default())
    })
}

/// Everything that an email about these events can contain, so that it can be recognized in a reply.
pub fn sent_text(
    from: Option<&Address>,
    site: &Site<'_>,
    (session, events): (SessionId, &[Event]),
    (reader, visitor): (&Locale, Option<&str>),
) -> SentText {
    let (name, mut paragraphs, mut subjects) = (site.sender(), texts::EARLIER.map(str::to_owned).to_vec(), Vec::new());
    for texts in texts::ALL {
        subjects.extend([texts.missed, texts.transcript].map(|start| format!("{start} {name}")));
        paragraphs.extend([texts.question, texts.view_chat].map(str::to_owned));
        paragraphs.extend(
            [texts.missed_intro, texts.answer, texts.open_chat, texts.unsubscribe, texts.cut].map(str::to_owned),
        );
    }
    let mut add = |line: &Line, reader: &Locale, body: Option<String>| {
        let files: String = line.files.iter().map(|name| file_label(name)).collect();
        let (time, body) = (reader.time(line, site.clock), body.unwrap_or_else(|| reader.texts.recalled.to_owned()));
        paragraphs.push(format!("{} {time}\n{body}\n{files}", line.name));
    };
    site.lines(events, reader, visitor).iter().for_each(|line| add(line, reader, line.plain_text()));
    // Earlier releases used two languages, the site's name and clock, and agents' texts as they were typed.
    for reader in [EmailLanguage::English, EmailLanguage::Chinese].map(|language| Locale::new(None, None, language)) {
        for line in lines(events, false, names(&name, reader.texts.visitor)) {
            add(&line, &reader, if line.bot.is_some() { line.plain_text() } else { line.text.clone() });
        }
    }
    let address = from.map(|from| from.to_string().to_ascii_lowercase()).unwrap_or_default();
    SentText { address, name, session: session.to_string(), paragraphs, subjects }
}

pub(crate) fn file_label(name: &str) -> String {
    format!("[{}]", one_line(name))
}

/// The default names of authors: agents appear under the site's name.
fn names<'a>(sender: &'a str, visitor: &'a str) -> impl Fn(Party) -> String + 'a {
    move |party| if party == Party::Visitor { visitor.to_owned() } else { sender.to_owned() }
}
