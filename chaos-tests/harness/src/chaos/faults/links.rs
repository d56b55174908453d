//! Network faults: cuts, packet loss, delays and bandwidth limits.
//! Invariant: the network counts dropped packets, so that a fault without an effect is detected.

use std::time::Duration;

use anyhow::Context;

use super::{FaultState, Started};
use crate::chaos::fault_kinds::Kind;
use crate::chaos::testbed::Testbed;
use crate::lab::delay::Delay;
use crate::lab::shapes::{self, Pair};

pub fn cut(testbed: &mut Testbed, kind: Kind, duration: Duration) -> anyhow::Result<Started> {
    let order = testbed.shuffled();
    let (first, others) = (order[0], order[1..].to_vec());
    let (pairs, affected, description) = match kind {
        Kind::IsolateLeader => {
            let leader = testbed.leader();
            (shapes::leader_minority(leader, &order), vec![leader], "the leader is in the minority".to_owned())
        }
        Kind::OneWay if testbed.rng.once_in(2) => {
            (shapes::one_way(&[first], &others), vec![first], format!("nothing from {first} to the others"))
        }
        Kind::OneWay => {
            (shapes::one_way(&others, &[first]), vec![first], format!("nothing from the others to {first}"))
        }
        Kind::Ring => (shapes::majorities_ring(&order), order.clone(), format!("in the order {order:?}")),
        Kind::Bridge => (shapes::bridge(&order), others, format!("only {first} reaches all")),
        Kind::ClientsCut => (shapes::clients_of(first), vec![first], "no clients".to_owned()),
        _ => {
            let smaller = order[..order.len() / 2].to_vec();
            (shapes::halves(&order), smaller.clone(), format!("{smaller:?} and the others"))
        }
    };
    let network = testbed.network.clone().context("cuts need a network")?;
    let before = network.dropped()?.by_cuts;
    let id = testbed.begin_fault(kind.name(), &affected, format!("{description}, for {} ms", duration.as_millis()));
    network.cut(&pairs)?;
    Ok(Some((id, FaultState::Cut(pairs, before))))
}

pub fn flap(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let (victim, numbers) = (testbed.any(), testbed.numbers());
    let period = Duration::from_millis(200 + testbed.rng.below(1_500) as u64);
    let network = testbed.network.clone().context("cuts need a network")?;
    let before = network.dropped()?.by_cuts;
    let note = format!("isolation toggled every {} ms, {} ms in total", period.as_millis(), duration.as_millis());
    let id = testbed.begin_fault(Kind::Flapping.name(), &[victim], note);
    let flapping = network.flap(&shapes::isolate(victim, &numbers), period)?;
    Ok(Some((id, FaultState::Flapping(flapping, before))))
}

pub fn lose(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let percent = 2 + testbed.rng.below(24) as u8;
    let numbers = testbed.numbers();
    let mut pairs = shapes::all_links(&numbers);
    if testbed.rng.once_in(2) {
        pairs.extend(numbers.iter().flat_map(|number| shapes::clients_of(*number)));
    }
    let network = testbed.network.clone().context("losses need a network")?;
    let before = network.dropped()?.by_loss;
    let note = format!("{percent} % of the packets, for {} ms", duration.as_millis());
    let id = testbed.begin_fault(Kind::Loss.name(), &numbers, note);
    network.lose(&pairs, percent)?;
    Ok(Some((id, FaultState::Loss(pairs, before))))
}

pub fn delay(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let numbers = testbed.numbers();
    let mut pairs = shapes::all_links(&numbers);
    if testbed.rng.once_in(2) {
        pairs.extend(numbers.iter().flat_map(|number| shapes::clients_of(*number)));
    }
    // A round trip takes at most 240 ms. An election needs two round trips and must finish within 500 ms.
    let fixed = Duration::from_millis(2 + testbed.rng.below(80) as u64);
    let jitter = Duration::from_millis(testbed.rng.below(40) as u64);
    let delay = Delay { fixed, jitter, reorder: testbed.rng.once_in(2) };
    let note = format!(
        "{} to {} ms{}, for {} ms",
        fixed.as_millis(),
        (fixed + jitter).as_millis(),
        if delay.reorder { " out of order" } else { "" },
        duration.as_millis()
    );
    let network = testbed.network.clone().context("delays need a network")?;
    let id = testbed.begin_fault(Kind::Delay.name(), &numbers, note);
    let delaying = network.delay(&pairs, delay)?;
    Ok(Some((id, FaultState::Delay(delaying))))
}

pub fn limit(testbed: &mut Testbed, duration: Duration) -> anyhow::Result<Started> {
    let victim = testbed.any();
    let kbit_s = 500 + testbed.rng.below(4_500) as u32;
    let network = testbed.network.clone().context("limits need a network")?;
    let id = testbed.begin_fault(
        Kind::Bandwidth.name(),
        &[victim],
        format!("{kbit_s} kbit/s, for {} ms", duration.as_millis()),
    );
    let limited = network.limit(victim, kbit_s)?;
    Ok(Some((id, FaultState::Bandwidth(limited))))
}

/// Heals cuts. If the fault had no effect, returns the reason.
pub fn heal(testbed: &mut Testbed, pairs: &[Pair], before: u64) -> anyhow::Result<Option<String>> {
    let network = testbed.network.clone().context("cuts need a network")?;
    let dropped = network.dropped()?.by_cuts - before;
    network.heal(pairs)?;
    Ok((dropped == 0).then(|| "no packet was dropped".to_owned()))
}

/// Ends packet loss. If the fault had no effect, returns the reason.
pub fn end_loss(testbed: &mut Testbed, pairs: &[Pair], before: u64) -> anyhow::Result<Option<String>> {
    let network = testbed.network.clone().context("losses need a network")?;
    let dropped = network.dropped()?.by_loss - before;
    network.lose(pairs, 0)?;
    Ok((dropped == 0).then(|| "no packet was lost".to_owned()))
}
