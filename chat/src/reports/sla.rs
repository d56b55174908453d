//! Stores the SLA schedules of sites, and counts met and breached targets. Every shard has a copy of each schedule.
//! Invariant: a wait is counted once, by the command that ends it. Until then, reports compute its breach from the open
//! conversation.

use crate::apply::{Shard, Work};
use crate::desk::ALL_AGENTS;
use crate::outcome::{ApplyError, Reply};
use crate::reports::rollup::{Scope, Tally};
use crate::session::Session;
use crate::state::cache::{MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, Rows, StatsRow};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::client::{SlaClock, SlaTarget};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::model::sla::SlaSchedule;

/// A site's SLA. Added in version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SlaRow {
    pub schedule: SlaSchedule,
}

proto::frozen!(SlaRow = 210,);

/// The SLAs of all sites. They are never evicted, so a message needs no read to learn that its site has none.
pub(crate) type Slas = Table<SiteId, Option<SlaRow>>;

impl MemorySize for SlaRow {
    fn bytes(&self) -> usize {
        size_of::<SlaRow>() + 24 * self.schedule.teams.len() + 16 * self.schedule.open.as_ref().map_or(0, Vec::len)
    }
}

pub(crate) fn load(rows: &dyn Rows) -> Result<Slas, ApplyError> {
    let mut slas = Slas::new();
    rows::each(rows, "sla", keys::SLAS, usize::MAX, |key, row: SlaRow| {
        slas.fill(keys::site_of(key), 0, Some(row));
        Ok(())
    })?;
    Ok(slas)
}

impl Work {
    pub(crate) fn sla(&self, site: SiteId) -> Option<&SlaSchedule> {
        self.slas.peek(&site)?.as_ref().map(|row| &row.schedule)
    }
}

impl StatsRow {
    /// The deadlines of the visitor's oldest unanswered message.
    pub(crate) fn sla_clock(&self, schedule: &SlaSchedule, team: Option<TeamId>) -> Option<SlaClock> {
        let target = if self.first_ms > 0 { SlaTarget::FirstResponse } else { SlaTarget::NextResponse };
        schedule.clock(target, team, Some(self.unanswered_since_ms).filter(|ms| *ms > 0)?)
    }
}

impl Session {
    /// The deadlines of the last conversation, whether it is open or not. No target applies while a bot has it.
    pub(crate) fn sla_clock(&self, work: &Work) -> Option<SlaClock> {
        let schedule = work.sla(self.site).filter(|_| self.bot.active().is_none())?;
        self.stats.row().sla_clock(schedule, self.team())
    }

    pub(super) fn sla_scope(&self, agent: Option<AgentId>) -> Scope {
        Scope::of(self.site, Some(self.team().unwrap_or(ALL_AGENTS)), agent)
    }

    /// Counts an agent's reply. A breach is counted at its due time, because reports have shown it at that time since
    /// it became overdue.
    pub(super) fn count_sla_reply(&self, work: &mut Work, agent: AgentId) {
        let Some(SlaClock { target, due_ms, .. }) = self.sla_clock(work) else { return };
        let tally = if work.clock_ms <= due_ms { Tally::SlaMet(target) } else { Tally::SlaBreached(target) };
        work.tally_at(self.sla_scope(Some(agent)), work.clock_ms.min(due_ms), tally);
    }
}

impl Shard {
    pub(crate) fn set_sla(&mut self, site: SiteId, schedule: Option<SlaSchedule>) -> Reply {
        if self.work.sla(site) != schedule.as_ref() {
            self.work.journal.note_bytes(Note::Sla, u64::from(site.0), &proto::codec::encode_bare(&schedule));
            self.work.slas.put(site, self.work.tick, schedule.map(|schedule| SlaRow { schedule }));
        }
        Reply::Done
    }
}
