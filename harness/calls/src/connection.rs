//! One connection between services: finds its calls, and holds or resets it at the call that its observer chooses.

use std::fmt;

use ordeal_core::suite::CallFault;
use ordeal_core::{Handling, Party, StreamTap};

use crate::label::{CallAnswer, Label};
use crate::protocol::Decoder;

/// Follows the calls of one connection, and chooses their faults.
pub trait CallObserver: Send {
    /// Is told whenever the caller sends. Returns whether that begins a turn even if the last one has no answer.
    fn follows_pause(&mut self) -> bool {
        false
    }

    /// Returns the fault of a call. If that [awaits the answer](CallFault::awaits_answer), it is due with the next one.
    fn on_call(&mut self, label: Label, bytes: &[u8]) -> Option<CallFault>;

    /// Returns the fault that happens now, which is usually the one that is due.
    fn on_answer(&mut self, answer: CallAnswer, due: Option<CallFault>) -> Option<CallFault>;

    /// See [`StreamTap::abandoned`].
    fn abandoned(&mut self) {}

    /// See [`StreamTap::stays_held`].
    fn stays_held(&self) -> bool {
        false
    }
}

/// The tap of a connection with this observer.
pub fn gated(observer: impl CallObserver + 'static) -> Box<dyn StreamTap> {
    Box::new(GatedConnection { observer: Box::new(observer), decoder: Decoder::default(), due: None })
}

struct GatedConnection {
    observer: Box<dyn CallObserver>,
    decoder: Decoder,
    due: Option<CallFault>,
}

impl GatedConnection {
    fn fault_at(&mut self, by: Party, bytes: &[u8]) -> Option<CallFault> {
        if by == Party::Callee {
            let answer = self.decoder.callee_sent(bytes)?;
            return self.observer.on_answer(answer, self.due.take());
        }
        let label = self.decoder.caller_sent(bytes, self.observer.follows_pause())?;
        let fault = self.observer.on_call(label, bytes)?;
        if fault.awaits_answer() {
            self.due = Some(fault);
            return None;
        }
        Some(fault)
    }
}

impl fmt::Debug for GatedConnection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.due.fmt(out)
    }
}

impl StreamTap for GatedConnection {
    fn sent(&mut self, by: Party, bytes: &[u8]) -> Handling {
        match self.fault_at(by, bytes) {
            None => Handling::Pass,
            Some(CallFault::Fail | CallFault::LoseResponse) => Handling::Reset,
            Some(CallFault::Hold | CallFault::Silence | CallFault::KillCaller) => Handling::Hold,
        }
    }

    fn abandoned(&mut self) {
        self.observer.abandoned();
    }

    fn stays_held(&self) -> bool {
        self.observer.stays_held()
    }
}
