//! Shares the trials at calls with further stacks, which run beside the run's own stack on idle cores.
//!
//! The own stack has the only history and the only verdict. A further stack may clear a trial, but confirms nothing.
//!
//! | on a further stack | what follows |
//! |---|---|
//! | the suite does not pass twice without faults | all further stacks end |
//! | a trial is cleared, and the stack works afterwards | its result enters the own stack's history |
//! | a trial needs a control, or leaves a question open | the own stack tries it again |
//! | a service crashes, or a check fails | the same; unless that recurs there, the question stays open |
//! | it ends for another reason | the own stack tries what it had taken |
//!
//! | on the own stack | what follows |
//! |---|---|
//! | a control or the setup begins; or the suite fails twice in a row without faults | the others pause until the next trial |
//! | a question is open, although no control has run | the trial is repeated alone |
//! | the suite fails without faults after a pass | it is repeated alone; if it then passes, all further stacks end |

pub(crate) mod coordinator;
pub(crate) mod growth;
pub(crate) mod messages;

pub use self::coordinator::{Coordinator, Order};
pub use self::growth::MachineUsage;
pub use self::messages::{Answer, FurtherRepetition, Link, Report, StackEnd};

#[cfg(test)]
mod tests;
