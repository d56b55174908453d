//! What a desk has unless someone sets it. From format version 7, agents always keep their tickets, and a seat starts
//! with `CAPACITY_DEFAULT`.
//! Invariant: a desk follows the version of its shard, whether it was stored, cached or unused during the upgrade.

use super::SEAT_DEFAULT;
use crate::apply::Shard;
use crate::limits::{CAPACITY_DEFAULT, OPEN_MAX_PER_AGENT};
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::rows::Rows;
use proto::ids::{AgentId, SiteId};
use proto::model::desk::SeatRules;
use proto::model::ownership::{OwnershipChange, OwnershipRules};
use proto::version::Feature;
use std::collections::BTreeSet;

/// The rules of a seat that nobody has set.
pub(super) fn seat_rules(version: u16) -> SeatRules {
    let capacity = if Feature::DeskDefaults.is_in(version) { CAPACITY_DEFAULT } else { OPEN_MAX_PER_AGENT };
    SeatRules { capacity, ..SEAT_DEFAULT }
}

/// Only sites at earlier versions can have ticket ownership off.
pub(super) fn ownership_rules(rules: OwnershipRules, version: u16) -> OwnershipRules {
    OwnershipRules { is_on: rules.is_on || Feature::DeskDefaults.is_in(version), ..rules }
}

impl Shard {
    /// Gives the existing desks the defaults. Call it once, after the shard's version has reached `DeskDefaults`.
    pub(crate) fn upgrade_desks(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        let mut sites: BTreeSet<SiteId> = self.desks.unwritten().map(|(site, _)| *site).collect();
        rows.scan(keys::DESKS, None, false, &mut |key, _| {
            sites.insert(keys::site_of(key));
            true
        })?;
        // Replicas differ in the unused desks that they cache. Those get the defaults when they are loaded again.
        self.desks.drop_matching(|_, _| true);
        for site in sites {
            let rules = self.limit_seats(rows, site)?;
            self.change_ownership(rows, site, OwnershipChange::Rules(rules))?;
        }
        Ok(())
    }

    /// Gives the default capacity to the seats without a limit, and returns the desk's ownership rules. Earlier versions
    /// did not record whether someone chose that capacity.
    fn limit_seats(&mut self, rows: &dyn Rows, site: SiteId) -> Result<OwnershipRules, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        let desk = ctx.desk.change();
        desk.seat_default = seat_rules(ctx.work.version);
        let unlimited = desk.seats.iter().filter(|(_, seat)| seat.rules.capacity == OPEN_MAX_PER_AGENT);
        for agent in unlimited.map(|(agent, _)| *agent).collect::<Vec<AgentId>>() {
            desk.change_seat(agent, |seat| seat.rules.capacity = CAPACITY_DEFAULT);
        }
        // The rules go into the state hash, and a desk that was just loaded has ownership on already.
        Ok(ownership_rules(desk.ownership, ctx.work.version))
    }
}
