//! The email that a connection test sends to a mailbox, and the one that an admin sends from outside.
//! Invariant: only the email's own header identifies it, so a bounce that quotes it does not count as its arrival.

use super::Incoming;
use crate::Failure;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::{Address, Message};

const HEADER: &str = "X-Everdesk-Test";
const TEXT: &str = "Everdesk sent this email to test your mailbox. You can delete it.";
const SUBJECT_PREFIX: &str = "Everdesk test ";

/// # Errors
/// The addresses cannot be used.
pub fn compose(from: &Address, to: &Address, id: &str) -> Result<Message, Failure> {
    let mut builder = Message::builder().from(from.clone().into()).to(to.clone().into());
    for (name, value) in [(HEADER, id), ("Auto-Submitted", "auto-generated"), ("X-Auto-Response-Suppress", "All")] {
        builder = builder.raw_header(HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned()));
    }
    let builder = builder.subject("Everdesk connection test").message_id(Some(format!("<{id}@{}>", from.domain())));
    builder.header(ContentType::TEXT_PLAIN).body(TEXT.to_owned()).map_err(|error| Failure::Setup(error.to_string()))
}

/// The ID of the test that sent this email.
pub fn id_of(email: &Incoming) -> Option<String> {
    let lines = email.raw.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end);
    lines.take_while(|line| !line.is_empty()).find_map(|line| {
        let (name, rest) = line.split_at_checked(HEADER.len())?;
        let value = rest.strip_prefix(b":").filter(|_| name.eq_ignore_ascii_case(HEADER.as_bytes()))?;
        Some(String::from_utf8_lossy(value.trim_ascii()).into_owned())
    })
}

/// The subject that an admin's email must have in the sender test with this ID.
pub fn outside_subject(id: &str) -> String {
    format!("{SUBJECT_PREFIX}{id}")
}

/// The subject, if the email may belong to a sender test. A gateway may have added a tag such as `[External]`.
pub fn outside_subject_of(email: &Incoming) -> Option<&str> {
    Some(email.thread.subject.as_str()).filter(|subject| subject.contains(SUBJECT_PREFIX))
}

/// The `trusted_authserv` that fits this email from outside. `None`: the mail server reports no DMARC result.
pub fn proposed_authserv(email: &Incoming) -> Option<String> {
    email.authentication.proposed_server().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_email_is_recognized_but_not_inside_a_bounce() {
        let address: Address = "help@shop.example".parse().unwrap();
        let raw = String::from_utf8(compose(&address, &address, "7f").unwrap().formatted()).unwrap();
        let id = |raw: String| id_of(&Incoming::read(raw.into()).unwrap());
        assert_eq!(id(format!("From: mailer-daemon@shop.example\r\n\r\n{raw}")), None);
        assert_eq!(id(raw).as_deref(), Some("7f"));
    }

    #[test]
    fn outside_email_proposes_only_the_topmost_server() {
        let forged = "Authentication-Results: forged.example; dmarc=pass";
        for (results, expected) in [
            ("MX.shop.example 1; spf=pass; dmarc=none", Some("mx.shop.example")),
            ("spf=pass (sender IP is 192.0.2.1); dmarc=bestguesspass", Some("topmost")),
            ("mx.shop.example; spf=pass", None),
        ] {
            let subject = format!("[External] {}", outside_subject("7f"));
            let raw = format!("Authentication-Results: {results}\r\n{forged}\r\nSubject: {subject}\r\n\r\n");
            let email = Incoming::read(raw.into()).unwrap();
            assert_eq!(outside_subject_of(&email), Some(subject.as_str()));
            assert_eq!(proposed_authserv(&email).as_deref(), expected);
        }
    }
}
