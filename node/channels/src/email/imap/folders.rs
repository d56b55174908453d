//! The IMAP commands for a mailbox's other folders, and for its earlier emails. Sources: RFC 3501, RFC 6154.
//! Invariant: a folder's name is used only if it is safe between quotes.

use super::{
    COMMAND_TIMEOUT, FETCH_TIMEOUT, ImapError, Inbox, LISTED_MAX, MessageInfo, Progress, RESPONSE_BYTES_MAX, within,
};
use imap_proto::{AttributeValue, MailboxDatum, NameAttribute, Response};
use std::collections::BTreeMap;
use tokio::io::AsyncWriteExt;

/// The maximum size of an email's header, in bytes.
const HEADER_BYTES_MAX: usize = 1 << 20;
/// The usual names, best first, in modified UTF-7.
const SENT_NAMES: [&str; 9] = [
    "Sent",
    "Sent Items",
    "Sent Messages",
    "Sent Mail",
    "&XfJT0ZAB-",       // 已发送
    "&XfJT0ZABkK5O9g-", // 已发送邮件
    "&XfJT0ZCuTvY-",    // 已发邮件
    "&W8RO9lCZTv0-",    // 寄件備份
    "&W8RO9lkHTv0-",    // 寄件备份
];
const JUNK_NAMES: [&str; 8] = [
    "Junk",
    "Junk Email",
    "Junk E-mail",
    "Spam",
    "Bulk Mail",
    "&V4NXPpCuTvY-", // 垃圾邮件
    "&V4NXPnux-",    // 垃圾箱
    "&V4NXPpD1TvY-", // 垃圾郵件
];

/// The names of a mailbox's special folders, as the server spells them.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Folders {
    pub sent: Option<String>,
    pub junk: Option<String>,
}

pub struct Header {
    pub uid: u32,
    pub raw: Vec<u8>,
    /// Whether a mail program has flagged the email as answered.
    pub is_answered: bool,
}

impl Inbox {
    /// Finds the folders by their special use, or else by their names.
    pub async fn folders(&mut self) -> Result<Folders, ImapError> {
        // Each is the best folder so far, after its rank.
        let mut sent: Option<(usize, String)> = None;
        let mut junk: Option<(usize, String)> = None;
        let consider = |response: Response<'_>| {
            let Response::MailboxData(MailboxDatum::List { name_attributes, delimiter, name }) = response else {
                return;
            };
            let is_unsafe = name.contains(|c: char| c == '"' || c == '\\' || c.is_control());
            if is_unsafe || name_attributes.contains(&NameAttribute::NoSelect) {
                return;
            }
            let short = short_name(&name, delimiter.as_deref().unwrap_or("/"));
            let is_sent = name_attributes.contains(&NameAttribute::Sent);
            let is_junk = name_attributes.contains(&NameAttribute::Junk);
            keep_best(&mut sent, rank(is_sent, &SENT_NAMES, short), &name);
            keep_best(&mut junk, rank(is_junk, &JUNK_NAMES, short), &name);
        };
        let listed = within(COMMAND_TIMEOUT, self.run("LIST \"\" \"*\"", RESPONSE_BYTES_MAX, consider)).await;
        match listed {
            Ok(()) | Err(ImapError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
        Ok(Folders { sent: sent.map(|(_, name)| name), junk: junk.map(|(_, name)| name) })
    }

    /// Opens a folder, unless it is open. After an error, open another one.
    pub async fn select(&mut self, name: &str) -> Result<(), ImapError> {
        if self.folder == name {
            return Ok(());
        }
        self.folder = name.to_owned();
        self.count = 0;
        self.examine().await
    }

    /// The newest emails of the open folder, at most `count`.
    pub async fn list_newest(&mut self, count: u32) -> Result<BTreeMap<u32, MessageInfo>, ImapError> {
        let first = self.count.saturating_sub(count) + 1;
        self.list(&format!("FETCH {first}:*")).await
    }

    /// The emails that arrived since a time, in seconds since 1970. It stops once it has more than `count_max`.
    pub async fn list_since(
        &mut self,
        since_s: i64,
        count_max: usize,
    ) -> Result<BTreeMap<u32, MessageInfo>, ImapError> {
        let mut all = BTreeMap::new();
        let mut last = self.count;
        while last > 0 && all.len() <= count_max {
            let before = last.saturating_sub(LISTED_MAX as u32);
            let mut page = self.list(&format!("FETCH {}:{last}", before + 1)).await?;
            // An email that was moved here keeps its date, so a single old one does not end the search.
            page.retain(|_, email| email.received_s >= since_s);
            last = if page.is_empty() { 0 } else { before };
            all.append(&mut page);
        }
        Ok(all)
    }

    /// The headers of those of these emails that still exist. Some mail programs only flag an email when it is deleted.
    pub async fn headers(&mut self, uids: &[u32]) -> Result<Vec<Header>, ImapError> {
        let mut all: BTreeMap<u32, Header> = BTreeMap::new();
        if uids.is_empty() {
            return Ok(Vec::new());
        }
        let set: Vec<String> = uids.iter().map(u32::to_string).collect();
        let command = format!("UID FETCH {} (UID FLAGS BODY.PEEK[HEADER])", set.join(","));
        let add = |response: Response<'_>| {
            let Response::Fetch(_, attributes) = response else { return };
            let mut header = Header { uid: 0, raw: Vec::new(), is_answered: false };
            let mut is_deleted = false;
            for attribute in attributes {
                match attribute {
                    AttributeValue::Uid(uid) => header.uid = uid,
                    AttributeValue::Flags(flags) => {
                        header.is_answered = flags.iter().any(|flag| flag.eq_ignore_ascii_case("\\Answered"));
                        is_deleted = flags.iter().any(|flag| flag.eq_ignore_ascii_case("\\Deleted"));
                    }
                    AttributeValue::BodySection { data: Some(data), .. } => header.raw = data.into_owned(),
                    _ => {}
                }
            }
            if uids.contains(&header.uid) && !header.raw.is_empty() && !is_deleted {
                all.insert(header.uid, header);
            }
        };
        within(FETCH_TIMEOUT, self.run(&command, HEADER_BYTES_MAX, add)).await?;
        Ok(all.into_values().collect())
    }

    /// Adds an email to the open folder, marked as read.
    pub async fn append(&mut self, raw: &[u8]) -> Result<(), ImapError> {
        let command = format!("APPEND \"{}\" (\\Seen) {{{}}}", self.folder, raw.len());
        within(FETCH_TIMEOUT, self.run_with_literal(&command, raw)).await
    }

    async fn run_with_literal(&mut self, command: &str, literal: &[u8]) -> Result<(), ImapError> {
        self.start(command).await?;
        if self.read_result().await? == Progress::Done {
            return Err(ImapError::Broken("the server did not ask for the email".into()));
        }
        self.stream.write_all(literal).await?;
        self.write_line("").await?;
        self.read_result().await.map(drop)
    }
}

/// The name without the parent under which some servers keep all folders.
fn short_name<'a>(name: &'a str, delimiter: &str) -> &'a str {
    match name.split_once(delimiter) {
        Some((parent, rest)) if parent.eq_ignore_ascii_case("INBOX") || parent == "[Gmail]" => rest,
        _ => name,
    }
}

/// Lower is better. `None`: it is another folder.
fn rank(has_special_use: bool, names: &[&str], name: &str) -> Option<usize> {
    let position = names.iter().position(|usual| usual.eq_ignore_ascii_case(name));
    if has_special_use { Some(position.unwrap_or(names.len())) } else { position.map(|at| names.len() + 1 + at) }
}

fn keep_best(best: &mut Option<(usize, String)>, rank: Option<usize>, name: &str) {
    if let Some(rank) = rank
        && best.as_ref().is_none_or(|(known, _)| rank < *known)
    {
        *best = Some((rank, name.to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::inbox;
    use super::*;

    async fn find(folders: &[(&str, &str)]) -> [Option<String>; 2] {
        let lines: Vec<String> =
            folders.iter().map(|(flags, name)| format!("* LIST ({flags}) \".\" \"{name}\"\r\n")).collect();
        let Folders { sent, junk } = inbox(&format!("{}a1 OK\r\n", lines.concat())).folders().await.unwrap();
        [sent, junk]
    }

    #[tokio::test]
    async fn folders_are_found_by_special_use_or_else_by_name() {
        let both = |sent: &str, junk: &str| [Some(sent.to_owned()), Some(junk.to_owned())];
        let marked = [("", "Sent"), ("\\HasNoChildren \\Sent", "Gesendet"), ("", "INBOX.spam")];
        assert_eq!(find(&marked).await, both("Gesendet", "INBOX.spam"));
        assert_eq!(find(&[("", "&XfJT0ZAB-"), ("", "&V4NXPpCuTvY-")]).await, both("&XfJT0ZAB-", "&V4NXPpCuTvY-"));
        assert_eq!(find(&[("", "Archive.Sent"), ("\\Noselect", "Junk"), ("\\Junk", "a\\\"b")]).await, [None, None]);
    }

    #[tokio::test]
    async fn headers_have_their_uid_and_flag() {
        let responses = "* 1 FETCH (UID 7 FLAGS (\\Seen \\Answered) BODY[HEADER] {8}\r\nA: b\r\n\r\n)\r\na1 OK\r\n";
        let headers = inbox(responses).headers(&[7, 8]).await.unwrap();
        assert_eq!((headers.len(), headers[0].uid, headers[0].is_answered), (1, 7, true));
    }

    #[tokio::test]
    async fn email_that_is_flagged_as_deleted_has_no_header() {
        let responses = "* 1 FETCH (UID 7 FLAGS (\\Seen \\Deleted) BODY[HEADER] {8}\r\nA: b\r\n\r\n)\r\na1 OK\r\n";
        assert!(inbox(responses).headers(&[7]).await.unwrap().is_empty());
    }
}
