//! Leads the suite's connections through the proxy.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ordeal_os::threads;
use ordeal_proxy::relay::{Caller, OpenSocket, Proxy, Route};
use ordeal_runner::{Entrance, SuiteHost};

use crate::observer::{Reading, Sensors};

/// How often the nodes' ports are listed during the baseline.
const PORTS_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reads the kernel's counters and socket tables.
pub(super) struct Kernel(pub(super) Arc<SuiteHost>);

impl Sensors for Kernel {
    fn reading(&self) -> Reading {
        Reading::new(self.0.segments_sent())
    }

    fn owner(&self, caller: Caller) -> Option<u32> {
        self.0.owner(caller.from, caller.to)
    }
}

/// Lets the suite reach the ports that the nodes have opened by now.
async fn open_ports(host: &Arc<SuiteHost>, proxy: &mut Proxy) -> io::Result<()> {
    let listing = Arc::clone(host);
    for entrance in threads::blocking(move || listing.new_entrances()).await? {
        match entrance {
            Entrance::Tcp(listener, node, to) => {
                // A loopback address can only be reached from within the service of `--in`.
                let open = if to.ip().is_loopback() { Some(socket_in_home(host)) } else { None };
                proxy.add(listener, Route { port: to.port(), node, to: vec![to], open })?;
            }
            Entrance::Udp(socket, to) => proxy.add_udp(socket, to)?,
        }
    }
    Ok(())
}

fn socket_in_home(host: &Arc<SuiteHost>) -> OpenSocket {
    let host = Arc::clone(host);
    Arc::new(move |to| host.socket_at_home(to))
}

/// Runs the suite, and keeps opening new ports meanwhile, because it may wait for one that opens late.
pub(super) async fn with_new_ports<T>(
    host: &Arc<SuiteHost>,
    proxy: &mut Proxy,
    suite: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    tokio::pin!(suite);
    loop {
        open_ports(host, proxy).await?;
        if let Ok(ended) = tokio::time::timeout(PORTS_POLL_INTERVAL, &mut suite).await {
            return ended;
        }
    }
}
