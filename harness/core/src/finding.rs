//! A finding: the result of one checker, with what the judge adds to it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::rule_result::{Chances, RuleResult};
use crate::{Anomaly, Key, Obligation, TestEvent, Verdict};

/// The result of one checker.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Finding {
    /// The checker's name.
    pub checker: String,
    /// Its verdict.
    pub verdict: Verdict,
    /// One line: what was checked, or why it could not be.
    pub summary: String,
    /// The violations, most severe first.
    pub anomalies: Vec<Anomaly>,
    /// The number of violations of each anomaly, if they are not all listed.
    pub counts: Option<BTreeMap<String, usize>>,
    /// Why an invalid finding could not judge everything.
    pub incomplete: Option<String>,
    /// The search that its violations have made impossible, so that accepting those cannot make it valid.
    pub skipped_search: Option<&'static str>,
    /// The chances of each rule to fail, by the name of its first anomaly.
    pub chances: BTreeMap<String, Chances>,
    /// The anomalies that cannot hide a violation of a rule, by the same name.
    pub independent: BTreeMap<String, Vec<String>>,
    /// How its rules have fared; `None` until the judge has noted that.
    pub rule_results: Option<Vec<RuleResult>>,
    /// A legal order of the operations of each object, if one was asked for.
    pub linearization: Option<Value>,
    /// Phrases for the report.
    pub remarks: BTreeMap<Remark, Vec<String>>,
    /// A table for the report. Its first row has the headings.
    pub table: Vec<Vec<Value>>,
    /// How each pair of a file of requests has fared.
    pub pairs: Vec<PairResult>,
    /// The number of operations that the check has forgotten too early. If there are any, the history must be checked
    /// again from its beginning.
    pub forgotten: usize,
    /// What it says about the run itself.
    pub run: Box<RunFacts>,
    /// Measurements by name; the name includes the unit, e.g. `latency_ms_p99`.
    pub measurements: BTreeMap<String, Value>,
}

/// The races of two requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PairResult {
    /// As the `known_as` of its anomalies.
    pub name: String,
    /// Whether it has raced enough, and no key was wrong.
    pub has_held: bool,
    /// Its races and their result, in words.
    pub summary: String,
}

impl Finding {
    /// A finding without anomalies.
    pub fn new(checker: impl Into<String>, verdict: Verdict, summary: impl Into<String>) -> Self {
        Finding { checker: checker.into(), verdict, summary: summary.into(), ..Finding::default() }
    }

    /// Adds a measurement.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.measurements.insert(name.to_owned(), value.into());
        self
    }

    /// Sets the remarks of one kind.
    #[must_use]
    pub fn with_remarks(mut self, kind: Remark, phrases: impl IntoIterator<Item: Into<String>>) -> Self {
        self.remarks.insert(kind, phrases.into_iter().map(Into::into).collect());
        self
    }

    /// Sets [`Finding::counts`].
    #[must_use]
    pub fn with_counts(self, counts: impl IntoIterator<Item = (impl Into<String>, usize)>) -> Self {
        let counts = counts.into_iter().map(|(anomaly, count)| (anomaly.into(), count));
        Finding { counts: Some(counts.collect()), ..self }
    }
}

/// What a list of phrases in a finding is about. None of them changes the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remark {
    /// What is worth knowing, but no violation.
    Note,
    /// Why a valid run has tested little.
    Caveat,
    /// What the run has left out on purpose, with the reason in parentheses.
    LeftOut,
    /// A failure of a suite that does not count.
    NotCounted,
    /// How work has stopped, such as "nothing was delivered in the last 70 s". It may explain the violations, so
    /// reports print it before them.
    Standstill,
    /// How much of a suite's faults was tried, and how long the rest would take.
    Progress,
    /// How much of an API was tested. Reports begin with it.
    Coverage,
    /// A stage that the run has completed.
    Stage,
    /// A group of faults that it did not try.
    UntriedGroup,
    /// A stage or a failover that it has lacked, with the reason.
    UntriedLongFault,
    /// The sentence of a rule for which the workload exists.
    MainRule,
    /// The sentence of a rule that may have been broken. Other runs of a campaign cannot make up for that.
    ExcusedRule,
    /// An assertion that needs a result in some run, and had it in this one.
    Covered,
    /// Such an assertion that lacked its result.
    Uncovered,
    /// An anomaly about time that was seen while time ran faster.
    Suspected,
}

/// What findings say about a run itself. Each field belongs to one checker, and is empty in the findings of the others.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunFacts {
    /// The injections of each kind of fault.
    pub faults: Option<BTreeMap<String, FaultCounts>>,
    /// The versions that each node ran, with their start in nanoseconds, if any has changed.
    pub versions: BTreeMap<String, Vec<(String, u64)>>,
    /// The most frequent errors of each function, the highest count first.
    pub errors: Option<BTreeMap<String, Vec<ErrorCount>>>,
    /// The share of operations that succeeded, if the plan promises one.
    pub ok_fraction: Option<f64>,
    /// The number of answers that may have another meaning in histories of other tools.
    pub ambiguous_answers: Option<usize>,
    /// The initial values that may explain a violation, each with its key, unless it applies to all.
    pub suspected_initial: Option<Vec<(Option<Key>, Value)>>,
    /// The number of successful reads, where nil is ambiguous. It is not stored.
    pub reads: usize,
    /// The number of those that returned nil. It is not stored.
    pub nil_reads: usize,
    /// The indices of the exits that a restart policy excuses.
    pub excused_exits: Vec<u64>,
    /// How often the program of a client has exited.
    pub client_exits: Option<usize>,
    /// The number of nodes that clients have addressed, and that have never served them.
    pub never_served: Option<usize>,
    /// Whether a member was stuck for the first time.
    pub is_stuck: bool,
    /// Whether a node or the system has not recovered from faults that it claims to survive, and that is no violation.
    pub is_unrecovered: bool,
    /// Whether a command of the user has failed while the disk of the machine was full.
    pub lacked_space: bool,
    /// The anomaly at which the load ended.
    pub stopped_at: Option<String>,
    /// The obligations for which evidence is missing.
    pub unmet: Option<Vec<Obligation>>,
    /// The question about a suite that only the user can answer.
    pub undecided: Option<String>,
    /// The command that drove a session.
    pub session_command: Option<String>,
    /// The test that drove it.
    pub session_test: Option<TestEvent>,
    /// How the command of `--load` has ended.
    pub load_status: Option<String>,
    /// When that command ran.
    pub load_times: Option<CommandTimes>,
    /// A digest of the operations that a user's model has checked.
    pub operations_digest: Option<String>,
    /// The finding of that model, which is kept while the history has other operations.
    pub saved: Option<Finding>,
}

/// How often a kind of fault was injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultCounts {
    /// All attempts.
    #[serde(default)]
    pub tried: u64,
    /// Those that were carried out.
    pub injected: u64,
    /// Those that were verified to have taken effect.
    pub proved: u64,
    /// Whether none took effect because it does not apply to the system, or met nothing. A [`Remark::LeftOut`] says so.
    #[serde(default, rename = "left_out", skip_serializing_if = "std::ops::Not::not")]
    pub is_left_out: bool,
}

/// How often operations have ended with an error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorCount {
    /// Its text.
    pub error: String,
    /// The number of operations.
    pub count: u64,
}

/// When the command of `--load` ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandTimes {
    /// Its start.
    pub began_ns: u64,
    /// Its exit.
    pub ended_ns: u64,
    /// When it reported failures.
    pub failures_ns: Vec<u64>,
}
