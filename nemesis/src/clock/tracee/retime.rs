//! Gives a wait or a timer another deadline, without a change to the program's memory or code.
//!
//! The thread makes its call with a copy of the deadline, and is interrupted at once. The kernel has then noted the
//! deadline, in order to resume the wait. So the thread gets its own registers back, and waits where it meant to, without
//! a tracer. Signals and cancellation find it as usual. Source: restart_syscall(2).

use nix::libc;

use super::arch;
use super::error::TraceError;
use super::session::Session;
use super::sys::{self, RESTART, RESTART_ALWAYS, RESUME};
use crate::clock::deadline::{Call, Change, Changed, Times, timespec};
use crate::clock::reading::{ClockId, now_ns};

/// A stopped thread of a patched process.
pub(super) struct Thread {
    pub(super) session: Session,
    pub(super) tid: i32,
    /// The addresses of a system call instruction, and of memory that the program does not use.
    pub(super) syscall: u64,
    pub(super) scratch: u64,
}

impl Thread {
    pub(super) fn change(&mut self, call: &Call, change: Change) -> Result<Changed, TraceError> {
        match change {
            Change::Make { given, clock, deadline_ns } => {
                self.make(call, given, ClockId::from_raw(clock), deadline_ns)
            }
            Change::Restart => self.restart(call).map(|()| Changed::Over),
            Change::Rearm { armed, clock, deadline_ns } => {
                if !self.is_armed(call, armed, ClockId::from_raw(clock))? {
                    return Ok(Changed::Over);
                }
                let set = Call { args: [call.args[0], call.args[1], 0, 0, 0, 0], ..*call };
                let result = self.attempt(set, Times { value_ns: deadline_ns, ..armed })?;
                Ok(if result == 0 { Changed::Armed } else { Changed::Over })
            }
        }
    }

    fn make(
        &mut self,
        call: &Call,
        given: Times,
        clock: ClockId,
        deadline_ns: i64,
    ) -> Result<Changed, TraceError> {
        let mut registers = self.session.take_over(self.tid)?;
        // A signal may have ended the call, and the thread may have made another.
        if !arch::was_suspended_in(&registers, call) || call.times(self.tid)? != Some(given) {
            return Ok(Changed::Over);
        }
        let left_ns = (deadline_ns - now_ns(clock)).max(0);
        let attempted = if call.number == libc::SYS_clock_nanosleep {
            // The kernel only resumes a sleep for a duration.
            let sleep = Call { args: [call.args[0], 0, 0, 0, 0, 0], ..*call };
            self.attempt(sleep, Times { value_ns: left_ns, ..given })?
        } else {
            self.attempt(*call, Times { value_ns: deadline_ns, ..given })?
        };
        let (result, changed) = match attempted {
            RESUME => (RESUME, Changed::Armed),
            RESTART | RESTART_ALWAYS if left_ns == 0 => (-i64::from(libc::ETIMEDOUT), Changed::Over),
            RESTART | RESTART_ALWAYS => (attempted, Changed::WouldWait),
            0 if call.sets_timer() => (0, Changed::Armed),
            _ => (attempted, Changed::Over),
        };
        arch::set_result(&mut registers, result);
        sys::set_registers(self.tid, &registers)?;
        Ok(changed)
    }

    /// The kernel itself begins those calls again that it cannot resume.
    fn restart(&mut self, call: &Call) -> Result<(), TraceError> {
        let mut registers = self.session.take_over(self.tid)?;
        arch::begin_again(&mut registers, call);
        Ok(sys::set_registers(self.tid, &registers)?)
    }

    /// The filter does not see it if a timer is deleted, or set to a duration. So this compares its next expiry.
    fn is_armed(&mut self, call: &Call, armed: Times, clock: ClockId) -> Result<bool, TraceError> {
        let is_posix = call.number == libc::SYS_timer_settime;
        let get = if is_posix { libc::SYS_timer_gettime } else { libc::SYS_timerfd_gettime };
        let before_ns = now_ns(clock);
        let result =
            self.session.attempt(self.tid, self.syscall, get, [call.args[0], self.scratch, 0, 0, 0, 0])?;
        let took_ns = now_ns(clock) - before_ns;
        let mut bytes = [0; Times::BYTES];
        self.session.read(self.scratch, &mut bytes)?;
        let Some(left) = Times::parse(&bytes).filter(|left| result == 0 && left.value_ns > 0) else {
            return Ok(false);
        };
        let asked_after_ns = (armed.value_ns - before_ns).saturating_sub(left.value_ns);
        let asked_after_ns = asked_after_ns.checked_rem_euclid(armed.interval_ns).unwrap_or(asked_after_ns);
        Ok(left.interval_ns == armed.interval_ns && (0..=took_ns).contains(&asked_after_ns))
    }

    fn attempt(&mut self, mut call: Call, times: Times) -> Result<i64, TraceError> {
        self.session.write(self.scratch, &[times.interval_ns, times.value_ns].map(timespec).concat())?;
        call.args[call.pointer()] = self.scratch + call.unused_bytes() as u64;
        self.session.attempt(self.tid, self.syscall, call.number, call.args)
    }
}
