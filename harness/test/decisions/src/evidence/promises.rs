//! Which confirmed failures are violations. A limit of time only counts if the user has promised it, and an answer only
//! if it cannot be an honest refusal.

use ordeal_core::Settings;
use ordeal_core::suite::{Examination, Repetition};

use super::reconnect::breaks_promise;

/// Whether this result of a trial's examination breaks a rule.
pub(crate) fn is_violation(settings: &Settings, trial: &Repetition, result: Examination) -> bool {
    match result {
        Examination::NoRecovery { .. } => true,
        _ if trial.unusual.is_some() => false,
        Examination::WrongAnswer { .. } | Examination::FalseRefusal { .. } => true,
        Examination::HalfApplied { .. } | Examination::NeverCompleted { .. } => {
            settings.suite_completes_ms.is_some()
        }
        Examination::Stuck { .. } => breaks_promise(settings, trial.reconnection),
        _ => false,
    }
}
