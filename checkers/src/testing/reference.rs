//! What checks without any shortcut. The integration tests include this file too.

use ordeal_core::{Model, Operation, Timed};

/// Whether some order explains the calls; tries all of them.
pub(crate) fn brute_force<M: Model>(model: &M, calls: &[Timed<M::Call>]) -> bool {
    try_all(model, calls, &model.init(), 0)
}

fn try_all<M: Model>(model: &M, calls: &[Timed<M::Call>], state: &M::State, placed: u64) -> bool {
    let waiting = |&i: &usize| placed & (1 << i) == 0;
    let ends = (0..calls.len()).filter(waiting).map(|i| calls[i].end);
    let first_end = ends.min().unwrap_or(Operation::OPEN);
    first_end == Operation::OPEN
        || (0..calls.len()).filter(waiting).filter(|&i| calls[i].start <= first_end).any(|i| {
            let mut after = model.step(state, &calls[i].call).into_iter();
            after.any(|after| try_all(model, calls, &after, placed | 1 << i))
        })
}

/// A model without a monitor or any hints.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bare<M>(pub(crate) M);

impl<M: Model> Model for Bare<M> {
    type State = M::State;
    type Call = M::Call;
    type Next = M::Next;

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn init(&self) -> M::State {
        self.0.init()
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<M::Call>, String> {
        self.0.call(op)
    }

    fn step(&self, state: &M::State, call: &M::Call) -> M::Next {
        self.0.step(state, call)
    }

    fn describe(&self, call: &M::Call) -> String {
        self.0.describe(call)
    }
}
