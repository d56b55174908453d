//! Decides which events of a session an export or a transcript may give to a person.
//! Invariant: by default they get only what they sent, or what was addressed to them.

use crate::session::channels::audience::customer_since;
use crate::session::log::notes::{quoted_email, trimmed_note_target};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::thread::{EmailHeaders, HeadersEvent};
use std::collections::BTreeMap;

/// Why an event is withheld from its reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Privacy {
    /// Only agents see it, such as a note, a label or an undone email.
    Internal,
    /// It belongs to an exchange that the reader was not part of.
    ThirdParty,
}

impl Privacy {
    /// Whether a request for `notes` or for `third_parties` adds such an event.
    pub fn is_requested(self, notes: bool, third_parties: bool) -> bool {
        match self {
            Privacy::Internal => notes,
            Privacy::ThirdParty => third_parties,
        }
    }
}

/// What one reader may see of one session. Add all events before you ask about any, because an email's headers and a
/// change of customer follow the messages that they decide about.
#[derive(Debug)]
pub struct Disclosure {
    /// Whether the reader is the session's contact, who gets the messages that name no recipient.
    is_contact: bool,
    /// The seq of the first event that was added, or 0.
    first_seq: u64,
    customer_since: u64,
    /// The events that have headers, by seq.
    emails: BTreeMap<u64, Option<Privacy>>,
    /// For each reply, the message that began its chain of replies. The reply went to the same people.
    quoted: BTreeMap<u64, u64>,
}

impl Disclosure {
    pub fn new(is_contact: bool) -> Disclosure {
        Disclosure { is_contact, first_seq: 0, customer_since: 0, emails: BTreeMap::new(), quoted: BTreeMap::new() }
    }

    /// For the transcript of an email thread. A reader who was on none of the emails, such as the customer at another
    /// address, sees what the customer would. That includes the emails of the customer's `former` addresses.
    pub fn for_address(events: &[Event], reader: &str, customer: &str, former: &[String]) -> Disclosure {
        let is_reader = |address: &str| address.eq_ignore_ascii_case(reader);
        let has_reader =
            |event: &Event| matches!(&event.body, EventBody::Headers(email) if people(&email.headers).any(is_reader));
        let is_contact = is_reader(customer) || !events.iter().any(has_reader);
        let mut disclosure = Disclosure::new(is_contact);
        disclosure.add(events, |address| match is_contact {
            true => address.eq_ignore_ascii_case(customer) || former.iter().any(|one| one == address),
            false => is_reader(address),
        });
        disclosure
    }

    /// Adds the next events of an email session. Other sessions have only one audience, and need none.
    pub fn add(&mut self, events: &[Event], is_reader: impl Fn(&str) -> bool) {
        if self.first_seq == 0 {
            self.first_seq = events.first().map_or(0, |event| event.seq);
        }
        self.customer_since = self.customer_since.max(customer_since(events));
        for event in events {
            match &event.body {
                EventBody::Message { reply_to: Some(seq), .. } => {
                    let earlier = self.quoted.get(seq).filter(|_| !self.emails.contains_key(seq));
                    let first = *earlier.unwrap_or(seq);
                    self.quoted.insert(event.seq, first);
                }
                EventBody::Headers(email) if email.headers.is_cleared() => {
                    self.add_email(event.seq, email, Some(Privacy::Internal));
                }
                EventBody::Headers(email) if names_other_side(email) => {
                    let is_on = people(&email.headers).any(&is_reader);
                    self.add_email(event.seq, email, (!is_on).then_some(Privacy::ThirdParty));
                }
                _ => {}
            }
        }
    }

    fn add_email(&mut self, seq: u64, email: &HeadersEvent, privacy: Option<Privacy>) {
        self.emails.extend((email.of..=email.last).chain([seq]).map(|seq| (seq, privacy)));
    }

    /// `None`: the reader sent or received the event.
    pub fn privacy(&self, event: &Event) -> Option<Privacy> {
        if let Some(seq) = quoted_email(&event.body) {
            // Trimmed lines are part of their email, although they are stored as a note.
            let is_trimmed = trimmed_note_target(&event.body).is_some();
            return self.privacy_at(seq).or((!is_trimmed).then_some(Privacy::Internal));
        }
        match &event.body {
            EventBody::Headers(_) => self.privacy_at(event.seq),
            body if body.is_internal() => Some(Privacy::Internal),
            EventBody::Act { act: Act::Edit { seq, .. } | Act::Recall { seq } | Act::React { seq, .. }, .. } => {
                self.privacy_at(*seq)
            }
            _ => self.privacy_at(event.seq),
        }
    }

    fn privacy_at(&self, seq: u64) -> Option<Privacy> {
        let first = self.quoted.get(&seq).copied().unwrap_or(seq);
        if let Some(privacy) = self.emails.get(&seq).or_else(|| self.emails.get(&first)) {
            return *privacy;
        }
        // The audience of a message is unknown if it is not among the events.
        let is_own = self.is_contact && first >= self.first_seq.max(self.customer_since);
        (!is_own).then_some(Privacy::ThirdParty)
    }
}

/// The addresses that wrote or received an email. `Reply-To` receives nothing.
fn people(email: &EmailHeaders) -> impl Iterator<Item = &str> {
    let named = email.from.iter().chain(&email.to).chain(&email.cc).chain(&email.bcc);
    named.map(|one| one.address.as_str()).chain([email.author.as_str()]).filter(|address| !address.is_empty())
}

/// An imported email may name no author or recipient. It is then from or to the contact.
fn names_other_side(email: &HeadersEvent) -> bool {
    let EmailHeaders { author, to, cc, bcc, .. } = &email.headers;
    match email.from {
        Party::Visitor => !author.is_empty(),
        _ => [to, cc, bcc].iter().any(|list| !list.is_empty()),
    }
}

#[cfg(test)]
mod tests {
    use super::Privacy::{Internal, ThirdParty};
    use super::*;
    use crate::session::log::notes::{omission_note_cid, trimmed_note_cid};
    use crate::session::tickets::new_customer;
    use proto::ids::AgentId;
    use proto::model::channel::{DEVICE, DEVICE_EMAIL};
    use proto::model::thread::EmailAddress;

    const AGENT: Party = Party::Agent(AgentId(4));
    const DEE: &str = "dee@home.example";
    const BOOKS: &str = "books@firm.example";
    const DESK: &str = "help@shop.example";

    fn message(from: Party, reply_to: Option<u64>) -> EventBody {
        let (device, cid) = ("".into(), "".into());
        EventBody::Message { from, device, n: 0, cid, text: "text".into(), reply_to, attachments: Vec::new() }
    }

    fn act(device: &str, cid: &str, act: Act) -> EventBody {
        EventBody::Act { from: Party::System, device: device.into(), n: 0, cid: cid.into(), act }
    }

    fn note(device: &str, cid: &str) -> EventBody {
        act(device, cid, Act::Note { text: "text".into(), mentions: Vec::new() })
    }

    fn list(addresses: &[&str]) -> Vec<EmailAddress> {
        addresses.iter().map(|address| EmailAddress { address: (*address).into(), name: String::new() }).collect()
    }

    fn stored(from: Party, of: u64, headers: EmailHeaders) -> EventBody {
        let (files, preview) = (Vec::new(), String::new());
        EventBody::Headers(Box::new(HeadersEvent { from, of, last: of, headers, files, preview }))
    }

    fn headers(of: u64, author: &str, to: &[&str]) -> EventBody {
        let from = if author == DESK { AGENT } else { Party::Visitor };
        let subject = "Invoice".into();
        stored(from, of, EmailHeaders { author: author.into(), to: list(to), subject, ..EmailHeaders::default() })
    }

    /// Checks the privacy of each event for Dee, however the events are split into pages.
    fn check(is_contact: bool, first_seq: u64, rows: Vec<(EventBody, Option<Privacy>)>) {
        let (bodies, expected): (Vec<_>, Vec<_>) = rows.into_iter().unzip();
        let events: Vec<Event> = (first_seq..).zip(bodies).map(|(seq, body)| Event { seq, ts_ms: 0, body }).collect();
        for page in 1..=events.len() {
            let mut disclosure = Disclosure::new(is_contact);
            events.chunks(page).for_each(|events| disclosure.add(events, |address| address == DEE));
            let found: Vec<_> = events.iter().map(|event| disclosure.privacy(event)).collect();
            assert_eq!(found, expected, "pages of {page}");
        }
    }

    #[test]
    fn third_partys_email_hides_everything_that_refers_to_it() {
        let rows = vec![
            (message(Party::Visitor, None), None),
            (headers(1, DEE, &[DESK]), None),
            (note(DEVICE, &trimmed_note_cid(1)), None),
            (message(Party::Visitor, None), Some(ThirdParty)),
            (headers(4, BOOKS, &[DESK]), Some(ThirdParty)),
            (note(DEVICE, &trimmed_note_cid(4)), Some(ThirdParty)),
            (message(AGENT, Some(4)), Some(ThirdParty)),
            (message(AGENT, Some(7)), Some(ThirdParty)),
            (act("", "", Act::Edit { seq: 8, text: "text".into() }), Some(ThirdParty)),
            (act("", "", Act::React { seq: 4, emoji: "x".into(), on: true }), Some(ThirdParty)),
            (message(AGENT, Some(4)), None),
            (headers(11, DESK, &[BOOKS, DEE]), None),
            (message(AGENT, Some(11)), None),
            (message(AGENT, None), None),
        ];
        check(true, 1, rows);
    }

    #[test]
    fn agents_records_and_undone_emails_are_internal() {
        let rows = vec![
            (message(Party::Visitor, None), None),
            (note("", ""), Some(Internal)),
            (note(DEVICE_EMAIL, &omission_note_cid(1)), Some(Internal)),
            (act("", "", Act::Label { label: "fraud".into(), on: true }), Some(Internal)),
            (message(AGENT, None), Some(Internal)),
            (stored(AGENT, 5, EmailHeaders::default()), Some(Internal)),
            (act("", "", Act::Recall { seq: 5 }), Some(Internal)),
        ];
        check(true, 1, rows);
    }

    #[test]
    fn new_customer_gets_only_earlier_emails_that_they_were_on() {
        let rows = vec![
            (message(Party::Visitor, None), None),
            (headers(1, BOOKS, &[DESK, DEE]), None),
            (message(AGENT, None), Some(ThirdParty)),
            (act("", "", Act::Rate { conversation: 1, score: 1, comment: "text".into() }), Some(ThirdParty)),
            (note(new_customer::DEVICE, ""), Some(Internal)),
            (message(AGENT, Some(3)), Some(ThirdParty)),
            (message(AGENT, None), None),
        ];
        check(true, 1, rows);
    }

    #[test]
    fn side_conversation_shows_only_emails_that_the_customer_received() {
        let replies_to_dee = EmailHeaders { author: BOOKS.into(), reply_to: list(&[DEE]), ..EmailHeaders::default() };
        let rows = vec![
            (message(AGENT, None), Some(ThirdParty)),
            (message(Party::Visitor, None), Some(ThirdParty)),
            (stored(Party::Visitor, 2, replies_to_dee), Some(ThirdParty)),
            (message(AGENT, None), None),
            (headers(4, DESK, &[BOOKS, DEE]), None),
        ];
        check(false, 1, rows);
    }

    #[test]
    fn reply_to_an_unread_message_is_withheld() {
        check(true, 9, vec![(message(AGENT, Some(3)), Some(ThirdParty)), (message(AGENT, Some(9)), Some(ThirdParty))]);
    }

    #[test]
    fn imported_email_without_addresses_is_the_contacts() {
        let rows = vec![
            (message(Party::Visitor, None), None),
            (headers(1, "", &[]), None),
            (message(AGENT, None), None),
            (headers(3, DESK, &[]), None),
        ];
        check(true, 1, rows);
    }
}
