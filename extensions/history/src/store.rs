//! Stores a batch in a node's cluster: first the customer, then the link to them, then the messages.
//! Invariant: a conversation is linked before it has content, so erasing its customer finds it. Every text passes the
//! site's message filters.

use crate::batch::{Batch, ITEMS_MAX, Item, Piece, Rejected, Stored};
use crate::check::{self, one_line};
use crate::format::{Agent, Conversation, Customer, EXPORT_SOURCE, Headers, Priority, State};
use crate::hash;
use chat::limits::{ATTRIBUTE_BYTES_MAX, OPEN_MAX_PER_AGENT};
use futures_util::{StreamExt, stream};
use host::{Error, Host, Visitor};
use proto::ids::{AgentId, AttachmentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::desk::{About, Channel};
use proto::model::directory::{DirectoryChange, IdentifierKind};
use proto::model::import::{
    IMPORT_MESSAGES_MAX, IMPORT_NUMBER_MAX, ImportChange, ImportEnd, ImportLink, ImportMailbox, ImportMessage,
    ImportPart,
};
use proto::model::thread::{EmailAddress, EmailHeaders, Verification};
use proto::model::ticket::{self, PRIORITY};
use proto::peer::{Refused, ShardCall};
use std::collections::HashMap;
use std::time::Duration;

const ITEMS_IN_FLIGHT: usize = 128;
/// Gives each reopened conversation its own millisecond, by which lists sort it.
const REOPEN_PAUSE: Duration = Duration::from_millis(1);
/// How many Message-IDs the next reply refers to.
const REFERENCES_MAX: usize = 10;
const NOT_QUEUED_TEXT: &str = "the unresolved email needs a mailbox and a customer's address: \
    add its mailbox or --mailbox, or close it in a later run with --archive";

/// The site that receives a batch.
pub struct Destination<'a, H> {
    pub host: &'a H,
    pub site: SiteId,
    /// Who uploaded the files.
    pub uploader: Party,
    /// The site's agents by their addresses and by their usernames, both in lower case.
    pub agent_emails: HashMap<String, AgentId>,
    pub agent_names: HashMap<String, AgentId>,
    /// All mailboxes of the site, and the one for conversations that have none of their addresses.
    pub mailboxes: Vec<Mailbox<'a>>,
    pub mailbox: Option<Mailbox<'a>>,
    /// Returns the pin of an author's email with a Message-ID, for a conversation without a mailbox.
    pub import_pin: fn(&str, &str) -> u128,
}

pub type EmailPin<'a> = Box<dyn Fn(&str, &str) -> u128 + 'a>;

pub struct Mailbox<'a> {
    pub account: String,
    pub address: String,
    /// Returns the pin of a Message-ID.
    pub pin: Box<dyn Fn(&str) -> u128 + 'a>,
    /// Returns the pin of an author's email with a Message-ID.
    pub email_pin: EmailPin<'a>,
    /// Whether the mailbox can write to an address.
    pub can_reach: fn(&str) -> bool,
}

impl<H: Host> Destination<'_, H> {
    /// # Errors
    /// The batch is malformed, or a temporary failure. It can be sent again.
    pub async fn store(&self, batch: &Batch) -> Result<Stored, Error> {
        check::source(&batch.source).map_err(invalid)?;
        if batch.items.len() > ITEMS_MAX || batch.items.iter().any(|item| item.messages.len() > IMPORT_MESSAGES_MAX) {
            return Err(Error::new(422, "a batch can have 500 items, each with 500 messages"));
        }
        if batch.number_max > IMPORT_NUMBER_MAX {
            return Err(invalid(format!("number_max: must not exceed {IMPORT_NUMBER_MAX}")));
        }
        // Conversations wait from the moment they are reopened, so they must keep the order of the batch.
        let in_flight = if batch.items.iter().any(|item| reopens(batch, item)) { 1 } else { ITEMS_IN_FLIGHT };
        let results = stream::iter(&batch.items).map(|item| Box::pin(self.store_item(batch, item)));
        let results: Vec<_> = results.buffered(in_flight).collect().await;
        let mut stored = Stored::default();
        for (item, result) in batch.items.iter().zip(results) {
            match result {
                Ok((session, rejected)) => {
                    stored.sessions.push(Some(session.to_string()));
                    stored.rejected.extend(rejected);
                }
                Err((error, customer_line)) => {
                    let cause = cause_of(error)?;
                    let lines = customer_line
                        .into_iter()
                        .chain([item.line])
                        .chain(item.messages.iter().map(|piece| piece.line));
                    stored.sessions.push(None);
                    stored.rejected.extend(lines.map(|line| Rejected { line, cause: cause.clone() }));
                }
            }
        }
        Ok(stored)
    }

    /// Warns about the batch's owners whose reopened conversations would be queued. `keepers` are the agents to whom a
    /// ticket returns, or `None` while ticket ownership is off.
    pub fn owner_warnings(&self, batch: &Batch, keepers: Option<&[AgentId]>) -> Vec<String> {
        let warning = |(agent, count): &(Agent, u64)| {
            let reason = match (self.agent(agent), keepers) {
                (None, _) => "no agent of the site has their email address or username".to_owned(),
                (_, None) => "the setting \"Agents keep their tickets\" is off".to_owned(),
                (Some(id), Some(keepers)) if !keepers.contains(&id) => format!(
                    "they have never been online, are absent, or have the limit of {OPEN_MAX_PER_AGENT} open \
                     conversations; they must go online, and be below it, before the import"
                ),
                _ if *count > u64::from(OPEN_MAX_PER_AGENT) => {
                    format!("only those above the limit of {OPEN_MAX_PER_AGENT} open conversations per agent")
                }
                _ => return None,
            };
            let name = one_line(&agent.name, ATTRIBUTE_BYTES_MAX);
            Some(format!(
                "--reopen puts the unresolved emails of {name} into the queue ({count} in the file): {reason}"
            ))
        };
        batch.owners.iter().filter_map(warning).collect()
    }

    /// Warns about the batch's addresses that no mailbox has.
    pub fn address_warnings(&self, batch: &Batch) -> Vec<String> {
        let outcome = match &self.mailbox {
            Some(mailbox) => format!("are answered from {}", mailbox.address),
            None => "cannot be continued until you add the mailbox and run the import again".to_owned(),
        };
        let warning = |(address, count): &(String, u64)| {
            let address = one_line(address, ATTRIBUTE_BYTES_MAX);
            format!("no mailbox has the address {address}, so its conversations ({count} in the file) {outcome}")
        };
        batch.addresses.iter().filter(|(address, _)| self.mailbox_at(address).is_none()).map(warning).collect()
    }

    /// If several mailboxes have the address, the batch's own comes first.
    fn mailbox_at(&self, address: &str) -> Option<&Mailbox<'_>> {
        let mut all = self.mailbox.iter().chain(&self.mailboxes);
        all.find(|mailbox| !address.is_empty() && mailbox.address.eq_ignore_ascii_case(address))
    }

    /// An error comes with the customer's line if the customer was refused too.
    async fn store_item(&self, batch: &Batch, item: &Item) -> Result<(SessionId, Vec<Rejected>), (Error, Option<u64>)> {
        if reopens(batch, item) {
            self.host.sleep(REOPEN_PAUSE).await;
        }
        self.check_origin(batch, item).await.map_err(|error| (error, item.customer_line))?;
        let (parent, customer_rejected) =
            self.store_customer(batch, item).await.map_err(|error| (error, item.customer_line))?;
        let (session, rejected) = self.store_conversation(batch, item, parent).await.map_err(|error| (error, None))?;
        Ok((session, customer_rejected.into_iter().chain(rejected).collect()))
    }

    /// Refuses an item of this site's own export, because the site would then have it twice.
    async fn check_origin(&self, batch: &Batch, item: &Item) -> Result<(), Error> {
        let Some(session) = exported_session(batch, item).and_then(|id| id.parse().ok()) else { return Ok(()) };
        match Box::pin(self.host.session_details(self.site, session)).await? {
            Some(_) => Err(invalid("this was exported from this site, which still has it")),
            None => Ok(()),
        }
    }

    /// Returns the customer's session, unless there are no details to store. If a stored customer cannot get a new
    /// address, only their own line is rejected.
    async fn store_customer(&self, batch: &Batch, item: &Item) -> Result<(Option<SessionId>, Option<Rejected>), Error> {
        let Some(customer) = &item.customer else { return Ok((None, None)) };
        check::customer(customer).map_err(invalid)?;
        let (details, Visitor { session, id, .. }) =
            (customer.details(), self.visitor(batch, "customer", &customer.id));
        if details.is_empty() {
            return Ok((None, None));
        }
        let has_identifier = !(customer.user.is_empty() && customer.emails.is_empty() && customer.phones.is_empty());
        let is_verified = has_identifier && !customer.unverified;
        match self.import(session, ImportChange::Customer { visitor: id, details, is_verified }).await {
            Err(error) if error.status == 409 && !error.is_temporary() => {
                let cause = "the new addresses and numbers were not added: \
                    the customer has changed on this site, or would have more than 32 details and attributes";
                Ok((
                    Some(session),
                    Some(Rejected { line: item.customer_line.unwrap_or(item.line), cause: cause.into() }),
                ))
            }
            stored => {
                stored?;
                self.store_restrictions(session, customer).await.map(|()| (Some(session), None))
            }
        }
    }

    /// Stores the customer's unsubscribes and block. An import never removes either.
    async fn store_restrictions(&self, session: SessionId, customer: &Customer) -> Result<(), Error> {
        let site = self.site;
        for text in &customer.unsubscribed {
            let Some(address) = chat::identifier_hash(site, IdentifierKind::Email, text) else { continue };
            self.propose(Command::SetSubscription { site, address, is_unsubscribed: true }).await?;
        }
        let until_ms = customer.blocked_until_ms.filter(|until_ms| *until_ms > self.host.now_ms());
        if until_ms.is_some() {
            let change = Box::new(DirectoryChange::Block { session, until_ms });
            self.propose(Command::Directory { site, change }).await?;
        }
        Ok(())
    }

    async fn store_conversation(
        &self,
        batch: &Batch,
        item: &Item,
        parent: Option<SessionId>,
    ) -> Result<(SessionId, Vec<Rejected>), Error> {
        let Some(conversation) = &item.conversation else {
            return parent.map(|session| (session, Vec::new())).ok_or_else(|| invalid("the customer has no details"));
        };
        check::conversation(conversation).map_err(invalid)?;
        self.check_unresolved(batch, item, conversation)?;
        let visitor = self.visitor(batch, "conversation", &conversation.id);
        let (mut lines, mut messages, mut rejected) = (Vec::new(), Vec::new(), Vec::new());
        for piece in &item.messages {
            match self.message(visitor, piece).await {
                Ok(message) => {
                    lines.push(piece.line);
                    messages.push(message);
                }
                Err(error) => rejected.push(Rejected { line: piece.line, cause: cause_of(error)? }),
            }
        }
        if let Some(first) = rejected.first().filter(|_| batch.avoids_gaps) {
            rejected.push(Rejected::waiting(item.line, first.line));
            return Ok((visitor.session, rejected));
        }
        let subject = self.filtered(visitor, &conversation.subject).await?;
        let about = about_of(item, conversation);
        let mailbox = self.thread(batch, item, parent, &subject, &messages).filter(|_| about.channel == Channel::EMAIL);
        let pins = mailbox.as_ref().map_or_else(|| self.import_pins(item, &messages), |mailbox| mailbox.pins.clone());
        let link = ImportLink {
            thread: visitor.session,
            parent,
            pins,
            number: conversation.number,
            number_max: batch.number_max,
        };
        let linked =
            self.propose(Command::Directory { site: self.site, change: Box::new(DirectoryChange::Import(link)) }).await;
        linked.map_err(|error| if error.status == 409 { invalid("the customer is being erased") } else { error })?;
        let end = item.is_last.then(|| self.end(batch, item, conversation, &subject));
        let part = ImportPart { visitor: visitor.id, about, uploader: self.uploader, messages, mailbox, end };
        let waiting_line = batch.avoids_gaps.then_some(item.line);
        rejected.extend(self.append(visitor.session, part, lines, waiting_line).await?);
        Ok((visitor.session, rejected))
    }

    /// Refuses an unresolved conversation that would be closed against the user's choice, or without one.
    fn check_unresolved(&self, batch: &Batch, item: &Item, conversation: &Conversation) -> Result<(), Error> {
        match batch.reopen {
            _ if conversation.state == State::Closed => Ok(()),
            None => Err(invalid("the conversation is unresolved: choose --reopen or --archive")),
            Some(true) if conversation.channel == "email" && self.thread(batch, item, None, "", &[]).is_none() => {
                Err(invalid(NOT_QUEUED_TEXT))
            }
            Some(_) => Ok(()),
        }
    }

    /// If the session refuses the part, stores the messages one by one, so that only those at fault are rejected.
    /// With the conversation's `waiting_line`, it stops at the first message that a correction could still insert.
    async fn append(
        &self,
        session: SessionId,
        mut part: ImportPart,
        lines: Vec<u64>,
        waiting_line: Option<u64>,
    ) -> Result<Vec<Rejected>, Error> {
        match self.import(session, ImportChange::Part(Box::new(part.clone()))).await {
            Err(error) if !error.is_temporary() && error.status != 404 => {}
            result => return result.map(|()| Vec::new()),
        }
        let mut rejected = Vec::new();
        for (line, message) in lines.into_iter().zip(std::mem::take(&mut part.messages)) {
            let single = ImportPart { messages: vec![message], end: None, ..part.clone() };
            if let Err(error) = self.import(session, ImportChange::Part(Box::new(single))).await {
                let is_final = error.status == 409 || is_too_late(&error);
                rejected.push(Rejected { line, cause: cause_of(error)? });
                if let Some(waiting_line) = waiting_line.filter(|_| !is_final) {
                    rejected.push(Rejected::waiting(waiting_line, line));
                    return Ok(rejected);
                }
            }
        }
        self.import(session, ImportChange::Part(Box::new(part))).await.map(|()| rejected)
    }

    async fn message(&self, visitor: Visitor, piece: &Piece) -> Result<ImportMessage, Error> {
        let mut headers = piece.headers.as_deref().cloned();
        let known = piece.agent.as_ref().and_then(|agent| self.agent(agent));
        if let Some(agent) = piece.agent.as_ref().filter(|_| known.is_none()) {
            let headers = headers.get_or_insert_default();
            headers.from_name.clone_from(&agent.name);
            if headers.from.is_empty() {
                headers.from.clone_from(&agent.email);
            }
        }
        if let Some(headers) = &mut headers {
            check::headers(headers).map_err(invalid)?;
            headers.subject = self.filtered(visitor, &headers.subject).await?;
        }
        let attachments: Result<Vec<_>, _> = piece.attachments.iter().map(|id| id.parse::<AttachmentId>()).collect();
        Ok(ImportMessage {
            cid: piece.cid.clone(),
            at_ms: piece.at_ms,
            from: if piece.is_customer { Party::Visitor } else { known.map_or(Party::System, Party::Agent) },
            is_note: piece.is_note,
            text: self.filtered(visitor, &piece.text).await?,
            attachments: attachments.map_err(|_| invalid("an attachment's ID is invalid"))?,
            headers: headers.map(email_headers),
        })
    }

    /// The email thread of a conversation, if the mailbox can write to its recipient.
    fn thread(
        &self,
        batch: &Batch,
        item: &Item,
        parent: Option<SessionId>,
        subject: &str,
        messages: &[ImportMessage],
    ) -> Option<ImportMailbox> {
        let mailbox = self.mailbox_at(&item.conversation.as_ref()?.mailbox).or(self.mailbox.as_ref())?;
        let contact = contact_of(item)?;
        let (mut ids, mut pins) = (Vec::new(), Vec::new());
        for message in messages {
            let Some(headers) = message.headers.as_ref().filter(|one| !one.message_id.is_empty()) else { continue };
            let (id, author) =
                (&headers.message_id, if headers.author.is_empty() { &contact } else { &headers.author });
            pins.extend((message.from == Party::Visitor).then(|| (mailbox.email_pin)(author, id)));
            pins.push((mailbox.pin)(id));
            ids.push(id);
        }
        // An export lacks the Message-IDs of the emails that Everdesk sent, but each of them names its session.
        pins.extend(exported_session(batch, item).map(|session| (mailbox.pin)(session)));
        let own = item.customer.iter().filter(|one| !one.unverified).flat_map(|one| &one.emails);
        let mut aliases: Vec<String> = own.map(|address| address.to_ascii_lowercase()).collect();
        // The customer takes no part in a forward.
        if !aliases.contains(&contact) {
            aliases.clear();
        }
        let newest = &ids[ids.len().saturating_sub(REFERENCES_MAX)..];
        ((mailbox.can_reach)(&contact) && contact != mailbox.address).then(|| ImportMailbox {
            account: mailbox.account.clone(),
            address: mailbox.address.clone(),
            contact,
            parent,
            thread: newest.iter().fold(one_line(subject, check::HEADER_BYTES_MAX), |all, id| format!("{all}\n{id}")),
            pins,
            aliases,
        })
    }

    /// The pins by which any mailbox recognizes the customer's emails in a conversation that is no thread.
    fn import_pins(&self, item: &Item, messages: &[ImportMessage]) -> Vec<u128> {
        let contact = contact_of(item).unwrap_or_default();
        let emails = messages.iter().filter(|one| one.from == Party::Visitor).filter_map(|one| one.headers.as_ref());
        let pin = |email: &EmailHeaders| {
            (self.import_pin)(if email.author.is_empty() { &contact } else { &email.author }, &email.message_id)
        };
        emails.filter(|email| !email.message_id.is_empty()).map(pin).collect()
    }

    fn end(&self, batch: &Batch, item: &Item, conversation: &Conversation, subject: &str) -> ImportEnd {
        let priority = match conversation.priority {
            Priority::Normal => ticket::Priority::Normal,
            Priority::High => ticket::Priority::High,
            Priority::Urgent => ticket::Priority::Urgent,
        };
        let mut attributes: Vec<(String, String)> = conversation.attributes.clone().into_iter().collect();
        attributes.push(("subject".to_owned(), one_line(subject, ATTRIBUTE_BYTES_MAX)));
        attributes.push((PRIORITY.to_owned(), priority.attribute().unwrap_or_default().to_owned()));
        attributes.retain(|(_, value)| !value.is_empty());
        ImportEnd {
            source: batch.source.clone(),
            labels: conversation.labels.clone(),
            attributes,
            agent: item.agent.as_ref().and_then(|agent| self.agent(agent)),
            rating: conversation.rating.clone().map(|rating| (rating.score, rating.comment)),
            reopen: batch.reopen == Some(true) && conversation.state == State::Open,
        }
    }

    fn agent(&self, agent: &Agent) -> Option<AgentId> {
        let by_email = self.agent_emails.get(&agent.email.to_lowercase());
        by_email.or_else(|| self.agent_names.get(&agent.username.to_lowercase())).copied()
    }

    fn visitor(&self, batch: &Batch, kind: &str, id: &str) -> Visitor {
        let id = VisitorId(hash(&format!("import\n{}\n{}\n{kind}\n{id}", self.site, batch.source)));
        Visitor { site: self.site, session: chat::session_of(self.site, id), id, is_on_platform: true }
    }

    async fn filtered(&self, visitor: Visitor, text: &str) -> Result<String, Error> {
        let changed = if text.is_empty() { None } else { self.host.filter(visitor, text, false).await? };
        Ok(changed.unwrap_or_else(|| text.to_owned()))
    }

    async fn import(&self, session: SessionId, change: ImportChange) -> Result<(), Error> {
        self.propose(Command::Import { session, site: self.site, change: Box::new(change) }).await
    }

    async fn propose(&self, command: Command) -> Result<(), Error> {
        let target = command.target().expect("an import's commands name a session or a site");
        Box::pin(self.host.call(target, ShardCall::Propose(command))).await.map(drop)
    }
}

/// Whether storing the item puts its conversation into the queue.
fn reopens(batch: &Batch, item: &Item) -> bool {
    let is_open_email = |one: &Conversation| one.state == State::Open && one.channel == "email";
    batch.reopen == Some(true) && item.is_last && item.conversation.as_ref().is_some_and(is_open_email)
}

/// The session that an item had on the site that exported it.
fn exported_session<'a>(batch: &Batch, item: &'a Item) -> Option<&'a str> {
    let id = match &item.conversation {
        Some(conversation) => conversation.id.split_once('-')?.0,
        None => item.customer.as_ref()?.id.as_str(),
    };
    (batch.source == EXPORT_SOURCE).then_some(id)
}

/// The address that gets the replies of an email conversation.
fn contact_of(item: &Item) -> Option<String> {
    let reply_to = item.conversation.as_ref().map(|one| &one.reply_to).filter(|address| !address.is_empty());
    Some(reply_to.or_else(|| item.customer.as_ref()?.emails.first())?.to_ascii_lowercase())
}

fn about_of(item: &Item, conversation: &Conversation) -> About {
    let mut facts = item.customer.as_ref().map(|customer| customer.details()).unwrap_or_default();
    facts.retain(|(name, _)| matches!(name.as_str(), "name" | "email" | "phone"));
    facts.sort();
    About { team: None, facts, channel: conversation.channel.parse::<Channel>().unwrap_or_default() }
}

fn email_headers(headers: Headers) -> EmailHeaders {
    let Headers { from, from_name, to, cc, bcc, subject, message_id, references, verified } = headers;
    let list = |all: Vec<String>| -> Vec<EmailAddress> {
        all.iter().map(|one| EmailAddress { address: one.to_lowercase(), name: String::new() }).collect()
    };
    let bare = |id: &str| id.trim_matches(['<', '>', ' ']).to_owned();
    let author = from.to_lowercase();
    EmailHeaders {
        from: Some(EmailAddress { address: author.clone(), name: from_name })
            .filter(|from| *from != EmailAddress::default()),
        to: list(to),
        cc: list(cc),
        bcc: list(bcc),
        author,
        subject,
        message_id: bare(&message_id),
        references: references.iter().map(|id| bare(id)).collect(),
        verification: if verified { Verification::Passed } else { Verification::Unrecorded },
        ..EmailHeaders::default()
    }
}

fn invalid(cause: impl Into<String>) -> Error {
    Error::new(422, cause)
}

fn is_too_late(error: &Error) -> bool {
    error.detail == Refused::TooLate.error_parts().2
}

/// Converts a permanent refusal into an explanation, and propagates a temporary error.
fn cause_of(error: Error) -> Result<String, Error> {
    Ok(match error.status {
        _ if error.is_temporary() => return Err(error),
        404 => "the customer or the conversation was erased from this site".to_owned(),
        409 => "the conversation has continued on this site".to_owned(),
        _ if is_too_late(&error) => "at_ms: is in the future, or before a message that is already imported".to_owned(),
        _ => error.detail,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use host::FakeHost;

    fn destination(host: &FakeHost) -> Destination<'_, FakeHost> {
        let (agent_emails, agent_names) = (HashMap::new(), HashMap::new());
        Destination {
            host,
            site: SiteId(1),
            uploader: Party::System,
            agent_emails,
            agent_names,
            mailboxes: Vec::new(),
            mailbox: None,
            import_pin: |_, id| hash(id),
        }
    }

    #[test]
    fn customers_line_is_rejected_only_if_the_customer_is_refused() {
        for (email, id, lines) in [("no address", "1", vec![2, 3]), ("mia@home.example", "", vec![3])] {
            let item = Item {
                line: 3,
                customer: Some(Customer { id: "7".into(), emails: vec![email.into()], ..Customer::default() }),
                customer_line: Some(2),
                conversation: Some(Conversation { id: id.into(), ..Conversation::default() }),
                ..Item::default()
            };
            let (host, batch) =
                (FakeHost::default(), Batch { source: "crm".into(), items: vec![item], ..Batch::default() });
            let stored = destination(&host).store(&batch).now_or_never().unwrap().unwrap();
            assert_eq!(stored.rejected.iter().map(|one| one.line).collect::<Vec<_>>(), lines);
        }
    }

    #[test]
    fn conversation_is_imported_although_its_customer_cannot_get_a_new_address() {
        let host = FakeHost::default();
        host.state().responder = Some(Box::new(|call: &ShardCall| {
            let ShardCall::Propose(Command::Import { change, .. }) = call else { return None };
            matches!(**change, ImportChange::Customer { .. }).then(|| Err(Error::new(409, "changed")))
        }));
        let item = Item {
            line: 3,
            customer: Some(Customer { id: "7".into(), emails: vec!["mia@home.example".into()], ..Customer::default() }),
            customer_line: Some(2),
            conversation: Some(Conversation { id: "1".into(), ..Conversation::default() }),
            ..Item::default()
        };
        let batch = Batch { source: "crm".into(), items: vec![item], ..Batch::default() };
        let stored = destination(&host).store(&batch).now_or_never().unwrap().unwrap();
        assert_eq!(stored.rejected.iter().map(|one| one.line).collect::<Vec<_>>(), [2]);
        assert!(stored.sessions[0].is_some());
    }

    #[test]
    fn customers_unsubscribes_and_block_are_stored() {
        let host = FakeHost::default();
        let (send, calls) = std::sync::mpsc::sync_channel(64);
        host.state().responder = Some(Box::new(move |call: &ShardCall| {
            send.send(format!("{call:?}")).unwrap();
            Some(Ok(proto::peer::ShardReply::Done))
        }));
        let customer = r#"{"id":"7","name":"Mia","unsubscribed":["mia@a.org"],"blocked_until_ms":9000000000000}"#;
        let item = Item { customer: Some(serde_json::from_str(customer).unwrap()), ..Item::default() };
        let batch = Batch { source: "crm".into(), items: vec![item], ..Batch::default() };
        destination(&host).store(&batch).now_or_never().unwrap().unwrap();
        let calls: String = calls.try_iter().collect();
        assert!(calls.contains("is_unsubscribed: true") && calls.contains("until_ms: Some(9000000000000)"), "{calls}");
    }

    #[test]
    fn thread_pins_its_emails_and_its_exported_session_and_a_forward_excludes_the_customer() {
        let host = FakeHost::default();
        let mailbox = Mailbox {
            account: "help".into(),
            address: "help@shop.example".into(),
            pin: Box::new(|id: &str| hash(id)),
            email_pin: Box::new(|author: &str, id: &str| hash(&format!("{author} {id}"))),
            can_reach: |_| true,
        };
        let destination = Destination { mailbox: Some(mailbox), ..destination(&host) };
        let headers =
            Some(Box::new(Headers { from: "noa@a.org".into(), message_id: "1".into(), ..Headers::default() }));
        let (piece, batch) = (
            Piece { is_customer: true, headers, ..Piece::default() },
            Batch { source: EXPORT_SOURCE.into(), ..Batch::default() },
        );
        let messages =
            [destination.message(destination.visitor(&batch, "", ""), &piece).now_or_never().unwrap().unwrap()];
        for (reply_to, aliases) in [("", 2), ("lawyer@firm.example", 0)] {
            let item = Item {
                customer: Some(Customer {
                    emails: vec!["mia@a.org".into(), "mia@b.org".into()],
                    ..Customer::default()
                }),
                conversation: Some(Conversation {
                    id: "ab-1".into(),
                    reply_to: reply_to.into(),
                    ..Conversation::default()
                }),
                ..Item::default()
            };
            let thread = destination.thread(&batch, &item, None, "", &messages).unwrap();
            assert_eq!(thread.pins, [hash("noa@a.org 1"), hash("1"), hash("ab")]);
            assert_eq!(thread.aliases.len(), aliases);
        }
    }

    #[test]
    fn conversation_continues_in_the_mailbox_with_its_address() {
        let host = FakeHost::default();
        let mailbox = |name: &str| Mailbox {
            account: name.into(),
            address: format!("{name}@shop.example"),
            pin: Box::new(hash),
            email_pin: Box::new(|_: &str, id: &str| hash(id)),
            can_reach: |_| true,
        };
        let addresses = ["Billing@shop.example", "sales@shop.example", ""];
        let batch =
            Batch { addresses: addresses[..2].iter().map(|one| (one.to_string(), 1)).collect(), ..Batch::default() };
        for (default, outcome) in [(None, "cannot be continued"), (Some("help"), "answered from help@")] {
            let mailboxes = vec![mailbox("help"), mailbox("billing")];
            let destination = Destination { mailboxes, mailbox: default.map(mailbox), ..destination(&host) };
            for (address, expected) in addresses.into_iter().zip([Some("billing"), default, default]) {
                let one = Conversation { mailbox: address.into(), reply_to: "mia@a.org".into(), ..Default::default() };
                let item = Item { customer: Some(Customer::default()), conversation: Some(one), ..Item::default() };
                let account = destination.thread(&batch, &item, None, "", &[]).map(|thread| thread.account);
                assert_eq!(account.as_deref(), expected);
            }
            let [warning] = destination.address_warnings(&batch).try_into().unwrap();
            assert!(warning.contains("sales@") && warning.contains(outcome), "{warning}");
        }
    }

    #[test]
    fn unresolved_conversation_is_closed_only_by_choice() {
        let host = FakeHost::default();
        for (state, channel, reopen, cause) in [
            (State::Closed, "email", None, None),
            (State::Open, "email", None, Some("choose --reopen or --archive")),
            (State::Open, "web", None, Some("choose --reopen or --archive")),
            (State::Open, "email", Some(true), Some("needs a mailbox")),
            (State::Open, "email", Some(false), None),
        ] {
            let one = Conversation { id: "1".into(), channel: channel.into(), state, ..Conversation::default() };
            let items = vec![Item { conversation: Some(one), is_last: true, ..Item::default() }];
            let batch = Batch { source: "crm".into(), reopen, items, ..Batch::default() };
            let stored = destination(&host).store(&batch).now_or_never().unwrap().unwrap();
            assert_eq!(stored.sessions[0].is_none(), cause.is_some(), "{stored:?}");
            assert!(cause.is_none_or(|cause| stored.rejected[0].cause.contains(cause)), "{stored:?}");
        }
    }

    #[test]
    fn each_owner_who_loses_reopened_conversations_gets_a_warning() {
        let host = FakeHost::default();
        let agent_names = HashMap::from([("ann".to_owned(), AgentId(1)), ("bo".to_owned(), AgentId(2))]);
        let destination = Destination { agent_names, ..destination(&host) };
        let owner = |name: &str| (Agent { name: name.into(), username: name.into(), ..Agent::default() }, 2);
        let batch = Batch { owners: ["Ann", "Bo", "Fred"].map(owner).to_vec(), ..Batch::default() };
        let [bo, fred] = destination.owner_warnings(&batch, Some(&[AgentId(1)])).try_into().unwrap();
        assert!(bo.contains("of Bo") && bo.contains("never been online") && fred.contains("no agent"), "{bo} {fred}");
        assert!(destination.owner_warnings(&batch, None)[0].ends_with("is off"));
        let large = Batch { owners: vec![(owner("Ann").0, 10_001)], ..Batch::default() };
        let [ann] = destination.owner_warnings(&large, Some(&[AgentId(1)])).try_into().unwrap();
        assert!(ann.contains("limit of 10000") && bo.contains("limit of 10000"), "{ann} {bo}");
    }

    #[test]
    fn texts_are_filtered_and_a_rejected_one_loses_no_other() {
        let (host, (sender, parts)) = (FakeHost::default(), std::sync::mpsc::sync_channel(8));
        host.state().filter = Some(|text| match text {
            "bad" => Err(invalid("a filter rejected it")),
            _ => Ok(text.replace("4111", "****")),
        });
        host.state().responder = Some(Box::new(move |call: &ShardCall| {
            if let ShardCall::Propose(Command::Import { change, .. }) = call
                && let ImportChange::Part(part) = &**change
            {
                sender.try_send(ImportPart::clone(part)).unwrap();
            }
            None
        }));
        let piece = |line: u64, text: &str| Piece { line, text: text.to_owned(), ..Piece::default() };
        let item = Item {
            conversation: Some(Conversation { id: "1".into(), subject: "Card 4111".into(), ..Conversation::default() }),
            messages: vec![piece(3, "bad"), piece(4, "It is 4111")],
            is_last: true,
            ..Item::default()
        };
        let batch = Batch { source: "crm".into(), items: vec![item], ..Batch::default() };
        let destination = destination(&host);
        let oversized = Batch { number_max: IMPORT_NUMBER_MAX + 1, ..batch.clone() };
        assert_eq!(destination.store(&oversized).now_or_never().unwrap().unwrap_err().status, 422);
        let waited = destination.store(&Batch { avoids_gaps: true, ..batch.clone() }).now_or_never().unwrap().unwrap();
        assert_eq!(waited.rejected[1..], [Rejected::waiting(0, 3)]);
        assert!(parts.try_recv().is_err(), "a waiting conversation stores nothing");
        let stored = destination.store(&batch).now_or_never().unwrap().unwrap();
        assert_eq!(stored.rejected, [Rejected { line: 3, cause: "a filter rejected it".into() }]);
        let part: ImportPart = parts.try_recv().unwrap();
        assert_eq!(part.messages.iter().map(|message| message.text.as_str()).collect::<Vec<_>>(), ["It is ****"]);
        assert_eq!(part.end.unwrap().attributes, [("subject".to_owned(), "Card ****".to_owned())]);
    }
}
