//! `bit-flip`: some reads return data with one wrong bit. Few systems notice, and those that do may exit.
//!
//! Reads that the kernel serves from its cache never reach the disk; opening a file again discards its cache.

use ordeal_core::arguments::log_between;
use ordeal_core::{Rng, Words};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{After, RuleKind, read_chance, read_path_and_seed};
use crate::args::parse;
use crate::disk::{Action, Call, Rule};
use crate::disk_faults::{checked_share, draw_seed};

pub(crate) static KIND: RuleKind = RuleKind {
    name: "bit-flip",
    about: "flip a bit in some reads from the disk",
    after: After::RestartDamaged,
    words: "path=*.wal, a probability (1%), seed=number",
    draw,
    read,
    rule,
    observe: None,
};

const EXPECTED: &str = r#"{"nodes": …, "path": "*.wal" or null, "chance": 0 to 1, "seed": number}"#;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    #[serde(rename = "nodes")]
    _nodes: Value,
    path: Option<String>,
    chance: f64,
    seed: u64,
}

fn draw(rng: &mut Rng) -> Value {
    let chance = log_between(rng, 10, 1_000) as f64 / 1_000.0;
    json!({ "path": null, "chance": chance, "seed": draw_seed(rng) })
}

fn read(words: &mut Words, args: &mut Value) -> Result<(), String> {
    read_chance(words, args);
    read_path_and_seed(words, args)
}

fn rule(args: &Value) -> Result<(Rule, u64), String> {
    let read: Args = parse(args, EXPECTED)?;
    let chance = checked_share("chance", read.chance, args)?;
    Ok((Rule { calls: vec![Call::Read], path: read.path, chance, action: Action::FlipBit }, read.seed))
}
