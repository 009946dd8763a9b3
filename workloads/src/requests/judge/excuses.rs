//! Why a key that is not like its replays may still be no violation, and what that means for its rule.

use ordeal_core::rules::{Ground, Rule};

use super::rules::{ANSWERED, DURABLE, FRESH, SERIAL, WHOLE};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Excused {
    /// A read lagged for longer than `@settle`, near a fault.
    Lag,
    FailureInFault,
    /// A request failed in a race in which one was held at a call to its store.
    FailureInHold,
    /// A request failed long after a fault.
    FailureAfterFault,
    /// A request failed as it does in the controls, or met a lock that may have ended a moment later.
    FailureWithoutRace,
    /// A request failed, in a pair of which `--known` accepts that.
    KnownFailure,
    /// The state is right, but an answer near a fault is unusual.
    AnswerInFault,
    /// A write near a fault has got GraphQL's `errors`, and taken effect.
    ErrorInFault,
    /// A write near a fault has taken effect, and was refused as a repeat of itself is.
    RefusedAsRepeat,
    /// A write near a fault has had a part of its effect, and its answer may say so.
    PartInFault,
    /// The same, where `--known` accepts half-applied writes.
    KnownPart,
    /// A fault at a commit has left a key locked or half created, but no second one with that request.
    DamagedOnce,
    /// The state is right, but an answer fits no order.
    OddAnswer,
    /// Only times or the order of lists differ, near a fault.
    Loose,
    SkippedNumbers,
}

impl Excused {
    pub(super) fn rule_and_ground(self) -> (&'static Rule, Ground) {
        use Ground::{Allowed, Undecidable};
        match self {
            Excused::Lag => (&FRESH, Allowed("A fault may delay an effect beyond `@settle`")),
            Excused::FailureInFault => (&ANSWERED, Allowed("A request may fail during a fault")),
            Excused::FailureInHold => (&ANSWERED, Allowed("A request may fail if the store is slow")),
            Excused::FailureAfterFault => (&ANSWERED, Undecidable("An earlier fault may have caused that")),
            Excused::FailureWithoutRace => {
                (&ANSWERED, Undecidable("That also occurred without a race, or was not seen to last"))
            }
            // Accepting a flaw does not make its rule hold.
            Excused::KnownFailure => (&ANSWERED, Undecidable("Such failures are accepted by `--known`")),
            Excused::AnswerInFault => {
                (&SERIAL, Allowed("The state is right, and a fault may cause an unusual answer"))
            }
            Excused::ErrorInFault => {
                (&SERIAL, Allowed("During a fault, GraphQL's `errors` leave the outcome open"))
            }
            Excused::RefusedAsRepeat => {
                (&SERIAL, Allowed("A repeat of a request with its id gets the same status"))
            }
            Excused::PartInFault => (
                &SERIAL,
                Undecidable(
                    "Its unusual answer may report that a part has failed. If so, give `--known half-applied`, and otherwise \
                     add `# @strict`",
                ),
            ),
            Excused::KnownPart => (&WHOLE, Undecidable("Partial effects are accepted by `--known`")),
            Excused::DamagedOnce => (&WHOLE, Undecidable("No second key with that request showed it")),
            Excused::OddAnswer => (&SERIAL, Allowed("`# @strict` makes that a violation")),
            Excused::Loose => {
                (&DURABLE, Undecidable("Only times or the order of a list differ, which a fault may change"))
            }
            Excused::SkippedNumbers => (&DURABLE, Allowed("A counter may skip numbers at a restart")),
        }
    }
}
