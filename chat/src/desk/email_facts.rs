//! The facts that routes can test about an email: its mailbox and its subject.
//! Invariant: from version 6, they match only on the email channel, and never come from a sender's other facts.

use proto::model::desk::RoutingRequest;

const MAILBOX: &str = "email.mailbox";
const SUBJECT: &str = "email.subject";

/// Replaces any facts with these names by the conversation's own values.
pub(crate) fn set(request: &mut RoutingRequest, mailbox: Option<&str>, subject: Option<&str>) {
    request.facts.retain(|(name, _)| !is_email_fact(name));
    let Some(mailbox) = mailbox else { return };
    request.facts.push((MAILBOX.to_owned(), mailbox.to_owned()));
    request.facts.extend(subject.map(|subject| (SUBJECT.to_owned(), subject.to_owned())));
}

pub(crate) fn is_email_fact(name: &str) -> bool {
    name == MAILBOX || name == SUBJECT
}
