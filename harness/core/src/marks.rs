//! What schedules and searches add to a step. Marks work alike for every fault, and no built-in fault sees them.
//!
//! Files store each mark among the step's arguments, under the name of its field. To add one, add a row to the table.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::scenario::ScenarioMark;
use super::suite::Placement;
use crate::Condition;

const AFTER: &str = r#""writes" or "ready""#;
const UNTIL: &str = r#""writes" or "new-primary""#;
const NODES: &str = r#"a list like ["n1", "n2"]"#;
const FLAG: &str = "true or false";

/// Why a mark is refused.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages show what the fields are")]
pub enum MarkError {
    /// It has another type or value than expected.
    #[error("`{name}` must be {expected}, not {found}")]
    Unexpected { name: &'static str, expected: &'static str, found: Value },
    /// Something inside its list or object is wrong.
    #[error("`{name}`: {why}; expected {expected}")]
    Malformed { name: &'static str, expected: &'static str, why: serde_json::Error },
    /// It waits for a primary, which the target cannot name.
    #[error(r#"the target cannot say which node is primary; write "until": "writes""#)]
    NoPrimary,
}

/// Defines [`Marks`] from rows `field: type = what is expected;`. The default of a type means that the mark is not set.
macro_rules! marks {
    ($($(#[doc = $about:literal])+ $field:ident: $type:ty = $expected:expr;)*) => {
        /// The marks of one step.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct Marks {
            $($(#[doc = $about])+ pub $field: $type,)*
        }

        impl Marks {
            /// Takes the marks out of arguments, which users may have edited.
            pub(crate) fn take_from(args: &mut Value) -> Result<Marks, MarkError> {
                let marks = Marks { $($field: read(args, stringify!($field), $expected)?,)* };
                if let Some(fields) = args.as_object_mut() {
                    $(fields.remove(stringify!($field));)*
                }
                Ok(marks)
            }

            /// The marks among the arguments that a history has recorded. One that cannot be read counts as not set.
            pub fn of(args: &Value) -> Marks {
                Marks { $($field: read(args, stringify!($field), $expected).unwrap_or_default(),)* }
            }

            /// Writes those that are set among these arguments.
            pub(crate) fn add_to(&self, args: &mut Value) {
                $(if self.$field != <$type>::default() && (args.is_object() || args.is_null()) {
                    args[stringify!($field)] = json!(self.$field);
                })*
            }
        }
    };
}

marks! {
    /// What the step waits for, once the faults before it are healed.
    after: Option<Condition> = AFTER;
    /// What must have happened before it is healed.
    until: Option<Condition> = UNTIL;
    /// The stage of the run to which it belongs.
    stage: Option<String> = "the name of a stage";
    /// Whether its stage needs it to outlast timeouts and retries, so that a shorter step is no substitute.
    long: Option<bool> = FLAG;
    /// How it relates to the other steps of its scenario.
    scenario: Option<ScenarioMark> = r#"an object like {"number": 1, "step": 2}"#;
    /// Its try in a run of `--again`, and its position in that try, both from 1.
    of_try: Option<[u32; 2]> = "two numbers";
    /// When it is injected in a repetition of a test suite.
    placement: Option<Placement> = r#"an object like {"when": "before-suite"}"#;
    /// `primary` stands for only one of the primaries: the one at this position, modulo their number.
    pick: Option<usize> = "a number";
    /// `primary` stands only for the primaries among these nodes, and only they take the place of others.
    among: Option<Vec<usize>> = NODES;
    /// Whether another node takes the place of its node if that is a primary.
    follower: Option<bool> = FLAG;
    /// The step takes the standby at this position, counted from 0, for at least as long as a failover has taken.
    standby: Option<usize> = "a number";
    /// The step takes the one of these nodes that says it leads. If none does, a partition or a pause takes them in
    /// turn, until the others cannot write without one.
    leader_among: Vec<usize> = NODES;
    /// Whether its node gets a burst of clients, and stays cut off while the next steps begin.
    deposes: Option<bool> = FLAG;
    /// Whether the step is for the other replicas of the node that the last step with `deposes` has cut off.
    after_deposing: Option<bool> = FLAG;
    /// Whether the step takes the node of the failover that begins with it. When that ends, the node gets a burst of
    /// clients, and the step lasts for its own time.
    outlasts_failover: Option<bool> = FLAG;
    /// The nodes that `primary` stood for when a fault on links was aimed. Plans never have it.
    primaries: Option<Vec<usize>> = NODES;
    /// The limits of a fault on a minority; the first has the nodes from which it is drawn.
    minority: Vec<MinorityLimit> = r#"a list like [{"nodes": ["n1", "n2", "n3"], "most": 1}]"#;
    /// Whether the fault may adapt its arguments to the calls that the nodes make on their disks.
    adaptive: Option<bool> = FLAG;
    /// Whether an adaptive fault may report that it does not apply to a system without files.
    optional: Option<bool> = FLAG;
    /// Whether Ordeal has added the step to the faults of the plan. It is not tried again, and need not take effect.
    extra: Option<bool> = FLAG;
    /// The nodes that get a burst of clients when the step begins, if the plan has bursts.
    crowded: Vec<usize> = NODES;
    /// Whether the load prefers the same few keys while the step of a stage lasts.
    few_keys: Option<bool> = FLAG;
    /// The restart of a server that the step waits for.
    first_use: Option<FirstUse> = r#"an object like {"node": "n1", "to": ["n3"], "lag_ms": 20}"#;
}

/// The moment at which a restarted server has begun to use its store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FirstUse {
    /// The server.
    pub node: usize,
    /// The nodes of the store.
    pub to: Vec<usize>,
    /// How long after the first data between them.
    pub lag_ms: u64,
}

/// How many nodes of a group may be away at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MinorityLimit {
    /// The group.
    pub nodes: Vec<usize>,
    /// The limit.
    pub most: usize,
}

impl Marks {
    /// Whether the step waits for the system, before it begins or ends.
    pub fn has_conditions(&self) -> bool {
        self.after.is_some() || self.until.is_some()
    }

    /// Whether the run puts the nodes that it has chosen into `among`, to take the place of those that the step lists.
    pub fn is_aimed_by_run(&self) -> bool {
        let follows_failover = self.after_deposing.or(self.outlasts_failover) == Some(true);
        self.standby.is_some() || !self.leader_among.is_empty() || follows_failover
    }

    /// Checks that the conditions can be waited for.
    ///
    /// # Errors
    /// The one that cannot.
    pub fn check_conditions(&self, has_primary: bool) -> Result<(), MarkError> {
        let unexpected = |name, expected, found| Err(MarkError::Unexpected { name, expected, found });
        // Only in a scenario can a step wait for what other steps have done.
        let is_alone = self.scenario.is_none();
        match (self.after, self.until) {
            (Some(Condition::NewPrimary), _) if is_alone => unexpected("after", AFTER, json!(self.after)),
            (_, Some(Condition::Ready)) if is_alone => unexpected("until", UNTIL, json!(self.until)),
            (Some(Condition::NewPrimary), _) | (_, Some(Condition::NewPrimary)) if !has_primary => {
                Err(MarkError::NoPrimary)
            }
            _ => Ok(()),
        }
    }
}

fn read<'a, T: Deserialize<'a> + Default>(
    args: &'a Value,
    name: &'static str,
    expected: &'static str,
) -> Result<T, MarkError> {
    let Some(found) = args.get(name) else { return Ok(T::default()) };
    T::deserialize(found).map_err(|why| match found {
        Value::Array(_) | Value::Object(_) => MarkError::Malformed { name, expected, why },
        _ => MarkError::Unexpected { name, expected, found: found.clone() },
    })
}
