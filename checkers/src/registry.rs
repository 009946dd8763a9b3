//! The registry of checkers and models.

use ordeal_core::{Checker, Finding, Model};
use serde_json::Value;

use crate::models::{self, Atom};
use crate::options::{Choice, Options};
use crate::transactions::lost_update::LostUpdate;
use crate::transactions::weak::RegistersOrLists;
use crate::transactions::{
    self, Bank, Isolation, Level, ListAppend, LongFork, RwRegister, Sessions, initial_value,
};
use crate::understood::{Functions, Renamed, Understood, suspected_initial};
use crate::{
    About, AppendList, Claim, Convergence, Counter, CounterBounds, EventualCounter, FencedLock, GrowSet,
    Kafka, KeyValue, Ledger, Linearizable, Lock, LockExclusivity, LogOffsets, LogPrefix, Machine,
    MultiRegister, PriorityQueue, Queue, Register, Set, SetDurability, SetFull, Stack, Staleness, Stats,
    TotalQueue, Trade, UniqueIds, UnorderedQueue, VersionedRegister, convergence, counter_bounds, crashes,
    eventual_counter, faults, kafka, linearizability, lock_exclusivity, log_offsets, log_prefix, outage,
    recovery, set_durability, set_full, staleness, stats, total_queue, unique_ids,
};

/// All checkers.
pub const CHECKERS: &[About] = &[
    linearizability::ABOUT,
    transactions::list_append::ABOUT,
    transactions::rw_register::ABOUT,
    transactions::rw_register::SEQUENTIAL,
    transactions::weak::READ_COMMITTED,
    transactions::weak::READ_ATOMIC,
    transactions::weak::CAUSAL,
    transactions::sessions::ABOUT,
    transactions::long_fork::ABOUT,
    transactions::lost_update::ABOUT,
    transactions::bank::ABOUT,
    set_durability::ABOUT,
    set_durability::ABOUT_LAST,
    set_full::ABOUT,
    total_queue::ABOUT,
    counter_bounds::ABOUT,
    eventual_counter::ABOUT,
    unique_ids::ABOUT,
    lock_exclusivity::ABOUT,
    log_prefix::ABOUT,
    log_offsets::ABOUT,
    kafka::ABOUT,
    staleness::ABOUT,
    staleness::ABOUT_VERSIONED,
    convergence::ABOUT,
    faults::ABOUT,
    crashes::ABOUT,
    recovery::ABOUT,
    outage::ABOUT,
    stats::ABOUT,
];

impl Options {
    /// The initial state of a counter.
    fn counter(&self) -> Result<Counter, String> {
        self.initial.as_ref().map_or(Ok(Counter::default()), Counter::from_options)
    }

    /// The register model with these options.
    fn register(&self) -> Register {
        Register {
            initial: self.initial.as_ref().map_or(Atom::NULL, Atom::from),
            null_is_unknown: self.null_is_unknown,
            failed_cas_proves: self.failed_cas_proves,
            ..Register::default()
        }
    }

    /// Applies these options to a staleness checker.
    fn staleness(&self) -> Staleness {
        Staleness::default()
            .from(self.initial.clone().unwrap_or_default())
            .max_versions(self.max_versions)
            .max_ms(self.max_ms)
    }
}

/// A checker, or what is wrong with the options.
pub type Made = Result<Box<dyn Checker>, String>;

/// A checker that can be chosen by name for a history file.
#[derive(Clone, Copy, Debug)]
pub struct JudgeEntry {
    /// Its name and description.
    pub about: About,
    /// Names that other tools use for it.
    pub aliases: &'static [&'static str],
    /// The options that it supports.
    pub takes: &'static [Choice],
    /// Creates the checker, for operations with their standard names.
    pub judge: fn(&Options) -> Made,
}

impl JudgeEntry {
    /// The operations that it supports.
    pub fn functions(&self) -> Functions {
        Functions::Named(match self.about.name {
            "register" | "versioned-register" | "staleness" | "versioned-staleness" => {
                &["read", "write", "cas"]
            }
            "multi-register" | "long-fork" => &["txn"],
            "kv" => &["put", "get", "append", "delete"],
            "grow-set" | "counter" | "counter-bounds" | "eventual-counter" | "set-full" | "set-final"
            | "set-durability" => &["add", "read"],
            "set" => &["add", "remove", "contains", "read"],
            "list" | "log-prefix" => &["append", "read"],
            "log-offsets" => &["append", "poll", "read"],
            "kafka" => &["send", "poll", "txn", "assign", "subscribe", "crash", "debug-topic-partitions"],
            "queue" | "unordered-queue" => &["enqueue", "dequeue"],
            "total-queue" => &["enqueue", "dequeue", "drain"],
            "stack" => &["push", "pop"],
            "priority-queue" => &["insert", "poll", "peek"],
            "lock" | "fenced-lock" | "lock-exclusivity" => &["acquire", "release"],
            "ledger" | "bank" => &["transfer", "read"],
            "claim" => &["submit", "confirm", "read"],
            "machine" => &["reading", "reset", "read"],
            "trade" => &["submit", "settle", "read"],
            "unique-ids" => &["generate"],
            "convergence" | "stats" => return Functions::All,
            _ => return Functions::Transactions,
        })
    }

    /// The checker for histories of other tools: the verdict is unknown if it does not support all operations, after
    /// renaming.
    ///
    /// # Errors
    ///
    /// Describes what is wrong with the options.
    pub fn held(&self, options: &Options, renamed: Renamed) -> Made {
        made(self.understood(options, renamed)?)
    }

    /// If a finding of [`held`](JudgeEntry::held) is unknown because an initial value may explain its violation:
    /// checkers that assume that value. A violation that one of them finds in the same history stands.
    pub fn rechecks(&self, options: &Options, renamed: &Renamed, finding: &Finding) -> Vec<Box<dyn Checker>> {
        let recheck = |(key, initial): (_, Value)| {
            let options = Options { initial: Some(initial.clone()), ..options.clone() };
            made(self.understood(&options, renamed.clone()).ok()?.assuming(key, initial)).ok()
        };
        suspected_initial(finding).into_iter().filter_map(recheck).collect()
    }

    fn understood(&self, options: &Options, renamed: Renamed) -> Result<Understood, String> {
        let initial_is_known = options.initial.is_some() || !self.takes.contains(&Choice::Initial);
        Ok(Understood::new(
            (self.about.name, (self.judge)(options)?),
            self.functions(),
            renamed,
            initial_is_known,
        ))
    }
}

const fn entry(
    about: About,
    aliases: &'static [&'static str],
    takes: &'static [Choice],
    judge: fn(&Options) -> Made,
) -> JudgeEntry {
    JudgeEntry { about, aliases, takes, judge }
}

/// Options of every linearizability checker.
const ORDER: &[Choice] = &[Choice::Order];
/// The same for models with a configurable initial state.
const ORDER_INITIAL: &[Choice] = &[Choice::Order, Choice::Initial];
/// Options of other checkers with a configurable initial value.
const INITIAL: &[Choice] = &[Choice::Initial];

/// The models for checking linearizability.
pub const MODELS: &[JudgeEntry] = &[
    entry(models::register::ABOUT, &["cas-register", "cas"], ORDER_INITIAL, |options| {
        linearizable(options.register(), options)
    }),
    entry(models::versioned_register::ABOUT, &[], ORDER, |options| {
        linearizable(VersionedRegister::default(), options)
    }),
    entry(models::multi_register::ABOUT, &[], ORDER_INITIAL, |options| {
        from_initial(MultiRegister::from_options, options)
    }),
    entry(models::kv::ABOUT, &[], ORDER, |options| linearizable(KeyValue, options)),
    entry(models::grow_set::ABOUT, &["gset"], ORDER, |options| linearizable(GrowSet::default(), options)),
    entry(models::set::ABOUT, &["dset"], ORDER, |options| linearizable(Set, options)),
    entry(models::list::ABOUT, &["log", "append-log"], ORDER, |options| linearizable(AppendList, options)),
    entry(models::queue::ABOUT, &["fifo-queue"], ORDER, |options| linearizable(Queue, options)),
    entry(models::unordered_queue::ABOUT, &["bag"], ORDER, |options| linearizable(UnorderedQueue, options)),
    entry(models::stack::ABOUT, &[], ORDER, |options| linearizable(Stack, options)),
    entry(models::priority_queue::ABOUT, &["priorityqueue"], ORDER, |options| {
        linearizable(PriorityQueue, options)
    }),
    entry(models::counter::ABOUT, &[], ORDER_INITIAL, |options| from_initial(Counter::from_options, options)),
    entry(models::lock::ABOUT, &["mutex"], ORDER, |options| linearizable(Lock, options)),
    entry(models::fenced_lock::ABOUT, &["fenced"], ORDER, |options| linearizable(FencedLock, options)),
    entry(models::ledger::ABOUT, &[], ORDER_INITIAL, |options| from_initial(Ledger::from_options, options)),
    entry(models::claim::ABOUT, &[], ORDER, |options| linearizable(Claim, options)),
    entry(models::machine::ABOUT, &[], ORDER, |options| linearizable(Machine::default(), options)),
    entry(models::trade::ABOUT, &[], ORDER, |options| linearizable(Trade, options)),
];

fn linearizable<M: Model + 'static>(model: M, options: &Options) -> Made {
    made(Linearizable::new(model).with_options(options))
}

fn made(checker: impl Checker + 'static) -> Made {
    Ok(Box::new(checker))
}

/// Checks a model whose initial state can be configured.
fn from_initial<M: Model + Default + 'static>(
    make: fn(&Value) -> Result<M, String>,
    options: &Options,
) -> Made {
    let model = options.initial.as_ref().map(make).transpose();
    linearizable(model.map_err(|why| format!("the initial state: {why}"))?.unwrap_or_default(), options)
}

/// The other checkers that can check a history file by name.
pub const JUDGES: &[JudgeEntry] = &[
    entry(transactions::list_append::ABOUT, &["txn-append"], &[Choice::Level], |options| {
        made(ListAppend::with_options(options))
    }),
    entry(transactions::rw_register::ABOUT, &["txn-rw"], &[Choice::Level, Choice::Initial], |options| {
        made(RwRegister::new(Level::default()).with_options(options))
    }),
    entry(transactions::rw_register::SEQUENTIAL, &["sequential-consistency"], INITIAL, |options| {
        made(RwRegister::sequential().with_options(options))
    }),
    entry(transactions::weak::READ_COMMITTED, &["rc"], INITIAL, |options| {
        weak(Isolation::ReadCommitted, options)
    }),
    entry(transactions::weak::READ_ATOMIC, &["ra"], INITIAL, |options| weak(Isolation::ReadAtomic, options)),
    entry(transactions::weak::CAUSAL, &["causal-memory", "cc"], INITIAL, |options| {
        weak(Isolation::Causal, options)
    }),
    entry(transactions::sessions::ABOUT, &["sessions"], INITIAL, |options| {
        made(Sessions::default().with_options(options))
    }),
    entry(transactions::long_fork::ABOUT, &[], &[], |_| made(LongFork)),
    entry(transactions::lost_update::ABOUT, &[], INITIAL, |options| {
        made(LostUpdate { initial: initial_value(options.initial.as_ref()) })
    }),
    entry(transactions::bank::ABOUT, &[], &[Choice::Initial, Choice::Overdraft], |options| {
        made(Bank::default().with_options(options))
    }),
    entry(set_full::ABOUT, &[], &[Choice::Strict], |options| {
        made(SetFull::default().linearizable(options.strict))
    }),
    entry(set_durability::ABOUT_LAST, &["eventual-set", "g-set"], &[], |_| {
        made(SetDurability::new("add", "read").last_read())
    }),
    entry(set_durability::ABOUT, &[], &[], |_| made(SetDurability::new("add", "read"))),
    entry(total_queue::ABOUT, &[], &[Choice::Strict], |options| {
        made(TotalQueue::default().exactly_once(options.strict))
    }),
    entry(counter_bounds::ABOUT, &[], INITIAL, |options| {
        made(CounterBounds::default().from(options.counter()?.initial))
    }),
    entry(eventual_counter::ABOUT, &["g-counter", "pn-counter"], INITIAL, |options| {
        made(EventualCounter::default().from(options.counter()?.initial))
    }),
    entry(unique_ids::ABOUT, &[], &[], |_| made(UniqueIds::default())),
    entry(lock_exclusivity::ABOUT, &[], &[Choice::Lease], |options| {
        made(LockExclusivity::default().lease_ms(options.lease_ms))
    }),
    entry(log_prefix::ABOUT, &[], &[], |_| made(LogPrefix::default())),
    entry(log_offsets::ABOUT, &[], &[], |_| made(LogOffsets)),
    entry(kafka::ABOUT, &["queue-log"], &[], |_| made(Kafka)),
    entry(
        staleness::ABOUT,
        &["k-atomicity", "delta-atomicity"],
        &[Choice::Staleness, Choice::Initial],
        |options| made(options.staleness()),
    ),
    entry(staleness::ABOUT_VERSIONED, &[], &[Choice::Staleness, Choice::Initial], |options| {
        made(options.staleness().versioned())
    }),
    entry(convergence::ABOUT, &[], &[], |_| made(Convergence::new(["read"]))),
    entry(stats::ABOUT, &[], &[], |_| made(Stats)),
];

fn weak(isolation: Isolation, options: &Options) -> Made {
    made(RegistersOrLists::new(isolation, options))
}

/// Finds a checker by name or alias in [`MODELS`] and [`JUDGES`].
pub fn judge_named(name: &str) -> Option<&'static JudgeEntry> {
    let mut entries = MODELS.iter().chain(JUDGES);
    entries.find(|entry| entry.about.name == name || entry.aliases.contains(&name))
}
