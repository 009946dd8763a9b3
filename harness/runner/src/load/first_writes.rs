//! The first write that each node acknowledges during a wait for writes to spread.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64};

use ordeal_core::{Key, Op};
use ordeal_os::mutex::lock;

pub(super) struct FirstWrites {
    pub(super) read: &'static str,
    /// Each node that has ever acknowledged a write, with the key of its first since the wait began.
    pub(super) written: Mutex<BTreeMap<usize, Option<Key>>>,
    pub(super) has_waited_in_vain: AtomicBool,
    /// How many writes the waits have sent themselves.
    pub(super) own_writes: AtomicU64,
}

impl FirstWrites {
    /// `read`: the function that reads a key.
    pub(super) fn new(read: &'static str) -> Self {
        FirstWrites {
            read,
            written: Mutex::default(),
            has_waited_in_vain: AtomicBool::new(false),
            own_writes: AtomicU64::new(0),
        }
    }

    pub(super) fn observe_write(&self, node: usize, op: &Op) {
        if let first @ None = lock(&self.written).entry(node).or_default() {
            first.clone_from(&op.key);
        }
    }
}
