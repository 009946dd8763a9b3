//! The mapping from accounts to partitions, which never changes, and the assignment of partitions to nodes, which moves
//! as few partitions as balance requires. Without I/O.

use ordeal_kit::fnv1a;

/// The partition of an account.
pub(crate) fn partition_of(account: &str, partitions: usize) -> usize {
    (fnv1a(account) % partitions.max(1) as u64) as usize
}

/// Balances partitions after nodes have joined. `current` is the previous assignment, to nodes in `nodes` only. In the
/// result, the nodes' counts differ by at most one, and as few partitions as possible have moved.
pub(crate) fn assign(nodes: &[usize], current: &[usize]) -> Vec<usize> {
    let count_of = |node: usize| current.iter().filter(|&&owner| owner == node).count();
    let mut fullest_first: Vec<(usize, usize)> = nodes.iter().map(|&node| (node, count_of(node))).collect();
    // The sort is stable, so ties are resolved by the order of `nodes`, which is the same on all nodes.
    fullest_first.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let Some(each) = current.len().checked_div(nodes.len()) else { return current.to_vec() };
    let one_more = current.len() % nodes.len();
    // The fullest nodes get the larger shares.
    let share = |place: usize| each + usize::from(place < one_more);
    let mut wanted = current.to_vec();
    let mut short: Vec<usize> = Vec::new();
    for (place, (node, count)) in fullest_first.iter().enumerate() {
        short.extend(std::iter::repeat_n(*node, share(place).saturating_sub(*count)));
    }
    for (place, (node, count)) in fullest_first.iter().enumerate() {
        let mut surplus = count.saturating_sub(share(place));
        for owner in wanted.iter_mut().filter(|owner| **owner == *node) {
            if surplus == 0 {
                break;
            }
            let Some(taker) = short.pop() else { break };
            *owner = taker;
            surplus -= 1;
        }
    }
    wanted
}

/// Balances partitions after a node has left: only its partitions move, each to the node with the fewest.
pub(crate) fn without(left: usize, nodes: &[usize], current: &[usize]) -> Vec<usize> {
    let mut wanted = current.to_vec();
    for partition in 0..wanted.len() {
        let count_of = |node: usize| wanted.iter().filter(|&&owner| owner == node).count();
        if wanted[partition] == left
            && let Some(&taker) = nodes.iter().min_by_key(|node| count_of(**node))
        {
            wanted[partition] = taker;
        }
    }
    wanted
}

/// The initial assignment.
pub(crate) fn round_robin(nodes: &[usize], partitions: usize) -> Vec<usize> {
    nodes.iter().copied().cycle().take(if nodes.is_empty() { 0 } else { partitions }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(nodes: &[usize], wanted: &[usize]) -> Vec<usize> {
        nodes.iter().map(|node| wanted.iter().filter(|owner| *owner == node).count()).collect()
    }

    #[test]
    fn the_partition_of_an_account_is_stable() {
        // Published test values of FNV-1a.
        for (text, hash) in
            [("", 0xcbf2_9ce4_8422_2325_u64), ("a", 0xaf63_dc4c_8601_ec8c), ("foobar", 0x8594_4171_f739_67e8)]
        {
            for partitions in [1, 8, 1_000] {
                assert_eq!(partition_of(text, partitions), (hash % partitions as u64) as usize);
            }
        }
    }

    /// With nodes that join one after another or at once, and different numbers of partitions.
    #[test]
    fn counts_differ_by_at_most_one_and_only_necessary_partitions_move() {
        for partitions in [0, 1, 2, 7, 8, 9, 64, 1_000] {
            for first in 1..=5 {
                for joining in 1..=4 {
                    let mut nodes: Vec<usize> = (0..first).collect();
                    let mut wanted = round_robin(&nodes, partitions);
                    for _ in 0..3 {
                        nodes.extend(nodes.len()..nodes.len() + joining);
                        let before = wanted;
                        wanted = assign(&nodes, &before);
                        let moved = before.iter().zip(&wanted).filter(|(was, is)| was != is).count();
                        let counts = counts(&nodes, &wanted);
                        let spread = counts.iter().max().unwrap() - counts.iter().min().unwrap();
                        assert!(spread <= 1, "{partitions} {nodes:?} {counts:?}");
                        // Only the new nodes' partitions have moved.
                        let new: usize = counts[nodes.len() - joining..].iter().sum();
                        assert_eq!(moved, new);
                        assert!(new <= joining * (partitions / nodes.len() + 1));
                        if joining == 1 {
                            assert_eq!(new, partitions / nodes.len());
                        }
                        assert_eq!(assign(&nodes, &wanted), wanted, "a balanced assignment does not change");
                    }
                }
            }
        }
    }

    #[test]
    fn only_the_partitions_of_a_node_that_leaves_move_and_are_spread_evenly() {
        for partitions in [0, 1, 7, 8, 64] {
            for all in 2..=6 {
                let before = round_robin(&(0..all).collect::<Vec<_>>(), partitions);
                let staying: Vec<usize> = (0..all - 1).collect();
                let wanted = without(all - 1, &staying, &before);
                let counts = counts(&staying, &wanted);
                assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{counts:?}");
                assert!(before.iter().zip(&wanted).all(|(was, is)| was == is || *was == all - 1));
            }
        }
    }

    #[test]
    fn an_unbalanced_assignment_is_balanced_with_the_fewest_moves() {
        // n0 has six of eight.
        let before = [0, 0, 0, 0, 0, 0, 1, 2];
        let wanted = assign(&[0, 1, 2], &before);
        assert_eq!(counts(&[0, 1, 2], &wanted), [3, 3, 2]);
        assert_eq!(before.iter().zip(&wanted).filter(|(was, is)| was != is).count(), 3);
    }
}
