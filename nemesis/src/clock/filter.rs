//! What the seccomp filters of clock faults and of faster time are made of. A condition lets a call pass, or goes on to
//! what follows it.

use nix::libc::sock_filter;
use ordeal_os::seccomp::{ALLOW, ARCHITECTURE, NUMBER, and, any_bit, equal, load};

/// Marks the calls that the harness has a thread make. It is the high half of the sixth argument, which they ignore.
pub(super) const INJECTED: u32 = 0x0dea_c10c;
/// Offsets in `struct seccomp_data`. The high half of a 64-bit field follows its low half.
const INSTRUCTION: u32 = 8;
const ARGUMENTS: u32 = 16;
const HIGH: u32 = 4;
const IS_64_BIT: u32 = 0x8000_0000;

/// A filter with these instructions for each call. Other calls pass by their number alone, so the kernel remembers that
/// and does not run the filter for them.
pub(super) fn program(calls: impl IntoIterator<Item = (i64, Vec<sock_filter>)>) -> Vec<sock_filter> {
    let mut program = vec![load(ARCHITECTURE), any_bit(IS_64_BIT, 1, 0), ALLOW, load(NUMBER)];
    for (number, checks) in calls {
        program.push(equal(number as u32, 0, checks.len() as u8));
        program.extend(checks);
    }
    program.push(ALLOW);
    program
}

/// The offset of the low half of an argument.
pub(super) fn argument(place: u8) -> u32 {
    ARGUMENTS + 8 * u32::from(place)
}

/// Goes on if the bits `mask` of an argument have one of these values.
pub(super) fn if_one_of(place: u8, mask: u32, values: &[i32]) -> Vec<sock_filter> {
    let tests = (1..=values.len() as u8).rev().zip(values).map(|(left, value)| equal(*value as u32, left, 0));
    [load(argument(place)), and(mask)].into_iter().chain(tests).chain([ALLOW]).collect()
}

/// Goes on unless an argument is a null pointer.
pub(super) fn unless_null(place: u8) -> [sock_filter; 5] {
    [load(argument(place)), equal(0, 0, 3), load(argument(place) + HIGH), equal(0, 0, 1), ALLOW]
}

/// Goes on unless the call is [`INJECTED`].
pub(super) fn unless_injected() -> [sock_filter; 3] {
    [load(argument(5) + HIGH), equal(INJECTED, 0, 1), ALLOW]
}

/// Ends with `inside` if the call is made in the page at this address, else with `outside`.
pub(super) fn by_page(page: u32, inside: sock_filter, outside: sock_filter) -> [sock_filter; 7] {
    [
        load(INSTRUCTION + HIGH),
        equal(0, 0, 4),
        load(INSTRUCTION),
        and(!0xfff),
        equal(page, 0, 1),
        inside,
        outside,
    ]
}
