//! Adds a site's bots and experiments to the visitor's message that opens a conversation. Replicas then choose among
//! them from the command alone.
//! Invariant: misjudging whether a conversation is open is safe. An open conversation ignores the bots, and a new one
//! without bots goes to agents.

use super::Bots;
use crate::experiments;
use cluster::shard::Shard;
use proto::ids::SiteId;
use proto::log::command::{Command, Party};
use proto::model::bot::BotCandidate;
use proto::model::channel::DEVICE_WITHOUT_BOTS;
use proto::model::connector::ConnectorKind;
use proto::model::experiment::ExperimentStep;
use proto::model::thread::EmailSend;
use std::cmp::Reverse;
use std::time::{Duration, Instant};

/// How long a conversation counts as open after a message. It is shorter than the minimum idle time after which a bot
/// closes one.
const OPEN_STATE_TTL: Duration = Duration::from_secs(30);

/// Remembers for a session's actor that its conversation is open, so that most messages read no state.
#[derive(Default)]
pub struct Opening {
    open_until: Option<Instant>,
}

impl Opening {
    /// The command to propose instead of this one, if a bot or an experiment may apply to the conversation that it
    /// opens.
    pub fn with_bots(&mut self, bots: &Bots, shard: &Shard, command: &Command) -> Option<Command> {
        let (session, device) = match command {
            Command::Send { from: Party::Visitor, session, device, .. } => (*session, device.as_str()),
            Command::SendEmail { session, email, .. } if email.from == Party::Visitor => {
                (*session, email.device.as_str())
            }
            Command::Send { .. } | Command::Cursor { .. } => return None,
            // Any other command may close the conversation.
            _ => {
                self.open_until = None;
                return None;
            }
        };
        let now = Instant::now();
        let is_open = self.open_until.replace(now + OPEN_STATE_TTL).is_some_and(|until| now < until);
        // An email is a reply to an agent's email, so it goes to agents.
        if is_open || device == channels::email::DEVICE || device == DEVICE_WITHOUT_BOTS {
            return None;
        }
        let node = bots.node()?;
        node.with_meta(|state| state.connectors.first_key_value().map(drop))??;
        let (site, false) = shard.peek(|state, rows| state.is_open(rows, session)).ok()?? else { return None };
        let has_bots = node.with_meta(|state| state.connectors_of(site, ConnectorKind::Bot).next().is_some())?;
        let experiments = experiments::of_site(&node, site);
        if !has_bots && experiments.is_empty() {
            return None;
        }
        let candidates = if has_bots { bots.candidates(site) } else { Vec::new() };
        let opening = experiments::opening(&experiments, session, candidates);
        // This message may be a duplicate or be refused, so the next one checks again.
        self.open_until = None;
        if let Command::SendEmail { site, email, .. } = command {
            let email = Box::new(EmailSend { opening, ..EmailSend::clone(email) });
            return Some(Command::SendEmail { session, site: *site, email });
        }
        let Command::Send { device, n, cid, text, reply_to, attachments, .. } = command.clone() else { return None };
        if !opening.assignments.is_empty() {
            let step = Box::new(ExperimentStep::Send { device, n, cid, text, reply_to, attachments, opening });
            return Some(Command::Experiment { session, step });
        }
        let bots = Some(opening.bots).filter(|bots| !bots.is_empty())?;
        Some(Command::SendOpening { session, device, n, cid, text, reply_to, attachments, bots })
    }
}

impl Bots {
    /// The bots that are on duty, highest priority first.
    fn candidates(&self, site: SiteId) -> Vec<BotCandidate> {
        let site = self.site(site);
        let mut all = self.bots_of(&site);
        all.sort_by_key(|bot| Reverse(bot.settings().priority));
        let desk = site.base().map(|_| site.desk.lock().clone());
        let candidates: Vec<BotCandidate> = all.iter().filter_map(|bot| bot.candidate(desk.as_ref())).collect();
        self.offered.lock().extend(candidates.iter().map(|candidate| (site.id, candidate.terms.bot)));
        candidates
    }
}
