//! Lets the checkers of weak levels take histories of lists, too.

use ordeal_core::{Checker, Finding, Intake, Limits, Operation, Verdict};

use super::{Isolation, WeakIsolation};
use crate::history::recall::MalformedOps;
use crate::options::Options;
use crate::transactions::steps::{StepFunction, steps};
use crate::transactions::{ListAppend, refuse_for_lists};

/// Checks a weak level on registers or on lists, whichever the history writes first.
pub(crate) struct RegistersOrLists {
    registers: WeakIsolation,
    lists: ListAppend,
}

impl RegistersOrLists {
    pub(crate) fn new(isolation: Isolation, options: &Options) -> Self {
        let level = isolation.level();
        RegistersOrLists {
            registers: WeakIsolation::new(isolation).with_options(options),
            lists: ListAppend::with_options(&Options { level, ..options.clone() }),
        }
    }
}

impl Checker for RegistersOrLists {
    fn name(&self) -> String {
        self.registers.name()
    }

    fn limit(&mut self, limits: &Limits) {
        self.registers.limit(limits);
        self.lists.limit(limits);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Both {
            checker: self,
            registers: self.registers.intake()?,
            lists: self.lists.intake()?,
            first_write: None,
        }))
    }
}

struct Both<'c> {
    checker: &'c RegistersOrLists,
    registers: Box<dyn Intake + 'c>,
    lists: Box<dyn Intake + 'c>,
    first_write: Option<StepFunction>,
}

impl Intake for Both<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if self.first_write.is_none() {
            // The checkers report malformed steps.
            let _ = steps(op, &mut MalformedOps::default(), |step, _, _| {
                self.first_write = self.first_write.or((step != StepFunction::Read).then_some(step));
                Ok(())
            });
        }
        if self.first_write != Some(StepFunction::Append) {
            self.registers.take(op);
        }
        if self.first_write != Some(StepFunction::Write) {
            self.lists.take(op);
        }
    }

    fn finish(self: Box<Self>) -> Finding {
        if self.first_write != Some(StepFunction::Append) {
            return self.registers.finish();
        }
        match refuse_for_lists(self.checker.registers.initial) {
            Some(why) => Finding::new(self.checker.name(), Verdict::Unknown, why),
            None => self.lists.finish(),
        }
    }
}
