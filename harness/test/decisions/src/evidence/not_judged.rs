//! Why a failure with a fault at a call is neither a violation nor cleared, and what that means for the verdict.

use std::fmt;

use ordeal_core::suite::{Call, InconclusiveReason};

/// The strings are routes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NotJudged {
    /// An answer was refused, missing or late while the fault was active.
    Inconclusive(InconclusiveReason),
    /// A write was refused, also when it was sent again.
    Refused(String),
    Crash,
    AlsoWithout,
    /// The suite has passed, but cannot be made to look at the data after a job has come again.
    TestsEndFirst,

    SeveralErrors,
    NotRecurring,
    /// A write was rejected with a 4xx, and may have taken effect.
    Rejected(String),

    Unreadable,
    SuiteHung,
    /// This request was refused when the fault was over.
    RefusedAfterFault(Call),
    /// A write was sent again, and got this new error, as a duplicate may.
    RejectedResend(String, u16),
    FreshAnswer(String),
    SuiteGaveUp,

    /// The control fails in the same tests, but in another way.
    ControlObscures,
    NotReachedAgain,
    /// The failure did not recur at a message of a protocol that Ordeal cannot read.
    LostAtMessage,
}

/// What a failure that is not judged means for the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consequence {
    /// A correct stack may do this, or the fault is not its cause. It is only listed.
    Listed,
    /// It may break a rule, which is therefore not held. The run can still be valid.
    Excused,
    /// It may hide a violation, so the run is undecided if it recurs.
    OpenIfItRecurs,
    /// Whether it recurs cannot be found out, so the run is undecided.
    Open,
}

impl NotJudged {
    pub(crate) fn consequence(&self) -> Consequence {
        match self {
            NotJudged::Inconclusive(_)
            | NotJudged::Refused(_)
            | NotJudged::Crash
            | NotJudged::AlsoWithout
            | NotJudged::TestsEndFirst => Consequence::Listed,
            NotJudged::SeveralErrors | NotJudged::NotRecurring | NotJudged::Rejected(_) => {
                Consequence::Excused
            }
            NotJudged::Unreadable
            | NotJudged::SuiteHung
            | NotJudged::RefusedAfterFault(_)
            | NotJudged::RejectedResend(..)
            | NotJudged::FreshAnswer(_)
            | NotJudged::SuiteGaveUp => Consequence::OpenIfItRecurs,
            NotJudged::ControlObscures | NotJudged::NotReachedAgain | NotJudged::LostAtMessage => {
                Consequence::Open
            }
        }
    }
}

impl fmt::Display for NotJudged {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotJudged::Inconclusive(reason) => reason.fmt(out),
            NotJudged::Refused(route) => write!(out, "`{route}` was refused, also when it was sent again"),
            NotJudged::SeveralErrors => write!(out, "several writes got an error"),
            NotJudged::Rejected(route) => write!(
                out,
                "`{route}` was rejected, but the tests do not show that it had no effect; if that answer only says that \
                 the write may have failed, name it with `--refusal`"
            ),
            NotJudged::Crash => write!(out, "a service crashed, which is reported by itself"),
            NotJudged::NotRecurring => write!(out, "the failure did not recur"),
            NotJudged::AlsoWithout => {
                write!(out, "the tests also fail without the fault, with the same delays and answers")
            }
            NotJudged::TestsEndFirst => {
                write!(out, "the tests passed, but do not wait until the job comes again")
            }
            NotJudged::Unreadable => write!(
                out,
                "no answer that Ordeal can read explains the failure; let the test read its result over plain HTTP"
            ),
            NotJudged::SuiteHung => write!(out, "the tests hung; give their requests a timeout"),
            NotJudged::RefusedAfterFault(call) => write!(
                out,
                "{call} stayed refused after the fault, so the data behind it could not be read; see the logs of the \
                 nodes"
            ),
            NotJudged::RejectedResend(route, status) => write!(
                out,
                "`{route}` got an error and is not done, but is rejected with {status} when it is sent again, so a \
                 part of it may be stored; if that rejection is honest, name it with `--refusal`"
            ),
            NotJudged::FreshAnswer(route) => write!(
                out,
                "`{route}` got an error, a write of it never came, and sending it again goes wrong; Ordeal cannot \
                 prove that it is half-applied, because the tests need a value from its answer. Let them also look up \
                 its effect without that value"
            ),
            NotJudged::SuiteGaveUp => write!(
                out,
                "the tests timed out while Ordeal waited for the stack; give them a longer timeout, or promise a \
                 shorter time with `--completes-within`"
            ),
            NotJudged::ControlObscures => write!(
                out,
                "the same tests fail in another way when their requests are only delayed; give them more time"
            ),
            NotJudged::NotReachedAgain => write!(
                out,
                "later repetitions did not make this call, so the failure could not be repeated; run that test alone"
            ),
            NotJudged::LostAtMessage => write!(
                out,
                "the failure did not recur, but the numbers of such messages vary, so the fault may have hit another; \
                 run that test alone"
            ),
        }
    }
}
