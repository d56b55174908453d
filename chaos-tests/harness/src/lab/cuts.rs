//! Drops packets between directed pairs of endpoints, for cuts and random loss. `shapes` lists the pairs of a
//! partition.
//! Invariant: every change is one nftables transaction in the bridge's namespace, so it takes effect for all nodes at
//! once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use anyhow::Context;

use super::net::{ADMIN_PORT, Endpoint, Network};
use super::shapes::Pair;
use super::ticker::Ticker;
use super::tool;

/// Which packets a network drops.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rules {
    cut: BTreeSet<Pair>,
    /// Percentage of lost packets.
    lost: BTreeMap<Pair, u8>,
}

/// Packets dropped since the network was created.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Dropped {
    pub by_cuts: u64,
    pub by_loss: u64,
}

impl Network {
    /// Cuts these pairs and keeps existing cuts. The tests can still reach a node's admin API.
    /// # Errors
    /// nftables refuses the change. Then nothing has changed.
    pub fn cut(&self, pairs: &[Pair]) -> anyhow::Result<()> {
        self.change(|rules| rules.cut.extend(pairs))
    }

    /// Cuts these pairs and heals all other cuts in one step.
    /// # Errors
    /// Same as `cut`.
    pub fn set_cuts(&self, pairs: &[Pair]) -> anyhow::Result<()> {
        self.change(|rules| rules.cut = pairs.iter().copied().collect())
    }

    /// Heals these cuts.
    /// # Errors
    /// Same as `cut`.
    pub fn heal(&self, pairs: &[Pair]) -> anyhow::Result<()> {
        self.change(|rules| rules.cut.retain(|pair| !pairs.contains(pair)))
    }

    /// Drops each packet of these pairs with a probability of `percent`. 0 ends the loss.
    /// # Errors
    /// Same as `cut`, or `percent` is above 100.
    pub fn lose(&self, pairs: &[Pair], percent: u8) -> anyhow::Result<()> {
        anyhow::ensure!(percent <= 100, "packet loss must be 0 to 100 percent, got {percent}");
        self.change(|rules| {
            for &pair in pairs {
                match percent {
                    0 => rules.lost.remove(&pair),
                    _ => rules.lost.insert(pair, percent),
                };
            }
        })
    }

    /// Ends all cuts and losses. Delays and limits end when the results of `delay` and `limit` are dropped.
    /// # Errors
    /// Same as `cut`.
    pub fn heal_all(&self) -> anyhow::Result<()> {
        self.change(|rules| *rules = Rules::default())
    }

    /// Alternately cuts and heals these pairs every `period`, starting with a cut. Dropping the result heals them.
    /// # Errors
    /// The system cannot start a thread.
    pub fn flap(self: &Arc<Self>, pairs: &[Pair], period: Duration) -> anyhow::Result<Flapping> {
        let (network, flapping_pairs) = (self.clone(), pairs.to_vec());
        let toggle = move |count: u64| {
            if count.is_multiple_of(2) { network.cut(&flapping_pairs) } else { network.heal(&flapping_pairs) }
        };
        Ok(Flapping { ticker: Ticker::start(period, toggle)?, network: self.clone(), pairs: pairs.to_vec() })
    }

    /// The numbers of dropped packets.
    /// # Errors
    /// nftables does not answer.
    pub fn dropped(&self) -> anyhow::Result<Dropped> {
        let listed = self.nft(&["list", "counters", "table", "bridge", "lab"], "");
        // There is no table before the first rule.
        let Ok(text) = listed else { return Ok(Dropped::default()) };
        let count = |name: &str| -> anyhow::Result<u64> {
            let (_, rest) = text.split_once(&format!("counter {name} ")).context("a counter is missing")?;
            let (_, rest) = rest.split_once("packets ").context("a counter has no packets")?;
            Ok(rest.split_whitespace().next().unwrap_or_default().parse()?)
        };
        Ok(Dropped { by_cuts: count("cuts")?, by_loss: count("losses")? })
    }

    fn change(&self, change: impl FnOnce(&mut Rules)) -> anyhow::Result<()> {
        // The lock is held until nftables returns. Otherwise concurrent changes would overwrite each other.
        let mut rules = self.rules.lock().unwrap_or_else(PoisonError::into_inner);
        let mut next = rules.clone();
        change(&mut next);
        self.nft(&["-f", "-"], &self.render(&next)).context("update the packet drop rules")?;
        *rules = next;
        Ok(())
    }

    /// Renders the transaction that replaces the active rules with these.
    fn render(&self, rules: &Rules) -> String {
        let mut text = String::from(
            "add table bridge lab\nadd counter bridge lab cuts\nadd counter bridge lab losses\n\
             add chain bridge lab pass { type filter hook forward priority -300; policy accept; }\n\
             flush chain bridge lab pass\n",
        );
        for &pair in &rules.cut {
            let admin_exemption = admin_exemption(pair);
            text.push_str(&format!(
                "add rule bridge lab pass {}{admin_exemption} counter name cuts drop\n",
                self.matching(pair)
            ));
        }
        for (&pair, percent) in &rules.lost {
            let chance = format!("numgen random mod 100 < {percent}");
            let admin_exemption = admin_exemption(pair);
            let matching = self.matching(pair);
            text.push_str(&format!(
                "add rule bridge lab pass {matching}{admin_exemption} {chance} counter name losses drop\n"
            ));
        }
        text
    }

    fn matching(&self, (from, to): Pair) -> String {
        format!("ip saddr {} ip daddr {}", self.address(from), self.address(to))
    }

    fn nft(&self, args: &[&str], input: &str) -> anyhow::Result<String> {
        let prefix = self.exec_in_bridge();
        let (program, rest) = prefix.split_first().context("no prefix")?;
        let nft = tool::find("nft").context("`nft` is missing: apt-get install nftables")?.display().to_string();
        let args: Vec<&str> =
            rest.iter().map(String::as_str).chain([nft.as_str()]).chain(args.iter().copied()).collect();
        tool::run_with(program, &args, input)
    }
}

/// The part of a rule that keeps a node's admin API reachable for the tests.
fn admin_exemption((from, to): Pair) -> String {
    match (from, to) {
        (Endpoint::Harness, _) => format!(" tcp dport != {ADMIN_PORT}"),
        (_, Endpoint::Harness) => format!(" tcp sport != {ADMIN_PORT}"),
        _ => String::new(),
    }
}

/// A cut that is repeatedly applied and healed.
pub struct Flapping {
    ticker: Ticker,
    network: Arc<Network>,
    pairs: Vec<Pair>,
}

impl Flapping {
    /// Stops the changes and heals the pairs. Returns how often they were cut or healed.
    /// # Errors
    /// Same as `Network::cut`.
    pub fn stop(mut self) -> anyhow::Result<u64> {
        let turns = self.ticker.stop();
        self.network.heal(&self.pairs)?;
        Ok(turns)
    }
}

impl Drop for Flapping {
    fn drop(&mut self) {
        self.ticker.stop();
        if let Err(error) = self.network.heal(&self.pairs) {
            eprintln!("failed to heal a flapping link: {error:#}");
        }
    }
}
