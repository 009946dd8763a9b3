//! Plants violations: a valid history is changed in one place, so that no order explains it any more.
//!
//! Every change is a *certain* violation: a condition on the original history makes the result impossible to explain,
//! whatever operations of unknown outcome did. Each function documents its condition. Unless it says otherwise,
//! conditions rely on values that are written only once.
//!
//! The place is the first operation at or after the requested one where a condition holds; if there is none, the last
//! one before.

mod containers;
mod elements;
mod locks;
mod registers;
mod scene;
mod sums;
mod transactions;

use self::scene::{Change, Scene, UNWRITTEN};
use crate::objects::{Object, Violation};
use crate::operation::{Answer, Function, Simulated};
use crate::parameters::{Parameters, SimulatorError};

/// A value above all that are added to priority queues.
const UNWRITTEN_PRIORITY: i64 = 1 << 40;

/// A planted violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planted {
    /// Its kind.
    pub violation: Violation,
    /// The numbers of the operations that contradict one another; those that were changed come first.
    pub operations: Vec<u64>,
    /// A description of the change.
    pub what: String,
}

/// Plants a violation.
pub(crate) fn plant(
    violation: Violation,
    ops: &mut [Simulated],
    parameters: &Parameters,
) -> Result<Planted, SimulatorError> {
    let start = (ops.len() as u64 * parameters.at_percent / 100) as usize;
    let mut scene = Scene { ops, object: parameters.object, values: parameters.values, start };
    let change = dispatch(violation, &mut scene);
    let (changed, what) = change.ok_or(SimulatorError::NotPlaced(violation.entry().name))?;
    let operations = changed.iter().map(|&i| scene.ops[i].number).collect();
    Ok(Planted { violation, operations, what })
}

fn dispatch(violation: Violation, scene: &mut Scene<'_>) -> Change {
    use Object::{CasRegister, Counter, GrowSet, Register, RwRegister, Set};
    let elements = matches!(scene.object, GrowSet | Object::List | Object::ListAppend);
    // Versions and texts never repeat.
    let repeated = scene.values > 0 && matches!(scene.object, Register | CasRegister);
    match violation {
        Violation::StaleRead if scene.object == Counter => sums::stale(scene),
        Violation::StaleRead if scene.object == RwRegister => transactions::stale(scene),
        Violation::StaleRead if elements => elements::stale(scene),
        Violation::StaleRead if repeated => registers::stale_repeated(scene),
        Violation::StaleRead => registers::stale(scene),
        Violation::LostUpdate if scene.object == CasRegister => registers::lost_update(scene),
        Violation::LostUpdate if scene.object.is_transactional() => transactions::lost_update(scene),
        Violation::LostUpdate => registers::same_version(scene),
        Violation::Phantom if elements => elements::phantom(scene),
        Violation::Phantom if matches!(scene.object, RwRegister | Object::MultiRegister) => {
            transactions::phantom(scene)
        }
        Violation::Phantom => phantom(scene),
        Violation::Reorder if elements => elements::reorder(scene),
        Violation::Reorder => containers::reorder(scene),
        Violation::LostElement if scene.object == GrowSet => elements::lost(scene),
        Violation::LostElement if scene.object == Set => containers::absent(scene),
        Violation::LostElement => containers::lost(scene),
        Violation::Duplicate if elements => elements::duplicate(scene),
        Violation::Duplicate => containers::duplicate(scene),
        Violation::Hole => elements::hole(scene),
        Violation::OffBy => sums::off_by(scene),
        Violation::DoubleGrant => locks::double_grant(scene),
        Violation::TokenRegression => locks::token_regression(scene),
        Violation::SplitBrain => elements::split_brain(scene),
    }
}

/// An answer with a value that nobody ever wrote.
fn phantom(scene: &mut Scene<'_>) -> Change {
    let place = scene.places().find(|&i| {
        let op = &scene.ops[i];
        let shows = matches!(op.function, Function::Read | Function::Get | Function::Contains);
        op.is_ok() && (shows || op.function.takes())
    })?;
    let scattered = scene.object == Object::PriorityQueue;
    let never = if scattered { UNWRITTEN_PRIORITY } else { UNWRITTEN };
    let op = &mut scene.ops[place];
    match &mut op.answer {
        // `contains` answers with yes or no, so it must ask for a value that was never added.
        Answer::Number(yes) if op.function == Function::Contains => (op.args[0], *yes) = (never, 1),
        Answer::Number(value) | Answer::Versioned(_, value) => *value = never,
        answer => *answer = Answer::Text(Some(vec![never])),
    }
    Some((vec![place], format!("operation {place} answers with {never}, which nobody ever wrote")))
}
