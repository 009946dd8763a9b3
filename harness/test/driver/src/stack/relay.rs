//! The own stack's side of further stacks: starts their keeper, and connects it with the coordinator.

use std::cell::RefCell;
use std::io::{self, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use ordeal_core::Plan;
use ordeal_engine::event::Events;
use ordeal_os::beneath;
use ordeal_runner::LiveCluster;
use ordeal_test_decisions::sharing::{Coordinator, Order};

use crate::channel::{self, KEEPER_COMMAND, News, running_folder};

/// Forces the number of stacks, for Ordeal's own tests.
const FORCED_STACKS: &str = "ORDEAL_FORCED_STACKS";
/// A shorter test gets no further stacks.
const DURATION_MS_MIN: u64 = 30_000;
const TICK: Duration = Duration::from_millis(50);
/// How long the keeper may take to end the workers, and to delete their runs.
const END_TIMEOUT: Duration = Duration::from_secs(60);

fn forced_stacks() -> Option<usize> {
    std::env::var(FORCED_STACKS).ok()?.parse().ok()
}

/// Whether a test with this plan may get further stacks.
pub(crate) fn may_add_stacks(plan: &Plan) -> bool {
    let is_long = plan.duration_ms >= DURATION_MS_MIN || forced_stacks().is_some();
    // A faster run needs the idle time, and starts again if it lacks that.
    is_long && !plan.fault_kinds.is_empty() && plan.speed() == 1
}

/// A running keeper. The processes inside and outside the sandbox each have a copy.
pub(crate) struct Keeper {
    socket: UnixStream,
    run: PathBuf,
    pub(crate) coordinator: Rc<RefCell<Coordinator>>,
}

impl Keeper {
    /// Must be called before the sandbox is entered.
    pub(crate) fn start(program: &Path, run: &Path) -> io::Result<Self> {
        let run = std::path::absolute(run)?;
        let (mut command, socket) = channel::connected_command(program)?;
        // It is not waited for, because inside the sandbox its id means another process.
        drop(command.arg(KEEPER_COMMAND).arg(&run).spawn()?);
        Ok(Keeper { socket, run, coordinator: Rc::new(RefCell::new(Coordinator::new(forced_stacks()))) })
    }

    /// Passes messages and orders on, until the keeper is gone or the run is interrupted.
    pub(crate) async fn relay(&self, cluster: &LiveCluster, events: &Events) {
        let why = match self.exchange(cluster, events).await {
            Ok(()) => "the process that keeps the others was ended".to_owned(),
            Err(error) => error.to_string(),
        };
        let mut coordinator = self.coordinator.borrow_mut();
        if coordinator.has_stacks() && !*cluster.config().interrupt.borrow() {
            events.note(&format!("going on with one stack: {why}"));
        }
        coordinator.lose_all(&why);
    }

    async fn exchange(&self, cluster: &LiveCluster, events: &Events) -> io::Result<()> {
        let (mut sender, mut receiver) = channel::open(self.socket.try_clone()?)?;
        while !*cluster.config().interrupt.borrow() {
            match tokio::time::timeout(TICK, receiver.receive()).await {
                Ok(None) => break,
                Ok(Some(News::Usage(usage))) => self.coordinator.borrow_mut().observe(usage),
                Ok(Some(News::Report(stack, report))) => self.coordinator.borrow_mut().receive(stack, report),
                Ok(Some(News::Ended(stack, end))) => self.coordinator.borrow_mut().ended(stack, end),
                Err(_) => {}
            }
            let now_ms = cluster.load_ms();
            let start_ms = (cluster.journal().now() / 1_000_000).saturating_sub(now_ms);
            let orders = self.coordinator.borrow_mut().orders(now_ms, start_ms);
            for order in orders {
                match order {
                    Order::Note(note) => events.note(&ordeal_report::plain(&ordeal_os::secrets::mask(&note))),
                    order => sender.send(&order).await,
                }
            }
        }
        Ok(())
    }
}

impl Drop for Keeper {
    /// Returns when no further stack is left.
    fn drop(&mut self) {
        // An error means that the keeper is gone.
        let _ = self.socket.shutdown(Shutdown::Write);
        let _ = self.socket.set_nonblocking(false);
        let _ = self.socket.set_read_timeout(Some(END_TIMEOUT));
        let _ = self.socket.read_to_end(&mut Vec::new());
        // A keeper that was killed has left the runs, in which no secret is masked.
        let _ = beneath::remove(&self.run, &running_folder(&self.run));
    }
}
