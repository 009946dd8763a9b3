//! The system calls that take or return a timeout, and where they have it.

use nix::errno::Errno;
use nix::libc;

use crate::clock::deadline::{FUTEX_LOCK_PI2, FUTEX_OPERATION, SYS_FUTEX_WAIT};

/// A system call with a timeout.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub(super) number: i64,
    /// The call that is made instead, because it is more precise than milliseconds or seconds.
    pub(super) precise: i64,
    /// The argument with the timeout.
    pub(super) input: Option<u8>,
    pub(super) format: Format,
    pub(super) is_deadline: IsDeadline,
    /// The argument through which the kernel returns a time, and when it does.
    pub(super) output: Option<(u8, Returned)>,
    /// What the arguments must be for the call to have a timeout.
    pub(super) only: &'static [Only],
}

/// How a timeout is passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// A pointer to this many pairs of seconds and a fraction in this many nanoseconds. Of two, the first is a period.
    Times { count: u8, unit_ns: u16 },
    /// Milliseconds. `clears_next`: the precise call has a signal mask after the timeout.
    Milliseconds { clears_next: bool },
    /// The seconds of `alarm`.
    Alarm,
}

/// Whether a timeout is a point in time, not a duration.
#[derive(Clone, Copy, Debug)]
pub(super) enum IsDeadline {
    No,
    Yes,
    /// If this argument has any of these bits.
    If(u8, u32),
}

/// When the kernel returns a time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Returned {
    OnSuccess = 0,
    OnInterruption = 1,
    Always = 2,
}

/// The bits `mask` of an argument must have one of these values.
#[derive(Clone, Copy, Debug)]
pub(super) struct Only {
    pub(super) argument: u8,
    pub(super) mask: u32,
    pub(super) values: &'static [i32],
}

const TIMESPEC: Format = Format::Times { count: 1, unit_ns: 1 };
const TIMEVAL: Format = Format::Times { count: 1, unit_ns: 1_000 };
const ITIMERSPEC: Format = Format::Times { count: 2, unit_ns: 1 };
const ITIMERVAL: Format = Format::Times { count: 2, unit_ns: 1_000 };

/// Numbers that the libc crate lacks.
const SYS_IO_PGETEVENTS: i64 = 333;
const SO_RCVTIMEO_NEW: i32 = 66;
const SO_SNDTIMEO_NEW: i32 = 67;

const FUTEX_WAITS: &[Only] = &[Only {
    argument: 1,
    mask: FUTEX_OPERATION,
    values: &[
        libc::FUTEX_WAIT,
        libc::FUTEX_WAIT_BITSET,
        libc::FUTEX_LOCK_PI,
        libc::FUTEX_WAIT_REQUEUE_PI,
        FUTEX_LOCK_PI2,
    ],
}];
/// Clocks of processor time are not faster.
const WALL_CLOCKS: &[Only] = &[Only {
    argument: 0,
    mask: u32::MAX,
    values: &[libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME, libc::CLOCK_TAI],
}];
const REAL_TIMER: &[Only] = &[Only { argument: 0, mask: u32::MAX, values: &[libc::ITIMER_REAL] }];
const SOCKET_TIMEOUTS: &[Only] = &[
    Only { argument: 1, mask: u32::MAX, values: &[libc::SOL_SOCKET] },
    Only {
        argument: 2,
        mask: u32::MAX,
        values: &[libc::SO_RCVTIMEO, libc::SO_SNDTIMEO, SO_RCVTIMEO_NEW, SO_SNDTIMEO_NEW],
    },
];
/// The flag of timers and sleeps for a deadline.
const BY_FLAG: IsDeadline = IsDeadline::If(1, 1);

const fn takes(number: i64, input: u8, format: Format) -> Call {
    Call {
        number,
        precise: number,
        input: Some(input),
        format,
        is_deadline: IsDeadline::No,
        output: None,
        only: &[],
    }
}

const fn returns(number: i64, output: u8, format: Format) -> Call {
    Call { input: None, ..takes(number, 0, format) }.returning(output, Returned::OnSuccess)
}

impl Call {
    const fn returning(self, output: u8, when: Returned) -> Call {
        Call { output: Some((output, when)), ..self }
    }

    const fn deadline(self, is_deadline: IsDeadline) -> Call {
        Call { is_deadline, ..self }
    }

    const fn only(self, only: &'static [Only]) -> Call {
        Call { only, ..self }
    }

    const fn by(self, precise: i64) -> Call {
        Call { precise, ..self }
    }
}

/// All such calls, the most frequent first.
pub(super) const CALLS: &[Call] = &[
    takes(libc::SYS_futex, 3, TIMESPEC).deadline(IsDeadline::If(1, FUTEX_OPERATION)).only(FUTEX_WAITS),
    takes(libc::SYS_epoll_wait, 3, Format::Milliseconds { clears_next: true }).by(libc::SYS_epoll_pwait2),
    takes(libc::SYS_epoll_pwait, 3, Format::Milliseconds { clears_next: false }).by(libc::SYS_epoll_pwait2),
    takes(libc::SYS_poll, 2, Format::Milliseconds { clears_next: true }).by(libc::SYS_ppoll),
    takes(libc::SYS_nanosleep, 0, TIMESPEC).returning(1, Returned::OnInterruption),
    takes(libc::SYS_clock_nanosleep, 2, TIMESPEC)
        .deadline(BY_FLAG)
        .returning(3, Returned::OnInterruption)
        .only(WALL_CLOCKS),
    takes(libc::SYS_ppoll, 2, TIMESPEC).returning(2, Returned::Always),
    takes(libc::SYS_select, 4, TIMEVAL).returning(4, Returned::Always),
    takes(libc::SYS_pselect6, 4, TIMESPEC).returning(4, Returned::Always),
    takes(libc::SYS_epoll_pwait2, 3, TIMESPEC),
    takes(libc::SYS_rt_sigtimedwait, 2, TIMESPEC),
    takes(libc::SYS_semtimedop, 3, TIMESPEC),
    takes(libc::SYS_io_getevents, 4, TIMESPEC),
    takes(SYS_IO_PGETEVENTS, 4, TIMESPEC),
    takes(libc::SYS_recvmmsg, 4, TIMESPEC),
    takes(libc::SYS_mq_timedsend, 4, TIMESPEC).deadline(IsDeadline::Yes),
    takes(libc::SYS_mq_timedreceive, 4, TIMESPEC).deadline(IsDeadline::Yes),
    takes(libc::SYS_futex_waitv, 3, TIMESPEC).deadline(IsDeadline::Yes),
    takes(SYS_FUTEX_WAIT, 4, TIMESPEC).deadline(IsDeadline::Yes),
    takes(libc::SYS_timerfd_settime, 2, ITIMERSPEC).deadline(BY_FLAG).returning(3, Returned::OnSuccess),
    takes(libc::SYS_timer_settime, 2, ITIMERSPEC).deadline(BY_FLAG).returning(3, Returned::OnSuccess),
    takes(libc::SYS_setitimer, 1, ITIMERVAL).returning(2, Returned::OnSuccess).only(REAL_TIMER),
    takes(libc::SYS_alarm, 0, Format::Alarm).by(libc::SYS_setitimer),
    takes(libc::SYS_setsockopt, 3, TIMEVAL).only(SOCKET_TIMEOUTS),
    returns(libc::SYS_timerfd_gettime, 1, ITIMERSPEC),
    returns(libc::SYS_timer_gettime, 1, ITIMERSPEC),
    returns(libc::SYS_getitimer, 1, ITIMERVAL).only(REAL_TIMER),
    returns(libc::SYS_getsockopt, 3, TIMEVAL).only(SOCKET_TIMEOUTS),
];

/// Whether the kernel has the precise calls.
pub(super) fn supported() -> Result<(), String> {
    // SAFETY: there is no such descriptor, and no pointer is used.
    let called = unsafe { libc::syscall(libc::SYS_epoll_pwait2, -1, 0_usize, 1, 0_usize, 0_usize, 0_usize) };
    match Errno::result(called) {
        Err(Errno::ENOSYS | Errno::EPERM) => {
            Err("the system call epoll_pwait2 is missing; it needs Linux 5.11 or later".to_owned())
        }
        _ => Ok(()),
    }
}
