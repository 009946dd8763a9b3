//! Classes of file calls, and the watch for the first call of a class that no fault has struck yet.
//!
//! The same call on the same file comes from many places in a program. The last call that has created, renamed,
//! truncated or deleted a file tells these places apart nearly as well as the caller's stack would.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};

use ordeal_core::Rng;
use ordeal_os::mutex::lock;
use serde::{Deserialize, Serialize};

use super::pattern::Call;

/// A kind of call, and the pattern of its path.
type Shape = (Call, String);

/// The calls that one fault stands for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallClass {
    /// The last call before it that is neither a write nor a sync; `None` if its phase had none yet.
    pub after: Option<Shape>,
    /// Its kind.
    pub call: Call,
    /// Its path, with `*` for counters and random parts.
    pub pattern: String,
    /// Its number among the same calls since then, from 1.
    pub nth: u64,
}

impl CallClass {
    /// The field in which the history has the class that a fault has struck, among what the fault has installed.
    pub const FIELD: &str = "class";
}

/// Gives the calls of one phase their classes.
#[derive(Clone, Debug, Default)]
pub struct Classifier {
    after: Option<Shape>,
    counts: BTreeMap<Shape, u64>,
}

impl Classifier {
    /// The class of the next call.
    pub fn classify(&mut self, call: Call, pattern: &str) -> CallClass {
        let shape = (call, pattern.to_owned());
        let nth = self.counts.entry(shape.clone()).or_default();
        *nth += 1;
        let class = CallClass { after: self.after.clone(), call, pattern: pattern.to_owned(), nth: *nth };
        if !call.is_frequent() {
            *self = Classifier { after: Some(shape), counts: BTreeMap::new() };
        }
        class
    }
}

/// Says in which phases a class counts as the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClassScope {
    /// Phases with different texts share no class.
    pub situation: String,
    /// Phases with different texts only share the classes that come after some call.
    pub beginning: String,
}

impl ClassScope {
    /// The number by which a plan names the class. It is the same in every process.
    pub fn id(&self, class: &CallClass) -> u32 {
        let CallClass { after, call, pattern, nth } = class;
        let after =
            after.as_ref().map_or_else(|| self.beginning.clone(), |(call, path)| format!("{call} {path}"));
        let name = format!("{}\n{after}\n{call} {pattern}\n{nth}", self.situation);
        (Rng::fork(0, &name).next_u64() >> 32) as u32
    }
}

/// The classes that a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewClass {
    /// The scope of its phase.
    pub scope: ClassScope,
    /// Which classes of that phase they are.
    #[serde(flatten)]
    pub filter: ClassFilter,
}

/// Selects classes, in any phase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClassFilter {
    /// The kinds of call that it passes over.
    pub except: Vec<Call>,
    /// The patterns of the files that it passes over.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub spared: BTreeSet<String>,
    /// The highest [`CallClass::nth`]. Only powers of two count.
    pub depth: u64,
    /// The classes that earlier runs have tried.
    pub tried: BTreeSet<u32>,
}

impl ClassFilter {
    /// Whether it selects this class of a phase with this scope.
    pub fn includes(&self, scope: &ClassScope, class: &CallClass) -> bool {
        class.nth <= self.depth
            && class.nth.is_power_of_two()
            && !self.except.contains(&class.call)
            && !self.spared.contains(&class.pattern)
            && !self.tried.contains(&scope.id(class))
    }
}

/// The call that a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WantedClass {
    /// The first of a class that its run has not struck yet.
    New(NewClass),
    /// The first of this class. Unlike a number, that finds a call again however many others come before it.
    This(CallClass),
}

/// The classes that the faults of one run have struck.
#[derive(Clone, Debug, Default)]
pub(crate) struct StruckClasses(Arc<Mutex<BTreeSet<u32>>>);

impl StruckClasses {
    pub(crate) fn watch(&self, wanted: &WantedClass) -> ClassWatch {
        ClassWatch {
            wanted: wanted.clone(),
            struck: self.clone(),
            classifier: Classifier::default(),
            strike: Arc::default(),
        }
    }
}

/// Watches the calls of one node. Its copies share what they find, and only one of them finds anything.
#[derive(Clone, Debug)]
pub(crate) struct ClassWatch {
    wanted: WantedClass,
    struck: StruckClasses,
    classifier: Classifier,
    strike: Arc<OnceLock<CallClass>>,
}

impl ClassWatch {
    /// Takes the next call, and returns whether it is to be struck. A new class then counts as struck.
    pub(super) fn strikes(&mut self, call: Call, pattern: &str) -> bool {
        let class = self.classifier.classify(call, pattern);
        let is_wanted = || match &self.wanted {
            WantedClass::New(NewClass { scope, filter }) => {
                filter.includes(scope, &class) && lock(&self.struck.0).insert(scope.id(&class))
            }
            WantedClass::This(this) => *this == class,
        };
        self.strike.get().is_none() && is_wanted() && self.strike.set(class).is_ok()
    }

    /// The class of the call that it has struck, if that has come.
    pub(crate) fn strike(&self) -> Option<&CallClass> {
        self.strike.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALLS: [(Call, &str); 8] = [
        (Call::Write, "log"),
        (Call::Fsync, "log"),
        (Call::Write, "log"),
        (Call::Write, "log"),
        (Call::Create, "tmp"),
        (Call::Write, "log"),
        (Call::Rename, "tmp"),
        (Call::Create, "tmp"),
    ];

    fn wanted(beginning: &str, depth: u64) -> NewClass {
        let scope = ClassScope { situation: String::new(), beginning: beginning.to_owned() };
        let (spared, tried) = Default::default();
        NewClass { scope, filter: ClassFilter { except: vec![Call::Fsync], spared, depth, tried } }
    }

    /// The position of the call that is struck.
    fn passage(struck: &StruckClasses, wanted: &WantedClass) -> Option<usize> {
        let mut watch = struck.watch(wanted);
        CALLS.iter().position(|(call, path)| watch.strikes(*call, path))
    }

    /// Makes the calls again and again until none is struck.
    fn strikes(struck: &StruckClasses, wanted: &NewClass) -> Vec<usize> {
        std::iter::from_fn(|| passage(struck, &WantedClass::New(wanted.clone()))).collect()
    }

    #[test]
    fn each_class_is_struck_once_in_a_run() {
        let struck = StruckClasses::default();
        let mut sparing = wanted("load", 1);
        sparing.filter.spared.insert("tmp".to_owned());
        assert_eq!(strikes(&struck, &sparing), [0, 5]);
        assert_eq!(strikes(&struck, &wanted("load", 1)), [4, 6, 7]);
        assert_eq!(strikes(&struck, &wanted("load", 8)), [2]);
        assert_eq!(strikes(&struck, &wanted("start", 1)), [0, 4]);
    }

    #[test]
    fn a_plan_has_the_filter_beside_the_scope_and_nothing_else() {
        let scope = serde_json::json!({"situation": "", "beginning": "load"});
        let mut stored = serde_json::json!({"scope": scope, "except": ["fsync"], "depth": 1, "tried": []});
        assert_eq!(serde_json::from_value::<NewClass>(stored.clone()).unwrap(), wanted("load", 1));
        stored["other"] = 1.into();
        assert!(serde_json::from_value::<NewClass>(stored).is_err());
    }

    #[test]
    fn a_class_that_is_named_is_struck_each_time() {
        let after = Some((Call::Create, "tmp".to_owned()));
        let wanted =
            WantedClass::This(CallClass { after, call: Call::Write, pattern: "log".to_owned(), nth: 1 });
        let struck = StruckClasses::default();
        assert_eq!([passage(&struck, &wanted), passage(&struck, &wanted)], [Some(5); 2]);
    }

    #[test]
    fn the_classes_of_earlier_runs_are_passed_over_unless_the_situation_differs() {
        let mut wanted = wanted("load", 1);
        let mut classifier = Classifier::default();
        wanted.filter.tried =
            CALLS.map(|(call, path)| wanted.scope.id(&classifier.classify(call, path))).into();
        assert!(strikes(&StruckClasses::default(), &wanted).is_empty());
        wanted.scope.situation = "large values".to_owned();
        assert_eq!(strikes(&StruckClasses::default(), &wanted).len(), 5);
    }
}
