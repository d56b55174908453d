//! Finds the customer behind an email that a group or a contact form may have sent for them.
//! Invariant: a group's address is never a contact, so its members are not merged into one customer.

use super::headers::{address, one_line};
use super::mime::Part;
use super::reply::is_separator;
use super::reply_address::Signed;
use mail_parser::Address;

/// Headers with the address of the group that passed the email on. Source: RFC 2369, Google Groups and Mailman.
const GROUP_HEADERS: [&str; 3] = ["List-Post", "Mailing-List", "X-BeenThere"];
const ORIGINAL_SENDER: &str = "X-Original-Sender";
/// What mail programs write before the sender of a forwarded email, in their languages.
const FROM_LABELS: &str =
    "From,发件人,寄件者,寄件人,差出人,Da,De,De la,Feladó,Fra,Från,Kimden,Lähettäjä,Od,Van,Von,Від,От,Отправитель";
/// How many addresses of one header are examined.
const ADDRESSES_MAX: usize = 16;

/// Somebody to whom replies can go.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Contact {
    /// In lower case.
    pub address: String,
    /// May be empty.
    pub name: String,
}

/// The possible contacts, best first: `Reply-To` (RFC 5322, section 3.6.2), a group's original sender, and `From`.
/// A group can set `Reply-To` to any address of its owner, so one in the group's domain comes after the original sender.
pub(super) fn candidates(email: &Part<'_>) -> Vec<Contact> {
    let mut group = group_addresses(email);
    let original = addresses_in(email, &[ORIGINAL_SENDER]).into_iter().find(|sender| !group.contains(sender));
    if is_from_group(email) {
        group.extend(contacts(email.headers.to()).into_iter().map(|to| to.address));
    }
    let mut named = contacts(email.headers.reply_to());
    let reply_to = named.clone();
    let from = contacts(email.headers.from()).into_iter().next().or_else(|| bare_sender(email));
    // A group that rewrites `From` puts its own address there.
    let rewritten = from.as_ref().map(|from| from.address.clone()).filter(|from| Some(from) != original.as_ref());
    let has_original = original.is_some();
    let is_outside =
        |contact: &Contact| group.iter().chain(&rewritten).all(|known| domain(known) != domain(&contact.address));
    let first = reply_to
        .into_iter()
        .filter(|contact| has_original && is_outside(contact) && Signed::parse(&contact.address).is_none());
    named.extend(from);
    let original = original.map(|address| {
        let name = named.iter().find(|known| known.address == address).map(|known| known.name.clone());
        Contact { address, name: name.unwrap_or_default() }
    });
    named.retain(|contact| !group.contains(&contact.address) && Signed::parse(&contact.address).is_none());
    first.chain(original).chain(named).collect()
}

/// The sender of the first email that a text forwards, unless it is one of our `own` addresses.
pub(super) fn forwarded_sender(text: &str, own: [&str; 2]) -> Option<Contact> {
    let senders = text.lines().filter_map(sender_in);
    let mut others = senders.filter(|sender| !own.iter().any(|own| own.eq_ignore_ascii_case(sender)));
    let address = others.find(|sender| Signed::parse(sender).is_none())?;
    Some(Contact { address, name: String::new() })
}

/// The address in a line such as `From: Mia <mia@example.org>`.
fn sender_in(line: &str) -> Option<String> {
    let (name, value) = line.trim_start_matches(['>', '*', '|', ' ']).split_once([':', '：', '|'])?;
    let mut words = value.split(|c| is_separator(c) || matches!(c, '[' | ']' | '|'));
    if FROM_LABELS.split(',').any(|label| label == name.trim_end()) { words.find_map(normalized) } else { None }
}

fn domain(address: &str) -> &str {
    address.rsplit('@').next().unwrap_or_default()
}

/// Reads a `From` that lacks its brackets, such as `Mia Li mia@example.org`.
fn bare_sender(email: &Part<'_>) -> Option<Contact> {
    let (_, value) = email.fields().find(|(name, _)| name.eq_ignore_ascii_case("From"))?;
    let address = value.split_whitespace().find_map(normalized).filter(|_| !value.contains(['<', '"', '(']))?;
    Some(Contact { address, name: String::new() })
}

pub(super) fn group_addresses(email: &Part<'_>) -> Vec<String> {
    addresses_in(email, &GROUP_HEADERS)
}

pub(super) fn is_from_group(email: &Part<'_>) -> bool {
    email.fields().any(|(name, value)| {
        let is = |known: &str| name.eq_ignore_ascii_case(known);
        let is_list = is("Precedence") && value.trim().eq_ignore_ascii_case("list");
        is_list || is(ORIGINAL_SENDER) || is("List-Id") || GROUP_HEADERS.into_iter().any(is)
    })
}

fn contacts(header: Option<&Address<'_>>) -> Vec<Contact> {
    let Some(header) = header else { return Vec::new() };
    let all = header.iter().take(ADDRESSES_MAX).filter_map(|one| {
        Some(Contact { address: normalized(one.address()?)?, name: one_line(one.name().unwrap_or_default()) })
    });
    all.collect()
}

fn addresses_in(email: &Part<'_>, headers: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for (name, value) in email.fields() {
        if headers.iter().any(|known| name.eq_ignore_ascii_case(known)) && found.len() < ADDRESSES_MAX {
            found.extend(value.split(is_separator).filter_map(normalized).take(ADDRESSES_MAX));
        }
    }
    found
}

fn normalized(text: &str) -> Option<String> {
    address(text).map(|address| address.to_string().to_ascii_lowercase())
}
