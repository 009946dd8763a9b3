//! Selects the events of a history that `ordeal show` prints.

mod names;

use std::collections::{BTreeSet, HashMap, VecDeque};

use ordeal_core::internal::NodeNames;
use ordeal_core::{Event, EventKind, Process};
use ordeal_judge::internal::request;
use ordeal_report::internal::{Request, history_line, is_about, keys_of};
use serde_json::Value;

pub(crate) use self::names::{RunNames, UnknownName};

/// Events shown before and after the one of `--around`.
const AROUND: usize = 10;
/// The most keys among which one is suggested for a mistyped one.
const OTHER_KEYS_MAX: usize = 10_000;

/// Filters on events. Faults pass those by key, node and client.
#[derive(Debug, Default, PartialEq, Eq, clap::Args)]
pub(crate) struct Excerpt {
    /// Show only the history's events about this key
    #[arg(long, allow_negative_numbers = true)]
    key: Option<String>,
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

    /// Whether operations are sought, and not only events of the harness.
    fn is_for_operations(&self) -> bool {
        let client = self.process.as_ref().is_some_and(|process| process.parse::<u64>().is_ok());
        self.key.is_some() || self.node.is_some() || client
    }

    /// Applies the filters that need only the event.
    fn has(&self, event: &Event) -> bool {
        let process = match (&event.process, self.process.as_deref()) {
            (_, None) => true,
            (Process::Client(n), Some(asked)) => n.to_string() == asked,
            (Process::Named(name), Some(asked)) => name == asked || asked.parse::<u64>().is_ok(),
        };
        process
            && self.kind.is_none_or(|kind| kind == event.kind)
            && self.since.is_none_or(|since| since <= event.time)
            && self.until.is_none_or(|until| event.time <= until)
    }
}

/// An operation whose completion has not come yet.
struct Pending {
    invoke: Event,
    has_key: bool,
}

/// Applies an excerpt to a stream of events.
pub(crate) struct Chosen<'a> {
    excerpt: &'a Excerpt,
    run: &'a RunNames,
    node_names: NodeNames,
    /// The ids of the nodes of `--node`.
    pub(crate) nodes: Option<Vec<String>>,
    /// The events that the violations of `--key` cite.
    cited: BTreeSet<u64>,
    /// Other keys, as long as that of `--key` has not occurred.
    other_keys: Option<BTreeSet<String>>,
    /// By client.
    pending: HashMap<u64, Pending>,
    /// The latest events, kept until the one of `--around` comes.
    before: VecDeque<String>,
    /// How many more events to show, that one included.
    after: usize,
    /// Whether an operation passed the filters.
    found: bool,
}

impl<'a> Chosen<'a> {
    /// Fails if the run has no such node.
    pub(crate) fn new(excerpt: &'a Excerpt, run: &'a RunNames) -> Result<Self, UnknownName> {
        let cited = excerpt.key.as_ref().and_then(|key| run.cited(key));
        Ok(Chosen {
            excerpt,
            run,
            node_names: NodeNames::of(&run.topology),
            nodes: excerpt.node.as_ref().map(|name| run.nodes(name)).transpose()?,
            other_keys: (excerpt.key.is_some() && cited.is_none()).then(BTreeSet::new),
            cited: cited.unwrap_or_default(),
            pending: HashMap::new(),
            before: VecDeque::new(),
            after: 0,
            found: false,
        })
    }

    /// Takes the next event, and appends what is to be shown.
    pub(crate) fn add(&mut self, event: &Event, text: &mut String) {
        let (request, has_key) = self.follow(event);
        let is_clients = event.process.client().is_some();
        let key = self.excerpt.key.as_deref().filter(|_| is_clients);
        let nodes = self.nodes.as_ref().zip(event.node.as_deref());
        let passes = self.excerpt.has(event)
            && (key.is_none() || has_key)
            && nodes.is_none_or(|(nodes, node)| nodes.iter().any(|id| id == node));
        let is_asked = self.excerpt.around == Some(event.index);
        if !is_asked && !passes {
            return;
        }
        self.found |= is_clients;
        let line = history_line(event, &self.node_names, request.as_ref(), key.filter(|_| has_key));
        if is_asked {
            text.extend(self.before.drain(..));
            self.after = AROUND + 1;
        }
        if self.excerpt.around.is_none() || self.after > 0 {
            text.push_str(&line);
            self.after = self.after.saturating_sub(1);
        } else {
            self.before.push_back(line);
            if self.before.len() > AROUND {
                self.before.pop_front();
            }
        }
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
            let mut text = String::new();
            history.events.iter().for_each(|event| chosen.add(event, &mut text));
            let index = |line: &str| line[1..].split(' ').next()?.parse::<u64>().ok();
            text.lines().map(|line| index(line).unwrap()).collect::<Vec<_>>()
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
            history.events.iter().for_each(|event| chosen.add(event, &mut String::new()));
            chosen.lacks_operations()
        };
        assert!(lacks(Excerpt { key: some("k9"), ..Excerpt::default() }));
        assert!(!lacks(Excerpt { key: some("k2"), ..Excerpt::default() }));
        assert!(!lacks(Excerpt { process: some("nemesis"), ..Excerpt::default() }));
        assert!(seconds("-1").is_err() && seconds("nan").is_err() && kind("OK").is_err());
    }
}
