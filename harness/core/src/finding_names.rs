//! The names of the findings about a run itself, and those that all use cases share. They stand in `verdict.json`.

/// How many operations succeeded, and how fast.
pub const STATS: &str = "stats";
/// When the system served no clients.
pub const OUTAGE: &str = "outage";
/// How much the run has tested.
pub const COVERAGE: &str = "coverage";
/// Whether the faults took effect.
pub const FAULTS: &str = "faults";
/// The nodes that exited by themselves.
pub const CRASHES: &str = "crashes";
/// Whether the nodes came back.
pub const RECOVERY: &str = "recovery";
/// Panics and fatal lines in the logs.
pub const LOGS: &str = "logs";
/// Whether the healed system caught up, and accepts writes.
pub const END_STATE: &str = "end-state";
/// Whether the run did all that its plan asks for.
pub const OBLIGATIONS: &str = "obligations";

/// All of these.
pub const ALL: [&str; 9] = [STATS, OUTAGE, COVERAGE, FAULTS, CRASHES, RECOVERY, LOGS, END_STATE, OBLIGATIONS];

/// Whether a use case serves within `serve-ms`.
pub const SERVING: &str = "serving";
/// How a use case treats forbidden requests and edge cases.
pub const PROBES: &str = "probes";
/// Whether its responses have the form of the contract.
pub const RESPONSES: &str = "responses";
/// Whether it refuses only for a reason of the contract.
pub const REFUSALS: &str = "refusals";
/// Whether it answers 404 only for what is missing.
pub const ABSENCES: &str = "absences";

/// Those about the forms and limits of HTTP, which every use case has.
pub const OF_FORMS: [&str; 4] = [PROBES, RESPONSES, REFUSALS, ABSENCES];
