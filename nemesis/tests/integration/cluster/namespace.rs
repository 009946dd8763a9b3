//! Network namespaces.

use std::os::fd::{BorrowedFd, OwnedFd};

use nix::sched::{CloneFlags, setns, unshare};

pub(super) fn new_network() -> OwnedFd {
    let make = || {
        unshare(CloneFlags::CLONE_NEWNET).expect("unshare");
        std::fs::File::open("/proc/thread-self/ns/net").expect("its file").into()
    };
    std::thread::spawn(make).join().expect("no panic")
}

/// Calls `act` in a network namespace.
pub(crate) fn inside<T: Send>(network: BorrowedFd<'_>, act: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let visit = || {
            setns(network, CloneFlags::CLONE_NEWNET).expect("setns");
            act()
        };
        scope.spawn(visit).join().expect("no panic in the namespace")
    })
}
