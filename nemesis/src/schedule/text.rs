//! Parser for the schedules that `--faults` takes.
//!
//! ```text
//! partition, kill                                         drawn from the seed over the whole load
//! all, -disk                                              every kind that a system must survive, except disk faults
//! kill(majority) every 5s for 1s from 10s until 40s       repeatedly
//! partition(primary, one-way) at 3s, 12s for 2s; clock    a partition at these times; clock faults from the seed
//! kill(n2) at 8s until end                                the node stays down
//! kill(last-acknowledged) after 100 writes                when a trigger occurs
//! pause(that-node) on 'log text' for 1s from 5s           the same, but only from 5 s on
//! ```
//!
//! Clauses are separated by `;`. A clause without a time or trigger is a list of faults and groups; with one, it is a
//! single fault. Arguments are in brackets.

use std::collections::BTreeSet;

use ordeal_core::{Topology, Trigger, Words, names};

use super::Argument;
use super::meaning::{group, is_action, named, unknown};
use super::times::{PartialTiming, TIMES, When};
use crate::fault::in_force::PARTITION;
use crate::fault::kinds::{Feature, Group, Targets};
use crate::fault::trigger_words;
use crate::network::link::which::EVERYWHERE;
use crate::network::partition;
use crate::operator::action;
use crate::process::kill;
use crate::registry::find;
use crate::registry::kind::Kind;

/// One requested fault.
#[derive(Clone, Debug)]
pub struct Clause {
    /// Its kind.
    pub kind: &'static Kind,
    /// Its arguments in brackets.
    pub words: Words,
    /// When it is injected; with a trigger, when it starts to wait for that.
    pub when: When,
    /// The event right after which it is injected.
    pub trigger: Option<Trigger>,
    /// Whether it was requested by name rather than by a group or `all`: then it is an error if it is unsupported.
    pub by_name: bool,
}

impl Clause {
    /// A fault that is requested by name, and whose time is left to the schedule.
    pub fn untimed(kind: &'static Kind, words: Words) -> Clause {
        Clause { kind, words, when: When::Drawn, trigger: None, by_name: true }
    }

    /// The fault as a person or a test expects it on request, or for a stated duration: unless the arguments say
    /// otherwise, it is in full force from its injection until it is healed. So a killed node dies at once and stays
    /// down, and a partition does not come and go. Otherwise, a schedule draws that.
    #[must_use]
    pub fn on_request(&self) -> Clause {
        let spec = self.kind;
        let words = match self.kind.name {
            kill::NAME => kill::with_defaults(&self.words),
            PARTITION if self.words.is_empty() => Words::parse(partition::STEADY),
            _ if self.words.is_empty()
                && spec.is(Feature::OnConnections)
                && spec.targets == Targets::Links =>
            {
                Words::parse(EVERYWHERE)
            }
            _ => self.words.clone(),
        };
        Clause { words, ..self.clone() }
    }

    /// The arguments that restrict the nodes of the fault.
    pub fn node_words(&self, topology: &Topology) -> BTreeSet<&str> {
        const CHOICES: [&str; 7] =
            ["one", "minority", "minority-third", "majority", "primary", "last-acknowledged", "that-node"];
        let is_node = |name: &str| {
            names::index(name).is_some() || topology.role(name).is_some() || topology.node(name).is_some()
        };
        let restricts = |word: &&str| {
            CHOICES.contains(word)
                || word.parse::<usize>().is_ok()
                || is_node(word)
                || word.split(['+', '|', '>', '-']).map(str::trim).any(is_node)
        };
        self.words.iter().filter(restricts).collect()
    }

    /// The nodes that its arguments name, also by a role, and the other [node words](Self::node_words), such as `one`.
    pub fn named_nodes(&self, topology: &Topology) -> (Vec<usize>, Vec<&str>) {
        let mut nodes = Vec::new();
        let mut others = Vec::new();
        // One side of a partition is a list of nodes too.
        let is_in_side = |word: &str, c: char| c == '+' && !word.contains('|');
        let words = self.node_words(topology).into_iter();
        for word in words.flat_map(|word| word.split(move |c| is_in_side(word, c)).map(str::trim)) {
            match (topology.role(word), topology.node(word).or_else(|| names::index(word))) {
                (Some(role), _) => nodes.extend(&role.nodes),
                (None, Some(node)) => nodes.push(node),
                (None, None) => others.push(word),
            }
        }
        (nodes, others)
    }
}

/// Reads a schedule.
///
/// # Errors
/// What is not understood, and what is expected.
pub fn parse(text: &str) -> Result<Vec<Clause>, String> {
    parse_with(text, &[])
}

/// Reads a schedule that can name the target's actions like faults.
///
/// # Errors
/// See [`parse`].
pub fn parse_with(text: &str, actions: &[String]) -> Result<Vec<Clause>, String> {
    let mut clauses: Vec<Clause> = Vec::new();
    let mut without: BTreeSet<&str> = BTreeSet::new();
    for part in split(text, &[';'])?.into_iter().filter(|part| !part.is_empty()) {
        let Some(Timed { item, when, trigger, has_duration }) = timing(part)? else {
            for item in split(part, &[','])?.into_iter().filter(|item| !item.is_empty()) {
                match item.strip_prefix('-') {
                    Some(name) if is_action(name.trim(), actions) => {
                        return Err(format!(
                            "`{item}`: actions cannot be excluded; name those that you want"
                        ));
                    }
                    Some(name) => without.extend(named(name.trim(), actions)?.iter().map(|kind| kind.name)),
                    None => clauses.extend(drawn(item, actions)?),
                }
            }
            continue;
        };
        if split(item, &[','])?.len() > 1 {
            return Err(format!(
                "`{part}`: only one fault in a clause with a time or trigger; separate clauses by `;`"
            ));
        }
        let (name, words) = fault(item, actions)?;
        let kind = find(name).ok_or_else(|| unknown(name, actions))?;
        let clause = Clause { kind, words, when, trigger, by_name: true };
        let lasts = has_duration && clause.words.are_all(|word| word != kill::AT_ONCE);
        clauses.push(if lasts { clause.on_request() } else { clause });
    }
    // `-NAME` only removes faults without a time.
    clauses.retain(|clause| clause.when != When::Drawn || !without.contains(clause.kind.name));
    // `all, kill` requests one kill. `kill(n1), kill(n2)` is refused: two at random times could overlap.
    let mut once: Vec<Clause> = Vec::new();
    for clause in clauses {
        let same = |other: &&mut Clause| {
            other.kind.name == clause.kind.name && other.when == When::Drawn && clause.when == When::Drawn
        };
        match once.iter_mut().find(same) {
            None => once.push(clause),
            Some(other) if other.words == clause.words => other.by_name |= clause.by_name,
            Some(other) if other.words.is_empty() && !other.by_name => *other = clause,
            // Several actions become one fault, and one of them is drawn for each injection.
            Some(other) if clause.kind.name == action::NAME => {
                let only_named = |words: &Words| words.are_all(|word| actions.iter().any(|a| a == word));
                if !only_named(&other.words) || !only_named(&clause.words) {
                    return Err("only one action without a time can have arguments".to_owned());
                }
                if !other.words.is_empty() {
                    other.words =
                        if clause.words.is_empty() { clause.words } else { other.words.and(clause.words) };
                }
            }
            Some(_) => {
                return Err(format!(
                    "`{}` is given twice; add times, or combine the arguments",
                    clause.kind.name
                ));
            }
        }
    }
    Ok(once)
}

/// The clause for a fault or an action with these arguments, which is in force until it is healed.
///
/// # Errors
/// If there is none of this name.
pub fn steady_clause(name: &str, arguments: &[Argument<'_>], actions: &[String]) -> Result<Clause, String> {
    let words = arguments.iter().flat_map(|argument| argument.words()).collect();
    let (name, words) = fault_or_action(name, words, actions);
    let steady = match name {
        kill::NAME => kill::ON_HEAL,
        PARTITION => partition::STEADY,
        _ => "",
    };
    Ok(Clause::untimed(find(name).ok_or_else(|| unknown(name, actions))?, words.and(Words::parse(steady))))
}

/// The groups that a schedule names, other than by `all`.
pub fn named_groups(text: &str) -> Vec<Group> {
    split(text, &[';', ',']).unwrap_or_default().into_iter().filter_map(group).collect()
}

fn drawn(item: &str, actions: &[String]) -> Result<Vec<Clause>, String> {
    let (name, words) = fault(item, actions)?;
    let kinds = named(name, actions)?;
    let by_name = find(name).is_some();
    if !by_name && !words.is_empty() {
        return Err(format!("`{name}` stands for several faults, so it takes no arguments in brackets"));
    }
    let clause = |kind| Clause { kind, words: words.clone(), when: When::Drawn, trigger: None, by_name };
    Ok(kinds.into_iter().map(clause).collect())
}

/// A fault and its arguments in brackets; `compact(n1)` means `action(compact, n1)`.
fn fault<'a>(item: &'a str, actions: &[String]) -> Result<(&'a str, Words), String> {
    let (name, words) = brackets(item)?;
    Ok(fault_or_action(name, words, actions))
}

/// An action is the first argument of the fault that runs actions.
fn fault_or_action<'a>(name: &'a str, words: Words, actions: &[String]) -> (&'a str, Words) {
    if is_action(name, actions) { (action::NAME, Words::parse(name).and(words)) } else { (name, words) }
}

/// A name, and the arguments in brackets after it.
fn brackets(item: &str) -> Result<(&str, Words), String> {
    let item = item.trim();
    let Some((name, rest)) = item.split_once('(') else {
        return match item.contains(char::is_whitespace) {
            true => Err(format!(
                "`{item}`: expected a fault, optionally followed by a time (`at` or `every`) or a trigger: {}",
                trigger_words::EXPECTED
            )),
            false => Ok((item, Words::default())),
        };
    };
    let words = rest
        .strip_suffix(')')
        .ok_or_else(|| format!("`{item}`: unexpected text after the closing bracket"))?;
    Ok((name.trim(), Words::parse(words)))
}

/// The characters outside of brackets and quotes, and the brackets themselves, each with its position.
fn outside(text: &str) -> Result<Vec<(usize, char)>, String> {
    let (mut found, mut open, mut quote) = (Vec::new(), false, None);
    for (at, c) in text.char_indices() {
        match (c, quote) {
            (_, Some(end)) => quote = quote.filter(|_| c != end),
            ('(' | ')', None) => {
                if open == (c == '(') {
                    return Err(format!("`{text}`: brackets do not match"));
                }
                open = c == '(';
                found.push((at, c));
            }
            (_, None) if open => {}
            ('\'' | '"', None) => quote = Some(c),
            (_, None) => found.push((at, c)),
        }
    }
    match (open, quote) {
        (true, _) => Err(format!("`{text}`: a bracket is not closed")),
        (_, Some(quote)) => Err(format!("`{text}`: a quote is not closed: {quote}")),
        _ => Ok(found),
    }
}

/// Splits where no bracket or quote is open.
fn split<'a>(text: &'a str, at: &[char]) -> Result<Vec<&'a str>, String> {
    let (mut parts, mut begin) = (Vec::new(), 0);
    for (place, c) in outside(text)?.into_iter().filter(|(_, c)| at.contains(c)) {
        parts.push(text[begin..place].trim());
        begin = place + c.len_utf8();
    }
    parts.push(text[begin..].trim());
    Ok(parts)
}

/// A clause in parts.
struct Timed<'a> {
    /// The fault with its arguments.
    item: &'a str,
    when: When,
    trigger: Option<Trigger>,
    has_duration: bool,
}

/// Splits a clause; `None` if it has neither a time nor a trigger.
fn timing(part: &str) -> Result<Option<Timed<'_>>, String> {
    let bracket = outside(part)?.into_iter().rfind(|(_, c)| *c == ')');
    let after_brackets = bracket.map_or(0, |(at, _)| at + 1);
    let keywords = || TIMES.iter().chain(&trigger_words::KEYWORDS);
    let begins = keywords().filter_map(|word| part[after_brackets..].find(&format!(" {word} ")));
    let Some(begin) = begins.min() else { return Ok(None) };
    let (item, time) = part.split_at(after_brackets + begin);
    let mut parsed = PartialTiming::default();
    let mut words = split(time, &[' ', ','])?.into_iter().filter(|word| !word.is_empty()).peekable();
    while let Some(word) = words.next() {
        let mut behind = Vec::new();
        while let Some(next) = words.next_if(|next| !keywords().any(|word| word == next)) {
            behind.push(next);
        }
        parsed.take(word, &behind).map_err(|why| format!("`{part}`: {why}"))?;
    }
    let (trigger, has_duration) = (parsed.trigger.take(), parsed.has_duration());
    let when = if trigger.is_some() { parsed.since() } else { parsed.when() };
    when.map(|when| Some(Timed { item: item.trim(), when, trigger, has_duration }))
        .map_err(|why| format!("`{part}`: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<&'static str> {
        parse(text).unwrap().iter().map(|clause| clause.kind.name).collect()
    }

    #[test]
    fn lists_groups_and_exceptions_are_read() {
        assert_eq!(names("partition, kill"), ["partition", "kill"]);
        assert_eq!(names("none"), Vec::<&str>::new());
        assert!(names("all").len() >= 3 && names("all").contains(&"pause"));
        assert!(!names("all, -process").contains(&"kill") && names("all, -process").contains(&"partition"));
        assert_eq!(names("process, -process; kill at 3s"), ["kill"]);
        assert_eq!(names("kill, kill"), ["kill"]);
        assert_eq!(names("all, kill"), names("all"));
        let clause = &parse("all, kill(majority)").unwrap()[0];
        assert!(clause.by_name && clause.words == Words::parse("majority"), "arguments override `all`");
    }

    #[test]
    fn a_kill_on_request_leaves_nothing_but_its_nodes_to_chance() {
        for (text, words) in [
            ("kill(n1)", "n1, on-heal, SIGKILL"),
            ("kill(at-once)", "at-once, SIGKILL"),
            ("kill(SIGTERM)", "SIGTERM, on-heal"),
            ("pause(n1)", "n1"),
        ] {
            assert_eq!(parse(text).unwrap()[0].on_request().words, Words::parse(words));
        }
    }

    #[test]
    fn times_are_read() {
        let clauses = parse(
            "partition(primary, one-way) every 5s for 2s; kill(1) at 12s; pause at 1s, 500ms until end",
        )
        .unwrap();
        assert_eq!(clauses[0].words, Words::parse("primary,one-way"));
        assert_eq!(
            clauses[0].when,
            When::Every { every_ms: 5_000, for_ms: 2_000, from_ms: 2_500, until_ms: None }
        );
        assert_eq!(clauses[1].when, When::At { at_ms: vec![12_000], for_ms: Some(2_000) });
        assert_eq!(clauses[2].when, When::At { at_ms: vec![500, 1_000], for_ms: None });
        assert_eq!(
            parse("kill every 4s from 1s until 10s").unwrap()[0].when,
            When::Every { every_ms: 4_000, for_ms: 2_000, from_ms: 1_000, until_ms: Some(10_000) }
        );
    }

    #[test]
    fn triggers_are_read() {
        let acknowledged = |count, f: Option<&str>, node: Option<&str>| Trigger::Acknowledged {
            count,
            f: f.map(str::to_owned),
            node: node.map(str::to_owned),
        };
        let logged = |text: &str| Trigger::Logged { text: text.to_owned(), node: None };
        for (text, trigger) in [
            ("kill(n1) after 100 writes", acknowledged(100, None, None)),
            ("kill after 20 transfer by n2", acknowledged(20, Some("transfer"), Some("n2"))),
            ("kill after write", acknowledged(1, None, None)),
            ("partition(primary, one-way) when primary", Trigger::Primary { node: None }),
            ("kill when n2 is primary", Trigger::Primary { node: Some("n2".to_owned()) }),
            ("kill during read", Trigger::During { f: Some("read".to_owned()), node: None }),
            ("kill on elected", logged("elected")),
            ("kill(n1) on 'at last, (n2; \"x\") leads'", logged("at last, (n2; \"x\") leads")),
            ("kill on \"it's every 3s \"", logged("it's every 3s ")),
        ] {
            let clauses = parse(&format!("{text}; pause at 3s")).unwrap();
            assert_eq!((clauses.len(), clauses[0].trigger.as_ref()), (2, Some(&trigger)), "{text}");
            assert_eq!(clauses[0].when, When::At { at_ms: vec![0], for_ms: Some(2_000) }, "{text}");
        }
        let when = |text: &str| parse(text).unwrap().remove(0).when;
        let from = When::At { at_ms: vec![5_000], for_ms: Some(1_000) };
        assert_eq!(when("kill after 9 writes from 5s for 1s"), from);
        assert_eq!(when("kill for 1s from 5s after 9 writes"), from);
        assert_eq!(when("kill on x until end"), When::At { at_ms: vec![0], for_ms: None });
        assert_eq!(when("kill every 5s after 9 writes"), when("kill every 5s"));
        let apostrophe = parse("crash-at-line(line=can't open) at 1s; kill").unwrap();
        assert_eq!(apostrophe.len(), 2, "quotes have no meaning in brackets");
    }

    #[test]
    fn times_become_steps_within_the_load() {
        let times = |text: &str, duration_ms| parse(text).unwrap()[0].when.times(duration_ms);
        assert_eq!(
            times("kill every 5s for 2s", 14_000),
            Ok(vec![(2_500, 2_000), (7_500, 2_000), (12_500, 1_500)])
        );
        assert_eq!(times("kill at 12s until end", 20_000), Ok(vec![(12_000, 8_000)]));
        assert_eq!(times("kill", 20_000), Ok(vec![]));
        assert!(times("kill at 20s", 20_000).is_err());
        assert!(times("kill every 9s from 30s", 20_000).is_err());
        assert!(times("kill every 2ms for 1ms", 3_600_000).is_err());
    }

    #[test]
    fn errors_are_explained() {
        for (text, why) in [
            ("explode", "no fault `explode`"),
            ("all(n1)", "several faults"),
            ("kill(n1", "bracket"),
            ("kill)n1(", "brackets"),
            ("kill n1", "at"),
            ("kill at noon", "expected `at"),
            ("kill at 3s every 5s", "expected"),
            ("kill every 2s for 3s", "before the last one has ended"),
            ("kill at 3s for 0ms", "longer than 0"),
            ("kill(n1), kill(n2)", "twice"),
            ("kill, pause at 3s", "only one fault"),
            ("kill after 5s", "say `at 5s`"),
            ("kill after 100", "expected `after 100 writes`"),
            ("kill at 3s after 9 writes", "say `from`"),
            ("kill after 9 writes during read", "only have one trigger"),
            ("kill on 'x", "a quote is not closed"),
            ("kill during read by 2", "n1, n2"),
            ("kill when it rains", "`when primary`"),
            ("kill for 3s", "expected `at"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
