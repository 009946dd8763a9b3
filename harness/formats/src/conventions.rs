//! What events mean in every syntax, so that a history reads the same as EDN, as JSON and as JSON lines.
//!
//! A list of steps is a transaction, whatever its function. A completion need not repeat its function. Reads may be
//! marked as final.

use ordeal_core::{Event, EventKind, HarnessEvent, Phase};

use crate::json::Why;
use crate::pairs::Pairs;
use crate::txn;

const TXN: &str = "txn";

/// Brings the events of one file into their standard form.
#[derive(Default)]
pub(crate) struct Conventions {
    /// Whether the last invocation was marked as final.
    is_final: bool,
    has_transactions: bool,
}

impl Conventions {
    /// Whether events with a function and no list of steps stay as they are, unless they are marked as final.
    pub(crate) fn is_idle(&self) -> bool {
        !(self.is_final || self.has_transactions)
    }

    /// Rewrites an event before it is paired. Its `f` is empty if the file has none.
    #[inline(always)]
    pub(crate) fn apply(
        &mut self,
        event: &mut Event,
        is_final: bool,
        pairs: &mut Pairs<'_, '_>,
    ) -> Result<(), Why> {
        let is_usual = self.is_idle() && !(is_final || event.f.is_empty() || event.value.is_array());
        if is_usual { Ok(()) } else { self.rewrite(event, is_final, pairs) }
    }

    fn rewrite(&mut self, event: &mut Event, is_final: bool, pairs: &mut Pairs<'_, '_>) -> Result<(), Why> {
        let Some(client) = event.process.client() else { return Ok(()) };
        if event.kind == EventKind::Invoke {
            if is_final != std::mem::replace(&mut self.is_final, is_final) {
                let phase = if is_final { Phase::FinalReads } else { Phase::Load };
                pairs.mark(&Event { index: event.index, ..HarnessEvent::Phase(phase).at(event.time) });
            }
            if txn::is_txn(&event.value) || (event.f.is_empty() && event.value.is_array()) {
                (event.f, self.has_transactions) = (TXN.into(), true);
            } else if event.f.is_empty() {
                return Err("expected an `f`".to_owned());
            }
        } else if (event.f.is_empty() || (self.has_transactions && event.f != TXN))
            && let Some(invoke) = pairs.opened_by(client)
            && (event.f.is_empty() || invoke.f == TXN)
        {
            event.f.clone_from(&invoke.f);
        }
        if self.has_transactions && event.f == TXN {
            txn::normalise(&mut event.value, event.kind);
        }
        Ok(())
    }
}
