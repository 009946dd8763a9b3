//! The final reads of locks with a lease: every node takes and releases every lock, until each was granted once.

use std::collections::{BTreeSet, HashMap};

use ordeal_core::{Ask, EndState, Event, EventKind, Generator, Key, Next, Op};
use serde_json::Value;

/// The keys of locks that nobody has used begin here, beyond those of the load and the final write.
const FIRST_UNUSED: i64 = 1_000_000;

/// The locks that have not been granted since the healing.
pub(super) struct Ungranted {
    /// All that the load has asked for.
    locks: BTreeSet<Key>,
    /// `None` before the first round.
    granted: Option<BTreeSet<Key>>,
    nodes: usize,
    next_unused: i64,
}

impl Ungranted {
    pub(super) fn new(nodes: usize) -> Self {
        Ungranted { locks: BTreeSet::new(), granted: None, nodes, next_unused: FIRST_UNUSED }
    }
}

impl EndState for Ungranted {
    fn observe(&mut self, op: &Op, completion: &Event) {
        match &mut self.granted {
            _ if op.f != "acquire" => {}
            None => self.locks.extend(op.key.clone()),
            Some(granted) if completion.kind == EventKind::Ok => granted.extend(op.key.clone()),
            Some(_) => {}
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        self.granted.get_or_insert_default();
        let mut left = Vec::new();
        for _ in 0..self.nodes {
            // Last comes a lock of its own, which shows that the node grants locks at all.
            left.push(Vec::from_iter([Key::Int(self.next_unused)].into_iter().chain(self.locks.clone())));
            self.next_unused += 1;
        }
        Box::new(Round { left, releases: HashMap::new() })
    }

    fn outstanding(&self) -> u64 {
        let is_granted = |lock| self.granted.as_ref().is_some_and(|granted| granted.contains(lock));
        self.locks.iter().filter(|lock| !is_granted(*lock)).count() as u64
    }

    fn may_be_refused(&self) -> bool {
        true
    }
}

struct Round {
    /// The locks that each thread still has to ask for, in reverse order.
    left: Vec<Vec<Key>>,
    /// The next operation of each process that holds a lock.
    releases: HashMap<u64, Op>,
}

impl Generator for Round {
    fn next(&mut self, ask: Ask) -> Next {
        if let Some(release) = self.releases.remove(&ask.process) {
            return Next::Op(release);
        }
        match self.left.get_mut(ask.thread).and_then(Vec::pop) {
            Some(lock) => Next::Op(Op::new("acquire", lock, Value::Null)),
            None => Next::Exhausted,
        }
    }

    fn observe(&mut self, event: &Event) {
        if let (Some(process), Some(lock)) = (event.process.client(), &event.key)
            && (&*event.f, event.kind) == ("acquire", EventKind::Ok)
        {
            self.releases.insert(process, Op::new("release", lock.clone(), event.value.clone()));
        }
    }
}
