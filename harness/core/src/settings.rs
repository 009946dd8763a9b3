//! The settings of a run that its plan stores as texts among the workload's promises.
//!
//! Only this file knows those texts. To add a setting, add a row to the table.

use std::collections::{BTreeMap, BTreeSet};

use crate::{DiskModel, Plan, arguments, speed};

/// The longest duration in a plan, in milliseconds: a week.
pub const TIME_MS_MAX: u64 = 7 * 24 * 3_600_000;

/// A setting whose text cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the promise `{name}`: {expected}")]
pub struct SettingError {
    /// The setting.
    pub name: &'static str,
    /// What was expected instead.
    pub expected: String,
}

/// Defines [`Settings`] from rows `field: type = name, parser, writer;`.
macro_rules! settings {
    ($($(#[doc = $about:literal])+ $field:ident: $type:ty = $name:expr, $parse:expr, $write:expr;)*) => {
        /// The settings that a run has whatever its workload. `None`: not set.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct Settings {
            $($(#[doc = $about])+ pub $field: Option<$type>,)*
        }

        impl Settings {
            /// The name and the description of each.
            pub const ALL: &[(&str, &str)] = &[$(($name, concat!($($about),+))),*];

            /// Sets the setting of this name, if there is one.
            fn set(&mut self, name: &str, text: &str) -> Result<(), SettingError> {
                $(if name == $name {
                    let value = $parse(text).map_err(|expected| SettingError { name: $name, expected })?;
                    self.$field = Some(value);
                })*
                Ok(())
            }

            /// Replaces the plan's settings with these. One that is the same keeps its spelling.
            pub fn store(&self, plan: &mut Plan) {
                let stored = Settings::of(plan);
                $(match &self.$field {
                    same if *same == stored.$field => None,
                    Some(value) => plan.promise.insert($name.to_owned(), $write(value)),
                    None => plan.promise.remove($name),
                };)*
            }

            /// These settings, with those that are set in `other` in their place.
            #[must_use]
            pub fn overridden_by(self, other: Settings) -> Settings {
                Settings { $($field: other.$field.or(self.$field),)* }
            }
        }
    };
}

settings! {
    /// How much faster than real time the run is: a whole number from 1 to 50.
    speed: u32 = Plan::SPEED, speed::parse, u32::to_string;
    /// By how many milliseconds waiting for the conditions of faults may prolong the load.
    extra_ms: u64 = Plan::EXTRA_MS, parse_extra_ms, u64::to_string;
    /// Whether a load with scenarios rests unless a step needs operations: `true` or `false`.
    bursts: bool = "bursts", parse_flag, bool::to_string;
    /// How many more clients use one node for a moment during the warm-up: up to 256.
    burst_clients: u16 = Settings::BURST_CLIENTS, parse_burst_clients, u16::to_string;
    /// How many more clients use a node that a step slows down, if not as many as in the burst: up to 256.
    spike_clients: u16 = "spike-clients", parse_burst_clients, u16::to_string;
    /// The stages in the order of time, which each run records itself: `["NAME","NAME"]`.
    stages: Vec<String> = Settings::STAGES, parse_list, write_json;
    /// The stages that the run lacks as a whole or in part, which it records itself: `[["NAME","REMEDY"]]`.
    stages_left_out: Vec<(String, String)> = Settings::STAGES_LEFT_OUT, parse_pairs, write_json;
    /// The named groups of which no fault can be injected, which each run records itself: `NAME,NAME`.
    missing_groups: Vec<String> = "missing-groups", parse_names, write_names;
    /// Whether a member was stuck in an earlier run of the plan, so that it is a violation now: `true` or `false`.
    stuck_before: bool = Settings::STUCK_BEFORE, parse_flag, bool::to_string;
    /// The share of the load for which a paced schedule leaves the system in service: from `0%` to `90%`.
    in_service: f64 = Settings::IN_SERVICE, parse_in_service, write_percent;
    /// For how long after the healing each of these checks may still fail: `CHECK=MS,CHECK=MS`.
    within_ms: Vec<(String, u64)> = Plan::WITHIN_MS, parse_within_ms, write_within_ms;
    /// The digests of the container images, which each run records itself: `NAME=DIGEST, NAME=DIGEST`.
    images: BTreeMap<String, String> = Plan::IMAGES, parse_images, write_images;
    /// The digest of the Compose file with the values of its variables, which each run records itself.
    compose: String = Plan::COMPOSE, any_text, String::clone;
    /// The Compose files, relative to the target's folder, if not only the target's own: `["FILE","FILE"]`.
    compose_files: Vec<String> = Settings::COMPOSE_FILES, parse_list, write_json;
    /// The services of the Compose files that are left out: `NAME,NAME`.
    compose_without: Vec<String> = Settings::COMPOSE_WITHOUT, parse_names, write_names;
    /// The only services of the Compose files that start, with their dependencies: `NAME,NAME`.
    compose_services: Vec<String> = Settings::COMPOSE_SERVICES, parse_names, write_names;
    /// The file of `--requests`.
    requests: String = "requests", any_text, String::clone;
    /// The pairs of its writes that `--known` accepts: `["PAIR","PAIR"]`.
    known: Vec<String> = "known", parse_list, write_json;
    /// The service in which a test suite runs.
    suite_in: String = Settings::SUITE_IN, any_text, String::clone;
    /// The command that prepares each fresh stack for a test suite.
    suite_setup: String = "suite-setup", any_text, String::clone;
    /// Further answers with which a stack refuses a request of a test suite: `["FORM","FORM"]`.
    suite_refusals: Vec<String> = "suite-refusals", parse_list, write_json;
    /// Whether the process of a test suite replaces a broken connection before its next test: `true` or `false`.
    suite_reconnects: bool = Settings::SUITE_RECONNECTS, parse_flag, bool::to_string;
    /// How soon after a fault a stack has completed or undone each write of a test suite: a duration, such as `30s`.
    suite_completes_ms: u64 = Settings::SUITE_COMPLETES, parse_recovery, write_recovery;
    /// The part of the faults that this stack of a test suite tries, only in plans of earlier releases: `PART/PARTS`.
    suite_part: (u64, u64) = "suite-part", parse_part, write_part;
    /// The ids of the faults at calls that earlier stacks have tried, only in plans of earlier releases: `[ID,ID]`.
    suite_done: BTreeSet<u64> = "suite-done", parse_ids, write_json;
    /// The groups of faults that a load command injects itself, as for `--prepare`.
    prepare: String = Plan::PREPARE, any_text, String::clone;
    /// The share of operations that must succeed: `total`, or a number from 0 to 1.
    availability: Availability = Settings::AVAILABILITY, Availability::parse, Availability::text;
    /// Whether operations that succeed slowly count towards `--max-outage`: `true`, as without it, or `false`.
    slow_is_outage: bool = "slow-is-outage", parse_flag, bool::to_string;
    /// What a node does with damaged files: `any`, or `handled`: it may refuse them, but has no runtime error.
    damage: Damage = Settings::DAMAGE, Damage::parse, Damage::text;
    /// How soon after the healing every node serves clients, locks are free and one node leads: a duration, such as `30s`.
    recovery_ms: u64 = Settings::RECOVERY, parse_recovery, write_recovery;
    /// How soon the other nodes accept writes again when one is lost: a duration. New plans take it from their target.
    failover_ms: u64 = "failover", parse_recovery, write_recovery;
    /// The least time that a start has before a crash test calls it a hang, only in plans of earlier releases: a duration.
    hang_ms: u64 = "hang", parse_recovery, write_recovery;
    /// The kinds of fault that the system does not claim to survive, which each run records itself: `NAME,NAME`.
    unclaimed: Vec<String> = Settings::UNCLAIMED, parse_names, write_names;
    /// Steps of which one each must take effect, by kind and `at_ms`, which each run records itself: `NAME=MS+MS,NAME=MS`.
    named_steps: Vec<(String, Vec<u64>)> = "named-steps", parse_steps, write_steps;
    /// What a power loss may leave on the nodes' disks: `ext4` or `strict`. Without it, `ext4` with no write-back.
    disk: DiskModel = "disk", |text| DiskModel::parse(text).map_err(|e| e.to_string()), DiskModel::to_string;
}

impl Settings {
    /// The name of [`Settings::in_service`].
    pub const IN_SERVICE: &str = "in-service";
    /// The name of [`Settings::stuck_before`].
    pub const STUCK_BEFORE: &str = "stuck-before";
    /// The name of [`Settings::availability`].
    pub const AVAILABILITY: &str = "availability";
    /// The name of [`Settings::compose_files`].
    pub const COMPOSE_FILES: &str = "compose-files";
    /// The name of [`Settings::compose_without`].
    pub const COMPOSE_WITHOUT: &str = "compose-without";
    /// The name of [`Settings::compose_services`].
    pub const COMPOSE_SERVICES: &str = "compose-services";
    /// The name of [`Settings::suite_in`].
    pub const SUITE_IN: &str = "suite-in";
    /// The name of [`Settings::suite_reconnects`].
    pub const SUITE_RECONNECTS: &str = "suite-reconnects";
    /// The name of [`Settings::suite_completes_ms`].
    pub const SUITE_COMPLETES: &str = "suite-completes-within";
    /// The name of [`Settings::damage`].
    pub const DAMAGE: &str = "damage";
    /// The name of [`Settings::recovery_ms`].
    pub const RECOVERY: &str = "recovery";
    /// The name of [`Settings::unclaimed`].
    pub const UNCLAIMED: &str = "unclaimed";
    /// The name of [`Settings::burst_clients`].
    pub const BURST_CLIENTS: &str = "burst-clients";
    /// The name of [`Settings::stages`].
    pub const STAGES: &str = "stages";
    /// The name of [`Settings::stages_left_out`].
    pub const STAGES_LEFT_OUT: &str = "stages-left-out";
    /// The settings that are promises of a system, which its manifest may make.
    pub const PROMISED: [&str; 4] =
        [Settings::AVAILABILITY, Settings::BURST_CLIENTS, Settings::DAMAGE, Settings::RECOVERY];

    /// Reads the settings among these promises.
    ///
    /// # Errors
    /// The first that cannot be read.
    pub fn parse(promise: &BTreeMap<String, String>) -> Result<Settings, SettingError> {
        let mut settings = Settings::default();
        promise.iter().try_for_each(|(name, text)| settings.set(name, text))?;
        Ok(settings)
    }

    /// The settings of a plan that was accepted. One that cannot be read counts as not set.
    pub fn of(plan: &Plan) -> Settings {
        let mut settings = Settings::default();
        plan.promise.iter().for_each(|(name, text)| _ = settings.set(name, text));
        settings
    }

    /// Changes the settings of a plan.
    pub fn edit(plan: &mut Plan, change: impl FnOnce(&mut Settings)) {
        let mut settings = Settings::of(plan);
        change(&mut settings);
        settings.store(plan);
    }

    /// Removes what the planner has recorded about the stages, for a plan that gets other steps.
    pub fn forget_stages(&mut self) {
        self.stages = None;
        self.stages_left_out = None;
        self.missing_groups = None;
    }

    /// Whether time is faster than real time.
    pub fn is_faster(&self) -> bool {
        self.speed.is_some_and(|factor| factor > 1)
    }
}

/// How many operations must succeed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Availability {
    /// All.
    Total,
    /// This share, from 0 to 1.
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

    fn text(&self) -> String {
        match self {
            Availability::Total => "total".to_owned(),
            Availability::Share(share) => share.to_string(),
        }
    }
}

/// What a node does with damaged files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

    fn text(&self) -> String {
        self.name().to_owned()
    }
}

fn any_text(text: &str) -> Result<String, String> {
    Ok(text.to_owned())
}

fn parse_flag(text: &str) -> Result<bool, String> {
    text.parse().map_err(|_| "expected true or false".to_owned())
}

fn parse_burst_clients(text: &str) -> Result<u16, String> {
    let clients = text.parse().ok().filter(|clients| *clients <= 256);
    clients.ok_or_else(|| format!("expected a number of clients from 0 to 256, not `{text}`"))
}

fn parse_extra_ms(text: &str) -> Result<u64, String> {
    let ms = text.parse().ok().filter(|ms| *ms <= TIME_MS_MAX);
    ms.ok_or_else(|| format!("expected a number of milliseconds, up to a week, not `{text}`"))
}

fn parse_in_service(text: &str) -> Result<f64, String> {
    let share = arguments::share(text).filter(|share| *share <= 0.9);
    share.ok_or_else(|| format!("expected a share from 0% to 90%, not `{text}`"))
}

fn write_percent(share: &f64) -> String {
    format!("{:.0}%", share * 100.0)
}

fn parse_names(text: &str) -> Result<Vec<String>, String> {
    Ok(text.split(',').map(|name| name.trim().to_owned()).collect())
}

fn write_names(names: &[String]) -> String {
    names.join(",")
}

fn parse_list(text: &str) -> Result<Vec<String>, String> {
    serde_json::from_str(text).map_err(|_| format!("expected a JSON list of strings, not `{text}`"))
}

fn parse_pairs(text: &str) -> Result<Vec<(String, String)>, String> {
    serde_json::from_str(text).map_err(|_| format!("expected a JSON list of pairs of strings, not `{text}`"))
}

fn write_json(value: &impl serde::Serialize) -> String {
    serde_json::json!(value).to_string()
}

fn parse_part(text: &str) -> Result<(u64, u64), String> {
    let numbers = text.split_once('/').and_then(|(part, parts)| part.parse().ok().zip(parts.parse().ok()));
    let part = numbers.filter(|(part, parts)| (1..=*parts).contains(part));
    part.ok_or_else(|| format!("expected a part and the number of parts, like 3/20, not `{text}`"))
}

fn write_part((part, parts): &(u64, u64)) -> String {
    format!("{part}/{parts}")
}

fn parse_ids(text: &str) -> Result<BTreeSet<u64>, String> {
    serde_json::from_str(text).map_err(|_| format!("expected a JSON list of numbers, not `{text}`"))
}

fn parse_steps(text: &str) -> Result<Vec<(String, Vec<u64>)>, String> {
    let steps = |text: &str| {
        let (kind, times) = text.split_once('=')?;
        Some((kind.to_owned(), times.split('+').map(|ms| ms.parse().ok()).collect::<Option<_>>()?))
    };
    let steps: Option<_> = text.split(',').map(steps).collect();
    steps.ok_or_else(|| format!("expected NAME=MS+MS, with commas between them, not `{text}`"))
}

fn write_steps(steps: &[(String, Vec<u64>)]) -> String {
    let times = |times: &[u64]| times.iter().map(u64::to_string).collect::<Vec<_>>().join("+");
    steps.iter().map(|(kind, at_ms)| format!("{kind}={}", times(at_ms))).collect::<Vec<_>>().join(",")
}

fn parse_recovery(text: &str) -> Result<u64, String> {
    let ms =
        arguments::time_us(text).map(|us| us.div_ceil(1_000)).filter(|ms| (1..=TIME_MS_MAX).contains(ms));
    ms.ok_or_else(|| format!("expected a duration like 30s or 2m, above 0 and up to a week, not `{text}`"))
}

fn write_recovery(ms: &u64) -> String {
    if ms.is_multiple_of(1_000) { format!("{}s", ms / 1_000) } else { format!("{ms}ms") }
}

fn parse_within_ms(text: &str) -> Result<Vec<(String, u64)>, String> {
    let times = Plan::read_within_ms(text)?;
    match times.iter().all(|(_, ms)| *ms <= TIME_MS_MAX) {
        true => Ok(times.into_iter().map(|(check, ms)| (check.to_owned(), ms)).collect()),
        false => Err(format!("expected at most a week, not `{text}`")),
    }
}

fn write_within_ms(times: &[(String, u64)]) -> String {
    times.iter().map(|(check, ms)| format!("{check}={ms}")).collect::<Vec<_>>().join(",")
}

fn parse_images(text: &str) -> Result<BTreeMap<String, String>, String> {
    let images = text.split(", ").filter_map(|image| image.rsplit_once('='));
    Ok(images.map(|(name, digest)| (name.to_owned(), digest.to_owned())).collect())
}

fn write_images(images: &BTreeMap<String, String>) -> String {
    images.iter().map(|(name, digest)| format!("{name}={digest}")).collect::<Vec<_>>().join(", ")
}

impl Plan {
    /// The name of the setting in [`Plan::promise`] that says how much faster than real time the run is.
    pub const SPEED: &'static str = "speed";

    /// The name of the setting that says by how many milliseconds waiting for conditions may prolong the load.
    pub const EXTRA_MS: &'static str = "extra-ms";

    /// The name of the setting that lists the checks that only have to hold eventually, as `NAME=MS,NAME=MS`.
    pub const WITHIN_MS: &'static str = "within-ms";

    /// The name of the setting that records the container images of a run, as `NAME=DIGEST, NAME=DIGEST`.
    pub const IMAGES: &'static str = "images";

    /// The name of the setting that records the digest of a Compose file with the values of its variables.
    pub const COMPOSE: &'static str = "compose";

    /// The name of the setting that says for which faults of a load command the cluster is prepared.
    pub const PREPARE: &'static str = "prepare";

    /// Reads the value of [`Plan::WITHIN_MS`].
    ///
    /// # Errors
    /// What was expected instead.
    pub fn read_within_ms(text: &str) -> Result<Vec<(&str, u64)>, String> {
        let times = text
            .split(',')
            .map(|time| time.split_once('=').and_then(|(name, ms)| Some((name, ms.parse().ok()?))));
        let times: Option<Vec<_>> = times.collect();
        times.ok_or_else(|| format!("expected CHECK=MILLISECONDS, with commas between them, not `{text}`"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_is_stored_as_it_was_read() {
        let texts = [
            "5",
            "7",
            "true",
            "32",
            "16",
            r#"["burst","random"]"#,
            r#"[["outage","give `--for 60s`"]]"#,
            "clock",
            "true",
            "50%",
            "a=1,b=2",
            "a:1=sha256:0, b=sha256:1",
            "ff",
            r#"["a.yaml","../b:c.yaml"]"#,
            "proxy,mail",
            "db,api",
            "/a/api.http",
            r#"["pay with cancel"]"#,
            "api",
            "make migrate",
            r#"["409","try again"]"#,
            "true",
            "20s",
            "2/3",
            "[4,7]",
            "disk, clock",
            "total",
            "false",
            "handled",
            "30s",
            "20s",
            "45s",
            "kill,pause",
            "kill=1+2,kill=3",
            "strict",
        ];
        assert_eq!(texts.len(), Settings::ALL.len());
        let promise =
            Settings::ALL.iter().zip(texts).map(|((name, _), text)| (name.to_string(), text.into()));
        let promise = promise.collect();
        let mut plan = Plan::nothing("register", "memory");
        Settings::parse(&promise).unwrap().store(&mut plan);
        assert_eq!(plan.promise, promise);
    }

    #[test]
    fn a_change_leaves_the_texts_of_other_settings() {
        let mut plan = Plan::nothing("register", "memory");
        plan.promise.insert(Settings::AVAILABILITY.to_owned(), "0.90".to_owned());
        plan.set_speed(2);
        assert_eq!(plan.promise[Settings::AVAILABILITY], "0.90");
    }

    #[test]
    fn a_text_that_cannot_be_read_is_named() {
        for name in [Plan::SPEED, Plan::EXTRA_MS, Plan::WITHIN_MS, Settings::AVAILABILITY, Settings::DAMAGE] {
            let error = Settings::parse(&[(name.to_owned(), "999999999999".to_owned())].into()).unwrap_err();
            assert_eq!(error.name, name);
        }
    }

    #[test]
    fn a_plan_at_normal_speed_does_not_mention_it() {
        let normal = Plan { ready_timeout_ms: 2_000, ..Plan::nothing("register", "memory") };
        let mut plan = normal.clone();
        plan.set_speed(5);
        assert_eq!((plan.speed(), plan.ready_timeout().as_secs()), (5, 10));
        plan.set_speed(1);
        assert_eq!(plan, normal);
    }

    #[test]
    fn a_run_waits_for_the_promised_recovery() {
        let mut plan = Plan { ready_timeout_ms: 2_000, ..Plan::nothing("register", "memory") };
        for (promised, seconds) in [("1s", 2), ("2m", 120)] {
            plan.promise.insert(Settings::RECOVERY.to_owned(), promised.to_owned());
            assert_eq!(plan.ready_timeout().as_secs(), seconds);
        }
    }
}
