//! Watches the first start of a container, to learn its [signs](super::signs) of readiness.

use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::Container;
use ordeal_core::speed::{factor, in_real_time};
use ordeal_os::mutex::lock;
use ordeal_os::threads;
use tokio::time::{sleep, timeout};

use super::LocalCluster;
use super::activity::Activity;
use super::container::{Unhealthy, in_words};
use super::node::StartedContainer;
use super::signs::{Health, Seen, Signs, declared, expected, is_named_job};
use crate::listening::peers;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// A node is idle or busy for this many samples at a time.
const WINDOW_SAMPLES: u32 = 10;
/// It is busy if it was runnable in this many of them, or has used this much processor time.
const BUSY_SAMPLES_MIN: u32 = 7;
const BUSY_USED_MIN: Duration = Duration::from_millis(100);
/// The longest pause between health checks. It grows with their time, because they compete with the start.
const HEALTH_PAUSE_MAX: Duration = Duration::from_millis(500);
/// The first timeout of a health check. It doubles whenever it expires.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(5);
/// The time before the deadline that is left for the ordinary check.
const DEADLINE_MARGIN: Duration = Duration::from_secs(2);

/// The result of the latest health check that has ended.
type LastCheck = Mutex<Option<Result<(), Unhealthy>>>;

impl LocalCluster {
    /// Waits until the node has started, if this is its first start and its signs are unknown.
    pub(super) async fn watch_first_start(self: &Arc<Self>, node: usize, deadline: Instant) {
        let is_unknown = |started: &Arc<StartedContainer>| {
            let Container { details, listens, health, .. } = &started.container;
            details.service.is_some() || (*listens && health.is_empty() && details.exposed.len() > 1)
        };
        while self.state(node).signs.is_none() {
            let Some(started) = self.state(node).container.clone().filter(is_unknown) else { return };
            let last_check = LastCheck::default();
            let signs = tokio::select! {
                signs = self.watch_life(node, &started, &last_check, deadline) => signs,
                never = self.until_healthy(node, &started.container, &last_check) => match never {},
            };
            let missing = signs.as_ref().and_then(|signs| signs.assumed);
            self.state(node).signs = signs;
            if let Some(missing) = missing {
                self.assume_start(node, started.container.clone(), missing).await;
            }
        }
    }

    /// Before a start without data: a node that only shows the end of its start by resting must be watched again.
    pub(crate) fn expect_first_starts(&self) {
        self.is_set_up.store(false, Ordering::Relaxed);
        for node in 0..self.nodes.len() {
            self.state(node).signs.take_if(|signs| signs.has_only_rested);
        }
    }

    /// `None` if the node exits before it has started.
    async fn watch_life(
        &self,
        node: usize,
        started: &Arc<StartedContainer>,
        last_check: &LastCheck,
        deadline: Instant,
    ) -> Option<Signs> {
        let container = &started.container;
        let mut seen = Seen::default();
        loop {
            let began = Instant::now();
            let used_before = seen.used;
            let mut runnable = 0;
            for _ in 0..WINDOW_SAMPLES {
                sleep(in_real_time(SAMPLE_INTERVAL)).await;
                if self.has_finished(node) {
                    return Some(Signs::default());
                }
                self.state(node).container.as_ref().filter(|now| Arc::ptr_eq(now, started))?;
                let init = self.init_pid(node)?;
                let activity = threads::blocking(move || Activity::of(init)).await.ok()?;
                runnable += u32::from(activity.is_runnable);
                let open = self.open_ports(node, init).await;
                if open != seen.open {
                    seen = Seen { open, ..Seen::default() };
                }
                if is_named_job(container) && seen.is_idle && !seen.is_connected_job {
                    let is_connected = move || peers(init).into_iter().next().is_some();
                    seen.is_connected_job = threads::blocking(is_connected).await.ok()?;
                }
                seen.used = activity.used;
                seen.delay = seen.delay.max(activity.delay);
                seen.uptime = started.at.elapsed() / factor();
                seen.is_due = Instant::now() + in_real_time(DEADLINE_MARGIN) >= deadline;
                let checked = lock(last_check).clone();
                seen.health = match &checked {
                    None => Health::Unknown,
                    Some(Ok(())) => Health::Passed,
                    Some(Err(unhealthy)) if unhealthy.is_broken => Health::Broken,
                    Some(Err(_)) => Health::Failed,
                };
                if !container.once && seen.has_started(container) {
                    self.warn_of_missing_signs(node, container, &seen, checked.and_then(Result::err));
                    return Some(seen.signs(container));
                }
            }
            seen.is_idle = runnable < BUSY_SAMPLES_MIN && seen.used < used_before + BUSY_USED_MIN;
            let window = began.elapsed() / factor();
            let mut last_work = lock(&self.last_start_work);
            if seen.is_idle {
                seen.idle += window;
                seen.idle_alone += if *last_work < began { window } else { Duration::ZERO };
            } else {
                *last_work = Instant::now();
            }
        }
    }

    async fn until_healthy(&self, node: usize, container: &Container, last_check: &LastCheck) -> Infallible {
        let first = Instant::now();
        let mut limit = in_real_time(HEALTH_TIMEOUT);
        while !container.once && !container.health.is_empty() && !matches!(*lock(last_check), Some(Ok(()))) {
            let Some(init) = self.init_pid(node) else { break };
            let began = Instant::now();
            match timeout(limit, self.check_health(node, init, container)).await {
                Ok(checked) => *lock(last_check) = Some(checked),
                Err(_) => limit *= 2,
            }
            let pause = began.elapsed().max(first.elapsed() / 10);
            sleep(pause.clamp(in_real_time(SAMPLE_INTERVAL), in_real_time(HEALTH_PAUSE_MAX))).await;
        }
        std::future::pending().await
    }

    fn warn_of_missing_signs(
        &self,
        node: usize,
        container: &Container,
        seen: &Seen,
        failed: Option<Unhealthy>,
    ) {
        let name = self.name(node);
        if !container.health.is_empty() && seen.health != Health::Passed {
            let why = failed.map_or_else(|| "its health check does not end".to_owned(), |it| it.why);
            self.warn(&format!(
                "{name} counts as started, since no service waits for its health, but {why}. Correct its \
                 `healthcheck`, or set `healthcheck: {{disable: true}}`"
            ));
        }
        if is_named_job(container) && seen.open.is_empty() {
            self.warn(&format!(
                "{name} has the name of a job, but still runs. Set `x-ordeal: {{once: true}}` to wait for its end, or \
                 `{{once: false}}` if it has none"
            ));
        }
        let expected = expected(container, &seen.open);
        let closed: Vec<u16> = expected.iter().copied().filter(|port| !seen.open.contains(port)).collect();
        // Many images expose ports that they only open on request.
        let is_notable = !declared(container).is_empty() || !seen.is_idle;
        if !closed.is_empty() && (closed == expected || (is_notable && seen.health != Health::Passed)) {
            let key = match container.details.service {
                Some(_) => format!("x-ordeal: {{ready: {{port: {}}}}}", closed[0]),
                None => format!("ready = {{ port = {} }}", closed[0]),
            };
            let listens = self.listens(node).unwrap_or_default();
            self.warn(&format!(
                "{name} counts as started, but others cannot reach its {}; {listens}. To wait for a port, set `{key}`",
                in_words(&closed)
            ));
        }
    }
}
