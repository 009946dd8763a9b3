//! Selects the events of a history that `ordeal show` prints.

mod names;
mod periods;

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::ops::RangeInclusive;

use ordeal_core::{Event, EventKind, Process};
use ordeal_judge::request;
use ordeal_report::{Request, is_about, keys_of};
use serde_json::Value;

pub(crate) use self::names::{RunNames, UnknownName};
pub(crate) use self::periods::Periods;

/// Events shown before and after the one of `--around`.
const AROUND: usize = 10;
/// The most keys among which one is suggested for a mistyped one.
const OTHER_KEYS_MAX: usize = 10_000;

/// Filters on events. Faults pass those by key, node and client.
#[derive(Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct Excerpt {
    /// Show only the history's events about this key
    #[arg(long, allow_negative_numbers = true)]
    pub(crate) key: Option<String>,
    /// Show only the history's operations on this node
    #[arg(long)]
    node: Option<String>,
    /// Show only the history's operations of this client, or only faults with `nemesis`
    #[arg(long, value_name = "CLIENT")]
    process: Option<String>,
    /// Show only the history's events of this type: invoke, ok, fail or info
    #[arg(long = "type", value_name = "TYPE", value_parser = kind)]
    kind: Option<EventKind>,
    /// Show the history from this second on
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    since: Option<u64>,
    /// Show the history up to this second
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    until: Option<u64>,
    /// Show the event with this index, and the ten before and after it
    #[arg(long, value_name = "INDEX")]
    around: Option<u64>,
}

impl Excerpt {
    /// Whether any filter is set.
    pub(crate) fn is_asked(&self) -> bool {
        *self != Excerpt::default()
    }

    /// Whether `--key` is the only one.
    pub(crate) fn is_only_key(&self) -> bool {
        self.key.is_some() && *self == Excerpt { key: self.key.clone(), ..Excerpt::default() }
    }

    /// Whether operations are sought, and not only events of the harness.
    pub(crate) fn is_for_operations(&self) -> bool {
        let client = self.process.as_ref().is_some_and(|process| process.parse::<u64>().is_ok());
        self.key.is_some() || self.node.is_some() || client
    }

    /// Whether it chooses by more than time and node, so that only the history can tell at which times.
    pub(crate) fn is_sparse(&self) -> bool {
        self.key.is_some() || self.process.is_some() || self.kind.is_some() || self.around.is_some()
    }

    pub(crate) fn has_time(&self, time_ns: u64) -> bool {
        self.since.is_none_or(|since| since <= time_ns) && self.until.is_none_or(|until| time_ns <= until)
    }

    /// Applies the filters that need only the event.
    fn has(&self, event: &Event) -> bool {
        let process = match (&event.process, self.process.as_deref()) {
            (_, None) => true,
            (Process::Client(n), Some(asked)) => n.to_string() == asked,
            (Process::Named(name), Some(asked)) => name == asked || asked.parse::<u64>().is_ok(),
        };
        process && self.kind.is_none_or(|kind| kind == event.kind) && self.has_time(event.time)
    }
}

/// An operation whose completion has not come yet.
#[derive(Clone)]
struct Pending {
    invoke: Event,
    has_key: bool,
}

/// What an excerpt says about an event.
pub(crate) struct Choice {
    pub(crate) is_chosen: bool,
    /// Whether it is about the key of `--key`.
    pub(crate) has_key: bool,
    pub(crate) request: Option<Request>,
}

/// Applies an excerpt to a stream of events.
#[derive(Clone)]
pub(crate) struct Chosen<'a> {
    excerpt: &'a Excerpt,
    run: &'a RunNames,
    /// The ids of the nodes of `--node`.
    pub(crate) nodes: Option<Vec<String>>,
    /// The events that the violations of `--key` cite.
    cited: BTreeSet<u64>,
    /// Other keys, as long as that of `--key` has not occurred.
    other_keys: Option<BTreeSet<String>>,
    /// By client.
    pending: HashMap<u64, Pending>,
    /// The indices to which `--around` has come.
    range: RangeInclusive<u64>,
    /// Whether an operation passed the filters.
    found: bool,
}

impl<'a> Chosen<'a> {
    /// Fails if the run has no such node.
    pub(crate) fn new(excerpt: &'a Excerpt, run: &'a RunNames) -> Result<Self, UnknownName> {
        let cited = excerpt.key.as_ref().and_then(|key| run.cited(key));
        let nodes = excerpt.node.as_ref().map(|name| run.nodes(name)).transpose();
        Ok(Chosen {
            excerpt,
            run,
            nodes: nodes.map_err(|UnknownName(why)| UnknownName(format!("--node: {why}")))?,
            other_keys: (excerpt.key.is_some() && cited.is_none()).then(BTreeSet::new),
            cited: cited.unwrap_or_default(),
            pending: HashMap::new(),
            range: 0..=u64::MAX,
            found: false,
        })
    }

    /// Finds the neighbours of the event of `--around`, if that is given. `read` passes on the whole history.
    pub(crate) fn find_neighbours(&mut self, read: impl FnOnce(&mut dyn FnMut(&Event))) {
        let Some(asked) = self.excerpt.around else { return };
        let mut trial = self.clone();
        let mut before = VecDeque::new();
        let mut after = Vec::new();
        read(&mut |event| {
            if after.len() > AROUND || !trial.take(event).is_chosen {
                return;
            }
            if event.index == asked || !after.is_empty() {
                after.push(event.index);
            } else {
                before.push_back(event.index);
                if before.len() > AROUND {
                    before.pop_front();
                }
            }
        });
        self.range = match after.last() {
            Some(last) => before.front().copied().unwrap_or(asked)..=*last,
            None => asked..=asked,
        };
    }

    /// Takes the next event.
    pub(crate) fn take(&mut self, event: &Event) -> Choice {
        let (request, has_key) = self.follow(event);
        let is_clients = event.process.client().is_some();
        let lacks_key = is_clients && self.excerpt.key.is_some() && !has_key;
        let passes = self.excerpt.has(event)
            && self.range.contains(&event.index)
            && !lacks_key
            && event.node.as_deref().is_none_or(|node| self.has_node(node));
        let is_chosen = passes || self.excerpt.around == Some(event.index);
        self.found |= is_chosen && is_clients;
        Choice { is_chosen, has_key, request }
    }

    pub(crate) fn has_node(&self, node: &str) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.iter().any(|id| id == node))
    }

    /// Pairs completions with invocations. Returns the event's request, and whether it is about the key of `--key`.
    fn follow(&mut self, event: &Event) -> (Option<Request>, bool) {
        let Some(client) = event.process.client() else { return (None, false) };
        let is_invocation = event.kind == EventKind::Invoke;
        let pending = self.pending.remove(&client).filter(|_| !is_invocation);
        let invoke = if is_invocation { Some(event) } else { pending.as_ref().map(|it| &it.invoke) };
        let output = (event.kind == EventKind::Ok).then_some(&event.value);
        let request = self.run.plan.as_ref().and_then(|plan| request(&plan.workload, invoke?, output));
        let has_key = self.excerpt.key.as_ref().is_some_and(|key| {
            pending.is_some_and(|it| it.has_key)
                || (!is_invocation && self.cited.contains(&event.index))
                || is_about(event, key)
                || request.as_ref().is_some_and(|it| it.mentions(event, key))
        });
        if is_invocation {
            let has_key = has_key || self.cited.contains(&event.index);
            self.pending.insert(client, Pending { invoke: event.clone(), has_key });
        }
        match &mut self.other_keys {
            Some(_) if has_key => self.other_keys = None,
            Some(keys) if keys.len() < OTHER_KEYS_MAX => keys.extend(keys_of(event)),
            _ => {}
        }
        (request, has_key)
    }

    /// Whether the key of `--key` has not occurred so far.
    pub(crate) fn lacks_key(&self) -> bool {
        self.other_keys.is_some()
    }

    /// Fails in that case.
    pub(crate) fn expect_key(&self) -> Result<(), UnknownName> {
        let missing = self.excerpt.key.as_ref().zip(self.other_keys.as_ref());
        missing.map_or(Ok(()), |(key, others)| Err(self.run.unknown_key(key, others)))
    }

    /// Whether operations were sought and none was found.
    pub(crate) fn lacks_operations(&self) -> bool {
        self.excerpt.is_for_operations() && !self.found
    }
}

fn kind(text: &str) -> Result<EventKind, String> {
    serde_json::from_value(Value::from(text)).map_err(|_| "expected invoke, ok, fail or info".to_owned())
}

/// Reads seconds as histories show them, into nanoseconds.
fn seconds(text: &str) -> Result<u64, String> {
    let number = text.strip_suffix('s').unwrap_or(text).parse::<f64>().ok();
    let number = number.filter(|seconds| (0.0..1e9).contains(seconds));
    number.map(|s| (s * 1e9).round() as u64).ok_or_else(|| "expected seconds like 12.345".to_owned())
}

#[cfg(test)]
mod tests {
    use ordeal_core::History;

    use super::*;

    #[test]
    fn events_are_filtered_by_their_fields() {
        let line = |index: u64| {
            let time = index * 1_000_000;
            match index % 4 {
                0 => format!(
                    r#"{{"index":{index},"time":{time},"process":"nemesis","type":"info","f":"kill"}}"#
                ),
                n => format!(
                    r#"{{"index":{index},"time":{time},"process":{n},"type":"ok","f":"read","key":"k{n}","node":"n{n}"}}"#
                ),
            }
        };
        let history = History::parse(&(0..100).map(|index| line(index) + "\n").collect::<String>()).unwrap();
        let run = RunNames::default();
        let shown = |excerpt: Excerpt| {
            let mut chosen = Chosen::new(&excerpt, &run).unwrap();
            chosen.find_neighbours(|take| history.events.iter().for_each(take));
            let shown = history.events.iter().filter(|event| chosen.take(event).is_chosen);
            shown.map(|event| event.index).collect::<Vec<_>>()
        };
        let those =
            |wanted: &[u64]| (0..100).filter(|index| wanted.contains(&(index % 4))).collect::<Vec<_>>();
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(shown(Excerpt::default()), those(&[0, 1, 2, 3]));
        assert_eq!(shown(Excerpt { key: some("k2"), ..Excerpt::default() }), those(&[0, 2]));
        assert_eq!(shown(Excerpt { node: some("n3"), ..Excerpt::default() }), those(&[0, 3]));
        assert_eq!(shown(Excerpt { process: some("1"), ..Excerpt::default() }), those(&[0, 1]));
        assert_eq!(shown(Excerpt { process: some("nemesis"), ..Excerpt::default() }), those(&[0]));
        assert_eq!(shown(Excerpt { kind: kind("ok").ok(), ..Excerpt::default() }), those(&[1, 2, 3]));
        let time =
            Excerpt { since: seconds("0.05").ok(), until: seconds("0.052s").ok(), ..Excerpt::default() };
        assert_eq!(shown(time), [50, 51, 52]);
        assert_eq!(shown(Excerpt { around: Some(40), ..Excerpt::default() }), (30..=50).collect::<Vec<_>>());
        let both = shown(Excerpt { around: Some(41), process: some("nemesis"), ..Excerpt::default() });
        assert_eq!(both, [4, 8, 12, 16, 20, 24, 28, 32, 36, 40, 41, 44, 48, 52, 56, 60, 64, 68, 72, 76, 80]);
        let lacks = |excerpt: Excerpt| {
            let mut chosen = Chosen::new(&excerpt, &run).unwrap();
            history.events.iter().for_each(|event| _ = chosen.take(event));
            chosen.lacks_operations()
        };
        assert!(lacks(Excerpt { key: some("k9"), ..Excerpt::default() }));
        assert!(!lacks(Excerpt { key: some("k2"), ..Excerpt::default() }));
        assert!(!lacks(Excerpt { process: some("nemesis"), ..Excerpt::default() }));
        assert!(seconds("-1").is_err() && seconds("nan").is_err() && kind("OK").is_err());
    }
}
