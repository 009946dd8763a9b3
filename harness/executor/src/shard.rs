//! The part of a campaign as text, in requests and in files (`#[serde(with = "shard")]`).

use ordeal_campaign::Shard;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::error::{Result, usage};

/// Reads `3/20`.
pub fn parse(text: &str) -> Result<Shard> {
    let parts =
        text.split_once('/').and_then(|(part, parts)| Some((part.parse().ok()?, parts.parse().ok()?)));
    match parts {
        Some((part, parts)) if (1..=parts).contains(&part) => Ok(Shard { part, parts }),
        _ => usage(format!("expected a part and the number of parts, like 3/20, not `{text}`")),
    }
}

pub(crate) fn serialize<S: Serializer>(shard: &Option<Shard>, serializer: S) -> Result<S::Ok, S::Error> {
    shard.map(|shard| shard.to_string()).serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Shard>, D::Error> {
    Option::<String>::deserialize(deserializer)?
        .as_deref()
        .map(parse)
        .transpose()
        .map_err(serde::de::Error::custom)
}
