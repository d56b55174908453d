//! Scenarios that begin in format 6, and upgrade while emails wait, are sealed, or are being sent.
//! Invariant: no chat changes its address, so every unread reply leaves, unless that address unsubscribes.
//! Version 7 repeats none.

use crate::actions::{Server, nth_newest};
use crate::check::{Check, Checked};
use crate::leader::{Email, PAUSE_MS};
use crate::model::{ADDRESSES, Address, Facts, Id};
use crate::seeds::Step;
use crate::shards::{COUNT, index_of};
use crate::site::{SITE, Site};
use chat::limits::LEASE_MS;
use fastrand::Rng;
use host::Host;
use proto::ids::SessionId;
use proto::log::command::{Command, SecretBytes, Target};
use proto::model::email::{
    Email as Queued, EmailCandidate, EmailChange, EmailKind, EmailOutcome, EmailResult, EmailStage, EmailStep,
};
use proto::version::{SERVED_MIN, VERSION_MAX};
use std::collections::BTreeSet;

const ACTIONS: usize = 24;
const CONFIRMATION_TIMEOUT_MS: u64 = 7 * 86_400_000;
/// An agent has entered the first address, the next is typed, and a user shares the first.
const CHATS: [(Id, Address); 3] =
    [(Id::Chat(0), ADDRESSES[0]), (Id::Chat(1), ADDRESSES[1]), (Id::User(0), ADDRESSES[0])];
const TYPED: usize = 1;

#[derive(Debug, Clone, Copy)]
pub enum Action {
    Reply {
        chat: usize,
    },
    Read {
        chat: usize,
    },
    /// The leaders of format 6 find the new replies.
    ScanFeed,
    /// They also seal the emails that are due.
    Seal,
    /// In format 6, the results are logged only at the next action that takes time.
    Send,
    Confirm,
    /// The link of the `nth` newest email is used.
    Unsubscribe {
        nth: usize,
    },
    Upgrade,
    /// A shard takes the next step of the migration.
    Migrate {
        shard: usize,
    },
}

struct Scenario {
    site: Site,
    is_upgraded: bool,
    /// The chats and seqs of the unread replies.
    unread: Vec<(usize, u64)>,
    /// Those of the replies that the feed scan has not reached.
    unscanned: Vec<(usize, u64)>,
    /// The results of format 6 attempts that are not logged yet.
    in_flight: Vec<EmailResult>,
    delivered: Vec<(usize, Email)>,
    is_confirmed: bool,
    /// The chats whose link was used to unsubscribe.
    unsubscribed: BTreeSet<usize>,
}

pub fn generate(random: &mut Rng) -> Vec<Action> {
    let mut action = || match random.u8(..100) {
        0..35 => Action::Reply { chat: random.usize(..CHATS.len()) },
        35..40 => Action::Read { chat: random.usize(..CHATS.len()) },
        40..50 => Action::ScanFeed,
        50..60 => Action::Seal,
        60..78 => Action::Send,
        78..85 => Action::Confirm,
        85..90 => Action::Unsubscribe { nth: random.usize(..3) },
        _ => Action::Migrate { shard: random.usize(..COUNT) },
    };
    let mut actions: Vec<Action> = (0..ACTIONS).map(|_| action()).collect();
    actions.insert(random.usize(..=ACTIONS), Action::Upgrade);
    actions
}

pub fn run(seed: u64, steps: &[Step<Action>]) -> Checked {
    let mut scenario = Scenario::new(seed);
    for step in steps {
        scenario.site.shards.set_noise(step.noise);
        scenario.act(step.action)?;
    }
    scenario.site.shards.set_noise(0);
    scenario.act(Action::Upgrade)?;
    scenario.finish_scan();
    for action in [Action::Send, Action::Confirm, Action::Send] {
        scenario.act(action)?;
    }
    scenario.check_unread()
}

impl Scenario {
    fn new(seed: u64) -> Scenario {
        let site = Site::new(seed, SERVED_MIN);
        let [entered, typed, signed] = CHATS;
        site.open_chat(entered.0);
        site.open_chat(typed.0);
        site.load_page(typed.0, &Facts { email: Some(typed.1), ..Facts::default() });
        site.present_token(0, Some(signed.1), seed.is_multiple_of(2));
        for (id, _) in CHATS {
            site.write(id, "Hello");
        }
        site.enter(entered.0, entered.1, "gold");
        let mut scenario = Scenario {
            site,
            is_upgraded: false,
            unread: Vec::new(),
            unscanned: Vec::new(),
            in_flight: Vec::new(),
            delivered: Vec::new(),
            is_confirmed: false,
            unsubscribed: BTreeSet::new(),
        };
        scenario.finish_scan();
        scenario.scan_feed();
        scenario
    }

    fn act(&mut self, action: Action) -> Checked {
        if matches!(action, Action::Seal | Action::Send | Action::Confirm) {
            self.log_results();
        }
        match action {
            Action::Reply { chat } => {
                let Some(seq) = self.site.reply(CHATS[chat].0, "Hi", false) else { return Ok(()) };
                self.unread.push((chat, seq));
                self.unscanned.push((chat, seq));
            }
            Action::Read { chat } => {
                self.site.read(CHATS[chat].0);
                self.unread.retain(|(known, _)| *known != chat);
            }
            Action::ScanFeed | Action::Seal if self.is_upgraded => {}
            Action::ScanFeed => self.scan_feed(),
            Action::Seal => self.seal_in_format_6(),
            Action::Send if self.is_upgraded => self.send()?,
            Action::Send => self.send_in_format_6()?,
            Action::Confirm => self.confirm()?,
            Action::Unsubscribe { nth } => self.unsubscribe(nth),
            Action::Upgrade => {
                self.site.shards.apply_in_all(&Command::SetShardVersion { version: VERSION_MAX });
                self.is_upgraded = true;
            }
            Action::Migrate { shard } => _ = self.scan_sessions(shard),
        }
        Ok(())
    }

    /// Returns false if the shard's scan has finished.
    fn scan_sessions(&self, at: usize) -> bool {
        let next = self.site.shards.read_in(at, |shard, rows| shard.next_identifier_report(rows));
        next.map(|command| self.site.shards.apply_in(at, command)).is_some()
    }

    fn finish_scan(&self) {
        self.site.shards.settle();
        for at in 0..COUNT {
            while self.scan_sessions(at) {}
        }
        self.site.shards.settle();
    }

    fn scan_feed(&mut self) {
        let due_ms = self.site.shards.now_ms();
        let mut candidates = Vec::new();
        for (chat, seq) in std::mem::take(&mut self.unscanned) {
            let session = self.site.session(CHATS[chat].0);
            candidates.push(EmailCandidate { site: SITE, session, kind: EmailKind::Missed, seq, due_ms });
        }
        for at in 0..COUNT {
            let progress = self.site.shards.read_in(at, |shard, rows| shard.email_progress(rows));
            let version = progress.position.map_or(0, |(version, _)| version);
            let found = candidates.iter().filter(|one| index_of(Target::Session(one.session)) == at).cloned().collect();
            let step = EmailStep { version, after: progress.head, missed: 0, found };
            self.site.shards.apply_in(at, Command::Email { change: EmailChange::Step(Box::new(step)) });
        }
    }

    fn seal_in_format_6(&mut self) {
        self.scan_feed();
        self.site.shards.pass(PAUSE_MS);
        for queued in self.due_in_format_6() {
            let session = queued.session;
            let target = Target::Session(session);
            let preferences = self.site.shards.read(target, |shard, rows| shard.email_preferences(rows, session));
            if preferences.unsubscribed || self.site.view_of(session).visitor_cursor.read >= queued.upto {
                self.log(result_of(&queued, EmailOutcome::Finished));
            } else if queued.stage == EmailStage::Collecting {
                self.log(result_of(&queued, EmailOutcome::Sealed { secret: self.site.new_secret() }));
            }
        }
    }

    fn send_in_format_6(&mut self) -> Checked {
        self.seal_in_format_6();
        let now_ms = self.site.shards.now_ms();
        for queued in self.due_in_format_6() {
            let (id, to) = CHATS[self.chat_of(queued.session)];
            let asks = !self.site.details(id).attributes.contains_key("email");
            self.log(result_of(&queued, EmailOutcome::Postponed { due_ms: now_ms + LEASE_MS }));
            self.deliver(self.site.compose(queued.session, to, asks, (queued.first, queued.upto)))?;
            let requested = EmailOutcome::ConfirmationRequested { due_ms: now_ms + CONFIRMATION_TIMEOUT_MS };
            self.in_flight.push(result_of(&queued, if asks { requested } else { EmailOutcome::Finished }));
        }
        Ok(())
    }

    fn due_in_format_6(&self) -> Vec<Queued> {
        let now_ms = self.site.shards.now_ms();
        let due = |at| self.site.shards.read_in(at, |shard, rows| shard.emails_due(rows, now_ms, 100));
        (0..COUNT).flat_map(due).collect()
    }

    fn log_results(&mut self) {
        for result in std::mem::take(&mut self.in_flight) {
            self.log(result);
        }
    }

    fn log(&self, result: EmailResult) {
        let at = index_of(Target::Session(result.session));
        self.site.shards.apply_in(at, Command::Email { change: EmailChange::Results(vec![result]) });
    }

    fn send(&mut self) -> Checked {
        self.site.shards.pass(PAUSE_MS);
        // A node sends no missed reply until every shard has finished the scan.
        if !(0..COUNT).all(|at| self.site.shards.read_in(at, |shard, rows| shard.is_directory_scanned(rows))) {
            return Ok(());
        }
        let is_migrated = !self.site.shards.has_mail();
        while let Some(email) = self.site.send_next(Server::Accepts) {
            let is_unsubscribed = self.has_unsubscribed(email.to);
            if email.is_withheld {
                Check::Emailed.require(is_unsubscribed, "an email is withheld without a reason", &email)?;
            } else {
                let holds = !is_migrated || !is_unsubscribed;
                Check::Permitted.require(holds, "an address that has unsubscribed gets an email", &email)?;
                self.deliver(email)?;
            }
        }
        Ok(())
    }

    fn deliver(&mut self, email: Email) -> Checked {
        let check = Check::Permitted;
        let chat = self.chat_of(email.session);
        check.require(!self.unsubscribed.contains(&chat), "a chat that has unsubscribed gets an email", &email)?;
        let needs_confirmation = chat == TYPED && !self.is_confirmed;
        let is_right = email.to == CHATS[chat].1 && email.is_confirmation == needs_confirmation;
        check.require(is_right, "an email has another recipient or purpose than before", &email)?;
        let is_repeated = !email.is_confirmation && email.replies.iter().any(|seq| self.was_emailed(chat, *seq));
        // Format 6 repeats a reply if two emails have waited for one confirmation.
        check.require(!is_repeated || !self.is_upgraded, "a reply leaves twice", (&email, &self.delivered))?;
        self.delivered.push((chat, email));
        Ok(())
    }

    /// Uses the oldest link, which may be from before the upgrade.
    fn confirm(&mut self) -> Checked {
        let Some((chat, email)) = self.delivered.iter().find(|(_, email)| email.is_confirmation) else { return Ok(()) };
        self.is_confirmed = self.site.confirm(CHATS[*chat].0, email);
        Check::Emailed.require(self.is_confirmed, "a confirmation link no longer works", email)
    }

    fn unsubscribe(&mut self, nth: usize) {
        let Some((chat, email)) = nth_newest(&self.delivered, nth) else { return };
        let secret = SecretBytes(email.key.unsubscribe_key());
        self.site.run(Command::Email { change: EmailChange::Unsubscribe { session: email.session, secret } });
        if self.is_upgraded {
            self.site.set_subscription(email, true);
        }
        self.unsubscribed.insert(*chat);
    }

    fn check_unread(&self) -> Checked {
        for &(chat, seq) in &self.unread {
            let holds = self.has_unsubscribed(CHATS[chat].1) || self.was_emailed(chat, seq);
            Check::Emailed.require(holds, "a waiting reply never leaves", (chat, seq, &self.delivered))?;
        }
        Ok(())
    }

    fn was_emailed(&self, chat: usize, seq: u64) -> bool {
        self.delivered
            .iter()
            .any(|(known, email)| *known == chat && !email.is_confirmation && email.replies.contains(&seq))
    }

    fn has_unsubscribed(&self, address: Address) -> bool {
        self.unsubscribed.iter().any(|chat| CHATS[*chat].1 == address)
    }

    fn chat_of(&self, session: SessionId) -> usize {
        CHATS.iter().position(|(id, _)| self.site.session(*id) == session).unwrap()
    }
}

fn result_of(queued: &Queued, delivery_outcome: EmailOutcome) -> EmailResult {
    let Queued { session, kind, number, tries, .. } = *queued;
    EmailResult { session, kind, number, tries, delivery_outcome }
}
