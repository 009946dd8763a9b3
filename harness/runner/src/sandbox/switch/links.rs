//! The state that the switch's thread shares with the rest of the harness: the rules and counters of every directed
//! link, and the connections.
//!
//! Setting a rule writes it under a lock and then increments the link's version. The switch compares versions for every
//! packet, which costs one atomic load, and takes the lock only after a change. So a rule applies to every packet that
//! is sent after [`Links::set`] has returned, the switch need not be woken, and setting a rule never waits for traffic.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use nix::sys::eventfd::{EfdFlags, EventFd};
use ordeal_core::{ConnectionRule, End, Hits, LinkCounters, LinkRule, RuleId, SwitchControl, Wiretap};
use ordeal_os::mutex::lock;

use super::connections::{Connections, WIRETAP};
use super::rules::{ActiveRule, Effects, Owners, check};

/// The last byte of the MAC address of the clients' port. A node's is its index plus one.
pub(crate) const CLIENTS_NUMBER: u8 = 0xfe;

/// A counter that only the switch's thread increments.
#[derive(Debug, Default)]
pub(super) struct Count(AtomicU64);

impl Count {
    pub(super) fn add(&self) {
        self.0.store(self.get() + 1, Ordering::Release);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
}

/// The counters of a directed link.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) packets: Count,
    pub(super) dropped: Count,
    pub(super) delayed: Count,
    pub(super) duplicated: Count,
    pub(super) corrupted: Count,
    pub(super) reset: Count,
}

/// A directed link.
#[derive(Debug, Default)]
pub(super) struct Link {
    owners: Mutex<Owners>,
    version: AtomicU64,
    pub(super) tally: Tally,
}

impl Link {
    fn owners(&self) -> MutexGuard<'_, Owners> {
        lock(&self.owners)
    }

    fn change(&self, change: impl FnOnce(&mut Owners)) {
        let mut owners = self.owners();
        change(&mut owners);
        self.version.fetch_add(1, Ordering::Release);
    }

    /// The current version and the combined effect of its rules, if they have changed since `version`.
    pub(super) fn newer_than(&self, version: u64) -> Option<(u64, Effects)> {
        if self.version.load(Ordering::Acquire) == version {
            return None;
        }
        let owners = self.owners();
        Some((self.version.load(Ordering::Acquire), Effects::of(&owners)))
    }
}

/// All directed links of a switch.
#[derive(Debug)]
pub(crate) struct Links {
    nodes: usize,
    links: Vec<Link>,
    connections: Mutex<Connections>,
    /// Until it is set, packets are not even parsed.
    follows_connections: AtomicBool,
    /// Wakes the switch's thread when the connections have frames to send.
    pub(super) has_outgoing: EventFd,
}

impl Links {
    pub(super) fn new(nodes: usize, seed: u64) -> nix::Result<Self> {
        let ports = nodes + 1;
        Ok(Links {
            nodes,
            links: (0..ports * ports).map(|_| Link::default()).collect(),
            connections: Mutex::new(Connections::new(seed)),
            follows_connections: AtomicBool::new(false),
            has_outgoing: EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?,
        })
    }

    /// The connections, if they are followed.
    pub(super) fn connections(&self) -> Option<MutexGuard<'_, Connections>> {
        self.follows_connections.load(Ordering::Acquire).then(|| lock(&self.connections))
    }

    fn change_connections<T>(&self, change: impl FnOnce(&mut Connections) -> T) -> T {
        let result = change(&mut lock(&self.connections));
        // It only fails if its counter of 64 bits is full.
        _ = self.has_outgoing.write(1);
        result
    }

    /// The end at the port with this index.
    pub(super) fn end(&self, port: usize) -> End {
        if port == self.nodes { End::Clients } else { End::Node(port) }
    }

    /// The reverse.
    pub(super) fn port_of(&self, end: End) -> usize {
        match end {
            End::Node(node) => node,
            End::Clients => self.nodes,
        }
    }

    /// The index of the port whose MAC address ends in this byte. The clients' port comes after those of the nodes.
    pub(super) fn port(&self, number: u8) -> Option<usize> {
        match usize::from(number) {
            _ if number == CLIENTS_NUMBER => Some(self.nodes),
            number if (1..=self.nodes).contains(&number) => Some(number - 1),
            _ => None,
        }
    }

    pub(super) fn index(&self, from: usize, to: usize) -> usize {
        from * (self.nodes + 1) + to
    }

    pub(super) fn link(&self, index: usize) -> &Link {
        &self.links[index]
    }

    fn between(&self, from: End, to: End) -> Result<&Link, String> {
        let port = |end| match end {
            End::Node(node) if node < self.nodes => Ok(node),
            End::Node(node) => {
                Err(format!("there is no node with index {node}; the cluster has {} nodes", self.nodes))
            }
            End::Clients => Ok(self.nodes),
        };
        let (from, to) = (port(from)?, port(to)?);
        if from == to {
            return Err("there is no link from an end to itself".to_owned());
        }
        Ok(&self.links[self.index(from, to)])
    }

    /// Sets a rule, which replaces the owner's previous rule on this link. The default rule only removes that.
    pub(crate) fn set(&self, owner: &'static str, from: End, to: End, rule: LinkRule) -> Result<(), String> {
        self.set_on_ports(owner, (from, to), &[], rule)
    }

    /// Removes all rules of an owner.
    pub(crate) fn clear(&self, owner: &'static str) {
        for link in self.links.iter().filter(|link| link.owners().contains_key(owner)) {
            link.change(|owners| {
                owners.remove(owner);
            });
        }
    }

    pub(crate) fn counters(&self, from: End, to: End) -> Option<LinkCounters> {
        let tally = &self.between(from, to).ok()?.tally;
        Some(LinkCounters {
            // Read first, because it is incremented last.
            packets: tally.packets.get(),
            dropped: tally.dropped.get(),
            delayed: tally.delayed.get(),
            duplicated: tally.duplicated.get(),
            corrupted: tally.corrupted.get(),
            reset: tally.reset.get(),
        })
    }
}

impl SwitchControl for Links {
    fn set_on_ports(
        &self,
        owner: &'static str,
        (from, to): (End, End),
        ports: &[u16],
        rule: LinkRule,
    ) -> Result<(), String> {
        check(&rule)?;
        self.between(from, to)?.change(|owners| {
            if rule == LinkRule::default() {
                owners.remove(owner);
            } else {
                owners.insert(owner, ActiveRule { rule, since: Instant::now(), ports: ports.to_vec() });
            }
        });
        Ok(())
    }

    fn follow_connections(&self) {
        self.follows_connections.store(true, Ordering::Release);
    }

    fn tap(&self, wiretap: Arc<dyn Wiretap>) {
        lock(&self.connections).wiretap = Some(wiretap);
        self.follow_connections();
    }

    fn release(&self) {
        self.remove(WIRETAP);
    }

    fn add(&self, rule: ConnectionRule) -> RuleId {
        self.change_connections(|connections| connections.add(rule))
    }

    fn hits(&self, id: RuleId) -> Hits {
        lock(&self.connections).hits(id)
    }

    fn remove(&self, id: RuleId) {
        self.change_connections(|connections| connections.remove(id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: End = End::Node(0);
    const B: End = End::Node(1);

    fn links_with(rules: &[(&'static str, End, End, u64)]) -> Links {
        let links = Links::new(2, 1).expect("a descriptor");
        for &(owner, from, to, delay_us) in rules {
            links.set(owner, from, to, LinkRule { delay_us, ..LinkRule::default() }).expect("a link");
        }
        links
    }

    fn delay_us(links: &Links, from: End, to: End) -> Option<u64> {
        let link = links.between(from, to).expect("a link");
        // Version 0: before the first rule.
        link.newer_than(0)?.1.on(&[]).map(|rule| rule.delay_us)
    }

    #[test]
    fn rules_are_by_owner_and_direction() {
        let links = links_with(&[("one", A, B, 5), ("two", A, B, 7), ("two", B, End::Clients, 9)]);
        assert_eq!(delay_us(&links, A, B), Some(12));
        assert_eq!(delay_us(&links, B, A), None);
        assert_eq!(delay_us(&links, B, End::Clients), Some(9));
        links.clear("two");
        assert_eq!((delay_us(&links, A, B), delay_us(&links, B, End::Clients)), (Some(5), None));
        links.clear("two");
        links.set("one", A, B, LinkRule::default()).expect("a link");
        assert_eq!(delay_us(&links, A, B), None);
    }

    #[test]
    fn an_owner_replaces_its_own_rule() {
        let links = links_with(&[("one", A, B, 5), ("one", A, B, 6)]);
        assert_eq!(delay_us(&links, A, B), Some(6));
    }

    #[test]
    fn every_change_is_reported_once() {
        let links = links_with(&[("one", A, B, 5)]);
        let link = links.between(A, B).expect("a link");
        let (version, _) = link.newer_than(0).expect("a change");
        assert!(link.newer_than(version).is_none());
        links.clear("somebody else");
        assert!(link.newer_than(version).is_none());
        links.clear("one");
        assert!(link.newer_than(version).is_some());
    }

    #[test]
    fn links_that_do_not_exist_are_refused() {
        let links = links_with(&[]);
        assert!(links.set("one", A, A, LinkRule::default()).is_err());
        assert!(links.set("one", A, End::Node(2), LinkRule::default()).is_err());
        assert_eq!(links.counters(End::Clients, End::Clients), None);
        assert_eq!(links.counters(End::Clients, B), Some(LinkCounters::default()));
    }

    #[test]
    fn ports_are_found_by_their_mac_address() {
        let links = links_with(&[]);
        assert_eq!(
            [0, 1, 2, 3, CLIENTS_NUMBER].map(|n| links.port(n)),
            [None, Some(0), Some(1), None, Some(2)]
        );
    }
}
