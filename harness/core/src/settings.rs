//! The settings that a run has whatever its workload, and their spelling in `--promise`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::{DiskModel, KnownCause, Symptom, TestablePromise, arguments, speed};

/// The longest duration in a plan, in milliseconds: a week.
pub const TIME_MS_MAX: u64 = 7 * 24 * 3_600_000;
const BURST_CLIENTS_MAX: u16 = 256;
const IN_SERVICE_MAX: f64 = 0.9;

/// A promise whose text cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the promise `{name}`: {expected}")]
pub struct SettingError {
    /// The promise.
    pub name: String,
    /// What was expected instead.
    pub expected: String,
}

/// The settings that a run has whatever its workload. Each may be missing.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// The share of operations that must succeed.
    pub availability: Option<Availability>,
    /// Whether operations that succeed slowly count towards `--max-outage`, as they do by default.
    pub slow_is_outage: Option<bool>,
    /// What a node does with damaged files.
    pub damage: Option<Damage>,
    /// How soon after the healing every node serves clients, locks are free and one node leads.
    pub recovery_ms: Option<u64>,
    /// How soon the other nodes accept writes again when one is lost. New plans take it from their target.
    pub failover_ms: Option<u64>,
    /// For how long after the healing each of these checks may still fail.
    pub within_ms: Option<BTreeMap<String, u64>>,
    /// Whether a member was stuck in an earlier run of the plan, so that it is a violation now.
    pub stuck_before: Option<bool>,
    /// The least time that a start has before a crash test calls it a hang, unless the trial has its own.
    pub hang_ms: Option<u64>,
    /// The promises of the user that the run must test to be valid.
    pub must_test: Option<BTreeSet<TestablePromise>>,

    /// The settings that nobody has set, so that the run changes them if the system is slow.
    pub derived: Option<Vec<Derived>>,
    /// How much faster than real time the run is: from 1 to 50.
    pub speed: Option<u32>,
    /// By how much waiting for the conditions of faults may prolong the load.
    pub extra_ms: Option<u64>,
    /// The share of the load for which a paced schedule leaves the system in service: from 0 to 0.9.
    pub in_service: Option<f64>,
    /// Whether a load with scenarios rests unless a step needs operations.
    pub bursts: Option<bool>,
    /// How many more clients use one node for a moment during the warm-up: up to 256.
    pub burst_clients: Option<u16>,
    /// How many more clients use a node that a step slows down, if not as many as in the burst: up to 256.
    pub spike_clients: Option<u16>,
    /// What a power loss may leave on the nodes' disks. Without it, `ext4` with no write-back.
    pub disk: Option<DiskModel>,

    /// The named groups of which no fault can be injected.
    pub missing_groups: Option<Vec<String>>,
    /// The kinds of fault that the system does not claim to survive.
    pub unclaimed: Option<Vec<String>>,
    /// The steps of each clause that the user has named. One of each must take effect.
    pub named_steps: Option<Vec<NamedSteps>>,

    /// The digest of each container image.
    pub images: Option<BTreeMap<String, String>>,
    /// The digest of the Compose file with the values of its variables.
    pub compose: Option<String>,
    /// The Compose files, relative to the target's folder, if not only the target's own.
    pub compose_files: Option<Vec<String>>,
    /// The services of the Compose files that are left out.
    pub compose_without: Option<Vec<String>>,
    /// The only services of the Compose files that start, with their dependencies.
    pub compose_services: Option<Vec<String>>,

    /// What `--again` must try before the run is valid. A plan that is run in another way loses it.
    pub tries: Option<Tries>,

    /// The files and folders of `--requests`.
    pub requests: Option<Vec<String>>,
    /// The folder with the drafts of an OpenAPI document, which is in that of the run.
    pub drafted: Option<String>,
    /// The violations that `--known` or the manifest accepts.
    pub known: Option<Vec<KnownCause>>,
    /// Those that the campaign of this run accepts. Such a race still fails the run, but does not cut it short.
    pub known_to_campaign: Option<Vec<KnownCause>>,
    /// The violations about which `--again` asks. Nothing accepts those.
    pub asked: Option<Vec<Symptom>>,
    /// The only pairs that race, because `--again` asks whether they still go wrong.
    pub again: Option<Vec<BrokenPair>>,
    /// Whether its races are steered at the calls to a store.
    pub steers: Option<bool>,
    /// The ports of `--store`.
    pub stores: Option<Vec<StorePort>>,

    /// The service in which a test suite runs.
    pub suite_in: Option<String>,
    /// The command that prepares each fresh stack for a test suite.
    pub suite_setup: Option<String>,
    /// Further answers with which a stack refuses a request of a test suite.
    pub suite_refusals: Option<Vec<String>>,
    /// Whether the process of a test suite replaces a broken connection before its next test.
    pub suite_reconnects: Option<bool>,
    /// How soon after a fault a stack has completed or undone each write of a test suite.
    pub suite_completes_ms: Option<u64>,
}

/// How often what led to a violation must happen again, and what one try consists of.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tries {
    /// How many must take effect.
    pub needed: u32,
    /// The number of its faults.
    pub steps: u32,
    /// The load after them.
    pub load_ms: u64,
    /// Whether it has a burst of clients. All bursts are in the warm-up.
    pub has_burst: bool,
    /// A part of it that one cluster cannot have many times, in words.
    pub once: Option<String>,
}

/// Two requests whose race has gone wrong in an earlier run.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BrokenPair {
    /// As `--known` names it.
    pub pair: String,
    /// How often it must race without going wrong.
    pub tries: u32,
    /// Whether one request must be held in those races.
    pub is_steered: bool,
    /// The requests of the race that went wrong. Only those races count.
    pub requests: Option<RaceRequests>,
}

/// What is sent on the key of a race: the name of each request, with its `{{n}}`.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RaceRequests {
    /// The requests before the race.
    pub lead: Vec<(String, u32)>,
    /// Its two requests, and those that follow.
    pub writes: Vec<(String, u32)>,
}

/// A port on loopback in front of the store of a running service.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StorePort {
    /// The port that Ordeal opens.
    pub port: u16,
    /// Where the store may listen.
    pub store: Vec<SocketAddr>,
}

/// A setting that a run can derive from the start and the latency of the system.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Derived {
    /// The timeout of an operation.
    OpTimeout,
    /// The timeout for nodes to become ready.
    ReadyTimeout,
    /// The rate.
    Rate,
    /// How long the load may last, and its share in service.
    Duration,
}

/// The steps that one clause of `--faults` has become.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamedSteps {
    /// Their kind of fault.
    pub fault: String,
    /// The time of each.
    pub at_ms: Vec<u64>,
}

impl Settings {
    /// The violations that do not fail the run. `own`: those that the file of its workload names.
    pub fn accepted<'a>(&'a self, own: &'a [KnownCause]) -> impl Iterator<Item = &'a KnownCause> {
        let is_asked = |cause: &KnownCause| self.asked.iter().flatten().any(|it| cause.may_cover(it));
        self.known.iter().flatten().chain(own).filter(move |cause| !is_asked(cause))
    }

    /// The name of [`Settings::extra_ms`] in `--promise`.
    pub const EXTRA_MS: &str = "extra-ms";
    /// The name of [`Settings::stuck_before`].
    pub const STUCK_BEFORE: &str = "stuck-before";
    /// The name of [`Settings::availability`].
    pub const AVAILABILITY: &str = "availability";
    /// The name of [`Settings::suite_reconnects`].
    pub const SUITE_RECONNECTS: &str = "suite-reconnects";
    /// The name of [`Settings::suite_completes_ms`].
    pub const SUITE_COMPLETES: &str = "suite-completes-within";
    /// The name of [`Settings::damage`].
    pub const DAMAGE: &str = "damage";
    /// The name of [`Settings::recovery_ms`].
    pub const RECOVERY: &str = "recovery";
    /// The name of [`Settings::burst_clients`].
    pub const BURST_CLIENTS: &str = "burst-clients";
    /// The settings that are promises of a system, which its manifest may make.
    pub const PROMISED: [&str; 4] =
        [Settings::AVAILABILITY, Settings::BURST_CLIENTS, Settings::DAMAGE, Settings::RECOVERY];

    /// Applies `--promise NAME=TEXT`. Returns whether a setting has that name.
    ///
    /// # Errors
    /// If the text cannot be read.
    pub fn set(&mut self, name: &str, text: &str) -> Result<bool, SettingError> {
        self.parse_into(name, text).map_err(|expected| SettingError { name: name.to_owned(), expected })
    }

    fn parse_into(&mut self, name: &str, text: &str) -> Result<bool, String> {
        match name {
            Settings::AVAILABILITY => self.availability = Some(Availability::parse(text)?),
            "slow-is-outage" => self.slow_is_outage = Some(parse_flag(text)?),
            Settings::DAMAGE => self.damage = Some(Damage::parse(text)?),
            Settings::RECOVERY => self.recovery_ms = Some(parse_duration_ms(text)?),
            "failover" => self.failover_ms = Some(parse_duration_ms(text)?),
            "within-ms" => self.within_ms.get_or_insert_default().extend(parse_within_ms(text)?),
            Settings::STUCK_BEFORE => self.stuck_before = Some(parse_flag(text)?),
            "speed" => self.speed = Some(speed::parse(text)?),
            Settings::EXTRA_MS => self.extra_ms = Some(parse_ms(text)?),
            "in-service" => self.in_service = Some(parse_in_service(text)?),
            "bursts" => self.bursts = Some(parse_flag(text)?),
            Settings::BURST_CLIENTS => self.burst_clients = Some(parse_clients(text)?),
            "spike-clients" => self.spike_clients = Some(parse_clients(text)?),
            "disk" => self.disk = Some(text.parse::<DiskModel>().map_err(|error| error.to_string())?),
            Settings::SUITE_RECONNECTS => self.suite_reconnects = Some(parse_flag(text)?),
            Settings::SUITE_COMPLETES => self.suite_completes_ms = Some(parse_duration_ms(text)?),
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// The first field whose value `--promise` would refuse. Users may have edited the plan.
    pub fn out_of_range(&self) -> Option<&'static str> {
        let fits = [
            ("availability", self.availability.is_none_or(|it| (0.0..=1.0).contains(&it.share()))),
            ("recovery_ms", self.recovery_ms.is_none_or(is_duration)),
            ("failover_ms", self.failover_ms.is_none_or(is_duration)),
            ("within_ms", self.within_ms.iter().flatten().all(|(_, ms)| *ms <= TIME_MS_MAX)),
            ("hang_ms", self.hang_ms.is_none_or(is_duration)),
            ("speed", self.speed.is_none_or(|factor| (1..=speed::MAX).contains(&factor))),
            ("extra_ms", self.extra_ms.is_none_or(|ms| ms <= TIME_MS_MAX)),
            ("in_service", self.in_service.is_none_or(|share| (0.0..=IN_SERVICE_MAX).contains(&share))),
            ("burst_clients", self.burst_clients.is_none_or(|clients| clients <= BURST_CLIENTS_MAX)),
            ("spike_clients", self.spike_clients.is_none_or(|clients| clients <= BURST_CLIENTS_MAX)),
            ("suite_completes_ms", self.suite_completes_ms.is_none_or(is_duration)),
        ];
        fits.into_iter().find(|(_, fits)| !fits).map(|(name, _)| name)
    }

    /// Whether the run may change this setting.
    pub fn derives(&self, setting: Derived) -> bool {
        self.derived.as_ref().is_some_and(|derived| derived.contains(&setting))
    }

    /// Whether time is faster than real time.
    pub fn is_faster(&self) -> bool {
        self.speed.is_some_and(|factor| factor > 1)
    }
}

/// How many operations must succeed.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", expecting = "expected \"total\" or a number from 0 to 1")]
pub enum Availability {
    /// All.
    Total,
    /// This share, from 0 to 1.
    #[serde(untagged)]
    Share(f64),
}

impl Availability {
    /// Reads its text.
    ///
    /// # Errors
    /// What was expected instead.
    pub fn parse(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(share @ 0.0..=1.0) => Ok(Availability::Share(share)),
            _ if text == "total" => Ok(Availability::Total),
            _ => Err(format!("expected `total` or a number from 0 to 1, not `{text}`")),
        }
    }

    /// The share, from 0 to 1.
    pub fn share(self) -> f64 {
        match self {
            Availability::Total => 1.0,
            Availability::Share(share) => share,
        }
    }
}

/// What a node does with damaged files.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Damage {
    /// Anything.
    Any,
    /// It may refuse them, but has no runtime error.
    Handled,
}

impl Damage {
    /// Reads its text.
    ///
    /// # Errors
    /// What was expected instead.
    pub fn parse(text: &str) -> Result<Self, String> {
        let known = [Damage::Any, Damage::Handled].into_iter().find(|damage| damage.name() == text);
        known.ok_or_else(|| format!("expected `any` or `handled`, not `{text}`"))
    }

    /// Its text.
    pub const fn name(self) -> &'static str {
        match self {
            Damage::Any => "any",
            Damage::Handled => "handled",
        }
    }
}

fn parse_flag(text: &str) -> Result<bool, String> {
    text.parse().map_err(|_| "expected true or false".to_owned())
}

fn parse_clients(text: &str) -> Result<u16, String> {
    let clients = text.parse().ok().filter(|clients| *clients <= BURST_CLIENTS_MAX);
    clients.ok_or_else(|| format!("expected a number of clients from 0 to {BURST_CLIENTS_MAX}, not `{text}`"))
}

fn parse_ms(text: &str) -> Result<u64, String> {
    let ms = text.parse().ok().filter(|ms| *ms <= TIME_MS_MAX);
    ms.ok_or_else(|| format!("expected a number of milliseconds, up to a week, not `{text}`"))
}

fn parse_in_service(text: &str) -> Result<f64, String> {
    let share = arguments::share(text).filter(|share| *share <= IN_SERVICE_MAX);
    share.ok_or_else(|| format!("expected a share from 0% to 90%, not `{text}`"))
}

fn is_duration(ms: u64) -> bool {
    (1..=TIME_MS_MAX).contains(&ms)
}

pub(crate) fn parse_duration_ms(text: &str) -> Result<u64, String> {
    let ms = arguments::time_us(text).map(|us| us.div_ceil(1_000)).filter(|ms| is_duration(*ms));
    ms.ok_or_else(|| format!("expected a duration like 30s or 2m, above 0 and up to a week, not `{text}`"))
}

fn parse_within_ms(text: &str) -> Result<Vec<(String, u64)>, String> {
    let mut times = Vec::new();
    for time in text.split(',') {
        let Some((check, ms)) = time.split_once('=') else {
            return Err(format!("expected CHECK=MILLISECONDS, with commas between them, not `{text}`"));
        };
        times.push((check.to_owned(), parse_ms(ms)?));
    }
    Ok(times)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_text_that_cannot_be_read_is_named() {
        for name in ["speed", Settings::EXTRA_MS, "within-ms", Settings::AVAILABILITY, Settings::DAMAGE] {
            assert_eq!(Settings::default().set(name, "999999999999").unwrap_err().name, name);
        }
        assert_eq!(Settings::default().set("level", "serializable"), Ok(false));
    }

    #[test]
    fn an_edited_value_is_held_to_the_range_of_its_promise() {
        for (name, wrong, right) in [
            ("availability", json!(1.5), json!("total")),
            ("availability", json!(-1), json!(1)),
            ("speed", json!(0), json!(50)),
            ("in_service", json!(60), json!(0.6)),
            ("recovery_ms", json!(0), json!(1)),
            ("burst_clients", json!(257), json!(0)),
            ("within_ms", json!({ "a": u64::MAX }), json!({ "a": 0 })),
        ] {
            let judged = |value| Settings::deserialize(json!({ name: value })).unwrap().out_of_range();
            assert_eq!((judged(wrong), judged(right)), (Some(name), None));
        }
    }
}
