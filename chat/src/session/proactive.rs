//! Trigger prompts and agent invitations, which are messages to visitors who have not written. Nodes evaluate the
//! trigger rules.
//! Invariant: neither opens a conversation, and neither is sent while one is open. A trigger never fires more often
//! than allowed, and a visitor has at most one open invitation.

use crate::apply::{Shard, Work};
use crate::limits::{
    INVITE_COOLDOWN_MS, INVITE_MS_MAX, INVITES_PER_DAY_MAX, PROMPT_ANSWER_MS, PROMPT_NAME_BYTES_MAX, PROMPT_PAUSE_MS,
    PROMPTS_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::log::message::check_text;
use crate::session::{self, Session};
use crate::state::cache::DirtyState;
use crate::state::keys;
use crate::state::rows::{self, Changes, InviteRow, LastPromptRow, OutreachRow, PromptRow, Rows};
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, Prompt, RepeatPolicy};
use proto::model::desk::RoutingRequest;

/// The device name of prompts.
const DEVICE: &str = "trigger";
const DAY_MS: u64 = 86_400_000;

/// The prompts and invitations that one visitor has received.
#[derive(Default)]
pub(crate) struct Outreach {
    /// Boxed and optional, because most visitors have received none.
    row: Option<Box<OutreachRow>>,
    dirty_state: DirtyState,
}

static EMPTY: OutreachRow =
    OutreachRow { prompts: Vec::new(), last_prompt: None, invite: None, invited_ms: Vec::new(), declined_ms: 0 };

impl Outreach {
    pub(crate) fn load(rows: &dyn Rows, session: SessionId) -> Result<Outreach, ApplyError> {
        let row: Option<OutreachRow> = rows::read(rows, "reach", &keys::outreach(session))?;
        Ok(Outreach { row: row.map(Box::new), dirty_state: DirtyState::Clean })
    }

    fn row(&self) -> &OutreachRow {
        self.row.as_deref().unwrap_or(&EMPTY)
    }

    fn change(&mut self) -> &mut OutreachRow {
        self.dirty_state.touch();
        self.row.get_or_insert_default()
    }

    pub(crate) fn save(&mut self, session: SessionId, out: &mut Changes) {
        if !self.dirty_state.begin() {
            return;
        }
        match &self.row {
            Some(row) => rows::save(out, keys::outreach(session), row.as_ref()),
            None => out.push((keys::outreach(session), None)),
        }
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.dirty_state.end(written);
    }

    pub(crate) fn bytes(&self) -> usize {
        let Some(row) = &self.row else { return 0 };
        let names: usize = row.prompts.iter().map(|row| size_of::<PromptRow>() + row.trigger.len()).sum();
        let last_prompt = row.last_prompt.as_ref().map_or(0, |last_prompt| last_prompt.trigger.len());
        size_of::<OutreachRow>() + names + 8 * row.invited_ms.len() + last_prompt
    }

    pub(crate) fn forget(&mut self) {
        if self.row.take().is_some() {
            self.dirty_state.touch();
        }
    }

    /// Called when a conversation closes, so that the visitor's next message no longer answers an earlier prompt or
    /// invitation.
    pub(crate) fn close(&mut self) {
        let row = self.row();
        if row.last_prompt.is_some() || row.invite.is_some() {
            let row = self.change();
            (row.last_prompt, row.invite) = (None, None);
        }
    }

    /// Returns the triggers that have fired, sorted by name. Each comes with the time when it last fired, in
    /// milliseconds since 1970, and the number of that visit.
    pub(crate) fn prompts(&self) -> impl Iterator<Item = (&str, u64, u64)> {
        self.row().prompts.iter().map(|row| (row.trigger.as_str(), row.ms, row.visit))
    }

    /// Returns the agent, seq and expiry time (in milliseconds since 1970) of the last invitation. It may have expired
    /// already.
    pub(crate) fn invite(&self) -> Option<(AgentId, u64, u64)> {
        self.row().invite.map(|invite| (invite.agent, invite.seq, invite.until_ms))
    }

    fn open_invite(&self, now_ms: u64) -> Option<InviteRow> {
        self.row().invite.filter(|invite| now_ms < invite.until_ms)
    }

    fn find(&self, trigger: &str) -> Result<usize, usize> {
        self.row().prompts.binary_search_by(|row| row.trigger.as_str().cmp(trigger))
    }

    /// True if the trigger may not fire again for this visitor yet.
    fn is_trigger_suppressed(&self, prompt: &Prompt, now_ms: u64) -> bool {
        let Ok(at) = self.find(&prompt.trigger) else { return false };
        let row = &self.row().prompts[at];
        match prompt.again {
            RepeatPolicy::Never => true,
            RepeatPolicy::NextVisit => row.visit >= prompt.visit,
            RepeatPolicy::After { ms } => now_ms.saturating_sub(row.ms) < ms,
        }
    }

    /// Returns the reason why a trigger may not fire now. Call `is_trigger_suppressed` first.
    fn check(&self, prompt: &Prompt, now_ms: u64) -> Option<Rejection> {
        let is_name =
            |name: &str| (1..=PROMPT_NAME_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control);
        let is_too_soon = self.row().prompts.iter().any(|row| now_ms.saturating_sub(row.ms) < PROMPT_PAUSE_MS);
        match () {
            () if !is_name(&prompt.trigger) || !prompt.name.as_deref().is_none_or(is_name) => {
                Some(Rejection::ActInvalid)
            }
            () if self.open_invite(now_ms).is_some() => Some(Rejection::AlreadyInvited),
            () if is_too_soon => Some(Rejection::TooOften),
            () if self.row().prompts.len() >= PROMPTS_MAX && self.find(&prompt.trigger).is_err() => {
                Some(Rejection::LimitReached("fired triggers"))
            }
            () => check_text(&prompt.text),
        }
    }

    fn note(&mut self, prompt: &Prompt, now_ms: u64, seq: u64) {
        let (trigger, ms, visit) = (prompt.trigger.clone(), now_ms, prompt.visit);
        let position = self.find(&trigger);
        let row = self.change();
        row.last_prompt = Some(LastPromptRow { trigger: trigger.clone(), ms, seq, team: prompt.team });
        match position {
            Ok(at) => row.prompts[at] = PromptRow { trigger, ms, visit },
            Err(at) => row.prompts.insert(at, PromptRow { trigger, ms, visit }),
        }
    }
}

impl Session {
    pub(crate) fn check_invite(&self, now_ms: u64, text: &str, until_ms: u64) -> Option<Rejection> {
        let row = self.outreach.row();
        let invites_today = row.invited_ms.iter().filter(|ms| now_ms.saturating_sub(**ms) < DAY_MS).count();
        let has_declined = row.declined_ms > 0 && now_ms.saturating_sub(row.declined_ms) < INVITE_COOLDOWN_MS;
        let is_valid_time = now_ms < until_ms && until_ms - now_ms <= INVITE_MS_MAX;
        match () {
            () if self.open.is_some() => Some(Rejection::AlreadyInConversation),
            () if self.outreach.open_invite(now_ms).is_some() => Some(Rejection::AlreadyInvited),
            () if !is_valid_time => Some(Rejection::ActInvalid),
            () if has_declined || invites_today >= INVITES_PER_DAY_MAX => Some(Rejection::TooOften),
            () => check_text(text).or_else(|| self.check_visitor(Party::Visitor, now_ms)),
        }
    }

    pub(crate) fn check_decline(&self, author: Author, seq: u64) -> Option<Rejection> {
        match self.outreach.row().invite.filter(|invite| invite.seq == seq) {
            _ if author.party != Party::Visitor => Some(Rejection::NotYours),
            None => Some(Rejection::TargetInvalid),
            Some(invite) => (author.now_ms >= invite.until_ms).then_some(Rejection::TooLate),
        }
    }

    pub(crate) fn invite(&mut self, agent: AgentId, seq: u64, now_ms: u64, until_ms: u64) {
        let row = self.outreach.change();
        row.invite = Some(InviteRow { agent, seq, until_ms });
        row.invited_ms.push(now_ms);
        let excess = row.invited_ms.len().saturating_sub(INVITES_PER_DAY_MAX);
        row.invited_ms.drain(..excess);
    }

    pub(crate) fn decline(&mut self, now_ms: u64) {
        let row = self.outreach.change();
        (row.invite, row.declined_ms) = (None, now_ms);
    }

    /// Routes a conversation that the visitor has just opened to the inviting agent or to the trigger's team. Returns
    /// the seq of the invitation or prompt that the visitor answers.
    pub(crate) fn answer_outreach(&mut self, work: &mut Work, request: &mut RoutingRequest) -> Option<u64> {
        let invite = self.outreach.open_invite(work.clock_ms);
        let last_prompt = self.outreach.row().last_prompt.clone();
        self.outreach.close();
        if let Some(InviteRow { agent, seq, .. }) = invite {
            request.preferred_agent = Some(agent);
            return Some(seq);
        }
        let LastPromptRow { trigger, seq, team, .. } =
            last_prompt.filter(|last_prompt| work.clock_ms.saturating_sub(last_prompt.ms) < PROMPT_ANSWER_MS)?;
        request.team = request.team.or(team);
        work.mail(Mail::Prompted { site: self.site, trigger, answered: true });
        Some(seq)
    }
}

impl Shard {
    /// Sends a trigger's prompt to the visitor. If the trigger has already fired, the command succeeds without a
    /// change.
    pub(crate) fn prompt(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        site: SiteId,
        prompt: Prompt,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut session) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        if session.site != site {
            return Ok(Reply::Rejected(Rejection::SiteMismatch));
        }
        if session.outreach.is_trigger_suppressed(&prompt, work.clock_ms) {
            return Ok(Reply::Done);
        }
        let in_conversation = session.open.is_some().then_some(Rejection::AlreadyInConversation);
        let blocked = || session.check_visitor(Party::Visitor, work.clock_ms);
        if let Some(refusal) =
            in_conversation.or_else(blocked).or_else(|| session.outreach.check(&prompt, work.clock_ms))
        {
            return Ok(Reply::Rejected(refusal));
        }
        let session = session.change();
        session.outreach.note(&prompt, work.clock_ms, session.log.head() + 1);
        let Prompt { trigger, name, text, .. } = prompt;
        work.mail(Mail::Prompted { site, trigger: trigger.clone(), answered: false });
        let act = Act::Prompt { trigger, name, text };
        let (from, device) = (Party::System, DEVICE.into());
        let body = EventBody::Act { from, device, n: 0, cid: "".into(), act };
        let event = session.log.append(work.clock_ms, body);
        work.event(site, id, event);
        Ok(Reply::Done)
    }
}
