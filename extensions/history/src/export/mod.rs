//! Writes a site's history, using the public routes.
//! Invariant: sessions are read in the order of their IDs, so activity during the export hides none of them.

mod events;
mod progress;
mod reader;

use crate::api::{Api, Refusal, items, text};
use crate::check::DETAILS;
use crate::format::{Agent, Canned, Conversation, Customer, EXPORT_SOURCE, Headers, Label, Line, State};
use crate::writer::{Downloaded, Writer};
use anyhow::ensure;
use chat::RESERVED_ATTRIBUTES;
use events::Segment;
use progress::Progress;
use proto::model::directory::IdentifierKind;
use proto::model::ticket::{PRIORITY, STATUS, UNDELIVERED, UNREAD};
use reader::Reader;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

/// The most sessions that one request returns.
const SESSIONS_PER_REQUEST: usize = 100;

struct Exporter<'a> {
    api: &'a Api,
    reader: Reader<'a>,
    out: Writer,
    progress: Progress,
}

pub fn run(api: &Api, dir: &Path) -> anyhow::Result<()> {
    let mut exporter = Exporter::open(api, dir)?;
    each_page(api, "/v1/conversations", &exporter.progress.after.clone(), |page| {
        let lines = items(&page["conversations"]).iter().filter(|line| line["head"] != 0);
        let sessions: Vec<String> = lines.map(|line| text(&line["session"])).collect();
        sessions.chunks(SESSIONS_PER_REQUEST).try_for_each(|ids| exporter.sessions(ids))?;
        let Some(next) = page["next"].as_str() else { return Ok(()) };
        let progress = &mut exporter.progress;
        next.clone_into(&mut progress.after);
        (progress.bytes, progress.warnings) = exporter.out.sync()?;
        progress.save(dir)
    })?;
    if exporter.progress.marked > 0 {
        let count = exporter.progress.marked;
        eprintln!("{count} conversations are exported without their marks: spam, waiting, unread or undelivered");
    }
    Progress::remove(dir)?;
    let warnings = exporter.out.finish()?;
    ensure!(warnings == 0, "the export is incomplete: see the {warnings} warnings above");
    Ok(())
}

/// An empty `after` starts at the first page.
fn each_page(
    api: &Api,
    path: &str,
    after: &str,
    mut visit: impl FnMut(&Value) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut query = if after.is_empty() { String::new() } else { format!("&after={after}") };
    loop {
        let page = api.get_complete(&format!("{path}?limit=1000{query}"))?;
        visit(&page)?;
        let Some(next) = page["next"].as_str() else { return Ok(()) };
        query = format!("&after={next}");
    }
}

impl<'a> Exporter<'a> {
    /// Continues an interrupted export, or else writes everything that precedes the sessions.
    fn open(api: &'a Api, dir: &Path) -> anyhow::Result<Exporter<'a>> {
        let new = Progress::start(api.credential_hash());
        if let Some(progress) = new.earlier(dir)
            && let Ok(out) = Writer::resume(dir, progress.bytes, progress.warnings)
        {
            eprintln!("continuing the interrupted export after {}", out.summary());
            return Ok(Exporter { api, reader: Reader::new(api), out, progress });
        }
        Progress::remove(dir)?;
        let out = Writer::create(dir, EXPORT_SOURCE)?;
        let mut exporter = Exporter { api, reader: Reader::new(api), out, progress: new };
        exporter.agents()?;
        exporter.settings()?;
        Ok(exporter)
    }

    fn agents(&mut self) -> anyhow::Result<()> {
        // Only an admin's login token can read the addresses.
        let emails = self.api.try_get("/v1/agent-emails")?.unwrap_or_default();
        each_page(self.api, "/v1/agents", "", |page| {
            for one in items(&page["agents"]) {
                let (id, username) = (text(&one["agent"]), text(&one["name"]));
                let name = one["display_name"].as_str().unwrap_or(&username).to_owned();
                let email = items(&emails["emails"]).iter().find(|email| email["agent"] == one["agent"]);
                let email = email.map(|email| text(&email["email"])).unwrap_or_default();
                self.out.is_new("agent", &id);
                self.out.write(&Line::Agent(Agent { id, name, email, username }))?;
            }
            Ok(())
        })
    }

    /// Writes an agent who is not in the list, because they were removed.
    fn former_agent(&mut self, id: &str) -> anyhow::Result<()> {
        if id.is_empty() || !self.out.is_new("agent", id) {
            return Ok(());
        }
        let profile = self.api.try_get(&format!("/v1/agents/{id}/profile"))?.unwrap_or_default();
        let name = profile["name"].as_str().unwrap_or(id).to_owned();
        self.out.write(&Line::Agent(Agent { id: id.to_owned(), name, ..Agent::default() }))
    }

    fn settings(&mut self) -> anyhow::Result<()> {
        for one in items(&self.api.get("/v1/labels")?["labels"]) {
            let label =
                Label { name: text(&one["label"]), color: text(&one["color"]), description: text(&one["about"]) };
            self.out.write(&Line::Label(label))?;
        }
        for one in items(&self.api.get("/v1/canned")?["canned"]) {
            if one["team"].is_null() && one["mine"] != true {
                self.out.write(&Line::Canned(Canned { shortcut: text(&one["shortcut"]), text: text(&one["text"]) }))?;
            }
        }
        Ok(())
    }

    /// If the sessions cannot be read together, reads each alone, so that only those at fault are missing.
    fn sessions(&mut self, ids: &[String]) -> anyhow::Result<()> {
        match (self.reader.sessions(ids)?, ids) {
            (Ok(found), _) => items(&found["sessions"]).iter().try_for_each(|session| self.session(session))?,
            (Err(refusal), [id]) => self.leave_out(id, &refusal),
            (Err(_), _) => ids.chunks(1).try_for_each(|id| self.sessions(id))?,
        }
        Ok(())
    }

    fn leave_out(&mut self, session: &str, refusal: &Refusal) {
        self.out.warn(&format!("the session {session} cannot be read: {}", refusal.detail));
    }

    fn session(&mut self, found: &Value) -> anyhow::Result<()> {
        let view = &found["conversation"];
        let session = text(&view["session"]);
        let count = view["conversations"].as_u64().unwrap_or(0);
        let mut events = Cow::Borrowed(items(&found["events"]));
        let Ok(rest) = self.reader.rest(&session, found)?.inspect_err(|refusal| self.leave_out(&session, refusal))
        else {
            return Ok(());
        };
        if !rest.events.is_empty() {
            events.to_mut().extend(rest.events);
        }
        // An API key can send a message without opening a conversation.
        let has_history = count > 0 || events.iter().any(|event| event["kind"] == "message");
        if !has_history && attributes(&view["attributes"]["visitor"]).is_empty() {
            return Ok(());
        }
        let customer = self.customer(&found["customer"])?;
        if !has_history {
            return Ok(());
        }
        let mut headers = rest.headers.unwrap_or_else(|| items(&found["emails"]).iter().map(headers_of).collect());
        let mut segments = events::split(&events, count);
        if let Some(last) = segments.last_mut() {
            add_current_state(&mut last.conversation, view, &found["ticket"]);
        }
        for Segment { mut conversation, messages } in segments {
            let Some((first, ..)) = messages.first() else { continue };
            self.progress.marked += u64::from(take_marks(&mut conversation));
            let (id, channel) = (format!("{session}-{first}"), text(&view["channel"]));
            self.former_agent(&conversation.agent)?;
            self.out.write(&Line::Conversation(Conversation {
                id: id.clone(),
                customer: customer.id.clone(),
                reply_to: reply_to(view, &customer),
                mailbox: found["mailbox"].as_str().unwrap_or_default().to_owned(),
                channel,
                ..conversation
            }))?;
            for (seq, mut message, files) in messages {
                self.former_agent(message.agent().unwrap_or_default())?;
                for file in files {
                    let (file_id, name) = (format!("{session}/{}", text(&file["id"])), text(&file["name"]));
                    match self.out.download(self.api, &text(&file["url"]), &file_id, &name)? {
                        Downloaded::Stored(file) => message.files.push(file),
                        Downloaded::Postponed(_) | Downloaded::Refused => self.reader.wait_for_cluster()?,
                    }
                }
                message.conversation.clone_from(&id);
                message.headers = headers.remove(&seq).map(Box::new);
                self.out.write(&Line::Message(message))?;
            }
        }
        Ok(())
    }

    /// Writes the session's customer once. Returns an empty one if the site knows nothing about them.
    fn customer(&mut self, found: &Value) -> anyhow::Result<Customer> {
        let customer = customer_of(found);
        if customer.details().is_empty() {
            return Ok(Customer::default());
        }
        if self.out.is_new("customer", &customer.id) {
            self.out.write(&Line::Customer(customer.clone()))?;
        }
        Ok(customer)
    }
}

/// An email's headers, with the seq of its first message.
fn headers_of(email: &Value) -> (u64, Headers) {
    let list = |name: &str| -> Vec<String> { items(&email[name]).iter().map(|one| text(&one["address"])).collect() };
    let headers = Headers {
        from: text(&email["from"]["address"]),
        from_name: text(&email["from"]["name"]),
        to: list("to"),
        cc: list("cc"),
        bcc: list("bcc"),
        subject: text(&email["subject"]),
        message_id: text(&email["message_id"]),
        references: items(&email["references"]).iter().map(text).collect(),
        verified: email["verified"] == true,
    };
    (email["of"].as_u64().unwrap_or(0), headers)
}

/// An import links customers by their details, so only verified ones may look verified.
fn customer_of(found: &Value) -> Customer {
    let one = &found["details"];
    let mut customer = Customer {
        id: text(&one["session"]),
        user: text(&one["user"]),
        name: text(&one["name"]),
        attributes: attributes(&one["attributes"]),
        blocked_until_ms: one["blocked_until_ms"].as_u64(),
        ..Customer::default()
    };
    customer.attributes.retain(|name, _| !DETAILS.contains(&name.as_str()));
    let is_unverified = |name: &str| items(&found["unverified"]).iter().any(|listed| *listed == name);
    let addresses = |flag: &str| -> Vec<String> {
        let flagged = items(&found["addresses"]).iter().filter(|listed| listed[flag] == true);
        flagged.map(|listed| text(&listed["address"])).filter(|address| crate::check::is_address(address)).collect()
    };
    customer.unsubscribed = addresses("unsubscribed");
    let linking = addresses("links");
    let has_verified = found["is_user"] == true
        || !linking.is_empty()
        || ["email", "phone"].into_iter().any(|name| one[name].is_string() && !is_unverified(name));
    for (name, list) in [("email", &mut customer.emails), ("phone", &mut customer.phones)] {
        let Some(value) = one[name].as_str() else { continue };
        // The format marks only a whole customer as unverified, and a visitor can type anything into a form.
        if (has_verified && is_unverified(name)) || (name == "email" && !crate::check::is_address(value)) {
            customer.attributes.insert(format!("typed_{name}"), value.to_owned());
        } else {
            list.push(value.to_owned());
        }
    }
    // Further addresses and numbers keep linking the customer only if they are in the lists.
    for (name, value) in std::mem::take(&mut customer.attributes) {
        match chat::further_identifier(&name).filter(|_| has_verified && !is_unverified(&name)) {
            Some(IdentifierKind::Email) if crate::check::is_address(&value) => customer.emails.push(value),
            Some(IdentifierKind::Phone) => customer.phones.push(value),
            _ => _ = customer.attributes.insert(name, value),
        }
    }
    // The customer's other sessions have addresses too.
    for address in linking {
        if !customer.emails.iter().any(|known| known.eq_ignore_ascii_case(&address)) {
            customer.emails.push(address);
        }
    }
    customer.unverified = !(has_verified || (customer.emails.is_empty() && customer.phones.is_empty()));
    customer
}

/// The recipient of an email conversation, unless that is the customer's address. A forward has another one.
fn reply_to(view: &Value, customer: &Customer) -> String {
    let address = text(&view["link"]["address"]);
    let is_own = customer.emails.first().is_some_and(|own| own.eq_ignore_ascii_case(&address));
    if view["channel"] == "email" && !is_own { address } else { String::new() }
}

/// Adds what a session keeps only for its last conversation.
fn add_current_state(conversation: &mut Conversation, view: &Value, ticket: &Value) {
    conversation.number = ticket["number"].as_u64();
    // A session without a conversation has no ticket.
    conversation.subject = text(if ticket.is_null() { &view["link"]["subject"] } else { &ticket["subject"] });
    conversation.priority = serde_json::from_value(ticket["priority"].clone()).unwrap_or_default();
    conversation.state = if view["state"] == "closed" { State::Closed } else { State::Open };
    conversation.labels = items(&view["labels"]).iter().map(text).collect();
    conversation.attributes = attributes(&view["attributes"]["conversation"]);
    conversation.attributes.remove("subject");
    // The last agent may be that of an earlier conversation.
    if view["conversations"] == 1 {
        conversation.agent = text(&view["last_agent"]);
    }
}

/// Removes the attributes that Everdesk sets itself. Returns whether that loses a mark that agents see.
fn take_marks(conversation: &mut Conversation) -> bool {
    if let Some(priority) = conversation.attributes.get(PRIORITY) {
        conversation.priority = serde_json::from_value(priority.as_str().into()).unwrap_or_default();
    }
    let is_marked = [STATUS, UNDELIVERED, UNREAD].iter().any(|name| conversation.attributes.contains_key(*name));
    conversation.attributes.retain(|name, _| !RESERVED_ATTRIBUTES.contains(&name.as_str()));
    is_marked
}

fn attributes(object: &Value) -> BTreeMap<String, String> {
    object.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn unverified_details_are_never_exported_as_verified() {
        let exported = |source: &str, unverified: &[&str]| {
            let customer = json!({ "session": "1", "email": "mia@home.example", "phone": "555" });
            json!(customer_of(&json!({ "details": customer, "is_user": source == "user", "unverified": unverified })))
        };
        let (emails, phones) = (["mia@home.example"], ["555"]);
        assert_eq!(exported("added", &[]), json!({ "id": "1", "emails": emails, "phones": phones }));
        assert_eq!(
            exported("channel", &["email", "phone"]),
            json!({ "id": "1", "emails": emails, "phones": phones, "unverified": true })
        );
        assert_eq!(
            exported("channel", &["email"]),
            json!({ "id": "1", "phones": phones, "attributes": { "typed_email": "mia@home.example" } })
        );
        assert_eq!(
            exported("user", &["email", "phone"]),
            json!({ "id": "1", "attributes": { "typed_email": "mia@home.example", "typed_phone": "555" } })
        );
    }

    #[test]
    fn only_verified_further_addresses_link_after_an_import() {
        let attributes = json!({ "email_2": "eve@home.example", "email_3": "mia@work.example" });
        let customer = json!({ "session": "1", "email": "mia@home.example", "attributes": attributes });
        let details = customer_of(&json!({ "details": customer, "unverified": ["email_2"] })).details();
        let expected =
            [["email", "mia@home.example"], ["email_2", "mia@work.example"], ["typed_email_2", "eve@home.example"]];
        assert_eq!(json!(details), json!(expected));
    }

    #[test]
    fn merged_addresses_unsubscribes_and_the_block_are_exported() {
        let details = json!({ "session": "1", "email": "mia@a.org", "blocked_until_ms": 9 });
        let addresses = json!([
            { "address": "Mia@a.org", "links": true },
            { "address": "mia@b.org", "links": true },
            { "address": "typed@c.org", "links": false, "unsubscribed": true },
        ]);
        let exported = json!(customer_of(&json!({ "details": details, "addresses": addresses })));
        let emails = ["mia@a.org", "mia@b.org"];
        assert_eq!(
            exported,
            json!({ "id": "1", "emails": emails, "unsubscribed": ["typed@c.org"], "blocked_until_ms": 9 })
        );
    }

    #[test]
    fn attributes_with_a_dollar_sign_are_kept_and_lost_marks_are_counted() {
        let values = json!({ "$total": "5", "$priority": "high", "$rule": "Tidy up", "$status": "spam" });
        let set = |(name, value): (String, String)| json!({ "kind": "attribute", "whose": "conversation", "name": name, "value": value });
        let events: Vec<Value> = attributes(&values).into_iter().map(set).collect();
        let mut one = events::split(&events, 1).remove(0).conversation;
        assert_eq!([take_marks(&mut one), take_marks(&mut one)], [true, false]);
        assert_eq!((json!(one.attributes), json!(one.priority)), (json!({ "$total": "5" }), json!("high")));
        let (id, name, attributes) = ("1".to_owned(), "Mia".to_owned(), one.attributes);
        let customer = Customer { id, name, attributes, ..Customer::default() };
        assert_eq!(crate::check::customer(&customer), Ok(()));
    }
}
