//! Runs the fuzz target with seeded bytes, which works everywhere, and checks that its histories are varied.

#[path = "../../fuzz/compare.rs"]
mod compare;

use std::collections::BTreeMap;

use compare::{Compared, compare};
use ordeal_core::Rng;
use ordeal_simulator::OBJECTS;

/// Compares this many histories.
fn histories(count: u64) {
    let mut tally: BTreeMap<&str, [u64; 2]> = BTreeMap::new();
    for seed in 0..count {
        let mut rng = Rng::fork(seed, "fuzz");
        let bytes: Vec<u8> = (0..64).map(|_| rng.next_u64() as u8).collect();
        let compared = std::panic::catch_unwind(|| compare(&bytes));
        let (object, compared) = compared.unwrap_or_else(|_| panic!("seed {seed}"));
        match compared {
            Compared::Legal => tally.entry(object.entry().name).or_default()[0] += 1,
            Compared::Illegal => tally.entry(object.entry().name).or_default()[1] += 1,
            Compared::Nothing => {}
        }
    }
    for entry in OBJECTS {
        let [legal, illegal] = tally.get(entry.name).copied().unwrap_or_default();
        let least = count / OBJECTS.len() as u64 / 40;
        assert!(legal > least && illegal > least, "{}: {legal} legal, {illegal} illegal", entry.name);
    }
}

#[test]
#[ignore = "long"]
fn checkers_agree_with_brute_force_on_random_bytes() {
    histories(25_000);
}

#[test]
#[ignore = "long"]
fn checkers_agree_with_brute_force_on_many_random_bytes() {
    histories(ordeal_testing::cases(2_000_000));
}
