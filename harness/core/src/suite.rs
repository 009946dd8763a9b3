//! What plans and histories hold of `ordeal test`, which repeats a test suite and places faults at its requests.

mod calls;

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

pub use self::calls::{
    Arrow, Call, CallClasses, CallFault, CallResult, OnError, Point, Sequence, TURN, TURNS,
};
use crate::Event;

/// The workload of a plan of `ordeal test`. The suite is its load command.
pub const WORKLOAD: &str = "suite";
/// The command of a service that only holds tests. Its node starts no program, and the tests take this word's place.
pub const IDLE: &str = "ordeal-idle";
/// The folder of a run that has the output and the other files of its suite. A file's name can follow directly.
pub const SUITE_FOLDER: &str = "suite/";
/// The folder of a run that has the runs of its other stacks, and the file in it that describes them.
pub const STACKS: &str = "stacks";
/// See [`STACKS`].
pub const STACKS_FILE: &str = "test.json";
/// The ending of the file with the output of a repetition.
pub const OUTPUT: &str = "log";
/// The ending of the file with its requests and connections.
pub const TRAFFIC: &str = "requests.jsonl";

/// The path in a run of a repetition's file with this ending.
pub fn repetition_file(repetition: u32, ending: &str) -> String {
    format!("{SUITE_FOLDER}{repetition}.{ending}")
}

/// The file in a run with the plan that repeats the failure of this repetition.
pub fn plan_file(repetition: u32) -> String {
    repetition_file(repetition, "plan.json")
}

/// When a fault is injected in a repetition. Steps with the same `at_ms` belong to the same repetition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "when", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Placement {
    /// It comes and goes before the suite starts.
    BeforeSuite,
    /// It is active while consecutive requests are served, until one gets no answer within the step's `for_ms`.
    During {
        /// The first.
        call: Call,
        /// How many.
        requests: u32,
    },
    /// It comes and goes while a request, or the work that it has begun, is in progress. The suite waits meanwhile.
    Inside {
        /// The request.
        call: Call,
        /// The time since that was sent.
        after_ms: u64,
    },
    /// It comes and goes when the stack has answered, before the suite gets that answer.
    After {
        /// The request.
        call: Call,
    },
    /// The same, and the request is then sent again, as by a client that has lost the answer.
    BeforeRetry {
        /// The request.
        call: Call,
    },
    /// It hits one call between services.
    AtCall {
        /// The call.
        point: Box<Point>,
        /// How.
        fault: CallFault,
    },
}

impl Placement {
    /// The call between services that it hits, and how.
    pub fn at_call(&self) -> Option<(&Point, CallFault)> {
        if let Placement::AtCall { point, fault } = self { Some((point, *fault)) } else { None }
    }

    /// The request at which the fault begins.
    pub fn call(&self) -> Option<&Call> {
        match self {
            Placement::BeforeSuite | Placement::AtCall { .. } => None,
            Placement::During { call, .. }
            | Placement::Inside { call, .. }
            | Placement::After { call }
            | Placement::BeforeRetry { call } => Some(call),
        }
    }
}

impl fmt::Display for Placement {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Placement::BeforeSuite => write!(out, "before the suite"),
            Placement::During { call, requests: ..=1 } => write!(out, "during {call}"),
            Placement::During { call, requests } => write!(out, "during {requests} requests from {call}"),
            Placement::Inside { call, after_ms } => write!(out, "{after_ms} ms into {call}"),
            Placement::After { call } => write!(out, "after {call}"),
            Placement::BeforeRetry { call } => write!(out, "between {call} and its retry"),
            Placement::AtCall { point, fault } => {
                write!(out, "{} {point}", fault.noun())?;
                point.request.iter().try_for_each(|request| write!(out, " in {request}"))
            }
        }
    }
}

/// An event of a run that repeats a suite. In a history, it belongs to the process `nemesis`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum SuiteEvent {
    /// A repetition has ended.
    Repetition(Repetition),
    /// All nodes are stopped, lose their data, and start as at the beginning.
    FreshStack {},
    /// What the repetitions without faults have shown.
    Traffic {
        /// Whether the answers of the application are seen. Otherwise only reconnection is tested.
        sees_answers: bool,
        /// The ports at which the suite uses another protocol than plain HTTP.
        opaque_ports: Vec<u16>,
    },
    /// The calls between services that this run is to try.
    Calls {
        /// How many they are.
        calls: u64,
        /// How many pairs of a fault and a call.
        trials: u64,
        /// How many others were made in only one of the repetitions without faults.
        irregular: u64,
    },
    /// Which of those calls are alike, so that the history shows how much of their variety was tried.
    CallClasses(CallClasses),
    /// A fault was tried at a call.
    CallTried {
        /// The id of the call, which is the same in every run.
        call: u64,
        /// That of the call with this fault.
        trial: u64,
        /// The number of its first repetition.
        repetition: u32,
        /// What came of it.
        result: CallResult,
    },
    /// A failure was examined.
    Examined {
        /// The number of the repetition that had the faults.
        repetition: u32,
        /// What came of it.
        result: Examination,
    },
    /// No further faults are placed.
    Explored {
        /// How many pairs of a fault and a request were tried.
        tried: u64,
        /// How many there are.
        of: u64,
        /// The faults that were never injected.
        #[serde(default)]
        untried: Vec<String>,
    },
    /// The stores that this run is to restart, each with the result. A store is a service that calls no other.
    Restarts {
        /// The faults that have restarted one.
        done: Vec<String>,
        /// Those that were never injected.
        missed: Vec<String>,
    },
    /// A fault is left out, because the stack cannot have it.
    LeftOut {
        /// The fault, as a user would name it.
        fault: String,
        /// What the stack lacks.
        why: String,
    },
}

/// One execution of the suite.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repetition {
    /// From 1.
    pub number: u32,
    /// Why it was run.
    pub purpose: Purpose,
    /// The test, or the file of tests, that was run in place of the whole suite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selection: Option<String>,
    /// The number of the stack on which it ran, if that is not the history's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<u32>,
    /// When it began, in the history's time.
    pub began_ns: u64,
    /// The suite's exit code; `None` if Ordeal has ended it.
    pub exit_code: Option<i32>,
    /// How many requests, and connections of other protocols, it made.
    pub requests: u64,
    /// How many of them Ordeal has sent more than once.
    pub repeated: u64,
    /// The faults that were injected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<InjectedFault>,
    /// How many of them met traffic that the suite caused; `None` in runs that did not measure it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub met: Option<u64>,
    /// If it failed: the first answer that was not the usual one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub difference: Option<Box<Difference>>,
    /// If it failed: an answer that may be an honest refusal, and then explains the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unusual: Option<Box<UnusualAnswer>>,
    /// The answer with which a write was rejected because of a fault at a call, if that says that nothing was done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejection: Option<Box<Difference>>,
    /// What the suite's process did after a fault at its own connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconnection: Option<Reconnection>,
    /// If it failed: the lines of its output that say why, the most telling first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failure: Vec<String>,
    /// What Ordeal has done about a write that got an error from a fault at a call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_error: Option<OnError>,
    /// For how long after such a fault it has let the suite wait for the stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waited_ms: Option<u64>,
    /// If it failed with such a fault: the calls around that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<Box<Sequence>>,
    /// Why it says nothing about the stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inconclusive: Option<InconclusiveReason>,
    /// The file with its output, relative to the run directory.
    pub output: String,
}

impl Repetition {
    /// Whether the suite succeeded.
    pub fn has_passed(&self) -> bool {
        self.exit_code == Some(0) && self.inconclusive != Some(InconclusiveReason::Skipped)
    }

    /// The same as [`Repetition::fault_words`], with what Ordeal did for the suite.
    pub fn conditions(&self) -> Option<String> {
        let error = match self.on_error {
            Some(OnError::Resend) => ", and Ordeal sent the request again",
            Some(OnError::UsualAnswer) => ", and Ordeal hid the error from the tests",
            None => "",
        };
        let wait = self.waited_ms.map(|ms| format!(", with a wait of {:.1} s", ms as f64 / 1e3));
        Some(format!("{}{error}{}", self.fault_words()?, wait.unwrap_or_default()))
    }

    /// Its faults in one phrase: ``kill redis after `PUT /cart` #1 and 2 more times``.
    pub fn fault_words(&self) -> Option<String> {
        let phrase = |same: &[InjectedFault]| match same {
            [one] if one.placement.at_call().is_some() => one.placement.to_string(),
            [one, two] => format!("{} {} and {}", one.fault, one.placement, two.placement),
            [one] => format!("{} {}", one.fault, one.placement),
            _ => format!("{} {} and {} more times", same[0].fault, same[0].placement, same.len() - 1),
        };
        let phrases: Vec<String> = self.faults.chunk_by(|a, b| a.fault == b.fault).map(phrase).collect();
        (!phrases.is_empty()).then(|| phrases.join(", then "))
    }
}

/// An answer that differs from those without faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// The request.
    pub call: Call,
    /// The first field of the body that differs, such as `.items[0].price`, if the status is the same.
    pub field: Option<String>,
    /// The answer without faults.
    pub usual: Quote,
    /// This answer.
    pub got: Quote,
}

/// An answer of which only the user can say whether it is wrong, or an honest refusal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnusualAnswer {
    /// The request.
    pub call: Call,
    /// The answer without faults.
    pub usual: Quote,
    /// This answer.
    pub got: Quote,
    /// A value of `--refusal` that matches this answer and not the usual one, if there is any.
    pub refusal: Option<String>,
}

/// A part of an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quote {
    /// Its status.
    pub status: u16,
    /// The value of the field, or else the beginning of the body.
    pub text: String,
}

impl fmt::Display for Quote {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.text {
            "" => write!(out, "{} without a body", self.status),
            text => write!(out, "{} `{text}`", self.status),
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference { call, field, usual, got } = self;
        match field {
            Some(field) => write!(out, "{call} got `{}` in `{field}` instead of `{}`", got.text, usual.text),
            None => write!(out, "{call} got {got} instead of {usual}"),
        }
    }
}

/// What a process of the suite did after a fault at its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reconnection {
    /// It opened a new connection, and went on.
    Reconnected,
    /// The suite did not end.
    Hung,
    /// It opened no new connection, and more of the tests that began later failed than connections broke.
    Never,
    /// The same, although it opened one.
    KeptFailing,
}

impl fmt::Display for Reconnection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Reconnection::Reconnected => "the tests' process reconnected",
            Reconnection::Hung => "the tests' process hung",
            Reconnection::Never => "the tests' process never reconnected",
            Reconnection::KeptFailing => {
                "the tests' process opened a new connection, but its tests kept failing"
            }
        })
    }
}

/// A fault that was injected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InjectedFault {
    /// What it did, with the names of services: `kill redis`.
    pub fault: String,
    /// When.
    pub placement: Placement,
}

/// Why the suite is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// It is not the suite, but the command that prepares a fresh stack.
    Setup,
    /// To learn what it does without faults.
    Baseline,
    /// To learn the same of one test, or of one file of tests.
    Selection,
    /// To try faults.
    Faults,
    /// To see whether the stack has recovered.
    Healed,
    /// To see whether a failure recurs without its faults. Requests are delayed and repeated as they were with them.
    Control,
    /// To see whether it recurs with them.
    Recurrence,
    /// To see whether a refusal or an unusual answer outlasts a wait. That request is sent until it gets its usual answer.
    Probe,
}

/// Why a repetition is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "why", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the fields are explained by the text of each variant")]
pub enum InconclusiveReason {
    /// It used another protocol than plain HTTP.
    Opaque { port: u16 },
    /// An exchange of another protocol failed, or was late.
    Connection { port: u16 },
    /// The process whose connection broke has ended too soon to show whether it recovers.
    EndedEarly,
    /// The service in which it ran has exited.
    ServiceExited,
    /// The suite got no answer to a request, or one that asks it to try again.
    Unanswered { call: Call, status: Option<u16> },
    /// A repeated write was refused, perhaps because its first attempt had succeeded.
    RetryRefused { call: Call, status: u16 },
    /// The suite waited for an answer that may only have been late.
    Polling { call: Call },
    /// It did not end.
    TimedOut,
    /// It sent more requests than are kept.
    TooManyRequests,
    /// It passed with so few requests that it must have skipped its tests.
    Skipped,
    /// None of its faults was injected.
    NoFault,
}

impl fmt::Display for InconclusiveReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InconclusiveReason::Opaque { port } => {
                write!(out, "the traffic at port {port} is not plain HTTP")
            }
            InconclusiveReason::Connection { port } => {
                write!(out, "the suite's own connection to port {port} failed or was late")
            }
            InconclusiveReason::EndedEarly => {
                write!(out, "the tests' process ended too soon to show whether it recovers")
            }
            InconclusiveReason::ServiceExited => {
                write!(out, "the service in which the suite runs has exited")
            }
            InconclusiveReason::Unanswered { call, status: Some(status @ ..400) } => {
                write!(out, "{call} got an error with the status {status}")
            }
            InconclusiveReason::Unanswered { call, status: None } => write!(out, "{call} got no answer"),
            InconclusiveReason::Unanswered { call, status: Some(status) } => {
                write!(out, "{call} got the error {status}")
            }
            InconclusiveReason::RetryRefused { call, status } => {
                write!(out, "{call} was sent again and got {status}")
            }
            InconclusiveReason::Polling { call } => {
                write!(out, "the suite was waiting for a change at {call}")
            }
            InconclusiveReason::TimedOut => write!(out, "the suite did not end"),
            InconclusiveReason::TooManyRequests => write!(out, "the suite sent too many requests to follow"),
            InconclusiveReason::Skipped => write!(out, "the suite skipped most of its requests"),
            InconclusiveReason::NoFault => write!(out, "no fault took effect"),
        }
    }
}

/// What came of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the fields are explained by the text of each variant")]
pub enum Examination {
    /// On a fresh stack, it recurred this many times with the faults, and not without them.
    WrongAnswer { recurred: u32 },
    /// After the faults, the suite kept failing on a fresh stack too, the last time in the repetition `last`.
    NoRecovery { last: u32 },
    /// A write got an error, and on a fresh stack the suite failed in these repetitions, although it waited: when the
    /// write was sent again, and when it got its usual answer.
    HalfApplied { resent: u32, answered: u32 },
    /// On a fresh stack, the effect of an acknowledged write was still missing after the wait in the repetition `last`.
    NeverCompleted { last: u32 },
    /// On a fresh stack, the effect of a rejected write was still there after the wait in the repetition `last`.
    FalseRefusal { last: u32 },
    /// It has the same cause as the failure in the repetition `first`.
    SameCause { first: u32 },
    /// It recurs with the faults, and not without them, but no answer is known to be its cause.
    Unproven,
    /// The suite's process did not recover this many more times, with the fault at other moments too.
    Stuck { recurred: u32 },
    /// It did not recur with the faults.
    NotRecurring,
    /// The answer was only late: it became right in the time that the stack has for its work.
    Late,
    /// It also occurs without them.
    AlsoWithout,
    /// The suite kept failing after the healing until the repetition `last`, but not on a fresh stack.
    Unexplained { last: u32 },
    /// The suite still failed in the repetition `last`, but the stack was making progress.
    StillRecovering { last: u32 },
}

impl SuiteEvent {
    /// Parses an event of a history; `None` if it is of another kind.
    pub fn of(event: &Event) -> Option<SuiteEvent> {
        event.to_tagged()
    }

    /// The history event at this time.
    pub fn at(&self, time_ns: u64) -> Event {
        Event::of_tagged(time_ns, json!(self))
    }
}
