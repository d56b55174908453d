//! Tests that an erased customer stays erased after a restore from shards that were backed up at different times.

use super::directory::{add, change, erase, link, on_channel};
use super::mails::Cluster;
use super::steps::SHARDS;
use super::world::{SITE, TestRows, World, session};
use crate::{Reconciliation, Shard, identifier_hash};
use proto::ids::ShardId;
use proto::log::command::{Command, Target};
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery, IdentifierKind};

const MARKER: &str = "zqmarker";
const EMAIL: (&str, &str) = ("email", "zqmarker@home.example");

fn cluster_of(worlds: impl Iterator<Item = World>) -> Cluster {
    let mut cluster = Cluster::default();
    cluster.worlds.extend((1..).map(ShardId).zip(worlds));
    cluster
}

fn back_up(cluster: &mut Cluster) -> Vec<TestRows> {
    cluster.worlds.values_mut().for_each(World::checkpoint);
    cluster.worlds.values().map(|world| world.rows.clone()).collect()
}

fn open_shard(id: ShardId, rows: TestRows) -> World {
    World { shard: Shard::open(id, SHARDS, &rows).unwrap(), rows, now_ms: 1_000_000 }
}

/// Repeats the listed erasures, reconciles the shards, and does the work of their leaders.
fn restore(backups: [&TestRows; 3], listed: [u128; 3]) -> Cluster {
    let mut cluster = cluster_of((1..).zip(backups).map(|(id, rows)| open_shard(ShardId(id), rows.clone())));
    for id in listed {
        cluster.apply(erase(id));
    }
    let mut all = Reconciliation::new(SHARDS);
    back_up(&mut cluster).iter().for_each(|rows| all.read(rows).unwrap());
    for (id, world) in &mut cluster.worlds {
        let (changes, _) = all.changes(*id, &world.rows, &|_| None).unwrap();
        world.rows.write(changes);
        *world = open_shard(*id, world.rows.clone());
        while let Some(command) = world.shard.next_identifier_report(&world.rows).unwrap() {
            world.apply(command);
        }
    }
    cluster.deliver_all();
    let desk = desk_of(&cluster);
    for (_, root) in desk.shard.sealed_customers(&desk.rows).unwrap() {
        lift_seal(&mut cluster, root);
    }
    cluster
}

fn lift_seal(cluster: &mut Cluster, root: proto::ids::SessionId) {
    let World { shard, rows, .. } = desk_of(cluster);
    let found = shard.query_directory(rows, SITE, &DirectoryQuery::Trees(vec![root])).unwrap();
    let DirectoryAnswer::Trees(trees) = found else { panic!() };
    let sealed_ms = trees[0].sealed_ms.unwrap();
    cluster.apply(change(DirectoryChange::Erased { root, sealed_ms, threads: Vec::new() }));
}

fn desk_of(cluster: &Cluster) -> &World {
    &cluster.worlds[&Target::Desk(SITE).shard(SHARDS)]
}

fn has_marker(backup: &[TestRows]) -> bool {
    let mut parts = backup.iter().flat_map(|rows| rows.map.keys().chain(rows.map.values()));
    parts.any(|bytes| String::from_utf8_lossy(bytes).contains(MARKER))
}

#[test]
fn erased_customer_stays_erased_when_shard_backups_differ_in_age() {
    let on_shard = |shard| (1..999).find(|id| Target::Session(session(*id)).shard(SHARDS) == ShardId(shard)).unwrap();
    let members @ [added, sender, other] = [1, 2, 3].map(on_shard);
    let root = session(added);
    let mut cluster = cluster_of((1..=SHARDS).map(|id| World::of(ShardId(id), SHARDS)));
    for world in cluster.worlds.values_mut() {
        world.apply(Command::SetShardVersion { version: 5 });
    }
    let mut moments = vec![back_up(&mut cluster)];
    for step in [
        vec![add(added, &[EMAIL]), on_channel(sender, "email", EMAIL), add(other, &[("name", MARKER)])],
        vec![link(other, added)],
        vec![change(DirectoryChange::Seal { root }), erase(other)],
        vec![erase(sender)],
        vec![erase(added)],
    ] {
        let is_last = step == [erase(added)];
        for command in step {
            cluster.apply(command);
        }
        if is_last {
            lift_seal(&mut cluster, root);
        }
        // The step's mails are still in the outboxes.
        moments.push(back_up(&mut cluster));
        cluster.deliver_all();
    }
    assert!(has_marker(&moments[2]));

    let count = moments.len();
    for cuts in (0..count.pow(3)).map(|at| [at % count, at / count % count, at / count / count]) {
        let mut restored = restore([0, 1, 2].map(|shard| &moments[cuts[shard]][shard]), members);
        assert!(!has_marker(&back_up(&mut restored)), "{cuts:?}");
        let World { shard, rows, .. } = desk_of(&restored);
        let hashes = Vec::from_iter(identifier_hash(SITE, IdentifierKind::Email, EMAIL.1));
        let holders = shard.query_directory(rows, SITE, &DirectoryQuery::Holders { hashes, is_trusted_only: false });
        assert_eq!(holders.unwrap(), DirectoryAnswer::Sessions(Vec::new()), "{cuts:?}");
        assert_eq!(members.map(|id| shard.customer_root(rows, SITE, session(id)).unwrap().0), members, "{cuts:?}");
        assert!(shard.sealed_customers(rows).unwrap().is_empty(), "{cuts:?}");
    }
}
