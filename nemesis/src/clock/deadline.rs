//! The system calls that take a point in time, and the changes that the harness makes to them.
//!
//! Source: futex(2), clock_nanosleep(2), mq_receive(3), timer_settime(2), timerfd_create(2), proc_pid_timers(5).

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

use nix::libc;
use serde::{Deserialize, Serialize};

/// Numbers that the libc crate lacks.
pub(super) const SYS_FUTEX_WAIT: i64 = 455;
pub(super) const FUTEX_LOCK_PI2: i32 = 13;
/// The bits of the second argument of `futex` that name the operation. Of those that wait, only 0 takes a duration.
pub(super) const FUTEX_OPERATION: u32 = 0x7f;
const NS: i64 = 1_000_000_000;
/// A later time is centuries away, and means "never".
const SECONDS_MAX: i64 = 1 << 33;

/// Where a call has the clock of its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClockIn {
    FutexOperation,
    Argument(u8),
    /// It is always the wall clock.
    Nowhere,
    Timer,
}

/// The calls, each with the argument that points to its deadline.
pub(super) const CALLS: [(i64, u8, ClockIn); 8] = [
    (libc::SYS_futex, 3, ClockIn::FutexOperation),
    (libc::SYS_clock_nanosleep, 2, ClockIn::Argument(0)),
    (libc::SYS_timerfd_settime, 2, ClockIn::Timer),
    (libc::SYS_timer_settime, 2, ClockIn::Timer),
    (libc::SYS_mq_timedsend, 4, ClockIn::Nowhere),
    (libc::SYS_mq_timedreceive, 4, ClockIn::Nowhere),
    (libc::SYS_futex_waitv, 3, ClockIn::Argument(4)),
    (SYS_FUTEX_WAIT, 4, ClockIn::Argument(5)),
];

/// A system call as a thread has made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Call {
    pub(super) number: i64,
    pub(super) args: [u64; 6],
    /// The address of the instruction after it.
    pub(super) returns_to: u64,
}

/// The deadline of a wait, or the setting of a timer, as the kernel gets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Times {
    pub(super) interval_ns: i64,
    pub(super) value_ns: i64,
}

/// What to do about a call.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Change {
    /// If it is suspended and has the times `given`, make it with another deadline.
    Make { given: Times, clock: i32, deadline_ns: i64 },
    /// If it still waits, begin it again.
    Restart,
    /// If the timer that it has set is still `armed` so, give that another deadline.
    Rearm { armed: Times, clock: i32, deadline_ns: i64 },
}

/// The result of a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Changed {
    /// The kernel has the new deadline.
    Armed,
    /// The call would wait, but the kernel cannot resume this kind. It is made again.
    WouldWait,
    /// Nothing is left to follow.
    Over,
}

impl Call {
    fn row(&self) -> (u8, ClockIn) {
        let row = CALLS.iter().find(|(number, ..)| *number == self.number);
        row.map_or((0, ClockIn::Nowhere), |&(_, pointer, clock)| (pointer, clock))
    }

    /// The argument that points to its times.
    pub(super) fn pointer(&self) -> usize {
        self.row().0.into()
    }

    pub(super) fn sets_timer(&self) -> bool {
        self.row().1 == ClockIn::Timer
    }

    /// Whether the kernel can keep its deadline across an interruption.
    pub(super) fn is_resumable(&self) -> bool {
        match self.number {
            libc::SYS_futex => self.args[1] as u32 & FUTEX_OPERATION == libc::FUTEX_WAIT_BITSET as u32,
            number => number == libc::SYS_clock_nanosleep || number == SYS_FUTEX_WAIT,
        }
    }

    /// The clock of its deadline; `None` if there is no such timer.
    pub(super) fn clock(&self, tid: i32) -> Option<i32> {
        let [object, operation, ..] = self.args.map(|argument| argument as i32);
        match self.row().1 {
            ClockIn::FutexOperation
                if operation & libc::FUTEX_CLOCK_REALTIME == 0
                    && operation & FUTEX_OPERATION as i32 != libc::FUTEX_LOCK_PI =>
            {
                Some(libc::CLOCK_MONOTONIC)
            }
            ClockIn::FutexOperation | ClockIn::Nowhere => Some(libc::CLOCK_REALTIME),
            ClockIn::Argument(place) => Some(self.args[usize::from(place)] as i32),
            ClockIn::Timer if self.number == libc::SYS_timer_settime => clock_of_timer(tid, object),
            ClockIn::Timer => {
                let about = fs::read_to_string(format!("/proc/{tid}/fdinfo/{object}")).ok()?;
                about.lines().find_map(|line| line.strip_prefix("clockid: ")?.parse().ok())
            }
        }
    }

    /// Reads its times from the memory of its thread; `None` if they are invalid, or mean "never".
    pub(super) fn times(&self, tid: i32) -> io::Result<Option<Times>> {
        let mut bytes = [0; Times::BYTES];
        let memory = File::open(format!("/proc/{tid}/mem"))?;
        let read = memory.read_exact_at(&mut bytes[self.unused_bytes()..], self.args[self.pointer()]);
        // Zero disarms a timer.
        Ok(read.ok().and(Times::parse(&bytes)).filter(|times| times.value_ns > 0))
    }

    /// How many of the first bytes of [`Times`] it does not take: only timers have an interval.
    pub(super) fn unused_bytes(&self) -> usize {
        if self.sets_timer() { 0 } else { Times::BYTES / 2 }
    }
}

impl Times {
    /// The size of `struct itimerspec`.
    pub(super) const BYTES: usize = 32;

    pub(super) fn parse(bytes: &[u8; Times::BYTES]) -> Option<Self> {
        let word = |place: usize| i64::from_ne_bytes(bytes.as_chunks::<8>().0[place]);
        let time = |seconds, ns| {
            ((0..SECONDS_MAX).contains(&seconds) && (0..NS).contains(&ns)).then(|| seconds * NS + ns)
        };
        Some(Times { interval_ns: time(word(0), word(1))?, value_ns: time(word(2), word(3))? })
    }
}

/// A time as `struct timespec`.
pub(super) fn timespec(ns: i64) -> Vec<u8> {
    [ns / NS, ns % NS].map(i64::to_ne_bytes).concat()
}

/// The clock of a POSIX timer of the thread's process.
pub(super) fn clock_of_timer(tid: i32, timer: i32) -> Option<i32> {
    let timers = fs::read_to_string(format!("/proc/{tid}/timers")).ok()?;
    let first = format!("ID: {timer}");
    timers
        .lines()
        .skip_while(|line| *line != first)
        .find_map(|line| line.strip_prefix("ClockID: ")?.parse().ok())
}
