//! Links a session to a messaging platform, and queues the messages that the shard's leader sends to it.
//! Invariant: a message for the visitor is queued by the command that appends it. It leaves the queue with an event
//! that marks it as sent or failed.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::{CHANNEL_QUEUE_MAX, CHANNEL_TEXT_BYTES_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::automatic::Withheld;
use crate::session::channels::open_thread::{self, OpenThreadRow};
use crate::session::channels::replies::EmailWork;
use crate::session::channels::thread::{EmailLink, ThreadRow};
use crate::session::identity::visitor_facts::is_well_formed;
use crate::session::log::message::{SendContent, Sender};
use crate::session::tickets::ticket_state::{TicketRow, TicketState};
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, Rows, TimerRow};
use crate::state::state_hash::Note;
use crate::state::timers::{TimerKey, TimerQueue};
use bincode::{Decode, Encode};
use proto::codec::Frozen;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{DetailName, Event, EventBody, Party};
use proto::model::action::Act;
use proto::model::channel::{
    ChannelChange, ChannelLink, DEVICE, DEVICE_WITHOUT_BOTS, Delivery, DeliveryState, FailedSend, FailureReason,
    QueuedSend, RATING_CHOICES, ReplyAddress,
};
use proto::model::desk::{About, Channel};
use proto::model::open_thread::OpenThread;
use proto::model::thread::{EmailThread, Filtered};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Sessions with pending work get a timer at this time, which is never reached. This uses the timers as a durable list
/// that is always in memory.
pub(crate) const PARKED_MS: u64 = u64::MAX;
/// How many queued messages are read at a time.
pub(in crate::session) const PENDING_MAX: usize = 32;
/// How many events may follow a late message before its reply window is no longer corrected.
const BACKDATE_SCAN_MAX: u64 = 256;

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ChannelRow {
    pub link: ChannelLink,
}

proto::frozen!(ChannelRow = 212,);

/// The session's link, in a separate row.
#[derive(Default)]
pub(crate) struct LinkState {
    /// Boxed and optional, because most sessions have none.
    row: Option<Box<ChannelRow>>,
    /// Set only together with `row`.
    email: Option<Box<EmailLink>>,
    ticket: Option<Box<TicketState>>,
    /// Set only together with `ticket`.
    open: Option<Box<OpenThread>>,
    dirty_state: DirtyState,
}

/// A linked session with the first messages of its queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChannelWork {
    pub site: SiteId,
    pub link: ChannelLink,
    /// Set for the session of a mailbox, from version 5 on.
    pub email: Option<EmailWork>,
    /// The event is `None` if the message is archived.
    pub messages: Vec<(QueuedSend, Option<Arc<Event>>)>,
    /// Set if the first message is an automatic text that must not be sent.
    pub withheld: Option<Withheld>,
}

/// The kinds of work that the leader does for a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChannelTask {
    Send,
    Download,
    /// One of the emails in the session's own queue, which needs no link.
    Email {
        number: u64,
    },
}

impl LinkState {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId, channel: Channel) -> Result<LinkState, ApplyError> {
        if channel.is_visitor_selectable() {
            return Ok(LinkState::default());
        }
        let Some(bytes) = rows.get(&keys::channel(session))? else { return Ok(LinkState::default()) };
        let mut open = None;
        let (link, email, ticket) = match bytes.first().copied() {
            Some(OpenThreadRow::TAG) => {
                let row: OpenThreadRow = rows::decode("channel", &bytes)?;
                open = Some(Box::new(row.open));
                (row.link, row.email, Some(row.ticket))
            }
            Some(TicketRow::TAG) => {
                rows::decode("channel", &bytes).map(|row: TicketRow| (row.link, row.email, Some(row.ticket)))?
            }
            Some(ThreadRow::TAG) => {
                rows::decode("channel", &bytes).map(|row: ThreadRow| (row.link, Some(row.email), None))?
            }
            _ => (rows::decode::<ChannelRow>("channel", &bytes)?.link, None, None),
        };
        let row = Some(Box::new(ChannelRow { link }));
        Ok(LinkState {
            row,
            email: email.map(Box::new),
            ticket: ticket.map(Box::new),
            open,
            dirty_state: DirtyState::Clean,
        })
    }

    pub(crate) fn ticket(&self) -> Option<&TicketState> {
        self.ticket.as_deref()
    }

    /// The session must have a link.
    pub(in crate::session) fn change_ticket(&mut self, new: impl FnOnce() -> TicketState) -> &mut TicketState {
        self.dirty_state.touch();
        self.ticket.get_or_insert_with(|| Box::new(new()))
    }

    pub(crate) fn open_thread(&self) -> Option<&OpenThread> {
        self.open.as_deref()
    }

    /// The session must have a `TicketState`.
    pub(in crate::session) fn change_open_thread(&mut self) -> &mut OpenThread {
        self.dirty_state.touch();
        self.open.get_or_insert_default()
    }

    pub(crate) fn email(&self) -> Option<&EmailLink> {
        self.email.as_deref()
    }

    pub(crate) fn thread(&self) -> Option<&EmailThread> {
        self.email()?.thread.as_ref()
    }

    pub(crate) fn filtered(&self) -> Option<&Filtered> {
        self.thread()?.filtered.as_ref()
    }

    /// The session must have a link.
    pub(in crate::session) fn change_email(&mut self) -> &mut EmailLink {
        self.dirty_state.touch();
        self.email.get_or_insert_default()
    }

    pub(in crate::session) fn change_or_create(&mut self) -> &mut ChannelLink {
        self.dirty_state.touch();
        &mut self.row.get_or_insert_with(|| Box::new(ChannelRow { link: ChannelLink::default() })).link
    }

    pub(crate) fn get(&self) -> Option<&ChannelLink> {
        self.row.as_deref().map(|row| &row.link)
    }

    fn change(&mut self) -> Option<&mut ChannelLink> {
        let row = self.row.as_deref_mut()?;
        self.dirty_state.touch();
        Some(&mut row.link)
    }

    /// Removes the subject and the references of the last email.
    pub(crate) fn forget_thread(&mut self) {
        if let Some(link) = self.change() {
            link.to.thread = String::new();
        }
        self.email.iter_mut().for_each(|email| email.replies.forget_defaults());
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if self.dirty_state.begin() {
            let encode = |row: &ChannelRow| match (self.email().cloned(), self.ticket().cloned()) {
                (email, Some(ticket)) => match self.open_thread().cloned() {
                    Some(open) => proto::codec::encode(&OpenThreadRow { link: row.link.clone(), email, ticket, open }),
                    None => proto::codec::encode(&TicketRow { link: row.link.clone(), email, ticket }),
                },
                (Some(email), None) => proto::codec::encode(&ThreadRow { link: row.link.clone(), email }),
                (None, None) => proto::codec::encode(row),
            };
            out.push((keys::channel(session), self.row.as_deref().map(encode)));
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(link) = self.get() else { return 0 };
        let downloads: usize = link.downloads.iter().map(|file| 144 + file.id.len() + file.name.len()).sum();
        let choices: usize = link.choices.iter().map(|choice| 24 + choice.len()).sum();
        let lists = size_of_val(&*link.queue) + size_of_val(&*link.failures) + self.email().map_or(0, EmailLink::bytes);
        let ticket = self.ticket().map_or(0, TicketState::bytes) + self.open_thread().map_or(0, open_thread::bytes);
        size_of::<ChannelRow>() + ticket + link.to.address.len() + link.to.thread.len() + downloads + choices + lists
    }
}

/// Whether this event must be sent to the platform.
fn is_outbound(body: &EventBody) -> bool {
    match body {
        EventBody::Message { from: Party::Visitor, .. } => false,
        EventBody::Message { from, device, .. } => !(*from == Party::System && *device == DEVICE),
        EventBody::Act { act, .. } => matches!(act, Act::Ask { .. } | Act::Invite { .. }),
        // A close is sent as the account's rating request.
        EventBody::Closed { .. } => true,
        // A handoff is sent as the account's handoff text.
        body => matches!(body, EventBody::Queued { by: Party::Bot(_), .. }),
    }
}

impl Session {
    /// Whether the site or a platform has verified who the visitor is.
    pub(crate) fn is_identified(&self) -> bool {
        !self.proofs.is_empty() || self.link.get().is_some_and(|link| link.to.is_verified)
    }

    /// Publishes a newly appended event to subscribers and, if the session is linked, to the platform.
    pub(crate) fn publish(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue, event: Arc<Event>) {
        let site = self.site;
        self.queue_emails(work, &event);
        let Some(link) = self.link.change() else { return work.event(site, id, event) };
        work.event(site, id, event.clone());
        let is_rating = matches!(event.body, EventBody::Act { from: Party::Visitor, act: Act::Rate { .. }, .. });
        if is_rating || matches!(event.body, EventBody::Message { from: Party::Visitor, .. }) {
            (link.inbound_ms, link.quota_used, link.choices) = (event.ts_ms, 0, Vec::new());
        } else if is_outbound(&event.body) {
            link.queue.push(QueuedSend { seq: event.seq, attempt: 0, parts_sent: 0, since_ms: event.ts_ms });
            let is_full = link.queue.len() > CHANNEL_QUEUE_MAX;
            if is_full {
                self.fail_send(id, work, (event.seq, 0), FailureReason::Other, "too many messages are waiting".into());
            }
            match event.body.message_author() {
                Some(Party::Agent(_)) if is_full => self.return_undelivered(id, work, timers, ""),
                Some(Party::Agent(_)) => self.set_undelivered(id, work, None),
                _ => {}
            }
            self.track_pending_work(id, work, timers);
        }
    }

    /// If a visitor replies with the number of a choice, replaces the number with that choice's text.
    fn with_choice(&self, author: Author, mut content: SendContent) -> SendContent {
        if let (Party::Visitor, SendContent::Message { text, .. }) = (author.party, &mut content)
            && let (number, rest) = self.split_choice(author, text)
            && let Some(choice) = self.numbered_choice(number)
        {
            // A bot recognizes a choice only as the whole text.
            *text = format!("{choice}{}", if self.is_sign_off(rest) { "" } else { rest }).into();
        }
        content
    }

    /// Resolves a numbered choice, and removes a quote of a message that is gone, because a platform cannot send the
    /// message again without it.
    pub(crate) fn for_channel(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        mut content: SendContent,
        is_email: bool,
    ) -> Result<SendContent, ApplyError> {
        if let SendContent::Message { reply_to, .. } = &mut content
            && self.link.get().is_some()
            && author.party == Party::Visitor
            && OldFeature::ChannelContext.is_in(author.version)
            && self.check_reply_to(rows, id, *reply_to)?.is_some()
        {
            *reply_to = None;
        }
        if self.awaits_rating(author) {
            return self.with_rating(rows, id, author, content, is_email);
        }
        Ok(self.with_choice(author, content))
    }

    /// Whether the visitor may have a message after the seq `after` whose cid is not in `cids`.
    fn has_other_message(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        after: u64,
        cids: &[String],
    ) -> Result<bool, ApplyError> {
        let head = self.log.head();
        if after >= head || after < self.log.archived.last() || head - after > BACKDATE_SCAN_MAX {
            return Ok(true);
        }
        for seq in after + 1..=head {
            if let Some(event) = self.log.find(rows, id, seq)?
                && let EventBody::Message { from: Party::Visitor, cid, .. } = &event.body
                && !cids.iter().any(|known| known.as_str() == cid.as_str())
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Splits a reply into what may be a choice, and the rest. An email usually continues with a sign-off.
    pub(in crate::session) fn split_choice<'a>(&self, author: Author, text: &'a str) -> (&'a str, &'a str) {
        let text = text.trim();
        let end = text.find('\n').filter(|_| self.has_mailbox() && OldFeature::AutomaticGate.is_in(author.version));
        let (first, rest) = text.split_at(end.unwrap_or(text.len()));
        (first.trim_end(), rest)
    }

    fn numbered_choice(&self, text: &str) -> Option<&str> {
        let choices = &self.link.get()?.choices;
        choices.get(text.trim().parse::<usize>().ok()?.checked_sub(1)?).map(String::as_str)
    }

    /// Removes the link, and with it the visitor's address.
    pub(crate) fn unlink(&mut self, id: SessionId, work: &mut Work, timers: &mut TimerQueue) {
        if self.link.row.take().is_some() {
            self.link.email = None;
            self.link.ticket = None;
            self.link.open = None;
            self.link.dirty_state.touch();
            self.track_pending_work(id, work, timers);
        }
    }

    pub(in crate::session) fn track_pending_work(&self, id: SessionId, work: &Work, timers: &mut TimerQueue) {
        let due = TimerKey { due_ms: PARKED_MS, site: self.site, session: id };
        match self.link.get().map(|link| (!link.queue.is_empty(), !link.downloads.is_empty())) {
            None | Some((false, false)) => timers.remove(due, work.tick),
            Some((has_sends, has_downloads)) => {
                timers.put(due, work.tick, TimerRow::Channel { has_sends, has_downloads })
            }
        }
    }

    pub(in crate::session) fn append_delivery(&mut self, id: SessionId, work: &mut Work, delivery: Delivery) {
        self.list_failed_reply(work, &delivery);
        let event = self.log.append(work.clock_ms, EventBody::Delivery(Box::new(delivery)));
        work.event(self.site, id, event);
    }

    pub(in crate::session) fn record_sent(
        &mut self,
        id: SessionId,
        work: &mut Work,
        completes: u32,
        platform_id: Option<String>,
        detail: &str,
    ) {
        let Some(link) = self.link.change() else { return };
        link.quota_used = link.quota_used.saturating_add(u32::from(platform_id.is_some()));
        link.queue[0].parts_sent += 1;
        let done: Vec<QueuedSend> = link.queue.drain(..link.queue.len().min(completes as usize)).collect();
        let Some(platform_id) = platform_id else { return };
        if link.choices == RATING_CHOICES {
            let conversation = self.conversations;
            self.change_ticket(work).into_iter().for_each(|ticket| ticket.rating_requested = conversation);
        }
        for one in done {
            let sent = Delivery {
                platform_id: platform_id.clone(),
                detail: detail.into(),
                ..delivery(one.seq, DeliveryState::Sent)
            };
            self.append_delivery(id, work, sent);
        }
    }

    /// Returns false if the failure is already known, or is about an earlier attempt.
    pub(in crate::session) fn fail_send(
        &mut self,
        id: SessionId,
        work: &mut Work,
        (seq, attempt): (u64, u32),
        reason: FailureReason,
        detail: String,
    ) -> bool {
        let head = self.log.head();
        let Some(link) = self.link.change() else { return false };
        let expected = link.failures.iter().find(|known| known.seq == seq);
        let expected = expected.map_or(Some(0), |known| known.is_resent.then_some(known.attempt + 1));
        let is_queued = link.queue.iter().any(|queued| (queued.seq, queued.attempt) == (seq, attempt));
        if !(1..=head).contains(&seq) || !is_queued && expected != Some(attempt) {
            return false;
        }
        link.queue.retain(|queued| queued.seq != seq);
        link.failures.retain(|known| known.seq != seq);
        link.failures.push(FailedSend { seq, attempt, is_resent: false });
        link.failures.drain(..link.failures.len().saturating_sub(CHANNEL_QUEUE_MAX));
        let failed = Delivery { reason: Some(reason), detail, ..delivery(seq, DeliveryState::Failed) };
        self.append_delivery(id, work, failed);
        true
    }

    fn resend(&mut self, id: SessionId, work: &mut Work, seq: u64) -> Option<Rejection> {
        let link = self.link.change()?;
        match link.failures.iter_mut().find(|known| known.seq == seq) {
            None => return Some(Rejection::TargetInvalid),
            Some(known) if known.is_resent => return None,
            Some(_) if link.queue.len() >= CHANNEL_QUEUE_MAX => return Some(Rejection::TooOften),
            Some(known) => {
                known.is_resent = true;
                link.queue.push(QueuedSend { seq, attempt: known.attempt + 1, parts_sent: 0, since_ms: work.clock_ms });
            }
        }
        let is_last = link.failures.iter().all(|known| known.is_resent || known.seq < seq);
        self.append_delivery(id, work, delivery(seq, DeliveryState::Queued));
        if is_last {
            self.set_undelivered(id, work, None);
        }
        None
    }
}

pub(in crate::session) fn delivery(of: u64, state: DeliveryState) -> Delivery {
    Delivery { of, state, reason: None, detail: String::new(), platform_id: String::new() }
}

impl Shard {
    pub(crate) fn change_channel(
        &mut self,
        rows: &dyn Rows,
        (id, site): (SessionId, SiteId),
        account: String,
        change: ChannelChange,
    ) -> Result<Reply, ApplyError> {
        let bytes = proto::codec::encode_bare(&(id, &account, &change));
        if bytes.len() > CHANNEL_TEXT_BYTES_MAX {
            return Ok(Reply::Rejected(Rejection::TextTooLarge));
        }
        self.work.journal.note_bytes(Note::Channel, u64::from(site.0), &bytes);
        if let ChannelChange::Open { visitor, channel, to, facts } = change {
            return self.open_link(rows, (id, site, visitor), (channel, account, to), facts);
        }
        // An account can access only the sessions that are linked to it.
        let is_linked = |one: &Session| one.site == site && one.link.get().is_some_and(|link| link.account == account);
        if self.with_session(rows, id, is_linked)? != Some(true) {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        }
        match change {
            ChannelChange::Amend { target, cid, text } => self.amend(rows, id, (&target, cid), text),
            ChannelChange::Receipt { seq, is_read } => {
                self.cursor(rows, id, Party::Visitor, seq, if is_read { seq } else { 0 })
            }
            change => self.change_work(rows, id, change),
        }
    }

    fn open_link(
        &mut self,
        rows: &dyn Rows,
        (id, site, visitor): (SessionId, SiteId, VisitorId),
        (channel, account, to): (Channel, String, ReplyAddress),
        facts: Vec<(String, String)>,
    ) -> Result<Reply, ApplyError> {
        let known = self.with_session(rows, id, |session| {
            // A session with visitor tokens belongs to a web or app client, and is never linked to a platform.
            let is_usable = (session.site, session.visitor) == (site, visitor) && session.tokens.is_empty();
            is_usable.then(|| session.about.facts.clone())
        })?;
        let Some(known) = known.unwrap_or(Some(Vec::new())) else { return Ok(Reply::Rejected(Rejection::NotYours)) };
        let reported: Vec<DetailName> = facts.iter().map(|(name, _)| DetailName::Fact(name.clone())).collect();
        let facts: BTreeMap<String, String> = known.into_iter().chain(facts).collect();
        let about = About { team: None, facts: facts.into_iter().collect(), channel };
        if channel.is_visitor_selectable() || !is_well_formed(&about) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid("visitor details")));
        }
        let new = Some((site, visitor));
        let Some(mut guard) = session::hold_or_create(&mut self.sessions, rows, id, self.work.tick, new)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if guard.inherited.contains(|name| reported.contains(name)) {
            guard.change().claim_details(|name| reported.contains(name));
        }
        if guard.about != about || guard.link.get().is_none_or(|link| link.account != account || link.to != to) {
            let session = guard.change();
            if self.work.has(OldFeature::Threads) && session.has_mailbox() {
                session.keep_defaults();
            }
            session.about = about;
            let link = session.link.change_or_create();
            (link.account, link.to) = (account, to);
        }
        Ok(Reply::Done)
    }

    fn amend(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (target, cid): (&str, String),
        text: Option<String>,
    ) -> Result<Reply, ApplyError> {
        let find = |device| self.find_sent(rows, id, Party::Visitor, device, 0, target);
        let Some((seq, _)) = find(DEVICE)?.or(find(DEVICE_WITHOUT_BOTS)?) else {
            return Ok(Reply::Rejected(Rejection::TargetInvalid));
        };
        let act = text.map_or(Act::Recall { seq }, |text| Act::Edit { seq, text });
        let sender = Sender { from: Party::Visitor, site: None, device: DEVICE.into(), n: 0, cid: cid.into() };
        self.send(rows, id, sender, SendContent::Act(act))
    }

    fn change_work(&mut self, rows: &dyn Rows, id: SessionId, change: ChannelChange) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else { return Ok(Reply::Done) };
        // A rule's text often follows a rating request, whose choices must still work.
        let keeps_choices = match &change {
            ChannelChange::Sent { queued_send, choices, .. } if choices.is_empty() => {
                work.has(OldFeature::AutomaticGate) && guard.is_rule_text(rows, queued_send.seq)?
            }
            _ => false,
        };
        let failure = guard.failure_in(rows, work, &change)?;
        let session = guard.change();
        let Some(link) = session.link.change() else { return Ok(Reply::Done) };
        let mut refusal = None;
        let mut failed_for = None;
        match change {
            ChannelChange::QueueDownload(file) if link.downloads.iter().any(|known| known.cid == file.cid) => {}
            ChannelChange::QueueDownload(_) if link.downloads.len() >= PENDING_MAX => {
                refusal = Some(Rejection::TooOften)
            }
            ChannelChange::QueueDownload(file) => session.queue_download(rows, id, work, file)?,
            ChannelChange::Downloaded { cid } => link.downloads.retain(|known| known.cid != cid),
            ChannelChange::Sent { queued_send, completes, platform_id, choices }
                if link.queue.first() == Some(&queued_send) =>
            {
                if !keeps_choices {
                    link.choices = choices;
                }
                session.record_sent(id, work, completes, platform_id, "");
            }
            ChannelChange::SentToSome { queued_send, completes, platform_id, choices, recipients, detail }
                if link.queue.first() == Some(&queued_send) =>
            {
                link.choices = choices;
                session.record_sent_to_some(rows, work, completes, platform_id, &recipients, &detail)?;
                failed_for = Some(recipients);
            }
            ChannelChange::AllowAcknowledgment { cid } => session.allow_acknowledgment(work, cid),
            ChannelChange::Start { sends } => refusal = session.start_email(rows, id, work, sends)?,
            ChannelChange::Failed { seq, attempt, reason, detail } => {
                failed_for = session.fail_send(id, work, (seq, attempt), reason, detail).then(String::new);
            }
            ChannelChange::Bounced { seq, attempt, recipients, detail } => {
                failed_for = session.record_bounce(rows, work, (seq, attempt), recipients, detail)?;
            }
            ChannelChange::Backdate { after, cids, inbound_ms } => {
                let is_newest = !session.has_other_message(rows, id, after, &cids)?;
                if let Some(link) = session.link.change().filter(|_| is_newest) {
                    link.inbound_ms = link.inbound_ms.min(inbound_ms);
                }
            }
            ChannelChange::Resend { seq } => {
                let has_failed = session.has_failed(seq);
                let is_echo = has_failed && session.is_echo(rows, work, seq)?;
                if has_failed && !is_echo {
                    session.readdress_failed(rows, work, seq)?;
                }
                refusal = if is_echo { Some(Rejection::TargetInvalid) } else { session.resend(id, work, seq) };
                if has_failed && refusal.is_none() {
                    session.on_resent(rows, work, seq)?;
                }
            }
            ChannelChange::SentByAgent { seq, agent } => session.on_template(work, &mut self.timers, seq, agent),
            ChannelChange::TemplateCopied { seq, agent } => {
                session.on_template_copy(work, &mut self.timers, seq, agent)
            }
            ChannelChange::Address { seq, to, cc } => session.address_late(rows, work, seq, to, cc)?,
            ChannelChange::Quote { seq, on } => session.choose_quote(work, seq, on),
            _ => {}
        }
        if let Some((failure, recipients)) = failure.zip(failed_for) {
            session.on_failure(work, &mut self.timers, &failure, &recipients);
        }
        session.track_pending_work(id, work, &mut self.timers);
        Ok(refusal.map_or(Reply::Done, Reply::Rejected))
    }
}
