//! Deletes erased and expired objects from the folders of a promoted cluster's ancestors. An ancestor is a cluster from
//! which this one was restored. The log has no record of the objects that an ancestor wrote after the backup.
//! Invariant: an object that a session refers to is never deleted here.

use super::ArchiveError;
use super::mover::{ArchivePass, MoveError, Rules};
#[expect(clippy::disallowed_types, reason = "backups and retention")]
use chat::UnguardedReads;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use proto::ids::{SessionId, ShardId, SiteId};
use proto::log::command::Target;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The maximum number of erased sessions that are handled per round.
const SESSIONS_MAX: usize = 20;
/// The maximum number of objects whose retention is checked per round.
const OBJECTS_MAX: usize = 200;

/// The progress of this process.
#[derive(Default)]
pub(super) struct InheritedObjects {
    /// The erased sessions that are done.
    erased: BTreeSet<SessionId>,
    /// When the objects of each shard were last listed.
    listed_at: BTreeMap<ShardId, Instant>,
    /// The listed objects of one shard that are still to be checked.
    unchecked: Vec<(ShardId, String)>,
}

impl InheritedObjects {
    /// Handles the next objects of the shards that this node leads. `day` is the length of a day.
    pub async fn clean(
        &mut self,
        pass: &ArchivePass<'_>,
        node: &ClusterNode,
        rules: &BTreeMap<SiteId, Rules>,
        day: Duration,
    ) {
        let Some(promoted_ms) = node.with_meta(MetaState::promoted_ms).flatten() else { return };
        // If the cluster was promoted after this pass began, the pass has an outdated list of folders.
        if pass.folders != super::cleanup::folders(node) {
            return;
        }
        let led: BTreeMap<ShardId, Arc<Shard>> = node.router.led().map(|shard| (shard.id, shard)).collect();
        if let Err(error) = Box::pin(self.delete_erased(pass, node, &led)).await {
            tracing::warn!(%error, "failed to delete an erased visitor's archive objects");
        }
        let age = Duration::from_millis(now_ms().saturating_sub(promoted_ms));
        if let Err(error) = Box::pin(self.delete_expired(pass, &led, rules, age, day)).await {
            tracing::warn!(%error, "failed to delete the original cluster's expired archive objects");
        }
    }

    async fn delete_erased(
        &mut self,
        pass: &ArchivePass<'_>,
        node: &ClusterNode,
        led: &BTreeMap<ShardId, Arc<Shard>>,
    ) -> Result<(), MoveError> {
        let erased = node.with_meta(erased_since_restore).unwrap_or_default();
        self.erased.retain(|session| erased.contains(session));
        let mut due = Vec::new();
        for session in erased.difference(&self.erased) {
            if let Some(shard) = led.get(&Target::Session(*session).shard(node.shards))
                && due.len() < SESSIONS_MAX
            {
                due.push((shard, *session));
            }
        }
        for (shard, session) in due {
            for name in list(pass, &format!("{}/{session}/", shard.id.0)).await? {
                delete_unused(pass, shard, session, &name).await?;
            }
            self.erased.insert(session);
        }
        Ok(())
    }

    /// `age` is the time since the promotion. Everything that an ancestor wrote is at least that old.
    async fn delete_expired(
        &mut self,
        pass: &ArchivePass<'_>,
        led: &BTreeMap<ShardId, Arc<Shard>>,
        rules: &BTreeMap<SiteId, Rules>,
        age: Duration,
        day: Duration,
    ) -> Result<(), MoveError> {
        if !rules.keys().any(|site| has_expired(rules, Some(*site), age)) {
            return Ok(());
        }
        let due = self.next_shard(led.keys().copied(), Instant::now(), day);
        if let Some(shard) = due.filter(|_| self.unchecked.is_empty()) {
            let names = list(pass, &format!("{}/", shard.0)).await?;
            self.unchecked = names.into_iter().map(|name| (shard, name)).collect();
            self.listed_at.insert(shard, Instant::now());
        }
        // What fails here is listed again on the next day.
        for (shard, name) in self.unchecked.split_off(self.unchecked.len().saturating_sub(OBJECTS_MAX)) {
            let session = name.split('/').nth(2).and_then(|id| id.parse::<SessionId>().ok());
            let (Some(shard), Some(session)) = (led.get(&shard), session) else { continue };
            let site = shard.peek(|state, rows| state.session(rows, session))?.map(|view| view.site);
            if has_expired(rules, site, age) {
                delete_unused(pass, shard, session, &name).await?;
            }
        }
        Ok(())
    }

    /// The shard that has waited longest comes first, so that each gets its turn even if checking all takes over a day.
    fn next_shard(&self, led: impl Iterator<Item = ShardId>, now: Instant, day: Duration) -> Option<ShardId> {
        let (listed_at, shard) = led.map(|shard| (self.listed_at.get(&shard).copied(), shard)).min()?;
        listed_at.is_none_or(|at| now.duration_since(at) >= day).then_some(shard)
    }
}

fn erased_since_restore(state: &MetaState) -> BTreeSet<SessionId> {
    let Some(lineage) = &state.lineage else { return BTreeSet::new() };
    state.erasures.iter().filter(|(_, row)| row.at_ms > lineage.at_ms).map(|(session, _)| *session).collect()
}

/// A session that began after the backup has no known site, so it could belong to any site that uses the archive.
fn has_expired(rules: &BTreeMap<SiteId, Rules>, site: Option<SiteId>, age: Duration) -> bool {
    let is_over = |rules: &Rules| rules.retention.is_some_and(|retention| age > retention);
    match site {
        Some(site) => rules.get(&site).is_some_and(is_over),
        None => rules.values().all(is_over),
    }
}

/// Lists the objects below `path` in each ancestor's folder.
async fn list(pass: &ArchivePass<'_>, path: &str) -> Result<Vec<String>, ArchiveError> {
    pass.gate.pass().await?;
    let mut names = Vec::new();
    for folder in pass.folders.iter().skip(1) {
        names.extend(pass.archive.place()?.list_paths(&format!("{folder}{path}")).await?);
    }
    Ok(names)
}

/// Sessions never gain references to an ancestor's objects, so an outdated read is safe.
async fn delete_unused(pass: &ArchivePass<'_>, shard: &Shard, session: SessionId, name: &str) -> Result<(), MoveError> {
    if !shard.peek(|state, rows| state.refers_to_object(rows, session, name))? {
        pass.archive.delete(name).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_shard_gets_its_turn_when_a_pass_takes_over_a_day() {
        let (mut progress, start, day) = (InheritedObjects::default(), Instant::now(), Duration::from_secs(2));
        let led = || (1..=4).map(ShardId);
        for (second, shard) in (0..8).zip(led().cycle()) {
            let now = start + Duration::from_secs(second);
            assert_eq!(progress.next_shard(led(), now, day), Some(shard));
            progress.listed_at.insert(shard, now);
        }
        assert_eq!(progress.next_shard(led(), start + Duration::from_secs(8), day * 3), None);
    }

    #[test]
    fn object_of_an_unknown_site_is_kept_for_the_longest_retention() {
        let keeps = |seconds: Option<u64>| Rules { retention: seconds.map(Duration::from_secs), ..Rules::default() };
        let mut rules = BTreeMap::from([(SiteId(1), keeps(Some(10))), (SiteId(2), keeps(Some(20)))]);
        let expired = |rules: &BTreeMap<SiteId, Rules>, seconds: u64| {
            [Some(SiteId(1)), Some(SiteId(3)), None].map(|site| has_expired(rules, site, Duration::from_secs(seconds)))
        };
        assert_eq!(expired(&rules, 5), [false, false, false]);
        assert_eq!(expired(&rules, 15), [true, false, false]);
        assert_eq!(expired(&rules, 25), [true, false, true]);
        rules.insert(SiteId(3), keeps(None));
        assert_eq!(expired(&rules, 25), [true, false, false]);
    }
}
