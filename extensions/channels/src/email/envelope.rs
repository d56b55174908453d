//! Reads the addresses and the subject of an email, which agents see above it.
//! Invariant: anything that exceeds a limit is named in an omission. A signed reply address is never kept, because it
//! is a credential.

use super::contact::{group_addresses, is_from_group};
use super::headers::{SUBJECT_BYTES_MAX, address, one_line, subject_line};
use super::mime::Part;
use super::reply_address::{Signed, is_same_mailbox};
use super::thread::Thread;
use crate::wire;
use mail_parser::Address;
use proto::model::thread::{EMAIL_ADDRESSES_MAX, EmailAddress, EmailHeaders};

/// The longest address that is shown, in bytes.
const SHOWN_BYTES_MAX: usize = 254;

#[derive(Debug, Clone, Default)]
pub(super) struct Envelope {
    /// Intake adds the author and the verification.
    pub headers: EmailHeaders,
    pub omissions: Vec<String>,
    /// The addresses of the group that passed the email on. `None`: it did not come through a group.
    group: Option<Vec<String>>,
}

impl Envelope {
    pub fn read(email: &Part<'_>, thread: &Thread) -> Envelope {
        let (parsed, mut room, mut surplus) = (&email.headers, EMAIL_ADDRESSES_MAX, Vec::new());
        let [from, reply_to, to, cc, bcc] = [parsed.from(), parsed.reply_to(), parsed.to(), parsed.cc(), parsed.bcc()]
            .map(|header| {
                let mut all = addresses(header);
                surplus.extend(all.split_off(all.len().min(room)).into_iter().map(|one| one.address));
                room -= all.len();
                all
            });
        let (subject, mut omissions) = (parsed.subject().unwrap_or_default(), Vec::new());
        if subject.len() > SUBJECT_BYTES_MAX {
            omissions.push(format!("The subject was shortened. It is: {}", subject.replace(char::is_control, " ")));
        }
        if !surplus.is_empty() {
            let (count, list) = (surplus.len(), surplus.join(", "));
            omissions.push(format!("{count} more addresses are not shown, and get no reply: {list}"));
        }
        let mut references = thread.references.clone();
        let own = references.pop_if(|last| Some(last.as_str()) == parsed.message_id());
        let headers = EmailHeaders {
            from: from.into_iter().next(),
            reply_to,
            to,
            cc,
            bcc,
            subject: subject_line(subject),
            message_id: own.unwrap_or_default(),
            references,
            ..EmailHeaders::default()
        };
        Envelope { headers, omissions, group: is_from_group(email).then(|| group_addresses(email)) }
    }

    /// Whom a reply to all reaches, besides `author`. A form's recipients are the site's own staff, and a `To` without
    /// one of our `own` addresses is an alias or a group.
    pub fn recipients(&self, author: &str, own: &[&str]) -> Vec<String> {
        let EmailHeaders { from, to, cc, .. } = &self.headers;
        if self.group.is_none() && from.as_ref().is_none_or(|from| from.address != author) {
            return Vec::new();
        }
        let is_own = |one: &EmailAddress| own.iter().any(|own| is_same_mailbox(own, &one.address));
        let names_us = self.group.is_none() && to.iter().chain(cc).any(is_own);
        let is_group = |one: &EmailAddress| self.group.iter().flatten().any(|group| *group == one.address);
        let all = to.iter().filter(|_| names_us).chain(cc);
        let others = all.filter(|one| !is_own(one) && !is_group(one) && address(&one.address).is_some());
        others.map(|one| one.address.clone()).collect()
    }
}

fn addresses(header: Option<&Address<'_>>) -> Vec<EmailAddress> {
    let all = header.into_iter().flat_map(|header| header.iter()).filter_map(|one| {
        let address = one.address().filter(|address| Signed::parse(address).is_none())?;
        let address = wire::one_line(&subject_line(address), SHOWN_BYTES_MAX).to_ascii_lowercase();
        Some(EmailAddress { address, name: one_line(one.name().unwrap_or_default()) })
    });
    all.collect()
}
