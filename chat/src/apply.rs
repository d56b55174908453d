//! The state of one data shard, and `apply`, which is the only way to change it. `state/checkpoint.rs` turns the
//! changes into rows.
//! Invariant: an outcome depends only on the commands that were applied before it.

use crate::agent::Agent;
use crate::archive::orphans::Objects;
use crate::attachments::Attachments;
use crate::delivery::email::Emails;
use crate::delivery::feed::Feed;
use crate::delivery::outbox::Outbox;
use crate::delivery::webhook_progress::ReasonIndex;
use crate::desk::numbers::Numbers;
use crate::desk::queue::Queue;
use crate::desk::{Desk, Requests};
use crate::directory::store::Directory;
use crate::earlier::OldFeature;
use crate::inbox::index::Index;
use crate::limits::{SWEEPS_PER_COMMAND_MAX, TIMERS_PER_COMMAND_MAX, UNSENT_PER_COMMAND_MAX};
use crate::outcome::{ApplyError, Effect, Outcome, Rejection, Reply};
use crate::reports::drilldown::Drilldowns;
use crate::reports::rollup::{Rollups, Tallies};
use crate::reports::sla::{self, Slas};
use crate::session::Session;
use crate::session::channels::outgoing::store::EmailQueues;
use crate::session::log::erase::Content;
use crate::session::log::message::{SendContent, Sender};
use crate::session::tickets::past_conversations::PastConversations;
use crate::site::audit::Entries;
use crate::site::resources::ItemKey;
use crate::state::cache::Table;
use crate::state::checkpointed::checkpointed;
use crate::state::erased::Erased;
use crate::state::keys;
use crate::state::read_cache::ReadCache;
use crate::state::rows::{
    self, AgentTimeRow, AuditChainRow, HeaderRow, ItemRow, ResourceUsageRow, Rows, TimerRow, VersionRow, WebhookRow,
};
use crate::state::state_hash::{Journal, Note};
use crate::state::timers::TimerQueue;
use proto::ids::{AgentId, SessionId, ShardId, SiteId, WebhookId};
use proto::log::command::{Command, Event, Mail, Party, Target};
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use proto::model::experiment::Opening;
use proto::model::resources::ItemKind;
use proto::peer::report::hour_of;
use proto::version::{Feature, SERVED_MIN, VERSION_MIN, Versioned, Versions};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state of one data shard: a cache of objects over stored rows.
pub struct Shard {
    pub(crate) me: ShardId,
    pub(crate) sessions: Table<SessionId, Session>,
    pub(crate) agents: Table<AgentId, Agent>,
    pub(crate) desks: Table<SiteId, Desk>,
    /// The routing request of each conversation at a desk, by site and session.
    pub(crate) requests: Requests,
    /// Waiting conversations by lane and ticket.
    pub(crate) queue: Queue,
    pub(crate) directory: Directory,
    pub(crate) numbers: Numbers,
    /// The timers of the shard.
    pub(crate) timers: TimerQueue,
    /// The index that serves the inbox lists.
    pub(crate) inbox_index: Index,
    /// The index section for customers who never had a conversation. After an upgrade, the next checkpoint fills it.
    pub(crate) contact_index: Index,
    /// The delivery progress of each webhook. `None` marks a removed webhook.
    pub(crate) webhooks: Table<WebhookId, Option<WebhookRow>>,
    pub(crate) reason_index: Option<ReasonIndex>,
    /// The resources of all sites. `None` marks a deleted one. `resource_usage` holds their count and size.
    pub(crate) items: Table<ItemKey, Option<ItemRow>>,
    pub(crate) resource_usage: Table<(SiteId, ItemKind), ResourceUsageRow>,
    /// The heads of the audit chains, and their newest entries.
    pub(crate) chains: Table<SiteId, AuditChainRow>,
    pub(crate) audits: Entries,
    /// The files that are attached to messages.
    pub(crate) attachments: Attachments,
    /// The report statistics and the current state of each agent. `None` marks a deleted rollup, or an agent who is
    /// offline and has no conversations.
    pub(crate) rollups: Rollups,
    pub(crate) agent_times: Table<AgentId, Option<AgentTimeRow>>,
    pub(crate) drilldowns: Drilldowns,
    pub(crate) past_conversations: PastConversations,
    /// Unreferenced archive objects. `None` marks an object that was deleted or is referenced again.
    pub(crate) objects: Objects,
    pub(crate) emails: Emails,
    /// The seq of the last applied mail from each shard.
    pub(crate) inbox: BTreeMap<ShardId, u64>,
    pub(crate) work: Work,
    pub(crate) read_cache: ReadCache,
    /// True while a checkpoint is being written.
    pub(crate) writing: bool,
}

checkpointed!(Shard {
    tables: [
        inbox_index,
        contact_index,
        sessions,
        agents,
        desks,
        requests,
        queue,
        directory,
        numbers,
        timers,
        webhooks,
        items,
        resource_usage,
        chains,
        audits,
        attachments,
        rollups,
        drilldowns,
        past_conversations,
        agent_times,
        objects,
        emails,
        work
    ],
    other: [me, reason_index, inbox, read_cache, writing],
});

/// The context that every command needs in addition to the objects that it changes.
pub(crate) struct Work {
    shards: u32,
    pub clock_ms: u64,
    /// The active format version of this shard, which limits what may be written.
    pub version: u16,
    /// Counts commands. The cache uses it as a clock.
    pub tick: u64,
    pub journal: Journal,
    pub outbox: Outbox,
    pub feed: Feed,
    pub erased: Erased,
    /// The report counts of the current command.
    pub tallies: Tallies,
    pub slas: Slas,
    pub email_queues: EmailQueues,
    /// The hour after that of the previous command. No rollups exist yet from this hour on.
    pub first_new_hour: u32,
    effects: Vec<Effect>,
}

checkpointed!(Work {
    tables: [erased, slas, email_queues, outbox, feed],
    other: [shards, clock_ms, version, tick, journal, tallies, first_new_hour, effects],
});

impl Work {
    pub(crate) fn has(&self, feature: impl Versioned) -> bool {
        self.version >= feature.first_version()
    }

    /// Sends a mail through the outbox, even to an actor of this shard, so that all mail takes the same path.
    pub(crate) fn mail(&mut self, mail: Mail) {
        let to = mail.target().shard(self.shards);
        let seq = self.outbox.push(to, mail.clone());
        self.journal.note_mail(to, seq, &mail);
        let effect = Effect::Outbox { to };
        if !self.effects.contains(&effect) {
            self.effects.push(effect);
        }
    }

    fn journal_refusal(&mut self, reply: &Reply) {
        if let Reply::Rejected(refusal) = reply {
            let (code, detail) = refusal.code();
            self.journal.note(Note::Refused, &[u64::from(code), detail]);
        }
    }

    pub(crate) fn event(&mut self, site: SiteId, session: SessionId, event: Arc<Event>) {
        self.journal.note_event(session, &event);
        self.feed.push(site, session, event.seq);
        self.effect(Effect::Event { session, event });
    }

    /// Returns this shard's share of a cluster-wide limit.
    pub(crate) fn share(&self, all: u64) -> u64 {
        all.div_ceil(u64::from(self.shards.max(1)))
    }

    /// Adds an effect. Most commands have only one, so the first allocation has room for exactly one.
    pub(crate) fn effect(&mut self, effect: Effect) {
        if self.effects.is_empty() {
            self.effects.reserve_exact(1);
        }
        self.effects.push(effect);
    }
}

impl Shard {
    /// Opens the shard at its last checkpoint. Only the header, the version, the feed's last block and the SLAs are
    /// read. A shard without a header is new.
    /// # Errors
    /// `ApplyError` when the header cannot be read.
    pub fn open(me: ShardId, shards: u32, rows: &dyn Rows) -> Result<Shard, ApplyError> {
        let header: HeaderRow = rows::read(rows, "header", keys::HEADER)?.unwrap_or_default();
        header.inbox.iter().try_for_each(|(_, seen)| rows::check_counters("header", &[*seen]))?;
        let version = rows::read::<VersionRow>(rows, "version", keys::VERSION)?.map_or(VERSION_MIN, |row| row.version);
        check_version(version)?;
        Ok(Shard {
            me,
            sessions: Table::new(),
            agents: Table::new(),
            desks: Table::new(),
            requests: Table::new(),
            queue: Table::new(),
            directory: Directory::new(),
            numbers: Table::new(),
            timers: TimerQueue::new(),
            inbox_index: Index::load(OldFeature::InboxIndex.is_in(version)),
            contact_index: Index::load(OldFeature::ListedContacts.is_in(version)),
            webhooks: Table::new(),
            reason_index: None,
            items: Table::new(),
            resource_usage: Table::new(),
            chains: Table::new(),
            audits: Table::new(),
            attachments: Attachments::new(),
            rollups: Table::new(),
            agent_times: Table::new(),
            drilldowns: Drilldowns::new(header.clock_ms),
            past_conversations: Table::new(),
            objects: Table::new(),
            emails: Emails::new(),
            inbox: header.inbox.iter().copied().collect(),
            work: Work {
                shards,
                clock_ms: header.clock_ms,
                version,
                tick: 0,
                journal: Journal::new(header.state_hash),
                outbox: Outbox::load(&header.outbox)?,
                feed: Feed::load(rows, header.feed)?,
                erased: Erased::default(),
                tallies: Tallies::default(),
                slas: sla::load(rows)?,
                email_queues: EmailQueues::load(rows, version)?,
                first_new_hour: 0,
                effects: Vec::new(),
            },
            read_cache: ReadCache::default(),
            writing: false,
        })
    }

    /// Applies one committed command. `now_ms` is the leader's clock, as recorded in the log.
    /// # Errors
    /// `ApplyError` if this replica cannot apply the command. The replica must then stop, and its state must not be
    /// used again. A command that is simply not allowed returns `Reply::Rejected`.
    pub fn apply(&mut self, rows: &dyn Rows, now_ms: u64, command: Command) -> Result<Outcome, ApplyError> {
        let reply = self.run(rows, now_ms, command)?;
        Ok(Outcome { reply, effects: std::mem::take(&mut self.work.effects) })
    }

    /// Like [`Shard::apply`], but for a follower, which does not report the outcome and so does not allocate it.
    /// # Errors
    /// The same as for [`Shard::apply`].
    pub fn apply_as_follower(&mut self, rows: &dyn Rows, now_ms: u64, command: Command) -> Result<(), ApplyError> {
        self.run(rows, now_ms, command)?;
        self.work.effects.clear();
        Ok(())
    }

    /// Changes the state, and leaves the effects in [`Work`].
    fn run(&mut self, rows: &dyn Rows, now_ms: u64, command: Command) -> Result<Reply, ApplyError> {
        self.check_target(&command)?;
        self.begin(now_ms);
        self.record_implied_use(rows, &command)?;
        let watched = self.watch_identifiers(rows, &command)?;
        let target = command.target();
        let content = Content::of(&command);
        let reply = self.dispatch(rows, command)?;
        if let Some(Target::Session(id)) = target {
            self.mark_late_command(rows, id, &reply, content)?;
        }
        if let Some(watched) = watched {
            self.report_changed(rows, watched, &reply)?;
        }
        self.roll_up(rows)?;
        self.work.journal_refusal(&reply);
        self.work.journal.end();
        Ok(reply)
    }

    fn dispatch(&mut self, rows: &dyn Rows, command: Command) -> Result<Reply, ApplyError> {
        match command {
            Command::Experiment { session, step } => self.experiment_step(rows, session, *step),
            Command::BotAnswer { session, bot, answer } => self.bot_answer(rows, session, bot, *answer, None),
            Command::BotTurn { session, bot, answer, dialog } => self.bot_turn(rows, session, bot, *answer, *dialog),
            Command::Handoff { session, seen, reason } => self.handoff(rows, session, seen, reason),
            Command::PutResources { site, kind, items } => self.put_resources(rows, site, kind, items),
            Command::ReplaceResources { site, kind, items } => self.replace_resources(rows, site, kind, items),
            Command::CountTokens { site, connector, tokens } => self.count_tokens(rows, site, connector, tokens),
            Command::Customer { session, site, change } => self.change_customer(rows, session, site, *change),
            Command::Channel { session, site, account, change } => {
                self.change_channel(rows, (session, site), account, *change)
            }
            Command::SendEmail { session, site, email } => self.send_email(rows, (session, site), *email),
            Command::Thread { session, site, change } => self.change_thread(rows, (session, site), *change),
            Command::Send { session, from, device, n, cid, text, reply_to, attachments } => {
                let content = SendContent::Message { text, reply_to, attachments, opening: Opening::default() };
                self.send(rows, session, Sender { from, site: None, device, n, cid }, content)
            }
            Command::SendOpening { session, device, n, cid, text, reply_to, attachments, bots } => {
                self.send_opening(rows, session, (device, n, cid), (text, reply_to, attachments), bots.into())
            }
            Command::Act { session, site, from, device, n, cid, act } => {
                self.send(rows, session, Sender { from, site, device, n, cid }, SendContent::Act(act))
            }
            Command::NoteWithFiles { session, site, from, device, cid, text, mentions, attachments } => {
                let content = SendContent::Private { act: Act::Note { text, mentions }, attachments };
                self.send(rows, session, Sender { from, site: Some(site), device, n: 0, cid }, content)
            }
            Command::RejectSend { session, from, device, n, cid } => {
                let content = SendContent::Barred(Rejection::Blocked);
                self.send(rows, session, Sender { from, site: None, device, n, cid }, content)
            }
            Command::RejectPlainText { session, from, device, n, cid } => {
                let content = SendContent::Barred(Rejection::PlainText);
                self.send(rows, session, Sender { from, site: None, device, n, cid }, content)
            }
            Command::SendEncrypted { session, site, from, device, n, cid, content } => {
                let content = SendContent::Encrypted(content);
                self.send(rows, session, Sender { from, site: Some(site), device, n, cid }, content)
            }
            Command::Notice { session, site, device, cid, notice } => {
                let sender = Sender { from: Party::System, site: Some(site), device, n: 0, cid };
                self.send(rows, session, sender, SendContent::Notice(notice))
            }
            Command::Cursor { session, party, received, read } => self.cursor(rows, session, party, received, read),
            Command::OpenSession { session, site, visitor, token } => {
                self.open_session(rows, session, site, visitor, token)
            }
            Command::Identify { session, site, visitor, token, proof, until_ms } => {
                self.identify(rows, session, (site, visitor, token), proof, until_ms)
            }
            Command::SetIdentity { session, token, identity } => self.set_identity(rows, session, token, *identity),
            Command::Logout { session, token } => self.logout(rows, session, token),
            Command::EndVisitorLogins { session } => self.end_visitor_logins(rows, session),
            Command::Close { session, by } => self.close(rows, session, by, String::new()),
            Command::Reassign { session, agent } => self.reassign(rows, session, agent),
            Command::CloseIfUnchanged { session, by, seen, reason } => {
                self.close_if_unchanged(rows, session, by, seen, None, reason)
            }
            Command::CloseIfRead { session, by, seen, read, reason } => {
                self.close_if_unchanged(rows, session, by, seen, Some(read), reason)
            }
            Command::ReassignIfUnchanged { session, agent, seen } => {
                self.reassign_if_unchanged(rows, session, agent, seen)
            }
            Command::Release { session, by, seen, team } => self.release_if_unchanged(rows, session, by, seen, team),
            Command::AgentLogin { agent, site, name, token } => self.agent_login(rows, agent, site, name, token),
            Command::AgentPresence { agent, online } => self.agent_presence(rows, agent, online),
            Command::DeliverMail { from, seq, message } => self.receive(rows, from, seq, message),
            Command::OutboxAcked { to, upto } => self.outbox_acked(rows, to, upto),
            Command::SetShardVersion { version } => self.set_version(rows, version),
            Command::PutTeam { site, team, rules } => self.desk_put_team(rows, site, team, rules),
            Command::PutSeat { site, agent, rules } => self.desk_put_seat(rows, site, agent, rules),
            Command::Ownership { site, change } => self.change_ownership(rows, site, change),
            Command::PutSite { site, rules } => self.desk_put_site(rows, site, rules),
            Command::Accept { site, agent, session, offer } => self.desk_accept(rows, site, agent, session, offer),
            Command::Decline { site, agent, session, offer } => self.desk_decline(rows, site, agent, session, offer),
            Command::Take { site, agent, session, conversation: n } => self.desk_take(rows, site, agent, session, n),
            Command::Transfer { site, agent, session, conversation, part, to } => {
                self.desk_transfer(rows, site, agent, session, (conversation, part), to)
            }
            Command::AgentState { agent, state } => self.agent_state(rows, agent, state),
            Command::SetSla { site, schedule } => Ok(self.set_sla(site, schedule.map(|schedule| (*schedule).into()))),
            Command::SetSiteSla { site, sla } => Ok(self.set_sla(site, Some(*sla))),
            Command::Ticket { session: id, site, by, open, change } => self.mark(rows, id, (site, by), open, change),
            Command::RunRule { session, site, run } => self.run_rule(rows, (session, site), *run),
            Command::VisitorLeft { session, has_left } => self.visitor_left(rows, session, has_left),
            Command::LeftChat { session, has_left } => self.left_chat(rows, session, has_left),
            Command::MergeTicket { session, site, by, into, seen } => {
                self.merge_ticket(rows, session, site, by, into, seen)
            }
            Command::LinkTicket { session, site, other } => self.link_ticket(rows, session, site, other),
            Command::Tick => self.run_due_timers(rows),
            Command::SetVisitorInfo { session, about } => self.about(rows, session, about),
            Command::SetOpenState { site, closed } => self.desk_hours(rows, site, closed),
            Command::PutResource { site, kind, name, text } => self.put_resource(rows, site, kind, name, text),
            Command::Audit { site, act } => self.audit_act(rows, site, *act, self.work.clock_ms),
            Command::QueuedAudit { site, act, at_ms } => self.audit_queued(rows, site, *act, at_ms),
            Command::PruneAudit { site, upto } => self.prune_audit(rows, site, upto),
            Command::EraseAuditValues { site, after } => self.erase_audit_values(rows, site, after),
            Command::AttachmentChunk { session, attachment, by, variant, number, bytes } => {
                self.attachment_chunk(rows, (session, attachment), by, (variant, number), bytes.0)
            }
            Command::AttachmentDone { session, by, attachment, source, sha256 } => {
                self.attachment_done(rows, session, by, attachment, (source, sha256))
            }
            Command::Webhook { webhook, change } => self.webhook_change(rows, webhook, change),
            Command::DismissMention { agent, session, seq } => self.dismiss_mention(rows, agent, session, seq),
            Command::RecordUse { session, at_ms } => self.record_use(rows, session, at_ms),
            Command::Expire { session, kind, before_ms } => self.expire(rows, session, kind, before_ms),
            Command::Import { session, site, change } => self.import(rows, (session, site), *change),
            Command::Directory { site, change } => self.change_directory(rows, site, *change),
            Command::ReportIdentifiers { sessions, next } => self.report_identifiers(rows, &sessions, next),
            Command::Merge { session, token, into } => self.merge(rows, session, token, into),
            Command::Prompt { session, site, prompt } => self.prompt(rows, session, site, *prompt),
            Command::Block { session, until_ms } => self.block(rows, session, until_ms),
            Command::Erase { session, upto, forget } => self.erase(rows, session, upto, forget),
            Command::Archive { session, change } => self.archive(rows, session, *change),
            Command::Email { change } => self.email_change(rows, change),
            Command::Outbox { session, site, change } => self.change_outbox(rows, session, site, *change),
            Command::SetOfflineSites { sites } => Ok(self.set_offline_sites(sites)),
            Command::SetSubscription { site, address, is_unsubscribed } => {
                Ok(self.set_subscription(site, address, is_unsubscribed))
            }
            Command::PutTeamIfUnchanged { site, team, rules, before } => {
                self.desk_change_team(rows, site, team, *rules, before.as_deref())
            }
            Command::PutSeatIfUnchanged { site, agent, rules, before } => {
                self.desk_change_seat(rows, site, agent, *rules, before.as_deref())
            }
            Command::PutSiteIfUnchanged { site, rules, before } => self.desk_change_site(rows, site, *rules, before),
            Command::Agent { agent, change } => self.agent_change(rows, agent, *change),
            #[cfg(feature = "next")]
            Command::Tally { session } => self.tally(rows, session),
        }
    }

    /// Starts a command. The clock never moves backward, even if a new leader's clock is behind.
    pub(crate) fn begin(&mut self, now_ms: u64) {
        self.work.first_new_hour = hour_of(self.work.clock_ms).saturating_add(1);
        self.work.clock_ms = self.work.clock_ms.max(now_ms);
        self.work.tick += 1;
        self.work.journal.begin(self.work.clock_ms);
    }

    /// Activates a format version if it is newer than the active one.
    fn set_version(&mut self, rows: &dyn Rows, version: u16) -> Result<Reply, ApplyError> {
        check_version(version)?;
        self.migrate_earlier(rows, version)?;
        self.convert_emails(rows, version)?;
        self.begin_claims_scan(rows, version)?;
        let had_desk_defaults = self.work.has(Feature::DeskDefaults);
        self.work.version = self.work.version.max(version);
        if !had_desk_defaults && self.work.has(Feature::DeskDefaults) {
            self.upgrade_desks(rows)?;
        }
        self.work.journal.note(Note::Version, &[u64::from(self.work.version)]);
        Ok(Reply::Done)
    }

    /// Removes the delivered mails from the outbox.
    fn outbox_acked(&mut self, rows: &dyn Rows, to: ShardId, upto: u64) -> Result<Reply, ApplyError> {
        self.mark_delivered_erasures(rows, to, upto)?;
        let acked = self.work.outbox.acked(to, upto);
        self.work.journal.note(Note::Acked, &[u64::from(to.0), acked]);
        Ok(Reply::Done)
    }

    /// The active version for this shard.
    pub fn version(&self) -> u16 {
        self.work.version
    }

    /// Whether the shard has reached `SERVED_MIN`, and a checkpoint has added the index rows that this needs.
    pub fn can_serve(&self) -> bool {
        self.work.version >= SERVED_MIN && self.inbox_index.is_complete() && self.contact_index.is_complete()
    }

    fn check_target(&self, command: &Command) -> Result<(), ApplyError> {
        let target = command.target().map_or(self.me, |target: Target| target.shard(self.work.shards));
        if target == self.me { Ok(()) } else { Err(ApplyError::Misrouted { local_shard: self.me, target }) }
    }

    /// Runs a limited number of the timers that are due according to the log's clock.
    fn run_due_timers(&mut self, rows: &dyn Rows) -> Result<Reply, ApplyError> {
        let mut unsent = 0;
        for _ in 0..TIMERS_PER_COMMAND_MAX {
            if unsent >= UNSENT_PER_COMMAND_MAX {
                break;
            }
            let Some((due, timer)) = self.timers.pop(rows, self.work.clock_ms, self.work.tick)? else { break };
            self.work.journal.note_session(Note::Due, due.session, &[due.due_ms, u64::from(due.site.0)]);
            match timer {
                TimerRow::Wake { conversation, part } => self.wake_due(rows, due.session, conversation, part)?,
                TimerRow::UploadExpired { session } => {
                    unsent += 1;
                    let tables = (&mut self.timers, &mut self.objects);
                    self.attachments.expire_unsent_upload(rows, &mut self.work, tables, due, session)?;
                }
                TimerRow::Sweep => {
                    unsent += UNSENT_PER_COMMAND_MAX / SWEEPS_PER_COMMAND_MAX;
                    self.sweep(rows, due.site)?;
                }
                TimerRow::Bot { .. } => self.bot_due(rows, due.session)?,
                TimerRow::BotRestored => _ = self.handoff(rows, due.session, u64::MAX, HandoffReason::Disabled)?,
                TimerRow::MergeRestored => self.end_merge(rows, due.session, None, true)?,
                TimerRow::Channel { .. } => {}
                TimerRow::ExpireCounts => self.expire_counts(due),
                TimerRow::CheckOwners => self.check_owners(rows, due.site)?,
                TimerRow::AgentTime => self.agent_time_due(rows, due)?,
                TimerRow::OfferExpired { .. } | TimerRow::RetryOffer | TimerRow::OfflineTimeout { .. } => {
                    self.desk_due(rows, due, timer)?
                }
            }
        }
        Ok(Reply::Done)
    }

    /// Returns when the next timer is due, in milliseconds since 1970. The leader should propose a `Tick` at that time.
    /// Returns 0 until the first `Tick` has loaded the timers.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.timers.next_ms()
    }
}

/// Stops a replica whose build does not support the active version, because it must not skip data that it cannot read.
fn check_version(version: u16) -> Result<(), ApplyError> {
    if version <= Versions::SUPPORTED.max {
        Ok(())
    } else {
        Err(ApplyError::Version { version, supports: Versions::SUPPORTED })
    }
}
