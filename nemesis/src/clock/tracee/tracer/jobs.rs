//! Requests of the harness that need a stopped thread of another process. The tracer interrupts one, continues with its
//! other work, and carries out the request when that thread has stopped.

use std::collections::HashSet;
use std::time::Instant;

use super::requests::{Asked, Request};
use crate::clock::speed::Speed;
use crate::clock::tracee::session::{STOP_TIMEOUT, Session, sleeping_first};
use crate::clock::tracee::sys::{self, trace};
use crate::clock::tracee::{Trouble, attach_in, read_in};

/// The requests that wait.
#[derive(Default)]
pub(super) struct Jobs(Vec<Job>);

struct Job {
    asked: Asked,
    /// The process, and its thread that was interrupted.
    pid: i32,
    tid: i32,
    deadline: Instant,
}

impl Jobs {
    /// Answers a request, or begins to. `stopped`: the threads that a signal has stopped.
    pub(super) fn take(&mut self, asked: Asked, stopped: &HashSet<i32>) {
        match &asked.request {
            None => {
                asked.answer::<()>(&Err(Trouble::Failed("the tracer cannot read the request".to_owned())));
            }
            Some(Request::Stopped { tids }) => {
                let tids: Vec<i32> = tids.iter().copied().filter(|tid| stopped.contains(tid)).collect();
                asked.answer(&Ok(tids));
            }
            &Some(Request::Attach { pid, .. } | Request::Read { pid }) => self.begin(asked, pid),
        }
    }

    fn begin(&mut self, asked: Asked, pid: i32) {
        let threads = sleeping_first(pid).unwrap_or_default();
        match threads.into_iter().find(|&tid| trace(sys::Request::Interrupt, tid, 0).is_ok()) {
            Some(tid) => self.0.push(Job { asked, pid, tid, deadline: Instant::now() + STOP_TIMEOUT }),
            None => asked.answer::<()>(&Err(Trouble::Gone)),
        }
    }

    /// Carries out a request that has waited for this thread, and lets the thread continue. Returns whether there was
    /// one.
    pub(super) fn run_in(&mut self, tid: i32, speed: &Speed) -> bool {
        let Some(place) = self.0.iter().position(|job| job.tid == tid) else { return false };
        let Job { asked, pid, .. } = self.0.remove(place);
        let session = Session::of_tracer(tid);
        match &asked.request {
            Some(Request::Attach { file, .. }) => {
                let attached = session.and_then(|mut session| attach_in(&mut session, pid, file));
                asked.answer(&attached);
            }
            _ => asked.answer(&session.and_then(|session| read_in(session, pid, speed.setting()))),
        }
        true
    }

    /// Called at every other stop of a thread, because that cancels an interrupt.
    pub(super) fn interrupt_again(&self, tid: i32) {
        if self.0.iter().any(|job| job.tid == tid) {
            // If it has exited, that is reported next.
            _ = trace(sys::Request::Interrupt, tid, 0);
        }
    }

    /// Chooses another thread for the requests that have waited for this one.
    pub(super) fn on_exit(&mut self, tid: i32) {
        let orphans: Vec<Job> = self.0.extract_if(.., |job| job.tid == tid).collect();
        orphans.into_iter().for_each(|job| self.begin(job.asked, job.pid));
    }

    /// Gives up on threads that do not stop.
    pub(super) fn expire(&mut self) {
        for Job { asked, tid, .. } in self.0.extract_if(.., |job| job.deadline < Instant::now()) {
            let why = format!("its thread {tid} did not stop within {STOP_TIMEOUT:?}");
            asked.answer::<()>(&Err(Trouble::Failed(why)));
        }
    }
}
