//! Lists the pairs of endpoints that each kind of partition cuts. `cuts` applies them. The order of the nodes
//! determines their positions in the partition.
//! Invariant: the result depends only on the arguments, and no pair occurs twice.
//! Source: Jepsen's `nemesis` (complete-grudge, bridge, majorities-ring).

use std::collections::BTreeSet;

use super::net::Endpoint;

/// The direction from the first endpoint to the second.
pub type Pair = (Endpoint, Endpoint);

/// Cuts from each of `from` to each of `to`. The other direction stays open.
pub fn one_way(from: &[u64], to: &[u64]) -> Vec<Pair> {
    pairs(from.iter().flat_map(|&a| to.iter().map(move |&b| (a, b))))
}

/// Cuts both directions between two groups.
pub fn between(left: &[u64], right: &[u64]) -> Vec<Pair> {
    let forward = left.iter().flat_map(|&a| right.iter().map(move |&b| (a, b)));
    pairs(forward.flat_map(|(a, b)| [(a, b), (b, a)]))
}

/// Separates the first half of the nodes from the others. Of 3 nodes, 1 is separated from 2; of 5, 2 from 3.
pub fn halves(order: &[u64]) -> Vec<Pair> {
    let (left, right) = order.split_at(order.len() / 2);
    between(left, right)
}

/// Puts the leader in the minority: alone in a cluster of 3, or with one follower in a cluster of 5.
pub fn leader_minority(leader: u64, nodes: &[u64]) -> Vec<Pair> {
    let followers = nodes.iter().copied().filter(|&node| node != leader);
    let order: Vec<u64> = [leader].into_iter().chain(followers).collect();
    halves(&order)
}

/// Separates one node from all others.
pub fn isolate(node: u64, nodes: &[u64]) -> Vec<Pair> {
    let others: Vec<u64> = nodes.iter().copied().filter(|&other| other != node).collect();
    between(&[node], &others)
}

/// The first node reaches all others, which are split into two groups.
pub fn bridge(order: &[u64]) -> Vec<Pair> {
    halves(order.get(1..).unwrap_or_default())
}

/// Lets every node reach a different majority. With 3 nodes this is a chain, because links are cut in both directions
/// (TCP needs both anyway). With more nodes, it is a ring in which each node reaches its nearest neighbors.
pub fn majorities_ring(order: &[u64]) -> Vec<Pair> {
    let count = order.len();
    if count <= 3 {
        // The second node is in the middle and reaches both others.
        return match order {
            [first, _, last] => between(&[*first], &[*last]),
            _ => Vec::new(),
        };
    }
    // The number of neighbors that a node reaches on each side. It is rounded up, so that both sides are equal.
    let reach = (count / 2).div_ceil(2);
    let seen = |a: usize, b: usize| a.abs_diff(b).min(count - a.abs_diff(b)) <= reach;
    let all = (0..count).flat_map(|a| (0..count).map(move |b| (a, b)));
    pairs(all.filter(|&(a, b)| a != b && !seen(a, b)).map(|(a, b)| (order[a], order[b])))
}

/// Cuts both directions between a node and all clients, including the tests.
pub fn clients_of(node: u64) -> Vec<Pair> {
    [Endpoint::Clients, Endpoint::Harness]
        .into_iter()
        .flat_map(|who| [(who, Endpoint::Node(node)), (Endpoint::Node(node), who)])
        .collect()
}

/// Every direction between two different nodes.
pub fn all_links(nodes: &[u64]) -> Vec<Pair> {
    one_way(nodes, nodes)
}

fn pairs(found: impl Iterator<Item = (u64, u64)>) -> Vec<Pair> {
    let found: BTreeSet<(u64, u64)> = found.filter(|(a, b)| a != b).collect();
    found.into_iter().map(|(a, b)| (Endpoint::Node(a), Endpoint::Node(b))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREE: [u64; 3] = [1, 2, 3];
    const FIVE: [u64; 5] = [1, 2, 3, 4, 5];

    fn cut_links(found: &[Pair]) -> Vec<(u64, u64)> {
        let number = |endpoint| match endpoint {
            Endpoint::Node(number) => number,
            other => panic!("{other:?} is not a node"),
        };
        found.iter().map(|&(a, b)| (number(a), number(b))).collect()
    }

    /// The nodes that `node` can reach in both directions, itself included.
    fn reachable_from(found: &[Pair], node: u64, nodes: &[u64]) -> BTreeSet<u64> {
        let cut_links = cut_links(found);
        let is_open = |&other: &u64| !cut_links.contains(&(node, other)) && !cut_links.contains(&(other, node));
        nodes.iter().copied().filter(is_open).collect()
    }

    fn is_both_ways(found: &[Pair]) -> bool {
        found.iter().all(|&(a, b)| found.contains(&(b, a)))
    }

    #[test]
    fn halves_keep_a_majority_connected() {
        assert_eq!(cut_links(&halves(&THREE)), [(1, 2), (1, 3), (2, 1), (3, 1)]);
        let five = halves(&FIVE);
        assert_eq!(five.len(), 12);
        assert_eq!(reachable_from(&five, 1, &FIVE), BTreeSet::from([1, 2]));
        assert_eq!(reachable_from(&five, 5, &FIVE), BTreeSet::from([3, 4, 5]));
        assert!(is_both_ways(&five));
    }

    #[test]
    fn the_leader_is_in_the_minority() {
        assert_eq!(reachable_from(&leader_minority(2, &THREE), 2, &THREE), BTreeSet::from([2]));
        assert_eq!(reachable_from(&leader_minority(2, &THREE), 3, &THREE), BTreeSet::from([1, 3]));
        assert_eq!(reachable_from(&leader_minority(4, &FIVE), 4, &FIVE), BTreeSet::from([1, 4]));
        assert_eq!(reachable_from(&leader_minority(4, &FIVE), 2, &FIVE), BTreeSet::from([2, 3, 5]));
    }

    #[test]
    fn one_way_keeps_the_reverse_direction_open() {
        assert_eq!(cut_links(&one_way(&[1], &[2, 3])), [(1, 2), (1, 3)]);
        assert_eq!(cut_links(&one_way(&[4, 5], &[1, 4])), [(4, 1), (5, 1), (5, 4)]);
    }

    #[test]
    fn an_isolated_node_reaches_only_itself() {
        assert_eq!(reachable_from(&isolate(3, &THREE), 3, &THREE), BTreeSet::from([3]));
        assert_eq!(reachable_from(&isolate(3, &FIVE), 1, &FIVE), BTreeSet::from([1, 2, 4, 5]));
        assert_eq!(isolate(3, &FIVE).len(), 8);
    }

    #[test]
    fn bridge_node_reaches_both_halves_which_cannot_reach_each_other() {
        assert_eq!(cut_links(&bridge(&THREE)), [(2, 3), (3, 2)]);
        let five = bridge(&FIVE);
        assert_eq!(reachable_from(&five, 1, &FIVE), BTreeSet::from(FIVE));
        assert_eq!(reachable_from(&five, 2, &FIVE), BTreeSet::from([1, 2, 3]));
        assert_eq!(reachable_from(&five, 5, &FIVE), BTreeSet::from([1, 4, 5]));
        assert!(is_both_ways(&five));
    }

    #[test]
    fn every_node_in_a_ring_reaches_a_different_majority() {
        for count in 3..=9 {
            let nodes: Vec<u64> = (1..=count).collect();
            let ring = majorities_ring(&nodes);
            let seen: BTreeSet<_> = nodes.iter().map(|&node| reachable_from(&ring, node, &nodes)).collect();
            assert_eq!(seen.len(), nodes.len(), "{count} nodes: {seen:?}");
            assert!(seen.iter().all(|seen| seen.len() > nodes.len() / 2), "{count} nodes: {seen:?}");
            assert!(is_both_ways(&ring));
        }
        assert_eq!(cut_links(&majorities_ring(&THREE)), [(1, 3), (3, 1)]);
        assert_eq!(reachable_from(&majorities_ring(&FIVE), 1, &FIVE), BTreeSet::from([1, 2, 5]));
    }

    #[test]
    fn clients_are_cut_both_ways() {
        assert_eq!(clients_of(2).len(), 4);
        assert!(is_both_ways(&clients_of(2)));
        assert_eq!(all_links(&FIVE).len(), 20);
    }
}
