//! Limits the memory for checking a history, by counting allocations.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use ordeal_checkers::{Linearizable, Register};
use ordeal_core::{Checker, Verdict};
use ordeal_formats::{Item, ReadOptions, Reader};
use ordeal_simulator::{Events, Object, Parameters, simulate};
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// The maximum memory per operation of a register.
const BYTES_EACH: usize = 150;

#[test]
#[ignore = "long"]
fn an_operation_takes_little_memory() {
    // Allocations of other tests must not count.
    ordeal_testing::in_own_process(check_bytes_per_operation);
}

fn check_bytes_per_operation() {
    let dir = tempfile::tempdir().unwrap();
    // The difference between two histories, so that fixed costs do not count. One is twice as long as the other,
    // because buffers grow by doubling.
    let operations = 1 << 16;
    let [few, many] = [operations, 2 * operations].map(|operations| {
        let path = dir.path().join(format!("{operations}.jsonl"));
        write_history(&path, operations as u64);
        bytes_to_judge(&path)
    });
    let each = (many - few) / operations;
    assert!((1..=BYTES_EACH).contains(&each), "{each} bytes an operation");
}

fn write_history(path: &Path, operations: u64) {
    let mut file = BufWriter::new(File::create(path).unwrap());
    let parameters = Parameters { operations, keys: 20, ..Parameters::new(Object::Register) };
    for event in Events::new(Object::Register, simulate(&parameters).unwrap()) {
        serde_json::to_writer(&mut file, &event).unwrap();
        file.write_all(b"\n").unwrap();
    }
    file.flush().unwrap();
}

/// The peak memory use.
fn bytes_to_judge(path: &Path) -> usize {
    let before = MEMORY.current_usage();
    MEMORY.reset_peak_usage();
    let judge = Linearizable::new(Register::default());
    let mut intake = judge.intake().unwrap();
    let reader = Reader::open(Box::new(File::open(path).unwrap()), &ReadOptions::default()).unwrap();
    let take = &mut |item: Item<'_>| match item {
        Item::Operation(op) => intake.take(op),
        Item::Other(event) => intake.mark(event),
    };
    reader.read(take).unwrap();
    let finding = intake.finish();
    assert_eq!(finding.verdict, Verdict::Valid, "{finding:?}");
    MEMORY.peak_usage() - before
}
