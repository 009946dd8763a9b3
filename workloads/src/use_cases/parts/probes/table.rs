//! Parses the `probes.txt` of a use case. The README of the workloads describes the format.

use std::collections::{BTreeSet, HashMap};

use serde_json::{Deserializer, Map, Value, json};

use crate::checking::probes::Demand;
use crate::http::forward::Contract;

/// The longest id of all contracts.
const ID_CHARS_MAX: usize = 128;

/// The promises that decide which lines apply.
#[derive(Clone, Copy)]
pub(crate) struct Mode {
    pub(crate) has_pattern: bool,
    pub(crate) has_keys: bool,
}

/// The probes of one use case.
pub(crate) struct Table {
    pub(super) contract: &'static Contract,
    pub(super) mode: Mode,
    /// The ordinary request of each operation. The pattern of a read is its answer about an unknown record.
    pub(super) templates: HashMap<&'static str, ProbeRequest>,
    /// The responses and statuses that decide nothing.
    pub(super) pending: Vec<Value>,
    pub(super) probes: Vec<Probe>,
}

/// A request.
#[derive(Clone, Default)]
pub(super) struct ProbeRequest {
    /// The `operationId`.
    pub(super) operation: &'static str,
    /// Its parameters and the fields of its body.
    pub(super) fields: Map<String, Value>,
    /// The response must match one of them. Without any, a read must find no record.
    pub(super) patterns: Vec<Value>,
    /// How often it is sent.
    pub(super) times: usize,
}

/// One request under test, or two at once, with the requests around them.
#[derive(Clone)]
pub(super) struct Probe {
    pub(super) demand: Demand,
    pub(super) about: String,
    /// Whether it reuses a request id. A service may then repeat its first response.
    pub(super) is_reuse: bool,
    /// Whether the business forbids its value. Other limits are technical, and a service may accept more.
    pub(super) is_of_business: bool,
    pub(super) block: Block,
    pub(super) requests: Vec<ProbeRequest>,
    /// A name, and the length to which it is padded.
    pub(super) long_name: Option<(String, usize)>,
    /// The size to which the body is padded.
    pub(super) body_bytes: usize,
}

/// What the probes of one block share.
#[derive(Clone, Default)]
pub(super) struct Block {
    ordinary: ProbeRequest,
    pub(super) given: Vec<ProbeRequest>,
    /// The reads whose answers a forbidden request must not change.
    pub(super) watched: Vec<ProbeRequest>,
    /// The reads after a valid request, or after a race.
    pub(super) expected: Vec<ProbeRequest>,
    /// The anomaly of the use case's own rule that a changed answer breaks.
    pub(super) breaks: Option<&'static str>,
}

impl Probe {
    pub(super) fn is_race(&self) -> bool {
        self.requests.len() > 1
    }

    pub(super) fn is_large(&self) -> bool {
        self.block.given.iter().any(|step| step.times > 1)
    }

    /// The same with an ordinary request, which only has to be accepted.
    pub(super) fn ordinary(&self) -> Probe {
        let block = Block { expected: Vec::new(), ..self.block.clone() };
        Probe {
            demand: Demand::Valid,
            requests: vec![block.ordinary.clone()],
            block,
            long_name: None,
            body_bytes: 0,
            ..self.clone()
        }
    }
}

impl Table {
    /// `None` unless the workload is a use case. The error is the line that cannot be parsed.
    pub(crate) fn of(workload: &str, mode: Mode) -> Option<Result<Table, &'static str>> {
        let contract = Contract::of(workload)?;
        Some(Table::parse(contract, contract.probes, mode))
    }

    pub(super) fn parse(
        contract: &'static Contract,
        text: &'static str,
        mode: Mode,
    ) -> Result<Table, &'static str> {
        let mut table =
            Table { contract, mode, templates: HashMap::new(), pending: Vec::new(), probes: Vec::new() };
        let mut block = Block::default();
        let mut is_block_skipped = false;
        for line in text.lines().filter(|line| !line.is_empty() && !line.trim_start().starts_with('#')) {
            let applied = mode.apply(line.trim_start());
            if !line.starts_with(' ') {
                is_block_skipped = applied.is_none();
            }
            if !is_block_skipped && let Some(applied) = applied {
                table.read(applied, &mut block).ok_or(line)?;
            }
        }
        Ok(table)
    }

    pub(crate) fn demands(&self) -> BTreeSet<Demand> {
        self.probes.iter().map(|probe| probe.demand).collect()
    }

    /// The anomalies of the use case's own rules that its probes can report.
    pub(crate) fn anomalies(&self) -> BTreeSet<&'static str> {
        self.probes.iter().filter_map(|probe| probe.block.breaks).collect()
    }

    fn read(&mut self, line: &'static str, block: &mut Block) -> Option<()> {
        let (line, about) = line.split_once(" : ").unwrap_or((line, ""));
        let (keyword, rest) = first_word(line);
        match keyword {
            "request" => {
                let (operation, rest) = first_word(rest);
                let ordinary = ProbeRequest { operation, times: 1, ..ProbeRequest::default() };
                self.templates.insert(operation, changed(&ordinary, rest)?.pop()?);
            }
            "pending" => self.pending.extend(values(rest)?),
            "exempt" => {}
            "probe" => *block = Block { ordinary: self.step(rest)?, ..Block::default() },
            "given" => block.given.push(self.step(rest)?),
            "repeat" => {
                let (times, rest) = first_word(rest);
                block.given.push(ProbeRequest { times: times.parse().ok()?, ..self.step(rest)? });
            }
            "watch" => block.watched.push(self.step(rest)?),
            "expect" => block.expected.push(self.step(rest)?),
            "breaks" => block.breaks = Some(rest),
            "accept" => _ = self.add(Demand::Valid, block, rest, about)?,
            "exceed" => _ = self.add(Demand::Range, block, rest, about)?,
            "forbid" => self.add(Demand::Range, block, rest, about)?.is_of_business = true,
            "refuse" => _ = self.add(Demand::State, block, rest, about)?,
            "reuse" => self.add(Demand::State, block, rest, about)?.is_reuse = true,
            "range" | "length" => self.add_limits(block, rest, keyword == "length")?,
            "ids" => {
                for field in rest.split(' ') {
                    let name = block.ordinary.fields.get(field)?.as_str()?;
                    for (demand, chars) in [(Demand::Valid, ID_CHARS_MAX), (Demand::Range, ID_CHARS_MAX + 1)]
                    {
                        let about = format!("`{field}` has {chars} characters, and may have {ID_CHARS_MAX}");
                        self.add(demand, block, "", &about)?.long_name = Some((name.to_owned(), chars));
                    }
                }
            }
            "bytes" => {
                let limit: usize = rest.parse().ok()?;
                for (demand, bytes) in [(Demand::Valid, limit), (Demand::Range, limit + 1)] {
                    let about = format!("the body has {bytes} bytes with its spaces, and may have {limit}");
                    self.add(demand, block, "", &about)?.body_bytes = bytes;
                }
            }
            _ => return None,
        }
        Some(())
    }

    /// An operation, with the fields that differ from its template, and its patterns.
    fn step(&self, text: &'static str) -> Option<ProbeRequest> {
        let (operation, rest) = first_word(text);
        changed(self.templates.get(operation)?, rest)?.pop()
    }

    fn add(&mut self, demand: Demand, block: &Block, text: &str, about: &str) -> Option<&mut Probe> {
        self.probes.push(Probe {
            demand,
            about: about.to_owned(),
            is_reuse: false,
            is_of_business: false,
            block: block.clone(),
            requests: changed(&block.ordinary, text)?,
            long_name: None,
            body_bytes: 0,
        });
        self.probes.last_mut()
    }

    /// Adds the probes at the least and the greatest value or length of a field, and one beyond each. `-`: no limit.
    fn add_limits(&mut self, block: &Block, text: &str, is_length: bool) -> Option<()> {
        let [field, least, greatest] = Vec::from_iter(text.split(' ')).try_into().ok()?;
        for (limit, beyond, bound) in [(least, -1, "at least"), (greatest, 1, "at most")] {
            if limit == "-" {
                continue;
            }
            let limit: i64 = limit.parse().ok()?;
            for (demand, n) in [(Demand::Valid, limit), (Demand::Range, limit + beyond)] {
                let (value, is) = if is_length {
                    let Ok(chars) = usize::try_from(n) else { continue };
                    (json!("x".repeat(chars)), "has the length")
                } else {
                    (json!(n), "is")
                };
                let about = format!("`{field}` {is} {n}, and must be {bound} {limit}");
                self.add(demand, block, &json!({ field: value }).to_string(), &about)?;
            }
        }
        Some(())
    }
}

impl Mode {
    /// A line without its conditions; `None` if one of them does not hold.
    fn apply(self, line: &'static str) -> Option<&'static str> {
        let (word, rest) = first_word(line);
        let holds = match word {
            "pattern" => self.has_pattern,
            "core" => !self.has_pattern,
            "keys" => self.has_keys,
            _ => return Some(line),
        };
        if holds { self.apply(rest) } else { None }
    }
}

fn first_word(text: &'static str) -> (&'static str, &'static str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn values(text: &str) -> Option<Vec<Value>> {
    Deserializer::from_str(text).into_iter().map(Result::ok).collect()
}

/// A request for each object before the arrow, or else one, with the patterns after it.
fn changed(ordinary: &ProbeRequest, text: &str) -> Option<Vec<ProbeRequest>> {
    let (changes, patterns) = text.split_once("->").unwrap_or((text, ""));
    let changes = if changes.trim().is_empty() { "{}" } else { changes };
    let step = |change: Value| {
        let mut step = ProbeRequest { patterns: values(patterns)?, ..ordinary.clone() };
        step.fields.extend(change.as_object()?.clone());
        Some(step)
    };
    values(changes)?.into_iter().map(step).collect()
}
