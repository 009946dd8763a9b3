//! Harmless changes of a stack or its suite never flip a verdict.
//!
//! A payment makes two writes, and a test then reads how often each was made. The whole test runs on each design, with
//! changes that are drawn from a seed.

use ordeal_core::suite::{CallFault, OnError};

use super::*;
use crate::ServiceCall;

const PROMISE_MS: u64 = 15_000;
/// A correct design takes this long to undo or complete a payment.
const REPAIR_MS: u64 = 8_000;

/// What the stack does if a write of a payment fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Design {
    /// It answers with an error, and undoes the payment later.
    Undoes,
    /// It undoes the payment at once, and gives each retry the same error.
    ReplaysError,
    /// It answers with success, and completes the payment later.
    Completes,
    /// It answers with an error, and leaves the rest.
    LeavesPart,
    /// It makes the write again, although that may have taken effect.
    RetriesBlindly,
    /// It undoes the payment, but its store loses all data in a restart.
    Forgets,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    /// The answer to a payment has a fresh id.
    FreshId,
    /// The test also looks the payment up by that id.
    UsedId,
    /// The idle stack repeats a call that looks like the second write.
    Poll,
    /// A worker writes now and then.
    Heartbeat,
    /// Another test fails if any of its requests is delayed.
    Deadline,
    /// Another test has a stream and a connection to the store.
    OtherTraffic,
    /// The answer to a payment has an unknown encoding. Only this change may make a run undecided.
    Encoded,
}

const CHANGES: [Change; 7] = [
    Change::FreshId,
    Change::UsedId,
    Change::Poll,
    Change::Heartbeat,
    Change::Deadline,
    Change::OtherTraffic,
    Change::Encoded,
];
const WRITES: [&str; 2] = ["SET stock", "SET order"];

/// What a payment has done in one repetition.
struct Payment {
    status: u16,
    flags: String,
    calls: Vec<String>,
    /// How often each write has taken effect when the test looks.
    counts: [u32; 2],
}

impl Payment {
    fn undisturbed() -> Self {
        let calls = Vec::from(WRITES.map(|write| format!("api>db {write}")));
        Payment { status: 200, flags: String::new(), calls, counts: [1, 1] }
    }

    /// The write with this index gets this fault.
    fn at_write(design: Design, script: &Script, index: usize, fault: CallFault) -> Self {
        let mut payment = Payment::undisturbed();
        let has_taken_effect = fault != CallFault::Fail;
        payment.calls[index] += if has_taken_effect { " lost" } else { " fails" };
        if matches!(fault, CallFault::Hold | CallFault::Silence) {
            payment.flags += "slow";
            return payment;
        }
        if design == Design::RetriesBlindly {
            payment.calls.insert(index + 1, format!("api>db {}", WRITES[index]));
            payment.counts[index] += u32::from(has_taken_effect);
            return payment;
        }
        payment.calls.truncate(index + 1);
        let done = index + usize::from(has_taken_effect);
        payment.counts = [0, 1].map(|write| u32::from(write < done));
        let is_repaired = script.wait.is_some_and(|(_, ms)| ms >= REPAIR_MS);
        match design {
            Design::Completes if is_repaired => payment.counts = [1, 1],
            Design::Undoes if is_repaired => payment.counts = [0, 0],
            Design::ReplaysError | Design::Forgets => payment.counts = [0, 0],
            _ => {}
        }
        if design != Design::Completes {
            payment.flags += if done < WRITES.len() { "refused partial" } else { "refused" };
            payment.handle_error(design, script.on_error);
        }
        payment
    }

    fn handle_error(&mut self, design: Design, on_error: OnError) {
        match on_error {
            OnError::UsualAnswer => {}
            OnError::Resend if design == Design::ReplaysError => self.status = 500,
            OnError::Resend => {
                self.calls.extend(Payment::undisturbed().calls);
                self.counts = self.counts.map(|count| count + 1);
            }
        }
    }

    fn of(design: Design, script: &Script) -> Self {
        let mut payment = Payment::undisturbed();
        if let Some((point, fault)) = script.at_call() {
            let index =
                WRITES.iter().position(|write| *write == point.label).expect("only writes are listed");
            return Payment::at_write(design, script, index, fault);
        }
        if restarts_the_store(script) || !script.side_effects.is_empty() {
            payment.flags += "slow";
        }
        if restarts_the_store(script) && design == Design::Forgets {
            payment.flags += " forever";
            payment.counts = [0, 0];
        }
        payment
    }
}

/// The exit code and the traffic of the repetition with this number.
fn repetition(design: Design, changes: &[Change], script: &Script, number: u64) -> (i32, String) {
    let has = |change| changes.contains(&change);
    let Payment { status, mut flags, calls, counts } = Payment::of(design, script);
    let is_substituted = script.substituted.is_some()
        || (script.on_error == OnError::UsualAnswer && flags.contains("refused"));
    let id = if is_substituted { 1 } else { number };
    let body = if has(Change::FreshId) || has(Change::UsedId) { format!("p{id}") } else { "ok".to_owned() };
    if has(Change::Encoded) {
        flags += " encoded";
    }

    let mut lines = Vec::new();
    if has(Change::OtherTraffic) {
        lines.push("GET /events 200 cut alone; TCP".to_owned());
    }
    lines.push(format!("POST /pay {status} ={body} {flags}"));
    lines.extend(calls);
    if has(Change::Heartbeat) && number.is_multiple_of(2) {
        lines.push("worker>db SET alive".to_owned());
    }
    if status == 200 {
        if has(Change::UsedId) {
            lines.push(format!("GET /pay/p{id} 200 =paid {}", if is_substituted { "simulated" } else { "" }));
        }
        lines.push(format!("GET /sum 200 =[{},{}] unchanged", counts[0] + 5, counts[1] + 5));
    }
    if status != 200 || counts != [1, 1] {
        lines.push("FAILED test_pay - assert sum == [6, 6]".to_owned());
    }
    if has(Change::Deadline) && flags.contains("slow") {
        lines.push(format!("FAILED test_deadline - took {number} s"));
    }
    let traffic = lines.join("; ");
    (traffic.contains("FAILED").into(), traffic)
}

fn polls() -> Vec<ServiceCall> {
    let poll = ran(&format!("api>db {}", WRITES[1])).calls.remove(0);
    (0..6).map(|nth| ServiceCall { began_ms: 500 * nth, is_awaited: false, ..poll.clone() }).collect()
}

fn test(design: Design, changes: &[Change], seed: u64) -> TestRun {
    let fault_kinds = vec!["kill".to_owned(), "lose-response".to_owned(), "end-connections".to_owned()];
    let plan = Plan { fault_kinds, seed, duration_ms: 200_000, ..plan(Some(PROMISE_MS)) };
    let link_kinds = plan.fault_kinds[1..].to_vec();
    let idle_calls = if changes.contains(&Change::Poll) { polls() } else { Vec::new() };
    let services = Services {
        idle_calls,
        names: vec!["api".to_owned(), "db".to_owned()],
        link_kinds,
        ..api_and_store()
    };
    let mut number = 0;
    run_plan(&plan, services, |script, _| {
        number += 1;
        repetition(design, changes, script, number)
    })
}

fn check_seeds(seeds: std::ops::Range<u64>) {
    use Design::{Completes, Forgets, LeavesPart, ReplaysError, RetriesBlindly, Undoes};
    for seed in seeds {
        let mut rng = Rng::new(seed);
        let changes = Vec::from_iter(CHANGES.into_iter().filter(|_| seed > 0 && rng.chance(0.4)));
        for design in [Undoes, ReplaysError, Completes, LeavesPart, RetriesBlindly, Forgets] {
            let is_correct = matches!(design, Undoes | ReplaysError | Completes);
            let expected = if is_correct { Verdict::Valid } else { Verdict::Invalid };
            let TestRun { verdict, finding, .. } = test(design, &changes, seed);
            let may_be_undecided = changes.contains(&Change::Encoded);
            assert!(
                verdict == expected || (may_be_undecided && verdict == Verdict::Unknown),
                "seed {seed}: {design:?} with {changes:?} is {verdict:?}: {}",
                finding.summary
            );

            let calls = &finding.measurements["account"]["calls"];
            let counts =
                ["held", "broken", "not_judged", "not_tried"].map(|count| calls[count].as_u64().unwrap());
            assert_eq!(
                counts.iter().sum::<u64>(),
                WRITES.len() as u64,
                "seed {seed}: {design:?} has {calls}"
            );
        }
    }
}

#[test]
fn harmless_changes_never_flip_a_verdict() {
    check_seeds(0..2);
}

#[test]
#[ignore = "long"]
fn nor_do_they_in_many_combinations() {
    check_seeds(2..40);
}
