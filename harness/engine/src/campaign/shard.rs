//! The part of a campaign as text, in requests and in files (`#[serde(with = "shard")]`).

mod schedulers;

use std::path::Path;

use ordeal_campaign::Shard;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::error::{Result, usage};
use crate::event::{Event, Events};
use crate::pool::limits;

/// Reads the value of `--shard`: `3/20` or `auto`.
pub fn argument(text: &str) -> Result<Shard> {
    match text {
        "auto" => schedulers::detect(|name| std::env::var(name).ok()),
        _ => parse(text).or_else(|_| {
            usage(format!("expected `auto`, or a part and the number of parts, like 3/20, not `{text}`"))
        }),
    }
}

/// Tells the job's log which part it is, and what it has been given.
pub fn announce(shard: Option<Shard>, events: &Events) {
    if let Some(shard) = shard {
        events.send(Event::Note(&format!("part {shard} has {}", limits::text())));
    }
}

/// Refuses to continue the part in this folder as another one.
pub fn expect_same(stored: Option<Shard>, wanted: Option<Shard>, dir: &Path) -> Result<()> {
    if stored == wanted {
        return Ok(());
    }
    let flag = stored.map_or("without --shard".to_owned(), |shard| format!("with --shard {shard}"));
    usage(format!(
        "{} was begun {flag}: continue it in the same way, or give each part its own --out",
        dir.display()
    ))
}

/// Reads `3/20`.
pub fn parse(text: &str) -> Result<Shard> {
    let parts =
        text.split_once('/').and_then(|(part, parts)| Some((part.parse().ok()?, parts.parse().ok()?)));
    match parts {
        Some((part, parts)) if (1..=parts).contains(&part) => Ok(Shard { part, parts }),
        _ => usage(format!("expected a part and the number of parts, like 3/20, not `{text}`")),
    }
}

pub fn serialize<S: Serializer>(shard: &Option<Shard>, serializer: S) -> Result<S::Ok, S::Error> {
    shard.map(|shard| shard.to_string()).serialize(serializer)
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Shard>, D::Error> {
    Option::<String>::deserialize(deserializer)?
        .as_deref()
        .map(parse)
        .transpose()
        .map_err(serde::de::Error::custom)
}
