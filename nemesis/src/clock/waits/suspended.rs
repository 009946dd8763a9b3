//! Which calls of a node are suspended.

use nix::libc::{self, sock_filter};
use ordeal_os::seccomp::{ALLOW, answer};

use crate::clock::deadline::{CALLS, ClockIn, FUTEX_LOCK_PI2, FUTEX_OPERATION};
use crate::clock::filter::{by_page, if_one_of, program, unless_injected, unless_null};
use crate::clock::page::{MONOTONIC_CLOCKS, WALL_CLOCKS};
use crate::clock::tracee;

const SUSPEND: sock_filter = answer(libc::SECCOMP_RET_USER_NOTIF);
/// The operations that take a deadline of either clock.
const FUTEX_WAITS: [i32; 3] = [libc::FUTEX_WAIT_BITSET, libc::FUTEX_WAIT_REQUEUE_PI, FUTEX_LOCK_PI2];

/// The node's filter. Most waits are on the monotonic clock, and pass unless `monotonic`.
pub(super) fn filter(monotonic: bool) -> Vec<sock_filter> {
    let mut clocks = WALL_CLOCKS.to_vec();
    let mut operations = FUTEX_WAITS.map(|operation| operation | libc::FUTEX_CLOCK_REALTIME).to_vec();
    operations.push(libc::FUTEX_LOCK_PI);
    if monotonic {
        clocks.extend(MONOTONIC_CLOCKS);
        operations.extend(FUTEX_WAITS);
    }
    let deadlines = CALLS.map(|(number, pointer, clock)| {
        let mut checks = match clock {
            ClockIn::FutexOperation => {
                if_one_of(1, FUTEX_OPERATION | libc::FUTEX_CLOCK_REALTIME as u32, &operations)
            }
            ClockIn::Argument(place) => if_one_of(place, u32::MAX, &clocks),
            ClockIn::Nowhere | ClockIn::Timer => Vec::new(),
        };
        if clock == ClockIn::Timer || number == libc::SYS_clock_nanosleep {
            checks.extend(if_one_of(1, libc::TIMER_ABSTIME as u32, &[libc::TIMER_ABSTIME]));
        }
        checks.extend(unless_null(pointer));
        checks.extend(unless_injected());
        match tracee::gate_page() {
            // This filter takes precedence over that of a faster run, which must see the call first.
            Some(gate) => checks.extend(by_page(gate, SUSPEND, ALLOW)),
            None => checks.push(SUSPEND),
        }
        (number, checks)
    });
    let first_calls = tracee::FIRST_CALLS.map(|(number, second_argument)| {
        let checks = second_argument.map(|value| if_one_of(1, u32::MAX, &[value]));
        (number, [checks.unwrap_or_default(), vec![SUSPEND]].concat())
    });
    let syncs = [libc::SYS_sync, libc::SYS_syncfs].map(|number| (number, vec![SUSPEND]));
    program(deadlines.into_iter().chain(first_calls).chain(syncs))
}
