//! Chooses the honest nodes to which colluding Byzantine nodes send a second value.
//!
//! A fork needs a quorum on both sides, so the best attack splits the honest weight as evenly as possible.

use crate::network::MemberSet;

/// One side of the most even split of `nodes`, which are given with their weights.
pub fn even_split(nodes: &[(usize, u64)]) -> Vec<usize> {
    let total: u64 = nodes.iter().map(|(_, weight)| weight).sum();
    let imbalance = |weight: u64| weight.abs_diff(total - weight);

    // Every other node is the usual choice, and the best for equal weights.
    let alternate = nodes.iter().skip(1).step_by(2);
    let weight = alternate.clone().map(|(_, weight)| weight).sum();
    let mut best: (u64, MemberSet) = (weight, alternate.map(|(node, _)| *node).collect());

    // Combining the subsets of two halves takes thousands of steps for 24 nodes, instead of millions.
    let (left, right) = nodes.split_at(nodes.len() / 2);
    let right = subsets(right);
    for (weight, members) in subsets(left) {
        let fitting = right.partition_point(|(other, _)| weight + other <= total / 2);
        if let Some((other, more)) = right[..fitting].last()
            && imbalance(weight + other) < imbalance(best.0)
        {
            best = (weight + other, members.iter().chain(more.iter()).collect());
        }
    }
    best.1.iter().collect()
}

/// All subsets with their weights, the lightest first.
fn subsets(nodes: &[(usize, u64)]) -> Vec<(u64, MemberSet)> {
    let mut all = vec![(0, MemberSet::default())];
    for &(node, weight) in nodes {
        let with_node = all.iter().map(|(sum, set)| (sum + weight, set.with(node)));
        all.extend(with_node.collect::<Vec<_>>());
    }
    all.sort_by_key(|(weight, _)| *weight);
    all
}
