//! `slow-disk`: calls on the disk take longer, mostly syncs and writes, as on a worn-out or shared disk.
//!
//! Proof: the number of delayed calls.

use ordeal_core::arguments::{log_between, time_us};
use ordeal_core::{Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{After, RuleKind, read_scope};
use crate::args::parse;
use crate::disk::{Action, Call, Rule};
use crate::disk_faults::{checked_share, draw_seed};

pub(crate) static KIND: RuleKind = RuleKind {
    name: "slow-disk",
    about: "delay disk calls, mostly syncs and writes",
    after: After::GoOn,
    words: "a time (200ms), calls (open, create, read, write, fsync, rename, unlink, truncate, mkdir), path=*.wal, a probability (30%), seed=number",
    draw,
    read,
    rule,
    observe: None,
};

const EXPECTED: &str = r#"{"nodes": …, "calls": ["fsync", …] (none: all), "path": "*.wal" or null, "delay_us": 1 to 60000000, "chance": 0 to 1, "seed": number}"#;
/// The longest delay of one call.
const DELAY_US_MAX: u64 = 60_000_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    #[serde(rename = "nodes")]
    _nodes: Value,
    calls: Vec<Call>,
    path: Option<String>,
    delay_us: u64,
    chance: f64,
    seed: u64,
}

fn draw(rng: &mut Rng) -> Value {
    const CALLS: [&[Call]; 4] = [&[Call::Fsync], &[Call::Fsync], &[Call::Write], &[Call::Fsync, Call::Write]];
    let calls = rng.pick(&CALLS);
    let delay_us = log_between(rng, 1_000, 1_000_000);
    let chance = if rng.chance(0.7) { 1.0 } else { rng.between(10, 60) as f64 / 100.0 };
    json!({ "calls": calls, "path": null, "delay_us": delay_us, "chance": chance, "seed": draw_seed(rng) })
}

fn read(words: &mut Words, args: &mut Value) -> Result<(), String> {
    if let Some(delay_us) = words.take(time_us) {
        args["delay_us"] = json!(delay_us);
    }
    read_scope(words, args)
}

fn rule(args: &Value) -> Result<(Rule, u64), String> {
    let read: Args = parse(args, EXPECTED)?;
    if !(1..=DELAY_US_MAX).contains(&read.delay_us) {
        return Err(format!("expected {EXPECTED}, found {}", names::named(args)));
    }
    let chance = checked_share("chance", read.chance, args)?;
    let action = Action::Delay { us: read.delay_us };
    Ok((Rule { calls: read.calls, path: read.path, chance, action }, read.seed))
}
