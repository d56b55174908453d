//! Kills each zone of a cluster in turn. Invariant: every group must commit new entries while a zone is down.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::http::create_visitor;

use crate::chaos::fault_kinds::Kind;
use crate::chaos::machine::zone_of;
use crate::chaos::stage::{Stage, WHOLE_WITHIN};
use crate::chaos::verdict::SILENCE_MAX;
use crate::cluster::SITE;

/// After this time, the entries that were committed before the kill are applied.
const APPLIED_AFTER: Duration = Duration::from_secs(2);
const WRITE_EVERY: Duration = Duration::from_millis(200);

pub fn lose_each(stage: &mut Stage, lasts: Duration) -> anyhow::Result<()> {
    let numbers = stage.numbers();
    for zone in numbers.chunk_by(|a, b| zone_of(*a) == zone_of(*b)) {
        let name = zone_of(zone[0]);
        wait_spread(stage)?;
        let id = stage.begins(Kind::ZoneLost.name(), zone, format!("zone {name}"));
        stage.supervisor.kill(zone);
        let killed = Instant::now();
        let survivor = if zone.contains(&1) { stage.settings.nodes } else { 1 };
        match stalled_groups(stage, survivor, killed)?.as_slice() {
            [] => stage.remark(format!(
                "#{} all groups committed within {:.1?} without zone {name}",
                id.0,
                killed.elapsed()
            )),
            stalled => stage.breach(format!("#{} groups {stalled:?} committed nothing without zone {name}", id.0)),
        }
        stage.pause(lasts)?;
        stage.supervisor.release(zone);
        stage.ends(id);
    }
    stage.wait_whole(&numbers, WHOLE_WITHIN).context("after the zones were lost")
}

/// Waits until no zone holds a majority of any group. Replicas move one at a time after a join or an outage.
fn wait_spread(stage: &mut Stage) -> anyhow::Result<()> {
    let numbers = stage.numbers();
    stage.wait_whole(&numbers, WHOLE_WITHIN).context("before a zone is lost")?;
    stage.until("no zone holds a majority of a group's voters", WHOLE_WITHIN, |stage| {
        let ids = stage.observer.ids.lock().clone();
        let is_spread = stage.observer.led().values().all(|led| {
            let voters = led.view.replicas.iter().filter(|replica| replica.voter);
            let zones: Vec<&str> = voters.filter_map(|voter| ids.get(&voter.node).copied()).map(zone_of).collect();
            zones.iter().all(|zone| 2 * zones.iter().filter(|other| *other == zone).count() < zones.len())
        });
        (is_spread && stage.observer.lacks(&numbers).is_none()).then_some(())
    })
}

/// Writes through a machine until every group has applied a new entry. Returns the groups that have not done so in time.
fn stalled_groups(stage: &mut Stage, machine: u64, killed: Instant) -> anyhow::Result<Vec<u64>> {
    let mut first_applied: BTreeMap<u64, Option<u64>> =
        stage.observer.shards().into_iter().map(|id| (id, None)).collect();
    stage.pause(APPLIED_AFTER)?;
    stage.observer.blink();
    while !first_applied.is_empty() && killed.elapsed() < SILENCE_MAX {
        let (admin, address) = (stage.admin.clone(), stage.addresses().swap_remove(machine as usize - 1));
        // A join token is a write to the meta group, and a visitor is one to a random shard. Both may fail during an election.
        stage.attend(async move {
            let _ = tokio::join!(admin.join_token(&address.admin), create_visitor(&address.client, SITE));
        })?;
        stage.pause(WRITE_EVERY)?;
        let led = stage.observer.led();
        first_applied.retain(|shard, first| {
            led.get(shard)
                .and_then(|led| led.view.applied)
                .is_none_or(|applied| applied <= *first.get_or_insert(applied))
        });
    }
    Ok(first_applied.into_keys().collect())
}
