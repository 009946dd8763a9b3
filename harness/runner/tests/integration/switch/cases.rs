//! The effect of each rule on real traffic.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, unshare};
use nix::sys::socket::{setsockopt, sockopt::UdpGsoSegment};
use ordeal_core::{Distribution, Fabric, LinkRule};
use ordeal_runner::sandbox::{Network, Wiring};
use ordeal_testing::BOUND;

use super::net::{A, B, C, CLIENTS, Net, datagram, likely, numbers, pairs, tally, until};
use super::sandboxed;

/// Runs the body of a test in a sandbox with a network.
fn with_net(body: impl FnOnce(Net)) {
    sandboxed(|| body(Net::new()));
}

fn rule() -> LinkRule {
    LinkRule::default()
}

#[test]
fn packets_are_unchanged_without_rules() {
    with_net(|net| {
        for (from, to) in [(A, B), (CLIENTS, A), (B, CLIENTS)] {
            assert!(net.transfers(from, to, 8 << 20));
            let counters = net.counters(from, to);
            assert!(counters.packets > 5_000, "segments are counted as on the wire: {counters:?}");
            assert_eq!((counters.delayed, counters.duplicated, counters.corrupted), (0, 0, 0));
        }
        // Large datagrams travel in fragments.
        let (sender, receiver) = (net.udp(A), net.udp(B));
        let large = datagram(1, 9_000);
        sender.send_to(&large, receiver.local_addr().unwrap()).unwrap();
        let mut buffer = [0; 10_000];
        let length = receiver.recv(&mut buffer).unwrap();
        assert_eq!(buffer[..length], large);
        // With UDP segmentation offload, the kernel splits a datagram.
        setsockopt(&sender, UdpGsoSegment, &1_000).unwrap();
        let before = net.counters(A, B).packets;
        sender.send_to(&large, receiver.local_addr().unwrap()).unwrap();
        for part in large.chunks(1_000) {
            let length = receiver.recv(&mut buffer).unwrap();
            assert_eq!(buffer[..length], *part);
        }
        // A packet is counted after it was forwarded, perhaps after it was received, so an earlier one may be counted here.
        until("each part is counted", || net.counters(A, B).packets - before >= 9);
        assert!(net.counters(A, B).packets - before <= 10);
    });
}

#[test]
fn tcp_streams_survive_recoverable_disturbances() {
    with_net(|net| {
        let storm = LinkRule {
            delay_us: 2_000,
            jitter_us: 1_000,
            distribution: Distribution::Normal,
            loss: 0.02,
            duplicate: 0.05,
            reorder: 0.1,
            reorder_us: 1_000,
            corrupt: 0.02,
            ..rule()
        };
        for (from, to) in [(A, B), (CLIENTS, C)] {
            net.both_ways(from, to, &storm);
            assert!(net.transfers(from, to, 1 << 20));
            let seen = net.counters(from, to);
            let all = [seen.dropped, seen.delayed, seen.duplicated, seen.corrupted];
            assert!(all.iter().all(|&count| count > 0), "{seen:?}");
        }
    });
}

#[test]
fn delays_add_to_the_round_trip_and_keep_the_order() {
    with_net(|net| {
        let delay = Duration::from_millis(20);
        let slow = LinkRule { delay_us: 20_000, ..rule() };
        for (from, to) in [(A, B), (CLIENTS, A)] {
            net.round_trip_below(from, to, 50, delay);
            net.set(from, to, slow.clone());
            let one_way = net.round_trip_below(from, to, 10, 2 * delay);
            net.set(to, from, slow.clone());
            let both_ways = net.round_trip_below(from, to, 10, 4 * delay);
            assert!(one_way >= delay, "{one_way:?}");
            assert!(both_ways >= 2 * delay, "{both_ways:?}");
        }
        let arrived = numbers(&net.datagrams(A, B, 500, 100));
        assert_eq!(arrived, (0..500).collect::<Vec<_>>());
        net.clear();
        net.round_trip_below(A, B, 50, delay);
    });
}

#[test]
fn jitter_scatters_delays() {
    with_net(|net| {
        for distribution in [Distribution::Uniform, Distribution::Normal, Distribution::Pareto] {
            net.set(A, B, LinkRule { delay_us: 5_000, jitter_us: 4_000, distribution, ..rule() });
            let arrived = numbers(&net.datagrams(A, B, 500, 100));
            assert!(!arrived.is_sorted(), "varying delays change the order");
            assert_eq!(tally(&arrived).len(), 500, "no datagram is lost");
        }
    });
}

#[test]
fn the_requested_share_is_lost() {
    with_net(|net| {
        net.set(A, B, LinkRule { loss: 0.3, ..rule() });
        let arrived = numbers(&net.datagrams(A, B, 2_000, 100));
        let lost = 2_000 - arrived.len() as u64;
        assert!(likely(lost, 2_000, 0.3), "{lost}");
        let counters = net.counters(A, B);
        assert_eq!((counters.packets, counters.dropped), (2_000, lost));
        net.set(A, B, LinkRule { loss: 1.0, ..rule() });
        assert!(net.blocks(A, B));
        net.clear();
        assert!(net.reaches(A, B));
    });
}

#[test]
fn the_same_seed_loses_the_same_datagrams() {
    sandboxed(|| {
        let run = |seed, others: bool| {
            let life = move || {
                // A separate namespace for the clients' interface, so that each network starts from the same state.
                unshare(CloneFlags::CLONE_NEWNET).unwrap();
                let net = Net::with(seed, None);
                let loss = LinkRule { loss: 0.2, duplicate: 0.1, ..rule() };
                for (from, to) in [(A, B), (B, A), (CLIENTS, B)] {
                    net.set(from, to, loss.clone());
                }
                if others {
                    net.datagrams(B, A, 100, 100);
                    net.datagrams(CLIENTS, B, 100, 100);
                }
                numbers(&net.datagrams(A, B, 500, 100))
            };
            std::thread::spawn(life).join().unwrap()
        };
        let once = run(42, false);
        assert_eq!(run(42, false), once);
        assert_eq!(run(42, true), once, "traffic on other links makes no difference");
        assert_ne!(run(43, false), once);
    });
}

#[test]
fn duplicates_arrive_twice() {
    with_net(|net| {
        net.set(A, B, LinkRule { duplicate: 0.25, ..rule() });
        let arrived = tally(&numbers(&net.datagrams(A, B, 1_000, 100)));
        assert_eq!(arrived.len(), 1_000);
        let twice = arrived.values().filter(|&&times| times == 2).count() as u64;
        assert!(arrived.values().all(|times| (1..=2).contains(times)));
        assert!(likely(twice, 1_000, 0.25), "{twice}");
        assert_eq!(net.counters(A, B).duplicated, twice);
    });
}

#[test]
fn reordering_lets_some_packets_overtake_others() {
    with_net(|net| {
        net.set(A, B, LinkRule { reorder: 0.2, reorder_us: 3_000, ..rule() });
        let arrived = numbers(&net.datagrams(A, B, 1_000, 100));
        assert_eq!(tally(&arrived).len(), 1_000, "all arrive");
        let overtaken = arrived.windows(2).filter(|pair| pair[0] > pair[1]).count();
        assert!(overtaken > 5, "{overtaken}");
        let delayed = net.counters(A, B).delayed;
        assert!(likely(delayed, 1_000, 0.8), "{delayed}");
    });
}

#[test]
fn detected_corruption_never_reaches_the_application() {
    with_net(|net| {
        net.set(A, B, LinkRule { corrupt: 0.5, ..rule() });
        let (sender, receiver) = (net.udp(A), net.udp(B));
        for number in 0..100 {
            sender.send_to(&datagram(number, 200), receiver.local_addr().unwrap()).unwrap();
        }
        until("all have passed", || net.counters(A, B).packets == 100);
        let corrupted = net.counters(A, B).corrupted;
        assert!(likely(corrupted, 100, 0.5), "{corrupted}");
        let mut buffer = [0; 300];
        for _ in 0..100 - corrupted {
            let length = receiver.recv(&mut buffer).unwrap();
            let number = u64::from_be_bytes(buffer[..8].try_into().unwrap());
            assert_eq!(buffer[..length], datagram(number, 200));
        }
        receiver.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        assert!(receiver.recv(&mut buffer).is_err(), "the kernel has dropped all others");
        // TCP retransmits dropped segments, so a stream only becomes slower.
        net.set(A, B, LinkRule { corrupt: 0.05, ..rule() });
        assert!(net.transfers(A, B, 1 << 20));
        assert!(net.counters(A, B).corrupted > corrupted);
    });
}

#[test]
fn undetected_corruption_reaches_the_application() {
    with_net(|net| {
        let flips = |a: &[u8], b: &[u8]| a.iter().zip(b).map(|(a, b)| (a ^ b).count_ones()).sum::<u32>();
        for (from, to) in [(A, B), (B, CLIENTS)] {
            net.set(from, to, LinkRule { corrupt: 0.5, corrupt_undetected: true, ..rule() });
            let arrived = net.datagrams(from, to, 400, 200);
            // They arrive in order, so the position is the number; the number in the datagram may be corrupted.
            let flipped: Vec<u32> =
                arrived.iter().zip(0..).map(|(d, number)| flips(d, &datagram(number, 200))).collect();
            assert_eq!(flipped.len(), 400);
            assert!(flipped.iter().all(|&bits| bits <= 1), "one bit at most: {flipped:?}");
            let corrupted = flipped.iter().filter(|&&bits| bits == 1).count() as u64;
            assert!(likely(corrupted, 400, 0.5), "{corrupted}");
            assert_eq!(net.counters(from, to).corrupted, corrupted);
        }
        let corrupt = LinkRule { corrupt: 0.5, corrupt_undetected: true, ..rule() };
        net.set(CLIENTS, A, corrupt);
        assert!(!net.transfers(CLIENTS, A, 1 << 20), "TCP does not detect it either");
    });
}

#[test]
fn a_limited_rate_slows_traffic_and_drops_the_excess() {
    with_net(|net| {
        net.set(A, B, LinkRule { rate_bps: Some(10_000_000), ..rule() });
        let start = Instant::now();
        assert!(net.transfers(A, B, 1_000_000));
        let took = start.elapsed();
        // 8 million bits, and headers.
        assert!(took >= Duration::from_millis(800), "{took:?}");
        assert!(took < Duration::from_secs(20), "{took:?}");
        // The queue of 200 ms holds 250,000 bytes, and a few packets leave it during the burst.
        assert!(net.reaches(A, B), "a datagram behind the transfer shows that the queue is empty again");
        let (before, burst) = (net.counters(A, B), Instant::now());
        let (sender, receiver) = (net.udp(A), net.udp(B));
        let sent = 600;
        for number in 0..sent {
            sender.send_to(&datagram(number, 1_400), receiver.local_addr().unwrap()).unwrap();
        }
        until("all have come in", || net.counters(A, B).packets - before.packets >= sent);
        let burst_ms = burst.elapsed().as_millis() as u64;
        let passed = sent - (net.counters(A, B).dropped - before.dropped);
        // With headers, a packet has 1,452 bytes, so the queue holds 172.
        assert!(passed <= 176 + burst_ms, "{passed} in {burst_ms} ms");
        assert!(passed >= 100, "{passed}");
    });
}

#[test]
fn a_reset_ends_the_connection_at_both_ends() {
    with_net(|net| {
        for (from, to) in [(A, B), (CLIENTS, A), (B, CLIENTS)] {
            let (mut ours, mut theirs) = net.connect(from, to);
            // Data in both directions, so that the sequence numbers are not the initial ones.
            ours.write_all(b"hello").unwrap();
            theirs.read_exact(&mut [0; 5]).unwrap();
            theirs.write_all(b"hello yourself").unwrap();
            ours.read_exact(&mut [0; 14]).unwrap();
            net.set(from, to, LinkRule { reset: 1.0, ..rule() });
            ours.write_all(b"last words").unwrap();
            for end in [&mut ours, &mut theirs] {
                let start = Instant::now();
                assert_eq!(end.read(&mut [0; 16]).unwrap_err().kind(), ErrorKind::ConnectionReset);
                assert!(start.elapsed() < BOUND / 2);
            }
            let counters = net.counters(from, to);
            assert_eq!((counters.reset, counters.dropped), (1, 1));
            // A SYN carries no data, so new connections are still possible.
            drop(net.connect(from, to));
            net.clear();
            assert!(net.transfers(from, to, 1_000));
        }
    });
}

#[test]
fn a_flapping_link_goes_down_and_up() {
    const TURN: Duration = Duration::from_millis(200);
    with_net(|net| {
        let (sender, receiver) = (net.udp(A), net.udp(B));
        receiver.set_nonblocking(true).unwrap();
        let start = Instant::now();
        net.set(A, B, LinkRule { flap_us: Some(TURN.as_micros() as u64), ..rule() });
        let setting = start.elapsed();
        let turn_at = |time: Duration| time.as_micros() / TURN.as_micros();
        // The turns in which the link was seen down, and up.
        let mut turns = [BTreeSet::new(), BTreeSet::new()];
        while turns.iter().any(|seen| seen.len() < 3) {
            assert!(start.elapsed() < BOUND, "{turns:?}");
            let turn = turn_at(start.elapsed() - setting);
            let before = net.counters(A, B);
            sender.send_to(b"up?", receiver.local_addr().unwrap()).unwrap();
            until("it has come in", || net.counters(A, B).packets > before.packets);
            std::thread::sleep(Duration::from_millis(2));
            let is_up = net.counters(A, B).dropped == before.dropped;
            if is_up {
                until("it has arrived", || receiver.recv(&mut [0; 8]).is_ok());
            }
            assert!(receiver.recv(&mut [0; 8]).is_err(), "a dropped datagram does not arrive");
            // It says nothing if the turn may have changed meanwhile.
            if turn == turn_at(start.elapsed()) {
                assert_eq!(is_up, turn % 2 == 1, "a flapping link starts down, and this is turn {turn}");
                turns[usize::from(is_up)].insert(turn);
            }
        }
        net.clear();
        assert!(net.reaches(A, B));
    });
}

#[test]
fn rules_of_several_owners_add_up_and_are_cleared_separately() {
    with_net(|net| {
        let slow = LinkRule { delay_us: 15_000, ..rule() };
        net.0.set("one", A, B, slow.clone()).unwrap();
        net.0.set("two", A, B, slow.clone()).unwrap();
        net.0.set("two", A, C, slow).unwrap();
        let both = net.round_trip(A, B, 5);
        assert!(both >= Duration::from_millis(30), "{both:?}");
        net.0.clear("one").unwrap();
        let one = net.round_trip_below(A, B, 20, Duration::from_millis(30));
        assert!(one >= Duration::from_millis(15), "{one:?}");
        assert!(net.round_trip(A, C, 5) >= Duration::from_millis(15));
        net.0.clear("two").unwrap();
        net.0.clear("two").unwrap();
        for to in [B, C] {
            net.round_trip_below(A, to, 50, Duration::from_millis(15));
        }
    });
}

#[test]
fn rules_affect_only_one_direction_of_one_link() {
    with_net(|net| {
        let cut = LinkRule { cut: true, ..rule() };
        net.set(A, B, cut.clone());
        net.set(CLIENTS, C, cut);
        let cut_links = BTreeSet::from([(A, B), (CLIENTS, C)]);
        for (from, to) in pairs() {
            let is_cut = cut_links.contains(&(from, to));
            assert!(if is_cut { net.blocks(from, to) } else { net.reaches(from, to) }, "{from:?} to {to:?}");
        }
        assert_eq!((net.counters(A, B).dropped, net.counters(B, A).dropped), (1, 0));
        net.clear();
        assert!(net.reaches(A, B) && net.reaches(CLIENTS, C));
    });
}

#[test]
fn a_cut_stalls_connections_and_mending_revives_them() {
    with_net(|net| {
        let (mut ours, mut theirs) = net.connect(A, B);
        net.0.cut(0, 1).unwrap();
        // Rules of another owner do not affect the cut.
        net.set(A, B, LinkRule { delay_us: 1, ..rule() });
        net.clear();
        ours.write_all(b"held up").unwrap();
        theirs.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        assert_eq!(theirs.read(&mut [0; 16]).unwrap_err().kind(), ErrorKind::WouldBlock, "it stalls");
        assert!(net.blocks(A, B) && net.reaches(B, A));
        net.0.mend(0, 1).unwrap();
        net.0.mend(0, 1).unwrap();
        theirs.set_read_timeout(Some(BOUND)).unwrap();
        theirs.read_exact(&mut [0; 7]).unwrap();
        assert!(net.reaches(A, B));
    });
}

#[test]
fn invalid_rules_and_networks_without_a_switch_are_refused() {
    with_net(|net| {
        assert!(net.0.set("test", A, B, LinkRule { loss: 2.0, ..rule() }).is_err());
        assert!(net.0.set("test", A, A, rule()).is_err());
        drop(net);
        let life = || {
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            let bridge = Network::build(2, &Wiring::Bridge).unwrap();
            assert!(bridge.set("test", A, B, rule()).unwrap_err().contains("no switch"));
            assert_eq!(bridge.clear("test"), Ok(()));
            assert_eq!(bridge.counters(A, B), None);
        };
        std::thread::spawn(life).join().unwrap();
    });
}
