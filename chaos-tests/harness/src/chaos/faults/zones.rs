//! Kills each zone of a cluster in turn. Invariant: every group must commit new entries while a zone is down.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::http::create_visitor;

use crate::chaos::fault_kinds::Kind;
use crate::chaos::machine::zone_of;
use crate::chaos::testbed::{SETTLE_TIMEOUT, Testbed};
use crate::chaos::verdict::SILENCE_MAX;
use crate::cluster::SITE;

/// After this time, the entries that were committed before the kill are applied.
const APPLY_DELAY: Duration = Duration::from_secs(2);
const WRITE_INTERVAL: Duration = Duration::from_millis(200);

pub fn lose_each(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    for zone in numbers.chunk_by(|a, b| zone_of(*a) == zone_of(*b)) {
        let name = zone_of(zone[0]);
        wait_spread(testbed)?;
        let id = testbed.begin_fault(Kind::ZoneLost.name(), zone, format!("zone {name}"));
        testbed.supervisor.kill(zone);
        let killed = Instant::now();
        let survivor = if zone.contains(&1) { testbed.settings.nodes } else { 1 };
        match stalled_groups(testbed, survivor, killed)?.as_slice() {
            [] => testbed.remark(format!(
                "#{} all groups committed within {:.1?} without zone {name}",
                id.0,
                killed.elapsed()
            )),
            stalled => {
                testbed.add_violation(format!("#{} groups {stalled:?} committed nothing without zone {name}", id.0))
            }
        }
        testbed.pause(duration)?;
        testbed.supervisor.release(zone);
        testbed.end_fault(id);
    }
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("after the zones were lost")
}

/// Waits until no zone holds a majority of any group. Replicas move one at a time after a join or an outage.
fn wait_spread(testbed: &mut Testbed) -> anyhow::Result<()> {
    let numbers = testbed.numbers();
    testbed.wait_settled(&numbers, SETTLE_TIMEOUT).context("before a zone is lost")?;
    testbed.until("no zone holds a majority of a group's voters", SETTLE_TIMEOUT, |testbed| {
        let ids = testbed.observer.ids.lock().clone();
        let is_spread = testbed.observer.led().values().all(|led| {
            let voters = led.view.replicas.iter().filter(|replica| replica.voter);
            let zones: Vec<&str> = voters.filter_map(|voter| ids.get(&voter.node).copied()).map(zone_of).collect();
            zones.iter().all(|zone| 2 * zones.iter().filter(|other| *other == zone).count() < zones.len())
        });
        (is_spread && testbed.observer.unsettled_reason(&numbers).is_none()).then_some(())
    })
}

/// Writes through a machine until every group has applied a new entry. Returns the groups that have not done so in
/// time.
fn stalled_groups(testbed: &mut Testbed, machine: u64, killed: Instant) -> anyhow::Result<Vec<u64>> {
    let mut first_applied: BTreeMap<u64, Option<u64>> =
        testbed.observer.shards().into_iter().map(|id| (id, None)).collect();
    testbed.pause(APPLY_DELAY)?;
    testbed.observer.clear_views();
    while !first_applied.is_empty() && killed.elapsed() < SILENCE_MAX {
        let (admin, address) = (testbed.admin.clone(), testbed.addresses().swap_remove(machine as usize - 1));
        // Creating a join token writes to the meta group, and creating a visitor writes to a random shard. Both may
        // fail during an election.
        testbed.await_polling(async move {
            let _ = tokio::join!(admin.join_token(&address.admin), create_visitor(&address.client, SITE));
        })?;
        testbed.pause(WRITE_INTERVAL)?;
        let led = testbed.observer.led();
        first_applied.retain(|shard, first| {
            led.get(shard)
                .and_then(|led| led.view.applied)
                .is_none_or(|applied| applied <= *first.get_or_insert(applied))
        });
    }
    Ok(first_applied.into_keys().collect())
}
